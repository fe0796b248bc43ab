//! Follows the references from the schema to every page of its tables and indexes, then accounts for all other pages.
//!
//! It finds what `PRAGMA integrity_check` finds in the structure of the pages. Each page is visited at most once, so cycles end.

use std::collections::{BTreeMap, BTreeSet};

use veritar_core::code::{self, Code};
use veritar_core::{escaped_short, to_u64, to_usize};

use super::header::Header;
use super::order::KeyOrder;
use super::page::{PageInfo, PageType};
use super::reader::DatabaseReader;
use super::record::{ObjectType, SchemaRow};
use crate::result::ProbeResult;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PageUse {
    Root,
    Free,
    FirstOverflow,
    Overflow,
    Child,
}

impl PageUse {
    /// The entry in the pointer map of a page that `parent` refers to.
    fn map_entry(self, parent: u32) -> (u8, u32) {
        match self {
            Self::Root => (1, 0),
            Self::Free => (2, 0),
            Self::FirstOverflow => (3, parent),
            Self::Overflow => (4, parent),
            Self::Child => (5, parent),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Contents {
    /// Names of the tables, those of SQLite itself included. `None` for a name that could not be read.
    pub(super) tables: Vec<Option<Box<str>>>,
    /// Rows of these tables without those of SQLite itself. `None` if a table could not be distinguished from an index.
    pub(super) rows: Option<u64>,
    /// Whether no error was found.
    pub(super) is_complete: bool,
}

/// The next page to read, or the next key to compare with those around it.
enum Step {
    Page {
        number: u32,
        parent: u32,
        depth: u32,
    },
    /// The key between two pages.
    Key(i64),
}

/// What a tree contains.
#[derive(Default)]
struct Tree {
    rows: u64,
    leaves: Vec<u32>,
}

pub(super) struct DatabaseCheck<'a> {
    reader: &'a DatabaseReader,
    header: &'a Header,
    result: &'a mut ProbeResult,
    /// By page number.
    is_used: Vec<bool>,
    is_damaged: bool,
}

impl<'a> DatabaseCheck<'a> {
    pub(super) fn new(reader: &'a DatabaseReader, header: &'a Header, result: &'a mut ProbeResult) -> Self {
        let is_used = vec![false; to_usize(reader.page_count()).saturating_add(1)];
        Self { reader, header, result, is_used, is_damaged: false }
    }

    pub(super) fn run(mut self) -> Contents {
        self.reserve_pages();
        let mut contents = Contents::default();
        let schema = self.check_tree(1, "schema", Some(true));
        let reader = self.reader;
        let rows: Vec<&SchemaRow> =
            schema.leaves.iter().flat_map(|page| reader.contents.schema_rows_of(*page)).collect();
        if !self.is_damaged && to_u64(rows.len()) != schema.rows {
            self.fault(
                &code::SQLITE_TREE,
                1,
                "schema: a row does not describe a table, index, view or trigger".to_owned(),
            );
        }
        let mut largest_root = 1;
        let (mut total_rows, mut unknown_roots) = (0_u64, 0_usize);
        let mut table_rows = BTreeMap::new();
        let mut index_rows = Vec::new();
        for row in rows {
            let is_table = row.object_type == ObjectType::Table;
            let name = row.name.as_deref();
            if is_table {
                contents.tables.push(row.name.clone());
            }
            let Some(root) = row.root else {
                unknown_roots = unknown_roots.saturating_add(1);
                continue;
            };
            largest_root = largest_root.max(root);
            if root > 0 {
                let object_type = if is_table { "table" } else { "index" };
                let owner = format!("{object_type} {}", escaped_short(name.unwrap_or_default().as_bytes()));
                let has_table_pages = if is_table { row.has_row_ids.then_some(true) } else { Some(false) };
                let tree = self.check_tree(root, &owner, has_table_pages);
                if let Some(table) = row.indexed_table.as_deref() {
                    index_rows.push((owner, root, table, tree.rows));
                } else if is_table {
                    table_rows.insert(name.unwrap_or_default(), tree.rows);
                }
                if is_table && !name.is_some_and(|name| name.starts_with("sqlite_")) {
                    total_rows = total_rows.saturating_add(tree.rows);
                }
            }
        }
        for (index, root, table, entries) in index_rows {
            let rows = table_rows.get(table).copied().filter(|rows| !self.is_damaged && *rows != entries);
            if let Some(rows) = rows {
                let message = format!("{index} has {entries} entries, but its table has {rows} rows");
                self.fault(&code::SQLITE_TREE, root, message);
            }
        }
        self.check_freelist();
        for root in self.unreferenced_trees(unknown_roots) {
            largest_root = largest_root.max(root);
            self.check_tree(root, "table or index", None);
        }
        self.check_largest_root(largest_root);
        // An error leaves pages without a reference.
        if !self.is_damaged {
            self.report_lost_pages();
        }
        contents.rows = (unknown_roots == 0).then_some(total_rows);
        contents.is_complete = !self.is_damaged;
        contents
    }

    fn fault(&mut self, code: &'static Code, page: u32, message: String) {
        self.is_damaged = true;
        let offset = u64::from(page).saturating_sub(1).checked_mul(to_u64(self.header.page_bytes));
        self.result.add_fault(code, offset.filter(|offset| *offset < self.reader.bytes), message);
    }

    /// Marks the pages that nothing may refer to.
    fn reserve_pages(&mut self) {
        let lock_page = self.header.lock_page();
        for (number, is_used) in (0_u32..).zip(&mut self.is_used) {
            *is_used = number == 0 || number == lock_page || self.header.is_map_page(number);
        }
    }

    /// Marks a page that `owner` refers to, and compares the pointer map. `None` if there is no such page, or it is in use.
    fn visit(&mut self, number: u32, owner: &str, page_use: PageUse, parent: u32) -> Option<PageInfo> {
        let code = if page_use == PageUse::Free { &code::SQLITE_FREELIST } else { &code::SQLITE_TREE };
        let Some(page) = self.reader.page(number) else {
            let last = self.reader.page_count();
            self.fault(
                code,
                parent,
                format!("{owner}: page {parent} refers to page {number}, outside pages 1 to {last}"),
            );
            return None;
        };
        let is_used = self.is_used.get_mut(to_usize(number))?;
        if std::mem::replace(is_used, true) {
            self.fault(
                code,
                number,
                format!("{owner}: page {parent} refers to page {number}, which is already in use"),
            );
            return None;
        }
        let has_entry = self.header.largest_root > 0 && number > 1;
        if has_entry && self.reader.map_entry(self.header, number) != page_use.map_entry(parent) {
            let message = format!("{owner}: the pointer map has a wrong entry for page {number}");
            self.fault(&code::SQLITE_FREELIST, number, message);
        }
        Some(page)
    }

    /// Visits the pages of a table or index in the order of their rows. `is_table` is `None` if both types are possible: tables
    /// `WITHOUT ROWID` are stored like indexes.
    fn check_tree(&mut self, root: u32, owner: &str, mut is_table: Option<bool>) -> Tree {
        let mut tree = Tree::default();
        let mut leaf_depth = None;
        let mut order = None;
        let mut steps = vec![Step::Page { number: root, parent: 1, depth: 0 }];
        while let Some(step) = steps.pop() {
            let (number, parent, depth) = match step {
                Step::Page { number, parent, depth } => (number, parent, depth),
                Step::Key(key) => {
                    if !order.as_mut().is_none_or(|order: &mut KeyOrder| order.accepts_bound(key)) {
                        self.fault(&code::SQLITE_TREE, root, format!("{owner}: pages are out of order"));
                    }
                    continue;
                }
            };
            let page_use = if depth == 0 { PageUse::Root } else { PageUse::Child };
            let Some(page) = self.visit(number, owner, page_use, parent) else { continue };
            let problem = match (page.page_type, page.error) {
                (_, Some(error)) => Some(error.to_string()),
                (PageType::Tree { is_table: found, .. }, _) if *is_table.get_or_insert(found) == found => {
                    (page.cells == 0 && depth > 0).then(|| "no cells".to_owned())
                }
                _ => Some(format!("not a page of {}", if is_table == Some(false) { "an index" } else { "a table" })),
            };
            if let Some(problem) = problem {
                self.fault(&code::SQLITE_TREE, number, format!("{owner}, page {number}: {problem}"));
                continue;
            }
            let PageType::Tree { is_table, is_leaf } = page.page_type else { continue };
            if is_leaf || !is_table {
                tree.rows = tree.rows.saturating_add(page.cells.into());
            }
            if is_leaf {
                if *leaf_depth.get_or_insert(depth) != depth {
                    let message = format!("{owner}, page {number}: its depth differs from that of the other leaves");
                    self.fault(&code::SQLITE_TREE, number, message);
                }
                let order = order.get_or_insert_with(|| KeyOrder::new(is_table));
                let is_ordered =
                    page.keys.is_none_or(|(first, last)| order.accepts(first) && order.accepts_bound(last));
                if !is_ordered {
                    let message = format!("{owner}, page {number}: rows do not follow those of the previous page");
                    self.fault(&code::SQLITE_TREE, number, message);
                }
                if root == 1 {
                    tree.leaves.push(number);
                }
            }
            let reader = self.reader;
            let references = reader.contents.references_of(page);
            for reference in references.iter().rev() {
                if reference.overflow_pages > 0 {
                    self.check_overflow(reference.page, reference.overflow_pages, owner, number);
                    continue;
                }
                steps.extend(reference.key.map(Step::Key));
                steps.push(Step::Page { number: reference.page, parent: number, depth: depth.saturating_add(1) });
            }
        }
        tree
    }

    fn check_overflow(&mut self, first: u32, pages: u32, owner: &str, parent: u32) {
        let (mut number, mut previous, mut page_use) = (first, parent, PageUse::FirstOverflow);
        for _ in 0..pages {
            let Some(page) = self.visit(number, owner, page_use, previous) else { return };
            (previous, number, page_use) = (number, page.next, PageUse::Overflow);
        }
        if number != 0 {
            let message = format!("{owner}: overflow pages of page {parent} continue after the end of the row");
            self.fault(&code::SQLITE_TREE, previous, message);
        }
    }

    fn check_freelist(&mut self) {
        let (mut number, mut previous, mut count) = (self.header.freelist, 1, 0_u32);
        let reader = self.reader;
        while number != 0 {
            let Some(page) = self.visit(number, "freelist", PageUse::Free, previous) else { return };
            let Some(free_pages) = reader.contents.free_pages_of(page) else {
                return self.fault(
                    &code::SQLITE_FREELIST,
                    number,
                    format!("freelist, page {number}: not a list of pages"),
                );
            };
            for free_page in free_pages {
                self.visit(*free_page, "freelist", PageUse::Free, number);
            }
            count = count.saturating_add(u32::try_from(free_pages.len()).unwrap_or(u32::MAX)).saturating_add(1);
            (previous, number) = (number, page.next);
        }
        if count != self.header.free_pages {
            let message = format!("freelist has {count} pages, but the header says {}", self.header.free_pages);
            self.fault(&code::SQLITE_FREELIST, 1, message);
        }
    }

    /// The first pages of up to `count` trees that nothing refers to. They belong to rows of the schema that could not be read to
    /// their end.
    fn unreferenced_trees(&self, count: usize) -> Vec<u32> {
        if count == 0 {
            return Vec::new();
        }
        let unused = (0_u32..).zip(&self.is_used).filter(|(_, is_used)| !**is_used);
        let unused = unused.filter_map(|(number, _)| Some((number, self.reader.page(number)?)));
        let trees: Vec<_> = unused.filter(|(_, page)| matches!(page.page_type, PageType::Tree { .. })).collect();
        let references = trees.iter().flat_map(|(_, page)| self.reader.contents.references_of(*page));
        let children: BTreeSet<u32> = references.map(|reference| reference.page).collect();
        trees.iter().map(|(number, _)| *number).filter(|number| !children.contains(number)).take(count).collect()
    }

    fn check_largest_root(&mut self, largest_root: u32) {
        let stated = self.header.largest_root;
        if !self.is_damaged && stated > 0 && stated != largest_root {
            let message =
                format!("the last first page of a table or index is {largest_root}, but the header says {stated}");
            self.fault(&code::SQLITE_FREELIST, 1, message);
        } else if stated == 0 && self.header.is_incremental {
            let message = "the header enables incremental vacuum without a pointer map".to_owned();
            self.fault(&code::SQLITE_FREELIST, 1, message);
        }
    }

    fn report_lost_pages(&mut self) {
        let mut lost = (0_u32..).zip(&self.is_used).filter(|(_, is_used)| !**is_used);
        if let Some((first, _)) = lost.next() {
            let others = lost.count();
            let pages = if others > 0 { format!(" and {others} more are") } else { " is".to_owned() };
            self.fault(&code::SQLITE_LOST, first, format!("page {first}{pages} neither in use nor free"));
        }
    }
}

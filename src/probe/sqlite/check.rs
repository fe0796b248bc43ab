//! Follows the references from the schema to every page of its tables and indexes, then accounts for all other pages.
//!
//! This finds the same structural errors as `PRAGMA integrity_check`. Each page is visited at most once, so a cycle
//! cannot cause an endless loop.
//!
//! Each table and index is a B-tree, with a *root* page, *interior* pages and *leaves*. The *schema* is the table that
//! lists the roots. A long row continues in a chain of *overflow* pages, and unused pages are on the *freelist*. A
//! database with *auto-vacuum* can move its pages, and keeps a *pointer map* with the parent of each page for that
//! purpose.

use std::collections::{BTreeMap, BTreeSet};

use veritar_core::code::{self, Code};
use veritar_core::{TableSize, TableSizes, escaped_short, to_u64, to_usize};

use super::header::DatabaseHeader;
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
    /// Returns the entry that the pointer map must have for a page with this use: a type code and the parent page.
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
pub(super) struct DatabaseSummary {
    /// Names of the tables, those of SQLite itself included. `None` for a name that could not be read.
    pub(super) tables: Vec<Option<Box<str>>>,
    /// The number of rows in all tables except SQLite's own. It is `None` if the root page of some table or index is
    /// unknown.
    pub(super) rows: Option<u64>,
    /// Whether no error was found.
    pub(super) is_complete: bool,
}

/// An item on the stack of the depth-first walk through a tree.
enum TreeStep {
    Page {
        number: u32,
        parent: u32,
        depth: u32,
    },
    /// A key of an interior page, which separates two child pages.
    Key(i64),
}

/// The state of the walk through one tree.
struct TreeWalk<'o> {
    root: u32,
    /// The name of the table or index, for messages.
    owner: &'o str,
    /// True if the tree must have table pages, and false for index pages. With `None`, the root page decides.
    expects_table_pages: Option<bool>,
    /// The depth of the first leaf. All other leaves must have the same depth.
    leaf_depth: Option<u32>,
    /// Checks the order of the keys across pages. It is created at the first leaf.
    order: Option<KeyOrder>,
    steps: Vec<TreeStep>,
    summary: TreeSummary,
}

/// The result of walking through one tree.
#[derive(Default)]
struct TreeSummary {
    rows: u64,
    /// The numbers of the leaf pages. They are only collected for the schema.
    leaves: Vec<u32>,
}

/// The result of checking all tables and indexes that the schema lists.
struct SchemaTotals {
    tables: Vec<Option<Box<str>>>,
    /// The number of rows in all tables except SQLite's own.
    rows: u64,
    largest_root: u32,
    /// The number of schema rows whose root page could not be read.
    unknown_roots: usize,
}

/// An index that must have one entry for each row of its table.
struct FullIndex<'a> {
    description: String,
    root: u32,
    table: &'a str,
    entries: u64,
}

pub(super) struct DatabaseCheck<'a> {
    reader: &'a DatabaseReader,
    header: &'a DatabaseHeader,
    result: &'a mut ProbeResult,
    /// Whether each page has been reached, indexed by page number.
    is_used: Vec<bool>,
    is_damaged: bool,
}

/// Describes why a page cannot be part of a tree, or returns `None` if it can.
fn tree_page_problem(page: PageInfo, expects_table_pages: Option<bool>, depth: u32) -> Option<String> {
    if let Some(error) = page.error {
        return Some(error.to_string());
    }
    let has_expected_type =
        matches!(page.page_type, PageType::Tree { is_table, .. } if expects_table_pages == Some(is_table));
    if !has_expected_type {
        let expected = if expects_table_pages == Some(false) { "an index" } else { "a table" };
        return Some(format!("not a page of {expected}"));
    }
    // Only the root page can be empty.
    if page.cells == 0 && depth > 0 { Some("no cells".to_owned()) } else { None }
}

impl<'a> DatabaseCheck<'a> {
    pub(super) fn new(reader: &'a DatabaseReader, header: &'a DatabaseHeader, result: &'a mut ProbeResult) -> Self {
        let is_used = vec![false; to_usize(reader.page_count()).saturating_add(1)];
        Self { reader, header, result, is_used, is_damaged: false }
    }

    pub(super) fn run(mut self) -> DatabaseSummary {
        self.reserve_pages();
        let schema = self.read_schema();
        let SchemaTotals { tables, rows, mut largest_root, unknown_roots } = self.check_schema_objects(&schema);
        self.check_freelist();

        // These trees can only be recognised now, after all known trees and the freelist have marked their pages.
        for root in self.unreferenced_trees(unknown_roots) {
            largest_root = largest_root.max(root);
            self.check_tree(root, "table or index", None);
        }
        self.check_largest_root(largest_root);

        // After an error, unreachable pages are only a consequence and are not reported.
        if !self.is_damaged {
            self.report_lost_pages();
        }
        DatabaseSummary { tables, rows: (unknown_roots == 0).then_some(rows), is_complete: !self.is_damaged }
    }

    /// Checks the schema table, whose root is page 1, and returns its rows.
    fn read_schema(&mut self) -> Vec<&'a SchemaRow> {
        let schema = self.check_tree(1, "schema", Some(true));
        let reader = self.reader;
        let rows: Vec<&SchemaRow> =
            schema.leaves.iter().flat_map(|page| reader.contents.schema_rows_of(*page)).collect();
        if !self.is_damaged && to_u64(rows.len()) != schema.rows {
            let message = "schema: a row does not describe a table, index, view or trigger";
            self.fault(&code::SQLITE_TREE, 1, message.to_owned());
        }
        rows
    }

    /// Checks the tree of each table and index, and compares the size of each index with that of its table.
    fn check_schema_objects(&mut self, schema: &[&SchemaRow]) -> SchemaTotals {
        let mut totals = SchemaTotals { tables: Vec::new(), rows: 0, largest_root: 1, unknown_roots: 0 };
        let mut sizes = TableSizes::default();
        let mut table_rows = BTreeMap::new();
        let mut full_indexes = Vec::new();
        for row in schema {
            let is_table = row.object_type == ObjectType::Table;
            if is_table {
                totals.tables.push(row.name.clone());
            }
            let Some(root) = row.root else {
                totals.unknown_roots = totals.unknown_roots.saturating_add(1);
                continue;
            };
            // Views, triggers and virtual tables have no pages.
            if root == 0 {
                continue;
            }
            totals.largest_root = totals.largest_root.max(root);

            let name = row.name.as_deref().unwrap_or_default();
            let object_type = if is_table { "table" } else { "index" };
            let description = format!("{object_type} {}", escaped_short(name.as_bytes()));
            let has_table_pages = if !is_table {
                Some(false)
            } else if row.has_row_ids {
                Some(true)
            } else {
                // This may be a table `WITHOUT ROWID`, which is stored like an index.
                None
            };
            let tree = self.check_tree(root, &description, has_table_pages);

            if let Some(table) = row.indexed_table.as_deref() {
                full_indexes.push(FullIndex { description, root, table, entries: tree.rows });
            } else if is_table {
                table_rows.insert(name, tree.rows);
            }
            if is_table && !name.starts_with("sqlite_") {
                totals.rows = totals.rows.saturating_add(tree.rows);
                sizes.add(TableSize { rows: Some(tree.rows), ..TableSize::named(b"", name.as_bytes()) });
            }
        }

        for FullIndex { description, root, table, entries } in full_indexes {
            if !self.is_damaged
                && let Some(&rows) = table_rows.get(table)
                && rows != entries
            {
                let message = format!("{description} has {entries} entries, but its table has {rows} rows");
                self.fault(&code::SQLITE_TREE, root, message);
            }
        }
        sizes.is_incomplete |= totals.unknown_roots > 0 || totals.tables.contains(&None);
        self.result.tables = Some(Box::new(sizes));
        totals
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

    /// Marks a page as used, and checks its entry in the pointer map. `owner` names the table or index for messages.
    /// Returns `None` if the page does not exist or is already in use.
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

        // `largest_root` is only set in a database with a pointer map. The map has no entry for page 1.
        let has_entry = self.header.largest_root > 0 && number > 1;
        if has_entry && self.reader.map_entry(self.header, number) != page_use.map_entry(parent) {
            let message = format!("{owner}: the pointer map has a wrong entry for page {number}");
            self.fault(&code::SQLITE_FREELIST, number, message);
        }
        Some(page)
    }

    /// Visits the pages of a table or index in the order of their rows.
    ///
    /// `expects_table_pages` is true for a tree of table pages, and false for one of index pages. With `None`, the root
    /// page decides. That is needed because a table `WITHOUT ROWID` is stored like an index.
    fn check_tree(&mut self, root: u32, owner: &str, expects_table_pages: Option<bool>) -> TreeSummary {
        let mut walk = TreeWalk {
            root,
            owner,
            expects_table_pages,
            leaf_depth: None,
            order: None,
            steps: vec![TreeStep::Page { number: root, parent: 1, depth: 0 }],
            summary: TreeSummary::default(),
        };
        while let Some(step) = walk.steps.pop() {
            match step {
                TreeStep::Page { number, parent, depth } => self.check_tree_page(&mut walk, number, parent, depth),
                TreeStep::Key(key) => self.check_separating_key(&mut walk, key),
            }
        }
        walk.summary
    }

    /// Checks a key that separates two children of an interior page. It must not sort before the keys of the first
    /// child.
    fn check_separating_key(&mut self, walk: &mut TreeWalk<'_>, key: i64) {
        if let Some(order) = &mut walk.order
            && !order.accepts_bound(key)
        {
            self.fault(&code::SQLITE_TREE, walk.root, format!("{}: pages are out of order", walk.owner));
        }
    }

    /// Checks one page of a tree, counts its rows, and follows its references.
    fn check_tree_page(&mut self, walk: &mut TreeWalk<'_>, number: u32, parent: u32, depth: u32) {
        let owner = walk.owner;
        let page_use = if depth == 0 { PageUse::Root } else { PageUse::Child };
        let Some(page) = self.visit(number, owner, page_use, parent) else { return };
        if walk.expects_table_pages.is_none()
            && page.error.is_none()
            && let PageType::Tree { is_table, .. } = page.page_type
        {
            walk.expects_table_pages = Some(is_table);
        }
        if let Some(problem) = tree_page_problem(page, walk.expects_table_pages, depth) {
            return self.fault(&code::SQLITE_TREE, number, format!("{owner}, page {number}: {problem}"));
        }
        let PageType::Tree { is_table, is_leaf } = page.page_type else { return };

        // A table has its rows only in leaves, while an index also has entries in interior pages.
        if is_leaf || !is_table {
            walk.summary.rows = walk.summary.rows.saturating_add(page.cells.into());
        }
        if is_leaf {
            walk.order.get_or_insert_with(|| KeyOrder::new(is_table));
            self.check_leaf(walk, page, number, depth);
        }
        self.follow_references(walk, page, number, depth);
    }

    /// Compares the depth and the keys of a leaf with those of the earlier leaves.
    fn check_leaf(&mut self, walk: &mut TreeWalk<'_>, page: PageInfo, number: u32, depth: u32) {
        let owner = walk.owner;
        if *walk.leaf_depth.get_or_insert(depth) != depth {
            let message = format!("{owner}, page {number}: its depth differs from that of the other leaves");
            self.fault(&code::SQLITE_TREE, number, message);
        }
        if let (Some(order), Some((first, last))) = (&mut walk.order, page.keys) {
            let is_ordered = order.accepts(first) && order.accepts_bound(last);
            if !is_ordered {
                let message = format!("{owner}, page {number}: rows do not follow those of the previous page");
                self.fault(&code::SQLITE_TREE, number, message);
            }
        }

        let is_schema = walk.root == 1;
        if is_schema {
            walk.summary.leaves.push(number);
        }
    }

    /// Checks the overflow pages of a page, and adds its children to the steps of the walk.
    fn follow_references(&mut self, walk: &mut TreeWalk<'_>, page: PageInfo, number: u32, depth: u32) {
        let reader = self.reader;
        // Push the children in reverse, so that they are popped in the order of their keys.
        for reference in reader.contents.references_of(page).iter().rev() {
            if reference.overflow_pages > 0 {
                self.check_overflow(reference.page, reference.overflow_pages, walk.owner, number);
                continue;
            }
            walk.steps.extend(reference.key.map(TreeStep::Key));
            walk.steps.push(TreeStep::Page { number: reference.page, parent: number, depth: depth.saturating_add(1) });
        }
    }

    /// Follows the chain of overflow pages that holds the rest of a row. It must have exactly `pages` pages.
    fn check_overflow(&mut self, first: u32, pages: u32, owner: &str, parent: u32) {
        let mut number = first;
        let mut previous = parent;
        let mut page_use = PageUse::FirstOverflow;
        for _ in 0..pages {
            let Some(page) = self.visit(number, owner, page_use, previous) else { return };
            previous = number;
            number = page.next;
            page_use = PageUse::Overflow;
        }
        if number != 0 {
            let message = format!("{owner}: overflow pages of page {parent} continue after the end of the row");
            self.fault(&code::SQLITE_TREE, previous, message);
        }
    }

    /// Follows the freelist, which is a chain of trunk pages that each list further free pages.
    fn check_freelist(&mut self) {
        let mut number = self.header.freelist;
        let mut previous = 1;
        let mut count = 0_u32;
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
            previous = number;
            number = page.next;
        }
        if count != self.header.free_pages {
            let message = format!("freelist has {count} pages, but the header says {}", self.header.free_pages);
            self.fault(&code::SQLITE_FREELIST, 1, message);
        }
    }

    /// Returns the root pages of up to `count` trees that nothing refers to. They are assumed to belong to the schema
    /// rows whose root page could not be read.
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

    /// Checks the header fields for auto-vacuum, which include the highest number of any root page.
    fn check_largest_root(&mut self, largest_root: u32) {
        let stated = self.header.largest_root;
        if !self.is_damaged && stated > 0 && stated != largest_root {
            let message =
                format!("the highest root page of a table or index is {largest_root}, but the header says {stated}");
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

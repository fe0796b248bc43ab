//! Parses a single page of an SQLite database.
//!
//! A page's real role is only known once the whole file has been read, so each page is parsed as the type that it
//! appears to be. A tree page has a header, an array of cell pointers, and the cells. Each cell holds a row (its
//! payload), a reference to a child page, or both.
//!
//! Each table and index is a tree. Its *interior* pages have children, and its *leaves* have none. A long payload
//! continues in a chain of *overflow* pages. Unused space between the cells is a *free block*, or counts as *fragmented
//! bytes* if it is too small for one. Unused pages are listed in *freelist trunk* pages. The *schema* is the table that
//! lists all others.

use thiserror::Error;
use veritar_core::{be_u16, be_u32, to_u64, to_usize};

use super::bytes::varint;
use super::header::{self, DatabaseHeader};
use super::order::KeyOrder;
use super::record::{self, SchemaRow};

// The offsets of the fields in the header of a tree page. Only interior pages have a rightmost child.
const FIRST_FREE_BLOCK_AT: usize = 1;
const CELL_COUNT_AT: usize = 3;
const CELLS_START_AT: usize = 5;
const FRAGMENTED_BYTES_AT: usize = 7;
const RIGHTMOST_CHILD_AT: usize = 8;
const LEAF_HEADER_BYTES: usize = 8;
const INTERIOR_HEADER_BYTES: usize = 12;

/// The largest value that SQLite can store.
const MAX_PAYLOAD_BYTES: u64 = 0x7FFF_FFFF;
/// The space that the smallest cell or free block takes.
const MIN_BLOCK_BYTES: usize = 4;
/// The most rows that are kept as possible schema rows. While a page is parsed, it is unknown which table it belongs
/// to, so every row that looks like a schema row is kept.
const MAX_SCHEMA_ROWS: usize = 1 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum PageType {
    /// An overflow page, or old content of a free page.
    #[default]
    Other,
    /// The page looks like a freelist trunk page, which lists free pages. It may also be an overflow page.
    FreePages,
    /// A page of a table's or index's tree.
    Tree { is_table: bool, is_leaf: bool },
}

impl PageType {
    fn of_tree(first_byte: Option<&u8>) -> Option<Self> {
        let (is_table, is_leaf) = match first_byte? {
            2 => (false, false),
            5 => (true, false),
            10 => (false, true),
            13 => (true, true),
            _ => return None,
        };
        Some(Self::Tree { is_table, is_leaf })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub(super) enum PageError {
    #[error("more cells than fit into the page")]
    CellCount,
    #[error("cell {0} is outside the area for cells")]
    CellOffset(u16),
    #[error("cell {0} has an impossible size")]
    CellBytes(u16),
    #[error("the header of record {0} does not match its size")]
    Record(u16),
    #[error("row {0} is out of order")]
    Order(u16),
    #[error("damaged list of free blocks")]
    FreeBlocks,
    #[error("overlapping cells")]
    Overlap,
    #[error("cells do not fill the page")]
    Gap,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct PageInfo {
    pub(super) page_type: PageType,
    pub(super) error: Option<PageError>,
    /// The first four bytes. In an overflow page or a freelist trunk page, they hold the number of the next page, or 0.
    pub(super) next: u32,
    pub(super) cells: u16,
    /// The start of this page's range in [`PageContents`]: in `references` for a tree page, or else in `free_pages`.
    range_start: u32,
    range_length: u16,
    /// The first and last key: row IDs in a table page, and values of [`record::index_key`] in an index page.
    pub(super) keys: Option<(i64, i64)>,
}

impl PageInfo {
    /// Records the next key of the page, which becomes its last key.
    fn add_key(&mut self, key: i64) {
        let first_key = self.keys.map_or(key, |(first, _)| first);
        self.keys = Some((first_key, key));
    }
}

/// A reference from a tree page to another page.
#[derive(Debug, Clone, Copy)]
pub(super) struct PageReference {
    pub(super) page: u32,
    /// Length of the chain of overflow pages; 0 for a child page.
    pub(super) overflow_pages: u32,
    /// The key that follows the child page. In a table, it is the largest row ID that the child may contain.
    pub(super) key: Option<i64>,
}

/// The variable-length data of all pages, which does not fit into their [`PageInfo`].
#[derive(Clone, Debug, Default)]
pub(super) struct PageContents {
    references: Vec<PageReference>,
    free_pages: Vec<u32>,
    /// The rows that look like schema rows, sorted by page number.
    schema_rows: Vec<SchemaRow>,
    /// Start and end of each cell and free block of the current page.
    blocks: Vec<(usize, usize)>,
}

impl PageContents {
    pub(super) fn parse(&mut self, page: &[u8], number: u32, header: &DatabaseHeader) -> PageInfo {
        let page = page.get(..header.usable_bytes).unwrap_or(page);
        // Page 1 begins with the header of the database.
        let start = if number == 1 { header::BYTES } else { 0 };
        let mut info = PageInfo { next: be_u32(page, 0), ..PageInfo::default() };
        if number > 1 && self.parse_free_pages(page, header, &mut info) {
            return info;
        }
        if let Some(tree) = PageType::of_tree(page.get(start)) {
            info.page_type = tree;
            info.range_start = u32::try_from(self.references.len()).unwrap_or(u32::MAX);
            info.error = self.parse_tree_page(page, start, number, header, &mut info).err();
            let references = self.references.len().saturating_sub(to_usize(info.range_start));
            info.range_length = u16::try_from(references).unwrap_or(u16::MAX);
        }
        info
    }

    /// If the page looks like a freelist trunk page, keeps the page numbers in it and returns true. Such a page has the
    /// number of the next trunk page, a count, and that many page numbers.
    fn parse_free_pages(&mut self, page: &[u8], header: &DatabaseHeader, info: &mut PageInfo) -> bool {
        let last = header.page_count.unwrap_or(u32::MAX);
        let count = to_usize(be_u32(page, 4));
        // All fields have four bytes, and the first two are not page numbers of the list.
        let max_count = (page.len() / 4).saturating_sub(2);
        if info.next > last || count > max_count {
            return false;
        }
        let numbers = page.get(8..).unwrap_or_default().chunks_exact(4).take(count).map(|number| be_u32(number, 0));
        if !numbers.clone().all(|number| (2..=last).contains(&number)) {
            return false;
        }

        info.page_type = PageType::FreePages;
        info.range_start = u32::try_from(self.free_pages.len()).unwrap_or(u32::MAX);
        info.range_length = u16::try_from(count).unwrap_or(u16::MAX);
        self.free_pages.extend(numbers);
        true
    }

    /// Parses the cells of a tree page whose header is at the offset `start`.
    fn parse_tree_page(
        &mut self,
        page: &[u8],
        start: usize,
        number: u32,
        header: &DatabaseHeader,
        info: &mut PageInfo,
    ) -> Result<(), PageError> {
        let PageType::Tree { is_table, is_leaf } = info.page_type else { return Ok(()) };
        info.cells = be_u16(page, start.saturating_add(CELL_COUNT_AT));
        let (pointers, cells_start) = locate_cells(page, start, info.cells, is_leaf)?;

        self.blocks.clear();
        let mut order = KeyOrder::new(is_table);
        let layout = CellLayout::new(is_table, is_leaf, page.len());
        for (index, pointer) in (0_u16..).zip(pointers.chunks_exact(2)) {
            let offset = usize::from(be_u16(pointer, 0));
            let cell = layout.cell_at(page, offset, cells_start, index)?;
            self.blocks.push((offset, offset.saturating_add(cell.bytes)));

            let key = if is_table { Some(cell.key) } else { record::index_key(cell.local_payload) };
            self.add_references(&cell, key, is_leaf);
            if layout.has_payload() && !record::is_consistent(cell.local_payload, cell.payload_bytes) {
                return Err(PageError::Record(index));
            }
            if let Some(key) = key {
                if !order.accepts(key) {
                    return Err(PageError::Order(index));
                }
                info.add_key(key);
            }
            if is_table && is_leaf && self.schema_rows.len() <= MAX_SCHEMA_ROWS {
                self.schema_rows.extend(record::schema_row(number, cell.local_payload, header.encoding));
            }
        }
        if !is_leaf {
            let page = be_u32(page, start.saturating_add(RIGHTMOST_CHILD_AT));
            self.references.push(PageReference { page, overflow_pages: 0, key: None });
        }
        self.check_space(page, start, cells_start)
    }

    /// Keeps the references of a cell to its child page and to its overflow pages.
    fn add_references(&mut self, cell: &Cell<'_>, key: Option<i64>, is_leaf: bool) {
        if !is_leaf {
            self.references.push(PageReference { page: cell.child, overflow_pages: 0, key });
        }
        if cell.overflow_pages > 0 {
            self.references.push(PageReference { page: cell.overflow, overflow_pages: cell.overflow_pages, key: None });
        }
    }

    /// Checks that the cells and free blocks do not overlap, and that the gaps between them add up to the number of
    /// fragmented bytes in the page header.
    fn check_space(&mut self, page: &[u8], start: usize, cells_start: usize) -> Result<(), PageError> {
        // The free blocks form a list in ascending order. Each starts with the offset of the next and its own size.
        let mut offset = usize::from(be_u16(page, start.saturating_add(FIRST_FREE_BLOCK_AT)));
        while offset > 0 {
            let next = usize::from(be_u16(page, offset));
            let bytes = usize::from(be_u16(page, offset.saturating_add(2)));
            let end = offset.saturating_add(bytes);
            let is_ordered = next == 0 || next >= end.saturating_add(MIN_BLOCK_BYTES);
            let is_in_cell_area = offset >= cells_start && end <= page.len();
            if !is_in_cell_area || bytes < MIN_BLOCK_BYTES || !is_ordered {
                return Err(PageError::FreeBlocks);
            }
            self.blocks.push((offset, end));
            offset = next;
        }

        self.blocks.sort_unstable();
        let mut end = cells_start;
        let mut gaps = 0_usize;
        for (from, to) in &self.blocks {
            gaps = gaps.saturating_add(from.checked_sub(end).ok_or(PageError::Overlap)?);
            end = *to;
        }
        gaps = gaps.saturating_add(page.len().saturating_sub(end));
        let stated = page.get(start.saturating_add(FRAGMENTED_BYTES_AT)).copied().unwrap_or_default();
        if gaps == usize::from(stated) { Ok(()) } else { Err(PageError::Gap) }
    }

    /// The number of references and free pages that are kept.
    /// [`Limits::sqlite_pages`](veritar_core::Limits::sqlite_pages) bounds it.
    pub(super) fn len(&self) -> usize {
        self.references.len().saturating_add(self.free_pages.len())
    }

    /// The memory that the rows of the schema take.
    pub(super) fn schema_bytes(&self) -> usize {
        let names = self.schema_rows.iter().flat_map(|row| [&row.name, &row.indexed_table]).flatten();
        names.map(|name| name.len()).fold(size_of_val(self.schema_rows.as_slice()), usize::saturating_add)
    }

    /// Whether there were more possible schema rows than could be kept.
    pub(super) fn has_dropped_rows(&self) -> bool {
        self.schema_rows.len() > MAX_SCHEMA_ROWS
    }

    pub(super) fn references_of(&self, page: PageInfo) -> &[PageReference] {
        if matches!(page.page_type, PageType::Tree { .. }) { range(&self.references, page) } else { &[] }
    }

    /// Returns the free pages that a freelist trunk page lists, or `None` for any other page.
    pub(super) fn free_pages_of(&self, page: PageInfo) -> Option<&[u32]> {
        (page.page_type == PageType::FreePages).then(|| range(&self.free_pages, page))
    }

    /// Drops the rows of pages that are replaced. Call [`Self::sort_schema_rows`] after the new ones were parsed.
    pub(super) fn drop_schema_rows(&mut self, is_replaced: impl Fn(u32) -> bool) {
        self.schema_rows.retain(|row| !is_replaced(row.page));
    }

    pub(super) fn sort_schema_rows(&mut self) {
        self.schema_rows.sort_by_key(|row| row.page);
    }

    pub(super) fn schema_rows_of(&self, page: u32) -> &[SchemaRow] {
        let start = self.schema_rows.partition_point(|row| row.page < page);
        let end = self.schema_rows.partition_point(|row| row.page <= page);
        self.schema_rows.get(start..end).unwrap_or_default()
    }
}

/// Returns the array of cell pointers, and the offset at which the area for cells begins. The page has its header at
/// the offset `start`.
fn locate_cells(page: &[u8], start: usize, cell_count: u16, is_leaf: bool) -> Result<(&[u8], usize), PageError> {
    let pointers_start = start.saturating_add(if is_leaf { LEAF_HEADER_BYTES } else { INTERIOR_HEADER_BYTES });
    let pointers_end = pointers_start.saturating_add(usize::from(cell_count).saturating_mul(2));
    let cells_start = match be_u16(page, start.saturating_add(CELLS_START_AT)) {
        // The offset 65,536 does not fit into the field, and is stored as 0.
        0 => 1 << 16,
        offset => usize::from(offset),
    };

    let pointers = page.get(pointers_start..pointers_end).ok_or(PageError::CellCount)?;
    if !(pointers_end..=page.len()).contains(&cells_start) {
        return Err(PageError::CellCount);
    }
    Ok((pointers, cells_start))
}

fn range<T>(items: &[T], page: PageInfo) -> &[T] {
    let rest = items.get(to_usize(page.range_start)..);
    rest.and_then(|rest| rest.get(..usize::from(page.range_length))).unwrap_or_default()
}

struct Cell<'p> {
    /// The space that the cell takes in its page.
    bytes: usize,
    child: u32,
    key: i64,
    payload_bytes: u64,
    /// The part of the payload before the overflow pages.
    local_payload: &'p [u8],
    overflow: u32,
    overflow_pages: u32,
}

/// How cells of one type of page are stored.
struct CellLayout {
    is_table: bool,
    is_leaf: bool,
    /// The number of payload bytes that fit into one overflow page.
    bytes_per_overflow_page: u64,
    /// When a payload continues in overflow pages, these are the bounds for the part that stays in the cell.
    min_local: u64,
    max_local: u64,
}

impl CellLayout {
    fn new(is_table: bool, is_leaf: bool, usable_bytes: usize) -> Self {
        // These formulas are from the section "B-tree Pages" of SQLite's file format.
        let usable = to_u64(usable_bytes);
        let share = |part: u64| (usable.saturating_sub(12).saturating_mul(part) / 255).saturating_sub(23);
        let max_local = if is_table { usable.saturating_sub(35) } else { share(64) };
        Self {
            is_table,
            is_leaf,
            bytes_per_overflow_page: usable.saturating_sub(4).max(1),
            min_local: share(32),
            max_local,
        }
    }

    /// Whether the cells hold a row. Only the interior pages of a table have cells without one.
    fn has_payload(&self) -> bool {
        self.is_leaf || !self.is_table
    }

    /// Parses the cell at `offset`, which must not be before `cells_start`. `index` identifies the cell in errors.
    fn cell_at<'p>(
        &self,
        page: &'p [u8],
        offset: usize,
        cells_start: usize,
        index: u16,
    ) -> Result<Cell<'p>, PageError> {
        if offset < cells_start {
            return Err(PageError::CellOffset(index));
        }
        let bytes = page.get(offset..).ok_or(PageError::CellOffset(index))?;
        self.parse(bytes).ok_or(PageError::CellBytes(index))
    }

    /// Parses the cell at the start of `bytes`. Returns `None` if it extends past the end of the page.
    fn parse<'p>(&self, bytes: &'p [u8]) -> Option<Cell<'p>> {
        let (child, rest) = if self.is_leaf { (0, bytes) } else { (be_u32(bytes, 0), bytes.get(4..)?) };
        let (payload_bytes, rest) = if self.has_payload() { split_varint(rest)? } else { (0, rest) };
        let (key, rest) = if self.is_table { split_varint(rest)? } else { (0, rest) };
        if payload_bytes > MAX_PAYLOAD_BYTES {
            return None;
        }

        let local_bytes = self.local_bytes(payload_bytes);
        let (local, rest) = rest.split_at_checked(to_usize(local_bytes))?;
        let overflow_bytes = payload_bytes.saturating_sub(local_bytes);
        let (overflow, rest) = if overflow_bytes > 0 { (be_u32(rest, 0), rest.get(4..)?) } else { (0, rest) };

        let cell_bytes = bytes.len().saturating_sub(rest.len()).max(MIN_BLOCK_BYTES);
        if cell_bytes > bytes.len() {
            return None;
        }
        Some(Cell {
            bytes: cell_bytes,
            child,
            key: i64::from_ne_bytes(key.to_ne_bytes()),
            payload_bytes,
            local_payload: local,
            overflow,
            overflow_pages: u32::try_from(overflow_bytes.div_ceil(self.bytes_per_overflow_page)).unwrap_or(u32::MAX),
        })
    }

    /// The part of a payload that is in the cell.
    fn local_bytes(&self, payload_bytes: u64) -> u64 {
        if payload_bytes <= self.max_local {
            return payload_bytes;
        }
        // SQLite keeps just enough in the cell to fill the last overflow page exactly. If that is too much for the
        // cell, it keeps the minimum.
        let rest =
            payload_bytes.saturating_sub(self.min_local).checked_rem(self.bytes_per_overflow_page).unwrap_or_default();
        let local = self.min_local.saturating_add(rest);
        if local <= self.max_local { local } else { self.min_local }
    }
}

/// A variable-length integer, and the bytes after it.
fn split_varint(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let (value, length) = varint(bytes)?;
    Some((value, bytes.get(length..)?))
}

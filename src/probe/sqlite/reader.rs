//! Reads a database as it streams by, and keeps a few dozen bytes for each page.
//!
//! The database is an SQLite file. A *log* is a sidecar file with newer or older versions of some of its pages. Two
//! kinds of page hold no data: the pages of the *pointer map*, which records the parent of each page, and the *lock
//! page* at 1 GiB, which SQLite reserves for file locks.

use veritar_core::{Limits, Pages, be_u32, to_u64, to_usize};

use super::header::{self, DatabaseHeader, HeaderError, MAP_ENTRY_BYTES};
use super::log::DatabaseLog;
use super::page::{PageContents, PageInfo};

/// An upper bound for the page limit, which keeps the number of references within `u32`.
const MAX_PAGES: u64 = 1 << 30;
/// References between pages that are always allowed, however low the limit is.
const MIN_REFERENCES: u64 = 1 << 16;

#[derive(Debug, Clone, Default)]
pub(super) struct DatabaseReader {
    max_pages: u64,
    /// Bytes read so far.
    pub(super) bytes: u64,
    /// The parsed header, or `None` until its 100 bytes have been read.
    pub(super) header: Option<Result<DatabaseHeader, HeaderError>>,
    partial: Pages,
    /// The information about each page. Page numbers start at 1, so page `n` has the index `n - 1`.
    pages: Vec<PageInfo>,
    pub(super) contents: PageContents,
    /// The entries of all pointer map pages, without the unused bytes at the end of each page.
    pointer_map: Vec<u8>,
    pub(super) is_limit_reached: bool,
}

impl DatabaseReader {
    pub(super) fn new(limits: &Limits) -> Self {
        Self { max_pages: limits.sqlite_pages.min(MAX_PAGES), ..Self::default() }
    }

    pub(super) fn feed(&mut self, bytes: &[u8]) {
        self.bytes = self.bytes.saturating_add(to_u64(bytes.len()));
        let mut rest = bytes;
        let mut pages = std::mem::take(&mut self.partial);
        if self.header.is_none() {
            self.header = pages.header(&mut rest, header::BYTES).map(header::parse);
        }
        while !self.is_done()
            && let Some(Ok(header)) = &self.header
            && let Some(page) = pages.next(&mut rest, header.page_bytes)
        {
            self.take_page(page);
        }
        self.partial = pages;
    }

    /// Whether the remaining bytes can be ignored. A file may be longer than the database in it.
    fn is_done(&self) -> bool {
        match &self.header {
            None => false,
            Some(Ok(header)) => {
                self.is_limit_reached || header.page_count.is_some_and(|count| to_u64(self.pages.len()) >= count.into())
            }
            Some(Err(_)) => true,
        }
    }

    fn take_page(&mut self, page: &[u8]) {
        let Some(Ok(header)) = &self.header else { return };
        let max_references = self.max_pages.saturating_mul(2).saturating_add(MIN_REFERENCES);
        let has_too_many_pages = to_u64(self.pages.len()) >= self.max_pages;
        let has_too_many_references = to_u64(self.contents.len()) > max_references;
        if has_too_many_pages || has_too_many_references || self.contents.has_dropped_rows() {
            self.is_limit_reached = true;
            return;
        }

        let number = self.page_count().saturating_add(1);
        if header.is_map_page(number) {
            let entries = to_usize(header.map_entries()).saturating_mul(MAP_ENTRY_BYTES);
            self.pointer_map.extend_from_slice(page.get(..entries).unwrap_or_default());
            self.pages.push(PageInfo::default());
        } else {
            let info = self.contents.parse(page, number, header);
            self.pages.push(info);
        }
    }

    /// Replaces pages by those of a log, which must have the same page size.
    pub(super) fn apply(&mut self, log: &DatabaseLog) {
        self.contents.drop_schema_rows(|page| log.pages.contains_key(&page));
        for (number, page) in &log.pages {
            // A log never contains the lock page, so add a placeholder when the database grows past it.
            let next = self.page_count().saturating_add(1);
            if next == log.lock_page() && *number > next {
                self.pages.push(PageInfo::default());
            }
            self.replace_page(*number, page);
        }
        self.contents.sort_schema_rows();
        self.is_limit_reached |= self.contents.has_dropped_rows();

        // SQLite ignores pages beyond the size in the header, even if the log has them.
        let header = self.header.as_ref().and_then(|header| header.as_ref().ok());
        let stated_count = header.and_then(|header| header.page_count).unwrap_or(log.page_count);
        self.pages.truncate(to_usize(log.page_count.min(stated_count)));
        self.bytes = to_u64(self.pages.len()).saturating_mul(to_u64(log.page_bytes));
    }

    /// Replaces a page, or appends it if it is the next one. A page beyond a gap is ignored, so that the database is
    /// reported as truncated.
    fn replace_page(&mut self, number: u32, page: &[u8]) {
        if number == 1 {
            self.header = Some(header::parse(page));
        }
        let Some(Ok(header)) = &self.header else { return };
        let index = to_usize(number.saturating_sub(1));
        if index > self.pages.len() {
            return;
        }
        let info = if header.is_map_page(number) {
            let bytes = to_usize(header.map_entries()).saturating_mul(MAP_ENTRY_BYTES);
            let (_, maps_before) = header.map_page(number);
            let start = to_usize(maps_before).saturating_mul(bytes);
            let end = start.saturating_add(bytes).min(self.pointer_map.len());
            self.pointer_map.splice(start.min(end)..end, page.iter().copied().take(bytes));
            PageInfo::default()
        } else {
            self.contents.parse(page, number, header)
        };
        match self.pages.get_mut(index) {
            Some(known) => *known = info,
            None => self.pages.push(info),
        }
    }

    /// The approximate memory use in bytes.
    pub(super) fn held_bytes(&self) -> u64 {
        let pages = self.pages.len().saturating_add(self.contents.len()).saturating_mul(size_of::<PageInfo>());
        let buffers = self.partial.capacity().saturating_add(self.pointer_map.len());
        to_u64(pages.saturating_add(buffers).saturating_add(self.contents.schema_bytes()))
    }

    /// Pages that were read.
    pub(super) fn page_count(&self) -> u32 {
        u32::try_from(self.pages.len()).unwrap_or(u32::MAX)
    }

    /// `None` if there is no page with this number.
    pub(super) fn page(&self, number: u32) -> Option<PageInfo> {
        self.pages.get(to_usize(number.checked_sub(1)?)).copied()
    }

    /// Returns the pointer map entry of a page: the code for its use, and the number of its parent page.
    pub(super) fn map_entry(&self, header: &DatabaseHeader, number: u32) -> (u8, u32) {
        let (map_page, maps_before) = header.map_page(number);
        let index = number.saturating_sub(map_page).saturating_sub(1);
        let entry = u64::from(maps_before).saturating_mul(header.map_entries().into()).saturating_add(index.into());
        let entry = self.pointer_map.get(to_usize(entry).saturating_mul(MAP_ENTRY_BYTES)..).unwrap_or_default();
        (entry.first().copied().unwrap_or_default(), be_u32(entry, 1))
    }
}

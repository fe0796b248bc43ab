//! Reads the freelist: the numbers of all unused pages, in ascending order.
//!
//! The list is stored in a page of its own. A long list continues in *overflow pages*, which directly follow that page
//! and have no header. Pages 0 and 1 are the *meta pages*, which say where the list is and can never be free.

use thiserror::Error;
use veritar_core::{le_u64, to_u64, to_usize};

use super::page::{FREELIST, HEADER_BYTES, PageHeader};

/// The page header has this count if the real count does not fit into 16 bits. The real count is then the first number
/// of the list.
const COUNT_FOLLOWS: u16 = 0xFFFF;
const NUMBER_BYTES: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub(super) enum FreelistError {
    #[error("not a freelist page")]
    NotAFreelist,
    #[error("its overflow pages extend past the last page")]
    Overflow,
    #[error("states {0} pages, which is more than it can hold")]
    Count(u64),
    #[error("lists page {0}, which cannot be free")]
    Outside(u64),
    #[error("lists page {0} twice")]
    Duplicate(u64),
    #[error("page {0} is out of order")]
    Order(u64),
    #[error("lists more pages than allowed; raise --limit bbolt-pages=N")]
    Limit,
}

/// The freelist that the current meta page refers to.
#[derive(Debug, Default)]
pub(super) struct Freelist {
    /// Whether the reader has reached the first page of the list.
    pub(super) is_found: bool,
    pub(super) error: Option<FreelistError>,
    pub(super) free_pages: Vec<u32>,
    /// The number of pages that the list itself occupies.
    pub(super) span: u64,
    /// The maximum number of free pages that are kept.
    limit: u64,
    /// The number of pages in the database.
    page_count: u64,
    /// Whether the length of the list is known yet.
    has_count: bool,
    /// The number of bytes that the list's pages have after the page header.
    capacity_bytes: u64,
    /// Numbers still to be read.
    remaining: u64,
    /// The last page number that was read.
    previous: u64,
}

impl Freelist {
    /// Starts with the header of the list's first page, which is page `number`.
    pub(super) fn start(&mut self, header: PageHeader, number: u64, page_size: u64, page_count: u64, limit: u64) {
        self.is_found = true;
        self.span = u64::from(header.overflow).saturating_add(1);
        self.capacity_bytes = self.span.saturating_mul(page_size).saturating_sub(to_u64(HEADER_BYTES));
        self.page_count = page_count;
        self.limit = limit;
        self.remaining = u64::from(header.count);
        self.has_count = header.count != COUNT_FOLLOWS;

        if header.number != number || header.flags != FREELIST {
            self.fail(FreelistError::NotAFreelist);
        } else if number.saturating_add(self.span) > page_count {
            self.fail(FreelistError::Overflow);
        } else if self.has_count {
            self.set_count(self.remaining, self.capacity_bytes);
        } else {
            // The first number of the list is its real length. Until that is read, only this one number is expected.
            self.remaining = 1;
        }
    }

    fn fail(&mut self, error: FreelistError) {
        self.error = Some(error);
        self.remaining = 0;
        self.free_pages.clear();
    }

    fn set_count(&mut self, count: u64, available_bytes: u64) {
        self.remaining = count;
        if count.saturating_mul(to_u64(NUMBER_BYTES)) > available_bytes {
            self.fail(FreelistError::Count(count));
        }
    }

    pub(super) fn is_incomplete(&self) -> bool {
        self.remaining > 0
    }

    /// Reads the next page of the list. No number is split between two pages, because page sizes are multiples of 512.
    pub(super) fn feed(&mut self, bytes: &[u8]) {
        for number in bytes.chunks_exact(NUMBER_BYTES) {
            if self.remaining == 0 {
                return;
            }
            let number = le_u64(number, 0);
            if self.has_count {
                self.remaining = self.remaining.saturating_sub(1);
                self.add(number);
            } else {
                self.has_count = true;
                self.set_count(number, self.capacity_bytes.saturating_sub(to_u64(NUMBER_BYTES)));
            }
        }
    }

    fn add(&mut self, page: u64) {
        let is_first = self.free_pages.is_empty();
        let Ok(number) = u32::try_from(page) else { return self.fail(FreelistError::Outside(page)) };
        if !(2..self.page_count).contains(&page) {
            self.fail(FreelistError::Outside(page));
        } else if !is_first && page == self.previous {
            self.fail(FreelistError::Duplicate(page));
        } else if !is_first && page < self.previous {
            self.fail(FreelistError::Order(page));
        } else if self.free_pages.len() >= to_usize(self.limit) {
            self.fail(FreelistError::Limit);
        } else {
            self.free_pages.push(number);
            self.previous = page;
        }
    }
}

//! Parses the database header, the first 100 bytes of the file.
//!
//! A database consists of pages, numbered from 1. Each table and index is a tree with a *root page*, and unused pages
//! are on the *freelist*. With *auto-vacuum*, SQLite moves pages to shrink the file. It then keeps a *pointer map*,
//! which records the parent of each page.

use thiserror::Error;
use veritar_archive::is_sqlite;
use veritar_core::{be_u16, be_u32};

pub(super) const BYTES: usize = 100;

/// The newest schema format, written since SQLite 3.3.
const MAX_SCHEMA_FORMAT: u32 = 4;
/// The fewest bytes of a page that are not reserved for extensions.
const MIN_USABLE_BYTES: usize = 480;
/// SQLite uses the bytes at this offset for file locks, so the page that contains them never holds data.
const LOCK_OFFSET: u32 = 1 << 30;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Encoding {
    Utf8,
    Utf16Le,
    Utf16Be,
}

impl Encoding {
    /// As in `PRAGMA encoding`.
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Utf8 => "UTF-8",
            Self::Utf16Le => "UTF-16le",
            Self::Utf16Be => "UTF-16be",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DatabaseHeader {
    pub(super) page_bytes: usize,
    /// The size of a page without the bytes at its end that are reserved for extensions.
    pub(super) usable_bytes: usize,
    /// Whether the database uses a write-ahead log instead of a rollback journal.
    pub(super) is_wal: bool,
    /// The number of pages. It is `None` if the last writer was older than SQLite 3.7 and did not update the field. The
    /// size of the file applies then.
    pub(super) page_count: Option<u32>,
    /// First page of the freelist; 0 without one.
    pub(super) freelist: u32,
    pub(super) free_pages: u32,
    /// The highest number of any root page if auto-vacuum is on, and otherwise 0.
    pub(super) largest_root: u32,
    /// Whether auto-vacuum only runs on request.
    pub(super) is_incremental: bool,
    pub(super) encoding: Encoding,
    /// Every change of the schema increments this number.
    pub(super) schema_cookie: u32,
    /// The SQLite version that wrote last, as in 3040001 for 3.40.1; 0 before 3.7.
    pub(super) version: u32,
}

/// Why SQLite would refuse to open the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub(super) enum HeaderError {
    #[error(
        "the file does not begin like an SQLite database; if it is encrypted, for example by SQLCipher, it cannot be \
         checked"
    )]
    Magic,
    #[error("invalid page size of {0} bytes")]
    PageSize(u16),
    #[error("{0} bytes of each page are reserved, more than allowed")]
    Reserved(u8),
    #[error("unknown file format version {0}")]
    Version(u8),
    #[error("unknown schema format {0}")]
    SchemaFormat(u32),
    #[error("wrong payload fractions")]
    Fractions,
}

// The offsets of the fields in the header.
const PAGE_SIZE_AT: usize = 16;
const READ_VERSION_AT: usize = 19;
const RESERVED_BYTES_AT: usize = 20;
const PAYLOAD_FRACTIONS_AT: std::ops::Range<usize> = 21..24;
const CHANGE_COUNTER_AT: usize = 24;
const PAGE_COUNT_AT: usize = 28;
const FREELIST_AT: usize = 32;
const FREE_PAGES_AT: usize = 36;
const SCHEMA_COOKIE_AT: usize = 40;
const SCHEMA_FORMAT_AT: usize = 44;
const LARGEST_ROOT_AT: usize = 52;
const ENCODING_AT: usize = 56;
const INCREMENTAL_VACUUM_AT: usize = 64;
const VERSION_VALID_FOR_AT: usize = 92;
const SQLITE_VERSION_AT: usize = 96;

/// The size of an entry in the pointer map: a type byte and a page number.
pub(super) const MAP_ENTRY_BYTES: usize = 5;

/// Parses the first [`BYTES`] of a database.
pub(super) fn parse(bytes: &[u8]) -> Result<DatabaseHeader, HeaderError> {
    if !is_sqlite(bytes) {
        return Err(HeaderError::Magic);
    }

    let byte = |offset: usize| bytes.get(offset).copied().unwrap_or_default();
    let page_bytes = match be_u16(bytes, PAGE_SIZE_AT) {
        // The size 65,536 does not fit into the field, and is stored as 1.
        1 => 1 << 16,
        size if size >= 512 && size.is_power_of_two() => usize::from(size),
        size => return Err(HeaderError::PageSize(size)),
    };
    let usable_bytes = page_bytes.saturating_sub(usize::from(byte(RESERVED_BYTES_AT)));
    if usable_bytes < MIN_USABLE_BYTES {
        return Err(HeaderError::Reserved(byte(RESERVED_BYTES_AT)));
    }

    // Only the read version matters. An unknown write version merely makes the database read-only.
    if byte(READ_VERSION_AT) > 2 {
        return Err(HeaderError::Version(byte(READ_VERSION_AT)));
    }
    // These three settings were meant to be tunable, but the format fixes their values.
    if bytes.get(PAYLOAD_FRACTIONS_AT) != Some(&[64, 32, 32]) {
        return Err(HeaderError::Fractions);
    }
    // SQLite only looks at the lowest byte of this field.
    let schema_format = be_u32(bytes, SCHEMA_FORMAT_AT) & 0xFF;
    if schema_format > MAX_SCHEMA_FORMAT {
        return Err(HeaderError::SchemaFormat(schema_format));
    }

    // The header has a change counter and a copy of it. Old versions of SQLite update only the counter, and neither the
    // copy nor the page count. So the page count is only valid if counter and copy are equal.
    let is_page_count_valid = be_u32(bytes, CHANGE_COUNTER_AT) == be_u32(bytes, VERSION_VALID_FOR_AT);
    let page_count = be_u32(bytes, PAGE_COUNT_AT);
    Ok(DatabaseHeader {
        page_bytes,
        usable_bytes,
        is_wal: byte(READ_VERSION_AT) == 2,
        page_count: (page_count > 0 && is_page_count_valid).then_some(page_count),
        freelist: be_u32(bytes, FREELIST_AT),
        free_pages: be_u32(bytes, FREE_PAGES_AT),
        schema_cookie: be_u32(bytes, SCHEMA_COOKIE_AT),
        largest_root: be_u32(bytes, LARGEST_ROOT_AT),
        is_incremental: be_u32(bytes, INCREMENTAL_VACUUM_AT) != 0,
        encoding: match be_u32(bytes, ENCODING_AT) & 3 {
            2 => Encoding::Utf16Le,
            3 => Encoding::Utf16Be,
            _ => Encoding::Utf8,
        },
        version: be_u32(bytes, SQLITE_VERSION_AT),
    })
}

/// The number of the page at [`LOCK_OFFSET`].
pub(super) fn lock_page(page_bytes: usize) -> u32 {
    let page_bytes = u32::try_from(page_bytes).unwrap_or(u32::MAX);
    LOCK_OFFSET.checked_div(page_bytes).unwrap_or_default().saturating_add(1)
}

impl DatabaseHeader {
    /// Returns the number of the page that SQLite reserves for file locks. Smaller databases end before this page.
    pub(super) fn lock_page(&self) -> u32 {
        lock_page(self.page_bytes)
    }

    /// Locates the pointer map entry of page `number`, which must be at least 2. Returns the number of the map page,
    /// and how many map pages come before it.
    ///
    /// The first map page is page 2. Each map page forms a group with the pages that it describes, which follow it
    /// directly. If a map page would fall on the lock page, it moves to the next page.
    pub(super) fn map_page(&self, number: u32) -> (u32, u32) {
        let pages_per_group = self.map_entries().saturating_add(1);
        let index = number.saturating_sub(2).checked_div(pages_per_group).unwrap_or_default();
        let page = index.saturating_mul(pages_per_group).saturating_add(2);
        (if page == self.lock_page() { page.saturating_add(1) } else { page }, index)
    }

    /// The number of entries in one page of the pointer map.
    pub(super) fn map_entries(&self) -> u32 {
        u32::try_from(self.usable_bytes / MAP_ENTRY_BYTES).unwrap_or(u32::MAX)
    }

    pub(super) fn is_map_page(&self, number: u32) -> bool {
        self.largest_root > 0 && number >= 2 && self.map_page(number).0 == number
    }
}

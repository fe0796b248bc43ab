//! Parses the database header, the first 100 bytes of the file.

use thiserror::Error;
use veritar_archive::is_sqlite;
use veritar_core::{be_u16, be_u32};

pub(super) const BYTES: usize = 100;

/// The newest schema format, written since SQLite 3.3.
const MAX_SCHEMA_FORMAT: u32 = 4;
/// The fewest bytes of a page that are not reserved for extensions.
const MIN_USABLE_BYTES: usize = 480;
/// The page with this offset is never used: programs lock its bytes.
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
pub(super) struct Header {
    pub(super) page_bytes: usize,
    /// Bytes of a page before those that are reserved for extensions.
    pub(super) usable_bytes: usize,
    pub(super) is_wal: bool,
    /// `None` if SQLite before 3.7 wrote last, which did not update it: then the size of the file counts.
    pub(super) page_count: Option<u32>,
    /// First page of the freelist; 0 without one.
    pub(super) freelist: u32,
    pub(super) free_pages: u32,
    /// 0 without auto-vacuum, and so without a pointer map.
    pub(super) largest_root: u32,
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
        "the first bytes are not those of a SQLite database; if it was encrypted, such as by SQLCipher, it cannot be checked"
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

/// Parses the first [`BYTES`] of a database.
pub(super) fn parse(bytes: &[u8]) -> Result<Header, HeaderError> {
    if !is_sqlite(bytes) {
        return Err(HeaderError::Magic);
    }
    let byte = |offset: usize| bytes.get(offset).copied().unwrap_or_default();
    let page_bytes = match be_u16(bytes, 16) {
        1 => 1 << 16,
        size if size >= 512 && size.is_power_of_two() => usize::from(size),
        size => return Err(HeaderError::PageSize(size)),
    };
    let usable_bytes = page_bytes.saturating_sub(usize::from(byte(20)));
    if usable_bytes < MIN_USABLE_BYTES {
        return Err(HeaderError::Reserved(byte(20)));
    }
    // A newer version for writing only makes the file read-only.
    if byte(19) > 2 {
        return Err(HeaderError::Version(byte(19)));
    }
    if bytes.get(21..24) != Some(&[64, 32, 32]) {
        return Err(HeaderError::Fractions);
    }
    // SQLite reads one byte.
    let schema_format = be_u32(bytes, 44) & 0xFF;
    if schema_format > MAX_SCHEMA_FORMAT {
        return Err(HeaderError::SchemaFormat(schema_format));
    }
    let is_counted = be_u32(bytes, 24) == be_u32(bytes, 92);
    Ok(Header {
        page_bytes,
        usable_bytes,
        is_wal: byte(19) == 2,
        page_count: Some(be_u32(bytes, 28)).filter(|count| *count > 0 && is_counted),
        freelist: be_u32(bytes, 32),
        free_pages: be_u32(bytes, 36),
        schema_cookie: be_u32(bytes, 40),
        largest_root: be_u32(bytes, 52),
        is_incremental: be_u32(bytes, 64) != 0,
        encoding: match be_u32(bytes, 56) & 3 {
            2 => Encoding::Utf16Le,
            3 => Encoding::Utf16Be,
            _ => Encoding::Utf8,
        },
        version: be_u32(bytes, 96),
    })
}

/// The number of the page at [`LOCK_OFFSET`].
pub(super) fn lock_page(page_bytes: usize) -> u32 {
    let page_bytes = u32::try_from(page_bytes).unwrap_or(u32::MAX);
    LOCK_OFFSET.checked_div(page_bytes).unwrap_or_default().saturating_add(1)
}

impl Header {
    /// The page that is never used, in databases that are large enough.
    pub(super) fn lock_page(&self) -> u32 {
        lock_page(self.page_bytes)
    }

    /// The page of the pointer map with the entry of page `number`, which is from 2 on, and the number of map pages before it. The
    /// map page itself has no entry.
    pub(super) fn map_page(&self, number: u32) -> (u32, u32) {
        let group = self.map_entries().saturating_add(1);
        let index = number.saturating_sub(2).checked_div(group).unwrap_or_default();
        let page = index.saturating_mul(group).saturating_add(2);
        (if page == self.lock_page() { page.saturating_add(1) } else { page }, index)
    }

    /// Entries in a page of the pointer map, at five bytes each.
    pub(super) fn map_entries(&self) -> u32 {
        u32::try_from(self.usable_bytes / 5).unwrap_or(u32::MAX)
    }

    pub(super) fn is_map_page(&self, number: u32) -> bool {
        self.largest_root > 0 && number >= 2 && self.map_page(number).0 == number
    }
}

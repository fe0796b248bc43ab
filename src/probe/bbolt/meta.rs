//! Parses a meta page. bbolt keeps two, written in turn, and opens the file by the newer one that is valid.

use thiserror::Error;
use veritar_core::{le_u32, le_u64, to_u64};

use super::bytes::fnv1a;

/// Bytes of a page header and the meta data after it.
pub(super) const BYTES: usize = 80;

const MAGIC: u32 = 0xED0C_DAED;
const SWAPPED_MAGIC: u32 = MAGIC.swap_bytes();
const VERSION: u32 = 2;
/// Stored instead of a page number where bbolt runs with `NoFreelistSync`, as in etcd.
const NO_FREELIST: u64 = u64::MAX;

/// The smallest page size accepted, and the largest with which bbolt searches for the second meta page.
pub(super) const MIN_PAGE_SIZE: u64 = 512;
pub(super) const MAX_PAGE_SIZE: u64 = 16 << 20;

/// A meta page whose checksum matches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Meta {
    pub(super) page_size: u64,
    /// The page of the root bucket.
    pub(super) root: u64,
    pub(super) freelist: Option<u64>,
    /// bbolt's high-water mark: all pages from this one on were never used.
    pub(super) page_count: u64,
    /// The transaction that wrote the page.
    pub(super) txid: u64,
}

/// Why bbolt would reject a meta page.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub(super) enum MetaError {
    #[error("all zeros instead of a magic number")]
    Zeros,
    #[error("written on a big-endian machine, readable only on one")]
    BigEndian,
    #[error("magic number is {0:#010x}, expected {expected:#010x}", expected = MAGIC)]
    Magic(u32),
    #[error("format version {0} is not supported, expected {expected}", expected = VERSION)]
    Version(u32),
    #[error("checksum mismatch")]
    Checksum,
    #[error("invalid page size of {0} bytes")]
    PageSize(u64),
}

/// Parses the first [`BYTES`] of a page.
pub(super) fn parse(bytes: &[u8]) -> Result<Meta, MetaError> {
    let meta = bytes.get(16..).unwrap_or_default();
    match le_u32(meta, 0) {
        MAGIC => {}
        0 => return Err(MetaError::Zeros),
        SWAPPED_MAGIC => return Err(MetaError::BigEndian),
        magic => return Err(MetaError::Magic(magic)),
    }
    let version = le_u32(meta, 4);
    if version != VERSION {
        return Err(MetaError::Version(version));
    }
    if fnv1a(meta.get(..56).unwrap_or_default()) != le_u64(meta, 56) {
        return Err(MetaError::Checksum);
    }
    let page_size = u64::from(le_u32(meta, 8));
    if !page_size.is_power_of_two() || !(MIN_PAGE_SIZE..=MAX_PAGE_SIZE).contains(&page_size) {
        return Err(MetaError::PageSize(page_size));
    }
    let freelist = le_u64(meta, 32);
    Ok(Meta {
        page_size,
        root: le_u64(meta, 16),
        freelist: (freelist != NO_FREELIST).then_some(freelist),
        page_count: le_u64(meta, 40),
        txid: le_u64(meta, 48),
    })
}

/// Whether the page header is that of meta page `index`. bbolt always writes it, but never checks it.
pub(super) fn has_valid_header(bytes: &[u8], index: usize) -> bool {
    le_u64(bytes, 0) == to_u64(index) && le_u64(bytes, 8) == 4
}

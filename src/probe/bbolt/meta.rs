//! Parses a meta page, which names the root page and the freelist of a database.
//!
//! bbolt has two meta pages and writes them alternately. When it opens a file, it uses the newer one, or the older one
//! if the newer one is invalid. The *root page* is where the tree of keys begins, and the *freelist* names unused
//! pages.

use thiserror::Error;
use veritar_core::{le_u32, le_u64, to_u64};

use super::bytes::fnv1a;
use super::page::{HEADER_BYTES, META, PageHeader};

/// Bytes of a page header and the meta data after it.
pub(super) const BYTES: usize = 80;

const MAGIC: u32 = 0xED0C_DAED;
const SWAPPED_MAGIC: u32 = MAGIC.swap_bytes();
const VERSION: u32 = 2;
/// This value replaces the page number of the freelist if bbolt runs with `NoFreelistSync`, as it does in etcd.
const NO_FREELIST: u64 = u64::MAX;

/// The smallest page size that is accepted.
pub(super) const MIN_PAGE_SIZE: u64 = 512;
/// The largest page size that bbolt tries when it searches for the second meta page.
pub(super) const MAX_PAGE_SIZE: u64 = 16 << 20;

// The offsets of the fields after the page header.
const MAGIC_AT: usize = 0;
const VERSION_AT: usize = 4;
const PAGE_SIZE_AT: usize = 8;
const ROOT_AT: usize = 16;
const FREELIST_AT: usize = 32;
const PAGE_COUNT_AT: usize = 40;
const TXID_AT: usize = 48;
const CHECKSUM_AT: usize = 56;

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
    #[error("written on a big-endian machine, and can only be read on such a machine")]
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
    let meta = bytes.get(HEADER_BYTES..).unwrap_or_default();
    match le_u32(meta, MAGIC_AT) {
        MAGIC => {}
        0 => return Err(MetaError::Zeros),
        SWAPPED_MAGIC => return Err(MetaError::BigEndian),
        magic => return Err(MetaError::Magic(magic)),
    }

    let version = le_u32(meta, VERSION_AT);
    if version != VERSION {
        return Err(MetaError::Version(version));
    }
    if fnv1a(meta.get(..CHECKSUM_AT).unwrap_or_default()) != le_u64(meta, CHECKSUM_AT) {
        return Err(MetaError::Checksum);
    }

    let page_size = u64::from(le_u32(meta, PAGE_SIZE_AT));
    if !page_size.is_power_of_two() || !(MIN_PAGE_SIZE..=MAX_PAGE_SIZE).contains(&page_size) {
        return Err(MetaError::PageSize(page_size));
    }

    let freelist = le_u64(meta, FREELIST_AT);
    Ok(Meta {
        page_size,
        root: le_u64(meta, ROOT_AT),
        freelist: (freelist != NO_FREELIST).then_some(freelist),
        page_count: le_u64(meta, PAGE_COUNT_AT),
        txid: le_u64(meta, TXID_AT),
    })
}

/// Whether the page header is that of meta page `index`. bbolt always writes it, but never checks it.
pub(super) fn has_valid_header(bytes: &[u8], index: usize) -> bool {
    let header = PageHeader::parse(bytes);
    let has_no_content = header.count == 0 && header.overflow == 0;
    header.number == to_u64(index) && header.flags == META && has_no_content
}

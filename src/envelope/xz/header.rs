//! Parsers for the stream flags, block headers and multibyte integers of xz. They do no I/O.

use flate2::Crc;
use lzma_rust2::FilterConfig;

use super::check::CheckType;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HeaderError {
    Corrupt(&'static str),
    /// The header uses the named feature, which is reserved for later versions of the format.
    Unsupported(&'static str),
}

/// The flags in the header and the footer of a stream.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct StreamFlags {
    pub(crate) bytes: [u8; 2],
    pub(crate) check_type: CheckType,
}

impl StreamFlags {
    pub(crate) fn parse(bytes: [u8; 2], expected_crc: u32) -> Result<Self, HeaderError> {
        if crc32(&bytes) != expected_crc {
            return Err(CRC_MISMATCH);
        }
        match bytes {
            [0, id @ 0..=0x0F] => Ok(Self { bytes, check_type: CheckType::from_id(id) }),
            _ => Err(HeaderError::Unsupported("flags")),
        }
    }
}

const CRC_MISMATCH: HeaderError = HeaderError::Corrupt("CRC-32 mismatch");
const INCOMPLETE_FIELDS: HeaderError = HeaderError::Corrupt("fields exceed the header");
const RESERVED_FILTER: HeaderError = HeaderError::Corrupt("reserved filter identifier");

fn crc32(bytes: &[u8]) -> u32 {
    let mut crc = Crc::new();
    crc.update(bytes);
    crc.sum()
}

/// Parses a multibyte integer at the start of `bytes` and returns it with its length. Returns `None` if it is longer
/// than `bytes`.
pub(crate) fn multibyte_integer(bytes: &[u8]) -> Result<Option<(u64, usize)>, HeaderError> {
    let mut value: u64 = 0;
    for (index, (byte, shift)) in bytes.iter().zip((0..63_u32).step_by(7)).enumerate() {
        value |= u64::from(byte & 0x7F) << shift;
        if byte & 0x80 == 0 {
            if *byte == 0 && index > 0 {
                return Err(HeaderError::Corrupt("integer is not in its shortest form"));
            }
            return Ok(Some((value, index.saturating_add(1))));
        }
    }
    if bytes.len() >= 9 { Err(HeaderError::Corrupt("integer exceeds nine bytes")) } else { Ok(None) }
}

#[derive(Debug)]
pub(crate) struct BlockHeader {
    /// The size of the header itself.
    pub(crate) header_bytes: usize,
    pub(crate) compressed_size: Option<u64>,
    pub(crate) uncompressed_size: Option<u64>,
    /// The filters after the LZMA2 decoder, in the order they are applied.
    pub(crate) filters: Vec<FilterConfig>,
    pub(crate) dictionary_size: u32,
}

struct FieldReader<'a>(&'a [u8]);

impl<'a> FieldReader<'a> {
    fn integer(&mut self) -> Result<u64, HeaderError> {
        let Some((value, length)) = multibyte_integer(self.0)? else { return Err(INCOMPLETE_FIELDS) };
        self.0 = self.0.get(length..).unwrap_or_default();
        Ok(value)
    }

    fn bytes(&mut self, length: u64) -> Result<&'a [u8], HeaderError> {
        let length = usize::try_from(length).map_err(|_| INCOMPLETE_FIELDS)?;
        let (bytes, rest) = self.0.split_at_checked(length).ok_or(INCOMPLETE_FIELDS)?;
        self.0 = rest;
        Ok(bytes)
    }
}

const LZMA2: u64 = 0x21;

/// Filter identifiers from here on must not occur in a file.
const RESERVED_FILTERS: u64 = 0x4000_0000_0000_0000;

impl BlockHeader {
    /// Parses `head`, which is the complete header.
    pub(crate) fn parse(head: &[u8]) -> Result<Self, HeaderError> {
        let Some((body, crc)) = head.split_last_chunk() else { return Err(INCOMPLETE_FIELDS) };
        if crc32(body) != u32::from_le_bytes(*crc) {
            return Err(CRC_MISMATCH);
        }
        let [_, flags, fields @ ..] = body else { return Err(INCOMPLETE_FIELDS) };
        // The two lowest bits count the extra filters, the two highest announce the sizes, and the others are reserved.
        if flags & 0x3C != 0 {
            return Err(HeaderError::Unsupported("flags"));
        }
        let mut fields = FieldReader(fields);
        let compressed_size = if flags & 0x40 == 0 { None } else { Some(fields.integer()?) };
        if compressed_size == Some(0) {
            return Err(HeaderError::Corrupt("compressed size is 0"));
        }
        let uncompressed_size = if flags & 0x80 == 0 { None } else { Some(fields.integer()?) };
        let mut filters = Vec::new();
        for _ in 0..flags & 3 {
            filters.insert(0, parse_filter(&mut fields)?);
        }
        let (id, length) = (fields.integer()?, fields.integer()?);
        let dictionary_size = match (id, fields.bytes(length)?) {
            (LZMA2, [size @ 0..=40]) => dictionary_size(*size),
            (RESERVED_FILTERS.., _) => return Err(RESERVED_FILTER),
            _ => return Err(HeaderError::Unsupported("filters")),
        };
        if fields.0.iter().any(|byte| *byte != 0) {
            return Err(HeaderError::Unsupported("fields"));
        }
        Ok(Self { header_bytes: head.len(), compressed_size, uncompressed_size, filters, dictionary_size })
    }

    /// The sizes of the block after its header, if the header declares them.
    pub(crate) fn declared_sizes(&self, check_type: CheckType) -> Option<DeclaredSizes> {
        let compressed = usize::try_from(self.compressed_size?).ok()?;
        // The header is a multiple of four bytes, so the padding depends on the data alone.
        let with_check = compressed.checked_next_multiple_of(4)?.checked_add(check_type.bytes())?;
        Some(DeclaredSizes { compressed, with_check, uncompressed: usize::try_from(self.uncompressed_size?).ok()? })
    }
}

/// The sizes of a block as its header declares them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct DeclaredSizes {
    pub(crate) compressed: usize,
    /// Compressed data, padding and check.
    pub(crate) with_check: usize,
    pub(crate) uncompressed: usize,
}

/// Decodes the dictionary size in the LZMA2 properties.
fn dictionary_size(code: u8) -> u32 {
    match code {
        0..40 => (2 | u32::from(code & 1)).checked_shl(u32::from(code >> 1).saturating_add(11)).unwrap_or(u32::MAX),
        _ => u32::MAX,
    }
}

/// Parses a filter other than the final LZMA2. It is either the delta filter or a branch converter for machine code.
fn parse_filter(fields: &mut FieldReader<'_>) -> Result<FilterConfig, HeaderError> {
    let (id, length) = (fields.integer()?, fields.integer()?);
    let properties = fields.bytes(length)?;
    if id >= RESERVED_FILTERS {
        return Err(RESERVED_FILTER);
    }
    if let (3, [distance]) = (id, properties) {
        return Ok(FilterConfig::new_delta(u32::from(*distance).saturating_add(1)));
    }
    let start_offset = match *properties {
        [] => 0,
        [b0, b1, b2, b3] => u32::from_le_bytes([b0, b1, b2, b3]),
        _ => return Err(HeaderError::Unsupported("filters")),
    };
    let (config, alignment) = match id {
        4 => (FilterConfig::new_bcj_x86(start_offset), 1),
        5 => (FilterConfig::new_bcj_ppc(start_offset), 4),
        6 => (FilterConfig::new_bcj_ia64(start_offset), 16),
        7 => (FilterConfig::new_bcj_arm(start_offset), 4),
        8 => (FilterConfig::new_bcj_arm_thumb(start_offset), 2),
        9 => (FilterConfig::new_bcj_sparc(start_offset), 4),
        10 => (FilterConfig::new_bcj_arm64(start_offset), 4),
        11 => (FilterConfig::new_bcj_risc_v(start_offset), 2),
        _ => return Err(HeaderError::Unsupported("filters")),
    };
    if start_offset.checked_rem(alignment) == Some(0) { Ok(config) } else { Err(HeaderError::Unsupported("filters")) }
}

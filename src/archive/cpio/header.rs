//! Parses the member headers of all cpio variants.
//!
//! A header consists of a magic number, numeric fields of a fixed width, and the name. The target of a symbolic link is
//! stored as the member's content, but is treated as part of the header here.

use veritar_core::{Entry, EntryKind, Timestamp, bytes_at, to_u64, to_usize};

/// The name of the member that ends an archive.
const TRAILER: &[u8] = b"TRAILER!!!";

/// The bits of the mode that hold the file type (`S_IFMT`).
const TYPE_BITS: u64 = 0o170_000;

/// The longest name that is accepted while searching for a header. It is the maximum of the binary format.
const MAX_SEARCHED_NAME_BYTES: u64 = 0xFFFF;

/// A variant of cpio. The variants mainly differ in how they encode the numbers of a header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CpioVariant {
    /// Words of 16 bits, low byte first.
    BinaryLittleEndian,
    /// Words of 16 bits, high byte first.
    BinaryBigEndian,
    /// Octal digits: the format of POSIX.
    Odc,
    /// Hexadecimal digits: the format of System V Release 4.
    Newc,
    /// Like newc, but with a checksum for each file, which is the sum of its bytes.
    Crc,
}

impl CpioVariant {
    const ALL: [Self; 5] = [Self::Newc, Self::Crc, Self::Odc, Self::BinaryLittleEndian, Self::BinaryBigEndian];

    /// The variant whose magic `input` starts with.
    #[must_use]
    pub fn of(input: &[u8]) -> Option<Self> {
        Self::ALL.into_iter().find(|variant| input.starts_with(variant.magic()))
    }

    /// Like [`Self::of`], but for content that may not be cpio. The two-byte magic of the binary variants often occurs
    /// by chance, so their whole header must be valid.
    #[must_use]
    pub fn detect(input: &[u8]) -> Option<Self> {
        let variant = Self::of(input)?;
        if variant.is_binary() && CpioHeader::parse(input, variant, MAX_SEARCHED_NAME_BYTES).is_err() {
            return None;
        }
        Some(variant)
    }

    pub(super) fn magic(self) -> &'static [u8] {
        match self {
            Self::BinaryLittleEndian => b"\xC7\x71",
            Self::BinaryBigEndian => b"\x71\xC7",
            Self::Odc => b"070707",
            Self::Newc => b"070701",
            Self::Crc => b"070702",
        }
    }

    pub(super) fn description(self) -> &'static str {
        match self {
            Self::BinaryLittleEndian => "binary, little-endian, without checksums",
            Self::BinaryBigEndian => "binary, big-endian, without checksums",
            Self::Odc => "odc, without checksums",
            Self::Newc => "newc, without checksums",
            Self::Crc => "crc, with the sum of the bytes of each file",
        }
    }

    fn is_binary(self) -> bool {
        matches!(self, Self::BinaryLittleEndian | Self::BinaryBigEndian)
    }

    /// Whether the variant is newc or crc.
    #[must_use]
    pub fn is_new(self) -> bool {
        matches!(self, Self::Newc | Self::Crc)
    }

    /// Returns the length of a header without the name.
    fn fixed_bytes(self) -> usize {
        match self {
            Self::BinaryLittleEndian | Self::BinaryBigEndian => 26,
            Self::Odc => 76,
            Self::Newc | Self::Crc => 110,
        }
    }

    /// Returns the length of the padding that follows a header or a payload of `bytes`.
    pub(super) fn padding(self, bytes: u64) -> usize {
        let alignment = match self {
            Self::BinaryLittleEndian | Self::BinaryBigEndian => 2,
            Self::Odc => 1,
            Self::Newc | Self::Crc => 4,
        };
        // For a power of two, `-bytes & (alignment - 1)` is the distance to its next multiple.
        to_usize(bytes.wrapping_neg() & u64::saturating_sub(alignment, 1))
    }
}

/// The reason why a header could not be parsed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HeaderError {
    /// The input is too short. The header has at least this many bytes.
    Incomplete(usize),
    Invalid(&'static str),
}

/// The numbers of a header.
#[derive(Default)]
struct Fields {
    device: u64,
    inode: u64,
    mode: u64,
    uid: u64,
    gid: u64,
    links: u64,
    /// Major and minor number of a special file.
    special: (u64, u64),
    mtime: u64,
    name_bytes: u64,
    size: u64,
    checksum: u64,
}

/// Reads the numeric fields of a header, one after the other.
struct FieldReader<'a> {
    rest: &'a [u8],
    variant: CpioVariant,
}

impl FieldReader<'_> {
    /// Reads a field of newc or crc.
    fn hex(&mut self) -> Option<u64> {
        self.digits(8, 16)
    }

    /// Reads an ordinary field of odc or of a binary variant.
    fn short(&mut self) -> Option<u64> {
        if self.variant.is_binary() { self.word() } else { self.digits(6, 8) }
    }

    /// Reads the time or the size of odc or of a binary variant.
    fn long(&mut self) -> Option<u64> {
        if !self.variant.is_binary() {
            return self.digits(11, 8);
        }
        // The high word comes first in both byte orders.
        let high = self.word()?;
        let low = self.word()?;
        Some(high << 16 | low)
    }

    fn word(&mut self) -> Option<u64> {
        let bytes = bytes_at(self.rest.split_off(..2)?, 0)?;
        let word = match self.variant {
            CpioVariant::BinaryLittleEndian => u16::from_le_bytes(bytes),
            _ => u16::from_be_bytes(bytes),
        };
        Some(u64::from(word))
    }

    fn digits(&mut self, count: usize, radix: u32) -> Option<u64> {
        let mut number = 0_u64;
        for byte in self.rest.split_off(..count)? {
            let digit = char::from(*byte).to_digit(radix)?;
            number = number.wrapping_mul(u64::from(radix)).wrapping_add(u64::from(digit));
        }
        Some(number)
    }
}

impl Fields {
    /// Parses the fixed part of a header. Returns `None` if a field has an invalid digit.
    fn read(fixed: &[u8], variant: CpioVariant) -> Option<Self> {
        let reader = FieldReader { rest: fixed.get(variant.magic().len()..)?, variant };
        if variant.is_new() { Self::read_new(reader) } else { Self::read_old(reader) }
    }

    /// Reads the fields of newc or crc, which are listed here in their order in the header.
    fn read_new(mut reader: FieldReader<'_>) -> Option<Self> {
        Some(Self {
            inode: reader.hex()?,
            mode: reader.hex()?,
            uid: reader.hex()?,
            gid: reader.hex()?,
            links: reader.hex()?,
            mtime: reader.hex()?,
            size: reader.hex()?,
            // The major and the minor number are separate fields.
            device: reader.hex()? << 32 | reader.hex()?,
            special: (reader.hex()?, reader.hex()?),
            name_bytes: reader.hex()?,
            checksum: reader.hex()?,
        })
    }

    /// Reads the fields of odc or of a binary variant, which are listed here in their order in the header.
    fn read_old(mut reader: FieldReader<'_>) -> Option<Self> {
        let major_and_minor = |device: u64| (device >> 8, device & 0xFF);
        let mut fields = Self {
            device: reader.short()?,
            inode: reader.short()?,
            mode: reader.short()?,
            uid: reader.short()?,
            gid: reader.short()?,
            links: reader.short()?,
            special: major_and_minor(reader.short()?),
            mtime: reader.long()?,
            name_bytes: reader.short()?,
            size: reader.long()?,
            checksum: 0,
        };

        // HP-UX writes the number of a device into the size field, and sets the device field to 1.
        let is_device = matches!(kind(fields.mode), EntryKind::Character | EntryKind::Block);
        if is_device && fields.special == (0, 1) && fields.size > 0 {
            fields.special = major_and_minor(fields.size);
            fields.size = 0;
        }
        Some(fields)
    }
}

fn kind(mode: u64) -> EntryKind {
    match mode & TYPE_BITS {
        0o010_000 => EntryKind::Fifo,
        0o020_000 => EntryKind::Character,
        0o040_000 => EntryKind::Directory,
        0o060_000 => EntryKind::Block,
        0o100_000 => EntryKind::File,
        0o110_000 => EntryKind::Contiguous,
        0o120_000 => EntryKind::Symlink,
        _ => EntryKind::Other,
    }
}

/// A valid header.
#[derive(Debug, Clone)]
pub(crate) struct CpioHeader<'a> {
    /// The member.
    pub entry: Entry<'a>,
    /// The length of the header, including the name, the target of a symbolic link, and the padding of both.
    pub bytes: usize,
    /// The device and inode, which are the same for all names of a file.
    pub(super) file_id: (u64, u64),
    /// The number of names that the file had.
    pub(super) links: u64,
    pub(super) variant: CpioVariant,
    /// The sum of the bytes of the content, in the variant crc.
    pub(super) checksum: Option<u32>,
}

impl<'a> CpioHeader<'a> {
    pub(super) fn parse(input: &'a [u8], variant: CpioVariant, max_name_bytes: u64) -> Result<Self, HeaderError> {
        use HeaderError::{Incomplete, Invalid};
        let fixed_bytes = variant.fixed_bytes();
        if input.iter().zip(variant.magic()).any(|(byte, expected)| byte != expected) {
            return Err(Invalid("the magic number is missing"));
        }
        let fixed = input.get(..fixed_bytes).ok_or(Incomplete(fixed_bytes))?;
        let fields = Fields::read(fixed, variant).ok_or(Invalid("a number has an invalid digit"))?;

        let kind = kind(fields.mode);
        let link_bytes = if kind == EntryKind::Symlink { fields.size } else { 0 };
        if fields.name_bytes.max(link_bytes) > max_name_bytes {
            return Err(Invalid("the length of the name or link target is impossible"));
        }

        let name_end = fixed_bytes.saturating_add(to_usize(fields.name_bytes));
        let link_start = name_end.saturating_add(variant.padding(to_u64(name_end)));
        let link_end = link_start.saturating_add(to_usize(link_bytes));
        let bytes = link_end.saturating_add(variant.padding(link_bytes));
        let whole = input.get(..bytes).ok_or(Incomplete(bytes))?;

        let name = whole.get(fixed_bytes..name_end).filter(|name| name.ends_with(&[0]));
        let path = name.and_then(text).ok_or(Invalid("the name does not have the stated length"))?;
        let link = whole.get(link_start..link_end).and_then(text);
        let link = link.ok_or(Invalid("the link target does not have the stated length"))?;
        let has_valid_mode = fields.mode & TYPE_BITS != 0 && fields.mode <= 0o777_777;
        if path.is_empty() || (path != TRAILER && !has_valid_mode) {
            return Err(Invalid("the member has no name or no file type"));
        }

        let size = if kind == EntryKind::Symlink { 0 } else { fields.size };
        let entry = Entry {
            size,
            stored_size: size,
            mode: u32::try_from(fields.mode & 0o7777).unwrap_or_default(),
            uid: fields.uid,
            gid: fields.gid,
            mtime: Timestamp { seconds: i64::try_from(fields.mtime).unwrap_or_default(), nanoseconds: 0 },
            link,
            device: matches!(kind, EntryKind::Character | EntryKind::Block).then_some(fields.special),
            ..Entry::new(path, kind)
        };

        // Only the checksums of files are used. For other members, only some programs write a checksum, and no program
        // verifies it.
        let has_checksum = variant == CpioVariant::Crc && kind.is_file();
        let checksum = if has_checksum { u32::try_from(fields.checksum).ok() } else { None };
        Ok(Self { entry, bytes, file_id: (fields.device, fields.inode), links: fields.links, variant, checksum })
    }

    /// Whether this member ends the archive. A member named `TRAILER!!!` that has content is an ordinary file.
    pub(super) fn is_trailer(&self) -> bool {
        self.entry.path == TRAILER && self.entry.size == 0
    }
}

/// Removes the NULs from the end of a field. dracut writes several of them to align the content. Returns `None` if the
/// field has a NUL in the middle.
fn text(field: &[u8]) -> Option<&[u8]> {
    let (text, zeros) = field.split_at_checked(memchr::memchr(0, field).unwrap_or(field.len()))?;
    zeros.iter().all(|byte| *byte == 0).then_some(text)
}

/// Returns the offsets in `input` at which a header of this variant may start. If `variant` is `None`, all text
/// variants are searched for. The magic of the binary variants is too short for a search in unknown content.
pub(super) fn candidates(input: &[u8], variant: Option<CpioVariant>) -> impl Iterator<Item = (usize, CpioVariant)> {
    /// The magics of all text variants begin with these bytes.
    const TEXT_MAGIC_PREFIX: &[u8] = b"07070";

    let matches = memchr::memmem::find_iter(input, variant.map_or(TEXT_MAGIC_PREFIX, CpioVariant::magic));
    // `find_iter` does not return overlapping matches. The text magics repeat `07`, so another one may begin two or
    // four bytes into a match.
    let offsets = matches.flat_map(|offset| [offset, offset.saturating_add(2), offset.saturating_add(4)]);
    offsets.filter_map(move |offset| {
        let found = CpioVariant::of(input.get(offset..)?)?;
        let is_wanted = match variant {
            Some(wanted) => found == wanted,
            None => !found.is_binary(),
        };
        is_wanted.then_some((offset, found))
    })
}

/// Returns the offset of the first valid header of this variant in `input`. If `variant` is `None`, any text variant is
/// accepted.
#[must_use]
pub(crate) fn find_header(input: &[u8], variant: Option<CpioVariant>) -> Option<usize> {
    let is_valid = |(offset, variant): &(usize, CpioVariant)| {
        CpioHeader::parse(input.get(*offset..).unwrap_or_default(), *variant, MAX_SEARCHED_NAME_BYTES).is_ok()
    };
    candidates(input, variant).find(is_valid).map(|(offset, _)| offset)
}

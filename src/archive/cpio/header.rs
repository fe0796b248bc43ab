//! The header of a member in each variant of cpio, with its name and the target of a symbolic link.

use veritar_core::{Entry, EntryKind, Timestamp, bytes_at, to_u64, to_usize};

/// The name of the member that ends an archive.
const TRAILER: &[u8] = b"TRAILER!!!";

const TYPE_BITS: u64 = 0o170_000;

/// The longest name that the binary format can have.
const MAX_SEARCHED_NAME_BYTES: u64 = 0xFFFF;

/// How the numbers of a header are written.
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
    /// The same with the sum of the bytes of each file.
    Crc,
}

impl CpioVariant {
    const ALL: [Self; 5] = [Self::Newc, Self::Crc, Self::Odc, Self::BinaryLittleEndian, Self::BinaryBigEndian];

    /// The variant whose magic `input` starts with.
    #[must_use]
    pub fn of(input: &[u8]) -> Option<Self> {
        Self::ALL.into_iter().find(|variant| input.starts_with(variant.magic()))
    }

    /// The same for unknown content. Two bytes prove nothing, so a binary header must be valid.
    #[must_use]
    pub fn detect(input: &[u8]) -> Option<Self> {
        let is_valid = |variant| Header::parse(input, variant, MAX_SEARCHED_NAME_BYTES).is_ok();
        Self::of(input).filter(|variant| !variant.is_binary() || is_valid(*variant))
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

    /// Whether it is newc or crc.
    #[must_use]
    pub fn is_new(self) -> bool {
        matches!(self, Self::Newc | Self::Crc)
    }

    /// Bytes of a header without the name.
    fn fixed_bytes(self) -> usize {
        match self {
            Self::BinaryLittleEndian | Self::BinaryBigEndian => 26,
            Self::Odc => 76,
            Self::Newc | Self::Crc => 110,
        }
    }

    /// Bytes of padding after a header with its name, or after a payload, of this length.
    pub(super) fn padding(self, bytes: u64) -> usize {
        let mask = match self {
            Self::BinaryLittleEndian | Self::BinaryBigEndian => 1,
            Self::Odc => 0,
            Self::Newc | Self::Crc => 3,
        };
        to_usize(bytes.wrapping_neg() & mask)
    }
}

/// Why there is no header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HeaderError {
    /// It has at least this many bytes.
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

impl Fields {
    fn read(fixed: &[u8], variant: CpioVariant) -> Option<Self> {
        let mut rest = fixed.get(variant.magic().len()..)?;
        // The width is in digits, or in words with the most significant first.
        let mut next = |digits: usize, words: usize| {
            let field = rest.split_off(..if variant.is_binary() { words.saturating_mul(2) } else { digits })?;
            let word = |pair| match variant {
                CpioVariant::BinaryLittleEndian => bytes_at(pair, 0).map(u16::from_le_bytes),
                _ => bytes_at(pair, 0).map(u16::from_be_bytes),
            };
            let (radix, bits) = if variant.is_new() { (16, 4) } else { (8, 3) };
            if variant.is_binary() {
                field.chunks(2).try_fold(0_u64, |number, pair| Some(number << 16 | u64::from(word(pair)?)))
            } else {
                let digit = |byte: &u8| char::from(*byte).to_digit(radix).map(u64::from);
                field.iter().try_fold(0_u64, |number, byte| Some(number.wrapping_shl(bits) | digit(byte)?))
            }
        };
        if variant.is_new() {
            let mut next = || next(8, 0);
            return Some(Self {
                inode: next()?,
                mode: next()?,
                uid: next()?,
                gid: next()?,
                links: next()?,
                mtime: next()?,
                size: next()?,
                device: next()? << 32 | next()?,
                special: (next()?, next()?),
                name_bytes: next()?,
                checksum: next()?,
            });
        }
        let split = |device: u64| (device >> 8, device & 0xFF);
        let mut fields = Self {
            device: next(6, 1)?,
            inode: next(6, 1)?,
            mode: next(6, 1)?,
            uid: next(6, 1)?,
            gid: next(6, 1)?,
            links: next(6, 1)?,
            special: split(next(6, 1)?),
            mtime: next(11, 2)?,
            name_bytes: next(6, 1)?,
            size: next(11, 2)?,
            checksum: 0,
        };
        // HP-UX writes the number of a device into the size field, and 1 into its own.
        let is_device = matches!(kind(fields.mode), EntryKind::Character | EntryKind::Block);
        if is_device && fields.special == (0, 1) && fields.size > 0 {
            (fields.special, fields.size) = (split(fields.size), 0);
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
pub(crate) struct Header<'a> {
    /// The member.
    pub entry: Entry<'a>,
    /// Bytes of the header with the name, the target of a symbolic link, and the padding of both.
    pub bytes: usize,
    /// Device and inode: the same for all names of a file.
    pub(super) file_id: (u64, u64),
    /// The number of names that the file had.
    pub(super) links: u64,
    pub(super) variant: CpioVariant,
    /// The sum of the bytes of the content, in the variant crc.
    pub(super) checksum: Option<u32>,
}

impl<'a> Header<'a> {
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
        if path.is_empty() || path != TRAILER && (fields.mode & TYPE_BITS == 0 || fields.mode > 0o777_777) {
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
        // Programs differ in whether other types have a checksum, and none checks it.
        let checksum = u32::try_from(fields.checksum).ok().filter(|_| variant == CpioVariant::Crc && kind.is_file());
        Ok(Self { entry, bytes, file_id: (fields.device, fields.inode), links: fields.links, variant, checksum })
    }

    /// Whether it ends the archive. A file with this name has content.
    pub(super) fn is_trailer(&self) -> bool {
        self.entry.path == TRAILER && self.entry.size == 0
    }
}

/// A field without the NULs at its end, of which dracut writes several to align the content. `None` if there are others.
fn text(field: &[u8]) -> Option<&[u8]> {
    let (text, zeros) = field.split_at_checked(memchr::memchr(0, field).unwrap_or(field.len()))?;
    zeros.iter().all(|byte| *byte == 0).then_some(text)
}

/// The offsets in `input` at which a header of this variant may start. Without a variant, binary ones are left out: their magic is too
/// short for a search in unknown content.
pub(super) fn candidates(input: &[u8], variant: Option<CpioVariant>) -> impl Iterator<Item = (usize, CpioVariant)> {
    let offsets = memchr::memmem::find_iter(input, variant.map_or(&b"07070"[..], CpioVariant::magic));
    // Matches do not overlap, but magics do: `070707` after `07`.
    let offsets =
        offsets.flat_map(|offset| (0..3_usize).map(move |step| offset.saturating_add(step.saturating_mul(2))));
    offsets.filter_map(move |offset| {
        let found = CpioVariant::of(input.get(offset..)?)?;
        variant.map_or(!found.is_binary(), |variant| variant == found).then_some((offset, found))
    })
}

/// The offset of the first valid header in `input`: of this variant, or of any that is not binary.
#[must_use]
pub(crate) fn find_header(input: &[u8], variant: Option<CpioVariant>) -> Option<usize> {
    let is_valid = |(offset, variant): &(usize, CpioVariant)| {
        Header::parse(input.get(*offset..).unwrap_or_default(), *variant, MAX_SEARCHED_NAME_BYTES).is_ok()
    };
    candidates(input, variant).find(is_valid).map(|(offset, _)| offset)
}

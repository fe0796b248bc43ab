//! A header block: 512 bytes with the fields that POSIX `ustar`, old GNU tar and star (Jörg Schilling's tar) define.
//!
//! [`RawHeader`] borrows the block. Text fields end at their first NUL, and numeric fields return a [`NumberError`] if
//! they hold no number. `member.rs` combines the fields into a member.
//!
//! Each accessor reads its field with `field::<OFFSET, LENGTH>()`.

use veritar_core::{OtherTimes, Timestamp, to_u64};

use super::number::{Number, NumberError, has_leftovers, parse};

/// Size of a block. Every header, payload and end-of-archive marker starts at a multiple of it.
pub const BLOCK_BYTES: usize = 512;

/// The start of the magic field in all dialects except V7, and its offset in a header.
const MAGIC: &[u8] = b"ustar";
const MAGIC_OFFSET: usize = 257;

/// The header format that the magic field announces.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Dialect {
    /// No magic: Unix V7, before POSIX.1-1988.
    V7,
    /// `ustar\0`, whatever version follows.
    Ustar,
    /// `ustar  \0`: old GNU, without a prefix field.
    Gnu,
    /// `ustar\0`, and `tar\0` at the end of the block: Schily's star, with a shorter prefix field.
    Star,
}

/// A header block.
#[derive(Debug, Clone, Copy)]
pub struct RawHeader<'a>(&'a [u8; BLOCK_BYTES]);

/// How the checksum field compares with the block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Checksum {
    /// The field is the sum of the unsigned bytes, as it should be.
    Unsigned,
    /// The field is the sum of the signed bytes, as old HP-UX and Sun systems wrote it.
    Signed,
    /// The field matches neither sum.
    Mismatch {
        /// Value of the field, if it is a number.
        stored: Option<i64>,
        /// Sum of the unsigned bytes.
        computed: i64,
    },
}

impl<'a> RawHeader<'a> {
    /// Returns the first block of `input`, or `None` if `input` is shorter than a block.
    #[must_use]
    pub fn first(input: &'a [u8]) -> Option<Self> {
        input.first_chunk().map(Self)
    }

    /// The whole block.
    #[must_use]
    pub fn block(self) -> &'a [u8; BLOCK_BYTES] {
        self.0
    }

    /// Whether every byte is zero, as in the end-of-archive marker.
    #[must_use]
    pub fn is_zero(self) -> bool {
        *self.0 == [0; BLOCK_BYTES]
    }

    /// Compares the checksum field with the block.
    #[must_use]
    pub fn checksum(self) -> Checksum {
        const SPACES: i64 = 8 * 0x20;
        let field = self.field::<148, 8>();
        // The checksum field itself counts as eight spaces.
        let computed = sum(self.0).saturating_sub(sum(field)).saturating_add(SPACES);
        let stored = parse(field).ok().filter(|number| !number.is_blank).map(|number| number.value);
        if stored == Some(computed) {
            Checksum::Unsigned
        } else if stored.is_some() && stored == Some(self.signed_sum(computed)) {
            Checksum::Signed
        } else {
            Checksum::Mismatch { stored, computed }
        }
    }

    /// Converts the sum of the unsigned bytes to the sum of the signed bytes, in which each byte above 127 counts 256
    /// less.
    fn signed_sum(self, unsigned_sum: i64) -> i64 {
        let count_high =
            |bytes: &[u8]| i64::try_from(bytes.iter().filter(|byte| **byte > 127).count()).unwrap_or_default();
        let high_bytes = count_high(self.0).saturating_sub(count_high(self.field::<148, 8>()));
        unsigned_sum.saturating_sub(high_bytes.saturating_mul(256))
    }

    /// Returns the first invalid byte in the checksum field. bsdtar refuses such a header even if the checksum is
    /// right.
    #[must_use]
    pub fn invalid_checksum_byte(self) -> Option<u8> {
        self.field::<148, 8>().iter().copied().find(|byte| !matches!(byte, b'0'..=b'7' | b' ' | 0))
    }

    /// Whether the block is a header: not zero, and with a matching checksum.
    #[must_use]
    pub fn is_valid(self) -> bool {
        !self.is_zero() && !matches!(self.checksum(), Checksum::Mismatch { .. })
    }

    /// Whether `input` starts with a valid header.
    #[must_use]
    pub fn is_header(input: &[u8]) -> bool {
        RawHeader::first(input).is_some_and(RawHeader::is_valid)
    }

    /// The header format.
    #[must_use]
    pub fn dialect(self) -> Dialect {
        // The magic and the version are compared together, because eight bytes fit into one machine word.
        if self.field::<257, 8>() == b"ustar  \0" {
            return Dialect::Gnu;
        }
        match (self.field::<257, 6>(), self.field::<508, 4>()) {
            (b"ustar\0", b"tar\0") => Dialect::Star,
            (b"ustar\0", _) => Dialect::Ustar,
            _ => Dialect::V7,
        }
    }

    /// Whether the magic begins like that of ustar, but the header differs from both POSIX and GNU. It then has another
    /// version, or leftovers after a number.
    pub(super) fn is_irregular_ustar(self) -> bool {
        let (mode, uid, gid) = (self.field::<100, 8>(), self.field::<108, 8>(), self.field::<116, 8>());
        let (size, mtime) = (self.field::<124, 12>(), self.field::<136, 12>());
        let (major, minor) = (self.field::<329, 8>(), self.field::<337, 8>());
        let numbers: [&[u8]; 7] = [mode, uid, gid, size, mtime, major, minor];
        match self.field::<257, 8>() {
            b"ustar  \0" => false,
            b"ustar\x0000" => numbers.into_iter().any(has_leftovers),
            magic => magic.starts_with(b"ustar"),
        }
    }

    /// Whether an old program may have written the header: it has no magic, or a time from 1971 to 2004.
    pub(crate) fn may_be_old(self) -> bool {
        const OLD_TIMES: std::ops::Range<i64> = 31_536_000..1_104_537_600;
        self.dialect() == Dialect::V7 || self.mtime().is_ok_and(|time| OLD_TIMES.contains(&time.value))
    }

    /// Whether the header has the form of Coherent's tar. Other programs without a magic end the checksum with a NUL
    /// and a space, or pad it with zeros.
    pub(super) fn is_of_coherent(self) -> bool {
        matches!(self.field::<148, 8>(), [b' ', .., b'0'..=b'7', b' ', 0]) && self.dialect() == Dialect::V7
    }

    /// Whether the magic is that of ustar, but the version is not `00`.
    #[must_use]
    pub fn has_odd_version(self) -> bool {
        self.field::<257, 6>() == b"ustar\0" && self.field::<263, 2>() != b"00"
    }

    /// The name field.
    #[must_use]
    pub fn name(self) -> &'a [u8] {
        text(self.field::<0, 100>())
    }

    /// The prefix field of ustar or star. Other dialects keep different fields at this offset.
    #[must_use]
    pub fn prefix(self) -> &'a [u8] {
        if self.dialect() == Dialect::Star { text(self.field::<345, 131>()) } else { self.ustar_prefix() }
    }

    /// The bytes where ustar has its prefix field, whatever the dialect.
    pub(super) fn ustar_prefix(self) -> &'a [u8] {
        text(self.field::<345, 155>())
    }

    /// Whether the prefix is longer than the 131 bytes of star, so that readers of plain ustar see another path.
    pub(super) fn exceeds_star_prefix(self) -> bool {
        self.ustar_prefix().len() > self.prefix().len()
    }

    /// Whether an old GNU header has an access time where ustar has its prefix, as in incremental backups.
    pub(super) fn has_access_time(self) -> bool {
        if self.dialect() != Dialect::Gnu {
            return false;
        }
        let field = self.field::<345, 12>();
        let [digits @ .., terminator] = field;
        let is_octal = *terminator == 0 && digits.iter().all(|byte| matches!(byte, b'0'..=b'7'));
        let [first_byte, ..] = *field;
        let has_base256_marker = first_byte >= 0x80;
        is_octal || (has_base256_marker && parse(field).is_ok())
    }

    /// Returns the times that star, and GNU tar in an incremental archive, store in the header.
    pub(crate) fn other_times(self) -> Option<OtherTimes> {
        let fields = if self.field::<345, 1>() != &[0] && self.has_access_time() {
            [self.field::<345, 12>(), self.field::<357, 12>()]
        } else if self.is_star() {
            [self.field::<476, 12>(), self.field::<488, 12>()]
        } else {
            return None;
        };
        let time = |field: &[u8; 12]| {
            parse(field)
                .ok()
                .filter(|number| number.value != 0)
                .map(|number| Timestamp { seconds: number.value, nanoseconds: 0 })
        };
        let [atime, ctime] = fields.map(time);
        Some(OtherTimes { atime, ctime })
    }

    /// Returns whether a GNU header has a sparse map, and whether it has the size of a sparse file. Like bsdtar, this
    /// checks only the first byte of each field.
    pub(super) fn has_gnu_sparse_fields(self) -> (bool, bool) {
        let [map] = *self.field::<386, 1>();
        let [size] = *self.field::<483, 1>();
        (map != 0, size != 0)
    }

    /// Whether GNU tar treats this header as pax, and therefore uses a sparse map in the preceding pax header.
    ///
    /// GNU tar ignores the map in an archive that it takes for the star format. It recognises that format by the two
    /// times at the end of the header, and not by star's magic.
    pub(super) fn is_pax_for_gnu_tar(self) -> bool {
        let is_time = |field: &[u8; 12]| matches!(field, [b'0'..=b'7', .., b' ']);
        let has_times = is_time(self.field::<476, 12>()) && is_time(self.field::<488, 12>());
        // In a star header, a NUL ends the prefix field just before the times.
        let looks_like_star = has_times && self.field::<475, 1>() == &[0];
        matches!(self.dialect(), Dialect::Ustar | Dialect::Star) && !looks_like_star
    }

    /// The link target field.
    #[must_use]
    pub fn link(self) -> &'a [u8] {
        text(self.field::<157, 100>())
    }

    /// Owner name.
    #[must_use]
    pub fn uname(self) -> &'a [u8] {
        text(self.field::<265, 32>())
    }

    /// Group name.
    #[must_use]
    pub fn gname(self) -> &'a [u8] {
        text(self.field::<297, 32>())
    }

    /// The typeflag.
    #[must_use]
    pub fn typeflag(self) -> u8 {
        let [flag] = *self.field::<156, 1>();
        flag
    }

    /// Bytes of payload.
    pub fn size(self) -> Result<Number, NumberError> {
        parse(self.field::<124, 12>())
    }

    /// Whether the size is in base-256, which has room for any size.
    pub(super) fn has_binary_size(self) -> bool {
        let [first, ..] = *self.field::<124, 12>();
        first >= 0x80
    }

    /// File mode.
    pub fn mode(self) -> Result<Number, NumberError> {
        parse(self.field::<100, 8>())
    }

    /// Owner ID.
    pub fn uid(self) -> Result<Number, NumberError> {
        parse(self.field::<108, 8>())
    }

    /// Group ID.
    pub fn gid(self) -> Result<Number, NumberError> {
        parse(self.field::<116, 8>())
    }

    /// Modification time in seconds since 1970.
    pub fn mtime(self) -> Result<Number, NumberError> {
        parse(self.field::<136, 12>())
    }

    /// Checks the numeric fields except the size. After an invalid one, Python ignores the rest of the archive.
    pub(super) fn check_numbers(self) -> Result<(), (&'static str, NumberError)> {
        self.mode().map_err(|error| ("mode", error))?;
        self.uid().map_err(|error| ("uid", error))?;
        self.gid().map_err(|error| ("gid", error))?;
        self.mtime().map_err(|error| ("mtime", error))?;
        self.device().map_err(|error| ("device", error))?;
        Ok(())
    }

    /// Whether the device fields are empty, as in most headers of files.
    pub(super) fn is_device_blank(self) -> bool {
        self.field::<329, 16>() == &[0; 16]
    }

    /// Major and minor device number.
    pub fn device(self) -> Result<(Number, Number), NumberError> {
        Ok((parse(self.field::<329, 8>())?, parse(self.field::<337, 8>())?))
    }

    /// Whether the dialect is [`Dialect::Star`].
    #[must_use]
    pub fn is_star(self) -> bool {
        self.dialect() == Dialect::Star
    }

    /// The size of a sparse file including its holes, in an old GNU or star header.
    pub fn real_size(self) -> Result<Number, NumberError> {
        if self.is_star() { parse(self.field::<452, 12>()) } else { parse(self.field::<483, 12>()) }
    }

    /// The number of bytes of a continued file that are in earlier volumes, in an old GNU or star header.
    pub fn volume_offset(self) -> Result<Number, NumberError> {
        if self.is_star() { parse(self.field::<464, 12>()) } else { parse(self.field::<369, 12>()) }
    }

    fn field<const AT: usize, const BYTES: usize>(self) -> &'a [u8; BYTES] {
        self.0.get(AT..).and_then(|rest| rest.first_chunk()).unwrap_or(const { &[0; BYTES] })
    }
}

/// Whether `input` has `ustar` at the offset of a header's magic. This is much cheaper than verifying the checksum.
#[inline]
pub(crate) fn has_ustar_magic(input: &[u8]) -> bool {
    input.get(MAGIC_OFFSET..).is_some_and(|rest| rest.starts_with(MAGIC))
}

/// Returns the index of the next valid header in `input`, which starts at `offset` of the tar. A header with a magic
/// may start at any byte. A header without a magic is only accepted at a block boundary.
///
/// The search proceeds block by block and stops at the first header. `input` may be the whole rest of a memory-mapped
/// file, so scanning all of it after each piece of damage would take quadratic time.
pub(super) fn find_header(input: &[u8], offset: u64) -> Option<usize> {
    let is_header = |index: usize| RawHeader::is_header(input.get(index..).unwrap_or_default());
    let finder = memchr::memmem::Finder::new(MAGIC);
    let bytes_to_boundary = offset.wrapping_neg().checked_rem(to_u64(BLOCK_BYTES)).unwrap_or(0);

    let mut start = 0;
    let mut next_block = usize::try_from(bytes_to_boundary).ok()?;
    while start < input.len() {
        // A header that starts between `start` and `next_block` has its magic in this window.
        let window_end = next_block.saturating_add(MAGIC_OFFSET).saturating_add(MAGIC.len()).min(input.len());
        let window = input.get(start.saturating_add(MAGIC_OFFSET)..window_end).unwrap_or_default();
        let mut candidates = finder.find_iter(window).map(|index| start.saturating_add(index));
        if let Some(index) = candidates.find(|index| *index < next_block && is_header(*index)) {
            return Some(index);
        }
        if is_header(next_block) {
            return Some(next_block);
        }
        start = next_block;
        next_block = next_block.saturating_add(BLOCK_BYTES);
    }
    None
}

/// Sums all bytes. It works in chunks of 64 bytes, because the compiler vectorises that length.
fn sum<const BYTES: usize>(bytes: &[u8; BYTES]) -> i64 {
    let sum_of = |bytes: &[u8]| bytes.iter().fold(0, |sum: u32, byte| sum.wrapping_add(u32::from(*byte)));
    const { assert!(BYTES <= BLOCK_BYTES, "the sum of a longer slice might overflow") };
    let (chunks, rest) = bytes.as_chunks::<64>();
    i64::from(chunks.iter().fold(sum_of(rest), |sum, chunk| sum.wrapping_add(sum_of(chunk))))
}

/// A text field up to its first NUL. Most fields are short, so eight bytes are searched at a time instead of calling
/// memchr, which costs more than the search.
fn text<const BYTES: usize>(field: &[u8; BYTES]) -> &[u8] {
    const LOW_BITS: u64 = 0x0101_0101_0101_0101;
    const HIGH_BITS: u64 = 0x8080_8080_8080_8080;
    let (words, rest) = field.as_chunks::<8>();
    let mut before: usize = 0;
    for word in words {
        let word = u64::from_le_bytes(*word);
        // This is the "haszero" trick from Bit Twiddling Hacks. The lowest set bit lies in the first zero byte.
        let zeros = word.wrapping_sub(LOW_BITS) & !word & HIGH_BITS;
        if zeros != 0 {
            let within = usize::try_from(zeros.trailing_zeros() / u8::BITS).unwrap_or_default();
            return field.get(..before.saturating_add(within)).unwrap_or(field);
        }
        before = before.saturating_add(8);
    }
    let end = rest.iter().position(|byte| *byte == 0).map(|within| before.saturating_add(within));
    end.and_then(|end| field.get(..end)).unwrap_or(field)
}

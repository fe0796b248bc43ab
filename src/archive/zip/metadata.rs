//! Derives the path, type, mode, owner and time of a member from its records.

use std::borrow::Cow;

use crc_fast::{CrcAlgorithm, checksum};
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use veritar_core::{Entry, EntryKind, OtherTimes, Timestamp, bytes_at, le_u16, le_u32};

use super::records::{CentralEntry, Common};

// These are the identifiers of extra fields, from APPNOTE.TXT and Info-ZIP's extrafld.txt.
const NTFS_FIELD: u16 = 0x000A;
const PKWARE_UNIX_FIELD: u16 = 0x000D;
const TIME_FIELD: u16 = 0x5455;
const OLD_UNIX_FIELD: u16 = 0x5855;
const UNICODE_NAME_FIELD: u16 = 0x7075;
const OWNER_FIELD: u16 = 0x7875;

/// The numbers of Unix and macOS. These systems store a mode in the upper half of the attributes.
const UNIX_SYSTEMS: [u8; 2] = [3, 19];
const TYPE_BITS: u32 = 0o170_000;
const DIRECTORY_TYPE: u32 = 0o040_000;
const SYMLINK_TYPE: u32 = 0o120_000;
const DOS_READ_ONLY: u32 = 0x01;
const DOS_DIRECTORY: u32 = 0x10;

/// No system has symbolic links with a longer target. A larger member is read as a file, whatever its mode says.
const MAX_LINK_BYTES: u64 = 64 << 10;

/// The extra fields of a record. Each has an identifier and a length.
#[derive(Clone, Copy)]
pub(super) struct ExtraFields<'a>(pub(super) &'a [u8]);

impl<'a> ExtraFields<'a> {
    /// Returns the content of the first field with this `identifier`.
    pub(super) fn find(self, identifier: u16) -> Option<&'a [u8]> {
        let mut rest = self.0;
        loop {
            let (content, after) = rest.get(4..)?.split_at_checked(le_u16(rest, 2).into())?;
            if le_u16(rest, 0) == identifier {
                return Some(content);
            }
            rest = after;
        }
    }

    /// Whether a field is longer than the space that is left. Up to three bytes at the end may be padding.
    pub(super) fn is_malformed(self) -> bool {
        let mut rest = self.0;
        while let Some(after_length) = rest.get(4..) {
            let Some(after_field) = after_length.get(le_u16(rest, 2).into()..) else { return true };
            rest = after_field;
        }
        false
    }

    /// Returns the UTF-8 form of a `name` in an old character set. Its checksum shows that it belongs to that name.
    pub(super) fn unicode_name(self, name: &[u8]) -> Option<&'a [u8]> {
        let field = self.find(UNICODE_NAME_FIELD)?;
        let is_current = u64::from(le_u32(field, 1)) == checksum(CrcAlgorithm::Crc32IsoHdlc, name);
        field.get(5..).filter(|unicode| is_current && !unicode.is_empty())
    }

    fn modified(self, dos_year: i16) -> Option<Timestamp> {
        let from_unix = |bytes: [u8; 4]| {
            // The field has 32 bits, so only the DOS date distinguishes times after 2038 from those before 1970.
            let is_late = dos_year >= 2038;
            let seconds = if is_late { u32::from_le_bytes(bytes).into() } else { i32::from_le_bytes(bytes).into() };
            Timestamp { seconds, nanoseconds: 0 }
        };
        let has_modified = |field: &&[u8]| field.first().is_some_and(|flags| flags & 1 != 0);
        let extended = self.find(TIME_FIELD).filter(has_modified).and_then(|field| bytes_at(field, 1));
        let unix = extended.or_else(|| bytes_at(self.old_unix_field()?, 4));
        unix.map(from_unix).or_else(|| self.ntfs_modified())
    }

    fn ntfs_modified(self) -> Option<Timestamp> {
        const TIMES_TAG: u16 = 1;
        const TICKS_PER_SECOND: i64 = 10_000_000;
        const SECONDS_FROM_1601_TO_1970: i64 = 11_644_473_600;

        let times = Self(self.find(NTFS_FIELD)?.get(4..)?).find(TIMES_TAG)?;
        let ticks = bytes_at(times, 0).map(i64::from_le_bytes).filter(|ticks| *ticks > 0)?;
        let nanoseconds = u32::try_from((ticks % TICKS_PER_SECOND).checked_mul(100)?).ok()?;
        let seconds = (ticks / TICKS_PER_SECOND).checked_sub(SECONDS_FROM_1601_TO_1970)?;
        Some(Timestamp { seconds, nanoseconds })
    }

    /// Returns one of the two fields that have two times, followed by a user and a group of 16 bits each.
    fn old_unix_field(self) -> Option<&'a [u8]> {
        self.find(OLD_UNIX_FIELD).or_else(|| self.find(PKWARE_UNIX_FIELD))
    }

    /// The field has flags, and then those of the three times whose flags are set.
    fn other_times(self) -> OtherTimes {
        let Some((flags, times)) = self.find(TIME_FIELD).and_then(<[u8]>::split_first) else {
            return OtherTimes::default();
        };
        let mut times = times
            .as_chunks()
            .0
            .iter()
            .map(|bytes| Timestamp { seconds: i32::from_le_bytes(*bytes).into(), nanoseconds: 0 });
        let [_, atime, ctime] = [1, 2, 4].map(|flag| if flags & flag == 0 { None } else { times.next() });
        OtherTimes { atime, ctime }
    }

    fn owner(self) -> Option<(u64, u64)> {
        let Some(field) = self.find(OWNER_FIELD) else {
            let ids = self.old_unix_field()?.get(8..12)?;
            return Some((le_u16(ids, 0).into(), le_u16(ids, 2).into()));
        };
        let (uid, rest) = split_number(field.get(1..)?)?;
        Some((uid, split_number(rest)?.0))
    }
}

/// Reads a little-endian number that is preceded by its length, and returns it with the bytes after it.
fn split_number(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let (length, rest) = bytes.split_first()?;
    let (digits, rest) = rest.split_at_checked(usize::from(*length))?;
    Some((digits.iter().rev().fold(0, |number, digit| number << 8 | u64::from(*digit)), rest))
}

/// The time and the owner in a record.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Stamp {
    /// The DOS time, which has no time zone. It is `None` if it is not a valid time.
    local_time: Option<DateTime>,
    exact_time: Option<Timestamp>,
    other_times: OtherTimes,
    owner: Option<(u64, u64)>,
}

impl Stamp {
    pub(super) fn parse(dos_date: u16, dos_time: u16, extra: ExtraFields<'_>) -> Self {
        // No part of a date or time has more than seven bits.
        let part = |bits: u16| i8::try_from(bits).unwrap_or_default();
        let year = i16::from(part(dos_date >> 9)).saturating_add(1980);
        let (month, day) = (part((dos_date >> 5) & 0xF), part(dos_date & 0x1F));
        let (hour, minute) = (part(dos_time >> 11), part((dos_time >> 5) & 0x3F));
        let second = part(dos_time & 0x1F).saturating_mul(2);
        let local_time = DateTime::new(year, month, day, hour, minute, second, 0).ok();
        Self { local_time, exact_time: extra.modified(year), other_times: extra.other_times(), owner: extra.owner() }
    }

    /// Interprets the DOS time in the time zone of this machine, as unzip does.
    fn assumed_time(self) -> Option<Timestamp> {
        let time = TimeZone::system().to_timestamp(self.local_time?).ok()?;
        Some(Timestamp { seconds: time.as_second(), nanoseconds: 0 })
    }
}

/// Everything about a member except its content.
pub(crate) struct Metadata<'a> {
    pub(crate) path: Cow<'a, [u8]>,
    pub(crate) kind: EntryKind,
    mode: u32,
    owner: (u64, u64),
    modified: Timestamp,
    pub(crate) other_times: OtherTimes,
}

impl<'a> Metadata<'a> {
    /// Combines the `local` header with the `central` entry, if that is already known.
    pub(crate) fn new(local: &'a Common, central: Option<&'a CentralEntry>) -> Self {
        let path = path(local, central);
        let kind = match central {
            _ if path.ends_with(b"/") => EntryKind::Directory,
            Some(central) => central.kind(),
            None => EntryKind::File,
        };
        let search_bits = if kind == EntryKind::Directory { 0o111 } else { 0 };
        let mode = match central.map(|central| (central.unix_mode(), central.attributes & DOS_READ_ONLY != 0)) {
            Some((Some(mode), _)) => mode & 0o7777,
            Some((None, true)) if kind == EntryKind::File => 0o444,
            Some((None, _)) => 0o644 | search_bits,
            // The mode is not known yet. The member may be private, so extracting it must not expose it.
            None => (0o600 | search_bits) & 0o700,
        };

        let central_stamp = central.map(|central| central.common.stamp);
        let exact_time = local.stamp.exact_time.or(central_stamp.and_then(|stamp| stamp.exact_time));
        let modified = exact_time.or_else(|| local.stamp.assumed_time()).unwrap_or_default();
        let owner = local.stamp.owner.or(central_stamp.and_then(|stamp| stamp.owner)).unwrap_or_default();
        Self { path, kind, mode, owner, modified, other_times: local.stamp.other_times }
    }

    /// Returns the entry for a member without content, whose local header is at `offset`.
    pub(crate) fn entry(&self, offset: u64) -> Entry<'_> {
        let (uid, gid) = self.owner;
        Entry { mode: self.mode, uid, gid, mtime: self.modified, offset, ..Entry::new(&self.path, self.kind) }
    }
}

/// Returns the path of a member. A name in an old character set keeps its bytes, like a name in a tar.
fn path<'a>(local: &'a Common, central: Option<&'a CentralEntry>) -> Cow<'a, [u8]> {
    let central_name = central.and_then(|central| central.common.unicode_name.as_deref());
    let name = local.unicode_name.as_deref().or(central_name).unwrap_or(&local.name);

    // Some Windows programs separate directories with backslashes.
    let may_be_from_windows = central.is_none_or(|central| !UNIX_SYSTEMS.contains(&central.system));
    if may_be_from_windows && name.contains(&b'\\') && !name.contains(&b'/') {
        let kept = if str::from_utf8(name).is_ok() { Vec::new() } else { second_bytes(name) };
        let is_separator = |index, byte| byte == b'\\' && kept.binary_search(&index).is_err();
        return name
            .iter()
            .enumerate()
            .map(|(index, byte)| if is_separator(index, *byte) { b'/' } else { *byte })
            .collect();
    }
    Cow::Borrowed(name)
}

/// Returns the positions of the second bytes of characters, if `name` can be in Shift JIS, GBK or Big5. Such a byte can
/// have the value of a backslash.
fn second_bytes(name: &[u8]) -> Vec<usize> {
    // European names have single letters with accents among ASCII letters.
    let follows_letter = |[before, byte]: &[u8; 2]| byte.is_ascii() || before.is_ascii_alphabetic();
    if name.first().is_some_and(u8::is_ascii) && name.array_windows().all(follows_letter) {
        return Vec::new();
    }
    let read = |is_first: fn(u8) -> bool| {
        let mut bytes = name.iter().enumerate();
        let mut positions = Vec::new();
        while bytes.any(|(_, byte)| is_first(*byte)) {
            positions.push(bytes.next().filter(|(_, byte)| **byte >= 0x40)?.0);
        }
        Some(positions)
    };
    read(|byte| byte > 0x80).or_else(|| read(|byte| matches!(byte, 0x81..=0x9F | 0xE0..))).unwrap_or_default()
}

impl CentralEntry {
    fn unix_mode(&self) -> Option<u32> {
        Some(self.attributes >> 16).filter(|mode| *mode != 0 && UNIX_SYSTEMS.contains(&self.system))
    }

    /// Returns the type that the attributes state. Other types count as files: for example, zip stores the content of
    /// its standard input with the type of a pipe.
    pub(crate) fn kind(&self) -> EntryKind {
        let unix_type = self.unix_mode().map(|mode| mode & TYPE_BITS);
        let is_directory = unix_type == Some(DIRECTORY_TYPE) || self.attributes & DOS_DIRECTORY != 0;
        if unix_type == Some(SYMLINK_TYPE) && self.sums.bytes <= MAX_LINK_BYTES {
            EntryKind::Symlink
        } else if is_directory && self.sums.bytes == 0 {
            EntryKind::Directory
        } else {
            EntryKind::File
        }
    }
}

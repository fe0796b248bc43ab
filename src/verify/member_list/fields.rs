//! Encodes the metadata of members, and the notes about them.
//!
//! Numbers are in LEB128. Most fields are stored as their difference from the previous member, or are left out if they
//! are the same. Each block starts afresh, so that it can be decoded alone.

use veritar_archive::tar::BLOCK_BYTES;
use veritar_core::{Attribute, Entry, EntryKind, OtherTimes, Timestamp, to_u64, to_usize};

/// The first number of a member has its kind in the lowest bits, and then a flag for each optional field.
const KIND_BITS: u64 = 0xf;
const NEW_MODE: u64 = 1 << 4;
const NEW_OWNER: u64 = 1 << 5;
const OTHER_OFFSET: u64 = 1 << 6;
const STORED_SIZE: u64 = 1 << 7;
const LINK: u64 = 1 << 8;
const ATIME: u64 = 1 << 9;
const CTIME: u64 = 1 << 10;
const DEVICE: u64 = 1 << 11;
const ATTRIBUTES: u64 = 1 << 12;

const MAX_NUMBER_BYTES: u32 = 10;
const NANOSECONDS_PER_SECOND: u32 = 1_000_000_000;

pub(super) fn put_number(out: &mut Vec<u8>, mut number: u64) {
    loop {
        let [lowest, ..] = number.to_le_bytes();
        number >>= 7;
        if number == 0 {
            return out.push(lowest);
        }
        out.push(lowest | 0x80);
    }
}

pub(super) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_number(out, to_u64(bytes.len()));
    out.extend_from_slice(bytes);
}

/// Stores a difference with its sign in the lowest bit, so that small negative ones are short too.
fn put_difference(out: &mut Vec<u8>, difference: i64) {
    put_number(out, ((difference << 1) ^ (difference >> 63)).cast_unsigned());
}

fn put_time(out: &mut Vec<u8>, time: Timestamp, previous: &mut Timestamp) {
    put_difference(out, time.seconds.wrapping_sub(previous.seconds));
    put_difference(out, i64::from(time.nanoseconds).wrapping_sub(previous.nanoseconds.into()));
    *previous = time;
}

/// The rest of a column. Each method returns `None` if the column is malformed.
pub(super) struct Cursor<'a>(pub(super) &'a [u8]);

impl<'a> Cursor<'a> {
    #[inline]
    pub(super) fn number(&mut self) -> Option<u64> {
        let mut number = 0;
        for position in 0..MAX_NUMBER_BYTES {
            let byte = *self.0.split_off_first()?;
            number |= u64::from(byte & 0x7f).checked_shl(position.checked_mul(7)?)?;
            if byte < 0x80 {
                return Some(number);
            }
        }
        None
    }

    pub(super) fn bytes(&mut self) -> Option<&'a [u8]> {
        let length = to_usize(self.number()?);
        self.0.split_off(..length)
    }

    #[inline]
    fn difference(&mut self) -> Option<i64> {
        let number = self.number()?;
        Some((number >> 1).cast_signed() ^ (number & 1).cast_signed().wrapping_neg())
    }

    #[inline]
    fn time(&mut self, previous: &mut Timestamp) -> Option<Timestamp> {
        let seconds = previous.seconds.wrapping_add(self.difference()?);
        let nanoseconds = u32::try_from(i64::from(previous.nanoseconds).checked_add(self.difference()?)?).ok()?;
        *previous = Timestamp { seconds, nanoseconds };
        (nanoseconds < NANOSECONDS_PER_SECOND).then_some(*previous)
    }
}

/// The fields of the previous member in a block.
#[derive(Default)]
pub(super) struct Previous<Name> {
    mode: u32,
    ids: (u64, u64),
    uname: Name,
    gname: Name,
    mtime: Timestamp,
    atime: Timestamp,
    ctime: Timestamp,
    /// The offset at which a tar would have the next member, if this one has a single header.
    next_offset: u64,
}

fn offset_after(entry: &Entry<'_>) -> u64 {
    let block_bytes = to_u64(BLOCK_BYTES);
    let padded_bytes = entry.stored_size.checked_next_multiple_of(block_bytes).unwrap_or_default();
    entry.offset.wrapping_add(block_bytes).wrapping_add(padded_bytes)
}

impl Previous<Vec<u8>> {
    /// Appends everything about a member except its path.
    pub(super) fn encode(&mut self, entry: &Entry<'_>, times: OtherTimes, out: &mut Vec<u8>) {
        let has_new_owner =
            (entry.uid, entry.gid) != self.ids || entry.uname != self.uname || entry.gname != self.gname;
        let optional_fields = [
            (NEW_MODE, entry.mode != self.mode),
            (NEW_OWNER, has_new_owner),
            (OTHER_OFFSET, entry.offset != self.next_offset),
            (STORED_SIZE, entry.stored_size != entry.size),
            (LINK, !entry.link.is_empty()),
            (ATIME, times.atime.is_some()),
            (CTIME, times.ctime.is_some()),
            (DEVICE, entry.device.is_some()),
            (ATTRIBUTES, !entry.attributes.is_empty()),
        ];
        let kind = to_u64(EntryKind::ALL.iter().position(|kind| *kind == entry.kind).unwrap_or_default());
        let flags = optional_fields.iter().filter(|(_, is_set)| *is_set).fold(kind, |flags, (flag, _)| flags | flag);
        let has = |flag: u64| flags & flag != 0;

        put_number(out, flags);
        put_number(out, entry.size);
        put_time(out, entry.mtime, &mut self.mtime);
        if has(NEW_MODE) {
            put_number(out, entry.mode.into());
            self.mode = entry.mode;
        }
        if has(NEW_OWNER) {
            put_number(out, entry.uid);
            put_number(out, entry.gid);
            put_bytes(out, entry.uname);
            put_bytes(out, entry.gname);
            self.ids = (entry.uid, entry.gid);
            entry.uname.clone_into(&mut self.uname);
            entry.gname.clone_into(&mut self.gname);
        }
        if has(OTHER_OFFSET) {
            put_difference(out, entry.offset.wrapping_sub(self.next_offset).cast_signed());
        }
        if has(STORED_SIZE) {
            put_number(out, entry.stored_size);
        }
        if has(LINK) {
            put_bytes(out, entry.link);
        }
        if let Some(atime) = times.atime {
            put_time(out, atime, &mut self.atime);
        }
        if let Some(ctime) = times.ctime {
            put_time(out, ctime, &mut self.ctime);
        }
        if let Some((major, minor)) = entry.device {
            put_number(out, major);
            put_number(out, minor);
        }
        if has(ATTRIBUTES) {
            put_number(out, to_u64(entry.attributes.len()));
            for Attribute { name, value } in entry.attributes {
                put_bytes(out, name);
                put_bytes(out, value);
            }
        }
        self.next_offset = offset_after(entry);
    }
}

impl<'a> Previous<&'a [u8]> {
    /// Decodes a member without its path. Its attributes are put into `attributes` instead of the entry.
    #[inline]
    pub(super) fn decode(
        &mut self,
        input: &mut Cursor<'a>,
        attributes: &mut Vec<Attribute>,
    ) -> Option<(Entry<'a>, OtherTimes)> {
        let flags = input.number()?;
        let has = |flag: u64| flags & flag != 0;
        let mut entry = Entry::new(b"", *EntryKind::ALL.get(to_usize(flags & KIND_BITS))?);

        entry.size = input.number()?;
        entry.mtime = input.time(&mut self.mtime)?;
        if has(NEW_MODE) {
            self.mode = input.number()?.try_into().ok()?;
        }
        if has(NEW_OWNER) {
            self.ids = (input.number()?, input.number()?);
            (self.uname, self.gname) = (input.bytes()?, input.bytes()?);
        }
        (entry.uid, entry.gid) = self.ids;
        (entry.mode, entry.uname, entry.gname) = (self.mode, self.uname, self.gname);
        entry.offset = self.next_offset.wrapping_add_signed(if has(OTHER_OFFSET) { input.difference()? } else { 0 });
        entry.stored_size = if has(STORED_SIZE) { input.number()? } else { entry.size };
        if has(LINK) {
            entry.link = input.bytes()?;
        }
        let atime = if has(ATIME) { Some(input.time(&mut self.atime)?) } else { None };
        let ctime = if has(CTIME) { Some(input.time(&mut self.ctime)?) } else { None };
        if has(DEVICE) {
            entry.device = Some((input.number()?, input.number()?));
        }
        attributes.clear();
        if has(ATTRIBUTES) {
            for _ in 0..input.number()? {
                attributes.push(Attribute { name: input.bytes()?.to_vec(), value: input.bytes()?.to_vec() });
            }
        }
        self.next_offset = offset_after(&entry);
        Some((entry, OtherTimes { atime, ctime }))
    }
}

/// Information about a member that the walk gives after its header.
#[derive(Clone, Copy)]
pub(super) enum Note<'a> {
    /// A finding, as JSON.
    Finding(&'a [u8]),
    /// A piece of the listing of a directory in an incremental archive.
    Listing(&'a [u8]),
}

impl<'a> Note<'a> {
    /// Appends a note about the member at `position` in its block.
    pub(super) fn encode(self, position: u64, out: &mut Vec<u8>) {
        let (kind, bytes) = match self {
            Self::Finding(json) => (0, json),
            Self::Listing(piece) => (1, piece),
        };
        put_number(out, position);
        put_number(out, kind);
        put_bytes(out, bytes);
    }

    /// Decodes a note, and the position of its member.
    pub(super) fn decode(input: &mut Cursor<'a>) -> Option<(u64, Self)> {
        match (input.number()?, input.number()?, input.bytes()?) {
            (position, 0, json) => Some((position, Self::Finding(json))),
            (position, 1, piece) => Some((position, Self::Listing(piece))),
            _ => None,
        }
    }
}

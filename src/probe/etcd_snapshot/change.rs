//! Parses the records of the bucket `key`, the table of the database in which etcd keeps the history of all its keys.
//!
//! Each record describes one change: a put or a deletion of an etcd key. The record is stored under the revision of the
//! change, and its value is a `KeyValue` protobuf message that names the etcd key.

use std::ops::Range;

use veritar_core::{to_u64, to_usize};

use super::kubernetes::{Namespaces, encryption_of};
use crate::bbolt::fnv1a;
use crate::protobuf::{ProtobufFields, push_varint};

/// A stored revision consists of two big-endian numbers of eight bytes with `_` between them.
const REVISION_BYTES: usize = 17;
/// The revision of a deletion has this suffix, for "tombstone".
const DELETION_MARK: &[u8] = b"t";
/// Only the first 512 bytes of each record are read, and the version comes after the name of the key. After a longer
/// name than this, the version might be cut off, so such a key is treated as unknown.
const MAX_NAME_BYTES: usize = 450;

/// Identifies a change. `main` counts the write transactions, and `sub` counts the changes within one transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(super) struct Revision {
    pub(super) main: u64,
    pub(super) sub: u32,
}

impl Revision {
    /// The revision of an empty store. The first change therefore has the main revision 2.
    pub(super) const START: Self = Self { main: 1, sub: 0 };

    /// Parses a key of the bucket. Returns the revision, and whether the change is a deletion.
    pub(super) fn parse(key: &[u8]) -> Option<(Self, bool)> {
        let (revision, mark) = key.split_at_checked(REVISION_BYTES)?;
        let (main, rest) = revision.split_first_chunk()?;
        let (separator, sub) = rest.split_first()?;
        let sub = u64::from_be_bytes(sub.try_into().ok()?);
        let revision = Self { main: u64::from_be_bytes(*main), sub: u32::try_from(sub).ok()? };
        let is_deletion = mark == DELETION_MARK;
        let is_well_formed = *separator == b'_' && (mark.is_empty() || is_deletion);
        if !is_well_formed || revision.main == 0 {
            return None;
        }
        Some((revision, is_deletion))
    }

    fn is_followed_by(self, next: Self) -> bool {
        if next.sub == 0 {
            self.main.checked_add(1) == Some(next.main)
        } else {
            self.main == next.main && self.sub.checked_add(1) == Some(next.sub)
        }
    }

    /// If there is a gap between this revision and `next`, returns the last main revision that lacks a change.
    /// Otherwise, returns 0. Written as `main.sub`, the result for 5.0 and 8.0 is 7. For 5.0 and 8.2 it is 8, because
    /// 8.0 and 8.1 are missing.
    pub(super) fn missing_before(self, next: Self) -> u64 {
        if self.is_followed_by(next) {
            0
        } else if next.sub == 0 {
            next.main.saturating_sub(1)
        } else {
            next.main
        }
    }
}

/// The parts of a change that the checks need.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct KeyChange<'a> {
    main: u64,
    sub: u32,
    /// Number of changes since the key was created; 0 for a deletion.
    pub(super) version: u32,
    /// Hash of the key's name; 0 if it is not known.
    pub(super) key: u64,
    pub(super) namespaces: Namespaces,
    /// The provider and the key with which Kubernetes has encrypted the value. It is empty for any other value.
    pub(super) encryption: &'a [u8],
}

impl<'a> KeyChange<'a> {
    /// Creates a change for which only the revision is known.
    pub(super) fn at(revision: Revision) -> Self {
        Self {
            main: revision.main,
            sub: revision.sub,
            version: 0,
            key: 0,
            namespaces: Namespaces::default(),
            encryption: &[],
        }
    }

    /// Parses a `KeyValue` message of etcd. `start` is the beginning of the message, `bytes` its full length. `None` if
    /// the message is malformed or names another revision.
    pub(super) fn parse(revision: Revision, is_deletion: bool, start: &'a [u8], bytes: u64) -> Option<Self> {
        let change = Self::at(revision);
        // `etcdutl snapshot restore --bump-revision` writes an empty record.
        if bytes == 0 {
            return Some(change);
        }
        let record = KeyValue::parse(start, bytes)?;
        if record.is_truncated {
            return Some(change);
        }
        // The record of a put repeats its revision, while that of a deletion has only the name of the key.
        if !is_deletion && record.revision != revision.main {
            return None;
        }
        if record.key.len() > MAX_NAME_BYTES {
            return Some(change);
        }
        let version = if is_deletion { 0 } else { u32::try_from(record.version).unwrap_or(u32::MAX) };
        let value = start.get(to_usize(record.value.start)..).filter(|_| !record.value.is_empty());
        let encryption = value.and_then(encryption_of).unwrap_or_default();
        Some(Self { version, key: fnv1a(record.key), namespaces: Namespaces::of(record.key), encryption, ..change })
    }

    /// Appends the change to `records`. The encoding takes only about 15 bytes, because a large database has millions
    /// of changes.
    pub(super) fn write(&self, records: &mut Vec<u8>) {
        records.extend(self.key.to_le_bytes());
        records.push(self.namespaces.0);
        for number in [self.main, u64::from(self.sub), u64::from(self.version), to_u64(self.encryption.len())] {
            push_varint(records, number);
        }
        records.extend(self.encryption);
    }

    /// Decodes the first change in `records`, and advances the slice past it.
    fn read(records: &mut &'a [u8]) -> Option<Self> {
        let (key, rest) = records.split_first_chunk()?;
        let (namespaces, rest) = rest.split_first()?;
        let mut numbers = ProtobufFields(rest);
        let mut number = || numbers.varint().ok();
        let (main, sub, version, encryption_bytes) = (number()?, number()?, number()?, number()?);
        let (encryption, rest) = numbers.0.split_at_checked(to_usize(encryption_bytes))?;
        *records = rest;
        let (sub, version) = (u32::try_from(sub).ok()?, u32::try_from(version).ok()?);
        Some(Self {
            main,
            sub,
            version,
            key: u64::from_le_bytes(*key),
            namespaces: Namespaces(*namespaces),
            encryption,
        })
    }

    /// All changes in `records`.
    pub(super) fn read_all(mut records: &'a [u8]) -> impl Iterator<Item = Self> {
        std::iter::from_fn(move || Self::read(&mut records))
    }

    pub(super) fn revision(&self) -> Revision {
        Revision { main: self.main, sub: self.sub }
    }
}

/// The protobuf tags of a `KeyValue` message, in the order in which etcd writes them. Fields with the value zero are
/// omitted.
const KEY_TAG: u64 = 0x0A;
const CREATED_TAG: u64 = 0x10;
const MODIFIED_TAG: u64 = 0x18;
const VERSION_TAG: u64 = 0x20;
const VALUE_TAG: u64 = 0x2A;
const LEASE_TAG: u64 = 0x30;

#[derive(Debug, Default)]
pub(super) struct KeyValue<'a> {
    pub(super) key: &'a [u8],
    /// The place of the value within the message.
    pub(super) value: Range<u64>,
    revision: u64,
    version: u64,
    /// Whether the revision or version may lie beyond the part of the message that was read.
    is_truncated: bool,
}

impl<'a> KeyValue<'a> {
    /// Whether the key and the place of the value are known. `is_whole` says that the entire message was parsed.
    pub(super) fn has_all_but_value(&self, is_whole: bool) -> bool {
        is_whole || !self.value.is_empty()
    }

    /// Parses `start`, which is the beginning of a message with the length `bytes`. Returns `None` if the message is
    /// malformed, or if a field extends beyond that length.
    pub(super) fn parse(start: &'a [u8], bytes: u64) -> Option<Self> {
        let is_truncated = to_u64(start.len()) < bytes;
        let mut record = Self::default();
        let mut fields = ProtobufFields(start);
        while !fields.0.is_empty() {
            let (Ok(tag), Ok(number)) = (fields.varint(), fields.varint()) else {
                return is_truncated.then_some(Self { is_truncated, ..record });
            };
            match tag {
                KEY_TAG | VALUE_TAG => {
                    // For these two fields, `number` is the length of the bytes that follow.
                    let offset = to_u64(start.len().saturating_sub(fields.0.len()));
                    if offset.saturating_add(number) > bytes {
                        return None;
                    }
                    if tag == VALUE_TAG {
                        record.value = offset..offset.saturating_add(number);
                    }
                    let Some((content, rest)) = fields.0.split_at_checked(to_usize(number)) else {
                        // The field extends beyond `start`. The revision and the version lie between the key and the
                        // value. So they are lost if this field is the key, but were already read if it is the value.
                        if tag == KEY_TAG {
                            record.is_truncated = is_truncated;
                        }
                        break;
                    };
                    if tag == KEY_TAG {
                        record.key = content;
                    }
                    fields = ProtobufFields(rest);
                }
                MODIFIED_TAG => record.revision = number,
                VERSION_TAG => record.version = number,
                CREATED_TAG | LEASE_TAG => {}
                _ => return None,
            }
        }
        Some(record)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_read_as_they_were_written() {
        let numbers = [0, 1, 0x7F, 0x80, 0x3FFF, 0x4000, u32::MAX];
        let change = |number: u32| KeyChange {
            encryption: b"aescbc:v1:key1",
            main: u64::MAX >> number.count_ones(),
            sub: number,
            version: !number,
            key: u64::from(number) << 31,
            namespaces: Namespaces::of(b"/registry/namespaces/default"),
        };
        let changes = numbers.map(change);
        let mut records = Vec::new();
        for change in changes.iter() {
            change.write(&mut records);
        }
        assert_eq!(KeyChange::read_all(&records).collect::<Vec<_>>(), changes);
    }
}

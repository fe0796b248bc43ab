//! Compares the members that were read with the central directory.

use std::ops::Range;

use veritar_core::code::{self, Code};
use veritar_core::{Depth, Finding, Location, escaped_short, to_u64};

use super::records::{CentralEntry, Common, Sums, WRAP};

/// unzip skips a member whose central entry needs a later version of the format than this one, which is 4.6.
const MAX_COMMON_VERSION: u8 = 46;

/// A member that was found by following the local headers.
struct ReadMember {
    /// The offsets of its header, data and descriptor.
    range: Range<u64>,
    /// The sums in its header or descriptor.
    sums: Sums,
    /// The position of its name in [`ReadMembers::names`]. Any name in UTF-8 follows.
    name_start: usize,
    name_bytes: [u16; 2],
    method: u16,
    needed_version: u8,
    is_encrypted: bool,
}

/// The members of an archive, in the order of their offsets. Only the entries that differ from them are kept too.
#[derive(Default)]
pub(crate) struct ReadMembers {
    members: Vec<ReadMember>,
    names: Vec<u8>,
    is_listed: Vec<bool>,
    /// The number of bytes before the archive that the first entry implies. Only the end record states it.
    assumed_prefix: Option<u64>,
    unmatched: Vec<CentralEntry>,
    /// The index after the member that the last entry has listed.
    next_index: usize,
    has_wrapped_offsets: bool,
}

impl ReadMembers {
    /// Returns the memory that the member takes, including the spare capacity of its list.
    pub(crate) fn add(&mut self, range: Range<u64>, common: &Common, sums: Sums) -> u64 {
        let (names, name_start) =
            ([&*common.name, common.unicode_name.as_deref().unwrap_or_default()], self.names.len());
        for name in names.iter() {
            self.names.extend_from_slice(name);
        }
        let name_bytes = names.map(|name| u16::try_from(name.len()).unwrap_or(u16::MAX));
        let Common { method, needed_version, is_encrypted, .. } = *common;
        self.members.push(ReadMember { range, sums, name_start, name_bytes, method, needed_version, is_encrypted });
        self.is_listed.push(false);
        let added_bytes = self.names.len().saturating_sub(name_start).saturating_add(size_of::<ReadMember>());
        to_u64(added_bytes.saturating_mul(2))
    }

    pub(crate) fn first_offset(&self) -> Option<u64> {
        self.members.first().map(|member| member.range.start)
    }

    pub(crate) fn has_wrapped_offsets(&self) -> bool {
        self.has_wrapped_offsets
    }

    /// Returns the stored name of a member, and that in UTF-8.
    fn names_of(&self, member: &ReadMember) -> (&[u8], Option<&[u8]>) {
        let [stored, unicode] = member.name_bytes.map(usize::from);
        let names = self.names.get(member.name_start..).unwrap_or_default();
        let (stored, rest) = names.split_at_checked(stored).unwrap_or_default();
        (stored, rest.get(..unicode).filter(|name| !name.is_empty()))
    }

    /// Returns the member that contains `offset`, with its index.
    fn at(&self, offset: u64) -> Option<(usize, &ReadMember)> {
        // The directory nearly always has the order of the members, which saves the search.
        let is_next = self.members.get(self.next_index).is_some_and(|next| next.range.start == offset);
        let index =
            if is_next { self.next_index } else { self.members.partition_point(|member| member.range.end <= offset) };
        self.members.get(index).filter(|member| member.range.contains(&offset)).map(|member| (index, member))
    }

    /// Compares the next entry of the central directory, and returns the memory that this takes.
    pub(crate) fn add_entry(&mut self, entry: CentralEntry) -> u64 {
        let implied_prefix = self.first_offset().unwrap_or(0).saturating_sub(entry.offset);
        let offset = entry.offset.saturating_add(*self.assumed_prefix.get_or_insert(implied_prefix));
        let next_offset = self.members.get(self.next_index).map(|next| next.range.start);
        let unwrapped = next_offset.filter(|next| *next >= WRAP && *next % WRAP == offset);
        self.has_wrapped_offsets |= unwrapped.is_some();
        let offset = unwrapped.unwrap_or(offset);
        if let Some((index, member)) = self.at(offset)
            && member.range.start == offset
            && first_difference(member, self.names_of(member), &entry).is_none()
            && let Some(is_listed @ false) = self.is_listed.get_mut(index)
        {
            *is_listed = true;
            self.next_index = index.saturating_add(1);
            return 0;
        }
        let bytes = entry.common.held_bytes();
        self.unmatched.push(entry);
        bytes
    }

    /// Reports every difference between the two lists. The stated offsets leave out the first `prefix_bytes`.
    pub(crate) fn compare(mut self, prefix_bytes: u64, depth: Depth, report: &mut dyn FnMut(Finding)) {
        let mut add = |code: &'static Code, offset: u64, (name, unicode): (&[u8], Option<&[u8]>), message: String| {
            report(Finding::new(code, Location::at(depth, offset).of_entry(unicode.unwrap_or(name)), message));
        };
        let mut is_listed = std::mem::take(&mut self.is_listed);
        if self.assumed_prefix != Some(prefix_bytes) {
            is_listed.fill(false);
        }

        for entry in &self.unmatched {
            let offset = entry.offset.saturating_add(prefix_bytes);
            let listed_names = (&*entry.common.name, entry.common.unicode_name.as_deref());
            let Some((index, member)) = self.at(offset) else {
                let message = "the central directory lists this member, but there is no local header at its offset";
                add(&code::ZIP_DIRECTORY, offset, listed_names, message.to_owned());
                continue;
            };
            let names = self.names_of(member);
            let unlisted = is_listed.get_mut(index).filter(|is_listed| member.range.start == offset && !**is_listed);
            let Some(is_member_listed) = unlisted else {
                let message = format!("the member shares its bytes with {}", escaped_short(names.0));
                add(&code::ZIP_OVERLAP, offset, listed_names, message);
                continue;
            };

            *is_member_listed = true;
            if let Some((field, local, central)) = first_difference(member, names, entry) {
                let message =
                    format!("the {field} is {local} in the local header, but {central} in the central directory");
                add(&code::ZIP_DIRECTORY, offset, names, message);
            }
        }

        for (member, _) in self.members.iter().zip(is_listed).filter(|(_, is_listed)| !is_listed) {
            let message = "the central directory does not list this member, so most programs will not extract it";
            add(&code::ZIP_DIRECTORY, member.range.start, self.names_of(member), message.to_owned());
        }
    }
}

/// Returns the name of a field that differs, with its local and its central value.
fn first_difference(
    local: &ReadMember,
    (name, unicode_name): (&[u8], Option<&[u8]>),
    entry: &CentralEntry,
) -> Option<(&'static str, String, String)> {
    let central = &entry.common;
    let names = |local: &[u8], central: &[u8]| {
        (local != central).then(|| ("name", escaped_short(local).to_string(), escaped_short(central).to_string()))
    };
    let numbers =
        |field, local: u64, central: u64| (local != central).then(|| (field, local.to_string(), central.to_string()));
    let (local_crc, central_crc) = (local.sums.crc, entry.sums.crc);
    // Programs raise the version in only one of the records, for example when that record needs zip64.
    let central_version = match central.needed_version {
        ..=MAX_COMMON_VERSION => local.needed_version,
        version => version,
    };

    names(name, &central.name)
        .or_else(|| names(unicode_name?, central.unicode_name.as_deref()?))
        .or_else(|| numbers("compression method", local.method.into(), central.method.into()))
        .or_else(|| numbers("encryption flag", local.is_encrypted.into(), central.is_encrypted.into()))
        .or_else(|| numbers("required version", local.needed_version.into(), central_version.into()))
        .or_else(|| numbers("size", local.sums.bytes, entry.sums.bytes))
        .or_else(|| numbers("compressed size", local.sums.compressed_bytes, entry.sums.compressed_bytes))
        .or_else(|| {
            (local_crc != central_crc).then(|| ("CRC-32", format!("{local_crc:08x}"), format!("{central_crc:08x}")))
        })
}

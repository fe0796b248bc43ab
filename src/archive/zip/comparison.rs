//! Compares the members that were read with the central directory.

use std::ops::Range;

use veritar_core::code::{self, Code};
use veritar_core::{Depth, Finding, Location, escaped_short};

use super::records::{CentralEntry, Common, Sums};

/// unzip skips a member whose central entry needs a later version of the format than this one, which is 4.6.
const MAX_COMMON_VERSION: u8 = 46;

/// A member that was found by following the local headers.
pub(crate) struct ReadMember {
    /// The offsets of its header, data and descriptor.
    pub(crate) range: Range<u64>,
    pub(crate) common: Common,
    /// The sums in its header or descriptor.
    pub(crate) sums: Sums,
}

/// Reports every difference between the two lists. `members` are in the order of their offsets.
pub(crate) fn compare(members: &[ReadMember], entries: &[CentralEntry], depth: Depth, report: &mut dyn FnMut(Finding)) {
    let mut add = |code: &'static Code, offset: u64, common: &Common, message: String| {
        let name = common.unicode_name.as_deref().unwrap_or(&common.name);
        report(Finding::new(code, Location::at(depth, offset).of_entry(name), message));
    };

    let mut is_listed = vec![false; members.len()];
    for entry in entries {
        let index = members.partition_point(|member| member.range.end <= entry.offset);
        let found = members.get(index).filter(|member| member.range.contains(&entry.offset));
        let Some((member, is_listed)) = found.zip(is_listed.get_mut(index)) else {
            let message = "the central directory lists this member, but there is no local header at its offset";
            add(&code::ZIP_DIRECTORY, entry.offset, &entry.common, message.to_owned());
            continue;
        };
        if member.range.start != entry.offset || *is_listed {
            let message = format!("the member shares its bytes with {}", escaped_short(&member.common.name));
            add(&code::ZIP_OVERLAP, entry.offset, &entry.common, message);
            continue;
        }

        *is_listed = true;
        if let Some((field, local, central)) = first_difference(member, entry) {
            let message = format!("the {field} is {local} in the local header, but {central} in the central directory");
            add(&code::ZIP_DIRECTORY, entry.offset, &member.common, message);
        }
    }

    for (member, _) in members.iter().zip(is_listed).filter(|(_, is_listed)| !is_listed) {
        let message = "the central directory does not list this member, so most programs will not extract it";
        add(&code::ZIP_DIRECTORY, member.range.start, &member.common, message.to_owned());
    }
}

/// Returns the name of a field that differs, with its local and its central value.
fn first_difference(member: &ReadMember, entry: &CentralEntry) -> Option<(&'static str, String, String)> {
    let (local, central) = (&member.common, &entry.common);
    let names = |local: &[u8], central: &[u8]| {
        (local != central).then(|| ("name", escaped_short(local).to_string(), escaped_short(central).to_string()))
    };
    let numbers =
        |field, local: u64, central: u64| (local != central).then(|| (field, local.to_string(), central.to_string()));
    let (local_crc, central_crc) = (member.sums.crc, entry.sums.crc);
    // Programs raise the version in only one of the records, for example when that record needs zip64.
    let central_version = match central.needed_version {
        ..=MAX_COMMON_VERSION => local.needed_version,
        version => version,
    };

    names(&local.name, &central.name)
        .or_else(|| names(local.unicode_name.as_deref()?, central.unicode_name.as_deref()?))
        .or_else(|| numbers("compression method", local.method.into(), central.method.into()))
        .or_else(|| numbers("encryption flag", local.is_encrypted.into(), central.is_encrypted.into()))
        .or_else(|| numbers("required version", local.needed_version.into(), central_version.into()))
        .or_else(|| numbers("size", member.sums.bytes, entry.sums.bytes))
        .or_else(|| numbers("compressed size", member.sums.compressed_bytes, entry.sums.compressed_bytes))
        .or_else(|| {
            (local_crc != central_crc).then(|| ("CRC-32", format!("{local_crc:08x}"), format!("{central_crc:08x}")))
        })
}

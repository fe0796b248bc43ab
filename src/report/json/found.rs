//! Writes a member that a search found as one line of JSON.

use std::io::{self, Write};

use serde::Serialize;

use super::member::MemberObject;
use super::write_json;
use crate::found::FoundMember;
use crate::listing::DecodedNames;

#[derive(Serialize)]
struct FoundObject<'a> {
    archive: &'a str,
    /// `first`, `same`, `changed` or `unknown`, compared with the previous archive.
    change: &'static str,
    #[serde(flatten)]
    member: MemberObject<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    decoded: Option<&'a DecodedNames>,
    /// The next intact archive of the same series, if that archive no longer has the member.
    #[serde(skip_serializing_if = "Option::is_none")]
    removed_in: Option<&'a str>,
}

/// Writes the line of a member, without the line break.
///
/// # Errors
/// The output could not be written.
pub(crate) fn write_found_line(out: &mut dyn Write, found: &FoundMember, change: &'static str) -> io::Result<()> {
    write_json(
        out,
        &FoundObject {
            archive: &found.archive,
            change,
            member: MemberObject::of(&found.member),
            decoded: found.decoded.as_deref(),
            removed_in: found.removed_in.as_deref(),
        },
    )
}

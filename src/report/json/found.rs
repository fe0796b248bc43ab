//! Writes a member that a search found as one line of JSON.

use std::io::{self, Write};

use serde::Serialize;
use veritar_history::document::TextOrBytes;

use super::member::MemberObject;
use super::write_json;
use crate::found::{FoundMember, MetadataChange};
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
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    metadata_changes: &'a [MetadataChange],
    #[serde(skip_serializing_if = "Option::is_none")]
    line: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    excerpt: Option<TextOrBytes<'a>>,
}

/// Writes the line of a member, without the line break.
///
/// # Errors
/// The output could not be written.
pub(crate) fn write_found_line(
    out: &mut dyn Write,
    found: &FoundMember,
    change: &'static str,
    metadata_changes: &[MetadataChange],
) -> io::Result<()> {
    let member = MemberObject::of(&found.member);
    write_json(
        out,
        &FoundObject {
            archive: &found.archive,
            change,
            member: if found.hides_digest { member.without_digest() } else { member },
            decoded: found.decoded.as_deref(),
            removed_in: found.removed_in.as_deref(),
            metadata_changes,
            line: found.line.as_ref().map(|line| line.number),
            excerpt: found.line.as_ref().map(|line| TextOrBytes::of(&line.excerpt)),
        },
    )
}

//! Defines the JSON object that describes a member. Both `veritar diff` and `veritar find` use it in their output.

use schemars::JsonSchema;
use serde::Serialize;
use veritar_core::{hex, known_size};
use veritar_history::document::TextOrBytes;
use veritar_verify::ComparedMember;

use crate::listing::rfc3339;

/// A member of an archive or listing.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct MemberObject<'a> {
    path: TextOrBytes<'a>,
    kind: &'static str,
    /// The size in bytes. Absent if the header of the member does not state it.
    #[serde(skip_serializing_if = "Option::is_none")]
    size: Option<u64>,
    /// The SHA-256 digest of the content.
    #[serde(skip_serializing_if = "Option::is_none")]
    sha256: Option<String>,
    mode: String,
    uid: u64,
    gid: u64,
    uname: TextOrBytes<'a>,
    gname: TextOrBytes<'a>,
    mtime: String,
    /// The target of a link, or the major and minor number of a device.
    #[serde(skip_serializing_if = "Option::is_none")]
    target: Option<TextOrBytes<'a>>,
}

impl<'a> MemberObject<'a> {
    pub(crate) fn without_digest(self) -> Self {
        Self { sha256: None, ..self }
    }
    pub(crate) fn of(member: &'a ComparedMember<'a>) -> Self {
        Self {
            path: TextOrBytes::of(&member.path),
            kind: member.kind.as_str(),
            size: known_size(member.size),
            sha256: member.sha256.map(|digest| hex(&digest)),
            mode: format!("{:04o}", member.mode),
            uid: member.owner.uid,
            gid: member.owner.gid,
            uname: TextOrBytes::of(&member.owner.uname),
            gname: TextOrBytes::of(&member.owner.gname),
            mtime: rfc3339(member.mtime),
            target: (!member.target.is_empty()).then(|| TextOrBytes::of(&member.target)),
        }
    }
}

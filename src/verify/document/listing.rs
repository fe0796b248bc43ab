//! Defines the line that `veritar list --format jsonl` writes for each member.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use veritar_core::{Entry, UNKNOWN_SIZE, known_size};
use veritar_history::document::TextOrBytes;

/// One member in a listing with the format `jsonl`.
#[derive(Serialize, Deserialize)]
pub struct MemberLine<'a> {
    pub(crate) path: TextOrBytes<'a>,
    pub(crate) kind: Cow<'a, str>,
    /// The size is omitted if it is not known until the content has been read.
    #[serde(default = "unknown_size", skip_serializing_if = "is_unknown_size")]
    pub(crate) size: u64,
    #[serde(default = "unknown_size", skip_serializing_if = "is_unknown_size")]
    pub(crate) stored_size: u64,
    pub(crate) mode: String,
    pub(crate) uid: u64,
    pub(crate) gid: u64,
    pub(crate) uname: TextOrBytes<'a>,
    pub(crate) gname: TextOrBytes<'a>,
    pub(crate) mtime: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) link: Option<TextOrBytes<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) device: Option<[u64; 2]>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) attributes: Vec<[TextOrBytes<'a>; 2]>,
    pub(crate) offset: u64,
    /// The number of the archive, counted from 1, if several are concatenated. It is omitted for the first one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) archive: Option<u64>,
    /// The writer appends the digests itself, because they are known only after the content has been read.
    #[serde(default, skip_serializing)]
    pub(crate) digests: BTreeMap<String, String>,
    /// The name of the archive, in a listing of several.
    #[serde(default, skip_serializing)]
    pub(crate) source: Option<String>,
    /// Present if the member is incomplete, or was found after damage.
    #[serde(default, skip_serializing)]
    pub(crate) salvage: Option<String>,
    /// Only the last member of an archive that is not intact has this field.
    #[serde(default, skip_serializing)]
    pub(crate) archive_condition: Option<String>,
    /// Whether `--only` has selected the members. Listings from before version 0.2.0 have none of the marks.
    #[serde(default, skip_serializing)]
    pub(crate) filtered: Option<bool>,
    /// The last member of an archive has the number of its listed members.
    #[serde(default, skip_serializing)]
    pub(crate) archive_members: Option<u64>,
    /// The last member of an archive says whether the members of inner archives are listed too.
    #[serde(default, skip_serializing)]
    pub(crate) nested: bool,
    /// Whether this is the last member of the whole listing.
    #[serde(default, skip_serializing)]
    pub(crate) ends_listing: bool,
}

impl<'a> MemberLine<'a> {
    /// Fills in the fields that are known from the header. `mtime` is the formatted modification time.
    pub fn new(entry: &Entry<'a>, mtime: String) -> Self {
        Self {
            path: TextOrBytes::of(entry.path),
            kind: entry.kind.as_str().into(),
            size: entry.size,
            stored_size: entry.stored_size,
            mode: format!("{:04o}", entry.mode),
            uid: entry.uid,
            gid: entry.gid,
            uname: TextOrBytes::of(entry.uname),
            gname: TextOrBytes::of(entry.gname),
            mtime,
            link: (!entry.link.is_empty()).then(|| TextOrBytes::of(entry.link)),
            device: entry.device.map(|(major, minor)| [major, minor]),
            attributes: entry
                .attributes
                .iter()
                .map(|attribute| [TextOrBytes::of(&attribute.name), TextOrBytes::of(&attribute.value)])
                .collect(),
            offset: entry.offset,
            archive: (entry.archive > 0).then(|| entry.archive.saturating_add(1)),
            digests: BTreeMap::new(),
            source: None,
            salvage: None,
            archive_condition: None,
            filtered: None,
            archive_members: None,
            nested: false,
            ends_listing: false,
        }
    }
}

fn is_unknown_size(size: &u64) -> bool {
    known_size(*size).is_none()
}

fn unknown_size() -> u64 {
    UNKNOWN_SIZE
}

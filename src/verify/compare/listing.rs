//! Reads the listings that `veritar list --format jsonl` writes.

use std::collections::BTreeMap;
use std::io::{self, BufRead, Read as _};
use std::ops::ControlFlow;

use serde::Deserialize;
use serde::de::IgnoredAny;
use veritar_core::{ArchiveCondition, Attribute, Entry, EntryKind, Timestamp, from_hex, known_size};
use veritar_history::document::TextOrBytes;

use crate::digest::Digests;
use crate::document::MemberLine;

/// The maximum length of a line. This is ample, because the longest fields come from pax headers of up to 1 MiB.
const MAX_LINE_BYTES: u64 = 16 << 20;

/// The keys of the first member are looked for in this many bytes.
const MAX_FIRST_MEMBER_BYTES: usize = 64 << 10;

/// Why a listing could not be read.
#[derive(Debug, thiserror::Error)]
pub enum ListingError {
    /// Reading failed.
    #[error(transparent)]
    Input(#[from] io::Error),
    /// A line does not describe a member.
    #[error("line {line} of the listing does not describe a member: {reason}")]
    Line {
        /// The line number, starting at 1.
        line: u64,
        /// Why the line was rejected.
        reason: String,
    },
}

/// Says where a member in a listing comes from.
#[derive(Debug, Clone, Copy)]
pub struct ListedOrigin<'a> {
    /// The name of the archive, if the listing covers several.
    pub source: Option<&'a str>,
    /// What this line says about its archive.
    pub archive: ListedArchive,
    /// Whether this is the last member of the whole listing, or a member of a listing that does not mark its end.
    pub may_end_listing: bool,
}

/// What the lines of a listing say about one archive, and about themselves.
#[derive(Debug, Clone, Copy, Default)]
pub struct ListedArchive {
    /// The condition that the archive had when it was listed.
    pub condition: ArchiveCondition,
    /// Whether the members of inner archives are listed too.
    pub is_nested: bool,
    is_filtered: bool,
    /// The number of lines that have marks, and the number that the last of them states.
    marked_lines: u64,
    stated_lines: u64,
    /// The number of lines that end the list of an archive.
    ends: u64,
}

impl ListedArchive {
    /// Adds what a further line says.
    pub fn add(&mut self, line: Self) {
        self.condition = self.condition.max(line.condition);
        self.is_nested |= line.is_nested;
        self.is_filtered |= line.is_filtered;
        self.marked_lines += line.marked_lines;
        self.ends += line.ends;
        self.stated_lines = self.stated_lines.saturating_add(line.stated_lines);
    }

    /// If the listing has only some of the members that were read, says why, as the end of a sentence about it.
    pub fn gap(&self) -> Option<&'static str> {
        if self.is_filtered {
            Some("was written with --only")
        } else if self.ends > 1 {
            Some("consists of several listings")
        } else if self.marked_lines != self.stated_lines {
            Some("is truncated, or lines were removed from it")
        } else {
            None
        }
    }

    /// Returns the condition that decides whether a path that is not listed is absent.
    pub fn condition_of_listing(&self) -> ArchiveCondition {
        if self.gap().is_some() { self.condition.max(ArchiveCondition::Unchecked) } else { self.condition }
    }
}

/// Whether a file that begins with `start` is a listing in the format `jsonl`. Its keys may have any order and spacing.
pub fn is_jsonl(start: &[u8]) -> bool {
    if start.starts_with(b"{\"path\":") || start.starts_with(b"{\"finding\":") {
        return true;
    }
    let first_line = start.trim_ascii_start().split(|byte| *byte == b'\n').next().unwrap_or_default();
    let Ok(fields) = serde_json::from_slice::<BTreeMap<String, IgnoredAny>>(first_line) else { return false };
    let has = |key: &str| fields.contains_key(key);
    has("archive_file") || (has("finding") && fields.len() == 1) || has_member_keys(has)
}

/// Whether a file that begins with `start` has the members of a listing in another JSON layout, such as an array. Test
/// [`is_jsonl`] first.
pub fn is_reformatted_listing(start: &[u8]) -> bool {
    // The first member is near the start, and a later one may just be quoted in some other data.
    let start = start.get(..MAX_FIRST_MEMBER_BYTES).unwrap_or(start);
    let is_json = matches!(start.trim_ascii_start().first(), Some(b'[' | b'{'));
    let has = |key: &str| {
        let quoted = format!("\"{key}\"");
        let rest = |at: usize| start.get(at.saturating_add(quoted.len())..).unwrap_or_default().trim_ascii_start();
        memchr::memmem::find_iter(start, &quoted).any(|at| rest(at).starts_with(b":"))
    };
    is_json && has_member_keys(has)
}

/// Whether the keys are those of a member, and not of any other record about files.
fn has_member_keys(has: impl Fn(&str) -> bool) -> bool {
    has("path") && (has("stored_size") || (has("kind") && has("mtime") && has("uname")))
}

/// Whether a file that begins with `start` is a listing in a format that veritar writes but cannot read.
pub fn is_other_listing(start: &[u8]) -> bool {
    start.starts_with(b"#mtree\n") || start.starts_with(b"path,kind,size,")
}

/// Reads the listing of one archive, and passes each member with its digests to `receive`, until that returns `Break`.
/// Returns what the listing says about the archive.
///
/// # Errors
/// Fails if `input` cannot be read, or if a line does not describe a member.
pub fn read_jsonl(
    input: impl BufRead,
    mut receive: impl FnMut(&Entry<'_>, Digests) -> ControlFlow<()>,
) -> Result<ListedArchive, ListingError> {
    let mut first_source = None;
    let mut archive = ListedArchive::default();
    read_lines(input, |origin, entry, digests| {
        if first_source.get_or_insert_with(|| origin.source.map(str::to_owned)).as_deref() != origin.source {
            return Err("it is from a listing of several archives; write one listing for each archive".to_owned());
        }
        archive.add(origin.archive);
        Ok(receive(entry, digests))
    })?;
    Ok(archive)
}

/// Like [`read_jsonl`], but also accepts the listing of several archives.
///
/// # Errors
/// Fails if `input` cannot be read, or if a line does not describe a member.
pub fn read_jsonl_of_several(
    input: impl BufRead,
    mut receive: impl FnMut(ListedOrigin<'_>, &Entry<'_>, Digests) -> ControlFlow<()>,
) -> Result<(), ListingError> {
    read_lines(input, |origin, entry, digests| Ok(receive(origin, entry, digests)))
}

fn read_lines(
    mut input: impl BufRead,
    mut receive: impl FnMut(ListedOrigin<'_>, &Entry<'_>, Digests) -> Result<ControlFlow<()>, String>,
) -> Result<(), ListingError> {
    let mut text = Vec::new();
    for line in 1.. {
        text.clear();
        if input.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', &mut text)? == 0 {
            break;
        }
        if text.trim_ascii().is_empty() {
            continue;
        }
        let flow = read_member(&text, &mut receive).map_err(|reason| ListingError::Line { line, reason })?;
        if flow.is_break() {
            break;
        }
    }
    Ok(())
}

/// Parses one line. Returns `None` for the line that describes the archive file instead of a member.
fn parse_line(line: &[u8]) -> Result<Option<MemberLine<'static>>, String> {
    #[derive(Deserialize)]
    struct FindingLine {
        #[serde(rename = "finding")]
        _finding: IgnoredAny,
    }
    #[derive(Deserialize)]
    struct FileLine {
        #[serde(rename = "archive_file")]
        _file: IgnoredAny,
    }

    let error = match serde_json::from_slice(line) {
        Ok(member) => return Ok(Some(member)),
        Err(error) => error,
    };
    if serde_json::from_slice::<FileLine>(line).is_ok() {
        return Ok(None);
    }
    if serde_json::from_slice::<FindingLine>(line).is_ok() {
        return Err("it is a finding, and a listing made with --anomalies does not include all members".to_owned());
    }
    let is_truncated = error.is_eof() || !line.ends_with(b"\n");
    Err(format!("{error}{}", if is_truncated { "; the listing is truncated" } else { "" }))
}

/// Passes the member that `line` describes to `receive`.
fn read_member(
    line: &[u8],
    receive: &mut impl FnMut(ListedOrigin<'_>, &Entry<'_>, Digests) -> Result<ControlFlow<()>, String>,
) -> Result<ControlFlow<()>, String> {
    let Some(member) = parse_line(line)? else { return Ok(ControlFlow::Continue(())) };

    if known_size(member.size).is_none() && known_size(member.stored_size).is_some() {
        return Err("the field `size` is missing".to_owned());
    }
    let kind = EntryKind::from_word(&member.kind).ok_or_else(|| format!("unknown kind {:?}", member.kind))?;
    let mode = u32::from_str_radix(&member.mode, 8).map_err(|_| format!("invalid mode {:?}", member.mode))?;
    let mtime = parse_time(&member.mtime).ok_or_else(|| format!("invalid mtime {:?}", member.mtime))?;
    let (path, uname, gname) = (member.path.into_bytes()?, member.uname.into_bytes()?, member.gname.into_bytes()?);
    let link = member.link.map(TextOrBytes::into_bytes).transpose()?.unwrap_or_default();
    let mut attributes = Vec::new();
    for [name, value] in member.attributes {
        attributes.push(Attribute { name: name.into_bytes()?, value: value.into_bytes()? });
    }

    let digest = |name: &str| match member.digests.get(name) {
        Some(digits) => from_hex(digits.as_bytes()).map(Some).ok_or_else(|| format!("invalid {name} digest")),
        None => Ok(None),
    };
    let digests = Digests { sha256: digest("sha256")?, blake3: digest("blake3")?, ..Digests::default() };

    let entry = Entry {
        size: member.size,
        stored_size: member.stored_size,
        mode,
        uid: member.uid,
        gid: member.gid,
        uname: &uname,
        gname: &gname,
        mtime,
        link: &link,
        device: member.device.map(|[major, minor]| (major, minor)),
        attributes: &attributes,
        offset: member.offset,
        archive: member.archive.map_or(0, |number| number.saturating_sub(1)),
        ..Entry::new(&path, kind)
    };
    let condition = match &member.archive_condition {
        Some(word) => ArchiveCondition::from_word(word),
        None if member.salvage.is_some() => ArchiveCondition::PossiblyDamaged,
        None => ArchiveCondition::Intact,
    };
    let archive = ListedArchive {
        condition,
        is_nested: member.nested,
        is_filtered: member.filtered == Some(true),
        marked_lines: member.filtered.is_some().into(),
        stated_lines: member.archive_members.unwrap_or_default(),
        ends: member.archive_members.is_some().into(),
    };
    let may_end_listing = member.ends_listing || member.filtered.is_none();
    receive(ListedOrigin { source: member.source.as_deref(), archive, may_end_listing }, &entry, digests)
}

/// Parses a time from a listing. It is either in RFC 3339, or `@` followed by seconds since 1970.
fn parse_time(text: &str) -> Option<Timestamp> {
    if let Some(seconds) = text.strip_prefix('@') {
        return Some(Timestamp { seconds: seconds.parse().ok()?, nanoseconds: 0 });
    }
    let timestamp: jiff::Timestamp = text.parse().ok()?;
    let nanoseconds = timestamp.as_nanosecond().rem_euclid(1_000_000_000);
    let seconds = timestamp.as_nanosecond().div_euclid(1_000_000_000);
    Some(Timestamp { seconds: i64::try_from(seconds).ok()?, nanoseconds: u32::try_from(nanoseconds).ok()? })
}

//! Reads the listings that `veritar list --format jsonl` writes.

use std::io::{self, BufRead, Read as _};
use std::ops::ControlFlow;

use serde::Deserialize;
use serde::de::IgnoredAny;
use veritar_core::{Attribute, Entry, EntryKind, Timestamp, from_hex};
use veritar_history::document::TextOrBytes;

use crate::digest::Digests;
use crate::document::MemberLine;

/// The maximum length of a line. This is ample, because the longest fields come from pax headers of up to 1 MiB.
const MAX_LINE_BYTES: u64 = 16 << 20;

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

/// Whether a file that begins with `start` is a listing in the format `jsonl`.
pub fn is_jsonl(start: &[u8]) -> bool {
    start.starts_with(b"{\"path\":") || start.starts_with(b"{\"finding\":")
}

/// Whether a file that begins with `start` is a listing in a format that veritar writes but cannot read.
pub fn is_other_listing(start: &[u8]) -> bool {
    start.starts_with(b"#mtree\n") || start.starts_with(b"path,kind,size,")
}

/// Reads a listing, and passes each member with its digests to `receive`, until that returns `Break`.
///
/// # Errors
/// Fails if `input` cannot be read, or if a line does not describe a member.
pub fn read_jsonl(
    mut input: impl BufRead,
    mut receive: impl FnMut(&Entry<'_>, Digests) -> ControlFlow<()>,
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
    receive: &mut impl FnMut(&Entry<'_>, Digests) -> ControlFlow<()>,
) -> Result<ControlFlow<()>, String> {
    let Some(member) = parse_line(line)? else { return Ok(ControlFlow::Continue(())) };

    if member.source.is_some() {
        return Err("it is from a listing of several archives; write one listing for each archive".to_owned());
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
    Ok(receive(&entry, digests))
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

//! Writes a listing in JSON Lines, with one object per member. Later versions may add fields, but never change them.
//!
//! Two kinds of objects are not members. An object with `finding` concerns the member before it, or the whole archive
//! if it has no `entry`. An object with `archive_file` describes the archive file itself.

use std::collections::BTreeMap;
use std::io::{self, Write};

use serde::Serialize;
use veritar_core::{Condition, Entry, Finding};
use veritar_history::document;
use veritar_verify::document::MemberLine;

use super::{ArchiveFile, ListedMemberResult, ListingExtras, ListingLine, ListingWriter, rfc3339};
use crate::json;

pub(super) struct JsonlWriter;

impl ListingWriter for JsonlWriter {
    fn line(&mut self, entry: &Entry<'_>) -> ListingLine {
        let mut head = Vec::new();
        // The closing brace is removed, because `write` adds more fields and then closes the object.
        if json::write_json(&mut head, &MemberLine::new(entry, rfc3339(entry.mtime))).is_ok() {
            head.pop();
        }
        ListingLine { head, salvaged: entry.salvaged, ..ListingLine::default() }
    }

    fn line_with(&mut self, entry: &Entry<'_>, extras: &ListingExtras<'_>) -> ListingLine {
        let mut line = self.line(entry);
        // Writing to memory cannot fail.
        if let Some(names) = &extras.decoded {
            line.head.extend_from_slice(b",\"decoded\":");
            let _ = json::write_json(&mut line.head, names);
        }
        if let Some(position) = &extras.file {
            line.head.extend_from_slice(b",\"file\":");
            let _ = json::write_json(&mut line.head, position);
        }
        for (name, time) in [("atime", extras.times.atime), ("ctime", extras.times.ctime)] {
            if let Some(time) = time {
                let _ = write!(line.head, ",\"{name}\":\"{}\"", rfc3339(time));
            }
        }
        if let Some(source) = &extras.source {
            line.head.extend_from_slice(b",\"source\":");
            let _ = json::write_json(&mut line.head, source);
        }
        line
    }

    fn write(&self, out: &mut dyn Write, line: &ListingLine, result: &ListedMemberResult) -> io::Result<()> {
        write_member(out, line, result)?;
        out.write_all(b"\n")
    }

    fn finding(&self, out: &mut dyn Write, finding: &Finding) -> io::Result<()> {
        json::write_json(out, &FindingLine { finding: finding.into() })?;
        out.write_all(b"\n")
    }

    fn archive_file(&self, out: &mut dyn Write, file: &ArchiveFile) -> io::Result<()> {
        json::write_json(out, &serde_json::json!({"archive_file": file_object(file)}))?;
        out.write_all(b"\n")
    }
}

/// Writes the object of a member, without a line break.
pub(super) fn write_member(out: &mut dyn Write, line: &ListingLine, result: &ListedMemberResult) -> io::Result<()> {
    out.write_all(&line.head)?;
    if result.digests.is_some() || !result.legacy.is_empty() {
        let digests: BTreeMap<_, _> = result.named_digests().collect();
        out.write_all(b",\"digests\":")?;
        serde_json::to_writer(&mut *out, &digests)?;
    }
    if let Some(status) = line.salvage_status(result) {
        write!(out, ",\"salvage\":\"{status}\"")?;
    }
    if let Some(condition) = result.content() {
        write!(out, ",\"proved\":{},\"condition\":\"{}\"", condition == Condition::Proved, condition.as_str())?;
        if condition == Condition::Suspect {
            out.write_all(b",\"suspect\":true")?;
        }
    }
    if !result.anomalies.is_empty() {
        out.write_all(b",\"anomalies\":")?;
        serde_json::to_writer(&mut *out, &result.anomalies)?;
    }
    out.write_all(b"}")
}

pub(super) fn file_object(file: &ArchiveFile) -> serde_json::Value {
    let digests: BTreeMap<_, _> = file.digests.iter().cloned().collect();
    serde_json::json!({"source": file.source, "bytes": file.bytes, "digests": digests})
}

#[derive(Serialize)]
struct FindingLine {
    finding: document::Finding,
}

#[cfg(test)]
mod tests {
    use std::ops::ControlFlow;

    use crate::listing::{ListedMemberResult, ListingFormat};
    use veritar_core::{Attribute, Entry, EntryKind, Timestamp};
    use veritar_verify::{Digests, HashAlgorithms, is_jsonl, read_jsonl};

    #[test]
    fn written_members_are_read_again() {
        let attributes = [Attribute { name: b"user.x".to_vec(), value: b"\xff\0".to_vec() }];
        let mtimes = [(0, 0), (-1, 500_000_000), (1_631_549_510, 1), (i64::MAX, 0), (-62_135_596_801, 0)];
        let entries = mtimes.map(|(seconds, nanoseconds)| Entry {
            size: 7,
            stored_size: 6,
            mode: 0o4711,
            uid: u64::MAX,
            gid: 3,
            uname: b"\xfe",
            gname: b"wheel",
            mtime: Timestamp { seconds, nanoseconds },
            link: b"a\nb\x1b",
            device: Some((8, 1)),
            attributes: &attributes,
            offset: 512,
            archive: 2,
            ..Entry::new(b"<a>\xff\"\\", EntryKind::Sparse)
        });
        let mut text = Vec::new();
        let mut writer = ListingFormat::Jsonl.writer(HashAlgorithms::SHA256);
        let digests = Digests { sha256: Some([9; 32]), ..Digests::default() };
        for entry in &entries {
            let line = writer.line(entry);
            writer
                .write(
                    &mut text,
                    &line,
                    &ListedMemberResult { digests: Some(digests), ..ListedMemberResult::default() },
                )
                .unwrap();
        }
        assert!(is_jsonl(&text));
        let mut expected = entries.iter();
        read_jsonl(&text[..], |entry, read| {
            assert_eq!((entry, read), (expected.next().unwrap(), digests));
            ControlFlow::Continue(())
        })
        .unwrap();
        assert_eq!(expected.next(), None);
        for (end, reason) in [(text.len() - 30, "truncated"), (40, "truncated")] {
            let error = read_jsonl(&text[..end], |_, _| ControlFlow::Continue(())).unwrap_err().to_string();
            assert!(error.contains(reason), "{error}");
        }
    }
}

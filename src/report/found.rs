//! Writes the members that a search found in several archives, and how each changed from one archive to the next.

use std::collections::BTreeSet;
use std::io::{self, Write};

use veritar_core::{EntryKind, counted, hex};
use veritar_verify::ComparedMember;

use crate::json;
use crate::listing::{DecodedNames, format_minute};
use crate::workflow_commands::listed_name;

/// This many hexadecimal digits of a digest are shown, which is enough to tell contents apart.
const SHOWN_DIGITS: usize = 12;

/// A member that was found.
#[derive(Debug)]
pub struct FoundMember {
    /// The name of the archive.
    pub archive: String,
    /// The member.
    pub member: ComparedMember<'static>,
    /// The names of the member, decoded from the requested character set.
    pub decoded: Option<Box<DecodedNames>>,
}

/// The way in which a member differs from its version in the previous archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MemberChange {
    /// No earlier archive has the member.
    First,
    /// The content is the same.
    Same,
    /// The content, the type or the target of a link changed.
    Changed,
}

impl MemberChange {
    /// The name used in every output.
    fn as_str(self) -> &'static str {
        match self {
            Self::First => "first",
            Self::Same => "same",
            Self::Changed => "changed",
        }
    }

    fn between(before: Option<&FoundMember>, now: &FoundMember) -> Self {
        let Some(previous) = before else { return Self::First };
        let (old, new) = (&previous.member, &now.member);
        if old.path != new.path {
            return Self::First;
        }

        let is_same = new.is_comparable()
            && old.kind == new.kind
            && old.size == new.size
            && old.sha256 == new.sha256
            && old.target == new.target;
        if is_same { Self::Same } else { Self::Changed }
    }
}

/// Pairs each member with its change from the previous one. `found` must be sorted by path, then by archive age.
fn changes(found: &[FoundMember]) -> impl Iterator<Item = (&FoundMember, MemberChange)> {
    let mut previous = None;
    found.iter().map(move |current| {
        let change = MemberChange::between(previous, current);
        previous = Some(current);
        (current, change)
    })
}

/// Writes each path, followed by one line for each archive that contains it. The last line says how many archives had a
/// match. `archives` is the number of archives that were searched.
///
/// # Errors
/// The output could not be written.
pub fn write_found(out: &mut dyn Write, found: &[FoundMember], archives: usize) -> io::Result<()> {
    for (version, change) in changes(found) {
        if change == MemberChange::First {
            write_path(out, version)?;
        }
        write_version(out, version, change)?;
    }

    let matching_archives: BTreeSet<&str> = found.iter().map(|found| found.archive.as_str()).collect();
    let searched = counted(archives, "archive");
    match matching_archives.len() {
        0 => writeln!(out, "found in none of {searched}"),
        count => writeln!(out, "found in {count} of {searched}"),
    }
}

fn write_path(out: &mut dyn Write, found: &FoundMember) -> io::Result<()> {
    let decoded = found.decoded.as_deref();
    let decoded_path = decoded.and_then(|names| names.path.as_ref());
    let path = decoded_path.map_or(&*found.member.path, String::as_bytes);
    let mark = decoded.map(DecodedNames::mark).unwrap_or_default();
    writeln!(out, "{}{mark}", listed_name(if path.is_empty() { b"." } else { path }))
}

/// Writes the line that describes a member as it is in one archive.
fn write_version(out: &mut dyn Write, found: &FoundMember, change: MemberChange) -> io::Result<()> {
    let member = &found.member;
    let (time, size_or_kind, content) = if change == MemberChange::Same {
        // The columns stay empty, so that the versions that did change stand out.
        (String::new(), String::new(), String::new())
    } else if member.kind == EntryKind::File {
        (format_minute(member.mtime), member.size.to_string(), short_digest(member))
    } else {
        (format_minute(member.mtime), member.kind.as_str().to_owned(), link_target(found))
    };
    let archive = listed_name(found.archive.as_bytes());
    writeln!(out, "  {:<7}  {time:<16}  {size_or_kind:>12}  {content:<SHOWN_DIGITS$}  {archive}", change.as_str())
}

fn short_digest(member: &ComparedMember<'_>) -> String {
    let Some(digest) = member.sha256 else { return "no digest".to_owned() };
    let mut digits = hex(&digest);
    digits.truncate(SHOWN_DIGITS);
    digits
}

/// Formats the target of a link as `-> target`. The result is empty for a member without a target.
fn link_target(found: &FoundMember) -> String {
    let arrow = if found.member.target.is_empty() { "" } else { "-> " };
    let decoded_target = found.decoded.as_deref().and_then(|names| names.link.as_ref());
    let target = decoded_target.map_or(&*found.member.target, String::as_bytes);
    format!("{arrow}{}", listed_name(target))
}

/// Writes a JSON object for each member and archive.
///
/// # Errors
/// The output could not be written.
pub fn write_found_lines(out: &mut dyn Write, found: &[FoundMember]) -> io::Result<()> {
    changes(found).try_for_each(|(found, change)| json::write_found_line(out, found, change.as_str()))
}

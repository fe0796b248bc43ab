//! Writes the members that a search found in several archives, and how each changed from one archive to the next.

use std::io::{self, Write};

use veritar_core::{EntryKind, counted, escaped, hex};
use veritar_verify::ComparedMember;

use crate::json;
use crate::listing::{DecodedNames, format_minute};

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
    let before = std::iter::once(None).chain(found.iter().map(Some));
    found.iter().zip(before).map(|(now, before)| (now, MemberChange::between(before, now)))
}

/// Writes each path, followed by one line for each archive that has it. The last line says in how many of the searched
/// `archives` anything was found.
///
/// # Errors
/// The output could not be written.
pub fn write_found(out: &mut dyn Write, found: &[FoundMember], archives: usize) -> io::Result<()> {
    for (FoundMember { archive, member, decoded }, change) in changes(found) {
        let decoded = decoded.as_deref();
        if change == MemberChange::First {
            let path = decoded.and_then(|names| names.path.as_ref()).map_or(&*member.path, String::as_bytes);
            let mark = decoded.map(DecodedNames::mark).unwrap_or_default();
            writeln!(out, "{}{mark}", escaped(if path.is_empty() { b"." } else { path }))?;
        }
        let (time, size, content) = match (change, member.kind) {
            // The columns stay empty, so that the versions that did change stand out.
            (MemberChange::Same, _) => (String::new(), String::new(), String::new()),
            (_, EntryKind::File) => {
                let digest = member.sha256.map_or_else(|| "no digest".to_owned(), |digest| hex(&digest));
                let shown = digest.get(..SHOWN_DIGITS).unwrap_or(&digest).to_owned();
                (format_minute(member.mtime), member.size.to_string(), shown)
            }
            (_, kind) => {
                let target = if member.target.is_empty() { "" } else { "-> " };
                let link = decoded.and_then(|names| names.link.as_ref()).map_or(&*member.target, String::as_bytes);
                let content = format!("{target}{}", escaped(link));
                (format_minute(member.mtime), kind.as_str().to_owned(), content)
            }
        };
        let archive = escaped(archive.as_bytes());
        writeln!(out, "  {:<7}  {time:<16}  {size:>12}  {content:<SHOWN_DIGITS$}  {archive}", change.as_str())?;
    }

    let mut names: Vec<&str> = found.iter().map(|found| found.archive.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    let archives = counted(archives, "archive");
    match names.len() {
        0 => writeln!(out, "found in none of {archives}"),
        count => writeln!(out, "found in {count} of {archives}"),
    }
}

/// Writes a JSON object for each member and archive.
///
/// # Errors
/// The output could not be written.
pub fn write_found_lines(out: &mut dyn Write, found: &[FoundMember]) -> io::Result<()> {
    changes(found).try_for_each(|(found, change)| json::write_found_line(out, found, change.as_str()))
}

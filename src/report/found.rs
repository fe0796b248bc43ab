//! Members that were found in several archives, with what changed from one archive to the next.

use std::io::{self, Write};

use veritar_core::{EntryKind, counted, escaped, hex};
use veritar_verify::ComparedMember;

use crate::json;
use crate::listing::{DecodedNames, format_minute};

/// Hexadecimal digits of a digest that tell contents apart at a glance.
const SHOWN_DIGITS: usize = 12;

/// A member that was found.
#[derive(Debug)]
pub struct FoundMember {
    /// The name of the archive.
    pub archive: String,
    /// The member.
    pub member: ComparedMember<'static>,
    /// Its names in the character set that was asked for.
    pub decoded: Option<Box<DecodedNames>>,
}

/// What happened to a member since the archive before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    /// No archive before has it.
    First,
    /// The content is the same.
    Same,
    /// The content, the type or the target of a link changed.
    Changed,
}

impl Change {
    /// The name used in every output.
    fn as_str(self) -> &'static str {
        match self {
            Self::First => "first",
            Self::Same => "same",
            Self::Changed => "changed",
        }
    }

    fn between(before: Option<&FoundMember>, now: &FoundMember) -> Self {
        let content = |found: &FoundMember| {
            let ComparedMember { kind, size, sha256, .. } = found.member;
            (kind, size, sha256)
        };
        let is_comparable = now.member.is_comparable();
        match before.filter(|before| before.member.path == now.member.path) {
            None => Self::First,
            Some(before)
                if is_comparable && content(before) == content(now) && before.member.target == now.member.target =>
            {
                Self::Same
            }
            Some(_) => Self::Changed,
        }
    }
}

/// Each of `found` with what changed since the one before. They are sorted by path, then by the age of the archive.
fn changes(found: &[FoundMember]) -> impl Iterator<Item = (&FoundMember, Change)> {
    let before = std::iter::once(None).chain(found.iter().map(Some));
    found.iter().zip(before).map(|(now, before)| (now, Change::between(before, now)))
}

/// Writes the archives of each member below its path, and a last line that counts `archives`.
///
/// # Errors
/// The output could not be written.
pub fn write_found(out: &mut dyn Write, found: &[FoundMember], archives: usize) -> io::Result<()> {
    for (FoundMember { archive, member, decoded }, change) in changes(found) {
        let decoded = decoded.as_deref();
        if change == Change::First {
            let path = decoded.and_then(|names| names.path.as_ref()).map_or(&*member.path, String::as_bytes);
            let mark = decoded.map(DecodedNames::mark).unwrap_or_default();
            writeln!(out, "{}{mark}", escaped(if path.is_empty() { b"." } else { path }))?;
        }
        let (time, size, content) = match (change, member.kind) {
            // Blank columns are seen at a glance.
            (Change::Same, _) => (String::new(), String::new(), String::new()),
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

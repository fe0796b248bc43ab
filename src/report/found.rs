//! Writes the members that a search found in several archives, and how each changed from one archive to the next.

use std::collections::BTreeSet;
use std::io::{self, Write};

use veritar_core::{EntryKind, base_name, counted, escaped, hex, known_size};
use veritar_verify::{ComparedMember, MatchingLine, Property};

use crate::json;
use crate::listing::{DecodedNames, StreamedArray, format_minute};
use crate::prose::TextWriter;

/// This many hexadecimal digits of a digest are shown, which is enough to tell contents apart.
const SHOWN_DIGITS: usize = 12;

/// The number of digits that are shown on a terminal, where space is scarce.
const TERMINAL_DIGITS: usize = 8;

/// On a terminal, this many rows in which a member is the same become one.
const MIN_FOLDED_ROWS: usize = 3;

const NO_DIGEST: &str = "no digest";

/// A member that was found.
#[derive(Debug)]
pub struct FoundMember {
    /// The name of the archive.
    pub archive: String,
    /// The member.
    pub member: ComparedMember<'static>,
    /// The first line that matches, in a search by content.
    pub line: Option<MatchingLine>,
    /// The names of the member, decoded from the requested character set.
    pub decoded: Option<Box<DecodedNames>>,
    /// Whether the member was not hashed, so that its content cannot be compared.
    pub lacks_digest: bool,
    /// Whether the digest is only for the comparison, because it would let anyone test guesses of a password.
    pub hides_digest: bool,
    /// Whether no earlier archive has the member. Its later versions may have other dates in their paths.
    pub is_first: bool,
    /// The next intact archive of the same series, if that archive no longer has the member.
    pub removed_in: Option<String>,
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
    /// The size is the same, but a listing lacks the digest that would show whether the content is.
    Unknown,
}

impl MemberChange {
    /// The name used in every output.
    fn as_str(self) -> &'static str {
        match self {
            Self::First => "first",
            Self::Same => "same",
            Self::Changed => "changed",
            Self::Unknown => "unknown",
        }
    }

    fn between(before: Option<&FoundMember>, now: &FoundMember) -> Self {
        let Some(previous) = before else { return Self::First };
        let (old, new) = (&previous.member, &now.member);
        if now.is_first {
            return Self::First;
        }

        // The target of a hard link has the same changing directory as its path.
        let has_other_target = match new.kind {
            EntryKind::Hardlink if old.path != new.path => base_name(&old.target) != base_name(&new.target),
            _ => old.target != new.target,
        };
        let has_other_size = known_size(old.size).zip(known_size(new.size)).is_some_and(|(old, new)| old != new);
        if old.kind != new.kind || has_other_size || has_other_target {
            return Self::Changed;
        }
        if previous.lacks_digest || now.lacks_digest || (new.size > 0 && !(old.is_comparable() && new.is_comparable()))
        {
            return Self::Unknown;
        }
        // An empty file has a digest in an archive, but may have none in a listing.
        let is_same = new.size == 0 || old.sha256 == new.sha256;
        if is_same { Self::Same } else { Self::Changed }
    }
}

/// A mode or an owner that differs from that in the previous archive.
#[derive(serde::Serialize)]
pub(crate) struct MetadataChange {
    property: &'static str,
    old: String,
    new: String,
}

fn metadata_changes(old: &ComparedMember<'_>, new: &ComparedMember<'_>) -> Vec<MetadataChange> {
    let value = |property, member: &ComparedMember<'_>| {
        let owner = &member.owner;
        match property {
            Property::Mode => Some(format!("{:04o}", member.mode)),
            Property::Owner if owner.uname.is_empty() => Some(format!("{}:{}", owner.uid, owner.gid)),
            Property::Owner => {
                Some(format!("{}:{} ({}:{})", escaped(&owner.uname), escaped(&owner.gname), owner.uid, owner.gid))
            }
            _ => None,
        }
    };
    let change = |property: Property| {
        Some(MetadataChange { property: property.as_str(), old: value(property, old)?, new: value(property, new)? })
    };
    old.differences(new, &[]).into_iter().filter_map(change).collect()
}

/// Pairs each member with its change from the previous one. `found` must be sorted by path, then by archive age.
fn changes(found: &[FoundMember]) -> impl Iterator<Item = (&FoundMember, MemberChange, Vec<MetadataChange>)> {
    let mut previous = None;
    found.iter().map(move |current| {
        let change = MemberChange::between(previous, current);
        let metadata = match previous.replace(current) {
            Some(before) if change != MemberChange::First => metadata_changes(&before.member, &current.member),
            _ => Vec::new(),
        };
        (current, change, metadata)
    })
}

/// Writes each path, followed by one row for each archive that contains it or from which it disappeared. The last line
/// says how many archives had a match. `archives` is the number of archives that were searched.
///
/// # Errors
/// The output could not be written.
pub fn write_found(out: &mut dyn TextWriter, found: &[FoundMember], archives: usize) -> io::Result<()> {
    let layout = out.width().map_or(TableLayout::FIXED, |width| TableLayout::fitted(found, width));
    if out.width().is_some() && !found.is_empty() {
        layout.write_headings(out)?;
    }
    let rows: Vec<_> = changes(found).collect();
    let is_terminal = out.width().is_some();
    let is_unchanged = |(_, change, metadata): &(_, _, Vec<_>)| *change == MemberChange::Same && metadata.is_empty();
    let runs = rows.chunk_by(|row, next| is_unchanged(row) && is_unchanged(next) && row.0.removed_in.is_none());
    let folded =
        runs.flat_map(|run| run.chunks(if is_terminal && run.len() >= MIN_FOLDED_ROWS { run.len() } else { 1 }));
    let mut shown_path = None;
    for run in folded {
        let Some(&(version, change, ref metadata)) = run.last() else { continue };
        if change == MemberChange::First {
            write_path(out, version)?;
        }
        if run.len() > 1 {
            layout.write_folded_row(out, run.len(), &version.archive)?;
        } else {
            write_version(out, &layout, version, change)?;
        }
        if shown_path.replace(&version.member.path) != Some(&version.member.path) && change != MemberChange::First {
            write!(out, "           as ")?;
            write_path(out, version)?;
        }
        for MetadataChange { property, old, new } in metadata {
            writeln!(out, "           {property} {old} -> {new}")?;
        }
        if let Some(line) = version.line.as_ref()
            && change != MemberChange::Same
        {
            writeln!(out, "           line {}: {}", line.number, escaped(&line.excerpt))?;
        }
        if let Some(archive) = &version.removed_in {
            layout.write_row(out, "removed", ["", "", ""], archive)?;
        }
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
    writeln!(out, "{}{mark}", escaped(if path.is_empty() { b"." } else { path }))
}

/// Writes the line that describes a member as it is in one archive.
fn write_version(
    out: &mut dyn Write,
    layout: &TableLayout<'_>,
    found: &FoundMember,
    change: MemberChange,
) -> io::Result<()> {
    let member = &found.member;
    let (time, size_or_kind, content) = if change == MemberChange::Same {
        // The columns stay empty, so that the versions that did change stand out.
        (String::new(), String::new(), String::new())
    } else if member.kind == EntryKind::File {
        (format_minute(member.mtime), size_text(member), short_digest(found, layout.digits))
    } else {
        (format_minute(member.mtime), member.kind.as_str().to_owned(), link_target(found))
    };
    layout.write_row(out, change.as_str(), [&time, &size_or_kind, &content], &found.archive)
}

/// The widths of the columns of the table.
struct TableLayout<'a> {
    size_width: usize,
    content_width: usize,
    digits: usize,
    /// The directory of all archives, with its final slash, if it is shown above the table instead of in each row.
    directory: &'a str,
}

impl<'a> TableLayout<'a> {
    /// The layout that scripts can rely on.
    const FIXED: Self = Self { size_width: 12, content_width: SHOWN_DIGITS, digits: SHOWN_DIGITS, directory: "" };

    /// Returns a narrow layout for a terminal with `width` columns.
    fn fitted(found: &'a [FoundMember], width: usize) -> Self {
        let size_width = |found: &FoundMember| match found.member.kind {
            EntryKind::File => size_text(&found.member).len(),
            kind => kind.as_str().len(),
        };
        let size_width = found.iter().map(size_width).fold("SIZE".len(), usize::max);
        let layout = Self { size_width, content_width: NO_DIGEST.len(), digits: TERMINAL_DIGITS, directory: "" };

        let archives = || found.iter().flat_map(|found| std::iter::once(&found.archive).chain(&found.removed_in));
        let free_width = width.saturating_sub(layout.leading_columns("", ["", "", ""]).len());
        if archives().all(|archive| archive.chars().count() <= free_width) {
            return layout;
        }
        let first = archives().next().map_or("", String::as_str);
        let mut directories = first.rmatch_indices('/').filter_map(|(slash, _)| first.get(..=slash));
        let common = directories.find(|directory| archives().all(|archive| archive.starts_with(directory)));
        Self { directory: common.unwrap_or_default(), ..layout }
    }

    fn write_headings(&self, out: &mut dyn Write) -> io::Result<()> {
        if !self.directory.is_empty() {
            writeln!(out, "archives in {}", escaped(self.directory.as_bytes()))?;
        }
        writeln!(out, "{}ARCHIVE", self.leading_columns("CHANGE", ["MODIFIED", "SIZE", "SHA-256"]))
    }

    /// Writes one row of the table. It is not prose, so it is never wrapped.
    fn write_row(&self, out: &mut dyn Write, change: &str, cells: [&str; 3], archive: &str) -> io::Result<()> {
        let archive = escaped(archive.strip_prefix(self.directory).unwrap_or(archive).as_bytes()).to_string();
        writeln!(out, "{}{archive}", self.leading_columns(change, cells))
    }

    /// Writes the row for `count` archives in which a member is the same.
    fn write_folded_row(&self, out: &mut dyn Write, count: usize, last_archive: &str) -> io::Result<()> {
        let width = self.leading_columns("", ["", "", ""]).len();
        let text = format!("  {:<7}  in {count} archives, up to ", MemberChange::Same.as_str());
        let archive = escaped(last_archive.strip_prefix(self.directory).unwrap_or(last_archive).as_bytes()).to_string();
        writeln!(out, "{text:<width$}{archive}")
    }

    /// Formats the columns before the name of the archive.
    fn leading_columns(&self, change: &str, cells: [&str; 3]) -> String {
        let [time, size_or_kind, content] = cells;
        let Self { size_width, content_width, .. } = *self;
        format!("  {change:<7}  {time:<17}  {size_or_kind:>size_width$}  {content:<content_width$}  ")
    }
}

fn size_text(member: &ComparedMember<'_>) -> String {
    known_size(member.size).map_or_else(|| "?".to_owned(), |size| size.to_string())
}

fn short_digest(found: &FoundMember, length: usize) -> String {
    let Some(digest) = found.member.sha256.filter(|_| !found.hides_digest) else { return NO_DIGEST.to_owned() };
    let mut digits = hex(&digest);
    digits.truncate(length);
    digits
}

/// Formats the target of a link as `-> target`. The result is empty for a member without a target.
fn link_target(found: &FoundMember) -> String {
    let arrow = if found.member.target.is_empty() { "" } else { "-> " };
    let decoded_target = found.decoded.as_deref().and_then(|names| names.link.as_ref());
    let target = decoded_target.map_or(&*found.member.target, String::as_bytes);
    format!("{arrow}{}", escaped(target))
}

/// Writes a JSON object for each member and archive.
///
/// # Errors
/// The output could not be written.
pub fn write_found_lines(out: &mut dyn Write, found: &[FoundMember]) -> io::Result<()> {
    for (found, change, metadata) in changes(found) {
        json::write_found_line(out, found, change.as_str(), &metadata)?;
        out.write_all(b"\n")?;
    }
    Ok(())
}

/// Writes one JSON document with the objects of [`write_found_lines`]. `archives` is the number of archives that were
/// searched, including the `unread` ones that could not be read.
///
/// # Errors
/// The output could not be written.
pub fn write_found_document(
    out: &mut dyn Write,
    found: &[FoundMember],
    archives: usize,
    unread: usize,
    not_searched: &[String],
) -> io::Result<()> {
    StreamedArray::begin_document(out, "members")?;
    let members = StreamedArray::default();
    for (found, change, metadata) in changes(found) {
        members.begin_element(out)?;
        json::write_found_line(out, found, change.as_str(), &metadata)?;
    }
    write!(out, "\n],\"archives\":{archives},\"unread\":{unread}")?;
    if !not_searched.is_empty() {
        out.write_all(b",\"not_searched\":")?;
        json::write_json(out, &not_searched)?;
    }
    writeln!(out, "}}")
}

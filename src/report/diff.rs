//! Writes the differences between two archives as text: one line for each difference, and a summary line.

use std::io::{self, Write};

use veritar_core::{ArchiveCondition, escaped};
use veritar_verify::{ComparedMember, ContentSummary, Difference, DifferenceCounts, Differences, Owner, Property};

use crate::listing::{permissions, rfc3339};
use crate::prose::TextWriter;

/// Two archives, listings or receipts that were compared.
#[derive(Debug)]
pub struct ComparedSides<'a> {
    /// The name of the old side.
    pub old: &'a str,
    /// The name of the new side.
    pub new: &'a str,
    /// The results of the comparison.
    pub compared: Compared<'a>,
    /// Whether an archive did not pass, so that the sides cannot count as the same.
    pub has_errors: bool,
    /// The worst condition of the archives.
    pub condition: ArchiveCondition,
}

/// The level at which two sides were compared, with the results.
#[derive(Debug)]
pub enum Compared<'a> {
    /// The sides were compared member by member.
    Members(&'a Differences),
    /// Only the summaries of the old and the new content were compared, because a receipt does not list the members.
    Content(ContentSummary, ContentSummary),
}

/// The result of a comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiffResult {
    /// Nothing differs.
    Same,
    /// Something differs.
    Different,
    /// No difference was found, but not everything could be compared.
    Undecided,
}

impl DiffResult {
    /// The name used in every output.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Same => "same",
            Self::Different => "different",
            Self::Undecided => "undecided",
        }
    }
}

impl ComparedSides<'_> {
    /// Returns the overall result. The sides only count as the same if everything could be compared.
    pub fn result(&self) -> DiffResult {
        if !self.compared.is_same() {
            DiffResult::Different
        } else if self.compared.is_conclusive() && !self.has_errors {
            DiffResult::Same
        } else {
            DiffResult::Undecided
        }
    }
}

impl Compared<'_> {
    /// Whether no difference was found.
    fn is_same(&self) -> bool {
        match self {
            Self::Members(differences) => differences.counts().is_same(),
            Self::Content(old, new) => old == new,
        }
    }

    /// Whether the comparison is enough to call the sides the same. It is not enough if some members could not be
    /// compared, or if no member was found on both sides.
    fn is_conclusive(&self) -> bool {
        match self {
            Self::Members(differences) => {
                let counts = differences.counts();
                counts.undecided == 0 && counts.unknown == 0 && counts.same > 0
            }
            Self::Content(..) => true,
        }
    }
}

/// Writes the differences and the result.
///
/// # Errors
/// The output could not be written.
pub fn write_diff(out: &mut dyn TextWriter, sides: &ComparedSides<'_>) -> io::Result<()> {
    if let Compared::Members(differences) = &sides.compared {
        differences.iter().try_for_each(|difference| write_difference(out, &difference))?;
        for unknown in differences.unknown() {
            if let Difference::Added(member) | Difference::Removed(member) = unknown {
                writeln!(out, "unknown  {}", shown_path(&member))?;
            }
        }
    }

    let result = sides.result();
    let mut summary = Vec::new();
    match &sides.compared {
        Compared::Members(differences) => write_member_counts(&mut summary, differences.counts(), result)?,
        Compared::Content(old, new) => write_content_comparison(&mut summary, old, new)?,
    }
    if sides.condition != ArchiveCondition::Intact {
        write!(summary, "; an archive {}, so there may be more differences", sides.condition.predicate())?;
    }
    out.prose(&format!("{}: ", result.as_str()), &String::from_utf8_lossy(&summary))
}

/// Writes the counts of the summary line, such as `2 added, 1 changed, 40 unchanged`.
fn write_member_counts(out: &mut dyn Write, counts: &DifferenceCounts, result: DiffResult) -> io::Result<()> {
    let DifferenceCounts { added, removed, moved, changed, same, undecided, only_listed, unknown } = *counts;
    let labelled_counts = [
        (added, "added"),
        (removed, "removed"),
        (moved, "moved"),
        (changed, "changed"),
        (unknown, "unknown (not read on one side)"),
        (undecided.saturating_sub(only_listed), "without a digest to compare (list with --hash sha256)"),
        (only_listed, "listed as unchanged by the incremental archive"),
    ];
    for (count, label) in labelled_counts {
        if count > 0 {
            write!(out, "{count} {label}, ")?;
        }
    }

    match result {
        DiffResult::Same if same == 1 => write!(out, "1 member"),
        DiffResult::Same => write!(out, "{same} members"),
        DiffResult::Undecided if same == 0 && undecided == 0 && unknown == 0 => write!(out, "no members to compare"),
        _ => write!(out, "{same} unchanged"),
    }
}

fn write_content_comparison(out: &mut dyn Write, old: &ContentSummary, new: &ContentSummary) -> io::Result<()> {
    if old == new {
        write!(out, "{} members with the same content; owners, modes and times were not compared", new.members)
    } else {
        write!(
            out,
            "{} and {} members; a receipt does not list them, so compare the archives to see what differs",
            old.members, new.members
        )
    }
}

fn shown_path(member: &ComparedMember<'_>) -> String {
    match &*member.path {
        b"" => ".".to_owned(),
        path => escaped(path).to_string(),
    }
}

fn write_difference(out: &mut dyn Write, difference: &Difference<'_>) -> io::Result<()> {
    match difference {
        Difference::Added(new) => writeln!(out, "added    {}", shown_path(new)),
        Difference::Removed(old) => writeln!(out, "removed  {}", shown_path(old)),
        Difference::Moved(old, new, properties) => {
            write!(out, "moved    {} -> {}", shown_path(old), shown_path(new))?;
            write_properties(out, old, new, properties)
        }
        Difference::Changed(old, new, properties) => {
            write!(out, "changed  {}", shown_path(new))?;
            write_properties(out, old, new, properties)
        }
    }
}

/// Writes the properties that differ with their old and new values, and ends the line.
pub(crate) fn write_properties(
    out: &mut dyn Write,
    old: &ComparedMember<'_>,
    new: &ComparedMember<'_>,
    properties: &[Property],
) -> io::Result<()> {
    for (index, property) in properties.iter().enumerate() {
        write!(out, "{}{}", if index == 0 { ": " } else { ", " }, property.as_str())?;
        let value = |member: &ComparedMember<'_>| match property {
            Property::Content | Property::Attributes => None,
            Property::Kind => Some(member.kind.as_str().to_owned()),
            Property::Size => Some(member.size.to_string()),
            Property::Target => Some(escaped(&member.target).to_string()),
            Property::Mode => Some(permissions(member.mode)),
            Property::Owner => Some(owner(&member.owner)),
            Property::Mtime => Some(rfc3339(member.mtime)),
        };
        if let (Some(old), Some(new)) = (value(old), value(new)) {
            write!(out, " {old} -> {new}")?;
        }
    }
    writeln!(out)
}

/// Formats an owner with both names and numeric IDs, because either may be what differs.
fn owner(owner: &Owner<'_>) -> String {
    let name_and_id = |name: &[u8], id: u64| {
        if name.is_empty() { id.to_string() } else { format!("{}({id})", escaped(name)) }
    };
    format!("{}/{}", name_and_id(&owner.uname, owner.uid), name_and_id(&owner.gname, owner.gid))
}

//! Writes the comparison of a directory with its backup as text: what was compared, the problems, and a summary line.

use std::io::{self, Write};

use veritar_core::{EntryKind, counted, counted_as, escaped};
use veritar_verify::{
    AbsentFiles, Alignment, BackupStart, DirectoryCounts, DirectoryDiff, FileDifference, FileState, Property,
    StartSource,
};

use crate::diff::write_properties;
use crate::prose::TextWriter;

/// A directory that was compared with an archive or listing.
#[derive(Debug)]
pub struct ComparedDirectory<'a> {
    /// The name of the archive or listing.
    pub archive: &'a str,
    /// The name of the directory.
    pub directory: &'a str,
    /// The results of the comparison.
    pub diff: &'a DirectoryDiff,
    /// Whether the archive is damaged or failed another check.
    pub is_damaged: bool,
}

/// Says whether a backup contains everything that it should.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Completeness {
    /// The archive has every file that was in the directory when the backup began.
    Complete,
    /// A file from before the backup is missing or different, or a copy lacks a member.
    Incomplete,
    /// No fault was proved, but there may be one.
    Undecided,
}

impl Completeness {
    /// Returns the name that all outputs use.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Complete => "complete",
            Self::Incomplete => "incomplete",
            Self::Undecided => "undecided",
        }
    }
}

impl ComparedDirectory<'_> {
    /// Returns the overall result.
    pub fn result(&self) -> Completeness {
        let counts = self.diff.counts();
        if counts.has_faults() {
            Completeness::Incomplete
        } else if counts.is_conclusive() && !self.is_damaged {
            Completeness::Complete
        } else {
            Completeness::Undecided
        }
    }
}

/// Writes the problems and the result. Newer files and differences in metadata are only counted.
///
/// # Errors
/// The output could not be written.
pub fn write_directory_diff(out: &mut dyn TextWriter, compared: &ComparedDirectory<'_>) -> io::Result<()> {
    let diff = compared.diff;
    out.prose(&label("compared"), &alignment(compared.directory, &diff.alignment))?;
    out.prose(&label("started"), &start(&diff.start))?;

    let mut metadata: Vec<Property> = Vec::new();
    for difference in diff.iter() {
        match difference.state {
            FileState::Metadata => {
                let is_new = |property: &Property| !metadata.contains(property);
                let new: Vec<Property> = difference.properties.into_iter().filter(is_new).collect();
                metadata.extend(new);
            }
            FileState::Newer => {}
            _ if difference.is_in_absent_directory => {}
            _ => write_difference(out, &difference)?,
        }
    }

    for note in notes(compared, &metadata) {
        out.prose(&label("note"), &note)?;
    }
    out.prose(&format!("{}: ", compared.result().as_str()), &summary(diff.counts()))
}

fn label(word: &str) -> String {
    format!("{word:<11}")
}

fn alignment(directory: &str, Alignment { prefix, subdirectory }: &Alignment) -> String {
    let directory = escaped(directory.as_bytes()).to_string();
    if !prefix.is_empty() {
        format!("{directory} with {}/ in the archive", escaped(prefix))
    } else if !subdirectory.is_empty() {
        format!("{directory} with the archive, which has only its subdirectory {}/", escaped(subdirectory))
    } else {
        format!("{directory} with the top level of the archive")
    }
}

fn start(start: &BackupStart) -> String {
    let (earliest, latest) = (start.range.earliest, start.range.latest);
    let is_exact = latest.duration_since(earliest) <= jiff::SignedDuration::from_secs(1);
    let in_seconds = |time: jiff::Timestamp| time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string();
    let time = match start.source {
        // The range of a receipt ends at its time, and the range of a name begins there.
        StartSource::Receipt if is_exact => in_seconds(latest),
        _ if is_exact => in_seconds(earliest),
        _ => format!("between {} and {}", in_seconds(earliest), in_seconds(latest)),
    };
    let source = match start.source {
        StartSource::Given => "--since",
        StartSource::Receipt => "the receipt",
        StartSource::Name => "the file name",
        StartSource::Modified => "the modification time of the archive",
        StartSource::Members => "the modification times of the members",
    };
    let rejection = if start.is_name_rejected { "; the time in the file name does not fit the archive" } else { "" };
    format!("{time}, according to {source}{rejection}")
}

fn write_difference(out: &mut dyn Write, difference: &FileDifference<'_>) -> io::Result<()> {
    let path =
        if difference.file.path.is_empty() { ".".to_owned() } else { escaped(&difference.file.path).to_string() };
    write!(out, "{}{path}", label(difference.state.as_str()))?;

    if let Some(reason) = difference.reason {
        return writeln!(out, ": {reason}");
    }
    if difference.state == FileState::Lost {
        let slash = if difference.file.kind == EntryKind::Directory { "/" } else { "" };
        return writeln!(out, "{slash}: only in the archive");
    }
    if let Some(member) = &difference.member {
        return write_properties(out, member, &difference.file, &difference.properties);
    }
    match (difference.state, difference.files) {
        (FileState::Missing, None) => writeln!(out),
        (FileState::Missing, Some(files)) => writeln!(out, "/: {}", directory_with(files.missing, &files)),
        (_, None) => writeln!(out, ": not in the archive"),
        (_, Some(files)) => writeln!(out, "/: {}, not in the archive", directory_with(files.uncertain, &files)),
    }
}

/// Describes a directory that the archive lacks. `in_same_state` of its files have the state of the directory.
fn directory_with(in_same_state: u64, files: &AbsentFiles) -> String {
    let total = files.missing + files.uncertain + files.newer;
    let text = format!("directory with {}", counted(total, "file"));
    let others = [(total - in_same_state - files.newer, "uncertain"), (files.newer, "newer")];
    let others = counts_in_words(&others);
    if others.is_empty() { text } else { format!("{text} ({})", others.join(", ")) }
}

fn notes(compared: &ComparedDirectory<'_>, metadata: &[Property]) -> Vec<String> {
    let counts = compared.diff.counts();
    let mut notes = Vec::new();
    if counts.metadata > 0 {
        let subject = counted_as(counts.metadata, "member differs", "members differ");
        let properties: Vec<&str> = metadata.iter().map(|property| property.as_str()).collect();
        notes.push(format!("{subject} only in metadata ({}); `--format json` has the details", properties.join(", ")));
    }
    if counts.has_uncertain() {
        let range = compared.diff.start.range;
        let is_vague = range.latest.duration_since(range.earliest) > jiff::SignedDuration::from_secs(1);
        let step = if is_vague { "give the exact start with --since" } else { "compare again after the next backup" };
        notes.push(format!(
            "what is uncertain was either left out, or changed or moved after the backup began; check what the backup \
             excludes, or {step}"
        ));
    }

    let is_nothing_compared =
        counts.same == 0 && counts.unchecked == 0 && !counts.has_faults() && !counts.has_uncertain();
    if is_nothing_compared && counts.newer > 0 {
        let note = "every file is newer than the backup; if the directory is a copy, compare it with `--since now`";
        notes.push(note.to_owned());
    } else if is_nothing_compared {
        notes.push("there are no files to compare; check the directory and the patterns".to_owned());
    }
    if compared.is_damaged {
        notes.push("the archive did not pass its checks, so do not rely on it; see the messages above".to_owned());
    }
    notes
}

/// Formats the counts, such as `2 files missing, 1 different, 3 newer, 40 same`.
fn summary(counts: &DirectoryCounts) -> String {
    let mut parts = Vec::new();
    parts.extend(files_and_directories(counts.missing, counts.missing_directories, "missing"));
    parts.extend(counts_in_words(&[(counts.different, "different"), (counts.lost, "lost")]));
    parts.extend(files_and_directories(counts.uncertain, counts.uncertain_directories, "uncertain"));
    parts.extend(counts_in_words(&[
        (counts.unchecked, "unchecked"),
        (counts.newer, "newer"),
        (counts.deleted, "deleted"),
    ]));
    parts.push(format!("{} same", counts.same));
    parts.join(", ")
}

fn files_and_directories(files: u64, directories: u64, state: &str) -> Option<String> {
    let counted_directories = counted_as(directories, "directory", "directories");
    match (files, directories) {
        (0, 0) => None,
        (_, 0) => Some(format!("{files} {state}")),
        (0, _) => Some(format!("{counted_directories} {state}")),
        _ => Some(format!("{} and {counted_directories} {state}", counted(files, "file"))),
    }
}

/// Formats each count that is not 0 with its word.
fn counts_in_words(counts: &[(u64, &str)]) -> Vec<String> {
    counts.iter().filter(|(count, _)| *count > 0).map(|(count, word)| format!("{count} {word}")).collect()
}

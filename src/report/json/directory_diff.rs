//! Writes the comparison of a directory with its backup as a JSON document.

use std::io::{self, Write};

use schemars::JsonSchema;
use serde::{Serialize, Serializer};
use veritar_history::document::{TextOrBytes, Tool};
use veritar_verify::{AbsentFiles, DirectoryCounts, DirectoryDiff, FileDifference};

use super::JsonLayout;
use super::member::MemberObject;
use crate::directory_diff::ComparedDirectory;

/// The comparison of a directory with an archive or listing.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct DirectoryDiffDocument<'a> {
    schema: u32,
    tool: Tool,
    /// `complete`, `incomplete`, or `undecided` if no fault was proved, but there may be one.
    result: &'static str,
    /// Whether the archive is damaged or failed another check.
    damaged: bool,
    /// The name of the archive or listing.
    archive: &'a str,
    /// The name of the directory.
    directory: &'a str,
    /// The directory inside the archive that was compared. It is empty for the top level.
    prefix: TextOrBytes<'a>,
    /// The subdirectory that the top level of the archive corresponds to. It is empty unless `directory` is a parent of
    /// what was archived.
    subdirectory: TextOrBytes<'a>,
    start: StartObject,
    counts: CountsObject,
    /// The files and directories that are not the same as their members, sorted by path. Deleted files are only
    /// counted.
    #[schemars(with = "Vec<DifferenceObject<'static>>")]
    #[serde(serialize_with = "differences")]
    differences: &'a DirectoryDiff,
}

/// The range of times in which the backup began, in RFC 3339 format.
#[derive(Debug, Serialize, JsonSchema)]
struct StartObject {
    earliest: String,
    latest: String,
    /// `since`, `receipt`, `name`, `mtime`, or `members` if only the modification times of the members are known.
    source: &'static str,
}

/// The number of files in each state. Links, pipes and devices count as files.
#[derive(Debug, Serialize, JsonSchema)]
struct CountsObject {
    missing: u64,
    /// Missing directories, without those inside other missing directories.
    missing_directories: u64,
    different: u64,
    /// Files and empty directories that only the archive has, with `--since now`.
    lost: u64,
    uncertain: u64,
    /// Uncertain directories, without those inside other directories that the archive lacks.
    uncertain_directories: u64,
    /// Files and directories that could not be compared.
    unchecked: u64,
    newer: u64,
    /// Files that only the archive has, without `--since now`.
    deleted: u64,
    /// Files that the archive has with the same content.
    same: u64,
    /// Files and directories that differ only in metadata. The files are also counted in `same`.
    metadata: u64,
}

#[derive(Debug, Serialize, JsonSchema)]
struct DifferenceObject<'a> {
    /// `missing`, `different`, `lost`, `uncertain`, `unchecked`, `newer` or `metadata`.
    state: &'static str,
    /// The file or directory on the disk, or the member if it is lost. Its path is relative to the compared directory.
    file: MemberObject<'a>,
    /// The member at the corresponding path. Absent if there is none, and in the state `unchecked`.
    #[serde(skip_serializing_if = "Option::is_none")]
    member: Option<MemberObject<'a>>,
    /// The properties that are known to differ between `file` and `member`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    properties: Vec<&'static str>,
    /// The number of files below a directory that the archive lacks. Each of them is also listed.
    #[serde(skip_serializing_if = "Option::is_none")]
    files: Option<AbsentFilesObject>,
    /// The reason for the state `unchecked`.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<&'a str>,
}

#[derive(Debug, Serialize, JsonSchema)]
struct AbsentFilesObject {
    missing: u64,
    uncertain: u64,
    newer: u64,
}

/// Writes the document.
///
/// # Errors
/// The output could not be written.
pub fn write_directory_diff_document(
    out: &mut dyn Write,
    compared: &ComparedDirectory<'_>,
    layout: JsonLayout,
) -> io::Result<()> {
    let diff = compared.diff;
    let document = DirectoryDiffDocument {
        schema: 1,
        tool: Tool::default(),
        result: compared.result().as_str(),
        damaged: compared.is_damaged,
        archive: compared.archive,
        directory: compared.directory,
        prefix: TextOrBytes::of(&diff.alignment.prefix),
        subdirectory: TextOrBytes::of(&diff.alignment.subdirectory),
        start: StartObject {
            earliest: diff.start.range.earliest.to_string(),
            latest: diff.start.range.latest.to_string(),
            source: diff.start.source.as_str(),
        },
        counts: CountsObject::of(diff.counts()),
        differences: diff,
    };
    layout.write(out, &document)
}

impl CountsObject {
    fn of(counts: &DirectoryCounts) -> Self {
        Self {
            missing: counts.missing,
            missing_directories: counts.missing_directories,
            different: counts.different,
            lost: counts.lost,
            uncertain: counts.uncertain,
            uncertain_directories: counts.uncertain_directories,
            unchecked: counts.unchecked,
            newer: counts.newer,
            deleted: counts.deleted,
            same: counts.same,
            metadata: counts.metadata,
        }
    }
}

/// Serializes the differences one at a time instead of collecting them first, because there can be millions.
fn differences<S: Serializer>(diff: &&DirectoryDiff, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(diff.iter().map(SerializedDifference))
}

struct SerializedDifference<'a>(FileDifference<'a>);

impl Serialize for SerializedDifference<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let difference = &self.0;
        let files_object = |AbsentFiles { missing, uncertain, newer }| AbsentFilesObject { missing, uncertain, newer };
        let object = DifferenceObject {
            state: difference.state.as_str(),
            file: MemberObject::of(&difference.file),
            member: difference.member.as_ref().map(MemberObject::of),
            properties: difference.properties.iter().map(|property| property.as_str()).collect(),
            files: difference.files.map(files_object),
            reason: difference.reason,
        };
        object.serialize(serializer)
    }
}

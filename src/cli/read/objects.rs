//! Reads the objects of a cluster in place of the members, for the option `--objects`.

use std::sync::Arc;

use veritar_core::{ArchiveCondition, SecretProvider};
use veritar_io::ArchivePath;
use veritar_verify::{
    Archive, ClusterObjects, ObjectQuery, ObjectUse, ReadOptions, Reliance, SeverityOverrides, read_objects,
};

use super::inspect::{self, ArchiveCount, Unreported};
use super::member_source::SourceKind;
use crate::cli::terminal::exit::{CliError, Exit};

/// Reads the objects in `archive`, or in the archive at the path `inside` it.
pub(crate) fn read(
    archive: Archive,
    query: &ObjectQuery,
    inside: &[Vec<u8>],
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Unreported<ClusterObjects>, CliError> {
    inspect::read_with(archive, Reliance::Content, inside, options, secrets, |archive, secrets| {
        Ok(read_objects(archive, query, options, secrets)?)
    })
}

/// Returns the query for the objects that `patterns` select, with the tables in the archive `metadata`. If those cannot
/// be used, the reasons have been reported, and the exit code is returned instead.
pub(crate) fn query_to_fetch(
    patterns: &[Vec<u8>],
    metadata: Option<&ArchivePath>,
    severities: &SeverityOverrides,
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Result<ObjectQuery, Exit>, CliError> {
    let query = ObjectQuery::new(patterns, ObjectUse::Fetch);
    let Some(path) = metadata else { return Ok(Ok(query)) };
    if path.is_standard_input() {
        return Err(CliError::Usage("--metadata takes a file or a URL".to_owned()));
    }

    let options = ReadOptions { progress: Arc::default(), ..options.clone() };
    let tables = read(Archive::of(path), &ObjectQuery::new(&["registry/*"], ObjectUse::Fetch), &[], &options, secrets)?;
    Ok(match tables.report(ArchiveCount::Several, severities)?.result() {
        (ArchiveCondition::Intact | ArchiveCondition::PossiblyDamaged, Some(tables)) => {
            Ok(ObjectQuery { metadata: Some(Arc::new(tables)), ..query })
        }
        (condition, _) => Err(Exit::from(condition).worse(Exit::Inconclusive)),
    })
}

/// Fails unless the file at `path` is an archive. Anything else cannot show that the content of an object has changed.
pub(crate) fn require_archive(path: &ArchivePath, kind: SourceKind) -> Result<(), CliError> {
    let kind = match kind {
        SourceKind::Archive => return Ok(()),
        SourceKind::Listing => "listing",
        SourceKind::Json => "receipt or report",
    };
    Err(CliError::Usage(format!("{path} is a saved {kind}, which has no objects; give --objects the archive itself")))
}

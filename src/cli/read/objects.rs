//! Reads the objects of a cluster in place of the members, for the option `--objects`.

use std::ffi::OsString;
use std::sync::Arc;

use veritar_core::{ArchiveCondition, ClusterStore, SecretProvider, normalized};
use veritar_io::ArchivePath;
use veritar_verify::{
    Archive, ClusterObjects, ObjectQuery, ObjectUse, ReadOptions, Reliance, SeverityOverrides, read_objects,
};

use super::inspect::{self, ArchiveCount, Unreported};
use super::member_source::SourceKind;
use crate::cli::terminal::exit::{CliError, Exit};

/// Returns what a `typed` pattern needs in front of it to match paths of objects. People write a key as etcd spells it,
/// such as `/registry/secrets/a`, and an image as `shop/web:2.1`.
pub(crate) fn missing_prefix(typed: &[u8]) -> &'static str {
    let path = normalized(typed);
    match ClusterStore::of_path(&path) {
        Some(ClusterStore::Registry) | None if typed.starts_with(b"/") => "etcd",
        None if path.contains(&b'/') && !path.starts_with(b"*") && !path.starts_with(b"{") => "**/",
        _ => "",
    }
}

/// Adds the [`missing_prefix`] to each of `patterns`.
pub(crate) fn complete(patterns: &mut [OsString]) {
    for pattern in patterns {
        *pattern = OsString::from_iter([missing_prefix(pattern.as_encoded_bytes()).as_ref(), pattern.as_os_str()]);
    }
}

/// Like [`complete`], for patterns that are text.
pub(crate) fn complete_texts(patterns: &mut [String]) {
    for pattern in patterns {
        pattern.insert_str(0, missing_prefix(pattern.as_bytes()));
    }
}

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
    patterns: &[impl AsRef<[u8]>],
    metadata: Option<&ArchivePath>,
    severities: &SeverityOverrides,
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Result<ObjectQuery, Exit>, CliError> {
    let query = ObjectQuery::new(patterns, ObjectUse::Fetch, severities);
    let Some(path) = metadata else { return Ok(Ok(query)) };
    if path.is_standard_input() {
        return Err(CliError::Usage("--metadata takes a file or a URL".to_owned()));
    }

    let options = ReadOptions { progress: Arc::default(), ..options.clone() };
    let tags = ObjectQuery { stores: vec![ClusterStore::Registry], ..query.clone() };
    let tables = read(Archive::of(path), &tags, &[], &options, secrets)?;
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

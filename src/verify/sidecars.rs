//! Adds the sidecar files of an archive to its verification.
//!
//! Sidecar files are separate files that belong to an archive: its receipt, checksums and signatures, the manifest and
//! other parts of a backup, or the log of a database.
//!
//! The rules can ask for such a file, and then check it with *probes*, which are parsers for one kind of content.

use std::collections::HashSet;
use std::io::{self, Read as _};
use std::sync::Arc;

use veritar_archive::SingleFile;
use veritar_core::code::{self, Code};
use veritar_core::{Entry, EntryKind, Finding, Location};
use veritar_io::{ArchivePath, CHUNK_BYTES};
use veritar_probe::{Evidence, ProbeInput, fully_checked_file};
use veritar_rule::RuleEvaluator;

use crate::archive::Archive;
use crate::backup_manifest::{BackupManifest, sibling_names_without_signatures};
use crate::compare::{Record, other_algorithms};
use crate::content::ContentCheck;
use crate::digest::{ArchiveHasher, hash_source};
use crate::error::Error;
use crate::options::{ReadOptions, VerifyOptions};
use crate::records;
use crate::settle::ComparedRecords;

/// Maximum size of a `backup_manifest`. A database cluster with a million files has 200 MiB.
const MANIFEST_BYTES: u64 = 1 << 30;

/// The file name suffix, finding code and message for each kind of SQLite log that holds changes to a database.
const LOGS: [(&str, &Code, &str); 2] = [
    (
        "-journal",
        &code::SQLITE_JOURNAL,
        "the database was copied during a transaction; restore it together with the -journal file next to it",
    ),
    (
        "-wal",
        &code::SQLITE_LOG,
        "the latest changes are in the -wal file next to the database; restore both files together",
    ),
];

impl Archive {
    /// Adds the records and the manifest from the sidecar files of the archive. A manifest that is already set is kept.
    pub(crate) fn with_sidecars(self, options: &ReadOptions) -> Result<Self, Error> {
        let Some(path) = &self.location else { return Ok(self) };
        let manifest = match self.manifest {
            Some(_) => None,
            None => read_manifest(path).map_err(|error| Error::Input { archive: path.name(), error })?,
        };

        let archive = self.with_records(options);
        Ok(if manifest.is_some() { archive.with_manifest(manifest) } else { archive })
    }

    /// Adds the digests and signatures from the sidecar files of the archive.
    pub(crate) fn with_records(self, options: &ReadOptions) -> Self {
        let found = match (&self.split, &self.location) {
            (Some(split), _) => split.records(&options.trust.certificates, &self.lists),
            (None, Some(path)) => records::sidecar_records(path, &options.trust.certificates, &self.lists),
            (None, None) => Vec::new(),
        };
        self.compared_with(found)
    }

    /// Compares each volume with the digests in its own sidecar files. A volume that has any is read for this purpose.
    pub(crate) fn compare_volumes(&self, options: &ReadOptions) -> Result<ComparedRecords, Error> {
        let mut all = ComparedRecords::default();
        for path in self.volume_locations.iter().filter(|path| path.can_be_read_again()) {
            let mut records = records::sidecar_records(path, &[], &self.lists);
            // A list may well have only the joined archive.
            records.retain(|record| self.split.is_none() || record.has_record() || !record.may_be_outdated());
            let compared = compare_file(path, &records, options.threads)?;
            all.comparisons.extend(compared.comparisons);
            for finding in compared.findings {
                all.findings.push(Finding { message: format!("volume {path}: {}", finding.message), ..finding });
            }
        }
        Ok(all)
    }
}

/// Reads the file at `path`, and compares it with the digests in `records`. Without records, nothing is read.
pub(crate) fn compare_file(path: &ArchivePath, records: &[Record], threads: usize) -> Result<ComparedRecords, Error> {
    let Some(hashes) = records.iter().map(Record::hashes).reduce(|all, more| all | more) else {
        return Ok(ComparedRecords::default());
    };
    let (source, _) = Archive::of_file(path).open()?;
    let hasher = ArchiveHasher::new(hashes, Vec::new()).with_checksums(other_algorithms(records));
    let (mut source, digests) = hash_source(source, hasher, threads);
    let input_error = |error| Error::Input { archive: path.name(), error };
    while source.take(CHUNK_BYTES).map_err(input_error)?.is_some() {}
    source.check_unchanged().map_err(input_error)?;
    Ok(ComparedRecords::new(records, &digests))
}

/// Reads the `backup_manifest` of an archive that `pg_basebackup --format tar` wrote.
fn read_manifest(archive: &ArchivePath) -> io::Result<Option<BackupManifest>> {
    let name = archive.file_name().unwrap_or_default();
    if let Some(path) = records::manifest_path(archive)
        && let Some((_, json)) = path.read_if_exists(MANIFEST_BYTES)?
    {
        return Ok(BackupManifest::new(path.name(), name, json, &sibling_names_without_signatures(archive)?));
    }
    // A user who may not list the directory can still verify the archive.
    Ok(BackupManifest::absent(name, || sibling_names_without_signatures(archive).ok()))
}

/// A sidecar file that the rules ask for.
struct WantedFile {
    /// The name of the file in the directory of the archive.
    name: String,
    /// The member path by which the rules know the file.
    path: Vec<u8>,
}

fn wanted_files(evaluator: &mut RuleEvaluator, archive: &ArchivePath, is_complete: bool) -> Vec<WantedFile> {
    let wanted = evaluator.sidecar_patterns(is_complete);
    // If the rules ask by pattern instead of by exact name, the directory must be listed.
    let Some(paths) = wanted.names() else {
        let mut names = archive.sibling_names().unwrap_or_default();
        names.retain(|name| wanted.contains(name.as_bytes()));
        return names.into_iter().map(|name| WantedFile { path: name.clone().into_bytes(), name }).collect();
    };

    // A database file such as `shop.db` is presented to the rules as an archive with one member, under a fixed path.
    // The rules ask for its log by that path plus `-wal`. Replacing the fixed path with the real file name gives
    // `shop.db-wal`.
    let archive_name = archive.file_name().unwrap_or_default();
    let only_top_level_name = evaluator.only_top_level_name();
    let file_name = |path: &[u8]| match only_top_level_name.and_then(|member| path.strip_prefix(member)) {
        Some(suffix) if LOGS.iter().any(|(log_suffix, ..)| log_suffix.as_bytes() == suffix) => {
            format!("{archive_name}{}", String::from_utf8_lossy(suffix))
        }
        _ => String::from_utf8_lossy(path).into_owned(),
    };
    paths.into_iter().map(|path| WantedFile { name: file_name(path), path: path.to_vec() }).collect()
}

/// The result of reading the sidecar files that the rules ask for.
pub(crate) struct SidecarResults {
    pub(crate) findings: Vec<Finding>,
    /// The member paths by which the rules know the files.
    pub(crate) paths: HashSet<Vec<u8>>,
    /// Whether there is a write-ahead log whose changes could not be read.
    pub(crate) has_unread_log: bool,
}

/// Passes the sidecar files of `archive` to the rules, as if they were members. `is_complete` says whether the
/// archive was read to its end.
pub(crate) fn add_members(
    evaluator: &mut RuleEvaluator,
    content_check: &mut ContentCheck<'_>,
    archive: &ArchivePath,
    is_complete: bool,
    options: &VerifyOptions,
) -> io::Result<SidecarResults> {
    let mut findings = Vec::new();
    let mut paths = HashSet::new();
    let mut has_unread_log = false;
    for WantedFile { name, path } in wanted_files(evaluator, archive, is_complete) {
        let Some(file) = archive.with_file_name(&name) else { continue };
        if !file.exists() || !file.can_be_read_again() {
            continue;
        }
        let size = file.bytes().unwrap_or_default();
        let mut content = file.reader()?;

        evaluator.sidecar_entry(&Entry { size, stored_size: size, ..Entry::new(&path, EntryKind::File) });
        let requests = evaluator.take_probe_requests();
        let limits = &options.read.limits;
        let mut probes = Vec::new();
        for request in &requests {
            let spec = request.spec();
            let input = ProbeInput { path: &path, size, settings: &spec.settings, limits, restore_time: None };
            probes.push((spec.kind.start)(&input));
        }
        // The probe of a rule reads a log together with its database. Any other file is checked like a member.
        let log = LOGS.iter().find(|(suffix, ..)| name.ends_with(suffix));
        let has_sqlite_probe =
            requests.iter().any(|request| fully_checked_file(request.spec().kind) == Some(SingleFile::Sqlite));
        let is_probed_log = log.is_some() && has_sqlite_probe;
        if !is_probed_log && options.judged_content.matches(&path) {
            content_check.begin(&path, size);
        }

        content_check.begin_probes(&path, size, &requests);

        let mut buffer = vec![0; CHUNK_BYTES];
        loop {
            let count = content.read(&mut buffer)?;
            let bytes = buffer.get(..count).unwrap_or_default();
            if bytes.is_empty() {
                break;
            }
            for probe in &mut probes {
                probe.update(bytes);
            }
            content_check.data(bytes);
        }

        if let Some(content) = content_check.end(true).and_then(|result| result.content) {
            evaluator.add_content_result(&path, 0, evaluator.claims(), content);
        }
        let mut results: Vec<_> = requests.into_iter().zip(probes.into_iter().map(|probe| probe.finish())).collect();
        content_check.end_probes(&mut results);
        for (request, result) in results {
            let result = Arc::new(result);
            let has_changes = result.evidence.iter().any(|evidence| matches!(evidence, Evidence::DatabasePart(_)));
            let is_non_empty_log = size > 0 && name.ends_with("-wal");
            has_unread_log |= is_non_empty_log && !has_changes;
            if has_changes && let Some((_, code, message)) = log {
                findings.push(Finding::new(code, Location::whole(), *message));
            }
            evaluator.add_probe_result(&request, &path, 0, &result);
        }
        paths.insert(path);
    }
    Ok(SidecarResults { findings, paths, has_unread_log })
}

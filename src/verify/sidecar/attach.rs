//! Adds the sidecar files of an archive to its verification.
//!
//! Sidecar files are separate files that belong to an archive: its receipt, checksums and signatures, the manifest and
//! other parts of a backup, or the log of a database.

use std::io;

use veritar_core::{KnownSecrets, Limits};
use veritar_envelope::LayerOptions;
use veritar_io::{ArchivePath, CHUNK_BYTES};

use crate::archive::Archive;
use crate::compare::{Record, other_algorithms};
use crate::digest::{ArchiveHasher, hash_source};
use crate::error::Error;
use crate::options::ReadOptions;
use crate::read::settle::ComparedRecords;
use crate::records;
use crate::sidecar::ambiguous_checksums::ChecksumPass;
use crate::sidecar::backup_manifest::{BackupManifest, sibling_names_without_signatures};

/// Maximum size of a `backup_manifest`. A database cluster with a million files has 200 MiB.
const MANIFEST_BYTES: u64 = 1 << 30;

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
            all.unreadable = all.unreadable.or(compared.unreadable);
            for finding in compared.findings {
                let mut finding = finding;
                finding.message = format!("volume {path}: {}", finding.message);
                all.findings.push(finding);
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
    let options = LayerOptions::within(&Limits::default());
    let second_pass = ChecksumPass { archive: Archive::of_file(path), options, secrets: KnownSecrets::default() };
    Ok(ComparedRecords::new(records, &digests, Some(second_pass)))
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

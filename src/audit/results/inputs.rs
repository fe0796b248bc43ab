//! Computes the digests that decide whether a stored result is still valid.
//!
//! The *version* covers the archive and its sidecar files, and the *settings* cover the options of the run. A result is
//! reused only while both are unchanged. Sidecar files are those that belong to an archive, such as its checksum file.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use blake3::Hasher;
use veritar_history::{RequestedFiles, SeriesTable, SeriesTables};
use veritar_io::{ArchivePath, file_version, hash_absent_file, hash_file_times, hash_file_times_if_exists};
use veritar_verify::{
    FolderChecksums, HashAlgorithms, ReadOptions, RuleSelection, VerifyOptions, records_in_shared_lists,
    requested_files_version, sidecar_paths,
};

use super::{Results, encoding};

/// The directory in which the containers of a distributed audit job receive their secret files.
pub const JOB_FILES: &str = "/run/secrets/veritar";

/// The settings outside of [`VerifyOptions`] that a verdict depends on.
#[derive(Debug, Clone, Copy)]
pub struct ReadSettings<'a> {
    /// The path of the archive inside other archives, outermost first.
    pub inside: &'a [Vec<u8>],
    /// The patterns of files that are left out of directories.
    pub exclude: &'a [String],
    /// The files that hold passphrases.
    pub passphrase_files: &'a [PathBuf],
    /// The files that hold the keys with which locked Swarm backups are opened.
    pub unlock_key_files: &'a [PathBuf],
    /// The files that hold OpenPGP secret keys.
    pub secret_key_files: &'a [PathBuf],
    /// Whether the passphrase comes from a command, a credential or a file descriptor, and so may differ in each run.
    pub has_changing_secret: bool,
}

impl Results {
    /// Makes this run verify an archive again if its stored result says nothing about one of the `watched` files, or
    /// about what the table of its series asks for.
    #[must_use]
    pub fn expecting(self, watched: &[String], tables: &Arc<SeriesTables>) -> Self {
        Self { watched: watched.to_vec(), tables: Arc::clone(tables), ..self }
    }

    pub(super) fn version(&self, archive: &ArchivePath) -> io::Result<String> {
        let version = version(archive, &self.checksums)?;
        // The content of a directory depends on which files are excluded.
        if archive.is_directory() && !self.exclude.is_empty() {
            return Ok(format!("{version} without {:?}", self.exclude));
        }
        Ok(version)
    }

    pub(super) fn settings_for(&self, archive: &ArchivePath) -> String {
        match self.tables.of(&archive.name()).map(SeriesTable::verification_settings) {
            Some(stated) if !stated.is_empty() => {
                blake3::hash(format!("{} {stated}", self.settings).as_bytes()).to_string()
            }
            _ => self.settings.clone(),
        }
    }
}

/// Returns a digest that changes whenever the archive, its parts or its sidecar files change. It is the same on all
/// machines that share a directory.
///
/// The digest of an object in a store is computed from the listing, which may be older than the content that is read.
/// That is safe: if the object was replaced in between, the next run computes another digest and ignores the result.
pub(super) fn version(archive: &ArchivePath, checksums: &FolderChecksums) -> io::Result<String> {
    let mut hasher = Hasher::new();
    match archive {
        ArchivePath::StandardInput => return Err(io::ErrorKind::InvalidInput.into()),
        ArchivePath::File(path) => {
            let file = std::fs::metadata(path)?;
            let is_file_or_directory = file.is_file() || file.is_dir();
            if !is_file_or_directory {
                return Err(io::Error::other("results cannot be stored for a pipe or device"));
            }
            hash_file_times(&mut hasher, path, &file)?;
            for sidecar in sidecar_paths(archive, checksums) {
                match sidecar.file() {
                    Some(_) if archive.is_known_to_lack(&sidecar) => hash_absent_file(&mut hasher),
                    Some(file) => hash_file_times_if_exists(&mut hasher, file),
                    None => {}
                }
            }
        }
        ArchivePath::Object(directory) if directory.url.is_folder() => {
            for (path, object) in directory.below()? {
                hasher.update(format!("{path} {} ", encoding::object_info(object.info.as_ref())).as_bytes());
            }
        }
        ArchivePath::Object(object) => {
            let Some(info) = object.find() else { return Err(io::ErrorKind::NotFound.into()) };
            if info.version.is_none() && info.modified.is_none() {
                return Err(io::Error::other(
                    "the server does not report when the archive changes, so no result can be stored",
                ));
            }
            hasher.update(info.version_text().as_bytes());
            for sidecar in sidecar_paths(archive, checksums) {
                let info = if let ArchivePath::Object(sidecar) = sidecar { sidecar.find() } else { None };
                hasher.update(format!(" {}", encoding::object_info(info.as_ref())).as_bytes());
            }
        }
    }

    // A checksum list may cover several archives. Only its lines about this archive are hashed, so that adding another
    // archive to the list does not invalidate the result.
    for list in records_in_shared_lists(archive, checksums) {
        hasher.update(format!(" {}", encoding::checksum_record(list.digests(), list.unreadable_reason())).as_bytes());
        for checksum in list.other_checksums() {
            hasher.update(checksum);
        }
    }
    Ok(hasher.finalize().to_string())
}

/// Whether the patterns of the rules still find the same `files` next to `archive`.
pub(super) fn are_unchanged(files: &RequestedFiles, archive: &ArchivePath, known: &FolderChecksums) -> bool {
    requested_files_version(archive, &files.patterns, known).is_ok_and(|version| version == files.version)
}

/// Returns a digest of everything besides the archive that a verdict depends on.
///
/// Secrets contribute only the names and times of their files, because a digest of a passphrase would help to guess it.
pub(super) fn settings(options: &VerifyOptions, reading: &ReadSettings<'_>) -> String {
    let mut hasher = Hasher::new();
    // Lengths and counts are hashed as well, so that different settings cannot produce the same byte sequence.
    let mut add = |bytes: &[u8]| {
        hasher.update(&bytes.len().to_le_bytes()).update(bytes);
    };
    let mut add_all = |name: &str, values: &[&[u8]]| {
        add(format!("{name} {}", values.len()).as_bytes());
        for value in values {
            add(value);
        }
    };

    add_all("version", &[env!("CARGO_PKG_VERSION").as_bytes()]);
    let rule_sets = options.candidate_rules();
    add_all("rules", &rule_sets.iter().flat_map(|rules| rules.texts()).map(str::as_bytes).collect::<Vec<_>>());
    for added in rule_sets.iter().filter(|rules| rules.is_addition()) {
        add_all("added rules", &[added.id().as_bytes()]);
    }

    add_all("options", &encoding::verify_options(options).iter().map(String::as_bytes).collect::<Vec<_>>());
    add_all("certificates", &options.read.trust.certificates.iter().map(Vec::as_slice).collect::<Vec<_>>());
    add_all("inside", &reading.inside.iter().map(Vec::as_slice).collect::<Vec<_>>());
    for (name, paths) in [
        ("passphrases", reading.passphrase_files),
        ("unlock keys", reading.unlock_key_files),
        ("secret keys", reading.secret_key_files),
    ] {
        // The secret files in `JOB_FILES` are written anew whenever a container starts, so their times mean nothing.
        // Their names are used instead, because a job gives a secret a new name when its content changes.
        let version = |path: &PathBuf| {
            if path.starts_with(JOB_FILES) { path.to_string_lossy().into_owned() } else { file_version(path) }
        };
        let versions: Vec<String> = paths.iter().map(version).collect();
        add_all(name, &versions.iter().map(String::as_bytes).collect::<Vec<_>>());
    }
    hasher.finalize().to_string()
}

/// Returns a digest of the options that the list of an intact archive and its findings depend on.
pub(super) fn list_settings(options: &ReadOptions) -> String {
    // `diff` raises the limit for holes, and the other limit is about the memory of a command.
    let limits = options.limits.values().filter(|(name, _)| !["hole-bytes", "compared-bytes"].contains(name));
    let limits: String = limits.map(|(name, value)| format!(" {name}={value}")).collect();
    // The first release hashed its version. That text stays, because `LIST_FORMAT` alone says when lists are outdated.
    let text = format!("0.1.0 {}{limits}", options.trust.allow_unauthenticated);
    blake3::hash(text.as_bytes()).to_string()
}

/// Like [`settings`], but without the differences between `audit` and `show` that an intact archive does not reveal.
pub(super) fn overview_settings(options: &VerifyOptions, reading: &ReadSettings<'_>) -> String {
    let mut options = options.clone();
    (options.read.hashes, options.read.archive_hashes) = (HashAlgorithms::NONE, HashAlgorithms::NONE);
    options.read.blobs = true;
    if options.selection == RuleSelection::AutoOrLast && !options.rules.iter().any(|rules| rules.is_addition()) {
        options.rules.pop();
        options.selection = RuleSelection::Auto;
    }
    // The secrets that have opened an archive protect its overview, so it does not matter which files they are in.
    settings(&options, &ReadSettings { passphrase_files: &[], secret_key_files: &[], ..*reading })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_device_has_no_version() {
        assert!(version(&ArchivePath::File("/dev/null".into()), &FolderChecksums::default()).is_err());
    }
}

//! Finds the sidecar files that the rules ask for with `beside`, and has them checked like members.

use std::io;

use veritar_core::code::{self, Code};
use veritar_core::{Finding, Location, SecretProvider};
use veritar_history::RequestedFiles;
use veritar_io::ArchivePath;
use veritar_rule::{RuleEvaluator, SidecarPatterns};

use crate::error::Error;
use crate::options::VerifyOptions;
use crate::records::FolderChecksums;
use crate::verdict::conclusion::ReadArchive;
use crate::verifier::SidecarVerifier;

const WRITE_AHEAD_LOG: &str = "-wal";

/// The file name suffix, finding code and message for each kind of SQLite log that holds changes to a database.
const LOGS: [(&str, &Code, &str); 2] = [
    (
        "-journal",
        &code::SQLITE_JOURNAL,
        "the database was copied during a transaction; restore it together with the -journal file next to it",
    ),
    (
        WRITE_AHEAD_LOG,
        &code::SQLITE_LOG,
        "the latest changes are in the -wal file next to the database; restore both files together",
    ),
];

/// Returns a digest that changes whenever the files change that these `patterns` find next to `archive`.
///
/// # Errors
/// The directory cannot be listed.
pub fn requested_files_version(
    archive: &ArchivePath,
    patterns: &[String],
    known: &FolderChecksums,
) -> io::Result<String> {
    Ok(known.shared_files.find(archive, &SidecarPatterns::from_texts(patterns))?.version.clone())
}

/// Returns the name of the file that the rules know by `path`.
///
/// They see a database such as `shop.db` as an archive with one member under a fixed path, and ask for its log by that
/// path plus `-wal`. That file is `shop.db-wal`.
fn file_name(path: &str, archive: &ArchivePath, evaluator: &RuleEvaluator) -> String {
    let suffix = evaluator.only_top_level_name().and_then(|member| path.as_bytes().strip_prefix(member));
    match LOGS.iter().find(|(log_suffix, ..)| Some(log_suffix.as_bytes()) == suffix) {
        Some((log_suffix, ..)) => format!("{}{log_suffix}", archive.file_name().unwrap_or_default()),
        None => path.to_owned(),
    }
}

impl ReadArchive {
    /// Passes the requested files next to `archive` to the rules.
    pub(crate) fn add_requested_files(
        &mut self,
        archive: &ArchivePath,
        known: &FolderChecksums,
        options: &VerifyOptions,
        secrets: &mut dyn SecretProvider,
    ) -> Result<(), Error> {
        let Some(verified) = &mut self.verified else { return Ok(()) };
        let Some(evaluator) = &mut verified.evaluator else { return Ok(()) };
        let wanted = evaluator.sidecar_patterns(self.read_outcome.is_complete());
        let patterns = wanted.texts();
        if patterns.is_empty() {
            return Ok(());
        }
        // If the directory cannot be listed, the rules report their files as missing.
        let found = known.shared_files.find(archive, &wanted).ok();
        let version = found.as_ref().map(|found| found.version.clone()).unwrap_or_default();
        self.requested_files = Some(RequestedFiles { patterns, version });

        let mut files = Vec::new();
        for (path, checked) in found.iter().flat_map(|found| &found.files) {
            let file = archive.with_file_name(&file_name(path, archive, evaluator));
            let is_readable =
                |file: &ArchivePath| checked.get().is_some() || (file.exists() && file.can_be_read_again());
            files.extend(file.filter(is_readable).map(|file| (file, path, checked)));
        }
        let Some(evaluator) = verified.evaluator.take_if(|_| !files.is_empty()) else { return Ok(()) };

        let mut verifier = SidecarVerifier::new(evaluator, options, secrets);
        let mut newly_checked = Vec::new();
        for (file, path, checked) in files {
            let kind_of_log = LOGS.iter().find(|(suffix, ..)| path.ends_with(suffix));
            let input_error = |error| Error::Input { archive: file.name(), error };
            // Which file a log is can depend on the archive.
            if checked.get().is_none() && kind_of_log.is_none() {
                newly_checked.push((verifier.next_key(), checked));
            }
            let log =
                verifier.add(&file, path.as_bytes(), kind_of_log.is_some(), checked.get()).map_err(input_error)?;
            let (Some(log), Some((suffix, code, message))) = (log, kind_of_log) else { continue };
            if log.has_changes {
                self.sidecar_findings.push(Finding::new(code, Location::whole(), *message));
            } else {
                self.has_write_ahead_log |= *suffix == WRITE_AHEAD_LOG && file.bytes().is_some_and(|bytes| bytes > 0);
            }
        }
        let (evaluator, mut results) = verifier.finish()?;
        verified.evaluator = evaluator;
        for (key, checked) in newly_checked {
            if let Some(result) = results.remove(&key) {
                checked.get_or_init(|| result);
            }
        }
        Ok(())
    }
}

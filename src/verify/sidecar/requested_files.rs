//! Finds the sidecar files that the rules ask for with `beside`, and has them checked like members.

use std::io;

use veritar_core::code::{self, Code};
use veritar_core::{Finding, Location, SecretProvider};
use veritar_history::RequestedFiles;
use veritar_io::{ArchivePath, hash_file_times_if_exists};
use veritar_rule::{RuleEvaluator, SidecarPatterns};

use crate::error::Error;
use crate::options::VerifyOptions;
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
pub fn requested_files_version(archive: &ArchivePath, patterns: &[String]) -> io::Result<String> {
    let mut hasher = blake3::Hasher::new();
    for name in matching_names(archive, &SidecarPatterns::from_texts(patterns))? {
        hasher.update(name.as_bytes()).update(b"/");
        match archive.with_file_name(&name) {
            Some(ArchivePath::File(file)) => hash_file_times_if_exists(&mut hasher, &file),
            Some(ArchivePath::Object(object)) => {
                hasher.update(object.find().map(|info| info.version_text()).unwrap_or_default().as_bytes());
            }
            _ => {}
        }
    }
    Ok(hasher.finalize().to_string())
}

/// Returns the names that the files of `patterns` may have. The directory is only listed for a pattern with wildcards.
fn matching_names(archive: &ArchivePath, patterns: &SidecarPatterns) -> io::Result<Vec<String>> {
    if let Some(names) = patterns.names() {
        return Ok(names.into_iter().map(|name| String::from_utf8_lossy(name).into_owned()).collect());
    }
    let mut names = archive.sibling_names()?;
    names.retain(|name| patterns.contains(name.as_bytes()));
    names.sort();
    Ok(names)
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
        // The version is taken first, so that a later change makes the result outdated.
        let version = requested_files_version(archive, &patterns).unwrap_or_default();
        self.requested_files = Some(RequestedFiles { patterns, version });

        let mut files = Vec::new();
        // If the directory cannot be listed, the rules report their files as missing.
        for path in matching_names(archive, &wanted).unwrap_or_default() {
            let file = archive.with_file_name(&file_name(&path, archive, evaluator));
            files.extend(file.filter(|file| file.exists() && file.can_be_read_again()).map(|file| (file, path)));
        }
        let Some(evaluator) = verified.evaluator.take_if(|_| !files.is_empty()) else { return Ok(()) };

        let mut verifier = SidecarVerifier::new(evaluator, options, secrets);
        for (file, path) in files {
            let kind_of_log = LOGS.iter().find(|(suffix, ..)| path.ends_with(suffix));
            let input_error = |error| Error::Input { archive: file.name(), error };
            let log = verifier.add(&file, path.as_bytes(), kind_of_log.is_some()).map_err(input_error)?;
            let (Some(log), Some((suffix, code, message))) = (log, kind_of_log) else { continue };
            if log.has_changes {
                self.sidecar_findings.push(Finding::new(code, Location::whole(), *message));
            } else {
                self.has_write_ahead_log |= *suffix == WRITE_AHEAD_LOG && file.bytes().is_some_and(|bytes| bytes > 0);
            }
        }
        verified.evaluator = verifier.finish()?;
        Ok(())
    }
}

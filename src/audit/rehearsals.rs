//! Reads what earlier runs of `veritar rehearse` found, from their history or their JSON reports.
//!
//! A *rehearsal* is a trial restore. A *history* is a file to which each run appends its report as one line.

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use veritar_core::{decode_text, escaped_message, escaped_path};
use veritar_history::document::{ArchiveRecord, LastRehearsal, Overall, RehearsalReport, RehearsedArchive};
use veritar_history::{LoadError, load};

use crate::error::AuditError;

/// Only this many bytes at the end of a history file are read.
const MAX_BYTES: u64 = 16 << 20;

/// Reads the runs in a history file, which has one JSON report per line, or the single run in a JSON report.
pub fn read_rehearsals(path: &Path) -> io::Result<Vec<RehearsalReport>> {
    let mut file = File::open(path)?;
    let start = file.metadata()?.len().saturating_sub(MAX_BYTES);
    if start > 0 {
        file.seek(SeekFrom::Start(start))?;
    }
    let mut text = Vec::new();
    file.take(MAX_BYTES).read_to_end(&mut text)?;
    let text = decode_text(&text);

    if let Ok(report) = load(&text) {
        return Ok(vec![report]);
    }
    // Invalid lines are skipped. Reading may have started in the middle of a line, and a full disk can truncate any
    // line.
    let lines = text.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    let mut runs: Vec<RehearsalReport> = Vec::new();
    for line in lines.chain([&*text]) {
        match load(line) {
            Ok(run) => runs.push(run),
            Err(later @ LoadError::Later(_)) => return Err(io::Error::other(later)),
            Err(LoadError::Invalid(_)) => {}
        }
    }
    if runs.is_empty() && !text.is_empty() { Err(io::ErrorKind::InvalidData.into()) } else { Ok(runs) }
}

/// Converts an error of [`read_rehearsals`] into a message about the file that the command-line `option` names.
pub fn history_error(option: &str, path: &Path, error: &io::Error) -> AuditError {
    let path = escaped_path(path);
    if error.kind() == io::ErrorKind::InvalidData {
        AuditError::Usage(format!("{option} {path} is not a history of rehearsals; choose another file"))
    } else {
        AuditError::InputOutput(format!("failed to use {option} {path}: {}", escaped_message(&error.to_string())))
    }
}

/// The most recent rehearsal of each archive, keyed by the SHA-256 of the archive. Rehearsals that ended with an error
/// or were inconclusive are left out.
pub struct Rehearsals(HashMap<String, LastRehearsal>);

impl Rehearsals {
    /// Reads the files that `--rehearsals` names.
    pub fn read(paths: &[PathBuf]) -> Result<Self, AuditError> {
        let mut last = HashMap::<String, LastRehearsal>::new();
        for path in paths {
            for run in read_rehearsals(path).map_err(|error| history_error("--rehearsals", path, &error))? {
                for archive in run.archives {
                    let Some(sha256) = archive.digests.get("sha256") else { continue };
                    let is_newer = last.get(sha256).is_none_or(|last| last.started < run.started);
                    if is_newer && matches!(archive.verdict, Overall::Pass | Overall::Fail) {
                        let RehearsedArchive { verdict, recovery_seconds, .. } = archive;
                        last.insert(sha256.clone(), LastRehearsal { started: run.started, verdict, recovery_seconds });
                    }
                }
            }
        }
        Ok(Self(last))
    }

    /// Adds the most recent rehearsal to the record of an archive, unless the record already has a newer one.
    pub fn add_to(&self, archive: &mut ArchiveRecord) {
        let Some(last) = archive.digests.get("sha256").and_then(|sha256| self.0.get(sha256)) else { return };
        if archive.rehearsed.as_ref().is_none_or(|known| known.started < last.started) {
            archive.rehearsed = Some(last.clone());
        }
    }
}

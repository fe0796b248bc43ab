//! Reads what earlier runs of `veritar rehearse` found, from their history or their JSON reports.

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use veritar_core::{decode_text, escaped_message, escaped_path};
use veritar_verify::document::{ArchiveRecord, LastRehearsal, Overall, RehearsalReport, RehearsedArchive};

use crate::error::AuditError;

/// Longer histories are read from their end.
const MAX_BYTES: u64 = 16 << 20;

/// Reads the runs in a history, or the one in a JSON report.
pub fn read_rehearsals(path: &Path) -> io::Result<Vec<RehearsalReport>> {
    let mut file = File::open(path)?;
    let start = file.metadata()?.len().saturating_sub(MAX_BYTES);
    if start > 0 {
        file.seek(SeekFrom::Start(start))?;
    }
    let mut text = Vec::new();
    file.take(MAX_BYTES).read_to_end(&mut text)?;
    let text = decode_text(&text);
    if let Ok(report) = serde_json::from_slice(&text) {
        return Ok(vec![report]);
    }
    // The first line may be the end of one. A full disk can leave an incomplete one anywhere.
    let lines = text.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    let runs: Vec<RehearsalReport> = lines.filter_map(|line| serde_json::from_slice(line).ok()).collect();
    if runs.is_empty() && !text.is_empty() { Err(io::ErrorKind::InvalidData.into()) } else { Ok(runs) }
}

/// The error of [`read_rehearsals`] for the file that `option` names.
pub fn history_error(option: &str, path: &Path, error: &io::Error) -> AuditError {
    let path = escaped_path(path);
    if error.kind() == io::ErrorKind::InvalidData {
        AuditError::Usage(format!("{option} {path} is not a history of rehearsals; choose another file"))
    } else {
        AuditError::InputOutput(format!("failed to use {option} {path}: {}", escaped_message(&error.to_string())))
    }
}

/// The last rehearsal of each archive that came to a result, by the SHA-256 of the archive.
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

    /// Adds the last rehearsal to the record of an archive, unless that has a newer one.
    pub fn add_to(&self, archive: &mut ArchiveRecord) {
        let Some(last) = archive.digests.get("sha256").and_then(|sha256| self.0.get(sha256)) else { return };
        if archive.rehearsed.as_ref().is_none_or(|known| known.started < last.started) {
            archive.rehearsed = Some(last.clone());
        }
    }
}

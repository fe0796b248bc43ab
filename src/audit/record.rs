//! Prepares records for an audit, and describes the archives that are flawed.

use veritar_core::code::{Code, Severity};
use veritar_core::{escaped_short, to_u64};
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::document::{ArchiveRecord, Finding};
use veritar_history::{BackupFile, Facts, OtherFile};
use veritar_steps::{flaws, severity_options};
use veritar_verify::Integrity;

use crate::options::AuditOptions;

/// Explains an age that the name of the archive seems to contradict.
pub(crate) const DATED_BY_CONTENT: &str =
    "; its content or receipt states that time, although its name has a later date";

/// Reads the dates in the names of the archives of clusters. One name alone may not show its order or its time zone.
pub(crate) fn add_times(records: &mut [ArchiveRecord], options: &AuditOptions) {
    let mut parts: Vec<&mut ArchiveRecord> = records.iter_mut().filter(|record| record.part().is_some()).collect();
    let files: Vec<BackupFile<'_>> = parts.iter().map(|record| BackupFile::from(&**record)).collect();
    for backup in options.grouping.series(&files, options.restore_time).into_iter().flat_map(|series| series.backups) {
        if let Some(record) = parts.get_mut(backup.index) {
            // The date of a directory may be that of a copy, and a Swarm shows its own time.
            let has_better_time = record.part() == Some(PartKind::Swarm)
                && record.newest_member.is_some()
                && !record.file_name().contains(|letter: char| letter.is_ascii_digit());
            record.time_in_path = backup.time.filter(|time| time.is_stated() && !has_better_time);
        }
    }
}

/// Removes the names of single files from the record of an encrypted archive. Its encrypted list of members has them.
pub(crate) fn without_secret_names(mut record: ArchiveRecord) -> ArchiveRecord {
    let is_confidential =
        |facts: &Facts| facts.duplicity.is_some() && facts.census.as_ref().is_some_and(|census| census.is_confidential);
    if (record.packaging().is_encrypted() || record.facts.as_ref().is_some_and(is_confidential))
        && let Some(profile) = record.facts.as_mut().and_then(|facts| facts.profile.as_mut())
    {
        profile.essentials.forget_names();
    }
    record
}

/// Whether a record is of intact layers around something that a search for backups skips.
pub fn is_other_file(record: &ArchiveRecord) -> bool {
    record.facts.as_ref().is_some_and(|facts| facts.other_file == Some(OtherFile::Intact))
}

/// Describes the data that a restore loses. Each remark is a sentence that explains the choice of archives.
pub(crate) struct RestoreLoss {
    pub(crate) lost: String,
    pub(crate) remarks: Vec<String>,
}

impl std::fmt::Display for RestoreLoss {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.lost)?;
        for remark in &self.remarks {
            write!(f, ". {remark}")?;
        }
        Ok(())
    }
}

/// Returns sentences about the errors with which a flawed archive is restored.
pub(crate) fn describe_flaws(record: &ArchiveRecord) -> Option<String> {
    let codes = flaws(record)?;
    let first_of = |code: &&Code| record.problems().find(|problem| problem.code == code.id);
    let examples: Vec<String> = codes.iter().filter_map(first_of).map(Finding::summary).collect();
    let name = escaped_short(record.file_name().as_bytes());
    let errors = match record.count_findings(Severity::Error) {
        count if count > to_u64(examples.len()) => format!("{count} errors"),
        _ => "errors".to_owned(),
    };
    Some(format!("No backup passes, so the steps use {name}. Its {errors} include: {}", examples.join("; ")))
}

/// Returns sentences that offer a flawed archive in place of an older one that passes.
pub(crate) fn offer_flawed(record: &ArchiveRecord) -> Option<String> {
    let options = severity_options(&flaws(record)?);
    Some(format!(
        "The archive {} is newer, and only flawed: {}. To restore that one, add `{options}`",
        record.source,
        record.failure()?
    ))
}

/// Whether a layer of the archive, such as its compression, has a checksum that matches.
pub(crate) fn has_verified_layer(record: &ArchiveRecord) -> bool {
    record.layers.iter().any(|layer| layer.integrity.as_deref() == Some(Integrity::Verified.as_str()))
}

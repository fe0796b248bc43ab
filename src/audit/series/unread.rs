//! Recognises series of backups in a format that veritar cannot read, such as the VMA files of Proxmox.
//!
//! Their age, size and layers can make an audit not ready. They cannot make it ready, as their content is unknown.

use veritar_core::base_name_str;
use veritar_history::Schedule;

use super::failed_files::is_describing_suffix;
use super::grouping::{File, Group};
use crate::observations::Observations;
use crate::options::AuditOptions;

/// A series of files that are all smaller than this more likely consists of notes or markers.
const MIN_BYTES: u64 = 16 << 10;

/// The suffixes of documents, media and the state of backup programs.
const OTHER_SUFFIXES: &str =
    "csv docx eml gif heic htm html jpeg jpg mkv mov mp3 mp4 notes out pdf png prom snar tsv wav xlsx xml";

pub(crate) fn may_be_backup(path: &str) -> bool {
    let is_other = |suffix: &str| {
        is_describing_suffix(suffix) || OTHER_SUFFIXES.split(' ').any(|other| other.eq_ignore_ascii_case(suffix))
    };
    let mut words = path.rsplit('/').take(2).flat_map(|name| name.split(|letter: char| !letter.is_alphabetic()));
    !base_name_str(path).split('.').skip(1).any(is_other)
        && !words.any(|word| ["log", "logs", "syslog", "messages"].contains(&word))
}

/// Whether a file is a compressed export that a table names. Without the table, it would pass for a document.
pub(super) fn is_stated_export(path: &str, observed: &Observations, options: &AuditOptions) -> bool {
    observed.with_intact_layers.contains(path)
        && base_name_str(path).split('.').skip(1).any(|suffix| ["csv", "tsv", "xml"].contains(&suffix))
        && options.grouping.tables.of(path).is_some()
}

/// Whether some files are intact layers around unknown content, and none of the others is known to hold a backup.
pub(super) fn has_only_layers(group: &Group<'_>, observed: &Observations) -> bool {
    group.members.iter().any(|member| observed.with_intact_layers.contains(member.file.path()))
        && group.records().all(|(_, record)| {
            record.receipt.is_none() && (record.packaging().container.is_none() || record.facts().other_file.is_some())
        })
}

/// Whether the files were written by a job that runs regularly, or the user has declared that they are a series.
pub(super) fn is_series(group: &Group<'_>, options: &AuditOptions) -> bool {
    let has_data =
        group.members.iter().any(|member| matches!(member.file, File::Skipped(file) if file.bytes >= MIN_BYTES));
    let positions = group.members.iter().map(|member| member.dated.position()).collect();
    group.is_declared
        || (has_data
            && Schedule::of(positions, options.restore_time).is_some_and(|schedule| schedule.interval_days().is_some()))
}

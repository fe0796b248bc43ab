//! Recognises series of backups in a format that veritar cannot read, such as the VMA files of Proxmox.
//!
//! Their age and size can make an audit not ready. They cannot make it ready, because their content is unknown.

use veritar_core::base_name_str;
use veritar_history::Schedule;

use super::failed_files::is_describing_suffix;
use super::grouping::{File, Group};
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

/// Whether the files were written by a job that runs regularly, or the user has declared that they are a series.
pub(super) fn is_series(group: &Group<'_>, options: &AuditOptions) -> bool {
    let has_data =
        group.members.iter().any(|member| matches!(member.file, File::Skipped(file) if file.bytes >= MIN_BYTES));
    let positions = group.members.iter().map(|member| member.dated.position()).collect();
    group.is_declared
        || (has_data
            && Schedule::of(positions, options.restore_time).is_some_and(|schedule| schedule.interval_days().is_some()))
}

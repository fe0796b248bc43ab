//! Reports the files that a job has written in place of a backup of its part, such as archives of the wrong directory.

use std::cmp::Ordering;

use jiff::Timestamp;
use veritar_core::{Finding, Location, code, escaped_short};
use veritar_history::cluster::AuditedArchive as _;
use veritar_history::document::ArchiveRecord;

use crate::older::{copy_warning, failure_note};
use crate::part::Part;

/// A file that is in the series of a part of a cluster, but has other content.
pub(crate) struct Misfit<'a> {
    pub(crate) path: &'a str,
    pub(crate) start: Option<Timestamp>,
    /// The record index of the last backup of the part in that series.
    pub(crate) last_backup: usize,
    /// The time of the file, compared with that of `last_backup`.
    pub(crate) order: Ordering,
}

impl Misfit<'_> {
    /// Returns the finding for the set with these `parts`, or `None` if the set has no archive of the file's part.
    pub(super) fn finding(&self, parts: &[Part], records: &[ArchiveRecord]) -> Option<Finding> {
        let kind = records.get(self.last_backup)?.part()?;
        let index = parts.iter().find(|part| part.kind == kind)?.archive?;
        let selected = records.get(index)?;

        // The set may use the archive of another series, such as that of another manager.
        let is_of_selected = index == self.last_backup;
        let reason = format!("is not recognised as a backup of the part `{}`", kind.title());
        let mut finding = match self.order {
            Ordering::Greater if is_of_selected || self.start > selected.taken() => {
                let [path, selected] = [self.path, &selected.source].map(|path| escaped_short(path.as_bytes()));
                let message = format!("{path} is newer than {selected}, but {reason}");
                Finding::new(&code::AUDIT_NEWER_DAMAGED, Location::whole(), message)
            }
            Ordering::Equal if is_of_selected => return Some(copy_warning(self.path, &format!("it {reason}"))),
            _ => failure_note(self.path, &format!("it {reason}")),
        };
        let fix = "Check what the backup job archives, and run it again. If the file belongs to another job, rename it \
            or add `--exclude-path`.";
        finding.fix = Some(fix.to_owned());
        Some(finding)
    }
}

//! Compares the files of a tar with those of the earlier backups of its job.

use veritar_history::document::Receipt;
use veritar_history::{Absence, ArchivedFiles, PathSample};

use super::{EarlierBackups, LevelEvidence, MissingFiles};

/// Says why the new archive lacks files of its chain. Only [`MissingFiles::Deleted`] makes it a full backup.
pub(super) fn compare_with_chain(evidence: &LevelEvidence<'_>, earlier: &EarlierBackups<'_>) -> MissingFiles {
    let Some(files) = evidence.files.filter(|files| files.members().is_some() && earlier.are_all_known) else {
        return MissingFiles::Unexplained;
    };
    // Another job of the series may have made the full backup.
    let of_series: Vec<&Receipt> = earlier.of_series.iter().filter(|receipt| receipt.has_passed()).collect();
    let backups = if earlier.of_job.is_empty() { &of_series[..] } else { earlier.of_job };
    if backups.is_empty() {
        // The first archive replaces none, so this guess can lose nothing.
        let is_increment = evidence.source.has_older_file(files).unwrap_or(evidence.always_uses_newer);
        return if is_increment { MissingFiles::LeftOut } else { MissingFiles::Deleted };
    }

    let start = backups.iter().rposition(|receipt| is_reference(receipt)).unwrap_or(0);
    let mut links = backups.iter().skip(start).map(|link| compare_with(link, files, evidence, earlier));
    links.find(|result| *result != MissingFiles::Deleted).unwrap_or(MissingFiles::Deleted)
}

fn compare_with(
    link: &Receipt,
    files: &ArchivedFiles,
    evidence: &LevelEvidence<'_>,
    earlier: &EarlierBackups<'_>,
) -> MissingFiles {
    let mut sample = sample_of(link, earlier).unwrap_or_default();
    // The sample reveals most increments, so that no archive has to be read again for them.
    let by_sample = explain(&files.absent_samples(&sample), link, files, evidence);
    if by_sample != MissingFiles::Deleted {
        return by_sample;
    }
    match sample.members.take().filter(|members| !members.is_empty()).or_else(|| (earlier.read_members)(link)) {
        Some(members) => explain(&files.absent_members(&members), link, files, evidence),
        None => MissingFiles::Unexplained,
    }
}

fn explain(
    absences: &[Absence<'_>],
    link: &Receipt,
    files: &ArchivedFiles,
    evidence: &LevelEvidence<'_>,
) -> MissingFiles {
    let mut reason = MissingFiles::Deleted;
    for absence in absences {
        // Deleting a file changes the time of its directory.
        let modified = absence.directory.and_then(|directory| directory.modified);
        let is_unchanged = modified.is_some_and(|modified| modified < link.created.as_second());
        match evidence.source.explain(files, absence) {
            MissingFiles::Deleted => {}
            MissingFiles::Unexplained if !is_unchanged => reason = MissingFiles::Unexplained,
            MissingFiles::Unexplained | MissingFiles::LeftOut => return MissingFiles::LeftOut,
        }
    }
    reason
}

/// Whether the new archive repeats most files of the last full backup.
pub(super) fn resembles_full_backup(evidence: &LevelEvidence<'_>, earlier: &EarlierBackups<'_>) -> bool {
    let sample = earlier.last_full().and_then(|full| sample_of(full, earlier));
    evidence.files.zip(sample).is_some_and(|(files, sample)| files.repeats_most_of(&sample))
}

/// Whether later archives are compared with this one.
fn is_reference(receipt: &Receipt) -> bool {
    !receipt.may_be_incremental() && receipt.was_compared()
}

fn sample_of(receipt: &Receipt, earlier: &EarlierBackups<'_>) -> Option<Box<PathSample>> {
    (earlier.load)(&receipt.archive)?.paths
}

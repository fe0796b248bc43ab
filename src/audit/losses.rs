//! Finds the databases, tables, directories and named files that the newest backup of a series or a part has lost.

use std::collections::BTreeSet;
use std::path::Path;

use jiff::Timestamp;
use veritar_core::code::Severity;
use veritar_core::{Finding, escaped_path_text, to_u64};
use veritar_history::document::{ArchiveRecord, Overall};
use veritar_history::{AcceptedLoss, Baseline, Census, ItemChoices, Loss, Sighting};

use crate::acceptance::ALL_LOSSES;

/// A report names at most this many losses of one series.
pub(crate) const MAX_NAMED: usize = 10;

/// Returns the census for a record index. Censuses are large, so an audit holds only one at a time.
pub(crate) type Censuses<'a> = &'a dyn Fn(usize) -> Option<Census>;

/// An intact backup in the comparison of a series.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Compared {
    /// The index of its record.
    pub(crate) index: usize,
    pub(crate) time: Option<Timestamp>,
    /// Whether it is an increment that does not list its unchanged files. The newest backup never is.
    pub(crate) has_only_changes: bool,
}

/// A loss that an acceptance hides although it names only an item.
#[derive(Debug)]
pub(crate) struct HiddenLoss {
    pub(crate) accepted: AcceptedLoss,
    /// Whether the newest backup is the first without the item.
    pub(crate) is_new: bool,
    /// The warning, for the case that the acceptance is too broad.
    pub(crate) warning: Finding,
}

/// The result of comparing the backups of a series.
pub(crate) struct Comparison {
    /// The losses of the newest backup. The last backup of each is named by its path.
    pub(crate) losses: Vec<Loss>,
    /// The record indexes of the backups that had a severe loss when they were the newest.
    pub(crate) with_losses: BTreeSet<usize>,
    /// The baseline that can match the names of the losses.
    baseline: Baseline,
}

/// Compares the `backups`, which are given oldest first.
pub(crate) fn find(
    backups: &[Compared],
    records: &[ArchiveRecord],
    censuses: Censuses<'_>,
    choices: &ItemChoices,
    is_severe: &dyn Fn(&Loss) -> bool,
) -> Comparison {
    let mut comparison = compare(backups, records, censuses, choices, is_severe);
    add_earlier_copies(&mut comparison.losses, backups, records, censuses);
    comparison
}

/// Finds another archive for each loss whose last backup is no longer among the intact `backups`. Receipts and stored
/// results remember such a backup as it was when it was written.
fn add_earlier_copies(losses: &mut [Loss], backups: &[Compared], records: &[ArchiveRecord], censuses: Censuses<'_>) {
    let with_records = backups.iter().filter_map(|backup| Some((backup, records.get(backup.index)?)));
    let existing: Vec<_> = with_records.filter(|(_, record)| !record.is_deleted).collect();
    let usable =
        || existing.iter().map(|(_, record)| *record).chain(of_other_jobs(backups, records).map(|(_, other)| other));
    let lacks_archive = |loss: &&mut Loss| usable().all(|record| record.source != loss.last.archive);
    let mut open: Vec<&mut Loss> = losses.iter_mut().filter(lacks_archive).collect();

    // The newest backup has the loss, and any other one after the last copy may have a small rest of the item.
    for (backup, record) in existing.iter().rev().skip(1).filter(|(backup, _)| !backup.has_only_changes) {
        let is_before = |loss: &Loss| backup.time.unwrap_or_default().as_second() <= loss.last.time.as_second();
        if open.iter().any(|loss| is_before(loss))
            && let Some(census) = censuses(backup.index)
        {
            for loss in open.extract_if(.., |loss| is_before(loss) && loss.is_in(&census)) {
                loss.earlier_copy = Some(record.source.clone());
            }
        }
    }
}

/// Returns the intact archives of the other jobs in the series of `backups`, with their record indexes. The first
/// backup of a job is compared with another job, which then has the last copy of a lost item.
fn of_other_jobs<'r>(
    backups: &[Compared],
    records: &'r [ArchiveRecord],
) -> impl Iterator<Item = (usize, &'r ArchiveRecord)> + use<'r> {
    let newest = backups.last().and_then(|backup| records.get(backup.index));
    let newest = newest.and_then(|record| Some((Path::new(&record.source).parent(), record.receipt.as_ref()?)));
    records.iter().enumerate().filter(move |(_, record)| {
        let is_intact = record.verdict == Overall::Pass && !record.is_deleted;
        newest.zip(record.receipt.as_ref()).is_some_and(|((directory, own), other)| {
            let is_of_series = own.series == other.series && Path::new(&record.source).parent() == directory;
            is_intact && own.job != other.job && is_of_series
        })
    })
}

/// Returns the losses that [`find`] leaves out because of an acceptance that names only an item.
pub(crate) fn hidden(
    backups: &[Compared],
    records: &[ArchiveRecord],
    censuses: Censuses<'_>,
    choices: &ItemChoices,
    series: &str,
) -> Vec<HiddenLoss> {
    let Some((exact, newest)) = choices.only_exact().zip(backups.last()) else { return Vec::new() };
    let created = records.get(newest.index).and_then(|record| Some(record.receipt.as_ref()?.created));
    let Comparison { losses, baseline, .. } = compare(backups, records, censuses, &exact, &|_| false);
    let hidden = |loss: &Loss| {
        let accepted = choices.accepted.iter().find(|accepted| baseline.covers(accepted, loss))?;
        let is_new = loss.since.is_some_and(|since| since == newest.time.unwrap_or_default() || Some(since) == created);
        Some(HiddenLoss { accepted: accepted.clone(), is_new, warning: loss.broad_acceptance(accepted, series) })
    };
    losses.iter().filter_map(hidden).take(MAX_NAMED).collect()
}

fn compare(
    backups: &[Compared],
    records: &[ArchiveRecord],
    censuses: Censuses<'_>,
    choices: &ItemChoices,
    is_severe: &dyn Fn(&Loss) -> bool,
) -> Comparison {
    let with_records = || backups.iter().filter_map(|backup| Some((*backup, records.get(backup.index)?)));
    let mut recorded = with_records().next_back().and_then(|(_, newest)| newest.receipt.as_ref()?.baseline.clone());

    let mut own = Baseline::default();
    let mut has_had_secrets = false;
    let mut with_losses = BTreeSet::new();
    for (position, (Compared { index, time, has_only_changes }, record)) in with_records().enumerate() {
        // A single backup has nothing to be compared with, so its census stays packed.
        let census = if backups.len() > 1 { censuses(index) } else { None };
        if let Some(mut census) = census {
            // Stored results may come from an audit that was given the secrets that this one lacks.
            has_had_secrets |= census.is_confidential;
            if has_had_secrets {
                census.skip_members_without_secret();
            }
            let time = time.unwrap_or_default();
            let backup = Sighting { archive: record.source.clone(), sequence: to_u64(position), time };
            if has_only_changes {
                own.add_changes(&census, &backup);
            } else {
                own.add(&census, backup, choices);
            }
            if let Some(recorded) = &mut recorded {
                recorded.reveal(census.names());
            }
        }

        if has_only_changes {
            continue;
        }
        let in_receipt = record.receipt.as_ref().and_then(|receipt| receipt.baseline.as_deref());
        if recorded_losses(in_receipt, choices).chain(further_losses(&own, in_receipt, choices)).any(is_severe) {
            with_losses.insert(index);
        }
    }
    let Some(mut recorded) = recorded else {
        return Comparison { losses: own.reported().cloned().collect(), with_losses, baseline: own };
    };

    let is_last_copy =
        |(_, record): &(usize, &ArchiveRecord)| recorded.reported().any(|loss| record.file_name() == loss.last.archive);
    let last_copies: Vec<_> = of_other_jobs(backups, records).filter(is_last_copy).collect();
    for census in last_copies.iter().filter_map(|(index, _)| censuses(*index)) {
        recorded.reveal(census.names());
    }
    let mut losses: Vec<Loss> = recorded_losses(Some(&recorded), choices).cloned().collect();
    for loss in &mut losses {
        let mut usable = last_copies.iter().map(|(_, record)| *record).chain(with_records().map(|(_, record)| record));
        if let Some(record) = usable.rfind(|record| record.file_name() == loss.last.archive) {
            loss.last.archive.clone_from(&record.source);
        }
    }
    let further: Vec<Loss> = further_losses(&own, Some(&recorded), choices)
        .filter(|loss| losses.iter().all(|known| known.name != loss.name))
        .cloned()
        .collect();
    losses.extend(further);
    losses.sort_by_key(|loss| !loss.is_fault());
    Comparison { losses, with_losses, baseline: *recorded }
}

/// Returns the losses in a receipt. `veritar backup` has also seen the backups that retention has deleted, and knows
/// which losses were accepted.
fn recorded_losses<'a>(recorded: Option<&'a Baseline>, choices: &'a ItemChoices) -> impl Iterator<Item = &'a Loss> {
    recorded.into_iter().flat_map(|recorded| recorded.reported().filter(|loss| !recorded.is_covered(loss, choices)))
}

/// Returns the losses in the audit's `own` baseline that `veritar backup` cannot have `recorded`.
fn further_losses<'a>(
    own: &'a Baseline,
    recorded: Option<&'a Baseline>,
    choices: &'a ItemChoices,
) -> impl Iterator<Item = &'a Loss> {
    own.reported().filter(move |loss| {
        recorded.is_none_or(|recorded| loss.last.time.as_second() < recorded.since.as_second())
            || own.is_named_in(&loss.name, &choices.watched)
    })
}

/// Returns the findings that the archive `newest` of `series` lacks these items.
pub(crate) fn findings(losses: &[Loss], newest: &str, series: &str, records: &[ArchiveRecord]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for loss in losses.iter().take(MAX_NAMED) {
        let mut finding = loss.finding(newest, series).with_severity(if loss.is_fault() {
            Severity::Error
        } else {
            Severity::Warning
        });
        if let Some(advice) = advice_without_last_copy(loss, records) {
            finding.fix = Some(format!("{advice} If the change is intended, add `{}`.", loss.option(series)));
        }
        findings.push(finding);
    }
    if let Some(last) = findings.last_mut()
        && losses.len() > MAX_NAMED
    {
        last.message += &format!("; {} more items were lost", losses.len() - MAX_NAMED);
        let all = AcceptedLoss::exact(ALL_LOSSES, losses[MAX_NAMED].began(), series).option();
        let last_with = escaped_path_text(&losses[MAX_NAMED].last.archive);
        last.fix = Some(format!(
            "{} The JSON report lists all items, and `{all}` accepts those last seen in {last_with}.",
            last.fix()
        ));
    }
    findings
}

/// Says where to look for an item if its last backup cannot be used.
fn advice_without_last_copy(loss: &Loss, records: &[ArchiveRecord]) -> Option<String> {
    if records.iter().any(|record| record.source == loss.last.archive && record.duplicity().is_some()) {
        let time = loss.last.time.as_second();
        return Some(format!("Add `--time {time}` to duplicity's restore command to get the last backup that has it."));
    }
    if let Some(earlier) = &loss.earlier_copy {
        let earlier = escaped_path_text(earlier);
        return Some(format!(
            "That archive does not pass or is no longer here. Keep {earlier}, which has an earlier copy."
        ));
    }
    last_archive(loss, records)
        .is_none()
        .then(|| "That archive does not pass or is no longer here, so look for a copy.".to_owned())
}

/// Returns the last intact archive with the item, if one still exists.
pub(crate) fn last_archive<'r>(loss: &Loss, records: &'r [ArchiveRecord]) -> Option<&'r ArchiveRecord> {
    let source = loss.earlier_copy.as_ref().unwrap_or(&loss.last.archive);
    records.iter().find(|record| record.source == *source && !record.is_deleted)
}

//! Collects the runs of each series from their receipts and failure reports.
//!
//! A *refused* run is one that failed before it started to write an archive. Its report has no archive name and no
//! sequence number.

use std::collections::BTreeMap;

use veritar_core::{escaped_message, escaped_path, escaped_short};
use veritar_history::document::{Overall, Receipt, SeriesDecisions, SeriesId};
use veritar_history::{ItemChoices, SeriesPosition, judgement};

use super::Run;
use crate::publish::{ArchiveState, FoundReceipt, PublishError, Survey, Target, survey};

/// A sequence number that sorts a refused run after all other runs.
const AFTER_ALL_RUNS: u64 = u64::MAX;

/// The runs of all series, by product and series.
pub(super) type RunsBySeries = BTreeMap<(String, SeriesId), Vec<FoundRun>>;

/// A run, with everything that is needed to order and check it.
#[derive(Clone)]
pub(super) struct FoundRun {
    pub(super) run: Run,
    pub(super) kind: RunKind,
    /// The sequence number of the run, or [`AFTER_ALL_RUNS`] if it has none.
    pub(super) sequence: u64,
    /// The facts that say where the backup comes from, such as its host and cluster.
    pub(super) facts: BTreeMap<String, String>,
    pub(super) receipt: Receipt,
}

impl FoundRun {
    /// Returns the run without its warnings about the losses that the user has accepted since.
    pub(super) fn without_accepted_losses(&self, choices: &ItemChoices) -> Run {
        let mut run = self.run.clone();
        if let Some(baseline) = &self.receipt.baseline {
            for loss in baseline.reported().filter(|loss| baseline.is_covered(loss, choices)) {
                let accepted = escaped_message(&loss.warning(&self.receipt.family));
                run.new_warnings.retain(|warning| *warning != accepted);
            }
        }
        run
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RunKind {
    /// The run passed, and its archive exists.
    Good,
    /// The run passed, but its archive is missing. It may have been moved away.
    Missing,
    /// The run passed, but its archive has a different size, or was found damaged.
    Mismatched,
    Failed,
}

impl RunKind {
    pub(super) fn archive_state(self) -> judgement::ArchiveState {
        match self {
            Self::Good => judgement::ArchiveState::Present,
            Self::Missing => judgement::ArchiveState::Moved,
            Self::Mismatched | Self::Failed => judgement::ArchiveState::Unusable,
        }
    }
    pub(super) fn is_lost(self) -> bool {
        matches!(self, Self::Missing | Self::Mismatched)
    }
}

/// The result of reading the receipts in one directory.
pub(super) struct TargetRuns<'t> {
    pub(super) target: &'t Target,
    pub(super) found: Result<(RunsBySeries, SeriesDecisions), PublishError>,
    /// A verdict and a message for each file that cannot be used.
    pub(super) problems: Vec<(Overall, String)>,
}

impl<'t> TargetRuns<'t> {
    pub(super) fn read(target: &'t Target, now: jiff::Timestamp) -> Self {
        let mut problems = Vec::new();
        Self { target, found: read(target, now, &mut problems), problems }
    }

    pub(super) fn passed_receipts(&self) -> impl Iterator<Item = &Receipt> {
        let runs = self.found.iter().flat_map(|(series, _)| series.values().flatten());
        runs.filter(|run| run.kind != RunKind::Failed).map(|run| &run.receipt)
    }
}

/// Reads the receipts in `target`. For each file that cannot be used, it adds a verdict and a message to `problems`.
fn read(
    target: &Target,
    now: jiff::Timestamp,
    problems: &mut Vec<(Overall, String)>,
) -> Result<(RunsBySeries, SeriesDecisions), PublishError> {
    let Survey { runs, invalid, empty_reports, decisions, invalid_decisions } = survey(target)?;
    let path_of = |file: &str| escaped_path(&target.path().join(file)).to_string();
    problems.extend(invalid_decisions.map(|error| (Overall::Error, error.to_string())));
    for (file, reason) in invalid {
        problems
            .push((Overall::Error, format!("receipt {} was ignored: {}", path_of(&file), escaped_message(&reason))));
    }
    for file in empty_reports {
        let problem = format!("a run failed and could not write its report {}; the disk may be full", path_of(&file));
        problems.push((Overall::Fail, problem));
    }

    let mut series = RunsBySeries::new();
    for (id, runs) in decisions.form_series(runs) {
        // Several entries of a backup plan can write to one series. The status shows them as one.
        let id = SeriesId { name: escaped_message(&id.name), plan_entry: None, ..id };
        for (receipt, found) in runs {
            let key = (escaped_message(&receipt.product), id.clone());
            series.entry(key).or_default().push(FoundRun::new(receipt, &found, now));
        }
    }
    add_refused(&mut series);
    Ok((series, decisions))
}

/// Assigns the refused runs to series. A refused run ended before the product was inspected, so its report names no
/// series. Such a run counts for every series of the same product on its machine. If there is none, it forms a series
/// of its own.
fn add_refused(series: &mut RunsBySeries) {
    let refused: Vec<_> = series.extract_if(.., |(_, id), _| id.name.is_empty()).collect();
    for ((product, id), runs) in refused {
        let is_affected = |(other_product, known): &(String, SeriesId)| {
            let is_machine_unknown = known.machine.is_none() || id.machine.is_none();
            let may_be_same_machine = is_machine_unknown || known.machine == id.machine;
            *other_product == product && may_be_same_machine
        };
        let mut affected: Vec<&mut Vec<FoundRun>> =
            series.iter_mut().filter(|(key, _)| is_affected(key)).map(|(_, runs)| runs).collect();
        if affected.is_empty() {
            series.insert((product.clone(), SeriesId { name: product, ..id }), runs);
            continue;
        }
        for known in &mut affected {
            known.extend(runs.iter().cloned());
        }
    }
}

impl FoundRun {
    fn new(receipt: Receipt, found: &FoundReceipt, now: jiff::Timestamp) -> Self {
        let kind = match found.archive {
            None => RunKind::Failed,
            Some(ArchiveState::Present) => RunKind::Good,
            Some(ArchiveState::Missing) => RunKind::Missing,
            Some(ArchiveState::Mismatched) => RunKind::Mismatched,
        };
        let created = receipt.created;
        Self {
            kind,
            run: Run {
                archive: escaped_short(receipt.archive.as_bytes()),
                created: created.to_string(),
                created_seconds: created.as_second(),
                age_seconds: now.as_second().saturating_sub(created.as_second()),
                bytes: receipt.bytes,
                error: found.error.as_deref().map(escaped_message),
                new_warnings: receipt.new_warnings.iter().map(|warning| escaped_message(warning)).collect(),
                redundancy_percent: receipt.redundancy.as_ref().map(|redundancy| redundancy.percent),
                missing_par2_files: found.missing_parity.iter().map(|file| escaped_short(file.as_bytes())).collect(),
            },
            // A refused run has no archive and no sequence number.
            sequence: if receipt.archive.is_empty() { AFTER_ALL_RUNS } else { receipt.sequence },
            facts: receipt.origin(),
            receipt,
        }
    }

    pub(super) fn position(&self) -> SeriesPosition<'_> {
        SeriesPosition { numbered: Some((&self.receipt.family, self.sequence)), taken: Some(self.receipt.created) }
    }
}

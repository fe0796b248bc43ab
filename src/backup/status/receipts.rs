//! Collects the runs of each series from their receipts and failure reports.
//!
//! A *refused* run is one that failed before it started to write an archive. Its report has no archive name and no
//! sequence number.

use std::collections::BTreeMap;

use veritar_core::{escaped_message, escaped_path, escaped_short};
use veritar_history::SeriesPosition;
use veritar_history::document::{Overall, Receipt, SeriesDecisions, SeriesId};

use super::Run;
use crate::publish::{ArchiveState, PublishError, Target, survey};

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

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RunKind {
    /// The run passed, and its archive exists.
    Good,
    /// The run passed, but its archive is missing. It may have been moved away.
    Missing,
    /// The run passed, but its archive has a different size.
    Mismatched,
    Failed,
}

impl RunKind {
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
    let (found, decisions) = survey(target)?;
    let decisions = decisions.unwrap_or_else(|error| {
        problems.push((Overall::Error, error.to_string()));
        SeriesDecisions::default()
    });

    let mut receipts = Vec::new();
    for found in found {
        match found.receipt {
            Ok(mut receipt) => {
                decisions.archives.apply_to(&mut receipt);
                let kind = match found.archive {
                    _ if found.is_failure || !receipt.has_passed() => RunKind::Failed,
                    ArchiveState::Present => RunKind::Good,
                    ArchiveState::Missing => RunKind::Missing,
                    ArchiveState::Mismatched => RunKind::Mismatched,
                };
                receipts.push((kind, found.missing_parity, receipt));
            }
            Err(reason) => {
                let path = escaped_path(&target.path().join(&found.file)).to_string();
                problems.push(if found.is_empty_report {
                    (Overall::Fail, format!("a run failed and could not write its report {path}; the disk may be full"))
                } else {
                    (Overall::Error, format!("receipt {path} was ignored: {}", escaped_message(&reason)))
                });
            }
        }
    }

    let ids = decisions.ids(receipts.iter().map(|(.., receipt)| receipt));
    let mut series = RunsBySeries::new();
    for ((kind, missing_parity, receipt), mut id) in receipts.into_iter().zip(ids) {
        id.name = escaped_message(&id.name);
        // Several entries of a backup plan can write to one series. The status shows them as one.
        id.plan_entry = None;
        let key = (escaped_message(&receipt.product), id);
        let run = FoundRun::new(kind, &missing_parity, receipt, now);
        series.entry(key).or_default().push(run);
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
    fn new(kind: RunKind, missing_parity: &[String], receipt: Receipt, now: jiff::Timestamp) -> Self {
        let created = receipt.created;
        Self {
            kind,
            run: Run {
                archive: escaped_short(receipt.archive.as_bytes()),
                created: created.to_string(),
                created_seconds: created.as_second(),
                age_seconds: now.as_second().saturating_sub(created.as_second()),
                bytes: receipt.bytes,
                error: receipt.first_error().map(escaped_message),
                new_warnings: receipt.new_warnings.iter().map(|warning| escaped_message(warning)).collect(),
                redundancy_percent: receipt.redundancy.as_ref().map(|redundancy| redundancy.percent),
                missing_par2_files: missing_parity.iter().map(|file| escaped_short(file.as_bytes())).collect(),
            },
            // A refused run has no archive and no sequence number.
            sequence: if receipt.archive.is_empty() { AFTER_ALL_RUNS } else { receipt.sequence },
            facts: receipt.origin(),
            receipt: receipt.without_details(),
        }
    }

    pub(super) fn position(&self) -> SeriesPosition<'_> {
        SeriesPosition { numbered: Some((&self.receipt.family, self.sequence)), taken: Some(self.receipt.created) }
    }

    /// Returns whether this run started after `other`. A refused run has no sequence number, and joined series were
    /// numbered separately, so those are compared by time.
    pub(super) fn is_after(&self, other: &Self) -> bool {
        if self.receipt.archive.is_empty() || self.receipt.family != other.receipt.family {
            self.receipt.created > other.receipt.created
        } else {
            // Only a good run advances the number. A failure with the same number as a good run therefore came first.
            self.sequence > other.sequence
        }
    }
}

//! Compares an archive that has passed with the earlier backups, before it is published.

use veritar_core::code::Severity;
use veritar_history::document::{Receipt, RunFinding};
use veritar_history::judgement::Objection;
use veritar_verify::Outcome;

use super::chain::{CensusUse, ChainWatch, advice_on_level, report_waiting_archives};
use super::readiness::record_readiness;
use super::succession::{self, assume_passed, choices_for, latest_good};
use super::{BackupOptions, BackupResult, InspectedBackup};
use crate::context::BackupContext;

/// Records the level, the losses and the readiness of the backup in its receipt, and the archives that it will keep.
pub(super) fn compare_with_earlier(
    inspected: &mut InspectedBackup,
    chain: &ChainWatch,
    is_packed: bool,
    options: &BackupOptions,
    context: &BackupContext,
    result: &mut BackupResult,
) {
    let BackupResult { receipt, outcome: Some(outcome), .. } = result else { return };
    let InspectedBackup { directory, series, .. } = &*inspected;

    succession::join_job_of_dump(receipt, outcome, series, options);
    let read_again = &|earlier: &Receipt| succession::read_again(earlier, &[], None, options, context);
    let census_use = chain.record_level(receipt, outcome, is_packed, series, directory, read_again);
    record_losses(receipt, outcome, census_use, inspected, options, context);

    // The receipt is written before anything is deleted, so the warnings about the deletions must be predicted.
    let InspectedBackup { directory, series, pruner, .. } = inspected;
    let predicted = pruner.predict_after(&assume_passed(receipt, series));
    let is_damaged = |earlier: &Receipt| pruner.knows_damage(earlier, &series.archive_decisions);
    result.objections = record_readiness(receipt, series, is_damaged, options);
    let errors = outcome.findings.iter().filter(|finding| finding.severity == Severity::Error);
    let unfinished = errors.filter(|error| !error.code.is_nonblocking_fault());
    result.objections.extend(unfinished.map(Objection::of_unfinished_check));
    report_waiting_archives(receipt, &predicted, series, directory);
    result.level_advice = advice_on_level(receipt, &predicted);
    // The disk is filling up, so each run warns anew.
    let level_warning = result.level_advice.clone().map(|advice| RunFinding::retention(&receipt.archive, advice));
    for warning in level_warning.into_iter().chain(predicted.all_warnings()) {
        receipt.add_warning(warning);
    }

    // The links of a chain are only counted, because each receipt would otherwise repeat all of them.
    receipt.kept_beyond_policy = predicted.beyond_policy;
    receipt.kept_beyond_policy.retain(|kept| kept.option.is_some());
}

fn record_losses(
    receipt: &mut Receipt,
    outcome: &Outcome,
    census_use: CensusUse,
    inspected: &InspectedBackup,
    options: &BackupOptions,
    context: &BackupContext,
) {
    let InspectedBackup { directory, series, inspection, .. } = inspected;
    let previous = latest_good(series, receipt);
    if let Some(totals) = outcome.totals {
        receipt.set_content_bytes(totals.payload_bytes, outcome.facts.census.as_deref(), previous);
    }

    let mut baseline = succession::baseline(receipt, series, directory, options, context);
    let is_secret = outcome.packaging().is_encrypted() || !receipt.is_unencrypted();
    let mut census = outcome.facts.census.as_deref();
    if let Some(changes) = census.take_if(|_| census_use == CensusUse::AddChanges) {
        receipt.add_changes_to_baseline(&mut baseline, changes, is_secret);
    }
    if let Some(census) = census {
        let (paths, unlock_key) = (&inspection.named_paths, inspection.unlock_key.as_ref());
        succession::add_missing_items(
            &mut baseline,
            &series.peers(receipt),
            census,
            paths,
            unlock_key,
            options,
            context,
        );
    }

    let choices = choices_for(receipt, options);
    // An incomplete baseline would end the protection of last copies. Without one, the next run continues from the
    // earlier receipts, and reads this archive.
    match directory.read_error() {
        Some(error) => receipt.compare_only_size(previous, &choices, error),
        None => receipt.compare(baseline, previous, census, is_secret, &choices),
    }
}

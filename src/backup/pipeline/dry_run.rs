//! Reports what a backup would write and delete, without changing anything.
//!
//! The dry run builds the receipt (the JSON description of the run) that the backup would get, because the retention
//! policy works on receipts. That receipt is never stored.

use std::path::PathBuf;
use std::sync::Arc;
use veritar_history::Level;
use veritar_history::document::{ChainPosition, LevelBasis, Receipt, RunFinding};

use super::chain::STATE_UNKNOWN_LEVEL;
use super::succession::{assume_passed, choices_for, identify_secrets, join_series, latest_good};
use super::{BackupOptions, OnFailure, inspect, new_receipt};
use crate::context::{BackupContext, CommandRecord};
use crate::error::BackupError;
use crate::product::{Inspection, PlannedStep, Product};
use crate::publish::{Expired, Pruner, Retention, expired_failed};
use crate::receipt::{RecordRun as _, encoding_info};
use crate::series::JoinedSeries;

/// The result of a dry run.
#[derive(Debug)]
pub struct Preview {
    /// The read-only commands that the dry run executed.
    pub commands: Vec<CommandRecord>,
    /// The facts about the product that these commands returned.
    pub inspection: Inspection,
    /// The steps that a backup would take.
    pub steps: Vec<PlannedStep>,
    /// The path that the archive would have.
    pub archive: PathBuf,
    /// The warnings that the backup would have, as far as they are known before it runs.
    pub warnings: Vec<String>,
    /// The archives that would be deleted, assuming that the new archive passes and is as large as the latest one.
    pub expired: Expired,
    /// Whether some of them are only deleted if the new archive turns out to be a full backup.
    pub depends_on_level: bool,
    /// The failed archives and failure reports that would be deleted.
    pub expired_failed: Expired,
}

/// Reports what [`back_up`](super::back_up) would do. Runs read-only commands only.
///
/// # Errors
/// Returns the error with which the backup would fail.
pub fn preview(
    product: &mut dyn Product,
    options: &BackupOptions,
    context: &BackupContext,
) -> Result<Preview, BackupError> {
    options.encoding.check()?;
    options.check_mounted()?;
    let inspection = inspect(product, options, context)?;
    let mut receipt = new_receipt(product, options, context);
    receipt.add_inspection(&inspection);
    let encoding = options.encoding_for(inspection.format);
    receipt.archive = options.file_name(&inspection.name, &inspection, &encoding);
    receipt.sealed = Some(encoding_info(&encoding, inspection.format));

    let mut pruner = Pruner::dry_run(&options.target, options.retention, Arc::clone(&context.stop))?;
    let series = join_series(&mut receipt, &inspection, &pruner, options, context)?;
    identify_secrets(&mut receipt, &inspection, &series, &mut pruner, options, Vec::new())?;
    receipt.level = Some(expected_level(&inspection, &receipt, &series, options));
    if receipt.level == Some(LevelBasis::Unknown) && options.retention != Retention::default() {
        let message = format!(
            "unless the command writes one dump or database, nothing shows that its backups are full, and none is \
             deleted; {STATE_UNKNOWN_LEVEL}"
        );
        receipt.add_warning(RunFinding::retention("level", message));
    }

    let mut assumed = assume_passed(&receipt, &series);
    if let Some(baseline) = &mut assumed.baseline {
        baseline.hide_losses(&choices_for(&receipt, options).accepted);
    }
    let mut expired = pruner.predict_after(&assumed);
    let mut depends_on_level = false;
    if assumed.may_be_incremental() && options.level != Some(Level::Incremental) {
        // Only the archive shows its level, and a full backup lets the earlier chains expire.
        assumed.chain = Some(ChainPosition::default());
        assume_size_of_full_backup(&mut assumed, &series);
        let after_full = pruner.predict_after(&assumed);
        depends_on_level = after_full.archives.iter().any(|archive| !expired.archives.contains(archive));
        if depends_on_level {
            expired = with_deletions_of(after_full, expired);
        }
    }
    let expired_failed = match options.on_failure {
        OnFailure::KeepNewest(max_count) => expired_failed(&options.target, max_count, &series.id)?,
        OnFailure::Keep | OnFailure::Discard => Expired::default(),
    };
    for warning in expired.all_warnings().into_iter().chain(expired_failed.all_warnings()) {
        receipt.add_warning(warning);
    }

    Ok(Preview {
        commands: context.commands(),
        steps: product.plan(),
        archive: options.target.path().join(&receipt.archive),
        warnings: receipt.warnings,
        expired,
        depends_on_level,
        expired_failed,
        inspection,
    })
}

/// Returns the evidence that the backup will have for its level. Its content is assumed to prove what the last one did.
fn expected_level(
    inspection: &Inspection,
    next: &Receipt,
    series: &JoinedSeries,
    options: &BackupOptions,
) -> LevelBasis {
    let was_proved = latest_good(series, next).is_some_and(|latest| latest.level == Some(LevelBasis::Proved));
    match options.level {
        Some(_) => LevelBasis::Stated,
        None if !inspection.may_select_changes || inspection.incremental_mode.is_some() || was_proved => {
            LevelBasis::Proved
        }
        None => LevelBasis::Unknown,
    }
}

/// Gives `assumed` the size and the report of the largest earlier backup, so that no deletion is left out.
fn assume_size_of_full_backup(assumed: &mut Receipt, series: &JoinedSeries) {
    let Some(largest) = series.peers(assumed).into_iter().max_by_key(|earlier| earlier.content_bytes) else { return };
    assumed.report.clone_from(&largest.report);
    assumed.bytes = largest.bytes;
    assumed.content_bytes = largest.content_bytes;
}

/// Adds the archives that only the `other` prediction deletes.
fn with_deletions_of(mut expired: Expired, other: Expired) -> Expired {
    for archive in other.archives {
        if !expired.archives.contains(&archive) {
            expired.kept.retain(|(kept, _)| *kept != archive);
            expired.archives.push(archive);
        }
    }
    expired
}

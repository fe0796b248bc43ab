//! Runs a backup of any [`Product`], from the first lookup to the published archive.
//!
//! ```text
//! lock the directory ─► inspect ─► check the free space
//!   ─► product ─► encoder ─► hidden file, and the verifier at the same time
//!   ─► fsync, read back, rename, write the receipt ─► write PAR2 files ─► delete expired archives
//! ```
//! The archive is published only if it was written completely and passed verification. Every run produces a receipt,
//! even if it fails. No service is stopped and no backup command runs until the directory is locked, the name is known
//! to be free and the encryption keys are validated.
//!
//! If the archive is encrypted only to certificates whose secret keys are not available, veritar cannot decrypt it. In
//! that case, the verifier reads the bytes before they are encrypted.
//!
//! A *product* is the thing that is backed up, such as Docker Swarm. The backups of a series have increasing sequence
//! numbers.

mod chain;
mod comparison;
mod dry_run;
mod options;
mod own_rules;
mod prepare;
mod readiness;
mod result;
mod snapshot;
mod stream;
mod succession;

pub use dry_run::{Preview, preview};
pub use options::{BackupOptions, OnFailure};
pub use result::BackupResult;

use std::sync::Arc;
use std::time::{Duration, Instant};

use tracing::debug;
use veritar_core::known::Producer;
use veritar_core::{SecretProvider, code, escaped_path};
use veritar_history::document::{Receipt, RunCode, RunFinding, VerifiedBytes, named_series};
use veritar_io::ArchivePath;
use veritar_verify::{Outcome, ParityLayout, Verdict};

use crate::context::BackupContext;
use crate::error::BackupError;
use crate::product::{Inspection, Product, ProductFormat, ProductReport};
use crate::publish::{
    PendingArchive, Pruner, PublishError, PublishedArchive, ReadBack, TargetDirectory, WrittenArchive,
    write_refusal_report,
};
use crate::receipt::RecordRun as _;
use crate::secret_change::WatchedSecrets;
use crate::series::JoinedSeries;
use prepare::{PreparedBackup, change_suffix, prepare};
use stream::{StreamOptions, StreamResult, stream};
use succession::{assume_passed, choices_for, join_series};

/// The time between two attempts to lock the target directory.
const LOCK_INTERVAL: Duration = Duration::from_millis(500);

/// The advice for `veritar backup command` if the data has an unknown format.
const UNKNOWN_FORMAT_FIX: &str = "Check that this is the data that you meant to back up. To back up a file in a format \
                                  that veritar does not know, put it in a directory, and give that directory with \
                                  `--path`. If the program writes CSV, add `--suffix csv`.";

/// The advice for `veritar backup command` if the data looks like a message.
const MESSAGE_FIX: &str = "Check that the program writes the backup to its standard output, or name its output file \
                           with `--path`. If the program writes CSV, add `--suffix csv`.";

/// Creates the receipt of a run that has not looked at the product or the target yet.
fn new_receipt(product: &dyn Product, options: &BackupOptions, context: &BackupContext) -> Receipt {
    let mut receipt = Receipt::new(product.name(), context.now.timestamp());
    receipt.family = product.series();
    receipt.machine.clone_from(&context.machine);
    receipt.plan_entry.clone_from(&options.plan_entry);
    if let Some(series) = &options.series {
        receipt.set_named_series(series);
    }
    receipt
}

/// Runs a backup. Errors are part of the result, so that there is always a receipt.
pub fn back_up(
    product: &mut dyn Product,
    options: &BackupOptions,
    context: &BackupContext,
    secrets: &mut dyn SecretProvider,
) -> BackupResult {
    let mut result = BackupResult::new(new_receipt(product, options, context));

    match lock_and_inspect(product, options, context, &mut result.receipt) {
        Ok(mut inspected) => {
            match prepare(&mut inspected, options, context, &mut result) {
                Ok(mut prepared) => {
                    if let Some(suffix) = product.create_data(context) {
                        change_suffix(suffix, &mut inspected, &mut prepared, options, context, &mut result.receipt);
                    }
                    run(product, options, context, secrets, &mut inspected, prepared, &mut result);
                }
                Err(error) => result.errors.push(error),
            }
            delete_expired(&mut inspected, options, &mut result);
            result.finish_receipt(context);
            if result.published.is_some() {
                inspected.directory.remove_refusal_report(&result.receipt);
            } else if result.failed_file.is_none() {
                write_refusal_report(result.receipt.clone(), &options.target, options.required_mount.as_deref());
            }
        }
        Err(error) => {
            result.errors.push(error);
            result.finish_receipt(context);
            write_refusal_report(result.receipt.clone(), &options.target, options.required_mount.as_deref());
        }
    }
    result
}

fn inspect(
    product: &mut dyn Product,
    options: &BackupOptions,
    context: &BackupContext,
) -> Result<Inspection, BackupError> {
    if let Some(lock) = options.object_lock {
        options.target.check_object_lock(lock)?;
    }
    let mut inspection = product.inspect(context)?;
    if let Some(series) = &options.series {
        inspection.family = named_series(product.name(), series);
        inspection.is_shared = true;
    }
    Ok(inspection)
}

/// A backup whose target is locked, whose product is inspected, and whose series is known.
struct InspectedBackup {
    inspection: Inspection,
    directory: TargetDirectory,
    series: JoinedSeries,
    pruner: Pruner,
}

/// Locks the directory and inspects the product. The lock is taken first, because the inspection could become outdated
/// during a long wait for it.
fn lock_and_inspect(
    product: &mut dyn Product,
    options: &BackupOptions,
    context: &BackupContext,
    receipt: &mut Receipt,
) -> Result<InspectedBackup, BackupError> {
    options.encoding.check()?;
    options.check_mounted()?;
    debug!("opening and locking the target");
    let directory = lock(options, context)?;
    let inspection = inspect(product, options, context)?;
    receipt.add_inspection(&inspection);

    for leftover in directory.leftovers() {
        let path = escaped_path(&leftover.path);
        let message = match leftover.kept {
            None => format!("partial file of a crashed run: {path} (removed)"),
            Some(reason) => format!("partial file of another run: {path} (kept: {reason})"),
        };
        receipt.add_warning(RunFinding::new(RunCode::Advice, path.to_string(), message));
    }

    let pruner = Pruner::new(&directory, options.retention, Arc::clone(&context.stop));
    let series = join_series(receipt, &inspection, &pruner, options, context)?;
    // `join_series` has derived the sequence number from the receipts of published archives. If the user has moved
    // those receipts away, the number starts again at 1, while an older failure report may have the number 7. If this
    // run then failed, its report would count as the older one and be deleted first. Raising the number prevents that.
    receipt.sequence = receipt.sequence.max(directory.last_failed_sequence(&series.id));
    Ok(InspectedBackup { inspection, directory, series, pruner })
}

/// Opens the target. If another run has locked it, waits for up to [`BackupOptions::lock_timeout`].
fn lock(options: &BackupOptions, context: &BackupContext) -> Result<TargetDirectory, BackupError> {
    let start = Instant::now();
    let mut is_waiting = false;
    loop {
        let error = match TargetDirectory::open(&options.target) {
            Err(error @ PublishError::Locked { .. }) if start.elapsed() < options.lock_timeout => error,
            result => return Ok(result?),
        };
        if !is_waiting {
            is_waiting = true;
            debug!("waiting, because another run has locked the target");
            context.notify(&format!("waiting up to {} s: {error}", options.lock_timeout.as_secs()));
        }
        context.check_stop()?;
        std::thread::sleep(LOCK_INTERVAL);
    }
}

/// Adds advice to the findings which say that the output of the user's command is no archive.
fn advise_on_command(result: &mut BackupResult) {
    for finding in result.outcome.iter_mut().flat_map(|outcome| &mut outcome.findings) {
        if *finding.code == code::SOURCE_UNRECOGNISED {
            finding.fix = Some(UNKNOWN_FORMAT_FIX.to_owned());
        } else if *finding.code == code::SOURCE_NO_ARCHIVE {
            finding.fix.get_or_insert_with(|| MESSAGE_FIX.to_owned());
        }
    }
}

/// Writes and verifies the archive. Then publishes it if it passed, and otherwise keeps or discards it.
fn run(
    product: &mut dyn Product,
    options: &BackupOptions,
    context: &BackupContext,
    secrets: &mut dyn SecretProvider,
    inspected: &mut InspectedBackup,
    prepared: PreparedBackup,
    result: &mut BackupResult,
) {
    let InspectedBackup { series, pruner, inspection, .. } = inspected;
    let Inspection { format, named_paths, .. } = &*inspection;
    let format = *format;
    let PreparedBackup { mut archive, writer, encoding, verified, verify, survey, chain, .. } = prepared;
    let name = result.receipt.archive.clone();
    let created = result.receipt.created;
    let stream_options = StreamOptions {
        name: &name,
        destination: ArchivePath::from_report_source(&options.target.path().join(&name).to_string_lossy()),
        created,
        named_paths,
        skips_layers_by_default: result.receipt.is_by(Producer::Images),
        survey,
        verified,
        encoding: &encoding,
        verify: &verify,
        stop: &context.stop,
    };
    let mut secrets = WatchedSecrets { provider: secrets, used: Vec::new() };
    let mut streamed = stream(&stream_options, writer, &mut secrets, |out| product.write_archive(context, out));
    if let (Ok(_), Ok(outcome)) = (&streamed.archive, &mut streamed.outcome) {
        chain.excuse_unchanged_files(outcome);
        outcome.verdict = own_rules::verdict_for_publishing(outcome, &verify);
        own_rules::warn_about_unused_rules(outcome, &verify, &mut result.receipt);
    }
    let product_bytes = streamed.product_bytes;
    let is_packed = streamed.archive.as_ref().is_ok_and(|(report, _)| report.is_packed);
    let is_copy_complete = streamed.archive.is_ok();
    if let Ok((report, _)) = &mut streamed.archive {
        let choices = choices_for(&result.receipt, options);
        for torn in report.warnings.iter_mut().filter(|finding| finding.is_torn) {
            torn.is_note = !torn.is_unaccepted_tear(&choices);
        }
    }

    // The product's own errors come first, because an engine that is down is more urgent than a missing archive.
    result.errors.extend(context.take_errors());
    for warning in context.take_warnings() {
        result.receipt.add_warning(warning);
    }
    let written = record_stream(streamed, verified, result);
    if result.receipt.is_by(Producer::Command) {
        advise_on_command(result);
    }
    let packaging = result.outcome.as_ref().map(|outcome| outcome.packaging());
    if packaging.is_some_and(|packaging| packaging.has_zip_password || packaging.has_openssl_layer()) {
        let identified =
            succession::identify_secrets(&mut result.receipt, inspection, series, pruner, options, secrets.used);
        result.errors.extend(identified.err());
    }

    let has_passed = check_verdict_and_encryption(format, result);
    if has_passed {
        // The warnings about the size and the deletions depend on the report, so it is added now.
        result.finish_receipt(context);
        comparison::compare_with_earlier(inspected, &chain, is_packed, options, context, result);
    }

    if let Err(stopped) = context.check_stop() {
        if !result.errors.iter().any(BackupError::is_stopped) {
            result.errors.push(stopped);
        }
    } else if has_passed && let Some(written) = written {
        publish(&mut archive, written, options, context, result);
    }

    if result.published.is_none() && is_copy_complete && product.waits_for_failed_archive() {
        let report = match keep_or_discard_failed(archive, format, product_bytes, options, context, result) {
            true => product.clean_up_after_keeping(context),
            false => product.clean_up(context, false),
        };
        result.receipt.add_report(&report);
        return result.errors.extend(context.take_errors());
    }

    result.receipt.add_report(&product.clean_up(context, result.published.is_some()));
    result.errors.extend(context.take_errors());
    if result.published.is_none() {
        keep_or_discard_failed(archive, format, product_bytes, options, context, result);
        return;
    }
    chain.finish(&inspected.directory);
    if let Some(published) = &result.published
        && let Err(error) = write_parity(&inspected.directory, &name, published, options, context)
    {
        result.errors.push(error);
    }
}

/// Applies [`BackupOptions::on_failure`] to an archive that was not published. Returns whether its content is kept.
fn keep_or_discard_failed(
    archive: PendingArchive,
    format: ProductFormat,
    product_bytes: u64,
    options: &BackupOptions,
    context: &BackupContext,
    result: &mut BackupResult,
) -> bool {
    result.receipt.readiness = None;
    result.receipt.redundancy = None;
    result.finish_receipt(context);
    let report = result.receipt.to_json();

    // In the following three cases, the report is kept without the archive.
    // If the product wrote nothing, the file has only the encoder's headers.
    let is_empty = product_bytes == 0;
    // Data that the product failed to encrypt must not remain in the target.
    let is_unencrypted = format == ProductFormat::OpenPgp && result.outcome.as_ref().is_some_and(is_known_unencrypted);
    // An incomplete archive that has filled the disk would block the next backup.
    let has_filled_disk = result.is_out_of_space() && !result.is_complete;

    let keeps_only_report = is_empty || is_unencrypted || has_filled_disk;

    let kept = match options.on_failure {
        OnFailure::Discard => archive.discard().map(|()| None),
        OnFailure::Keep | OnFailure::KeepNewest(_) if keeps_only_report => archive.keep_report(&report).map(Some),
        OnFailure::Keep | OnFailure::KeepNewest(_) => archive.keep_failed(&report),
    };
    match kept {
        Ok(file) => result.failed_file = file,
        Err(error) => result.errors.push(error.into()),
    }
    result.failed_file.is_some() && !keeps_only_report
}

/// Writes the PAR2 files, if the user asked for them. They hold recovery data that can repair a damaged archive.
fn write_parity(
    directory: &TargetDirectory,
    name: &str,
    archive: &PublishedArchive,
    options: &BackupOptions,
    context: &BackupContext,
) -> Result<(), BackupError> {
    let Some(percent) = options.redundancy else { return Ok(()) };
    context.notify(&format!("writing PAR2 files with {percent} redundancy"));
    let layout = ParityLayout::new(name, archive.bytes, percent);
    let written =
        directory.write_parity(archive, &layout, options.object_lock, options.verify.read.threads, &context.stop);
    let Err(error) = written else { return Ok(()) };

    // A stop request makes the write fail, and is then the real cause.
    context.check_stop()?;
    Err(BackupError::Parity(error))
}

/// Deletes expired archives. It must run after the files of this run have been synced. Its failures are only warnings,
/// because they do not affect the archive of this run.
fn delete_expired(inspected: &mut InspectedBackup, options: &BackupOptions, result: &mut BackupResult) {
    let InspectedBackup { directory, series, pruner, .. } = inspected;
    let is_out_of_space = result.published.is_none() && result.is_out_of_space();
    // Archives are only deleted after a complete success, or to free a full disk. After any other error, such as a
    // failed object lock on the new archive, the older archives may still be needed.
    if result.is_success() {
        result.add_expired(pruner.prune_after(&result.receipt));
    } else if is_out_of_space {
        result.add_expired(pruner.make_room(&assume_passed(&result.receipt, series)));
    }

    // Older failed archives are deleted if this run has added an archive or a report, or if the disk is full.
    let has_added_file = result.published.is_some() || result.failed_file.is_some();
    if let OnFailure::KeepNewest(max_count) = options.on_failure
        && (has_added_file || is_out_of_space)
    {
        result.expired_failed = directory.delete_expired_failed(max_count, &series.id, result.failed_file.as_deref());
    }
    for warning in result.expired.all_warnings().into_iter().chain(result.expired_failed.all_warnings()) {
        result.receipt.add_warning(warning);
    }
}

/// Records the result of [`stream()`] in `result`. Returns the written archive if it is complete.
fn record_stream(streamed: StreamResult, verified: VerifiedBytes, result: &mut BackupResult) -> Option<WrittenArchive> {
    let StreamResult { archive, product_bytes, outcome } = streamed;
    let mut written = match archive {
        Ok((ProductReport { failure: Some(error), .. }, _)) => {
            result.errors.push(error);
            return None;
        }
        Ok((report, written)) => {
            result.receipt.add_report(&report);
            written
        }
        Err(write_error) => {
            result.errors.push(write_error);
            // An error of the verifier adds nothing to the write error. Its verdict is only meaningful if the product
            // wrote something. A pass is not shown, because an incomplete archive can look valid.
            if let Ok(outcome) = outcome
                && product_bytes > 0
                && outcome.verdict != Verdict::Pass
            {
                result.outcome = Some(outcome);
            }
            return None;
        }
    };

    match outcome {
        Ok(mut outcome) => {
            // The verdict and the verifier's digests are only valid if the verifier has read every byte.
            let expected_bytes = match verified {
                VerifiedBytes::AsWritten => written.bytes(),
                VerifiedBytes::BeforeEncryption => product_bytes,
            };
            if outcome.bytes == expected_bytes {
                if verified == VerifiedBytes::AsWritten {
                    written = written.with_digests(outcome.digests);
                }
            } else if outcome.verdict == Verdict::Pass {
                let message =
                    format!("the verifier read only {} of {expected_bytes} bytes; please report this", outcome.bytes);
                result.errors.push(BackupError::Refused(message));
                outcome.verdict = Verdict::Inconclusive;
            }
            result.outcome = Some(outcome);
        }
        Err(verifier_error) => result.errors.push(verifier_error),
    }
    result.set_written(&written);
    Some(written)
}

/// Returns whether the archive passed verification. If the product was supposed to encrypt the archive and did not,
/// this adds an error to `result` and returns `false`.
fn check_verdict_and_encryption(format: ProductFormat, result: &mut BackupResult) -> bool {
    let Some(outcome) = result.outcome.as_ref().filter(|outcome| outcome.verdict == Verdict::Pass) else {
        return false;
    };
    if format == ProductFormat::OpenPgp && !outcome.packaging().is_encrypted() {
        result.errors.push(BackupError::Refused(
            "the product did not encrypt the archive as requested, so the archive was deleted; check why \
             the product did not get the passphrase, or let veritar encrypt the archive"
                .to_owned(),
        ));
        return false;
    }
    true
}

/// Returns whether the archive is certainly not encrypted. That is the case if none of its formats can encrypt, or if
/// it passed verification without a cipher. In a message that did not pass, damage may have hidden the cipher.
fn is_known_unencrypted(outcome: &Outcome) -> bool {
    let packaging = outcome.packaging();
    !packaging.may_be_encrypted() || (outcome.verdict == Verdict::Pass && !packaging.is_encrypted())
}

/// Completes the receipt, gives the archive its final name, and applies the object lock.
fn publish(
    archive: &mut PendingArchive,
    written: WrittenArchive,
    options: &BackupOptions,
    context: &BackupContext,
    result: &mut BackupResult,
) {
    result.receipt.read_back = options.read_back;
    result.receipt.set_object_lock(options.object_lock);
    if let Some(percent) = options.redundancy {
        result.receipt.set_redundancy(percent);
    }
    result.finish_receipt(context);

    debug!("{}: syncing, and publishing in the series {}", result.receipt.archive, result.receipt.family);
    let read_back = if options.read_back { ReadBack::Digests } else { ReadBack::No };
    match archive.publish(written.clone(), &result.receipt.to_stored_json(&written), read_back) {
        Ok(published) => {
            if let Some(lock) = options.object_lock {
                let receipt = &mut result.receipt;
                let locked = archive.lock(lock, &mut |locked_until| {
                    receipt.set_locked_until(locked_until);
                    receipt.to_stored_json(&written)
                });
                if let Err(error) = locked {
                    result.errors.push(error.into());
                }
            }
            result.published = Some(published);
        }
        Err(error) => result.errors.push(error.into()),
    }
}

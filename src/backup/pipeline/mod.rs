//! Runs a backup of any [`Product`], from the first lookup to the published archive.
//!
//! ```text
//! inspect ─► lock folder, check space ─► product ─► encoder ─┬─► file ─► fsync, read back, rename, receipt ─► PAR2 ─► delete expired
//!                                                            └─► verifier ─► verdict ─┘
//! ```
//! The archive is published only if the product, the encoder, the file and the verdict are all good. There is always a
//! receipt. Nothing is stopped or run before the folder is locked, the name is free and the encryption keys are valid.
//!
//! An archive that is encrypted to certificates only cannot be decrypted here. It is verified before the encryption then.

mod dry_run;
mod options;
mod stream;
mod succession;

pub use dry_run::{Preview, preview};
pub use options::{BackupOptions, OnFailure};

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use veritar_core::{SecretProvider, escaped_path, escaped_short};
use veritar_verify::document::{Receipt, VerifiedBytes, named_family};
use veritar_verify::{HashAlgorithms, Layer, Outcome, ParityLayout, Verdict, VerifyOptions};

use crate::context::BackupContext;
use crate::encrypt::ArchiveEncoding;
use crate::error::BackupError;
use crate::product::{Inspection, Product, ProductFormat};
use crate::publish::{
    ArchiveWriter, Expired, PendingArchive, Pruner, PublishError, PublishedArchive, ReadBack, TargetFolder,
    WrittenArchive, leave_trace,
};
use crate::receipt::{EarlierWarnings, RecordRun as _, encoding_info};
use crate::series::JoinedSeries;
use stream::{StreamOptions, StreamResult, stream};
use succession::{assume_passed, identify_secrets, join_series, latest_good};

/// Time between two attempts to lock the target folder.
const LOCK_INTERVAL: Duration = Duration::from_millis(500);

/// The result of a backup.
#[derive(Debug)]
pub struct BackupResult {
    /// The receipt.
    pub receipt: Receipt,
    /// The verifier's result; `None` if the run ended before.
    pub outcome: Option<Outcome>,
    /// The archive, if it was published.
    pub published: Option<PublishedArchive>,
    /// The failed archive, or its report if there is no archive.
    pub failed_file: Option<PathBuf>,
    /// Archives deleted by the [retention](BackupOptions::retention).
    pub expired: Expired,
    /// Older failed archives and reports deleted by [`OnFailure::KeepNewest`].
    pub expired_failed: Expired,
    /// All errors in order. If an archive was published, they do not affect it.
    pub errors: Vec<BackupError>,
    /// Whether the archive file is complete.
    is_complete: bool,
    earlier: EarlierWarnings,
}

impl BackupResult {
    /// Whether the archive was published, and nothing else failed.
    pub fn is_success(&self) -> bool {
        self.published.is_some() && self.errors.is_empty()
    }

    /// Whether the run failed because the disk is full or the quota is exceeded.
    fn is_out_of_space(&self) -> bool {
        self.errors.first().is_some_and(BackupError::is_target_full)
    }

    /// Adds the result of a later round of deletions in the same run.
    fn add_expired(&mut self, mut later: Expired) {
        later.archives.splice(..0, std::mem::take(&mut self.expired.archives));
        self.expired = later;
    }

    fn set_written(&mut self, written: &WrittenArchive) {
        self.is_complete = true;
        self.receipt.set_written(written);
    }

    fn finish_receipt(&mut self, context: &BackupContext) {
        let outcome = self.outcome.as_ref();
        let verdict = outcome.filter(|_| self.is_complete).map(|outcome| outcome.verdict);
        self.receipt.finish(&context.commands(), &self.errors, verdict, outcome, &self.earlier);
    }
}

/// The receipt of a run that has not looked at the product or the target yet.
fn new_receipt(product: &dyn Product, options: &BackupOptions, context: &BackupContext) -> Receipt {
    let mut receipt = Receipt::new(product.name(), context.now.timestamp());
    receipt.family = product.family();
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
    let mut result = BackupResult {
        receipt: new_receipt(product, options, context),
        outcome: None,
        published: None,
        failed_file: None,
        expired: Expired::default(),
        expired_failed: Expired::default(),
        errors: Vec::new(),
        is_complete: false,
        earlier: EarlierWarnings::default(),
    };
    match lock_and_inspect(product, options, context, &mut result.receipt) {
        Ok(mut inspected) => {
            match prepare(&mut inspected, options, context, &mut result) {
                Ok(prepared) => run(product, options, context, secrets, &mut inspected, prepared, &mut result),
                Err(error) => result.errors.push(error),
            }
            delete_expired(&mut inspected, options, &mut result);
            result.finish_receipt(context);
            if result.published.is_some() {
                inspected.folder.remove_trace(&result.receipt);
            } else if result.failed_file.is_none() {
                leave_trace(result.receipt.clone(), &options.target, options.required_mount.as_deref());
            }
        }
        Err(error) => {
            result.errors.push(error);
            result.finish_receipt(context);
            leave_trace(result.receipt.clone(), &options.target, options.required_mount.as_deref());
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
        inspection.family = named_family(product.name(), series);
        inspection.is_shared = true;
    }
    Ok(inspection)
}

/// A product that was looked up, and the series that its archive will belong to.
struct InspectedBackup {
    inspection: Inspection,
    folder: TargetFolder,
    series: JoinedSeries,
    pruner: Pruner,
}

/// Locks the folder first, because waiting for it can take long.
fn lock_and_inspect(
    product: &mut dyn Product,
    options: &BackupOptions,
    context: &BackupContext,
    receipt: &mut Receipt,
) -> Result<InspectedBackup, BackupError> {
    options.encoding.check()?;
    options.check_mounted()?;
    let folder = lock(options, context)?;
    let inspection = inspect(product, options, context)?;
    receipt.add_inspection(&inspection);
    for leftover in folder.leftovers() {
        let path = escaped_path(&leftover.path);
        receipt.add_warning(match leftover.kept {
            None => format!("partial file of a crashed run: {path} (removed)"),
            Some(reason) => format!("partial file of another run: {path} (kept: {reason})"),
        });
    }
    let pruner = Pruner::new(&folder, options.retention, Arc::clone(&context.stop));
    let series = join_series(receipt, &inspection, &pruner, options, context)?;
    // Receipts may have been moved away since a run failed. Its number must not make it look later than this run.
    receipt.sequence = receipt.sequence.max(folder.last_failed_sequence(&series.id));
    Ok(InspectedBackup { inspection, folder, series, pruner })
}

fn lock(options: &BackupOptions, context: &BackupContext) -> Result<TargetFolder, BackupError> {
    let start = Instant::now();
    let mut is_waiting = false;
    loop {
        let error = match TargetFolder::open(&options.target) {
            Err(error @ PublishError::Locked { .. }) if start.elapsed() < options.lock_timeout => error,
            result => return Ok(result?),
        };
        if !std::mem::replace(&mut is_waiting, true) {
            context.notify(&format!("waiting up to {} s: {error}", options.lock_timeout.as_secs()));
        }
        context.check_stop()?;
        std::thread::sleep(LOCK_INTERVAL);
    }
}

/// A backup whose preconditions have been checked.
struct PreparedBackup {
    archive: PendingArchive,
    writer: ArchiveWriter,
    encoding: ArchiveEncoding,
    verified: VerifiedBytes,
    verify: VerifyOptions,
}

fn prepare(
    inspected: &mut InspectedBackup,
    options: &BackupOptions,
    context: &BackupContext,
    result: &mut BackupResult,
) -> Result<PreparedBackup, BackupError> {
    let InspectedBackup { inspection, folder, series, pruner } = inspected;
    if let Some(latest) = latest_good(series).and_then(|latest| folder.full_receipt(&latest.archive)) {
        result.earlier = EarlierWarnings::of(&latest);
    }
    let encoding = options.encoding_for(inspection.format);
    result.receipt.archive = options.file_name(&inspection.name, inspection, &encoding);
    identify_secrets(&mut result.receipt, inspection, series, pruner, options)?;

    // If the product cannot estimate its size, the archive is probably as large as the latest one.
    let probable_bytes = inspection.expected_bytes.or(latest_good(series).map(|latest| latest.bytes));
    if folder.lacks_space_for(probable_bytes.unwrap_or(0)) {
        result.add_expired(pruner.make_room(&assume_passed(&result.receipt, series)));
    }

    let receipt = &mut result.receipt;
    let can_verify_file = encoding.encryption.is_none() || options.can_decrypt;
    let verified = if can_verify_file { VerifiedBytes::AsWritten } else { VerifiedBytes::BeforeEncryption };
    // The receipt and the read-back need at least one digest.
    let requested = options.verify.read.archive_hashes;
    let hashes = if requested.any() { requested } else { HashAlgorithms::SHA256 };
    // Whichever sees the bytes of the file hashes them, and the other does not.
    let (writer_hashes, verifier_hashes) = match verified {
        VerifiedBytes::AsWritten => (HashAlgorithms::NONE, hashes),
        VerifiedBytes::BeforeEncryption => (hashes, HashAlgorithms::NONE),
    };
    // Several backups of a host can start in the same second.
    let mut later_names = options.later_names(inspection, context);
    let (archive, writer) = loop {
        let created = folder.create_archive(&receipt.archive, inspection.expected_bytes, writer_hashes);
        let is_taken = matches!(created, Err(PublishError::Exists { .. }));
        match later_names.next().filter(|_| is_taken) {
            Some(name) => receipt.archive = options.file_name(&name, inspection, &encoding),
            None => break created?,
        }
    };
    let mut verify = options.verify.clone();
    verify.read.archive_hashes = verifier_hashes;
    receipt.sealed = Some(encoding_info(&encoding, inspection.format));
    receipt.set_verified(verified);
    if verify.previous_bytes.is_none() {
        let mut present = series.receipts.iter().rev().filter(|previous| pruner.is_present(previous));
        if let Some(previous) = present.find(|previous| receipt.comparable_bytes(previous).is_some()) {
            verify.previous_bytes = receipt.comparable_bytes(previous);
            receipt.add_fact("previous", escaped_short(previous.archive.as_bytes()));
        }
    }
    Ok(PreparedBackup { archive, writer, encoding, verified, verify })
}

fn run(
    product: &mut dyn Product,
    options: &BackupOptions,
    context: &BackupContext,
    secrets: &mut dyn SecretProvider,
    inspected: &mut InspectedBackup,
    prepared: PreparedBackup,
    result: &mut BackupResult,
) {
    let InspectedBackup { folder, series, pruner, inspection: Inspection { format, .. } } = inspected;
    let PreparedBackup { mut archive, writer, encoding, verified, verify } = prepared;
    let name = result.receipt.archive.clone();
    let created = result.receipt.created;
    let stream_options =
        StreamOptions { name: &name, created, verified, encoding: &encoding, verify: &verify, stop: &context.stop };
    let streamed = stream(&stream_options, writer, secrets, |out| product.write_archive(context, out));
    let product_bytes = streamed.product_bytes;
    // First, because an engine that is down is more urgent than a missing archive.
    result.errors.extend(context.take_errors());
    context.take_warnings().into_iter().for_each(|warning| result.receipt.add_warning(warning));
    let written = record_stream(streamed, verified, result);
    let has_passed = has_passed(*format, result);
    if let Some(outcome) = result.outcome.as_ref().filter(|_| has_passed) {
        if let Some(totals) = outcome.totals {
            result.receipt.set_content_bytes(totals.payload_bytes);
        }
        // The receipt is written before anything is deleted, and must already have the warnings about that.
        for warning in pruner.predict_after(&assume_passed(&result.receipt, series)).all_warnings() {
            result.receipt.add_warning(warning);
        }
    }
    let stopped = context.check_stop().err();
    match written {
        Some(written) if has_passed && stopped.is_none() => {
            publish(&mut archive, written, options, context, result);
        }
        _ => result.errors.extend(stopped.filter(|_| !result.errors.iter().any(BackupError::is_stopped))),
    }
    result.receipt.add_report(&product.clean_up(context, result.published.is_some()));
    result.errors.extend(context.take_errors());
    if let Some(published) = &result.published {
        result.errors.extend(write_parity(folder, &name, published, options, context).err());
        return;
    }
    result.receipt.redundancy = None;
    result.finish_receipt(context);
    let report = result.receipt.to_json();
    let is_unencrypted = *format == ProductFormat::OpenPgp
        && result.outcome.as_ref().is_some_and(|outcome| outcome.layers.iter().all(|layer| layer.format != "openpgp"));
    let has_filled_disk = result.is_out_of_space() && !result.is_complete;
    let kept = match options.on_failure {
        OnFailure::Discard => archive.discard().map(|()| None),
        // Without a byte from the product, the file has only the headers of the encoder. And what the product was to encrypt, but
        // did not, must not stay on the target. Nor must a fragment that has filled the disk.
        OnFailure::Keep | OnFailure::KeepNewest(_) if product_bytes == 0 || is_unencrypted || has_filled_disk => {
            archive.keep_report(&report).map(Some)
        }
        OnFailure::Keep | OnFailure::KeepNewest(_) => archive.keep_failed(&report),
    };
    match kept {
        Ok(file) => result.failed_file = file,
        Err(error) => result.errors.push(error.into()),
    }
}

fn write_parity(
    folder: &TargetFolder,
    name: &str,
    archive: &PublishedArchive,
    options: &BackupOptions,
    context: &BackupContext,
) -> Result<(), BackupError> {
    let Some(percent) = options.redundancy else { return Ok(()) };
    context.notify(&format!("writing PAR2 files with {percent} redundancy"));
    let layout = ParityLayout::new(name, archive.bytes, percent);
    let written =
        folder.write_parity(archive, &layout, options.object_lock, options.verify.read.threads, &context.stop);
    written.map_err(|error| context.check_stop().err().unwrap_or(BackupError::Parity(error)))
}

/// Deletes older archives, after the files of this run have been synced. Failures are warnings, because they do not affect
/// the archive of this run.
fn delete_expired(inspected: &mut InspectedBackup, options: &BackupOptions, result: &mut BackupResult) {
    let InspectedBackup { folder, series, pruner, .. } = inspected;
    let is_out_of_space = result.published.is_none() && result.is_out_of_space();
    // If something else failed, such as the object lock of this archive, the older ones may still be needed.
    if result.is_success() {
        result.add_expired(pruner.prune_after(&result.receipt));
    } else if is_out_of_space {
        result.add_expired(pruner.make_room(&assume_passed(&result.receipt, series)));
    }

    // A run that left no file deletes no failed archives, unless they may be what fills the disk.
    if let OnFailure::KeepNewest(max_count) = options.on_failure
        && (result.published.is_some() || result.failed_file.is_some() || is_out_of_space)
    {
        result.expired_failed = folder.delete_expired_failed(max_count, &series.id, result.failed_file.as_deref());
    }
    for warning in result.expired.all_warnings().into_iter().chain(result.expired_failed.all_warnings()) {
        result.receipt.add_warning(warning);
    }
}

/// Records the result of `stream`. Returns the file if the archive is complete.
fn record_stream(streamed: StreamResult, verified: VerifiedBytes, result: &mut BackupResult) -> Option<WrittenArchive> {
    let StreamResult { archive, product_bytes, outcome } = streamed;
    let written = match archive {
        Ok((report, written)) => {
            result.receipt.add_report(&report);
            Some(written)
        }
        Err(error) => {
            result.errors.push(error);
            None
        }
    };
    let outcome = match outcome {
        // Nothing was written, so there is nothing to judge.
        Ok(_) if written.is_none() && product_bytes == 0 => return None,
        Ok(outcome) => result.outcome.insert(outcome),
        Err(error) => {
            // For an incomplete archive, the first error is the cause.
            result.errors.extend(written.is_some().then_some(error));
            return written.inspect(|written| result.set_written(written));
        }
    };
    let mut written = written?;
    let expected_bytes = match verified {
        VerifiedBytes::AsWritten => written.bytes(),
        VerifiedBytes::BeforeEncryption => product_bytes,
    };
    if outcome.bytes == expected_bytes {
        if verified == VerifiedBytes::AsWritten {
            written = written.with_digests(outcome.digests);
        }
    } else if outcome.verdict == Verdict::Pass {
        let message = format!("the verifier read only {} of {expected_bytes} bytes; please report this", outcome.bytes);
        result.errors.push(BackupError::Refused(message));
        outcome.verdict = Verdict::Inconclusive;
    }
    result.set_written(&written);
    Some(written)
}

/// Whether the archive passed, and is encrypted if the product was to encrypt it.
fn has_passed(format: ProductFormat, result: &mut BackupResult) -> bool {
    let Some(outcome) = result.outcome.as_ref().filter(|outcome| outcome.verdict == Verdict::Pass) else {
        return false;
    };
    if format == ProductFormat::OpenPgp && !is_encrypted(outcome) {
        result.errors.push(BackupError::Refused(
            "the product did not encrypt the archive as requested: check why it did not get the passphrase, or let veritar \
             encrypt it; the archive was deleted"
                .to_owned(),
        ));
        return false;
    }
    true
}

/// Whether the archive is an encrypted OpenPGP message, not only a signed one.
fn is_encrypted(outcome: &Outcome) -> bool {
    let has_cipher = |layer: &Layer| layer.details.iter().any(|(name, _)| *name == "cipher");
    outcome.layers.iter().any(|layer| layer.format == "openpgp" && has_cipher(layer))
}

fn publish(
    archive: &mut PendingArchive,
    written: WrittenArchive,
    options: &BackupOptions,
    context: &BackupContext,
    result: &mut BackupResult,
) {
    result.receipt.read_back = options.read_back;
    result.receipt.set_object_lock(options.object_lock);
    options.redundancy.into_iter().for_each(|percent| result.receipt.set_redundancy(percent));
    result.finish_receipt(context);
    let read_back = if options.read_back { ReadBack::Digests } else { ReadBack::No };
    match archive.publish(written.clone(), &result.receipt.to_stored_json(&written), read_back) {
        Ok(published) => {
            if let Some(lock) = options.object_lock {
                let receipt = &mut result.receipt;
                let locked = archive.lock(lock, &mut |end| {
                    receipt.set_locked_until(end);
                    receipt.to_stored_json(&written)
                });
                result.errors.extend(locked.err().map(BackupError::from));
            }
            result.published = Some(published);
        }
        Err(error) => result.errors.push(error.into()),
    }
}

//! Prepares the target for a new archive: frees space, and creates the hidden file that the archive is written to.
//!
//! The functions here record the name and the encoding of the archive in the receipt.

use veritar_core::escaped_short;
use veritar_core::known::recorded;
use veritar_history::Level;
use veritar_history::document::{Receipt, VerifiedBytes};
use veritar_verify::{BackupSurvey, HashAlgorithms, VerifyOptions};

use super::chain::{ChainWatch, start_on_disk};
use super::succession::{assume_passed, identify_secrets, latest_good};
use super::{BackupOptions, BackupResult, InspectedBackup};
use crate::context::BackupContext;
use crate::encrypt::{ArchiveEncoding, Compression};
use crate::error::BackupError;
use crate::level::may_be_incremental;
use crate::product::Inspection;
use crate::publish::{ArchiveWriter, PendingArchive, Pruner, PublishError, TargetDirectory};
use crate::receipt::{EarlierWarnings, encoding_info};
use crate::series::JoinedSeries;

/// A backup whose preconditions have been checked.
pub(super) struct PreparedBackup {
    pub(super) archive: PendingArchive,
    pub(super) writer: ArchiveWriter,
    /// The digests that `writer` computes.
    writer_hashes: HashAlgorithms,
    pub(super) encoding: ArchiveEncoding,
    /// Whether the verifier reads the bytes of the file, or the bytes before encryption.
    pub(super) verified: VerifiedBytes,
    pub(super) verify: VerifyOptions,
    pub(super) survey: BackupSurvey,
    pub(super) chain: ChainWatch,
}

/// Makes room for the archive, creates its hidden file, and decides how it will be verified.
pub(super) fn prepare(
    inspected: &mut InspectedBackup,
    options: &BackupOptions,
    context: &BackupContext,
    result: &mut BackupResult,
) -> Result<PreparedBackup, BackupError> {
    let InspectedBackup { inspection, directory, series, pruner } = inspected;
    if let Some(latest) =
        latest_good(series, &result.receipt).and_then(|latest| directory.full_receipt(&latest.archive))
    {
        result.earlier_warnings = EarlierWarnings::of(&latest);
    }
    let encoding = options.encoding_for(inspection.format);
    result.receipt.archive = options.file_name(&inspection.name, inspection, &encoding);
    identify_secrets(&mut result.receipt, inspection, series, pruner, options, Vec::new())?;

    // The estimate is for the uncompressed data. An upload needs it all the same, to choose the size of its parts.
    if encoding.compression != Compression::None && options.target.directory().is_some() {
        let compression = encoding_info(&encoding, inspection.format).compression;
        let is_alike = |latest: &&Receipt| latest.sealed.as_ref().is_some_and(|old| old.compression == compression);
        let latest = latest_good(series, &result.receipt).filter(is_alike);
        inspection.expected_bytes =
            inspection.expected_bytes.zip(latest).and_then(|(bytes, latest)| compressed_like(latest, bytes));
    }

    // If the product cannot estimate its size, the archive is probably as large as the latest one.
    let probable_bytes = inspection.expected_bytes.or(latest_good(series, &result.receipt).map(|latest| latest.bytes));
    if directory.lacks_space_for(probable_bytes.unwrap_or(0)) {
        result.add_expired(pruner.make_room(&assume_passed(&result.receipt, series)));
    }

    let receipt = &mut result.receipt;
    let can_verify_file = encoding.encryption.is_none() || options.can_decrypt;
    let verified = if can_verify_file { VerifiedBytes::AsWritten } else { VerifiedBytes::BeforeEncryption };

    // The receipt needs at least one digest, and so does the comparison if the file is read back from the disk.
    let requested = options.verify.read.archive_hashes;
    let hashes = if requested.any() { requested } else { HashAlgorithms::SHA256 };
    // The file is hashed only once. If the verifier reads the bytes as they are written, it computes the digests.
    // Otherwise the writer computes them.
    let (writer_hashes, verifier_hashes) = match verified {
        VerifiedBytes::AsWritten => (HashAlgorithms::NONE, hashes),
        VerifiedBytes::BeforeEncryption => (hashes, HashAlgorithms::NONE),
    };
    let (archive, writer) = create_archive(directory, receipt, inspection, &encoding, writer_hashes, options, context)?;

    let mut verify = options.verify.clone();
    verify.read.archive_hashes = verifier_hashes;
    receipt.sealed = Some(encoding_info(&encoding, inspection.format));
    receipt.set_verified(verified);

    // Files that veritar packs without running a command cannot be an increment.
    let may_get_tar = inspection.source.is_known() || inspection.facts.iter().any(|(name, _)| *name == recorded::PATH);
    let command_start = if inspection.source.is_known() { start_on_disk(receipt) } else { i64::MAX };
    let mut survey = BackupSurvey { paths_since: may_get_tar.then_some(command_start), ..BackupSurvey::default() };
    if verify.previous_bytes.is_none()
        && let Some(previous) = latest_comparable(receipt, series, pruner)
    {
        verify.previous_bytes = receipt.comparable_bytes(previous);
        survey.previous_size = previous.size();
        survey.may_be_incremental = options.level == Some(Level::Incremental)
            || may_be_incremental(inspection.incremental_mode.as_ref(), previous);
        receipt.add_fact("previous", escaped_short(previous.archive.as_bytes()));
    }
    let chain = ChainWatch::begin(receipt, inspection, series, directory, options)?;
    Ok(PreparedBackup { archive, writer, writer_hashes, encoding, verified, verify, survey, chain })
}

/// Returns the size of `bytes` if they compress as well as the content of the `latest` archive, but no more than the
/// size of that archive, because new data may compress much better.
fn compressed_like(latest: &Receipt, bytes: u64) -> Option<u64> {
    let scaled = (u128::from(bytes) * u128::from(latest.bytes)).checked_div(latest.content_bytes?.into())?;
    Some(u64::try_from(scaled).ok()?.min(latest.bytes))
}

/// Returns the receipt of the latest archive that still exists, and whose size can be compared with that of the new
/// archive. The verifier uses this size to notice a backup that has shrunk.
fn latest_comparable<'s>(receipt: &Receipt, series: &'s JoinedSeries, pruner: &Pruner) -> Option<&'s Receipt> {
    series
        .peers(receipt)
        .into_iter()
        .rfind(|previous| pruner.is_present(previous) && receipt.comparable_bytes(previous).is_some())
}

/// Creates the hidden file of the archive. Several backups of a host can start in the same second, so if the name is
/// taken, this tries names with later times and updates `receipt`.
fn create_archive(
    directory: &TargetDirectory,
    receipt: &mut Receipt,
    inspection: &Inspection,
    encoding: &ArchiveEncoding,
    hashes: HashAlgorithms,
    options: &BackupOptions,
    context: &BackupContext,
) -> Result<(PendingArchive, ArchiveWriter), PublishError> {
    let mut later_names = options.later_names(inspection, context);
    loop {
        let created = directory.create_archive(&receipt.archive, inspection.expected_bytes, hashes);
        let is_taken = matches!(created, Err(PublishError::Exists { .. }));
        match later_names.next() {
            Some(name) if is_taken => receipt.archive = options.file_name(&name, inspection, encoding),
            _ => return created,
        }
    }
}

/// Gives the archive another suffix while it is still empty. An upload to an object store cannot be renamed, so the
/// archive is created again. If that fails, the first name is kept, because a wrong suffix is better than no backup.
pub(super) fn change_suffix(
    suffix: String,
    inspected: &mut InspectedBackup,
    prepared: &mut PreparedBackup,
    options: &BackupOptions,
    context: &BackupContext,
    receipt: &mut Receipt,
) {
    let InspectedBackup { inspection, directory, .. } = inspected;
    if inspection.suffix.as_ref() == Some(&suffix) {
        return;
    }
    inspection.suffix = Some(suffix);

    let new_name = options.file_name(&inspection.name, inspection, &prepared.encoding);
    let first_name = std::mem::replace(&mut receipt.archive, new_name);
    match create_archive(directory, receipt, inspection, &prepared.encoding, prepared.writer_hashes, options, context) {
        Ok((archive, writer)) => {
            // These assignments drop the first archive, which removes it.
            prepared.writer = writer;
            prepared.archive = archive;
        }
        Err(error) => {
            receipt.archive = first_name;
            receipt.add_warning(format!("the suffix of the archive does not match its content: {error}"));
        }
    }
}

//! Reads the receipts and failure reports in a target. This takes no lock and reads no archive.
//!
//! A failed run leaves a *report* in the same format instead. A *refused* run is one that failed before it started to
//! write an archive. The *decisions* are what the user has decided with `veritar series`, such as renaming a series.

use std::collections::BTreeSet;
use std::io;

use jiff::Timestamp;
use veritar_history::LoadError;
use veritar_history::document::{MAX_RECEIPT_BYTES, Receipt, SeriesDecisions, SeriesId};
use veritar_io::store::FileState;

use super::storage::Storage;
use super::{PublishError, Target, damage, names};
use crate::level::basis_of_old_receipt;

/// Parses the receipt of `archive`. The error is the reason for [`PublishError::Rejected`].
pub(super) fn parse(archive: &str, json: &[u8]) -> Result<Receipt, String> {
    if json.len() as u64 > MAX_RECEIPT_BYTES {
        return Err(format!("its receipt has {} bytes, but the limit is {MAX_RECEIPT_BYTES}", json.len()));
    }
    let mut receipt = veritar_history::load::<Receipt>(json).map_err(|error| match error {
        LoadError::Later(_) => format!("its receipt cannot be used: {error}"),
        LoadError::Invalid(_) => format!("its receipt is invalid: {error}"),
    })?;
    if receipt.archive != archive {
        return Err("its receipt is for another archive".to_owned());
    }
    // Without a time, the backup cannot be ordered among the others.
    if receipt.created == Timestamp::default() {
        return Err("its receipt is invalid: it does not say when the backup was taken".to_owned());
    }
    if receipt.level.is_none() {
        receipt.level = Some(basis_of_old_receipt(&receipt));
    }
    Ok(receipt)
}

/// Reads the decisions that the user has made with `veritar series`.
pub(super) fn decisions(files: &Storage) -> Result<SeriesDecisions, PublishError> {
    let invalid = |name: &str, error| {
        let reason = match error {
            LoadError::Later(_) => error.to_string(),
            LoadError::Invalid(_) => {
                format!("{error}; correct the file, or delete it if its settings are no longer needed")
            }
        };
        PublishError::io("read", files.path_of(name))(io::Error::new(io::ErrorKind::InvalidData, reason))
    };
    SeriesDecisions::load(|name| read_file(files, name), invalid)
}

/// The earlier backups in a directory, according to their receipts.
#[derive(Debug, Default)]
pub struct StoredReceipts {
    /// The names of all files in the directory, sorted.
    pub names: Vec<String>,
    /// All readable receipts, oldest first. Bulky details, such as the verifier's report, are left out.
    pub receipts: Vec<Receipt>,
    /// An error for each receipt that cannot be read. Such a receipt may belong to another host, so it must not prevent
    /// this host's backups.
    pub unreadable: Vec<PublishError>,
    /// The decisions that the user has made with `veritar series`.
    pub decisions: SeriesDecisions,
    /// The error from reading the decisions, if any. Backups continue despite this error. Deletions do not, because the
    /// decisions may protect an archive.
    pub invalid_decisions: Option<PublishError>,
}

impl StoredReceipts {
    /// Reads the receipts in `target`. Takes no lock.
    ///
    /// # Errors
    /// Fails if the directory cannot be read.
    pub fn read(target: &Target) -> Result<Self, PublishError> {
        Self::of(&Storage::open(target)?)
    }

    pub(super) fn of(files: &Storage) -> Result<Self, PublishError> {
        // The listing comes first, because an object store answers questions about single files from its last listing.
        let names = files.names()?;
        let (decisions, invalid_decisions) = match decisions(files) {
            Ok(decisions) => (decisions, None),
            Err(error) => (SeriesDecisions::default(), Some(error)),
        };

        let mut history = Self { names, decisions, invalid_decisions, ..Self::default() };
        let mut failures = Vec::new();
        for archive in history.names.iter().filter_map(|file| names::archive_of(file)) {
            match files.receipts().summary(files, archive) {
                Ok(receipt) => history.receipts.extend(receipt),
                Err(error) => failures.push((archive, error)),
            }
        }
        for (archive, error) in failures {
            // The jobs of several users can share a directory, and must not stop each other's retention.
            let is_of_other_user = error.kind() == io::ErrorKind::PermissionDenied
                && !history.receipts.iter().any(|receipt| differ_only_in_time(&receipt.archive, archive));
            let error = PublishError::io("read", files.path_of(&names::receipt(archive)))(error);
            if !is_of_other_user {
                files.receipts().add_error(&error);
            }
            history.unreadable.push(error);
        }
        for receipt in &mut history.receipts {
            history.decisions.archives.apply_to(receipt);
        }
        history.receipts.sort_by_key(|receipt| (receipt.created, receipt.sequence));
        Ok(history)
    }

    /// Returns the history only if its decisions could be read. Callers that delete archives or change decisions need
    /// this.
    ///
    /// # Errors
    /// Returns the error from reading the decisions.
    pub fn with_decisions(self) -> Result<Self, PublishError> {
        match self.invalid_decisions {
            Some(error) => Err(error),
            None => Ok(self),
        }
    }

    /// Returns all series in sorted order.
    pub fn series(&self) -> BTreeSet<SeriesId> {
        self.decisions.ids(self.receipts.iter()).into_iter().collect()
    }

    /// Returns the sequence number for the next archive of the series `name`. It is greater than all existing ones,
    /// including those of other machines.
    pub fn next_sequence(&self, name: &str) -> u64 {
        let in_series = self.receipts.iter().filter(|receipt| self.decisions.current_name(&receipt.family) == name);
        in_series.map(|receipt| receipt.sequence.saturating_add(1)).max().unwrap_or(1)
    }

    /// Returns whether anything in the directory has this name.
    pub(super) fn has_file(&self, name: &str) -> bool {
        self.names.binary_search_by(|known| known.as_str().cmp(name)).is_ok()
    }
}

/// Whether two names such as `shop-web1-1798885541+0000.tar` begin alike, up to their times.
fn differ_only_in_time(one: &str, other: &str) -> bool {
    fn start(name: &str) -> Option<&[u8]> {
        const TIME_DIGITS: usize = 10;
        let position = name.as_bytes().windows(TIME_DIGITS).position(|text| text.iter().all(u8::is_ascii_digit))?;
        name.as_bytes().get(..position)
    }
    start(one).is_some() && start(one) == start(other)
}

/// The files of the run that a receipt or a failure report describes.
#[derive(Debug)]
pub(crate) struct FoundReceipt {
    /// The state of the archive, or `None` if the run has failed.
    pub archive: Option<ArchiveState>,
    /// The PAR2 files that the receipt lists but that do not exist.
    pub missing_parity: Vec<String>,
    /// The first error of the run.
    pub error: Option<String>,
}

/// All runs that have left a file in a target.
#[derive(Debug, Default)]
pub(crate) struct Survey {
    /// The receipts and the failure reports, without their details.
    pub runs: Vec<(Receipt, FoundReceipt)>,
    /// The name of each such file that cannot be used, with the reason.
    pub invalid: Vec<(String, String)>,
    /// The names of the reports that a failed run could not fill.
    pub empty_reports: Vec<String>,
    pub decisions: SeriesDecisions,
    pub invalid_decisions: Option<PublishError>,
}

/// Adds the failure reports and the state of each archive to the [`StoredReceipts`] of `target`.
///
/// # Errors
/// Fails if the directory cannot be read.
pub(crate) fn survey(target: &Target) -> Result<Survey, PublishError> {
    let files = Storage::open(target)?;
    let StoredReceipts { names, receipts, decisions, invalid_decisions, .. } = StoredReceipts::of(&files)?;
    let mut survey = Survey { decisions, invalid_decisions, ..Survey::default() };

    let valid: BTreeSet<&str> = receipts.iter().map(|receipt| receipt.archive.as_str()).collect();
    for file in &names {
        let archive = match (names::failed_of(file), names::archive_of(file)) {
            (Some((archive, _number)), _) => archive,
            // A refused run has no archive.
            _ if names::is_refused(file) => "",
            (None, Some(archive)) if !valid.contains(archive) => archive,
            _ => continue,
        };
        match read(&files, file, archive) {
            // A backup has published this receipt since the others were read.
            Ok(_) if names::archive_of(file).is_some() && names::failed_of(file).is_none() && !archive.is_empty() => {}
            Ok(report) => {
                let error = report.first_error().map(str::to_owned);
                let found = FoundReceipt { archive: None, missing_parity: Vec::new(), error };
                survey.runs.push((report.without_details(), found));
            }
            Err(_) if names::is_refused(file) && matches!(files.state(file), Ok(FileState::File(0))) => {
                survey.empty_reports.push(file.clone());
            }
            Err(reason) => survey.invalid.push((file.clone(), reason)),
        }
    }

    for receipt in receipts {
        let state = match archive_state(&files, &receipt.archive, Some(receipt.bytes)) {
            ArchiveState::Present if damage::is_known_damaged(&files, &survey.decisions.archives, &receipt) => {
                ArchiveState::Mismatched
            }
            state => state,
        };
        let found = FoundReceipt {
            archive: receipt.has_passed().then_some(state),
            missing_parity: names::parity(&receipt).filter(|file| !is_file(&files, file)).cloned().collect(),
            error: receipt.troubles.first().cloned(),
        };
        survey.runs.push((receipt, found));
    }
    Ok(survey)
}

/// Reads the receipt or report `file`, which must describe `archive`. The error is the reason why it cannot be used.
pub(super) fn read(files: &Storage, file: &str, archive: &str) -> Result<Receipt, String> {
    let json = read_file(files, file).map_err(|error| error.to_string())?;
    parse(archive, &json.ok_or("not a regular file, or too large")?)
}

/// Reads a receipt or report. Returns `None` if it is not a regular file, or is too large.
pub(super) fn read_file(files: &Storage, name: &str) -> Result<Option<Vec<u8>>, PublishError> {
    let read = || match files.state(name)? {
        FileState::File(bytes) if bytes <= MAX_RECEIPT_BYTES => files.read(name, MAX_RECEIPT_BYTES).map(Some),
        _ => Ok(None),
    };
    read().map_err(PublishError::io("read", files.path_of(name)))
}

/// Returns whether a regular file has this name.
pub(super) fn is_file(files: &Storage, name: &str) -> bool {
    matches!(files.state(name), Ok(FileState::File(_)))
}

/// The result of comparing an archive's size with its receipt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ArchiveState {
    /// The archive is a regular file of the right size.
    Present,
    /// The archive does not exist. Someone deleted it, or a run crashed between deleting it and deleting its receipt.
    Missing,
    /// The file is not the one that the receipt describes, or it cannot be examined.
    Mismatched,
}

/// Compares an archive with the size in its receipt. If `bytes` is `None`, any size matches.
pub(super) fn archive_state(files: &Storage, archive: &str, bytes: Option<u64>) -> ArchiveState {
    match files.state(archive) {
        Ok(FileState::Missing) => ArchiveState::Missing,
        Ok(FileState::File(size)) if bytes.is_none_or(|bytes| size == bytes) => ArchiveState::Present,
        Ok(_) => ArchiveState::Mismatched,
        Err(error) => {
            files.receipts().add_error(&PublishError::io("stat", files.path_of(archive))(error));
            ArchiveState::Mismatched
        }
    }
}

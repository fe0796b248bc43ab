//! Reads receipts and failure reports. Takes no lock and reads no archive.

use std::collections::BTreeSet;
use std::io;

use jiff::Timestamp;
use serde::de::DeserializeOwned;
use veritar_verify::document::{MAX_RECEIPT_BYTES, Receipt, SeriesDecisions, SeriesId, parse_json};

use super::files::{FileState, Files};
use super::{PublishError, Target, names};

/// Parses the receipt of `archive`. The error is the reason for [`PublishError::Rejected`].
pub(super) fn parse(archive: &str, json: &[u8]) -> Result<Receipt, String> {
    if json.len() as u64 > MAX_RECEIPT_BYTES {
        return Err(format!("its receipt has {} bytes, but the limit is {MAX_RECEIPT_BYTES}", json.len()));
    }
    let receipt = Receipt::parse(json).map_err(|error| format!("its receipt is invalid: {error}"))?;
    if receipt.archive != archive {
        return Err("its receipt is for another archive".to_owned());
    }
    // Without it, a backup has no place among the others.
    if receipt.created == Timestamp::default() {
        return Err("its receipt is invalid: it does not say when the backup was taken".to_owned());
    }
    Ok(receipt)
}

/// What people have decided about the series in a folder.
pub(super) fn decisions(folder: &dyn Files) -> Result<SeriesDecisions, PublishError> {
    let mut decisions: SeriesDecisions = read_decisions(folder, SeriesDecisions::FILE)?;
    decisions.add_acceptances(read_decisions(folder, SeriesDecisions::ACCEPTANCES_FILE)?);
    Ok(decisions)
}

/// Parses one of the files with decisions. A missing file has none.
fn read_decisions<T: DeserializeOwned + Default>(folder: &dyn Files, name: &str) -> Result<T, PublishError> {
    let Some(json) = read_file(folder, name)? else { return Ok(T::default()) };
    parse_json(&json).map_err(|error| {
        let reason = format!("{error}; mend it, or delete it if its decisions are no longer needed");
        let error = io::Error::new(io::ErrorKind::InvalidData, reason);
        PublishError::io("read", folder.path_of(name))(error)
    })
}

/// What the receipts in a folder say about earlier backups.
#[derive(Debug, Default)]
pub struct History {
    /// The names of all files in the directory, sorted.
    pub names: Vec<String>,
    /// All that can be read, without details, the oldest first.
    pub receipts: Vec<Receipt>,
    /// One for each that cannot be read. It may be another host's, and must not prevent the backups of this one.
    pub unreadable: Vec<PublishError>,
    /// What people have decided about the series.
    pub decisions: SeriesDecisions,
    /// Why these cannot be read. That must not prevent a backup, but nothing may be deleted then.
    pub invalid_decisions: Option<PublishError>,
}

impl History {
    /// Reads the receipts in `target`. Takes no lock.
    ///
    /// # Errors
    /// The folder cannot be read.
    pub fn read(target: &Target) -> Result<Self, PublishError> {
        Self::of(&*target.files()?)
    }

    pub(super) fn of(folder: &dyn Files) -> Result<Self, PublishError> {
        // First, because a store answers questions about single files from its last listing.
        let names = folder.names()?;
        let (decisions, invalid_decisions) = match decisions(folder) {
            Ok(decisions) => (decisions, None),
            Err(error) => (SeriesDecisions::default(), Some(error)),
        };
        let mut history = Self { names, decisions, invalid_decisions, ..Self::default() };
        for file in &history.names {
            let Some(archive) = names::archive_of(file) else { continue };
            match read_file(folder, file) {
                Ok(json) => {
                    let receipt = json.and_then(|json| parse(archive, &json).ok());
                    history.receipts.extend(receipt.map(Receipt::without_details));
                }
                Err(error) => history.unreadable.push(error),
            }
        }
        history.receipts.sort_by_key(|receipt| (receipt.created, receipt.sequence));
        Ok(history)
    }

    /// The history for people who decide about it.
    ///
    /// # Errors
    /// The earlier decisions cannot be read.
    pub fn with_decisions(self) -> Result<Self, PublishError> {
        self.invalid_decisions.map_or(Ok(Self { invalid_decisions: None, ..self }), Err)
    }

    /// All series, sorted.
    pub fn series(&self) -> BTreeSet<SeriesId> {
        self.decisions.ids(self.receipts.iter()).into_iter().collect()
    }

    /// The sequence number for the next archive of the series `name`. It is greater than all existing ones, including
    /// those of other machines.
    pub fn next_sequence(&self, name: &str) -> u64 {
        let own = self.receipts.iter().filter(|receipt| self.decisions.current_name(&receipt.family) == name);
        own.map(|receipt| receipt.sequence.saturating_add(1)).max().unwrap_or(1)
    }

    /// Whether anything in the directory has this name.
    pub(super) fn has_file(&self, name: &str) -> bool {
        self.names.binary_search_by(|known| known.as_str().cmp(name)).is_ok()
    }
}

/// A receipt, or the report on a failed archive.
#[derive(Debug)]
pub(crate) struct FoundReceipt {
    /// Its file name.
    pub file: String,
    /// Whether it is the report on a failed run.
    pub is_failure: bool,
    /// Whether it is an empty file, which a failed run leaves when it cannot write its report.
    pub is_bare_failure: bool,
    /// Whether the archive of a receipt exists, and has the size that the receipt gives.
    pub has_archive: bool,
    /// The PAR2 files that a receipt names, and that do not exist.
    pub missing_parity: Vec<String>,
    /// Its content, or why it is of no use.
    pub receipt: Result<Receipt, String>,
}

/// Each receipt and failure report in `target`, in no particular order, and what people have decided about the series, if that can be read.
///
/// # Errors
/// The folder cannot be read.
pub(crate) fn survey(
    target: &Target,
) -> Result<(Vec<FoundReceipt>, Result<SeriesDecisions, PublishError>), PublishError> {
    let (folder, mut found) = (target.files()?, Vec::new());
    for file in folder.names()? {
        let of_failure = names::failed_of(&file).map(|(archive, _)| archive);
        let of_failure = of_failure.or(names::is_refused(&file).then_some(""));
        let Some(archive) = of_failure.or(names::archive_of(&file)) else { continue };
        let (receipt, is_failure) = (read(&*folder, &file, archive), of_failure.is_some());
        let is_present =
            |receipt: &Receipt| archive_state(&*folder, archive, Some(receipt.bytes)) == ArchiveState::Present;
        let has_archive = !is_failure && receipt.as_ref().is_ok_and(is_present);
        let parity = receipt.iter().flat_map(names::parity);
        let missing_parity = parity.filter(|file| !is_file(&*folder, file)).cloned().collect();
        let is_bare_failure = names::is_refused(&file) && matches!(folder.state(&file), Ok(FileState::File(0)));
        found.push(FoundReceipt { file, is_failure, is_bare_failure, has_archive, missing_parity, receipt });
    }
    Ok((found, decisions(&*folder)))
}

/// The receipt or report `file` on `archive`, or why it is of no use.
pub(super) fn read(folder: &dyn Files, file: &str, archive: &str) -> Result<Receipt, String> {
    let json = read_file(folder, file).map_err(|error| error.to_string())?;
    parse(archive, &json.ok_or("not a regular file, or too large")?)
}

/// The content of a receipt or report; `None` if it is not a regular file, or is too large.
pub(super) fn read_file(folder: &dyn Files, name: &str) -> Result<Option<Vec<u8>>, PublishError> {
    let read = || match folder.state(name)? {
        FileState::File(bytes) if bytes <= MAX_RECEIPT_BYTES => folder.read(name, MAX_RECEIPT_BYTES).map(Some),
        _ => Ok(None),
    };
    read().map_err(PublishError::io("read", folder.path_of(name)))
}

/// Whether a regular file has this name.
pub(super) fn is_file(folder: &dyn Files, name: &str) -> bool {
    matches!(folder.state(name), Ok(FileState::File(_)))
}

/// An archive compared with its receipt.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ArchiveState {
    /// A regular file of the right size.
    Present,
    /// It was deleted, or a run crashed between deleting it and its receipt.
    Missing,
    /// Not the file that the receipt describes, or it cannot be examined.
    Mismatched,
}

/// Compares an archive with the size in its receipt; `None` if that is unknown.
pub(super) fn archive_state(folder: &dyn Files, archive: &str, bytes: Option<u64>) -> ArchiveState {
    match folder.state(archive) {
        Ok(FileState::Missing) => ArchiveState::Missing,
        Ok(FileState::File(size)) if bytes.is_none_or(|bytes| size == bytes) => ArchiveState::Present,
        Ok(_) | Err(_) => ArchiveState::Mismatched,
    }
}

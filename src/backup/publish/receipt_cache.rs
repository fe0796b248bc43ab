//! Reads each receipt of a target once, so that all decisions of a run rest on the same facts.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use jiff::Timestamp;
use veritar_history::document::{MAX_RECEIPT_BYTES, Receipt};
use veritar_history::{Baseline, LoadError, load};
use veritar_io::store::FileState;

use super::storage::Storage;
use super::{PublishError, names, receipts};

/// The memory for the complete texts of the newest receipts. An older one is read again if its details are needed.
const MAX_TEXT_BYTES: usize = 4 << 20;

/// The receipts that were read from one target, and the first error that leaves its content in doubt.
#[derive(Debug, Default)]
pub(super) struct ReceiptCache(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// The size of each file, and its content without details, by the name of the archive.
    summaries: BTreeMap<String, (u64, Option<Receipt>)>,
    texts: BTreeMap<(Timestamp, String), Vec<u8>>,
    text_bytes: usize,
    failures: BTreeMap<String, (std::io::ErrorKind, String)>,
    error: Option<String>,
}

impl ReceiptCache {
    /// Returns the receipt of `archive` without its details, or `None` if the file is no valid receipt.
    pub(super) fn summary(&self, files: &Storage, archive: &str) -> std::io::Result<Option<Receipt>> {
        let mut state = self.state();
        if let Some((kind, message)) = state.failures.get(archive) {
            return Err(std::io::Error::new(*kind, message.clone()));
        }
        state.summary(files, archive).inspect_err(|error| {
            state.failures.insert(archive.to_owned(), (error.kind(), error.to_string()));
        })
    }

    /// Returns the complete receipt of an archive whose [summary](Self::summary) has been read.
    pub(super) fn complete(&self, files: &Storage, archive: &str) -> Option<Receipt> {
        let mut state = self.state();
        let created = state.summaries.get(archive)?.1.as_ref()?.created;
        let receipt = match state.texts.get(&(created, archive.to_owned())) {
            Some(json) => receipts::parse(archive, json),
            None => receipts::read(files, &names::receipt(archive), archive),
        };
        let receipt = receipt.and_then(|mut receipt| match receipt.baseline.as_mut().map(Baseline::unpack) {
            Some(Err(error)) => Err(format!("the receipt of {archive} is damaged ({error}); move both files away")),
            _ => Ok(receipt),
        });
        receipt.inspect_err(|error| _ = state.error.get_or_insert_with(|| error.clone())).ok()
    }

    /// Records an error after which the run must delete nothing.
    pub(super) fn add_error(&self, error: &PublishError) {
        self.state().error.get_or_insert_with(|| error.to_string());
    }

    pub(super) fn error(&self) -> Option<String> {
        self.state().error.clone()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn summary(&mut self, files: &Storage, archive: &str) -> std::io::Result<Option<Receipt>> {
        let name = names::receipt(archive);
        let FileState::File(bytes @ ..=MAX_RECEIPT_BYTES) = files.state(&name)? else { return Ok(None) };
        if let Some((known_bytes, summary)) = self.summaries.get(archive)
            && *known_bytes == bytes
        {
            return Ok(summary.clone());
        }

        let json = files.read(&name, MAX_RECEIPT_BYTES)?;
        let summary = receipts::parse(archive, &json).ok().map(Receipt::without_details);
        // A later format may say that its archive builds on others, so it must stop all deletions.
        if summary.is_none()
            && let Err(later @ LoadError::Later(_)) = load::<Receipt>(&json)
        {
            return Err(std::io::Error::other(later));
        }
        if let Some(receipt) = &summary {
            self.text_bytes += json.len();
            self.texts.insert((receipt.created, archive.to_owned()), json);
        }
        while self.text_bytes > MAX_TEXT_BYTES
            && let Some((_, oldest)) = self.texts.pop_first()
        {
            self.text_bytes -= oldest.len();
        }
        self.summaries.insert(archive.to_owned(), (bytes, summary.clone()));
        Ok(summary)
    }
}

//! The progress bar on the terminal, which everything else that is written there must hide first.

use std::sync::{Mutex, PoisonError};

use indicatif::ProgressBar;

/// The bar on the terminal.
static SHOWN: Mutex<Option<ProgressBar>> = Mutex::new(None);

/// Calls `work`, which writes to the terminal or asks the user, while no bar is there. Not to be called within `work`.
pub(crate) fn without_bar<T>(work: impl FnOnce() -> T) -> T {
    match &*SHOWN.lock().unwrap_or_else(PoisonError::into_inner) {
        Some(bar) => bar.suspend(work),
        None => work(),
    }
}

pub(crate) fn set(bar: Option<ProgressBar>) {
    *SHOWN.lock().unwrap_or_else(PoisonError::into_inner) = bar;
}

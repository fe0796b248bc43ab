//! Keeps track of the visible progress bar, so that other output can hide the bar first.

use std::sync::{Mutex, PoisonError};

use indicatif::ProgressBar;

/// The bar on the terminal.
static SHOWN: Mutex<Option<ProgressBar>> = Mutex::new(None);

/// Hides the bar while `work` writes to the terminal or prompts the user. Calls must not be nested, because that would
/// deadlock.
pub(crate) fn without_bar<T>(work: impl FnOnce() -> T) -> T {
    match &*SHOWN.lock().unwrap_or_else(PoisonError::into_inner) {
        Some(bar) => bar.suspend(work),
        None => work(),
    }
}

pub(crate) fn set(bar: Option<ProgressBar>) {
    *SHOWN.lock().unwrap_or_else(PoisonError::into_inner) = bar;
}

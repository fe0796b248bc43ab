//! Removes the staging directory when a signal arrives.
//!
//! Usually the extraction notices the signal and cleans up by itself. But it may be waiting for a pipe, or be in a long
//! step of a repair. After a moment, another thread therefore cleans up and ends the process.

use std::sync::Arc;
use std::time::Duration;
use std::{process, thread};

use veritar_archive::Staging;

use crate::cli::terminal::exit::Exit;
use crate::cli::terminal::output;
use crate::cli::terminal::signals::Signals;

/// The time that the extraction gets to stop by itself.
const GRACE_PERIOD: Duration = Duration::from_millis(500);

/// A staging directory that is discarded when this value is dropped, or soon after a signal.
pub(super) struct WatchedStaging(Arc<Staging>);

pub(super) fn discarded_on_signal(staging: Staging, signals: &Signals) -> WatchedStaging {
    let staging = Arc::new(staging);
    let watched = Arc::downgrade(&staging);
    let clean_up = move |signal: u8| {
        thread::sleep(GRACE_PERIOD);
        // If the target has already been published, the run ends in the ordinary way.
        if watched.upgrade().is_some_and(|staging| staging.discard()) {
            end_process(signal);
        }
    };
    // Without this thread, a signal still stops the extraction as soon as the next bytes arrive.
    let _ = signals.on_signal(clean_up);
    WatchedStaging(staging)
}

#[expect(clippy::exit, reason = "the main thread may be blocked")]
fn end_process(signal: u8) -> ! {
    process::exit(report_signal(signal).number().into())
}

pub(super) fn report_signal(signal: u8) -> Exit {
    output::print_error("cancelled; nothing was extracted");
    Exit::Signal(signal)
}

impl std::ops::Deref for WatchedStaging {
    type Target = Staging;

    fn deref(&self) -> &Staging {
        &self.0
    }
}

/// Waits for the removal even if the other thread has begun it, so that the process cannot end in the middle.
impl Drop for WatchedStaging {
    fn drop(&mut self) {
        self.0.discard();
    }
}

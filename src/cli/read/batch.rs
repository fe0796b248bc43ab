//! Lets a signal stop the reading of several archives, and shows its progress.

use std::any::Any;
use std::sync::Arc;

use veritar_audit::{BatchProgress, Supervisor};

use crate::cli::args::RunArgs;
use crate::cli::terminal::progress::Bar;
use crate::cli::terminal::signals::Signals;

/// Supervises threads that may outlive the command, so that it can end at once after a signal.
pub(crate) struct Terminal<'a> {
    pub(crate) typed: &'a RunArgs,
    pub(crate) signals: Option<&'a Signals>,
}

impl Supervisor<'static> for Terminal<'_> {
    fn spawn(&self, worker: Box<dyn FnOnce() + Send>) {
        std::thread::spawn(worker);
    }

    fn show(&self, name: &str, progress: &Arc<BatchProgress>) -> Box<dyn Any> {
        Box::new(Bar::start(self.typed.shows_progress(), name, progress))
    }

    fn can_stop(&self) -> bool {
        self.signals.is_some()
    }

    fn is_stopped(&self) -> bool {
        self.signals.is_some_and(|signals| signals.received().is_some())
    }
}

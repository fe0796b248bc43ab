//! Shows the progress of a backup on standard error.

use std::io::{self, Write as _};
use std::sync::{Mutex, PoisonError};

use veritar_backup::CommandProgress;

use super::args::CommonArgs;
use super::brief::shortened;
use crate::cli::terminal::output::{self, When};

/// Prints progress events. Alarms are always printed.
pub(super) struct ProgressDisplay {
    style: Style,
    /// The number of columns that the current step occupies in the last row of the terminal.
    shown_columns: Mutex<usize>,
    /// The last message that was shown on a terminal.
    last_message: Mutex<Option<String>>,
}

#[derive(Clone, Copy)]
enum Style {
    Quiet,
    /// Every event gets a line, as in a log.
    Lines,
    /// Messages get a line, but a command is only shown while it runs.
    CurrentStep {
        width: usize,
    },
}

impl ProgressDisplay {
    pub(super) fn new(common: &CommonArgs) -> Self {
        let wants_every_step = common.verbose || common.effort.progress == When::Always;
        let style = match terminal_size::terminal_size_of(io::stderr()) {
            _ if common.effort.quiet => Style::Quiet,
            Some((width, _)) if !wants_every_step => Style::CurrentStep { width: width.0.into() },
            _ => Style::Lines,
        };
        Self { style, shown_columns: Mutex::new(0), last_message: Mutex::new(None) }
    }

    pub(super) fn show(&self, event: &CommandProgress<'_>) {
        self.clear();
        match (event, self.style) {
            (CommandProgress::Alarm(message), _) => output::print_error_verbatim(message),
            (_, Style::Quiet) | (CommandProgress::Finished { .. }, Style::CurrentStep { .. }) => {}
            (CommandProgress::Started { .. }, Style::CurrentStep { width }) => {
                // The last column is left empty, because some terminals would start a new row after it.
                self.show_step(&shortened(&event.to_string(), width.saturating_sub(1)));
            }
            (CommandProgress::Message(message), Style::CurrentStep { .. }) => {
                output::print_message(message);
                *self.last_message.lock().unwrap_or_else(PoisonError::into_inner) = Some((*message).to_owned());
            }
            _ => output::print_message(&event.to_string()),
        }
    }

    /// Returns the last message that was shown on a terminal, such as a line of a command's standard error.
    pub(super) fn last_message(&self) -> Option<String> {
        self.last_message.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Erases the current step. This must be called before anything else is printed.
    pub(super) fn clear(&self) {
        let columns = std::mem::take(&mut *self.shown_columns.lock().unwrap_or_else(PoisonError::into_inner));
        if columns > 0 {
            // A failure to show progress does not affect the backup.
            let _ = write!(io::stderr(), "\r{}\r", " ".repeat(columns));
        }
    }

    fn show_step(&self, step: &str) {
        *self.shown_columns.lock().unwrap_or_else(PoisonError::into_inner) = step.chars().count();
        let _ = io::stderr().write_all(step.as_bytes());
    }
}

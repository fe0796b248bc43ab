//! Handles the process and its terminal: output, progress bars, signals and exit codes.

pub(crate) mod closed_stdout;
pub(crate) mod core_dumps;
pub(crate) mod exit;
pub(crate) mod log;
pub(crate) mod output;
pub(crate) mod progress;
pub(crate) mod shown_bar;
pub(crate) mod signals;

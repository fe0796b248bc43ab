//! Reads the server's log while it is written.
//!
//! ```text
//! veritar 23505 ERROR:  could not create unique index "orders_pkey"
//! veritar 23505 STATEMENT:  ALTER TABLE ONLY public.orders
//!         ADD CONSTRAINT orders_pkey PRIMARY KEY (id);
//! ```
//! The five characters are the SQLSTATE, which identifies the kind of error. A line
//! that begins with a tab continues the previous one.

use std::io::Write as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use veritar_probe::SqlStatement;

use super::classify::{Classifier, ErrorKind, ServerError, usual_cause};
use crate::confinement::{LineReader, Tail};

/// Each entry of the log begins with this text and its SQLSTATE.
pub(super) const LINE_PREFIX: &str = "veritar ";

/// The number of different errors that are described. Further ones are only counted.
const MAX_DESCRIBED_FAILURES: usize = 10;
/// This many bytes of a message or a statement are kept.
const MAX_TEXT_BYTES: usize = 64 << 10;

/// An error that the dump has caused once or several times.
pub(super) struct DumpError {
    pub(super) description: String,
    pub(super) count: u64,
    /// The number of errors of any kind before the first occurrence.
    pub(super) position: u64,
    pub(super) advice: Option<&'static str>,
}

/// A summary of the log.
#[derive(Default)]
pub(super) struct ServerLog {
    /// The end of the log before the server was ready. It has no data from the dump.
    pub(super) startup: Tail,
    /// The number of all errors.
    pub(super) errors: u64,
    /// The first errors that the dump has caused.
    pub(super) failures: Vec<DumpError>,
    /// The number of such errors that are not in `failures`.
    pub(super) further_failures: u64,
    /// The first error that this machine has caused.
    pub(super) obstacle: Option<String>,
    pub(super) is_disk_full: bool,
    /// Whether the log has lines that the server did not write, which may hide an error.
    pub(super) has_foreign_lines: bool,
    pub(super) has_crashed: bool,
    /// Whether the log reaches the end of an orderly shutdown.
    pub(super) has_ended_normally: bool,
}

/// An error whose statement may still follow.
struct PendingError {
    is_fatal: bool,
    sqlstate: String,
    message: Vec<u8>,
    statement: Option<Vec<u8>>,
}

pub(super) struct LogReader {
    classifier: Classifier,
    is_ready: Arc<AtomicBool>,
    is_shutting_down: bool,
    pending: Option<PendingError>,
    log: ServerLog,
}

impl LogReader {
    /// Creates a reader that sets `is_ready` when the server accepts connections.
    pub(super) fn new(classifier: Classifier, is_ready: Arc<AtomicBool>) -> Self {
        Self { classifier, is_ready, is_shutting_down: false, pending: None, log: ServerLog::default() }
    }

    pub(super) fn finish(mut self) -> ServerLog {
        self.end_error();
        self.log
    }

    fn add_entry(&mut self, sqlstate: &str, severity: &str, text: &[u8]) {
        if severity == "STATEMENT"
            && let Some(error) = self.pending.as_mut().filter(|error| error.statement.is_none())
        {
            error.statement = Some(text.to_vec());
            return;
        }

        self.end_error();
        match severity {
            // A shutdown ends the remaining processes with this error.
            "FATAL" if self.is_shutting_down && sqlstate == "57P01" => {}
            "ERROR" | "FATAL" | "PANIC" => {
                let (is_fatal, sqlstate) = (severity != "ERROR", sqlstate.to_owned());
                self.pending = Some(PendingError { is_fatal, sqlstate, message: text.to_vec(), statement: None });
            }
            "LOG" if text == b"received fast shutdown request" => self.is_shutting_down = true,
            "LOG" if text == b"database system is shut down" => self.log.has_ended_normally = self.is_shutting_down,
            "LOG" if text == b"terminating any other active server processes" => self.log.has_crashed = true,
            _ => {}
        }
    }

    fn continue_entry(&mut self, line: &[u8]) {
        let Some(error) = &mut self.pending else { return };
        let text = error.statement.as_mut().unwrap_or(&mut error.message);
        if text.len() < MAX_TEXT_BYTES {
            text.push(b'\n');
            text.extend_from_slice(line);
        }
    }

    fn end_error(&mut self) {
        let Some(PendingError { is_fatal, sqlstate, message, statement }) = self.pending.take() else { return };
        let statement = SqlStatement::parse(&statement.unwrap_or_default());
        let error = ServerError { is_fatal, sqlstate, message, statement };
        let log = &mut self.log;
        let position = log.errors;
        log.errors += u64::from(!is_fatal);

        match self.classifier.classify(&error) {
            ErrorKind::DiskFull => log.is_disk_full = true,
            // These errors may be mere consequences.
            _ if log.obstacle.is_some() || log.has_crashed => {}
            ErrorKind::Obstacle(advice) => {
                log.obstacle = Some(format!("{}; {advice}", self.classifier.describe(&error)))
            }
            ErrorKind::Failure => {
                let description = self.classifier.describe(&error);
                log.add_failure(DumpError { description, count: 1, position, advice: usual_cause(&error) });
            }
        }
    }
}

impl LineReader for LogReader {
    fn add_line(&mut self, line: &[u8]) {
        if !self.is_ready.load(Ordering::Relaxed) {
            let _ = self.log.startup.write_all(&[line, b"\n"].concat());
            let is_ready = line.ends_with(b"database system is ready to accept connections");
            self.is_ready.store(is_ready, Ordering::Relaxed);
        } else if let Some(continuation) = line.strip_prefix(b"\t") {
            self.continue_entry(continuation);
        } else if let Some((sqlstate, severity, text)) = parse_entry(line) {
            self.add_entry(sqlstate, severity, text);
        } else {
            self.log.has_foreign_lines = true;
        }
    }
}

impl ServerLog {
    fn add_failure(&mut self, error: DumpError) {
        if let Some(known) = self.failures.iter_mut().find(|known| known.description == error.description) {
            known.count += 1;
        } else if self.failures.len() < MAX_DESCRIBED_FAILURES {
            self.failures.push(error);
        } else {
            self.further_failures += 1;
        }
    }
}

/// Splits the first line of an entry into its SQLSTATE, its severity and its text.
fn parse_entry(line: &[u8]) -> Option<(&str, &str, &[u8])> {
    let (sqlstate, rest) = line.strip_prefix(LINE_PREFIX.as_bytes())?.split_at_checked(5)?;
    let rest = rest.strip_prefix(b" ")?;
    let (severity, text) = rest.split_at(rest.iter().position(|byte| !byte.is_ascii_uppercase())?);
    if !sqlstate.iter().all(u8::is_ascii_alphanumeric) {
        return None;
    }
    Some((str::from_utf8(sqlstate).ok()?, str::from_utf8(severity).ok()?, text.strip_prefix(b":  ")?))
}

//! Reads the stderr of a program on its own thread, so that the program never blocks on it.
//!
//! The thread removes secrets, keeps the last [`MAX_STDERR_BYTES`], and passes each line on as a progress message.

use std::collections::VecDeque;
use std::io::Read as _;
use std::ops::Range;
use std::os::fd::{AsFd as _, OwnedFd};
use std::process::ChildStderr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::{Builder, JoinHandle};
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use veritar_core::escaped_short;
use zeroize::Zeroizing;

use super::child::pipe_has_writer;
use super::command::REDACTED;
use super::discard::discard_rest;
use super::passwords::{LongValues, MixedTraces, mask_output, trace_after_message, traced_value, without_arguments};
use super::redact::Redactor;

/// The number of bytes from the end of stderr that are kept.
pub const MAX_STDERR_BYTES: usize = 64 << 10;

/// Lines that are longer than this are split.
const MAX_LINE_BYTES: usize = 16 << 10;

/// The maximum number of lines that wait to be shown. Further lines are dropped.
const MAX_QUEUED_LINES: usize = 256;

/// The maximum number of bytes that are read after the program has exited. This is more than a pipe holds, so the
/// program's own output is complete, but a background process cannot keep the thread busy forever.
const MAX_BYTES_AFTER_EXIT: usize = 2 << 20;

/// The handle to the thread that reads stderr.
pub(super) struct StderrReader {
    thread: JoinHandle<(Tail, Redactor)>,
    /// The write end of a pipe. Closing it asks the thread to finish.
    quit: OwnedFd,
    /// A second descriptor of the pipe that the thread reads.
    pipe: OwnedFd,
    lines: Receiver<String>,
    started: Instant,
    /// The time of the last output, in milliseconds since `started`.
    last_activity: Arc<AtomicU64>,
}

impl StderrReader {
    pub(super) fn start(stderr: ChildStderr, redactor: Redactor) -> std::io::Result<Self> {
        let (quit_receiver, quit) =
            std::io::pipe().map(|(reader, writer)| (OwnedFd::from(reader), OwnedFd::from(writer)))?;
        let pipe = stderr.as_fd().try_clone_to_owned()?;
        let (sender, lines) = sync_channel(MAX_QUEUED_LINES);
        let started = Instant::now();
        let last_activity = Arc::new(AtomicU64::new(0));
        let splitter = LineSplitter {
            redactor,
            variables: Redactor::default(),
            is_tracing: false,
            traces: MixedTraces::default(),
            values: LongValues::default(),
            line: Zeroizing::new(Vec::with_capacity(4 * MAX_LINE_BYTES)),
            tail: Tail::default(),
            lines: sender,
        };

        let activity = Arc::clone(&last_activity);
        let thread = Builder::new().name("stderr".to_owned()).spawn(move || {
            let note_activity =
                || activity.store(u64::try_from(started.elapsed().as_millis()).unwrap_or(0), Ordering::Relaxed);
            splitter.read_all(stderr, &quit_receiver, &note_activity)
        })?;
        Ok(Self { thread, quit, pipe, lines, started, last_activity })
    }

    /// Passes the queued lines to `progress`.
    pub(super) fn forward_lines(&self, progress: &mut dyn FnMut(&str)) {
        for line in self.lines.try_iter() {
            progress(&line);
        }
    }

    /// Returns the time at which the program last wrote to stderr.
    pub(super) fn last_activity(&self) -> Instant {
        self.started + Duration::from_millis(self.last_activity.load(Ordering::Relaxed))
    }

    /// Returns whether any process may still write to stderr.
    pub(super) fn has_writer(&self) -> bool {
        pipe_has_writer(&self.pipe)
    }

    /// Reads what is in the pipe by now, and returns the tail of all output. Later output is discarded.
    ///
    /// If the program `has_failed`, the last traced command that has written a message keeps its arguments.
    pub(super) fn finish(self, has_failed: bool, progress: &mut dyn FnMut(&str)) -> Vec<u8> {
        drop(self.quit);
        let (tail, redactor) = self.thread.join().unwrap_or_default();
        discard_rest(self.pipe);
        for line in self.lines.try_iter() {
            progress(&line);
        }
        // A trace shows the output of `$(…)` before the assignment that reveals it as a password.
        let mut redacted = redactor.redact(&tail.into_bytes(has_failed));
        redacted.split_off(redacted.len().saturating_sub(MAX_STDERR_BYTES))
    }
}

/// A trace whose arguments are hidden in the [`Tail`].
struct Trace {
    /// The position of its short form in the whole output.
    place: Range<usize>,
    /// The line with its arguments, apart from those that are recognised as passwords.
    line: Zeroizing<Vec<u8>>,
}

/// The last [`MAX_STDERR_BYTES`] of the output.
#[derive(Default)]
struct Tail {
    bytes: VecDeque<u8>,
    /// The length of the whole output.
    length: usize,
    /// The latest line, if it is a trace.
    latest_trace: Option<Trace>,
    /// The last trace that a message has directly followed.
    trace_with_message: Option<Trace>,
}

impl Tail {
    fn push(&mut self, bytes: &[u8]) {
        self.length += bytes.len();
        self.bytes.extend(bytes);
        self.bytes.drain(..self.bytes.len().saturating_sub(MAX_STDERR_BYTES));
    }

    fn push_trace(&mut self, short_form: &[u8], line: Zeroizing<Vec<u8>>) {
        self.latest_trace = Some(Trace { place: self.length..self.length + short_form.len(), line });
        self.push(short_form);
    }

    /// Adds a line that is no trace. One that is hidden as a whole may be the rest of a trace, and is no message.
    fn push_other_line(&mut self, line: &[u8]) {
        if let Some(trace) = self.latest_trace.take().filter(|_| line != REDACTED.as_bytes()) {
            self.trace_with_message = Some(trace);
        }
        self.push(line);
    }

    fn into_bytes(self, has_failed: bool) -> Zeroizing<Vec<u8>> {
        let dropped = self.length - self.bytes.len();
        let bytes = Zeroizing::new(Vec::from(self.bytes));
        match self.trace_with_message.filter(|trace| has_failed && trace.place.start >= dropped) {
            Some(Trace { place, line }) => {
                Zeroizing::new([&bytes[..place.start - dropped], &line[..], &bytes[place.end - dropped..]].concat())
            }
            None => bytes,
        }
    }
}

/// The state of the thread, which splits the output into lines and redacts them.
struct LineSplitter {
    redactor: Redactor,
    /// The values of traced assignments. They are only hidden in traces, because most of them are harmless.
    variables: Redactor,
    /// Whether the output has had a trace.
    is_tracing: bool,
    traces: MixedTraces,
    values: LongValues,
    /// The unfinished line, which may still contain secrets.
    line: Zeroizing<Vec<u8>>,
    tail: Tail,
    lines: SyncSender<String>,
}

impl LineSplitter {
    /// Reads until stderr ends. Once `quit` is closed, it only reads what is available without waiting.
    fn read_all(mut self, mut stderr: ChildStderr, quit: &OwnedFd, note_activity: &dyn Fn()) -> (Tail, Redactor) {
        let mut buffer = Zeroizing::new(vec![0; MAX_LINE_BYTES]);
        let mut is_quitting = false;
        let mut bytes_after_exit = 0;
        while bytes_after_exit < MAX_BYTES_AFTER_EXIT {
            let (is_readable, is_quit_closed) = {
                let mut fds = [PollFd::new(&stderr, PollFlags::IN), PollFd::new(quit, PollFlags::IN)];
                let no_wait = Timespec { tv_sec: 0, tv_nsec: 0 };
                let timeout = if is_quitting { Some(&no_wait) } else { None };
                match poll(&mut fds, timeout) {
                    Ok(_) => {}
                    Err(error) if error == rustix::io::Errno::INTR => continue,
                    Err(_) => break,
                }
                (!fds[0].revents().is_empty(), !fds[1].revents().is_empty())
            };
            if is_readable {
                let read = match stderr.read(&mut buffer) {
                    Ok(0) => break,
                    Ok(read) => read,
                    Err(error) if error.kind() == std::io::ErrorKind::Interrupted => continue,
                    Err(_) => break,
                };
                note_activity();
                self.push(buffer.get(..read).unwrap_or_default());
                if is_quitting {
                    bytes_after_exit += read;
                }
            } else if is_quitting {
                break;
            }
            is_quitting |= is_quit_closed;
        }
        self.end_line(b"");
        (self.tail, self.redactor)
    }

    fn push(&mut self, mut bytes: &[u8]) {
        // Progress bars end their lines with a carriage return.
        while let Some(end) = memchr::memchr2(b'\n', b'\r', bytes) {
            let (line, rest) = bytes.split_at(end);
            let (terminator, rest) = rest.split_at(1);
            self.line.extend_from_slice(line);
            if self.is_tracing
                && let Some(start) = trace_after_message(&self.line)
            {
                self.end_line_at(self.redactor.cut(&self.line, start));
            }
            self.end_line(terminator);
            bytes = rest;
        }
        self.line.extend_from_slice(bytes);

        // An overlong line is split. Its last `longest` bytes stay in the buffer, because they may be the start of a
        // secret whose rest has not arrived yet.
        let longest = self.redactor.longest();
        while self.line.len() > MAX_LINE_BYTES.saturating_add(2 * longest) {
            let cut = self.redactor.cut(&self.line, self.line.len() - longest.max(1));
            self.end_line_at(cut);
        }
    }

    /// Ends the buffered line after `length` bytes. Its rest begins the next one.
    fn end_line_at(&mut self, length: usize) {
        let rest = Zeroizing::new(self.line.split_off(length));
        self.end_line(b"");
        self.line.extend_from_slice(&rest);
    }

    /// Redacts the buffered line, sends it as a progress message, and adds it to the tail together with `terminator`.
    fn end_line(&mut self, terminator: &[u8]) {
        // A password that one line reveals as such is also removed from the others.
        let mut passwords = Vec::new();
        let masked = Zeroizing::new(mask_output(&Zeroizing::new(self.redactor.redact(&self.line)), &mut passwords));
        self.redactor.add_guessed(&passwords);
        let is_part_of_value = self.values.is_continued_in(&self.line);
        let line = if self.traces.is_mixed(&self.line, terminator == b"\n") || is_part_of_value {
            REDACTED.as_bytes().to_vec()
        } else if passwords.is_empty() {
            masked.to_vec()
        } else {
            self.redactor.redact(&masked)
        };
        let assigned = if self.line.starts_with(b"+") { traced_value(&self.line) } else { None };
        // `clear` alone would leave the bytes in memory.
        self.line.fill(0);
        self.line.clear();
        if !line.is_empty() {
            let short_trace = without_arguments(&line);
            // A full queue drops the line.
            let _ = self.lines.try_send(escaped_short(short_trace.as_ref().unwrap_or(&line)));
            match short_trace {
                Some(short_trace) => {
                    self.is_tracing = true;
                    self.tail.push_trace(&short_trace, Zeroizing::new(self.variables.redact(&Zeroizing::new(line))));
                }
                None => self.tail.push_other_line(&line),
            }
        }
        self.variables.add_guessed(assigned.as_slice());
        self.tail.push(terminator);
    }
}

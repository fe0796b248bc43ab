//! Reads the stderr of a program on its own thread, so that the program never blocks on it.
//!
//! The thread removes secrets, keeps the last [`MAX_STDERR_BYTES`], and passes each line on as a progress message.

use std::collections::VecDeque;
use std::io::Read as _;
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
use super::passwords::{LongValues, MixedTraces, mask_output};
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
    thread: JoinHandle<Tail>,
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
    pub(super) fn finish(self, progress: &mut dyn FnMut(&str)) -> Vec<u8> {
        drop(self.quit);
        let tail = self.thread.join().unwrap_or_default();
        discard_rest(self.pipe);
        for line in self.lines.try_iter() {
            progress(&line);
        }
        tail.0.into()
    }
}

/// The last [`MAX_STDERR_BYTES`] of the output.
#[derive(Default)]
struct Tail(VecDeque<u8>);

impl Tail {
    fn push(&mut self, bytes: &[u8]) {
        let bytes = bytes.get(bytes.len().saturating_sub(MAX_STDERR_BYTES)..).unwrap_or_default();
        let excess = (self.0.len() + bytes.len()).saturating_sub(MAX_STDERR_BYTES);
        self.0.drain(..excess.min(self.0.len()));
        self.0.extend(bytes);
    }
}

/// The state of the thread, which splits the output into lines and redacts them.
struct LineSplitter {
    redactor: Redactor,
    traces: MixedTraces,
    values: LongValues,
    /// The unfinished line, which may still contain secrets.
    line: Zeroizing<Vec<u8>>,
    tail: Tail,
    lines: SyncSender<String>,
}

impl LineSplitter {
    /// Reads until stderr ends. Once `quit` is closed, it only reads what is available without waiting.
    fn read_all(mut self, mut stderr: ChildStderr, quit: &OwnedFd, note_activity: &dyn Fn()) -> Tail {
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

        // A trace shows the output of `$(…)` before the assignment that reveals it as a password.
        let lines = Zeroizing::new(Vec::from(self.tail.0));
        let mut tail = Tail::default();
        tail.push(&self.redactor.redact(&lines));
        tail
    }

    fn push(&mut self, mut bytes: &[u8]) {
        // Progress bars end their lines with a carriage return.
        while let Some(end) = memchr::memchr2(b'\n', b'\r', bytes) {
            let (line, rest) = bytes.split_at(end);
            let (terminator, rest) = rest.split_at(1);
            self.line.extend_from_slice(line);
            self.end_line(terminator);
            bytes = rest;
        }
        self.line.extend_from_slice(bytes);

        // An overlong line is split. Its last `longest` bytes stay in the buffer, because they may be the start of a
        // secret whose rest has not arrived yet.
        let longest = self.redactor.longest();
        while self.line.len() > MAX_LINE_BYTES.saturating_add(2 * longest) {
            let cut = self.redactor.cut(&self.line, self.line.len() - longest.max(1));
            let rest = Zeroizing::new(self.line.split_off(cut));
            self.end_line(b"");
            self.line.extend_from_slice(&rest);
        }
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
        // `clear` alone would leave the bytes in memory.
        self.line.fill(0);
        self.line.clear();
        if !line.is_empty() {
            // A full queue drops the line.
            let _ = self.lines.try_send(escaped_short(&line));
        }
        self.tail.push(&line);
        self.tail.push(terminator);
    }
}

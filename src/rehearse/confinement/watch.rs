//! Interrupts a step after a signal, when its time is up, or before the disk is full.

use std::io::{self, Write};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use veritar_core::{code, human_bytes};

use crate::extract::RESERVED_BYTES;
use crate::{Failure, Rehearsal, RehearsalOptions, input_output};

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// With `--max-duration`, a step that only a rehearsal needs may take that long too, but at least this long.
const MIN_CHECKING_TIME: Duration = Duration::from_mins(1);
/// A stream is checked for an interruption after this many bytes.
const PIECE_BYTES: usize = 1 << 20;

/// The conditions under which a step may continue.
pub(crate) struct Watch<'a> {
    stop: &'a AtomicBool,
    work_parent: &'a Path,
    started: Instant,
    /// The time that the step may take, and the failure after that time.
    time_limit: Option<(Duration, Failure)>,
}

impl<'a> Watch<'a> {
    /// Watches a step that a real restore also needs. It may use the time that the earlier steps have left.
    pub(crate) fn restoring(options: &'a RehearsalOptions, rehearsal: &Rehearsal) -> Self {
        let time_limit = options.max_duration.map(|limit| {
            let message = format!("the restore was stopped at the limit of {} seconds", limit.as_secs_f64());
            (limit.saturating_sub(rehearsal.recovery_time()), Failure::Finding(&code::REHEARSE_TOO_SLOW, message))
        });
        Self { stop: &options.stop, work_parent: &options.work_parent, started: Instant::now(), time_limit }
    }

    /// Watches a step that only a rehearsal needs.
    pub(crate) fn checking(options: &'a RehearsalOptions) -> Self {
        let time_limit = options.max_duration.map(|limit| {
            let limit = limit.max(MIN_CHECKING_TIME);
            let message = format!("a check was stopped after {} seconds; raise --max-duration", limit.as_secs());
            (limit, Failure::Finding(&code::REHEARSE_UNCONFIRMED, message))
        });
        Self { stop: &options.stop, work_parent: &options.work_parent, started: Instant::now(), time_limit }
    }

    /// Fails if the step must end now.
    pub(crate) fn check(&self) -> Result<(), Failure> {
        if self.stop.load(Ordering::Relaxed) {
            return Err(Failure::InputOutput("cancelled".to_owned()));
        }
        if self.is_disk_full()? {
            return Err(Failure::InputOutput(format!(
                "the work directory is full: less than {} are free; choose another --work-dir",
                human_bytes(RESERVED_BYTES)
            )));
        }
        match &self.time_limit {
            Some((limit, failure)) if self.started.elapsed() > *limit => Err(failure.clone()),
            _ => Ok(()),
        }
    }

    fn is_disk_full(&self) -> Result<bool, Failure> {
        if self.work_parent.as_os_str().is_empty() {
            return Ok(false);
        }
        let space = rustix::fs::statvfs(self.work_parent).map_err(|error| input_output(error.into()))?;
        Ok(space.f_bavail.saturating_mul(space.f_frsize) < RESERVED_BYTES)
    }

    /// Waits a moment, and then fails if the step must end.
    pub(crate) fn pause(&self) -> Result<(), Failure> {
        std::thread::sleep(POLL_INTERVAL);
        self.check()
    }

    /// Wraps `out` so that writing fails only if the step must end. If `out` itself fails because a program has stopped
    /// reading, the rest is discarded. The archive is then still read to its end, where its digest is compared.
    pub(crate) fn guard<'w>(&'w self, out: &'w mut dyn Write) -> impl Write + 'w {
        GuardedWriter { watch: self, out: Some(out) }
    }
}

struct GuardedWriter<'w> {
    watch: &'w Watch<'w>,
    out: Option<&'w mut dyn Write>,
}

impl Write for GuardedWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.watch.check().map_err(|_| io::Error::other("interrupted"))?;
        let piece = bytes.get(..PIECE_BYTES).unwrap_or(bytes);
        self.out.take_if(|out| out.write_all(piece).is_err());
        Ok(piece.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

//! Provides a writer that several encoders share, and that can be closed.
//!
//! Encoders write their trailers when they are dropped. If an archive is abandoned, the writer is closed first, so that
//! these trailers go nowhere. The writer also keeps the first error of the inner writer, because encoders hide that
//! error inside their own.

use std::io::{self, Write};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// One of several handles to the same writer.
pub(super) struct SharedWriter<W>(Arc<Mutex<State<W>>>);

struct State<W> {
    /// The inner writer, or `None` once it was closed or taken.
    out: Option<W>,
    /// A copy of the first error. Every later call fails with it.
    failure: Option<ErrorCode>,
    /// The first error itself, until [`SharedWriter::fail`] returns it.
    first_error: Option<io::Error>,
}

/// The parts of an [`io::Error`] that can be copied.
#[derive(Clone, Copy)]
struct ErrorCode {
    kind: io::ErrorKind,
    raw_os_error: Option<i32>,
}

impl From<&io::Error> for ErrorCode {
    fn from(error: &io::Error) -> Self {
        Self { kind: error.kind(), raw_os_error: error.raw_os_error() }
    }
}

impl From<ErrorCode> for io::Error {
    fn from(code: ErrorCode) -> Self {
        match code.raw_os_error {
            Some(errno) => Self::from_raw_os_error(errno),
            None => code.kind.into(),
        }
    }
}

impl<W: Write> SharedWriter<W> {
    pub(super) fn new(out: W) -> Self {
        Self(Arc::new(Mutex::new(State { out: Some(out), failure: None, first_error: None })))
    }

    /// Returns another handle to the same writer.
    pub(super) fn share(&self) -> Self {
        Self(Arc::clone(&self.0))
    }

    /// Drops the inner writer, so that later writes fail.
    pub(super) fn close(&self) {
        let out = self.state().out.take();
        drop(out);
    }

    /// Closes the writer after an encoder failed with `error`. Returns the inner writer's own error if that was the
    /// cause.
    pub(super) fn fail(&self, error: io::Error) -> io::Error {
        let mut state = self.state();
        if let Some(first) = state.first_error.take() {
            return first;
        }
        let failure = *state.failure.get_or_insert_with(|| ErrorCode::from(&error));
        // If an earlier failure of another kind is recorded, `error` is only a consequence of it.
        if failure.kind == error.kind() { error } else { failure.into() }
    }

    /// Returns the error with which a write to the closed writer fails.
    pub(super) fn closed_error(&self) -> io::Error {
        self.state().closed_error()
    }

    /// Takes the inner writer out, so that later writes fail.
    pub(super) fn take(&self) -> io::Result<W> {
        let mut state = self.state();
        match (state.failure, state.out.take()) {
            (None, Some(out)) => Ok(out),
            _ => Err(state.closed_error()),
        }
    }

    fn state(&self) -> MutexGuard<'_, State<W>> {
        // A poisoned lock is safe to use, because `State::call` leaves the writer closed if a write panics.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<W: Write> State<W> {
    fn closed_error(&self) -> io::Error {
        match self.failure {
            Some(code) => code.into(),
            None => io::ErrorKind::BrokenPipe.into(),
        }
    }

    /// Runs `operation` on the inner writer unless the writer is closed, and remembers its error.
    fn call(&mut self, operation: impl FnOnce(&mut W) -> io::Result<()>) -> io::Result<()> {
        if self.failure.is_some() {
            return Err(self.closed_error());
        }
        let Some(out) = self.out.as_mut() else { return Err(self.closed_error()) };
        // `failure` is set for the duration of the call, so that a panic leaves the writer closed.
        self.failure = Some(ErrorCode { kind: io::ErrorKind::Other, raw_os_error: None });
        match operation(out) {
            Ok(()) => {
                self.failure = None;
                Ok(())
            }
            Err(error) => {
                let code = ErrorCode::from(&error);
                self.failure = Some(code);
                self.first_error = Some(error);
                Err(code.into())
            }
        }
    }
}

impl<W: Write> Write for SharedWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.state().call(|out| out.write_all(bytes)).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.state().call(Write::flush)
    }
}

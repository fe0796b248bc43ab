//! Buffered output of the archive. File content is read straight into the buffer.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt as _;
use std::sync::atomic::{AtomicBool, Ordering};

use super::error::PackError;
use crate::tar::write::end_marker_bytes;

/// Size of the buffer. Larger writes fall out of the CPU cache before the next stage reads them.
pub(super) const BUFFER_BYTES: usize = 256 << 10;

pub(super) struct Output<'o> {
    out: &'o mut dyn Write,
    stop: Option<&'o AtomicBool>,
    buffer: Vec<u8>,
    filled: usize,
    /// Bytes passed to `out`.
    written: u64,
}

/// An error of [`Output::copy_from`]: the caller knows the file's path.
pub(super) enum CopyError {
    Read(io::Error),
    Write(PackError),
}

impl<'o> Output<'o> {
    pub(super) fn new(out: &'o mut dyn Write, stop: Option<&'o AtomicBool>) -> Self {
        Self { out, stop, buffer: vec![0; BUFFER_BYTES], filled: 0, written: 0 }
    }

    pub(super) fn check_stop(&self) -> Result<(), PackError> {
        match self.stop {
            Some(stop) if stop.load(Ordering::Relaxed) => Err(PackError::Stopped),
            _ => Ok(()),
        }
    }

    pub(super) fn write(&mut self, bytes: &[u8]) -> Result<(), PackError> {
        let mut bytes = bytes;
        while !bytes.is_empty() {
            let free = self.free()?;
            let (now, later) = bytes.split_at(bytes.len().min(free.len()));
            free[..now.len()].copy_from_slice(now);
            self.filled += now.len();
            bytes = later;
        }
        Ok(())
    }

    pub(super) fn write_zeros(&mut self, count: usize) -> Result<(), PackError> {
        let mut left = count;
        while left > 0 {
            let free = self.free()?;
            let now = left.min(free.len());
            free[..now].fill(0);
            self.filled += now;
            left -= now;
        }
        Ok(())
    }

    /// Copies up to `max_bytes` of `file` from `offset`. Returns the number of bytes copied; 0 at the end of the file.
    pub(super) fn copy_from(&mut self, file: &File, offset: u64, max_bytes: u64) -> Result<u64, CopyError> {
        let free = self.free().map_err(CopyError::Write)?;
        let length = usize::try_from(max_bytes).map_or(free.len(), |max_bytes| max_bytes.min(free.len()));
        loop {
            match file.read_at(&mut free[..length], offset) {
                Ok(bytes) => {
                    self.filled += bytes;
                    return Ok(bytes as u64);
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(CopyError::Read(error)),
            }
        }
    }

    /// Writes the end-of-archive marker and returns the size of the archive.
    pub(super) fn finish(mut self) -> Result<u64, PackError> {
        let zeros = end_marker_bytes(self.written + self.filled as u64);
        self.write_zeros(usize::try_from(zeros).unwrap_or_default())?;
        self.flush_buffer()?;
        self.out.flush().map_err(PackError::Write)?;
        Ok(self.written)
    }

    /// Free space in the buffer, at least one byte.
    fn free(&mut self) -> Result<&mut [u8], PackError> {
        if self.filled == self.buffer.len() {
            self.flush_buffer()?;
        }
        Ok(&mut self.buffer[self.filled..])
    }

    fn flush_buffer(&mut self) -> Result<(), PackError> {
        self.check_stop()?;
        self.out.write_all(&self.buffer[..self.filled]).map_err(PackError::Write)?;
        self.written += self.filled as u64;
        self.filled = 0;
        Ok(())
    }
}

//! Buffered output of the archive. File content is read straight into the buffer.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt as _;

use crc_fast::Digest;

/// The size of the buffer. With larger writes, the data would leave the CPU cache before the next stage reads it.
pub(super) const BUFFER_BYTES: usize = 256 << 10;

pub(super) struct Output<'o> {
    out: &'o mut dyn Write,
    buffer: Vec<u8>,
    filled: usize,
}

/// An error of [`Output::copy_from`]. The caller adds the path of the file to a read error.
pub(super) enum CopyError {
    Read(io::Error),
    Write(io::Error),
}

impl<'o> Output<'o> {
    pub(super) fn new(out: &'o mut dyn Write) -> Self {
        Self { out, buffer: vec![0; BUFFER_BYTES], filled: 0 }
    }

    /// Copies up to `max_bytes` of `file` from `offset`. Returns the number of bytes copied, which is 0 at the end of
    /// the file. The bytes are also added to `checksum`.
    pub(super) fn copy_from(
        &mut self,
        file: &File,
        offset: u64,
        max_bytes: u64,
        checksum: &mut Digest,
    ) -> Result<u64, CopyError> {
        let free = self.free_space().map_err(CopyError::Write)?;
        let length = usize::try_from(max_bytes).map_or(free.len(), |max_bytes| max_bytes.min(free.len()));
        loop {
            match file.read_at(&mut free[..length], offset) {
                Ok(bytes) => {
                    checksum.update(&free[..bytes]);
                    self.filled += bytes;
                    return Ok(bytes as u64);
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(CopyError::Read(error)),
            }
        }
    }

    /// Returns the free part of the buffer, and flushes the buffer first if it is full.
    fn free_space(&mut self) -> io::Result<&mut [u8]> {
        if self.filled == self.buffer.len() {
            self.flush_buffer()?;
        }
        Ok(&mut self.buffer[self.filled..])
    }

    fn flush_buffer(&mut self) -> io::Result<()> {
        self.out.write_all(&self.buffer[..self.filled])?;
        self.filled = 0;
        Ok(())
    }
}

impl Write for Output<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let free = self.free_space()?;
        let length = bytes.len().min(free.len());
        free[..length].copy_from_slice(&bytes[..length]);
        self.filled += length;
        Ok(length)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.flush_buffer()?;
        self.out.flush()
    }
}

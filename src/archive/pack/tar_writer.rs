//! Counts the bytes of a tar that is being written, and adds the zeros after its members and at its end.

use std::io::{self, Write};

use veritar_core::to_u64;
use veritar_io::zeros;

use crate::tar::BLOCK_BYTES;
use crate::tar::write::{end_marker_bytes, padding_bytes};

/// A writer that takes headers and payloads through [`Write`]. Dropping the writer does not add the end-of-archive
/// marker, so the output of a failed run is recognised as truncated.
pub struct TarWriter<W> {
    out: W,
    bytes: u64,
}

impl<W: Write> TarWriter<W> {
    /// Starts an archive. The writer has no buffer of its own.
    pub fn new(out: W) -> Self {
        Self { out, bytes: 0 }
    }

    /// The size of the archive so far.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Lets `write` use the output directly, for example to read a file into its buffer. `write` returns the number of
    /// bytes that it has added.
    ///
    /// # Errors
    /// `write` failed.
    pub fn write_with<E>(&mut self, write: impl FnOnce(&mut W) -> Result<u64, E>) -> Result<u64, E> {
        let added = write(&mut self.out)?;
        self.bytes += added;
        Ok(added)
    }

    /// Pads the payload of a member to a whole block.
    ///
    /// # Errors
    /// Writing failed.
    pub fn end_member(&mut self) -> io::Result<()> {
        let padding = padding_bytes(self.bytes);
        self.write_all(&[0; BLOCK_BYTES][..padding])
    }

    /// Writes the end-of-archive marker. It does not flush the output, because that would change a compressed stream.
    ///
    /// # Errors
    /// Writing failed.
    pub fn end_archive(&mut self) -> io::Result<()> {
        zeros(end_marker_bytes(self.bytes)).try_for_each(|zeros| self.write_all(&zeros))
    }
}

impl<W: Write> Write for TarWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.out.write(bytes)?;
        self.bytes += to_u64(written);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

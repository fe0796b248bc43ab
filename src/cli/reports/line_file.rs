//! Buffers text that is written during a run and read at its end. Small text stays in memory, and large text goes to an
//! anonymous temporary file.

use std::io::{self, BufRead as _, BufReader, Seek as _, Write};

use tempfile::SpooledTempFile;

/// Larger text is moved to a temporary file.
const MAX_MEMORY_BYTES: usize = 8 << 20;

pub(crate) struct LineFile(SpooledTempFile);

impl Default for LineFile {
    fn default() -> Self {
        Self(SpooledTempFile::new(MAX_MEMORY_BYTES))
    }
}

impl LineFile {
    /// Returns a reader for the text, from its start.
    pub(crate) fn read(&mut self) -> io::Result<BufReader<&mut SpooledTempFile>> {
        self.0.rewind()?;
        Ok(BufReader::with_capacity(64 << 10, &mut self.0))
    }

    /// Copies all of the text to `out`.
    pub(crate) fn copy_to(&mut self, out: &mut dyn Write) -> io::Result<()> {
        io::copy(&mut self.read()?, out).map(drop)
    }

    /// Iterates over the lines of the text.
    pub(crate) fn lines(&mut self) -> io::Result<impl Iterator<Item = io::Result<String>>> {
        Ok(self.read()?.lines())
    }
}

impl Write for LineFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

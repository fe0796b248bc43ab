//! Keeps text that is written while archives are verified, and read when the run has ended: in memory, or in a temporary file without a
//! name if there is much of it.

use std::io::{self, BufRead as _, BufReader, Seek as _, Write};

use tempfile::SpooledTempFile;

/// More text is kept in a file.
const MAX_MEMORY_BYTES: usize = 8 << 20;

pub(crate) struct Spool(SpooledTempFile);

impl Default for Spool {
    fn default() -> Self {
        Self(SpooledTempFile::new(MAX_MEMORY_BYTES))
    }
}

impl Spool {
    /// All of the text, from its start.
    pub(crate) fn read(&mut self) -> io::Result<BufReader<&mut SpooledTempFile>> {
        self.0.rewind()?;
        Ok(BufReader::with_capacity(64 << 10, &mut self.0))
    }

    /// Copies all of the text.
    pub(crate) fn copy_to(&mut self, out: &mut dyn Write) -> io::Result<()> {
        io::copy(&mut self.read()?, out).map(drop)
    }

    /// The lines of the text.
    pub(crate) fn lines(&mut self) -> io::Result<impl Iterator<Item = io::Result<String>>> {
        Ok(self.read()?.lines())
    }
}

impl Write for Spool {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

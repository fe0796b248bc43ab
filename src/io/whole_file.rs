//! Reads a file completely or not at all, and writes one atomically.

use std::fs::{File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use tempfile::NamedTempFile;
use veritar_core::{human_bytes, to_u64};
use zeroize::Zeroizing;

use crate::platform;

/// Most files that are read completely fit into one piece of this size.
const PIECE_BYTES: usize = 64 << 10;

/// Returns the error for an input that has more than `limit` bytes.
#[must_use]
pub fn too_large(limit: u64) -> io::Error {
    io::Error::new(io::ErrorKind::FileTooLarge, format!("larger than {}", human_bytes(limit)))
}

/// A reader that fails with [`too_large`] where [`Read::take`] would end in silence.
#[derive(Debug)]
pub struct LimitedReader<R> {
    input: R,
    limit: u64,
    bytes: u64,
}

impl<R> LimitedReader<R> {
    /// Allows `limit` bytes of `input`.
    pub fn new(input: R, limit: u64) -> Self {
        Self { input, limit, bytes: 0 }
    }
}

impl<R: Read> Read for LimitedReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = self.input.read(buffer)?;
        self.bytes = self.bytes.saturating_add(to_u64(bytes));
        if self.bytes > self.limit { Err(too_large(self.limit)) } else { Ok(bytes) }
    }
}

/// Reads `input` to its end. No copy stays in memory, so the content may be a secret.
///
/// # Errors
/// The input cannot be read, or has more than `limit` bytes.
pub fn read_whole(input: impl Read, limit: u64) -> io::Result<Zeroizing<Vec<u8>>> {
    let mut input = LimitedReader::new(input, limit);
    let mut pieces: Vec<Zeroizing<Vec<u8>>> = Vec::new();
    loop {
        // The spare byte keeps the buffer from growing when the piece is full.
        let mut piece = Zeroizing::new(Vec::with_capacity(PIECE_BYTES + 1));
        let bytes = input.by_ref().take(to_u64(PIECE_BYTES)).read_to_end(&mut piece)?;
        if bytes < PIECE_BYTES && pieces.is_empty() {
            return Ok(piece);
        }
        pieces.push(piece);
        if bytes < PIECE_BYTES {
            return Ok(Zeroizing::new(pieces.iter().map(|piece| piece.as_slice()).collect::<Vec<_>>().concat()));
        }
    }
}

/// Whether [`publish_file`] may replace a file at its destination.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnExisting {
    /// The file is replaced.
    Replace,
    /// The file stays, and publishing fails.
    Fail,
}

/// Creates a hidden file in the directory of `destination`, named after its `purpose`. The umask applies to `mode`.
///
/// # Errors
/// The file cannot be created.
pub fn partial_file(destination: &Path, purpose: &str, mode: u32) -> io::Result<NamedTempFile> {
    let prefix = format!(".veritar-{purpose}-");
    let mut builder = tempfile::Builder::new();
    builder.prefix(&prefix).suffix(".partial").permissions(Permissions::from_mode(mode));
    builder.tempfile_in(directory_of(destination))
}

/// Syncs `file`, and gives it the name `destination`. After a crash, that name has either its old or its new content.
///
/// # Errors
/// The file cannot be synced or renamed, and has been removed.
pub fn publish_file(file: NamedTempFile, destination: &Path, on_existing: OnExisting) -> io::Result<()> {
    file.as_file().sync_all()?;
    let file = match on_existing {
        OnExisting::Replace => file,
        OnExisting::Fail => match file.persist_noclobber(destination) {
            Ok(_) => return Ok(()),
            // Some file systems can neither link a file nor rename it exclusively.
            Err(failed) if destination.symlink_metadata().is_err() => failed.file,
            Err(failed) => return Err(failed.error),
        },
    };
    file.persist(destination)?;
    Ok(())
}

/// Makes the new name of `file` survive a crash.
///
/// # Errors
/// Its directory cannot be synced.
pub fn sync_name(file: &Path) -> io::Result<()> {
    match File::open(directory_of(file)) {
        Ok(directory) => Ok(platform::sync_directory(directory)?),
        // A directory that the user may write but not read cannot be synced.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        Err(error) => Err(error),
    }
}

/// Returns the directory that contains `path`, which is `.` for a bare name.
#[must_use]
pub fn directory_of(path: &Path) -> &Path {
    path.parent().filter(|directory| !directory.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_read_completely_or_refused() {
        for length in [0, 1, PIECE_BYTES - 1, PIECE_BYTES, PIECE_BYTES + 1, 3 * PIECE_BYTES] {
            let content: Vec<u8> = (0..=250).cycle().take(length).collect();
            assert_eq!(*read_whole(&*content, to_u64(length)).unwrap(), content);
            let error = read_whole(content.chain(&b"x"[..]), to_u64(length)).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::FileTooLarge);
        }
    }
}

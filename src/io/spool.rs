//! Holds data that is needed again at the end of a run, and that may not fit into memory.
//!
//! The data can come from an encrypted archive. Its temporary file therefore has no name, and is encrypted with a key
//! that only this process knows.

use std::fmt;
use std::fs::File;
use std::io::{self, Cursor, Read};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use aws_lc_rs::cipher::{AES_256, AES_256_KEY_LEN, EncryptingKey, EncryptionContext, UnboundCipherKey};
use tracing::debug;
use veritar_core::{to_u64, to_usize};
use zeroize::Zeroizing;

/// Once there is a file, data is written in pieces of this size.
const WRITE_BYTES: usize = 256 << 10;

/// This much space is left to the other users of the temporary directory.
const RESERVED_DISK_BYTES: u64 = 256 << 20;

/// A buffer that only grows. Clones share their content. The caller must limit its size.
///
/// If the temporary directory is read-only or nearly full, the data stays in memory.
#[derive(Clone, Default)]
pub struct Spool(Arc<Mutex<Content>>);

/// The place of one piece of data in its [`Spool`].
#[derive(Debug, Clone)]
pub struct SpooledPiece(Range<u64>);

#[derive(Default)]
struct Content {
    file: Option<EncryptedFile>,
    file_bytes: u64,
    /// The pieces that follow those in the file.
    memory: Vec<u8>,
    has_failed_to_write: bool,
}

impl Spool {
    /// Less data than this needs no file.
    pub const MAX_MEMORY_BYTES: usize = 16 << 20;

    /// Returns the size of data that a caller may store merely to save time. It is a small part of the free space,
    /// because the temporary directory may be in memory, or on the disk that a restore needs.
    pub fn spare_bytes() -> u64 {
        let disk = tempfile::tempfile().and_then(|file| Ok(rustix::fs::fstatvfs(file)?));
        disk.map_or(0, |disk| disk.f_bavail.saturating_mul(disk.f_frsize) / 16)
    }

    /// Stores `bytes`.
    pub fn append(&self, bytes: &[u8]) -> SpooledPiece {
        let mut content = self.content();
        let start = content.file_bytes + to_u64(content.memory.len());
        content.memory.extend_from_slice(bytes);

        let max_bytes = if content.file.is_some() { WRITE_BYTES } else { Self::MAX_MEMORY_BYTES };
        if content.memory.len() > max_bytes
            && !content.has_failed_to_write
            && let Err(error) = content.move_to_file()
        {
            debug!("temporary data stays in memory: {error}");
            content.has_failed_to_write = true;
        }
        SpooledPiece(start..start + to_u64(bytes.len()))
    }

    /// Returns the bytes of a piece.
    ///
    /// # Errors
    /// The temporary file could not be read.
    pub fn read(&self, piece: &SpooledPiece) -> io::Result<Vec<u8>> {
        self.read_part(piece, 0..u64::MAX)
    }

    /// Returns the bytes of a piece that are in `part`, which counts from the start of the piece.
    ///
    /// # Errors
    /// The temporary file could not be read.
    pub fn read_part(&self, SpooledPiece(piece): &SpooledPiece, part: Range<u64>) -> io::Result<Vec<u8>> {
        let end = piece.start.saturating_add(part.end).min(piece.end);
        let range = piece.start.saturating_add(part.start).min(end)..end;
        let content = self.content();
        let length = to_usize(range.end - range.start);
        match &content.file {
            Some(file) if range.start < content.file_bytes => file.read(range.start, length),
            _ => {
                let start = to_usize(range.start - content.file_bytes);
                Ok(content.memory.get(start..start + length).ok_or(io::ErrorKind::NotFound)?.to_vec())
            }
        }
    }

    /// Returns a reader for one piece after another.
    pub fn reader(&self, pieces: Vec<SpooledPiece>) -> impl Read + use<> {
        PieceReader { spool: self.clone(), pieces: pieces.into_iter(), current: Cursor::default() }
    }

    /// Returns the size of the data that is not in the file.
    pub fn memory_bytes(&self) -> usize {
        self.content().memory.len()
    }

    fn content(&self) -> MutexGuard<'_, Content> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Spool {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Spool").finish_non_exhaustive()
    }
}

impl Content {
    fn move_to_file(&mut self) -> io::Result<()> {
        let file = match &mut self.file {
            Some(file) => file,
            None => self.file.insert(EncryptedFile::create()?),
        };
        let mut end = self.file_bytes;
        for bytes in self.memory.chunks(WRITE_BYTES) {
            file.write(end, bytes)?;
            end += to_u64(bytes.len());
        }
        self.file_bytes = end;
        self.memory.clear();
        self.memory.shrink_to(2 * WRITE_BYTES);
        Ok(())
    }
}

/// A file in which each position is written at most once, so that a stream cipher is enough.
struct EncryptedFile {
    file: File,
    key: Zeroizing<[u8; AES_256_KEY_LEN]>,
}

impl EncryptedFile {
    fn create() -> io::Result<Self> {
        let mut key = Zeroizing::new([0; AES_256_KEY_LEN]);
        aws_lc_rs::rand::fill(&mut *key).map_err(|_| io::Error::other("the system has no random numbers"))?;
        Ok(Self { file: tempfile::tempfile()?, key })
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let disk = rustix::fs::fstatvfs(&self.file)?;
        // A write beyond the limit of `ulimit -f` would end the process.
        let max_bytes = rustix::process::getrlimit(rustix::process::Resource::Fsize).current.unwrap_or(u64::MAX);
        let is_disk_full = disk.f_bavail.saturating_mul(disk.f_frsize) < RESERVED_DISK_BYTES;
        if is_disk_full || offset + to_u64(bytes.len()) > max_bytes {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let mut encrypted = bytes.to_vec();
        self.apply_key_stream(offset, &mut encrypted)?;
        self.file.write_all_at(&encrypted, offset)
    }

    fn read(&self, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.file.read_exact_at(&mut bytes, offset)?;
        self.apply_key_stream(offset, &mut bytes)?;
        Ok(bytes)
    }

    /// Encrypts or decrypts the `bytes` at `offset`, with AES-256 in counter mode.
    fn apply_key_stream(&self, offset: u64, bytes: &mut [u8]) -> io::Result<()> {
        const BLOCK_BYTES: usize = 16;

        let failed = |_| io::Error::other("the encryption of a temporary file has failed");
        let key = UnboundCipherKey::new(&AES_256, &*self.key).and_then(EncryptingKey::ctr).map_err(failed)?;
        let apply = |block_number: u64, blocks: &mut [u8]| {
            let counter = EncryptionContext::Iv128(u128::from(block_number).to_be_bytes().into());
            key.less_safe_encrypt(blocks, counter).map(drop).map_err(failed)
        };

        // The library can only begin at the start of a block.
        let (first_block, skipped) = (offset / to_u64(BLOCK_BYTES), to_usize(offset % to_u64(BLOCK_BYTES)));
        let (head, rest) = bytes.split_at_mut(bytes.len().min(BLOCK_BYTES - skipped));
        let mut key_stream = [0; BLOCK_BYTES];
        apply(first_block, &mut key_stream)?;
        for (byte, key_byte) in head.iter_mut().zip(key_stream.iter().skip(skipped)) {
            *byte ^= key_byte;
        }
        if rest.is_empty() { Ok(()) } else { apply(first_block + 1, rest) }
    }
}

struct PieceReader {
    spool: Spool,
    pieces: std::vec::IntoIter<SpooledPiece>,
    current: Cursor<Vec<u8>>,
}

impl Read for PieceReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while to_usize(self.current.position()) == self.current.get_ref().len()
            && let Some(piece) = self.pieces.next()
        {
            self.current = Cursor::new(self.spool.read(&piece)?);
        }
        self.current.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_come_back_from_memory_and_from_a_file_without_plain_text() {
        let texts = ["home/alice/diary.txt", "", "home/bob", "the rest"];
        let spool = Spool::default();
        let mut pieces = Vec::new();
        for text in texts {
            spool.content().move_to_file().unwrap();
            pieces.push(spool.append(text.as_bytes()));
        }
        assert_eq!(spool.memory_bytes(), "the rest".len());
        assert_eq!(spool.read(&pieces[2]).unwrap(), b"home/bob");
        assert_eq!(io::read_to_string(spool.reader(pieces)).unwrap(), texts.concat());

        let mut stored = [0; 28];
        spool.content().file.as_ref().unwrap().file.read_exact_at(&mut stored, 0).unwrap();
        assert!(memchr::memmem::find(&stored, b"home/").is_none() && stored[..5] != stored[20..25]);
    }
}

//! Writes and reads the files of the catalog.
//!
//! A file is a header on one line of JSON, a body, and the BLAKE3 of both. The digest is checked before the first byte
//! of the body is used, because a command cannot take back the lines that it has printed.

use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, Cursor, Read, Seek as _, Write};

use blake3::Hasher;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use tempfile::SpooledTempFile;
use veritar_core::{from_hex, to_u64, to_usize};
use veritar_io::ReadAt;
use veritar_verify::{Digests, EncryptingWriter, ListedFile, StoreKey};

use super::keys::Lock;
use crate::results::storage::ResultStorage;

/// A file up to this size is held in memory. A larger one is collected in a temporary file, and is read twice.
const MAX_HELD_BYTES: usize = 8 << 20;

const MAX_HEADER_BYTES: u64 = 64 << 10;
const DIGEST_BYTES: usize = blake3::OUT_LEN;

/// Says what a file describes. It is never encrypted.
#[derive(Serialize, Deserialize)]
pub(super) struct Header {
    pub(super) format: u32,
    /// The absolute path or URL of the archive.
    pub(super) path: String,
    /// A digest that changes when the archive or its sidecar files change.
    pub(super) version: String,
    /// The digest of the settings that the body depends on.
    pub(super) settings: String,
    /// When the archive was read.
    pub(super) time: Timestamp,
    /// Present if the body is encrypted.
    pub(super) lock: Option<Lock>,
    /// The size and the digests of the archive file.
    pub(super) bytes: u64,
    pub(super) digests: BTreeMap<String, String>,
}

impl Header {
    pub(super) fn listed_file(&self) -> ListedFile {
        let digest = |name: &str| from_hex(self.digests.get(name)?.as_bytes());
        let digests = Digests { sha256: digest("sha256"), blake3: digest("blake3"), ..Digests::default() };
        ListedFile { bytes: self.bytes, digests }
    }
}

/// The header and the body of a file.
pub(super) type OpenFile = (Header, Box<dyn Read>);

/// Collects a body. With a key, it is encrypted before it can reach a temporary file.
pub(super) enum Body {
    Plain(SpooledTempFile),
    Encrypted(Box<EncryptingWriter<SpooledTempFile>>),
}

impl Body {
    pub(super) fn new(key: Option<&StoreKey>, storage: &ResultStorage) -> io::Result<Self> {
        let spool = storage.spool(MAX_HELD_BYTES);
        Ok(match key {
            Some(key) => Self::Encrypted(Box::new(key.encrypt(spool)?)),
            None => Self::Plain(spool),
        })
    }

    pub(super) fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = match self {
            Self::Plain(spool) => spool.write(bytes),
            Self::Encrypted(writer) => writer.write(bytes),
        };
        written
            .map_err(|error| io::Error::other(format!("temporary file: {error}; set TMPDIR to use another directory")))
    }
}

/// Writes a file atomically, replacing any earlier one.
pub(super) fn write(storage: &ResultStorage, name: &str, header: &Header, body: Body) -> io::Result<()> {
    let mut spool = match body {
        Body::Plain(spool) => spool,
        Body::Encrypted(writer) => writer.finish()?,
    };
    let mut line = serde_json::to_vec(header)?;
    line.push(b'\n');

    let is_large = spool.is_rolled();
    let mut write_to = |out: &mut dyn Write| {
        spool.rewind()?;
        let mut hasher = Hasher::new();
        let mut content = BufReader::with_capacity(veritar_io::CHUNK_BYTES, line.chain(&mut spool));
        loop {
            let piece = content.fill_buf()?;
            if piece.is_empty() {
                return out.write_all(hasher.finalize().as_bytes());
            }
            hasher.update(piece);
            out.write_all(piece)?;
            let length = piece.len();
            content.consume(length);
        }
    };
    if is_large {
        return storage.replace_large(name, &mut write_to);
    }
    let mut bytes = Vec::new();
    write_to(&mut bytes)?;
    storage.replace(name, &bytes)
}

/// Returns the header of a file, or `None` if the file is missing or has no header. The digest is not checked.
pub(super) fn read_header(storage: &ResultStorage, name: &str) -> io::Result<Option<Header>> {
    let Some(file) = storage.open_file(name)? else { return Ok(None) };
    let start = read_start(&*file, MAX_HEADER_BYTES)?;
    Ok(parse_header(&start).map(|(header, _)| header))
}

/// Returns the header and the body of a file, or `None` if it is missing, is damaged, or does not apply.
pub(super) fn read(
    storage: &ResultStorage,
    name: &str,
    applies: impl Fn(&Header) -> bool,
) -> io::Result<Option<OpenFile>> {
    let Some(file) = storage.open_file(name)? else { return Ok(None) };
    let Some(end) = file.size().checked_sub(to_u64(DIGEST_BYTES)) else { return Ok(None) };
    let is_held = file.size() <= to_u64(MAX_HELD_BYTES);
    let start = read_start(&*file, if is_held { file.size() } else { MAX_HEADER_BYTES })?;
    let Some((header, header_bytes)) = parse_header(&start).filter(|(header, _)| applies(header)) else {
        return Ok(None);
    };

    let (is_intact, mut content): (bool, Box<dyn Read>) = if is_held {
        let (content, digest) = start.split_at(to_usize(end));
        (blake3::hash(content) == *digest, Box::new(Cursor::new(start)))
    } else {
        let mut whole = BufReader::with_capacity(MAX_HELD_BYTES, FileReader { file, offset: 0 });
        let (mut hasher, mut digest) = (Hasher::new(), [0; DIGEST_BYTES]);
        hasher.update_reader(whole.by_ref().take(end))?;
        whole.read_exact(&mut digest)?;
        // The buffer is empty, because the file has been read to its end.
        whole.get_mut().offset = 0;
        (hasher.finalize() == digest, Box::new(whole))
    };
    io::copy(&mut content.by_ref().take(header_bytes), &mut io::sink())?;
    let body = Box::new(content.take(end.saturating_sub(header_bytes)));
    Ok(is_intact.then_some((header, body)))
}

fn read_start(file: &dyn ReadAt, max_bytes: u64) -> io::Result<Vec<u8>> {
    let mut start = vec![0; to_usize(file.size().min(max_bytes))];
    file.read_padded(0, u64::MAX, &mut start)?;
    Ok(start)
}

/// Returns the header and the length of its line.
fn parse_header(start: &[u8]) -> Option<(Header, u64)> {
    let line = start.split_inclusive(|byte| *byte == b'\n').next()?;
    Some((serde_json::from_slice(line).ok()?, to_u64(line.len())))
}

/// Reads one version of a file, even if another run replaces it meanwhile.
struct FileReader {
    file: Box<dyn ReadAt>,
    offset: u64,
}

impl Read for FileReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = to_usize(self.file.size().saturating_sub(self.offset)).min(buffer.len());
        self.file.read_padded(self.offset, u64::MAX, &mut buffer[..length])?;
        self.offset += to_u64(length);
        Ok(length)
    }
}

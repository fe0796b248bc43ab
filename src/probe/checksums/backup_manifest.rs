//! The `backup_manifest` of PostgreSQL: a JSON document with a line for each file, and a digest of itself at its end.
//!
//! It may have a million files, so each object of its lists is parsed alone. What remains is a small document.

use serde::Deserialize;
use sha2::{Digest as _, Sha256};
use veritar_core::{ChecksumAlgorithm, bytes_from_hex, hex};

/// Maximum size of one file's object. Paths have at most 4 KiB.
const MAX_OBJECT_BYTES: usize = 64 << 10;

/// WAL that a restore needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WalRange {
    /// The timeline.
    pub timeline: u32,
    /// Where replay starts.
    pub start: u64,
    /// Where the backup is consistent.
    pub end: u64,
}

/// An object in the lists of the manifest.
pub(super) enum Item {
    File { path: Vec<u8>, size: u64, digest: Option<(ChecksumAlgorithm, Vec<u8>)> },
    Wal(WalRange),
}

/// Splits a manifest into the objects of its lists, and computes its digest.
#[derive(Default)]
pub(super) struct ManifestReader {
    depth: usize,
    is_string: bool,
    is_escaped: bool,
    /// The object of a list that is being read.
    object: Vec<u8>,
    /// Everything else, with `0` for each object.
    skeleton: Vec<u8>,
    digest: ManifestDigest,
    is_too_large: bool,
}

#[derive(Deserialize)]
struct RawItem {
    #[serde(rename = "Path")]
    path: Option<String>,
    /// In hexadecimal, for names that are not UTF-8.
    #[serde(rename = "Encoded-Path")]
    encoded_path: Option<String>,
    #[serde(rename = "Size")]
    size: Option<u64>,
    #[serde(rename = "Checksum-Algorithm")]
    algorithm: Option<String>,
    #[serde(rename = "Checksum")]
    checksum: Option<String>,
    #[serde(rename = "Timeline")]
    timeline: Option<u32>,
    #[serde(rename = "Start-LSN")]
    start: Option<String>,
    #[serde(rename = "End-LSN")]
    end: Option<String>,
}

#[derive(Deserialize)]
struct Skeleton {
    #[serde(rename = "PostgreSQL-Backup-Manifest-Version")]
    version: u64,
    #[serde(rename = "Files")]
    _files: Vec<u8>,
    #[serde(rename = "WAL-Ranges")]
    _wal_ranges: Vec<u8>,
    #[serde(rename = "Manifest-Checksum")]
    checksum: String,
}

impl ManifestReader {
    /// Takes the next piece, and passes each object of a list on. `None` stands for one that makes no sense.
    pub(super) fn update(&mut self, bytes: &[u8], mut add: impl FnMut(Option<Item>)) {
        self.digest.update(bytes);
        for byte in bytes {
            let is_inside = self.depth >= 3;
            if self.is_string {
                let is_end = *byte == b'"' && !self.is_escaped;
                self.is_escaped = *byte == b'\\' && !self.is_escaped;
                self.is_string = !is_end;
            } else {
                match byte {
                    b'"' => self.is_string = true,
                    b'{' | b'[' => self.depth = self.depth.saturating_add(1),
                    b'}' | b']' => self.depth = self.depth.saturating_sub(1),
                    byte if byte.is_ascii_whitespace() => continue,
                    _ => {}
                }
            }
            let target = if is_inside || self.depth >= 3 { &mut self.object } else { &mut self.skeleton };
            if target.len() < MAX_OBJECT_BYTES || !is_inside {
                target.push(*byte);
            } else {
                self.is_too_large = true;
            }
            if is_inside && self.depth < 3 {
                self.skeleton.push(b'0');
                add(item(&self.object));
                self.object.clear();
            }
        }
    }

    /// Memory for what is not in a list.
    pub(super) fn held_bytes(&self) -> usize {
        self.skeleton.len()
    }

    /// Checks the document as a whole. The error is a lower-case fragment.
    pub(super) fn finish(self) -> Result<(), String> {
        if self.is_too_large {
            return Err(format!("an entry has more than {MAX_OBJECT_BYTES} bytes"));
        }
        let skeleton: Skeleton =
            serde_json::from_slice(&self.skeleton).map_err(|_| "not a complete backup manifest".to_owned())?;
        let actual = self.digest.finish().ok_or("the last line has no line feed")?;
        if !matches!(skeleton.version, 1 | 2) {
            return Err(format!("version {} is not supported", skeleton.version));
        }
        if !skeleton.checksum.eq_ignore_ascii_case(&hex(&actual)) {
            return Err(format!("SHA-256 is {}, but Manifest-Checksum states {}", hex(&actual), skeleton.checksum));
        }
        Ok(())
    }
}

fn item(object: &[u8]) -> Option<Item> {
    let raw: RawItem = serde_json::from_slice(object).ok()?;
    if let Some(timeline) = raw.timeline {
        return Some(Item::Wal(WalRange { timeline, start: parse_lsn(&raw.start?)?, end: parse_lsn(&raw.end?)? }));
    }
    let path = match (raw.path, raw.encoded_path) {
        (Some(path), _) => path.into_bytes(),
        (None, Some(encoded)) => bytes_from_hex(encoded.as_bytes())?,
        (None, None) => return None,
    };
    let digest = match (raw.algorithm, raw.checksum) {
        (Some(name), Some(checksum)) => {
            let algorithm = ChecksumAlgorithm::from_name(&name)?;
            let digest =
                bytes_from_hex(checksum.as_bytes()).filter(|digest| digest.len() == algorithm.digest_bytes())?;
            Some((algorithm, digest))
        }
        _ => None,
    };
    Some(Item::File { path, size: raw.size?, digest })
}

/// A position in the WAL, such as `0/3000028`.
pub(crate) fn parse_lsn(text: &str) -> Option<u64> {
    let (high, low) = text.split_once('/')?;
    let (high, low) = (u32::from_str_radix(high, 16).ok()?, u32::from_str_radix(low, 16).ok()?);
    Some(u64::from(high) << 32 | u64::from(low))
}

/// The SHA-256 of all lines but the last, which holds it.
#[derive(Default)]
struct ManifestDigest {
    hasher: Sha256,
    /// The last complete line, and the one after it.
    last: Vec<u8>,
    current: Vec<u8>,
}

impl ManifestDigest {
    fn update(&mut self, bytes: &[u8]) {
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.current.extend_from_slice(line);
            if line.ends_with(b"\n") {
                self.hasher.update(&self.last);
                std::mem::swap(&mut self.last, &mut self.current);
                self.current.clear();
            } else if self.current.len() > MAX_OBJECT_BYTES {
                // This cannot be the last line of a manifest.
                self.hasher.update(&self.last);
                self.hasher.update(&self.current);
                self.last.clear();
                self.current.clear();
            }
        }
    }

    fn finish(self) -> Option<[u8; 32]> {
        self.current.is_empty().then(|| self.hasher.finalize().into())
    }
}

//! Parses PostgreSQL's `backup_manifest`, a JSON document that lists the files of a backup and the WAL (write-ahead
//! log) that it needs. Its last line holds the SHA-256 of all lines before it.
//!
//! A manifest can list a million files, so it is not parsed as one document. Each object in its lists is parsed
//! separately and replaced by `0`. The remaining text, called the skeleton, is small and is parsed at the end.

use serde::Deserialize;
use veritar_core::{ChecksumAlgorithm, bytes_from_hex, hex};
use veritar_io::Sha256;

/// Maximum size of one file's object. Paths have at most 4 KiB.
const MAX_OBJECT_BYTES: usize = 64 << 10;

/// The objects in the lists are at this depth: inside the document, inside a list, and inside their own braces.
const OBJECT_DEPTH: usize = 3;

/// A range of WAL that a restore needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WalRange {
    /// The timeline, which is a branch of the server's history. Each recovery starts a new one.
    pub timeline: u32,
    /// The position at which replay starts.
    pub start: u64,
    /// The position up to which the WAL must be replayed to make the backup consistent.
    pub end: u64,
}

/// An object in the lists of the manifest.
pub(super) enum ManifestItem {
    File { path: Vec<u8>, size: u64, digest: Option<(ChecksumAlgorithm, Vec<u8>)> },
    Wal(WalRange),
}

/// Splits a manifest into the objects of its lists, and computes its digest.
#[derive(Default)]
pub(super) struct ManifestReader {
    /// The number of brackets and braces that are open.
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
    /// The object of a list that is being read.
    object: Vec<u8>,
    /// The document without the objects in its lists, each of which is replaced by `0`.
    skeleton: Vec<u8>,
    digest: ManifestDigest,
    is_too_large: bool,
}

#[derive(Deserialize)]
struct RawItem {
    #[serde(rename = "Path")]
    path: Option<String>,
    /// The path in hexadecimal, which is used instead of `Path` if the name is not UTF-8.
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
    /// Both lists must exist. They contain only the zeros that have replaced their objects.
    #[serde(rename = "Files")]
    _files: Vec<u8>,
    #[serde(rename = "WAL-Ranges")]
    _wal_ranges: Vec<u8>,
    #[serde(rename = "Manifest-Checksum")]
    checksum: String,
}

impl ManifestReader {
    /// Reads the next piece of the manifest, and calls `add` for each complete object. The argument is `None` if the
    /// object is invalid.
    pub(super) fn update(&mut self, bytes: &[u8], mut add: impl FnMut(Option<ManifestItem>)) {
        self.digest.update(bytes);
        for byte in bytes {
            let was_in_object = self.depth >= OBJECT_DEPTH;
            if self.is_in_string {
                let is_end = *byte == b'"' && !self.is_escaped;
                self.is_escaped = *byte == b'\\' && !self.is_escaped;
                self.is_in_string = !is_end;
            } else {
                match byte {
                    b'"' => self.is_in_string = true,
                    b'{' | b'[' => self.depth = self.depth.saturating_add(1),
                    b'}' | b']' => self.depth = self.depth.saturating_sub(1),
                    byte if byte.is_ascii_whitespace() => continue,
                    _ => {}
                }
            }

            // Both braces belong to the object, so the depth before and after this byte matters.
            let is_in_object = self.depth >= OBJECT_DEPTH;
            let target = if was_in_object || is_in_object { &mut self.object } else { &mut self.skeleton };
            if was_in_object && target.len() >= MAX_OBJECT_BYTES {
                self.is_too_large = true;
            } else {
                target.push(*byte);
            }

            if was_in_object && !is_in_object {
                self.skeleton.push(b'0');
                add(parse_item(&self.object));
                self.object.clear();
            }
        }
    }

    /// The memory that the skeleton uses.
    pub(super) fn held_bytes(&self) -> usize {
        self.skeleton.len()
    }

    /// Checks the structure, version and checksum of the manifest. The error is a lower-case phrase.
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

fn parse_item(object: &[u8]) -> Option<ManifestItem> {
    let raw: RawItem = serde_json::from_slice(object).ok()?;
    if let Some(timeline) = raw.timeline {
        return Some(ManifestItem::Wal(WalRange {
            timeline,
            start: parse_lsn(&raw.start?)?,
            end: parse_lsn(&raw.end?)?,
        }));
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
    Some(ManifestItem::File { path, size: raw.size?, digest })
}

/// Parses a log sequence number (LSN), which is a position in the WAL such as `0/3000028`.
pub(crate) fn parse_lsn(text: &str) -> Option<u64> {
    let (high, low) = text.split_once('/')?;
    let (high, low) = (u32::from_str_radix(high, 16).ok()?, u32::from_str_radix(low, 16).ok()?);
    Some(u64::from(high) << 32 | u64::from(low))
}

/// Computes the SHA-256 of all lines except the last. A line is therefore hashed only when the next one is complete.
#[derive(Default)]
struct ManifestDigest {
    hasher: Sha256,
    /// The last complete line.
    last: Vec<u8>,
    /// The line that is being read.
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
                // A line this long cannot be the checksum line, so it need not be held back.
                self.hasher.update(&self.last);
                self.hasher.update(&self.current);
                self.last.clear();
                self.current.clear();
            }
        }
    }

    fn finish(self) -> Option<[u8; 32]> {
        self.current.is_empty().then(|| self.hasher.finish())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manifest_needs_its_checksum_a_known_version_and_entries_of_bounded_size() {
        let long_name = "a".repeat(MAX_OBJECT_BYTES);
        for (version, name, hashed_name, expected) in [
            (1, "a", "a", "valid"),
            (1, "a", "b", "SHA-256 is"),
            (3, "a", "a", "version 3"),
            (1, &long_name, &long_name, "an entry has more"),
        ] {
            let start = |name: &str| {
                let files = format!(r#""Files":[{{"Path":"{name}","Size":1}}]"#);
                format!("{{\"PostgreSQL-Backup-Manifest-Version\":{version},{files},\"WAL-Ranges\":[],\n")
            };
            let digest = hex(&Sha256::of(start(hashed_name).as_bytes()));
            let mut reader = ManifestReader::default();
            reader.update(format!("{}\"Manifest-Checksum\":\"{digest}\"}}\n", start(name)).as_bytes(), drop);
            assert!(reader.finish().err().as_deref().unwrap_or("valid").starts_with(expected), "{expected}");
        }
    }
}

//! Compares objects with the checksums that stores keep of them.

use std::io;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use crc_fast::{CrcAlgorithm, Digest as Crc};
use md5::{Digest as _, Md5};
use object_store::HeaderMap;

use crate::source::BackgroundFold;

/// The checksum headers of S3 with their algorithms and display names, the fastest algorithm first.
const S3_HEADERS: [(&str, CrcAlgorithm, &str); 3] = [
    ("x-amz-checksum-crc64nvme", CrcAlgorithm::Crc64Nvme, "CRC-64/NVME"),
    ("x-amz-checksum-crc32c", CrcAlgorithm::Crc32Iscsi, "CRC-32C"),
    ("x-amz-checksum-crc32", CrcAlgorithm::Crc32IsoHdlc, "CRC-32"),
];

/// The checksum that a store keeps of a whole object, and the hasher that recomputes it during the download.
pub(super) struct StoredChecksum {
    name: &'static str,
    expected: Vec<u8>,
    hasher: BackgroundFold<Hasher>,
}

#[derive(Clone)]
enum Hasher {
    Crc(Box<Crc>),
    Md5(Md5),
}

impl StoredChecksum {
    /// Finds a checksum in the headers of a response about the whole object.
    pub(super) fn find(headers: &HeaderMap) -> Option<Self> {
        let (name, value, hasher) =
            s3_checksum(headers).or_else(|| google_checksum(headers)).or_else(|| azure_checksum(headers))?;
        let expected = BASE64.decode(value).ok()?;
        // Any number above 1 moves the hashing to a background thread.
        let threads = 2;
        Some(Self { name, expected, hasher: BackgroundFold::new(hasher, Hasher::update, "store-checksum", threads) })
    }

    pub(super) fn update(&mut self, bytes: &Bytes) {
        self.hasher.push(bytes.clone());
    }

    /// Fails if the bytes differ from those that the store received.
    pub(super) fn check(self) -> io::Result<()> {
        let actual = self.hasher.finish()?.finish();
        // The hasher pads a 32-bit CRC to eight bytes.
        if actual.ends_with(&self.expected) {
            return Ok(());
        }
        let message = format!(
            "the content does not match the {} that the store recorded; try again, and get another copy if the \
                 error persists",
            self.name
        );
        Err(io::Error::new(io::ErrorKind::InvalidData, message))
    }
}

/// The name of an algorithm, the checksum in Base64, and a new hasher for that algorithm.
type HeaderChecksum<'a> = (&'static str, &'a str, Hasher);

fn s3_checksum(headers: &HeaderMap) -> Option<HeaderChecksum<'_>> {
    for (header, algorithm, name) in S3_HEADERS {
        let Some(value) = header_text(headers, header) else { continue };
        // A multipart upload may only have a checksum of the checksums of its parts, which ends with `-COUNT`.
        let is_composite = value.contains('-') || header_text(headers, "x-amz-checksum-type") == Some("COMPOSITE");
        if !is_composite {
            return Some((name, value, Hasher::Crc(Box::new(Crc::new(algorithm)))));
        }
    }
    None
}

fn google_checksum(headers: &HeaderMap) -> Option<HeaderChecksum<'_>> {
    let hashes = headers.get_all("x-goog-hash").iter().filter_map(|value| value.to_str().ok());
    let value = hashes.flat_map(|value| value.split(',')).find_map(|hash| hash.trim().strip_prefix("crc32c="))?;
    Some(("CRC-32C", value, Hasher::Crc(Box::new(Crc::new(CrcAlgorithm::Crc32Iscsi)))))
}

fn azure_checksum(headers: &HeaderMap) -> Option<HeaderChecksum<'_>> {
    Some(("MD5", header_text(headers, "content-md5")?, Hasher::Md5(Md5::new())))
}

fn header_text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

impl Hasher {
    fn update(&mut self, bytes: &[u8]) {
        match self {
            Self::Crc(crc) => crc.update(bytes),
            Self::Md5(md5) => md5.update(bytes),
        }
    }

    fn finish(self) -> Vec<u8> {
        match self {
            Self::Crc(crc) => crc.finalize().to_be_bytes().to_vec(),
            Self::Md5(md5) => md5.finalize().to_vec(),
        }
    }
}

impl std::fmt::Debug for StoredChecksum {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(header: &'static str, value: &str, content: &'static [u8]) -> Option<bool> {
        let mut headers = HeaderMap::new();
        headers.insert(header, value.parse().unwrap());
        let mut checksum = StoredChecksum::find(&headers)?;
        checksum.update(&Bytes::from_static(content));
        Some(checksum.check().is_ok())
    }

    /// The check values of the CRC catalogue (reveng.sourceforge.io) for `123456789`, and RFC 1321's MD5 of `abc`.
    #[test]
    fn checksums_of_all_stores_are_compared() {
        let base64 = |hex: u64, bytes: usize| BASE64.encode(&hex.to_be_bytes()[8 - bytes..]);
        for (header, value) in [
            ("x-amz-checksum-crc64nvme", base64(0xae8b_1486_0a79_9888, 8)),
            ("x-amz-checksum-crc32c", base64(0xe306_9283, 4)),
            ("x-amz-checksum-crc32", base64(0xcbf4_3926, 4)),
            ("x-goog-hash", format!("crc32c={},md5=AAAA", base64(0xe306_9283, 4))),
        ] {
            assert_eq!(check(header, &value, b"123456789"), Some(true), "{header}");
            assert_eq!(check(header, &value, b"123456780"), Some(false), "{header}");
        }
        assert_eq!(check("content-md5", "kAFQmDzST7DWlj99KOF/cg==", b"abc"), Some(true));
        assert_eq!(check("x-amz-checksum-crc32c", "AAAAAA==-3", b"123456789"), None, "a checksum of checksums");
    }
}

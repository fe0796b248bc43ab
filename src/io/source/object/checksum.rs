//! Compares objects with the checksums that stores keep of them.

use std::io;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use crc_fast::{CrcAlgorithm, Digest as Crc};
use md5::{Digest as _, Md5};
use object_store::HeaderMap;

use crate::source::BackgroundFold;

/// The headers with checksums of S3, the quickest first.
const S3_HEADERS: [(&str, CrcAlgorithm, &str); 3] = [
    ("x-amz-checksum-crc64nvme", CrcAlgorithm::Crc64Nvme, "CRC-64/NVME"),
    ("x-amz-checksum-crc32c", CrcAlgorithm::Crc32Iscsi, "CRC-32C"),
    ("x-amz-checksum-crc32", CrcAlgorithm::Crc32IsoHdlc, "CRC-32"),
];

/// The checksum of a whole object.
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
    /// The checksum in an answer about the whole object.
    pub(super) fn find(headers: &HeaderMap) -> Option<Self> {
        let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
        let of_s3 = S3_HEADERS.into_iter().find_map(|(header, algorithm, name)| {
            // That of an object in parts is a checksum of their checksums, and ends with their number.
            let value = text(header)
                .filter(|value| !value.contains('-') && text("x-amz-checksum-type") != Some("COMPOSITE"))?;
            Some((name, value, Hasher::Crc(Box::new(Crc::new(algorithm)))))
        });
        let of_google = || {
            let hashes = headers.get_all("x-goog-hash").iter().filter_map(|value| value.to_str().ok());
            let value =
                hashes.flat_map(|value| value.split(',')).find_map(|hash| hash.trim().strip_prefix("crc32c="))?;
            Some(("CRC-32C", value, Hasher::Crc(Box::new(Crc::new(CrcAlgorithm::Crc32Iscsi)))))
        };
        let of_azure = || Some(("MD5", text("content-md5")?, Hasher::Md5(Md5::new())));
        let (name, value, hasher) = of_s3.or_else(of_google).or_else(of_azure)?;
        let expected = BASE64.decode(value).ok()?;
        Some(Self { name, expected, hasher: BackgroundFold::new(hasher, Hasher::update, "store-checksum", 2) })
    }

    pub(super) fn update(&mut self, bytes: &Bytes) {
        self.hasher.push(bytes.clone());
    }

    /// Fails if the bytes differ from those that the store received.
    pub(super) fn check(self) -> io::Result<()> {
        let actual = self.hasher.finish()?.finish();
        if actual.ends_with(&self.expected) {
            return Ok(());
        }
        let message = format!(
            "the content does not match the {} that the store keeps; read it again, and if that does not help, get another copy",
            self.name
        );
        Err(io::Error::new(io::ErrorKind::InvalidData, message))
    }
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

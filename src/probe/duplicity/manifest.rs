//! Reads the list of volumes in a manifest of duplicity.
//!
//! ```text
//! Hostname db1
//! Localdir /srv
//! Volume 1:
//!     StartingPath   .
//!     EndingPath     shop/orders.csv
//!     Hash SHA1 8cf2d86668281b75ff8f4e7050682565cfbe3863
//! Filelist 5
//! ```

use veritar_core::{ChecksumAlgorithm, bytes_from_hex, to_u64};

/// The volumes of a backup set. The first has the number 1.
pub(super) struct VolumeList {
    pub(super) sha1_digests: Vec<Vec<u8>>,
    /// Whether the list of files was reached, which follows the volumes since duplicity 0.7.
    pub(super) has_end: bool,
}

impl VolumeList {
    /// Parses the start of a manifest. The error describes the damage.
    pub(super) fn parse(text: &[u8]) -> Result<Self, String> {
        let mut digests: Vec<Option<Vec<u8>>> = Vec::new();
        let mut has_end = false;
        for line in text.split(|byte| *byte == b'\n') {
            let line = line.trim_ascii();
            if line.starts_with(b"Filelist ") {
                has_end = true;
                break;
            }
            if line.starts_with(b"Volume ") {
                digests.push(None);
                if line != format!("Volume {}:", digests.len()).as_bytes() {
                    return Err(format!("volume {} is not listed", digests.len()));
                }
            } else if let (Some(digits), Some(digest)) = (line.strip_prefix(b"Hash SHA1 "), digests.last_mut()) {
                *digest = bytes_from_hex(digits).filter(|bytes| bytes.len() == ChecksumAlgorithm::Sha1.digest_bytes());
            }
        }

        if digests.is_empty() {
            return Err("it lists no volume".to_owned());
        }
        if let Some(index) = digests.iter().position(Option::is_none) {
            return Err(format!("volume {} has no valid SHA-1", to_u64(index).saturating_add(1)));
        }
        Ok(Self { sha1_digests: digests.into_iter().flatten().collect(), has_end })
    }
}

//! Reads the list of volumes in a manifest of duplicity.
//!
//! Each run of duplicity writes a *backup set*. Its data is split into numbered *volumes*, which its manifest lists:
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

use std::collections::BTreeMap;

/// The volumes of a backup set. The first has the number 1.
pub(super) struct VolumeList {
    /// The SHA-1 of each volume, as hexadecimal digits.
    pub(super) sha1_digests: Vec<String>,
    /// Whether the line `Filelist` was reached, which proves that the list of volumes is complete. duplicity writes it
    /// since version 0.7.
    pub(super) has_end: bool,
}

impl VolumeList {
    /// Parses the start of a manifest. The error describes the damage.
    pub(super) fn parse(text: &[u8]) -> Result<Self, String> {
        // A run that was resumed lists one volume twice. The later entry replaces the earlier one.
        let mut digests: BTreeMap<u64, Option<String>> = BTreeMap::new();
        let mut current_volume = None;
        let mut has_end = false;
        for line in String::from_utf8_lossy(text).lines().map(str::trim) {
            if line.starts_with("Filelist ") {
                has_end = true;
                break;
            }
            if let Some(number) = line.strip_prefix("Volume ") {
                let number = number.strip_suffix(':').and_then(|digits| digits.parse().ok());
                let number = number.ok_or("a volume has no number")?;
                digests.insert(number, None);
                current_volume = Some(number);
            } else if let (Some(digits), Some(number)) = (line.strip_prefix("Hash SHA1 "), current_volume) {
                digests.insert(number, Some(digits.to_owned()));
            }
        }

        let mut sha1_digests = Vec::new();
        for (expected_number, (number, digest)) in (1_u64..).zip(digests) {
            if number != expected_number {
                return Err(format!("volume {expected_number} is not listed"));
            }
            let digest = digest.filter(|digits| is_sha1(digits));
            sha1_digests.push(digest.ok_or_else(|| format!("volume {number} has no valid SHA-1"))?);
        }
        if sha1_digests.is_empty() {
            return Err("it lists no volume".to_owned());
        }
        Ok(Self { sha1_digests, has_end })
    }
}

fn is_sha1(digits: &str) -> bool {
    digits.len() == 40 && digits.bytes().all(|digit| digit.is_ascii_hexdigit())
}

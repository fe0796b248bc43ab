//! Reads the content digest of an archive from a receipt or report.
//!
//! The *content digest* is one SHA-256 over the paths and digests of all members.

use veritar_core::from_hex;
use veritar_history::reported_archives;

use crate::digest::HashAlgorithms;

/// The content digest of an archive, and the number of its members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ContentSummary {
    /// The content digest.
    pub sha256: [u8; 32],
    /// The algorithms of the member digests from which the content digest was computed.
    pub hashes: HashAlgorithms,
    /// The number of members.
    pub members: u64,
}

impl ContentSummary {
    /// Reads a receipt of `veritar backup`, or a JSON report on one archive.
    ///
    /// # Errors
    /// Returns a message if the document is of another kind or has no content digest.
    pub fn from_json(json: &[u8]) -> Result<Self, String> {
        let archives = reported_archives(json)?;
        let [archive] = archives.as_slice() else {
            return Err(match archives.len() {
                0 => "not a veritar receipt or report".to_owned(),
                count => {
                    format!("the report covers {count} archives, but only a report on a single archive can be compared")
                }
            });
        };
        let digest = archive.content.as_ref().and_then(|digests| from_hex(digests.get("sha256")?.as_bytes()));
        let sha256 = digest.ok_or("it has no content digest, because the archive could not be read or hashed")?;
        // The document does not say how the members were hashed, so they are assumed to have the same algorithms as the
        // archive file. If the file has no digests, the default is assumed, which is SHA-256.
        let blake3 = archive.digests.contains_key("blake3");
        let hashes = HashAlgorithms { sha256: archive.digests.contains_key("sha256") || !blake3, blake3 };
        Ok(Self { sha256, hashes, members: archive.entries })
    }
}

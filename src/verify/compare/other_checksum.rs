//! Compares an archive with a checksum other than SHA-256, such as one from `md5sum`.
//!
//! Such a checksum is only computed if no sidecar file has a SHA-256 or a BLAKE3 digest.

use std::path::Path;

use veritar_core::{ChecksumAlgorithm, code, hex};

use super::{POSSIBLY_CHANGED, Record, RecordResult, file_finding};

/// A digest together with its algorithm.
pub(crate) type Checksum = (ChecksumAlgorithm, Vec<u8>);

/// The checksums that a list has for one archive, in the strongest of their algorithms.
#[derive(Debug, Clone)]
pub(super) struct OtherChecksums {
    pub(super) algorithm: ChecksumAlgorithm,
    /// The archive must match one of these.
    pub(super) digests: Vec<Vec<u8>>,
    /// Whether the list states another file name. The archive was then renamed, or the checksum is that of its content.
    pub(super) has_other_name: bool,
    /// Whether only the length of the checksums suggests the algorithm.
    pub(super) is_algorithm_assumed: bool,
}

impl Record {
    pub(super) fn compare_checksums(&self, recorded: &OtherChecksums, computed: &[Checksum]) -> RecordResult {
        let name = recorded.algorithm.as_str();
        let Some((_, actual)) = computed.iter().find(|(algorithm, _)| *algorithm == recorded.algorithm) else {
            return self.unusable(&format!("the {name} of the archive was not computed"));
        };
        if recorded.digests.contains(actual) {
            return RecordResult::SAME_DIGEST;
        }

        let file_name = Path::new(&self.origin).file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
        // The algorithm is inferred from the length, so a truncated SHA-256 can look like an MD5.
        if recorded.is_algorithm_assumed && file_name.contains("sha256") {
            return self
                .unusable("its checksum does not have the length of a SHA-256; write it again with `sha256sum`");
        }

        let expected = recorded.digests.first().map(|digest| hex(digest)).unwrap_or_default();
        let difference = format!("{name} is {}, but {} records {expected}", hex(actual), self.origin);
        let doubt = if self.is_required {
            None
        } else if recorded.has_other_name {
            Some("for a file of another name")
        } else if recorded.algorithm == ChecksumAlgorithm::Sha512
            && recorded.is_algorithm_assumed
            && !file_name.contains("sha512")
        {
            Some("which may come from `b2sum` instead")
        } else {
            None
        };
        match doubt {
            Some(doubt) => RecordResult {
                agrees: None,
                meaning: POSSIBLY_CHANGED,
                findings: vec![file_finding(&code::SOURCE_DIFFERS, format!("{difference}, {doubt}"))],
            },
            None => self.changed(&difference),
        }
    }
}

//! Compares an archive with a checksum other than SHA-256, such as one from `md5sum`.
//!
//! Such a checksum is only computed if no sidecar file has a SHA-256 or a BLAKE3 digest.

use std::path::Path;

use veritar_core::{ChecksumAlgorithm, code, hex};
use veritar_io::ChecksumAlgorithms;

use super::{POSSIBLY_CHANGED, Record, RecordContent, RecordResult, file_finding};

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

impl OtherChecksums {
    fn are_among(&self, computed: &[Checksum]) -> bool {
        computed.iter().any(|(_, digest)| self.digests.contains(digest))
    }
}

impl Record {
    fn lower_case_file_name(&self) -> String {
        Path::new(&self.origin).file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase()
    }

    /// Whether the checksums have 128 digits, and nothing says which program has written them.
    fn has_unknown_algorithm(&self, recorded: &OtherChecksums) -> bool {
        recorded.algorithm == ChecksumAlgorithm::Sha512
            && recorded.is_algorithm_assumed
            && !self.lower_case_file_name().contains("sha512")
    }

    /// If the record is ambiguous and matches no `computed` checksum, returns all algorithms that it can mean.
    pub(crate) fn algorithms_to_try(&self, computed: &[Checksum]) -> ChecksumAlgorithms {
        let none = ChecksumAlgorithms::default();
        match &self.content {
            RecordContent::OtherChecksums(recorded) if recorded.are_among(computed) => none,
            RecordContent::OtherChecksums(recorded) if self.has_unknown_algorithm(recorded) => {
                none.with(recorded.algorithm).with(ChecksumAlgorithm::Blake2b).with(ChecksumAlgorithm::Sha3_512)
            }
            RecordContent::OtherChecksums(recorded) if recorded.has_other_name => none.with(recorded.algorithm),
            _ => none,
        }
    }

    pub(super) fn compare_checksums(&self, recorded: &OtherChecksums, computed: &[Checksum]) -> RecordResult {
        let name = recorded.algorithm.as_str();
        let Some((_, actual)) = computed.iter().find(|(algorithm, _)| *algorithm == recorded.algorithm) else {
            return self.unusable(&format!("the {name} of the archive was not computed"));
        };
        if recorded.are_among(computed) {
            return RecordResult::SAME_DIGEST;
        }

        // The algorithm is inferred from the length, so a truncated SHA-256 can look like an MD5.
        if recorded.is_algorithm_assumed && self.lower_case_file_name().contains("sha256") {
            return self
                .unusable("its checksum does not have the length of a SHA-256; write it again with `sha256sum`");
        }

        let expected = recorded.digests.first().map(|digest| hex(digest)).unwrap_or_default();
        let difference = format!("{name} is {}, but {} records {expected}", hex(actual), self.origin);
        let doubt = if self.is_required {
            None
        } else if recorded.has_other_name {
            Some("for a file of another name")
        } else if self.has_unknown_algorithm(recorded) {
            Some("which is not the BLAKE2b or SHA3-512 of the archive either")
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

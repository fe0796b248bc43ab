//! The interface of a probe, and the description of each kind of probe.

use std::collections::BTreeMap;

use veritar_core::Limits;

use crate::checksums::ChecksumAlgorithms;
use crate::evidence::Evidence;
use crate::result::ProbeResult;

/// Checks the content of one member.
pub trait Probe: Send {
    /// Names the checksums that lists of the archive have used so far. Called before [`Self::update`].
    fn expect_checksums(&mut self, _algorithms: ChecksumAlgorithms) {}

    /// Names the number of threads of the verification. Called before [`Self::update`], if there are several.
    fn use_threads(&mut self, _threads: usize) {}

    /// Takes the next piece of the content.
    fn update(&mut self, bytes: &[u8]);

    /// The number of bytes that the probe needs from the start of the decompressed or decrypted content.
    fn wanted_decoded_bytes(&self) -> usize {
        0
    }

    /// Takes the result of the content check, which has the user's secrets. Called before [`Self::finish`], unless the
    /// member was excluded from that check.
    fn add_decoded(&mut self, _content: DecodedContent<'_>) {}

    /// Returns the result once the content is complete. Not called for a truncated member.
    fn finish(self: Box<Self>) -> ProbeResult;

    /// Returns what the member's path alone proves. Called instead of [`Self::finish`] for a hard link, whose content
    /// is stored under another path.
    fn evidence_from_path(self: Box<Self>) -> Vec<Evidence> {
        Vec::new()
    }

    /// Returns evidence from the path of a directory. Called instead of [`Self::finish`].
    fn evidence_from_directory(self: Box<Self>) -> Vec<Evidence> {
        Vec::new()
    }

    /// Returns evidence from the path of a symbolic link and the path in the archive that it leads to. Called instead of
    /// [`Self::finish`].
    fn evidence_from_symlink(self: Box<Self>, _target: &[u8]) -> Vec<Evidence> {
        Vec::new()
    }
}

/// The content of a member inside its compression and encryption.
#[derive(Debug, Clone, Copy)]
pub struct DecodedContent<'a> {
    /// False if the content is known to have nothing worth restoring, such as an archive of empty directories.
    pub has_data: bool,
    /// Up to [`Probe::wanted_decoded_bytes`] bytes. `None` unless the member has layers, and all of them are intact.
    pub start: Option<&'a [u8]>,
}

/// One kind of probe: an entry of the catalog.
pub struct ProbeKind {
    /// The name used in rule files.
    pub name: &'static str,
    /// What it checks: `a JSON document: well-formed, …`.
    pub about: &'static str,
    /// Name and meaning of each setting.
    pub settings: &'static [(&'static str, &'static str)],
    /// Name and meaning of each fact it may report.
    pub facts: &'static [(&'static str, &'static str)],
    /// The part of the content whose SHA-256 the caller computes and compares with [`ProbeResult::expected_digest`].
    pub digest: Option<DigestScope>,
    /// Checks the settings of a rule; the error is a lower-case fragment.
    pub check_settings: fn(&ProbeSettings) -> Result<(), String>,
    /// Starts a probe on one member.
    pub start: fn(&ProbeInput<'_>) -> Box<dyn Probe>,
}

impl ProbeKind {
    /// A kind without settings and facts. Its name and description are still missing.
    pub(crate) const fn new(start: fn(&ProbeInput<'_>) -> Box<dyn Probe>) -> Self {
        Self { name: "", about: "", settings: &[], facts: &[], digest: None, check_settings: |_| Ok(()), start }
    }
}

impl std::fmt::Debug for ProbeKind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ProbeKind").field("name", &self.name).finish_non_exhaustive()
    }
}

/// Names are unique in the catalog.
impl PartialEq for ProbeKind {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

/// The part of a member's content that a digest covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DigestScope {
    /// All of it.
    WholeContent,
    /// All but the last bytes, which hold the digest itself.
    WithoutTrailer(u64),
}

impl DigestScope {
    /// Bytes at the end of the content that are left out.
    pub fn trailer_bytes(self) -> u64 {
        match self {
            Self::WholeContent => 0,
            Self::WithoutTrailer(bytes) => bytes,
        }
    }
}

/// The settings of a rule for a probe: one or more values for each name.
pub type ProbeSettings = BTreeMap<String, Vec<String>>;

/// The member to check, and the limits of the check.
pub struct ProbeInput<'a> {
    /// The normalized path. That of a directory ends with a slash.
    pub path: &'a [u8],
    /// Size of the content, holes included.
    pub size: u64,
    /// The rule's settings.
    pub settings: &'a ProbeSettings,
    /// Bounds for memory and work.
    pub limits: &'a Limits,
    /// When the backup is to be restored, in seconds since 1970. Without it no validity period is checked.
    pub restore_time: Option<i64>,
}

//! The interface of a probe, and the description of each kind of probe.

use std::collections::BTreeMap;

use bytes::Bytes;
use veritar_core::Limits;
use veritar_envelope::LayerReport;
use veritar_io::ChecksumAlgorithms;

use crate::evidence::Evidence;
use crate::result::{ContentFault, ProbeResult};

/// Checks the content of one member.
pub trait Probe: Send {
    /// Tells the probe which algorithms the archive's checksum lists have used so far. It is called before
    /// [`Self::update`].
    fn expect_checksums(&mut self, _algorithms: ChecksumAlgorithms) {}

    /// Tells the probe how many threads the verification uses. It is called before [`Self::update`], and only if there
    /// is more than one thread.
    fn use_threads(&mut self, _threads: usize) {}

    /// Takes the next piece of the content.
    fn update(&mut self, bytes: &[u8]);

    /// Like [`Self::update`], for a piece that the probe can keep without copying it.
    fn update_shared(&mut self, bytes: &Bytes) {
        self.update(bytes);
    }

    /// The number of bytes that the probe needs from the start of the decompressed or decrypted content.
    fn wanted_decoded_bytes(&self) -> usize {
        0
    }

    /// Receives the content after decompression and decryption. A probe has no keys or passphrases, so it relies on the
    /// `verify` crate, which decodes members to check them for damage. This method is called before [`Self::finish`],
    /// but not for a member that was excluded from that check.
    fn add_decoded(&mut self, _content: DecodedContent<'_>) {}

    /// Whether the probe needs no content if [`ClosedLayers::dump_faults`] is given.
    fn can_share_dump_check(&self) -> bool {
        false
    }

    /// Receives the layers from which the content was decoded, just before [`Self::finish`].
    fn add_layers(&mut self, _layers: ClosedLayers<'_>) {}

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

    /// Returns evidence from the path of a symbolic link and the path in the archive that it leads to. Called instead
    /// of [`Self::finish`].
    fn evidence_from_symlink(self: Box<Self>, _target: &[u8]) -> Vec<Evidence> {
        Vec::new()
    }
}

/// The content of a member after decompression and decryption.
#[derive(Debug, Clone, Copy)]
pub struct DecodedContent<'a> {
    /// False if the content is known to have nothing worth restoring, such as an archive of empty directories.
    pub has_data: bool,
    /// The first bytes, up to [`Probe::wanted_decoded_bytes`]. This is `None` if the member is neither compressed nor
    /// encrypted, or if one of its layers is damaged.
    pub start: Option<&'a [u8]>,
}

/// The compression and encryption that the caller has removed from a member.
#[derive(Debug, Clone, Copy)]
pub struct ClosedLayers<'a> {
    /// Their reports, outermost first.
    pub reports: &'a [LayerReport],
    /// False if the last one could not be opened.
    pub has_content: bool,
    /// The faults of the SQL dump inside them, if the caller has scanned it in place of the probe.
    pub dump_faults: Option<&'a [ContentFault]>,
}

/// Describes one kind of probe, and starts probes of that kind.
pub struct ProbeKind {
    /// The name used in rule files.
    pub name: &'static str,
    /// A description for the documentation, such as `a JSON document: well-formed, …`.
    pub about: &'static str,
    /// Name and meaning of each setting.
    pub settings: &'static [(&'static str, &'static str)],
    /// Name and meaning of each fact it may report.
    pub facts: &'static [(&'static str, &'static str)],
    /// The part of the content whose SHA-256 the caller computes and compares with [`ProbeResult::expected_digest`].
    pub digest: Option<DigestScope>,
    /// Whether the probe always needs the decoded content, and reports on the layers around it.
    pub reports_layers: bool,
    /// Validates the settings of a rule. The error is a lower-case phrase that the caller puts into its message.
    pub check_settings: fn(&ProbeSettings) -> Result<(), String>,
    /// Starts a probe on one member.
    pub start: fn(&ProbeInput<'_>) -> Box<dyn Probe>,
}

impl ProbeKind {
    /// Creates a kind with default values. It is meant for struct update syntax, where the caller sets `name` and
    /// `about`.
    pub(crate) const fn new(start: fn(&ProbeInput<'_>) -> Box<dyn Probe>) -> Self {
        Self {
            name: "",
            about: "",
            settings: &[],
            facts: &[],
            digest: None,
            reports_layers: false,
            check_settings: |_| Ok(()),
            start,
        }
    }
}

impl std::fmt::Debug for ProbeKind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ProbeKind").field("name", &self.name).finish_non_exhaustive()
    }
}

/// Kinds are compared by name, because no two kinds have the same name.
impl PartialEq for ProbeKind {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

/// The part of a member's content that a digest covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DigestScope {
    /// The digest covers the entire content.
    WholeContent,
    /// The digest covers everything except this number of bytes at the end, which hold the digest itself.
    WithoutTrailer(u64),
}

impl DigestScope {
    /// The number of bytes at the end of the content that the digest does not cover.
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
    /// The normalized path of the member. The path of a directory ends with a slash.
    pub path: &'a [u8],
    /// The size of the content, including the holes of a sparse file.
    pub size: u64,
    /// The rule's settings.
    pub settings: &'a ProbeSettings,
    /// Bounds for memory and work.
    pub limits: &'a Limits,
    /// The time of the planned restore, in seconds since 1970. If it is `None`, expiry dates are not checked.
    pub restore_time: Option<i64>,
}

/// Says how a database or dump is checked when its first bytes have identified it.
#[derive(Debug)]
pub struct DatabaseFormat {
    pub(crate) file: veritar_archive::SingleFile,
    /// The probes that find all damage in such a file. The usual one is first.
    pub(crate) probes: &'static [&'static ProbeKind],
    /// The built-in rule sets for a backup that is one such file.
    pub rule_sets: &'static [&'static str],
    /// The areas of the findings that only these probes report.
    pub(crate) areas: &'static [veritar_core::Area],
    /// The finding about an early end, if a truncated layer around the file explains it.
    pub(crate) truncated: Option<&'static veritar_core::code::Code>,
}

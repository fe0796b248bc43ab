//! Runs the requested probes on one member after another.
//!
//! A probe checks the content of one member. Its result can include *evidence*, which is compared with that of other
//! members at the end of the archive. For example, a checksum list such as `SHA256SUMS` yields the expected checksums.

use bytes::Bytes;
use veritar_core::code::{self, Severity};
use veritar_core::{ChecksumAlgorithm, Entry, EntryKind, Limits, escaped_short, normalized, parent_path};
use veritar_io::{ChecksumAlgorithms, zeros};

use crate::checksums::resolve;
use crate::evidence::Evidence;
use crate::kind::{DecodedContent, Probe, ProbeInput, ProbeKind, ProbeSettings};
use crate::result::ProbeResult;

/// A probe with its settings, as a rule requests it.
#[derive(Debug, Clone, PartialEq)]
pub struct ProbeSpec {
    /// The kind of probe.
    pub kind: &'static ProbeKind,
    /// Its settings.
    pub settings: ProbeSettings,
    /// An upper bound for the severity of the probe's faults.
    pub max_severity: Option<Severity>,
}

impl ProbeSpec {
    /// Runs the probe on a member that has no content of its own: a directory, a symbolic link or a hard link. Returns
    /// `None` for a symbolic link from which the probe derives no evidence.
    pub fn check_path(&self, entry: &Entry<'_>, limits: &Limits) -> Option<ProbeResult> {
        let is_directory = entry.kind == EntryKind::Directory;
        let mut path = normalized(entry.path).into_owned();
        if is_directory {
            path.push(b'/');
        }
        let input = ProbeInput { path: &path, size: 0, settings: &self.settings, limits, restore_time: None };
        let probe = (self.kind.start)(&input);

        let mut result = ProbeResult::default();
        if is_directory {
            result.evidence = probe.evidence_from_directory();
        } else if entry.kind == EntryKind::Symlink {
            let target = resolve(parent_path(&path), entry.link).unwrap_or_else(|| entry.link.to_vec());
            result.evidence = probe.evidence_from_symlink(&target);
            if result.evidence.is_empty() {
                return None;
            }
        } else {
            result.evidence = probe.evidence_from_path();
            let target = escaped_short(entry.link);
            let message = format!(
                "content not checked by the probe {} because the member is a hard link to {target}",
                self.kind.name
            );
            result.add_fault(&code::PROBE_HARD_LINK, None, message);
        }
        Some(result)
    }
}

/// Feeds the content of the current member to all its probes.
#[derive(Default)]
pub struct ProbeRunner {
    running: Vec<Box<dyn Probe>>,
    /// The algorithms that the checksum lists have used so far.
    checksums: ChecksumAlgorithms,
    threads: usize,
}

impl ProbeRunner {
    /// Creates a runner for a verification that uses `threads` threads.
    pub fn with_threads(threads: usize) -> Self {
        Self { threads, ..Self::default() }
    }

    /// Starts the probes of a new member and drops those of the last one.
    pub fn begin<'s>(&mut self, probes: impl Iterator<Item = (&'static ProbeKind, ProbeInput<'s>)>) {
        self.running.clear();
        self.running.extend(probes.map(|(kind, input)| (kind.start)(&input)));
        if self.threads > 1 {
            for probe in &mut self.running {
                probe.use_threads(self.threads);
            }
        }
        if !self.checksums.is_empty() {
            for probe in &mut self.running {
                probe.expect_checksums(self.checksums);
            }
        }
    }

    /// Adds algorithms that the probes of all later members must compute, for example because a checksum list outside
    /// the archive uses them.
    pub fn expect_checksums(&mut self, algorithms: ChecksumAlgorithms) {
        self.checksums = self.checksums.union(algorithms);
    }

    /// Returns the algorithms that the checksum lists have used so far.
    pub fn expected_checksums(&self) -> ChecksumAlgorithms {
        self.checksums
    }

    /// Whether a checksum list has asked for any algorithms so far, apart from SHA-256, which the caller computes.
    pub fn expects_checksums(&self) -> bool {
        !self.checksums.without(ChecksumAlgorithm::Sha256).is_empty()
    }

    /// Whether any probe is running.
    pub fn is_active(&self) -> bool {
        !self.running.is_empty()
    }

    /// Passes the next piece of the content to all probes.
    pub fn data(&mut self, bytes: &[u8]) {
        for probe in &mut self.running {
            probe.update(bytes);
        }
    }

    /// Like [`Self::data`], for a piece that the probes can keep without copying it.
    pub fn shared_data(&mut self, bytes: &Bytes) {
        for probe in &mut self.running {
            probe.update_shared(bytes);
        }
    }

    /// The most decoded bytes that any running probe needs.
    pub fn wanted_decoded_bytes(&self) -> usize {
        self.running.iter().map(|probe| probe.wanted_decoded_bytes()).max().unwrap_or(0)
    }

    /// Passes the decompressed and decrypted content to all probes.
    pub fn add_decoded(&mut self, content: DecodedContent<'_>) {
        for probe in &mut self.running {
            probe.add_decoded(content);
        }
    }

    /// Passes a hole of a sparse member to all probes, as zeros.
    pub fn hole(&mut self, bytes: u64) {
        if self.is_active() {
            for piece in zeros(bytes) {
                self.shared_data(&piece);
            }
        }
    }

    /// Ends the member. Returns one result for each probe, in the order they were started, or none if the content is
    /// incomplete.
    pub fn end(&mut self, is_complete: bool) -> Vec<ProbeResult> {
        let running = std::mem::take(&mut self.running);
        if !is_complete {
            return Vec::new();
        }

        let results: Vec<ProbeResult> = running.into_iter().map(Probe::finish).collect();
        for evidence in results.iter().flat_map(|result| &result.evidence) {
            if let Evidence::Checksums(list) = evidence {
                self.expect_checksums(list.algorithms);
            }
        }
        results
    }
}

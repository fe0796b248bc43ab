//! Runs the requested probes on one member after another.

use veritar_core::code::{self, Severity};
use veritar_core::{Entry, EntryKind, Limits, escaped_short, normalized, parent_path};
use veritar_io::zeros;

use crate::checksums::{ChecksumAlgorithms, resolve};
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
    /// Its faults are not more severe than this.
    pub max_severity: Option<Severity>,
}

impl ProbeSpec {
    /// Runs the probe on the path of a directory or a link. The content of a hard link belongs to another member. Returns `None`
    /// for a symbolic link that means nothing to the probe.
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
            result.evidence = Some(probe.evidence_from_symlink(&target)).filter(|evidence| !evidence.is_empty())?;
        } else {
            result.evidence = probe.evidence_from_path();
            let target = escaped_short(entry.link);
            let message = format!("content not checked by the probe {}: hard link to {target}", self.kind.name);
            result.add_fault(&code::PROBE_HARD_LINK, None, message);
        }
        Some(result)
    }
}

/// The probes of the current member.
#[derive(Default)]
pub struct ProbeRunner {
    running: Vec<Box<dyn Probe>>,
    /// The algorithms of all lists of checksums so far.
    checksums: ChecksumAlgorithms,
    threads: usize,
}

impl ProbeRunner {
    /// For a verification with `threads` threads.
    pub fn with_threads(threads: usize) -> Self {
        Self { threads, ..Self::default() }
    }

    /// Starts the probes of a new member and drops those of the last one.
    pub fn begin<'s>(&mut self, probes: impl Iterator<Item = (&'static ProbeKind, ProbeInput<'s>)>) {
        self.running.clear();
        self.running.extend(probes.map(|(kind, input)| (kind.start)(&input)));
        if self.threads > 1 {
            self.running.iter_mut().for_each(|probe| probe.use_threads(self.threads));
        }
        if !self.checksums.is_empty() {
            self.running.iter_mut().for_each(|probe| probe.expect_checksums(self.checksums));
        }
    }

    /// Tells all probes which checksums a list outside the archive uses.
    pub fn expect_checksums(&mut self, algorithms: ChecksumAlgorithms) {
        self.checksums = self.checksums.union(algorithms);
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

    /// The most decoded bytes that any running probe needs.
    pub fn wanted_decoded_bytes(&self) -> usize {
        self.running.iter().map(|probe| probe.wanted_decoded_bytes()).max().unwrap_or(0)
    }

    /// Passes the result of the content check to all probes.
    pub fn add_decoded(&mut self, content: DecodedContent<'_>) {
        for probe in &mut self.running {
            probe.add_decoded(content);
        }
    }

    /// Passes a hole of a sparse member to all probes, as zeros.
    pub fn hole(&mut self, bytes: u64) {
        if self.is_active() {
            zeros(bytes).for_each(|piece| self.data(&piece));
        }
    }

    /// Ends the member. Returns one result for each probe, in the order they were started, or none if the content is
    /// incomplete.
    pub fn end(&mut self, is_complete: bool) -> Vec<ProbeResult> {
        let running = std::mem::take(&mut self.running);
        let results: Vec<ProbeResult> =
            if is_complete { running.into_iter().map(Probe::finish).collect() } else { Vec::new() };
        for evidence in results.iter().flat_map(|result| &result.evidence) {
            if let Evidence::Checksums(list) = evidence {
                self.expect_checksums(list.algorithms);
            }
        }
        results
    }
}

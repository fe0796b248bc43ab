//! Runs probes on members outside a verification.

use std::sync::Arc;

use veritar_core::SecretProvider;
use veritar_io::ChecksumAlgorithms;
use veritar_probe::{ProbeInput, ProbeResult, ProbeRunner, ProbeSpec};

use super::{ContentCheck, DecodingRequest};
use crate::options::{ReadOptions, VerifyOptions};

/// Runs probes on one member after another, and decodes the member as for the probes of a built-in rule.
pub struct MemberProbes<'s> {
    runner: ProbeRunner,
    decoder: ContentCheck<'s>,
    restore_time: Option<i64>,
}

impl<'s> MemberProbes<'s> {
    /// `secrets` open encrypted members.
    pub fn new(options: &ReadOptions, secrets: &'s mut dyn SecretProvider) -> Self {
        let decoder = ContentCheck::new(&VerifyOptions::for_content(options), options.limits.clone(), secrets);
        Self { runner: ProbeRunner::default(), decoder, restore_time: options.effective_restore_time() }
    }

    /// Begins a file with a normalised `path`.
    pub fn begin(&mut self, path: &[u8], size: u64, specs: &[Arc<ProbeSpec>]) {
        let (limits, restore_time) = (&self.decoder.limits, self.restore_time);
        let input = |settings| ProbeInput { path, size, settings, limits, restore_time };
        self.runner.begin(specs.iter().map(|spec| (spec.kind, input(&spec.settings))));

        let decoding = specs.iter().cloned().enumerate().filter(|(_, spec)| spec.kind.reports_layers);
        let requests = decoding.map(|(index, spec)| DecodingRequest { index, spec, is_own: false });
        self.decoder.begin_probes(path, size, requests.collect(), ChecksumAlgorithms::default());
    }

    /// Takes the next piece of the content.
    pub fn data(&mut self, bytes: &[u8]) {
        self.runner.data(bytes);
        self.decoder.data(bytes);
    }

    /// Ends the member. Returns one result for each probe, or none if the content is incomplete.
    pub fn end(&mut self, is_complete: bool) -> Vec<ProbeResult> {
        let mut results = self.runner.end(is_complete);
        self.decoder.end_probes(is_complete, &mut results);
        results
    }
}

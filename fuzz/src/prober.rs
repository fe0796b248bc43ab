//! Runs a probe on content in pieces of several sizes.

use veritar_core::Limits;
use veritar_probe::{Probe, ProbeInput, ProbeResult, ProbeSettings, find_probe};

use crate::pieces::slices;

type StartProbe = fn(&ProbeInput<'_>) -> Box<dyn Probe>;

/// A probe with its settings, and the path of the member that it checks.
pub(crate) struct Prober<'a> {
    start: StartProbe,
    path: &'a [u8],
    pub(crate) settings: ProbeSettings,
}

impl<'a> Prober<'a> {
    pub(crate) fn new(start: StartProbe, path: &'a [u8]) -> Self {
        Self { start, path, settings: ProbeSettings::new() }
    }

    pub(crate) fn named(name: &str, path: &'a [u8]) -> Self {
        Self::new(find_probe(name).expect("the probe exists").start, path)
    }

    pub(crate) fn with_setting(mut self, name: &str, value: &str) -> Self {
        self.settings.entry(name.to_owned()).or_default().push(value.to_owned());
        self
    }

    pub(crate) fn run(&self, pieces: &[&[u8]]) -> ProbeResult {
        let size: u64 = pieces.iter().map(|piece| piece.len() as u64).sum();
        let limits = Limits::default();
        let input = ProbeInput { path: self.path, size, settings: &self.settings, limits: &limits, restore_time: None };
        let mut probe = (self.start)(&input);
        for piece in pieces.iter().filter(|piece| !piece.is_empty()) {
            probe.update(piece);
        }
        probe.finish()
    }

    /// Returns the result, which must not depend on the sizes of the pieces.
    pub(crate) fn run_in_any_split(&self, content: &[u8]) -> ProbeResult {
        self.run_with_head(&[], content)
    }

    /// Like [`Self::run_in_any_split`], but the `head` of the content always comes in one piece.
    pub(crate) fn run_with_head<'c>(&self, head: &'c [u8], rest: &'c [u8]) -> ProbeResult {
        let whole = self.run(&[head, rest]);
        for mut pieces in slices(rest) {
            pieces.insert(0, head);
            let result = self.run(&pieces);
            assert_eq!(result.faults(), whole.faults());
            assert_eq!(result.facts(), whole.facts());
            assert_eq!(result.expected_digest, whole.expected_digest);
            assert_eq!(format!("{:?}", result.sql), format!("{:?}", whole.sql));
            assert_eq!(format!("{:?}", result.evidence), format!("{:?}", whole.evidence));
        }
        whole
    }
}

/// Each fault must have an escaped message, and lie within the content.
pub(crate) fn check_faults(result: &ProbeResult, content: &[u8]) {
    for fault in result.faults() {
        assert!(!fault.message.is_empty() && !fault.message.chars().any(char::is_control), "{fault:?}");
        assert!(fault.offset.is_none_or(|offset| offset <= content.len() as u64), "{fault:?}");
    }
}

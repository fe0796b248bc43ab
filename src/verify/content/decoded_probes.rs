//! Runs the probes of a user's rules on the content inside a member's compression and encryption.
//!
//! The member is decoded apart from its automatic check, because the user can skip that check, and because that check
//! stops at content that is no backup.

use std::sync::Arc;

use veritar_archive::{ContentKind, ContentOrigin, FileName, HEAD_BYTES, classify};
use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Finding, SecretProvider, UNKNOWN_SIZE, normalized, to_usize};
use veritar_io::{CHUNK_BYTES, Source};
use veritar_probe::{ContentFault, Probe, ProbeInput, ProbeResult, ProbeSpec, with_own_digest};
use veritar_rule::ProbeRequest;

use super::ContentCheck;
use super::feed::{Feed, MemberReader};
use super::inner_archive::{InnerArchive, to_fault};
use crate::error::Error;

/// The result of each probe, or `None` where the result for the stored bytes applies.
type Results = Vec<Option<ProbeResult>>;

/// A member whose probes need its decoded content.
pub(super) struct DecodedProbes {
    path: Vec<u8>,
    size: u64,
    specs: Vec<Arc<ProbeSpec>>,
    state: State,
}

enum State {
    AwaitingHead(Vec<u8>),
    Decoding(Box<Feed<Decoder>>),
    /// The member is neither compressed nor encrypted.
    Plain,
    /// The member cannot be decoded, for this reason.
    Unreadable(String),
}

impl ContentCheck<'_> {
    /// Begins a file on which `requests` run. Its content is passed to [`Self::data`], like that of any member.
    pub(crate) fn begin_probes(&mut self, path: &[u8], size: u64, requests: &[ProbeRequest]) {
        let decoding = requests.iter().filter(|request| request.needs_decoding());
        let specs: Vec<_> = decoding.map(|request| Arc::clone(request.spec())).collect();
        if !specs.is_empty() {
            // A rule asks for the content, so the secrets are tried however often they have failed.
            self.secrets.begin_member(true);
            let (path, state) = (normalized(path).into_owned(), State::AwaitingHead(Vec::new()));
            self.probes = Some(Box::new(DecodedProbes { path, size, specs, state }));
        }
    }

    pub(super) fn pass_to_probes(&mut self, bytes: &[u8]) {
        let Some(mut probes) = self.probes.take() else { return };
        match &mut probes.state {
            State::AwaitingHead(head) if head.len() + bytes.len() < to_usize(probes.size).min(HEAD_BYTES) => {
                head.extend_from_slice(bytes);
            }
            State::AwaitingHead(_) => self.start_decoding(&mut probes, bytes),
            State::Decoding(feed) => feed.update(bytes, &mut self.secrets),
            State::Plain | State::Unreadable(_) => {}
        }
        self.probes = Some(probes);
    }

    /// Classifies the member by the collected head and the `next` bytes.
    fn start_decoding(&mut self, probes: &mut DecodedProbes, next: &[u8]) {
        let State::AwaitingHead(head) = &probes.state else { return };
        let joined;
        let start = if head.is_empty() {
            next
        } else {
            joined = [head, next].concat();
            &joined
        };

        let kind = classify(FileName::new(&probes.path), start, ContentOrigin::Member);
        probes.state = match kind {
            ContentKind::Layer | ContentKind::Zip => match self.inner_archive(&probes.path, kind) {
                Ok(member) => {
                    let mut feed = Feed::start(Decoder { member, specs: probes.specs.clone() }, probes.size);
                    feed.update(start, &mut self.secrets);
                    State::Decoding(Box::new(feed))
                }
                Err(reason) => State::Unreadable(reason),
            },
            _ => State::Plain,
        };
    }

    /// Ends the member. `results` are those for its stored bytes, and are replaced where it had to be decoded. An
    /// incomplete member has none.
    pub(crate) fn end_probes(&mut self, results: &mut [(ProbeRequest, ProbeResult)]) {
        let Some(mut probes) = self.probes.take() else { return };
        if results.is_empty() {
            return;
        }
        self.start_decoding(&mut probes, &[]);
        let decoded = match probes.state {
            State::AwaitingHead(_) | State::Plain => return,
            State::Decoding(feed) => feed.finish(&mut self.secrets),
            State::Unreadable(reason) => Err(reason),
        };
        let decoded =
            decoded.unwrap_or_else(|reason| probes.specs.iter().map(|spec| Some(not_run(spec, &reason))).collect());

        let stored = results.iter_mut().filter(|(request, _)| request.needs_decoding());
        for ((_, result), decoded) in stored.zip(decoded) {
            if let Some(decoded) = decoded {
                *result = decoded;
            }
        }
    }
}

struct Decoder {
    member: InnerArchive,
    specs: Vec<Arc<ProbeSpec>>,
}

impl MemberReader for Decoder {
    type Output = Result<Results, String>;

    fn read(&self, source: Box<dyn Source>, secrets: &mut dyn SecretProvider) -> Self::Output {
        self.run_probes(source, secrets).map_err(|error| error.to_string())
    }

    fn not_read(reason: &str) -> Self::Output {
        Err(reason.to_owned())
    }
}

impl Decoder {
    fn run_probes(&self, source: Box<dyn Source>, secrets: &mut dyn SecretProvider) -> Result<Results, Error> {
        let mut reader = self.member.open(source, secrets)?;
        let needs_no_secret = reader.is_open() && !reader.formats().iter().any(|format| format.can_encrypt());
        if needs_no_secret && self.specs.iter().all(|spec| decompresses_itself(spec)) {
            return Ok(Vec::new());
        }

        let path = &self.member.path;
        let kind = classify(FileName::new(path).inside_layers(), reader.peek(HEAD_BYTES)?, ContentOrigin::Member);
        let mut probes: Vec<Box<dyn Probe>> = Vec::new();
        for spec in &self.specs {
            let (limits, restore_time) = (reader.limits(), self.member.restore_time());
            let input = ProbeInput { path, size: UNKNOWN_SIZE, settings: &spec.settings, limits, restore_time };
            probes.push(with_own_digest(spec.kind, &input));
        }
        while let Some(chunk) = reader.take(CHUNK_BYTES)? {
            for probe in &mut probes {
                probe.update(&chunk.bytes);
            }
        }

        // Nothing that was read inside a layer counts unless the layer is intact.
        let layers = reader.close()?;
        let errors = layers.all_findings().filter(|finding| finding.severity == Severity::Error);
        let error = errors.min_by_key(|finding| finding.precedence());
        let mut results = Vec::new();
        for (spec, probe) in self.specs.iter().zip(probes) {
            results.push(match error {
                _ if needs_no_secret && decompresses_itself(spec) => None,
                Some(error) => Some(of_layer_error(spec, error)),
                None if kind != ContentKind::Tar && accepts_any_content(spec) => Some(ProbeResult::default()),
                None if kind == ContentKind::Zip => Some(not_run(spec, "the member is a zip archive")),
                None => Some(probe.finish()),
            });
        }
        Ok(results)
    }
}

/// The probe `archive` reports on the compression too, so it only needs help with encryption.
fn decompresses_itself(spec: &ProbeSpec) -> bool {
    spec.kind.name == "archive"
}

fn accepts_any_content(spec: &ProbeSpec) -> bool {
    decompresses_itself(spec) && spec.settings.get("content").is_some_and(|values| values == &["any"])
}

fn of_layer_error(spec: &ProbeSpec, error: &Finding) -> ProbeResult {
    match error.code.on_error {
        OnError::Fail => with_fault(to_fault(error.clone())),
        OnError::Inconclusive => not_run(spec, &error.message),
    }
}

fn not_run(spec: &ProbeSpec, reason: &str) -> ProbeResult {
    let message = format!("the probe {} could not run: {reason}", spec.kind.name);
    with_fault(ContentFault { code: &code::PROBE_NOT_RUN, severity: None, message, offset: None })
}

fn with_fault(fault: ContentFault) -> ProbeResult {
    let mut result = ProbeResult::default();
    result.extend_faults([fault]);
    result
}

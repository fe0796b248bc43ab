//! Runs probes on the content inside a member's compression and encryption.
//!
//! They have no decoder of their own. They see each chunk on its way from the layers to the content check, and then
//! whatever that check has not read.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use veritar_archive::ContentKind;
use veritar_core::Finding;
use veritar_core::code::{self, OnError, Severity};
use veritar_envelope::{Decoder, Layer, LayerReport};
use veritar_io::{BufferedSource, CHUNK_BYTES, ChunkStream};
use veritar_probe::{ClosedLayers, ContentFault, Probe, ProbeResult, ProbeSpec};

use super::inner_archive::to_fault;
use crate::reader::ArchiveReader;

/// A probe that must see a member without its layers.
pub(crate) struct DecodingRequest {
    /// Its position among all probes of the member.
    pub(crate) index: usize,
    pub(crate) spec: Arc<ProbeSpec>,
    /// Whether a user's rule has asked for it.
    pub(crate) is_own: bool,
}

/// The probes of one member. Clones share them, because the member may be decoded on another thread.
#[derive(Clone)]
pub(super) struct DecodedProbes(Arc<Mutex<State>>);

struct State {
    probes: Vec<(DecodingRequest, Box<dyn Probe>)>,
    decoding: Decoding,
    /// Whether the content check scans an SQL dump, so that a probe need not do the same.
    shares_dump_check: bool,
    dump_result: Option<Arc<ProbeResult>>,
    is_zip: bool,
}

enum Decoding {
    /// The member could not be read, for this reason.
    Failed(String),
    /// The member is a zip archive without layers.
    NotNeeded,
    Open(Box<dyn Layer>),
    /// A layer could not be opened.
    Refused(Vec<LayerReport>),
    Closed(Vec<LayerReport>),
}

impl DecodedProbes {
    pub(super) fn new(probes: Vec<(DecodingRequest, Box<dyn Probe>)>) -> Self {
        let decoding = Decoding::Failed("its layers could not be opened".to_owned());
        Self(Arc::new(Mutex::new(State {
            probes,
            decoding,
            shares_dump_check: false,
            dump_result: None,
            is_zip: false,
        })))
    }

    /// Puts the probes between `reader` and its layers.
    pub(super) fn attach(&self, reader: &mut ArchiveReader) {
        if let Some(layers) = reader.unopened_layers() {
            self.state().decoding = Decoding::Refused(layers.to_vec());
        } else if reader.formats().is_empty() {
            self.state().decoding = Decoding::NotNeeded;
        } else {
            reader.wrap_layer(|layer| {
                self.state().decoding = Decoding::Open(layer);
                Box::new(BufferedSource::new(self.clone()))
            });
        }
    }

    /// States the kind of the decoded content, and whether [`Self::add_dump_result`] will follow.
    pub(super) fn set_kind(&self, kind: ContentKind, shares_dump_check: bool) {
        let mut state = self.state();
        (state.is_zip, state.shares_dump_check) = (kind == ContentKind::Zip, shares_dump_check);
    }

    pub(super) fn add_dump_result(&self, result: Option<Arc<ProbeResult>>) {
        self.state().dump_result = result;
    }

    pub(super) fn fail(&self, reason: String) {
        self.state().decoding = Decoding::Failed(reason);
    }

    /// Passes the rest of the content to the probes, and closes the layers.
    pub(super) fn read_rest(&self) -> io::Result<Vec<LayerReport>> {
        let mut state = self.state();
        while state.next_chunk()?.is_some() {}
        let decoding = std::mem::replace(&mut state.decoding, Decoding::NotNeeded);
        state.decoding = match decoding {
            Decoding::Open(layer) => {
                layer.close().map_or_else(|error| Decoding::Failed(error.to_string()), Decoding::Closed)
            }
            other => other,
        };
        match &state.decoding {
            Decoding::Closed(layers) => Ok(layers.clone()),
            Decoding::Failed(reason) => Err(io::Error::other(reason.clone())),
            _ => Ok(Vec::new()),
        }
    }

    /// Returns the results that replace those for the stored bytes, each with its [`DecodingRequest::index`].
    pub(super) fn into_results(self) -> Vec<(usize, ProbeResult)> {
        let mut state = self.state();
        let probes = std::mem::take(&mut state.probes);
        probes
            .into_iter()
            .filter_map(|(request, probe)| Some((request.index, state.result(&request, probe)?)))
            .collect()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ChunkStream for DecodedProbes {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        self.state().next_chunk()
    }
}

impl Decoder for DecodedProbes {
    fn finish(self) -> io::Result<Vec<LayerReport>> {
        self.read_rest()
    }
}

impl State {
    fn next_chunk(&mut self) -> io::Result<Option<Bytes>> {
        let Decoding::Open(layer) = &mut self.decoding else { return Ok(None) };
        let Some(chunk) = layer.take(CHUNK_BYTES)? else { return Ok(None) };
        for (_, probe) in &mut self.probes {
            if !(self.shares_dump_check && probe.can_share_dump_check()) {
                probe.update_shared(&chunk.bytes);
            }
        }
        Ok(Some(chunk.bytes))
    }

    fn result(&self, request: &DecodingRequest, mut probe: Box<dyn Probe>) -> Option<ProbeResult> {
        let spec = &request.spec;
        let reports_layers = spec.kind.reports_layers;
        let layers = match &self.decoding {
            Decoding::Closed(layers) | Decoding::Refused(layers) => layers,
            Decoding::NotNeeded if reports_layers => return None,
            Decoding::NotNeeded => return Some(not_run(spec, ZIP_REASON)),
            Decoding::Failed(reason) if reports_layers && !request.is_own => {
                return Some(with_fault(&code::LIMIT_REACHED, format!("inner archive not read: {reason}")));
            }
            Decoding::Failed(reason) => return Some(not_run(spec, reason)),
            Decoding::Open(_) => return Some(not_run(spec, "the member was not read to its end")),
        };

        // Nothing that was read inside a layer counts unless the layer is intact.
        let is_refused = matches!(self.decoding, Decoding::Refused(_));
        let needs_secret = is_refused || layers.iter().any(|layer| layer.format.can_encrypt());
        let errors =
            layers.iter().flat_map(|layer| &layer.findings).filter(|finding| finding.severity == Severity::Error);
        if let Some(error) = errors.min_by_key(|finding| finding.precedence())
            && (!reports_layers || (needs_secret && request.is_own))
        {
            return Some(of_layer_error(spec, error));
        }
        if self.is_zip && !reports_layers {
            return Some(not_run(spec, ZIP_REASON));
        }

        let is_shared = self.shares_dump_check && probe.can_share_dump_check();
        let dump_faults = self.dump_result.as_ref().filter(|_| is_shared).map(|result| &*result.unfiltered_faults);
        if is_shared && dump_faults.is_none() && veritar_envelope::is_complete(layers) {
            return Some(not_run(spec, "the dump was not read to its end"));
        }
        let dump_faults = dump_faults.or(is_shared.then_some(&[]));
        probe.add_layers(ClosedLayers { reports: layers, has_content: !is_refused, dump_faults });
        Some(probe.finish())
    }
}

const ZIP_REASON: &str = "the member is a zip archive";

fn of_layer_error(spec: &ProbeSpec, error: &Finding) -> ProbeResult {
    if error.code.on_error == OnError::Inconclusive {
        return not_run(spec, &error.message);
    }
    let mut result = ProbeResult::default();
    result.push_fault(to_fault(error.clone()));
    result
}

fn not_run(spec: &ProbeSpec, reason: &str) -> ProbeResult {
    with_fault(&code::PROBE_NOT_RUN, format!("the probe {} could not run: {reason}", spec.kind.name))
}

fn with_fault(code: &'static code::Code, message: String) -> ProbeResult {
    let mut result = ProbeResult::default();
    result.push_fault(ContentFault { code, severity: None, message, offset: None });
    result
}

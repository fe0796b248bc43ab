//! Unpacks several layers of images at a time, as engines do. Other files are stored like layers, so damage counts only if an image refers to
//! the layer.
//!
//! ```text
//! update ──► queue ──► thread: envelope::open ──► SHA-256 ──► walk_tar ──► LayerContent
//! ```

use std::io;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Condvar, Mutex, OnceLock, PoisonError};

use bytes::Bytes;
use sha2::{Digest as _, Sha256};
use veritar_archive::{WalkOptions, detect_non_tar, walk_tar};
use veritar_core::code::{self, Code, OnError, Severity};
use veritar_core::{Budget, Depth, KnownSecrets, Limits, to_u64};
use veritar_envelope::{Format, Layer, LayerReport, TrustPolicy, Unwrapped, is_complete, open_in_parallel};
use veritar_io::{BufferedSource, CHUNK_BYTES, ChunkStream, Source as _};

use super::layer_members::{FileNames, LayerMembers};
use super::{ImagePart, ImagePartKind};
use crate::evidence::Evidence;
use crate::kind::{Probe, ProbeInput, ProbeKind};
use crate::result::ProbeResult;

pub(crate) const KIND: ProbeKind = ProbeKind {
    name: "image-layer",
    about: "the layer of an image, compressed or not: it must be a tar that engines can unpack, with the content that the configuration of the \
            image names",
    ..ProbeKind::new(|input| {
        let path = String::from_utf8_lossy(input.path).into_owned();
        Box::new(LayerProbe { path, reader: LayerReader::new(input) })
    })
};

/// Of a tar.
const BLOCK_BYTES: usize = 512;

/// Memory for content that waits to be unpacked, in all layers together.
const WAITING_BYTES: usize = 64 << 20;

/// The next layer only begins when most of a larger one is unpacked, so its gzip gets several threads.
const LARGE_BYTES: u64 = 32 << 20;

/// Hashing this many bytes takes as long as decoding one.
const HASHED_BYTES_PER_WORK: u64 = 2;

/// What an engine finds in a layer.
#[derive(Debug, Clone, Default)]
pub struct LayerContent {
    /// The SHA-256 of its tar.
    pub digest: TarDigest,
    /// Why no engine can unpack it, or why nobody tried.
    pub fault: Option<(&'static Code, String)>,
    /// Why Docker refuses it, unlike containerd.
    pub doubt: Option<String>,
    /// Why containerd refuses it, unlike Docker.
    pub caveat: Option<String>,
    /// The names of its files.
    pub names: FileNames,
}

impl LayerContent {
    /// The result for a layer that was not unpacked, for this reason.
    fn unread(reason: String) -> Self {
        Self { fault: Some((&code::LIMIT_REACHED, reason)), ..Self::default() }
    }
}

/// The SHA-256 of the tar in a layer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum TarDigest {
    /// A limit was reached before its end.
    #[default]
    Unknown,
    /// That of the member, because it is not compressed.
    OfMember,
    /// This one.
    Known([u8; 32]),
}

/// A layer that is being unpacked, or was.
#[derive(Debug, Default)]
pub struct UnpackedLayer(OnceLock<LayerContent>);

impl UnpackedLayer {
    /// Waits until it is unpacked.
    pub fn wait(&self) -> &LayerContent {
        self.0.wait()
    }
}

struct LayerProbe {
    path: String,
    reader: LayerReader,
}

fn part(path: String, kind: ImagePartKind) -> Evidence {
    Evidence::Image(ImagePart { namespace: Vec::new(), name: Some(path), kind })
}

impl Probe for LayerProbe {
    fn use_threads(&mut self, threads: usize) {
        self.reader.use_threads(threads);
    }

    fn update(&mut self, bytes: &[u8]) {
        self.reader.update(bytes);
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        let layer = ImagePartKind::Layer(Some(self.reader.finish()));
        result.evidence.push(part(self.path, layer));
        result
    }

    fn evidence_from_symlink(self: Box<Self>, target: &[u8]) -> Vec<Evidence> {
        let target = String::from_utf8_lossy(target).into_owned();
        vec![part(self.path, ImagePartKind::Link(target))]
    }
}

/// Takes the content of a layer. A small one is unpacked at its end, a larger one by a thread of its own.
pub(crate) struct LayerReader {
    limits: Limits,
    size: u64,
    threads: usize,
    start: Vec<u8>,
    queue: Option<SyncSender<Bytes>>,
    layer: Arc<UnpackedLayer>,
}

impl LayerReader {
    pub(crate) fn new(input: &ProbeInput<'_>) -> Self {
        let layer = Arc::<UnpackedLayer>::default();
        let budget = input.limits.budget().open_inner().unwrap_or_else(|reason| {
            let _ = layer.0.set(LayerContent::unread(reason));
            Budget::default()
        });
        let limits = input.limits.with_budget(budget);
        Self { limits, size: input.size, threads: 1, start: Vec::new(), queue: None, layer }
    }

    pub(crate) fn use_threads(&mut self, threads: usize) {
        self.threads = threads;
    }

    /// Whether the layer has its result before it was unpacked, because the budget is used up.
    fn is_refused(&self) -> bool {
        self.queue.is_none() && self.layer.0.get().is_some()
    }

    pub(crate) fn update(&mut self, bytes: &[u8]) {
        if self.is_refused() {
            return;
        }
        if self.queue.is_none() && self.start.len().saturating_add(bytes.len()) > CHUNK_BYTES {
            self.start_thread();
        }
        match &self.queue {
            // The thread reads to the end, unless it panicked.
            Some(queue) => drop(queue.send(Bytes::copy_from_slice(bytes))),
            None => self.start.extend_from_slice(bytes),
        }
    }

    /// Starts the thread for a layer. With one thread for the archive, the reader and this thread take turns.
    fn start_thread(&mut self) {
        let is_parallel = self.threads > 1;
        let queued_chunks = if is_parallel { (WAITING_BYTES / CHUNK_BYTES).div_euclid(self.threads) } else { 0 };
        let (sender, receiver) = sync_channel(queued_chunks);
        let place = is_parallel.then(|| Place::take(self.threads));
        let gzip_threads = if self.size > LARGE_BYTES { self.threads } else { 1 };
        let (limits, unfinished) = (self.limits.clone(), Unfinished(Arc::clone(&self.layer)));
        let unpack = move || {
            let content = unpack(receiver, &limits, gzip_threads);
            let _ = unfinished.0.0.set(content);
            drop(place);
        };
        // Without a thread, the layer counts as not readable.
        let _ = std::thread::Builder::new().name("layer".to_owned()).spawn(unpack);
        let _ = sender.send(std::mem::take(&mut self.start).into());
        self.queue = Some(sender);
    }

    pub(crate) fn finish(mut self) -> Arc<UnpackedLayer> {
        if self.queue.is_none() && !self.is_refused() {
            let _ = self.layer.0.set(unpack(once(self.start), &self.limits, 1));
        }
        self.queue = None;
        if self.threads == 1 {
            self.layer.wait();
        }
        // It is charged at the same time with any number of threads.
        let layer = Arc::clone(&self.layer);
        self.limits.budget().continues_until(move || _ = layer.wait());
        self.layer
    }
}

/// A queue with only this content.
fn once(content: Vec<u8>) -> Receiver<Bytes> {
    let (sender, receiver) = sync_channel(1);
    let _ = sender.send(content.into());
    receiver
}

/// Gives a layer a result even if its thread ends without one, so that nobody waits for ever.
struct Unfinished(Arc<UnpackedLayer>);

impl Drop for Unfinished {
    fn drop(&mut self) {
        let _ = self.0.0.set(LayerContent::unread("it could not be read; please report this".to_owned()));
    }
}

/// One of the places for threads that unpack, in all archives together.
struct Place;

static TAKEN: Mutex<usize> = Mutex::new(0);
static IS_FREE: Condvar = Condvar::new();

impl Place {
    /// Waits for a free one of `places`. Their threads have all of their content, or get it from another thread than this.
    fn take(places: usize) -> Self {
        let taken = TAKEN.lock().unwrap_or_else(PoisonError::into_inner);
        let mut taken = IS_FREE.wait_while(taken, |taken| *taken >= places).unwrap_or_else(PoisonError::into_inner);
        *taken = taken.saturating_add(1);
        Self
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut taken = TAKEN.lock().unwrap_or_else(PoisonError::into_inner);
        *taken = taken.saturating_sub(1);
        IS_FREE.notify_one();
    }
}

/// The decompressed content, hashed while it is read.
struct Hashed {
    layer: Box<dyn Layer>,
    sha256: Option<Sha256>,
    budget: Budget,
    bytes: u64,
}

impl ChunkStream for Hashed {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        let chunk = self.layer.take(CHUNK_BYTES)?;
        self.bytes = self.bytes.saturating_add(chunk.as_ref().map_or(0, |chunk| to_u64(chunk.bytes.len())));
        if let (Some(chunk), Some(sha256)) = (&chunk, &mut self.sha256) {
            sha256.update(&chunk.bytes);
            // Zeros are cheap to decode, but not to hash.
            self.budget.add_work(to_u64(chunk.bytes.len()).div_ceil(HASHED_BYTES_PER_WORK));
        }
        Ok(chunk.map(|chunk| chunk.bytes))
    }
}

fn unpack(queue: Receiver<Bytes>, limits: &Limits, threads: usize) -> LayerContent {
    if limits.nested_archives == 0 {
        return LayerContent::unread("raise --limit nested-archives=1".to_owned());
    }
    let mut contents = LayerMembers::default();
    let (digest, layers) = match read(queue, limits, threads, &mut contents) {
        Ok(read) => read,
        Err(error) => return LayerContent::unread(error.to_string()),
    };
    let mut errors = layers.iter().flat_map(|layer| &layer.findings).filter(|one| one.severity == Severity::Error);
    let fault = errors.next().map(|finding| {
        let code = if finding.code.on_error == OnError::Fail { &code::IMAGE_LAYERS } else { finding.code };
        (code, finding.message.clone())
    });
    let formats: Vec<Format> = layers.iter().map(|layer| layer.format).collect();
    let compression = formats.iter().map(|format| format.as_str()).collect::<Vec<_>>().join(" around ");
    let (refusal, caveat) = match formats.as_slice() {
        [] | [Format::Gzip | Format::Zstd] => (None, None),
        [Format::Xz | Format::Bzip2] => {
            (None, Some(format!("containerd does not decode {compression}, only Docker does")))
        }
        _ => (Some(format!("engines do not decode {compression}")), None),
    };
    let fault = fault.or(refusal.or(contents.damage.take()).map(|message| (&code::IMAGE_LAYERS, message)));
    let digest = if is_complete(&layers) { digest } else { TarDigest::Unknown };
    LayerContent { digest, fault, caveat, names: contents.take_names(), doubt: contents.doubt }
}

/// Reads a layer to its end, with what is around its tar.
fn read(
    queue: Receiver<Bytes>,
    limits: &Limits,
    threads: usize,
    contents: &mut LayerMembers,
) -> io::Result<(TarDigest, Vec<LayerReport>)> {
    let source = Box::new(BufferedSource::new(queue));
    let (trust, mut secrets) = (TrustPolicy::default(), KnownSecrets::default());
    let stack = match open_in_parallel(source, limits, &trust, &mut secrets, threads)? {
        Unwrapped::Readable(stack) => stack,
        Unwrapped::Unreadable(layers) => return Ok((TarDigest::Unknown, layers)),
    };
    let sha256 = (!stack.formats.is_empty()).then(Sha256::new);
    let mut source =
        BufferedSource::new(Hashed { layer: stack.layer, sha256, budget: limits.budget().clone(), bytes: 0 });
    // A layer without changes consists of zeros.
    if source.peek(BLOCK_BYTES)?.iter().take(BLOCK_BYTES).any(|byte| *byte != 0) {
        if let Some((_, message)) = detect_non_tar(&mut source)? {
            contents.damage = Some(format!("it is no tar; {message}"));
        } else {
            walk_tar(&mut source, WalkOptions { limits, depth: Depth::default(), salvage: false }, contents)?;
        }
    }
    while source.take(CHUNK_BYTES)?.is_some() {}
    let Hashed { layer, sha256, bytes, .. } = source.into_stream();
    contents.finish(bytes);
    let digest = sha256.map_or(TarDigest::OfMember, |sha256| TarDigest::Known(sha256.finalize().into()));
    Ok((digest, layer.close()?))
}

//! The probe `image-layer` reads a layer of a container image the way an engine (Docker or containerd) unpacks it.
//!
//! A layer is a tar, which is usually compressed. Several layers are unpacked in parallel. A registry stores layers in
//! the same way as other files, so a member may turn out not to be a layer. Its faults are therefore only reported at
//! the end, and only if an image refers to it.
//!
//! The `envelope` crate uses the word "layer" for something else: its [`Layer`] and [`LayerReport`] stand for one
//! compression format, such as the gzip around an image layer. The [`Budget`] limits the total work for all inner
//! archives, including image layers.
//!
//! ```text
//! update ──► queue ──► thread: open_in_parallel ──► SHA-256 ──► walk_tar ──► LayerContent
//! ```

use std::io;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Condvar, Mutex, OnceLock, PoisonError};

use bytes::Bytes;
use veritar_archive::{WalkOptions, detect_non_tar, walk_tar};
use veritar_core::code::{self, Code, OnError, Severity};
use veritar_core::{Budget, DecoderMeter, Depth, KnownSecrets, Limits, to_u64};
use veritar_envelope::{Format, Layer, LayerOptions, LayerReport, Unwrapped, is_complete, open_in_parallel};
use veritar_io::{BufferedSource, CHUNK_BYTES, ChunkStream, Sha256, Source as _, leading_zeros, zeros};

use super::layer_members::{FileNames, LayerMembers};
use super::{ImagePart, ImagePartKind};
use crate::evidence::Evidence;
use crate::kind::{DigestScope, Probe, ProbeInput, ProbeKind};
use crate::result::ProbeResult;

pub(crate) const KIND: ProbeKind = ProbeKind {
    name: "image-layer",
    about: "checks a layer of a container image. The image layer must be a tar archive that container engines can \
            unpack. It may be compressed. The configuration of the image states a SHA-256 for each image layer. The \
            uncompressed content must match that SHA-256",
    digest: Some(DigestScope::WholeContent),
    ..ProbeKind::new(|input| {
        let path = String::from_utf8_lossy(input.path).into_owned();
        Box::new(LayerProbe { path, reader: LayerReader::new(input) })
    })
};

const TAR_BLOCK_BYTES: usize = 512;

/// Memory for content that waits to be unpacked, in all layers together.
const WAITING_BYTES: usize = 64 << 20;

/// A layer above this size gets several threads for gzip, because the next layer cannot start until most of this one
/// has been unpacked.
const LARGE_BYTES: u64 = 32 << 20;

/// The budget measures work in decoded bytes. Hashing this many bytes takes about as long as decoding one byte.
const HASHED_BYTES_PER_WORK: u64 = 2;

/// The result of unpacking a layer.
#[derive(Debug, Clone, Default)]
pub struct LayerContent {
    /// The SHA-256 of the uncompressed tar.
    pub digest: TarDigest,
    /// The reason why no engine can unpack the layer, or why veritar did not try.
    pub fault: Option<(&'static Code, String)>,
    /// The reason why Docker refuses the layer although containerd accepts it.
    pub docker_refusal: Option<String>,
    /// The reason why containerd refuses the layer although Docker accepts it.
    pub containerd_refusal: Option<String>,
    /// The names of the files in the layer.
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
    /// The tar was not read to its end, for example because a limit was reached.
    #[default]
    Unknown,
    /// The layer is not compressed, so the tar has the same digest as the member.
    OfMember,
    /// The layer is compressed, and this is the digest of its decompressed content.
    Known([u8; 32]),
}

/// A handle to the result of a layer that another thread may still be unpacking.
#[derive(Debug, Default)]
pub struct UnpackedLayer(OnceLock<LayerContent>);

impl UnpackedLayer {
    /// Blocks until the layer has been unpacked.
    pub fn wait(&self) -> &LayerContent {
        self.0.wait()
    }
}

struct LayerProbe {
    path: String,
    reader: LayerReader,
}

fn image_evidence(path: String, kind: ImagePartKind) -> Evidence {
    Evidence::Image(ImagePart { namespace: Vec::new(), name: Some(path), kind })
}

impl Probe for LayerProbe {
    fn use_threads(&mut self, threads: usize) {
        self.reader.use_threads(threads);
    }

    fn update(&mut self, bytes: &[u8]) {
        self.reader.update(Piece::Borrowed(bytes));
    }

    fn update_shared(&mut self, bytes: &Bytes) {
        self.reader.update(Piece::Shared(bytes));
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        let layer = ImagePartKind::Layer(Some(self.reader.finish()));
        result.evidence.push(image_evidence(self.path, layer));
        result
    }

    fn evidence_from_symlink(self: Box<Self>, target: &[u8]) -> Vec<Evidence> {
        let target = String::from_utf8_lossy(target).into_owned();
        vec![image_evidence(self.path, ImagePartKind::Link(target))]
    }
}

/// A piece of the content of a layer.
#[derive(Clone, Copy)]
pub(crate) enum Piece<'p> {
    Borrowed(&'p [u8]),
    Shared(&'p Bytes),
}

impl<'p> Piece<'p> {
    pub(crate) fn as_slice(self) -> &'p [u8] {
        match self {
            Self::Borrowed(bytes) => bytes,
            Self::Shared(bytes) => bytes,
        }
    }

    fn keep(self) -> Bytes {
        match self {
            Self::Borrowed(bytes) => Bytes::copy_from_slice(bytes),
            Self::Shared(bytes) => bytes.clone(),
        }
    }
}

/// Receives the content of a layer and unpacks it. A small layer is buffered and unpacked in `finish`. A larger one is
/// streamed to a thread of its own.
pub(crate) struct LayerReader {
    limits: Limits,
    size: u64,
    threads: usize,
    buffered: Vec<u8>,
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
        Self { limits, size: input.size, threads: 1, buffered: Vec::new(), queue: None, layer }
    }

    pub(crate) fn use_threads(&mut self, threads: usize) {
        self.threads = threads;
    }

    /// Whether the layer is skipped because the budget was used up. In that case, `new` has already set its result.
    fn is_refused(&self) -> bool {
        self.queue.is_none() && self.layer.0.get().is_some()
    }

    pub(crate) fn update(&mut self, piece: Piece<'_>) {
        let bytes = piece.as_slice();
        if self.is_refused() {
            return;
        }
        if self.queue.is_none() && self.buffered.len().saturating_add(bytes.len()) > CHUNK_BYTES {
            self.start_thread();
        }
        match &self.queue {
            // Sending only fails if the thread has died, and then its `ResultGuard` sets the result.
            Some(queue) => drop(queue.send(piece.keep())),
            None => self.buffered.extend_from_slice(bytes),
        }
    }

    /// Starts the thread that unpacks the layer. If the archive is verified with one thread, the queue has no capacity,
    /// so the two threads take turns.
    fn start_thread(&mut self) {
        let is_parallel = self.threads > 1;
        let queued_chunks = if is_parallel { (WAITING_BYTES / CHUNK_BYTES).div_euclid(self.threads) } else { 0 };
        let (sender, receiver) = sync_channel(queued_chunks);
        let slot = is_parallel.then(|| ThreadSlot::take(self.threads));
        let gzip_threads = if self.size > LARGE_BYTES { self.threads } else { 1 };

        let limits = self.limits.clone();
        let guard = ResultGuard(Arc::clone(&self.layer));
        let work = move || {
            guard.set_result(unpack(receiver, &limits, gzip_threads));
            drop(slot);
        };
        // If the thread cannot be started, the guard is dropped and marks the layer as unreadable.
        let _ = std::thread::Builder::new().name("layer".to_owned()).spawn(work);

        let _ = sender.send(std::mem::take(&mut self.buffered).into());
        self.queue = Some(sender);
    }

    pub(crate) fn finish(mut self) -> Arc<UnpackedLayer> {
        if self.queue.is_none() && !self.is_refused() {
            let _ = self.layer.0.set(unpack(queue_with(self.buffered), &self.limits, 1));
        }
        self.queue = None;
        if self.threads == 1 {
            self.layer.wait();
        }
        // The layer may still be unpacking, so its amount of work is not final. The budget must run out at the same
        // member whatever the number of threads is, so it gets a function with which it can wait for the final amount.
        let layer = Arc::clone(&self.layer);
        self.limits.budget().continue_in_background(move || _ = layer.wait());
        self.layer
    }
}

/// Returns a queue that yields `content` and then ends.
fn queue_with(content: Vec<u8>) -> Receiver<Bytes> {
    let (sender, receiver) = sync_channel(1);
    let _ = sender.send(content.into());
    receiver
}

/// Gives a layer a result even if its thread ends without one, so that nobody waits for ever.
struct ResultGuard(Arc<UnpackedLayer>);

impl ResultGuard {
    /// Sets the result of the layer, unless it already has one.
    fn set_result(&self, content: LayerContent) {
        let UnpackedLayer(result) = &*self.0;
        let _ = result.set(content);
    }
}

impl Drop for ResultGuard {
    fn drop(&mut self) {
        self.set_result(LayerContent::unread("it could not be read; please report this".to_owned()));
    }
}

/// A permit to run one unpacking thread. All archives in the process share the slots.
struct ThreadSlot;

static TAKEN_SLOTS: Mutex<usize> = Mutex::new(0);
static SLOT_FREED: Condvar = Condvar::new();

impl ThreadSlot {
    /// Waits until fewer than `slots` are taken. This cannot deadlock, because the threads that hold the slots can
    /// finish without the caller. Each unpacks either an earlier layer, which it has fully received, or a layer of
    /// another archive, which another thread feeds.
    fn take(slots: usize) -> Self {
        let taken = TAKEN_SLOTS.lock().unwrap_or_else(PoisonError::into_inner);
        let mut taken = SLOT_FREED.wait_while(taken, |taken| *taken >= slots).unwrap_or_else(PoisonError::into_inner);
        *taken = taken.saturating_add(1);
        Self
    }
}

impl Drop for ThreadSlot {
    fn drop(&mut self) {
        let mut taken = TAKEN_SLOTS.lock().unwrap_or_else(PoisonError::into_inner);
        *taken = taken.saturating_sub(1);
        SLOT_FREED.notify_one();
    }
}

/// The decompressed content, hashed while it is read.
struct HashingStream {
    layer: Box<dyn Layer>,
    sha256: Option<Sha256>,
    /// The latest zeros. They are hashed only when they end, so a bomb that reaches a limit first costs no hashing.
    unhashed_zeros: u64,
    meter: DecoderMeter,
    bytes: u64,
}

impl ChunkStream for HashingStream {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        let chunk = self.layer.take(CHUNK_BYTES)?;
        self.bytes = self.bytes.saturating_add(chunk.as_ref().map_or(0, |chunk| to_u64(chunk.bytes.len())));
        if let (Some(chunk), Some(sha256)) = (&chunk, &mut self.sha256) {
            if leading_zeros(&chunk.bytes) == chunk.bytes.len() {
                self.unhashed_zeros = self.unhashed_zeros.saturating_add(to_u64(chunk.bytes.len()));
            } else {
                for piece in zeros(std::mem::take(&mut self.unhashed_zeros)) {
                    sha256.update(&piece);
                }
                sha256.update(&chunk.bytes);
            }
            // Hashing is charged separately, because a run of zeros is cheap to decode but takes the usual time to
            // hash.
            let bytes = to_u64(chunk.bytes.len());
            self.meter.add(bytes, bytes.div_ceil(HASHED_BYTES_PER_WORK), false).map_err(io::Error::other)?;
        }
        Ok(chunk.map(|chunk| chunk.bytes))
    }
}

/// Unpacks the layer that arrives through `queue`, and determines whether engines accept it.
fn unpack(queue: Receiver<Bytes>, limits: &Limits, threads: usize) -> LayerContent {
    if limits.nested_archives == 0 {
        return LayerContent::unread("raise --limit nested-archives=1".to_owned());
    }
    let mut members = LayerMembers::default();
    let (digest, reports) = match read(queue, limits, threads, &mut members) {
        Ok(read) => read,
        Err(error) => return LayerContent::unread(error.to_string()),
    };

    let mut findings = reports.iter().flat_map(|report| &report.findings);
    let first_error = findings.find(|finding| finding.severity == Severity::Error);
    let decoding_fault = first_error.map(|finding| {
        // Damage gets the code for broken images. Other findings, such as a limit that was reached, keep their code.
        let code = if finding.code.on_error == OnError::Fail { &code::IMAGE_LAYERS } else { finding.code };
        (code, finding.message.clone())
    });

    let formats: Vec<Format> = reports.iter().map(|report| report.format).collect();
    let compression = formats.iter().map(|format| format.as_str()).collect::<Vec<_>>().join(" around ");
    let (common_refusal, containerd_refusal) = match formats.as_slice() {
        [] | [Format::Gzip | Format::Zstd] => (None, None),
        [Format::Xz | Format::Bzip2] => {
            (None, Some(format!("only Docker can decode {compression}, containerd cannot")))
        }
        _ => (Some(format!("container engines cannot decode {compression}")), None),
    };

    let damage = common_refusal.or(members.damage.take());
    let fault = decoding_fault.or(damage.map(|message| (&code::IMAGE_LAYERS, message)));
    LayerContent {
        digest,
        fault,
        containerd_refusal,
        names: members.take_names(),
        docker_refusal: members.docker_refusal,
    }
}

/// Decompresses a layer and walks its tar. Returns the digest of the tar and a report for each compression format.
fn read(
    queue: Receiver<Bytes>,
    limits: &Limits,
    threads: usize,
    members: &mut LayerMembers,
) -> io::Result<(TarDigest, Vec<LayerReport>)> {
    let source = Box::new(BufferedSource::new(queue));
    let options = LayerOptions { threads, ..LayerOptions::within(limits) };
    let stack = match open_in_parallel(source, &options, &mut KnownSecrets::default())? {
        Unwrapped::Readable(stack) => stack,
        Unwrapped::Unreadable(layers) => return Ok((TarDigest::Unknown, layers)),
    };
    let sha256 = (!stack.formats.is_empty()).then(Sha256::new);
    let mut source = BufferedSource::new(HashingStream {
        layer: stack.layer,
        sha256,
        unhashed_zeros: 0,
        meter: limits.budget().meter(),
        bytes: 0,
    });

    // An empty layer consists of zeros, and has no members to walk.
    let is_empty = source.peek(TAR_BLOCK_BYTES)?.iter().take(TAR_BLOCK_BYTES).all(|byte| *byte == 0);
    if !is_empty {
        if let Some((_, message)) = detect_non_tar(&mut source)? {
            members.damage = Some(format!("it is not a tar archive; {message}"));
        } else {
            walk_tar(&mut source, WalkOptions { limits, depth: Depth::default(), salvage: false }, members)?;
        }
    }

    // The digest also covers whatever follows the end of the tar.
    while source.take(CHUNK_BYTES)?.is_some() {}
    let HashingStream { layer, sha256, unhashed_zeros, bytes, .. } = source.into_stream();
    members.finish(bytes);
    let reports = layer.close()?;
    let digest = match sha256 {
        _ if !is_complete(&reports) => TarDigest::Unknown,
        None => TarDigest::OfMember,
        Some(mut sha256) => {
            for piece in zeros(unhashed_zeros) {
                sha256.update(&piece);
            }
            TarDigest::Known(sha256.finish())
        }
    };
    Ok((digest, reports))
}

//! Reads a member that is an archive or is compressed, on a thread that pulls what the outer archive pushes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use veritar_archive::{ContentKind, ContentOrigin, FileName, Sink, Treatment, classify, treatment};
use veritar_core::code::{self, Severity};
use veritar_core::{ArchiveCondition, Area, KnownSecrets, escaped_short, to_u64};
use veritar_io::{BufferedSource, ConsumerThread};

use crate::archive::Archive;
use crate::error::Error;
use crate::options::ReadOptions;
use crate::reader::ArchiveReader;

/// The first bytes of a member show whether it is an archive.
pub(super) const START_BYTES: usize = 1024;

/// The memory that is charged for a hit, and the work for a member of an inner archive.
pub(super) const MEMBER_BYTES: u64 = 512;

/// All inner archives together may unpack to this much, and to [`INNER_RATIO`] times the size of the file.
pub(super) const INNER_ALLOWANCE: u64 = 4 << 30;
const INNER_RATIO: u64 = 1100;

const MAX_DESCRIBED_GAPS: usize = 5;

pub(super) const UNREADABLE: &str = "veritar cannot read its format";
pub(super) const TOO_LARGE: &str = "the inner archives are too large; read this one with --inside";

/// Whether a member can have others inside.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Packing {
    Plain,
    Packed(ContentKind),
    Unreadable,
}

impl Packing {
    pub(super) fn of(name: FileName<'_>, head: &[u8]) -> Self {
        let kind = classify(name, &head[..head.len().min(START_BYTES)], ContentOrigin::Member);
        match (kind, treatment(kind, name.promise(), ContentOrigin::Member)) {
            (ContentKind::File(_) | ContentKind::Script | ContentKind::PossibleLayer, _) => Self::Plain,
            // Zeros can be an empty tar, or the start of a damaged one.
            (_, Treatment::Check) | (ContentKind::Zeros, Treatment::Fail) => Self::Packed(kind),
            (_, Treatment::CannotCheck) | (ContentKind::Mangled, Treatment::Fail) => Self::Unreadable,
            _ => Self::Plain,
        }
    }
}

/// The members whose inside could not be read completely.
#[derive(Debug, Default)]
pub struct Gaps {
    described: Vec<String>,
    count: u64,
    /// Whether an inner archive was read to its end, but may lack members, such as a tar without its end marker.
    pub has_doubt: bool,
}

impl Gaps {
    pub(super) fn add(&mut self, path: &[u8], reason: &str) {
        self.merge(Self { described: vec![format!("{}: {reason}", escaped_short(path))], count: 1, has_doubt: false });
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.count += other.count;
        self.has_doubt |= other.has_doubt;
        self.described.extend(other.described);
        self.described.truncate(MAX_DESCRIBED_GAPS);
    }

    /// Names the first members, each with the reason, and counts the others.
    pub fn into_messages(mut self) -> Vec<String> {
        let further = self.count - to_u64(self.described.len());
        self.described.extend((further > 0).then(|| format!("{further} more of its members")));
        self.described
    }
}

/// The options, secrets and work limit that all inner archives of one file share.
pub(super) struct InnerArchives {
    pub(super) options: ReadOptions,
    secrets: KnownSecrets,
    unpacked_bytes: AtomicU64,
}

struct InnerResult<S> {
    /// It is absent if nothing that it has received can be trusted.
    sink: Option<S>,
    error: Option<String>,
    condition: ArchiveCondition,
}

impl<S> InnerResult<S> {
    fn failed(error: String) -> Self {
        Self { sink: None, error: Some(error), condition: ArchiveCondition::Unchecked }
    }
}

impl InnerArchives {
    pub(super) fn new(options: &ReadOptions, secrets: KnownSecrets) -> Arc<Self> {
        Arc::new(Self { options: options.clone(), secrets, unpacked_bytes: AtomicU64::new(0) })
    }

    /// Counts work in an inner archive. Returns false if there has been too much.
    pub(super) fn charge(&self, bytes: u64) -> bool {
        let allowed = self.options.progress.read_bytes().saturating_mul(INNER_RATIO).saturating_add(INNER_ALLOWANCE);
        self.unpacked_bytes.fetch_add(bytes, Ordering::Relaxed) <= allowed
    }

    /// Starts to read the member at `path`, which is in `depth` inner archives. `new_sink` learns whether the content
    /// is a single file. The error is the reason for a gap.
    pub(super) fn start<S: Sink + Send + 'static>(
        self: &Arc<Self>,
        path: &[u8],
        depth: u64,
        new_sink: impl FnOnce(bool) -> S + Send + 'static,
    ) -> Result<InnerReading<S>, String> {
        if depth >= self.options.limits.nested_archives {
            return Err("it is nested too deeply; raise --limit nested-archives=N".to_owned());
        }
        let (shared, path) = (Arc::clone(self), path.to_vec());
        let thread = ConsumerThread::spawn("inner-archive", move |chunks| {
            let promise = FileName::new(&path).inside_layers().promise();
            let archive = Archive::inside("", &path, Box::new(BufferedSource::new(chunks))).promising(promise);
            shared.read(archive, new_sink).unwrap_or_else(|error| InnerResult::failed(error.to_string()))
        });
        thread.map(InnerReading).map_err(|error| error.to_string())
    }

    fn read<S: Sink>(&self, archive: Archive, new_sink: impl FnOnce(bool) -> S) -> Result<InnerResult<S>, Error> {
        let mut options =
            ReadOptions { threads: 1, progress: Default::default(), salvage: false, ..self.options.clone() };
        // A signature is only required of the outermost archive.
        options.trust.certificates = Default::default();
        let reader = ArchiveReader::open_to_restore(archive, &options, &mut self.secrets.clone(), None)?;
        let sink = new_sink(reader.is_single_file() || reader.has_unknown_content());

        let (outcome, sink) = reader.walk(sink)?.settle().into_parts();
        if outcome.is_stopped() {
            return Ok(InnerResult::failed(TOO_LARGE.to_owned()));
        }
        // Nothing is hidden in intact layers around nothing.
        let harmless = [&code::SOURCE_EMPTY, &code::TAR_NO_MEMBERS];
        let mut errors = outcome
            .all_findings()
            .filter(|finding| finding.severity == Severity::Error && !harmless.contains(&finding.code));
        let error = errors.find(|error| !outcome.is_complete() || Area::of(error.code) != Area::Source);
        Ok(InnerResult { sink, error: error.map(|error| error.message.clone()), condition: outcome.condition() })
    }
}

pub(super) struct InnerReading<S>(ConsumerThread<InnerResult<S>>);

impl<S: Send + 'static> InnerReading<S> {
    pub(super) fn send(&self, bytes: Bytes) {
        self.0.send(bytes);
    }

    /// Returns the sink, and adds any error to the `gaps`.
    pub(super) fn finish(self, path: &[u8], gaps: &mut Gaps) -> Option<S> {
        let InnerResult { sink, error, condition } =
            self.0.finish().unwrap_or_else(|error| InnerResult::failed(error.to_string()));
        gaps.has_doubt |= condition == ArchiveCondition::PossiblyDamaged;
        if let Some(error) = error {
            gaps.add(path, &error);
        }
        sink
    }
}

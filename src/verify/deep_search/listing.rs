//! Collects the members of inner archives for `veritar list --nested`.

use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use veritar_archive::{FileName, MemberAction, Sink};
use veritar_core::{Entry, EntryKind, KnownSecrets, OtherTimes, clipped_path, normalized, to_u64};
use veritar_io::{Chunk, Spool, zeros};

use super::inner::{Gaps, InnerArchives, InnerReading, MEMBER_BYTES, Packing, START_BYTES, UNREADABLE};
use crate::digest::{DigestHasher, LegacyAlgorithms, LegacyMemberHasher};
use crate::member_list::SpooledMembers;
use crate::options::ReadOptions;

/// Takes the content of one file after another, and returns the members of those that are archives.
pub struct InnerListing {
    shared: Arc<InnerArchives>,
    legacy: LegacyAlgorithms,
    depth: u64,
    /// The spool of the archive around the files, if that is an inner one.
    spool: Option<Spool>,
    /// Whether the files are the decoded content of their paths.
    is_decoded: bool,
    path: Vec<u8>,
    state: State,
    /// The files that could not be listed completely.
    pub gaps: Gaps,
}

enum State {
    Idle,
    AwaitingHead(Vec<u8>),
    Reading(InnerReading<Collector>),
}

impl InnerListing {
    /// Prepares for the files of the outermost archive. Members get the digests of `options` and of `legacy`.
    pub fn new(options: &ReadOptions, legacy: LegacyAlgorithms, secrets: KnownSecrets) -> Self {
        Self::sharing(InnerArchives::new(options, secrets), legacy)
    }

    fn sharing(shared: Arc<InnerArchives>, legacy: LegacyAlgorithms) -> Self {
        let (path, state, gaps) = (Vec::new(), State::Idle, Gaps::default());
        Self { shared, legacy, depth: 0, spool: None, is_decoded: false, path, state, gaps }
    }

    /// Begins a file.
    pub fn begin(&mut self, path: &[u8]) {
        clipped_path(path).clone_into(&mut self.path);
        self.state = State::AwaitingHead(Vec::new());
    }

    /// Adds content to the file that has begun, if there is one.
    pub fn data(&mut self, bytes: &Bytes) {
        match &mut self.state {
            State::Idle => {}
            State::Reading(_) if bytes.is_empty() => {}
            State::Reading(reading) => reading.send(bytes.clone()),
            State::AwaitingHead(head) => {
                let taken = bytes.len().min(START_BYTES - head.len());
                head.extend_from_slice(&bytes[..taken]);
                if head.len() == START_BYTES {
                    self.open();
                    self.data(&bytes.slice(taken..));
                }
            }
        }
    }

    /// Adds a hole.
    pub fn hole(&mut self, bytes: u64) {
        let mut pieces = zeros(bytes);
        while !matches!(self.state, State::Idle)
            && let Some(piece) = pieces.next()
        {
            self.data(&piece);
        }
    }

    /// Ends the file, and returns its members with paths such as `inner.tar!file`.
    pub fn end(&mut self) -> Option<SpooledMembers> {
        self.open();
        let State::Reading(reading) = std::mem::replace(&mut self.state, State::Idle) else { return None };
        let collector = reading.finish(&self.path, &mut self.gaps)?;
        self.gaps.merge(collector.inner.gaps);
        Some(collector.members)
    }

    fn open(&mut self) {
        let State::AwaitingHead(head) = &mut self.state else { return };
        let head = std::mem::take(head);
        self.state = State::Idle;
        let name = FileName::new(&self.path);
        let started = match Packing::of(if self.is_decoded { name.inside_layers() } else { name }, &head) {
            Packing::Plain => return,
            Packing::Unreadable => Err(UNREADABLE.to_owned()),
            Packing::Packed(_) => {
                let mut collector = self.collector();
                self.shared.start(&self.path, self.depth, move |is_single_file| {
                    collector.inner.is_decoded = is_single_file;
                    collector
                })
            }
        };
        match started {
            Ok(reading) => {
                reading.send(head.into());
                self.state = State::Reading(reading);
            }
            Err(reason) => self.gaps.add(&self.path, &reason),
        }
    }

    fn collector(&self) -> Collector {
        let spool = self.spool.clone().unwrap_or_default();
        let inner = Self::sharing(Arc::clone(&self.shared), self.legacy);
        Collector {
            archive: self.path.clone(),
            members: SpooledMembers::new(spool.clone()),
            inner: Box::new(Self { depth: self.depth + 1, spool: Some(spool), ..inner }),
            times: OtherTimes::default(),
            bytes: None,
            hasher: None,
            legacy: LegacyMemberHasher::new(self.legacy),
        }
    }
}

/// The sink of one inner archive.
struct Collector {
    archive: Vec<u8>,
    members: SpooledMembers,
    inner: Box<InnerListing>,
    times: OtherTimes,
    /// The size so far, if the current member is listed.
    bytes: Option<u64>,
    hasher: Option<DigestHasher>,
    legacy: LegacyMemberHasher,
}

impl Collector {
    fn full_path(&self, path: &[u8]) -> Vec<u8> {
        [&self.archive[..], &normalized(path)].join(&b'!')
    }
}

impl Sink for Collector {
    fn other_times(&mut self, times: OtherTimes) {
        self.times = times;
    }

    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        let times = std::mem::take(&mut self.times);
        let path = self.full_path(entry.path);
        if !self.inner.shared.charge(MEMBER_BYTES + to_u64(path.len())) {
            return MemberAction::Stop;
        }
        // Decoded content is no member, but it may be in a format that hides some.
        if self.inner.is_decoded {
            self.inner.begin(&self.archive);
            return MemberAction::Read;
        }
        if normalized(entry.path).is_empty() {
            return MemberAction::Read;
        }

        let link = if entry.kind == EntryKind::Hardlink { self.full_path(entry.link) } else { entry.link.to_vec() };
        self.members.begin(&Entry { path: &path, link: &link, ..entry.clone() }, times);
        self.bytes = Some(0);
        if entry.kind.is_file() {
            self.hasher = Some(DigestHasher::new(self.inner.shared.options.hashes));
            self.legacy.begin(0);
            self.inner.begin(&path);
        }
        MemberAction::Read
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        let size = to_u64(chunk.bytes.len());
        if !self.inner.shared.charge(size) {
            return ControlFlow::Break(());
        }
        self.bytes = self.bytes.map(|bytes| bytes + size);
        if let Some(hasher) = &mut self.hasher {
            hasher.update(&chunk.bytes);
        }
        self.legacy.data(&chunk.bytes);
        self.inner.data(&chunk.bytes);
        ControlFlow::Continue(())
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        if self.skip_hole() {
            self.inner.hole(bytes);
            return ControlFlow::Continue(());
        }
        zeros(bytes).try_for_each(|bytes| self.data(&Chunk { offset: 0, bytes }))
    }

    fn skip_hole(&mut self) -> bool {
        !self.inner.shared.options.hashes.any() && !self.inner.legacy.any()
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        self.legacy.end(is_complete);
        let digests = self.hasher.take().filter(|_| is_complete).map(|hasher| hasher.finish());
        if let Some(bytes) = self.bytes.take() {
            self.members.end(bytes, digests.unwrap_or_default(), &self.legacy.take(0));
        }
        if let Some(deeper) = self.inner.end() {
            self.members.append(deeper);
        }
        ControlFlow::Continue(())
    }
}

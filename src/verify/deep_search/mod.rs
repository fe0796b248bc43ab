//! Searches the members of an archive by their content or digest, and in inner archives.

mod cells;
mod digests;
mod document;
mod inner;
mod lines;
mod listing;
mod query;
mod text;

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use veritar_archive::{ContentKind, FileName, MemberAction, Sink};
use veritar_core::{Charset, Entry, EntryKind, KnownSecrets, base_name, clipped_path, known_size, normalized, to_u64};
use veritar_history::{SharedDirectory, TopDirectory, stable_path};
use veritar_io::{Chunk, zeros};

use crate::compare::members::ComparedMember;
use crate::digest::{DigestHasher, Digests, HashAlgorithms, LegacyAlgorithms, LegacyMemberHasher};
use crate::options::ReadOptions;
use document::PartSearch;
use inner::{Gaps, INNER_ALLOWANCE, InnerArchives, InnerReading, MEMBER_BYTES, Packing, START_BYTES, UNREADABLE};
use text::TextSearch;

pub use digests::{WantedDigest, WantedDigests};
pub use lines::MatchingLine;
pub use listing::InnerListing;
pub use query::{MemberBounds, Query};

/// Hashing is slower than searching. A member up to this size is held, and hashed only if its content matches.
const MAX_HELD_BYTES: usize = 4 << 20;

/// A member that matches. In an inner archive, its path follows that of the archive and `!`.
#[derive(Debug)]
pub struct Hit {
    /// The member. A large one that was found by its content has no digest.
    pub member: ComparedMember<'static>,
    /// The line by which it was found.
    pub line: Option<MatchingLine>,
    /// Whether it is inside another member.
    pub is_nested: bool,
    /// Its path without the dates in the names and the top directories of inner archives, if it is in one.
    pub undated_path: Option<Vec<u8>>,
}

/// The matches of a search, and the members that it has left out.
#[derive(Debug, Default)]
pub struct DeepResults {
    /// The members that match.
    pub hits: Vec<Hit>,
    /// The memory that all hits need. If it exceeds the limit `compared-bytes`, some are missing.
    pub bytes: u64,
    /// The modification time of the newest member.
    pub newest: Option<i64>,
    /// The number of inner archives and compressed members that the query did not ask to open.
    pub unopened: u64,
    /// The number of documents whose text cannot be searched, such as PDF files.
    pub unsearchable: u64,
    /// The paths of the hits that a later member without a match replaces.
    pub replaced: BTreeSet<Vec<u8>>,
    /// The first match in the text, if the searched archive is a document.
    document_line: Option<MatchingLine>,
    /// The members that could not be searched completely.
    pub gaps: Gaps,
    /// Whether an inner archive is incremental, so that it only lists some of its files.
    pub has_inner_increment: bool,
    /// Whether the archive has the encrypted log of a swarm, in which no text can be found.
    pub has_raft_log: bool,
    /// The directory with all files.
    pub shared: SharedDirectory,
}

struct Shared {
    query: Arc<Query>,
    charset: Option<Charset>,
    inner: Arc<InnerArchives>,
}

/// The sink of a search.
pub struct DeepSearch {
    shared: Arc<Shared>,
    /// The path of the member that is being searched. It is empty for the outermost archive.
    outer_path: Vec<u8>,
    depth: u64,
    /// Whether the only member is the decompressed content of `outer_path`, and whether that name matches.
    is_single_file: bool,
    does_outer_name_match: bool,
    /// Whether `outer_path` is an office document. Its XML parts are then searched as its own text.
    is_document: bool,
    part: Option<Box<PartSearch>>,
    dates: cells::CellDates,
    current: Option<Current>,
    /// The start of the current member.
    held: Vec<u8>,
    /// The position of each hit by its path, for hard links.
    positions: std::collections::HashMap<Vec<u8>, usize>,
    results: DeepResults,
}

struct Current {
    member: ComparedMember<'static>,
    does_name_match: bool,
    bytes: u64,
    text: TextSearch,
    hasher: Option<Box<DigestHasher>>,
    legacy: Option<LegacyMemberHasher>,
    is_classified: bool,
    inner: Option<InnerReading<DeepSearch>>,
}

impl DeepSearch {
    /// Creates the sink for one archive. `secrets` open its inner archives, and `charset` decodes names and text.
    pub fn new(query: Arc<Query>, charset: Option<Charset>, options: &ReadOptions, secrets: KnownSecrets) -> Self {
        Self::sharing(Arc::new(Shared { query, charset, inner: InnerArchives::new(options, secrets) }))
    }

    fn sharing(shared: Arc<Shared>) -> Self {
        Self {
            shared,
            outer_path: Vec::new(),
            depth: 0,
            is_single_file: false,
            does_outer_name_match: false,
            is_document: false,
            part: None,
            dates: Default::default(),
            current: None,
            held: Vec::new(),
            positions: Default::default(),
            results: DeepResults::default(),
        }
    }

    /// Returns the results.
    pub fn finish(mut self) -> DeepResults {
        if self.is_document && self.results.document_line.is_none() {
            self.results.document_line = self.dates.finish();
        }
        self.results
    }

    fn full_path(&self, path: &[u8]) -> Vec<u8> {
        match self.depth {
            0 => path.to_vec(),
            _ if self.is_single_file => self.outer_path.clone(),
            _ => [&self.outer_path, clipped_path(path)].join(&b'!'),
        }
    }

    fn does_name_match(&self, path: &[u8]) -> bool {
        let Shared { query, charset, .. } = &*self.shared;
        let decoded = charset.and_then(|charset| charset.decode(path));
        let matches = query.name.matches(path) || decoded.is_some_and(|path| query.name.matches(path.as_bytes()));
        let matches = matches || (self.depth > 0 && query.name.matches_through_archives(&self.full_path(path)));
        if self.is_single_file { query.needs_content() && (self.does_outer_name_match || matches) } else { matches }
    }

    /// Counts work in an inner archive, and breaks if there has been too much.
    fn charge(&self, bytes: u64) -> ControlFlow<()> {
        if self.depth == 0 || self.shared.inner.charge(bytes) {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    }

    fn add_hit(&mut self, hit: Hit) {
        self.results.bytes += MEMBER_BYTES + to_u64(2 * hit.member.path.len() + hit.member.target.len());
        if self.results.bytes <= self.shared.inner.options.limits.compared_bytes {
            self.results.replaced.remove(&*hit.member.path);
            self.positions.insert(hit.member.path.to_vec(), self.results.hits.len());
            self.results.hits.push(hit);
        }
    }

    /// Adds a member without content. A hard link matches if its target has.
    fn add_other(&mut self, mut member: ComparedMember<'static>) {
        let mut line = None;
        if self.shared.query.needs_content() {
            if member.kind != EntryKind::Hardlink {
                return;
            }
            let position = self.positions.get(&self.full_path(&normalized(&member.target)));
            let Some(target) = position.and_then(|position| self.results.hits.get(*position)) else { return };
            (line, member) = (target.line.clone(), ComparedMember { path: member.path, ..target.member.clone() });
        }
        self.add_hit(Hit { member, line, is_nested: self.depth > 0, undated_path: None });
    }

    /// Starts to search the inside of the current member, if its start shows that it has one.
    fn open_inner(&mut self, current: &mut Current) {
        current.is_classified = true;
        let path = &*current.member.path;
        let head = &self.held[..self.held.len().min(START_BYTES)];
        let name = FileName::new(path);
        let packing = Packing::of(if self.is_single_file { name.inside_layers() } else { name }, head);
        // Documents and packages are zip files too. Their members are only of interest for their text.
        let wants_text = self.shared.query.content.is_some();
        if packing == Packing::Plain && !(wants_text && document::is_zip(head)) {
            return;
        }
        let is_document =
            wants_text && packing != Packing::Packed(ContentKind::Tar) && document::is_document(path, head);
        if is_document && !current.does_name_match {
            return;
        }
        let query = &self.shared.query;
        if !query.is_nested && self.depth == 0 && !query.name.leads_into(path) {
            self.results.unopened += u64::from(!query.name.names_inner_archive());
        } else if packing == Packing::Unreadable {
            self.results.gaps.add(path, UNREADABLE);
        } else {
            let search = Self {
                outer_path: path.to_vec(),
                depth: self.depth + 1,
                does_outer_name_match: current.does_name_match,
                ..Self::sharing(Arc::clone(&self.shared))
            };
            let new_sink = move |is_single_file: bool| Self {
                is_single_file,
                is_document: is_document && !is_single_file,
                ..search
            };
            match self.shared.inner.start(path, self.depth, new_sink) {
                Ok(inner) => current.inner.insert(inner).send(Bytes::copy_from_slice(&self.held)),
                Err(reason) => self.results.gaps.add(path, &reason),
            }
        }
    }

    fn add_inner(&mut self, mut inner: DeepResults, outer: &ComparedMember<'static>) {
        // Decompressed content has no metadata of its own.
        for hit in inner.hits.iter_mut().filter(|hit| hit.member.path == outer.path) {
            hit.member = ComparedMember { size: hit.member.size, sha256: hit.member.sha256, ..outer.clone() };
        }
        if inner.bytes > self.shared.inner.options.limits.compared_bytes {
            self.results.bytes += inner.bytes;
        }
        let top = TopDirectory::of_series(inner.shared.path().as_slice());
        let own_start = if self.depth == 0 || self.is_single_file { 0 } else { self.outer_path.len() + 1 };
        let (directory, name) = outer.path.split_at(own_start.max(outer.path.len() - base_name(&outer.path).len()));
        for mut hit in inner.hits {
            let inside = hit.undated_path.as_deref().unwrap_or(&hit.member.path).get(outer.path.len() + 1..);
            hit.undated_path =
                inside.map(|inside| [directory, stable_path(name).as_bytes(), b"!", &top.stable_path(inside)].concat());
            self.add_hit(hit);
        }
        self.results.replaced.append(&mut inner.replaced);
        self.results.has_inner_increment |= inner.has_inner_increment;
        self.results.has_raft_log |= inner.has_raft_log;
        self.results.unsearchable += inner.unsearchable;
        self.results.gaps.merge(inner.gaps);
    }

    fn conclude(&self, current: Current, line: Option<MatchingLine>, is_complete: bool) -> Option<Hit> {
        let Current { member, bytes, hasher, legacy, .. } = current;
        let query = &self.shared.query;
        let hash_held = || {
            let mut hasher = DigestHasher::new(HashAlgorithms::SHA256);
            hasher.update(&self.held);
            hasher.finish()
        };
        let digests =
            hasher.map(|hasher| hasher.finish()).or_else(|| (to_u64(self.held.len()) == bytes).then(hash_held));
        let digests = match digests {
            Some(digests) if is_complete => digests,
            _ => Digests::default(),
        };
        let legacy = legacy
            .map(|mut legacy| {
                legacy.end(is_complete);
                legacy.take(0)
            })
            .unwrap_or_default();
        let is_wanted = query.digest.as_ref().is_none_or(|wanted| {
            digests.sha256.is_some_and(|sha256| wanted.has_sha256(&sha256)) || wanted.has_any(&legacy)
        });
        let member =
            ComparedMember { sha256: digests.sha256, size: known_size(member.size).unwrap_or(bytes), ..member };
        is_wanted.then_some(Hit { member, line, is_nested: self.depth > 0, undated_path: None })
    }
}

impl Sink for DeepSearch {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        self.results.newest = self.results.newest.max(Some(entry.mtime.seconds));
        self.results.shared.add(entry);
        self.results.has_inner_increment |=
            self.depth > 0 && entry.kind == EntryKind::Directory && entry.stored_size > 0;
        let skipped_bytes = if entry.kind.is_file() { 0 } else { entry.stored_size.min(INNER_ALLOWANCE) };
        if self.charge(MEMBER_BYTES + skipped_bytes).is_break() {
            return MemberAction::Stop;
        }
        let path = normalized(entry.path);
        self.results.has_raft_log |= veritar_core::parent_path(&path).ends_with(b"raft/wal-v3-encrypted");
        if self.is_document && document::is_markup(&path) {
            self.part = self.results.document_line.is_none().then(|| Box::new(PartSearch::of_part(&path)));
            return MemberAction::Read;
        }
        // Decompressed content has no metadata of its own, so that of its compressed member counts.
        let bounds = &self.shared.query.bounds;
        let is_in_bounds =
            !bounds.is_set() || if self.is_single_file { self.does_outer_name_match } else { bounds.admit(entry) };
        let does_name_match = match self.is_document {
            true => !document::is_structure(&path),
            false => is_in_bounds && self.does_name_match(&path),
        };
        let member = ComparedMember { path: self.full_path(&path).into(), ..ComparedMember::of(entry, None) };
        if self.positions.contains_key(&*member.path) {
            self.results.replaced.insert(member.path.to_vec());
        }
        if !entry.kind.is_file() {
            if does_name_match {
                self.add_other(member);
            }
            return MemberAction::Skip;
        }

        let query = &self.shared.query;
        let is_hashed = does_name_match && (query.digest.is_some() || query.content.is_none());
        let algorithms = match &query.digest {
            Some(wanted) if is_hashed => wanted.legacy_algorithms(),
            _ => LegacyAlgorithms::default(),
        };
        let mut legacy = algorithms.any().then(|| LegacyMemberHasher::new(algorithms));
        if let Some(legacy) = &mut legacy {
            legacy.begin(0);
        }
        let hasher = is_hashed.then(|| Box::new(DigestHasher::new(HashAlgorithms::SHA256)));
        self.part = (does_name_match && document::is_loose_part(&path)).then(Box::default);
        self.held.clear();
        self.current = Some(Current {
            member,
            does_name_match,
            bytes: 0,
            text: TextSearch::new(self.shared.charset),
            hasher,
            legacy,
            is_classified: false,
            inner: None,
        });
        MemberAction::Read
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        let bytes = &chunk.bytes;
        self.charge(to_u64(bytes.len()))?;
        if let (Some(part), Some(expression)) = (&mut self.part, &self.shared.query.content) {
            part.update(expression, bytes);
        }
        let Some(mut current) = self.current.take() else { return ControlFlow::Continue(()) };
        current.bytes += to_u64(bytes.len());
        if let Some(hasher) = &mut current.hasher {
            hasher.update(bytes);
        }
        if let Some(legacy) = &mut current.legacy {
            legacy.data(bytes);
        }
        let expression = if current.does_name_match { self.shared.query.content.as_ref() } else { None };
        if let Some(expression) = expression {
            current.text.update(expression, bytes);
        }

        let may_be_hashed =
            expression.is_some() && known_size(current.member.size).is_none_or(|size| size <= to_u64(MAX_HELD_BYTES));
        let kept =
            bytes.len().min(if may_be_hashed { MAX_HELD_BYTES } else { START_BYTES }.saturating_sub(self.held.len()));
        self.held.extend_from_slice(&bytes[..kept]);
        let mut unsent = 0;
        if !current.is_classified && self.held.len() >= START_BYTES {
            self.open_inner(&mut current);
            unsent = kept;
        }
        if let Some(inner) = current.inner.as_ref()
            && unsent < bytes.len()
        {
            inner.send(bytes.slice(unsent..));
        }
        self.current = Some(current);
        ControlFlow::Continue(())
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        // Unless the zeros are hashed or unpacked, more of them cannot change the result.
        let Some(current) = &mut self.current else { return ControlFlow::Continue(()) };
        let needs_all = current.hasher.is_some()
            || current.inner.is_some()
            || self.shared.query.opens_inner_archives() && !current.is_classified;
        let passed = if needs_all { bytes } else { bytes.min(to_u64(lines::OVERLAP_BYTES)) };
        current.bytes = current.bytes.saturating_add(bytes - passed);
        zeros(passed).try_for_each(|bytes| self.data(&Chunk { offset: 0, bytes }))
    }

    fn skip_hole(&mut self) -> bool {
        self.current.as_ref().is_none_or(|current| {
            let needs_content = current.does_name_match && self.shared.query.needs_content();
            current.inner.is_none() && !needs_content
        })
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        let in_part = self.part.take().zip(self.shared.query.content.as_ref()).and_then(|(mut part, expression)| {
            self.dates.add_part(part.take_dates());
            self.results.unsearchable = self.results.unsearchable.max(part.is_unreadable().into());
            part.finish(expression)
        });
        let Some(mut current) = self.current.take() else {
            self.results.document_line = self.results.document_line.take().or(in_part);
            return ControlFlow::Continue(());
        };
        if !current.is_classified {
            self.open_inner(&mut current);
        }
        // The text in an inner archive belongs to its members.
        let line = match current.inner.take() {
            Some(inner) => {
                let search = inner.finish(&current.member.path, &mut self.results.gaps);
                let mut results = search.map(Self::finish).unwrap_or_default();
                let line = results.document_line.take();
                self.add_inner(results, &current.member);
                line
            }
            None => {
                self.shared.query.content.as_ref().and_then(|wanted| std::mem::take(&mut current.text).finish(wanted))
            }
        };
        let line = line.or(in_part);
        if !current.does_name_match {
            return ControlFlow::Continue(());
        }
        if line.is_none() && self.shared.query.content.is_some() {
            let is_encrypted = current.member.path.ends_with(b"encrypted-package");
            self.results.unsearchable += u64::from(is_encrypted || document::is_unsearchable(&self.held));
        } else if let Some(hit) = self.conclude(current, line, is_complete) {
            self.add_hit(hit);
        }
        ControlFlow::Continue(())
    }
}

//! Searches a pack for the objects that references name.
//!
//! A pack has no names: the name of an object is the digest of its content, which is compressed, and may be stored as a delta to an
//! earlier object. So the latest objects are kept. Git writes those that references name first, and then all commits. The search ends with the
//! last of them.

use std::collections::{HashMap, HashSet, VecDeque};

use flate2::{Decompress, FlushDecompress, Status};
use veritar_core::{ChecksumAlgorithm, to_u64, to_usize};

use super::encoding::{ObjectHeader, ObjectKind, apply_delta, read_number};
use super::header::Tip;
use crate::checksums::{ChecksumAlgorithms, ChecksumHasher};

/// Bytes of objects that are kept, once for commits and tag objects, and once for files and directories.
const MAX_KEPT_BYTES: usize = 32 << 20;
/// Larger objects are not kept.
const MAX_OBJECT_BYTES: u64 = 1 << 20;
/// The search ends where the objects become this many times larger than the pack, after the first megabytes. An archive can have thousands of
/// small bundles.
const MAX_RATIO: u64 = 100;
const RATIO_AFTER_BYTES: u64 = 16 << 20;
/// Commits whose parents are searched, at about 20 bytes each. Linux has 1.4 million.
const MAX_COMMITS: usize = 2 << 20;
/// The header of an object has two numbers of up to ten bytes, or a number and a name.
const MAX_HEADER_BYTES: usize = 48;

/// The result of a search.
pub(super) enum Searched {
    /// All objects were found, or a limit ended the search.
    Complete,
    /// Objects are missing; the first in the header is given.
    Missing {
        count: usize,
        name: Vec<u8>,
        /// Where its reference is in the bundle.
        offset: u64,
        /// Whether none of them can be a file or directory whose name could not be computed.
        is_certain: bool,
    },
    /// Commits are missing that others have as parents.
    MissingParents,
}

/// Reads objects until all names are found.
pub(super) struct ObjectSearch {
    format: ChecksumAlgorithm,
    wanted: HashMap<Vec<u8>, Tip>,
    /// `None` if the pack need not have all parents, or not all commits are known.
    history: Option<History>,
    /// Objects that were not read yet.
    remaining: u32,
    /// Offset of the next byte in the pack.
    offset: u64,
    /// The incomplete header of an object.
    header: Vec<u8>,
    /// Where the current object begins.
    start: u64,
    object: Option<OpenObject>,
    inflate: Decompress,
    output: Vec<u8>,
    /// Size of all objects so far.
    object_bytes: u64,
    /// Commits and tag objects.
    commits: Bases,
    /// Files and directories.
    files: Bases,
    /// Whether the name of a commit or tag object may be unknown.
    misses_commits: bool,
    /// Whether the name of a file or directory is unknown.
    misses_files: bool,
    is_malformed: bool,
}

/// An object that is being read.
struct OpenObject {
    size: u64,
    read: u64,
    /// For whole objects.
    kind: &'static str,
    hasher: Option<ChecksumHasher>,
    /// For deltas: offset of the base.
    base: Option<u64>,
    /// The content, if it is needed.
    content: Option<Vec<u8>>,
}

/// The latest objects of some kinds, in the order of their offsets.
#[derive(Default)]
struct Bases {
    objects: VecDeque<KeptObject>,
    bytes: usize,
    /// Offset of the last object that was dropped.
    dropped_to: u64,
}

struct KeptObject {
    offset: u64,
    kind: &'static str,
    content: Vec<u8>,
}

/// Commits and tag objects. Eight bytes of a name are enough to tell them apart.
#[derive(Default)]
struct History {
    found: HashSet<u64>,
    /// Commits that those need.
    missing: HashSet<u64>,
}

impl History {
    fn add(&mut self, name: &[u8], content: &[u8]) {
        let name = name.first_chunk().copied().map(u64::from_be_bytes).unwrap_or_default();
        self.missing.remove(&name);
        self.found.insert(name);
        let mut lines = content.split(|byte| *byte == b'\n').take_while(|line| !line.is_empty()).peekable();
        while let Some(line) = lines.next() {
            // A tag object can also name a file.
            let tagged = line.strip_prefix(b"object ").filter(|_| lines.peek() == Some(&b"type commit".as_slice()));
            let needed = line.strip_prefix(b"parent ").or(tagged).and_then(|digits| digits.get(..16));
            let needed = needed.and_then(|digits| u64::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok());
            self.missing.extend(needed.filter(|needed| !self.found.contains(needed)));
        }
    }
}

impl Bases {
    fn get(&self, offset: u64) -> Option<&KeptObject> {
        let index = self.objects.binary_search_by_key(&offset, |object| object.offset).ok()?;
        self.objects.get(index)
    }

    /// Adds an object, and drops the oldest ones if there are too many.
    fn add(&mut self, object: KeptObject) {
        let size = |object: &KeptObject| object.content.len().saturating_add(size_of::<KeptObject>());
        self.bytes = self.bytes.saturating_add(size(&object));
        self.objects.push_back(object);
        while self.bytes > MAX_KEPT_BYTES
            && let Some(oldest) = self.objects.pop_front()
        {
            self.bytes = self.bytes.saturating_sub(size(&oldest));
            self.dropped_to = oldest.offset;
        }
    }
}

impl ObjectSearch {
    /// With `needs_parents`, the parents of all commits are searched, too.
    pub(super) fn new(format: ChecksumAlgorithm, wanted: HashMap<Vec<u8>, Tip>, needs_parents: bool) -> Self {
        Self {
            format,
            wanted,
            history: needs_parents.then(History::default),
            remaining: 0,
            offset: 0,
            header: Vec::new(),
            start: 0,
            object: None,
            inflate: Decompress::new(true),
            output: vec![0; 16 << 10],
            object_bytes: 0,
            commits: Bases::default(),
            files: Bases::default(),
            misses_commits: false,
            misses_files: false,
            is_malformed: false,
        }
    }

    /// Begins with the first object, at `offset` in the pack.
    pub(super) fn start(&mut self, offset: u64, objects: u32) {
        (self.offset, self.remaining) = (offset, objects);
    }

    fn is_ended(&self) -> bool {
        let misses_parents = self.history.as_ref().is_some_and(|history| !history.missing.is_empty());
        self.remaining == 0 || self.is_malformed || self.wanted.is_empty() && !misses_parents
    }

    /// Takes the next bytes of the pack.
    pub(super) fn update(&mut self, bytes: &[u8]) {
        let mut rest = bytes;
        while !self.is_ended()
            && let Some((first, later)) = rest.split_first()
        {
            let next = match self.object.take() {
                None => self.read_header(*first).map(|()| later),
                Some(object) => self.read_content(object, rest),
            };
            self.is_malformed = next.is_none();
            let next = next.unwrap_or_default();
            self.offset = self.offset.saturating_add(to_u64(rest.len().saturating_sub(next.len())));
            rest = next;
        }
        if self.is_ended() {
            (self.commits, self.files) = (Bases::default(), Bases::default());
        }
    }

    /// Adds a byte to the header of an object. `None` if the header is invalid.
    fn read_header(&mut self, byte: u8) -> Option<()> {
        if self.header.is_empty() {
            self.start = self.offset;
        }
        self.header.push(byte);
        if let Some(header) = ObjectHeader::parse(&self.header, self.format.digest_bytes()) {
            self.header.clear();
            self.object = Some(self.open(&header)?);
        }
        (self.header.len() < MAX_HEADER_BYTES).then_some(())
    }

    fn open(&mut self, header: &ObjectHeader) -> Option<OpenObject> {
        self.object_bytes = self.object_bytes.saturating_add(header.size);
        if self.object_bytes > self.offset.saturating_mul(MAX_RATIO).saturating_add(RATIO_AFTER_BYTES) {
            (self.misses_commits, self.remaining) = (true, 0);
        }
        self.inflate.reset(true);
        let is_small = header.size <= MAX_OBJECT_BYTES;
        let mut object = OpenObject { size: header.size, read: 0, kind: "", hasher: None, base: None, content: None };
        match header.kind {
            ObjectKind::Whole(kind) => {
                object.kind = kind;
                object.content = is_small.then(Vec::new);
                object.hasher = Some(self.hasher(kind, header.size));
                self.misses_commits |= !is_small && is_commit(kind);
            }
            ObjectKind::Delta { distance } => {
                let base = self.start.checked_sub(distance)?;
                object.base = Some(base);
                match self.base(base).map(|base| base.kind) {
                    Some(_) if is_small => object.content = Some(Vec::new()),
                    Some(kind) => self.miss(kind),
                    None if base <= self.commits.dropped_to => self.misses_commits = true,
                    None => self.misses_files = true,
                }
            }
            // The base is in an earlier bundle, and may be anything.
            ObjectKind::DeltaToName => self.misses_commits = true,
        }
        Some(object)
    }

    /// A hasher for the name of an object.
    fn hasher(&self, kind: &str, size: u64) -> ChecksumHasher {
        let mut hasher = ChecksumHasher::new(ChecksumAlgorithms::default().with(self.format));
        hasher.update(format!("{kind} {size}\0").as_bytes());
        hasher
    }

    fn base(&self, offset: u64) -> Option<&KeptObject> {
        self.commits.get(offset).or_else(|| self.files.get(offset))
    }

    /// Remembers that the name of an object is unknown.
    fn miss(&mut self, kind: &str) {
        if is_commit(kind) {
            self.misses_commits = true;
        } else {
            self.misses_files = true;
        }
    }

    /// Decompresses the current object. Returns the bytes after it, or `None` if it is invalid.
    fn read_content<'b>(&mut self, mut object: OpenObject, bytes: &'b [u8]) -> Option<&'b [u8]> {
        let mut rest = bytes;
        loop {
            let (in_before, out_before) = (self.inflate.total_in(), self.inflate.total_out());
            let status = self.inflate.decompress(rest, &mut self.output, FlushDecompress::None).ok()?;
            let read = to_usize(self.inflate.total_in().saturating_sub(in_before));
            let written = to_usize(self.inflate.total_out().saturating_sub(out_before));
            rest = rest.get(read..)?;
            object.add(self.output.get(..written)?)?;
            if status == Status::StreamEnd {
                self.close(object)?;
                return Some(rest);
            }
            if read == 0 && written == 0 {
                self.object = Some(object);
                return rest.is_empty().then_some(rest);
            }
        }
    }

    fn close(&mut self, object: OpenObject) -> Option<()> {
        self.remaining = self.remaining.saturating_sub(1);
        self.history.take_if(|history| self.misses_commits || history.found.len() >= MAX_COMMITS);
        if object.read != object.size {
            return None;
        }
        match (object.hasher, object.base, object.content) {
            (Some(hasher), _, content) => self.add(object.kind, &hasher.finish_one(), content),
            (None, Some(base), Some(delta)) => {
                let mut instructions = delta.iter().copied();
                let base_size = read_number(&mut instructions, 0)?;
                let size = read_number(&mut instructions, 0)?;
                self.object_bytes = self.object_bytes.saturating_add(size);
                let base = self.base(base).filter(|base| to_u64(base.content.len()) == base_size)?;
                let kind = base.kind;
                if size > MAX_OBJECT_BYTES {
                    self.miss(kind);
                    return Some(());
                }
                let content = apply_delta(&base.content, &mut instructions, to_usize(size))?;
                let mut hasher = self.hasher(kind, size);
                hasher.update(&content);
                self.add(kind, &hasher.finish_one(), Some(content));
            }
            _ => {}
        }
        Some(())
    }

    /// Adds the current object, and keeps its content as a base if it is small.
    fn add(&mut self, kind: &'static str, name: &[u8], content: Option<Vec<u8>>) {
        self.wanted.remove(name);
        let Some(content) = content else { return };
        if let Some(history) = self.history.as_mut().filter(|_| is_commit(kind)) {
            history.add(name, &content);
        }
        let bases = if is_commit(kind) { &mut self.commits } else { &mut self.files };
        bases.add(KeptObject { offset: self.start, kind, content });
    }

    /// The result for a pack at `pack_offset` in the bundle, whose checksum is right. The error is the offset of an invalid object.
    pub(super) fn finish(self, pack_offset: u64) -> Result<Searched, u64> {
        if self.is_malformed || !self.is_ended() {
            return Err(pack_offset.saturating_add(self.start));
        }
        let count = self.wanted.len();
        let is_certain = !self.misses_files || self.wanted.values().any(|tip| tip.is_branch);
        let misses_parents = self.history.is_some_and(|history| !history.missing.is_empty());
        Ok(match self.wanted.into_iter().min_by_key(|(_, tip)| tip.offset) {
            _ if self.misses_commits => Searched::Complete,
            Some((name, tip)) => Searched::Missing { count, name, offset: tip.offset, is_certain },
            None if misses_parents => Searched::MissingParents,
            None => Searched::Complete,
        })
    }
}

impl OpenObject {
    /// Adds decompressed content. `None` if there is more than the header says.
    fn add(&mut self, bytes: &[u8]) -> Option<()> {
        self.read = self.read.saturating_add(to_u64(bytes.len()));
        if let Some(hasher) = &mut self.hasher {
            hasher.update(bytes);
        }
        if let Some(content) = &mut self.content {
            content.extend_from_slice(bytes);
        }
        (self.read <= self.size).then_some(())
    }
}

/// Whether branches and tags lead to objects of this kind.
fn is_commit(kind: &str) -> bool {
    matches!(kind, "commit" | "tag")
}

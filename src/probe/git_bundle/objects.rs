//! Searches a pack for the objects that the references of a bundle point to.
//!
//! A pack does not store object names. The name of an object is the digest of its content, so the search has to
//! decompress and hash each object. An object may be stored as a *delta*, which lists its differences from an earlier
//! object, its *base*. The most recent objects are therefore cached.
//!
//! Git writes the referenced objects first, followed by all other commits. The search stops once it has found them.

use std::collections::{HashMap, HashSet, VecDeque};

use flate2::{Decompress, FlushDecompress, Status};
use veritar_core::{ChecksumAlgorithm, to_u64, to_usize};
use veritar_io::{ChecksumAlgorithms, ChecksumHasher};

use super::encoding::{ObjectHeader, ObjectKind, apply_delta, read_number};
use super::header::Tip;

/// The capacity of each of the two caches: one for commits and tags, and one for files and directories.
const MAX_KEPT_BYTES: usize = 32 << 20;
/// Larger objects are not kept.
const MAX_OBJECT_BYTES: u64 = 1 << 20;
/// The search gives up when the decompressed objects exceed `MAX_RATIO * pack size + RATIO_AFTER_BYTES`. A large
/// fixed allowance would not bound the work, because an archive can hold thousands of small bundles.
const MAX_RATIO: u64 = 100;
const RATIO_AFTER_BYTES: u64 = 16 << 20;
/// The most commits whose parents are searched for. Each takes about 20 bytes of memory. Linux has 1.4 million.
const MAX_COMMITS: usize = 2 << 20;
/// The header of an object has two numbers of up to ten bytes, or a number and a name.
const MAX_HEADER_BYTES: usize = 48;

/// The result of a search.
pub(super) enum SearchOutcome {
    /// No object is known to be missing.
    Complete,
    /// A limit has ended the search, for this reason.
    Stopped(&'static str),
    /// `count` referenced objects are missing. `name` is the one that comes first in the header.
    Missing {
        count: usize,
        name: Vec<u8>,
        /// The offset in the bundle of the reference to `name`.
        offset: u64,
        /// False if the objects could be among the files and directories whose names were not computed.
        is_certain: bool,
    },
    /// The parents of some commits are missing.
    MissingParents,
}

/// Reads the objects of a pack until all wanted objects have been found.
pub(super) struct ObjectSearch {
    format: ChecksumAlgorithm,
    wanted: HashMap<Vec<u8>, Tip>,
    /// The state of the search for parent commits. It is `None` if that search is off, because the pack is allowed to
    /// lack parents or because some commits could not be read.
    history: Option<History>,
    /// The number of objects that have not been read yet.
    remaining: u32,
    /// Offset of the next byte in the pack.
    offset: u64,
    /// The incomplete header of an object.
    header: Vec<u8>,
    /// The offset in the pack at which the current object begins.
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
    /// Whether the search may have passed a commit or tag without computing its name.
    has_unknown_commits: bool,
    /// Whether the search has passed a file or directory without computing its name.
    has_unknown_files: bool,
    /// The reason why a limit has ended the search, or a part of it.
    stop_reason: Option<&'static str>,
    is_malformed: bool,
}

/// An object that is being read.
struct OpenObject {
    size: u64,
    read: u64,
    /// The Git type of the object. It is empty for a delta, which has the type of its base.
    kind: &'static str,
    hasher: Option<ChecksumHasher>,
    /// The offset of the base, if the object is a delta.
    base: Option<u64>,
    /// The content, if it is needed.
    content: Option<Vec<u8>>,
}

/// A cache of the most recent objects, sorted by offset. Later deltas may need them as their bases.
#[derive(Default)]
struct Bases {
    objects: VecDeque<KeptObject>,
    bytes: usize,
    /// The offset of the newest object that was dropped to make room, or 0 if none was.
    last_dropped_offset: u64,
}

struct KeptObject {
    offset: u64,
    kind: &'static str,
    content: Vec<u8>,
}

/// Tracks whether all parents of commits, and all tagged commits, are in the pack. Objects are identified by the first
/// eight bytes of their names, which is enough to tell them apart.
#[derive(Default)]
struct History {
    found: HashSet<u64>,
    /// The commits that a found object refers to, but that have not been found yet.
    missing: HashSet<u64>,
}

impl History {
    fn add(&mut self, name: &[u8], content: &[u8]) {
        let name = name.first_chunk().copied().map(u64::from_be_bytes).unwrap_or_default();
        self.missing.remove(&name);
        self.found.insert(name);
        let mut lines = content.split(|byte| *byte == b'\n').take_while(|line| !line.is_empty()).peekable();
        while let Some(line) = lines.next() {
            let digits = match line.strip_prefix(b"object ") {
                // A tag can also point to a file, which is not part of the history.
                Some(digits) if lines.peek() == Some(&b"type commit".as_slice()) => Some(digits),
                _ => line.strip_prefix(b"parent "),
            };
            if let Some(needed) = digits.and_then(parse_short_name)
                && !self.found.contains(&needed)
            {
                self.missing.insert(needed);
            }
        }
    }
}

/// Decodes the first eight bytes of a hexadecimal object name.
fn parse_short_name(digits: &[u8]) -> Option<u64> {
    let digits = std::str::from_utf8(digits.get(..16)?).ok()?;
    u64::from_str_radix(digits, 16).ok()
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
            self.last_dropped_offset = oldest.offset;
        }
    }
}

impl ObjectSearch {
    /// Creates a search for the `wanted` objects and, if `needs_parents` is set, for the parents of all commits.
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
            has_unknown_commits: false,
            has_unknown_files: false,
            stop_reason: None,
            is_malformed: false,
        }
    }

    /// Starts the search in a pack with this number of `objects`. The first one is at `offset` in the pack.
    pub(super) fn start(&mut self, offset: u64, objects: u32) {
        self.offset = offset;
        self.remaining = objects;
    }

    fn is_finished(&self) -> bool {
        let lacks_parents = self.history.as_ref().is_some_and(|history| !history.missing.is_empty());
        let has_found_all = self.wanted.is_empty() && !lacks_parents;
        self.remaining == 0 || self.is_malformed || has_found_all
    }

    /// Takes the next bytes of the pack. The header of each object is read byte by byte, and its content in pieces.
    pub(super) fn update(&mut self, bytes: &[u8]) {
        let mut rest = bytes;
        while !self.is_finished()
            && let Some((first, later)) = rest.split_first()
        {
            let unread = match self.object.take() {
                None => self.read_header(*first).map(|()| later),
                Some(object) => self.read_content(object, rest),
            };
            self.is_malformed = unread.is_none();
            let unread = unread.unwrap_or_default();
            let consumed = rest.len().saturating_sub(unread.len());
            self.offset = self.offset.saturating_add(to_u64(consumed));
            rest = unread;
        }
        if self.is_finished() {
            self.commits = Bases::default();
            self.files = Bases::default();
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

    /// Prepares to read the content of an object. Returns `None` if its base would be before the start of the pack.
    fn open(&mut self, header: &ObjectHeader) -> Option<OpenObject> {
        self.object_bytes = self.object_bytes.saturating_add(header.size);
        if self.object_bytes > self.offset.saturating_mul(MAX_RATIO).saturating_add(RATIO_AFTER_BYTES) {
            // Give up. The objects that stay unread may be commits, so nothing will be reported as missing.
            self.stop_reason = Some("its objects are compressed more than a hundredfold");
            self.has_unknown_commits = true;
            self.remaining = 0;
        }
        self.inflate.reset(true);
        let is_small = header.size <= MAX_OBJECT_BYTES;
        let mut object = OpenObject { size: header.size, read: 0, kind: "", hasher: None, base: None, content: None };
        match header.kind {
            ObjectKind::Whole(kind) => {
                object.kind = kind;
                object.content = is_small.then(Vec::new);
                object.hasher = Some(self.hasher(kind, header.size));
                self.has_unknown_commits |= !is_small && is_commit_or_tag(kind);
            }
            ObjectKind::Delta { distance } => {
                let base = self.start.checked_sub(distance)?;
                object.base = Some(base);
                match self.base(base).map(|base| base.kind) {
                    Some(_) if is_small => object.content = Some(Vec::new()),
                    Some(kind) => self.note_unknown_name(kind),
                    // The base is not in a cache, so its type is unknown. It may be a commit that was dropped.
                    None if base <= self.commits.last_dropped_offset => self.has_unknown_commits = true,
                    None => self.has_unknown_files = true,
                }
            }
            // The base is in an earlier bundle, and may be anything.
            ObjectKind::DeltaToName => self.has_unknown_commits = true,
        }
        Some(object)
    }

    /// Creates the hasher that computes an object's name. Git hashes the type and the size before the content.
    fn hasher(&self, kind: &str, size: u64) -> ChecksumHasher {
        let mut hasher = ChecksumHasher::new(ChecksumAlgorithms::default().with(self.format));
        hasher.update(format!("{kind} {size}\0").as_bytes());
        hasher
    }

    fn base(&self, offset: u64) -> Option<&KeptObject> {
        self.commits.get(offset).or_else(|| self.files.get(offset))
    }

    /// Remembers that the name of an object is unknown.
    fn note_unknown_name(&mut self, kind: &str) {
        if is_commit_or_tag(kind) {
            self.has_unknown_commits = true;
        } else {
            self.has_unknown_files = true;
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

    /// Computes the name of an object that has been decompressed completely. Returns `None` if the object is invalid.
    fn close(&mut self, object: OpenObject) -> Option<()> {
        self.remaining = self.remaining.saturating_sub(1);
        if self.history.take_if(|history| history.found.len() >= MAX_COMMITS).is_some() {
            self.stop_reason = Some("it has over two million commits");
        }
        if self.has_unknown_commits {
            self.history = None;
        }
        if object.read != object.size {
            return None;
        }
        match (object.hasher, object.base, object.content) {
            (Some(hasher), _, content) => self.add(object.kind, &hasher.finish_one(), content),
            (None, Some(base), Some(delta)) => self.add_delta(base, &delta)?,
            _ => {}
        }
        Some(())
    }

    /// Builds the current object from a delta and the object at offset `base`. Returns `None` if the delta is invalid.
    fn add_delta(&mut self, base: u64, delta: &[u8]) -> Option<()> {
        let mut instructions = delta.iter().copied();
        let base_size = read_number(&mut instructions, 0)?;
        let size = read_number(&mut instructions, 0)?;
        self.object_bytes = self.object_bytes.saturating_add(size);

        let base = self.base(base).filter(|base| to_u64(base.content.len()) == base_size)?;
        let kind = base.kind;
        if size > MAX_OBJECT_BYTES {
            self.note_unknown_name(kind);
            return Some(());
        }
        let content = apply_delta(&base.content, &mut instructions, to_usize(size))?;
        let mut hasher = self.hasher(kind, size);
        hasher.update(&content);
        self.add(kind, &hasher.finish_one(), Some(content));
        Some(())
    }

    /// Marks the current object as found, and caches its content if that was small enough to be kept.
    fn add(&mut self, kind: &'static str, name: &[u8], content: Option<Vec<u8>>) {
        self.wanted.remove(name);
        let Some(content) = content else { return };
        if is_commit_or_tag(kind)
            && let Some(history) = &mut self.history
        {
            history.add(name, &content);
        }
        let bases = if is_commit_or_tag(kind) { &mut self.commits } else { &mut self.files };
        bases.add(KeptObject { offset: self.start, kind, content });
    }

    /// Returns the outcome. Call it only after the checksum of the pack was verified. If the pack has an invalid
    /// object, the error is the offset of that object in the bundle, in which the pack begins at `pack_offset`.
    pub(super) fn finish(self, pack_offset: u64) -> Result<SearchOutcome, u64> {
        if self.is_malformed || !self.is_finished() {
            return Err(pack_offset.saturating_add(self.start));
        }
        let nothing_missing = self.stop_reason.map_or(SearchOutcome::Complete, SearchOutcome::Stopped);
        if self.has_unknown_commits {
            // Any object that seems to be missing could be one of those commits.
            return Ok(nothing_missing);
        }

        let count = self.wanted.len();
        // If the names of some files were not computed, a wanted object could be one of those files. That is impossible
        // for a branch: it points to a commit, and at this point the names of all commits are known.
        let is_certain = !self.has_unknown_files || self.wanted.values().any(|tip| tip.is_branch);
        let lacks_parents = self.history.is_some_and(|history| !history.missing.is_empty());
        Ok(match self.wanted.into_iter().min_by_key(|(_, tip)| tip.offset) {
            Some((name, tip)) => SearchOutcome::Missing { count, name, offset: tip.offset, is_certain },
            None if lacks_parents => SearchOutcome::MissingParents,
            None => nothing_missing,
        })
    }
}

impl OpenObject {
    /// Adds decompressed content. Returns `None` if the content exceeds the size in the object's header.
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

fn is_commit_or_tag(kind: &str) -> bool {
    matches!(kind, "commit" | "tag")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pack_that_ends_before_its_objects_is_malformed() {
        let mut search = ObjectSearch::new(ChecksumAlgorithm::Sha1, HashMap::new(), true);
        search.history.as_mut().unwrap().missing.insert(1);
        search.start(12, 1);
        search.update(&[0x91]);
        assert_eq!(search.finish(100).err(), Some(112));
    }
}

//! Collects the digests that the members of a damaged archive should have.
//!
//! There are three sources: a listing that the user provides, checksum lists that are themselves members of the
//! archive, and the paths of blobs. A *blob* is a part of a container image, and is named after the digest of its
//! content.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashSet};
use std::io::{BufReader, Read};
use std::ops::ControlFlow;

use veritar_archive::{MemberAction, Segment, Sink};
use veritar_core::{
    ChecksumAlgorithm, ChecksumLine, Condition, Entry, EntryKind, ListLine, ListReader, ListedFile, NameMapping,
    bytes_from_hex, common_directory, normalized, parent_path, text_reader,
};
use veritar_envelope::Proof;
use veritar_io::{Chunk, LimitedReader};

use super::segment_kind;
use crate::compare::{ListingError, is_jsonl, read_jsonl};

/// The maximum total size of the checksum lists that are read from one archive.
const MAX_LISTS_BYTES: u64 = 64 << 20;

/// The format of a listing is recognised by this many bytes.
const HEAD_BYTES: u64 = 64 << 10;

pub(super) type Digest = (ChecksumAlgorithm, Vec<u8>);

/// The members that an archive should have.
#[derive(Debug, Clone, Default)]
pub struct ExpectedMembers {
    /// The members by their normalised paths.
    members: BTreeMap<Vec<u8>, Expected>,
    /// The lists whose names have not been matched with the members of an archive yet.
    lists: Vec<UnmatchedList>,
}

#[derive(Debug, Clone)]
struct UnmatchedList {
    /// The directory of the list, or `None` if it is not a member of the archive.
    directory: Option<Vec<u8>>,
    files: Vec<(Vec<u8>, Digest)>,
    condition: Condition,
}

impl UnmatchedList {
    fn new(directory: Option<Vec<u8>>) -> Self {
        Self { directory, files: Vec::new(), condition: Condition::Proved }
    }

    fn add_line(&mut self, line: ListLine<'_>) {
        if let ChecksumLine::File(ListedFile { name, digest: Some(digest), .. }) = line.parsed
            && !name.is_empty()
        {
            self.files.push((name, digest));
        }
    }
}

/// The properties that a list states for one member.
#[derive(Debug, Clone)]
pub(super) struct Expected {
    pub(super) digest: Option<Digest>,
    /// The link target. It is empty if the member is not a link, or if the list does not state it.
    pub(super) link: Vec<u8>,
    /// The modification time in seconds since 1970, if the list states it.
    pub(super) mtime: Option<i64>,
    /// Says how far the list itself can be trusted. A list that is a member of the archive may also be damaged.
    pub(super) list_condition: Condition,
}

impl Expected {
    fn with_digest(digest: Digest, list_condition: Condition) -> Self {
        Self { digest: Some(digest), link: Vec::new(), mtime: None, list_condition }
    }

    /// Takes the digest from the path of a blob. The path ends with `blobs/sha256/DIGEST` in an image, and with
    /// `blobs/sha256/DI/DIGEST/data` in a registry, where `DI` stands for the first two digits.
    pub(super) fn of_blob(path: &[u8]) -> Option<Self> {
        let reversed_names: Vec<&[u8]> = path.rsplit(|byte| *byte == b'/').take(5).collect();
        let digits = match reversed_names[..] {
            [digits, b"sha256", b"blobs", ..] => digits,
            [b"data", digits, _, b"sha256", b"blobs"] => digits,
            _ => return None,
        };
        let digest = bytes_from_hex(digits).filter(|digest| digest.len() == 32)?;
        Some(Self::with_digest((ChecksumAlgorithm::Sha256, digest), Condition::Proved))
    }
}

impl ExpectedMembers {
    /// Whether no members are expected.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.members.is_empty() && self.lists.is_empty()
    }

    /// Adds a listing that `veritar list --format jsonl` wrote, or a checksum list.
    ///
    /// # Errors
    /// Fails if `listing` cannot be read, has more than `limit` bytes, or has neither format.
    pub fn add_listing(&mut self, listing: impl Read, limit: u64) -> Result<(), ListingError> {
        let mut text = text_reader(LimitedReader::new(listing, limit));
        let mut head = Vec::new();
        text.by_ref().take(HEAD_BYTES).read_to_end(&mut head)?;
        let listing = BufReader::new(head.chain(text));

        if !is_jsonl(&head) {
            let mut list = UnmatchedList::new(None);
            ListReader::read(listing, &mut |line| list.add_line(line))?;
            if list.files.is_empty() {
                let reason = "it is neither a JSON object nor a name with a checksum of a known algorithm".to_owned();
                return Err(ListingError::Line { line: 1, reason });
            }
            self.lists.push(list);
            return Ok(());
        }

        read_jsonl(listing, |entry, digests| {
            let path = normalized(entry.path).into_owned();
            // A listing without digests must not erase a digest from an earlier list.
            let (digest, list_condition) = match (digests.sha256, self.members.remove(&path)) {
                (Some(digest), _) => (Some((ChecksumAlgorithm::Sha256, digest.to_vec())), Condition::Proved),
                (None, Some(earlier)) => (earlier.digest, earlier.list_condition),
                (None, None) => (None, Condition::Proved),
            };
            let mtime = Some(entry.mtime.seconds);
            self.members.insert(path, Expected { digest, link: entry.link.to_vec(), mtime, list_condition });
            ControlFlow::Continue(())
        })?;
        Ok(())
    }

    pub(super) fn get(&self, normalized_path: &[u8]) -> Option<&Expected> {
        self.members.get(normalized_path)
    }

    pub(super) fn paths(&self) -> impl Iterator<Item = &Vec<u8>> {
        self.members.keys()
    }

    /// Matches the names in the checksum lists with the `paths` of the members. A member that already has a digest
    /// keeps it.
    pub(super) fn matched_with(&self, paths: &HashSet<Vec<u8>>) -> Cow<'_, Self> {
        if self.lists.is_empty() {
            return Cow::Borrowed(self);
        }
        let exists = |path: &[u8]| paths.contains(path);
        let top_directory = common_directory(paths.iter());

        let mut members = self.members.clone();
        for list in &self.lists {
            let directory = list.directory.as_deref().unwrap_or_default();
            // A list in the archive may have been written further up, and the user's list in the packed directory.
            let deepest = list.directory.as_deref().unwrap_or(&top_directory);
            let others = memchr::memrchr_iter(b'/', deepest).map(|slash| &deepest[..slash]).chain([&[][..]]);
            let mapping = NameMapping::find(directory, others, || list.files.iter().map(|(name, _)| name), &exists);
            // An unrelated member may have the same name, so a list that nobody has chosen cannot show damage there.
            let is_guess = mapping.is_moved() && list.directory.is_some();
            let condition = if is_guess { list.condition.max(Condition::Unproved) } else { list.condition };

            for (name, digest) in &list.files {
                let path = mapping.path(name, &exists).unwrap_or_else(|| normalized(name).into_owned());
                let known = members.entry(path).or_insert_with(|| Expected::with_digest(digest.clone(), condition));
                known.digest.get_or_insert_with(|| digest.clone());
            }
        }
        Cow::Owned(Self { members, lists: Vec::new() })
    }
}

/// Collects the lists of checksums among the members of an archive.
pub(super) struct ListCollector<'a> {
    proof: &'a Proof,
    pub(super) found: ExpectedMembers,
    /// The normalised paths of all members except directories.
    pub(super) paths: HashSet<Vec<u8>>,
    current: Option<(ListReader, UnmatchedList)>,
    /// The total size of the lists that were read so far.
    bytes: u64,
}

impl<'a> ListCollector<'a> {
    pub(super) fn new(proof: &'a Proof) -> Self {
        Self { proof, found: ExpectedMembers::default(), paths: HashSet::new(), current: None, bytes: 0 }
    }
}

impl Sink for ListCollector<'_> {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        let path = normalized(entry.path);
        if entry.kind != EntryKind::Directory {
            self.paths.insert(path.to_vec());
        }
        let directory = parent_path(&path);
        let name = String::from_utf8_lossy(&path[directory.len()..]).to_ascii_lowercase();
        let is_named_like_list = ["sum", "md5", "sha1", "sha256", "sha512"].iter().any(|word| name.contains(word));
        let is_list = is_named_like_list && entry.kind.is_file();
        let exceeds_limit = self.bytes.saturating_add(entry.size) > MAX_LISTS_BYTES;
        if !is_list || exceeds_limit {
            return MemberAction::Skip;
        }
        self.bytes += entry.size;
        self.current = Some((ListReader::default(), UnmatchedList::new(Some(directory.to_vec()))));
        MemberAction::Read
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if let Some((reader, list)) = &mut self.current {
            reader.update(&chunk.bytes, &mut |line| list.add_line(line));
        }
        ControlFlow::Continue(())
    }

    fn segment(&mut self, segment: &Segment) {
        if segment.kind == segment_kind::PAYLOAD
            && let Some((_, list)) = &mut self.current
        {
            let range = segment.offset..segment.offset + segment.bytes;
            list.condition = list.condition.max(self.proof.condition(&range));
        }
    }

    fn end(&mut self, _: bool) -> ControlFlow<()> {
        if let Some((reader, mut list)) = self.current.take() {
            reader.finish(&mut |line| list.add_line(line));
            self.found.lists.push(list);
        }
        ControlFlow::Continue(())
    }
}

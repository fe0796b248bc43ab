//! The digests that members should have: from a listing, from lists of checksums among the members, and from the
//! names of blobs.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use veritar_archive::{MemberAction, Segment, Sink};
use veritar_core::{
    ChecksumAlgorithm, ChecksumLine, ChecksumLines, Condition, Entry, ListedFile, bytes_from_hex, decode_text,
    normalized, parent_path,
};
use veritar_envelope::Proof;
use veritar_io::Chunk;

use crate::compare::{ListingError, is_jsonl, read_jsonl};

/// The bytes that are read of all lists in an archive together.
const MAX_LISTS_BYTES: u64 = 64 << 20;

pub(super) type Digest = (ChecksumAlgorithm, Vec<u8>);

/// The members that an archive should have, by their normalised paths.
#[derive(Debug, Clone, Default)]
pub struct ExpectedMembers(BTreeMap<Vec<u8>, Expected>);

#[derive(Debug, Clone)]
pub(super) struct Expected {
    pub(super) digest: Option<Digest>,
    /// Empty if the member is no link, or if the list does not tell.
    pub(super) link: Vec<u8>,
    /// The time of the listed version in seconds since 1970, if the list tells.
    pub(super) mtime: Option<i64>,
    /// The condition of the list itself, which may be a member of the damaged archive.
    pub(super) list_condition: Condition,
}

impl Expected {
    fn with_digest(digest: Digest, list_condition: Condition) -> Self {
        Self { digest: Some(digest), link: Vec::new(), mtime: None, list_condition }
    }

    /// The digest in the path of a blob: `sha256/DIGEST` in an image, and `sha256/DI/DIGEST/data` in a registry.
    pub(super) fn of_blob(path: &[u8]) -> Option<Self> {
        let names: Vec<&[u8]> = path.rsplit(|byte| *byte == b'/').take(5).collect();
        let ([digits, b"sha256", b"blobs", ..] | [b"data", digits, _, b"sha256", b"blobs"]) = names[..] else {
            return None;
        };
        let digest = bytes_from_hex(digits).filter(|digest| digest.len() == 32)?;
        Some(Self::with_digest((ChecksumAlgorithm::Sha256, digest), Condition::Proved))
    }
}

impl ExpectedMembers {
    /// Whether no member is known.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds a listing by `veritar list --format jsonl`, or a list of checksums.
    ///
    /// # Errors
    /// It is neither.
    pub fn add_listing(&mut self, listing: &[u8]) -> Result<(), ListingError> {
        if !is_jsonl(listing) {
            let reason = || "it is neither a JSON object nor a checksum with a name".to_owned();
            let count = self.add_checksums(&decode_text(listing), b"", Condition::Proved);
            return if count > 0 { Ok(()) } else { Err(ListingError::Line { line: 1, reason: reason() }) };
        }
        read_jsonl(listing, |entry, digests| {
            let expected = Expected {
                digest: digests.sha256.map(|digest| (ChecksumAlgorithm::Sha256, digest.to_vec())),
                link: entry.link.to_vec(),
                mtime: Some(entry.mtime.seconds),
                list_condition: Condition::Proved,
            };
            self.0.insert(normalized(entry.path).into_owned(), expected);
            ControlFlow::Continue(())
        })
    }

    pub(super) fn get(&self, normalized_path: &[u8]) -> Option<&Expected> {
        self.0.get(normalized_path)
    }

    pub(super) fn paths(&self) -> impl Iterator<Item = &Vec<u8>> {
        self.0.keys()
    }

    /// Adds a list whose names are relative to `directory`, and returns their number. Known members keep their digests.
    fn add_checksums(&mut self, list: &[u8], directory: &[u8], list_condition: Condition) -> usize {
        let (mut lines, mut count) = (ChecksumLines::default(), 0);
        for line in list.split(|byte| *byte == b'\n') {
            if let ChecksumLine::File(ListedFile { name, digest: Some(digest) }) = lines.line(line)
                && !name.is_empty()
            {
                let path = normalized(&[directory, b"/", &name].concat()).into_owned();
                let known = self.0.entry(path).or_insert_with(|| Expected::with_digest(digest.clone(), list_condition));
                known.digest.get_or_insert(digest);
                count += 1;
            }
        }
        count
    }
}

/// Collects the lists of checksums among the members of an archive.
pub(super) struct ListCollector<'a> {
    proof: &'a Proof,
    pub(super) found: ExpectedMembers,
    current: Option<List>,
    bytes: u64,
}

struct List {
    directory: Vec<u8>,
    content: Vec<u8>,
    condition: Condition,
}

impl<'a> ListCollector<'a> {
    pub(super) fn new(proof: &'a Proof) -> Self {
        Self { proof, found: ExpectedMembers::default(), current: None, bytes: 0 }
    }
}

impl Sink for ListCollector<'_> {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        let path = normalized(entry.path);
        let directory = parent_path(&path);
        let name = String::from_utf8_lossy(&path[directory.len()..]).to_ascii_lowercase();
        let is_list = ["sum", "md5", "sha1", "sha256", "sha512"].iter().any(|word| name.contains(word));
        if !is_list || !entry.kind.is_file() || self.bytes.saturating_add(entry.size) > MAX_LISTS_BYTES {
            return MemberAction::Skip;
        }
        self.bytes += entry.size;
        self.current = Some(List { directory: directory.to_vec(), content: Vec::new(), condition: Condition::Proved });
        MemberAction::Read
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if let Some(list) = &mut self.current {
            list.content.extend_from_slice(&chunk.bytes);
        }
        ControlFlow::Continue(())
    }

    fn segment(&mut self, segment: &Segment) {
        if let Some(list) = self.current.as_mut().filter(|_| segment.kind == "payload") {
            list.condition =
                list.condition.max(self.proof.condition(&(segment.offset..segment.offset + segment.bytes)));
        }
    }

    fn end(&mut self, _: bool) -> ControlFlow<()> {
        if let Some(list) = self.current.take() {
            self.found.add_checksums(&list.content, &list.directory, list.condition);
        }
        ControlFlow::Continue(())
    }
}

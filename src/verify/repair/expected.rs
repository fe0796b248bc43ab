//! Collects the digests that the members of a damaged archive should have.
//!
//! There are three sources: a listing that the user provides, checksum lists that are themselves members of the
//! archive, and the paths of blobs. A *blob* is a part of a container image, and is named after the digest of its
//! content.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use veritar_archive::{MemberAction, Segment, Sink};
use veritar_core::{
    ChecksumAlgorithm, ChecksumLine, ChecksumLines, Condition, Entry, ListedFile, bytes_from_hex, decode_text,
    normalized, parent_path,
};
use veritar_envelope::Proof;
use veritar_io::Chunk;

use super::segment_kind;
use crate::compare::{ListingError, is_jsonl, read_jsonl};

/// The maximum total size of the checksum lists that are read from one archive.
const MAX_LISTS_BYTES: u64 = 64 << 20;

pub(super) type Digest = (ChecksumAlgorithm, Vec<u8>);

/// The members that an archive should have, by their normalised paths.
#[derive(Debug, Clone, Default)]
pub struct ExpectedMembers(BTreeMap<Vec<u8>, Expected>);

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
        self.0.is_empty()
    }

    /// Adds a listing that `veritar list --format jsonl` wrote, or a checksum list.
    ///
    /// # Errors
    /// Fails if `listing` has neither format.
    pub fn add_listing(&mut self, listing: &[u8]) -> Result<(), ListingError> {
        if !is_jsonl(listing) {
            let count = self.add_checksums(listing, b"", Condition::Proved);
            if count == 0 {
                let reason = "it is neither a JSON object nor a checksum with a name".to_owned();
                return Err(ListingError::Line { line: 1, reason });
            }
            return Ok(());
        }

        read_jsonl(listing, |entry, digests| {
            let path = normalized(entry.path).into_owned();
            // A listing without digests must not erase a digest from an earlier list.
            let (digest, list_condition) = match (digests.sha256, self.0.remove(&path)) {
                (Some(digest), _) => (Some((ChecksumAlgorithm::Sha256, digest.to_vec())), Condition::Proved),
                (None, Some(earlier)) => (earlier.digest, earlier.list_condition),
                (None, None) => (None, Condition::Proved),
            };
            let mtime = Some(entry.mtime.seconds);
            self.0.insert(path, Expected { digest, link: entry.link.to_vec(), mtime, list_condition });
            ControlFlow::Continue(())
        })?;
        Ok(())
    }

    pub(super) fn get(&self, normalized_path: &[u8]) -> Option<&Expected> {
        self.0.get(normalized_path)
    }

    pub(super) fn paths(&self) -> impl Iterator<Item = &Vec<u8>> {
        self.0.keys()
    }

    /// Adds a checksum list whose names are relative to `directory`, and returns the number of files that it lists. A
    /// member that already has a digest keeps it. The list may be in UTF-16 or have a byte order mark, as on Windows.
    fn add_checksums(&mut self, list: &[u8], directory: &[u8], list_condition: Condition) -> usize {
        let mut lines = ChecksumLines::default();
        let mut count = 0;
        let text = decode_text(list);
        let line_end = ChecksumLines::line_end(&text);
        for line in text.split(|byte| *byte == line_end) {
            if let ChecksumLine::File(ListedFile { name, digest: Some(digest), .. }) = lines.line(line)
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
    current: Option<OpenList>,
    /// The total size of the lists that were read so far.
    bytes: u64,
}

/// A checksum list that is being read.
struct OpenList {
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
        let is_named_like_list = ["sum", "md5", "sha1", "sha256", "sha512"].iter().any(|word| name.contains(word));
        let is_list = is_named_like_list && entry.kind.is_file();
        let exceeds_limit = self.bytes.saturating_add(entry.size) > MAX_LISTS_BYTES;
        if !is_list || exceeds_limit {
            return MemberAction::Skip;
        }
        self.bytes += entry.size;
        self.current =
            Some(OpenList { directory: directory.to_vec(), content: Vec::new(), condition: Condition::Proved });
        MemberAction::Read
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if let Some(list) = &mut self.current {
            list.content.extend_from_slice(&chunk.bytes);
        }
        ControlFlow::Continue(())
    }

    fn segment(&mut self, segment: &Segment) {
        if segment.kind == segment_kind::PAYLOAD
            && let Some(list) = &mut self.current
        {
            let range = segment.offset..segment.offset + segment.bytes;
            list.condition = list.condition.max(self.proof.condition(&range));
        }
    }

    fn end(&mut self, _: bool) -> ControlFlow<()> {
        if let Some(list) = self.current.take() {
            self.found.add_checksums(&list.content, &list.directory, list.condition);
        }
        ControlFlow::Continue(())
    }
}

#[cfg(test)]
mod tests {
    use veritar_core::EntryKind;

    use super::*;

    #[test]
    fn a_list_in_the_archive_may_have_a_windows_encoding() {
        let text = format!("\u{feff}{}  file\r\n", "ab".repeat(32));
        let utf_16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for content in [text.into_bytes(), utf_16] {
            let proof = Proof::default();
            let mut collector = ListCollector::new(&proof);
            let _ = collector.entry(&Entry::new(b"data/SHA256SUMS", EntryKind::File));
            collector.current.as_mut().unwrap().content = content;
            let _ = collector.end(true);
            let expected = collector.found.get(b"data/file").unwrap();
            assert_eq!(expected.digest, Some((ChecksumAlgorithm::Sha256, vec![0xab; 32])));
        }
    }
}

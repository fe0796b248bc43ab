//! Proves salvaged members by their digests: those in a listing, in lists of checksums among the members, and in the names of blobs.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};

use veritar_archive::tar::EndMarker;
use veritar_archive::{MemberAction, Segment, Sink};
use veritar_core::code::{self, Severity};
use veritar_core::{
    ChecksumAlgorithm, ChecksumLine, ChecksumLines, Condition, Entry, Finding, KnownSecrets, ListedFile,
    bytes_from_hex, decode_text, normalized, parent_path,
};
use veritar_envelope::{Format, Proof, SalvagedArchive};
use veritar_io::{Chunk, MemorySource};
use veritar_probe::{ChecksumAlgorithms, ChecksumHasher};

use crate::archive::Archive;
use crate::compare::{ListingError, is_jsonl, read_jsonl};
use crate::error::Error;
use crate::options::ReadOptions;
use crate::reader::walk;
use crate::settle::ReadOutcome;

/// Bytes that are read of all lists in an archive together.
const MAX_LISTS_BYTES: u64 = 64 << 20;

type Digest = (ChecksumAlgorithm, Vec<u8>);

/// The members that an archive should have, by their normalised paths.
#[derive(Debug, Clone, Default)]
pub struct ExpectedMembers(BTreeMap<Vec<u8>, Expected>);

#[derive(Debug, Clone, Default)]
struct Expected {
    digest: Option<Digest>,
    /// Empty if it is no link, or the list does not tell.
    link: Vec<u8>,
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
            let count = self.add_checksums(&decode_text(listing), b"");
            return if count > 0 { Ok(()) } else { Err(ListingError::Line { line: 1, reason: reason() }) };
        }
        read_jsonl(listing, |entry, digests| {
            let digest = digests.sha256.map(|digest| (ChecksumAlgorithm::Sha256, digest.to_vec()));
            self.0.insert(normalized(entry.path).into_owned(), Expected { digest, link: entry.link.to_vec() });
            ControlFlow::Continue(())
        })
    }

    /// Adds a list whose names are relative to `folder`, and returns their number. Known members keep their digests.
    fn add_checksums(&mut self, list: &[u8], folder: &[u8]) -> usize {
        let (mut lines, mut count) = (ChecksumLines::default(), 0);
        for line in list.split(|byte| *byte == b'\n') {
            if let ChecksumLine::File(ListedFile { name, digest: digest @ Some(_) }) = lines.line(line)
                && !name.is_empty()
            {
                let known = self.0.entry(normalized(&[folder, b"/", &name].concat()).into_owned()).or_default();
                known.digest = known.digest.take().or(digest);
                count += 1;
            }
        }
        count
    }
}

/// What is known about the members of a salvaged archive.
#[derive(Debug, Clone, Default)]
pub struct Assessment {
    /// Which content is proved, and which is damaged.
    pub proof: Proof,
    /// Whether anything shows damage.
    pub is_damaged: bool,
    /// Whether every member is there and proved.
    pub is_whole: bool,
    /// Whether an earlier repair wrote it, so that its checksums prove nothing.
    pub was_salvaged: bool,
    /// Whether it has members, and is no single file.
    pub has_members: bool,
    /// Members that are expected and did not come back.
    pub missing: Vec<Vec<u8>>,
}

/// Reads the members of `archive`, and compares those with their digests that no checksum proves.
///
/// # Errors
/// A temporary file could not be read.
pub fn assess_members(
    archive: &SalvagedArchive,
    expected: &ExpectedMembers,
    options: &ReadOptions,
) -> Result<Assessment, Error> {
    let lists = Lists { found: ExpectedMembers::default(), current: None, bytes: 0 };
    let (outcome, lists) = walk_content(archive, lists, options)?;
    let was_salvaged = outcome.all_findings().any(|finding| finding.code == &code::SALVAGE_UNPROVED);
    let content = if was_salvaged { archive.content.clone().unproved() } else { archive.content.clone() };
    let has_gap = content.proof.condition(&(0..content.bytes.len() as u64)) == Condition::Damaged;
    let comparer = Comparer {
        proof: content.proof,
        listed: expected.clone(),
        in_archive: lists.map(|lists| lists.found).unwrap_or_default(),
        current: None,
        content: None,
        link: None,
        worst: Condition::Proved,
        has_mismatch: false,
    };
    let (outcome, comparer) = walk_content(archive, comparer, options)?;
    let (Some(summary), Some(comparer)) = (outcome.summary, comparer) else {
        return Ok(Assessment {
            is_damaged: archive.is_damaged,
            proof: archive.content.proof.clone(),
            ..Assessment::default()
        });
    };
    let is_damage = |finding: &Finding| finding.severity == Severity::Error && finding.code != &code::SALVAGE_UNPROVED;
    let is_complete =
        outcome.is_complete() && summary.end_marker != EndMarker::Missing && !outcome.all_findings().any(is_damage);
    let has_members = summary.counts.members > 0 && summary.format != Format::File;
    // Lists in an archive can name files that never were in it.
    let missing: Vec<Vec<u8>> = comparer.listed.0.into_keys().collect();
    // Only the end of an archive shows that nothing is lost after the last proved byte.
    let has_end = has_members || !archive.is_damaged;
    Ok(Assessment {
        is_damaged: archive.is_damaged || !is_complete || comparer.has_mismatch || !missing.is_empty(),
        is_whole: is_complete
            && has_end
            && !has_gap
            && !was_salvaged
            && missing.is_empty()
            && comparer.worst == Condition::Proved,
        proof: comparer.proof,
        was_salvaged,
        has_members,
        missing,
    })
}

/// Passes the members of `archive` to `sink`. It comes back unless it stopped, or there are none.
pub(super) fn walk_content<S: Sink>(
    archive: &SalvagedArchive,
    sink: S,
    options: &ReadOptions,
) -> Result<(ReadOutcome, Option<S>), Error> {
    let content = Archive::from_source("", Box::new(MemorySource::new(archive.content.bytes.clone())));
    let options = ReadOptions {
        salvage: true,
        archive_hashes: Default::default(),
        trust: Default::default(),
        progress: Default::default(),
        ..options.clone()
    };
    Ok(walk(content, sink, &options, &mut KnownSecrets::default())?.settle().into_parts())
}

/// Collects the lists of checksums among the members.
struct Lists {
    found: ExpectedMembers,
    /// The folder and the content of the current one.
    current: Option<(Vec<u8>, Vec<u8>)>,
    bytes: u64,
}

impl Sink for Lists {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        let path = normalized(entry.path);
        let name = String::from_utf8_lossy(&path[parent_path(&path).len()..]).to_ascii_lowercase();
        let is_list = ["sum", "md5", "sha1", "sha256", "sha512"].iter().any(|word| name.contains(word));
        if !is_list || !entry.kind.is_file() || self.bytes.saturating_add(entry.size) > MAX_LISTS_BYTES {
            return MemberAction::Skip;
        }
        self.bytes += entry.size;
        self.current = Some((parent_path(&path).to_vec(), Vec::new()));
        MemberAction::Read
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.current.iter_mut().for_each(|(_, list)| list.extend_from_slice(&chunk.bytes));
        ControlFlow::Continue(())
    }

    fn end(&mut self, _: bool) -> ControlFlow<()> {
        if let Some((folder, list)) = self.current.take() {
            self.found.add_checksums(&list, &folder);
        }
        ControlFlow::Continue(())
    }
}

/// Compares members with their digests.
struct Comparer {
    proof: Proof,
    /// What has not come yet.
    listed: ExpectedMembers,
    in_archive: ExpectedMembers,
    /// The digest of the current member, and the one that it should have.
    current: Option<(ChecksumHasher, Vec<u8>)>,
    /// Where the content of the current member is.
    content: Option<Range<u64>>,
    /// Where the headers of the current member begin, if it is a link that no listing confirms.
    link: Option<u64>,
    worst: Condition,
    has_mismatch: bool,
}

impl Sink for Comparer {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        let path = normalized(entry.path);
        let Expected { digest, link } = self.listed.0.remove(&*path).unwrap_or_default();
        self.link = (link != entry.link).then_some(entry.offset);
        self.has_mismatch |= !link.is_empty() && link != entry.link;
        let digest = digest.or_else(|| self.in_archive.0.remove(&*path)?.digest).or_else(|| blob_digest(&path));
        let hasher = |(algorithm, digest)| (ChecksumHasher::new(ChecksumAlgorithms::default().with(algorithm)), digest);
        self.current = digest.filter(|_| entry.kind.is_file()).map(hasher);
        if self.current.is_some() { MemberAction::Read } else { MemberAction::Skip }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.current.iter_mut().for_each(|(hasher, _)| hasher.update(&chunk.bytes));
        ControlFlow::Continue(())
    }

    fn segment(&mut self, segment: &Segment) {
        // A long target is in no header with a checksum.
        if let Some(start) = self.link.take() {
            self.worst = self.worst.max(self.proof.condition(&(start..segment.offset + segment.bytes)));
        }
        if segment.kind == "payload" {
            let start = self.content.as_ref().map_or(segment.offset, |content| content.start);
            self.content = Some(start..segment.offset + segment.bytes);
        }
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        let content = self.content.take().unwrap_or_default();
        if let Some((hasher, digest)) = self.current.take().filter(|_| !content.is_empty()) {
            self.proof.add_comparison(content.clone(), hasher.finish_one() == digest);
            self.has_mismatch |= self.proof.condition(&content) == Condition::Damaged;
        }
        self.worst = self.worst.max(if is_complete { self.proof.condition(&content) } else { Condition::Damaged });
        ControlFlow::Continue(())
    }
}

/// The digest in the path of a blob: `sha256/DIGEST` in an image, and `sha256/DI/DIGEST/data` in a registry.
fn blob_digest(path: &[u8]) -> Option<Digest> {
    let names: Vec<&[u8]> = path.rsplit(|byte| *byte == b'/').take(5).collect();
    let ([digits, b"sha256", b"blobs", ..] | [b"data", digits, _, b"sha256", b"blobs"]) = names[..] else {
        return None;
    };
    Some((ChecksumAlgorithm::Sha256, bytes_from_hex(digits).filter(|digest| digest.len() == 32)?))
}

//! Walks a salvaged archive and records facts about each member. `assessment` draws the conclusions.
//!
//! The walk reports each range of the archive as a *segment*, such as a header. The [`Proof`] says which ranges the
//! checksums of the layers confirm, and where there are *gaps*, at which bytes are missing. A *list* gives the digests
//! that members should have. An *initramfs* is a Linux boot image, which consists of several cpio archives that may
//! each be compressed.

use std::ops::{ControlFlow, Range};

use veritar_archive::{COMPRESSED_SEGMENT, MemberAction, Segment, Sink};
use veritar_core::code::{self, Code};
use veritar_core::{
    ChecksumAlgorithm, Condition, Entry, EntryKind, Finding, KnownSecrets, Timestamp, normalized, to_usize,
};
use veritar_envelope::{Proof, SalvagedArchive, is_foreign_text};
use veritar_io::{ChecksumAlgorithms, ChecksumHasher, Chunk, MemorySource};

use super::expected::{Expected, ExpectedMembers};
use super::segment_kind::{
    END_MARKER, GLOBAL_PAX_HEADER, GNU_LONG_LINK, GNU_LONG_NAME, LINK_HEADER, LOST, MEMBER_HEADER, PAX_HEADER, PAYLOAD,
    SPARSE_MAP, TRAILER,
};
use crate::archive::Archive;
use crate::error::Error;
use crate::options::ReadOptions;
use crate::read::settle::ReadOutcome;
use crate::reader::walk;

/// The findings for zeros or data between members, which may have replaced members.
const POSSIBLE_LOSS: [&Code; 6] = [
    &code::TAR_SECOND_ARCHIVE,
    &code::TAR_LONE_ZERO_BLOCK,
    &code::TAR_ZEROS_AT_END,
    &code::TAR_TRAILING,
    &code::CPIO_TRAILING,
    &code::CPIO_ZEROS,
];

/// The findings for data after the end of an archive.
pub(super) const TRAILING_DATA: [&Code; 2] = [&code::TAR_TRAILING, &code::CPIO_TRAILING];

/// The kind of data that follows the content and the padding of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Follower {
    /// The archive ends before a complete header.
    Nothing,
    Header,
    /// A block of zeros, as at the end of a tar.
    Zeros,
    /// Bytes that are not a valid header.
    OtherBytes,
}

/// The result of comparing a member with a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ListComparison {
    Unlisted,
    Match,
    /// The member differs from the list, but so does its modification time, so the list describes another version.
    OtherVersion,
    /// The member differs from the list. The value is the condition of the list itself.
    Mismatch(Condition),
}

/// The facts about one member. All offsets refer to the content of the innermost layer.
#[derive(Debug, Clone)]
pub(super) struct MemberFacts {
    pub(super) path: Vec<u8>,
    pub(super) link: Vec<u8>,
    pub(super) kind: EntryKind,
    pub(super) mtime: Timestamp,
    /// The offset of the first header of the member, which may be an extension header.
    pub(super) start: u64,
    /// The range of the main header, without any extension headers.
    pub(super) header: Range<u64>,
    pub(super) content: Range<u64>,
    pub(super) is_complete: bool,
    /// Whether the member is in a compressed part of an initramfs. Its offsets then do not refer to the salvaged bytes.
    pub(super) is_in_compressed_part: bool,
    pub(super) has_gap_before: bool,
    pub(super) has_wrong_checksum: bool,
    /// Whether it is a member of a zip file that is encrypted, or has a method that veritar does not read.
    pub(super) is_unsupported: bool,
    /// Whether the central directory of a zip file describes the member differently, or not at all.
    pub(super) differs_from_directory: bool,
    pub(super) has_data_in_padding: bool,
    pub(super) follower: Follower,
    pub(super) comparison: ListComparison,
}

/// Passes the members of `archive` to `sink`. Returns the sink, unless it stopped the walk or there is no archive.
pub(super) fn walk_content<S: Sink>(
    archive: &SalvagedArchive,
    sink: S,
    options: &ReadOptions,
) -> Result<(ReadOutcome, Option<S>), Error> {
    let content = Archive::from_source("", Box::new(MemorySource::new(archive.content.bytes.clone())));
    let mut secrets = KnownSecrets { passphrases: archive.zip_passwords.clone(), ..KnownSecrets::default() };
    Ok(walk(content, sink, &content_options(options), &mut secrets)?.settle().into_parts())
}

/// Returns the options for reading salvaged content, whose layers have already been decoded.
pub(super) fn content_options(options: &ReadOptions) -> ReadOptions {
    ReadOptions {
        salvage: true,
        archive_hashes: Default::default(),
        trust: Default::default(),
        progress: Default::default(),
        ..options.clone()
    }
}

/// Whether a finding is about text after the end of the archive, such as a log.
pub(super) fn is_trailing_text(finding: &Finding, input: &[u8]) -> bool {
    let data = finding.location.offset.and_then(|offset| input.get(to_usize(offset)..)).unwrap_or_default();
    TRAILING_DATA.contains(&finding.code) && !data.is_empty() && is_foreign_text(data)
}

/// The sink that records the facts.
pub(super) struct Survey<'a> {
    input: &'a [u8],
    proof: &'a Proof,
    /// The lists of digests: first the one from the user, which is more trusted, and then those in the archive.
    lists: [&'a ExpectedMembers; 2],
    pub(super) members: Vec<MemberFacts>,
    /// Whether members may be missing after the last one so far.
    has_gap: bool,
    /// The gaps before this offset have already been noted in [`MemberFacts::has_gap_before`].
    gaps_recorded_until: u64,
    is_in_compressed_part: bool,
    /// How many more bytes of holes may be hashed. This limits the time that huge sparse files can take.
    hole_budget: u64,
    /// The hasher of the current member, and the list entry that its digest is compared with.
    digest: Option<(ChecksumHasher, Expected)>,
}

impl<'a> Survey<'a> {
    pub(super) fn new(
        input: &'a [u8],
        proof: &'a Proof,
        lists: [&'a ExpectedMembers; 2],
        options: &ReadOptions,
    ) -> Self {
        Self {
            input,
            proof,
            lists,
            members: Vec::new(),
            has_gap: false,
            gaps_recorded_until: 0,
            is_in_compressed_part: false,
            hole_budget: options.limits.hole_bytes,
            digest: None,
        }
    }

    /// Whether members may be missing after the last one.
    pub(super) fn has_gap_at_end(&self) -> bool {
        self.has_gap || self.proof.has_gap(&(self.gaps_recorded_until..u64::MAX))
    }

    /// Starts to hash a file if a list has its digest. Returns whether its content is needed.
    fn begin_digest(&mut self, entry: &Entry<'_>, path: &[u8]) -> bool {
        let listed = self.lists.iter().filter_map(|list| list.get(path)).find(|listed| listed.digest.is_some());
        let Some(expected) = listed.cloned().or_else(|| Expected::of_blob(path)) else { return false };
        let Some((algorithm, _)) = expected.digest else { return false };
        let hole_bytes = entry.size.saturating_sub(entry.stored_size);
        let Some(budget) = self.hole_budget.checked_sub(hole_bytes) else {
            return false;
        };
        self.hole_budget = budget;
        // `b2sum` writes the same lines as `sha512sum`.
        let alike = ChecksumAlgorithm::ALL.into_iter().filter(|other| other.digest_bytes() == algorithm.digest_bytes());
        let algorithms = alike.fold(ChecksumAlgorithms::default(), ChecksumAlgorithms::with);
        self.digest = Some((ChecksumHasher::new(algorithms), expected));
        true
    }

    /// Records what follows the last member, unless that has already been recorded.
    fn set_follower(&mut self, follower: Follower) {
        if let Some(last) = self.members.last_mut().filter(|last| last.follower == Follower::Nothing) {
            last.follower = follower;
        }
    }
}

/// Compares a member with its entry in a list. `is_same` says whether the content or the link target matches.
fn compare(is_same: bool, expected: &Expected, mtime: Timestamp) -> ListComparison {
    if is_same {
        ListComparison::Match
    } else if expected.mtime.is_some_and(|listed| listed != mtime.seconds) {
        ListComparison::OtherVersion
    } else {
        ListComparison::Mismatch(expected.list_condition)
    }
}

impl Sink for Survey<'_> {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        self.set_follower(Follower::Header);
        let after_start = entry.offset.saturating_add(1);
        let has_layer_gap = !self.is_in_compressed_part && self.proof.has_gap(&(self.gaps_recorded_until..after_start));
        if !self.is_in_compressed_part {
            self.gaps_recorded_until = self.gaps_recorded_until.max(after_start);
        }

        let path = normalized(entry.path);
        // Links have no digest, so their targets are compared. Only the user's list, which is the first, has targets.
        let listed_link = self.lists[0].get(&path).filter(|listed| !listed.link.is_empty());
        let comparison = listed_link.map(|listed| compare(listed.link == entry.link, listed, entry.mtime));
        self.members.push(MemberFacts {
            path: entry.path.to_vec(),
            link: entry.link.to_vec(),
            kind: entry.kind,
            mtime: entry.mtime,
            start: entry.offset,
            header: entry.offset..entry.offset,
            content: entry.offset..entry.offset,
            is_complete: false,
            is_in_compressed_part: self.is_in_compressed_part,
            has_gap_before: std::mem::take(&mut self.has_gap) || has_layer_gap,
            has_wrong_checksum: false,
            is_unsupported: false,
            differs_from_directory: false,
            has_data_in_padding: false,
            follower: Follower::Nothing,
            comparison: comparison.unwrap_or(ListComparison::Unlisted),
        });

        if entry.kind.is_file() && self.begin_digest(entry, &path) { MemberAction::Read } else { MemberAction::Skip }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if let Some((hasher, _)) = &mut self.digest {
            hasher.update(&chunk.bytes);
        }
        ControlFlow::Continue(())
    }

    fn segment(&mut self, segment: &Segment) {
        let range = segment.offset..segment.offset + segment.bytes;
        match (segment.kind, self.members.last_mut()) {
            (MEMBER_HEADER, Some(member)) => {
                member.content = range.end..range.end;
                member.header = range;
            }
            (PAYLOAD | SPARSE_MAP, Some(member)) => member.content.end = range.end,
            (PAX_HEADER | GLOBAL_PAX_HEADER | GNU_LONG_NAME | GNU_LONG_LINK | LINK_HEADER, _) => {
                self.set_follower(Follower::Header);
            }
            (LOST, _) => self.has_gap = true,
            (END_MARKER | TRAILER, _) => {
                self.set_follower(Follower::Zeros);
                // The zeros that stand in for lost bytes look like the end of an archive.
                self.has_gap |= !self.is_in_compressed_part && self.proof.condition(&range) == Condition::Damaged;
            }
            (COMPRESSED_SEGMENT, _) => self.is_in_compressed_part = true,
            _ => {}
        }
    }

    fn finding(&mut self, finding: &Finding) {
        self.has_gap |= POSSIBLE_LOSS.contains(&finding.code) && !is_trailing_text(finding, self.input);
        if [&code::TAR_HEADER, &code::CPIO_HEADER].contains(&finding.code) {
            self.set_follower(Follower::OtherBytes);
        }
        if finding.code == &code::ZIP_DIRECTORY
            && let Ok(index) = self.members.binary_search_by_key(&finding.location.offset, |member| Some(member.start))
        {
            self.members[index].differs_from_directory = true;
        }
        if let Some(member) = self.members.last_mut() {
            member.has_wrong_checksum |= finding.code == &code::CPIO_CHECKSUM;
            member.is_unsupported |= finding.code == &code::ZIP_UNSUPPORTED && finding.location.entry.is_some();
            member.has_data_in_padding |= finding.code == &code::TAR_PADDING;
        }
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        if let Some(member) = self.members.last_mut() {
            self.has_gap |= !is_complete && !member.is_unsupported;
            member.is_complete = is_complete;
            if let Some((hasher, expected)) = self.digest.take()
                && !member.is_unsupported
            {
                let is_same = expected
                    .digest
                    .as_ref()
                    .is_some_and(|(_, digest)| hasher.finish().iter().any(|(_, own)| own == digest));
                member.comparison = compare(is_same, &expected, member.mtime);
            }
        }
        ControlFlow::Continue(())
    }
}

//! Decides the condition of one salvaged member.
//!
//! A member is proved if some evidence confirms it and none contradicts it. There are three kinds of evidence: the
//! checksums of the layers, the digests in lists, and the *framing* of the member, which is its header, its padding and
//! the header that follows.
//!
//! A member may have been damaged before the archive was compressed, and the checksum of the layer then still matches.
//! Lists and framing can therefore overrule that checksum. A [`Condition`] is greater the worse it is, so `max` picks
//! the worse of two conditions.
//!
//! A *gap* is a position at which bytes are missing. An *extension header* precedes the main header of a member and
//! holds what does not fit into it, such as a long name. An *initramfs* is a Linux boot image, which consists of
//! several cpio archives that may each be compressed.

use veritar_archive::tar::BLOCK_BYTES;
use veritar_core::{Condition, to_u64, to_usize};
use veritar_envelope::Proof;

use super::survey::{Follower, ListComparison, MemberFacts};

const BLOCK: u64 = BLOCK_BYTES as u64;

/// GNU tar, bsdtar and Python pad an archive to a multiple of this size.
pub(super) const TAR_RECORD_BYTES: u64 = 20 * BLOCK;

/// A path of this length may have been shortened to fit into a header.
const FULL_NAME_BYTES: usize = 99;

/// The facts about the archive that the conditions of its members depend on.
pub(super) struct ArchiveEvidence<'a> {
    pub(super) input: &'a [u8],
    /// Says which ranges of `input` the layers confirm, and where bytes are damaged or lost.
    pub(super) proof: &'a Proof,
    pub(super) members: &'a [MemberFacts],
    pub(super) is_tar: bool,
    /// Whether the end of the archive shows a program that did not clear its buffers.
    pub(super) is_by_old_program: bool,
    /// Whether the zeros after the last member are an ordinary end of an archive.
    pub(super) has_regular_end: bool,
    /// The condition of the members in the compressed parts of an initramfs.
    pub(super) compressed_parts: Condition,
}

impl ArchiveEvidence<'_> {
    /// Returns the condition of each member.
    pub(super) fn conditions(&self) -> Vec<Condition> {
        let is_padding_reliable = self.is_padding_reliable();
        let may_be_nested = self.possibly_nested_members();
        let conditions = self.members.iter().enumerate().map(|(index, member)| {
            let by_layers = self.by_layers(member);
            let by_framing = self.by_framing(member, self.members.get(index + 1), by_layers, is_padding_reliable);
            // Even with intact bytes, a member is unproved if its path may be wrong.
            let by_identity = Condition::proved_if(!may_be_nested[index] && !may_have_lost_name(member));
            with_comparison(by_layers.max(by_framing).max(by_identity), member)
        });
        conditions.collect()
    }

    /// Returns the condition of each member of a zip file, where a complete member has matched its own CRC-32. Only
    /// the central directory confirms its name, and that it does not come from an inner zip file.
    pub(super) fn conditions_in_zip(&self) -> Vec<Condition> {
        let mut is_after_gap = false;
        let condition = |member: &MemberFacts| {
            is_after_gap |= member.has_gap_before;
            if member.is_unsupported {
                return Condition::Unproved;
            }
            let is_own = !member.differs_from_directory && (self.has_regular_end || !is_after_gap);
            with_comparison(if member.is_complete { Condition::proved_if(is_own) } else { Condition::Damaged }, member)
        };
        self.members.iter().map(condition).collect()
    }

    /// Whether the checksum of a layer ends with a regular end of a tar after `member`. Whatever follows is then left
    /// over from an older file.
    fn ends_proved_archive(&self, member: &MemberFacts) -> bool {
        [BLOCK, TAR_RECORD_BYTES].into_iter().any(|unit| {
            let end = (member.content.end + 2 * BLOCK).next_multiple_of(unit);
            let is_proved = |range| self.proof.condition(&range) == Condition::Proved;
            let marker = self.input.get(to_usize(member.content.end)..to_usize(end));
            marker.is_some_and(|marker| marker.iter().all(|byte| *byte == 0))
                && is_proved(member.start..end)
                && (!is_proved(end..end + 1) || self.proof.has_gap(&(end..end + 1)))
        })
    }

    /// Whether non-zero padding is a sign of damage in this archive. Some old programs fill the padding with stale
    /// buffer contents. If most members have such padding, it comes from the writer and not from damage.
    fn is_padding_reliable(&self) -> bool {
        let has_leftovers =
            |member: &&MemberFacts| member.has_data_in_padding && member.follower != Follower::OtherBytes;
        let with_leftovers = self.members.iter().filter(has_leftovers).count();
        let with_content = self.members.iter().filter(|member| !member.content.is_empty()).count();
        let is_habit_of_writer = with_leftovers >= 2 && with_leftovers * 2 > with_content;
        !is_habit_of_writer && !self.is_by_old_program
    }

    /// Returns the condition of a member according to the layers around the archive.
    fn by_layers(&self, member: &MemberFacts) -> Condition {
        if member.is_in_compressed_part {
            return self.compressed_parts;
        }
        if self.proof.has_gap(&(member.start + 1..member.content.end)) {
            return Condition::Damaged;
        }

        let content = self.proof.condition(&member.content);
        let headers = self.proof.condition(&(member.start..member.content.start));
        // A tar header has its own checksum, but the content of an extension header, such as a long name, has none.
        let has_own_checksum = self.is_tar && member.header.start == member.start;
        let has_long_name = member.path.len().max(member.link.len()) > FULL_NAME_BYTES;
        let by_headers = match headers {
            Condition::Proved => Condition::Proved,
            // A member without content consists only of its header, so the header checksum proves it.
            Condition::Unproved => Condition::proved_if(has_own_checksum && member.content.is_empty()),
            // The layers report damage somewhere in the headers. If the main header holds the entire name, its own
            // checksum has confirmed that name, and the member is merely unproved.
            _ if has_own_checksum || (self.is_tar && !has_long_name) => Condition::Unproved,
            _ => Condition::Suspect,
        };
        content.max(by_headers)
    }

    /// Returns the best condition that the bytes after a member allow. If bytes were inserted into the member or
    /// removed from it, its padding and the next header are no longer at their expected offsets.
    fn by_framing(
        &self,
        member: &MemberFacts,
        next: Option<&MemberFacts>,
        by_layers: Condition,
        is_padding_reliable: bool,
    ) -> Condition {
        if !member.is_complete || member.has_wrong_checksum {
            return Condition::Damaged;
        }
        if member.content.is_empty() || self.is_damage_after(member, by_layers) {
            return Condition::Proved;
        }
        if member.has_data_in_padding && member.follower == Follower::OtherBytes {
            return Condition::Damaged;
        }
        if member.has_data_in_padding && is_padding_reliable {
            return Condition::Suspect;
        }

        // A last byte of zero is a warning sign. The end of the member may have been overwritten with zeros, or bytes
        // may have been lost so that the padding moved into the content.
        let last_byte = self.input.get(to_usize(member.content.end - 1));
        let ends_with_zero = member.is_in_compressed_part || last_byte == Some(&0);
        let next_start = next.map_or(to_u64(self.input.len()), |next| next.start);
        let is_aligned = next_start.wrapping_sub(member.start).is_multiple_of(BLOCK);
        let has_padding = !member.content.end.wrapping_sub(member.start).is_multiple_of(BLOCK);
        // If the data stops exactly where the zero padding begins, the content has probably not moved.
        let ends_where_expected = has_padding && !ends_with_zero;
        match member.follower {
            Follower::Nothing | Follower::Header => Condition::Proved,
            _ if self.is_tar && self.ends_proved_archive(member) => Condition::Proved,
            // Zeros follow the member. They have not overwritten its end if its last byte is not zero. In a cpio
            // archive, this case means that a valid trailer follows.
            Follower::Zeros if !self.is_tar || !ends_with_zero => Condition::Proved,
            // The member ends with a zero, so the zeros after it must look like a regular end of an archive.
            Follower::Zeros if next.is_none() && self.has_regular_end && is_aligned => Condition::Proved,
            Follower::Zeros if next.is_some() && is_end_of_record(member, next_start) => Condition::Proved,
            Follower::Zeros => Condition::Suspect,
            // Only the next header seems to be damaged.
            Follower::OtherBytes if self.is_tar && is_aligned && ends_where_expected => Condition::Unproved,
            Follower::OtherBytes => Condition::Suspect,
        }
    }

    /// Whether the layers report damage directly after a member. Faulty padding or a faulty next header is then
    /// explained by that damage, and is no evidence against the member.
    fn is_damage_after(&self, member: &MemberFacts, by_layers: Condition) -> bool {
        if member.is_in_compressed_part {
            return false;
        }
        let end = member.content.end;
        // This is the distance from `end` to the next block boundary, with blocks counted from the start of the member.
        let padding = if self.is_tar { member.start.wrapping_sub(end) % BLOCK } else { 0 };
        let next_header_end = (end + padding + BLOCK).min(to_u64(self.input.len()));
        let after = self.proof.condition(&(end..next_header_end));
        let is_lost = after == Condition::Damaged || self.proof.has_gap(&(end..end + 1));
        let proof_ends_with_member = by_layers == Condition::Proved && after != Condition::Proved;
        is_lost || proof_ends_with_member
    }

    /// Returns for each member whether it may really belong to a nested tar.
    ///
    /// If the header of a nested tar is lost, its members look like members of the outer archive. They then begin
    /// after a gap, and are followed by an end marker that is not the end of the outer archive.
    fn possibly_nested_members(&self) -> Vec<bool> {
        let mut is_nested = vec![false; self.members.len()];
        let mut first_after_gap = None;
        for (index, member) in self.members.iter().enumerate() {
            let follows_zeros = index > 0 && self.members[index - 1].follower == Follower::Zeros;
            if member.has_gap_before && !follows_zeros {
                first_after_gap = Some(index);
            }

            let is_real_end = index + 1 == self.members.len() && self.has_regular_end;
            let after = member.content.end..member.content.end + 2 * BLOCK;
            let is_marker = member.follower == Follower::Zeros && self.proof.condition(&after) != Condition::Damaged;
            let may_end_nested_tar = self.is_tar && is_marker && !is_real_end;
            if may_end_nested_tar && let Some(first) = first_after_gap.take() {
                is_nested[first..=index].fill(true);
            }
        }
        is_nested
    }
}

/// Whether the zeros between `member` and `next_start` are a regular end of a tar: either two zero blocks, or two
/// zero blocks and the padding up to the end of a record.
fn is_end_of_record(member: &MemberFacts, next_start: u64) -> bool {
    let zeros = next_start.saturating_sub(member.content.end) / BLOCK * BLOCK;
    zeros == 2 * BLOCK || (next_start.is_multiple_of(TAR_RECORD_BYTES) && zeros < TAR_RECORD_BYTES + 2 * BLOCK)
}

/// Whether an extension header with the full name or the map of holes may be lost in the gap before a member.
fn may_have_lost_name(member: &MemberFacts) -> bool {
    let is_shortened = member.path.len().max(member.link.len()) >= FULL_NAME_BYTES;
    let is_sparse = memchr::memmem::find(&member.path, b"GNUSparseFile.").is_some();
    let needs_extension_header = is_shortened || is_sparse;
    let has_extension_header = member.header.start != member.start;
    member.has_gap_before && needs_extension_header && !has_extension_header
}

/// Combines the `condition` of a member with the result of comparing it with a list.
fn with_comparison(condition: Condition, member: &MemberFacts) -> Condition {
    match member.comparison {
        ListComparison::Match if member.is_complete => Condition::Proved,
        ListComparison::Match | ListComparison::Unlisted => condition,
        ListComparison::OtherVersion => condition.max(Condition::Unproved),
        // The member differs from the list. If the list is in a worse condition than the member, the list may be wrong
        // instead of the member.
        ListComparison::Mismatch(list) if list > condition => condition.max(Condition::Unproved),
        ListComparison::Mismatch(_) => Condition::Damaged,
    }
}

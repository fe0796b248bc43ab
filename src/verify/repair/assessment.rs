//! Decides what can be claimed about a salvaged archive and each of its members.
//!
//! The archive is walked twice. The first walk collects the checksum lists among its members, and the second records
//! the facts about each member. A *gap* is a position at which bytes or members may have been lost.
//!
//! Each member gets a [`Condition`]. From best to worst, it is *proved* by a checksum, *unproved*, *suspect* or
//! *damaged*. A *record* is a group of 20 blocks, which is the unit in which tar programs write.

use std::collections::BTreeSet;

use veritar_archive::WalkSummary;
use veritar_archive::tar::EndMarker;
use veritar_core::code::{self, Code, Severity};
use veritar_core::{Condition, Finding, normalized, to_u64, to_usize};
use veritar_envelope::{Decoding, Format, Integrity, SalvagedArchive, end_of_intact_data};

use super::duplicates::{Renaming, resolve_duplicates};
use super::evidence::{ArchiveEvidence, TAR_RECORD_BYTES};
use super::expected::{ExpectedMembers, ListCollector};
use super::inner_checksums;
use super::survey::{ListComparison, MemberFacts, Survey, TRAILING_DATA, is_trailing_text, walk_content};
use crate::error::Error;
use crate::options::ReadOptions;
use crate::read::settle::ReadOutcome;

/// These findings show that the zeros after the last member are not a regular end of the archive.
const IRREGULAR_END: [&Code; 3] = [&code::TAR_TRAILING, &code::TAR_ZEROS_AT_END, &code::TAR_LONG_PADDING];

/// The size of the two zero blocks that end a tar.
const END_MARKER_BYTES: usize = 1024;

/// The certainty that a new file holds everything that was backed up. The variants are ordered from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Certainty {
    /// A digest confirms the file, or checksums confirm every member and no byte is lost.
    Proved,
    /// Nothing is known to be lost or wrong, but the evidence is not complete.
    Probable,
    /// Members are unproved, damaged or missing.
    Partial,
}

/// The conclusions about one member.
#[derive(Debug, Clone)]
pub struct AssessedMember {
    /// How well the evidence supports the content of the member.
    pub condition: Condition,
    pub(super) facts: MemberFacts,
    pub(super) renaming: Renaming,
}

/// The conclusions about a salvaged archive.
#[derive(Debug, Clone)]
pub struct SalvageAssessment {
    /// The members, in the order of the archive.
    pub members: Vec<AssessedMember>,
    /// Whether any evidence shows that the archive is damaged.
    pub is_damaged: bool,
    pub(super) certainty: Certainty,
    pub(super) has_gap_at_end: bool,
    /// Whether an earlier repair wrote the archive, so that its checksums prove nothing.
    pub(super) was_salvaged: bool,
    /// `Tar`, `Cpio`, `Zip` or `File`. `None` if the content is of an unknown kind.
    pub(super) format: Option<Format>,
    /// The expected members that were not found.
    pub(super) missing: Vec<Vec<u8>>,
    /// The limit at which reading stopped.
    pub(super) limit: Option<Finding>,
}

impl SalvageAssessment {
    /// Whether the content is an archive with members, as opposed to a single file such as a dump.
    pub(super) fn has_members(&self) -> bool {
        !self.members.is_empty() && self.format != Some(Format::File)
    }
}

/// Reads the members of `archive`, and weighs the evidence for each.
///
/// # Errors
/// Fails if a temporary file cannot be read.
pub fn assess_members(
    archive: &SalvagedArchive,
    expected: &ExpectedMembers,
    options: &ReadOptions,
) -> Result<SalvageAssessment, Error> {
    let input = &*archive.content.bytes;
    let mut proof = archive.content.proof.clone();
    let (outcome, lists) = walk_content(archive, ListCollector::new(&proof), options)?;
    let (found, paths) = lists.map(|lists| (lists.found, lists.paths)).unwrap_or_default();
    let (expected, lists_in_archive) = (&*expected.matched_with(&paths), found.matched_with(&paths));
    drop(paths);
    let was_salvaged = has_finding(&outcome, &[&code::SALVAGE_UNPROVED]);
    if was_salvaged {
        // An earlier repair has put new checksums around members that may be wrong, so those checksums prove nothing.
        proof.clear_proved();
    }

    let (outcome, survey) =
        walk_content(archive, Survey::new(input, &proof, [expected, &lists_in_archive], options), options)?;
    let walk_limit = outcome.all_findings().find(|finding| finding.code == &code::LIMIT_REACHED);
    let limit = archive.limit.as_ref().or(walk_limit).cloned();
    let (Some(summary), Some(survey)) = (outcome.summary, survey) else {
        // The content could not be walked, so nothing is known about its members.
        return Ok(SalvageAssessment {
            members: Vec::new(),
            is_damaged: archive.is_damaged(),
            certainty: Certainty::Partial,
            has_gap_at_end: true,
            was_salvaged,
            format: outcome.summary.map(|summary| summary.format),
            missing: Vec::new(),
            limit,
        });
    };

    // The outer layers are already decoded, so any layers that this walk reports are parts of an initramfs. That is a
    // Linux boot image, which consists of several cpio archives that may each be compressed.
    let are_parts_intact = outcome.layers.iter().all(|part| end_of_intact_data(part) == Some(part.input_bytes));
    let has_gap_at_end = survey.has_gap_at_end() || summary.end_marker == EndMarker::Missing || !are_parts_intact;
    let evidence = ArchiveEvidence {
        input,
        proof: &proof,
        members: &survey.members,
        is_by_old_program: has_finding(&outcome, &[&code::TAR_LEFTOVERS, &code::TAR_UNMARKED_END]),
        is_tar: summary.format == Format::Tar,
        has_regular_end: summary.end_marker == EndMarker::Complete && !has_finding(&outcome, &IRREGULAR_END),
        compressed_parts: Condition::proved_if(
            !was_salvaged && outcome.layers.iter().all(|part| part.integrity == Integrity::Verified),
        ),
    };
    let conditions = if summary.format == Format::Zip { evidence.conditions_in_zip() } else { evidence.conditions() };
    let mut members = Vec::new();
    for (facts, condition) in survey.members.into_iter().zip(conditions) {
        members.push(AssessedMember { condition, facts, renaming: Renaming::default() });
    }
    if summary.format == Format::File && proof.has_gap(&(0..u64::MAX)) {
        mark_damaged_unless_digest_matches(&mut members);
    }
    if archive.has_failed_checksum {
        mark_only_unproved_file(&mut members);
    }

    // Only the user's lists can show that a member is missing. A list inside the archive may name files that were never
    // packed.
    let missing = missing_members(expected, &members);
    let has_errors = has_errors(&outcome, &summary);
    let differs_from_lists = !missing.is_empty() || members.iter().any(contradicts_list);
    let has_damaged_structure = has_errors
        || has_moved_bytes(&outcome, &members)
        || outcome.all_findings().any(|finding| may_hide_members(finding, input));
    let is_damaged = archive.is_damaged() || has_damaged_structure || differs_from_lists;
    // Such a member may have been damaged before it was archived, so it says nothing about the archive.
    if matches!(summary.format, Format::Tar | Format::Cpio) {
        inner_checksums::mark_damaged(&mut members, archive, options)?;
    }

    let mut assessment = SalvageAssessment {
        members,
        is_damaged,
        certainty: Certainty::Partial,
        has_gap_at_end,
        was_salvaged,
        format: Some(summary.format),
        missing,
        limit,
    };
    if !has_errors {
        assessment.certainty = certainty(&assessment, archive);
    }
    if assessment.is_damaged && assessment.certainty != Certainty::Proved {
        resolve_duplicates(&mut assessment.members, input);
    }
    Ok(assessment)
}

impl SalvageAssessment {
    /// Whether a listed member is missing or has another digest.
    #[doc(hidden)]
    pub fn differs_from_lists(&self) -> bool {
        !self.missing.is_empty() || self.members.iter().any(contradicts_list)
    }
}

/// Handles content that is a single file, such as a dump, and has a gap. Without tar headers, nothing shows whether the
/// gap lies within the file. The file therefore counts as damaged unless it matches a digest.
fn mark_damaged_unless_digest_matches(files: &mut [AssessedMember]) {
    for file in files {
        if file.facts.comparison != ListComparison::Match {
            file.condition = Condition::Damaged;
        }
    }
}

/// Blames a failed checksum on the only file that nothing proves.
fn mark_only_unproved_file(members: &mut [AssessedMember]) {
    let is_candidate =
        |member: &&mut AssessedMember| member.facts.kind.is_file() && member.condition != Condition::Proved;
    let mut candidates = members.iter_mut().filter(is_candidate);
    if let (Some(only), None) = (candidates.next(), candidates.next()) {
        mark_damaged_unless_digest_matches(std::slice::from_mut(only));
    }
}

/// Returns the expected paths that none of the `members` has.
fn missing_members(expected: &ExpectedMembers, members: &[AssessedMember]) -> Vec<Vec<u8>> {
    let found: BTreeSet<_> = members.iter().map(|member| normalized(&member.facts.path)).collect();
    expected.paths().filter(|path| !found.contains(path.as_slice())).cloned().collect()
}

/// Whether bytes seem to have been inserted or removed, so that a member no longer ends where its header says.
fn has_moved_bytes(outcome: &ReadOutcome, members: &[AssessedMember]) -> bool {
    has_finding(outcome, &[&code::TAR_PADDING, &code::TAR_PARTIAL_BLOCK])
        && members.iter().any(|member| member.condition >= Condition::Suspect)
}

/// Whether a member is damaged and differs from its entry in a list.
fn contradicts_list(member: &AssessedMember) -> bool {
    matches!(member.facts.comparison, ListComparison::Mismatch(_)) && member.condition == Condition::Damaged
}

/// Decides the certainty for an archive that was read without errors.
fn certainty(assessment: &SalvageAssessment, archive: &SalvagedArchive) -> Certainty {
    let members = &assessment.members;
    let has_gap = assessment.has_gap_at_end || members.iter().any(|member| member.facts.has_gap_before);
    // An earlier repair may have lost members without leaving a gap.
    let may_lack_members = has_gap || assessment.was_salvaged || !assessment.missing.is_empty();
    let are_all_proved = !members.is_empty() && members.iter().all(|member| member.condition == Condition::Proved);
    let is_complete = are_all_proved && !may_lack_members;
    let is_every_byte_checked =
        archive.decoding <= Decoding::Complete && archive.undone.iter().all(|undone| undone.is_certain);
    match (is_complete, is_every_byte_checked) {
        (true, true) => Certainty::Proved,
        (true, false) => Certainty::Probable,
        (false, _) => Certainty::Partial,
    }
}

fn has_finding(outcome: &ReadOutcome, codes: &[&Code]) -> bool {
    outcome.all_findings().any(|finding| codes.contains(&finding.code))
}

fn has_errors(outcome: &ReadOutcome, summary: &WalkSummary) -> bool {
    let is_error = |finding: &Finding| finding.severity == Severity::Error && finding.code != &code::SALVAGE_UNPROVED;
    let lacks_marker = summary.end_marker == EndMarker::Missing && !has_finding(outcome, &[&code::TAR_UNMARKED_END]);
    !outcome.is_complete() || lacks_marker || outcome.all_findings().any(is_error)
}

/// Whether a warning about the data after an archive can mean that members are lost.
///
/// Two kinds of trailing data are harmless: text, and the stale buffer contents with which old programs fill the last
/// record of a tar.
fn may_hide_members(finding: &Finding, input: &[u8]) -> bool {
    if finding.code == &code::CPIO_ZEROS {
        return true;
    }
    if !TRAILING_DATA.contains(&finding.code) {
        return false;
    }

    let data = finding.location.offset.and_then(|offset| input.get(to_usize(offset)..)).unwrap_or_default();
    if data.is_empty() {
        return true;
    }
    let is_stale_buffer = finding.code == &code::TAR_TRAILING && only_fills_last_record(data, input);
    let is_harmless = is_stale_buffer || is_trailing_text(finding, input);
    !is_harmless
}

/// Whether `data`, which follows the end marker of `tar`, seems to be there only to complete the last record.
fn only_fills_last_record(data: &[u8], tar: &[u8]) -> bool {
    let is_within_last_record =
        to_u64(data.len()) < TAR_RECORD_BYTES && to_u64(tar.len()).is_multiple_of(TAR_RECORD_BYTES);
    // Data that ends with an end marker may be the remains of further members.
    is_within_last_record && !data.ends_with(&[0; END_MARKER_BYTES])
}

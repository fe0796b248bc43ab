//! Decides what can be claimed about a salvaged archive and each of its members.

use std::collections::BTreeSet;

use veritar_archive::WalkSummary;
use veritar_archive::tar::EndMarker;
use veritar_core::code::{self, Code, Severity};
use veritar_core::{Condition, Finding, normalized, to_u64, to_usize};
use veritar_envelope::{Decoding, Format, Integrity, SalvagedArchive, end_of_intact_data};

use super::duplicates::{Renaming, resolve_duplicates};
use super::evidence::{Evidence, RECORD_BYTES};
use super::expected::{ExpectedMembers, ListCollector};
use super::survey::{Comparison, MemberFacts, Survey, TRAILING_DATA, is_trailing_text, walk_content};
use crate::error::Error;
use crate::options::ReadOptions;
use crate::settle::ReadOutcome;

/// The findings which show that the zeros after the last member are no ordinary end.
const IRREGULAR_END: [&Code; 3] = [&code::TAR_TRAILING, &code::TAR_ZEROS_AT_END, &code::TAR_LONG_PADDING];

/// How sure it is that a new file holds everything that was backed up, from the best result to the worst.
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
    /// The evidence for its content.
    pub condition: Condition,
    pub(super) facts: MemberFacts,
    pub(super) renaming: Renaming,
}

/// The conclusions about a salvaged archive.
#[derive(Debug, Clone)]
pub struct Assessment {
    /// The members, in the order of a walk.
    pub members: Vec<AssessedMember>,
    /// Whether anything shows damage.
    pub is_damaged: bool,
    pub(super) certainty: Certainty,
    pub(super) has_gap_at_end: bool,
    /// Whether an earlier repair wrote the archive, so that its checksums prove nothing.
    pub(super) was_salvaged: bool,
    /// `Tar`, `Cpio` or `File`. `None` if the content is of an unknown kind.
    pub(super) format: Option<Format>,
    /// The expected members that were not found.
    pub(super) missing: Vec<Vec<u8>>,
    /// The limit at which reading stopped.
    pub(super) limit: Option<Finding>,
}

impl Assessment {
    /// Whether the content is an archive with members, and not a single file such as a dump.
    pub(super) fn has_members(&self) -> bool {
        !self.members.is_empty() && self.format != Some(Format::File)
    }
}

/// Reads the members of `archive`, and weighs the evidence for each.
///
/// # Errors
/// A temporary file could not be read.
pub fn assess_members(
    archive: &SalvagedArchive,
    expected: &ExpectedMembers,
    options: &ReadOptions,
) -> Result<Assessment, Error> {
    let input = &*archive.content.bytes;
    let mut proof = archive.content.proof.clone();
    let (outcome, lists) = walk_content(archive, ListCollector::new(&proof), options)?;
    let lists_in_archive = lists.map(|lists| lists.found).unwrap_or_default();
    let was_salvaged = has_finding(&outcome, &[&code::SALVAGE_UNPROVED]);
    if was_salvaged {
        proof.clear_proved();
    }

    let (outcome, survey) =
        walk_content(archive, Survey::new(input, &proof, [expected, &lists_in_archive], options), options)?;
    let walk_limit = outcome.all_findings().find(|finding| finding.code == &code::LIMIT_REACHED);
    let mut assessment = Assessment {
        members: Vec::new(),
        is_damaged: archive.is_damaged(),
        certainty: Certainty::Partial,
        has_gap_at_end: true,
        was_salvaged,
        format: outcome.summary.map(|summary| summary.format),
        missing: Vec::new(),
        limit: archive.limit.as_ref().or(walk_limit).cloned(),
    };
    let (Some(summary), Some(survey)) = (outcome.summary, survey) else { return Ok(assessment) };

    let are_parts_intact = outcome.layers.iter().all(|part| end_of_intact_data(part) == Some(part.input_bytes));
    assessment.has_gap_at_end =
        survey.has_gap_at_end() || summary.end_marker == EndMarker::Missing || !are_parts_intact;
    let evidence = Evidence {
        input,
        proof: &proof,
        members: &survey.members,
        is_tar: summary.format == Format::Tar,
        has_regular_end: summary.end_marker == EndMarker::Complete && !has_finding(&outcome, &IRREGULAR_END),
        compressed_parts: Condition::proved_if(
            !was_salvaged && outcome.layers.iter().all(|part| part.integrity == Integrity::Verified),
        ),
    };
    let conditions = evidence.conditions();
    let assessed = |(facts, condition)| AssessedMember { condition, facts, renaming: Renaming::default() };
    assessment.members = survey.members.into_iter().zip(conditions).map(assessed).collect();
    if summary.format == Format::File && proof.has_gap(&(0..u64::MAX)) {
        // A single file has no framing that shows whether its start or end is there.
        let unconfirmed = assessment.members.iter_mut().filter(|file| file.facts.comparison != Comparison::Match);
        unconfirmed.for_each(|file| file.condition = Condition::Damaged);
    }

    // Lists in an archive can name files that were never in it, so only the user's lists count here.
    let found: BTreeSet<_> = assessment.members.iter().map(|member| normalized(&member.facts.path)).collect();
    let missing = expected.paths().filter(|path| !found.contains(path.as_slice())).cloned().collect();
    assessment.missing = missing;

    let has_errors = has_errors(&outcome, &summary);
    let differs = |member: &AssessedMember| {
        matches!(member.facts.comparison, Comparison::Mismatch(_)) && member.condition == Condition::Damaged
    };
    let has_moved_bytes = has_finding(&outcome, &[&code::TAR_PADDING, &code::TAR_PARTIAL_BLOCK])
        && assessment.members.iter().any(|member| member.condition >= Condition::Suspect);
    assessment.is_damaged |= has_errors
        || has_moved_bytes
        || !assessment.missing.is_empty()
        || assessment.members.iter().any(differs)
        || outcome.all_findings().any(|finding| may_hide_members(finding, input));
    if !has_errors {
        assessment.certainty = certainty(&assessment, archive);
    }
    if assessment.is_damaged && assessment.certainty != Certainty::Proved {
        resolve_duplicates(&mut assessment.members, input);
    }
    Ok(assessment)
}

/// The certainty for an archive that was read without errors.
fn certainty(assessment: &Assessment, archive: &SalvagedArchive) -> Certainty {
    let is_complete = !assessment.has_gap_at_end
        && !assessment.was_salvaged
        && assessment.missing.is_empty()
        && !assessment.members.is_empty()
        && assessment
            .members
            .iter()
            .all(|member| member.condition == Condition::Proved && !member.facts.has_gap_before);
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
    !outcome.is_complete() || summary.end_marker == EndMarker::Missing || outcome.all_findings().any(is_error)
}

/// Whether a warning about the data after an archive can mean that members are lost. Text and the leftovers with which
/// old programs fill their last record are harmless.
fn may_hide_members(finding: &Finding, input: &[u8]) -> bool {
    if finding.code == &code::CPIO_ZEROS {
        return true;
    }
    if !TRAILING_DATA.contains(&finding.code) {
        return false;
    }
    let data = finding.location.offset.and_then(|offset| input.get(to_usize(offset)..)).unwrap_or_default();
    let has_own_end = data.ends_with(&[0; 1024]);
    let fills_record = to_u64(data.len()) < RECORD_BYTES && to_u64(input.len()).is_multiple_of(RECORD_BYTES);
    let is_leftover = finding.code == &code::TAR_TRAILING && fills_record && !has_own_end;
    data.is_empty() || !is_leftover && !is_trailing_text(finding, input)
}

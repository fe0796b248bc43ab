//! Decides the final severity of every finding.
//!
//! A finding starts with the severity of its code or rule. The user's settings replace that, and the circumstances of
//! the verification may then lower it to `Info`. A finding is only left out if its check does not apply to
//! the input, or if it does not concern an extraction.

use veritar_core::code::{self, Code, OnError, Severity};
use veritar_core::{ArchiveCondition, Area, Finding, FindingKind};
use veritar_envelope::Format;
use veritar_rule::Evaluation;

use crate::read::settle::ReadOutcome;
use crate::severity_overrides::SeverityOverrides;
use crate::verdict::relaxed::RelaxedChecks;

/// The circumstances that make some findings irrelevant.
pub(crate) struct Grading {
    /// The format of the innermost content, such as tar, directory or single file. It is `None` if nothing was read.
    pub(crate) format: Option<Format>,
    /// Whether the archive was read to its end.
    pub(crate) is_complete: bool,
    /// Whether a program was writing to the directory that was read.
    pub(crate) is_in_use: bool,
    /// Whether no product's rules apply, and the user has accepted all that is irregular about the end of the archive.
    pub(crate) accepts_end: bool,
    /// Whether the user has made the rules' error about an irregular end a note. Its warnings then say nothing new.
    pub(crate) ignores_end: bool,
    /// Whether extra zeros at the end are normal for the product that wrote the archive, according to its rule set.
    pub(crate) allows_zeros_at_end: bool,
    /// Whether a receipt proves that `veritar backup command` has verified and published these bytes. That command
    /// accepts an archive that no rules match.
    pub(crate) needs_no_rules: bool,
    /// Whether SQL is accepted if it ends cleanly, although it has no end marker.
    pub(crate) needs_no_end_marker: bool,
    /// Whether the archive may be smaller than the previous one by design, and no rule limits that.
    pub(crate) may_be_smaller: bool,
}

impl Grading {
    /// Whether the check behind `finding` means anything for this input.
    pub(crate) fn applies(&self, finding: &Finding) -> bool {
        // The files of a directory have no order.
        let is_about_order = self.format == Some(Format::Folder) && *finding.code == code::POSTGRES_ORDER;
        let is_about_size = self.may_be_smaller && *finding.code == code::RULE_SHRUNK;
        !is_about_order && !is_about_size
    }
    pub(crate) fn grade(&self, finding: Finding, relaxed_checks: &mut RelaxedChecks<'_>) -> Finding {
        let finding = relaxed_checks.apply_severity(finding);
        if self.is_irrelevant(finding.code) { finding.with_severity(Severity::Info) } else { finding }
    }

    fn is_irrelevant(&self, code: &'static Code) -> bool {
        // If a program was writing to the directory, any problem may just be a half-written file. Only the finding that
        // says so keeps its severity.
        if self.is_in_use && code != &code::SOURCE_CHANGED {
            return true;
        }

        if code == &code::ENTRY_LINK_OUTSIDE {
            // A directory is not extracted, so its links cannot lead anywhere unexpected.
            self.format == Some(Format::Folder)
        } else if veritar_probe::is_early_end(code) {
            // A truncated layer already explains why the dump inside it is truncated.
            self.format == Some(Format::File) && !self.is_complete
        } else if code == &code::RULE_TAR_POLICY {
            self.accepts_end
        } else if [&code::TAR_END_MISSING, &code::TAR_TRAILING].contains(&code) {
            self.ignores_end
        } else if code == &code::SQL_NO_END {
            self.needs_no_end_marker
        } else if code == &code::RULES_NONE {
            self.needs_no_rules && self.is_complete
        } else {
            code == &code::TAR_ZEROS_AT_END && self.allows_zeros_at_end
        }
    }
}

/// Whether the end of an archive is irregular, and the user has lowered all `findings` about that to `info`.
pub(crate) fn is_irregular_end_accepted(findings: &[Finding], severities: &SeverityOverrides) -> bool {
    let codes = [&code::TAR_END_MISSING, &code::TAR_TRAILING, &code::CPIO_TRAILING];
    let mut irregular = findings.iter().filter(|finding| codes.contains(&finding.code)).peekable();
    irregular.peek().is_some() && irregular.all(|finding| severities.get(finding.code) == Some(Severity::Info))
}

/// What is known about the origin of a problem in the content of a member.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum FaultOrigin {
    /// The member is a file in a directory.
    File,
    /// The member is a sidecar file, so the checksums of the archive say nothing about it.
    Sidecar,
    /// A checksum shows that the archive has not changed.
    BeforeArchiving,
    /// The archive itself may have been damaged.
    Unknown,
}

impl FaultOrigin {
    /// Returns what can be claimed about the faulty members of an archive.
    pub(crate) fn of(read: &ReadOutcome) -> Self {
        if !read.is_complete() || read.condition() > ArchiveCondition::PossiblyDamaged {
            Self::Unknown
        } else if read.is_directory {
            Self::File
        } else if read.records.has_matching_digest || read.has_own_checksum() {
            Self::BeforeArchiving
        } else {
            Self::Unknown
        }
    }
}

/// Returns the findings of the rules and content checks that matter for an extraction, with their severity for it.
pub(crate) fn relevant_rule_findings(rules: &mut Evaluation, origin: FaultOrigin) -> impl Iterator<Item = Finding> {
    // A missing end marker and trailing data can mean that members are lost, so these errors remain.
    let is_about_container = |finding: &Finding| finding.code == &code::RULE_TAR_POLICY;
    let (about_container, mut about_content): (Vec<_>, Vec<_>) = rules.findings.drain(..).partition(is_about_container);
    about_content.retain(|finding| !Area::of(finding.code).is_irrelevant_to_extraction());
    about_content.append(&mut rules.content_findings);

    let shows_change = |finding: &&Finding| {
        finding.severity == Severity::Error
            && finding.kind() == FindingKind::Damaged
            && ![&code::CHECKSUM_MISMATCH, &code::SQL_MESSAGE].contains(&finding.code)
    };
    let doubt = about_content.iter().find(shows_change).filter(|_| origin == FaultOrigin::Unknown).map(|damage| {
        let message = "the file is damaged, and no checksum shows that it was archived like that";
        Finding::new(&code::SOURCE_UNPROVED, damage.location.clone(), message)
    });

    about_container.into_iter().chain(doubt).chain(about_content.into_iter().map(move |mut finding| {
        let is_damage = finding.code.on_error == OnError::Fail;
        let is_unread = !is_damage && Area::of(finding.code).is_unread_if_inconclusive();
        // Without another checksum, a list in the archive is the only evidence for its content.
        let is_change_in_archive = *finding.code == code::CHECKSUM_MISMATCH && origin == FaultOrigin::Unknown;
        if is_change_in_archive || finding.warns_of_lost_data() {
            return finding;
        }
        if finding.severity != Severity::Error || is_unread {
            return finding.with_severity(Severity::Info);
        }
        if is_damage && finding.code != &code::SQL_MESSAGE {
            let fix = if origin == FaultOrigin::BeforeArchiving {
                "This file already had the problem when it was archived. If you need it, try an earlier backup."
            } else {
                "The damage may have happened inside the archive. Try another copy of it, or an earlier backup."
            };
            finding.fix = Some(fix.to_owned());
        }
        finding.with_severity(Severity::Warning)
    }))
}

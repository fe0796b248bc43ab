//! Defines which warnings suggest that an archive has lost data although it passes, and compares two backups by these
//! *loss warnings* and by their empty databases.

use std::borrow::Cow;
use std::collections::BTreeMap;

use veritar_core::code::{self, Code};
use veritar_core::{MAX_FAULTS_PER_CODE, escaped_short, normalized};

use super::database_states::DatabaseStates;
use super::incremental::marks_incremental_backup;
use super::undated_path::UndatedPath;
use super::{Finding, Receipt};

/// The warnings that mean that data may have been lost, although there is also a harmless explanation.
const LOSS_WARNINGS: [&Code; 5] = [
    &code::CHECKSUM_DIFFERS,
    &code::CHECKSUM_MISSING,
    &code::COMPRESSED_ZEROS,
    &code::CPIO_ZEROS,
    &code::TAR_LONG_PADDING,
];

/// The findings about an empty member. They are normal for some sources, so they only suggest a loss when they are new.
const EMPTINESS_FINDINGS: [&Code; 4] =
    [&code::CONTENT_EMPTY_ARCHIVE, &code::CONTENT_NO_BACKUP, &code::DUMP_NO_ROWS, &code::DUMP_NO_TABLE];

/// Whether `code` is one of the warnings that data may have been lost. An archive with such a warning can pass, but
/// reports do not call it intact, and an outer archive inherits the warning.
#[must_use]
pub fn suggests_data_loss(code: &Code) -> bool {
    LOSS_WARNINGS.contains(&code)
}

/// What the receipt of one backup says about data that may be missing or damaged, for each member.
///
/// The codes of the warnings alone cannot tell whether a loss is new. If one dump is always empty, the backups have the
/// same codes before and after a second dump is lost.
#[derive(Debug, Clone, Default)]
pub struct LossEvidence {
    warnings: BTreeMap<Place, Affected>,
    /// Whether the backup may have further loss warnings or empty databases that its receipt does not list.
    may_be_incomplete: bool,
    databases: DatabaseStates,
}

impl LossEvidence {
    /// Describes a loss that this backup may have, but `earlier` did not have. Returns `None` only if there is none.
    #[must_use]
    pub fn further_loss(&self, earlier: &Self) -> Option<String> {
        let new_warning = self.warnings.iter().find(|(place, _)| self.has_more_at(place, earlier));
        if let Some((place, affected)) = new_warning {
            return Some(match affected.last_member.as_str() {
                "" => place.code.to_owned(),
                member => format!("{} for {member}", place.code),
            });
        }
        if let Some(loss) = self.databases.loss_since(&earlier.databases) {
            return Some(loss);
        }
        let too_many = "too many members are empty or damaged to compare them; if that is harmless, exclude them with \
            --skip-content";
        self.may_be_incomplete.then(|| too_many.to_owned())
    }

    /// Whether `finding`, which belongs to this backup, is a loss warning about more files than `earlier` had lost.
    #[must_use]
    pub fn is_new(&self, finding: &Finding, earlier: &Self) -> bool {
        Place::of(finding).is_some_and(|place| self.has_more_at(&place, earlier))
    }

    /// Returns the escaped path of a dump or database that is empty in this backup, but had data in `earlier`.
    #[must_use]
    pub fn emptied_database<'a>(&'a self, earlier: &'a Self) -> Option<&'a str> {
        self.databases.emptied_member(&earlier.databases)
    }

    /// Returns the escaped path of a dump or database that had data in `earlier`, and that this backup lacks.
    #[must_use]
    pub fn vanished_database<'a>(&self, earlier: &'a Self) -> Option<&'a str> {
        self.databases.vanished_member(&earlier.databases)
    }

    fn has_more_at(&self, place: &Place, earlier: &Self) -> bool {
        let count = |evidence: &Self| evidence.warnings.get(place).map_or(0, |affected| affected.count(place.code));
        count(self) > count(earlier)
    }

    fn add_finding(&mut self, finding: &Finding) {
        let path = member_path(finding);
        if is_about_emptiness(&finding.code) && finding.entry.is_some() {
            self.databases.add_empty_member(&path);
        }
        if let Some(place) = Place::of(finding) {
            self.warnings.entry(place).or_default().add(path, affected_files(finding));
        }
    }
}

impl Receipt {
    /// Collects the signs that the archive has lost data.
    pub fn loss_evidence(&self) -> LossEvidence {
        self.loss_evidence_with(&[])
    }

    /// Like [`Self::loss_evidence`], for this full backup together with the incremental backups that follow it. A dump
    /// counts as having data if any archive of the chain has it with data, because a restore can stop at that archive.
    pub fn loss_evidence_with(&self, increments: &[&Self]) -> LossEvidence {
        let mut findings: Vec<&Finding> = self.archive_report().iter().flat_map(|full| &full.findings).collect();
        let mut databases = self.archive_report().map(|full| full.databases.clone()).unwrap_or_default();
        let reports = || increments.iter().filter_map(|increment| increment.archive_report());
        for increment in reports() {
            for rewritten in increment.databases.iter().filter(|database| !database.is_empty) {
                let is_about_it = |finding: &Finding| member_path(finding) == rewritten.member.as_bytes();
                let has_remained = |finding: &Finding| {
                    increment.findings.iter().any(|later| later.code == finding.code && is_about_it(later))
                };
                findings.retain(|finding| !is_about_it(finding) || has_remained(finding));
                databases.retain(|database| !database.is_empty || database.member != rewritten.member);
            }
        }

        let mut evidence = LossEvidence { databases: DatabaseStates::new(&databases), ..LossEvidence::default() };
        for increment in reports() {
            evidence.databases.add_data_of(DatabaseStates::new(&increment.databases));
        }
        for finding in &findings {
            evidence.add_finding(finding);
        }

        let has_omitted = findings.iter().any(|finding| notes_omitted_loss_warnings(finding, &evidence.warnings));
        evidence.may_be_incomplete = self.is_report_omitted()
            || has_omitted
            || has_member_at_limit(&findings)
            || evidence.databases.may_have_more_empty;
        evidence
    }
}

/// The members that have the same problem, and the same path apart from dates.
#[derive(Debug, Clone, Default)]
struct Affected {
    /// The number of affected files for each member. An inner archive or a checksum list can have several.
    files_by_member: BTreeMap<Vec<u8>, u64>,
    /// The escaped path of the last member.
    last_member: String,
}

impl Affected {
    fn add(&mut self, member: Vec<u8>, files: u64) {
        self.last_member = escaped_short(&member);
        let count = self.files_by_member.entry(member).or_default();
        *count = count.saturating_add(files);
    }

    /// Returns the extent of the problem with this `code`. A source that is always empty leaves another dated file
    /// every day, so those files are not added up.
    fn count(&self, code: &str) -> u64 {
        let counts = self.files_by_member.values().copied();
        if is_about_emptiness(code) { counts.max().unwrap_or(0) } else { counts.fold(0, u64::saturating_add) }
    }
}

/// Identifies a loss warning across the backups of a series.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    code: &'static str,
    /// The path is empty for a warning about the archive itself.
    member: UndatedPath,
}

impl Place {
    /// Returns `None` if `finding` is not a loss warning.
    fn of(finding: &Finding) -> Option<Self> {
        Some(Self { code: loss_code(finding)?, member: UndatedPath::of(&member_path(finding)) })
    }
}

/// Returns only the findings that [`Receipt::loss_evidence`] and [`Receipt::is_incremental`] need, without their
/// explanations.
pub(super) fn findings_for_retention(mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.retain(|finding| {
        loss_code(finding).is_some()
            || is_about_emptiness(&finding.code)
            || finding.code == code::LIMIT_FINDINGS.id
            || marks_incremental_backup(finding)
    });
    findings.shrink_to_fit();
    for finding in &mut findings {
        finding.why = Cow::Borrowed("");
        finding.help = Cow::Borrowed("");
    }
    findings
}

/// Returns the code of `finding` if it is a loss warning. The note about an empty inner archive counts as one, because
/// a receipt does not say whether that archive had files before.
fn loss_code(finding: &Finding) -> Option<&'static str> {
    if finding.code == code::CONTENT_EMPTY_ARCHIVE.id {
        return Some(code::CONTENT_EMPTY_ARCHIVE.id);
    }
    let code = finding.warning_code()?;
    (suggests_data_loss(code) || is_about_emptiness(code.id)).then_some(code.id)
}

fn is_about_emptiness(code_id: &str) -> bool {
    EMPTINESS_FINDINGS.iter().any(|code| code.id == code_id)
}

/// Returns the path of the member that `finding` is about, in the form of [`super::Database::member`].
fn member_path(finding: &Finding) -> Vec<u8> {
    let path = finding.entry.clone().and_then(|path| path.into_bytes().ok()).unwrap_or_default();
    normalized(&path).into_owned()
}

/// Returns the number of files that a warning is about. One warning covers all absent files of a checksum list, and
/// stored receipts have their number only in the message, as in "3 of 20 listed files".
fn affected_files(finding: &Finding) -> u64 {
    let words: Vec<&str> = finding.message.split(' ').collect();
    let stated = words.windows(4).find_map(|window| match window {
        [count, "of", _, "listed"] => count.parse().ok(),
        _ => None,
    });
    stated.unwrap_or(1)
}

/// Whether `finding` says that findings were left out which may be like the `listed` loss warnings. A report always
/// lists the first finding of each code, so no other codes can be affected.
fn notes_omitted_loss_warnings(finding: &Finding, listed: &BTreeMap<Place, Affected>) -> bool {
    if finding.code != code::LIMIT_FINDINGS.id {
        return false;
    }
    match finding.message.split(' ').find_map(code::find) {
        Some(omitted) => listed.keys().any(|place| place.code == omitted.id),
        None => !listed.is_empty(),
    }
}

/// Whether a member, such as an inner archive, has so many loss warnings of one code that further ones were dropped.
fn has_member_at_limit(findings: &[&Finding]) -> bool {
    let mut counts = BTreeMap::<(&str, Vec<u8>), usize>::new();
    for finding in findings.iter().filter(|finding| finding.entry.is_some()) {
        let Some(code) = loss_code(finding) else { continue };
        let count = counts.entry((code, member_path(finding))).or_default();
        *count = count.saturating_add(1);
    }
    counts.values().any(|count| *count >= MAX_FAULTS_PER_CODE)
}

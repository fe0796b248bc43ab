//! Compares two backups by their signs of lost data and by their empty databases.

use std::collections::BTreeMap;

use veritar_core::{escaped_message, escaped_short};

use super::database_states::DatabaseStates;
use crate::document::{Finding, Receipt, RunCode, RunFinding};
use crate::facts::{LossSign, is_about_emptiness};
use crate::undated_path::UndatedPath;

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
    /// The size of the content before compression.
    content_bytes: u64,
    /// The reasons why the run may not have written all data.
    incompleteness: Vec<RunFinding>,
}

impl LossEvidence {
    /// Describes a loss that this backup may have, but `earlier` did not have. Returns `None` only if there is none.
    #[must_use]
    pub fn further_loss(&self, earlier: &Self) -> Option<String> {
        let new_warning = self.warnings.iter().find(|(place, _)| self.has_more_at(place, earlier));
        if let Some((place, affected)) = new_warning {
            return Some(match affected.last_member.as_str() {
                "" => place.code.clone(),
                member => format!("{} for {member}", place.code),
            });
        }
        if let Some(loss) = self.lost_database(earlier) {
            return Some(loss);
        }
        for reason in &self.incompleteness {
            let is_new = !earlier.incompleteness.iter().any(|known| known.repeats(reason));
            // A background process fails without a message, so only the size can reveal it.
            if reason.is_about_unchecked_writer() && (is_new || self.content_bytes < earlier.content_bytes) {
                return Some("a background process may have failed to write its part".to_owned());
            } else if is_new {
                return Some(format!("run/may-be-incomplete for \"{}\"", escaped_message(reason.subject())));
            }
        }
        let too_many = "too many members are empty or damaged to compare them; if that is harmless, exclude them with \
            --skip-content";
        self.may_be_incomplete.then(|| too_many.to_owned())
    }

    /// Whether `finding`, which belongs to this backup, is a loss warning about more files than `earlier` had lost.
    #[must_use]
    pub fn is_new(&self, finding: &Finding, earlier: &Self) -> bool {
        self.has_more_at(&Place::new(&finding.code, &finding.member_path()), earlier)
    }

    /// Describes a dump or database that had data in `earlier`, and that this backup may lack.
    #[must_use]
    pub fn lost_database(&self, earlier: &Self) -> Option<String> {
        self.databases.loss_since(&earlier.databases)
    }

    /// Returns the evidence without the presence and emptiness of the dumps that `is_ignored` selects by their paths.
    #[must_use]
    pub fn ignoring(mut self, is_ignored: &dyn Fn(&[u8]) -> bool) -> Self {
        self.databases.ignore(is_ignored);
        for (_, affected) in self.warnings.iter_mut().filter(|(place, _)| is_about_emptiness(&place.code)) {
            affected.files_by_member.retain(|member, _| !is_ignored(member));
        }
        self
    }

    /// Marks the evidence as that of incremental backups whose full backup is unknown.
    pub fn set_lacks_base(&mut self) {
        self.databases.lacks_base = true;
    }

    fn has_more_at(&self, place: &Place, earlier: &Self) -> bool {
        let count = |evidence: &Self| evidence.warnings.get(place).map_or(0, |affected| affected.count(&place.code));
        count(self) > count(earlier)
    }

    fn add_sign(&mut self, sign: &LossSign) {
        let path = sign.member_path();
        if is_about_emptiness(&sign.code) && !path.is_empty() {
            self.databases.add_empty_member(&path);
        }
        if sign.files > 0 {
            self.warnings.entry(Place::new(&sign.code, &path)).or_default().add(path, sign.files);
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
        let facts = self.archive_facts();
        let mut signs = facts.losses.without(&facts.harmless);
        let mut databases = self.archive_report().map(|full| full.databases.clone()).unwrap_or_default();
        let reports = || increments.iter().filter_map(|increment| increment.archive_report());
        for increment in reports() {
            let later = &increment.facts().losses.signs;
            for rewritten in increment.databases.iter().filter(|database| !database.is_empty) {
                let is_about_it = |sign: &LossSign| sign.member_path() == rewritten.member.as_bytes();
                let has_remained =
                    |sign: &LossSign| later.iter().any(|later| later.code == sign.code && is_about_it(later));
                signs.signs.retain(|sign| !is_about_it(sign) || has_remained(sign));
                databases.retain(|database| !database.is_empty || database.member != rewritten.member);
            }
        }

        let mut evidence = LossEvidence { databases: DatabaseStates::new(&databases), ..LossEvidence::default() };
        for increment in reports() {
            evidence.databases.add_data_of(DatabaseStates::new(&increment.databases));
        }
        for sign in &signs.signs {
            evidence.add_sign(sign);
        }
        evidence.may_be_incomplete = signs.may_be_incomplete || evidence.databases.may_have_more_empty;
        evidence.content_bytes = self.content_bytes.unwrap_or(self.bytes);
        evidence.incompleteness = self.data_findings();
        evidence.incompleteness.retain(|finding| finding.code == RunCode::MayBeIncomplete);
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
    code: String,
    /// The path is empty for a warning about the archive itself.
    member: UndatedPath,
}

impl Place {
    fn new(code: &str, member: &[u8]) -> Self {
        Self { code: code.to_owned(), member: UndatedPath::of(member) }
    }
}

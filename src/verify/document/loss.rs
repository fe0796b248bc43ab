//! Defines which warnings suggest that an archive has lost data although it passes, and compares two backups by these
//! *loss warnings* and by their empty databases.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use veritar_core::code::{self, Code, Severity};
use veritar_core::{escaped_short, normalized};
use veritar_probe::MAX_FAULTS_PER_CODE;

use super::{ArchiveRecord, Database, Finding, Receipt};

/// The warnings that mean that data may have been lost, although there is also a harmless explanation.
const LOSS_WARNINGS: [&Code; 5] = [
    &code::CHECKSUM_DIFFERS,
    &code::CHECKSUM_MISSING,
    &code::COMPRESSED_ZEROS,
    &code::CPIO_ZEROS,
    &code::TAR_LONG_PADDING,
];

/// The warnings about an empty dump. They are normal for some sources, so they only suggest a loss when they are new.
const EMPTINESS_WARNINGS: [&Code; 3] = [&code::CONTENT_NO_BACKUP, &code::DUMP_NO_ROWS, &code::DUMP_NO_TABLE];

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
    /// The dumps and databases that have data, by their paths without dates.
    filled_databases: BTreeSet<Vec<u8>>,
    /// Whether further dumps or databases may have data, which the receipt does not list.
    may_have_unlisted_databases: bool,
    /// The members that have no data, by their paths without dates. Most of them cause no warning, because many
    /// applications have an empty database or a dump of their schema.
    empty_members: BTreeMap<Vec<u8>, Affected>,
}

impl LossEvidence {
    /// Describes a loss that this backup may have, but `earlier` did not have. Returns `None` only if there is none.
    #[must_use]
    pub fn further_loss(&self, earlier: &Self) -> Option<String> {
        let new_warning = self.warnings.iter().find(|(place, _)| self.has_more_at(place, earlier));
        if let Some((place, affected)) = new_warning {
            return Some(match affected.last_member.as_str() {
                "" => format!("new warning {}", place.code),
                member => format!("new warning {} for {member}", place.code),
            });
        }
        if let Some(member) = self.emptied_databases(earlier).next() {
            return Some(format!("{member} is now empty"));
        }
        if earlier.may_have_unlisted_databases
            && let Some((_, member)) = self.new_empty_members(earlier).next()
        {
            return Some(format!("{member} is empty, and may have had data before"));
        }
        self.may_be_incomplete.then(|| "too many signs of missing or damaged data to compare them".to_owned())
    }

    /// Whether `finding`, which belongs to this backup, is a loss warning about more files than `earlier` had lost.
    #[must_use]
    pub fn is_new(&self, finding: &Finding, earlier: &Self) -> bool {
        Place::of(finding).is_some_and(|place| self.has_more_at(&place, earlier))
    }

    /// Returns the escaped paths of the dumps and databases that are empty in this backup, but had data in `earlier`.
    pub fn emptied_databases<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = &'a str> {
        let had_data = |path: &[u8]| earlier.filled_databases.contains(path);
        self.new_empty_members(earlier).filter(move |(path, _)| had_data(path)).map(|(_, member)| member)
    }

    /// Returns the members that are empty, but were not in `earlier`. Each has its path without a date, and its escaped
    /// path.
    fn new_empty_members<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = (&'a [u8], &'a str)> {
        self.empty_members.iter().filter_map(|(path, empty)| {
            let empty_before = earlier.empty_members.get(path).map_or(0, |empty| empty.files);
            (empty.files > empty_before).then_some((path.as_slice(), empty.last_member.as_str()))
        })
    }

    fn has_more_at(&self, place: &Place, earlier: &Self) -> bool {
        let count = |evidence: &Self| evidence.warnings.get(place).map_or(0, |affected| affected.files);
        count(self) > count(earlier)
    }

    fn add_finding(&mut self, finding: &Finding) {
        if let Some(place) = Place::of(finding) {
            self.warnings.entry(place).or_default().add(&member_path(finding), affected_files(finding));
        } else if is_note_about_empty_member(finding) {
            self.add_empty_member(&member_path(finding));
        }
    }

    fn add_database(&mut self, database: &Database, listed: &[Database]) {
        let path = database.member.as_bytes();
        if database.is_empty {
            self.add_empty_member(path);
            self.may_be_incomplete |= database.is_at_limit(listed);
        } else {
            self.filled_databases.insert(without_date(path));
            self.may_have_unlisted_databases |= database.is_at_limit(listed);
        }
    }

    fn add_empty_member(&mut self, path: &[u8]) {
        self.empty_members.entry(without_date(path)).or_default().add(path, 1);
    }
}

impl Receipt {
    /// Collects the signs that the archive has lost data.
    pub fn loss_evidence(&self) -> LossEvidence {
        let mut evidence = LossEvidence { may_be_incomplete: self.is_report_omitted(), ..LossEvidence::default() };
        let Some(ArchiveRecord { findings, databases, .. }) = self.archive_report() else { return evidence };
        for finding in findings {
            evidence.add_finding(finding);
        }
        for database in databases {
            evidence.add_database(database, databases);
        }

        let has_omitted = findings.iter().any(|finding| notes_omitted_loss_warnings(finding, &evidence.warnings));
        evidence.may_be_incomplete |= has_omitted || has_member_at_limit(findings);
        evidence
    }
}

/// The files that have the same problem, and the same path apart from dates.
#[derive(Debug, Clone, Default)]
struct Affected {
    files: u64,
    /// The escaped path of the last member.
    last_member: String,
}

impl Affected {
    fn add(&mut self, member: &[u8], files: u64) {
        self.files = self.files.saturating_add(files);
        self.last_member = escaped_short(member);
    }
}

/// Identifies a loss warning across the backups of a series.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    code: &'static str,
    /// The path of the member without a date. It is empty for a warning about the archive itself.
    member: Vec<u8>,
}

impl Place {
    /// Returns `None` if `finding` is not a loss warning.
    fn of(finding: &Finding) -> Option<Self> {
        Some(Self { code: loss_code(finding)?, member: without_date(&member_path(finding)) })
    }
}

/// Returns only the findings that [`Receipt::loss_evidence`] needs, without their explanations.
pub(super) fn findings_about_loss(mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.retain(|finding| {
        loss_code(finding).is_some() || is_note_about_empty_member(finding) || finding.code == code::LIMIT_FINDINGS.id
    });
    findings.shrink_to_fit();
    for finding in &mut findings {
        finding.why = Cow::Borrowed("");
        finding.help = Cow::Borrowed("");
    }
    findings
}

/// Returns the code of `finding` if it is a warning that can mean that data is missing or damaged.
fn loss_code(finding: &Finding) -> Option<&'static str> {
    let code = finding.warning_code()?;
    (suggests_data_loss(code) || EMPTINESS_WARNINGS.contains(&code)).then_some(code.id)
}

fn is_note_about_empty_member(finding: &Finding) -> bool {
    finding.severity == Severity::Info && EMPTINESS_WARNINGS.iter().any(|code| code.id == finding.code)
}

/// Returns the path of the member that `finding` is about, in the form of [`Database::member`].
fn member_path(finding: &Finding) -> Vec<u8> {
    let path = finding.entry.clone().and_then(|path| path.into_bytes().ok()).unwrap_or_default();
    normalized(&path).into_owned()
}

/// Removes the digits from a path that seems to contain a date, so that `shop-2030-01-04.sql` is the same member as
/// `shop-2030-01-05.sql`. Paths with shorter numbers, such as `db1.sql`, are not changed.
fn without_date(path: &[u8]) -> Vec<u8> {
    const YEAR_DIGITS: usize = 4;
    let has_year = path.windows(YEAR_DIGITS).any(|window| window.iter().all(u8::is_ascii_digit));
    if !has_year {
        return path.to_vec();
    }
    path.iter().copied().filter(|byte| !byte.is_ascii_digit()).collect()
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
fn has_member_at_limit(findings: &[Finding]) -> bool {
    let mut counts = BTreeMap::<(&str, Vec<u8>), usize>::new();
    for finding in findings.iter().filter(|finding| finding.entry.is_some()) {
        let Some(code) = loss_code(finding) else { continue };
        let count = counts.entry((code, member_path(finding))).or_default();
        *count = count.saturating_add(1);
    }
    counts.values().any(|count| *count >= MAX_FAULTS_PER_CODE)
}

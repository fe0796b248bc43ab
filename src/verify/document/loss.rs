//! Defines which warnings suggest that an archive has lost data although it passes, and compares these *loss warnings*
//! between two backups.

use std::borrow::Cow;
use std::collections::BTreeMap;

use veritar_core::code::{self, Code};
use veritar_probe::MAX_FAULTS_PER_CODE;

use super::{Finding, Receipt};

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

/// The loss warnings of one backup, by the member that they are about.
///
/// The code alone cannot tell whether a warning is new. If one database is always empty, the backups have the same
/// codes before and after a second database is lost.
#[derive(Debug, Clone, Default)]
pub struct LossWarnings {
    /// The number of affected files at each place.
    files: BTreeMap<Place, u64>,
    /// Whether the backup may have further loss warnings that its receipt does not list.
    may_be_incomplete: bool,
}

impl LossWarnings {
    /// Whether this backup is known to have lost nothing that `earlier` had not lost already.
    #[must_use]
    pub fn are_no_worse_than(&self, earlier: &Self) -> bool {
        !self.may_be_incomplete && !self.files.keys().any(|place| self.has_more_at(place, earlier))
    }

    /// Whether `finding`, which belongs to this backup, is a loss warning about more files than `earlier` had lost.
    #[must_use]
    pub fn is_new(&self, finding: &Finding, earlier: &Self) -> bool {
        Place::of(finding).is_some_and(|place| self.has_more_at(&place, earlier))
    }

    fn has_more_at(&self, place: &Place, earlier: &Self) -> bool {
        let count = |warnings: &Self| warnings.files.get(place).copied().unwrap_or(0);
        count(self) > count(earlier)
    }
}

impl Receipt {
    /// Returns the archive's warnings that can mean that data is missing or damaged.
    pub fn loss_warnings(&self) -> LossWarnings {
        let findings = self.archive_report().map_or(&[][..], |archive| &archive.findings);
        let mut files = BTreeMap::<Place, u64>::new();
        for finding in findings {
            let Some(place) = Place::of(finding) else { continue };
            let count = files.entry(place).or_default();
            *count = count.saturating_add(affected_files(finding));
        }

        let may_be_incomplete = self.is_report_omitted()
            || findings.iter().any(|finding| notes_omitted_loss_warnings(finding, &files))
            || has_member_at_limit(findings);
        LossWarnings { files, may_be_incomplete }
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
        Some(Self { code: loss_code(finding)?, member: without_date(member_path(finding)) })
    }
}

/// Returns only the findings that [`Receipt::loss_warnings`] needs, without their explanations.
pub(super) fn loss_evidence(mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.retain(|finding| loss_code(finding).is_some() || finding.code == code::LIMIT_FINDINGS.id);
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

fn member_path(finding: &Finding) -> Vec<u8> {
    finding.entry.clone().and_then(|path| path.into_bytes().ok()).unwrap_or_default()
}

/// Removes the digits from a path that seems to contain a date, so that `shop-2030-01-04.sql` is the same member as
/// `shop-2030-01-05.sql`. Paths with shorter numbers, such as `db1.sql`, are not changed.
fn without_date(mut path: Vec<u8>) -> Vec<u8> {
    const YEAR_DIGITS: usize = 4;
    let has_year = path.windows(YEAR_DIGITS).any(|window| window.iter().all(u8::is_ascii_digit));
    if has_year {
        path.retain(|byte| !byte.is_ascii_digit());
    }
    path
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
fn notes_omitted_loss_warnings(finding: &Finding, listed: &BTreeMap<Place, u64>) -> bool {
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

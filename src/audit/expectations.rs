//! Applies `--max-age` and the tables of series to the archives that `veritar verify` reads. Only the newest backup of
//! each series has to be recent, has to restore the required files, and is compared for `min-size-ratio`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use veritar_core::{Finding, Location, code, human_duration};
use veritar_history::document::ArchiveRecord;
use veritar_history::{AgeLimit, BackupTime, CLOCK_TOLERANCE, Grouping, ItemChoices, SeriesTable, TimeSource, date_in};
use veritar_io::ArchivePath;
use veritar_report::{ArchiveReport, archive_record};
use veritar_verify::{Outcome, VerifyOptions};

use crate::assessment::{Audit, audit};
use crate::options::AuditOptions;
use crate::receipts::{self, SeriesMember, add_receipts};
use crate::record::DATED_BY_CONTENT;
use crate::series::overlap;

/// Checks the newest backups against the limits and tables of the user.
#[derive(Debug)]
pub struct SeriesExpectations {
    max_age: Option<SignedDuration>,
    grouping: Grouping,
    /// The archives whose series has a newer archive, each with the newest.
    superseded: BTreeMap<ArchivePath, ArchivePath>,
    /// The time of the newest archive of each series, as far as it is known before the archive is read.
    times: BTreeMap<ArchivePath, BackupTime>,
    /// Present if the sizes are compared for `min-size-ratio`. It has the accepted losses.
    size_choices: Option<ItemChoices>,
    /// The number of series in which that was not possible, because the newest full backup has no predecessor.
    pub uncompared: usize,
    /// The records of each series with required files or compared sizes so far, by its newest archive.
    records: BTreeMap<ArchivePath, Vec<ArchiveRecord>>,
}

impl SeriesExpectations {
    /// Finds the newest of the `archives` in each series. If that needs the results for the others, it is moved behind
    /// them. Returns `None` if nothing is expected.
    pub fn new(
        max_age: Option<Duration>,
        size_choices: Option<ItemChoices>,
        archives: &mut [ArchivePath],
        grouping: &Grouping,
    ) -> Option<Self> {
        if max_age.is_none() && size_choices.is_none() && grouping.tables.iter().next().is_none() {
            return None;
        }
        let max_age = max_age.map(|age| SignedDuration::try_from(age).unwrap_or(SignedDuration::MAX));
        let (mut superseded, mut times, mut records) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        for mut series in receipts::in_series(archives, grouping, |_| None) {
            let table = series.last().and_then(|last| grouping.tables.of(&last.archive.name()));
            let Some(newest) = take_newest(&mut series, AgeLimit::of(table, max_age, None), &grouping.zone) else {
                continue;
            };
            times.extend(newest.time.map(|time| (newest.archive.clone(), time)));
            superseded.extend(series.iter().map(|older| (older.archive.clone(), newest.archive.clone())));
            if size_choices.is_some() || table.is_some_and(|table| !table.required.is_empty()) {
                records.insert(newest.archive.clone(), Vec::new());
            }
        }
        archives.sort_by_key(|archive| records.contains_key(archive));
        Some(Self { max_age, grouping: grouping.clone(), superseded, times, size_choices, uncompared: 0, records })
    }

    /// Adds the findings about one archive. Returns its age in seconds if it is the newest and recent enough.
    pub fn check(&mut self, path: &ArchivePath, options: &VerifyOptions, verified: &mut Outcome) -> Option<i64> {
        let missing = self.findings_of_series(path, options, verified);
        let tables = self.grouping.tables.all_of(&path.name());
        if let Some(finding) = overlap(&tables, &path.name()) {
            verified.add_finding(finding, options);
            return None;
        }

        let table = tables.first().copied();
        let severities = options.severities.with(table.map_or(&[], |table: &SeriesTable| &table.severities));
        let options = &VerifyOptions { severities, ..options.clone() };
        for finding in missing {
            verified.add_finding(finding, options);
        }
        self.check_age(path, AgeLimit::of(table, self.max_age, None)?, options, verified)
    }

    /// Remembers an archive. For the newest of a series, returns what an audit says about the required files and
    /// the size.
    fn findings_of_series(
        &mut self,
        path: &ArchivePath,
        options: &VerifyOptions,
        verified: &mut Outcome,
    ) -> Vec<Finding> {
        let Some(earlier) = self.records.get_mut(self.superseded.get(path).unwrap_or(path)) else { return Vec::new() };
        earlier.push(record_of(verified));
        let Some(records) = self.records.remove(path) else { return Vec::new() };
        let audit = audit_records(records, &self.grouping, options, self.size_choices.clone().unwrap_or_default());

        let mut codes = BTreeSet::new();
        if self.size_choices.is_some() {
            codes.extend([code::RULE_SHRUNK.id, code::RULE_UNMATCHED.id]);
            // The verification has noted that it could not compare the size.
            let rules: Vec<_> = verified
                .facts
                .size_rules
                .iter()
                .map(|rule| Some(format!("{}#archive.min-size-ratio", rule.set)))
                .collect();
            verified.findings.retain(|finding| !rules.contains(&finding.rule));
        }
        if self.grouping.tables.of(&path.name()).is_some_and(|table| !table.required.is_empty()) {
            // A failing archive has its own report, but nothing else would tell that the chain is incomplete.
            codes.extend([code::RULE_MISSING.id, code::AUDIT_REQUIRED_UNKNOWN.id, code::AUDIT_CHAIN_GAP.id]);
            if audit.series.listed.iter().any(|series| series.newest().is_some_and(|newest| newest.is_incremental)) {
                codes.insert(code::AUDIT_NEWEST_UNCHECKED.id);
            }
        }
        let findings: Vec<Finding> = findings_of(audit).filter(|finding| codes.contains(finding.code.id)).collect();
        self.uncompared += usize::from(findings.iter().any(|finding| *finding.code == code::RULE_UNMATCHED));
        findings
    }

    /// Adds a finding to `outcome` if the archive is the newest of its series and is too old or has no date.
    fn check_age(
        &self,
        path: &ArchivePath,
        limit: AgeLimit,
        options: &VerifyOptions,
        outcome: &mut Outcome,
    ) -> Option<i64> {
        if self.superseded.contains_key(path) {
            return None;
        }
        let now = options.read.effective_restore_time().unwrap_or_else(|| Timestamp::now().as_second());

        // The sources of the time are tried from the most reliable to the least.
        let newest_member = outcome.newest_member.and_then(|second| Timestamp::from_second(second).ok());
        let in_series = self.times.get(path).and_then(|time| match time.source {
            // The verification has the time of the receipt, unless that receipt is for other bytes or from the future.
            TimeSource::Stated => path.name().rsplit('/').find_map(date_in),
            _ => Some(time.cautious(newest_member)),
        });

        // A time in the future would make the series look recent until then, so the next source takes its place.
        let latest = now.max(Timestamp::now().as_second()).saturating_add(CLOCK_TOLERANCE.as_secs());
        let is_misdated = in_series.is_some_and(|time| time.start.as_second() > latest);
        let in_series = if is_misdated { None } else { in_series.map(|time| time.end.as_second()) };
        let plausible = |time: Option<i64>| time.filter(|time| *time <= latest);
        let time = plausible(outcome.backup_time())
            .or(in_series)
            .or(plausible(outcome.newest_member))
            .or(plausible(outcome.modified));
        let age = time.map(|time| now.saturating_sub(time));
        let at = |second| Timestamp::from_second(second).unwrap_or_default();
        let is_recent = time.is_some_and(|time| !limit.is_exceeded(at(time), at(now), &self.grouping.zone));
        let mut message = match age {
            Some(age) if is_recent => return Some(age),
            Some(age) => {
                let backup = if self.superseded.is_empty() { "the backup" } else { "the newest backup" };
                format!("{backup} is {} old, expected at most {limit}", human_duration(age))
            }
            None => "the backup has no date, so its age is unknown".to_owned(),
        };
        let named = path.file_name().and_then(date_in);
        if plausible(outcome.backup_time()).zip(named).is_some_and(|(made, named)| named.start.as_second() > made) {
            message.push_str(DATED_BY_CONTENT);
        }
        if is_misdated {
            message.push_str("; a date in the future was ignored, so check the name of the file and the clock");
        }
        outcome.add_finding(Finding::new(&code::RULE_TOO_OLD, Location::whole(), message), options);
        None
    }
}

/// Applies `require` in the table of an archive that the user has named, unless the archive is an increment.
pub fn check_named_archive(path: &ArchivePath, grouping: &Grouping, options: &VerifyOptions, verified: &mut Outcome) {
    let Some(table) = grouping.tables.of(&path.name()).filter(|table| !table.required.is_empty()) else { return };
    let options = &VerifyOptions { severities: options.severities.with(&table.severities), ..options.clone() };
    let audit = audit_records(vec![record_of(verified)], grouping, options, ItemChoices::default());
    for missing in findings_of(audit).filter(|finding| *finding.code == code::RULE_MISSING) {
        verified.add_finding(missing, options);
    }
}

fn record_of(verified: &Outcome) -> ArchiveRecord {
    let mut without_census = Box::new(verified.clone());
    without_census.facts.census = None;
    let mut record = archive_record(&ArchiveReport::Outcome(without_census), None);
    // An audit would repeat these findings.
    record.verdict = record.verdict_by(|finding| finding.code != code::RULE_MISSING.id);
    record.findings.retain(|finding| finding.code != code::RULE_MISSING.id);
    record
}

fn audit_records(
    mut records: Vec<ArchiveRecord>,
    grouping: &Grouping,
    options: &VerifyOptions,
    items: ItemChoices,
) -> Audit {
    add_receipts(&mut records, &veritar_verify::FoundArchives::default());
    let mut auditing = AuditOptions::at(Timestamp::now());
    auditing.grouping = grouping.clone();
    auditing.items = items;
    auditing.severities = options.severities.clone();
    audit(&records, &auditing)
}

fn findings_of(audit: Audit) -> impl Iterator<Item = Finding> {
    let of_series = audit.series.listed.into_iter().flat_map(|series| series.entries).map(|entry| entry.finding);
    of_series.chain(audit.sets.into_iter().flat_map(|set| set.findings))
}

/// Removes the archive whose age counts from a series that is sorted oldest first.
///
/// Archives with a date in the future come last, however old they are. They give way to a recent archive before them.
fn take_newest<'a>(
    series: &mut Vec<SeriesMember<'a>>,
    limit: Option<AgeLimit>,
    zone: &TimeZone,
) -> Option<SeriesMember<'a>> {
    let now = Timestamp::now().as_second();
    let latest = now.saturating_add(CLOCK_TOLERANCE.as_secs());
    let is_plausible = |member: &SeriesMember<'_>| member.time.is_none_or(|time| time.start.as_second() <= latest);
    let is_recent = |time: BackupTime| limit.is_none_or(|limit| !limit.is_exceeded(time.end, Timestamp::now(), zone));
    match series.iter().enumerate().rfind(|(_, member)| is_plausible(member)) {
        Some((index, member)) if member.time.is_some_and(is_recent) => Some(series.remove(index)),
        _ => series.pop(),
    }
}

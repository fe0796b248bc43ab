//! Checks the age of a cluster's backups, and whatever else the tables of their series state.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use veritar_core::code::{self, Code};
use veritar_core::{Finding, Location, escaped_short, human_duration};
use veritar_history::cluster::{AuditedArchive as _, PartKind, registry_origin};
use veritar_history::document::{ArchiveRecord, Overall};
use veritar_history::{AgeLimit, AgeOrigin, CLOCK_TOLERANCE, Schedule, SeriesTable};

use super::checks::name;
use super::selection::Candidates;
use crate::options::AuditOptions;
use crate::part::Part;
use crate::policy::exceeded_age_rules;
use crate::record::DATED_BY_CONTENT;
use crate::required::check_required;

/// Checks the backup set `parts`.
pub(super) struct Expectations<'a> {
    pub(super) records: &'a [ArchiveRecord],
    pub(super) parts: &'a [Part],
    pub(super) options: &'a AuditOptions,
}

impl<'a> Expectations<'a> {
    /// Checks the archive of `part`, and the best archive of each other series of that part that has a table.
    pub(super) fn check(&self, part: &Part, schedule: Option<&Schedule>, candidates: &Candidates<'a>) -> Vec<Finding> {
        let Some(selected) = part.archive.and_then(|index| self.records.get(index)) else { return Vec::new() };
        let own_table = self.table_of(selected);
        let mut findings = self.check_age(part.kind, selected, own_table, schedule);
        findings.extend(exceeded_age_rules(selected, self.options));
        if let Some(table) = own_table {
            findings = self.apply_table(table, selected, findings);
        }

        let mut stated = BTreeMap::new();
        for record in candidates.best_first(part.kind) {
            if let Some(table) = self.table_of(record) {
                stated.entry(&table.name).or_insert((table, record));
            }
        }
        let is_other = |table: &SeriesTable| own_table.is_none_or(|own| own.name != table.name);
        for (table, record) in stated.into_values().filter(|(table, _)| is_other(table)) {
            findings.extend(self.check_other_series(part.kind, table, record));
        }
        findings
    }

    /// Only `--ignore-cluster` leaves out the backups of a cluster, so an ignored table counts as none.
    fn table_of(&self, record: &ArchiveRecord) -> Option<&'a SeriesTable> {
        self.options.grouping.tables.of(&record.source).filter(|table| !table.is_ignored)
    }

    /// Checks a stated series that the set does not use, such as that of a second manager.
    fn check_other_series(&self, kind: PartKind, table: &SeriesTable, best: &ArchiveRecord) -> Vec<Finding> {
        // The schedule of the part may be that of another job.
        let mut findings = self.check_age(kind, best, Some(table), None);
        if !best.is_intact() {
            let code =
                if best.verdict == Overall::Fail { &code::AUDIT_PART_DAMAGED } else { &code::AUDIT_PART_UNREADABLE };
            findings
                .push(finding(code, format!("{}: neither {} nor an earlier backup passes", kind.title(), name(best))));
        }
        let mut findings = self.apply_table(table, best, findings);
        for finding in &mut findings {
            finding.message += &format!(" (series {})", escaped_short(table.name.as_bytes()));
        }
        findings
    }

    /// Adds the files that `record` lacks to its `findings`, and gives them all the severities of the table.
    fn apply_table(&self, table: &SeriesTable, record: &ArchiveRecord, mut findings: Vec<Finding>) -> Vec<Finding> {
        if record.is_intact() {
            findings.extend(check_required(table, &name(record), record.facts.as_slice()));
        }
        let severities = self.options.severities.with(&table.severities);
        findings.into_iter().map(|finding| severities.apply(finding)).collect()
    }

    /// Checks that an archive has a plausible time, and meets `--max-age` or its schedule.
    fn check_age(
        &self,
        kind: PartKind,
        record: &ArchiveRecord,
        table: Option<&SeriesTable>,
        schedule: Option<&Schedule>,
    ) -> Vec<Finding> {
        if registry_origin::is_undated_storage(record) && self.parts.iter().any(|part| part.kind == PartKind::Dtr) {
            return Vec::new();
        }
        let (title, now) = (kind.title(), self.options.restore_time);
        let Some(taken) = record.taken() else {
            let message = format!("{title}: the time at which {} was made is unknown", name(record));
            return vec![finding(&code::AUDIT_TIME_UNKNOWN, message)];
        };

        let mut findings = Vec::new();
        let limit = AgeLimit::of(table, self.options.max_age, schedule);
        if taken > now.saturating_add(CLOCK_TOLERANCE).unwrap_or(Timestamp::MAX) {
            findings.push(dated_in_future(kind, record, limit));
        }

        // A date without a time covers a whole day. The age is counted from its end, to avoid a false alarm.
        let latest = record.stated_time().map_or(taken, |time| time.end);
        if let Some(limit) = limit.filter(|limit| limit.is_exceeded(latest, now, &self.options.grouping.zone)) {
            let age = human_duration(now.duration_since(latest).as_secs());
            let mut message = format!("{title}: {} is {age} old", name(record));
            match limit.origin {
                AgeOrigin::Schedule => message += &format!(", but its schedule allows {limit}"),
                AgeOrigin::Table => message += &format!(", but its table allows {limit}"),
                AgeOrigin::CommandLine => {}
            }
            if record.made.is_some()
                && veritar_history::date_in(record.file_name()).is_some_and(|named| named.start > latest)
            {
                message += DATED_BY_CONTENT;
            }
            findings.push(finding(&code::AUDIT_TOO_OLD, message));
        } else if !table.is_some_and(SeriesTable::states_schedule)
            && let Some(missed) = schedule.and_then(|schedule| schedule.describe_missed(now))
        {
            findings.push(finding(&code::AUDIT_MISSED, format!("{title}: {missed}")));
        }
        findings
    }
}

fn dated_in_future(kind: PartKind, record: &ArchiveRecord, limit: Option<AgeLimit>) -> Finding {
    // The real age is unknown, so the backup counts as too old if `--max-age` sets a limit.
    let has_limit =
        limit.is_some_and(|limit| limit.origin != AgeOrigin::Schedule && limit.max_age < SignedDuration::MAX);
    let code = if has_limit { &code::AUDIT_TOO_OLD } else { &code::AUDIT_TIME_UNKNOWN };
    let mut finding = finding(code, format!("{}: {} is dated in the future", kind.title(), name(record)));
    let why = "The age of the backup is unknown, because a clock was wrong when it was made or is wrong now.";
    finding.why = Some(why.to_owned());
    finding.fix = Some("Check the clocks of this machine and of the machine that made the backup.".to_owned());
    finding
}

fn finding(code: &'static Code, message: String) -> Finding {
    Finding::new(code, Location::whole(), message)
}

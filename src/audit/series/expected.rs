//! Compares the tables of the configuration with the series that exist.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;
use veritar_core::{Finding, Location, code, escaped_short};
use veritar_history::{FilePattern, SeriesTable, SeriesTables};
use veritar_io::ArchivePath;

use super::grouping::{Group, Member, inferred_groups};
use super::{AllSeries, Series};
use crate::options::AuditOptions;

/// Returns the error about a file that several tables match.
pub(crate) fn overlap(tables: &[&SeriesTable], path: &str) -> Option<Finding> {
    let [first, second, ..] = tables else { return None };
    let [path, first, second] = [path, &first.name, &second.name].map(|text| escaped_short(text.as_bytes()));
    let message = format!("{path} matches the tables of both {first} and {second}");
    Some(Finding::new(&code::AUDIT_SERIES_OVERLAP, Location::whole(), message))
}

/// Returns an error for each table that shares a backup with another, by the name of the table.
pub(super) fn overlaps<'a>(groups: &[Group<'_>], tables: &'a SeriesTables) -> BTreeMap<&'a str, Finding> {
    let mut overlaps = BTreeMap::new();
    for member in groups.iter().filter(|group| group.table.is_some()).flat_map(|group| &group.members) {
        let is_deleted = member.file.record().is_some_and(|record| record.is_deleted);
        let matching = if is_deleted { Vec::new() } else { tables.all_of(member.file.path()) };
        if let Some(finding) = overlap(&matching, member.file.path()) {
            overlaps.extend(matching.iter().map(|table| (&*table.name, finding.clone())));
        }
    }
    overlaps
}

/// Returns a warning if the table of `group` matches two jobs. Files with different names or directories are of two
/// jobs if each kind has as many backups as the other on the same two successive days with backups.
pub(super) fn parallel_jobs(group: &Group<'_>, options: &AuditOptions) -> Option<Finding> {
    if group.inferred_names.len() < 2 {
        return None;
    }
    let files = group.members.iter().map(|member| member.file);
    let existing: Vec<_> = files.filter(|file| file.record().is_some_and(|record| !record.is_deleted)).collect();

    let mut jobs_by_runs = BTreeMap::new();
    for job in inferred_groups(&existing, options) {
        let mut runs_by_day = BTreeMap::<Date, usize>::new();
        for time in job.members.iter().filter_map(Member::end) {
            *runs_by_day.entry(options.grouping.zone.to_datetime(time).date()).or_default() += 1;
        }
        for two_days in Vec::from_iter(runs_by_day).array_windows::<2>() {
            if let Some(other) = jobs_by_runs.insert(*two_days, job.name.clone()) {
                let [one, other] = [&other, &job.name].map(|key| escaped_short(key.replace('#', "*").as_bytes()));
                let message = format!("the table matches both {one} and {other}, which were made side by side");
                return Some(Finding::new(&code::AUDIT_SERIES_MIXED, Location::whole(), message));
            }
        }
    }
    None
}

impl AllSeries<'_> {
    /// Returns a series for each table that overlaps with another, or that is expected but has no backup.
    pub(super) fn unusable_tables(&self, listed: &[Series]) -> Vec<Series> {
        let tables = &self.options.grouping.tables;
        let excluded: Vec<String> = self.observed.excluded.iter().map(|file| file.path.clone()).collect();
        let expected = tables.expected_in(&self.observed.directories, &excluded);

        let mut present: BTreeSet<&String> =
            listed.iter().filter_map(|series| Some(&series.table.as_ref()?.name)).collect();
        for (group, _) in self.groups.iter().filter(|(group, _)| group.table.is_some()) {
            let existing =
                group.members.iter().filter(|member| member.file.record().is_none_or(|record| !record.is_deleted));
            if self.why_left_out(group).is_some() || existing.count() > 0 {
                present.extend(group.table.map(|table| &table.name));
            }
        }

        let mut unusable = Vec::new();
        for table in tables.iter().filter(|table| self.is_audited(table)) {
            let is_missing = !present.contains(&table.name) && expected.iter().any(|other| other.name == table.name);
            let finding = self.overlaps.get(&*table.name).cloned().or_else(|| is_missing.then(|| self.absence(table)));
            unusable.extend(finding.map(|finding| Series::without_backups(table, finding, self.options)));
        }
        unusable
    }

    fn is_audited(&self, table: &SeriesTable) -> bool {
        let options = &self.options.series;
        let is_selected = options.selected.is_empty() || options.selected.contains(&table.name);
        is_selected && !table.is_ignored && !options.ignored.contains(&table.name)
    }

    fn absence(&self, table: &SeriesTable) -> Finding {
        let is_matched = |group: &&Group<'_>| {
            group.records().any(|(_, record)| {
                record.receipt.is_some()
                    && self.options.grouping.tables.of(&record.source).is_some_and(|own| own.name == table.name)
            })
        };
        if let Some(group) = self.groups.iter().map(|(group, _)| group).find(is_matched) {
            let name = escaped_short(group.name.as_bytes());
            let message = format!("receipts put its archives into the series {name}, which has another table");
            return Finding::new(&code::AUDIT_SERIES_OVERLAP, Location::whole(), message);
        }

        let patterns: Vec<&str> = table.files.iter().map(FilePattern::as_str).collect();
        let place = table.directory.clone().unwrap_or_else(|| self.observed.directories.join(" or "));
        let [patterns, place] = [patterns.join(" or "), place].map(|text| escaped_short(text.as_bytes()));
        Finding::new(&code::AUDIT_SERIES_MISSING, Location::whole(), format!("no backup in {place} matches {patterns}"))
    }

    /// Returns a warning for each `--group` without files, and for each table whose directory seems to be misspelled.
    pub(super) fn unused_statements(&self) -> Vec<String> {
        let grouping = &self.options.grouping;
        let groups = || self.groups.iter().map(|(group, _)| group);
        let mut warnings = Vec::new();
        if self.observed.directories.is_empty() || !self.options.series.selected.is_empty() {
            return warnings;
        }

        let mut unused: BTreeSet<&str> = grouping.rules.iter().map(|rule| rule.name()).collect();
        for rule in &grouping.rules {
            if groups().flat_map(|group| &group.members).any(|member| rule.matches(member.file.describe().path)) {
                unused.remove(rule.name());
            }
        }
        for name in unused.into_iter().filter(|name| !self.options.series.ignored.iter().any(|ignored| ignored == name))
        {
            let name = escaped_short(name.as_bytes());
            warnings.push(format!("--group {name} matches no backup; check the pattern, and that its job has run"));
        }

        for table in grouping.tables.iter().filter(|table| !table.is_ignored) {
            let Some(directory) = &table.directory else { continue };
            let path = ArchivePath::from_report_source(directory);
            let mut unstated = groups().filter(|group| group.table.is_none()).map(Group::newest_path);
            if path.file().is_some_and(|local| !local.exists())
                && let Some(file) = unstated.find(|file| grouping.tables.matches(&table.files, file))
            {
                let [name, file] = [&table.name, file].map(|text| escaped_short(text.as_bytes()));
                let problem = format!("the directory {path} of the series {name} does not exist");
                warnings.push(format!("{problem}; correct its table if {file} belongs to it"));
            }
        }
        warnings
    }
}

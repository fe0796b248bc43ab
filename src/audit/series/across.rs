//! Adds the findings that come from comparing the series with each other.

use std::collections::{BTreeMap, BTreeSet};

use veritar_core::{Finding, Location, code, escaped_short, shell_quoted};
use veritar_history::document::{ArchiveRecord, Database, DatabaseKind};
use veritar_history::{document, short_name, strays};

use super::grouping::Group;
use super::{AllSeries, Series, runs};
use crate::alarms::{CompanionDumps, is_alarming_in_audit};
use crate::details::Details;

impl<'a> AllSeries<'a> {
    pub(super) fn compare_series(&self, listed: &mut [Series], details: &dyn Details) {
        runs::report_incomplete(&mut Vec::from_iter(&mut *listed), self.options, details);

        self.report_lack_of_tables(listed);
        self.warn_of_strays(listed);
        self.warn_of_broad_acceptances(listed);
        self.mute_routine_warnings(listed);
    }

    /// One database without tables is normal beside others. If no dump has a table, the job probably has the wrong one.
    fn report_lack_of_tables(&self, listed: &mut [Series]) {
        let lacks_tables = |record: &ArchiveRecord| record.has_problem(&code::DUMP_NO_TABLE);
        let has_only_roles = |record: &ArchiveRecord| {
            let is_empty_server = |dump: &Database| dump.kind == DatabaseKind::PostgresServer && dump.is_empty;
            record.facts().other_databases.iter().any(is_empty_server) && !record.has_problem(&code::DUMP_NO_ROWS)
        };
        let mut existing = self.records.iter().filter(|record| !record.is_deleted);
        if !existing
            .all(|record| record.packaging().is_single_file() && (lacks_tables(record) || has_only_roles(record)))
        {
            return;
        }
        for series in listed {
            let newest = series.newest().and_then(|newest| self.records.get(newest.record?));
            if newest.is_some_and(lacks_tables) {
                let message = "the audit has found only dumps, and none of them has a table";
                series.add(Finding::new(&code::AUDIT_NO_TABLE, Location::whole(), message), self.options);
            }
        }
    }

    /// Marks the warnings that a quiet audit never prints.
    fn mute_routine_warnings(&self, listed: &mut [Series]) {
        let newest = |series: &Series| self.records.get(series.newest()?.record?);
        let mut dumps = CompanionDumps::default();
        for record in listed.iter().filter_map(newest) {
            dumps.add(&record.facts().other_databases, record.findings.iter().map(document::Finding::known_code));
        }
        for series in listed {
            let options = self.options.for_series(series.table.as_ref());
            let stated_name = newest(series).and_then(ArchiveRecord::database_name);
            for entry in &mut series.entries {
                let finding = &entry.finding;
                let is_harmless = dumps.explain(finding.code, stated_name, short_name(&series.name));
                if is_harmless || !is_alarming_in_audit(finding, &options.lowered) {
                    entry.is_muted = true;
                }
            }
        }
    }

    /// Adds a warning to the oldest of each set of similar files that could not be grouped.
    fn warn_of_strays(&self, listed: &mut [Series]) {
        let groups = self.groups.iter().map(|(group, _)| group).filter(|group| !group.is_declared);
        let single = |group: &Group<'a>| {
            let [only] = &group.members[..] else { return None };
            let position = listed.binary_search_by(|series| series.name.cmp(&group.name)).ok()?;
            Some((position, (only.file.describe(), only.dated.time?)))
        };
        let (positions, singles): (Vec<usize>, Vec<_>) = groups.filter_map(single).unzip();
        for found in strays(&singles, self.options.restore_time) {
            let Some(series) = found.indexes.first().and_then(|oldest| listed.get_mut(*positions.get(*oldest)?)) else {
                continue;
            };
            let advice = match (&found.rule, self.options.max_age) {
                (Some(rule), _) => {
                    format!("if they are backups of the same thing, add `--group {}`", shell_quoted(rule))
                }
                (None, None) => "set a limit with --max-age".to_owned(),
                (None, Some(_)) => continue,
            };
            let message = format!(
                "{} is the oldest of {} similar files that each count as a series, so their ages and sizes were not \
                 compared; {advice}",
                escaped_short(series.name.as_bytes()),
                found.indexes.len()
            );
            series.add(Finding::new(&code::AUDIT_UNGROUPED, Location::whole(), message), self.options);
            if let Some(rule) = found.rule.and_then(|rule| rule.parse().ok()) {
                let similar: Vec<_> = found.indexes.iter().map(|index| singles[*index]).collect();
                series.draft = Some(self.draft_for_strays(&rule, &similar));
            }
        }
    }

    /// Adds a warning for each loss that an acceptance of a mere item hides, if the loss is new or the acceptance also
    /// applies to another series.
    fn warn_of_broad_acceptances(&self, listed: &mut [Series]) {
        let mut series_by_item = BTreeMap::<String, BTreeSet<String>>::new();
        for series in listed.iter() {
            for hidden in &series.hidden_losses {
                series_by_item.entry(hidden.accepted.item.clone()).or_default().insert(series.name.clone());
            }
        }
        for series in listed {
            for hidden in std::mem::take(&mut series.hidden_losses) {
                if hidden.is_new || series_by_item.get(&hidden.accepted.item).is_some_and(|names| names.len() > 1) {
                    series.add(hidden.warning, self.options);
                }
            }
        }
    }
}

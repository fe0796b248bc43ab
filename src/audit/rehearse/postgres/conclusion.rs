//! Turns what the client, the server's log and the row counts say into findings.

use veritar_core::{code, counted, to_usize};
use veritar_history::document::RestoredTable;
use veritar_probe::DumpOutline;

use super::load::{ClientReport, Ending, Target};
use super::log::{DumpError, ServerLog};
use super::rows::{Comparison, Count, Counted};
use crate::rehearse::{Failure, Rehearsal, listed};

/// Everything that is known about a restore.
pub(super) struct Evidence<'a> {
    pub(super) outline: &'a DumpOutline,
    pub(super) target: Target,
    pub(super) client: ClientReport,
    pub(super) log: ServerLog,
    pub(super) counts: Vec<Counted>,
}

impl Evidence<'_> {
    /// Adds the findings and the figures to `rehearsal`. `member` is the path of the dump in the archive.
    pub(super) fn report(self, member: Option<&str>, rehearsal: &mut Rehearsal) -> Result<(), Failure> {
        if self.log.is_disk_full {
            return Err(Failure::InputOutput("the work directory is full; choose another --work-dir".to_owned()));
        }

        let earlier_findings = rehearsal.findings.len();
        self.report_errors(rehearsal);
        let has_failed = !self.log.failures.is_empty();
        if let Some(obstacle) = &self.log.obstacle {
            rehearsal.add(&code::REHEARSE_NOT_POSSIBLE, obstacle);
        } else if let Some(doubt) = self.doubt_about_errors() {
            if has_failed {
                self.report_rows(rehearsal);
            } else {
                // An unnoticed error of this machine could explain missing rows, so they are not held against the dump.
                rehearsal.add(&code::REHEARSE_UNCONFIRMED, doubt);
            }
        } else {
            self.report_rows(rehearsal);
            if let Some(doubt) = self.doubt_about_end() {
                rehearsal.add(&code::REHEARSE_UNCONFIRMED, doubt);
            }
        }

        let is_restored = rehearsal.findings.len() == earlier_findings;
        if self.outline.has_content {
            rehearsal.count("PostgreSQL dump", 1, is_restored.into());
        }
        self.report_figures(member, rehearsal);
        Ok(())
    }

    fn report_errors(&self, rehearsal: &mut Rehearsal) {
        for (index, error) in self.log.failures.iter().enumerate() {
            let occurrences = match (error.count, self.line_of(error)) {
                (1, None) => String::new(),
                (1, Some(line)) => format!(", near line {line}"),
                (count, None) => format!(", {count} times"),
                (count, Some(line)) => format!(", {count} times, first near line {line}"),
            };
            // Later errors may be mere consequences of the first one, so their usual causes would mislead.
            let advice = error.advice.filter(|_| index == 0);
            rehearsal.add_with_fix(&code::REHEARSE_SQL_ERROR, format!("{}{occurrences}", error.description), advice);
        }
        if self.log.further_failures > 0 {
            let errors = counted(self.log.further_failures, "more error");
            rehearsal.add(&code::REHEARSE_SQL_ERROR, format!("the server reported {errors}"));
        }
    }

    /// Returns the line of the dump in which an error first occurred. The log has no line numbers, so its errors are
    /// paired with those of the client, provided that both have seen the same number.
    fn line_of(&self, error: &DumpError) -> Option<u64> {
        let line = self.client.error_lines.get(to_usize(error.position));
        line.copied().filter(|_| self.client.server_errors == self.log.errors)
    }

    /// Says why an error could have gone unnoticed.
    fn doubt_about_errors(&self) -> Option<String> {
        let (client, log) = (&self.client, &self.log);
        Some(if log.has_crashed || !log.has_ended_normally {
            "the temporary server crashed or was killed".to_owned()
        } else if let Some(line) = client.refused_line {
            format!("psql could not run the command in line {line} of the dump")
        } else if let Ending::Abnormal(exit_code) = client.ending {
            format!("the client that loads the dump ended early, with exit code {exit_code}")
        } else if self.outline.changes_logging || client.ending == Ending::Unlogged {
            "the dump changes what the server logs, so errors could go unnoticed".to_owned()
        } else if log.has_foreign_lines {
            "the server's log has lines from another program, so errors could go unnoticed".to_owned()
        } else if client.server_errors != log.errors {
            let errors = counted(client.server_errors, "error");
            format!("the client received {errors}, but the server logged {}", log.errors)
        } else {
            return None;
        })
    }

    /// Says why a part of the dump may have had no effect.
    fn doubt_about_end(&self) -> Option<&'static str> {
        match self.client.ending {
            Ending::Complete => None,
            Ending::InTransaction => Some("the dump leaves a transaction open, so its last changes are rolled back"),
            Ending::Early | Ending::Unlogged | Ending::Abnormal(_) => Some(
                "psql did not confirm the end of the dump, for example because of `\\q` or an unfinished statement",
            ),
        }
    }

    fn report_rows(&self, rehearsal: &mut Rehearsal) {
        for (comparison, code, problem) in [
            (Comparison::TooFew, &code::REHEARSE_MISSING, "data is missing after the restore"),
            (Comparison::TooMany, &code::REHEARSE_DIFFERENT, "there are more rows than in the dump"),
            (Comparison::Unknown, &code::REHEARSE_UNCONFIRMED, "the rows could not be compared with the dump"),
        ] {
            let affected = self.counts.iter().filter(|count| count.compare() == comparison);
            let affected: Vec<String> = affected.map(describe).collect();
            if !affected.is_empty() {
                rehearsal.add(code, format!("{problem}: {}", listed(&affected)));
            }
        }
    }

    fn report_figures(self, member: Option<&str>, rehearsal: &mut Rehearsal) {
        for count in self.counts {
            let (expected, restored) = (count.expected, count.found_rows());
            let matching = restored.unwrap_or_default().min(expected);
            let is_as_in_dump = count.compare() == Comparison::AsInDump;
            let Some(table) = count.table else {
                rehearsal.count("large object", expected, matching);
                continue;
            };
            rehearsal.count("table", 1, is_as_in_dump.into());
            rehearsal.count("row", expected, matching);
            let member = member.map(str::to_owned);
            rehearsal.tables.push(RestoredTable { member, database: count.database, table, expected, restored });
        }

        let locale = "the locale and settings of the original database".to_owned();
        let uses_own_database = self.target == Target::OwnDatabase || self.outline.created_databases.is_empty();
        if uses_own_database && !rehearsal.left_out.contains(&locale) {
            rehearsal.left_out.push(locale);
        }
    }
}

fn describe(count: &Counted) -> String {
    let name = count.table.as_deref().unwrap_or("the table of large objects");
    let place = count.database.as_ref().map(|database| format!(" in {database}")).unwrap_or_default();
    match count.found {
        Count::Rows(rows) => format!("{name}{place} has {rows} of {}", counted(count.expected, "row")),
        Count::Absent => format!("{name}{place} does not exist"),
        Count::Unknown => format!("{name}{place} could not be read"),
    }
}

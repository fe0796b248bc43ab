//! Turns what the client, the server's log and the row counts say into findings.

use veritar_core::{code, counted, to_usize};
use veritar_probe::DumpOutline;

use super::load::{ClientReport, Ending};
use super::log::{DumpError, ServerLog};
use crate::counts::{Counted, report_differences, report_figures};
use crate::{Failure, Rehearsal};

/// Everything that is known about a restore.
pub(super) struct Evidence<'a> {
    pub(super) outline: &'a DumpOutline,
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
                report_differences(&self.counts, rehearsal);
            } else {
                // An unnoticed error of this machine could explain missing rows, so they are not held against the dump.
                rehearsal.add(&code::REHEARSE_UNCONFIRMED, doubt);
            }
        } else {
            report_differences(&self.counts, rehearsal);
            if let Some(doubt) = self.doubt_about_end() {
                rehearsal.add(&code::REHEARSE_UNCONFIRMED, doubt);
            }
        }

        let is_restored = rehearsal.findings.len() == earlier_findings;
        if self.outline.has_content {
            rehearsal.count("PostgreSQL dump", 1, is_restored.into());
        }
        report_figures(self.counts, member, rehearsal);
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
            let advice = if index == 0 { error.advice } else { None };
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
        line.copied().filter(|line| *line > 0 && self.client.server_errors == self.log.errors)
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
}

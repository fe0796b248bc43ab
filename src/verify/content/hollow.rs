//! Warns about an intact backup that has only half of a database: rows without tables, or tables without rows.

use std::collections::HashSet;

use veritar_core::code::{self, Severity};
use veritar_core::known::probed;
use veritar_core::{Depth, Finding, Location, SkippedCheck};
use veritar_history::document::{Database, DatabaseKind};
use veritar_probe::{NO_DEFINITIONS, ProbeResult};

use super::purpose::application_words;
use super::{DatabaseList, MemberResult};

/// The names of about this many tables are kept.
const MAX_TABLES: usize = 1 << 18;

#[derive(Default, Clone)]
pub(crate) struct HollowDatabases {
    /// Whether a member such as a migration creates tables whose names are not known.
    has_unknown_tables: bool,
    has_too_many_tables: bool,
    defined_tables: HashSet<String>,
    /// One table of each dump without definitions.
    needed_tables: HashSet<String>,
    /// Whether a probe has counted no rows in a member.
    has_member_without_rows: bool,
    /// Whether a member is SQL without a header that only inserts rows.
    has_bare_inserts: bool,
}

impl HollowDatabases {
    pub(super) fn add(&mut self, result: &MemberResult) {
        if let Some(inner) = &result.hollow {
            self.has_unknown_tables |= inner.has_unknown_tables;
            self.has_too_many_tables |= inner.has_too_many_tables;
            self.has_member_without_rows |= inner.has_member_without_rows;
            self.define(inner.defined_tables.iter());
            self.need(inner.needed_tables.iter().min());
        } else if let Some(content) = &result.content {
            self.add_probed(&content.result);
        }
    }

    fn define<'a>(&mut self, tables: impl Iterator<Item = &'a String>) {
        if !self.has_unknown_tables && !self.has_too_many_tables {
            self.defined_tables.extend(tables.cloned());
            self.has_too_many_tables = self.defined_tables.len() >= MAX_TABLES;
        }
    }

    fn need(&mut self, table: Option<&String>) {
        if self.needed_tables.len() < MAX_TABLES {
            self.needed_tables.extend(table.cloned());
        }
    }

    pub(crate) fn add_probed(&mut self, result: &ProbeResult) {
        self.has_member_without_rows |= result.fact(probed::ROWS) == Some("0");
        let tables = result.tables.as_deref().map_or(&[][..], |tables| &tables.listed);
        let mut names = tables.iter().map(|table| &table.name);
        match result.sql {
            Some(sql) if sql.creates_tables && (!sql.has_known_header || tables.is_empty()) => {
                self.has_unknown_tables = true
            }
            Some(sql) if !sql.has_known_header => self.has_bare_inserts |= sql.rows > 0,
            _ if result.lacks_definitions => self.need(names.find(|name| !is_system_table(name))),
            _ => self.define(names),
        }
    }

    /// Adds the warnings about a complete archive that has these `databases` among its `files`.
    pub(crate) fn report(&self, databases: &DatabaseList, files: u64, depth: Depth, findings: &mut Vec<Finding>) {
        let databases = databases.all();
        let location =
            |database: &Database| Location { depth, ..Location::whole() }.of_entry(database.member.as_bytes());

        // The rules report a dump in several files themselves.
        let is_defined = self.has_unknown_tables || self.needed_tables.is_subset(&self.defined_tables);
        if is_defined {
            findings.retain(|finding| *finding.code != code::DUMP_NO_DEFINITIONS);
        } else if self.has_too_many_tables {
            findings.retain(|finding| *finding.code != code::DUMP_NO_DEFINITIONS);
            let reason = format!("the dumps define at least {MAX_TABLES} tables");
            findings.push(SkippedCheck::new("the search for rows without a table", reason).finding());
        } else if findings.iter().all(|finding| *finding.code != code::DUMP_NO_DEFINITIONS) {
            for dump in databases.iter().filter(|dump| dump.lacks_definitions) {
                let is_fixture = application_words(dump.member.as_bytes()) > 0;
                if !is_fixture {
                    findings.push(Finding::new(&code::DUMP_NO_DEFINITIONS, location(dump), NO_DEFINITIONS));
                }
            }
        }

        if files == 1 && self.has_bare_inserts {
            findings.push(Finding::new(&code::DUMP_NO_DEFINITIONS, Location::whole(), NO_DEFINITIONS));
        }

        // Many programs keep a database without rows, so one among other files is normal.
        if let ([database], 1) = (databases, files)
            && database.kind == DatabaseKind::Sqlite
            && self.has_member_without_rows
            && !findings.iter().any(explains_missing_rows)
        {
            let fix = Some("Check that the backup job copies the database that the application uses.".to_owned());
            let finding = Finding::new(&code::DUMP_NO_ROWS, location(database), "the database contains no rows");
            findings.push(finding.with_optional_fix(fix));
        }
    }
}

fn explains_missing_rows(finding: &Finding) -> bool {
    let has_log = [&code::SQLITE_LOG, &code::SQLITE_JOURNAL].contains(&finding.code);
    has_log || (finding.severity > Severity::Info && finding.kind().is_about_lost_data())
}

/// Whether every MariaDB server has this table. `mariadb-dump --system` writes its rows.
fn is_system_table(name: &str) -> bool {
    let name = name.strip_prefix("innodb_").unwrap_or(name);
    matches!(name, "column_stats" | "index_stats" | "table_stats") || name.starts_with("time_zone")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_many_tables_are_reported_as_a_skipped_check() {
        let needed_tables = ["orders".to_owned()].into();
        let mut findings = Vec::new();
        let dumps = HollowDatabases { has_too_many_tables: true, needed_tables, ..HollowDatabases::default() };
        dumps.report(&DatabaseList::default(), 2, Depth(0), &mut findings);
        assert!(veritar_core::is_skipped_check(findings[0].code));
    }
}

//! Decides which warnings a quiet run prints.
//!
//! Every command prints those about damaged or missing data or about skipped checks, unless the user has lowered them.
//! An audit adds its own warnings that are more than advice.

use std::collections::BTreeSet;

use veritar_core::code::{self, Code, Severity};
use veritar_core::{Area, Finding, FindingKind, is_skipped_check};
use veritar_history::document::Database;
use veritar_history::document::DatabaseKind::{PostgresCustom, PostgresDirectory, PostgresSql};
use veritar_history::suggests_data_loss;

/// Whether a quiet run prints this warning. `lowered` has the errors that the user has turned into warnings.
#[must_use]
pub fn is_alarming(finding: &Finding, lowered: &[&Code]) -> bool {
    let is_about_job = finding.severity == Severity::Warning
        && Area::of(finding.code).is_about_several_backups()
        && finding.kind() != FindingKind::Advice;
    let is_skipped = finding.severity == Severity::Warning && is_skipped_check(finding.code);
    (finding.warns_of_lost_data() || is_about_job || is_skipped) && !lowered.contains(&finding.code)
}

/// Whether a finding warns that the newest backup has lost data. An audit prints that on every run, while it repeats
/// other lasting warnings once a week.
pub(crate) fn warns_of_loss(finding: &Finding) -> bool {
    let is_from_comparison = Area::of(finding.code) == Area::Loss
        || [&code::AUDIT_CHAIN_GAP, &code::AUDIT_INCOMPRESSIBLE].contains(&finding.code);
    finding.severity == Severity::Warning && (is_from_comparison || suggests_data_loss(finding.code))
}

/// Users rely on the mail about a loss or a failed run, even if they have lowered its severity.
pub(crate) fn is_alarming_in_audit(finding: &Finding, lowered: &[&Code]) -> bool {
    let failed_runs = [&code::AUDIT_RUN_INCOMPLETE, &code::AUDIT_REHEARSAL_FAILED, &code::AUDIT_NEWER_DAMAGED];
    let is_failed_run = failed_runs.contains(&finding.code);
    let is_notice = finding.severity == Severity::Warning && *finding.code == code::CERTIFICATE_EXPIRES_SOON;
    is_notice || is_alarming(finding, if is_failed_run || warns_of_loss(finding) { &[] } else { lowered })
}

/// The dumps that were verified together. One of them can show that a warning about another is harmless.
#[derive(Default)]
pub struct CompanionDumps {
    has_postgres_data: bool,
    /// The databases that have a dump with only their definitions. `None` stands for a dump without a name.
    defined: BTreeSet<Option<String>>,
}

impl CompanionDumps {
    /// Adds the `dumps` of a file whose findings have these `codes`.
    pub fn add(&mut self, dumps: &[Database], codes: impl Iterator<Item = &'static Code>) {
        let codes: Vec<&Code> = codes.collect();
        let lacks_rows = codes.contains(&&code::DUMP_NO_ROWS);
        let has_data = !lacks_rows && !codes.contains(&&code::DUMP_NO_TABLE);
        for dump in dumps {
            let is_of_postgres = matches!(dump.kind, PostgresSql | PostgresCustom | PostgresDirectory);
            self.has_postgres_data |= is_of_postgres && has_data && !dump.is_empty;
            if lacks_rows && dump.is_dump() {
                self.defined.insert(dump.name.clone());
            }
        }
    }

    /// Whether a warning about a dump is harmless. `stated_name` comes from the dump, and `file_name` from its file.
    #[must_use]
    pub fn explain(&self, code: &Code, stated_name: Option<&str>, file_name: &str) -> bool {
        if *code == code::DUMP_NO_DEFINITIONS {
            return self.defined.iter().any(|name| Database::may_be_same(name.as_deref(), stated_name));
        }
        // A job that dumps every database of PostgreSQL also dumps the two empty ones that each server has.
        let is_for_maintenance = matches!(stated_name.unwrap_or(file_name), "postgres" | "template1");
        *code == code::DUMP_NO_TABLE && is_for_maintenance && self.has_postgres_data
    }
}

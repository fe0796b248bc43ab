//! Verifies and audits archives in order to choose those to restore. `restore` and `rehearse --before` do that.

use std::ops::ControlFlow;
use std::sync::Arc;

use jiff::SignedDuration;
use veritar_audit::{
    AuditOptions, AuditRun, AuditSources, AuditedBackups, BackupCollection, Batch, HeldLists, StatedChecks,
};
use veritar_core::code::{self, Severity};
use veritar_history::{SeriesTable, SeriesTables};
use veritar_io::ArchivePath;
use veritar_verify::{FoundArchives, UnusedRuleFiles, VerifyOptions};

use super::audit_run;
use super::batch::Terminal;
use crate::cli::args::secrets::restore_options;
use crate::cli::args::{ReadArgs, options};
use crate::cli::terminal::exit::CliError;

/// Audits the archives that were `found` at `paths`. Backups stop when their source is lost, so their age is no reason
/// to refuse a restore.
pub(crate) fn audit_for_restore(
    paths: &[ArchivePath],
    found: FoundArchives,
    mut batch: Batch<'static>,
    mut auditing: AuditOptions,
    reading: &ReadArgs,
) -> Result<AuditedBackups, CliError> {
    batch.options.read.blobs = true;
    batch.options.exclusions = Arc::clone(found.exclusions());
    batch.inside = options::inside(reading);
    batch.stated = StatedChecks::new(&auditing.grouping.tables)?;
    accept_any_age(&mut batch.options)?;
    auditing.severities = batch.options.severities.clone();
    auditing.max_age = Some(SignedDuration::MAX);
    let tables = auditing.grouping.tables.iter().map(|table| SeriesTable { max_age: None, ..table.clone() });
    auditing.grouping.tables = Arc::new(SeriesTables::new(tables));

    let mut unused_rules = UnusedRuleFiles::new(&batch.options.rules);
    let mut collection = BackupCollection::new(paths, found, auditing);
    // The profiles show which archives are increments.
    let run = Arc::new(AuditRun::new(batch).below(paths).comparing_files(Vec::new(), HeldLists::default()));
    let archives = collection.found().paths.clone();
    run.verify(&archives, &Terminal { typed: &reading.effort, signals: None }, |position, attempt| {
        if let Some(record) = attempt.into_record() {
            for rules in &record.rules {
                unused_rules.add_applied(&rules.id, &rules.product);
            }
            collection.add(position, record);
        }
        ControlFlow::Continue(())
    });
    audit_run::warn_about_unused_rules(unused_rules, &[]);

    // The steps decrypt with the same secrets that have just opened the archives. They therefore use veritar, and
    // not gpg. gpg takes only one passphrase, exactly as it is in the file, and needs keys to be imported first.
    let secret_options = Some(restore_options(&reading.keys));
    Ok(collection.audit(&AuditSources { secret_options, ..AuditSources::default() })?)
}

/// Makes the `max-age` of rule files a note, unless the user has set its severity.
pub(crate) fn accept_any_age(verifying: &mut VerifyOptions) -> Result<(), CliError> {
    if verifying.severities.get(&code::RULE_TOO_OLD).is_some() {
        return Ok(());
    }
    verifying.severities.set(&code::RULE_TOO_OLD, Severity::Info).map_err(|error| CliError::Usage(error.to_string()))
}

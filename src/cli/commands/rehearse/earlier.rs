//! Finds the archives of the last restore points before a time. Only an audit of all archives can do that.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use jiff::Timestamp;
use veritar_audit::{AuditOptions, AuditedBackups, BackupCollection, Batch, Readiness, Series};
use veritar_core::code::Severity;
use veritar_core::{KnownSecrets, escaped};
use veritar_history::document::ArchiveRecord;
use veritar_verify::FoundArchives;

use super::{RehearseArgs, audit_options};
use crate::cli::read::inspect::report_findings;
use crate::cli::read::restore_audit::audit_for_restore;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

/// Returns the names of the archives among which the points are the newest backups. Breaks with an exit code if a
/// cluster or a series has no point.
pub(super) fn archives_before(
    args: &RehearseArgs,
    before: Timestamp,
    collection: &BackupCollection<'_>,
    batch: &Batch<'static>,
) -> Result<ControlFlow<Exit, BTreeSet<String>>, CliError> {
    let mut found = FoundArchives::default();
    found.paths.clone_from(&collection.found().paths);
    let auditing = AuditOptions { before: Some(before), ..audit_options(args, &batch.options) };
    let own_batch =
        Batch { secrets: batch.secrets.clone(), ..Batch::new(batch.options.clone(), KnownSecrets::default()) };
    let AuditedBackups { audit, records, .. } =
        audit_for_restore(collection.named(), found, own_batch, auditing, &args.reading)?;

    let mut worst = Readiness::Ready;
    for set in audit.sets.iter().filter(|set| set.lacks_asked_point) {
        report_findings(set.findings.iter().filter(|finding| finding.severity == Severity::Error), "cluster: ");
        worst = worst.max(set.verdict);
    }
    for series in audit.series.counted().iter().filter(|series| series.lacks_asked_point) {
        report_findings(series.findings(), &format!("{}: ", escaped(series.name.as_bytes())));
        worst = worst.max(series.verdict);
    }
    if worst != Readiness::Ready {
        output::print_error("nothing was rehearsed; choose a later time, or name the archives to restore");
        return Ok(ControlFlow::Break(if worst == Readiness::NotReady { Exit::Fail } else { Exit::Inconclusive }));
    }

    let parts = audit.sets.iter().flat_map(|set| &set.to_restore);
    let mut names: BTreeSet<String> =
        parts.filter_map(|part| Some(records.get(part.archive?)?.source.clone())).collect();
    for series in audit.series.listed.iter().filter(|series| !series.lacks_asked_point) {
        names.extend(names_in(series, &records, args));
    }
    Ok(ControlFlow::Continue(names))
}

/// The earlier backups of a series show whether a chain has gaps. Named ones are left out, because each would be
/// rehearsed.
fn names_in(series: &Series, records: &[ArchiveRecord], args: &RehearseArgs) -> Vec<String> {
    let chosen = series.selected().into_iter().filter_map(|index| Some(records.get(index)?.source.as_str()));
    let found = series.paths().filter(|path| args.archives.iter().all(|named| named.name() != *path));
    chosen.chain(found).map(str::to_owned).collect()
}

//! `veritar audit`: verifies backups, and reports whether each series and each cluster can be restored from them.

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::sync::Arc;

use jiff::Timestamp;
use veritar_audit::{
    Audit, AuditRows, AuditRun, AuditSources, AuditTextOptions, AuditedBackups, BackupCollection, HeldLists,
    PackedRecords, Readiness, Rehearsals, Results, Role, Series, audit_document, may_change_on_retry, write_audit,
    write_audit_with, write_audited_archives,
};
use veritar_core::{KnownSecrets, escaped};
use veritar_history::SeriesTables;
use veritar_history::document::{ArchiveRecord, Overall, RunVerdict};
use veritar_io::ArchivePath;
use veritar_report::{Claim, SigningKey, TextWriter, VerificationRun, write_html, write_json, write_json_pretty};
use veritar_verify::{FoundArchives, UnusedRuleFiles, VerifyOptions};

use crate::cli::args::audit::{Audit as AuditArgs, audit_options, checks_of_archives};
use crate::cli::args::inputs::Inputs;
use crate::cli::args::results::read_settings;
use crate::cli::args::secrets::restore_options;
use crate::cli::args::selection::unknown_series;
use crate::cli::args::typed_options::TypedOptions;
use crate::cli::args::{VerdictFormat, options};
use crate::cli::reports::pipeline::PipelineFormat;

use crate::cli::read::batch::Terminal;
use crate::cli::read::{audit_run, saved_reports, search};
use crate::cli::reports::{Reports, current_directory, write_evidence};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use crate::cli::terminal::signals::Signals;

pub(crate) fn run(args: &AuditArgs, given: &TypedOptions) -> Result<Exit, CliError> {
    veritar_io::remember_directories();
    let mut verifying = options::verify_options(&checks_of_archives(args), &args.reading, args.at)?;
    verifying.read.blobs = true;
    let auditing = audit_options(args, &verifying)?;
    // Warnings only count for the verdict of the audit.
    verifying.fail_on_warning = false;
    let role = match args.partition {
        Some(partition) => Role::Share(partition),
        None if args.merge => Role::Merge,
        None => Role::Alone,
    };
    if role != Role::Alone && args.results.is_none() {
        return Err(CliError::Usage("--partition and --merge need --results, which all runs must share".to_owned()));
    }
    let open = |destination: &ArchivePath| {
        open_results(destination, role, &verifying, &auditing.grouping.tables, args).map(Arc::new)
    };
    let results = args.results.as_ref().map(open).transpose()?;
    if let (Role::Share(partition), Some(results)) = (role, &results) {
        return audit_run::run_partition(args, partition, verifying, results);
    }

    // The parser cannot tell this option from the setting, which is harmless.
    if args.print_config && given.has("format") {
        return Err(CliError::Usage("--print-config cannot be used with --format".to_owned()));
    }
    let rehearsals = Rehearsals::read(&args.rehearsals)?;
    let mut found = search::prepare(&args.search, &args.paths, &verifying.rules)?.checking_all_layers();
    // Only a run that verifies archives or waits for results takes long enough to need a clean stop on a signal.
    let is_long_running = role == Role::Alone || args.wait.is_some();
    let signals = if results.is_some() && is_long_running { Some(Signals::register_for_reading()?) } else { None };
    if let (Some(limit), Some(results), Some(signals)) = (args.wait, &results, &signals) {
        found = audit_run::wait(found, &args.paths, limit, results, signals);
        if let Some(signal) = signals.received() {
            return Ok(Exit::Signal(signal));
        }
    }

    let found = match &results {
        Some(results) => results.search(found, &args.paths),
        None => found.at(&args.paths),
    };
    let mut collection = BackupCollection::new(&args.paths, found, auditing);
    let found = collection.found();
    search::report_excluded(found, &args.reading.effort);
    let inputs = Inputs::of_audit(args, &found.paths);
    let reports = Reports::new(&args.reports, &inputs)?;
    reports.warn_of_unused_key(given);
    let saved: Vec<ArchivePath> = found.paths.iter().filter(|path| audit_run::is_json(path)).cloned().collect();
    if !saved.is_empty() {
        check_use_of_json_reports(args, &reports)?;
        given.warn_of_no_effect(&saved_reports::READING_OPTIONS, "on the archives in a report");
        for record in saved_reports::read(&saved, &verifying, given)? {
            collection.add_reported(record);
        }
    }

    let started = Timestamp::now();
    let unused_rules = UnusedRuleFiles::new(&verifying.rules);
    let run = (!args.merge).then(|| prepare_run(args, &collection, verifying, results.as_ref())).transpose()?;
    let results = results.as_deref();
    add_records(&mut collection, args, run.as_ref(), results, signals.as_ref());
    if let Some(signal) = signals.and_then(|signals| signals.received()) {
        return Ok(Exit::Signal(signal));
    }

    search::warn_if_empty(collection.found());
    let members = &|archive: &ArchivePath| match &run {
        Some(run) => run.members(archive),
        None => results?.catalog()?.entry(archive)?.members_if_readable(&mut KnownSecrets::default()),
    };
    // By default, the restore steps name one file for each kind of secret. If there are several, the steps must name
    // them all, and must decrypt with veritar, because gpg accepts only one passphrase file.
    let keys = &args.reading.keys;
    let secret_options = (keys.passphrase_file.len() > 1 || keys.secret_key.len() > 1).then(|| restore_options(keys));
    let sources = AuditSources { results, rehearsals: Some(&rehearsals), members: Some(members), secret_options };
    let audited = collection.audit(&sources)?;
    audit_run::warn_about_unused_rules(unused_rules, &audited.records);
    if audited.audit.sets.is_empty() && !audited.audit.series.listed.is_empty() {
        given.warn_of_no_effect(&["target-version", "max-distance"], "without the backups of a cluster");
    }
    for name in &audited.audit.series.unknown_full {
        given.warn_of_no_effect(&["full"], &format!("for {}, which is no series or archive", escaped(name.as_bytes())));
    }
    report(args, audited, results, reports, started)
}

/// Prints the warnings, writes the reports, and returns the exit code.
fn report(
    args: &AuditArgs,
    audited: AuditedBackups,
    results: Option<&Results>,
    mut reports: Reports<'_>,
    started: Timestamp,
) -> Result<Exit, CliError> {
    let AuditedBackups { mut audit, records, packed, found, unread_history, store_error } = audited;
    if let Some(results) = results {
        audit_run::warn_if_not_stored(results, store_error.as_ref());
    }
    check_names(args, &audit, &records)?;
    if args.print_config {
        return print_config(&audit, &found);
    }
    if args.wait.is_some()
        && let Some(results) = results
    {
        let unread = records.iter().filter(|record| record.verdict == Overall::Error);
        let unread: BTreeSet<&String> = unread.map(|record| &record.source).collect();
        for archive in found.paths.iter().filter(|archive| unread.contains(&archive.name())) {
            results.mark_reported(archive);
        }
    }

    let is_quiet = args.reading.effort.quiet && reports.format.is_text();
    if is_quiet
        && args.before.time.is_none()
        && let Some(results) = results
    {
        results.postpone_known_warnings(&mut audit, &args.paths);
    }
    let text = AuditTextOptions {
        has_steps: !args.no_steps,
        is_verbose: args.verbose,
        has_audit_hints: true,
        is_quiet: false,
    };
    let mut errors: Vec<_> = found.errors.iter().map(|(path, error)| audit_run::unreadable(path, error)).collect();
    if let Some(unread) = unread_history.first() {
        errors.push(CliError::InputOutput(format!("failed to read {unread}; it may show a loss")));
    }
    // A retry may change the verdict, and the exit code for input and output errors is the one that asks for a retry.
    let may_change = audit.selected_archives(&records).any(|(_, record)| may_change_on_retry(record));
    if may_change {
        audit.verdict = audit.verdict.max(Readiness::Undecided);
    }
    let is_unread = may_change || (!errors.is_empty() && audit.verdict != Readiness::NotReady);
    let overall = if is_unread { Overall::Error } else { audit.verdict.into() };
    let document = AuditReport { audit: &audit, overall, records: &records, packed: &packed, started, text };
    if is_quiet && (audit.verdict != Readiness::Ready || audit.needs_attention()) {
        reports.print(|out| write_audit_with(out, &audit, &records, AuditTextOptions { is_quiet, ..text }));
    }
    Ok(reports.finish(overall.into(), is_quiet, errors, |out, format, key| document.write(out, format, key)))
}

/// Fails if an option selects something that does not exist, and warns about other names that match nothing.
fn check_names(args: &AuditArgs, audit: &Audit, records: &[ArchiveRecord]) -> Result<(), CliError> {
    // An empty name is accepted, because it comes from an unset variable in a script and excludes nothing.
    args.selection.check(|name| name.is_empty() || records.iter().any(|record| record.is_of(name)))?;
    if let Some(name) = audit.series.unknown_selections.first() {
        return Err(unknown_series(name));
    }
    for name in &audit.series.unknown_names {
        let name = escaped(name.as_bytes());
        output::print_warning(&format!("no series is named {name}; use a name that the report shows"));
    }
    // A site may set these once for all its directories, which must not cause a mail every night.
    if !args.reading.effort.quiet {
        for name in &audit.series.unknown_items {
            let name = escaped(name.as_bytes());
            output::print_warning(&format!(
                "--watch-item {name} matches nothing that is compared; give the whole path, as `veritar list` shows it"
            ));
        }
    }
    for warning in &audit.series.warnings {
        output::print_warning(warning);
    }
    Ok(())
}

fn print_config(audit: &Audit, found: &FoundArchives) -> Result<Exit, CliError> {
    if let Some((path, error)) = found.errors.first() {
        return Err(audit_run::unreadable(path, error));
    }
    if !audit.series.has_series() && audit.sets.is_empty() {
        output::print_error("there is no series to describe; give the directory with the backups");
        return Ok(Exit::Inconclusive);
    }

    let mut text =
        "# Check each schedule. To name files that a backup must have, add require = [\"PATH\"].\n".to_owned();
    text += "# Append this to /etc/veritar/veritar.toml, or save it elsewhere and give --config FILE.\n";
    if audit.series.drafts.is_empty() && audit.series.has_series() {
        text = "# Every series already has a table.\n".to_owned();
    }
    if !audit.sets.is_empty() {
        text += "# The backups of clusters need no tables. Use --parts to state what a cluster consists of.\n";
    }
    for draft in &audit.series.drafts {
        text += &format!("\n{draft}\n");
    }
    let mut out = output::standard();
    out.write_all(text.as_bytes()).and_then(|()| out.flush()).map_err(|error| CliError::output(&error))?;
    Ok(Exit::Pass)
}

/// Rejects the options that cannot be used when the audit reads JSON reports instead of archives.
///
/// `--sign-key` is rejected because a signed statement may cover only what this run has checked. `--at` is rejected
/// because the certificates in a report have already been checked for another date.
fn check_use_of_json_reports(args: &AuditArgs, reports: &Reports<'_>) -> Result<(), CliError> {
    let option = if reports.has_key() {
        "--sign-key"
    } else if args.at.is_some() {
        "--at"
    } else {
        return Ok(());
    };
    let message = format!("{option} cannot be used with JSON reports; use it where the archives are verified");
    Err(CliError::Usage(message))
}

fn open_results(
    destination: &ArchivePath,
    role: Role,
    verifying: &VerifyOptions,
    tables: &Arc<SeriesTables>,
    args: &AuditArgs,
) -> Result<Results, CliError> {
    let inside = options::inside(&args.reading);
    let settings = read_settings(&args.reading.keys, &inside, &args.search.exclude);
    let results = Results::open(destination, role, verifying, &settings)?;
    results.checksums().search_up_to(&args.paths);
    Ok(results.expecting(&args.items.choices().watched, tables))
}

fn prepare_run(
    args: &AuditArgs,
    collection: &BackupCollection<'_>,
    options: VerifyOptions,
    results: Option<&Arc<Results>>,
) -> Result<Arc<AuditRun<'static>>, CliError> {
    let run = audit_run::prepare(&args.reading, collection.found(), options, collection.tables(), results)?;
    let held_lists = match results {
        Some(_) => HeldLists::default(),
        None => collection.held_lists(),
    };
    Ok(Arc::new(run.below(&args.paths).comparing_files(args.items.choices().watched, held_lists)))
}

/// Obtains a record for each archive, by verifying it or from stored results.
fn add_records(
    collection: &mut BackupCollection<'_>,
    args: &AuditArgs,
    run: Option<&Arc<AuditRun<'static>>>,
    results: Option<&Results>,
    signals: Option<&Signals>,
) {
    let paths = collection.found().paths.iter().cloned().enumerate();
    let (positions, archives): (Vec<usize>, Vec<_>) = paths.filter(|(_, path)| !audit_run::is_json(path)).unzip();
    if let Some(run) = run {
        run.verify(&archives, &Terminal { typed: &args.reading.effort, signals }, |index, attempt| {
            if let Some(record) = attempt.into_record() {
                collection.add(positions[index], record);
            }
            std::ops::ControlFlow::Continue(())
        });
    } else if let Some(results) = results {
        for (position, record) in positions.into_iter().zip(results.reports(&archives)) {
            collection.add(position, record);
        }
    }
}

/// The data from which the reports of an audit are written.
struct AuditReport<'a> {
    audit: &'a Audit,
    /// The verdict that the exit code stands for.
    overall: Overall,
    /// The result of each archive. It is complete for the archives that the audit selected, and a summary for the
    /// others.
    records: &'a [ArchiveRecord],
    packed: &'a PackedRecords,
    started: Timestamp,
    text: AuditTextOptions,
}

impl AuditReport<'_> {
    fn write(&self, out: &mut dyn TextWriter, format: VerdictFormat, key: Option<&SigningKey>) -> io::Result<()> {
        let (verdict, finished) = (self.audit.verdict, Timestamp::now());
        if let Some(format) = PipelineFormat::of(format) {
            let rows = AuditRows::new(self.audit, self.records, self.packed);
            let (summary, uncounted) = &rows.summaries();
            let run = VerificationRun {
                summary,
                uncounted,
                started: self.started,
                finished,
                directory: &current_directory(),
            };
            let reason = match self.audit.unread.first() {
                Some(unread) => format!("failed to read {unread}"),
                None => "the expected backups were not found".to_owned(),
            };
            return format.write(out, &mut rows.rows(), &run, self.overall, &reason);
        }
        match format {
            VerdictFormat::Text | VerdictFormat::Short => write_audit_with(out, self.audit, self.records, self.text),
            VerdictFormat::Jsonl => self.archives().try_for_each(|(index, archive)| {
                let run = Some(RunVerdict { verdict: verdict.as_str().to_owned() });
                let whole = self.audit.series.as_reported(index, self.packed.whole_with_census(index, archive)?);
                write_json(out, &ArchiveRecord { run, blobs: archive.blobs.clone(), ..whole })?;
                out.write_all(b"\n")
            }),
            VerdictFormat::Html => {
                let text = output::plain_text(|text| {
                    write_audit(text, self.audit, self.records)?;
                    write_audited_archives(text, self.audit, self.records)
                })?;
                let document = audit_document(self.audit, self.records, false).with_full_records(self.packed);
                write_html(out, veritar_audit::headline(verdict), finished, &document.for_page(), &text)
            }
            VerdictFormat::Intoto => {
                let mut claim = Claim::default();
                let series = self.audit.series.counted();
                let findings = self.audit.sets.iter().flat_map(|set| &set.findings);
                let findings = findings.chain(series.iter().flat_map(|series| series.findings()));
                claim.add_findings(findings.map(|finding| (finding.code.id, finding.severity)));
                // The other archives did not contribute to the verdict.
                let selected = self.audit.sets.iter().flat_map(|set| &set.parts);
                let selected = selected.filter_map(|part| self.records.get(part.archive?));
                for archive in selected {
                    claim.add_archive(archive, finished);
                }
                for index in series.iter().flat_map(Series::selected) {
                    let Some(archive) = self.records.get(index) else { continue };
                    claim.add_archive(&self.whole(index, archive)?, finished);
                }
                write_evidence(out, key, claim, verdict == Readiness::Ready)
            }
            _ => {
                let document = audit_document(self.audit, self.records, true).with_full_records(self.packed);
                write_json_pretty(out, &document)?;
                out.write_all(b"\n")
            }
        }
    }

    fn archives(&self) -> impl Iterator<Item = (usize, &ArchiveRecord)> {
        self.audit.selected_archives(self.records)
    }

    /// Returns the full record of an archive, with the verdict that the audit gives it.
    fn whole(&self, index: usize, summary: &ArchiveRecord) -> io::Result<ArchiveRecord> {
        Ok(self.audit.series.as_reported(index, self.packed.whole(index, summary)?))
    }
}

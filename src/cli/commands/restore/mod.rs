//! `veritar restore`: runs the steps that `veritar audit` prints, one at a time.
//!
//! ```text
//! archives ──► audit ──► steps ──► Plan in the work directory ──► question ──► bash ──► next step
//! ```
//! The plan records which steps are done, so an interrupted restore can continue without reading the archives again.

mod host;
mod plan;
mod shell;
mod target;
mod terminal;

use std::collections::BTreeMap;
use std::io;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::Arc;

use clap::{Args as ClapArgs, ValueHint};
use jiff::Timestamp;
use veritar_audit::{
    Audit, AuditOptions, AuditTextOptions, AuditedArchive as _, BackupSet, Batch, PartKind, Readiness, flaws,
    severity_options, write_audit_with, write_restore_losses, write_restore_step,
};
use veritar_core::code::Severity;
use veritar_core::{PrintedCommand, escaped, escaped_message, escaped_path, escaped_path_text, shell_quoted};
use veritar_history::SeriesTables;
use veritar_history::document::ArchiveRecord;
use veritar_io::{ArchivePath, is_in_cold_storage};
use veritar_report::TextWriter;
use veritar_verify::FoundArchives;

use crate::cli::args::archive_path::path_parser;
use crate::cli::args::audit::{BeforeArgs, PartName, repeated_options};
use crate::cli::args::secrets::Secrets;
use crate::cli::args::{CheckArgs, FailOn, ReadArgs, TableArgs, options, times};
use crate::cli::read::restore_audit::{accept_any_age, audit_for_restore};
use crate::cli::read::{audit_run, search};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use host::Host;
use plan::{Handover, Plan, PlannedStep};
use target::TargetArgs;
use terminal::Answer;

const EXAMPLES: &str = "\
Examples:
  # As root, restore a cluster on this machine, and confirm each step
  veritar restore /backups --passphrase-file pw
  # Continue a restore that was interrupted
  veritar restore --passphrase-file pw

Exit codes: 0 if all steps are done, 1 if a step failed or the restore was
refused, 3 if the restore is not finished or no usable backup was found.";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(crate) struct RestoreArgs {
    /// Archives, or directories of archives
    ///
    /// Without a path, veritar continues an interrupted restore.
    #[arg(value_name = "PATH", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    paths: Vec<ArchivePath>,
    /// Cluster to restore
    ///
    /// The first characters of the cluster's identifier are enough.
    #[arg(long, value_name = "ID")]
    cluster: Option<String>,
    /// Parts to restore, separated by commas
    ///
    /// By default, every part that has a backup is restored.
    #[arg(long, value_name = "PARTS", value_delimiter = ',', ignore_case = true)]
    parts: Vec<PartName>,
    /// Directory for the saved restore steps and for downloads
    ///
    /// veritar saves the steps of the restore here, so that it can continue after an interruption. It also downloads
    /// archives from object stores to this directory. veritar deletes the directory when the restore is complete.
    #[arg(long, value_name = "DIRECTORY", default_value = "/var/lib/veritar/restore", hide_short_help = true)]
    work_dir: PathBuf,
    /// Run all steps without confirmation
    ///
    /// veritar audits the backups first. This option works only if the audit finds that the newest backups are ready
    /// for a restore. To restore DTR without a terminal, set the environment variables UCP_USERNAME, UCP_PASSWORD and
    /// DTR_EXTERNAL_URL.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    before: BeforeArgs,
    #[command(flatten)]
    target: TargetArgs,

    #[command(flatten)]
    tables: TableArgs,
    #[command(flatten)]
    pub(crate) checks: CheckArgs,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

pub(crate) fn run(args: &RestoreArgs) -> Result<Exit, CliError> {
    let directory = &args.work_dir;
    let mut plan = match Plan::read(directory)? {
        Some(plan) if args.paths.is_empty() => {
            let done = plan.steps.iter().filter(|step| step.done.is_some()).count();
            let count = plan.steps.len();
            output::print_note(&format!(
                "continuing the restore that was started at {}; {done} of {count} steps are done",
                plan.started
            ));
            plan
        }
        Some(plan) => {
            return Err(CliError::Usage(format!(
                "the restore that was started at {} is not finished; continue it with `{}`, or delete {} to start \
                 again",
                plan.started,
                continue_command(args),
                escaped_path(directory)
            )));
        }
        None => match new_plan(args)? {
            ControlFlow::Continue(plan) => plan,
            ControlFlow::Break(exit) => return Ok(exit),
        },
    };

    plan.link_secrets(directory, &args.reading.keys)?;
    plan.check_archives()?;
    let mut answers = BTreeMap::new();
    while let Some(index) = plan.steps.iter().position(|step| step.done.is_none()) {
        let number = index + 1;
        let Some(step) = plan.steps.get_mut(index) else { break };
        if let ControlFlow::Break(exit) = perform(step, number, &mut answers, args)? {
            // The failure may mean that a skipped step was needed after all, so those steps are offered again.
            if exit == Exit::Fail {
                for step in plan.steps.iter_mut().filter(|step| step.is_skipped) {
                    step.done = None;
                    step.is_skipped = false;
                }
                plan.write(directory)?;
            }
            output::print_note_verbatim(&format!("to continue: {}", continue_command(args)));
            return Ok(exit);
        }
        step.done = Some(Timestamp::now());
        plan.write(directory)?;
        plan.check_archives()?;
    }
    plan.remove(directory);
    if let Some(handover) = &plan.handover {
        output::print_report(|out| write_handover(out, handover));
        return Ok(Exit::Inconclusive);
    }
    output::print_message("All steps are done.");
    Ok(Exit::Pass)
}

/// Audits the archives and plans the restore. Breaks with an exit code if there is nothing to restore, or the user
/// declines.
fn new_plan(args: &RestoreArgs) -> Result<ControlFlow<Exit, Plan>, CliError> {
    if args.paths.is_empty() {
        return Err(CliError::Usage(
            "there is no restore to continue; give the archives to restore, or their directory".to_owned(),
        ));
    }
    let (audited, records) = audit_archives(args)?;
    let set = match &audited.sets[..] {
        [set] => set,
        [] if !audited.series.counted().is_empty() => {
            output::print_error("`veritar restore` only restores Docker clusters, and found no backup of one");
            output::print_note_verbatim(&format!(
                "to get the restore steps for these backups: {}",
                audit_command(args)
            ));
            return Ok(ControlFlow::Break(Exit::Inconclusive));
        }
        sets => {
            print_audit(&audited, &records);
            if sets.is_empty() {
                return Ok(ControlFlow::Break(Exit::Inconclusive));
            }
            let message = "there are backups of several clusters; choose one with --cluster ID, or name its archives";
            return Err(CliError::Usage(message.to_owned()));
        }
    };

    if set.to_restore.is_empty() {
        print_audit(&audited, &records);
        let (message, exit) = match set.verdict {
            Readiness::Undecided => {
                ("no archive could be opened or checked; the errors above say what is missing", Exit::Inconclusive)
            }
            _ if set.lacks_asked_point => ("there is no restore point before the time in --before", Exit::Fail),
            _ => (
                "no archive passed, and none can be restored safely; the report above says what can be saved",
                Exit::Fail,
            ),
        };
        output::print_error(message);
        return Ok(ControlFlow::Break(exit));
    }

    let target = args.target.to_target();
    let mut restore = set.restore(&records, &target);
    let handover = args.target.handover(restore, &target, &args.reading.opening())?;
    if let Some(handover) = &handover {
        (_, restore) = restore.split_off_registry();
        if restore.archives().next().is_none() {
            output::print_report(|out| write_handover(out, handover));
            return Ok(ControlFlow::Break(Exit::Inconclusive));
        }
    }

    let plan = Plan::new(restore, handover);
    plan.check_secrets(&args.reading.keys)?;
    let host = match host::check(restore, &target) {
        Ok(host) => host,
        Err(reason) => {
            output::print_error(&reason);
            return Ok(ControlFlow::Break(Exit::Fail));
        }
    };

    output::print_report(|out| describe(out, set, &records, &plan));
    if restore.has(PartKind::Swarm) && !shell::has_command("systemctl") {
        let problem = "the steps for Swarm stop and start Docker with `systemctl`, which this machine does not have";
        if args.yes {
            output::print_error(&format!("{problem}; adapt the steps that `{} --verbose` prints", audit_command(args)));
            return Ok(ControlFlow::Break(Exit::Fail));
        }
        output::print_warning(&format!(
            "{problem}; adapt those steps, run them in another terminal, and skip them here"
        ));
    }
    if host == Host::InOtherSwarm {
        output::print_warning(
            "nothing shows that the backup was made in the Swarm of this machine; in another Swarm, UCP gets new \
             certificates, and administrators need new client bundles",
        );
        if args.yes {
            output::print_error("this may be the wrong Swarm; run without --yes to confirm the restore");
            return Ok(ControlFlow::Break(Exit::Fail));
        }
    }
    for archive in restore.archives() {
        if let ControlFlow::Break(exit) = confirm_flaws(archive, args)? {
            return Ok(ControlFlow::Break(exit));
        }
    }
    let losses = set.losses(&records);
    if args.yes && !losses.is_empty() {
        let state =
            if set.verdict == Readiness::Ready { "these are not the newest backups" } else { "the set is not ready" };
        output::print_error(&format!("{state}; run without --yes to confirm the restore"));
        return Ok(ControlFlow::Break(Exit::Fail));
    }
    if args.yes {
        terminal::check_answerable(&restore.asked_variables())?;
    }
    if !args.yes && terminal::ask("Begin?")? != Answer::Yes {
        return Ok(ControlFlow::Break(Exit::Inconclusive));
    }
    plan.create(&args.work_dir)?;
    Ok(ControlFlow::Continue(plan))
}

/// Breaks with an exit code if the archive is flawed, unless the user accepts that. `--yes` is no answer to this.
fn confirm_flaws(archive: &ArchiveRecord, args: &RestoreArgs) -> Result<ControlFlow<Exit>, CliError> {
    let fails_on_warning = args.checks.fail_on == Some(FailOn::Warning) && archive.problems().next().is_some();
    let Some(codes) = flaws(archive).or(fails_on_warning.then(Vec::new)) else { return Ok(ControlFlow::Continue(())) };
    let name = escaped_path_text(archive.file_name());
    if args.yes {
        let remedy = match &codes[..] {
            [] => "remove --fail-on".to_owned(),
            codes => format!("add `{}`", severity_options(codes)),
        };
        output::print_error(&format!(
            "{name} does not pass; to restore it with its flaws, run without --yes, or {remedy}"
        ));
        return Ok(ControlFlow::Break(Exit::Fail));
    }
    Ok(match terminal::ask(&format!("{name} does not pass. Restore it with the flaws above?"))? {
        Answer::Yes => ControlFlow::Continue(()),
        Answer::Skip | Answer::Stop => ControlFlow::Break(Exit::Inconclusive),
    })
}

/// Verifies the archives and audits them as a set.
fn audit_archives(args: &RestoreArgs) -> Result<(Audit, Vec<ArchiveRecord>), CliError> {
    let mut verifying = options::verify_options(&args.checks, &args.reading, None)?;
    accept_any_age(&mut verifying)?;
    let mut audit_options = AuditOptions::at(Timestamp::now());
    audit_options.before = args.before.time;
    audit_options.grouping.zone = times::local_zone();
    audit_options.grouping.tables = Arc::new(SeriesTables::new(args.tables.series_tables.iter().cloned()));
    audit_options.series.repeated =
        repeated_options(&args.checks, &args.reading, &verifying, &audit_options.grouping.tables);
    audit_options.parts = args.parts.iter().copied().map(PartKind::from).collect();
    audit_options.clusters = args.cluster.iter().cloned().collect();

    // The paths must be absolute, because the commands of the steps run in the work directory.
    let absolute = |path: &ArchivePath| match path.file().and_then(|file| std::path::absolute(file).ok()) {
        Some(file) => ArchivePath::from(&*file),
        None => path.clone(),
    };
    let paths: Vec<ArchivePath> = args.paths.iter().map(absolute).collect();
    let found = FoundArchives::default().at(&paths);
    if let Some((path, error)) = found.errors.iter().find(|(_, error)| !is_in_cold_storage(error)) {
        return Err(audit_run::unreadable(path, error));
    }
    search::warn_if_empty(&found);

    let secrets = Secrets::gather(&args.reading.keys, found.paths.iter().any(ArchivePath::is_standard_input))?;
    let audited = audit_for_restore(&paths, found, Batch::new(verifying, secrets), audit_options, &args.reading)?;
    Ok((audited.audit, audited.records))
}

fn print_audit(audited: &Audit, records: &[ArchiveRecord]) {
    let options = AuditTextOptions { has_steps: true, is_verbose: true, has_audit_hints: false, is_quiet: false };
    output::print_report(|out| {
        write_audit_with(out, audited, records, options)?;
        writeln!(out)
    });
}

/// Describes which archives are restored, what is lost, and which steps follow.
fn describe(out: &mut dyn TextWriter, set: &BackupSet, records: &[ArchiveRecord], plan: &Plan) -> io::Result<()> {
    let cluster = set.cluster.as_deref().unwrap_or("without identifier");
    writeln!(out, "Restoring cluster {} {}", escaped(cluster.as_bytes()), set.origin(records))?;
    for part in &set.to_restore {
        let Some(record) = part.archive.and_then(|index| records.get(index)) else { continue };
        let taken =
            record.taken().map_or_else(String::new, |time| format!(", {}", time.strftime("%Y-%m-%d %H:%M UTC")));
        writeln!(out, "  {:<12} {}{taken}", part.kind.title(), escaped_path_text(&record.source))?;
    }

    write_restore_losses(out, &set.losses(records))?;
    let mut errors = set.findings.iter().filter(|finding| finding.severity == Severity::Error).peekable();
    if errors.peek().is_some() {
        writeln!(out, "These backups are {}:", set.verdict.as_str().replace('-', " "))?;
    }
    for error in errors {
        out.prose("  - ", &escaped_message(&error.message))?;
    }

    writeln!(out, "The restore has {} steps:", plan.steps.len())?;
    for (step, number) in plan.steps.iter().zip(1_usize..) {
        out.prose(&format!("  {number:>2}. "), &escaped_message(&step.step.action))?;
    }
    plan.handover.iter().try_for_each(|handover| write_handover(out, handover))
}

fn write_handover(out: &mut dyn TextWriter, handover: &Handover) -> io::Result<()> {
    writeln!(out)?;
    out.prose("", &handover.explanation)?;
    writeln!(out, "  {}", handover.command)
}

/// Runs a step after asking for confirmation. Breaks with an exit code if the step fails or the user stops the restore.
/// `answers` has the values that the user has given for placeholders, so that all steps use the same ones.
fn perform(
    step: &mut PlannedStep,
    number: usize,
    answers: &mut BTreeMap<String, String>,
    args: &RestoreArgs,
) -> Result<ControlFlow<Exit>, CliError> {
    if let Some(condition) = &step.condition
        && shell::command(condition, &args.work_dir, &[]).status().is_ok_and(|status| status.code() == Some(1))
    {
        output::print_note(&format!("step {number} is not needed"));
        return Ok(ControlFlow::Continue(()));
    }
    output::print_report(|out| {
        writeln!(out)?;
        write_restore_step(out, number, &step.step)
    });
    let Some(mut command) = step.step.command.clone() else { return Ok(ControlFlow::Continue(())) };

    if !step.is_read_only && !args.yes {
        match terminal::ask("Run it? [y]es, [s]kip because it is done or not needed, or stop here:")? {
            Answer::Yes => {}
            Answer::Skip => {
                step.is_skipped = true;
                return Ok(ControlFlow::Continue(()));
            }
            Answer::Stop => return Ok(ControlFlow::Break(Exit::Inconclusive)),
        }
    }

    for (name, meaning) in &step.placeholders {
        let value = match answers.get(name) {
            Some(value) => value.clone(),
            None => terminal::ask_value(&format!("{meaning}:"))?,
        };
        command = command.replace(name, &shell_quoted(&value));
        answers.insert(name.clone(), value);
    }
    let status = shell::command(&command, &args.work_dir, &args.reading.effort.limit).status();
    let status = status.map_err(|error| CliError::InputOutput(format!("failed to run bash: {error}")))?;
    if status.success() {
        return Ok(ControlFlow::Continue(()));
    }
    output::print_error(&format!(
        "step {number} failed ({status}); fix the cause, then run `veritar restore` to continue with this step"
    ));
    Ok(ControlFlow::Break(Exit::Fail))
}

/// Returns the command that audits the same archives.
fn audit_command(args: &RestoreArgs) -> PrintedCommand {
    let command = args.paths.iter().fold(PrintedCommand::new("audit"), |command, path| path.add_to(command));
    command.options("--before", args.before.time.map(|time| time.to_string())).opening(&args.reading.opening())
}

/// Returns the command that continues the restore.
fn continue_command(args: &RestoreArgs) -> PrintedCommand {
    let command = PrintedCommand::new("restore").option("--work-dir", &args.work_dir).opening(&args.reading.opening());
    command.options("--unlock-key-file", &args.reading.keys.unlock_key_file)
}

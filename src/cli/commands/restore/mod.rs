//! `veritar restore`: runs the steps that `veritar audit` prints, one at a time.
//!
//! ```text
//! archives ──► audit ──► steps ──► Plan in the work directory ──► question ──► bash ──► next step
//! ```
//! The plan knows which steps are done. So a restore that was stopped continues, without reading the archives again.

mod host;
mod plan;
mod terminal;

use std::io;
use std::path::PathBuf;
use std::process::Command;

use clap::{Args as ClapArgs, ValueHint};
use jiff::Timestamp;
use veritar_audit::{
    Audit, AuditOptions, AuditedArchive as _, BackupSet, PartKind, Readiness, add_receipts, audit, without_rejected,
    write_audit, write_restore_losses, write_restore_step,
};
use veritar_core::code::Severity;
use veritar_core::{escaped, escaped_message, escaped_path, shell_quoted};
use veritar_io::ArchivePath;
use veritar_report::TextWriter;
use veritar_verify::FoundArchives;
use veritar_verify::document::ArchiveRecord;

use crate::cli::args::archive_path::path_parser;
use crate::cli::args::audit::PartName;
use crate::cli::args::secrets::restore_options;
use crate::cli::args::{JudgeArgs, ReadArgs, options};
use crate::cli::read::audit_run::{self, AuditRun, Reading};
use crate::cli::read::search;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use plan::{Plan, PlannedStep};
use terminal::Answer;

#[derive(Debug, ClapArgs)]
pub(crate) struct RestoreArgs {
    /// Archives, or folders of archives. Without any, the restore that was stopped continues
    #[arg(value_name = "PATH", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    paths: Vec<ArchivePath>,
    /// Cluster to restore, named by its identifier or the start of it
    #[arg(long, value_name = "ID")]
    cluster: Option<String>,
    /// Parts to restore: swarm, ucp, dtr, images, separated by commas [default: every part that has a backup]
    #[arg(long, value_name = "PARTS", value_delimiter = ',')]
    parts: Vec<PartName>,
    /// Folder for the plan and for archives from object stores. It is removed at the end
    #[arg(long, value_name = "FOLDER", default_value = "/var/lib/veritar/restore")]
    work_dir: PathBuf,
    /// Run all steps without a question. Only for a set that is ready
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    pub(crate) judging: JudgeArgs,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

pub(crate) fn run(args: &RestoreArgs) -> Result<Exit, CliError> {
    let folder = &args.work_dir;
    let mut plan = match Plan::read(folder)? {
        Some(plan) if args.paths.is_empty() => {
            let (done, count) = (plan.steps.iter().filter(|step| step.done.is_some()).count(), plan.steps.len());
            output::print_note(&format!(
                "continuing the restore of {}; {done} of {count} steps are done",
                plan.started
            ));
            plan
        }
        Some(plan) => {
            return Err(CliError::Usage(format!(
                "the restore of {} is not finished; continue it with `{}`, or delete {} to begin anew",
                plan.started,
                again(args),
                escaped_path(folder)
            )));
        }
        None => match new_plan(args)? {
            Ok(plan) => plan,
            Err(exit) => return Ok(exit),
        },
    };
    plan.link_secrets(folder, &args.reading.keys)?;
    plan.check_archives()?;
    while let Some(index) = plan.steps.iter().position(|step| step.done.is_none()) {
        let number = index + 1;
        let Some(step) = plan.steps.get_mut(index) else { break };
        if let Some(exit) = perform(step, number, args)? {
            // Perhaps one of them was not done after all.
            if exit == Exit::Fail {
                for step in plan.steps.iter_mut().filter(|step| step.is_skipped) {
                    (step.done, step.is_skipped) = (None, false);
                }
                plan.write(folder)?;
            }
            output::print_note_verbatim(&format!("to continue: {}", again(args)));
            return Ok(exit);
        }
        step.done = Some(Timestamp::now());
        plan.write(folder)?;
        plan.check_archives()?;
    }
    plan.remove(folder);
    output::print_message("All steps are done.");
    Ok(Exit::Pass)
}

/// Audits the archives and plans the restore. `Err` is the exit code if there is nothing to restore, or the user declines.
fn new_plan(args: &RestoreArgs) -> Result<Result<Plan, Exit>, CliError> {
    if args.paths.is_empty() {
        return Err(CliError::Usage("name the archives to restore, or the folder that they are in".to_owned()));
    }
    let (judged, records) = judge(args)?;
    let set = match &judged.sets[..] {
        [set] => set,
        sets => {
            print_audit(&judged, &records);
            if sets.is_empty() {
                return Ok(Err(Exit::Inconclusive));
            }
            let message = "there are backups of several clusters; choose one with --cluster ID, or name its archives";
            return Err(CliError::Usage(message.to_owned()));
        }
    };
    let plan = Plan::new(set, &records);
    if plan.steps.is_empty() {
        print_audit(&judged, &records);
        let (message, exit) = match set.verdict {
            Readiness::Undecided => {
                ("no archive could be opened or judged; the errors above say what is missing", Exit::Inconclusive)
            }
            _ => ("no archive passed, so there is nothing to restore", Exit::Fail),
        };
        output::print_error(message);
        return Ok(Err(exit));
    }
    plan.check_secrets(&args.reading.keys)?;
    if let Err(reason) = host::check(set, &records) {
        output::print_error(&reason);
        return Ok(Err(Exit::Fail));
    }
    output::print_report(|out| describe(out, set, &records, &plan));
    let losses = set.losses(&records);
    if args.yes && !losses.is_empty() {
        let state =
            if set.verdict == Readiness::Ready { "these are not the newest backups" } else { "the set is not ready" };
        output::print_error(&format!("{state}; decide without --yes whether to restore it"));
        return Ok(Err(Exit::Fail));
    }
    if !args.yes && terminal::ask("Begin?")? != Answer::Yes {
        return Ok(Err(Exit::Inconclusive));
    }
    plan.create(&args.work_dir)?;
    Ok(Ok(plan))
}

/// Verifies the archives and judges them together.
fn judge(args: &RestoreArgs) -> Result<(Audit, Vec<ArchiveRecord>), CliError> {
    let mut verifying = options::verify_options(&args.judging, &args.reading, None)?;
    verifying.read.blobs = true;
    let mut expected = AuditOptions::at(Timestamp::now());
    expected.parts = args.parts.iter().copied().map(PartKind::from).collect();
    expected.clusters = args.cluster.iter().cloned().collect();
    let found = FoundArchives::default().at(&args.paths);
    if let Some((path, error)) = found.errors.first() {
        return Err(audit_run::unreadable(path, error));
    }
    search::warn_if_empty(&found);
    // The commands run in another folder.
    let absolute = |path: ArchivePath| match path.file().and_then(|file| std::path::absolute(file).ok()) {
        Some(file) => ArchivePath::from(&*file),
        None => path,
    };
    let found = without_rejected(found.paths, &args.paths);
    let archives: Vec<ArchivePath> = found.into_iter().map(absolute).collect();
    let mut records = vec![ArchiveRecord::default(); archives.len()];
    AuditRun::new(&args.reading, false, verifying, std::sync::Arc::default(), None)?.verify(
        &archives,
        &args.reading.effort,
        None,
        |index, reading| {
            if let (Some(place), Reading::Verified(report)) = (records.get_mut(index), reading) {
                *place = report;
            }
        },
    );
    add_receipts(&mut records, &archives);
    // What opened them now will do so again. gpg takes one passphrase, as it is in the file, and only keys that were imported.
    let options = restore_options(&args.reading.keys);
    records.iter_mut().for_each(|record| record.opened_with = Some(options.clone()));
    Ok((audit(&records, &expected), records))
}

fn print_audit(judged: &Audit, records: &[ArchiveRecord]) {
    output::print_report(|out| {
        write_audit(out, judged, records)?;
        writeln!(out)
    });
}

/// Says which archives are restored, in how many steps, and what is lost.
fn describe(out: &mut dyn TextWriter, set: &BackupSet, records: &[ArchiveRecord], plan: &Plan) -> io::Result<()> {
    let cluster = set.cluster.as_deref().unwrap_or("without identifier");
    writeln!(out, "Restoring cluster {} {}", escaped(cluster.as_bytes()), set.origin(records))?;
    for part in &set.to_restore {
        let Some(record) = part.archive.and_then(|index| records.get(index)) else { continue };
        let taken =
            record.taken().map_or_else(String::new, |time| format!(", {}", time.strftime("%Y-%m-%d %H:%M UTC")));
        writeln!(out, "  {:<12} {}{taken}", part.kind.title(), escaped(record.source.as_bytes()))?;
    }

    write_restore_losses(out, &set.losses(records))?;
    let mut errors = set.findings.iter().filter(|finding| finding.severity == Severity::Error).peekable();
    if errors.peek().is_some() {
        writeln!(out, "These backups are {}:", set.verdict.as_str().replace('-', " "))?;
    }
    for error in errors {
        out.prose("  - ", &escaped_message(&error.message))?;
    }

    writeln!(out, "in {} steps, each after a question:", plan.steps.len())?;
    for (step, number) in plan.steps.iter().zip(1_usize..) {
        out.prose(&format!("  {number:>2}. "), &step.step.action)?;
    }
    Ok(())
}

/// Runs a step. `Some` ends the restore for now.
fn perform(step: &mut PlannedStep, number: usize, args: &RestoreArgs) -> Result<Option<Exit>, CliError> {
    output::print_report(|out| {
        writeln!(out)?;
        write_restore_step(out, number, &step.step)
    });
    let Some(mut command) = step.step.command.clone() else { return Ok(None) };
    if !step.is_read_only && !args.yes {
        match terminal::ask("Run it? [y]es, [s]kip because it is done or not needed, or stop here:")? {
            Answer::Yes => {}
            Answer::Skip => {
                step.is_skipped = true;
                return Ok(None);
            }
            Answer::Stop => return Ok(Some(Exit::Inconclusive)),
        }
    }
    for (name, meaning) in &step.placeholders {
        let value = terminal::ask_value(&format!("{meaning}:"))?;
        command = command.replace(name, &shell_quoted(&value));
    }
    command.insert_str(0, &own_program());
    let status = Command::new("bash").args(["-c", &command]).current_dir(&args.work_dir).status();
    let status = status.map_err(|error| CliError::InputOutput(format!("failed to run bash: {error}")))?;
    if status.success() {
        return Ok(None);
    }
    output::print_error(&format!(
        "step {number} failed ({status}); mend the cause, then `veritar restore` continues with it"
    ));
    Ok(Some(Exit::Fail))
}

/// The command that continues the restore.
fn again(args: &RestoreArgs) -> String {
    let keys = &args.reading.keys;
    let folder = [args.work_dir.clone()];
    let options = [
        ("--work-dir", &folder[..]),
        ("--passphrase-file", &keys.passphrase_file),
        ("--secret-key", &keys.secret_key),
        ("--unlock-key-file", &keys.unlock_key_file),
    ];
    let options = options.into_iter().flat_map(|(option, paths)| paths.iter().map(move |path| (option, path)));
    let options = options.map(|(option, path)| format!(" {option} {}", shell_quoted(&path.to_string_lossy())));
    format!("veritar restore{}", options.collect::<String>())
}

/// Makes `veritar` in a step this program, wherever it is installed. Its folder may have other programs that the step must not run.
fn own_program() -> String {
    let own = std::env::current_exe().ok().map(|program| shell_quoted(&program.to_string_lossy()));
    own.map_or_else(String::new, |own| format!("veritar() {{ {own} \"$@\"; }}\n"))
}

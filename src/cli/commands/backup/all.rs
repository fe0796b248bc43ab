//! `veritar backup all`: runs several backups from a plan, in the order in which they are restored.
//!
//! A plan is a TOML file with a table for each backup and a `[common]` table. The keys are the names of command-line
//! options, and the same parser reads both. The whole plan is checked before the first backup starts.

use std::ffi::OsString;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::{Args as ClapArgs, Parser};
use toml::de::{DeTable, DeValue};
use toml::{Table, Value};
use veritar_backup::BackupResult;
use veritar_core::{escaped_message, escaped_path};
use veritar_report::{JsonLayout, TextOutput, TextWriter as _, styled_verdict};
use veritar_rule::closest;

use super::args::ProductCommand;
use super::notify::{Notifier, NotifyArgs, NotifyOn, RunEnd, not_run_phrase};
use super::plan_errors::{PlanTable, invalid_keys};
use super::shared_series::{PlanEntry, find_shared_series};
use super::{PreparedBackup, show};
use crate::cli::args::config::{ACCEPT_LOSS, Config, SHARED_LOSS, TypedArgs};
use crate::cli::args::typing_errors::synonym_in;
use crate::cli::args::{BackupFormat, Global, files};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use crate::cli::terminal::signals::Signals;
use clap::CommandFactory as _;

/// The tables of a plan, in the order of their backups.
const TABLES: &[&str] = &["swarm", "ucp", "ucp-api", "dtr", "msr", "images", "command", "files"];

/// The table with keys for all backups.
pub(super) const COMMON_TABLE: &str = "common";

/// The options that apply to the whole run, and are therefore allowed only on the command line.
const RUN_OPTIONS: &[&str] = &["dry-run", "format", "verbose", "quiet", "color", "help", "version"];

const MAX_PLAN_BYTES: u64 = 1 << 20;

const EXAMPLES: &str = "Examples:
  # Show what the plan would do
  veritar backup all --plan backups.toml --dry-run

  # Run all backups, even if one of them fails
  veritar backup all --plan backups.toml --keep-going

A plan has the options of each backup, without their dashes:
  [common]
  to = \"/backups\"
  passphrase-file = \"/root/pass\"
  keep-last = 14
  notify = \"sh -c 'printenv VERITAR_SUMMARY | mail -s backup root'\"
  [[files]]
  path = \"/srv/shop\"
  [[command]]
  name = \"database\"
  run = \"pg_dump shop\"";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(crate) struct AllArgs {
    /// TOML file that describes the backups
    ///
    /// The file has a table for each backup: `[swarm]`, `[ucp]`, `[ucp-api]`, `[dtr]`, `[msr]`, `[images]`, `[command]`
    /// or `[files]`. For several backups of one kind, repeat the table with double brackets, as in `[[files]]`. The
    /// keys in `[common]` apply to all backups.
    ///
    /// The keys are the options of `veritar backup` without the leading dashes, such as `keep-within = "36h"`. In
    /// `[files]`, the key `path` takes a path or a list of paths.
    ///
    /// A notification option in the plan, such as `ping`, reports on each backup separately. On the command line, the
    /// same option reports on the entire run.
    #[arg(long, value_name = "FILE")]
    plan: PathBuf,
    /// Continue with the next backup after a failure
    #[arg(long)]
    keep_going: bool,
    /// Show what the backups would do, without doing it
    #[arg(long)]
    dry_run: bool,
    /// Format of standard output
    #[arg(long, value_name = "FORMAT", default_value = "text", ignore_case = true)]
    format: BackupFormat,
    /// Show every step, detail and finding
    #[arg(long, short)]
    verbose: bool,
    /// Print only failures and new warnings
    ///
    /// A warning is new if the last good backup did not have it.
    #[arg(long, short)]
    quiet: bool,
    /// Check the plan and send a test notification
    ///
    /// veritar sends the test to every recipient that would be notified of a failure. It makes no backup.
    #[arg(long, conflicts_with = "dry_run")]
    test_notify: bool,
    /// For the whole run; in the plan, the same options work for each backup
    #[command(flatten)]
    notify: NotifyArgs,
}

/// A backup of the plan, as `veritar backup` takes it.
#[derive(Debug, Parser)]
#[command(name = "veritar")]
struct PlannedCommand {
    #[command(flatten)]
    _global: Global,
    #[command(subcommand)]
    backup: ProductCommand,
}

/// A backup of the plan whose options have been validated.
struct PlannedBackup {
    title: String,
    command: ProductCommand,
    prepared: PreparedBackup,
    /// The notifier of this backup alone. The whole run has another one.
    notifier: Arc<Notifier>,
}

pub(super) fn run(args: &AllArgs, config: Option<&Path>) -> Result<Exit, CliError> {
    let notifier = Arc::new(Notifier::new(&args.notify)?);
    let prepared = Config::read(config).and_then(|config| prepare(args, &config));
    let backups = prepared.inspect_err(|error| report_invalid_plan(args, &notifier, error))?;
    if args.test_notify {
        return test_notifications(&notifier, &backups);
    }
    let signals = Signals::register()?;
    if args.dry_run {
        return preview(backups, args.keep_going, &signals);
    }

    notifier.start(&signals);
    let mut results: Vec<BackupResult> = Vec::new();
    let (mut not_run, mut failures, mut public_failures) = (Vec::new(), String::new(), String::new());
    let mut exit = Exit::Pass;
    let titles: Vec<String> = backups.iter().map(|backup| backup.title.clone()).collect();
    let backup_notifiers: Vec<Arc<Notifier>> = backups.iter().map(|backup| Arc::clone(&backup.notifier)).collect();
    for (index, PlannedBackup { title, prepared, notifier: backup_notifier, .. }) in backups.into_iter().enumerate() {
        let has_failed = results.iter().any(|result| !result.is_success());
        if (has_failed && !args.keep_going) || signals.received().is_some() {
            not_run.push(title);
        } else {
            backup_notifier.start(&signals);
            let result = prepared.run(&signals, &[Arc::clone(&backup_notifier), Arc::clone(&notifier)]);
            let mut end = RunEnd::of(&result, super::exit_code(&result, &signals));
            if !result.is_success() && !args.keep_going {
                end.add_skipped(&titles[index + 1..]);
            }
            backup_notifier.finish(&end);
            if end.exit != Exit::Pass {
                for other in &backup_notifiers {
                    other.keep_failure_of(&backup_notifier);
                }
            }
            exit = exit.worse(end.exit);
            if !result.is_flawless() {
                let subject = if result.is_success() { title } else { format!("{title} failed") };
                failures += &format!("; {subject}: {}", escaped_message(&show::reason(&result)));
                public_failures += &format!("; {subject}: {}", show::public_reason(&result));
            }
            results.push(result);
        }
    }
    if let Some(signal) = signals.received() {
        exit = Exit::Signal(signal);
    }

    let has_new_warnings = results.iter().any(|result| !result.receipt.new_warnings.is_empty());
    let document = document(&results, &not_run, exit, None);
    let mut end = RunEnd {
        exit,
        has_new_warnings,
        text: text(&results, &not_run, &failures, exit, args, None),
        public_text: Some(verdict_line(&results, &not_run, &public_failures, exit)),
        json: indented(&document),
    };

    let written = match args.format {
        format if format.is_text() && args.quiet && exit == Exit::Pass => new_warnings(&results),
        BackupFormat::Text | BackupFormat::Short => {
            let mut out = output::text_or_short(args.format == BackupFormat::Short);
            let report = text(&results, &not_run, &failures, exit, args, out.width());
            write_all(&mut out, &report)
        }
        BackupFormat::Json | BackupFormat::Jsonl => output::print_json(&document, args.format.json_layout()),
    };
    if let Err(error) = written {
        CliError::output(&error).print();
        end.exit = exit.worse(Exit::InputOutput);
    }
    notifier.finish(&end);
    Ok(end.exit)
}

/// Sends notifications that no backup was started, unless this is a dry run.
fn report_invalid_plan(args: &AllArgs, notifier: &Notifier, error: &CliError) {
    if args.dry_run {
        return;
    }
    let end = RunEnd::not_started(error, indented(&document(&[], &[], error.exit(), Some(error.message()))));
    notifier.finish(&end);
    if let Some(plan_notifier) = notifier_of_invalid_plan(&args.plan) {
        plan_notifier.finish(&end);
    }
}

/// Builds a notifier from the `[common]` table of a plan that is otherwise invalid, so that the error can still be
/// reported.
fn notifier_of_invalid_plan(plan: &Path) -> Option<Notifier> {
    let text = files::read_text("plan", plan, MAX_PLAN_BYTES).ok()?;
    let (tree, _) = DeTable::parse_recoverable(&text);
    let (_, common) = tree.get_ref().iter().find(|(name, _)| name.get_ref() == COMMON_TABLE)?;
    let DeValue::Table(common) = common.get_ref() else { return None };
    let string = |key: &str| {
        let (_, value) = common.iter().find(|(name, _)| name.get_ref() == key)?;
        value.get_ref().as_str().map(str::to_owned)
    };
    let args = NotifyArgs {
        notify: string("notify"),
        notify_on: NotifyOn::Failure,
        ping: string("ping"),
        ping_file: string("ping-file").map(PathBuf::from),
    };
    Notifier::new(&args).ok()
}

fn test_notifications(run_notifier: &Arc<Notifier>, backups: &[PlannedBackup]) -> Result<Exit, CliError> {
    let backup_notifiers = backups.iter().map(|backup| &backup.notifier);
    let notifiers: Vec<_> = backup_notifiers.chain([run_notifier]).filter(|notifier| notifier.is_set()).collect();
    if notifiers.is_empty() {
        return Err(CliError::Usage("no notifications are configured; set --notify or --ping-file".to_owned()));
    }
    let failed = notifiers.iter().filter(|notifier| !notifier.test()).count();
    let mut out = output::standard();
    let written = writeln!(out, "{} of {} test notifications sent", notifiers.len() - failed, notifiers.len());
    written.and_then(|()| out.flush()).map_err(|error| CliError::output(&error))?;
    Ok(if failed == 0 { Exit::Pass } else { Exit::InputOutput })
}

/// Prints the backups that succeeded with new warnings.
fn new_warnings(results: &[BackupResult]) -> std::io::Result<()> {
    let mut results = results.iter().filter(|result| !result.receipt.new_warnings.is_empty());
    results.try_for_each(|result| show::new_warnings(&mut output::standard(), result))
}

fn write_all(out: &mut dyn Write, bytes: &[u8]) -> std::io::Result<()> {
    out.write_all(bytes).and_then(|()| out.flush())
}

/// Reads and validates the whole plan.
fn prepare(args: &AllArgs, config: &Config) -> Result<Vec<PlannedBackup>, CliError> {
    let text = &files::read_text("plan", &args.plan, MAX_PLAN_BYTES)?;
    let entries = read_plan(args, text, config)?;
    let shared = find_shared_series(&entries);
    let mut backups = Vec::new();
    for (entry, shared) in entries.into_iter().zip(shared) {
        let title = entry.title();
        let PlanEntry { table, index, command, .. } = entry;
        let located = |error| PlanTable { path: &args.plan, text, name: table, index }.locate(error);
        let notifier = Arc::new(Notifier::new(&command.common().notify).map_err(located)?);
        let mut prepared = PreparedBackup::new(&command).map_err(located)?;
        if let Some(shared) = shared {
            prepared.options.plan_entry = Some(shared.plan_entry);
            prepared.warnings.extend(shared.warning);
        }
        backups.push(PlannedBackup { title, command, prepared, notifier });
    }
    Ok(backups)
}

/// Prints what the backups would do.
fn preview(backups: Vec<PlannedBackup>, keep_going: bool, signals: &Signals) -> Result<Exit, CliError> {
    let mut exit = Exit::Pass;
    for PlannedBackup { title, command, prepared, .. } in backups {
        if (exit != Exit::Pass && !keep_going) || signals.received().is_some() {
            break;
        }
        writeln!(output::standard(), "[{title}]").map_err(|error| CliError::output(&error))?;
        exit = exit.worse(prepared.preview(command.common(), signals)?);
    }
    Ok(signals.received().map_or(exit, Exit::Signal))
}

/// Reads the backups of a plan, in the order in which they run.
fn read_plan(args: &AllArgs, text: &str, config: &Config) -> Result<Vec<PlanEntry>, CliError> {
    let path = escaped_path(&args.plan);
    let invalid = |reason: String| CliError::Usage(format!("invalid plan {path}: {reason}"));
    // The error itself would quote the line, which may have a password.
    let mut tables: Table = toml::from_str(text).map_err(|error| {
        let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
        invalid(format!("not TOML: {} (line {})", error.message(), before.matches('\n').count() + 1))
    })?;
    let common = match tables.remove(COMMON_TABLE) {
        None => Table::new(),
        Some(Value::Table(common)) => common,
        Some(_) => return Err(invalid(format!("{COMMON_TABLE} is not a table; write [{COMMON_TABLE}]"))),
    };
    if let Some(unknown) = tables.keys().find(|table| !TABLES.contains(&table.as_str())) {
        let line = PlanTable { path: &args.plan, text, name: unknown, index: 0 }.line("").unwrap_or(1);
        let guess = closest(unknown, TABLES).map(|table| format!("; did you mean [{table}]?")).unwrap_or_default();
        let known = TABLES.join("], [");
        return Err(invalid(format!(
            "unknown table {unknown:?}; use [{COMMON_TABLE}] and [{known}]{guess} (line {line})"
        )));
    }

    let mut commands = Vec::new();
    for table in TABLES {
        let values = match tables.remove(*table) {
            None => continue,
            Some(Value::Array(values)) => values,
            Some(value) => vec![value],
        };
        for (index, value) in values.into_iter().enumerate() {
            let Value::Table(own_keys) = value else {
                return Err(invalid(format!("{table} is not a table; write [{table}]")));
            };
            let mut keys = common.clone();
            if let Some(shared) = keys.remove(ACCEPT_LOSS) {
                keys.insert(SHARED_LOSS.to_owned(), shared);
            }
            keys.extend(own_keys.clone());
            let place = PlanTable { path: &args.plan, text, name: table, index };
            let command = parse_keys(args, table, &keys, config).map_err(|error| place.locate(error))?;
            commands.push(PlanEntry { table, index, keys: own_keys, command });
        }
    }
    if commands.is_empty() {
        return Err(invalid(format!("no backups; add one of [{}]", TABLES.join("], ["))));
    }
    Ok(commands)
}

/// Turns the keys of a table into command-line options, and parses them.
fn parse_keys(args: &AllArgs, table: &str, keys: &Table, config: &Config) -> Result<ProductCommand, CliError> {
    let mut words: Vec<OsString> = ["veritar", table].map(OsString::from).to_vec();
    for (key, value) in keys {
        if RUN_OPTIONS.contains(&key.as_str()) {
            return Err(CliError::Usage(format!("{key} applies to the whole run; use --{key} on the command line")));
        }
        let values = match value {
            Value::Array(values) => values.as_slice(),
            value => std::slice::from_ref(value),
        };
        for value in values {
            match value {
                Value::Boolean(true) => words.push(format!("--{key}").into()),
                Value::Boolean(false) => {}
                // A path must not be taken for an option.
                Value::String(path) if table == "files" && matches!(key.as_str(), "path" | "paths") => {
                    words.push(if path.starts_with('-') { format!("./{path}").into() } else { path.into() });
                }
                Value::String(text) => words.push(format!("--{key}={text}").into()),
                Value::Integer(number) => words.push(format!("--{key}={number}").into()),
                _ => {
                    return Err(CliError::Usage(format!(
                        "invalid value for {key}; use a string, integer, boolean or \
                                                        array"
                    )));
                }
            }
        }
    }
    for (flag, is_set) in [("--dry-run", args.dry_run), ("--verbose", args.verbose), ("--quiet", args.quiet)] {
        if is_set {
            words.push(flag.into());
        }
    }
    let typed = TypedArgs::<PlannedCommand>::parse(words.clone())
        .map_err(|error| invalid_keys(&error, synonym_in(&error, &words, &PlannedCommand::command())))?;
    Ok(config.complete(typed)?.backup)
}

/// Renders the text report on all backups. Its first line is the verdict, and so is the last line of the long form.
/// `width` is the width of the terminal, if the report is for one.
fn text(
    results: &[BackupResult],
    not_run: &[String],
    failures: &str,
    exit: Exit,
    args: &AllArgs,
    width: Option<usize>,
) -> Vec<u8> {
    let AllArgs { verbose, quiet, .. } = *args;
    let is_brief = width.is_some() && !verbose;
    let first_warning = results.iter().flat_map(|result| &result.receipt.new_warnings).next();
    let warning = match first_warning {
        Some(warning) if exit == Exit::Pass && !is_brief => format!("; new warning: {}", escaped_message(warning)),
        _ => String::new(),
    };
    // On a terminal, the reasons follow within a few lines.
    let failures = if is_brief { "" } else { failures };
    let verdict = verdict_line(results, not_run, &format!("{failures}{warning}"), exit);
    let mut out = format!("{verdict}\n").into_bytes();
    let is_problem = |result: &BackupResult| !result.is_flawless() || !result.receipt.new_warnings.is_empty();
    for result in results.iter().filter(|result| !quiet || exit == Exit::Pass || is_problem(result)) {
        // Writing to memory cannot fail.
        let _ = show::result_text(&mut TextOutput::new(&mut out, width), result, verbose, None);
        out.push(b'\n');
    }
    if is_brief {
        // The empty line after the last backup separates nothing.
        out.pop();
    } else {
        out.extend_from_slice(verdict.as_bytes());
    }
    out
}

/// Returns the line that sums up a plan, and ends with `details`.
fn verdict_line(results: &[BackupResult], not_run: &[String], details: &str, exit: Exit) -> String {
    let published = results.iter().filter(|result| result.is_success()).count();
    let (verdict, not_run) = (styled_verdict(exit.verdict()), not_run_phrase(not_run));
    format!("{verdict} {published} of {} backups published{not_run}{details}\n", results.len())
}

/// Returns the JSON report on all backups. `error` is the reason why no backup was started.
fn document(results: &[BackupResult], not_run: &[String], exit: Exit, error: Option<String>) -> serde_json::Value {
    let receipts: Vec<_> = results.iter().filter_map(|result| serde_json::to_value(&result.receipt).ok()).collect();
    let mut document = serde_json::json!({
        "schema": 1,
        "verdict": exit.verdict().as_str(),
        "backups": receipts,
        "not_run": not_run,
    });
    if let Some(error) = error {
        document["error"] = error.into();
    }
    document
}

fn indented(document: &serde_json::Value) -> Vec<u8> {
    let mut out = Vec::new();
    // Writing to memory cannot fail.
    let _ = JsonLayout::Indented.write(&mut out, document);
    out
}

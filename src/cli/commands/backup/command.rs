//! Defines the options of `veritar backup command`, which backs up the output of any program.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Arg, Args as ClapArgs};
use veritar_backup::{BackupOptions, Command, CommandBackup, CommandOptions, Product};
use veritar_core::code::{self, Severity};
use veritar_history::Level;
use veritar_rule::{ARCHIVE_ONLY, RuleSelection, find_built_in};

use super::args::CommonArgs;
use super::parse_command;
use crate::cli::args::{secrets, values};
use crate::cli::terminal::exit::CliError;

/// The usage that clap generates is wider than 80 columns.
const USAGE: &str = "\
veritar backup command [OPTIONS] --to <DIRECTORY> --name <NAME>
           [-- <COMMAND>...]";

const EXAMPLES: &str = r"Examples:
  # Back up a directory, and keep the last 7 archives
  veritar backup command --name site --path /srv/site --to /backups \
    --passphrase-file pass --keep-last 7

  # Back up a PostgreSQL database
  veritar backup command --name shop --to /backups --passphrase-file pass \
    -- pg_dump -Fc shop";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES, override_usage = USAGE)]
pub(super) struct CommandArgs {
    /// File or directory to back up
    ///
    /// You can also give a command that writes to this path. veritar then runs the command first, and backs up the path
    /// instead of the command's standard output. If the command created the path, veritar deletes the path once an
    /// archive has all of it.
    #[arg(long, value_name = "PATH")]
    path: Option<PathBuf>,
    #[command(flatten)]
    excluded: super::file_backup::ExcludeArgs,
    /// The command as a single string, for plan files
    ///
    /// You can quote arguments as in a shell. However, veritar runs the command without a shell, so pipes and variables
    /// do not work.
    #[arg(long, value_name = "COMMAND")]
    #[arg(hide_short_help = true)]
    run: Option<String>,
    /// File extension of the archive, such as sql
    ///
    /// If --path is an archive, a dump or a database, the default is its extension. Anything else is packed into a tar.
    #[arg(long, value_name = "SUFFIX")]
    #[arg(hide_short_help = true)]
    suffix: Option<String>,
    /// State whether the backup is full or incremental
    ///
    /// An archive replaces older ones only if it is stated or proved to be full. A dump, a database file and the output
    /// of tar itself need no option; the output of a script does. Retention keeps all archives that an increment needs.
    /// If a script makes both kinds, call it from two backups with the same --name. `full` never overrules tar's
    /// --newer or snapshot file.
    #[arg(long, value_name = "LEVEL", hide_possible_values = true, ignore_case = true)]
    level: Option<StatedLevel>,
    /// File to pass to the command on standard input
    ///
    /// Use it to give the command a passphrase, for example.
    #[arg(long, value_name = "FILE", help_heading = "Secrets")]
    #[arg(hide_short_help = true)]
    stdin_file: Option<PathBuf>,
    /// Fail if the command prints nothing for this long
    ///
    /// A command that prints nothing does not fail as long as the file or directory in --path keeps growing. Give a
    /// duration such as 90s, 10m or 2h. A number without a unit means seconds.
    #[arg(long, value_name = "DURATION", default_value = "600", value_parser = values::seconds(1..=86400))]
    #[arg(hide_short_help = true)]
    stall_timeout: u32,
    #[command(flatten)]
    pub(super) common: CommonArgs,
    /// Program that writes the backup, and its arguments
    ///
    /// veritar runs the program without a shell. For a pipeline, use `bash -c 'set -o pipefail; …'`. With pipefail, the
    /// backup fails if any program in the pipeline fails.
    #[arg(last = true, value_name = "COMMAND", conflicts_with = "run")]
    command: Vec<OsString>,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum StatedLevel {
    Full,
    Incremental,
}

impl CommandArgs {
    pub(super) fn level(&self) -> Option<Level> {
        self.level.map(|level| match level {
            StatedLevel::Full => Level::Full,
            StatedLevel::Incremental => Level::Incremental,
        })
    }

    /// Turns `--archive-name` into `--name`. For other products the option names one archive, but here it is required
    /// and names the series.
    pub(super) fn name(option: Arg) -> Arg {
        let help = "Name of the data, such as shop";
        let details = "The archives and their series get this name, as in shop-HOST-TIME.tar.gpg.";
        let option = option.long("name").required(true).hide_short_help(false);
        option.help(help).long_help(format!("{help}\n\n{details}"))
    }

    pub(super) fn product(&self) -> Result<Box<dyn Product>, CliError> {
        let command = match (&self.run, self.command.split_first()) {
            (Some(text), _) => Some(parse_without_shell(text)?),
            (None, Some((program, arguments))) => Some(Command::new(program).args(arguments)),
            (None, None) => None,
        };
        if command.is_none() && self.path.is_none() {
            return Err(CliError::Usage(
                "nothing to back up; give a command after `--`, such as `-- pg_dump -Fc shop`, or a file or \
                 directory with --path"
                    .to_owned(),
            ));
        }
        let selection = self.excluded.selection()?;
        if self.path.is_none() && !selection.exclusions.is_empty() {
            return Err(CliError::Usage(
                "--exclude needs --path; put the options of the command after `--`".to_owned(),
            ));
        }
        let input = self.stdin_file.as_ref().map(|path| secrets::whole_secret("input file", path)).transpose()?;
        let command = command.map(|command| {
            let command = command.with_watchdog().stall_timeout(Duration::from_secs(self.stall_timeout.into()));
            match input {
                Some(input) => command.stdin(input),
                None => command,
            }
        });
        Ok(Box::new(
            CommandBackup::new(CommandOptions {
                name: self.common.name.clone().unwrap_or_default(),
                command,
                path: self.path.clone(),
                suffix: self.suffix.clone(),
                target: Some(self.common.to.clone()),
            })
            .selecting(selection),
        ))
    }
}

/// Parses the value of `--run`, and rejects operators that only a shell understands.
fn parse_without_shell(text: &str) -> Result<Command, CliError> {
    let command = parse_command("--run", text)?;
    let is_operator = |word: &&OsString| ["|", "||", "&&", "&", ";", ">", ">>", "<"].iter().any(|known| *word == known);
    match command.args.iter().find(is_operator) {
        None => Ok(command),
        Some(word) => Err(CliError::Usage(format!(
            "the command of --run is not run by a shell, so it cannot contain {}; use `bash -c 'set -o pipefail; …'`, \
             or compress the output with --compress",
            word.display()
        ))),
    }
}

/// Adapts the shared options to `backup command`. Output that no rule set recognises is checked only for damage, and a
/// tar without files is an error.
pub(super) fn adapt(options: &mut BackupOptions) {
    // Here, `--name` names the series and not one archive. The product has received it already.
    options.name = None;
    let verify = &mut options.verify;
    if verify.selection == RuleSelection::Auto {
        verify.rules.extend(find_built_in(ARCHIVE_ONLY).cloned());
        verify.selection = RuleSelection::AutoOrLast;
    }
    if verify.severities.get(&code::TAR_NO_FILES).is_none() {
        // An increment has no files after a day without changes.
        let severity = if options.level == Some(Level::Incremental) { Severity::Info } else { Severity::Error };
        // This cannot fail, because the severity of this code is not locked.
        let _ = verify.severities.set(&code::TAR_NO_FILES, severity);
    }
}

//! The command line. Data goes to standard output and everything else to standard error. No other crate prints.
//!
//! ```text
//! command_line (as typed) ──► args (settings, checked options) ──► commands (one module each) ──► exit code
//! ```
//!
//! Each directory imports only those above it in this table, and no command imports another one.
//!
//! | directory | job |
//! |---|---|
//! | `terminal` | Writes to the terminal, and handles signals and exit codes. |
//! | `args` | Defines and checks the options that commands share, and reads the configuration. |
//! | `read` | Finds and reads archives on behalf of a command. |
//! | `reports` | Writes reports to files and to standard output. |
//! | `commands` | Has one module for each command, with its own options. |

mod args;
mod command_line;
mod commands;
mod read;
mod reports;
mod terminal;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::CommandFactory as _;
use veritar_io::STORE_WARNINGS;

use args::config::{Config, TypedArgs};
use args::help::with_command_groups;
use args::typed_options::TypedOptions;
use args::typing_errors;
use command_line::{Args, Command, CompleteArgs};
use commands::{
    audit, backup, cat, completions, config, diff, explain, extract, find, job, list, man, prune, rehearse, repair,
    restore, restore_script, rules, schema, series, show, status, unlock_swarm, verify,
};
use terminal::exit::{CliError, Exit};
use terminal::{core_dumps, log, output};

/// Runs the program with `arguments`, the first of which is its own name. This also disables core dumps for the
/// process.
pub fn run(arguments: impl IntoIterator<Item = OsString>) -> ExitCode {
    core_dumps::forbid();
    let arguments: Vec<OsString> = arguments.into_iter().collect();
    let typed = match TypedArgs::<Args>::parse(arguments.clone()) {
        Ok(typed) => typed,
        Err(error) => {
            let mut error = typing_errors::without_secrets(error);
            if error.use_stderr() {
                backup::notify_of_invalid_command_line(&arguments, &error);
                error = typing_errors::with_suggestion(error, &arguments, &command());
            }
            // Help and version go to standard output and are not errors.
            let code = if error.use_stderr() { Exit::Usage } else { Exit::Pass };
            if error.use_stderr() {
                output::print_message(error.render().ansi().to_string().trim_end_matches('\n'));
            } else {
                let _ = error.print();
            }
            return code.into();
        }
    };
    output::choose_colour(typed.args.global.color);
    log::start();
    let _ = STORE_WARNINGS.set(output::print_warning);
    let checked = typed.args.command.inputs().check_streams();
    let given = typed.options();
    let result = checked.and_then(|()| with_settings(typed)).and_then(|args| run_command(args, &arguments, &given));
    match result {
        Ok(exit) => exit.into(),
        Err(error) => {
            error.print();
            error.exit().into()
        }
    }
}

/// Adds the settings of configuration files, if the command has any.
fn with_settings(typed: TypedArgs<Args>) -> Result<Args, CliError> {
    if !typed.takes_settings() {
        return Ok(typed.args);
    }
    let config = Config::read(typed.args.global.config.as_deref());
    match config.and_then(|config| config.parse_with_settings(&typed)) {
        Ok(completed) => Ok(completed.unwrap_or(typed.args)),
        Err(error) => {
            if let Command::Backup(args) = &typed.args.command {
                backup::notify_of_invalid_configuration(args, &error);
            }
            Err(error)
        }
    }
}

/// Returns the definition of all commands and options, from which the manual pages are generated.
pub fn command() -> clap::Command {
    let mut command = with_command_groups(CompleteArgs::command()).disable_help_subcommand(true);
    command.build();
    command
}

fn run_command(args: Args, typed: &[OsString], given: &TypedOptions) -> Result<Exit, CliError> {
    // These commands rely on namespaces, on the table of mounts, or on the identity of the machine.
    let needs_linux =
        matches!(args.command, Command::Backup(_) | Command::Prune(_) | Command::Rehearse(_) | Command::Restore(_));
    if needs_linux && !cfg!(target_os = "linux") {
        return Err(CliError::Usage(
            "this command needs Linux; run it in a container or on a Linux machine".to_owned(),
        ));
    }

    let config = args.global.config.as_deref();
    match args.command {
        Command::Verify(args) => verify::run(&args, typed, given),
        Command::Audit(args) => audit::run(&args, given),
        Command::Job(args) => job::run(&args),
        Command::Show(args) => show::run(&args),
        Command::List(mut args) => list::run(&mut args.0, given),
        Command::Cat(args) => cat::run(&args),
        Command::Extract(mut args) => extract::run(&mut args.0, typed),
        Command::Repair(args) => repair::run(&args),
        Command::Diff(mut args) => diff::run(&mut args.0),
        Command::Find(mut args) => find::run(&mut args.0),
        Command::Rules(args) => rules::run(&args),
        Command::Backup(args) => backup::run(*args.0, config),
        Command::Status(args) => status::run(&args),
        Command::Series(args) => series::run(&args),
        Command::Prune(args) => prune::run(&args),
        Command::Rehearse(args) => rehearse::run(&args),
        Command::RestoreScript(args) => restore_script::run(&args),
        Command::Restore(args) => restore::run(&args),
        Command::UnlockSwarm(args) => unlock_swarm::run(&args),
        Command::Explain(args) => explain::run(&args),
        Command::Config(args) => config::run(&args.command, config),
        Command::Schema(args) => schema::run(&args),
        Command::Completions(args) => completions::run(&args, CompleteArgs::command()),
        Command::Man(args) => man::run(&args, &command()),
    }
}

//! `veritar config`: shows the settings in effect and where they come from.

use std::io::Write as _;
use std::path::Path;

use clap::{Args as ClapArgs, Subcommand};

use crate::cli::args::config;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

const EXAMPLES: &str = "\
Examples:
  # Show the settings, including those of one more file
  veritar config show --config veritar.toml";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Config {
    #[command(subcommand)]
    pub(crate) command: ConfigCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ConfigCommand {
    /// Show the settings in effect, and which file or environment variable sets each
    #[command(after_help = EXAMPLES)]
    Show,
}

/// Runs the command. `config_file` is the value of `--config`.
pub(crate) fn run(command: &ConfigCommand, config_file: Option<&Path>) -> Result<Exit, CliError> {
    let ConfigCommand::Show = command;
    let settings = config::Config::read(config_file)?;
    config::check_environment()?;
    let mut out = output::standard();
    config::show(&mut out, &settings).and_then(|()| out.flush()).map_err(|error| CliError::output(&error))?;
    Ok(Exit::Pass)
}

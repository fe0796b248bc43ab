//! `veritar rules`: lists, shows, checks, tests and drafts rule sets.

mod cases;
mod init;
mod sources;

use std::io::{self, Write};
use std::path::PathBuf;

use clap::{Args as ClapArgs, Subcommand};
use veritar_core::{Limits, counted, escaped_path};
use veritar_rule::{RULE_TEMPLATE, built_in_rules};

use crate::cli::args::options;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use cases::RulesTest;
use init::RulesInit;

#[derive(Debug, ClapArgs)]
pub(crate) struct Rules {
    #[command(subcommand)]
    pub(crate) command: RulesCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum RulesCommand {
    /// List the built-in rule sets
    List,
    /// Print a rule set, as a start for your own; `template` has every key
    Show {
        /// ID of the rule set
        id: String,
    },
    /// Check rule files, and report all problems with line and column
    Check {
        /// Rule files
        #[arg(required = true, value_name = "FILE")]
        files: Vec<PathBuf>,
    },
    /// Test rule sets with archives whose verdict is known
    Test(RulesTest),
    /// Write a rule file for archives like good ones
    Init(Box<RulesInit>),
}

pub(crate) fn run(args: &Rules) -> Result<Exit, CliError> {
    let mut out = output::standard();
    let written = match &args.command {
        RulesCommand::Test(args) => return cases::run(args),
        RulesCommand::Init(args) => return init::run(args),
        RulesCommand::List => list(&mut out),
        RulesCommand::Show { id } if id == "template" => out.write_all(RULE_TEMPLATE.as_bytes()),
        RulesCommand::Show { id } => out.write_all(options::rule_set(id, &Limits::default())?.text().as_bytes()),
        RulesCommand::Check { files } => return check(&mut out, files),
    };
    written.and_then(|()| out.flush()).map_err(|error| CliError::output(&error))?;
    Ok(Exit::Pass)
}

fn list(out: &mut dyn Write) -> io::Result<()> {
    let sets = built_in_rules();
    let id_width = sets.iter().map(|set| set.id().len()).max().unwrap_or_default();
    let product_width = sets.iter().map(|set| set.product().len()).max().unwrap_or_default();
    sets.iter().try_for_each(|set| {
        writeln!(out, "{:<id_width$}  {:<product_width$}  {}", set.id(), set.product(), set.title())
    })
}

/// Reports the problems of every file. Warnings do not change the exit code.
fn check(out: &mut dyn Write, files: &[PathBuf]) -> Result<Exit, CliError> {
    let mut exit = Exit::Pass;
    for file in files {
        match options::rule_file(file, &Limits::default()) {
            Ok(set) => {
                let name = escaped_path(file);
                for warning in set.warnings() {
                    let help = warning.help.as_ref().map_or_else(String::new, |help| format!("; {help}"));
                    let (line, column) = (warning.line, warning.column);
                    output::print_warning(&format!("{name}:{line}:{column}: {}{help}", warning.message));
                }
                let (id, rules) = (set.id(), counted(set.rule_ids().count(), "rule"));
                writeln!(out, "{name}: valid ({id}, {rules})").map_err(|error| CliError::output(&error))?;
            }
            Err(error) => {
                error.print();
                exit = error.exit();
            }
        }
    }
    out.flush().map_err(|error| CliError::output(&error))?;
    Ok(exit)
}

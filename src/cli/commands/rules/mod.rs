//! `veritar rules`: lists, shows, checks, tests and drafts rule sets.

mod cases;
mod init;
mod sources;

use std::io::{self, Write};
use std::path::PathBuf;

use clap::{Args as ClapArgs, Subcommand};
use veritar_core::{Limits, counted, escaped_path};
use veritar_report::TextWriter;
use veritar_rule::{RULE_TEMPLATE, built_in_rules};

use crate::cli::args::options;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use cases::RulesTest;
use init::RulesInit;

const EXAMPLES: &str = "\
Examples:
  # Draft a rule file from a good backup
  veritar rules init --from shop.tar.gz > shop.toml

  # Check the rule file after editing it
  veritar rules check shop.toml

  # List the built-in rule sets
  veritar rules list";

const LIST_EXAMPLES: &str = "\
Examples:
  # List all built-in rule sets
  veritar rules list

  # List those for PostgreSQL
  veritar rules list | grep postgres";

const SHOW_EXAMPLES: &str = "\
Examples:
  # Show the rules for GitLab backups
  veritar rules show gitlab

  # Start your own rule file from the template
  veritar rules show template > shop.toml";

const CHECK_EXAMPLES: &str = "\
Examples:
  # Check one rule file
  veritar rules check shop.toml

  # Check all rule files in a directory
  veritar rules check rules/*.toml

Exit codes: 0 if every file is valid, even with warnings, and 2 if any file is
invalid.";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Rules {
    #[command(subcommand)]
    pub(crate) command: RulesCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum RulesCommand {
    /// List the built-in rule sets
    #[command(after_help = LIST_EXAMPLES)]
    List,
    /// Print a built-in rule set or the template
    #[command(after_help = SHOW_EXAMPLES)]
    Show {
        /// ID of a rule set, or `template` to see every key
        id: String,
    },
    /// Check rule files for mistakes
    ///
    /// Every problem is reported with its line and column.
    #[command(after_help = CHECK_EXAMPLES)]
    Check {
        /// Rule files to check
        #[arg(required = true, value_name = "FILE")]
        files: Vec<PathBuf>,
    },
    /// Test rule sets against archives with known verdicts
    Test(RulesTest),
    /// Draft a rule file from good backups
    ///
    /// The draft is written to standard output. Its rules require the databases, configuration files and top-level
    /// directories of the backups. Uploads, logs and caches may change. If one of the backups is damaged, veritar
    /// writes no draft.
    Init(Box<RulesInit>),
}

pub(crate) fn run(args: &Rules) -> Result<Exit, CliError> {
    let mut out = output::standard();
    let written = match &args.command {
        RulesCommand::Test(args) => return cases::run(args),
        RulesCommand::Init(args) => return init::run(args),
        RulesCommand::List => list(&mut output::text()),
        RulesCommand::Show { id } if id == "template" => out.write_all(RULE_TEMPLATE.as_bytes()),
        RulesCommand::Show { id } => out.write_all(options::rule_set(id, &Limits::default())?.text().as_bytes()),
        RulesCommand::Check { files } => return check(&mut out, files),
    };
    written.and_then(|()| out.flush()).map_err(|error| CliError::output(&error))?;
    Ok(Exit::Pass)
}

fn list(out: &mut dyn TextWriter) -> io::Result<()> {
    let sets = built_in_rules();
    let id_width = sets.iter().map(|set| set.id().len()).max().unwrap_or_default();
    let product_width = sets.iter().map(|set| set.product().len()).max().unwrap_or_default();
    for set in sets {
        out.prose(&format!("{:<id_width$}  {:<product_width$}  ", set.id(), set.product()), set.title())?;
    }
    out.flush()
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

//! `veritar explain`: describes what a finding means, why it matters and what to do about it.

use std::io::Write as _;

use clap::Args as ClapArgs;
use veritar_core::code;
use veritar_report::write_code;

use crate::cli::args::codes;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

const EXAMPLES: &str = "\
Examples:
  # Explain one finding
  veritar explain tar/truncated
  # List all finding codes
  veritar explain";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Explain {
    /// Finding code, such as tar/truncated [default: list all codes]
    pub(crate) code: Option<String>,
}

pub(crate) fn run(args: &Explain) -> Result<Exit, CliError> {
    let mut out = output::text();
    let written = match &args.code {
        // The code may be copied from a report, where it appears as `error[tar/truncated]`.
        Some(id) => write_code(&mut out, codes::find(id.split(['[', ']']).nth(1).unwrap_or(id))?),
        None => code::ALL
            .iter()
            .try_for_each(|code| writeln!(out, "{:<28} {:<8} {}", code.id, code.severity.as_str(), code.title)),
    };
    written.and_then(|()| out.flush()).map_err(|error| CliError::output(&error))?;
    Ok(Exit::Pass)
}

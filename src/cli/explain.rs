//! `veritar explain`: what a finding means, why it matters and what to do.

use std::io::Write as _;

use super::args::Explain;
use super::exit::{CliError, Exit};
use super::output;
use crate::code::{self, Code};
use crate::report;
use crate::rule::closest;

pub(super) fn run(args: &Explain) -> Result<Exit, CliError> {
    let mut out = output::text();
    let written = match &args.code {
        // As it stands in reports: error[tar/truncated].
        Some(id) => report::explain(&mut out, find(id.split(['[', ']']).nth(1).unwrap_or(id))?),
        None => code::ALL
            .iter()
            .try_for_each(|code| writeln!(out, "{:<28} {:<8} {}", code.id, code.severity.as_str(), code.title)),
    };
    written.and_then(|()| out.flush()).map_err(|error| CliError::output(&error))?;
    Ok(Exit::Pass)
}

/// The code with this identifier, or an error that suggests similar ones.
pub(super) fn find(id: &str) -> Result<&'static Code, CliError> {
    code::find(id).ok_or_else(|| unknown(id))
}

fn unknown(id: &str) -> CliError {
    let ids: Vec<&str> = code::ALL.iter().map(|code| code.id).collect();
    if let Some(closest) = closest(id, &ids) {
        return CliError::Usage(format!("unknown finding code {id:?}; did you mean {closest}?"));
    }
    let area = id.split('/').next().unwrap_or_default();
    let close: Vec<&str> = code::ALL
        .iter()
        .map(|code| code.id)
        .filter(|known| known.split('/').next() == Some(area) || known.split(['/', '-']).any(|word| word == id))
        .collect();
    let hint = if close.is_empty() {
        "`veritar explain` lists all codes".to_owned()
    } else {
        format!("did you mean {}?", close.join(", "))
    };
    CliError::Usage(format!("unknown finding code {id:?}; {hint}"))
}

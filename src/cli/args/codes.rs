//! Looks up the finding codes that users type.

use veritar_core::code::{self, Code};
use veritar_rule::closest;

use crate::cli::terminal::exit::CliError;

/// Returns the code with this identifier, or an error that suggests similar ones.
pub(crate) fn find(id: &str) -> Result<&'static Code, CliError> {
    code::find(id).ok_or_else(|| unknown(id))
}

fn unknown(id: &str) -> CliError {
    let ids: Vec<&str> = code::ALL.iter().map(|code| code.id).collect();
    if let Some(closest) = closest(id, &ids) {
        return CliError::Usage(format!("unknown finding code {id:?}; did you mean {closest}?"));
    }
    let area = id.split('/').next().unwrap_or_default();
    let related: Vec<&str> = code::ALL
        .iter()
        .map(|code| code.id)
        .filter(|known| known.split('/').next() == Some(area) || known.split(['/', '-']).any(|word| word == id))
        .collect();
    let hint = if related.is_empty() {
        "`veritar explain` lists all codes".to_owned()
    } else {
        format!("did you mean {}?", related.join(", "))
    };
    CliError::Usage(format!("unknown finding code {id:?}; {hint}"))
}

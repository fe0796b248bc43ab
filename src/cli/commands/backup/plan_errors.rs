//! Finds the line of a plan that an error is about, and suggests the key that was meant.

use std::path::Path;

use clap::error::{ContextKind, ContextValue};
use toml::de::{DeTable, DeValue};
use veritar_core::escaped_path;

use super::all::COMMON_TABLE;
use crate::cli::terminal::exit::CliError;

/// One table in the text of a plan.
pub(super) struct PlanTable<'a> {
    pub(super) path: &'a Path,
    pub(super) text: &'a str,
    pub(super) name: &'a str,
    /// The number of earlier tables with this name.
    pub(super) index: usize,
}

impl PlanTable<'_> {
    /// Adds the plan, the table and the line to an error.
    pub(super) fn locate(&self, error: CliError) -> CliError {
        let add = |message: String| {
            let line = self.line(&message).map(|line| format!(" (line {line})")).unwrap_or_default();
            format!("plan {}, [{}]: {message}{line}", escaped_path(self.path), self.name)
        };
        match error {
            CliError::Usage(message) => CliError::Usage(add(message)),
            CliError::InputOutput(message) => CliError::InputOutput(add(message)),
            other => other,
        }
    }

    /// Returns the line of the first key that `message` names as an option, or else that of the table.
    pub(super) fn line(&self, message: &str) -> Option<usize> {
        let root = DeTable::parse(self.text).ok()?;
        let table = |name: &str, index: usize| {
            let value = root.get_ref().get(name)?;
            if let DeValue::Array(tables) = value.get_ref() { tables.get(index) } else { Some(value) }
        };
        let own = table(self.name, self.index)?;
        let key_named = |option: &str| {
            let mut tables = [Some(own), table(COMMON_TABLE, 0)].into_iter().flatten();
            tables.find_map(|table| Some(table.get_ref().as_table()?.get(option)?.span()))
        };
        let mut options = message.split([' ', '\'', '=', ':']).filter_map(|word| word.strip_prefix("--"));
        let span = options.find_map(key_named).unwrap_or_else(|| own.span());
        Some(self.text.get(..span.start)?.matches('\n').count() + 1)
    }
}

/// Describes why the keys of a table are no valid options. `synonym` is the key that an unknown one suggests.
pub(super) fn invalid_keys(error: &clap::Error, synonym: Option<&str>) -> CliError {
    let synonym = synonym.map(|key| ContextValue::String(key.to_owned()));
    let detail = match (synonym.as_ref().or(error.get(ContextKind::SuggestedArg)), error.get(ContextKind::InvalidArg)) {
        (Some(ContextValue::String(option)), _) => format!("; did you mean `{}`?", option.trim_start_matches('-')),
        (_, Some(ContextValue::Strings(missing))) => format!(" {}", missing.join(", ")),
        _ => String::new(),
    };
    CliError::Usage(super::first_line(error) + &detail)
}

//! Parses one `veritar.toml`. All problems are reported at once, with their lines.

use std::path::Path;

use veritar_core::code::{self, Severity};
use veritar_core::{DurationError, DurationKind, Limits, OpensslOptions, escaped_path, parse_duration, parse_size};
use veritar_history::GroupRule;
use veritar_io::{ArchivePath, ObjectUrl};
use veritar_rule::{Problems, RuleErrors, Spanned, TableReader, closest, find_built_in, parse_toml};
use veritar_verify::SeverityOverrides;

use super::{ConfigFile, KEYS, Key, ValueKind};
use crate::cli::args::{home, values};

/// Parses `text`, which is the content of the file at `path`.
pub(super) fn parse(path: &Path, text: &str) -> Result<ConfigFile, RuleErrors> {
    let problems = Problems::default();
    let tree = parse_toml(text, &problems);
    let directory = path.parent().unwrap_or(Path::new(""));
    let file = read(TableReader::new(tree.get_ref(), 0..0, "the configuration", &problems), directory, &problems);
    if problems.is_empty() {
        return Ok(ConfigFile { path: path.to_owned(), ..file });
    }
    Err(problems.into_errors(&escaped_path(path).to_string(), text))
}

fn read(mut table: TableReader<'_>, directory: &Path, problems: &Problems) -> ConfigFile {
    let mut file = ConfigFile::default();
    for key in KEYS {
        let Some(given) = values_as_text(&mut table, key) else { continue };
        let values = given.into_iter().filter_map(|value| checked(key, value, directory, problems)).collect();
        file.values.insert(key.name, values);
    }
    if let Some(severity) = table.table("severity") {
        file.severity = severities(severity.into_strings(), problems);
    }
    if let Some(limits) = table.table("limits") {
        file.limits = self::limits(limits.into_settings(), problems);
    }
    for (name, series) in table.table("series").map(|all| all.into_tables("the series")).unwrap_or_default() {
        file.series.push(super::series::read(name, series, directory, problems));
    }
    table.finish();
    file
}

/// Reads the values of `key` as a list of strings, which is the form that they have on the command line.
fn values_as_text(table: &mut TableReader<'_>, key: &Key) -> Option<Vec<Spanned<String>>> {
    if key.kind.is_list() {
        return table.strings(key.name);
    }
    let text = match key.kind {
        ValueKind::Number(_) => table.number(key.name)?.map(|number| number.to_string()),
        ValueKind::Flag => table.located_boolean(key.name)?.map(|flag| flag.to_string()),
        _ => table.string(key.name)?,
    };
    Some(vec![text])
}

/// Validates one value, and resolves a path relative to `directory`. An invalid value is added to `problems`.
fn checked(key: &Key, value: Spanned<String>, directory: &Path, problems: &Problems) -> Option<String> {
    let Spanned { value: text, span } = value;
    if let Some(expected) = key.kind.expected_if_invalid(&text) {
        problems.invalid(&span, format!("`{}` takes {expected}", key.name));
        return None;
    }
    let is_path = matches!(key.kind, ValueKind::Files | ValueKind::Directories)
        || (key.kind == ValueKind::Place && ObjectUrl::parse(&text).is_none())
        || (key.kind == ValueKind::Rules && text != "auto" && find_built_in(&text).is_none());
    if !is_path {
        return Some(text);
    }
    let path = home::resolved(Path::new(&text), directory).map_err(|reason| problems.invalid(&span, reason)).ok()?;
    Some(path.to_string_lossy().into_owned())
}

impl ValueKind {
    /// Returns a description of the valid values if `text` is invalid, and `None` if it is valid.
    pub(super) fn expected_if_invalid(&self, text: &str) -> Option<String> {
        let (is_valid, expected) = match self {
            Self::Digests => (values::hashes(text).is_ok(), "sha256, blake3, \"sha256,blake3\" or none".to_owned()),
            Self::Files | Self::Directories | Self::Items | Self::Rules => (!text.is_empty(), "a name".to_owned()),
            Self::Duration => {
                let expected = "a duration such as \"26h\" or \"8d\"";
                return match parse_duration(text, DurationKind::AgeInSettings).err()? {
                    DurationError::Syntax(_) => Some(expected.to_owned()),
                    cause => Some(format!("{expected} ({cause})")),
                };
            }
            Self::Groups => (text.parse::<GroupRule>().is_ok(), "NAME=GLOB, such as \"shop=shop-*.tar.gz\"".to_owned()),
            Self::Flag => (values::switch(text).is_some(), "true or false".to_owned()),
            Self::Number(range) => {
                let is_valid = text.parse().is_ok_and(|number| range.contains(&number));
                (is_valid, format!("a number from {} to {}", range.start(), range.end()))
            }
            Self::Place => (ArchivePath::parse(text.into()).is_ok(), "a directory or a URL".to_owned()),
            Self::Openssl => return text.parse::<OpensslOptions>().err().map(str::to_owned),
            Self::Redundancy => (values::redundancy(text).is_ok(), "1% to 100%, or none".to_owned()),
            Self::Word(words) => (words.iter().any(|word| word.eq_ignore_ascii_case(text)), words.join(" or ")),
        };
        (!is_valid).then_some(expected)
    }
}

pub(super) fn severities(
    given: Vec<(Spanned<String>, Spanned<String>)>,
    problems: &Problems,
) -> Vec<(&'static code::Code, Severity)> {
    let mut valid = Vec::new();
    let mut overrides = SeverityOverrides::default();
    for (id, word) in given {
        let known = code::find(&id.value);
        if known.is_none() {
            let ids: Vec<&str> = code::ALL.iter().map(|code| code.id).collect();
            let message = format!("unknown finding code `{}`", id.value);
            let suggestion = closest(&id.value, &ids);
            let help =
                suggestion.map_or("`veritar explain` lists all codes".to_owned(), |id| format!("did you mean `{id}`?"));
            problems.invalid_with_help(&id.span, message, help);
        }
        let severity = Severity::from_word(&word.value);
        if severity.is_none() {
            problems.invalid(&word.span, format!("a severity is error, warning or info, not `{}`", word.value));
        }
        let (Some(code), Some(severity)) = (known, severity) else { continue };
        match overrides.set(code, severity) {
            Ok(()) => valid.push((code, severity)),
            Err(locked) => problems.invalid(&word.span, locked.to_string()),
        }
    }
    valid
}

fn limits(given: Vec<(Spanned<String>, Vec<Spanned<String>>)>, problems: &Problems) -> Vec<(String, String)> {
    let mut valid = Vec::new();
    for (name, values) in given {
        let [value] = &values[..] else {
            problems.invalid(&name.span, format!("`{}` takes one number", name.value));
            continue;
        };
        let names: Vec<&str> = Limits::ALL.iter().map(|(name, ..)| *name).collect();
        if !names.contains(&name.value.as_str()) {
            let message = format!("unknown limit `{}`", name.value);
            let suggestion = closest(&name.value, &names);
            let help = suggestion.map_or_else(
                || format!("the limits are {}", names.join(", ")),
                |name| format!("did you mean `{name}`?"),
            );
            problems.invalid_with_help(&name.span, message, help);
        } else if let Err(error) = parse_size(&value.value) {
            let message = format!("`{}` takes a number, or a string like \"64M\"", name.value);
            problems.invalid_with_help(&value.span, message, error.to_string());
        } else {
            valid.push((name.value, value.value.clone()));
        }
    }
    valid
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// Invalid text gives an error message, never a panic.
        #[test]
        fn any_text_is_parsed_or_rejected(parts in prop::collection::vec(
            prop_oneof![
                Just("fail-on = "), Just("rules = "), Just("threads = "), Just("[severity]\n"), Just("[limits]\n"),
                Just("\"entry/time\" = "), Just("ratio = "), Just("\"info\"\n"), Just("[1, \"x\"]\n"), Just("7\n"),
                Just("{ a = 1 }\n"), Just("\"\"\n"), Just("\u{e9}\0"), Just("'"), Just("\n"),
            ],
            0..12,
        )) {
            if let Err(errors) = parse(Path::new("here/veritar.toml"), &parts.concat()) {
                prop_assert!(!errors.to_string().is_empty());
            }
        }
    }
}

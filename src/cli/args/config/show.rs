//! `veritar config show`: prints the effective settings in the format of a configuration file, with the origin of each
//! value in a comment.

use std::io::Write;

use veritar_core::{Limits, code, escaped_path, parse_size, toml_quoted};

use super::{
    Config, ConfigFile, KEYS, Key, LIMIT_ENV, SEVERITY_ENV, ValueKind, comma_separated_values, directories, variable,
};
use crate::cli::args::{options, values};
use crate::cli::terminal::exit::CliError;

/// Fails if an environment variable has an invalid value.
pub(crate) fn check_environment() -> Result<(), CliError> {
    options::limits(&comma_separated_values(LIMIT_ENV).collect::<Vec<_>>())?;
    options::severities(&comma_separated_values(SEVERITY_ENV).collect::<Vec<_>>())?;
    for key in KEYS {
        let Some(value) = variable(&key.variable()) else { continue };
        if let Some(wanted) = key.kind.expected_if_invalid(&value.to_string_lossy()) {
            return Err(CliError::Usage(format!("{} takes {wanted}", key.variable())));
        }
    }
    Ok(())
}

/// Writes every setting with its value and its origin.
pub(crate) fn show(out: &mut dyn Write, config: &Config) -> std::io::Result<()> {
    writeln!(out, "# Command-line options override these settings. Configuration files, in order of precedence:")?;
    for (path, was_found) in &config.searched {
        let found = if *was_found { "read" } else { "not found" };
        writeln!(out, "#   {} ({found})", escaped_path(path))?;
    }
    write_keys(out, config)?;
    write_severities(out, config)?;
    write_limits(out, config)?;
    config.series().try_for_each(|(table, file)| writeln!(out, "\n# {}\n{table}", file_origin(file)))
}

fn write_keys(out: &mut dyn Write, config: &Config) -> std::io::Result<()> {
    for key in KEYS {
        let (values, origin_text) = effective(config, key);
        let value = match (&key.kind, values.first()) {
            (ValueKind::Number(_), None) => {
                let threads = std::thread::available_parallelism().map_or(1, usize::from);
                write_row(out, key.name, &threads.to_string(), "default: number of processors")?;
                continue;
            }
            (ValueKind::Number(_), Some(literal)) => literal.clone(),
            (ValueKind::Flag, Some(word)) => values::switch(word).unwrap_or_default().to_string(),
            (ValueKind::Duration | ValueKind::Openssl | ValueKind::Place, None) => {
                writeln!(out, "# {} is not set", key.name)?;
                continue;
            }
            // Digests of the archive file default to those of the members.
            (ValueKind::Digests, None) => {
                let text = toml_quoted(&member_digests(config));
                write_row(out, key.name, &text, "default: same as hash")?;
                continue;
            }
            (kind, Some(first)) if !kind.is_list() => toml_quoted(first),
            _ => {
                let all = values.iter().map(|value| toml_quoted(value)).collect::<Vec<_>>();
                format!("[{}]", all.join(", "))
            }
        };
        write_row(out, key.name, &value, &origin_text)?;
    }
    Ok(())
}

/// Returns the effective value of the key `hash`.
fn member_digests(config: &Config) -> String {
    let key = KEYS.iter().find(|key| key.name == "hash");
    let (values, _) = key.map(|key| effective(config, key)).unwrap_or_default();
    values.into_iter().next().unwrap_or_else(|| "sha256".to_owned())
}

fn write_severities(out: &mut dyn Write, config: &Config) -> std::io::Result<()> {
    writeln!(out, "\n[severity]")?;
    for code in code::ALL {
        let in_file = |file: &ConfigFile| {
            let (_, severity) = file.severity.iter().find(|(known, _)| *known == *code)?;
            Some((severity.as_str().to_owned(), file_origin(file)))
        };
        let found = in_environment(SEVERITY_ENV, code.id).or_else(|| config.files.iter().find_map(in_file));
        if let Some((word, origin_text)) = found {
            write_row(out, &toml_quoted(code.id), &toml_quoted(&word), &origin_text)?;
        }
    }
    Ok(())
}

fn write_limits(out: &mut dyn Write, config: &Config) -> std::io::Result<()> {
    writeln!(out, "\n[limits]")?;
    for (name, default, _) in Limits::ALL {
        let in_file = |file: &ConfigFile| {
            let (_, value) = file.limits.iter().find(|(known, _)| known == name)?;
            Some((value.clone(), file_origin(file)))
        };
        let found = in_environment(LIMIT_ENV, name).or_else(|| config.files.iter().find_map(in_file));
        let (value, origin_text) = found.unwrap_or_else(|| (default.to_string(), "default".to_owned()));
        let value = parse_size(&value).unwrap_or(*default);
        write_row(out, name, &value.to_string(), &origin_text)?;
    }
    Ok(())
}

/// Returns the last value that the `NAME=VALUE` list in `variable` gives to `name`, and its origin.
fn in_environment(variable: &str, name: &str) -> Option<(String, String)> {
    let values = comma_separated_values(variable)
        .filter_map(|setting| setting.strip_prefix(name)?.strip_prefix('=').map(str::to_owned));
    Some((values.last()?, environment_origin(variable)))
}

/// Returns the effective values of a key, and their origin.
fn effective(config: &Config, key: &Key) -> (Vec<String>, String) {
    let (values, origin) = from_first_source(config, key);
    match config.acceptances() {
        all if key.name == super::ACCEPT_LOSS && all.len() > values.len() => (all, format!("{origin} and others")),
        _ => (values, origin),
    }
}

fn from_first_source(config: &Config, key: &Key) -> (Vec<String>, String) {
    if let Some(value) = variable(&key.variable()) {
        let values = if key.kind == ValueKind::Directories { directories(&value) } else { vec![value.into()] };
        return (
            values.iter().map(|value| value.to_string_lossy().into_owned()).collect(),
            environment_origin(&key.variable()),
        );
    }
    let found = config.files.iter().find_map(|file| Some((file.values.get(key.name)?.clone(), file_origin(file))));
    found.unwrap_or_else(|| (key.default.iter().map(|value| (*value).to_owned()).collect(), "default".to_owned()))
}

fn environment_origin(name: &str) -> String {
    format!("environment {name}")
}

fn file_origin(file: &ConfigFile) -> String {
    escaped_path(&file.path).to_string()
}

fn write_row(out: &mut dyn Write, name: &str, value: &str, origin_text: &str) -> std::io::Result<()> {
    writeln!(out, "{:<40} # {origin_text}", format!("{name} = {value}"))
}

//! `veritar config show`: the settings in effect, as a configuration file with the origin of each value in a comment.

use std::io::Write;

use veritar_core::{Limits, code, escaped_path};
use veritar_report::write_json;

use super::{Config, ConfigFile, KEYS, Key, LIMIT_ENV, SEVERITY_ENV, ValueKind, folders, listed, variable};
use crate::cli::args::{options, values};
use crate::cli::terminal::exit::CliError;

/// Fails if an environment variable has an invalid value.
pub(crate) fn check_environment() -> Result<(), CliError> {
    options::limits(&listed(LIMIT_ENV).collect::<Vec<_>>())?;
    options::severities(&listed(SEVERITY_ENV).collect::<Vec<_>>())?;
    for key in KEYS {
        let Some(value) = variable(&key.variable()) else { continue };
        if let Some(wanted) = key.kind.wanted_instead_of(&value.to_string_lossy()) {
            return Err(CliError::Usage(format!("{} takes {wanted}", key.variable())));
        }
    }
    Ok(())
}

/// Writes every setting with its value and its origin.
pub(crate) fn show(out: &mut dyn Write, config: &Config) -> std::io::Result<()> {
    writeln!(out, "# Flags take precedence over all of this. Files, by precedence:")?;
    for (path, is_there) in &config.searched {
        let found = if *is_there { "read" } else { "not found" };
        writeln!(out, "#   {} ({found})", escaped_path(path))?;
    }
    for key in KEYS {
        let (values, from) = effective(config, key);
        let value = match (&key.kind, values.first()) {
            (ValueKind::Number(_), None) => {
                let threads = std::thread::available_parallelism().map_or(1, usize::from);
                row(out, key.name, &threads.to_string(), "default: number of processors")?;
                continue;
            }
            (ValueKind::Number(_), Some(number)) => number.clone(),
            // Digests of the archive file default to those of the members.
            (ValueKind::Digests, None) => {
                let of = KEYS.iter().find(|key| key.name == "hash");
                let (of, _) = of.map(|of| effective(config, of)).unwrap_or_default();
                row(out, key.name, &quoted(of.first().map_or("sha256", String::as_str))?, "default: same as hash")?;
                continue;
            }
            (kind, Some(first)) if !kind.is_list() => quoted(first)?,
            _ => {
                let all = values.iter().map(|value| quoted(value)).collect::<std::io::Result<Vec<_>>>()?;
                format!("[{}]", all.join(", "))
            }
        };
        row(out, key.name, &value, &from)?;
    }
    writeln!(out, "\n[severity]")?;
    for code in code::ALL {
        let typed =
            listed(SEVERITY_ENV).filter_map(|one| one.strip_prefix(code.id)?.strip_prefix('=').map(str::to_owned));
        let found = typed.last().map(|word| (word, named(SEVERITY_ENV))).or_else(|| {
            let set =
                |file: &ConfigFile| file.severity.iter().find(|(known, _)| *known == *code).map(|(_, word)| *word);
            config.files.iter().find_map(|file| Some((set(file)?.as_str().to_owned(), origin(file))))
        });
        if let Some((word, from)) = found {
            row(out, &quoted(code.id)?, &quoted(&word)?, &from)?;
        }
    }
    writeln!(out, "\n[limits]")?;
    for (name, default, _) in Limits::ALL {
        let typed = listed(LIMIT_ENV).filter_map(|one| one.strip_prefix(name)?.strip_prefix('=').map(str::to_owned));
        let found = typed.last().map(|value| (value, named(LIMIT_ENV))).or_else(|| {
            let set =
                |file: &ConfigFile| file.limits.iter().find(|(known, _)| known == name).map(|(_, value)| value.clone());
            config.files.iter().find_map(|file| Some((set(file)?, origin(file))))
        });
        let (value, from) = found.unwrap_or_else(|| (default.to_string(), "default".to_owned()));
        let value = values::number(&value).unwrap_or(*default);
        row(out, name, &value.to_string(), &from)?;
    }
    Ok(())
}

/// The values of a key and their origin.
fn effective(config: &Config, key: &Key) -> (Vec<String>, String) {
    if let Some(value) = variable(&key.variable()) {
        let values = if key.kind == ValueKind::Folders { folders(&value) } else { vec![value.into()] };
        return (values.iter().map(|value| value.to_string_lossy().into_owned()).collect(), named(&key.variable()));
    }
    let found = config.files.iter().find_map(|file| Some((file.values.get(key.name)?.clone(), origin(file))));
    found.unwrap_or_else(|| (key.default.iter().map(|value| (*value).to_owned()).collect(), "default".to_owned()))
}

fn named(name: &str) -> String {
    format!("environment {name}")
}

fn origin(file: &ConfigFile) -> String {
    escaped_path(&file.path).to_string()
}

/// A string literal that is valid in TOML and JSON.
fn quoted(text: &str) -> std::io::Result<String> {
    let mut out = Vec::new();
    write_json(&mut out, &text)?;
    Ok(String::from_utf8_lossy(&out).into_owned())
}

fn row(out: &mut dyn Write, name: &str, value: &str, from: &str) -> std::io::Result<()> {
    writeln!(out, "{:<40} # {from}", format!("{name} = {value}"))
}

//! Expands `~/` in the paths of settings, plans and options.
//!
//! A shell only does that for an unquoted word of its own. Anywhere else, `~/results` would silently be a directory
//! named `~`.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Component, Path, PathBuf};

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command, ValueHint};
use veritar_core::{escaped_path, shell_quoted};
use veritar_history::literal_pattern;

/// Returns the path that `typed` stands for in a file in the directory `base`.
pub(super) fn resolved(typed: &Path, base: &Path) -> Result<PathBuf, String> {
    let literal = base.join(typed);
    let Some(Component::Normal(first)) = typed.components().next() else { return Ok(literal) };
    if first == "~" {
        return in_home(typed, &literal);
    }

    let is_for_shell = matches!(first.as_bytes(), [b'~' | b'$', _, ..]) && typed.components().nth(1).is_some();
    if is_for_shell && !base.join(first).exists() {
        let first = escaped_path(Path::new(first));
        return Err(format!("veritar does not expand {first}; write the whole path, or begin it with ~/"));
    }
    Ok(literal)
}

/// Expands `typed`, unless it has been used without expansion, as `literal`.
fn in_home(typed: &Path, literal: &Path) -> Result<PathBuf, String> {
    let expanded = home()?.join(typed.strip_prefix("~").unwrap_or(typed));
    if literal.exists() {
        let [from, to] = [&Path::new(".").join(literal), &expanded].map(|path| shell_quoted(&path.to_string_lossy()));
        return Err(format!(
            "{} means {to}, but it also exists in a directory named ~; move it with `mv -T {from} {to}`",
            escaped_path(typed)
        ));
    }
    Ok(expanded)
}

fn home() -> Result<PathBuf, String> {
    let home = std::env::home_dir().filter(|home| home.is_absolute());
    home.ok_or_else(|| "the home directory is unknown, so ~ cannot be expanded; write the whole path".to_owned())
}

/// The forms in which the value of an option can contain a path.
#[derive(Clone, Copy)]
enum PathValue {
    Plain,
    /// `FORMAT=PATH`.
    AfterEqualsSign,
    /// A pattern for the files on this machine.
    Pattern,
}

impl PathValue {
    fn of(option: &Arg) -> Option<Self> {
        let has_path_hint =
            matches!(option.get_value_hint(), ValueHint::AnyPath | ValueHint::FilePath | ValueHint::DirPath);
        match option.get_value_names()?.first()?.as_str() {
            "FORMAT=PATH" => Some(Self::AfterEqualsSign),
            "PATTERN" if option.get_long() == Some("exclude") => Some(Self::Pattern),
            "FILE" | "DIRECTORY" | "ID|FILE" | "PROGRAM" => Some(Self::Plain),
            _ => has_path_hint.then_some(Self::Plain),
        }
    }

    fn expanded(self, value: &OsStr) -> Result<OsString, String> {
        let in_current_directory = |path: &Path| resolved(path, Path::new("")).map(PathBuf::into_os_string);
        match self {
            Self::Plain => in_current_directory(Path::new(value)),
            Self::AfterEqualsSign => match value.to_str().and_then(|value| value.split_once('=')) {
                Some((format, path)) => Ok(assignment(format, &in_current_directory(Path::new(path))?)),
                None => Ok(value.to_owned()),
            },
            Self::Pattern => match Path::new(value).strip_prefix("~") {
                Ok(rest) if !rest.as_os_str().is_empty() => {
                    Ok(Path::new(&literal_pattern(&home()?.to_string_lossy())).join(rest).into())
                }
                _ => Ok(value.to_owned()),
            },
        }
    }
}

fn assignment(name: &str, value: &OsStr) -> OsString {
    [OsStr::new(name), value].join(OsStr::new("="))
}

/// Expands the paths in the `arguments` of `command`, whose own ones begin at `start`. A path from the environment is
/// added as an option. Returns whether anything has changed.
pub(super) fn expand_arguments(
    command: &Command,
    matches: &ArgMatches,
    arguments: &mut Vec<OsString>,
    start: usize,
) -> Result<bool, String> {
    let mut has_changed = false;
    for option in command.get_arguments() {
        let id = option.get_id().as_str();
        let values = matches.try_get_raw(id).ok().flatten().into_iter().flatten();
        for value in values.filter(|value| value.as_bytes().iter().any(|byte| b"~$".contains(byte))) {
            let Some(form) = PathValue::of(option) else { continue };
            let expanded = form.expanded(value)?;
            if expanded == value {
                continue;
            }
            has_changed = true;

            let name = format!("--{}", option.get_long().unwrap_or_default());
            if matches.value_source(id) == Some(ValueSource::EnvVariable) {
                arguments.insert(start, assignment(&name, &expanded));
            } else {
                replace_value(arguments, value, &expanded);
            }
        }
    }
    Ok(has_changed)
}

/// Replaces `value` where it is a word of its own, and in `--OPTION=VALUE`.
fn replace_value(arguments: &mut [OsString], value: &OsStr, expanded: &OsStr) {
    for word in arguments {
        let before = word.as_bytes().strip_suffix(value.as_bytes()).map(OsStr::from_bytes).and_then(OsStr::to_str);
        match before {
            Some("") => expanded.clone_into(word),
            Some(before) if before.starts_with("--") && before.find('=') == Some(before.len() - 1) => {
                *word = assignment(before.trim_end_matches('='), expanded);
            }
            _ => {}
        }
    }
}

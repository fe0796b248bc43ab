//! `veritar.toml`: settings of a project, a user or a machine.
//!
//! ```text
//!   flag ──► environment VERITAR_* ──► --config FILE ──► ~/.config/veritar/veritar.toml ──► /etc/veritar/veritar.toml
//! ```
//! The first that sets a key wins; severities and limits are merged one by one. Commands see the settings as options that were typed. A file in the current directory is not read unless
//! the user names it, because anyone who can write beside the archives could change their verdicts.

mod command_line;
mod file;
mod show;

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use veritar_core::code::{self, Severity};
use veritar_core::escaped_path;

use super::{files, options};
use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;

pub(crate) use command_line::TypedArgs;
pub(crate) use show::{check_environment, show};

/// The name of every configuration file.
const FILE_NAME: &str = "veritar.toml";

/// Larger files are no configuration.
const MAX_BYTES: u64 = 1 << 20;

/// A key at the top level, outside the tables `[limits]` and `[severity]`: the option with this name, in all commands that have it.
struct Key {
    name: &'static str,
    kind: ValueKind,
    default: &'static [&'static str],
}

impl Key {
    /// The environment variable with the same meaning.
    fn variable(&self) -> String {
        format!("VERITAR_{}", self.name.replace('-', "_").to_uppercase())
    }
}

/// The type of a value.
#[derive(PartialEq, Eq)]
enum ValueKind {
    /// Names of digests.
    Digests,
    /// Files, relative to the directory of the configuration.
    Files,
    /// Folders, like files. The environment variable has them with colons, as in `PATH`.
    Folders,
    Number(RangeInclusive<usize>),
    /// A share of the archive, or `none`.
    Redundancy,
    /// Rule sets by ID, or files as above.
    Rules,
    /// One of two words.
    Word([&'static str; 2]),
}

impl ValueKind {
    /// Whether the key takes several values.
    fn is_list(&self) -> bool {
        matches!(self, Self::Files | Self::Folders | Self::Rules)
    }
}

/// All keys, in alphabetical order.
const KEYS: &[Key] = &[
    Key { name: "archive-hash", kind: ValueKind::Digests, default: &[] },
    Key { name: "fail-on", kind: ValueKind::Word(["error", "warning"]), default: &["error"] },
    Key { name: "hash", kind: ValueKind::Digests, default: &["sha256"] },
    Key { name: "passphrase-file", kind: ValueKind::Files, default: &[] },
    Key { name: "redundancy", kind: ValueKind::Redundancy, default: &["none"] },
    Key { name: "rules", kind: ValueKind::Rules, default: &["auto"] },
    Key { name: "rules-path", kind: ValueKind::Folders, default: &[] },
    Key { name: "threads", kind: ValueKind::Number(options::THREADS), default: &[] },
    Key { name: "unlock-key-file", kind: ValueKind::Files, default: &[] },
];

/// Sets severities: `CODE=SEVERITY`, separated by commas.
const SEVERITY_ENV: &str = "VERITAR_SEVERITY";
/// Sets limits: `NAME=VALUE`, separated by commas.
const LIMIT_ENV: &str = "VERITAR_LIMIT";

/// The settings of one file.
#[derive(Debug, Default)]
struct ConfigFile {
    path: PathBuf,
    values: BTreeMap<&'static str, Vec<String>>,
    severity: Vec<(&'static code::Code, Severity)>,
    /// Name, and value as written.
    limits: Vec<(String, String)>,
}

/// The settings of all files, those that take precedence first.
pub(crate) struct Config {
    files: Vec<ConfigFile>,
    /// Paths that were searched, and whether there was a file.
    searched: Vec<(PathBuf, bool)>,
}

impl Config {
    /// Reads the configuration files, first the one that the user names. Warns if one in the current directory is ignored.
    pub(crate) fn read(named: Option<&Path>) -> Result<Self, CliError> {
        let mut config = Self { files: Vec::new(), searched: Vec::new() };
        for path in named.map(Path::to_owned).into_iter().chain(search_paths()) {
            let text = text_of(&path)?;
            if text.is_none() && named == Some(&path) {
                return Err(CliError::Usage(format!("configuration {} does not exist", escaped_path(&path))));
            }
            config.searched.push((path.clone(), text.is_some()));
            if let Some(text) = text {
                config.files.push(file::parse(&path, &text).map_err(CliError::Rules)?);
            }
        }
        config.warn_if_ignored();
        Ok(config)
    }

    fn warn_if_ignored(&self) {
        let Ok(local) = Path::new(FILE_NAME).canonicalize() else { return };
        if !self.files.iter().any(|file| file.path.canonicalize().is_ok_and(|path| path == local)) {
            output::print_warning(&format!(
                "{FILE_NAME} in the current directory is ignored; use it with --config {FILE_NAME} if you trust it"
            ));
        }
    }

    fn values(&self, name: &str) -> Option<&[String]> {
        self.files.iter().find_map(|file| file.values.get(name)).map(Vec::as_slice)
    }
}

/// An environment variable that is set to something. Compose files and CI set those without a value to nothing.
fn variable(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

/// The folders in the value of an environment variable.
fn folders(value: &OsStr) -> Vec<PathBuf> {
    std::env::split_paths(value).filter(|folder| !folder.as_os_str().is_empty()).collect()
}

/// The values of an environment variable with a list.
fn listed(variable: &str) -> impl Iterator<Item = String> {
    let text = std::env::var(variable).unwrap_or_default();
    let parts: Vec<String> =
        text.split(',').map(str::trim).filter(|part| !part.is_empty()).map(str::to_owned).collect();
    parts.into_iter()
}

/// Paths of the configuration files of the user and the system, by precedence. Relative ones would lead to the current directory.
fn search_paths() -> Vec<PathBuf> {
    let folder = |variable: &str| std::env::var_os(variable).map(PathBuf::from).filter(|path| path.is_absolute());
    let user = folder("XDG_CONFIG_HOME").or_else(|| Some(folder("HOME")?.join(".config")));
    let user = user.map(|folder| folder.join("veritar").join(FILE_NAME)).filter(|path| {
        let metadata = std::fs::metadata(path);
        let is_closed = metadata.is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied);
        if is_closed {
            // After `su` or in a container, `HOME` may be the folder of another user.
            let path = escaped_path(path);
            output::print_warning(&format!("{path} is ignored: its folder is closed to this user; check HOME"));
        }
        !is_closed
    });
    user.into_iter().chain([Path::new("/etc/veritar").join(FILE_NAME)]).collect()
}

/// The text of a file, if it exists.
fn text_of(path: &Path) -> Result<Option<String>, CliError> {
    let unreadable =
        |error: io::Error| CliError::Usage(format!("failed to read configuration {}: {error}", escaped_path(path)));
    let metadata = match std::fs::metadata(path) {
        Ok(metadata) => metadata,
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
            return Ok(None);
        }
        Err(error) => return Err(unreadable(error)),
    };
    // Reading a pipe could block.
    if !metadata.is_file() {
        return Err(unreadable(io::Error::other("not a regular file")));
    }
    files::read_text("configuration", path, MAX_BYTES).map(Some)
}

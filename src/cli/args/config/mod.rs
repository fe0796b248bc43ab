//! Reads `veritar.toml`, which holds the settings of a project, a user or a machine.
//!
//! ```text
//!   flag ──► environment VERITAR_* ──► --config FILE ──► ~/.config/veritar/veritar.toml ──► /etc/veritar/veritar.toml
//! ```
//! The first source that sets a key wins. Severities and limits are merged entry by entry, and acceptances add up.
//! Commands receive the settings as if they had been typed as options.
//!
//! A file in the current directory is not read unless the user names it. Otherwise, anyone who can write to the
//! directory of the archives could change their verdicts.

mod command_line;
mod file;
mod series;
mod show;

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use veritar_core::code::{self, Severity};
use veritar_core::escaped_path;
use veritar_history::SeriesTable;

use super::{files, options};
use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;

pub(crate) use command_line::TypedArgs;
pub(crate) use series::parse_series_table;
pub(crate) use show::{check_environment, show};

/// The name of every configuration file.
const FILE_NAME: &str = "veritar.toml";

/// The maximum size of a configuration file.
const MAX_BYTES: u64 = 1 << 20;

/// A key outside of any table. It sets the option of the same name in every command that has it.
struct Key {
    name: &'static str,
    kind: ValueKind,
    default: &'static [&'static str],
}

impl Key {
    /// Returns the name of the environment variable that sets the same option.
    fn variable(&self) -> String {
        format!("VERITAR_{}", self.name.replace('-', "_").to_uppercase())
    }
}

/// The type of a value.
#[derive(PartialEq, Eq)]
enum ValueKind {
    /// A comma-separated list of digest algorithms.
    Digests,
    /// Files, relative to the directory of the configuration.
    Files,
    /// Directories, relative like files. The environment variable separates them with colons, as `PATH` does.
    Directories,
    /// A duration such as `26h`.
    Duration,
    /// `true` or `false`, for an option without a value.
    Flag,
    /// Series in the form `NAME=GLOB`.
    Groups,
    /// The names of databases, tables or directories.
    Items,
    Number(RangeInclusive<usize>),
    /// A directory, relative like files, or the URL of one.
    Place,
    /// The options of `openssl enc`.
    Openssl,
    /// A percentage of the archive's size, or `none`.
    Redundancy,
    /// The IDs of rule sets, or relative paths of rule files.
    Rules,
    /// One of two words.
    Word([&'static str; 2]),
}

impl ValueKind {
    /// Whether the key takes several values.
    fn is_list(&self) -> bool {
        matches!(self, Self::Files | Self::Directories | Self::Groups | Self::Items | Self::Rules)
    }
}

/// All keys, in alphabetical order.
const KEYS: &[Key] = &[
    Key { name: ACCEPT_LOSS, kind: ValueKind::Items, default: &[] },
    Key { name: "allow-unknown", kind: ValueKind::Flag, default: &["false"] },
    Key { name: "archive-hash", kind: ValueKind::Digests, default: &[] },
    Key { name: "certificate", kind: ValueKind::Files, default: &[] },
    Key { name: "fail-on", kind: ValueKind::Word(["error", "warning"]), default: &["error"] },
    Key { name: "format", kind: ValueKind::Word(["text", "short"]), default: &["text"] },
    Key { name: "group", kind: ValueKind::Groups, default: &[] },
    Key { name: "hash", kind: ValueKind::Digests, default: &["sha256"] },
    Key { name: "max-age", kind: ValueKind::Duration, default: &[] },
    Key { name: "openssl-enc", kind: ValueKind::Openssl, default: &[] },
    Key { name: "passphrase-file", kind: ValueKind::Files, default: &[] },
    Key { name: "redundancy", kind: ValueKind::Redundancy, default: &["none"] },
    Key { name: RESULTS, kind: ValueKind::Place, default: &[] },
    Key { name: "rules", kind: ValueKind::Rules, default: &["auto"] },
    Key { name: "rules-path", kind: ValueKind::Directories, default: &[] },
    Key { name: "secret-key", kind: ValueKind::Files, default: &[] },
    Key { name: "threads", kind: ValueKind::Number(options::THREADS), default: &[] },
    Key { name: "unlock-key-file", kind: ValueKind::Files, default: &[] },
    Key { name: "watch-item", kind: ValueKind::Items, default: &[] },
];

/// The key that accepts a loss.
pub(crate) const ACCEPT_LOSS: &str = "accept-loss";
/// The hidden flag of `veritar backup` which says that the user has not given [`ACCEPT_LOSS`] to this job alone.
pub(crate) const SHARED_ACCEPTANCE: &str = "shared-acceptance";
/// The hidden option of `veritar backup` that receives the acceptances from the configuration and from `[common]`.
pub(crate) const SHARED_LOSS: &str = "shared-loss";

/// The key that names the stored results.
const RESULTS: &str = "results";
/// The hidden flag which says that [`RESULTS`] does not come from the command line.
const CONFIGURED_RESULTS: &str = "configured-results";

/// The hidden option that receives the table of a series.
pub(crate) const SERIES_TABLE: &str = "stated-table";

/// The variable that sets severities, as a comma-separated list of `CODE=SEVERITY`.
const SEVERITY_ENV: &str = "VERITAR_SEVERITY";
/// The variable that sets limits, as a comma-separated list of `NAME=VALUE`.
pub(crate) const LIMIT_ENV: &str = "VERITAR_LIMIT";

/// The settings of one file.
#[derive(Debug, Default)]
struct ConfigFile {
    path: PathBuf,
    values: BTreeMap<&'static str, Vec<String>>,
    severity: Vec<(&'static code::Code, Severity)>,
    /// The name of each limit, and its unparsed value.
    limits: Vec<(String, String)>,
    series: Vec<SeriesTable>,
}

/// The settings of all configuration files, from the highest precedence to the lowest.
pub(crate) struct Config {
    files: Vec<ConfigFile>,
    /// Paths that were searched, and whether there was a file.
    searched: Vec<(PathBuf, bool)>,
}

impl Config {
    /// Reads the configuration files, first the one that the user names. Warns if one in the current directory is
    /// ignored.
    pub(crate) fn read(named: Option<&Path>) -> Result<Self, CliError> {
        let mut config = Self { files: Vec::new(), searched: Vec::new() };
        for path in named.map(Path::to_owned).into_iter().chain(search_paths()) {
            let text = read_if_exists(&path)?;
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

    /// Returns the table of each series, from the first file that has one with its name.
    fn series(&self) -> impl Iterator<Item = (&SeriesTable, &ConfigFile)> {
        let mut by_name = BTreeMap::new();
        for file in &self.files {
            for table in &file.series {
                by_name.entry(&table.name).or_insert((table, file));
            }
        }
        by_name.into_values()
    }

    /// Returns the acceptances of all files and of the environment.
    fn acceptances(&self) -> Vec<String> {
        let in_files = self.files.iter().filter_map(|file| file.values.get(ACCEPT_LOSS)).flatten().cloned();
        in_files.chain(variable("VERITAR_ACCEPT_LOSS").map(|value| value.to_string_lossy().into_owned())).collect()
    }

    fn values(&self, name: &str) -> Option<&[String]> {
        self.files.iter().find_map(|file| file.values.get(name)).map(Vec::as_slice)
    }
}

/// Returns the value of an environment variable. An empty value counts as unset, because Compose files and CI systems
/// often pass those.
fn variable(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

/// Splits the value of an environment variable into directories.
fn directories(value: &OsStr) -> Vec<PathBuf> {
    std::env::split_paths(value).filter(|directory| !directory.as_os_str().is_empty()).collect()
}

/// Splits the value of an environment variable at its commas.
fn comma_separated_values(variable: &str) -> impl Iterator<Item = String> {
    let text = std::env::var(variable).unwrap_or_default();
    let parts: Vec<String> =
        text.split(',').map(str::trim).filter(|part| !part.is_empty()).map(str::to_owned).collect();
    parts.into_iter()
}

/// Returns the paths of the user's and the system's configuration file, in order of precedence.
fn search_paths() -> Vec<PathBuf> {
    let mut paths = Vec::new();
    paths.extend(user_config_path());
    paths.push(Path::new("/etc/veritar").join(FILE_NAME));
    paths
}

fn user_config_path() -> Option<PathBuf> {
    // Relative paths are ignored, because they would lead to the untrusted current directory.
    let absolute_path_in =
        |variable: &str| std::env::var_os(variable).map(PathBuf::from).filter(|path| path.is_absolute());
    let config_home = match absolute_path_in("XDG_CONFIG_HOME") {
        Some(directory) => directory,
        None => absolute_path_in("HOME")?.join(".config"),
    };
    let path = config_home.join("veritar").join(FILE_NAME);

    // After `su` or in a container, `HOME` may be the directory of another user.
    if std::fs::metadata(&path).is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied) {
        let path = escaped_path(&path);
        output::print_warning(&format!("{path} is ignored because this user cannot open its directory; check HOME"));
        return None;
    }
    Some(path)
}

/// Reads a configuration file, or returns `None` if it does not exist.
fn read_if_exists(path: &Path) -> Result<Option<String>, CliError> {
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

//! Works out the arguments, directories and files that the containers of a job need.
//!
//! A job has two kinds of containers. Several of them verify the archives (`audit --partition`), and one merges their
//! results into a verdict (`audit --merge`).

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use veritar_audit::JOB_FILES;
use veritar_core::{Limits, escaped_path};
use veritar_history::{Grouping, SeriesTable};
use veritar_io::{ArchivePath, ObjectUrl, absolute_spellings, file_version};
use veritar_rule::find_built_in;

use super::{AuditArgument, AuditLine};
use crate::cli::args::audit::audit_options;
use crate::cli::args::config::SERIES_TABLE;
use crate::cli::args::options;
use crate::cli::terminal::exit::CliError;

/// The variables of object stores that name files, some of which contain credentials.
const STORE_FILES: [&str; 4] =
    ["AWS_SHARED_CREDENTIALS_FILE", "GOOGLE_APPLICATION_CREDENTIALS", "AWS_CONFIG_FILE", "AWS_CA_BUNDLE"];

/// The variables of object stores that are not secret, and are passed on to the containers.
const STORE_SETTINGS: [&str; 12] = [
    "AWS_EC2_METADATA_DISABLED",
    "AWS_MAX_ATTEMPTS",
    "AWS_SKIP_SIGNATURE",
    "GOOGLE_SKIP_SIGNATURE",
    "AWS_PROFILE",
    "AWS_DEFAULT_PROFILE",
    "AWS_REGION",
    "AWS_DEFAULT_REGION",
    "AWS_ENDPOINT_URL",
    "AWS_ENDPOINT_URL_S3",
    "AZURE_STORAGE_ACCOUNT",
    "STORAGE_EMULATOR_HOST",
];

/// The variables that contain credentials. They are refused, because anyone who can see the job could read them.
const STORE_SECRETS: [&str; 6] = [
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SESSION_TOKEN",
    "AZURE_STORAGE_CONNECTION_STRING",
    "AZURE_STORAGE_KEY",
    "AZURE_STORAGE_SAS_TOKEN",
    "GOOGLE_BEARER_TOKEN",
];

/// The number of characters that a file name takes from its option. The name of a Swarm secret, which also includes the
/// name of the job, is limited to 64 characters.
const LABEL_CHARS: usize = 15;

/// The number of characters that a file name takes from the version of the file.
const VERSION_CHARS: usize = 12;

/// An audit that is divided into containers.
#[derive(Debug, Default)]
pub(super) struct Definition {
    /// The arguments of the containers that verify archives.
    pub(super) verify: Vec<String>,
    /// The arguments of the container that merges the results.
    pub(super) merge: Vec<String>,
    /// The directories that all containers share, and whether each must be writable.
    pub(super) directories: BTreeMap<String, bool>,
    pub(super) files: Vec<ContainerFile>,
    /// Environment variables, with their values. None of them is secret.
    pub(super) variables: Vec<(&'static str, String)>,
}

/// A file that is given to containers. It may be secret.
#[derive(Debug)]
pub(super) struct ContainerFile {
    /// A name that changes whenever the file changes. Results that were obtained with the old file are then not reused.
    pub(super) name: String,
    /// The name inside the containers. It equals `name`, unless a rule file refers to this file by its original name.
    pub(super) file_name: String,
    /// The absolute path on this machine.
    pub(super) path: String,
    pub(super) needed_by: NeededBy,
}

/// The containers that need a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NeededBy {
    Verify,
    Merge,
    Both,
}

impl NeededBy {
    pub(super) fn includes_verify(self) -> bool {
        self != Self::Merge
    }

    pub(super) fn includes_merge(self) -> bool {
        self != Self::Verify
    }
}

impl ContainerFile {
    /// Returns the path of the file inside the containers.
    pub(super) fn target(&self) -> String {
        format!("{JOB_FILES}/{}", self.file_name)
    }
}

/// How an argument of `audit` is passed on to the containers.
enum Handling {
    /// All containers get the argument unchanged.
    Both,
    /// Only the merging container gets the argument.
    Merge,
    /// The value is a directory or file on a shared disk, which must be mounted.
    Shared { is_written: bool },
    /// The value is a local file, which must be copied into the containers.
    File(NeededBy),
    /// A job cannot use the argument, for the given reason.
    Refuse(&'static str),
}

impl Handling {
    fn of(argument: &AuditArgument) -> Self {
        if let Some(shown) = url(argument) {
            let typed = argument.value.as_deref().and_then(OsStr::to_str).unwrap_or_default();
            let has_secret = shown.is_ok_and(|shown| omits_secret(&shown, typed));
            let reason = "its URL contains a password or signature, which anyone who can see the job could read";
            return if has_secret { Self::Refuse(reason) } else { Self::Both };
        }
        match argument.id.as_str() {
            "paths" if argument.value.as_deref().is_some_and(|path| path == "-") => {
                Self::Refuse("give files or directories on a shared disk")
            }
            "paths" => Self::Shared { is_written: false },
            "results" => Self::Shared { is_written: true },
            // Only the verifying containers need these files. The merging container still gets the options that name
            // them, because it accepts only results that were obtained with the same options.
            "passphrase_file" | "unlock_key_file" | "secret_key" => Self::File(NeededBy::Verify),
            "certificate" => Self::File(NeededBy::Both),
            "rules" if !is_rule_file(argument) => Self::Both,
            "rules" => Self::File(NeededBy::Both),
            "sign_key" | "rehearsals" => Self::File(NeededBy::Merge),
            "format" | "max_rehearsal_age" | "no_steps" | "verbose" => Self::Merge,
            "accept_loss" | "all_series" | "group" | "ignore_series" | "not_cluster" => Self::Merge,
            "incremental" | "full" | "series" => Self::Merge,
            "watch_item" => Self::Both,
            "passphrase_fd" | "passphrase_command" | "passphrase_credential" => {
                Self::Refuse("use --passphrase-file, which stores the file as a secret in the cluster")
            }
            "rules_path" => Self::Refuse("leave VERITAR_RULES_PATH empty, and give the rule files with --rules"),
            "print_config" => Self::Refuse("give --print-config to `veritar audit` on one machine"),
            "report" => Self::Refuse("use --format, and redirect the output of the job"),
            "partition" | "in_job" | "merge" | "wait" => Self::Refuse("the job sets it"),
            _ => Self::Both,
        }
    }
}

/// Whether a job never accepts the option with this identifier.
pub(super) fn is_refused(id: &str) -> bool {
    matches!(Handling::of(&AuditArgument { id: id.to_owned(), option: None, value: None }), Handling::Refuse(_))
}

/// If the argument is the URL of archives or results, returns that URL without its secrets.
fn url(argument: &AuditArgument) -> Option<Result<String, String>> {
    if !["paths", "results"].contains(&argument.id.as_str()) {
        return None;
    }
    Some(ObjectUrl::parse(argument.value.as_deref()?.to_str()?)?.map(|url| url.to_string()))
}

/// Whether `shown`, the URL without its secrets, omits a part of the `typed` URL. Two differences are only a matter of
/// spelling: `S3://bucket` is shown as `s3://bucket/`, with a lowercase scheme and a slash after the bucket.
fn omits_secret(shown: &str, typed: &str) -> bool {
    let is_same_url = shown.eq_ignore_ascii_case(typed) || shown.eq_ignore_ascii_case(&format!("{typed}/"));
    !is_same_url
}

fn is_rule_file(argument: &AuditArgument) -> bool {
    let name = argument.value.as_deref().unwrap_or_default();
    name != "auto" && name != "none" && name.to_str().is_none_or(|name| find_built_in(name).is_none())
}

impl Definition {
    /// Builds the definition. If there is a `subdirectory`, the results are stored in that subdirectory of `--results`.
    pub(super) fn new(audit: &AuditLine, subdirectory: Option<&str>) -> Result<Self, CliError> {
        // Invalid options are reported now, rather than by each container.
        let verifying = options::verify_options(&audit.typed.checks, &audit.typed.reading, audit.typed.at)?;
        let grouping = audit_options(&audit.typed, &verifying)?.grouping;
        if audit.typed.results.is_none() {
            let message = "--results is missing; give a URL or a directory on a shared disk, where the \
                           containers store their results";
            return Err(CliError::Usage(message.to_owned()));
        }
        let mut definition = Self { verify: vec!["audit".to_owned(), "--in-job".to_owned()], ..Self::default() };
        definition.merge = vec!["audit".to_owned(), "--merge".to_owned()];
        definition.add_tables(&grouping, &audit.typed.paths);
        for argument in audit.words.iter().filter(|argument| argument.id != "series_tables") {
            definition.add(argument, subdirectory)?;
            if argument.id == "rules" && is_rule_file(argument) {
                let path = argument.value.as_ref().map(Path::new).unwrap_or(Path::new(""));
                definition.add_extended(path, &verifying.read.limits)?;
            }
        }
        if audit.words.iter().any(|argument| url(argument).is_some()) {
            definition.add_store()?;
        }
        Ok(definition)
    }

    /// Adds the tables of series. Containers have neither the symbolic links nor the time zone of this machine.
    fn add_tables(&mut self, grouping: &Grouping, audited: &[ArchivePath]) {
        for table in grouping.tables.iter() {
            let directory =
                table.directory.as_ref().map(|directory| as_mounted(directory, audited).unwrap_or(directory.clone()));
            let argument = format!("--{SERIES_TABLE}={}", SeriesTable { directory, ..table.clone() }.to_line());
            self.verify.push(argument.clone());
            self.merge.push(argument);
        }
        if grouping.tables.iter().any(|table| table.days.is_some()) {
            // POSIX counts the offset westwards.
            let minutes = grouping.zone.to_offset(jiff::Timestamp::now()).seconds() / 60;
            let sign = if minutes > 0 { '-' } else { '+' };
            self.variables.push(("TZ", format!("LOCAL{sign}{}:{:02}", minutes.abs() / 60, minutes.abs() % 60)));
        }
    }

    /// Adds the settings of object stores from the environment. Credentials must be in a file, which becomes a secret.
    fn add_store(&mut self) -> Result<(), CliError> {
        let variable = |name: &'static str| Some((name, std::env::var(name).ok().filter(|value| !value.is_empty())?));
        if let Some((name, _)) = STORE_SECRETS.into_iter().find_map(variable) {
            let message = format!(
                "{name} cannot be passed to a job; write the credentials to a file, and set AWS_SHARED_CREDENTIALS_FILE or \
                 GOOGLE_APPLICATION_CREDENTIALS"
            );
            return Err(CliError::Usage(message));
        }
        let settings: Vec<_> = STORE_SETTINGS.into_iter().filter_map(variable).collect();
        // A URL can have a password before the host, or a signature in its query.
        let has_secret = |value: &str| value.contains("://") && value.contains(['@', '?']);
        if let Some((name, _)) = settings.iter().find(|(_, value)| has_secret(value)) {
            let message = format!(
                "{name} contains a password or signature, which anyone who can see the job could read; remove it from \
                 the URL"
            );
            return Err(CliError::Usage(message));
        }
        for (name, path) in STORE_FILES.into_iter().filter_map(variable) {
            let file = self.add_file(name, Path::new(&path), None, NeededBy::Both)?;
            self.variables.push((name, file));
        }
        self.variables.extend(settings);
        Ok(())
    }

    /// Adds a file, and returns its path in the containers. If `file_name` is `None`, a name is derived from the option
    /// and the version of the file.
    fn add_file(
        &mut self,
        option: &str,
        path: &Path,
        file_name: Option<&str>,
        needed_by: NeededBy,
    ) -> Result<String, CliError> {
        if !std::fs::metadata(path).is_ok_and(|file| file.is_file()) {
            return Err(CliError::Usage(format!("{option} {} is not a file on this machine", escaped_path(path))));
        }
        let label = option.trim_start_matches('-').to_ascii_lowercase().replace('_', "-");
        let label: String = label.chars().take(LABEL_CHARS).collect();
        let path = absolute(path);
        let version: String = file_version(Path::new(&path)).chars().take(VERSION_CHARS).collect();
        let name = format!("{label}-{version}");
        let file_name = file_name.unwrap_or(&name).to_owned();
        let file = ContainerFile { name, file_name, path, needed_by };
        let target = file.target();
        match self.files.iter().find(|known| known.file_name == file.file_name) {
            None => self.files.push(file),
            // The same option can name a file twice.
            Some(known) if known.name == file.name => {}
            Some(known) => {
                let (first, second) = (escaped_path(Path::new(&known.path)), escaped_path(Path::new(&file.path)));
                let message = format!("{first} and {second} would have the same name in a job; rename one of them");
                return Err(CliError::Usage(message));
            }
        }
        Ok(target)
    }

    /// Adds the files that a rule file extends. They keep their names, because the rule file looks them up in its own
    /// directory.
    fn add_extended(&mut self, rules: &Path, limits: &Limits) -> Result<(), CliError> {
        let is_plain = |letter: u8| letter.is_ascii_alphanumeric() || b"._-".contains(&letter);
        for (name, path) in options::extended_files(rules, limits)? {
            if !name.bytes().all(is_plain) {
                let message = format!(
                    "a job cannot use rules that extend {}; copy that file into the directory of the rules, and use \
                     only letters, digits, dots and hyphens in its name",
                    escaped_path(Path::new(&name))
                );
                return Err(CliError::Usage(message));
            }
            self.add_file("extends", &path, Some(&name), NeededBy::Both)?;
        }
        Ok(())
    }

    /// Adds one argument of `audit`. The merging container gets every argument, and the verifying ones get most.
    fn add(&mut self, argument: &AuditArgument, subdirectory: Option<&str>) -> Result<(), CliError> {
        let option = argument.option.as_deref().unwrap_or("PATH");
        let mut value = None;
        if let Some(raw) = &argument.value {
            let Some(text) = raw.to_str() else {
                return Err(CliError::Usage(format!("{option} {} is not valid UTF-8", escaped_path(Path::new(raw)))));
            };
            value = Some(text.to_owned());
        }

        let path = Path::new(value.as_deref().unwrap_or_default());
        let mut to_verify = true;
        match Handling::of(argument) {
            Handling::Refuse(reason) => {
                return Err(CliError::Usage(format!("{option} cannot be used in a job; {reason}")));
            }
            Handling::Both => {}
            Handling::Merge => to_verify = false,
            Handling::Shared { is_written } => {
                let path = absolute(path);
                *self.directories.entry(path.clone()).or_default() |= is_written;
                value = Some(match subdirectory {
                    Some(subdirectory) if is_written => format!("{path}/{subdirectory}"),
                    _ => path,
                });
            }
            Handling::File(needed_by) => {
                value = Some(self.add_file(option, path, None, needed_by)?);
                to_verify = needed_by.includes_verify();
            }
        }
        let words: Vec<String> = match (&argument.option, value) {
            (Some(option), Some(value)) if value.starts_with('-') => vec![format!("{option}={value}")],
            (option, value) => option.iter().cloned().chain(value).collect(),
        };
        if to_verify {
            self.verify.extend(words.iter().cloned());
        }
        self.merge.extend(words);
        Ok(())
    }
}

fn absolute(path: &Path) -> String {
    let absolute: PathBuf = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    absolute.to_string_lossy().into_owned()
}

/// Returns the path that a `directory` has in the containers, if it lies within one of the `audited` paths.
fn as_mounted(directory: &str, audited: &[ArchivePath]) -> Option<String> {
    let real = absolute_spellings(directory).pop()?;
    audited.iter().filter_map(ArchivePath::file).find_map(|mounted| {
        let below = Path::new(&real).strip_prefix(mounted.canonicalize().ok()?).ok()?;
        Some(absolute(&mounted.join(below)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_spelling_of_a_url_is_not_a_secret() {
        for typed in ["s3://bucket", "s3://bucket/", "S3://bucket"] {
            assert!(!omits_secret("s3://bucket/", typed), "{typed}");
        }
    }

    #[test]
    fn passwords_and_signatures_are_secrets() {
        for typed in ["https://user:password@host", "https://host?signature=1", "https://host/?signature=1"] {
            assert!(omits_secret("https://host/", typed), "{typed}");
        }
    }
}

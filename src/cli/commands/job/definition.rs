//! What the containers of a job run, and which files they need.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use veritar_audit::JOB_FILES;
use veritar_core::{Limits, escaped_path};
use veritar_io::{ObjectUrl, file_version};
use veritar_rule::find_built_in;

use super::{AuditLine, Word};
use crate::cli::args::audit::audit_options;
use crate::cli::args::options;
use crate::cli::terminal::exit::CliError;

/// Variables that name files, some of them with credentials.
const STORE_FILES: [&str; 4] =
    ["AWS_SHARED_CREDENTIALS_FILE", "GOOGLE_APPLICATION_CREDENTIALS", "AWS_CONFIG_FILE", "AWS_CA_BUNDLE"];

/// Variables with settings of stores.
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

/// Variables with credentials, which everyone who may see the job could read.
const STORE_SECRETS: [&str; 6] = [
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SESSION_TOKEN",
    "AZURE_STORAGE_CONNECTION_STRING",
    "AZURE_STORAGE_KEY",
    "AZURE_STORAGE_SAS_TOKEN",
    "GOOGLE_BEARER_TOKEN",
];

/// Letters of an option in the name of its file. A secret of a swarm has at most 64 letters, with the name of the job.
const LABEL_LETTERS: usize = 15;

/// Letters of the version in the name of a file.
const VERSION_LETTERS: usize = 12;

/// An audit that is divided into containers.
#[derive(Debug, Default)]
pub(super) struct Definition {
    /// Arguments of the containers that verify archives.
    pub(super) verify: Vec<String>,
    /// Arguments of the container that judges the results.
    pub(super) merge: Vec<String>,
    /// Folders that all containers share, and whether they write to them.
    pub(super) folders: BTreeMap<String, bool>,
    pub(super) files: Vec<ContainerFile>,
    /// Variables for object stores, with their values. None of them is secret.
    pub(super) variables: Vec<(&'static str, String)>,
}

/// A file that is given to containers. It may be secret.
#[derive(Debug)]
pub(super) struct ContainerFile {
    /// Differs after each change of the file, so that results found with the earlier one no longer count.
    pub(super) name: String,
    /// The name in the containers: the same, unless a rule file refers to this one.
    pub(super) file_name: String,
    pub(super) path: String,
    pub(super) to_verify: bool,
    pub(super) to_merge: bool,
}

impl ContainerFile {
    pub(super) fn target(&self) -> String {
        format!("{JOB_FILES}/{}", self.file_name)
    }
}

/// What to do with an option.
enum Use {
    /// Pass it on.
    Both,
    Merge,
    /// A folder or file on a shared disk.
    Shared {
        is_written: bool,
    },
    /// A file for the containers that verify, and for the one that judges.
    File {
        to_verify: bool,
        to_merge: bool,
    },
    Refuse(&'static str),
}

impl Use {
    fn of(word: &Word) -> Self {
        if let Some(shown) = url(word) {
            // Only its secrets are left out where it is shown.
            let has_secret = shown.is_ok_and(|shown| word.value.as_deref() != Some(OsStr::new(&shown)));
            let reason = "its URL has a password or signature, which everyone who may see the job could read";
            return if has_secret { Self::Refuse(reason) } else { Self::Both };
        }
        match word.id.as_str() {
            "paths" if word.value.as_deref().is_some_and(|path| path == "-") => {
                Self::Refuse("name files or folders on a shared disk")
            }
            "paths" => Self::Shared { is_written: false },
            "results" => Self::Shared { is_written: true },
            // The results only count for the same options.
            "passphrase_file" | "unlock_key_file" | "secret_key" => Self::File { to_verify: true, to_merge: false },
            "certificate" => Self::File { to_verify: true, to_merge: true },
            "rules" if !is_rule_file(word) => Self::Both,
            "rules" => Self::File { to_verify: true, to_merge: true },
            "sign_key" | "rehearsals" => Self::File { to_verify: false, to_merge: true },
            "format" | "max_rehearsal_age" => Self::Merge,
            "passphrase_fd" | "passphrase_command" | "passphrase_credential" => {
                Self::Refuse("use --passphrase-file, whose file becomes a secret of the cluster")
            }
            "rules_path" => Self::Refuse("set VERITAR_RULES_PATH to nothing, and name the rule files with --rules"),
            "report" => Self::Refuse("use --format, and redirect the output of the job"),
            "partition" | "in_job" | "merge" | "wait" => Self::Refuse("the job sets it"),
            _ => Self::Both,
        }
    }
}

/// Whether a job never accepts the option with this identifier.
pub(super) fn is_refused(id: &str) -> bool {
    matches!(Use::of(&Word { id: id.to_owned(), option: None, value: None }), Use::Refuse(_))
}

/// The URL of archives or results, as it is shown.
fn url(word: &Word) -> Option<Result<String, String>> {
    if !["paths", "results"].contains(&word.id.as_str()) {
        return None;
    }
    Some(ObjectUrl::parse(word.value.as_deref()?.to_str()?)?.map(|url| url.to_string()))
}

fn is_rule_file(word: &Word) -> bool {
    let name = word.value.as_deref().unwrap_or_default();
    name != "auto" && name != "none" && name.to_str().is_none_or(|name| find_built_in(name).is_none())
}

impl Definition {
    /// With a `subfolder`, the results are in that part of their folder.
    pub(super) fn new(audit: &AuditLine, subfolder: Option<&str>) -> Result<Self, CliError> {
        // Invalid options are reported here, and not by each container.
        let verifying = options::verify_options(&audit.typed.judging, &audit.typed.reading, audit.typed.at.as_deref())?;
        audit_options(&audit.typed, &verifying)?;
        if audit.typed.results.is_none() {
            let message =
                "--results is missing: a folder on a shared disk or a URL, where the containers store what they find";
            return Err(CliError::Usage(message.to_owned()));
        }
        let mut definition = Self { verify: vec!["audit".to_owned(), "--in-job".to_owned()], ..Self::default() };
        definition.merge = vec!["audit".to_owned(), "--merge".to_owned()];
        for word in &audit.words {
            definition.add(word, subfolder)?;
            if word.id == "rules" && is_rule_file(word) {
                let path = word.value.as_ref().map(Path::new).unwrap_or(Path::new(""));
                definition.add_extended(path, &verifying.read.limits)?;
            }
        }
        if audit.words.iter().any(|word| url(word).is_some()) {
            definition.add_store()?;
        }
        Ok(definition)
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
        // A password before the host, or a signature after the path.
        let has_secret = |value: &str| value.contains("://") && value.contains(['@', '?']);
        if let Some((name, _)) = settings.iter().find(|(_, value)| has_secret(value)) {
            let message = format!(
                "{name} has a password or signature, which everyone who may see the job could read; leave it out"
            );
            return Err(CliError::Usage(message));
        }
        for (name, path) in STORE_FILES.into_iter().filter_map(variable) {
            let file = self.add_file(name, Path::new(&path), None, true, true)?;
            self.variables.push((name, file));
        }
        self.variables.extend(settings);
        Ok(())
    }

    /// Adds a file, and returns its path in the containers. Without a `file_name`, it gets one there.
    fn add_file(
        &mut self,
        option: &str,
        path: &Path,
        file_name: Option<&str>,
        to_verify: bool,
        to_merge: bool,
    ) -> Result<String, CliError> {
        if !std::fs::metadata(path).is_ok_and(|file| file.is_file()) {
            return Err(CliError::Usage(format!("{option} {} is not a file on this machine", escaped_path(path))));
        }
        let label = option.trim_start_matches('-').to_ascii_lowercase().replace('_', "-");
        let label: String = label.chars().take(LABEL_LETTERS).collect();
        let path = absolute(path);
        let version: String = file_version(Path::new(&path)).chars().take(VERSION_LETTERS).collect();
        let name = format!("{label}-{version}");
        let file_name = file_name.unwrap_or(&name).to_owned();
        let file = ContainerFile { name, file_name, path, to_verify, to_merge };
        let target = file.target();
        match self.files.iter().find(|known| known.file_name == file.file_name) {
            None => self.files.push(file),
            // The same option can name a file twice.
            Some(known) if known.name == file.name => {}
            Some(known) => {
                let (one, other) = (escaped_path(Path::new(&known.path)), escaped_path(Path::new(&file.path)));
                let message = format!("{one} and {other} would have the same name in a job; rename one of them");
                return Err(CliError::Usage(message));
            }
        }
        Ok(target)
    }

    /// Adds the files that a rule file extends. It finds them by their names in its folder.
    fn add_extended(&mut self, rules: &Path, limits: &Limits) -> Result<(), CliError> {
        let is_plain = |letter: u8| letter.is_ascii_alphanumeric() || b"._-".contains(&letter);
        for (name, path) in options::extended_files(rules, limits)? {
            if !name.bytes().all(is_plain) {
                let message = format!(
                    "a job cannot use rules that extend {}; copy that file into the folder of the rules, with a name of letters, \
                     digits, dots and hyphens",
                    escaped_path(Path::new(&name))
                );
                return Err(CliError::Usage(message));
            }
            self.add_file("extends", &path, Some(&name), true, true)?;
        }
        Ok(())
    }

    fn add(&mut self, word: &Word, subfolder: Option<&str>) -> Result<(), CliError> {
        let option = word.option.as_deref().unwrap_or("PATH");
        let value = word.value.as_ref().map(|value| {
            let text = value.to_str().map(str::to_owned);
            text.ok_or_else(|| {
                CliError::Usage(format!("{option} {} is not valid UTF-8", escaped_path(Path::new(value))))
            })
        });
        let mut value = value.transpose()?;
        let path = Path::new(value.as_deref().unwrap_or_default());
        let (mut to_verify, to_merge) = (true, true);
        match Use::of(word) {
            Use::Refuse(reason) => return Err(CliError::Usage(format!("{option} cannot be used in a job; {reason}"))),
            Use::Both => {}
            Use::Merge => to_verify = false,
            Use::Shared { is_written } => {
                let path = absolute(path);
                *self.folders.entry(path.clone()).or_default() |= is_written;
                value = Some(match subfolder.filter(|_| is_written) {
                    Some(subfolder) => format!("{path}/{subfolder}"),
                    None => path,
                });
            }
            Use::File { to_verify: is_for_verify, to_merge } => {
                value = Some(self.add_file(option, path, None, is_for_verify, to_merge)?);
                to_verify = is_for_verify;
            }
        }
        let words = word.option.iter().chain(&value);
        if to_verify {
            self.verify.extend(words.clone().cloned());
        }
        if to_merge {
            self.merge.extend(words.cloned());
        }
        Ok(())
    }
}

fn absolute(path: &Path) -> String {
    let absolute: PathBuf = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    absolute.to_string_lossy().into_owned()
}

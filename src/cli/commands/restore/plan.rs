//! Stores the steps of a restore, and which of them are done, in `plan.json` in the work directory.

use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, symlink};
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use veritar_audit::{ClusterRestore, RestoreStep, Step};
use veritar_core::{escaped_path, path_from_text};
use veritar_history::{Schema, Stored, load};
use veritar_io::{OnExisting, partial_file, publish_file, read_up_to, sync_name};

use crate::cli::args::SecretArgs;
use crate::cli::args::secrets::{RESTORE_FILES, secret_names};
use crate::cli::terminal::exit::CliError;

const FILE: &str = "plan.json";
/// The subdirectory into which the steps download archives from object stores.
const DOWNLOADS: &str = "archives";
const MAX_BYTES: u64 = 16 << 20;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Plan {
    schema: Schema,
    pub(super) started: Timestamp,
    /// The files that were verified.
    archives: Vec<VerifiedFile>,
    pub(super) steps: Vec<PlannedStep>,
    #[serde(default)]
    pub(super) handover: Option<Handover>,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct VerifiedFile {
    path: PathBuf,
    bytes: u64,
    modified: Option<Timestamp>,
}

impl VerifiedFile {
    /// Records the size and time of a file. Returns `None` if there is no such file, as for an archive in an object
    /// store.
    fn at(path: &Path) -> Option<Self> {
        let file = std::fs::metadata(path).ok()?;
        let modified = file.modified().ok().and_then(|time| Timestamp::try_from(time).ok());
        Some(Self { path: path.to_owned(), bytes: file.len(), modified })
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct PlannedStep {
    #[serde(flatten)]
    pub(super) step: RestoreStep,
    pub(super) is_read_only: bool,
    /// See [`Step::condition`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) condition: Option<String>,
    /// The placeholders in the command whose values the user must supply, each with its description.
    pub(super) placeholders: Vec<(String, String)>,
    /// The time at which the step was completed or skipped.
    pub(super) done: Option<Timestamp>,
    /// Whether the user skipped the step, because it was already done or not needed.
    pub(super) is_skipped: bool,
}

/// The restore of DTR, if it is left to a run on another node.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Handover {
    pub(super) explanation: String,
    pub(super) command: String,
}

impl Stored for Plan {}

impl Plan {
    pub(super) fn new(restore: ClusterRestore<'_>, handover: Option<Handover>) -> Self {
        let plan = |step: Step| PlannedStep {
            is_read_only: step.is_read_only,
            placeholders: step.placeholders().map(|(name, meaning)| (name.to_owned(), meaning.to_owned())).collect(),
            condition: step.condition().map(str::to_owned),
            step: step.into(),
            done: None,
            is_skipped: false,
        };
        let mut steps: Vec<PlannedStep> = restore.steps().into_iter().map(plan).collect();
        // If the first step is read-only, it verifies the archives. This run has just done that, so the step is marked
        // as done. For archives in an object store, the first step is a download, which must still run.
        if let Some(verification) = steps.first_mut().filter(|step| step.is_read_only) {
            verification.done = Some(Timestamp::now());
        }
        let archives =
            restore.archives().filter_map(|archive| VerifiedFile::at(&path_from_text(&archive.source))).collect();
        Self { schema: Schema, started: Timestamp::now(), archives, steps, handover }
    }

    /// Reads the plan of an unfinished restore. Its commands will run as this user, so the directory must not be
    /// writable by anyone else.
    pub(super) fn read(directory: &Path) -> Result<Option<Self>, CliError> {
        let path = directory.join(FILE);
        let failed =
            |reason: String| CliError::InputOutput(format!("failed to use the plan {}: {reason}", escaped_path(&path)));
        let metadata = match std::fs::symlink_metadata(directory) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            metadata => metadata.map_err(|error| failed(error.to_string()))?,
        };
        let user = rustix::process::geteuid().as_raw();
        let is_writable_by_others = metadata.mode() & 0o022 != 0;
        let is_own_directory = metadata.is_dir() && metadata.uid() == user;
        if is_writable_by_others || !is_own_directory {
            return Err(CliError::Usage(format!(
                "other users can write to {}, so its commands cannot be trusted; choose another directory with \
                 --work-dir",
                escaped_path(directory)
            )));
        }
        match read_up_to(&path, MAX_BYTES) {
            Ok(json) => load(&json).map(Some).map_err(|error| failed(error.to_string())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(failed(error.to_string())),
        }
    }

    /// Fails if an archive is no longer the file that was verified.
    pub(super) fn check_archives(&self) -> Result<(), CliError> {
        match self.archives.iter().find(|archive| VerifiedFile::at(&archive.path).as_ref() != Some(*archive)) {
            Some(changed) => Err(CliError::InputOutput(format!(
                "{} is not the file that was verified; put the original back, or delete the work directory to start \
                 again",
                escaped_path(&changed.path)
            ))),
            None => Ok(()),
        }
    }

    /// Writes the plan of a new restore. The directory must be new or empty, because it is removed at the end.
    pub(super) fn create(&self, directory: &Path) -> Result<(), CliError> {
        if std::fs::read_dir(directory).is_ok_and(|mut files| files.next().is_some()) {
            return Err(CliError::Usage(format!(
                "{} is not empty; choose another --work-dir",
                escaped_path(directory)
            )));
        }
        let created = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(directory);
        created.map_err(|error| {
            CliError::InputOutput(format!("failed to create {}: {error}; set --work-dir", escaped_path(directory)))
        })?;
        self.write(directory)
    }

    /// Replaces the file atomically, so that a crash leaves either the old or the new state.
    pub(super) fn write(&self, directory: &Path) -> Result<(), CliError> {
        let write = || {
            let path = directory.join(FILE);
            let mut file = partial_file(&path, "restore", 0o600)?;
            serde_json::to_writer_pretty(&mut file, self)?;
            publish_file(file, &path, OnExisting::Replace)?;
            sync_name(&path)
        };
        write()
            .map_err(|error| CliError::InputOutput(format!("failed to write to {}: {error}", escaped_path(directory))))
    }

    /// Returns the secret files that the remaining commands need, for each kind of secret. Each kind comes with the
    /// file name that the commands use for it.
    fn secrets<'a>(&self, typed: &'a SecretArgs) -> Result<Vec<(&'static str, &'a [PathBuf])>, CliError> {
        let options = [
            ("--passphrase-file", &typed.passphrase_file),
            ("--secret-key", &typed.secret_key),
            ("--unlock-key-file", &typed.unlock_key_file),
        ];
        let mut secrets = Vec::new();
        for ((option, paths), name) in options.into_iter().zip(RESTORE_FILES) {
            let argument = format!("{option} {name}");
            let mut commands =
                self.steps.iter().filter(|step| step.done.is_none()).filter_map(|step| step.step.command.as_ref());
            if !commands.any(|command| command.contains(&argument)) {
                continue;
            }
            if paths.is_empty() {
                return Err(CliError::Usage(format!(
                    "the restore steps need the secret in a file; give it with {option}"
                )));
            }
            secrets.push((name, paths.as_slice()));
        }
        Ok(secrets)
    }

    /// Fails if the commands need a secret that is not in a file.
    pub(super) fn check_secrets(&self, typed: &SecretArgs) -> Result<(), CliError> {
        self.secrets(typed).map(|_| ())
    }

    /// Creates symbolic links to the secret files, under the names that the commands use.
    pub(super) fn link_secrets(&self, directory: &Path, typed: &SecretArgs) -> Result<(), CliError> {
        for (name, paths) in self.secrets(typed)? {
            for (path, link) in paths.iter().zip(secret_names(name)) {
                let link = directory.join(link);
                let put = || {
                    if link.is_symlink() {
                        std::fs::remove_file(&link)?;
                    }
                    symlink(path.canonicalize()?, &link)
                };
                put().map_err(|error| {
                    CliError::InputOutput(format!("failed to link {}: {error}", escaped_path(path)))
                })?;
            }
        }
        Ok(())
    }

    /// Removes the plan, the links to the secrets and the downloaded archives, and the directory if nothing else is in
    /// it.
    pub(super) fn remove(&self, directory: &Path) {
        let _ = std::fs::remove_dir_all(directory.join(DOWNLOADS));
        for name in RESTORE_FILES {
            for link in secret_names(name).map(|name| directory.join(name)).take_while(|link| link.is_symlink()) {
                let _ = std::fs::remove_file(link);
            }
        }
        let _ = std::fs::remove_file(directory.join(FILE));
        let _ = std::fs::remove_dir(directory);
    }
}

//! The steps of a restore and which are done, in a file of the work directory.

use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, symlink};
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use veritar_audit::{BackupSet, PlannedRestoreStep, RestoreStep};
use veritar_core::escaped_path;
use veritar_io::read_up_to;
use veritar_verify::document::ArchiveRecord;

use crate::cli::args::SecretArgs;
use crate::cli::args::secrets::{RESTORE_FILES, secret_names};
use crate::cli::terminal::exit::CliError;

const FILE: &str = "plan.json";
/// Where the steps put archives from object stores.
const DOWNLOADS: &str = "archives";
const MAX_BYTES: u64 = 16 << 20;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Plan {
    schema: u32,
    pub(super) started: Timestamp,
    /// The files that were verified.
    archives: Vec<VerifiedFile>,
    pub(super) steps: Vec<PlannedStep>,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct VerifiedFile {
    path: PathBuf,
    bytes: u64,
    modified: Option<Timestamp>,
}

impl VerifiedFile {
    /// `None` if there is no such file: the archive is in a store.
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
    /// Words in the command that stand for values to ask for, each with its meaning.
    pub(super) placeholders: Vec<(String, String)>,
    /// When it ended.
    pub(super) done: Option<Timestamp>,
    /// Whether the user said that it is done.
    pub(super) is_skipped: bool,
}

impl Plan {
    pub(super) fn new(set: &BackupSet, records: &[ArchiveRecord]) -> Self {
        let plan = |step: PlannedRestoreStep| PlannedStep {
            is_read_only: step.is_read_only,
            placeholders: step.placeholders().map(|(name, meaning)| (name.to_owned(), meaning.to_owned())).collect(),
            step: step.into(),
            done: None,
            is_skipped: false,
        };
        let mut steps: Vec<PlannedStep> = set.lossy_steps(records).into_iter().map(plan).collect();
        // Archives on this machine were verified just now. Those from a store are downloaded first.
        if let Some(verification) = steps.first_mut().filter(|step| step.is_read_only) {
            verification.done = Some(Timestamp::now());
        }
        let archives = set.to_restore.iter().filter_map(|part| records.get(part.archive?));
        let archives = archives.filter_map(|archive| VerifiedFile::at(Path::new(&archive.source))).collect();
        Self { schema: 1, started: Timestamp::now(), archives, steps }
    }

    /// The plan of a restore that is not finished. Its commands will run as this user, so nobody else may have written them.
    pub(super) fn read(folder: &Path) -> Result<Option<Self>, CliError> {
        let path = folder.join(FILE);
        let failed =
            |reason: String| CliError::InputOutput(format!("failed to use the plan {}: {reason}", escaped_path(&path)));
        let state = match std::fs::symlink_metadata(folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            state => state.map_err(|error| failed(error.to_string()))?,
        };
        let own = rustix::process::geteuid().as_raw();
        if !state.is_dir() || state.uid() != own || state.mode() & 0o022 != 0 {
            return Err(CliError::Usage(format!(
                "other users can write to {}, so its commands cannot be trusted; choose another folder with --work-dir",
                escaped_path(folder)
            )));
        }
        match read_up_to(&path, MAX_BYTES) {
            Ok(json) => serde_json::from_slice(&json).map(Some).map_err(|error| failed(error.to_string())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(failed(error.to_string())),
        }
    }

    /// Fails if an archive is no longer the file that was verified.
    pub(super) fn check_archives(&self) -> Result<(), CliError> {
        match self.archives.iter().find(|archive| VerifiedFile::at(&archive.path).as_ref() != Some(*archive)) {
            Some(changed) => Err(CliError::InputOutput(format!(
                "{} is not the file that was verified; bring it back, or begin anew",
                escaped_path(&changed.path)
            ))),
            None => Ok(()),
        }
    }

    /// Writes the plan of a new restore into a new or empty folder: at the end, it is removed.
    pub(super) fn create(&self, folder: &Path) -> Result<(), CliError> {
        if std::fs::read_dir(folder).is_ok_and(|mut files| files.next().is_some()) {
            return Err(CliError::Usage(format!("{} is not empty; choose another --work-dir", escaped_path(folder))));
        }
        let created = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder);
        created.map_err(|error| {
            CliError::InputOutput(format!("failed to create {}: {error}; set --work-dir", escaped_path(folder)))
        })?;
        self.write(folder)
    }

    /// Replaces the file, so that a crash leaves the old or the new state.
    pub(super) fn write(&self, folder: &Path) -> Result<(), CliError> {
        let write = || {
            let mut file = tempfile::NamedTempFile::new_in(folder)?;
            serde_json::to_writer_pretty(&mut file, self)?;
            file.as_file().sync_all()?;
            file.persist(folder.join(FILE))?;
            io::Result::Ok(())
        };
        write().map_err(|error| CliError::InputOutput(format!("failed to write to {}: {error}", escaped_path(folder))))
    }

    /// The files with secrets that the next commands need, and their names there.
    fn secrets<'a>(&self, typed: &'a SecretArgs) -> Result<Vec<(&'static str, &'a [PathBuf])>, CliError> {
        let options = [
            ("--passphrase-file", &typed.passphrase_file),
            ("--secret-key", &typed.secret_key),
            ("--unlock-key-file", &typed.unlock_key_file),
        ];
        let mut secrets = Vec::new();
        for ((option, paths), name) in options.into_iter().zip(RESTORE_FILES) {
            let use_of_it = format!("{option} {name}");
            let mut commands =
                self.steps.iter().filter(|step| step.done.is_none()).filter_map(|step| step.step.command.as_ref());
            if !commands.any(|command| command.contains(&use_of_it)) {
                continue;
            }
            if paths.is_empty() {
                return Err(CliError::Usage(format!("the commands of the restore need a file; name it with {option}")));
            }
            secrets.push((name, paths.as_slice()));
        }
        Ok(secrets)
    }

    /// Fails if the commands need a secret that is not in a file.
    pub(super) fn check_secrets(&self, typed: &SecretArgs) -> Result<(), CliError> {
        self.secrets(typed).map(|_| ())
    }

    /// Makes the secrets known by the names that the commands use.
    pub(super) fn link_secrets(&self, folder: &Path, typed: &SecretArgs) -> Result<(), CliError> {
        for (name, paths) in self.secrets(typed)? {
            for (path, link) in paths.iter().zip(secret_names(name)) {
                let link = folder.join(link);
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

    /// Removes the plan, the links to the secrets and the downloaded archives, and the folder if nothing else is in it.
    pub(super) fn remove(&self, folder: &Path) {
        let _ = std::fs::remove_dir_all(folder.join(DOWNLOADS));
        for name in RESTORE_FILES {
            let links = secret_names(name).map(|name| folder.join(name)).take_while(|link| link.is_symlink());
            links.for_each(|link| _ = std::fs::remove_file(link));
        }
        let _ = std::fs::remove_file(folder.join(FILE));
        let _ = std::fs::remove_dir(folder);
    }
}

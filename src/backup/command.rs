//! Backs up the output of an arbitrary command, or an existing file or directory.
//!
//! ```text
//! command ──► standard output ──────┐
//!       └───► file or directory ────┴──► archive
//! ```
//! veritar does not know in advance what kind of data this is, so all rule sets apply. If the command created the file
//! or directory, veritar deletes it after reading it.

mod cleanup;
mod created;
mod database_file;
mod file_clock;
mod mounts;

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use veritar_archive::{DatabaseLimits, PackOptions, estimate_size, is_sqlite_file, pack};
use veritar_core::escaped_path;

use crate::context::BackupContext;
use crate::error::BackupError;
use crate::naming::{archive_name, hostname, sanitize};
use crate::product::{Inspection, PlannedStep, Product, ProductReport};
use crate::product_file::{self, PathState};
use crate::publish::Target;
use crate::run::Command;
use cleanup::Cleanup;

const BACKUP_ACTION: &str = "run the backup command";

/// Options for a backup that runs an arbitrary command.
#[derive(Debug, Clone)]
pub struct CommandOptions {
    /// A name for the data, such as `shop`. The archives and their series are named after it.
    pub name: String,
    /// The command, which writes the backup to standard output or to `path`. Without a command, `path` is backed up as
    /// it is.
    pub command: Option<Command>,
    /// The file or directory to back up.
    pub path: Option<PathBuf>,
    /// The suffix of the archive, such as `sql`. The default is the suffix of the file at `path`, or `tar` for a
    /// directory.
    pub suffix: Option<String>,
    /// The target of the backup, which must not be inside `path`. veritar also records `path` in the target while the
    /// command runs, so that later runs can report a `path` that a crash left behind. With `None`, there is neither a
    /// check nor a record.
    pub target: Option<Target>,
}

/// Backs up the output of a command.
#[derive(Debug)]
pub struct CommandBackup {
    options: CommandOptions,
    cleanup: Cleanup,
}

impl CommandBackup {
    /// Creates the backup with these options.
    pub fn new(options: CommandOptions) -> Self {
        Self { options, cleanup: Cleanup::default() }
    }

    /// Returns the suffix of the archive without its leading dot. It is empty if the options suggest none.
    fn suffix(&self) -> String {
        let suffix = match (&self.options.suffix, &self.options.path) {
            (Some(suffix), _) => suffix.clone(),
            (None, Some(path)) => match path.extension() {
                Some(extension) if !path.is_dir() => extension.to_string_lossy().into_owned(),
                _ => String::from("tar"),
            },
            (None, None) => String::new(),
        };
        sanitize(suffix.trim_start_matches('.'))
    }

    fn read_action(path: &Path) -> String {
        format!("read {}", escaped_path(path))
    }
}

impl Product for CommandBackup {
    fn name(&self) -> &'static str {
        "command"
    }

    fn series(&self) -> String {
        command_series(&self.options.name)
    }

    fn inspect(&mut self, context: &BackupContext) -> Result<Inspection, BackupError> {
        let CommandOptions { name, command, path, target, .. } = &self.options;
        if let Some(command) = command
            && !command.is_installed()
        {
            return Err(BackupError::Refused(format!(
                "`{}` does not start: there is no such program; check its name, and PATH",
                command.describe()
            )));
        }

        let mut inspection = Inspection {
            name: archive_name(&[name, &hostname()], context),
            family: command_series(name),
            suffix: Some(self.suffix()),
            ..Inspection::default()
        };
        if let Some(target) = target {
            self.cleanup = Cleanup::read(target, name)?;
            inspection.warnings = self.cleanup.warnings();
        }
        if let Some(path) = path {
            inspection.facts.push(("path", escaped_path(path).to_string()));
            product_file::check_target(target.as_ref().and_then(Target::directory), path)?;
        }

        if let (Some(path), None) = (path, command) {
            let size = if path.is_dir() {
                estimate_size(path, &pack_options(context))
            } else {
                path.metadata().map(|metadata| metadata.len())
            };
            inspection.expected_bytes = Some(size.map_err(|error| {
                BackupError::Refused(format!("failed to read {}: {error}; check --path", escaped_path(path)))
            })?);
        }
        Ok(inspection)
    }

    fn plan(&self) -> Vec<PlannedStep> {
        let CommandOptions { command, path, .. } = &self.options;
        let mut steps = Vec::new();
        if let Some(command) = command {
            steps.push(PlannedStep::command(BACKUP_ACTION, command));
        }
        if let Some(path) = path {
            steps.push(PlannedStep::internal(Self::read_action(path)));
        }
        steps
    }

    fn write_archive(&mut self, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
        let CommandOptions { command, path, .. } = &self.options;
        // Only a path that the command writes may be deleted. Without a command, `path` is the user's own data.
        let written_by_command = if command.is_some() { path.as_deref() } else { None };
        // This deletes nothing. It only notes whether the path is absent before the command starts.
        let pending_removal = self.cleanup.begin(written_by_command, context)?;

        let written = match (command, path) {
            (Some(command), None) => context.stream(BACKUP_ACTION, command, out).map(|_| ProductReport::default()),
            (Some(command), Some(path)) => run_and_copy(command, path, context, out),
            (None, Some(path)) => copy(path, context, out),
            (None, None) => Err(BackupError::not_inspected()),
        };

        // This deletes the path if the command provably created it, even after a failure. If its files may be the only
        // copy of their data, the deletion is postponed to `clean_up`, which requires a published archive.
        if let Some(pending_removal) = pending_removal {
            self.cleanup.finish(pending_removal, context);
        }
        written
    }

    fn clean_up(&mut self, context: &BackupContext, is_published: bool) -> ProductReport {
        let warning = self.cleanup.finish_postponed(is_published, context);
        ProductReport { warnings: warning.into_iter().collect(), ..ProductReport::default() }
    }
}

/// Returns the series name for a [`CommandBackup`] on this host. For the name `shop`, it is `command/HOST/shop`.
pub fn command_series(name: &str) -> String {
    format!("command/{}/{name}", hostname())
}

fn pack_options(context: &BackupContext) -> PackOptions<'_> {
    PackOptions {
        wait_for_writers: true,
        databases: Some(DatabaseLimits::default()),
        stop: Some(&context.stop),
        ..PackOptions::default()
    }
}

/// Runs a command that writes to `path`, and copies what it wrote.
fn run_and_copy(
    command: &Command,
    path: &Path,
    context: &BackupContext,
    out: &mut dyn Write,
) -> Result<ProductReport, BackupError> {
    let before = PathState::at(path);
    let command = command.clone().writing_to(path);
    context.stream(BACKUP_ACTION, &command, &mut io::sink())?;

    if PathState::at(path) == before {
        return Err(BackupError::Refused(format!(
            "`{}` succeeded, but wrote nothing to {}; check the path in both",
            command.describe(),
            escaped_path(path)
        )));
    }
    copy(path, context, out)
}

/// Writes `path` to `out`. A file is copied, and a directory is packed as a tar.
fn copy(path: &Path, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
    context.notify(&CommandBackup::read_action(path));
    let mut report = ProductReport::default();
    if path.is_dir() {
        report.add_packed(&pack(path, &pack_options(context), out)?);
    } else {
        let file = product_file::open(path)?;
        let file = file.ok_or_else(|| BackupError::Refused(format!("{} does not exist", escaped_path(path))))?;
        // A read error is reported when the file is copied.
        if is_sqlite_file(&file).unwrap_or(false) {
            return database_file::copy(path, context, out);
        }
        product_file::copy(path, &file, context, out)?;
    }
    Ok(report)
}

//! Backs up the output of an arbitrary command, or an existing file or directory.
//!
//! ```text
//! command ──► standard output ──────┐
//!       └───► file or directory ────┴──► archive
//! ```
//! veritar does not know in advance what kind of data this is, so all rule sets apply. If the command created the file
//! or directory, veritar deletes it once an archive has all of it. After a failure, that is the failed archive.

mod cleanup;
mod created;
mod database_file;
mod file_clock;
mod mounts;

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use veritar_archive::{
    ContentKind, ContentOrigin, FileName, HEAD_BYTES, SingleFile, Treatment, classify, is_sqlite_file, treatment,
};
use veritar_core::known::{Producer, recorded};
use veritar_core::{escaped_path, to_u64};
use veritar_io::process::{Command, PathState};

use crate::context::BackupContext;
use crate::error::BackupError;
use crate::files::{FileSelection, Tree, absolute};
use crate::level::CommandLine;
use crate::naming::{command_series, named_archive_name, sanitize};
use crate::product::{Inspection, PlannedStep, Product, ProductReport};
use crate::product_file;
use crate::publish::Target;
use cleanup::{Cleanup, PathCopy, PendingRemoval};

const BACKUP_ACTION: &str = "run the backup command";

/// An empty name usually comes from an unset variable. It is accepted, because existing series may have it.
const EMPTY_NAME: &str = "--name is empty, so all unnamed backups of this host form one series; set a name";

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
    selection: FileSelection,
    cleanup: Cleanup,
    /// This is set between [`Product::create_data`] and [`Product::write_archive`].
    prepared: Option<PreparedPath>,
}

/// The state of [`CommandOptions::path`] before it is read.
#[derive(Debug)]
struct PreparedPath {
    /// The result of the command that writes the path. It is `Ok` if there is no such command.
    result: Result<(), BackupError>,
    /// This is set if the path did not exist before the command.
    pending_removal: Option<PendingRemoval>,
}

impl CommandBackup {
    /// Creates the backup with these options.
    pub fn new(mut options: CommandOptions) -> Self {
        // Database clients take the character set of their output from the locale.
        if let Some(command) = &mut options.command {
            command.keeps_locale = true;
        }
        Self { options, selection: FileSelection::default(), cleanup: Cleanup::default(), prepared: None }
    }

    /// Leaves files out, if the path is a directory.
    #[must_use]
    pub fn selecting(self, selection: FileSelection) -> Self {
        Self { selection, ..self }
    }

    /// Whether `path` is a file that is no backup by itself, and so is packed into a tar. What a command has written is
    /// meant to be a backup.
    fn is_ordinary_file(&self, path: &Path) -> bool {
        if self.options.command.is_some() || self.options.suffix.is_some() || !path.is_file() {
            return false;
        }
        let name = FileName::new(path.as_os_str().as_encoded_bytes());
        let kind =
            classify(name, &veritar_io::read_up_to(path, to_u64(HEAD_BYTES)).unwrap_or_default(), ContentOrigin::Named);
        let is_ordinary = matches!(
            kind,
            ContentKind::Ordinary | ContentKind::ShortText | ContentKind::Unknown | ContentKind::Unsupported
        );
        let is_skipped = is_ordinary && treatment(kind, name.promise(), ContentOrigin::Found) == Treatment::Skip;
        (is_skipped || kind == ContentKind::File(SingleFile::Export)) && !name.promise().is_backup()
    }

    fn copy(&self, path: &Path, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
        context.notify(&Self::read_action(path));
        if path.is_dir() || self.is_ordinary_file(path) {
            let target = self.options.target.as_ref().and_then(Target::directory);
            return Tree { roots: &root_of(path), selection: &self.selection, target }.pack(context, out);
        }
        let file = product_file::open(path)?;
        let file = file.ok_or_else(|| BackupError::Refused(format!("{} does not exist", escaped_path(path))))?;
        if is_sqlite_file(&file).unwrap_or(false) {
            return database_file::copy(path, context, out);
        }
        product_file::copy(path, &file, context, out)?;
        Ok(ProductReport::default())
    }

    /// Returns the suffix of the archive without its leading dot. It is empty if the options suggest none.
    fn suffix(&self) -> String {
        let suffix = match (&self.options.suffix, &self.options.path) {
            (Some(suffix), _) => suffix.clone(),
            (None, Some(path)) if self.is_ordinary_file(path) => "tar".to_owned(),
            (None, Some(path)) => suffix_of(path),
            (None, None) => String::new(),
        };
        sanitize(suffix.trim_start_matches('.'))
    }

    /// Runs the command if it writes to a path. A command that writes to standard output runs later, while the archive
    /// is written.
    fn prepare_path(&mut self, context: &BackupContext) -> PreparedPath {
        let CommandOptions { command, path, .. } = &self.options;
        // Only a path that the command writes may be deleted. Without a command, `path` is the user's own data.
        let written_by_command = if command.is_some() { path.as_deref() } else { None };
        // This deletes nothing. It only notes whether the path is absent before the command starts.
        let pending_removal = match self.cleanup.begin(written_by_command, context) {
            Ok(pending_removal) => pending_removal,
            Err(error) => return PreparedPath { result: Err(error), pending_removal: None },
        };

        let result = match (command, path) {
            (Some(command), Some(path)) => run_into(command, path, context),
            _ => Ok(()),
        };
        PreparedPath { result, pending_removal }
    }

    /// Packs what a command has left at its path before it failed with `error`. It may have moved files there.
    fn rescue(
        &self,
        error: BackupError,
        context: &BackupContext,
        out: &mut dyn Write,
    ) -> Result<ProductReport, BackupError> {
        let Some(path) = self.options.path.as_deref().filter(|path| product_file::exists(path)) else {
            return Err(error);
        };
        if error.is_stopped() {
            return Err(error);
        }
        match self.copy(path, context, out) {
            Ok(report) => Ok(ProductReport { failure: Some(error), ..report }),
            Err(_) => Err(error),
        }
    }

    fn remove_path(&mut self, context: &BackupContext, copy: PathCopy) -> ProductReport {
        // If the run ended after the command but before `write_archive`, the output of the command is still there.
        if let Some(PreparedPath { pending_removal: Some(pending_removal), .. }) = self.prepared.take() {
            self.cleanup.finish(pending_removal, context);
        }
        let postponed_warning = self.cleanup.finish_postponed(copy, context);
        let mut warnings = context.take_warnings();
        warnings.extend(postponed_warning.map(Into::into));
        ProductReport { warnings, ..ProductReport::default() }
    }

    fn read_action(path: &Path) -> String {
        format!("read {}", escaped_path(path))
    }
}

impl Product for CommandBackup {
    fn name(&self) -> &'static str {
        Producer::Command.as_str()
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
                "cannot run `{}`, because the program was not found; check its name and PATH",
                command.name()
            )));
        }

        let mut inspection = Inspection {
            name: named_archive_name(name, &context.now),
            family: command_series(name),
            suffix: Some(self.suffix()),
            ..Inspection::default()
        };
        if let Some(target) = target {
            self.cleanup = Cleanup::read(target, name)?;
            inspection.warnings = self.cleanup.warnings();
        }
        if name.trim().is_empty() {
            inspection.warnings.push(EMPTY_NAME.to_owned());
        }
        let mut scope = self.selection.scope();
        if let Some(command) = command {
            let words = [&command.program].into_iter().chain(&command.args);
            let line = CommandLine::of_words(words.map(|word| word.to_string_lossy().into_owned()).collect());
            line.add_exclusions_to(&mut scope);
            scope.set_command(&command.unmasked_line());
            // A word that names nothing here is meant for a shell, or for another machine.
            for operand in line.tar_operands().iter().filter(|operand| product_file::exists(operand)) {
                scope.add_path(absolute(operand).as_os_str().as_encoded_bytes());
            }
            let has_hidden_options = std::env::var_os("TAR_OPTIONS").is_some_and(|options| !options.is_empty());
            inspection.may_select_changes = path.is_some() || has_hidden_options || !line.is_plain_tar();
            inspection.incremental_mode = line.incremental_mode();
            inspection.newer_than = line.only_date();
            inspection.source = line.source_tree();
        }
        if let Some(path) = path {
            inspection.facts.push((recorded::PATH, escaped_path(path).to_string()));
            let roots = &root_of(path);
            let [(root, prefix)] = roots;
            let tree = Tree { roots, selection: &self.selection, target: target.as_ref().and_then(Target::directory) };
            tree.check_target()?;
            // The path of a command only holds its output for a moment.
            if command.is_none() {
                inspection.expected_bytes = Some(tree.estimate(context)?);
                scope.add_path(root.as_os_str().as_encoded_bytes());
                if path.is_dir() || self.is_ordinary_file(path) {
                    inspection.named_paths.push(prefix.clone());
                }
            }
        }
        inspection.scope = Some(scope);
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

    fn create_data(&mut self, context: &BackupContext) -> Option<String> {
        self.prepared = Some(self.prepare_path(context));
        Some(self.suffix())
    }

    fn write_archive(&mut self, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
        let PreparedPath { result, pending_removal } =
            self.prepared.take().unwrap_or_else(|| self.prepare_path(context));

        let written = match (result, &self.options.path, &self.options.command) {
            (Err(error), ..) if pending_removal.is_some() => self.rescue(error, context, out),
            (Err(error), ..) => Err(error),
            (Ok(()), Some(path), _) => self.copy(path, context, out),
            (Ok(()), None, Some(command)) => {
                context.stream_backup(BACKUP_ACTION, command, out).map(|_| ProductReport::default())
            }
            (Ok(()), None, None) => Err(BackupError::not_inspected()),
        };

        if let Some(pending_removal) = pending_removal {
            self.cleanup.finish(pending_removal, context);
        }
        written
    }

    fn clean_up(&mut self, context: &BackupContext, is_published: bool) -> ProductReport {
        self.remove_path(context, if is_published { PathCopy::Published } else { PathCopy::None })
    }

    fn waits_for_failed_archive(&self) -> bool {
        self.cleanup.has_postponed()
    }

    fn clean_up_after_keeping(&mut self, context: &BackupContext) -> ProductReport {
        self.remove_path(context, PathCopy::InFailedArchive)
    }
}

/// Returns `tar` for a directory, and the extension of a file, which may be empty.
///
/// If the command has yet to create the path, the result is a guess: a name without an extension is taken for a
/// directory. [`Product::create_data`] corrects a wrong guess.
fn suffix_of(path: &Path) -> String {
    let is_directory = match path.metadata() {
        Ok(metadata) => metadata.is_dir(),
        Err(_) => path.extension().is_none(),
    };
    if is_directory { "tar".to_owned() } else { path.extension().unwrap_or_default().to_string_lossy().into_owned() }
}

/// Runs a command that writes to `path`, and checks that it has written something there.
fn run_into(command: &Command, path: &Path, context: &BackupContext) -> Result<(), BackupError> {
    let before = PathState::at(path);
    let command = command.clone().writing_to(path);
    context.stream_backup(BACKUP_ACTION, &command, &mut io::sink())?;

    if PathState::at(path) == before {
        return Err(BackupError::Refused(format!(
            "`{}` succeeded, but wrote nothing to {}; check that the command and --path use the same path",
            command.name(),
            escaped_path(path)
        )));
    }
    Ok(())
}

/// The members of a directory have no prefix, and a file keeps its name.
fn root_of(path: &Path) -> [(PathBuf, Vec<u8>); 1] {
    let name = match path.file_name() {
        Some(name) if path.is_file() => name.as_encoded_bytes().to_vec(),
        _ => Vec::new(),
    };
    [(absolute(path), name)]
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use veritar_core::KnownSecrets;
    use veritar_verify::VerifyOptions;

    use super::*;
    use crate::encrypt::ArchiveEncoding;
    use crate::pipeline::{BackupOptions, OnFailure, back_up};
    use crate::publish::Retention;

    fn context() -> BackupContext {
        let now = jiff::Timestamp::new(1_631_549_510, 0).unwrap().in_tz("UTC").unwrap();
        BackupContext::new(Arc::default(), now, Arc::new(|_| {}))
    }

    /// Returns a backup of `path`. If there is a `script`, it gets the path as `$0`.
    fn backup_of(path: &Path, script: Option<&str>) -> CommandBackup {
        let command = script.map(|script| Command::new("sh").args(["-ec", script]).arg(path));
        let path = Some(path.to_owned());
        CommandBackup::new(CommandOptions { name: "shop".to_owned(), command, path, suffix: None, target: None })
    }

    fn options(target: &Path) -> BackupOptions {
        BackupOptions {
            target: target.into(),
            required_mount: None,
            level: None,
            lock_timeout: Duration::ZERO,
            name: None,
            series: None,
            plan_entry: None,
            encoding: ArchiveEncoding::default(),
            verify: VerifyOptions::default(),
            items: Default::default(),
            can_decrypt: true,
            read_back: false,
            object_lock: None,
            redundancy: None,
            retention: Retention::default(),
            on_failure: OnFailure::Keep,
        }
    }

    /// The help of `--suffix` promises the suffix of the file, or `tar` for a directory.
    #[test]
    fn the_suffix_depends_on_what_the_path_turns_out_to_be() {
        const FILE: &str = "echo rows > $0";
        const DIRECTORY: &str = "mkdir $0; echo rows > $0/table";
        for (name, script, suffix) in
            [("dump", FILE, ""), ("dump.sql", FILE, ".sql"), ("dump", DIRECTORY, ".tar"), ("dump.d", DIRECTORY, ".tar")]
        {
            for exists_before in [false, true] {
                let (source, target) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
                let path = source.path().join(name);
                if exists_before {
                    let status = std::process::Command::new("sh").args(["-ec", script]).arg(&path).status();
                    assert!(status.unwrap().success());
                }
                let mut product = backup_of(&path, if exists_before { None } else { Some(script) });
                let result = back_up(&mut product, &options(target.path()), &context(), &mut KnownSecrets::default());

                // An ordinary file that no command has written is packed.
                let suffix = if exists_before && suffix.is_empty() { ".tar" } else { suffix };
                let archive = &result.receipt.archive;
                assert!(archive.ends_with(&format!("-1631549510+0000{suffix}")), "{name}, {script}: {archive}");
                assert_eq!(result.receipt.family, command_series("shop"));
                assert_eq!(path.exists(), exists_before);

                let files = std::fs::read_dir(target.path()).unwrap();
                let mut names: Vec<String> =
                    files.map(|file| file.unwrap().file_name().into_string().unwrap()).collect();
                names.retain(|name| name != ".veritar.lock");
                assert!(names.len() == 2 && names.iter().all(|name| name.starts_with(archive)), "{names:?}");
            }
        }
    }

    #[test]
    fn only_empty_output_is_deleted_if_the_run_ends_before_it_is_read() {
        for (script, stays) in [("echo rows > $0", true), ("mkdir $0; : > $0/table", false)] {
            let source = tempfile::tempdir().unwrap();
            let path = source.path().join("dump");
            let mut product = backup_of(&path, Some(script));
            product.create_data(&context());
            assert!(path.exists());
            product.clean_up(&context(), false);
            assert_eq!(path.exists(), stays, "{script}");
        }
    }
}

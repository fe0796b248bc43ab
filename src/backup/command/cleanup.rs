//! Deletes the output of a command after the run, and reports output that earlier runs left behind.
//!
//! The path is recorded in the target before the command starts. If the run is killed, later runs find the record and
//! warn. They never delete the path, because real data may have been put there since.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use veritar_core::escaped_path;

use super::created::{AbsentPath, Content, CreatedPath, Doubt};
use crate::context::BackupContext;
use crate::error::BackupError;
use crate::publish::{PathRecord, RecordedPath, Target};

/// Tracks the output paths that this run and earlier runs intended to delete.
#[derive(Debug, Default)]
pub(super) struct Cleanup {
    /// The list of these paths that is stored in the target, or `None` if the backup has no target.
    record: Option<PathRecord>,
    /// The paths of earlier runs that still exist. Their `later_runs` already includes this run.
    leftovers: Vec<RecordedPath>,
    /// The path of this run, until it is known what has become of the archive.
    postponed: Option<(PathBuf, CreatedPath)>,
}

/// A path that did not exist before the command, and that [`Cleanup::finish`] tries to delete.
#[derive(Debug)]
pub(super) struct PendingRemoval {
    path: PathBuf,
    observed: Result<AbsentPath, Doubt>,
}

/// Where else the content of the path is at the end of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PathCopy {
    Published,
    InFailedArchive,
    None,
}

impl Cleanup {
    /// Reads the record of earlier runs, and changes nothing.
    pub(super) fn read(target: &Target, backup_name: &str) -> Result<Self, BackupError> {
        let record = PathRecord::read(target, backup_name)?;
        let remaining = record.paths().iter().filter(|recorded| !is_absent(&recorded.path));
        let leftovers = remaining
            .map(|recorded| RecordedPath { later_runs: recorded.later_runs.saturating_add(1), ..recorded.clone() })
            .collect();
        Ok(Self { record: Some(record), leftovers, postponed: None })
    }

    /// Returns a warning for each path that an earlier run left behind. `--quiet` and notifications only show warnings
    /// that are new, so the text contains a counter that makes it new in every run.
    pub(super) fn warnings(&self) -> Vec<String> {
        let Some(record) = &self.record else { return Vec::new() };
        let warning = |leftover: &RecordedPath| {
            format!(
                "{} was left behind by a run that did not finish, and may contain an unencrypted backup (reminder {}); \
                 check it and delete it, or delete {} to keep it without this warning",
                escaped_path(&leftover.path),
                leftover.later_runs,
                escaped_path(&record.location())
            )
        };
        self.leftovers.iter().map(warning).collect()
    }

    /// Updates the record before the command starts. `output` is the path that the command writes, if any. It is
    /// scheduled for deletion only if it does not exist yet.
    pub(super) fn begin(
        &mut self,
        output: Option<&Path>,
        context: &BackupContext,
    ) -> Result<Option<PendingRemoval>, BackupError> {
        let Some(output) = output.filter(|output| is_absent(output)) else {
            self.record_only_leftovers(context);
            return Ok(None);
        };

        let absolute = std::path::absolute(output).map_err(|error| {
            BackupError::Refused(format!("failed to resolve {}: {error}; check --path", escaped_path(output)))
        })?;
        // Collecting the components turns `out/` into `out`. If `out` becomes a symbolic link, the system would follow
        // it because of the slash, and the checks would look at its target.
        let path: PathBuf = absolute.components().collect();
        self.write_record(Some(&path))?;
        Ok(Some(PendingRemoval { observed: AbsentPath::observe(&path), path }))
    }

    /// Leaves the path to [`Self::finish_postponed`] if the command created it, and warns if that cannot be proved.
    pub(super) fn finish(&mut self, pending: PendingRemoval, context: &BackupContext) {
        let PendingRemoval { path, observed } = pending;
        if is_absent(&path) {
            return self.record_only_leftovers(context);
        }

        match observed.and_then(AbsentPath::prove_created) {
            Ok(created) => self.postponed = Some((path, created)),
            Err(doubt) => {
                context.add_warning(format!(
                    "{} was not deleted, because veritar cannot prove that the command created it: {doubt}; \
                     if it is only a copy, delete it yourself",
                    escaped_path(&path)
                ));
                self.record_only_leftovers(context);
            }
        }
    }

    pub(super) fn has_postponed(&self) -> bool {
        self.postponed.is_some()
    }

    /// Deletes the path whose removal was postponed. If that might lose data, the path is kept and a warning is
    /// returned.
    pub(super) fn finish_postponed(&mut self, copy: PathCopy, context: &BackupContext) -> Option<String> {
        let (path, created) = self.postponed.take()?;
        let is_dispensable = match (copy, created.content()) {
            (PathCopy::Published, _) | (_, Content::Empty) | (PathCopy::InFailedArchive, Content::New) => true,
            (PathCopy::InFailedArchive, Content::MayBeOlder) | (PathCopy::None, _) => false,
        };
        if is_dispensable {
            self.remove(&path, created, context);
            return None;
        }
        // The path stays in the record, so that later runs report it.
        Some(format!(
            "{} was not deleted, because the backup failed and its files may have been moved there; if it is only a \
             copy, delete it yourself",
            escaped_path(&path)
        ))
    }

    fn remove(&mut self, path: &Path, created: CreatedPath, context: &BackupContext) {
        match created.remove() {
            Ok(()) => self.record_only_leftovers(context),
            // The path stays in the record, so that later runs report it.
            Err(error) => context.add_error(BackupError::Refused(format!(
                "failed to remove {}: {error}; it contains the data of the backup, so remove it manually",
                escaped_path(path)
            ))),
        }
    }

    /// Rewrites the record with the paths of earlier runs only, which removes the path of this run. A failure is only a
    /// warning, because the worst effect of an outdated record is a needless reminder.
    fn record_only_leftovers(&mut self, context: &BackupContext) {
        if let Err(error) = self.write_record(None) {
            context.add_warning(error.to_string());
        }
    }

    fn write_record(&mut self, pending: Option<&Path>) -> Result<(), BackupError> {
        let Some(record) = &mut self.record else { return Ok(()) };
        let mut paths = self.leftovers.clone();
        paths.extend(pending.map(|path| RecordedPath { path: path.to_owned(), later_runs: 0 }));
        Ok(record.replace(paths)?)
    }
}

/// Returns whether the path is known not to exist. A path that cannot be examined may exist.
fn is_absent(path: &Path) -> bool {
    path.symlink_metadata().is_err_and(|error| matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory))
}

//! Backs up files and directories as one tar.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io::Write;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Component, Path, PathBuf};

use veritar_archive::{
    DatabaseLimits, PackOptions, PathSelector, SQLITE_SIDECARS, SkipReason, estimate_size, is_sqlite_file, pack_all,
};
use veritar_core::known::{Producer, recorded};
use veritar_core::{escaped_path, escaped_short, normalized};
use veritar_history::document::{RunCode, RunFinding, Scope};
use veritar_verify::NamePattern;

use crate::context::BackupContext;
use crate::error::BackupError;
use crate::naming::{command_series, dated_archive_name};
use crate::product::{Consistency, Inspection, PlannedStep, Product, ProductReport};
use crate::product_file::{self, check_target, id_at};
use crate::publish::Target;

/// Says which files are left out.
#[derive(Debug, Default)]
pub struct FileSelection {
    /// The patterns of `--exclude`.
    pub exclusions: Vec<Exclusion>,
    /// Whether other file systems are left out.
    pub one_file_system: bool,
}

/// A pattern for an absolute path if it begins with a slash. Otherwise, it is for names, for paths in the archive, and
/// for paths below a root.
#[derive(Debug)]
pub struct Exclusion {
    /// The pattern as the user typed it.
    pub typed: Vec<u8>,
    /// The compiled pattern.
    pub pattern: NamePattern,
}

impl FileSelection {
    /// Returns a scope that has these exclusions, and no paths yet.
    pub(crate) fn scope(&self) -> Scope {
        let mut scope = Scope::default();
        for exclusion in &self.exclusions {
            scope.add_exclusion(&exclusion.typed);
        }
        if self.one_file_system {
            scope.set_one_file_system();
        }
        scope
    }
}

/// The files to pack. Each root is an absolute path, and its path in the archive.
#[derive(Debug)]
pub(crate) struct Tree<'a> {
    pub(crate) roots: &'a [(PathBuf, Vec<u8>)],
    pub(crate) selection: &'a FileSelection,
    /// The directory that receives the archive.
    pub(crate) target: Option<&'a Path>,
}

impl PathSelector for Tree<'_> {
    fn selects(&self, member: &[u8]) -> bool {
        self.selection.exclusions.iter().any(|exclusion| self.is_excluded_by(exclusion, member))
    }
}

impl Tree<'_> {
    fn is_excluded_by(&self, exclusion: &Exclusion, member: &[u8]) -> bool {
        let member = normalized(member);
        let is_absolute = exclusion.typed.starts_with(b"/");
        if !is_absolute && exclusion.pattern.matches(&member) {
            return true;
        }
        self.roots.iter().any(|(root, prefix)| {
            let below =
                member.strip_prefix(prefix.as_slice()).filter(|below| prefix.is_empty() || below.starts_with(b"/"));
            let Some(below) = below else { return false };
            let root = if is_absolute { root.as_os_str().as_encoded_bytes() } else { b"" };
            exclusion.pattern.matches(&normalized(&[root, below].join(&b'/')))
        })
    }

    /// Names the patterns that have left nothing out.
    fn report_unused_exclusions(&self, excluded: &[&[u8]], report: &mut ProductReport) {
        let mut unused = Vec::new();
        for exclusion in &self.selection.exclusions {
            if excluded.iter().any(|path| self.is_excluded_by(exclusion, path)) {
                continue;
            }
            let pattern = escaped_short(&exclusion.typed);
            if exclusion.typed.contains(&b',') && !exclusion.typed.contains(&b'{') {
                let message = format!(
                    "--exclude {pattern} matched nothing, because a comma does not separate patterns; repeat the option \
                     for each pattern"
                );
                report.warnings.push(RunFinding::new(RunCode::Advice, pattern.clone(), message));
            }
            unused.push(pattern);
        }
        report.facts.extend((!unused.is_empty()).then(|| ("unmatched", unused.join(" "))));
    }

    fn options<'o>(&'o self, context: &'o BackupContext) -> PackOptions<'o> {
        PackOptions {
            wait_for_writers: true,
            databases: Some(DatabaseLimits::default()),
            stop: Some(&context.stop),
            // `check_target` cannot see a target that a bind mount shows somewhere below a root.
            exclude: self.target.and_then(id_at).into_iter().collect(),
            exclude_paths: Some(self),
            one_file_system: self.selection.one_file_system,
            ..PackOptions::default()
        }
    }

    /// Fails if the archives would be packed into the next one.
    pub(crate) fn check_target(&self) -> Result<(), BackupError> {
        let target = self.target;
        for (root, prefix) in self.roots {
            let Err(error) = check_target(target, root) else { continue };
            let Some((target, root)) =
                target.and_then(|target| target.canonicalize().ok()).zip(root.canonicalize().ok())
            else {
                return Err(error);
            };
            let device = |path: &Path| path.metadata().map(|metadata| metadata.dev()).ok();
            let mut steps = target
                .strip_prefix(&root)
                .into_iter()
                .flat_map(Path::ancestors)
                .filter(|step| !step.as_os_str().is_empty());
            let is_excluded =
                steps.any(|step| self.selects(&[prefix, step.as_os_str().as_encoded_bytes()].join(&b'/')));
            if !(is_excluded || self.selection.one_file_system && device(&target) != device(&root)) {
                return Err(error);
            }
        }
        Ok(())
    }

    pub(crate) fn estimate(&self, context: &BackupContext) -> Result<u64, BackupError> {
        let size = |(root, prefix): &(PathBuf, Vec<u8>)| {
            let options = PackOptions { prefix: prefix.clone(), ..self.options(context) };
            let size = if root.is_dir() {
                estimate_size(root, &options)
            } else {
                root.metadata().map(|metadata| metadata.len())
            };
            size.map_err(|error| {
                if error.kind() == std::io::ErrorKind::Interrupted {
                    return BackupError::Stopped;
                }
                BackupError::Refused(format!("failed to read {}: {error}; check the path", escaped_path(root)))
            })
        };
        self.roots.iter().map(size).sum()
    }

    pub(crate) fn pack(&self, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
        let mut summary = pack_all(self.roots, &self.options(context), out)?;
        let excluded: Vec<_> = summary.skipped.extract_if(.., |file| file.reason == SkipReason::Excluded).collect();
        let mut report = ProductReport::default();
        for target in excluded.iter().filter(|file| !self.selects(&file.path)) {
            let path = escaped_short(&target.path);
            let message = format!(
                "{path} was left out, because it is the target directory under another path; exclude it, or choose a \
                 target on another disk"
            );
            report.warnings.push(RunFinding::new(RunCode::FileSkipped, path, message));
        }
        report.add_packed(&summary, Consistency::Unchanged);
        report.facts.extend((!excluded.is_empty()).then(|| ("excluded", excluded.len().to_string())));
        let paths: Vec<&[u8]> = excluded.iter().map(|file| file.path.as_slice()).collect();
        self.report_unused_exclusions(&paths, &mut report);
        Ok(report)
    }
}

/// Symbolic links are only resolved before `..`, because the target of one like `current` changes with each release.
pub(crate) fn absolute(path: &Path) -> PathBuf {
    let goes_up = path.components().any(|part| part == Component::ParentDir);
    let absolute = if goes_up { path.canonicalize() } else { std::path::absolute(path) };
    absolute.unwrap_or_else(|_| path.to_owned()).components().collect()
}

/// Returns the roots that are sidecar files of another root. They come and go, and are packed with their database.
fn database_sidecars(roots: &[(PathBuf, Vec<u8>)]) -> BTreeSet<PathBuf> {
    let paths: BTreeSet<&[u8]> = roots.iter().map(|(path, _)| path.as_os_str().as_encoded_bytes()).collect();
    let is_database = |path: &[u8]| {
        let path = Path::new(OsStr::from_bytes(path));
        let Ok(Some(file)) = product_file::open(&path.canonicalize().unwrap_or_default()) else { return false };
        // A second name of a file is packed as a hard link, without any sidecar files.
        file.metadata().is_ok_and(|metadata| metadata.nlink() == 1) && is_sqlite_file(&file).unwrap_or(false)
    };
    let is_sidecar = |path: &&PathBuf| {
        let path = path.as_os_str().as_encoded_bytes();
        let mut databases = SQLITE_SIDECARS.iter().filter_map(|suffix| path.strip_suffix(suffix.as_bytes()));
        databases.any(|database| paths.contains(database) && is_database(database))
    };
    roots.iter().map(|(path, _)| path).filter(is_sidecar).cloned().collect()
}

/// A backup of files and directories.
#[derive(Debug)]
pub struct FilesBackup {
    roots: Vec<(PathBuf, Vec<u8>)>,
    selection: FileSelection,
    name: String,
    series: String,
    is_named_after_paths: bool,
    target: Target,
}

impl FilesBackup {
    /// Without a `name`, the archives are named after the first path, and the series after all paths. Otherwise,
    /// retention would take the backups of `/a/data` and `/b/data` for one series.
    pub fn new(paths: &[PathBuf], name: Option<&str>, selection: FileSelection, target: Target) -> Self {
        // As in tar, the members keep their paths as typed. A mixture with absolute paths could collide.
        let is_relative = paths
            .iter()
            .flat_map(|path| path.components())
            .all(|part| matches!(part, Component::Normal(_) | Component::CurDir));
        let root = |typed: &PathBuf| {
            let path = absolute(typed);
            let prefix =
                normalized(if is_relative { typed } else { &path }.as_os_str().as_encoded_bytes()).into_owned();
            (path, prefix)
        };
        let mut roots: Vec<_> = paths.iter().map(root).collect();
        let first =
            roots.first().and_then(|(path, _)| path.file_name()).map_or("root".into(), |name| name.to_string_lossy());
        let first = first.trim_start_matches(['.', '-']).replace('.', "_");
        roots.sort();
        roots.dedup();
        let all: Vec<String> = roots.iter().map(|(path, _)| escaped_path(path).to_string()).collect();
        let name = name.filter(|name| !name.trim().is_empty());
        Self {
            series: command_series(name.unwrap_or(&all.join(","))),
            is_named_after_paths: name.is_none(),
            name: name.map_or(first, str::to_owned),
            roots,
            selection,
            target,
        }
    }

    fn tree(&self) -> Tree<'_> {
        Tree { roots: &self.roots, selection: &self.selection, target: self.target.directory() }
    }

    /// Fails if a path would be packed twice. With `one_file_system`, a mount point below another path is not.
    fn check_overlap(&self) -> Result<(), BackupError> {
        let device = |path: &Path| path.metadata().map(|metadata| metadata.dev()).ok();
        for (inner, _) in &self.roots {
            let contains = |outer: &Path| {
                outer != inner
                    && inner.starts_with(outer)
                    && (!self.selection.one_file_system || device(outer) == device(inner))
            };
            if let Some((outer, _)) = self.roots.iter().find(|(outer, _)| contains(outer)) {
                return Err(BackupError::Usage(format!(
                    "{} is inside {}; leave it out or, if a symbolic link leads to it, give its real path",
                    escaped_path(inner),
                    escaped_path(outer)
                )));
            }
        }
        Ok(())
    }
}

impl Product for FilesBackup {
    /// A backup of files has the receipt of a command, so a job can change between the two within its series.
    fn name(&self) -> &'static str {
        Producer::Command.as_str()
    }

    fn series(&self) -> String {
        self.series.clone()
    }

    fn inspect(&mut self, context: &BackupContext) -> Result<Inspection, BackupError> {
        self.check_overlap()?;
        // Beside a large path, the loss of a small one would go unnoticed, and retention would delete its last copy.
        let is_empty = |path: &Path| path.read_dir().is_ok_and(|mut entries| entries.next().is_none());
        if let Some((path, _)) = self.roots.iter().find(|(path, _)| self.roots.len() > 1 && is_empty(path)) {
            return Err(BackupError::Refused(format!(
                "{} is empty; check that its disk is mounted, or leave it out",
                escaped_path(path)
            )));
        }
        self.tree().check_target()?;
        let sidecars = database_sidecars(&self.roots);
        self.roots.retain(|(path, _)| !sidecars.contains(path));

        let mut scope = self.selection.scope();
        for (path, _) in &self.roots {
            scope.add_path(path.as_os_str().as_encoded_bytes());
        }
        let paths: Vec<String> = self.roots.iter().map(|(path, _)| escaped_path(path).to_string()).collect();
        Ok(Inspection {
            name: dated_archive_name(&self.name, &context.now),
            family: self.series(),
            is_named_after_paths: self.is_named_after_paths,
            suffix: Some("tar".to_owned()),
            facts: vec![(recorded::PATH, paths.join(", "))],
            expected_bytes: Some(self.tree().estimate(context)?),
            scope: Some(scope),
            named_paths: self.roots.iter().map(|(_, prefix)| prefix.clone()).collect(),
            ..Inspection::default()
        })
    }

    fn plan(&self) -> Vec<PlannedStep> {
        self.roots.iter().map(|(path, _)| PlannedStep::internal(format!("read {}", escaped_path(path)))).collect()
    }

    fn write_archive(&mut self, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
        self.tree().pack(context, out)
    }
}

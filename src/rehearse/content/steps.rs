//! Runs the commands of the restore steps in a work directory.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use veritar_core::code::Severity;
use veritar_core::path_text;
use veritar_io::ArchivePath;
use veritar_steps::{Command, Extraction, Reading, SQLITE_LOGS, Source as ExtractionSource, Step};
use veritar_verify::{Archive, ExtractOptions, SeverityOverrides, VerifyOptions, verify};

use super::extraction::extract_watched;
use super::{FILE, Place, Restorer};
use crate::postgres::{Dump, TABLE_OF_CONTENTS};
use crate::script::ScriptFormat;
use crate::source::{Source, WithoutPrompts, is_regular_file, open_member};
use crate::{Failure, VerifiedArchive, check_unchanged, input_output, not_possible, sqlite};

/// The directory in which the steps run, and what they have done there.
pub(super) struct Workplace<'a> {
    /// A canonical path.
    root: PathBuf,
    /// The directory below `root` that receives the backup.
    tree: String,
    /// The full backup and its increments.
    backups: &'a [VerifiedArchive<'a>],
    /// The packed members by the directories into which they were unpacked.
    unpacked: BTreeMap<PathBuf, PathBuf>,
    /// The members that a command has tried to restore.
    pub(super) covered: BTreeSet<PathBuf>,
}

impl<'a> Workplace<'a> {
    pub(super) fn create(root: &Path, tree: String, backups: &'a [VerifiedArchive<'a>]) -> Result<Self, Failure> {
        let root = std::fs::create_dir(root).and_then(|()| root.canonicalize()).map_err(input_output)?;
        Ok(Self { root, tree, backups, unpacked: BTreeMap::new(), covered: BTreeSet::new() })
    }

    pub(super) fn tree(&self) -> PathBuf {
        self.root.join(&self.tree)
    }

    /// Returns the member that the file at `path` is, or was unpacked from.
    fn member_at(&self, path: &Path) -> PathBuf {
        let mut parts = path.iter();
        let unpacked = parts.next().and_then(|directory| self.unpacked.get(Path::new(directory)));
        unpacked.cloned().unwrap_or_else(|| parts.collect())
    }

    fn place_of(&self, member: &Path) -> Place {
        match self.backups {
            [only] if only.outcome.packaging().is_single_file() => Place::default(),
            _ => Place::default().of_member(member.as_os_str().as_encoded_bytes()),
        }
    }

    /// Returns the path of an extracted file or directory. A later member may have replaced it with a link.
    fn input(&self, path: &Path) -> Result<PathBuf, Failure> {
        let path = self.root.join(path);
        if path.canonicalize().is_ok_and(|real| real == path) && (path.is_dir() || path.is_file()) {
            return Ok(path);
        }
        Err(not_possible("the extracted files lack this dump; `veritar list` shows what has replaced it"))
    }
}

/// Returns the extracted file that a command reads, if any.
fn input_of(command: &Command) -> Option<&Path> {
    match command {
        Command::Extract(Extraction { source: ExtractionSource::Extracted(path), .. })
        | Command::LoadDump { dump: path, .. }
        | Command::LoadSqlite { dump: path, .. }
        | Command::CheckSqlite(path)
        | Command::RestoreEtcd { snapshot: path, .. }
        | Command::RestoreRedis { snapshot: path, .. } => Some(path),
        Command::Extract(_)
        | Command::Shell(_)
        | Command::OnlyIf(_)
        | Command::EndUnlessPresent(_)
        | Command::CreateDirectory(_)
        | Command::CopyDirectory { .. }
        | Command::Verify { .. }
        | Command::ExpectDownload { .. }
        | Command::CopyDownload { .. }
        | Command::CopySqliteLogs { .. } => None,
    }
}

impl Restorer<'_, '_> {
    /// Runs a step. If a command fails for one member, those for the other members still run.
    pub(super) fn run_step(&mut self, step: &Step, work: &mut Workplace<'_>) -> Result<(), Failure> {
        let mut failed_member = None;
        for command in &step.commands {
            if matches!(command, Command::EndUnlessPresent(path) if !work.root.join(path).exists()) {
                break;
            }
            let Some(member) = input_of(command).map(|path| work.member_at(path)) else {
                self.run(command, &Place::default(), work)?;
                continue;
            };
            let place = work.place_of(&member);
            let is_skipped = place.member.is_some()
                && !self.context.options.checked_content.matches(member.as_os_str().as_encoded_bytes());
            if is_skipped || failed_member.as_ref() == Some(&member) {
                continue;
            }

            work.covered.extend([member.clone(), member.join(TABLE_OF_CONTENTS)]);
            let earlier_errors = self.rehearsal.error_count();
            self.try_member(&place, |restorer| restorer.run(command, &place, work))?;
            if self.rehearsal.error_count() > earlier_errors {
                failed_member = Some(member);
            }
        }
        Ok(())
    }

    fn run(&mut self, command: &Command, place: &Place, work: &mut Workplace<'_>) -> Result<(), Failure> {
        match command {
            Command::Shell(_) | Command::OnlyIf(_) => Err(not_possible("a step has commands for a cluster")),
            Command::EndUnlessPresent(_) => Ok(()),
            Command::CreateDirectory(path) => std::fs::create_dir(work.root.join(path)).map_err(input_output),
            Command::Extract(Extraction { source: ExtractionSource::Backups(names), target, reading, .. }) => {
                self.extract_backups(names, target, reading, work)
            }
            Command::Extract(Extraction { source: ExtractionSource::Extracted(path), target, reading, .. }) => {
                work.unpacked.insert(target.into(), work.member_at(path));
                self.unpack_member(&work.input(path)?, &work.root.join(target), reading)
            }
            // A directory is opened as a tar of its files.
            Command::CopyDirectory { backup, target } => {
                self.extract_backups(std::slice::from_ref(backup), target, &Reading::default(), work)
            }
            // The only directories that are rehearsed are dumps, and loading one verifies it.
            Command::Verify { .. } => Ok(()),
            Command::CopySqliteLogs { backup, target } => {
                copy_sqlite_logs(backup, &work.root.join(target)).map_err(input_output)
            }
            Command::ExpectDownload { url, file } => download(url, &work.root.join(file)).map_err(input_output),
            Command::CopyDownload { file, target } => {
                std::fs::rename(work.root.join(file), work.root.join(target)).map_err(input_output)
            }
            Command::LoadDump { dump, database, reading, .. } => {
                self.load_dump(&work.input(dump)?, database.as_deref(), reading, place)
            }
            Command::LoadSqlite { dump, .. } => {
                let source = Source::Member(work.input(dump)?);
                self.note_unknown_writer(&source, place)?;
                sqlite::rehearse_dump(&source, place.member.as_deref(), self.scratch, self.context, self.rehearsal)
            }
            Command::CheckSqlite(path) => self.check_sqlite(&Source::Member(work.input(path)?), place),
            Command::RestoreEtcd { .. } => self.skip_snapshot(super::LOADING_ETCD, place),
            Command::RestoreRedis { .. } => self.skip_snapshot(super::LOADING_REDIS, place),
        }
    }

    fn extract_backups(
        &mut self,
        names: &[PathBuf],
        target: &str,
        reading: &Reading,
        work: &Workplace<'_>,
    ) -> Result<(), Failure> {
        let is_named = |source: &str| names.iter().any(|name| path_text(name) == source);
        let chain: Vec<_> = work.backups.iter().filter(|backup| is_named(&backup.outcome.source)).collect();
        let Some((full, increments)) = chain.split_first() else { return Ok(()) };
        let mut options = self.extract_options(reading);
        options.increments = increments.iter().map(|increment| increment.path.clone()).collect();

        let (target, context) = (work.root.join(target), &mut *self.context);
        let extraction =
            extract_watched(full.open(), &target, options, context.secrets, context.options, self.rehearsal)?;
        // The increments are read from the newest to the oldest.
        for (verified, read) in chain.iter().rev().zip(extraction.outcomes()) {
            check_unchanged(**verified, read.digests)?;
        }
        if let Some(members) = extraction.extracted
            && !full.outcome.packaging().is_single_file()
        {
            let files = members.entries.saturating_sub(members.directories);
            self.rehearsal.count(FILE, files, files);
        }
        Ok(())
    }

    fn unpack_member(&mut self, path: &Path, target: &Path, reading: &Reading) -> Result<(), Failure> {
        let mut options = self.extract_options(reading);
        options.read = self.context.member_options();
        let secrets = &mut WithoutPrompts(self.context.secrets);
        extract_watched(path.into(), target, options, secrets, self.context.options, self.rehearsal).map(drop)
    }

    fn extract_options(&self, reading: &Reading) -> ExtractOptions {
        let mut options = ExtractOptions::default();
        options.read = self.context.read_options();
        options.severities = severities(reading);
        options
    }

    /// Like `veritar restore-script`, this verifies the dump before it derives the script.
    fn load_dump(
        &mut self,
        path: &Path,
        database: Option<&str>,
        reading: &Reading,
        place: &Place,
    ) -> Result<(), Failure> {
        let (read, severities) = (self.context.member_options(), severities(reading));
        let options = VerifyOptions { read, severities, ..self.context.options.dump_verification.clone() };
        let (archive, secrets) = (Archive::of(&ArchivePath::from(path)), &mut WithoutPrompts(self.context.secrets));
        let verification = self.rehearsal.step("read the dump", || verify(archive, &options, secrets));
        let verification = verification.map_err(|error| Failure::InputOutput(error.to_string()))?;

        let source = Source::Member(path.to_owned());
        match ScriptFormat::of(&verification, &source, self.context)? {
            ScriptFormat::PostgresDirectory => self.restore_dump(&Dump::Directory(path), database, place),
            ScriptFormat::PostgresCustom => self.restore_dump(&Dump::Custom(&source), database, place),
            ScriptFormat::PostgresSql | ScriptFormat::Mysql => self.restore_sql(&source, database, place),
        }
    }
}

fn severities(reading: &Reading) -> SeverityOverrides {
    let mut severities = SeverityOverrides::default();
    for code in &reading.accepted {
        // A code that cannot be lowered remains an error.
        let _ = severities.set(code, Severity::Warning);
    }
    severities
}

fn copy_sqlite_logs(database: &Path, directory: &Path) -> io::Result<()> {
    for log in SQLITE_LOGS.map(|suffix| PathBuf::from([database.as_os_str(), suffix.as_ref()].join("".as_ref()))) {
        if let Some(name) = log.file_name()
            && is_regular_file(&log)
        {
            io::copy(&mut open_member(&log)?, &mut File::create_new(directory.join(name))?)?;
        }
    }
    Ok(())
}

fn download(url: &str, file: &Path) -> io::Result<()> {
    io::copy(&mut ArchivePath::from_report_source(url).reader()?, &mut File::create_new(file)?).map(drop)
}

//! Rehearses a backup that is not part of a cluster, according to what it contains.
//!
//! ```text
//! backup ──► restore steps ──► extracted files ──┬─► the dumps that the steps load ──┬─► postgres, mysql, sqlite
//!                                                └─► survey ──► further dumps ───────┘
//! ```
//! The steps are those that an audit prints. They leave some dumps to the user, such as those in an inner archive or in
//! the backup of a product. A rehearsal tries these too, and extracts only them from the archive around them.

mod extraction;
mod steps;
mod survey;
mod verification;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use veritar_archive::{
    ContentKind, ContentOrigin, FileName, SingleFile, SkipAllSink, SqlEngine, SqlProgram, classify, detect_sql_dump,
};
use veritar_core::code::{self, Severity};
use veritar_core::known::product;
use veritar_core::{counted, escaped_short, parent_path, to_u64};
use veritar_history::document::{Database, DatabaseKind, is_generic_rule_set};
use veritar_steps::{DatabaseNames, SeriesRestore};
use veritar_verify::Outcome;

use super::confinement::{Scratch, Watch};
use super::extract::{ExtractError, extract_files};
use super::postgres::{self, Dump};
use super::source::Source;
use super::sqlite::{self, Integrity};
use super::{Failure, Rehearsal, RehearsalContext, VerifiedBackup, mysql, not_possible};
use steps::Workplace;
use survey::{Candidate, Survey, Wanted, is_named_like_dump};

/// The rule set that applies if no other one recognises an archive.
const NO_PRODUCT: &str = "none";

/// The kind of item under which extracted members are counted.
const FILE: &str = "file";
const INCREMENT: &str = "incremental backup";

const LOADING_ETCD: &str = "loading the etcd or bbolt database";
const LOADING_REDIS: &str = "loading the Redis snapshot";

/// The database for a dump that the steps leave out.
const FURTHER_DATABASE: Option<&str> = Some("veritar_rehearsal");

pub(super) fn rehearse(
    backup: &VerifiedBackup<'_>,
    context: &mut RehearsalContext<'_>,
    rehearsal: &mut Rehearsal,
) -> Result<(), Failure> {
    let outcome = backup.newest.outcome;
    rehearsal.findings.extend(verification::warnings(outcome));
    if !backup.earlier.is_empty() {
        rehearsal.findings.retain(|finding| *finding.code != code::TAR_INCREMENTAL);
    }

    let scratch = Scratch::create(&context.options.work_parent).map_err(|error| context.options.no_work_dir(&error))?;
    let mut restorer =
        Restorer { context, rehearsal, scratch: &scratch, listed: &outcome.databases, skipped: BTreeMap::new() };
    let restored = restorer.restore(backup);
    restorer.list_what_was_left_out(outcome);
    rehearsal.merge_steps();
    restored?;

    // The backup of a database does not pass by its extraction alone.
    let has_restored_database =
        rehearsal.restored.iter().any(|kind| ![FILE, INCREMENT].contains(&&*kind.what) && kind.restored > 0);
    let has_errors = rehearsal.findings.iter().any(|finding| finding.severity == Severity::Error);
    if has_restored_database || has_errors {
        return Ok(());
    }
    if !is_of_unknown_product(outcome) {
        let fix = "Check that the right database was dumped.";
        rehearsal.add_with_fix(&code::REHEARSE_UNCONFIRMED, "nothing was restored", Some(fix));
    } else if rehearsal.restored.iter().all(|kind| kind.restored == 0) {
        let fix = "Check that the right directory was archived. If the backup is incremental, rehearse its directory.";
        rehearsal.add_with_fix(&code::REHEARSE_UNCONFIRMED, "the archive has no files to restore", Some(fix));
    }
    Ok(())
}

pub(super) fn is_of_unknown_product(outcome: &Outcome) -> bool {
    outcome.rules.iter().all(|rules| rules.id == NO_PRODUCT)
}

/// The position of a file in the archive.
#[derive(Default)]
struct Place {
    /// The path of the member, which follows those of any outer members and `!`. It is `None` for the archive itself.
    member: Option<String>,
    /// The number of archives around the file.
    depth: u64,
}

impl Place {
    fn of_member(&self, path: &[u8]) -> Self {
        let path = escaped_short(path);
        let member = match &self.member {
            Some(outer) if path.is_empty() => Some(outer.clone()),
            Some(outer) => Some(format!("{outer}!{path}")),
            // A dump in the directory format can be the top of the archive.
            None => Some(path).filter(|path| !path.is_empty()),
        };
        Self { member, depth: self.depth + 1 }
    }
}

/// The members that were not tried for one reason.
struct Skipped {
    first: String,
    others: u64,
}

struct Restorer<'r, 'c> {
    context: &'r mut RehearsalContext<'c>,
    rehearsal: &'r mut Rehearsal,
    scratch: &'r Scratch,
    /// The members that the verification has listed as dumps and databases.
    listed: &'r [Database],
    /// The members that do not prevent a pass although they were not tried, by a description of what was left out.
    skipped: BTreeMap<&'static str, Skipped>,
}

impl Restorer<'_, '_> {
    fn restore(&mut self, backup: &VerifiedBackup<'_>) -> Result<(), Failure> {
        let (source, outcome) = (Source::Archive(backup.newest), backup.newest.outcome);
        let is_single_file = outcome.packaging().is_single_file();
        if is_single_file && backup.records.iter().all(|record| record.all_databases().is_empty()) {
            return self.restore_file(&source, b"", &Place::default());
        }

        let product = outcome.rules.iter().find(|rules| {
            !is_generic_rule_set(&rules.id) || DatabaseKind::of_rule_set(&rules.id) == Some(DatabaseKind::RedisSnapshot)
        });
        match product.filter(|_| !is_single_file) {
            None => self.follow_steps(backup),
            Some(rules) => {
                self.rehearsal.fail(unsupported_product(&rules.product));
                self.restore_databases_in(&source, &Place::default(), Wanted::Databases)
            }
        }
    }

    /// Runs the restore steps, and then tries the dumps that they leave out.
    fn follow_steps(&mut self, backup: &VerifiedBackup<'_>) -> Result<(), Failure> {
        let options = self.context.options;
        let restore = SeriesRestore { archives: &backup.records, label: "backup", options: &options.repeated };
        let steps = restore.steps(&mut DatabaseNames::default());
        let Some((extraction, loads)) = steps.split_first() else { return Ok(()) };
        let archives = [&backup.earlier[..], &[backup.newest]].concat();
        let mut work = Workplace::create(&self.scratch.new_path(), restore.directory(), &archives)?;

        self.run_step(extraction, &mut work)?;
        if let increments @ 1.. = to_u64(backup.earlier.len()) {
            self.rehearsal.count(INCREMENT, increments, increments);
        }
        let mut survey = Survey::new(&options.checked_content, options.read.limits.deferred_bytes);
        survey.add_tree(&work.tree(), &Watch::checking(options))?;
        loads.iter().try_for_each(|step| self.run_step(step, &mut work))?;
        self.restore_candidates(&survey, &work.tree(), &work.covered, &Place::default())
    }

    /// Restores the databases and dumps in an archive whose other members are not needed. The archive is read twice,
    /// because only the content of a member shows whether it is needed.
    fn restore_databases_in(&mut self, source: &Source<'_>, place: &Place, wanted: Wanted) -> Result<(), Failure> {
        let options = self.context.options;
        let mut survey = Survey::new(&options.checked_content, options.read.limits.deferred_bytes);
        let nowhere = self.scratch.new_path();
        let is_readable = source.read(self.context, |archive, read, secrets| {
            match extract_files(archive, read, secrets, &nowhere, &options.stop, |_: &[u8]| Ok(None), &mut survey) {
                Err(ExtractError::Incomplete) => Ok(false),
                surveyed => surveyed.map(|_| true),
            }
        })?;
        // The verification accepts an inner archive that it cannot read to its end, for example for lack of a key.
        if !is_readable {
            self.skip("any databases in an archive that veritar cannot read", place);
            return Ok(());
        }
        survey.narrow(wanted);
        if survey.candidates().next().is_none() && survey.is_complete() {
            return Ok(());
        }

        let directory = self.scratch.new_path();
        let select = |path: &[u8]| Ok(survey.needs(path).then(|| path.to_vec()));
        let extracted = self.rehearsal.step("extract", || {
            source.read(self.context, |archive, read, secrets| {
                extract_files(archive, read, secrets, &directory, &options.stop, select, &mut SkipAllSink)
            })
        })?;
        source.check_unchanged(extracted.archive)?;
        let restored = self.restore_candidates(&survey, &directory, &BTreeSet::new(), place);
        self.scratch.remove(&directory);
        restored
    }

    /// Restores one member. After a finding about it, the others are still tried, unless the time is up.
    fn try_member(
        &mut self,
        place: &Place,
        restore: impl FnOnce(&mut Self) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        Watch::checking(self.context.options).check()?;
        let earlier_findings = self.rehearsal.findings.len();
        match restore(self) {
            Err(Failure::Finding(code, message)) if *code != code::REHEARSE_TOO_SLOW => {
                self.rehearsal.add(code, message)
            }
            restored => restored?,
        }
        self.rehearsal.attribute_findings(earlier_findings, place.member.as_deref());
        self.rehearsal.merge_steps();
        Ok(())
    }

    /// Restores the candidates of a `survey`, which were extracted into `directory`, apart from the `covered` ones.
    fn restore_candidates(
        &mut self,
        survey: &Survey<'_>,
        directory: &Path,
        covered: &BTreeSet<PathBuf>,
        outer: &Place,
    ) -> Result<(), Failure> {
        let extracted = |path: &[u8]| directory.join(OsStr::from_bytes(path));
        for (path, candidate) in survey.candidates() {
            if covered.contains(Path::new(OsStr::from_bytes(path))) {
                continue;
            }
            if candidate == Candidate::TableOfContents {
                let (place, dump) = (outer.of_member(parent_path(path)), extracted(parent_path(path)));
                self.try_member(&place, |restorer| {
                    restorer.restore_dump(&Dump::Directory(&dump), FURTHER_DATABASE, &place)
                })?;
            } else {
                let place = outer.of_member(path);
                self.try_member(&place, |restorer| {
                    restorer.restore_file(&Source::Member(extracted(path)), path, &place)
                })?;
            }
        }
        if survey.is_complete() {
            return Ok(());
        }
        Err(not_possible("the archive has too many databases and compressed files; raise --limit deferred-bytes=N"))
    }

    /// Restores one file according to its decoded content. `path` is its path in the archive around it, if any.
    fn restore_file(&mut self, source: &Source<'_>, path: &[u8], place: &Place) -> Result<(), Failure> {
        let head = source.head(self.context)?;
        let origin = if place.member.is_some() { ContentOrigin::Member } else { ContentOrigin::Named };
        match classify(FileName::new(path).inside_layers(), &head, origin) {
            ContentKind::File(SingleFile::PostgresDump) => {
                self.restore_dump(&Dump::Custom(source), FURTHER_DATABASE, place)
            }
            ContentKind::File(SingleFile::SqlDump) => self.restore_sql(source, FURTHER_DATABASE, place),
            ContentKind::Script if self.is_export(path, &head, place) => {
                self.restore_sql(source, FURTHER_DATABASE, place)
            }
            ContentKind::File(SingleFile::Sqlite) => self.check_sqlite(source, place),
            _ if place.member.is_none() => Err(unsupported_product(&self.rehearsal.product)),
            ContentKind::File(SingleFile::EtcdSnapshot) => self.skip_snapshot(LOADING_ETCD, place),
            ContentKind::File(SingleFile::RedisSnapshot) => self.skip_snapshot(LOADING_REDIS, place),
            ContentKind::Tar | ContentKind::Cpio | ContentKind::Zip
                if place.depth > self.context.options.read.limits.nested_archives =>
            {
                self.skip("any databases in the deeply nested archive", place);
                Ok(())
            }
            ContentKind::Tar | ContentKind::Cpio | ContentKind::Zip => {
                self.restore_databases_in(source, place, Wanted::DatabasesAndArchives)
            }
            // Extracting such a member does not show that it can be restored.
            kind if kind != ContentKind::Script && is_named_like_dump(path) => Err(not_possible(
                "the member is named like a dump or database, but veritar cannot read it as one; if it is encrypted, \
                 give its passphrase or key; to rehearse only the other members, use --skip-content",
            )),
            _ => Ok(()),
        }
    }

    /// Whether SQL of an unknown writer is a dump. The verification has decided that for the outermost members.
    fn is_export(&self, path: &[u8], head: &[u8], place: &Place) -> bool {
        match place.depth {
            0 => true,
            1 => self.listed.iter().any(|database| database.member.as_bytes() == path),
            _ => SqlEngine::of_export(head).is_some(),
        }
    }

    fn note_unknown_writer(&mut self, source: &Source<'_>, place: &Place) -> Result<(), Failure> {
        if detect_sql_dump(&source.head(self.context)?).is_some_and(|start| start.program == SqlProgram::Unknown) {
            self.skip("checking that a dump without an end marker is complete", place);
        }
        Ok(())
    }

    fn restore_sql(&mut self, source: &Source<'_>, database: Option<&str>, place: &Place) -> Result<(), Failure> {
        self.note_unknown_writer(source, place)?;
        let member = place.member.as_deref();
        match SqlEngine::of_sql(&source.head(self.context)?) {
            Some(SqlEngine::Postgres) => self.restore_dump(&Dump::Plain(source), database, place),
            Some(SqlEngine::Mysql) => {
                mysql::rehearse(source, database, member, self.scratch, self.context, self.rehearsal)
            }
            Some(SqlEngine::Sqlite) => {
                sqlite::rehearse_dump(source, member, self.scratch, self.context, self.rehearsal)
            }
            None => Err(unsupported_dump(place)),
        }
    }

    fn restore_dump(&mut self, dump: &Dump<'_>, database: Option<&str>, place: &Place) -> Result<(), Failure> {
        postgres::rehearse(dump, database, place.member.as_deref(), self.scratch, self.context, self.rehearsal)
    }

    fn check_sqlite(&mut self, source: &Source<'_>, place: &Place) -> Result<(), Failure> {
        let Integrity::NotChecked(obstacle) = sqlite::rehearse(source, self.scratch, self.context, self.rehearsal)?
        else {
            return Ok(());
        };
        // Among ordinary files, the check is optional. For a backup of SQLite, it is the whole rehearsal.
        if place.member.is_none() || self.rehearsal.product == product::SQLITE {
            return Err(not_possible(obstacle.message));
        }
        self.skip(obstacle.not_tried, place);
        Ok(())
    }

    /// Among ordinary files, loading a snapshot is optional.
    fn skip_snapshot(&mut self, what: &'static str, place: &Place) -> Result<(), Failure> {
        if place.member.is_none() {
            return Err(unsupported_product(&self.rehearsal.product));
        }
        self.skip(what, place);
        Ok(())
    }

    fn skip(&mut self, what: &'static str, place: &Place) {
        let first = place.member.clone().unwrap_or_else(|| self.rehearsal.source.clone());
        self.skipped.entry(what).and_modify(|skipped| skipped.others += 1).or_insert(Skipped { first, others: 0 });
    }

    fn list_what_was_left_out(self, outcome: &Outcome) {
        let rehearsal = self.rehearsal;
        for (what, Skipped { first, others }) in self.skipped {
            let more = if others == 0 { String::new() } else { format!(" and {others} more") };
            rehearsal.left_out.push(format!("{what} ({first}{more})"));
        }
        let unreadable = outcome.content_counts().map_or(0, |counts| counts.not_checked);
        if unreadable > 0 {
            rehearsal
                .left_out
                .push(format!("the content of {} that veritar cannot read", counted(unreadable, "member")));
        }
        for pattern in self.context.options.checked_content.excluded() {
            rehearsal.left_out.push(format!("the content of {}", escaped_short(pattern.as_bytes())));
        }
        if is_of_unknown_product(outcome) && rehearsal.restored.iter().any(|kind| kind.what == FILE) {
            rehearsal.left_out.push("checking that no file is missing from the archive".to_owned());
            rehearsal.left_out.push("checking owners and permissions".to_owned());
        }
        rehearsal.left_out.push("running the programs that use the data".to_owned());
    }
}

fn unsupported_product(product: &str) -> Failure {
    Failure::Finding(&code::REHEARSE_UNSUPPORTED, format!("backups of the product {product} cannot be restored here"))
}

fn unsupported_dump(place: &Place) -> Failure {
    let advice = if place.member.is_some() { "; to rehearse only the other members, use --skip-content" } else { "" };
    let message = format!("the dump does not show for which database server it was written{advice}");
    Failure::Finding(&code::REHEARSE_UNSUPPORTED, message)
}

//! Rehearses a backup that is not part of a cluster, according to what it contains.
//!
//! ```text
//! archive ──┬─ a single file ─────────────────────────┬─► PostgreSQL dump ──► postgres
//!           └─ tar, cpio ──► extract ──► each member ─┼─► SQLite database ──► sqlite
//!                               ▲                     ├─► MySQL dump ───────► mysql
//!                               └─────────────────────┴── inner archive
//! ```
//! An archive of ordinary files is extracted completely, because that is its restore. From an inner archive, and from
//! the backup of a product that veritar cannot restore, only the databases and dumps are extracted.

mod survey;
mod verification;

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use veritar_archive::{
    ContentKind, ContentOrigin, FileName, SingleFile, Sink, SkipAllSink, SqlEngine, SqlProgram, classify,
    detect_sql_dump,
};
use veritar_core::code::{self, Severity};
use veritar_core::{counted, escaped_short, parent_path};
use veritar_history::document::{Database, DatabaseKind, is_generic_rule_set};
use veritar_verify::Verification;

use super::confinement::{Scratch, Watch};
use super::extract::{ExtractError, Extracted, Select, extract_files};
use super::mysql;
use super::postgres::{self, Dump};
use super::source::Source;
use super::sqlite::{self, Integrity};
use super::{Failure, Rehearsal, RehearsalContext, VerifiedArchive, not_possible};
use survey::{Candidate, Survey, Wanted, is_named_like_dump};

/// The rule set that applies if no other one recognises an archive.
const NO_PRODUCT: &str = "none";

/// The kind of item under which extracted members are counted.
const FILE: &str = "file";

pub(super) fn rehearse(
    archive: VerifiedArchive<'_>,
    context: &mut RehearsalContext<'_>,
    rehearsal: &mut Rehearsal,
) -> Result<(), Failure> {
    let outcome = archive.outcome;
    rehearsal.findings.extend(verification::warnings(outcome));

    let scratch = Scratch::create(&context.options.work_parent).map_err(|error| context.options.no_work_dir(&error))?;
    let mut restorer = Restorer {
        context,
        rehearsal,
        scratch: &scratch,
        listed: &outcome.contents.databases,
        skipped: BTreeMap::new(),
    };
    let restored = restorer.restore(archive);
    restorer.list_what_was_left_out(outcome);
    rehearsal.merge_steps();
    restored?;

    // The backup of a database does not pass by its extraction alone.
    let has_restored_database = rehearsal.restored.iter().any(|kind| kind.what != FILE && kind.restored > 0);
    let has_errors = rehearsal.findings.iter().any(|finding| finding.severity == Severity::Error);
    if has_restored_database || has_errors {
        return Ok(());
    }
    if !is_of_unknown_product(outcome) {
        let fix = "Check that the right database was dumped.";
        rehearsal.add_with_fix(&code::REHEARSE_UNCONFIRMED, "nothing was restored", Some(fix));
    } else if rehearsal.restored.iter().all(|kind| kind.restored == 0) {
        let fix = "Check that the right directory was archived. If the backup is incremental, rehearse the full one.";
        rehearsal.add_with_fix(&code::REHEARSE_UNCONFIRMED, "the archive has no files to restore", Some(fix));
    }
    Ok(())
}

pub(super) fn is_of_unknown_product(outcome: &Verification) -> bool {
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
    fn restore(&mut self, archive: VerifiedArchive<'_>) -> Result<(), Failure> {
        let (source, outcome) = (Source::Archive(archive), archive.outcome);
        if outcome.packaging().is_single_file() {
            return self.restore_file(&source, b"", &Place::default());
        }

        match outcome.rules.iter().find(|rules| {
            !is_generic_rule_set(&rules.id) || DatabaseKind::of_rule_set(&rules.id) == Some(DatabaseKind::RedisSnapshot)
        }) {
            None => self.restore_all_members(&source),
            Some(rules) => {
                let message = format!("backups of the product {} cannot be restored here", rules.product);
                self.rehearsal.add(&code::REHEARSE_UNSUPPORTED, message);
                self.restore_databases_in(&source, &Place::default(), Wanted::Databases)
            }
        }
    }

    fn restore_all_members(&mut self, source: &Source<'_>) -> Result<(), Failure> {
        let options = self.context.options;
        let mut survey = Survey::new(&options.checked_content, options.read.limits.deferred_bytes);
        let directory = self.scratch.new_path();
        let select_all = |path: &[u8]| Ok(Some(path.to_vec()));
        let extracted =
            self.rehearsal.step("extract", || extract(self.context, source, &directory, select_all, &mut survey))?;

        self.rehearsal.count(FILE, extracted.files, extracted.files);
        self.restore_candidates(&survey, &directory, &Place::default())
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
        self.rehearsal.step("extract", || extract(self.context, source, &directory, select, &mut SkipAllSink))?;
        let restored = self.restore_candidates(&survey, &directory, place);
        self.scratch.remove(&directory);
        restored
    }

    /// Restores the candidates of a `survey`, which were extracted into `directory`.
    fn restore_candidates(&mut self, survey: &Survey<'_>, directory: &Path, outer: &Place) -> Result<(), Failure> {
        let extracted = |path: &[u8]| directory.join(OsStr::from_bytes(path));
        for (path, candidate) in survey.candidates() {
            Watch::checking(self.context.options).check()?;
            let earlier_findings = self.rehearsal.findings.len();
            let (place, restored) = if candidate == Candidate::TableOfContents {
                let place = outer.of_member(parent_path(path));
                let restored = self.restore_dump(&Dump::Directory(&extracted(parent_path(path))), &place);
                (place, restored)
            } else {
                let place = outer.of_member(path);
                let restored = self.restore_file(&Source::Member(extracted(path)), path, &place);
                (place, restored)
            };

            // After a finding about one member, the others are still tried, unless the time is up.
            match restored {
                Err(Failure::Finding(code, message)) if *code != code::REHEARSE_TOO_SLOW => {
                    self.rehearsal.add(code, message);
                }
                restored => restored?,
            }
            self.rehearsal.attribute_findings(earlier_findings, place.member.as_deref());
            self.rehearsal.merge_steps();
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
            ContentKind::File(SingleFile::PostgresDump) => self.restore_dump(&Dump::Custom(source), place),
            ContentKind::File(SingleFile::SqlDump) => self.restore_sql(source, &head, place),
            ContentKind::Script if self.is_export(path, &head, place) => self.restore_sql(source, &head, place),
            ContentKind::File(SingleFile::Sqlite) => self.check_sqlite(source, place),
            _ if place.member.is_none() => {
                let message = format!("backups of the product {} cannot be restored here", self.rehearsal.product);
                Err(Failure::Finding(&code::REHEARSE_UNSUPPORTED, message))
            }
            ContentKind::File(SingleFile::EtcdSnapshot) => {
                self.skip("loading the etcd or bbolt database", place);
                Ok(())
            }
            ContentKind::File(SingleFile::RedisSnapshot) => {
                self.skip("loading the Redis snapshot", place);
                Ok(())
            }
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

    fn restore_sql(&mut self, source: &Source<'_>, head: &[u8], place: &Place) -> Result<(), Failure> {
        if detect_sql_dump(head).is_some_and(|start| start.program == SqlProgram::Unknown) {
            self.skip("checking that a dump without an end marker is complete", place);
        }
        let member = place.member.as_deref();
        match SqlEngine::of_sql(head) {
            Some(SqlEngine::Postgres) => self.restore_dump(&Dump::Plain(source), place),
            Some(SqlEngine::Mysql) => mysql::rehearse(source, head, member, self.scratch, self.context, self.rehearsal),
            Some(SqlEngine::Sqlite) => {
                sqlite::rehearse_dump(source, member, self.scratch, self.context, self.rehearsal)
            }
            None => Err(unsupported_dump(place)),
        }
    }

    fn restore_dump(&mut self, dump: &Dump<'_>, place: &Place) -> Result<(), Failure> {
        postgres::rehearse(dump, place.member.as_deref(), self.scratch, self.context, self.rehearsal)
    }

    fn check_sqlite(&mut self, source: &Source<'_>, place: &Place) -> Result<(), Failure> {
        let Integrity::NotChecked(obstacle) = sqlite::rehearse(source, self.scratch, self.context, self.rehearsal)?
        else {
            return Ok(());
        };
        // Among ordinary files, the check is optional. For a backup of SQLite, it is the whole rehearsal.
        if place.member.is_none() || self.rehearsal.product == "sqlite" {
            return Err(not_possible(obstacle.message));
        }
        self.skip(obstacle.not_tried, place);
        Ok(())
    }

    fn skip(&mut self, what: &'static str, place: &Place) {
        let first = place.member.clone().unwrap_or_else(|| self.rehearsal.source.clone());
        self.skipped.entry(what).and_modify(|skipped| skipped.others += 1).or_insert(Skipped { first, others: 0 });
    }

    fn list_what_was_left_out(self, outcome: &Verification) {
        let rehearsal = self.rehearsal;
        for (what, Skipped { first, others }) in self.skipped {
            let more = if others == 0 { String::new() } else { format!(" and {others} more") };
            rehearsal.left_out.push(format!("{what} ({first}{more})"));
        }
        let unreadable = outcome.contents.counts.map_or(0, |counts| counts.not_checked);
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
            rehearsal.left_out.push("setting owners and permissions".to_owned());
        }
        rehearsal.left_out.push("running the programs that use the data".to_owned());
    }
}

/// Extracts the members that `select` chooses into the new `directory`, and shows all members to `observer`.
fn extract(
    context: &mut RehearsalContext<'_>,
    source: &Source<'_>,
    directory: &Path,
    select: impl Select,
    observer: &mut dyn Sink,
) -> Result<Extracted, Failure> {
    let stop = &context.options.stop;
    let extracted = source.read(context, |archive, options, secrets| {
        extract_files(archive, options, secrets, directory, stop, select, observer)
    })?;
    source.check_unchanged(extracted.archive)?;
    Ok(extracted)
}

fn unsupported_dump(place: &Place) -> Failure {
    let advice = if place.member.is_some() { "; to rehearse only the other members, use --skip-content" } else { "" };
    let message = format!("the dump does not show for which database server it was written{advice}");
    Failure::Finding(&code::REHEARSE_UNSUPPORTED, message)
}

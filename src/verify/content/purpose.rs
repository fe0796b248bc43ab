//! Tells the dumps in a backup from files that only look like damaged ones: the migrations, schemas and fixtures of an
//! application, and unfinished downloads.
//!
//! The age of a member and its siblings are only known at the end of the archive. Its faults are therefore reported as
//! usual, and lowered then. A file that the user names, and the members of a known product, are never excused.

use std::collections::{HashMap, HashSet};

use veritar_archive::{ExpectedContent, FileName, SingleFile};
use veritar_core::code::{self, Severity};
use veritar_core::{Area, Finding, is_skipped_check, normalized, split_path, without_download_suffix};
use veritar_probe::SqlTraits;

use super::MemberResult;
use super::hollow::HollowDatabases;
use super::missing_logs::MissingLogs;

/// A member is old if it was last changed this long before the newest one.
const OLD_SECONDS: i64 = 30 * 24 * 3600;

/// This many scripts make a directory part of an application.
const MANY_SCRIPTS: u64 = 5;

/// SQL that creates no table needs this many rows to be a dump.
const MIN_ROWS_WITHOUT_TABLES: u64 = 20;

/// The memory for the suspects, and that for the members that can excuse them. A forgotten fault keeps its severity.
const MAX_REMEMBERED_BYTES: usize = 16 << 20;

/// Only the innermost directories say what a file is for. `test` in `/srv/test/shop/var/db` is the name of a site.
const TELLING_DIRECTORIES: usize = 3;

const APPLICATION_WORDS: [&str; 26] = [
    "changelog",
    "contrib",
    "create",
    "dbconfig",
    "demo",
    "doc",
    "example",
    "fixture",
    "init",
    "initial",
    "install",
    "installation",
    "installer",
    "migrate",
    "migration",
    "patch",
    "patche",
    "sample",
    "schema",
    "seed",
    "setup",
    "structure",
    "test",
    "testdata",
    "update",
    "upgrade",
];

const OCCASION_WORDS: [&str; 3] = ["after", "before", "pre"];

/// A member with faults that may be harmless.
struct Suspect {
    path: Vec<u8>,
    modified: i64,
    sql: Option<SqlTraits>,
    is_dump: bool,
    is_pointer: bool,
}

#[derive(Default)]
pub(crate) struct MemberPurposes {
    /// The traits of a single file that is read like an archive.
    pub(super) only_file: Option<SqlTraits>,
    /// Whether that file is an SQLite database in WAL mode that has no rows.
    pub(super) is_empty_wal_database: bool,
    pub(crate) missing_logs: MissingLogs,
    pub(crate) hollow: HollowDatabases,
    /// The suspects by their offsets.
    suspects: HashMap<u64, Suspect>,
    scripts_by_directory: HashMap<Vec<u8>, u64>,
    complete_dumps: HashSet<Vec<u8>>,
    suspect_bytes: usize,
    other_bytes: usize,
    /// Whether any member has data, and no fault.
    pub(crate) has_sound_data: bool,
}

impl MemberPurposes {
    /// Records the result for a single file that is read like an archive.
    pub(crate) fn set_only_file(&mut self, result: &MemberResult) {
        self.only_file = result.sql;
        self.hollow.add(result);
        self.is_empty_wal_database = result.may_have_rows_in_log();
    }

    /// Records a member. Returns whether it is a script, which must not count as a database.
    pub(crate) fn add(&mut self, path: &[u8], offset: u64, modified: i64, result: &MemberResult) -> bool {
        self.missing_logs.add(path, offset, result);
        let has_faults = result.content.as_ref().is_some_and(|content| !content.result.faults().is_empty());
        self.has_sound_data |= result.has_data && !has_faults;
        let Some(content) = &result.content else { return false };

        let path = normalized(path).into_owned();
        let is_script = result.sql.is_some_and(|sql| is_script(&path, sql, has_faults));
        self.hollow.add(result);
        let is_dump = !is_script
            && (result.sql.is_some()
                || content.file.is_some_and(|file| !matches!(file, SingleFile::Export | SingleFile::GitBundle)));
        let bytes = path.len() + size_of::<Suspect>();
        let has_room = self.other_bytes < MAX_REMEMBERED_BYTES;
        if has_faults && self.suspect_bytes < MAX_REMEMBERED_BYTES {
            self.suspect_bytes += bytes;
            self.suspects
                .insert(offset, Suspect { path, modified, sql: result.sql, is_dump, is_pointer: result.is_pointer });
        } else if is_script && has_room {
            self.other_bytes += bytes;
            *self.scripts_by_directory.entry(split_path(&path).0.to_vec()).or_default() += 1;
        } else if is_dump && !has_faults && has_room {
            self.other_bytes += bytes;
            self.complete_dumps.insert(path);
        }
        is_script
    }

    /// Adds a file that needs no check.
    pub(crate) fn add_plain_file(&mut self, path: &[u8], has_data: bool) {
        self.missing_logs.add_possible_log(path, false);
        self.has_sound_data |= has_data;
    }

    /// Lowers a finding about a member that is no backup. `newest` is the time of the newest member.
    pub(crate) fn excuse(&self, finding: &mut Finding, newest: Option<i64>) {
        let Some(suspect) = finding.location.offset.and_then(|offset| self.suspects.get(&offset)) else { return };
        if !self.has_sound_data || finding.severity == Severity::Info || is_skipped_check(finding.code) {
            return;
        }
        let is_old = newest.is_some_and(|newest| newest.saturating_sub(suspect.modified) > OLD_SECONDS);
        let is_only_guess = [&code::EXPORT_TRUNCATED, &code::CONTENT_EMPTY_DUMP].contains(&finding.code)
            || (finding.code == &code::CONTENT_NO_BACKUP && finding.severity == Severity::Warning);
        let is_of_application = match suspect.sql {
            Some(sql) => Area::of(finding.code) == Area::Sql && self.is_application_sql(&suspect.path, sql, is_old),
            // A program may be writing to its log during the backup.
            None if finding.code == &code::EXPORT_TRUNCATED && is_log(&suspect.path) => true,
            None => is_only_guess && application_words(&suspect.path) > 0,
        };
        if is_of_application {
            finding.severity = Severity::Info;
            finding.message += "; the file seems to be part of an application, and not a backup";
        } else if self.is_harmless_download(suspect, is_old) {
            finding.severity = Severity::Warning;
        }
    }

    fn is_application_sql(&self, path: &[u8], sql: SqlTraits, is_old: bool) -> bool {
        let is_only_header = sql.has_known_header && !sql.creates_tables && !sql.changes_data && sql.rows == 0;
        if is_only_header || (sql.breaks_off && (sql.rows > 0 || sql.has_known_header)) {
            return false;
        }
        let has_siblings =
            self.scripts_by_directory.get(split_path(path).0).is_some_and(|count| *count >= MANY_SCRIPTS);
        let lacks_data =
            if sql.has_known_header { sql.rows == 0 && !sql.has_rows_last } else { !has_data_of_dump(sql) };
        let own_signs = application_words(path) + usize::from(lacks_data) + usize::from(sql.changes_data);
        let needed_signs =
            1 + usize::from(sql.has_known_header || sql.breaks_off) + usize::from(is_named_like_dump(path));
        own_signs > 0 && own_signs + usize::from(is_old) + usize::from(has_siblings) >= needed_signs
    }

    fn is_harmless_download(&self, suspect: &Suspect, is_old: bool) -> bool {
        let path = suspect.path.as_slice();
        let final_path = without_download_suffix(path);
        let is_download = final_path.is_some() || suspect.is_pointer;
        let final_path = final_path.unwrap_or(path);
        let promise = FileName::new(final_path).promise();
        let is_dump = suspect.is_dump || (promise.is_backup() && promise != ExpectedContent::Archive);
        let is_needed_dump =
            is_dump && !is_old && application_words(path) == 0 && !self.complete_dumps.contains(final_path);
        is_download && !is_needed_dump
    }
}

/// Decides by the member alone, because the census cannot wait for the end of the archive.
fn is_script(path: &[u8], sql: SqlTraits, has_faults: bool) -> bool {
    let is_of_application = application_words(path) > 0 || sql.changes_data;
    match sql.has_known_header {
        _ if is_named_like_dump(path) => false,
        true => is_of_application && (sql.rows == 0 || has_faults),
        false => is_of_application || !has_data_of_dump(sql),
    }
}

fn has_data_of_dump(sql: SqlTraits) -> bool {
    sql.rows >= if sql.creates_tables { 1 } else { MIN_ROWS_WITHOUT_TABLES }
}

fn is_named_like_dump(path: &[u8]) -> bool {
    matches!(FileName::new(path).promise(), ExpectedContent::Dump | ExpectedContent::WrappedDump)
}

fn is_log(path: &[u8]) -> bool {
    String::from_utf8_lossy(path).rsplit('/').take(TELLING_DIRECTORIES).any(|component| has_word(component, &["log"]))
}

/// Returns how many of the file's name and its directory have a word such as `migrations`. A directory of backups
/// overrules them, and so does a name for an occasion, such as `before-upgrade.sql`.
pub(super) fn application_words(path: &[u8]) -> usize {
    let path = String::from_utf8_lossy(path);
    let is_of_application =
        |component: &str| has_word(component, &APPLICATION_WORDS) && !has_word(component, &OCCASION_WORDS);
    let mut components = path.rsplit('/');
    let in_name = components.next().is_some_and(is_of_application);
    for directory in components.take(TELLING_DIRECTORIES) {
        if has_word(directory, &["backup", "dump"]) {
            return 0;
        }
        let is_host_name = directory
            .rsplit_once('.')
            .is_some_and(|(_, domain)| domain.len() > 1 && domain.bytes().all(|byte| byte.is_ascii_lowercase()));
        if is_of_application(directory) && !is_host_name {
            return 1 + usize::from(in_name);
        }
    }
    in_name.into()
}

/// Whether `text` has one of the `known` words or its plural.
fn has_word(text: &str, known: &[&str]) -> bool {
    let text = text.to_ascii_lowercase();
    let mut words = text.split(|letter: char| !letter.is_ascii_alphabetic());
    words.any(|word| known.contains(&word.strip_suffix('s').unwrap_or(word)))
}

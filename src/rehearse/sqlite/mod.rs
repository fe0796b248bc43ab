//! Runs `PRAGMA integrity_check` on an SQLite database, in a sandbox.
//!
//! Unlike the verification, this check compares each index with its table, and evaluates the constraints. Its output
//! can quote rows, so only the number of problems is reported.

mod dump;

use std::io::Read as _;
use std::path::{Path, PathBuf};

use veritar_archive::is_sqlite;
use veritar_core::{code, counted};
use veritar_steps::{SQLITE_CHECK, SQLITE_LOGS, SQLITE_OPTIONS};

use super::confinement::{Confinement, Invocation, LineReader, Lines, Scratch, Tail, Watch, no_input};
use super::extract::{ExtractError, decode_archive};
use super::sandbox::find_program;
use super::source::{Source, is_regular_file, open_member};
use super::{Failure, Rehearsal, RehearsalContext};

pub(super) use dump::rehearse_dump;

/// The name of the database in the sandbox.
const DATABASE: &str = "database";
/// The kind of item under which the databases are counted.
const KIND: &str = "SQLite database";

/// The messages with which `sqlite3` refuses a damaged database.
const DAMAGE: [&str; 2] = ["database disk image is malformed", "file is not a database"];
/// The messages that show that `sqlite3` is too old for the schema, or lacks something that an application provides.
const UNKNOWN_FEATURES: [&str; 5] =
    ["no such collation", "no such function", "unknown function", "no such module", "malformed database schema"];

pub(super) enum Integrity {
    Intact,
    NotChecked(Obstacle),
}

/// The reason why this machine cannot check a database.
pub(super) struct Obstacle {
    /// The message of a finding, with the next step.
    pub(super) message: &'static str,
    /// The phrase for the list of what was not tried.
    pub(super) not_tried: &'static str,
}

const NOT_INSTALLED: Obstacle = Obstacle {
    message: "sqlite3 is not installed (package sqlite3 or sqlite)",
    not_tried: "the integrity check of SQLite databases, because sqlite3 is not installed",
};
const UNKNOWN_FEATURE: Obstacle = Obstacle {
    message: "the database uses a function, collation or syntax that sqlite3 lacks; check it with its application",
    not_tried: "the integrity check of SQLite databases that use features which sqlite3 lacks",
};

/// The program `sqlite3` in a sandbox.
struct Shell {
    program: PathBuf,
    prefix: PathBuf,
    confinement: Confinement,
}

impl Shell {
    fn find(
        scratch: &Scratch,
        context: &RehearsalContext<'_>,
        rehearsal: &mut Rehearsal,
    ) -> Result<Option<Self>, Failure> {
        let Some(program) = find_program("sqlite3").and_then(|program| program.canonicalize().ok()) else {
            return Ok(None);
        };
        let prefix = program.ancestors().nth(2).unwrap_or(Path::new("/usr")).to_owned();
        let confinement =
            Confinement::new(scratch, &[program.clone(), prefix.join("lib")], context.options, rehearsal)?;
        Ok(Some(Self { program, prefix, confinement }))
    }

    fn invoke(&self) -> Invocation {
        Invocation::new(&self.program).arguments(SQLITE_OPTIONS).arguments([DATABASE]).with_libraries_of(&self.prefix)
    }

    /// The outer error means that `sqlite3` could not be run.
    fn check_integrity(
        &self,
        context: &RehearsalContext<'_>,
        rehearsal: &mut Rehearsal,
    ) -> Result<Result<Integrity, Failure>, Failure> {
        let check = self.invoke().arguments([SQLITE_CHECK]);
        let (mut answer, mut errors) = (Lines::new(Answer::default()), Tail::default());
        let exit_code = rehearsal.rehearsal_only_step("check SQLite", || {
            self.confinement.run(check, &Watch::checking(context.options), no_input, &mut answer, &mut errors)
        })?;
        Ok(conclude(exit_code, &answer.finish(), &errors))
    }
}

pub(super) fn rehearse(
    source: &Source<'_>,
    scratch: &Scratch,
    context: &mut RehearsalContext<'_>,
    rehearsal: &mut Rehearsal,
) -> Result<Integrity, Failure> {
    let Some(shell) = Shell::find(scratch, context, rehearsal)? else {
        return Ok(Integrity::NotChecked(NOT_INSTALLED));
    };
    rehearsal.step("extract", || provide(source, &shell.confinement, scratch, context))?;
    let integrity = shell.check_integrity(context, rehearsal)?;
    if !matches!(integrity, Ok(Integrity::NotChecked(_))) {
        rehearsal.add_engine("sqlite3");
        rehearsal.count(KIND, 1, integrity.is_ok().into());
    }
    integrity
}

/// Puts the database and its logs into the sandbox.
fn provide(
    source: &Source<'_>,
    confinement: &Confinement,
    scratch: &Scratch,
    context: &mut RehearsalContext<'_>,
) -> Result<(), Failure> {
    if let Source::Member(path) = source
        && is_unwrapped(path)
    {
        for (log, name) in logs_of(path) {
            confinement.move_in(&log, name)?;
        }
        return confinement.move_in(path, DATABASE);
    }

    let (decoded, stop) = (scratch.new_path(), &context.options.stop);
    let digests = source.read(context, |archive, options, secrets| {
        decode_archive(archive, options, secrets, &decoded, stop).map_err(ExtractError::with_full_disk_as_error)
    })?;
    source.check_unchanged(digests)?;
    confinement.move_in(&decoded, DATABASE)
}

/// Returns the logs next to a database, each with its name in the sandbox.
fn logs_of(database: &Path) -> Vec<(PathBuf, String)> {
    let log_with = |suffix| {
        let mut log = database.as_os_str().to_owned();
        log.push(suffix);
        (PathBuf::from(log), format!("{DATABASE}{suffix}"))
    };
    SQLITE_LOGS.into_iter().map(log_with).filter(|(log, _)| is_regular_file(log)).collect()
}

/// Whether the file is the database itself, without compression or encryption.
fn is_unwrapped(path: &Path) -> bool {
    let mut magic = [0; 16];
    open_member(path).and_then(|mut file| file.read_exact(&mut magic)).is_ok() && is_sqlite(&magic)
}

fn conclude(exit_code: i32, answer: &Answer, errors: &Tail) -> Result<Integrity, Failure> {
    let has_error = |messages: &[&str]| messages.iter().any(|message| errors.contains(message));
    let damaged = |message| Err(Failure::Finding(&code::REHEARSE_DATABASE_DAMAGED, message));
    if exit_code == 0 && answer.is_ok && answer.problems == 0 {
        Ok(Integrity::Intact)
    } else if exit_code == 0 && answer.problems > 0 {
        damaged(format!("the integrity check of the SQLite database reports {}", counted(answer.problems, "problem")))
    } else if has_error(&DAMAGE) {
        damaged("the integrity check of the SQLite database stops, because the file is malformed".to_owned())
    } else if has_error(&UNKNOWN_FEATURES) {
        Ok(Integrity::NotChecked(UNKNOWN_FEATURE))
    } else {
        let message = format!("sqlite3 ended with exit code {exit_code}, without a result of the integrity check");
        Err(Failure::Finding(&code::REHEARSE_UNCONFIRMED, message))
    }
}

/// The output of the check, which is `ok` or one line for each problem.
#[derive(Default)]
struct Answer {
    is_ok: bool,
    problems: u64,
}

impl LineReader for Answer {
    fn add_line(&mut self, line: &[u8]) {
        if line == b"ok" {
            self.is_ok = true;
        } else if !line.starts_with(b"*** in database") {
            self.problems += 1;
        }
    }
}

//! Decides whether an error of the server is caused by this machine, or is a fault of the dump.
//!
//! The appendix "PostgreSQL Error Codes" of PostgreSQL's manual lists the SQLSTATEs. The first two characters of one
//! are its class.

use std::sync::Arc;

use veritar_probe::{DumpOutline, DumpVersions, SqlStatement};

use super::installation::{Installation, major_version};
use super::masking::masked_message;
use super::prerequisites::shown;

const UNDEFINED_TABLE: &str = "42P01";
const UNDEFINED_OBJECT: &str = "42704";
const UNDEFINED_DATABASE: &str = "3D000";
/// The errors about a missing table, function, schema, database or other object.
const UNDEFINED: [&str; 5] = [UNDEFINED_TABLE, "42883", "3F000", UNDEFINED_DATABASE, UNDEFINED_OBJECT];
/// The errors about a database, schema, table, function or other object that already exists.
const DUPLICATE: [&str; 5] = ["42P04", "42P06", "42P07", "42723", "42710"];

/// The statements that need something from the machine, and what to do if they fail.
const DEPENDENT_STATEMENTS: [(&str, &str); 7] = [
    ("create extension", "install the extension for this version of PostgreSQL"),
    ("create database", "install the locale of the original database, for example with `locale-gen`"),
    ("create collation", "install the locale of the collation, for example with `locale-gen`"),
    ("create subscription", "the sandbox has no network, so dump with `--no-subscriptions`"),
    ("security label", "the temporary server has no label provider, so dump with `--no-security-labels`"),
    ("alter database", "the setting or database is not available in the temporary server"),
    ("alter role", "the setting or role is not available in the temporary server"),
];

/// An error in the server's log.
pub(super) struct ServerError {
    /// Whether the error has ended the session.
    pub(super) is_fatal: bool,
    pub(super) sqlstate: String,
    /// The message, which may quote rows.
    pub(super) message: Vec<u8>,
    pub(super) statement: SqlStatement,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ErrorKind {
    DiskFull,
    /// This machine may be the cause. The text says why, or what to do.
    Obstacle(&'static str),
    /// The dump cannot be restored completely.
    Failure,
}

#[derive(Clone)]
pub(super) struct Classifier {
    outline: Arc<DumpOutline>,
    /// Whether the script creates roles whose original privileges are unknown.
    invents_roles: bool,
    /// Whether the server has another major version than the original one.
    is_other_version: bool,
    /// Whether the server is older than the `pg_dump` that wrote the dump.
    is_older_than_dump: bool,
    creates_tables: bool,
}

impl Classifier {
    pub(super) fn new(
        outline: Arc<DumpOutline>,
        installation: &Installation,
        versions: &DumpVersions,
        invents_roles: bool,
    ) -> Self {
        let mut tables = outline.databases.values().flat_map(|database| database.tables.values());
        Self {
            creates_tables: tables.any(|table| table.is_created),
            invents_roles,
            is_other_version: major_version(&versions.server).is_some_and(|major| major != installation.major),
            is_older_than_dump: major_version(&versions.program).is_some_and(|major| major > installation.major),
            outline: Arc::clone(&outline),
        }
    }

    pub(super) fn classify(&self, error: &ServerError) -> ErrorKind {
        if error.sqlstate == "53100" {
            ErrorKind::DiskFull
        } else if let Some(advice) = machine_fault(error).or_else(|| self.missing_context(error)) {
            ErrorKind::Obstacle(advice)
        } else {
            ErrorKind::Failure
        }
    }

    /// Explains an error that a restore into the original server might not have.
    fn missing_context(&self, error: &ServerError) -> Option<&'static str> {
        let sqlstate = error.sqlstate.as_str();
        let loads_rows = ["copy", "insert", "refresh"].iter().any(|keyword| error.statement.starts_with(keyword));
        let may_depend_on_version = (sqlstate.starts_with("42") || sqlstate == "22023") && !loads_rows;
        if sqlstate == UNDEFINED_TABLE && !self.creates_tables {
            Some("the dump creates no tables, as with `--data-only`, so rehearse a dump that has the definitions too")
        } else if sqlstate == "42501" && self.invents_roles {
            Some("the dump lacks the privileges of its roles, so rehearse the output of `pg_dumpall`")
        } else if may_depend_on_version && (self.is_other_version || self.is_older_than_dump) {
            Some("the version of the server may be the cause, so install the version that wrote the dump")
        } else {
            None
        }
    }

    /// Describes an error without any data from rows.
    pub(super) fn describe(&self, error: &ServerError) -> String {
        let message = masked_message(&error.sqlstate, &error.message, &self.outline);
        let summary = shown(&error.statement.summary(&self.outline), self.outline.encoding.as_deref());
        let subject = if summary.is_empty() { "a statement".to_owned() } else { format!("`{summary}`") };
        format!("{subject} failed: {message} (SQLSTATE {})", error.sqlstate)
    }
}

/// Returns advice for an error of the dump, if errors of its kind have a usual cause.
pub(super) fn usual_cause(error: &ServerError) -> Option<&'static str> {
    let sqlstate = error.sqlstate.as_str();
    Some(match sqlstate {
        _ if UNDEFINED.contains(&sqlstate) => {
            "If the dump was made with `--schema` or `--table`, it lacks the extensions and other objects that it \
             needs, so dump the whole database. If a function uses a name without its schema, add the schema in the \
             original database."
        }
        _ if DUPLICATE.contains(&sqlstate) => {
            "The file may contain several dumps. Check that the backup job writes it with `>` instead of `>>`."
        }
        "42601" => "Check that the backup job writes nothing but the dump into the file, and that nobody edited it.",
        _ => return None,
    })
}

/// Explains an error that depends on what is installed on this machine, or on the sandbox.
fn machine_fault(error: &ServerError) -> Option<&'static str> {
    let says = |text: &str| memchr::memmem::find(&error.message, text.as_bytes()).is_some();
    let (sqlstate, class) = (error.sqlstate.as_str(), error.sqlstate.get(..2).unwrap_or_default());
    if matches!(class, "53" | "57") || sqlstate == "54001" {
        return Some("the temporary server ran out of resources or was interrupted, so check the free memory");
    }
    // Installing something cannot help if the object already exists. However, the objects that an extension creates
    // depend on its installed version.
    let is_created_twice = DUPLICATE.contains(&sqlstate) && !error.statement.starts_with("create extension");
    if !is_created_twice
        && let Some((_, advice)) = DEPENDENT_STATEMENTS.iter().find(|(words, _)| error.statement.starts_with(words))
    {
        return Some(advice);
    }

    let uses_file_or_program =
        error.statement.starts_with("copy") && (says("could not open file") || says("program \""));
    let depends_on_sort_order =
        says("violates partition constraint") || says("empty range bound") || says("would overlap");
    Some(match (class, sqlstate) {
        ("08" | "HV", _) => "the statement needs another server, but the sandbox has no network",
        ("58" | "F0", _) => "the statement needs a file or library that is not part of the PostgreSQL installation",
        ("38" | "42", _) if uses_file_or_program => "the statement needs a file or program outside of the sandbox",
        ("0A", _) => "this build of PostgreSQL may lack a feature, so install the one that wrote the dump",
        (_, UNDEFINED_OBJECT) if error.message.starts_with(b"collation ") => {
            "install the locale of the collation, for example with `locale-gen`"
        }
        (_, UNDEFINED_OBJECT) if error.message.starts_with(b"role ") => {
            "the role is not created by the dump, so rehearse the output of `pg_dumpall`"
        }
        (_, UNDEFINED_DATABASE) => "the dump expects a database that it does not create, so dump with `--create`",
        ("23" | "42", _) if depends_on_sort_order => {
            "the locale of the server may be the cause, so dump with `--create` and install the original locale"
        }
        _ if error.is_fatal || class == "XX" => "the cause is unknown, so restore the dump on a test server",
        _ => return None,
    })
}

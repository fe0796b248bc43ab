//! Writes the script that restores a dump on a real server.

use std::io::{ErrorKind, Write};

use veritar_archive::{SqlEngine, is_postgres_dump};
use veritar_core::code::{self, Severity};
use veritar_core::{Finding, SecretProvider, path_from_text};
use veritar_history::document::DatabaseKind;
use veritar_probe::means_no_data;
use veritar_verify::{Outcome, ReadOptions};

use crate::postgres::{self, Dump};
use crate::source::Source;
use crate::{Failure, RehearsalContext, RehearsalOptions, VerifiedArchive, listed, mysql};

/// The name of the new database if neither the user nor the dump states one.
pub(crate) const DEFAULT_DATABASE: &str = "restored";

/// The formats for which there is a restore script.
pub(crate) enum ScriptFormat {
    PostgresDirectory,
    PostgresCustom,
    PostgresSql,
    Mysql,
}

impl ScriptFormat {
    /// Fails if the `outcome` of verifying `source` shows damage, or if it is something else.
    pub(crate) fn of(
        outcome: &Outcome,
        source: &Source<'_>,
        context: &mut RehearsalContext<'_>,
    ) -> Result<Self, Failure> {
        // An empty database is a poor backup, but it can be restored.
        let is_damage = |finding: &&Finding| finding.severity == Severity::Error && !means_no_data(finding.code);
        if let Some(finding) = outcome.findings.iter().find(is_damage) {
            return Err(Failure::Finding(
                finding.code,
                format!("{}; `veritar verify` has the details", finding.message),
            ));
        }

        let has_several_files =
            outcome.facts.other_databases.iter().any(|found| found.kind == DatabaseKind::PostgresDirectory);
        let is_directory = path_from_text(&outcome.source).is_dir();
        let head = if has_several_files || is_directory { Vec::new() } else { source.head(context)? };
        match SqlEngine::of_sql(&head) {
            _ if has_several_files && is_directory => Ok(Self::PostgresDirectory),
            _ if is_postgres_dump(&head) => Ok(Self::PostgresCustom),
            Some(SqlEngine::Postgres) => Ok(Self::PostgresSql),
            Some(SqlEngine::Mysql) => Ok(Self::Mysql),
            Some(SqlEngine::Sqlite) | None => {
                let message = "this is not a single dump of PostgreSQL or MySQL; `veritar audit` prints the steps that restore it";
                Err(Failure::Finding(&code::REHEARSE_UNSUPPORTED, message.to_owned()))
            }
        }
    }
}

/// Writes the script for a dump of PostgreSQL, MySQL or MariaDB. `database` is the name of the new database.
///
/// # Errors
/// The dump is damaged or of another kind, and nothing was written. Or reading or writing failed.
pub fn write_restore_script(
    dump: VerifiedArchive<'_>,
    database: Option<&str>,
    read: &ReadOptions,
    secrets: &mut dyn SecretProvider,
    out: &mut (dyn Write + Send),
    warn: &dyn Fn(&str),
) -> Result<(), Failure> {
    for finding in dump.outcome.findings.iter().filter(|finding| finding.code.id == code::MANGLED_NEWLINES.id) {
        warn(&format!("{}; `veritar repair` undoes the conversion", finding.message));
    }

    let options = RehearsalOptions { read: read.clone(), ..RehearsalOptions::default() };
    let context = &mut RehearsalContext { options: &options, secrets };
    let (source, path) = (Source::Archive(dump), &path_from_text(&dump.outcome.source));
    let written = match ScriptFormat::of(dump.outcome, &source, context)? {
        ScriptFormat::PostgresDirectory => postgres::write_script(&Dump::Directory(path), database, context, out, warn),
        ScriptFormat::PostgresCustom => postgres::write_script(&Dump::Custom(&source), database, context, out, warn),
        ScriptFormat::PostgresSql => postgres::write_script(&Dump::Plain(&source), database, context, out, warn),
        ScriptFormat::Mysql => mysql::write_script(&source, database, context, out, warn),
    };
    written?.map_err(|error| match error.kind() {
        ErrorKind::BrokenPipe => {
            Failure::InputOutput("the client has ended before the script; see its error".to_owned())
        }
        _ => {
            Failure::InputOutput(format!("the restore is incomplete, because its script could not be written: {error}"))
        }
    })
}

/// Names the `commands` of the operating system that the script leaves out, if there are any.
pub(crate) fn warn_about_skipped_commands(commands: &[String], warn: &dyn Fn(&str)) {
    if !commands.is_empty() {
        warn(&format!(
            "the dump runs commands of the operating system, and the script leaves them out: {}; find out who has \
             added them",
            listed(commands)
        ));
    }
}

/// Names the `tables` whose rows are stored outside of the restored database, if there are any.
pub(crate) fn warn_about_skipped_rows(tables: &[String], warn: &dyn Fn(&str)) {
    if !tables.is_empty() {
        warn(&format!(
            "the rows of {} are left out, because loading them would change the table or file that stores them; if \
             that is lost too, load these rows yourself",
            listed(tables)
        ));
    }
}

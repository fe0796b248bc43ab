//! Loads a dump with `psql` or `pg_restore`, and finds out how that client ended.
//!
//! The messages of a client quote rows, so they are only counted.

use std::io::{self, Write};

use veritar_probe::DumpOutline;

use super::dump::Dump;
use super::server::{PSQL_OPTIONS, REHEARSAL_NAME, Server, Session, quoted_text};
use crate::rehearse::confinement::{LineReader, Lines, Watch};
use crate::rehearse::{Failure, RehearsalContext};

/// This query follows the dump. Its answer shows that `psql` has read everything, and whether a transaction is still
/// open. Only the first statement of a transaction has the same time as that transaction.
const END_QUERY: &str = "\nSELECT 'end of ' || 'the rehearsed dump: ' || CASE \
    WHEN pg_catalog.now() <> pg_catalog.statement_timestamp() THEN 'open' \
    WHEN pg_catalog.current_setting('log_min_messages') <> 'error' THEN 'unlogged' ELSE 'committed' END;\n";
const END_ANSWER: &[u8] = b"end of the rehearsed dump: ";

/// The lines of this many errors are kept. With `--clean`, each object can cause a harmless error before any other.
const MAX_ERROR_LINES: usize = 1 << 20;

/// The databases into which a dump is loaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Target {
    /// The dump starts in the database of the rehearsal, and may create and connect to others.
    AsInDump,
    /// `pg_restore` loads everything into the database of the rehearsal, because the original locale is missing.
    OwnDatabase,
}

impl Target {
    /// `pg_restore` can create the database with its original locale and settings, or use an existing one.
    pub(super) fn choose(
        dump: &Dump<'_>,
        outline: &DumpOutline,
        server: &Server<'_>,
        watch: &Watch<'_>,
    ) -> Result<Self, Failure> {
        if matches!(dump, Dump::Plain(_)) {
            return Ok(Self::AsInDump);
        }
        let mut script = b"\\set ON_ERROR_STOP on\n".to_vec();
        for locale in outline.created_databases.values().flat_map(|database| &database.locales) {
            let locale = quoted_text(locale);
            script.extend([b"BEGIN; CREATE COLLATION public.trial (locale = ", &*locale, b"); ROLLBACK;\n"].concat());
        }
        let has_locales = server.query(&Session::INITIAL, &script, watch, &mut io::sink(), &mut io::sink())? == 0;
        Ok(if has_locales { Self::AsInDump } else { Self::OwnDatabase })
    }

    /// Returns the database that has the content of the dump's `database`.
    pub(super) fn database(self, database: Option<&[u8]>) -> &[u8] {
        database.filter(|_| self == Self::AsInDump).unwrap_or(REHEARSAL_NAME.as_bytes())
    }
}

/// How far a client got.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Ending {
    /// It has executed the whole dump.
    Complete,
    /// It has executed the whole dump, which leaves a transaction open.
    InTransaction,
    /// It has executed the whole dump, which has changed the level of the log.
    Unlogged,
    /// It reported success before the end of the dump, as after `\q`.
    #[default]
    Early,
    /// It ended with this exit code.
    Abnormal(i32),
}

/// The results that were read from the output and the exit code of a client.
#[derive(Debug, Default)]
pub(super) struct ClientReport {
    pub(super) ending: Ending,
    /// The number of errors that the server sent to the client.
    pub(super) server_errors: u64,
    /// The lines in which the statements of the first of these errors end. Only `psql` reports them.
    pub(super) error_lines: Vec<u64>,
    /// The line of the first command that `psql` itself refused.
    pub(super) refused_line: Option<u64>,
}

pub(super) fn load(
    dump: &Dump<'_>,
    target: Target,
    server: &Server<'_>,
    context: &mut RehearsalContext<'_>,
    watch: &Watch<'_>,
) -> Result<ClientReport, Failure> {
    match dump {
        Dump::Plain(_) => run_psql(dump, server, context, watch),
        Dump::Custom(_) | Dump::Directory(_) => run_pg_restore(dump, target, server, context, watch),
    }
}

fn run_psql(
    dump: &Dump<'_>,
    server: &Server<'_>,
    context: &mut RehearsalContext<'_>,
    watch: &Watch<'_>,
) -> Result<ClientReport, Failure> {
    let psql = server.loading_client("psql", "").arguments(PSQL_OPTIONS).arguments(["--set=VERBOSITY=terse"]);
    let feed = |input: &mut dyn Write| {
        dump.feed(context, watch, input)?;
        // If `psql` has stopped reading, the answer is missing.
        let _ = input.write_all(END_QUERY.as_bytes());
        Ok(())
    };
    let (mut output, mut messages) = (Lines::<PsqlOutput>::default(), Lines::<PsqlMessages>::default());
    let exit_code = server.confinement.run(psql, watch, feed, &mut output, &mut messages)?;

    let ending = if exit_code == 0 { output.finish().0 } else { Ending::Abnormal(exit_code) };
    Ok(ClientReport { ending, ..messages.finish().0 })
}

fn run_pg_restore(
    dump: &Dump<'_>,
    target: Target,
    server: &Server<'_>,
    context: &mut RehearsalContext<'_>,
    watch: &Watch<'_>,
) -> Result<ClientReport, Failure> {
    // `--create` would make the database read-only before its content is loaded, if the original one was.
    let pg_restore = server
        .loading_client("pg_restore", "-c default_transaction_read_only=off")
        .arguments(["--dbname", REHEARSAL_NAME])
        .arguments((target == Target::AsInDump).then_some("--create"));
    let feed = |input: &mut dyn Write| dump.feed(context, watch, input);
    let mut messages = Lines::<RestoreSummary>::default();
    let exit_code = server.confinement.run(dump.add_input(pg_restore), watch, feed, &mut io::sink(), &mut messages)?;

    let (ending, server_errors) = match (exit_code, messages.finish().ignored_errors) {
        (0, _) => (Ending::Complete, 0),
        (1, Some(errors)) => (Ending::Complete, errors),
        _ => (Ending::Abnormal(exit_code), 0),
    };
    Ok(ClientReport { ending, server_errors, ..ClientReport::default() })
}

/// Looks for the answer to [`END_QUERY`].
#[derive(Default)]
struct PsqlOutput(Ending);

impl LineReader for PsqlOutput {
    fn add_line(&mut self, line: &[u8]) {
        match line.strip_prefix(END_ANSWER) {
            Some(b"committed") => self.0 = Ending::Complete,
            Some(b"open") => self.0 = Ending::InTransaction,
            Some(_) => self.0 = Ending::Unlogged,
            None => {}
        }
    }
}

/// Reads messages such as `psql:<stdin>:12: ERROR:  …`. Other lines continue a message, or come from `\!`.
#[derive(Default)]
struct PsqlMessages(ClientReport);

impl LineReader for PsqlMessages {
    fn add_line(&mut self, line: &[u8]) {
        let Some(rest) = line.strip_prefix(b"psql:<stdin>:") else { return };
        let rest = String::from_utf8_lossy(rest);
        let Some((number, message)) = rest.split_once(": ") else { return };
        let is_notice = ["WARNING:", "NOTICE:", "INFO:", "LOG:", "DEBUG:"].iter().any(|word| message.starts_with(word));
        // Versions before August 2025 lack these two commands, which only forbid other commands.
        let is_restriction = ["\\restrict", "\\unrestrict"]
            .iter()
            .any(|command| message.strip_suffix(command).is_some_and(|start| start.ends_with("invalid command ")));
        if message.starts_with("ERROR:") {
            self.0.server_errors += 1;
            if self.0.error_lines.len() < MAX_ERROR_LINES {
                self.0.error_lines.push(number.parse().unwrap_or_default());
            }
        } else if !is_notice && !is_restriction {
            self.0.refused_line.get_or_insert(number.parse().unwrap_or_default());
        }
    }
}

/// Reads the last line of `pg_restore`, in which it counts the errors after it has processed the whole dump.
#[derive(Default)]
struct RestoreSummary {
    ignored_errors: Option<u64>,
}

impl LineReader for RestoreSummary {
    fn add_line(&mut self, line: &[u8]) {
        let line = String::from_utf8_lossy(line);
        self.ignored_errors =
            line.split_once(": errors ignored on restore: ").and_then(|(_, count)| count.parse().ok());
    }
}

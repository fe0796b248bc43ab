//! Runs the script of a restore with `psql`, and finds out how that client ended.
//!
//! The messages of a client quote rows, so they are only counted.

use super::dump::{Converter, Dump};
use super::server::{PSQL_OPTIONS, Server};
use crate::confinement::{Input, LineReader, Lines, Watch};
use crate::plan::Script;
use crate::{Failure, RehearsalContext, not_possible};

/// This query follows the dump. Its answer shows that `psql` has read everything, and whether a transaction is still
/// open. Only the first statement of a transaction has the same time as that transaction.
const END_QUERY: &str = "\nSELECT 'end of ' || 'the rehearsed dump: ' || CASE \
    WHEN pg_catalog.now() <> pg_catalog.statement_timestamp() THEN 'open' \
    WHEN pg_catalog.current_setting('log_min_messages') <> 'error' THEN 'unlogged' ELSE 'committed' END;\n";
const END_ANSWER: &[u8] = b"end of the rehearsed dump: ";

/// The lines of this many errors are kept.
const MAX_ERROR_LINES: usize = 1 << 16;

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
    /// The lines in which the statements of the first of these errors end.
    pub(super) error_lines: Vec<u64>,
    /// The line of the first command that `psql` itself refused.
    pub(super) refused_line: Option<u64>,
}

pub(super) fn load(
    script: &Script,
    dump: &Dump<'_>,
    server: &Server<'_>,
    context: &mut RehearsalContext<'_>,
    watch: &Watch<'_>,
) -> Result<ClientReport, Failure> {
    let psql = server.loading_client().arguments(PSQL_OPTIONS).arguments(["--set=VERBOSITY=terse"]);
    let feed = |input: Input<'_>| {
        let converter = Converter::Confined(server.installation, server.confinement);
        let written = script.write(input, |editor| dump.write_sql(&converter, context, watch, editor))?;
        // If `psql` has stopped reading, the answer is missing.
        let _ = written.and_then(|()| input.write_all(END_QUERY.as_bytes()));
        Ok(())
    };
    let (mut output, mut messages) = (Lines::<PsqlOutput>::default(), Lines::<PsqlMessages>::default());
    let exit_code = server.confinement.run(psql, watch, feed, &mut output, &mut messages)?;

    let ending = if exit_code == 0 { output.finish().0 } else { Ending::Abnormal(exit_code) };
    let mut report = ClientReport { ending, ..messages.finish().0 };
    for line in report.error_lines.iter_mut().chain(&mut report.refused_line) {
        if let Some(message) = script.requirement_at(*line) {
            return Err(not_possible(message));
        }
        *line = script.line_in_dump(*line);
    }
    Ok(report)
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
        if message.starts_with("ERROR:") {
            self.0.server_errors += 1;
            if self.0.error_lines.len() < MAX_ERROR_LINES {
                self.0.error_lines.push(number.parse().unwrap_or_default());
            }
        } else if !is_notice {
            self.0.refused_line.get_or_insert(number.parse().unwrap_or_default());
        }
    }
}

//! Loads a dump in SQL with `sqlite3 -bail`, as the restore step does, and counts its rows.

use std::io;

use veritar_archive::SqlEngine;
use veritar_core::{code, escaped_short};
use veritar_probe::ClientOutline;

use super::{Integrity, NOT_INSTALLED, Shell, UNKNOWN_FEATURE, UNKNOWN_FEATURES};
use crate::confinement::{Input, LineReader, Lines, Scratch, Tail, Watch, input_of};
use crate::counts::{Answers, Count, Counted, report_differences, report_figures};
use crate::plan::{filled, quoted_name, quoted_text};
use crate::source::Source;
use crate::{Failure, Rehearsal, RehearsalContext, not_possible};

const END_QUERY: &[u8] = b"\n;\nSELECT 'end of ' || 'the rehearsed dump';\n";
/// The rest of a message can quote a row, so only these words of it are reported.
const CONDITIONS: [&str; 10] = [
    "UNIQUE constraint failed",
    "CHECK constraint failed",
    "NOT NULL constraint failed",
    "FOREIGN KEY constraint failed",
    "syntax error",
    "already exists",
    "no such table",
    "no such column",
    "datatype mismatch",
    "object name reserved for internal use",
];

pub(crate) fn rehearse_dump(
    source: &Source<'_>,
    member: Option<&str>,
    scratch: &Scratch,
    context: &mut RehearsalContext<'_>,
    rehearsal: &mut Rehearsal,
) -> Result<(), Failure> {
    let shell = Shell::find(scratch, context, rehearsal)?.ok_or_else(|| not_possible(NOT_INSTALLED.message))?;
    let outline =
        rehearsal.rehearsal_only_step("read the dump", || source.client_outline(SqlEngine::Sqlite, context))?;
    rehearsal.check_overwritten(outline.overwritten_table.as_deref(), context.options);
    rehearsal.add_engine("sqlite3");

    let watch = Watch::restoring(context.options, rehearsal);
    let (mut output, mut errors) = (Tail::default(), Lines::new(FirstError { outline: &outline, failure: None }));
    let feed = |input: Input<'_>| source.stream(context, &watch, input).and_then(|()| input_of(END_QUERY)(input));
    let load = shell.invoke();
    let exit_code =
        rehearsal.step("load the dump", || shell.confinement.run(load, &watch, feed, &mut output, &mut errors))?;
    if let Some(failure) = errors.finish().failure {
        return Err(failure);
    }
    if exit_code != 0 || !output.contains("end of the rehearsed dump") {
        return Err(Failure::Finding(
            &code::REHEARSE_UNCONFIRMED,
            format!("sqlite3 ended before the end of the dump, with exit code {exit_code}"),
        ));
    }

    let earlier_errors = rehearsal.error_count();
    let counts = rehearsal
        .rehearsal_only_step("count the rows", || count_rows(&outline, &shell, &Watch::checking(context.options)))?;
    report_differences(&counts, rehearsal);
    if let Integrity::NotChecked(obstacle) = shell.check_integrity(context, rehearsal)?? {
        rehearsal.leave_out(obstacle.not_tried);
    }
    if !counts.is_empty() {
        rehearsal.count("SQLite dump", 1, (rehearsal.error_count() == earlier_errors).into());
    }
    report_figures(counts, member, rehearsal);
    Ok(())
}

fn count_rows(outline: &ClientOutline, shell: &Shell, watch: &Watch<'_>) -> Result<Vec<Counted>, Failure> {
    const QUERIES: &str = "SELECT {}, 'absent' WHERE NOT EXISTS (SELECT 1 FROM sqlite_master WHERE lower(name) = {});
        SELECT {}, count(*) FROM {};\n";

    let tables: Vec<_> =
        outline.tables.iter().filter(|((_, name), table)| !table.is_view && !name.starts_with(b"sqlite_")).collect();
    let mut script = b".bail off\n".to_vec();
    for (number, ((_, name), _)) in tables.iter().enumerate() {
        let number = number.to_string().into_bytes();
        script.extend(filled(QUERIES, &[&number, &quoted_text(name), &number, &quoted_name(name)]));
    }
    let mut answers = Lines::new(Answers(vec![Count::Unknown; tables.len()]));
    shell.confinement.run(shell.invoke(), watch, input_of(&script), &mut answers, &mut io::sink())?;
    let counts = tables.into_iter().zip(answers.finish().0);
    Ok(counts.map(|((key, table), found)| Counted::of_client_table(key, table, outline, found)).collect())
}

/// Reads a message such as `Runtime error near line 4: UNIQUE constraint failed: t.id`.
struct FirstError<'o> {
    outline: &'o ClientOutline,
    failure: Option<Failure>,
}

impl FirstError<'_> {
    fn explain(&self, text: &str) -> Option<Failure> {
        let (line, message) = text.split_once("near line ")?.1.split_once(": ")?;
        let line: u64 = line.parse().ok()?;
        if message.starts_with("no such function: unistr") {
            return Some(not_possible("the dump needs sqlite3 3.50 or later, so install that version"));
        }
        if message.starts_with("no such table")
            && self.outline.tables.keys().all(|(_, name)| name.starts_with(b"sqlite_"))
        {
            return Some(not_possible("the dump creates no tables, so rehearse a dump that has the definitions too"));
        }
        if UNKNOWN_FEATURES.iter().any(|feature| message.starts_with(feature)) {
            return Some(not_possible(UNKNOWN_FEATURE.message));
        }
        if ["out of memory", "database or disk is full", "disk I/O", "unable to open"]
            .iter()
            .any(|fault| message.starts_with(fault))
        {
            return Some(not_possible(format!(
                "the statement in line {line} needs more memory or disk space, or a file outside of the sandbox"
            )));
        }
        let table = self.outline.subjects.range(..=line).next_back().and_then(|(_, name)| name.as_deref());
        let table = table.map(|name| format!(" for {}", escaped_short(name))).unwrap_or_default();
        let condition =
            CONDITIONS.into_iter().find(|words| message.contains(words)).unwrap_or("sqlite3 reported an error");
        Some(Failure::Finding(
            &code::REHEARSE_SQL_ERROR,
            format!("the statement{table} in line {line} failed: {condition}"),
        ))
    }
}

impl LineReader for FirstError<'_> {
    fn add_line(&mut self, line: &[u8]) {
        if self.failure.is_none() {
            self.failure = self.explain(&String::from_utf8_lossy(line));
        }
    }
}

//! Compares the rows of restored tables with those in the dump.

use veritar_core::{code, counted, escaped_short};
use veritar_history::document::RestoredTable;
use veritar_probe::{ClientOutline, ClientTable};

use crate::confinement::LineReader;
use crate::{Rehearsal, listed};

/// The answer of the server about a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Count {
    Rows(u64),
    Absent,
    /// The query failed.
    Unknown,
}

/// The result of comparing a count with the dump.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Comparison {
    AsInDump,
    TooFew,
    TooMany,
    Unknown,
}

/// The rows of a table, or the large objects of a database, in the dump and in the server.
pub(crate) struct Counted {
    pub(crate) database: Option<String>,
    /// The name of the table. It is `None` for large objects.
    pub(crate) table: Option<String>,
    pub(crate) expected: u64,
    pub(crate) found: Count,
    /// Whether rows may also come from elsewhere, such as an extension or an event trigger.
    pub(crate) may_have_more: bool,
    /// Whether the dump has rows that are not in `expected`.
    pub(crate) has_uncounted_rows: bool,
}

impl Counted {
    pub(crate) fn of_client_table(
        key: &(Option<Vec<u8>>, Vec<u8>),
        table: &ClientTable,
        outline: &ClientOutline,
        found: Count,
    ) -> Self {
        let (database, name) = key;
        Self {
            database: database.as_deref().map(escaped_short),
            table: Some(escaped_short(name)),
            expected: table.rows,
            found,
            may_have_more: outline.may_fire_triggers,
            has_uncounted_rows: table.has_uncounted_rows,
        }
    }

    pub(crate) fn compare(&self) -> Comparison {
        match self.found {
            Count::Unknown => Comparison::Unknown,
            Count::Absent => Comparison::TooFew,
            Count::Rows(rows) if rows < self.expected => Comparison::TooFew,
            Count::Rows(_) if self.has_uncounted_rows => Comparison::Unknown,
            Count::Rows(rows) if rows > self.expected && !self.may_have_more => Comparison::TooMany,
            Count::Rows(_) => Comparison::AsInDump,
        }
    }

    pub(crate) fn found_rows(&self) -> Option<u64> {
        if let Count::Rows(rows) = self.found { Some(rows) } else { None }
    }
}

/// Reads lines such as `3|1000` and `4|absent`.
pub(crate) struct Answers(pub(crate) Vec<Count>);

impl LineReader for Answers {
    fn add_line(&mut self, line: &[u8]) {
        let line = String::from_utf8_lossy(line);
        let Some((number, answer)) = line.split_once(['|', '\t']) else { return };
        let Some(count) = number.parse().ok().and_then(|number: usize| self.0.get_mut(number)) else { return };
        *count = match answer {
            "absent" => Count::Absent,
            rows => rows.parse().map_or(Count::Unknown, Count::Rows),
        };
    }
}

/// Adds a finding for each kind of difference.
pub(crate) fn report_differences(counts: &[Counted], rehearsal: &mut Rehearsal) {
    for (comparison, code, problem) in [
        (Comparison::TooFew, &code::REHEARSE_MISSING, "data is missing after the restore"),
        (Comparison::TooMany, &code::REHEARSE_DIFFERENT, "there are more rows than in the dump"),
        (Comparison::Unknown, &code::REHEARSE_UNCONFIRMED, "the rows could not be compared with the dump"),
    ] {
        let affected = counts.iter().filter(|count| count.compare() == comparison);
        let affected: Vec<String> = affected.map(describe).collect();
        if !affected.is_empty() {
            rehearsal.add(code, format!("{problem}: {}", listed(&affected)));
        }
    }
}

/// Adds the counts to the report. `member` is the path of the dump in the archive.
pub(crate) fn report_figures(counts: Vec<Counted>, member: Option<&str>, rehearsal: &mut Rehearsal) {
    for count in counts {
        let (expected, restored) = (count.expected, count.found_rows());
        let matching = restored.unwrap_or_default().min(expected);
        let is_as_in_dump = count.compare() == Comparison::AsInDump;
        let Some(table) = count.table else {
            rehearsal.count("large object", expected, matching);
            continue;
        };
        rehearsal.count("table", 1, is_as_in_dump.into());
        rehearsal.count("row", expected, matching);
        let member = member.map(str::to_owned);
        rehearsal.tables.push(RestoredTable { member, database: count.database, table, expected, restored });
    }
}

fn describe(count: &Counted) -> String {
    let name = count.table.as_deref().unwrap_or("the table of large objects");
    let place = count.database.as_ref().map(|database| format!(" in {database}")).unwrap_or_default();
    match count.found {
        Count::Rows(rows) => format!("{name}{place} has {rows} of {}", counted(count.expected, "row")),
        Count::Absent => format!("{name}{place} does not exist"),
        Count::Unknown => format!("{name}{place} could not be read"),
    }
}

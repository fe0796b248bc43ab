//! Counts the rows of the restored tables, and compares them with those in the dump.

use std::collections::BTreeMap;
use std::io;

use veritar_probe::{DumpOutline, DumpedDatabase, TableName};

use super::load::Target;
use super::prerequisites::shown;
use super::server::{Server, Session, quoted_name, quoted_text};
use crate::rehearse::Failure;
use crate::rehearse::confinement::{LineReader, Lines, Watch};

/// Partitions are assumed to be nested at most this deep. The limit ends a cycle in an edited dump.
const MAX_PARTITION_DEPTH: usize = 64;

/// The answer of the server about a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Count {
    Rows(u64),
    Absent,
    /// The query failed.
    Unknown,
}

/// The result of comparing a count with the dump.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Comparison {
    AsInDump,
    TooFew,
    TooMany,
    Unknown,
}

/// The rows of a table, or the large objects of a database, in the dump and in the server.
pub(super) struct Counted {
    pub(super) database: Option<String>,
    /// The name of the table. It is `None` for large objects.
    pub(super) table: Option<String>,
    pub(super) expected: u64,
    pub(super) found: Count,
    /// Whether rows may also come from elsewhere, such as an extension or an event trigger.
    may_have_more: bool,
    /// Whether the dump has rows that are not in `expected`.
    has_uncounted_rows: bool,
}

impl Counted {
    pub(super) fn compare(&self) -> Comparison {
        match self.found {
            Count::Unknown => Comparison::Unknown,
            Count::Absent => Comparison::TooFew,
            Count::Rows(rows) if rows < self.expected => Comparison::TooFew,
            Count::Rows(_) if self.has_uncounted_rows => Comparison::Unknown,
            Count::Rows(rows) if rows > self.expected && !self.may_have_more => Comparison::TooMany,
            Count::Rows(_) => Comparison::AsInDump,
        }
    }

    pub(super) fn found_rows(&self) -> Option<u64> {
        if let Count::Rows(rows) = self.found { Some(rows) } else { None }
    }
}

/// Counts the rows and large objects in all databases of the dump.
pub(super) fn count(
    outline: &DumpOutline,
    target: Target,
    server: &Server<'_>,
    watch: &Watch<'_>,
) -> Result<Vec<Counted>, Failure> {
    let mut counted = Vec::new();
    for (name, database) in &outline.databases {
        if database.tables.is_empty() && database.large_objects == 0 {
            continue;
        }
        let encoding = database.encoding.as_deref().or(outline.encoding.as_deref());
        let session = Session { database: target.database(name.as_deref()), encoding, ..Session::INITIAL };
        let mut answers = Lines::new(Answers(vec![Count::Unknown; database.tables.len() + 1]));
        server.query(&session, &counting_script(database), watch, &mut answers, &mut io::sink())?;

        let name = name.as_ref().map(|name| shown(name, encoding));
        counted.extend(combine(name.as_deref(), database, encoding, &answers.finish().0));
    }
    Ok(counted)
}

/// Returns a script that prints the number and the count of each table, and then of the large objects. `ONLY` leaves
/// out the rows of partitions and of inheriting tables, which the dump has under their own names.
fn counting_script(database: &DumpedDatabase) -> Vec<u8> {
    let tables = database.tables.keys().map(|name| [quoted_name(&name.schema), quoted_name(&name.table)].join(&b'.'));
    let mut script = Vec::new();
    for (number, table) in tables.chain([b"pg_largeobject_metadata".to_vec()]).enumerate() {
        let number = number.to_string();
        let (number, as_text) = (number.as_bytes(), quoted_text(&table));
        script.extend([b"SELECT ", number, b", 'absent' WHERE to_regclass(", &as_text, b") IS NULL;\n"].concat());
        script.extend([b"SELECT ", number, b", count(*) FROM ONLY ", &table, b";\n"].concat());
    }
    script
}

/// Pairs the tables of a database with the `answers` to its script.
fn combine(name: Option<&str>, database: &DumpedDatabase, encoding: Option<&str>, answers: &[Count]) -> Vec<Counted> {
    let empty = |table: Option<&TableName>| Counted {
        database: name.map(str::to_owned),
        table: table.map(|name| format!("{}.{}", shown(&name.schema, encoding), shown(&name.table, encoding))),
        expected: 0,
        found: Count::Rows(0),
        may_have_more: database.has_event_trigger,
        has_uncounted_rows: false,
    };

    let mut tables: BTreeMap<&TableName, Counted> = BTreeMap::new();
    for ((table_name, table), answer) in database.tables.iter().zip(answers) {
        let group = loaded_ancestor(table_name, database);
        if table.is_partitioned && group.is_none() && *answer == Count::Rows(0) {
            // Its partitions are listed instead.
            continue;
        }
        let key = group.unwrap_or(table_name);
        let counted = tables.entry(key).or_insert_with(|| empty(Some(key)));
        counted.expected = counted.expected.saturating_add(table.rows);
        counted.may_have_more |= !table.is_created;
        counted.has_uncounted_rows |= table.has_uncounted_rows;
        counted.found = match (counted.found, *answer) {
            (Count::Rows(sum), Count::Rows(rows)) => Count::Rows(sum.saturating_add(rows)),
            (Count::Rows(_), other) | (other, _) => other,
        };
    }

    let large_objects = answers.last().filter(|_| database.large_objects > 0);
    let large_objects =
        large_objects.map(|found| Counted { expected: database.large_objects, found: *found, ..empty(None) });
    tables.into_values().chain(large_objects).collect()
}

/// With `--load-via-partition-root`, the dump has rows under the name of a partitioned table, and does not say into
/// which partition they go. Returns the topmost such table that `name` belongs to. It is compared as a whole.
fn loaded_ancestor<'d>(name: &'d TableName, database: &'d DumpedDatabase) -> Option<&'d TableName> {
    let parent = |name: &&'d TableName| database.tables.get(*name)?.parent.as_ref();
    let is_loaded =
        |name: &&TableName| database.tables.get(*name).is_some_and(|table| table.is_partitioned && table.rows > 0);
    std::iter::successors(Some(name), parent).take(MAX_PARTITION_DEPTH).filter(is_loaded).last()
}

/// Reads lines such as `3|1000` and `4|absent`.
struct Answers(Vec<Count>);

impl LineReader for Answers {
    fn add_line(&mut self, line: &[u8]) {
        let line = String::from_utf8_lossy(line);
        let Some((number, answer)) = line.split_once('|') else { return };
        let Some(count) = number.parse().ok().and_then(|number: usize| self.0.get_mut(number)) else { return };
        *count = match answer {
            "absent" => Count::Absent,
            rows => rows.parse().map_or(Count::Unknown, Count::Rows),
        };
    }
}

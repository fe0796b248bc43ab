//! Counts the rows of the restored tables.

use std::collections::BTreeMap;
use std::io;

use veritar_probe::{DumpedDatabase, TableName};

use super::prerequisites::shown;
use super::server::{Server, Session};
use crate::Failure;
use crate::confinement::{Lines, Watch};
use crate::counts::{Answers, Count, Counted};
use crate::plan::{PostgresPlan, postgres_text, quoted_name};

/// Partitions are assumed to be nested at most this deep. The limit ends a cycle in an edited dump.
const MAX_PARTITION_DEPTH: usize = 64;

/// Counts the rows and large objects in all databases of the dump.
pub(super) fn count(plan: &PostgresPlan<'_>, server: &Server<'_>, watch: &Watch<'_>) -> Result<Vec<Counted>, Failure> {
    let outline = plan.outline;
    let mut counted = Vec::new();
    for (name, database) in &outline.databases {
        if database.tables.is_empty() && database.large_objects == 0 {
            continue;
        }
        let encoding = database.encoding.as_deref().or(outline.encoding.as_deref());
        let session = Session { database: plan.target_of(name.as_deref()), encoding, ..Session::INITIAL };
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
        let (number, as_text) = (number.as_bytes(), postgres_text(&table));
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

    let large_objects = if database.large_objects > 0 { answers.last() } else { None };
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

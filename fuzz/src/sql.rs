//! SQL dumps: their detection, the probe, and the outlines from which restores are planned.

use veritar_archive::{SQL_HEAD_BYTES, SingleFile, SqlEngine, detect_sql_dump, may_start_sql_dump};
use veritar_probe::{
    ClientOutline, ClientOutlineReader, DumpOutline, OutlineReader, SqlStatement, damage_probe, has_dump_end_marker,
};

use crate::pieces::slices;
use crate::prober::{Prober, check_faults};
use crate::seeds::{self, Seeds};

// The last byte of the input selects one of these readers.
const DUMP: u8 = 0;
const MEMBER: u8 = 1;
const PART_OF_DUMP: u8 = 2;
const DUMP_OF_CLUSTER: u8 = 3;
const POSTGRES_OUTLINE: u8 = 4;
const MYSQL_OUTLINE: u8 = 5;
const SQLITE_OUTLINE: u8 = 6;
const READERS: u8 = 7;

/// The number of lines that are also read as single statements.
const SUMMARISED_LINES: usize = 16;

/// Reads SQL in pieces of any size, which must give the same result.
pub(crate) fn sql_dump(data: &[u8]) {
    let Some((reader, sql)) = data.split_last() else { return };
    let probe = Prober::named("sql-dump", b"dump.sql");
    match *reader % READERS {
        DUMP => check_probe(&probe, sql),
        MEMBER => check_probe(&Prober::new(|input| damage_probe(SingleFile::SqlDump, input), b"dump.sql"), sql),
        PART_OF_DUMP => check_probe(&probe.with_setting("end-marker", "none"), sql),
        DUMP_OF_CLUSTER => check_probe(&probe.with_setting("database", "shop"), sql),
        POSTGRES_OUTLINE => check_postgres_outline(sql),
        MYSQL_OUTLINE => check_client_outline(SqlEngine::Mysql, sql),
        _ => check_client_outline(SqlEngine::Sqlite, sql),
    }
}

pub(crate) fn seeds() -> Seeds {
    let postgres_readers = [[DUMP], [MEMBER], [DUMP_OF_CLUSTER], [POSTGRES_OUTLINE]];
    [
        seeds::with_endings(&seeds::own("sql_dump/postgres"), &postgres_readers),
        seeds::with_endings(&seeds::own("sql_dump/mysql"), &[[DUMP], [MEMBER], [PART_OF_DUMP], [MYSQL_OUTLINE]]),
        seeds::with_endings(&seeds::own("sql_dump/sqlite"), &[[DUMP], [MEMBER], [SQLITE_OUTLINE]]),
        seeds::with_endings(&seeds::own("sql_dump/other"), &[[DUMP], [MEMBER], [PART_OF_DUMP]]),
    ]
    .concat()
}

fn check_probe(probe: &Prober<'_>, sql: &[u8]) {
    let start = detect_sql_dump(sql).and_then(|start| start.offset);
    assert!(start.is_none_or(|offset| offset <= sql.len()));
    let _ = (may_start_sql_dump(sql), SqlEngine::of_sql(sql), has_dump_end_marker(sql));
    check_faults(&probe.run(&[sql]), sql);

    // The probe collects the head of a dump before it reads anything. A long comment after the first two lines fills
    // that head, so that the readers get the remaining lines in pieces.
    let header_bytes: usize = sql.split_inclusive(|byte| *byte == b'\n').take(2).map(|line| line.len()).sum();
    let (header, rest) = sql.split_at(header_bytes);
    let comment = format!("-- {}\n", "x".repeat(SQL_HEAD_BYTES));
    probe.run_with_head(&[header, comment.as_bytes()].concat(), rest);
}

fn check_postgres_outline(sql: &[u8]) {
    let outline = postgres_outline(&[sql]);
    let expected = without_words(&outline);
    for pieces in slices(sql) {
        assert_eq!(expected, without_words(&postgres_outline(&pieces)));
    }

    // A restore edits the dump at these positions while it streams past.
    let mut previous_end = 0;
    for (position, adjustment) in &outline.adjustments {
        assert!(previous_end <= position.start && position.start <= position.end, "{adjustment:?} at {position:?}");
        previous_end = position.end;
    }
    assert!(previous_end <= (sql.len() + OutlineReader::ENDING.len()) as u64);

    // A summary may only have words from the definitions of the dump, because any other word could be data.
    for line in sql.split(|byte| *byte == b'\n').take(SUMMARISED_LINES) {
        let statement = SqlStatement::parse(line);
        assert!(statement.summary(&DumpOutline::default()).iter().all(|byte| *byte == b'.'));
        let _ = (statement.summary(&outline), statement.starts_with("insert into"));
    }
}

fn postgres_outline(pieces: &[&[u8]]) -> DumpOutline {
    let mut reader = OutlineReader::default();
    for piece in pieces {
        reader.update(piece);
    }
    reader.finish()
}

/// Describes an outline without its last field, which is a set in random order.
fn without_words(outline: &DumpOutline) -> String {
    let text = format!("{outline:?}");
    text.rsplit_once("words: ").expect("an outline has words").0.to_owned()
}

fn check_client_outline(engine: SqlEngine, sql: &[u8]) {
    let outline = client_outline(engine, &[sql]);
    let expected = format!("{outline:?}");
    for pieces in slices(sql) {
        assert_eq!(expected, format!("{:?}", client_outline(engine, &pieces)));
    }

    for position in outline.external_changes.iter().chain(&outline.events).chain(&outline.replication) {
        assert!(position.start <= position.end && position.end <= sql.len() as u64, "{position:?}");
    }
    assert!(outline.expected_databases.is_subset(&outline.databases));
    assert!(outline.written_qualifiers.is_subset(&outline.qualifiers));
    assert!(outline.routine_qualifiers.is_subset(&outline.qualifiers));
}

fn client_outline(engine: SqlEngine, pieces: &[&[u8]]) -> ClientOutline {
    let mut reader = ClientOutlineReader::new(engine);
    for piece in pieces {
        reader.update(piece);
    }
    reader.finish()
}

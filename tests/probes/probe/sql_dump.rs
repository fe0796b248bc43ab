//! Dumps as SQL by real servers. What a dump says is compared with the database, and a dump that passes is restored.

use support::databases::MARIADB;
use support::launch::{tool, veritar};
use support::postgres::Server;
use support::shell::Shell;
use support::{pieces, program, verify_source, whole};
use veritar_core::Limits;
use veritar_core::code::Severity;
use veritar_probe::{ProbeInput, ProbeResult, ProbeSettings, find_probe};
use veritar_testkit::products::databases::{SQL_DUMP, mysql_dump};
use veritar_testkit::{encrypt, gzip};
use veritar_verify::{Archive, Verdict};

use super::{codes, fact, run_probe};

fn run(content: &[u8]) -> ProbeResult {
    run_probe("sql-dump", "x.sql", content, &ProbeSettings::new(), None)
}

/// The same in one piece, for many dumps.
fn run_once(content: &[u8]) -> ProbeResult {
    let (settings, limits) = (ProbeSettings::new(), Limits::default());
    let input = ProbeInput { path: b"x", size: 0, settings: &settings, limits: &limits, restore_time: None };
    let mut probe = (find_probe("sql-dump").unwrap().start)(&input);
    probe.update(content);
    probe.finish()
}

/// A whole dump has no fault, and every shorter one is truncated. Only the end of the last comment may be missing after
/// `end`.
fn assert_only_whole(name: &str, dump: &[u8], end: &str) {
    assert_eq!(run(dump).faults(), [], "{name}");
    let text = String::from_utf8_lossy(dump);
    let needed = text.rfind(end).unwrap_or_else(|| panic!("{name} has no {end}")) + end.len();
    let needed = needed - (text.len() - dump.len());
    for length in 0..dump.len() {
        let result = run_once(&dump[..length]);
        let expected: &[&str] = if length >= needed { &[] } else { &["sql/truncated-dump"] };
        // The first line alone does not show what the file is.
        if length > 60 || codes(&result) != ["sql/unknown-dump"] {
            assert_eq!(codes(&result), expected, "{name}, {length} of {} bytes: {:?}", dump.len(), result.faults());
        }
    }
}

#[test]
fn an_insert_in_a_procedure_restores_no_rows() {
    let schema = "--\n-- PostgreSQL database dump\n--\n\nCREATE TABLE public.log (\n    a integer,\n    b integer\n);\n\
        CREATE PROCEDURE public.p()\n    LANGUAGE sql\n    BEGIN ATOMIC\n DELETE FROM public.log;\n \
        INSERT INTO public.log (a, b)\n   VALUES (1, 2);\n INSERT INTO public.log (a)\n   VALUES (1);\nEND;\n";
    let end = "--\n-- PostgreSQL database dump complete\n--\n";
    assert_eq!(codes(&run([schema, end].concat().as_bytes())), ["dump/no-rows"]);
    assert_eq!(run([schema, "INSERT INTO public.log VALUES (1, 2);\n", end].concat().as_bytes()).faults(), []);
}

#[test]
#[ignore = "nightly: starts a PostgreSQL server and makes many backups"]
fn dumps_by_postgres() {
    let Some(server) = Server::start() else { return };
    server.shell(
        r#"createdb shop; createdb restored; psql -q shop <<'SQL'
create table goods (number int primary key, name text, picture bytea);
insert into goods values (1, E'a\nb\tc\\', '\x00ff'), (2, '-- PostgreSQL database dump complete', null), (3, '\.', null);
insert into goods values (4, E'it''s\n--\n-- PostgreSQL database dump complete\n--\n', null), (5, E'COPY x FROM stdin;\nx', null);
create table empty (number int);
create table one (line text);
insert into one values ('--'), ('-- PostgreSQL database dump'), ('pg_dump: error: x'), ('');
create table "it's ""new""" (number int);
create function example() returns text language plpgsql as $x$
begin
  -- don't
  return 'COPY goods (number, name) FROM stdin;
' || $$ it's $$ || E'\'' || $1;
exception when others then return null;
end $x$;
create function quoted() returns text language sql as $$ select '
COPY goods (number, name) FROM stdin;
' $$;
comment on table goods is 'it''s
COPY goods (number, name) FROM stdin;
pg_dump: quoted';
create rule kept as on delete to one do also (insert into one values ('a;'); insert into one values ('b'));
create function added(a int) returns int language sql begin atomic select 1; select case when a > 0 then 1 else 2 end; end;
create procedure filled() language sql begin atomic
  delete from empty; insert into goods (number, name) values (8, 'a'); insert into goods (number) values (9);
end;
create view some as select case when number > 0 then '(' end as "(", E'it''s\n(' as text from goods;
select lo_from_bytea(0, 'large object') \g /dev/null
SQL
        for options in "" --inserts --rows-per-insert=2 --data-only --schema-only "--create --clean" --verbose; do
            pg_dump $options shop 2> messages > "dump$(echo $options | tr -d ' ').sql"
        done
        pg_dump --verbose shop > mixed.sql 2>&1
        pg_dumpall > all.sql; pg_dumpall --globals-only > globals.sql
        psql -q -v ON_ERROR_STOP=1 -d restored -f dump.sql > log"#,
    );
    let read = |name: &str| std::fs::read(server.path(name)).unwrap();
    // Since 2025, PostgreSQL lifts a restriction in the last line.
    let dump = read("dump.sql");
    let last = String::from_utf8_lossy(&dump).trim_end().rsplit('\n').next().unwrap().to_owned();
    let end = if last == "--" { "database dump complete" } else { last.as_str() };
    assert_only_whole("dump.sql", &dump, end);
    assert_eq!(codes(&run(&read("dump--schema-only.sql"))), ["dump/no-rows"]);
    for name in ["--inserts", "--rows-per-insert=2", "--data-only", "--create--clean", "--verbose"] {
        let name = format!("dump{name}.sql");
        assert_eq!(run(&read(&name)).faults(), [], "{name}");
    }
    // This script is never read to its end, and does not lift the restriction.
    server.shell("pg_dump --format tar shop > shop.tar; tar -xOf shop.tar restore.sql > script.sql");
    assert_eq!(run(&read("script.sql")).faults(), []);
    assert_only_whole("globals.sql", &read("globals.sql"), "cluster dump complete");
    assert_eq!(run(&read("all.sql")).faults(), []);
    let result = run(&dump);
    assert_eq!((fact(&result, "tables"), fact(&result, "rows")), (vec!["4"], vec!["9"]));
    assert_eq!(fact(&result, "program"), ["pg_dump"]);
    assert_eq!(fact(&run(&read("dump--create--clean.sql")), "database"), ["shop"]);
    assert_eq!(codes(&run(&read("mixed.sql"))), ["sql/program-message"]);
    // Windows changes line ends, and a dump may follow another.
    let lines = String::from_utf8(dump.clone()).unwrap();
    assert_eq!(run(lines.replace('\n', "\r\n").as_bytes()).faults(), []);
    let inserts = String::from_utf8(read("dump--inserts.sql")).unwrap();
    assert_eq!(codes(&run(inserts.replace('\n', "\r\n").as_bytes())), ["mangled/newlines"]);
    assert_eq!(run(&[&read("globals.sql")[..], &dump, b"ANALYZE;\n"].concat()).faults(), []);
    assert_eq!(codes(&run(&dump.repeat(2))), ["sql/overwritten-table"]);
    for cut in ["1\ta", "2\t--", "\nCREATE TABLE", "ADD CONSTRAINT"] {
        let at = lines.find(cut).unwrap() + 2;
        assert_eq!(codes(&run(&[&dump[..at], b"\n", &dump].concat())), ["sql/truncated-dump"], "{cut}");
    }
}

/// Writes dumps of a small database.
const MARIADB_DUMPS: &str = r#"
    options="--no-defaults -S s -u root"
    mariadb $options <<'SQL'
create database shop; create database restored; use shop;
create table goods (number int primary key, name text, picture blob, flag bit(1)) comment 'it\'s\nnew';
insert into goods values (1, 'a\nb\t\'c\\', x'00ff', 1), (2, '-- Dump completed', null, 0), (3, 'x\n-- Dump completed\n', x'001a0a0d27', 1);
create table empty (number int);
delimiter //
create procedure example() begin
-- Dump completed
select 'it''s'; end//
create trigger changed before insert on goods for each row begin set new.name = '-- x'; end//
delimiter ;
create view some as select * from goods;
create table `new
line` (`a
b` int); insert into `new
line` values (1), (2);
SQL
    dump() { name=$1; shift; mariadb-dump $options "$@" > $name.sql; }
    dump dump shop; dump databases --routines --events --databases shop; dump all --all-databases
    dump hex --hex-blob --skip-extended-insert shop; dump undated --skip-dump-date shop
    mariadb $options restored -e 'create table gone (a int); create view broken as select * from gone; create table kept (a int); drop table gone'
    dump forced --force restored 2> log || true
    dump uncommented --skip-comments shop; dump compact --compact shop
    mkdir tab; dump tab --tab=$PWD/tab shop; mv tab/goods.sql tab.sql
    mariadb $options -e 'create database new; create database chat default character set utf8mb4'
    mariadb $options --default-character-set=utf8mb4 chat -e "create table said (line text); insert into said values ('😀')"
    dump new new; dump unfilled --no-data shop; dump chat chat; dump narrow --default-character-set=utf8 chat
    mariadb $options restored < databases.sql"#;

#[test]
#[ignore = "nightly: starts MariaDB"]
fn dumps_by_mariadb() {
    if !program("mariadb-install-db") {
        return;
    }
    let shell = Shell::new(&format!("{MARIADB}{MARIADB_DUMPS}"));
    let read = |name: &str| shell.read(&format!("{name}.sql"));
    assert_only_whole("dump", &read("dump"), "\n-- Dump completed");
    for (name, code) in [("new", "dump/no-table"), ("unfilled", "dump/no-rows"), ("narrow", "dump/lost-characters")] {
        assert_eq!(codes(&run(&read(name))), [code], "{name}");
    }
    assert!(String::from_utf8(read("narrow")).unwrap().contains("('?')"));
    // It has a note in place of the view.
    assert_eq!(codes(&run(&read("forced"))), ["sql/program-message"]);
    for name in ["databases", "hex", "undated", "tab", "chat"] {
        assert_eq!(run(&read(name)).faults(), [], "{name}");
    }
    assert_eq!(run_once(&read("all")).faults(), []);
    // Without comments, the last statement shows that the dump is complete; with `--compact`, nothing does.
    assert_eq!(run(&read("uncommented")).faults(), []);
    let uncommented = read("uncommented");
    assert_eq!(codes(&run(&uncommented[..uncommented.len() - 100])), ["sql/truncated-dump"]);
    let compact = read("compact");
    assert_eq!(codes(&run(&compact)), ["sql/no-end-marker"]);
    assert_eq!(codes(&run(&compact[..compact.len() - 20])), ["sql/truncated-dump"]);
    let result = run(&read("dump"));
    assert_eq!((fact(&result, "tables"), fact(&result, "database")), (vec!["3"], vec!["shop"]));
    assert_eq!(fact(&result, "program"), ["mariadb-dump"]);
}

#[test]
fn dumps_by_sqlite() {
    if !program("sqlite3") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let shell = |script: &str| {
        let output = tool("sh").args(["-e", "-c", script]).current_dir(folder.path()).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        output.stdout
    };
    let dump = shell(
        r#"sqlite3 x.db "create table [it's] (a, \`b'c\`); create table t (a text, b);
            insert into t values ('x' || char(10) || 'COMMIT;' || char(10), x'00ff'), ('it''s', 'a\');
            create trigger r after insert on t begin insert into t values ('COMMIT;', 1); end;
            create view v as select 'a
COMMIT;
' /* it's */ -- it's
;"; sqlite3 x.db .dump"#,
    );
    std::fs::write(folder.path().join("dump.sql"), &dump).unwrap();
    assert_eq!(shell("sqlite3 y.db < dump.sql; sqlite3 y.db .dump"), dump);
    assert_only_whole("sqlite", &dump, "COMMIT;");
    assert_eq!(fact(&run(&dump), "tables"), ["2"]);
    // sqlite3 makes a new database if the path is wrong.
    assert_eq!(codes(&run(&shell("sqlite3 new.db .dump"))), ["sqlite/missing-table"]);
    let failed = String::from_utf8(dump).unwrap() + "x";
    let failed = failed.replace("COMMIT;\nx", "ROLLBACK; -- due to errors\n");
    assert_eq!(codes(&run(failed.as_bytes())), ["sql/program-message"]);
}

/// The start and end of an export by phpMyAdmin 5.
const PHP_MY_ADMIN: &str = "-- phpMyAdmin SQL Dump
-- version 5.2.1
-- https://www.phpmyadmin.net/
--
-- Host: localhost
-- Server version: 10.4.11-MariaDB

SET SQL_MODE = \"NO_AUTO_VALUE_ON_ZERO\";
START TRANSACTION;

/*!40101 SET @OLD_CHARACTER_SET_CLIENT=@@CHARACTER_SET_CLIENT */;
/*!40101 SET @OLD_COLLATION_CONNECTION=@@COLLATION_CONNECTION */;
/*!40101 SET NAMES utf8mb4 */;

--
-- Database: `shop`
--
CREATE TABLE `goods` (
  `number` int(11) NOT NULL
);
COMMIT;

/*!40101 SET CHARACTER_SET_CLIENT=@OLD_CHARACTER_SET_CLIENT */;
/*!40101 SET COLLATION_CONNECTION=@OLD_COLLATION_CONNECTION */;
";

#[test]
fn exports_by_phpmyadmin_end_with_a_setting() {
    assert_only_whole("phpMyAdmin", PHP_MY_ADMIN.as_bytes(), "@OLD_COLLATION_CONNECTION");
    // HeidiSQL has the same end.
    let other = PHP_MY_ADMIN.replace("phpMyAdmin SQL Dump", "Host: localhost");
    assert_eq!(codes(&run(other.as_bytes())), ["dump/no-rows"]);
    let half = other.split_once("COMMIT;").unwrap().0;
    assert_eq!(codes(&run(half.as_bytes())), ["sql/no-end-marker", "dump/no-rows"]);
    let result = run(PHP_MY_ADMIN.as_bytes());
    assert_eq!((fact(&result, "server-version"), fact(&result, "database")), (vec!["10.4.11-MariaDB"], vec!["shop"]));
}

/// HeidiSQL names itself in the user's language, so only its statements show where its export ends.
#[test]
fn a_file_by_an_unknown_program_passes_only_with_its_end_marker() {
    let rows: String = (0..9).map(|row| format!("INSERT INTO `t` (`x`) VALUES\r\n\t({row});\r\n")).collect();
    let export = format!(
        "-- Host: db\r\n/*!40111 SET @OLD_SQL_NOTES=@@SQL_NOTES, SQL_NOTES=0 */;\r\nCREATE TABLE `t` (`x` int);\r\n\
         {rows}/*!40111 SET SQL_NOTES=IFNULL(@OLD_SQL_NOTES, 1) */;"
    );
    let verdict = |content: &[u8]| verify_source("shop.sql", whole(content), 1).verdict;
    assert_eq!(verdict(export.as_bytes()), Verdict::Pass);
    assert_eq!(verdict(&gzip(export.as_bytes())), Verdict::Pass);
    for (line_end, _) in export.match_indices('\n') {
        assert_ne!(verdict(&export.as_bytes()[..=line_end]), Verdict::Pass, "{line_end} bytes");
    }
}

#[test]
fn dumps_without_end_marker_are_inconclusive() {
    let unsaved: Vec<&str> = PHP_MY_ADMIN.lines().filter(|line| !line.contains("@OLD_")).collect();
    assert_eq!(codes(&run((unsaved.join("\n") + "\n").as_bytes())), ["sql/no-end-marker"]);
    // Programs and people may end their SQL in any way.
    assert_eq!(codes(&run(b"-- goods\ncreate table goods (number int)\nGO\n")), ["sql/no-end-marker", "dump/no-rows"]);
    assert_eq!(codes(&run("x".repeat(20_000).as_bytes())), ["sql/unknown-dump"]);
    let compact = "/*!40101 SET character_set_client = utf8 */;\nCREATE TABLE `x` (\n  `y` int\n);\n";
    assert_eq!(verify_source("compact", whole(compact.as_bytes()), 1).verdict, Verdict::Inconclusive);
}

#[test]
fn damaged_dumps_fail() {
    let mysql = mysql_dump("shop", "8.0.36");
    let warning = "mysqldump: [Warning] Using a password on the command line interface can be insecure.\n";
    assert_eq!(run(mysql.replace('\n', "\r\n").as_bytes()).faults(), []);
    let zeros = mysql.replace("(1),(2)", "(1)\0\0\0\0");
    let message = mysql.replace("INSERT", "mysqldump: Couldn't execute 'SHOW FIELDS'\nINSERT");
    for (dump, expected) in [
        (format!("{warning}{mysql}"), "sql/program-message"),
        ("mysqldump: Got error: 1045: \"Access denied\" when trying to connect\n".to_owned(), "sql/program-message"),
        (message, "sql/program-message"),
        (zeros, "sql/not-text"),
        (SQL_DUMP.replace("salt\n", "salt\npg_dump: error: lost\n").replace("\\.\n", ""), "sql/truncated-dump"),
        (SQL_DUMP.replace("'UTF8'", "'UTF8"), "sql/truncated-dump"),
    ] {
        assert_eq!(codes(&run(dump.as_bytes())), [expected], "{dump}");
        let outcome = verify_source("dump", whole(dump.as_bytes()), 1);
        assert_eq!(outcome.verdict, Verdict::Fail, "{dump}: {:#?}", outcome.findings);
    }
    let cut = SQL_DUMP.split_once("salt").unwrap().0.to_owned() + "pg_dump: error: connection lost\n";
    assert!(run(cut.as_bytes()).faults()[0].message.ends_with("it ends with \"pg_dump: error: connection lost\""));
}

#[test]
fn dumps_are_judged_inside_their_layers() {
    // Longer than what is read ahead to know the size.
    let rows = format!("2\t{}\n", "x".repeat(99)).repeat(4_000);
    let long = SQL_DUMP.replace("2\tsalt\n", &rows);
    for dump in [SQL_DUMP, &long] {
        let cut = &dump[..dump.len() - 60];
        let mut contents = Vec::new();
        for layers in [0, 1, 2] {
            let wrap = |dump: &str| match layers {
                0 => dump.as_bytes().to_vec(),
                1 => gzip(dump.as_bytes()),
                _ => encrypt(&gzip(dump.as_bytes())),
            };
            for threads in [1, 3] {
                let outcome = verify_source("dump", pieces(&wrap(dump), &[65_537]), threads);
                assert_eq!(outcome.verdict, Verdict::Pass, "{:#?}", outcome.findings);
                assert_eq!(outcome.rules[0].id, "sql-dump");
                assert_eq!(outcome.inventory.content_bytes, dump.len() as u64);
                contents.push(outcome.content);
                assert_eq!(verify_source("cut", whole(&wrap(cut)), threads).verdict, Verdict::Fail);
            }
        }
        assert!(contents.iter().all(|content| content.is_some() && *content == contents[0]));
    }
    // The limit of the layer explains why the dump ends early.
    let mut options = support::options(1);
    options.read.limits.output_bytes = 1_000;
    let archive = Archive::from_source("limited", whole(&gzip(long.as_bytes())));
    let outcome = veritar_verify::verify(archive, &options, &mut support::secrets()).unwrap();
    assert_eq!(outcome.verdict, Verdict::Inconclusive, "{:#?}", outcome.findings);
}

#[test]
fn folders_of_dumps_pass() {
    let folder = tempfile::tempdir().unwrap();
    let verify = || {
        let mut command = veritar();
        command.arg("verify").arg(folder.path());
        let output = command.output().unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    let write = |name: &str, bytes: &[u8]| std::fs::write(folder.path().join(name), bytes).unwrap();
    write("shop.sql", SQL_DUMP.as_bytes());
    write("shop.sql.gz", &gzip(SQL_DUMP.as_bytes()));
    write("garden-2021-09-13", mysql_dump("garden", "8.0.36").as_bytes());
    let (code, out) = verify();
    assert!(code == Some(0) && out.contains("3 archives"), "{out}");
    write("empty.sql", b"");
    let (code, out) = verify();
    assert!(code == Some(1) && out.contains("source/empty"), "{out}");
}

/// A part is lost between two rows. The programs that restore such dumps refuse the row, or the whole statement.
#[test]
fn lost_parts_leave_wrong_rows() {
    let mysql = mysql_dump("shop", "8.0.36").replace("(1),(2)", "(1,'bread'),(2,'salt'),(3,'oil')");
    let rows = ["1,'bread'", "2,'salt'", "3,'oil'"].map(|row| format!("INSERT INTO public.goods VALUES ({row});\n"));
    let sqlite = format!("BEGIN TRANSACTION;\nCREATE TABLE goods(a, b);\n{}COMMIT;\n", rows.concat());
    let inserts =
        SQL_DUMP.replace("COPY public.goods (number, name) FROM stdin;\n1\tbread\n2\tsalt\n\\.\n", &rows.concat());
    for (dump, lost) in [
        (SQL_DUMP, "\tbread"),
        (SQL_DUMP, "\n2"),
        (&mysql, "),(2"),
        (&mysql, "bread'"),
        (&sqlite, ",'bread'"),
        (&sqlite, ");\nINSERT INTO public.goods VALUES (2"),
        (&inserts, ",'salt'"),
    ] {
        assert_eq!(run(dump.as_bytes()).faults(), [], "{dump}");
        assert!(dump.contains(lost), "{lost}");
        let damaged = dump.replacen(lost, "", 1);
        assert_eq!(codes(&run(damaged.as_bytes())), ["sql/wrong-columns"], "{damaged}");
    }
}

/// Messages of other programs and gaps: the clients stop there, or leave out what follows.
#[test]
fn foreign_text_fails() {
    let mysql = mysql_dump("shop", "8.0.36");
    let message = "Connection reset by peer\n";
    for (dump, expected) in [
        // Rows without their `COPY`, and a message in front of it.
        (SQL_DUMP.replace("COPY public.goods (number, name) FROM stdin;\n", ""), "sql/syntax-error"),
        (SQL_DUMP.replace("COPY", "bash: warning: it's\nCOPY"), "sql/syntax-error"),
        (SQL_DUMP.replace("\nCOPY", "\n\\N\tx\nCOPY"), "sql/syntax-error"),
        (mysql.replace("INSERT", &format!("{message}INSERT")), "sql/syntax-error"),
        (mysql.replace("),(", &format!("),\n{message}(")), "sql/syntax-error"),
        (mysql.replace("),(", ")\n("), "sql/syntax-error"),
    ] {
        assert_eq!(codes(&run(dump.as_bytes())), [expected], "{dump}");
    }
    // `psql` skips a setting after a message, `mysql` stops.
    for (dump, expected) in [(SQL_DUMP, Verdict::Pass), (&mysql, Verdict::Fail)] {
        let outcome = verify_source("dump", whole(format!("Welcome to db1\n{dump}").as_bytes()), 1);
        assert_eq!(outcome.verdict, expected, "{:#?}", outcome.findings);
        assert!(outcome.findings.iter().any(|finding| finding.code.id == "sql/program-message"), "{dump}");
    }
    // All tables are restored before a message after the end.
    for dump in [SQL_DUMP, &mysql] {
        let result = run(format!("{dump}{message}").as_bytes());
        assert_eq!(codes(&result), ["sql/syntax-error"], "{dump}");
        assert_eq!(result.faults()[0].severity, Some(Severity::Warning), "{dump}");
    }
}

/// With `2>&1`, a message can land at any byte. sqlite3 decides which of these dumps can still be restored.
#[test]
fn a_message_in_an_insert_fails_if_the_restore_does() {
    if !program("sqlite3") {
        return;
    }
    let start =
        "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a,b,c);\nINSERT INTO t(a,b,c) VALUES(1,'',2);\n";
    let statement = "INSERT INTO t(a,b,c) VALUES(1155,'note: text',NULL);\n";
    let mut restored = 0;
    for position in 0..statement.len() {
        let (before, after) = statement.split_at(position);
        let dump = format!("{start}{before}sudo: unable to resolve host db1\n{after}COMMIT;\n");
        let is_restored = tool("sqlite3").args([":memory:", &dump]).output().unwrap().status.success();
        assert_eq!(run(dump.as_bytes()).faults().is_empty(), is_restored, "{dump}");
        restored += usize::from(is_restored);
    }
    // These are the positions inside the string.
    assert_eq!(restored, "note: text".len() + 1);
}

/// Puts fragments together in random order: the result must not depend on how the dump is cut into pieces.
#[test]
fn results_do_not_depend_on_pieces() {
    const FRAGMENTS: [&str; 26] = [
        "'",
        "''",
        "E'",
        "\"",
        "$$",
        "$x$",
        "$1",
        "\\",
        "\\'",
        "--",
        "/*",
        "*/",
        "`",
        "[",
        ";",
        "\n",
        "\r\n",
        " ",
        "a",
        "\\.\n",
        "COPY a (b, c) FROM stdin;\n",
        "COPY a FROM stdin;\n",
        "\n--\n-- PostgreSQL database dump\n--\n",
        "COMMIT;\n",
        "DELIMITER ;;\n",
        "-- Dump completed\n",
    ];
    let mut state = 1_u64;
    let mut random = |below: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(state >> 33).unwrap() % below
    };
    let mut ends = std::collections::BTreeSet::new();
    for number in 0..600 {
        let starts =
            ["-- PostgreSQL database dump\n", "BEGIN TRANSACTION;\n", "-- MySQL dump 10.13\n", "pg_dump: x\n--\n"];
        let mut dump = starts[number % starts.len()].to_owned();
        (0..random(60)).for_each(|_| dump.push_str(FRAGMENTS[random(FRAGMENTS.len())]));
        ends.extend(run(dump.as_bytes()).faults().iter().map(|fault| fault.message.clone()));
    }
    for place in ["a statement", "a comment", "quotes", "the rows of a table", "a routine"] {
        assert!(ends.iter().any(|message| message.contains(&format!("inside {place}"))), "{place}: {ends:#?}");
    }
}

/// Only rows can have lost characters, and they follow the definition of their table.
#[test]
fn a_question_mark_before_the_table_is_no_lost_character() {
    let dump = |comment: &str, value: &str| {
        format!(
            "-- MySQL dump 10.13\n/*!40101 SET NAMES utf8 */;\nCREATE TABLE `t` (\n  `a` text COMMENT '{comment}'\n\
             ) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4;\nINSERT INTO `t` VALUES ('{value}');\n-- Dump completed\n"
        )
    };
    assert_eq!(run(dump("why?", "tea").as_bytes()).faults(), []);
    assert_eq!(codes(&run(dump("why", "tea ?").as_bytes())), ["dump/lost-characters"]);
}

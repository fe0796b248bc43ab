//! Databases by the real SQLite, whose `PRAGMA integrity_check` is compared with the probe.

use std::io::Write as _;
use std::path::Path;
use std::process::Stdio;

use support::launch::{tool, veritar};
use support::members::{add, verify};
use support::{program, verify_source, whole};
use veritar_core::Limits;
use veritar_probe::{ProbeInput, ProbeResult, ProbeSettings, find_probe};
use veritar_testkit::gzip;
use veritar_testkit::mangled::random;
use veritar_testkit::products::databases::sqlite;
use veritar_verify::Verdict;

use super::{codes, fact, run_probe};

/// Tables and indexes of all kinds, rows with overflow pages, and free pages. There is no view, because with one,
/// `integrity_check` of SQLite 3.40 may leave out the freelist and lost pages.
const SCHEMA: &str = "
create table goods(number integer primary key, name text, price real, picture blob);
create index by_name on goods(name, price);
create index by_price on goods(price desc) where price > 10;
create table pairs(a, b, c, primary key(a, b)) without rowid;
with recursive n(i) as (select 1 union all select i + 1 from n where i < ROWS)
insert into goods select i * 3 - 300, 'name ' || i * 7919 % 1000, i / 7.0, case when i % 10 = 0 then randomblob(i * 15) end from n;
insert into pairs select number, name, zeroblob(number % 700) from goods;
create table gone as select * from goods;
drop table gone;
delete from goods where number % 5 = 0;
";

/// The names of these tables are so long that the row of the schema needs overflow pages in small pages.
const MORE: &str = "
create virtual table search using fts5(body);
insert into search select name from goods;
create table \"a table with a long name, so that its row in the schema is long, too\"(a unique, b);
insert into \"a table with a long name, so that its row in the schema is long, too\" select name || number, number from goods;
alter table goods add column more default 5;
create view names as select name from goods;
analyze;
";

/// Runs `sqlite3` on these commands, and returns what it writes. Errors are part of the tests.
pub(super) fn sqlite3(folder: &Path, commands: &str) -> String {
    let mut child = tool("sqlite3")
        .args(["-batch", "-init", "/dev/null"])
        .current_dir(folder)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut input = child.stdin.take().unwrap();
    let output = std::thread::scope(|scope| {
        scope.spawn(move || input.write_all(commands.as_bytes()).unwrap());
        child.wait_with_output().unwrap()
    });
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Checks the content in one piece, for many databases.
fn run_once(content: &[u8]) -> ProbeResult {
    let (settings, limits) = (ProbeSettings::new(), Limits::default());
    let input = ProbeInput { path: b"x", size: 0, settings: &settings, limits: &limits, restore_time: None };
    let mut probe = (find_probe("sqlite").unwrap().start)(&input);
    probe.update(content);
    probe.finish()
}

#[test]
fn healthy_databases_have_no_fault() {
    if !program("sqlite3") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let mut names = Vec::new();
    let mut commands = String::new();
    for (page_size, vacuum, encoding, journal) in [
        (512, 0, "UTF-8", "delete"),
        (512, 1, "UTF-16le", "delete"),
        (1024, 2, "UTF-16be", "wal"),
        (4096, 0, "UTF-8", "wal"),
        (4096, 1, "UTF-8", "delete"),
        (65536, 2, "UTF-8", "delete"),
    ] {
        let name = format!("{page_size}-{vacuum}.db");
        commands += &format!(
            ".open new-{name}
pragma synchronous = off; pragma page_size = {page_size}; pragma auto_vacuum = {vacuum}; pragma encoding = '{encoding}';
begin; {} {MORE} commit; pragma journal_mode = {journal};
.backup {name}
.open {name}
.print @
pragma integrity_check; pragma page_count; pragma freelist_count;
select count(*) from sqlite_schema where type = 'table' and name not like 'sqlite_%';
pragma encoding;
",
            SCHEMA.replace("ROWS", "500")
        );
        names.push((name, page_size, journal));
    }
    let output = sqlite3(folder.path(), &commands);
    let figures: Vec<&str> = output.split("@\n").skip(1).collect();
    assert_eq!(figures.len(), names.len(), "{output}");
    for ((name, page_size, journal), figures) in names.iter().zip(figures) {
        let lines: Vec<&str> = figures.lines().collect();
        let content = std::fs::read(folder.path().join(name)).unwrap();
        let result = if *page_size < 4096 {
            run_probe("sqlite", name, &content, &ProbeSettings::new(), None)
        } else {
            run_once(&content)
        };
        assert_eq!(result.faults(), [], "{name}");
        let values = ["pages", "free-pages", "tables", "encoding"].map(|name| fact(&result, name).concat());
        assert_eq!(("ok", values.each_ref().map(String::as_str)), (lines[0], [lines[1], lines[2], lines[3], lines[4]]));
        assert_eq!(fact(&result, "page-size"), [page_size.to_string()]);
        assert_eq!(fact(&result, "journal-mode"), [if *journal == "wal" { "wal" } else { "rollback" }], "{name}");
        for file in [content.clone(), gzip(&content)] {
            let outcome = verify_source("app.db", whole(&file), 1);
            assert_eq!(
                (outcome.verdict, outcome.rules[0].id.as_str()),
                (Verdict::Pass, "sqlite"),
                "{:?}",
                outcome.findings
            );
        }
        // Any shorter file is truncated, and that is its only fault.
        for part in 1..8 {
            let cut = &content[..content.len() * part / 8 - part];
            assert_eq!(codes(&run_once(cut)), ["sqlite/truncated"], "{name}, {part} eighths");
        }
    }
}

/// What `integrity_check` finds only by comparing values. Such a database passes.
pub(super) const CONTENT_ONLY: [&str; 3] =
    ["missing from index", "not in PRIMARY KEY order", "wrong # of entries in index"];

#[test]
fn damage_is_found_as_by_integrity_check() {
    if !program("sqlite3") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let bases = [(512, 0), (512, 1), (1024, 2), (4096, 0)];
    let create = bases.map(|(page_size, vacuum)| {
        let schema = SCHEMA.replace("ROWS", &(page_size / 4).to_string());
        format!(
            ".open {page_size}-{vacuum}.db\npragma synchronous = off; pragma page_size = {page_size};
             pragma auto_vacuum = {vacuum}; begin; {schema} commit;\n"
        )
    });
    sqlite3(folder.path(), &create.concat());
    let mut damaged = Vec::new();
    let mut commands = String::new();
    for (page_size, vacuum) in bases {
        let good = std::fs::read(folder.path().join(format!("{page_size}-{vacuum}.db"))).unwrap();
        let pages = good.len() / page_size;
        for (seed, numbers) in random(8 * 120, page_size as u64 + vacuum).chunks_exact(8).enumerate() {
            let number = |index: usize| usize::from(u16::from_le_bytes([numbers[index], numbers[index + 1]]));
            let (page, other) = (number(0) % pages * page_size, number(2) % pages * page_size);
            let mut bytes = good.clone();
            match seed % 6 {
                // The freelist is lost.
                _ if seed == 0 => bytes[32..40].fill(0),
                0 => bytes[page..][..page_size].fill(0),
                1 => bytes.copy_within(other..other + page_size, page),
                2 => {
                    let (first, second) = (page.min(other), page.max(other));
                    let (start, end) = bytes.split_at_mut(second);
                    if first < second {
                        start[first..][..page_size].swap_with_slice(&mut end[..page_size]);
                    }
                }
                3 => bytes[page + number(4) % 12] = numbers[6],
                4 => bytes[number(4) % 100] = numbers[6],
                _ => bytes[page + 8 + number(4) % 40] = numbers[6],
            }
            if bytes == good {
                continue;
            }
            let name = format!("{page_size}-{vacuum}-{seed}");
            std::fs::write(folder.path().join(&name), &bytes).unwrap();
            // With a limit of 1, `integrity_check` leaves out the freelist. It never reads the last columns of tables
            // WITHOUT ROWID.
            commands += &format!(
                ".open {name}\n.print @\npragma integrity_check(3);
                 select 'read ' || count(picture) from goods; select 'read ' || count(c) from pairs;\n"
            );
            damaged.push((name, bytes));
        }
    }
    let output = sqlite3(folder.path(), &commands);
    let verdicts: Vec<&str> = output.split("@\n").skip(1).collect();
    assert_eq!(verdicts.len(), damaged.len());
    let mut found = std::collections::BTreeSet::new();
    for ((name, bytes), verdict) in damaged.iter().zip(verdicts) {
        let result = run_once(bytes);
        found.extend(codes(&result));
        let is_healthy = verdict.starts_with("ok\n") && verdict.matches("read ").count() == 2;
        if is_healthy {
            assert_eq!(result.faults(), [], "{name} is healthy");
        } else if !CONTENT_ONLY.iter().any(|part| verdict.contains(part)) {
            assert_ne!(result.faults(), [], "{name}: {verdict}");
        }
    }
    for code in ["sqlite/header", "sqlite/damaged-pages", "sqlite/freelist", "sqlite/lost-pages", "sqlite/truncated"] {
        assert!(found.contains(code), "{code} is not in {found:?}");
    }
}

#[test]
fn files_that_sqlite_refuses() {
    let good = sqlite("goods", &["bread", "salt"]);
    let run = |content: &[u8], tables: &[&str]| {
        let tables = tables.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        let settings = ProbeSettings::from([("tables".to_owned(), tables)]);
        run_probe("sqlite", "state.db", content, &settings, None)
    };
    assert_eq!(run(&good, &["Goods"]).faults(), []);
    assert_eq!(codes(&run(&good, &["goods", "kine"])), ["sqlite/missing-table"]);
    assert_eq!(codes(&run(b"", &[])), ["sqlite/missing-table"]);
    assert_eq!(codes(&run(&good[..50], &[])), ["sqlite/truncated"]);
    assert_eq!(codes(&run(&[0; 4096], &[])), ["sqlite/header"]);
    // The page size, the version for reading, and the payload fractions.
    for (offset, value) in [(16, 3), (19, 3), (21, 65)] {
        let mut bytes = good.clone();
        bytes[offset] = value;
        assert_eq!(codes(&run(&bytes, &[])), ["sqlite/header"], "byte {offset}");
    }
    // `sqlite3 wrong-path.db \".backup FILE\"` writes an empty database.
    if program("sqlite3") {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("good.db"), &good).unwrap();
        let output =
            sqlite3(folder.path(), ".open wrong.db\n.backup empty.db\n.open good.db\npragma integrity_check;\n");
        assert_eq!(output, "ok\n");
        let empty = std::fs::read(folder.path().join("empty.db")).unwrap();
        assert_eq!(codes(&run(&empty, &[])), ["sqlite/missing-table"]);
    }
}

#[test]
fn databases_in_folders_are_found() {
    let folder = tempfile::tempdir().unwrap();
    let verify = || {
        let mut command = veritar();
        let output = command.args(["verify", "--verbose"]).arg(folder.path()).output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
    };
    let good = sqlite("goods", &["bread", "salt"]);
    std::fs::write(folder.path().join("app.db"), &good).unwrap();
    std::fs::write(folder.path().join("app.db.gz"), gzip(&good)).unwrap();
    let (status, output) = verify();
    assert_eq!(status, Some(0), "{output}");
    assert!(!output.contains("sqlite/write-ahead-log"), "{output}");
    // Written by a program that uses the database.
    std::fs::write(folder.path().join("app.db-wal"), "changes").unwrap();
    let (status, output) = verify();
    assert_eq!((status, output.matches("sqlite/write-ahead-log").count()), (Some(0), 1), "{output}");
    // The first block was lost.
    std::fs::write(folder.path().join("other.db"), [0; 8192]).unwrap();
    assert_eq!(verify().0, Some(1));
}

/// Copies a database in the middle of a transaction, as a backup does that only copies files.
#[test]
fn unfinished_transactions_are_undone_with_their_journal() {
    if !program("sqlite3") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let output = sqlite3(
        folder.path(),
        ".open app.db
pragma cache_size = 2;
create table t(a integer primary key, b text); create index i on t(b);
with recursive n(i) as (select 1 union all select i + 1 from n where i < 2000) insert into t select i, 'name ' || i from n;
begin; delete from t where a % 2 = 0; insert into t(b) select b || b from t;
.shell mkdir alone both; cp app.db alone; cp app.db app.db-journal both
commit;
.shell cp -r both restored
.open alone/app.db
pragma integrity_check(1);
.open restored/app.db
pragma integrity_check(1);
",
    );
    assert!(output.starts_with("***") && output.ends_with("ok\n"), "{output}");
    let verify = |name: &str| {
        let mut command = veritar();
        let output = command.arg("verify").arg(folder.path().join(name)).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        (output.status.code(), text.contains("sqlite/rollback-journal"), text)
    };
    for (name, expected) in
        [("alone/app.db", (Some(1), false)), ("both/app.db", (Some(0), true)), ("app.db", (Some(0), false))]
    {
        let (code, has_journal, text) = verify(name);
        assert_eq!((code, has_journal), expected, "{name}: {text}");
    }
    // A journal that SQLite ignores does not excuse damage.
    std::fs::write(folder.path().join("alone/app.db-journal"), [0; 512]).unwrap();
    assert_eq!(verify("alone/app.db").0, Some(1));
    let journal = folder.path().join("both/app.db-journal");
    let mut bytes = std::fs::read(&journal).unwrap();
    bytes.truncate(5_000);
    std::fs::write(&journal, bytes).unwrap();
    assert_eq!(verify("both/app.db").0, Some(1));
}

/// A copy that was made while a program had the database open: the first checkpoint comes with 1,000 pages.
#[test]
fn changes_in_a_write_ahead_log_are_restored_with_it() {
    if !program("sqlite3") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let output = sqlite3(
        folder.path(),
        ".open app.db
pragma journal_mode = wal;
create table t(a);
with recursive n(i) as (select 1 union all select i + 1 from n where i < 2000) insert into t select i from n;
.shell mkdir alone both; cp app.db alone; cp app.db app.db-wal both; cp -r both restored
.open restored/app.db
select count(*) from t;
",
    );
    assert_eq!(output, "wal\n2000\n");
    let verify = |name: &str| {
        let mut command = veritar();
        let output = command.arg("verify").arg(folder.path().join(name)).output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
    };
    let (code, text) = verify("alone/app.db");
    assert_eq!(code, Some(1), "{text}");
    let (code, text) = verify("both/app.db");
    assert_eq!(code, Some(0), "{text}");
    assert!(text.contains("restore both files"), "{text}");
    // The same in the tar of a site that no rule set describes.
    for (name, expected) in [("alone", Some(1)), ("both", Some(3))] {
        let mut tar = tool("tar");
        assert!(tar.current_dir(folder.path()).args(["-cf", "site.tar", name]).status().unwrap().success());
        let (code, text) = verify("site.tar");
        assert_eq!(code, expected, "{text}");
    }
    // SQLite ignores a log from its first damaged frame on.
    let log = folder.path().join("both/app.db-wal");
    let mut bytes = std::fs::read(&log).unwrap();
    bytes[100] ^= 1;
    std::fs::write(&log, bytes).unwrap();
    assert_eq!(verify("both/app.db").0, Some(1));
}

/// The folder of k3s, copied while it ran.
#[test]
fn databases_in_archives_are_judged_with_their_log() {
    if !program("sqlite3") {
        return;
    }
    let rows = |from, to| {
        format!(
            "insert into kine with recursive n(i) as (select {from} union all select i + 1 from n where i < {to}) select i, hex(randomblob(200)) from n;"
        )
    };
    for (vacuum, before) in [(0, ""), (0, "pragma wal_checkpoint(truncate);"), (1, "pragma wal_checkpoint(truncate);")]
    {
        let folder = tempfile::tempdir().unwrap();
        let commands = format!(
            ".open state.db
pragma auto_vacuum = {vacuum}; pragma journal_mode = wal; pragma wal_autocheckpoint = 0;
create table kine(id integer primary key, value text); {} {before}
{} create index by_value on kine(value); delete from kine where id > 800;
.shell mkdir copy; cp state.db state.db-wal copy
",
            rows(1, 500),
            rows(501, 900)
        );
        sqlite3(folder.path(), &commands);
        let [database, log] =
            ["state.db", "state.db-wal"].map(|name| std::fs::read(folder.path().join("copy").join(name)).unwrap());
        let judge = |files: &[(&str, &[u8])]| {
            let mut members = Vec::new();
            add(&mut members, "server/token", b"K10example");
            files.iter().for_each(|(name, content)| add(&mut members, &format!("server/db/{name}"), content));
            verify(&members)
        };
        let (database, log) = (("state.db", &database[..]), ("state.db-wal", &log[..]));
        for files in [[database, log], [log, database]] {
            let outcome = judge(&files);
            assert_eq!(outcome.verdict, Verdict::Pass, "{before}: {:#?}", outcome.findings);
        }
        let is_empty = before.is_empty();
        assert_eq!(judge(&[database]).verdict, if is_empty { Verdict::Fail } else { Verdict::Pass });
        // The first frame counts for all others.
        let mut cut = log.1.to_vec();
        cut[100] ^= 1;
        assert_eq!(judge(&[database, (log.0, &cut)]).verdict, if is_empty { Verdict::Fail } else { Verdict::Pass });
        // A page that the log does not have.
        if !is_empty {
            let mut damaged = database.1.to_vec();
            damaged[10 * 4096..11 * 4096].fill(0xff);
            assert_eq!(judge(&[(database.0, &damaged), log]).verdict, Verdict::Fail);
        }
    }
}

#[test]
fn too_many_pages_are_inconclusive() {
    let settings = ProbeSettings::new();
    let mut limits = Limits::default();
    limits.set("sqlite-pages", 1).unwrap();
    let input = ProbeInput { path: b"x", size: 0, settings: &settings, limits: &limits, restore_time: None };
    let mut probe = (find_probe("sqlite").unwrap().start)(&input);
    probe.update(&sqlite("goods", &["bread"]));
    assert_eq!(codes(&probe.finish()), ["limit/reached"]);
}

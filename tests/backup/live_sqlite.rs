//! Backups of SQLite databases that are in use. The real sqlite3 writes them, and checks what was published.

use std::io::{BufRead as _, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use support::launch::{tool, veritar};
use support::{by_tier, program, sampled};
use veritar_archive::{DatabaseLimits, PackError, PackOptions, pack};

/// Each transaction changes rows, their index entries and their sizes, and keeps the sum of `amount` at zero.
const TRANSACTION: &str = "begin;
update t set body = hex(randomblob(50 + abs(random()) % 400)) where id % 40 = (select abs(random()) % 40);
update t set amount = amount + 1 where id = 1; update t set amount = amount - 1 where id = 2000;
update counter set transactions = transactions + 1;
commit;";

/// A running sqlite3 that has the database `site/app.db` open.
struct Writer {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

impl Writer {
    fn start(directory: &Path, journal_mode: &str) -> Self {
        std::fs::create_dir(directory.join("site")).unwrap();
        let mut command = tool("sqlite3");
        command.args(["-batch", "-bail", "-init", "/dev/null", "site/app.db"]).current_dir(directory);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();

        let (input, output) = (child.stdin.take().unwrap(), BufReader::new(child.stdout.take().unwrap()));
        let mut writer = Self { child, input, output };
        writer.run(&format!(
            "pragma journal_mode = {journal_mode}; pragma synchronous = off;
             create table counter(transactions); insert into counter values (0);
             create table t(id integer primary key, amount, body); create index by_body on t(body);
             with recursive n(i) as (select 1 union all select i + 1 from n where i < 2000)
             insert into t select i, 0, hex(randomblob(200)) from n;
             pragma wal_checkpoint(truncate);"
        ));
        writer
    }

    /// Runs statements, and waits until they are done.
    fn run(&mut self, statements: &str) {
        writeln!(self.input, "{statements}\n.print done").unwrap();
        let mut lines = (&mut self.output).lines();
        assert!(lines.any(|line| line.unwrap() == "done"), "sqlite3 failed at {statements}");
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Checks a restored database with sqlite3, and returns the number of transactions in it.
fn check_restored(database: &Path) -> u64 {
    let query = "pragma integrity_check; select sum(amount) from t; select transactions from counter";
    let output = tool("sqlite3").args(["-init", "/dev/null"]).arg(database).arg(query).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    text.strip_prefix("ok\n0\n").unwrap_or_else(|| panic!("{output:?}")).trim().parse().unwrap()
}

/// Backs up `path` and restores it. Returns the restored database, or the output if nothing was published.
fn back_up_and_restore(directory: &Path, path: &str) -> Result<PathBuf, String> {
    let target = tempfile::tempdir_in(directory).unwrap().keep();
    let mut command = veritar();
    command.args(["backup", "command", "--unencrypted", "--name", "app", "--path", path, "--to"]).arg(&target);
    let output = command.current_dir(directory).output().unwrap();
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" "));
    }

    let files: Vec<PathBuf> = std::fs::read_dir(&target).unwrap().map(|entry| entry.unwrap().path()).collect();
    let with_suffix = |suffix: &str| files.iter().find(|file| file.extension().is_some_and(|found| found == suffix));
    let Some(archive) = with_suffix("tar") else { return Ok(with_suffix("db").unwrap().clone()) };
    tar::Archive::new(std::fs::File::open(archive).unwrap()).unpack(target.join("restored")).unwrap();
    Ok(target.join("restored/app.db"))
}

#[test]
fn every_published_backup_of_a_database_in_use_is_intact() {
    if !program("sqlite3") {
        return;
    }
    let quick = [("wal", 0)];
    let all = [("wal", 0), ("wal", 50), ("delete", 50)];
    for (journal_mode, pause) in by_tier(&quick[..], &all[..]) {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = Writer::start(directory.path(), journal_mode);
        let is_done = AtomicBool::new(false);

        let results = std::thread::scope(|scope| {
            scope.spawn(|| {
                while !is_done.load(Ordering::Relaxed) {
                    writer.run(TRANSACTION);
                    std::thread::sleep(Duration::from_millis(*pause));
                }
            });
            let backups = scope.spawn(|| {
                let paths = ["site", "site/app.db"].repeat(by_tier(2, 20));
                paths.into_iter().map(|path| back_up_and_restore(directory.path(), path)).collect::<Vec<_>>()
            });
            let results = backups.join();
            is_done.store(true, Ordering::Relaxed);
            results.unwrap()
        });

        for result in &results {
            match result {
                Ok(database) => drop(check_restored(database)),
                Err(text) => assert!(text.contains("kept changing") && text.contains(".backup"), "{text}"),
            }
        }
        let published = results.iter().flatten().count();
        println!("{journal_mode}, pauses of {pause} ms: {published} of {} published", results.len());
    }
}

#[test]
fn backups_have_the_committed_transactions_and_no_others() {
    if !program("sqlite3") {
        return;
    }
    for journal_mode in ["wal", "delete", "persist"] {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = Writer::start(directory.path(), journal_mode);
        writer.run(&TRANSACTION.repeat(3));

        // With a small cache, SQLite writes the pages of the open transaction to the disk.
        let unfinished = "pragma cache_size = 2; begin; update counter set transactions = 99;
                          update t set amount = 5, body = body || body;";
        for statements in ["", unfinished] {
            writer.run(statements);
            for path in sampled(2, ["site", "site/app.db"]) {
                let restored = back_up_and_restore(directory.path(), path).unwrap();
                assert_eq!(check_restored(&restored), 3, "{journal_mode}, {path}, {statements}");
            }
        }
    }
}

#[test]
fn a_database_with_the_log_of_another_moment_is_not_published() {
    if !program("sqlite3") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    Writer::start(directory.path(), "wal").run(
        ".shell mkdir copy; cp site/app.db copy
update t set body = body || body where id % 3 = 0; pragma wal_checkpoint(truncate);
update t set body = hex(randomblob(900)) where id % 40 = 0;
.shell cp site/app.db-wal copy",
    );
    for path in ["copy", "copy/app.db"] {
        let text = back_up_and_restore(directory.path(), path).unwrap_err();
        assert!(text.contains(".backup"), "{text}");
    }
}

/// Collects an archive, and lets the writer run statements when the first part of the database has been read.
struct Interfering<'a> {
    archive: Vec<u8>,
    writer: &'a mut Writer,
    statements: &'a str,
}

impl Write for Interfering<'_> {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        if self.archive.is_empty() {
            self.writer.run(self.statements);
        }
        self.archive.write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

#[test]
fn a_database_that_is_too_large_for_memory_is_refused_if_its_log_does_not_cover_a_change() {
    if !program("sqlite3") {
        return;
    }
    for (journal_mode, statements, expected) in [
        ("wal", String::new(), Some(1)),
        ("wal", TRANSACTION.to_owned(), Some(2)),
        ("wal", format!("{TRANSACTION} pragma wal_checkpoint(passive);"), Some(2)),
        ("wal", format!("{TRANSACTION} pragma wal_checkpoint(restart); {TRANSACTION}"), None),
        ("wal", format!("{TRANSACTION} pragma wal_checkpoint(truncate);"), None),
        ("delete", String::new(), Some(1)),
        ("delete", TRANSACTION.to_owned(), None),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = Writer::start(directory.path(), journal_mode);
        writer.run(TRANSACTION);

        let limits = DatabaseLimits { memory_bytes: 0, ..DatabaseLimits::default() };
        let options = PackOptions { databases: Some(limits), ..PackOptions::default() };
        let mut out = Interfering { archive: Vec::new(), writer: &mut writer, statements: &statements };
        let transactions = match pack(&directory.path().join("site"), &options, &mut out) {
            Ok(_) => {
                tar::Archive::new(&out.archive[..]).unpack(directory.path().join("restored")).unwrap();
                Some(check_restored(&directory.path().join("restored/app.db")))
            }
            Err(PackError::DatabaseInUse { .. }) => None,
            Err(error) => panic!("{error}"),
        };
        assert_eq!(transactions, expected, "{journal_mode}: {statements}");
    }
}

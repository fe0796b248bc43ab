//! Rehearsals of ordinary files, and of the SQLite databases among them.

use std::path::PathBuf;

use support::launch::{run, text, tool, wrapper};
use support::{has_root, program};
use veritar_testkit::products::databases::mysql_dump;
use veritar_testkit::tarball::Tarball;

use super::{Rehearsals, Report, accept_all, as_dump, has_user_namespaces};

/// Runs a script in the directory `site`, and returns a tar of that directory.
fn site(rehearsals: &Rehearsals, script: &str) -> PathBuf {
    let script = format!("rm -rf site; mkdir site; cd site; {script}\ntar -czf ../site.tgz --owner=4321 .");
    let output = tool("sh").args(["-ec", &script]).current_dir(rehearsals.folder.path()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    rehearsals.path("site.tgz")
}

fn not_tried(report: &Report) -> &str {
    report.archive["not_tried"].as_str().unwrap()
}

#[test]
fn extraction_alone_passes_only_for_an_unknown_product() {
    let rehearsals = Rehearsals::new();
    let deep = "a/".repeat(100);
    let script = format!("echo text > a.txt; ln a.txt b; ln -s /etc/passwd c; mkfifo d; mkdir -p {deep}; chmod 500 a");
    let archive = site(&rehearsals, &script);
    let report = rehearsals.report(&archive, &[]);
    report.assert(0, &[]);
    assert_eq!(report.restored("file"), (4, 4));
    assert!(!not_tried(&report).is_empty());

    rehearsals.report(&archive, &["--rules", &accept_all(&rehearsals, "shop")]).assert(3, &["rehearse/unsupported"]);
    let misnamed = rehearsals.write("ucp-2026-12-01.tgz", std::fs::read(archive).unwrap());
    rehearsals.report(misnamed, &[]).assert(3, &["rules/none-fit"]);
}

#[test]
fn damaged_and_dangerous_archives_fail() {
    let rehearsals = Rehearsals::new();
    let tar = Tarball::default().file("a.txt", b"text").end();
    assert_eq!(rehearsals.report(rehearsals.write("site.tar", &tar[..1024]), &[]).exit_code, 1);

    let tar = Tarball::default().file("a.txt", b"text").file("../../../outside", b"text").end();
    assert_eq!(rehearsals.report(rehearsals.write("site.tar", tar), &[]).exit_code, 1);
    assert!(!rehearsals.path("outside").exists());
}

#[test]
fn a_dump_without_its_engine_is_inconclusive() {
    let rehearsals = Rehearsals::new();
    let dump = mysql_dump("shop", "8.0.36").replacen("CREATE TABLE", "SET NAMES unknown_here;\nCREATE TABLE", 1);
    let inner = Tarball::default().file("shop.sql.gz", &veritar_testkit::gzip(dump.as_bytes())).end();
    let archive = rehearsals.write("site.tar", Tarball::default().file("a", b"text").file("db.tar", &inner).end());
    let report = rehearsals.report(&archive, &[]);
    report.assert(3, &["rehearse/not-possible"]);
    assert!(report.text.contains("db.tar!shop.sql.gz"), "{}", report.text);

    let report = rehearsals.report(&archive, &["--skip-content", "db.tar"]);
    report.assert(0, &[]);
    assert!(not_tried(&report).contains("db.tar"));
}

#[test]
fn a_dump_that_cannot_be_decrypted_is_inconclusive() {
    let rehearsals = Rehearsals::new();
    let encrypted = veritar_testkit::encrypt(as_dump("CREATE TABLE public.t (a text);").as_bytes());
    let with_member =
        |name| rehearsals.write("site.tar", Tarball::default().file("a", b"text").file(name, &encrypted).end());
    let archive = with_member("shop.sql.gpg");
    rehearsals.report(&archive, &[]).assert(3, &["rehearse/not-possible"]);
    rehearsals.report(&archive, &["--skip-content", "shop.sql.gpg"]).assert(0, &[]);
    rehearsals.report(with_member("letter.txt.gpg"), &[]).assert(0, &[]);

    // The verification lists only the first unreadable member here.
    let among_others = Tarball::default().file("letter.txt.gpg", &encrypted).file("shop.sql.gpg", &encrypted).end();
    let archive = rehearsals.write("letters.tar", among_others);
    rehearsals.report(&archive, &["--limit", "findings-per-code=1"]).assert(3, &["rehearse/not-possible"]);
}

#[test]
fn an_empty_dump_among_files_is_inconclusive() {
    let rehearsals = Rehearsals::new();
    let archive = site(&rehearsals, "echo text > a.txt; touch shop-2026-01-01.sql");
    let report = rehearsals.report(&archive, &[]);
    report.assert(3, &["rehearse/not-possible"]);
    assert_eq!(report.codes("warning"), ["content/no-backup"]);
    rehearsals.report(&archive, &["--fail-on", "warning"]).assert(1, &["content/no-backup"]);

    let printed = text(&rehearsals.run(&archive, &[]));
    assert!(printed.lines().any(|line| line.contains("content/no-backup") && line.contains("shop-2026")), "{printed}");
}

#[test]
fn an_incremental_archive_without_files_says_why_it_is_inconclusive() {
    let rehearsals = Rehearsals::new();
    // The second line of the state is the time of the last backup. No file has changed since the year 2100.
    let state = r"sed -i -z '1s/\n.*/\n4102444800/' state";
    let script = format!("mkdir d; echo text > d/a; tar -g state -cf full.tar d; {state}; tar -g state -cf next.tar d");
    site(&rehearsals, &script);
    let report = rehearsals.report(rehearsals.path("site/next.tar"), &[]);
    report.assert(3, &["rehearse/unconfirmed"]);
    assert!(report.text.contains("the archive is incremental"), "{}", report.text);
}

const DATABASE: &str = "sqlite3 app.db \"create table t (a, b); create index i on t (a); \
    insert into t values ('hunter2', 1), ('hunter3', 2)\"";

/// Returns a command that changes the definition of the index in [`DATABASE`], but not its content.
fn redefine_index(definition: &str) -> String {
    format!(
        "sqlite3 app.db '.dbconfig defensive off' \"pragma writable_schema = on; \
         update sqlite_master set sql = 'CREATE INDEX i on t ({definition})' where name = 'i'\""
    )
}

#[test]
fn sqlite_databases_get_an_integrity_check() {
    if !program("sqlite3") || !has_user_namespaces() {
        return;
    }
    let rehearsals = Rehearsals::new();
    let report = rehearsals.report(site(&rehearsals, &format!("{DATABASE}; gzip < app.db > copy.db.gz")), &[]);
    report.assert(0, &[]);
    assert_eq!(report.restored("SQLite database"), (2, 2));
    rehearsals.report(rehearsals.path("site/app.db"), &[]).assert(0, &[]);

    // Only a comparison of the index with its table finds this damage.
    let archive = site(&rehearsals, &format!("{DATABASE}; {}", redefine_index("b")));
    assert_eq!(run(&["verify", "--allow-unknown", archive.to_str().unwrap()]).0, 0);
    let report = rehearsals.report(archive, &[]);
    report.assert(1, &["rehearse/integrity-check"]);
    assert!(report.text.contains("app.db") && !report.text.contains("hunter"), "{}", report.text);

    // The damage is only in the write-ahead log, which is applied to a member and to a separate file.
    let in_log = redefine_index("b").replace("sqlite3 app.db", "sqlite3 app.db 'pragma journal_mode = wal'");
    let script =
        format!("{DATABASE}; {in_log} '.system cp app.db copy.db' '.system cp app.db-wal copy.db-wal'; rm app.db");
    rehearsals.report(site(&rehearsals, &script), &[]).assert(1, &["rehearse/integrity-check"]);
    rehearsals.report(rehearsals.path("site/copy.db"), &[]).assert(1, &["rehearse/integrity-check"]);

    // Only the application has this collation.
    let archive = site(&rehearsals, &format!("{DATABASE}; {}", redefine_index("a collate own")));
    let report = rehearsals.report(archive, &[]);
    report.assert(0, &[]);
    assert!(not_tried(&report).contains("app.db"));
    rehearsals.report(rehearsals.path("site/app.db"), &[]).assert(3, &["rehearse/not-possible"]);
}

#[test]
fn without_sqlite3_only_a_backup_of_sqlite_is_inconclusive() {
    if !has_root() || !program("sqlite3") || !has_user_namespaces() {
        return;
    }
    let rehearsals = Rehearsals::new();
    let without_sqlite3 = |archive: PathBuf| {
        let command = rehearsals.command(archive, &["--format", "json"]);
        let hide = r#"for program in "$(command -v sqlite3)" /usr/bin/sqlite3; do
            test ! -f "$program" || mount -n --bind /dev/null "$program" || exit
        done; exec "$@""#;
        let mut hidden = wrapper("unshare");
        hidden.args(["--map-root-user", "--mount", "sh", "-c", hide, "sh"]);
        Report::of(&hidden.arg(command.get_program()).args(command.get_args()).output().unwrap())
    };
    let report = without_sqlite3(site(&rehearsals, DATABASE));
    report.assert(0, &[]);
    assert!(not_tried(&report).contains("sqlite3"));
    without_sqlite3(rehearsals.path("site/app.db")).assert(3, &["rehearse/not-possible"]);
}

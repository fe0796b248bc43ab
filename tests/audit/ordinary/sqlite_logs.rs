//! Puts restored SQLite files in the place of a database whose program was killed, and asks `sqlite3` for the rows.

use support::program;
use support::shell::Shell;

/// `crash SQL` leaves `data/app.db` with a log. `put_back FILE` runs the steps of the audit, and moves aside the files
/// that their warning names. It then replaces the database, and prints the number of rows.
const FUNCTIONS: &str = r#"
    mkdir b data; seq 90000 > data/other
    day() { date -u -d "$1 days ago" +%F; }
    crash() {
        sqlite3 data/app.db '.dbconfig no_ckpt_on_close on' 'pragma journal_mode = wal' "$1" > log
        test -s data/app.db-wal
    }
    fill='create table orders as with recursive n(i) as (select 1 union all select i + 1 from n where i < 3000) select i from n'
    put_back() {
        crash 'delete from orders where i > 10'
        veritar audit b --format json > report || test $? = 1
        jq -r '.series[].steps[].command // empty' report | bash -e > log 2>&1
        for suffix in $(jq -r '.series[].steps[-1].warning // empty' report | grep -oE ' -[a-z]+'); do
            rm -f data/app.db$suffix
        done
        file=$(echo $1); mv $file data/app.db
        if test -e $file-wal; then mv $file-wal data/app.db-wal; fi
        sqlite3 data/app.db 'select count(*) from orders'
    }
"#;

#[test]
fn the_steps_keep_an_old_log_away_from_the_restored_database() {
    if !["bash", "date", "grep", "gzip", "jq", "seq", "sqlite3", "tar"].iter().all(|name| program(name)) {
        return;
    }
    for backup in [
        "cp data/app.db b; put_back 'restored-*/app.db'",
        "sqlite3 data/app.db .dump > b/app.sql; put_back 'restored-*.sqlite'",
        "tar -czf b/site.tgz data; put_back 'restored-*/data/app.db'",
        // The newest archive of the chain does not have the database.
        "touch -d 2020-01-01 data/*; tar -g snar -cf b/site-$(day 1).tar data; seq 9 > data/new
         tar -g snar -cf b/site-$(day 0).tar data; put_back 'restored-*/data/app.db'",
        // The newest backup has lost the database.
        "for age in 4 3 2 1; do tar -cf b/site-$(day $age).tar data; done
         tar -cf b/site-$(day 0).tar data/other; put_back 'recovered-*/data/app.db'",
    ] {
        let out = Shell::new("")
            .ok(&format!("{FUNCTIONS}sqlite3 data/app.db 'pragma journal_mode = wal' \"$fill\" > log; {backup}"));
        assert_eq!(out, "3000\n", "{backup}");
    }
}

#[test]
fn a_database_that_has_left_its_rows_in_its_log_causes_a_warning() {
    if !program("sqlite3") {
        return;
    }
    let shell = Shell::new(
        "sqlite3 live.db 'PRAGMA journal_mode=wal' 'CREATE TABLE t(a)' 'PRAGMA wal_checkpoint(truncate)' \
             'INSERT INTO t VALUES (1)' '.system cp live.db bare.db; cp live.db-wal log'
         sqlite3 unused.db 'CREATE TABLE t(a)'",
    );
    assert_eq!(shell.ok("for name in bare live; do sqlite3 $name.db 'SELECT count(*) FROM t'; done"), "0\n1\n");

    let warnings =
        |file: &str| shell.ok(&format!("veritar verify --allow-unknown {file}")).matches("[dump/no-rows]").count();
    assert_eq!(["bare.db", "live.db", "unused.db"].map(warnings), [1, 0, 1]);
    for (files, expected) in [
        ("cp bare.db d", 1),
        ("cp bare.db unused.db d", 1),
        ("cp bare.db d/database.sqlite", 1),
        ("gzip < bare.db > d/bare.db.gz", 1),
        ("cp bare.db d; cp log d/bare.db-wal", 0),
        ("cp bare.db d; touch d/bare.db-wal", 0),
        ("cp bare.db live.db d", 0),
        ("cp unused.db d", 0),
        ("cp bare.db d/cache.db", 0),
        ("mkdir d/.local; cp bare.db d/.local", 0),
        ("tee d/{a,b,c,d,e}.db < bare.db", 0),
    ] {
        shell.ok(&format!("rm -rf d; mkdir d; seq 900 > d/notes; {files}; tar -czf a.tgz -C d ."));
        assert_eq!(warnings("a.tgz"), expected, "{files}");
    }
}

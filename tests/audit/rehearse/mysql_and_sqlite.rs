//! Dumps of MariaDB and SQLite. The original server is the oracle.

use support::databases::{FOLLOW, MARIADB, SHOP};
use support::shell::Shell;
use support::{by_tier, program};
use veritar_archive::SqlEngine;
use veritar_probe::ClientOutlineReader;

use super::has_user_namespaces;

/// Defines `verdict DUMP`, which prints the exit code and the codes of the problems. No report may have a row.
const VERDICT: &str = r#"
    verdict() {
        code=0; veritar rehearse "$1" --format json > rehearsal || code=$?
        if grep hunter2 rehearsal; then exit 1; fi
        echo $code $(jq -r '.archives[0].findings[] | select(.severity != "info") | .code' rehearsal)
    }
"#;

const OBJECTS: &str = r#"
mariadb shop <<'SQL'
create user app; grant all on shop.* to app;
create table `odd ``values` (id int primary key, note text, state enum('new'));
set sql_mode = '';
insert into `odd ``values` values (1, 'hunter2''); -- \\', 'bad'), (2, '\nDELIMITER $$\n/*', 'new'), (3, '),(', null);
create table child (id int references `odd ``values` (id));
insert into child values (1);
delimiter //
create definer = app function twice(x int) returns int deterministic begin declare y int; set y = x--x; return y; end//
create procedure tidy() begin prepare s from 'do 1'; execute s; delete from goods; end//
create trigger copied after insert on child for each row begin insert into goods values (new.id); end//
create trigger second before update on child for each row set new.id = 1//
create definer = app view doubled as select twice(x) n from goods//
SQL
"#;

fn can_run(server: &str) -> bool {
    program(server) && program("jq") && has_user_namespaces()
}

#[test]
fn mariadb_steps_restore_what_the_rehearsal_does() {
    if !can_run("mariadb-install-db") {
        return;
    }
    let all = [
        "shop",
        "--databases shop",
        "--skip-quote-names shop",
        "--skip-extended-insert -c --replace shop",
        "--all-databases --flush-privileges",
    ];
    for options in all.into_iter().take(by_tier(1, all.len())) {
        let shell = Shell::new("");
        let out = shell.ok(&format!(
            r#"{FOLLOW}{VERDICT}{MARIADB}{SHOP}{OBJECTS}
            mariadb-dump --routines {options} > db.sql; verdict db.sql
            mariadb -e 'drop database shop; drop user app'; follow db.sql > log
            diff <(jq -r '.archives[0] | .databases[].locale, .tables[].restored' rehearsal; echo 6) <(
                mariadb -N $(mariadb -Ne "show databases like 'shop%'") -e 'select @@collation_database;
                    select count(*) from child; select count(*) from goods; select count(*) from `odd ``values`;
                    select sum(n) from doubled') >&2"#
        ));
        assert_eq!(out, "0\n", "{options}");

        let outline = |size| {
            let mut reader = ClientOutlineReader::new(SqlEngine::Mysql);
            shell.read("db.sql").chunks(size).for_each(|piece| reader.update(piece));
            format!("{:?}", reader.finish())
        };
        assert_eq!(outline(1), outline(usize::MAX));
    }
}

#[test]
#[ignore = "nightly: starts a MariaDB server for each case"]
fn only_a_broken_row_fails_whatever_the_version_is() {
    if !can_run("mariadb-install-db") {
        return;
    }
    let verdict = |statement: &str| {
        let shell =
            Shell::new(&format!("printf 'CREATE TABLE `t` (a text) ENGINE=InnoDB;\\n{statement};\\n' > db.sql"));
        shell.run("veritar rehearse db.sql").0
    };
    assert_eq!(verdict("INSERT INTO t VALUES (1)"), 0);
    assert_eq!(verdict("INSERT INTO t VALUES (Ann Smith)"), 1);
    assert_eq!(verdict("INSERT INTO t VALUES (1);\\nCREATE TABLE u (a type_of_a_later_version(1) x)"), 3);
}

#[test]
#[ignore = "nightly: starts a MariaDB server for each case"]
fn mariadb_dumps_that_lose_data_fail() {
    if !can_run("mariadb-install-db") {
        return;
    }
    let out = Shell::new("").ok(&format!(
        r#"{VERDICT}{MARIADB}{SHOP}{OBJECTS}
        mariadb-dump shop > db.sql; verdict db.sql
        mariadb-dump --routines shop > good
        for edit in 's/(3,/(1,/' 's/`note` text/`note` char(3)/' 's/^-- Dump completed/CALL tidy();\n&/'; do
            sed "$edit" good > db.sql; verdict db.sql
        done
        mariadb shop -e 'set foreign_key_checks = 0; insert into child values (9)'
        mariadb-dump --routines shop > db.sql; verdict db.sql"#
    ));
    let expected = [
        "1 rehearse/sql-error",
        "1 rehearse/sql-error",
        "1 rehearse/different-data",
        "1 rehearse/missing-data",
        "0 rehearse/orphaned-rows",
    ];
    assert_eq!(out.lines().collect::<Vec<_>>(), expected);
}

#[test]
fn restored_events_are_disabled_and_restored_accounts_can_log_in() {
    if !can_run("mariadb-install-db") {
        return;
    }
    let out = Shell::new("").ok(&format!(
        r#"{MARIADB}{SHOP}
        mariadb shop -e "create user app@localhost identified by 'x'; create event tidy on schedule every 1 day do delete from goods"
        mariadb-dump -E shop > a.sql; sed 's/ ENABLE DO/ DO/' a.sql > b.sql; mariadb-dump -A > all.sql
        for name in a b; do veritar restore-script $name.sql --database $name 2> log | mariadb; grep -q disabled log; done
        mariadb -Ne 'select status from information_schema.events order by event_schema'
        mariadb shop -e "alter event tidy do execute immediate 'delete from shop.goods'"; mariadb-dump -E shop > c.sql
        veritar restore-script c.sql --database c | mariadb 2> log || grep -o 'overwrite the database a' log
        mariadb -e 'drop database a; drop database b; drop database shop; drop user app@localhost'
        veritar restore-script all.sql | mariadb; mariadb -uapp -px -Ne 'select current_user()'"#
    ));
    assert_eq!(out, "DISABLED\nDISABLED\nENABLED\noverwrite the database a\napp@localhost\n");
}

#[test]
fn sqlite_dumps_pass_only_if_sqlite_loads_them() {
    if !can_run("sqlite3") {
        return;
    }
    let out = Shell::new("").ok(&format!(
        r#"{FOLLOW}{VERDICT}
        sqlite3 live "create table [My t](id integer primary key autoincrement, note check (id < 9));
            create virtual table words using fts5(text); create view v as select 1;
            create trigger added after insert on [My t] begin select case 1 when 1 then 2 end; insert into words values (new.note); end;
            insert into [My t] (note) values ('hunter2; \\'), ('a' || char(10) || '),(')"
        sqlite3 live .dump > db.sql; verdict db.sql; follow db.sql > log
        jq '.archives[0].tables[] | select(.table == "my t") | .restored' rehearsal
        sqlite3 restored-db-dump1.sqlite 'select count(*) from [My t]'
        sqlite3 live '.dump --data-only' > rows.sql; verdict rows.sql
        sqlite3 live 'pragma ignore_check_constraints = on' "insert into [My t] values (9, 'hunter2')" .dump > db.sql
        sqlite3 -bail copy < db.sql 2> log || verdict db.sql"#
));
    assert_eq!(out, "0\n2\n2\n3 dump/no-definitions rehearse/not-possible\n1 rehearse/sql-error\n");
}

#[test]
fn only_the_header_of_mysqldump_promises_an_end_marker() {
    for (header, code) in [("10.13", 1), ("of the shop", 0)] {
        let shell = Shell::new("");
        shell.write(
            "a.sql",
            format!("-- MySQL dump {header}\nCREATE TABLE `t` (`x` int);\nINSERT INTO `t` VALUES (1);\n").as_bytes(),
        );
        assert_eq!(shell.run("veritar verify --allow-unknown a.sql").0, code, "{header}");
    }
}

//! Dumps that pass their verification, but whose restore fails or cannot be confirmed.

use std::os::unix::process::CommandExt as _;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use support::has_root;
use support::launch::{run, text, wrapper};
use support::postgres::{Server, all_versions};
use support::wait::wait_for;

use super::{Rehearsals, Report, as_dump, can_restore_dumps};

const SQL_ERROR: &str = "rehearse/sql-error";
const MISSING: &str = "rehearse/missing-data";
const UNCONFIRMED: &str = "rehearse/unconfirmed";
const NOT_POSSIBLE: &str = "rehearse/not-possible";

/// Every value in the rows of these tests contains this word, and no report may.
const SECRET: &str = "hunter2";

/// Statements that leave a database whose dump cannot be restored, and the SQLSTATE of the error.
const FAULTS: [(&str, &str); 4] = [
    // The function of a check constraint was changed after the rows had been inserted.
    (
        "create function ok(text) returns bool language sql as 'select true';
         create table checked (a text check (ok(a)));
         insert into checked values ('hunter2'), ('hunter2');
         create or replace function ok(text) returns bool language sql as 'select false';",
        "23514",
    ),
    // A row was orphaned while the triggers of the foreign key were off.
    (
        "create table parents (a text primary key);
         create table orphans (a text references parents);
         set session_replication_role = replica;
         insert into orphans values ('hunter2');
         reset session_replication_role;",
        "23503",
    ),
    // A materialized view cannot be refreshed with the current rows.
    (
        "create table texts (a text);
         create materialized view numbers as select a::int from texts;
         insert into texts values ('x\" hunter2');",
        "22P02",
    ),
    // A function raises an error that has the row in all of its parts.
    (
        "create table raised (a text);
         create function complain(a text) returns int language plpgsql
             as 'begin raise warning ''%'', a; raise ''bad %'', a using detail = a, hint = a; end';
         create materialized view complaints as select complain(a) from raised;
         insert into raised values (E'hunter2\\nhunter2');",
        "P0001",
    ),
];

const TABLE: &str = "CREATE TABLE public.t (a text);";
const ROWS: &str = "COPY public.t (a) FROM stdin;\nhunter2\n\\.";

fn rehearse(rehearsals: &Rehearsals, statements: &str, options: &[&str]) -> Report {
    println!("{statements}");
    let report = rehearsals.report(rehearsals.write("db.sql", as_dump(statements)), options);
    assert!(!report.text.contains(SECRET), "{}", report.text);
    report
}

#[test]
#[ignore = "nightly: restores dumps on real servers"]
fn unedited_dumps_that_cannot_be_restored_fail() {
    let Some(server) = Server::start().filter(|_| can_restore_dumps()) else { return };
    let rehearsals = Rehearsals::new();
    for (index, (statements, sqlstate)) in FAULTS.iter().enumerate() {
        server.shell(&format!(
            "dropdb --if-exists faulty; createdb faulty; psql -Xq -v ON_ERROR_STOP=1 faulty <<'SQL'\n{statements}\nSQL"
        ));

        for format in &["custom", "plain", "plain --inserts"] {
            server.shell(&format!("pg_dump -f out -F {format} faulty; dropdb --if-exists copy; createdb copy"));
            let restore =
                if *format == "custom" { "pg_restore -e -d copy out" } else { "psql -v ON_ERROR_STOP=1 -f out copy" };
            assert!(!server.try_shell(restore).status.success());
            assert_eq!(run(&["verify", server.path("out").to_str().unwrap()]).0, 0);

            let report = rehearsals.report(server.path("out"), &[]);
            let loses_rows = index == 0;
            report.assert(1, if loses_rows { &[SQL_ERROR, MISSING] } else { &[SQL_ERROR] });
            if loses_rows {
                assert_eq!(report.rows("public.checked"), (2, Some(0)));
            }
            assert!(report.text.contains(sqlstate), "{}", report.text);
            assert!(!report.text.contains(SECRET), "{}", report.text);
        }
    }
}

#[test]
#[ignore = "nightly: starts a server for each case"]
fn edited_dumps_pass_only_with_all_evidence() {
    if !can_restore_dumps() {
        return;
    }
    let rehearsals = Rehearsals::new();
    let cases: [(&str, i32, &[&str]); 23] = [
        // TABLE and ROWS stand for the statements of a healthy dump.
        ("TABLE\nROWS", 0, &[]),
        ("DROP TABLE public.t;\nTABLE\nROWS", 0, &[]),
        ("BEGIN;\nTABLE\nROWS\nCOMMIT;", 0, &[]),
        // Like an extension, this creates a table that already has rows.
        ("DO 'BEGIN CREATE TABLE public.t AS SELECT ''a'' AS a; END';\nROWS", 0, &[]),
        ("TABLE\nROWS\nDROP TABLE public.other;", 1, &[SQL_ERROR]),
        ("TABLE\nROWS\nDELETE FROM public.t;", 1, &[MISSING]),
        ("TABLE\nROWS\nDO 'BEGIN INSERT INTO public.t VALUES (1); END';", 1, &["rehearse/different-data"]),
        // If COPY fails at once, an old psql takes the rows for statements.
        ("CREATE TABLE public.u ();\nROWS\nSELECT 1;", 1, &[SQL_ERROR, MISSING]),
        ("TABLE\n\\q\nROWS", 1, &[MISSING, UNCONFIRMED]),
        ("TABLE\nROWS\n\\q\nCREATE INDEX ON public.t (a);", 3, &[UNCONFIRMED]),
        ("TABLE\nROWS\nBEGIN;\nCREATE INDEX ON public.t (a);", 3, &[UNCONFIRMED]),
        ("TABLE\nROWS\n\\hunter2", 3, &[UNCONFIRMED]),
        ("TABLE\nROWS\nINSERT INTO public.t SELECT 1;", 3, &[UNCONFIRMED]),
        ("TABLE\nROWS\nSET log_min_messages = panic;\nSELECT 1 / 0;\nRESET log_min_messages;", 3, &[UNCONFIRMED]),
        ("TABLE\nROWS\nDO 'BEGIN SET log_min_messages = panic; END';\nSELECT 1 / 0;\nRESET ALL;", 3, &[UNCONFIRMED]),
        ("TABLE\nROWS\nCOPY public.t TO PROGRAM 'cat >&2';", 3, &[UNCONFIRMED]),
        // The parent of the program is the server process of the session.
        ("TABLE\nCOPY public.t TO PROGRAM 'kill -9 $PPID';\nROWS", 3, &[UNCONFIRMED]),
        ("TABLE\n\\! kill -9 $PPID\nROWS", 3, &[UNCONFIRMED]),
        ("CREATE EXTENSION missing;\nCREATE TABLE public.t (a public.missing);\nROWS", 3, &[NOT_POSSIBLE]),
        ("CREATE TABLE public.t (a text COLLATE pg_catalog.\"xx_YY\");\nROWS", 3, &[NOT_POSSIBLE]),
        ("CREATE DATABASE d TEMPLATE template0 LC_CTYPE = 'xx_YY';\n\\connect d\nTABLE\nROWS", 0, &[]),
        ("TABLE\nDO 'BEGIN RAISE out_of_memory; END';", 3, &[NOT_POSSIBLE]),
        ("TABLE\nDO 'BEGIN RAISE disk_full; END';", 4, &[]),
    ];
    for (statements, exit_code, errors) in cases {
        rehearse(&rehearsals, &statements.replace("TABLE\n", &format!("{TABLE}\n")).replace("ROWS", ROWS), &[])
            .assert(exit_code, errors);
    }

    // A newer server can restore an old dump, but may also be the reason for an error.
    let old = format!("-- Dumped from database version 9.6.24\n{TABLE}\n{ROWS}");
    let report = rehearse(&rehearsals, &old, &[]);
    assert_eq!((report.exit_code, report.codes("warning")), (0, vec!["rehearse/other-version"]));
    rehearse(&rehearsals, &format!("{old}\nCREATE TABLE u (a abstime);"), &[]).assert(3, &[NOT_POSSIBLE]);
}

#[test]
#[ignore = "nightly: starts a PostgreSQL server for one message"]
fn an_object_that_is_created_twice_fails_with_its_line() {
    if !can_restore_dumps() {
        return;
    }
    // The omitted DROP and the rows must not shift the line.
    let collation = "CREATE COLLATION public.c (locale = 'C');";
    let statements = format!("DROP TABLE public.t;\n{TABLE}\n{ROWS}\n{collation}\n{collation} -- again");
    let line = as_dump(&statements).lines().position(|line| line.ends_with("again")).unwrap() + 1;

    let report = rehearse(&Rehearsals::new(), &statements, &[]);
    report.assert(1, &[SQL_ERROR]);
    assert!(report.text.contains(&format!("line {line}\"")) && report.text.contains("`>>`"), "{}", report.text);
}

#[test]
fn an_error_of_an_older_server_is_not_held_against_the_dump() {
    let dump = format!("-- Dumped from database version 99.1\n{TABLE}\n{ROWS}\nCREATE TABLE u (a new_type);");
    rehearse(&Rehearsals::new(), &dump, &[]).assert(3, &[NOT_POSSIBLE]);
}

#[test]
#[ignore = "nightly: changes what the machine offers, in namespaces"]
fn faults_of_the_machine_are_no_failures() {
    if !has_root() || !can_restore_dumps() {
        return;
    }
    let rehearsals = Rehearsals::new();
    let grows = "CREATE MATERIALIZED VIEW v AS SELECT repeat('x', 1000) FROM generate_series(1, 1000) a, \
        generate_series(1, 1000) b;";
    let dump = rehearsals.write("db.sql", as_dump(&format!("{TABLE}\n{ROWS}\n{grows}")));
    let command = rehearsals.command(dump, &["--format", "json"]);

    let small_disk = format!("mount -n -t tmpfs -o size=320m small {}", rehearsals.path("work").display());
    let forbid = "echo 1 > /proc/sys/user/max_user_namespaces";
    let as_user = ["--map-user=1000", "--map-group=1000"].join(" ");
    for (namespaces, script, exit_code, named) in [
        ("--mount", "mount -n -t tmpfs none /usr/lib/postgresql && exec \"$@\"".to_owned(), 3, "package postgresql"),
        ("--mount", format!("{small_disk} && exec \"$@\""), 4, "--work-dir"),
        // The limit applies only within this new user namespace, and the next `unshare` uses it up.
        ("--map-root-user", format!("{forbid} && exec unshare {as_user} \"$@\""), 3, "--disposable-container"),
    ] {
        let mut changed = wrapper("unshare");
        changed.args([namespaces, "sh", "-c", &script, "sh"]).arg(command.get_program()).args(command.get_args());
        let report = Report::of(&changed.output().unwrap());
        assert!(report.exit_code == exit_code && report.text.contains(named), "{script}: {}", report.text);
        assert_eq!(rehearsals.leftovers(), (0, 0));
    }
}

#[test]
#[ignore = "nightly: waits for a time limit"]
fn a_dump_that_never_ends_is_stopped_at_the_limit() {
    if !can_restore_dumps() {
        return;
    }
    let floods_the_log = "DO 'BEGIN LOOP RAISE WARNING ''%'', repeat(''x'', 100000); RAISE LOG ''x''; END LOOP; END';";
    for endless in ["SELECT pg_sleep(100000);", floods_the_log] {
        let report = rehearse(&Rehearsals::new(), &format!("{TABLE}\n{ROWS}\n{endless}"), &["--max-duration", "8s"]);
        report.assert(1, &["rehearse/too-slow"]);
        assert_eq!(report.list("findings").count(), 1);
    }
}

#[test]
#[ignore = "nightly: starts a server for each signal"]
fn nothing_is_left_after_a_signal() {
    if !can_restore_dumps() {
        return;
    }
    let rehearsals = Rehearsals::new();
    // The name of the sleeping process tells it from those of other tests.
    let sleeper = format!("sleeper{}", rehearsals.folder.path().file_name().unwrap().display());
    let hang = format!("\\! mkdir -p a/b; chmod 0 a; ln -s /bin/sleep {sleeper}; setsid ./{sleeper} 100000");
    let dump = rehearsals.write("db.sql", as_dump(&format!("{TABLE}\n{hang}\n{ROWS}")));
    let is_sleeping = || {
        let processes = std::fs::read_dir("/proc").unwrap().flatten();
        let mut commands = processes.map(|process| std::fs::read(process.path().join("cmdline")).unwrap_or_default());
        commands.any(|command| command.starts_with(format!("./{sleeper}").as_bytes()))
    };

    for signal in [Signal::KILL, Signal::TERM, Signal::INT] {
        let mut command = rehearsals.command(&dump, &[]);
        command.env("PATH", &all_versions()[0]).process_group(0).stdout(Stdio::piped()).stderr(Stdio::piped());
        let process = command.spawn().unwrap();
        wait_for("the dump hangs", is_sleeping);
        kill_process(Pid::from_child(&process), signal).unwrap();

        let output = process.wait_with_output().unwrap();
        let expected = (signal != Signal::KILL).then(|| 128 + signal.as_raw());
        assert_eq!(output.status.code(), expected, "{}", text(&output));
        wait_for("nothing is left", || rehearsals.leftovers() == (0, 0) && !is_sleeping());
    }
}

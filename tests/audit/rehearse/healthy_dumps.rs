//! Healthy dumps by real servers must pass, with the numbers of rows that the original server has.

use std::path::Path;

use support::passphrase;
use support::postgres::{Server, all_versions};

use super::{Rehearsals, Report, can_restore_dumps};

/// Creates the database `shop` with many kinds of objects, and two more databases.
pub(super) const DATABASES: &str = r#"
export PGCLIENTENCODING=UTF8
psql -Xq -v ON_ERROR_STOP=1 <<'SQL'
create role app; create role "Réader ""1"""; create role auditor; create role planner; create role admin superuser;
grant app to auditor;
create database shop owner app template template0 encoding 'UTF8';
create database "old 'shop'" template template0 encoding 'LATIN1';
alter database shop set log_min_messages = panic;
\c "old 'shop'"
create table "größe" as select 'süß' as "maß";
\c shop
create extension citext;
create schema "Sales.2" authorization app;
create table orders (id int generated always as identity primary key, note citext check (note <> ''));
insert into orders (note) select E'a\n\\.\n''' || n from generate_series(1, 30) n;
create table "Sales.2"."naïve ""x""" (id int references orders) tablespace space;
insert into "Sales.2"."naïve ""x""" values (1), (2);
create table option_values (a int, b text);
insert into option_values values (1, '),('), (2, null);
create table no_columns ();
insert into no_columns default values;
create unlogged table cache as select 1 as a;
create table parent (a int);
create table child () inherits (parent);
insert into parent values (1);
insert into child values (2), (3);
create table events (a int primary key) partition by range (a);
create table early partition of events for values from (0) to (10);
create table late partition of events for values from (10) to (99) partition by hash (a);
create table late_all partition of late for values with (modulus 1, remainder 0);
insert into events select generate_series(1, 25);
select lo_from_bytea(0, 'one'), lo_from_bytea(0, 'two');
create materialized view totals as select count(*) from orders;
create view cyclic as select id, note from orders group by id;
create rule noted as on update to cache do also (insert into parent values (1); insert into parent values (2));
create foreign data wrapper nothing;
create server remote foreign data wrapper nothing;
create user mapping for auditor server remote;
create foreign table elsewhere (a int) server remote;
create publication everything for table orders;
create subscription feed connection 'dbname=none' publication other with (connect = false);
alter table orders owner to app;
alter table orders enable row level security;
create policy visible on orders to auditor using (false);
grant select on orders to "Réader ""1""";
alter default privileges for role planner grant select on tables to auditor;
create table changes (tag text);
create function note_change() returns event_trigger language plpgsql
    as $$ begin insert into public.changes values (tg_tag); end $$;
create event trigger noting on ddl_command_end when tag in ('REFRESH MATERIALIZED VIEW') execute function note_change();
alter event trigger noting owner to admin;
SQL
"#;

/// The tables of `shop` that are compared with the original server.
const TABLES: [(&str, &str); 7] = [
    ("public.orders", "orders"),
    ("Sales.2.naïve \"x\"", r#""Sales.2"."naïve ""x""""#),
    ("public.option_values", "option_values"),
    ("public.no_columns", "no_columns"),
    ("public.cache", "cache"),
    ("public.parent", "parent"),
    ("public.child", "child"),
];

/// Commands that write a dump of `shop` to `out`.
pub(super) const DUMPS: [&str; 15] = [
    "pg_dump shop > out",
    "pg_dump --clean shop | gzip > out",
    "pg_dump --clean --if-exists --create --quote-all-identifiers shop > out",
    "pg_dump --clean --create --use-set-session-authorization shop > out",
    "pg_dump --inserts shop > out",
    "pg_dump --column-inserts --rows-per-insert 7 --load-via-partition-root shop > out",
    "pg_dump --no-owner --no-privileges --encoding LATIN1 shop > out",
    "pg_dump -F custom shop | cat > out",
    "pg_dump -F custom --load-via-partition-root -f out shop",
    "pg_dump -F tar -f out shop",
    "pg_dump -F directory -j 2 -f out shop",
    "pg_dump -F directory -f db shop; echo text > notes; tar czf out db notes; rm -r db",
    "pg_dump -F tar shop | gzip > db.tar.gz; tar cf out db.tar.gz",
    "pg_dumpall > out",
    "pg_dumpall --clean --if-exists > out",
];

/// A server with [`DATABASES`], and rehearsals with the programs of its version.
struct Original<'a> {
    server: Server,
    programs: &'a Path,
    rehearsals: Rehearsals,
}

impl<'a> Original<'a> {
    fn start(programs: &'a Path) -> Option<Self> {
        let server = Server::of(programs.to_owned())?;
        server.shell(DATABASES);
        Some(Self { server, programs, rehearsals: Rehearsals::new() })
    }

    /// Runs a `command` that writes `out`, and rehearses that.
    fn rehearse(&self, command: &str) -> Report {
        self.server.shell(&format!("rm -rf out; {command}"));
        self.rehearse_file(&self.server.path("out"), &[])
    }

    fn rehearse_file(&self, path: &Path, options: &[&str]) -> Report {
        let mut rehearse = self.rehearsals.command(path, &[&["--format", "json"], options].concat());
        let report = Report::of(&rehearse.env("PATH", self.programs).output().unwrap());
        assert_eq!(self.rehearsals.leftovers(), (0, 0));
        report
    }

    fn ask(&self, query: &str) -> String {
        let output = self.server.try_shell(&format!("PGCLIENTENCODING=UTF8 psql -XAt shop <<'SQL'\n{query}\nSQL"));
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    /// Asserts that the dump of `shop` by `command` passes, with the rows of the original.
    fn assert_restores_shop(&self, command: &str) -> Report {
        println!("{}: {command}", self.programs.display());
        let report = self.rehearse(command);
        report.assert(0, &[]);
        assert_eq!(report.codes("warning"), [""; 0], "{}", report.text);
        let version = self.ask("show server_version");
        assert_eq!(report.archive["engine"], format!("PostgreSQL {}", version.split(' ').next().unwrap()));

        let count = |table: &str| self.ask(&format!("select count(*) from {table}")).parse::<u64>().unwrap();
        let partitions: &[_] = match command.contains("partition-root") {
            true => &[("public.events", "events")],
            false => &[("public.early", "early"), ("public.late_all", "late_all")],
        };
        let own_rows = TABLES.map(|(shown, name)| (shown, count(&format!("only {name}"))));
        for (shown, rows) in own_rows.into_iter().chain(partitions.iter().map(|(shown, name)| (*shown, count(name)))) {
            assert_eq!(report.rows(shown), (rows, Some(rows)), "{shown}");
        }
        assert_eq!(report.restored("large object"), (2, 2));
        assert_eq!(report.prerequisites("extension"), ["citext"]);
        report
    }
}

#[test]
#[ignore = "nightly: starts three PostgreSQL servers"]
fn a_cluster_and_a_database_are_restored() {
    if !can_restore_dumps() {
        return;
    }
    let versions = all_versions();
    let Some(original) = Original::start(&versions[0]) else { return };

    let cluster = original.assert_restores_shop("pg_dumpall --clean > out");
    assert_eq!(cluster.rows("public.größe"), (1, Some(1)));
    assert_eq!(cluster.rows("public.two"), (20_000, Some(20_000)));
    assert_eq!(cluster.prerequisites("role"), [""; 0]);
    assert_eq!(cluster.prerequisites("tablespace location"), [original.server.path("space").to_str().unwrap()]);

    let database = original.assert_restores_shop("pg_dump -F tar -f out shop");
    assert_eq!(database.prerequisites("role"), ["Réader \"1\"", "admin", "app", "auditor", "planner"]);
    assert_eq!(database.prerequisites("tablespace"), ["space"]);
    assert_eq!(database.codes("info"), ["rehearse/prerequisite"]);
}

#[test]
#[ignore = "nightly: restores 25 dumps with each version"]
fn dumps_of_every_version_and_format_pass() {
    if !can_restore_dumps() {
        return;
    }
    for programs in all_versions() {
        let Some(original) = Original::start(&programs) else { return };
        for command in DUMPS {
            original.assert_restores_shop(command);
        }

        for (command, rows) in [
            ("pg_dump --schema-only shop > out", Some(0)),
            ("pg_dumpall --globals-only --clean > out", None),
            ("pg_dump \"old 'shop'\" > out", Some(1)),
            ("pg_dump -F custom -f out \"old 'shop'\"", Some(1)),
            ("pg_dump -n public postgres > out", Some(40_000)),
            ("pg_dump -F custom -f out postgres", Some(40_000)),
            ("mkdir out; pg_dump -F directory -f out/postgres-2026-01-01 postgres", Some(40_000)),
            ("pg_dump postgres > a.sql; pg_dump -F custom -f b \"old 'shop'\"; tar cf out a.sql b", Some(40_001)),
        ] {
            println!("{}: {command}", programs.display());
            let report = original.rehearse(command);
            report.assert(0, &[]);
            if let Some(rows) = rows {
                assert_eq!(report.restored("row"), (rows, rows));
            }
        }

        original.rehearse("pg_dump --data-only postgres > out").assert(3, &["rehearse/not-possible"]);
        original.rehearse("pg_dump template1 > out").assert(3, &["rehearse/unconfirmed"]);

        original.server.shell("pg_dump -F custom -f out postgres");
        let encrypted = veritar_testkit::encrypt(&std::fs::read(original.server.path("out")).unwrap());
        let encrypted = original.rehearsals.write("db.dump.gpg", encrypted);
        original.rehearse_file(&encrypted, &["--passphrase-file", &passphrase()]).assert(0, &[]);
    }
}

#[test]
#[ignore = "nightly: needs a server of each version"]
fn the_first_superuser_may_have_any_name() {
    if !can_restore_dumps() {
        return;
    }
    for programs in all_versions() {
        let Some(original) = Original::start(&programs) else { return };
        let command = "psql -Xq -U postgres -c 'alter role admin login'; export PGUSER=admin
            psql -Xq postgres -c 'alter role postgres rename to first'; pg_dumpall --clean > out";
        original.rehearse(command).assert(0, &[]);
    }
}

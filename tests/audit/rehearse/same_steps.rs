//! The printed steps and a rehearsal must restore the same, and that must be what the original server had.

use support::databases::{FOLLOW, POSTGRES, has_postgres};
use support::shell::Shell;
use support::{by_tier, program};

use super::can_restore_dumps;
use super::healthy_dumps::{DATABASES, DUMPS};

/// Defines `compare`, which restores `out` in both ways. It asks the server for each figure of the rehearsal.
const COMPARE: &str = r#"
    ask() { psql -XAt -v ON_ERROR_STOP=1 -d "$1" -c "$2"; }
    properties() { ask "$1" "select pg_encoding_to_char(encoding), datcollate, (select string_agg(split_part(s, '=', 1), ',')
        from pg_db_role_setting, unnest(setconfig) s where setdatabase = d.oid) from pg_database d where datname = current_database()"; }
    compare() {
        veritar rehearse out --format json > rehearsal || { cat rehearsal >&2; exit 1; }
        rm -rf restored-* pg/new; server new
        follow out > log
        restored=$(ask postgres "select datname from pg_database where datname like '%restored%' order by oid limit 1")
        jq -r '.archives[0].tables[]? | [.database // "-", .table, .expected, .restored] | @tsv' rehearsal > tables
        while IFS=$'\t' read -r name table expected rows; do
            source=$(ask "${restored:-$name}" "select case relkind when 'p' then '' else 'only ' end || c.oid::regclass
                from pg_class c join pg_namespace n on n.oid = relnamespace where nspname || '.' || relname = '$table'")
            diff <(echo "$table $rows") <(echo "$table $(ask "${restored:-$name}" "select count(*) from $source")") >&2
        done < tables
        jq -r '.archives[0].databases[]? | "\(.name // "-")\t\(.encoding)|\(.locale)|\(.settings | join(","))"' rehearsal > names
        while IFS=$'\t' read -r name rehearsed; do
            diff <(echo "$rehearsed") <(properties "${restored:-$name}") >&2
            test "$name" = - || diff <(echo "$rehearsed") <(PGHOST=$PWD/pg/old properties "$name") >&2
        done < names
        test -s tables -a -s names || grep -q 'cluster dump' out
        test -z "$(ask postgres "select 1 from pg_roles where rolsuper and rolname not in ('postgres', 'admin')")"
        as_owner pg_ctl stop -s -m immediate -D "$PGHOST"; rm -rf out pg/new; PGHOST=$PWD/pg/old
    }
"#;

const FURTHER_DUMPS: [&str; 9] = [
    "pg_dump -Fc shop > out",
    r"pg_dump --clean shop | sed 's/$/\r/' > out",
    "pg_dump --schema-only shop > out",
    "pg_dump \"old 'shop'\" > out",
    "pg_dump -Fc -n public \"old 'shop'\" > out",
    "pg_dump -n public --clean postgres > out",
    "pg_dump -Fc postgres > out",
    "pg_dumpall --globals-only --clean > out",
    "pg_dumpall --clean | sed 's/C.UTF-8/xx_YY.UTF-8/' > out",
];

#[test]
fn postgres_steps_restore_what_the_rehearsal_does() {
    if !has_postgres() || !can_restore_dumps() || !program("jq") {
        return;
    }
    let databases = DATABASES.replace("'LATIN1'", "'LATIN1' locale 'C'");
    let commands = FURTHER_DUMPS.iter().chain(&DUMPS).take(by_tier(1, usize::MAX)).enumerate();
    // The directory of the tablespace stays on the old machine.
    let cases: String = commands
        .map(|(number, dump)| {
            format!("echo case {number} >&2; {dump}; mv pg/.space pg/.away; compare; mv pg/.away pg/.space\n")
        })
        .collect();
    Shell::new("").ok(&format!(
        r#"{FOLLOW}{POSTGRES}{COMPARE}
        dropdb shop; as_owner mkdir pg/.space; psql -qc "create tablespace space location '$PWD/pg/.space'"
        {databases}
        psql -q -c 'create table notes as select 1' -c 'alter database shop set default_transaction_read_only = on'
        {cases}"#
    ));
}

#[test]
#[ignore = "nightly: starts three PostgreSQL servers"]
fn tablespaces_come_back_and_an_empty_server_does_not_pass() {
    if !has_postgres() || !can_restore_dumps() {
        return;
    }
    let out = Shell::new("").ok(&format!(
        r#"{FOLLOW}{POSTGRES}
        as_owner mkdir pg/.old pg/.new
        psql -q shop -c "create tablespace space location '$PWD/pg/.old'" -c 'alter table goods set tablespace space'
        pg_dumpall | sed 's,pg/.old,pg/.new,' > all.sql
        server new; pg_dumpall > empty.sql; veritar rehearse empty.sql > log || echo refused
        follow all.sql > log; psql -At shop -c "select tablespace from pg_tables where tablename = 'goods'""#
    ));
    assert_eq!(out, "refused\nspace\n");
}

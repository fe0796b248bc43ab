//! The restore steps and the SQL that they advise work for awkward names.

use support::databases::{FOLLOW, MARIADB, POSTGRES, has_postgres};
use support::shell::Shell;
use support::{program, programs};

use super::AWKWARD;

fn run_for_names(script: &str, more: &[&[u8]]) {
    let shell = Shell::new("mkdir names");
    for (number, name) in AWKWARD.map(str::as_bytes).iter().chain(more).enumerate() {
        shell.write(&format!("names/{number}"), name);
    }
    shell.ok(&format!("{FOLLOW}\n{script}"));
}

#[test]
fn files_and_databases_come_back_from_awkward_paths() {
    if !program("sqlite3") {
        return;
    }
    let script = r#"
        sqlite3 app.db 'create table t(x); insert into t values (42)'
        for file in names/*; do
            N=$(cat $file); rm -rf b data restored-*; mkdir -p "b/$N" data
            cp app.db "data/$N.db"; sqlite3 app.db .dump | gzip > "data/$N.sql.gz"; tar -cf "b/$N/$N.tar" data
            follow b; diff -r data restored-*/data
            test "$(sqlite3 restored-*.sqlite 'select x from t')" = 42
        done"#;
    run_for_names(script, &[b"B\xfcro"]);
}

#[test]
fn postgres_takes_the_script_and_the_advice() {
    if !has_postgres() {
        return;
    }
    let script = r#"
        for file in names/*; do
            export N=$(cat $file); rm -rf b restored-*; mkdir b
            # pg_dump refuses the name of a database with a line feed.
            D=${N//$'\n'/ }; sql() { psql -XqAt -v ON_ERROR_STOP=1 -v "n=$N" -v "d=$D" "$@"; }
            sql <<< 'create role :"n"; create database :"d"'
            PGDATABASE=$D sql <<< 'create table :"n" as select 42 as x; alter table :"n" owner to :"n"'
            PGDATABASE=$D pg_dump -Fc -f b/shop.dump
            PGDATABASE=$D sql <<< 'update :"n" set x = 0'

            follow b
            grep -o '`ALTER DATABASE [^`]*`' report | tr -d '`' > advice; test $(wc -l < advice) = 2; sql -f advice
            test "$(PGDATABASE=$D sql <<< 'select x from :"n"')" = 42

            veritar restore-script b/shop.dump --database="2$D" | sql > log
            test "$(PGDATABASE=2$D sql <<< 'select x from :"n"')" = 42
        done"#;
    run_for_names(&format!("{POSTGRES}{script}"), &[]);
}

#[test]
fn mariadb_takes_the_script_under_the_original_name() {
    if !programs(&["mariadb-install-db", "jq"]) {
        return;
    }
    let script = r#"
        for file in names/*; do
            N=$(cat $file); Q="\`${N//\`/\`\`}\`"; rm -rf b restored-*; mkdir b
            sql() { mariadb --default-character-set=utf8mb4 --binary-mode -N <<< "$1"; }
            sql "create database $Q; create table $Q.t (x int); insert into $Q.t values (42)"
            mariadb-dump --default-character-set=utf8mb4 -- "$N" > b/shop.sql
            follow b

            sql "drop database $Q"
            eval "set -- $(grep -o '`--database[ =][^`]*`' report | tail -1 | tr -d '`')"
            veritar restore-script b/shop.sql "$@" | mariadb --binary-mode
            test "$(sql "select x from $Q.t")" = 42
        done"#;
    run_for_names(&format!("{MARIADB}{script}"), &[]);
}

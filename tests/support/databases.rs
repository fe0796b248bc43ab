//! Shell functions that start database servers and run restore steps.

use std::path::PathBuf;

use crate::{Need, declare_installation, skip};

/// Defines `follow PATH...`, which runs the commands in the report of an audit as a user would paste them.
pub const FOLLOW: &str = r#"
    follow() { veritar audit "$@" > report; sed -n 's/^        //p' report > steps; test -s steps; bash -e steps; }
    refused() { rm -rf restored-*; if follow "$@"; then echo "$1 was restored" >&2; exit 1; fi; }
"#;

/// Defines `server NAME`, which starts a new PostgreSQL server and directs the clients to it. It needs
/// [`has_postgres`].
pub const POSTGRES: &str = r#"
    as_owner() { if test "$(id -u)" = 0; then setpriv --reuid nobody --regid nogroup --clear-groups "$@"; else "$@"; fi; }
    chmod 755 .; mkdir -m 777 pg
    trap 'for data in "$PWD"/pg/*/; do as_owner pg_ctl stop -s -m immediate -D "$data"; done' EXIT
    empty_cluster=$TEST_FIXTURES/postgres-$(id -u)-$(command -v initdb | md5sum | cut -c-8)
    as_owner flock "$empty_cluster.lock" sh -c \
        'test -d "$0" || initdb -N -A trust -U postgres -E UTF8 --locale C.UTF-8 -D "$0"' "$empty_cluster" > log
    server() {
        export PGHOST=$PWD/pg/$1 PGUSER=postgres
        as_owner cp -a "$empty_cluster" "$PGHOST"
        as_owner pg_ctl start -s -D "$PGHOST" -l "$PGHOST/log" -o "-F -h '' -k $PGHOST"
    }
    server old
    psql -q -v ON_ERROR_STOP=1 -c 'create role clerk' -c 'create role "Read Only"' -c 'create database shop'
    psql -q -v ON_ERROR_STOP=1 shop -c 'create table goods (name text primary key); alter table goods owner to clerk' \
        -c "insert into goods values ('DROP TABLE goods;'), ('tea')" -c 'grant select on goods to "Read Only", public'
    goods() { psql -At "$1" -c "select count(*), (select tableowner from pg_tables where tablename = 'goods') from goods"; }
"#;

/// Declares the programs of the newest PostgreSQL, and returns whether one is installed.
pub fn has_postgres() -> bool {
    let Some(programs) = postgres_versions("/usr/lib/postgresql").pop() else {
        skip(Need::Program("initdb"));
        return false;
    };
    declare_installation(&programs);
    true
}

/// The directories with the programs of each version, oldest first. Debian keeps them side by side.
pub fn postgres_versions(directory: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let mut found: Vec<_> =
        entries.map(|entry| entry.path().join("bin")).filter(|bin| bin.join("initdb").is_file()).collect();
    found.sort();
    found
}

/// Starts an empty MariaDB server with the socket `s`, and directs the clients to it. The test must declare
/// `mariadb-install-db`.
///
/// Each server needs its own temporary directory: on start-up it deletes all temporary tables there, even those that
/// another server is using.
pub const MARIADB: &str = r#"
    mkdir server-tmp
    server_options=(--no-defaults --user=root --tmpdir=$PWD/server-tmp --innodb-log-file-size=8M)
    server_failed() { cat server-log >&2; exit 1; }
    (
        flock 9; empty=$TEST_FIXTURES/mariadb-$(id -u)
        test -d "$empty" || mariadb-install-db "${server_options[@]}" --datadir="$empty" \
            --auth-root-authentication-method=normal --skip-test-db > server-log 2>&1 || server_failed
        cp -aT "$empty" data
    ) 9< "$TEST_FIXTURES"
    server_options+=(--datadir=$PWD/data)
    mariadbd "${server_options[@]}" --socket=$PWD/s --skip-networking --pid-file=$PWD/pid > server-log 2>&1 &
    # A server with federated tables can hang while it shuts down.
    stop_test_server() {
        kill $1
        for _ in {1..300}; do kill -0 $1 2> /dev/null || break; sleep 0.1; done
        kill -KILL $1 2> /dev/null || true
        wait
    }
    trap "stop_test_server $!" EXIT
    printf '[client]\nsocket=%s\nuser=root\n' "$PWD/s" > .my.cnf
    until mariadb-admin ping > log 2>&1; do kill -0 $! || server_failed; sleep 0.1; done
"#;

/// Follows [`MARIADB`], and creates the database `shop` with two rows.
pub const SHOP: &str = r#"
    goods() { mariadb -N -e "select count(*) from $1.goods"; }
    mariadb -e 'create database shop; create table shop.goods (x int); insert into shop.goods values (1), (2)'
"#;

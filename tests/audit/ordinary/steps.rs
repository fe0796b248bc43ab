//! Runs the restore steps that the text report prints, against real servers, and compares what comes back.

use support::databases::{FOLLOW, MARIADB, POSTGRES, SHOP, has_postgres};
use support::ports::port;
use support::shell::Shell;
use support::{by_tier, program, programs};

fn run(script: &str) -> String {
    Shell::new("mkdir b").ok(&format!("{FOLLOW}\n{script}"))
}

#[test]
fn files_and_sqlite_come_back_with_only_the_passphrase() {
    if !program("sqlite3") {
        return;
    }
    let out = run(r#"
        mkdir data; seq 99 > "data/it's mine"; (umask 077; echo example-secret > 'my pw')
        sqlite3 data/app.db 'create table t(x); insert into t values (42)'
        sqlite3 data/app.db .dump | gzip > 'data/old dump.sql.gz'
        veritar backup command --to b --name site --path data --passphrase-file 'my pw' -q
        gzip < data/app.db > b/notes.sqlite.gz
        sqlite3 live.db 'pragma journal_mode=wal' 'create table t(x); insert into t values (7)' \
            '.system cp live.db b/wal.sqlite; cp live.db-wal b/wal.sqlite-wal' > log
        follow b --passphrase-file 'my pw' > log
        diff -r data "$(dirname "$(find restored-site -name app.db)")"
        for file in restored-site-dump1.sqlite restored-notes/notes.sqlite restored-wal/wal.sqlite; do
            sqlite3 $file 'select x from t'
        done
        if bash -e steps 2> log; then echo overwritten; fi"#);
    assert_eq!(out, "42\n42\n7\n");
}

#[test]
fn incremental_backups_come_back_with_their_full_backup() {
    for names in ["site-full site-incr site-incr", "site site site"].into_iter().take(by_tier(1, 2)) {
        run(&format!(
            r#"
            mkdir data; seq 9000 > data/orders; seq 9 > data/gone; touch -d 2020-01-01 data/*
            set -- {names}
            name() {{ echo "b/$1-$(date -u -d "$2 days ago" +%F).tar.gz"; }}
            # A blocking factor for tapes, with more padding than a pipe holds.
            tar -czg snar -b 2048 -f "$(name $1 2)" data
            rm data/gone; seq 3 > data/second; tar -czg snar -f "$(name $2 1)" data
            seq 4 > data/third; tar -czg snar -f "$(name $3 0)" data
            follow b; diff -r data restored-site/data

            truncate -s 60 "$(name $2 1)"
            veritar audit b > report || test $? = 1
            grep -q audit/newest-failed report; grep -qF "veritar extract $(name $1 2)" report
            rm "$(name $1 2)" "$(name $2 1)"
            veritar audit b > report || echo $? > status; test "$(cat status)" = 3"#
        ));
    }
}

#[test]
#[ignore = "nightly: starts five PostgreSQL servers"]
fn postgres_dumps_come_back_on_a_new_server() {
    if !has_postgres() {
        return;
    }
    let out = run(&format!(
        r#"{POSTGRES}
        pg_dump shop | gzip > b/plain.sql.gz; pg_dump --clean shop > b/clean.sql; pg_dump -Fc shop > b/custom.dump
        pg_dump -Ft shop > b/tarred.tar; pg_dump -Fd shop -f b/directory
        veritar show b/tarred.tar | grep -q 'goods (.* bytes)'
        pg_dump --clean --create shop > b/create.sql; pg_dumpall > b/all.sql; pg_dumpall --clean > b/allclean.sql
        for member in custom.dump tarred.tar directory; do
            mkdir -p in-$member/db; cp -r b/$member in-$member/db; seq 9 > in-$member/readme
            tar -czf b/in-$member.tgz in-$member
        done
        mkdir site b/site; cp b/plain.sql.gz site
        veritar backup command --to b/site --name site --path site --unencrypted -q

        # The steps must leave the live database alone.
        psql -q shop -c "insert into goods values ('new')"
        for name in create.sql all.sql allclean.sql; do refused b/$name > log 2>&1; done
        goods shop

        server new
        for name in plain.sql.gz:plain clean.sql:clean custom.dump:shop tarred.tar:shop directory:shop site:plain \
            in-custom.dump.tgz:shop in-tarred.tar.tgz:shop in-directory.tgz:shop; do
            rm -rf restored-*; follow b/${{name%:*}} > log
            goods ${{name#*:}}_restored; dropdb ${{name#*:}}_restored
        done
        for name in create all allclean; do server $name; rm -rf restored-*; follow b/$name.sql > log; goods shop; done"#
    ));
    assert_eq!(out, format!("3|clerk\n{}", "2|clerk\n".repeat(12)));
}

#[test]
#[ignore = "nightly: starts a MariaDB server"]
fn mariadb_dumps_come_back_without_touching_live_data() {
    if !program("mariadb-install-db") {
        return;
    }
    let out = run(&format!(
        r#"{MARIADB}{SHOP}
        mariadb-dump shop | gzip > b/one.sql.gz; mariadb-dump --databases shop > b/named.sql
        mariadb-dump --all-databases > b/all.sql; tar -cf b/site.tar -C b one.sql.gz

        mariadb -e 'insert into shop.goods values (3)'
        for name in one.sql.gz site.tar; do follow b/$name > log; goods shop_restored; mariadb -e 'drop database shop_restored'; done
        for name in named.sql all.sql; do refused b/$name > log 2>&1; done
        goods shop
        for name in named.sql all.sql; do mariadb -e 'drop database shop'; rm -rf restored-*; follow b/$name > log; goods shop; done"#
    ));
    assert_eq!(out, "2\n2\n3\n2\n2\n");
}

/// The server is the oracle: each dump must really overwrite the database when it is loaded without the steps.
#[test]
fn no_spelling_of_a_database_lets_a_dump_overwrite_it() {
    if !program("mariadb-install-db") {
        return;
    }
    let out = run(&format!(
        r#"{MARIADB}{SHOP}
        mariadb-dump --databases shop > named
        mariadb-dump --databases shop --skip-quote-names > b/bare.sql
        mariadb-dump --databases shop --compatible=ansi > b/ansi.sql
        sed 's/$/\r/' b/bare.sql > b/crlf.sql
        for use in '  use  shop ;' 'SET @a=1; USE`shop`;' '/*!40000 USE\nshop */;' '/*!40000 USE shop */;' '\\u shop\n;'; do
            number=$((number + 1)); sed "/^CREATE DATABASE/d; s|^USE.*|$use|" named > b/edited$number.sql
        done
        # mysqlpump qualifies its tables in this way.
        mariadb-dump shop | sed 's/`goods`/`shop`.`goods`/' > b/qualified.sql
        for dump in b/*; do
            mariadb -e 'insert into shop.goods values (3)'
            refused $dump > log 2>&1; grep -q 'use a.* server' log || cat report log; goods shop
            mariadb < $dump; goods shop
        done

        # Values that look like statements are no reason to refuse, and neither is an unrelated database.
        mariadb -e "create database other; create table other.goods (x text);
            insert into other.goods values ('it''s; USE shop; shop.goods \\\\'), ('\r\nUSE shop;')"
        mariadb-dump other > b/values.sql; follow b/values.sql > log; goods other_restored
        for name in bare ansi; do mariadb -e 'drop database shop'; follow b/$name.sql > log; goods shop; done"#
    ));
    assert_eq!(out, "3\n2\n".repeat(9) + "2\n2\n2\n");
}

#[test]
#[ignore = "nightly: starts three etcd servers"]
fn an_etcd_snapshot_comes_back() {
    if !programs(&["etcd", "etcdctl"]) {
        return;
    }
    let (client, peer) = (port(), port());
    let out = run(&format!(
        r#"
        export ETCDCTL_API=3 ETCDCTL_ENDPOINTS=http://127.0.0.1:{client} ETCDCTL_COMMAND_TIMEOUT=60s ETCDCTL_DIAL_TIMEOUT=60s
        start() {{
            etcd --data-dir "$1" --listen-peer-urls http://127.0.0.1:{peer} \
                --listen-client-urls $ETCDCTL_ENDPOINTS --advertise-client-urls $ETCDCTL_ENDPOINTS > etcd.log 2>&1 &
            etcdctl endpoint health > log 2>&1
        }}
        stop() {{ kill $!; wait $! || true; }}
        trap 'kill $! 2> log || true' EXIT
        start data; etcdctl put colour green > log; etcdctl snapshot save store.db > log 2>&1; stop
        gzip < store.db > b/one.db.gz; tar -czf b/two.tgz store.db
        follow b > log 2>&1
        for name in one two; do start restored-$name-dump1.etcd; etcdctl get colour --print-value-only; stop; done"#
    ));
    assert_eq!(out, "green\ngreen\n");
}

#[test]
fn the_members_of_an_etcd_cluster_are_restored_from_the_newest_snapshot() {
    if !programs(&["etcd", "etcdctl"]) {
        return;
    }
    let ports = [port(), port(), port(), port()].map(|port| format!("http://127.0.0.1:{port}")).join(" ");
    let out = run(&format!(
        r#"
        export ETCDCTL_API=3 ETCDCTL_COMMAND_TIMEOUT=60s ETCDCTL_DIAL_TIMEOUT=60s
        urls=({ports}); trap 'kill -9 $(jobs -p)' EXIT
        for n in 0 1; do
            etcd --name m$n --initial-cluster m0=${{urls[2]}},m1=${{urls[3]}} --{{listen,advertise}}-client-urls=${{urls[n]}} \
                --{{listen,initial-advertise}}-peer-urls=${{urls[n + 2]}} > etcd$n.log 2>&1 &
        done
        save() {{ etcdctl --endpoints $1 put $2 x; etcdctl --endpoints $1 snapshot save b/$2.db; }}
        save ${{urls[0]}} north > log 2>&1; save ${{urls[1]}} south > log 2>&1; tar -cf both.tar b
        for backup in b both.tar; do follow $backup > log 2>&1; grep 'snapshot restore' steps | grep -o '[a-z]*\.db'; done"#
    ));
    assert_eq!(out, "south.db\nsouth.db\n");
}

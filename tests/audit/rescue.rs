//! If no backup passes, veritar offers the best restore that exists.

use support::databases::{MARIADB, POSTGRES, SHOP, has_postgres};
use support::shell::Shell;
use support::{by_tier, programs};

/// `steps DIRECTORY OPTION...` runs all steps of an audit, whatever its verdict is.
const STEPS: &str = r#"mkdir -p b
steps() {
    veritar audit "$@" > report || true
    sed -n '/^How to restore/,$s/^        //p' report > steps; test -s steps || cat report >&2
    test -s steps; bash -e steps > log
}
"#;

/// The metadata of a DTR with four images. `pack` writes the archive.
const METADATA: &str = r#"
db=dtr-backup-v2.9.4-online/rethink
mkdir -p $db/{blobs,crons,manifests,metrics,namespace_team_access,properties,repositories,scanned_layers,tags}
for table in crons metrics properties; do echo '{"id":"1"}' > $db/$table/0; done
echo '{"pk":"1","namespaceName":"a","name":"b"}' > $db/repositories/0
tag() { printf '{"pk":"a/b:%d","repository":"a/b","digestPK":"a/b@sha256:%064d"}' $1 ${2:-$1} > $db/tags/$1; }
manifest() { printf '{"pk":"a/b@sha256:%064d","configDigest":"sha256:c%063d"}' $1 $1 > $db/manifests/$1; }
for n in 0 1 2 3; do tag $n; manifest $n; printf '{"id":"b%d","sha256sum":"sha256:c%063d"}' $n $n > $db/blobs/$n; done
pack() { tar --sort=name -cf ${1:-b/dtr.tar} dtr-backup-v*; }
audit() { veritar audit b --parts dtr > report && echo ready || echo "not ready, $(grep -c '2.9.4 restore' report) restore"; }
"#;

const DUMP: &str = r#"dump() {
    printf 'PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(x);\n'
    RANDOM=$1; for ((n = 0; n < $1; n++)); do echo "INSERT INTO t VALUES(0.$RANDOM);"; done; echo 'COMMIT;'
}
"#;

fn run(script: &str) -> String {
    Shell::new("").ok(&format!("{STEPS}{script}"))
}

#[test]
fn a_few_broken_images_are_a_flaw_and_most_are_not() {
    let out = run(&format!(
        r#"{METADATA}
        tag 4; pack; audit; tail -n 1 report | grep -q 'DTR metadata: .*manifest not found'
        grep '^ *veritar verify' report | bash -e > log
        for n in 5 6 7 8; do tag $n; done; pack; audit
        rm $db/tags/[4-8] $db/blobs/*; pack; audit"#
    ));
    assert_eq!(out, "not ready, 1 restore\nnot ready, 0 restore\nnot ready, 0 restore\n");
}

#[test]
fn a_broken_manifest_is_an_error_only_if_a_tag_may_use_it() {
    let out = run(&format!(
        r#"{METADATA}
        manifest 4; pack; audit; grep -q 'warning.reference/missing' report
        tag 4; pack; audit
        # A tagged list of platforms has no blobs of its own.
        printf '{{"pk":"a/b@sha256:%064d"}}' 5 > $db/manifests/5; tag 4 5; pack; audit"#
    ));
    assert_eq!(out, "ready\nnot ready, 1 restore\nnot ready, 1 restore\n");
}

#[test]
fn a_passing_backup_comes_first_and_a_newer_flawed_one_is_named() {
    run(&format!(
        r#"{METADATA}
        pack b/dtr-2026-01-01.tar; tag 4; pack b/dtr-2026-01-05.tar; audit
        grep -q 'veritar verify b/dtr-2026-01-01.tar' report
        grep -q 'dtr-2026-01-05.tar is newer, and only flawed.*--severity reference/missing=warning' report"#
    ));
}

#[test]
fn a_rejected_archive_is_offered_unless_its_producer_failed_or_it_has_changed() {
    let out = run(&format!(
        r#"{METADATA}
        back_up() {{ rm -f b/*; veritar backup command --to b --name dtr --unencrypted "${{@:2}}" -- sh -c "cat made; exit $1" &> log || true; }}
        pack made; back_up 2
        if veritar audit b/*.failed --parts dtr > report || grep '2.9.4 restore' report; then echo used; fi
        grep -q source/rejected report
        # Only the backup requires the optional tables.
        back_up 0 --severity rule/missing=error; audit
        tag 4; pack made; back_up 2; audit; back_up 0; audit
        grep -o '^ *veritar verify .*failed.*' report > step; test -s step; bash step > log
        sed -i 's/"id":"1"/"id":"2"/' b/*.failed; audit"#
    ));
    assert_eq!(out, "not ready, 0 restore\nnot ready, 0 restore\nnot ready, 1 restore\nnot ready, 0 restore\n");
}

#[test]
fn an_undecided_chain_gets_its_steps_with_the_doubt() {
    run(r#"mkdir -p data/cache; for n in {1..40}; do seq ${n}0 > data/$n; done; touch -d 2020-01-01 data/*
        for day in 1 2 3; do seq $day > data/day$day; tar -g snar --exclude cache -czf b/data-2026-01-0$day.tgz data; done
        steps b; diff -r -x cache data restored-data/data
        rm -r b/*-01.tgz restored-data; steps b
        grep -q 'not known to be a full backup' report; test -e restored-data/data/day3"#);
}

#[test]
fn a_total_loss_needs_evidence() {
    run(&format!(
        r#"{DUMP}
        dump 9000 > whole; gzip < whole > b/db.sql.gz; truncate -s 20000 b/db.sql.gz
        veritar audit b > report || grep '^A restore loses' report | cut -d '`' -f 2 > command
        bash command &> log || cmp -n 50000 restored-db/VERITAR-DAMAGED/db.sql whole
        : > b/db.sql.gz; veritar audit b > report || true; grep -q 'loses everything' report"#
    ));
}

#[test]
fn the_end_of_an_older_file_is_set_aside() {
    let compressors = by_tier(&["cat", "gzip"][..], &["cat", "gzip", "bzip2", "xz", "zstd"]);
    if !programs(compressors) {
        return;
    }
    for compress in compressors {
        run(&format!(
            r#"{DUMP}
            dump 2000 > new; {compress} < new > packed; dump 40000 | {compress} > file; cat packed 1<> file
            veritar repair file --to repaired &> log || true; cmp repaired packed
            veritar cat --salvage file > out 2> log || true; cmp out new"#
        ));
    }
}

#[test]
fn a_warning_before_a_compressed_dump_is_removed() {
    run(&format!(
        r#"{DUMP}
        dump 99 > whole; (echo 'mysqldump: [Warning] Using a password can be insecure.'; gzip < whole) > db.sql.gz
        veritar extract db.sql.gz --salvage --to out &> log || true; cmp out/db.sql whole"#
    ));
}

#[test]
fn parity_does_not_prove_another_valid_dump() {
    if !programs(&["par2"]) {
        return;
    }
    let out = run(&format!(
        r#"{DUMP}
        dump 500 > db.sql; par2 create -q -b20 -r20 db.sql > log; sed -i '9s/0\./1./' db.sql; touch -r db.sql.par2 db.sql
        veritar repair db.sql --to new.sql 2>&1 || true"#
    ));
    assert!(out.contains("it is a valid dump too"), "{out}");
}

#[test]
fn an_index_with_a_collation_of_the_application_does_not_stop_the_steps() {
    if programs(&["sqlite3", "python3"]) {
        run(
            r#"python3 -c "import sqlite3; db = sqlite3.connect('b/app.db'); db.create_collation('own', lambda a, b: 0)
db.executescript('create table t(x); create index i on t(x collate own); insert into t values (1)')"
            steps b; cmp b/app.db restored-app/app.db"#,
        );
    }
}

#[test]
#[ignore = "nightly: starts four PostgreSQL servers"]
fn postgres_accounts_are_loaded_once_and_can_extend_their_database() {
    if !has_postgres() {
        return;
    }
    let out = run(&format!(
        r#"{POSTGRES}
        pg_dumpall > b/server.sql; pg_dumpall --globals-only > b/globals.sql; pg_dump shop > shop.sql
        server whole; steps b; goods shop
        server single; steps shop.sql
        psql -q -c "$(grep -o 'ALTER DATABASE "shop_restored"[^`]*' report | sed 's/"NAME"/shop/')" postgres
        psql -q shop -c 'set role clerk; create table added (x int)'
        pg_dump --no-owner shop > bare.sql; server bare; steps bare.sql; createuser clerk
        grep -o 'pg_dump -s[^`]*' report | sed 's/NAME/bare_restored/g; s/ACCOUNT/clerk/' | bash > log
        psql -q bare_restored -c 'set role clerk; drop table added; create table other (x int)'"#
    ));
    assert_eq!(out, "2|clerk\n");
}

#[test]
#[ignore = "nightly: starts a MariaDB server"]
fn mysql_accounts_are_loaded_once_and_keep_their_database() {
    if !programs(&["mariadb-install-db"]) {
        return;
    }
    let out = run(&format!(
        r#"{MARIADB}{SHOP}
        mariadb -e 'create user seller'
        for name in mysql shop sys; do mariadb-dump $name > b/$name.sql; done; mariadb-dump --all-databases > whole.sql
        mariadb -e 'drop database shop; drop user seller'; steps b; goods shop_restored
        mariadb -e 'drop database shop_restored; drop user seller'; rm -r restored-*
        mv whole.sql b; steps b; goods shop; mariadb -e 'drop user seller'"#
    ));
    assert_eq!(out, "2\n2\n");
}

//! A rehearsal of a directory restores a whole chain, and passes exactly if the printed steps do. tar is the oracle.

use support::databases::FOLLOW;
use support::programs;
use support::shell::Shell;

/// Defines `chain COMMAND`, which makes four nightly archives in `b`, and runs the command before the second.
const CHAIN: &str = r#"
    chain() {
        rm -rf b site state by-tar restored-*; mkdir b site by-tar; seq 9000 > site/data
        for ago in 3 2 1 0; do
            test $ago != 2 || eval "$1"
            seq $ago 500 > site/day$ago; sleep .05
            file=b/site-$(date -u -d "$ago days ago" +%F).tar
            tar -g state $format --exclude '*.log' -cf $file site 2> log; tar -G -xf $file -C by-tar; sleep .05
        done
    }
    rehearsed() {
        veritar rehearse b --format json > rehearsal || true
        echo $(jq -r '.verdict, (.archives[0] | .restored[].restored, .findings[].code)' rehearsal)
    }
"#;

#[test]
fn chains_with_sockets_and_excluded_files_are_restored_but_broken_ones_are_not() {
    if !programs(&["jq", "python3"]) {
        return;
    }
    let out = Shell::new("").ok(&format!(
        r#"{FOLLOW}{CHAIN}
        socket='import socket; socket.socket(socket.AF_UNIX).bind("site/app.sock")'
        for change in 'python3 -c "$socket"' 'echo x > site/error.log' 'rm site/day3'; do
            chain "$change"; follow b > log; diff -r by-tar/site restored-site/site; rehearsed
        done
        set -- b/*
        truncate -s 700 $2; rehearsed; rm $2; rehearsed; rm $1; rehearsed"#
    ));
    let expected = [
        "pass 5 3 extract/left-out",
        "pass 5 3 audit/chain-gap extract/chain-gap",
        "pass 4 3",
        "fail audit/newest-failed",
        "fail audit/chain-gap",
        "inconclusive audit/newest-unchecked",
    ];
    assert_eq!(out.lines().collect::<Vec<_>>(), expected);
}

#[test]
fn a_pax_header_may_list_a_large_directory() {
    Shell::new("").ok(&format!(
        r#"{FOLLOW}{CHAIN}
        format=--format=pax; chain 'seq -f "site/%090.0f" 30 | xargs touch'
        follow b --limit extension-bytes=2000 > log; diff -r by-tar/site restored-site/site
        grep -q extension-bytes=2000 steps
        tar -H pax --pax-option "comment:=$(seq -s - 900)" -cf other.tar site/data
        if veritar verify --allow-unknown --limit extension-bytes=2000 other.tar > log; then exit 1; fi"#
    ));
}

#[test]
fn a_lost_directory_is_recovered_from_its_whole_chain() {
    if !programs(&["jq"]) {
        return;
    }
    let out = Shell::new("").ok(&format!(
        r#"{FOLLOW}
        mkdir -p b site/uploads site/pages
        for number in $(seq 60); do seq $number 3000 > site/uploads/f$number; seq 20000 > site/pages/p$number; done
        cp -r site/uploads expected
        for ago in 6 5 4 3 2 1 0; do
            test $ago = 1 || rm -f state
            test $ago != 0 || rm -r site/uploads
            sleep .05; tar -g state -cf b/site-$(date -u -d "$ago days ago" +%F).tar site
        done
        follow b > log; diff -r expected recovered-site-1/site/uploads
        veritar audit b --format json | jq '.series[0].steps[-1] | .command == null and (.do | test("uploads"))'"#
    ));
    assert_eq!(out, "true\n");
}

#[test]
fn the_steps_load_an_unchanged_dump_unless_it_was_deleted() {
    if !programs(&["sqlite3"]) {
        return;
    }
    let out = Shell::new("").ok(&format!(
        r#"{FOLLOW}
        mkdir b site; sqlite3 :memory: 'create table t as select 42' .dump | tee site/kept.sql > site/gone.sql
        sleep .05; tar -g state -cf b/site-$(date -u -d yesterday +%F).tar site
        rm site/gone.sql; tar -g state -cf b/site-$(date -u +%F).tar site
        follow b --severity loss/database=info > log
        for file in restored-site-dump*.sqlite; do sqlite3 $file 'select * from t'; done"#
    ));
    assert_eq!(out, "42\n");
}

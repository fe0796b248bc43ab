//! Files and members that take the place of a backup, but cannot be restored.

use serde_json::Value;
use support::shell::Shell;
use support::{program, programs, sampled};

use super::{AUDIT, audit, json_of};

/// Creates the directory `site`, and defines `dump`, and `night DAY...`, which packs the directory.
const SITE: &str = r#"mkdir b site; seq 30000 > site/code
    sqlite3 shop.db 'CREATE TABLE orders AS SELECT value FROM generate_series(1, 300)'
    dump() { sqlite3 shop.db .dump; }
    night() { for day; do tar -czf b/site-2030-01-0$day.tar.gz site; done; }"#;

const KEYS: &str = r#"age-keygen -o key; age-keygen -o other; lock() { age -r "$(age-keygen -y $1)"; }"#;

fn lost_names(report: &Value) -> Vec<&str> {
    let losses = report["series"][0]["lost_items"].as_array().into_iter().flatten();
    losses.map(|loss| loss["name"].as_str().unwrap()).collect()
}

#[test]
fn a_newest_file_that_is_no_backup_gets_a_verdict() {
    if !program("sqlite3") {
        return;
    }
    for (name, is_newest_dump) in [
        ("2020-01-05/shop.sql.gz", true),
        ("2020-01-01/shop.sql.gz", false),
        ("2020-01-05/shop.list.gz", false),
        ("2020-01-05/cleanup.sql.gz", false),
    ] {
        let shell = Shell::new(&format!(
            "{SITE}; mkdir b/2020-01-0{{1..5}}; dump | gzip | tee b/2020-01-0{{2,3,4}}/shop.sql.gz
             printf -- '-- Housekeeping after a restore\\n\\nVACUUM;\\nANALYZE;\\n' | gzip > b/{name}"
        ));
        assert_eq!(shell.ok(&format!("zcat b/{name} | sqlite3 new.db; sqlite3 new.db .tables")), "");
        for options in ["", "--group 'shop=shop.*'"] {
            let (exit, ..) = shell.run(&format!("veritar verify --allow-unknown b {options}"));
            assert_eq!(exit != 0, is_newest_dump, "{name} {options}");
        }
        if is_newest_dump {
            let (exit, out, _) = shell.run("veritar rehearse b");
            assert!(exit != 0 && out.contains(name), "{out}");
        }
    }
}

#[test]
fn compressed_lists_next_to_archives_are_no_failed_backups() {
    let shell = Shell::new(
        "mkdir b data; seq 9000 > data/orders
         for n in 1 11 12; do
             tar -czf b/all.$n.tar.gz data; ls -l data | gzip | tee b/all.$n.{list,new}.gz
             gzip < /dev/null | tee b/all.$n.{error,obsolete,skipped}.gz
         done
         echo /data/old | gzip > b/all.12.obsolete.gz",
    );
    assert_eq!(shell.run("veritar verify --allow-unknown --quiet b"), (0, String::new(), String::new()));
}

#[test]
fn a_dump_that_has_become_unreadable_is_lost() {
    if !programs(&["sqlite3", "age", "age-keygen"]) {
        return;
    }
    let (old, new) = ("site/shop-2030-01-01.sql", "site/shop-2030-01-04.sql");
    for (change, options, is_lost) in sampled(
        2,
        [
            (format!("rm {old}; dump | lock other > {new}.age"), "", true),
            (format!("rm {old}; dump | lock other > {new}.age"), "--secret-key key", true),
            (format!("rm {old}; dump | lock key > {new}.age"), "--secret-key key", false),
            (format!("rm {old}; dump | lock other > {new}.age"), "--skip-content '*.age'", false),
            (format!("dump | lock other > {new}.age"), "", true),
            (format!("dump | lock other > {old}.age"), "", false),
            (format!("dump > {new}; rm {old}; dump | lock other > {old}.age"), "", false),
            (format!(r"{{ printf '7z\xbc\xaf\x27\x1c'; dump | gzip; }} > {old}"), "", true),
            (format!("dump | gzip | tail -c +40 > {old}"), "", true),
            ("dump | lock other > site/wiki.sql.age".to_owned(), "", false),
        ],
    ) {
        let shell = Shell::new(&format!("{SITE}; {KEYS}; dump > {old}; night 1 2 3; {change}; night 4"));
        let (exit, report) = audit(&shell, options);
        let expected = Vec::from_iter(is_lost.then_some("site/shop-*.sql"));
        assert_eq!((exit, lost_names(&report)), (is_lost.into(), expected), "{change} {options}");
    }
}

#[test]
fn an_audit_without_keys_does_not_lose_what_another_has_decrypted() {
    if !programs(&["sqlite3", "age", "age-keygen"]) {
        return;
    }
    let shell = Shell::new(&format!(
        "{SITE}; {KEYS}; dump | lock key > site/shop.sql.age; night 3; {AUDIT} --results r --secret-key key
         rm b/*; dump | lock key > site/shop.sql.age; night 4"
    ));
    assert_eq!(lost_names(&audit(&shell, "--results r").1), [""; 0]);
    assert_eq!(lost_names(&audit(&shell, "--results r --secret-key other").1), ["site/shop.sql"]);
}

#[test]
fn the_steps_recover_a_lost_item_from_the_last_intact_copy() {
    if !program("sqlite3") {
        return;
    }
    let with_receipts = "night() { veritar backup files site --to b --unencrypted || test $1$? = 41; sleep 1; }";
    let with_dates = "night() { tar -czf b/site-$(date -d \"$((4 - $1)) days ago\" +%F).tar.gz site; }";
    for (night, results) in
        sampled(3, [with_receipts, with_dates].into_iter().flat_map(|night| [(night, ""), (night, "--results r")]))
    {
        let command = format!("veritar audit b {results}");
        let shell = Shell::new(&format!(
            "{SITE}; {night}
             for day in 1 2 3; do sqlite3 shop.db \"INSERT INTO orders VALUES (100$day)\"; dump > site/shop.sql; night $day; done
             {command} || true; last=$(ls b/* | grep -v json | sed -n 3p); rm site/shop.sql; night 4; truncate -s 900 $last"
        ));
        let series = json_of(&shell, &command).1["series"][0].take();
        let finding = series["findings"].as_array().unwrap().iter().find(|finding| finding["code"] == "loss/database");
        let second = shell.ok("ls b/* | grep -v json | sed -n 2p");
        assert!(finding.unwrap()["help"].as_str().unwrap().contains(second.trim()), "{night} {results}: {finding:?}");

        shell.ok(series["steps"].as_array().unwrap().iter().rev().find_map(|step| step["command"].as_str()).unwrap());
        let newest_order =
            "sqlite3 new.db \".read $(find recovered-* -name shop.sql)\" 'SELECT max(value) FROM orders'";
        assert_eq!(shell.ok(newest_order), "1002\n", "{night} {results}");
    }
}

#[test]
fn a_snapshot_is_not_lost_when_its_zip_gains_or_loses_a_member() {
    if !program("zip") {
        return;
    }
    for pack in ["mv etcd.zip b/site-2030-01-0$1.zip", "tar -cf b/site-2030-01-0$1.tar code etcd.zip; rm etcd.zip"] {
        for (before, after, is_lost) in [
            ("state.db", "state.db notes", false),
            ("state.db notes", "state.db", false),
            ("state.db", "code notes", true),
        ] {
            let shell = Shell::new("mkdir b; seq 9000 > code; seq 90 > notes");
            shell.write("state.db", &veritar_testkit::products::containers::snapshot());
            shell.ok(&format!(
                "night() {{ zip -q etcd.zip $2; {pack}; }}; for day in 1 2 3; do night $day '{before}'; done; night 4 '{after}'"
            ));
            let (exit, report) = audit(&shell, "");
            let lost = lost_names(&report);
            assert_eq!(
                (exit != 0, !lost.is_empty()),
                (is_lost, is_lost),
                "{pack}: {before} to {after}: {}",
                report["series"][0]["findings"]
            );
        }
    }
}

#[test]
fn a_backup_reports_a_lost_dump_once_and_keeps_its_last_copy() {
    if !programs(&["sqlite3", "age", "age-keygen"]) {
        return;
    }
    let backup = "veritar backup files site --to b --unencrypted --keep-last 2";
    for change in ["rm site/shop.sql", "rm site/shop.sql; dump | lock other > site/shop.sql.age"] {
        let shell = Shell::new(&format!("{SITE}; {KEYS}; dump > site/shop.sql; {backup}; ls b/* > first; {change}"));
        assert_eq!(shell.run(backup).0, 1);
        let receipt: Value = serde_json::from_str(&shell.ok("cat $(ls -t b/*.json | sed -n 1p)")).unwrap();
        let warnings = receipt["new_warnings"].as_array().unwrap();
        assert!(matches!(&warnings[..], [only] if only.to_string().contains("loss/database")), "{warnings:?}");
        assert_eq!([shell.run(backup).0, shell.run(backup).0], [1, 1]);
        shell.ok("ls $(cat first)");
        assert_eq!(shell.ok("ls b/*.json").lines().count(), 3);
    }
}

//! Files that failed jobs leave behind in the formats zip, RDB and age, next to a good backup.

use support::program;
use support::samples::IDENTITY;
use support::shell::Shell;
use veritar_testkit::products::databases::redis_snapshot;

/// Runs `mishap` in a directory `b` that has a good backup, and returns the exit code of `verify` for that directory.
fn exit_after(mishap: &str) -> i32 {
    let shell = Shell::new("mkdir b; seq 9000 > numbers; tar -czf b/good.tar.gz numbers; zip -q site.zip numbers");
    shell.write("good.rdb", &redis_snapshot());
    shell.ok(mishap);
    shell.run("veritar verify --allow-unknown b").0
}

#[test]
fn a_search_finds_the_remains_of_a_failed_job() {
    if !program("zip") {
        return;
    }
    for (mishap, expected) in [
        ("split -n 3 site.zip b/site.zip.", 0),
        ("split -n 3 site.zip b/site.zip.; rm b/site.zip.ac", 1),
        ("split -n 3 site.zip b/site.; rm b/site.ac", 1),
        ("head -c 900 site.zip > b/site.zip.old", 1),
        ("seq 99 | zip -q b/numbers.zip -", 0),
        ("echo 'mysqldump: Got error: 1045: Access denied' | zip -q b/shop.sql.zip -", 1),
        ("cp good.rdb b/cache-2030-01-01.rdb", 0),
        ("touch b/cache-2030-01-01.rdb", 1),
        ("echo 'Could not connect to Redis: Connection refused' | gzip > b/cache.rdb.gz", 1),
    ] {
        assert_eq!(exit_after(mishap), expected, "{mishap}");
    }
}

#[test]
fn a_misplaced_identity_is_not_quoted() {
    let shell = Shell::new(&format!("echo {IDENTITY} > key.age; printf {IDENTITY} > key; tar -cf keys.tar key.age"));
    for arguments in ["key.age", "key", "keys.tar", &format!("--secret-key {IDENTITY} key.age")] {
        let (_, out, errors) = shell.run(&format!("veritar verify --verbose {arguments}"));
        assert!(!(out + &errors).contains(&IDENTITY[15..20]), "{arguments}");
    }
}

#[test]
fn a_search_does_not_skip_archives_that_ransomware_has_replaced() {
    const ENCRYPT: &str =
        "openssl enc -aes-128-ctr -K 00112233445566778899aabbccddeeff -iv 00112233445566778899aabbccddeeff";
    if !["zip", "openssl"].iter().all(|name| program(name)) {
        return;
    }
    for archive in ["shop-2020-01-01.tar.gz", "shop.sql.gz", "shop.tgz"] {
        for suffix in ["locked", "id-1A2B.crypt"] {
            let code = exit_after(&format!("{ENCRYPT} < b/good.tar.gz > b/{archive}.{suffix}"));
            assert!(matches!(code, 1 | 3), "{archive}.{suffix}: {code}");
        }
        for suffix in ["log", "meta", "toc"] {
            assert_eq!(exit_after(&format!("seq 99 > b/{archive}.{suffix}")), 0, "{archive}.{suffix}");
        }
    }
    assert_eq!(exit_after("seq 99 > b/good.tar.gz.notes"), 0);
}

#[test]
fn a_date_in_the_future_does_not_hide_a_stopped_job() {
    for days_ahead in [3, 40, 400] {
        for (days_old, expected) in [(0, 0), (9, 1)] {
            let shell = Shell::new(&format!(
                "mkdir b; seq 99 > numbers; touch -d '{days_old} days ago' numbers
                for days in -10 {days_ahead}; do tar -czf b/shop-$(date -d \"$days days\" +%F).tgz numbers; done
                touch -r numbers b/*"
            ));
            let (code, out, _) = shell.run("veritar verify --allow-unknown --max-age 26h b");
            assert_eq!(code, expected, "{days_ahead} days ahead: {out}");
        }
    }
}

#[test]
fn a_date_in_the_future_does_not_hide_a_recent_backup() {
    for days_ahead in ["3", "40 400"] {
        let shell = Shell::new(&format!(
            "mkdir b; seq 99 > numbers; touch -d '9 days ago' numbers
            for days in -10 {days_ahead}; do tar -czf b/shop-$(date -d \"$days days\" +%F).tgz numbers; done
            touch -r numbers b/*; touch numbers; tar -czf b/shop-$(date +%F).tgz numbers"
        ));
        shell.ok("veritar verify --allow-unknown --max-age 26h b");
    }
}

#[test]
fn the_notes_on_an_excluded_archive_are_not_taken_for_its_replacement() {
    let shell =
        Shell::new("mkdir b; seq 99 > b/old.tgz.notes; seq 99 > data; tar -czf b/shop.tgz data; touch b/old.tgz");
    shell.ok("veritar verify --allow-unknown --exclude-path old.tgz b");
    shell.ok("veritar audit --exclude-path old.tgz b");
}

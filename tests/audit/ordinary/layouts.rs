//! Directories as common backup scripts, interrupted jobs and ransomware leave them.

use serde_json::json;
use support::at;

use super::{AUDIT, audit, codes, names, three_nights_and};

#[test]
fn a_renamed_or_unfinished_file_is_a_failed_backup_of_its_series() {
    const FAILED: &[&str] = &["audit/newest-failed"];
    const RANDOM: &str = "head -c 44000 /dev/zero | tr '\\0' '\\377'";
    const TRUNCATED: &str = "head -c 200 dump";
    let cases = [
        (RANDOM, "04.sql.gz.locked", "03:00", FAILED),
        (RANDOM, "04.sql.gz.id-7.[a@example.com].xyz", "03:00", FAILED),
        (TRUNCATED, "04.sql.gz.tmp", "03:00", FAILED),
        // The job is still running.
        (TRUNCATED, "05.sql.gz.tmp", "07:59", &[]),
        // A later run has succeeded.
        (TRUNCATED, "02.sql.gz.part", "03:00", &[]),
        // These are a sidecar file, and a log that has outlived its archive.
        (RANDOM, "03.sql.gz.lst", "03:00", &[]),
        ("echo done", "04.sql.gz.log", "03:00", &[]),
    ];
    for (content, ending, time, expected) in cases {
        let shell = three_nights_and(&format!(
            "rm b/*; cp {} dump; for day in 1 2 3; do cp dump b/db-2030-01-0$day.sql.gz; done
             file='b/db-2030-01-{ending}'; {content} > \"$file\"; touch -d 2030-01-05T{time}Z \"$file\"",
            at("good/shop.sql.gz")
        ));
        let (_, report) = audit(&shell, "");
        let series = &report["series"][0];
        assert_eq!((names(&report), &*codes(series)), (vec!["db-*.sql.gz"], expected), "{ending}");
        assert_eq!(series["to_restore"], json!(["b/db-2030-01-03.sql.gz"]), "{ending}");
    }
}

#[test]
fn a_series_whose_archives_were_all_renamed_is_not_ready() {
    let shell = three_nights_and(
        "night shop-2030-01-04.tar.gz; echo done > b/old-2029-01-01.tar.gz.log
         for day in 3 4; do head -c 9000 /dev/zero | tr '\\0' '\\377' > b/db-2030-01-0$day.sql.gz.locked; done",
    );
    let (exit, report) = audit(&shell, "");
    assert_eq!((exit, names(&report)), (1, vec!["db-*.sql.gz", "shop-*"]));
    assert_eq!(codes(&report["series"][0]), ["audit/newest-failed"]);
    assert_eq!(audit(&shell, "--ignore-series db").0, 0);
}

#[test]
fn the_calendar_words_of_automysqlbackup_do_not_split_a_series() {
    let shell = three_nights_and(
        "rm b/*; night daily/a/a_2030-01-04_06h25m.Friday.tgz weekly/a/a_week.52.2029-12-29_06h25m.tgz
         night b_2029-12-01_06h25m.December.b.tgz b_2030-01-01_06h26m.January.b.tgz
         night weekly_c_2029-12-22_06h25m_51.tgz weekly_c_2029-12-29_06h25m_52.tgz d_2030-01-04_06h25m_{1,2}.tgz",
    );
    assert_eq!(names(&audit(&shell, "").1), ["a-*", "b-*.b", "d-*-1", "d-*-2", "weekly-c-*"]);
}

#[test]
fn a_link_to_an_archive_is_not_a_series() {
    let shell = three_nights_and(
        "night shop-2030-01-04.tar.gz; ln -s shop-2030-01-04.tar.gz b/latest.tar.gz
         seq 9999 > data/orders; night wiki-latest.tar.gz",
    );
    let (exit, report) = audit(&shell, "");
    assert_eq!((exit, names(&report)), (0, vec!["shop-*", "wiki-latest"]));
    assert_eq!(report["ignored_series"], json!(["latest"]));
    assert!(report["archives"].as_array().unwrap().iter().all(|archive| archive["verdict"] == "pass"));
}

#[test]
fn two_series_are_restored_into_different_databases() {
    let dump = at("good/shop.sql.gz");
    let shell = three_nights_and(&format!("rm b/*; for host in one two; do mkdir b/$host; cp {dump} b/$host; done"));
    let (_, report) = audit(&shell, "");
    let text = shell.run(AUDIT).1;
    assert!(text.contains("shop_restored2") && report["series"][1]["steps"].to_string().contains("shop_restored2"));
}

#[test]
fn similar_names_that_nothing_can_settle_get_a_warning_with_the_option() {
    let shell = three_nights_and(
        "rm b/*; day=1; for word in red green blue; do night site-$word.tgz; touch -d 2029-12-0$((day++)) b/site-$word.tgz; done",
    );
    let warning = shell.ok(&format!("{AUDIT} --quiet"));
    assert!(warning.contains("audit/ungrouped"), "{warning}");
    shell.write("settings.toml", b"group = ['site=site-*']");
    for option in [warning.split('`').find(|quoted| quoted.starts_with("--group")).unwrap(), "--config settings.toml"] {
        let (exit, report) = audit(&shell, option);
        assert_eq!((exit, names(&report), codes(&report["series"][0])), (1, vec!["site"], vec!["audit/too-old"]));
    }
}

#[test]
fn only_a_series_without_any_archive_has_disappeared() {
    let shell = three_nights_and("night shop-2030-01-04.tgz wiki-2029-01-0{1,2}.tgz");
    shell.run("veritar audit $PWD/b --results r; rm b/shop-*-0[12].* b/wiki*");
    let (exit, report) = audit(&shell, "--results r");
    assert_eq!((exit, names(&report)), (1, vec!["shop-*", "wiki-*"]));
    assert_eq!(audit(&shell, "--results r --ignore-series wiki").0, 0);
}

#[test]
fn unreadable_formats_can_only_make_an_audit_worse() {
    let machine = |dates: &str| {
        format!(
            "for date in {dates}; do seq 999${{date: -1}} | tr 0-9 '\\1-\\12' | tee b/vm-$date.vma > b/old-$date.pdf; done"
        )
    };
    for (script, expected) in [
        (machine("2030-01-0{2,3,4}"), 0),
        (machine("2029-11-0{2,3,4}"), 1),
        (machine("2029-11-0{2,3,4}") + "; rm b/vm*", 0),
        (machine("2030-01-0{2,3,4}") + "; truncate -s 999 b/vm-2030-01-04.vma", 1),
        (machine("2030-01-0{2,3,4}") + "; rm b/shop*", 3),
    ] {
        let (exit, report) = audit(&three_nights_and(&script), "");
        assert_eq!((exit, report["unchecked"].as_array().unwrap().len()), (expected, 3), "{script}");
    }
}

#[test]
fn damaged_older_archives_are_named() {
    let report = three_nights_and("truncate -s 99 b/shop-2030-01-01.tar.gz").ok(AUDIT);
    assert!(report.contains("audit/older-damaged] b/shop-2030-01-01.tar.gz"), "{report}");
}

#[test]
fn a_cluster_is_checked_against_its_schedule() {
    for (dates, expected) in [("1{8,9}.11.2026", 0), ("1{7,8,9}.10.2026", 1), ("19.10.2026", 0)] {
        let shell = three_nights_and(&format!(
            "rm b/*; for date in {dates}; do cp {} b/swarm-$date.tgz; done",
            at("good/swarm.tgz")
        ));
        let (exit, report, _) = shell.run("veritar audit b --at 2026-11-21");
        assert_eq!((exit, report.contains("the schedule of the series allows")), (expected, expected == 1), "{report}");
    }
}

#[test]
fn archives_that_are_copied_on_their_anniversary_keep_their_year() {
    let shell = three_nights_and(&format!(
        "rm b/*; for day in 3 4 5; do cp {} b/db-2028-01-0$day.sql.gz; done
         touch -d 2030-01-05T02:00Z b/*; touch -d 2028-01-03T02:00Z b/*-03.sql.gz",
        at("good/shop.sql.gz")
    ));
    let (exit, report) = audit(&shell, "");
    assert_eq!(exit, 1);
    assert!(codes(&report["series"][0]).contains(&"audit/too-old"), "{report}");
}

//! What a quiet audit prints, night after night. The oracle is the mishap that each test causes.

use support::shell::Shell;
use support::{programs, sampled};

use super::{json_of, names};

/// Defines `on DAY`, whose day 0 is a Monday, `dump DATABASE ROWS DAY`, and `save DAY FILE`, which stores its input.
const JOB: &str = r#"
    on() { date -u -d "2020-03-02 $1 days" +%F; }
    save() { mkdir -p "$(dirname "b/$2")"; cat > "b/$2"; touch -d "$(on $1) 03:00 UTC" "b/$2"; }
    dump() {
        printf -- '-- MySQL dump 10.13  Distrib 8.0.36, for Linux (x86_64)\n--\n-- Host: localhost    Database: %s\n' $1
        printf 'CREATE TABLE `%s` (\n  `id` int\n);\n' users items
        [ $2 = 0 ] || printf 'INSERT INTO `items` VALUES %s;\n' $(seq -s, -f '(%g)' $2)
        printf -- '-- Dump completed on %s  3:00:00\n' $(on $3)
    }
    night() { for name in "${@:2}"; do dump $name $((500 + $1)) $1 | save $1 $name-$(on $1).sql; done; }
"#;

fn after(script: &str) -> Shell {
    Shell::new(&format!("{JOB} {script}"))
}

fn command(day: usize, options: &str) -> String {
    format!("{JOB} veritar audit b --max-age 30h --at $(on {day})T07:00:00Z {options}")
}

/// Runs `job` with the day in `$n`, and returns the exit code and the mail of that morning.
fn mail(shell: &Shell, day: usize, job: &str, options: &str) -> (i32, String) {
    shell.ok(&format!("{JOB} n={day}; {job}"));
    let (exit, out, errors) = shell.run(&command(day, &format!("--quiet {options}")));
    (exit, out + &errors)
}

const SILENCE: (i32, String) = (0, String::new());

#[test]
fn one_truncated_dump_among_twenty_gives_a_short_mail() {
    let shell = after("for n in 0 1 2; do night $n healthy_{a..s}x; night $n wiki; done");
    let (exit, text) = mail(&shell, 2, "truncate -s 900 b/wiki-$(on 2).sql", "--report text=all.txt");
    assert!(exit == 1 && text.lines().count() <= 25 && !text.contains("healthy"), "{text}");
    assert_eq!(text.lines().last(), Some("NOT READY 20 series: 19 ready, 1 not ready; not ready: wiki-*.sql"));
    shell.ok("grep -q healthy all.txt");
}

#[test]
fn a_lasting_warning_is_printed_three_times_and_then_weekly() {
    let shell = after(":");
    let job = "dump shop 0 $n | save $n shop-$(on $n).sql";
    let is_printed = |day: &usize| mail(&shell, *day, job, "--results r").1.contains("dump/no-rows");
    assert_eq!((0..11).filter(is_printed).collect::<Vec<_>>(), [0, 1, 2, 9]);
    assert!(shell.ok(&command(10, "--results r")).contains("dump/no-rows"));
}

#[test]
fn a_database_that_a_run_lacks_is_reported_that_morning() {
    let shell = after("for n in 0 1 2 3; do night $n shop crm; done");
    // The office does not work at the weekend.
    for (day, databases) in [(4, "shop crm"), (5, "shop"), (6, "shop"), (7, "shop crm"), (8, "shop crm")] {
        let (_, text) = mail(&shell, day, &format!("night $n {databases}"), "--severity audit/too-old=info");
        assert_eq!(text, "", "day {day}");
    }
    let (exit, text) = mail(&shell, 9, "night $n shop", "");
    assert!(exit == 1 && text.contains("audit/run-incomplete") && text.trim_end().ends_with("crm-*.sql"), "{text}");
    assert_eq!(mail(&shell, 9, ":", "--ignore-series crm"), SILENCE);
}

#[test]
fn frozen_data_is_reported_on_the_seventh_morning() {
    let frozen = "dump shop $((n < 5 ? 500 + n : 505)) $n";
    for job in sampled(
        3,
        [
            format!("{frozen} | save $n shop-$(on $n).sql"),
            format!("{frozen} > shop.sql; echo $n > day; tar -c shop.sql day | save $n site-$(on $n).tar"),
            "[ $n -gt 5 ] || seq 50$n > data; echo $n > job.log; tar -c data job.log | save $n site-$(on $n).tar"
                .to_owned(),
        ],
    ) {
        let job = format!("{job}; dump atlas 70 $n | save $n atlas-$(on $n).sql");
        let shell = after(&format!("for n in $(seq 0 10); do {job}; done"));
        assert_eq!(mail(&shell, 11, &job, ""), SILENCE, "{job}");
        let (exit, text) = mail(&shell, 12, &job, "");
        assert!(exit == 0 && text.contains("audit/frozen") && !text.contains("atlas"), "{job}: {text}");
    }
}

const SITE: &str = "mkdir -p site/{app,cache,vendor/lib}; for i in $(seq 20); do seq $i 500 > site/app/page$i; done
    for file in .env config.php ledger cache/a.conf vendor/lib/config.php; do echo $file > site/$file; done";

#[test]
fn lost_keys_and_settings_are_reported_until_they_are_accepted() {
    if !programs(&["openssl", "age", "age-keygen"]) {
        return;
    }
    let jobs = [
        ("tar -c site | age -e -i id | save $n site-$(on $n).tar.age", "--results r --secret-key id"),
        ("tar -c site | save $n site.tar", "--results r"),
        ("tar -c site | save $n site-$(on $n).tar", ""),
    ];
    for (job, options) in sampled(3, jobs) {
        let shell = after(&format!("{SITE}; age-keygen -o id; openssl genpkey -algorithm ed25519 -out site/signer"));
        let options = format!("{options} --watch-item site/ledger");
        (0..3).for_each(|day| assert_eq!(mail(&shell, day, job, &options), SILENCE));
        shell.ok("rm site/{app/page1,cache/a.conf,vendor/lib/config.php}; mv site/config.php site/app");
        assert_eq!(mail(&shell, 3, job, &options), SILENCE, "{job}");

        shell.ok("rm site/{signer,ledger}; : > site/.env");
        let mut text = String::new();
        for day in 4..9 {
            text = mail(&shell, day, job, &options).1;
            assert!(
                ["site/.env", "site/signer", "site/ledger"].iter().all(|name| text.contains(name)),
                "{job}: {text}"
            );
            assert!(text.trim_end().ends_with("3 warnings about lost data") && !text.contains("extract"), "{text}");
        }
        let accepted: Vec<&str> = text.split('`').filter(|part| part.starts_with("--accept-loss")).collect();
        assert_eq!(mail(&shell, 9, job, &format!("{options} {}", accepted.join(" "))), SILENCE);
        if job.contains("age") {
            assert_eq!(shell.run("grep -rE 'config.php|ledger' r").0, 1);
        }
    }
}

#[test]
fn other_lost_files_get_a_note() {
    for (tar, options) in [("tar", ""), ("tar", "--results r"), ("tar -g snapshot", "")] {
        let job = format!("{tar} -c site | save $n site-$(on $n).tar");
        let change =
            "rm site/app/page{1,2} site/cache/*; mv site/app/{page3,renamed}; rm site/ledger; echo 2 > site/app/ledger";
        let change = if tar == "tar" { change } else { "rm site/app/page{1,2}" };
        let shell = after(&format!("{SITE}; for n in 0 1 2; do {job}; done; {change}; n=3; {job}"));
        let report = shell.ok(&command(3, options));
        let note = report.lines().find(|line| line.starts_with("info[loss/other-files]")).expect(&report);
        assert!(note.ends_with(": site/app/page1, site/app/page2"), "{note}");
    }
}

#[test]
fn a_link_in_place_of_the_data_is_named() {
    let job = "tar -c site | save $n site-$(on $n).tar";
    let shell = after("mkdir site; seq 90 > site/readme; ln -s readme site/index");
    assert_eq!(mail(&shell, 0, job, ""), SILENCE);
    let (_, text) = mail(&shell, 0, &format!("ln -s /mnt/photos site/data; {job}"), "");
    assert!(text.contains("audit/only-links") && text.contains("/mnt/photos"), "{text}");
    assert_eq!(mail(&shell, 0, &format!("{SITE}; {job}"), ""), SILENCE);
}

#[test]
fn copies_under_any_name_cause_no_alarm_until_they_fall_behind() {
    let shell = after("mkdir -p b/{weekly,mirror}");
    let job = "night $n shop; cp -p b/shop-$(on $n).sql b/mirror";
    let copies = "cp -p b/shop-$(on $n).sql b/aktuell.sql; [ $n != 1 ] || ln -s ../shop-$(on $n).sql b/weekly/kept.sql
        [ $n != 1 ] || dump shop 501 0 | save $n shop-before-upgrade-$(on $n).sql";
    (0..5).for_each(|day| assert_eq!(mail(&shell, day, &format!("{job}; {copies}"), "--results r"), SILENCE, "{day}"));
    let (exit, text) = mail(&shell, 6, "night 5 shop; night 6 shop", "--results r");
    assert!(exit == 1 && text.trim_end().ends_with("not ready: b/mirror/shop-*.sql"), "{text}");
}

#[test]
fn different_databases_are_never_one_series() {
    let shell = after(
        "for n in 0 1 2; do dump shop 500 $n | save $n backup-${n}1.sql; dump crm 9 $n | save $n backup-${n}2.sql; done",
    );
    let (exit, report) = json_of(&shell, &command(2, ""));
    assert_eq!((exit, names(&report)), (0, vec!["backup-*.sql (crm)", "backup-*.sql (shop)"]));
}

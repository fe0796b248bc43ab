//! The restore points of a series, and audits of an earlier time.

use serde_json::{Value, json};
use support::at;
use support::random::Random;
use support::shell::Shell;

use super::{NIGHT, json_of};

const AUDIT: &str = "veritar audit b --at 2030-01-21T08:00:00Z";
const DAYS: usize = 20;

/// Each writes the backup `$1`, which must not be a restore point.
const MISHAPS: [&str; 5] = [
    "true",
    "night $1; truncate -s 2000 b/$1",
    "mv data/shop.db .; night $1; mv shop.db data",
    "mv data/orders .; night $1; mv orders data",
    "cp -r data/pages .; for page in data/pages/*; do head -c 9000 /dev/urandom > $page; done; night $1
     rm -r data/pages; mv pages data",
];

fn site() -> String {
    format!(
        "{NIGHT}
        mkdir -p b data/pages; seq 150000 > data/orders; gzip -dc '{}' > data/shop.db
        for page in $(seq 20); do seq -f \"line %g of page $page\" 500 > data/pages/$page.txt; done\n",
        at("good/shop.db.gz")
    )
}

fn name(day: usize) -> String {
    format!("shop-2030-01-{day:02}T020000Z.tar.gz")
}

fn last_archives(series: &Value) -> Vec<&str> {
    let points = series["restore_points"].as_array().unwrap();
    points.iter().map(|point| point["archives"].as_array().unwrap().last().unwrap().as_str().unwrap()).collect()
}

#[test]
fn the_points_are_the_nights_without_a_mishap() {
    for seed in 0..support::by_tier(3, 30) {
        let mut random = Random::new(seed);
        let (mut script, mut good) = (site(), Vec::new());
        for day in 1..=DAYS {
            // The first nights show what is usual. Each kind of mishap occurs at least once.
            let mishap = match day {
                ..=4 => None,
                _ if day % 3 == 0 => MISHAPS.get((day / 3 + seed as usize) % MISHAPS.len()),
                _ => MISHAPS.get(random.below(25)),
            };
            script += &format!("echo {day} >> data/log; set -- {}\n{}\n", name(day), mishap.unwrap_or(&"night $1"));
            good.extend(mishap.is_none().then_some(day));
        }
        let shell = Shell::new(&script);
        let (_, report) = json_of(&shell, AUDIT);
        let expected: Vec<String> = good.iter().map(|day| format!("b/{}", name(*day))).collect();
        assert_eq!(last_archives(&report["series"][0]), expected, "seed {seed}");

        let between = good.windows(2).map(|days| (days[1] - days[0]) * 24);
        let hours = between.chain([(DAYS + 1 - good.last().unwrap()) * 24 + 6]).max().unwrap();
        assert_eq!(report["series"][0]["longest_gap"]["seconds"], hours * 3600, "seed {seed}");

        for day in [6, 9, 12, 15, 18] {
            let (exit, report) = json_of(&shell, &format!("{AUDIT} --max-age 9d --before 2030-01-{day:02}T12:00:00Z"));
            let last = good.iter().rfind(|good| **good <= day).unwrap();
            let expected = json!([format!("b/{}", name(*last))]);
            assert_eq!((exit, &report["series"][0]["to_restore"]), (0, &expected), "seed {seed}, day {day}");
        }
    }
}

#[test]
fn a_point_of_an_increment_has_its_whole_chain() {
    let shell = Shell::new(
        "mkdir b data; seq 9000 > data/orders
         for day in 1 2 3 4; do
             echo $day > data/day-$day; tar -czf b/shop-2026-01-0$day.tar.gz --listed-incremental snapshot data
         done
         truncate -s 100 b/shop-2026-01-03.tar.gz",
    );
    let (exit, report) = json_of(&shell, "veritar audit b --at 2026-01-05");
    let chain = json!(["b/shop-2026-01-01.tar.gz", "b/shop-2026-01-02.tar.gz"]);
    let points = report["series"][0]["restore_points"].as_array().unwrap();
    assert_eq!((exit, points.len(), &points[1]["archives"]), (1, 2, &chain));

    let rehearse = "veritar rehearse b --work-dir . --format json --before";
    let rehearsal: Value = serde_json::from_str(&shell.ok(&format!("{rehearse} 2026-01-05"))).unwrap();
    assert_eq!(rehearsal["archives"][0]["source"], chain[1]);
    shell.fails(&format!("{rehearse} 2025-12-01"), 1, &["no restore point before"]);
}

#[test]
fn an_audit_of_an_earlier_time_leaves_the_history_alone() {
    let nights: Vec<String> = (1..=9).map(name).collect();
    let shell = Shell::new(&format!("{}for n in {}; do echo $n >> data/log; night $n; done", site(), nights.join(" ")));
    shell.ok(&format!("{AUDIT} --max-age 30d --results r; rm b/shop-2030-01-0[1-3]*"));

    let stored = || shell.ok("find r -type f -printf '%p %s %T@\n' | sort");
    let before = stored();
    shell.ok(&format!("{AUDIT} --results r --quiet --before 2030-01-06"));
    shell.fails(&format!("{AUDIT} --results r --quiet --before 2030-01-03"), 1, &[]);
    assert_eq!(stored(), before);
}

#[test]
fn an_older_failure_does_not_fail_the_reports_of_a_ready_audit() {
    let [old, middle, newest] = [18, 19, 20].map(name);
    let shell = Shell::new(&format!("{}night {old} {middle} {newest}; truncate -s 2000 b/{old}", site()));
    let report = |format: &str| shell.ok(&format!("{AUDIT} --format {format}"));
    let junit = report("junit");
    assert!(junit.contains(r#"tests="4" failures="0" errors="0" skipped="1""#), "{junit}");
    assert!(junit.contains("<skipped message=") && junit.contains("truncated)"), "{junit}");
    assert!(!report("github").contains("::error") && report("github").contains("::warning"));
    let sarif: Value = serde_json::from_str(&report("sarif")).unwrap();
    let results = sarif["runs"][0]["results"].as_array().unwrap();
    assert!(!results.is_empty() && results.iter().all(|result| result["level"] == "warning"), "{results:?}");

    // The newest archive does count.
    let (exit, junit, _) = shell.run(&format!("truncate -s 2000 b/{newest}; {AUDIT} --format junit"));
    assert!(exit == 1 && junit.contains(r#"tests="4" failures="2" errors="0" skipped="1""#), "{junit}");
}

#[test]
fn an_earlier_audit_names_what_it_passes_over_and_misses_no_night() {
    let nights: String = (1..=DAYS).map(|day| format!("echo {day} >> data/log; night {}\n", name(day))).collect();
    let shell = Shell::new(&format!("{}{nights}truncate -s 2000 b/{}", site(), name(10)));
    let line = format!("{AUDIT} --before 2030-01-10T12:00:00Z");
    let (exit, report) = json_of(&shell, &line);
    assert_eq!((exit, &report["series"][0]["to_restore"]), (0, &json!([format!("b/{}", name(9))])));
    assert!(!report.to_string().contains("audit/missed"), "{report}");
    assert!(shell.ok(&line).contains(&name(10)));
}

#[test]
fn an_earlier_audit_counts_only_the_later_archives_of_the_selected_series() {
    let nights: String = (14..=DAYS).map(|day| format!("echo {day} >> data/log; night {}\n", name(day))).collect();
    let other_nights: String = (14..=DAYS)
        .map(|day| format!("seq {day}000 > wiki; tar -czf b/wiki-2030-01-{day}T020000Z.tar.gz wiki\n"))
        .collect();
    let shell = Shell::new(&format!("{}{nights}{other_nights}", site()));

    // The nights of the 18th, 19th and 20th follow.
    let report = shell.ok(&format!("{AUDIT} --series 'shop-*' --before 2030-01-18"));
    assert!(report.contains("; 3 archives after that point"), "{report}");
}

#[test]
fn a_night_that_retention_may_have_deleted_is_not_missed() {
    let nights = |days: std::ops::RangeInclusive<usize>| -> String {
        days.map(|day| format!("echo {day} >> data/log; night {}\n", name(day))).collect()
    };
    let shell = Shell::new(&format!("{}{}", site(), nights(10..=16)));
    shell.ok("veritar audit b --at 2030-01-16T08:00:00Z --results r");

    // Retention keeps three archives, so the 17th is gone before the next audit.
    shell.ok(&format!("{NIGHT}\n{}rm b/shop-2030-01-1[0-7]*", nights(17..=DAYS)));
    let report = shell.ok(&format!("{AUDIT} --results r"));
    assert!(!report.contains("audit/missed"), "{report}");

    // Retention cannot explain a gap after an archive that it has kept.
    shell.ok(&format!("{NIGHT}\n{}", nights(22..=22)));
    let report = shell.ok("veritar audit b --at 2030-01-22T08:00:00Z --results r");
    assert!(report.contains("no backup was made on 2030-01-21"), "{report}");
}

#[test]
fn the_backups_before_a_loss_was_accepted_are_points() {
    // Without `orders`, the backup also has less than half of its size.
    let losses = ["rm data/pages/*", "rm data/shop.db", "rm data/pages/* data/orders"];
    let secrets = ["PLAIN=--unencrypted", "export VERITAR_PASSPHRASE_COMMAND='echo correct horse battery'"];
    for (loss, secret) in losses.into_iter().zip(secrets.into_iter().cycle()) {
        let shell = Shell::new(&site());
        let setup = format!(
            "{secret}
             backup() {{ veritar backup files data --to b $PLAIN \"$@\" >output 2>&1 || true; }}"
        );
        let run = |script: &str| shell.ok(&format!("{setup}\n{script}"));
        let audit = |options: &str| json_of(&shell, &format!("{setup}\nveritar audit b {options}"));
        let number_of_points = || last_archives(&audit("").1["series"][0]).len();

        run(&format!("backup; backup; backup; cp -a data saved; {loss}; backup; backup"));
        assert_eq!(number_of_points(), 3, "{loss}");
        let shrunk = run("ls b/*.tar* | grep -v json | tail -1").trim().to_owned();
        let before = run("sleep 1; date -u +%FT%TZ; sleep 1");

        let output = run("cat output");
        let options: Vec<&str> = output.split('`').filter(|quoted| quoted.starts_with("--accept-loss ")).collect();
        run(&format!("backup {}", options.join(" ")));
        assert_eq!(number_of_points(), 6, "{loss}: {output}");
        let (exit, report) = audit(&format!("--before {}", before.trim()));
        assert_eq!((exit, &report["series"][0]["to_restore"]), (0, &json!([shrunk])), "{loss}");

        // The acceptance covers no later loss, even of the same item.
        run("rm -r data; cp -a saved data; backup; backup; backup; backup; backup; rm data/shop.db; backup");
        run("rm -r data; cp -a saved data; backup");
        assert_eq!(number_of_points(), 12, "{loss}");
    }
}

#[test]
fn an_earlier_audit_knows_that_the_archives_which_it_leaves_out_were_written() {
    let nights: String = (10..=DAYS)
        .map(|day| format!("echo {day} >> data/log; night {} wiki-2030-01-{day}T020000Z.tar.gz\n", name(day)))
        .collect();
    let shell = Shell::new(&format!("{}{nights}truncate -s 2000 b/{}", site(), name(15)));
    let (exit, report) = json_of(&shell, &format!("{AUDIT} --before 2030-01-15T12:00:00Z"));
    assert_eq!((exit, &report["series"][0]["to_restore"]), (0, &json!([format!("b/{}", name(14))])), "{report}");

    // If the run has really left the archive out, that is reported.
    let out = shell.fails(&format!("rm b/{}; {AUDIT} --before 2030-01-15T12:00:00Z", name(15)), 1, &[]);
    assert!(out.contains("audit/run-incomplete"), "{out}");
}

#[test]
fn a_series_without_a_point_keeps_the_times_of_its_backups() {
    if !support::program("faketime") {
        return;
    }
    let shell = Shell::new(
        "mkdir b data; seq 999 > data/orders
         for day in 4 5 6 7; do
             NO_FAKE_STAT=1 TZ=UTC faketime \"2020-01-0$day 02:00\" veritar backup files data --to b --unencrypted
         done",
    );
    let out = shell.fails("veritar audit b --before 2020-01-04", 1, &[]);
    assert!(out.contains("intact, 2020-01-07 02:00 UTC") && out.contains("is from 2020-01-04 02:00"), "{out}");
}

#[test]
fn rare_audits_do_not_mistake_their_own_rhythm_for_that_of_the_job() {
    if !support::program("faketime") {
        return;
    }
    // 6 January 2030 is a Sunday. Both jobs keep three archives.
    const JOB: &str = r#"
        night() {
            echo $1 >> data/log; tar -czf b/shop-2030-01-$1T020000Z.tar.gz data; ls b/* | head -n -3 | xargs -r rm
        }
        audit() { NO_FAKE_STAT=1 TZ=UTC faketime "2030-01-$1 07:00" veritar audit b --results r "${@:2}"; }
    "#;
    let run = |nights: &str, last: &str| {
        let setup = format!("{JOB} mkdir b data; seq 999 > data/orders; for day in $(seq -w 22); do {nights}; done");
        let shell = Shell::new(&setup);
        (shell.ok(&format!("{JOB} audit 22 --print-config")), shell.ok(&format!("{JOB} {last}")))
    };

    let audited_weekly = "night $day; case $day in 08|15|22) audit $day;; esac";
    let (draft, report) = run(audited_weekly, "night 23; night 24; night 26; audit 26");
    assert!(draft.contains(r#"max-age = "26h""#) && !draft.contains("days ="), "{draft}");
    assert!(report.contains("no backup was made on 2030-01-25"), "{report}");

    // Daily audits do see that a job rests on Sundays.
    let without_sundays = "case $day in 06|13|20) ;; *) night $day;; esac; audit $day";
    let (draft, report) = run(without_sundays, "audit 22");
    assert!(draft.contains("days =") && !report.contains("audit/missed"), "{draft}{report}");
}

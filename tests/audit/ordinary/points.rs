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
fn a_night_that_no_audit_has_seen_is_not_called_missed_for_certain() {
    let nights = |days: std::ops::RangeInclusive<usize>| -> String {
        days.map(|day| format!("echo {day} >> data/log; night {}\n", name(day))).collect()
    };
    let shell = Shell::new(&format!("{}{}", site(), nights(10..=16)));
    shell.ok("veritar audit b --at 2030-01-16T08:00:00Z --results r");

    // Retention keeps three archives, so the 17th is gone before the next audit.
    shell.ok(&format!("{NIGHT}\n{}rm b/shop-2030-01-1[0-7]*", nights(17..=DAYS)));
    let report = shell.ok(&format!("{AUDIT} --results r"));
    assert!(report.contains("2030-01-17, or it was deleted before an audit had stored it"), "{report}");
}

//! Stored results are the history of a job that reuses its file names. The oracle is the same job with dates in its
//! names, of which all archives are kept.

use serde_json::Value;
use support::shell::Shell;
use support::{by_tier, sampled};

use super::json_of;

/// Defines `dump TABLE...`, which prints a PostgreSQL dump, and `pack DAY FILE`, which writes the backup of that day.
const JOB: &str = r#"
    dump() {
        printf -- '--\n-- PostgreSQL database dump\n--\n\nSET statement_timeout = 0;\n\n'
        for table; do
            printf 'CREATE TABLE public.%s (id integer);\nCOPY public.%s (id) FROM stdin;\n' $table $table
            seq 300; printf '\\.\n\n'
        done
        printf -- '--\n-- PostgreSQL database dump complete\n--\n\n'
    }
    pack() { echo $1 > site/day; tar -czf $2 site; touch -d "2020-01-01 03:00 UTC $1 days" $2; }
    on() { date -u -d "2020-01-01 $1 days" +%F; }
"#;

fn site() -> Shell {
    Shell::new(&format!("{JOB} mkdir b dated site; seq 15000 > site/data; dump contacts > site/crm.sql"))
}

/// Audits on the morning of a day. Returns the exit code, and the codes of all errors and warnings about each series.
fn audit(shell: &Shell, day: usize, arguments: &str) -> (i32, Vec<Vec<String>>) {
    let (exit, report) = json_of(shell, &format!("{JOB} veritar audit --at $(on {day})T07:00:00Z {arguments}"));
    let codes = |series: &Value| {
        let findings = series["findings"].as_array().unwrap().iter().filter(|finding| finding["severity"] != "info");
        findings.map(|finding| finding["code"].as_str().unwrap().to_owned()).collect()
    };
    (exit, report["series"].as_array().unwrap().iter().map(codes).collect())
}

#[test]
fn reused_names_give_the_findings_of_dated_names() {
    for (job, options) in sampled(
        6,
        [
            ("pack DAY b/site.tgz", ""),
            ("pack DAY b/site.tgz", "--hash none"),
            ("mv b/site.tgz.1 b/site.tgz.2 || true; mv b/site.tgz b/site.tgz.1 || true; pack DAY b/site.tgz", ""),
            ("mv b/site.tgz b/site.1.tgz || true; pack DAY b/site.tgz", ""),
            ("cp b/site.tgz.1 b/site.tgz.2 || true; cp b/site.tgz b/site.tgz.1 || true; pack DAY b/site.tgz", ""),
            ("rm -rf b/daily.1; mv b/daily.0 b/daily.1 || true; mkdir b/daily.0; pack DAY b/daily.0/site.tgz", ""),
        ],
    ) {
        let shell = site();
        // The job misses day 4, loses its database on day 6, and stops after day 8.
        for day in [0, 1, 2, 3, 5, 6, 7, 8, 14] {
            let loss = if day == 6 { "rm site/crm.sql;" } else { "" };
            if day <= 8 {
                let job = job.replace("DAY", &day.to_string());
                shell.ok(&format!("{JOB} {loss} {job}; pack {day} dated/site-$(on {day}).tgz"));
            }
            let expected = audit(&shell, day, "dated");
            assert_eq!(expected.0, i32::from(day >= 6));
            assert_eq!(audit(&shell, day, &format!("b --results r {options}")), expected, "day {day} of {job}");
        }
    }
}

#[test]
fn an_overwritten_archive_is_not_offered_as_the_last_copy() {
    let shell = site();
    for day in 0..2 {
        shell.ok(&format!("{JOB} pack {day} b/site.tgz; rm -f site/crm.sql"));
        audit(&shell, day, "b --results r");
    }
    let (exit, text, _) = shell.run("veritar audit b --results r --at 2020-01-02");
    assert_eq!(exit, 1);
    assert!(text.contains("site.tgz (as of 2020-01-01 03:00:00 UTC)") && text.contains("no longer here"), "{text}");
    let option = text.split('`').find(|quoted| quoted.starts_with("--accept-loss")).unwrap();
    assert_eq!(shell.ok(&format!("veritar audit b --results r --at 2020-01-02 -q {option}")), "");
}

#[test]
fn the_history_is_bounded_and_keeps_a_loss() {
    let shell = site();
    let days = by_tier(75, 800);
    // The nights are audited in batches, of which retention leaves the newest archive.
    for first in (0..days).step_by(25) {
        shell.ok(&format!(
            "{JOB} for day in $(seq {first} {}); do [ $day != 9 ] || rm site/crm.sql; pack $day b/site-$(on $day).tgz; done",
            first + 24
        ));
        assert_eq!(audit(&shell, first + 24, "b --results r").0, 1);
        shell.ok("ls b/* | head -n -1 | xargs rm");
    }
    for _ in 0..2 {
        let (exit, text, _) = shell.run(&format!("{JOB} veritar audit b --results r --at $(on {days})"));
        assert_eq!(exit, 1);
        assert!(
            text.contains("--accept-loss site/crm.sql@2020-01-10") || text.contains("'site/crm.sql@2020-01-10"),
            "{text}"
        );
    }
    // The newest 60 backups are kept, and four around the loss.
    for files in ["r/*.json", "r/.history/*.json", "r/.history/*.census"] {
        assert_eq!(shell.ok(&format!("ls {files}")).lines().count(), 64, "{files}");
    }
    assert_eq!(shell.ok("ls r/.catalog").lines().count(), 2);
}

#[test]
fn the_entry_of_an_earlier_release_becomes_history() {
    let shell = site();
    shell.ok(&format!(
        r#"{JOB} pack 0 b/site.tgz; veritar audit b --results r --at $(on 1)
        rm -r r/.history r/.catalog; sed -i 's/,"has_history":true//' r/*.json; ! grep -q has_history r/*.json
        rm site/crm.sql; pack 1 b/site.tgz"#
    ));
    assert_eq!(audit(&shell, 1, "b --results r"), (1, vec![vec!["loss/database".to_owned()]]));
}

#[test]
fn a_history_that_cannot_be_read_permits_no_ready() {
    let shell = site();
    shell.ok(&format!(
        "{JOB} pack 0 b/site.tgz; veritar audit b --results r --at $(on 1); mkdir r/.history/unreadable.json"
    ));
    shell.fails("veritar audit b --results r --at 2020-01-02", 4, &["unreadable.json", "may show a loss"]);
}

#[test]
fn a_mirror_does_not_stand_in_for_a_wiped_one() {
    let shell = site();
    shell.ok(&format!(
        "{JOB} mkdir b/disk1; for day in 0 1 2; do pack $day b/disk1/site-$(on $day).tgz; done; cp -a b/disk1 b/disk2"
    ));
    assert_eq!(audit(&shell, 2, "b --results r"), (0, vec![vec![], vec![]]));
    shell.ok("rm b/disk2/*");
    for _ in 0..2 {
        assert_eq!(audit(&shell, 2, "b --results r"), (1, vec![vec![], vec!["audit/missed-backups".to_owned()]]));
    }
}

#[test]
fn an_overwritten_differential_backup_needs_only_the_full_one() {
    let shell = site();
    shell.ok("tar -g full -czf b/site-full.tgz site; touch -d '2020-01-01 03:00 UTC' b/*");
    for day in 1..4 {
        shell.ok(&format!(
            "echo {day} > site/new-{day}; cp full state; tar -g state -czf b/site-diff.tgz site
            touch -d '2020-01-01 03:00 UTC {day} days' b/site-diff.tgz"
        ));
        assert_eq!(audit(&shell, day, "b --results r").0, 0, "day {day}");
    }
}

#[test]
fn a_collapsed_size_is_not_forgotten() {
    let shell = site();
    shell.ok(&format!(
        "{JOB} rm site/crm.sql; for day in $(seq 0 75); do [ $day != 5 ] || rm site/data; pack $day b/site-$(on $day).tgz; done"
    ));
    for _ in 0..by_tier(2, 3) {
        assert_eq!(audit(&shell, 75, "b --results r"), (1, vec![vec!["audit/newest-shrunk".to_owned()]]));
        shell.ok("ls b/* | head -n -1 | xargs rm -f");
    }
}

#[test]
fn the_history_follows_a_directory_but_not_an_equal_backup() {
    let shell = site();
    for day in 0..2 {
        shell.ok(&format!("{JOB} pack {day} b/site.tgz; rm -f site/crm.sql"));
        audit(&shell, day, "b --results r");
    }
    for (change, exit) in [("cp -r b new; touch -d 2020-01-02 new/*", 0), ("ln -s b new", 1), ("mv b new", 1)] {
        shell.ok(&format!("rm -rf new copy; cp -a r copy; {change}"));
        assert_eq!(audit(&shell, 1, "new --results copy").0, exit, "{change}");
    }
    shell.ok(&format!("{JOB} pack 2 new/site.tgz"));
    assert_eq!(audit(&shell, 2, "new --results copy").0, 1);
}

#[test]
fn a_known_loss_survives_copies_and_damaged_results() {
    for (mishap, directory, expected) in [
        ("truncate -s 50 r/.history/*.census", "b", 4),
        ("truncate -s 50 r/.history/*.json", "b", 4),
        ("cp -a b copy", "copy", 1),
        ("cp -r b copy; touch -d $(on 1) copy/*; rm -r b", "copy", 1),
    ] {
        let shell = site();
        for (day, change) in [(0, ":"), (1, "rm site/crm.sql")] {
            shell.ok(&format!("{JOB} {change}; pack {day} b/site.tgz"));
            assert_eq!(audit(&shell, day, "b --results r").0, i32::from(day == 1));
        }
        shell.ok(&format!("{JOB} {mishap}"));
        assert_eq!(audit(&shell, 1, &format!("{directory} --results r")).0, expected, "{mishap}");
    }
}

#[test]
fn a_second_audit_opens_only_the_files_that_have_changed() {
    if !support::program("strace") {
        return;
    }
    let shell = Shell::new(
        "mkdir b; seq 999 | tee rows b/notes b/script.sql | gzip > b/rows.csv.gz; tar -cf b/site rows; tar -czf b/wiki.tgz rows",
    );
    let opened = || {
        shell.ok(r#"strace -f -qq -z -e trace=open,openat -o calls veritar audit b --results r > report
            sed -n 's|.*["/]b/\([^".][^"]*\)".*|\1|p' calls | sort -u | xargs"#)
    };
    assert_eq!(opened(), "notes rows.csv.gz script.sql site wiki.tgz\n");
    assert_eq!(opened(), "\n");

    shell.ok("cp -p b/notes before; head -c $(stat -c %s before) b/site > b/notes; touch -r before b/notes");
    shell.fails("veritar audit b --results r >&2", 1, &["notes"]);
}

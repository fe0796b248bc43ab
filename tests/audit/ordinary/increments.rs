//! Increments without listings, which `tar --newer` and lists of files produce. The oracle is the source directory.

use support::sampled;
use support::shell::Shell;

use super::{codes, json_of, names};

/// Defines `at DAY`, the time of a backup, and `work DAY`, which changes the site on the day before it. `pack DAY FILE
/// OPTION...` runs tar.
const JOB: &str = r#"
    at() { date -u -d "2020-03-01 03:00 UTC $1 days $2" '+%F %T UTC'; }
    on() { date -u -d "$(at $1 '')" +%F; }
    work() { seq $1 90 | tee site/disk/a/new$1 > site/disk/b/$1; touch -d "$(at $1 '-9 hours')" site/disk/{a,a/new$1,b/$1}; }
    pack() { tar -czf "b/$2" "${@:3}" 2>/dev/null; touch -d "$(at $1 '')" "b/$2"; }
    newer() { pack $1 $2 --newer-mtime="$(at $3 '')" "${@:4}" site; }
    listed() { pack $1 $2 $(find site -type f -newermt "$(at $3 '')"); }
"#;

fn site() -> Shell {
    Shell::new(
        "mkdir -p b site/disk/{a,b,c,d}; for n in $(seq 30); do seq $n 900 | tee site/disk/{a,b,c,d}/$n >/dev/null; done
         find site -exec touch -d 2019-06-01 {} +",
    )
}

fn command(day: usize, options: &str) -> String {
    format!("{JOB} veritar audit b --max-age 30h --at $(on {day})T07:00:00Z {options}")
}

fn exit_code(shell: &Shell, day: usize, options: &str) -> i32 {
    shell.run(&command(day, options)).0
}

fn assert_restores(shell: &Shell, day: usize, options: &str) {
    let (exit, report) = json_of(shell, &command(day, options));
    assert_eq!((exit, names(&report).len(), codes(&report["series"][0])), (0, 1, vec![]), "{}", report["series"]);
    let step = report["series"][0]["steps"][0]["command"].as_str().unwrap();
    shell.ok(&format!("{step}; diff -r site restored-*/site; rm -r restored-*"));
}

#[test]
fn a_chain_restores_its_source_and_needs_every_link() {
    for (full, increment, option) in sampled(
        4,
        [
            ("pack 0 www-$(on 0).tgz site", "listed $n www-$(on $n)-inc.tgz $m", ""),
            ("pack 0 www-$(on 0).tgz site", "pack $n www-$(on $n)-inc.tgz site/disk/{a/new$n,b/$n,c/?}", ""),
            ("pack 0 $(on 0)-F.tgz -V $(on 0)-F.tgz site", "newer $n $(on $n)-I.tgz $m -V $(ls b | tail -1)", ""),
            ("pack 0 $(on 0)-F.tgz site", "newer $n $(on $n)-I.tgz $m --posix -V $(ls b | tail -1)", ""),
            ("pack 0 www-$(on 0).tgz site", "newer $n www-$(on $n).tgz $m", "--incremental 'www-*'"),
            ("pack 0 base-$(on 0).tgz site", "listed $n changes-$(on $n).tgz $m", "--incremental 'base-*'"),
            ("pack 0 www.0.$(on 0).tgz site", "newer $n www.$n.$(on $n).tgz $m -V \"level $n\"", ""),
            ("pack 0 all.1.tgz site", "listed $n all.$((n == 3 ? 11 : 100 + n)).tgz $m", "--incremental 'all.*'"),
        ],
    ) {
        let shell = site();
        shell.ok(&format!("{JOB} {full}; for n in 1 2 3 4; do m=$((n - 1)); work $n; {increment}; done"));
        if !option.is_empty() {
            let (exit, report, _) = shell.run(&command(4, "--quiet"));
            assert!(exit == 1 && report.contains(option), "{increment}: {report}");
        }
        let options = format!("{option} --results r");
        assert_restores(&shell, 4, &options);

        for link in [1, 3] {
            shell.ok(&format!("mkdir away; mv b/$(ls -tr b | sed -n {link}p) away"));
            assert_ne!(exit_code(&shell, 4, &options), 0, "{increment} without link {link}");
            if link == 3 || !option.contains("base") {
                assert_ne!(exit_code(&shell, 4, option), 0, "{increment} without link {link} and its results");
            }
            shell.ok("mv away/* b; rmdir away");
        }
    }
}

#[test]
fn a_differential_backup_needs_only_the_full_one() {
    let shell = site();
    shell.ok(&format!("{JOB} pack 0 www-$(on 0).tgz site"));
    for day in 1..5 {
        shell.ok(&format!("{JOB} rm -f b/*inc*; work {day}; listed {day} www-$(on {day})-inc.tgz 0"));
        assert_restores(&shell, day, "--results r");
    }
}

#[test]
fn a_damaged_differential_costs_the_later_ones_only_without_its_name() {
    for (word, exit) in [("diff", 0), ("inc", 1)] {
        let shell = site();
        shell.ok(&format!("{JOB} sleep 0.02; pack 0 www-$(on 0)-full.tgz -g full site; sleep 0.02"));
        for day in 1..4 {
            let snapshot = if word == "diff" { "cp full copy" } else { "cp -n full copy || true" };
            shell.ok(&format!("{JOB} work {day}; {snapshot}; pack {day} www-$(on {day})-{word}.tgz -g copy site"));
        }
        shell.ok(&format!("{JOB} f=b/www-$(on 1)-{word}.tgz; truncate -s 300 $f; touch -d \"$(at 1 '')\" $f"));
        assert_eq!(exit_code(&shell, 3, ""), exit, "{word}");
        if exit == 0 {
            assert_restores(&shell, 3, "");
        }
    }
}

#[test]
fn a_night_without_changes_passes_but_an_unmounted_disk_does_not() {
    let shell = site();
    shell.ok(&format!(
        "{JOB} pack 0 www-$(on 0).tgz site; work 1; newer 1 www-$(on 1).tgz 0; newer 2 www-$(on 2).tgz 1"
    ));
    assert_restores(&shell, 2, "--incremental www");

    shell.ok("rm -r site/disk/*; touch -d 2019-01-01 site/disk");
    for job in ["newer 3 www-$(on 3).tgz 2", "echo new > site/report; pack 3 www-$(on 3).tgz site"] {
        shell.ok(&format!("{JOB} {job}"));
        assert_eq!(exit_code(&shell, 3, "--incremental www"), 1, "{job}");
    }
}

#[test]
fn the_increments_of_tar_newer_are_never_ready_alone() {
    let shell = site();
    shell.ok(&format!("{JOB} for n in 1 2 3; do work $n; newer $n www-$(on $n).tgz $((n - 1)); done"));
    assert_eq!(exit_code(&shell, 3, ""), 3);
    assert_eq!(exit_code(&shell, 3, "--full www"), 0);
}

#[test]
fn advice_about_levels_covers_only_its_series() {
    for (first, option) in [("true", "--full"), ("pack 0 $s-$(on 0).tgz site", "--incremental")] {
        let shell = site();
        shell.ok(&format!(
            "{JOB} for s in mail www; do {first}; done
             for n in 1 2 3; do work $n; for s in mail www; do newer $n $s-$(on $n).tgz $((n - 1)); done; done"
        ));
        let are_ready = |options: &str| {
            let (_, report) = json_of(&shell, &command(3, options));
            [0, 1].map(|series| report["series"][series]["verdict"] == "ready")
        };
        let mail = shell.run(&command(3, "-q")).1;
        let advice = mail.split('`').find(|text| text.starts_with(option) && text.contains("mail")).unwrap();
        assert_eq!((are_ready(""), are_ready(advice)), ([false, false], [true, false]), "{advice}");

        shell.ok("rm $(ls b/mail* | head -1)");
        assert_eq!(are_ready(advice), [false, false], "{advice} without the full backup");
    }
}

#[test]
fn the_size_of_an_increment_never_becomes_usual() {
    let shell = site();
    let job = "work $n; seq 9000 > site/disk/a/new$n; pack $n www-$(on $n).tgz site/disk/a/new$n";
    shell.ok(&format!("{JOB} pack 0 www-$(on 0).tgz site; for n in $(seq 7 7 49); do {job}; done"));
    assert_eq!(exit_code(&shell, 49, ""), 1);
}

#[test]
fn full_backups_are_not_taken_for_increments() {
    for job in [
        "work $n; pack $n acme-inc-$(on $n).tgz site",
        "work $n; pack $n www-$(on $n).tgz -V www-$(on $((n - 1))).tgz site",
        "rm -r site/*; for part in a b c; do seq 900 > site/$part$n; done; pack $n export-$(on $n).tgz site",
    ] {
        let shell = site();
        shell.ok(&format!("{JOB} for n in 1 2 3; do {job}; done; rm b/*$(on 1)*"));
        assert_restores(&shell, 3, "");
    }
}

#[test]
fn a_label_is_no_data() {
    let shell = Shell::new("mkdir empty; tar -V monday -cf label.tar -T /dev/null; tar -V monday -cf tree.tar empty");
    for archive in ["label.tar", "tree.tar"] {
        assert_eq!(shell.run(&format!("veritar verify --allow-unknown {archive}")).0, 1, "{archive}");
    }
}

#[test]
fn numbered_levels_keep_their_option_and_show_lost_settings() {
    let shell = site();
    shell.ok("echo secret > site/.env; touch -d 2019-06-01 site/.env");
    let job = "name=www-$((n % 3))-$(on $n).tgz; work $n
        if ((n % 3)); then listed $n $name $((n - 1)); else pack $n $name site; fi";
    let option = "--incremental 'www-*-*'";
    for day in 0..6 {
        shell.ok(&format!("{JOB} n={day}; {job}"));
        assert_restores(&shell, day, option);
    }
    shell.ok(&format!("{JOB} rm site/.env; n=6; {job}"));
    assert!(shell.ok(&command(6, &format!("{option} --quiet"))).contains("site/.env"));
}

#[test]
fn a_monthly_full_backup_need_not_be_recent() {
    let shell = site();
    shell.ok(&format!("{JOB} pack 0 www-01Mar.tgz site; pack 1 www-Mon.tgz site; work 2; newer 2 www-Tue.tgz 1"));
    assert_eq!(shell.ok(&command(2, "--incremental 'www-*' --results r --quiet")), "");
    assert_eq!(exit_code(&shell, 2, "--incremental 'www-*'"), 1);
}

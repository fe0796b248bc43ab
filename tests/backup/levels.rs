//! Incremental jobs with GNU tar. The oracle is the source directory, which the remaining archives must restore.

use serde_json::Value;
use support::shell::Shell;

/// `night COMMAND…` changes one file and backs up. tar compares times, so each step has a time of its own.
const FUNCTIONS: &str = r#"
    back_up() { veritar backup command --name app --to b --unencrypted --suffix tar --keep-last 1 "$@" 2>&1; }
    night() { sleep 0.02; date +%N > app/dumps/orders; sleep 0.02; back_up "$@"; }
    refused() { if "$@"; then exit 1; fi; }
    archives() { ls -tr b/*.tar; }
"#;

fn site() -> Shell {
    Shell::new(
        "mkdir -p b app/dumps; seq 99 > app/env; seq 999 > app/dumps/orders; touch -d yesterday app/env; sleep 0.02",
    )
}

#[track_caller]
fn run(site: &Shell, script: &str) -> String {
    site.ok(&format!("{FUNCTIONS}{script}"))
}

fn audit(site: &Shell) -> (i32, Value) {
    let (exit, report, _) = site.run("veritar audit b --format json");
    (exit, serde_json::from_str(&report).unwrap())
}

/// Runs the printed steps, and compares the result with the source.
#[track_caller]
fn assert_steps_restore_the_source(site: &Shell) {
    let (exit, report) = audit(site);
    assert_eq!(exit, 0, "{report:#}");
    let steps = report["series"][0]["steps"].as_array().unwrap();
    let commands: Vec<&str> = steps.iter().filter_map(|step| step["command"].as_str()).collect();
    site.ok(&format!("{}\ndiff -r app restored-app/app; rm -r restored-*", commands.join("\n")));
}

#[test]
fn an_increment_without_a_listing_keeps_its_full_backup() {
    let commands = [
        "tar -g state -c app/env app/dumps",
        "tar -g state -c app/env app/dumps/orders",
        "tar -H pax -g state -c app/env app/dumps/orders",
        "sh -c 'tar -cg $PWD/state app/env app/dumps | cat'",
        "sh script",
    ];
    for command in commands {
        let site = site();
        site.ok("echo 'tar -g state -c app/env app/dumps/orders' > script");
        run(&site, &format!("night -- {command}; night -- {command}; night -- {command}"));
        assert_eq!(run(&site, "archives").lines().count(), 3, "{command}");
        assert!(run(&site, "veritar status b").contains("for a newer full backup"), "{command}");
        assert_steps_restore_the_source(&site);

        run(&site, &format!("rm state; night -- {command}"));
        assert_eq!(run(&site, "archives").lines().count(), 1, "{command}");
    }
}

#[test]
fn a_backup_with_newer_keeps_its_full_backup() {
    let site = site();
    run(&site, "night -- tar -c app; touch stamp; for n in 1 2; do night -- tar --newer ./stamp -c app; done");
    assert_eq!(run(&site, "archives").lines().count(), 3);
    assert_steps_restore_the_source(&site);

    run(&site, "night -- tar -c app");
    assert_eq!(run(&site, "archives").lines().count(), 1);
}

#[test]
fn the_time_of_the_file_for_newer_shows_whether_a_run_is_missing() {
    let site = site();
    let increment = "night -- tar --newer ./stamp -c app";
    run(&site, &format!("night -- tar -c app; touch stamp; refused back_up --discard-failed -- false; {increment}"));
    assert_steps_restore_the_source(&site);

    run(&site, &format!("touch -d '1 minute' stamp; touch -d '2 minutes' app/env; {increment}"));
    assert_eq!(site.run("veritar status b").0, 1);
}

#[test]
fn status_and_audit_miss_a_deleted_increment() {
    let site = site();
    run(&site, "for n in 1 2 3; do night -- tar -g state -c app; done; rm $(archives | sed -n 2p)*");
    assert_eq!((site.run("veritar status b").0, audit(&site).0), (1, 1));
}

#[test]
fn an_inner_increment_keeps_its_full_backup() {
    let jobs = [
        "night --path out -- sh -c 'mkdir out; tar -g state -czf out/app.tgz app'",
        "mkdir -p out; date +%N >> app/dumps/orders; tar -g state -czf out/app.tgz app; back_up --path out",
    ];
    for job in jobs {
        let site = site();
        run(&site, &format!("{job}; {job}; {job}"));
        let unpack = audit(&site).1["series"][0]["steps"][0]["command"].take();
        site.ok(unpack.as_str().unwrap());
        site.ok("mkdir files; for link in restored-app/[123]/app.tgz; do tar -C files -xGf $link; done; diff -r app files/app");
        run(&site, &format!("rm state; {job}"));
        assert_eq!(run(&site, "archives").lines().count(), 1, "{job}");
    }
}

#[test]
fn increments_among_other_files_do_not_stop_retention() {
    let increment = "sleep 0.02; date +%N >> app/dumps/orders; tar -g state -cf home/$RANDOM.tar app";
    let old_increment = format!("{increment}; rm home/*; {increment}; for n in 1 2 3; do back_up --path home; done");
    let whole_chain = format!("for n in 1 2 3; do {increment}; back_up --path home; done");
    for script in [old_increment, whole_chain] {
        let site = site();
        run(&site, &format!("mkdir home; {script}"));
        assert_eq!(run(&site, "archives").lines().count(), 1, "{script}");
    }
}

#[test]
fn a_run_without_a_backup_breaks_the_chain() {
    let (direct, script) = ("tar -g state -c app", "sh script");
    let mishaps = [
        (direct, "tar -g state -cf by-hand.tar app"),
        (direct, "refused back_up --discard-failed -- sh -c 'tar -g state -c app; false'"),
        (script, "refused back_up --discard-failed -- sh -c 'sh script; false'"),
        (script, "refused back_up -- sh -c 'sh script; kill -9 $PPID'"),
    ];
    for (command, mishap) in mishaps {
        let site = site();
        site.ok("echo 'tar -g state -c app' > script");
        let output =
            run(&site, &format!("night -- {command}; sleep 0.02; seq 5 >> app/env; {mishap}; night -- {command}"));
        assert!(output.contains("has left no backup"), "{mishap}: {output}");

        run(&site, &format!("night -- {command}"));
        let (exit, report) = audit(&site);
        assert!(exit == 1 && report["series"][0]["findings"].to_string().contains("audit/chain-gap"), "{report:#}");
        assert_eq!(site.run("veritar status b").0, 1, "{mishap}");

        run(&site, &format!("rm state; night -- {command}; night -- {command}; veritar status b"));
        assert_steps_restore_the_source(&site);
    }
}

#[test]
fn a_failure_that_left_the_snapshot_file_alone_breaks_nothing() {
    let site = site();
    run(&site, "night -- tar -g state -c app; refused back_up --discard-failed -- false; night -- tar -g state -c app");
    assert_steps_restore_the_source(&site);
}

#[test]
fn the_receipts_of_an_earlier_release_keep_their_chain() {
    if !support::program("jq") {
        return;
    }
    let site = site();
    let command = "tar -g state -c app/env app/dumps";
    let earlier = format!(
        "sleep 0.02; date +%N > app/dumps/orders
        veritar backup command --name app --to b --unencrypted --suffix tar -- {command}
        for receipt in b/*.json; do jq 'del(.scope, .job, .chain)' $receipt > edited; cat edited > $receipt; done"
    );
    run(&site, &format!("{earlier}; {earlier}; night -- {command}; night -- {command}"));
    run(&site, "mkdir out; for archive in $(archives); do tar -C out -xf $archive; done; diff -r app out/app");
}

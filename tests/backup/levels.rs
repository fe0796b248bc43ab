//! Incremental jobs with GNU tar. The oracle is the source directory, which the remaining archives must restore.

use serde_json::Value;
use support::sampled;
use support::shell::Shell;
use veritar_history::document::Receipt;

/// `night COMMAND…` changes one file and backs up. tar compares times, so each step has a time of its own.
/// `exits CODE COMMAND…` demands that exit code.
const FUNCTIONS: &str = r#"
    back_up() { veritar backup command --name app --to b --unencrypted --suffix tar --keep-last 1 "$@" 2>&1; }
    night() { sleep 0.02; date +%N > app/dumps/orders; sleep 0.02; back_up "$@"; }
    refused() { if "$@"; then exit 1; fi; }
    exits() { local code=0; "${@:2}" || code=$?; test $code = $1 || { echo "exit code $code: $*" >&2; exit 99; }; }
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
    for command in sampled(4, commands) {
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

/// A site with mostly old files.
fn old_site() -> Shell {
    let site = site();
    site.ok("for n in 1 2 3 4 5 6; do echo $n > app/page$n; done; touch -d '90 days ago' app/page*; sleep 0.02");
    site
}

const EITHER_LEVEL: &str = r#"test -e stamp && since="--newer ./stamp"; tar -c $since app; touch stamp"#;

#[test]
fn an_increment_with_nearly_all_old_files_keeps_its_full_backup() {
    // veritar cannot tell which directory the last one is, so no deletion is proved there.
    for (directory, keeps_old_chain) in [("\"my site\"", false), ("\"$SOURCE\"", false), ("my*", true)] {
        let site = Shell::new(
            "mkdir -p b 'my site'/{a,c}; cd my*; seq 9 | tee a/{1..30} c/old; touch -d '80 days ago' */*; sleep 0.02",
        );
        let tar = format!("tar -C {directory} -c $(test ! -e stamp || echo --newer ./stamp) .; touch stamp");
        let back_up = format!("sleep 0.02; SOURCE='my site' back_up -- sh -c '{tar}'; sleep 0.02");
        run(&site, &format!("{back_up}; chmod -R u+w my*/a; seq 5 > 'my site/c/new'; {back_up}"));
        run(&site, "mkdir out; for archive in $(archives); do tar -xf $archive -C out; done; diff -r out my*");

        run(&site, &format!("rm stamp my*/c/old; {back_up}"));
        assert_eq!(run(&site, "cat $(archives) | tar -ti").contains("c/old"), keeps_old_chain, "{directory}");
        assert_eq!(site.ok("cat b/*.json").contains("could not be compared with the source"), keeps_old_chain);
    }
}

#[test]
fn one_command_can_make_full_and_incremental_backups() {
    let site = old_site();
    let night = format!("night -- sh -c '{EITHER_LEVEL}'");
    run(&site, &format!("seq 99999 > app/large; sleep 0.02; {night}; {night}; {night}"));
    let receipts = site.ok("cat b/*.manifest.json");
    let receipts: Vec<Receipt> = serde_json::Deserializer::from_str(&receipts).into_iter().flatten().collect();
    assert_eq!(receipts.iter().map(|receipt| receipt.shrunk_since).collect::<Vec<_>>(), [None; 3]);
    assert_steps_restore_the_source(&site);

    run(&site, &format!("rm stamp; {night}"));
    assert_eq!(run(&site, "archives").lines().count(), 1);
}

#[test]
fn newer_in_a_script_file_keeps_the_full_backup_but_is_not_ready() {
    let site = old_site();
    site.write("script", EITHER_LEVEL.as_bytes());
    run(
        &site,
        "night -- sh script; for n in 1 2; do sleep 0.02; echo $n > app/note$n; exits 1 night -- sh script; done",
    );
    run(&site, "mkdir out; for archive in $(archives); do tar -C out -xf $archive; done; diff -r app out/app");
    assert_eq!(audit(&site).0, 1);

    // Even a full backup replaces nothing until the user has stated its level.
    let output = run(&site, "rm stamp; exits 4 night -q -- sh script");
    assert!(output.contains("--level incremental"), "{output}");
    assert_eq!((run(&site, "archives").lines().count(), audit(&site).0), (4, 0));

    let output = run(&site, "night -q --level incremental -- sh script; rm stamp; night -q --level full -- sh script");
    assert_eq!((run(&site, "archives").lines().count(), output.as_str()), (1, ""));
}

#[test]
fn a_stated_chain_is_silent_and_ready_and_expires() {
    let site = old_site();
    let full = "night -q --level full -- tar -c app; touch stamp";
    let increment = "-q --level incremental -- sh -c 'find app -type f -newer stamp | tar -cT -'; touch stamp";
    // The second increment is empty.
    let week =
        format!("{full}; sleep 0.02; seq 5 > app/upload; night {increment}; back_up {increment}; night {increment}");
    for _ in 0..2 {
        assert_eq!(run(&site, &format!("{week}; veritar status -q b")), "");
        assert_eq!(run(&site, "archives").lines().count(), 4);
        assert_steps_restore_the_source(&site);
    }
}

#[test]
fn a_plan_states_the_level() {
    let site = old_site();
    let common = "[common]\nto = 'b'\nunencrypted = true\nkeep-last = 1\n";
    let entry = |level: &str, path: &str| {
        format!("[[command]]\nname = 'app'\nsuffix = 'tar'\nlevel = '{level}'\nrun = 'tar -c {path}'\n")
    };
    site.write("plan.toml", [common, &entry("full", "app"), &entry("incremental", "app/env")].concat().as_bytes());
    assert_eq!(run(&site, "for n in 1 2; do veritar backup all --plan plan.toml -q 2>&1; done"), "");
    assert_eq!(run(&site, "archives").lines().count(), 2);
    assert_steps_restore_the_source(&site);
}

#[test]
fn a_stated_full_backup_does_not_overrule_tar() {
    for option in ["-g state", "-N ./stamp", "--after-date=./stamp", "--newer-mtime ./stamp"] {
        let site = old_site();
        run(&site, &format!("night -- tar -g state -c app; touch stamp; night --level full -- tar {option} -c app"));
        assert_eq!(run(&site, "archives").lines().count(), 2, "{option}");
    }
}

#[test]
fn a_stated_full_backup_is_believed_although_it_lacks_the_old_files() {
    let site = old_site();
    site.write("script", b"tar -c app");
    let night = "night -q --level full -- sh script";
    let output = run(&site, &format!("{night}; rm app/page* app/env; seq 99 > app/new; {night}"));
    assert_eq!((output.as_str(), run(&site, "archives").lines().count()), ("", 1));
}

#[test]
fn an_increment_with_most_old_files_is_not_full() {
    let commands = ["tar -c --newer ./stamp app; touch stamp", EITHER_LEVEL];
    for (command, change) in commands.into_iter().zip(["chmod g+w app/page* app/env", "touch app/page* app/env"]) {
        let site = old_site();
        let night = format!("night -- sh -c '{command}'; sleep 0.02");
        run(&site, &format!("night -- tar -c app; touch stamp; sleep 0.02; echo 1 > app/upload; {night}"));
        run(&site, &format!("{change}; {night}"));
        assert_steps_restore_the_source(&site);
    }
}

#[test]
fn shrunk_backups_of_unknown_level_do_not_replace_each_other() {
    let site = site();
    site.write("script", EITHER_LEVEL.as_bytes());
    let output = run(&site, "night -- sh script; for n in 1 2; do exits 1 night -- sh script; done");
    assert!(output.contains("of data, usually") && output.contains("--level incremental"), "{output}");
    assert_eq!(run(&site, "archives").lines().count(), 3);
}

#[test]
fn an_increment_can_accept_the_shrinkage_of_its_full_backup() {
    let site = site();
    let job = "-- tar -g state -c app";
    run(&site, &format!("seq 99999 > app/large; night {job}; rm app/large state; exits 1 night {job}"));
    let output = run(&site, &format!("exits 1 night {job}"));
    let option = output.split('`').find(|text| text.starts_with("--accept-loss")).expect(&output);

    run(&site, &format!("night {option} {job}; night {job}; veritar status b"));
    assert_steps_restore_the_source(&site);
    run(&site, &format!("rm state; night {job}"));
}

#[test]
fn a_new_exclusion_is_no_increment() {
    let output = run(&old_site(), "touch -d yesterday app; night -- tar -c app; night -- tar -c --exclude 'page*' app");
    assert!(output.contains("leaves out page*") && !output.contains("--full"), "{output}");
}

#[test]
fn a_rebuilt_site_is_no_increment() {
    let site = old_site();
    run(
        &site,
        "night -- tar -c app; rm app/page*; for n in 1 2 3 4 5 6; do echo $n > app/built$n; done; night -- tar -c app",
    );
    assert_eq!((run(&site, "archives").lines().count(), audit(&site).0), (1, 0));
}

#[test]
fn the_last_copy_of_a_directory_includes_its_increments() {
    let site = old_site();
    run(&site, "mkdir app/media; for n in 1 2 3; do echo $n > app/media/$n; done; night -- tar -c app; touch stamp");
    run(
        &site,
        "sleep 0.02; echo 4 > app/media/4; night -- tar -c --newer ./stamp app; mv app/media .; night -- tar -c app",
    );
    run(&site, "mkdir out; for archive in $(archives); do tar -C out -xf $archive; done; diff -r media out/app/media");

    run(&site, "veritar series b --expire $(archives | sed -n 2p); veritar prune b --keep-last 1");
    assert_eq!(run(&site, "archives").lines().count(), 1);
}

#[test]
fn differential_backups_restore_a_renamed_directory() {
    let site = site();
    run(&site, "mkdir app/media; seq 9 > app/media/film; night -- tar -g full -c app; mv app/media app/films");
    run(&site, "for n in 1 2 3; do night -- sh -c 'cp full state; tar -g state -c app'; done");
    assert_steps_restore_the_source(&site);
}

#[test]
fn the_user_can_confirm_a_full_backup() {
    let site = old_site();
    site.write("script", b"tar -c app");
    run(&site, "night -- sh script; exits 4 night -- sh script");
    assert_eq!(run(&site, "archives").lines().count(), 2);

    run(&site, "veritar series b --full $(archives | tail -1); veritar prune b --keep-last 1; veritar audit b");
    assert_eq!(run(&site, "archives").lines().count(), 1);

    // The confirmation says nothing about the next backup.
    run(&site, "exits 4 night -- sh script");
    assert_eq!(run(&site, "archives").lines().count(), 2);
}

#[test]
fn a_full_backup_with_exclusions_replaces_the_old_chain() {
    let site = site();
    let night = "night -- tar -g state --exclude '*.log' -c app";
    run(&site, &format!("seq 9 > app/debug.log; {night}; {night}; rm state; {night}; {night}; rm app/debug.log"));
    assert_eq!(run(&site, "archives").lines().count(), 2);
    assert_steps_restore_the_source(&site);
    run(&site, "refused veritar series b --full $(archives | tail -1)");
}

#[test]
fn the_time_of_the_file_for_newer_shows_whether_a_run_is_missing() {
    let site = site();
    let increment = "night -- tar --newer ./stamp -c app";
    run(&site, &format!("night -- tar -c app; touch stamp; refused back_up --discard-failed -- false; {increment}"));
    assert_steps_restore_the_source(&site);

    run(&site, &format!("touch -d '1 minute' stamp; touch -d '2 minutes' app/env; exits 1 {increment}"));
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
    for (command, mishap) in sampled(2, mishaps) {
        let site = site();
        site.ok("echo 'tar -g state -c app' > script");
        let output = run(
            &site,
            &format!("night -- {command}; sleep 0.02; seq 5 >> app/env; {mishap}; exits 1 night -- {command}"),
        );
        assert!(output.contains("has left no backup"), "{mishap}: {output}");

        run(&site, &format!("exits 1 night -- {command}"));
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
        for receipt in b/*.json; do
            jq 'del(.scope, .job, .chain, .level)' $receipt > edited; cat edited > $receipt
        done"
    );
    run(&site, &format!("{earlier}; {earlier}; night -- {command}; night -- {command}"));
    run(&site, "mkdir out; for archive in $(archives); do tar -C out -xf $archive; done; diff -r app out/app");
}

#[test]
fn a_truncated_newest_archive_fails_status_and_prune() {
    let site = site();
    run(&site, "for n in 1 2; do night --keep-within 1d -- tar -c app; done; veritar status -q b");
    run(&site, "truncate -s 512 $(archives | tail -1)");
    assert_eq!((site.run("veritar status -q b").0, site.run("veritar prune b --keep-last 1").0), (1, 1));
    run(&site, "night -- tar -c app; veritar status -q b");
}

#[test]
fn a_new_exclusion_beside_newer_asks_for_a_confirmation() {
    let site = old_site();
    let night = format!("rm -f stamp; night -q -- sh -c '{}'", EITHER_LEVEL.replace("tar -c", "tar -X excluded -c"));
    let output = run(&site, &format!("touch excluded; {night}; echo page1 > excluded; {night}"));
    let confirm = output.split('`').find(|text| text.contains("--full")).unwrap();
    assert!(!run(&site, confirm).contains("--full"));
    assert_eq!((run(&site, &night).as_str(), run(&site, "archives").lines().count()), ("", 1));
}

#[test]
fn increments_are_published_despite_strict_options() {
    let site = site();
    site.write("own.toml", b"[[entry]]\npath = 'app/env'");
    run(&site, "for n in 1 2; do night --fail-on warning -- tar -g state -c app; done");
    let night = "night --rules own.toml -- tar -g state -c app";
    run(&site, &format!("{night}; rm app/env; refused {night}"));
}

/// Makes a full backup, a held increment and another full backup. The file `chain` lists the first two.
fn held_increment(mishap: &str) -> Shell {
    Shell::new(&format!(
        "mkdir b site out; back_up() {{ veritar backup command --name site --to b --unencrypted -- tar -g state -c site; }}
        seq 99 > site/old; sleep 0.02; back_up; seq 98 > site/new; back_up
        ls b | grep -v json > chain; cp -r site expected; rm state; back_up
        held=$(tail -1 chain); veritar series b --hold $held=audit; receipt=b/$held.manifest.json
        rename() {{ for file; do mv $file b/case-${{file#b/}}; done; sed -i 2s/^/case-/ chain; }}; {mishap}"
    ))
}

#[test]
fn a_held_increment_keeps_its_chain_without_its_receipt_or_its_name() {
    for (mishap, is_chain_known) in [
        ("truncate -s 100 $receipt", false),
        ("rm $receipt", false),
        ("rename b/$held*", false),
        ("mv b/$held* .; sed -i '2s|^|../|' chain", false),
        ("mv b/$held .; sed -i '2s|^|../|' chain", true),
    ] {
        let shell = held_increment(mishap);
        let (_, listing, _) = shell.run("veritar prune b --keep-last 1 2>&1");
        assert_eq!(listing.contains("is on hold, but has no valid receipt"), !is_chain_known, "{mishap}: {listing}");
        shell.ok("for archive in $(cat chain); do tar -C out -xf b/$archive; done; diff -r expected out/site");
    }
}

#[test]
fn the_printed_command_releases_a_held_increment_that_was_deleted() {
    let shell = held_increment("rm b/$held*");
    let (_, listing, _) = shell.run("veritar prune b --keep-last 1 2>&1");
    shell.ok(listing.split('`').find(|text| text.contains("--release")).unwrap());
    shell.ok("veritar prune b --keep-last 1; test ! -e b/$(head -1 chain)");
}

#[test]
fn a_deleted_archive_on_hold_does_not_stop_the_retention_of_full_backups() {
    let shell = Shell::new(
        "mkdir b site; seq 9 > site/a
        for n in 1 2 3; do veritar backup command --name site --to b --unencrypted -- tar -c site; done
        held=$(ls b | grep -v json | head -1); veritar series b --hold $held; rm b/$held*",
    );
    assert_eq!(shell.ok("veritar prune b --keep-last 1 >&2; ls b | grep -vc json"), "1\n");
}

#[test]
fn the_missing_base_of_a_held_increment_is_reported_and_can_be_put_back() {
    let shell = held_increment("mv b/$(head -1 chain) .");
    let (_, listing, _) = shell.run("veritar prune b --keep-last 1 2>&1");
    assert!(listing.contains("is missing, but an archive on hold builds on it"), "{listing}");
    assert!(!shell.ok("mv $(head -1 chain) b; veritar prune b --keep-last 1 2>&1").contains("warning"));
}

#[test]
fn increments_of_imported_files_with_old_dates_lose_nothing() {
    let site = Shell::new("mkdir b app; for n in $(seq 20); do echo $n > app/a$n; done; touch -d 2020-03-01 app/*");
    site.write(
        "job",
        b"if [ -e stamp ]; then tar -c --newer ./stamp app; else tar -c app; fi && sleep 0.02 && touch stamp",
    );
    let import = "for n in $(seq 30); do echo $n > $name$n; touch -d 2020-06-01 $name$n; mv $name$n app; done";
    run(
        &site,
        &format!("back_up -- sh job; for name in m n; do sleep 0.02; {import}; exits 4 back_up -- sh job; done"),
    );
    run(
        &site,
        "mkdir restored; for archive in $(archives); do tar -xf $archive -C restored; done; diff -r app restored/app",
    );
}

#[test]
fn a_dry_run_lists_what_a_full_backup_deletes() {
    let site = site();
    let job = "-- tar -g state -c app";
    let before = run(&site, &format!("night {job} >&2; night {job} >&2; night {job} >&2; rm state; archives"));
    let preview: Value = serde_json::from_str(&run(&site, &format!("back_up --dry-run --format json {job}"))).unwrap();
    assert_eq!(preview["depends_on_level"], true);

    let after = run(&site, &format!("night {job} >&2; archives"));
    let deleted: Vec<&str> = before.lines().filter(|archive| !after.contains(archive)).collect();
    assert_eq!(deleted.len(), 3);
    for archive in deleted {
        assert!(preview["expired"].to_string().contains(archive), "{archive}: {preview:#}");
    }
}

#[test]
fn status_looks_for_the_base_in_all_directories() {
    let site = site();
    let job = "-- tar -g state -c app";
    run(&site, &format!("night {job}; mv b first; mkdir b; night {job}; night {job}"));
    site.fails("veritar status b 1>&2", 1, &["its full backup is missing"]);
    site.ok("veritar status b first");
}

#[test]
fn status_misses_the_base_of_an_increment_by_date() {
    let site = site();
    let job = "-- tar --newer ./stamp -c app";
    run(&site, &format!("touch -d 2001-01-01 stamp; night {job}; echo b/* > full; touch stamp; night {job}"));
    site.ok("rm $(ls $(cat full) | grep tar$); veritar status b");
    site.fails("rm -f $(cat full); veritar status b 1>&2", 1, &["which is missing"]);
}

#[test]
fn a_rejected_archive_fails_without_its_report() {
    let site = site();
    site.fails("tar -cf a.tar.failed app; veritar verify --allow-unknown a.tar.failed 1>&2", 1, &["source/rejected"]);
    site.ok("veritar verify --allow-unknown --severity source/rejected=info a.tar.failed");

    // The report of this one names a fault that `verify` does not look for.
    site.write("strict.toml", b"schema = 1\nid = 'strict'\n[[entry]]\npath = 'absent'\n");
    let backup = "mkdir strict; veritar backup command --name strict --to strict --unencrypted --rules strict.toml -- tar -c app";
    site.fails(backup, 1, &[]);
    site.fails("veritar verify --allow-unknown strict/*.failed 1>&2", 1, &["source/rejected"]);
    site.ok("veritar verify --allow-unknown --severity source/rejected=info strict/*.failed");
}

#[test]
fn a_maildir_whose_mail_was_all_read_is_no_increment() {
    let site = Shell::new(
        "mkdir -p b app/cur app/new; for n in a b c d; do echo $n > app/new/$n; done; touch -d 2020-03-01 app/*/*",
    );
    let read = "for mail in app/new/*; do mv $mail app/cur/${mail##*/}:2,S; done";
    let kept = run(&site, &format!("back_up -- tar -c app >&2; {read}; back_up -- tar -c app >&2; archives"));
    assert_eq!(kept.lines().count(), 1, "{kept}");
}

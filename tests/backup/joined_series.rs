//! A job that moves to another machine. GNU tar writes the archives, and the files of each machine are the oracle.

use support::random::Random;
use support::shell::Shell;
use support::{Need, by_tier, has, programs};

/// `back_up MACHINE` changes a file and backs up the machine's directory. A machine is a pair of namespaces.
const FUNCTIONS: &str = r#"
    back_up() (
        cd $1; sleep 1.01; echo $1 | md5sum | cut -c-32 > id; date +%N > data/file-$((RANDOM % 3)); sleep 0.02
        unshare --uts --mount sh -c 'hostname $0 && mount --bind id /etc/machine-id && exec "$@"' $1 \
            veritar backup command --name app --to ../b --unencrypted --keep-last 1 --suffix tar "${@:2}" \
            -- tar -g snapshot -c data
    )
    full() { rm -f $1/snapshot; back_up "$@"; }
    # Earlier releases wrote no baselines.
    downgrade() { for receipt in b/*.manifest.json; do jq 'del(.baseline)' $receipt > edited; cat edited > $receipt; done; }
    join() { veritar series b --continue command/old/app=command/new/app --accept command/new/app; }
"#;

/// Returns `None` if the test may not create namespaces. A nightly run requires them.
fn two_machines() -> Option<Shell> {
    if !programs(&["jq", "mount"]) {
        return None;
    }
    let shell =
        Shell::new("mkdir -p b {old,new}/data; for host in old new; do seq -f $host%g 9000 > $host/data/text; done");
    let (code, ..) = shell.run("unshare --uts --mount mount --bind old/data/text /etc/machine-id");
    if !has(Need::Mounts, code == 0) {
        return None;
    }
    Some(shell)
}

#[test]
fn the_restore_steps_give_the_files_of_the_new_machine() {
    let forgotten_timer = ["back_up new; full old", "back_up old", "true"];
    for seed in 0..by_tier(2, 15) {
        let Some(shell) = two_machines() else { return };
        let mut random = Random::new(seed as u64);
        let mut script = String::from("full old");
        for _ in 0..1 + random.below(2) {
            script += ["; full old", "; back_up old"][random.below(2)];
        }
        script += ["; full new", "; full new; back_up new", "; full new; back_up old"][random.below(3)];
        script += &format!("; join; {}; back_up new", forgotten_timer[seed % 3]);
        shell.ok(&format!("{FUNCTIONS}{script}"));

        let report: serde_json::Value = serde_json::from_str(&shell.ok("veritar audit b --format json")).unwrap();
        let step = report["series"][0]["steps"][0]["command"].as_str().unwrap();
        shell.ok(&format!("# {script}\n{step}\ndiff -r restored-*/data new/data"));
    }
}

#[test]
fn a_forgotten_timer_deletes_nothing_after_a_join_by_an_earlier_release() {
    let Some(shell) = two_machines() else { return };
    // That release wrote only `.veritar-series.json`.
    shell.ok(&format!(
        "{FUNCTIONS} full old; full new; join; rm b/.veritar-accepted.json; full new; downgrade; full old
        tar -xf b/app-new-*.tar; diff -r data new/data"
    ));
}

#[test]
fn a_forgotten_timer_is_reported_until_the_user_has_dealt_with_it() {
    let Some(shell) = two_machines() else { return };
    let run = |script: &str| shell.ok(&format!("{FUNCTIONS}{script}"));
    let warnings = || run("veritar audit b | grep -oE 'audit/(two-machines|chain-gap)' | sort -u || true");
    run("full old; full new; join");
    assert!(!run("veritar status b").contains("secret"));
    assert_eq!(warnings(), "");

    assert!(run("full old 2>&1").contains("another machine (new)"));
    assert_eq!(warnings(), "audit/two-machines\n");
    assert!(run("veritar audit b --quiet").contains("audit/two-machines"));
    run("back_up new; back_up old; back_up new; veritar series b --accept command/new/app");
    assert_eq!(warnings(), "");
}

#[test]
fn no_order_of_upgrade_join_and_forgotten_timer_loses_the_uploads() {
    let uploads = "mkdir old/data/uploads; seq 9 | tee old/data/uploads/{1..4}";
    let mut histories = Vec::new();
    for earlier in ["true", "full old"] {
        for backups in ["full old; full new", "full old; downgrade; full new", "full old; full new; downgrade"] {
            for after_join in ["full old", "veritar prune b --keep-last 1"] {
                histories.push(format!("{earlier}; {uploads}; {backups}; join; {after_join}"));
            }
        }
    }
    for history in histories.iter().step_by(by_tier(7, 1)) {
        let Some(shell) = two_machines() else { return };
        shell.ok(&format!(
            "{FUNCTIONS}{history}
            full new; veritar series b --accept command/new/app; full new
            tar -tf b/app-old-*.tar data/uploads/4
            full new --accept-loss data/uploads; test $(ls b/*.tar | wc -l) = 1"
        ));
    }
}

#[test]
fn uploads_that_did_not_move_are_kept_until_their_loss_is_accepted() {
    let Some(shell) = two_machines() else { return };
    let run = |script: &str| shell.ok(&format!("{FUNCTIONS}{script}"));
    run("mkdir old/data/uploads; seq 9 | tee old/data/uploads/{1..60}; full old; full old; full new; join");
    assert!(run("veritar status b").contains("b/app-new-"));
    assert!(run("full new 2>&1").contains("--accept-loss data/uploads"));
    run("tar -tf b/app-old-*.tar data/uploads/60");
    let archives = run("ls b/*.tar");
    assert_eq!(archives.lines().count(), 2, "{archives}");

    let announced = run("full new --accept-loss data/uploads --dry-run | grep delete");
    assert!(archives.lines().all(|archive| announced.contains(archive)), "{announced}");
    let output = run("full new --accept-loss data/uploads 2>&1");
    assert!(!output.contains("loss/"), "{output}");
    assert_eq!(run("ls b/*.tar").lines().count(), 1);
}

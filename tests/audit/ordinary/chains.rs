//! Chains of `tar --listed-incremental`. A restore with GNU tar is the oracle.

use serde_json::Value;
use support::by_tier;
use support::random::Random;
use support::shell::Shell;

use super::{audit, codes, json_of};

/// Writes five nights. Each adds a file, and makes another change.
fn chain(tar_options: &str, random: &mut Random) -> Shell {
    let changes = [":", "seq $day >> data/1", "rm -f data/2$day", "mv data/d* data/d$day", "touch data/$day.log"];
    let mut script = "mkdir -p b out data/d; seq 99 | tee data/{1..40} data/d/x > data/0.log\n".to_owned();
    for (day, date) in
        ["full-2029-12-31", "2030-01-01", "2030-01-02", "2030-01-03", "2030-01-04"].into_iter().enumerate()
    {
        let change = changes[random.below(changes.len())];
        script += &format!(
            "day={day}; {change}; seq 9 > data/new$day; sleep 0.02; tar {tar_options} -g state -cf b/site-{date}.tar data; sleep 0.02\n"
        );
    }
    Shell::new(&script)
}

#[test]
fn a_chain_is_ready_only_if_it_restores_all_files() {
    for seed in 0..by_tier(3, 60) {
        let random = &mut Random::new(seed);
        let shell = chain(["", "--format=posix", "--exclude=*.log"][usize::try_from(seed).unwrap() % 3], random);
        for mishap in [":".to_owned(), format!("rm b/site-2030-01-0{}.tar", 1 + random.below(3))] {
            shell.ok(&mishap);
            let restore = "rm -rf out/*; for f in b/site-full* b/site-2*; do tar -C out -g /dev/null -xf $f; done";
            let is_whole = shell.run(&format!("{restore}; diff -r -x '*.log' data out/data")).0 == 0;
            let (exit, report) = audit(&shell, "--severity tar/incremental=info");
            let has_gap = codes(&report["series"][0]).contains(&"audit/chain-gap");
            assert_eq!((exit, has_gap), (i32::from(!is_whole), !is_whole), "seed {seed}: {mishap}");
        }
    }
}

#[test]
fn failing_on_warnings_accepts_only_a_whole_chain() {
    let newest = "b/site-2030-01-04.tar";
    // Only the digest in the results reveals this change.
    let decay = format!(
        "touch -r {newest} time; offset=$(grep -abx 8 {newest} | tail -n 1 | cut -d: -f1)
        printf X | dd of={newest} bs=1 seek=$offset conv=notrunc status=none; touch -r time {newest}"
    );
    let mishaps = [
        "rm b/site-full*".to_owned(),
        "rm b/site-2030-01-02.tar".to_owned(),
        format!("truncate --size 1500 {newest}"),
        format!("echo more >> {newest}"),
        decay,
    ];
    for mishap in mishaps {
        let shell = chain("", &mut Random::new(0));
        let strict = ["--fail-on warning --results r1", "--fail-on warning --allow-unknown --results r2"];
        for options in strict {
            let (exit, report) = audit(&shell, options);
            assert_eq!(exit, 0, "{options}: {report:#}");
        }
        assert_eq!(audit(&shell, "--severity tar/incremental=error").0, 1);

        shell.ok(&mishap);
        for options in strict {
            assert_ne!(audit(&shell, options).0, 0, "{mishap}: {options}");
        }
    }
}

#[test]
fn severities_change_no_fact() {
    let shell = chain("", &mut Random::new(0));
    shell.ok("sha256sum data/{1..9} > SHA256SUMS; : > db.sql.gz; tar -cf b/lossy.tar SHA256SUMS data/{1..6} db.sql.gz");
    let facts = |options: &str| -> Vec<Value> {
        let (_, report) = json_of(&shell, &format!("veritar verify b {options}"));
        report["archives"].as_array().unwrap().iter().map(|archive| archive["facts"].clone()).collect()
    };
    let strict = facts("");
    assert!(strict[0]["losses"]["signs"].as_array().unwrap().iter().any(|sign| sign["files"] == 3), "{}", strict[0]);
    assert_eq!([&strict[1]["link"], &strict[5]["link"]], ["incremental", "full"]);
    let mut lenient = facts("--severity={tar/incremental,content/no-backup}=info");
    lenient[0].as_object_mut().unwrap().remove("harmless");
    assert_eq!(lenient, strict);
}

#[test]
fn retention_keeps_a_chain_that_has_outgrown_its_successor() {
    for (change, kept) in [("rm data/[2-5]", "6"), (":", "1")] {
        let shell = Shell::new("mkdir data b");
        let backup =
            "sleep 0.02; veritar backup command --to b --name site --unencrypted --keep-last 1 -- tar -g state -c data";
        shell.ok(&format!("for n in {{1..5}}; do seq 9999 > data/$n; {backup}; done; {change}; rm state; {backup}"));
        assert_eq!(shell.ok("ls b/*.manifest.json | wc -l").trim(), kept, "{change}");
    }
}

//! Damages the Raft log of a real swarm, restores it with `--force-new-cluster`, and compares the verdict on the packed
//! directory with what the engine restores.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use support::engine::{Engine, version};
use support::launch::tool;
use support::ports::port;
use support::raft::{UNLOCKED, swarm_files};
use support::{Need, options, program, recorded, secrets, skip};
use veritar_probe::ProbeSettings;
use veritar_testkit::products::swarm::certificates;
use veritar_testkit::raft::snapshot;
use veritar_verify::{Archive, Outcome, Verdict, verify};

use super::raft::Node;
use super::swarm_live::create_secrets;
use super::{fact, run_probe};

const RECORD: &str = "swarm-damage";
const SECRETS: usize = 6;
const LOGS: &str = "data/swarm/raft/wal-v3-encrypted";
const LOG: &str = "0000000000000000-0000000000000000.wal";
/// The engine starts another log file after this many bytes.
const FULL: usize = 64_000_000;
/// Less than the 500 KiB that the engine allows.
const CONFIG_BYTES: usize = 500_000;

/// The offset of each record, and of the end of the log.
fn records(log: &[u8]) -> Vec<usize> {
    let mut offsets = vec![0];
    loop {
        let at = *offsets.last().unwrap();
        let length = u64::from_le_bytes(log[at..at + 8].try_into().unwrap()) & 0x00FF_FFFF_FFFF_FFFF;
        if length == 0 {
            return offsets;
        }
        offsets.push(at + 8 + (length as usize).next_multiple_of(8));
    }
}

/// Starts a swarm with [`SECRETS`] secrets; `None` where dockerd cannot run.
fn start(root: &Path) -> Option<Engine> {
    if !program("dockerd") || !program("docker") {
        return None;
    }
    let Some(engine) = Engine::start(root) else {
        skip(Need::DockerEngine);
        return None;
    };
    let address = format!("127.0.0.1:{}", port());
    engine.docker_retry(&["swarm", "init", "--advertise-addr", &address, "--listen-addr", &address], "");
    create_secrets(&engine, 0, SECRETS);
    Some(engine)
}

/// Copies the Swarm directory of the engine in `root`.
fn copied(root: &Path, name: &str) -> PathBuf {
    let copy = root.with_file_name(name.replace(' ', "-"));
    fs::create_dir_all(copy.join("data")).unwrap();
    let mut cp = tool("cp");
    cp.args(["-a", "--sparse=always"]).arg(root.join("data/swarm")).arg(copy.join("data/swarm"));
    assert!(cp.status().unwrap().success());
    copy
}

/// The verdict on an archive of the Swarm directory, with the built-in rules.
fn verified(root: &Path) -> Outcome {
    let archive = root.join("swarm.tar");
    let mut tar = tool("tar");
    tar.arg("-C").arg(root.join("data")).args(["--sparse", "-cf"]).arg(&archive).arg("swarm");
    assert!(tar.status().unwrap().success());
    let mut options = options(2);
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs();
    options.read.now = Some(now.try_into().unwrap());
    verify(Archive::at(&archive), &options, &mut secrets()).unwrap()
}

/// The number of secrets that a new engine restores from the Swarm directory in `root`; 0 if it refuses.
fn restore(root: &Path) -> usize {
    fs::remove_file(root.join("data/swarm/docker-state.json")).unwrap();
    fs::remove_file(root.join("data/swarm/state.json")).unwrap();
    let Some(engine) = Engine::start(root) else { return 0 };
    let address = format!("127.0.0.1:{}", port());
    let init = ["swarm", "init", "--force-new-cluster", "--advertise-addr", &address, "--listen-addr", &address];
    if engine.docker(&init, "").is_none() {
        return 0;
    }
    engine.docker_retry(&["secret", "ls", "--quiet"], "").lines().count()
}

/// What the engine restores. If it is fewer than `secrets`, the verdict must be a failure: a warning is not enough.
fn compare(copy: &Path, secrets: usize) -> String {
    let outcome = verified(copy);
    let restored = restore(copy);
    let expected = if restored < secrets { Verdict::Fail } else { Verdict::Pass };
    let name = copy.file_name().unwrap();
    assert_eq!(outcome.verdict, expected, "{name:?}: {restored} of {secrets} secrets, {:?}", outcome.findings);
    if restored < secrets { "loses secrets" } else { "restores all" }.to_owned()
}

/// The ranges of a log that are overwritten with zeros.
fn damages(log: &[u8]) -> [(&'static str, Range<usize>); 5] {
    let records = records(log);
    let (end, from_end) = (*records.last().unwrap(), |count: usize| records[records.len() - 1 - count]);
    // Each secret is an entry of more than two sectors, and its commit.
    let sector = |offset: usize| offset / 512 * 512..(offset / 512 + 1) * 512;
    [
        ("nothing", end..end),
        ("one sector in the middle", sector(from_end(6) + 700)),
        ("an entry and its commit", from_end(6)..from_end(4)),
        ("the last commit", from_end(1)..end),
        ("the last sector", (end - 1) / 512 * 512..end),
    ]
}

#[test]
fn probes_agree_with_the_recorded_engine() {
    let answers = recorded::answers(RECORD);
    let files = swarm_files(UNLOCKED);
    let path = files.keys().find(|path| path.ends_with(LOG)).unwrap();
    for (name, zeros) in damages(&files[path]) {
        let mut damaged = files.clone();
        damaged.get_mut(path).unwrap()[zeros].fill(0);
        let node = Node::read(&damaged);
        let is_lost = node.probe_faults != ["swarm/key-in-clear"] || !node.faults(&[]).is_empty();
        assert_eq!(answers[name], if is_lost { "loses secrets" } else { "restores all" }, "{name}: {node:?}");
    }
}

#[test]
#[ignore = "nightly: starts an engine for each case"]
fn recorded_answers_are_those_of_the_engine() {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().join("first");
    let Some(engine) = start(&root) else { return };
    engine.stop();
    let log = fs::read(root.join(LOGS).join(LOG)).unwrap();
    let mut answers = BTreeMap::new();
    for (name, zeros) in damages(&log) {
        let copy = copied(&root, name);
        let file = fs::File::options().write(true).open(copy.join(LOGS).join(LOG)).unwrap();
        file.write_all_at(&vec![0; zeros.len()], zeros.start as u64).unwrap();
        answers.insert(name.to_owned(), compare(&copy, SECRETS));
    }
    recorded::compare(RECORD, &version(), &answers);
}

/// The log of a swarm with many large configs has two files. Without the second, the first is still a valid log.
#[test]
#[ignore = "nightly: writes 64 MB into the log of an engine"]
fn missing_last_file_is_a_failure() {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().join("first");
    let Some(engine) = start(&root) else { return };
    let config = "x".repeat(CONFIG_BYTES);
    for number in 0..FULL / CONFIG_BYTES + 3 {
        engine.docker_retry(&["config", "create", &format!("config-{number}"), "-"], &config);
    }
    create_secrets(&engine, SECRETS, 2 * SECRETS);
    engine.stop();
    assert_eq!(compare(&copied(&root, "complete"), 2 * SECRETS), "restores all");

    let copy = copied(&root, "without the last file");
    let files = fs::read_dir(copy.join(LOGS)).unwrap().map(|file| file.unwrap().path());
    let mut files: Vec<PathBuf> = files.filter(|path| path.extension().is_some_and(|end| end == "wal")).collect();
    files.sort();
    assert_eq!(files.len(), 2, "{files:?}");
    fs::remove_file(&files[1]).unwrap();
    assert_eq!(compare(&copy, 2 * SECRETS), "loses secrets");
}

/// A change of a Swarm directory.
type Change = fn(&Path);

fn zeros(_: u64, _: u64) -> Vec<u8> {
    vec![0; 500]
}

/// Overwrites snapshots of the Raft log from the `first` on, and keeps their size. The last is the newest.
fn overwrite_snapshots(swarm: &Path, first: usize, content: impl Fn(u64, u64) -> Vec<u8>) {
    let files = fs::read_dir(swarm.join("raft/snap-v3-encrypted")).unwrap().map(|file| file.unwrap().path());
    let mut files: Vec<PathBuf> = files.collect();
    files.sort();
    assert_eq!(files.len(), 3, "{files:?}");
    for file in &files[first..] {
        let name = file.file_stem().unwrap().to_str().unwrap();
        let (term, index) = name.split_once('-').unwrap();
        let [term, index] = [term, index].map(|number| u64::from_str_radix(number, 16).unwrap());
        fs::write(file, content(term, index)).unwrap();
    }
}

fn replace_certificates(swarm: &Path, authority_expires: i32, node_expires: i32) {
    let folder = swarm.join("certificates");
    let old_key = fs::read_to_string(folder.join("swarm-node.key")).unwrap();
    let old = fs::read(folder.join("swarm-node.crt")).unwrap();
    let old = run_probe("certificate", "swarm-node.crt", &old, &ProbeSettings::new(), None);
    let cluster = fact(&old, "organization")[0];
    for (name, content) in certificates(cluster, "swarm-manager", authority_expires, node_expires, &old_key) {
        fs::write(folder.join(name), content).unwrap();
    }
}

/// Files that the engine can do without, and those that it refuses.
#[test]
#[ignore = "nightly: starts dockerd"]
fn certificates_and_snapshots_decide_as_in_the_engine() {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().join("first");
    let Some(engine) = start(&root) else { return };
    engine.docker_retry(&["swarm", "update", "--snapshot-interval", "10", "--max-snapshots", "2"], "");
    create_secrets(&engine, SECRETS, 5 * SECRETS);
    engine.stop();
    let cases: [(&str, Change, bool); 8] = [
        ("damaged newest snapshot", |swarm| overwrite_snapshots(swarm, 2, zeros), false),
        ("damaged snapshots", |swarm| overwrite_snapshots(swarm, 0, zeros), false),
        ("snapshot in clear", |swarm| overwrite_snapshots(swarm, 2, |term, index| snapshot(term, index, b"x")), true),
        ("empty task database", |swarm| fs::write(swarm.join("worker/tasks.db"), b"").unwrap(), false),
        ("rotated certificates", |swarm| replace_certificates(swarm, 2040, 2040), false),
        ("expired node certificate", |swarm| replace_certificates(swarm, 2040, 2020), false),
        ("expired root certificate", |swarm| replace_certificates(swarm, 2020, 2040), true),
        ("all certificates expired", |swarm| replace_certificates(swarm, 2020, 2020), true),
    ];
    for (name, change, is_lost) in cases {
        let copy = copied(&root, name);
        change(&copy.join("data/swarm"));
        assert_eq!(compare(&copy, 5 * SECRETS), if is_lost { "loses secrets" } else { "restores all" }, "{name}");
    }
}

//! A Swarm that a real Docker engine creates for the test, with and without autolock: its Raft log is valid, damage to
//! it is found, and a second engine can restore it.

use std::path::Path;
use std::time::Duration;

use support::engine::Engine;
use support::launch::tool;
use support::ports::port;
use support::raft::Files;
use support::{Need, program, skip, used_bytes};

use super::raft::Node;

/// Reads the Swarm directory of the engine in `root`, without the free space of WAL files.
pub fn files(root: &Path) -> Files {
    let swarm = root.join("data/swarm");
    let mut files = Files::new();
    let mut folders = vec![swarm.clone()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.is_file() {
                let mut content = std::fs::read(&path).unwrap();
                if path.extension().is_some_and(|extension| extension == "wal") {
                    let used = used_bytes(&content);
                    content.truncate((used + 4096).next_multiple_of(512).min(content.len()));
                }
                files.insert(path.strip_prefix(&swarm).unwrap().to_str().unwrap().to_owned(), content);
            }
        }
    }
    files
}

pub fn create_secrets(engine: &Engine, from: usize, to: usize) {
    for number in from..to {
        engine.docker_retry(&["secret", "create", &format!("secret-{number}"), "-"], &format!("{number}").repeat(999));
    }
}

#[test]
#[ignore = "nightly: starts an engine four times"]
fn swarm_of_docker_is_valid_and_can_be_restored() {
    if !program("dockerd") || !program("docker") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().join("first");
    std::fs::create_dir(&root).unwrap();
    let Some(engine) = Engine::start(&root) else {
        skip(Need::DockerEngine);
        return;
    };
    let address = format!("127.0.0.1:{}", port());
    engine.docker_retry(&["swarm", "init", "--advertise-addr", &address, "--listen-addr", &address], "");
    create_secrets(&engine, 0, 3);
    engine.stop();

    // A new Swarm without autolock: one WAL file, no snapshot.
    let node = Node::read(&files(&root));
    assert_eq!(node.probe_faults, ["swarm/key-in-clear"]);
    assert_eq!(node.faults(&[]), []);
    assert!(node.fact(&[], "opened").unwrap() > 5);
    assert_eq!(node.fact(&[], "snapshot-index"), None);

    // With autolock: a snapshot, and a new key of the log.
    let engine = Engine::start(&root).unwrap();
    engine.docker_retry(&["swarm", "update", "--autolock=true"], "");
    let key = engine.docker_retry(&["swarm", "unlock-key", "-q"], "").trim().to_owned();
    create_secrets(&engine, 3, 5);
    std::thread::sleep(Duration::from_secs(2));
    engine.stop();
    let node = Node::read(&files(&root));
    assert_eq!(node.probe_faults, ["swarm/autolocked"]);
    assert_eq!(node.faults(&[&key]), []);
    assert!(node.fact(&[&key], "snapshot-index").unwrap() > 5);
    assert_eq!(node.faults(&[]), [("swarm/unlock-key-needed", "swarm-node.key")]);
    let mut wrong = key.clone().into_bytes();
    wrong[20] = if wrong[20] == b'A' { b'B' } else { b'A' };
    let wrong = String::from_utf8(wrong).unwrap();
    assert_eq!(node.faults(&[&wrong]), [("swarm/unlock-key-wrong", "swarm-node.key")]);

    // Many snapshots, and entries after the last one.
    let engine = Engine::start(&root).unwrap();
    engine.docker_retry(&["swarm", "unlock"], &format!("{key}\n"));
    engine.docker_retry(&["swarm", "update", "--snapshot-interval", "5"], "");
    create_secrets(&engine, 5, 20);
    engine.docker_retry(&["swarm", "update", "--snapshot-interval", "10000"], "");
    create_secrets(&engine, 20, 22);
    engine.stop();
    let complete = files(&root);
    let node = Node::read(&complete);
    assert_eq!(node.probe_faults, ["swarm/autolocked"]);
    assert_eq!(node.faults(&[&key]), []);
    let snapshot = node.fact(&[&key], "snapshot-index").unwrap();
    assert!(snapshot > 20 && node.fact(&[&key], "last-index").unwrap() > snapshot);

    check_damage(&complete, &key);
    check_restore(&root, &folder.path().join("second"), &key);
}

/// Flips bits, truncates the log and removes the snapshot.
fn check_damage(files: &Files, key: &str) {
    let wal = files.keys().find(|path| path.ends_with(".wal")).unwrap();
    let snap = files.keys().find(|path| path.ends_with(".snap")).unwrap();
    let end = used_bytes(&files[wal]);
    let mut raft_files = files.clone();
    raft_files.retain(|path, _| path.starts_with("raft/") || path.ends_with(".key"));
    for (path, bytes, stride) in [(wal, end + 100, 509), (snap, files[snap].len(), 251)] {
        for bit in (0..bytes * 8).step_by(stride) {
            let mut bad = raft_files.clone();
            bad.get_mut(path).unwrap()[bit / 8] ^= 1 << (bit % 8);
            let node = Node::read(&bad);
            assert!(!node.probe_faults.is_empty(), "{path}: bit {} of byte {}", bit % 8, bit / 8);
        }
    }
    for length in (1000..end - 1).step_by(997) {
        let mut bad = raft_files.clone();
        bad.get_mut(wal).unwrap().truncate(length);
        let node = Node::read(&bad);
        assert!(!node.probe_faults.is_empty() || !node.faults(&[key]).is_empty(), "truncated to {length} bytes");
    }
    let mut bad = raft_files.clone();
    bad.remove(snap);
    assert!(!Node::read(&bad).faults(&[key]).is_empty());
}

/// Starts a second engine with a copy of the Swarm directory.
fn check_restore(root: &Path, second: &Path, key: &str) {
    std::fs::create_dir_all(second.join("data")).unwrap();
    let copied = tool("cp").arg("-a").arg(root.join("data/swarm")).arg(second.join("data/swarm")).status().unwrap();
    assert!(copied.success());
    let engine = Engine::start(second).unwrap();
    engine.docker_retry(&["swarm", "unlock"], &format!("{key}\n"));
    let listed = engine.docker_retry(&["secret", "ls", "--format", "{{.Name}}"], "");
    assert_eq!(listed.lines().count(), 22, "{listed}");
    engine.stop();
    let node = Node::read(&files(second));
    assert_eq!(node.faults(&[key]), []);
}

//! A swarm of a real Docker engine, backed up by `veritar` and restored into a second engine.

use std::path::{Path, PathBuf};
use std::process::Output;

use support::engine::{Engine, objects};
use support::launch::{text, veritar};
use support::ports::port;
use support::{Need, program, skip};

use super::swarm_restore::restore;

const PASSPHRASE: &str = "seven brave otters";

/// Runs `veritar backup swarm` on `engine`.
pub fn backup(engine: &Engine, target: &Path, more: &[&str]) -> Output {
    let passphrase = target.parent().unwrap().join("passphrase");
    std::fs::write(&passphrase, format!("{PASSPHRASE}\n")).unwrap();
    veritar()
        .args(["backup", "swarm", "--prefix", "swarm", "--compress", "gzip", "--read-back"])
        .arg("--host")
        .arg(engine.host())
        .arg("--stop-command")
        .arg(engine.stop_script())
        .arg("--start-command")
        .arg(engine.start_script())
        .arg("--to")
        .arg(target)
        .arg("--passphrase-file")
        .arg(&passphrase)
        .args(more)
        .output()
        .unwrap()
}

/// Files in the folder that are not hidden.
pub fn names(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let mut names: Vec<PathBuf> =
        entries.filter(|path| !path.file_name().unwrap().to_str().unwrap().starts_with('.')).collect();
    names.sort();
    names
}

/// Restores a backup into a second engine with the address of the first. Returns the objects of the second engine, and
/// starts the first one again.
fn restore_beside(engine: &Engine, archive: &Path, root: &Path, address: &str, key: Option<&str>) -> Vec<String> {
    engine.halt();
    let second = restore(archive, root, address, key);
    let objects = objects(&second);
    second.stop();
    engine.resume();
    if let Some(key) = key {
        engine.docker_retry(&["swarm", "unlock"], &format!("{key}\n"));
    }
    objects
}

#[test]
#[ignore = "nightly: starts an engine ten times"]
fn a_backup_is_restored_by_a_second_engine() {
    if !["dockerd", "docker", "gpg", "openssl", "setsid"].iter().all(|name| program(name)) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let (target, first) = (folder.path().join("backups"), folder.path().join("first"));
    std::fs::create_dir(&target).unwrap();
    let Some(engine) = Engine::start(&first) else {
        skip(Need::DockerEngine);
        return;
    };
    let address = format!("127.0.0.1:{}", port());
    engine.docker_retry(&["swarm", "init", "--advertise-addr", &address, "--listen-addr", &address], "");
    engine.docker_retry(&["secret", "create", "database-password", "-"], "swordfish");
    engine.docker_retry(&["config", "create", "site", "-"], "listen 80");
    engine.docker_retry(
        &["service", "create", "--detach", "--no-resolve-image", "--replicas", "0", "--name", "web", "nginx"],
        "",
    );
    let expected = objects(&engine);
    assert_eq!(expected.len(), 3, "{expected:?}");

    // Unlocked.
    let output = backup(&engine, &target, &[]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert_eq!(objects(&engine), expected, "the engine is running again");
    let published = names(&target);
    assert_eq!(published.len(), 2, "{published:?}");
    let name = published[0].file_name().unwrap().to_str().unwrap();
    let version = engine.docker_retry(&["version", "--format", "{{.Server.Version}}"], "");
    assert!(name.starts_with(&format!("swarm-{}-", version.trim())) && name.ends_with(".tar.gz.gpg"), "{name}");
    let receipt: serde_json::Value = serde_json::from_slice(&std::fs::read(&published[1]).unwrap()).unwrap();
    assert_eq!(receipt["facts"]["engine"], version.trim());
    assert_eq!(receipt["facts"]["advertise-address"], "127.0.0.1");
    assert_eq!(receipt["verdict"], "pass");
    assert_eq!(receipt["read_back"], true);
    let second = restore_beside(&engine, &published[0], &folder.path().join("second"), &address, None);
    assert_eq!(second, expected);

    test_autolock(&engine, folder.path(), &target, &address, &expected);
    engine.stop();
}

/// A missing or wrong unlock key is reported before the engine stops; the right one unlocks the swarm after the
/// restart.
fn test_autolock(engine: &Engine, folder: &Path, target: &Path, address: &str, expected: &[String]) {
    engine.docker_retry(&["swarm", "update", "--autolock=true"], "");
    let key = engine.docker_retry(&["swarm", "unlock-key", "-q"], "").trim().to_owned();
    let before = names(target);
    let output = backup(engine, target, &[]);
    assert_eq!(output.status.code(), Some(2), "{}", text(&output));
    assert!(text(&output).contains("--unlock-key-file"), "{}", text(&output));
    let file = folder.join("unlock-key");
    let mut wrong = key.clone().into_bytes();
    wrong[20] = if wrong[20] == b'A' { b'B' } else { b'A' };
    std::fs::write(&file, &wrong).unwrap();
    let options = ["--unlock-key-file", file.to_str().unwrap()];
    let output = backup(engine, target, &options);
    assert_eq!(output.status.code(), Some(2), "{}", text(&output));
    assert!(text(&output).contains("wrong unlock key"), "{}", text(&output));
    assert!(!text(&output).contains("stop the engine:"), "{}", text(&output));
    assert_eq!(names(target), before);
    assert_eq!(objects(engine), expected, "nothing was stopped");

    std::fs::write(&file, format!("{key}\n")).unwrap();
    let output = backup(engine, target, &options);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert!(!text(&output).contains(&key[20..]), "the key is in the output");
    assert_eq!(objects(engine), expected, "the swarm is unlocked again");
    let after: Vec<_> = names(target).into_iter().filter(|path| !before.contains(path)).collect();
    let receipt = std::fs::read_to_string(&after[1]).unwrap();
    assert!(!receipt.contains(&key[20..]) && !receipt.contains(PASSPHRASE), "a secret is in the receipt");
    assert_eq!(restore_beside(engine, &after[0], &folder.join("third"), address, Some(&key)), expected);
    engine.docker_retry(&["swarm", "update", "--autolock=false"], "");
}

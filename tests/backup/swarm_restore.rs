//! Restores backups of real Swarms by hand, with gpg, tar, `veritar unlock-swarm` and Docker.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use support::engine::{Engine, objects};
use support::launch::{text, tool, veritar};
use support::ports::port;
use support::{Need, program, skip};

use super::swarm_live::{backup, names};

/// Unpacks an archive whose members begin with `swarm`, and creates a new cluster from it in an engine of its own. The
/// passphrase is beside the directory of the archive.
pub fn restore(archive: &Path, root: &Path, address: &str, unlock_key: Option<&str>) -> Engine {
    let (data, home) = (root.join("data"), root.join("gnupg"));
    std::fs::create_dir_all(&data).unwrap();
    std::fs::create_dir(&home).unwrap();
    std::fs::set_permissions(&home, std::fs::Permissions::from_mode(0o700)).unwrap();
    let script = format!(
        "gpg --homedir '{}' --batch --quiet --pinentry-mode loopback --passphrase-file '{}' --decrypt '{}' | tar -xzpf - -C '{}'",
        home.display(),
        archive.parent().unwrap().parent().unwrap().join("passphrase").display(),
        archive.display(),
        data.display(),
    );
    assert!(tool("sh").arg("-c").arg(script).status().unwrap().success());
    let swarm = data.join("swarm");
    std::fs::remove_file(swarm.join("docker-state.json")).unwrap();
    std::fs::remove_file(swarm.join("state.json")).unwrap();
    std::fs::remove_dir_all(swarm.join("worker")).unwrap();
    if let Some(key) = unlock_key {
        let file = root.join("unlock-key");
        std::fs::write(&file, format!("{key}\n")).unwrap();
        let output = veritar().arg("unlock-swarm").arg(&swarm).arg("--unlock-key-file").arg(&file).output().unwrap();
        assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    }
    let certificate = tool("openssl")
        .args(["x509", "-noout", "-subject", "-nameopt", "multiline", "-in"])
        .arg(swarm.join("certificates/swarm-node.crt"))
        .output()
        .unwrap();
    let engine = Engine::start(root).unwrap();
    let init = ["swarm", "init", "--force-new-cluster", "--advertise-addr", address, "--listen-addr", address];
    engine.docker_retry(&init, "");
    // With an empty directory, the command succeeds, too, and creates another Swarm.
    let node = engine.docker_retry(&["info", "--format", "{{.Swarm.NodeID}}"], "");
    let subject = text(&certificate);
    let name = subject.lines().find_map(|line| line.trim().strip_prefix("commonName")).unwrap();
    assert_eq!(name.trim_start_matches([' ', '=']), node.trim(), "{subject}");
    engine
}

/// Two of three managers are lost, so `docker swarm unlock` would wait for them forever.
#[test]
#[ignore = "nightly: runs a swarm of three engines"]
fn one_of_three_autolocked_managers_is_enough() {
    if !["dockerd", "docker", "gpg", "openssl", "setsid"].iter().all(|name| program(name)) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let Some(first) = Engine::start(&folder.path().join("first")) else {
        skip(Need::DockerEngine);
        return;
    };
    let join = |engine: &Engine, arguments: &[&str]| {
        let address = format!("127.0.0.1:{}", port());
        engine.docker_retry(&[arguments, &["--advertise-addr", &address, "--listen-addr", &address]].concat(), "");
        address
    };
    let address = join(&first, &["swarm", "init", "--autolock"]);
    let token = first.docker_retry(&["swarm", "join-token", "-q", "manager"], "");
    let others = ["second", "third"].map(|name| {
        let engine = Engine::start(&folder.path().join(name)).unwrap();
        join(&engine, &["swarm", "join", "--token", token.trim(), &address]);
        engine
    });
    first.docker_retry(&["secret", "create", "database-password", "-"], "swordfish");
    first.docker_retry(&["config", "create", "site", "-"], "listen 80");
    let expected = objects(&first);
    assert_eq!(expected.len(), 2, "{expected:?}");
    let key = first.docker_retry(&["swarm", "unlock-key", "-q"], "").trim().to_owned();
    let key_file = folder.path().join("unlock-key");
    std::fs::write(&key_file, &key).unwrap();
    let target = folder.path().join("backups");
    std::fs::create_dir(&target).unwrap();
    let output = backup(&first, &target, &["--unlock-key-file", key_file.to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert!(text(&output).contains("swarm/autolocked"), "{}", text(&output));
    first.stop();
    others.into_iter().for_each(Engine::stop);

    let restored = restore(&names(&target)[0], &folder.path().join("restored"), &address, Some(&key));
    let mut objects = objects(&restored);
    // The lock of the backup is in the archive, too.
    objects.retain(|object| !object.ends_with(" veritar-backup"));
    assert_eq!(objects, expected);
    let data = restored.docker_retry(&["config", "inspect", "--format", "{{printf \"%s\" .Spec.Data}}", "site"], "");
    assert_eq!(data.trim(), "listen 80");
    restored.stop();
}

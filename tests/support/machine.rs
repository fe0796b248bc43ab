//! A Swarm manager whose engine is a script, for tests that run `veritar backup swarm`.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use crate::launch::{text, tool, veritar};
use crate::{corpus, executable, search_path_with};

pub const PASSPHRASE: &str = "example-nine quiet herons";

/// ID of the node and its swarm.
pub const NODE: &str = "mglbxvicfcdpy4h96iit0trhk";

pub const CLUSTER: &str = "udjp20y6hrwcbdxv76z7fk98c";

/// A client whose engine answers unless `down` exists, and whose swarm has at most one config, the backup lock. The
/// file `lock` has the ID of the node that holds it, `containers` the output of `docker container inspect`.
pub const DOCKER: &str = r#"
test -e "$ROOT/down" && { echo 'Cannot connect to the Docker daemon' >&2; exit 1; }
case "$1 $2" in
    'info --format') cat "$ROOT/info.json" ;;
    'node ls') echo 'n0 n1 n2' ;;
    'node inspect') cat "$ROOT/nodes.json" ;;
    'config ls') touch "$ROOT/lock-seen"; if test -e "$ROOT/lock"; then echo "lock-$(cat "$ROOT/lock")"; fi ;;
    'config create') test -e "$ROOT/lock" && exit 1; echo "$4" | cut -d= -f2 > "$ROOT/lock"; echo "lock-$(cat "$ROOT/lock")" ;;
    'config inspect') echo "[{\"ID\":\"$3\",\"Spec\":{\"Name\":\"veritar-backup\",\"Labels\":{\"veritar.node\":\"${3#lock-}\"}}}]" ;;
    'container ls') test ! -e "$ROOT/containers" || cut -d' ' -f1 "$ROOT/containers" ;;
    'container inspect') cat "$ROOT/containers" ;;
    'container start') echo "$*" >> "$ROOT/started" ;;
    'config rm') test "$3" = "lock-$(cat "$ROOT/lock")" && rm "$ROOT/lock" ;;
    *) echo "unknown: $*" >&2; exit 64 ;;
esac"#;

/// A manager with a fake engine.
pub struct Machine {
    pub folder: tempfile::TempDir,
}

impl Machine {
    pub fn new() -> Self {
        let machine = Self { folder: tempfile::tempdir().unwrap() };
        let root = machine.root();
        for folder in ["bin", "backups", "docker"] {
            std::fs::create_dir(root.join(folder)).unwrap();
        }
        let archive = corpus().join("good/swarm.tgz");
        let mut unpack = tool("tar");
        unpack.arg("-xzf").arg(archive).arg("-C").arg(root.join("docker")).arg("--no-same-owner");
        assert!(unpack.status().unwrap().success());
        std::fs::write(root.join("passphrase"), format!("{PASSPHRASE}\n")).unwrap();
        // Node and cluster are those of the certificate in the directory.
        let info = serde_json::json!({
            "Name": "host one", "ServerVersion": "20.10.24", "DockerRootDir": root.join("docker"), "ServerErrors": [],
            "Swarm": {
                "NodeID": NODE, "NodeAddr": "10.0.0.7", "LocalNodeState": "active", "ControlAvailable": true,
                "Managers": 3, "Cluster": { "ID": CLUSTER },
            },
        });
        std::fs::write(root.join("info.json"), info.to_string()).unwrap();
        machine.set_managers(&["reachable", "reachable", "reachable"]);
        machine.script("docker", DOCKER);
        machine.script("stop", "");
        machine.script("start", "");
        machine
    }

    pub fn root(&self) -> &Path {
        self.folder.path()
    }

    pub fn target(&self) -> PathBuf {
        self.root().join("backups")
    }

    /// Sets whether each manager of the swarm can be reached; the first is this one.
    pub fn set_managers(&self, reachability: &[&str]) {
        let id = |index| if index == 0 { NODE.to_owned() } else { format!("node{index}") };
        let nodes = reachability
            .iter()
            .enumerate()
            .map(|(index, state)| serde_json::json!({ "ID": id(index), "ManagerStatus": { "Reachability": state } }));
        std::fs::write(self.root().join("nodes.json"), serde_json::Value::from_iter(nodes).to_string()).unwrap();
    }

    /// Creates a program that logs its name and runs `body`.
    pub fn script(&self, name: &str, body: &str) {
        let path = self.root().join("bin").join(name);
        let root = self.root().display();
        executable(&path, &format!("#!/bin/sh\nROOT='{root}'\necho {name} >> \"$ROOT/log\"\n{body}\n"));
    }

    /// `veritar` with the fake commands in PATH.
    pub fn program(&self) -> Command {
        let mut command = veritar();
        command.env("PATH", self.path());
        command
    }

    pub fn path(&self) -> String {
        search_path_with(&self.root().join("bin"))
    }

    pub fn command(&self, more: &[&str]) -> Command {
        let mut command = veritar();
        self.arguments(&mut command, more);
        command
    }

    pub fn arguments(&self, command: &mut Command, more: &[&str]) {
        command
            .args(["backup", "swarm", "--prefix", "swarm", "--stop-command", "stop", "--start-command", "start"])
            .args(["--stall-timeout", "3", "--threads", "2", "--to"])
            .arg(self.target())
            .arg("--passphrase-file")
            .arg(self.root().join("passphrase"))
            .args(more)
            .env("PATH", self.path());
    }

    pub fn backup(&self, more: &[&str]) -> Output {
        self.command(more).output().unwrap()
    }

    /// Removes a file that every Swarm backup needs.
    pub fn spoil(&self) {
        std::fs::remove_file(self.root().join("docker/swarm/certificates/swarm-root-ca.crt")).unwrap();
    }

    /// The fake commands that ran, in order, without queries.
    pub fn log(&self) -> Vec<String> {
        let log = std::fs::read_to_string(self.root().join("log")).unwrap_or_default();
        log.lines().filter(|line| *line != "docker").map(str::to_owned).collect()
    }

    /// Files in the target folder, without the lock.
    pub fn names(&self) -> Vec<String> {
        let entries = std::fs::read_dir(self.target()).unwrap();
        let mut names: Vec<String> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.retain(|name| !name.starts_with(".veritar"));
        names.sort();
        names
    }

    /// Checks that every published archive passes, and that every receipt has its archive.
    pub fn assert_archives_are_valid(&self) {
        let names = self.names();
        for name in names.iter().filter(|name| name.ends_with(".gpg")) {
            let verify = veritar()
                .arg("verify")
                .arg("--passphrase-file")
                .arg(self.root().join("passphrase"))
                .arg(self.target().join(name))
                .output()
                .unwrap();
            assert_eq!(verify.status.code(), Some(0), "{name}: {}", text(&verify));
        }
        for name in names.iter().filter_map(|name| name.strip_suffix(".manifest.json")) {
            assert!(names.iter().any(|other| other == name), "{name} has a receipt but does not exist: {names:?}");
        }
    }
}

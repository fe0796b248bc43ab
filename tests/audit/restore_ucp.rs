//! Restores UCP without its Swarm. A mock stands in for Docker and UCP, and follows the vendor's reference of `restore`
//! and `uninstall-ucp`.

use std::fs;
use std::path::Path;

use support::{executable, program};
use veritar_testkit::products::{self, ucp};

use super::restore::{paste, restore, steps, workplace};

/// The cluster of the backup.
const OWN: &str = "dq1o7bmxkq8xbb5o6e7e0e3tz";

/// The file `installed` has the ID of the installed UCP. `uninstall-ucp` fails without it, or if a node is `down`.
const DOCKER: &str = r#"#!/bin/bash
cd "$KEPT"; . ./node
case "$*" in
    info*'json .'*) echo '{"DockerRootDir":"/","ContainersRunning":3,"Swarm":{"LocalNodeState":"'$state'",
        "ControlAvailable":'$manager',"Cluster":{"ID":"'$swarm'"}}}' ;;
    info*Cluster*) echo "$swarm" ;;
    info*LocalNodeState*) echo "$state" ;;
    'container ls'*) test ! -e installed || cat installed ;;
    'service ls'*) echo ucp-exporter; test ! -e installed || echo ucp-manager-agent ;;
    *' uninstall-ucp '*) test ! -e down && test "${*: -1}" = "$(cat installed)" && rm installed ;;
    *' restore'*) test ! -e installed && cat > input && echo "$*" > arguments ;;
    'service inspect ucp-interlock'*) exit 1 ;;
    'node ls' | 'swarm join-token'*) ;;
    *) echo "$*" >> unexpected ;;
esac
"#;

struct Node(tempfile::TempDir);

impl Node {
    /// `swarm` is the ID that only a working manager knows.
    fn new(state: &str, swarm: &str, installed: Option<&str>) -> Self {
        let node = Self(workplace());
        executable(&node.path().join("bin/docker"), DOCKER);
        fs::write(node.path().join("ucp.tar"), products::pack(&ucp::mke())).unwrap();
        node.write("node", &format!("state={state} swarm={swarm} manager={}", !swarm.is_empty()));
        installed.into_iter().for_each(|id| node.write("installed", id));
        node
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn write(&self, name: &str, line: &str) {
        fs::write(self.path().join("kept").join(name), format!("{line}\n")).unwrap();
    }

    fn has(&self, name: &str) -> bool {
        self.path().join("kept").join(name).exists()
    }

    fn restore(&self, arguments: &[&str], answers: &str) -> (i32, String) {
        let (code, log) = restore(self.path(), arguments, answers);
        assert!(!log.contains("swarm leave") && !self.has("unexpected"), "{log}");
        (code.unwrap(), log)
    }

    /// Pastes the steps of an audit until one fails. Returns whether all have succeeded.
    fn follow_audit(&self) -> bool {
        let steps = steps(self.path(), &["--parts", "ucp"], &["ucp.tar"]);
        let mut commands = steps.iter().filter_map(|step| step["command"].as_str());
        commands.all(|command| paste(self.path(), command).status.success()) && !self.has("unexpected")
    }

    fn is_given_an_address(&self) -> bool {
        fs::read_to_string(self.path().join("kept/arguments")).unwrap().contains("--host-address")
    }
}

const UNATTENDED: [&str; 4] = ["ucp.tar", "--parts", "ucp", "--yes"];

fn can_run() -> bool {
    ["bash", "cat", "grep", "install", "rm", "sed"].iter().all(|name| program(name))
}

#[test]
fn ucp_is_restored_into_its_own_swarm() {
    if !can_run() {
        return;
    }
    for (swarm, installed) in [(OWN, Some(OWN)), (OWN, None), ("named-otherwise", Some(OWN))] {
        let node = Node::new("active", swarm, installed);
        let (code, log) = node.restore(&UNATTENDED, "");
        assert!(code == 0 && !node.is_given_an_address(), "{log}");
        assert!(fs::read(node.path().join("kept/input")).unwrap() == products::pack(&ucp::mke()));

        let node = Node::new("active", swarm, installed);
        assert!(node.follow_audit() && !node.is_given_an_address(), "{swarm} {installed:?}");
    }
    let node = Node::new("inactive", "", None);
    assert!(node.follow_audit() && node.is_given_an_address());
}

#[test]
fn a_failed_uninstallation_stops_the_restore_until_it_is_repeated() {
    if !can_run() {
        return;
    }
    let node = Node::new("active", OWN, Some(OWN));
    node.write("down", "");
    let (code, log) = node.restore(&UNATTENDED, "");
    assert!(code == 1 && node.has("installed") && log.contains("docker node rm"), "{log}");

    fs::remove_file(node.path().join("kept/down")).unwrap();
    let (code, log) = node.restore(&["--yes"], "");
    assert!(code == 0 && node.has("input"), "{log}");
}

#[test]
fn another_swarm_needs_a_confirmation_and_keeps_its_ucp() {
    if !can_run() {
        return;
    }
    for (installed, expected) in [(None, 0), (Some("other"), 1)] {
        let node = Node::new("active", "other", installed);
        let (code, log) = node.restore(&UNATTENDED, "");
        assert!(code == 1 && !node.has("input") && !node.path().join("work").exists(), "{log}");
        let (code, log) = node.restore(&UNATTENDED[..3], "y\ny\ny\n");
        assert_eq!((code, node.has("installed")), (expected, installed.is_some()), "{log}");
    }
}

#[test]
fn only_a_working_manager_restores_ucp() {
    if !can_run() {
        return;
    }
    for (state, advice) in [("active", "on a manager"), ("locked", "swarm unlock"), ("pending", "does not work")] {
        let node = Node::new(state, "", None);
        let (code, log) = node.restore(&UNATTENDED, "");
        assert!(code == 1 && log.contains(advice), "{log}");
        assert!(!node.follow_audit() && !node.has("input"), "{state}");
    }
}

impl Node {
    /// Returns a manager with UCP whose only backup was changed by `commands`.
    fn with_backup(commands: &str) -> Self {
        let node = Self::new("active", OWN, Some(OWN));
        super::restore::run(node.path(), commands);
        node
    }

    fn is_unchanged(&self) -> bool {
        self.has("installed") && !self.has("input") && !self.path().join("work").exists()
    }
}

#[test]
fn a_damaged_or_incomplete_archive_is_never_restored() {
    if !can_run() || !program("tar") {
        return;
    }
    for (change, rescue) in [
        ("truncate -s 30000 ucp.tar", " --salvage`"),
        (
            "mkdir u; tar -xpf ucp.tar -C u; rm u/ucp-controller-server-certs/key.pem; tar -cf ucp.tar -C u .",
            "`veritar extract ",
        ),
    ] {
        let node = Node::with_backup(change);
        for arguments in [&UNATTENDED[..], &UNATTENDED[..3]] {
            let (code, log) = node.restore(arguments, &"y\n".repeat(9));
            assert!(code == 1 && node.is_unchanged() && log.contains(rescue), "{log}");
        }
    }
}

#[test]
fn a_flawed_archive_needs_a_decision_of_its_own() {
    if !can_run() || !program("tar") || !program("openssl") {
        return;
    }
    let flawed = || {
        Node::with_backup(
            "mkdir u; tar -xpf ucp.tar -C u; tar -tf ucp.tar > names
         openssl ecparam -name prime256v1 -genkey -noout > u/ucp-controller-server-certs/key.pem
         tar -cf ucp.tar -C u --no-recursion -T names",
        )
    };
    let node = flawed();
    let (code, log) = node.restore(&UNATTENDED, "y\ny\n");
    assert!(code == 1 && node.is_unchanged() && log.contains("--severity certificate/key-mismatch=warning"), "{log}");
    let (code, log) = node.restore(&UNATTENDED[..3], "n\ny\ny\n");
    assert!(code == 3 && node.is_unchanged() && log.contains("with the flaws above?"), "{log}");
    let (code, log) = node.restore(&UNATTENDED[..3], &"y\n".repeat(9));
    assert!(code == 0 && node.has("input"), "{log}");

    let node = flawed();
    let (code, log) =
        node.restore(&[&UNATTENDED[..], &["--severity", "certificate/key-mismatch=warning"]].concat(), "");
    assert!(code == 0 && node.has("input"), "{log}");
}

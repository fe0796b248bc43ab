//! Changes the state files of a swarm, and compares the probe with an engine that starts from them.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use support::engine::{Engine, version};
use support::launch::tool;
use support::ports::port;
use support::raft::{UNLOCKED, swarm_files};
use support::{Need, program, recorded, skip};
use veritar_core::code::Severity;
use veritar_probe::ProbeSettings;

use super::run_probe;
use super::swarm_live::create_secrets;

const RECORD: &str = "swarm-state";

/// Whether an engine starts with the Swarm directory in `root` and finds its secret.
fn works(root: &Path) -> bool {
    let Some(engine) = Engine::start(root) else { return false };
    for _ in 0..50 {
        if engine.docker(&["secret", "ls", "--quiet"], "").is_some_and(|secrets| secrets.lines().count() == 1) {
            return true;
        }
        if engine
            .docker(&["info", "--format", "{{.Swarm.LocalNodeState}}"], "")
            .is_some_and(|state| state.contains("error"))
        {
            return false;
        }
        std::thread::sleep(Duration::from_millis(200));
    }
    false
}

/// What is changed, the file, and its new content. `node` and `managers` are the original files.
fn cases(node: &str, managers: &str) -> [(&'static str, &'static str, String); 10] {
    let parsed: serde_json::Value = serde_json::from_str(node).unwrap();
    let listening = parsed["ListenAddr"].as_str().unwrap();
    [
        ("nothing", "docker-state.json", node.to_owned()),
        ("no local address", "docker-state.json", node.replace("\"LocalAddr\":\"127.0.0.1\"", "\"LocalAddr\":\"\"")),
        ("no listening address", "docker-state.json", node.replace("ListenAddr", "Listen")),
        ("a listening address without port", "docker-state.json", node.replacen(listening, "127.0.0.1", 1)),
        ("an empty object for the node", "docker-state.json", "{}".to_owned()),
        ("the managers in place of the node", "docker-state.json", managers.to_owned()),
        ("null for the managers", "state.json", "null".to_owned()),
        ("an empty object for the managers", "state.json", "{}".to_owned()),
        ("the node in place of the managers", "state.json", node.to_owned()),
        ("a number for an address", "state.json", managers.replace("\"addr\":\"", "\"addr\":5,\"x\":\"")),
    ]
}

#[test]
fn probe_agrees_with_the_recorded_engine() {
    let answers = recorded::answers(RECORD);
    let files = swarm_files(UNLOCKED);
    let read = |name: &str| std::str::from_utf8(&files[name]).unwrap();
    for (what, name, content) in cases(read("docker-state.json"), read("state.json")) {
        let result = run_probe("swarm-state", name, content.as_bytes(), &ProbeSettings::new(), None);
        let has_error = result.faults().iter().any(|fault| fault.severity != Some(Severity::Warning));
        assert_eq!(answers[what], if has_error { "fails" } else { "starts" }, "{what}: {content}");
    }
}

#[test]
#[ignore = "nightly: starts an engine for each case"]
fn recorded_answers_are_those_of_the_engine() {
    if !program("dockerd") || !program("docker") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().join("first");
    let Some(engine) = Engine::start(&root) else {
        skip(Need::DockerEngine);
        return;
    };
    let address = format!("127.0.0.1:{}", port());
    engine.docker_retry(&["swarm", "init", "--advertise-addr", &address, "--listen-addr", &address], "");
    create_secrets(&engine, 0, 1);
    engine.stop();
    let read = |name: &str| std::fs::read_to_string(root.join("data/swarm").join(name)).unwrap();
    let mut answers = BTreeMap::new();
    for (what, name, content) in cases(&read("docker-state.json"), &read("state.json")) {
        let copy = folder.path().join(what.replace(' ', "-"));
        std::fs::create_dir_all(copy.join("data")).unwrap();
        let mut cp = tool("cp");
        cp.args(["-a", "--sparse=always"]).arg(root.join("data/swarm")).arg(copy.join("data/swarm"));
        assert!(cp.status().unwrap().success());
        std::fs::write(copy.join("data/swarm").join(name), content).unwrap();
        answers.insert(what.to_owned(), if works(&copy) { "starts" } else { "fails" }.to_owned());
    }
    recorded::compare(RECORD, &version(), &answers);
}

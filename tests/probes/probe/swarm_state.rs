//! Probe `swarm-state`: the files of a real node, and damaged ones.

use veritar_core::code::Severity;
use veritar_probe::{ProbeResult, ProbeSettings};

use super::{codes, fact, run_probe};

const NODE: &str = r#"{"LocalAddr":"10.0.0.1","RemoteAddr":"","ListenAddr":"0.0.0.0:2377","AdvertiseAddr":"10.0.0.1:2377",
    "DataPathAddr":"","DefaultAddressPool":null,"SubnetSize":24,"DataPathPort":4789,"JoinInProgress":false}"#;
const MANAGERS: &str = r#"[{"node_id":"a","addr":"10.0.0.1:2377"},{"node_id":"b","addr":"10.0.0.2:2377"}]"#;

fn read_as(path: &str, content: &str) -> ProbeResult {
    run_probe("swarm-state", path, content.as_bytes(), &ProbeSettings::new(), None)
}

fn read(content: &str) -> ProbeResult {
    read_as("swarm/docker-state.json", content)
}

#[test]
fn facts_are_addresses_and_managers() {
    let node = read(NODE);
    assert_eq!(codes(&node), [""; 0]);
    assert_eq!(fact(&node, "advertise-address"), ["10.0.0.1:2377"]);
    assert_eq!(fact(&node, "listen-address"), ["0.0.0.0:2377"]);
    assert_eq!(fact(&node, "remote-address"), [""; 0]);
    let managers = read_as("swarm/state.json", MANAGERS);
    assert_eq!(codes(&managers), [""; 0]);
    assert_eq!((fact(&managers, "managers"), fact(&managers, "manager")), (vec!["2"], vec!["a", "b"]));
}

#[test]
fn invalid_files_are_reported() {
    for bad in ["", "{", "null", "7", "[1,", &NODE[..NODE.len() - 1], &NODE.replace("\"0.0.0.0:2377\"", "7")] {
        let result = read(bad);
        assert_eq!(codes(&result), ["swarm/state-damaged"], "{bad}");
        assert_eq!(result.faults()[0].severity, None);
    }
    let other = read(&NODE.replace("AdvertiseAddr", "Advertise"));
    assert_eq!(other.faults()[0].severity, Some(Severity::Warning));
    assert_eq!(codes(&read(&NODE.replace("false", "true"))), ["swarm/join-in-progress"]);
}

/// What dockerd 20.10.24 does with each content: whether its swarm works, with all secrets.
#[test]
fn contents_that_keep_the_engine_from_starting_fail() {
    let node = |from: &str, to: &str| {
        let changed = NODE.replace(from, to);
        assert_ne!(changed, NODE, "{from}");
        changed
    };
    let nodes = [
        (NODE.to_owned(), true),
        (node("\"LocalAddr\":\"10.0.0.1\"", "\"LocalAddr\":\"\""), true),
        (node("ListenAddr", "listenaddr"), true),
        (node("0.0.0.0:2377", "[::]:2377"), true),
        (node("\"ListenAddr\":\"0.0.0.0:2377\",", ""), true),
        (r#"{"ListenAddr":"0.0.0.0:2377"}"#.to_owned(), true),
        ("{}".to_owned(), false),
        ("null".to_owned(), false),
        (MANAGERS.to_owned(), false),
        (node("0.0.0.0:2377", "0.0.0.0"), false),
        (node("0.0.0.0:2377", "::1"), false),
        (node("\"10.0.0.1\"", "5"), false),
        (node("24", "\"24\""), false),
        (format!("{NODE}x"), false),
    ];
    let managers =
        [MANAGERS, "[]", "null", "[null]", "[{}]", r#"[{"node_id":"a"}]"#].map(|text| (text.to_owned(), true));
    let damaged = ["{}", "", NODE, "[5]", r#""x""#, r#"[{"node_id":5,"addr":"10.0.0.1:2377"}]"#];
    let damaged = damaged.map(|text| (text.to_owned(), false));
    let files = nodes.iter().map(|case| ("swarm/docker-state.json", case));
    let files = files.chain(managers.iter().chain(&damaged).map(|case| ("swarm/state.json", case)));
    for (path, (content, works)) in files {
        let result = read_as(path, content);
        let has_error = result.faults().iter().any(|fault| fault.severity != Some(Severity::Warning));
        assert_eq!(!has_error, *works, "{path}: {content}: {:?}", codes(&result));
    }
}

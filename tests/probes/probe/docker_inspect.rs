//! The probe `docker-inspect`.

use veritar_probe::{ProbeResult, ProbeSettings};

use super::{codes, run_probe};

fn inspect(path: &str, content: &str) -> ProbeResult {
    run_probe("docker-inspect", path, content.as_bytes(), &ProbeSettings::new(), None)
}

fn facts(result: &ProbeResult) -> Vec<(&str, &str)> {
    result.facts().iter().map(|(name, value)| (&**name, &**value)).collect()
}

/// Names and order as in Docker's API.
const KV: &str = r#"{
    "Id": "3f1c", "Created": "2023-01-01T00:00:00Z", "Path": "/bin/etcd",
    "Args": ["--data-dir", "/data", "--advertise-client-urls", "https://10.0.0.11:12379", "--name=orca-kv-10.0.0.11"],
    "State": {"Status": "running"}, "Name": "/ucp-kv", "HostConfig": {},
    "Config": {
        "Env": ["PATH=/bin", "SECRET=hunter2", "ETCD_ADVERTISE_CLIENT_URLS=https://10.9.9.9:1"],
        "Cmd": null, "Image": "docker/ucp-etcd:3.2.3",
        "Labels": {"com.docker.ucp.InstanceID": "qxz0", "com.docker.ucp.version": "3.2.3", "other": "x"}
    }
}"#;

#[test]
fn reports_version_cluster_image_and_address() {
    let expected = [
        ("container", "ucp-kv"),
        ("advertise-address", "10.0.0.11"),
        ("image", "docker/ucp-etcd:3.2.3"),
        ("instance", "qxz0"),
        ("version", "3.2.3"),
    ];
    for text in [KV.to_owned(), format!(" [{KV}]\n")] {
        let result = inspect("ucp-kv.json", &text);
        assert_eq!(codes(&result), [""; 0]);
        let mut facts = facts(&result);
        facts[2..].sort_unstable();
        assert_eq!(facts, expected);
        assert!(!format!("{result:?}").contains("hunter2"));
    }
    for (field, expected) in [
        (r#""Config": {"Env": ["ETCD_ADVERTISE_CLIENT_URLS=https://[fd00::1]:1"]}"#, Some("fd00::1")),
        (r#""Config": {"Cmd": ["--advertise-address=node-1.example"]}"#, Some("node-1.example")),
        (r#""Config": {"Cmd": ["--advertise-address"]}"#, None),
        (r#""Config": {"Cmd": ["--advertise-address-not", "x"]}"#, None),
        (r#""Config": null"#, None),
    ] {
        let result = inspect("a.json", &format!("{{\"Name\": \"/a\", {field}}}"));
        assert_eq!(codes(&result), [""; 0], "{field}");
        let address = facts(&result).into_iter().find(|(name, _)| *name == "advertise-address").map(|fact| fact.1);
        assert_eq!(address, expected, "{field}");
    }
}

#[test]
fn container_must_match_the_file_name() {
    let agent = "ucp-manager-agent.k9z0w4jmgxcqbr8m2pz3h7dta.x1y2z3a4b5c6d7e8f9g0h1i2j";
    let text = format!("{{\"Id\": \"1\", \"Name\": \"/{agent}\"}}");
    assert_eq!(codes(&inspect(&format!("{agent}.json"), &text)), [""; 0]);
    assert_eq!(codes(&inspect(&format!("folder/{agent}.json"), &text)), [""; 0]);
    let result = inspect("folder/ucp-proxy.json", KV);
    assert_eq!(codes(&result), ["inspect/wrong-container"]);
    assert_eq!(result.faults()[0].message, "describes container ucp-kv, but the file is named after ucp-proxy");
    // Without a name on either side there is nothing to compare.
    assert_eq!(codes(&inspect("ucp-proxy", KV)), [""; 0]);
    assert_eq!(codes(&inspect("ucp-proxy.json", r#"{"Id": "1", "Config": {"Image": "x"}}"#)), [""; 0]);
}

#[test]
fn other_documents_are_malformed() {
    for text in [
        "",
        "{",
        "[]",
        "{}",
        "null",
        "\"x\"",
        "[1]",
        "[{}]",
        "Error: No such object: ucp-kv\n",
        &KV[..KV.len() / 2],
        &format!("[{KV},{KV}]"),
        &format!("{KV}{KV}"),
        r#"{"message": "No such container: ucp-kv"}"#,
        r#"{"Name": 7, "Id": ""}"#,
    ] {
        let result = inspect("ucp-kv.json", text);
        assert_eq!(codes(&result), ["inspect/malformed"], "{text}");
        assert_eq!(facts(&result), [], "{text}");
    }
    assert_eq!(codes(&inspect("a.json", r#"{"Name": "/a", "Name": "/a"}"#)), ["json/duplicate-key"]);
}

//! The keys of a snapshot are those that etcdctl gets.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;
use support::etcd::Server;
use support::random::Random;
use support::shell::Shell;
use support::{programs, scratch};

/// Returns the key that an extracted file stands for, by the table in the manual.
fn key_of(path: &str) -> Vec<u8> {
    let path = path.strip_prefix("etcd").unwrap().trim_end_matches("/%value");
    let decode = |component: &str| {
        let mut parts = component.split('%');
        let mut bytes = parts.next().unwrap().as_bytes().to_vec();
        for part in parts.filter(|part| !part.is_empty()) {
            bytes.push(u8::from_str_radix(&part[..2], 16).unwrap());
            bytes.extend(part[2..].bytes());
        }
        bytes
    };
    Vec::from_iter(path.strip_prefix("/~/").unwrap_or(path).split('/').map(decode)).join(&b'/')
}

#[test]
fn after_random_changes_and_compactions() {
    if !programs(&["etcd", "etcdctl"]) {
        return;
    }
    let (folder, shell, mut random) = (scratch(), Shell::new(""), Random::new(165));
    let server = Server::start(folder.path());
    let long = "n".repeat(230);
    let names = ["a", "b", "pods", "", "..", "x.tar!y", "~", "%value", "gr\u{fc}n", &long];

    for round in 0..4 {
        for _ in 0..25 {
            let components: Vec<&str> = (0..=random.below(4)).map(|_| names[random.below(names.len())]).collect();
            let key = ["/", "/", "k"][random.below(3)].to_owned() + &components.join("/");
            let size = [1, 40, 3000, 70_000][random.below(4)];
            match random.below(8) {
                0 => server.run(&["del", "--prefix", &format!("/{}/", components[0])], b""),
                1 => server.run(&["put", &key, ""], b""),
                _ => server.run(&["put", &key], &random.bytes(size)),
            };
        }
        let listed: Value = serde_json::from_str(&server.run(&["get", "", "--from-key", "-w", "json"], b"")).unwrap();
        if round > 0 {
            server.run(&["compact", "--physical", &listed["header"]["revision"].to_string()], b"");
        }
        if round == 2 {
            server.run(&["defrag"], b"");
        }

        let decoded = |text: &Value| BASE64_STANDARD.decode(text.as_str().unwrap_or_default()).unwrap();
        let pairs = listed["kvs"].as_array().unwrap().iter();
        let expected: BTreeMap<_, _> = pairs.map(|pair| (decoded(&pair["key"]), decoded(&pair["value"]))).collect();
        shell.write("snapshot.db", &server.snapshot("snapshot.db"));
        let files = super::extracted(&shell, "- < snapshot.db");
        let found: BTreeMap<_, _> = files.into_iter().map(|(path, value)| (key_of(&path), value)).collect();
        assert_eq!(Vec::from_iter(found.keys()), Vec::from_iter(expected.keys()), "round {round}");
        assert!(found == expected, "the values differ in round {round}");
        assert_eq!(shell.ok("veritar list --objects snapshot.db").lines().count(), expected.len());
    }
}

//! Probe `swarm-key`: key files of Docker, with and without autolock, and damaged ones.

use support::raft::{AUTOLOCK, UNLOCK_KEY, UNLOCKED, swarm_files};
use veritar_core::Secret;
use veritar_core::code::Severity;
use veritar_probe::{ProbeResult, ProbeSettings, UnlockKey};
use veritar_testkit::raft::{clear, key_file, number, sealed};

use super::{codes, fact, run_probe};

const PLAIN_LABEL: &str = "PRIVATE KEY";
const ENCRYPTED_LABEL: &str = "ENCRYPTED PRIVATE KEY";

fn read(content: &[u8]) -> ProbeResult {
    run_probe("swarm-key", "swarm/certificates/swarm-node.key", content, &ProbeSettings::new(), None)
}

#[test]
fn key_files_of_docker_are_valid() {
    let unlocked = read(&swarm_files(UNLOCKED)["certificates/swarm-node.key"]);
    assert_eq!(codes(&unlocked), ["swarm/key-in-clear"]);
    assert_eq!(unlocked.faults()[0].code.severity, Severity::Info);
    assert_eq!(
        (fact(&unlocked, "locked"), fact(&unlocked, "cipher"), fact(&unlocked, "kek-version")),
        (vec!["no"], vec!["none"], vec!["0"])
    );
    let locked = read(&swarm_files(AUTOLOCK)["certificates/swarm-node.key"]);
    assert_eq!(codes(&locked), ["swarm/autolocked"]);
    assert_eq!(locked.faults()[0].code.severity, Severity::Warning);
    assert_eq!(
        (fact(&locked, "locked"), fact(&locked, "cipher"), fact(&locked, "kek-version")),
        (vec!["yes"], vec!["secretbox"], vec!["15"])
    );
    // The key itself is never printed.
    let printed = format!("{unlocked:?}");
    assert!(printed.contains("MaybeEncrypted(none, ..)") && !printed.contains("3, 222, 38"), "{printed}");
}

#[test]
fn invalid_key_files_are_reported() {
    let damaged = ["swarm/key-damaged"];
    let good = key_file(PLAIN_LABEL, &[("raft-dek", clear(&[7; 32]))]);
    assert_eq!(codes(&read(good.as_bytes())), ["swarm/key-in-clear"]);
    for (from, to) in [
        ("-----BEGIN", "-----BEGUN"),
        ("-----END PRIVATE KEY-----\n", ""),
        ("-----END PRIVATE", "-----END PUBLIC"),
        ("PRIVATE KEY", "CERTIFICATE"),
        ("raft-dek: ", "raft-dek: !"),
        ("kek-version: 3", "kek-version: three"),
        ("BwcHBwcH\n", "BwcH*wcH\n"),
        ("raft-dek: ", "raft-dek-pending: "),
    ] {
        assert!(good.contains(from), "{from}");
        assert_eq!(codes(&read(good.replace(from, to).as_bytes())), damaged, "{from} as {to}");
    }
    for record in [clear(&[7; 31]), number(1, 1), b"\xFF\xFF".to_vec(), [number(1, 1), clear(b"short")].concat()] {
        assert_eq!(codes(&read(key_file(PLAIN_LABEL, &[("raft-dek", record)]).as_bytes())), damaged);
    }
    // Docker encrypts the private key and the key of the log with the same unlock key, or neither.
    assert_eq!(codes(&read(key_file(ENCRYPTED_LABEL, &[("raft-dek", clear(&[7; 32]))]).as_bytes())), damaged);
    let encrypted = |key: &[u8]| sealed(&[1; 32], 1, key);
    let rotating =
        key_file(ENCRYPTED_LABEL, &[("raft-dek", encrypted(&[7; 32])), ("raft-dek-pending", encrypted(&[8; 32]))]);
    let result = read(rotating.as_bytes());
    assert_eq!((codes(&result), fact(&result, "rotation")), (vec!["swarm/autolocked"], vec!["pending"]));
    // The key file of a worker has no key of the log.
    assert_eq!(codes(&read(key_file(PLAIN_LABEL, &[]).as_bytes())), [""; 0]);
}

#[test]
fn unlock_keys_are_parsed_as_docker_prints_them() {
    let parse = |text: &str| UnlockKey::parse(&Secret::new(text.as_bytes().to_vec())).is_some();
    assert!(parse(UNLOCK_KEY) && parse(&format!(" {UNLOCK_KEY}\n")));
    for bad in [
        &UNLOCK_KEY[1..],
        &UNLOCK_KEY[..UNLOCK_KEY.len() - 1],
        &UNLOCK_KEY.replace("SWMKEY-1", "SWMKEY-2"),
        "",
        &format!("{UNLOCK_KEY}="),
    ] {
        assert!(!parse(bad), "{bad}");
    }
    let key = UnlockKey::parse(&Secret::new(UNLOCK_KEY.as_bytes().to_vec())).unwrap();
    assert_eq!(format!("{key:?}"), "UnlockKey(..)");
}

//! Probe `raft-snapshot`: snapshots built by etcd's definition, and every kind of damage.

use veritar_probe::{ProbeResult, ProbeSettings};
use veritar_testkit::raft::{clear, sealed, snapshot};

use super::{codes, fact, run_probe};

const PATH: &str = "swarm/raft/snap-v3-encrypted/0000000000000002-0000000000000010.snap";

pub fn read(path: &str, content: &[u8]) -> ProbeResult {
    run_probe("raft-snapshot", path, content, &ProbeSettings::new(), None)
}

fn good() -> Vec<u8> {
    snapshot(2, 16, &sealed(&[9; 32], 1, b"all there is"))
}

#[test]
fn file_name_must_match_the_content() {
    let result = read(PATH, &good());
    assert_eq!(codes(&result), [""; 0]);
    assert_eq!(
        (fact(&result, "index"), fact(&result, "term"), fact(&result, "managers")),
        (vec!["16"], vec!["2"], vec!["1"])
    );
    for name in ["0000000000000002-0000000000000011.snap", "0000000000000010-0000000000000002.snap", "2-10.snap"] {
        assert_eq!(codes(&read(name, &good())), ["raft/wrong-name"], "{name}");
    }
    assert_eq!(codes(&read(&format!("{PATH}.broken"), b"anything")), ["raft/snapshot-broken"]);
}

#[test]
fn every_flipped_bit_and_truncation_is_found() {
    let good = good();
    for bit in 0..good.len() * 8 {
        let mut bad = good.clone();
        bad[bit / 8] ^= 1 << (bit % 8);
        assert_eq!(codes(&read(PATH, &bad)), ["raft/snapshot-damaged"], "bit {bit}");
    }
    for length in 0..good.len() {
        assert_eq!(codes(&read(PATH, &good[..length])), ["raft/snapshot-damaged"], "truncated to {length} bytes");
    }
    assert_eq!(codes(&read(PATH, &[&good[..], b"\0"].concat())), ["raft/snapshot-damaged"]);
    // With a valid checksum, but invalid content.
    assert_eq!(codes(&read(PATH, &snapshot(2, 0, &clear(b"")))), ["raft/snapshot-damaged"]);
    let plain = PATH.replace("-v3-encrypted", "");
    assert_eq!(codes(&read(&plain, &snapshot(2, 16, b"in clear"))), [""; 0]);
}

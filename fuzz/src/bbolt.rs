//! bbolt databases: arbitrary bytes, also with valid meta pages.

use veritar_core::Limits;
use veritar_probe::{ProbeInput, ProbeResult, ProbeSettings, find_probe};

use crate::pieces::Random;
use crate::seeds::{self, Seeds};

/// Probes the input as a database and as an etcd snapshot. The results must not depend on the sizes of the pieces. A
/// valid database must remain valid with trailing data.
pub(crate) fn probe_bbolt(data: &[u8]) {
    let content = content(data);
    let mut random = Random::from(&content);
    for name in ["bbolt", "etcd-snapshot"] {
        let whole = run_probe(name, &content, || usize::MAX);
        for result in [run_probe(name, &content, || 1), run_probe(name, &content, || 1 + random.below(700))] {
            assert_eq!(result.faults(), whole.faults(), "{name}");
            assert_eq!(result.facts(), whole.facts(), "{name}");
            assert_eq!(result.expected_digest, whole.expected_digest, "{name}");
        }
        for fault in whole.faults() {
            assert!(!fault.message.contains(char::is_control), "{}", fault.message);
            assert!(fault.offset.is_none_or(|offset| offset <= content.len() as u64), "{fault:?}");
        }
        assert_eq!(whole.expected_digest.is_some(), name == "etcd-snapshot" && content.len() % 512 == 32);
    }
    let whole = run_probe("bbolt", &content, || usize::MAX);
    if whole.faults().is_empty() {
        assert!(whole.facts().iter().any(|(name, _)| name == "keys"));
        let grown = run_probe("bbolt", &[&content, &[0xA5; 1500][..]].concat(), || usize::MAX);
        assert_eq!((grown.faults(), grown.facts()), (whole.faults(), whole.facts()));
    }
}

pub(crate) fn seeds() -> Seeds {
    let databases = [veritar_testkit::bbolt::sample(), seeds::file("tests/data/parts/etcd.backup.db")];
    seeds::with_endings(&databases, &[[0], [1], [2]])
}

fn run_probe(name: &str, content: &[u8], mut size: impl FnMut() -> usize) -> ProbeResult {
    let (settings, mut limits) = (ProbeSettings::default(), Limits::default());
    limits.bbolt_overlaps = 4;
    let input = ProbeInput {
        path: b"db",
        size: content.len() as u64,
        settings: &settings,
        limits: &limits,
        restore_time: None,
    };
    let mut probe = (find_probe(name).expect("the probe exists").start)(&input);
    let mut rest = content;
    while !rest.is_empty() {
        let (piece, after) = rest.split_at(size().min(rest.len()));
        probe.update(piece);
        rest = after;
    }
    probe.finish()
}

/// Depending on the last byte: the input, the input with valid meta pages, or the same with pages of 512 bytes.
pub(crate) fn content(data: &[u8]) -> Vec<u8> {
    let Some((mode, data)) = data.split_last() else { return Vec::new() };
    let mut content = data.to_vec();
    let page_size = match mode % 3 {
        0 => return content,
        1 => data.get(24..28).map_or(0, |size| u32::from_le_bytes(size.try_into().expect("four bytes"))),
        _ => 512,
    };
    for at in [0, page_size as usize] {
        let Some(meta) = content.get_mut(at..).and_then(|rest| rest.get_mut(16..80)) else { continue };
        meta[..4].copy_from_slice(&0xED0C_DAED_u32.to_le_bytes());
        meta[4..8].copy_from_slice(&2_u32.to_le_bytes());
        meta[8..12].copy_from_slice(&page_size.to_le_bytes());
        let hash = meta[..56]
            .iter()
            .fold(0xCBF2_9CE4_8422_2325_u64, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01B3));
        meta[56..].copy_from_slice(&hash.to_le_bytes());
    }
    content
}

//! The `archive` probe, which reads inner archives.

use veritar_probe::{Probe, ProbeInput, ProbeResult, ProbeSettings, find_probe};

use crate::limits;

/// Probes the input in pieces of several sizes, which must give the same result. Then drops a probe before the end of
/// its input, which must not block.
pub fn probe_nested(data: &[u8]) {
    let settings = ProbeSettings::from([
        ("entries".to_owned(), vec!["3".to_owned()]),
        ("required".to_owned(), vec!["a".to_owned(), "./b/c".to_owned()]),
    ]);
    let whole = run_probe(start(data, &settings), data, data.len().max(1));
    for size in [1, 7, 511, 4096] {
        let result = run_probe(start(data, &settings), data, size);
        assert_eq!(whole.faults(), result.faults(), "in pieces of {size}");
        assert_eq!(whole.facts(), result.facts(), "in pieces of {size}");
    }
    let mut probe = start(data, &settings);
    probe.update(&data[..data.len() / 2]);
}

fn start(data: &[u8], settings: &ProbeSettings) -> Box<dyn Probe> {
    let limits = limits();
    let kind = find_probe("archive").expect("the probe exists");
    (kind.start)(&ProbeInput {
        path: b"inside.tar.gz",
        size: data.len() as u64,
        settings,
        limits: &limits,
        restore_time: None,
    })
}

fn run_probe(mut probe: Box<dyn Probe>, data: &[u8], size: usize) -> ProbeResult {
    data.chunks(size).for_each(|piece| probe.update(piece));
    probe.finish()
}

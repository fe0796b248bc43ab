//! The `archive` probe, which reads inner archives.

use veritar_probe::{Probe, ProbeInput, ProbeResult, ProbeSettings, find_probe};

use crate::limits;
use crate::pieces::slices;

/// Probes the input in pieces of several sizes, which must give the same result. Then drops a probe before the end of
/// its input, which must not block.
pub(crate) fn probe_nested(data: &[u8]) {
    let settings = ProbeSettings::from([
        ("entries".to_owned(), vec!["3".to_owned()]),
        ("required".to_owned(), vec!["a".to_owned(), "./b/c".to_owned()]),
    ]);
    let whole = run_probe(start(data, &settings), data.chunks(data.len().max(1)).collect());
    for pieces in slices(data) {
        let result = run_probe(start(data, &settings), pieces);
        assert_eq!(whole.faults(), result.faults());
        assert_eq!(whole.facts(), result.facts());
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

fn run_probe(mut probe: Box<dyn Probe>, pieces: Vec<&[u8]>) -> ProbeResult {
    for piece in pieces {
        probe.update(piece);
    }
    probe.finish()
}

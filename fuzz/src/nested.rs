//! The `archive` probe, which reads inner archives.

use veritar_core::KnownSecrets;
use veritar_probe::{ProbeResult, ProbeSettings, ProbeSpec, find_probe};
use veritar_verify::{MemberProbes, ReadOptions};

use crate::limits;
use crate::pieces::slices;

/// Probes the input in pieces of several sizes, which must give the same result. Then drops a probe before the end of
/// its input, which must not block.
pub(crate) fn probe_nested(data: &[u8]) {
    let settings = ProbeSettings::from([
        ("entries".to_owned(), vec!["3".to_owned()]),
        ("required".to_owned(), vec!["a".to_owned(), "./b/c".to_owned()]),
    ]);
    let run = |pieces: Vec<&[u8]>| run_probe(data.len(), &settings, pieces);
    let whole = run(data.chunks(data.len().max(1)).collect()).expect("the content is complete");
    for pieces in slices(data) {
        let result = run(pieces).expect("the content is complete");
        assert_eq!(whole.faults(), result.faults());
        assert_eq!(whole.facts(), result.facts());
    }
    run(vec![&data[..data.len() / 2]]);
}

/// Returns a result if the pieces have `size` bytes.
fn run_probe(size: usize, settings: &ProbeSettings, pieces: Vec<&[u8]>) -> Option<ProbeResult> {
    let (mut options, mut secrets) = (ReadOptions::default(), KnownSecrets::default());
    options.limits = limits();
    let kind = find_probe("archive").expect("the probe exists");
    let spec = ProbeSpec { kind, settings: settings.clone(), max_severity: None };
    let mut probes = MemberProbes::new(&options, &mut secrets);
    probes.begin(b"inside.tar.gz", size as u64, &[spec.into()]);
    for piece in &pieces {
        probes.data(piece);
    }
    probes.end(pieces.iter().map(|piece| piece.len()).sum::<usize>() == size).pop()
}

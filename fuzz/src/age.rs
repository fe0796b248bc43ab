//! age: arbitrary headers, armor and chunks.

use bytes::Bytes;
use veritar_core::{Depth, KnownSecrets, Secret};
use veritar_envelope::{Integrity, LayerReport, OpenedLayer, open_age};
use veritar_io::Source;

use crate::gzip::drain;
use crate::limits;
use crate::pieces::{pieces, whole};
use crate::seeds::{self, Seeds};

/// The identity that opens the seeds.
const IDENTITY: &[u8] = include_bytes!("../../tests/data/parts/age/identity");

/// Decrypts a file in pieces of any size. Output and report must always be the same. A file is either verified, or has
/// a finding that says why not.
pub(crate) fn age(data: &[u8]) {
    let bytes = Bytes::copy_from_slice(data);
    let (output, reports) = read(whole(&bytes));
    for (name, source) in pieces(&bytes) {
        let (again, other) = read(source);
        assert_eq!(reports, other, "{name}");
        assert!(output == again, "{name}: {} and {} bytes differ", output.len(), again.len());
    }

    let [report] = reports.as_slice() else { panic!("{} reports", reports.len()) };
    assert_eq!((report.input_bytes, report.output_bytes), (data.len() as u64, output.len() as u64));
    assert_eq!(report.integrity == Integrity::Verified, report.findings.is_empty(), "{:?}", report.findings);
}

pub(crate) fn seeds() -> Seeds {
    seeds::files("tests/data/parts/age", &[".age"])
}

fn read(source: Box<dyn Source>) -> (Vec<u8>, Vec<LayerReport>) {
    let mut secrets = KnownSecrets::default();
    secrets.secret_keys.push(Secret::new(IDENTITY.to_vec()));
    secrets.passphrases.push(Secret::new(b"passphrase".to_vec()));
    match open_age(Box::new(source), Depth::default(), &limits(), &mut secrets).expect("memory can be read") {
        OpenedLayer::Readable(layer) => drain(layer),
        OpenedLayer::Unreadable(reports) => (Vec::new(), reports),
    }
}

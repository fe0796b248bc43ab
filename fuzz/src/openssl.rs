//! The output of `openssl enc`, binary and in base64.

use bytes::Bytes;
use veritar_core::{Budget, Depth, KnownSecrets, Secret};
use veritar_envelope::{Format, Integrity, LayerOptions, LayerReport, OpenedLayer, open_layer};
use veritar_io::Source;

use crate::gzip::drain;
use crate::limits;
use crate::pieces::{pieces, whole};
use crate::seeds::{self, Seeds};

/// Decrypts a file in pieces of any size. Output and report must always be the same, and no file is verified.
pub(crate) fn openssl(data: &[u8]) {
    let bytes = Bytes::copy_from_slice(data);
    let (output, reports) = read(whole(&bytes));
    for (name, source) in pieces(&bytes) {
        let (again, other) = read(source);
        assert_eq!(reports, other, "{name}");
        assert!(output == again, "{name}: {} and {} bytes differ", output.len(), again.len());
    }

    let [report] = reports.as_slice() else { panic!("{} reports", reports.len()) };
    assert_eq!((report.input_bytes, report.output_bytes), (data.len() as u64, output.len() as u64));
    assert_eq!(report.integrity == Integrity::Absent, report.findings.is_empty(), "{:?}", report.findings);
    assert_ne!(report.integrity, Integrity::Verified);
}

pub(crate) fn seeds() -> Seeds {
    seeds::own("openssl")
}

fn read(source: Box<dyn Source>) -> (Vec<u8>, Vec<LayerReport>) {
    // A budget that is used up leaves only the fast key derivations.
    let budget = Budget::new(&limits()).open_inner().expect("the budget is new");
    budget.add_failed_derivations(u32::MAX.into());
    let options = LayerOptions {
        openssl_enc: "-aes-128-ctr".parse().ok(),
        ..LayerOptions::within(&limits().with_budget(budget))
    };

    let mut secrets = KnownSecrets { passphrases: vec![Secret::new(b"example".to_vec())], ..KnownSecrets::default() };
    let opened = open_layer(Format::OpenSsl, Box::new(source), Depth::default(), &options, &mut secrets);
    match opened.expect("memory can be read") {
        OpenedLayer::Readable(layer) => drain(layer),
        OpenedLayer::Unreadable(reports) => (Vec::new(), reports),
    }
}

//! gzip: arbitrary and valid streams, compared with flate2.

use std::io::{Read as _, Write as _};

use bytes::Bytes;
use veritar_core::{Depth, code};
use veritar_envelope::{Integrity, Layer, LayerReport, open_gzip};
use veritar_io::Source;

use crate::limits;
use crate::pieces::{Random, pieces, whole};
use crate::seeds::{self, Seeds};

/// Decodes gzip in pieces of any size. Output and report must always be the same. If the stream is valid, flate2 must
/// return the same output.
pub(crate) fn gzip(data: &[u8]) {
    let (bytes, content) = stream(data);
    let bytes = Bytes::from(bytes);
    let (output, reports) = read(whole(&bytes));
    for (name, source) in pieces(&bytes) {
        let (again, other) = read(source);
        assert_eq!(reports, other, "{name}");
        assert!(output == again, "{name}: {} and {} bytes differ", output.len(), again.len());
    }
    let [report] = reports.as_slice() else { panic!("{} reports of one layer", reports.len()) };
    assert!(report.input_bytes <= bytes.len() as u64);
    assert_eq!(report.output_bytes, output.len() as u64);
    if let Some(content) = content {
        assert_eq!(report.integrity, Integrity::Verified, "{:?}", report.findings);
        assert!(output == content, "the output differs from the compressed content");
    }
    let is_clean = report.findings.iter().all(|finding| finding.code == &code::GZIP_MEMBERS);
    if report.integrity == Integrity::Verified && is_clean {
        let mut expected = Vec::new();
        flate2::bufread::MultiGzDecoder::new(&bytes[..]).read_to_end(&mut expected).expect("flate2 reads it");
        assert!(output == expected, "{} bytes, but {} with flate2", output.len(), expected.len());
    }
}

pub(crate) fn seeds() -> Seeds {
    let text = b"salt and pepper\n".repeat(20);
    let deflated = veritar_testkit::gzip(&text).split_off(10);
    let to_wrap = seeds::with_endings(&[deflated], &[[2]]);
    let to_compress = seeds::with_endings(&[text], &[[3], [0xC7]]);
    [seeds::corpus(&[".gz", ".tgz"]), to_wrap, to_compress].concat()
}

fn read(source: Box<dyn Source>) -> (Vec<u8>, Vec<LayerReport>) {
    let layer = open_gzip(Box::new(source), Depth::default(), &limits());
    drain(layer)
}

/// The whole output of a layer, and its reports.
pub(crate) fn drain(mut layer: Box<dyn Layer>) -> (Vec<u8>, Vec<LayerReport>) {
    let mut output = Vec::new();
    while let Some(chunk) = layer.take(usize::MAX).expect("memory can be read") {
        assert!(!chunk.bytes.is_empty() && chunk.offset == output.len() as u64);
        output.extend_from_slice(&chunk.bytes);
    }
    (output, layer.close().expect("memory can be read"))
}

/// A gzip stream made from the input, depending on its last byte, and its content if that is known. The stream is the
/// input itself, or the input as compressed data between a valid header and trailer, or the compressed input in several
/// members.
fn stream(data: &[u8]) -> (Vec<u8>, Option<Vec<u8>>) {
    let Some((mode, data)) = data.split_last().filter(|(mode, _)| **mode & 3 >= 2) else {
        return (data.to_vec(), None);
    };
    let mut random = Random::from(data);
    if *mode & 3 == 2 {
        let mut content = Vec::new();
        let mut inflate = flate2::bufread::DeflateDecoder::new(data);
        let is_valid = inflate.by_ref().take(1 << 20).read_to_end(&mut content).is_ok();
        let used = usize::try_from(inflate.total_in()).expect("a slice");
        let mut crc = flate2::Crc::new();
        crc.update(&content);
        let head = [0x1F, 0x8B, 8, 0, 0, 0, 0, 0, 0, 3];
        let (data, after) = data.split_at(if is_valid { used } else { data.len() });
        return ([&head, data, &crc.sum().to_le_bytes(), &crc.amount().to_le_bytes(), after].concat(), None);
    }
    let mut stream = Vec::new();
    let mut rest = data;
    loop {
        let (part, after) = rest.split_at(random.below(rest.len() + 1));
        let level = flate2::Compression::new(u32::from(*mode >> 5));
        let name = if *mode & 4 == 0 { "" } else { "name" };
        let mut builder = flate2::GzBuilder::new();
        if !name.is_empty() {
            builder = builder.filename(name).comment("a comment").extra(vec![7; 40]).mtime(1);
        }
        let mut encoder = builder.write(&mut stream, level);
        encoder.write_all(part).expect("memory can be written");
        encoder.finish().expect("memory can be written");
        rest = after;
        if rest.is_empty() {
            return (stream, Some(data.to_vec()));
        }
        if random.below(8) == 0 {
            // The last member gets the rest.
            let mut encoder = flate2::write::GzEncoder::new(&mut stream, level);
            encoder.write_all(rest).expect("memory can be written");
            encoder.finish().expect("memory can be written");
            return (stream, Some(data.to_vec()));
        }
    }
}

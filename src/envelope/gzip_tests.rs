//! Tests edge cases of gzip. Each input is read twice: in one piece, and byte by byte.

use std::io::Write as _;

use veritar_io::{CHUNK_BYTES, MemorySource, Source, SplitSource};

use super::*;
use crate::layer_report::LayerReport;

/// An empty member with `crc` as its checksum.
fn empty_member(crc: u32) -> Vec<u8> {
    let head = [0x1F, 0x8B, 8, 0, 0, 0, 0, 0, 0, 3, 3, 0];
    [head.as_slice(), &crc.to_le_bytes(), &[0; 4]].concat()
}

/// Decompresses `bytes`, and returns the length of the content, and the report.
fn read(bytes: &[u8], limits: &Limits) -> (usize, LayerReport) {
    let read = |source: Box<dyn Source>| {
        let mut layer = open_gzip(Box::new(source), Depth::default(), limits);
        let mut length: usize = 0;
        while let Some(chunk) = layer.take(usize::MAX).unwrap() {
            length = length.saturating_add(chunk.bytes.len());
        }
        (length, layer.close().unwrap().pop().unwrap())
    };
    let result = read(Box::new(MemorySource::new(bytes.to_vec())));
    assert_eq!(result, read(Box::new(SplitSource::split(bytes.to_vec(), &[1]))));
    result
}

#[test]
fn trailing_data_is_quoted() {
    let bytes = [empty_member(0), vec![0; 5], b"something else that is long".to_vec()].concat();
    let (_, report) = read(&bytes, &Limits::default());
    assert_eq!(
        report.findings[0].message,
        "27 bytes of trailing data after the last gzip member, starting with \"something else t\""
    );
    assert_eq!(report.findings[0].location.offset, Some(25));
}

/// gzip and zlib reject this stream, so it must not pass. Its only Huffman code ends the block and has two bits, which
/// leaves three of four codes undefined. ISA-L accepts it.
#[test]
fn incomplete_huffman_code_is_corrupt() {
    let head = [0x1F, 0x8B, 8, 0, 0, 0, 0, 0, 0, 3];
    let block = [0x05, 0x80, 0x81, 0x08, 0, 0, 0, 0x80, 0xFC, 0xAD, 0x0F];
    let (length, report) = read(&[&head[..], &block, &[0; 8]].concat(), &Limits::default());
    let codes: Vec<_> = report.findings.iter().map(|finding| finding.code.id).collect();
    assert_eq!((length, report.integrity, codes), (0, Integrity::Failed, vec!["gzip/corrupt"]));
}

#[test]
fn output_limit_stops_after_a_full_buffer() {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
    encoder.write_all(&vec![7; 1 << 20]).unwrap();
    let bytes = encoder.finish().unwrap();
    let (length, report) = read(&bytes, &Limits::default().adjusted(|limits| limits.output_bytes = 1000));
    assert_eq!((length, report.integrity), (CHUNK_BYTES, Integrity::Unchecked));
}

#[test]
fn header_length_is_limited() {
    let name = vec![b'n'; 300];
    let bytes =
        flate2::GzBuilder::new().filename(name).write(Vec::new(), flate2::Compression::fast()).finish().unwrap();
    let (_, report) = read(&bytes, &Limits::default().adjusted(|limits| limits.extension_bytes = 128));
    assert_eq!(report.findings[0].code.id, "limit/reached");
    let (_, report) = read(&bytes, &Limits::default());
    assert_eq!(report.details, [("name", "n".repeat(MAX_NAME_BYTES))]);
}

#[test]
fn findings_of_one_code_are_capped() {
    let bytes = empty_member(1).repeat(1000);
    let (_, report) = read(&bytes, &Limits::default());
    let listed = report.findings.iter().filter(|finding| finding.code.id == "gzip/checksum").count();
    assert_eq!((listed, report.integrity), (100, Integrity::Failed));
    let note = report.findings.last().unwrap();
    assert_eq!(note.code.id, "limit/findings");
    assert!(note.message.starts_with("900 more gzip/checksum findings"), "{}", note.message);
}

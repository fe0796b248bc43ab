//! zstd, xz, bzip2, lzip, lz4 and compress: arbitrary streams, compared with other decoders.

use std::io::Read as _;

use bytes::Bytes;
use veritar_core::Depth;
use veritar_envelope::{
    Format, Integrity, Layer, LayerReport, open_bzip2, open_compress, open_lz4, open_lzip, open_xz, open_zstd, sniff,
};
use veritar_io::Source;

use crate::gzip::drain;
use crate::limits;
use crate::pieces::{THREADS, pieces, threads_for, whole};
use crate::seeds::{self, Seeds};

/// Largest output that is compared with another decoder.
const MAX_COMPARED_BYTES: u64 = 4 << 20;

/// Decodes the input in pieces of any size and on several threads. Output and report must always be the same, and the
/// output within its limit. If the stream is valid, another decoder must return the same output.
pub(crate) fn wrappers(data: &[u8]) {
    let mut data = data.to_vec();
    let Some(format) = sniff(&data) else { return };
    if format == Format::Xz {
        fix_xz_checksums(&mut data);
    }
    let bytes = Bytes::from(data);
    let Some((output, reports)) = read(format, whole(&bytes), 1) else { return };
    let threads = threads_for(&bytes);
    for (name, source) in pieces(&bytes) {
        let (again, other) = read(format, source, threads).expect("the same format");
        assert_eq!(reports, other, "{name}");
        assert!(output == again, "{name}: {} and {} bytes differ", output.len(), again.len());
    }
    let [report] = reports.as_slice() else { panic!("{} reports of one layer", reports.len()) };
    assert!(report.input_bytes <= bytes.len() as u64);
    assert_eq!(report.output_bytes, output.len() as u64);
    // The limit is checked after each buffer.
    assert!(report.output_bytes <= limits().output_bytes + (256 << 10));
    if report.integrity == Integrity::Verified
        && report.findings.is_empty()
        && report.output_bytes < MAX_COMPARED_BYTES
        && let Some(expected) = decode_with_other(format, &bytes)
    {
        assert!(output == expected, "{} bytes, but {} with another decoder", output.len(), expected.len());
    }
}

pub(crate) fn seeds() -> Seeds {
    seeds::corpus(&[".zst", ".xz", ".bz2", ".lz", ".lz4", ".Z"])
}

/// Only a file in memory is decoded on several threads. Output and report must be those of one thread.
pub(crate) fn bzip2_threads(data: &[u8]) {
    let bytes = Bytes::copy_from_slice(data);
    let [serial, parallel] = [1, THREADS].map(|threads| read(Format::Bzip2, whole(&bytes), threads).expect("a layer"));
    assert_eq!(serial.1, parallel.1);
    assert!(serial.0 == parallel.0, "{} and {} bytes differ", serial.0.len(), parallel.0.len());
}

pub(crate) fn bzip2_seeds() -> Seeds {
    [seeds::own("bzip2_threads"), seeds::corpus(&[".bz2"])].concat()
}

fn read(format: Format, source: Box<dyn Source>, threads: usize) -> Option<(Vec<u8>, Vec<LayerReport>)> {
    let mut limits = limits();
    // Allocating the default window size for each of a thousand members takes seconds.
    limits.decoder_memory = 8 << 20;
    let raw: Box<dyn Layer> = Box::new(source);
    let layer = match format {
        Format::Zstd => open_zstd(raw, Depth::default(), &limits),
        Format::Xz => open_xz(raw, Depth::default(), &limits, threads),
        Format::Bzip2 => open_bzip2(raw, Depth::default(), &limits, threads),
        Format::Lzip => open_lzip(raw, Depth::default(), &limits),
        Format::Lz4 => open_lz4(raw, Depth::default(), &limits),
        Format::Compress => open_compress(raw, Depth::default(), &limits),
        _ => return None,
    };
    Some(drain(layer))
}

/// The output of another decoder; `None` if there is none for the format or it does not support the stream.
fn decode_with_other(format: Format, bytes: &[u8]) -> Option<Vec<u8>> {
    let mut output = Vec::new();
    match format {
        Format::Zstd => {
            ruzstd::decoding::StreamingDecoder::new(bytes).ok()?.read_to_end(&mut output).expect("ruzstd reads it");
        }
        Format::Xz => {
            lzma_rust2::XzReader::new(bytes, true).read_to_end(&mut output).expect("lzma-rust2 reads it");
        }
        Format::Lzip => {
            let read = lzma_rust2::LzipReader::new(bytes).read_to_end(&mut output);
            // It does not support members of version 0.
            if read.as_ref().is_err_and(|error| error.to_string().contains("version")) {
                return None;
            }
            read.expect("lzma-rust2 reads it");
        }
        _ => return None,
    }
    Some(output)
}

/// Corrects the CRC-32 of the stream header and of the first block header, so that the fuzzer can change other fields
/// of them.
fn fix_xz_checksums(data: &mut [u8]) {
    if let Some([_, _, _, _, _, _, f0, f1, crc @ ..]) = data.first_chunk_mut::<12>() {
        crc.copy_from_slice(&crc_of(&[*f0, *f1]));
    }
    let Some(rest) = data.get_mut(12..) else { return };
    let Some(size) = rest.first().map(|size| (usize::from(*size) + 1) * 4).filter(|size| *size > 4) else { return };
    if let Some((body, crc)) = rest.get_mut(..size).and_then(<[u8]>::split_last_chunk_mut::<4>) {
        crc.copy_from_slice(&crc_of(body));
    }
}

fn crc_of(bytes: &[u8]) -> [u8; 4] {
    let mut crc = flate2::Crc::new();
    crc.update(bytes);
    crc.sum().to_le_bytes()
}

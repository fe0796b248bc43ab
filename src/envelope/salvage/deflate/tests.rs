//! Tests the salvaging of raw deflate streams that are built by hand, following RFC 1951.

use bytes::Bytes;

use super::*;

fn salvage(stream: &[u8]) -> Salvaged {
    let input = Salvaged::from(Bytes::copy_from_slice(stream));
    salvage_raw(&input, Some(0), &Effort::for_detection(stream)).unwrap()
}

/// The number of copies in a [`large_block`]. They produce more than the 8 MiB that the decoder holds back.
const COPIES: usize = 34_000;
const LARGE_BLOCK_BYTES: usize = 1 + COPIES * MAX_DEFLATE_COPY;

// The fixed codes for the end of a block, and for the symbol 286, which is never valid.
const END_CODE: &str = "0000000";
const INVALID_CODE: &str = "11000110";

/// A last block with the fixed codes that repeats the letter `a`, followed by the bits in `ending`.
fn large_block(ending: &str) -> Vec<u8> {
    let (header, letter, longest_copy_of_last_byte) = ("110", "10010001", "1100010100000");
    let bits = [header, letter, &longest_copy_of_last_byte.repeat(COPIES), ending].concat();
    let pack = |bits: &[u8]| bits.iter().rev().fold(0, |byte, bit| (byte << 1) | (bit & 1));
    bits.as_bytes().chunks(8).map(pack).collect()
}

#[test]
fn a_large_block_is_delivered_once() {
    let cases = [
        ("intact", large_block(END_CODE), Condition::Unproved),
        ("truncated", large_block(""), Condition::Unproved),
        ("invalid code", large_block(INVALID_CODE), Condition::Suspect),
        ("early end", [large_block(END_CODE), vec![0; 20]].concat(), Condition::Suspect),
    ];
    for (name, stream, condition) in cases {
        let content = salvage(&stream);
        // The bits of an invalid code can be read as one more token.
        let expected_bytes = LARGE_BLOCK_BYTES..=LARGE_BLOCK_BYTES + MAX_DEFLATE_COPY;
        assert!(expected_bytes.contains(&content.bytes.len()), "{name}: {} bytes", content.bytes.len());
        assert!(content.bytes.starts_with(&vec![b'a'; LARGE_BLOCK_BYTES]), "{name}");
        assert_eq!(content.condition(0..1), condition, "{name}");
    }
}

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

#[test]
fn a_false_header_does_not_cut_a_large_block_short() {
    // A header for the fixed codes and five 9-bit codes of the literal 255 fill six bytes. Each of the bytes 1, 2 and
    // 0xFD is then the code of one literal, although these bytes also look like a series of stored blocks.
    let start = [0xFB, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF];
    let false_block = [&[1, 2, 2, 0xFD, 0xFD][..], &[2; 0x202]].concat();
    let literals = [false_block.repeat(6), vec![2; 1_100_000]].concat();
    let stream = [&start[..], &literals].concat();
    assert!(codes::find_block(&stream, 3).is_some());

    assert_eq!(salvage(&stream).bytes.len(), 5 + literals.len());
}

/// Six stored blocks with 1,000 letters each. With its header, each block takes 1,005 bytes.
fn stored_blocks() -> Vec<u8> {
    let block = |letter: u8| {
        let is_last = letter == b'j';
        [&[u8::from(is_last)][..], &1000_u16.to_le_bytes(), &(!1000_u16).to_le_bytes(), &[letter; 1000]].concat()
    };
    (b'e'..=b'j').flat_map(block).collect()
}

#[test]
fn a_stored_block_of_the_wrong_length_is_suspect() {
    let mut stream = stored_blocks();
    // Nothing tells the decoder where in the second block these bytes were inserted. It expects the next header at a
    // letter `f`, whose bits are an invalid block type.
    stream.splice(1500..1500, [0xFF; 10]);
    let content = salvage(&stream);

    assert_eq!(content.bytes.len(), 6010);
    assert_eq!(content.first_damage(0..6010), Some(1000..2010));
    assert_eq!(content.condition(2010..6010), Condition::Unproved);
}

#[test]
fn truncation_casts_no_doubt_on_stored_blocks() {
    // The header of the third block is at 2010..2015.
    for (length, content_bytes) in [(2000, 1990), (2010, 2000), (2011, 2000), (2014, 2000), (2020, 2005)] {
        let content = salvage(&stored_blocks()[..length]);
        assert_eq!(content.bytes.len(), content_bytes, "{length}");
        assert_eq!(content.condition(0..content_bytes), Condition::Unproved, "{length}");
    }
}

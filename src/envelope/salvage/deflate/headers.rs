//! Recovers lost bytes from the tar headers that were copied from them.
//!
//! The headers of one tar resemble each other, so a compressor writes most of a header as copies of an earlier one. If
//! that earlier header is lost, the later ones contain *marks* (see `decoder`) instead of bytes. This file guesses
//! those bytes from the last intact header, and confirms the guess with the header's checksum where it can. A recovered
//! byte then replaces every copy of its mark.
//!
//! # An exception to invariant 1
//!
//! This file knows the fields of a tar header by their offsets. That is a deliberate exception to invariant 1 in
//! ARCHITECTURE.md, which keeps layers and archive formats apart. Each header is largely copied from the previous one,
//! so without this knowledge, one lost header could make all later headers unreadable. The recovery cannot move to the
//! crate `archive`, because it needs the marks, which only exist while deflate is being decoded. Nor can it call the
//! tar parser: `archive` depends on this crate, and the parser needs headers whose bytes are all known.

use std::ops::Range;

use super::decoder::{DEFLATE_WINDOW, FAR, MARK};
use super::doubt::DOUBT;
use crate::salvage::TAR_BLOCK_BYTES;

// The offsets of the fields in a tar header.
const MODE: usize = 100;
const SIZE: usize = 124;
const CHECKSUM: Range<usize> = 148..156;
const TYPE: usize = 156;
const MAGIC: usize = 257;
const GROUP_NAME: usize = 297;

/// The fields that are usually the same in all headers of an archive: the mode and the owner, and everything from the
/// type on.
const SHARED_FIELDS: [Range<usize>; 2] = [MODE..SIZE, TYPE..TAR_BLOCK_BYTES];
/// The digits of the numbers that differ between headers: the size, the modification time and the checksum.
const NUMBER_DIGITS: [Range<usize>; 3] = [124..135, 136..147, 148..154];
/// A block only counts as a header if this many digits of its checksum are known. Other content has no digits there.
const MIN_CHECKSUM_DIGITS: usize = 3;

/// The lost bytes that have been recovered so far.
pub(super) struct LostBytes {
    /// The recovered bytes, indexed by their distance from the end of the gap.
    known: Vec<Option<u8>>,
    /// The last intact header, from which the unknown bytes of later headers are guessed.
    header: [u8; TAR_BLOCK_BYTES],
}

impl Default for LostBytes {
    fn default() -> Self {
        Self { known: vec![None; DEFLATE_WINDOW], header: typical_header() }
    }
}

/// The header that GNU tar writes for a regular file owned by root. It serves as the guess until an intact header is
/// found.
fn typical_header() -> [u8; TAR_BLOCK_BYTES] {
    let mut header = [0; TAR_BLOCK_BYTES];
    let fields: [(usize, &[u8]); 5] = [
        (MODE, b"0000644\x000000000\x000000000\x0000000000000\x0000000000000\0"),
        (TYPE, b"0"),
        (MAGIC, b"ustar  \0root"),
        (GROUP_NAME, b"root"),
        (CHECKSUM.start, b"000000\0 "),
    ];
    for (start, field) in fields {
        for (target, byte) in header.iter_mut().skip(start).zip(field) {
            *target = *byte;
        }
    }
    header
}

impl LostBytes {
    /// Returns the byte that a value from the decoder stands for, or `None` for a mark whose byte is still unknown.
    pub(super) fn byte(&self, decoded: u16) -> Option<u8> {
        match decoded {
            FAR => None,
            MARK.. => self.known.get(usize::from(decoded & !MARK)).copied().flatten(),
            byte => u8::try_from(byte & !DOUBT).ok(),
        }
    }

    /// Recovers the bytes behind the marks in `block`, if that block is a tar header.
    pub(super) fn learn(&mut self, block: &[u16]) {
        // This quick test rejects most blocks: the first byte of the magic `ustar` must be right or unknown.
        let Some(&magic) = block.get(MAGIC) else { return };
        if magic < MARK && magic & !DOUBT != u16::from(b'u') {
            return;
        }
        let bytes: Vec<Option<u8>> = block.iter().map(|decoded| self.byte(*decoded)).collect();
        if !may_be_header(&bytes) {
            return;
        }

        let mut guess = self.header;
        for (guessed, byte) in guess.iter_mut().zip(&bytes) {
            *guessed = byte.unwrap_or(*guessed);
        }
        let is_confirmed = has_right_checksum(&guess);
        if !is_confirmed && self.differs_in_shared_fields(&guess) {
            return;
        }
        if is_confirmed && bytes.iter().all(Option::is_some) {
            self.header = guess;
        }

        // Unless the checksum confirms the guess, only the fields that all headers share are trusted.
        for (offset, (decoded, byte)) in block.iter().zip(guess).enumerate() {
            if *decoded >= MARK
                && *decoded != FAR
                && (is_confirmed || SHARED_FIELDS.iter().any(|field| field.contains(&offset)))
                && let Some(known) = self.known.get_mut(usize::from(*decoded & !MARK))
            {
                known.get_or_insert(byte);
            }
        }
    }

    /// Whether `guess` differs from the last intact header in a field that headers usually share.
    fn differs_in_shared_fields(&self, guess: &[u8; TAR_BLOCK_BYTES]) -> bool {
        SHARED_FIELDS.into_iter().any(|field| guess.get(field.clone()) != self.header.get(field))
    }
}

/// Whether the known bytes of a block have digits where a tar header has them.
fn may_be_header(bytes: &[Option<u8>]) -> bool {
    let known_bytes = |field: Range<usize>| bytes.get(field).unwrap_or_default().iter().flatten();
    let checksum_digits = known_bytes(CHECKSUM).filter(|byte| byte.is_ascii_digit()).count();
    bytes.len() == TAR_BLOCK_BYTES
        && checksum_digits >= MIN_CHECKSUM_DIGITS
        && NUMBER_DIGITS.into_iter().flat_map(known_bytes).all(u8::is_ascii_digit)
}

/// Whether the octal checksum in `header` equals the sum of its bytes. The checksum field itself counts as spaces.
fn has_right_checksum(header: &[u8; TAR_BLOCK_BYTES]) -> bool {
    let digits = header.get(CHECKSUM).unwrap_or_default().iter().filter(|byte| byte.is_ascii_digit());
    let stored = digits.fold(0_u32, |number, digit| (number << 3) | u32::from(digit & 7));

    let summed_bytes =
        header.iter().enumerate().map(|(offset, byte)| if CHECKSUM.contains(&offset) { b' ' } else { *byte });
    summed_bytes.map(u32::from).sum::<u32>() == stored
}

//! What copies tell about lost bytes: headers of one tar resemble each other, and each has a checksum.

use super::decoder::{DEFLATE_WINDOW, FAR, MARK};
use super::doubt::DOUBT;

const BLOCK: usize = 512;
/// Mode and owner, and everything from the type on: mostly the same in all headers.
const SHARED: [std::ops::Range<usize>; 2] = [100..124, 156..BLOCK];
const CHECKSUM: std::ops::Range<usize> = 148..156;
/// Where `ustar` is.
const MAGIC: usize = 257;
/// Digits of numbers that differ: size, time and checksum.
const DIGITS: [std::ops::Range<usize>; 3] = [124..135, 136..147, 148..154];
/// So many digits of a checksum must be known: other content that was copied has none there.
const KNOWN_DIGITS: usize = 3;

/// Learns the bytes behind marks.
pub(super) struct LostBytes {
    /// By how far before the end of the gap a byte was.
    known: Vec<Option<u8>>,
    /// The last whole header.
    header: [u8; BLOCK],
}

impl Default for LostBytes {
    fn default() -> Self {
        Self { known: vec![None; DEFLATE_WINDOW], header: plain_header() }
    }
}

/// A file of root by GNU tar, for archives whose first headers are lost.
fn plain_header() -> [u8; BLOCK] {
    let mut header = [0; BLOCK];
    let fields: [(usize, &[u8]); 5] = [
        (100, b"0000644\x000000000\x000000000\x0000000000000\x0000000000000\0"),
        (156, b"0"),
        (257, b"ustar  \0root"),
        (297, b"root"),
        (148, b"000000\0 "),
    ];
    for (start, field) in fields {
        header.iter_mut().skip(start).zip(field).for_each(|(to, from)| *to = *from);
    }
    header
}

impl LostBytes {
    /// The byte, or `None` while it is unknown.
    pub(super) fn byte(&self, decoded: u16) -> Option<u8> {
        match decoded {
            FAR => None,
            MARK.. => self.known.get(usize::from(decoded & !MARK)).copied().flatten(),
            byte => u8::try_from(byte & !DOUBT).ok(),
        }
    }

    /// Learns from 512 bytes that may be a header.
    pub(super) fn learn(&mut self, block: &[u16]) {
        if block.get(MAGIC).is_none_or(|byte| *byte < MARK && *byte & !DOUBT != u16::from(b'u')) {
            return;
        }
        let bytes: Vec<Option<u8>> = block.iter().map(|byte| self.byte(*byte)).collect();
        let has = |range: std::ops::Range<usize>, is_wanted: &dyn Fn(usize, Option<u8>) -> bool| {
            range.into_iter().filter(|at| is_wanted(*at, bytes.get(*at).copied().flatten())).count()
        };
        let differs = |at: usize, byte: Option<u8>| byte.is_some_and(|byte| self.header.get(at) != Some(&byte));
        let is_no_digit = |_: usize, byte: Option<u8>| byte.is_some_and(|byte| !byte.is_ascii_digit());
        if block.len() != BLOCK
            || has(CHECKSUM, &|_, byte| byte.is_some_and(|byte| byte.is_ascii_digit())) < KNOWN_DIGITS
            || DIGITS.into_iter().any(|digits| has(digits, &is_no_digit) > 0)
        {
            return;
        }
        let mut whole = self.header;
        whole.iter_mut().zip(&bytes).for_each(|(to, byte)| *to = byte.unwrap_or(*to));
        let is_right = has_right_checksum(&whole);
        if !is_right && SHARED.into_iter().any(|range| has(range, &differs) > 0) {
            return;
        }
        if is_right && bytes.iter().all(Option::is_some) {
            self.header = whole;
        }
        for (at, (mark, byte)) in block.iter().zip(whole).enumerate() {
            if *mark >= MARK
                && *mark != FAR
                && (is_right || SHARED.iter().any(|range| range.contains(&at)))
                && let Some(known) = self.known.get_mut(usize::from(*mark & !MARK))
            {
                known.get_or_insert(byte);
            }
        }
    }
}

fn has_right_checksum(header: &[u8; BLOCK]) -> bool {
    let sum = |(at, byte): (usize, &u8)| if CHECKSUM.contains(&at) { u32::from(b' ') } else { u32::from(*byte) };
    let digits = header.get(CHECKSUM).unwrap_or_default().iter().filter(|byte| byte.is_ascii_digit());
    let stored = digits.fold(0_u32, |sum, digit| sum << 3 | u32::from(digit & 7));
    header.iter().enumerate().map(sum).sum::<u32>() == stored
}

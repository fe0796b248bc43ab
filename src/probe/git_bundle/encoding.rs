//! Decodes the object headers, numbers and deltas in a Git pack (gitformat-pack(5)).
//!
//! A pack stores an object either in full or as a delta, which is a list of instructions that build the object from
//! another one, its base.

use std::ops::Range;

use veritar_core::to_usize;

/// This bit is set in every byte of a number except the last one.
const CONTINUES: u8 = 0x80;
/// This bit is set in a delta instruction that copies from the base. Other instructions insert new bytes.
const COPY_FROM_BASE: u8 = 0x80;
/// A copy instruction with a length of zero copies this many bytes.
const DEFAULT_COPY_BYTES: u32 = 0x1_0000;

/// The form in which a pack stores an object.
pub(super) enum ObjectKind {
    /// The object is stored in full. The string is its Git type, such as `commit`.
    Whole(&'static str),
    /// A delta whose base begins `distance` bytes earlier in the pack.
    Delta { distance: u64 },
    /// A delta whose base is identified by its object name.
    DeltaToName,
}

pub(super) struct ObjectHeader {
    pub(super) kind: ObjectKind,
    /// The uncompressed size of the content or the delta.
    pub(super) size: u64,
}

impl ObjectHeader {
    /// Returns `None` if the header is incomplete or invalid. `name_bytes` is the length of an object name.
    pub(super) fn parse(header: &[u8], name_bytes: usize) -> Option<Self> {
        let mut rest = header.iter().copied();
        let first = rest.next()?;
        // The first byte holds the type in bits 4 to 6, and the lowest four bits of the size.
        let high_size_bits = if first & CONTINUES == 0 { 0 } else { read_number(&mut rest, 4)? };
        let kind = match (first >> 4) & 0b111 {
            1 => ObjectKind::Whole("commit"),
            2 => ObjectKind::Whole("tree"),
            3 => ObjectKind::Whole("blob"),
            4 => ObjectKind::Whole("tag"),
            6 => ObjectKind::Delta { distance: read_distance(&mut rest)? },
            7 if rest.len() >= name_bytes => ObjectKind::DeltaToName,
            _ => return None,
        };
        Some(Self { kind, size: u64::from(first & 0b1111) | high_size_bits })
    }
}

/// Reads a little-endian number with seven bits in each byte, and shifts it left by `shift` bits.
pub(super) fn read_number(bytes: &mut impl Iterator<Item = u8>, mut shift: u32) -> Option<u64> {
    let mut number = 0;
    loop {
        let byte = bytes.next()?;
        number |= u64::from(byte & 0x7f).checked_shl(shift)?;
        if byte & CONTINUES == 0 {
            return Some(number);
        }
        shift = shift.saturating_add(7);
    }
}

/// Reads the distance from a delta to its base. This is a big-endian number with seven bits in each byte. Git adds one
/// to the value before each further byte, so that every distance has only one encoding.
fn read_distance(bytes: &mut impl Iterator<Item = u8>) -> Option<u64> {
    let mut byte = bytes.next()?;
    let mut distance = u64::from(byte & 0x7f);
    while byte & CONTINUES != 0 {
        byte = bytes.next()?;
        distance = distance.checked_add(1)?.checked_mul(128)? | u64::from(byte & 0x7f);
    }
    Some(distance)
}

/// Builds an object of `size` bytes from its base. Returns `None` if the instructions are invalid.
pub(super) fn apply_delta(base: &[u8], instructions: &mut impl Iterator<Item = u8>, size: usize) -> Option<Vec<u8>> {
    let mut content = Vec::with_capacity(size);
    while let Some(instruction) = instructions.next() {
        if instruction & COPY_FROM_BASE == 0 {
            // The instruction is the number of new bytes that follow it. Zero is reserved.
            let length = usize::from(instruction);
            let before = content.len();
            content.extend(instructions.by_ref().take(length));
            if length == 0 || content.len().saturating_sub(before) != length {
                return None;
            }
        } else {
            content.extend_from_slice(base.get(read_copy_range(instruction, instructions)?)?);
        }
        if content.len() > size {
            return None;
        }
    }
    (content.len() == size).then_some(content)
}

/// Reads the operands of a copy instruction, and returns the range of the base that it copies.
fn read_copy_range(instruction: u8, bytes: &mut impl Iterator<Item = u8>) -> Option<Range<usize>> {
    // Bits 0 to 3 of the instruction say which bytes of the offset follow, and bits 4 to 6 which bytes of the length.
    let offset = read_operand(instruction & 0b1111, bytes)?;
    let length = match read_operand((instruction >> 4) & 0b111, bytes)? {
        0 => DEFAULT_COPY_BYTES,
        length => length,
    };
    let start = to_usize(offset);
    Some(start..start.checked_add(to_usize(length))?)
}

/// Reads a little-endian number of which only some bytes are stored. Byte `n` is stored if bit `n` of `stored` is set,
/// and is zero otherwise.
fn read_operand(stored: u8, bytes: &mut impl Iterator<Item = u8>) -> Option<u32> {
    let mut number = [0; 4];
    for (bit, byte) in [1, 2, 4, 8].into_iter().zip(&mut number) {
        if stored & bit != 0 {
            *byte = bytes.next()?;
        }
    }
    Some(u32::from_le_bytes(number))
}

//! How packs store objects: headers, numbers and deltas (gitformat-pack(5)).

use veritar_core::to_usize;

/// How an object is stored.
pub(super) enum ObjectKind {
    Whole(&'static str),
    /// A delta to the object that begins this many bytes earlier.
    Delta {
        distance: u64,
    },
    /// A delta to an object that is given by name.
    DeltaToName,
}

pub(super) struct ObjectHeader {
    pub(super) kind: ObjectKind,
    /// Size of the content or the delta.
    pub(super) size: u64,
}

impl ObjectHeader {
    /// `None` if the header is incomplete or invalid.
    pub(super) fn parse(header: &[u8], name_bytes: usize) -> Option<Self> {
        let mut rest = header.iter().copied();
        let first = rest.next()?;
        let more = if first & 0x80 == 0 { 0 } else { read_number(&mut rest, 4)? };
        let kind = match first >> 4 & 7 {
            1 => ObjectKind::Whole("commit"),
            2 => ObjectKind::Whole("tree"),
            3 => ObjectKind::Whole("blob"),
            4 => ObjectKind::Whole("tag"),
            6 => ObjectKind::Delta { distance: read_distance(&mut rest)? },
            7 if rest.len() >= name_bytes => ObjectKind::DeltaToName,
            _ => return None,
        };
        Some(Self { kind, size: u64::from(first & 15) | more })
    }
}

/// Reads a number of seven bits a byte, the lowest first, shifted by `shift`.
pub(super) fn read_number(bytes: &mut impl Iterator<Item = u8>, mut shift: u32) -> Option<u64> {
    let mut number = 0;
    loop {
        let byte = bytes.next()?;
        number |= u64::from(byte & 0x7f).checked_shl(shift)?;
        if byte & 0x80 == 0 {
            return Some(number);
        }
        shift = shift.saturating_add(7);
    }
}

/// Reads the distance to a base: seven bits a byte, the highest first, and one more for each further byte.
fn read_distance(bytes: &mut impl Iterator<Item = u8>) -> Option<u64> {
    let mut byte = bytes.next()?;
    let mut distance = u64::from(byte & 0x7f);
    while byte & 0x80 != 0 {
        byte = bytes.next()?;
        distance = distance.checked_add(1)?.checked_mul(128)? | u64::from(byte & 0x7f);
    }
    Some(distance)
}

/// Creates an object of `size` bytes from its base. `None` if the instructions are invalid.
pub(super) fn apply_delta(base: &[u8], instructions: &mut impl Iterator<Item = u8>, size: usize) -> Option<Vec<u8>> {
    let mut content = Vec::with_capacity(size);
    while let Some(instruction) = instructions.next() {
        if instruction & 0x80 == 0 {
            // New bytes. No instruction is 0.
            let length = usize::from(instruction);
            let before = content.len();
            content.extend(instructions.by_ref().take(length));
            if length == 0 || content.len().saturating_sub(before) != length {
                return None;
            }
        } else {
            // Bytes of the base. A bit for each byte of the offset and the length says whether it is there.
            let mut numbers = [0; 8];
            for (bit, byte) in [1, 2, 4, 8, 16, 32, 64].into_iter().zip(&mut numbers) {
                if instruction & bit != 0 {
                    *byte = instructions.next()?;
                }
            }
            let [offset, length] =
                [numbers.first_chunk()?, numbers.last_chunk()?].map(|bytes| u32::from_le_bytes(*bytes));
            let length = if length == 0 { 0x1_0000 } else { length };
            let start = to_usize(offset);
            content.extend_from_slice(base.get(start..start.checked_add(to_usize(length))?)?);
        }
        if content.len() > size {
            return None;
        }
    }
    (content.len() == size).then_some(content)
}

//! Examines the last bytes of parts. They can show that a set of parts has lost its start.

use veritar_archive::tar::BLOCK_BYTES;
use veritar_core::{to_u64, to_usize};
use veritar_probe::has_dump_end_marker;

use super::Part;

/// tar pads an archive with zeros to a multiple of this size.
pub(super) const TAR_RECORD_BYTES: u64 = 10240;

/// The end marker of a tar has two blocks of zeros, and the content of the last member ends in the block before them.
/// A third block of zeros is therefore almost certainly padding.
const PADDED_END_BYTES: usize = 3 * BLOCK_BYTES;

/// The end marker of an SQL dump is within this many bytes of its end.
const DUMP_END_BYTES: usize = 512;

/// Returns up to `count` bytes from the end of the concatenation of `parts`, or `None` if they cannot be read.
fn last_bytes(parts: &[Part], count: usize) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    for part in parts.iter().rev() {
        let wanted = count.saturating_sub(bytes.len()).min(to_usize(part.bytes));
        if wanted > 0 {
            let mut piece = vec![0; wanted];
            let offset = part.bytes.saturating_sub(to_u64(wanted));
            part.path.read_at().and_then(|file| file.read_inside(offset, &mut piece)).ok()?;
            piece.append(&mut bytes);
            bytes = piece;
        }
    }
    Some(bytes)
}

pub(super) fn ends_with_newline(part: &Part) -> bool {
    last_bytes(std::slice::from_ref(part), 1).is_some_and(|last| last == b"\n")
}

/// Whether the part ends with the two blocks of zeros that end a tar.
pub(super) fn ends_like_tar(part: &Part) -> bool {
    const END_MARKER: [u8; 1024] = [0; 1024];
    last_bytes(std::slice::from_ref(part), END_MARKER.len()).is_some_and(|last| last == END_MARKER)
}

/// Whether the parts end with the comment by which a dump program says that it has finished.
pub(super) fn end_like_dump(parts: &[Part]) -> bool {
    last_bytes(parts, DUMP_END_BYTES).is_some_and(|end| has_dump_end_marker(&end))
}

/// Whether a set of parts that begins with number 1 had a part 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PartZero {
    Lost,
    NeverExisted,
    Unknown,
}

/// Decides by the padding of the plain tar in `parts` whether a part before them is lost. That part would have had the
/// size of the first one, and the padding makes the size of the entire archive a multiple of [`TAR_RECORD_BYTES`].
pub(super) fn part_zero_of_tar(parts: &[Part]) -> PartZero {
    let is_zeros = |end: Vec<u8>| end.iter().all(|byte| *byte == 0);
    let is_padded = last_bytes(parts, PADDED_END_BYTES).is_some_and(is_zeros);
    if !is_padded {
        return PartZero::Unknown;
    }
    let Some(first) = parts.first() else { return PartZero::Unknown };

    let bytes = parts.iter().fold(0_u64, |sum, part| sum.saturating_add(part.bytes));
    let fits_without_part = bytes.is_multiple_of(TAR_RECORD_BYTES);
    let fits_with_part = bytes.saturating_add(first.bytes).is_multiple_of(TAR_RECORD_BYTES);
    match (fits_without_part, fits_with_part) {
        (false, true) => PartZero::Lost,
        (true, false) => PartZero::NeverExisted,
        (true, true) | (false, false) => PartZero::Unknown,
    }
}

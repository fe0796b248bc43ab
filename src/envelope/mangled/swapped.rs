//! Recognises archives in which the two bytes of each pair were swapped, as some old tape drives do.

use veritar_core::code;

use super::{BLOCK_BYTES, Cause, IsHeader, archive_format};

/// `bytes` with the two bytes of each pair swapped. An odd byte at the end stays in its place, as with `dd`.
pub(crate) fn swapped_pairs(bytes: &[u8]) -> Vec<u8> {
    let mut swapped = bytes.to_vec();
    swapped.chunks_exact_mut(2).for_each(<[u8]>::reverse);
    swapped
}

/// The format that `head` has after its bytes are swapped back.
fn swapped_format(head: &[u8], is_header: IsHeader<'_>) -> Option<&'static str> {
    let swapped = swapped_pairs(head.get(..BLOCK_BYTES).unwrap_or(head));
    // The magic of compress has only two bytes, which other data can have by chance.
    let with_magic = archive_format(&swapped, is_header).filter(|format| *format != "compress");
    with_magic.or_else(|| (is_header(&swapped) && !is_header(head)).then_some("archive"))
}

/// Whether `head` starts a layer or an archive after its bytes are swapped back.
pub(crate) fn is_byte_swapped(head: &[u8], is_header: IsHeader<'_>) -> bool {
    swapped_format(head, is_header).is_some()
}

pub(super) fn diagnose(head: &[u8], is_header: IsHeader<'_>) -> Option<Cause> {
    let format = swapped_format(head, is_header)?;
    let message = format!("{format} with each pair of bytes swapped, as by `dd conv=swab`");
    Some(Cause::new(&code::MANGLED_SWAPPED, message))
}

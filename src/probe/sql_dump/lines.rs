//! Splits a dump by `mysqldump` or phpMyAdmin into lines. Both programs escape the line ends in values, so the lines
//! reflect the structure of the dump.

/// Only this many bytes at the start of a line are kept, because a line with rows can have gigabytes.
pub(super) const MAX_LINE_BYTES: usize = 512;

pub(super) type LineReader = veritar_core::Lines<MAX_LINE_BYTES>;

/// Returns the text after the first occurrence of `marker`.
pub(super) fn text_after<'a>(text: &'a [u8], marker: &[u8]) -> Option<&'a [u8]> {
    let start = memchr::memmem::find(text, marker)?.saturating_add(marker.len());
    text.get(start..)
}

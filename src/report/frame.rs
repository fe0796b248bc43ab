//! Writes the frames of an archive as text. Each line has the offset, the length, the kind and, for a header, the path.

use std::io::{self, Write};
use veritar_core::escaped;

/// A contiguous part of an archive: a header, payload, padding, the end marker…
#[derive(Debug, Clone, Copy)]
pub struct ListedFrame<'a> {
    /// The offset in the archive.
    pub offset: u64,
    /// The length in bytes.
    pub bytes: u64,
    /// The kind of frame.
    pub what: &'static str,
    /// The member's path if this is its header, otherwise empty.
    pub path: &'a [u8],
}

/// Writes the line of `frame`.
///
/// # Errors
/// The output could not be written.
pub fn write_frame(out: &mut dyn Write, frame: &ListedFrame<'_>) -> io::Result<()> {
    let ListedFrame { offset, bytes, what, path } = frame;
    match path {
        [] => writeln!(out, "{offset:>12} {bytes:>12}  {what}"),
        path => writeln!(out, "{offset:>12} {bytes:>12}  {what:<17} {}", escaped(path)),
    }
}

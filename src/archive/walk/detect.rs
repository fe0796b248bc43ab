//! Detects tar and cpio by their first bytes, and distinguishes an empty archive from a file of zeros.

use std::io;

use veritar_core::code::{self, Code};
use veritar_core::{Depth, Finding, Location, escaped};
use veritar_envelope::{
    DIAGNOSIS_BYTES, Format, MAX_EMPTY_ARCHIVE_BYTES, all_zeros, describe_unknown, diagnose, diagnose_zero_start,
    find_headers,
};
use veritar_io::Source;

use super::compressed_rest::decompress;
use super::tar_walk::WalkSummary;
use crate::cpio::{CpioVariant, find_header};
use crate::tar::{BLOCK_BYTES, Dialect, RawHeader};
use veritar_core::Limits;
use veritar_envelope::sniff;
use veritar_io::{MemorySource, leading_zeros};

/// Bytes quoted of content that is no tar.
const QUOTED_BYTES: usize = 48;

/// Whether `head` starts an intact tar. The magic comes first: the checksum of a header costs as much as hashing a small member.
#[must_use]
pub fn is_tar(head: &[u8]) -> bool {
    head.get(257..262) == Some(b"ustar") && RawHeader::first(head).is_some_and(RawHeader::is_valid)
}

/// Whether `source` holds a cpio archive, damaged or not. With `salvage`, it is in memory, and its beginning may be lost.
///
/// # Errors
/// The source could not be read.
pub fn is_cpio(source: &mut dyn Source, salvage: bool) -> io::Result<bool> {
    // A tar begins with a name, which can be anything.
    if RawHeader::is_header(source.peek(BLOCK_BYTES)?) {
        return Ok(false);
    }
    let all = source.peek(DIAGNOSIS_BYTES)?;
    let head = all.get(..DIAGNOSIS_BYTES).unwrap_or(all);
    let has_later_header = || {
        // Each format may have the other one among its members.
        let tar = find_headers(all, &RawHeader::is_header).next().unwrap_or(all.len());
        find_header(all.get(..tar).unwrap_or(all), None).is_some()
    };
    Ok(CpioVariant::detect(head).is_some() || if salvage { has_later_header() } else { is_initramfs_after_zeros(head) })
}

/// Whether `head` has zeros, and then the first archive of an initramfs, plain or compressed.
///
/// The zeros may also have replaced whole members or archives. The parser warns if there are enough of them for that.
fn is_initramfs_after_zeros(head: &[u8]) -> bool {
    let zeros = leading_zeros(head);
    let Some(rest) = head.get(zeros..).filter(|_| zeros > 0) else { return false };
    let starts_archive = |bytes: &[u8]| CpioVariant::detect(bytes).is_some_and(CpioVariant::is_new);
    let Some(format) = sniff(rest).filter(|format| format.is_compression()) else { return starts_archive(rest) };

    let compressed: Box<dyn Source> = Box::new(MemorySource::new(rest.to_vec()));
    let content = decompress(format, Box::new(compressed), Depth::default(), &Limits::default());
    content.is_ok_and(|mut content| content.peek(BLOCK_BYTES).is_ok_and(starts_archive))
}

/// Checks the first bytes of `source`: `None` if they start a tar, damaged or not, otherwise what they are instead.
///
/// # Errors
/// The source could not be read.
pub fn detect_non_tar(source: &mut dyn Source) -> io::Result<Option<(&'static Code, String)>> {
    // Cut to the size asked for: a map lends the whole file, a pipe what has arrived, and both must give the same result.
    let head = source.peek(BLOCK_BYTES)?;
    let header = RawHeader::first(head.get(..BLOCK_BYTES).unwrap_or(head));
    if header.is_some_and(RawHeader::is_valid) {
        return Ok(None);
    }
    let is_zero = header.is_some_and(RawHeader::is_zero);
    let head = source.peek(DIAGNOSIS_BYTES)?;
    let head = head.get(..DIAGNOSIS_BYTES).unwrap_or(head);
    let cause = if is_zero { diagnose_zero_start(head) } else { diagnose(head, &RawHeader::is_header) };
    if is_zero || cause.is_some() {
        return Ok(cause.map(|cause| (cause.code, cause.message)));
    }
    // A damaged or truncated first header is damage to a tar, not another format.
    let has_magic = RawHeader::first(head).is_some_and(|header| header.dialect() != Dialect::V7);
    if has_magic || head.get(257..262).is_some_and(|magic| magic == b"ustar") {
        return Ok(None);
    }
    let start = escaped(head.get(..QUOTED_BYTES).unwrap_or(head));
    let message = if head.len() < BLOCK_BYTES {
        format!("only {} bytes, starting with \"{start}\"; the smallest tar has {BLOCK_BYTES}", head.len())
    } else {
        let hint = describe_unknown(head, &RawHeader::is_header);
        let hint = hint.map_or_else(String::new, |hint| format!("; {hint}"));
        format!("starts with \"{start}\"{hint}")
    };
    Ok(Some((&code::SOURCE_UNRECOGNISED, message)))
}

/// The finding for an archive without members; `is_clean` if the walk reported nothing else.
#[must_use]
pub fn no_members_finding(summary: &WalkSummary, depth: Depth, is_clean: bool) -> Option<Finding> {
    if summary.counts.members > 0 || !summary.is_complete || summary.is_stopped {
        return None;
    }
    let location = Location::at(depth, 0);
    let bytes = summary.counts.total_bytes();
    let is_all_zeros = summary.counts.end_marker_bytes + summary.counts.trailer_bytes == bytes
        && is_clean
        && summary.format == Format::Tar
        && (bytes > MAX_EMPTY_ARCHIVE_BYTES || !bytes.is_multiple_of(BLOCK_BYTES as u64));
    Some(if is_all_zeros {
        let cause = all_zeros(bytes);
        Finding::new(cause.code, location, cause.message)
    } else {
        Finding::new(&code::TAR_NO_MEMBERS, location, "end-of-archive marker without any member before it")
    })
}

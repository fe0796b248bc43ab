//! Detects tar and cpio by their first bytes, and distinguishes an empty archive from a file of zeros.

use std::io;

use veritar_core::code::{self, Code};
use veritar_core::{Depth, Finding, Limits, Location, before_secret, escaped};
use veritar_envelope::{
    DIAGNOSIS_BYTES, Format, MAX_EMPTY_ARCHIVE_BYTES, all_zeros, describe_unknown, diagnose, diagnose_zero_start,
    find_headers, sniff,
};
use veritar_io::{MemorySource, Source, leading_zeros};

use super::compressed_rest::decompress;
use super::tar_walk::WalkSummary;
use crate::cpio::{CpioVariant, find_header};
use crate::tar::{BLOCK_BYTES, Dialect, RawHeader, has_ustar_magic};

/// The number of bytes that a message quotes from content that is not a tar.
const QUOTED_BYTES: usize = 48;

/// Whether `head` starts an intact tar. The magic is checked first, because verifying the checksum of a header costs as
/// much as hashing a small member.
#[must_use]
pub fn is_tar(head: &[u8]) -> bool {
    has_ustar_magic(head) && RawHeader::is_header(head)
}

/// Whether `source` holds a cpio archive, which may be damaged. With `salvage`, the source must be in memory, and the
/// beginning of the archive may be lost.
///
/// # Errors
/// The source could not be read.
pub fn is_cpio(source: &mut dyn Source, salvage: bool) -> io::Result<bool> {
    // A tar begins with a name, which can be anything.
    if RawHeader::is_header(source.peek(BLOCK_BYTES)?) {
        return Ok(false);
    }

    let available = source.peek(DIAGNOSIS_BYTES)?;
    let head = available.get(..DIAGNOSIS_BYTES).unwrap_or(available);
    if CpioVariant::detect(head).is_some() {
        return Ok(true);
    }
    Ok(if salvage { has_cpio_header_before_tar(available) } else { is_initramfs_after_zeros(head) })
}

/// Whether `input` has a cpio header before its first tar header. The order decides, because an archive in either
/// format may have the other format among its members.
fn has_cpio_header_before_tar(input: &[u8]) -> bool {
    let first_tar_header = find_headers(input, &RawHeader::is_header).next().unwrap_or(input.len());
    find_header(input.get(..first_tar_header).unwrap_or(input), None).is_some()
}

/// Whether `head` has zeros, and then the first archive of an initramfs, plain or compressed.
///
/// The zeros could also be damage. The parser warns if they are long enough to have replaced an archive.
fn is_initramfs_after_zeros(head: &[u8]) -> bool {
    let zeros = leading_zeros(head);
    if zeros == 0 {
        return false;
    }
    let rest = head.get(zeros..).unwrap_or_default();
    let starts_archive = |bytes: &[u8]| CpioVariant::detect(bytes).is_some_and(CpioVariant::is_new);
    let Some(format) = sniff(rest).filter(|format| format.is_compression()) else { return starts_archive(rest) };

    let compressed: Box<dyn Source> = Box::new(MemorySource::new(rest.to_vec()));
    let content = decompress(format, Box::new(compressed), Depth::default(), &Limits::default());
    content.is_ok_and(|mut content| content.peek(BLOCK_BYTES).is_ok_and(starts_archive))
}

/// Checks the first bytes of `source`. Returns `None` if they start a tar, which may be damaged. Otherwise, it returns
/// the code and message of a finding that says what they are.
///
/// # Errors
/// The source could not be read.
pub fn detect_non_tar(source: &mut dyn Source) -> io::Result<Option<(&'static Code, String)>> {
    // `peek` may return more than was requested, such as a whole mapped file. The head is truncated so that the result
    // is the same for every source.
    let head = source.peek(BLOCK_BYTES)?;
    let header = RawHeader::first(head.get(..BLOCK_BYTES).unwrap_or(head));
    if header.is_some_and(RawHeader::is_valid) {
        return Ok(None);
    }

    let is_zero = header.is_some_and(RawHeader::is_zero);
    let head = source.peek(DIAGNOSIS_BYTES)?;
    let head = head.get(..DIAGNOSIS_BYTES).unwrap_or(head);
    let cause = if is_zero { diagnose_zero_start(head) } else { diagnose(head, &RawHeader::is_header) };
    // A block of zeros without a known cause is read as the start of an empty tar.
    if is_zero || cause.is_some() {
        return Ok(cause.map(|cause| (cause.code, cause.message)));
    }

    // A damaged or truncated first header is damage to a tar, not another format.
    let has_magic = RawHeader::first(head).is_some_and(|header| header.dialect() != Dialect::V7);
    if has_magic || has_ustar_magic(head) {
        return Ok(None);
    }

    if has_cpio_header_before_tar(head) {
        let message = "the file starts in the middle of a cpio archive, like a later volume; give the first volume \
                       instead, or list this one with `--salvage`";
        return Ok(Some((&code::SOURCE_UNRECOGNISED, message.to_owned())));
    }

    let start = escaped(before_secret(head.get(..QUOTED_BYTES).unwrap_or(head)));
    let message = if head.len() < BLOCK_BYTES {
        format!("only {} bytes, starting with \"{start}\"; the smallest tar has {BLOCK_BYTES}", head.len())
    } else {
        let hint = describe_unknown(head, &RawHeader::is_header);
        let hint = hint.map_or_else(String::new, |hint| format!("; {hint}"));
        format!("starts with \"{start}\"{hint}")
    };
    Ok(Some((&code::SOURCE_UNRECOGNISED, message)))
}

/// Returns the finding for an archive without members. `is_clean` means that the walk reported nothing else.
#[must_use]
pub fn no_members_finding(summary: &WalkSummary, depth: Depth, is_clean: bool) -> Option<Finding> {
    if summary.counts.members > 0 || !summary.is_complete || summary.is_stopped {
        return None;
    }
    let location = Location::at(depth, 0);
    let bytes = summary.counts.total_bytes();

    // An empty tar also consists of zeros, so only the size distinguishes it from a file that was overwritten.
    let has_only_zeros = is_clean && summary.counts.end_marker_bytes + summary.counts.trailer_bytes == bytes;
    let has_size_of_empty_tar = bytes <= MAX_EMPTY_ARCHIVE_BYTES && bytes.is_multiple_of(BLOCK_BYTES as u64);
    let is_all_zeros = has_only_zeros && summary.format == Format::Tar && !has_size_of_empty_tar;
    Some(if is_all_zeros {
        let cause = all_zeros(bytes);
        Finding::new(cause.code, location, cause.message)
    } else if summary.format == Format::Zip {
        Finding::new(&code::TAR_NO_MEMBERS, location, "the zip file has no members")
    } else {
        Finding::new(&code::TAR_NO_MEMBERS, location, "end-of-archive marker without any member before it")
    })
}

//! Defines the mark with which `veritar backup` ends the innermost layer of a backup that did not finish.
//!
//! The layers of such a file are valid, so that all of its content can be read. The mark keeps it from passing for a
//! good backup after it has been separated from its report. Other programs skip the mark.
//!
//! A layer reports the mark as a warning, because salvaging would take an error for damage to that layer.

/// Stored files contain this text, so it must never change.
pub(crate) const TEXT: &[u8] = b"veritar: this backup did not finish";
pub(crate) const TEXT_BYTES: u8 = 35;

pub(crate) const MESSAGE: &str = "a mark in the file says that this backup did not finish";

/// Returns an empty gzip member with the mark as its comment (RFC 1952, section 2.3).
#[must_use]
pub fn gzip_failure_mark() -> Vec<u8> {
    let header_with_comment: &[u8] = &[0x1F, 0x8B, 8, 0x10, 0, 0, 0, 0, 0, 0xFF];
    let empty_block = [3, 0];
    let checksum_and_length = [0; 8];
    [header_with_comment, TEXT, b"\0", &empty_block, &checksum_and_length].concat()
}

/// Returns a skippable zstd frame with the mark (RFC 8878, section 3.1.2).
#[must_use]
pub fn zstd_failure_mark() -> Vec<u8> {
    [&[0x50, 0x2A, 0x4D, 0x18, TEXT_BYTES, 0, 0, 0], TEXT].concat()
}

/// Returns a padding packet with the mark (RFC 9580, section 5.14). It belongs after the literal packet, inside the
/// encryption.
#[must_use]
pub fn openpgp_failure_mark() -> Vec<u8> {
    [&[0xC0 | 21, TEXT_BYTES], TEXT].concat()
}

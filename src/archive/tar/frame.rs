//! The results of the parser. Each call returns one [`Step`], which usually holds the [`Frame`] at the start of the
//! input.

use super::extension::ExtensionKind;
use super::member::Member;

/// The answer of [`Parser::step`](super::Parser::step).
#[derive(Debug)]
pub enum Step<'a> {
    /// The parser needs at least this many bytes in one piece: call it again with more input, or with `at_end`.
    Need(usize),
    /// The input starts with a frame.
    Frame {
        /// Bytes to drop from the start of the input before the next call.
        consumed: usize,
        /// The frame that these bytes form.
        frame: Frame<'a>,
    },
    /// The input is over.
    End,
}

/// A part of a tar.
#[derive(Debug)]
pub enum Frame<'a> {
    /// A member header. The payload follows, in frames of its own.
    Member(Member<'a>),
    /// An extension header with its payload. The parser applies its values to the next member.
    Extension(ExtensionKind),
    /// A part of a sparse map.
    SparseMap,
    /// This many zeros of a sparse file, which are not stored. Consumes nothing.
    Hole(u64),
    /// This many bytes of payload follow. Consumes nothing: read or skip them, then call
    /// [`Parser::advance`](super::Parser::advance).
    Payload(u64),
    /// Zeros between a payload and the next block.
    Padding,
    /// A zero block of the end-of-archive marker.
    EndMarker,
    /// Bytes after the end-of-archive marker: zeros up to a whole record, or trailing data.
    Trailer,
    /// Bytes after damage, where no header was found.
    Lost,
}

/// The end-of-archive marker: two zero blocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum EndMarker {
    /// Both blocks are present.
    Complete,
    /// Only one block is present.
    Short,
    /// The archive has no marker.
    #[default]
    Missing,
}

impl EndMarker {
    /// Returns the word that reports use.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Complete => "whole",
            Self::Short => "short",
            Self::Missing => "missing",
        }
    }
}

/// The number of bytes in each kind of frame. The byte counts add up to the length of the input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ByteCounts {
    /// Number of members, in all archives of the input.
    pub members: u64,
    /// Number of archives after the first one's end-of-archive marker.
    pub further_archives: u64,
    /// Member headers, extension headers with their payloads, and sparse maps.
    pub header_bytes: u64,
    /// Payloads.
    pub payload_bytes: u64,
    /// Padding.
    pub padding_bytes: u64,
    /// End-of-archive markers.
    pub end_marker_bytes: u64,
    /// Everything after an end-of-archive marker.
    pub trailer_bytes: u64,
    /// Everything after damage.
    pub lost_bytes: u64,
}

impl ByteCounts {
    /// The sum of all bytes.
    #[must_use]
    pub fn total_bytes(&self) -> u64 {
        [
            self.header_bytes,
            self.payload_bytes,
            self.padding_bytes,
            self.end_marker_bytes,
            self.trailer_bytes,
            self.lost_bytes,
        ]
        .iter()
        .fold(0, |sum, bytes| sum.saturating_add(*bytes))
    }
}

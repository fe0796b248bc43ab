//! Detects parser differentials. These are cases in which other tar programs (*readers*) list different members than
//! this parser does.
//!
//! If readers disagree on the size of a payload, they look for the next header at different offsets. [`AlternateChain`]
//! follows the headers that the other readers find, until they arrive at the same header as this parser or stop.
//!
//! The other readers may reach an invalid header before they find any member of their own. That is only reported if
//! they miss members, and if a real program is known to behave like them ([`AlternateSize::is_known`]).

use std::fmt;
use std::ops::ControlFlow;

use veritar_core::{escaped, to_u64};

use super::extension::ExtensionKind;
use super::header::{BLOCK_BYTES, RawHeader};

/// These readers misread the V7 format, in which a link never has a payload.
pub(super) const V7_LINK_READERS: &str = "expect payload after a hard link of V7";

/// Later formats allow such a payload, so a member that these readers miss is hidden from real programs.
pub(super) const LINK_READERS: &str = "expect payload after a hard link";

/// How other readers see a part of the archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Differential {
    /// Describes the other readers, as a clause that follows "readers that".
    pub readers: &'static str,
    /// The members that only the other readers list.
    pub extra: MemberNames,
    /// Members that only this parser lists.
    pub missing: MemberNames,
    /// The point at which the disagreement ends.
    pub end: DifferentialEnd,
}

/// How a [`Differential`] ends, with the offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DifferentialEnd {
    /// All readers find the same header.
    Rejoined(u64),
    /// The other readers reach zeros or the end of the input, and stop.
    Stopped(u64),
    /// The other readers find no valid header.
    InvalidHeader(u64),
}

/// The first few names, and how many there are.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MemberNames {
    names: Vec<Vec<u8>>,
    count: u64,
}

impl Differential {
    /// Whether the other readers get a plausible result. This is false if they fail at an invalid header before they
    /// have found any member of their own.
    #[must_use]
    pub fn is_consistent(&self) -> bool {
        self.extra.count > 0 || !matches!(self.end, DifferentialEnd::InvalidHeader(_))
    }
}

impl MemberNames {
    fn push(&mut self, name: &[u8]) {
        const MAX_NAMES: usize = 4;
        const MAX_NAME_BYTES: usize = 255;
        self.count = self.count.saturating_add(1);
        if self.names.len() < MAX_NAMES {
            self.names.push(name.get(..MAX_NAME_BYTES).unwrap_or(name).to_vec());
        }
    }
}

impl fmt::Display for MemberNames {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, name) in self.names.iter().enumerate() {
            write!(f, "{}\"{}\"", if index == 0 { "" } else { ", " }, escaped(name))?;
        }
        match self.count.saturating_sub(to_u64(self.names.len())) {
            0 => Ok(()),
            more => write!(f, " and {more} more"),
        }
    }
}

impl fmt::Display for Differential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { readers, extra, missing, end } = self;
        match (extra.count, missing.count) {
            (0, 0) => write!(f, "readers that {readers} continue elsewhere"),
            (0, _) => write!(f, "readers that {readers} miss {missing}"),
            (_, 0) => write!(f, "readers that {readers} also list {extra}"),
            _ => write!(f, "readers that {readers} list {extra} instead of {missing}"),
        }?;
        match end {
            DifferentialEnd::Rejoined(offset) => write!(f, "; all agree again from byte {offset}"),
            DifferentialEnd::Stopped(offset) => write!(f, "; they stop at byte {offset}"),
            DifferentialEnd::InvalidHeader(offset) => write!(f, "; they find no header at byte {offset}"),
        }
    }
}

/// A different payload size that some readers assume for a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct AlternateSize {
    pub(super) bytes: u64,
    /// Describes those readers, as a clause that follows "readers that".
    pub(super) readers: &'static str,
    /// Whether such readers are known to exist. If so, the difference is reported even if they find no header.
    pub(super) is_known: bool,
}

/// The chain of headers that other readers follow.
#[derive(Debug)]
pub(super) struct AlternateChain {
    /// Offset of the header on whose payload size readers disagree.
    pub(super) start: u64,
    /// Where the other readers look for their next header.
    pub(super) next_header: u64,
    size: AlternateSize,
    extra: MemberNames,
    missing: MemberNames,
}

impl AlternateChain {
    pub(super) fn new(start: u64, next_header: u64, size: AlternateSize) -> Self {
        Self { start, next_header, size, extra: MemberNames::default(), missing: MemberNames::default() }
    }

    /// Adds a member that the other readers treat as payload.
    pub(super) fn add_missing(&mut self, name: &[u8]) {
        self.missing.push(name);
    }

    /// Reads the next header of the other readers from `block`, which this parser treats as payload. Breaks at the end
    /// of the chain, with the difference to report, if any.
    pub(super) fn follow(&mut self, block: Option<RawHeader<'_>>) -> ControlFlow<Option<Differential>> {
        let offset = self.next_header;
        let Some(header) = block else { return ControlFlow::Break(self.end_without_header(offset)) };
        if header.is_zero() {
            // The other readers stop here and this parser does not, which is a difference in itself.
            return ControlFlow::Break(Some(self.end(DifferentialEnd::Stopped(offset))));
        }

        let size = header.size().ok().and_then(|size| size.unsigned());
        let size = match size {
            Some(size) if header.is_valid() => size,
            _ => return ControlFlow::Break(self.end_without_header(offset)),
        };
        if ExtensionKind::of(header.typeflag()).is_none() {
            self.extra.push(header.name());
        }

        // Most readers assume that links, devices, directories and FIFOs have no payload.
        let payload_bytes = if matches!(header.typeflag(), b'1'..=b'6') { 0 } else { size };
        match next_header(offset.saturating_add(to_u64(BLOCK_BYTES)), payload_bytes) {
            Some(next) => {
                self.next_header = next;
                ControlFlow::Continue(())
            }
            None => ControlFlow::Break(self.end_without_header(offset)),
        }
    }

    /// Ends the chain where both sides look for a header at the same offset.
    pub(super) fn rejoin(&mut self) -> Option<Differential> {
        let end = DifferentialEnd::Rejoined(self.next_header);
        self.has_difference().then(|| self.end(end))
    }

    /// Ends the chain at the end of the input.
    pub(super) fn stop(&mut self) -> Option<Differential> {
        let end = DifferentialEnd::Stopped(self.next_header);
        self.has_difference().then(|| self.end(end))
    }

    /// Ends the chain at `offset`, where the other readers find no header.
    pub(super) fn end_without_header(&mut self, offset: u64) -> Option<Differential> {
        let is_reported = self.extra.count > 0 || (self.size.is_known && self.missing.count > 0);
        is_reported.then(|| self.end(DifferentialEnd::InvalidHeader(offset)))
    }

    fn has_difference(&self) -> bool {
        self.extra.count > 0 || self.missing.count > 0
    }

    fn end(&mut self, end: DifferentialEnd) -> Differential {
        let readers = self.size.readers;
        Differential {
            readers,
            extra: std::mem::take(&mut self.extra),
            missing: std::mem::take(&mut self.missing),
            end,
        }
    }
}

/// The offset of the header after a payload of `bytes` that starts at `offset`.
pub(super) fn next_header(offset: u64, bytes: u64) -> Option<u64> {
    bytes.checked_next_multiple_of(to_u64(BLOCK_BYTES)).and_then(|padded| offset.checked_add(padded))
}

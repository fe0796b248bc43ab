//! Examines the bytes around damage in a tar, to explain why a header is missing or what the trailing data is.

use std::io;

use veritar_core::{Depth, Finding, Location, code};
use veritar_envelope::{DIAGNOSIS_BYTES, MissingHeader, diagnose_missing_header, quoted_log_line};
use veritar_io::{Source, leading_zeros};

use super::pixz_index::PixzIndex;
use crate::tar::{AnomalyKind, Frame, Parser, RawHeader};

/// A frame that no intact archive has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DamagedFrame {
    /// Bytes that are not a header, at an offset where a header should be.
    LostSync,
    /// Data after the end-of-archive marker.
    Trailer { bytes: usize },
}

impl DamagedFrame {
    pub(super) fn of(frame: &Frame<'_>, bytes: usize) -> Option<Self> {
        match frame {
            Frame::Lost => Some(Self::LostSync),
            Frame::Trailer => Some(Self::Trailer { bytes }),
            _ => None,
        }
    }
}

/// The result of examining the data after the end-of-archive marker.
#[derive(Default, PartialEq, Eq)]
enum TrailingData {
    /// Only zeros have been seen so far.
    #[default]
    NotSeen,
    /// The data is log text, and this is its first line in quotes.
    LogText(String),
    Other,
}

/// The clues to the cause of damage that the walk has collected.
#[derive(Default)]
pub(super) struct DamageContext {
    /// The diagnosis of the most recent invalid header.
    lost: MissingHeader,
    lost_sync_count: u32,
    trailer: TrailingData,
    index: PixzIndex,
}

/// The maximum number of invalid headers that are examined. Each costs a search through [`DIAGNOSIS_BYTES`], and
/// further findings with the same code are only counted anyway.
const MAX_EXAMINED: u32 = 100;

/// Bytes of trailing data that are examined.
const TRAILER_BYTES: usize = 256;

impl DamageContext {
    /// Examines the bytes ahead of `source`, where `frame` begins.
    pub(super) fn examine(&mut self, frame: DamagedFrame, parser: &Parser, source: &mut dyn Source) -> io::Result<()> {
        match frame {
            // An invalid header causes a series of lost frames. Only the first of them is examined, and it is
            // recognised by its anomaly. Beyond the limit, the old diagnosis is cleared so that it is not reported
            // again.
            DamagedFrame::LostSync if parser.has_anomalies() && self.lost_sync_count >= MAX_EXAMINED => {
                self.lost = MissingHeader::default();
            }
            DamagedFrame::LostSync if parser.has_anomalies() => {
                self.lost_sync_count += 1;
                let window = source.peek(DIAGNOSIS_BYTES)?;
                let window = window.get(..DIAGNOSIS_BYTES).unwrap_or(window);
                self.lost = diagnose_missing_header(window, parser.is_previous_intact(), &RawHeader::is_header);
            }
            DamagedFrame::LostSync => {}
            DamagedFrame::Trailer { bytes } => self.examine_trailer(bytes, source)?,
        }
        Ok(())
    }

    fn examine_trailer(&mut self, bytes: usize, source: &mut dyn Source) -> io::Result<()> {
        let trailer = source.peek(bytes)?;
        let trailer = trailer.get(..bytes).unwrap_or(trailer);
        let is_before_data = self.trailer == TrailingData::NotSeen;
        let zeros = if is_before_data { leading_zeros(trailer) } else { 0 };
        let data = trailer.get(zeros..).unwrap_or_default();
        self.index.update(data);

        if is_before_data && !data.is_empty() {
            let window = source.peek(zeros + TRAILER_BYTES)?;
            let text = window.get(zeros..).unwrap_or_default();
            self.trailer = match quoted_log_line(text.get(..TRAILER_BYTES).unwrap_or(text)) {
                Some(line) => TrailingData::LogText(line),
                None => TrailingData::Other,
            };
        }
        Ok(())
    }

    /// Returns the text to append to the message of an anomaly in a tar at `depth`. It may be empty.
    pub(super) fn details(&self, kind: &AnomalyKind, depth: Depth) -> String {
        match (kind, self.lost.misaligned_header, &self.trailer) {
            (AnomalyKind::InvalidHeader { .. }, Some(bytes), _) => {
                let cause = match depth {
                    Depth(0) => "bytes before it were removed or inserted, such as error output (`2>&1`)",
                    // Most decoders continue after corrupted input, and then produce more or fewer bytes than the
                    // original had.
                    _ => "the layer around the tar is damaged, or bytes before it were removed or inserted",
                };
                format!("; the next member header follows {bytes} bytes later, not on a block boundary, so {cause}")
            }
            (AnomalyKind::TrailingData { .. }, _, TrailingData::LogText(line)) => {
                format!("; it is log text, starting with {line}")
            }
            _ => String::new(),
        }
    }

    /// Returns the finding that replaces an anomaly if it has turned out to be harmless.
    pub(super) fn harmless(&self, kind: &AnomalyKind, location: &Location) -> Option<Finding> {
        let AnomalyKind::TrailingData { bytes } = kind else { return None };
        let message = format!("pixz index of {bytes} bytes after the end-of-archive marker");
        self.index.is_complete().then(|| Finding::new(&code::TAR_INDEX, location.clone(), message))
    }

    /// Returns a separate finding for the cause of an anomaly, if the bytes have revealed it.
    pub(super) fn cause(&self, kind: &AnomalyKind, location: &Location) -> Option<Finding> {
        if !matches!(kind, AnomalyKind::InvalidHeader { .. }) {
            return None;
        }
        let cause = self.lost.cause.as_ref()?;
        Some(Finding::new(cause.code, location.clone(), cause.message.clone()))
    }
}

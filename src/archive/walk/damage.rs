//! Explains damage where the walk meets it: why sync was lost, and what the trailing data is.

use std::io;

use veritar_core::{Depth, Finding, Location, code};
use veritar_envelope::{DIAGNOSIS_BYTES, MissingHeader, diagnose_missing_header, quoted_log_line};
use veritar_io::{Source, leading_zeros};

use super::pixz_index::PixzIndex;
use crate::tar::{AnomalyKind, Frame, Parser, RawHeader};

/// A frame that no intact archive has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DamagedFrame {
    /// Bytes that are no header, where one should be.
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

/// What the bytes around damage reveal about its cause.
#[derive(Default)]
pub(super) struct DamageContext {
    lost: MissingHeader,
    lost_sync_count: u32,
    /// Set once the trailing data was examined: its first line if it is log text.
    trailer: Option<Option<String>>,
    index: PixzIndex,
}

/// Places of lost sync that are examined: each costs a window, and further findings of a code are only counted.
const MAX_EXAMINED: u32 = 100;

/// Bytes of trailing data that are examined.
const TRAILER_BYTES: usize = 256;

impl DamageContext {
    /// Examines the bytes ahead of `source`, where `frame` begins.
    pub(super) fn examine(&mut self, frame: DamagedFrame, parser: &Parser, source: &mut dyn Source) -> io::Result<()> {
        match frame {
            DamagedFrame::LostSync if parser.has_anomalies() && self.lost_sync_count >= MAX_EXAMINED => {
                self.lost = MissingHeader::default();
            }
            DamagedFrame::LostSync if parser.has_anomalies() => {
                self.lost_sync_count += 1;
                let window = source.peek(DIAGNOSIS_BYTES)?;
                let window = window.get(..DIAGNOSIS_BYTES).unwrap_or(window);
                self.lost = diagnose_missing_header(window, parser.is_previous_intact(), &RawHeader::is_header);
            }
            DamagedFrame::Trailer { bytes } => {
                let trailer = source.peek(bytes)?;
                let trailer = trailer.get(..bytes).unwrap_or(trailer);
                let zeros = if self.trailer.is_none() { leading_zeros(trailer) } else { 0 };
                let data = trailer.get(zeros..).unwrap_or_default();
                self.index.update(data);
                if self.trailer.is_none() && !data.is_empty() {
                    let window = source.peek(zeros + TRAILER_BYTES)?;
                    let text = window.get(zeros..).unwrap_or_default();
                    self.trailer = Some(quoted_log_line(text.get(..TRAILER_BYTES).unwrap_or(text)));
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// What to add to the message of an anomaly in a tar at `depth`.
    pub(super) fn details(&self, kind: &AnomalyKind, depth: Depth) -> String {
        match (kind, self.lost.misaligned_header, &self.trailer) {
            (AnomalyKind::InvalidHeader { .. }, Some(bytes), _) => {
                let cause = match depth {
                    Depth(0) => "bytes were inserted before it, such as error output (`2>&1`), or removed",
                    // Most decoders go on after changed bytes, and write more or fewer than there were.
                    _ => "the layer around the tar is damaged, or bytes were inserted before it or removed",
                };
                format!("; the next member header follows {bytes} bytes later, off a block boundary: {cause}")
            }
            (AnomalyKind::TrailingData { .. }, _, Some(Some(line))) => {
                format!("; it is log text, starting with {line}")
            }
            _ => String::new(),
        }
    }

    /// The finding in place of an anomaly that turned out to be harmless.
    pub(super) fn harmless(&self, kind: &AnomalyKind, location: &Location) -> Option<Finding> {
        let AnomalyKind::TrailingData { bytes } = kind else { return None };
        let message = format!("pixz index of {bytes} bytes after the end-of-archive marker");
        self.index.is_complete().then(|| Finding::new(&code::TAR_INDEX, location.clone(), message))
    }

    /// The cause of an anomaly as a finding of its own, where the bytes reveal it.
    pub(super) fn cause(&self, kind: &AnomalyKind, location: &Location) -> Option<Finding> {
        let cause = self.lost.cause.as_ref().filter(|_| matches!(kind, AnomalyKind::InvalidHeader { .. }))?;
        Some(Finding::new(cause.code, location.clone(), cause.message.clone()))
    }
}

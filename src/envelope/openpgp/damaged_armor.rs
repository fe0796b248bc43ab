//! Removes the ASCII armor (the base64 text form) from a damaged message.
//!
//! All lines except the last have the same length, which tells how many bytes a damaged line held. Those bytes are
//! replaced by zeros.

use std::io;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use veritar_core::Condition;

use super::armor::{MAX_PREAMBLE_BYTES, is_armored_message};
use crate::salvaged::{Collector, Salvaged};

/// The longest line that RFC 9580 allows.
const MAX_WIDTH: usize = 76;

/// Whether a message begins with armor.
pub(crate) fn is_armored(message: &[u8]) -> bool {
    is_armored_message(message.get(..MAX_PREAMBLE_BYTES).unwrap_or(message))
}

/// The packets of a message, armored or not.
///
/// # Errors
/// There is not enough temporary space for the packets.
pub(crate) fn without_armor(message: &Salvaged) -> io::Result<Salvaged> {
    if !is_armored(&message.bytes) {
        return Ok(message.clone());
    }
    let lines = message.bytes.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    // The data follows the BEGIN line and the armor headers, and ends at the checksum line or the END line.
    let after_begin = lines.skip_while(|line| !line.ends_with(b"-----")).skip(1);
    let data = after_begin.skip_while(|line| line.is_empty() || line.contains(&b':'));
    let is_end = |line: &&[u8]| line.len() == 5 && line.starts_with(b"=") || line.starts_with(b"-----END");
    let mut lines = data.take_while(|line| !is_end(line)).filter(|line| !line.is_empty()).peekable();
    // The usual width is the median of the first five lines, some of which may be damaged.
    let mut widths: Vec<usize> = lines.clone().take(5).map(<[u8]>::len).collect();
    widths.sort_unstable();
    let width = widths.get(widths.len() >> 1).map_or(0, |width| *width.min(&MAX_WIDTH));
    let mut packets = Collector::for_copy(message);
    while let Some(line) = lines.next() {
        let is_usual = line.len() >= width || lines.peek().is_none();
        if is_usual && let Ok(bytes) = STANDARD.decode(line) {
            packets.add(&bytes, Condition::Unproved)?;
        } else {
            // Damaged line feeds can join several lines, so the length is rounded to a number of usual lines.
            let line_count = line.len().saturating_add(width >> 1).checked_div(width.saturating_add(1)).unwrap_or(0);
            // Four base64 digits stand for three bytes.
            packets.add_lost(line_count.max(1).saturating_mul(width >> 2).saturating_mul(3))?;
        }
    }
    packets.finish()
}

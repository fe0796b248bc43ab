//! Removes the ASCII armor from a damaged message. All lines but the last have the same length, which tells how much a damaged one held.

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
/// There is no space for them.
pub(crate) fn without_armor(message: &Salvaged) -> io::Result<Salvaged> {
    if !is_armored(&message.bytes) {
        return Ok(message.clone());
    }
    let lines = message.bytes.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    let after_begin = lines.skip_while(|line| !line.ends_with(b"-----")).skip(1);
    let data = after_begin.skip_while(|line| line.is_empty() || line.contains(&b':'));
    let is_end = |line: &&[u8]| line.len() == 5 && line.starts_with(b"=") || line.starts_with(b"-----END");
    let mut lines = data.take_while(|line| !is_end(line)).filter(|line| !line.is_empty()).peekable();
    let mut widths: Vec<usize> = lines.clone().take(5).map(<[u8]>::len).collect();
    widths.sort_unstable();
    let width = widths.get(widths.len() >> 1).map_or(0, |width| *width.min(&MAX_WIDTH));
    let mut packets = Collector::for_copy(message);
    while let Some(line) = lines.next() {
        let is_usual = line.len() >= width || lines.peek().is_none();
        match is_usual.then(|| STANDARD.decode(line)) {
            Some(Ok(bytes)) => packets.add(&bytes, Condition::Unproved)?,
            _ => {
                let count = line.len().saturating_add(width >> 1).checked_div(width.saturating_add(1)).unwrap_or(0);
                packets.add_lost(count.max(1).saturating_mul(width >> 2).saturating_mul(3))?;
            }
        }
    }
    packets.finish()
}

//! Undoes reversible changes to an archive: text that was added around it, LF that was converted to CR LF, and swapped
//! bytes.
//!
//! Nothing here proves that the result is right. That is left to the checksums of the archive.

use std::io;

use veritar_core::code::{self, Code};
use veritar_core::{Condition, Depth, Finding, Location, to_u64, to_usize};
use veritar_io::CHUNK_BYTES;

use super::layer::{StrictResult, end_of_intact_data};
use super::{HEAD_BYTES, SalvageContext, sniff_start};
use crate::age::has_converted_header;
use crate::layer_report::Format;
use crate::mangled::{is_byte_swapped, quoted_first_line, swapped_pairs};
use crate::openpgp::{is_armored, starts_encrypted_message};
use crate::salvaged::{Collector, Salvaged};
use crate::temporary_space::TooMuchContent;

/// The longest text that is removed. A verbose log of a large backup fits.
const MAX_TEXT_BYTES: usize = 64 << 20;

/// Shorter text can be the remains of a frame that happen to be printable.
const MIN_CERTAIN_TEXT_BYTES: usize = 8;

/// Binary data can begin with printable bytes, but never with more than this many.
const MAX_PRINTABLE_START_BYTES: usize = 512;

/// A line of base64 with this length is taken for the remains of an armored message.
const MIN_ARMOR_LINE_BYTES: usize = 40;

/// This many CR LF pairs are taken as proof of a conversion. In random data, the chance that so many line feeds all
/// follow a carriage return is one in 10^19.
const MIN_CERTAIN_PAIRS: usize = 8;

/// A backup can pass through a terminal more than once, as with `ssh -t host docker run -t`.
const MAX_CONVERSIONS: usize = 3;

/// A change to an archive that can be undone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Alteration {
    /// Text precedes the data, such as the greeting of a login shell.
    TextBefore {
        /// The length of the text.
        bytes: usize,
        /// The first line of the text, quoted and escaped.
        line: String,
    },
    /// Text follows the data, or lies between two parts of it.
    TextAfter {
        /// The length of the text.
        bytes: usize,
        /// The first line of the text, quoted and escaped.
        line: String,
    },
    /// This many bytes follow a complete backup. They are probably the end of an older file that it has overwritten.
    StaleTail(usize),
    /// This many zeros follow the data.
    ZerosAfter(usize),
    /// A carriage return was inserted before this many line feeds.
    CarriageReturns(usize),
    /// The two bytes of each pair were swapped.
    SwappedBytes,
}

/// A change that was undone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Undone {
    /// The kind of change.
    pub alteration: Alteration,
    /// The place where the change was found.
    pub location: Location,
    /// Whether it is certain that the removed bytes were not part of the archive. This assumes that the archive passes
    /// its checks without them.
    pub is_certain: bool,
}

impl Undone {
    /// Records the removal of `text`, which followed the data at `offset`.
    #[must_use]
    pub fn text_after(depth: Depth, offset: usize, text: &[u8]) -> Self {
        Self {
            alteration: Alteration::TextAfter { bytes: text.len(), line: quoted_first_line(text.trim_ascii_start()) },
            location: Location::at(depth, to_u64(offset)),
            is_certain: is_foreign_text(text),
        }
    }

    /// Records the removal of everything after `end`. Returns `None` if that looks like a further part of the layer,
    /// whose first bytes may be changed or zeroed.
    pub fn stale_tail(depth: Depth, input: &[u8], end: usize) -> Option<Self> {
        const MAGIC_BYTES: usize = 4;

        let tail = input.get(end..).filter(|tail| tail.len() > MAGIC_BYTES)?;
        let equal_bytes = tail.iter().zip(input).take(MAGIC_BYTES).filter(|(own, first)| own == first).count();
        // A decoder may have skipped the zeros, and few frames end with so many.
        let has_zeros = tail.starts_with(&[0; MAGIC_BYTES]) || input.get(..end)?.ends_with(&[0; MAGIC_BYTES]);
        let is_further_part = equal_bytes >= 2 || has_zeros || sniff_start(tail).is_some();
        if is_further_part || is_foreign_text(tail) || !text_before_layer(tail).is_empty() {
            return None;
        }
        Some(Self::without_tail(depth, input, end))
    }

    fn without_tail(depth: Depth, input: &[u8], end: usize) -> Self {
        let alteration = Alteration::StaleTail(input.len().saturating_sub(end));
        Self { alteration, location: Location::at(depth, to_u64(end)), is_certain: false }
    }

    fn at_start(depth: Depth, alteration: Alteration, is_certain: bool) -> Self {
        Self { alteration, location: Location::at(depth, 0), is_certain }
    }

    /// Says what was done, as a clause of a message.
    #[must_use]
    pub fn description(&self) -> String {
        match &self.alteration {
            Alteration::TextBefore { bytes, line } => {
                format!("{bytes} bytes of text before the data were removed ({line})")
            }
            Alteration::TextAfter { line, .. } if line == "\"\"" => "white space after the data was removed".to_owned(),
            Alteration::TextAfter { bytes, line } => {
                format!("{bytes} bytes of text after the data were removed ({line})")
            }
            Alteration::CarriageReturns(count) => {
                format!("the carriage returns before {count} line feeds were removed")
            }
            Alteration::ZerosAfter(bytes) => format!("{bytes} zeros after the data were removed"),
            Alteration::StaleTail(bytes) => format!(
                "{bytes} bytes after a complete backup were left out, because they seem to be the end of an older file; \
                 if they are a second backup, cut them off with `tail -c {bytes}`, and salvage that"
            ),
            Alteration::SwappedBytes => "each pair of bytes was swapped back".to_owned(),
        }
    }

    /// The finding that reports the change.
    #[must_use]
    pub fn finding(&self) -> Finding {
        let code: &Code = match self.alteration {
            Alteration::TextBefore { .. } | Alteration::TextAfter { .. } => &code::MANGLED_LOG,
            Alteration::CarriageReturns(_) => &code::MANGLED_NEWLINES,
            Alteration::ZerosAfter(_) => &code::MANGLED_ZEROS,
            Alteration::StaleTail(_) => &code::COMPRESSED_TRAILING,
            Alteration::SwappedBytes => &code::MANGLED_SWAPPED,
        };
        Finding::new(code, self.location.clone(), format!("to read the archive, {}", self.description()))
    }
}

impl SalvageContext<'_> {
    /// Undoes the changes to a layer or an archive at `depth`, and adds them to `undone`. Text after the data is not
    /// removed here, because only a decoder can tell where the data ends.
    ///
    /// # Errors
    /// A secret could not be fetched, or there is no space for the result.
    pub fn undo(&mut self, input: Salvaged, depth: Depth, undone: &mut Vec<Undone>) -> io::Result<Salvaged> {
        let mut changes = Vec::new();
        match self.try_undo(input.clone(), depth, &mut changes).map_err(io::Error::downcast::<TooMuchContent>) {
            Ok(restored) => {
                undone.append(&mut changes);
                Ok(restored)
            }
            // There is not enough temporary space for a corrected copy, so the input is used unchanged.
            Err(Ok(_)) => Ok(input),
            Err(Err(error)) => Err(error),
        }
    }

    fn try_undo(&mut self, mut input: Salvaged, depth: Depth, undone: &mut Vec<Undone>) -> io::Result<Salvaged> {
        let is_content = (self.is_content)(&input.bytes);
        let is_dump = is_content && !(self.is_header)(&input.bytes);
        if is_dump && let Some(end) = self.end_before_stale_sql(&input.bytes) {
            undone.push(Undone::without_tail(depth, &input.bytes, end));
            return Ok(input.slice(0..end));
        }
        let is_recognised =
            sniff_start(&input.bytes).is_some() || (is_content && !(is_dump && has_warning_before_layer(&input.bytes)));
        if !is_recognised {
            if self.is_swapped(input.bytes.get(..HEAD_BYTES).unwrap_or(&input.bytes)) {
                input = swap_bytes(&input)?;
                undone.push(Undone::at_start(depth, Alteration::SwappedBytes, true));
            } else if let Some(text) = self.text_before_data(&input.bytes) {
                let (bytes, line) = (text.len(), quoted_first_line(text.trim_ascii_start()));
                // Before a plain archive, text can also be the end of a member whose header is lost.
                let is_before_layer = input.bytes.get(bytes..).and_then(sniff_start).is_some();
                let is_certain = is_before_layer && bytes >= MIN_CERTAIN_TEXT_BYTES && is_foreign_text(text);
                undone.push(Undone::at_start(depth, Alteration::TextBefore { bytes, line }, is_certain));
                input = input.slice(bytes..usize::MAX);
            }
        }

        self.undo_line_conversions(input, depth, undone)
    }

    /// Undoes repeated conversions of LF to CR LF, and returns the version of `input` that is most readable.
    fn undo_line_conversions(
        &mut self,
        input: Salvaged,
        depth: Depth,
        undone: &mut Vec<Undone>,
    ) -> io::Result<Salvaged> {
        let mut best = None;
        let mut candidate = input.clone();
        let mut conversions = Vec::new();
        for _ in 0..MAX_CONVERSIONS {
            let Some((shorter, conversion)) = undo_line_feeds(&candidate, depth)? else { break };
            conversions.push(conversion);
            if self.is_improvement(best.as_ref().unwrap_or(&input), &shorter, depth)? {
                undone.append(&mut conversions);
                best = Some(shorter.clone());
            }
            candidate = shorter;
        }
        match best {
            Some(restored) => self.without_final_return(restored, depth),
            None => Ok(input),
        }
    }

    /// Removes a carriage return at the very end of an age file, if the file is only intact without it. Programs such
    /// as `sed` also add one to a last line that has no line feed. Other formats mark their end, and see it as trailing
    /// text.
    fn without_final_return(&mut self, restored: Salvaged, depth: Depth) -> io::Result<Salvaged> {
        if sniff_start(&restored.bytes) != Some(Format::Age) || !restored.bytes.ends_with(b"\r") {
            return Ok(restored);
        }
        let shorter = restored.slice(0..restored.bytes.len().saturating_sub(1));
        let strict = StrictResult::decode(Format::Age, &shorter, depth, self)?;
        Ok(if end_of_intact_data(&strict.report).is_some() { shorter } else { restored })
    }

    /// Whether `head` starts a layer, an archive or a dump after its bytes are swapped back.
    fn is_swapped(&self, head: &[u8]) -> bool {
        let swapped = swapped_pairs(head);
        is_byte_swapped(head, self.is_header) || (self.is_content)(&swapped) || is_armored(&swapped)
    }

    /// The text at the start of `input`, if a layer, an archive or a binary database follows it.
    fn text_before_data<'a>(&self, input: &'a [u8]) -> Option<&'a [u8]> {
        text_before(input, &|text, rest| {
            starts_layer(text, rest) || (self.is_header)(rest) || (text.ends_with(b"\n") && (self.is_content)(rest))
        })
    }

    /// Whether more of `restored` can be read than of `converted`, which is the same data before its carriage returns
    /// were removed.
    fn is_improvement(&mut self, converted: &Salvaged, restored: &Salvaged, depth: Depth) -> io::Result<bool> {
        let Some(format) = sniff_start(&restored.bytes) else {
            let before = (self.read_archive)(&converted.bytes, &self.limits);
            return Ok(!before.is_intact && (self.read_archive)(&restored.bytes, &self.limits) > before);
        };
        if format == Format::OpenPgp && is_armored(&restored.bytes) {
            return Ok(false);
        }
        // The header of an age file never has a carriage return, so no secret is needed to see the improvement.
        if format == Format::Age && has_converted_header(&converted.bytes) {
            return Ok(true);
        }

        let removed = converted.bytes.len().saturating_sub(restored.bytes.len());
        let is_certain = removed >= MIN_CERTAIN_PAIRS;
        let mut decode = |input: &Salvaged| {
            let strict = StrictResult::decode(format, input, depth, self)?;
            Ok::<_, io::Error>((end_of_intact_data(&strict.report), strict.content_bytes()))
        };
        let (intact_before, bytes_before) = decode(converted)?;
        // Data that is already intact, apart from text after it, was not converted.
        let rest = intact_before.and_then(|end| converted.bytes.get(to_usize(end)..));
        if rest.is_some_and(is_foreign_text) {
            return Ok(false);
        }
        let (intact_after, bytes_after) = decode(restored)?;
        // Compressed data may contain uncompressed Windows text, so the removal must also let more of it be decoded.
        // Encrypted data is random, so the number of pairs is evidence enough.
        let has_progress = format == Format::OpenPgp || bytes_after > bytes_before;
        Ok(intact_after.is_some() || (intact_before.is_none() && is_certain && has_progress))
    }
}

/// Removes the carriage return before each line feed. Returns `None` unless most line feeds follow a carriage return.
/// Some exceptions are allowed, because they may be in damaged bytes or in text that was added later.
///
/// # Errors
/// There is no space for the result.
pub fn undo_line_feeds(input: &Salvaged, depth: Depth) -> io::Result<Option<(Salvaged, Undone)>> {
    let carriage_returns = || memchr::memmem::find_iter(&input.bytes, b"\r\n");
    let pairs = carriage_returns().count();
    let lone_line_feeds = memchr::memchr_iter(b'\n', &input.bytes).count().saturating_sub(pairs);
    if pairs <= lone_line_feeds {
        return Ok(None);
    }

    let mut restored = Collector::for_copy(input);
    let mut start = 0;
    for carriage_return in carriage_returns() {
        restored.copy(input, start..carriage_return)?;
        if input.has_gap_at(carriage_return) {
            restored.add_gap();
        }
        start = carriage_return.saturating_add(1);
    }
    restored.copy(input, start..usize::MAX)?;
    Ok(Some((restored.finish()?, Undone::at_start(depth, Alteration::CarriageReturns(pairs), true))))
}

fn swap_bytes(input: &Salvaged) -> io::Result<Salvaged> {
    let mut swapped = Collector::for_copy(input);
    for piece in input.bytes.chunks(CHUNK_BYTES) {
        swapped.add(&swapped_pairs(piece), Condition::Unproved)?;
    }
    Ok(Salvaged { proof: input.proof.clone(), ..swapped.finish()? })
}

/// Whether `bytes` are the output of a program, and cannot be the remains of compressed or encrypted data.
#[must_use]
pub fn is_foreign_text(bytes: &[u8]) -> bool {
    if bytes.len() > MAX_TEXT_BYTES || !is_text(bytes) {
        return false;
    }
    // No frame begins with a space or a line end.
    let is_only_whitespace = bytes.trim_ascii().is_empty();
    let has_words = bytes.len() >= MIN_CERTAIN_TEXT_BYTES && bytes.iter().any(u8::is_ascii_whitespace);
    is_only_whitespace || has_words && !bytes.split(|byte| *byte == b'\n').any(is_armor_line)
}

/// Whether `line` looks like a part of an OpenPGP message in ASCII armor.
fn is_armor_line(line: &[u8]) -> bool {
    let line = line.trim_ascii();
    let is_base64 = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/' | b'=');
    let is_delimiter = line.starts_with(b"-----") && memchr::memmem::find(line, b" PGP ").is_some();
    is_delimiter || line.len() >= MIN_ARMOR_LINE_BYTES && line.iter().all(is_base64)
}

/// Whether a program may write this byte to a terminal.
fn is_text_byte(byte: u8) -> bool {
    const BELL: u8 = 0x07;
    const ESCAPE: u8 = 0x1B;
    matches!(byte, BELL..=b'\r' | ESCAPE | b' '..=b'~' | 0x80..)
}

fn is_text(bytes: &[u8]) -> bool {
    bytes.iter().copied().all(is_text_byte) && str::from_utf8(bytes).is_ok()
}

/// Returns the text at the start of `input` if a layer follows it, and otherwise an empty slice.
pub(super) fn text_before_layer(input: &[u8]) -> &[u8] {
    if sniff_start(input).is_some() {
        return &[];
    }
    text_before(input, &starts_layer).unwrap_or_default()
}

/// Splits `input` into text and the bytes after it, and returns the shortest text for which `is_data(text, rest)` is
/// true.
fn text_before<'a>(input: &'a [u8], is_data: &dyn Fn(&[u8], &[u8]) -> bool) -> Option<&'a [u8]> {
    let printable = input.iter().take(MAX_TEXT_BYTES).take_while(|byte| is_text_byte(**byte)).count();
    if printable == input.len() {
        return None;
    }
    let first = printable.saturating_sub(MAX_PRINTABLE_START_BYTES).max(1);
    let mut splits = (first..=printable).filter_map(|offset| input.split_at_checked(offset));
    let (text, _) = splits.find(|(text, rest)| is_data(text, rest))?;
    is_text(text).then_some(text)
}

/// Whether a layer starts with `rest`, after `text`.
fn starts_layer(text: &[u8], rest: &[u8]) -> bool {
    match sniff_start(rest) {
        // An unencrypted binary message is recognised by little more than one byte, so it must at least begin on a new
        // line.
        Some(Format::OpenPgp) => starts_encrypted_message(rest) || text.ends_with(b"\n") && !is_armored(rest),
        format => format.is_some(),
    }
}

/// The warning of a dump program makes a file look like a dump, even if compressed data follows.
fn has_warning_before_layer(input: &[u8]) -> bool {
    let text = text_before_layer(input.get(..HEAD_BYTES).unwrap_or(input));
    text.ends_with(b"\n") && !text.contains(&b';')
}

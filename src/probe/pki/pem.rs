//! Reads PEM (RFC 7468, with the header fields of RFC 1421), and reports the offset of any damage.
//!
//! A PEM block is DER in base64, between the lines `-----BEGIN LABEL-----` and `-----END LABEL-----`.
//!
//! The reader accepts the same input as OpenSSL and Go. Input that they refuse or skip is called *damaged*. Input that
//! they tolerate but that no program writes is called *irregular*.

use veritar_core::escaped_short;
use zeroize::Zeroizing;

use super::content_type::is_control_character;

/// One item of a PEM file.
pub(super) enum PemItem<'a> {
    Block(PemBlock<'a>),
    /// Offset and description of something that programs refuse or skip.
    Damaged(usize, String),
    /// Offset and description of something that programs ignore, but never write.
    Irregular(usize, &'static str),
}

pub(super) struct PemBlock<'a> {
    pub(super) label: &'a str,
    /// Name and value of each header field.
    pub(super) headers: Vec<(&'a str, &'a str)>,
    /// The decoded base64.
    pub(super) der: Zeroizing<Vec<u8>>,
    /// Offset of the BEGIN line.
    pub(super) offset: usize,
    base64: &'a [u8],
    base64_offset: usize,
}

impl PemBlock<'_> {
    /// The offset in the file of the byte at `der_offset` of the decoded content.
    pub(super) fn file_offset(&self, der_offset: usize) -> usize {
        // Four base64 digits encode three bytes.
        let digits = der_offset.saturating_mul(4).checked_div(3).unwrap_or(0);
        let mut positions = self.base64.iter().enumerate().filter(|(_, byte)| !byte.is_ascii_whitespace());
        let position = positions.nth(digits).map_or(self.base64.len(), |(position, _)| position);
        self.base64_offset.saturating_add(position)
    }
}

/// The most header fields that are kept for one block.
const MAX_HEADERS: usize = 64;
const BEGIN: &[u8] = b"-----BEGIN ";
const END: &[u8] = b"-----END ";
const DASHES: &[u8] = b"-----";

/// Iterates over the items of a PEM file.
pub(super) struct PemReader<'a> {
    text: &'a [u8],
    offset: usize,
    /// An irregularity of the last block, returned after it.
    pending: Option<PemItem<'a>>,
    has_reported_binary: bool,
    /// The offset at which `skip_block` last gave up its search for an END line. The next search resumes there, because
    /// a file with many damaged blocks would otherwise take quadratic time.
    searched_to: usize,
}

impl<'a> PemReader<'a> {
    pub(super) fn new(text: &'a [u8]) -> Self {
        Self { text, offset: 0, pending: None, has_reported_binary: false, searched_to: 0 }
    }

    /// The line at `offset` without its line end, and the offset of the next line.
    fn line(&self, offset: usize) -> Option<(&'a [u8], usize)> {
        let rest = self.text.get(offset..).filter(|rest| !rest.is_empty())?;
        let length = memchr::memchr(b'\n', rest).unwrap_or(rest.len());
        let line = rest.get(..length)?;
        Some((line.strip_suffix(b"\r").unwrap_or(line), offset.saturating_add(length).saturating_add(1)))
    }

    /// Skips the rest of a damaged block, including its END line. If the block has no END line, nothing is skipped.
    fn skip_block(&mut self) {
        let mut offset = self.offset.max(self.searched_to);
        while let Some((line, next)) = self.line(offset) {
            if line.starts_with(BEGIN) {
                break;
            }
            offset = next;
            if line.starts_with(END) {
                self.offset = offset;
                return;
            }
        }
        self.searched_to = offset;
    }

    /// Reads the `Name: value` lines at the start of a block.
    fn read_headers(&mut self) -> Vec<(&'a str, &'a str)> {
        let mut headers = Vec::new();
        while let Some((line, next)) = self.line(self.offset) {
            let Some(colon) = memchr::memchr(b':', line) else { break };
            let text = std::str::from_utf8(line).unwrap_or("?:?");
            let (name, value) = text.split_at_checked(colon).unwrap_or((text, ""));
            if headers.len() < MAX_HEADERS {
                headers.push((name.trim(), value.trim_start_matches(':').trim()));
            }
            self.offset = next;
            // RFC 1421: a line that begins with white space continues the field.
            while let Some((line, next)) = self.line(self.offset)
                && matches!(line, [b' ' | b'\t', _, ..])
            {
                self.offset = next;
            }
        }
        headers
    }

    /// Reads the rest of a block whose BEGIN line is at offset `begin`.
    fn read_block(&mut self, label: &'a str, begin: usize) -> PemItem<'a> {
        let headers = self.read_headers();
        if !headers.is_empty() && self.line(self.offset).is_some_and(|(line, _)| !line.trim_ascii().is_empty()) {
            let item = PemItem::Damaged(self.offset, "empty line missing between header fields and base64".into());
            self.skip_block();
            return item;
        }

        let base64_offset = self.offset;
        loop {
            let Some((line, next)) = self.line(self.offset) else {
                return PemItem::Damaged(begin, format!("{} has no END line: the file is truncated", quoted(label)));
            };
            if line.starts_with(BEGIN) {
                let message = format!("{} has no END line before the next block", quoted(label));
                return PemItem::Damaged(begin, message);
            }
            let line_offset = self.offset;
            self.offset = next;
            if let Some(rest) = line.strip_prefix(END) {
                if let Err(message) = check_end_line(rest, label) {
                    return PemItem::Damaged(line_offset, message);
                }
                let base64 = self.text.get(base64_offset..line_offset).unwrap_or_default();
                return match decode_base64(base64) {
                    Ok(Decoded { bytes: der, is_canonical }) => {
                        if !is_canonical {
                            let message = "last base64 character has unused bits that are not zero";
                            self.pending = Some(PemItem::Irregular(line_offset, message));
                        }
                        PemItem::Block(PemBlock { label, headers, der, offset: begin, base64, base64_offset })
                    }
                    Err((position, message)) => PemItem::Damaged(base64_offset.saturating_add(position), message),
                };
            }
            if line.starts_with(DASHES) {
                return PemItem::Damaged(line_offset, format!("END line of {} is damaged", quoted(label)));
            }
        }
    }
}

impl<'a> Iterator for PemReader<'a> {
    type Item = PemItem<'a>;

    fn next(&mut self) -> Option<PemItem<'a>> {
        if let Some(item) = self.pending.take() {
            return Some(item);
        }
        while let Some((line, next)) = self.line(self.offset) {
            let offset = self.offset;
            self.offset = next;
            if let Some(rest) = line.strip_prefix(BEGIN) {
                return Some(match parse_begin_line(rest) {
                    Some(label) => self.read_block(label, offset),
                    None => {
                        self.skip_block();
                        PemItem::Damaged(offset, "BEGIN line is damaged".into())
                    }
                });
            }
            if line.starts_with(END) {
                return Some(PemItem::Damaged(offset, "END line without a BEGIN line".into()));
            }
            if let Some(position) = memchr::memmem::find(line, BEGIN) {
                self.skip_block();
                let message = match line.get(..position) {
                    Some(b"\xEF\xBB\xBF") => "a byte order mark precedes BEGIN, so programs do not find the block",
                    _ => "BEGIN is not at the start of its line, so programs do not find the block",
                };
                return Some(PemItem::Damaged(offset, message.into()));
            }
            if !self.has_reported_binary && line.iter().any(|byte| is_control_character(*byte)) {
                self.has_reported_binary = true;
                return Some(PemItem::Irregular(offset, "binary data outside the PEM blocks"));
            }
        }
        None
    }
}

/// Returns the label of a BEGIN line, given the rest of the line after `BEGIN`.
fn parse_begin_line(rest: &[u8]) -> Option<&str> {
    let label = rest.trim_ascii_end().strip_suffix(DASHES)?;
    let text = std::str::from_utf8(label).ok()?;
    let is_label = !text.is_empty() && text.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic());
    is_label.then_some(text)
}

/// Checks that an END line closes the block `label`, given the rest of the line after `END`.
fn check_end_line(rest: &[u8], label: &str) -> Result<(), String> {
    let after = rest.strip_prefix(label.as_bytes()).and_then(|rest| rest.strip_prefix(DASHES));
    match after.map(<[u8]>::trim_ascii_end) {
        Some([]) => Ok(()),
        Some(after) if after.starts_with(BEGIN) => {
            Err("END and the next BEGIN are on the same line, because two files were joined without a line feed".into())
        }
        Some(_) => Err(format!("END line of {} has trailing data", quoted(label))),
        None => Err(format!("END line does not match the BEGIN line of {}", quoted(label))),
    }
}

fn quoted(label: &str) -> String {
    format!("\"{}\"", escaped_short(label.as_bytes()))
}

struct Decoded {
    bytes: Zeroizing<Vec<u8>>,
    /// Whether the unused bits of the last character are zero (RFC 4648, 3.5).
    is_canonical: bool,
}

/// Decodes base64. An error consists of the position in `text` and a message.
fn decode_base64(text: &[u8]) -> Result<Decoded, (usize, String)> {
    let mut bytes = Zeroizing::new(Vec::with_capacity(text.len()));
    // Each digit adds six bits to `group`, and every four digits yield three bytes.
    let mut group = 0_u32;
    let mut digits = 0_usize;
    let mut padding = 0_usize;
    for (position, byte) in text.iter().enumerate() {
        let digit = match byte {
            b'A'..=b'Z' => byte.wrapping_sub(b'A'),
            b'a'..=b'z' => byte.wrapping_sub(b'a').wrapping_add(26),
            b'0'..=b'9' => byte.wrapping_sub(b'0').wrapping_add(52),
            b'+' => 62,
            b'/' => 63,
            b'=' => {
                padding = padding.saturating_add(1);
                continue;
            }
            b' ' | b'\t' | b'\r' | b'\n' => continue,
            other => return Err((position, format!("invalid base64: byte 0x{other:02X}"))),
        };
        if padding > 0 {
            return Err((position, "invalid base64: data after the padding".into()));
        }
        digits = digits.wrapping_add(1);
        group = (group << 6) | u32::from(digit);
        if digits.is_multiple_of(4) {
            let [_, a, b, c] = group.to_be_bytes();
            bytes.extend_from_slice(&[a, b, c]);
            group = 0;
        }
    }

    // Two final digits hold one byte and four unused bits. Three hold two bytes and two unused bits.
    let is_canonical = match (digits % 4, padding) {
        (0, 0) => true,
        (2, 2) => {
            bytes.push((group >> 4).to_be_bytes()[3]);
            group & 0xF == 0
        }
        (3, 1) => {
            let [.., a, b] = (group >> 2).to_be_bytes();
            bytes.extend_from_slice(&[a, b]);
            group & 3 == 0
        }
        _ => {
            let message =
                format!("invalid base64: {digits} characters and {padding} of padding do not end on a whole byte");
            return Err((text.len(), message));
        }
    };
    if bytes.is_empty() {
        return Err((0, "no data between BEGIN and END".into()));
    }
    Ok(Decoded { bytes, is_canonical })
}

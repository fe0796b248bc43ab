//! Decompresses gzip (RFC 1952). A file consists of one or more *members*, each with a header, deflate data, and a
//! trailer that holds the CRC-32 and the length of the content.

use std::io;

use flate2::Crc;
use veritar_core::code::{self, Severity};
use veritar_core::{Depth, Limits, bytes_at, to_u64, to_usize};
use veritar_io::PooledBuffer;

use crate::codec::{self, Codec, DecoderContext, MemberFormat};
use crate::failure_mark::gzip_failure_mark;
use crate::inflater::{DeflateDecoder, Inflated, Inflater};
use crate::layer::Layer;
use crate::layer_report::{Format, Integrity};
use crate::parallel_inflate::ParallelInflater;

/// The report shows at most this many bytes of the file name in a header. It equals NAME_MAX on Linux.
const MAX_NAME_BYTES: usize = 255;

/// Padding is only a note, because the gzip program ignores it.
const MEMBER: MemberFormat = MemberFormat {
    name: "gzip member",
    several: &code::GZIP_MEMBERS,
    padding: &code::GZIP_PADDING,
    padding_severity: Severity::Info,
    trailing: &code::GZIP_TRAILING,
};

/// Opens a gzip layer that reads from `inner`. `depth` is the depth of the new layer.
pub fn open_gzip(inner: Box<dyn Layer>, depth: Depth, limits: &Limits) -> Box<dyn Layer> {
    open_with(Inflater::new(), inner, depth, limits)
}

/// Opens a gzip layer in which `threads` threads decode ahead. The threads read the input early. `trace` is a wrapper
/// that observes the input, and it is placed between that read-ahead and the decoder, so that it only sees bytes that
/// the decoder has reached.
pub(crate) fn open_in_parallel(
    inner: Box<dyn Layer>,
    trace: impl FnOnce(Box<dyn Layer>) -> Box<dyn Layer>,
    depth: Depth,
    limits: &Limits,
    threads: usize,
) -> Box<dyn Layer> {
    let (inflater, inner) = ParallelInflater::new(inner, threads);
    open_with(inflater, trace(inner), depth, limits)
}

fn open_with(
    inflater: impl DeflateDecoder + 'static,
    inner: Box<dyn Layer>,
    depth: Depth,
    limits: &Limits,
) -> Box<dyn Layer> {
    let gzip = Gzip {
        max_header_bytes: to_usize(limits.extension_bytes),
        state: State::AwaitingHeader,
        inflater,
        details: Vec::new(),
    };
    codec::open(gzip, Format::Gzip, inner, depth, limits)
}

/// The length of the header at the start of `input`, if there is one.
#[must_use]
pub fn gzip_header_bytes(input: &[u8]) -> Option<usize> {
    match GzipHeader::parse(input) {
        ParsedHeader::Complete(header) => Some(header.bytes),
        ParsedHeader::Incomplete | ParsedHeader::Invalid(_) => None,
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    AwaitingHeader,
    InData,
    AwaitingTrailer,
    AfterMember,
}

struct Gzip<D> {
    max_header_bytes: usize,
    state: State,
    inflater: D,
    /// The fields of the first header, for the report.
    details: Vec<(&'static str, String)>,
}

impl<D: DeflateDecoder> Codec for Gzip<D> {
    fn step(&mut self, context: &mut DecoderContext, output: &mut PooledBuffer) -> io::Result<()> {
        match self.state {
            State::AwaitingHeader => self.read_header(context),
            State::InData => self.read_data(context, output),
            State::AwaitingTrailer => self.read_trailer(context),
            State::AfterMember => self.after_member(context),
        }
    }

    fn details(&self, context: &DecoderContext) -> Vec<(&'static str, String)> {
        let mut details = self.details.clone();
        if context.member_count() > 1 {
            details.push(("members", context.member_count().to_string()));
        }
        details
    }
}

impl<D: DeflateDecoder> Gzip<D> {
    fn read_header(&mut self, context: &mut DecoderContext) -> io::Result<()> {
        let mut wanted = 64;
        loop {
            let offset = context.position();
            let head = context.peek(wanted)?;
            let length = head.len();
            match GzipHeader::parse(head) {
                ParsedHeader::Complete(header) => {
                    self.begin_member(context, &header);
                    context.skip(header.bytes)?;
                    return Ok(());
                }
                ParsedHeader::Invalid(reason) => {
                    context.fail(&code::GZIP_HEADER, offset, reason.to_owned());
                    return Ok(());
                }
                ParsedHeader::Incomplete if length < wanted => {
                    let end = offset.saturating_add(to_u64(length));
                    context.fail(&code::GZIP_TRUNCATED, end, "truncated in a gzip header".to_owned());
                    return Ok(());
                }
                ParsedHeader::Incomplete if wanted >= self.max_header_bytes => {
                    let message = format!("gzip header exceeds {wanted} bytes (--limit extension-bytes=N)");
                    context.stop(&code::LIMIT_REACHED, offset, message);
                    return Ok(());
                }
                ParsedHeader::Incomplete => wanted = wanted.saturating_mul(2),
            }
        }
    }

    fn begin_member(&mut self, context: &mut DecoderContext, header: &GzipHeader) {
        context.begin_member(&MEMBER);
        if context.member_count() == 1 {
            if let Some(name) = &header.name {
                let name = name.get(..MAX_NAME_BYTES).unwrap_or(name);
                self.details.push(("name", name.escape_ascii().to_string()));
            }
            if header.mtime != 0 {
                self.details.push(("mtime", header.mtime.to_string()));
            }
        }
        self.inflater.reset();
        self.state = State::InData;
    }

    fn read_data(&mut self, context: &mut DecoderContext, output: &mut PooledBuffer) -> io::Result<()> {
        let inflated = self.inflater.step(context, output)?;
        let (offset, member, length) = (context.position(), context.member_count(), self.inflater.length());
        match inflated {
            Inflated::More => {}
            Inflated::End => self.state = State::AwaitingTrailer,
            Inflated::Truncated => {
                let message = format!("truncated in {}, after {length} decompressed bytes", describe_member(member));
                context.fail(&code::GZIP_TRUNCATED, offset, message);
            }
            Inflated::Corrupt => {
                let message =
                    format!("invalid deflate data in {}, after {length} decompressed bytes", describe_member(member));
                context.fail(&code::GZIP_CORRUPT, offset, message);
            }
        }
        Ok(())
    }

    fn read_trailer(&mut self, context: &mut DecoderContext) -> io::Result<()> {
        let offset = context.position();
        let trailer = context.peek(8)?;
        let Some([c0, c1, c2, c3, l0, l1, l2, l3]) = trailer.first_chunk().copied() else {
            let message = format!("truncated in a gzip trailer: {} of 8 bytes", trailer.len());
            context.fail(&code::GZIP_TRUNCATED, offset, message);
            return Ok(());
        };
        let (expected_crc, expected_length) =
            (u32::from_le_bytes([c0, c1, c2, c3]), u32::from_le_bytes([l0, l1, l2, l3]));
        let (crc, length) = (self.inflater.crc(), self.inflater.length());
        if crc != expected_crc {
            let message = format!("CRC-32 mismatch: {crc:08x}, expected {expected_crc:08x}");
            context.check_failed(&code::GZIP_CHECKSUM, offset, message);
        } else if length & 0xFFFF_FFFF != u64::from(expected_length) {
            let message =
                format!("length mismatch: {length} decompressed bytes, expected {expected_length} (modulo 2^32)");
            context.check_failed(&code::GZIP_LENGTH, offset.saturating_add(4), message);
        }
        self.state = State::AfterMember;
        context.skip(8)?;
        Ok(())
    }

    fn after_member(&mut self, context: &mut DecoderContext) -> io::Result<()> {
        context.skip_failure_mark(&gzip_failure_mark())?;
        match context.peek(2)? {
            [] => context.end(Integrity::Verified),
            [0x1F, 0x8B] => self.state = State::AwaitingHeader,
            _ => context.end_with_trailing_data(&MEMBER, Integrity::Verified)?,
        }
        Ok(())
    }
}

struct GzipHeader {
    bytes: usize,
    mtime: u32,
    name: Option<Vec<u8>>,
}

enum ParsedHeader {
    Complete(GzipHeader),
    Incomplete,
    Invalid(&'static str),
}

impl GzipHeader {
    fn parse(head: &[u8]) -> ParsedHeader {
        Self::parse_fields(head).unwrap_or(ParsedHeader::Incomplete)
    }

    /// Parses the header, or returns `None` if it is longer than `head`.
    fn parse_fields(head: &[u8]) -> Option<ParsedHeader> {
        const FHCRC: u8 = 0x02;
        const FEXTRA: u8 = 0x04;
        const FNAME: u8 = 0x08;
        const FCOMMENT: u8 = 0x10;
        const RESERVED: u8 = 0xE0;
        let [0x1F, 0x8B, method, flags, t0, t1, t2, t3, _, _] = *head.first_chunk::<10>()? else {
            return Some(ParsedHeader::Invalid("gzip magic is missing"));
        };
        if method != 8 {
            return Some(ParsedHeader::Invalid("compression method is not deflate"));
        }
        if flags & RESERVED != 0 {
            return Some(ParsedHeader::Invalid("reserved header flags are set"));
        }
        let mut offset: usize = 10;
        if flags & FEXTRA != 0 {
            let length = u16::from_le_bytes(bytes_at(head, offset)?);
            offset = offset.checked_add(2)?.checked_add(usize::from(length))?;
        }
        let mut name = None;
        if flags & FNAME != 0 {
            name = Some(read_text_field(head, &mut offset)?.to_vec());
        }
        if flags & FCOMMENT != 0 {
            read_text_field(head, &mut offset)?;
        }

        if flags & FHCRC != 0 {
            let expected = u16::from_le_bytes(bytes_at(head, offset)?);
            let mut crc = Crc::new();
            crc.update(head.get(..offset)?);
            if u32::from(expected) != crc.sum() & 0xFFFF {
                return Some(ParsedHeader::Invalid("header CRC-16 mismatch"));
            }
            offset = offset.checked_add(2)?;
        }

        // The extra field was skipped without being read, so it may still extend beyond `head`.
        head.get(..offset)?;
        let mtime = u32::from_le_bytes([t0, t1, t2, t3]);
        Some(ParsedHeader::Complete(GzipHeader { bytes: offset, mtime, name }))
    }
}

/// Reads the NUL-terminated field at `offset`, and advances `offset` past it. Returns `None` if `head` ends first.
fn read_text_field<'a>(head: &'a [u8], offset: &mut usize) -> Option<&'a [u8]> {
    let rest = head.get(*offset..)?;
    let length = rest.iter().position(|byte| *byte == 0)?;
    *offset = offset.checked_add(length)?.checked_add(1)?;
    rest.get(..length)
}

/// Names a gzip member in a message. Most files have only one, and their users would take "member" for a file in the
/// tar.
fn describe_member(number: u64) -> String {
    if number == 1 { "the gzip data".to_owned() } else { format!("gzip member {number}") }
}

#[cfg(test)]
#[path = "gzip_tests.rs"]
mod tests;

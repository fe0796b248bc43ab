//! Opens the zip files in which k3s and RKE2 compress snapshots of etcd. Such a file has one deflated member, followed
//! by the *central directory* that lists it.
//!
//! The format is described in PKWARE's APPNOTE.TXT. Any other zip archive is not a layer. It is read as an archive
//! with members, whose data `zip_member.rs` decodes.

use std::io;

use flate2::{Decompress, FlushDecompress};
use veritar_core::code::{self, Severity};
use veritar_core::{Depth, Limits, bytes_at, to_usize};
use veritar_io::PooledBuffer;

use crate::codec::{self, Codec, DecoderContext, MemberFormat};
use crate::inflater::{DeflateDecoder as _, Inflated, Inflater};
use crate::layer::Layer;
use crate::layer_report::{Format, Integrity};
use crate::sniff::is_bbolt;

const MEMBER: MemberFormat = MemberFormat {
    name: "zip member",
    several: &code::COMPRESSED_MEMBERS,
    padding: &code::COMPRESSED_PADDING,
    padding_severity: Severity::Info,
    trailing: &code::COMPRESSED_TRAILING,
};

/// Fixed part of the header before a member.
const HEADER_BYTES: usize = 30;
/// The number of the deflate compression method.
const DEFLATE_METHOD: u16 = 8;
/// The central directory of one member fits into this size, even with the longest name and comment.
const MAX_DIRECTORY_BYTES: usize = 256 << 10;

const DESCRIPTOR: &[u8] = b"PK\x07\x08";
const DIRECTORY_ENTRY: &[u8] = b"PK\x01\x02";
const DIRECTORY_END_64: &[u8] = b"PK\x06\x06";
const LOCATOR_64: &[u8] = b"PK\x06\x07";
const DIRECTORY_END: &[u8] = b"PK\x05\x06";

/// Opens a zip layer that reads from `inner`. `depth` is the depth of the new layer.
pub(crate) fn open_zip(inner: Box<dyn Layer>, depth: Depth, limits: &Limits) -> Box<dyn Layer> {
    let zip = Zip { state: State::AwaitingHeader, inflater: Inflater::new(), name: Vec::new() };
    codec::open(zip, Format::Zip, inner, depth, limits)
}

/// Whether the first member of the zip archive that starts with `head` is a bbolt database, the format of etcd
/// snapshots.
pub(crate) fn holds_database(head: &[u8]) -> bool {
    let Some(header) =
        LocalHeader::parse(head).filter(|header| header.method == DEFLATE_METHOD && !header.is_encrypted)
    else {
        return false;
    };
    let mut start = [0; 64];
    let data = head.get(header.bytes..).unwrap_or_default();
    let _ = Decompress::new(false).decompress(data, &mut start, FlushDecompress::None);
    is_bbolt(&start)
}

/// The header before a member.
struct LocalHeader {
    bytes: usize,
    method: u16,
    is_encrypted: bool,
    /// The CRC-32 of the content, or `None` if it is in a data descriptor after the content.
    crc: Option<u32>,
    name: Vec<u8>,
}

impl LocalHeader {
    fn parse(head: &[u8]) -> Option<Self> {
        let field = |offset: usize| bytes_at(head, offset).map(u16::from_le_bytes);
        // The offsets are those of the local file header (APPNOTE.TXT, section 4.3.7).
        let flags = field(6)?;
        let name_bytes = usize::from(field(26)?);
        let name_end = HEADER_BYTES.checked_add(name_bytes)?;
        Some(Self {
            bytes: name_end.checked_add(field(28)?.into())?,
            method: field(8)?,
            is_encrypted: flags & 1 != 0,
            crc: if flags & 8 == 0 { bytes_at(head, 14).map(u32::from_le_bytes) } else { None },
            name: head.get(HEADER_BYTES..name_end)?.to_vec(),
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    AwaitingHeader,
    /// This state and the next one carry the CRC-32 from the header, if it has one.
    InData(Option<u32>),
    AwaitingDirectory(Option<u32>),
}

struct Zip {
    state: State,
    inflater: Inflater,
    name: Vec<u8>,
}

impl Codec for Zip {
    fn step(&mut self, context: &mut DecoderContext, output: &mut PooledBuffer) -> io::Result<()> {
        match self.state {
            State::AwaitingHeader => self.read_header(context),
            State::InData(crc) => self.read_data(crc, context, output),
            State::AwaitingDirectory(crc) => self.read_directory(crc, context),
        }
    }

    fn details(&self, _: &DecoderContext) -> Vec<(&'static str, String)> {
        vec![("name", self.name.escape_ascii().to_string())]
    }
}

impl Zip {
    fn read_header(&mut self, context: &mut DecoderContext) -> io::Result<()> {
        // The header was already complete when the format was detected.
        let Some(header) = LocalHeader::parse(context.peek(MAX_DIRECTORY_BYTES)?) else {
            return context.fail_truncated("a zip header");
        };
        context.skip(header.bytes)?;
        self.name = header.name;
        self.state = State::InData(header.crc);
        Ok(())
    }

    fn read_data(
        &mut self,
        crc: Option<u32>,
        context: &mut DecoderContext,
        output: &mut PooledBuffer,
    ) -> io::Result<()> {
        match self.inflater.step(context, output)? {
            Inflated::More => {}
            Inflated::End => self.state = State::AwaitingDirectory(crc),
            Inflated::Truncated => {
                let length = self.inflater.length();
                context.fail_truncated(&format!("the zip member, after {length} decompressed bytes"))?;
            }
            Inflated::Corrupt => {
                let length = self.inflater.length();
                let message = format!("invalid deflate data in the zip member, after {length} decompressed bytes");
                context.fail(&code::COMPRESSED_CORRUPT, context.position(), message);
            }
        }
        Ok(())
    }

    /// Compares the CRC-32, and reads the directory, without which no program opens the file.
    fn read_directory(&mut self, crc: Option<u32>, context: &mut DecoderContext) -> io::Result<()> {
        let offset = context.position();
        let rest = context.peek(MAX_DIRECTORY_BYTES)?;
        let descriptor = rest.strip_prefix(DESCRIPTOR).and_then(|rest| bytes_at(rest, 0)).map(u32::from_le_bytes);
        let (expected, end) = (crc.or(descriptor), Directory::find_end(rest));
        let actual = self.inflater.crc();
        match (expected, end) {
            (Some(expected), _) if expected != actual => {
                let message = format!("CRC-32 mismatch in the zip member: {actual:08x}, expected {expected:08x}");
                context.check_failed(&code::COMPRESSED_CHECKSUM, offset, message);
                context.skip_u64(u64::MAX)?;
                context.end(Integrity::Failed);
            }
            (_, Directory::Several) => {
                let message = "zip archive has several members; extract them, and verify each file".to_owned();
                context.skip_u64(u64::MAX)?;
                context.stop(&code::WRAPPER_UNSUPPORTED, offset, message);
            }
            (Some(_), Directory::Ends(bytes)) => {
                context.skip(bytes)?;
                if context.peek(1)?.is_empty() {
                    context.end(Integrity::Verified);
                } else {
                    context.end_with_trailing_data(&MEMBER, Integrity::Verified)?;
                }
            }
            _ => context.fail_truncated("the zip directory")?,
        }
        Ok(())
    }
}

/// The result of parsing the bytes after the first member.
enum Directory {
    /// The central directory lists one member, and ends after this many bytes.
    Ends(usize),
    /// Another member or a second directory entry was found.
    Several,
    Truncated,
}

impl Directory {
    fn find_end(bytes: &[u8]) -> Self {
        let mut offset = 0_usize;
        if bytes.starts_with(DESCRIPTOR) {
            // A data descriptor has 16 or 24 bytes, depending on whether its sizes have 32 or 64 bits.
            let is_entry = |offset: &usize| bytes.get(*offset..).is_some_and(|rest| rest.starts_with(DIRECTORY_ENTRY));
            offset = [16, 24].into_iter().find(is_entry).unwrap_or(16);
        }
        let mut entries: u32 = 0;
        while let Some(record) = bytes.get(offset..).filter(|rest| rest.len() >= 4) {
            let field = |offset: usize| bytes_at(record, offset).map(|bytes| usize::from(u16::from_le_bytes(bytes)));
            let length = if record.starts_with(DIRECTORY_ENTRY) {
                entries = entries.saturating_add(1);
                // The 46 fixed bytes of an entry include the lengths of its name, its extra field and its comment.
                let variable = [28, 30, 32].into_iter().map(field).sum::<Option<usize>>();
                variable.and_then(|bytes| bytes.checked_add(46))
            } else if record.starts_with(DIRECTORY_END_64) {
                bytes_at(record, 4).and_then(|bytes| to_usize(u32::from_le_bytes(bytes)).checked_add(12))
            } else if record.starts_with(LOCATOR_64) {
                Some(20)
            } else if record.starts_with(DIRECTORY_END) {
                let end = field(20).and_then(|comment| offset.checked_add(comment)?.checked_add(22));
                return end.filter(|end| *end <= bytes.len()).map_or(Self::Truncated, Self::Ends);
            } else {
                return if record.starts_with(b"PK\x03\x04") { Self::Several } else { Self::Truncated };
            };
            if entries > 1 {
                return Self::Several;
            }
            let Some(next) = length.and_then(|length| offset.checked_add(length)) else { break };
            offset = next;
        }
        Self::Truncated
    }
}

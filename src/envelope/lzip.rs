//! Decompresses lzip. A file consists of one or more *members*, each with a header, an LZMA stream, and a trailer that
//! holds the CRC-32, the size of the content and the size of the member.
//!
//! The format is specified in the lzip manual, chapter "File format". Members of version 0 have no member size.

use std::io;

use flate2::Crc;
use lzma_rust2::{Action, LzmaStream, Status};
use veritar_core::code::{self, Severity};
use veritar_core::{Depth, Limits, le_u64, to_u64, to_usize};
use veritar_io::PooledBuffer;

use crate::codec::{self, Codec, DecoderContext, MemberFormat};
use crate::layer::Layer;
use crate::layer_report::{Format, Integrity};

/// Padding is only a note, because the lzip program ignores it.
const MEMBER: MemberFormat = MemberFormat {
    name: "lzip member",
    several: &code::COMPRESSED_MEMBERS,
    padding: &code::COMPRESSED_PADDING,
    padding_severity: Severity::Info,
    trailing: &code::COMPRESSED_TRAILING,
};

pub(crate) const HEADER_BYTES: usize = 6;

/// The LZMA properties of every lzip member: lc 3, lp 0, pb 2.
pub(crate) const PROPERTIES: u8 = 93;

/// The decoder may read up to 40 bytes past the end of its data, and only says how many once it has finished. This many
/// bytes therefore stay unconsumed in the input.
const LOOKAHEAD_BYTES: usize = 64;

/// Opens an lzip layer that reads from `inner`. `depth` is the depth of the new layer.
pub fn open_lzip(inner: Box<dyn Layer>, depth: Depth, limits: &Limits) -> Box<dyn Layer> {
    let lzip = Lzip { max_window_bytes: limits.decoder_memory, state: State::BetweenMembers, window_bytes: 0 };
    codec::open(lzip, Format::Lzip, inner, depth, limits)
}

enum State {
    BetweenMembers,
    InData(Box<LzipMember>),
    AwaitingTrailer(Box<LzipMember>),
}

struct Lzip {
    max_window_bytes: u64,
    state: State,
    /// The largest dictionary of any member.
    window_bytes: u64,
}

struct LzipMember {
    version: u8,
    decoder: LzmaStream,
    crc: Crc,
    offset: u64,
    /// Bytes that the decoder has read and that are not consumed in the input yet.
    lookahead: usize,
}

impl Codec for Lzip {
    fn step(&mut self, context: &mut DecoderContext, output: &mut PooledBuffer) -> io::Result<()> {
        self.state = match std::mem::replace(&mut self.state, State::BetweenMembers) {
            State::BetweenMembers => self.between_members(context)?,
            State::InData(member) => read_data(member, context, output)?,
            State::AwaitingTrailer(member) => read_trailer(&member, context)?,
        };
        Ok(())
    }

    fn details(&self, context: &DecoderContext) -> Vec<(&'static str, String)> {
        vec![("members", context.member_count().to_string()), ("window", self.window_bytes.to_string())]
    }
}

impl Lzip {
    fn between_members(&mut self, context: &mut DecoderContext) -> io::Result<State> {
        let offset = context.position();
        match *context.peek(HEADER_BYTES)? {
            [] => context.end(Integrity::Verified),
            [b'L', b'Z', b'I', b'P', version @ (0 | 1), size_code] => {
                let Some(size) = dictionary_size(size_code) else {
                    let message = format!("invalid dictionary size {size_code:#04x} in an lzip header");
                    context.fail(&code::COMPRESSED_CORRUPT, offset, message);
                    return Ok(State::BetweenMembers);
                };
                context.begin_member(&MEMBER);
                self.window_bytes = self.window_bytes.max(size.into());
                if context.stop_at_window_limit(size.into(), self.max_window_bytes) {
                    return Ok(State::BetweenMembers);
                }
                let Ok(decoder) = LzmaStream::new_with_props(u64::MAX, PROPERTIES, size, None) else {
                    let message = format!("dictionary size {size} is not supported by the decoder");
                    context.fail(&code::COMPRESSED_CORRUPT, offset, message);
                    return Ok(State::BetweenMembers);
                };
                context.skip(HEADER_BYTES)?;
                let member = LzipMember { version, decoder, crc: Crc::new(), offset, lookahead: 0 };
                return Ok(State::InData(Box::new(member)));
            }
            [b'L', b'Z', b'I', b'P', version, _] => {
                let message = format!("lzip version {version} is not supported, only 0 and 1");
                context.stop(&code::WRAPPER_UNSUPPORTED, offset, message);
            }
            [b'L', b'Z', b'I', b'P'] | [b'L', b'Z', b'I', b'P', _] => context.fail_truncated("an lzip header")?,
            _ => context.end_with_trailing_data(&MEMBER, Integrity::Verified)?,
        }
        Ok(State::BetweenMembers)
    }
}

/// Decodes the dictionary size in a header: the low five bits give a power of two, and the high three bits say how many
/// sixteenths of it to subtract.
pub(crate) fn dictionary_size(code: u8) -> Option<u32> {
    let base = 1_u32.checked_shl((code & 0x1F).into())?;
    let size = base.checked_sub((base >> 4).checked_mul((code >> 5).into())?)?;
    (4 << 10..=512 << 20).contains(&size).then_some(size)
}

fn read_data(
    mut member: Box<LzipMember>,
    context: &mut DecoderContext,
    output: &mut PooledBuffer,
) -> io::Result<State> {
    let window = context.window(member.lookahead)?;
    let is_at_end = window.is_empty();
    let (read_before, written_before) = (member.decoder.total_in(), member.decoder.total_out());
    // `Finish` means that no more bytes follow for the decoder's lookahead.
    let action = if is_at_end { Action::Finish } else { Action::Run };
    let status = member.decoder.process(window, output.free(), action).map(|result| result.status);
    let total = member.decoder.total_out();
    let read = to_usize(member.decoder.total_in().saturating_sub(read_before));
    let written = to_usize(total.saturating_sub(written_before));
    if let Some(bytes) = output.free().get(..written) {
        member.crc.update(bytes);
    }
    output.advance(written);
    member.lookahead = member.lookahead.saturating_add(read);
    let number = context.member_count();
    let error = match status {
        Ok(Status::StreamEnd) => {
            context.skip(member.lookahead.saturating_sub(member.decoder.unused_input().len()))?;
            return Ok(State::AwaitingTrailer(member));
        }
        // The decoder is stuck, which is a failure without an error from the library.
        Ok(Status::Ok) if read == 0 && written == 0 => None,
        Ok(Status::Ok) => {
            context.skip(member.lookahead.saturating_sub(LOOKAHEAD_BYTES))?;
            member.lookahead = member.lookahead.min(LOOKAHEAD_BYTES);
            return Ok(State::InData(member));
        }
        Err(error) => Some(error),
    };
    if is_at_end && error.is_none_or(|error| error.kind() == io::ErrorKind::UnexpectedEof) {
        context.fail_truncated(&format!("lzip member {number}, after {total} decompressed bytes"))?;
    } else {
        context.skip(member.lookahead)?;
        let message = format!("invalid data in lzip member {number}, after {total} decompressed bytes");
        context.fail(&code::COMPRESSED_CORRUPT, context.position(), message);
    }
    Ok(State::BetweenMembers)
}

fn read_trailer(member: &LzipMember, context: &mut DecoderContext) -> io::Result<State> {
    let offset = context.position();
    let trailer_bytes = if member.version == 0 { 12 } else { 20 };
    let trailer = context.peek(trailer_bytes)?;
    let expected_crc = le_u64(trailer, 0) & 0xFFFF_FFFF;
    let (expected_data_size, expected_member_size) = (le_u64(trailer, 4), le_u64(trailer, 12));
    if trailer.len() < trailer_bytes {
        context.fail_truncated("an lzip trailer")?;
        return Ok(State::BetweenMembers);
    }
    context.skip(trailer_bytes)?;
    let (crc, data_size) = (u64::from(member.crc.sum()), member.decoder.total_out());
    let member_size = offset.saturating_add(to_u64(trailer_bytes)).saturating_sub(member.offset);
    let number = context.member_count();
    if crc != expected_crc {
        let message = format!("CRC-32 mismatch in lzip member {number}: {crc:08x}, expected {expected_crc:08x}");
        context.check_failed(&code::COMPRESSED_CHECKSUM, offset, message);
    } else if data_size != expected_data_size {
        let message = format!(
            "length mismatch in lzip member {number}: {data_size} decompressed bytes, expected {expected_data_size}"
        );
        context.check_failed(&code::COMPRESSED_LENGTH, offset.saturating_add(4), message);
    } else if member.version > 0 && member_size != expected_member_size {
        let message = format!(
            "length mismatch in lzip member {number}: {member_size} compressed bytes, expected {expected_member_size}"
        );
        context.check_failed(&code::COMPRESSED_LENGTH, offset.saturating_add(12), message);
    }
    Ok(State::BetweenMembers)
}

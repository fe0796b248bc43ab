//! Decompresses zstd (RFC 8878). A file consists of *frames*, each with a header, blocks and an optional checksum. The
//! *window* is the earlier content that a block can copy from.
//!
//! Frame and block headers are parsed here, so that the report can show them and limits apply before a window is
//! allocated. The reference library gets a minimal frame header, and then one complete block at a time. The checksum is
//! computed here. An error therefore shows which of them is wrong, and the output does not depend on how the input is
//! split into chunks. Dictionaries and the formats before version 0.8 are not supported.

use std::hash::Hasher as _;
use std::io;

use twox_hash::XxHash64;
use veritar_core::code::{self, Severity};
use veritar_core::{Depth, Limits, to_u64, to_usize};
use veritar_io::PooledBuffer;
use zstd_safe::{DCtx, DParameter, InBuffer, OutBuffer, ResetDirective};

use crate::bomb_guard::ZERO_CHUNK;
use crate::codec::{self, Codec, DecoderContext, MemberFormat};
use crate::frames::FrameCounts;
use crate::layer::Layer;
use crate::layer_report::Format;

/// Padding is a warning, because the zstd program writes the content and then fails on it.
const FRAME: MemberFormat = MemberFormat {
    name: "zstd frame",
    several: &code::COMPRESSED_MEMBERS,
    padding: &code::COMPRESSED_PADDING,
    padding_severity: Severity::Warning,
    trailing: &code::COMPRESSED_TRAILING,
};

/// The longest frame header, with its magic.
const MAX_HEADER_BYTES: usize = 18;

/// The largest block, compressed or not.
const MAX_BLOCK_BYTES: usize = 128 << 10;

// These are two of the four block types (section 3.1.1.2).
const RUN_LENGTH_BLOCK: u32 = 1;
const RESERVED_BLOCK: u32 = 3;

/// Opens a zstd layer that reads from `inner`. `depth` is the depth of the new layer.
pub fn open_zstd(inner: Box<dyn Layer>, depth: Depth, limits: &Limits) -> Box<dyn Layer> {
    let zstd = Zstd {
        max_window_bytes: limits.decoder_memory,
        decoder: None,
        checksum: None,
        state: State::BetweenFrames,
        window_bytes: 0,
        content_size: None,
        frames: FrameCounts::default(),
    };
    codec::open(zstd, Format::Zstd, inner, depth, limits)
}

/// The length of the frame header that `input` starts with.
pub(crate) fn frame_header_bytes(input: &[u8]) -> Option<usize> {
    let head = input.get(..MAX_HEADER_BYTES).unwrap_or(input);
    let frame = ZstdFrame::parse(head)?.ok()?;
    Some(frame.header_bytes)
}

#[derive(Clone, Copy)]
enum State {
    BetweenFrames,
    /// In a block, of which the library has read `consumed` bytes.
    InBlock {
        frame: ZstdFrame,
        consumed: usize,
    },
    AwaitingChecksum(ZstdFrame),
}

/// The parameters from the header of a frame (section 3.1.1.1), and the progress in decoding it.
#[derive(Clone, Copy)]
struct ZstdFrame {
    header_bytes: usize,
    window_bytes: u64,
    content_size: Option<u64>,
    has_checksum: bool,
    dictionary: u32,
    /// Decompressed bytes so far.
    written: u64,
    /// The zeros that the latest run-length blocks in a row have produced.
    zero_run: u64,
}

/// The result of one call of the library.
struct DecodeStep {
    consumed: usize,
    written: usize,
}

struct Zstd {
    max_window_bytes: u64,
    /// One decoder for all frames, created for the first.
    decoder: Option<DCtx<'static>>,
    /// The checksum of the current frame so far, if it has one.
    checksum: Option<XxHash64>,
    state: State,
    /// The largest window of any frame.
    window_bytes: u64,
    /// The first content size in a frame header.
    content_size: Option<u64>,
    frames: FrameCounts,
}

impl Codec for Zstd {
    fn step(&mut self, context: &mut DecoderContext, output: &mut PooledBuffer) -> io::Result<()> {
        self.state = match self.state {
            State::BetweenFrames => self.between_frames(context)?,
            State::InBlock { frame, consumed } => self.read_block(frame, consumed, context, output)?,
            State::AwaitingChecksum(frame) => self.read_checksum(frame, context)?,
        };
        Ok(())
    }

    /// Once the library's buffer of two windows has only zeros, a further run of zeros cannot change its state.
    fn skip_zero_block(&mut self, context: &mut DecoderContext) -> io::Result<usize> {
        let State::InBlock { frame, consumed: 0 } = &mut self.state else { return Ok(0) };
        if frame.zero_run / 2 < frame.window_bytes.saturating_add(to_u64(MAX_BLOCK_BYTES)) {
            return Ok(0);
        }
        let &[low, middle, high, 0] = context.peek(4)? else { return Ok(0) };
        let header = u32::from_le_bytes([low, middle, high, 0]);
        let size = to_usize(header >> 3);
        let is_inner_run = header & 7 == RUN_LENGTH_BLOCK << 1;
        if !is_inner_run || size > to_usize(frame.window_bytes).min(MAX_BLOCK_BYTES) {
            return Ok(0);
        }
        context.skip(4)?;
        frame.written = frame.written.saturating_add(to_u64(size));
        if let Some(checksum) = &mut self.checksum {
            checksum.write(ZERO_CHUNK.get(..size).unwrap_or_default());
        }
        Ok(size)
    }

    fn details(&self, context: &DecoderContext) -> Vec<(&'static str, String)> {
        let content = if context.member_count() == 1 { self.content_size } else { None };
        let content = content.map(|size| ("content", size.to_string()));
        self.frames.details(context, [("window", self.window_bytes.to_string())].into_iter().chain(content), "xxh64")
    }
}

impl Zstd {
    fn between_frames(&mut self, context: &mut DecoderContext) -> io::Result<State> {
        let offset = context.position();
        let head = context.peek(MAX_HEADER_BYTES)?;
        match head {
            [] => context.end(self.frames.integrity()),
            [0x28, 0xB5, 0x2F, 0xFD, ..] => match ZstdFrame::parse(head) {
                Some(Ok(frame)) => return self.begin_frame(frame, context),
                Some(Err(reason)) => context.stop(&code::WRAPPER_UNSUPPORTED, offset, reason.to_owned()),
                None => context.fail_truncated("a zstd frame header")?,
            },
            [0x50..=0x5F, 0x2A, 0x4D, 0x18, ..] => self.frames.skip_frame(context)?,
            _ => context.end_with_trailing_data(&FRAME, self.frames.integrity())?,
        }
        Ok(State::BetweenFrames)
    }

    fn begin_frame(&mut self, frame: ZstdFrame, context: &mut DecoderContext) -> io::Result<State> {
        let offset = context.position();
        context.begin_member(&FRAME);
        self.window_bytes = self.window_bytes.max(frame.window_bytes);
        self.content_size = self.content_size.or(frame.content_size);
        if frame.dictionary != 0 {
            let message = format!("compressed with dictionary {}; dictionaries are not supported", frame.dictionary);
            context.stop(&code::WRAPPER_UNSUPPORTED, offset, message);
            return Ok(State::BetweenFrames);
        }
        // The window of a single-segment frame is its content size. The header for the library needs a window
        // descriptor, so the size is rounded up to one that a descriptor can express.
        let descriptor = (0..=u8::MAX).find(|descriptor| window_size(*descriptor) >= frame.window_bytes);
        let window_bytes = descriptor.map_or(frame.window_bytes, window_size);
        if context.stop_at_window_limit(window_bytes, self.max_window_bytes) {
            return Ok(State::BetweenFrames);
        }
        let decoder = match &mut self.decoder {
            Some(decoder) => decoder,
            none => none.insert(DCtx::try_create().ok_or(io::ErrorKind::OutOfMemory)?),
        };
        if !descriptor.is_some_and(|descriptor| start_frame(decoder, descriptor)) {
            let message = format!("window of {window_bytes} bytes is not supported by the decoder");
            context.stop(&code::WRAPPER_UNSUPPORTED, offset, message);
            return Ok(State::BetweenFrames);
        }
        self.checksum = frame.has_checksum.then(XxHash64::default);
        context.skip(frame.header_bytes)?;
        Ok(State::InBlock { frame, consumed: 0 })
    }

    fn read_block(
        &mut self,
        mut frame: ZstdFrame,
        consumed: usize,
        context: &mut DecoderContext,
        output: &mut PooledBuffer,
    ) -> io::Result<State> {
        let offset = context.position();
        let number = context.member_count();
        let &[low, middle, high] = context.peek(3)? else {
            context.fail_truncated(&format!("zstd frame {number}, after {} decompressed bytes", frame.written))?;
            return Ok(State::BetweenFrames);
        };
        let header = u32::from_le_bytes([low, middle, high, 0]);
        let kind = (header >> 1) & 3;
        let size = to_usize(header >> 3);
        // A run-length block stores one byte, and its size is the number of repetitions.
        let stored_size = if kind == RUN_LENGTH_BLOCK { 1 } else { size };
        let max_size = to_usize(frame.window_bytes).min(MAX_BLOCK_BYTES);
        if kind == RESERVED_BLOCK || size > max_size {
            let message = format!("invalid block header in zstd frame {number}");
            context.fail(&code::COMPRESSED_CORRUPT, offset, message);
            return Ok(State::BetweenFrames);
        }
        let block_bytes = stored_size.saturating_add(3);
        let block = context.peek(block_bytes)?;
        if block.len() < block_bytes {
            context.fail_truncated(&format!("zstd frame {number}, after {} decompressed bytes", frame.written))?;
            return Ok(State::BetweenFrames);
        }
        let Some(step) = self.decode(block.get(consumed..).unwrap_or_default(), output) else {
            let message = format!("invalid data in zstd frame {number}, after {} decompressed bytes", frame.written);
            context.fail(&code::COMPRESSED_CORRUPT, offset, message);
            return Ok(State::BetweenFrames);
        };
        frame.written = frame.written.saturating_add(to_u64(step.written));
        let consumed = consumed.saturating_add(step.consumed);
        // While the output is full, the library may hold back content and leave the last byte of the last block unread.
        if consumed < block_bytes || output.free().is_empty() {
            return Ok(State::InBlock { frame, consumed });
        }
        let is_zeros = kind == RUN_LENGTH_BLOCK && block.last() == Some(&0);
        frame.zero_run = if is_zeros { frame.zero_run.saturating_add(to_u64(size)) } else { 0 };
        context.skip(block_bytes)?;
        let is_last_block = header & 1 != 0;
        Ok(if is_last_block { self.end_blocks(frame, offset, context) } else { State::InBlock { frame, consumed: 0 } })
    }

    /// Passes `input` to the library. Returns `None` if the library rejects it.
    fn decode(&mut self, input: &[u8], output: &mut PooledBuffer) -> Option<DecodeStep> {
        let mut from = InBuffer::around(input);
        let mut to = OutBuffer::around(output.free());
        self.decoder.as_mut()?.decompress_stream(&mut to, &mut from).ok()?;
        let step = DecodeStep { consumed: from.pos(), written: to.pos() };
        if let Some(checksum) = &mut self.checksum {
            checksum.write(to.as_slice());
        }
        output.advance(step.written);
        Some(step)
    }

    /// Checks the content size after the last block, which begins at `offset`.
    fn end_blocks(&mut self, frame: ZstdFrame, offset: u64, context: &mut DecoderContext) -> State {
        let number = context.member_count();
        if let Some(expected) = frame.content_size.filter(|size| *size != frame.written) {
            let message = format!(
                "length mismatch in zstd frame {number}: {} decompressed bytes, expected {expected}",
                frame.written
            );
            context.check_failed(&code::COMPRESSED_LENGTH, offset, message);
        }
        if frame.has_checksum {
            return State::AwaitingChecksum(frame);
        }
        // An empty frame needs no checksum; parallel compressors write one at the end.
        if frame.written > 0 {
            self.frames.add_unchecked(context, offset, || format!("zstd frame {number} has no checksum"));
        }
        State::BetweenFrames
    }

    fn read_checksum(&mut self, frame: ZstdFrame, context: &mut DecoderContext) -> io::Result<State> {
        let offset = context.position();
        let Some(stored) = context.peek(4)?.first_chunk::<4>().copied() else {
            context.fail_truncated("a zstd frame checksum")?;
            return Ok(State::BetweenFrames);
        };
        context.skip(4)?;
        if !self.checksum.take().is_some_and(|checksum| checksum.finish().to_le_bytes().starts_with(&stored)) {
            let message = format!(
                "checksum mismatch in zstd frame {} of {} decompressed bytes, expected {:08x}",
                context.member_count(),
                frame.written,
                u32::from_le_bytes(stored)
            );
            context.check_failed(&code::COMPRESSED_CHECKSUM, offset, message);
        }
        self.frames.add_checked();
        Ok(State::BetweenFrames)
    }
}

/// The window size of a descriptor (section 3.1.1.1.2): from 1 KiB to almost 4 TiB.
fn window_size(descriptor: u8) -> u64 {
    let eighth = 1_u64.checked_shl(u32::from(descriptor >> 3).saturating_add(7)).unwrap_or(u64::MAX);
    eighth.saturating_mul(u64::from(descriptor & 7).saturating_add(8))
}

/// Starts a frame in the library with a header that has only a window size. False if the library rejects it.
fn start_frame(decoder: &mut DCtx<'_>, descriptor: u8) -> bool {
    let window_log = window_size(descriptor).next_power_of_two().trailing_zeros();
    let header = [0x28, 0xB5, 0x2F, 0xFD, 0, descriptor];
    let mut from = InBuffer::around(&header);
    decoder.reset(ResetDirective::SessionOnly).is_ok()
        && decoder.set_parameter(DParameter::WindowLogMax(window_log)).is_ok()
        && decoder.decompress_stream(&mut OutBuffer::around(&mut [][..]), &mut from).is_ok()
        && from.pos() == header.len()
}

impl ZstdFrame {
    /// Parses a frame header. Returns `None` if it is longer than `head`, `Err` if it is not supported.
    fn parse(head: &[u8]) -> Option<Result<Self, &'static str>> {
        let descriptor = *head.get(4)?;
        let is_single_segment = descriptor & 0x20 != 0;
        let mut offset: usize = 5;
        let mut read_number = |length: usize| -> Option<u64> {
            let field = head.get(offset..)?.get(..length)?;
            offset = offset.checked_add(length)?;
            Some(field.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte)))
        };
        let window_descriptor = if is_single_segment { None } else { Some(read_number(1)?) };
        let dictionary = read_number(match descriptor & 3 {
            0 => 0,
            1 => 1,
            2 => 2,
            _ => 4,
        })?;
        let content_size = match (descriptor >> 6, is_single_segment) {
            (0, false) => None,
            (0, true) => Some(read_number(1)?),
            (1, _) => Some(read_number(2)?.saturating_add(256)),
            (2, _) => Some(read_number(4)?),
            _ => Some(read_number(8)?),
        };
        if descriptor & 8 != 0 {
            return Some(Err("reserved bit is set in a zstd frame header"));
        }
        let window_bytes = match window_descriptor {
            None => content_size.unwrap_or_default(),
            Some(byte) => window_size(u8::try_from(byte).ok()?),
        };
        let dictionary = u32::try_from(dictionary).ok()?;
        let has_checksum = descriptor & 4 != 0;
        Some(Ok(Self {
            header_bytes: offset,
            window_bytes,
            content_size,
            has_checksum,
            dictionary,
            written: 0,
            zero_run: 0,
        }))
    }
}

//! Decompresses lz4. A file consists of *frames*, each with a header, blocks, an end mark and optional checksums. The
//! *legacy* format, which `lz4 -l` and kernel images use, has only a magic number and blocks.
//!
//! Framing and checksums are checked here, so that limits apply before a block is allocated and the output does not
//! depend on the input's chunks. The library decodes one block at a time. Dictionaries are not supported.
//!
//! The formats are described in `doc/lz4_Frame_format.md` of lz4.

mod pushed;
mod window;

use std::hash::Hasher as _;
use std::io;

use twox_hash::XxHash32;
use veritar_core::code::{self, Severity};
use veritar_core::{Depth, Limits, bytes_at, to_u64, to_usize};
use veritar_io::PooledBuffer;

use crate::codec::{self, Codec, DecoderContext, MemberFormat};
use crate::frames::FrameCounts;
use crate::layer::Layer;
use crate::layer_report::Format;
use window::{WINDOW_BYTES, Window};

pub use pushed::PushedLz4Frame;

/// Padding is a warning, because the lz4 program writes the content and then fails on it.
const FRAME: MemberFormat = MemberFormat {
    name: "lz4 frame",
    several: &code::COMPRESSED_MEMBERS,
    padding: &code::COMPRESSED_PADDING,
    padding_severity: Severity::Warning,
    trailing: &code::COMPRESSED_TRAILING,
};

/// The longest frame header, with its magic.
const MAX_HEADER_BYTES: usize = 19;

/// Every block of the legacy format except the last one decompresses to this size.
const LEGACY_BLOCK_BYTES: usize = 8 << 20;

/// The largest compressed block of the legacy format. A greater value is the magic number of another frame.
const MAX_LEGACY_STORED_BYTES: usize = LEGACY_BLOCK_BYTES + LEGACY_BLOCK_BYTES / 255 + 16;

/// Opens an lz4 layer that reads from `inner`. `depth` is the depth of the new layer.
pub fn open_lz4(inner: Box<dyn Layer>, depth: Depth, limits: &Limits) -> Box<dyn Layer> {
    let lz4 = Lz4 {
        max_window_bytes: limits.decoder_memory,
        state: State::BetweenFrames,
        window: Window::default(),
        max_block_bytes: 0,
        frames: FrameCounts::default(),
    };
    codec::open(lz4, Format::Lz4, inner, depth, limits)
}

enum State {
    BetweenFrames,
    AwaitingBlock(Lz4Frame),
    /// A block has been decompressed, and this many of its bytes have been written to the output.
    InBlock(Lz4Frame, usize),
}

/// The parameters from the header of a frame, and the progress in decoding it.
struct Lz4Frame {
    is_legacy: bool,
    /// Whether blocks refer to earlier ones.
    is_linked: bool,
    has_block_checksums: bool,
    content_size: Option<u64>,
    max_block_bytes: usize,
    /// The checksum of the content so far, if the frame has one.
    checksum: Option<XxHash32>,
    /// Decompressed bytes so far.
    written: u64,
}

struct Lz4 {
    max_window_bytes: u64,
    state: State,
    window: Window,
    /// The largest block size of any frame.
    max_block_bytes: usize,
    frames: FrameCounts,
}

impl Codec for Lz4 {
    fn step(&mut self, context: &mut DecoderContext, output: &mut PooledBuffer) -> io::Result<()> {
        self.state = match std::mem::replace(&mut self.state, State::BetweenFrames) {
            State::BetweenFrames => self.between_frames(context)?,
            State::AwaitingBlock(frame) => self.read_block(frame, context)?,
            State::InBlock(frame, served) => self.write_block(frame, served, output),
        };
        Ok(())
    }

    fn details(&self, context: &DecoderContext) -> Vec<(&'static str, String)> {
        self.frames.details(context, [("block", self.max_block_bytes.to_string())], "xxh32")
    }
}

impl Lz4 {
    fn between_frames(&mut self, context: &mut DecoderContext) -> io::Result<State> {
        let offset = context.position();
        let head = context.peek(MAX_HEADER_BYTES)?;
        match head {
            [] => context.end(self.frames.integrity()),
            [0x04, 0x22, 0x4D, 0x18, rest @ ..] => match Lz4Frame::parse(rest) {
                Some(Ok((frame, bytes))) => return self.begin_frame(frame, bytes, context),
                Some(Err(HeaderError::Unsupported(reason))) => {
                    context.stop(&code::WRAPPER_UNSUPPORTED, offset, reason.to_owned());
                }
                Some(Err(HeaderError::Corrupt)) => {
                    context.fail(&code::COMPRESSED_CORRUPT, offset, "lz4 frame header checksum mismatch".to_owned());
                }
                None => context.fail_truncated("an lz4 frame header")?,
            },
            [0x02, 0x21, 0x4C, 0x18, ..] => return self.begin_frame(Lz4Frame::legacy(), 4, context),
            [0x50..=0x5F, 0x2A, 0x4D, 0x18, ..] => self.frames.skip_frame(context)?,
            _ => context.end_with_trailing_data(&FRAME, self.frames.integrity())?,
        }
        Ok(State::BetweenFrames)
    }

    fn begin_frame(&mut self, frame: Lz4Frame, header_bytes: usize, context: &mut DecoderContext) -> io::Result<State> {
        context.begin_member(&FRAME);
        let buffer_bytes = frame.max_block_bytes.saturating_add(WINDOW_BYTES);
        if context.stop_at_window_limit(to_u64(buffer_bytes), self.max_window_bytes) {
            return Ok(State::BetweenFrames);
        }
        context.skip(header_bytes)?;
        self.max_block_bytes = self.max_block_bytes.max(frame.max_block_bytes);
        self.window.begin_frame(frame.max_block_bytes, frame.is_linked);
        Ok(State::AwaitingBlock(frame))
    }

    /// Reads the next block and decompresses it into the window, or ends the frame if it has no more blocks.
    fn read_block(&mut self, frame: Lz4Frame, context: &mut DecoderContext) -> io::Result<State> {
        let offset = context.position();
        let (size, is_stored) = match frame.parse_block_header(context.peek(4)?) {
            BlockHeader::Data { size, is_stored } => (size, is_stored),
            BlockHeader::EndMark => {
                context.skip(4)?;
                return self.read_content_checksum(frame, offset, context);
            }
            BlockHeader::AfterLegacyFrame => return Ok(self.end_frame(&frame, offset, context)),
            BlockHeader::TooLarge => return Ok(frame.fail_corrupt("invalid block size", offset, context)),
            BlockHeader::Truncated => return frame.fail_truncated(context),
        };

        let checksum_bytes = if frame.has_block_checksums { 4 } else { 0 };
        let block_bytes = size.saturating_add(4).saturating_add(checksum_bytes);
        let block = context.peek(block_bytes)?;
        if block.len() < block_bytes {
            return frame.fail_truncated(context);
        }
        let (data, checksum) = block.get(4..).unwrap_or_default().split_at_checked(size).unwrap_or_default();
        if let Some(expected) = checksum.first_chunk().copied().map(u32::from_le_bytes)
            && expected != XxHash32::oneshot(0, data)
        {
            return Ok(frame.fail_corrupt("block checksum mismatch", offset, context));
        }

        if self.window.decode(data, is_stored).is_none() {
            return Ok(frame.fail_corrupt("invalid data", offset, context));
        }
        context.skip(block_bytes)?;
        Ok(State::InBlock(frame, 0))
    }

    /// Copies the next bytes of a decompressed block to `output`.
    fn write_block(&self, mut frame: Lz4Frame, served: usize, output: &mut PooledBuffer) -> State {
        let rest = self.window.block().get(served..).unwrap_or_default();
        let free = output.free();
        let count = rest.len().min(free.len());
        if let (Some(to), Some(from)) = (free.get_mut(..count), rest.get(..count)) {
            to.copy_from_slice(from);
            if let Some(checksum) = &mut frame.checksum {
                checksum.write(from);
            }
        }
        output.advance(count);
        frame.written = frame.written.saturating_add(to_u64(count));
        if count < rest.len() {
            return State::InBlock(frame, served.saturating_add(count));
        }
        State::AwaitingBlock(frame)
    }

    /// Reads and compares the checksum of the content, which follows the end mark at `offset`.
    fn read_content_checksum(
        &mut self,
        frame: Lz4Frame,
        offset: u64,
        context: &mut DecoderContext,
    ) -> io::Result<State> {
        let Some(checksum) = &frame.checksum else { return Ok(self.end_frame(&frame, offset, context)) };
        let actual = checksum.finish_32();
        let Some(expected) = context.peek(4)?.first_chunk().copied().map(u32::from_le_bytes) else {
            context.fail_truncated("an lz4 frame checksum")?;
            return Ok(State::BetweenFrames);
        };
        if expected != actual {
            let message = format!(
                "checksum mismatch in lz4 frame {} of {} decompressed bytes: {actual:08x}, expected {expected:08x}",
                context.member_count(),
                frame.written
            );
            context.check_failed(&code::COMPRESSED_CHECKSUM, context.position(), message);
        }
        context.skip(4)?;
        Ok(self.end_frame(&frame, offset, context))
    }

    /// Checks the content size, and notes whether there was a checksum.
    fn end_frame(&mut self, frame: &Lz4Frame, offset: u64, context: &mut DecoderContext) -> State {
        let number = context.member_count();
        if let Some(expected) = frame.content_size.filter(|size| *size != frame.written) {
            let message = format!(
                "length mismatch in lz4 frame {number}: {} decompressed bytes, expected {expected}",
                frame.written
            );
            context.check_failed(&code::COMPRESSED_LENGTH, offset, message);
        }
        if frame.checksum.is_some() || frame.has_block_checksums {
            self.frames.add_checked();
        } else if frame.written > 0 {
            let format = if frame.is_legacy { "; its old format has none" } else { "" };
            self.frames.add_unchecked(context, offset, || format!("lz4 frame {number} has no checksum{format}"));
        }
        State::BetweenFrames
    }
}

enum HeaderError {
    Corrupt,
    Unsupported(&'static str),
}

/// The meaning of the four bytes at the place where the next block is expected.
enum BlockHeader {
    /// A block of `size` bytes follows. A *stored* block is not compressed.
    Data {
        size: usize,
        is_stored: bool,
    },
    EndMark,
    /// A legacy frame has ended, and the bytes belong to whatever follows it.
    AfterLegacyFrame,
    /// The size exceeds the maximum that the frame header declares.
    TooLarge,
    Truncated,
}

impl Lz4Frame {
    /// Interprets `header`, which begins with the next four bytes, or is shorter at the end of the input.
    fn parse_block_header(&self, header: &[u8]) -> BlockHeader {
        const STORED_BIT: u32 = 1 << 31;
        // The legacy format has no end mark. No block has the size 0, so zeros are padding.
        if self.is_legacy && header.iter().all(|byte| *byte == 0) {
            return BlockHeader::AfterLegacyFrame;
        }
        let Some(field) = header.first_chunk().copied().map(u32::from_le_bytes) else { return BlockHeader::Truncated };
        if self.is_legacy {
            let size = to_usize(field);
            if size > MAX_LEGACY_STORED_BYTES {
                return BlockHeader::AfterLegacyFrame;
            }
            return BlockHeader::Data { size, is_stored: false };
        }

        let size = to_usize(field & !STORED_BIT);
        if field == 0 {
            BlockHeader::EndMark
        } else if size > self.max_block_bytes {
            BlockHeader::TooLarge
        } else {
            BlockHeader::Data { size, is_stored: field & STORED_BIT != 0 }
        }
    }

    /// Reports that the input ends inside this frame, and ends the stream.
    fn fail_truncated(&self, context: &mut DecoderContext) -> io::Result<State> {
        let number = context.member_count();
        context.fail_truncated(&format!("lz4 frame {number}, after {} decompressed bytes", self.written))?;
        Ok(State::BetweenFrames)
    }

    /// Reports a `problem` with the block at `offset`, and ends the stream.
    fn fail_corrupt(&self, problem: &str, offset: u64, context: &mut DecoderContext) -> State {
        let number = context.member_count();
        let message = format!("{problem} in lz4 frame {number}, after {} decompressed bytes", self.written);
        context.fail(&code::COMPRESSED_CORRUPT, offset, message);
        State::BetweenFrames
    }

    /// A frame of the legacy format, whose header is only a magic number.
    fn legacy() -> Self {
        Self {
            is_legacy: true,
            is_linked: false,
            has_block_checksums: false,
            content_size: None,
            max_block_bytes: LEGACY_BLOCK_BYTES,
            checksum: None,
            written: 0,
        }
    }

    /// Parses the header after the magic number. Returns the frame and the length of the header including the magic
    /// number, or `None` if the header is longer than `head`.
    fn parse(head: &[u8]) -> Option<Result<(Self, usize), HeaderError>> {
        let (&flags, &block) = (head.first()?, head.get(1)?);
        let (has_size, has_dictionary) = (flags & 8 != 0, flags & 1 != 0);
        let size_bytes = if has_size { 8 } else { 0 };
        let descriptor_bytes = if has_dictionary { 6 } else { 2_usize }.saturating_add(size_bytes);
        let descriptor = head.get(..descriptor_bytes)?;
        // The checksum of the header is the second byte of its hash.
        let [_, expected, ..] = XxHash32::oneshot(0, descriptor).to_le_bytes();
        if *head.get(descriptor_bytes)? != expected {
            return Some(Err(HeaderError::Corrupt));
        }
        let version = flags >> 6;
        let has_reserved_bits = flags & 2 != 0 || block & 0x8F != 0;
        let size_code = block >> 4;
        if version != 1 || has_reserved_bits || size_code < 4 {
            return Some(Err(HeaderError::Unsupported("unknown version or reserved bits in an lz4 frame header")));
        }
        if has_dictionary {
            return Some(Err(HeaderError::Unsupported("lz4 frame needs a dictionary, which is not supported")));
        }
        let content_size = bytes_at(descriptor, 2).map(u64::from_le_bytes);
        let frame = Self {
            is_legacy: false,
            is_linked: flags & 0x20 == 0,
            has_block_checksums: flags & 0x10 != 0,
            content_size: if has_size { content_size } else { None },
            // The codes 4 to 7 stand for 64 KiB, 256 KiB, 1 MiB and 4 MiB.
            max_block_bytes: 1_usize.checked_shl(u32::from(size_code).saturating_mul(2).saturating_add(8))?,
            checksum: (flags & 4 != 0).then(|| XxHash32::with_seed(0)),
            written: 0,
        };
        Some(Ok((frame, descriptor_bytes.saturating_add(5))))
    }
}

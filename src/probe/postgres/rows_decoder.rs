//! Decompresses the data blocks of a dump by `pg_dump --format custom`. A block is a zlib, lz4 or Zstandard stream that
//! arrives in chunks.

use flate2::{Decompress, FlushDecompress, Status};
use lz4_flex::block::decompress_into_with_dict;
use veritar_core::{bytes_at, to_u64, to_usize};
use zstd_safe::{DCtx, InBuffer, OutBuffer, ResetDirective};

/// The size of the buffer for decompressed data.
const OUTPUT_BYTES: usize = 32 << 10;

#[derive(Default)]
pub(super) enum RowsDecoder {
    #[default]
    Plain,
    Zlib {
        decoder: Box<Decompress>,
        is_complete: bool,
    },
    Lz4(Lz4Frame),
    Zstd {
        /// The decoder is created when the first block begins.
        decoder: Option<DCtx<'static>>,
        is_complete: bool,
    },
}

impl RowsDecoder {
    /// `compression` is the number in the header of the dump.
    pub(super) fn new(compression: i64) -> Self {
        match compression {
            0 => Self::Plain,
            2 => Self::Lz4(Lz4Frame::default()),
            3 => Self::Zstd { decoder: None, is_complete: true },
            _ => Self::Zlib { decoder: Box::new(Decompress::new(true)), is_complete: true },
        }
    }

    /// Begins the rows of the next table.
    pub(super) fn reset(&mut self) {
        match self {
            Self::Plain => {}
            Self::Lz4(frame) => *frame = Lz4Frame::default(),
            Self::Zlib { decoder, is_complete } => {
                decoder.reset(true);
                *is_complete = false;
            }
            Self::Zstd { decoder, is_complete } => {
                let decoder = decoder.get_or_insert_with(DCtx::create);
                let _ = decoder.reset(ResetDirective::SessionOnly);
                *is_complete = false;
            }
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        match self {
            Self::Plain => true,
            Self::Lz4(frame) => frame.is_complete(),
            Self::Zlib { is_complete, .. } | Self::Zstd { is_complete, .. } => *is_complete,
        }
    }

    /// Decompresses `input` and passes the output to `write`. Returns false if the input is invalid.
    pub(super) fn read(&mut self, mut input: &[u8], write: &mut impl FnMut(&[u8])) -> bool {
        let mut output = match self {
            Self::Plain => {
                write(input);
                return true;
            }
            Self::Lz4(frame) => return frame.read(input, write).is_some(),
            Self::Zlib { .. } | Self::Zstd { .. } => [0; OUTPUT_BYTES],
        };
        loop {
            let (read, written) = match self {
                Self::Plain | Self::Lz4(_) => return true,
                Self::Zlib { is_complete: true, .. } => return input.is_empty(),
                Self::Zlib { decoder, is_complete } => {
                    let (read_before, written_before) = (decoder.total_in(), decoder.total_out());
                    let Ok(status) = decoder.decompress(input, &mut output, FlushDecompress::None) else {
                        return false;
                    };
                    *is_complete = status == Status::StreamEnd;
                    (decoder.total_in().saturating_sub(read_before), decoder.total_out().saturating_sub(written_before))
                }
                Self::Zstd { decoder: None, .. } => return false,
                Self::Zstd { decoder: Some(decoder), is_complete } => {
                    let mut from = InBuffer::around(input);
                    let mut to = OutBuffer::around(&mut output[..]);
                    let Ok(missing_bytes) = decoder.decompress_stream(&mut to, &mut from) else { return false };
                    *is_complete = missing_bytes == 0;
                    (to_u64(from.pos()), to_u64(to.pos()))
                }
            };
            write(output.get(..to_usize(written)).unwrap_or_default());
            input = input.get(to_usize(read)..).unwrap_or_default();
            // If the output buffer was filled, the decoder may hold more data even though the input is used up.
            let is_drained = input.is_empty() && written < to_u64(output.len());
            let is_stuck = read == 0 && written == 0;
            if is_drained || is_stuck {
                return input.is_empty();
            }
        }
    }
}

/// An lz4 stream has its own, smaller blocks, which the rest of this file is about. Each can refer back to this much of
/// the earlier output.
const WINDOW_BYTES: usize = 64 << 10;

/// Decodes an lz4 frame (`doc/lz4_Frame_format.md` in lz4's repository). Checksums and dictionaries are not supported,
/// because pg_dump uses neither.
#[derive(Default)]
pub(super) struct Lz4Frame {
    /// The start of a header, block or end mark that is not complete yet.
    pending: Vec<u8>,
    /// The maximum size of a block, or 0 until the header has been read.
    block_bytes: usize,
    /// The most recent output, which later blocks can refer to, followed by the current block.
    content: Vec<u8>,
    is_ended: bool,
}

/// The result of reading a header or block that is valid so far.
enum Part {
    Complete { length: usize },
    Incomplete,
}

impl Lz4Frame {
    fn is_complete(&self) -> bool {
        self.is_ended && self.pending.is_empty()
    }

    /// Decodes all complete blocks. Returns `None` if the frame is invalid.
    fn read(&mut self, input: &[u8], write: &mut impl FnMut(&[u8])) -> Option<()> {
        self.pending.extend_from_slice(input);
        let pending = std::mem::take(&mut self.pending);
        let mut rest = pending.as_slice();
        while !rest.is_empty() {
            if self.is_ended {
                return None;
            }
            let part = if self.block_bytes == 0 { self.read_header(rest)? } else { self.read_block(rest, write)? };
            let Part::Complete { length } = part else { break };
            rest = rest.get(length..)?;
        }
        self.pending = rest.to_vec();
        Some(())
    }

    /// Reads the frame header. Returns `None` if it is invalid or uses an unsupported feature.
    fn read_header(&mut self, bytes: &[u8]) -> Option<Part> {
        const MAGIC: u32 = 0x184D_2204;
        const HEADER_BYTES: usize = 7;
        const VERSION_1: u8 = 0x40;
        const INDEPENDENT_BLOCKS: u8 = 0x20;

        let Some(&[_, _, _, _, flags, descriptor, _checksum]) = bytes.first_chunk::<HEADER_BYTES>() else {
            return Some(Part::Incomplete);
        };
        // The size codes 4 to 7 stand for 64 KiB, 256 KiB, 1 MiB and 4 MiB.
        let size_code = u32::from((descriptor >> 4) & 7);
        self.block_bytes = 1_usize.checked_shl(size_code.saturating_mul(2).saturating_add(8))?;

        let has_magic = bytes_at(bytes, 0).map(u32::from_le_bytes) == Some(MAGIC);
        let is_supported = has_magic && flags & !INDEPENDENT_BLOCKS == VERSION_1;
        is_supported.then_some(Part::Complete { length: HEADER_BYTES })
    }

    /// Decodes a block, or the empty block that ends the frame. Returns `None` if it is invalid.
    fn read_block(&mut self, bytes: &[u8], write: &mut impl FnMut(&[u8])) -> Option<Part> {
        // A block starts with its size. The top bit is set if the block is stored without compression.
        let Some(size) = bytes_at(bytes, 0).map(u32::from_le_bytes) else { return Some(Part::Incomplete) };
        let is_stored = size >> 31 != 0;
        let size = to_usize(size & 0x7FFF_FFFF);
        if size > self.block_bytes {
            return None;
        }
        let end = size.saturating_add(4);
        let Some(block) = bytes.get(4..end) else { return Some(Part::Incomplete) };
        self.is_ended = size == 0;

        // Keep only the output that this block can refer to, and append the block's own output to it.
        let expired = self.content.len().saturating_sub(WINDOW_BYTES);
        self.content.drain(..expired);
        let history = self.content.len();
        if is_stored {
            self.content.extend_from_slice(block);
        } else if !self.is_ended {
            self.content.resize(history.saturating_add(self.block_bytes), 0);
            let (before, free) = self.content.split_at_mut_checked(history)?;
            let written = decompress_into_with_dict(block, free, before).ok()?;
            self.content.truncate(history.saturating_add(written));
        }
        write(self.content.get(history..)?);
        Some(Part::Complete { length: end })
    }
}

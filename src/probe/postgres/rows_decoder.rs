//! Decompresses the rows of a table in a dump by `pg_dump --format custom`, which come in pieces.

use flate2::{Decompress, FlushDecompress, Status};
use lz4_flex::block::decompress_into_with_dict;
use veritar_core::{bytes_at, to_u64, to_usize};
use zstd_safe::{DCtx, InBuffer, OutBuffer, ResetDirective};

/// Bytes of the output that are decompressed at once.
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
        /// Created for the first rows.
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

    /// Decompresses the next bytes into `write`; false if they are invalid.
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
                    let before = (decoder.total_in(), decoder.total_out());
                    let Ok(status) = decoder.decompress(input, &mut output, FlushDecompress::None) else {
                        return false;
                    };
                    *is_complete = status == Status::StreamEnd;
                    (decoder.total_in().saturating_sub(before.0), decoder.total_out().saturating_sub(before.1))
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
            // A full output may hide more.
            if (input.is_empty() && written < to_u64(output.len())) || (read, written) == (0, 0) {
                return input.is_empty();
            }
        }
    }
}

/// How far a block can refer back to the content before it.
const WINDOW_BYTES: usize = 64 << 10;

/// A frame of lz4 (`doc/lz4_Frame_format.md`). pg_dump writes neither checksums nor dictionaries.
#[derive(Default)]
pub(super) struct Lz4Frame {
    /// The header, a block or the end that is not complete.
    pending: Vec<u8>,
    /// The largest block; 0 before the header.
    block_bytes: usize,
    /// The end of the content so far, and the current block.
    content: Vec<u8>,
    is_ended: bool,
}

impl Lz4Frame {
    fn is_complete(&self) -> bool {
        self.is_ended && self.pending.is_empty()
    }

    /// `None` if the frame is invalid.
    fn read(&mut self, input: &[u8], write: &mut impl FnMut(&[u8])) -> Option<()> {
        self.pending.extend_from_slice(input);
        let pending = std::mem::take(&mut self.pending);
        let mut rest = pending.as_slice();
        while !rest.is_empty() {
            if self.is_ended {
                return None;
            }
            let Some(length) = self.read_part(rest, write)? else { break };
            rest = rest.get(length..)?;
        }
        self.pending = rest.to_vec();
        Some(())
    }

    /// Reads the header or a block, and returns its length; `Some(None)` if it is not complete.
    fn read_part(&mut self, bytes: &[u8], write: &mut impl FnMut(&[u8])) -> Option<Option<usize>> {
        const MAGIC: u32 = 0x184D_2204;
        if self.block_bytes == 0 {
            let Some(&[flags, block, _]) = bytes.get(4..7).and_then(|rest| rest.first_chunk()) else {
                return Some(None);
            };
            let is_known = bytes_at(bytes, 0).map(u32::from_le_bytes) == Some(MAGIC) && flags & !0x20 == 0x40;
            self.block_bytes = 1_usize.checked_shl(u32::from(block >> 4 & 7).saturating_mul(2).saturating_add(8))?;
            return is_known.then_some(Some(7));
        }
        let Some(size) = bytes_at(bytes, 0).map(u32::from_le_bytes) else { return Some(None) };
        let (is_stored, size) = (size >> 31 != 0, to_usize(size & 0x7FFF_FFFF));
        if size > self.block_bytes {
            return None;
        }
        let end = size.saturating_add(4);
        let Some(block) = bytes.get(4..end) else { return Some(None) };
        self.is_ended = size == 0;
        let history = self.content.len().saturating_sub(WINDOW_BYTES);
        self.content.drain(..history);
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
        Some(Some(end))
    }
}

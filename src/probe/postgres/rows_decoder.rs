//! Decompresses the data blocks of a dump by `pg_dump --format custom`. A block is a zlib, lz4 or Zstandard stream that
//! arrives in chunks.

use flate2::{Decompress, FlushDecompress, Status};
use veritar_core::{to_u64, to_usize};
use veritar_envelope::PushedLz4Frame;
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
    Lz4(Box<PushedLz4Frame>),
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
            2 => Self::Lz4(Box::default()),
            3 => Self::Zstd { decoder: None, is_complete: true },
            _ => Self::Zlib { decoder: Box::new(Decompress::new(true)), is_complete: true },
        }
    }

    /// Begins the rows of the next table.
    pub(super) fn reset(&mut self) {
        match self {
            Self::Plain => {}
            Self::Lz4(frame) => frame.reset(),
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

//! Decodes deflate for gzip and zip, and computes the length and the CRC-32 of the result.

use std::cell::Cell;
use std::io;

use flate2::{Crc, Decompress, FlushDecompress, Status};
use veritar_core::to_usize;
use veritar_io::PooledBuffer;

use crate::codec::DecoderContext;

thread_local! {
    /// The state of the last inflater that this thread has dropped. A new one takes as long to create as a small file
    /// takes to decode.
    static SPARE_STATE: Cell<Option<Decompress>> = const { Cell::new(None) };
}

pub(crate) struct Inflater {
    /// This is only `None` while the inflater is dropped.
    inflate: Option<Decompress>,
    crc: Crc,
}

/// The result of one step of decoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Inflated {
    More,
    /// The deflate stream is complete.
    End,
    /// The input ends inside the deflate stream.
    Truncated,
    Corrupt,
}

/// Decodes the deflate data of one member after another.
pub(crate) trait DeflateDecoder: Send {
    /// Prepares the decoder for the next deflate stream.
    fn reset(&mut self);

    /// Decodes buffered input into the free part of `output`.
    fn step(&mut self, context: &mut DecoderContext, output: &mut PooledBuffer) -> io::Result<Inflated>;

    /// The number of decoded bytes.
    fn length(&self) -> u64;

    /// The CRC-32 of the decoded bytes.
    fn crc(&self) -> u32;
}

impl Inflater {
    pub(crate) fn new() -> Self {
        let mut inflate = SPARE_STATE.take().unwrap_or_else(|| Decompress::new(false));
        inflate.reset(false);
        Self { inflate: Some(inflate), crc: Crc::new() }
    }
}

impl Drop for Inflater {
    fn drop(&mut self) {
        // This only fails if the thread is ending, and then no state needs to be kept.
        let _ = SPARE_STATE.try_with(|spare| spare.set(self.inflate.take()));
    }
}

impl DeflateDecoder for Inflater {
    fn reset(&mut self) {
        if let Some(inflate) = &mut self.inflate {
            inflate.reset(false);
        }
        self.crc.reset();
    }

    fn step(&mut self, context: &mut DecoderContext, output: &mut PooledBuffer) -> io::Result<Inflated> {
        let Some(inflate) = &mut self.inflate else { return Ok(Inflated::Corrupt) };
        let input = context.buffered()?;
        let (read_before, written_before) = (inflate.total_in(), inflate.total_out());
        let status = inflate.decompress(input, output.free(), FlushDecompress::None);
        let is_at_end = input.is_empty();
        let read = inflate.total_in().saturating_sub(read_before);
        let written = inflate.total_out().saturating_sub(written_before);
        let written = to_usize(written);
        if let Some(bytes) = output.free().get(..written) {
            self.crc.update(bytes);
        }
        output.advance(written);
        context.skip_u64(read)?;
        Ok(match status {
            Ok(Status::StreamEnd) => Inflated::End,
            Ok(_) if is_at_end && written == 0 => Inflated::Truncated,
            Ok(_) => Inflated::More,
            Err(_) => Inflated::Corrupt,
        })
    }

    fn length(&self) -> u64 {
        self.inflate.as_ref().map_or(0, Decompress::total_out)
    }

    fn crc(&self) -> u32 {
        self.crc.sum()
    }
}

//! Decodes the blocks of a file in memory on several threads.
//!
//! A thread decodes the bits between two magic numbers as a stream of its own. The reader accepts the result only if it
//! begins where the previous block has ended, is exactly one block, and has the right CRC. After anything else, such as
//! damage or a false magic number, the serial decoder takes over from the start of the stream. Only that decoder
//! reports findings, so they do not depend on the number of threads.

use std::collections::VecDeque;
use std::io::{self, Cursor, Read};
use std::ops::Range;

use bytes::Bytes;
use bzip2::bufread::BzDecoder;
use veritar_core::{to_u64, to_usize};
use veritar_io::{JoinedThread, PooledBuffer};

use super::blocks::{
    CRC_BITS, END_MAGIC, MAGIC_BITS, MAX_BLOCK_BITS, Magic, STREAM_HEADER_BYTES, bits, magics, single_block_stream,
};
use crate::codec::DecoderContext;

/// Each thread needs 4 MiB for its decoder, and up to [`MAX_HELD_BYTES`] for its result.
const MAX_THREADS: usize = 8;

/// A block can expand to 45 MB if it has long runs of one byte. Above this size, it is decoded again when it is read.
const MAX_HELD_BYTES: u64 = 4 << 20;

/// The place and the stated size of a block.
#[derive(Clone, Copy, PartialEq, Eq)]
struct BlockStart {
    bit: u64,
    /// The digit in the header of its stream.
    level: u8,
}

/// A block whose CRC is correct.
struct Block {
    end_bit: u64,
    bytes: u64,
    content: Box<dyn Read + Send>,
}

/// The blocks that threads are decoding, in order.
pub(super) struct ParallelBlocks {
    pub(super) input: Bytes,
    threads: usize,
    /// The block for the next thread.
    upcoming: Option<BlockStart>,
    running: VecDeque<(BlockStart, JoinedThread<Option<Block>>)>,
}

/// The reader's progress in a stream.
pub(super) struct ParallelStream {
    /// The offset of its header.
    pub(super) start: u64,
    /// The content so far.
    pub(super) bytes: u64,
    next: BlockStart,
    crc: u32,
    content: Option<Box<dyn Read + Send>>,
}

/// The result of [`ParallelStream::step`].
pub(super) enum Progress {
    InStream,
    AtEnd,
    /// Only the serial decoder can say what comes next.
    Unusual,
}

impl ParallelStream {
    pub(super) fn new(start: u64, level: u8) -> Self {
        Self { start, bytes: 0, next: BlockStart::after_header(start, level), crc: 0, content: None }
    }

    pub(super) fn step(
        &mut self,
        blocks: &mut ParallelBlocks,
        context: &mut DecoderContext,
        output: &mut PooledBuffer,
    ) -> io::Result<Progress> {
        if let Some(content) = &mut self.content {
            match content.read(output.free())? {
                0 => self.content = None,
                written => output.advance(written),
            }
            return Ok(Progress::InStream);
        }

        let stated_crc = bits(&blocks.input, self.next.bit.saturating_add(MAGIC_BITS), CRC_BITS);
        let stated_crc = stated_crc.and_then(|crc| u32::try_from(crc).ok()).unwrap_or_default();
        if bits(&blocks.input, self.next.bit, MAGIC_BITS) == Some(END_MAGIC) {
            let end = end_of_stream(self.next.bit);
            if stated_crc != self.crc || end > to_u64(blocks.input.len()) {
                return Ok(Progress::Unusual);
            }
            context.skip_to(end)?;
            return Ok(Progress::AtEnd);
        }

        // The serial decoder reads a few bytes ahead, which shows in the offset of a limit.
        let block = blocks.take(self.next).filter(|block| context.has_room_for(block.bytes));
        let Some(block) = block else { return Ok(Progress::Unusual) };
        context.skip_to(block.end_bit.div_ceil(8))?;
        self.crc = self.crc.rotate_left(1) ^ stated_crc;
        self.bytes = self.bytes.saturating_add(block.bytes);
        self.next.bit = block.end_bit;
        self.content = Some(block.content);
        Ok(Progress::InStream)
    }
}

impl BlockStart {
    fn after_header(offset: u64, level: u8) -> Self {
        Self { bit: offset.saturating_add(to_u64(STREAM_HEADER_BYTES)).saturating_mul(8), level }
    }
}

impl ParallelBlocks {
    pub(super) fn new(input: Bytes, threads: usize) -> Self {
        Self { input, threads: threads.min(MAX_THREADS), upcoming: None, running: VecDeque::new() }
    }

    /// Waits for the block at `start`. Returns `None` if there is no intact one, or no thread for it.
    fn take(&mut self, start: BlockStart) -> Option<Block> {
        if self.running.front().is_none_or(|(first, _)| *first != start) {
            self.running.clear();
            self.upcoming = Some(start);
        }
        // One more block keeps the processors busy while the reader handles the first.
        while self.running.len() <= self.threads && self.start_thread().is_some() {}
        let (_, thread) = self.running.pop_front()?;
        thread.join().ok()?
    }

    fn start_thread(&mut self) -> Option<()> {
        let start = self.upcoming.take()?;
        let end = self.next_magic(start.bit.saturating_add(MAGIC_BITS))?;
        let (input, range) = (self.input.clone(), start.bit..end.start_bit);
        let thread = JoinedThread::spawn("bzip2-block", move || decode(&input, range, start.level)).ok()?;
        self.running.push_back((start, thread));

        self.upcoming = match end.is_block {
            true => Some(BlockStart { bit: end.start_bit, ..start }),
            false => self.first_block_of_stream(end_of_stream(end.start_bit)),
        };
        Some(())
    }

    /// Returns the first magic number from the bit `from` on, if a block could reach that far.
    fn next_magic(&self, from: u64) -> Option<Magic> {
        let rest = self.input.get(to_usize(from >> 3)..)?;
        let mut found = magics(rest.get(..to_usize(MAX_BLOCK_BITS >> 3)).unwrap_or(rest));
        let magic = found.find(|magic| magic.start_bit >= from & 7)?;
        Some(Magic { start_bit: magic.start_bit.saturating_add(from & !7), ..magic })
    }

    fn first_block_of_stream(&self, offset: u64) -> Option<BlockStart> {
        let [b'B', b'Z', b'h', level, ..] = self.input.get(to_usize(offset)..)? else { return None };
        Some(BlockStart::after_header(offset, *level))
    }
}

/// Returns the offset after the stream whose end magic is at `bit`.
fn end_of_stream(bit: u64) -> u64 {
    bit.saturating_add(MAGIC_BITS + CRC_BITS).div_ceil(8)
}

/// Decodes the bits in `range`, if they are exactly one intact block.
fn decode(input: &[u8], range: Range<u64>, level: u8) -> Option<Block> {
    let end_bit = range.end;
    let stream = single_block_stream(input, range, level)?;
    let mut decoder = BzDecoder::new(stream.as_slice());
    let mut held = Vec::new();
    decoder.by_ref().take(MAX_HELD_BYTES).read_to_end(&mut held).ok()?;
    let other_bytes = io::copy(&mut decoder, &mut io::sink()).ok()?;
    if !decoder.into_inner().is_empty() {
        return None;
    }

    let bytes = to_u64(held.len()).saturating_add(other_bytes);
    let content: Box<dyn Read + Send> = match other_bytes {
        0 => Box::new(Cursor::new(held)),
        _ => Box::new(BzDecoder::new(Cursor::new(stream))),
    };
    Some(Block { end_bit, bytes, content })
}

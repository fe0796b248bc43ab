//! Decodes the blocks after the current one on other threads.
//!
//! ```text
//! block 1 │ block 2 │ block 3 │ block 4      with three threads, 1 and 4 are decoded by the reader itself
//!             └─ thread ──┐
//!                  └─ thread ┴─► pieces, delivered when it is their turn
//! ```
//!
//! `xz -T` declares the sizes of each block in its header. These sizes tell where the next block begins, and how
//! full the output buffer will be at that point. A thread makes the same decoder calls that the reader would make, with
//! the same input windows and the same output space, and records each call as a piece. Output, findings and report
//! therefore do not depend on the number of threads. After a header with a wrong size, all blocks are decoded by the
//! reader.

use std::collections::VecDeque;
use std::io;
use std::sync::mpsc::{Receiver, Sender, channel};

use veritar_core::{to_u64, to_usize};
use veritar_io::{CHUNK_BYTES, PooledBuffer};

use super::State;
use super::block::{Block, DecodeStep, Progress};
use super::check::CheckType;
use super::header::BlockHeader;
use crate::codec::{DecoderContext, WINDOW_BYTES};

/// The memory for the blocks of all threads together. Each block counts with its dictionary and the larger of its
/// compressed and decompressed data, because its input is freed while its output grows. If the input is not in memory,
/// the data before the blocks also counts. `xz -6` writes blocks of 24 MiB with a dictionary of 8 MiB.
const MAX_MEMORY_BYTES: usize = 64 << 20;

/// A block is only worth a thread if it decompresses to at least this size, which takes about a millisecond.
const MIN_BLOCK_BYTES: usize = 64 << 10;

/// The blocks being decoded by other threads, in order.
pub(super) struct ParallelBlocks {
    threads: usize,
    running: VecDeque<ParallelBlock>,
}

/// A block being decoded by another thread, which ends when this is dropped.
pub(super) struct ParallelBlock {
    /// The offset of its header.
    offset: u64,
    /// Bytes in the output buffer where its data begins.
    buffer_used: usize,
    pieces: Receiver<Piece>,
}

/// The result of one decoder call.
struct Piece {
    consumed: usize,
    content: Vec<u8>,
    /// Only the last piece has this field, which holds the block and how far the thread got with it.
    end: Option<(Box<Block>, Progress)>,
}

impl ParallelBlocks {
    pub(super) fn new(threads: usize) -> Self {
        Self { threads, running: VecDeque::new() }
    }

    /// Takes the block at `offset` from its thread. The thread must have predicted `buffer_used`, the number of bytes
    /// in the output buffer. If a prediction was wrong, all threads are stopped.
    pub(super) fn take(&mut self, offset: u64, buffer_used: usize) -> Option<ParallelBlock> {
        let block = self.running.pop_front()?;
        if block.offset == offset && block.buffer_used == buffer_used {
            return Some(block);
        }
        self.disable();
        None
    }

    /// Stops all threads permanently. This is used if headers declare wrong sizes, because looking ahead then costs
    /// more than it saves.
    pub(super) fn disable(&mut self) {
        self.running.clear();
        self.threads = 1;
    }

    /// Starts threads for the blocks after `block`. The reader decodes `block` itself, with `buffer_used` bytes in the
    /// output buffer.
    pub(super) fn start(
        &mut self,
        block: &Block,
        check_type: CheckType,
        buffer_used: usize,
        max_dictionary_bytes: u64,
        context: &mut DecoderContext,
    ) -> io::Result<()> {
        if self.threads < 2 {
            return Ok(());
        }
        let declared_sizes = |header: &BlockHeader| {
            header.declared_sizes(check_type).filter(|sizes| sizes.uncompressed >= MIN_BLOCK_BYTES)
        };
        let Some(sizes) = declared_sizes(&block.header) else { return Ok(()) };
        let is_in_memory = context.is_in_memory();
        let max_distance = if is_in_memory { usize::MAX } else { MAX_MEMORY_BYTES };
        let mut start = sizes.with_check;
        let mut buffer_used = buffer_used_after(buffer_used, sizes.uncompressed);
        let mut number = block.number;
        let mut memory: usize = 0;
        while self.running.len() < self.threads.saturating_sub(1) {
            let Some(header) = header_at(start, max_distance, context)? else { break };
            let Some(sizes) = declared_sizes(&header) else { break };
            let data_start = start.saturating_add(header.header_bytes);
            let end = data_start.saturating_add(sizes.with_check);
            // A decoder touches no more of its dictionary than there is content.
            let dictionary = to_usize(header.dictionary_size).min(sizes.uncompressed);
            memory = memory.saturating_add(sizes.compressed.max(sizes.uncompressed)).saturating_add(dictionary);
            let buffered = if is_in_memory { 0 } else { end };
            if memory.saturating_add(buffered) > MAX_MEMORY_BYTES
                || u64::from(header.dictionary_size) > max_dictionary_bytes
            {
                break;
            }
            let offset = context.position().saturating_add(to_u64(start));
            let data_offset = offset.saturating_add(to_u64(header.header_bytes));
            // The thread gets one extra byte, so that its decoder does not mistake the end of the data for the end of
            // the input.
            let input = context.peek(end.saturating_add(1))?;
            let data_end = data_start.saturating_add(sizes.compressed).saturating_add(1);
            if input.len() <= end {
                break;
            }
            let Some(data) = input.get(data_start..data_end) else { break };
            number = number.saturating_add(1);
            let Some(block) = Block::new(header, number, offset, check_type) else { break };
            let windows = split_into_windows(data, data_offset);
            let Ok(pieces) = spawn(block, windows, buffer_used, sizes.uncompressed) else { break };
            self.running.push_back(ParallelBlock { offset, buffer_used, pieces });
            start = end;
            buffer_used = buffer_used_after(buffer_used, sizes.uncompressed);
        }
        Ok(())
    }
}

impl ParallelBlock {
    /// Copies the next piece into `output`, with the same result as [`Block::read_data`].
    pub(super) fn read_data(self, context: &mut DecoderContext, output: &mut PooledBuffer) -> io::Result<State> {
        let panicked = || io::Error::other("a decoder thread panicked");
        let Piece { consumed, content, end } = self.pieces.recv().map_err(|_| panicked())?;
        context.skip(consumed)?;
        output.free().get_mut(..content.len()).ok_or_else(panicked)?.copy_from_slice(&content);
        output.advance(content.len());
        match end {
            None => Ok(State::InParallelData(self)),
            Some((block, progress)) => block.next_state(progress, context),
        }
    }
}

/// Bytes in the output buffer after `written` more: a full buffer is replaced by an empty one.
fn buffer_used_after(buffer_used: usize, written: usize) -> usize {
    buffer_used.saturating_add(written).checked_rem(CHUNK_BYTES).unwrap_or(0)
}

/// The block header `distance` bytes from here. Returns `None` if there is none within `max_distance`.
fn header_at(distance: usize, max_distance: usize, context: &mut DecoderContext) -> io::Result<Option<BlockHeader>> {
    let Some(needed) = distance.checked_add(1).filter(|needed| *needed < max_distance) else { return Ok(None) };
    let Some(size @ 1..) = context.peek(needed)?.get(distance).copied() else { return Ok(None) };
    let end = distance.saturating_add(usize::from(size).saturating_add(1).saturating_mul(4));
    let header = context.peek(end)?.get(distance..end);
    Ok(header.and_then(|header| BlockHeader::parse(header).ok()))
}

/// Copies `data`, which begins at `offset`, in the same windows that [`DecoderContext::window`] returns.
fn split_into_windows(data: &[u8], offset: u64) -> VecDeque<Vec<u8>> {
    let start = usize::try_from(offset.checked_rem(to_u64(WINDOW_BYTES)).unwrap_or(0)).unwrap_or(0);
    let (first, rest) = data.split_at_checked(WINDOW_BYTES.saturating_sub(start)).unwrap_or((data, &[]));
    std::iter::once(first).chain(rest.chunks(WINDOW_BYTES)).map(<[u8]>::to_vec).collect()
}

fn spawn(
    block: Block,
    windows: VecDeque<Vec<u8>>,
    buffer_used: usize,
    max_bytes: usize,
) -> io::Result<Receiver<Piece>> {
    let (sender, receiver) = channel();
    let thread = std::thread::Builder::new().name("xz-block".to_owned());
    thread.spawn(move || decode(block, windows, buffer_used, max_bytes, &sender))?;
    Ok(receiver)
}

/// Decodes `block` from `windows` and sends the pieces, until its end or more than `max_bytes` of content.
fn decode(block: Block, mut windows: VecDeque<Vec<u8>>, buffer_used: usize, max_bytes: usize, sender: &Sender<Piece>) {
    let mut block = Box::new(block);
    let mut buffer = vec![0; CHUNK_BYTES];
    let mut free = CHUNK_BYTES.saturating_sub(buffer_used);
    let (mut window_consumed, mut total): (usize, usize) = (0, 0);
    loop {
        if windows.front().is_some_and(|window| window_consumed >= window.len()) {
            windows.pop_front();
            window_consumed = 0;
        }
        let window = windows.front().and_then(|window| window.get(window_consumed..)).unwrap_or_default();
        let output = buffer.get_mut(..free).unwrap_or_default();
        let DecodeStep { consumed, written, progress } = block.step(window, output);
        let content = output.get(..written).unwrap_or_default().to_vec();
        window_consumed = window_consumed.saturating_add(consumed);
        free = free.saturating_sub(content.len());
        if free == 0 {
            free = CHUNK_BYTES;
        }
        total = total.saturating_add(content.len());
        // If a block is larger than its header declares, the thread hands it back, and the reader decodes the rest.
        if progress != Progress::InData || total > max_bytes {
            // Sending only fails if the reader is gone.
            let _ = sender.send(Piece { consumed, content, end: Some((block, progress)) });
            return;
        }
        if sender.send(Piece { consumed, content, end: None }).is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A block with `length` zeros in uncompressed chunks, and its data with one byte after it. The header declares
    /// `declared` bytes of content.
    fn block(length: usize, declared: u64) -> (Block, Vec<u8>) {
        let mut data = Vec::new();
        for chunk in vec![0; length].chunks(1 << 16) {
            data.push(1);
            data.extend_from_slice(&u16::try_from(chunk.len().saturating_sub(1)).expect("a chunk").to_be_bytes());
            data.extend_from_slice(chunk);
        }
        data.push(0);
        let header = BlockHeader {
            header_bytes: 12,
            compressed_size: Some(u64::try_from(data.len()).expect("a length")),
            uncompressed_size: Some(declared),
            filters: Vec::new(),
            dictionary_size: 1 << 16,
        };
        data.push(0xEE);
        (Block::new(header, 1, 0, CheckType::Crc32).expect("a block"), data)
    }

    #[test]
    fn threads_decode_no_more_than_the_header_declares() {
        for (length, declared) in [(900_000, 900_000), (900_000, 300_000), (5_000_000, 65_536)] {
            let (block, data) = block(length, u64::try_from(declared).expect("a length"));
            let (sender, receiver) = channel();
            decode(block, split_into_windows(&data, 24), 1_000, declared, &sender);
            drop(sender);
            let pieces: Vec<Piece> = receiver.into_iter().collect();
            let decoded: usize = pieces.iter().map(|piece| piece.content.len()).sum();
            assert!(
                decoded >= declared && decoded <= declared + CHUNK_BYTES,
                "{decoded} bytes decoded, {declared} declared"
            );
            let progress = pieces.last().and_then(|piece| piece.end.as_ref()).map(|(_, progress)| *progress);
            assert_eq!(progress, Some(if length == declared { Progress::EndOfData } else { Progress::InData }));
        }
    }

    #[test]
    fn windows_are_aligned_like_those_of_the_input() {
        let data: Vec<u8> = (0..200_000_u32).map(|number| number.to_le_bytes()[1]).collect();
        for (offset, first) in [(0, WINDOW_BYTES), (1, WINDOW_BYTES - 1), (65_535, 1), (70_000, 61_072)] {
            let windows = split_into_windows(&data, offset);
            assert_eq!(windows.front().map(Vec::len), Some(first), "{offset}");
            assert!(windows.iter().rev().skip(1).rev().skip(1).all(|window| window.len() == WINDOW_BYTES), "{offset}");
            assert_eq!(Vec::from(windows).concat(), data, "{offset}");
        }
    }
}

//! Decodes a section of deflate data without the 32 KiB of content before it, the window.
//!
//! zlib-rs decodes it twice, after two invented windows. A byte that is the same both times comes from the section itself. Otherwise
//! the two values spell its place in the window. The second run ends as soon as no copy can reach such a byte.

use std::collections::VecDeque;
use std::sync::{LazyLock, Mutex, PoisonError};

use veritar_core::{to_u64, to_usize};
use veritar_io::{BufferPool, CHUNK_BYTES, PooledBuffer};
use zlib_rs::{Inflate, InflateFlush, Status};

use super::block_start::{BlockStart, candidates};

/// How far a copy can reach back.
pub(super) const WINDOW_BYTES: usize = 32 << 10;

/// A guess ends after this much content, so that a bomb takes no more memory than other data.
const MAX_OUTPUT_BYTES: usize = 8 << 20;

/// Input at the end of a guess whose content is counted apart. It allows 1 MB at the default ratio limit; the output buffers of a guess
/// exceed that ratio by less than 600 KB together, because deflate cannot reach more than 1,032:1.
const TAIL_INPUT_BYTES: usize = 1 << 10;

/// Headers that are tried. Random bits have seven candidates in a kilobyte.
const MAX_HEADERS: usize = 2048;

/// Valid headers that are tried. Each can cost as much as the whole section.
const MAX_RUNS: usize = 4;

/// Threads that help to put in the real bytes. For text, that takes half as long as decoding, and everything else waits for it.
const RESOLVING_HELPERS: usize = 3;

/// The low byte of each place, and the same changed by the high byte and a bit that is always set.
static WINDOWS: LazyLock<[Vec<u8>; 2]> = LazyLock::new(|| {
    let places = || (0x8000..=u16::MAX).map(u16::to_le_bytes);
    [places().map(|[low, _]| low).collect(), places().map(|[low, high]| low ^ high).collect()]
});

/// The content of a section, if a block really begins at `start`.
pub(super) struct Guess {
    pub(super) start: BlockStart,
    pub(super) output_bytes: usize,
    /// The content of the last [`TAIL_INPUT_BYTES`].
    pub(super) tail_bytes: usize,
    /// The offset in the input up to which `inflate` has read.
    end: u64,
    inflate: Inflate,
    first: VecDeque<PooledBuffer>,
    second: VecDeque<PooledBuffer>,
}

impl Guess {
    /// Decodes `section`, which is at `offset` in the input.
    pub(super) fn of(section: &[u8], offset: u64, pool: &BufferPool) -> Option<Self> {
        let [first_window, second_window] = &*WINDOWS;
        let runs = candidates(section, offset).take(MAX_HEADERS).filter_map(|(start, bit)| {
            let mut run = Run::new(section, bit, first_window)?;
            // Most candidates have an invalid header.
            run.decode(section, pool, InflateFlush::Trees).map(|_| (start, bit, run))
        });
        let before_tail = section.get(..section.len().checked_sub(TAIL_INPUT_BYTES)?)?;
        let (start, bit, first, tail_bytes) = runs.take(MAX_RUNS).find_map(|(start, bit, mut run)| {
            while run.position < before_tail.len() && run.output_bytes < MAX_OUTPUT_BYTES {
                run.decode(before_tail, pool, InflateFlush::NoFlush)?;
            }
            let (input, before) = (section.get(..run.position.saturating_add(TAIL_INPUT_BYTES))?, run.output_bytes);
            while run.decode(input, pool, InflateFlush::NoFlush)? {}
            let tail_bytes = run.output_bytes.saturating_sub(before);
            Some((start, bit, run, tail_bytes))
        })?;
        if tail_bytes >= CHUNK_BYTES {
            return None;
        }
        let (input, mut second) = (section.get(..first.position)?, Run::new(section, bit, second_window)?);
        for expected in &first.output {
            second.decode(input, pool, InflateFlush::NoFlush)?;
            // The lengths differ if a mapped file changes meanwhile.
            let actual = second.output.back().filter(|actual| actual.used() == expected.used())?;
            let windows = [actual, expected].map(|buffer| buffer.as_ref().last_chunk::<WINDOW_BYTES>());
            if matches!(windows, [Some(actual), Some(expected)] if actual == expected) {
                break;
            }
        }
        let Run { inflate, position, output, output_bytes } = first;
        let end = offset.saturating_add(to_u64(position));
        Some(Self { start, output_bytes, tail_bytes, end, inflate, first: output, second: second.output })
    }

    /// Takes the real `window`. The input has been read up to `position`.
    pub(super) fn adopt(mut self, window: &[u8; WINDOW_BYTES], position: u64) -> Adopted {
        let mut bytes = [0; 1 << 16];
        let (own, copied) = bytes.split_at_mut(WINDOW_BYTES);
        own.iter_mut().zip(0..=u8::MAX).for_each(|(to, byte)| *to = byte);
        copied.copy_from_slice(window);
        let helpers = (self.second.len() / 2).min(RESOLVING_HELPERS);
        let pairs = Mutex::new(self.first.iter_mut().zip(std::mem::take(&mut self.second)));
        let next = || pairs.lock().unwrap_or_else(PoisonError::into_inner).next();
        let work =
            || std::iter::from_fn(next).for_each(|(first, second)| resolve(first.as_mut(), second.as_ref(), &bytes));
        std::thread::scope(|scope| {
            // If a thread cannot be started, the others do its share.
            (0..helpers)
                .for_each(|_| drop(std::thread::Builder::new().name("inflate".to_owned()).spawn_scoped(scope, work)));
            work();
        });
        drop(pairs);
        Adopted { guess: self, start: position, written: 0, written_of_buffer: 0 }
    }
}

/// A guess that is right, with its real bytes.
pub(super) struct Adopted {
    guess: Guess,
    start: u64,
    written: usize,
    written_of_buffer: usize,
}

impl Adopted {
    /// Writes more of the content, and returns its length.
    pub(super) fn write(&mut self, output: &mut [u8]) -> usize {
        let rest = self.guess.first.front().and_then(|buffer| buffer.as_ref().get(self.written_of_buffer..));
        let rest = rest.unwrap_or_default();
        let length = rest.len().min(output.len());
        output.split_at_mut(length).0.copy_from_slice(rest.split_at(length).0);
        self.written = self.written.saturating_add(length);
        self.written_of_buffer = self.written_of_buffer.saturating_add(length);
        if length == rest.len() {
            self.guess.first.pop_front();
            self.written_of_buffer = 0;
        }
        length
    }

    pub(super) fn is_written(&self) -> bool {
        self.guess.first.is_empty()
    }

    /// The offset in the input that belongs to the written content: estimated, and exact at the end.
    pub(super) fn position(&self) -> u64 {
        if self.is_written() {
            return self.guess.end;
        }
        let input = self.guess.end.saturating_sub(self.start).saturating_sub(to_u64(TAIL_INPUT_BYTES));
        let read = input.saturating_mul(to_u64(self.written)).checked_div(to_u64(self.guess.output_bytes));
        self.start.saturating_add(read.unwrap_or_default())
    }

    /// The decoder for what follows. `window` ends with the content.
    pub(super) fn into_inflate(mut self, window: &[u8]) -> Inflate {
        // Only streams with a header of zlib can refuse it.
        let _ = self.guess.inflate.set_dictionary(window);
        self.guess.inflate
    }
}

/// Replaces the bytes of the first run by the real ones. The index of `bytes` is that value, and above it its difference from the second.
fn resolve(first: &mut [u8], second: &[u8], bytes: &[u8; 1 << 16]) {
    for (first, second) in first.chunks_mut(128).zip(second.chunks(128)).filter(|(first, second)| first != second) {
        for (byte, second) in first.iter_mut().zip(second) {
            *byte = bytes.get(usize::from(u16::from_le_bytes([*byte, *byte ^ second]))).copied().unwrap_or_default();
        }
    }
}

/// One run through a section.
struct Run {
    inflate: Inflate,
    position: usize,
    /// All but the last are full.
    output: VecDeque<PooledBuffer>,
    output_bytes: usize,
}

impl Run {
    /// zlib-rs begins at a whole byte. So it first gets a block with fixed codes that ends at the same place in a byte as `bit`.
    fn new(section: &[u8], bit: usize, window: &[u8]) -> Option<Self> {
        // 3 bits of type, 9 ones for each literal, and 7 zeros.
        let literal_bits = (bit.wrapping_sub(10) & 7).saturating_mul(9);
        let block_bits = literal_bits.saturating_add(10);
        let first_bits = u128::from(section.get(bit >> 3)? >> (bit & 7));
        let bytes = (0b010 | !(u128::MAX << literal_bits) << 3 | first_bits << block_bits).to_le_bytes();
        let mut decoder = raw_inflate();
        inflate(&mut decoder, bytes.get(..=block_bits >> 3)?, &mut [0; 8], InflateFlush::NoFlush).0?;
        decoder.set_dictionary(window).ok()?;
        let position = (bit >> 3).saturating_add(1);
        Some(Self { inflate: decoder, position, output: VecDeque::new(), output_bytes: 0 })
    }

    /// Decodes up to the end of `input` or of a buffer, and returns whether that is full. `None` for an error or the end of the data.
    fn decode(&mut self, input: &[u8], pool: &BufferPool, flush: InflateFlush) -> Option<bool> {
        if self.output.back_mut().is_none_or(|buffer| buffer.free().is_empty()) {
            self.output.push_back(pool.buffer());
        }
        let buffer = self.output.back_mut()?;
        let (status, read, written) = inflate(&mut self.inflate, input.get(self.position..)?, buffer.free(), flush);
        buffer.advance(written);
        self.position = self.position.saturating_add(read);
        self.output_bytes = self.output_bytes.saturating_add(written);
        (status? != Status::StreamEnd).then(|| buffer.free().is_empty())
    }
}

/// A decoder for deflate without a header.
pub(super) fn raw_inflate() -> Inflate {
    Inflate::new(false, 15)
}

/// The status, which is `None` for invalid data, and the bytes read and written.
pub(super) fn inflate(
    inflate: &mut Inflate,
    input: &[u8],
    output: &mut [u8],
    flush: InflateFlush,
) -> (Option<Status>, usize, usize) {
    let (read, written) = (inflate.total_in(), inflate.total_out());
    let status = inflate.decompress(input, output, flush).ok();
    (status, to_usize(inflate.total_in().saturating_sub(read)), to_usize(inflate.total_out().saturating_sub(written)))
}

//! Decodes a section of deflate data without the 32 KiB of content before it, the window.
//!
//! zlib-rs decodes the section twice, with two different invented windows. A byte that is equal in both runs comes from
//! the section itself. Any other byte was copied from the window, and its two values encode its position there. The
//! second run ends as soon as no later copy can reach such a byte.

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

/// The *tail* of a guess is this much input at its end. Its output is counted separately, so that the ratio limit
/// behaves as it does on one thread. Deflate expands by at most 1,032:1, so the rest of a guess uses up less than 600
/// KB of the allowance at the default limit. The input of the tail earns 1 MB, which refills the allowance.
const TAIL_INPUT_BYTES: usize = 1 << 10;

/// At most this many possible headers are tried. Random data has about seven in each kilobyte.
const MAX_HEADERS: usize = 2048;

/// Decoding is tried from at most this many valid headers, because each attempt can cost as much as the entire section.
const MAX_RUNS: usize = 4;

/// The number of extra threads that fill in the bytes from the real window. For text, that step takes half as long as
/// decoding, and everything else waits for it.
const RESOLVING_HELPERS: usize = 3;

/// The two invented windows. The first holds the low byte of each position. The second holds that byte XOR the high
/// byte, whose top bit is always set, so that the windows differ everywhere.
static WINDOWS: LazyLock<[Vec<u8>; 2]> = LazyLock::new(|| {
    let places = || (0x8000..=u16::MAX).map(u16::to_le_bytes);
    [places().map(|[low, _]| low).collect(), places().map(|[low, high]| low ^ high).collect()]
});

/// The content of a section, if a block really begins at `start`.
pub(super) struct Guess {
    pub(super) start: BlockStart,
    pub(super) output_bytes: usize,
    /// The number of bytes that the last [`TAIL_INPUT_BYTES`] decode to.
    pub(super) tail_bytes: usize,
    /// The offset in the input up to which `inflate` has read.
    end: u64,
    inflate: Inflate,
    /// The output of the run with the first invented window.
    first: VecDeque<PooledBuffer>,
    /// The output of the run with the second invented window, which may be shorter.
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
            let tail_bytes = run.decode_section(section, before_tail, pool)?;
            Some((start, bit, run, tail_bytes))
        })?;
        if tail_bytes >= CHUNK_BYTES {
            return None;
        }

        // The second run stops once a full window of both outputs is equal, because all later output is then equal.
        let input = section.get(..first.position)?;
        let mut second = Run::new(section, bit, second_window)?;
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

    /// Completes the guess with the bytes from the real `window`. The input has been read up to `position`.
    pub(super) fn adopt(mut self, window: &[u8; WINDOW_BYTES], position: u64) -> Adopted {
        // This is the table for `resolve`. Its lower half maps bytes to themselves, and its upper half is the window.
        let mut bytes = [0; 1 << 16];
        let (identity, copied) = bytes.split_at_mut(WINDOW_BYTES);
        for (target, byte) in identity.iter_mut().zip(0..=u8::MAX) {
            *target = byte;
        }
        copied.copy_from_slice(window);

        // This thread and its helpers take pairs of buffers from a shared queue, and resolve them.
        let helpers = (self.second.len() / 2).min(RESOLVING_HELPERS);
        let pairs = Mutex::new(self.first.iter_mut().zip(std::mem::take(&mut self.second)));
        let next = || pairs.lock().unwrap_or_else(PoisonError::into_inner).next();
        let work =
            || std::iter::from_fn(next).for_each(|(first, second)| resolve(first.as_mut(), second.as_ref(), &bytes));
        std::thread::scope(|scope| {
            // If a thread cannot be started, the others do its share.
            for _ in 0..helpers {
                let _ = std::thread::Builder::new().name("inflate".to_owned()).spawn_scoped(scope, work);
            }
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

    /// The input offset that corresponds to the content written so far. It is an estimate until all content has been
    /// written.
    pub(super) fn position(&self) -> u64 {
        if self.is_written() {
            return self.guess.end;
        }
        let input = self.guess.end.saturating_sub(self.start).saturating_sub(to_u64(TAIL_INPUT_BYTES));
        let read = input.saturating_mul(to_u64(self.written)).checked_div(to_u64(self.guess.output_bytes));
        self.start.saturating_add(read.unwrap_or_default())
    }

    /// Returns the decoder for the data after the guess. `window` must end with the content of the guess.
    pub(super) fn into_inflate(mut self, window: &[u8]) -> Inflate {
        // This can only fail for streams with a zlib header.
        let _ = self.guess.inflate.set_dictionary(window);
        self.guess.inflate
    }
}

/// Replaces the output of the first run with the real bytes. The index into `bytes` has the value from the first run as
/// its low byte, and the XOR of both runs as its high byte.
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
    /// The output buffers. All except the last one are full.
    output: VecDeque<PooledBuffer>,
    output_bytes: usize,
}

impl Run {
    /// Starts a run at `bit`. zlib-rs can only begin at a byte boundary, so it first gets a dummy block with fixed
    /// codes, which ends at the same position within a byte as `bit`.
    fn new(section: &[u8], bit: usize, window: &[u8]) -> Option<Self> {
        // The dummy block has a header of 3 bits, 9 one bits for each literal, and an end code of 7 zero bits.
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

    /// Decodes `before_tail`, the start of `section`, and then the tail. Returns the length of the tail's content, or
    /// `None` after an error or at the end of the deflate stream.
    fn decode_section(&mut self, section: &[u8], before_tail: &[u8], pool: &BufferPool) -> Option<usize> {
        while self.position < before_tail.len() && self.output_bytes < MAX_OUTPUT_BYTES {
            self.decode(before_tail, pool, InflateFlush::NoFlush)?;
        }

        let with_tail = section.get(..self.position.saturating_add(TAIL_INPUT_BYTES))?;
        let bytes_before_tail = self.output_bytes;
        while self.decode(with_tail, pool, InflateFlush::NoFlush)? {}
        Some(self.output_bytes.saturating_sub(bytes_before_tail))
    }

    /// Decodes until `input` ends or a buffer is full, and returns whether the buffer is full. Returns `None` after an
    /// error or at the end of the deflate stream.
    fn decode(&mut self, input: &[u8], pool: &BufferPool, flush: InflateFlush) -> Option<bool> {
        if self.output.back_mut().is_none_or(|buffer| buffer.free().is_empty()) {
            self.output.push_back(pool.buffer());
        }
        let buffer = self.output.back_mut()?;
        let (status, read, written) = inflate(&mut self.inflate, input.get(self.position..)?, buffer.free(), flush);
        buffer.advance(written);
        self.position = self.position.saturating_add(read);
        self.output_bytes = self.output_bytes.saturating_add(written);
        if status? == Status::StreamEnd {
            return None;
        }
        Some(buffer.free().is_empty())
    }
}

/// A decoder for deflate without a header.
pub(super) fn raw_inflate() -> Inflate {
    Inflate::new(false, 15)
}

/// Calls the decoder once. Returns its status (`None` for invalid data), the bytes read and the bytes written.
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

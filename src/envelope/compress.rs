//! Decompresses the .Z files of the compress program. They use LZW, in which each code of 9 to 16 bits stands for a
//! string in a table that grows while decoding. In *block mode*, a special code clears that table.
//!
//! The format has no length, no end marker and no checksum, so its integrity is never better than "absent". The decoder
//! reports codes that are not in the table, a truncated code, and leftover bits that are not zero. There is no
//! specification, so the tests compare this decoder with the compress program.

use std::io;

use veritar_core::{Depth, Limits, code, to_usize};
use veritar_io::PooledBuffer;

use crate::codec::{self, Codec, DecoderContext};
use crate::layer::Layer;
use crate::layer_report::{Format, Integrity};

/// The width of the first codes.
const MIN_CODE_BITS: u32 = 9;

/// Allowed values of the largest code width. No program can read what `compress -b 9` writes.
const MAX_CODE_BITS: std::ops::RangeInclusive<u32> = 10..=16;

/// The code that clears the table, in block mode.
const CLEAR: u16 = 256;

/// Opens a compress layer that reads from `inner`. `depth` is the depth of the new layer.
pub fn open_compress(inner: Box<dyn Layer>, depth: Depth, limits: &Limits) -> Box<dyn Layer> {
    codec::open(Compress { lzw: None }, Format::Compress, inner, depth, limits)
}

struct Compress {
    /// The decoder, which is created once the header has been read.
    lzw: Option<LzwDecoder>,
}

impl Codec for Compress {
    fn step(&mut self, context: &mut DecoderContext, output: &mut PooledBuffer) -> io::Result<()> {
        let Some(lzw) = &mut self.lzw else {
            self.lzw = read_header(context)?;
            return Ok(());
        };
        let window = context.window(0)?;
        let is_at_end = window.is_empty();
        let step = lzw.decode(window, output.free());
        output.advance(step.written);
        context.skip(step.consumed)?;
        if let Some(error) = step.error {
            context.fail(&code::COMPRESSED_CORRUPT, context.position(), error);
        } else if is_at_end && step.written == 0 {
            if lzw.ends_after_a_code() {
                context.end(Integrity::Absent);
            } else {
                context.fail_truncated("a code")?;
            }
        }
        Ok(())
    }

    fn details(&self, _: &DecoderContext) -> Vec<(&'static str, String)> {
        let details = |lzw: &LzwDecoder| {
            let mode = if lzw.block_mode { "block" } else { "plain" };
            vec![("bits", lzw.max_code_bits.to_string()), ("mode", mode.to_owned())]
        };
        self.lzw.as_ref().map(details).unwrap_or_default()
    }
}

fn read_header(context: &mut DecoderContext) -> io::Result<Option<LzwDecoder>> {
    let &[_, _, flags] = context.peek(3)? else {
        context.fail_truncated("the header")?;
        return Ok(None);
    };
    // The low five bits hold the largest code width, the next two are reserved, and the highest selects block mode.
    let max_code_bits = u32::from(flags & 0x1F);
    if flags & 0x60 != 0 || !MAX_CODE_BITS.contains(&max_code_bits) {
        let message =
            format!("unsupported flags {flags:#04x}: codes of up to {max_code_bits} bits, supported are 10 to 16");
        context.stop(&code::WRAPPER_UNSUPPORTED, 2, message);
        return Ok(None);
    }
    context.skip(3)?;
    let message = "compress has no checksum: changed bytes and truncation can go unnoticed";
    context.add_finding(&code::COMPRESSED_NO_CHECK, 0, message.to_owned());
    Ok(Some(LzwDecoder::new(max_code_bits, flags & 0x80 != 0)))
}

/// The result of one call of the decoder.
struct DecodeStep {
    consumed: usize,
    written: usize,
    error: Option<String>,
}

/// The string that a code stands for. It consists of the string of the code `prefix`, followed by the byte `last`.
#[derive(Clone, Copy, Default)]
struct TableEntry {
    length: u32,
    prefix: u16,
    first: u8,
    last: u8,
}

struct LzwDecoder {
    max_code_bits: u32,
    block_mode: bool,
    /// The current code width.
    code_bits: u32,
    table: Vec<TableEntry>,
    /// The number of table entries in use. In block mode, this includes the entry for [`CLEAR`].
    table_length: usize,
    /// Whether any code has been read. The first code must not be [`CLEAR`].
    has_started: bool,
    previous: Option<TableEntry>,
    previous_code: u16,
    /// The input bits that have not been used yet. The next one is the least significant.
    bit_buffer: u64,
    buffered_bits: u32,
    /// Bits used since the code width last changed.
    used_bits: u64,
    /// The padding bits that remain to be skipped. Codes are written in groups of eight, and a group is padded before
    /// the width changes.
    skip_bits: u64,
    /// Decoded bytes that did not fit into the output, in reverse order.
    pending: Vec<u8>,
}

impl LzwDecoder {
    fn new(max_code_bits: u32, block_mode: bool) -> Self {
        let mut table = vec![TableEntry::default(); 1 << 16];
        for (entry, byte) in table.iter_mut().zip(0..=u8::MAX) {
            *entry = TableEntry { length: 1, prefix: 0, first: byte, last: byte };
        }
        Self {
            max_code_bits,
            block_mode,
            code_bits: MIN_CODE_BITS,
            table,
            table_length: if block_mode { 257 } else { 256 },
            has_started: false,
            previous: None,
            previous_code: 0,
            bit_buffer: 0,
            buffered_bits: 0,
            used_bits: 0,
            skip_bits: 0,
            pending: Vec::new(),
        }
    }

    fn decode(&mut self, input: &[u8], output: &mut [u8]) -> DecodeStep {
        let mut rest = input.iter();
        let mut written: usize = 0;
        let mut error = None;
        self.write_pending(output, &mut written);
        while written < output.len() {
            self.widen_codes();
            let Some(code) = self.next_code(&mut rest) else { break };
            if self.block_mode && code == CLEAR && self.has_started {
                self.table_length = 257;
                self.previous = None;
                self.skip_to_group_end();
                self.code_bits = MIN_CODE_BITS;
                continue;
            }
            let Some(entry) = self.accept_code(code) else {
                error = Some(format!("invalid code {code}: the table has {} entries", self.table_length));
                break;
            };
            self.write_string(entry, output, &mut written);
        }
        DecodeStep { consumed: input.len().saturating_sub(rest.len()), written, error }
    }

    /// Increases the code width once the table has an entry for every code.
    fn widen_codes(&mut self) {
        let code_count = 1_usize.checked_shl(self.code_bits).unwrap_or(usize::MAX);
        if self.table_length >= code_count && self.code_bits < self.max_code_bits {
            self.skip_to_group_end();
            self.code_bits = self.code_bits.saturating_add(1);
        }
    }

    fn skip_to_group_end(&mut self) {
        let group_bits = u64::from(self.code_bits).saturating_mul(8);
        let used = self.used_bits.checked_rem(group_bits).unwrap_or(0);
        self.skip_bits = if used == 0 { 0 } else { group_bits.saturating_sub(used) };
        self.used_bits = 0;
    }

    /// Moves as many bytes from `input` to the bit buffer as fit.
    #[inline]
    fn refill(&mut self, input: &mut std::slice::Iter<'_, u8>) {
        while self.buffered_bits <= 56
            && let Some(byte) = input.next()
        {
            self.bit_buffer |= u64::from(*byte) << self.buffered_bits;
            self.buffered_bits = self.buffered_bits.saturating_add(8);
        }
    }

    /// Skips any padding and reads the next code. Returns `None` if the input ends before the code is complete.
    fn next_code(&mut self, input: &mut std::slice::Iter<'_, u8>) -> Option<u16> {
        self.refill(input);
        while self.skip_bits > 0 {
            let bits = self.buffered_bits.min(u32::try_from(self.skip_bits).unwrap_or(u32::MAX));
            if bits == 0 {
                return None;
            }
            self.bit_buffer = self.bit_buffer.checked_shr(bits).unwrap_or(0);
            self.buffered_bits = self.buffered_bits.saturating_sub(bits);
            self.skip_bits = self.skip_bits.saturating_sub(bits.into());
            self.refill(input);
        }

        if self.buffered_bits < self.code_bits {
            return None;
        }
        let mask = 1_u64.checked_shl(self.code_bits)?.saturating_sub(1);
        let code = u16::try_from(self.bit_buffer & mask).ok()?;
        self.bit_buffer = self.bit_buffer.checked_shr(self.code_bits)?;
        self.buffered_bits = self.buffered_bits.saturating_sub(self.code_bits);
        self.used_bits = self.used_bits.saturating_add(self.code_bits.into());
        Some(code)
    }

    /// Adds the table entry that every code except the first one defines: the previous string, followed by the first
    /// byte of the string of `code`. A full table is left unchanged.
    fn extend_table(&mut self, previous: TableEntry, code: u16) -> Option<()> {
        let index = usize::from(code);
        // A code may refer to the very entry that is being added, which begins with the previous string.
        let last = if index < self.table_length { self.table.get(index)?.first } else { previous.first };
        if self.table_length < 1_usize.checked_shl(self.max_code_bits)? {
            let length = previous.length.saturating_add(1);
            let entry = TableEntry { length, prefix: self.previous_code, first: previous.first, last };
            *self.table.get_mut(self.table_length)? = entry;
            self.table_length = self.table_length.saturating_add(1);
        }
        Some(())
    }

    /// Updates the table for `code`, and returns the entry that it stands for. Returns `None` if the code is invalid.
    fn accept_code(&mut self, code: u16) -> Option<TableEntry> {
        let index = usize::from(code);
        if let Some(previous) = self.previous {
            self.extend_table(previous, code)?;
        } else if index >= 256 {
            // The first code must stand for a single byte.
            return None;
        }
        if index >= self.table_length || (self.block_mode && code == CLEAR) {
            return None;
        }
        let entry = *self.table.get(index)?;
        self.has_started = true;
        self.previous = Some(entry);
        self.previous_code = code;
        Some(entry)
    }

    /// Writes the string of `entry`, working backwards from its last byte. Bytes that do not fit are kept in `pending`.
    fn write_string(&mut self, entry: TableEntry, output: &mut [u8], written: &mut usize) {
        let length = to_usize(entry.length);
        let end = written.saturating_add(length);
        let mut entry = entry;
        if let Some(space) = output.get_mut(*written..end) {
            for slot in space.iter_mut().rev() {
                *slot = entry.last;
                entry = self.table.get(usize::from(entry.prefix)).copied().unwrap_or_default();
            }
            *written = end;
            return;
        }
        for _ in 0..length {
            self.pending.push(entry.last);
            entry = self.table.get(usize::from(entry.prefix)).copied().unwrap_or_default();
        }
        self.write_pending(output, written);
    }

    fn write_pending(&mut self, output: &mut [u8], written: &mut usize) {
        while let Some(slot) = output.get_mut(*written)
            && let Some(byte) = self.pending.pop()
        {
            *slot = byte;
            *written = written.saturating_add(1);
        }
    }

    /// Whether the input ended between two codes: only zero bits of the last byte are left, or padding of a group.
    fn ends_after_a_code(&self) -> bool {
        self.skip_bits > 0 || (self.buffered_bits < 8 && self.bit_buffer == 0)
    }
}

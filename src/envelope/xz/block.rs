//! Decodes the data of one xz block. The data passes through LZMA2 and any further filters, and the result is added to
//! the block's check (its checksum).

use std::io;

use lzma_rust2::{Action, Lzma2Stream, Status};
use veritar_core::{code, to_u64, to_usize};
use veritar_io::PooledBuffer;

use super::State;
use super::check::{CheckType, ContentCheck};
use super::filters::Filters;
use super::header::BlockHeader;
use crate::codec::DecoderContext;

pub(crate) struct Block {
    pub(crate) number: u64,
    /// The offset of its header.
    pub(crate) offset: u64,
    pub(crate) header: BlockHeader,
    decoder: Lzma2Stream,
    filters: Option<Filters>,
    /// Whether the decoder has finished; its last output may still be in the filters.
    is_decoded: bool,
    check: ContentCheck,
    /// Bytes of content so far.
    written: u64,
}

/// The result of one call of [`Block::step`].
pub(crate) struct DecodeStep {
    pub(crate) consumed: usize,
    pub(crate) written: usize,
    pub(crate) progress: Progress,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Progress {
    InData,
    /// The data is complete, and the check follows.
    EndOfData,
    /// The input ends inside the data.
    Truncated,
    Corrupt,
}

/// A block whose data is complete.
pub(crate) struct BlockSummary<'a> {
    /// Bytes of header and compressed data, without padding and check.
    pub(crate) unpadded_size: u64,
    pub(crate) uncompressed_size: u64,
    pub(crate) check: &'a ContentCheck,
    /// The message if the header declares another size.
    pub(crate) length_mismatch: Option<String>,
}

impl Block {
    /// Prepares to decode a block. Returns `None` if the library does not support its filters.
    pub(crate) fn new(header: BlockHeader, number: u64, offset: u64, check_type: CheckType) -> Option<Self> {
        let decoder = Lzma2Stream::new(header.dictionary_size);
        let filters = if header.filters.is_empty() { None } else { Some(Filters::new(&header.filters)?) };
        let check = ContentCheck::new(check_type);
        Some(Self { number, offset, header, decoder, filters, is_decoded: false, check, written: 0 })
    }

    /// Decodes the next part of the data into `output`.
    pub(super) fn read_data(
        mut self: Box<Self>,
        context: &mut DecoderContext,
        output: &mut PooledBuffer,
    ) -> io::Result<State> {
        let window = if self.needs_input() { context.window(0)? } else { &[] };
        let step = self.step(window, output.free());
        context.skip(step.consumed)?;
        output.advance(step.written);
        self.next_state(step.progress, context)
    }

    pub(super) fn next_state(self: Box<Self>, progress: Progress, context: &mut DecoderContext) -> io::Result<State> {
        let (number, total) = (self.number, self.decoder.total_out());
        match progress {
            Progress::InData => return Ok(State::InData(self)),
            Progress::EndOfData => return Ok(State::AwaitingCheck(self)),
            Progress::Truncated => {
                context.fail_truncated(&format!("xz block {number}, after {total} decompressed bytes"))?;
            }
            Progress::Corrupt => {
                let message = format!("invalid data in xz block {number}, after {total} decompressed bytes");
                context.fail(&code::COMPRESSED_CORRUPT, context.position(), message);
            }
        }
        Ok(State::BetweenStreams)
    }

    fn needs_input(&self) -> bool {
        !self.is_decoded && self.filters.as_ref().is_none_or(Filters::is_empty)
    }

    /// Decodes from `window`, which is empty only at the end of the input, into `output`. The result depends on nothing
    /// else, so a block can be decoded on any thread.
    pub(crate) fn step(&mut self, window: &[u8], output: &mut [u8]) -> DecodeStep {
        if let Some(filters) = self.filters.as_mut().filter(|filters| !filters.is_empty()) {
            let written = filters.copy_to(output);
            self.update_check(written, output);
            return DecodeStep { consumed: 0, written, progress: Progress::InData };
        }
        if self.is_decoded {
            return DecodeStep { consumed: 0, written: 0, progress: Progress::EndOfData };
        }
        let (read_before, written_before) = (self.decoder.total_in(), self.decoder.total_out());
        let is_at_end = window.is_empty();
        let max_input =
            self.header.compressed_size.map_or(usize::MAX, |size| to_usize(size.saturating_sub(read_before)));
        let window = window.get(..max_input).unwrap_or(window);
        let target = self.filters.as_mut().map_or(&mut *output, Filters::free);
        let action = if is_at_end { Action::Finish } else { Action::Run };
        let status = self.decoder.process(window, target, action).map(|result| result.status);
        let difference = |now: u64, before: u64| to_usize(now.saturating_sub(before));
        let consumed = difference(self.decoder.total_in(), read_before);
        let decoded = difference(self.decoder.total_out(), written_before);
        let has_failed = match &status {
            Ok(Status::StreamEnd) => {
                self.is_decoded = true;
                false
            }
            Ok(Status::Ok) => consumed == 0 && decoded == 0,
            Err(_) => true,
        };
        let written = match &mut self.filters {
            Some(filters) => {
                filters.apply(decoded, self.is_decoded);
                0
            }
            None => {
                self.update_check(decoded, output);
                decoded
            }
        };
        let lacks_input = status.as_ref().err().is_none_or(|error| error.kind() == io::ErrorKind::UnexpectedEof);
        let progress = match (has_failed, is_at_end && lacks_input) {
            (false, _) => Progress::InData,
            (true, true) => Progress::Truncated,
            (true, false) => Progress::Corrupt,
        };
        DecodeStep { consumed, written, progress }
    }

    /// Counts the first `length` bytes of `output` as content.
    fn update_check(&mut self, length: usize, output: &[u8]) {
        if let Some(bytes) = output.get(..length) {
            self.check.update(bytes);
        }
        self.written = self.written.saturating_add(to_u64(length));
    }

    /// Returns the sizes and the check of the decoded block, or `None` if a size overflows.
    pub(crate) fn summary(&self) -> Option<BlockSummary<'_>> {
        let compressed_size = self.decoder.total_in();
        let mismatch = |kind: &str, declared: Option<u64>, actual: u64| {
            let declared = declared.filter(|declared| *declared != actual)?;
            let number = self.number;
            Some(format!("length mismatch in xz block {number}: {actual} {kind} bytes, expected {declared}"))
        };
        let length_mismatch = mismatch("compressed", self.header.compressed_size, compressed_size)
            .or_else(|| mismatch("decompressed", self.header.uncompressed_size, self.written));
        Some(BlockSummary {
            unpadded_size: compressed_size.checked_add(to_u64(self.header.header_bytes))?,
            uncompressed_size: self.written,
            check: &self.check,
            length_mismatch,
        })
    }
}

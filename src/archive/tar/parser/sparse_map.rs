//! The states of the parser between the header of a sparse file and its data, in which the sparse map is read.
//!
//! The map says which regions of the file are stored. `tar/sparse.rs` describes its formats.

use veritar_core::to_u64;

use super::{AnomalyKind, BLOCK_BYTES, Frame, Parser, PayloadLayout, RawHeader, State, Step};
use crate::tar::sparse::{SparseMapError, TextMapParser, block_entries, header_entries};

impl Parser {
    /// Reads the part of the map that is in the member header or in its pax header, and chooses the next state.
    pub(super) fn begin_sparse_map(&mut self, header: RawHeader<'_>, layout: &PayloadLayout) {
        self.real_size = layout.real_size;
        self.sparse_map.clear(self.limits.sparse_regions);
        let pax_map = &self.extensions.local.sparse_map;
        if header.typeflag() == b'S' {
            let (entries, is_extended) = header_entries(header);
            self.sparse_map.read_entries(entries);
            if is_extended {
                self.sparse_map.expect_block();
                self.state = State::AwaitingSparseBlock;
                return;
            }
        } else {
            pax_map.copy_to(&mut self.sparse_map);
            if pax_map.is_in_payload() {
                self.text_map = TextMapParser::default();
                self.state = State::AwaitingTextMap { remaining: self.payload_bytes };
                return;
            }
        }
        self.finish_sparse_map(self.payload_bytes);
    }

    /// Reads a further block of an old GNU or star map.
    pub(super) fn read_sparse_block<'p>(&'p mut self, input: &'p [u8], at_end: bool) -> Step<'p> {
        let Some(block) = RawHeader::first(input) else {
            return self.incomplete(input, at_end, "a sparse map", BLOCK_BYTES);
        };
        let (entries, is_extended) = block_entries(block.block());
        self.sparse_map.read_entries(entries);
        self.consume(BLOCK_BYTES, |counts| &mut counts.header_bytes);
        if is_extended {
            self.sparse_map.expect_block();
        } else {
            self.finish_sparse_map(self.payload_bytes);
        }
        Step::Frame { consumed: BLOCK_BYTES, frame: Frame::SparseMap }
    }

    /// Reads the next block of a map in GNU format 1.0. `remaining` is the part of the payload that has not been read.
    pub(super) fn read_text_map<'p>(&'p mut self, input: &'p [u8], at_end: bool, remaining: u64) -> Step<'p> {
        let bytes = usize::try_from(remaining).unwrap_or(BLOCK_BYTES).min(BLOCK_BYTES);
        let Some(block) = input.get(..bytes) else {
            return self.incomplete(input, at_end, "a sparse map", bytes);
        };
        let remaining = remaining.saturating_sub(to_u64(bytes));
        let map_end = self.text_map.read(block, &mut self.sparse_map);
        if let Some(end) = map_end
            && block.get(end..).unwrap_or_default().iter().any(|byte| *byte != 0)
        {
            self.report(self.offset.saturating_add(to_u64(end)), AnomalyKind::NonZeroPadding);
        }
        self.consume(bytes, |counts| &mut counts.header_bytes);
        if map_end.is_some() {
            self.finish_sparse_map(remaining);
        } else if remaining > 0 {
            self.state = State::AwaitingTextMap { remaining };
        } else {
            self.sparse_map.set_error(SparseMapError::Truncated);
            self.finish_sparse_map(remaining);
        }
        Step::Frame { consumed: bytes, frame: Frame::SparseMap }
    }

    /// Checks the sparse map, and moves on to the `stored` bytes of the file.
    fn finish_sparse_map(&mut self, stored: u64) {
        let (limit, wanted) = (self.limits.sparse_regions, self.sparse_map.count());
        if wanted > limit {
            self.report(self.offset, AnomalyKind::Limit { name: "sparse-regions", limit, wanted });
            self.sparse_map.replace_by_one_region(stored);
            self.is_member_damaged = true;
        } else if let Err(error) = self.sparse_map.finish(stored, self.real_size) {
            self.report(self.offset, AnomalyKind::SparseMap(error));
            self.is_member_damaged = true;
        } else if let Some(error) = self.sparse_map.ends_early() {
            self.report(self.offset, AnomalyKind::SparseMap(error));
        }
        self.state = match stored {
            0 if self.sparse_map.is_finished() => self.after_payload(),
            remaining => State::AwaitingPayload { remaining },
        };
    }
}

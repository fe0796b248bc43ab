//! Applies the filters that follow LZMA2 when an xz block is decoded, such as the delta filter or a branch converter
//! for machine code. A filter may hold back the last bytes until it has seen more.

use lzma_rust2::FilterConfig;
use lzma_rust2::filter::StreamFilter;

/// Bytes decoded before the filters are applied.
const BUFFER_BYTES: usize = 64 << 10;

/// The filters of a block, in the order they are applied.
pub(super) struct Filters {
    /// Each filter, with the offset in `buffer` up to which it has been applied.
    filters: Vec<(StreamFilter, usize)>,
    buffer: Vec<u8>,
    /// Decoded bytes in `buffer`.
    decoded: usize,
    /// Bytes of `buffer` already copied to the output.
    copied: usize,
}

impl Filters {
    /// Creates the filters. Returns `None` if the library does not support one of them.
    pub(super) fn new(configs: &[FilterConfig]) -> Option<Self> {
        let filters: Option<Vec<_>> = configs.iter().map(|config| Some((StreamFilter::new(config).ok()?, 0))).collect();
        Some(Self { filters: filters?, buffer: vec![0; BUFFER_BYTES], decoded: 0, copied: 0 })
    }

    /// Returns the space for more decoded bytes. Space is only reclaimed after all filtered bytes have been copied.
    pub(super) fn free(&mut self) -> &mut [u8] {
        if self.copied == self.filtered() && self.copied > 0 {
            self.buffer.copy_within(self.copied..self.decoded, 0);
            for (_, filtered) in &mut self.filters {
                *filtered = filtered.saturating_sub(self.copied);
            }
            self.decoded = self.decoded.saturating_sub(self.copied);
            self.copied = 0;
        }
        self.buffer.get_mut(self.decoded..).unwrap_or_default()
    }

    /// Applies the filters after `length` more bytes were decoded. `is_last` flushes the bytes that the filters hold
    /// back.
    pub(super) fn apply(&mut self, length: usize, is_last: bool) {
        self.decoded = self.decoded.saturating_add(length).min(self.buffer.len());
        let mut end = self.decoded;
        for (filter, filtered) in &mut self.filters {
            if let Some(bytes) = self.buffer.get_mut(*filtered..end).filter(|bytes| !bytes.is_empty()) {
                *filtered = filtered.saturating_add(filter.decode(bytes));
            }
            if is_last {
                filter.finish();
                *filtered = end;
            }
            end = *filtered;
        }
    }

    /// Copies as many filtered bytes as fit into `output`, and returns their number.
    pub(super) fn copy_to(&mut self, output: &mut [u8]) -> usize {
        let ready = self.buffer.get(self.copied..self.filtered()).unwrap_or_default();
        let length = ready.len().min(output.len());
        if let (Some(output), Some(ready)) = (output.get_mut(..length), ready.get(..length)) {
            output.copy_from_slice(ready);
        }
        self.copied = self.copied.saturating_add(length);
        length
    }

    /// Whether all filtered bytes have been copied.
    pub(super) fn is_empty(&self) -> bool {
        self.copied == self.filtered()
    }

    /// The offset in `buffer` up to which all filters have been applied.
    fn filtered(&self) -> usize {
        self.filters.last().map_or(self.decoded, |(_, filtered)| *filtered)
    }
}

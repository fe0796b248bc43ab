//! Decompresses the blocks of an lz4 frame, and keeps the earlier content that they can refer to.

use lz4_flex::block::decompress_into_with_dict;

/// How far a block can refer back to the content before it.
pub(super) const WINDOW_BYTES: usize = 64 << 10;

/// The content of the current block, and of the blocks just before it.
#[derive(Default)]
pub(super) struct Window {
    /// Holds `history_bytes` of earlier content (at most [`WINDOW_BYTES`]), followed by the `block_bytes` of the
    /// current block.
    buffer: Vec<u8>,
    history_bytes: usize,
    block_bytes: usize,
    max_block_bytes: usize,
    /// Whether blocks refer to earlier ones.
    is_linked: bool,
}

impl Window {
    /// Forgets the previous frame, and makes room for blocks of up to `max_block_bytes`.
    pub(super) fn begin_frame(&mut self, max_block_bytes: usize, is_linked: bool) {
        let mut buffer = std::mem::take(&mut self.buffer);
        buffer.resize(buffer.len().max(max_block_bytes.saturating_add(WINDOW_BYTES)), 0);
        *self = Self { buffer, history_bytes: 0, block_bytes: 0, max_block_bytes, is_linked };
    }

    /// Decodes the next block. A *stored* block is not compressed. Returns `None` if the block is invalid.
    pub(super) fn decode(&mut self, data: &[u8], is_stored: bool) -> Option<()> {
        if self.is_linked {
            let end = self.block_end();
            let start = end.saturating_sub(WINDOW_BYTES);
            self.buffer.copy_within(start..end, 0);
            self.history_bytes = end.saturating_sub(start);
        }
        self.block_bytes = 0;

        let (history, free) = self.buffer.split_at_mut_checked(self.history_bytes)?;
        let free = free.get_mut(..self.max_block_bytes)?;
        self.block_bytes = if is_stored {
            free.get_mut(..data.len())?.copy_from_slice(data);
            data.len()
        } else {
            decompress_into_with_dict(data, free, history).ok()?
        };
        Some(())
    }

    /// Returns the content of the block that was decoded last.
    pub(super) fn block(&self) -> &[u8] {
        self.buffer.get(self.history_bytes..self.block_end()).unwrap_or_default()
    }

    fn block_end(&self) -> usize {
        self.history_bytes.saturating_add(self.block_bytes)
    }
}

//! Stores texts for messages: the paths of members, and the names that they refer to.
//!
//! There may be millions of texts, and only those of the first problems are ever read, so they are compressed in
//! blocks. This works well because consecutive texts are similar. Two texts that contain the same SHA-256 shrink to
//! little more than its 32 bytes.

use veritar_core::to_usize;
use zstd_safe::CCtx;

/// Longer texts are truncated to this length.
pub(super) const MAX_BYTES: usize = 512;
/// Bytes of a block before compression. An offset in it takes 16 bits.
const BLOCK_BYTES: usize = 1 << 16;
/// Higher levels are slower, and no better for such short blocks.
const COMPRESSION_LEVEL: i32 = 1;

/// The position of a text in [`Texts`]. The upper 16 bits are the number of its block, and the lower 16 bits are its
/// offset in the block. Later texts have higher IDs.
pub(super) type TextId = u32;

#[derive(Default)]
pub(super) struct Texts {
    compressed: Vec<Box<[u8]>>,
    /// The current block, which is not compressed yet. Each text is preceded by its length in two bytes.
    block: Vec<u8>,
    compressor: Option<CCtx<'static>>,
}

impl Texts {
    /// Stores the beginning of a text. `None` if 4 GiB are stored already.
    pub(super) fn add(&mut self, text: &[u8]) -> Option<TextId> {
        let text = text.get(..MAX_BYTES).unwrap_or(text);
        let length = u16::try_from(text.len()).ok()?.to_le_bytes();
        if self.block.len().saturating_add(length.len()).saturating_add(text.len()) > BLOCK_BYTES {
            self.compress_block()?;
        }
        let block = u16::try_from(self.compressed.len()).ok()?;
        let offset = u16::try_from(self.block.len()).ok()?;
        self.block.extend(length);
        self.block.extend_from_slice(text);
        Some(u32::from(block) << 16 | u32::from(offset))
    }

    fn compress_block(&mut self) -> Option<()> {
        let compressor = self.compressor.get_or_insert_with(CCtx::create);
        let mut compressed = vec![0; zstd_safe::compress_bound(self.block.len())];
        let bytes = compressor.compress(&mut *compressed, &self.block, COMPRESSION_LEVEL).ok()?;
        self.compressed.push(compressed.get(..bytes)?.into());
        self.block.clear();
        Some(())
    }

    pub(super) fn get(&self, id: TextId) -> Vec<u8> {
        let [block_number, offset] = [id >> 16, id & 0xFFFF].map(to_usize);
        let mut decompressed = Vec::new();
        let block = match self.compressed.get(block_number) {
            Some(compressed) => {
                decompressed.resize(BLOCK_BYTES, 0);
                let bytes = zstd_safe::decompress(&mut *decompressed, compressed).unwrap_or_default();
                decompressed.get(..bytes).unwrap_or_default()
            }
            None => &self.block,
        };
        let text = block.get(offset..).and_then(<[u8]>::split_first_chunk);
        let text = text.and_then(|(length, rest)| rest.get(..usize::from(u16::from_le_bytes(*length))));
        text.unwrap_or_default().to_vec()
    }

    #[cfg(test)]
    pub(super) fn held_bytes(&self) -> usize {
        self.compressed.iter().map(|block| block.len()).fold(self.block.capacity(), usize::saturating_add)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_returned_unchanged() {
        let mut texts = Texts::default();
        let path = |number: usize| [b"blobs/\xFF\0".repeat(number % 64), number.to_string().into_bytes()].concat();
        let ids: Vec<TextId> = (0..5_000).map(|number| texts.add(&path(number)).unwrap()).collect();
        assert!(ids.is_sorted() && texts.compressed.len() > 10);
        for (number, id) in ids.into_iter().enumerate() {
            assert_eq!(texts.get(id), path(number));
        }
        let id = texts.add("y".repeat(MAX_BYTES + 1).as_bytes()).unwrap();
        assert_eq!(texts.get(id).len(), MAX_BYTES);
        assert_eq!(texts.get(u32::MAX), b"");
    }
}

//! Chooses the blocks and the file names of the PAR2 files of an archive.
//!
//! PAR2 splits a file into blocks of equal size, and computes *recovery blocks* from them. Each recovery block can
//! replace any one damaged block.

use std::fmt;
use std::str::FromStr;

use veritar_core::to_usize;

/// Blocks are aligned to disk sectors, so that a bad sector damages only one block.
const SECTOR_BYTES: u64 = 4096;

/// The maximum number of blocks, which is also the default of the `par2` program. More blocks would repair more
/// scattered damage, but the time grows in proportion to their number.
const MAX_BLOCKS: u64 = 2000;

/// The maximum number of recovery blocks. It limits the time, because each byte of the archive is multiplied once for
/// each recovery block. For more than 10 % of redundancy, the blocks become larger instead of more numerous.
const MAX_RECOVERY_BLOCKS: u64 = 200;

/// The size of the recovery data, from 1 to 100 % of the archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Percent(u8);

impl Percent {
    /// Returns the percentage as a number from 1 to 100.
    pub fn get(self) -> u8 {
        self.0
    }
}

impl FromStr for Percent {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let digits = text.strip_suffix('%').unwrap_or(text);
        match digits.parse() {
            Ok(number @ 1..=100) => Ok(Self(number)),
            _ => Err(()),
        }
    }
}

impl fmt::Display for Percent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}%", self.0)
    }
}

/// The layout of the two PAR2 files of an archive. The *index* holds the checksums. The *volume* holds the recovery
/// blocks and copies of the index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParityLayout {
    /// The file name of the archive.
    pub archive: String,
    /// The size of the archive.
    pub bytes: u64,
    /// The size of each block.
    pub block_bytes: u64,
    /// The number of blocks in the archive.
    pub blocks: usize,
    /// The number of recovery blocks, which is how many damaged blocks can be replaced.
    pub recovery_blocks: usize,
}

impl ParityLayout {
    /// Chooses the layout for an archive with this name and size.
    pub fn new(archive: &str, bytes: u64, redundancy: Percent) -> Self {
        let percent = u64::from(redundancy.0);
        let max_blocks = MAX_BLOCKS.min(MAX_RECOVERY_BLOCKS * 100 / percent);
        let block_bytes = bytes.div_ceil(max_blocks).max(1).next_multiple_of(SECTOR_BYTES);
        let blocks = bytes.div_ceil(block_bytes);
        // There are at least two recovery blocks, because one damaged range can span two blocks.
        let recovery_blocks = (blocks * percent).div_ceil(100).max(2).min(blocks);
        let (blocks, recovery_blocks) = (to_usize(blocks), to_usize(recovery_blocks));
        Self { archive: archive.to_owned(), bytes, block_bytes, blocks, recovery_blocks }
    }

    /// Returns the file name of the index.
    pub fn index_name(&self) -> String {
        format!("{}.par2", self.archive)
    }

    /// Returns the file name of the volume. As with `par2`, it states the first recovery block and the number of them.
    pub fn volume_name(&self) -> String {
        format!("{}.vol000+{:03}.par2", self.archive, self.recovery_blocks)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recovery_data_is_the_requested_share_and_little_more() {
        for percent in [1, 5, 10, 11, 33, 100] {
            for bytes in [10_000_000, 1_000_000_000, 1 << 30, 100 << 30, 5 << 40] {
                let layout = ParityLayout::new("a", bytes, Percent(percent));
                let (recovery, wanted) = (layout.recovery_blocks as u64 * layout.block_bytes, bytes / 100);
                let wanted = wanted * u64::from(percent);
                assert!((wanted..wanted + 2 * layout.block_bytes).contains(&recovery), "{layout:?}");
                assert!(layout.blocks <= 2000 && layout.recovery_blocks <= 200, "{layout:?}");
            }
        }
        let blocks = |bytes| ParityLayout::new("a", bytes, Percent(5)).recovery_blocks;
        assert_eq!([1, 4096, 4097, 1_000_000_000].map(blocks), [1, 1, 2, 100]);
    }
}

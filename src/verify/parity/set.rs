//! Assembles the packets of PAR2 files into recovery sets, and checks that the packets are consistent.
//!
//! A set has one main packet, a description and a checksum packet for each file, and one packet for each recovery
//! block. The bodies have these layouts, in bytes:
//!
//! ```text
//! main:         block size (8) │ number of files (4) │ file IDs (16 each)
//! description:  file ID (16) │ MD5 (16) │ MD5 of the first 16 KiB (16) │ size (8) │ name
//! checksums:    file ID (16) │ for each block: MD5 (16), CRC-32 (4)
//! ```

#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects, clippy::as_conversions)]

use std::collections::{BTreeMap, BTreeSet};

use parmesan::gf16::{MAX_INPUT_BLOCKS, ORDER};
use veritar_core::{bytes_at, escaped_short, le_u32, le_u64, normalized, to_u64, to_usize};

use super::packet::{Hash, Packet};

/// The maximum memory for all packets. A set with the maximum number of files and long names needs about half of it.
const MAX_KEPT_BYTES: usize = 64 << 20;

/// The approximate memory that a packet needs in addition to its body.
const ENTRY_BYTES: usize = 128;

/// A description has a separate MD5 for this many bytes at the start of the file.
pub(super) const HEAD_BYTES: u64 = 16 << 10;

/// The size of the MD5 and the CRC-32 of one block.
const CHECKSUM_BYTES: usize = 20;

/// A set of files, and the recovery blocks that were computed from them.
pub(super) struct RecoverySet {
    pub(super) block_bytes: u64,
    /// The files, in the order in which their blocks are numbered.
    pub(super) files: Vec<CoveredFile>,
    /// The recovery blocks, by their *exponents*. An exponent is the number that identifies a recovery block.
    pub(super) recovery: BTreeMap<u32, RecoveryBlock>,
}

/// The name of a file, and the properties that still identify it after a rename.
pub(super) struct FileDescription {
    /// The path from the base directory of the set.
    pub(super) name: Vec<u8>,
    pub(super) bytes: u64,
    pub(super) md5: Hash,
    /// The MD5 of its first [`HEAD_BYTES`].
    pub(super) head_md5: Hash,
}

impl FileDescription {
    fn parse(body: &[u8]) -> Self {
        // The name is padded with zeros. Programs for Windows may separate its parts with backslashes.
        let name = body.get(56..).and_then(|name| name.split(|byte| *byte == 0).next()).unwrap_or_default();
        let name = name.iter().map(|byte| if *byte == b'\\' { b'/' } else { *byte }).collect();
        Self {
            name,
            bytes: le_u64(body, 48),
            md5: bytes_at(body, 16).unwrap_or_default(),
            head_md5: bytes_at(body, 32).unwrap_or_default(),
        }
    }
}

/// A file of a recovery set, with the checksums of its blocks.
pub(super) struct CoveredFile {
    pub(super) head_md5: Hash,
    pub(super) name: Vec<u8>,
    pub(super) bytes: u64,
    pub(super) md5: Hash,
    pub(super) blocks: Vec<BlockChecksums>,
}

impl CoveredFile {
    pub(super) fn description(&self) -> FileDescription {
        FileDescription { name: self.name.clone(), bytes: self.bytes, md5: self.md5, head_md5: self.head_md5 }
    }
}

/// The checksums of a block. The last block of a file is padded with zeros before they are computed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct BlockChecksums {
    pub(super) crc: u32,
    pub(super) md5: Hash,
}

#[derive(Clone, Copy)]
pub(super) struct RecoveryBlock {
    /// The index of the PAR2 file that contains the block.
    pub(super) volume: usize,
    pub(super) offset: u64,
    bytes: u64,
}

/// The intact packets of some PAR2 files, without duplicates, by the identifier of their set.
#[derive(Default)]
pub(super) struct Packets {
    pub(super) sets: BTreeMap<Hash, SetPackets>,
    kept_bytes: usize,
}

#[derive(Default)]
pub(super) struct SetPackets {
    main: Option<Vec<u8>>,
    /// The bodies of the description packets, by file ID.
    descriptions: BTreeMap<Hash, Vec<u8>>,
    /// The bodies of the checksum packets, by file ID.
    checksums: BTreeMap<Hash, Vec<u8>>,
    recovery: BTreeMap<u32, RecoveryBlock>,
}

impl Packets {
    /// Stores a packet from the PAR2 file with the index `volume`. Returns false once the memory limit is exceeded.
    pub(super) fn add(&mut self, set: Hash, packet: Packet, volume: usize) -> bool {
        let set = self.sets.entry(set).or_default();
        // `added` is the number of additional body bytes, or `None` if the packet needs no additional memory.
        let added = match packet {
            Packet::Main(_) if set.main.is_some() => None,
            Packet::Main(body) => Some(set.main.insert(body).len()),
            Packet::Description(body) => insert_by_file_id(&mut set.descriptions, body),
            Packet::Checksums(body) => insert_by_file_id(&mut set.checksums, body),
            Packet::Recovery { exponent, offset, bytes } => {
                // The powers in the finite field repeat after `ORDER` steps, so exponents that differ by `ORDER` give
                // the same recovery block.
                let exponent = exponent.checked_rem(ORDER).unwrap_or(0);
                let previous = set.recovery.insert(exponent, RecoveryBlock { volume, offset, bytes });
                // The data of a recovery block stays in its file, so a new one costs only its map entry.
                if previous.is_none() { Some(0) } else { None }
            }
        };

        if let Some(bytes) = added {
            self.kept_bytes = self.kept_bytes.saturating_add(bytes.saturating_add(ENTRY_BYTES));
        }
        self.kept_bytes <= MAX_KEPT_BYTES
    }
}

/// Stores a packet body under the file ID that it begins with. Returns the number of bytes by which the stored bodies
/// grew, or `None` if the body replaced one that was at least as large.
fn insert_by_file_id(bodies: &mut BTreeMap<Hash, Vec<u8>>, body: Vec<u8>) -> Option<usize> {
    let file_id = bytes_at(&body, 0).unwrap_or_default();
    let bytes = body.len();
    match bodies.insert(file_id, body) {
        None => Some(bytes),
        Some(previous) => bytes.checked_sub(previous.len()).filter(|growth| *growth > 0),
    }
}

impl SetPackets {
    /// The descriptions of the files that are known so far.
    pub(super) fn descriptions(&self) -> impl Iterator<Item = FileDescription> {
        self.descriptions.values().map(|body| FileDescription::parse(body))
    }

    /// Whether the descriptions of all files are known.
    pub(super) fn has_all_descriptions(&self) -> bool {
        self.main.as_ref().is_some_and(|main| file_ids(main).all(|id| self.descriptions.contains_key(&id)))
    }

    /// Joins the packets into a set, or says why they are unusable. Blocks larger than `max_block_bytes` are refused,
    /// because padding them would take too long.
    pub(super) fn assemble(mut self, max_block_bytes: u64) -> Result<RecoverySet, String> {
        let main = self.main.ok_or("no main packet is intact")?;
        let block_bytes = le_u64(&main, 0);
        let is_valid_block_size = (1..=max_block_bytes).contains(&block_bytes) && block_bytes.is_multiple_of(4);
        if !is_valid_block_size {
            return Err(format!("invalid block size {block_bytes}"));
        }
        let ids: Vec<Hash> = file_ids(&main).collect();
        let has_duplicate_ids = ids.iter().collect::<BTreeSet<_>>().len() != ids.len();
        if ids.len() != to_usize(le_u32(&main, 8)) || has_duplicate_ids {
            return Err("invalid list of files in the main packet".to_owned());
        }

        let mut files = Vec::new();
        let mut total = 0_u64;
        for id in ids {
            let description = self.descriptions.get(&id).ok_or("one of the files has no intact description")?;
            let FileDescription { name, bytes, md5, head_md5 } = FileDescription::parse(description);
            let count = bytes.div_ceil(block_bytes);
            total = total.saturating_add(count);
            if total > to_u64(MAX_INPUT_BLOCKS) {
                return Err(format!("the files have more than {MAX_INPUT_BLOCKS} blocks"));
            }

            let listed = self.checksums.get(&id).and_then(|body| body.get(16..)).unwrap_or_default();
            let block = |entry: &[u8; CHECKSUM_BYTES]| BlockChecksums {
                md5: bytes_at(entry, 0).unwrap_or_default(),
                crc: le_u32(entry, 16),
            };
            let blocks: Vec<BlockChecksums> = listed.as_chunks().0.iter().map(block).collect();
            if to_u64(blocks.len()) != count {
                return Err(format!("no list of the {count} blocks of {} is intact", escaped_short(&name)));
            }
            files.push(CoveredFile { name, bytes, head_md5, md5, blocks });
        }

        // Duplicate names are refused, because one large file would be read again for each of them.
        if files.iter().map(|file| normalized(&file.name)).collect::<BTreeSet<_>>().len() != files.len() {
            return Err("a file is listed twice".to_owned());
        }
        self.recovery.retain(|_, block| block.bytes == block_bytes);
        Ok(RecoverySet { block_bytes, files, recovery: self.recovery })
    }
}

/// Returns the IDs of the files that the recovery blocks cover. The main packet may list further files that only have
/// checksums, and these are ignored.
fn file_ids(main: &[u8]) -> impl Iterator<Item = Hash> {
    main.get(12..).unwrap_or_default().as_chunks().0.iter().copied().take(to_usize(le_u32(main, 8)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_spellings_of_one_path_are_refused() {
        for (second_name, is_valid) in [("b", true), ("./a", false)] {
            let main = [&4_u64.to_le_bytes()[..], &2_u32.to_le_bytes(), &[1; 16], &[2; 16]].concat();
            let description = |name: &str| [&[0; 56], name.as_bytes()].concat();
            let descriptions = [([1; 16], description("a")), ([2; 16], description(second_name))].into();
            let set = SetPackets { main: Some(main), descriptions, ..SetPackets::default() };
            assert_eq!(set.assemble(4).is_ok(), is_valid);
        }
    }
}

//! Puts the packets of PAR2 files together as recovery sets, and checks that they fit each other.

#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects, clippy::as_conversions)]

use std::collections::{BTreeMap, BTreeSet};

use parmesan::gf16::{MAX_INPUT_BLOCKS, ORDER};
use veritar_core::{bytes_at, escaped_short, le_u32, le_u64, normalized, to_u64, to_usize};

use super::packet::{Hash, Packet};

/// Limit for all that is kept of the packets. A set with the most files and long names needs about half of it.
const MAX_KEPT_BYTES: usize = 64 << 20;

/// About what a packet takes in memory besides its body.
const ENTRY_BYTES: usize = 128;

/// The bytes at the start of a file that have an MD5 of their own.
pub(super) const HEAD_BYTES: u64 = 16 << 10;

/// The MD5 and the CRC-32 of a block.
const CHECKSUM_BYTES: usize = 20;

/// Files, and the recovery blocks for them.
pub(super) struct RecoverySet {
    pub(super) block_bytes: u64,
    /// In the order in which their blocks are numbered.
    pub(super) files: Vec<CoveredFile>,
    /// By their exponents.
    pub(super) recovery: BTreeMap<u32, RecoveryBlock>,
}

/// The name of a file, and what identifies it after it was renamed.
pub(super) struct FileDescription {
    /// The path from the base directory of the set.
    pub(super) name: Vec<u8>,
    pub(super) bytes: u64,
    /// The MD5 of its first [`HEAD_BYTES`].
    pub(super) head_md5: Hash,
}

impl FileDescription {
    fn parse(body: &[u8]) -> Self {
        // The name is padded with zeros. Programs for Windows may separate its parts with backslashes.
        let name = body.get(56..).and_then(|name| name.split(|byte| *byte == 0).next()).unwrap_or_default();
        let name = name.iter().map(|byte| if *byte == b'\\' { b'/' } else { *byte }).collect();
        Self { name, bytes: le_u64(body, 48), head_md5: bytes_at(body, 32).unwrap_or_default() }
    }
}

pub(super) struct CoveredFile {
    pub(super) head_md5: Hash,
    pub(super) name: Vec<u8>,
    pub(super) bytes: u64,
    pub(super) md5: Hash,
    pub(super) blocks: Vec<BlockChecksums>,
}

impl CoveredFile {
    pub(super) fn description(&self) -> FileDescription {
        FileDescription { name: self.name.clone(), bytes: self.bytes, head_md5: self.head_md5 }
    }
}

/// Of a block; the last one is padded with zeros.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct BlockChecksums {
    pub(super) crc: u32,
    pub(super) md5: Hash,
}

#[derive(Clone, Copy)]
pub(super) struct RecoveryBlock {
    /// The number of its PAR2 file.
    pub(super) volume: usize,
    pub(super) offset: u64,
    bytes: u64,
}

/// The intact packets of some PAR2 files, each once.
#[derive(Default)]
pub(super) struct Packets {
    pub(super) sets: BTreeMap<Hash, SetPackets>,
    kept_bytes: usize,
}

#[derive(Default)]
pub(super) struct SetPackets {
    main: Option<Vec<u8>>,
    /// By the identifier of their file.
    descriptions: BTreeMap<Hash, Vec<u8>>,
    checksums: BTreeMap<Hash, Vec<u8>>,
    recovery: BTreeMap<u32, RecoveryBlock>,
}

impl Packets {
    /// Returns whether there is room for more.
    pub(super) fn add(&mut self, set: Hash, packet: Packet, volume: usize) -> bool {
        let set = self.sets.entry(set).or_default();
        let keep = |bodies: &mut BTreeMap<Hash, Vec<u8>>, body: Vec<u8>| {
            let (file, bytes) = (bytes_at(&body, 0).unwrap_or_default(), body.len());
            bodies.insert(file, body).map_or(Some(bytes), |old| bytes.checked_sub(old.len()).filter(|more| *more > 0))
        };
        let added = match packet {
            Packet::Main(body) => set.main.is_none().then(|| set.main.insert(body).len()),
            Packet::Description(body) => keep(&mut set.descriptions, body),
            Packet::Checksums(body) => keep(&mut set.checksums, body),
            // Powers repeat after `ORDER` steps.
            Packet::Recovery { exponent, offset, bytes } => {
                let exponent = exponent.checked_rem(ORDER).unwrap_or(0);
                set.recovery.insert(exponent, RecoveryBlock { volume, offset, bytes }).is_none().then_some(0)
            }
        };
        self.kept_bytes = self.kept_bytes.saturating_add(added.map_or(0, |bytes| bytes.saturating_add(ENTRY_BYTES)));
        self.kept_bytes <= MAX_KEPT_BYTES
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

    /// Joins the packets into a set, or says why they are unusable. Blocks larger than `max_block_bytes` are refused, because
    /// padding them would take too long.
    pub(super) fn assemble(mut self, max_block_bytes: u64) -> Result<RecoverySet, String> {
        let main = self.main.ok_or("no main packet is intact")?;
        let block_bytes = le_u64(&main, 0);
        if block_bytes == 0 || !block_bytes.is_multiple_of(4) || block_bytes > max_block_bytes {
            return Err(format!("invalid block size {block_bytes}"));
        }
        let ids: Vec<Hash> = file_ids(&main).collect();
        if ids.len() != to_usize(le_u32(&main, 8)) || ids.iter().collect::<BTreeSet<_>>().len() != ids.len() {
            return Err("invalid list of files in the main packet".to_owned());
        }
        let (mut files, mut total) = (Vec::new(), 0_u64);
        for id in ids {
            let description = self.descriptions.get(&id).ok_or("no description of one of the files is intact")?;
            let FileDescription { name, bytes, head_md5 } = FileDescription::parse(description);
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
            let md5 = bytes_at(description, 16).unwrap_or_default();
            files.push(CoveredFile { name, bytes, head_md5, md5, blocks });
        }
        // Otherwise one large file would be read once for each of its names.
        if files.iter().map(|file| normalized(&file.name)).collect::<BTreeSet<_>>().len() != files.len() {
            return Err("a file is listed twice".to_owned());
        }
        self.recovery.retain(|_, block| block.bytes == block_bytes);
        Ok(RecoverySet { block_bytes, files, recovery: self.recovery })
    }
}

/// The files that the recovery blocks cover. Others, which only have checksums, may follow.
fn file_ids(main: &[u8]) -> impl Iterator<Item = Hash> {
    main.get(12..).unwrap_or_default().as_chunks().0.iter().copied().take(to_usize(le_u32(main, 8)))
}

//! Holds the members of an inner archive until it has been authenticated, and its own line has been written.

use std::io;

use veritar_core::{Entry, OtherTimes, known_size};
use veritar_io::{Spool, SpooledPiece};

use super::fields::{Cursor, Previous, put_bytes, put_number};
use crate::digest::{Digests, LegacyDigests};

const BLOCK_BYTES: usize = 256 << 10;
const LEGACY_ALGORITHMS: [&str; 2] = ["md5", "sha1"];

/// A sequence of members with their digests.
pub struct SpooledMembers {
    spool: Spool,
    blocks: Vec<SpooledPiece>,
    last_block: Vec<u8>,
    /// The header of the member that has not ended yet.
    header: Vec<u8>,
}

/// One of the [`SpooledMembers`].
pub struct SpooledMember<'a> {
    /// The metadata.
    pub entry: Entry<'a>,
    /// The times that only some archives record.
    pub times: OtherTimes,
    /// The digests, if it has content that was read completely.
    pub digests: Option<Digests>,
    /// Its MD5 and SHA-1.
    pub legacy: LegacyDigests,
}

impl SpooledMembers {
    pub(crate) fn new(spool: Spool) -> Self {
        Self { spool, blocks: Vec::new(), last_block: Vec::new(), header: Vec::new() }
    }

    pub(crate) fn begin(&mut self, entry: &Entry<'_>, times: OtherTimes) {
        put_bytes(&mut self.header, entry.path);
        Previous::<Vec<u8>>::default().encode(entry, times, &mut self.header);
    }

    /// Ends the member that has begun, after this many `bytes`.
    pub(crate) fn end(&mut self, bytes: u64, digests: Digests, legacy: &LegacyDigests) {
        let block = &mut self.last_block;
        block.append(&mut self.header);
        put_number(block, bytes);
        for digest in [digests.sha256, digests.blake3] {
            put_bytes(block, digest.as_slice().as_flattened());
        }
        for algorithm in LEGACY_ALGORITHMS {
            put_bytes(block, legacy.iter().find(|(name, _)| *name == algorithm).map_or(b"", |(_, hex)| hex.as_bytes()));
        }
        if block.len() >= BLOCK_BYTES {
            self.flush();
        }
    }

    /// Appends members from the same spool.
    pub(crate) fn append(&mut self, mut later: Self) {
        self.flush();
        self.blocks.append(&mut later.blocks);
        self.last_block = later.last_block;
    }

    fn flush(&mut self) {
        self.blocks.push(self.spool.append(&std::mem::take(&mut self.last_block)));
    }

    /// Passes each member to `receive`.
    ///
    /// # Errors
    /// The temporary file could not be read.
    pub fn replay(mut self, receive: &mut dyn FnMut(SpooledMember<'_>)) -> io::Result<()> {
        self.flush();
        for block in &self.blocks {
            replay_block(&self.spool.read(block)?, receive).ok_or(io::ErrorKind::InvalidData)?;
        }
        Ok(())
    }
}

fn replay_block(block: &[u8], receive: &mut dyn FnMut(SpooledMember<'_>)) -> Option<()> {
    let (mut input, mut attributes) = (Cursor(block), Vec::new());
    while !input.0.is_empty() {
        let path = input.bytes()?;
        let (entry, times) = Previous::<&[u8]>::default().decode(&mut input, &mut attributes)?;
        let size = known_size(entry.size).unwrap_or(input.number()?);
        let (sha256, blake3) = (input.bytes()?.try_into().ok(), input.bytes()?.try_into().ok());
        let digests = sha256.or(blake3).map(|_| Digests { sha256, blake3, sha256_before_trailer: None });
        let mut legacy = Vec::new();
        for algorithm in LEGACY_ALGORITHMS {
            let hex = str::from_utf8(input.bytes()?).ok()?;
            legacy.extend((!hex.is_empty()).then(|| (algorithm, hex.to_owned())));
        }
        receive(SpooledMember {
            entry: Entry { path, size, attributes: &attributes, ..entry },
            times,
            digests,
            legacy,
        });
    }
    Some(())
}

//! Finds the intact packets in a PAR2 file, and skips any damage between them. A packet has this layout, in bytes:
//!
//! ```text
//! magic (8) │ length (8) │ MD5 of the rest (16) │ set (16) │ type (16) │ body
//! ```

#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects, clippy::as_conversions)]

use std::io;

use md5::{Digest as _, Md5};
use parmesan::packet::{TYPE_FILE_DESC, TYPE_IFSC, TYPE_MAIN, TYPE_RECOVERY};
use veritar_core::{bytes_at, le_u32, le_u64, to_u64, to_usize};
use veritar_io::ReadAt;

/// An MD5, which also serves as an identifier.
pub(super) type Hash = [u8; 16];

pub(super) const MAGIC: &[u8] = b"PAR2\0PKT";

const HEADER_BYTES: u64 = 64;

/// The offsets of the fields in a packet header.
const LENGTH_OFFSET: usize = 8;
const MD5_OFFSET: usize = 16;
const SET_OFFSET: usize = 32;
const TYPE_OFFSET: usize = 48;

/// The body of a recovery packet begins with the exponent, which identifies the recovery block.
const EXPONENT_OFFSET: usize = 64;

/// The MD5 of a packet covers everything from this offset to the end of the packet.
const HASHED_FROM: u64 = 32;

/// The size of the header and the exponent, which precede the data of a recovery block.
pub(super) const RECOVERY_HEADER_BYTES: u64 = 68;

/// The maximum body size of all but recovery packets. The largest valid body has 20 bytes for each of 32768 blocks.
const MAX_BODY_BYTES: u64 = 1 << 20;

/// The size of one read while searching for packets.
const SEARCH_BYTES: u64 = 64 << 10;

/// The size of one read while hashing a large packet.
const READ_BYTES: u64 = 4 << 20;

/// Hashing damaged packets may read at most this many times the size of the file. Without a limit, the time would be
/// quadratic, because each damaged packet can claim to extend to the end of the file.
const MAX_REREADS: u64 = 8;

pub(super) enum Packet {
    /// The block size and the files of the set.
    Main(Vec<u8>),
    /// The name, size and MD5 of a file.
    Description(Vec<u8>),
    /// The checksums of a file's blocks.
    Checksums(Vec<u8>),
    /// The position and size of a recovery block in the PAR2 file.
    Recovery { exponent: u32, offset: u64, bytes: u64 },
}

/// Says whether a scan reads the recovery packets, which make up most of a PAR2 file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RecoveryPackets {
    Read,
    Skip,
}

/// Passes each intact packet of `file` to `receive`, with the identifier of its set. Stops if `receive` returns false.
pub(super) fn scan(
    file: &dyn ReadAt,
    recovery_packets: RecoveryPackets,
    mut receive: impl FnMut(Hash, Packet) -> bool,
) -> io::Result<()> {
    let mut window = Window { file, start: 0, bytes: Vec::new() };
    let mut position = 0;
    let mut reread_bytes_left = file.size().saturating_mul(MAX_REREADS);
    while let Some(start) = window.find_magic(position)? {
        position = start.saturating_add(to_u64(MAGIC.len()));
        let header = window.read(start, RECOVERY_HEADER_BYTES)?;
        let length = le_u64(header, LENGTH_OFFSET);
        let exponent = le_u32(header, EXPONENT_OFFSET);
        let fields = [MD5_OFFSET, SET_OFFSET, TYPE_OFFSET].map(|offset| bytes_at::<16>(header, offset));
        let [Some(md5), Some(set), Some(kind)] = fields else { break };

        let end = start.saturating_add(length);
        let body_bytes = length.saturating_sub(HEADER_BYTES);
        let is_recovery = kind == TYPE_RECOVERY;
        let is_too_large = !is_recovery && body_bytes > MAX_BODY_BYTES;
        let has_valid_length = body_bytes > 0 && length.is_multiple_of(4) && end <= file.size();
        if !has_valid_length || is_too_large {
            continue;
        }
        if is_recovery && recovery_packets == RecoveryPackets::Skip {
            position = end;
            continue;
        }
        // Too many damaged packets have been hashed already. See `MAX_REREADS`.
        if length > reread_bytes_left {
            continue;
        }
        if window.md5(start.saturating_add(HASHED_FROM), end)? != md5 {
            reread_bytes_left = reread_bytes_left.saturating_sub(length);
            continue;
        }

        position = end;
        let mut body = || window.read(start.saturating_add(HEADER_BYTES), body_bytes).map(<[u8]>::to_vec);
        let packet = match kind {
            TYPE_MAIN => Packet::Main(body()?),
            TYPE_FILE_DESC => Packet::Description(body()?),
            TYPE_IFSC => Packet::Checksums(body()?),
            TYPE_RECOVERY => {
                let offset = start.saturating_add(RECOVERY_HEADER_BYTES);
                Packet::Recovery { exponent, offset, bytes: end.saturating_sub(offset) }
            }
            _ => continue,
        };
        if !receive(set, packet) {
            break;
        }
    }
    Ok(())
}

/// Caches the part of a file that was read last, because each read from an object store is a request.
struct Window<'a> {
    file: &'a dyn ReadAt,
    start: u64,
    bytes: Vec<u8>,
}

impl Window<'_> {
    /// Returns the cached bytes from `offset` on. There are at least `wanted` of them, unless the file ends earlier.
    fn rest(&mut self, offset: u64, wanted: u64) -> io::Result<&[u8]> {
        let left = self.file.size().saturating_sub(offset);
        let end = self.start.saturating_add(to_u64(self.bytes.len()));
        let is_cached = offset >= self.start && offset.saturating_add(wanted.min(left)) <= end;
        if !is_cached {
            self.bytes.resize(to_usize(wanted.max(SEARCH_BYTES).min(left)), 0);
            self.start = offset;
            self.file.read_padded(offset, u64::MAX, &mut self.bytes)?;
        }
        Ok(self.bytes.get(to_usize(offset.saturating_sub(self.start))..).unwrap_or_default())
    }

    fn read(&mut self, offset: u64, wanted: u64) -> io::Result<&[u8]> {
        let rest = self.rest(offset, wanted)?;
        Ok(rest.get(..to_usize(wanted)).unwrap_or(rest))
    }

    fn find_magic(&mut self, mut offset: u64) -> io::Result<Option<u64>> {
        loop {
            let rest = self.rest(offset, HEADER_BYTES)?;
            if to_u64(rest.len()) < HEADER_BYTES {
                return Ok(None);
            }
            match memchr::memmem::find(rest, MAGIC) {
                Some(found) => return Ok(Some(offset.saturating_add(to_u64(found)))),
                // The next search overlaps this one, because the magic may span the end of the cached bytes.
                None => offset = offset.saturating_add(to_u64(rest.len().saturating_sub(MAGIC.len()))),
            }
        }
    }

    fn md5(&mut self, start: u64, end: u64) -> io::Result<Hash> {
        let mut md5 = Md5::new();
        for offset in (start..end).step_by(to_usize(READ_BYTES)) {
            md5.update(self.read(offset, end.saturating_sub(offset).min(READ_BYTES))?);
        }
        Ok(md5.finalize().into())
    }
}

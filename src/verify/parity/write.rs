//! Writes the PAR2 files of an archive.
//!
//! The *index* file holds the checksums, and the *volume* holds the recovery blocks. To limit memory, recovery blocks
//! are computed one *stripe* at a time, which is the same byte range of every block. The first pass reads the archive
//! in order, and computes the checksums and the first stripe. With 5 % of redundancy, one stripe is enough for archives
//! of up to about 2.5 GB. For a larger archive, each further stripe is computed by reading that part of every block
//! again.

use std::io::{self, Seek, SeekFrom, Write};

use flate2::Crc;
use md5::{Digest as _, Md5};
use parmesan::encoder::RecoveryEncoder;
use parmesan::gf16::Gf16;
use parmesan::gf16_mac::mac;
use parmesan::packet::{self, SliceChecksum};
use rayon::prelude::*;
use veritar_core::{to_u64, to_usize};
use veritar_io::ReadAt;

use super::packet::{Hash, MAGIC, RECOVERY_HEADER_BYTES};
use super::set::HEAD_BYTES;
use super::{ParityLayout, stripe_bytes, thread_pool};

/// The size of one read. It is large because each read from an object store is a request.
const BATCH_BYTES: usize = 16 << 20;

/// The number of copies of the index in the volume. The recovery blocks are useless if no copy survives.
const INDEX_COPIES: usize = 3;

/// This many bytes of each stripe are computed a second time by independent code, as a self-check.
const CHECKED_BYTES: usize = 128;

/// Writes the PAR2 volume of `archive` to `volume`, and returns the content of the index file.
///
/// `watch` receives the entire archive in order during the first pass. After that, it is called regularly with an empty
/// slice. It can cancel the work by returning an error.
///
/// # Errors
/// Fails if the archive cannot be read, the volume cannot be written, or `watch` fails.
pub fn write_parity(
    archive: &dyn ReadAt,
    layout: &ParityLayout,
    volume: &mut (impl Write + Seek + Send),
    threads: usize,
    watch: &mut (dyn FnMut(&[u8]) -> io::Result<()> + Send),
) -> io::Result<Vec<u8>> {
    let stripe_bytes = stripe_bytes(layout.block_bytes, layout.recovery_blocks);
    thread_pool(threads)?.install(|| Writer { archive, layout, stripe_bytes, watch }.write(volume))
}

pub(super) struct Writer<'a> {
    pub(super) archive: &'a dyn ReadAt,
    pub(super) layout: &'a ParityLayout,
    pub(super) stripe_bytes: usize,
    pub(super) watch: &'a mut (dyn FnMut(&[u8]) -> io::Result<()> + Send),
}

/// A recovery packet whose data is still being written. The header is written last, because it contains the MD5 of that
/// data.
struct OpenPacket {
    /// The offset of the packet in the volume.
    position: u64,
    md5: Md5,
    /// The part of the header that the MD5 covers: the set, the packet type and the exponent.
    hashed_header: Vec<u8>,
}

/// One stripe of one block.
struct Piece {
    offset_in_block: u64,
    length: usize,
}

/// Returns the pieces of all blocks, in the order in which they occur in the archive.
fn pieces(blocks: usize, block_bytes: u64, stripe_bytes: usize) -> impl Iterator<Item = Piece> {
    (0..blocks).flat_map(move |_| {
        (0..block_bytes).step_by(stripe_bytes).map(move |offset_in_block| {
            let length = to_usize(block_bytes - offset_in_block).min(stripe_bytes);
            Piece { offset_in_block, length }
        })
    })
}

/// Computes the checksums of the blocks from their pieces. A block can span several batches.
struct BlockHasher {
    block_bytes: u64,
    md5: Md5,
    crc: Crc,
    /// The checksums of the blocks that are complete.
    checksums: Vec<SliceChecksum>,
}

impl BlockHasher {
    fn new(block_bytes: u64) -> Self {
        Self { block_bytes, md5: Md5::new(), crc: Crc::new(), checksums: Vec::new() }
    }

    /// Hashes `data`, which holds the pieces of `batch`, and passes the first piece of each block to `encoder`.
    fn add_batch(&mut self, batch: &[Piece], mut data: &[u8], encoder: &mut StripeEncoder) {
        for piece in batch {
            let piece_data = data.split_off(..piece.length).unwrap_or_default();
            self.md5.update(piece_data);
            self.crc.update(piece_data);
            if piece.offset_in_block == 0 {
                encoder.add(piece_data);
            }

            let ends_block = piece.offset_in_block + to_u64(piece.length) == self.block_bytes;
            if ends_block {
                let md5 = std::mem::take(&mut self.md5);
                let crc = std::mem::take(&mut self.crc);
                self.checksums.push(SliceChecksum { md5: md5.finalize().into(), crc32: crc.sum() });
            }
        }
    }
}

impl Writer<'_> {
    /// Writes the volume, and returns the content of the index.
    pub(super) fn write(mut self, volume: &mut (impl Write + Seek)) -> io::Result<Vec<u8>> {
        let block_bytes = self.layout.block_bytes;
        let mut first_encoder = StripeEncoder::new(self.layout, self.stripe_bytes)?;
        let (set, index) = self.first_pass(&mut first_encoder)?;
        let mut packets = self.lay_out_volume(volume, &set, &index)?;

        // The first stripe was already encoded in the first pass. Each further one needs another read.
        let mut first_encoder = Some(first_encoder);
        for offset in (0..block_bytes).step_by(self.stripe_bytes) {
            let encoder = match first_encoder.take() {
                Some(encoder) => encoder,
                None => self.encode_stripe(offset)?,
            };
            let stripe = encoder.finish()?;
            packets.par_iter_mut().zip(&stripe).for_each(|(packet, data)| packet.md5.update(data));
            for (packet, data) in packets.iter().zip(&stripe) {
                write_at(volume, packet.position + RECOVERY_HEADER_BYTES + offset, data)?;
            }
        }

        let length = (RECOVERY_HEADER_BYTES + block_bytes).to_le_bytes();
        for OpenPacket { position, md5, hashed_header } in packets {
            write_at(volume, position, &[MAGIC, &length, &md5.finalize()[..], &hashed_header].concat())?;
        }
        Ok(index)
    }

    /// Assigns each recovery packet its position, and writes the copies of the index before, between and after them.
    fn lay_out_volume(
        &self,
        volume: &mut (impl Write + Seek),
        set: &Hash,
        index: &[u8],
    ) -> io::Result<Vec<OpenPacket>> {
        let ParityLayout { block_bytes, recovery_blocks, .. } = *self.layout;
        let packets_between_copies = recovery_blocks.div_ceil(INDEX_COPIES - 1);
        let mut packets = Vec::new();
        let mut position = 0;
        for exponent in (0_u32..).take(recovery_blocks) {
            if packets.len() % packets_between_copies == 0 {
                write_at(volume, position, index)?;
                position += to_u64(index.len());
            }
            let hashed_header = [&set[..], &packet::TYPE_RECOVERY, &exponent.to_le_bytes()].concat();
            packets.push(OpenPacket { position, md5: Md5::new_with_prefix(&hashed_header), hashed_header });
            position += RECOVERY_HEADER_BYTES + block_bytes;
        }
        write_at(volume, position, index)?;
        Ok(packets)
    }

    /// Hashes the archive and its blocks, and passes the first stripe of each block to `encoder`. Returns the
    /// identifier of the set, and the content of the index.
    fn first_pass(&mut self, encoder: &mut StripeEncoder) -> io::Result<(Hash, Vec<u8>)> {
        let ParityLayout { bytes, block_bytes, blocks, .. } = *self.layout;
        let mut file_md5 = Md5::new();
        let mut block_hasher = BlockHasher::new(block_bytes);
        let mut remaining_pieces = pieces(blocks, block_bytes, self.stripe_bytes);

        let mut padded = Vec::new();
        let mut position = 0;
        while block_hasher.checksums.len() < blocks {
            let batch: Vec<Piece> = remaining_pieces.by_ref().take(BATCH_BYTES / self.stripe_bytes).collect();
            padded.resize(batch.iter().map(|piece| piece.length).sum(), 0);
            self.archive.read_padded(position, bytes, &mut padded)?;

            // The last block is padded with zeros. They count for its checksums, but are not part of the file.
            let unpadded_length = to_usize(bytes.saturating_sub(position)).min(padded.len());
            let unpadded = &padded[..unpadded_length];

            let ((), watched) = rayon::join(
                || block_hasher.add_batch(&batch, &padded, encoder),
                || self.hash_and_watch(&mut file_md5, unpadded),
            );
            watched?;
            position += to_u64(padded.len());
        }
        self.index(&file_md5.finalize().into(), &block_hasher.checksums)
    }

    /// Passes `content` to the MD5 of the file and to the caller's `watch`, in parallel.
    fn hash_and_watch(&mut self, file_md5: &mut Md5, content: &[u8]) -> io::Result<()> {
        let ((), watched) = rayon::join(|| file_md5.update(content), || (self.watch)(content));
        watched
    }

    /// Builds the packets of the index. Returns the identifier of the set, and the serialised packets.
    fn index(&self, md5: &Hash, checksums: &[SliceChecksum]) -> io::Result<(Hash, Vec<u8>)> {
        let ParityLayout { archive: ref name, bytes, block_bytes, .. } = *self.layout;
        let mut head = vec![0; to_usize(bytes.min(HEAD_BYTES))];
        self.archive.read_padded(0, bytes, &mut head)?;
        let head = packet::md5(&head);
        let file = packet::compute_file_id(&head, bytes, name);
        let main = packet::main_body(block_bytes, &[file]);
        let set = packet::recovery_set_id(&main);
        let bodies = [
            (packet::TYPE_MAIN, main),
            (packet::TYPE_FILE_DESC, packet::file_description_body(&file, md5, &head, bytes, name)),
            (packet::TYPE_IFSC, packet::ifsc_body(&file, checksums)),
            (packet::TYPE_CREATOR, packet::creator_body(concat!("veritar ", env!("CARGO_PKG_VERSION")))),
        ];
        Ok((set, bodies.iter().flat_map(|(kind, body)| packet::serialize_packet(&set, kind, body)).collect()))
    }

    /// Reads the stripe at `offset` of every block into a new encoder.
    fn encode_stripe(&mut self, offset: u64) -> io::Result<StripeEncoder> {
        let ParityLayout { bytes, block_bytes, blocks, .. } = *self.layout;
        let width = to_usize(block_bytes - offset).min(self.stripe_bytes);
        let mut encoder = StripeEncoder::new(self.layout, width)?;
        let starts: Vec<u64> = (0..to_u64(blocks)).map(|block| block * block_bytes + offset).collect();
        let (archive, mut buffer) = (self.archive, Vec::new());
        for starts in starts.chunks(BATCH_BYTES / self.stripe_bytes) {
            (self.watch)(&[])?;
            buffer.resize(starts.len() * width, 0);
            let pieces = buffer.par_chunks_mut(width).zip(starts);
            pieces.try_for_each(|(piece, start)| archive.read_padded(*start, bytes, piece))?;
            for piece in buffer.chunks(width) {
                encoder.add(piece);
            }
        }
        Ok(encoder)
    }
}

fn write_at(out: &mut (impl Write + Seek), offset: u64, bytes: &[u8]) -> io::Result<()> {
    out.seek(SeekFrom::Start(offset))?;
    out.write_all(bytes)
}

/// Computes one stripe of all recovery blocks.
///
/// `parmesan-par2` has separate code for each kind of processor, and wrong recovery data would go unnoticed until it
/// is needed. The encoder therefore computes the start of the last recovery block a second time, and compares the two.
struct StripeEncoder {
    encoder: RecoveryEncoder,
    field: Gf16,
    /// The factors with which the remaining blocks contribute to the last recovery block.
    factors: std::vec::IntoIter<u16>,
    expected: [u8; CHECKED_BYTES],
}

impl StripeEncoder {
    fn new(layout: &ParityLayout, width: usize) -> io::Result<Self> {
        let encoder = RecoveryEncoder::try_new_smart(width, layout.blocks, 0, layout.recovery_blocks)?;
        let field = Gf16::new();
        let last_exponent = u32::try_from(layout.recovery_blocks.saturating_sub(1)).unwrap_or(0);
        let factors: Vec<u16> =
            field.input_bases(layout.blocks).iter().map(|base| field.pow(*base, last_exponent)).collect();
        let encoder = encoder.with_flush_limit(2 * BATCH_BYTES);
        Ok(Self { encoder, field, factors: factors.into_iter(), expected: [0; CHECKED_BYTES] })
    }

    fn add(&mut self, piece: &[u8]) {
        mac(&self.field, &mut self.expected, &piece[..CHECKED_BYTES], self.factors.next().unwrap_or(0));
        let mut buffer = self.encoder.take_buffer();
        buffer.extend_from_slice(piece);
        self.encoder.add_slice(buffer);
    }

    fn finish(self) -> io::Result<Vec<Vec<u8>>> {
        let stripe: Vec<Vec<u8>> = self.encoder.finish().0.into_iter().map(|block| block.data).collect();
        if !stripe.last().is_some_and(|block| block.starts_with(&self.expected)) {
            return Err(io::Error::other(
                "the recovery data was computed incorrectly on this processor; please report this",
            ));
        }
        Ok(stripe)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_miscalculation_is_noticed() {
        let layout =
            ParityLayout { archive: String::new(), bytes: 4096, block_bytes: 4096, blocks: 1, recovery_blocks: 1 };
        for difference in [0, 1] {
            let mut encoder = StripeEncoder::new(&layout, 4096).unwrap();
            encoder.add(&[7; 4096]);
            encoder.expected[0] ^= difference;
            assert_eq!(encoder.finish().is_ok(), difference == 0);
        }
    }
}

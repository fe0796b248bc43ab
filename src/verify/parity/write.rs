//! Writes the PAR2 files of an archive.
//!
//! The first pass reads the archive in order: it computes the checksums, and the first stripe of the recovery blocks. Up to about 2.5 GB at
//! 5 %, that is all. Of a larger archive, the further stripes are read once more.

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
use super::{ParityLayout, stripe_bytes, thread_pool};

/// Bytes read at a time: in a store, each read is a request.
const BATCH_BYTES: usize = 16 << 20;

/// The start of a file, whose MD5 is part of its identifier.
const HEAD_BYTES: u64 = 16 << 10;

/// Copies of the index in the volume. Without one, the recovery blocks are of no use.
const INDEX_COPIES: usize = 3;

/// So many bytes of each stripe are computed a second time, by other code.
const CHECKED_BYTES: usize = 128;

/// Writes the volume, and returns the content of the index. `watch` gets all of the archive in order, and nothing while further stripes are
/// computed; its error ends the work.
///
/// # Errors
/// The archive could not be read, or the volume not be written.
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

impl Writer<'_> {
    pub(super) fn write(mut self, volume: &mut (impl Write + Seek)) -> io::Result<Vec<u8>> {
        let ParityLayout { block_bytes, recovery_blocks, .. } = *self.layout;
        let mut first = StripeEncoder::new(self.layout, self.stripe_bytes)?;
        let (set, index) = self.first_pass(&mut first)?;
        let (mut packets, mut position) = (Vec::new(), 0);
        for exponent in (0_u32..).take(recovery_blocks) {
            if packets.len() % recovery_blocks.div_ceil(INDEX_COPIES - 1) == 0 {
                write_at(volume, position, &index)?;
                position += to_u64(index.len());
            }
            let start = [&set[..], &packet::TYPE_RECOVERY, &exponent.to_le_bytes()].concat();
            packets.push((position, Md5::new_with_prefix(&start), start));
            position += RECOVERY_HEADER_BYTES + block_bytes;
        }
        write_at(volume, position, &index)?;
        let mut first = Some(first);
        for offset in (0..block_bytes).step_by(self.stripe_bytes) {
            let stripe = first.take().map_or_else(|| self.stripe(offset), Ok)?.finish()?;
            packets.par_iter_mut().zip(&stripe).for_each(|((_, md5, _), data)| md5.update(data));
            for ((position, ..), data) in packets.iter().zip(&stripe) {
                write_at(volume, position + RECOVERY_HEADER_BYTES + offset, data)?;
            }
        }
        let length = (RECOVERY_HEADER_BYTES + block_bytes).to_le_bytes();
        for (position, md5, start) in packets {
            write_at(volume, position, &[MAGIC, &length, &md5.finalize()[..], &start].concat())?;
        }
        Ok(index)
    }

    /// Returns the identifier of the set and the index.
    fn first_pass(&mut self, encoder: &mut StripeEncoder) -> io::Result<(Hash, Vec<u8>)> {
        let ParityLayout { bytes, block_bytes, blocks, .. } = *self.layout;
        let (mut whole, mut checksums, mut block) = (Md5::new(), Vec::new(), (Md5::new(), Crc::new()));
        let stripe_bytes = self.stripe_bytes;
        // The offset in the block and the length of each piece of the archive.
        let mut pieces = (0..blocks).flat_map(|_| {
            let offsets = (0..block_bytes).step_by(stripe_bytes);
            offsets.map(move |offset| (offset, to_usize(block_bytes - offset).min(stripe_bytes)))
        });
        let (mut buffer, mut position) = (Vec::new(), 0);
        while checksums.len() < blocks {
            let batch: Vec<(u64, usize)> = pieces.by_ref().take(BATCH_BYTES / stripe_bytes).collect();
            buffer.resize(batch.iter().map(|(_, length)| length).sum(), 0);
            self.archive.read_padded(position, bytes, &mut buffer)?;
            let content = &buffer[..to_usize(bytes.saturating_sub(position)).min(buffer.len())];
            let add_blocks = || {
                let mut rest = &buffer[..];
                for (offset, length) in batch {
                    let piece = rest.split_off(..length).unwrap_or_default();
                    block.0.update(piece);
                    block.1.update(piece);
                    if offset == 0 {
                        encoder.add(piece);
                    }
                    if offset + to_u64(length) == block_bytes {
                        let (md5, crc) = std::mem::take(&mut block);
                        checksums.push(SliceChecksum { md5: md5.finalize().into(), crc32: crc.sum() });
                    }
                }
            };
            let watch = &mut *self.watch;
            let hash = || rayon::join(|| whole.update(content), || watch(content)).1;
            rayon::join(add_blocks, hash).1?;
            position += to_u64(buffer.len());
        }
        self.index(&whole.finalize().into(), &checksums)
    }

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

    /// Reads the stripe at `offset` of every block.
    fn stripe(&mut self, offset: u64) -> io::Result<StripeEncoder> {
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
            buffer.chunks(width).for_each(|piece| encoder.add(piece));
        }
        Ok(encoder)
    }
}

fn write_at(out: &mut (impl Write + Seek), offset: u64, bytes: &[u8]) -> io::Result<()> {
    out.seek(SeekFrom::Start(offset))?;
    out.write_all(bytes)
}

/// Computes one stripe of all recovery blocks. The crate has other code for each kind of processor, and wrong recovery data would go
/// unnoticed until it is needed: so the start of the last block is checked.
struct StripeEncoder {
    encoder: RecoveryEncoder,
    field: Gf16,
    /// The factor of each block that is still to come, in the last recovery block.
    factors: std::vec::IntoIter<u16>,
    expected: [u8; CHECKED_BYTES],
}

impl StripeEncoder {
    fn new(layout: &ParityLayout, width: usize) -> io::Result<Self> {
        let encoder = RecoveryEncoder::try_new_smart(width, layout.blocks, 0, layout.recovery_blocks)?;
        let (field, last) = (Gf16::new(), u32::try_from(layout.recovery_blocks.saturating_sub(1)).unwrap_or(0));
        let factors: Vec<u16> = field.input_bases(layout.blocks).iter().map(|base| field.pow(*base, last)).collect();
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
        if !stripe.last().is_some_and(|last| last.starts_with(&self.expected)) {
            return Err(io::Error::other("the recovery data is wrong on this processor; please report this"));
        }
        Ok(stripe)
    }
}

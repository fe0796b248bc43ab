//! Removes compression and encryption from an archive, in any order and at any depth.
//!
//! This crate is internal and may change in any release. The stable interface is the crate `veritar`.
//!
//! [`open_layers`] detects each layer by its first bytes and returns a [`LayerStack`]. Its innermost [`Layer`] is a
//! source of the decoded bytes. Damage is not an error: it ends the stream early, and [`Layer::close`] describes it in
//! a [`LayerReport`]. Nothing that was read from a layer is verified until the layer has been closed.
//!
//! [`open_salvaged`] decodes as much as possible of a damaged archive, and [`diagnose`] recognises archives that a
//! terminal or a text conversion has changed. This crate does not parse the members of an archive. As a deliberate
//! exception, salvaging uses the fixed fields of tar headers to recover lost bytes of deflate. Salvaging and diagnosis
//! also look for the tar magic, to tell where bytes were lost or inserted.
//!
//! # Example
//!
//! ```
//! use std::io::Write;
//!
//! use flate2::{Compression, write::GzEncoder};
//! use veritar_core::{KnownSecrets, Limits};
//! use veritar_envelope::{Format, Integrity, LayerOptions, Unwrapped, open_layers};
//! use veritar_io::MemorySource;
//!
//! let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
//! encoder.write_all(b"content")?;
//! let source = Box::new(MemorySource::new(encoder.finish()?));
//!
//! let threads = 1;
//! let mut secrets = KnownSecrets::default();
//! let options = LayerOptions { threads, ..LayerOptions::within(&Limits::default()) };
//! let opened = open_layers(source, &options, &mut secrets)?;
//! let Unwrapped::Readable(mut stack) = opened else { panic!("gzip needs no secret") };
//! assert_eq!(stack.layer.peek(7)?, b"content");
//!
//! // Only now is the checksum known to be right.
//! let reports = stack.layer.close()?;
//! assert_eq!((reports[0].format, reports[0].integrity), (Format::Gzip, Integrity::Verified));
//! # Ok::<(), std::io::Error>(())
//! ```
//!
//! # Design
//!
//! **Compression.** veritar parses the framing, checksums and trailers itself, so that reports can state them and
//! limits apply before memory is allocated. Libraries decode one block, stream or frame at a time. Deflate is decoded
//! by zlib-rs. Intel's ISA-L needs about a tenth less processor time, but it accepts streams that gzip rejects, and its
//! output before damage depends on how the input is split into chunks.
//!
//! **OpenPGP.** sequoia handles keys, AEAD and signatures. veritar parses the packets itself, because sequoia refuses
//! GnuPG's packet 20 and first partial chunks of less than 512 bytes. It also has its own bulk CFB decryption, which is
//! three to four times as fast. If the passphrase check at the start of a message fails, veritar decrypts the end of
//! the message separately. A valid MDC packet there proves that the passphrase is right and that the message is
//! damaged.
//!
//! **Limits.** After a limit has stopped a layer, the truncation errors inside that layer are dropped. The verdict is
//! then *inconclusive* instead of *fail*.
//!
//! **Salvage.** Each layer is first decoded to its end, so that a damaged layer can be searched for every place where
//! decoding can resume. Every input byte is decoded, is padding or foreign text, or leaves a gap. The content carries
//! its [`Proof`] from layer to layer. Salvaged content never leads to a verdict.
//!
//! **Threads.** With more than one thread, each layer runs on its own thread behind a queue of eight chunks. From six
//! threads on, workers guess the content of gzip sections without knowing the preceding window. One decoder still goes
//! through the whole file, and adopts a guess when it reaches the first block of that guess. All errors and limits come
//! from this decoder.
#![deny(clippy::as_conversions, clippy::indexing_slicing, clippy::arithmetic_side_effects, clippy::panic)]

mod aes_modes;
mod age;
mod bomb_guard;
mod bzip2;
mod codec;
mod compress;
mod deflate_blocks;
mod failure_mark;
mod frames;
mod gzip;
mod gzip_encoder;
mod inflater;
mod layer;
mod layer_report;
mod lz4;
mod lzip;
mod mangled;
mod openpgp;
mod openssl;
mod parallel_inflate;
mod plaintext;
mod proof;
mod salvage;
mod salvaged;
mod sniff;
mod stack;
mod temporary_space;
mod threaded;
mod trust;
mod untrusted;
mod xz;
mod zip_member;
mod zstd;
mod zstd_encoder;

pub use age::{EncryptingWriter, StoreKey, has_age_identity};
pub use failure_mark::{gzip_failure_mark, openpgp_failure_mark, zstd_failure_mark};
pub use gzip::gzip_header_bytes;
pub use gzip_encoder::GzipEncoder;
pub use layer::{Decoder, Layer, OpenedLayer};
pub use layer_report::{Format, Integrity, LayerReport};
pub use lz4::PushedLz4Frame;
pub use mangled::{
    DIAGNOSIS_BYTES, LineEndingCounts, MAX_EMPTY_ARCHIVE_BYTES, MissingHeader, all_zeros, describe_unknown, diagnose,
    diagnose_missing_header, diagnose_zero_start, find_headers, quoted_log_line,
};
pub use openpgp::{
    DetachedSignatures, MessageEncoding, MessageKey, MessageOutput, PacketWriter, SignatureResult, WriteContent,
    detect_message, has_secret_key, has_unknown_key, message_starts, public_certificates,
};
pub use proof::Proof;
pub use salvage::deflate::{BlockCodes, DEFLATE_WINDOW, DeflateBits, DeflateBlock, DeflateToken, MAX_DEFLATE_COPY};
pub use salvage::{
    Alteration, ArchiveFit, Decoding, Effort, SalvageContext, SalvagedArchive, Undone, end_of_intact_data,
    is_foreign_text, message_key, open_salvaged, undo_line_feeds,
};
pub use salvaged::Salvaged;
pub use sniff::{has_long_magic, is_bbolt, sniff};
pub use stack::{LayerOptions, LayerStack, Unwrapped, open_in_parallel, open_layer, open_layers};
pub use trust::TrustPolicy;
pub use untrusted::{discard_untrusted, is_complete};
pub use zip_member::{
    DecodedZipMember, DecryptedZipMember, InflatedZipMember, ZIP_DESCRIPTOR, ZipCipher, ZipDecoder, ZipFault,
    ZipInflater, ZipKey, ZipMethod, skip_zip_member,
};
pub use zstd_encoder::{ZstdEncoder, zstd_levels};

// Only the tests, benchmarks and fuzz targets use these.
pub use age::open_age;
pub use bzip2::open_bzip2;
pub use compress::open_compress;
pub use gzip::open_gzip;
pub use lz4::open_lz4;
pub use lzip::open_lzip;
pub use openpgp::open_openpgp;
pub use xz::open_xz;
pub use zstd::open_zstd;

/// Counts a passphrase for a message. A later one with a line break is only another reading of the same file.
fn count_passphrase(count: usize, passphrase: &veritar_core::Secret) -> usize {
    count.saturating_add(usize::from(count == 0 || !passphrase.reveal().contains(&b'\n')))
}

//! Recovers as much content as possible from damaged layers. `--salvage` and repairs use the result, but it never leads
//! to a verdict.
//!
//! ```text
//! input ─► undo ─► strict decoder ─► intact?  ─► its content
//!                                    damaged? ─► search for every place where decoding can resume ─► content with gaps
//! ```
//! `undo` reverses changes such as a conversion of line endings, and `layer` decodes one layer. The *strict decoder* is
//! the one that verification uses, which stops at the first damage. Each format implements [`Salvage`] in its own file,
//! and has its own way to find the next place where decoding can resume.
//!
//! A *frame* is a unit that can be decoded independently, such as a gzip member or an xz block. A *gap* is a place in
//! the content where an unknown number of bytes is missing. Content is *proved* if a checksum confirms it.

mod bzip2;
pub(crate) mod deflate;
mod effort;
mod layer;
mod lz4;
mod lzip;
mod openpgp;
mod restart;
mod stale_sql;
mod undo;
mod xz;
mod zstd;

use std::io;

use bytes::Bytes;
use veritar_core::{Depth, Finding, Limits, Secret, SecretProvider, code, to_u64};
use veritar_io::{CHUNK_BYTES, Chunk, MemorySource, Source};

use crate::layer::Layer;
use crate::layer_report::{Format, LayerReport};
use crate::mangled::{IsHeader, find_headers};
use crate::salvaged::Salvaged;
use crate::sniff::sniff;
use crate::stack::{LayerStack, Unwrapped};
use crate::trust::TrustPolicy;

pub use effort::Effort;
pub use layer::{Decoding, end_of_intact_data};
pub use openpgp::message_key;
pub use undo::{Alteration, Undone, is_foreign_text, undo_line_feeds};

/// The format of a layer is detected from this many bytes at its start.
const HEAD_BYTES: usize = 4096;

/// Every header of a tar starts at a multiple of this size.
const TAR_BLOCK_BYTES: usize = 512;

/// Resumes the decoding of one format after damage.
trait Salvage {
    /// The offset of the first block or frame of this format in `input`, whose beginning is lost.
    fn first_block(&self, _input: &[u8]) -> Option<usize> {
        None
    }

    /// Whether `input` ends like a file of this format.
    fn is_end(&self, _input: &[u8]) -> bool {
        false
    }

    /// Decodes as much of `input` as possible, and records a gap wherever input is lost.
    fn salvage(&self, input: &Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged>;
}

impl Format {
    /// Returns `None` unless the format can be decoded beyond the first damage.
    fn salvager(self) -> Option<&'static dyn Salvage> {
        match self {
            Self::Xz => Some(&xz::Xz),
            Self::Bzip2 => Some(&bzip2::Bzip2),
            Self::Lzip => Some(&lzip::Lzip),
            Self::Zstd => Some(&zstd::Zstd),
            Self::Gzip => Some(&deflate::Gzip),
            Self::Lz4 => Some(&lz4::Lz4),
            Self::OpenPgp => Some(&openpgp::OpenPgp),
            Self::Compress
            | Self::Age
            | Self::OpenSsl
            | Self::Zip
            | Self::Tar
            | Self::Cpio
            | Self::File
            | Self::Folder => None,
        }
    }
}

/// The settings for salvaging, and callbacks that recognise archives, whose formats this crate does not know.
pub struct SalvageContext<'a> {
    /// The limits for the archive. They include no budget, because `effort` and the temporary space limit the total
    /// work instead.
    pub limits: Limits,
    /// The work that is left.
    pub effort: Effort,
    /// Whether content that fails its authentication is kept.
    pub trust: &'a TrustPolicy,
    /// The options of `openssl enc` that are tried in addition to the usual ones.
    pub openssl_enc: Option<veritar_core::OpensslOptions>,
    /// The keys of encrypted layers.
    pub secrets: &'a mut dyn SecretProvider,
    /// Recognises the header of a member.
    pub is_header: IsHeader<'a>,
    /// Recognises the start of an archive or of another backup.
    pub is_content: &'a dyn Fn(&[u8]) -> bool,
    /// Whether bytes are a backup that passes its own checks up to its end.
    pub is_complete_backup: &'a dyn Fn(&Bytes, &Limits) -> bool,
    /// Reads an archive up to its first damage.
    pub read_archive: &'a dyn Fn(&Bytes, &Limits) -> ArchiveFit,
}

/// How well bytes can be read as an archive. A greater value is a better fit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ArchiveFit {
    /// Whether every header and the end are where they should be.
    pub is_intact: bool,
    /// The number of members before the first damage.
    pub members: u64,
}

/// The content of an archive after all layers have been removed, and a description of their damage.
#[derive(Debug, Clone, Default)]
pub struct SalvagedArchive {
    /// The tar, or other content.
    pub content: Salvaged,
    /// The worst result of any layer.
    pub decoding: Decoding,
    /// Whether a layer was decoded to its end, but its checksum does not match.
    pub has_failed_checksum: bool,
    /// The changes that were undone, at any depth.
    pub undone: Vec<Undone>,
    /// The finding for a limit that stopped a layer. The content after that point is missing, although it may be intact
    /// in the file.
    pub limit: Option<Finding>,
    /// The layers, outermost first.
    pub layers: Vec<SalvagedLayer>,
    /// The passwords to try, if the content is a zip archive with encrypted members.
    pub zip_passwords: Vec<Secret>,
}

impl SalvagedArchive {
    /// Whether a layer is damaged, or a change had to be undone.
    #[must_use]
    pub fn is_damaged(&self) -> bool {
        self.decoding != Decoding::Intact || !self.undone.is_empty()
    }
}

/// A layer that was removed.
#[derive(Debug, Clone)]
pub struct SalvagedLayer {
    /// The compression or encryption format.
    pub format: Format,
    /// The OpenPGP message, if the layer is encrypted. If the layer has several messages, this is the first one that
    /// could be decrypted.
    pub encrypted: Option<Bytes>,
}

/// Opens all layers of `file`, and continues after damage in each.
///
/// # Errors
/// A secret could not be fetched, or there is no space for the content.
pub fn open_salvaged(file: Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Unwrapped> {
    let mut archive = SalvagedArchive { content: file, ..SalvagedArchive::default() };
    let mut reports = Vec::new();
    let mut depth = Depth::default();
    loop {
        archive.content = context.undo(archive.content, depth, &mut archive.undone)?;
        let Some(format) = context.format_of(&archive) else { break };
        if u64::from(depth.0) >= context.limits.layers {
            archive.limit = Some(crate::stack::too_many_layers(format, depth));
            break;
        }

        let layer = layer::decode(format, &archive.content, depth, context)?;
        let failed_checksums = [&code::GZIP_CHECKSUM, &code::COMPRESSED_CHECKSUM, &code::OPENPGP_INTEGRITY];
        archive.has_failed_checksum |=
            layer.report.findings.iter().any(|finding| failed_checksums.contains(&finding.code));
        reports.push(layer.report);
        let Some(content) = layer.content else { return Ok(Unwrapped::Unreadable(reports)) };
        archive.content = content;
        archive.decoding = archive.decoding.max(layer.decoding);
        archive.undone.extend(layer.undone);
        archive.limit = archive.limit.or(layer.limit);
        archive.layers.push(SalvagedLayer { format, encrypted: layer.encrypted });
        depth = depth.inner();
    }

    let layer = Box::new(PredecodedLayer { content: MemorySource::new(archive.content.bytes.clone()), reports });
    let formats = archive.layers.iter().map(|layer| layer.format).collect();
    Ok(Unwrapped::Readable(LayerStack { layer, depth, formats, salvaged: Some(Box::new(archive)) }))
}

impl LayerStack {
    /// Decodes all content into `scratch`, so that it can be read in any order.
    ///
    /// # Errors
    /// The input could not be read, or there is no space for the content.
    pub fn stored_in(mut self, mut scratch: veritar_io::Scratch) -> io::Result<Self> {
        while let Some(chunk) = self.layer.take(CHUNK_BYTES)? {
            io::Write::write_all(&mut scratch, &chunk.bytes)?;
        }
        let content = MemorySource::new(scratch.into_bytes()?);
        Ok(Self { layer: Box::new(PredecodedLayer { content, reports: self.layer.close()? }), ..self })
    }
}

/// The format of the layer that `input` starts with.
fn sniff_start(input: &[u8]) -> Option<Format> {
    sniff(input.get(..HEAD_BYTES).unwrap_or(input))
}

impl SalvageContext<'_> {
    /// Detects the format of the next layer, even if the beginning of that layer is lost.
    fn format_of(&self, archive: &SalvagedArchive) -> Option<Format> {
        let input = &*archive.content.bytes;
        let is_in_intact_layer = !archive.layers.is_empty() && archive.decoding != Decoding::Salvaged;
        if is_in_intact_layer || (self.is_content)(input) {
            return sniff_start(input);
        }
        // A tar that lost its beginning can start with the content of a compressed member.
        if self.is_tar_end(input) {
            return None;
        }
        if let Some(format) = sniff_start(input) {
            return Some(format);
        }

        // Compressed members of the archive also contain blocks, which could be mistaken for those of a layer. The end
        // of the input is therefore the best evidence. Failing that, the earliest block decides, because the first
        // block of a layer usually precedes those of the members.
        let salvagers = Format::SEARCHED.iter().filter_map(|format| Some((format, format.salvager()?)));
        if let Some((format, _)) = salvagers.clone().find(|(_, salvage)| salvage.is_end(input)) {
            return Some(*format);
        }
        if self.has_member(input) {
            return None;
        }
        let first_blocks = salvagers.filter_map(|(format, salvage)| Some((salvage.first_block(input)?, *format)));
        first_blocks.min_by_key(|(offset, _)| *offset).map(|(_, format)| format)
    }

    /// Whether `input` ends with an end-of-archive marker, a whole number of blocks after a header.
    fn is_tar_end(&self, input: &[u8]) -> bool {
        let is_aligned = |header: usize| input.len().saturating_sub(header).is_multiple_of(TAR_BLOCK_BYTES);
        input.ends_with(&[0; 2 * TAR_BLOCK_BYTES]) && find_headers(input, self.is_header).any(is_aligned)
    }

    fn has_member(&self, input: &[u8]) -> bool {
        find_headers(input, self.is_header).next().is_some()
    }
}

/// The number of leading bytes that are equal in both slices.
fn common_prefix_bytes(left: &[u8], right: &[u8]) -> u64 {
    to_u64(left.iter().zip(right).take_while(|(left, right)| left == right).count())
}

/// Presents content that is already decoded as a [`Layer`], which returns the stored reports when it is closed.
struct PredecodedLayer {
    content: MemorySource,
    reports: Vec<LayerReport>,
}

impl Source for PredecodedLayer {
    fn position(&self) -> u64 {
        self.content.position()
    }

    fn peek(&mut self, wanted: usize) -> io::Result<&[u8]> {
        self.content.peek(wanted)
    }

    fn take(&mut self, at_most: usize) -> io::Result<Option<Chunk>> {
        self.content.take(at_most)
    }

    fn skip(&mut self, count: u64) -> io::Result<u64> {
        self.content.skip(count)
    }

    fn shared_bytes(&self) -> Option<Bytes> {
        self.content.shared_bytes()
    }
}

impl Layer for PredecodedLayer {
    fn close(mut self: Box<Self>) -> io::Result<Vec<LayerReport>> {
        while self.skip(to_u64(CHUNK_BYTES))? > 0 {}
        Ok(self.reports)
    }
}

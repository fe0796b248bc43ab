//! Gets out of damaged layers what they still hold. Only for `--salvage` and repairs: no verdict comes from here.
//!
//! ```text
//! layer ──► decoded as always ──► whole?   ──► its content
//!                                 damaged? ──► searched for every place from which decoding can go on ──► its content, with gaps
//! ```
//! Every format finds its next place in another way, and implements [`Salvage`] in a file of its own.

mod bzip2;
pub(crate) mod deflate;
mod lz4;
mod lzip;
mod openpgp;
mod xz;
mod zstd;

use std::io;

use bytes::Bytes;
use veritar_core::code::{self, Severity};
use veritar_core::{Depth, Finding, Limits, Location, SecretProvider, to_u64, to_usize};
use veritar_io::{CHUNK_BYTES, Chunk, MemorySource, Source, whole_content};

use crate::layer::{Layer, OpenedLayer};
use crate::layer_report::{Format, Integrity, LayerReport};
use crate::mangled::{IsHeader, find_headers};
use crate::salvaged::{Collector, Salvaged, TooMuchContent};
use crate::sniff::sniff;
use crate::stack::{LayerStack, Unwrapped, open_layer};
use crate::trust::TrustPolicy;

pub use openpgp::message_key;

/// Bytes that show the format of a layer.
const HEAD_BYTES: usize = 4096;

/// How a format goes on after damage.
trait Salvage {
    /// Where the first block or frame of this format is in `input`, whose beginning is lost.
    fn first_block(&self, _input: &[u8]) -> Option<usize> {
        None
    }

    /// Whether `input` ends like a file of this format.
    fn is_end(&self, _input: &[u8]) -> bool {
        false
    }

    /// Everything that can be decoded of `input`.
    fn salvage(&self, input: &Salvaged, context: &mut SalvageContext<'_>) -> io::Result<Salvaged>;
}

const FORMATS: [(Format, &dyn Salvage); 7] = [
    (Format::Xz, &xz::Xz),
    (Format::Bzip2, &bzip2::Bzip2),
    (Format::Lzip, &lzip::Lzip),
    (Format::Zstd, &zstd::Zstd),
    (Format::Gzip, &deflate::Gzip),
    (Format::Lz4, &lz4::Lz4),
    (Format::OpenPgp, &openpgp::OpenPgp),
];

/// What all layers are read with.
pub struct SalvageContext<'a> {
    /// What the archive may demand.
    pub limits: &'a Limits,
    /// Whether content that fails its authentication is kept.
    pub trust: &'a TrustPolicy,
    /// The keys of encrypted layers.
    pub secrets: &'a mut dyn SecretProvider,
    /// Recognises the header of a member.
    pub is_header: IsHeader<'a>,
    /// Recognises the start of an archive or of another backup.
    pub is_content: &'a dyn Fn(&[u8]) -> bool,
}

/// An archive without its layers.
#[derive(Debug, Clone, Default)]
pub struct SalvagedArchive {
    /// The tar, or other content.
    pub content: Salvaged,
    /// Whether a layer is damaged.
    pub is_damaged: bool,
    /// The layers, outermost first.
    pub layers: Vec<SalvagedLayer>,
}

/// A layer that was removed.
#[derive(Debug, Clone)]
pub struct SalvagedLayer {
    /// Its format.
    pub format: Format,
    /// The message, if the layer is encrypted.
    pub encrypted: Option<Bytes>,
}

/// Opens all layers of `source`, and goes on after damage in each.
///
/// # Errors
/// The input could not be read, a secret could not be fetched, or there is no space for the content.
pub fn open_salvaged(mut source: Box<dyn Source>, context: &mut SalvageContext<'_>) -> io::Result<Unwrapped> {
    let mut archive = SalvagedArchive { content: whole_content(&mut *source)?.into(), ..SalvagedArchive::default() };
    source.check_unchanged()?;
    let (mut reports, mut depth) = (Vec::<LayerReport>::new(), Depth::default());
    while u64::from(depth.0) < context.limits.layers
        && let Some(format) = context.format_of(&archive)
    {
        let (content, report) = context.open_layer(format, &archive.content, depth)?;
        archive.is_damaged |= !is_whole(&report) || report.findings.iter().any(is_outside_message);
        // The report does not know it if the damage comes before the session-key packets.
        let is_encrypted = format == Format::OpenPgp && !openpgp::is_plaintext(&archive.content)?;
        let encrypted = is_encrypted.then(|| archive.content.bytes.clone());
        archive.layers.push(SalvagedLayer { format, encrypted });
        reports.push(report);
        let Some(content) = content else { return Ok(Unwrapped::Unreadable(reports)) };
        archive.content = content;
        depth = depth.inner();
    }
    let layer = Box::new(DecodedLayer { content: MemorySource::new(archive.content.bytes.clone()), reports });
    let formats = archive.layers.iter().map(|layer| layer.format).collect();
    Ok(Unwrapped::Readable(LayerStack { layer, depth, formats, salvaged: Some(archive) }))
}

/// Whether a layer was read to its end without damage. What follows its last member may be further ones, whose magic is damaged.
fn is_whole(report: &LayerReport) -> bool {
    let trailing = [&code::GZIP_TRAILING, &code::COMPRESSED_TRAILING];
    let is_damage = |finding: &Finding| finding.severity == Severity::Error || trailing.contains(&finding.code);
    match report.integrity {
        Integrity::Verified if report.format == Format::OpenPgp => true,
        Integrity::Verified | Integrity::Absent => !report.findings.iter().any(is_damage),
        Integrity::Failed | Integrity::Unchecked => false,
    }
}

/// Whether a finding is about damage that leaves an OpenPGP message itself whole.
fn is_outside_message(finding: &Finding) -> bool {
    finding.severity == Severity::Error
        && [&code::OPENPGP_TRAILING, &code::OPENPGP_ARMOR_CHECKSUM].contains(&finding.code)
}

impl SalvageContext<'_> {
    /// The format of the next layer, also if its beginning is lost.
    fn format_of(&self, archive: &SalvagedArchive) -> Option<Format> {
        let input = &*archive.content.bytes;
        let head = input.get(..HEAD_BYTES).unwrap_or(input);
        if !archive.is_damaged && !archive.layers.is_empty() || (self.is_content)(input) {
            return sniff(head);
        }
        // A tar that lost its beginning can start with the content of a compressed member.
        if self.is_tar_end(input) {
            return None;
        }
        // Files that are stored in an archive have blocks, too. Its end is its own, and its first block mostly comes before theirs.
        let by_end = || FORMATS.iter().find(|(_, salvage)| salvage.is_end(input)).map(|(format, _)| *format);
        let first_blocks = FORMATS.iter().filter_map(|(format, salvage)| Some((salvage.first_block(input)?, *format)));
        let by_block = || (!self.has_member(input)).then(|| first_blocks.min_by_key(|(offset, _)| *offset))?;
        sniff(head).or_else(by_end).or_else(|| by_block().map(|(_, format)| format))
    }

    /// Whether `input` ends with an end-of-archive marker, a whole number of blocks after a header.
    fn is_tar_end(&self, input: &[u8]) -> bool {
        let is_aligned = |header: usize| input.len().saturating_sub(header).is_multiple_of(512);
        input.ends_with(&[0; 1024]) && find_headers(input, self.is_header).any(is_aligned)
    }

    fn has_member(&self, input: &[u8]) -> bool {
        find_headers(input, self.is_header).next().is_some()
    }

    /// The content of a layer, if it has any, and its report.
    fn open_layer(
        &mut self,
        format: Format,
        input: &Salvaged,
        depth: Depth,
    ) -> io::Result<(Option<Salvaged>, LayerReport)> {
        let (decoded, mut report) = self.decode(format, input.bytes.clone(), depth)?;
        let proved_input = to_usize(input.proof.proved_start());
        if is_whole(&report) {
            let is_proved = report.integrity == Integrity::Verified || proved_input == input.bytes.len();
            let proved = |mut content: Salvaged| {
                content.prove_start(if is_proved { to_u64(content.bytes.len()) } else { 0 });
                content
            };
            return Ok((decoded.map(proved), report));
        }
        let salvage = FORMATS.iter().find(|(known, _)| *known == format);
        let is_limited = report.findings.iter().any(|finding| finding.code == &code::LIMIT_REACHED);
        // Damage can look like a demand that exceeds a limit, but then nothing was decoded.
        let is_bomb = is_limited && decoded.as_ref().is_some_and(|decoded| !decoded.bytes.is_empty());
        let Some((_, salvage)) = salvage.filter(|_| !is_bomb) else { return Ok((decoded, report)) };
        // It takes as much space as the salvaged content.
        let was_open = decoded.map(drop).is_some();
        let mut content = match salvage.salvage(input, self).map_err(io::Error::downcast::<TooMuchContent>) {
            Ok(content) if content.bytes.is_empty() && was_open => {
                return self.decode(format, input.bytes.clone(), depth);
            }
            Ok(content) if content.bytes.is_empty() => return Ok((None, report)),
            Ok(content) => content,
            Err(Ok(limit)) => {
                report.findings.push(Finding::new(&code::LIMIT_REACHED, Location::at(depth, 0), limit.to_string()));
                return Ok((None, report));
            }
            Err(Err(error)) => return Err(error),
        };
        // If the layer around is damaged, what this one makes of the proved bytes before the damage is proved, too.
        if (1..input.bytes.len()).contains(&proved_input) && format != Format::OpenPgp {
            let (start, _) = self.decode(format, input.bytes.slice(..proved_input), depth)?;
            content.prove_start(start.map_or(0, |start| same_bytes(&start.bytes, &content.bytes)));
        }
        Ok((Some(content), report))
    }

    /// Decodes a layer up to damage. There is no content if it could not be opened.
    fn decode(&mut self, format: Format, input: Bytes, depth: Depth) -> io::Result<(Option<Salvaged>, LayerReport)> {
        let source: Box<dyn Source> = Box::new(MemorySource::new(input));
        let (content, mut reports) =
            match open_layer(format, Box::new(source), depth, self.limits, self.trust, self.secrets, 1)? {
                OpenedLayer::Unreadable(reports) => (None, reports),
                OpenedLayer::Readable(layer) => {
                    let mut content = Collector::unlimited();
                    let reports = content.add_layer(layer)?;
                    (Some(content.finish()?), reports)
                }
            };
        Ok((content, reports.pop().unwrap_or_else(|| LayerReport::new(format, depth))))
    }
}

/// How many bytes at the start of both are the same.
fn same_bytes(one: &[u8], other: &[u8]) -> u64 {
    to_u64(one.iter().zip(other).take_while(|(one, other)| one == other).count())
}

/// Content that was decoded before, with the reports of its layers.
struct DecodedLayer {
    content: MemorySource,
    reports: Vec<LayerReport>,
}

impl Source for DecodedLayer {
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

impl Layer for DecodedLayer {
    fn close(mut self: Box<Self>) -> io::Result<Vec<LayerReport>> {
        while self.skip(to_u64(CHUNK_BYTES))? > 0 {}
        Ok(self.reports)
    }
}

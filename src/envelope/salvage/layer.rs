//! Decodes one layer of a damaged archive, and accounts for every byte of its input.
//!
//! The strict decoder comes first, because its checks cover every byte that it reads. The input may consist of several
//! *parts*, such as two OpenPGP messages that were appended to one file. Whatever the strict decoder does not accept
//! goes to the format's [`Salvage`](super::Salvage), and the layer then counts as [`Decoding::Salvaged`].

use std::io;

use bytes::Bytes;
use veritar_core::code::{self, Code, Severity};
use veritar_core::{Condition, Depth, Finding, Location, to_u64, to_usize};
use veritar_io::{MemorySource, Source, leading_zeros};

use super::effort::ATTEMPT;
use super::undo::{Undone, is_foreign_text, text_before_layer};
use super::{FORMATS, SalvageContext, openpgp, restart, same_bytes, sniff_start};
use crate::layer::OpenedLayer;
use crate::layer_report::{Format, Integrity, LayerReport};
use crate::salvaged::{Collector, Salvaged};
use crate::stack::open_layer;
use crate::temporary_space::TooMuchContent;
use crate::untrusted::is_cut_short;

/// The findings for data after the last frame or message.
const TRAILING: [&Code; 3] = [&code::GZIP_TRAILING, &code::COMPRESSED_TRAILING, &code::OPENPGP_TRAILING];

/// The findings for input that ends too early. They say nothing about the bytes before the end.
const TRUNCATED: [&Code; 3] = [&code::GZIP_TRUNCATED, &code::COMPRESSED_TRUNCATED, &code::OPENPGP_TRUNCATED];

/// A run of this many zeros in a damaged layer is taken for a lost sector.
const SECTOR_BYTES: usize = 512;

/// A frame with content ends with at most this many zeros. Decoders skip further ones before they report trailing data.
const MAX_TRAILER_ZEROS: usize = 8;

/// The number of parts that are decoded one by one. Each takes a pass over the rest of the input, and a key derivation
/// if it is encrypted. This is enough for a year of nightly backups that were appended to one file.
const MAX_PARTS: usize = 400;

/// How the layers of an archive were decoded, from the best result to the worst.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Decoding {
    /// No damage was found.
    #[default]
    Intact,
    /// There is damage, but every byte was accepted by a strict decoder, or is a final zero or foreign text.
    Complete,
    /// Decoding had to resume after damage, so bytes may be lost.
    Salvaged,
}

/// The result of decoding one layer.
pub(super) struct DecodedLayer {
    /// `None` if the layer could not be opened.
    pub(super) content: Option<Salvaged>,
    /// The report of the strict decoder on the whole input.
    pub(super) report: LayerReport,
    pub(super) decoding: Decoding,
    pub(super) undone: Vec<Undone>,
    pub(super) limit: Option<Finding>,
    /// The first encrypted message that could be decrypted.
    pub(super) encrypted: Option<Bytes>,
}

/// The result of the strict decoder, which stops at the first damage.
pub(super) struct StrictResult {
    /// `None` if the layer could not be opened.
    pub(super) content: Option<Salvaged>,
    pub(super) report: LayerReport,
}

impl StrictResult {
    pub(super) fn of(
        format: Format,
        input: &Salvaged,
        depth: Depth,
        context: &mut SalvageContext<'_>,
    ) -> io::Result<Self> {
        let source: Box<dyn Source> = Box::new(MemorySource::new(input.bytes.clone()));
        let opened = open_layer(format, Box::new(source), depth, &context.limits, context.trust, context.secrets, 1)?;
        let (content, mut reports) = match opened {
            OpenedLayer::Unreadable(reports) => (None, reports),
            OpenedLayer::Readable(layer) => {
                let mut content = Collector::for_copy(input);
                let reports = content.add_layer(layer)?;
                (Some(content.finish()?), reports)
            }
        };
        Ok(Self { content, report: reports.pop().unwrap_or_else(|| LayerReport::new(format, depth)) })
    }

    pub(super) fn content_bytes(&self) -> usize {
        self.content.as_ref().map_or(0, |content| content.bytes.len())
    }

    /// The limit that stopped the decoder in the middle of its work. Damage can also look like a demand that exceeds a
    /// limit, such as a huge window, but then nothing is decoded.
    fn limit(&self) -> Option<&Finding> {
        let limit = self.report.findings.iter().find(|finding| finding.code == &code::LIMIT_REACHED);
        limit.filter(|_| self.content_bytes() > 0)
    }
}

/// The offset in the input of a layer up to which all frames passed their checks. Only trailing data follows it.
/// `None` if a frame is damaged or could not be checked.
#[must_use]
pub fn end_of_intact_data(report: &LayerReport) -> Option<u64> {
    let is_trailing = |finding: &&Finding| TRAILING.contains(&finding.code);
    let has_other_error =
        report.findings.iter().any(|finding| finding.severity == Severity::Error && !is_trailing(&finding));
    let is_intact = match report.integrity {
        // The authentication outweighs errors such as a wrong checksum of the armor.
        Integrity::Verified if report.format == Format::OpenPgp => !is_cut_short(report),
        Integrity::Verified | Integrity::Absent => !has_other_error,
        Integrity::Failed | Integrity::Unchecked => false,
    };
    let trailing = report.findings.iter().find(is_trailing).and_then(|finding| finding.location.offset);
    is_intact.then_some(trailing.unwrap_or(report.input_bytes))
}

/// Decodes the layer that `input` starts with.
pub(super) fn decode(
    format: Format,
    input: &Salvaged,
    depth: Depth,
    context: &mut SalvageContext<'_>,
) -> io::Result<DecodedLayer> {
    let layer = DecodedLayer {
        content: None,
        report: LayerReport::new(format, depth),
        decoding: Decoding::Intact,
        undone: Vec::new(),
        limit: None,
        encrypted: None,
    };
    let mut decoder = PartsDecoder { input, depth, context, layer, parts: Vec::new(), is_open: false };
    let joined = decoder.decode_parts(format).and_then(|()| decoder.join_parts());

    let PartsDecoder { mut layer, is_open, context, .. } = decoder;
    layer.limit = layer.limit.or(context.effort.take_finding(depth));
    match joined.map_err(io::Error::downcast::<TooMuchContent>) {
        Ok(content) if is_open || !content.bytes.is_empty() => layer.content = Some(content),
        Ok(_) => layer.report.findings.extend(layer.limit.take()),
        Err(Ok(limit)) => {
            layer.report.findings.push(Finding::new(&code::LIMIT_REACHED, Location::at(depth, 0), limit.to_string()));
        }
        Err(Err(error)) => return Err(error),
    }
    Ok(layer)
}

struct PartsDecoder<'a, 'b> {
    input: &'a Salvaged,
    depth: Depth,
    context: &'a mut SalvageContext<'b>,
    layer: DecodedLayer,
    /// The content so far.
    parts: Vec<Salvaged>,
    /// Whether the strict decoder could open any part.
    is_open: bool,
}

impl PartsDecoder<'_, '_> {
    /// Decodes all of the input, whose first part has this `format`.
    fn decode_parts(&mut self, mut format: Format) -> io::Result<()> {
        let mut strict = StrictResult::of(format, self.input, self.depth, self.context)?;
        self.layer.report = strict.report.clone();
        let mut start = 0_usize;
        for _ in 0..MAX_PARTS {
            let part_bytes = self.decode_part(format, &self.input.slice(start..usize::MAX), strict)?;
            let Some(next) = self.skip_foreign_bytes(start.saturating_add(part_bytes)) else { return Ok(()) };

            if !self.context.effort.may_attempt(ATTEMPT) {
                break;
            }
            start = next;
            let rest = self.input.slice(start..usize::MAX);
            // Compressed parts may differ in their format, but nothing unauthenticated may join a message.
            let next_format = sniff_start(&rest.bytes).filter(|next| next.is_compression() && format.is_compression());
            format = next_format.unwrap_or(format);
            strict = StrictResult::of(format, &rest, self.depth, self.context)?;
            if end_of_intact_data(&strict.report).is_none() {
                // Its content is decoded again, and the decoder may have read all later parts.
                let key_search = if format == Format::OpenPgp { openpgp::KEY_SEARCH_WORK } else { 0 };
                self.context.effort.charge(to_u64(strict.content_bytes()).saturating_add(key_search));
            }
            self.record(Decoding::Complete);
        }
        self.add_gap();
        Ok(())
    }

    /// Decodes the part that `input` starts with, and returns its length.
    fn decode_part(&mut self, format: Format, input: &Salvaged, strict: StrictResult) -> io::Result<usize> {
        self.is_open |= strict.content.is_some();
        if input.has_gap_at(0) {
            self.add_gap();
        }
        if let Some(limit) = strict.limit() {
            self.layer.limit = Some(limit.clone());
            self.add_unfinished(format, input, strict.content)?;
            return Ok(input.bytes.len());
        }
        if let Some(end) = accepted_bytes(&strict, input) {
            self.add_intact(format, &input.slice(0..end), strict)?;
            return Ok(end);
        }

        let end = match format {
            Format::OpenPgp => openpgp::next_message(&input.bytes, self.context)?,
            Format::Gzip => restart::next_gzip_member(&input.bytes, self.context)?,
            _ => None,
        };
        self.add_damaged(format, &input.slice(0..end.unwrap_or(usize::MAX)), strict)?;
        Ok(end.unwrap_or(input.bytes.len()))
    }

    fn add_intact(&mut self, format: Format, input: &Salvaged, strict: StrictResult) -> io::Result<()> {
        let is_flaw = |finding: &Finding| {
            finding.severity == Severity::Error
                && (finding.code == &code::OPENPGP_ARMOR_CHECKSUM || TRAILING.contains(&finding.code))
        };
        if strict.report.findings.iter().any(is_flaw) {
            self.record(Decoding::Complete);
        }

        let mut content = strict.content.unwrap_or_default();
        if strict.report.integrity == Integrity::Verified || input.is_proved(0..input.bytes.len()) {
            content.prove_start(to_u64(content.bytes.len()));
        }
        self.add(format, input, content)
    }

    fn add_damaged(&mut self, format: Format, input: &Salvaged, strict: StrictResult) -> io::Result<()> {
        self.record(Decoding::Salvaged);
        let Some((_, salvage)) = FORMATS.iter().find(|(known, _)| *known == format) else {
            return self.add_unfinished(format, input, strict.content);
        };
        // The strict content would take as much space as the salvaged content, so it is decoded again if it is needed.
        let has_strict_content = strict.content.is_some_and(|content| !content.bytes.is_empty());

        let mut content = salvage.salvage(&with_suspect_zeros(input, &strict.report), self.context)?;
        if content.bytes.is_empty() && has_strict_content {
            let strict = StrictResult::of(format, input, self.depth, self.context)?;
            return self.add_unfinished(format, input, strict.content);
        }

        // If the layer around this one is damaged, the bytes before that damage may be proved, and so is their content.
        let proved_input = to_usize(input.proof.proved_start());
        if (1..input.bytes.len()).contains(&proved_input) && format != Format::OpenPgp {
            let start = StrictResult::of(format, &input.slice(0..proved_input), self.depth, self.context)?;
            content.prove_start(start.content.map_or(0, |start| same_bytes(&start.bytes, &content.bytes)));
        }
        self.add(format, input, content)
    }

    /// Adds the content that the strict decoder returned before it stopped.
    fn add_unfinished(&mut self, format: Format, input: &Salvaged, content: Option<Salvaged>) -> io::Result<()> {
        self.add(format, input, content.unwrap_or_default())?;
        self.add_gap();
        Ok(())
    }

    fn add(&mut self, format: Format, input: &Salvaged, content: Salvaged) -> io::Result<()> {
        let may_be_first_message = format == Format::OpenPgp && self.layer.encrypted.is_none();
        // The report of a message that is damaged before its session keys does not say that it is encrypted.
        if may_be_first_message && !content.bytes.is_empty() && !openpgp::is_plaintext(input)? {
            self.layer.encrypted = Some(input.bytes.clone());
        }
        self.parts.push(content);
        Ok(())
    }

    /// Skips zeros and text after a part that ends at `end`. Returns the start of the next part, if there is one.
    fn skip_foreign_bytes(&mut self, end: usize) -> Option<usize> {
        let input = self.input;
        let rest = input.bytes.get(end..).unwrap_or_default();
        let zeros = leading_zeros(rest);
        let after_zeros = rest.get(zeros..).unwrap_or_default();
        let text = match is_foreign_text(after_zeros) {
            true => after_zeros,
            false => text_before_layer(after_zeros),
        };
        let next = end.saturating_add(zeros).saturating_add(text.len());
        let is_last = next >= input.bytes.len();

        if !text.is_empty() {
            self.layer.undone.push(Undone::text_after(self.depth, end.saturating_add(zeros), text));
        }
        // Zeros at the very end are padding. Before another part, they may have replaced one.
        let has_lost_input = input.first_damage(end..next.saturating_add(1)).is_some();
        let before_end = input.bytes.get(..end).unwrap_or_default();
        let has_skipped_zeros = before_end.ends_with(&[0; MAX_TRAILER_ZEROS + 1]);
        if has_lost_input || (zeros > 0 || has_skipped_zeros) && !is_last {
            self.add_gap();
        }
        (!is_last).then_some(next)
    }

    fn add_gap(&mut self) {
        self.record(Decoding::Salvaged);
        if self.parts.is_empty() {
            self.parts.push(Salvaged::default());
        }
        if let Some(last) = self.parts.last_mut() {
            last.proof.add_gap(to_u64(last.bytes.len()));
        }
    }

    fn record(&mut self, decoding: Decoding) {
        self.layer.decoding = self.layer.decoding.max(decoding);
    }

    fn join_parts(&mut self) -> io::Result<Salvaged> {
        if self.parts.len() <= 1 {
            return Ok(self.parts.pop().unwrap_or_default());
        }
        let mut content = Collector::for_copy(self.input);
        for part in self.parts.drain(..) {
            content.copy(&part, 0..usize::MAX)?;
        }
        content.finish()
    }
}

/// The length of the start of `input` for which the result of the strict decoder stands.
fn accepted_bytes(strict: &StrictResult, input: &Salvaged) -> Option<usize> {
    let report = &strict.report;
    let mut end = to_usize(end_of_intact_data(report)?).min(input.bytes.len());
    if report.format == Format::OpenPgp {
        end = openpgp::message_bytes(&input.bytes, end, report)?;
    }
    // Decoders skip zeros after a frame. If the format was guessed, such zeros can also come before the first one.
    if strict.content.is_none() || end == 0 || sniff_start(&input.bytes) != Some(report.format) {
        return None;
    }
    if report.format == Format::OpenPgp && report.integrity == Integrity::Verified {
        return Some(end);
    }

    // Each frame has its own checksum, so whole frames can be missing or zeroed without any checksum failing.
    let is_between_frames = |finding: &Finding| {
        let rest = finding.location.offset.and_then(|offset| input.bytes.get(to_usize(offset)..)).unwrap_or_default();
        finding.code == &code::COMPRESSED_ZEROS && leading_zeros(rest) < rest.len()
    };
    let is_sound = match input.condition(0..end) {
        Condition::Proved | Condition::Unproved => true,
        Condition::Suspect => report.integrity == Integrity::Verified,
        Condition::Damaged => false,
    };
    (is_sound && !report.findings.iter().any(is_between_frames)).then_some(end)
}

/// Marks long runs of zeros in the input of a damaged layer as suspect.
///
/// Such runs also occur in intact data. If truncation is the only damage, a run therefore counts only at the end.
fn with_suspect_zeros(input: &Salvaged, report: &LayerReport) -> Salvaged {
    let mut errors = report.findings.iter().filter(|finding| finding.severity == Severity::Error);
    let is_only_truncated = errors.all(|finding| TRUNCATED.contains(&finding.code));
    let mut marked = input.clone();
    for run in input.zero_runs(SECTOR_BYTES) {
        if !is_only_truncated || run.end == to_u64(input.bytes.len()) {
            marked.proof.mark(run, Condition::Suspect);
        }
    }
    marked
}

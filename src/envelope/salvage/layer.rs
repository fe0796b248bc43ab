//! Decodes one layer of a damaged archive, and accounts for every byte of its input.
//!
//! The input may consist of several *parts*, such as two OpenPGP messages that were appended to one file. Each part is
//! first given to the strict decoder, which stops at the first damage and whose checks cover every byte that it reads.
//! A part that the strict decoder rejects goes to the format's [`Salvage`](super::Salvage), and the layer then counts
//! as [`Decoding::Salvaged`].

use std::io;

use bytes::Bytes;
use veritar_core::code::{self, Code, Severity};
use veritar_core::{Condition, Depth, Finding, Location, to_u64, to_usize};
use veritar_io::{MemorySource, Source, leading_zeros};

use super::effort::DECODER_SETUP_WORK;
use super::undo::{Undone, is_foreign_text, text_before_layer};
use super::{SalvageContext, common_prefix_bytes, openpgp, restart, sniff_start};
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

/// A frame with content ends with at most this many zeros. Any further zeros lie after the frame, and the decoder has
/// skipped them.
const MAX_TRAILER_ZEROS: usize = 8;

/// The maximum number of parts that are decoded separately. Each part takes a pass over the rest of the input, and a
/// key derivation if it is encrypted. The limit is enough for a year of nightly backups that were appended to one file.
const MAX_PARTS: usize = 400;

/// How the layers of an archive were decoded, from the best result to the worst.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Decoding {
    /// No damage was found.
    #[default]
    Intact,
    /// There is damage, but nothing is lost. Every byte was accepted by a strict decoder, is a trailing zero, or is
    /// text that another program wrote.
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
    /// Runs the strict decoder for `format` on `input`.
    pub(super) fn decode(
        format: Format,
        input: &Salvaged,
        depth: Depth,
        context: &mut SalvageContext<'_>,
    ) -> io::Result<Self> {
        let source: Box<dyn Source> = Box::new(MemorySource::new(input.bytes.clone()));
        let (trust, openssl_enc) = (context.trust.clone(), context.openssl_enc);
        let options = crate::LayerOptions { trust, openssl_enc, ..crate::LayerOptions::within(&context.limits) };
        let opened = open_layer(format, Box::new(source), depth, &options, context.secrets)?;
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

    /// The limit that stopped the decoder in the middle of its work. A limit that was reached before any output is
    /// ignored, because a damaged header can cause that, for example by declaring a huge window.
    fn limit(&self) -> Option<&Finding> {
        if self.content_bytes() == 0 {
            return None;
        }
        self.report.findings.iter().find(|finding| finding.code == &code::LIMIT_REACHED)
    }
}

/// Returns the offset in the layer's input where its intact frames end. Only trailing data follows that offset. Returns
/// `None` if a frame is damaged or could not be checked.
#[must_use]
pub fn end_of_intact_data(report: &LayerReport) -> Option<u64> {
    let is_trailing = |finding: &&Finding| TRAILING.contains(&finding.code);
    let has_other_error =
        report.findings.iter().any(|finding| finding.severity == Severity::Error && !is_trailing(&finding));
    let is_intact = match report.integrity {
        // An authenticated message is intact even if it has minor errors, such as a wrong armor checksum.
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
    let mut decoder = PartsDecoder { input, depth, context, layer, parts: Vec::new(), has_opened_part: false };
    let joined = decoder.decode_parts(format).and_then(|()| decoder.join_parts());

    let PartsDecoder { mut layer, has_opened_part, context, .. } = decoder;
    layer.limit = layer.limit.or(context.effort.take_finding(depth));
    match joined.map_err(io::Error::downcast::<TooMuchContent>) {
        Ok(content) if has_opened_part || !content.bytes.is_empty() => layer.content = Some(content),
        // The layer is unreadable, so only its report reaches the caller.
        Ok(_) => layer.report.findings.extend(layer.limit.take()),
        Err(Ok(limit)) => {
            layer.report.findings.push(Finding::new(&code::LIMIT_REACHED, Location::at(depth, 0), limit.to_string()));
        }
        Err(Err(error)) => return Err(error),
    }
    Ok(layer)
}

/// Decodes the parts of one layer in order, and joins their content.
struct PartsDecoder<'a, 'b> {
    input: &'a Salvaged,
    depth: Depth,
    context: &'a mut SalvageContext<'b>,
    layer: DecodedLayer,
    /// The content of each part that has been decoded so far.
    parts: Vec<Salvaged>,
    /// Whether the strict decoder could open any part.
    has_opened_part: bool,
}

impl PartsDecoder<'_, '_> {
    /// Decodes all of the input, whose first part has this `format`.
    fn decode_parts(&mut self, mut format: Format) -> io::Result<()> {
        let mut strict = StrictResult::decode(format, self.input, self.depth, self.context)?;
        self.layer.report = strict.report.clone();
        let mut start = 0_usize;
        for _ in 0..MAX_PARTS {
            let part_bytes = self.decode_part(format, &self.input.slice(start..usize::MAX), strict)?;
            if start == 0
                && let Some(tail) = self.stale_tail(part_bytes)
            {
                self.layer.undone.push(tail);
                return Ok(());
            }
            let Some(next) = self.skip_foreign_bytes(start.saturating_add(part_bytes)) else { return Ok(()) };

            if !self.context.effort.may_attempt(DECODER_SETUP_WORK) {
                break;
            }
            start = next;
            let rest = self.input.slice(start..usize::MAX);
            // Compressed parts may differ in their format. But only another OpenPGP message may follow a message,
            // because unauthenticated data must not be joined to its content.
            let next_format = sniff_start(&rest.bytes).filter(|next| next.is_compression() && format.is_compression());
            format = next_format.unwrap_or(format);
            strict = StrictResult::decode(format, &rest, self.depth, self.context)?;
            if end_of_intact_data(&strict.report).is_none() {
                // This attempt is wasted work: the part will be decoded again, and the strict decoder may have read all
                // later parts.
                let key_search = if format == Format::OpenPgp { openpgp::KEY_SEARCH_WORK } else { 0 };
                self.context.effort.charge(to_u64(strict.content_bytes()).saturating_add(key_search));
            }
            self.downgrade_to(Decoding::Complete);
        }
        self.add_gap();
        Ok(())
    }

    /// Sets aside the input after `end`, if the first part is a complete backup whose checksum matches.
    fn stale_tail(&self, end: usize) -> Option<Undone> {
        let tail = Undone::stale_tail(self.depth, &self.input.bytes, end)?;
        let [content] = &self.parts[..] else { return None };
        let is_proved = self.layer.decoding != Decoding::Salvaged && content.is_proved(0..content.bytes.len());
        (is_proved && (self.context.is_complete_backup)(&content.bytes, &self.context.limits)).then_some(tail)
    }

    /// Decodes the part that `input` starts with, and returns its length.
    fn decode_part(&mut self, format: Format, input: &Salvaged, strict: StrictResult) -> io::Result<usize> {
        self.has_opened_part |= strict.content.is_some();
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

        // The part is damaged. It extends to the start of the next part, or else to the end of the input.
        let end = match format {
            Format::OpenPgp => openpgp::next_message(&input.bytes, self.context)?,
            Format::Gzip => restart::next_gzip_member(&input.bytes, self.context)?,
            _ => None,
        };
        self.add_damaged(format, &input.slice(0..end.unwrap_or(usize::MAX)), strict)?;
        Ok(end.unwrap_or(input.bytes.len()))
    }

    /// Adds the content of a part that the strict decoder accepted.
    fn add_intact(&mut self, format: Format, input: &Salvaged, strict: StrictResult) -> io::Result<()> {
        let is_flaw = |finding: &Finding| {
            finding.severity == Severity::Error
                && (finding.code == &code::OPENPGP_ARMOR_CHECKSUM || TRAILING.contains(&finding.code))
        };
        if strict.report.findings.iter().any(is_flaw) {
            self.downgrade_to(Decoding::Complete);
        }

        let mut content = strict.content.unwrap_or_default();
        if strict.report.integrity == Integrity::Verified || input.is_proved(0..input.bytes.len()) {
            content.prove_start(to_u64(content.bytes.len()));
        }
        self.add(format, input, content)
    }

    /// Salvages a part that the strict decoder rejected, and adds its content.
    fn add_damaged(&mut self, format: Format, input: &Salvaged, strict: StrictResult) -> io::Result<()> {
        self.downgrade_to(Decoding::Salvaged);
        let Some(salvage) = format.salvager() else {
            return self.add_unfinished(format, input, strict.content);
        };
        // The output of the strict decoder is dropped here to save temporary space. It is decoded again if salvaging
        // finds nothing.
        let has_strict_content = strict.content.is_some_and(|content| !content.bytes.is_empty());

        let mut content = salvage.salvage(&with_suspect_zeros(input, &strict.report), self.context)?;
        if content.bytes.is_empty() && has_strict_content {
            let strict = StrictResult::decode(format, input, self.depth, self.context)?;
            return self.add_unfinished(format, input, strict.content);
        }

        // Even a damaged outer layer may have proved the start of this input. The content that is decoded from that
        // start is then also proved.
        let proved_input = to_usize(input.proof.proved_start());
        if (1..input.bytes.len()).contains(&proved_input) && format != Format::OpenPgp {
            let start = StrictResult::decode(format, &input.slice(0..proved_input), self.depth, self.context)?;
            content.prove_start(start.content.map_or(0, |start| common_prefix_bytes(&start.bytes, &content.bytes)));
        }
        self.add(format, input, content)
    }

    /// Adds the content that the strict decoder returned before it stopped.
    fn add_unfinished(&mut self, format: Format, input: &Salvaged, content: Option<Salvaged>) -> io::Result<()> {
        let mut content = content.unwrap_or_default();
        // age authenticates each chunk before it releases the content.
        if format == Format::Age {
            content.prove_start(to_u64(content.bytes.len()));
        }
        self.add(format, input, content)?;
        self.add_gap();
        Ok(())
    }

    /// Adds the `content` of a part. Also remembers the part's `input` if it is the first message that was decrypted.
    fn add(&mut self, format: Format, input: &Salvaged, content: Salvaged) -> io::Result<()> {
        let may_be_first_message = format == Format::OpenPgp && self.layer.encrypted.is_none();
        // The input is examined instead of the report, because damage before the session keys keeps the report from
        // saying that the message is encrypted.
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
        let text = if is_foreign_text(after_zeros) { after_zeros } else { text_before_layer(after_zeros) };
        let next = end.saturating_add(zeros).saturating_add(text.len());
        let is_last = next >= input.bytes.len();

        if !text.is_empty() {
            self.layer.undone.push(Undone::text_after(self.depth, end.saturating_add(zeros), text));
        }
        // Zeros at the end of the input are padding. Zeros between two parts may have overwritten a third part.
        let has_lost_input = input.first_damage(end..next.saturating_add(1)).is_some();
        let before_end = input.bytes.get(..end).unwrap_or_default();
        let has_skipped_zeros = before_end.ends_with(&[0; MAX_TRAILER_ZEROS + 1]);
        let has_zeros_between_parts = (zeros > 0 || has_skipped_zeros) && !is_last;
        if has_lost_input || has_zeros_between_parts {
            self.add_gap();
        }
        if is_last { None } else { Some(next) }
    }

    /// Records that bytes are missing after the content so far.
    fn add_gap(&mut self) {
        self.downgrade_to(Decoding::Salvaged);
        if self.parts.is_empty() {
            self.parts.push(Salvaged::default());
        }
        if let Some(last) = self.parts.last_mut() {
            last.proof.add_gap(to_u64(last.bytes.len()));
        }
    }

    /// Lowers the result of the layer to `decoding`, unless it is already worse.
    fn downgrade_to(&mut self, decoding: Decoding) {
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

/// Returns the length of the part at the start of `input` if the result of the strict decoder can be accepted for it,
/// or `None` if the part must be salvaged.
fn accepted_bytes(strict: &StrictResult, input: &Salvaged) -> Option<usize> {
    let report = &strict.report;
    let mut end = to_usize(end_of_intact_data(report)?).min(input.bytes.len());
    if report.format == Format::OpenPgp {
        end = openpgp::message_bytes(&input.bytes, end, report)?;
    }
    // The part must really begin with this format. If the format was only guessed, the decoder may have skipped zeros
    // before the first frame, which hide lost data.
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
/// Such runs also occur in intact data. If truncation is the only damage, only a run at the end of the input is
/// therefore marked.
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

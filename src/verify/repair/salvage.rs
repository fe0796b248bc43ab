//! Writes a new archive from the members that can still be read. This is the last method that a repair tries.

use std::io::{self, BufWriter};

use bytes::Bytes;
use veritar_core::{Condition, Depth, code};
use veritar_envelope::{Format, LayerReport, SalvagedArchive, message_key, sniff, undo_line_feeds};
use veritar_io::MemorySource;

use super::assessment::{SalvageAssessment, assess_members};
use super::check::ArchiveCheck;
use super::layers::{self, NewLayer};
use super::{
    Certainty, NewArchive, NewFile, Recovered, RepairChange, RepairError, RepairJob, Repaired, write_salvaged_tar,
};
use crate::archive::Archive;
use crate::options::ReadOptions;
use crate::read::salvaging::{errors_in_file, salvage_context};
use crate::reader::ArchiveReader;

/// The number of bytes at the start of a file that are enough to detect its format.
const HEAD_BYTES: usize = 4096;

/// The number of bytes that are sampled to decide whether content is text.
const TEXT_SAMPLE_BYTES: usize = 1 << 20;

const WRITE_BUFFER_BYTES: usize = 1 << 20;

impl<F: NewFile> RepairJob<'_, F> {
    /// Salvages the archive, unless it turns out to be intact or to have no readable content.
    pub(super) fn salvage(&mut self, check: &ArchiveCheck) -> Result<Repaired<F>, RepairError> {
        if check.is_zip() && check.is_readable() && !self.has_changed {
            self.add_content_errors()?;
            return Ok(Repaired::Intact { is_checked: true });
        }
        // A new archive would only lack the members that veritar cannot decode. An extraction still wants the others.
        let is_only_unchecked = self.damage.iter().all(|finding| *finding.code == code::ZIP_UNSUPPORTED);
        if check.is_zip() && is_only_unchecked && !self.has_changed && self.request.keeps_layers {
            return Ok(Repaired::Intact { is_checked: true });
        }

        let is_every_byte_valid = check.is_readable() && check.unexplained_bytes().next().is_none();
        let seems_intact = check.is_verified() && is_every_byte_valid;
        // An archive that seems intact usually needs no salvaging. The exception is a listing from the user, because
        // only salvaging compares the members with that listing.
        if seems_intact && self.request.expected.is_empty() {
            // The line endings of a dump may have been converted before it was compressed, which no layer can detect.
            let has_content_errors = self.add_content_errors()?;
            let may_be_converted_dump = has_content_errors && check.is_single_file();
            if !may_be_converted_dump {
                return Ok(Repaired::Intact { is_checked: true });
            }
        }

        (self.request.progress)("reading past the damage");
        let options = ReadOptions { salvage: true, ..self.request.options.clone() };
        let reader = ArchiveReader::open(self.archive(&options), &options, self.secrets)?;
        let has_known_content = reader.is_open();
        let Some(mut archive) = reader.salvaged().cloned() else { return Ok(unopened_result(&reader.close()?.layers)) };
        let mut assessment = assess_members(&archive, &self.request.expected, &options)?;
        if let Some(limit) = assessment.limit {
            return Ok(Repaired::Limited(limit));
        }
        if assessment.format == Some(Format::File) {
            self.undo_conversion_of_dump(&mut archive, &mut assessment)?;
        }

        // The assessment sees only the decoded content, so three signs of damage are added from `check`. The file may
        // have changed while no layer checksum confirms its content. It may have trailing data that a rule forbids. Or
        // reading it may have caused errors.
        let has_unexplained_change = self.has_changed && !check.is_verified();
        let has_forbidden_tail = check.has_trailing_data() && !self.damage.is_empty();
        assessment.is_damaged |= has_unexplained_change || has_forbidden_tail || !check.is_readable();
        if !assessment.is_damaged && has_known_content {
            self.add_content_errors()?;
            if let Some(warning) = check.unexplained_bytes().next() {
                self.notes.push(warning.message.clone());
            }
            return Ok(Repaired::Intact {
                is_checked: check.is_verified() || self.is_unchanged || assessment.certainty == Certainty::Proved,
            });
        }
        let is_worth_keeping = assessment.has_members() || self.is_plausible_content(&archive);
        if !is_worth_keeping || (assessment.format == Some(Format::Zip) && !self.explain_zip(&assessment)) {
            return Ok(Repaired::Nothing);
        }

        if self.has_changed {
            // A recorded digest or the PAR2 files show that the old file has changed. The new archive is built from
            // that file, so it is at best probably complete.
            assessment.certainty = assessment.certainty.max(Certainty::Probable);
        }
        if check.unfinished().is_some() {
            assessment.certainty = Certainty::Partial;
        }
        if self.damage.is_empty() {
            self.damage.extend(check.unexplained_bytes().cloned());
        }
        self.write_new_archive(archive, assessment, &options)
    }

    /// Explains what a tar of the members of a zip file lacks. Returns false if none could be decoded at all.
    fn explain_zip(&mut self, assessment: &SalvageAssessment) -> bool {
        let has_damage = |code| self.damage.iter().any(|finding| finding.code == code);
        if has_damage(&code::ZIP_UNSUPPORTED) {
            self.notes.push(
                "members that need a passphrase or use another method are left out; give that, or use 7-Zip".to_owned(),
            );
            if !assessment.members.iter().any(|member| member.facts.kind.is_file() && member.facts.is_complete) {
                return false;
            }
        }
        if assessment.has_gap_at_end || has_damage(&code::ZIP_DIRECTORY) {
            let note = "a member whose entry in the zip directory is lost gets a private mode, and such a symbolic link \
                becomes a file";
            self.notes.push(note.to_owned());
        }
        true
    }

    /// Adds the errors that only the checks of dumps and databases find. Returns whether there are any.
    pub(super) fn add_content_errors(&mut self) -> Result<bool, RepairError> {
        let options = self.request.options;
        let errors = errors_in_file(self.archive(options), options, self.secrets)?.findings;
        let has_errors = !errors.is_empty();
        self.damage.retain(|finding| !errors.contains(finding));
        self.damage.extend(errors);
        Ok(has_errors)
    }

    /// Whether a full verification of `file` finds errors.
    pub(super) fn has_content_errors(&mut self, file: Bytes) -> Result<bool, RepairError> {
        let file = Archive::from_source("", Box::new(MemorySource::new(file)));
        Ok(!errors_in_file(file, self.request.options, self.secrets)?.findings.is_empty())
    }

    /// Undoes the conversion of line feeds in a dump or database, if its checks fail before and pass afterwards.
    fn undo_conversion_of_dump(
        &mut self,
        archive: &mut SalvagedArchive,
        assessment: &mut SalvageAssessment,
    ) -> Result<(), RepairError> {
        let depth = archive.layers.iter().fold(Depth::default(), |depth, _| depth.inner());
        let Some((restored, conversion)) = undo_line_feeds(&archive.content, depth)? else { return Ok(()) };
        let is_repaired = self.has_content_errors(archive.content.bytes.clone())?
            && !self.has_content_errors(restored.bytes.clone())?;
        if !is_repaired {
            return Ok(());
        }

        archive.content = restored;
        archive.undone.push(conversion);
        assessment.is_damaged = true;
        // The result is never proved. The dump may have had both kinds of line ends before the conversion. They cannot
        // be told apart now, and the checks of the dump may not notice a wrong one.
        assessment.certainty = if assessment.has_gap_at_end { Certainty::Partial } else { Certainty::Probable };
        for file in &mut assessment.members {
            file.condition = file.condition.max(Condition::Unproved);
        }
        Ok(())
    }

    /// Whether content without members is worth keeping. Random data can decode to something if the format of its layer
    /// had to be guessed, so in that case the result must be text.
    fn is_plausible_content(&self, archive: &SalvagedArchive) -> bool {
        let has_known_format = sniff(self.file.get(..HEAD_BYTES).unwrap_or(&self.file)).is_some();
        let content = &*archive.content.bytes;
        let is_known = has_known_format || !archive.undone.is_empty() || is_text(content);
        archive.is_damaged() && !content.is_empty() && is_known
    }

    fn write_new_archive(
        &mut self,
        archive: SalvagedArchive,
        assessment: SalvageAssessment,
        options: &ReadOptions,
    ) -> Result<Repaired<F>, RepairError> {
        // A new archive without this encryption would expose the content.
        let is_only_read = |format: Format| format.can_encrypt() && format != Format::OpenPgp;
        let loses_encryption =
            !archive.zip_passwords.is_empty() || archive.layers.iter().any(|layer| is_only_read(layer.format));
        if self.request.keeps_layers && loses_encryption {
            return Ok(Repaired::CannotEncrypt);
        }
        if self.request.keeps_layers && assessment.format == Some(Format::Zip) {
            self.notes.push("the new archive is a tar, and not a zip file".to_owned());
        }
        let layers = if self.request.keeps_layers { self.new_layers(&archive)? } else { Vec::new() };
        (self.request.progress)("writing the new archive");
        let mut file = BufWriter::with_capacity(WRITE_BUFFER_BYTES, (self.create)()?);
        let mut members = Vec::new();
        layers::write(&layers, &mut file, &mut |out| {
            members = write_salvaged_tar(&archive, &assessment, options, out)?;
            Ok(())
        })?;
        if members.iter().all(|member| *member == Recovered::Gap) {
            return Ok(Repaired::Nothing);
        }

        let innermost = archive.layers.last().map(|layer| layer.format);
        let compression = innermost.filter(|format| !format.can_encrypt());
        if let (Some(Recovered::Gap), Some(format)) = (members.first(), compression) {
            self.notes.push(format!(
                "the start of the archive is lost, and these members were found in {format} data; if the archive had \
                 a different format, they belong to an archive that was stored inside it"
            ));
        }
        // Writing can add gaps that the assessment does not know of, for members that a tar cannot represent.
        let certainty = if members.contains(&Recovered::Gap) { Certainty::Partial } else { assessment.certainty };
        let is_encrypted = layers.iter().any(|layer| matches!(layer, NewLayer::Encrypted { .. }));
        let is_single_file = !assessment.has_members();
        let new =
            NewArchive { members, missing: assessment.missing, undone: archive.undone, is_encrypted, is_single_file };
        let file = file.into_inner().map_err(io::IntoInnerError::into_error)?;
        Ok(Repaired::Written { file, change: RepairChange::Members(new), certainty })
    }

    /// Chooses the layers of the new archive to match those of the damaged one.
    fn new_layers(&mut self, archive: &SalvagedArchive) -> io::Result<Vec<NewLayer>> {
        let mut context = salvage_context(&self.file, self.request.options, self.secrets);
        let mut layers = Vec::new();
        for (depth, layer) in archive.layers.iter().enumerate() {
            let Some(old) = layer.encrypted.clone() else {
                layers.push(NewLayer::Compressed(layer.format));
                continue;
            };
            let key = message_key(&old, &mut context)?;
            let key =
                key.ok_or_else(|| io::Error::other("the archive's key cannot be used to encrypt the new archive"))?;
            // gpg compresses inside the message. The old message is assumed to have been compressed if its size is less
            // than 7/8 of the size of its content.
            let is_innermost = archive.layers[depth..].iter().all(|layer| layer.format == Format::OpenPgp);
            let compress = is_innermost && old.len() < archive.content.bytes.len() / 8 * 7;
            layers.push(NewLayer::Encrypted { key: Box::new(key), old, compress });
        }
        Ok(layers)
    }
}

/// Returns the result for an archive whose `layers` could not be opened.
fn unopened_result<F>(layers: &[LayerReport]) -> Repaired<F> {
    let mut findings = layers.iter().flat_map(|layer| &layer.findings);
    let limit = findings.find(|finding| finding.code == &code::LIMIT_REACHED);
    limit.map_or(Repaired::Nothing, |limit| Repaired::Limited(limit.clone()))
}

/// Whether `content` starts with text, which means that under 1 % of its bytes are control characters. Zeros are
/// ignored, because they replace lost bytes.
fn is_text(content: &[u8]) -> bool {
    let sample = || content.iter().filter(|byte| **byte != 0).take(TEXT_SAMPLE_BYTES);
    let control_bytes = sample().filter(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace()).count();
    control_bytes * 100 < sample().count()
}

//! Restores the original file byte for byte, without PAR2 files.
//!
//! There are three methods: restoring the start of an encrypted archive from its receipt, undoing a conversion such as
//! that of line endings, and flipping a single bit back.
//!
//! An OpenPGP message begins with its *session-key packets*, without which nothing can be decrypted.

use std::io::{Cursor, Read, Write as _};

use bytes::Bytes;
use veritar_core::code::{self, Code, OnError};
use veritar_core::{Area, Depth, Finding, Limits, Location, to_u64, to_usize};
use veritar_envelope::{
    Alteration, Integrity, Proof, Salvaged, Undone, end_of_intact_data, is_foreign_text, message_key, undo_line_feeds,
};
use veritar_io::{Scratch, leading_zeros, zeros};

use super::check::{ArchiveCheck, DigestMatch};
use super::flipped_bit::{self, BitEvidence, FlippedBit};
use super::{Attempt, Certainty, NewFile, RepairChange, RepairJob, UndoEvidence};
use crate::archive::Archive;
use crate::read::salvaging::salvage_context;
use crate::records;

/// Bytes that are lost from the start of an encrypted archive are replaced with zeros, so that the remaining cipher
/// blocks stay aligned. To bound the size of the file, the number of zeros is taken modulo this value. The alignment is
/// preserved, because this value is a multiple of the size of a cipher block.
const MAX_LOST_START: u64 = 1 << 30;

/// A file that lost its first bytes may begin with the end of the copy in its receipt. Such an overlap is only trusted
/// if it is longer than this.
const MIN_RECOGNISED_BYTES: usize = 8;

const GZIP_MAGIC: [u8; 2] = [0x1F, 0x8B];

/// The offset of each of these findings is the position at which the real data of a file ends.
const AFTER_DATA: [&Code; 8] = [
    &code::GZIP_TRAILING,
    &code::GZIP_PADDING,
    &code::COMPRESSED_TRAILING,
    &code::COMPRESSED_PADDING,
    &code::COMPRESSED_ZEROS,
    &code::OPENPGP_TRAILING,
    &code::TAR_TRAILING,
    &code::CPIO_TRAILING,
];

impl<F: NewFile> RepairJob<'_, F> {
    fn digest_match(&self, content: impl Read) -> DigestMatch {
        DigestMatch::of(content, &self.request.records)
    }

    /// Restores the session-key packets of an encrypted archive from the copy in its receipt, the *recorded start*.
    ///
    /// If that gives the recorded digest, the repair is done. Otherwise, this may replace `self.file` with the partly
    /// restored file, so that the later methods can decrypt it.
    pub(super) fn restore_start(&mut self, check: &ArchiveCheck) -> Attempt<F> {
        let Some(start) = records::recorded_start(self.request.archive) else { return Ok(None) };
        if self.file.starts_with(&start) || check.is_readable() {
            return Ok(None);
        }

        let lost = self.bytes_lost_at_start(&start);
        // The recorded start replaces as much of the old start as the file still has.
        let replaced = to_usize(to_u64(start.len()).saturating_sub(lost)).min(self.file.len());
        let rest = self.file.slice(replaced..);
        if self.digest_match(start.chain(&*rest)) == DigestMatch::Same {
            return self.write(start.chain(&*rest), RepairChange::Start(start.len()), Certainty::Proved);
        }

        // The start may only seem to be lost, because text was prepended or the file was converted. To find out, such
        // changes are undone here as a trial. The method `undo` makes the real repair later.
        let mut context = salvage_context(&self.file, self.request.options, self.secrets);
        let undone = context.undo(as_salvaged(&self.file, &context.limits), Depth::default(), &mut Vec::new())?;
        // The file still has its own start if it can be decrypted now, or if it now begins with the recorded start.
        let is_start_usable = message_key(&undone.bytes, &mut context)?.is_some() || undone.bytes.starts_with(&start);
        if !is_start_usable {
            let missing = lost.saturating_sub(to_u64(start.len()));
            let mut restored = Scratch::default();
            restored.write_all(&start)?;
            for chunk in zeros(missing % MAX_LOST_START) {
                restored.write_all(&chunk)?;
            }
            restored.write_all(&rest)?;
            self.file = restored.into_bytes()?;
            let note = "the start of the archive, which holds its key, is damaged, so the copy in the receipt was used";
            self.notes.push(note.to_owned());
        }
        Ok(None)
    }

    /// Estimates how many bytes were removed from the beginning of the file, which should begin with `start`.
    fn bytes_lost_at_start(&self, start: &[u8]) -> u64 {
        // The file may begin in the middle of the recorded start.
        let mut possible = 1..start.len().saturating_sub(MIN_RECOGNISED_BYTES);
        if let Some(lost) = possible.find(|lost| self.file.starts_with(&start[*lost..])) {
            return to_u64(lost);
        }

        // If at least half of the recorded bytes are in place or zeroed, the start was overwritten and nothing moved.
        let in_place = start.iter().zip(&self.file).filter(|(recorded, actual)| recorded == actual || **actual == 0);
        if in_place.count() * 2 >= start.len() {
            return 0;
        }

        // Otherwise, all bytes by which the file is shorter than its recorded size are assumed to be lost from its
        // start.
        let recorded_bytes = records::sidecar_receipt(self.request.archive).map_or(0, |receipt| receipt.bytes);
        recorded_bytes.saturating_sub(to_u64(self.file.len()))
    }

    /// Removes text around the file and undoes conversions. This only succeeds if nothing else is damaged.
    pub(super) fn undo(&mut self, old: &ArchiveCheck) -> Attempt<F> {
        let mut undone = Vec::new();
        let mut context = salvage_context(&self.file, self.request.options, self.secrets);
        let mut file = context.undo(as_salvaged(&self.file, &context.limits), Depth::default(), &mut undone)?.bytes;

        // `new` is the check of the changed file. It remains `None` if there is nothing to undo.
        let mut new = None;
        if !undone.is_empty() {
            new = Some(self.check(file.clone())?);
        }
        if let Some((end, tail)) = foreign_tail(new.as_ref().unwrap_or(old), &file) {
            file.truncate(end);
            undone.push(tail);
            new = Some(self.check(file.clone())?);
        }

        let digest = self.digest_match(&*file);
        let evidence = match (digest, new) {
            (DigestMatch::Same, Some(_)) => UndoEvidence::Digest,
            (DigestMatch::Different, _) => return self.undo_line_feeds_by_digest(file, undone),
            // Without a digest, the changed file must check as clean. If the user gave a listing of the members, the
            // file is left to salvaging, which is the only method that uses the listing.
            (DigestMatch::NotRecorded, Some(new)) if is_clean(&new) && self.request.expected.is_empty() => {
                // A dump has no headers, so only the check of its content shows whether more is wrong.
                if new.is_single_file() && self.has_content_errors(file.clone())? {
                    return Ok(None);
                }
                if is_covered_by_checksums(&new) { UndoEvidence::Checksums } else { UndoEvidence::Structure }
            }
            (DigestMatch::NotRecorded, Some(new)) => {
                // The change may have revealed a layer that needs a secret. The user can try again with it.
                let is_new_obstacle = |finding: &Finding| {
                    finding.code.on_error == OnError::Inconclusive
                        && Area::of(finding.code).is_about_encryption()
                        && old.damage.iter().all(|known| known.code != finding.code)
                };
                self.damage.extend(new.damage.into_iter().filter(is_new_obstacle));
                return Ok(None);
            }
            _ => return Ok(None),
        };
        let certainty = match evidence {
            UndoEvidence::Digest => Certainty::Proved,
            UndoEvidence::Checksums if undone.iter().all(|undone| undone.is_certain) => Certainty::Proved,
            UndoEvidence::Checksums | UndoEvidence::Structure => Certainty::Probable,
        };
        self.write(&*file, RepairChange::Undone(undone, evidence), certainty)
    }

    /// Undoes a conversion of line endings if the result has the recorded digest. A dump has no headers that could
    /// reveal such a conversion, so the digest is the only evidence.
    fn undo_line_feeds_by_digest(&mut self, file: Bytes, mut undone: Vec<Undone>) -> Attempt<F> {
        let Some((restored, conversion)) = undo_line_feeds(&file.into(), Depth::default())? else { return Ok(None) };
        if self.digest_match(&*restored.bytes) != DigestMatch::Same {
            return Ok(None);
        }
        undone.push(conversion);
        self.write(&*restored.bytes, RepairChange::Undone(undone, UndoEvidence::Digest), Certainty::Proved)
    }

    /// Looks for a single flipped bit that explains why gzip fails.
    pub(super) fn flip_bit(&mut self, check: &ArchiveCheck) -> Attempt<F> {
        if check.is_readable() {
            return Ok(None);
        }
        if self.file.starts_with(&GZIP_MAGIC) {
            (self.request.progress)("searching for a flipped bit");
        }

        let has_digest = |bit: usize| self.digest_match(with_flipped_bit(&self.file, bit)) == DigestMatch::Same;
        let is_recorded = self.request.records.iter().any(|record| record.has_digest());
        let (bit, evidence) = match flipped_bit::find(&self.file, is_recorded.then_some(&has_digest))? {
            FlippedBit::Found(bit, evidence) => (bit, evidence),
            FlippedBit::NotFound => return Ok(None),
            FlippedBit::Undecided => {
                let note = "the damage may be a single flipped bit, but in a file of this size it can only be \
                    located with a digest; if the SHA-256 of the archive was recorded anywhere, give it with \
                    --digest sha256:HEX";
                self.notes.push(note.to_owned());
                return Ok(None);
            }
        };

        let mut certainty = Certainty::Proved;
        if evidence != BitEvidence::Digest {
            // The search has repaired only one gzip member, and a later one may be damaged as well. The entire file is
            // therefore checked with the bit flipped back.
            let flipped = Archive::from_reader("", with_flipped_bit(&self.file, bit));
            let new = ArchiveCheck::of(flipped, self.request.options, self.secrets)?;
            let gzip = new.outcome.layers.first();
            if gzip.is_none_or(|gzip| end_of_intact_data(gzip) != Some(gzip.input_bytes)) {
                return Ok(None);
            }
            certainty = Certainty::Probable;
        }
        self.write(with_flipped_bit(&self.file, bit), RepairChange::Bit(bit, evidence), certainty)
    }
}

/// Wraps a file for the salvaging functions, with no evidence yet about any of its bytes.
fn as_salvaged(file: &Bytes, limits: &Limits) -> Salvaged {
    Salvaged::from_file(file.clone(), Proof::default(), limits)
}

/// Returns a reader of `file` in which one bit is flipped.
fn with_flipped_bit(file: &Bytes, bit: usize) -> impl Read + Send + use<> {
    let offset = bit / 8;
    let flipped = file[offset] ^ (1 << (bit % 8));
    Cursor::new(file.slice(..offset)).chain(Cursor::new([flipped])).chain(Cursor::new(file.slice(offset + 1..)))
}

/// Finds text or zeros that were appended to `file`. Returns the offset at which they begin, and their description.
fn foreign_tail(check: &ArchiveCheck, file: &[u8]) -> Option<(usize, Undone)> {
    let depth = Depth::default();
    let findings = check.outcome.all_findings();
    let mut after_data =
        findings.filter(|finding| AFTER_DATA.contains(&finding.code) && finding.location.depth == depth);
    after_data.find_map(|finding| {
        let end = to_usize(finding.location.offset?);
        let tail = file.get(end..).filter(|tail| !tail.is_empty())?;
        if leading_zeros(tail) == tail.len() {
            let location = Location::at(depth, to_u64(end));
            return Some((end, Undone { alteration: Alteration::ZerosAfter(tail.len()), location, is_certain: true }));
        }
        if is_foreign_text(tail) {
            return Some((end, Undone::text_after(depth, end, tail)));
        }
        if check.is_verified() { Some((end, Undone::stale_tail(depth, file, end)?)) } else { None }
    })
}

/// Whether a file has no damage and no unexplained bytes, and was not written by an earlier salvage.
fn is_clean(check: &ArchiveCheck) -> bool {
    let was_salvaged = check.outcome.all_findings().any(|finding| finding.code == &code::SALVAGE_UNPROVED);
    check.damage.is_empty() && check.unexplained_bytes().next().is_none() && !was_salvaged
}

/// Whether a layer around the entire archive has a matching checksum.
///
/// Layers inside the archive do not count. They occur in an initramfs (a Linux boot image), where only some of the
/// members may be compressed.
fn is_covered_by_checksums(check: &ArchiveCheck) -> bool {
    let mut layers_around_archive = check.outcome.layers.iter().filter(|layer| layer.depth < check.outcome.depth);
    check.is_zip() || layers_around_archive.any(|layer| layer.integrity == Integrity::Verified)
}

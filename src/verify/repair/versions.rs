//! Decides whether a file that PAR2 restored is really the original of the damaged archive.
//!
//! If a backup overwrites an archive but leaves its old PAR2 files, those files restore the previous backup instead.
//!
//! Damage destroys members, but does not create valid ones. So if the damaged archive has something valid that the
//! restored file lacks, the archive is newer than the PAR2 files.
//!
//! The reasons in `Version` are appended to a sentence about the PAR2 files, so "they" in a reason means those files.

use std::collections::HashMap;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use veritar_core::{Condition, SecretProvider, escaped_short, to_u64, to_usize};
use veritar_envelope::{Format, SalvagedArchive, message_starts, sniff};
use veritar_io::MemorySource;

use super::assessment::{AssessedMember, SalvageAssessment, assess_members};
use super::expected::ExpectedMembers;
use crate::archive::Archive;
use crate::options::ReadOptions;
use crate::parity::MIN_BACKUP_INTERVAL;
use crate::reader::ArchiveReader;

/// The number of bytes at the start of a file that are enough to detect its format.
const HEAD_BYTES: usize = 4096;

/// A compressed file stores the checksum of its content within this many bytes of its end.
const TRAILER_BYTES: usize = 256;

/// Every encrypted message has random data within this many bytes of its start, even in ASCII armor.
const MESSAGE_START_BYTES: usize = 128;

/// The damaged archive can have headers that no member of the restored file has. Searching all restored bytes for such
/// a header is slow. The search is therefore limited to this many headers from each end of the archive.
const MAX_SEARCHED_HEADERS: usize = 8;

/// A file can consist of several OpenPGP messages. At most this many are compared.
const MAX_MESSAGES: usize = 1000;

/// The coarsest resolution of modification times in common file systems.
const TIME_RESOLUTION: Duration = Duration::from_secs(2);

/// Up to this many different bytes in a trailer are treated as damage. A different checksum changes more bytes.
const MAX_DAMAGED_TRAILER_BYTES: usize = 2;

/// Says whether the restored file and the damaged archive are the same backup. The strings give the reason.
pub(super) enum Version {
    Same,
    Unknown(String),
    Other(String),
}

/// The inputs for comparing a damaged archive with the file that its PAR2 files restored.
pub(super) struct VersionCheck<'a> {
    pub(super) damaged: &'a Bytes,
    pub(super) restored: &'a Bytes,
    /// Whether the damaged archive has any block of the restored file.
    pub(super) has_intact_block: bool,
    /// The time from writing the PAR2 files to the last modification of the archive.
    pub(super) modified_after: Duration,
    /// The name of another backup for which the PAR2 files may have been written.
    pub(super) other_backup: Option<&'a [u8]>,
    pub(super) options: &'a ReadOptions,
}

impl VersionCheck<'_> {
    /// Decides whether both files are the same backup. `secrets` are needed to read encrypted content.
    pub(super) fn compare(&self, secrets: &mut dyn SecretProvider) -> Version {
        let format = sniff(self.restored.get(..HEAD_BYTES).unwrap_or(self.restored));
        if format == Some(Format::OpenPgp) && message_starts(self.restored).next().is_some() {
            return self.compare_messages();
        }
        let has_same_trailer = format.is_some() && trailer(self.damaged) == trailer(self.restored);
        if has_same_trailer && self.damaged.len() == self.restored.len() {
            return Version::Same;
        }

        let is_truncated_or_zeroed = self.restored.starts_with(without_final_zeros(self.damaged));
        let by_content =
            if is_truncated_or_zeroed { Version::Same } else { self.compare_contents(has_same_trailer, secrets) };

        if has_same_trailer || !matches!(by_content, Version::Same) {
            return by_content;
        }

        // Although the content agrees, another backup may have differed in the part that is lost.
        match self.other_backup {
            Some(name) => Version::Unknown(format!("they were written for {}", escaped_short(name))),
            None if self.modified_after > MIN_BACKUP_INTERVAL => modified_later(),
            None => Version::Same,
        }
    }

    fn compare_contents(&self, has_same_trailer: bool, secrets: &mut dyn SecretProvider) -> Version {
        let Some(restored) = DecodedFile::of(self.restored, self.options, secrets) else {
            return Version::Unknown("their content could not be compared with that of the archive".to_owned());
        };
        if !restored.assessment.has_members() {
            return self.compare_single_files(has_same_trailer);
        }
        let Some(damaged) = DecodedFile::of(self.damaged, self.options, secrets) else { return self.by_shared_bytes() };

        let by_members = self.compare_members(&damaged, &restored);
        let has_trailer = !damaged.archive.layers.is_empty() && !damaged.assessment.has_gap_at_end;
        let has_other_trailer = || has_trailer && self.has_other_checksum();
        if matches!(by_members, Version::Same) && has_other_trailer() {
            return Version::Unknown(
                "the archive ends with a different checksum than the file that they describe".into(),
            );
        }
        by_members
    }

    /// Compares files that have no members, such as dumps. Only their bytes and modification times are evidence.
    fn compare_single_files(&self, has_same_trailer: bool) -> Version {
        let appended = self.damaged.strip_prefix(&**self.restored);
        if appended.is_some_and(|rest| sniff(rest.get(..HEAD_BYTES).unwrap_or(rest)).is_some()) {
            Version::Other("further compressed or encrypted data was appended to the archive".to_owned())
        } else if has_same_trailer {
            Version::Same
        } else if self.damaged.len() != self.restored.len() {
            Version::Unknown(
                "the archive has a different size, and has no headers that show whether it was rewritten".into(),
            )
        } else if self.modified_after > TIME_RESOLUTION {
            modified_later()
        } else {
            self.by_shared_bytes()
        }
    }

    /// Whether a compressed archive differs from the restored file both in its trailer and long before it. Different
    /// content changes both, whereas damage usually affects only one position.
    fn has_other_checksum(&self) -> bool {
        let (damaged, restored) = (trailer(self.damaged), trailer(self.restored));
        let pairs = damaged.iter().rev().zip(restored.iter().rev());
        let different = pairs.filter(|(damaged, restored)| damaged != restored && **damaged != 0).count();
        if different <= MAX_DAMAGED_TRAILER_BYTES {
            return false;
        }
        // If everything up to shortly before the trailer is equal, only the end of the file is damaged.
        let before_trailer = &self.restored[..self.restored.len().saturating_sub(16 * TRAILER_BYTES)];
        if self.damaged.starts_with(before_trailer) {
            return false;
        }
        // If the right trailer occurs anywhere in the file, other data was merely appended after it.
        memchr::memmem::rfind(self.damaged, restored).is_none()
    }

    /// Compares encrypted files. Every encryption produces different bytes, so two messages that start with the same
    /// bytes have the same content.
    fn compare_messages(&self) -> Version {
        let known: Vec<usize> = message_starts(self.restored).take(MAX_MESSAGES).collect();
        let is_new = |start: &usize| {
            let message = &self.damaged[*start..];
            !known.iter().any(|known| is_mostly_same(message, &self.restored[*known..], MESSAGE_START_BYTES))
        };
        let mut new_starts = message_starts(self.damaged).take(MAX_MESSAGES).filter(is_new);
        // Two encryptions never have a PAR2 block in common. If both files do share a block, they have the same
        // message, and a difference at the very start is just damage.
        let first_message_bytes = if self.has_intact_block { MESSAGE_START_BYTES } else { 0 };
        match new_starts.find(|start| *start >= first_message_bytes) {
            Some(start) => Version::Other(format!("the archive has a different encrypted message at byte {start}")),
            None => self.by_shared_bytes(),
        }
    }

    /// Looks for a valid member of the damaged archive that the restored one lacks or has with different content.
    fn compare_members(&self, damaged: &DecodedFile, restored: &DecodedFile) -> Version {
        let known: HashMap<&[u8], &AssessedMember> =
            restored.members().map(|member| (restored.bytes(&member.facts.header), member)).collect();

        let mut unknown = Vec::new();
        for member in damaged.members() {
            let header = &member.facts.header;
            match known.get(damaged.bytes(header)) {
                Some(same) => {
                    let differs = damaged.bytes(&member.facts.content) != restored.bytes(&same.facts.content);
                    // If several members have the same header, `same` may be the wrong one to compare with.
                    let are_headers_unique = known.len() == restored.assessment.members.len();
                    let is_comparison_reliable = are_headers_unique && member.condition == Condition::Proved;
                    if differs && is_comparison_reliable {
                        return new_member(member, "a different version of");
                    }
                }
                // An unknown header only counts if the layers show no sign of damage in it.
                None if damaged.archive.content.proof.condition(header) <= Condition::Unproved => unknown.push(member),
                None => {}
            }
        }

        // After damage, the members of a nested tar can look like members of the outer archive. A header is therefore
        // only new if it occurs nowhere in the restored archive.
        let first_unknown = unknown.iter().copied().take(MAX_SEARCHED_HEADERS);
        let last_unknown = unknown.iter().copied().rev().take(MAX_SEARCHED_HEADERS);
        let is_new = |member: &&AssessedMember| {
            memchr::memmem::find(&restored.archive.content.bytes, damaged.bytes(&member.facts.header)).is_none()
        };
        let Some(member) = first_unknown.chain(last_unknown).find(is_new) else { return self.by_shared_bytes() };

        // A cpio header has no checksum, so a header that looks new may just be a damaged old one. It only proves
        // another version if it lies beyond the end of the restored file.
        let is_appended = member.facts.start >= to_u64(restored.archive.content.bytes.len());
        match new_member(member, "a member that they do not cover,") {
            Version::Other(reason) if damaged.assessment.format == Some(Format::Cpio) && !is_appended => {
                Version::Unknown(reason)
            }
            version => version,
        }
    }

    /// Decides the case in which the archive has nothing new. It must then at least resemble the restored file.
    fn by_shared_bytes(&self) -> Version {
        if self.has_intact_block || is_mostly_same(self.damaged, self.restored, usize::MAX) {
            return Version::Same;
        }
        Version::Unknown("the archive shares no block with the file that they describe".to_owned())
    }
}

fn modified_later() -> Version {
    Version::Unknown("the archive was modified after they were written".to_owned())
}

fn new_member(member: &AssessedMember, description: &str) -> Version {
    Version::Other(format!("the archive has {description} {}", escaped_short(&member.facts.path)))
}

fn without_final_zeros(file: &[u8]) -> &[u8] {
    let zeros = file.iter().rev().take_while(|byte| **byte == 0).count();
    &file[..file.len() - zeros]
}

/// Returns the last bytes of `file` before any final zeros. In a compressed file, they include its checksum.
fn trailer(file: &[u8]) -> &[u8] {
    let data = without_final_zeros(file);
    &data[data.len().saturating_sub(TRAILER_BYTES)..]
}

/// Whether three quarters of the first `length` bytes of `damaged` are zeros, or the same as in `original`.
fn is_mostly_same(damaged: &[u8], original: &[u8], length: usize) -> bool {
    let pairs = || damaged.iter().zip(original).take(length);
    let different = pairs().filter(|(damaged, original)| damaged != original && **damaged != 0).count();
    different * 4 <= pairs().count()
}

/// The decoded content of a file, and the assessment of its members.
struct DecodedFile {
    archive: SalvagedArchive,
    assessment: SalvageAssessment,
}

impl DecodedFile {
    /// Decodes `file`. Returns `None` if it cannot be opened, or if there is no space for its content.
    fn of(file: &Bytes, options: &ReadOptions, secrets: &mut dyn SecretProvider) -> Option<Self> {
        let options = ReadOptions { salvage: true, ..options.clone() };
        let file = Archive::from_source("", Box::new(MemorySource::new(file.clone())));
        let archive = ArchiveReader::open(file, &options, secrets).ok()?.salvaged()?.clone();
        let assessment = assess_members(&archive, &ExpectedMembers::default(), &options).ok()?;
        Some(Self { archive, assessment })
    }

    fn members(&self) -> impl Iterator<Item = &AssessedMember> {
        let has_header =
            |member: &&AssessedMember| !member.facts.is_in_compressed_part && !member.facts.header.is_empty();
        self.assessment.members.iter().filter(has_header)
    }

    fn bytes(&self, range: &Range<u64>) -> &[u8] {
        self.archive.content.bytes.get(to_usize(range.start)..to_usize(range.end)).unwrap_or_default()
    }
}

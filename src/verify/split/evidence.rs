//! Decides by their content and sizes whether files with consecutive names are the parts of one archive.
//!
//! Numbered files can also be complete archives, and each of those must keep its own verdict. Files are therefore only
//! joined if the first is incomplete alone, and the next does not begin an archive of its own.

use veritar_archive::tar::VolumeHeader;
use veritar_archive::{ContentKind, ContentOrigin, FileName, HEAD_BYTES, SkipAllSink, classify};
use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Finding, KnownSecrets, to_u64};
use veritar_envelope::Format;
use veritar_io::ArchivePath;

use super::Part;
use super::ends::{TAR_RECORD_BYTES, ends_with_newline};
use super::names::{PartName, Style};
use crate::archive::Archive;
use crate::digest::HashAlgorithms;
use crate::options::{ReadOptions, VerifyOptions};
use crate::read::verification::verify_without_advice;
use crate::reader::walk;
use crate::search::has_archive_suffix;

/// The length of the name at the start of a tar header.
const TAR_NAME_BYTES: usize = 100;

/// The units in which people choose the size of large parts. A compressed archive hardly ever has such a size.
const ROUND_SIZES: [u64; 2] = [1 << 20, 1_000_000];

/// The first bytes of a file, and what they show.
pub(super) struct Head {
    bytes: Vec<u8>,
    kind: ContentKind,
}

impl Head {
    /// Reads the start of the concatenation of `parts`. Returns `None` if a part cannot be read.
    pub(super) fn of(parts: &[Part]) -> Option<Self> {
        let mut bytes = Vec::new();
        for part in parts.iter().filter(|part| part.bytes > 0) {
            let wanted = HEAD_BYTES.saturating_sub(bytes.len());
            if wanted == 0 {
                break;
            }
            bytes.extend(part.path.read_up_to(to_u64(wanted)).ok()?);
        }
        // The name is left out, because it would make a short magic in the middle of an archive count as a layer.
        let kind = classify(FileName::new(b""), &bytes, ContentOrigin::Found);
        Some(Self { bytes, kind })
    }

    /// Whether the bytes begin an archive or a dump. Kinds that any bytes can have by chance do not count.
    pub(super) fn begins_archive(&self) -> bool {
        use ContentKind as Kind;
        let is_blank = matches!(self.kind, Kind::Empty | Kind::Zeros);
        !self.is_text() && !is_blank && !matches!(self.kind, Kind::PossibleLayer | Kind::Unknown)
    }

    pub(super) fn is_text(&self) -> bool {
        use ContentKind as Kind;
        matches!(self.kind, Kind::Script | Kind::ErrorMessage | Kind::ShortText | Kind::Ordinary | Kind::Mangled)
    }

    /// Whether the bytes are neither a known format nor the typical remains of a failed backup, such as a message.
    pub(super) fn is_unrecognised(&self) -> bool {
        matches!(self.kind, ContentKind::Unknown | ContentKind::Ordinary | ContentKind::PossibleLayer)
    }

    pub(super) fn is_zip(&self) -> bool {
        self.kind == ContentKind::Zip
    }

    pub(super) fn is_binary(&self) -> bool {
        self.kind == ContentKind::Unknown
    }

    /// Whether the bytes begin a dump or database that is neither compressed nor encrypted.
    pub(super) fn is_single_file(&self) -> bool {
        matches!(self.kind, ContentKind::File(_) | ContentKind::Script)
    }

    pub(super) fn is_tar(&self) -> bool {
        self.kind == ContentKind::Tar
    }

    /// Whether the bytes begin a tar or cpio archive that is neither compressed nor encrypted. Each header and each
    /// member of such an archive can look like the start of another archive.
    pub(super) fn is_plain_archive(&self) -> bool {
        matches!(self.kind, ContentKind::Tar | ContentKind::Cpio)
    }

    /// Whether both begin with the same bytes. For a tar, these are the name of the first member.
    pub(super) fn is_same_start(&self, other: &Self) -> bool {
        self.kind == other.kind && self.bytes.get(..TAR_NAME_BYTES) == other.bytes.get(..TAR_NAME_BYTES)
    }
}

/// The result of reading one file without the files after it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Alone {
    Complete,
    /// A plain tar that lacks only its end marker.
    EndsBetweenMembers,
    /// The file is truncated or damaged.
    Broken,
    /// The end cannot be checked, for example without a secret.
    Unknown,
}

/// Files with consecutive names, which may be the parts of one archive.
pub(super) struct Candidates<'a> {
    pub(super) parts: &'a [Part],
    pub(super) style: Style,
    /// Whether the names say that each file was compressed separately.
    pub(super) has_layer_per_part: bool,
    /// The start of the concatenation.
    pub(super) head: &'a Head,
}

impl<'a> Candidates<'a> {
    /// `counter` is the name of any of the parts.
    pub(super) fn new(parts: &'a [Part], counter: &PartName, head: &'a Head) -> Self {
        Self { parts, style: counter.style(), has_layer_per_part: counter.has_layer_per_part(), head }
    }

    /// Returns the number of files before the first one that begins an archive of its own.
    pub(super) fn count_before_next_archive(&self) -> usize {
        if self.has_layer_per_part {
            return self.parts.len();
        }
        // Nobody numbers complete archives with letters, so the later files need not be read.
        let examined = if self.style == Style::Letters { self.parts.len().min(2) } else { self.parts.len() };
        (1..examined).find(|index| self.begins_own_archive(*index)).unwrap_or(self.parts.len())
    }

    fn begins_own_archive(&self, index: usize) -> bool {
        let Some(files) = self.parts.get(..=index) else { return false };
        let Some((part, earlier)) = files.split_last() else { return false };
        // `split` does not write empty files, except at the end with `--number`.
        if part.bytes == 0 {
            return index == 1 && self.style != Style::Letters;
        }
        // An unreadable file stays in the set, so that reading the archive reports the error.
        let Some(head) = Head::of(std::slice::from_ref(part)).filter(Head::begins_archive) else { return false };

        let may_hold_archives = self.head.is_plain_archive() || !self.head.begins_archive();
        if !may_hold_archives {
            // The content of a part can resemble some other format, but hardly the format of the first part.
            return head.kind == self.head.kind || (index == 1 && self.style != Style::Letters);
        }
        if self.style == Style::Letters {
            return !has_sizes_of_split(files);
        }
        if !has_sizes_of_split(files) || head.is_same_start(self.head) {
            return true;
        }
        match earlier {
            [first] => self.style == Style::Digit || is_separate_from(first, part, &head),
            _ => false,
        }
    }

    /// Whether the first file needs the files after it.
    pub(super) fn is_first_incomplete(&self) -> bool {
        let [first, second, ..] = self.parts else { return false };
        // The layer of the first part is complete in any case, so only its content shows whether more must follow.
        if self.has_layer_per_part {
            return verify_alone(&first.path) != Alone::Complete;
        }
        // These sizes make it unnecessary to decode a large first part twice.
        let has_chosen_size = second.bytes == first.bytes || (is_round_size(first.bytes) && second.bytes < first.bytes);
        if has_chosen_size && self.style != Style::Digit && self.head.kind == ContentKind::Layer {
            return true;
        }

        match read_alone(&first.path, self.head) {
            Alone::Complete => self.is_rest_padding(first),
            Alone::EndsBetweenMembers | Alone::Broken => true,
            Alone::Unknown => self.style == Style::Letters || self.parts.get(..2).is_some_and(has_sizes_of_split),
        }
    }

    /// Whether the first file is a plain tar that lacks only its end marker.
    pub(super) fn is_first_cut_between_members(&self) -> bool {
        let is_cut = |first: &Part| read_alone(&first.path, self.head) == Alone::EndsBetweenMembers;
        self.head.kind == ContentKind::Tar && self.parts.first().is_some_and(is_cut)
    }

    /// Whether the later files are as long as the zeros that are missing at the end of the tar in the `first` file.
    fn is_rest_padding(&self, first: &Part) -> bool {
        let bytes = self.parts.iter().fold(0_u64, |sum, part| sum.saturating_add(part.bytes));
        let is_padded_size = first.bytes.checked_next_multiple_of(TAR_RECORD_BYTES) == Some(bytes);
        self.head.kind == ContentKind::Tar && bytes > first.bytes && is_padded_size
    }
}

/// Whether a numbered file that begins like an archive is separate from the plain archive in the `first` file.
fn is_separate_from(first: &Part, second: &Part, head: &Head) -> bool {
    // The volumes of `tar --multi-volume` have headers of their own, and need `--volumes`.
    if VolumeHeader::parse(&head.bytes).is_some() {
        return true;
    }
    if read_alone(&second.path, head) != Alone::Complete {
        return false;
    }
    // The last part of a tar looks complete if `split` has cut between two members. It lacks its own padding, though.
    let has_own_padding =
        second.bytes.is_multiple_of(TAR_RECORD_BYTES) && !first.bytes.is_multiple_of(TAR_RECORD_BYTES);
    has_own_padding || read_alone(&first.path, head) != Alone::EndsBetweenMembers
}

/// Whether `second` is an archive of its own, and not the volume that follows `first`. This reads all of `first`.
pub fn are_separate_archives(first: &ArchivePath, second: &ArchivePath) -> bool {
    if !first.can_be_read_again() || !second.can_be_read_again() {
        return false;
    }
    let Ok(bytes) = second.read_up_to(to_u64(HEAD_BYTES)) else { return false };
    let head = Head { kind: classify(FileName::new(b""), &bytes, ContentOrigin::Found), bytes };
    if !head.begins_archive() && !second.file_name().is_some_and(has_archive_suffix) {
        return false;
    }
    let Ok(walked) = walk(without_sidecars(first), SkipAllSink, &without_hashing(), &mut KnownSecrets::default())
    else {
        return false;
    };
    let outcome = walked.settle().outcome;
    let is_volume = outcome
        .findings
        .iter()
        .any(|finding| [&code::TAR_NEXT_VOLUME, &code::TAR_UNSUPPORTED_TYPE].contains(&finding.code));
    let has_broken_layer = outcome.layers.iter().any(|layer| end_shown_by(&layer.findings) == Alone::Broken);
    match end_shown_by(&outcome.findings) {
        _ if has_broken_layer => head.begins_archive(),
        _ if is_volume => false,
        Alone::Complete | Alone::Unknown => true,
        Alone::EndsBetweenMembers => false,
        // Volumes end at a block, and each can be compressed by itself.
        Alone::Broken => {
            head.begins_archive()
                && outcome.layers.is_empty()
                && (outcome.summary.is_none() || !outcome.bytes.is_multiple_of(512))
        }
    }
}

/// Whether a person may have chosen this size for a part.
pub(super) fn is_round_size(bytes: u64) -> bool {
    ROUND_SIZES.iter().any(|unit| bytes.is_multiple_of(*unit))
}

/// Whether there are several files, and the size of the first was evidently chosen: the second file has the same size,
/// or is the smaller rest after a whole number of kilobytes.
pub(super) fn has_chosen_sizes(parts: &[Part]) -> bool {
    let [first, second, ..] = parts else { return false };
    let is_whole_kilobytes = first.bytes.is_multiple_of(1024) || first.bytes.is_multiple_of(1000);
    second.bytes > 0 && has_sizes_of_split(parts) && (first.bytes.abs_diff(second.bytes) <= 1 || is_whole_kilobytes)
}

/// Whether all files but the last have the same size, and the last is not larger. With `--number`, `split` distributes
/// the remainder of the division over the first parts, or adds it to the last.
fn has_sizes_of_split(parts: &[Part]) -> bool {
    let [first, inner @ .., last] = parts else { return true };
    let largest = first.bytes.saturating_add(to_u64(parts.len()));
    last.bytes <= largest && inner.iter().all(|part| part.bytes.abs_diff(first.bytes) <= 1)
}

/// Returns the first file that is shorter than the first part although another file follows it. Such a file is
/// truncated, or it is the last part of an archive that has replaced a longer one.
pub(super) fn short_inner_part(parts: &[Part]) -> Option<&Part> {
    let (_, inner) = parts.split_last()?;
    let full_bytes = inner.iter().map(|part| part.bytes).max()?;
    let short = inner.iter().find(|part| part.bytes.saturating_add(1) < full_bytes)?;
    // With `--lines` or `--line-bytes`, the sizes differ, and each part ends with a complete line.
    let is_split_by_lines = inner.iter().all(ends_with_newline);
    (!is_split_by_lines).then_some(short)
}

/// Returns the file at `path` without a location, so that it is not compared with sidecar files.
fn without_sidecars(path: &ArchivePath) -> Archive {
    let mut file = Archive::of_file(path);
    file.location = None;
    file
}

fn without_hashing() -> ReadOptions {
    let none = HashAlgorithms::NONE;
    ReadOptions { threads: 1, hashes: none, archive_hashes: none, ..ReadOptions::default() }
}

/// Verifies one file without any secret, to see whether its content has a proper end.
fn verify_alone(path: &ArchivePath) -> Alone {
    let options = VerifyOptions { read: without_hashing(), ..VerifyOptions::default() };
    match verify_without_advice(without_sidecars(path), &options, &mut KnownSecrets::default()) {
        Ok(outcome) => end_shown_by(&outcome.findings),
        Err(_) => Alone::Unknown,
    }
}

/// Reads one file without any secret, to see whether its outermost format has a proper end.
fn read_alone(path: &ArchivePath, head: &Head) -> Alone {
    // Only the rules check the end of a dump or database.
    if head.is_single_file() {
        return match verify_alone(path) {
            // Nothing marks the end of SQL by an unknown program.
            Alone::Complete if head.kind == ContentKind::Script => Alone::Unknown,
            alone => alone,
        };
    }

    let Ok(result) = walk(without_sidecars(path), SkipAllSink, &without_hashing(), &mut KnownSecrets::default()) else {
        return Alone::Unknown;
    };
    let outcome = result.settle().outcome;
    match outcome.layers.first() {
        // The lengths of OpenPGP packets show a truncation even without the secret.
        Some(layer) if layer.format == Format::OpenPgp && end_shown_by(&layer.findings) == Alone::Unknown => {
            Alone::Complete
        }
        Some(layer) => end_shown_by(&layer.findings),
        None => end_shown_by(&outcome.findings),
    }
}

fn end_shown_by(findings: &[Finding]) -> Alone {
    let errors = || findings.iter().filter(|finding| finding.severity == Severity::Error);
    let has = |code| findings.iter().any(|finding| finding.code == code);
    if errors().any(|error| error.code.on_error == OnError::Fail) || has(&code::TAR_PARTIAL_BLOCK) {
        Alone::Broken
    } else if has(&code::TAR_END_MISSING) || has(&code::TAR_END_SHORT) {
        Alone::EndsBetweenMembers
    } else if errors().next().is_some() {
        Alone::Unknown
    } else {
        Alone::Complete
    }
}

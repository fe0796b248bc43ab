//! Recognises sidecar files by their names.
//!
//! The usual names of checksum files are `NAME.sha256` and `SHA256SUMS`. People and Windows tools use many others, such
//! as `NAME.sha256.txt` or `hashes.csv`. This module calls those *unusual names*.

use std::collections::{BTreeMap, BTreeSet};

use veritar_archive::FileName;
use veritar_core::DATA_KEY_SUFFIX;
use veritar_history::document::RECEIPT_SUFFIX;

use super::free_lists::COMPARED_LISTS;
use crate::compare::ChecksumScope;

/// A file with this suffix protects the archive of the same name from deletion.
pub const HOLD_SUFFIX: &str = ".hold";

/// At most this many files that begin with the name of an archive are searched for its checksum.
const MAX_POSSIBLE_LISTS: usize = 16;

/// Maximum size of a receipt or checksum file.
pub const RECORD_BYTES: u64 = 64 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RecordKind {
    Receipt,
    Checksums(ChecksumScope),
    Signatures,
}

/// Suffixes that are added to the archive's name.
pub(super) const SUFFIXES: [(&str, RecordKind); 4] = [
    (RECEIPT_SUFFIX, RecordKind::Receipt),
    (".sha256", RecordKind::Checksums(ChecksumScope::Archive)),
    (".sig", RecordKind::Signatures),
    (".asc", RecordKind::Signatures),
];

/// The usual name of the list that has the checksums of all files in a directory.
pub(super) const DIRECTORY_CHECKSUMS: &str = "SHA256SUMS";

/// The algorithms that occur in the names of checksum files.
const ALGORITHMS: [&str; 13] = [
    "sha256", "sha512", "sha384", "sha224", "sha1", "sha", "sha3", "sha3-512", "md5", "b2", "blake2", "blake2b", "hash",
];

/// The names of checksum lists that do not mention an algorithm.
const LISTS: [&str; 8] = ["checksum", "checksums", "hashes", "filehash", "filehashes", "sums", "shasums", "shasums256"];

/// Returns the kind of the sidecar file with this name, and the name of the archive that it describes. The archive name
/// is empty for a list that covers its entire directory.
pub(super) fn classify_name(name: &str) -> Option<(RecordKind, &str)> {
    for (suffix, kind) in SUFFIXES {
        let Some(stem) = name.strip_suffix(suffix) else { continue };
        // A file such as `SHA256SUMS.asc` from `gpg --clearsign` contains the list as well as its signature.
        if kind == RecordKind::Signatures
            && let Some((list_kind, "")) = classify_unusual_name(stem)
        {
            return Some((list_kind, ""));
        }
        return Some((kind, stem));
    }
    classify_unusual_name(name).or(is_dated_list(name).then_some((RecordKind::Checksums(ChecksumScope::Directory), "")))
}

/// Returns `NAME` for the name of a checksum file such as `NAME.sha256`.
pub(crate) fn checksum_file_subject(name: &str) -> Option<&str> {
    let (kind, archive) = classify_name(name)?;
    (kind == RecordKind::Checksums(ChecksumScope::Archive)).then_some(archive)
}

/// Whether a name is that of a list with a date before or after it, such as `SHA256SUMS-2027-01-31`.
fn is_dated_list(name: &str) -> bool {
    let stem = name.strip_suffix(".txt").unwrap_or(name);
    let is_date = |word: &&str| word.chars().all(|letter| matches!(letter, '0'..='9' | 'T' | 'Z' | ':'));
    let mut words = stem.split(['-', '_', '.']).filter(|word| !is_date(word));
    let (Some(word), None) = (words.next(), words.next()) else { return false };
    stem.len() - word.len() >= "-270131".len()
        && classify_unusual_name(&format!("{word}{}", &name[stem.len()..])).is_some()
}

/// Like [`classify_name`], but for checksum files with unusual names.
fn classify_unusual_name(name: &str) -> Option<(RecordKind, &str)> {
    // For `A.tar.sha256sum.txt`, `archive` is `a.tar`, `word` is `sha256sum` and `algorithm` is `sha256`.
    let lower = name.to_ascii_lowercase();
    let plain = [".txt", ".csv"].iter().find_map(|suffix| lower.strip_suffix(suffix)).unwrap_or(&lower);
    let (archive, word) = plain.rsplit_once('.').unwrap_or(("", plain));
    let algorithm = word.strip_suffix("sums").or_else(|| word.strip_suffix("sum")).unwrap_or(word);
    let has_algorithm = ALGORITHMS.contains(&algorithm);
    if !archive.is_empty() {
        return has_algorithm.then_some((RecordKind::Checksums(ChecksumScope::Archive), name.get(..archive.len())?));
    }

    // A bare name such as `sha256` or `hashes` is too vague. It needs a suffix such as `sums` or `.txt`.
    let is_text = plain.len() < lower.len();
    let has_sum_suffix = algorithm != word;
    let is_named_after_algorithm = has_algorithm && (is_text || has_sum_suffix);
    let has_generic_name = LISTS.contains(&word) && (is_text || word.starts_with("checksum"));
    let is_list = is_named_after_algorithm || has_generic_name;
    is_list.then_some((RecordKind::Checksums(ChecksumScope::Directory), ""))
}

/// Returns `NAME.1` for a checksum file such as `NAME.sha256.1`, which logrotate has renamed together with its archive.
pub(super) fn rotated_archive(name: &str) -> Option<String> {
    let (original, generation) = split_generation(name)?;
    let (kind, archive) = classify_name(original)?;
    (kind == RecordKind::Checksums(ChecksumScope::Archive)).then(|| format!("{archive}{generation}"))
}

/// Splits a name before the suffix that logrotate adds, such as `.1` or `-20261231`.
pub(crate) fn split_generation(name: &str) -> Option<(&str, &str)> {
    let (original, number) = name.rsplit_once(['.', '-'])?;
    is_number(number).then(|| name.split_at(original.len()))
}

fn is_number(digits: &str) -> bool {
    !digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit())
}

/// Returns `BASE` for the name of a PAR2 file, which is `BASE.par2` or has the form `BASE.vol0+1.par2`.
pub fn par2_base(name: &str) -> Option<&str> {
    let (stem, suffix) = name.rsplit_once('.')?;
    if !suffix.eq_ignore_ascii_case("par2") {
        return None;
    }
    match stem.rsplit_once('.') {
        Some((base, part)) if is_volume_part(part) => Some(base),
        _ => Some(stem),
    }
}

/// Whether a part of a file name has the form `vol0+1`, or `vol0-1` as older programs write it.
fn is_volume_part(part: &str) -> bool {
    let Some((word, numbers)) = part.split_at_checked("vol".len()) else { return false };
    let Some((first, count)) = numbers.split_once(['+', '-']) else { return false };
    word.eq_ignore_ascii_case("vol") && is_number(first) && is_number(count)
}

/// Returns the starts of `name` that may be the archive that it is about, such as `a.tar` for `a.tar-CHECKSUM`.
fn possibly_described(name: &str) -> impl Iterator<Item = &str> {
    let has_other_role = classify_name(name).is_some()
        || par2_base(name).is_some()
        || FileName::new(name.as_bytes()).has_layer_suffix()
        || [DATA_KEY_SUFFIX, HOLD_SUFFIX, "-wal", "-shm", "-journal"].iter().any(|suffix| name.ends_with(suffix));
    let separators = name.match_indices(|letter: char| !letter.is_alphanumeric());
    separators.filter(move |_| !has_other_role).filter_map(|(end, _)| name.get(..end))
}

/// The checksum files in a directory that have unusual names.
#[derive(Debug, Default)]
pub(super) struct UnusualNames {
    /// The files for single archives. The key is the name of the archive, or the part of it before a dot.
    by_archive: BTreeMap<String, Vec<(String, ChecksumScope)>>,
    /// The lists that may cover any archive in the directory.
    pub(super) directory_lists: Vec<String>,
    /// The freely named lists, if there are too many to compare each archive with all of them.
    pub(super) free_lists: Vec<String>,
}

impl UnusualNames {
    /// Finds the checksum files among the `names` of all files in a directory.
    pub(super) fn new(names: &BTreeSet<String>) -> Self {
        let mut found = Self::default();
        for name in names.iter().filter(|name| *name != DIRECTORY_CHECKSUMS) {
            if let Some(archive) = rotated_archive(name) {
                found.by_archive.entry(archive).or_default().push((name.clone(), ChecksumScope::Archive));
                continue;
            }
            let Some((RecordKind::Checksums(scope), archive)) = classify_name(name) else {
                for archive in possibly_described(name).filter(|archive| names.contains(*archive)) {
                    let files = found.by_archive.entry(archive.to_owned()).or_default();
                    if files.len() < MAX_POSSIBLE_LISTS {
                        files.push((name.clone(), ChecksumScope::PossibleList));
                    }
                }
                continue;
            };
            let prefix = format!("{archive}.");
            let mut same_prefix = names.range(prefix.clone()..).take_while(|other| other.starts_with(&prefix));
            if archive.is_empty() && is_dated_list(name) {
                found.free_lists.push(name.clone());
            } else if archive.is_empty() {
                found.directory_lists.push(name.clone());
            } else if names.contains(archive) {
                // The file is named after an existing archive. Usual names are skipped, because they are always tried.
                let is_usual = SUFFIXES.iter().any(|(suffix, _)| name.strip_suffix(suffix) == Some(archive));
                if !is_usual {
                    found.by_archive.entry(archive.to_owned()).or_default().push((name.clone(), scope));
                }
            } else if same_prefix.any(|other| classify_name(other).is_none()) {
                // An example is `backup.sha256` next to `backup.tar.gz`. With `ChecksumScope::Directory`, the checksum
                // file applies only if one of its lines names the archive.
                found.by_archive.entry(archive.to_owned()).or_default().push((name.clone(), ChecksumScope::Directory));
            } else if !archive.contains('.') {
                // A name such as `monday.sha256` matches no archive, so the file may list any of them.
                found.free_lists.push(name.clone());
            }
        }
        if found.free_lists.len() <= COMPARED_LISTS {
            found.directory_lists.append(&mut found.free_lists);
        }
        found
    }

    /// Returns the checksum files that may list `archive`.
    pub(super) fn for_archive(&self, archive: &str) -> Vec<(String, ChecksumScope)> {
        let stems = archive.match_indices('.').filter_map(|(dot, _)| archive.get(..dot));
        let mut files = Vec::new();
        for key in stems.chain([archive]) {
            for (name, scope) in self.by_archive.get(key).into_iter().flatten() {
                if *scope == ChecksumScope::PossibleList && key != archive {
                    continue;
                }
                let is_of_other_archive = *scope == ChecksumScope::Archive && key != archive;
                files.push((name.clone(), if is_of_other_archive { ChecksumScope::OtherArchive } else { *scope }));
            }
        }
        files.extend(self.directory_lists.iter().map(|name| (name.clone(), ChecksumScope::Directory)));
        files
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_known_by_their_names() {
        let list = Some((RecordKind::Checksums(ChecksumScope::Directory), ""));
        for name in [
            "SHA256SUMS",
            "SHA256SUMS.txt",
            "sha256sums",
            "Sha256Sum.TXT",
            "sha256.txt",
            "MD5SUMS",
            "CHECKSUMS",
            "hashes.csv",
            "hash.txt",
        ] {
            assert_eq!(classify_name(name), list, "{name}");
        }
        let single = Some((RecordKind::Checksums(ChecksumScope::Archive), "A.tar"));
        for name in ["A.tar.sha256", "A.tar.SHA256", "A.tar.sha256.txt", "A.tar.sha256sum", "A.tar.md5", "A.tar.sha512"]
        {
            assert_eq!(classify_name(name), single, "{name}");
        }
        assert_eq!(classify_name("SHA256SUMS.asc"), list);
        assert_eq!(classify_name("A.tar.asc"), Some((RecordKind::Signatures, "A.tar")));
        assert_eq!(classify_name("A.tar.manifest.json"), Some((RecordKind::Receipt, "A.tar")));
        for name in ["sha256", "hash", "notes.txt", "A.tar", "A.tar.gz", "sums", "resume.txt", "", "."] {
            assert_eq!(classify_name(name), None, "{name}");
        }
    }

    #[test]
    fn par2_files_are_known_by_their_names() {
        for name in ["a.tar.par2", "a.tar.PAR2", "a.tar.vol000+100.par2", "a.tar.vol7-14.par2", "a.tar.VOL0+1.PAR2"] {
            assert_eq!(par2_base(name), Some("a.tar"), "{name}");
        }
        assert_eq!(par2_base("a.volume.par2"), Some("a.volume"));
        assert_eq!(["par2", "a.par2.tar", "a.vol0+1"].map(par2_base), [None; 3]);
    }

    #[test]
    fn each_archive_has_its_own_lists_and_those_of_the_directory() {
        let names = [
            "a.tar",
            "a.tar.sha256",
            "a.tar.SHA256",
            "b.tar.gz",
            "b.sha256",
            "b-2.tar",
            "gone.tar.sha256",
            "SHA256SUMS",
            "SHA256SUMS.txt",
            "monday.sha256",
        ];
        let names = UnusualNames::new(&names.into_iter().map(str::to_owned).collect());
        let lists_for = |archive| names.for_archive(archive).into_iter().map(|(name, _)| name).collect::<Vec<_>>();
        assert_eq!(lists_for("a.tar"), ["a.tar.SHA256", "SHA256SUMS.txt", "monday.sha256"]);
        assert_eq!(lists_for("b.tar.gz"), ["b.sha256", "SHA256SUMS.txt", "monday.sha256"]);
        assert_eq!(lists_for("b-2.tar"), ["SHA256SUMS.txt", "monday.sha256"]);
    }
}

//! Which files describe archives, by their names: `NAME.sha256` and `SHA256SUMS`, also as Windows and people call them.

use std::collections::{BTreeMap, BTreeSet};

use crate::compare::ChecksumScope;
use crate::document::RECEIPT_SUFFIX;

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

/// Lists the checksums of all files in a folder.
pub(super) const FOLDER_CHECKSUMS: &str = "SHA256SUMS";

/// Algorithms that suffixes of checksum files name. Only SHA-256 is compared, but a list of others is not ignored silently.
const ALGORITHMS: [&str; 7] = ["sha256", "sha512", "sha384", "sha1", "sha", "md5", "hash"];

/// Names of lists that do not name an algorithm.
const LISTS: [&str; 8] = ["checksum", "checksums", "hashes", "filehash", "filehashes", "sums", "shasums", "shasums256"];

/// Lists with names of their own, such as `monday.sha256`, that are read in one folder. More are left over from deleted archives.
const MAX_OWN_LISTS: usize = 8;

/// The kind of a record with this name, and the archive that it describes; an empty name stands for all archives in its folder.
pub(super) fn described(name: &str) -> Option<(RecordKind, &str)> {
    if let Some(found) = SUFFIXES.iter().find_map(|(suffix, kind)| Some((*kind, name.strip_suffix(suffix)?))) {
        // `gpg --clearsign` keeps the list in its signature.
        let list = if found.0 == RecordKind::Signatures { checksums(found.1) } else { None };
        return list.filter(|(_, archive)| archive.is_empty()).or(Some(found));
    }
    checksums(name)
}

/// The same for checksum files with unusual names.
fn checksums(name: &str) -> Option<(RecordKind, &str)> {
    let lower = name.to_ascii_lowercase();
    let plain = [".txt", ".csv"].iter().find_map(|suffix| lower.strip_suffix(suffix)).unwrap_or(&lower);
    let (archive, word) = plain.rsplit_once('.').unwrap_or(("", plain));
    let algorithm = word.strip_suffix("sums").or_else(|| word.strip_suffix("sum")).unwrap_or(word);
    let has_algorithm = ALGORITHMS.contains(&algorithm);
    if !archive.is_empty() {
        return has_algorithm.then_some((RecordKind::Checksums(ChecksumScope::Archive), name.get(..archive.len())?));
    }
    // `sha256` or `hash` alone may be anything.
    let is_text = plain.len() < lower.len();
    let is_list = has_algorithm && (is_text || algorithm != word)
        || LISTS.contains(&word) && (is_text || word.starts_with("checksum"));
    is_list.then_some((RecordKind::Checksums(ChecksumScope::Folder), ""))
}

/// BASE of the PAR2 files `BASE.par2` and `BASE.vol0+1.par2`. Older programs write `vol0-1`.
pub fn par2_base(name: &str) -> Option<&str> {
    let (base, _) = name.rsplit_once('.').filter(|(_, suffix)| suffix.eq_ignore_ascii_case("par2"))?;
    let is_number = |digits: &str| !digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit());
    let is_volume = |part: &str| {
        let numbers = part.split_at_checked(3).filter(|(word, _)| word.eq_ignore_ascii_case("vol"));
        numbers
            .and_then(|(_, numbers)| numbers.split_once(['+', '-']))
            .is_some_and(|(first, count)| is_number(first) && is_number(count))
    };
    Some(base.rsplit_once('.').filter(|(_, part)| is_volume(part)).map_or(base, |(base, _)| base))
}

/// The checksum files of a folder that do not have the usual names.
#[derive(Debug, Default)]
pub(super) struct UnusualNames {
    /// Checksum files by the archive that they describe, or by the start of its name.
    of_archives: BTreeMap<String, Vec<(String, ChecksumScope)>>,
    of_folder: Vec<String>,
}

impl UnusualNames {
    /// Finds them among the names of all files in a folder.
    pub(super) fn new(names: &BTreeSet<String>) -> Self {
        let (mut found, mut own_lists) = (Self::default(), Vec::new());
        for name in names.iter().filter(|name| *name != FOLDER_CHECKSUMS) {
            let Some((RecordKind::Checksums(scope), archive)) = described(name) else { continue };
            let start = format!("{archive}.");
            let mut others = names.range(start.clone()..).take_while(|other| other.starts_with(&start));
            if archive.is_empty() {
                found.of_folder.push(name.clone());
            } else if names.contains(archive) {
                let is_usual = SUFFIXES.iter().any(|(suffix, _)| name.strip_suffix(suffix) == Some(archive));
                if !is_usual {
                    found.of_archives.entry(archive.to_owned()).or_default().push((name.clone(), scope));
                }
            } else if others.any(|other| described(other).is_none()) {
                // `backup.sha256` beside `backup.tar.gz`, which it must name.
                found.of_archives.entry(archive.to_owned()).or_default().push((name.clone(), ChecksumScope::Folder));
            } else if !archive.contains('.') {
                own_lists.push(name.clone());
            }
        }
        if own_lists.len() <= MAX_OWN_LISTS {
            found.of_folder.append(&mut own_lists);
        }
        found
    }

    /// The checksum files that may list `archive`.
    pub(super) fn of(&self, archive: &str) -> Vec<(String, ChecksumScope)> {
        let dots = archive.match_indices('.').filter_map(|(dot, _)| archive.get(..dot));
        let own = dots.chain([archive]).filter_map(|start| self.of_archives.get(start)).flatten().cloned();
        own.chain(self.of_folder.iter().map(|name| (name.clone(), ChecksumScope::Folder))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_known_by_their_names() {
        let list = Some((RecordKind::Checksums(ChecksumScope::Folder), ""));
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
            assert_eq!(described(name), list, "{name}");
        }
        let own = Some((RecordKind::Checksums(ChecksumScope::Archive), "A.tar"));
        for name in ["A.tar.sha256", "A.tar.SHA256", "A.tar.sha256.txt", "A.tar.sha256sum", "A.tar.md5", "A.tar.sha512"]
        {
            assert_eq!(described(name), own, "{name}");
        }
        assert_eq!(described("SHA256SUMS.asc"), list);
        assert_eq!(described("A.tar.asc"), Some((RecordKind::Signatures, "A.tar")));
        assert_eq!(described("A.tar.manifest.json"), Some((RecordKind::Receipt, "A.tar")));
        for name in ["sha256", "hash", "notes.txt", "A.tar", "A.tar.gz", "sums", "resume.txt", "", "."] {
            assert_eq!(described(name), None, "{name}");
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
    fn each_archive_has_its_own_lists_and_those_of_the_folder() {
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
        let of = |archive| names.of(archive).into_iter().map(|(name, _)| name).collect::<Vec<_>>();
        assert_eq!(of("a.tar"), ["a.tar.SHA256", "SHA256SUMS.txt", "monday.sha256"]);
        assert_eq!(of("b.tar.gz"), ["b.sha256", "SHA256SUMS.txt", "monday.sha256"]);
        assert_eq!(of("b-2.tar"), ["SHA256SUMS.txt", "monday.sha256"]);
    }
}

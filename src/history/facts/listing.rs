//! Summarises the directory listings of an incremental archive, to find out whether its chain lacks an archive.
//!
//! GNU tar lists each file as archived or as unchanged. An unchanged file existed at the time of the previous archive,
//! which must therefore list it too. The names would take too much space, so they are hashed into buckets that keep a
//! count and a sum. That never invents a missing file. It can overlook one if two other files of its bucket were
//! changed or deleted at the same time. Whole paths are hashed too, but they are only compared if the archive renames
//! no directory.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::{clipped_path, normalized};

/// The letters with which a listing marks files. See "Dumpdir" in the GNU tar manual.
const ARCHIVED: u8 = b'Y';
const UNCHANGED: u8 = b'N';
const RENAMED_FROM: u8 = b'R';
const RENAMED_TO: u8 = b'T';

/// Further renamed directories are not followed.
const MAX_RENAMES: usize = 256;

/// No file system allows longer names.
const MAX_NAME_BYTES: usize = 1024;

/// The files in the directory listings of an archive.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Listing {
    /// The number of files that are in the archive.
    pub archived: u64,
    /// The number of files that are not in the archive, because they had not changed or were excluded.
    pub unchanged: u64,
    /// Sums of hashes of the names of all files, in base64. Receipts do not have them.
    #[serde(skip_serializing_if = "Option::is_none")]
    all_names: Option<String>,
    /// The same for the files that are not in the archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    unchanged_names: Option<String>,
    /// The sums for the whole paths of all files.
    #[serde(skip_serializing_if = "Option::is_none")]
    all_paths: Option<String>,
    /// The same for the files that are not in the archive, unless the archive renames a directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    unchanged_paths: Option<String>,
}

impl Listing {
    /// Returns the number of files that a restore up to this archive has.
    pub fn files(&self) -> u64 {
        self.archived.saturating_add(self.unchanged)
    }

    /// Returns a lower bound for the number of unchanged files that `previous` does not list.
    pub fn unknown_to(&self, previous: &Self) -> u64 {
        let decode = |text: &Option<String>| Buckets::decode(text.as_ref()?);
        let (Some(needed), Some(known)) = (decode(&self.unchanged_names), decode(&previous.all_names)) else {
            return self.unchanged.saturating_sub(previous.files());
        };
        let paths = decode(&self.unchanged_paths).zip(decode(&previous.all_paths));
        needed.unknown_to(&known).max(paths.map_or(0, |(needed, known)| needed.unknown_to(&known)))
    }

    /// Removes the hashes, with which someone could confirm a guessed name.
    pub fn forget_names(&mut self) {
        *self = Self { archived: self.archived, unchanged: self.unchanged, ..Self::default() };
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct Bucket {
    count: u16,
    sum: u16,
}

/// The buckets that are not empty, by their numbers.
#[derive(Debug, Default)]
struct Buckets(BTreeMap<u8, Bucket>);

impl Buckets {
    fn add(&mut self, name: blake3::Hash) {
        let [number, low, high, ..] = *name.as_bytes();
        let bucket = self.0.entry(number).or_default();
        bucket.count = bucket.count.saturating_add(1);
        bucket.sum = bucket.sum.wrapping_add(u16::from_le_bytes([low, high]));
    }

    fn unknown_to(&self, known: &Self) -> u64 {
        let unknown = |(number, needed): (&u8, &Bucket)| {
            let known = known.0.get(number).copied().unwrap_or_default();
            let has_other_names = needed.count == known.count && needed.sum != known.sum && known.count < u16::MAX;
            u64::from(needed.count.saturating_sub(known.count)) + u64::from(has_other_names)
        };
        self.0.iter().map(unknown).sum()
    }

    fn encode(&self) -> String {
        let mut bytes = Vec::new();
        for (number, bucket) in &self.0 {
            bytes.push(*number);
            bytes.extend(bucket.count.to_le_bytes());
            bytes.extend(bucket.sum.to_le_bytes());
        }
        BASE64_STANDARD.encode(bytes)
    }

    fn decode(text: &str) -> Option<Self> {
        let bytes = BASE64_STANDARD.decode(text).ok()?;
        let bucket = |&[number, count_low, count_high, low, high]: &[u8; 5]| {
            (
                number,
                Bucket { count: u16::from_le_bytes([count_low, count_high]), sum: u16::from_le_bytes([low, high]) },
            )
        };
        Some(Self(bytes.as_chunks().0.iter().map(bucket).collect()))
    }
}

/// Builds a [`Listing`] from the listings of all directories, which may arrive in pieces.
#[derive(Debug, Default)]
pub struct ListingReader {
    counts: Listing,
    all: Buckets,
    unchanged: Buckets,
    all_paths: Buckets,
    unchanged_paths: Buckets,
    /// The old and the new path of each renamed directory, in order.
    renames: Vec<(Vec<u8>, Vec<u8>)>,
    renamed_from: Vec<u8>,
    /// The letter of the entry whose name is being read.
    letter: Option<u8>,
    name: Vec<u8>,
}

impl ListingReader {
    /// Reads the next bytes of the listing of `directory`. Each entry is a letter, a name and a NUL.
    pub fn feed(&mut self, directory: &[u8], bytes: &[u8], mut on_unchanged: impl FnMut(&Self, &[u8])) {
        let directory = blake3::hash(&normalized(directory));
        for piece in bytes.split_inclusive(|byte| *byte == 0) {
            let mut name = piece;
            if self.letter.is_none() {
                self.letter = name.split_off_first().copied();
            }
            self.name.extend(name.iter().take_while(|byte| **byte != 0).take(MAX_NAME_BYTES - self.name.len()));
            if piece.ends_with(&[0]) {
                if self.letter == Some(UNCHANGED) {
                    on_unchanged(self, &self.name);
                }
                self.end_entry(directory);
                self.name.clear();
            }
        }
    }

    fn end_entry(&mut self, directory: blake3::Hash) {
        let (name, path) = (blake3::hash(&self.name), blake3::keyed_hash(directory.as_bytes(), &self.name));
        match self.letter.take() {
            Some(ARCHIVED) => self.counts.archived += 1,
            Some(UNCHANGED) => {
                self.counts.unchanged += 1;
                self.unchanged.add(name);
                self.unchanged_paths.add(path);
            }
            Some(RENAMED_FROM) => return self.renamed_from.clone_from(&self.name),
            Some(RENAMED_TO) if self.renames.len() < MAX_RENAMES => {
                return self
                    .renames
                    .push((normalized(&self.renamed_from).into_owned(), normalized(&self.name).into_owned()));
            }
            _ => return,
        }
        self.all.add(name);
        self.all_paths.add(path);
    }

    /// Returns the path that a file had before the archive renamed its directories.
    pub fn earlier_path(&self, path: &[u8]) -> Vec<u8> {
        let mut path = path.to_vec();
        for (old, new) in self.renames.iter().rev() {
            if let Some(rest) = path.strip_prefix(new.as_slice()).filter(|rest| rest.starts_with(b"/")) {
                path = clipped_path(&[old, rest].concat()).to_vec();
            }
        }
        path
    }

    /// Returns the summary of everything that was read.
    pub fn finish(self) -> Listing {
        Listing {
            all_names: Some(self.all.encode()),
            unchanged_names: Some(self.unchanged.encode()),
            all_paths: Some(self.all_paths.encode()),
            unchanged_paths: self.renames.is_empty().then(|| self.unchanged_paths.encode()),
            ..self.counts
        }
    }
}

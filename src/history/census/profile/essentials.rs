//! Lists the *essential* files of a backup: its private keys, its settings, and the files that the user watches.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Not;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::{DirectoryRole, SkippedCheck, base_name_str, directory_role, name_words};

use super::hash;
use crate::census::place::{Place, stable_path};

/// The list has at most this many files, apart from watched ones. Those nearest to the top come first.
const MAX_FILES: usize = 16_384;

const COMPONENT_DIGITS: usize = 8;

/// A path in which each component is replaced by its hash.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct HashedPath(String);

impl HashedPath {
    /// Hashes a path of an archive or a census. Dates and versions in it make no difference.
    pub fn of(path: &[u8]) -> Self {
        let stable = stable_path(path);
        let components = stable.split('/').filter(|component| !component.is_empty());
        Self(components.map(|component| format!("{:0COMPONENT_DIGITS$x}", hash(0, component.as_bytes()))).collect())
    }

    /// Whether this is `parent`, or lies below it.
    pub fn is_within(&self, parent: &Self) -> bool {
        self.0.starts_with(&parent.0)
    }

    /// Whether this is one of `parents`, or lies below one.
    pub fn is_within_any(&self, parents: &BTreeSet<Self>) -> bool {
        let mut starts = (0..=self.0.len()).step_by(COMPONENT_DIGITS).filter_map(|end| self.0.get(..end));
        starts.any(|start| parents.contains(&Self(start.to_owned())))
    }

    /// Returns the hashes as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    fn rank(&self) -> (usize, &str) {
        (self.0.len(), &self.0)
    }
}

/// The private keys, the settings and the watched files of a backup. Empty files are left out.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Essentials {
    /// The files by their hashed paths.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<HashedPath, EssentialFile>,
    /// The values of `--watch-item` that were looked for.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    watched: BTreeSet<HashedPath>,
    /// The first path for which there was no room.
    #[serde(skip_serializing_if = "Option::is_none")]
    cut: Option<HashedPath>,
    /// Whether the archive lists files that it does not contain. A key among them is only recognised by its name.
    #[serde(rename = "incremental", skip_serializing_if = "Not::not")]
    pub(super) has_unchanged: bool,
}

/// A private key, a file of settings, or a watched file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct EssentialFile {
    /// The path. Stored results omit it if the archive is encrypted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The size and the modification time, unless the archive only lists the file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<FileVersion>,
    /// A hash of the letters in its name.
    letters: u32,
    reason: EssentialReason,
}

/// The properties that a file keeps when it is moved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FileVersion {
    /// The size.
    pub bytes: u64,
    /// The modification time, in seconds since 1970.
    pub(super) modified: i64,
}

/// Why a file is essential.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(super) enum EssentialReason {
    Name,
    Content,
    #[default]
    #[serde(other)]
    Watched,
}

impl EssentialFile {
    /// Whether the file is only listed because the user watched it.
    pub fn is_only_watched(&self) -> bool {
        self.reason == EssentialReason::Watched
    }

    /// Whether the new file `other` can be this one after a move, or its successor, like `key2.pem` after `key1.pem`.
    pub fn may_have_become(&self, other: &Self) -> bool {
        self.letters == other.letters || (self.version.is_some() && self.version == other.version)
    }
}

impl Essentials {
    pub(super) fn watching(paths: &[String]) -> Self {
        Self { watched: paths.iter().map(|path| HashedPath::of(path.as_bytes())).collect(), ..Self::default() }
    }

    pub(super) fn add(&mut self, path: String, version: Option<FileVersion>, reason: EssentialReason) {
        let hashed = HashedPath::of(path.as_bytes());
        if !self.watched.contains(&hashed) && (reason == EssentialReason::Watched || !self.has_room_for(&hashed)) {
            return;
        }
        let letters = name_words(base_name_str(&path)).fold(0, |sum, word| hash(sum, word.as_bytes()));
        self.files.entry(hashed).or_insert(EssentialFile { path: Some(path), version, letters, reason });
        if self.files.len() > 2 * MAX_FILES + self.watched.len() {
            self.apply_limit();
        }
    }

    pub(super) fn apply_limit(&mut self) {
        let mut others: Vec<&HashedPath> = self.files.keys().filter(|path| !self.watched.contains(path)).collect();
        others.sort_unstable_by_key(|path| path.rank());
        if let Some(cut) = others.get(MAX_FILES).copied().cloned() {
            self.files.retain(|path, _| path.rank() < cut.rank() || self.watched.contains(path));
            self.cut = Some(cut);
        }
    }

    /// Returns a warning if files were left out.
    pub fn skipped_check(&self) -> Option<SkippedCheck> {
        let reason = || format!("only the {MAX_FILES} nearest to the top are watched");
        self.cut.as_ref().map(|_| SkippedCheck::unwatched("some keys and settings", reason()))
    }

    fn has_room_for(&self, path: &HashedPath) -> bool {
        self.cut.as_ref().is_none_or(|cut| path.rank() < cut.rank())
    }

    /// Whether all these values of `--watch-item` were looked for.
    pub fn has_watched(&self, paths: &[String]) -> bool {
        paths.iter().all(|path| self.watched.contains(&HashedPath::of(path.as_bytes())))
    }

    /// Whether a file of another backup is known to be missing or empty in this one.
    pub fn proves_absence(&self, path: &HashedPath, file: &EssentialFile) -> bool {
        let would_be_listed = match file.reason {
            _ if self.watched.contains(path) => true,
            EssentialReason::Name => self.has_room_for(path),
            EssentialReason::Content => self.has_room_for(path) && !self.has_unchanged,
            EssentialReason::Watched => false,
        };
        would_be_listed && !self.files.contains_key(path)
    }

    /// Moves the files from the directory `old` to `new`. A list that was cut is left as it is, because its order
    /// depends on the names.
    pub fn rename_directory(&mut self, old: &str, new: &str) {
        if self.cut.is_some() {
            return;
        }
        let renamed = |path: String, old: &str, new: &str| match path.strip_prefix(old) {
            Some(rest) => format!("{new}{rest}"),
            None => path,
        };
        let old_hash = HashedPath::of(old.as_bytes());
        let new_hash = HashedPath::of(new.as_bytes());
        for (hashed, mut file) in std::mem::take(&mut self.files) {
            file.path = file.path.map(|path| renamed(path, old, new));
            self.files.insert(HashedPath(renamed(hashed.0, &old_hash.0, &new_hash.0)), file);
        }
    }

    /// Removes the paths, and keeps only their hashes.
    pub fn forget_names(&mut self) {
        for file in self.files.values_mut() {
            file.path = None;
        }
    }
}

/// Whether a file is named like a key or like settings. Stored profiles rely on each name that it accepts, so one that
/// is removed would look lost.
pub(super) fn has_essential_name(name: &[u8]) -> bool {
    const LAST_WORDS: [&[u8]; 11] = [
        b"config",
        b"configuration",
        b"conf",
        b"settings",
        b"secret",
        b"secrets",
        b"credentials",
        b"compose",
        b"env",
        b"key",
        b"parameters",
    ];
    let Some(dot) = name.iter().rposition(|byte| *byte == b'.') else {
        return matches!(name, b"config" | b"credentials" | b"authorized_keys" | b"id_rsa" | b"id_ed25519");
    };
    let (stem, suffix) = name.split_at(dot);
    let ends_with = |word: &&[u8]| {
        let start = stem.len().saturating_sub(word.len());
        let (before, end) = stem.split_at(start);
        // `AppConfig.php` is a class, and `monkey.py` is no key.
        end == *word && before.last().is_none_or(|letter| !letter.is_ascii_alphabetic())
    };
    match suffix {
        b".env" | b".key" | b".p12" | b".pfx" | b".jks" | b".keytab" | b".kdbx" | b".htpasswd" => true,
        b".conf" | b".cfg" | b".cnf" | b".ini" => true,
        b".php" | b".py" | b".rb" | b".json" | b".xml" | b".yml" | b".yaml" | b".toml" | b".pem" => {
            LAST_WORDS.iter().any(ends_with) || matches!(stem, b"LocalSettings" | b"config.inc" | b"privkey")
        }
        b".local" | b".prod" | b".production" => stem == b".env",
        _ => false,
    }
}

/// Whether a file with a private key, which has this size and is in `place`, is worth watching.
pub(in crate::census) fn may_be_own_key(place: &Place, bytes: u64) -> bool {
    /// A larger file with a private key is a dump, a log or a document.
    const MAX_KEY_BYTES: u64 = 16 << 10;
    bytes <= MAX_KEY_BYTES && has_own_files(place)
}

pub(super) fn has_own_files(place: &Place) -> bool {
    !place.innermost().is_volatile() && !has_foreign_files(place.name())
}

/// Whether updates and users add and remove the files of this directory, whatever their names.
fn has_foreign_files(directory: &str) -> bool {
    use DirectoryRole::{Application, Foreign, HashedData, Uploads};
    // `/media` and `/usr` are directories of the system.
    let below_system = directory.strip_prefix("media/").unwrap_or(directory);
    ["usr/lib/", "usr/share/", "usr/src/"].iter().any(|packages| directory.starts_with(packages))
        || below_system
            .split('/')
            .any(|name| matches!(directory_role(name), Some(Application | Foreign | HashedData | Uploads)))
}

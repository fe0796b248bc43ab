//! Builds the profile of an archive while its members are read.

use std::collections::BTreeMap;

use veritar_archive::FileName;
use veritar_core::{Entry, EntryKind, base_name, base_name_str, clipped_path, known_size, normalized, parent_path};

use super::essentials::{EssentialReason, Essentials, has_essential_name, has_own_files, may_be_own_key};
use super::{FileVersion, Profile, ProfileDirectory, ProfileLink, SampledFile, hash};
use crate::census::names::stable_name;
use crate::census::place::{Place, joined, stable_path};
use crate::census::roles::is_volatile_file;
use crate::census::selection::MAX_NAME_BYTES;
use crate::fields::{FieldKind, Level, SplitPath};

const MAX_DIRECTORIES: usize = 24;

/// An archive with at most this many files has little else than its links.
const FEW_FILES: usize = 4;
const MAX_LINKS: usize = 3;

/// The depth of a directory, and the hash of its path.
type DirectoryKey = (usize, u32);

/// Builds a [`Profile`].
#[derive(Debug, Default)]
pub struct ProfileTaker {
    profile: Profile,
    place: Place,
    /// The path that `place` is at, and the hash of its name.
    directory: Vec<u8>,
    directory_hash: u32,
    /// The last components of the watched paths.
    watched_names: Vec<String>,
    /// The size and the time of the current file.
    version: Option<FileVersion>,
    directories: BTreeMap<DirectoryKey, ProfileDirectory>,
    /// Present if the previous member was a directory.
    open_directory: Option<DirectoryKey>,
    /// The paths of the first files, including volatile ones.
    first_files: Vec<Vec<u8>>,
}

impl ProfileTaker {
    /// Starts a profile that also lists the `watched` files.
    pub fn new(watched: &[String]) -> Self {
        Self {
            profile: Profile { essentials: Essentials::watching(watched), ..Profile::default() },
            watched_names: watched.iter().map(|path| stable_name(base_name_str(path)).into_owned()).collect(),
            directory_hash: hash(0, b""),
            ..Self::default()
        }
    }

    /// Adds the next member.
    pub fn add_entry(&mut self, entry: &Entry<'_>) {
        let path = normalized(entry.path);
        if let Some(open) = self.open_directory.take().and_then(|key| self.directories.get_mut(&key)) {
            open.is_empty &= !is_within(&path, &self.directory);
        }
        match entry.kind {
            EntryKind::Directory => self.add_directory(&path, entry.mtime.seconds),
            EntryKind::Symlink => self.add_link(&path, entry.link),
            EntryKind::Hardlink => self.add_if_essential(&path, None),
            kind if kind.is_file() => self.add_file(&path, entry),
            _ => {}
        }
    }

    /// Adds a file that an incremental archive only lists.
    pub fn add_unchanged(&mut self, directory: &[u8], name: &[u8]) {
        self.profile.essentials.has_unchanged = true;
        self.add_if_essential(&normalized(&[directory, b"/", name].concat()), None);
    }

    /// Says that the current file has a private key.
    pub fn add_key(&mut self, path: &[u8]) {
        if self.version.is_some_and(|version| may_be_own_key(&self.place, version.bytes)) {
            self.add_essential(base_name(&normalized(path)), self.version, EssentialReason::Content);
        }
    }

    /// Adds the volume label of a tar.
    pub fn set_label(&mut self, label: &[u8]) {
        let start = String::from_utf8_lossy(clipped_path(label)).to_lowercase().replacen("level ", "level", 1);
        let first_field = SplitPath::all_fields(&start).into_iter().find(|field| field.start == 0);
        self.profile.has_incremental_label =
            first_field.is_some_and(|field| field.kind == FieldKind::Level(Level::Incremental));

        let name = base_name(label);
        let names_archive = name.len() <= MAX_NAME_BYTES && FileName::new(name).promise().is_backup();
        self.profile.label = names_archive.then(|| String::from_utf8_lossy(name).into_owned());
    }

    fn move_to(&mut self, directory: &[u8]) {
        if self.directory != directory {
            directory.clone_into(&mut self.directory);
            self.place.move_to(directory);
            self.directory_hash = hash(0, self.place.name().as_bytes());
        }
    }

    fn add_directory(&mut self, path: &[u8], modified: i64) {
        self.move_to(path);
        if self.place.innermost().is_volatile() {
            return;
        }
        let key = (path.iter().filter(|byte| **byte == b'/').count(), self.directory_hash);
        self.directories.entry(key).or_insert(ProfileDirectory { path: self.directory_hash, modified, is_empty: true });
        self.open_directory = Some(key);
        if self.directories.len() > MAX_DIRECTORIES {
            self.directories.pop_last();
        }
    }

    fn add_file(&mut self, path: &[u8], entry: &Entry<'_>) {
        let (bytes, modified) = (known_size(entry.size).unwrap_or_default(), entry.mtime.seconds);
        self.version = Some(FileVersion { bytes, modified });
        self.move_to(parent_path(path));
        if entry.size > 0 {
            self.add_if_essential(path, self.version);
            if self.first_files.len() <= FEW_FILES {
                self.first_files.push(path.to_vec());
            }
        }

        let name = base_name(path);
        if !self.place.innermost().is_volatile() && !is_volatile_file(name) {
            let file = SampledFile::new(hash(self.directory_hash, name), bytes, modified);
            self.profile.files = self.profile.files.saturating_add(1);
            self.profile.state = self.profile.state.wrapping_add(hash(0, file.encoded().as_flattened()));
            self.profile.sample.add(file);
        }
    }

    fn add_if_essential(&mut self, path: &[u8], version: Option<FileVersion>) {
        let name = base_name(path);
        let is_named_so = has_essential_name(name);
        let may_be_watched =
            self.watched_names.iter().any(|watched| *watched == stable_name(&String::from_utf8_lossy(name)));
        if !is_named_so && !may_be_watched {
            return;
        }
        self.move_to(parent_path(path));
        if is_named_so && has_own_files(&self.place) {
            self.add_essential(name, version, EssentialReason::Name);
        } else if may_be_watched {
            self.add_essential(name, version, EssentialReason::Watched);
        }
    }

    fn add_essential(&mut self, name: &[u8], version: Option<FileVersion>, reason: EssentialReason) {
        let path = joined(self.place.name(), &String::from_utf8_lossy(name));
        if path.len() <= MAX_NAME_BYTES {
            self.profile.essentials.add(stable_path(path.as_bytes()), version, reason);
        }
    }

    fn add_link(&mut self, path: &[u8], target: &[u8]) {
        if self.profile.bare_links.len() < MAX_LINKS && path.len().max(target.len()) <= MAX_NAME_BYTES {
            let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
            self.profile.bare_links.push(ProfileLink { path: text(path), target: text(target) });
        }
    }

    /// Returns the profile.
    pub fn finish(mut self) -> Profile {
        self.profile.essentials.apply_limit();
        self.profile.bare_links.retain(|ProfileLink { path, target }| {
            let has_files = |target: String| self.first_files.iter().any(|file| is_within(file, target.as_bytes()));
            self.first_files.len() <= FEW_FILES && !resolved(path, target).is_some_and(has_files)
        });
        Profile { directories: self.directories.into_values().collect(), ..self.profile }
    }
}

fn is_within(path: &[u8], directory: &[u8]) -> bool {
    directory.is_empty() || matches!(path.strip_prefix(directory), Some([] | [b'/', ..]))
}

/// Returns the path that the target of a link would have in the archive, or `None` if it lies above the top.
fn resolved(link: &str, target: &str) -> Option<String> {
    let mut components: Vec<&str> = if target.starts_with('/') { Vec::new() } else { link.split('/').collect() };
    components.pop();
    for component in target.split('/') {
        match component {
            "" | "." => {}
            ".." => _ = components.pop()?,
            name => components.push(name),
        }
    }
    Some(components.join("/"))
}

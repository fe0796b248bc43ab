//! Matches the names in a checksum file with the paths that exist.
//!
//! A single name can have another *spelling*, such as backslashes from Windows. All names can also be *moved*: after
//! `sha256sum photos/* >photos/sums`, when a directory was renamed after the list was written, or if they are absolute.

use std::borrow::Cow;

use crate::text::composed;

/// The number of other directories, and of prefixes, that are tried for the names of one list.
const MAX_CANDIDATES: usize = 16;

/// Converts a name that was written on Windows or macOS to its spelling on Unix. Backslashes become slashes, accents
/// are composed, and trailing spaces and empty columns are removed.
///
/// File names on Unix can contain backslashes, so callers should try the name as written first.
pub fn unix_name(name: &[u8]) -> Cow<'_, [u8]> {
    let mut trimmed = name;
    while let [rest @ .., b' ' | b'\t' | b',' | b';'] = trimmed {
        trimmed = rest;
    }
    let name = composed(trimmed);
    if !name.contains(&b'\\') {
        return name;
    }
    Cow::Owned(name.iter().map(|byte| if *byte == b'\\' { b'/' } else { *byte }).collect())
}

/// Returns the ways to read a name, the likeliest first. `shasum --UNIVERSAL` puts a `U` before each name.
pub fn spellings(name: &[u8]) -> impl Iterator<Item = Cow<'_, [u8]>> {
    let unix = Some(unix_name(name)).filter(|unix| **unix != *name);
    [Some(Cow::Borrowed(name)), unix, name.strip_prefix(b"U").map(unix_name)].into_iter().flatten()
}

/// Resolves `name` against `directory`, and removes `.` and `..`. A name that begins with a slash is relative to the
/// root of the archive. Returns `None` if the result is the root itself or lies outside the archive.
pub fn resolve(directory: &[u8], name: &[u8]) -> Option<Vec<u8>> {
    let directory = if name.starts_with(b"/") { &[] } else { directory };
    let mut parts: Vec<&[u8]> = Vec::new();
    for part in directory.split(|byte| *byte == b'/').chain(name.split(|byte| *byte == b'/')) {
        match part {
            b"" | b"." => {}
            b".." => {
                parts.pop()?;
            }
            _ => parts.push(part),
        }
    }
    (!parts.is_empty()).then(|| parts.join(&b'/'))
}

/// A way to map the names in a list to paths in an archive.
#[derive(Debug, Clone, Copy)]
pub struct NameMapping<'a> {
    /// The directory that the names are relative to.
    directory: &'a [u8],
    /// For moved names, the length of the prefix that is removed from each.
    removed_bytes: Option<usize>,
}

impl<'a> NameMapping<'a> {
    /// Finds out what the `names` of a list in `directory` are relative to.
    ///
    /// If even one file is where the list says, the names are taken to be right. Otherwise, the first correction that
    /// finds any file is used. It removes a prefix that all names share, or takes one of the `other_directories`.
    pub fn find<N: Iterator<Item: AsRef<[u8]>>>(
        directory: &'a [u8],
        other_directories: impl Iterator<Item = &'a [u8]>,
        names: impl Fn() -> N,
        exists: &dyn Fn(&[u8]) -> bool,
    ) -> Self {
        let finds_a_file = |mapping: &Self| names().any(|name| mapping.existing_path(name.as_ref(), exists).is_some());
        let in_place = Self { directory, removed_bytes: None };
        if finds_a_file(&in_place) {
            return in_place;
        }

        let common = common_directory(names().map(|name| unix_name(name.as_ref()).into_owned()));
        let without = |bytes: usize| Self { directory, removed_bytes: Some(bytes) };
        let mut candidates = vec![without(0), without(common.len())];
        let others = other_directories.take(MAX_CANDIDATES);
        candidates.extend(others.map(|directory| Self { directory, removed_bytes: Some(0) }));
        candidates.extend(memchr::memchr_iter(b'/', &common).take(MAX_CANDIDATES).map(without));
        candidates.into_iter().find(finds_a_file).unwrap_or(in_place)
    }

    /// Whether the names are not relative to the directory of their list.
    #[must_use]
    pub fn is_moved(&self) -> bool {
        self.removed_bytes.is_some()
    }

    /// Returns the path of the file with this name, or the path at which it is missing.
    pub fn path(&self, name: &[u8], exists: &dyn Fn(&[u8]) -> bool) -> Option<Vec<u8>> {
        let has_one_spelling = spellings(name).count() == 1;
        let existing = if has_one_spelling { None } else { self.existing_path(name, exists) };
        existing.or_else(|| if self.is_moved() { self.apply(&unix_name(name)) } else { self.apply(name) })
    }

    fn existing_path(&self, name: &[u8], exists: &dyn Fn(&[u8]) -> bool) -> Option<Vec<u8>> {
        spellings(name).filter_map(|spelling| self.apply(&spelling)).find(|path| exists(path))
    }

    fn apply(&self, name: &[u8]) -> Option<Vec<u8>> {
        let Some(removed_bytes) = self.removed_bytes else { return resolve(self.directory, name) };
        let rest = name.get(removed_bytes..)?;
        resolve(self.directory, rest.strip_prefix(b"/").unwrap_or(rest))
    }
}

/// Returns the directory that all names share, including its final slash.
pub fn common_directory(mut names: impl Iterator<Item: AsRef<[u8]>>) -> Vec<u8> {
    let mut common = names.next().map(|first| first.as_ref().to_vec()).unwrap_or_default();
    for name in names {
        let same_bytes = common.iter().zip(name.as_ref()).take_while(|(left, right)| left == right).count();
        common.truncate(same_bytes);
    }
    common.truncate(memchr::memrchr(b'/', &common).map_or(0, |slash| slash.saturating_add(1)));
    common
}

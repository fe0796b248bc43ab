//! Finds the member that a user means by a name which may not be its path.

use std::collections::BTreeSet;

use veritar_core::{EntryKind, base_name, composed, unescaped};

/// The members that one typed name may refer to.
#[derive(Default, Clone)]
pub struct NameCandidates {
    name: Vec<u8>,
    is_path: bool,
    /// Up to two paths with this file name.
    with_name: BTreeSet<Vec<u8>>,
    inner_archive: Option<Vec<u8>>,
}

impl NameCandidates {
    /// Each name costs time for every member, and more names than this come from a script.
    pub const MAX_NAMES: usize = 64;

    /// Starts without any members. The name may have the escapes of a listing.
    pub fn new(typed: &[u8]) -> Self {
        Self { name: composed(&unescaped(typed).unwrap_or_else(|| typed.to_vec())).into_owned(), ..Self::default() }
    }

    /// Considers the next member, whose `path` is normalised.
    pub fn add(&mut self, path: &[u8], kind: EntryKind) {
        let comparable = composed(path);
        self.is_path |= matches!(comparable.strip_prefix(&*self.name), Some([] | [b'/', ..]));
        if base_name(&comparable) == self.name && self.with_name.len() < 2 {
            self.with_name.insert(path.to_vec());
        }
        let is_inner_archive = match self.name.strip_prefix(&*comparable) {
            Some([b'!', _, ..]) => true,
            Some([b'/', _, ..]) => kind == EntryKind::File,
            _ => false,
        };
        if is_inner_archive && !path.is_empty() {
            self.inner_archive = Some(path.to_vec());
        }
    }

    /// Returns the only path with this file name, unless the name is a path itself.
    pub fn only_path(&self) -> Option<&[u8]> {
        self.with_name.first().filter(|_| !self.is_path && self.with_name.len() == 1).map(Vec::as_slice)
    }

    /// Splits a name such as `inner.tar!file` or `inner.tar/file` into the path of a member and the path inside it.
    pub fn inner_path(&self) -> Option<(&[u8], &[u8])> {
        let archive = self.inner_archive.as_deref().filter(|_| !self.is_path)?;
        Some((archive, self.name.get(composed(archive).len() + 1..)?))
    }
}

/// Takes the first file with a typed file name for the wanted one, which saves reading the archive again.
#[derive(Clone)]
pub struct NameGuess {
    candidates: NameCandidates,
    path: Option<Vec<u8>>,
}

/// A later member has shown that the guessed file is not the wanted one.
#[derive(Debug)]
pub struct WrongGuess;

impl NameGuess {
    /// Returns `None` unless `typed` is a bare file name.
    pub fn new(typed: &[u8]) -> Option<Self> {
        (!typed.contains(&b'/')).then(|| Self { candidates: NameCandidates::new(typed), path: None })
    }

    /// Returns whether the next member, whose `path` is normalised, is the guessed one.
    ///
    /// # Errors
    /// The archive must be read again without a guess.
    pub fn add(&mut self, path: &[u8], kind: EntryKind) -> Result<bool, WrongGuess> {
        self.candidates.add(path, kind);
        let only_path = self.candidates.only_path();
        if self.path.is_some() && only_path.is_none() {
            return Err(WrongGuess);
        }
        if kind.is_file() && only_path == Some(path) {
            self.path = Some(path.to_vec());
        }
        Ok(self.path() == Some(path))
    }

    /// Returns the path of the guessed file.
    pub fn path(&self) -> Option<&[u8]> {
        self.path.as_deref()
    }
}

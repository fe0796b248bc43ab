//! Finds the members of an archive that are, or may contain, databases and dumps.

use std::collections::BTreeMap;
use std::fs::{DirEntry, Permissions};
use std::io::{self, Read as _};
use std::ops::ControlFlow;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use veritar_archive::{
    ContentKind, ContentOrigin, ExpectedContent, FileName, HEAD_BYTES, MemberAction, SingleFile, Sink, SqlEngine,
    classify,
};
use veritar_core::{Entry, keep_head, normalized, split_path, to_u64, to_usize};
use veritar_io::Chunk;
use veritar_probe::DumpVersions;
use veritar_steps::SQLITE_LOGS;
use veritar_verify::PathFilter;

use crate::confinement::Watch;
use crate::postgres::{TABLE_OF_CONTENTS, is_part_of_dump};
use crate::source::open_member;
use crate::{Failure, input_output};

/// The memory that is charged for each candidate, in addition to its path.
const CANDIDATE_BYTES: usize = 96;

/// The reason why a member needs a closer look.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Candidate {
    /// It is a database or a dump, or is named like one.
    Database,
    /// It is compressed or encrypted, or is an archive.
    Wrapped,
    /// It is the `toc.dat` of a PostgreSQL dump, whose other files are in the same directory.
    TableOfContents,
}

/// The members that are worth extracting from an archive whose other files are not needed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Wanted {
    Databases,
    DatabasesAndArchives,
}

/// A sink that classifies each member by its first bytes.
pub(super) struct Survey<'a> {
    checked_content: &'a PathFilter,
    candidates: BTreeMap<Vec<u8>, Candidate>,
    /// The memory that further candidates may use. It is `None` if the limit was exceeded.
    remaining_bytes: Option<u64>,
    /// The path of the current member, unless it is ignored.
    path: Option<Vec<u8>>,
    head: Vec<u8>,
}

impl<'a> Survey<'a> {
    /// Creates a survey of the members that `checked_content` matches.
    pub(super) fn new(checked_content: &'a PathFilter, max_bytes: u64) -> Self {
        let (candidates, head) = (BTreeMap::new(), Vec::new());
        Self { checked_content, candidates, remaining_bytes: Some(max_bytes), path: None, head }
    }

    /// Adds the files below `root`. It also gives their owner full access, so that they can be moved into a sandbox.
    pub(super) fn add_tree(&mut self, root: &Path, watch: &Watch<'_>) -> Result<(), Failure> {
        let mut pending = vec![root.to_owned()];
        while let Some(directory) = pending.pop() {
            watch.check()?;
            let mut add_directory = || {
                std::fs::set_permissions(&directory, Permissions::from_mode(0o700))?;
                for entry in std::fs::read_dir(&directory)? {
                    let entry = entry?;
                    match entry.file_type()? {
                        kind if kind.is_dir() => pending.push(entry.path()),
                        kind if kind.is_file() => unless_too_deep(self.add_file(&entry, root))?,
                        _ => {}
                    }
                }
                Ok(())
            };
            unless_too_deep(add_directory()).map_err(input_output)?;
        }
        Ok(())
    }

    fn add_file(&mut self, entry: &DirEntry, root: &Path) -> io::Result<()> {
        let path = entry.path();
        std::fs::set_permissions(&path, Permissions::from_mode(0o600))?;
        let member = path.strip_prefix(root).unwrap_or(&path).as_os_str().as_encoded_bytes();
        if self.is_complete() && self.checked_content.matches(member) {
            self.head.clear();
            open_member(&path)?.take(to_u64(HEAD_BYTES)).read_to_end(&mut self.head)?;
            self.add(member.to_vec());
        }
        Ok(())
    }

    /// Adds the member whose first bytes are in `self.head`.
    fn add(&mut self, path: Vec<u8>) {
        if let Some(candidate) = self.classify(&path) {
            let bytes = to_u64(CANDIDATE_BYTES + path.len());
            self.remaining_bytes = self.remaining_bytes.and_then(|remaining| remaining.checked_sub(bytes));
            self.candidates.insert(path, candidate);
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.remaining_bytes.is_some()
    }

    /// Returns the candidates by their paths. The files of a dump in the directory format are represented by its table
    /// of contents.
    pub(super) fn candidates(&self) -> impl Iterator<Item = (&[u8], Candidate)> {
        let all = self.candidates.iter().map(|(path, candidate)| (path.as_slice(), *candidate));
        all.filter(|(path, candidate)| *candidate == Candidate::TableOfContents || !self.belongs_to_dump(path))
    }

    /// Drops the wrapped members whose names do not suggest anything that is `wanted`, such as manual pages.
    pub(super) fn narrow(&mut self, wanted: Wanted) {
        self.candidates.retain(|path, candidate| {
            let promise = FileName::new(path).inside_layers().promise();
            match promise {
                _ if *candidate != Candidate::Wrapped => true,
                ExpectedContent::Archive => wanted == Wanted::DatabasesAndArchives,
                _ => promise.is_backup() || promise == ExpectedContent::Hint,
            }
        });
    }

    /// Whether the member at `path` is a candidate, or is needed to restore one.
    pub(super) fn needs(&self, path: &[u8]) -> bool {
        let databases = SQLITE_LOGS.iter().filter_map(|suffix| path.strip_suffix(suffix.as_bytes()));
        databases.chain([path]).any(|path| self.candidates.contains_key(path)) || self.belongs_to_dump(path)
    }

    fn belongs_to_dump(&self, path: &[u8]) -> bool {
        let (_, name) = split_path(path);
        let directory = &path[..path.len() - name.len()];
        is_part_of_dump(name)
            && self.candidates.get(&[directory, TABLE_OF_CONTENTS.as_bytes()].concat())
                == Some(&Candidate::TableOfContents)
    }

    fn classify(&self, path: &[u8]) -> Option<Candidate> {
        match classify(FileName::new(path), &self.head, ContentOrigin::Member) {
            ContentKind::File(SingleFile::Export) => None,
            ContentKind::File(_) => Some(Candidate::Database),
            ContentKind::Layer
            | ContentKind::PossibleLayer
            | ContentKind::Tar
            | ContentKind::Cpio
            | ContentKind::Zip => Some(Candidate::Wrapped),
            ContentKind::Script => SqlEngine::of_export(&self.head).map(|_| Candidate::Database),
            _ if is_named_like_dump(path) => Some(Candidate::Database),
            _ => {
                let is_named_so = split_path(path).1 == TABLE_OF_CONTENTS.as_bytes();
                (is_named_so && DumpVersions::from_header(&self.head).is_some()).then_some(Candidate::TableOfContents)
            }
        }
    }
}

/// Ignores the error for a path that is too long for the system, and so for any database client.
fn unless_too_deep(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if error.kind() == io::ErrorKind::InvalidFilename { Ok(()) } else { Err(error) })
}

/// Whether a name such as `shop.dump` or `shop.sql.gpg` leads a user to expect a dump or a database.
pub(super) fn is_named_like_dump(path: &[u8]) -> bool {
    let promise = FileName::new(path).promise();
    promise.is_backup() && promise != ExpectedContent::Archive
}

impl Sink for Survey<'_> {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        let path = normalized(entry.path);
        // A member replaces an earlier one with the same path.
        self.candidates.remove(&*path);
        self.head.clear();
        let is_examined = entry.kind.is_file() && self.is_complete() && self.checked_content.matches(&path);
        self.path = is_examined.then(|| path.into_owned());
        if is_examined { MemberAction::Read } else { MemberAction::Skip }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        keep_head(&mut self.head, &chunk.bytes, HEAD_BYTES);
        ControlFlow::Continue(())
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        self.head.resize(self.head.len().saturating_add(to_usize(bytes)).min(HEAD_BYTES), 0);
        ControlFlow::Continue(())
    }

    fn end(&mut self, _is_complete: bool) -> ControlFlow<()> {
        if let Some(path) = self.path.take() {
            self.add(path);
        }
        ControlFlow::Continue(())
    }
}

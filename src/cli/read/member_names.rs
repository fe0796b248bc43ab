//! Resolves the names that `veritar find` accepts or prints, but that are not the path of a member.

use std::collections::BTreeSet;

use veritar_core::{EntryKind, SecretProvider, base_name, composed, escaped, normalized, unescaped};
use veritar_verify::{ReadOptions, has_archive_suffix};

use super::archive_files::ArchiveFiles;
use super::charset::read_ahead;
use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;

/// The members to read, and the inner archives that lead to them.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct MemberNames {
    pub(crate) inside: Vec<Vec<u8>>,
    pub(crate) paths: Vec<Vec<u8>>,
}

/// The members that one typed name may refer to.
#[derive(Default)]
struct Candidates {
    name: Vec<u8>,
    is_path: bool,
    /// Up to two paths with this file name.
    with_name: BTreeSet<Vec<u8>>,
    /// The member whose path precedes a `!` in the name, or the file whose path precedes a slash.
    inner_archive: Option<Vec<u8>>,
}

/// Whether a name has the form `inner!file` or `inner.tar/file`.
pub(crate) fn may_lead_into_archive(name: &[u8]) -> bool {
    name.contains(&b'!') || String::from_utf8_lossy(name).rsplit('/').skip(1).any(has_archive_suffix)
}

impl MemberNames {
    /// Reads the headers of the archive, and replaces a bare name by the only path with that name, and `inner.tar!file`
    /// by its two parts. Returns `None` if nothing changes. Call this after a name has matched no path.
    pub(crate) fn resolved(
        &self,
        files: &ArchiveFiles,
        options: &ReadOptions,
        secrets: &mut dyn SecretProvider,
    ) -> Result<Option<Self>, CliError> {
        /// Each name costs time for every member, and more names come from a script.
        const MAX_NAMES: usize = 64;

        let may_resolve = |path: &Vec<u8>| !path.contains(&b'/') || may_lead_into_archive(path);
        if !files.can_be_read_again() || self.paths.len() > MAX_NAMES || !self.paths.iter().any(may_resolve) {
            return Ok(None);
        }
        let mut all: Vec<Candidates> = self.paths.iter().map(|typed| Candidates::new(typed)).collect();
        read_ahead(files.open(options), &self.inside, options, secrets, |entry| {
            for candidates in all.iter_mut() {
                candidates.add(&normalized(entry.path), entry.kind);
            }
            false
        })?;

        let archives: BTreeSet<Option<&Vec<u8>>> =
            all.iter().map(|one| one.inner_archive.as_ref().filter(|_| !one.is_path)).collect();
        let archive = match archives.first() {
            Some(only) if archives.len() == 1 => *only,
            _ => {
                output::print_note("the paths lead into different archives; run one command for each archive");
                None
            }
        };
        let mut resolved = self.clone();
        resolved.inside.extend(archive.cloned());
        for (path, candidates) in resolved.paths.iter_mut().zip(&all).filter(|(_, candidates)| !candidates.is_path) {
            if let Some(archive) = archive {
                *path = candidates.name[composed(archive).len() + 1..].to_vec();
            } else if let (Some(only), 1) = (candidates.with_name.first(), candidates.with_name.len()) {
                output::print_note(&format!("{} is the only member with that name", escaped(only)));
                path.clone_from(only);
            }
        }
        Ok((resolved != *self).then_some(resolved))
    }
}

impl Candidates {
    fn new(typed: &[u8]) -> Self {
        Self { name: composed(&unescaped(typed).unwrap_or_else(|| typed.to_vec())).into_owned(), ..Self::default() }
    }

    fn add(&mut self, path: &[u8], kind: EntryKind) {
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
}

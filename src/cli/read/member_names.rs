//! Resolves the names that `veritar find` accepts or prints, but that are not the path of a member.

use std::collections::BTreeSet;

use veritar_core::{SecretProvider, escaped, normalized};
use veritar_verify::{NameCandidates, ReadOptions, has_archive_suffix};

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

/// Tells the user which member a file name was taken for.
pub(crate) fn note_only_member(path: &[u8]) {
    output::print_note(&format!("{} is the only member with that name", escaped(path)));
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
        let has_many_names = self.paths.len() > NameCandidates::MAX_NAMES;
        let may_resolve = |path: &Vec<u8>| !path.contains(&b'/') || may_lead_into_archive(path);
        if !files.can_be_read_again() || has_many_names || !self.paths.iter().any(may_resolve) {
            return Ok(None);
        }
        let mut all: Vec<NameCandidates> = self.paths.iter().map(|typed| NameCandidates::new(typed)).collect();
        read_ahead(files.open(options), &self.inside, options, secrets, |entry| {
            for candidates in all.iter_mut() {
                candidates.add(&normalized(entry.path), entry.kind);
            }
            false
        })?;

        let archives: BTreeSet<Option<&[u8]>> = all.iter().map(|one| Some(one.inner_path()?.0)).collect();
        let archive = match archives.first() {
            Some(only) if archives.len() == 1 => *only,
            _ => {
                output::print_note("the paths lead into different archives; run one command for each archive");
                None
            }
        };
        let mut resolved = self.clone();
        resolved.inside.extend(archive.map(<[u8]>::to_vec));
        for (path, candidates) in resolved.paths.iter_mut().zip(&all) {
            if let (Some(_), Some((_, inner))) = (archive, candidates.inner_path()) {
                *path = inner.to_vec();
            } else if let Some(only) = candidates.only_path() {
                note_only_member(only);
                *path = only.to_vec();
            }
        }
        Ok((resolved != *self).then_some(resolved))
    }
}

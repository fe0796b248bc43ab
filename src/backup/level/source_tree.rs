//! Looks on this machine for the files that an archive lacks.
//!
//! After `chmod -R`, an increment of `tar --newer` can have nearly all old files. The archive alone cannot always show
//! whether the others were deleted or left out.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use veritar_history::PathSample;

/// The directories to which the paths in the archive of a command may be relative.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SourceTree {
    roots: BTreeSet<PathBuf>,
}

/// The reason why an archive lacks files of an earlier one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MissingFiles {
    /// They are all gone from the source.
    Deleted,
    /// The directory of a missing file was not found on this machine.
    Unexplained,
    /// A missing file still exists unchanged.
    LeftOut,
}

impl SourceTree {
    /// Takes each word and quoted text that names a directory, because it may be meant for `cd` or for `tar -C`.
    pub(super) fn of_words<'a>(words: impl Iterator<Item = &'a str>) -> Self {
        let texts = words.flat_map(|word| word.split(['"', '\'']));
        let values = texts.map(|text| text.split_once('=').map_or(text.trim_start_matches("-C"), |(_, value)| value));
        Self { roots: values.chain(["/", "."]).filter_map(expanded).filter(|path| path.is_dir()).collect() }
    }

    /// Looks for the files of the `earlier` archive that the `newest` one lacks.
    pub(crate) fn missing_files(&self, newest: &PathSample, earlier: &PathSample) -> MissingFiles {
        let mut reason = MissingFiles::Deleted;
        for (directory, modified) in newest.directories_with_missing_files(earlier) {
            let directory = Path::new(OsStr::from_bytes(directory));
            let mut is_found = false;
            for place in self.roots.iter().map(|root| root.join(directory)) {
                let Ok(listing) = std::fs::read_dir(&place) else { continue };
                is_found |= has_time(&place, Some(modified));
                for file in listing.map_while(Result::ok) {
                    let member = directory.join(file.file_name()).into_os_string();
                    if has_time(&file.path(), newest.time_of_missing_file(earlier, member.as_bytes())) {
                        return MissingFiles::LeftOut;
                    }
                    // The directory may have changed since tar has read it.
                    is_found = is_found || has_time(&file.path(), newest.time_of(member.as_bytes()));
                }
            }
            if !is_found {
                reason = MissingFiles::Unexplained;
            }
        }
        reason
    }
}

/// Replaces an environment variable at the start of a path.
fn expanded(path: &str) -> Option<PathBuf> {
    let Some(rest) = path.strip_prefix('$') else { return Some(path.into()) };
    let (name, below) = rest.split_once('/').unwrap_or((rest, ""));
    let value = std::env::var_os(name.trim_matches(['{', '}']))?;
    Some(Path::new(&value).join(below))
}

fn has_time(path: &Path, modified: Option<i64>) -> bool {
    modified.is_some_and(|time| path.symlink_metadata().is_ok_and(|metadata| metadata.mtime() == time))
}

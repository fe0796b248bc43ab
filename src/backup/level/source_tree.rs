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

impl SourceTree {
    /// Takes each word of a command that names a directory, because it may be meant for `cd` or for `tar -C`.
    pub(super) fn of_words<'a>(words: impl Iterator<Item = &'a str>) -> Self {
        let values = words.map(|word| word.split_once('=').map_or(word.trim_start_matches("-C"), |(_, value)| value));
        Self { roots: values.chain(["/", "."]).map(PathBuf::from).filter(|path| path.is_dir()).collect() }
    }

    /// Whether a file of the `earlier` archive is missing from the `newest` one, but still exists unchanged.
    pub(super) fn has_left_out_file(&self, newest: &PathSample, earlier: &PathSample) -> bool {
        for directory in newest.directories_with_missing_files(earlier) {
            let directory = Path::new(OsStr::from_bytes(directory));
            let listings = self.roots.iter().filter_map(|root| std::fs::read_dir(root.join(directory)).ok());
            for file in listings.flat_map(|listing| listing.map_while(Result::ok)) {
                let member = directory.join(file.file_name());
                if let Some(modified) = newest.time_of_missing_file(earlier, member.as_os_str().as_bytes())
                    && file.metadata().is_ok_and(|metadata| metadata.mtime() == modified)
                {
                    return true;
                }
            }
        }
        false
    }
}

//! Reads the expected digests that the options `--digest`, `--checksums` and `--listing` provide.

use std::path::PathBuf;

use veritar_core::{escaped_message, escaped_path};
use veritar_io::{ArchivePath, open_file, read_up_to, whole_content};
use veritar_verify::{ChecksumList, ChecksumScope, ExpectedMembers, ListingError, Record, paths_in_checksum_lists};

use super::options;
use crate::cli::terminal::exit::CliError;

/// The values of `--digest` and `--checksums`. The files are read once for all archives, because they may be pipes.
#[derive(Default)]
pub(crate) struct GivenRecords {
    digest: Option<Record>,
    /// The name and content of each checksum file.
    checksums: Vec<(String, ChecksumList)>,
}

impl GivenRecords {
    pub(crate) fn new(digest: Option<&str>, files: &[PathBuf]) -> Result<Self, CliError> {
        let digest = digest.map(|digest| {
            Record::from_digest("--digest", digest).ok_or_else(|| {
                CliError::Usage(format!(
                    "--digest takes `sha256:` or `blake3:` followed by 64 hexadecimal digits, or `md5:` followed by 32, not {digest:?}"
                ))
            })
        });
        let mut checksums = Vec::new();
        for file in files {
            let unreadable =
                |reason: &str| CliError::Usage(format!("failed to read checksums {}: {reason}", escaped_path(file)));
            let text = read_up_to(file, options::REPORT_BYTES).map_err(|error| unreadable(&error.to_string()))?;
            let name = file.to_string_lossy().into_owned();
            let list = ChecksumList::parse(&text);
            if let Some(reason) = Record::from_checksums(&name, &list, &[], ChecksumScope::Given).unreadable_reason() {
                return Err(unreadable(reason));
            }
            checksums.push((name, list));
        }
        Ok(Self { digest: digest.transpose()?, checksums })
    }

    /// Returns the digests that `archive` must match.
    pub(crate) fn for_archive(&self, archive: &ArchivePath) -> Vec<Record> {
        let paths = paths_in_checksum_lists(archive);
        let mut checksums: Vec<Record> = self
            .checksums
            .iter()
            .map(|(name, list)| Record::from_checksums(name, list, &paths, ChecksumScope::Given))
            .collect();
        // It is enough that one file lists the archive. If no file does, the records of all files are kept, so that
        // each file is reported as not listing the archive.
        if checksums.iter().any(Record::has_record) {
            checksums.retain(Record::has_record);
        }
        self.digest.clone().into_iter().chain(checksums).collect()
    }
}

/// Reads the expected members from the files that `--listing` names.
pub(crate) fn listings(files: &[PathBuf]) -> Result<ExpectedMembers, CliError> {
    let mut expected = ExpectedMembers::default();
    for file in files {
        let listing = open_file(file).and_then(|mut file| whole_content(&mut *file.source));
        listing.map_err(ListingError::Input).and_then(|listing| expected.add_listing(&listing)).map_err(|error| {
            CliError::Usage(format!(
                "failed to read listing {}: {}",
                escaped_path(file),
                escaped_message(&error.to_string())
            ))
        })?;
    }
    Ok(expected)
}

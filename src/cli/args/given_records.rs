//! Reads the expected digests that the options `--digest`, `--checksums` and `--listing` provide.

use std::fs::File;
use std::path::PathBuf;

use veritar_core::{escaped_message, escaped_path};
use veritar_io::ArchivePath;
use veritar_verify::{ChecksumList, ChecksumScope, ExpectedMembers, ListingError, Record, paths_in_checksum_lists};

use crate::cli::terminal::exit::CliError;

/// The largest file of checksums, which has about three million lines.
pub(crate) const CHECKSUMS_BYTES: u64 = 256 << 20;

/// The largest listing, which has about ten million members.
const LISTING_BYTES: u64 = 4 << 30;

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
                    "--digest takes the 64 hexadecimal digits of a SHA-256, `blake3:` followed by 64, or `md5:` followed by 32, not {digest:?}"
                ))
            })
        });
        let mut checksums = Vec::new();
        for file in files {
            let list = File::open(file).and_then(|file| ChecksumList::read(file, CHECKSUMS_BYTES));
            let list = list.map_err(|error| {
                CliError::Usage(format!("failed to read checksums {}: {error}", escaped_path(file)))
            })?;
            checksums.push((file.to_string_lossy().into_owned(), list));
        }
        Ok(Self { digest: digest.transpose()?, checksums })
    }

    /// Returns each file of `--checksums` with its name.
    pub(crate) fn lists(&self) -> &[(String, ChecksumList)] {
        &self.checksums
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
        let listing = File::open(file).map_err(ListingError::Input);
        listing.and_then(|listing| expected.add_listing(listing, LISTING_BYTES)).map_err(|error| {
            CliError::Usage(format!(
                "failed to read listing {}: {}",
                escaped_path(file),
                escaped_message(&error.to_string())
            ))
        })?;
    }
    Ok(expected)
}

//! The digest, checksum files and listings that options give.

use std::path::PathBuf;

use veritar_core::{escaped_message, escaped_path};
use veritar_io::{ArchivePath, open_file, read_up_to, whole_content};
use veritar_verify::{ChecksumList, ChecksumScope, ExpectedMembers, ListingError, Record, paths_in_checksum_lists};

use super::options;
use crate::cli::terminal::exit::CliError;

/// They are read once for all archives: a pipe has its content only once.
#[derive(Default)]
pub(crate) struct GivenRecords {
    digest: Option<Record>,
    /// Name and content of each file.
    checksums: Vec<(String, ChecksumList)>,
}

impl GivenRecords {
    pub(crate) fn new(digest: Option<&str>, files: &[PathBuf]) -> Result<Self, CliError> {
        let digest = digest.map(|digest| {
            Record::from_digest("--digest", digest).ok_or_else(|| {
                CliError::Usage(format!("--digest takes sha256: or blake3: and 64 hexadecimal digits, not {digest:?}"))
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

    /// The records for one archive.
    pub(crate) fn of(&self, archive: &ArchivePath) -> Vec<Record> {
        let paths = paths_in_checksum_lists(archive);
        let checksums =
            self.checksums.iter().map(|(name, list)| Record::from_checksums(name, list, &paths, ChecksumScope::Given));
        let checksums: Vec<Record> = checksums.collect();
        // With several files, it is enough that one lists the archive.
        let is_listed = checksums.iter().any(Record::has_record);
        let checksums = checksums.into_iter().filter(|record| !is_listed || record.has_record());
        self.digest.clone().into_iter().chain(checksums).collect()
    }
}

/// The members in the listings of `--listing`.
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

//! Counts the tags of each repository in the metadata of DTR, for the census.
//!
//! The rules already parse each row of the table `tags`, and their probe reports the repository as a reference. The
//! counts come from those results, so no row is parsed for them.

use veritar_history::TagCounts;
use veritar_probe::{Evidence, ProbeResult};

/// The label that the entry `tags` in `rules/dtr.toml` gives to the repository of a tag.
const REPOSITORY_ROLE: &str = "repository";

#[derive(Default)]
pub(crate) struct TagCounter {
    counts: TagCounts,
    /// Whether the archive has a row of the settings, as all metadata does.
    has_settings: bool,
    /// The rows of tags, according to the headers.
    rows: u64,
    /// The number of probed rows that name their repository or are marked as deleted.
    understood_rows: u64,
}

/// Returns the table that a member is a row of.
fn table_of_row(path: &[u8]) -> Option<&[u8]> {
    // This rules out most members of other archives at once.
    if !path.last()?.is_ascii_digit() {
        return None;
    }
    super::rows::table_of_row(path)
}

impl TagCounter {
    /// Adds the header of a file.
    pub(crate) fn add_file(&mut self, path: &[u8]) {
        match table_of_row(path) {
            Some(b"tags") => self.rows += 1,
            Some(b"properties") => self.has_settings = true,
            _ => {}
        }
    }

    /// Adds the results of all probes for one member.
    pub(crate) fn add_probed<'r>(&mut self, path: &[u8], results: impl IntoIterator<Item = &'r ProbeResult>) {
        if table_of_row(path) != Some(b"tags") {
            return;
        }
        let (mut is_probed, mut has_other_content) = (false, false);
        for result in results {
            is_probed = true;
            has_other_content |= !result.faults().is_empty();
            for evidence in &result.evidence {
                let Evidence::Reference(reference) = evidence else { continue };
                if reference.role == REPOSITORY_ROLE {
                    self.counts.add(&reference.name);
                    self.understood_rows += 1;
                    return;
                }
                has_other_content = true;
            }
        }
        // The row of a deleted tag refers to nothing.
        self.understood_rows += u64::from(is_probed && !has_other_content);
    }

    /// Returns the counts, unless the archive is no metadata or some of its tags are unknown.
    pub(crate) fn finish(self) -> Option<TagCounts> {
        // To rules that do not know the columns, every tag looks like a deleted one.
        let are_columns_known = self.rows == 0 || !self.counts.is_empty();
        (self.has_settings && self.understood_rows == self.rows && are_columns_known).then_some(self.counts)
    }
}

//! Encodes the paths of a block, and finds those that a search has to look at.
//!
//! The column is a sequence of records, each of which ends with a NUL. A record that begins with a slash sets the
//! directory of the following members. Any other record is the last component of one member. Most directories are
//! thus stored once, which leaves a third of the text to compress and to search.

use super::NameFilter;

const DIRECTORY_MARK: u8 = b'/';

/// Appends `path`, which has no NUL. `directory` is that of the previous member, with its final slash.
pub(super) fn encode(path: &[u8], directory: &mut Vec<u8>, out: &mut Vec<u8>) {
    let name_start = memchr::memrchr(b'/', path).map_or(0, |slash| slash.saturating_add(1));
    let (own_directory, name) = path.split_at_checked(name_start).unwrap_or_default();
    if own_directory != directory {
        own_directory.clone_into(directory);
        out.push(DIRECTORY_MARK);
        out.extend_from_slice(directory);
        out.push(0);
    }
    out.extend_from_slice(name);
    out.push(0);
}

/// The path of a member, in two parts.
pub(super) struct Name<'a> {
    directory: &'a [u8],
    last_component: &'a [u8],
    /// Whether the filter does not rule the member out.
    pub(super) is_candidate: bool,
}

impl Name<'_> {
    pub(super) fn write_to(&self, path: &mut Vec<u8>) {
        self.directory.clone_into(path);
        path.extend_from_slice(self.last_component);
    }
}

/// Yields the names in a column.
pub(super) struct Names<'a> {
    column: &'a [u8],
    /// The offset of the next record.
    offset: usize,
    filter: Option<&'a NameFilter>,
    /// The next offset at which the filter matches.
    next_match: Option<usize>,
    /// The next offset of a byte that is not ASCII. Its name is always a candidate, because normalising its Unicode can
    /// make it match.
    next_other_byte: Option<usize>,
    directory: &'a [u8],
    is_directory_candidate: bool,
}

impl<'a> Names<'a> {
    pub(super) fn new(column: &'a [u8], filter: Option<&'a NameFilter>) -> Self {
        Self {
            column,
            offset: 0,
            filter,
            next_match: filter.and_then(|filter| filter.next_candidate(column, 0)),
            next_other_byte: filter.and_then(|_| next_other_byte(column, 0)),
            directory: b"",
            is_directory_candidate: false,
        }
    }

    /// Whether any further name can be a candidate.
    pub(super) fn has_candidates(&self) -> bool {
        self.filter.is_none() || self.is_directory_candidate || self.next_match.or(self.next_other_byte).is_some()
    }

    /// Returns the next record, and whether it makes its members candidates.
    fn next_record(&mut self) -> Option<(&'a [u8], bool)> {
        let rest = self.column.get(self.offset..)?;
        let record = rest.get(..memchr::memchr(0, rest)?)?;
        self.offset = self.offset.checked_add(record.len())?.checked_add(1)?;
        let Some(filter) = self.filter else { return Some((record, true)) };

        let [has_match, has_other_byte] =
            [self.next_match, self.next_other_byte].map(|next| next.is_some_and(|next| next < self.offset));
        if has_match {
            self.next_match = filter.next_candidate(self.column, self.offset);
        }
        if has_other_byte {
            self.next_other_byte = next_other_byte(self.column, self.offset);
        }
        Some((record, has_match || has_other_byte))
    }
}

impl<'a> Iterator for Names<'a> {
    type Item = Name<'a>;

    fn next(&mut self) -> Option<Name<'a>> {
        loop {
            match self.next_record()? {
                ([DIRECTORY_MARK, directory @ ..], is_candidate) => {
                    (self.directory, self.is_directory_candidate) = (directory, is_candidate);
                }
                (last_component, is_candidate) => {
                    let is_candidate = is_candidate || self.is_directory_candidate;
                    return Some(Name { directory: self.directory, last_component, is_candidate });
                }
            }
        }
    }
}

fn next_other_byte(column: &[u8], start: usize) -> Option<usize> {
    // The test for the whole rest is much faster, and usually enough.
    let rest = column.get(start..).filter(|rest| !rest.is_ascii())?;
    rest.iter().position(|byte| !byte.is_ascii())?.checked_add(start)
}

//! Finds the records that remain in a damaged zip file, without trusting any offset.

use std::collections::{BTreeMap, HashMap};

use memchr::memmem::find_iter;
use veritar_core::{to_u64, to_usize};

use super::directory::{Directory, EntryPlace, locate, zip64_end};
use super::records::{CentralEntry, End, LocalHeader, Record, is_zip_start};

/// The highest version of the format, multiplied by ten. It rules out most signatures that occur by chance.
const MAX_VERSION: u8 = 63;

/// The memory that is counted for an entry or an inner zip file.
const RECORD_BYTES: u64 = 32;

/// Whether `file` begins like a zip file, or ends with a directory that says that it should.
pub fn is_damaged_or_intact_zip(file: &[u8]) -> bool {
    is_zip_start(file) || locate(file).is_some_and(|(entries, prefix_bytes)| !entries.is_empty() && prefix_bytes == 0)
}

pub(crate) struct Remains {
    /// The offsets of all possible members, in order.
    pub(crate) headers: Vec<u64>,
    /// The entries whose members were found.
    pub(crate) directory: Directory,
    /// Whether the file has all the entries that its end record counts.
    pub(crate) has_all_entries: bool,
}

impl Remains {
    /// Returns `None` if the records need more than `max_bytes` of memory.
    pub(crate) fn find(file: &[u8], mut max_bytes: u64) -> Option<Self> {
        let records = |signature: &'static [u8]| {
            let record_at = |offset: usize| Some((offset, Record::of(signature)?.at_start_of(file.get(offset..)?)?));
            find_iter(file, signature).filter_map(record_at)
        };

        // Members such as documents are zip files themselves. Their end records say where they begin.
        let mut inner_files = BTreeMap::new();
        let mut counted_entries = None;
        for (offset, record) in records(Record::END_SIGNATURE) {
            let (directory_end, end) = zip64_end(file, offset).unwrap_or((offset, End::parse(record)));
            let start =
                directory_end.saturating_sub(to_usize(end.directory_bytes.saturating_add(end.directory_offset)));
            if file.get(offset.checked_add(record.len())?..)?.iter().all(|byte| *byte == 0) {
                counted_entries = Some(end.entries);
            } else if start > 0 && start < offset {
                max_bytes = max_bytes.checked_sub(RECORD_BYTES)?;
                inner_files.split_off(&start);
                inner_files.insert(start, offset);
            }
        }
        let is_outer = |offset: usize| inner_files.range(..=offset).next_back().is_none_or(|(_, end)| offset > *end);

        let (mut headers, mut by_name) = (Vec::new(), HashMap::new());
        for (offset, record) in records(b"PK\x03\x04") {
            let common = LocalHeader::parse(record).common;
            max_bytes = max_bytes.checked_sub(common.held_bytes())?;
            if is_outer(offset) && common.needed_version <= MAX_VERSION {
                headers.push(to_u64(offset));
                by_name.insert(common.name, to_u64(offset));
            }
        }

        let (mut entries, mut found_entries) = (Vec::new(), 0_u64);
        for (position, record) in records(b"PK\x01\x02").filter(|(position, _)| is_outer(*position)) {
            max_bytes = max_bytes.checked_sub(RECORD_BYTES)?;
            found_entries = found_entries.saturating_add(1);
            let entry = CentralEntry::parse(record);
            let stated = file.get(to_usize(entry.offset)..).and_then(|rest| Record::LocalHeader.at_start_of(rest));
            let offset = match stated.map(LocalHeader::parse) {
                Some(header) if header.common.name == entry.common.name => Some(entry.offset),
                // Bytes were lost or added before the member, or one of its two names is damaged.
                header => by_name.get(&entry.common.name).copied().or(header.map(|_| entry.offset)),
            };
            entries.extend(offset.map(|offset| EntryPlace { offset, from_end: file.len().saturating_sub(position) }));
        }
        entries.sort_by_key(|entry| entry.offset);
        headers.extend(entries.iter().map(|entry| entry.offset));
        headers.sort_unstable();
        headers.dedup();
        Some(Self {
            headers,
            directory: Directory { entries },
            has_all_entries: counted_entries == Some(found_entries),
        })
    }
}

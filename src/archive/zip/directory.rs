//! Finds the central directory from the end of an archive that is in memory or mapped.

use std::ops::Range;

use veritar_core::{to_u64, to_usize};

use super::records::{CentralEntry, End, Record, WRAP};

/// Programs search this many bytes at the end of a file for the end record. It fits even with the longest comment.
pub(crate) const MAX_END_BYTES: usize = Record::End.fixed_bytes() + 0xFFFF;

/// The central directory, as programs see it that read an archive from its end.
///
/// It supplies modes and sizes before the members are read. It proves nothing, because the walk reads the directory
/// again when it gets there, and compares that with the members.
pub(crate) struct Directory {
    /// The entries, sorted by their offsets.
    pub(crate) entries: Vec<EntryPlace>,
}

/// Says where a member and its entry are. The entry is parsed again when it is needed, which saves memory.
#[derive(Clone, Copy)]
pub(crate) struct EntryPlace {
    /// The offset of the member in the file, even if other data precedes the archive.
    pub(crate) offset: u64,
    /// The distance from the entry to the end of the file.
    pub(super) from_end: usize,
}

impl EntryPlace {
    /// Parses the entry. `rest` is the file from any offset on.
    pub(crate) fn read(self, rest: &[u8]) -> Option<CentralEntry> {
        let record = Record::CentralEntry.at_start_of(rest.get(rest.len().checked_sub(self.from_end)?..)?)?;
        Some(CentralEntry { offset: self.offset, ..CentralEntry::parse(record) })
    }
}

impl Directory {
    /// Returns `None` if `file` has no readable directory, or if that needs more than `max_bytes` of memory.
    pub(crate) fn read(file: &[u8], max_bytes: u64) -> Option<Self> {
        let (mut rest, prefix_bytes) = locate(file)?;
        let mut entries = Vec::new();
        let mut allowed_bytes = max_bytes;
        let has_wrapped_offsets = prefix_bytes >= WRAP && prefix_bytes.is_multiple_of(WRAP);
        while !rest.is_empty() && Record::of(file.get(rest.clone())?) != Some(Record::Signature) {
            let record = Record::CentralEntry.at_start_of(file.get(rest.clone())?)?;
            let stated = CentralEntry::offset_in(record);
            let offset =
                if has_wrapped_offsets { unwrapped(file, stated)? } else { stated.checked_add(prefix_bytes)? };
            allowed_bytes = allowed_bytes.checked_sub(to_u64(size_of::<EntryPlace>()))?;
            entries.push(EntryPlace { offset, from_end: file.len().saturating_sub(rest.start) });
            rest.start = rest.start.saturating_add(record.len());
        }
        entries.sort_by_key(|entry| entry.offset);
        Some(Self { entries })
    }

    /// Whether `file` ends with a central directory that lists a member.
    pub(crate) fn is_at_end_of(file: &[u8]) -> bool {
        locate(file).and_then(|(directory, _)| Record::CentralEntry.at_start_of(file.get(directory)?)).is_some()
    }

    /// Returns the entries of the members that begin at `offset` or later.
    pub(crate) fn starting_from(&self, offset: u64) -> &[EntryPlace] {
        let index = self.entries.partition_point(|entry| entry.offset < offset);
        self.entries.get(index..).unwrap_or_default()
    }

    pub(crate) fn at(&self, offset: u64) -> Option<&EntryPlace> {
        self.starting_from(offset).first().filter(|entry| entry.offset == offset)
    }

    /// Like [`Self::at`], but without a search if the entry has the `expected` index.
    pub(crate) fn at_expected(&self, offset: u64, expected: usize) -> Option<&EntryPlace> {
        let (before, rest) = self.entries.split_at_checked(expected).unwrap_or_default();
        let is_first = before.last().is_none_or(|previous| previous.offset < offset);
        rest.first().filter(|entry| is_first && entry.offset == offset).or_else(|| self.at(offset))
    }
}

/// Returns the first offset of a local header that equals `offset` modulo 4 GiB.
fn unwrapped(file: &[u8], offset: u64) -> Option<u64> {
    let is_header = |offset: &u64| file.get(to_usize(*offset)..).and_then(Record::of) == Some(Record::LocalHeader);
    (offset..to_u64(file.len())).step_by(to_usize(WRAP)).find(is_header)
}

/// Returns the position of the central directory, and the number of bytes that were put before the archive after it had
/// been written.
pub(super) fn locate(file: &[u8]) -> Option<(Range<usize>, u64)> {
    let search_start = file.len().saturating_sub(MAX_END_BYTES);
    let searched = file.get(search_start..)?;
    let (end_offset, record) = memchr::memmem::rfind_iter(searched, Record::END_SIGNATURE).find_map(|offset| {
        Some((search_start.checked_add(offset)?, Record::End.at_start_of(searched.get(offset..)?)?))
    })?;

    let (directory_end, end) = zip64_end(file, end_offset).unwrap_or((end_offset, End::parse(record)));
    if end.disk != 0 {
        return None;
    }
    let start = directory_end.checked_sub(to_usize(end.directory_bytes))?;
    Some((start..directory_end, to_u64(start).checked_sub(end.directory_offset)?))
}

/// Returns the offset and the content of the zip64 end record, if there is one before the record at `end_offset`.
pub(super) fn zip64_end(file: &[u8], end_offset: usize) -> Option<(usize, End)> {
    let locator_offset = end_offset.checked_sub(Record::Locator64.fixed_bytes())?;
    let locator = Record::Locator64.at_start_of(file.get(locator_offset..)?)?;
    let record_at = |offset: usize| Some((offset, End::parse_zip64(Record::End64.at_start_of(file.get(offset..)?)?)));

    // The stated offset is wrong if other data was put before the archive.
    let usual_offset = locator_offset.checked_sub(Record::End64.fixed_bytes())?;
    record_at(usual_offset).or_else(|| record_at(to_usize(End::located_offset(locator)?)))
}

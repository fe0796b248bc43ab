//! Parses sparse maps, which say which regions of a file are stored and where its holes are.
//!
//! There are five ways to write a map. All of them fill a [`SparseMap`], which then splits the file into [`Extent`]s:
//!
//! ```text
//! old GNU, star        entries in the member header and in blocks after it    SparseMap::read_entries
//! GNU pax 0.0, 0.1     pax records                                            PaxSparseMap
//! GNU pax 1.0          text at the start of the payload                       TextMapParser
//! ```
//! See "Storing Sparse Files" in the GNU tar manual, and `star(5)`.

use thiserror::Error;

use super::header::{BLOCK_BYTES, RawHeader};
use super::number::parse;
use super::pax::parse_decimal;
use veritar_core::Region;

/// Why a sparse map is invalid, or ambiguous.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum SparseMapError {
    /// A number cannot be read.
    #[error("a number is malformed")]
    Number,
    /// An offset without a length, or the reverse.
    #[error("an offset or a length is missing")]
    HalfRegion,
    /// More entries follow the entry that ends the map.
    #[error("entries follow its last one")]
    AfterEnd,
    /// A region starts before the previous one ends.
    #[error("regions overlap or are out of order")]
    Order,
    /// A region ends after the file does.
    #[error("a region exceeds the size of the file")]
    BeyondFile,
    /// The regions do not add up to the payload.
    #[error("regions add up to {mapped} bytes, but {stored} are stored")]
    StoredSize {
        /// Bytes of all regions.
        mapped: u64,
        /// Bytes of payload.
        stored: u64,
    },
    /// The size of the file is not given.
    #[error("the size of the file is missing")]
    NoFileSize,
    /// The payload ends inside the map.
    #[error("the payload ends inside it")]
    Truncated,
    /// No region reaches the end of the file: GNU tar restores a shorter file than other readers.
    #[error("it ends at {end} of {size} bytes; GNU tar restores a shorter file than others")]
    Short {
        /// Where the last region ends.
        end: u64,
        /// Size of the file.
        size: u64,
    },
    /// The number of regions differs from `GNU.sparse.numblocks`.
    #[error("the number of regions differs from the declared number")]
    Count,
    /// The member is a link, a directory or the like. Readers give it different names.
    #[error("the member is not a file, and readers disagree on its name")]
    NotAFile,
    /// An unknown version of the format, or maps of two versions.
    #[error("its version is unknown, or there are two maps")]
    Version,
}

/// The map of one member. It is filled first, then checked by [`Self::finish`], then walked by [`Self::next_extent`].
#[derive(Debug, Default)]
pub(super) struct SparseMap {
    regions: Vec<Region>,
    /// Regions read, including those past `max_regions` that were not kept.
    count: u64,
    max_regions: u64,
    /// Whether the entry that ends an old GNU map was read.
    has_ended: bool,
    /// The first error.
    error: Option<SparseMapError>,
    file_size: u64,
    /// The index of the current region.
    current: usize,
    /// The current offset in the file.
    position: u64,
}

/// A part of a sparse file, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    Hole(u64),
    Data(u64),
}

impl SparseMap {
    /// Starts a new map. The buffer is kept.
    pub(super) fn clear(&mut self, max_regions: u64) {
        self.regions.clear();
        self.count = 0;
        self.max_regions = max_regions;
        self.has_ended = false;
        self.error = None;
        self.current = 0;
        self.position = 0;
        self.file_size = 0;
    }

    /// Number of regions read.
    pub(super) fn count(&self) -> u64 {
        self.count
    }

    fn push(&mut self, region: Region) {
        self.count = self.count.saturating_add(1);
        if self.count <= self.max_regions {
            self.regions.push(region);
        }
    }

    pub(super) fn set_error(&mut self, error: SparseMapError) {
        self.error.get_or_insert(error);
    }

    /// Reads entries of an old GNU or star map: pairs of 12-byte fields. A blank length ends the map.
    pub(super) fn read_entries(&mut self, entries: &[u8]) {
        for entry in entries.chunks_exact(24) {
            let (offset, bytes) = entry.split_at_checked(12).unwrap_or_default();
            if is_blank(bytes) {
                self.has_ended = true;
                if !is_blank(offset) {
                    self.set_error(SparseMapError::HalfRegion);
                }
                continue;
            }
            if self.has_ended {
                self.set_error(SparseMapError::AfterEnd);
            }
            if is_blank(offset) {
                self.set_error(SparseMapError::HalfRegion);
            }
            let number = |field: &[u8]| parse(field).ok().and_then(|number| number.unsigned());
            match (number(offset), number(bytes)) {
                (Some(offset), Some(bytes)) => self.push(Region { offset, bytes }),
                _ => self.set_error(SparseMapError::Number),
            }
        }
    }

    /// Notes that another block of entries follows. That is ambiguous if the map has already ended. GNU tar then treats
    /// the block as payload, while bsdtar, Python and Go treat it as part of the map.
    pub(super) fn expect_block(&mut self) {
        if self.has_ended {
            self.set_error(SparseMapError::AfterEnd);
        }
    }

    /// Checks the complete map against the stored bytes and the size of the file. An invalid map is replaced by one
    /// without holes.
    pub(super) fn finish(&mut self, stored: u64, file_size: Option<u64>) -> Result<(), SparseMapError> {
        match self.check(stored, file_size) {
            Ok(file_size) => {
                self.file_size = file_size;
                Ok(())
            }
            Err(error) => {
                self.replace_by_one_region(stored);
                Err(error)
            }
        }
    }

    /// Treats the stored bytes as the whole file.
    pub(super) fn replace_by_one_region(&mut self, stored: u64) {
        self.regions.clear();
        self.regions.push(Region { offset: 0, bytes: stored });
        self.file_size = stored;
    }

    /// Returns an error if the last region of an otherwise valid map ends before the file does.
    pub(super) fn ends_early(&self) -> Option<SparseMapError> {
        let end = self.regions.last().map_or(0, |region| region.offset.saturating_add(region.bytes));
        (end < self.file_size).then_some(SparseMapError::Short { end, size: self.file_size })
    }

    fn check(&self, stored: u64, file_size: Option<u64>) -> Result<u64, SparseMapError> {
        if let Some(error) = self.error {
            return Err(error);
        }
        let file_size = file_size.ok_or(SparseMapError::NoFileSize)?;
        let (mut end, mut mapped) = (0_u64, 0_u64);
        for region in &self.regions {
            if region.offset < end {
                return Err(SparseMapError::Order);
            }
            end = region.offset.checked_add(region.bytes).ok_or(SparseMapError::BeyondFile)?;
            mapped = mapped.saturating_add(region.bytes);
        }
        if end > file_size {
            return Err(SparseMapError::BeyondFile);
        }
        if mapped != stored {
            return Err(SparseMapError::StoredSize { mapped, stored });
        }
        Ok(file_size)
    }

    /// Returns the next part of the file. A hole is consumed by this call, but data must be consumed with
    /// [`Self::advance`].
    pub(super) fn next_extent(&mut self) -> Option<Extent> {
        while self.regions.get(self.current).is_some_and(|region| region.bytes == 0) {
            self.current = self.current.saturating_add(1);
        }
        let region = self.regions.get(self.current);
        let hole_end = region.map_or(self.file_size, |region| region.offset);
        if hole_end > self.position {
            let hole = hole_end.saturating_sub(self.position);
            self.position = hole_end;
            return Some(Extent::Hole(hole));
        }
        region.map(|region| Extent::Data(region.offset.saturating_add(region.bytes).saturating_sub(self.position)))
    }

    /// Whether the whole file has been consumed.
    pub(super) fn is_finished(&self) -> bool {
        let has_data = self.regions.iter().skip(self.current).any(|region| region.bytes > 0);
        !has_data && self.position >= self.file_size
    }

    /// Consumes `bytes` of the current data region.
    pub(super) fn advance(&mut self, bytes: u64) {
        self.position = self.position.saturating_add(bytes);
        let region = self.regions.get(self.current);
        if region.is_some_and(|region| region.offset.saturating_add(region.bytes) <= self.position) {
            self.current = self.current.saturating_add(1);
        }
    }
}

fn is_blank(field: &[u8]) -> bool {
    field.iter().all(|byte| matches!(*byte, 0 | b' '))
}

/// Parses a map of format 1.0: the number of regions, then the offset and length of each, as decimal lines.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct TextMapParser {
    /// The value of the digits that have been read on the current line.
    number: u64,
    has_digits: bool,
    /// The number of regions, from the first line.
    count: Option<u64>,
    /// The offset of a region whose length has not been read yet.
    offset: Option<u64>,
}

impl TextMapParser {
    /// Reads the next bytes of the payload. If the map ends in them or turns out to be invalid, returns how many of
    /// these bytes belong to the map.
    pub(super) fn read(&mut self, bytes: &[u8], map: &mut SparseMap) -> Option<usize> {
        let mut used: usize = 0;
        for byte in bytes {
            used = used.saturating_add(1);
            match *byte {
                b'0'..=b'9' => {
                    let digit = u64::from(byte.wrapping_sub(b'0'));
                    let Some(number) = self.number.checked_mul(10).and_then(|number| number.checked_add(digit)) else {
                        map.set_error(SparseMapError::Number);
                        return Some(used);
                    };
                    self.number = number;
                    self.has_digits = true;
                }
                b'\n' if self.has_digits => {
                    let number = std::mem::take(&mut self.number);
                    self.has_digits = false;
                    // The first line is the count. After it, offsets and lengths alternate.
                    match (self.count, self.offset.take()) {
                        (None, _) => self.count = Some(number),
                        (Some(_), None) => self.offset = Some(number),
                        (Some(_), Some(offset)) => map.push(Region { offset, bytes: number }),
                    }
                    if self.offset.is_none() && self.count.is_some_and(|count| map.count() >= count) {
                        return Some(used);
                    }
                }
                _ => {
                    map.set_error(SparseMapError::Number);
                    return Some(used);
                }
            }
        }
        None
    }
}

/// The `GNU.sparse.*` records of a pax header: the map of formats 0.0 and 0.1, and the version of all three.
#[derive(Debug, Default)]
pub(super) struct PaxSparseMap {
    major: Option<u64>,
    minor: Option<u64>,
    /// `GNU.sparse.numblocks`: the announced number of regions.
    announced: Option<u64>,
    regions: Vec<Region>,
    /// Regions read, including those past [`MAX_PAX_REGIONS`].
    count: u64,
    /// Whether the map came in one `GNU.sparse.map` record (0.1), not in pairs (0.0).
    is_list: bool,
    /// The value of a `GNU.sparse.offset` record whose `GNU.sparse.numbytes` has not been read yet.
    offset: Option<u64>,
    error: Option<SparseMapError>,
}

/// Regions kept from pax records. A pax header within the default limit holds fewer.
const MAX_PAX_REGIONS: u64 = 1 << 20;

impl PaxSparseMap {
    pub(super) fn clear(&mut self) {
        let mut regions = std::mem::take(&mut self.regions);
        regions.clear();
        *self = Self { regions, ..Self::default() };
    }

    fn set_error(&mut self, error: SparseMapError) {
        self.error.get_or_insert(error);
    }

    /// Reads a `GNU.sparse.` record; `keyword` is the rest of its keyword.
    pub(super) fn read_record(&mut self, keyword: &[u8], value: &[u8]) {
        let number = parse_decimal(value);
        if number.is_none() && matches!(keyword, b"major" | b"minor" | b"numblocks" | b"offset" | b"numbytes") {
            return self.set_error(SparseMapError::Number);
        }
        match keyword {
            b"major" => self.major = number,
            b"minor" => self.minor = number,
            // GNU tar allocates the map at this record, and ignores any regions before it.
            b"numblocks" if self.count > 0 => self.set_error(SparseMapError::Count),
            b"numblocks" => self.announced = number,
            b"offset" => {
                if self.offset.is_some() {
                    self.set_error(SparseMapError::HalfRegion);
                }
                self.offset = number;
            }
            b"numbytes" if self.is_list => self.set_error(SparseMapError::Version),
            b"numbytes" => match (self.offset.take(), number) {
                (Some(offset), Some(bytes)) => self.push(Region { offset, bytes }),
                _ => self.set_error(SparseMapError::HalfRegion),
            },
            // If there is a second map, some readers use only the last one, and others use both.
            b"map" if self.count > 0 => self.set_error(SparseMapError::Version),
            b"map" => {
                self.read_list(value);
                self.is_list = true;
            }
            _ => {}
        }
    }

    fn push(&mut self, region: Region) {
        self.count = self.count.saturating_add(1);
        if self.count <= MAX_PAX_REGIONS {
            self.regions.push(region);
        }
    }

    /// Reads a map of format 0.1: `offset,bytes,offset,bytes`.
    fn read_list(&mut self, value: &[u8]) {
        if value.is_empty() {
            return;
        }
        let mut numbers = value.split(|byte| *byte == b',').map(parse_decimal);
        while let Some(offset) = numbers.next() {
            match (offset, numbers.next()) {
                (Some(offset), Some(Some(bytes))) => self.push(Region { offset, bytes }),
                (_, None) => self.set_error(SparseMapError::HalfRegion),
                _ => self.set_error(SparseMapError::Number),
            }
        }
    }

    /// Whether the map is at the start of the payload: format 1.0.
    pub(super) fn is_in_payload(&self) -> bool {
        (self.major, self.minor) == (Some(1), Some(0))
    }

    /// Adds the regions and the error to `map`.
    pub(super) fn copy_to(&self, map: &mut SparseMap) {
        let is_known = matches!((self.major, self.minor), (None, None) | (Some(0), Some(0 | 1)) | (Some(1), Some(0)));
        let has_two_maps = self.is_in_payload() && self.count > 0;
        if !is_known || has_two_maps {
            map.set_error(SparseMapError::Version);
        }
        if self.is_in_payload() {
            return;
        }
        for region in &self.regions {
            map.push(*region);
        }
        // Regions that were too many to keep still count towards the limit.
        map.count = map.count.max(self.count);
        if let Some(error) = self.error {
            map.set_error(error);
        }
        if self.offset.is_some() {
            map.set_error(SparseMapError::HalfRegion);
        }
        if self.announced.unwrap_or_default() != self.count {
            map.set_error(SparseMapError::Count);
        }
    }
}

/// The map entries in an old GNU or star member header, and whether a block with more of them follows.
pub(super) fn header_entries(header: RawHeader<'_>) -> (&[u8], bool) {
    let block = header.block();
    let (entries, extension_flag) = if header.is_star() { (356..452, 355) } else { (386..482, 482) };
    (block.get(entries).unwrap_or_default(), block.get(extension_flag).is_some_and(|flag| *flag != 0))
}

/// The entries in a further block of the map, and whether another one follows. Old GNU and star agree here.
pub(super) fn block_entries(block: &[u8; BLOCK_BYTES]) -> (&[u8], bool) {
    /// The block has 21 entries of 24 bytes, followed by the flag.
    const ENTRIES_BYTES: usize = 504;

    (block.get(..ENTRIES_BYTES).unwrap_or_default(), block.get(ENTRIES_BYTES).is_some_and(|flag| *flag != 0))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(regions: &[(u64, u64)]) -> SparseMap {
        let mut map = SparseMap::default();
        map.clear(100);
        for (offset, bytes) in regions {
            map.push(Region { offset: *offset, bytes: *bytes });
        }
        map
    }

    #[test]
    fn checks_a_map_against_file_and_payload() {
        for (regions, stored, size, expected) in [
            (&[(0, 5), (10, 5)][..], 10, Some(15), Ok(())),
            (&[(0, 5), (5, 5)], 10, Some(10), Ok(())),
            (&[(512, 1), (1024, 0)], 1, Some(1024), Ok(())),
            (&[], 0, Some(1 << 40), Ok(())),
            (&[(10, 5), (0, 5)], 10, Some(15), Err(SparseMapError::Order)),
            (&[(0, 5), (4, 5)], 10, Some(15), Err(SparseMapError::Order)),
            (&[(0, 5), (10, 6)], 11, Some(15), Err(SparseMapError::BeyondFile)),
            (&[(u64::MAX, 2)], 2, Some(15), Err(SparseMapError::BeyondFile)),
            (&[(0, 5)], 6, Some(15), Err(SparseMapError::StoredSize { mapped: 5, stored: 6 })),
            (&[(0, 5)], 5, None, Err(SparseMapError::NoFileSize)),
        ] {
            assert_eq!(map(regions).finish(stored, size), expected, "{regions:?} {stored} {size:?}");
        }
    }

    /// The extents of a map whose data is read in pieces of at most `piece` bytes.
    fn extents(mut map: SparseMap, piece: u64) -> Vec<Extent> {
        let mut extents = Vec::new();
        while let Some(extent) = map.next_extent() {
            extents.push(match extent {
                Extent::Hole(bytes) => Extent::Hole(bytes),
                Extent::Data(bytes) => {
                    map.advance(bytes.min(piece));
                    Extent::Data(bytes.min(piece))
                }
            });
        }
        assert!(map.is_finished());
        extents
    }

    #[test]
    fn splits_a_file_into_holes_and_data() {
        use crate::tar::sparse::Extent::{Data, Hole};
        let mut several = map(&[(10, 5), (15, 2), (20, 0), (30, 3), (40, 0)]);
        several.finish(10, Some(50)).expect("a valid map");
        assert_eq!(extents(several, 100), [Hole(10), Data(5), Data(2), Hole(13), Data(3), Hole(17)]);
        let mut in_pieces = map(&[(1, 5)]);
        in_pieces.finish(5, Some(6)).expect("a valid map");
        assert_eq!(extents(in_pieces, 2), [Hole(1), Data(2), Data(2), Data(1)]);
        let mut empty = map(&[]);
        empty.finish(0, Some(7)).expect("a valid map");
        assert_eq!(extents(empty, 100), [Hole(7)]);
    }

    #[test]
    fn text_map_ends_after_the_announced_regions() {
        for (text, used, error) in [
            (&b"1\n0\n5\n"[..], Some(6), None),
            (b"0\nrest", Some(2), None),
            (b"2\n0\n5\n9\n", None, None),
            (b"1\nx", Some(3), Some(SparseMapError::Number)),
            (b"\n", Some(1), Some(SparseMapError::Number)),
            (b"99999999999999999999\n", Some(20), Some(SparseMapError::Number)),
        ] {
            let mut regions = map(&[]);
            assert_eq!(TextMapParser::default().read(text, &mut regions), used, "{}", text.escape_ascii());
            assert_eq!(regions.error, error, "{}", text.escape_ascii());
        }
    }
}

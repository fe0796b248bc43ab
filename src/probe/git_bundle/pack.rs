//! The pack of a bundle: a header, compressed objects, and a checksum of both (gitformat-pack(5)).

use veritar_core::{ChecksumAlgorithm, hold_back, keep_head, to_u64};
use veritar_io::{ChecksumAlgorithms, ChecksumHasher};

use super::damaged;
use super::header::BundleHeader;
use super::objects::{ObjectSearch, SearchOutcome};
use crate::result::ContentFault;

/// The header consists of `PACK`, the version and the number of objects, with four bytes each.
const HEADER_BYTES: usize = 12;

/// Verifies the checksum of a pack and passes its objects to the search.
pub(super) struct PackReader {
    /// Offset of the pack in the bundle.
    offset: u64,
    bytes: u64,
    header: Vec<u8>,
    format: ChecksumAlgorithm,
    hasher: ChecksumHasher,
    /// The most recent bytes. They have not been hashed yet, because they may be the checksum.
    tail: Vec<u8>,
    search: ObjectSearch,
}

impl PackReader {
    /// Creates a reader for the pack that follows `header`. It moves the tips out of `header`, and searches the pack
    /// for them. The tips are the objects that the bundle's branches and tags point to.
    pub(super) fn new(header: &mut BundleHeader) -> Self {
        let (format, tips) = (header.format, std::mem::take(&mut header.tips));
        let is_complete = header.prerequisites == 0 && header.filter.is_none();
        Self {
            offset: header.bytes,
            bytes: 0,
            header: Vec::with_capacity(HEADER_BYTES),
            format,
            hasher: ChecksumHasher::new(ChecksumAlgorithms::default().with(format)),
            tail: Vec::new(),
            search: ObjectSearch::new(format, tips, is_complete),
        }
    }

    pub(super) fn update(&mut self, bytes: &[u8]) {
        self.bytes = self.bytes.saturating_add(to_u64(bytes.len()));
        hold_back(&mut self.tail, bytes, self.format.digest_bytes(), |covered| self.hasher.update(covered));

        let object_bytes = keep_head(&mut self.header, bytes, HEADER_BYTES);
        if object_bytes.len() < bytes.len()
            && let Some(object_count) = self.object_count()
        {
            self.search.start(to_u64(HEADER_BYTES), object_count);
        }
        self.search.update(object_bytes);
    }

    /// The number of objects, if the header is complete and valid.
    fn object_count(&self) -> Option<u32> {
        let (version, objects) = self.header.strip_prefix(b"PACK")?.split_first_chunk()?;
        if !matches!(u32::from_be_bytes(*version), 2 | 3) {
            return None;
        }
        Some(u32::from_be_bytes(*objects.first_chunk()?))
    }

    /// Returns the number of objects and what the search found.
    pub(super) fn finish(self) -> Result<(u32, SearchOutcome), ContentFault> {
        let smallest = HEADER_BYTES.saturating_add(self.format.digest_bytes());
        if self.bytes < to_u64(smallest) {
            return Err(damaged(self.offset.saturating_add(self.bytes), "it is truncated before its first object"));
        }
        let Some(object_count) = self.object_count() else {
            return Err(damaged(self.offset, "its pack has an invalid header"));
        };
        if self.hasher.finish_one() != self.tail {
            let problem = format!("the {} of its pack does not match", self.format.as_str());
            return Err(damaged(self.offset, &problem));
        }
        let searched =
            self.search.finish(self.offset).map_err(|offset| damaged(offset, "its pack contains an invalid object"))?;
        Ok((object_count, searched))
    }
}

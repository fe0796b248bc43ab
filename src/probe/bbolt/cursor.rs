//! Reads the keys of one bucket in order, from a database that can be read at any offset.
//!
//! The streaming [reader](super::reader) checks a database, but cannot return its keys, because pages arrive in any
//! order. This module checks only what keeps its own work within the size of the file.

use std::io;
use std::ops::Range;

use veritar_core::{le_u32, le_u64, to_u64, to_usize};

use super::meta::{self, Meta};
use super::page::{BRANCH, ELEMENT_BYTES, LEAF, MAX_KEY_BYTES, PageHeader};

/// The size of the header of a page, and of a bucket.
const HEADER: u64 = 16;

/// The flag of an element that is a bucket.
const BUCKET_FLAG: u32 = 1;

/// Content that can be read at any offset.
pub trait ReadAt {
    /// Returns the length of the content.
    fn bytes(&self) -> u64;

    /// Returns exactly the bytes in `range`.
    ///
    /// # Errors
    /// Fails if the range ends after the content, or cannot be read.
    fn read_at(&self, range: Range<u64>) -> io::Result<Vec<u8>>;
}

impl ReadAt for &[u8] {
    fn bytes(&self) -> u64 {
        to_u64(self.len())
    }

    fn read_at(&self, range: Range<u64>) -> io::Result<Vec<u8>> {
        let bytes = self.get(to_usize(range.start)..to_usize(range.end));
        bytes.map(<[u8]>::to_vec).ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
    }
}

/// The reason why the keys of a database cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum CursorError {
    /// The structure at this offset is invalid.
    #[error("its structure is damaged at byte {0}")]
    Damaged(u64),
    /// The content could not be read.
    #[error(transparent)]
    Read(#[from] io::Error),
}

/// A key in a leaf page.
pub(crate) struct Element<'a> {
    pub(crate) key: &'a [u8],
    /// The place of the value in the file.
    pub(crate) value: Range<u64>,
    /// The first bytes of the value, as far as they were read together with the key.
    pub(crate) value_start: &'a [u8],
    is_bucket: bool,
}

type Visitor<'v> = &'v mut dyn FnMut(Element<'_>) -> Result<(), CursorError>;

/// Passes each key of the top-level bucket `name` to `visit`, in ascending order.
pub(crate) fn for_each_key(file: &dyn ReadAt, name: &[u8], visit: Visitor<'_>) -> Result<(), CursorError> {
    let meta = newest_meta(file)?;
    let mut cursor = Cursor { file, page_bytes: meta.page_size, unread_bytes: file.bytes() };
    let mut bucket = None;
    cursor.walk(meta.root, &mut |element| {
        if element.is_bucket && element.key == name {
            bucket = Some(element.value);
        }
        Ok(())
    })?;

    let bucket = bucket.ok_or(CursorError::Damaged(meta.root.saturating_mul(meta.page_size)))?;
    let header = cursor.read(&bucket, 0..HEADER)?;
    match le_u64(&header, 0) {
        // The only page of a small bucket follows its header.
        0 => cursor.visit_leaf(&(bucket.start.saturating_add(HEADER)..bucket.end), &[], visit),
        root => cursor.walk(root, visit),
    }
}

fn newest_meta(file: &dyn ReadAt) -> Result<Meta, CursorError> {
    let parse = |offset: u64| -> Result<Meta, CursorError> {
        let bytes = read_within(file, &(offset..file.bytes()), 0..to_u64(meta::BYTES))?;
        meta::parse(&bytes).map_err(|_| CursorError::Damaged(offset))
    };
    let first = parse(0)?;
    let second = parse(first.page_size)?;
    Ok(if second.txid > first.txid { second } else { first })
}

/// Reads `part`, which counts from the start of `page`.
fn read_within(file: &dyn ReadAt, page: &Range<u64>, part: Range<u64>) -> Result<Vec<u8>, CursorError> {
    let range = page.start.saturating_add(part.start)..page.start.saturating_add(part.end);
    if range.end > page.end.min(file.bytes()) {
        return Err(CursorError::Damaged(page.start));
    }
    Ok(file.read_at(range)?)
}

struct Cursor<'f> {
    file: &'f dyn ReadAt,
    page_bytes: u64,
    /// The size of the pages that were not visited yet. It runs out if pages refer to each other in a cycle.
    unread_bytes: u64,
}

impl Cursor<'_> {
    /// This much is read at once from a page with large values. It usually has the header and the table, or a key and
    /// the start of its value.
    const START_BYTES: u64 = 512;

    fn read(&self, page: &Range<u64>, part: Range<u64>) -> Result<Vec<u8>, CursorError> {
        read_within(self.file, page, part)
    }

    /// Visits the leaves of the tree that begins at the page `root`.
    fn walk(&mut self, root: u64, visit: Visitor<'_>) -> Result<(), CursorError> {
        let mut pending = vec![root];
        while let Some(number) = pending.pop() {
            let offset = number.saturating_mul(self.page_bytes);
            let start = self.read(&(offset..u64::MAX), 0..Self::START_BYTES)?;
            let header = PageHeader::parse(&start);
            let bytes = u64::from(header.overflow).saturating_add(1).saturating_mul(self.page_bytes);
            self.unread_bytes = self.unread_bytes.checked_sub(bytes).ok_or(CursorError::Damaged(offset))?;

            let page = offset..offset.saturating_add(bytes);
            match header.flags {
                _ if header.number != number || page.end > self.file.bytes() => {
                    return Err(CursorError::Damaged(offset));
                }
                BRANCH => {
                    let table = self.read(&page, table_of(header))?;
                    pending.extend(table.chunks_exact(to_usize(ELEMENT_BYTES)).rev().map(|row| le_u64(row, 8)));
                }
                LEAF if header.overflow == 0 => self.visit_leaf(&page, &self.read(&page, 0..bytes)?, visit)?,
                LEAF => self.visit_leaf(&page, &start, visit)?,
                _ => return Err(CursorError::Damaged(offset)),
            }
        }
        Ok(())
    }

    /// Visits the elements of the leaf `page`, which begins with the bytes `known`.
    fn visit_leaf(&self, page: &Range<u64>, known: &[u8], visit: Visitor<'_>) -> Result<(), CursorError> {
        let read = |part: Range<u64>| match known.get(to_usize(part.start)..to_usize(part.end)) {
            Some(bytes) => Ok(std::borrow::Cow::Borrowed(bytes)),
            None => self.read(page, part).map(std::borrow::Cow::Owned),
        };
        let rows = table_of(PageHeader::parse(&read(0..HEADER)?));
        let table = read(rows.clone())?;

        let mut previous_end = rows.end;
        for (row_offset, row) in rows.step_by(to_usize(ELEMENT_BYTES)).zip(table.chunks(to_usize(ELEMENT_BYTES))) {
            let [position, key_bytes, value_bytes] = [4, 8, 12].map(|field| u64::from(le_u32(row, field)));
            let key_offset = row_offset.saturating_add(position);
            let value_offset = key_offset.saturating_add(key_bytes);
            let end = value_offset.saturating_add(value_bytes);
            if key_offset < previous_end || key_bytes > MAX_KEY_BYTES || page.start.saturating_add(end) > page.end {
                return Err(CursorError::Damaged(page.start.saturating_add(row_offset)));
            }
            previous_end = end;

            let bytes = read(key_offset..end.min(value_offset.saturating_add(Self::START_BYTES)))?;
            let (key, value_start) = bytes.split_at_checked(to_usize(key_bytes)).unwrap_or_default();
            let value = page.start.saturating_add(value_offset)..page.start.saturating_add(end);
            visit(Element { key, value, value_start, is_bucket: le_u32(row, 0) & BUCKET_FLAG != 0 })?;
        }
        Ok(())
    }
}

/// Returns the place of the table of elements within a page.
fn table_of(header: PageHeader) -> Range<u64> {
    HEADER..HEADER.saturating_add(u64::from(header.count).saturating_mul(ELEMENT_BYTES))
}

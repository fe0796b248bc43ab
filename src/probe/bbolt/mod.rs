//! The probe `bbolt` checks a bbolt database, the embedded key-value store that etcd and Docker Swarm use.
//!
//! The file consists of pages. Keys are grouped into buckets, which can be nested, and each bucket is a B+ tree of
//! branch pages and leaf pages. Two meta pages point to the root bucket, and a freelist names the unused pages.
//!
//! ```text
//!   bytes ──► meta: the current root ──► page, freelist: parse every page ──► tree: check the pages in use
//! ```
//!
//! The probe finds the same errors as `bbolt check`, but in one pass over a stream. Only the meta pages have checksums,
//! so damage to another page is only noticed if it changes the page's structure. Free pages are ignored.

mod bytes;
mod cursor;
mod freelist;
mod meta;
mod page;
mod reader;
mod tree;

pub(crate) use bytes::fnv1a;
pub(crate) use cursor::for_each_key;
pub use cursor::{CursorError, ReadAt};
pub(crate) use reader::DatabaseReader;
use veritar_core::code;

use crate::kind::{Probe, ProbeInput, ProbeKind};
use crate::result::ProbeResult;
use crate::settings::has_word;
use page::TrackedValue;
use reader::PageType;
use tree::{PageUse, TreeCheck};

pub(crate) const KIND: ProbeKind = ProbeKind {
    name: "bbolt",
    about: "checks a database in the bbolt format, which programs such as etcd use. The file is divided into pages. \
            The probe checks the following:\n\
            \n\
            - The length of the file.\n\
            - The meta pages, which are the headers of the file.\n\
            - The freelist, which is the list of unused pages.\n\
            - Every page that is in use",
    settings: &[(
        "empty",
        "`allowed` accepts an empty file. When bbolt opens an empty file, it starts a new database without any data",
    )],
    facts: &[
        ("page-size", "page size in bytes"),
        (
            "pages",
            "number of pages that the database has allocated; the file may have unused space after the last of these \
             pages",
        ),
        ("txid", "ID of the last transaction"),
        ("free-pages", "number of pages on the freelist, if the database has one"),
        ("buckets", "number of buckets (collections of keys), including buckets inside other buckets"),
        ("keys", "number of keys in all buckets, not counting the names of buckets"),
    ],
    check_settings: |settings| has_word(settings, "empty", "allowed").map(drop),
    ..ProbeKind::new(|input: &ProbeInput<'_>| {
        Box::new(BboltProbe {
            reader: DatabaseReader::new(TrackedNames::default(), input.limits),
            allows_empty: input.settings.contains_key("empty"),
        })
    })
};

struct BboltProbe {
    reader: DatabaseReader,
    allows_empty: bool,
}

impl Probe for BboltProbe {
    fn update(&mut self, bytes: &[u8]) {
        self.reader.feed(bytes);
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        if self.allows_empty && self.reader.bytes() == 0 {
            return result;
        }
        let Some(database) = check_database(&self.reader, &mut result) else { return result };
        result.add_fact("page-size", database.page_size.to_string());
        result.add_fact("pages", database.page_count.to_string());
        result.add_fact("txid", database.txid.to_string());
        if database.is_complete {
            if let Some(free) = database.free_pages {
                result.add_fact("free-pages", free.to_string());
            }
            result.add_fact("buckets", database.buckets.to_string());
            result.add_fact("keys", database.keys.to_string());
        }
        result
    }
}

/// The names of the *tracked* buckets and keys. The caller wants details of these, while all others are only counted.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct TrackedNames {
    /// The names of top-level buckets.
    pub(crate) buckets: &'static [&'static [u8]],
    /// Keys whose values are kept if they are small and in one of these buckets.
    pub(crate) keys: &'static [&'static [u8]],
}

impl TrackedNames {
    /// Returns the position of the bucket in [`Self::buckets`], counted from 1, or 0 if the bucket is not tracked.
    fn bucket_id(&self, name: &[u8]) -> u8 {
        (1_u8..).zip(self.buckets).find(|(_, tracked)| **tracked == name).map_or(0, |(id, _)| id)
    }

    fn key_index(&self, name: &[u8]) -> Option<usize> {
        self.keys.iter().position(|tracked| *tracked == name)
    }
}

/// Summarises the keys of a page while it is parsed. One summary is kept for each page, so it must be small.
pub(crate) trait KeySummary: Copy + Default + std::fmt::Debug + Send {
    /// How much of each value [`Self::add`] needs, in bytes; 0 if it is not needed at all.
    const VALUE_BYTES: u64;

    /// Adds the next key of the page, given the first bytes of its value and the size of the whole value. An
    /// implementation can append data about the key to `records`, and read it back with [`Database::records`].
    fn add(&mut self, key: &[u8], value_start: &[u8], value_bytes: u64, records: &mut Vec<u8>);

    /// Adds the summary of the next page.
    fn append(&mut self, next: Self);
}

impl KeySummary for () {
    const VALUE_BYTES: u64 = 0;

    fn add(&mut self, _: &[u8], _: &[u8], _: u64, _: &mut Vec<u8>) {}

    fn append(&mut self, (): Self) {}
}

/// The result of checking the structure of a database.
#[derive(Debug)]
pub(crate) struct Database<'a, S: KeySummary> {
    pub(crate) page_size: u64,
    /// The number of pages that were ever used, which bbolt calls the high-water mark.
    pub(crate) page_count: u64,
    pub(crate) txid: u64,
    /// The number of free pages, or `None` if the database stores no freelist.
    pub(crate) free_pages: Option<u64>,
    pub(crate) buckets: u64,
    /// Keys in all buckets, not counting the names of buckets.
    pub(crate) keys: u64,
    /// The number of keys directly in the top-level buckets.
    pub(crate) root_bucket_keys: u64,
    tracked_buckets: Vec<TrackedBucket<S>>,
    /// The values of tracked keys, each with the ID of its top-level bucket.
    values: Vec<TrackedValue>,
    /// Whether every page in use was read and has no error.
    pub(crate) is_complete: bool,
    reader: &'a DatabaseReader<S>,
    /// The use of each page, by page number.
    uses: Vec<PageUse>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct TrackedBucket<S> {
    id: u8,
    pub(crate) keys: u64,
    /// Summary of all keys in the bucket.
    pub(crate) summary: S,
}

impl<S: KeySummary> Database<'_, S> {
    /// The bucket with this [`TrackedNames::bucket_id`].
    pub(crate) fn bucket(&self, id: u8) -> Option<TrackedBucket<S>> {
        self.tracked_buckets.iter().find(|bucket| bucket.id == id).copied()
    }

    /// The value of the key at index `key` of [`TrackedNames::keys`].
    pub(crate) fn value(&self, bucket: u8, key: usize) -> Option<&[u8]> {
        let value = self.values.iter().find(|value| value.bucket == bucket && value.key == key)?;
        Some(&value.bytes)
    }

    /// Returns the data that [`KeySummary::add`] has recorded, as one slice for each leaf page in use.
    pub(crate) fn records(&self) -> impl Iterator<Item = &[u8]> {
        let pages = self.reader.pages.iter().zip(&self.uses).filter(|(_, page_use)| **page_use == PageUse::Tree);
        pages.filter(|(page, _)| page.page_type == PageType::Leaf).map(|(page, _)| self.reader.records_of(*page))
    }

    /// Whether some records were dropped because they needed too much memory.
    pub(crate) fn has_dropped_records(&self) -> bool {
        self.reader.has_dropped_records
    }

    /// Whether tracked values were left out to save memory. That happens if free pages hold very many old copies of
    /// them. The values in the root page are always kept.
    pub(crate) fn has_dropped_values(&self) -> bool {
        self.reader.has_dropped_values
    }

    /// Whether both meta pages describe the same state, as they do in a backup that bbolt itself has written. An
    /// invalid meta page is reported elsewhere, so it does not count as a difference.
    pub(crate) fn has_equal_metas(&self) -> bool {
        let [Some(Ok(first)), Some(Ok(second))] = &self.reader.metas else { return true };
        (first.root, first.freelist, first.page_count) == (second.root, second.freelist, second.page_count)
    }
}

/// Checks a database that was read to its end. Returns `None` if it has no valid meta page.
pub(crate) fn check_database<'a, S: KeySummary>(
    reader: &'a DatabaseReader<S>,
    result: &mut ProbeResult,
) -> Option<Database<'a, S>> {
    let meta = check_metas(reader, result)?;
    let complete_pages = reader.bytes().checked_div(meta.page_size).unwrap_or(0);
    let is_truncated = complete_pages < meta.page_count;
    if is_truncated {
        let message =
            format!("truncated after {complete_pages} of {} pages of {} bytes", meta.page_count, meta.page_size);
        result.add_fault(&code::BBOLT_TRUNCATED, reader.bytes(), message);
    }
    if reader.is_limit_reached {
        let message = "the database has too many pages or references between pages; raise --limit bbolt-pages=N";
        result.add_fault(&code::LIMIT_REACHED, None, message);
    }
    Some(TreeCheck::new(reader, &meta, result).run(is_truncated))
}

/// Returns the current meta page, and reports any problems with the two meta pages.
fn check_metas<S: KeySummary>(reader: &DatabaseReader<S>, result: &mut ProbeResult) -> Option<meta::Meta> {
    let page_size = reader.meta.as_ref().map_or(0, |meta| meta.page_size);
    let Some(meta) = reader.meta.clone().or_else(|| reader.any_valid_meta()) else {
        let message = match &reader.metas {
            [Some(Err(error)), _] => format!("both meta pages are invalid (first meta page: {error})"),
            _ => format!("truncated after {} bytes, inside the first meta page", reader.bytes()),
        };
        result.add_fault(&code::BBOLT_META, 0, message);
        return None;
    };
    for (index, parsed) in reader.metas.iter().enumerate() {
        let offset = if index == 0 { 0 } else { page_size };
        match parsed {
            Some(Err(error)) => {
                let message = format!(
                    "meta page {index}: {error}; bbolt uses the other meta page, which is from transaction {}",
                    meta.txid
                );
                result.add_fault(&code::BBOLT_META_COPY, offset, message);
            }
            Some(Ok(_)) if reader.has_valid_headers.get(index) == Some(&false) => {
                result.add_fault(&code::BBOLT_META_COPY, offset, format!("meta page {index}: invalid page header"));
            }
            _ => {}
        }
    }
    Some(meta)
}

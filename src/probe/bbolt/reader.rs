//! Reads a database as it streams by: finds the two meta pages, then keeps a few dozen bytes for each page.
//!
//! A bbolt database consists of pages. Pages 0 and 1 are the *meta pages*, which state the page size and the root. Each
//! *bucket* of keys is a tree of *branch* and *leaf* pages. Content that does not fit into one page continues in
//! *overflow pages* directly after it. *Tracked* buckets and keys are those whose details the caller wants.
//!
//! Every page is parsed, because it is only known at the end which pages are in use. A free page keeps its old header.
//! For example, the free page 7 may still claim page 8 as its overflow, although page 8 is now a leaf of its own. Both
//! readings are followed, so several parsers may read the same bytes.

use std::collections::BTreeMap;

use veritar_core::{Limits, Pages, to_u64, to_usize};

use super::freelist::Freelist;
use super::meta::{self, Meta, MetaError};
use super::page::{
    BRANCH, Bucket, Child, FREELIST, HEADER_BYTES, LEAF, META, PageError, PageHeader, PageParser, TrackedValue,
};
use super::{KeySummary, TrackedNames};

/// The number of references (to child pages and buckets) is limited to this multiple of the page limit. Only the total
/// is limited, so a single branch page of 4096 bytes can still have 250 references.
const REFERENCES_PER_PAGE: u64 = 8;
/// An upper bound for the page limit, which keeps the number of references within `u32`.
const MAX_PAGES: u64 = 1 << 28;
/// The number of tracked values that are kept. A limit is needed because free pages can hold many old copies.
const MAX_VALUES: usize = 1 << 16;
/// The memory for the data that [`KeySummary::add`] records. etcd needs about 15 bytes for each key, so this is enough
/// for a Kubernetes database of 8 GiB.
const MAX_RECORD_BYTES: usize = 64 << 20;

/// The type of a page by its header.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum PageType {
    /// The page does not start with its own number. It is probably unused or an overflow page.
    #[default]
    Unknown,
    Meta,
    Branch,
    Leaf,
    Freelist,
    InvalidFlags,
}

/// The information that is kept for every page.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct PageInfo<S> {
    pub(super) page_type: PageType,
    pub(super) error: Option<PageError>,
    /// Whether a branch or leaf was parsed to its end.
    pub(super) is_parsed: bool,
    pub(super) count: u16,
    /// The start of this page's range in the reader's `children` (for a branch) or `buckets` (for a leaf).
    first_reference: u32,
    references: u16,
    /// The start of this page's range in the reader's `records`.
    first_record: u32,
    record_bytes: u32,
    pub(super) overflow: u32,
    /// Prefixes of the first and last key.
    pub(super) first_key: u64,
    pub(super) last_key: u64,
    pub(super) first_key_hash: u32,
    /// Summary of the keys in a leaf page.
    pub(super) summary: S,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// Looking for a meta page at this offset.
    Meta(u64),
    /// Skipping to the first page after the meta pages.
    Skip(u64),
    Pages,
    Done,
}

/// A page that continues in overflow pages still to come.
#[derive(Debug)]
struct OpenPage<S: KeySummary> {
    number: u64,
    /// The parser for this page.
    parser: PageParser<S>,
}

#[derive(Debug)]
pub(crate) struct DatabaseReader<S: KeySummary = ()> {
    tracked: TrackedNames,
    max_pages: u64,
    max_overlaps: usize,
    stage: Stage,
    /// Bytes read so far.
    bytes: u64,
    /// The part of a meta page that has arrived.
    partial_meta: Vec<u8>,
    /// The meta pages as parsed. Until the page size is known, the second is `None`.
    pub(super) metas: [Option<Result<Meta, MetaError>>; 2],
    /// For each meta page, whether its page header is valid.
    pub(super) has_valid_headers: [bool; 2],
    /// The current meta page. If both are valid, this is the newer one.
    pub(super) meta: Option<Meta>,
    page_size: usize,
    /// The part of a page that has arrived.
    partial_page: Pages,
    pub(super) pages: Vec<PageInfo<S>>,
    children: Vec<Child>,
    buckets: Vec<Bucket>,
    records: Vec<u8>,
    /// Whether records were left out because of [`MAX_RECORD_BYTES`].
    pub(super) has_dropped_records: bool,
    /// The tracked values, by page number and the ID of the inline bucket (or 0).
    pub(super) values: BTreeMap<(u32, u8), Vec<TrackedValue>>,
    /// Summaries of tracked inline buckets, by page and bucket.
    pub(super) inline_summaries: BTreeMap<(u32, u8), S>,
    value_count: usize,
    /// Whether tracked values were left out because of [`MAX_VALUES`].
    pub(super) has_dropped_values: bool,
    /// This parser is reused for all pages that have no overflow pages.
    parser: PageParser<S>,
    open_pages: Vec<OpenPage<S>>,
    pub(super) freelist: Freelist,
    pub(super) is_limit_reached: bool,
}

impl<S: KeySummary> DatabaseReader<S> {
    pub(crate) fn new(tracked: TrackedNames, limits: &Limits) -> Self {
        Self {
            tracked,
            max_pages: limits.bbolt_pages.min(MAX_PAGES),
            max_overlaps: to_usize(limits.bbolt_overlaps),
            stage: Stage::Meta(0),
            bytes: 0,
            partial_meta: Vec::new(),
            metas: [None, None],
            has_valid_headers: [true; 2],
            meta: None,
            page_size: 0,
            partial_page: Pages::default(),
            pages: Vec::new(),
            children: Vec::new(),
            buckets: Vec::new(),
            records: Vec::new(),
            has_dropped_records: false,
            values: BTreeMap::new(),
            inline_summaries: BTreeMap::new(),
            value_count: 0,
            has_dropped_values: false,
            parser: PageParser::new(tracked),
            open_pages: Vec::new(),
            freelist: Freelist::default(),
            is_limit_reached: false,
        }
    }

    pub(crate) fn feed(&mut self, bytes: &[u8]) {
        let mut rest = bytes;
        while !rest.is_empty() {
            let taken = match self.stage {
                Stage::Meta(offset) => self.feed_meta(offset, rest),
                Stage::Skip(end) => {
                    let taken = rest.len().min(to_usize(end.saturating_sub(self.bytes)));
                    if self.bytes.saturating_add(to_u64(taken)) >= end {
                        self.stage = Stage::Pages;
                    }
                    taken
                }
                Stage::Pages => self.feed_page(rest),
                Stage::Done => rest.len(),
            };
            self.bytes = self.bytes.saturating_add(to_u64(taken));
            rest = rest.get(taken..).unwrap_or_default();
        }
    }

    /// Collects the meta page at `offset`. Returns how many bytes were taken.
    fn feed_meta(&mut self, offset: u64, rest: &[u8]) -> usize {
        if self.bytes < offset {
            return rest.len().min(to_usize(offset.saturating_sub(self.bytes)));
        }
        let taken = rest.len().min(meta::BYTES.saturating_sub(self.partial_meta.len()));
        self.partial_meta.extend_from_slice(rest.get(..taken).unwrap_or_default());
        if self.partial_meta.len() == meta::BYTES {
            let bytes = std::mem::take(&mut self.partial_meta);
            self.take_meta(offset, &bytes);
        }
        taken
    }

    /// Parses the candidate for a meta page at `offset`, and decides where to read next.
    ///
    /// The first meta page states the page size, which is also the offset of the second. If the first is invalid, the
    /// second is searched at each power of two.
    fn take_meta(&mut self, offset: u64, bytes: &[u8]) {
        let parsed = meta::parse(bytes);
        let [first, second] = &mut self.metas;
        let [is_first_header_valid, is_second_header_valid] = &mut self.has_valid_headers;
        if offset == 0 {
            self.stage = Stage::Meta(parsed.as_ref().map_or(meta::MIN_PAGE_SIZE, |meta| meta.page_size));
            *is_first_header_valid = meta::has_valid_header(bytes, 0);
            *first = Some(parsed);
            return;
        }

        let check_size = |meta: Meta| {
            if meta.page_size == offset { Ok(meta) } else { Err(MetaError::PageSize(meta.page_size)) }
        };
        let parsed = parsed.and_then(check_size);
        // If the first meta page has stated the offset, this is the second one even if it is invalid.
        let is_second_meta = matches!(first, Some(Ok(_))) || parsed.is_ok();
        if is_second_meta {
            *is_second_header_valid = meta::has_valid_header(bytes, 1);
            *second = Some(parsed);
            self.choose_meta(offset);
        } else if offset < meta::MAX_PAGE_SIZE {
            self.stage = Stage::Meta(offset.saturating_mul(2));
        } else {
            self.stage = Stage::Done;
        }
    }

    fn choose_meta(&mut self, page_size: u64) {
        let valid = self.metas.iter().filter_map(|meta| meta.as_ref()?.as_ref().ok());
        self.meta = valid.max_by_key(|meta| meta.txid).cloned();
        self.page_size = to_usize(page_size);
        self.pages = vec![PageInfo { page_type: PageType::Meta, ..PageInfo::default() }; 2];
        self.stage = Stage::Skip(page_size.saturating_mul(2));
    }

    /// Bytes read so far.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns any valid meta page. This is needed if the file ends before the second meta page.
    pub(super) fn any_valid_meta(&self) -> Option<Meta> {
        self.metas.iter().find_map(|meta| meta.as_ref()?.as_ref().ok()).cloned()
    }

    fn page_count(&self) -> u64 {
        self.meta.as_ref().map_or(0, |meta| meta.page_count)
    }

    /// Collects the next page. Returns how many bytes were taken.
    fn feed_page(&mut self, rest: &[u8]) -> usize {
        let number = to_u64(self.pages.len());
        if number >= self.page_count() || number >= self.max_pages {
            self.is_limit_reached |= number < self.page_count();
            self.stage = Stage::Done;
            self.open_pages.clear();
            return 0;
        }
        let (mut pages, mut unread) = (std::mem::take(&mut self.partial_page), rest);
        if let Some(page) = pages.next(&mut unread, self.page_size) {
            self.take_page(number, page);
        }
        self.partial_page = pages;
        rest.len().saturating_sub(unread.len())
    }

    fn take_page(&mut self, number: u64, bytes: &[u8]) {
        self.continue_open_pages(number, bytes);

        let header = PageHeader::parse(bytes);
        let page_type = match header.flags {
            _ if header.number != number => PageType::Unknown,
            BRANCH => PageType::Branch,
            LEAF => PageType::Leaf,
            META => PageType::Meta,
            FREELIST => PageType::Freelist,
            _ => PageType::InvalidFlags,
        };
        let index = self.pages.len();
        self.pages.push(PageInfo { page_type, count: header.count, overflow: header.overflow, ..PageInfo::default() });

        let page_size = to_u64(self.page_size);
        if self.meta.as_ref().is_some_and(|meta| meta.freelist == Some(number)) {
            self.freelist.start(header, number, page_size, self.page_count(), self.max_pages);
            self.freelist.feed(bytes.get(HEADER_BYTES..).unwrap_or_default());
        }

        if matches!(page_type, PageType::Branch | PageType::Leaf) {
            self.parse_tree_page(index, header, bytes);
        }
    }

    /// Parses a branch or leaf page. If it continues in overflow pages, its parser is kept until they arrive.
    fn parse_tree_page(&mut self, index: usize, header: PageHeader, bytes: &[u8]) {
        let span = u64::from(header.overflow).saturating_add(1);
        if header.number.saturating_add(span) > self.page_count() {
            self.set_error(index, PageError::Overflow);
        } else if header.overflow == 0 {
            self.parse_single_page(index, header, bytes);
        } else {
            self.start_long_page(index, header, span, bytes);
        }
    }

    /// Parses a page without overflow pages. It uses the shared parser, whose buffers are already allocated.
    fn parse_single_page(&mut self, index: usize, header: PageHeader, bytes: &[u8]) {
        let mut parser = std::mem::replace(&mut self.parser, PageParser::new(self.tracked));
        parser.start(header, to_u64(self.page_size));
        parser.feed(0, bytes);
        self.store(index, &mut parser);
        self.parser = parser;
    }

    /// Starts to parse a page that occupies `span` pages, including its overflow pages.
    fn start_long_page(&mut self, index: usize, header: PageHeader, span: u64, bytes: &[u8]) {
        let mut parser = PageParser::new(self.tracked);
        parser.start(header, to_u64(self.page_size).saturating_mul(span));
        let is_done = parser.feed(0, bytes);
        if is_done {
            self.store(index, &mut parser);
        } else {
            self.add_open_page(OpenPage { number: header.number, parser });
        }
    }

    /// Feeds a page to all earlier pages that claim it as an overflow page.
    fn continue_open_pages(&mut self, number: u64, bytes: &[u8]) {
        if self.freelist.is_incomplete() {
            self.freelist.feed(bytes);
        }
        if self.open_pages.is_empty() {
            return;
        }
        let page_size = to_u64(self.page_size);
        let mut open_pages = std::mem::take(&mut self.open_pages);
        open_pages.retain_mut(|OpenPage { number: first, parser }| {
            let offset = number.saturating_sub(*first).saturating_mul(page_size);
            let is_done = parser.feed(offset, bytes);
            if is_done {
                self.store(to_usize(*first), parser);
            }
            !is_done
        });
        self.open_pages = open_pages;
    }

    /// Adds a page that waits for its overflow pages. If too many are waiting, the earliest is dropped. The later
    /// pages have overwritten its overflow pages with their own headers, so it is the one most likely to be stale.
    fn add_open_page(&mut self, page: OpenPage<S>) {
        if self.open_pages.len() >= self.max_overlaps && !self.open_pages.is_empty() {
            let dropped = self.open_pages.remove(0);
            self.set_error(to_usize(dropped.number), PageError::Overlaps);
        }
        self.open_pages.push(page);
    }

    fn set_error(&mut self, index: usize, error: PageError) {
        if let Some(page) = self.pages.get_mut(index) {
            page.error = Some(error);
            page.is_parsed = true;
        }
    }

    /// Keeps what the parser found in a page.
    fn store(&mut self, index: usize, parser: &mut PageParser<S>) {
        let kept = to_u64(self.children.len()).saturating_add(to_u64(self.buckets.len()));
        let new = to_u64(parser.children.len()).saturating_add(to_u64(parser.buckets.len()));
        if kept.saturating_add(new) > self.max_pages.saturating_mul(REFERENCES_PER_PAGE) {
            self.is_limit_reached = true;
            self.stage = Stage::Done;
            return;
        }

        let Some(page) = self.pages.get_mut(index) else { return };
        page.error = parser.error;
        page.is_parsed = true;
        page.first_key = parser.first_key;
        page.last_key = parser.last_key;
        page.first_key_hash = parser.first_key_hash;
        page.summary = parser.summary;

        if self.records.len().saturating_add(parser.records.len()) > MAX_RECORD_BYTES {
            self.has_dropped_records = true;
        } else {
            page.first_record = u32::try_from(self.records.len()).unwrap_or(u32::MAX);
            page.record_bytes = u32::try_from(parser.records.len()).unwrap_or(u32::MAX);
            self.records.extend_from_slice(&parser.records);
        }

        if page.page_type == PageType::Branch {
            page.first_reference = u32::try_from(self.children.len()).unwrap_or(u32::MAX);
            page.references = u16::try_from(parser.children.len()).unwrap_or(u16::MAX);
            self.children.extend_from_slice(&parser.children);
        } else {
            page.first_reference = u32::try_from(self.buckets.len()).unwrap_or(u32::MAX);
            page.references = u16::try_from(parser.buckets.len()).unwrap_or(u16::MAX);
            self.buckets.extend_from_slice(&parser.buckets);
        }

        self.store_tracked(index, parser);
    }

    /// Keeps the tracked values and inline buckets of a page. Those of the root page are exempt from the limit.
    fn store_tracked(&mut self, index: usize, parser: &mut PageParser<S>) {
        let is_root = self.meta.as_ref().is_some_and(|meta| to_usize(meta.root) == index);
        let page = u32::try_from(index).unwrap_or(u32::MAX);
        for value in parser.values.drain(..) {
            if is_root || self.value_count < MAX_VALUES {
                self.value_count = self.value_count.saturating_add(1);
                self.values.entry((page, value.bucket)).or_default().push(value);
            } else {
                self.has_dropped_values = true;
            }
        }
        for (bucket, summary) in parser.inline_summaries.drain(..) {
            if is_root || self.inline_summaries.len() < MAX_VALUES {
                self.inline_summaries.insert((page, bucket), summary);
            }
        }
    }

    /// Child pages of a branch.
    pub(super) fn children_of(&self, page: PageInfo<S>) -> &[Child] {
        if page.page_type != PageType::Branch {
            return &[];
        }
        slice_of(&self.children, page.first_reference, page.references)
    }

    /// Buckets in a leaf.
    pub(super) fn buckets_of(&self, page: PageInfo<S>) -> &[Bucket] {
        if page.page_type != PageType::Leaf {
            return &[];
        }
        slice_of(&self.buckets, page.first_reference, page.references)
    }

    /// Records of the keys in a page.
    pub(super) fn records_of(&self, page: PageInfo<S>) -> &[u8] {
        slice_of(&self.records, page.first_record, page.record_bytes)
    }
}

fn slice_of<T>(items: &[T], first: u32, count: impl Into<u64>) -> &[T] {
    let rest = items.get(to_usize(u64::from(first))..);
    rest.and_then(|rest| rest.get(..to_usize(count))).unwrap_or_default()
}

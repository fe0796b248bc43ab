//! Parses branch and leaf pages as they stream by: a table of elements, followed by their keys and values.
//!
//! A *bucket* is a named B+ tree of keys. An *element* of a branch page points to a child page. An element of a leaf
//! page is a key with its value, or a nested bucket. A small bucket is *inline*: its only page is stored in the value.
//! The caller can name buckets and keys whose details it wants, and these are called *tracked*.
//!
//! Only the table and one key are kept in memory; values are skipped. bbolt writes elements without gaps and keys in
//! ascending order, so a flipped bit in the structure shows as an error.

use thiserror::Error;
use veritar_core::{le_u16, le_u32, le_u64, to_u64, to_usize};

use super::bytes::{key_hash, key_prefix};
use super::{KeySummary, TrackedNames};

/// The size of a page header. A bucket header has the same size.
pub(super) const HEADER_BYTES: usize = 16;
pub(super) const ELEMENT_BYTES: u64 = 16;

pub(super) const BRANCH: u16 = 1;
pub(super) const LEAF: u16 = 2;
pub(super) const META: u16 = 4;
pub(super) const FREELIST: u16 = 16;

/// bbolt does not allow longer keys.
pub(super) const MAX_KEY_BYTES: u64 = 32_768;
/// The value of a tracked key is kept only up to this size. A larger one is skipped.
const MAX_VALUE_BYTES: u64 = 64;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct PageHeader {
    pub(super) number: u64,
    pub(super) flags: u16,
    pub(super) count: u16,
    /// The number of overflow pages, which directly follow this page and hold the rest of its content.
    pub(super) overflow: u32,
}

impl PageHeader {
    pub(super) fn parse(bytes: &[u8]) -> Self {
        Self {
            number: le_u64(bytes, 0),
            flags: le_u16(bytes, 8),
            count: le_u16(bytes, 10),
            overflow: le_u32(bytes, 12),
        }
    }
}

/// A structural error in a branch or leaf page. The number in a variant is the index of the faulty element.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub(super) enum PageError {
    #[error("its overflow pages extend past the last page")]
    Overflow,
    #[error("header states more elements than fit into the page")]
    Count,
    #[error("no elements")]
    EmptyBranch,
    #[error("header states that there are no elements, but the page has some")]
    Uncounted,
    #[error("element {0} does not start where the previous one ends")]
    Start(u16),
    #[error("element {0} extends past the end of the page")]
    End(u16),
    #[error("key of element {0} is longer than {max} bytes", max = MAX_KEY_BYTES)]
    LongKey(u16),
    #[error("key of element {0} is out of order")]
    Order(u16),
    #[error("element {0} has invalid flags")]
    Flags(u16),
    #[error("bucket in element {0} is too short")]
    ShortBucket(u16),
    #[error("inline bucket in element {0} is damaged")]
    InlineBucket(u16),
    /// Parsing was given up, because too many overlapping pages were being parsed at once.
    #[error("too many pages claim the same bytes; raise --limit bbolt-overlaps=N")]
    Overlaps,
}

/// A reference from a branch page.
#[derive(Debug, Clone, Copy)]
pub(super) struct Child {
    pub(super) page: u32,
    /// The hash of the branch's key, which must equal the first key of the child page.
    pub(super) key_hash: u32,
}

/// A bucket in a leaf page. `id` is its [`TrackedNames::bucket_id`].
#[derive(Debug, Clone, Copy)]
pub(super) enum Bucket {
    /// A bucket that has its own pages.
    Tree { root: u32, id: u8 },
    /// A small bucket whose only page is stored inside the value.
    Inline { keys: u16, id: u8 },
}

/// A small value of a tracked key.
#[derive(Debug, Clone)]
pub(super) struct TrackedValue {
    /// The ID of the bucket that holds the value. A page does not say which bucket it belongs to, so the parser knows
    /// this ID only for an inline bucket, and otherwise leaves it at 0.
    pub(super) bucket: u8,
    /// Index in [`TrackedNames::keys`].
    pub(super) key: usize,
    pub(super) bytes: Vec<u8>,
}

/// The item that the parser waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Table,
    /// The space for the first element in a page whose header counts no elements. It must contain only zeros.
    Empty,
    Key,
    BucketHeader,
    InlineHeader,
    /// The value of the tracked key with this index.
    Value(usize),
    /// The first [`KeySummary::VALUE_BYTES`] of a value.
    ValueStart,
    Done,
}

/// A row of the element table.
#[derive(Debug, Clone, Copy, Default)]
struct Element {
    is_bucket: bool,
    key_bytes: u64,
    value_bytes: u64,
    child: u64,
}

/// Parser for one branch or leaf page.
#[derive(Debug)]
pub(super) struct PageParser<S: KeySummary> {
    tracked: TrackedNames,
    is_leaf: bool,
    is_inline: bool,
    /// The size of the page, including its header and its overflow pages.
    size: u64,
    pub(super) count: u16,
    table: Vec<u8>,
    element: Element,
    index: u16,
    state: State,
    /// Offset and length of the item that `state` names.
    item_offset: u64,
    item_bytes: usize,
    /// The part of the item that has arrived.
    partial: Vec<u8>,
    /// Where the next element must start.
    next_offset: u64,
    previous_key: Vec<u8>,
    /// The [`TrackedNames::bucket_id`] of the current element, if it is a bucket.
    bucket_id: u8,
    /// While an inline bucket is being read, the offset of its page and the parser for that page.
    inline: Option<(u64, Box<Self>)>,
    pub(super) error: Option<PageError>,
    /// Prefixes of the first and last key.
    pub(super) first_key: u64,
    pub(super) last_key: u64,
    pub(super) first_key_hash: u32,
    pub(super) children: Vec<Child>,
    pub(super) buckets: Vec<Bucket>,
    pub(super) values: Vec<TrackedValue>,
    /// Summary of the page's own keys.
    pub(super) summary: S,
    /// Details about individual keys of this page and of its inline buckets, in a format that [`KeySummary::add`]
    /// chooses. Unlike `summary`, which has a fixed size, this buffer can grow with each key.
    pub(super) records: Vec<u8>,
    /// Summaries of tracked inline buckets, by bucket.
    pub(super) inline_summaries: Vec<(u8, S)>,
}

impl<S: KeySummary> PageParser<S> {
    pub(super) fn new(tracked: TrackedNames) -> Self {
        Self {
            tracked,
            is_leaf: true,
            is_inline: false,
            size: 0,
            count: 0,
            table: Vec::new(),
            element: Element::default(),
            index: 0,
            state: State::Done,
            item_offset: 0,
            item_bytes: 0,
            partial: Vec::new(),
            next_offset: 0,
            previous_key: Vec::new(),
            bucket_id: 0,
            inline: None,
            error: None,
            first_key: 0,
            last_key: 0,
            first_key_hash: 0,
            children: Vec::new(),
            buckets: Vec::new(),
            values: Vec::new(),
            summary: S::default(),
            records: Vec::new(),
            inline_summaries: Vec::new(),
        }
    }

    /// Starts a page of `size` bytes. Buffers of the previous page are reused.
    pub(super) fn start(&mut self, header: PageHeader, size: u64) {
        self.is_leaf = header.flags == LEAF;
        self.size = size;
        self.count = header.count;
        self.index = 0;
        self.error = None;
        self.inline = None;
        self.first_key = 0;
        self.last_key = 0;
        self.table.clear();
        self.partial.clear();
        self.previous_key.clear();
        self.children.clear();
        self.buckets.clear();
        self.values.clear();
        self.summary = S::default();
        self.records.clear();
        self.inline_summaries.clear();

        let table_bytes = u64::from(header.count).saturating_mul(ELEMENT_BYTES);
        self.next_offset = table_bytes.saturating_add(to_u64(HEADER_BYTES));
        if self.next_offset > size {
            self.fail(PageError::Count);
        } else if header.count == 0 && !self.is_leaf {
            self.fail(PageError::EmptyBranch);
        } else if header.count == 0 {
            let available = size.saturating_sub(to_u64(HEADER_BYTES));
            self.wait_for(State::Empty, to_u64(HEADER_BYTES), ELEMENT_BYTES.min(available));
        } else {
            self.wait_for(State::Table, to_u64(HEADER_BYTES), table_bytes);
        }
    }

    fn wait_for(&mut self, state: State, offset: u64, bytes: u64) {
        self.state = state;
        self.item_offset = offset;
        self.item_bytes = to_usize(bytes);
    }

    /// Ends the page. Nothing that was read from it is used.
    fn fail(&mut self, error: PageError) {
        self.error = Some(error);
        self.state = State::Done;
        self.inline = None;
        self.children.clear();
        self.buckets.clear();
        self.values.clear();
        self.summary = S::default();
        self.records.clear();
        self.inline_summaries.clear();
    }

    /// Takes the next bytes, which start at `offset` in the page. Returns whether the page is done.
    pub(super) fn feed(&mut self, offset: u64, bytes: &[u8]) -> bool {
        while self.state != State::Done {
            if let Some((inline_offset, inline)) = &mut self.inline {
                // If the inline page starts within or after `bytes`, the bytes before it are skipped. If it started
                // earlier, `bytes` continues it at `offset_in_inline`. At least one of the two values is therefore 0.
                let offset_in_inline = offset.saturating_sub(*inline_offset);
                let skipped = to_usize(inline_offset.saturating_sub(offset));
                let Some(rest) = bytes.get(skipped..) else { return false };
                if !inline.feed(offset_in_inline, rest) {
                    return false;
                }
                self.finish_inline();
                continue;
            }

            if !self.feed_item(offset, bytes) {
                return false;
            }
        }
        true
    }

    /// Processes the awaited item if `bytes`, which start at `offset` in the page, complete it. Otherwise, saves the
    /// part that has arrived and returns false.
    fn feed_item(&mut self, offset: u64, bytes: &[u8]) -> bool {
        let next_needed_offset = self.item_offset.saturating_add(to_u64(self.partial.len()));
        let missing_bytes = self.item_bytes.saturating_sub(self.partial.len());
        let Some(rest) = bytes.get(to_usize(next_needed_offset.saturating_sub(offset))..) else { return false };
        let Some(end_of_item) = rest.get(..missing_bytes) else {
            self.partial.extend_from_slice(rest);
            return false;
        };

        if self.partial.is_empty() {
            self.take_item(end_of_item);
        } else {
            let mut item = std::mem::take(&mut self.partial);
            item.extend_from_slice(end_of_item);
            self.take_item(&item);
            // Keep the allocation for the next item.
            item.clear();
            self.partial = item;
        }
        true
    }

    fn take_item(&mut self, item: &[u8]) {
        match self.state {
            State::Table => {
                self.table.extend_from_slice(item);
                self.start_element();
            }
            // bbolt fills new pages with zeros, so other bytes here mean that the count is wrong.
            State::Empty if item.iter().any(|byte| *byte != 0) => self.fail(PageError::Uncounted),
            State::Empty => self.start_element(),
            State::Key => self.take_key(item),
            State::BucketHeader => self.take_bucket_header(item),
            State::InlineHeader => self.start_inline(item),
            State::Value(key) => {
                self.values.push(TrackedValue { bucket: 0, key, bytes: item.to_vec() });
                self.next_element();
            }
            State::ValueStart => {
                self.summary.add(&self.previous_key, item, self.element.value_bytes, &mut self.records);
                self.next_element();
            }
            State::Done => {}
        }
    }

    fn next_element(&mut self) {
        self.index = self.index.saturating_add(1);
        self.start_element();
    }

    fn start_element(&mut self) {
        if self.index >= self.count {
            self.state = State::Done;
            return;
        }
        let row_offset = u64::from(self.index).saturating_mul(ELEMENT_BYTES);
        let row = self.table.get(to_usize(row_offset)..).unwrap_or_default();

        // A leaf element has flags, position, key size and value size. A branch element has position, key size and the
        // number of the child page.
        let position;
        if self.is_leaf {
            let flags = le_u32(row, 0);
            if flags > 1 {
                return self.fail(PageError::Flags(self.index));
            }
            let (key_bytes, value_bytes) = (u64::from(le_u32(row, 8)), u64::from(le_u32(row, 12)));
            position = le_u32(row, 4);
            self.element = Element { is_bucket: flags == 1, key_bytes, value_bytes, child: 0 };
        } else {
            position = le_u32(row, 0);
            let key_bytes = u64::from(le_u32(row, 4));
            self.element = Element { is_bucket: false, key_bytes, value_bytes: 0, child: le_u64(row, 8) };
        }

        // The position is relative to the element's own row in the table.
        let start = row_offset.saturating_add(to_u64(HEADER_BYTES)).saturating_add(u64::from(position));
        let end = start.saturating_add(self.element.key_bytes).saturating_add(self.element.value_bytes);
        if end > self.size {
            self.fail(PageError::End(self.index));
        } else if start != self.next_offset {
            self.fail(PageError::Start(self.index));
        } else if self.element.key_bytes > MAX_KEY_BYTES {
            self.fail(PageError::LongKey(self.index));
        } else {
            self.next_offset = end;
            self.wait_for(State::Key, start, self.element.key_bytes);
        }
    }

    fn take_key(&mut self, key: &[u8]) {
        if self.index > 0 && key <= self.previous_key.as_slice() {
            return self.fail(PageError::Order(self.index));
        }
        self.remember_key(key);

        let value_offset = self.next_offset.saturating_sub(self.element.value_bytes);
        if self.element.is_bucket {
            self.start_bucket(key, value_offset);
        } else if self.is_leaf {
            self.start_value(key, value_offset);
        } else {
            self.add_child(key);
            self.next_element();
        }
    }

    /// Keeps what is needed to check the order of the keys, both within this page and between pages.
    fn remember_key(&mut self, key: &[u8]) {
        self.last_key = key_prefix(key);
        if self.index == 0 {
            self.first_key = self.last_key;
            self.first_key_hash = key_hash(key);
        }
        self.previous_key.clear();
        self.previous_key.extend_from_slice(key);
    }

    /// Waits for the header of the bucket `name`.
    fn start_bucket(&mut self, name: &[u8], value_offset: u64) {
        // bbolt never inlines a bucket that holds buckets. That case has no error of its own, so it is also reported
        // as `ShortBucket`.
        if self.element.value_bytes < to_u64(HEADER_BYTES) || self.is_inline {
            return self.fail(PageError::ShortBucket(self.index));
        }
        self.bucket_id = self.tracked.bucket_id(name);
        self.wait_for(State::BucketHeader, value_offset, to_u64(HEADER_BYTES));
    }

    /// Waits for as much of the value of `key` as is needed, or skips the value.
    fn start_value(&mut self, key: &[u8], value_offset: u64) {
        if let Some(key_index) = self.tracked.key_index(key)
            && self.element.value_bytes <= MAX_VALUE_BYTES
        {
            self.wait_for(State::Value(key_index), value_offset, self.element.value_bytes);
        } else if S::VALUE_BYTES > 0 {
            let needed_bytes = self.element.value_bytes.min(S::VALUE_BYTES);
            self.wait_for(State::ValueStart, value_offset, needed_bytes);
        } else {
            self.next_element();
        }
    }

    /// Records the page that the current branch element refers to.
    fn add_child(&mut self, key: &[u8]) {
        // A number that does not fit becomes `u32::MAX`, which is later reported as out of range.
        let page = u32::try_from(self.element.child).unwrap_or(u32::MAX);
        self.children.push(Child { page, key_hash: key_hash(key) });
    }

    /// A bucket header names the root page; 0 means that the bucket's only page follows inline.
    fn take_bucket_header(&mut self, header: &[u8]) {
        let root = le_u64(header, 0);
        if root == 0 {
            if self.element.value_bytes < to_u64(HEADER_BYTES).saturating_mul(2) {
                return self.fail(PageError::ShortBucket(self.index));
            }
            let page_offset = self.item_offset.saturating_add(to_u64(HEADER_BYTES));
            return self.wait_for(State::InlineHeader, page_offset, to_u64(HEADER_BYTES));
        }
        self.buckets.push(Bucket::Tree { root: u32::try_from(root).unwrap_or(u32::MAX), id: self.bucket_id });
        self.next_element();
    }

    fn start_inline(&mut self, header: &[u8]) {
        let header = PageHeader::parse(header);
        if header.flags != LEAF || header.overflow != 0 {
            return self.fail(PageError::InlineBucket(self.index));
        }
        let mut inline = Box::new(Self::new(self.tracked));
        inline.is_inline = true;
        inline.start(header, self.element.value_bytes.saturating_sub(to_u64(HEADER_BYTES)));
        self.inline = Some((self.item_offset, inline));
    }

    fn finish_inline(&mut self) {
        let Some((_, inline)) = self.inline.take() else { return };
        // The value ends with the last element of the inline page.
        if inline.error.is_some() || inline.next_offset != inline.size {
            return self.fail(PageError::InlineBucket(self.index));
        }

        let bucket = self.bucket_id;
        self.buckets.push(Bucket::Inline { keys: inline.count, id: bucket });
        if bucket > 0 {
            self.inline_summaries.push((bucket, inline.summary));
        }
        self.records.extend(inline.records);
        self.values.extend(inline.values.into_iter().map(|value| TrackedValue { bucket, ..value }));
        self.next_element();
    }
}

//! Follows the references from the current root to every page in use, then checks the freelist against them.
//!
//! Each *bucket* of keys is a B+ tree of branch and leaf pages, and a leaf can hold further buckets. A small bucket is
//! stored *inline* in the leaf of its parent. The *freelist* names the unused pages, and pages 0 and 1 are the *meta
//! pages*, which point to the root. *Tracked* buckets and keys are those whose details the caller wants.
//!
//! Each page is visited at most once, so cycles end. Errors that only follow from another one are not reported.

use std::collections::VecDeque;

use veritar_core::code::{self, Code};
use veritar_core::{to_u64, to_usize};

use super::freelist::FreelistError;
use super::meta::Meta;
use super::page::{Bucket, PageError, TrackedValue};
use super::reader::{DatabaseReader, PageInfo, PageType};
use super::{Database, KeySummary, TrackedBucket};
use crate::result::ProbeResult;

/// The reader stores tracked values under their page and the ID of the inline bucket that contains them. It uses this
/// ID for the values outside any inline bucket, because a page does not say which bucket it belongs to.
const NOT_INLINE: u8 = 0;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum PageUse {
    #[default]
    None,
    Tree,
    Freelist,
    Free,
}

/// A bucket whose pages are still to be visited.
#[derive(Debug, Clone, Copy)]
struct PendingBucket {
    root: u32,
    /// The page that refers to the bucket; `None` for the meta page.
    referrer: Option<u32>,
    /// The ID of a tracked bucket, or 0 if the bucket is not tracked.
    id: u8,
    /// The nesting depth: 0 for the root bucket, and 1 for the top-level buckets in it.
    depth: u32,
}

/// A page of the current bucket that is still to be visited.
struct PendingPage {
    number: u32,
    /// The page that refers to this one; `None` for the meta page.
    referrer: Option<u32>,
    /// The hash that the page's first key must have according to its branch. The root of a bucket has no branch.
    key_hash: Option<u32>,
}

pub(super) struct TreeCheck<'a, 'r, S: KeySummary> {
    reader: &'r DatabaseReader<S>,
    meta: &'a Meta,
    result: &'a mut ProbeResult,
    pending: VecDeque<PendingBucket>,
    database: Database<'r, S>,
    /// Whether the tree has an error or was not read completely.
    is_incomplete: bool,
}

impl<'a, 'r, S: KeySummary> TreeCheck<'a, 'r, S> {
    pub(super) fn new(reader: &'r DatabaseReader<S>, meta: &'a Meta, result: &'a mut ProbeResult) -> Self {
        let database = Database {
            page_size: meta.page_size,
            page_count: meta.page_count,
            txid: meta.txid,
            free_pages: None,
            buckets: 0,
            keys: 0,
            root_bucket_keys: 0,
            tracked_buckets: Vec::new(),
            values: Vec::new(),
            is_complete: false,
            reader,
            uses: vec![PageUse::None; reader.pages.len()],
        };
        let is_incomplete = reader.is_limit_reached;
        Self { reader, meta, result, pending: VecDeque::new(), database, is_incomplete }
    }

    pub(super) fn run(mut self, is_truncated: bool) -> Database<'r, S> {
        self.is_incomplete |= is_truncated;
        let root = u32::try_from(self.meta.root).unwrap_or(u32::MAX);
        self.pending.push_back(PendingBucket { root, referrer: None, id: 0, depth: 0 });
        while let Some(bucket) = self.pending.pop_front() {
            self.check_bucket(bucket);
        }
        self.check_freelist();
        self.database.is_complete = !self.is_incomplete;
        self.database
    }

    fn fault(&mut self, code: &'static Code, page: u32, message: String) {
        self.is_incomplete = true;
        let offset = u64::from(page).checked_mul(self.meta.page_size);
        let offset_in_file = offset.filter(|offset| *offset < self.reader.bytes());
        self.result.add_fault(code, offset_in_file, message);
    }

    /// Visits the pages of a bucket in the order of their keys.
    fn check_bucket(&mut self, bucket: PendingBucket) {
        let mut tracked = TrackedBucket { id: bucket.id, keys: 0, summary: S::default() };
        let mut previous_key = 0;

        let mut stack = vec![PendingPage { number: bucket.root, referrer: bucket.referrer, key_hash: None }];
        while let Some(PendingPage { number, referrer, key_hash }) = stack.pop() {
            let Some(page) = self.visit(number, referrer) else { continue };
            if key_hash.is_some_and(|hash| hash != page.first_key_hash) {
                let branch = referrer.unwrap_or_default();
                let message = format!("page {number}: its first key is not the one in branch page {branch}");
                self.fault(&code::BBOLT_TREE, number, message);
            }

            if page.count > 0 {
                if page.first_key < previous_key {
                    let message = format!("page {number}: keys do not follow those of the previous page");
                    self.fault(&code::BBOLT_TREE, number, message);
                }
                // The next page that is visited must not start below `previous_key`. For a branch, that page is its
                // first child, which starts with the branch's first key rather than after its last one.
                previous_key = if page.page_type == PageType::Leaf { page.last_key } else { page.first_key };
            }

            // The children are pushed in reverse, so that the first one is visited next.
            for child in self.reader.children_of(page).iter().rev() {
                stack.push(PendingPage { number: child.page, referrer: Some(number), key_hash: Some(child.key_hash) });
            }
            if page.page_type == PageType::Leaf {
                tracked.keys = tracked.keys.saturating_add(u64::from(page.count));
                tracked.summary.append(page.summary);
                self.check_leaf(number, page, bucket);
            }
        }
        if bucket.depth == 1 {
            self.add_top_level_bucket(tracked);
        }
    }

    /// Counts the keys of a leaf and collects its buckets and tracked values.
    fn check_leaf(&mut self, number: u32, page: PageInfo<S>, bucket: PendingBucket) {
        let reader = self.reader;
        let buckets = reader.buckets_of(page);
        let keys = u64::from(page.count).saturating_sub(to_u64(buckets.len()));
        self.database.keys = self.database.keys.saturating_add(keys);
        self.database.buckets = self.database.buckets.saturating_add(to_u64(buckets.len()));

        if bucket.depth == 0 && keys > 0 {
            let message = format!("page {number}: the root holds a key that is not a bucket");
            self.fault(&code::BBOLT_TREE, number, message);
        }
        if bucket.depth == 1 && bucket.id > 0 {
            self.keep_values(number, NOT_INLINE, bucket.id);
        }

        for inner in buckets {
            match *inner {
                Bucket::Tree { root, id } => {
                    let depth = bucket.depth.saturating_add(1);
                    self.pending.push_back(PendingBucket { root, referrer: Some(number), id, depth });
                }
                Bucket::Inline { keys, id } => {
                    let keys = u64::from(keys);
                    self.database.keys = self.database.keys.saturating_add(keys);
                    if bucket.depth == 0 {
                        self.keep_values(number, id, id);
                        let summary = reader.inline_summaries.get(&(number, id)).copied().unwrap_or_default();
                        self.add_top_level_bucket(TrackedBucket { id, keys, summary });
                    }
                }
            }
        }
    }

    /// Copies tracked values of `page` to the result, and assigns them to the bucket `bucket_id`. `inline_id` selects
    /// the values: either those of one inline bucket in the page, or with [`NOT_INLINE`] the page's own values.
    fn keep_values(&mut self, page: u32, inline_id: u8, bucket_id: u8) {
        let is_tracked = bucket_id > 0;
        if !is_tracked {
            return;
        }
        let Some(values) = self.reader.values.get(&(page, inline_id)) else { return };
        for value in values {
            self.database.values.push(TrackedValue { bucket: bucket_id, ..value.clone() });
        }
    }

    fn add_top_level_bucket(&mut self, bucket: TrackedBucket<S>) {
        self.database.root_bucket_keys = self.database.root_bucket_keys.saturating_add(bucket.keys);
        if bucket.id > 0 {
            self.database.tracked_buckets.push(bucket);
        }
    }

    /// Checks a page of the tree and marks it as used. Returns `None` if its references cannot be followed.
    fn visit(&mut self, number: u32, referrer: Option<u32>) -> Option<PageInfo<S>> {
        let from = match referrer {
            Some(page) => format!("page {page}"),
            None => "meta page".to_owned(),
        };
        if !(2..self.meta.page_count).contains(&u64::from(number)) {
            let message = format!("{from} refers to page {number}, outside the data pages 2 to {}", self.last_page());
            self.fault(&code::BBOLT_TREE, referrer.unwrap_or(0), message);
            return None;
        }
        let Some(page) = self.reader.pages.get(to_usize(u64::from(number))).copied() else {
            // The file is truncated or a limit was reached. Both have been reported already.
            self.is_incomplete = true;
            return None;
        };

        let problem = match page.page_type {
            PageType::Branch | PageType::Leaf => None,
            PageType::Unknown => Some("whose header has a different page number"),
            PageType::InvalidFlags => Some("whose header has invalid flags"),
            PageType::Meta => Some("which is a meta page"),
            PageType::Freelist => Some("which is a freelist page"),
        };
        if let Some(problem) = problem {
            self.fault(&code::BBOLT_TREE, number, format!("{from} refers to page {number}, {problem}"));
            return None;
        }
        if !page.is_parsed {
            self.is_incomplete = true;
            return None;
        }
        if let Some(error @ PageError::Overlaps) = page.error {
            self.fault(&code::LIMIT_REACHED, number, format!("page {number}: {error}"));
            return None;
        }

        // If the number of overflow pages is impossible, only the page itself is marked as used.
        let overflow = if page.error == Some(PageError::Overflow) { 0 } else { page.overflow };
        if let Err(used) = self.mark(u64::from(number), u64::from(overflow).saturating_add(1), PageUse::Tree) {
            let message = format!("{from} refers to page {number}, but page {used} is already in use");
            self.fault(&code::BBOLT_TREE, number, message);
            return None;
        }
        if let Some(error) = page.error {
            let page_type = if page.page_type == PageType::Leaf { "leaf" } else { "branch" };
            self.fault(&code::BBOLT_TREE, number, format!("{page_type} page {number}: {error}"));
            return None;
        }
        Some(page)
    }

    fn last_page(&self) -> u64 {
        self.meta.page_count.saturating_sub(1)
    }

    /// Marks `count` pages, starting at `first`. If one of them is already in use, returns its number as the error.
    fn mark(&mut self, first: u64, count: u64, new: PageUse) -> Result<(), usize> {
        let pages = self.database.uses.iter_mut().enumerate().skip(to_usize(first)).take(to_usize(count));
        for (number, page_use) in pages {
            if *page_use != PageUse::None {
                return Err(number);
            }
            *page_use = new;
        }
        Ok(())
    }

    /// Checks that every page is either in use or on the freelist, and never both.
    fn check_freelist(&mut self) {
        let Some(number) = self.meta.freelist else { return };
        let page = u32::try_from(number).unwrap_or(u32::MAX);
        let list = &self.reader.freelist;
        if !(2..self.meta.page_count).contains(&number) {
            let last = self.last_page();
            let message = format!("meta page puts the freelist on page {number}, outside the data pages 2 to {last}");
            return self.fault(&code::BBOLT_FREELIST, 0, message);
        }
        if let Some(error) = list.error {
            let code = if error == FreelistError::Limit { &code::LIMIT_REACHED } else { &code::BBOLT_FREELIST };
            return self.fault(code, page, format!("freelist on page {page}: {error}"));
        }
        // The file is truncated before or inside the freelist.
        if !list.is_found || list.is_incomplete() {
            self.is_incomplete = true;
            return;
        }

        if let Err(used) = self.mark(number, list.span, PageUse::Freelist) {
            let message = format!("freelist on page {page} overlaps page {used}, which is in use");
            self.fault(&code::BBOLT_FREELIST, page, message);
        }
        for free in &list.free_pages {
            if self.mark(u64::from(*free), 1, PageUse::Free).is_err() {
                self.fault(&code::BBOLT_FREELIST, *free, format!("page {free} is on the freelist, but in use"));
            }
        }
        self.database.free_pages = Some(to_u64(list.free_pages.len()));
        if !self.is_incomplete {
            self.report_lost_pages();
        }
    }

    fn report_lost_pages(&mut self) {
        let mut lost =
            self.database.uses.iter().enumerate().skip(2).filter(|(_, page_use)| **page_use == PageUse::None);
        if let Some((first, _)) = lost.next() {
            let others = lost.count();
            let pages = if others > 0 { format!(" and {others} more are") } else { " is".to_owned() };
            let offset = to_u64(first).checked_mul(self.meta.page_size);
            self.result.add_fault(&code::BBOLT_LOST, offset, format!("page {first}{pages} neither in use nor free"));
        }
    }
}

//! Writes the list of an archive while the archive is read.
//!
//! Digests arrive later than headers, because other threads compute them. A block therefore waits until it has all its
//! digests. If a list cannot represent an archive exactly, the recorder gives up, and nothing is stored.

use std::collections::VecDeque;
use std::io::{self, Write as _};

use veritar_core::code::Severity;
use veritar_core::{Entry, Finding, OtherTimes};

use super::block::{BLOCK_TAG, ColumnWriter, Columns, MAX_COLUMN_BYTES, SUMMARY_TAG};
use super::fields::{Note, Previous};
use super::summary::{MemberTally, StoredFinding, Summary};
use super::{ListedFile, PendingList, names};
use crate::read::settle::{Settled, Unsettled};

/// A block is full when it has this many members, or this many bytes. A search decodes the metadata of a whole block
/// for one match, and smaller blocks compress less well.
const BLOCK_MEMBERS: u64 = 2048;
const FULL_BLOCK_BYTES: usize = 1 << 20;

/// The recorder gives up if the blocks that it has not written need more memory.
const MAX_WAITING_BYTES: usize = MAX_COLUMN_BYTES;

/// Collects members and their digests, and writes them in blocks.
pub(crate) struct MemberRecorder {
    /// The list, or `None` once the recorder has given up.
    list: Option<Box<dyn PendingList>>,
    writer: ColumnWriter,
    /// The block of the current member.
    open: Block,
    /// The earlier blocks that wait for digests, and their total size.
    closed: VecDeque<Block>,
    closed_bytes: usize,
    /// The times that the walk has announced for the next member.
    times: OtherTimes,
    tally: MemberTally,
}

#[derive(Default)]
struct Block {
    columns: Columns<Vec<u8>>,
    previous: Previous<Vec<u8>>,
    /// The directory of the previous member.
    directory: Vec<u8>,
    members: u64,
    /// The number of members with content whose digest has not arrived.
    missing_digests: u64,
}

impl Block {
    /// Returns the size without the digests, which does not change once the block is closed.
    fn bytes(&self) -> usize {
        let Columns { names, notes, fields, digests: _ } = &self.columns;
        names.len().saturating_add(notes.len()).saturating_add(fields.len())
    }
}

impl MemberRecorder {
    pub(crate) fn new(list: Box<dyn PendingList>) -> Self {
        Self {
            list: Some(list),
            writer: ColumnWriter::default(),
            open: Block::default(),
            closed: VecDeque::new(),
            closed_bytes: 0,
            times: OtherTimes::default(),
            tally: MemberTally::default(),
        }
    }

    pub(super) fn is_recording(&self) -> bool {
        self.list.is_some()
    }

    pub(super) fn give_up(&mut self) {
        self.list = None;
        self.open = Block::default();
        self.closed.clear();
    }

    pub(crate) fn other_times(&mut self, times: OtherTimes) {
        self.times = times;
    }

    pub(crate) fn entry(&mut self, entry: &Entry<'_>) {
        // A verification computes no digests after the end-of-archive marker, and a NUL ends a name in the list.
        if entry.archive != 0 || entry.salvaged || memchr::memchr(0, entry.path).is_some() {
            self.give_up();
        }
        if self.open.members >= BLOCK_MEMBERS || self.open.bytes() >= FULL_BLOCK_BYTES {
            self.close_block();
        }
        if !self.is_recording() {
            return;
        }
        let block = &mut self.open;
        names::encode(entry.path, &mut block.directory, &mut block.columns.names);
        block.previous.encode(entry, std::mem::take(&mut self.times), &mut block.columns.fields);
        block.members = block.members.saturating_add(1);
        block.missing_digests = block.missing_digests.saturating_add(entry.content_bytes().is_some().into());
        self.tally.add(entry);
        self.limit_memory();
    }

    pub(crate) fn finding(&mut self, finding: &Finding) {
        if finding.severity == Severity::Error {
            self.give_up();
        }
        if finding.location.entry.is_some() && self.is_recording() {
            match serde_json::to_vec(&StoredFinding::of(finding)) {
                Ok(json) => self.add_note(Note::Finding(&json)),
                Err(_) => self.give_up(),
            }
        }
    }

    pub(crate) fn directory_listing(&mut self, piece: &[u8]) {
        self.add_note(Note::Listing(piece));
    }

    /// Adds the digest of the next member with content. If a member gets none, the list is never complete.
    pub(crate) fn digest(&mut self, sha256: &[u8; 32]) {
        let waiting = self.closed.iter_mut().chain([&mut self.open]).find(|block| block.missing_digests > 0);
        let Some(block) = waiting else { return self.give_up() };
        block.columns.digests.extend_from_slice(sha256);
        block.missing_digests = block.missing_digests.saturating_sub(1);
    }

    fn add_note(&mut self, note: Note<'_>) {
        let Some(position) = self.open.members.checked_sub(1) else { return self.give_up() };
        note.encode(position, &mut self.open.columns.notes);
        self.limit_memory();
    }

    fn limit_memory(&mut self) {
        if self.closed_bytes.saturating_add(self.open.bytes()) > MAX_WAITING_BYTES {
            self.give_up();
        }
    }

    /// Closes the open block, and writes the blocks that have all their digests.
    fn close_block(&mut self) {
        self.closed_bytes = self.closed_bytes.saturating_add(self.open.bytes());
        self.closed.push_back(std::mem::take(&mut self.open));
        while let Some(block) = self.closed.pop_front_if(|block| block.missing_digests == 0) {
            self.closed_bytes = self.closed_bytes.saturating_sub(block.bytes());
            // The target reports its own errors.
            if self.write(BLOCK_TAG, &block.columns.all()).is_err() {
                self.give_up();
            }
        }
    }

    fn write(&mut self, tag: u8, columns: &[&Vec<u8>]) -> io::Result<()> {
        let Some(list) = &mut self.list else { return Ok(()) };
        list.write_all(&[tag])?;
        columns.iter().try_for_each(|column| self.writer.write(list, column))
    }

    fn publish(mut self, findings: Vec<StoredFinding>, file: ListedFile) {
        self.close_block();
        let Ok(summary) = serde_json::to_vec(&Summary { tally: self.tally.clone(), findings }) else { return };
        if self.closed.is_empty()
            && self.write(SUMMARY_TAG, &[&summary]).is_ok()
            && let Some(list) = self.list
        {
            list.publish(file);
        }
    }
}

impl<T> Unsettled<(T, Option<MemberRecorder>)> {
    /// Like [`Self::settle`], but also publishes the list if the archive is intact.
    pub(crate) fn settle_and_publish(mut self) -> Settled<T> {
        let recorder = self.value_mut().1.take();
        let unsettled = self.map(|(value, _)| value);
        let Some(recorder) = recorder else { return unsettled.settle() };

        // Settling adds the findings about sidecar files, which only some commands read.
        let findings = unsettled.findings().map(StoredFinding::of).collect();
        let settled = unsettled.settle();
        let outcome = &settled.outcome;
        let has_errors = outcome.all_findings().any(|finding| finding.severity == Severity::Error);
        if outcome.is_complete() && !has_errors {
            recorder.publish(findings, ListedFile { bytes: outcome.bytes, digests: outcome.digests });
        }
        settled
    }
}

//! Archives inside archives: the content of a member streams into the reader of the inner archive.
//!
//! ```text
//! outer ArchiveReader ──► MemberExtractor ──► queue of eight chunks ──► Archive "outer!member" ──► inner ArchiveReader
//!    (own thread)          keeps one member
//! ```
//! The outer archive is read to its end whatever happens to the inner one, and its layers close: its own damage is reported
//! too, and if it is forged, nothing from inside is reported at all.

use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::JoinHandle;

use bytes::Bytes;
use veritar_archive::{MemberAction, Sink};
use veritar_core::{
    Entry, Finding, Limits, Location, SecretProvider, code, composed, escaped, escaped_short, normalized,
};
use veritar_io::{BufferedSource, Chunk, touch_pages, zeros};
use veritar_rule::PathWatch;

use crate::archive::Archive;
use crate::error::Error;
use crate::options::{Progress, ReadOptions};
use crate::outcome::MemberCounts;
use crate::reader::ArchiveReader;
use crate::settle::{ReadOutcome, Settled, Unsettled};

/// Chunks queued between an archive and the one inside it.
pub(crate) const QUEUED_CHUNKS: usize = 8;

/// The archives around the innermost one, outermost first, each being read by a thread of its own.
#[must_use = "call `finish` to learn what is wrong with them"]
pub struct OuterArchives(Vec<Reading>);

struct Reading {
    file_name: Option<String>,
    member: Vec<u8>,
    state: ReadingState,
}

enum ReadingState {
    Running {
        archive: String,
        thread: JoinHandle<Result<Unsettled<MemberExtractor>, Error>>,
    },
    /// The nesting is too deep to read this archive.
    Refused(Box<ReadOutcome>),
}

/// An archive that was read for the archive inside it.
pub struct OuterArchive {
    /// The last part of its path, if it has one.
    pub file_name: Option<String>,
    /// Its findings and content.
    pub result: Settled<OuterContent>,
}

/// What an outer archive contains.
#[derive(Debug, Default)]
pub struct OuterContent {
    /// Counts of its members.
    pub inventory: MemberCounts,
    /// Whether the member to read was there and is a regular file.
    pub is_member_read: bool,
    /// Whether a log of SQLite is beside the member.
    pub(crate) has_write_ahead_log: bool,
}

impl OuterArchives {
    /// Opens the first of `members` in `archive`, the second in that, and so on. Returns the innermost archive, which must be
    /// read and dropped before [`finish`](Self::finish) is called, or `None` if it could not be reached. With `read_all`, the
    /// content of all other members is read as well.
    ///
    /// # Errors
    /// An archive could not be read, or a secret could not be fetched.
    pub fn open(
        archive: Archive,
        members: &[Vec<u8>],
        options: &ReadOptions,
        read_all: bool,
        secrets: &mut dyn SecretProvider,
    ) -> Result<(Option<Archive>, Self), Error> {
        let mut readings = Vec::with_capacity(members.len());
        let mut archive = archive;
        for (depth, member) in (0_u64..).zip(members) {
            let (name, file_name) = (archive.name().to_owned(), archive.file_name().map(str::to_owned));
            if depth >= options.limits.nested_archives {
                let outcome = too_deep(name, members.len(), options.limits.nested_archives);
                let state = ReadingState::Refused(Box::new(outcome));
                readings.push(Reading { file_name, member: member.clone(), state });
                return Ok((None, Self(readings)));
            }
            // The progress shown is that of the innermost archive.
            let options = ReadOptions { progress: Arc::<Progress>::default(), ..options.clone() };
            let reader = ArchiveReader::open(archive, &options, secrets)?;
            let (sender, receiver) = sync_channel(QUEUED_CHUNKS);
            let extractor = MemberExtractor::new(member, read_all, sender, &options.limits);
            let is_readable = reader.is_open();
            let walk = move || {
                let mut result = reader.walk(extractor)?;
                // Ends the inner archive if the member never came.
                result.value_mut().sender = None;
                Ok(result)
            };
            let thread = std::thread::Builder::new().name("outer".to_owned()).spawn(walk);
            let thread = thread.map_err(|error| Error::Input { archive: name.clone(), error })?;
            let state = ReadingState::Running { archive: name.clone(), thread };
            readings.push(Reading { file_name, member: member.clone(), state });
            if !is_readable {
                return Ok((None, Self(readings)));
            }
            archive = Archive::inside(&name, member, Box::new(BufferedSource::new(receiver)));
        }
        Ok((Some(archive), Self(readings)))
    }

    /// Waits until every outer archive is read to its end. Outermost first, up to the first that could not be opened.
    ///
    /// # Errors
    /// One of them could not be read; the archive inside ended early for that reason.
    pub fn finish(self) -> Result<Vec<OuterArchive>, Error> {
        self.0.into_iter().map(Reading::finish).collect()
    }
}

impl Reading {
    fn finish(self) -> Result<OuterArchive, Error> {
        let Self { file_name, member, state } = self;
        let result = match state {
            ReadingState::Refused(outcome) => Unsettled::new(*outcome, OuterContent::default()),
            ReadingState::Running { archive, thread } => {
                let panicked = |_| io::Error::other("the thread that reads it panicked; please report this");
                let mut result = thread.join().map_err(panicked).map_err(|error| Error::Input { archive, error })??;
                result.add_finding(|extractor, outcome| {
                    outcome.summary.and_then(|_| extractor.finding(&member, outcome))
                });
                result.map(|extractor| OuterContent {
                    is_member_read: extractor.matches > 0 && extractor.is_file,
                    inventory: extractor.inventory,
                    has_write_ahead_log: extractor.has_write_ahead_log,
                })
            }
        };
        let mut result = result.settle();
        let message = format!("read for its member {}", escaped(&member));
        result.outcome.findings.push(Finding::new(&code::NESTED_CONTAINER, Location::whole(), message));
        Ok(OuterArchive { file_name, result })
    }
}

fn too_deep(archive: String, wanted: usize, limit: u64) -> ReadOutcome {
    let message =
        format!("{wanted} nested archives, at most {limit} allowed; --limit nested-archives={wanted} allows more");
    let findings = vec![Finding::new(&code::LIMIT_REACHED, Location::whole(), message)];
    ReadOutcome { archive, findings, ..ReadOutcome::default() }
}

/// Shares signatures and encryption between nested archives after all were read. Those of an outer archive cover everything
/// inside. Those of the innermost one are enough, because only its content is judged.
pub fn share_protection(outer: &mut [OuterArchive], innermost: &mut ReadOutcome) {
    share(outer, innermost, ReadOutcome::is_signed, ReadOutcome::waive_signature);
    share(outer, innermost, ReadOutcome::is_encrypted, ReadOutcome::waive_encryption);
}

fn share(
    outer: &mut [OuterArchive],
    innermost: &mut ReadOutcome,
    is_protected: fn(&ReadOutcome) -> bool,
    waive: fn(&mut ReadOutcome),
) {
    let is_innermost_protected = is_protected(innermost);
    let mut is_covered = false;
    for archive in outer {
        is_covered |= is_protected(&archive.result.outcome);
        if is_covered || is_innermost_protected {
            waive(&mut archive.result.outcome);
        }
    }
    if is_covered {
        waive(innermost);
    }
}

/// Sends the content of one member to the reader of the inner archive, and counts all members.
struct MemberExtractor {
    member: Vec<u8>,
    read_all: bool,
    inventory: MemberCounts,
    matches: u64,
    is_file: bool,
    watch: PathWatch,
    /// A later member that a restore leaves in place of the one that was read.
    replacement: Option<String>,
    has_write_ahead_log: bool,
    /// Dropped after the member, so that the inner archive sees its end.
    sender: Option<SyncSender<Bytes>>,
    is_sending: bool,
}

impl MemberExtractor {
    fn new(member: &[u8], read_all: bool, sender: SyncSender<Bytes>, limits: &Limits) -> Self {
        let member = composed(&normalized(member)).into_owned();
        Self {
            watch: PathWatch::new(&member, limits),
            replacement: None,
            has_write_ahead_log: false,
            member,
            read_all,
            inventory: MemberCounts::default(),
            matches: 0,
            is_file: false,
            sender: Some(sender),
            is_sending: false,
        }
    }

    /// The finding about the member itself, if it is missing or replaced by another one.
    fn finding(&self, member: &[u8], outcome: &ReadOutcome) -> Option<Finding> {
        let path = escaped(member);
        let (code, message) = match (self.matches, self.is_file) {
            (0, _) if outcome.is_complete() => (&code::NESTED_MISSING, format!("no member {path}")),
            (0, _) => (&code::NESTED_MISSING, format!("no member {path} in the part that could be read")),
            (_, false) => (&code::NESTED_MISSING, format!("{path} is not a regular file and has no content")),
            (_, true) => {
                let replacement = self.replacement.as_ref()?;
                let message = format!(
                    "the first {path} was read, but it is replaced by a later member, {replacement}, in a restore"
                );
                (&code::NESTED_TWICE, message)
            }
        };
        Some(Finding::new(code, Location { depth: outcome.depth, offset: None, entry: None }, message))
    }

    /// Sends a chunk. If the inner reader wants no more, the rest of the member is still read.
    fn send(&mut self, bytes: Bytes) -> bool {
        let is_sent = self.sender.as_ref().is_some_and(|sender| sender.send(bytes).is_ok());
        if !is_sent {
            self.sender = None;
        }
        is_sent
    }
}

impl Sink for MemberExtractor {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        self.inventory.count(entry);
        let other = if self.read_all { MemberAction::Read } else { MemberAction::Skip };
        let is_changed = self.watch.entry(entry);
        if self.matches > 0 && is_changed && self.replacement.is_none() {
            self.replacement = Some(escaped_short(entry.path));
        }
        let path = normalized(entry.path);
        let path = composed(&path);
        self.has_write_ahead_log |= entry.size > 0 && path.strip_suffix(b"-wal") == Some(&self.member);
        if self.matches > 0 || *path != *self.member {
            return other;
        }
        self.matches += 1;
        self.is_file = entry.kind.is_file();
        self.is_sending = self.is_file;
        if self.is_sending { MemberAction::Read } else { other }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if self.is_sending {
            self.send(chunk.bytes.clone());
        } else {
            touch_pages(&chunk.bytes);
        }
        ControlFlow::Continue(())
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        if self.is_sending {
            let _ = zeros(bytes).all(|piece| self.send(piece));
        }
        ControlFlow::Continue(())
    }

    fn end(&mut self, _is_complete: bool) -> ControlFlow<()> {
        if self.is_sending {
            self.is_sending = false;
            self.sender = None;
        }
        ControlFlow::Continue(())
    }
}

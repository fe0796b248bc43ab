//! Reads an archive that is a member of another archive, by streaming that member into a second reader.
//!
//! ```text
//! outer ArchiveReader ──► MemberExtractor ──► queue of eight chunks ──► Archive "outer!member" ──► inner ArchiveReader
//!    (own thread)          keeps one member
//! ```
//! The outer archive is always read to its end, whatever happens to the inner one. Damage to the outer archive is
//! therefore also reported. If the outer archive fails its authentication, nothing from inside it is reported.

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
use crate::compare::members::PathFilter;
use crate::error::Error;
use crate::options::{Progress, ReadOptions, VerifyOptions};
use crate::read::settle::{ReadOutcome, Settled, Unsettled};
use crate::reader::ArchiveReader;
use crate::verdict::outcome::MemberCounts;

/// The capacity of the queue between an archive and the one inside it.
const QUEUED_CHUNKS: usize = 8;

/// The archives around the innermost one, outermost first. Each is read by its own thread.
#[must_use = "call `finish` to learn what is wrong with them"]
pub(crate) struct OuterArchives(Vec<Reading>);

/// Says how much of an outer archive is checked, apart from its layers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum OuterCheck {
    Headers,
    /// If there is no layer, the inner archive is also compared with the checksum lists of the outer one.
    Member,
    /// The content of all other members is read as well.
    Everything,
}

/// An outer archive that is being read, and the member to extract from it.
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

/// An archive that was read to reach the archive inside it.
pub struct OuterArchive {
    /// The last component of the path, if the archive has a path.
    pub file_name: Option<String>,
    /// The findings about the archive, and a summary of its content.
    pub result: Settled<OuterContent>,
}

/// A summary of the content of an outer archive.
#[derive(Debug, Default)]
pub struct OuterContent {
    /// The number of members of each type.
    pub inventory: MemberCounts,
    /// Whether the requested member exists and is a regular file.
    pub is_member_read: bool,
    /// Whether the archive also contains an SQLite write-ahead log for the requested member.
    pub(crate) has_write_ahead_log: bool,
}

impl OuterArchives {
    /// Opens nested archives: the first of `members` inside `archive`, the second inside the first, and so on.
    ///
    /// Returns the innermost archive, or `None` if it could not be reached. The caller must read and drop it before
    /// calling [`finish`](Self::finish).
    ///
    /// # Errors
    /// Fails if an archive cannot be read, or if a secret cannot be fetched.
    pub(crate) fn open(
        archive: Archive,
        members: &[Vec<u8>],
        options: &ReadOptions,
        extent: OuterCheck,
        secrets: &mut dyn SecretProvider,
    ) -> Result<(Option<Archive>, Self), Error> {
        let mut readings = Vec::with_capacity(members.len());
        let mut archive = archive;
        for (depth, member) in (0_u64..).zip(members) {
            let (name, file_name) = (archive.name().to_owned(), archive.file_name());
            if depth >= options.limits.nested_archives {
                let outcome = too_deep(name, members.len(), options.limits.nested_archives);
                let state = ReadingState::Refused(Box::new(outcome));
                readings.push(Reading { file_name, member: member.clone(), state });
                return Ok((None, Self(readings)));
            }

            // An outer archive gets counters that nobody reads, because only the progress of the innermost archive is
            // shown.
            let options = ReadOptions { progress: Arc::<Progress>::default(), ..options.clone() };
            let reader = ArchiveReader::open(archive, &options, secrets)?;
            let (sender, receiver) = sync_channel(QUEUED_CHUNKS);
            let extractor = MemberExtractor::new(member, extent == OuterCheck::Everything, sender, &options.limits);
            let is_readable = reader.is_open();
            let walk = move || {
                let mut result = if extent != OuterCheck::Headers && reader.formats().is_empty() {
                    // The reader of the inner archive checks its content.
                    let judged_content = PathFilter::new(&[], &["**".to_owned()]).unwrap_or_default();
                    let options = VerifyOptions { judged_content, ..VerifyOptions::for_content(&options) };
                    reader.walk_checked(extractor, |extractor| extractor.is_sending, &options)?
                } else {
                    reader.walk(extractor)?
                };
                // If the member was never found, dropping the sender ends the input of the inner archive.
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

    /// Waits until every outer archive is read to its end. Returns them outermost first, up to the first one that could
    /// not be opened.
    ///
    /// # Errors
    /// Fails if an outer archive cannot be read. The archive inside it has then ended early for the same reason.
    pub(crate) fn finish(self) -> Result<Vec<OuterArchive>, Error> {
        self.0.into_iter().map(Reading::finish).collect()
    }
}

impl Reading {
    fn finish(self) -> Result<OuterArchive, Error> {
        let Self { file_name, member, state } = self;
        let result =
            match state {
                ReadingState::Refused(outcome) => Unsettled::new(*outcome, OuterContent::default()),
                ReadingState::Running { archive, thread } => {
                    let Ok(walked) = thread.join() else {
                        let error = io::Error::other("the thread that reads it panicked; please report this");
                        return Err(Error::Input { archive, error });
                    };
                    let mut result = walked?;
                    // Without a summary, there was no tar in which to look for the member.
                    result.add_finding(|extractor, outcome| {
                        if outcome.summary.is_some() { extractor.finding(&member, outcome) } else { None }
                    });
                    result.map(|extractor| OuterContent {
                        is_member_read: extractor.is_found && extractor.is_file,
                        inventory: extractor.inventory,
                        has_write_ahead_log: extractor.has_write_ahead_log,
                    })
                }
            };
        let mut result = result.settle();
        let message = format!("this archive was read to reach its member {}", escaped(&member));
        result.outcome.findings.push(Finding::new(&code::NESTED_CONTAINER, Location::whole(), message));
        Ok(OuterArchive { file_name, result })
    }
}

fn too_deep(archive: String, wanted: usize, limit: u64) -> ReadOutcome {
    let message = format!(
        "{wanted} archives are nested, but the limit is {limit}; use --limit nested-archives={wanted} to allow them"
    );
    let findings = vec![Finding::new(&code::LIMIT_REACHED, Location::whole(), message)];
    ReadOutcome { archive, findings, ..ReadOutcome::default() }
}

/// Waives the requirement for a signature or for encryption where another of the nested archives meets it.
///
/// The protection of an outer archive covers everything inside it. The protection of the innermost archive is also
/// enough for all outer ones, because only its content is verified. Call this after all archives have been read.
pub(crate) fn share_protection(outer: &mut [OuterArchive], innermost: &mut ReadOutcome) {
    share(outer, innermost, ReadOutcome::is_signed, ReadOutcome::waive_signature);
    share(outer, innermost, ReadOutcome::is_encrypted, ReadOutcome::waive_encryption);
}

/// Does the work of [`share_protection`] for one kind of protection.
fn share(
    outer: &mut [OuterArchive],
    innermost: &mut ReadOutcome,
    is_protected: fn(&ReadOutcome) -> bool,
    waive: fn(&mut ReadOutcome),
) {
    let is_innermost_protected = is_protected(innermost);
    // The loop goes from the outside in. `is_covered` becomes true at the first protected archive, and stays true for
    // everything inside it.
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
    /// The path of the requested member, normalised.
    member: Vec<u8>,
    /// Whether the content of the other members is read instead of skipped.
    read_all: bool,
    inventory: MemberCounts,
    /// Whether the requested member has been reached.
    is_found: bool,
    /// Whether the requested member is a regular file.
    is_file: bool,
    /// Detects members that would write to the path of the requested member during a restore.
    watch: PathWatch,
    /// The path of a later member that would overwrite the extracted one during a restore.
    replacement: Option<String>,
    has_write_ahead_log: bool,
    /// The sender is dropped after the member, so that the inner archive reaches the end of its input.
    sender: Option<SyncSender<Bytes>>,
    /// Whether the current member is the one whose content is sent.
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
            is_found: false,
            is_file: false,
            sender: Some(sender),
            is_sending: false,
        }
    }

    /// Returns a finding if the requested member is missing, is not a file, or is replaced by a later member.
    fn finding(&self, member: &[u8], outcome: &ReadOutcome) -> Option<Finding> {
        let path = escaped(member);
        let (code, message) = match (self.is_found, self.is_file) {
            (false, _) if outcome.is_complete() => (&code::NESTED_MISSING, format!("no member {path}")),
            (false, _) => (&code::NESTED_MISSING, format!("no member {path} in the part that could be read")),
            (true, false) => (&code::NESTED_MISSING, format!("{path} is not a regular file and has no content")),
            (true, true) => {
                let replacement = self.replacement.as_ref()?;
                let message =
                    format!("the first {path} was read, but a restore replaces it with a later member, {replacement}");
                (&code::NESTED_TWICE, message)
            }
        };
        Some(Finding::new(code, Location { depth: outcome.depth, offset: None, entry: None }, message))
    }

    /// Sends a chunk. Returns false if the inner reader has stopped. Reading the outer archive continues in that case.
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
        let default_action = if self.read_all { MemberAction::Read } else { MemberAction::Skip };
        let writes_to_requested_path = self.watch.entry(entry);
        let replaces_requested_member = self.is_found && writes_to_requested_path;
        if replaces_requested_member && self.replacement.is_none() {
            self.replacement = Some(escaped_short(entry.path));
        }

        let path = normalized(entry.path);
        let path = composed(&path);
        self.has_write_ahead_log |= entry.size > 0 && path.strip_suffix(b"-wal") == Some(&self.member);
        if self.is_found || *path != *self.member {
            return default_action;
        }

        self.is_found = true;
        self.is_file = entry.kind.is_file();
        self.is_sending = self.is_file;
        if self.is_sending { MemberAction::Read } else { default_action }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if self.is_sending {
            self.send(chunk.bytes.clone());
        } else {
            touch_pages(&chunk.bytes);
        }
        ControlFlow::Continue(())
    }

    fn excess(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.data(chunk)
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        if self.is_sending {
            for piece in zeros(bytes) {
                if !self.send(piece) {
                    break;
                }
            }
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

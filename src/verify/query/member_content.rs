//! Provides each member of an archive as a [`Read`], for callers that do not want to implement a [`Sink`].
//!
//! A second thread walks the archive, and sends the members and their content to the caller's thread through a queue.

use std::io::{self, Read};
use std::ops::ControlFlow;
use std::panic::resume_unwind;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;

use bytes::{Buf as _, Bytes};
use veritar_archive::{MemberAction, Sink};
use veritar_core::{Entry, EntryKind, SecretProvider, Timestamp};
use veritar_io::Chunk;

use crate::archive::Archive;
use crate::error::Error;
use crate::options::ReadOptions;
use crate::reader::ArchiveReader;

/// The capacity of the queue. It is large enough that neither thread has to wait for every single event.
const QUEUED_EVENTS: usize = 64;

/// A member of an archive. It implements [`Read`] for its content. Content that the caller does not read is skipped.
pub struct Member<'a> {
    /// The path as stored in the archive. Use [`normalized`](veritar_core::normalized) before comparing paths.
    pub path: Vec<u8>,
    /// The type of the member, such as file or directory.
    pub kind: EntryKind,
    /// The size of the content. For a sparse file, this includes the holes.
    pub size: u64,
    /// The permission bits, including setuid, setgid and sticky.
    pub mode: u32,
    /// The modification time.
    pub modified: Timestamp,
    /// The target of a link. It is empty for other members.
    pub link: Vec<u8>,
    /// The source of the content. It is `None` until the member is passed to the caller.
    content: Option<&'a mut Events>,
}

impl Read for Member<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.content.as_mut().map_or(Ok(0), |content| content.read(buffer))
    }
}

/// Passes every member of an archive to `receive`, in the order of the archive, with a reader of its content.
///
/// Damage may only be detected at the end of the archive, and an encrypted archive is only authenticated there. Do not
/// rely on anything that `receive` has seen until this function returns `Ok`.
///
/// ```
/// use std::io::Read;
/// use veritar::{KnownSecrets, ReadOptions};
/// # std::env::set_current_dir("../..").unwrap();
///
/// let mut settings = String::new();
/// let archive = "corpus/good/ucp-mke-3.4.5.tar";
/// veritar::read_members(archive, &ReadOptions::default(), &mut KnownSecrets::default(), |member| {
///     if member.path.ends_with(b"/ucp-config.toml") {
///         member.read_to_string(&mut settings)?;
///     }
///     Ok(())
/// })?;
/// # Ok::<(), veritar::Error>(())
/// ```
///
/// # Errors
/// Fails if the archive cannot be read, if it is [damaged or incomplete](Error::Damaged), or if `receive`
/// [fails](Error::Receiver).
pub fn read_members(
    archive: impl Into<Archive>,
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
    receive: impl FnMut(&mut Member<'_>) -> io::Result<()>,
) -> Result<(), Error> {
    let reader = ArchiveReader::open(archive.into(), options, secrets)?;
    let (sender, events) = sync_channel(QUEUED_EVENTS);
    thread::scope(|scope| {
        // Dropping the sink tells the receiver that there are no more members.
        let walk = scope.spawn(|| Ok::<_, Error>(reader.walk(EventSender(sender))?.map(drop)));
        let received = Events { queue: events, next: None, chunk: Bytes::new(), is_truncated: false }.pass_to(receive);
        let read = walk.join().unwrap_or_else(|panic| resume_unwind(panic))?;
        received.map_err(Error::Receiver)?;
        read.settle().intact()?;
        Ok(())
    })
}

enum Event {
    Member(Member<'static>),
    Content(Bytes),
    /// The rest of the content of the current member is missing.
    Truncated,
}

/// The sink in the thread that reads the archive. It stops the walk when the receiver is dropped.
struct EventSender(SyncSender<Event>);

impl EventSender {
    fn send(&self, event: Event) -> ControlFlow<()> {
        match self.0.send(event) {
            Ok(()) => ControlFlow::Continue(()),
            Err(_) => ControlFlow::Break(()),
        }
    }
}

impl Sink for EventSender {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        let member = Member {
            path: entry.path.to_vec(),
            kind: entry.kind,
            size: entry.size,
            mode: entry.mode,
            modified: entry.mtime,
            link: entry.link.to_vec(),
            content: None,
        };
        match self.send(Event::Member(member)) {
            ControlFlow::Break(()) => MemberAction::Stop,
            ControlFlow::Continue(()) if entry.content_bytes().is_some() => MemberAction::Read,
            ControlFlow::Continue(()) => MemberAction::Skip,
        }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.send(Event::Content(chunk.bytes.clone()))
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        if is_complete { ControlFlow::Continue(()) } else { self.send(Event::Truncated) }
    }
}

/// The receiving end of the queue, in the caller's thread.
struct Events {
    queue: Receiver<Event>,
    /// The next member. It arrives once all content of the current member has been received.
    next: Option<Member<'static>>,
    /// Content that was received, but not read yet.
    chunk: Bytes,
    /// Whether the archive ends within the current member.
    is_truncated: bool,
}

impl Events {
    /// Calls `receive` for each member, until the queue is closed or `receive` fails.
    fn pass_to(mut self, mut receive: impl FnMut(&mut Member<'_>) -> io::Result<()>) -> io::Result<()> {
        loop {
            // Skip the content that the caller left unread.
            while self.fill() {
                self.chunk.clear();
            }
            let Some(member) = self.next.take() else { return Ok(()) };
            self.is_truncated = false;
            let received = receive(&mut Member { content: Some(&mut self), ..member });
            // An error about a truncated member is ignored here, because the walk reports the real cause.
            if !self.is_truncated {
                received?;
            }
        }
    }

    /// Waits for content of the current member. Returns whether there is more.
    fn fill(&mut self) -> bool {
        while self.chunk.is_empty() && self.next.is_none() {
            match self.queue.recv() {
                Ok(Event::Member(member)) => self.next = Some(member),
                Ok(Event::Content(bytes)) => self.chunk = bytes,
                Ok(Event::Truncated) => self.is_truncated = true,
                Err(_) => break,
            }
        }
        !self.chunk.is_empty()
    }

    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let is_at_end_of_member = !buffer.is_empty() && !self.fill();
        if is_at_end_of_member && self.is_truncated {
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the archive is truncated inside this member"));
        }
        let bytes = self.chunk.len().min(buffer.len());
        let (buffer, _) = buffer.split_at_mut(bytes);
        self.chunk.copy_to_slice(buffer);
        Ok(bytes)
    }
}

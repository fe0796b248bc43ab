//! Members with a reader of their content, for callers that need no [`Sink`] of their own.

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

/// Events that wait for the caller: enough that neither side waits for each one.
const QUEUED_EVENTS: usize = 64;

/// A member, and a reader of its content. What the caller does not read is skipped.
pub struct Member<'a> {
    /// Its path as stored in the archive; [`normalized`](veritar_core::normalized) gives one spelling for all.
    pub path: Vec<u8>,
    /// Its type.
    pub kind: EntryKind,
    /// Size of its content; for a sparse file, with its holes.
    pub size: u64,
    /// Permission bits with setuid, setgid and sticky.
    pub mode: u32,
    /// When it was last modified.
    pub modified: Timestamp,
    /// Target of a link, otherwise empty.
    pub link: Vec<u8>,
    /// `None` while it waits for the caller.
    content: Option<&'a mut Events>,
}

impl Read for Member<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.content.as_mut().map_or(Ok(0), |content| content.read(buffer))
    }
}

/// Passes every member of an archive to `receive`, in the order of the archive, with a reader of its content.
///
/// Damage may be found only at the end, and an encrypted archive proves only there that nobody changed it. So what `receive` has done
/// counts only once this returns `Ok`.
///
/// ```
/// use std::io::Read;
/// use veritar::{KnownSecrets, ReadOptions};
/// # std::env::set_current_dir("../..").unwrap();
///
/// let mut settings = String::new();
/// veritar::read_members("corpus/good/ucp-mke-3.4.5.tar", &ReadOptions::default(), &mut KnownSecrets::default(), |member| {
///     if member.path.ends_with(b"/ucp-config.toml") {
///         member.read_to_string(&mut settings)?;
///     }
///     Ok(())
/// })?;
/// # Ok::<(), veritar::Error>(())
/// ```
///
/// # Errors
/// The archive could not be read, it is [damaged or incomplete](Error::Damaged), or `receive` [failed](Error::Receiver).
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
        let received = Events { queue: events, next: None, chunk: Bytes::new(), is_cut: false }.pass_to(receive);
        let read = walk.join().unwrap_or_else(|panic| resume_unwind(panic))?;
        received.map_err(Error::Receiver)?;
        read.settle().intact()?;
        Ok(())
    })
}

enum Event {
    Member(Member<'static>),
    Content(Bytes),
    /// The rest of the content is missing.
    Cut,
}

/// The sink, in the thread that reads the archive. It ends the walk once nobody receives.
struct EventSender(SyncSender<Event>);

impl EventSender {
    fn send(&self, event: Event) -> ControlFlow<()> {
        self.0.send(event).map_or(ControlFlow::Break(()), ControlFlow::Continue)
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
        if is_complete { ControlFlow::Continue(()) } else { self.send(Event::Cut) }
    }
}

/// The other end, in the thread of the caller.
struct Events {
    queue: Receiver<Event>,
    /// The member after the current one, once its content is read.
    next: Option<Member<'static>>,
    /// Content that was received, but not read yet.
    chunk: Bytes,
    is_cut: bool,
}

impl Events {
    fn pass_to(mut self, mut receive: impl FnMut(&mut Member<'_>) -> io::Result<()>) -> io::Result<()> {
        loop {
            // What the last one left over.
            while self.fill() {
                self.chunk.clear();
            }
            let Some(member) = self.next.take() else { return Ok(()) };
            self.is_cut = false;
            let received = receive(&mut Member { content: Some(&mut self), ..member });
            // If content is missing, the archive is to blame: its end tells why.
            if !self.is_cut {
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
                Ok(Event::Cut) => self.is_cut = true,
                Err(_) => break,
            }
        }
        !self.chunk.is_empty()
    }

    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if !buffer.is_empty() && !self.fill() && self.is_cut {
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the archive ends within this member"));
        }
        let bytes = self.chunk.len().min(buffer.len());
        let (buffer, _) = buffer.split_at_mut(bytes);
        self.chunk.copy_to_slice(buffer);
        Ok(bytes)
    }
}

//! Passes the content of a member to the code that verifies it as an inner archive.
//!
//! The walk of the outer archive calls `Feed::update` with each piece of the member. The reader of the inner archive
//! works the other way round: it asks its source for bytes, and waits until they come. To connect the two, a small
//! member is collected in memory first, and a large one is verified on another thread.

use std::io;
use std::sync::mpsc::{Receiver, Sender, channel};

use bytes::Bytes;
use veritar_core::{KnownSecrets, Secret, SecretProvider, UsedSecret, to_usize};
use veritar_io::{BufferedSource, CHUNK_BYTES, ChunkStream, JoinedThread, MemorySource};

use super::MemberResult;
use super::inner_archive::{InnerArchive, not_read};
use super::secrets::MemberSecrets;

/// Members up to this size are collected in memory, because starting a thread would take longer than checking them.
const MAX_COLLECTED_BYTES: usize = 256 << 10;

/// The number of chunks that may wait for the thread.
const MAX_QUEUED_CHUNKS: usize = 8;

/// Receives the content of a member, and verifies it.
pub(super) enum Feed {
    Collecting(InnerArchive, Vec<u8>),
    Streaming(InnerThread),
    /// The thread could not be started.
    Failed(io::Error),
}

impl Feed {
    pub(super) fn start(archive: InnerArchive, size: u64) -> Self {
        let size = to_usize(size);
        if size <= MAX_COLLECTED_BYTES {
            return Self::Collecting(archive, Vec::with_capacity(size));
        }
        match InnerThread::start(archive) {
            Ok(stream) => Self::Streaming(stream),
            Err(error) => Self::Failed(error),
        }
    }

    pub(super) fn update(&mut self, bytes: &[u8], secrets: &mut MemberSecrets<'_>) {
        match self {
            Self::Collecting(_, content) => content.extend_from_slice(bytes),
            Self::Streaming(stream) => bytes.chunks(CHUNK_BYTES).for_each(|chunk| stream.send(chunk, secrets)),
            Self::Failed(_) => {}
        }
    }

    pub(super) fn finish(self, secrets: &mut MemberSecrets<'_>) -> MemberResult {
        match self {
            Self::Collecting(archive, content) => {
                let content = Bytes::from(content);
                archive.verify(Box::new(MemorySource::new(content.clone())), Some(content), secrets)
            }
            Self::Streaming(stream) => stream.finish(secrets),
            Self::Failed(error) => not_read(&format!("failed to start a thread: {error}")),
        }
    }
}

/// A message from the inner thread to the outer one.
enum Event {
    /// The inner thread has taken a chunk from the queue.
    TookChunk,
    /// The inner thread has reached an encrypted layer. Only the outer thread may call the user's secret provider.
    NeedsSecrets(Sender<KnownSecrets>),
    /// A secret has opened a layer.
    Used(UsedSecret),
}

/// The outer thread's handle to the thread that verifies the inner archive.
pub(super) struct InnerThread {
    chunks: Sender<Bytes>,
    /// The number of chunks that were sent and that the inner thread has not taken yet.
    queued: usize,
    /// The channel is closed when the thread ends.
    events: Receiver<Event>,
    /// This field is dropped last, because the thread may be waiting for a chunk or for the answer to an event.
    thread: JoinedThread<MemberResult>,
}

impl InnerThread {
    fn start(archive: InnerArchive) -> io::Result<Self> {
        let (chunks, queue) = channel();
        let (event_sender, events) = channel();
        let thread = JoinedThread::spawn("inner-archive", move || {
            let source = BufferedSource::new(Queue { chunks: queue, events: event_sender.clone() });
            archive.verify(Box::new(source), None, &mut OuterSecrets(event_sender))
        })?;
        Ok(Self { chunks, queued: 0, events, thread })
    }

    fn send(&mut self, chunk: &[u8], secrets: &mut MemberSecrets<'_>) {
        while self.queued >= MAX_QUEUED_CHUNKS {
            match self.events.recv() {
                Ok(Event::TookChunk) => self.queued -= 1,
                Ok(Event::NeedsSecrets(reply)) => drop(reply.send(secrets.fetch().clone())),
                Ok(Event::Used(used)) => secrets.note_used(used),
                // The channel is closed, so the inner thread has ended and needs no more content.
                Err(_) => return,
            }
        }
        // Sending only fails if the thread has ended, and then it needs no more content.
        let _ = self.chunks.send(Bytes::copy_from_slice(chunk));
        self.queued += 1;
    }

    fn finish(self, secrets: &mut MemberSecrets<'_>) -> MemberResult {
        drop(self.chunks);
        for event in self.events {
            match event {
                Event::TookChunk => {}
                Event::NeedsSecrets(reply) => drop(reply.send(secrets.fetch().clone())),
                Event::Used(used) => secrets.note_used(used),
            }
        }
        self.thread.join().unwrap_or_else(|error| not_read(&error.to_string()))
    }
}

/// The inner thread's source of the content of the member.
struct Queue {
    chunks: Receiver<Bytes>,
    events: Sender<Event>,
}

impl ChunkStream for Queue {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        let chunk = self.chunks.recv().ok();
        // Sending fails if the outer thread has abandoned a truncated member, which is harmless.
        let _ = self.events.send(Event::TookChunk);
        Ok(chunk)
    }
}

/// The inner thread's secret provider, which asks the outer thread.
struct OuterSecrets(Sender<Event>);

impl OuterSecrets {
    fn fetch(&self) -> KnownSecrets {
        let (reply, answer) = channel();
        let _ = self.0.send(Event::NeedsSecrets(reply));
        answer.recv().unwrap_or_default()
    }
}

impl SecretProvider for OuterSecrets {
    fn passphrases(&mut self) -> io::Result<Vec<Secret>> {
        Ok(self.fetch().passphrases)
    }

    fn secret_keys(&mut self) -> io::Result<Vec<Secret>> {
        Ok(self.fetch().secret_keys)
    }

    fn note_used(&mut self, used: UsedSecret) {
        let _ = self.0.send(Event::Used(used));
    }
}

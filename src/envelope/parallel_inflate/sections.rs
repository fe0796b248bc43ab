//! Reads the input ahead of the decoder, and starts a thread for each section that guesses its content.

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;

use bytes::Bytes;
use veritar_io::{BufferPool, BufferedSource, CHUNK_BYTES, ChunkStream};

use super::guess::Guess;
use crate::layer::{Decoder, Layer};
use crate::layer_report::LayerReport;

/// A section holds twenty to forty typical blocks. On average, half a block of each precedes its guess and is decoded
/// sequentially.
pub(super) const SECTION_BYTES: usize = 1 << 20;

/// The thread for a section, if it has one.
struct SectionJob(Option<JoinHandle<Option<Guess>>>);

impl SectionJob {
    fn wait(&mut self) -> Option<Guess> {
        self.0.take()?.join().ok()?
    }
}

/// Dropping a job waits for its thread, so that threads cannot pile up.
impl Drop for SectionJob {
    fn drop(&mut self) {
        self.wait();
    }
}

/// The job of the section that was passed on last.
#[derive(Clone, Default)]
pub(super) struct Guesses(Arc<Mutex<Option<SectionJob>>>);

impl Guesses {
    /// Returns `None` if no section has begun since the last call. Otherwise, it waits for that section's thread and
    /// returns its guess, if it has one.
    pub(super) fn take(&self) -> Option<Option<Guess>> {
        self.replace(None).map(|mut job| job.wait())
    }

    fn replace(&self, job: Option<SectionJob>) -> Option<SectionJob> {
        std::mem::replace(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner), job)
    }
}

/// The guesses of `threads` threads, and a layer with the same bytes and reports as `input`.
pub(super) fn read_ahead(input: Box<dyn Layer>, threads: usize) -> (Guesses, Box<dyn Layer>) {
    let guesses = Guesses::default();
    // Each thread has its own pool, which keeps the buffers of one guess for reuse.
    let pools = (0..threads).map(|_| BufferPool::new(CHUNK_BYTES)).collect();
    let sections = Sections { input, ahead: VecDeque::new(), pools, guesses: guesses.clone() };
    (guesses, Box::new(BufferedSource::new(sections)))
}

struct Sections {
    input: Box<dyn Layer>,
    ahead: VecDeque<(Bytes, SectionJob)>,
    /// One for each thread.
    pools: VecDeque<BufferPool>,
    guesses: Guesses,
}

impl Sections {
    /// Reads the next section. It is only copied if the input arrives in smaller chunks.
    fn read(&mut self) -> io::Result<Option<Bytes>> {
        let mut joined = Vec::new();
        while joined.len() < SECTION_BYTES
            && let Some(chunk) = self.input.take(SECTION_BYTES.saturating_sub(joined.len()))?
        {
            if chunk.bytes.len() == SECTION_BYTES {
                return Ok(Some(chunk.bytes));
            }
            joined.reserve_exact(SECTION_BYTES.saturating_sub(joined.len()));
            joined.extend_from_slice(&chunk.bytes);
        }
        Ok((!joined.is_empty()).then(|| joined.into()))
    }

    fn start(&mut self, section: Bytes, offset: u64) -> Option<JoinHandle<Option<Guess>>> {
        let pool = self.pools.pop_front()?;
        self.pools.push_back(pool.clone());
        std::thread::Builder::new().name("inflate".to_owned()).spawn(move || Guess::of(&section, offset, &pool)).ok()
    }
}

impl ChunkStream for Sections {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        // If the previous job was not taken, the decoder has stopped at damage and only skips the rest. No more threads
        // are started then.
        let is_decoding = self.guesses.replace(None).is_none();
        while self.ahead.len() < self.pools.len() {
            let offset = self.input.position();
            let Some(section) = self.read()? else { break };
            // The first section needs no guess, and a guess for the last one would be dropped, because the stream ends
            // in it.
            let is_guessed = is_decoding && offset > 0 && section.len() == SECTION_BYTES;
            let thread = if is_guessed { self.start(section.clone(), offset) } else { None };
            self.ahead.push_back((section, SectionJob(thread)));
        }
        let (section, job) = self.ahead.pop_front().unzip();
        self.guesses.replace(job);
        Ok(section)
    }
}

impl Decoder for Sections {
    fn finish(self) -> io::Result<Vec<LayerReport>> {
        self.input.close()
    }
}

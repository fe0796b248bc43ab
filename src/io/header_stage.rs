//! Moves the work on the headers of members to a thread of its own, while nobody asks for its result.

use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;

use veritar_core::{Attribute, Entry};

/// The thread starts after this many headers in a row, so a small archive needs none.
const HEADERS_BEFORE_THREAD: usize = 1000;

/// The memory of a full batch.
const BATCH_BYTES: usize = 96 << 10;
const MAX_QUEUED_BATCHES: usize = 16;

type AddHeader<T> = fn(&mut T, &Entry<'_>);

/// A state that receives every header in order. It ends up the same with and without the thread.
pub struct HeaderStage<T> {
    /// This is a placeholder while the worker has the state.
    state: T,
    add: AddHeader<T>,
    worker: Option<Worker<T>>,
    may_use_thread: bool,
    headers_in_a_row: usize,
}

struct Worker<T> {
    batch: Batch,
    batches: SyncSender<Batch>,
    thread: JoinHandle<T>,
}

impl<T: Default + Send + 'static> HeaderStage<T> {
    /// Creates a stage that works on the caller's thread until [`Self::set_threads`] allows more.
    pub fn new(state: T, add: AddHeader<T>) -> Self {
        Self { state, add, worker: None, may_use_thread: false, headers_in_a_row: 0 }
    }

    /// Sets the number of threads that the user allows.
    pub fn set_threads(&mut self, threads: usize) {
        self.may_use_thread = threads > 1;
    }

    /// Passes the next header to the state.
    pub fn add(&mut self, entry: &Entry<'_>) {
        if let Some(worker) = &mut self.worker {
            worker.batch.push(entry);
            if worker.batch.held_bytes >= BATCH_BYTES {
                let next = worker.batch.with_same_capacity();
                // If the thread has panicked, `state` finds out.
                let _ = worker.batches.send(std::mem::replace(&mut worker.batch, next));
            }
            return;
        }

        (self.add)(&mut self.state, entry);
        self.headers_in_a_row += 1;
        if self.may_use_thread && self.headers_in_a_row == HEADERS_BEFORE_THREAD {
            self.start_worker();
        }
    }

    /// Returns the state, once it has received all headers so far.
    pub fn state(&mut self) -> &mut T {
        self.headers_in_a_row = 0;
        if let Some(Worker { batch, batches, thread }) = self.worker.take() {
            drop(batches);
            self.state = thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            batch.add_to(&mut self.state, self.add);
        }
        &mut self.state
    }

    /// Like [`Self::state`], for the final state.
    pub fn finish(mut self) -> T {
        self.state();
        self.state
    }

    fn start_worker(&mut self) {
        let (handover, received_state) = sync_channel(1);
        let (batches, queue): (_, Receiver<Batch>) = sync_channel(MAX_QUEUED_BATCHES);
        let add = self.add;
        let run = move || {
            let mut state: T = received_state.recv().unwrap_or_default();
            queue.iter().for_each(|batch| batch.add_to(&mut state, add));
            state
        };
        // The system may refuse the thread, so the state is only handed over afterwards.
        if let Ok(thread) = std::thread::Builder::new().name("headers".to_owned()).spawn(run) {
            let _ = handover.send(std::mem::take(&mut self.state));
            self.worker = Some(Worker { batch: Batch::default(), batches, thread });
        }
    }
}

#[derive(Default)]
struct Batch {
    headers: Vec<StoredHeader>,
    /// The path, link target, user and group of one header after another.
    texts: Vec<u8>,
    held_bytes: usize,
}

struct StoredHeader {
    numbers: Entry<'static>,
    text_lengths: [usize; 4],
    attributes: Box<[Attribute]>,
}

impl Batch {
    fn with_same_capacity(&self) -> Self {
        let (headers, texts) = (Vec::with_capacity(self.headers.len() + 1), Vec::with_capacity(self.texts.len()));
        Self { headers, texts, held_bytes: 0 }
    }

    fn push(&mut self, entry: &Entry<'_>) {
        let texts = [entry.path, entry.link, entry.uname, entry.gname];
        for text in texts.iter().filter(|text| !text.is_empty()) {
            self.texts.extend_from_slice(text);
            self.held_bytes += text.len();
        }
        for attribute in entry.attributes {
            self.held_bytes += size_of::<Attribute>() + attribute.name.len() + attribute.value.len();
        }
        self.held_bytes += size_of::<StoredHeader>();
        self.headers.push(StoredHeader {
            numbers: Entry { path: b"", link: b"", uname: b"", gname: b"", attributes: &[], ..*entry },
            text_lengths: texts.map(<[u8]>::len),
            attributes: entry.attributes.into(),
        });
    }

    fn add_to<T>(&self, state: &mut T, add: AddHeader<T>) {
        let mut texts = self.texts.as_slice();
        for StoredHeader { numbers, text_lengths, attributes } in &self.headers {
            let [path, link, uname, gname] = text_lengths.map(|length| texts.split_off(..length).unwrap_or_default());
            add(state, &Entry { path, link, uname, gname, attributes, ..*numbers });
        }
    }
}

#[cfg(test)]
mod tests {
    use veritar_core::EntryKind;

    use super::*;

    #[test]
    fn the_state_has_every_header_in_order_whenever_it_is_read() {
        let mut stage = HeaderStage::new(Vec::new(), |seen, entry| seen.push(format!("{entry:?}")));
        stage.set_threads(2);
        let mut expected = Vec::new();
        for run in [3, HEADERS_BEFORE_THREAD, HEADERS_BEFORE_THREAD + 1, 3 * HEADERS_BEFORE_THREAD] {
            for number in 0..run {
                let path = format!("dir/{number}").into_bytes();
                let attributes = vec![Attribute { name: b"user.a".into(), value: path.clone() }; number % 2];
                let mut entry = Entry::new(&path, EntryKind::Symlink);
                (entry.link, entry.uname, entry.gname) = (&path[..number % 3], b"user", &path[4..]);
                (entry.attributes, entry.offset) = (&attributes, number as u64);
                stage.add(&entry);
                expected.push(format!("{entry:?}"));
            }
            assert_eq!(stage.worker.is_some(), run >= HEADERS_BEFORE_THREAD);
            assert!(*stage.state() == expected);
        }
    }
}

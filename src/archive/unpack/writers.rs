//! Creates and writes files on several threads.
//!
//! Creating small files is bound by system calls, so it takes longer than reading the archive. Each file belongs to one
//! thread. The files of one directory also stay with one thread, because the kernel locks a directory for each new
//! file.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;

use bytes::Bytes;
use rustix::fs::{AtFlags, OFlags};
use rustix::process::{Resource, getrlimit};
use veritar_core::{parent_path, to_u64};
use veritar_io::platform;

use super::UnpackOptions;
use super::metadata::{FileHandle, Metadata};
use super::paths::with_parent;
use super::problems::{Problems, RefusalReason, Rejection};

/// More threads than this only compete for the locks of the file system.
const MAX_THREADS: usize = 8;
/// The number of batches that may wait for each thread.
const QUEUED_BATCHES: usize = 16;
/// A batch is sent when it holds this much memory.
const BATCH_BYTES: usize = 1 << 20;
/// The memory that is counted for a file without its content. It also limits a batch to 256 files.
const FILE_BYTES: usize = 4 << 10;
/// Smaller pieces of content are copied, because they would keep the much larger buffer that they lie in alive.
const MIN_SHARED_BYTES: usize = 256 << 10;
/// A thread gets at least this much work before another one is chosen, because waking a thread takes time.
const MIN_TURN_BYTES: usize = 32 * FILE_BYTES;
/// For a file of this size, writing takes so much longer than creating that the lock of its directory does not matter.
const LARGE_FILE_BYTES: u64 = 64 << 10;

/// With [`UnpackOptions::makes_holes`], blocks of this size are not written if they contain only zeros.
const BLOCK_BYTES: usize = 4096;
static ZEROS: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];

const CREATE_FILE: OFlags =
    OFlags::WRONLY.union(OFlags::CREATE).union(OFlags::EXCL).union(OFlags::NOFOLLOW).union(OFlags::CLOEXEC);

/// The magic numbers of ext4, XFS, Btrfs, ZFS, F2FS, tmpfs and overlayfs, from `statfs(2)` and OpenZFS.
const LOCAL_FILE_SYSTEMS: [u32; 7] =
    [0xef53, 0x5846_5342, 0x9123_683e, 0x2fc1_2fc1, 0xf2f5_2010, 0x0102_1994, 0x794c_7630];

pub(super) struct NewFile {
    pub(super) path: Vec<u8>,
    pub(super) metadata: Metadata,
}

enum Step {
    Create(Box<NewFile>),
    /// Writes this range of [`Batch::copied`].
    WriteCopied(Range<usize>),
    WriteShared(Bytes),
    Hole(u64),
    Close,
}

#[derive(Default)]
struct Batch {
    steps: Vec<Step>,
    copied: Vec<u8>,
    bytes: usize,
}

enum Message {
    Work(Batch),
    /// Asks for an answer once all earlier messages are done.
    Confirm(SyncSender<()>),
}

struct WriterThread {
    queue: SyncSender<Message>,
    /// The number of batches that are not done yet.
    pending: Arc<AtomicUsize>,
    handle: JoinHandle<()>,
}

/// Queues the steps that write files. Errors are reported to the [`Problems`].
pub(super) struct Writers {
    threads: Vec<WriterThread>,
    /// Does the work if there are no threads.
    own_writer: FileWriter,
    batch: Batch,
    /// The index of the thread that gets `batch`.
    current_thread: usize,
    /// The work that the current thread has been given since it was chosen.
    turn_bytes: usize,
    /// The directory of the previous file.
    directory: Vec<u8>,
    generation: u64,
}

impl Writers {
    pub(super) fn new(root: &Arc<OwnedFd>, problems: &Arc<Problems>, options: UnpackOptions<'_>) -> Self {
        let syncs_each_file = !is_local_file_system(root);
        let new_writer = || FileWriter {
            root: Arc::clone(root),
            problems: Arc::clone(problems),
            makes_holes: options.makes_holes,
            syncs_each_file,
            open: None,
        };
        let wanted_threads = if options.threads > 1 { options.threads.min(MAX_THREADS) } else { 0 };
        Self {
            // If the system refuses a thread, the others do its work.
            threads: (0..wanted_threads).filter_map(|_| WriterThread::start(new_writer()).ok()).collect(),
            own_writer: new_writer(),
            batch: Batch::default(),
            current_thread: 0,
            turn_bytes: 0,
            directory: Vec::new(),
            generation: 0,
        }
    }

    /// Returns the number of times that the queues have been emptied.
    pub(super) fn generation(&self) -> u64 {
        self.generation
    }

    /// Begins a file with about `bytes` of content.
    pub(super) fn create(&mut self, file: NewFile, bytes: u64) {
        let directory = parent_path(&file.path);
        let is_other_directory = directory != self.directory;
        if is_other_directory {
            self.directory = directory.to_vec();
        }
        if (is_other_directory || bytes >= LARGE_FILE_BYTES) && self.turn_bytes >= MIN_TURN_BYTES {
            self.choose_thread();
        }
        let held_bytes = FILE_BYTES + file.path.len() + file.metadata.held_bytes();
        self.push(Step::Create(Box::new(file)), held_bytes);
    }

    pub(super) fn write(&mut self, bytes: &Bytes) {
        if bytes.len() < MIN_SHARED_BYTES {
            let start = self.batch.copied.len();
            self.batch.copied.extend_from_slice(bytes);
            return self.push(Step::WriteCopied(start..self.batch.copied.len()), bytes.len() + size_of::<Step>());
        }
        for piece in bytes.chunks(BATCH_BYTES) {
            self.push(Step::WriteShared(bytes.slice_ref(piece)), piece.len());
        }
    }

    pub(super) fn hole(&mut self, bytes: u64) {
        self.push(Step::Hole(bytes), size_of::<Step>());
    }

    pub(super) fn close(&mut self) {
        self.push(Step::Close, 0);
    }

    /// Waits until all steps so far are done.
    pub(super) fn wait(&mut self) {
        self.send();
        for thread in &self.threads {
            let (sender, answer) = sync_channel(1);
            if thread.queue.send(Message::Confirm(sender)).is_err() || answer.recv().is_err() {
                self.own_writer.report_panic();
            }
        }
        self.generation += 1;
    }

    fn push(&mut self, step: Step, bytes: usize) {
        self.batch.steps.push(step);
        self.batch.bytes += bytes;
        self.turn_bytes = self.turn_bytes.saturating_add(bytes);
        if self.batch.bytes >= BATCH_BYTES {
            self.send();
        }
    }

    /// Continues with the thread that has the least work.
    fn choose_thread(&mut self) {
        self.send();
        let pending = |index: &usize| self.threads[*index].pending.load(Ordering::Relaxed);
        self.current_thread = (0..self.threads.len()).min_by_key(pending).unwrap_or_default();
        self.turn_bytes = 0;
    }

    fn send(&mut self) {
        if self.batch.steps.is_empty() {
            return;
        }
        let batch = std::mem::take(&mut self.batch);
        let Some(thread) = self.threads.get(self.current_thread) else { return self.own_writer.run(batch) };
        thread.pending.fetch_add(1, Ordering::Relaxed);
        if thread.queue.send(Message::Work(batch)).is_err() {
            self.own_writer.report_panic();
        }
    }
}

/// Waits for the threads, so that the caller can then remove what they have written.
impl Drop for Writers {
    fn drop(&mut self) {
        for WriterThread { queue, handle, .. } in self.threads.drain(..) {
            drop(queue);
            let _ = handle.join();
        }
    }
}

impl WriterThread {
    fn start(writer: FileWriter) -> io::Result<Self> {
        let (queue, messages) = sync_channel(QUEUED_BATCHES);
        let pending = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&pending);
        let handle =
            std::thread::Builder::new().name("write".to_owned()).spawn(move || writer.serve(&messages, &counter))?;
        Ok(Self { queue, pending, handle })
    }
}

/// Whether a sync of the entire file system is known to write all files and to report their errors. A network file
/// system may report a full disk only when the file itself is closed or synced.
fn is_local_file_system(directory: &OwnedFd) -> bool {
    platform::file_system_magic(directory).is_some_and(|magic| LOCAL_FILE_SYSTEMS.contains(&magic))
}

/// Carries out the steps of one thread.
struct FileWriter {
    root: Arc<OwnedFd>,
    problems: Arc<Problems>,
    makes_holes: bool,
    syncs_each_file: bool,
    /// It is `None` between files, and while the steps of a file that could not be written are ignored.
    open: Option<OpenFile>,
}

struct OpenFile {
    file: File,
    path: Vec<u8>,
    metadata: Metadata,
    /// The length so far, including holes.
    bytes: u64,
    /// The end of the last data that was written. It is below `bytes` if the file ends with a hole.
    written_end: u64,
}

impl FileWriter {
    fn serve(mut self, messages: &Receiver<Message>, pending: &AtomicUsize) {
        for message in messages {
            match message {
                Message::Work(batch) => {
                    self.run(batch);
                    pending.fetch_sub(1, Ordering::Relaxed);
                }
                Message::Confirm(answer) => {
                    let _ = answer.send(());
                }
            }
        }
    }

    fn report_panic(&self) {
        let error = io::Error::other("the thread that writes it panicked; please report this");
        self.problems.fail(Rejection::System(error).into_error(b"a file"));
    }

    fn run(&mut self, batch: Batch) {
        for step in batch.steps {
            if self.problems.has_failed() {
                return;
            }
            if let Step::Create(file) = step {
                self.create(*file);
                continue;
            }
            let Some(mut open) = self.open.take() else { continue };
            let result = match &step {
                Step::WriteCopied(range) => open.write(&batch.copied[range.clone()], self.makes_holes),
                Step::WriteShared(bytes) => open.write(bytes, self.makes_holes),
                Step::Hole(bytes) => {
                    open.bytes = open.bytes.saturating_add(*bytes);
                    Ok(())
                }
                Step::Create(_) | Step::Close => open.finish(&self.problems, self.syncs_each_file),
            };
            match result {
                Err(error) => self.abandon(open, error),
                Ok(()) if matches!(step, Step::Close) => {}
                Ok(()) => self.open = Some(open),
            }
        }
    }

    /// Reports a failed write. The size limit of a file system, such as FAT, affects only this file.
    fn abandon(&self, OpenFile { file, path, metadata, .. }: OpenFile, error: io::Error) {
        drop(file);
        let is_too_large = error.kind() == io::ErrorKind::FileTooLarge && getrlimit(Resource::Fsize).current.is_none();
        let remove =
            || with_parent(&self.root, &path, |parent, name| rustix::fs::unlinkat(parent, name, AtFlags::empty()));
        let rejection =
            if is_too_large && remove().is_ok() { RefusalReason::TooLarge.into() } else { Rejection::System(error) };
        self.problems.reject_file(rejection, &metadata.member);
    }

    fn create(&mut self, NewFile { path, metadata }: NewFile) {
        self.open = None;
        let mode = metadata.initial_mode();
        match with_parent(&self.root, &path, |parent, name| rustix::fs::openat(parent, name, CREATE_FILE, mode)) {
            Ok(file) => self.open = Some(OpenFile { file: file.into(), path, metadata, bytes: 0, written_end: 0 }),
            Err(error) => self.problems.reject_file(error.into(), &metadata.member),
        }
    }
}

impl OpenFile {
    fn write(&mut self, bytes: &[u8], makes_holes: bool) -> io::Result<()> {
        let piece_bytes = if makes_holes { BLOCK_BYTES } else { usize::MAX };
        for piece in bytes.chunks(piece_bytes) {
            let end = self.bytes.saturating_add(to_u64(piece.len()));
            if !(makes_holes && ZEROS.starts_with(piece)) {
                self.file.write_all_at(piece, self.bytes)?;
                self.written_end = end;
            }
            self.bytes = end;
        }
        Ok(())
    }

    fn finish(&self, problems: &Problems, syncs: bool) -> io::Result<()> {
        if self.written_end < self.bytes {
            self.file.set_len(self.bytes)?;
        }
        if syncs {
            self.file.sync_data()?;
        }
        Ok(self.metadata.apply(FileHandle::Open(self.file.as_fd()), problems)?)
    }
}

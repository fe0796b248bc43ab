//! Hashes the members that precede a checksum list, by reading the start of the archive again.
//!
//! Few archives have a list, so hashing their members in case one follows is mostly wasted. If nothing else needs the
//! digests and the archive is a regular file or in memory, the first pass therefore only records the paths and sizes.
//!
//! The second pass stops after the last such member, so it authenticates no layer. It relies on the first pass for
//! that. Both read the same open file, whose size and times must be unchanged, and each member must have the same
//! offset, path and size. Otherwise, there is no verdict.

use std::collections::VecDeque;
use std::io;
use std::iter::Peekable;
use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use tracing::debug;
use veritar_archive::{MemberAction, Sink, WorkerPool};
use veritar_core::{Entry, KnownSecrets};
use veritar_io::{Chunk, MappedFile, MemorySource, Source};
use veritar_probe::{ArchiveFiles, EarlyFile};

use crate::archive::Archive;
use crate::digest::{Digests, HashAlgorithms};
use crate::error::Error;
use crate::options::ReadOptions;
use crate::queue::{HashedContent, HashingPanicked, MemberQueue};
use crate::reader::{ArchiveReader, GzipDecoding};

pub(crate) enum StoredBytes {
    File(MappedFile),
    /// A small inner archive.
    Memory(Bytes),
}

/// An archive that can be read again.
pub(crate) struct SecondPass {
    pub(crate) bytes: StoredBytes,
    /// The name of the archive in reports.
    pub(crate) name: String,
    pub(crate) file_name: Option<String>,
    /// The secrets that the first pass has received, so that nobody is asked twice.
    pub(crate) secrets: KnownSecrets,
}

impl SecondPass {
    /// Computes the digests that `files` lacks, if the archive has a checksum list.
    pub(crate) fn run_if_needed(mut self, files: &mut ArchiveFiles, options: &ReadOptions) -> Result<(), Error> {
        if !files.lacks_needed_digests() {
            return Ok(());
        }
        debug!("{}: read again, because its checksum list needs the digests of earlier members", self.name);
        let input_error = |error| Error::Input { archive: self.name.clone(), error };
        let source: Box<dyn Source> = match &self.bytes {
            StoredBytes::File(file) => Box::new(file.another_reader().map_err(input_error)?),
            StoredBytes::Memory(bytes) => Box::new(MemorySource::new(bytes.clone())),
        };

        let options = ReadOptions { archive_hashes: HashAlgorithms::NONE, progress: Arc::default(), ..options.clone() };
        let archive = Archive::from_source(&self.name, source).with_file_name(self.file_name.as_deref());
        let reader = ArchiveReader::open_for(archive, &options, &mut self.secrets, GzipDecoding::Parallel)?;
        let mut hasher = MemberQueue::new(HashAlgorithms::SHA256, WorkerPool::new(options.threads));
        if reader.has_mapped_members() {
            hasher.expect_mapped_content();
        }
        let wanted = files.take_unhashed_files().peekable();
        let sink = EarlyFileHasher { files, hasher, wanted, waiting: VecDeque::new(), has_incomplete_file: false };
        let has_found_all = reader.walk(sink)?.into_unverified().finish()?;

        if let StoredBytes::File(file) = &mut self.bytes {
            file.check_unchanged().map_err(input_error)?;
        }
        if !has_found_all {
            let message = "the file had other members when it was read a second time; verify it again";
            return Err(input_error(io::Error::other(message)));
        }
        Ok(())
    }
}

/// The sink of the second pass.
struct EarlyFileHasher<'f, W: Iterator<Item = EarlyFile>> {
    files: &'f mut ArchiveFiles,
    hasher: MemberQueue<()>,
    /// The files that wait for their SHA-256, in the order of the archive.
    waiting: VecDeque<EarlyFile>,
    /// The files that have not been found again yet.
    wanted: Peekable<W>,
    has_incomplete_file: bool,
}

impl<W: Iterator<Item = EarlyFile>> EarlyFileHasher<'_, W> {
    fn add_digests(&mut self, digests: Option<Digests>) {
        match self.waiting.pop_front().zip(digests.and_then(|all| all.sha256)) {
            Some((file, sha256)) => self.files.add_early_file(&file, &sha256),
            None => self.has_incomplete_file = true,
        }
    }

    /// Returns whether every wanted file has got its digests.
    fn finish(mut self) -> Result<bool, HashingPanicked> {
        while let Some(((), digests)) = self.hasher.wait()? {
            self.add_digests(digests);
        }
        Ok(!self.has_incomplete_file && self.waiting.is_empty() && self.wanted.peek().is_none())
    }
}

impl<W: Iterator<Item = EarlyFile>> Sink for EarlyFileHasher<'_, W> {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        let Some(next) = self.wanted.peek() else { return MemberAction::Stop };
        let Some(size) = entry.content_bytes() else { return MemberAction::Skip };
        if entry.offset < next.offset() {
            return MemberAction::Skip;
        }
        let Some(file) = self.wanted.next_if(|file| file.is(entry)) else { return MemberAction::Stop };

        self.waiting.push_back(file);
        self.hasher.begin((), 0, Some(HashedContent::new(size)));
        while let Some(((), digests)) = self.hasher.ready() {
            self.add_digests(digests);
        }
        MemberAction::Read
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if let Some(file) = self.waiting.back_mut() {
            self.hasher.data(&chunk.bytes);
            file.update(&chunk.bytes);
        }
        ControlFlow::Continue(())
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        self.hasher.end(is_complete);
        ControlFlow::Continue(())
    }
}

//! Writes one copy of a member. As in an extraction, the last copy of a path counts.

use std::io::{self, Read as _, Write};
use std::ops::ControlFlow;

use veritar_archive::{MemberAction, Sink};
use veritar_core::{Entry, EntryKind, to_u64};
use veritar_io::Chunk;
use veritar_verify::SimilarPaths;

use super::MemberName;
use super::terminal_guard::output_error;
use crate::cli::terminal::exit::CliError;

/// A member of up to this size is held until the archive ends. For a larger one, the archive is read again.
const MAX_HELD_BYTES: u64 = 32 << 20;

/// Chooses among the members with the wanted name.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WantedCopy {
    Last,
    /// The copy with this number, from 1.
    Number(u64),
}

pub(super) struct MemberWriter<W> {
    out: W,
    name: MemberName,
    wanted: WantedCopy,
    /// The content of the latest copy, unless it is too large.
    held: Option<Vec<u8>>,
    /// The files that are suggested if no member has the wanted name.
    pub(super) similar: SimilarPaths,
    /// The number of members with the wanted name.
    pub(super) matches: u64,
    /// Whether the wanted copy was found, and is a regular file.
    pub(super) is_file: bool,
    /// The target, if the member is a hard link.
    pub(super) hard_link: Option<Vec<u8>>,
    /// The path as it is stored, if the member is a directory.
    pub(super) directory: Option<Vec<u8>>,
    error: Option<io::Error>,
}

impl<W: Write> MemberWriter<W> {
    pub(super) fn new(out: W, name: MemberName, similar: SimilarPaths, wanted: WantedCopy) -> Self {
        let (held, hard_link, directory, error) = Default::default();
        Self { out, name, wanted, held, similar, matches: 0, is_file: false, hard_link, directory, error }
    }

    pub(super) fn finish(mut self) -> Result<Self, CliError> {
        let held = self.held.as_deref().unwrap_or_default();
        let written = self.error.take().map_or_else(|| self.out.write_all(held), Err);
        written.and_then(|()| self.out.flush()).map_err(|error| output_error(&error))?;
        Ok(self)
    }

    /// Returns the copy that a second pass has to write, if it was too large to hold.
    pub(super) fn unwritten_copy(&self) -> Option<WantedCopy> {
        let is_unwritten = self.wanted == WantedCopy::Last && self.is_file && self.held.is_none();
        is_unwritten.then_some(WantedCopy::Number(self.matches))
    }

    /// Whether a later copy replaces the one that was written.
    pub(super) fn is_outdated(&self) -> bool {
        matches!(self.wanted, WantedCopy::Number(number) if number < self.matches)
    }

    /// Lets `write` add this many `bytes`. Stops reading the archive if the output cannot be written.
    fn add(&mut self, bytes: u64, write: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> ControlFlow<()> {
        self.held.take_if(|held| to_u64(held.len()).saturating_add(bytes) > MAX_HELD_BYTES);
        self.error = match (self.wanted, &mut self.held) {
            (WantedCopy::Number(_), _) => write(&mut self.out).err(),
            (WantedCopy::Last, Some(held)) => write(held).err(),
            (WantedCopy::Last, None) => None,
        };
        if self.error.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }
}

impl<W: Write> Sink for MemberWriter<W> {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        if !self.name.matches(entry.path) {
            if self.matches == 0 && entry.kind.is_file() {
                self.similar.consider(entry.path);
            }
            return MemberAction::Skip;
        }
        // If tar is given a path twice, it stores the second as a hard link to the first.
        if self.matches > 0 && entry.kind == EntryKind::Hardlink && self.name.matches(entry.link) {
            return MemberAction::Skip;
        }
        self.matches += 1;
        match self.wanted {
            WantedCopy::Last => self.held = Some(Vec::new()),
            WantedCopy::Number(number) if number == self.matches => {}
            WantedCopy::Number(_) => return MemberAction::Skip,
        }
        self.is_file = entry.kind.is_file();
        self.hard_link = (entry.kind == EntryKind::Hardlink).then(|| entry.link.to_vec());
        self.directory = (entry.kind == EntryKind::Directory).then(|| entry.path.to_vec());
        if self.is_file { MemberAction::Read } else { MemberAction::Skip }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.add(to_u64(chunk.bytes.len()), |out| out.write_all(&chunk.bytes))
    }

    fn excess(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.data(chunk)
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        self.add(bytes, |out| io::copy(&mut io::repeat(0).take(bytes), out).map(drop))
    }
}

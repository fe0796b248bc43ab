//! Writes one copy of a member. As in an extraction, the last copy of a path counts.

use std::io::{self, Read as _, Write};
use std::ops::ControlFlow;

use veritar_archive::{MemberAction, Sink};
use veritar_core::{Entry, EntryKind, UNKNOWN_SIZE, normalized, to_u64};
use veritar_io::Chunk;
use veritar_verify::{NameGuess, SimilarPaths, WrongGuess};

use super::held_content::HeldContent;
use super::terminal_guard::output_error;
use super::{MemberName, comparable};
use crate::cli::terminal::exit::CliError;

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
    held: Option<HeldContent>,
    /// Whether the archive has no layers to decode.
    pub(super) is_cheap_to_read_again: bool,
    /// It is present if the name may be only the end of a path. Nothing is written after a wrong guess.
    pub(super) guess: Result<Option<NameGuess>, WrongGuess>,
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
    /// Whether the archive has ended, and the wanted copy could not be held.
    is_too_large: bool,
    error: Option<io::Error>,
}

impl<W: Write> MemberWriter<W> {
    pub(super) fn new(out: W, name: MemberName, similar: SimilarPaths, wanted: WantedCopy) -> Self {
        Self {
            out,
            name,
            wanted,
            held: None,
            is_cheap_to_read_again: false,
            guess: Ok(None),
            similar,
            matches: 0,
            is_file: false,
            hard_link: None,
            directory: None,
            is_too_large: false,
            error: None,
        }
    }

    pub(super) fn finish(mut self) -> Result<Self, CliError> {
        self.is_too_large = self.wanted == WantedCopy::Last && self.is_file && self.held.is_none();
        let written = match (self.error.take(), self.held.take()) {
            (Some(error), _) => Err(error),
            (None, Some(held)) if self.guess.is_ok() => held.write_to(&mut self.out),
            (None, _) => Ok(()),
        };
        written.and_then(|()| self.out.flush()).map_err(|error| output_error(&error))?;
        Ok(self)
    }

    /// Returns the copy that a second pass has to write, if it was too large to hold.
    pub(super) fn unwritten_copy(&self) -> Option<WantedCopy> {
        self.is_too_large.then_some(WantedCopy::Number(self.matches))
    }

    /// Whether a later copy replaces the one that was written.
    pub(super) fn is_outdated(&self) -> bool {
        matches!(self.wanted, WantedCopy::Number(number) if number < self.matches)
    }

    /// Lets `write` add this many `bytes`. Stops reading the archive if the output cannot be written.
    fn add(&mut self, bytes: u64, write: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> ControlFlow<()> {
        self.held.take_if(|held| !held.has_room_for(bytes));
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
        let is_guessed = match &mut self.guess {
            Ok(Some(guess)) => guess.add(&normalized(entry.path), entry.kind),
            _ => Ok(false),
        };
        let is_named = self.name.matches(entry.path);
        // With another character set, the name can match a path that the guess does not recognise.
        let has_guessed = matches!(&self.guess, Ok(Some(guess)) if guess.path().is_some());
        let (Ok(is_guessed), false) = (is_guessed, is_named && has_guessed) else {
            self.guess = Err(WrongGuess);
            return MemberAction::Stop;
        };
        if is_named {
            self.guess = Ok(None);
        } else if !is_guessed {
            if self.matches == 0 && entry.kind.is_file() {
                self.similar.consider(entry.path);
            }
            return MemberAction::Skip;
        }
        // If tar is given a path twice, it stores the second as a hard link to the first.
        if self.matches > 0 && entry.kind == EntryKind::Hardlink && comparable(entry.link) == comparable(entry.path) {
            return MemberAction::Skip;
        }
        self.matches += 1;
        match self.wanted {
            WantedCopy::Last => {
                let held = HeldContent::new(self.is_cheap_to_read_again);
                self.held = (entry.size == UNKNOWN_SIZE || held.has_room_for(entry.size)).then_some(held);
            }
            WantedCopy::Number(number) if number == self.matches => {}
            WantedCopy::Number(_) => return MemberAction::Skip,
        }
        self.is_file = entry.kind.is_file();
        self.hard_link = (entry.kind == EntryKind::Hardlink).then(|| entry.link.to_vec());
        self.directory = (entry.kind == EntryKind::Directory).then(|| entry.path.to_vec());
        if self.is_file { MemberAction::Read } else { MemberAction::Skip }
    }

    fn checks_skipped_members(&self) -> bool {
        false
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

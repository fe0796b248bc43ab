//! Verifies only the members whose content a command hands out, and compares them with the archive's checksum lists.

use std::ops::ControlFlow;

use veritar_archive::Sink as _;
use veritar_core::{Entry, EntryKind};
use veritar_io::Chunk;
use veritar_probe::is_named_like_list;

use super::{Pipeline, Verified, Verifier};
use crate::error::Error;

/// Says when the members are hashed for the checksum lists among them. Few archives have such a list.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ListComparison {
    Now,
    /// A list is only reported as not compared, and the caller then reads the archive again.
    Later,
}

pub(crate) struct SelectionVerifier<'s> {
    verifier: Pipeline<'s, 's>,
    /// Whether the verifier receives the current member.
    is_checked: bool,
    /// The size of the holes that the verifier may still receive. Unlike writing them, checking them takes time.
    hole_bytes: u64,
}

impl<'s> SelectionVerifier<'s> {
    pub(crate) fn new(mut verifier: Verifier<'s>, lists: ListComparison) -> Self {
        if lists == ListComparison::Now {
            verifier.compare_any_list();
        }
        verifier.secret_members.is_skipped = true;
        Self { hole_bytes: verifier.limits.hole_bytes, verifier: Pipeline::new(verifier, None), is_checked: false }
    }

    /// Begins a member, and returns whether its content is needed.
    pub(crate) fn entry(&mut self, entry: &Entry<'_>, is_selected: bool) -> bool {
        self.is_checked = is_selected || is_named_like_list(entry.path);
        if self.is_checked {
            self.verifier.entry(entry);
        } else {
            let mut verifier = self.verifier.flush();
            verifier.verified.inventory.count(entry);
            if entry.kind != EntryKind::Directory {
                verifier.evaluator.add_unselected_file();
            }
        }
        self.is_checked
    }

    pub(crate) fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if self.is_checked { self.verifier.data(chunk) } else { ControlFlow::Continue(()) }
    }

    pub(crate) fn directory_listing(&mut self, bytes: &[u8]) {
        self.verifier.directory_listing(bytes);
    }

    pub(crate) fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        match self.hole_bytes.checked_sub(bytes) {
            Some(left) if self.is_checked => {
                self.hole_bytes = left;
                self.verifier.hole(bytes)
            }
            _ => self.end(false),
        }
    }

    pub(crate) fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        if std::mem::take(&mut self.is_checked) { self.verifier.end(is_complete) } else { ControlFlow::Continue(()) }
    }

    pub(crate) fn finish(self) -> Result<Box<Verified>, Error> {
        self.verifier.finish()
    }
}

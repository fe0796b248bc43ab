//! Reads a stored list in place of its archive.

use std::io::{self, Read};
use std::ops::ControlFlow;

use veritar_archive::tar::{ByteCounts, EndMarker};
use veritar_archive::{Sink as _, SkipAllSink, WalkSummary};
use veritar_core::{Entry, Finding, OtherTimes, code};
use veritar_envelope::Format;
use zstd_safe::DCtx;

use super::block::{BLOCK_TAG, Columns, SUMMARY_TAG, StoredColumn, malformed};
use super::fields::{Cursor, Note, Previous};
use super::names::Names;
use super::summary::{MemberTally, StoredFinding, Summary};
use super::{ListedFile, NameFilter};
use crate::compare::Record;
use crate::digest::{Digests, HashAlgorithms};
use crate::error::Error;
use crate::query::unchanged::WithUnchanged;
use crate::read::settle::{ComparedRecords, ReadOutcome, Settled, Unsettled};

/// The list of an archive that was intact when it was read.
pub struct StoredList {
    archive: String,
    file: ListedFile,
    records: ComparedRecords,
    input: Box<dyn Read>,
}

/// A member of a stored list.
pub struct StoredMember<'a> {
    /// The metadata.
    pub entry: Entry<'a>,
    /// The times that only some archives record.
    pub times: OtherTimes,
    /// The SHA-256, if the member has content.
    pub digests: Option<Digests>,
    notes: &'a [(u64, Note<'a>)],
}

impl<'a> StoredMember<'a> {
    /// Describes a member without findings and further times.
    pub(crate) fn new(entry: Entry<'a>, digests: Option<Digests>) -> Self {
        Self { entry, times: OtherTimes::default(), digests, notes: &[] }
    }
    /// Returns the findings about the member.
    pub fn findings(&self) -> impl Iterator<Item = Finding> {
        self.notes.iter().filter_map(|(_, note)| match note {
            Note::Finding(json) => serde_json::from_slice::<StoredFinding>(json).ok()?.into_finding(),
            Note::Listing(_) => None,
        })
    }
}

type Receive<'r> = &'r mut dyn FnMut(&StoredMember<'_>) -> ControlFlow<()>;

impl StoredList {
    /// Wraps the bytes of a list, whose integrity the caller has checked. `archive` is the name for messages.
    pub fn new(archive: String, file: ListedFile, input: Box<dyn Read>) -> Self {
        Self { archive, file, records: ComparedRecords::default(), input }
    }

    /// Compares the stored digests of the archive file with `records`. Returns `None` if a record needs another digest.
    pub fn compared_with(self, records: &[Record]) -> Option<Self> {
        let ListedFile { bytes, digests } = self.file;
        let stored = HashAlgorithms { sha256: digests.sha256.is_some(), blake3: digests.blake3.is_some() };
        let can_compare = |record: &Record| {
            stored | record.hashes() == stored && !record.has_other_algorithm() && record.signatures().is_none()
        };
        let compare = || ComparedRecords::of(records, |record| record.compare(&digests, bytes, &[]));
        records.iter().all(can_compare).then(|| Self { records: compare(), ..self })
    }

    /// Passes the members to `receive`, until that returns `Break`. With a filter, members that cannot match may be
    /// left out. The result has the findings that reading the archive gave.
    ///
    /// # Errors
    /// The list cannot be read, or is malformed.
    pub fn replay(mut self, filter: Option<&NameFilter>, receive: Receive<'_>) -> Result<Settled<MemberTally>, Error> {
        let end = read_blocks(&mut *self.input, filter, receive);
        let end = end.map_err(|error| Error::Input { archive: self.archive.clone(), error })?;

        let is_stopped = end.is_none();
        let (tally, findings) = end.unwrap_or_default();

        // The list does not keep the layout of the archive, but its findings show an irregular end.
        let lacks_end_marker = findings.iter().any(|finding| finding.code == &code::TAR_END_MISSING);
        let summary = WalkSummary {
            counts: ByteCounts::default(),
            end_marker: if lacks_end_marker { EndMarker::Missing } else { EndMarker::Complete },
            is_complete: true,
            is_stopped,
            format: Format::Tar,
        };
        let outcome = ReadOutcome {
            archive: self.archive,
            findings,
            summary: Some(summary),
            bytes: self.file.bytes,
            digests: self.file.digests,
            records: self.records,
            ..ReadOutcome::default()
        };
        Ok(Unsettled::new(outcome, tally).settle())
    }

    /// Like [`Self::replay`], but also passes the files that an incremental archive only lists to `add_unchanged`.
    ///
    /// # Errors
    /// The list cannot be read, or is malformed.
    pub fn replay_with_unchanged(
        self,
        filter: Option<&NameFilter>,
        receive: Receive<'_>,
        add_unchanged: &dyn Fn(&[u8]),
    ) -> Result<Settled<MemberTally>, Error> {
        let mut listings = WithUnchanged::new(SkipAllSink, add_unchanged);
        self.replay(filter, &mut |member| {
            for (_, note) in member.notes {
                if let Note::Listing(piece) = note {
                    listings.entry(&member.entry);
                    listings.directory_listing(piece);
                }
            }
            receive(member)
        })
    }
}

/// Returns the content of the summary, or `None` if `receive` has stopped.
fn read_blocks(
    input: &mut dyn Read,
    filter: Option<&NameFilter>,
    receive: Receive<'_>,
) -> io::Result<Option<(MemberTally, Vec<Finding>)>> {
    let mut context = DCtx::try_create().ok_or(io::ErrorKind::OutOfMemory)?;
    let mut stored = Columns::<StoredColumn>::default();
    loop {
        let mut tag = [0];
        input.read_exact(&mut tag)?;
        match tag {
            [BLOCK_TAG] => stored.all_mut().into_iter().try_for_each(|column| column.read(input))?,
            [SUMMARY_TAG] => return read_summary(input, &mut context).map(Some),
            _ => return Err(malformed()),
        }

        let (names, notes) = (stored.names.decode(&mut context)?, stored.notes.decode(&mut context)?);
        let candidates = Names::new(names, filter);
        if !candidates.has_candidates() && notes.is_empty() {
            continue;
        }
        let (fields, digests) = (stored.fields.decode(&mut context)?, stored.digests.decode(&mut context)?);
        let columns = Columns { names, notes, fields, digests };
        if replay_block(&columns, candidates, receive).ok_or_else(malformed)?.is_break() {
            return Ok(None);
        }
    }
}

fn read_summary(input: &mut dyn Read, context: &mut DCtx<'_>) -> io::Result<(MemberTally, Vec<Finding>)> {
    let mut column = StoredColumn::default();
    column.read(input)?;
    let Summary { tally, findings } = serde_json::from_slice(column.decode(context)?).map_err(|_| malformed())?;
    let findings: Option<Vec<Finding>> = findings.into_iter().map(StoredFinding::into_finding).collect();
    Ok((tally, findings.ok_or_else(malformed)?))
}

/// Passes on the candidates, and the members with notes. Returns `None` if the block is malformed.
fn replay_block(columns: &Columns<&[u8]>, mut names: Names<'_>, receive: Receive<'_>) -> Option<ControlFlow<()>> {
    let mut all_notes = Vec::new();
    let mut encoded_notes = Cursor(columns.notes);
    while !encoded_notes.0.is_empty() {
        all_notes.push(Note::decode(&mut encoded_notes)?);
    }

    let (mut later_notes, mut fields) = (all_notes.as_slice(), Cursor(columns.fields));
    let mut later_digests = columns.digests.as_chunks::<32>().0.iter();
    let (mut previous, mut attributes) = (Previous::<&[u8]>::default(), Vec::new());
    let mut path = Vec::new();
    for position in 0_u64.. {
        let is_needed = names.has_candidates() || !later_notes.is_empty();
        let Some(name) = names.next() else { break };
        if !is_needed {
            break;
        }
        let (entry, times) = previous.decode(&mut fields, &mut attributes)?;
        let sha256 = if entry.content_bytes().is_some() { Some(later_digests.next()?) } else { None };
        let note_count = later_notes.iter().take_while(|(member, _)| *member == position).count();
        let notes = later_notes.split_off(..note_count)?;

        if name.is_candidate || !notes.is_empty() {
            name.write_to(&mut path);
            let digests = sha256.map(|sha256| Digests { sha256: Some(*sha256), ..Digests::default() });
            let member =
                StoredMember { entry: Entry { path: &path, attributes: &attributes, ..entry }, times, digests, notes };
            if receive(&member).is_break() {
                return Some(ControlFlow::Break(()));
            }
        }
    }
    Some(ControlFlow::Continue(()))
}

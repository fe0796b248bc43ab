//! Writes the lines of `veritar list` in the order of the members.
//!
//! A line cannot be written as soon as its header is read: its digests are computed on other threads, and findings
//! about the member may still follow. Lines and findings therefore wait in queues until the member is complete.

use std::collections::VecDeque;
use std::io::{self, BufWriter, Write};
use std::ops::ControlFlow;

use veritar_archive::{COMPRESSED_SEGMENT, MemberAction, Segment, Sink};
use veritar_core::{Charset, CharsetGuesser, Condition, Depth, Entry, Finding, OtherTimes, to_usize};
use veritar_io::{Chunk, zeros};
use veritar_rule::{ExtractionCheck, FindingGroup};
use veritar_verify::{
    Digests, HashedContent, HashingPanicked, InnerListing, LegacyMemberHasher, MemberQueue, SalvageAssessment,
    SpooledMember, SpooledMembers, StoredMember,
};

use super::file_offsets::FileLocator;
use super::selection::ListingSelection;
use super::{DecodedNames, ListedMemberResult, ListingExtras, ListingLine, ListingWriter};

const OUTPUT_BUFFER_BYTES: usize = 64 << 10;

/// If the queued findings have more text than this, reading pauses until the pending lines are written.
const MAX_FINDINGS_BYTES: usize = 1 << 20;

/// The value of [`Segment::kind`] for the content of a member.
const PAYLOAD_SEGMENT: &str = "payload";

/// Writes the line of each member once that member and all earlier ones are complete.
pub struct Lister {
    out: BufWriter<Box<dyn Write>>,
    format: Box<dyn ListingWriter>,
    /// Computes SHA-256 and BLAKE3, and holds each line until its digests are ready.
    hasher: Option<MemberQueue<ListingLine>>,
    /// Computes MD5 and SHA-1.
    pub legacy: Option<LegacyMemberHasher>,
    /// Whether lines have [`ListingExtras`], which come from `charset` and `locator`.
    pub has_extras: bool,
    /// The name of the archive, if the listing covers several.
    pub source: Option<String>,
    /// Whether the format shows the `times` of the next member.
    pub shows_times: bool,
    times: Option<OtherTimes>,
    /// The character set of names that are not UTF-8.
    pub charset: Option<Charset>,
    /// Finds the offset of each member in the file.
    pub locator: Option<FileLocator>,
    /// Collects names for a hint about their character set.
    pub guesser: Option<Box<CharsetGuesser>>,
    /// The members to list.
    pub selection: ListingSelection,
    /// Lists the inner archives that `selection` names.
    pub inner: Option<Box<InnerListing>>,
    /// Whether `inner` lists all other inner archives too.
    pub is_nested: bool,
    /// The members of the previous member, which follow its line.
    inner_members: Option<SpooledMembers>,
    /// Whether `selection` includes the current member.
    is_selected: bool,
    /// Whether to list only the members that have findings, each followed by its findings (`--anomalies`).
    only_findings: bool,
    /// Checks what an extraction would do. Only `--anomalies` needs this.
    pub extraction: Option<ExtractionCheck>,
    /// The number of layers around the members, for the locations of findings.
    pub depth: Depth,
    /// The conditions of the members, if a damaged archive is salvaged.
    pub assessment: Option<SalvageAssessment>,
    /// The line of the current member if there is no `hasher`. Findings about it may follow until the next member
    /// begins.
    held_line: Option<ListingLine>,
    /// The notes about members whose lines have not been written yet.
    notes: VecDeque<MemberNote>,
    /// The total length of the text in `notes`.
    findings_bytes: usize,
    /// The number of members so far, selected or not.
    members_in_archive: u64,
    /// The number of selected members so far.
    members_seen: u64,
    /// The number of members that have been written or filtered out, which is the index of the next one to write.
    members_written: u64,
    /// The first error, which stops the listing.
    pub error: Option<io::Error>,
}

/// The results that are reported after the last line of the listing.
#[derive(Default)]
pub struct Listed {
    /// The findings about extraction.
    pub extraction: Vec<Finding>,
    /// The patterns, which now know whether they have matched.
    pub selection: ListingSelection,
    /// A character set that may decode the names that are not UTF-8.
    pub suggested_charset: Option<Charset>,
    /// The inner archives that could not be listed completely, each with the reason.
    pub gaps: Vec<String>,
    /// Whether an inner archive may lack members, although it was read to its end.
    pub has_doubt: bool,
}

/// The reason why a listing could not be completed.
#[derive(Debug)]
pub enum ListingError {
    /// A thread that computes digests has failed.
    Hashing(HashingPanicked),
    /// The lines could not be written.
    Output(io::Error),
}

/// Information about a member that waits until the member's line is written.
struct MemberNote {
    /// The index of the member among the selected ones.
    member: u64,
    kind: NoteKind,
}

enum NoteKind {
    /// A finding about the member. `text` is written below the member's line, and may be empty.
    Finding { code: &'static str, text: Vec<u8> },
    /// The condition of a part of the salvaged content. The line shows the worst condition of all parts.
    Condition(Condition),
}

impl Lister {
    /// Creates a lister that writes to `out` through a buffer of its own.
    pub fn new(
        out: Box<dyn Write>,
        format: Box<dyn ListingWriter>,
        hasher: Option<MemberQueue<ListingLine>>,
        only_findings: bool,
    ) -> Self {
        Self {
            out: BufWriter::with_capacity(OUTPUT_BUFFER_BYTES, out),
            format,
            hasher,
            legacy: None,
            has_extras: false,
            source: None,
            shows_times: false,
            times: None,
            charset: None,
            locator: None,
            guesser: None,
            selection: ListingSelection::default(),
            inner: None,
            is_nested: false,
            inner_members: None,
            is_selected: true,
            only_findings,
            extraction: None,
            depth: Depth::default(),
            assessment: None,
            held_line: None,
            notes: VecDeque::new(),
            findings_bytes: 0,
            members_in_archive: 0,
            members_seen: 0,
            members_written: 0,
            error: None,
        }
    }

    /// Writes the header of the format, such as the first row of a CSV file.
    pub fn write_header(&mut self) {
        self.error = self.format.begin(&mut self.out).err();
    }

    /// Writes the line of a member from a stored list. The lister must have no hasher.
    pub fn add_stored(&mut self, member: &StoredMember<'_>, shows_digests: bool) -> ControlFlow<()> {
        if member.times != OtherTimes::default() {
            self.other_times(member.times);
        }
        if self.entry(&member.entry) == MemberAction::Stop {
            return ControlFlow::Break(());
        }
        for finding in member.findings() {
            self.finding(&finding);
        }
        if let Some(line) = self.held_line.take() {
            self.write(line, if shows_digests { member.digests } else { None });
        }
        ControlFlow::Continue(())
    }

    /// Writes the line of the next member, followed by its findings.
    fn write(&mut self, line: ListingLine, digests: Option<Digests>) {
        let mut result = ListedMemberResult { digests, ..ListedMemberResult::default() };
        if let Some(legacy) = &mut self.legacy {
            result.legacy = legacy.take(self.members_written);
        }

        let mut findings_text = Vec::new();
        while let Some(note) = self.notes.pop_front_if(|note| note.member == self.members_written) {
            match note.kind {
                NoteKind::Finding { code, text } => {
                    result.anomalies.push(code);
                    self.findings_bytes = self.findings_bytes.saturating_sub(text.len());
                    findings_text.extend(text);
                }
                NoteKind::Condition(condition) => result.condition = result.condition.max(Some(condition)),
            }
        }
        self.members_written += 1;

        if self.only_findings && result.anomalies.is_empty() {
            return;
        }
        let written =
            self.format.write(&mut self.out, &line, &result).and_then(|()| self.out.write_all(&findings_text));
        if let Err(error) = written {
            self.error.get_or_insert(error);
        }
        self.format.reuse(line);
    }

    /// Writes the members of the previous member, if that is an inner archive.
    fn write_inner_members(&mut self) {
        let Some(members) = self.inner_members.take() else { return };
        let next_times = self.times.take();
        let written = self.write_hashed().map_err(io::Error::other);
        if let Err(error) = written.and_then(|()| members.replay(&mut |member| self.write_inner(member))) {
            self.error.get_or_insert(error);
        }
        self.times = next_times;
    }

    fn write_inner(&mut self, SpooledMember { entry, times, digests, legacy }: SpooledMember<'_>) {
        if self.error.is_none() && self.selection.select_inner(entry.path, self.charset) {
            self.other_times(times);
            let (line, result) = (self.line(&entry), ListedMemberResult { digests, legacy, ..Default::default() });
            self.error = self.format.write(&mut self.out, &line, &result).err();
        }
    }

    /// Returns whether the content of a member is needed to list its own members.
    fn begin_inner(&mut self, entry: &Entry<'_>) -> bool {
        let Some(inner) = &mut self.inner else { return false };
        let is_opened = entry.kind.is_file() && (self.is_nested || self.selection.leads_into(entry.path));
        if is_opened {
            inner.begin(entry.path);
        }
        is_opened
    }

    /// Writes the remaining lines.
    pub fn finish(mut self) -> Result<Listed, ListingError> {
        if let Some(line) = self.held_line.take() {
            self.write(line, None);
        }
        self.write_hashed().map_err(ListingError::Hashing)?;
        self.write_inner_members();
        if let Some(error) = self.error.take() {
            return Err(ListingError::Output(error));
        }
        self.out.flush().map_err(ListingError::Output)?;

        let suggested_charset = self.guesser.and_then(|guesser| guesser.guess());
        let groups = self.extraction.map(|check| check.finish(self.depth)).unwrap_or_default();
        let extraction = groups.into_iter().flat_map(FindingGroup::into_findings).collect();
        let has_doubt = self.inner.as_ref().is_some_and(|inner| inner.gaps.has_doubt);
        let gaps = self.inner.map(|inner| inner.gaps.into_messages()).unwrap_or_default();
        Ok(Listed { extraction, selection: self.selection, suggested_charset, gaps, has_doubt })
    }

    /// Formats the part of a line that is known from the member's header.
    fn line(&mut self, entry: &Entry<'_>) -> ListingLine {
        if let Some(guesser) = &mut self.guesser {
            guesser.add_names_of(entry);
        }
        if !self.has_extras && self.times.is_none() {
            return self.format.line(entry);
        }
        let decoded = self.charset.and_then(|charset| DecodedNames::of(entry, charset));
        let file = self.locator.as_mut().map(|locator| locator.locate(entry.offset));
        self.format.line_with(
            entry,
            &ListingExtras {
                decoded,
                file,
                times: self.times.take().unwrap_or_default(),
                source: self.source.as_deref(),
            },
        )
    }

    /// Waits for all members that are being hashed, and writes their lines.
    fn write_hashed(&mut self) -> Result<(), HashingPanicked> {
        if let Some(mut hasher) = self.hasher.take() {
            while let Some((line, digests)) = hasher.wait()? {
                self.write(line, digests);
            }
            self.hasher = Some(hasher);
        }
        Ok(())
    }
}

impl Sink for Lister {
    fn other_times(&mut self, times: OtherTimes) {
        self.times = self.shows_times.then_some(times);
    }

    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        if self.error.is_some() {
            return MemberAction::Stop;
        }
        // Everything about the previous member is known now.
        if let Some(line) = self.held_line.take() {
            self.write(line, None);
        }
        if self.findings_bytes > MAX_FINDINGS_BYTES
            && let Err(error) = self.write_hashed()
        {
            self.error = Some(io::Error::other(error));
            return MemberAction::Stop;
        }

        self.write_inner_members();
        let mut action = if self.begin_inner(entry) { MemberAction::Read } else { MemberAction::Skip };
        self.members_in_archive += 1;
        self.is_selected = self.selection.select(entry.path, self.charset);
        if !self.is_selected {
            self.times = None;
            return action;
        }

        self.members_seen += 1;
        if let Some(check) = &mut self.extraction {
            check.entry(entry);
        }
        let line = self.line(entry);
        if let Some(legacy) = &mut self.legacy
            && entry.content_bytes().is_some()
        {
            legacy.begin(self.members_seen - 1);
            action = MemberAction::Read;
        }

        // The hasher is taken out temporarily, because `write` borrows all of `self`.
        let Some(mut hasher) = self.hasher.take() else {
            self.held_line = Some(line);
            return action;
        };
        while let Some((line, digests)) = hasher.ready() {
            self.write(line, digests);
        }
        let content = entry.content_bytes();
        let weight = line.weight();
        hasher.begin(line, weight, content.map(HashedContent::new));
        self.hasher = Some(hasher);
        if content.is_some() { MemberAction::Read } else { MemberAction::Skip }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if let Some(inner) = &mut self.inner {
            inner.data(&chunk.bytes);
        }
        if !self.is_selected {
            return ControlFlow::Continue(());
        }
        if let Some(hasher) = &mut self.hasher {
            hasher.data(&chunk.bytes);
        }
        if let Some(legacy) = &mut self.legacy {
            legacy.data(&chunk.bytes);
        }
        ControlFlow::Continue(())
    }

    fn skip_hole(&mut self) -> bool {
        !self.is_selected || (self.hasher.is_none() && self.legacy.is_none())
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        if let Some(inner) = &mut self.inner {
            inner.hole(bytes);
        }
        if !self.is_selected {
            return ControlFlow::Continue(());
        }
        if let Some(hasher) = &mut self.hasher {
            hasher.hole(bytes);
        }
        if let Some(legacy) = &mut self.legacy {
            for piece in zeros(bytes) {
                legacy.data(&piece);
            }
        }
        ControlFlow::Continue(())
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        if let Some(inner) = &mut self.inner {
            self.inner_members = inner.end();
        }
        if !self.is_selected {
            return ControlFlow::Continue(());
        }
        if let Some(hasher) = &mut self.hasher {
            hasher.end(is_complete);
        }
        if let Some(legacy) = &mut self.legacy {
            legacy.end(is_complete);
        }
        ControlFlow::Continue(())
    }

    fn finding(&mut self, finding: &Finding) {
        if finding.location.entry.is_none() || !self.is_selected {
            return;
        }
        let mut text = Vec::new();
        // A single member can have any number of findings. Reading cannot pause within a member, so a second, higher
        // limit applies here. Beyond it, only the codes of the findings are kept.
        if self.only_findings && self.findings_bytes <= 2 * MAX_FINDINGS_BYTES {
            // Writing to memory cannot fail.
            let _ = self.format.finding(&mut text, finding);
        }
        self.findings_bytes = self.findings_bytes.saturating_add(text.len());
        let member = self.members_seen.saturating_sub(1);
        self.notes.push_back(MemberNote { member, kind: NoteKind::Finding { code: finding.code.id, text } });
    }

    fn segment(&mut self, segment: &Segment) {
        if let Some(locator) = &mut self.locator
            && segment.kind == COMPRESSED_SEGMENT
        {
            locator.begin_layer();
        }
        if let Some(assessment) = &self.assessment
            && segment.kind == PAYLOAD_SEGMENT
            && self.is_selected
        {
            let member = self.members_seen.saturating_sub(1);
            let assessed = assessment.members.get(to_usize(self.members_in_archive.saturating_sub(1)));
            let condition = assessed.map_or(Condition::Unproved, |assessed| assessed.condition);
            self.notes.push_back(MemberNote { member, kind: NoteKind::Condition(condition) });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ListingFormat;
    use veritar_archive::WorkerPool;
    use veritar_core::{EntryKind, Location, code};
    use veritar_verify::HashAlgorithms;

    fn entry(kind: EntryKind, stored_size: u64) -> Entry<'static> {
        Entry { size: stored_size, stored_size, mode: 0o600, ..Entry::new(b"path", kind) }
    }

    #[test]
    fn findings_that_wait_for_a_digest_are_bounded() {
        const MESSAGE_BYTES: usize = 4 << 10;
        let members = MemberQueue::new(HashAlgorithms::SHA256, WorkerPool::new(2));
        let format = ListingFormat::Text.writer(HashAlgorithms::SHA256);
        let mut lister = Lister::new(Box::new(io::sink()), format, Some(members), true);
        // One small file does not fill a batch of the hasher, so all later lines wait for its digest.
        lister.entry(&entry(EntryKind::File, 1));
        let _ = lister.data(&Chunk { offset: 0, bytes: bytes::Bytes::from_static(b"x") });
        let _ = lister.end(true);
        let finding = |number| {
            let location = Location::at(Depth::default(), number).of_entry(b"path");
            Finding::new(&code::TAR_PADDING, location, "m".repeat(MESSAGE_BYTES))
        };
        // The test first adds many members with one finding each, and then many findings to one member.
        let max = 2 * MAX_FINDINGS_BYTES + 2 * MESSAGE_BYTES;
        for number in 0..1000 {
            lister.entry(&entry(EntryKind::Directory, 0));
            lister.finding(&finding(number));
            let _ = lister.end(true);
            assert!(
                lister.findings_bytes <= MAX_FINDINGS_BYTES + 2 * MESSAGE_BYTES,
                "{} bytes are pending",
                lister.findings_bytes
            );
        }
        for number in 0..1000 {
            lister.finding(&finding(number));
            assert!(lister.findings_bytes <= max, "{} bytes are pending", lister.findings_bytes);
        }
        assert!(lister.findings_bytes > MAX_FINDINGS_BYTES, "the test does not reach the limit");
        assert!(lister.finish().is_ok());
    }
}

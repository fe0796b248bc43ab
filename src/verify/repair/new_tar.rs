//! Writes all members that came back into a new tar, which any program extracts.
//!
//! Members of a tar are copied with their headers. One that lacks its end gets a new header with the size that is left, as do those of a cpio.

use std::io::{self, Write};
use std::ops::{ControlFlow, Range};

use veritar_archive::tar::write::{end_marker_bytes, padding_bytes, write_salvage_mark, write_sparse_header};
use veritar_archive::tar::{EndMarker, RawHeader, Region};
use veritar_archive::{MemberAction, SQL_HEAD_BYTES, Segment, SingleFile, Sink};
use veritar_core::code::{self, Severity};
use veritar_core::{Condition, Entry, EntryKind, Finding};
use veritar_envelope::SalvagedArchive;
use veritar_io::{Chunk, Scratch, zeros};

use super::digests::{Assessment, walk_content};
use crate::options::ReadOptions;

/// What came back of an archive, in its order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Recovered {
    /// A member that is in the new tar.
    Member {
        /// Its path.
        path: Vec<u8>,
        /// Its type.
        kind: EntryKind,
        /// What is known about its content.
        condition: Condition,
        /// Bytes that it lacks at its end.
        lost_bytes: u64,
    },
    /// Members can be missing here.
    Gap,
}

impl Recovered {
    /// Whether something is known to be lost here.
    #[must_use]
    pub fn is_loss(&self) -> bool {
        matches!(self, Self::Gap | Self::Member { condition: Condition::Damaged, .. })
    }
}

/// Writes the members of `archive` to `out`, and returns them. Other content, such as a dump, is written as it is.
///
/// # Errors
/// Writing failed.
pub fn write_salvaged_tar(
    archive: &SalvagedArchive,
    assessment: &Assessment,
    options: &ReadOptions,
    out: &mut dyn Write,
) -> io::Result<Vec<Recovered>> {
    let input = &*archive.content.bytes;
    if !assessment.has_members {
        out.write_all(input)?;
        // Nothing shows whether it ends where it should.
        let condition =
            assessment.proof.condition(&(0..input.len() as u64)).max(Condition::proved_if(assessment.is_whole));
        let file = SingleFile::of_head(input.get(..SQL_HEAD_BYTES).unwrap_or(input));
        let path = file.map_or("content of an unknown kind", SingleFile::name).into();
        return Ok(vec![Recovered::Member { path, kind: EntryKind::File, condition, lost_bytes: 0 }]);
    }
    let mut tar = NewTar {
        input,
        assessment,
        out,
        bytes: 0,
        error: None,
        found: Vec::new(),
        headers: None,
        has_invalid_header: false,
        global: None,
        current: None,
    };
    if assessment.was_salvaged || assessment.is_damaged && !assessment.is_whole {
        let mut mark = Vec::new();
        write_salvage_mark("members may be wrong or missing", &mut mark);
        tar.write(&mark);
    }
    // Holes are only counted.
    let mut options = options.clone();
    options.limits.hole_bytes = u64::MAX;
    let (outcome, tar) = walk_content(archive, tar, &options).map_err(io::Error::other)?;
    let (Some(summary), Some(mut tar)) = (outcome.summary, tar) else { return Ok(Vec::new()) };
    if summary.end_marker == EndMarker::Missing {
        tar.add_gap();
    }
    zeros(end_marker_bytes(tar.bytes)).for_each(|zeros| tar.write(&zeros));
    tar.error.map_or(Ok(tar.found), Err)
}

struct NewTar<'a> {
    /// The damaged archive.
    input: &'a [u8],
    assessment: &'a Assessment,
    out: &'a mut dyn Write,
    bytes: u64,
    /// After it, nothing more is written.
    error: Option<io::Error>,
    found: Vec<Recovered>,
    /// Where the headers of the next member begin.
    headers: Option<u64>,
    has_invalid_header: bool,
    /// A global header that is not written yet.
    global: Option<Range<u64>>,
    current: Option<Member>,
}

/// The member that is being read.
struct Member {
    /// Its numbers, and its path, link, owner and group.
    entry: Entry<'static>,
    texts: [Vec<u8>; 4],
    /// Where its content is. Empty at the end of its headers before there is any.
    content: Range<u64>,
    /// The content of a member of a cpio, which can be compressed once more.
    copy: Option<Scratch>,
    /// Its size so far, and the parts that are no holes.
    size: u64,
    regions: Vec<Region>,
    /// Whether it differs from the checksum in its header.
    has_mismatch: bool,
}

impl<'a> NewTar<'a> {
    fn part(&self, range: &Range<u64>) -> &'a [u8] {
        self.input.get(range.start as usize..range.end as usize).unwrap_or_default()
    }

    fn write(&mut self, bytes: &[u8]) {
        self.error = self.error.take().or_else(|| self.out.write_all(bytes).err());
        self.bytes += bytes.len() as u64;
    }

    fn add_gap(&mut self) {
        if self.found.last() != Some(&Recovered::Gap) {
            self.found.push(Recovered::Gap);
        }
    }

    /// Whole members can be lost without a trace in the tar, and zeros for lost bytes look like its end.
    fn add_gap_if_lost(&mut self, offset: u64) {
        if self.assessment.proof.condition(&(offset..offset + 1)) == Condition::Damaged {
            self.add_gap();
        }
    }

    /// Writes a member with a new header. False if a tar cannot hold it.
    fn write_anew(&mut self, member: &mut Member) -> bool {
        let [path, link, uname, gname] = &member.texts;
        let regions = if member.entry.kind == EntryKind::Sparse { &member.regions[..] } else { &[] };
        let mut header = Vec::new();
        let entry = Entry { path, link, uname, gname, size: member.size, stored_size: member.size, ..member.entry };
        if write_sparse_header(&entry, regions, &mut header).is_err() {
            return false;
        }
        self.write(&header);
        match member.copy.take().map(Scratch::into_bytes) {
            None => self.write(self.part(&member.content)),
            Some(Ok(copy)) => self.write(&copy),
            Some(Err(error)) => self.error = Some(error),
        }
        true
    }
}

impl Sink for NewTar<'_> {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        self.add_gap_if_lost(entry.offset);
        let is_tar = RawHeader::is_header(self.part(&(entry.offset..self.input.len() as u64)));
        let Entry { kind, size, mode, uid, gid, mtime, device, .. } = *entry;
        self.current = Some(Member {
            entry: Entry { size, mode, uid, gid, mtime, device, ..Entry::new(b"", kind) },
            texts: [entry.path, entry.link, entry.uname, entry.gname].map(<[u8]>::to_vec),
            content: 0..0,
            copy: (!is_tar).then(Scratch::default),
            size: 0,
            regions: Vec::new(),
            has_mismatch: false,
        });
        if is_tar && kind != EntryKind::Sparse { MemberAction::Skip } else { MemberAction::Read }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if let Some(Member { copy: Some(copy), .. }) = &mut self.current {
            self.error = self.error.take().or_else(|| copy.write_all(&chunk.bytes).err());
        }
        ControlFlow::Continue(())
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        self.current.iter_mut().for_each(|member| member.size = member.size.saturating_add(bytes));
        ControlFlow::Continue(())
    }

    fn segment(&mut self, segment: &Segment) {
        let range = segment.offset..segment.offset + segment.bytes;
        if let Some(global) = self.global.take() {
            self.write(self.part(&global));
        }
        match (segment.kind, &mut self.current) {
            ("payload", Some(member)) if !range.is_empty() => {
                member.content.end = range.end;
                member.regions.push(Region { offset: member.size, bytes: segment.bytes });
                member.size = member.size.saturating_add(segment.bytes);
            }
            ("member header" | "sparse map", Some(member)) => {
                self.headers.get_or_insert(range.start);
                member.content = range.end..range.end;
            }
            ("global pax header", _) if self.headers.is_none() => self.global = Some(range),
            ("pax header" | "GNU long name" | "GNU long link", _) => _ = self.headers.get_or_insert(range.start),
            // Headers whose member is lost must not apply to the next one.
            ("end marker" | "lost", None) => {
                (self.headers, self.has_invalid_header) = (None, false);
                if segment.kind == "lost" { self.add_gap() } else { self.add_gap_if_lost(range.start) }
            }
            _ => {}
        }
    }

    fn finding(&mut self, finding: &Finding) {
        if [&code::TAR_SECOND_ARCHIVE, &code::TAR_LONE_ZERO_BLOCK, &code::TAR_ZEROS_AT_END].contains(&finding.code) {
            self.add_gap();
        }
        if finding.severity == Severity::Error && self.global.take().is_none() {
            self.has_invalid_header |= self.headers.is_some();
        }
        if let Some(member) = &mut self.current {
            member.has_mismatch |= finding.code == &code::CPIO_CHECKSUM;
        }
        // Other bytes are where the zeros after a member should be.
        if finding.code == &code::TAR_PADDING
            && self.assessment.is_damaged
            && let Some(Recovered::Member { condition: condition @ Condition::Unproved, path, .. }) =
                self.found.last_mut()
            && finding.location.entry.as_deref() == Some(path)
        {
            *condition = Condition::Damaged;
        }
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        let Some(mut member) = self.current.take() else { return ControlFlow::Continue(()) };
        let is_valid = !std::mem::take(&mut self.has_invalid_header);
        let headers = self.headers.take().filter(|_| is_complete && is_valid && member.copy.is_none());
        if let Some(start) = headers {
            self.write(self.part(&(start..member.content.end)));
        }
        let is_written = headers.is_some() || self.write_anew(&mut member);
        if is_written {
            self.write(&[0; 512][..padding_bytes(self.bytes)]);
            let ([path, ..], kind) = (member.texts, member.entry.kind);
            let is_damaged = !is_complete || member.has_mismatch;
            let condition =
                if is_damaged { Condition::Damaged } else { self.assessment.proof.condition(&member.content) };
            let lost_bytes = if is_complete { 0 } else { member.entry.size.saturating_sub(member.size) };
            self.found.push(Recovered::Member { path, kind, condition, lost_bytes });
        }
        if !is_written || !is_complete {
            self.add_gap();
        }
        ControlFlow::Continue(())
    }
}

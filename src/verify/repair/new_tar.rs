//! Writes the salvaged members into a new tar, which any program can extract.
//!
//! Members of a tar are copied with their headers. A member gets a new header if it is truncated, is renamed, or comes
//! from a cpio or zip archive.
//!
//! The walk reports each range of the damaged archive as a *segment*, such as a header or the content of a member. An
//! *extension header* precedes the main header and holds what does not fit into it. A *global* pax header applies to
//! all later members.

use std::io::{self, Write};
use std::ops::{ControlFlow, Range};

use veritar_archive::tar::write::{write_salvage_mark, write_sparse_header};
use veritar_archive::tar::{RawHeader, Region};
use veritar_archive::{MemberAction, SQL_HEAD_BYTES, Segment, SingleFile, Sink, TarWriter};
use veritar_core::code::Severity;
use veritar_core::{Condition, Entry, EntryKind, Finding, known_size};
use veritar_envelope::{Format, SalvagedArchive};
use veritar_io::{Chunk, Scratch};

use super::assessment::{AssessedMember, Certainty, SalvageAssessment};
use super::segment_kind::{
    END_MARKER, GLOBAL_PAX_HEADER, GNU_LONG_LINK, GNU_LONG_NAME, LOST, MEMBER_HEADER, PAX_HEADER, PAYLOAD, SPARSE_MAP,
};
use super::survey::walk_content;
use crate::options::ReadOptions;

/// A member of the new archive, or a gap between its members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Recovered {
    /// A member that was written.
    Member(RecoveredMember),
    /// Members may be missing here.
    Gap,
}

/// A member of the new archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecoveredMember {
    /// The path in the new archive.
    pub path: Vec<u8>,
    /// The path in the damaged archive, if the member was renamed because a better copy has the same path.
    pub original_path: Option<Vec<u8>>,
    /// The type of the member, such as file or directory.
    pub kind: EntryKind,
    /// How well the evidence supports the content of the member.
    pub condition: Condition,
    /// The number of bytes that are missing from the end of the member.
    pub lost_bytes: u64,
}

impl Recovered {
    /// Returns the member, or `None` for a gap.
    #[must_use]
    pub fn member(&self) -> Option<&RecoveredMember> {
        match self {
            Self::Member(member) => Some(member),
            Self::Gap => None,
        }
    }

    /// Whether this is a gap or a damaged member.
    #[must_use]
    pub fn is_loss(&self) -> bool {
        self.member().is_none_or(|member| member.condition == Condition::Damaged)
    }
}

/// Writes the members of `archive` to `out` as a tar, and returns a description of each. Content that has no members,
/// such as a dump, is written unchanged.
///
/// # Errors
/// Fails if `out` or a temporary file cannot be written.
pub fn write_salvaged_tar(
    archive: &SalvagedArchive,
    assessment: &SalvageAssessment,
    options: &ReadOptions,
    out: &mut dyn Write,
) -> io::Result<Vec<Recovered>> {
    let input = &*archive.content.bytes;
    if !assessment.has_members() {
        out.write_all(input)?;
        return Ok(single_file(archive, assessment));
    }

    let mut tar = NewTar {
        input,
        is_from_zip: assessment.format == Some(Format::Zip),
        assessed: assessment.members.iter(),
        out: TarWriter::new(out),
        error: None,
        recovered: Vec::new(),
        headers_start: None,
        has_invalid_header: false,
        pending_global_header: None,
        current: None,
    };
    let is_unproved = assessment.is_damaged && assessment.certainty != Certainty::Proved;
    if assessment.was_salvaged || is_unproved {
        // The new tar will look intact. A global header therefore warns later verifications that its members may be
        // wrong or missing.
        let mut mark = Vec::new();
        write_salvage_mark("members may be wrong or missing", &mut mark);
        tar.write(&mark);
    }

    // The holes of sparse files are never expanded here, so their size needs no limit.
    let mut options = options.clone();
    options.limits.hole_bytes = u64::MAX;
    let (_, tar) = walk_content(archive, tar, &options).map_err(io::Error::other)?;
    let Some(mut tar) = tar else { return Ok(Vec::new()) };
    if assessment.has_gap_at_end {
        tar.add_gap();
    }
    if let Some(error) = tar.error {
        return Err(error);
    }
    tar.out.end_archive()?;
    Ok(tar.recovered)
}

/// Describes content that is not an archive as a single member.
fn single_file(archive: &SalvagedArchive, assessment: &SalvageAssessment) -> Vec<Recovered> {
    let (input, proof) = (&*archive.content.bytes, &archive.content.proof);
    let condition = match assessment.members.first() {
        // There is no other file that the checksum could be wrong about.
        first if archive.has_failed_checksum && first.is_none_or(|file| file.condition != Condition::Proved) => {
            Condition::Damaged
        }
        Some(file) => file.condition,
        None if proof.has_gap(&(0..u64::MAX)) => Condition::Damaged,
        None => proof.condition(&(0..input.len() as u64)).max(Condition::Unproved),
    };
    let file = SingleFile::from_head(input.get(..SQL_HEAD_BYTES).unwrap_or(input));
    vec![Recovered::Member(RecoveredMember {
        path: file.map_or("content of an unknown kind", SingleFile::name).into(),
        original_path: None,
        kind: EntryKind::File,
        condition,
        lost_bytes: 0,
    })]
}

/// The sink that writes the new tar during a walk of the damaged archive.
struct NewTar<'a> {
    /// The damaged archive.
    input: &'a [u8],
    is_from_zip: bool,
    /// The assessments of the current member and of those after it.
    assessed: std::slice::Iter<'a, AssessedMember>,
    out: TarWriter<&'a mut dyn Write>,
    /// The first write error. Nothing more is written once it is set.
    error: Option<io::Error>,
    recovered: Vec<Recovered>,
    /// The offset of the first header of the next member to be written. This may be an extension header.
    headers_start: Option<u64>,
    /// Whether one of those headers has an error, so that they must not be copied.
    has_invalid_header: bool,
    /// A global pax header that waits to be copied. It is dropped if the parser reports an error in it.
    pending_global_header: Option<Range<u64>>,
    current: Option<OpenMember>,
}

/// The member that is being read.
struct OpenMember {
    /// The numeric fields of the header. The text fields are stored separately below, because an `Entry` only borrows
    /// them.
    entry: Entry<'static>,
    path: Vec<u8>,
    link: Vec<u8>,
    uname: Vec<u8>,
    gname: Vec<u8>,
    /// The range of the content in the damaged archive. It starts as an empty range at the end of the headers.
    content: Range<u64>,
    /// A copy of the content, for a cpio member. Its bytes cannot be taken from the damaged archive, because parts of
    /// an initramfs may still be compressed there.
    copy: Option<Scratch>,
    /// The size of the content so far, including holes.
    size: u64,
    /// The parts of the content that are not holes.
    regions: Vec<Region>,
}

impl<'a> NewTar<'a> {
    fn input_bytes(&self, range: &Range<u64>) -> &'a [u8] {
        self.input.get(range.start as usize..range.end as usize).unwrap_or_default()
    }

    fn write(&mut self, bytes: &[u8]) {
        if self.error.is_none() {
            self.error = self.out.write_all(bytes).err();
        }
    }

    fn add_gap(&mut self) {
        if self.recovered.last() != Some(&Recovered::Gap) {
            self.recovered.push(Recovered::Gap);
        }
    }

    /// Writes a member with a new header. Returns false if a tar cannot hold it.
    fn write_with_new_header(&mut self, member: &mut OpenMember, assessed: &AssessedMember) -> bool {
        let path = assessed.renaming.path.as_ref().unwrap_or(&member.path);
        let link = assessed.renaming.link.as_ref().unwrap_or(&member.link);
        let (uname, gname) = (&member.uname, &member.gname);
        let regions = if member.entry.kind == EntryKind::Sparse { &member.regions[..] } else { &[] };
        let mut header = Vec::new();
        let entry = Entry { path, link, uname, gname, size: member.size, stored_size: member.size, ..member.entry };
        if write_sparse_header(&entry, regions, &mut header).is_err() {
            return false;
        }

        self.write(&header);
        match member.copy.take().map(Scratch::into_bytes) {
            None => self.write(self.input_bytes(&member.content)),
            Some(Ok(copy)) => self.write(&copy),
            Some(Err(error)) => self.error = Some(error),
        }
        true
    }
}

impl Sink for NewTar<'_> {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        let is_tar = RawHeader::is_header(self.input_bytes(&(entry.offset..self.input.len() as u64)));
        let Entry { kind, size, mode, uid, gid, mtime, device, .. } = *entry;
        self.current = Some(OpenMember {
            entry: Entry { size, mode, uid, gid, mtime, device, ..Entry::new(b"", kind) },
            path: entry.path.to_vec(),
            link: entry.link.to_vec(),
            uname: entry.uname.to_vec(),
            gname: entry.gname.to_vec(),
            content: 0..0,
            copy: (!is_tar).then(Scratch::default),
            size: 0,
            regions: Vec::new(),
        });
        // Tar content is later copied straight from `input`. A sparse member is read only to learn where its holes are.
        if is_tar && kind != EntryKind::Sparse { MemberAction::Skip } else { MemberAction::Read }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if self.error.is_none()
            && let Some(OpenMember { copy: Some(copy), .. }) = &mut self.current
        {
            self.error = copy.write_all(&chunk.bytes).err();
        }
        ControlFlow::Continue(())
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        if let Some(member) = &mut self.current {
            member.size = member.size.saturating_add(bytes);
        }
        ControlFlow::Continue(())
    }

    fn segment(&mut self, segment: &Segment) {
        let range = segment.offset..segment.offset + segment.bytes;
        // The parser reports an error in a global header before the next segment begins. A global header that is still
        // pending now is therefore valid, and is copied.
        if let Some(pending_global_header) = self.pending_global_header.take() {
            self.write(self.input_bytes(&pending_global_header));
        }
        match (segment.kind, &mut self.current) {
            (PAYLOAD, Some(member)) if !range.is_empty() => {
                member.content.end = range.end;
                member.regions.push(Region { offset: member.size, bytes: segment.bytes });
                member.size = member.size.saturating_add(segment.bytes);
            }
            (MEMBER_HEADER | SPARSE_MAP, Some(member)) => {
                self.headers_start.get_or_insert(range.start);
                member.content = range.end..range.end;
            }
            (GLOBAL_PAX_HEADER, _) if self.headers_start.is_none() => self.pending_global_header = Some(range),
            (PAX_HEADER | GNU_LONG_NAME | GNU_LONG_LINK, _) => {
                self.headers_start.get_or_insert(range.start);
            }
            // Extension headers whose member is lost must not apply to the next member.
            (END_MARKER | LOST, None) => {
                self.headers_start = None;
                self.has_invalid_header = false;
            }
            _ => {}
        }
    }

    fn finding(&mut self, finding: &Finding) {
        if finding.severity != Severity::Error {
            return;
        }
        // An error refers to the header that was read last, which therefore must not be copied.
        if self.pending_global_header.is_some() {
            self.pending_global_header = None;
        } else if self.headers_start.is_some() {
            self.has_invalid_header = true;
        }
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        let (Some(mut member), Some(assessed)) = (self.current.take(), self.assessed.next()) else {
            return ControlFlow::Continue(());
        };
        if assessed.facts.has_gap_before {
            self.add_gap();
        }

        if self.is_from_zip {
            // The segments have counted compressed bytes. A damaged link is kept as a file, so that it is set aside.
            member.size = member.copy.as_ref().map_or(0, Scratch::bytes);
            member.entry.size = known_size(member.entry.size).unwrap_or(member.size);
            if !is_complete && member.entry.kind == EntryKind::Symlink {
                member.entry.kind = EntryKind::File;
                member.link.clear();
            }
        }

        let is_renamed = assessed.renaming.path.is_some() || assessed.renaming.link.is_some();
        let has_valid_headers = !std::mem::take(&mut self.has_invalid_header);
        let is_from_tar = member.copy.is_none();
        let are_headers_still_right = has_valid_headers && is_complete && !is_renamed;
        let can_copy = is_from_tar && are_headers_still_right;
        let headers_start = self.headers_start.take();
        if can_copy && let Some(start) = headers_start {
            self.write(self.input_bytes(&(start..member.content.end)));
        } else if assessed.facts.is_unsupported || !self.write_with_new_header(&mut member, assessed) {
            self.add_gap();
            return ControlFlow::Continue(());
        }
        if self.error.is_none() {
            self.error = self.out.end_member().err();
        }

        let (path, original_path) = match assessed.renaming.path.clone() {
            Some(new_path) => (new_path, Some(member.path)),
            None => (member.path, None),
        };
        self.recovered.push(Recovered::Member(RecoveredMember {
            path,
            original_path,
            kind: member.entry.kind,
            condition: assessed.condition,
            lost_bytes: if is_complete { 0 } else { member.entry.size.saturating_sub(member.size) },
        }));
        ControlFlow::Continue(())
    }
}

//! Writes the salvaged members into a new tar, which any program can extract.
//!
//! Members of a tar are copied with their headers. A member gets a new header if it is truncated, is renamed, or comes
//! from a cpio archive.

use std::io::{self, Write};
use std::ops::{ControlFlow, Range};

use veritar_archive::tar::write::{write_salvage_mark, write_sparse_header};
use veritar_archive::tar::{RawHeader, Region};
use veritar_archive::{MemberAction, SQL_HEAD_BYTES, Segment, SingleFile, Sink, TarWriter};
use veritar_core::code::Severity;
use veritar_core::{Condition, Entry, EntryKind, Finding};
use veritar_envelope::SalvagedArchive;
use veritar_io::{Chunk, Scratch};

use super::assessment::{AssessedMember, Assessment, Certainty};
use super::survey::walk_content;
use crate::options::ReadOptions;

/// One place in the new archive.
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
    /// Its path in the new archive.
    pub path: Vec<u8>,
    /// Its path in the damaged archive, if a better copy has that name now.
    pub original_path: Option<Vec<u8>>,
    /// Its type.
    pub kind: EntryKind,
    /// The evidence for its content.
    pub condition: Condition,
    /// The bytes that it lacks at its end.
    pub lost_bytes: u64,
}

impl Recovered {
    /// The member, unless this is a gap.
    #[must_use]
    pub fn member(&self) -> Option<&RecoveredMember> {
        match self {
            Self::Member(member) => Some(member),
            Self::Gap => None,
        }
    }

    /// Whether something is known to be lost here.
    #[must_use]
    pub fn is_loss(&self) -> bool {
        self.member().is_none_or(|member| member.condition == Condition::Damaged)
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
    if !assessment.has_members() {
        out.write_all(input)?;
        return Ok(single_file(archive, assessment));
    }

    let mut tar = NewTar {
        input,
        assessed: assessment.members.iter(),
        out: TarWriter::new(out),
        error: None,
        found: Vec::new(),
        headers: None,
        has_invalid_header: false,
        global: None,
        current: None,
    };
    if assessment.was_salvaged || assessment.is_damaged && assessment.certainty != Certainty::Proved {
        let mut mark = Vec::new();
        write_salvage_mark("members may be wrong or missing", &mut mark);
        tar.write(&mark);
    }

    // Holes are only counted.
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
    Ok(tar.found)
}

/// Describes content that is no archive as one member.
fn single_file(archive: &SalvagedArchive, assessment: &Assessment) -> Vec<Recovered> {
    let (input, proof) = (&*archive.content.bytes, &archive.content.proof);
    let of_unknown_content = || match proof.has_gap(&(0..u64::MAX)) {
        true => Condition::Damaged,
        false => proof.condition(&(0..input.len() as u64)).max(Condition::Unproved),
    };
    let file = SingleFile::of_head(input.get(..SQL_HEAD_BYTES).unwrap_or(input));
    vec![Recovered::Member(RecoveredMember {
        path: file.map_or("content of an unknown kind", SingleFile::name).into(),
        original_path: None,
        kind: EntryKind::File,
        condition: assessment.members.first().map_or_else(of_unknown_content, |file| file.condition),
        lost_bytes: 0,
    })]
}

struct NewTar<'a> {
    /// The damaged archive.
    input: &'a [u8],
    /// The conclusions about the members that have not ended yet.
    assessed: std::slice::Iter<'a, AssessedMember>,
    out: TarWriter<&'a mut dyn Write>,
    /// After an error, nothing more is written.
    error: Option<io::Error>,
    found: Vec<Recovered>,
    /// Where the headers of the next member begin.
    headers: Option<u64>,
    has_invalid_header: bool,
    /// A global header that is not written yet.
    global: Option<Range<u64>>,
    current: Option<OpenMember>,
}

/// The member that is being read.
struct OpenMember {
    /// Its numbers. The texts are its path, link, owner and group.
    entry: Entry<'static>,
    texts: [Vec<u8>; 4],
    /// Where its content is. Empty at the end of its headers before there is any.
    content: Range<u64>,
    /// The content of a member of a cpio, which can be compressed once more.
    copy: Option<Scratch>,
    /// Its size so far, and the parts that are no holes.
    size: u64,
    regions: Vec<Region>,
}

impl<'a> NewTar<'a> {
    fn part(&self, range: &Range<u64>) -> &'a [u8] {
        self.input.get(range.start as usize..range.end as usize).unwrap_or_default()
    }

    fn write(&mut self, bytes: &[u8]) {
        self.error = self.error.take().or_else(|| self.out.write_all(bytes).err());
    }

    fn add_gap(&mut self) {
        if self.found.last() != Some(&Recovered::Gap) {
            self.found.push(Recovered::Gap);
        }
    }

    /// Writes a member with a new header. Returns false if a tar cannot hold it.
    fn write_anew(&mut self, member: &mut OpenMember, assessed: &AssessedMember) -> bool {
        let [path, link, uname, gname] = &member.texts;
        let path = assessed.renaming.path.as_ref().unwrap_or(path);
        let link = assessed.renaming.link.as_ref().unwrap_or(link);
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
        let is_tar = RawHeader::is_header(self.part(&(entry.offset..self.input.len() as u64)));
        let Entry { kind, size, mode, uid, gid, mtime, device, .. } = *entry;
        self.current = Some(OpenMember {
            entry: Entry { size, mode, uid, gid, mtime, device, ..Entry::new(b"", kind) },
            texts: [entry.path, entry.link, entry.uname, entry.gname].map(<[u8]>::to_vec),
            content: 0..0,
            copy: (!is_tar).then(Scratch::default),
            size: 0,
            regions: Vec::new(),
        });
        if is_tar && kind != EntryKind::Sparse { MemberAction::Skip } else { MemberAction::Read }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if let Some(OpenMember { copy: Some(copy), .. }) = &mut self.current {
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
            ("end marker" | "lost", None) => (self.headers, self.has_invalid_header) = (None, false),
            _ => {}
        }
    }

    fn finding(&mut self, finding: &Finding) {
        if finding.severity == Severity::Error && self.global.take().is_none() {
            self.has_invalid_header |= self.headers.is_some();
        }
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        let (Some(mut member), Some(assessed)) = (self.current.take(), self.assessed.next()) else {
            return ControlFlow::Continue(());
        };
        if assessed.facts.has_gap_before {
            self.add_gap();
        }

        let is_renamed = assessed.renaming.path.is_some() || assessed.renaming.link.is_some();
        let has_valid_headers = !std::mem::take(&mut self.has_invalid_header);
        let can_copy = is_complete && has_valid_headers && !is_renamed && member.copy.is_none();
        if let Some(start) = self.headers.take().filter(|_| can_copy) {
            self.write(self.part(&(start..member.content.end)));
        } else if !self.write_anew(&mut member, assessed) {
            self.add_gap();
            return ControlFlow::Continue(());
        }
        self.error = self.error.take().or_else(|| self.out.end_member().err());

        let [path, ..] = member.texts;
        let (path, original_path) = match assessed.renaming.path.clone() {
            Some(new_path) => (new_path, Some(path)),
            None => (path, None),
        };
        self.found.push(Recovered::Member(RecoveredMember {
            path,
            original_path,
            kind: member.entry.kind,
            condition: assessed.condition,
            lost_bytes: if is_complete { 0 } else { member.entry.size.saturating_sub(member.size) },
        }));
        ControlFlow::Continue(())
    }
}

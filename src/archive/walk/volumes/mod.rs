//! Joins several files into one stream: the volumes of `tar --multi-volume`, or the parts of any file that `split` has cut.
//!
//! The headers of later volumes are left out, so the walk reads an ordinary tar. The stream ends before a volume that does not continue it,
//! because a member would otherwise get the content of another. To salvage, it continues instead, and the log records what is lost.

mod file;
mod names;
mod position;

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use veritar_core::code::{self, Code};
use veritar_core::{Condition, Depth, Finding, Limits, Location, to_u64};
use veritar_envelope::{Format, Proof};
use veritar_io::{BufferedSource, ChunkStream, Source, zeros};

use crate::tar::VolumeHeader;
use file::OpenVolume;
use position::TarPosition;

pub use file::Volume;

/// Files that stay open after their end, because their last chunks may still wait in a queue. There may be thousands in all.
const KEPT_OPEN: usize = 64;

/// Zeros stand in for missing volumes up to this many times the size of the volumes before them.
const MAX_MISSING_RATIO: u64 = 8;

/// What became known while volumes were joined. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct VolumeLog(Arc<Mutex<Log>>);

#[derive(Debug, Default)]
struct Log {
    /// For each volume so far: its offset in the stream, and the bytes of its headers that are left out.
    starts: Vec<(u64, u64)>,
    findings: Vec<Finding>,
    /// What may explain damage, if there is any.
    hint: Option<Finding>,
    is_decompressed: bool,
    /// The places in the stream where a volume is missing.
    losses: Proof,
}

impl VolumeLog {
    fn lock(&self) -> MutexGuard<'_, Log> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The index of the volume that has this byte of the stream, and the offset in it.
    #[must_use]
    pub fn locate(&self, offset: u64) -> (usize, u64) {
        let starts = &self.lock().starts;
        let index = starts.partition_point(|(start, _)| *start <= offset).saturating_sub(1);
        let (start, left_out) = starts.get(index).copied().unwrap_or_default();
        (index, offset.saturating_sub(start).saturating_add(left_out))
    }

    /// Whether each volume is compressed on its own, so that offsets count in its content.
    #[must_use]
    pub fn is_decompressed(&self) -> bool {
        self.lock().is_decompressed
    }

    /// The places in the stream where a volume is missing, once the stream was read.
    #[must_use]
    pub fn losses(&self) -> Proof {
        self.lock().losses.clone()
    }

    /// The findings about the volumes, once the archive was read.
    #[must_use]
    pub fn findings(&self, is_damaged: bool) -> Vec<Finding> {
        let log = self.lock();
        log.findings.iter().chain(log.hint.iter().filter(|_| is_damaged)).cloned().collect()
    }
}

/// The content of all `volumes`. With `salvage`, it continues after a volume that is missing.
#[must_use]
pub fn join_volumes(volumes: Vec<Volume>, limits: &Limits, salvage: bool) -> (Box<dyn Source>, VolumeLog) {
    let log = VolumeLog::default();
    let joiner = Joiner {
        waiting: volumes.into(),
        second: None,
        opened: VecDeque::new(),
        offset: 0,
        tar: None,
        has_headers: false,
        is_ended: false,
        salvage,
        read_bytes: 0,
        pending_zeros: 0,
        limits: limits.clone(),
        log: log.clone(),
    };
    (Box::new(BufferedSource::new(joiner)), log)
}

struct Joiner {
    waiting: VecDeque<Volume>,
    /// The second volume, if it was opened before its turn.
    second: Option<OpenVolume>,
    /// The last one is being read.
    opened: VecDeque<OpenVolume>,
    offset: u64,
    /// `None` unless the stream is a tar without layers.
    tar: Option<TarPosition>,
    /// Whether any volume had a header, so that these are no parts by `split`.
    has_headers: bool,
    is_ended: bool,
    salvage: bool,
    /// The bytes that were read from all volumes.
    read_bytes: u64,
    /// Zeros that stand in for a missing volume, and come before the current one.
    pending_zeros: u64,
    limits: Limits,
    log: VolumeLog,
}

impl ChunkStream for Joiner {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        while !self.is_ended {
            if let Some(zeros) = zeros(self.pending_zeros).next() {
                self.pending_zeros = self.pending_zeros.saturating_sub(to_u64(zeros.len()));
                return Ok(Some(zeros));
            }
            if let Some(bytes) = self.opened.back_mut().map(OpenVolume::take).transpose()?.flatten() {
                self.tar.iter_mut().for_each(|tar| tar.advance(&bytes));
                self.offset = self.offset.saturating_add(to_u64(bytes.len()));
                self.read_bytes = self.read_bytes.saturating_add(to_u64(bytes.len()));
                return Ok(Some(bytes));
            }
            self.is_ended = !self.begin_next()?;
        }
        Ok(None)
    }

    fn check_unchanged(&mut self) -> io::Result<()> {
        self.close_all_but(0)
    }
}

impl Joiner {
    fn open_next(&mut self) -> io::Result<Option<OpenVolume>> {
        let mut next = self
            .second
            .take()
            .map_or_else(|| self.waiting.pop_front().map(OpenVolume::open).transpose(), |it| Ok(Some(it)))?;
        // Only the second file shows whether the first is a part of a compressed file, or a whole one.
        if self.log.lock().starts.is_empty() && next.as_ref().is_some_and(|first| first.layer.is_some()) {
            self.second = self.waiting.pop_front().map(OpenVolume::open).transpose()?;
            let is_compressed =
                self.second.as_mut().map(|second| second.is_compressed_tar(&self.limits)).transpose()?;
            self.log.lock().is_decompressed = is_compressed == Some(true);
        }
        if self.log.is_decompressed() {
            next = next.map(|volume| volume.decompressed(&self.limits)).transpose()?;
        }
        Ok(next)
    }

    fn close_all_but(&mut self, kept: usize) -> io::Result<()> {
        for volume in self.opened.drain(..self.opened.len().saturating_sub(kept)) {
            let findings = volume.close()?;
            self.log.lock().findings.extend(findings);
        }
        Ok(())
    }

    /// Goes on with the next volume; false if there is none that fits.
    fn begin_next(&mut self) -> io::Result<bool> {
        let previous = self.opened.back().map(|volume| (volume.name.clone(), volume.layer));
        // Decoders take much memory, and their chunks are copies.
        self.close_all_but(if self.log.is_decompressed() { 0 } else { KEPT_OPEN })?;
        let Some(mut next) = self.open_next()? else {
            let unfinished = self.tar.as_ref().filter(|tar| self.has_headers && !tar.is_at_end() && !tar.is_lost());
            if let Some((tar, (name, _))) = unfinished.zip(previous) {
                self.report(
                    &code::VOLUME_SEQUENCE,
                    format!("the volume after {name} is missing: {name} is {}", tar.describe()),
                );
            }
            return Ok(false);
        };
        let mut left_out = 0;
        if let Some((previous, layer)) = previous {
            let mismatch = self.check(&mut next);
            if let Some(mismatch) = mismatch.as_ref().filter(|_| self.salvage) {
                let message = format!("{} {mismatch}; a volume is missing, or the order is wrong", next.name);
                self.report(&code::VOLUME_SEQUENCE, message);
                return self.resume_with(next).map(|()| true);
            }
            if let Some(mismatch) = mismatch {
                let message = format!("{} {mismatch}; {}", next.name, self.advice(&previous));
                self.report(&code::VOLUME_SEQUENCE, message);
                return Ok(false);
            }
            self.note_doubts(&previous, layer, &next);
            if let Some(tar) = &mut self.tar {
                left_out = next.skip_header()?;
                let header = next.header.clone().unwrap_or_default();
                tar.was_stale |= tar.is_stale(&header);
                let number = header.number.or(tar.volume.number.map(|number| number.saturating_add(1)));
                tar.volume = VolumeHeader { number, ..header };
            }
        } else if next.starts_tar {
            self.tar = Some(TarPosition::new(&self.limits, next.header.clone().unwrap_or_default()));
        }
        self.has_headers |= next.header.is_some();
        self.log.lock().starts.push((self.offset, left_out));
        self.opened.push_back(next);
        Ok(true)
    }

    /// Continues with a volume that does not follow the previous one. The member that was being read keeps its size,
    /// and zeros stand in for its missing bytes.
    fn resume_with(&mut self, mut next: OpenVolume) -> io::Result<()> {
        let header = next.header.clone().unwrap_or_default();
        let Some(mut tar) = self.tar.take() else { return Ok(()) };
        // A header can claim any size, so the zeros are limited by the data that is really there.
        let max_zeros = self.read_bytes.saturating_mul(MAX_MISSING_RATIO);
        let inside_member = tar.bytes_missing_before(&header).filter(|bytes| *bytes <= max_zeros);
        let to_member_end = Some(tar.bytes_to_member_end()).filter(|bytes| *bytes <= max_zeros);
        self.pending_zeros = inside_member.or(to_member_end).unwrap_or(0);

        let start = self.offset;
        self.offset = start.saturating_add(self.pending_zeros);
        let mut left_out = 0;
        self.log.lock().losses.mark(start..self.offset, Condition::Damaged);
        if inside_member.is_some() {
            zeros(self.pending_zeros).for_each(|zeros| tar.advance(&zeros));
            left_out = next.skip_header()?;
            tar.volume = header;
        } else {
            // The header of the volume stays in the stream, so the rest of a lost member is read as a member of its own.
            self.log.lock().losses.add_gap(self.offset);
            tar = TarPosition::new(&self.limits, header);
        }
        self.tar = Some(tar);
        self.has_headers |= next.header.is_some();
        self.log.lock().starts.push((self.offset, left_out));
        self.opened.push_back(next);
        Ok(())
    }

    /// Why `next` cannot be the next volume.
    fn check(&self, next: &mut OpenVolume) -> Option<String> {
        let tar = self.tar.as_ref()?;
        if tar.is_at_end() && next.starts_tar && next.header.is_none() {
            return Some("begins an archive, but follows the end of one".to_owned());
        }
        let mismatch = match &next.header {
            Some(header) => tar.mismatch(header),
            None if self.has_headers => tar.mismatch(&VolumeHeader::default()),
            None => None,
        };
        // A tar may have a volume among its members, and `split` may have cut it just before that.
        if mismatch.is_some()
            && !self.has_headers
            && next.header.as_ref().is_some_and(|header| tar.may_be_payload(header))
        {
            next.header = None;
            return None;
        }
        mismatch
    }

    /// The next step after a volume that does not fit. It opens the remaining files to find one that does.
    fn advice(&mut self, previous: &str) -> String {
        while let Ok(Some(volume)) = self.open_next() {
            if self.tar.as_ref().zip(volume.header).is_some_and(|(tar, header)| tar.mismatch(&header).is_none()) {
                return format!("the order is wrong: name {} after {previous}", volume.name);
            }
        }
        if self.tar.as_ref().is_some_and(TarPosition::is_at_end) {
            return format!("name it before {previous} if it is a volume, or else list it on its own");
        }
        format!("the volume after {previous} is missing, or was named before it")
    }

    /// Reports what speaks against a volume that is read nevertheless.
    fn note_doubts(&self, previous: &str, layer: Option<Format>, next: &OpenVolume) {
        let name = &next.name;
        if let Some((tar, _)) = self.tar.as_ref().zip(next.header.as_ref()).filter(|(tar, header)| tar.is_stale(header))
        {
            let message =
                format!("GNU tar refuses {name}: its header does not fit the volume before, {}", tar.describe());
            self.report(&code::VOLUME_STALE_HEADER, message);
        }
        if next.header.is_none() && names::skips_counter(previous, name) {
            let message =
                format!("by its name, {name} does not follow {previous}: a part is missing, or the order is wrong");
            self.report(&code::VOLUME_DOUBTFUL, message);
        }
        if let Some(format) = layer.filter(|_| layer == next.layer) {
            let message = format!(
                "both {previous} and {name} begin as {format}, unlike parts by `split`; list each archive on its own, or decode each \
                 volume: `veritar list <(veritar cat FIRST) <(veritar cat NEXT)`"
            );
            self.log.lock().hint.get_or_insert(self.finding(&code::VOLUME_DOUBTFUL, message));
        }
    }

    fn report(&self, code: &'static Code, message: String) {
        let findings = &mut self.log.lock().findings;
        // One cause can repeat with each of thousands of files.
        if !findings.iter().any(|finding| finding.code == code) {
            findings.push(self.finding(code, message));
        }
    }

    fn finding(&self, code: &'static Code, message: String) -> Finding {
        Finding::new(code, Location::at(Depth::default(), self.offset), message)
    }
}

//! Joins several files into one stream. The files are the volumes of `tar --multi-volume`, or the parts that `split`
//! has made of any file.
//!
//! The headers of later volumes are left out, so the walk reads an ordinary tar. If a volume does not continue the
//! previous one, the stream ends there, because a member would otherwise get the content of a different member. When
//! salvaging, the stream continues instead, and the [`VolumeLog`] records what is lost.

mod file;
mod names;
mod parts;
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

/// The number of files that stay open after they have been read, because their last chunks may still wait in a queue.
/// The others are closed, because an archive may have thousands of volumes.
const KEPT_OPEN: usize = 64;

/// When salvaging, a missing volume is replaced by zeros. The number of zeros is limited to this factor times the
/// number of bytes that have been read so far.
const MAX_MISSING_RATIO: u64 = 8;

/// The offsets and findings that are recorded while volumes are joined. Clones share the same log.
#[derive(Debug, Clone, Default)]
pub struct VolumeLog(Arc<Mutex<Log>>);

/// The position of a volume in the joined stream.
#[derive(Debug, Clone, Copy, Default)]
struct VolumeStart {
    offset: u64,
    /// The length of the volume's headers, if they are left out of the stream.
    skipped_bytes: u64,
}

#[derive(Debug, Default)]
struct Log {
    starts: Vec<VolumeStart>,
    findings: Vec<Finding>,
    /// A possible explanation for damage. It is only reported if the archive turns out to be damaged.
    hint: Option<Finding>,
    is_decompressed: bool,
    /// The places in the stream where a volume is missing.
    losses: Proof,
    /// Whether the stream continues after a missing part from `split`.
    fills_gaps: bool,
}

impl VolumeLog {
    fn lock(&self) -> MutexGuard<'_, Log> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Maps an offset in the stream to the index of a volume and the offset in that volume.
    #[must_use]
    pub fn locate(&self, offset: u64) -> (usize, u64) {
        let starts = &self.lock().starts;
        let index = starts.partition_point(|start| start.offset <= offset).saturating_sub(1);
        let start = starts.get(index).copied().unwrap_or_default();
        (index, offset.saturating_sub(start.offset).saturating_add(start.skipped_bytes))
    }

    /// Whether each volume is compressed separately. Offsets then refer to the decompressed content.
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
        let mut findings = log.findings.clone();
        if is_damaged {
            findings.extend(log.hint.clone());
        }
        findings
    }
}

/// Returns a source that reads all `volumes` in order. With `salvage`, it continues after a missing volume.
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

/// The facts about a volume that are still needed after it has been closed.
struct PreviousVolume {
    name: String,
    layer: Option<Format>,
}

/// Yields the chunks of all volumes, one volume after the other.
struct Joiner {
    waiting: VecDeque<Volume>,
    /// The second volume, if it was opened before its turn.
    second: Option<OpenVolume>,
    /// The volumes that are still open. The last of them is being read.
    opened: VecDeque<OpenVolume>,
    offset: u64,
    /// The position in the tar. It is `None` if the stream is not a tar, or is compressed or encrypted as a whole.
    tar: Option<TarPosition>,
    /// Whether any volume had a volume header, which rules out parts from `split`.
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
            if let Some(volume) = self.opened.back_mut()
                && let Some(bytes) = volume.take()?
            {
                if let Some(tar) = &mut self.tar {
                    tar.advance(&bytes);
                }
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
    /// Opens the next volume, and decompresses it if the volumes are compressed separately.
    fn open_next(&mut self) -> io::Result<Option<OpenVolume>> {
        let next = match self.second.take() {
            Some(second) => Some(second),
            None => self.open_waiting()?,
        };
        let Some(next) = next else { return Ok(None) };

        // Only the second file shows whether the first is a complete compressed file, or just a part of one.
        let is_first = self.log.lock().starts.is_empty();
        if is_first && next.layer.is_some() {
            self.second = self.open_waiting()?;
            let is_compressed_separately = match &mut self.second {
                Some(second) => second.is_compressed_tar(&self.limits)?,
                None => false,
            };
            self.log.lock().is_decompressed = is_compressed_separately;
        }

        if self.log.is_decompressed() {
            return Ok(Some(next.decompressed(&self.limits)?));
        }
        Ok(Some(next))
    }

    fn open_waiting(&mut self) -> io::Result<Option<OpenVolume>> {
        self.waiting.pop_front().map(OpenVolume::open).transpose()
    }

    fn close_all_but(&mut self, kept: usize) -> io::Result<()> {
        for volume in self.opened.drain(..self.opened.len().saturating_sub(kept)) {
            let findings = volume.close()?;
            self.log.lock().findings.extend(findings);
        }
        Ok(())
    }

    /// Moves on to the next volume. Returns false if there is none, or if it does not continue the stream.
    fn begin_next(&mut self) -> io::Result<bool> {
        let previous =
            self.opened.back().map(|volume| PreviousVolume { name: volume.name.clone(), layer: volume.layer });
        // Compressed volumes are closed at once, because a decoder takes much memory. That is safe, because
        // decompressed chunks do not refer to the file.
        self.close_all_but(if self.log.is_decompressed() { 0 } else { KEPT_OPEN })?;

        match (previous, self.open_next()?) {
            (None, Some(first)) => {
                if first.starts_tar {
                    self.tar = Some(TarPosition::new(&self.limits, first.header.clone().unwrap_or_default()));
                }
                self.start_reading(first, 0);
                Ok(true)
            }
            (Some(previous), Some(next)) => self.begin_later_volume(&previous, next),
            (Some(last), None) => {
                self.check_last_volume(&last.name);
                Ok(false)
            }
            (None, None) => Ok(false),
        }
    }

    /// Checks that `next` follows `previous`, and starts to read it. Returns false if the stream must end instead.
    fn begin_later_volume(&mut self, previous: &PreviousVolume, mut next: OpenVolume) -> io::Result<bool> {
        if let Some(mismatch) = self.find_mismatch(&mut next) {
            if self.salvage {
                let message = format!("{} {mismatch}; a volume is missing, or the order is wrong", next.name);
                self.report(&code::VOLUME_SEQUENCE, message);
                self.resume_with(next)?;
                return Ok(true);
            }
            let message = format!("{} {mismatch}; {}", next.name, self.advice(&previous.name));
            self.report(&code::VOLUME_SEQUENCE, message);
            return Ok(false);
        }

        self.note_doubts(&previous.name, previous.layer, &next);
        self.continue_with(next)?;
        Ok(true)
    }

    /// Reports a missing volume if the tar does not end in the last volume that was given, which is called `name`.
    fn check_last_volume(&self, name: &str) {
        if let Some(tar) = &self.tar
            && self.has_headers
            && !tar.is_at_end()
            && !tar.is_lost()
        {
            let message = format!("the volume after {name} is missing: {name} is {}", tar.describe());
            self.report(&code::VOLUME_SEQUENCE, message);
        }
    }

    /// Continues with a volume that follows the previous one, and leaves its header out of the stream.
    fn continue_with(&mut self, mut next: OpenVolume) -> io::Result<()> {
        let mut skipped_bytes = 0;
        if let Some(tar) = &mut self.tar {
            skipped_bytes = next.skip_header()?;
            let header = next.header.clone().unwrap_or_default();
            tar.was_stale |= tar.is_stale(&header);
            let expected_number = tar.volume.number.map(|number| number.saturating_add(1));
            tar.volume = VolumeHeader { number: header.number.or(expected_number), ..header };
        }
        self.start_reading(next, skipped_bytes);
        Ok(())
    }

    /// Makes `volume` the current one. The first `skipped_bytes` of it have been left out of the stream.
    fn start_reading(&mut self, volume: OpenVolume, skipped_bytes: u64) {
        self.has_headers |= volume.header.is_some();
        self.log.lock().starts.push(VolumeStart { offset: self.offset, skipped_bytes });
        self.opened.push_back(volume);
    }

    /// Continues with a volume that does not follow the previous one. The member that was being read keeps its size,
    /// and zeros stand in for its missing bytes.
    fn resume_with(&mut self, mut next: OpenVolume) -> io::Result<()> {
        let header = next.header.clone().unwrap_or_default();
        let Some(mut tar) = self.tar.take() else { return Ok(()) };
        // A header can claim any size, so the zeros are limited by the data that is really there.
        let max_zeros = self.read_bytes.saturating_mul(MAX_MISSING_RATIO);

        // If `next` continues the current member, only the gap before it is filled. Otherwise, the whole rest of the
        // member is filled.
        let gap_in_member = tar.bytes_missing_before(&header).filter(|bytes| *bytes <= max_zeros);
        self.pending_zeros = match gap_in_member {
            Some(bytes) => bytes,
            None if tar.bytes_to_member_end() <= max_zeros => tar.bytes_to_member_end(),
            None => 0,
        };

        let start = self.offset;
        self.offset = start.saturating_add(self.pending_zeros);
        let mut skipped_bytes = 0;
        self.log.lock().losses.mark(start..self.offset, Condition::Damaged);
        if gap_in_member.is_some() {
            for chunk in zeros(self.pending_zeros) {
                tar.advance(&chunk);
            }
            skipped_bytes = next.skip_header()?;
            tar.volume = header;
        } else {
            // The header of the volume stays in the stream, so the rest of a lost member is read as a member of its
            // own.
            self.log.lock().losses.add_gap(self.offset);
            tar = TarPosition::new(&self.limits, header);
        }
        self.tar = Some(tar);
        self.start_reading(next, skipped_bytes);
        Ok(())
    }

    /// Returns the reason why `next` cannot be the next volume, if there is one. If the apparent volume header of
    /// `next` turns out to be the content of a member, `next.header` is set to `None`.
    fn find_mismatch(&self, next: &mut OpenVolume) -> Option<String> {
        let tar = self.tar.as_ref()?;
        if tar.is_at_end() && next.starts_tar && next.header.is_none() {
            return Some("begins an archive, but follows the end of one".to_owned());
        }
        let mismatch = match &next.header {
            Some(header) => tar.mismatch(header),
            None if self.has_headers => tar.mismatch(&VolumeHeader::default()),
            None => None,
        };
        // The tar may contain a volume of another archive as a member. If `split` has cut the tar just before the
        // content of that member, the next part begins with a volume header that is really payload.
        if mismatch.is_some()
            && !self.has_headers
            && next.header.as_ref().is_some_and(|header| tar.may_be_payload(header))
        {
            next.header = None;
            return None;
        }
        mismatch
    }

    /// Returns advice for the user after a volume that does not fit. It opens the remaining files to find one that
    /// does.
    fn advice(&mut self, previous: &str) -> String {
        while let Ok(Some(volume)) = self.open_next() {
            if let (Some(tar), Some(header)) = (&self.tar, &volume.header)
                && tar.mismatch(header).is_none()
            {
                return format!("the order is wrong, so put {} after {previous}", volume.name);
            }
        }
        if self.tar.as_ref().is_some_and(TarPosition::is_at_end) {
            return format!("if it is a volume, put it before {previous}, and otherwise list it separately");
        }
        format!("the volume after {previous} is missing, or was given before it")
    }

    /// Reports signs that `next` may be the wrong volume. These signs are too weak to end the stream. `previous` and
    /// `layer` are the name and the format of the previous volume.
    fn note_doubts(&self, previous: &str, layer: Option<Format>, next: &OpenVolume) {
        let name = &next.name;
        if let (Some(tar), Some(header)) = (&self.tar, &next.header)
            && tar.is_stale(header)
        {
            let message =
                format!("GNU tar refuses {name}: its header does not match the previous volume, {}", tar.describe());
            self.report(&code::VOLUME_STALE_HEADER, message);
        }
        if next.header.is_none() && names::skips_counter(previous, name) {
            let message = format!(
                "the name {name} does not follow {previous}, so a part may be missing or the order may be wrong"
            );
            self.report(&code::VOLUME_DOUBTFUL, message);
        }
        if let Some(format) = layer
            && next.layer == Some(format)
        {
            let message = format!(
                "both {previous} and {name} begin as {format}, so they are not parts from `split`; list each archive \
                 separately, or decode each volume with `veritar cat` first"
            );
            self.log.lock().hint.get_or_insert(self.finding(&code::VOLUME_DOUBTFUL, message));
        }
    }

    fn report(&self, code: &'static Code, message: String) {
        let findings = &mut self.log.lock().findings;
        // Each code is reported only once, because one cause can repeat with each of thousands of files.
        if !findings.iter().any(|finding| finding.code == code) {
            findings.push(self.finding(code, message));
        }
    }

    fn finding(&self, code: &'static Code, message: String) -> Finding {
        Finding::new(code, Location::at(Depth::default(), self.offset), message)
    }
}

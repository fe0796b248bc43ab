//! Joins files that are known to be the parts that `split` has made of one file. Their content is not examined.

use std::collections::VecDeque;
use std::io;

use bytes::Bytes;
use veritar_core::{Condition, Finding, escaped, to_u64};
use veritar_io::{BufferedSource, CHUNK_BYTES, ChunkStream, Source, zeros};

use super::file::with_volume_name;
use super::{KEPT_OPEN, Log, Volume, VolumeLog, VolumeStart};

impl VolumeLog {
    /// Returns a source that reads all `parts` in order, and its log. `None` stands for a missing part, which is
    /// assumed to have had `part_bytes`. The source ends there, unless [`Self::continue_after_gaps`] was called.
    #[must_use]
    pub fn of_parts(parts: Vec<Option<Volume>>, part_bytes: u64, findings: Vec<Finding>) -> (Box<dyn Source>, Self) {
        let log = Self::default();
        *log.lock() = Log { findings, ..Log::default() };
        let joiner = PartJoiner {
            waiting: parts.into(),
            opened: VecDeque::new(),
            part_bytes,
            pending_zeros: 0,
            offset: 0,
            log: log.clone(),
        };
        (Box::new(BufferedSource::new(joiner)), log)
    }

    /// Makes zeros stand in for missing parts, so that the parts after them can be salvaged.
    pub fn continue_after_gaps(&self) {
        self.lock().fills_gaps = true;
    }
}

struct OpenPart {
    /// The name of the file, escaped for messages.
    name: String,
    source: Box<dyn Source>,
}

/// Yields the chunks of all parts, one part after the other.
struct PartJoiner {
    waiting: VecDeque<Option<Volume>>,
    /// The parts that are still open. The last of them is being read.
    opened: VecDeque<OpenPart>,
    part_bytes: u64,
    /// Zeros that stand in for a missing part.
    pending_zeros: u64,
    offset: u64,
    log: VolumeLog,
}

impl ChunkStream for PartJoiner {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        loop {
            if let Some(bytes) = self.take()? {
                self.offset = self.offset.saturating_add(to_u64(bytes.len()));
                return Ok(Some(bytes));
            }
            match self.waiting.pop_front() {
                Some(Some(part)) => self.open(part)?,
                Some(None) => self.begin_gap(),
                None => return Ok(None),
            }
        }
    }

    fn check_unchanged(&mut self) -> io::Result<()> {
        self.close_all_but(0)
    }
}

impl PartJoiner {
    /// Returns the next bytes of the current part or gap.
    fn take(&mut self) -> io::Result<Option<Bytes>> {
        if let Some(zeros) = zeros(self.pending_zeros).next() {
            self.pending_zeros = self.pending_zeros.saturating_sub(to_u64(zeros.len()));
            return Ok(Some(zeros));
        }
        let Some(part) = self.opened.back_mut() else { return Ok(None) };
        let chunk = part.source.take(4 * CHUNK_BYTES).map_err(with_volume_name(&part.name))?;
        Ok(chunk.map(|chunk| chunk.bytes))
    }

    fn open(&mut self, part: Volume) -> io::Result<()> {
        self.close_all_but(KEPT_OPEN)?;
        let name = escaped(part.name.as_bytes()).to_string();
        let source = (part.open)().map_err(with_volume_name(&name))?;
        self.log.lock().starts.push(VolumeStart { offset: self.offset, skipped_bytes: 0 });
        self.opened.push_back(OpenPart { name, source });
        Ok(())
    }

    fn begin_gap(&mut self) {
        let mut log = self.log.lock();
        if !log.fills_gaps {
            self.waiting.clear();
            return;
        }
        self.pending_zeros = self.part_bytes;
        log.losses.mark(self.offset..self.offset.saturating_add(self.part_bytes), Condition::Damaged);
    }

    fn close_all_but(&mut self, kept: usize) -> io::Result<()> {
        for mut part in self.opened.drain(..self.opened.len().saturating_sub(kept)) {
            part.source.check_unchanged().map_err(with_volume_name(&part.name))?;
        }
        Ok(())
    }
}

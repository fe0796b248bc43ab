//! Records what a layer reads, to name the cause if the layer turns out to be damaged.
//!
//! ```text
//! DiagnosedLayer   on close, if the layer is damaged: adds the causes to its report
//!   ▲ gzip, OpenPGP, …
//! TracedInput      records the first bytes and runs of zeros in an InputTrace
//!   ▲ the layer beneath
//! ```
//! The trace only sees the layer's input, so it reveals no decrypted data. The search for zeros looks at one byte in
//! 512. It runs just after the layer has used the bytes, while they are still in the processor's cache.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use veritar_core::code::{self, Severity};
use veritar_core::{Depth, Finding, Location, to_u64, to_usize};
use veritar_io::{Chunk, Source};

use super::line_endings::LineEndingCounts;
use crate::layer::Layer;
use crate::layer_report::{Integrity, LayerReport};

/// Line endings are counted in this many bytes at the beginning.
const HEAD_BYTES: u64 = 32 << 10;

/// The size of a disk sector. Shorter runs of zeros are ignored.
const SECTOR_BYTES: u64 = 512;

/// The size of a memory page, which is the unit in which systems usually lose data.
const PAGE_BYTES: u64 = 4096;

/// At most this many runs are recorded: the earliest ones and the latest one.
const MAX_RUNS: usize = 8;

/// A lost sector or page may by chance have this many genuine zeros next to it.
const SLACK_BYTES: u64 = 2;

/// The observations about the input of one layer. Clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct InputTrace(Arc<Mutex<TraceData>>);

impl InputTrace {
    fn lock(&self) -> MutexGuard<'_, TraceData> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// If the layer is damaged, adds the likely causes to its report, which is the last of `reports`.
    pub(crate) fn add_causes(&self, reports: &mut [LayerReport]) {
        let Some(report) = reports.last_mut().filter(|report| report.integrity != Integrity::Verified) else { return };
        let errors = report
            .findings
            .iter()
            .filter(|finding| finding.severity == Severity::Error && finding.code.on_error == code::OnError::Fail);
        let mut errors = errors.peekable();
        if errors.peek().is_none() {
            // No finding reports damage. The input may still have lost bytes to `curl --data`, which can look like a
            // wrong passphrase or an unsupported feature.
            let has_error = report.findings.iter().any(|finding| finding.severity == Severity::Error);
            if has_error && let Some(cause) = self.lock().line_endings().diagnose_removed() {
                report.findings.push(Finding::new(cause.code, Location::at(report.depth, 0), cause.message));
            }
            return;
        }
        // Truncation says nothing about the bytes before it.
        let damage = errors.filter(|finding| finding.code != &code::GZIP_TRUNCATED);
        let damage_offsets: Vec<u64> = damage.filter_map(|finding| finding.location.offset).collect();
        report.findings.extend(self.lock().diagnose(report.encrypted, &damage_offsets, report.depth));
    }

    /// The messages about zeros in encrypted data.
    #[cfg(test)]
    pub(crate) fn zeros_in_encrypted_data(&self) -> String {
        let findings = self.lock().diagnose(true, &[0], Depth::default());
        findings.into_iter().map(|finding| finding.message).collect()
    }
}

#[derive(Debug, Default)]
struct TraceData {
    /// The first [`HEAD_BYTES`] of the input. They are only examined if the layer is damaged.
    head: Vec<u8>,
    runs: Vec<ZeroRun>,
    /// A run that may continue in the next bytes.
    open_run: Option<ZeroRun>,
    /// The offset after the last byte.
    end: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ZeroRun {
    start: u64,
    /// The offset after the last zero.
    end: u64,
}

impl TraceData {
    fn add(&mut self, bytes: &[u8]) {
        let head_left = to_usize(HEAD_BYTES).saturating_sub(self.head.len());
        self.head.extend_from_slice(bytes.get(..head_left).unwrap_or(bytes));
        self.find_zeros(bytes);
        self.end = self.end.saturating_add(to_u64(bytes.len()));
    }

    fn line_endings(&self) -> LineEndingCounts {
        let mut counts = LineEndingCounts::default();
        counts.add(&self.head);
        counts
    }

    /// Finds runs of zeros of at least a sector. Such a run contains the last byte of some sector, so only these bytes
    /// are tested, and the run is extended from there in both directions.
    fn find_zeros(&mut self, bytes: &[u8]) {
        let mut position: usize = 0;
        if let Some(open) = &mut self.open_run {
            let zeros = bytes.iter().position(|byte| *byte != 0).unwrap_or(bytes.len());
            open.end = open.end.saturating_add(to_u64(zeros));
            if zeros == bytes.len() {
                return;
            }
            self.close_run();
            position = zeros;
        }
        while let Some(rest) = bytes.get(position..).filter(|rest| !rest.is_empty()) {
            // This tests the last byte of the sector. If `bytes` ends earlier, it tests their last byte, because a run
            // there may continue in the next chunk.
            let offset = self.end.saturating_add(to_u64(position));
            let to_sector_end =
                SECTOR_BYTES.saturating_sub(1).saturating_sub(offset.checked_rem(SECTOR_BYTES).unwrap_or(0));
            let tested = usize::try_from(to_sector_end).unwrap_or(0).min(rest.len().saturating_sub(1));
            if rest.get(tested) == Some(&0) {
                let (before, from_tested) = rest.split_at_checked(tested).unwrap_or_default();
                let zeros_before = before.iter().rev().take_while(|byte| **byte == 0).count();
                let zeros_after = from_tested.iter().position(|byte| *byte != 0).unwrap_or(from_tested.len());
                let start = offset.saturating_add(to_u64(tested.saturating_sub(zeros_before)));
                let end = offset.saturating_add(to_u64(tested.saturating_add(zeros_after)));
                self.open_run = Some(ZeroRun { start, end });
                position = position.saturating_add(tested).saturating_add(zeros_after);
                if position >= bytes.len() {
                    return;
                }
                self.close_run();
            } else {
                position = position.saturating_add(tested).saturating_add(1);
            }
        }
    }

    fn close_run(&mut self) {
        let Some(run) = self.open_run.take() else { return };
        if run.end.saturating_sub(run.start) >= SECTOR_BYTES {
            if self.runs.len() >= MAX_RUNS {
                self.runs.pop();
            }
            self.runs.push(run);
        }
    }

    /// The causes for a layer at `depth` with errors at `damage_offsets`.
    fn diagnose(&mut self, is_encrypted: bool, damage_offsets: &[u64], depth: Depth) -> Vec<Finding> {
        self.close_run();
        let mut findings = Vec::new();
        if let Some(cause) = self.line_endings().diagnose() {
            findings.push(Finding::new(cause.code, Location::at(depth, 0), cause.message));
        }

        let is_damage = |run: &&ZeroRun| {
            // Encrypted data never contains a long run of zeros, but a compressed file full of zeros may.
            is_encrypted || self.is_damage_in_compressed_data(run, damage_offsets)
        };
        let damaged: Vec<&ZeroRun> = self.runs.iter().filter(is_damage).collect();
        if let Some((first, others)) = damaged.split_first() {
            let message = self.describe_zeros(first, others.len());
            findings.push(Finding::new(&code::MANGLED_ZEROS, Location::at(depth, first.start), message));
        }
        findings
    }

    /// Whether `run` has probably overwritten compressed data. `damage_offsets` are the places where the decoder
    /// failed.
    fn is_damage_in_compressed_data(&self, run: &ZeroRun, damage_offsets: &[u64]) -> bool {
        let near_run = run.start..=run.end.saturating_add(SECTOR_BYTES);
        let has_error = damage_offsets.iter().any(|offset| near_run.contains(offset));
        if has_error && self.is_aligned(run, SECTOR_BYTES) {
            return true;
        }
        // A lost page may decode without an error, so that only the checksum at the end fails. An error anywhere is
        // therefore enough if all runs are complete pages.
        let all_are_pages = self.runs.len() < MAX_RUNS && self.runs.iter().all(|run| self.is_aligned(run, PAGE_BYTES));
        all_are_pages && !damage_offsets.is_empty()
    }

    /// Whether `run` begins and ends at multiples of `unit`, within [`SLACK_BYTES`]. It may also end with the input.
    fn is_aligned(&self, run: &ZeroRun, unit: u64) -> bool {
        let in_unit = |offset: u64| offset.checked_rem(unit).unwrap_or(0);
        let starts_aligned = in_unit(run.start) == 0 || unit.saturating_sub(in_unit(run.start)) <= SLACK_BYTES;
        starts_aligned && (run.end == self.end || in_unit(run.end) <= SLACK_BYTES)
    }

    /// The message for the first damaged `run`, which `other_runs` more follow.
    fn describe_zeros(&self, run: &ZeroRun, other_runs: usize) -> String {
        let length = run.end.saturating_sub(run.start);
        let at_end = if run.end == self.end { ", up to the end of the file" } else { "" };
        let others = if other_runs == 0 { String::new() } else { format!(", and {other_runs} more runs of zeros") };
        format!("{length} zeros in place of data{at_end}{others}")
    }
}

/// Wraps the input of a layer, and records all bytes that pass through.
pub(crate) struct TracedInput {
    inner: Box<dyn Layer>,
    trace: InputTrace,
    /// The latest chunk, which has not been recorded yet. Recording waits until the layer has read it, so that it is in
    /// the cache.
    last_chunk: Option<Bytes>,
}

impl TracedInput {
    pub(crate) fn new(inner: Box<dyn Layer>, trace: &InputTrace) -> Self {
        Self { inner, trace: trace.clone(), last_chunk: None }
    }

    fn record_last_chunk(&mut self) {
        if let Some(bytes) = self.last_chunk.take() {
            self.trace.lock().add(&bytes);
        }
    }
}

impl Source for TracedInput {
    fn position(&self) -> u64 {
        self.inner.position()
    }

    fn peek(&mut self, wanted: usize) -> io::Result<&[u8]> {
        self.inner.peek(wanted)
    }

    fn take(&mut self, at_most: usize) -> io::Result<Option<Chunk>> {
        self.record_last_chunk();
        let chunk = self.inner.take(at_most)?;
        self.last_chunk = chunk.as_ref().map(|chunk| chunk.bytes.clone());
        Ok(chunk)
    }

    fn skip(&mut self, count: u64) -> io::Result<u64> {
        self.record_last_chunk();
        let mut skipped: u64 = 0;
        while skipped < count {
            let left = to_usize(count.saturating_sub(skipped));
            let bytes = self.inner.peek(1)?;
            let bytes = bytes.get(..left).unwrap_or(bytes);
            if bytes.is_empty() {
                break;
            }
            self.trace.lock().add(bytes);
            let length = to_u64(bytes.len());
            skipped = skipped.saturating_add(self.inner.skip(length)?);
        }
        Ok(skipped)
    }

    fn is_in_memory(&self) -> bool {
        self.inner.is_in_memory()
    }

    fn shared_bytes(&self) -> Option<Bytes> {
        self.inner.shared_bytes()
    }
}

impl Layer for TracedInput {
    fn close(mut self: Box<Self>) -> io::Result<Vec<LayerReport>> {
        // The rest is also recorded, because a run of zeros may extend to the end.
        self.skip(u64::MAX)?;
        self.inner.close()
    }
}

/// A layer that adds the causes of its damage to its report.
pub(crate) struct DiagnosedLayer {
    inner: Box<dyn Layer>,
    trace: InputTrace,
}

impl DiagnosedLayer {
    pub(crate) fn new(inner: Box<dyn Layer>, trace: InputTrace) -> Self {
        Self { inner, trace }
    }
}

impl Source for DiagnosedLayer {
    fn position(&self) -> u64 {
        self.inner.position()
    }

    fn peek(&mut self, wanted: usize) -> io::Result<&[u8]> {
        self.inner.peek(wanted)
    }

    fn take(&mut self, at_most: usize) -> io::Result<Option<Chunk>> {
        self.inner.take(at_most)
    }

    fn skip(&mut self, count: u64) -> io::Result<u64> {
        self.inner.skip(count)
    }
}

impl Layer for DiagnosedLayer {
    fn close(self: Box<Self>) -> io::Result<Vec<LayerReport>> {
        let mut reports = self.inner.close()?;
        self.trace.add_causes(&mut reports);
        Ok(reports)
    }
}

//! Contains the parts that all decompressors share.
//!
//! Each format implements [`Codec::step`], which decodes the next piece of input. [`Decompressor`] calls it until a
//! buffer is full, checks the limits and builds the report. [`DecoderContext`] holds the input and the findings, and
//! records whether the stream has ended.
//!
//! In this file, a *member* is an independent part of a compressed file: a gzip member, an xz stream or a zstd frame.

use std::io;
use std::sync::LazyLock;

use bytes::Bytes;
use veritar_core::code::{self, Code, Severity};
use veritar_core::{
    CappedFindings, Depth, Finding, Limits, Location, escaped, is_record_padding, is_usual_record_padding, to_u64,
    to_usize,
};
use veritar_io::{BufferPool, BufferedSource, CHUNK_BYTES, ChunkStream, PooledBuffer, Source, leading_zeros};

use crate::bomb_guard::{BombGuard, ZERO_CHUNK};
use crate::layer::{Decoder, Layer};
use crate::layer_report::{Format, Integrity, LayerReport};
use crate::sniff::sniff;
use crate::{failure_mark, mangled};

/// Input is given to a decoder in windows that end at multiples of this offset, regardless of how it was split into
/// chunks. Some libraries delay output depending on where their input ends. Fixed windows make that delay the same in
/// every run.
pub(crate) const WINDOW_BYTES: usize = 64 << 10;

/// Trailing data is searched for a log line within this many bytes.
const LOG_LINE_BYTES: usize = 256;

/// If trailing data is not a log line, the finding quotes this many of its bytes.
const QUOTED_BYTES: usize = 16;

/// Up to this many zeros after the last member always count as padding. This is the default record size of tar.
pub(crate) const MAX_SHORT_PADDING_BYTES: u64 = 10_240;

/// The start of the cpio formats that Linux reads as an initramfs.
const INITRAMFS_MAGIC: &[u8] = b"07070";

/// All decompressors share their buffers. An archive can have thousands of small compressed members, and allocating a
/// buffer takes longer than decoding one of them.
static OUTPUT_BUFFERS: LazyLock<BufferPool> = LazyLock::new(|| BufferPool::new(CHUNK_BYTES));

/// Returns what [`DecoderContext::window`] returns at this `offset` of `input`.
pub(crate) fn window_at(input: &[u8], offset: u64) -> &[u8] {
    let start = to_usize(offset);
    let end = start.saturating_add(1).next_multiple_of(WINDOW_BYTES);
    input.get(start..end.min(input.len())).unwrap_or_default()
}

/// One compressed format.
pub(crate) trait Codec: Send {
    /// Decodes the next piece of the format and writes its content to `output`. Each call must consume input, write
    /// output, change the codec's state or end the stream, or it would be repeated forever.
    fn step(&mut self, context: &mut DecoderContext, output: &mut PooledBuffer) -> io::Result<()>;

    /// Consumes the next block if it is known to consist of zeros without decoding it, and returns their number.
    fn skip_zero_block(&mut self, _context: &mut DecoderContext) -> io::Result<usize> {
        Ok(0)
    }

    /// Parameters for the report, in a fixed order.
    fn details(&self, context: &DecoderContext) -> Vec<(&'static str, String)>;
}

/// The name and the finding codes that a format uses for its members, and for data after the last one.
pub(crate) struct MemberFormat {
    /// The name of a member in messages, such as "gzip member" or "xz stream".
    pub(crate) name: &'static str,
    /// The code for more than one member.
    pub(crate) several: &'static Code,
    /// The code for zeros after the last member.
    pub(crate) padding: &'static Code,
    pub(crate) padding_severity: Severity,
    /// The code for any other data after the last member.
    pub(crate) trailing: &'static Code,
}

/// Opens a layer of `format` that reads from `inner`. `depth` is the depth of the new layer.
pub(crate) fn open<C: Codec + 'static>(
    codec: C,
    format: Format,
    inner: Box<dyn Layer>,
    depth: Depth,
    limits: &Limits,
) -> Box<dyn Layer> {
    let context = DecoderContext {
        inner,
        depth,
        bomb_guard: BombGuard::new(limits),
        findings: CappedFindings::new(limits.findings_per_code),
        integrity: Integrity::Unchecked,
        member_count: 0,
        is_initramfs: false,
        copied_from: None,
        ended: false,
    };
    Box::new(BufferedSource::new(Decompressor { codec, format, context, output_bytes: 0, skipped_zeros: 0 }))
}

struct Decompressor<C> {
    codec: C,
    format: Format,
    context: DecoderContext,
    output_bytes: u64,
    /// The zeros that the codec has skipped, and that come next in the output.
    skipped_zeros: usize,
}

impl<C: Codec> Decompressor<C> {
    /// Takes up to `wanted` zeros that need no decoding, and returns their number.
    fn take_zeros(&mut self, wanted: usize) -> io::Result<usize> {
        while self.skipped_zeros < wanted
            && let zeros @ 1.. = self.codec.skip_zero_block(&mut self.context)?
        {
            self.skipped_zeros = self.skipped_zeros.saturating_add(zeros);
        }
        let taken = self.skipped_zeros.min(wanted);
        self.skipped_zeros = self.skipped_zeros.saturating_sub(taken);
        Ok(taken)
    }

    /// Counts a chunk that was decoded from the input since `start`. Limits are checked per full chunk, so that the
    /// offset of the finding does not depend on the input's chunks.
    fn count(&mut self, chunk: Bytes, start: u64) -> Bytes {
        self.output_bytes = self.output_bytes.saturating_add(to_u64(chunk.len()));
        let end = self.context.position();
        if let Err(message) = self.context.bomb_guard.check(end.saturating_sub(start), &chunk) {
            self.context.stop(&code::LIMIT_REACHED, end, message);
        }
        chunk
    }
}

impl<C: Codec> ChunkStream for Decompressor<C> {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        if self.context.ended {
            return Ok(None);
        }
        let mut buffer = OUTPUT_BUFFERS.buffer();
        let start = self.context.position();
        while !self.context.ended && !buffer.free().is_empty() {
            let zeros = self.take_zeros(buffer.free().len())?;
            match self.context.copied_from {
                None if zeros == CHUNK_BYTES => return Ok(Some(self.count(ZERO_CHUNK.clone(), start))),
                None if zeros > 0 => {
                    buffer.free().get_mut(..zeros).unwrap_or_default().fill(0);
                    buffer.advance(zeros);
                }
                None => self.codec.step(&mut self.context, &mut buffer)?,
                Some(_) => self.context.copy_input(&mut buffer)?,
            }
            if self.output_bytes == 0 {
                self.context.is_initramfs = buffer.as_ref().starts_with(INITRAMFS_MAGIC);
            }
        }
        Ok((buffer.used() > 0).then(|| self.count(buffer.freeze(), start)))
    }
}

impl<C: Codec> Decoder for Decompressor<C> {
    fn finish(self) -> io::Result<Vec<LayerReport>> {
        let mut details = self.codec.details(&self.context);
        details.extend(self.context.copied_from.map(|offset| ("ends at", offset.to_string())));
        let DecoderContext { inner, depth, findings, integrity, .. } = self.context;
        let report = LayerReport {
            integrity,
            input_bytes: inner.position(),
            output_bytes: self.output_bytes,
            details,
            findings: findings.finish(&Location::whole()),
            ..LayerReport::new(self.format, depth)
        };
        let mut reports = inner.close()?;
        reports.push(report);
        Ok(reports)
    }
}

/// A decompressor's input, and what it has found so far.
pub(crate) struct DecoderContext {
    inner: Box<dyn Layer>,
    depth: Depth,
    bomb_guard: BombGuard,
    findings: CappedFindings,
    integrity: Integrity,
    member_count: u64,
    /// Whether the content begins like an initramfs, which is a sequence of cpio archives that are each compressed
    /// separately or not at all.
    is_initramfs: bool,
    /// The offset of the next part of an initramfs. From there on, the input is passed on unchanged.
    copied_from: Option<u64>,
    ended: bool,
}

impl DecoderContext {
    /// The offset of the next input byte.
    pub(crate) fn position(&self) -> u64 {
        self.inner.position()
    }

    /// Returns the next `length` bytes without consuming them, or fewer at the end of the input.
    pub(crate) fn peek(&mut self, length: usize) -> io::Result<&[u8]> {
        let bytes = self.inner.peek(length)?;
        Ok(bytes.get(..length).unwrap_or(bytes))
    }

    /// Whether the whole input is in memory or mapped, so that looking far ahead needs no buffer.
    pub(crate) fn is_in_memory(&self) -> bool {
        self.inner.is_in_memory()
    }

    /// See [`BombGuard::is_far_from_limits`].
    pub(crate) fn is_far_from_limits(&self, output_bytes: u64) -> bool {
        self.bomb_guard.is_far_from_limits(output_bytes)
    }

    /// See [`BombGuard::has_room_for`].
    pub(crate) fn has_room_for(&self, output_bytes: u64) -> bool {
        self.bomb_guard.has_room_for(output_bytes)
    }

    /// Returns all input that is currently buffered. Only decoders that never read past their own data may use this.
    pub(crate) fn buffered(&mut self) -> io::Result<&[u8]> {
        self.inner.peek(1)
    }

    /// Returns the input up to the end of the current window (see [`WINDOW_BYTES`]), without the first `lookahead`
    /// bytes, which the decoder has already seen. The result is only empty at the end of the input.
    pub(crate) fn window(&mut self, lookahead: usize) -> io::Result<&[u8]> {
        let window_bytes = to_u64(WINDOW_BYTES);
        let start = self.position().saturating_add(to_u64(lookahead)).checked_rem(window_bytes).unwrap_or(0);
        let length = usize::try_from(window_bytes.saturating_sub(start)).unwrap_or(WINDOW_BYTES);
        Ok(self.peek(length.saturating_add(lookahead))?.get(lookahead..).unwrap_or_default())
    }

    /// Skips `length` bytes. Returns false if the input ends first.
    pub(crate) fn skip(&mut self, length: usize) -> io::Result<bool> {
        self.skip_u64(to_u64(length))
    }

    /// Does the same as [`Self::skip`] for a 64-bit length.
    pub(crate) fn skip_u64(&mut self, length: u64) -> io::Result<bool> {
        Ok(self.inner.skip(length)? == length)
    }

    /// Skips the input before `offset`, unless it has been consumed already.
    pub(crate) fn skip_to(&mut self, offset: u64) -> io::Result<()> {
        self.inner.skip(offset.saturating_sub(self.position())).map(drop)
    }

    /// Reports and skips this format's [`failure_mark`] if it comes next. Returns whether it did.
    pub(crate) fn skip_failure_mark(&mut self, mark: &[u8]) -> io::Result<bool> {
        if self.peek(mark.len())? != mark {
            return Ok(false);
        }
        self.add_finding(&code::SOURCE_REJECTED, self.position(), failure_mark::MESSAGE.to_owned());
        self.skip(mark.len())
    }

    /// Skips zeros and returns their number.
    pub(crate) fn skip_zeros(&mut self) -> io::Result<u64> {
        let start = self.position();
        loop {
            let zeros = leading_zeros(self.inner.peek(1)?);
            if zeros == 0 {
                return Ok(self.position().saturating_sub(start));
            }
            self.inner.skip(to_u64(zeros))?;
        }
    }

    /// Counts a member that begins at the current position. The second member of a file is reported in a finding.
    pub(crate) fn begin_member(&mut self, format: &MemberFormat) {
        self.member_count = self.member_count.saturating_add(1);
        if self.member_count == 2 {
            self.add_finding(format.several, self.position(), format!("a second {} begins here", format.name));
        }
    }

    pub(crate) fn member_count(&self) -> u64 {
        self.member_count
    }

    pub(crate) fn add_finding(&mut self, code: &'static Code, offset: u64, message: String) {
        self.findings.add(Finding::new(code, Location::at(self.depth, offset), message));
    }

    /// Reports a failed check and goes on: the content after it is still worth reading.
    pub(crate) fn check_failed(&mut self, code: &'static Code, offset: u64, message: String) {
        self.add_finding(code, offset, message);
        self.integrity = Integrity::Failed;
    }

    /// Reports damage after which nothing can be decoded, and ends the stream.
    pub(crate) fn fail(&mut self, code: &'static Code, offset: u64, message: String) {
        self.check_failed(code, offset, message);
        self.ended = true;
    }

    /// Reports that the input ends inside `part`, and ends the stream.
    pub(crate) fn fail_truncated(&mut self, part: &str) -> io::Result<()> {
        self.inner.skip(u64::MAX)?;
        self.fail(&code::COMPRESSED_TRUNCATED, self.position(), format!("truncated in {part}"));
        Ok(())
    }

    /// Ends the stream at a limit or an unsupported feature. The rest may be good, but is not checked.
    pub(crate) fn stop(&mut self, code: &'static Code, offset: u64, message: String) {
        self.add_finding(code, offset, message);
        if self.integrity != Integrity::Failed {
            self.integrity = Integrity::Unchecked;
        }
        self.ended = true;
    }

    /// Ends the stream and returns true if the decoder needs a window of more than `max_bytes`.
    pub(crate) fn stop_at_window_limit(&mut self, window_bytes: u64, max_bytes: u64) -> bool {
        let is_exceeded = window_bytes > max_bytes;
        if is_exceeded {
            let message = format!(
                "decoder needs {window_bytes} bytes of memory; --limit decoder-memory={window_bytes} allows it"
            );
            self.stop(&code::LIMIT_REACHED, self.position(), message);
        }
        is_exceeded
    }

    /// Ends the stream after its last byte. `integrity` applies unless a check has failed.
    pub(crate) fn end(&mut self, integrity: Integrity) {
        if self.integrity == Integrity::Unchecked {
            self.integrity = integrity;
        }
        self.ended = true;
    }

    /// Whether the content is an initramfs, whose parts may be separated by any number of zeros.
    pub(crate) fn is_initramfs(&self) -> bool {
        self.is_initramfs
    }

    /// Warns about the `zeros` between two parts, which end at the current position. There is no warning for up to
    /// `harmless` zeros, or for zeros that pad the file to a usual record size.
    pub(crate) fn warn_about_zeros(&mut self, zeros: u64, harmless: u64, place: &str) {
        let end = self.position();
        if zeros > harmless && !is_usual_record_padding(end, zeros) {
            self.add_finding(&code::COMPRESSED_ZEROS, end.saturating_sub(zeros), format!("{zeros} zeros {place}"));
        }
    }

    /// Reports the `zeros` before the current position, which is the end of the input, and ends the stream.
    pub(crate) fn end_with_zeros(&mut self, zeros: u64, format: &MemberFormat, integrity: Integrity) {
        let place = format!("after the last {}", format.name);
        let start = self.position().saturating_sub(zeros);
        if zeros > MAX_SHORT_PADDING_BYTES && !is_record_padding(self.position(), zeros) {
            self.add_finding(&code::COMPRESSED_ZEROS, start, format!("{zeros} zeros {place}"));
        } else {
            let location = Location::at(self.depth, start);
            let finding = Finding::new(format.padding, location, format!("{zeros} zeros {place}"));
            self.findings.add(finding.with_severity(format.padding_severity));
        }
        self.end(integrity);
    }

    /// Passes input on unchanged, and ends the stream at the end of the input.
    fn copy_input(&mut self, output: &mut PooledBuffer) -> io::Result<()> {
        let Some(chunk) = self.inner.take(output.free().len())? else {
            self.ended = true;
            return Ok(());
        };
        if let Some(target) = output.free().get_mut(..chunk.bytes.len()) {
            target.copy_from_slice(&chunk.bytes);
            output.advance(chunk.bytes.len());
        }
        Ok(())
    }

    /// Reads everything after the last member, reports it as padding or trailing data, and ends the stream. In an
    /// initramfs, the data after the last member can be another archive. It is then passed on unchanged, for the cpio
    /// reader to parse.
    pub(crate) fn end_with_trailing_data(&mut self, format: &MemberFormat, integrity: Integrity) -> io::Result<()> {
        let zeros = self.skip_zeros()?;
        let (offset, is_initramfs) = (self.position(), self.is_initramfs);
        let head = self.peek(LOG_LINE_BYTES)?;
        if head.is_empty() {
            self.end_with_zeros(zeros, format, integrity);
            return Ok(());
        }

        let is_plain_part = head.starts_with(INITRAMFS_MAGIC);
        if is_initramfs && (is_plain_part || sniff(head).is_some_and(Format::is_compression)) {
            self.warn_about_zeros(zeros, MAX_SHORT_PADDING_BYTES, "between two parts of an initramfs");
            if self.integrity == Integrity::Unchecked {
                // No checksum covers a plain part.
                self.integrity = if is_plain_part { Integrity::Absent } else { integrity };
            }
            self.copied_from = Some(offset);
            return Ok(());
        }

        let start = match mangled::quoted_log_line(head) {
            Some(line) => format!("log text starting with {line}"),
            None => format!("starting with \"{}\"", escaped(head.get(..QUOTED_BYTES).unwrap_or(head))),
        };
        self.inner.skip(u64::MAX)?;
        let length = self.position().saturating_sub(offset);
        let message = format!("{length} bytes of trailing data after the last {}, {start}", format.name);
        self.add_finding(format.trailing, offset, message);
        self.end(integrity);
        Ok(())
    }
}

//! The loop that reads a cpio archive. It gives a sink the same events as the loop for tar.

use std::io;
use std::ops::ControlFlow;

use veritar_core::{Finding, Location, code, escaped_short, to_u64, to_usize};
use veritar_envelope::{Format, Layer};
use veritar_io::CHUNK_BYTES;

use super::compressed_rest;
use super::sink::{MemberAction, Segment, Sink};
use super::tar_walk::{WalkOptions, WalkSummary};
use crate::cpio::{CpioFrame, CpioHeader, CpioParser, CpioStep, HardLinks, LinkRole, LinkedName, find_header};

/// The [`Segment::kind`] that marks the start of compressed data after an archive. Such a segment has no bytes. Later
/// offsets are counted as if that data were decompressed in place.
pub const COMPRESSED_SEGMENT: &str = "compressed";

/// Walks the cpio archives in `layer`. If compressed archives follow, as in the initramfs that Linux boots from,
/// `layer` is replaced by a layer that decompresses them.
///
/// # Errors
/// The source could not be read.
pub fn walk_cpio(layer: &mut Box<dyn Layer>, options: WalkOptions<'_>, sink: &mut dyn Sink) -> io::Result<WalkSummary> {
    let mut walk = CpioWalk {
        parser: CpioParser::new(options.limits, options.salvage),
        links: HardLinks::new(options.limits.hard_link_bytes),
        options,
        sink,
        action: MemberAction::Skip,
        is_member_open: false,
        is_over_limit: false,
    };
    // An initramfs may begin with zeros. When salvaging, such zeros are treated as damage instead.
    if !options.salvage && layer.peek(1)?.first() == Some(&0) {
        walk.parser.resume();
    }

    let mut needed = 1;
    while walk.action != MemberAction::Stop {
        let input = layer.peek(needed)?;
        let offset = walk.parser.offset();
        let step = walk.parser.step(input, input.len() < needed);
        walk.report_anomalies();
        needed = 1;
        match step {
            CpioStep::Need(bytes) => needed = bytes,
            CpioStep::Frame(bytes, frame) => {
                let kind = walk.frame(&frame);
                walk.sink.segment(&Segment { offset, bytes: to_u64(bytes), kind });
                layer.skip(to_u64(bytes))?;
            }
            CpioStep::Payload(bytes) => walk.payload(&mut **layer, bytes)?,
            CpioStep::OtherData => {
                if walk.open_compressed_part(layer)?.is_break() {
                    break;
                }
            }
            CpioStep::End => {
                walk.end_archive();
                break;
            }
        }
    }

    Ok(WalkSummary {
        counts: walk.parser.byte_counts(),
        end_marker: walk.parser.end_marker(),
        is_complete: walk.parser.is_complete() && !walk.is_over_limit,
        is_stopped: walk.action == MemberAction::Stop,
        format: Format::Cpio,
    })
}

struct CpioWalk<'a> {
    parser: CpioParser,
    links: HardLinks,
    options: WalkOptions<'a>,
    sink: &'a mut dyn Sink,
    action: MemberAction,
    /// Whether the sink still has to see the end of the current member.
    is_member_open: bool,
    /// Whether there were too many hard links to remember, or too many compressed parts to read.
    is_over_limit: bool,
}

impl CpioWalk<'_> {
    /// Passes the content of a frame to the sink, and returns the kind of its segment.
    fn frame(&mut self, frame: &CpioFrame<'_>) -> &'static str {
        match frame {
            CpioFrame::Member(header) => self.begin_member(header),
            CpioFrame::Padding => "padding",
            CpioFrame::EndMarker => {
                self.end_archive();
                "end marker"
            }
            CpioFrame::Trailer => "trailer",
            CpioFrame::Lost => "lost",
        }
    }

    /// Continues with the decoded data if what follows an archive is compressed. Otherwise it is trailing data.
    fn open_compressed_part(&mut self, layer: &mut Box<dyn Layer>) -> io::Result<ControlFlow<()>> {
        let Some(format) = compressed_rest::format_of(&mut **layer)? else { return Ok(ControlFlow::Continue(())) };
        let WalkOptions { limits, depth, .. } = self.options;
        let offset = self.parser.offset();
        if u64::from(depth.0) >= limits.layers {
            let message = format!("a further {format} part was not read; raise --limit layers=N");
            self.sink.finding(&Finding::new(&code::LIMIT_REACHED, Location::at(depth, offset), message));
            // The parser would take the part for trailing data.
            self.is_over_limit = true;
            return Ok(ControlFlow::Break(()));
        }
        compressed_rest::open(layer, format, depth, limits)?;
        self.options.depth = depth.inner();
        self.parser.resume();
        self.sink.segment(&Segment { offset, bytes: 0, kind: COMPRESSED_SEGMENT });
        Ok(ControlFlow::Continue(()))
    }

    /// Passes a member to the sink unless it is held back as a hard link, and returns the kind of its segment.
    fn begin_member(&mut self, header: &CpioHeader<'_>) -> &'static str {
        // Hard links to the previous member have waited until now, so that they follow all findings about that member.
        let ready = self.links.take_ready();
        self.pass_names(ready, false);

        let role = self.links.add(header);
        if role == LinkRole::OverLimit && !self.is_over_limit {
            self.is_over_limit = true;
            let limit = self.options.limits.hard_link_bytes;
            let message = format!(
                "hard links need more than {limit} bytes of memory, and further ones are listed as files; use --limit hard-link-bytes=N"
            );
            let location = Location::at(self.options.depth, header.entry.offset);
            self.sink.finding(&Finding::new(&code::LIMIT_REACHED, location, message));
        }

        if role == LinkRole::Link || self.action == MemberAction::Stop {
            return "link header";
        }
        self.action = self.sink.entry(&header.entry);
        self.is_member_open = true;
        "member header"
    }

    fn end_archive(&mut self) {
        let ready = self.links.take_ready();
        let without_content = self.links.finish();
        self.pass_names(ready, false);

        let may_be_lost = !self.parser.is_complete() || self.is_over_limit;
        self.pass_names(without_content, may_be_lost);
    }

    /// Passes the names that [`HardLinks`] has held back to the sink. `may_be_lost` means that their content may have
    /// been in a member that was not found.
    fn pass_names(&mut self, names: Vec<LinkedName>, may_be_lost: bool) {
        for name in names {
            if self.action == MemberAction::Stop {
                return;
            }
            let entry = name.entry();
            self.action = self.sink.entry(&entry);
            self.is_member_open = true;
            if may_be_lost && !self.is_over_limit {
                let path = escaped_short(entry.path);
                let message = format!("the content of {path} is stored with another name, which was not found");
                let location = Location::at(self.options.depth, entry.offset).of_entry(entry.path);
                self.sink.finding(&Finding::new(&code::CPIO_PARTIAL, location, message));
            }
            self.end_member(!may_be_lost);
        }
    }

    /// Reads or skips a payload of `bytes`, and ends the member.
    fn payload(&mut self, source: &mut dyn Layer, bytes: u64) -> io::Result<()> {
        let offset = self.parser.offset();
        let before_header = self.bytes_before_header(source, bytes);
        let mut missing = before_header.unwrap_or(bytes);
        let is_read = self.is_member_open && self.action == MemberAction::Read;
        if is_read || self.parser.needs_payload() {
            while missing > 0
                && let Some(chunk) = source.take(to_usize(missing).min(4 * CHUNK_BYTES))?
            {
                missing = missing.saturating_sub(to_u64(chunk.bytes.len()));
                self.parser.read_payload(&chunk.bytes);
                if is_read && self.sink.data(&chunk).is_break() {
                    self.action = MemberAction::Stop;
                    return Ok(());
                }
            }
        } else {
            self.parser.skip_payload(source.skip(missing)?);
        }

        if bytes > 0 {
            self.sink.segment(&Segment { offset, bytes: self.parser.offset().saturating_sub(offset), kind: "payload" });
        }
        let is_complete = self.parser.end_payload(before_header.is_some());
        self.report_anomalies();
        self.end_member(is_complete);
        Ok(())
    }

    /// Detects a damaged size field when salvaging. If a payload of `bytes` would reach past the end of the input, this
    /// returns the distance to the next header, where the payload probably ends.
    fn bytes_before_header(&self, source: &dyn Layer, bytes: u64) -> Option<u64> {
        if !self.options.salvage {
            return None;
        }
        let input = source.shared_bytes()?;
        let rest = input.get(to_usize(source.position())..)?;
        if to_u64(rest.len()) >= bytes {
            return None;
        }
        find_header(rest, self.parser.variant()).map(to_u64)
    }

    fn end_member(&mut self, is_complete: bool) {
        let was_open = std::mem::take(&mut self.is_member_open);
        if was_open && self.action != MemberAction::Stop && self.sink.end(is_complete).is_break() {
            self.action = MemberAction::Stop;
        }
    }

    fn report_anomalies(&mut self) {
        for anomaly in self.parser.drain_anomalies() {
            let mut location = Location::at(self.options.depth, anomaly.offset);
            if let Some(path) = &anomaly.path {
                location = location.of_entry(path);
            }
            self.sink.finding(&Finding::new(anomaly.code, location, anomaly.message).with_severity(anomaly.severity));
        }
    }
}

//! The loop that reads a zip archive. It gives a sink the same events as the loop for tar.
//!
//! The walk follows the local headers from the start, which works for every input. It then reads the central
//! directory, and compares the two lists. If the archive is in memory or mapped, the directory is also read in advance,
//! because only it has the modes and types of the members.
//!
//! Every member is decoded and compared with its CRC-32, unless [`Sink::checks_skipped_members`] says otherwise.

mod ahead;
mod delivery;
mod end;
mod member;
mod passwords;
mod salvage;
mod snapshot;

use std::io;

use bytes::Bytes;
use veritar_core::code::{self, Code};
use veritar_core::{Finding, Location, counted, to_u64};
use veritar_envelope::{Format, Layer, ZipDecoder};
use veritar_io::{CHUNK_BYTES, MemorySource, Source, whole_content};

use super::sink::{Segment, Sink};
use super::tar_walk::{WalkOptions, WalkSummary};
use crate::tar::{ByteCounts, EndMarker};
use crate::zip::{Directory, ReadMembers, Record, Remains, without_split_marker};
use ahead::{HeaderPrefetcher, InflateAhead};

pub use passwords::{ZipEncryption, ZipPasswords, has_encrypted_member};
pub use snapshot::open_zipped_snapshot;

/// Whether `source` is in memory or mapped, and ends like a zip archive. Its start may be damaged, or be other data.
///
/// # Errors
/// The source could not be read.
pub fn has_zip_directory(source: &mut dyn Source) -> io::Result<bool> {
    Ok(source.is_in_memory() && Directory::is_at_end_of(source.peek(1)?))
}

/// Walks the zip archive in `layer`, which must be at its start. Members are decompressed on up to `threads` threads.
///
/// # Errors
/// The source could not be read.
pub fn walk_zip(
    layer: &mut Box<dyn Layer>,
    options: WalkOptions<'_>,
    threads: usize,
    passwords: &mut ZipPasswords,
    sink: &mut dyn Sink,
) -> io::Result<WalkSummary> {
    if !options.salvage {
        return walk(layer, None, options, threads, passwords, sink);
    }
    let file = whole_content(&mut **layer)?;
    let remains = Remains::find(&file, options.limits.compared_bytes);
    if remains.is_none() {
        let message = "the list of members needs too much memory; raise --limit compared-bytes=N";
        sink.finding(&Finding::new(&code::LIMIT_REACHED, Location::at(options.depth, 0), message));
    }
    let source: Box<dyn Source> = Box::new(MemorySource::new(file.clone()));
    let mut layer: Box<dyn Layer> = Box::new(source);
    walk(&mut layer, Some(&file).zip(remains.as_ref()), options, 1, passwords, sink)
}

fn walk(
    layer: &mut Box<dyn Layer>,
    damaged: Option<(&Bytes, &Remains)>,
    options: WalkOptions<'_>,
    threads: usize,
    passwords: &mut ZipPasswords,
    sink: &mut dyn Sink,
) -> io::Result<WalkSummary> {
    let max_held_bytes = options.limits.compared_bytes;
    let directory = if layer.is_in_memory() { Directory::read(layer.peek(1)?, max_held_bytes) } else { None };
    let mut ahead = directory.as_ref().and_then(|directory| InflateAhead::new(directory, threads));
    let mut _prefetcher = None;
    if let (false, Some(ahead), Some(directory)) = (sink.checks_skipped_members(), &mut ahead, &directory) {
        ahead.slow_down();
        _prefetcher = layer.shared_bytes().and_then(|file| HeaderPrefetcher::start(file, directory));
    }
    let mut walk = ZipWalk {
        layer,
        options,
        sink,
        directory: damaged.map(|(_, remains)| &remains.directory).or(directory.as_ref()),
        ahead,
        decoder: ZipDecoder::new(options.limits),
        passwords,
        members: ReadMembers::default(),
        held_bytes: 0,
        undecoded_members: 0,
        counts: ByteCounts::default(),
        end_marker: EndMarker::Missing,
        is_complete: true,
        is_limited: false,
    };

    let members = match damaged {
        Some((file, remains)) => walk.salvage_members(file, remains),
        None => walk.read_members(),
    };
    let halt = members.and_then(|()| walk.read_directory_and_end()).err();
    let is_stopped = match halt {
        None => false,
        Some(Halt::Input(error)) => return Err(error),
        Some(Halt::Stopped) => true,
        Some(Halt::Lost) => {
            walk.is_complete = false;
            walk.layer.skip(u64::MAX)?;
            walk.account(Part::Lost);
            false
        }
    };
    for damage in walk.passwords.confirmed_damage() {
        walk.sink.finding(damage);
    }
    if walk.undecoded_members > 0 && !is_stopped {
        let message = format!("the content of {} was not checked", counted(walk.undecoded_members, "other member"));
        walk.sink.finding(&Finding::new(&code::ZIP_NOT_DECODED, Location::whole(), message));
    }
    let ZipWalk { counts, end_marker, is_complete, .. } = walk;
    Ok(WalkSummary { counts, end_marker, is_complete, is_stopped, format: Format::Zip })
}

/// The reason why a walk ends before the end record.
enum Halt {
    /// The sink wants no more.
    Stopped,
    /// The rest of the archive cannot be read. A finding says why.
    Lost,
    Input(io::Error),
}

impl From<io::Error> for Halt {
    fn from(error: io::Error) -> Self {
        Self::Input(error)
    }
}

/// The parts of an archive. Every byte is counted as one of them.
#[derive(Clone, Copy)]
enum Part {
    Payload,
    Descriptor,
    /// Data before or between members.
    ExtraData,
    Directory,
    End,
    Trailer,
    Lost,
}

struct ZipWalk<'a> {
    layer: &'a mut Box<dyn Layer>,
    options: WalkOptions<'a>,
    sink: &'a mut dyn Sink,
    /// The central directory, if it could be read in advance.
    directory: Option<&'a Directory>,
    ahead: Option<InflateAhead<'a>>,
    decoder: ZipDecoder,
    passwords: &'a mut ZipPasswords,
    members: ReadMembers,
    /// The memory for the two lists that are compared at the end.
    held_bytes: u64,
    /// The number of members whose content the sink has skipped, and that was not checked.
    undecoded_members: u64,
    counts: ByteCounts,
    end_marker: EndMarker,
    /// Whether all content so far has been decoded, and matches its checksums.
    is_complete: bool,
    /// Whether a limit was reached.
    is_limited: bool,
}

impl ZipWalk<'_> {
    /// Reads everything before the central directory.
    fn read_members(&mut self) -> Result<(), Halt> {
        let head = self.layer.peek(Record::SIGNATURE_BYTES)?;
        let marker_bytes = head.len() - without_split_marker(head).len();
        self.layer.skip(to_u64(marker_bytes))?;
        self.account(Part::ExtraData);
        loop {
            match self.next_record()? {
                Some(Record::LocalHeader) => {
                    self.read_member()?;
                }
                Some(_) => return Ok(()),
                None => self.skip_extra_data()?,
            }
        }
    }

    fn next_record(&mut self) -> io::Result<Option<Record>> {
        Ok(Record::of(self.layer.peek(Record::SIGNATURE_BYTES)?))
    }

    /// Consumes the next record, which is of this `kind`, and returns what `parse` makes of it.
    fn read_record<T>(&mut self, kind: Record, parse: impl FnOnce(&[u8]) -> T) -> Result<T, Halt> {
        let bytes = kind.bytes(self.layer.peek(kind.fixed_bytes())?);
        let Some(record) = self.layer.peek(bytes)?.get(..bytes) else {
            return Err(self.truncated(match kind {
                Record::LocalHeader => "inside the header of a member",
                Record::CentralEntry | Record::Signature => "inside its central directory",
                Record::End64 | Record::Locator64 | Record::End => "inside its end record",
            }));
        };
        let parsed = parse(record);
        self.layer.skip(to_u64(bytes))?;
        Ok(parsed)
    }

    /// Skips to the next record. If the skipped bytes are a damaged member, the comparison at the end reports that.
    fn skip_extra_data(&mut self) -> Result<(), Halt> {
        let start = self.layer.position();
        // The program of a self-extracting archive contains signatures, so the search begins at the first member.
        if let Some(first) = self.directory.and_then(|directory| directory.entries.first())
            && start == 0
            && first.offset < to_u64(self.layer.peek(1)?.len())
        {
            self.layer.skip(first.offset)?;
        }

        while self.next_record()?.is_none() {
            let available = self.layer.peek(Record::SIGNATURE_BYTES)?;
            let window = available.get(..CHUNK_BYTES).unwrap_or(available);
            let Some(last_start) = window.len().checked_sub(Record::SIGNATURE_BYTES) else {
                return Err(self.truncated("before its central directory"));
            };
            let is_record = |offset: &usize| window.get(*offset..).and_then(Record::of).is_some();
            let distance = memchr::memchr_iter(b'P', window).find(is_record).unwrap_or(last_start + 1);
            self.layer.skip(to_u64(distance))?;
        }

        let bytes = self.layer.position() - start;
        let place = if start == 0 { "before the first member" } else { "after a member" };
        self.report(&code::ZIP_EXTRA_DATA, start, format!("{bytes} bytes of other data {place}"));
        self.account(Part::ExtraData);
        Ok(())
    }

    /// Counts memory that is held until the lists are compared.
    fn hold(&mut self, bytes: u64) -> Result<(), Halt> {
        self.held_bytes = self.held_bytes.saturating_add(bytes);
        let limit = self.options.limits.compared_bytes;
        if self.held_bytes <= limit {
            return Ok(());
        }
        let message = format!("the list of members needs more than {limit} bytes; raise --limit compared-bytes=N");
        self.is_limited = true;
        self.report(&code::LIMIT_REACHED, self.layer.position(), message);
        Err(Halt::Lost)
    }

    /// Reports that the file ends at this `place`.
    fn truncated(&mut self, place: &str) -> Halt {
        if let Err(error) = self.layer.skip(u64::MAX) {
            return Halt::Input(error);
        }
        self.report(&code::ZIP_TRUNCATED, self.layer.position(), format!("the zip file ends {place}"));
        Halt::Lost
    }

    fn report(&mut self, code: &'static Code, offset: u64, message: String) {
        self.sink.finding(&Finding::new(code, Location::at(self.options.depth, offset), message));
    }

    /// Counts the bytes that were consumed since the last call as `part`, and passes their segment to the sink.
    fn account(&mut self, part: Part) {
        let offset = self.counts.total_bytes();
        let bytes = self.layer.position().saturating_sub(offset);
        let (count, kind) = match part {
            Part::Payload => (&mut self.counts.payload_bytes, "payload"),
            Part::Descriptor => (&mut self.counts.header_bytes, "data descriptor"),
            Part::ExtraData => (&mut self.counts.padding_bytes, "extra data"),
            Part::Directory => (&mut self.counts.header_bytes, "central directory"),
            Part::End => (&mut self.counts.end_marker_bytes, "end marker"),
            Part::Trailer => (&mut self.counts.trailer_bytes, "trailer"),
            Part::Lost => (&mut self.counts.lost_bytes, "lost"),
        };
        *count += bytes;
        if bytes > 0 {
            self.sink.segment(&Segment { offset, bytes, kind });
        }
    }
}

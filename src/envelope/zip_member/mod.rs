//! Decompresses the members of a zip archive. The reader of archives parses the headers, and calls this for the data.
//!
//! All members of an archive share one [`BombGuard`], so the limits apply to the archive as they do to one layer.

mod cipher;
mod encrypted;

use std::io;
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use flate2::{Crc, Decompress, FlushDecompress, Status};
use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Budget, Depth, Limits, bytes_at, to_u64, to_usize};
use veritar_io::{BufferPool, BufferedSource, CHUNK_BYTES, ChunkStream, MemorySource, Source};

use crate::bomb_guard::BombGuard;
use crate::codec::WINDOW_BYTES;
use crate::layer::Layer;
use crate::{bzip2, xz, zstd};

pub use cipher::{ZipCipher, ZipKey};
pub use encrypted::DecryptedZipMember;

/// The length of data that ends with its input, as decrypted data does.
const WHOLE_INPUT: u64 = u64::MAX;

/// The signature of the *data descriptor*, which follows a member whose size was unknown when its header was written.
pub const ZIP_DESCRIPTOR: &[u8] = b"PK\x07\x08";

/// The offset of the compressed size in a data descriptor, after any signature.
const DESCRIPTOR_SIZE_OFFSET: usize = 4;

/// The length of a data descriptor without a signature. The signature of the next record shows where it is.
const BARE_DESCRIPTOR_BYTES: usize = 12;

/// A compression method that veritar reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those of the methods")]
pub enum ZipMethod {
    Stored,
    /// The data of the two methods of PKZIP 1 has no end marker, so they need the size of the content.
    Shrink {
        bytes: u64,
    },
    Implode {
        bytes: u64,
        flags: u16,
    },
    Deflate,
    Deflate64,
    Bzip2,
    Zstd,
    Xz,
}

impl ZipMethod {
    /// Looks up the number in a header (APPNOTE.TXT, section 4.4.5).
    #[must_use]
    pub fn from_number(number: u16) -> Option<Self> {
        match number {
            0 => Some(Self::Stored),
            8 => Some(Self::Deflate),
            9 => Some(Self::Deflate64),
            12 => Some(Self::Bzip2),
            // The number of zstd was 20 in one version of the specification.
            20 | 93 => Some(Self::Zstd),
            95 => Some(Self::Xz),
            _ => None,
        }
    }
}

/// The reason why a member was not decoded to its end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ZipFault {
    /// The archive ends inside the member.
    Truncated,
    /// The compressed data is not valid.
    Corrupt(String),
    /// The data is encrypted, or needs a feature that is not supported.
    Unsupported(String),
    /// A limit was reached. The message names it.
    Limit(String),
    /// The receiver wanted no more content.
    Stopped,
}

/// The result of decoding a member.
#[derive(Debug)]
pub struct DecodedZipMember {
    /// The CRC-32 of the content.
    pub crc: u32,
    /// The size of the content.
    pub bytes: u64,
    /// It is `None` if the data was decoded to its end.
    pub fault: Option<ZipFault>,
}

/// Receives a piece of content, and the number of input bytes that were read for it.
type Emit<'a> = dyn FnMut(u64, Bytes) -> Result<(), ZipFault> + 'a;

/// Decodes one member after another.
pub struct ZipDecoder {
    inflater: ZipInflater,
    guard: BombGuard,
    /// The limits for the decoder of one member. They leave the amount of output to `guard`.
    member_limits: Limits,
}

impl ZipDecoder {
    /// Creates the decoder for one archive.
    #[must_use]
    pub fn new(limits: &Limits) -> Self {
        let member_limits = limits.with_budget(Budget::default()).adjusted(|limits| {
            limits.ratio = 0;
            limits.output_bytes = 0;
        });
        Self { inflater: ZipInflater::default(), guard: BombGuard::new(limits), member_limits }
    }

    /// Decodes the data at the position of `layer`, and passes the content to `receive`.
    ///
    /// `length` is the compressed size, or `None` if only a data descriptor states it. If another thread has already
    /// `inflated` the data, its result is used. After a fault, the rest of the data may be unread.
    ///
    /// # Errors
    /// The input could not be read.
    pub fn decode(
        &mut self,
        layer: &mut Box<dyn Layer>,
        method: ZipMethod,
        length: Option<u64>,
        inflated: Option<InflatedZipMember>,
        receive: &mut dyn FnMut(Bytes) -> ControlFlow<()>,
    ) -> io::Result<DecodedZipMember> {
        let (mut crc, mut bytes) = (Crc::new(), 0_u64);
        let guard = &mut self.guard;
        let emit: &mut Emit<'_> = &mut |input_bytes, content| {
            guard.check(input_bytes, &content).map_err(ZipFault::Limit)?;
            crc.update(&content);
            bytes = bytes.saturating_add(to_u64(content.len()));
            if receive(content).is_break() { Err(ZipFault::Stopped) } else { Ok(()) }
        };

        let limits = &self.member_limits;
        let depth = Depth::default();
        let result = match (method, inflated) {
            // Some programs name a method for an empty member, but write no data.
            _ if length == Some(0) => Ok(()),
            (ZipMethod::Deflate, Some(inflated)) if Some(inflated.length) == length => {
                layer.skip(inflated.length)?;
                inflated.pieces.into_iter().try_for_each(|(input_bytes, content)| emit(input_bytes, content))
            }
            (ZipMethod::Deflate, _) => self.inflater.inflate(&mut **layer, length, emit)?,
            (ZipMethod::Deflate64, _) => inflate64(&mut **layer, length, emit)?,
            (ZipMethod::Shrink { bytes }, _) => {
                expand(&mut **layer, length, &mut compcol::zip_shrink::Decoder::raw(bytes), emit)?
            }
            (ZipMethod::Implode { bytes, flags }, _) => {
                expand(&mut **layer, length, &mut compcol::zip_implode::Decoder::raw_from_gp_flags(flags, bytes), emit)?
            }
            (ZipMethod::Stored, _) => copy(&mut **layer, length, emit)?,
            (ZipMethod::Bzip2, _) => {
                decompress(layer, length, &|data| bzip2::open_bzip2(data, depth, limits, 1), emit)?
            }
            (ZipMethod::Zstd, _) => decompress(layer, length, &|data| zstd::open_zstd(data, depth, limits), emit)?,
            (ZipMethod::Xz, _) => decompress(layer, length, &|data| xz::open_xz(data, depth, limits, 1), emit)?,
        };
        Ok(DecodedZipMember { crc: crc.sum(), bytes, fault: result.err() })
    }
}

/// Skips the data of a member that cannot be decoded. Returns false if the archive ends first.
///
/// # Errors
/// The input could not be read.
pub fn skip_zip_member(source: &mut dyn Source, length: Option<u64>) -> io::Result<bool> {
    Ok(copy(source, length, &mut |_, _| Ok(()))?.is_ok())
}

/// The content of a deflated member, in the pieces in which [`ZipDecoder`] would have produced it.
pub struct InflatedZipMember {
    length: u64,
    pieces: Vec<(u64, Bytes)>,
}

/// Decodes deflated members.
pub struct ZipInflater {
    state: Decompress,
    pool: BufferPool,
}

impl Default for ZipInflater {
    fn default() -> Self {
        Self { state: Decompress::new(false), pool: BufferPool::new(CHUNK_BYTES) }
    }
}

impl ZipInflater {
    /// Returns the first bytes of deflated `data`, with zeros for those that cannot be decoded.
    pub fn start_of(data: &[u8]) -> [u8; 64] {
        let mut start = [0; 64];
        let _ = Decompress::new(false).decompress(data, &mut start, FlushDecompress::None);
        start
    }

    /// Whether deflated `data` expands to more than its stated `bytes`, as it does if they are stated modulo 4 GiB. To
    /// save time, this is only tested if the start of the data is compressed well enough.
    pub fn exceeds(data: &[u8], bytes: u64) -> bool {
        const MAX_RATIO: u64 = 1032;
        const SAMPLE_BYTES: u64 = 1 << 20;

        let (length, wrapped_bytes) = (to_u64(data.len()), bytes.saturating_add(1 << 32));
        if length.saturating_mul(MAX_RATIO) < wrapped_bytes {
            return false;
        }
        let (mut state, mut output) = (Decompress::new(false), vec![0; WINDOW_BYTES]);
        while state.total_out() <= bytes {
            let (read, written) = (state.total_in(), state.total_out());
            let estimate = length.saturating_mul(written).checked_div(read).unwrap_or(0);
            let is_plausible = written < SAMPLE_BYTES || estimate > bytes.saturating_add(1 << 29);
            let input = data.get(to_usize(read)..).unwrap_or_default();
            if !is_plausible || !matches!(state.decompress(input, &mut output, FlushDecompress::None), Ok(Status::Ok)) {
                return false;
            }
        }
        true
    }

    /// Decodes `data` ahead of the reader. Returns `None` if it is damaged or expands to more than `max_bytes`. The
    /// reader then decodes it again, so that all findings come from one place.
    pub fn inflate_ahead(&mut self, data: Bytes, max_bytes: u64) -> Option<InflatedZipMember> {
        let length = to_u64(data.len());
        let (mut pieces, mut allowed_bytes) = (Vec::new(), max_bytes);
        let result = self.inflate(&mut MemorySource::new(data), Some(length), &mut |input_bytes, content| {
            allowed_bytes = allowed_bytes.checked_sub(to_u64(content.len())).ok_or(ZipFault::Stopped)?;
            pieces.push((input_bytes, content));
            Ok(())
        });
        matches!(result, Ok(Ok(()))).then_some(InflatedZipMember { length, pieces })
    }

    fn inflate(
        &mut self,
        source: &mut dyn Source,
        length: Option<u64>,
        emit: &mut Emit<'_>,
    ) -> io::Result<Result<(), ZipFault>> {
        self.state.reset(false);
        loop {
            // Only full buffers are passed on, so that the limits do not depend on the chunks of the input.
            let mut buffer = self.pool.buffer();
            let start = self.state.total_in();
            let mut end = None;
            while end.is_none() && !buffer.free().is_empty() {
                let written_before = self.state.total_out();
                end = self.step(source, length, buffer.free())?;
                buffer.advance(to_usize(self.state.total_out().saturating_sub(written_before)));
            }

            // A small member is copied, because it would otherwise occupy a whole buffer while it waits to be hashed.
            let is_small = buffer.used() < CHUNK_BYTES / 2;
            let content = if is_small { Bytes::copy_from_slice(buffer.as_ref()) } else { buffer.freeze() };
            if !content.is_empty()
                && let Err(fault) = emit(self.state.total_in().saturating_sub(start), content)
            {
                return Ok(Err(fault));
            }
            if let Some(end) = end {
                return Ok(end);
            }
        }
    }

    /// Decodes buffered input into `output`. Returns the result for the member once its data has ended.
    fn step(
        &mut self,
        source: &mut dyn Source,
        length: Option<u64>,
        output: &mut [u8],
    ) -> io::Result<Option<Result<(), ZipFault>>> {
        let (read_before, written_before) = (self.state.total_in(), self.state.total_out());
        let available = source.peek(1)?;
        let is_input_at_end = available.is_empty();
        let left = length.map(|length| length.saturating_sub(read_before));
        let input = left.and_then(|left| available.get(..to_usize(left))).unwrap_or(available);
        let status = self.state.decompress(input, output, FlushDecompress::None);
        let (read, written) = (self.state.total_in(), self.state.total_out());
        source.skip(read.saturating_sub(read_before))?;

        let is_stuck = (read, written) == (read_before, written_before);
        let corrupt = |problem: &str| Err(ZipFault::Corrupt(format!("{problem}, after {written} decompressed bytes")));
        Ok(match status {
            Ok(Status::StreamEnd) if length.is_none_or(|length| length == read) => Some(Ok(())),
            Ok(Status::StreamEnd) => Some(corrupt("the deflate data is shorter than its header says")),
            Ok(_) if !is_stuck => None,
            Ok(_) if left == Some(0) => Some(corrupt("the deflate data is longer than its header says")),
            Ok(_) if is_input_at_end => Some(Err(ZipFault::Truncated)),
            Ok(_) | Err(_) => Some(corrupt("invalid deflate data")),
        })
    }
}

/// Reads the data of one member as it is stored, and finds its end.
struct StoredData {
    /// The bytes that are left. It is `None` until the data descriptor has been found.
    remaining: Option<u64>,
    read_bytes: u64,
}

impl StoredData {
    fn next(&mut self, source: &mut dyn Source) -> io::Result<Option<Bytes>> {
        if self.remaining.is_none() {
            self.remaining = self.distance_to_descriptor(source)?;
        }
        let wanted = self.remaining.map_or(WINDOW_BYTES, |remaining| to_usize(remaining).min(WINDOW_BYTES));
        if wanted == 0 {
            return Ok(None);
        }

        // Peeking joins the chunks of the input, so that the pieces are the same for every source.
        source.peek(wanted)?;
        let Some(chunk) = source.take(wanted)? else { return Ok(None) };
        let bytes = to_u64(chunk.bytes.len());
        self.read_bytes = self.read_bytes.saturating_add(bytes);
        self.remaining = self.remaining.map(|remaining| remaining.saturating_sub(bytes));
        Ok(Some(chunk.bytes))
    }

    /// Searches the next window for a data descriptor that states its own distance from the start of the data. The
    /// descriptors of a zip file inside the member state smaller sizes, so they do not match.
    fn distance_to_descriptor(&self, source: &mut dyn Source) -> io::Result<Option<u64>> {
        const SEARCHED_BYTES: usize = WINDOW_BYTES + BARE_DESCRIPTOR_BYTES + ZIP_DESCRIPTOR.len();

        let available = source.peek(SEARCHED_BYTES)?;
        let window = available.get(..SEARCHED_BYTES).unwrap_or(available);
        let descriptor_near = |signature: usize| {
            let (start, fields) = match bytes_at(window, signature)? {
                [_, _, 7, 8] => (signature, signature.checked_add(ZIP_DESCRIPTOR.len())?),
                [_, _, 3, 4] | [_, _, 1, 2] => {
                    signature.checked_sub(BARE_DESCRIPTOR_BYTES).map(|start| (start, start))?
                }
                _ => return None,
            };
            let stated = u32::from_le_bytes(bytes_at(window, fields.checked_add(DESCRIPTOR_SIZE_OFFSET)?)?);
            let distance = self.read_bytes.saturating_add(to_u64(start));
            (u64::from(stated) == distance & u64::from(u32::MAX)).then_some(to_u64(start))
        };
        Ok(memchr::memmem::find_iter(window, b"PK").find_map(descriptor_near))
    }

    fn result(&self) -> Result<(), ZipFault> {
        let is_whole_input = self.remaining == WHOLE_INPUT.checked_sub(self.read_bytes);
        if self.remaining == Some(0) || is_whole_input { Ok(()) } else { Err(ZipFault::Truncated) }
    }
}

fn copy(source: &mut dyn Source, length: Option<u64>, emit: &mut Emit<'_>) -> io::Result<Result<(), ZipFault>> {
    let mut data = StoredData { remaining: length, read_bytes: 0 };
    while let Some(content) = data.next(source)? {
        if let Err(fault) = emit(to_u64(content.len()), content) {
            return Ok(Err(fault));
        }
    }
    Ok(data.result())
}

/// Decodes Deflate64, with which Windows compresses large files.
fn inflate64(source: &mut dyn Source, length: Option<u64>, emit: &mut Emit<'_>) -> io::Result<Result<(), ZipFault>> {
    let mut inflater = Box::new(deflate64::InflaterManaged::new());
    let mut output = vec![0; WINDOW_BYTES];
    let invalid = || ZipFault::Corrupt("invalid Deflate64 data".to_owned());
    let copied = copy(source, length, &mut |mut uncounted_bytes, data| {
        let mut input = &*data;
        loop {
            let step = inflater.inflate(input, &mut output);
            input = input.get(step.bytes_consumed..).unwrap_or_default();
            match output.get(..step.bytes_written).unwrap_or_default() {
                _ if step.data_error => return Err(invalid()),
                [] if input.is_empty() => return Ok(()),
                [] if step.bytes_consumed == 0 => return Err(invalid()),
                [] => {}
                content => emit(std::mem::take(&mut uncounted_bytes), Bytes::copy_from_slice(content))?,
            }
        }
    })?;
    Ok(copied.and_then(|()| inflater.finished().then_some(()).ok_or_else(invalid)))
}

/// Decodes a method of PKZIP 1. The caller notices if the content is too short.
fn expand(
    source: &mut dyn Source,
    length: Option<u64>,
    decoder: &mut dyn compcol::Decoder,
    emit: &mut Emit<'_>,
) -> io::Result<Result<(), ZipFault>> {
    let mut output = vec![0; WINDOW_BYTES];
    let mut has_ended = false;
    // `None` stands for the end of the data.
    let mut decode = |mut input: Option<&[u8]>| {
        while !has_ended {
            let step = match input {
                Some(input) => decoder.decode(input, &mut output),
                None => decoder.finish(&mut output),
            };
            let (progress, status) =
                step.map_err(|error| ZipFault::Corrupt(format!("invalid compressed data: {error}")))?;
            has_ended = status == compcol::Status::StreamEnd;
            input = input.and_then(|input| input.get(progress.consumed..));
            match output.get(..progress.written).unwrap_or_default() {
                [] if progress.consumed == 0 => break,
                [] => {}
                content => emit(to_u64(progress.consumed), Bytes::copy_from_slice(content))?,
            }
        }
        Ok(())
    };
    Ok(copy(source, length, &mut |_, data| decode(Some(&data)))?.and_then(|()| decode(None)))
}

/// Lends the input of the archive to the decoder of one member. Decoders own their input, so it is shared.
#[derive(Clone)]
struct LentInput(Arc<Mutex<(Box<dyn Layer>, StoredData)>>);

impl LentInput {
    fn take_from(layer: &mut Box<dyn Layer>, length: Option<u64>) -> Self {
        let placeholder: Box<dyn Source> = Box::new(MemorySource::new(Vec::new()));
        let data = StoredData { remaining: length, read_bytes: 0 };
        Self(Arc::new(Mutex::new((std::mem::replace(layer, Box::new(placeholder)), data))))
    }

    fn lock(&self) -> MutexGuard<'_, (Box<dyn Layer>, StoredData)> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ChunkStream for LentInput {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        let (layer, data) = &mut *self.lock();
        data.next(&mut **layer)
    }
}

/// Decodes a member with the decoder for files of the same format, which `open` creates.
fn decompress(
    layer: &mut Box<dyn Layer>,
    length: Option<u64>,
    open: &dyn Fn(Box<dyn Layer>) -> Box<dyn Layer>,
    emit: &mut Emit<'_>,
) -> io::Result<Result<(), ZipFault>> {
    let input = LentInput::take_from(layer, length);
    let source: Box<dyn Source> = Box::new(BufferedSource::new(input.clone()));
    let result = read_decoder(open(Box::new(source)), &input, emit);
    std::mem::swap(layer, &mut input.lock().0);
    result
}

fn read_decoder(
    mut decoder: Box<dyn Layer>,
    input: &LentInput,
    emit: &mut Emit<'_>,
) -> io::Result<Result<(), ZipFault>> {
    let mut counted_bytes = 0;
    while let Some(chunk) = decoder.take(CHUNK_BYTES)? {
        let read_bytes = input.lock().1.read_bytes;
        // The copy frees the buffer of the decoder, which is much larger than a small member.
        if let Err(fault) = emit(read_bytes.saturating_sub(counted_bytes), Bytes::copy_from_slice(&chunk.bytes)) {
            return Ok(Err(fault));
        }
        counted_bytes = read_bytes;
    }

    let mut findings = decoder.close()?.into_iter().flat_map(|report| report.findings);
    let fault = findings.find(|finding| finding.severity == Severity::Error).map(|error| match error.code.on_error {
        _ if error.code == &code::LIMIT_REACHED => ZipFault::Limit(error.message),
        OnError::Fail => ZipFault::Corrupt(error.message),
        _ => ZipFault::Unsupported(error.message),
    });
    let stored = input.lock().1.result();
    Ok(stored.and(fault.map_or(Ok(()), Err)))
}

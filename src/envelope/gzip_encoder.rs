//! Writes one gzip member on several threads. Only [`GzipEncoder::finish`] ends it; dropping the encoder does not.
//!
//! The input is divided into sections of a fixed size. Each is compressed with the end of the previous one as its
//! dictionary, and ends at a byte boundary. The output is therefore the same for any number of threads.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::Arc;

use flate2::{Compress, Compression, Crc, FlushCompress, Status};
use veritar_io::JoinedThread;

use crate::salvage::deflate::DEFLATE_WINDOW;

const SECTION_BYTES: usize = 1 << 20;

/// More threads would wait for the one that reads.
const MAX_THREADS: usize = 16;

/// The magic number, the method deflate, no flags, no time, no extra flags, and an unknown operating system.
const HEADER: [u8; 10] = [0x1F, 0x8B, 8, 0, 0, 0, 0, 0, 0, 0xFF];

/// Compresses everything that is written to it into one gzip member.
pub struct GzipEncoder<W> {
    out: W,
    threads: usize,
    section: Section,
    running: VecDeque<JoinedThread<io::Result<Deflated>>>,
    /// The checksum and size of the sections that have been written.
    crc: Crc,
}

struct Section {
    level: Compression,
    dictionary: Vec<u8>,
    content: Vec<u8>,
}

struct Deflated {
    bytes: Vec<u8>,
    crc: Crc,
}

impl<W: Write> GzipEncoder<W> {
    /// Writes the header. `level` is from 0 to 9.
    pub fn new(mut out: W, level: u32, threads: usize) -> io::Result<Self> {
        out.write_all(&HEADER)?;
        let section = Section { level: Compression::new(level), dictionary: Vec::new(), content: Vec::new() };
        Ok(Self { out, threads: threads.min(MAX_THREADS), section, running: VecDeque::new(), crc: Crc::new() })
    }

    /// Ends the member and returns the inner writer.
    pub fn finish(mut self) -> io::Result<W> {
        let last = self.section.deflate(FlushCompress::Finish)?;
        self.write_finished(0)?;
        self.write_section(&last)?;
        self.out.write_all(&self.crc.sum().to_le_bytes())?;
        self.out.write_all(&self.crc.amount().to_le_bytes())?;
        Ok(self.out)
    }

    fn end_section(&mut self) -> io::Result<()> {
        let next = self.section.next();
        let full = Arc::new(std::mem::replace(&mut self.section, next));
        if self.threads > 1 {
            let shared = Arc::clone(&full);
            if let Ok(thread) = JoinedThread::spawn("gzip-section", move || shared.deflate(FlushCompress::Sync)) {
                self.running.push_back(thread);
                return self.write_finished(self.threads);
            }
        }
        self.write_finished(0)?;
        self.write_section(&full.deflate(FlushCompress::Sync)?)
    }

    /// Waits for the oldest sections and writes them, until at most `max_running` are left.
    fn write_finished(&mut self, max_running: usize) -> io::Result<()> {
        while self.running.len() > max_running
            && let Some(thread) = self.running.pop_front()
        {
            self.write_section(&thread.join()??)?;
        }
        Ok(())
    }

    fn write_section(&mut self, section: &Deflated) -> io::Result<()> {
        self.crc.combine(&section.crc);
        self.out.write_all(&section.bytes)
    }
}

impl<W: Write> Write for GzipEncoder<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.section.content.len() == SECTION_BYTES {
            self.end_section()?;
        }
        let piece = bytes.get(..SECTION_BYTES.saturating_sub(self.section.content.len())).unwrap_or(bytes);
        self.section.content.extend_from_slice(piece);
        Ok(piece.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Section {
    fn next(&self) -> Self {
        let dictionary = self.content.last_chunk::<DEFLATE_WINDOW>().map(|window| window.to_vec()).unwrap_or_default();
        Self { level: self.level, dictionary, content: Vec::with_capacity(SECTION_BYTES) }
    }

    fn deflate(&self, flush: FlushCompress) -> io::Result<Deflated> {
        let mut compressor = Compress::new(self.level, false);
        if !self.dictionary.is_empty() {
            compressor.set_dictionary(&self.dictionary)?;
        }
        // Deflate needs at most nine bits for a byte, so one call is enough.
        let mut bytes = Vec::with_capacity(SECTION_BYTES + SECTION_BYTES / 4);
        let status = compressor.compress_vec(&self.content, &mut bytes, flush)?;
        if status == Status::BufError || bytes.len() == bytes.capacity() {
            return Err(io::Error::other("gzip compression has needed too much space; please report this"));
        }

        let mut crc = Crc::new();
        crc.update(&self.content);
        Ok(Deflated { bytes, crc })
    }
}

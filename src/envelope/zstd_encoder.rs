//! Writes a zstd frame with a checksum. Only [`ZstdEncoder::finish`] ends the frame; dropping the encoder does not.

use std::io::{self, Write};

use zstd_safe::{CCtx, CParameter, ErrorCode, InBuffer, OutBuffer};

/// Compresses everything that is written to it into one zstd frame.
pub struct ZstdEncoder<W> {
    context: CCtx<'static>,
    buffer: Vec<u8>,
    out: W,
}

/// The lowest and the highest level of the library.
pub fn zstd_levels() -> (i64, i64) {
    (i64::from(zstd_safe::min_c_level()), i64::from(zstd_safe::max_c_level()))
}

impl<W: Write> ZstdEncoder<W> {
    /// Starts a frame with the compression level `level`.
    pub fn new(out: W, level: i32) -> io::Result<Self> {
        let mut context = CCtx::try_create().ok_or(io::ErrorKind::OutOfMemory)?;
        for parameter in [CParameter::CompressionLevel(level), CParameter::ChecksumFlag(true)] {
            context.set_parameter(parameter).map_err(zstd_error)?;
        }
        Ok(Self { context, buffer: vec![0; CCtx::out_size()], out })
    }

    /// Compresses on other threads. The output is the same for any number of them. Call this before the first write.
    pub fn on_threads(mut self, threads: usize) -> io::Result<Self> {
        /// More threads would wait for the one that reads, and each holds several windows of data.
        const MAX_THREADS: u32 = 8;

        let threads = u32::try_from(threads).unwrap_or(MAX_THREADS).clamp(1, MAX_THREADS);
        self.context.set_parameter(CParameter::NbWorkers(threads)).map_err(zstd_error)?;
        Ok(self)
    }

    /// Ends the frame and returns the inner writer.
    pub fn finish(mut self) -> io::Result<W> {
        loop {
            let mut output = OutBuffer::around(self.buffer.as_mut_slice());
            let left = self.context.end_stream(&mut output).map_err(zstd_error)?;
            self.out.write_all(output.as_slice())?;
            if left == 0 {
                return Ok(self.out);
            }
        }
    }
}

impl<W: Write> Write for ZstdEncoder<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut input = InBuffer::around(bytes);
        while input.pos() < bytes.len() {
            let mut output = OutBuffer::around(self.buffer.as_mut_slice());
            self.context.compress_stream(&mut output, &mut input).map_err(zstd_error)?;
            self.out.write_all(output.as_slice())?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn zstd_error(code: ErrorCode) -> io::Error {
    io::Error::other(format!("zstd compression failed: {}", zstd_safe::get_error_name(code)))
}

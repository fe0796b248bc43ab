//! Holds the content of a member until the end of the archive shows that no later copy replaces it.

use std::io::{self, Write};
use std::sync::mpsc::sync_channel;
use std::thread::Builder;

use veritar_io::{CHUNK_BYTES, Spool, SpooledPiece};

/// The content is given up if this much of it finds no room in the temporary directory.
const MAX_MEMORY_BYTES: usize = 32 << 20;

/// Beyond this size, decoding the archive again is not slower than writing to a disk and reading from it.
const MAX_SPOOLED_BYTES: u64 = 1 << 30;

const QUEUED_PIECES: usize = 8;

/// The largest pipe that Linux gives to an ordinary user by default.
const PIPE_BYTES: usize = 1 << 20;

pub(super) struct HeldContent {
    spool: Spool,
    pieces: Vec<SpooledPiece>,
    /// The number of bytes that may still be added.
    room: u64,
}

impl HeldContent {
    /// `is_cheap_to_read_again` says that the archive has no layers, so that a temporary file would gain nothing.
    pub(super) fn new(is_cheap_to_read_again: bool) -> Self {
        let in_memory = Spool::MAX_MEMORY_BYTES as u64;
        let room = if is_cheap_to_read_again { 0 } else { Spool::spare_bytes().min(MAX_SPOOLED_BYTES) };
        Self { spool: Spool::default(), pieces: Vec::new(), room: room.max(in_memory) }
    }

    pub(super) fn has_room_for(&self, bytes: u64) -> bool {
        bytes <= self.room && self.spool.memory_bytes() <= MAX_MEMORY_BYTES
    }

    /// Writes the content to standard output through `out`.
    pub(super) fn write_to(self, out: &mut dyn Write) -> io::Result<()> {
        let mut pieces = self.pieces.iter().map(|piece| self.spool.read(piece));
        if self.pieces.len() <= QUEUED_PIECES {
            return pieces.try_for_each(|piece| out.write_all(&piece?));
        }

        // Another thread reads and decrypts, while this one waits for the program that receives the output.
        veritar_io::platform::enlarge_pipe(io::stdout(), PIPE_BYTES);
        std::thread::scope(|scope| {
            let (sender, queue) = sync_channel(QUEUED_PIECES);
            Builder::new()
                .spawn_scoped(scope, move || pieces.try_for_each(|piece| sender.send(piece).map_err(drop)))?;
            queue.into_iter().try_for_each(|piece| out.write_all(&piece?))
        })
    }
}

impl Write for HeldContent {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let piece = bytes.get(..CHUNK_BYTES).unwrap_or(bytes);
        self.pieces.push(self.spool.append(piece));
        self.room = self.room.saturating_sub(piece.len() as u64);
        Ok(piece.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

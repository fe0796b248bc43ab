//! Decompresses a single lz4 frame whose bytes are pushed to the decoder, such as the rows of a table in a dump.

use super::window::Window;
use super::{BlockHeader, Lz4Frame};

const MAGIC: [u8; 4] = [0x04, 0x22, 0x4D, 0x18];

/// The length of the field that precedes a block, and of the end mark.
const BLOCK_HEADER_BYTES: usize = 4;

/// Decodes one lz4 frame that arrives in pieces of any size. A frame with checksums, a content size or a dictionary
/// counts as invalid, because pg_dump writes none of them.
#[derive(Default)]
pub struct PushedLz4Frame {
    /// The start of a header, block or end mark that is not complete yet.
    pending: Vec<u8>,
    state: State,
    window: Window,
}

#[derive(Default)]
enum State {
    #[default]
    AwaitingHeader,
    AwaitingBlock(Lz4Frame),
    Ended,
}

/// The result of reading a header or block that is valid so far.
enum Part {
    Complete { length: usize },
    Incomplete,
}

impl PushedLz4Frame {
    /// Prepares for another frame, and keeps the buffers.
    pub fn reset(&mut self) {
        self.pending.clear();
        self.state = State::AwaitingHeader;
    }

    /// Whether the frame has ended.
    pub fn is_complete(&self) -> bool {
        matches!(self.state, State::Ended)
    }

    /// Passes the content of each complete block to `write`. Returns `None` if the frame is invalid, or if anything
    /// follows it.
    pub fn read(&mut self, input: &[u8], write: &mut impl FnMut(&[u8])) -> Option<()> {
        let mut pending = std::mem::take(&mut self.pending);
        pending.extend_from_slice(input);
        let mut rest = pending.as_slice();
        while !rest.is_empty() {
            let Part::Complete { length } = self.read_part(rest, write)? else { break };
            rest = rest.get(length..)?;
        }

        let consumed = pending.len().saturating_sub(rest.len());
        pending.drain(..consumed);
        self.pending = pending;
        Some(())
    }

    /// Reads the header, block or end mark at the start of `bytes`. Returns `None` if it is invalid.
    fn read_part(&mut self, bytes: &[u8], write: &mut impl FnMut(&[u8])) -> Option<Part> {
        let header = match &self.state {
            State::AwaitingHeader => return self.read_frame_header(bytes),
            State::AwaitingBlock(frame) => frame.parse_block_header(bytes),
            State::Ended => return None,
        };
        match header {
            BlockHeader::Data { size, is_stored } => {
                let length = size.saturating_add(BLOCK_HEADER_BYTES);
                let Some(data) = bytes.get(BLOCK_HEADER_BYTES..length) else { return Some(Part::Incomplete) };
                self.window.decode(data, is_stored)?;
                write(self.window.block());
                Some(Part::Complete { length })
            }
            BlockHeader::EndMark => {
                self.state = State::Ended;
                Some(Part::Complete { length: BLOCK_HEADER_BYTES })
            }
            BlockHeader::Truncated => Some(Part::Incomplete),
            BlockHeader::TooLarge | BlockHeader::AfterLegacyFrame => None,
        }
    }

    fn read_frame_header(&mut self, bytes: &[u8]) -> Option<Part> {
        let Some((magic, descriptor)) = bytes.split_first_chunk::<4>() else { return Some(Part::Incomplete) };
        if *magic != MAGIC {
            return None;
        }
        let Some(parsed) = Lz4Frame::parse(descriptor) else { return Some(Part::Incomplete) };
        let (frame, length) = parsed.ok()?;
        if frame.checksum.is_some() || frame.has_block_checksums || frame.content_size.is_some() {
            return None;
        }

        self.window.begin_frame(frame.max_block_bytes, frame.is_linked);
        self.state = State::AwaitingBlock(frame);
        Some(Part::Complete { length })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINKED: &[u8] = b"\x04\x22\x4d\x18\x40\x40\xc0";
    const INDEPENDENT: &[u8] = b"\x04\x22\x4d\x18\x60\x40\x82";
    const STORED: &[u8] = b"\x04\0\0\x80abcd";
    const EMPTY_STORED: &[u8] = b"\0\0\0\x80";
    /// This block copies the four bytes before it, and adds twelve literals.
    const COPYING: &[u8] = b"\x10\0\0\0\x00\x04\x00\xc0efghijklmnop";
    const END: &[u8] = b"\0\0\0\0";

    /// Returns the content if the frame is valid and complete.
    fn decoded(decoder: &mut PushedLz4Frame, parts: &[&[u8]], piece_bytes: usize) -> Option<Vec<u8>> {
        decoder.reset();
        let mut content = Vec::new();
        for piece in parts.concat().chunks(piece_bytes) {
            decoder.read(piece, &mut |block: &[u8]| content.extend_from_slice(block))?;
        }
        decoder.is_complete().then_some(content)
    }

    /// The expected content is the output of `lz4 -d`.
    #[test]
    fn the_content_does_not_depend_on_the_pieces() {
        let mut decoder = PushedLz4Frame::default();
        for piece_bytes in 1..50 {
            let content = decoded(&mut decoder, &[LINKED, STORED, EMPTY_STORED, COPYING, END], piece_bytes);
            assert_eq!(content.unwrap(), b"abcdabcdefghijklmnop");
        }
    }

    #[test]
    fn damaged_frames_are_refused() {
        const WRONG_CHECKSUM: &[u8] = b"\x04\x22\x4d\x18\x40\x40\xc1";
        let cases: [(&str, &[&[u8]]); 5] = [
            ("header checksum", &[WRONG_CHECKSUM, STORED, END]),
            ("copy from another independent block", &[INDEPENDENT, STORED, COPYING, END]),
            ("copy from the previous frame", &[LINKED, COPYING, END]),
            ("no end mark", &[LINKED, STORED, EMPTY_STORED]),
            ("trailing data", &[LINKED, STORED, END, END]),
        ];
        let mut decoder = PushedLz4Frame::default();
        for (name, parts) in cases {
            for piece_bytes in [1, 100] {
                assert_eq!(decoded(&mut decoder, parts, piece_bytes), None, "{name}");
            }
        }
    }
}

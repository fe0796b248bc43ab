//! Writes a packet whose length is not known in advance, in partial bodies (RFC 9580, section 4.2.1.4).

use std::io::{self, Write};

use super::parts::PART;

/// Takes the body of a packet through [`Write`]. A body that fits into one part is written with its exact length.
/// Without [`finish`](Self::finish), the packet has no end.
pub struct PacketWriter<W> {
    out: W,
    /// The first octet of the packet, until it is written with the first part.
    tag_octet: Option<u8>,
    part_power: u8,
    /// The start of the next part. It is written once it is known whether more follows.
    held: Vec<u8>,
}

impl<W: Write> PacketWriter<W> {
    /// Starts a packet with parts of 2 to the power of `part_power` bytes, which must be from 9 to 30. Nothing is
    /// written yet.
    pub fn new(out: W, tag: u8, part_power: u8) -> Self {
        Self { out, tag_octet: Some(0xC0 | tag), part_power, held: Vec::new() }
    }

    /// Writes the last part, and returns the output.
    ///
    /// # Errors
    /// Writing failed.
    pub fn finish(mut self) -> io::Result<W> {
        let length = u32::try_from(self.held.len()).map_err(io::Error::other)?;
        self.write_held(&length_octets(length))?;
        Ok(self.out)
    }

    /// Begins a part by writing its encoded `length` and the bytes that were held back for it.
    fn write_held(&mut self, length: &[u8]) -> io::Result<()> {
        self.out.write_all(&[self.tag_octet.take().as_slice(), length].concat())?;
        self.out.write_all(&self.held)?;
        self.held.clear();
        Ok(())
    }
}

impl<W: Write> Write for PacketWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let part_bytes = 1_usize << self.part_power;
        let mut rest = bytes;
        // The bytes that complete a part go straight to the output, so large writes are not copied.
        while let Some((end_of_part, later)) = rest.split_at_checked(part_bytes.saturating_sub(self.held.len()))
            && !later.is_empty()
        {
            self.write_held(&[PART | self.part_power])?;
            self.out.write_all(end_of_part)?;
            rest = later;
        }
        self.held.extend_from_slice(rest);
        Ok(bytes.len())
    }

    /// Does nothing, because an incomplete part cannot be written.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The length octets of a packet, or of its last part (RFC 9580, section 4.2.1).
fn length_octets(length: u32) -> Vec<u8> {
    match length {
        0..192 => {
            let [.., low] = length.to_be_bytes();
            vec![low]
        }
        192..8384 => {
            let [.., high, low] = length.saturating_sub(192).to_be_bytes();
            vec![192 | high, low]
        }
        _ => [&[0xFF], length.to_be_bytes().as_slice()].concat(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_are_encoded_as_in_the_examples_of_the_rfc() {
        assert_eq!(length_octets(100), [0x64]);
        assert_eq!(length_octets(1723), [0xC5, 0xFB]);
        assert_eq!(length_octets(100_000), [0xFF, 0x00, 0x01, 0x86, 0xA0]);
    }

    #[test]
    fn parts_do_not_depend_on_the_size_of_writes() {
        let body: Vec<u8> = (0..=250).cycle().take(1025).collect();
        let (first, second, third) = (&body[..512], &body[512..1024], &body[1024..]);
        for (length, expected) in [
            (0, vec![0xCB, 0]),
            (512, [&[0xCB, 0xC1, 0x40], first].concat()),
            (1024, [&[0xCB, 0xE9], first, &[0xC1, 0x40], second].concat()),
            (1025, [&[0xCB, 0xE9], first, &[0xE9], second, &[1], third].concat()),
        ] {
            for write_bytes in [1, 511, 512, 513, 2000] {
                let mut packet = PacketWriter::new(Vec::new(), 11, 9);
                for piece in body[..length].chunks(write_bytes) {
                    packet.write_all(piece).unwrap();
                }
                assert_eq!(packet.finish().unwrap(), expected, "{length} bytes in writes of {write_bytes}");
            }
        }
    }
}

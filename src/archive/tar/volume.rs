//! The headers that `tar --multi-volume` puts at the start of each volume. Without them, the volumes together are one tar.
//!
//! | format | label | rest of a member |
//! |---|---|---|
//! | GNU | a member of type `V` | a member of type `M` |
//! | pax | `GNU.volume.label` in a global header | other `GNU.volume` records there, then a member `GNUFileParts/NAME.NUMBER` |

use veritar_core::to_usize;

use super::extension::is_volume_label;
use super::header::{BLOCK_BYTES, RawHeader};
use super::pax::{PaxRecords, parse_decimal};

/// What a volume says about itself.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VolumeHeader {
    /// Bytes of the headers.
    pub bytes: usize,
    /// The label without the number.
    pub label: Option<Vec<u8>>,
    /// The number of the volume.
    pub number: Option<u64>,
    /// The member that was being written when the volume before was full.
    pub continuation: Option<Continuation>,
    /// Whether a member header follows these.
    pub is_before_header: bool,
}

/// The rest of a member.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Continuation {
    /// Its path; in the GNU format, only the first 100 bytes.
    pub path: Vec<u8>,
    /// Bytes of payload in this and later volumes.
    pub remaining: u64,
    /// Bytes of content in earlier volumes, with the hole that a sparse file begins with.
    pub offset: u64,
}

impl VolumeHeader {
    /// The headers at the start of `input`, if it is a volume and has any.
    #[must_use]
    pub fn parse(input: &[u8]) -> Option<Self> {
        let mut volume = Self::default();
        let first = volume.next(input)?;
        if first.typeflag() == b'g' {
            volume.read_global(input)?;
        } else {
            if first.typeflag() == b'V' {
                volume.set_label(first.name());
                volume.bytes = BLOCK_BYTES;
            }
            if let Some(header) = volume.next(input).filter(|header| header.typeflag() == b'M') {
                let (remaining, offset) = (header.size().ok()?.unsigned()?, header.volume_offset().ok()?.unsigned()?);
                volume.continuation = Some(Continuation { path: header.name().to_vec(), remaining, offset });
                volume.bytes = volume.bytes.checked_add(BLOCK_BYTES)?;
            }
        }
        volume.is_before_header = volume.next(input).is_some();
        (volume.label.is_some() || volume.continuation.is_some()).then_some(volume)
    }

    fn read_global(&mut self, input: &[u8]) -> Option<()> {
        let mut rest = Continuation::default();
        for (_, record) in PaxRecords::new(self.read_extension(input)?) {
            let record = record.ok()?;
            match record.keyword {
                b"GNU.volume.label" => self.set_label(record.value),
                b"GNU.volume.filename" => rest.path = record.value.to_vec(),
                b"GNU.volume.size" => rest.remaining = parse_decimal(record.value)?,
                b"GNU.volume.offset" => rest.offset = parse_decimal(record.value)?,
                _ => {}
            }
        }
        if rest.path.is_empty() {
            return Some(());
        }
        let records = if self.next(input)?.typeflag() == b'x' { self.read_extension(input)? } else { &[] };
        let long_name = PaxRecords::new(records).filter_map(|(_, record)| record.ok()).find(|it| it.keyword == b"path");
        let name = long_name.map_or(self.next(input)?.name(), |record| record.value);
        self.number = self.number.or_else(|| parse_decimal(name.rsplit(|byte| *byte == b'.').next()?));
        self.bytes = self.bytes.checked_add(BLOCK_BYTES)?;
        self.continuation = Some(rest);
        Some(())
    }

    fn next<'a>(&self, input: &'a [u8]) -> Option<RawHeader<'a>> {
        RawHeader::first(input.get(self.bytes..)?).filter(|header| header.is_valid())
    }

    /// Passes over an extension header, and returns its payload.
    fn read_extension<'a>(&mut self, input: &'a [u8]) -> Option<&'a [u8]> {
        let size = to_usize(self.next(input)?.size().ok()?.unsigned()?);
        let start = self.bytes.checked_add(BLOCK_BYTES)?;
        self.bytes = start.checked_add(size.checked_next_multiple_of(BLOCK_BYTES)?)?;
        input.get(start..self.bytes)?.get(..size)
    }

    fn set_label(&mut self, label: &[u8]) {
        let mut words = label.rsplitn(3, |byte| *byte == b' ').filter(|_| is_volume_label(label));
        self.number = words.next().and_then(parse_decimal);
        self.label = words.nth(1).map(<[u8]>::to_vec);
    }
}

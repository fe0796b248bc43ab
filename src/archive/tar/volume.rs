//! Parses the headers that `tar --multi-volume` puts at the start of each volume. Without these headers, the
//! concatenated volumes form an ordinary tar.
//!
//! A volume may have a label, and may continue a member that did not fit into the previous volume:
//!
//! - In the GNU format, the label is a member of type `V`, and the continuation is a member of type `M`.
//! - In the pax format, a global header has the label in `GNU.volume.label`, and describes the continuation in other
//!   `GNU.volume` records. The content follows in a member named `GNUFileParts/NAME.NUMBER`.

use veritar_core::to_usize;

use super::extension::is_volume_label;
use super::header::{BLOCK_BYTES, RawHeader};
use super::pax::{PaxRecords, parse_decimal};

/// The information in the headers at the start of a volume.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VolumeHeader {
    /// The total length of these headers.
    pub bytes: usize,
    /// The label without the number.
    pub label: Option<Vec<u8>>,
    /// The number of the volume.
    pub number: Option<u64>,
    /// The member that was being written when the previous volume became full.
    pub continuation: Option<Continuation>,
    /// Whether a member header directly follows these headers.
    pub is_before_header: bool,
}

/// The part of a member that continues from an earlier volume.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Continuation {
    /// The path of the member. The GNU format stores only its first 100 bytes.
    pub path: Vec<u8>,
    /// Bytes of payload in this and later volumes.
    pub remaining: u64,
    /// The bytes of content in earlier volumes. For a sparse file, this includes a hole at its start.
    pub offset: u64,
}

impl VolumeHeader {
    /// Parses the headers at the start of `input`. Returns `None` if there is neither a numbered label nor a
    /// continuation.
    #[must_use]
    pub fn parse(input: &[u8]) -> Option<Self> {
        let mut volume = Self::default();
        // While the headers are parsed, `volume.bytes` is the offset of the next one.
        let first = volume.next_header(input)?;
        if first.typeflag() == b'g' {
            volume.read_global(input)?;
        } else {
            if first.typeflag() == b'V' {
                volume.set_label(first.name());
                volume.bytes = BLOCK_BYTES;
            }
            if let Some(header) = volume.next_header(input).filter(|header| header.typeflag() == b'M') {
                let remaining = header.size().ok()?.unsigned()?;
                let offset = header.volume_offset().ok()?.unsigned()?;
                volume.continuation = Some(Continuation { path: header.name().to_vec(), remaining, offset });
                volume.bytes = volume.bytes.checked_add(BLOCK_BYTES)?;
            }
        }
        volume.is_before_header = volume.next_header(input).is_some();
        (volume.label.is_some() || volume.continuation.is_some()).then_some(volume)
    }

    /// Reads the headers of a volume in the pax format. Returns `None` if they are malformed.
    fn read_global(&mut self, input: &[u8]) -> Option<()> {
        let mut continuation = Continuation::default();
        for (_, record) in PaxRecords::new(self.read_extension(input)?) {
            let record = record.ok()?;
            match record.keyword {
                b"GNU.volume.label" => self.set_label(record.value),
                b"GNU.volume.filename" => continuation.path = record.value.to_vec(),
                b"GNU.volume.size" => continuation.remaining = parse_decimal(record.value)?,
                b"GNU.volume.offset" => continuation.offset = parse_decimal(record.value)?,
                _ => {}
            }
        }
        if continuation.path.is_empty() {
            return Some(());
        }

        // The name of the `GNUFileParts` member ends in the number of the volume.
        let records = if self.next_header(input)?.typeflag() == b'x' { self.read_extension(input)? } else { &[] };
        let mut valid_records = PaxRecords::new(records).filter_map(|(_, record)| record.ok());
        let long_name = valid_records.find(|record| record.keyword == b"path");
        let member_header = self.next_header(input)?;
        let name = long_name.map_or(member_header.name(), |record| record.value);
        if self.number.is_none() {
            self.number = name.rsplit(|byte| *byte == b'.').next().and_then(parse_decimal);
        }

        self.bytes = self.bytes.checked_add(BLOCK_BYTES)?;
        self.continuation = Some(continuation);
        Some(())
    }

    /// Returns the valid header, if any, that follows the bytes parsed so far.
    fn next_header<'a>(&self, input: &'a [u8]) -> Option<RawHeader<'a>> {
        RawHeader::first(input.get(self.bytes..)?).filter(|header| header.is_valid())
    }

    /// Passes over an extension header, and returns its payload.
    fn read_extension<'a>(&mut self, input: &'a [u8]) -> Option<&'a [u8]> {
        let size = to_usize(self.next_header(input)?.size().ok()?.unsigned()?);
        let start = self.bytes.checked_add(BLOCK_BYTES)?;
        self.bytes = start.checked_add(size.checked_next_multiple_of(BLOCK_BYTES)?)?;
        input.get(start..self.bytes)?.get(..size)
    }

    /// Splits a label of the form `NAME Volume NUMBER`. Any other label is ignored.
    fn set_label(&mut self, label: &[u8]) {
        if !is_volume_label(label) {
            self.number = None;
            self.label = None;
            return;
        }
        let mut parts_from_end = label.rsplitn(3, |byte| *byte == b' ');
        self.number = parts_from_end.next().and_then(parse_decimal);
        // This skips the word `Volume`.
        self.label = parts_from_end.nth(1).map(<[u8]>::to_vec);
    }
}

//! Parses each kind of record. The offsets of the fields are those in section 4.3 of APPNOTE.TXT.

use veritar_core::{bytes_at, le_u16, le_u32, le_u64, to_usize};
use veritar_envelope::{ZIP_DESCRIPTOR, ZipCipher, ZipInflater, ZipMethod, is_bbolt};

use super::metadata::{ExtraFields, Stamp};

/// A 32-bit size or offset with this value is stored in the zip64 extra field instead.
const SEE_ZIP64: u64 = 0xFFFF_FFFF;
const ZIP64_FIELD: u16 = 0x0001;

/// Programs without zip64 store sizes and offsets modulo this number. Such a value is called *wrapped*.
pub(crate) const WRAP: u64 = 1 << 32;

const ENCRYPTED_FLAG: u16 = 1;
/// Marks the "strong encryption" of PKWARE, which veritar does not read.
const STRONG_ENCRYPTION_FLAG: u16 = 1 << 6;

/// With AES, a header has this method, and the real one is in an extra field.
const AES_METHOD: u16 = 99;
const AES_FIELD: u16 = 0x9901;

const DESCRIPTOR_FLAG: u16 = 1 << 3;

/// The kinds of records that begin with a signature.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Record {
    LocalHeader,
    CentralEntry,
    /// The digital signature at the end of the central directory, which is not checked.
    Signature,
    End64,
    Locator64,
    End,
}

impl Record {
    pub(crate) const SIGNATURE_BYTES: usize = 4;
    pub(crate) const END_SIGNATURE: &'static [u8] = b"PK\x05\x06";

    /// Returns the kind of the record that `bytes` begin with.
    pub(crate) fn of(bytes: &[u8]) -> Option<Self> {
        match bytes {
            [b'P', b'K', 3, 4, ..] => Some(Self::LocalHeader),
            [b'P', b'K', 1, 2, ..] => Some(Self::CentralEntry),
            [b'P', b'K', 5, 5, ..] => Some(Self::Signature),
            [b'P', b'K', 6, 6, ..] => Some(Self::End64),
            [b'P', b'K', 6, 7, ..] => Some(Self::Locator64),
            [b'P', b'K', 5, 6, ..] => Some(Self::End),
            _ => None,
        }
    }

    /// The size of the fields that every record of this kind has.
    pub(crate) const fn fixed_bytes(self) -> usize {
        match self {
            Self::LocalHeader => 30,
            Self::CentralEntry => 46,
            Self::Signature => 6,
            Self::End64 => 56,
            Self::Locator64 => 20,
            Self::End => 22,
        }
    }

    /// Computes the size of a record from its fixed fields.
    pub(crate) fn bytes(self, fixed: &[u8]) -> usize {
        let length = |offset| usize::from(le_u16(fixed, offset));
        let variable_bytes = match self {
            Self::LocalHeader => length(26).saturating_add(length(28)),
            Self::CentralEntry => length(28).saturating_add(length(30)).saturating_add(length(32)),
            // The stated size excludes the first 12 bytes. No program adds more to this record than to any other.
            Self::End64 => to_usize(le_u64(fixed, 4).saturating_sub(44).min(u16::MAX.into())),
            Self::Signature => length(4),
            Self::Locator64 => 0,
            Self::End => length(20),
        };
        self.fixed_bytes().saturating_add(variable_bytes)
    }

    /// Returns the record at the start of `bytes`, if it is of this kind and complete.
    pub(crate) fn at_start_of(self, bytes: &[u8]) -> Option<&[u8]> {
        bytes.get(..self.bytes(bytes)).filter(|record| Self::of(record) == Some(self))
    }
}

/// Removes the marker with which an archive begins that was to be split, even if it fitted into one part.
pub(crate) fn without_split_marker(head: &[u8]) -> &[u8] {
    head.strip_prefix(b"PK00").or_else(|| head.strip_prefix(ZIP_DESCRIPTOR)).unwrap_or(head)
}

/// Whether `head` begins a zip archive, which may be empty.
pub(crate) fn is_zip_start(head: &[u8]) -> bool {
    let head = without_split_marker(head);
    let has_signature = matches!(Record::of(head), Some(Record::LocalHeader | Record::End));
    // Text can begin with a signature, but it lacks the small numbers that follow in a real record.
    has_signature && head.iter().take(Record::End.fixed_bytes()).any(|byte| *byte == 0)
}

/// Returns the name of the first member, if that is a deflated bbolt database such as a snapshot of etcd.
pub(crate) fn first_snapshot(head: &[u8]) -> Option<Box<[u8]>> {
    let record = Record::LocalHeader.at_start_of(head)?;
    let Common { method, is_encrypted, name, .. } = LocalHeader::parse(record).common;
    let is_deflated = ZipMethod::from_number(method) == Some(ZipMethod::Deflate) && !is_encrypted;
    (is_deflated && is_bbolt(&ZipInflater::start_of(head.get(record.len()..)?))).then_some(name)
}

/// The checksum and the sizes of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Sums {
    pub(crate) crc: u32,
    pub(crate) compressed_bytes: u64,
    pub(crate) bytes: u64,
}

impl Sums {
    pub(crate) fn wrapped(self) -> Self {
        Self { compressed_bytes: self.compressed_bytes % WRAP, bytes: self.bytes % WRAP, ..self }
    }
}

/// The fields that a local header and a central entry have in common.
#[derive(Debug, Clone)]
pub(crate) struct Common {
    /// The version of the format that a program must support, multiplied by ten.
    pub(crate) needed_version: u8,
    pub(crate) is_encrypted: bool,
    pub(crate) method: u16,
    /// The name as it is stored.
    pub(crate) name: Box<[u8]>,
    /// The name in UTF-8, if an extra field has one.
    pub(crate) unicode_name: Option<Box<[u8]>>,
    pub(crate) stamp: Stamp,
}

impl Common {
    /// Parses `fields`, which begin with the needed version.
    fn parse(fields: &[u8], name: &[u8], extra: ExtraFields<'_>) -> Self {
        Self {
            needed_version: fields.first().copied().unwrap_or_default(),
            is_encrypted: le_u16(fields, 2) & ENCRYPTED_FLAG != 0,
            method: le_u16(fields, 4),
            name: name.into(),
            unicode_name: extra.unicode_name(name).map(Box::from),
            stamp: Stamp::parse(le_u16(fields, 8), le_u16(fields, 6), extra),
        }
    }

    /// The memory that is counted for remembering a member, including the spare capacity of its list.
    pub(crate) fn held_bytes(&self) -> u64 {
        const FIXED_BYTES: usize = 256;

        let unicode_bytes = self.unicode_name.as_ref().map_or(0, |name| name.len());
        veritar_core::to_u64(self.name.len().saturating_add(unicode_bytes).saturating_add(FIXED_BYTES))
    }
}

/// Returns the name and the extra fields of a record. Their two lengths are stored at `lengths_offset`.
fn name_and_extra(record: &[u8], kind: Record, lengths_offset: usize) -> (&[u8], ExtraFields<'_>) {
    let variable = record.get(kind.fixed_bytes()..).unwrap_or_default();
    let (name, rest) = variable.split_at_checked(le_u16(record, lengths_offset).into()).unwrap_or_default();
    (name, ExtraFields(rest.get(..le_u16(record, lengths_offset.saturating_add(2)).into()).unwrap_or_default()))
}

/// Replaces each of the `numbers` that did not fit into 32 bits by the next number in the zip64 `field`.
fn widen<const COUNT: usize>(numbers: [u32; COUNT], field: &[u8]) -> [u64; COUNT] {
    let mut wide = field.as_chunks::<8>().0.iter().copied().map(u64::from_le_bytes);
    numbers.map(u64::from).map(|number| if number == SEE_ZIP64 { wide.next().unwrap_or(number) } else { number })
}

/// The header before the data of a member.
#[derive(Debug, Clone)]
pub(crate) struct LocalHeader {
    pub(crate) common: Common,
    /// It is `None` if the sums follow the data, in a descriptor.
    pub(crate) sums: Option<Sums>,
    pub(crate) flags: u16,
    /// The cipher and the real compression method, if the member is encrypted in a supported way.
    pub(crate) encryption: Option<(ZipCipher, u16)>,
    pub(crate) is_zip64: bool,
    /// Whether an extra field reaches beyond the header. unzip and bsdtar report such a member as damaged.
    pub(crate) has_malformed_field: bool,
}

fn encryption(local_header: &[u8], extra: ExtraFields<'_>) -> Option<(ZipCipher, u16)> {
    let (flags, method) = (le_u16(local_header, 6), le_u16(local_header, 8));
    if flags & (ENCRYPTED_FLAG | STRONG_ENCRYPTION_FLAG) != ENCRYPTED_FLAG {
        return None;
    }
    if method != AES_METHOD {
        // The check byte is the highest one of the CRC, or of the time if the CRC only follows the data.
        let check_byte = *local_header.get(if flags & DESCRIPTOR_FLAG == 0 { 17 } else { 11 })?;
        return Some((ZipCipher::Traditional { check_byte }, method));
    }
    let field = extra.find(AES_FIELD)?;
    let [version @ (1 | 2), 0, b'A', b'E', strength, _, _] = field else { return None };
    let key_bytes = match strength {
        1 => 16,
        2 => 24,
        3 => 32,
        _ => return None,
    };
    Some((ZipCipher::Aes { key_bytes, has_crc: *version == 1 }, le_u16(field, 5)))
}

impl LocalHeader {
    pub(crate) fn parse(record: &[u8]) -> Self {
        let (name, extra) = name_and_extra(record, Record::LocalHeader, 26);
        let zip64 = extra.find(ZIP64_FIELD);
        let sizes = [le_u32(record, 22), le_u32(record, 18)];
        let field = zip64.unwrap_or_default();
        // In a local header, the field should have both sizes even if only one of them needs it.
        let skips_first_size = sizes[0] != u32::MAX && field.len() >= 16;
        let [bytes, compressed_bytes] =
            widen(sizes, if skips_first_size { field.get(8..).unwrap_or_default() } else { field });
        let has_descriptor = le_u16(record, 6) & DESCRIPTOR_FLAG != 0;
        Self {
            common: Common::parse(record.get(4..).unwrap_or_default(), name, extra),
            sums: (!has_descriptor).then_some(Sums { crc: le_u32(record, 14), compressed_bytes, bytes }),
            flags: le_u16(record, 6),
            encryption: encryption(record, extra),
            is_zip64: zip64.is_some(),
            has_malformed_field: extra.is_malformed(),
        }
    }
}

/// The description of a member in the central directory.
#[derive(Debug, Clone)]
pub(crate) struct CentralEntry {
    pub(crate) common: Common,
    pub(crate) sums: Sums,
    /// The offset of the local header.
    pub(crate) offset: u64,
    /// The number of the operating system, which determines the meaning of `attributes`.
    pub(crate) system: u8,
    pub(crate) attributes: u32,
}

impl CentralEntry {
    /// Returns the offset that [`Self::parse`] would find.
    pub(crate) fn offset_in(record: &[u8]) -> u64 {
        match le_u32(record, 42) {
            u32::MAX => Self::parse(record).offset,
            offset => offset.into(),
        }
    }
    pub(crate) fn parse(record: &[u8]) -> Self {
        let (name, extra) = name_and_extra(record, Record::CentralEntry, 28);
        let numbers = [le_u32(record, 24), le_u32(record, 20), le_u32(record, 42)];
        let [bytes, compressed_bytes, offset] = widen(numbers, extra.find(ZIP64_FIELD).unwrap_or_default());
        Self {
            common: Common::parse(record.get(6..).unwrap_or_default(), name, extra),
            sums: Sums { crc: le_u32(record, 16), compressed_bytes, bytes },
            offset,
            system: record.get(5).copied().unwrap_or_default(),
            attributes: le_u32(record, 38),
        }
    }
}

/// The *data descriptor*, which has the sums of a member that was written to a pipe.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Descriptor {
    pub(crate) sums: Sums,
    /// The size of the descriptor itself.
    pub(crate) bytes: usize,
}

impl Descriptor {
    /// The longest descriptor, and the signature of the next record.
    pub(crate) const NEEDED_BYTES: usize = 24 + Record::SIGNATURE_BYTES;

    /// Parses the descriptor at the start of `input`. Returns `None` if it is truncated.
    ///
    /// Its sizes have 32 or 64 bits, and programs disagree on how to announce that. So `seems_wide` only says which
    /// form to try first, and the next record decides.
    pub(crate) fn parse(input: &[u8], seems_wide: bool) -> Option<Self> {
        let start = if input.starts_with(ZIP_DESCRIPTOR) { ZIP_DESCRIPTOR.len() } else { 0 };
        let form = |is_wide: bool| {
            let width = if is_wide { 8 } else { 4 };
            let size = |offset| match is_wide {
                true => bytes_at(input, offset).map(u64::from_le_bytes),
                false => bytes_at(input, offset).map(u32::from_le_bytes).map(u64::from),
            };
            let first_size = start.checked_add(4)?;
            let second_size = first_size.checked_add(width)?;
            let (compressed_bytes, bytes) = (size(first_size)?, size(second_size)?);
            let sums = Sums { crc: le_u32(input, start), compressed_bytes, bytes };
            Some(Self { sums, bytes: second_size.checked_add(width)? })
        };
        let precedes_record = |descriptor: &Self| input.get(descriptor.bytes..).and_then(Record::of).is_some();
        let (likely, other) = (form(seems_wide), form(!seems_wide));
        likely.filter(precedes_record).or(other.filter(precedes_record)).or(likely)
    }
}

/// The summary of the central directory at the end of the archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct End {
    /// The number of this file, if the archive is spread over several. The first is 0.
    pub(crate) disk: u64,
    /// The number of the file in which the central directory begins.
    pub(crate) directory_disk: u64,
    pub(crate) entries_on_disk: u64,
    pub(crate) entries: u64,
    pub(crate) directory_bytes: u64,
    pub(crate) directory_offset: u64,
}

impl End {
    pub(crate) fn parse(record: &[u8]) -> Self {
        Self {
            disk: le_u16(record, 4).into(),
            directory_disk: le_u16(record, 6).into(),
            entries_on_disk: le_u16(record, 8).into(),
            entries: le_u16(record, 10).into(),
            directory_bytes: le_u32(record, 12).into(),
            directory_offset: le_u32(record, 16).into(),
        }
    }

    pub(crate) fn parse_zip64(record: &[u8]) -> Self {
        Self {
            disk: le_u32(record, 16).into(),
            directory_disk: le_u32(record, 20).into(),
            entries_on_disk: le_u64(record, 24),
            entries: le_u64(record, 32),
            directory_bytes: le_u64(record, 40),
            directory_offset: le_u64(record, 48),
        }
    }

    /// Returns the offset of the zip64 end record that a locator states, unless the locator names other files.
    pub(crate) fn located_offset(locator: &[u8]) -> Option<u64> {
        let is_only_file = le_u32(locator, 4) == 0 && le_u32(locator, 16) <= 1;
        is_only_file.then_some(le_u64(locator, 8))
    }

    /// Whether each field of this ordinary record either repeats that of the `wide` zip64 record, or refers to it.
    pub(crate) fn agrees_with(self, wide: Self) -> bool {
        let agrees = |narrow: u64, wide: u64, max: u64| narrow == max || narrow == wide & max;
        agrees(self.disk, wide.disk, u16::MAX.into())
            && agrees(self.directory_disk, wide.directory_disk, u16::MAX.into())
            && agrees(self.entries_on_disk, wide.entries_on_disk, u16::MAX.into())
            && agrees(self.entries, wide.entries, u16::MAX.into())
            && agrees(self.directory_bytes, wide.directory_bytes, SEE_ZIP64)
            && agrees(self.directory_offset, wide.directory_offset, SEE_ZIP64)
    }
}

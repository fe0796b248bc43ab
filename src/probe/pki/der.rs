//! Reads DER (X.690), the binary encoding of keys and certificates, and keeps the offset of every value.
//!
//! Each value consists of a tag, a length and the content, which may contain further values. Lengths are never trusted.
//! Errors never quote the content, because it may be a private key.

use veritar_core::to_usize;

pub(super) const BOOLEAN: u8 = 0x01;
pub(super) const INTEGER: u8 = 0x02;
pub(super) const BIT_STRING: u8 = 0x03;
pub(super) const OCTET_STRING: u8 = 0x04;
pub(super) const NULL: u8 = 0x05;
pub(super) const OID: u8 = 0x06;
pub(super) const UTC_TIME: u8 = 0x17;
pub(super) const GENERALIZED_TIME: u8 = 0x18;
pub(super) const SEQUENCE: u8 = 0x30;
pub(super) const SET: u8 = 0x31;

/// Returns the tag of the field that ASN.1 writes as `[number]`, if the field contains further values.
pub(super) const fn constructed_field(number: u8) -> u8 {
    0xA0 | number
}

/// Returns the tag of the field that ASN.1 writes as `[number]`, if the field contains plain bytes.
pub(super) const fn primitive_field(number: u8) -> u8 {
    0x80 | number
}

/// A parsing error, with its offset from the start of the outermost value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DerError {
    pub(super) offset: usize,
    pub(super) message: String,
}

impl DerError {
    pub(super) fn new(offset: usize, message: impl Into<String>) -> Self {
        Self { offset, message: message.into() }
    }

    /// Converts an offset within an inner value, which begins at `offset`, to an offset in the outer value.
    pub(super) fn shifted(self, offset: usize) -> Self {
        Self { offset: self.offset.saturating_add(offset), ..self }
    }
}

/// Reads one value after another.
#[derive(Clone, Copy)]
pub(super) struct DerReader<'a> {
    bytes: &'a [u8],
    offset: usize,
}

#[derive(Clone, Copy)]
pub(super) struct DerValue<'a> {
    pub(super) tag: u8,
    pub(super) content: &'a [u8],
    /// Tag, length and content.
    pub(super) encoded: &'a [u8],
    pub(super) offset: usize,
}

impl<'a> DerReader<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, offset: 0 }
    }

    /// The tag of the next value.
    pub(super) fn peek(&self) -> Option<u8> {
        self.bytes.first().copied()
    }

    /// The next value, whatever its tag.
    pub(super) fn next(&mut self) -> Result<DerValue<'a>, DerError> {
        let error = |message: &str| DerError::new(self.offset, message);
        let (&tag, rest) = self.bytes.split_first().ok_or_else(|| error("truncated before the value"))?;
        // If the five low bits are all set, the tag continues in further bytes.
        if tag & 0x1F == 0x1F {
            return Err(error("tag longer than one byte, which no key or certificate uses"));
        }
        let (&first, rest) = rest.split_first().ok_or_else(|| error("truncated in the length field"))?;
        // A first byte below 0x80 is the length itself. Otherwise, its low bits count the length bytes that follow.
        let (length, rest) = match first {
            0..0x80 => (usize::from(first), rest),
            0x81..=0x84 => {
                let (digits, rest) = rest
                    .split_at_checked(usize::from(first & 0x7F))
                    .ok_or_else(|| error("truncated in the length field"))?;
                let length = digits.iter().fold(0_u64, |sum, digit| (sum << 8) | u64::from(*digit));
                if length < 0x80 || digits.first() == Some(&0) {
                    return Err(error("length field not in the shortest form, as DER requires"));
                }
                (to_usize(length), rest)
            }
            0x80 => return Err(error("indefinite length (BER), which DER forbids")),
            _ => return Err(error("length field longer than four bytes")),
        };
        let (content, rest) = rest.split_at_checked(length).ok_or_else(|| {
            DerError::new(self.offset, format!("value is truncated: {} of {length} bytes", rest.len()))
        })?;
        let used = self.bytes.len().saturating_sub(rest.len());
        let encoded = self.bytes.get(..used).unwrap_or_default();
        let value = DerValue { tag, content, encoded, offset: self.offset };
        self.bytes = rest;
        self.offset = self.offset.saturating_add(used);
        Ok(value)
    }

    /// Reads the next value, which must have this tag. Errors call the value `name`, for example "serial number".
    pub(super) fn expect(&mut self, tag: u8, name: &str) -> Result<DerValue<'a>, DerError> {
        let offset = self.offset;
        let value = self.next().map_err(|error| DerError::new(error.offset, format!("{name}: {}", error.message)))?;
        if value.tag == tag {
            Ok(value)
        } else {
            Err(DerError::new(offset, format!("{name} has tag 0x{:02X}, expected 0x{tag:02X}", value.tag)))
        }
    }

    /// The next value, if it has this tag.
    pub(super) fn optional(&mut self, tag: u8) -> Result<Option<DerValue<'a>>, DerError> {
        if self.peek() == Some(tag) { self.next().map(Some) } else { Ok(None) }
    }

    /// Fails if anything follows in the value called `name`.
    pub(super) fn expect_end(&self, name: &str) -> Result<(), DerError> {
        if self.bytes.is_empty() {
            return Ok(());
        }
        Err(DerError::new(self.offset, format!("{} bytes of trailing data in the {name}", self.bytes.len())))
    }
}

impl<'a> DerValue<'a> {
    pub(super) fn content_offset(&self) -> usize {
        self.offset.saturating_add(self.encoded.len().saturating_sub(self.content.len()))
    }

    /// Reads the values inside this one.
    pub(super) fn reader(&self) -> DerReader<'a> {
        DerReader { bytes: self.content, offset: self.content_offset() }
    }

    /// The only value inside this one.
    pub(super) fn single(&self, name: &str) -> Result<DerValue<'a>, DerError> {
        let mut reader = self.reader();
        let value = reader.next()?;
        reader.expect_end(name)?;
        Ok(value)
    }

    /// Returns the position of this value within the outermost value.
    pub(super) fn range(&self) -> std::ops::Range<usize> {
        self.offset..self.offset.saturating_add(self.encoded.len())
    }

    /// Returns the position of the content within the outermost value.
    pub(super) fn content_range(&self) -> std::ops::Range<usize> {
        self.content_offset()..self.offset.saturating_add(self.encoded.len())
    }

    /// Returns the bytes of a BIT STRING. Its first byte counts the unused bits at its end, and must be zero.
    pub(super) fn bit_string(&self) -> Result<&'a [u8], DerError> {
        match self.content.split_first() {
            Some((0, bytes)) => Ok(bytes),
            _ => Err(DerError::new(self.offset, "bit string is not a whole number of bytes")),
        }
    }

    /// Returns the bytes of a non-negative INTEGER, big-endian and without leading zeros. DER stores integers in two's
    /// complement, so it needs one leading zero exactly if the top bit of the number is set.
    pub(super) fn unsigned(&self, name: &str) -> Result<&'a [u8], DerError> {
        let error = |problem: &str| DerError::new(self.offset, format!("{name} {problem}"));
        match self.content {
            [] => Err(error("is an empty integer")),
            [first, ..] if *first >= 0x80 => Err(error("is negative")),
            [0, second, ..] if *second < 0x80 => Err(error("is not in the shortest form, as DER requires")),
            [0, rest @ ..] => Ok(rest),
            content => Ok(content),
        }
    }

    /// An INTEGER below 128.
    pub(super) fn small_integer(&self) -> Option<u8> {
        match self.content {
            [value] if *value < 0x80 => Some(*value),
            _ => None,
        }
    }
}

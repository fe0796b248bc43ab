//! Reads the subset of the Protocol Buffers wire format that etcd and SwarmKit use: numbers and byte strings.
//!
//! A message is a sequence of fields. Each begins with a tag, which holds the field number and, in its three lowest
//! bits, the wire type. Tags and most numbers are varints, which store seven bits in each byte.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FieldValue<'a> {
    Number(u64),
    Bytes(&'a [u8]),
    /// A fixed-size number, which etcd and SwarmKit do not use.
    Other,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Malformed;

const WIRE_VARINT: u64 = 0;
const WIRE_FIXED_64: u64 = 1;
const WIRE_BYTES: u64 = 2;
const WIRE_FIXED_32: u64 = 5;

/// The fields of a message that are still to be read.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ProtobufFields<'a>(pub(crate) &'a [u8]);

impl<'a> ProtobufFields<'a> {
    /// Returns the number and value of the next field, or `None` at the end of the message.
    pub(crate) fn next(&mut self) -> Result<Option<(u64, FieldValue<'a>)>, Malformed> {
        if self.0.is_empty() {
            return Ok(None);
        }
        let tag = self.varint()?;
        let value = match tag & 7 {
            WIRE_VARINT => FieldValue::Number(self.varint()?),
            WIRE_FIXED_64 => self.take(8).map(|_| FieldValue::Other)?,
            WIRE_BYTES => {
                let length = self.varint()?;
                FieldValue::Bytes(self.take(usize::try_from(length).map_err(|_| Malformed)?)?)
            }
            WIRE_FIXED_32 => self.take(4).map(|_| FieldValue::Other)?,
            _ => return Err(Malformed),
        };
        match tag >> 3 {
            0 => Err(Malformed),
            number => Ok(Some((number, value))),
        }
    }

    /// Reads a varint. The lowest seven bits come first, and the top bit of each byte says whether another byte
    /// follows.
    pub(crate) fn varint(&mut self) -> Result<u64, Malformed> {
        let mut number = 0;
        for shift in (0..64).step_by(7) {
            let (byte, rest) = self.0.split_first().ok_or(Malformed)?;
            self.0 = rest;
            let bits = u64::from(byte & 0x7F);
            // The tenth byte supplies only the last of the 64 bits.
            if shift == 63 && bits > 1 {
                return Err(Malformed);
            }
            number |= bits << shift;
            if byte & 0x80 == 0 {
                return Ok(number);
            }
        }
        Err(Malformed)
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8], Malformed> {
        let (taken, rest) = self.0.split_at_checked(length).ok_or(Malformed)?;
        self.0 = rest;
        Ok(taken)
    }
}

/// Returns the content of a field, or an empty slice if it is missing. If the field is repeated, the last one is used.
pub(crate) fn bytes_field(bytes: &[u8], wanted: u64) -> Result<&[u8], Malformed> {
    let (mut fields, mut found) = (ProtobufFields(bytes), &[][..]);
    while let Some((field, value)) = fields.next()? {
        match value {
            FieldValue::Bytes(bytes) if field == wanted => found = bytes,
            _ => {}
        }
    }
    Ok(found)
}

/// Returns the value of a numeric field, or 0 if it is missing.
pub(crate) fn number_field(bytes: &[u8], wanted: u64) -> Result<u64, Malformed> {
    let (mut fields, mut found) = (ProtobufFields(bytes), 0);
    while let Some((field, value)) = fields.next()? {
        match value {
            FieldValue::Number(number) if field == wanted => found = number,
            _ => {}
        }
    }
    Ok(found)
}

/// Returns the contents of all fields with the number `wanted`.
pub(crate) fn repeated_field(bytes: &[u8], wanted: u64) -> Result<Vec<&[u8]>, Malformed> {
    let (mut fields, mut found) = (ProtobufFields(bytes), Vec::new());
    while let Some((field, value)) = fields.next()? {
        match value {
            FieldValue::Bytes(bytes) if field == wanted => found.push(bytes),
            _ => {}
        }
    }
    Ok(found)
}

/// Whether the message has a field with content, which may be empty.
pub(crate) fn has_field(bytes: &[u8], wanted: u64) -> Result<bool, Malformed> {
    Ok(!repeated_field(bytes, wanted)?.is_empty())
}

/// Appends a number as [`ProtobufFields::varint`] reads it.
pub(crate) fn push_varint(bytes: &mut Vec<u8>, mut number: u64) {
    while number > 0x7F {
        let [low_byte, ..] = number.to_le_bytes();
        bytes.push(low_byte | 0x80);
        number >>= 7;
    }
    let [low_byte, ..] = number.to_le_bytes();
    bytes.push(low_byte);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_has_at_most_64_bits() {
        let ending_with = |last| ProtobufFields(&[&[0xFF; 9][..], &[last]].concat()).varint();
        assert_eq!((ending_with(1), ending_with(2)), (Ok(u64::MAX), Err(Malformed)));
    }
}

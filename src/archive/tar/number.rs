//! Numeric header fields: octal text, or base-256 if the first byte has its top bit set (GNU, star).

use thiserror::Error;

/// The value of a numeric field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Number {
    /// The value; 0 for a blank field.
    pub value: i64,
    /// Whether the field holds only NULs and spaces.
    pub is_blank: bool,
}

impl Number {
    /// The value, unless it is negative.
    #[must_use]
    pub fn unsigned(self) -> Option<u64> {
        u64::try_from(self.value).ok()
    }
}

/// Why a numeric field cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum NumberError {
    /// A byte that is not an octal digit.
    #[error("byte 0x{0:02x} is not an octal digit")]
    NotOctal(u8),
    /// A byte after the terminator.
    #[error("byte 0x{0:02x} follows the number")]
    TrailingByte(u8),
    /// Text after a leading NUL: GNU tar and Go read it, bsdtar and Python read 0.
    #[error("text follows a leading NUL; some readers read it, others read 0")]
    LeadingNul,
    /// A value of more than 63 bits.
    #[error("value exceeds 63 bits")]
    Overflow,
    /// A device number that no system has.
    #[error("value exceeds 31 bits")]
    DeviceOverflow,
    /// A first byte that starts neither octal text nor a base-256 number.
    #[error("first byte 0x{0:02x} is reserved")]
    ReservedMarker(u8),
}

/// Parses a numeric field.
pub(super) fn parse(field: &[u8]) -> Result<Number, NumberError> {
    parse_common(field).map_or_else(|| parse_any(field), Ok)
}

/// Fast path: 8 or 12 octal digits, the last one or two of them terminators. Each header has six such fields, so eight
/// digits are checked and converted at a time.
fn parse_common(field: &[u8]) -> Option<Number> {
    const ZERO_DIGITS: u64 = 0x3030_3030_3030_3030;
    /// Bits that no octal digit has after `^ ZERO_DIGITS`.
    const NOT_OCTAL: u64 = 0xF8F8_F8F8_F8F8_F8F8;
    /// Bits that neither NUL nor space has.
    const NOT_TERMINATOR: u64 = 0xDF;
    let (front, back) = field.split_last_chunk::<8>()?;
    let back = u64::from_be_bytes(*back);
    let mismatch = |terminator_bits: u32, not_terminator: u64| {
        let digits = u64::MAX << terminator_bits;
        ((back ^ ZERO_DIGITS) & NOT_OCTAL & digits) | (back & not_terminator & !digits)
    };
    let (value, bits) = if mismatch(8, NOT_TERMINATOR) == 0 {
        (octal_value(back >> 8), 21)
    } else if mismatch(16, NOT_TERMINATOR << 8 | NOT_TERMINATOR) == 0 {
        (octal_value(back >> 16), 18)
    } else {
        return None;
    };
    let value = match front.first_chunk::<4>() {
        None if front.is_empty() => value,
        Some(four) if front.len() == 4 => {
            let four = u64::from(u32::from_be_bytes(*four));
            if (four ^ ZERO_DIGITS >> 32) & NOT_OCTAL >> 32 != 0 {
                return None;
            }
            octal_value(four) << bits | value
        }
        _ => return None,
    };
    Some(Number { value: value.cast_signed(), is_blank: false })
}

/// The value of up to eight ASCII octal digits, one per byte: combines pairs of digits, then fours, then all.
fn octal_value(digits: u64) -> u64 {
    let digits = digits & 0x0707_0707_0707_0707;
    let pairs = (digits | digits >> 5) & 0x003F_003F_003F_003F;
    let fours = (pairs | pairs >> 10) & 0x0000_0FFF_0000_0FFF;
    (fours | fours >> 20) & 0x00FF_FFFF
}

/// Slow path: every encoding, byte by byte.
#[cold]
fn parse_any(field: &[u8]) -> Result<Number, NumberError> {
    match field.first() {
        Some(marker) if marker & 0x80 != 0 => parse_base256(field, *marker),
        _ => parse_octal(field),
    }
}

fn parse_octal(field: &[u8]) -> Result<Number, NumberError> {
    let spaces = field.iter().take_while(|byte| **byte == b' ').count();
    let text = field.get(spaces..).unwrap_or_default();
    let mut value: i64 = 0;
    let mut digits: usize = 0;
    for byte in text {
        match byte {
            b'0'..=b'7' => {
                let digit = i64::from(byte.wrapping_sub(b'0'));
                value = value.checked_mul(8).and_then(|v| v.checked_add(digit)).ok_or(NumberError::Overflow)?;
                digits = digits.saturating_add(1);
            }
            0 | b' ' => break,
            other => return Err(NumberError::NotOctal(*other)),
        }
    }
    let rest = text.get(digits..).unwrap_or_default();
    // Bytes after a NUL are leftover memory of the writer; after a space they would be a second number.
    if let Some(other) = rest.iter().take_while(|byte| **byte != 0).find(|byte| **byte != b' ') {
        return Err(NumberError::TrailingByte(*other));
    }
    let next = rest.iter().find(|byte| !matches!(**byte, 0 | b' '));
    // GNU tar skips only one NUL, and refuses anything but a digit after it.
    let second = rest.get(1).filter(|byte| !matches!(**byte, 0 | b' '));
    if digits == 0 && (second.is_some() || next.is_some_and(|byte| matches!(byte, b'0'..=b'7'))) {
        return Err(NumberError::LeadingNul);
    }
    Ok(Number { value, is_blank: digits == 0 })
}

fn parse_base256(field: &[u8], marker: u8) -> Result<Number, NumberError> {
    // star would also use the low six bits of a positive marker, for values that no field needs. Python stops there.
    let mut value: i64 = match marker {
        0x80 => 0,
        0xFF => -1,
        other => return Err(NumberError::ReservedMarker(other)),
    };
    for byte in field.iter().skip(1) {
        value = value.checked_mul(256).and_then(|v| v.checked_add(i64::from(*byte))).ok_or(NumberError::Overflow)?;
    }
    Ok(Number { value, is_blank: false })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(field: &[u8]) -> Result<i64, NumberError> {
        parse(field).map(|number| number.value)
    }

    #[test]
    fn parses_octal_as_writers_pad_it() {
        for (field, expected) in [
            (&b"0000644\0"[..], 0o644),
            (b"000644 \0", 0o644),
            (b"   644 \0", 0o644),
            (b"777777777777", 0o777_777_777_777),
            (b"12\0garbage!", 0o12),
        ] {
            assert_eq!(parse(field), Ok(Number { value: expected, is_blank: false }), "{}", field.escape_ascii());
        }
        for field in [&b"\0\0\0\0\0\0\0\0"[..], b"        ", b"\0\0\0garbage"] {
            assert_eq!(parse(field), Ok(Number { value: 0, is_blank: true }), "{}", field.escape_ascii());
        }
    }

    #[test]
    fn fast_path_agrees_with_slow_path() {
        let fields = [
            &b"0001234\0"[..],
            b"7654321 ",
            b"014134\0 ",
            b"00012345670\0",
            b"7777777777 \0",
            b"777777777777",
            b"12\0",
        ];
        let others = *b"\0 07/8-\x01\x20\x40\x37\x80\xB0\xB7\xFF";
        let mut parsed = 0;
        let mut check = |field: &[u8]| {
            if let Some(number) = parse_common(field) {
                assert_eq!(parse_any(field), Ok(number), "{}", field.escape_ascii());
                parsed += 1;
            }
        };
        for field in fields {
            for first in 0..field.len() {
                for byte in 0..=255 {
                    let mut field = field.to_vec();
                    field[first] = byte;
                    check(&field);
                }
                for (second, byte, other) in (0..first)
                    .flat_map(|second| others.map(|byte| (second, byte)))
                    .flat_map(|(second, byte)| others.map(|other| (second, byte, other)))
                {
                    let mut field = field.to_vec();
                    (field[first], field[second]) = (byte, other);
                    check(&field);
                }
            }
        }
        assert!(parsed > 2000, "{parsed}");
        for field in
            [&b"0001234\0"[..], b"014134\0 ", b"000644 \0", b"00012345670\0", b"13727410000 ", b"7777777777 \0"]
        {
            assert!(parse_common(field).is_some(), "{}", field.escape_ascii());
        }
        for digits in 1..40 {
            let field = [vec![b'7'; digits], vec![0]].concat();
            assert_eq!(parse(&field), parse_any(&field));
        }
    }

    #[test]
    fn rejects_invalid_octal() {
        assert_eq!(value(b"0000844\0"), Err(NumberError::NotOctal(b'8')));
        assert_eq!(value(b"+000044\0"), Err(NumberError::NotOctal(b'+')));
        assert_eq!(value(b"-000044\0"), Err(NumberError::NotOctal(b'-')));
        assert_eq!(value(b"12 34567\0"), Err(NumberError::TrailingByte(b'3')));
        assert_eq!(value(b"\x000001000\0"), Err(NumberError::LeadingNul));
        assert_eq!(value(b"\0x\0\0\0\0\0\0"), Err(NumberError::LeadingNul));
    }

    #[test]
    fn parses_signed_base256() {
        assert_eq!(value(&[0x80, 0, 0, 0, 0, 0, 1, 0]), Ok(256));
        assert_eq!(value(&[0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFE]), Ok(-2));
        assert_eq!(value(&[0x80, 0, 0, 0, 0x7F, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF]), Ok(i64::MAX));
        assert_eq!(value(&[0x80, 0, 0, 0, 0x80, 0, 0, 0, 0, 0, 0, 0]), Err(NumberError::Overflow));
        assert_eq!(value(&[0x81, 0, 0, 0, 0, 0, 0, 1]), Err(NumberError::ReservedMarker(0x81)));
        assert_eq!(value(&[0xC0, 0, 0, 0, 0, 0, 0, 1]), Err(NumberError::ReservedMarker(0xC0)));
    }
}

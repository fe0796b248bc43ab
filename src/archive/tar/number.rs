//! Parses numeric header fields. A field is normally octal text. If its first byte has the top bit set, it is a
//! base-256 number instead. Base 256 is an extension of GNU tar and star.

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
    /// Text follows a leading NUL. GNU tar and Go parse the text, while bsdtar and Python read 0.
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
    match parse_common(field) {
        Some(number) => Ok(number),
        None => parse_any(field),
    }
}

/// Whether a field is text, and has more than spaces and NULs after its digits.
pub(super) fn has_leftovers(field: &[u8]) -> bool {
    let is_text = !matches!(field.first(), Some(0 | 0x80 | 0xFF));
    let mut after_digits =
        field.iter().skip_while(|byte| **byte == b' ').skip_while(|byte| matches!(byte, b'0'..=b'7'));
    is_text && after_digits.any(|byte| !matches!(byte, 0 | b' '))
}

/// The fast path, for a field of 8 or 12 bytes that consists of octal digits and one or two terminators. Each header
/// has six such fields, so eight bytes are checked and converted at a time.
fn parse_common(field: &[u8]) -> Option<Number> {
    const ZERO_DIGITS: u64 = 0x3030_3030_3030_3030;
    /// Bits that no octal digit has after `^ ZERO_DIGITS`.
    const NOT_OCTAL: u64 = 0xF8F8_F8F8_F8F8_F8F8;
    /// Bits that neither NUL nor space has.
    const NOT_TERMINATOR: u64 = 0xDF;

    let (front, back) = field.split_last_chunk::<8>()?;
    let back = u64::from_be_bytes(*back);
    // Whether the low `terminator_bits` of `back` are terminators, and all other bytes are octal digits.
    let has_layout = |terminator_bits: u32, not_terminator: u64| {
        let digit_mask = u64::MAX << terminator_bits;
        let invalid_digits = (back ^ ZERO_DIGITS) & NOT_OCTAL & digit_mask;
        let invalid_terminators = back & not_terminator & !digit_mask;
        (invalid_digits | invalid_terminators) == 0
    };
    // Try seven digits and one terminator, then six digits and two terminators. Each digit gives three bits.
    let (value, bits) = if has_layout(8, NOT_TERMINATOR) {
        (octal_value(back >> 8), 21)
    } else if has_layout(16, NOT_TERMINATOR << 8 | NOT_TERMINATOR) {
        (octal_value(back >> 16), 18)
    } else {
        return None;
    };

    // A field of 12 bytes has four more digits in front.
    let value = match front.first_chunk::<4>() {
        None if front.is_empty() => value,
        Some(four) if front.len() == 4 => {
            let four = u64::from(u32::from_be_bytes(*four));
            if (four ^ (ZERO_DIGITS >> 32)) & (NOT_OCTAL >> 32) != 0 {
                return None;
            }
            octal_value(four) << bits | value
        }
        _ => return None,
    };
    Some(Number { value: value.cast_signed(), is_blank: false })
}

/// Converts up to eight ASCII octal digits, one in each byte. It combines them into pairs, then into groups of four,
/// and then into one number.
fn octal_value(digits: u64) -> u64 {
    let digits = digits & 0x0707_0707_0707_0707;
    let pairs = (digits | digits >> 5) & 0x003F_003F_003F_003F;
    let fours = (pairs | pairs >> 10) & 0x0000_0FFF_0000_0FFF;
    (fours | fours >> 20) & 0x00FF_FFFF
}

/// The slow path, which handles every encoding byte by byte.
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
    // Bytes after a NUL are leftovers from the writer's memory, and are ignored. Bytes after a space would be a second
    // number.
    if let Some(other) = rest.iter().take_while(|byte| **byte != 0).find(|byte| **byte != b' ') {
        return Err(NumberError::TrailingByte(*other));
    }

    // Readers disagree on a field that starts with a NUL but is not blank. GNU tar skips only one NUL, and rejects
    // anything but a digit after it.
    let first_text_byte = rest.iter().find(|byte| !matches!(**byte, 0 | b' '));
    let has_text_after_nul = rest.get(1).is_some_and(|byte| !matches!(*byte, 0 | b' '));
    if digits == 0 && (has_text_after_nul || matches!(first_text_byte, Some(b'0'..=b'7'))) {
        return Err(NumberError::LeadingNul);
    }
    Ok(Number { value, is_blank: digits == 0 })
}

fn parse_base256(field: &[u8], marker: u8) -> Result<Number, NumberError> {
    // The first byte only gives the sign. star can store further bits of the value in it, but no field needs such large
    // values, and Python rejects them.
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
                for second in 0..first {
                    for byte in others {
                        for other in others {
                            let mut field = field.to_vec();
                            field[first] = byte;
                            field[second] = other;
                            check(&field);
                        }
                    }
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

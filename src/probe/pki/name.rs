//! Parses the times and the distinguished names in certificates (RFC 5280).
//!
//! A distinguished name identifies a subject or an issuer by a list of attributes, such as `O=Example, CN=root`.

use jiff::civil::DateTime;
use sha2::{Digest as _, Sha256};
use veritar_core::{escaped_short, to_u64};

use super::der::{DerError, DerReader, DerValue, GENERALIZED_TIME, OID, SEQUENCE, SET, UTC_TIME};
use super::oid;

/// Real names have a few hundred bytes.
const MAX_NAME_BYTES: usize = 64 << 10;

/// The tags of the ASN.1 string types that are not compatible with UTF-8.
const T61_STRING: u8 = 0x14;
const UNIVERSAL_STRING: u8 = 0x1C;
const BMP_STRING: u8 = 0x1E;

/// Decodes a string of any ASN.1 type.
fn decode_string(value: &DerValue<'_>) -> String {
    match value.tag {
        // T61String is read as Latin-1, as OpenSSL does.
        T61_STRING => value.content.iter().map(|byte| char::from(*byte)).collect(),
        // BMPString is big-endian UTF-16.
        BMP_STRING => {
            let units = value.content.chunks(2).map(|pair| match pair {
                [high, low] => u16::from_be_bytes([*high, *low]),
                _ => 0xFFFD,
            });
            char::decode_utf16(units).map(|unit| unit.unwrap_or('\u{FFFD}')).collect()
        }
        // UniversalString is big-endian UTF-32.
        UNIVERSAL_STRING => {
            let units =
                value.content.chunks(4).map(|unit| <[u8; 4]>::try_from(unit).map_or(0xFFFD, u32::from_be_bytes));
            units.map(|unit| char::from_u32(unit).unwrap_or('\u{FFFD}')).collect()
        }
        _ => String::from_utf8_lossy(value.content).into_owned(),
    }
}

/// Returns the type (an object identifier) and the value of each attribute in a name.
fn attributes(name: &[u8]) -> Result<Vec<(Vec<u8>, String)>, DerError> {
    let mut attributes = Vec::new();
    let mut sets = DerReader::new(name).expect(SEQUENCE, "name")?.reader();
    while sets.peek().is_some() {
        let mut set = sets.expect(SET, "name attribute")?.reader();
        while set.peek().is_some() {
            let mut attribute = set.expect(SEQUENCE, "name attribute")?.reader();
            let kind = attribute.expect(OID, "type of a name attribute")?;
            let value = attribute.next()?;
            attribute.expect_end("name attribute")?;
            attributes.push((kind.content.to_vec(), decode_string(&value)));
        }
    }
    Ok(attributes)
}

/// Checks that the value is a name.
pub(super) fn check(name: &DerValue<'_>) -> Result<(), DerError> {
    if name.content.len() > MAX_NAME_BYTES {
        return Err(DerError::new(name.offset, format!("name of {} bytes is too long", name.content.len())));
    }
    attributes(name.encoded).map(drop).map_err(|error| error.shifted(name.offset))
}

/// The name as escaped text, with its attributes in their order: `O=Example, CN=root`.
pub(super) fn display(name: &[u8]) -> String {
    let attributes = attributes(name).unwrap_or_default();
    if attributes.is_empty() {
        return "(no name)".into();
    }
    let attributes: Vec<String> =
        attributes.iter().map(|(kind, value)| format!("{}={value}", oid::attribute(kind))).collect();
    escaped_short(attributes.join(", ").as_bytes())
}

/// The value of the first attribute of this type, such as `CN`.
pub(super) fn attribute(name: &[u8], kind: &str) -> Option<String> {
    let attributes = attributes(name).ok()?;
    attributes.into_iter().find_map(|(oid, value)| (oid::attribute(&oid) == kind).then_some(value))
}

/// Returns a digest that is equal for equal names. As in RFC 5280, string types, case and repeated spaces are ignored.
pub(super) fn digest(name: &[u8]) -> [u8; 32] {
    let mut hash = Sha256::new();
    // Each part is preceded by its length, so that `ab`, `c` and `a`, `bc` have different digests.
    let mut add = |bytes: &[u8]| {
        hash.update(to_u64(bytes.len()).to_be_bytes());
        hash.update(bytes);
    };
    match attributes(name) {
        Ok(attributes) => {
            for (kind, value) in attributes {
                add(&kind);
                add(value.split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase().as_bytes());
            }
        }
        Err(_) => add(name),
    }
    hash.finalize().into()
}

const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);

/// Parses a UTCTime or GeneralizedTime into seconds since 1970.
pub(super) fn parse_time(value: &DerValue<'_>) -> Result<i64, DerError> {
    let error = || DerError::new(value.offset, "invalid time: DER requires YYMMDDHHMMSSZ or YYYYMMDDHHMMSSZ");
    let digits = value.content.strip_suffix(b"Z").filter(|text| text.iter().all(u8::is_ascii_digit));
    let digits = digits.and_then(|text| std::str::from_utf8(text).ok()).ok_or_else(error)?;
    let (year, rest) = match value.tag {
        UTC_TIME => {
            let (year, rest) = digits.split_at_checked(2).ok_or_else(error)?;
            let year: i16 = year.parse().map_err(|_| error())?;
            // A year of two digits lies between 1950 and 2049.
            (year.saturating_add(if year < 50 { 2000 } else { 1900 }), rest)
        }
        GENERALIZED_TIME => {
            let (year, rest) = digits.split_at_checked(4).ok_or_else(error)?;
            (year.parse().map_err(|_| error())?, rest)
        }
        tag => return Err(DerError::new(value.offset, format!("time has tag 0x{tag:02X}"))),
    };

    // The rest is MMDDHHMMSS.
    if rest.len() != 10 {
        return Err(error());
    }
    let two_digits = |index: usize| -> Option<i8> {
        let start = index.checked_mul(2)?;
        rest.get(start..start.checked_add(2)?)?.parse().ok()
    };
    let fields = (two_digits(0), two_digits(1), two_digits(2), two_digits(3), two_digits(4));
    let (Some(month), Some(day), Some(hour), Some(minute), Some(second)) = fields else { return Err(error()) };
    let time = DateTime::new(year, month, day, hour, minute, second, 0).map_err(|_| error())?;
    Ok(time.duration_since(EPOCH).as_secs())
}

/// Formats seconds since 1970 as `2030-01-01T00:00:00Z`.
pub(super) fn format_time(seconds: i64) -> String {
    veritar_core::CertificateTime(seconds).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_has_no_further_digits_and_a_name_is_bounded() {
        let value = |content| DerValue { tag: UTC_TIME, content, encoded: &[SEQUENCE, 0], offset: 0 };
        assert_eq!(parse_time(&value(b"700101000100Z")), Ok(60));
        assert!(parse_time(&value(b"70010100010000Z")).is_err());
        assert!(check(&value(&[0; MAX_NAME_BYTES])).is_ok());
        assert!(check(&value(&[0; MAX_NAME_BYTES + 1])).is_err());
    }
}

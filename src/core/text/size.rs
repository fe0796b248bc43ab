//! Parses and formats sizes. All units are powers of 1024.

use std::fmt;

use super::counted;

const UNITS: [&str; 6] = ["KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];

/// More digits after the point could not change the number of bytes.
const MAX_DECIMALS: usize = 18;

/// The reason why a text is no size.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SizeError {
    /// The text has no known form, or the number is too large.
    Syntax,
    /// The unit is `KB`, `MB` or the like. For coreutils, that is a power of 1000, and for Docker one of 1024.
    AmbiguousUnit,
}

impl fmt::Display for SizeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Syntax => "give a number, optionally with K, M, G or T, such as 4096, 512M or 1.5 GiB",
            Self::AmbiguousUnit => "a unit such as MB could mean a power of 1000 or of 1024; write M or MiB for 1024",
        })
    }
}

impl std::error::Error for SizeError {}

/// Parses a size such as `4096`, `1k`, `512M` or `1.5 KiB`. A fraction of a byte is dropped.
///
/// # Errors
/// The text is not a size, or its unit is ambiguous.
pub fn parse_size(text: &str) -> Result<u64, SizeError> {
    let text = text.trim();
    let number = text.trim_end_matches(|letter: char| letter.is_ascii_alphabetic());
    let unit = unit_bytes(text.get(number.len()..).unwrap_or_default())?;

    let number = number.trim_end();
    let decimals = number.split_once('.').map_or(0, |(_, fraction)| fraction.len());
    if decimals > MAX_DECIMALS || (decimals > 0 && unit == 1) {
        return Err(SizeError::Syntax);
    }
    let digits: u128 = number.replacen('.', "", 1).parse().map_err(|_| SizeError::Syntax)?;
    let divisor: u128 = std::iter::repeat_n(10, decimals).product();
    let bytes = digits.checked_mul(unit).and_then(|scaled| scaled.checked_div(divisor));
    bytes.and_then(|bytes| bytes.try_into().ok()).ok_or(SizeError::Syntax)
}

fn unit_bytes(unit: &str) -> Result<u128, SizeError> {
    let unit = unit.to_ascii_uppercase();
    if ["", "B", "BYTE", "BYTES"].contains(&&*unit) {
        return Ok(1);
    }
    let (letter, rest) = unit.split_at_checked(1).ok_or(SizeError::Syntax)?;
    let (_, power) = UNITS.iter().zip(1..).find(|(name, _)| name.starts_with(letter)).ok_or(SizeError::Syntax)?;
    match rest {
        "" | "I" | "IB" => Ok(1024_u128.pow(power)),
        "B" => Err(SizeError::AmbiguousUnit),
        _ => Err(SizeError::Syntax),
    }
}

/// Formats a size with one decimal, such as `82.9 KiB`.
pub fn human_bytes(bytes: u64) -> String {
    let mut value = bytes;
    let mut unit = None;
    let mut remainder = 0;
    for name in UNITS {
        if value < 1024 {
            break;
        }
        remainder = value % 1024;
        value /= 1024;
        unit = Some(name);
    }
    match unit {
        None => counted(bytes, "byte"),
        Some(unit) => format!("{value}.{} {unit}", remainder * 10 / 1024),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_byte_is_singular() {
        assert_eq!([0, 1, 2, 1024].map(human_bytes), ["0 bytes", "1 byte", "2 bytes", "1.0 KiB"]);
    }

    /// The expected values are those of `numfmt --from=iec` and `--from=iec-i`.
    #[test]
    fn sizes_are_powers_of_1024() {
        for (text, bytes) in [
            ("0", 0),
            ("17 bytes", 17),
            ("1k", 1024),
            ("1.5 KiB", 1536),
            ("512Mi", 536_870_912),
            ("0.25g", 268_435_456),
            ("2T", 2_199_023_255_552),
            ("18446744073709551615", u64::MAX),
        ] {
            assert_eq!(parse_size(text), Ok(bytes), "{text}");
        }
        for text in ["", "K", "-1", "1.5", "1.2.3K", "1KK", "1X", "16E", "1e3", "1,5K"] {
            assert_eq!(parse_size(text), Err(SizeError::Syntax), "{text}");
        }
        assert_eq!(parse_size("5 MB"), Err(SizeError::AmbiguousUnit));
    }
}

//! Parses the records of a pax extended header. A record has the form `LENGTH KEYWORD=VALUE\n`, where the length counts
//! the whole record.

use thiserror::Error;

/// One record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PaxRecord<'a> {
    /// The keyword, which is never empty.
    pub(super) keyword: &'a [u8],
    /// The value, which may contain newlines and NULs. An empty value deletes an earlier one.
    pub(super) value: &'a [u8],
}

/// Why a pax record is malformed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum PaxError {
    /// No decimal length followed by a space.
    #[error("no decimal length and space at its start")]
    Length,
    /// The length exceeds the rest of the header.
    #[error("its length exceeds the header")]
    TooLong,
    /// No newline where the record should end.
    #[error("no newline at its end")]
    NoNewline,
    /// No equals sign.
    #[error("no '='")]
    NoEquals,
    /// Nothing before the equals sign.
    #[error("empty keyword")]
    NoKeyword,
    /// A NUL before the equals sign.
    #[error("NUL in its keyword")]
    NulInKeyword,
}

/// Iterates over the records of one extended header, each with its offset in the payload. The iteration ends after a
/// malformed record, because the start of the next one is unknown.
#[derive(Debug, Clone)]
pub(super) struct PaxRecords<'a> {
    payload: &'a [u8],
    offset: usize,
}

impl<'a> PaxRecords<'a> {
    pub(super) fn new(payload: &'a [u8]) -> Self {
        Self { payload, offset: 0 }
    }
}

impl<'a> Iterator for PaxRecords<'a> {
    type Item = (usize, Result<PaxRecord<'a>, PaxError>);

    fn next(&mut self) -> Option<Self::Item> {
        let offset = self.offset;
        let rest = self.payload.get(offset..).filter(|rest| !rest.is_empty())?;
        match parse_record(rest) {
            Ok((record, length)) => {
                self.offset = offset.saturating_add(length);
                Some((offset, Ok(record)))
            }
            Err(error) => {
                self.offset = self.payload.len();
                Some((offset, Err(error)))
            }
        }
    }
}

/// The first record of `rest`, and its length.
fn parse_record(rest: &[u8]) -> Result<(PaxRecord<'_>, usize), PaxError> {
    // 20 digits hold any 64-bit length.
    let digits = rest.iter().take(20).take_while(|byte| byte.is_ascii_digit()).count();
    let (number, after) = rest.split_at_checked(digits).ok_or(PaxError::Length)?;
    let length: usize = std::str::from_utf8(number).ok().and_then(|text| text.parse().ok()).ok_or(PaxError::Length)?;
    if after.first() != Some(&b' ') {
        return Err(PaxError::Length);
    }
    if length > rest.len() {
        return Err(PaxError::TooLong);
    }

    let body = rest.get(digits.saturating_add(1)..length).ok_or(PaxError::Length)?;
    let Some((b'\n', pair)) = body.split_last() else { return Err(PaxError::NoNewline) };
    let equals = pair.iter().position(|byte| *byte == b'=').ok_or(PaxError::NoEquals)?;
    let (keyword, value) = pair.split_at_checked(equals).ok_or(PaxError::NoEquals)?;
    if keyword.is_empty() {
        return Err(PaxError::NoKeyword);
    }
    if keyword.contains(&0) {
        return Err(PaxError::NulInKeyword);
    }
    Ok((PaxRecord { keyword, value: value.get(1..).unwrap_or_default() }, length))
}

/// Parses a size or an ID: decimal digits only.
pub(super) fn parse_decimal(value: &[u8]) -> Option<u64> {
    let is_digits = !value.is_empty() && value.iter().all(u8::is_ascii_digit);
    if !is_digits {
        return None;
    }
    std::str::from_utf8(value).ok()?.parse().ok()
}

/// Parses a time: decimal seconds with an optional sign and fraction. Returns seconds and nanoseconds.
pub(super) fn parse_time(value: &[u8]) -> Option<(i64, u32)> {
    let text = std::str::from_utf8(value).ok()?;
    let (is_negative, text) = match text.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, text),
    };
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let seconds = i64::try_from(parse_decimal(whole.as_bytes())?).ok()?;

    let mut nanoseconds: u32 = 0;
    if !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    // The fraction is padded or truncated to nine digits.
    for byte in fraction.bytes().chain(std::iter::repeat(b'0')).take(9) {
        nanoseconds = nanoseconds.checked_mul(10)?.checked_add(u32::from(byte.wrapping_sub(b'0')))?;
    }
    match (is_negative, nanoseconds) {
        (false, _) => Some((seconds, nanoseconds)),
        (true, 0) => Some((seconds.checked_neg()?, 0)),
        // -0.25 s is 750 million nanoseconds after second -1.
        (true, _) => Some((seconds.checked_neg()?.checked_sub(1)?, 1_000_000_000_u32.checked_sub(nanoseconds)?)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_may_contain_newlines_and_nuls() {
        let payload = b"11 path=a\n\n7 a=\0\0\n14 mtime=12.5\n";
        let records: Vec<_> = PaxRecords::new(payload).collect();
        assert_eq!(
            records,
            [
                (0, Ok(PaxRecord { keyword: b"path", value: b"a\n" })),
                (11, Ok(PaxRecord { keyword: b"a", value: b"\0\0" })),
                (18, Ok(PaxRecord { keyword: b"mtime", value: b"12.5" })),
            ]
        );
    }

    #[test]
    fn iteration_stops_at_a_malformed_record() {
        for (payload, error) in [
            (&b"path=a\n"[..], PaxError::Length),
            (b" 9 path=a\n", PaxError::Length),
            (b"+9 path=a\n", PaxError::Length),
            (b"99 path=a\n", PaxError::TooLong),
            (b"9 path=ab\n", PaxError::NoNewline),
            (b"7 path\n", PaxError::NoEquals),
            (b"5 =a\n", PaxError::NoKeyword),
            (b"8 a\0b=c\n", PaxError::NulInKeyword),
            (b"2 path=a\n", PaxError::NoNewline),
            (b"1 path=a\n", PaxError::Length),
            (b"0 path=a\n", PaxError::Length),
            (b"99999999999999999999999 a=b\n", PaxError::Length),
        ] {
            let records: Vec<_> = PaxRecords::new(payload).collect();
            assert_eq!(records, [(0, Err(error))], "{:?}", String::from_utf8_lossy(payload));
        }
    }

    #[test]
    fn parses_times_with_sign_and_fraction() {
        assert_eq!(parse_time(b"1350244992.023960108"), Some((1_350_244_992, 23_960_108)));
        assert_eq!(parse_time(b"-0.25"), Some((-1, 750_000_000)));
        assert_eq!(parse_time(b"-1"), Some((-1, 0)));
        assert_eq!(parse_time(b"1.9999999999"), Some((1, 999_999_999)));
        for invalid in [&b""[..], b"1.x", b"+1", b"1e3", b" 1", b"1 "] {
            assert_eq!(parse_time(invalid), None);
        }
    }
}

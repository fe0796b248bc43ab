//! Recognises years and dates in names. `history/series` finds out which day such a date means.
//!
//! The functions accept different forms, and stored names and verdicts depend on each of them. A further form therefore
//! needs a function of its own.

const YEAR_DIGITS: usize = 4;

/// Whether `text` is a year from 2000 to 2099.
#[inline]
pub fn is_year(text: &str) -> bool {
    matches!(text.as_bytes(), [b'2', b'0', b'0'..=b'9', b'0'..=b'9'])
}

/// Returns the offset of the first number that is long enough to contain a year, such as 4 for `shop20300104`.
pub fn year_start(name: &[u8]) -> Option<usize> {
    name.windows(YEAR_DIGITS).position(|window| window.iter().all(u8::is_ascii_digit))
}

/// Whether a number can be a date, with or without a time. Examples are `261221`, `20261221`, `21122026`, and the
/// seconds since 1970.
pub fn is_date_number(digits: &str) -> bool {
    let has_month_at = |at: usize| digits.get(at..at + 2).is_some_and(|month| ("01"..="12").contains(&month));
    match digits.len() {
        6 => has_month_at(2) && digits < "32" && digits.get(4..) < Some("32"),
        10 if ("14".."20").contains(&digits) => true,
        8 | 10 | 12 | 14 => (digits.starts_with("20") && has_month_at(4)) || digits.get(4..6) == Some("20"),
        _ => false,
    }
}

/// Whether `name` contains a date that begins with its year and month, such as `20261201`, `2026.12.01` or the start of
/// `2026-12-full`.
pub fn has_month_date(name: &[u8]) -> bool {
    let starts_with_digits = |text: &[u8]| match text {
        // The digits are `20YYMMDD`.
        [b'2', b'0', rest @ ..] => rest.iter().take_while(|byte| byte.is_ascii_digit()).count() >= 6,
        _ => false,
    };
    tails(name).any(|tail| after_month(tail, b"-_.").is_some() || starts_with_digits(tail))
}

/// Whether `name` contains a date with its day, such as `2026-12-01` or `2026_12_01`. A dot is not accepted as a
/// separator, because `site-2026-12.01` may be a numbered part of a monthly backup.
pub fn has_day_date(name: &[u8]) -> bool {
    tails(name).any(|tail| matches!(after_month(tail, b"-_"), Some([b'0'..=b'3', b'0'..=b'9', ..])))
}

/// Returns the rest of `text` if it begins like `2026-12-`, with any of the `separators`.
fn after_month<'a>(text: &'a [u8], separators: &[u8]) -> Option<&'a [u8]> {
    match text {
        [b'2', b'0', _, _, first, b'0' | b'1', _, second, rest @ ..] => {
            (separators.contains(first) && separators.contains(second)).then_some(rest)
        }
        _ => None,
    }
}

/// Returns `name` from each of its offsets on.
fn tails(name: &[u8]) -> impl Iterator<Item = &[u8]> {
    (0..name.len()).filter_map(move |start| name.get(start..))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn years_have_four_digits() {
        assert!(is_year("2000") && is_year("2099"));
        for text in ["1999", "2100", "202", "20260", "20ab"] {
            assert!(!is_year(text), "{text}");
        }
        assert_eq!(year_start(b"db1-20300104"), Some(4));
        assert_eq!(year_start(b"db1-030-104"), None);
    }

    #[test]
    fn a_number_is_a_date_if_its_month_fits() {
        for digits in ["261221", "20261221", "21122026", "1797904339", "202612210315", "20261221031500"] {
            assert!(is_date_number(digits), "{digits}");
        }
        for digits in ["", "2026", "261321", "261232", "20261321", "2026122", "9797904339"] {
            assert!(!is_date_number(digits), "{digits}");
        }
    }

    #[test]
    fn dates_are_found_anywhere_in_a_name() {
        for (name, has_month, has_day) in [
            ("shop-2026-12-01.sql", true, true),
            ("2026_12_31", true, true),
            ("shop-2026.12.01", true, false),
            ("site-2026-12.01", true, false),
            ("site-2026-12-full", true, false),
            ("shop20261201", true, false),
            ("shop-2026-12", false, false),
            ("shop-2026-21-01", false, false),
            ("", false, false),
        ] {
            assert_eq!(has_month_date(name.as_bytes()), has_month, "{name}");
            assert_eq!(has_day_date(name.as_bytes()), has_day, "{name}");
        }
    }
}

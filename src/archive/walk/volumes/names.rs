//! Checks the counters in the names that `split` gives to its parts, such as `xaa` and `xab`. Nothing else shows the
//! order of such parts.

/// The radix that stands for counters made of the letters `a` to `z`.
const ALPHABETIC: u32 = 26;

/// Whether two names differ only in a counter, and the counter of `next` does not follow that of `previous`.
pub(super) fn skips_counter(previous: &str, next: &str) -> bool {
    // For `<(…)`, shells pass names such as `/dev/fd/63` and `/dev/fd/62`, whose numbers say nothing about the order.
    if previous.starts_with("/dev/") || previous.starts_with("/proc/") {
        return false;
    }

    let (previous, next) = (previous.as_bytes(), next.as_bytes());
    let prefix_length = length_before_counter(previous, next);
    let (previous, next) = (&previous[prefix_length..], &next[prefix_length..]);
    let suffix_length = length_after_counter(previous, next);
    let previous_counter = &previous[..previous.len() - suffix_length];
    let next_counter = &next[..next.len() - suffix_length];

    // When `split` runs out of suffixes, it adds two places. For example, `zaaa` follows `yz`, and `9000` follows `89`.
    if next_counter.len() == previous_counter.len() + 2 {
        return false;
    }

    // Letters only form a counter if there are few of them. Longer runs of letters are words.
    let may_have_letters =
        prefix_length > 0 && previous_counter.len() == next_counter.len() && previous_counter.len() <= 2;
    let radixes: &[u32] = if may_have_letters { &[10, 16, ALPHABETIC] } else { &[10] };

    // The radix is unknown. If the counters are consecutive in any possible radix, no part counts as skipped.
    let mut is_counter = false;
    for &radix in radixes {
        if let (Some(previous), Some(next)) =
            (parse_counter(previous_counter, radix), parse_counter(next_counter, radix))
        {
            if previous.checked_add(1) == Some(next) {
                return false;
            }
            is_counter = true;
        }
    }
    is_counter
}

/// Returns the length of the common prefix of two names, without the digits at its end. Those digits belong to the
/// counter, as in `x1` and `x10`.
fn length_before_counter(previous: &[u8], next: &[u8]) -> usize {
    let common = previous.iter().zip(next).take_while(|(left, right)| left == right).count();
    let digits = previous[..common].iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
    common - digits
}

/// Returns the length of the common suffix of two names, without the digits at its start.
fn length_after_counter(previous: &[u8], next: &[u8]) -> usize {
    let common = previous.iter().rev().zip(next.iter().rev()).take_while(|(left, right)| left == right).count();
    let digits = previous[previous.len() - common..].iter().take_while(|byte| byte.is_ascii_digit()).count();
    common - digits
}

fn parse_counter(counter: &[u8], radix: u32) -> Option<u32> {
    let mut number = 0_u32;
    for &byte in counter {
        let digit = match radix {
            ALPHABETIC if byte.is_ascii_lowercase() => u32::from(byte - b'a'),
            ALPHABETIC => return None,
            _ => char::from(byte).to_digit(radix)?,
        };
        number = number.checked_mul(radix)?.checked_add(digit)?;
    }
    Some(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_of_split_are_followed() {
        for (previous, next) in [
            ("xaa", "xab"),
            ("a.tar.az", "a.tar.ba"),
            ("xazz", "xbaa"),
            ("xyz", "xzaaa"),
            ("x89", "x9000"),
            ("x09", "x10"),
            ("x09", "x0a"),
            ("x9.part", "x10.part"),
            ("b.tar", "b.tar-2"),
            ("first", "third"),
            ("disk1/b.tar", "disk2/b.tar"),
            ("/dev/fd/63", "/dev/fd/62"),
        ] {
            assert!(!skips_counter(previous, next), "{previous} {next}");
        }
        for (previous, next) in
            [("xaa", "xac"), ("xab", "xaa"), ("x1", "x10"), ("x11", "x21"), ("b.001", "b.003"), ("xaa", "xaa")]
        {
            assert!(skips_counter(previous, next), "{previous} {next}");
        }
    }
}

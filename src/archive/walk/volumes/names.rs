//! The counters in the names of parts by `split`: nothing else shows their order.

/// Whether two names differ only in a counter, and that of `next` is not the one after that of `previous`.
pub(super) fn skips_counter(previous: &str, next: &str) -> bool {
    // Shells number the pipes of `<(…)` downwards.
    if previous.starts_with("/dev/") || previous.starts_with("/proc/") {
        return false;
    }
    let (one, two) = (previous.as_bytes(), next.as_bytes());
    let same = |(one, two): &(&u8, &u8)| one == two;
    let digits = |bytes: &mut dyn Iterator<Item = &u8>| bytes.take_while(|byte| byte.is_ascii_digit()).count();
    // Digits that both have belong to the counter: 1 and 10.
    let start = one.iter().zip(two).take_while(same).count();
    let start = start - digits(&mut one.iter().take(start).rev());
    let (one, two) = (one.get(start..).unwrap_or_default(), two.get(start..).unwrap_or_default());
    let end = one.iter().rev().zip(two.iter().rev()).take_while(same).count();
    let end = end - digits(&mut one.iter().skip(one.len() - end));
    let (one, two) = (one.get(..one.len() - end).unwrap_or_default(), two.get(..two.len() - end).unwrap_or_default());
    // When `split` runs out of suffixes, it adds two places: yz, zaaa, or 89, 9000.
    if two.len() == one.len() + 2 {
        return false;
    }
    let number = |counter: &[u8], radix: u32| {
        let digit = |byte: &u8| match radix {
            26 => byte.is_ascii_lowercase().then(|| u32::from(byte - b'a')),
            _ => char::from(*byte).to_digit(radix),
        };
        counter.iter().try_fold(0_u32, |number, byte| number.checked_mul(radix)?.checked_add(digit(byte)?))
    };
    // Longer runs of letters are words.
    let is_short = start > 0 && one.len() == two.len() && one.len() <= 2;
    let radixes = if is_short { &[10, 16, 26][..] } else { &[10] };
    let is_next = |radix: &u32| Some(number(one, *radix)?.checked_add(1) == Some(number(two, *radix)?));
    radixes.iter().filter_map(is_next).max() == Some(false)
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

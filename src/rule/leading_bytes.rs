//! Finds the bytes with which the names that match a glob can begin. That rejects most names without running the glob.

/// The bytes that are allowed at one position.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ByteSet {
    Any,
    /// One bit for each ASCII character.
    Ascii(u128),
    /// All bytes but these ASCII characters.
    Except(u128),
}

impl ByteSet {
    pub(crate) fn contains(self, byte: u8) -> bool {
        match self {
            Self::Any => true,
            Self::Ascii(bits) => bits.checked_shr(byte.into()).is_some_and(|bits| bits & 1 == 1),
            Self::Except(bits) => !Self::Ascii(bits).contains(byte),
        }
    }
}

/// Returns a set for each position at the start of `glob`, and the rest of the glob. The list ends at the first
/// construct that is not a letter, a digit, one of `?._-`, or simple brackets such as `[a-f0-9]` and `[!.]`.
pub(crate) fn leading_bytes(glob: &str) -> (Vec<ByteSet>, &[u8]) {
    let mut sets = Vec::new();
    let mut rest = glob.as_bytes();
    while let Some((set, later)) = first_set(rest) {
        sets.push(set);
        rest = later;
    }
    (sets, rest)
}

/// Returns the bytes with which a name can end. `rest` comes from [`leading_bytes`], and may be like `*[0-9]`.
pub(crate) fn last_byte(rest: &[u8]) -> ByteSet {
    match rest.strip_prefix(b"*").and_then(first_set) {
        Some((set, [])) => set,
        _ => ByteSet::Any,
    }
}

fn first_set(glob: &[u8]) -> Option<(ByteSet, &[u8])> {
    match glob {
        [b'?', rest @ ..] => Some((ByteSet::Any, rest)),
        [b'[', b'!', rest @ ..] => set_in_brackets(rest).map(|(bits, later)| (ByteSet::Except(bits), later)),
        [b'[', rest @ ..] => set_in_brackets(rest).map(|(bits, later)| (ByteSet::Ascii(bits), later)),
        [byte @ (b'.' | b'_' | b'-'), rest @ ..] => Some((ByteSet::Ascii(1 << byte), rest)),
        [byte, rest @ ..] => Some((ByteSet::Ascii(range_bits(*byte, *byte)?), rest)),
        [] => None,
    }
}

/// Reads the text after an opening bracket.
fn set_in_brackets(text: &[u8]) -> Option<(u128, &[u8])> {
    let (mut bits, mut rest) = (0, text);
    loop {
        let (first, last, later) = match rest {
            [b']', later @ ..] if bits != 0 => return Some((bits, later)),
            [b'.', b']', later @ ..] => return Some((bits | 1 << b'.', later)),
            [first, b'-', last, later @ ..] => (*first, *last, later),
            [byte, later @ ..] => (*byte, *byte, later),
            [] => return None,
        };
        bits |= range_bits(first, last)?;
        rest = later;
    }
}

/// Returns `None` unless both ends of the range are letters or digits.
fn range_bits(first: u8, last: u8) -> Option<u128> {
    let is_simple = first.is_ascii_alphanumeric() && last.is_ascii_alphanumeric();
    is_simple.then(|| (first..=last).fold(0, |bits, byte| bits | 1 << byte))
}

#[cfg(test)]
mod tests {
    use globset::{Candidate, Glob, GlobSet};

    use super::*;

    #[test]
    fn no_name_that_globset_accepts_is_rejected() {
        let atoms =
            ["a", "?", "*", "[0-9a-f]", "[ab]", "[!a]", "[^a]", "[a-]", "[]a]", "[a-c-e]", "\\a", "-", ".", "[!.]"];
        let mut rejected = 0;
        for glob in atoms.iter().flat_map(|first| atoms.map(|second| format!("{first}{second}"))) {
            let (sets, oracle) = (leading_bytes(&glob).0, GlobSet::new([Glob::new(&glob).unwrap()]).unwrap());
            let bytes = *b"abdeg5.-]\xc3";
            for name in bytes.iter().flat_map(|first| bytes.map(|second| [*first, second])) {
                if sets.iter().zip(name).any(|(allowed, byte)| !allowed.contains(byte)) {
                    assert!(!oracle.is_match_candidate(&Candidate::from_bytes(&name)), "{glob} {name:?}");
                    rejected += 1;
                } else if sets.len() == 2 && name != *b".." {
                    assert!(oracle.is_match_candidate(&Candidate::from_bytes(&name)), "{glob} {name:?}");
                }
            }
        }
        assert!(rejected > 1000, "{rejected}");
    }
}

//! Holds the digests that a search looks for.

use std::collections::{BTreeMap, HashSet};
use std::str::FromStr;

use crate::digest::{LegacyAlgorithms, LegacyDigests};

/// `veritar find` prints at least this many digits of a SHA-256.
const MIN_DIGITS: usize = 8;
const ALGORITHMS: [(&str, usize); 3] = [("md5", 32), ("sha1", 40), ("sha256", 64)];

/// A digest, or its first digits.
#[derive(Debug, Clone)]
pub struct WantedDigest {
    algorithm: &'static str,
    digits: usize,
    /// The digits, followed by zeros.
    value: [u8; 32],
}

impl WantedDigest {
    /// Returns the digests in a line of a list, whatever separates them.
    pub fn in_line(line: &str) -> Vec<Self> {
        // In the format of BSD, the name of the file comes first.
        let is_tagged = ["MD5", "SHA"].iter().any(|tag| line.starts_with(tag));
        let line = line.rsplit_once(") = ").filter(|_| is_tagged).map_or(line, |(_, digest)| digest);
        let words = line.split(|letter: char| !letter.is_ascii_alphanumeric());
        let whole = words.filter(|word| ALGORITHMS.iter().any(|(_, digits)| *digits == word.len()));
        let digests: Vec<Self> = whole.filter_map(|word| word.parse().ok()).collect();
        if digests.is_empty() { line.parse().into_iter().collect() } else { digests }
    }
}

impl FromStr for WantedDigest {
    type Err = &'static str;

    fn from_str(typed: &str) -> Result<Self, Self::Err> {
        const HELP: &str = "give the hexadecimal digits that sha256sum, sha1sum or md5sum prints";

        // gpg and certutil write a complete digest in groups.
        let joined: String = typed.split_whitespace().collect();
        let is_complete = ALGORITHMS.iter().any(|(_, length)| *length == joined.len());
        let typed = if is_complete { &joined } else { typed.trim() }.to_ascii_lowercase();
        let by_length =
            ALGORITHMS.into_iter().find(|(_, length)| *length == typed.len()).map_or("sha256", |(name, _)| name);
        let (name, digits) = typed.split_once(':').unwrap_or((by_length, &typed));
        let fits = |(known, length): &(&str, usize)| *known == name && (MIN_DIGITS..=*length).contains(&digits.len());
        let (algorithm, _) = ALGORITHMS.into_iter().find(fits).ok_or(HELP)?;
        Ok(Self { algorithm, digits: digits.len(), value: parse_digits(digits).ok_or(HELP)? })
    }
}

fn parse_digits(digits: &str) -> Option<[u8; 32]> {
    let mut value = [0; 32];
    for (position, digit) in digits.chars().enumerate() {
        let shift = if position % 2 == 0 { 4 } else { 0 };
        *value.get_mut(position / 2)? |= u8::try_from(digit.to_digit(16)?).ok()? << shift;
    }
    Some(value)
}

/// A set of digests, by their algorithm and their number of digits.
#[derive(Debug, Default)]
pub struct WantedDigests(BTreeMap<(&'static str, usize), HashSet<[u8; 32]>>);

impl WantedDigests {
    /// Adds a digest.
    pub fn insert(&mut self, digest: &WantedDigest) {
        self.0.entry((digest.algorithm, digest.digits)).or_default().insert(digest.value);
    }

    /// Returns the algorithms that are needed besides SHA-256.
    pub fn legacy_algorithms(&self) -> LegacyAlgorithms {
        let has = |name: &str| self.0.keys().any(|(algorithm, _)| *algorithm == name);
        LegacyAlgorithms { md5: has("md5"), sha1: has("sha1") }
    }

    /// Whether one of them is the start of this SHA-256.
    pub fn has_sha256(&self, sha256: &[u8; 32]) -> bool {
        self.has("sha256", sha256)
    }

    pub(super) fn has_any(&self, digests: &LegacyDigests) -> bool {
        digests.iter().any(|(algorithm, digits)| parse_digits(digits).is_some_and(|value| self.has(algorithm, &value)))
    }

    fn has(&self, algorithm: &str, value: &[u8; 32]) -> bool {
        self.0.iter().filter(|((own, _), _)| *own == algorithm).any(|((_, digits), wanted)| {
            let mut start = *value;
            start[digits.div_ceil(2)..].fill(0);
            if digits % 2 == 1 {
                start[digits / 2] &= 0xF0;
            }
            wanted.contains(&start)
        })
    }
}

//! Defines what a search looks for.

use std::str::FromStr;

use regex::bytes::{Regex, RegexBuilder};
use veritar_core::{Entry, Timestamp, known_size};

use crate::compare::members::NamePattern;

/// `veritar find` prints at least this many digits of a SHA-256.
const MIN_DIGITS: usize = 8;
const ALGORITHMS: [(&str, usize); 3] = [("md5", 32), ("sha1", 40), ("sha256", 64)];

/// The conditions that a member must all fulfil.
#[derive(Debug)]
pub struct Query {
    /// The pattern for its path.
    pub name: NamePattern,
    /// The expression that one of its lines must match.
    pub content: Option<Regex>,
    /// The digest of its content.
    pub digest: Option<WantedDigest>,
    /// Whether inner archives and compressed members are searched too.
    pub is_nested: bool,
    /// The limits for its modification time and size.
    pub bounds: MemberBounds,
}

/// Selects members by their modification time and size.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MemberBounds {
    /// The earliest time that is selected.
    pub since: Option<Timestamp>,
    /// The earliest time that is too late.
    pub before: Option<Timestamp>,
    /// The smallest size that is selected.
    pub min_bytes: Option<u64>,
    /// The largest size that is selected.
    pub max_bytes: Option<u64>,
}

impl MemberBounds {
    /// Whether there is any limit.
    pub fn is_set(&self) -> bool {
        *self != Self::default()
    }

    /// Whether a member is within all limits. A limit for the size selects only files, including those whose header
    /// does not state a size.
    pub fn admit(&self, entry: &Entry<'_>) -> bool {
        let is_in_time = self.since.is_none_or(|since| entry.mtime >= since)
            && self.before.is_none_or(|before| entry.mtime < before);
        if self.min_bytes.is_none() && self.max_bytes.is_none() {
            return is_in_time;
        }
        let sizes = self.min_bytes.unwrap_or(0)..=self.max_bytes.unwrap_or(u64::MAX);
        is_in_time && entry.kind.is_file() && known_size(entry.size).is_none_or(|size| sizes.contains(&size))
    }
}

impl Query {
    /// Compiles an expression for [`Self::content`].
    ///
    /// # Errors
    /// The expression is invalid or too large.
    pub fn expression(typed: &str, ignore_case: bool) -> Result<Regex, regex::Error> {
        RegexBuilder::new(typed).multi_line(true).crlf(true).case_insensitive(ignore_case).build()
    }

    /// Whether the headers and the SHA-256 of the outermost members are not enough to answer the query.
    pub fn is_deep(&self) -> bool {
        let needs_other_digest = self.digest.as_ref().is_some_and(|digest| digest.algorithm != "sha256");
        self.content.is_some() || self.is_nested || needs_other_digest
    }

    pub(super) fn needs_content(&self) -> bool {
        self.content.is_some() || self.digest.is_some()
    }
}

/// A digest, or its first digits.
#[derive(Debug, Clone)]
pub struct WantedDigest {
    /// The name of the algorithm, such as `sha256`.
    pub algorithm: &'static str,
    digits: String,
}

impl WantedDigest {
    /// Whether it is the start of this SHA-256.
    pub fn is_sha256(&self, sha256: &[u8; 32]) -> bool {
        let actual = sha256.iter().flat_map(|byte| [byte >> 4, byte & 0xf]).map(|digit| Some(u32::from(digit)));
        let wanted = self.digits.chars().map(|digit| digit.to_digit(16));
        self.algorithm == "sha256" && wanted.zip(actual).all(|(wanted, actual)| wanted == actual)
    }

    /// Whether it is among `digests`, each of which is an algorithm and its digits.
    pub fn is_in(&self, mut digests: impl Iterator<Item = (&'static str, String)>) -> bool {
        digests.any(|(algorithm, digits)| algorithm == self.algorithm && digits.starts_with(&self.digits))
    }
}

impl FromStr for WantedDigest {
    type Err = &'static str;

    fn from_str(typed: &str) -> Result<Self, Self::Err> {
        let typed = typed.trim().to_ascii_lowercase();
        let by_length =
            ALGORITHMS.into_iter().find(|(_, length)| *length == typed.len()).map_or("sha256", |(name, _)| name);
        let (name, digits) = typed.split_once(':').unwrap_or((by_length, &typed));
        let is_hexadecimal = digits.bytes().all(|digit| digit.is_ascii_hexdigit());
        let fitting = ALGORITHMS
            .into_iter()
            .find(|(known, length)| *known == name && is_hexadecimal && (MIN_DIGITS..=*length).contains(&digits.len()));
        let (algorithm, _) = fitting.ok_or("give the hexadecimal digits that sha256sum, sha1sum or md5sum prints")?;
        Ok(Self { algorithm, digits: digits.to_owned() })
    }
}

//! Defines what a search looks for.

use regex::bytes::{Regex, RegexBuilder};
use veritar_core::{Entry, Timestamp, known_size};

use super::digests::WantedDigests;
use crate::compare::members::NamePattern;

/// The conditions that a member must all fulfil.
#[derive(Debug)]
pub struct Query {
    /// The pattern for its path.
    pub name: NamePattern,
    /// The expression that one of its lines must match.
    pub content: Option<Regex>,
    /// The digests, one of which its content must have.
    pub digest: Option<WantedDigests>,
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
        let needs_other_digest = self.digest.as_ref().is_some_and(|wanted| wanted.legacy_algorithms().any());
        self.content.is_some() || self.opens_inner_archives() || needs_other_digest
    }

    /// Whether all inner archives are searched, or those that the pattern names.
    pub fn opens_inner_archives(&self) -> bool {
        self.is_nested || self.name.names_inner_archive()
    }

    /// Whether the content of a member decides if it matches.
    pub fn needs_content(&self) -> bool {
        self.content.is_some() || self.digest.is_some()
    }
}

//! Reads SQL comments between `/*` and `*/`.
//!
//! PostgreSQL allows comments to nest. MySQL executes the content of a comment that starts with `!` and an optional
//! minimum server version, as in `/*!40101 SET … */`. MariaDB also executes `/*M!…*/`.

use super::dialect::Dialect;

/// The length of the longest prefix that marks a comment as code: `M!` and six digits.
const MAX_PREFIX_BYTES: usize = 8;

/// No server has this version, so a comment that requires it is never executed.
const NO_VERSION: &[u8] = b"999999";

#[derive(Default)]
pub(super) struct Comment {
    can_nest: bool,
    /// Whether the bytes so far could be the prefix that marks the comment as code.
    may_be_code: bool,
    /// The part of that prefix that has been read.
    prefix: Vec<u8>,
    /// The number of enclosing comments that are still open.
    enclosing_comments: usize,
    previous_byte: u8,
}

impl Comment {
    /// Creates a reader for the text that follows `/*`.
    pub(super) fn new(dialect: Dialect) -> Self {
        Self { can_nest: dialect == Dialect::Postgres, may_be_code: dialect == Dialect::Mysql, ..Self::default() }
    }

    /// Returns the number of bytes consumed, and whether code follows them. That is the case after `*/`, and after the
    /// prefix of a comment that MySQL executes.
    pub(super) fn read(&mut self, bytes: &[u8]) -> (usize, bool) {
        let mut used = 0_usize;
        for byte in bytes {
            if self.may_be_code {
                if self.continues_prefix(*byte) {
                    self.prefix.push(*byte);
                    used = used.saturating_add(1);
                    continue;
                }
                self.may_be_code = false;
                let is_executed = self.prefix.contains(&b'!') && !self.prefix.ends_with(NO_VERSION);
                if is_executed {
                    return (used, true);
                }
            }
            used = used.saturating_add(1);
            match (std::mem::replace(&mut self.previous_byte, *byte), *byte) {
                (b'*', b'/') if self.enclosing_comments == 0 => return (used, true),
                (b'*', b'/') => self.enclosing_comments = self.enclosing_comments.saturating_sub(1),
                (b'/', b'*') if self.can_nest => self.enclosing_comments = self.enclosing_comments.saturating_add(1),
                _ => continue,
            }
            // The second character of a delimiter must not also begin another one, as it would in `/*/`.
            self.previous_byte = 0;
        }
        (used, false)
    }

    /// Whether the byte continues the prefix of an executable comment, which is `!` or `M!` followed by digits.
    fn continues_prefix(&self, byte: u8) -> bool {
        self.prefix.len() < MAX_PREFIX_BYTES
            && match self.prefix.as_slice() {
                [] => matches!(byte, b'!' | b'M'),
                [b'M'] => byte == b'!',
                _ => byte.is_ascii_digit(),
            }
    }
}

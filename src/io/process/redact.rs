//! Removes secrets from the output of a program.
//!
//! A secret is found in its plain form, quoted as in JSON and Go, percent-encoded, and in base64. Each line of a
//! multi-line secret is treated as a secret of its own.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use memchr::memmem::Finder;
use veritar_core::{Secret, percent_encoded};
use zeroize::Zeroizing;

use super::command::REDACTED;

/// Lines of a multi-line secret that are shorter than this, such as a single brace, are not redacted.
const MIN_LINE_BYTES: usize = 4;

/// A value that only looks like a password is searched for if it has this length. Shorter ones, such as `true`, occur
/// in any message by chance.
const MIN_GUESSED_BYTES: usize = 5;

/// No further values are searched for once there are this many patterns, so that the time for a line stays bounded.
const MAX_PATTERNS: usize = 512;

/// Replaces secrets by [`REDACTED`].
#[derive(Default)]
pub struct Redactor {
    /// The byte strings to search for. None of them contains a line break.
    patterns: Vec<Zeroizing<Vec<u8>>>,
}

impl Redactor {
    /// Creates a redactor for these secrets.
    pub fn new<'a>(secrets: impl Iterator<Item = &'a Secret>) -> Self {
        let mut patterns: Vec<Zeroizing<Vec<u8>>> = Vec::new();
        for secret in secrets {
            let is_break = |byte: &u8| matches!(byte, b'\n' | b'\r');
            let lines: Vec<&[u8]> = secret.reveal().split(is_break).filter(|line| !line.is_empty()).collect();
            for line in &lines {
                if lines.len() > 1 && line.trim_ascii().len() < MIN_LINE_BYTES {
                    continue;
                }
                for text in [*line, line.trim_ascii()].into_iter().filter(|text| !text.is_empty()) {
                    let forms = [text.to_vec(), quoted(text), percent_encoded(text).into_bytes()];
                    patterns.extend(forms.map(Zeroizing::new));
                }
            }
            // The base64 pattern omits the final line break of the secret. If a program encodes the secret with its
            // line break, the result can differ from the pattern in the last character.
            let whole = secret.reveal().trim_ascii_end();
            if whole.len() >= MIN_LINE_BYTES {
                patterns.push(Zeroizing::new(STANDARD_NO_PAD.encode(whole).into_bytes()));
            }
        }

        patterns.sort_unstable_by(|a, b| a.as_slice().cmp(b.as_slice()));
        patterns.dedup_by(|a, b| a.as_slice() == b.as_slice());
        Self { patterns }
    }

    /// Also searches for the `values` that only a name or an option marks as passwords. A path is none, even in `PWD`.
    pub(super) fn add_guessed(&mut self, values: &[Secret]) {
        let is_searched =
            |value: &&Secret| value.reveal().len() >= MIN_GUESSED_BYTES && !value.reveal().starts_with(b"/");
        for pattern in Self::new(values.iter().filter(is_searched)).patterns {
            if self.patterns.len() < MAX_PATTERNS && !self.patterns.contains(&pattern) {
                self.patterns.push(pattern);
            }
        }
    }

    /// Returns the length of the longest pattern.
    pub(super) fn longest(&self) -> usize {
        self.patterns.iter().map(|pattern| pattern.len()).max().unwrap_or(0)
    }

    /// Returns the start and end of each secret in `line`. The ranges are sorted, and overlapping ones are merged.
    fn ranges(&self, line: &[u8]) -> Vec<(usize, usize)> {
        let mut ranges = Vec::new();
        for pattern in &self.patterns {
            let finder = Finder::new(pattern.as_slice());
            let mut from = 0;
            // The search resumes one byte after each match, because occurrences may overlap.
            while let Some(offset) = line.get(from..).and_then(|rest| finder.find(rest)) {
                ranges.push((from + offset, from + offset + pattern.len()));
                from += offset + 1;
            }
        }
        ranges.sort_unstable();

        let mut merged: Vec<(usize, usize)> = Vec::new();
        for (from, to) in ranges {
            match merged.last_mut() {
                Some(last) if from <= last.1 => last.1 = last.1.max(to),
                _ => merged.push((from, to)),
            }
        }
        merged
    }

    /// Returns a place near `position` at which an unfinished `line` can be split without splitting a secret. If
    /// `position` is inside a secret, the start of that secret is returned. For a secret at the very start of the line,
    /// its end is returned instead.
    pub(super) fn cut(&self, line: &[u8], position: usize) -> usize {
        match self.ranges(line).into_iter().find(|(from, to)| *from < position && position < *to) {
            Some((0, to)) => to,
            Some((from, _)) => from,
            None => position,
        }
    }

    /// Returns `line` with [`REDACTED`] in place of secrets.
    pub fn redact(&self, line: &[u8]) -> Vec<u8> {
        let mut redacted = Vec::with_capacity(line.len());
        let mut position = 0;
        for (from, to) in self.ranges(line) {
            redacted.extend_from_slice(line.get(position..from).unwrap_or_default());
            redacted.extend_from_slice(REDACTED.as_bytes());
            position = to;
        }
        redacted.extend_from_slice(line.get(position..).unwrap_or_default());
        redacted
    }
}

/// Escapes quotes and backslashes as in a JSON string, or as Go's `%q` does.
fn quoted(bytes: &[u8]) -> Vec<u8> {
    let escape = |byte: &u8| if matches!(byte, b'"' | b'\\') { vec![b'\\', *byte] } else { vec![*byte] };
    bytes.iter().flat_map(escape).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn redacted(secret: &str, line: &str) -> String {
        let secret = Secret::new(secret.as_bytes().to_vec());
        String::from_utf8(Redactor::new([&secret].into_iter()).redact(line.as_bytes())).unwrap()
    }

    #[test]
    fn secrets_are_redacted_in_all_encodings() {
        assert_eq!(redacted("horse\n", "got horse, horse"), "got [secret], [secret]");
        assert_eq!(redacted("x", "axb"), "a[secret]b");
        assert_eq!(redacted("aba", "1ababa2"), "1[secret]2");
        assert_eq!(redacted("p\"w\\d", r#"bad "p\"w\\d" given"#), r#"bad "[secret]" given"#);
        assert_eq!(redacted("p@s/s", "https://me:p%40s%2Fs@host"), "https://me:[secret]@host");
        // The token is the output of `printf %s correct | base64`.
        assert_eq!(redacted("correct\n", "token Y29ycmVjdA=="), "token [secret]==");
        assert_eq!(redacted("first line\n}\nlast line\n", "{first line} last line"), "{[secret]} [secret]");
        assert_eq!(redacted("", "nothing to hide"), "nothing to hide");
    }

    #[test]
    fn cuts_do_not_split_secrets() {
        let secret = Secret::new(b"horse".to_vec());
        let redactor = Redactor::new([&secret].into_iter());
        assert_eq!(redactor.cut(b"a horse b", 4), 2);
        assert_eq!(redactor.cut(b"a horse b", 2), 2);
        assert_eq!(redactor.cut(b"a horse b", 7), 7);
        assert_eq!(redactor.cut(b"horse b", 3), 5);
    }
}

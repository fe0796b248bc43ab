//! Joins the checksums that certutil and gpg write in groups, or spread over several lines.
//!
//! ```text
//! SHA256 hash of site.tar:                            certutil -hashfile; old versions add spaces to the digest
//! DIGEST
//!
//! site.tar: 1A2B3C4D 1A2B3C4D 1A2B3C4D 1A2B3C4D       gpg --print-md; --print-mds adds `SHA256 =`
//!           1A2B3C4D 1A2B3C4D 1A2B3C4D 1A2B3C4D
//! ```

/// gpg writes at most this many digits without a space.
const MAX_GROUP_DIGITS: usize = 8;

/// The lengths of an MD5 and a SHA-512.
const MIN_DIGITS: usize = 32;
const MAX_DIGITS: usize = 128;

/// An entry whose digest may continue on the next line.
#[derive(Debug)]
pub(super) struct OpenEntry {
    writer: Writer,
    algorithm: Vec<u8>,
    name: Vec<u8>,
    digits: Vec<u8>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Writer {
    Certutil,
    Gpg,
    /// Nothing can follow, because the line is too short for gpg to have wrapped it.
    Finished,
}

impl OpenEntry {
    /// Returns the entry that `line` begins, if it looks like one.
    pub(super) fn begin(line: &[u8]) -> Option<Self> {
        let Some(colon) = memchr::memrchr(b':', line) else { return Self::begin_without_name(line) };
        let (subject, rest) = (line.get(..colon)?, line.get(colon..)?.strip_prefix(b":")?);

        if let Some((algorithm, name)) = split_once(subject, b" hash of ")
            && rest.trim_ascii().is_empty()
        {
            return Some(Self::new(Writer::Certutil, algorithm, name, b""));
        }
        let (algorithm, groups) = split_once(rest, b"=").unwrap_or((b"", rest));
        has_only_groups(groups, MAX_GROUP_DIGITS).then(|| Self::new(Writer::Gpg, algorithm, subject, groups))
    }

    /// gpg writes no name for its standard input.
    fn begin_without_name(line: &[u8]) -> Option<Self> {
        if !has_only_groups(line, MAX_GROUP_DIGITS) {
            return None;
        }
        let is_wrapped = line.split(u8::is_ascii_whitespace).any(|group| group.len() == MAX_GROUP_DIGITS);
        let entry = Self::new(if is_wrapped { Writer::Gpg } else { Writer::Finished }, b"", b"", line);
        (entry.digits.len() >= MIN_DIGITS).then_some(entry)
    }

    fn new(writer: Writer, algorithm: &[u8], name: &[u8], groups: &[u8]) -> Self {
        let digits = groups.iter().copied().filter(u8::is_ascii_hexdigit).collect();
        Self { writer, algorithm: algorithm.trim_ascii().to_vec(), name: name.to_vec(), digits }
    }

    /// Adds `line` if it continues the digest, and returns whether it does.
    pub(super) fn continue_with(&mut self, line: &[u8]) -> bool {
        let max_digits = match self.writer {
            Writer::Certutil => MAX_DIGITS,
            Writer::Gpg if self.digits.len() < MAX_DIGITS => MAX_GROUP_DIGITS,
            Writer::Gpg | Writer::Finished => return false,
        };
        let line = line.trim_ascii();
        if line.is_empty() || !has_only_groups(line, max_digits) {
            return false;
        }
        self.digits.extend(line.iter().filter(|byte| byte.is_ascii_hexdigit()));

        if self.writer == Writer::Certutil {
            self.writer = Writer::Finished;
            let is_old_version = line.contains(&b' ');
            if let Some(name) = self.name.strip_prefix(b"file ").filter(|_| is_old_version) {
                self.name = name.to_vec();
            }
        }
        true
    }

    /// Returns the entry as `sha256sum` would write it, or `None` if it has turned out to have no digest.
    pub(super) fn joined(&self) -> Option<Vec<u8>> {
        let Self { algorithm, name, digits, .. } = self;
        if digits.len() <= MAX_GROUP_DIGITS {
            return None;
        }
        let parts: &[&[u8]] =
            if algorithm.is_empty() { &[digits, b"  ", name] } else { &[algorithm, b" (", name, b") = ", digits] };
        Some(parts.concat())
    }
}

/// Whether `text` has nothing but groups of up to `max_digits` hexadecimal digits.
fn has_only_groups(text: &[u8], max_digits: usize) -> bool {
    let is_group = |word: &[u8]| word.len() <= max_digits && word.iter().all(u8::is_ascii_hexdigit);
    text.split(u8::is_ascii_whitespace).all(is_group)
}

fn split_once<'t>(text: &'t [u8], separator: &[u8]) -> Option<(&'t [u8], &'t [u8])> {
    let (before, rest) = text.split_at_checked(memchr::memmem::find(text, separator)?)?;
    Some((before, rest.strip_prefix(separator)?))
}

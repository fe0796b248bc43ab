//! Parses `mtree` specifications, as NetBSD's `mtree` and libarchive write them.
//!
//! A specification describes a directory tree with one entry on each line, such as `a.txt type=file size=3 sha256=…`.
//! An entry for a directory makes it the current directory, `..` leaves it again, and `/set` defines default values.

use veritar_core::{ChecksumAlgorithm, bytes_from_hex};

/// The deepest nesting of directories that a specification may have.
const MAX_DEPTH: usize = 1_024;

/// Reads a specification line by line.
#[derive(Debug, Default)]
pub(super) struct Mtree {
    /// The components of the current directory.
    directories: Vec<Vec<u8>>,
    /// The type that `/set` gives to entries.
    default_type: Vec<u8>,
    /// The start of a line that continues on the next.
    continued: Vec<u8>,
}

/// A regular file in a specification.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct MtreeFile {
    pub(super) path: Vec<u8>,
    pub(super) size: Option<u64>,
    pub(super) digests: Vec<(ChecksumAlgorithm, Vec<u8>)>,
    /// Whether it may be missing.
    pub(super) is_optional: bool,
}

/// A line is not valid in a specification.
#[derive(Debug)]
pub(super) struct InvalidLine;

impl Mtree {
    /// Whether a line can be the first of a specification, after comments.
    pub(super) fn is_start(line: &[u8]) -> bool {
        line.starts_with(b"#mtree") || line.starts_with(b"/set ") || line.windows(6).any(|part| part == b" type=")
    }

    /// Parses a line without its line feed. Returns the file that it describes, if it describes a regular file.
    pub(super) fn line(&mut self, line: &[u8]) -> Result<Option<MtreeFile>, InvalidLine> {
        let line = line.trim_ascii();
        if let Some(start) = line.strip_suffix(b"\\") {
            self.continued.extend_from_slice(start);
            self.continued.push(b' ');
            return Ok(None);
        }

        let mut full_line = std::mem::take(&mut self.continued);
        full_line.extend_from_slice(line);
        if full_line.starts_with(b"#") {
            return Ok(None);
        }

        let mut words = full_line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
        match words.next() {
            None => Ok(None),
            Some(b"/set") => {
                if let Some(kind) = words.find_map(|word| word.strip_prefix(b"type=")) {
                    self.default_type = kind.to_vec();
                }
                Ok(None)
            }
            Some(b"/unset") => {
                if words.any(|word| word == b"type" || word == b"all") {
                    self.default_type.clear();
                }
                Ok(None)
            }
            Some(b"..") => {
                self.directories.pop().ok_or(InvalidLine)?;
                Ok(None)
            }
            Some(name) => self.entry(&unescape(name), words),
        }
    }

    fn entry<'w>(
        &mut self,
        name: &[u8],
        words: impl Iterator<Item = &'w [u8]>,
    ) -> Result<Option<MtreeFile>, InvalidLine> {
        let mut kind = self.default_type.clone();
        let mut file = MtreeFile { path: Vec::new(), size: None, digests: Vec::new(), is_optional: false };
        for word in words {
            let mut parts = word.splitn(2, |byte| *byte == b'=');
            let (key, value) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
            match key {
                b"type" => kind = value.to_vec(),
                b"size" => file.size = std::str::from_utf8(value).ok().and_then(|size| size.parse().ok()),
                b"optional" => file.is_optional = true,
                _ => {
                    let Some(algorithm) = std::str::from_utf8(key).ok().and_then(ChecksumAlgorithm::from_name) else {
                        continue;
                    };
                    let digest = bytes_from_hex(value).filter(|digest| digest.len() == algorithm.digest_bytes());
                    file.digests.push((algorithm, digest.ok_or(InvalidLine)?));
                }
            }
        }

        // A name with a slash after its first byte, such as `./a/b`, is a full path. Any other name is relative to the
        // current directory, and only such a name can change the current directory.
        let is_relative = !name.iter().skip(1).any(|byte| *byte == b'/');
        if kind == b"dir" && is_relative {
            if self.directories.len() >= MAX_DEPTH {
                return Err(InvalidLine);
            }
            self.directories.push(name.to_vec());
        }

        let is_file = kind == b"file" || (kind.is_empty() && !file.digests.is_empty());
        if !is_file {
            return Ok(None);
        }

        let mut components: Vec<&[u8]> = Vec::new();
        if is_relative {
            components.extend(self.directories.iter().map(Vec::as_slice));
        }
        components.push(name);
        file.path = components.join(&b'/');
        Ok(Some(file))
    }
}

/// Decodes the escapes of BSD's `vis`: a backslash followed by three octal digits, or by a letter as in C.
fn unescape(name: &[u8]) -> Vec<u8> {
    let mut plain = Vec::with_capacity(name.len());
    let mut rest = name;
    while let Some((byte, after)) = rest.split_first() {
        let octal = after.first_chunk::<3>().and_then(|digits| {
            let text = std::str::from_utf8(digits).ok()?;
            u8::from_str_radix(text, 8).ok()
        });
        let letter = after.first().and_then(|letter| match letter {
            b'n' => Some(b'\n'),
            b'r' => Some(b'\r'),
            b't' => Some(b'\t'),
            b's' => Some(b' '),
            b'\\' | b'#' => Some(*letter),
            _ => None,
        });
        let (decoded, escape_bytes) = match (byte, octal, letter) {
            (b'\\', Some(value), _) => (value, 3),
            (b'\\', None, Some(value)) => (value, 1),
            _ => (*byte, 0),
        };
        plain.push(decoded);
        rest = after.get(escape_bytes..).unwrap_or_default();
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_depth_of_directories_is_bounded() {
        let mut mtree = Mtree::default();
        assert_eq!((0..=MAX_DEPTH).position(|_| mtree.line(b"a type=dir").is_err()), Some(MAX_DEPTH));
    }
}

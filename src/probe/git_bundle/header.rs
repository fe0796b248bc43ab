//! The text before the pack: signature, capabilities, prerequisites and references.

use std::collections::HashMap;

use veritar_core::{ChecksumAlgorithm, bytes_from_hex, code, escaped_short, to_u64};

use super::damaged;
use crate::result::ContentFault;

/// Bytes that are kept of a line. Git stores references in files, whose paths have at most 4 KiB; the subject of a prerequisite may be longer.
const MAX_LINE_BYTES: usize = 16 << 10;
/// Objects that are searched in the pack, at about 100 bytes each.
const MAX_TIPS: usize = 1 << 20;

/// An object that a reference names.
#[derive(Debug, Clone, Copy)]
pub(super) struct Tip {
    /// Where its first reference is in the file.
    pub(super) offset: u64,
    /// Whether it must be a commit. Other references may name files and directories.
    pub(super) is_branch: bool,
}

/// What the header says.
pub(super) struct Header {
    /// Version of the format; 0 before the first line.
    pub(super) version: u8,
    pub(super) format: ChecksumAlgorithm,
    pub(super) references: u64,
    pub(super) prerequisites: u64,
    /// Which objects were left out: an argument of `git clone --filter`.
    pub(super) filter: Option<String>,
    /// The objects that references name.
    pub(super) tips: HashMap<Vec<u8>, Tip>,
    /// Length of the header.
    pub(super) bytes: u64,
}

impl Default for Header {
    fn default() -> Self {
        let format = ChecksumAlgorithm::Sha1;
        Self { version: 0, format, references: 0, prerequisites: 0, filter: None, tips: HashMap::new(), bytes: 0 }
    }
}

impl Header {
    /// The name of the object format, as in Git's settings.
    pub(super) fn format_name(&self) -> &'static str {
        if self.format == ChecksumAlgorithm::Sha256 { "sha256" } else { "sha1" }
    }

    /// Reads the line at `offset`.
    fn add(&mut self, line: &[u8], offset: u64) -> Result<(), ContentFault> {
        if self.version == 0 {
            self.version = match line {
                b"# v2 git bundle" => 2,
                b"# v3 git bundle" => 3,
                _ if line.starts_with(b"# v") && line.ends_with(b" git bundle") => {
                    return Err(unsupported(offset, &format!("header {}", escaped_short(line))));
                }
                _ => return Err(damaged(offset, "it does not begin with the signature of a bundle")),
            };
            return Ok(());
        }
        if let Some(capability) = line.strip_prefix(b"@").filter(|_| self.version == 3) {
            match (capability, capability.strip_prefix(b"filter=")) {
                (b"object-format=sha1", _) => self.format = ChecksumAlgorithm::Sha1,
                (b"object-format=sha256", _) => self.format = ChecksumAlgorithm::Sha256,
                (_, Some(filter)) => self.filter = Some(escaped_short(filter).to_string()),
                _ => return Err(unsupported(offset, &format!("capability {}", escaped_short(capability)))),
            }
            return Ok(());
        }
        let (line, is_prerequisite) = line.strip_prefix(b"-").map_or((line, false), |rest| (rest, true));
        let digits = self.format.digest_bytes().saturating_mul(2);
        let (name, rest) = line.split_at_checked(digits).unwrap_or_default();
        let object = bytes_from_hex(name).filter(|name| !name.is_empty());
        match (object, rest) {
            (Some(_), [] | [b' ', ..]) if is_prerequisite => self.prerequisites = self.prerequisites.saturating_add(1),
            (Some(object), [b' ', reference @ ..]) if line.len() < MAX_LINE_BYTES && is_reference_name(reference) => {
                self.references = self.references.saturating_add(1);
                let is_branch = reference == b"HEAD" || reference.starts_with(b"refs/heads/");
                if self.tips.len() < MAX_TIPS {
                    self.tips.entry(object).or_insert(Tip { offset, is_branch }).is_branch |= is_branch;
                }
            }
            _ => return Err(damaged(offset, &format!("invalid line in its header at offset {offset}"))),
        }
        Ok(())
    }
}

/// Whether Git accepts the characters of a reference's name (git-check-ref-format(1)).
fn is_reference_name(name: &[u8]) -> bool {
    !name.is_empty() && !name.iter().any(|byte| *byte <= b' ' || b"\x7f~^:?*[\\".contains(byte))
}

fn unsupported(offset: u64, what: &str) -> ContentFault {
    let message = format!("Git bundle has an unknown format: {what}");
    ContentFault { code: &code::GIT_UNKNOWN, severity: None, message, offset: Some(offset) }
}

/// Splits the header into lines.
#[derive(Default)]
pub(super) struct HeaderReader {
    header: Header,
    /// The start of the current line, and its offset.
    line: Vec<u8>,
    line_offset: u64,
}

impl HeaderReader {
    /// Takes the next bytes. Returns those after the empty line that ends the header.
    pub(super) fn update<'b>(&mut self, bytes: &'b [u8]) -> Result<Option<&'b [u8]>, ContentFault> {
        let mut rest = bytes;
        while let Some(end) = memchr::memchr(b'\n', rest) {
            self.extend(rest.get(..end).unwrap_or_default());
            rest = rest.get(end.saturating_add(1)..).unwrap_or_default();
            self.header.bytes = self.header.bytes.saturating_add(1);
            if self.line.is_empty() && self.header.version > 0 {
                return Ok(Some(rest));
            }
            let offset = std::mem::replace(&mut self.line_offset, self.header.bytes);
            self.header.add(&self.line, offset)?;
            self.line.clear();
        }
        self.extend(rest);
        Ok(None)
    }

    fn extend(&mut self, bytes: &[u8]) {
        let free = MAX_LINE_BYTES.saturating_sub(self.line.len());
        self.line.extend_from_slice(bytes.get(..free).unwrap_or(bytes));
        self.header.bytes = self.header.bytes.saturating_add(to_u64(bytes.len()));
    }

    pub(super) fn into_header(self) -> Header {
        self.header
    }

    /// The fault of content that ends in the header.
    pub(super) fn truncated(&self) -> ContentFault {
        let problem = match self.header.version {
            0 if self.header.bytes == 0 => "the file is empty",
            0 => "it does not begin with the signature of a bundle",
            _ => "it is truncated in its header",
        };
        damaged(self.header.bytes, problem)
    }
}

//! Parses the header of a Git bundle, which is the text before the pack.
//!
//! The header has a signature line, optional capabilities (`@object-format=sha256`), prerequisites (`-OBJECT`) and
//! references (`OBJECT refs/heads/main`). A prerequisite is a commit that the repository must already have.

use std::collections::HashMap;

use veritar_core::{ChecksumAlgorithm, bytes_from_hex, code, escaped_short, keep_head, to_u64};

use super::damaged;
use crate::result::ContentFault;

/// Longer lines are truncated to this length. Git stores references in files, whose paths have at most 4 KiB, so only
/// the commit subject after a prerequisite can be longer.
const MAX_LINE_BYTES: usize = 16 << 10;
/// A *tip* is an object that a reference points to. At most this many tips are searched for in the pack. Each takes
/// about 100 bytes of memory.
const MAX_TIPS: usize = 1 << 20;

/// An object that a reference points to.
#[derive(Debug, Clone, Copy)]
pub(super) struct Tip {
    /// The offset in the bundle of the first reference to the object.
    pub(super) offset: u64,
    /// Whether a branch points to the object, which must then be a commit.
    /// Other references, such as tags, may also point to files and directories.
    pub(super) is_branch: bool,
}

/// The parsed header of a bundle.
pub(super) struct BundleHeader {
    /// The version of the bundle format, or 0 until the signature line has been read.
    pub(super) version: u8,
    /// The algorithm of object names. Git names each object by the digest of its content.
    pub(super) format: ChecksumAlgorithm,
    pub(super) references: u64,
    pub(super) prerequisites: u64,
    /// The argument of `--filter`, if the bundle leaves out objects on purpose.
    pub(super) filter: Option<String>,
    /// The objects that references point to, by object name.
    pub(super) tips: HashMap<Vec<u8>, Tip>,
    /// Length of the header.
    pub(super) bytes: u64,
}

impl Default for BundleHeader {
    fn default() -> Self {
        let format = ChecksumAlgorithm::Sha1;
        Self { version: 0, format, references: 0, prerequisites: 0, filter: None, tips: HashMap::new(), bytes: 0 }
    }
}

impl BundleHeader {
    /// The name of the object format, as in Git's settings.
    pub(super) fn format_name(&self) -> &'static str {
        if self.format == ChecksumAlgorithm::Sha256 { "sha256" } else { "sha1" }
    }

    /// Parses the line that begins at `offset` in the bundle.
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

        if self.version == 3
            && let Some(capability) = line.strip_prefix(b"@")
        {
            match (capability, capability.strip_prefix(b"filter=")) {
                (b"object-format=sha1", _) => self.format = ChecksumAlgorithm::Sha1,
                (b"object-format=sha256", _) => self.format = ChecksumAlgorithm::Sha256,
                (_, Some(filter)) => self.filter = Some(escaped_short(filter).to_string()),
                _ => return Err(unsupported(offset, &format!("capability {}", escaped_short(capability)))),
            }
            return Ok(());
        }
        self.add_object_line(line, offset)
    }

    /// Parses a prerequisite or a reference.
    fn add_object_line(&mut self, line: &[u8], offset: u64) -> Result<(), ContentFault> {
        let is_prerequisite = line.starts_with(b"-");
        let line = line.strip_prefix(b"-").unwrap_or(line);
        let digits = self.format.digest_bytes().saturating_mul(2);
        let (name, rest) = line.split_at_checked(digits).unwrap_or_default();
        let object = bytes_from_hex(name).filter(|name| !name.is_empty());
        match (object, rest) {
            (Some(_), [] | [b' ', ..]) if is_prerequisite => self.prerequisites = self.prerequisites.saturating_add(1),
            (Some(object), [b' ', reference @ ..]) if line.len() < MAX_LINE_BYTES && is_reference_name(reference) => {
                self.references = self.references.saturating_add(1);
                let is_branch = reference == b"HEAD" || reference.starts_with(b"refs/heads/");
                if self.tips.len() < MAX_TIPS {
                    let tip = self.tips.entry(object).or_insert(Tip { offset, is_branch });
                    tip.is_branch |= is_branch;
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
    header: BundleHeader,
    /// The part of the current line that has arrived so far.
    line: Vec<u8>,
    line_offset: u64,
}

impl HeaderReader {
    /// Consumes the next bytes. Once an empty line has ended the header, returns the bytes that follow it.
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
        keep_head(&mut self.line, bytes, MAX_LINE_BYTES);
        self.header.bytes = self.header.bytes.saturating_add(to_u64(bytes.len()));
    }

    pub(super) fn into_header(self) -> BundleHeader {
        self.header
    }

    /// Returns the fault for a bundle that ends before its header is complete.
    pub(super) fn truncated(&self) -> ContentFault {
        let problem = match self.header.version {
            0 if self.header.bytes == 0 => "the file is empty",
            0 => "it does not begin with the signature of a bundle",
            _ => "it is truncated in its header",
        };
        damaged(self.header.bytes, problem)
    }
}

//! Writes a listing as an mtree(5) specification, which bsdtar, libarchive and NetBSD's mtree can read.
//!
//! Two things cannot be expressed in the format, and are written as comments. The first is the target of a hard link.
//! The link itself is listed as a file without a size or digest. The second is a member with an unsafe path, which a
//! program such as tar would refuse or change during extraction.
//!
//! NetBSD's mtree requires a line for every parent directory. If the archive lacks one, it is added with only its type.

use std::borrow::Cow;
use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::{self, Write};

use veritar_core::{Entry, EntryKind, MAX_PATH_BYTES, clipped_path, known_size};

use super::{ListedMemberResult, ListingLine, ListingWriter, extracted_path, has_file_content};

/// The writer remembers at most this many directories. In an archive with more, a directory may be listed twice.
const MAX_DIRECTORIES: usize = 1 << 18;

/// The most components that a path may have, because each of them may add a line for a directory.
const MAX_COMPONENTS: usize = 256;

#[derive(Default)]
pub(super) struct MtreeWriter {
    /// Hashes of the paths of listed directories.
    directories: HashSet<u64>,
}

impl MtreeWriter {
    /// Remembers a directory as listed. Returns false if it was listed before.
    fn add_directory(&mut self, path: &[u8]) -> bool {
        if self.directories.len() >= MAX_DIRECTORIES {
            self.directories.clear();
        }
        let mut hasher = DefaultHasher::new();
        path.hash(&mut hasher);
        self.directories.insert(hasher.finish())
    }

    fn write_entry(&mut self, out: &mut Vec<u8>, entry: &Entry<'_>) -> io::Result<()> {
        let Some(path) = listed_path(entry) else {
            return write!(out, "# not extracted: {}", encode(clipped_path(entry.path)));
        };

        self.write_missing_parents(out, &path)?;
        if entry.kind == EntryKind::Directory {
            self.add_directory(&path);
        }

        if entry.kind == EntryKind::Hardlink {
            writeln!(out, "# hard link to {}", encode(clipped_path(entry.link)))?;
        }
        write!(out, "{} type={} mode={:04o}", encode_path(&path), type_name(entry.kind), entry.mode)?;
        write_owner(out, entry)?;
        write_type_specific_keyword(out, entry)?;
        // The part after the dot is a number of nanoseconds, not a fraction.
        write!(out, " time={}.{}", entry.mtime.seconds, entry.mtime.nanoseconds)
    }

    /// Writes a line for the root directory if it has not been listed yet, because the root must come first.
    fn write_missing_root(&mut self, out: &mut Vec<u8>, entry: &Entry<'_>) {
        const ROOT: &[u8] = b"";
        let was_listed = !self.add_directory(ROOT);
        if was_listed {
            return;
        }
        // If the member is the root itself, its own line comes first.
        let is_root = extracted_path(entry).is_some_and(|path| path.is_empty());
        if !is_root {
            out.extend_from_slice(b". type=dir\n");
        }
    }

    /// Writes a line for each parent directory of `path` that has not been listed yet.
    fn write_missing_parents(&mut self, out: &mut Vec<u8>, path: &[u8]) -> io::Result<()> {
        for (slash, _) in path.iter().enumerate().filter(|(_, byte)| **byte == b'/') {
            let parent = path.get(..slash).unwrap_or_default();
            if self.add_directory(parent) {
                writeln!(out, "{} type=dir", encode_path(parent))?;
            }
        }
        Ok(())
    }
}

/// Returns the path under which a member is listed, or `None` if the member can only be written as a comment.
fn listed_path<'a>(entry: &Entry<'a>) -> Option<Cow<'a, [u8]>> {
    let path = extracted_path(entry)?;
    let is_too_long = path.len() > MAX_PATH_BYTES || path.split(|byte| *byte == b'/').count() > MAX_COMPONENTS;
    // The empty path is the root, which has to be a directory.
    let is_invalid_root = path.is_empty() && entry.kind != EntryKind::Directory;
    if is_too_long || is_invalid_root { None } else { Some(path) }
}

fn write_owner(out: &mut Vec<u8>, entry: &Entry<'_>) -> io::Result<()> {
    write!(out, " uid={} gid={}", entry.uid, entry.gid)?;
    for (keyword, name) in [("uname", entry.uname), ("gname", entry.gname)] {
        // Readers do not decode escapes in these fields, so a name that needs them is omitted. The ID is still there.
        if !name.is_empty() && name.iter().all(is_plain) {
            write!(out, " {keyword}={}", encode(name))?;
        }
    }
    Ok(())
}

/// Writes the numbers of a device, the target of a symbolic link, or the size of a file.
fn write_type_specific_keyword(out: &mut Vec<u8>, entry: &Entry<'_>) -> io::Result<()> {
    match entry.kind {
        EntryKind::Character | EntryKind::Block => {
            // Readers only accept device numbers that fit into 32 bits.
            if let Some((major, minor)) = entry.device
                && major.max(minor) <= u64::from(u32::MAX)
            {
                write!(out, " device=native,{major},{minor}")?;
            }
        }
        EntryKind::Symlink => write!(out, " link={}", encode(entry.link))?,
        EntryKind::File | EntryKind::Contiguous | EntryKind::Sparse | EntryKind::Other => {
            if let Some(size) = known_size(entry.size) {
                write!(out, " size={size}")?;
            }
        }
        _ => {}
    }
    Ok(())
}

impl ListingWriter for MtreeWriter {
    fn begin(&self, out: &mut dyn Write) -> io::Result<()> {
        out.write_all(b"#mtree\n")
    }

    fn line(&mut self, entry: &Entry<'_>) -> ListingLine {
        let mut head = Vec::new();
        self.write_missing_root(&mut head, entry);
        // Writing to memory cannot fail.
        let _ = self.write_entry(&mut head, entry);
        ListingLine { head, has_file_content: has_file_content(entry), ..ListingLine::default() }
    }

    fn write(&self, out: &mut dyn Write, line: &ListingLine, result: &ListedMemberResult) -> io::Result<()> {
        out.write_all(&line.head)?;
        if line.has_file_content {
            // The format has no keyword for BLAKE3.
            for (name, digest) in result.named_digests().filter(|(name, _)| *name != "blake3") {
                write!(out, " {name}digest={digest}")?;
            }
        }
        out.write_all(b"\n")
    }
}

/// Encodes a path with `./` before it, which marks it as a full path. The root is `.`.
fn encode_path(path: &[u8]) -> String {
    if path.is_empty() { ".".to_owned() } else { format!("./{}", encode(path)) }
}

/// Writes special characters in the octal escapes of vis(3), so that none is read as a pattern, a comment or a line
/// end.
fn encode(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for byte in bytes {
        if is_plain(byte) {
            text.push(char::from(*byte));
        } else {
            text.push('\\');
            for shift in [6, 3, 0] {
                text.push(char::from(b'0' + ((byte >> shift) & 7)));
            }
        }
    }
    text
}

fn is_plain(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || b"/._-+,:@%".contains(byte)
}

/// The type of the extracted file: programs extract hard links and unknown types as files.
fn type_name(kind: EntryKind) -> &'static str {
    match kind {
        EntryKind::File | EntryKind::Sparse | EntryKind::Contiguous | EntryKind::Hardlink | EntryKind::Other => "file",
        EntryKind::Directory => "dir",
        EntryKind::Symlink => "link",
        EntryKind::Character => "char",
        EntryKind::Block => "block",
        EntryKind::Fifo => "fifo",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remembered_directories_are_limited() {
        let mut writer = MtreeWriter::default();
        for number in 0..MAX_DIRECTORIES + 10 {
            assert!(writer.add_directory(number.to_string().as_bytes()));
        }
        assert!(writer.directories.len() <= MAX_DIRECTORIES);
        assert!(!writer.add_directory((MAX_DIRECTORIES + 9).to_string().as_bytes()));
        assert!(writer.add_directory(b"0"), "the limit was not reached");
    }

    #[test]
    fn special_characters_are_octal() {
        assert_eq!(encode(b"a b#=\\*[?\n\xff"), "a\\040b\\043\\075\\134\\052\\133\\077\\012\\377");
        assert_eq!(encode(b"Plain/na-me_1.txt"), "Plain/na-me_1.txt");
    }
}

//! Entries: the members of an archive, independent of its format. Paths and names are raw bytes.

use std::borrow::Cow;

/// The type of an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Default)]
pub enum EntryKind {
    /// A regular file.
    #[default]
    File,
    /// A directory.
    Directory,
    /// A symbolic link.
    Symlink,
    /// A hard link: another name for an earlier entry.
    Hardlink,
    /// A character device.
    Character,
    /// A block device.
    Block,
    /// A FIFO (named pipe).
    Fifo,
    /// A file that should be stored contiguously; a regular file on today's systems.
    Contiguous,
    /// A sparse file: its holes are not stored.
    Sparse,
    /// Anything else, such as a volume label.
    Other,
}

impl EntryKind {
    /// The name used in rule files and outputs.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::File => "file",
            Self::Directory => "directory",
            Self::Symlink => "symlink",
            Self::Hardlink => "hardlink",
            Self::Character => "character",
            Self::Block => "block",
            Self::Fifo => "fifo",
            Self::Contiguous => "contiguous",
            Self::Sparse => "sparse",
            Self::Other => "other",
        }
    }

    /// The reverse of [`Self::as_str`].
    #[must_use]
    pub fn from_word(word: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| kind.as_str() == word)
    }

    /// All kinds.
    pub const ALL: [Self; 10] = [
        Self::File,
        Self::Directory,
        Self::Symlink,
        Self::Hardlink,
        Self::Character,
        Self::Block,
        Self::Fifo,
        Self::Contiguous,
        Self::Sparse,
        Self::Other,
    ];

    /// Whether this is a file of any kind, which has content.
    #[must_use]
    pub fn is_file(self) -> bool {
        matches!(self, Self::File | Self::Contiguous | Self::Sparse)
    }
}

/// A point in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Timestamp {
    /// Seconds since 1970-01-01T00:00:00Z; negative before.
    pub seconds: i64,
    /// Nanoseconds after that second: below 10^9, and positive before 1970, too.
    pub nanoseconds: u32,
}

/// An extended attribute or an access control list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attribute {
    /// Its name, such as `user.comment` or `SCHILY.acl.access`.
    pub name: Vec<u8>,
    /// Its value.
    pub value: Vec<u8>,
}

/// The size of an entry that is a whole stream, such as a large SQL dump: it is known only at its end.
pub const UNKNOWN_SIZE: u64 = u64::MAX;

/// An entry, borrowed for the duration of a call.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Entry<'a> {
    /// Path as written in the archive: it may be absolute, contain `..`, or be no UTF-8. [`normalized`] gives one
    /// spelling for all.
    pub path: &'a [u8],
    /// Type of the entry.
    pub kind: EntryKind,
    /// Size of the content; for a sparse file, with its holes. May be [`UNKNOWN_SIZE`].
    pub size: u64,
    /// Bytes stored in the archive: less than `size` for sparse files, whose map may be among them; 0 for links.
    pub stored_size: u64,
    /// Permission bits with setuid, setgid and sticky: the low 12 bits.
    pub mode: u32,
    /// Owner ID.
    pub uid: u64,
    /// Group ID.
    pub gid: u64,
    /// Owner name, or empty.
    pub uname: &'a [u8],
    /// Group name, or empty.
    pub gname: &'a [u8],
    /// Modification time.
    pub mtime: Timestamp,
    /// Target of a link, otherwise empty.
    pub link: &'a [u8],
    /// Major and minor number of a device.
    pub device: Option<(u64, u64)>,
    /// Extended attributes and access control lists.
    pub attributes: &'a [Attribute],
    /// Offset of the entry's first header in the archive.
    pub offset: u64,
    /// Index of the archive, if several are concatenated. Most readers stop after the first, 0.
    pub archive: u64,
    /// Whether the entry was found after damage.
    pub salvaged: bool,
}

/// `size`, unless it is [`UNKNOWN_SIZE`].
#[must_use]
pub fn known_size(size: u64) -> Option<u64> {
    (size != UNKNOWN_SIZE).then_some(size)
}

impl<'a> Entry<'a> {
    /// Whether it is a hard link to its own [`normalized`] `path`. `find | tar` stores files again like this, which changes nothing.
    #[must_use]
    pub fn is_link_to_itself(&self, path: &[u8]) -> bool {
        self.kind == EntryKind::Hardlink && *normalized(self.link) == *path
    }

    /// An empty entry that belongs to root, with mode 0 and the time 0.
    #[must_use]
    pub fn new(path: &'a [u8], kind: EntryKind) -> Self {
        Self { path, kind, ..Self::default() }
    }

    /// Bytes of content that will be read, holes included; `None` for entries without content.
    #[must_use]
    pub fn content_bytes(&self) -> Option<u64> {
        let bytes = if self.kind == EntryKind::Sparse { self.size } else { self.stored_size };
        (self.kind.is_file() || self.stored_size > 0).then_some(bytes)
    }
}

/// The path as rules see it: without empty components, `.`, and slashes at either end.
///
/// `./x`, `/x`, `x` and `x/` are the same; the root is empty. `..` is kept, because the extraction check reports it.
#[must_use]
pub fn normalized(path: &[u8]) -> Cow<'_, [u8]> {
    if is_normalized(path) {
        return Cow::Borrowed(path);
    }
    let is_ignored = |part: &&[u8]| part.is_empty() || *part == b".";
    let trimmed = path.strip_prefix(b"./").unwrap_or(path);
    let trimmed = trimmed.strip_suffix(b"/").unwrap_or(trimmed);
    if !trimmed.split(|byte| *byte == b'/').any(|part| is_ignored(&part)) {
        return Cow::Borrowed(trimmed);
    }
    let parts: Vec<&[u8]> = path.split(|byte| *byte == b'/').filter(|part| !is_ignored(part)).collect();
    Cow::Owned(parts.join(&b'/'))
}

/// Whether a path is certainly normalised. Most are, and this finds out in one pass without branches.
fn is_normalized(path: &[u8]) -> bool {
    let next = path.iter().skip(1);
    let found = path.iter().zip(next).fold(0_u8, |found, (one, two)| {
        found | u8::from(*one == b'/') & (u8::from(*two == b'/') | u8::from(*two == b'.'))
    });
    found == 0 && !matches!(path.first(), None | Some(b'/' | b'.')) && path.last() != Some(&b'/')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normalizes_spellings_of_a_path() {
        for spelling in ["a/b", "./a/b", "/a/b", "a/b/", "a//b", "././a/./b/", "//a/b//", "a/b/."] {
            assert_eq!(&*normalized(spelling.as_bytes()), b"a/b", "{spelling}");
        }
        for root in ["", ".", "./", "/", "//", "././"] {
            assert_eq!(&*normalized(root.as_bytes()), b"", "{root}");
        }
        assert_eq!(&*normalized(b"../x"), b"../x");
        assert_eq!(&*normalized(b".hidden"), b".hidden");
        assert_eq!(&*normalized(b"a/..b"), b"a/..b");
    }
}

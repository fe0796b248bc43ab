//! Describes the members of an archive, independent of its format. Paths and names are raw bytes.

use std::borrow::Cow;

/// The type of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Default)]
pub enum EntryKind {
    /// A regular file.
    #[default]
    File,
    /// A directory.
    Directory,
    /// A symbolic link.
    Symlink,
    /// A hard link, which is another name for an earlier member.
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
    /// The nanoseconds after that second, below 10^9. They count forwards even for times before 1970.
    pub nanoseconds: u32,
}

/// The times that only some archives record for a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct OtherTimes {
    /// When the file was last read.
    pub atime: Option<Timestamp>,
    /// When the content or the metadata of the file last changed.
    pub ctime: Option<Timestamp>,
}

/// An extended attribute or an access control list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attribute {
    /// The name, such as `user.comment` or `SCHILY.acl.access`.
    pub name: Vec<u8>,
    /// The value, which may be binary.
    pub value: Vec<u8>,
}

/// Stands for the size of a member that is only known once it has been read, such as a large SQL dump in a stream.
pub const UNKNOWN_SIZE: u64 = u64::MAX;

/// The metadata of a member. It borrows from the parser, so it is only valid for the duration of a call.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Entry<'a> {
    /// The path as written in the archive. It may be absolute, contain `..`, or be invalid UTF-8. Use [`normalized`] to
    /// compare paths.
    pub path: &'a [u8],
    /// The type of the member.
    pub kind: EntryKind,
    /// The size of the content, including the holes of a sparse file. It may be [`UNKNOWN_SIZE`].
    pub size: u64,
    /// The number of bytes stored in the archive, which is 0 for links. For a sparse file, it excludes the holes, and
    /// may include the sparse map.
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
    /// The offset of the member's first header in the archive.
    pub offset: u64,
    /// The index of the archive, counted from 0, if several are concatenated. Most programs read only the first.
    pub archive: u64,
    /// Whether the member was found by searching after damage.
    pub salvaged: bool,
}

/// Returns `size`, or `None` if it is [`UNKNOWN_SIZE`].
#[must_use]
pub fn known_size(size: u64) -> Option<u64> {
    (size != UNKNOWN_SIZE).then_some(size)
}

impl<'a> Entry<'a> {
    /// Whether the member is a hard link to itself. `path` is the member's [`normalized`] path.
    ///
    /// `find | tar` writes such a link when it passes a file twice. Extracting the link changes nothing.
    #[must_use]
    pub fn is_link_to_itself(&self, path: &[u8]) -> bool {
        self.kind == EntryKind::Hardlink && *normalized(self.link) == *path
    }

    /// An empty entry that belongs to root, with mode 0 and the time 0.
    #[must_use]
    pub fn new(path: &'a [u8], kind: EntryKind) -> Self {
        Self { path, kind, ..Self::default() }
    }

    /// Returns the number of content bytes that will be read, including holes, or `None` if the member has no content.
    #[must_use]
    pub fn content_bytes(&self) -> Option<u64> {
        let bytes = if self.kind == EntryKind::Sparse { self.size } else { self.stored_size };
        let has_content = self.kind.is_file() || self.stored_size > 0;
        has_content.then_some(bytes)
    }
}

/// Returns the path as rules see it, without empty components, `.` components, and slashes at either end.
///
/// `./x`, `/x`, `x` and `x/` are the same; the root is empty. `..` is kept, because the extraction check reports it.
#[must_use]
pub fn normalized(path: &[u8]) -> Cow<'_, [u8]> {
    // Most paths only need to be trimmed, which avoids a copy.
    let trimmed = path.strip_prefix(b"./").unwrap_or(path);
    let trimmed = trimmed.strip_suffix(b"/").unwrap_or(trimmed);
    if is_normalized(trimmed) {
        return Cow::Borrowed(trimmed);
    }
    let parts: Vec<&[u8]> = path.split(|byte| *byte == b'/').filter(|part| !part.is_empty() && *part != b".").collect();
    Cow::Owned(parts.join(&b'/'))
}

/// Whether no component of a path is empty or `.`.
fn is_normalized(path: &[u8]) -> bool {
    /// A vector register holds this many bytes. Overlapping blocks of fixed size leave no rest for a slow loop.
    const STEP: usize = 16;
    const BLOCK: usize = STEP + 2;

    let has_fault = match path.last_chunk::<BLOCK>() {
        Some(last) => {
            has_inner_fault(last) || path.array_windows::<BLOCK>().step_by(STEP).any(|block| has_inner_fault(block))
        }
        None => has_inner_fault(path),
    };
    !has_fault && !matches!(path, [b'.'] | [b'/', ..] | [b'.', b'/', ..] | [.., b'/'] | [.., b'/', b'.'])
}

/// Whether `//` or `/./` begins before the last two bytes. The loop has no branches, so that it is vectorised.
#[inline]
fn has_inner_fault(bytes: &[u8]) -> bool {
    let mut faults = 0_u8;
    let (seconds, thirds) = (bytes.get(1..).unwrap_or_default(), bytes.get(2..).unwrap_or_default());
    for ((first, second), third) in bytes.iter().zip(seconds).zip(thirds) {
        let is_dot = u8::from(*second == b'.') & u8::from(*third == b'/');
        faults |= u8::from(*first == b'/') & (u8::from(*second == b'/') | is_dot);
    }
    faults != 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_needless_component_is_removed_at_any_position() {
        for (before, after) in (1..40).flat_map(|before| (1..40).map(move |after| (before, after))) {
            let path = |separator: &str| ["a".repeat(before), "b".repeat(after)].join(separator).into_bytes();
            assert_eq!(normalized(&path("//")), path("/"));
            assert_eq!(normalized(&path("/./")), path("/"));
        }
    }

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

    #[test]
    fn every_short_path_keeps_exactly_its_real_components() {
        let mut paths = vec![String::new()];
        for _ in 0..7 {
            paths = paths.iter().flat_map(|path| ["a", ".", "/"].map(|letter| format!("{path}{letter}"))).collect();
            for path in &paths {
                let components: Vec<&str> = path.split('/').filter(|part| !["", "."].contains(part)).collect();
                assert_eq!(&*normalized(path.as_bytes()), components.join("/").as_bytes(), "{path}");
            }
        }
    }
}

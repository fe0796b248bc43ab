//! Describes the place in an archive that a finding is about.
//!
//! A file such as `backup.tar.gz` consists of nested streams, and each has its own offsets. A location therefore names
//! a layer, and its offset refers to the input of that layer.

use std::fmt;

/// The position of a layer in the nesting: 0 reads the file itself, 1 reads the output of layer 0, and so on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Depth(pub u8);

impl Depth {
    /// The depth of the layer that reads this one's output.
    #[must_use]
    pub fn inner(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl fmt::Display for Depth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The maximum length of the path in a location, which is `PATH_MAX` on Linux. Paths in an archive can be far longer.
pub const MAX_PATH_BYTES: usize = 4 << 10;

/// Truncates a path to [`MAX_PATH_BYTES`].
#[must_use]
pub fn clipped_path(path: &[u8]) -> &[u8] {
    path.get(..MAX_PATH_BYTES).unwrap_or(path)
}

/// A location: the layer, the offset in its input and the member, as far as they are known.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct Location {
    /// The layer to whose input `offset` refers.
    pub depth: Depth,
    /// Bytes from the start of that input.
    pub offset: Option<u64>,
    /// The member's path as stored in the archive, up to 4 KiB.
    pub entry: Option<Vec<u8>>,
}

impl Location {
    /// The archive as a whole.
    #[must_use]
    pub fn whole() -> Self {
        Self::default()
    }

    /// The byte at `offset` in the input of the layer at `depth`.
    #[must_use]
    pub fn at(depth: Depth, offset: u64) -> Self {
        Self { depth, offset: Some(offset), entry: None }
    }

    /// Adds the path of the member that this location is in.
    #[must_use]
    pub fn of_entry(mut self, path: &[u8]) -> Self {
        self.entry = Some(clipped_path(path).to_vec());
        self
    }
}

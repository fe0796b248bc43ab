//! Splits paths at their last slash. These are the paths of members and objects, so nothing is normalised.

/// The directory and the last name of a path. The directory is empty if the path has no slash.
#[inline]
#[must_use]
pub fn split_path(path: &[u8]) -> (&[u8], &[u8]) {
    match path.iter().rposition(|byte| *byte == b'/') {
        Some(slash) => (&path[..slash], &path[slash + 1..]),
        None => (&[], path),
    }
}

/// Returns the path of the directory that contains `path`. It is empty for a top-level name.
#[inline]
#[must_use]
pub fn parent_path(path: &[u8]) -> &[u8] {
    split_path(path).0
}

/// The name after the last slash. It is empty if the path ends in a slash.
#[inline]
#[must_use]
pub fn base_name(path: &[u8]) -> &[u8] {
    split_path(path).1
}

/// Whether `path` is a file such as `._a.csv`, in which macOS stores the attributes of another file (AppleDouble).
#[must_use]
pub fn is_attribute_file(path: &[u8]) -> bool {
    base_name(path).starts_with(b"._")
}

/// Returns each way to read a path or pattern as `ARCHIVE!MEMBER`. A name can also contain `!` itself.
pub fn inner_archive_splits(path: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    /// Callers split the second part again, so their work doubles with each mark.
    const MAX_MARKS: usize = 8;

    let marks = (1..path.len().saturating_sub(1)).filter(|position| path[*position] == b'!');
    let count = if marks.clone().count() <= MAX_MARKS { MAX_MARKS } else { 0 };
    marks.take(count).map(|mark| (&path[..mark], &path[mark + 1..]))
}

/// The same as [`parent_path`], for text.
#[must_use]
pub fn parent_path_str(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

/// The same as [`base_name`], for text.
#[must_use]
pub fn base_name_str(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_split_at_their_last_slash() {
        for (path, parent, name) in
            [("", "", ""), ("a", "", "a"), ("/a", "", "a"), ("a/", "a", ""), ("a/b/c", "a/b", "c")]
        {
            assert_eq!(split_path(path.as_bytes()), (parent.as_bytes(), name.as_bytes()), "{path}");
            assert_eq!((parent_path_str(path), base_name_str(path)), (parent, name), "{path}");
        }
    }
}

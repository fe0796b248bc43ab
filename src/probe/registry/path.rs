//! Parses the paths of a registry's storage, and the digests in them.
//!
//! All content is in *blobs*, which are files that are stored under their digest. A *manifest* is a blob that lists the
//! parts of an image. Small *link* files below `repositories` assign blobs to repositories and manifests to tags.

use smallvec::SmallVec;
use veritar_core::{base_name, escaped, from_hex, is_lower_hex, normalized, parent_path};

/// Splits a path at its slashes. Usual paths need no allocation.
fn components(path: &[u8]) -> SmallVec<[&[u8]; 24]> {
    let mut start = 0;
    let ends = memchr::memchr_iter(b'/', path).chain([path.len()]);
    ends.filter_map(|end| path.get(std::mem::replace(&mut start, end.saturating_add(1))..end)).collect()
}

/// Checks that `text` is a SHA-256 as registries write it: 64 lower-case hexadecimal digits.
pub(crate) fn parse_digest(text: &[u8]) -> Option<&str> {
    let is_digest = text.len() == 64 && is_lower_hex(text);
    if is_digest { std::str::from_utf8(text).ok() } else { None }
}

/// Decodes a digest that [`parse_digest`] returned.
pub(crate) fn digest_bytes(digest: &str) -> [u8; 32] {
    from_hex(digest.as_bytes()).unwrap_or_default()
}

/// The variable parts of the path `…/blobs/<kind>/<directory>/<name>/data`.
#[derive(Debug, PartialEq)]
pub(super) struct BlobPath<'a> {
    pub(super) directory: &'a [u8],
    /// The blob's digest or ID.
    pub(super) name: &'a [u8],
}

impl<'a> BlobPath<'a> {
    /// Parses the path of a blob of this kind: `sha256` or `id`.
    pub(super) fn parse(path: &'a [u8], kind: &[u8]) -> Option<Self> {
        let mut components = path.rsplit(|byte| *byte == b'/');
        let (file, name, directory) = (components.next()?, components.next()?, components.next()?);
        let is_blob = file == b"data" && components.next()? == kind && components.next()? == b"blobs";
        is_blob.then_some(Self { directory, name })
    }

    /// Parses the path of a blob in an OCI image layout (`…/blobs/sha256/<name>`) or a skopeo directory (`…/<name>`).
    pub(super) fn parse_in_layout(path: &'a [u8]) -> Option<Self> {
        let name = base_name(path);
        let is_blob = parent_path(path).ends_with(b"blobs/sha256") || parse_digest(name).is_some();
        is_blob.then_some(Self { directory: name.get(..2)?, name })
    }

    /// A registry looks for a blob in the directory that is named after the first two characters of the blob's name.
    pub(super) fn is_in_right_directory(&self) -> bool {
        self.name.get(..2) == Some(self.directory)
    }
}

/// Returns the root of the OCI image layout or skopeo directory that holds the blob at `path`.
pub(super) fn layout_root(path: &[u8]) -> Vec<u8> {
    let directory = parent_path(path);
    let Some(root) = directory.strip_suffix(b"blobs/sha256") else { return directory.to_vec() };
    root.strip_suffix(b"/").unwrap_or(root).to_vec()
}

/// Returns the name of an image, such as `team/app:1`, if `path` is the link from a tag to its current manifest.
pub(crate) fn tagged_image(path: &[u8]) -> Option<String> {
    let link = LinkPath::parse(path);
    if link.kind != LinkKind::CurrentTag {
        return None;
    }
    let tag = link.tag?;
    Some(escaped(&[link.repository, b":", tag].concat()).to_string())
}

/// Returns the root directory of the storage that holds the blob or link at `path`. An archive may hold several.
pub(super) fn storage_root(path: &[u8]) -> Vec<u8> {
    let path = normalized(path);
    let components = components(&path);
    let root = match components.as_slice() {
        [root @ .., b"blobs", _, _, _, b"data"] => root,
        // The root ends before `repositories`, but other directories may have that name as well. So the usual sequence
        // `v2/repositories` is preferred, and the first `repositories` is only the fallback.
        components => {
            let end = match components.windows(2).position(|pair| matches!(pair, [b"v2", b"repositories"])) {
                Some(version_index) => Some(version_index.saturating_add(1)),
                None => components.iter().position(|component| *component == b"repositories"),
            };
            end.and_then(|end| components.get(..end)).unwrap_or_default()
        }
    };
    root.join(&b'/')
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum LinkKind {
    /// Makes a manifest available in the repository.
    Revision,
    /// The manifest that a tag refers to.
    CurrentTag,
    /// A manifest that a tag refers to now, or referred to in the past.
    TagHistory,
    /// Makes a blob available in the repository.
    Layer,
    /// Signature of a manifest with schema 1.
    Signature,
    Unknown,
}

/// The parsed path of a link file.
#[derive(Debug, PartialEq)]
pub(super) struct LinkPath<'a> {
    pub(super) kind: LinkKind,
    /// Name of the repository.
    pub(super) repository: &'a [u8],
    pub(super) tag: Option<&'a [u8]>,
    /// The digest in the path, if there is one. The file must contain the same digest.
    pub(super) digest: Option<&'a str>,
}

impl<'a> LinkPath<'a> {
    pub(super) fn parse(path: &'a [u8]) -> Self {
        let mut components = components(path);
        let _file_name = components.pop();
        let digest = match components.as_slice() {
            [.., b"sha256", digest] => parse_digest(digest),
            _ => None,
        };
        // The repository's name ends before `_manifests` or `_layers`, because none of its parts may start with `_`.
        let inner = components.iter().position(|component| matches!(*component, b"_manifests" | b"_layers"));
        let (outer, inner) = inner.and_then(|inner| components.split_at_checked(inner)).unwrap_or_default();
        let kind = match inner {
            [b"_manifests", b"revisions", _, _] => LinkKind::Revision,
            [b"_manifests", b"revisions", _, _, b"signatures", _, _] => LinkKind::Signature,
            [b"_manifests", b"tags", _, b"current"] => LinkKind::CurrentTag,
            [b"_manifests", b"tags", _, b"index", _, _] => LinkKind::TagHistory,
            [b"_layers", _, _] => LinkKind::Layer,
            _ => LinkKind::Unknown,
        };
        let tag = if let [b"_manifests", b"tags", tag, ..] = inner { Some(*tag) } else { None };
        Self { kind, repository: repository_name(path, outer), tag, digest }
    }
}

/// Returns the name of the repository as a slice of `path`. `outer` holds the components of `path` that come before
/// `_manifests` or `_layers`, and the name is the part of them after the last `repositories`.
fn repository_name<'a>(path: &'a [u8], outer: &[&[u8]]) -> &'a [u8] {
    let marker = outer.iter().rposition(|component| *component == b"repositories");
    let skipped_components = marker.map_or(0, |index| index.saturating_add(1));

    let length_with_slash = |component: &&[u8]| component.len().saturating_add(1);
    let start: usize = outer.iter().take(skipped_components).map(length_with_slash).sum();
    let end: usize = outer.iter().map(length_with_slash).sum();
    path.get(start..end.saturating_sub(1)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    const DIGEST: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

    #[test]
    fn digests_are_lower_case_and_complete() {
        assert_eq!(parse_digest(DIGEST.as_bytes()), Some(DIGEST));
        assert!(parse_digest(DIGEST.to_uppercase().as_bytes()).is_none() && parse_digest(b"01").is_none());
        assert_eq!(digest_bytes(DIGEST)[..9], [0x01, 0x23, 0x45, 0x67, 0x89, 0xAB, 0xCD, 0xEF, 0x01]);
    }

    #[test]
    fn link_paths() {
        let parse = |path: &str| {
            let path = format!("x/registry/v2/repositories/{}", path.replace('#', DIGEST));
            let link = LinkPath::parse(path.as_bytes());
            (link.kind, String::from_utf8(link.repository.to_vec()).unwrap(), link.digest.is_some())
        };
        let app = || "team/app".to_owned();
        assert_eq!(parse("team/app/_manifests/revisions/sha256/#/link"), (LinkKind::Revision, app(), true));
        assert_eq!(parse("team/app/_manifests/tags/1/current/link"), (LinkKind::CurrentTag, app(), false));
        assert_eq!(parse("team/app/_manifests/tags/1/index/sha256/#/link"), (LinkKind::TagHistory, app(), true));
        assert_eq!(parse("team/app/_manifests/tags/current/index/sha256/#/link"), (LinkKind::TagHistory, app(), true));
        assert_eq!(parse("team/app/_layers/sha256/#/link"), (LinkKind::Layer, app(), true));
        assert_eq!(parse("a/_manifests/revisions/sha256/#/signatures/sha256/#/link").0, LinkKind::Signature);
        assert_eq!(parse("repositories/_layers/sha256/0/link"), (LinkKind::Layer, String::new(), false));
        let unknown = LinkPath { kind: LinkKind::Unknown, repository: b"", tag: None, digest: None };
        assert_eq!(LinkPath::parse(b"link"), unknown);
    }

    #[test]
    fn blob_paths() {
        let path = format!("blobs/sha256/01/{DIGEST}/data");
        assert!(BlobPath::parse(path.as_bytes(), b"sha256").is_some_and(|path| path.is_in_right_directory()));
        assert!(BlobPath::parse(path.as_bytes(), b"id").is_none() && BlobPath::parse(b"data", b"id").is_none());
        let path = format!("./x/blobs/sha256/{DIGEST}");
        assert!(BlobPath::parse_in_layout(path.as_bytes()).is_some_and(|path| path.name == DIGEST.as_bytes()));
        assert!(BlobPath::parse_in_layout(b"blobs/sha512/0123").is_none());
        assert_eq!((layout_root(path.as_bytes()), layout_root(b"blobs/sha256/0")), (b"./x".to_vec(), Vec::new()));
        assert!(BlobPath::parse(b"blobs/id/12/1/data", b"id").is_some_and(|path| !path.is_in_right_directory()));
    }

    #[test]
    fn storage_roots() {
        for path in ["blobs/sha256/01/0/data", "repositories/a/_layers/sha256/0/link"] {
            assert_eq!(storage_root(path.as_bytes()), b"");
            assert_eq!(storage_root(format!("./x/{path}").as_bytes()), b"x");
        }
        for path in ["blobs/sha256/01/0/data", "repositories/repositories/_manifests/tags/repositories/current/link"] {
            let path = format!("repositories/docker//registry/v2/{path}");
            assert_eq!(storage_root(path.as_bytes()), b"repositories/docker/registry/v2");
        }
    }
}

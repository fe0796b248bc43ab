//! Says which part of a registry's storage a member is.

use veritar_core::from_hex;

use super::path::{BlobPath, LinkKind, LinkPath, digest_bytes, parse_digest, storage_root};

/// A file of a registry that an image depends on.
#[derive(Debug, PartialEq, Eq)]
pub enum RegistryFile<'a> {
    /// The link from a tag to its manifest.
    Tag {
        /// The name of the repository.
        repository: &'a [u8],
        /// The name of the tag.
        tag: &'a [u8],
    },
    /// Another link.
    Link {
        /// The digest in its path, which is also its content.
        sha256: [u8; 32],
        /// The repository and the tag, if the link is a part of that tag's history.
        history_of: Option<(&'a [u8], &'a [u8])>,
    },
    /// A blob that is stored under its digest.
    Blob([u8; 32]),
    /// A blob that DTR has stored under this ID.
    BlobById(&'a [u8]),
}

impl<'a> RegistryFile<'a> {
    /// Recognises a file by its normalised path.
    pub fn of(path: &'a [u8]) -> Option<Self> {
        if path.ends_with(b"/link") {
            let link = LinkPath::parse(path);
            return match (link.kind, link.tag) {
                (LinkKind::CurrentTag, Some(tag)) => Some(Self::Tag { repository: link.repository, tag }),
                (LinkKind::Unknown, _) => None,
                (_, tag) => {
                    let history_of = tag.map(|tag| (link.repository, tag));
                    Some(Self::Link { sha256: digest_bytes(link.digest?), history_of })
                }
            };
        }
        let blob = |kind: &[u8]| BlobPath::parse(path, kind).filter(BlobPath::is_in_right_directory);
        match blob(b"sha256") {
            Some(blob) => parse_digest(blob.name).map(|digest| Self::Blob(digest_bytes(digest))),
            None => blob(b"id").map(|blob| Self::BlobById(blob.name)),
        }
    }

    /// Returns the directory of the storage that has the file at `path`.
    pub fn root(path: &[u8]) -> Vec<u8> {
        storage_root(path)
    }
}

/// Parses a digest of the form `sha256:HEX`.
pub fn parse_sha256(text: &[u8]) -> Option<[u8; 32]> {
    from_hex(text.strip_prefix(b"sha256:")?)
}

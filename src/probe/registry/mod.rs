//! Probes for the storage of a Docker registry.
//!
//! A registry stores all content as blobs, which are named after their SHA-256. A manifest is a blob that lists the
//! other blobs of an image. Small link files assign blobs to repositories and manifests to tags.
//!
//! ```text
//!   repositories/team/app/_manifests/tags/1.0/current/link ─┐
//!                        /_manifests/revisions/sha256/…/link ┴─► manifest ──► config, layers
//!                        /_layers/sha256/…/link ───────────────► blob
//!   blobs/sha256/ab/ab…/data: the content of the blob with the digest ab…
//! ```
//! An OCI image layout has the same blobs in `blobs/sha256/ab…`, and `index.json` instead of the links.

mod blob;
mod content;
mod file;
mod id_blob;
mod index;
mod link;
mod manifest;
mod path;

pub use file::{RegistryFile, parse_sha256};
pub(crate) use path::{digest_bytes, parse_digest, tagged_image};

use crate::image::{ImagePartKind, NeededBy};
use crate::result::ProbeResult;

/// Returns the parts of a container image if `content` is the manifest of one.
pub(crate) fn container_image(content: &[u8]) -> Option<ImagePartKind> {
    manifest::parse_manifest(content, "", NeededBy::Always, &mut ProbeResult::default(), &mut Vec::new()).1
}

pub(crate) const BLOB: crate::kind::ProbeKind = blob::KIND;
pub(crate) const OCI_BLOB: crate::kind::ProbeKind = blob::OCI_KIND;
pub(crate) const OCI_INDEX: crate::kind::ProbeKind = index::KIND;
pub(crate) const ID_BLOB: crate::kind::ProbeKind = id_blob::KIND;
pub(crate) const LINK: crate::kind::ProbeKind = link::KIND;

/// The probes that a [`RowProbe`](crate::RowProbe) can run.
pub(crate) const ROW_KINDS: [&crate::kind::ProbeKind; 4] = [&LINK, &BLOB, &OCI_BLOB, &ID_BLOB];

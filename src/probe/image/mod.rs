//! Collects the parts of container images, so that they can be compared at the end of the archive.
//!
//! An image consists of a manifest, a configuration and layers. The manifest lists the other parts, and the
//! configuration lists the SHA-256 of each uncompressed layer. An engine such as Docker or containerd only loads an
//! image if these agree, so veritar makes the same comparison.
//!
//! ```text
//! manifest, or list for `docker load` ──► configuration ──► SHA-256 of each unpacked layer ─┐
//!                                    └──► layers ──► LayerReader: unpacks them ─────────────┴─► ReferenceGraph
//! ```

mod layer;
mod layer_members;
mod list;

pub(crate) use layer::{KIND as LAYER, LayerReader, Piece};
pub(crate) use layer::{LayerContent, TarDigest, UnpackedLayer};
pub(crate) use list::{KIND as LIST, diff_ids};

use std::sync::Arc;

/// A member that is part of a container image. Parts refer to each other by the same names that definitions use.
#[derive(Debug, Clone)]
pub struct ImagePart {
    /// The namespace of all names in this part, as in [`Definition`](crate::evidence::Definition).
    pub namespace: Vec<u8>,
    /// The name of the manifest, configuration or layer; `None` if it is the SHA-256 of the content.
    pub name: Option<String>,
    /// The role of the part, with the data that is needed to compare it.
    pub kind: ImagePartKind,
}

/// The role that a member has in an image.
#[derive(Debug, Clone)]
pub enum ImagePartKind {
    /// Lists the parts of an image.
    Manifest {
        /// Name of the configuration.
        config: String,
        /// The names of the layers. An item is `None` if it is not compared, for example because it is a signature.
        layers: Vec<Option<String>>,
        /// The positions in `layers` whose media type says that they are not compressed.
        declared_uncompressed: Vec<usize>,
        /// Determines whether and how problems of the image are reported.
        needed_by: NeededBy,
    },
    /// A configuration, with the SHA-256 of each uncompressed layer. The list is empty if there are no valid digests.
    Config(Vec<[u8; 32]>),
    /// A layer. It is `None` if the layer was not unpacked because `--limit layer-bytes` was reached.
    Layer(Option<Arc<UnpackedLayer>>),
    /// A symbolic link to the layer with this name.
    Link(String),
}

/// The reason why an image has to be loadable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NeededBy {
    /// The image is only needed if another member refers to its manifest.
    References,
    /// The archive was made to hold this image.
    Always,
    /// The image is in the list that `docker load` reads.
    DockerLoad,
    /// The image may be unused. The tags that would refer to it are in another backup.
    Unknown,
}

//! Container images: what members say about their layers. An engine unpacks these, so an image that passes must fit together as it does there.
//!
//! ```text
//! manifest, or list for `docker load` ──► configuration ──► SHA-256 of each unpacked layer ─┐
//!                                    └──► layers ──► LayerReader: unpacks them ─────────────┴─► ReferenceGraph
//! ```

mod layer;
mod layer_members;
mod list;

pub(crate) use layer::{KIND as LAYER, LayerReader};
pub(crate) use layer::{LayerContent, TarDigest, UnpackedLayer};
pub(crate) use list::{KIND as LIST, diff_ids};

use std::sync::Arc;

/// What a member says about a container image. Names are those of definitions.
#[derive(Debug, Clone)]
pub struct ImagePart {
    /// Where the names are valid, as in [`Definition`](crate::evidence::Definition).
    pub namespace: Vec<u8>,
    /// The name of the manifest, configuration or layer; `None` if it is the SHA-256 of the content.
    pub name: Option<String>,
    /// What it is.
    pub kind: ImagePartKind,
}

/// See [`ImagePart`].
#[derive(Debug, Clone)]
pub enum ImagePartKind {
    /// Lists the parts of an image.
    Manifest {
        /// Name of the configuration.
        config: String,
        /// Names of the layers; `None` for one that is not compared, such as a signature.
        layers: Vec<Option<String>>,
        /// The positions in `layers` whose media type says that they are not compressed.
        declared_uncompressed: Vec<usize>,
        /// Who needs the image.
        needed_by: NeededBy,
    },
    /// The SHA-256 of each unpacked layer.
    Config(Vec<[u8; 32]>),
    /// A layer; `None` if it is not unpacked, because all together are too large.
    Layer(Option<Arc<UnpackedLayer>>),
    /// Another name of a layer.
    Link(String),
}

/// Who needs an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NeededBy {
    /// The members that refer to its manifest, if there are any.
    References,
    /// Everyone: the archive was made to hold it.
    Always,
    /// `docker load`.
    DockerLoad,
    /// Perhaps nobody: that is in another backup.
    Unknown,
}

//! Describes how an archive is packed, compressed and encrypted.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::{Container, LayerFormat, Protection};

/// The container of an archive, and the layers around it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Packaging {
    /// The layers of compression and encryption, outermost first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub layers: Vec<PackagingLayer>,
    /// The format that holds the members. It is absent if reading did not get that far.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub container: Option<Container>,
    /// Whether the container is a zip archive with encrypted members.
    #[serde(rename = "zip_password", skip_serializing_if = "std::ops::Not::not")]
    pub has_zip_password: bool,
}

/// A layer of compression or encryption.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PackagingLayer {
    /// The format of the layer.
    pub format: LayerFormat,
    /// The kind of secret that opens the layer.
    pub protection: Protection,
}

impl Packaging {
    /// Whether the container or any layer is encrypted, however deep it lies.
    pub fn is_encrypted(&self) -> bool {
        self.has_zip_password || self.layers.iter().any(|layer| layer.protection.is_encrypted())
    }

    /// Whether any layer has a format that can encrypt. Damage may hide whether such a layer does.
    pub fn may_be_encrypted(&self) -> bool {
        self.has_zip_password || self.layers.iter().any(|layer| layer.format.can_encrypt())
    }

    /// Whether any layer was written by `openssl enc`.
    pub fn has_openssl_layer(&self) -> bool {
        self.layers.iter().any(|layer| layer.format == LayerFormat::OpenSsl)
    }

    /// Whether the backup is a single file, such as a dump, and has no members.
    pub fn is_single_file(&self) -> bool {
        self.container == Some(Container::File)
    }

    /// Whether the backup is a directory, and not a file.
    pub fn is_directory(&self) -> bool {
        self.container == Some(Container::Directory)
    }
}

//! Names the formats of which an archive consists.
//!
//! The public `Format` has both layers and containers, and other crates cannot match it exhaustively. Decisions use
//! these types instead, so that a new format does not compile until each of them covers it.
//!
//! The doc comments become the descriptions in the published schemas.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The format that holds the members of an archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[expect(missing_docs, reason = "the names are those of the formats")]
pub enum Container {
    Tar,
    Cpio,
    Zip,
    /// A single file that is not an archive, such as a dump.
    File,
    /// A directory whose files are read like the members of an archive.
    #[serde(rename = "folder")]
    Directory,
    /// A format that only a later release knows.
    #[serde(other)]
    Unknown,
}

/// The format of a layer of compression or encryption.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[expect(missing_docs, reason = "the names are those of the formats")]
pub enum LayerFormat {
    OpenPgp,
    Age,
    OpenSsl,
    Gzip,
    Zstd,
    Xz,
    Bzip2,
    Lzip,
    Lz4,
    Compress,
    /// A zip file whose only purpose is to compress one snapshot.
    Zip,
    /// A format that only a later release knows.
    #[serde(other)]
    Unknown,
}

impl LayerFormat {
    /// Whether a layer in this format may be encrypted. An OpenPGP message can also be only signed.
    pub fn can_encrypt(self) -> bool {
        match self {
            Self::OpenPgp | Self::Age | Self::OpenSsl | Self::Unknown => true,
            Self::Gzip | Self::Zstd | Self::Xz | Self::Bzip2 | Self::Lzip | Self::Lz4 | Self::Compress | Self::Zip => {
                false
            }
        }
    }
}

/// The kind of secret that opens a layer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Protection {
    /// The layer is not encrypted.
    None,
    /// A passphrase opens the layer.
    Passphrase,
    /// The secret key of a recipient opens the layer.
    Key,
    /// Either a passphrase or the secret key of a recipient opens the layer.
    PassphraseOrKey,
    /// The layer is encrypted, but it is not known what opens it.
    #[serde(other)]
    Unknown,
}

impl Protection {
    /// Returns the protection of an encrypted layer. `has_detail` says whether its report has a detail with some name.
    pub fn of_encrypted(has_detail: impl Fn(&str) -> bool) -> Self {
        match (has_detail(PASSPHRASE_DETAIL), has_detail(RECIPIENTS_DETAIL)) {
            (true, true) => Self::PassphraseOrKey,
            (true, false) => Self::Passphrase,
            (false, true) => Self::Key,
            (false, false) => Self::Unknown,
        }
    }

    /// Whether the content cannot be read without a secret.
    pub fn is_encrypted(self) -> bool {
        match self {
            Self::None => false,
            Self::Passphrase | Self::Key | Self::PassphraseOrKey | Self::Unknown => true,
        }
    }

    /// Whether a passphrase opens the layer.
    pub fn accepts_passphrase(self) -> bool {
        match self {
            Self::Passphrase | Self::PassphraseOrKey => true,
            Self::None | Self::Key | Self::Unknown => false,
        }
    }

    /// Whether a secret key opens the layer.
    pub fn accepts_key(self) -> bool {
        match self {
            Self::Key | Self::PassphraseOrKey => true,
            Self::None | Self::Passphrase | Self::Unknown => false,
        }
    }
}

/// The detail of a layer that says how its key is derived from a passphrase. OpenPGP calls that *string-to-key*.
const PASSPHRASE_DETAIL: &str = "s2k";

/// The detail of a layer that lists the public keys to which it is encrypted.
const RECIPIENTS_DETAIL: &str = "recipients";

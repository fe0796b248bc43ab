//! The integrity checks of xz blocks.

use std::fmt;

use crc_fast::{CrcAlgorithm, Digest as Crc};
use veritar_io::Sha256;

/// The type of check in the stream flags.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum CheckType {
    #[default]
    None,
    Crc32,
    Crc64,
    Sha256,
    /// An identifier that the format reserves.
    Unknown(u8),
}

impl CheckType {
    pub(crate) fn from_id(id: u8) -> Self {
        match id {
            0 => Self::None,
            1 => Self::Crc32,
            4 => Self::Crc64,
            10 => Self::Sha256,
            id => Self::Unknown(id),
        }
    }

    /// The size of the stored check. The format defines it even for reserved types.
    pub(crate) fn bytes(self) -> usize {
        match self {
            Self::None => 0,
            Self::Crc32 | Self::Unknown(1..=3) => 4,
            Self::Crc64 | Self::Unknown(4..=6) => 8,
            Self::Unknown(7..=9) => 16,
            Self::Sha256 | Self::Unknown(10..=12) => 32,
            Self::Unknown(_) => 64,
        }
    }
}

impl fmt::Display for CheckType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => f.write_str("none"),
            Self::Crc32 => f.write_str("CRC-32"),
            Self::Crc64 => f.write_str("CRC-64"),
            Self::Sha256 => f.write_str("SHA-256"),
            Self::Unknown(id) => write!(f, "{id}"),
        }
    }
}

/// A running check over the content of a block.
pub(crate) enum ContentCheck {
    /// The block has no check, or one of an unknown type.
    Skipped,
    Crc32(Crc),
    Crc64(Crc),
    Sha256(Box<Sha256>),
}

impl ContentCheck {
    pub(crate) fn new(check_type: CheckType) -> Self {
        match check_type {
            CheckType::None | CheckType::Unknown(_) => Self::Skipped,
            CheckType::Crc32 => Self::Crc32(Crc::new(CrcAlgorithm::Crc32IsoHdlc)),
            CheckType::Crc64 => Self::Crc64(Crc::new(CrcAlgorithm::Crc64Xz)),
            CheckType::Sha256 => Self::Sha256(Box::default()),
        }
    }

    pub(crate) fn update(&mut self, bytes: &[u8]) {
        match self {
            Self::Skipped => {}
            Self::Crc32(crc) | Self::Crc64(crc) => crc.update(bytes),
            Self::Sha256(digest) => digest.update(bytes),
        }
    }

    /// Whether the content matches the `stored` value.
    pub(crate) fn matches(&self, stored: &[u8]) -> bool {
        match self {
            Self::Skipped => true,
            Self::Crc32(crc) => u32::try_from(crc.finalize()).is_ok_and(|sum| stored == sum.to_le_bytes()),
            Self::Crc64(crc) => stored == crc.finalize().to_le_bytes(),
            Self::Sha256(digest) => stored == digest.clone().finish(),
        }
    }
}

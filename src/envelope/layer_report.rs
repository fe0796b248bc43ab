//! What a layer reports about itself once it is closed.

use std::fmt;

use veritar_core::{Depth, Finding};

/// The format of a layer, or of the archive itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[expect(missing_docs, reason = "the names are those of the formats")]
#[non_exhaustive]
pub enum Format {
    OpenPgp,
    Gzip,
    Zstd,
    Xz,
    Bzip2,
    Lzip,
    Lz4,
    Compress,
    Zip,
    Tar,
    Cpio,
    /// A single file that is no archive, such as a snapshot of etcd.
    File,
    /// A folder whose files are read like those of an archive.
    Folder,
}

impl Format {
    /// Whether it is a compression format.
    #[doc(hidden)]
    pub fn is_compression(self) -> bool {
        matches!(self, Self::Gzip | Self::Zstd | Self::Xz | Self::Bzip2 | Self::Lzip | Self::Lz4 | Self::Compress)
    }

    /// The name used in every output.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OpenPgp => "openpgp",
            Self::Gzip => "gzip",
            Self::Zstd => "zstd",
            Self::Xz => "xz",
            Self::Bzip2 => "bzip2",
            Self::Lzip => "lzip",
            Self::Lz4 => "lz4",
            Self::Compress => "compress",
            Self::Zip => "zip",
            Self::Tar => "tar",
            Self::Cpio => "cpio",
            Self::File => "file",
            Self::Folder => "folder",
        }
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The result of a layer's own integrity check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Integrity {
    /// The check was completed and passed.
    Verified,
    /// The check failed, or the data is truncated.
    Failed,
    /// The format, or this file, has no check.
    Absent,
    /// There is a check, but it could not be completed.
    Unchecked,
}

impl Integrity {
    /// The name used in every output.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Verified => "verified",
            Self::Failed => "failed",
            Self::Absent => "absent",
            Self::Unchecked => "unchecked",
        }
    }
}

/// The report of one closed layer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LayerReport {
    /// The layer's format.
    pub format: Format,
    /// The layer's depth. Offsets in its findings count in its input.
    pub depth: Depth,
    /// The result of its integrity check.
    pub integrity: Integrity,
    /// Whether its content is encrypted.
    pub encrypted: bool,
    /// Whether only the holder of a secret could have made its check value. If such a check fails, nothing from inside
    /// the layer may be trusted or reported.
    pub authenticated: bool,
    /// Bytes read.
    pub input_bytes: u64,
    /// Bytes of content.
    pub output_bytes: u64,
    /// Parameters to show, as name and value in a fixed order: cipher, key derivation, member name.
    pub details: Vec<(&'static str, String)>,
    /// The layer's findings.
    pub findings: Vec<Finding>,
}

impl LayerReport {
    /// An empty report, `Unchecked`.
    #[must_use]
    pub fn new(format: Format, depth: Depth) -> Self {
        Self {
            format,
            depth,
            integrity: Integrity::Unchecked,
            encrypted: false,
            authenticated: false,
            input_bytes: 0,
            output_bytes: 0,
            details: Vec::new(),
            findings: Vec::new(),
        }
    }

    /// Size of its input and output; `None` if it could not be opened or failed its authentication.
    #[must_use]
    pub fn sizes(&self) -> Option<(u64, u64)> {
        let is_forged = self.authenticated && self.integrity == Integrity::Failed;
        let is_closed = self.output_bytes == 0 && self.integrity == Integrity::Unchecked;
        (!is_forged && !is_closed).then_some((self.input_bytes, self.output_bytes))
    }

    /// Output size in percent of the input size.
    #[must_use]
    pub fn ratio_percent(&self) -> Option<u64> {
        let (input, output) = self.sizes()?;
        u64::try_from(u128::from(output).checked_mul(100)?.checked_div(u128::from(input))?).ok()
    }
}

//! Defines the report that a layer returns when it is closed.

use std::fmt;

use veritar_core::{Container, Depth, Finding, LayerFormat, Protection};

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
    /// A single file that is not an archive, such as a snapshot of etcd.
    File,
    /// A directory whose files are read like the members of an archive.
    Folder,
    Age,
    /// The output of `openssl enc`.
    OpenSsl,
}

/// The properties of a compression format.
pub(crate) struct Compression {
    /// The first bytes of a stream, if they are rare enough to be searched for.
    pub(crate) magic: Option<&'static [u8]>,
    is_slow: bool,
}

impl Format {
    /// The formats that can be found after damage or text. If two fit equally well, the first one is taken.
    pub(crate) const SEARCHED: [Self; 7] =
        [Self::Xz, Self::Bzip2, Self::Lzip, Self::Zstd, Self::Gzip, Self::Lz4, Self::OpenPgp];

    /// A format that gets a magic here also belongs in [`Self::SEARCHED`].
    pub(crate) fn compression(self) -> Option<Compression> {
        match self {
            Self::Gzip => Some(Compression { magic: Some(b"\x1F\x8B\x08"), is_slow: false }),
            Self::Zstd => Some(Compression { magic: Some(b"\x28\xB5\x2F\xFD"), is_slow: false }),
            Self::Lz4 => Some(Compression { magic: Some(b"\x04\x22\x4D\x18"), is_slow: false }),
            Self::Xz => Some(Compression { magic: Some(b"\xFD7zXZ\0"), is_slow: true }),
            Self::Bzip2 => Some(Compression { magic: Some(b"BZh"), is_slow: true }),
            Self::Lzip => Some(Compression { magic: Some(b"LZIP"), is_slow: true }),
            Self::Compress => Some(Compression { magic: None, is_slow: true }),
            Self::OpenPgp
            | Self::Age
            | Self::OpenSsl
            | Self::Zip
            | Self::Tar
            | Self::Cpio
            | Self::File
            | Self::Folder => None,
        }
    }

    /// Whether decoding takes much longer than hashing the result.
    #[doc(hidden)]
    pub fn is_slow_to_decode(self) -> bool {
        self.compression().is_some_and(|compression| compression.is_slow)
    }

    /// Whether it is a compression format.
    #[doc(hidden)]
    pub fn is_compression(self) -> bool {
        self.compression().is_some()
    }

    /// Whether a layer in this format may be encrypted.
    #[doc(hidden)]
    pub fn can_encrypt(self) -> bool {
        self.as_layer().is_some_and(LayerFormat::can_encrypt)
    }

    /// Returns the format as that of a layer, or `None` if it can only hold members.
    #[doc(hidden)]
    pub fn as_layer(self) -> Option<LayerFormat> {
        match self {
            Self::OpenPgp => Some(LayerFormat::OpenPgp),
            Self::Age => Some(LayerFormat::Age),
            Self::OpenSsl => Some(LayerFormat::OpenSsl),
            Self::Gzip => Some(LayerFormat::Gzip),
            Self::Zstd => Some(LayerFormat::Zstd),
            Self::Xz => Some(LayerFormat::Xz),
            Self::Bzip2 => Some(LayerFormat::Bzip2),
            Self::Lzip => Some(LayerFormat::Lzip),
            Self::Lz4 => Some(LayerFormat::Lz4),
            Self::Compress => Some(LayerFormat::Compress),
            Self::Zip => Some(LayerFormat::Zip),
            Self::Tar | Self::Cpio | Self::File | Self::Folder => None,
        }
    }

    /// Returns the format as that of a container, or `None` if it cannot hold members.
    #[doc(hidden)]
    pub fn as_container(self) -> Option<Container> {
        match self {
            Self::Tar => Some(Container::Tar),
            Self::Cpio => Some(Container::Cpio),
            Self::Zip => Some(Container::Zip),
            Self::File => Some(Container::File),
            Self::Folder => Some(Container::Directory),
            Self::OpenPgp | Self::Age | Self::OpenSsl => None,
            Self::Gzip | Self::Zstd | Self::Xz | Self::Bzip2 | Self::Lzip | Self::Lz4 | Self::Compress => None,
        }
    }

    /// The name used in every output.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OpenPgp => "openpgp",
            Self::Age => "age",
            Self::OpenSsl => "openssl",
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
    /// The layer's depth. The offsets in its findings refer to the layer's input.
    pub depth: Depth,
    /// The result of its integrity check.
    pub integrity: Integrity,
    /// Whether its content is encrypted.
    pub encrypted: bool,
    /// Whether the integrity check is cryptographic, so that nobody can forge it without the key. If such a check
    /// fails, nothing from inside the layer may be trusted or reported.
    pub authenticated: bool,
    /// The number of input bytes that the layer read.
    pub input_bytes: u64,
    /// The number of bytes that the layer decoded.
    pub output_bytes: u64,
    /// The parameters to show, such as the cipher or the stored file name, as names and values in a fixed order.
    pub details: Vec<(&'static str, String)>,
    /// The layer's findings.
    pub findings: Vec<Finding>,
}

impl LayerReport {
    /// Creates an empty report whose integrity is `Unchecked`.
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

    /// Returns the kind of secret that opens the layer.
    #[doc(hidden)]
    pub fn protection(&self) -> Protection {
        if !self.encrypted {
            return Protection::None;
        }
        Protection::of_encrypted(|name| self.details.iter().any(|(known, _)| *known == name))
    }

    /// The sizes of the layer's input and output, or `None` if it could not be opened or failed its authentication.
    #[must_use]
    pub fn sizes(&self) -> Option<(u64, u64)> {
        let is_forged = self.authenticated && self.integrity == Integrity::Failed;
        let was_never_opened = self.output_bytes == 0 && self.integrity == Integrity::Unchecked;
        if is_forged || was_never_opened {
            return None;
        }
        Some((self.input_bytes, self.output_bytes))
    }

    /// Output size in percent of the input size.
    #[must_use]
    pub fn ratio_percent(&self) -> Option<u64> {
        let (input, output) = self.sizes()?;
        u64::try_from(u128::from(output).checked_mul(100)?.checked_div(u128::from(input))?).ok()
    }
}

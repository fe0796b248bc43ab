//! The hash algorithms that checksum files use, with their names and digest lengths.

/// An algorithm that checksum files use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChecksumAlgorithm {
    /// CRC-32C, in the manifests of PostgreSQL.
    Crc32c,
    /// MD5.
    Md5,
    /// SHA-1.
    Sha1,
    /// SHA-224.
    Sha224,
    /// SHA-256.
    Sha256,
    /// SHA-384.
    Sha384,
    /// SHA-512.
    Sha512,
    /// SHA3-512.
    Sha3_512,
    /// BLAKE2b with 512 bits, as `b2sum` writes it.
    Blake2b,
}

impl ChecksumAlgorithm {
    /// All algorithms, the weakest first.
    pub const ALL: [Self; 9] = [
        Self::Crc32c,
        Self::Md5,
        Self::Sha1,
        Self::Sha224,
        Self::Sha256,
        Self::Sha384,
        Self::Sha512,
        Self::Sha3_512,
        Self::Blake2b,
    ];

    /// Returns the name that messages use.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Crc32c => "CRC-32C",
            Self::Md5 => "MD5",
            Self::Sha1 => "SHA-1",
            Self::Sha224 => "SHA-224",
            Self::Sha256 => "SHA-256",
            Self::Sha384 => "SHA-384",
            Self::Sha512 => "SHA-512",
            Self::Sha3_512 => "SHA3-512",
            Self::Blake2b => "BLAKE2b",
        }
    }

    /// Returns the length of a digest in bytes.
    pub fn digest_bytes(self) -> usize {
        match self {
            Self::Crc32c => 4,
            Self::Md5 => 16,
            Self::Sha1 => 20,
            Self::Sha224 => 28,
            Self::Sha256 => 32,
            Self::Sha384 => 48,
            Self::Sha512 | Self::Sha3_512 | Self::Blake2b => 64,
        }
    }

    /// The algorithm with this name, such as `sha256`, `SHA-256`, `SHA2-256` or mtree's `sha256digest`.
    pub fn from_name(name: &str) -> Option<Self> {
        let mut normalized: String = name.chars().filter(char::is_ascii_alphanumeric).collect();
        normalized.make_ascii_lowercase();
        let without_suffix = normalized.strip_suffix("digest").unwrap_or(&normalized);

        // The hyphens are gone, so `SHA2-256` has become `sha2256`, which is reduced to `256` here. `sha256` also
        // begins with `sha2`, but only two characters follow (`56`), so it stays as it is.
        let short_name = match without_suffix.strip_prefix("sha2") {
            Some(bits) if bits.len() == 3 => bits,
            _ => without_suffix,
        };
        match short_name {
            "crc32c" => Some(Self::Crc32c),
            "md5" => Some(Self::Md5),
            "sha1" => Some(Self::Sha1),
            "sha224" | "224" => Some(Self::Sha224),
            "sha256" | "256" => Some(Self::Sha256),
            "sha384" | "384" => Some(Self::Sha384),
            "sha512" | "512" => Some(Self::Sha512),
            "sha3512" => Some(Self::Sha3_512),
            "blake2b" | "blake2b512" => Some(Self::Blake2b),
            _ => None,
        }
    }

    /// Infers the algorithm from the length of a digest, for lines that do not name it. CRC-32C is never inferred.
    pub(crate) fn from_length(digest: &[u8]) -> Option<Self> {
        let mut candidates = Self::ALL.into_iter().filter(|algorithm| *algorithm != Self::Crc32c);
        candidates.find(|algorithm| algorithm.digest_bytes() == digest.len())
    }
}

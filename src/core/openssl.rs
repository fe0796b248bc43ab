//! The options of `openssl enc`, which its output does not record.

use std::fmt;
use std::num::NonZeroU32;
use std::str::FromStr;

/// The number of iterations that `-pbkdf2` means without `-iter`.
const DEFAULT_ITERATIONS: u32 = 10_000;

/// The cipher and the key derivation of a file that `openssl enc` has written. Parse it from the options of that
/// command, such as `-aes-256-ctr -md sha512 -iter 600000`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OpensslOptions {
    /// The size of the AES key: 16, 24 or 32.
    #[doc(hidden)]
    pub key_bytes: usize,
    /// The mode of AES.
    #[doc(hidden)]
    pub mode: AesMode,
    /// How the key follows from the passphrase.
    #[doc(hidden)]
    pub derivation: KeyDerivation,
}

/// A mode of operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AesMode {
    /// Cipher block chaining, with padding.
    Cbc,
    /// Counter mode, without padding.
    Ctr,
}

/// A way to derive a key from a passphrase.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeyDerivation {
    /// The value of `-md`.
    pub digest: KeyDigest,
    /// The iterations of PBKDF2, or `None` for the old derivation, `EVP_BytesToKey`.
    pub iterations: Option<NonZeroU32>,
}

/// A digest for the derivation of a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those of the digests")]
pub enum KeyDigest {
    Md5,
    Sha1,
    Sha224,
    Sha256,
    Sha384,
    Sha512,
}

impl KeyDigest {
    const ALL: [Self; 6] = [Self::Md5, Self::Sha1, Self::Sha224, Self::Sha256, Self::Sha384, Self::Sha512];

    fn name(self) -> &'static str {
        match self {
            Self::Md5 => "md5",
            Self::Sha1 => "sha1",
            Self::Sha224 => "sha224",
            Self::Sha256 => "sha256",
            Self::Sha384 => "sha384",
            Self::Sha512 => "sha512",
        }
    }
}

impl OpensslOptions {
    /// The sizes that a key of AES can have.
    pub const KEY_SIZES: [usize; 3] = [32, 24, 16];
    /// The detail of a layer that has the options, if the user had to state them.
    pub const STATED_DETAIL: &str = "stated";
    /// The detail of a layer that a data key has opened.
    pub const DATA_KEY_DETAIL: &str = "data key";

    /// Returns OpenSSL's name of the cipher.
    pub fn cipher(&self) -> String {
        let mode = match self.mode {
            AesMode::Cbc => "cbc",
            AesMode::Ctr => "ctr",
        };
        format!("aes-{}-{mode}", self.key_bytes.saturating_mul(8))
    }

    fn with_cipher(self, name: &str) -> Option<Self> {
        let name = name.strip_prefix("aes")?.trim_start_matches('-');
        let (bits, mode) = match name.split_once('-') {
            None => (name, AesMode::Cbc),
            Some((bits, "cbc")) => (bits, AesMode::Cbc),
            Some((bits, "ctr")) => (bits, AesMode::Ctr),
            Some(_) => return None,
        };
        let key_bytes = Self::KEY_SIZES.into_iter().find(|bytes| bits.parse() == Ok(bytes.saturating_mul(8)))?;
        Some(Self { key_bytes, mode, ..self })
    }
}

/// Parses the options as `openssl enc` takes them. An error never repeats them, as they may include a passphrase.
impl FromStr for OpensslOptions {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const KNOWN: &str = "only an AES cipher in CBC or CTR mode, -md, -pbkdf2 and -iter, as in \
            '-aes-256-ctr -md sha512 -iter 600000'";

        let derivation = KeyDerivation { digest: KeyDigest::Sha256, iterations: None };
        let mut options = Self { key_bytes: 32, mode: AesMode::Cbc, derivation };
        let text = text.to_ascii_lowercase();
        let mut words = text.split_whitespace();
        while let Some(word) = words.next() {
            let derivation = &mut options.derivation;
            match word.trim_start_matches('-') {
                "a" | "base64" | "d" | "e" | "salt" => {}
                "pbkdf2" => derivation.iterations = derivation.iterations.or(NonZeroU32::new(DEFAULT_ITERATIONS)),
                "iter" => {
                    let count = words.next().and_then(|count| count.parse().ok());
                    derivation.iterations = Some(count.ok_or("a positive number after -iter")?);
                }
                "md" => {
                    let name = words.next().unwrap_or_default().replace('-', "");
                    let digest = KeyDigest::ALL.into_iter().find(|digest| digest.name() == name);
                    derivation.digest = digest.ok_or("md5, sha1, sha224, sha256, sha384 or sha512 after -md")?;
                }
                cipher => options = options.with_cipher(cipher).ok_or(KNOWN)?,
            }
        }
        Ok(options)
    }
}

impl fmt::Display for KeyDerivation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "-md {}", self.digest.name())?;
        self.iterations.map_or(Ok(()), |count| write!(f, " -pbkdf2 -iter {count}"))
    }
}

impl fmt::Display for OpensslOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "-{} {}", self.cipher(), self.derivation)
    }
}

/// The suffix of a file with the encrypted *data key*, which is the passphrase of one backup.
pub const DATA_KEY_SUFFIX: &str = ".dek";

/// Returns the name of the file that may have the data key of `archive`.
pub fn data_key_name(archive: &str) -> Option<String> {
    Some(archive.strip_suffix(".encrypted")?.to_owned() + DATA_KEY_SUFFIX)
}

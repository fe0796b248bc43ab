//! Decrypts the private key of a Swarm node.
//!
//! Docker writes either PKCS#8 with the password-based scheme PBES2 (RFC 8018), or OpenSSL's traditional encryption,
//! whose parameters are in PEM headers. Only the ciphers that Docker uses are supported.

use aes::Aes256;
use aes::cipher::block_padding::Pkcs7;
use aes::cipher::{BlockModeDecrypt as _, KeyIvInit as _};
use const_oid::ObjectIdentifier as Oid;
use md5::{Digest as _, Md5};
use sha1::Sha1;
use veritar_core::from_hex;
use zeroize::Zeroizing;

use super::content_type::ContentType;
use super::der::{DerError, DerReader, INTEGER, OCTET_STRING, OID, SEQUENCE};
use super::oid;
use super::private_key::PrivateKey;

const AES_256_KEY_BYTES: usize = 32;
const AES_BLOCK_BYTES: usize = 16;
/// OpenSSL uses the start of the initialization vector as salt.
const SALT_BYTES: usize = 8;
/// Docker uses 2048 iterations. Without a limit, a crafted file could stall the program.
const MAX_ITERATIONS: u32 = 10_000_000;

/// Why a private key could not be decrypted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DecryptionError {
    /// The structure around the encrypted key is invalid.
    Damaged,
    /// The key uses a cipher or key derivation that Docker does not use.
    Unsupported,
    /// The password is wrong, or the encrypted key is damaged.
    WrongPassword,
}

/// Decrypts a PKCS#8 key. Both the input and the result are in DER, the binary encoding of keys.
///
/// # Errors
/// See [`DecryptionError`].
pub(crate) fn decrypt_pkcs8(der: &[u8], password: &[u8]) -> Result<Zeroizing<Vec<u8>>, DecryptionError> {
    let parsed = Pbes2::parse(der).map_err(|_| DecryptionError::Damaged)?;
    let Pbes2 { salt, iterations, iv, ciphertext } = parsed.ok_or(DecryptionError::Unsupported)?;
    let mut key = Zeroizing::new([0; AES_256_KEY_BYTES]);
    pbkdf2::pbkdf2_hmac::<Sha1>(password, salt, iterations, key.as_mut_slice());
    decrypt(&key, iv, ciphertext, ContentType::Pkcs8)
}

/// Decrypts an elliptic-curve key in OpenSSL's traditional format, and returns it in DER. `dek_info` is the value of
/// the PEM header `DEK-Info`: the cipher, a comma, and the initialization vector in hexadecimal.
///
/// # Errors
/// See [`DecryptionError`].
pub(crate) fn decrypt_traditional(
    dek_info: &str,
    ciphertext: &[u8],
    password: &[u8],
) -> Result<Zeroizing<Vec<u8>>, DecryptionError> {
    let (cipher, iv) = dek_info.split_once(',').ok_or(DecryptionError::Damaged)?;
    if cipher != "AES-256-CBC" {
        return Err(DecryptionError::Unsupported);
    }
    let iv = from_hex::<AES_BLOCK_BYTES>(iv.trim().as_bytes()).ok_or(DecryptionError::Damaged)?;
    let salt = iv.get(..SALT_BYTES).ok_or(DecryptionError::Damaged)?;
    // OpenSSL derives the key with EVP_BytesToKey: it joins two MD5 digests, of which the second covers the first.
    let first: Zeroizing<[u8; 16]> =
        Zeroizing::new(Md5::new().chain_update(password).chain_update(salt).finalize().into());
    let second = Md5::new().chain_update(first.as_slice()).chain_update(password).chain_update(salt).finalize();
    let second: Zeroizing<[u8; 16]> = Zeroizing::new(second.into());
    let mut key = Zeroizing::new([0; AES_256_KEY_BYTES]);
    for (key_byte, digest_byte) in key.iter_mut().zip(first.iter().chain(second.iter())) {
        *key_byte = *digest_byte;
    }
    decrypt(&key, &iv, ciphertext, ContentType::Sec1)
}

/// Decrypts a key and checks that it is valid in the expected format. Checking the padding is not enough, because one
/// wrong password in 256 produces valid padding.
fn decrypt(
    key: &[u8; AES_256_KEY_BYTES],
    iv: &[u8],
    ciphertext: &[u8],
    format: ContentType,
) -> Result<Zeroizing<Vec<u8>>, DecryptionError> {
    let cipher = cbc::Decryptor::<Aes256>::new_from_slices(key, iv).map_err(|_| DecryptionError::Damaged)?;
    let der = cipher.decrypt_padded_vec::<Pkcs7>(ciphertext).map_err(|_| DecryptionError::WrongPassword)?;
    let der = Zeroizing::new(der);
    match PrivateKey::parse(format, &der) {
        Ok(key) if key.inconsistencies.is_empty() => Ok(der),
        _ => Err(DecryptionError::WrongPassword),
    }
}

/// The parameters of PBES2 with PBKDF2, HMAC-SHA1 and AES-256-CBC.
struct Pbes2<'a> {
    salt: &'a [u8],
    iterations: u32,
    iv: &'a [u8],
    ciphertext: &'a [u8],
}

impl<'a> Pbes2<'a> {
    /// Parses an EncryptedPrivateKeyInfo. `None` if it uses other algorithms.
    fn parse(der: &'a [u8]) -> Result<Option<Self>, DerError> {
        let mut info = DerReader::new(der).expect(SEQUENCE, "encrypted key")?.reader();
        let mut algorithm = info.expect(SEQUENCE, "encryption algorithm")?.reader();
        let ciphertext = info.expect(OCTET_STRING, "encrypted key")?.content;
        if Oid::from_bytes(algorithm.expect(OID, "encryption algorithm")?.content) != Ok(oid::PBES2) {
            return Ok(None);
        }
        let mut parameters = algorithm.expect(SEQUENCE, "PBES2 parameters")?.reader();
        let mut derivation = parameters.expect(SEQUENCE, "key derivation function")?.reader();
        let mut cipher = parameters.expect(SEQUENCE, "cipher")?.reader();
        if Oid::from_bytes(derivation.expect(OID, "key derivation function")?.content) != Ok(oid::PBKDF2)
            || Oid::from_bytes(cipher.expect(OID, "cipher")?.content) != Ok(oid::AES_256_CBC)
        {
            return Ok(None);
        }
        let iv = cipher.expect(OCTET_STRING, "initialization vector")?.content;
        let mut derivation = derivation.expect(SEQUENCE, "PBKDF2 parameters")?.reader();
        let salt = derivation.expect(OCTET_STRING, "salt")?.content;
        let iterations = derivation.expect(INTEGER, "iteration count")?.unsigned("iteration count")?;
        let iterations = iterations
            .iter()
            .try_fold(0_u32, |sum, digit| sum.checked_mul(256)?.checked_add(u32::from(*digit)))
            .filter(|count| (1..=MAX_ITERATIONS).contains(count));
        // A key length or another hash function can follow, but Docker writes neither.
        let has_defaults = derivation.peek().is_none() && iv.len() == AES_BLOCK_BYTES;
        match iterations {
            Some(iterations) if has_defaults => Ok(Some(Self { salt, iterations, iv, ciphertext })),
            _ => Ok(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_cipher_is_not_taken_for_a_wrong_password() {
        let decrypted = decrypt_traditional(&format!("AES-128-CBC,{:032}", 0), &[0; 16], b"password");
        assert_eq!(decrypted.err(), Some(DecryptionError::Unsupported));
    }
}

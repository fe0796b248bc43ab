//! Derives keys from a passphrase as `openssl enc` does.

use aws_lc_rs::pbkdf2::{PBKDF2_HMAC_SHA1, PBKDF2_HMAC_SHA256, PBKDF2_HMAC_SHA384, PBKDF2_HMAC_SHA512, derive};
use md5::Md5;
use sha1::Sha1;
use sha2::{Digest, Sha224, Sha256, Sha384, Sha512};
use veritar_core::{AesMode, KeyDerivation, KeyDigest, OpensslOptions, Secret};
use zeroize::{Zeroize as _, Zeroizing};

use crate::aes_modes::{self, BLOCK_BYTES, Decryptor, Mode};

/// The key, followed by the initialisation vector. The ciphers with shorter keys use only its start.
pub(super) struct KeyMaterial(Zeroizing<[u8; 48]>);

impl KeyMaterial {
    pub(super) fn derive(derivation: KeyDerivation, passphrase: &Secret, salt: &[u8]) -> Self {
        let mut material = Zeroizing::new([0; 48]);
        let (secret, out) = (passphrase.reveal(), material.as_mut_slice());
        match (derivation.digest, derivation.iterations) {
            (KeyDigest::Md5, None) => bytes_to_key::<Md5>(secret, salt, out),
            (KeyDigest::Sha1, None) => bytes_to_key::<Sha1>(secret, salt, out),
            (KeyDigest::Sha224, None) => bytes_to_key::<Sha224>(secret, salt, out),
            (KeyDigest::Sha256, None) => bytes_to_key::<Sha256>(secret, salt, out),
            (KeyDigest::Sha384, None) => bytes_to_key::<Sha384>(secret, salt, out),
            (KeyDigest::Sha512, None) => bytes_to_key::<Sha512>(secret, salt, out),
            // AWS-LC is faster, but lacks these two digests.
            (KeyDigest::Md5, Some(count)) => pbkdf2::pbkdf2_hmac::<Md5>(secret, salt, count.get(), out),
            (KeyDigest::Sha224, Some(count)) => pbkdf2::pbkdf2_hmac::<Sha224>(secret, salt, count.get(), out),
            (KeyDigest::Sha1, Some(count)) => derive(PBKDF2_HMAC_SHA1, count, salt, secret, out),
            (KeyDigest::Sha256, Some(count)) => derive(PBKDF2_HMAC_SHA256, count, salt, secret, out),
            (KeyDigest::Sha384, Some(count)) => derive(PBKDF2_HMAC_SHA384, count, salt, secret, out),
            (KeyDigest::Sha512, Some(count)) => derive(PBKDF2_HMAC_SHA512, count, salt, secret, out),
        }
        Self(material)
    }

    pub(super) fn decryptor(&self, options: OpensslOptions) -> Option<Decryptor> {
        let (key, rest) = self.0.split_at_checked(options.key_bytes)?;
        let mode = match options.mode {
            AesMode::Cbc => Mode::Cbc,
            AesMode::Ctr => Mode::BigEndianCounter,
        };
        aes_modes::decryptor(mode, key, rest.get(..BLOCK_BYTES)?)
    }

    pub(super) fn decrypt(&self, options: OpensslOptions, ciphertext: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        let mut bytes = Zeroizing::new(ciphertext.to_vec());
        self.decryptor(options)?(&mut bytes);
        Some(bytes)
    }
}

/// The old derivation. Each part of the result is the digest of the previous part, the passphrase and the salt.
fn bytes_to_key<D: Digest>(passphrase: &[u8], salt: &[u8], out: &mut [u8]) {
    let mut previous: &[u8] = &[];
    for part in out.chunks_mut(<D as Digest>::output_size()) {
        let mut digest = D::new().chain_update(previous).chain_update(passphrase).chain_update(salt).finalize();
        for (target, byte) in part.iter_mut().zip(&digest) {
            *target = *byte;
        }
        digest.as_mut_slice().zeroize();
        previous = part;
    }
}

/// Returns the passphrase that `-pass file:` reads from a file with this content.
pub(super) fn passphrase_in_file(content: &[u8]) -> &[u8] {
    const MAX_BYTES: usize = 1023;

    let start = content.get(..MAX_BYTES).unwrap_or(content);
    start.split(|byte| matches!(byte, b'\n' | 0)).next().unwrap_or_default()
}

//! The two ciphers of zip files: the old one of PKZIP (APPNOTE.TXT, section 6.1), and the AES of WinZip.

use hmac::{Hmac, KeyInit as _, Mac as _};
use sha1::Sha1;
use veritar_core::Secret;
use zeroize::Zeroizing;

use crate::aes_modes::{self, Decryptor, Mode};

/// The encryption of one member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ZipCipher {
    /// The old cipher. One wrong password in 256 passes its check.
    Traditional {
        /// The last byte of the decrypted header.
        check_byte: u8,
    },
    /// AES in counter mode, with an authentication code. One wrong password in 65,536 passes its check.
    Aes {
        /// 16, 24 or 32.
        key_bytes: usize,
        /// The variant AE-2 stores no CRC.
        has_crc: bool,
    },
}

const TRADITIONAL_HEADER_BYTES: usize = 12;
const AES_CHECK_BYTES: usize = 2;
const AES_CODE_BYTES: usize = 10;
const AES_ITERATIONS: u32 = 1000;

impl ZipCipher {
    /// The size of the header before the encrypted data.
    pub fn header_bytes(self) -> usize {
        match self {
            Self::Traditional { .. } => TRADITIONAL_HEADER_BYTES,
            Self::Aes { key_bytes, .. } => (key_bytes / 2).saturating_add(AES_CHECK_BYTES),
        }
    }

    /// The iterations of the key derivation for one password.
    pub fn iterations(self) -> u64 {
        if matches!(self, Self::Aes { .. }) { AES_ITERATIONS.into() } else { 0 }
    }

    /// Returns the key for the member that begins with `data`, if `password` passes the check in its header.
    pub fn unlock(self, password: &Secret, data: &[u8]) -> Option<ZipKey> {
        let header = data.get(..self.header_bytes())?;
        let (decrypt, authentication) = match self {
            Self::Traditional { check_byte } => (traditional(password, header, check_byte)?, None),
            Self::Aes { key_bytes, .. } => {
                let (salt, check) = header.split_last_chunk::<AES_CHECK_BYTES>()?;
                let mut derived = Zeroizing::new(vec![0; key_bytes.saturating_mul(2).saturating_add(AES_CHECK_BYTES)]);
                pbkdf2::pbkdf2_hmac::<Sha1>(password.reveal(), salt, AES_ITERATIONS, &mut derived);
                let (key, code_key) = derived.strip_suffix(check)?.split_at_checked(key_bytes)?;
                let decrypt = aes_modes::decryptor(Mode::LittleEndianCounter, key, &1_u128.to_le_bytes())?;
                (decrypt, Some(Hmac::new_from_slice(code_key).ok()?))
            }
        };
        Some(ZipKey { decrypt, authentication, header_bytes: header.len() })
    }
}

/// Decrypts one member.
pub struct ZipKey {
    decrypt: Decryptor,
    authentication: Option<Hmac<Sha1>>,
    pub(super) header_bytes: usize,
}

impl ZipKey {
    pub(super) fn decrypt(&mut self, bytes: &mut [u8]) {
        if let Some(authentication) = &mut self.authentication {
            authentication.update(bytes);
        }
        (self.decrypt)(bytes);
    }

    /// The size of the authentication code after the encrypted data.
    pub(super) fn code_bytes(&self) -> usize {
        if self.authentication.is_some() { AES_CODE_BYTES } else { 0 }
    }

    pub(super) fn accepts_code(&self, code: &[u8]) -> bool {
        code.len() == self.code_bytes()
            && self.authentication.clone().is_none_or(|own| own.verify_truncated_left(code).is_ok())
    }
}

fn traditional(password: &Secret, header: &[u8], check_byte: u8) -> Option<Decryptor> {
    let initial = [0x1234_5678, 0x2345_6789, 0x3456_7890];
    let table = &*CRC_TABLE;
    let mut keys = Zeroizing::new(password.reveal().iter().fold(initial, |keys, byte| next_keys(table, keys, *byte)));
    let mut decrypt = move |bytes: &mut [u8]| {
        let mut current = *keys;
        for byte in bytes {
            let seed = current[2] | 2;
            *byte ^= seed.wrapping_mul(seed ^ 1).to_le_bytes()[1];
            current = next_keys(table, current, *byte);
        }
        *keys = current;
    };
    let mut header = header.to_vec();
    decrypt(&mut header);
    if header.last() == Some(&check_byte) { Some(Box::new(decrypt)) } else { None }
}

/// The remainder of CRC-32 for each byte.
static CRC_TABLE: std::sync::LazyLock<[u32; 256]> = std::sync::LazyLock::new(|| {
    const POLYNOMIAL: u32 = 0xEDB8_8320;
    let mut table = [0; 256];
    for (remainder, byte) in table.iter_mut().zip(0..) {
        *remainder = (0..8).fold(byte, |crc: u32, _| if crc & 1 == 1 { (crc >> 1) ^ POLYNOMIAL } else { crc >> 1 });
    }
    table
});

fn next_keys(table: &[u32; 256], [first, second, third]: [u32; 3], plain: u8) -> [u32; 3] {
    const MULTIPLIER: u32 = 134_775_813;

    let crc = |crc: u32, byte: u8| (crc >> 8) ^ table.get(usize::from(crc.to_le_bytes()[0] ^ byte)).unwrap_or(&0);
    let first = crc(first, plain);
    let second = second.wrapping_add(first & 0xFF).wrapping_mul(MULTIPLIER).wrapping_add(1);
    [first, second, crc(third, second.to_be_bytes()[0])]
}

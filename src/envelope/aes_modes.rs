//! Decrypts with AES in the modes of `openssl enc` and of zip files.

use aes::{Aes128, Aes192, Aes256};
use cipher::consts::U16;
use cipher::{
    Array, BlockCipherDecrypt, BlockCipherEncrypt, BlockModeDecrypt as _, KeyInit, KeyIvInit as _, StreamCipher as _,
};

pub(crate) const BLOCK_BYTES: usize = 16;

/// Decrypts the next bytes in place.
pub(crate) type Decryptor = Box<dyn FnMut(&mut [u8]) + Send>;

#[derive(Clone, Copy)]
pub(crate) enum Mode {
    /// An incomplete block stays as it is.
    Cbc,
    BigEndianCounter,
    LittleEndianCounter,
}

/// Returns `None` if `key` or `iv` has no valid size.
pub(crate) fn decryptor(mode: Mode, key: &[u8], iv: &[u8]) -> Option<Decryptor> {
    match key.len() {
        16 => with_cipher::<Aes128>(mode, key, iv),
        24 => with_cipher::<Aes192>(mode, key, iv),
        _ => with_cipher::<Aes256>(mode, key, iv),
    }
}

fn with_cipher<C>(mode: Mode, key: &[u8], iv: &[u8]) -> Option<Decryptor>
where
    C: BlockCipherEncrypt<BlockSize = U16> + BlockCipherDecrypt + KeyInit + Send + 'static,
{
    Some(match mode {
        Mode::Cbc => {
            let mut cipher = cbc::Decryptor::<C>::new_from_slices(key, iv).ok()?;
            Box::new(move |bytes| cipher.decrypt_blocks(Array::slice_as_chunks_mut(bytes).0))
        }
        Mode::BigEndianCounter => {
            let mut cipher = ctr::Ctr128BE::<C>::new_from_slices(key, iv).ok()?;
            Box::new(move |bytes| cipher.apply_keystream(bytes))
        }
        Mode::LittleEndianCounter => {
            let mut cipher = ctr::Ctr128LE::<C>::new_from_slices(key, iv).ok()?;
            Box::new(move |bytes| cipher.apply_keystream(bytes))
        }
    })
}

//! Decrypts complete blocks with the block ciphers of OpenPGP in CFB mode.
//!
//! Many blocks are decrypted per call, so that the processor's AES instructions work in parallel.

use cfb_mode::Decryptor;
use cipher::inout::InOutBuf;
use cipher::{BlockCipherEncrypt, BlockModeDecrypt, BlockSizeUser, InnerIvInit, KeyInit};
use zeroize::Zeroizing;

pub(super) const MAX_BLOCK_BYTES: usize = 16;

#[derive(Clone, Copy)]
pub(super) struct Cipher {
    pub(super) id: u8,
    pub(super) name: &'static str,
    pub(super) key_bytes: usize,
    pub(super) block_bytes: usize,
    new_decryptor: NewDecryptor,
}

/// Creates a decryptor from a key and an initialisation vector (IV).
type NewDecryptor = fn(&[u8], &[u8]) -> Option<Box<dyn CfbDecryptor>>;

impl Cipher {
    /// The cipher with this algorithm ID (RFC 9580, section 9.3). Returns `None` if it is not supported.
    pub(super) fn from_id(id: u8) -> Option<Self> {
        let (name, key_bytes, block_bytes, new_decryptor): (_, _, _, NewDecryptor) = match id {
            1 => ("IDEA", 16, 8, new_decryptor::<idea::Idea>),
            2 => ("3DES", 24, 8, new_decryptor::<des::TdesEde3>),
            3 => ("CAST5", 16, 8, new_decryptor::<cast5::Cast5>),
            4 => ("Blowfish", 16, 8, new_decryptor::<blowfish::Blowfish>),
            7 => ("AES-128", 16, 16, new_decryptor::<aes::Aes128>),
            8 => ("AES-192", 24, 16, new_decryptor::<aes::Aes192>),
            9 => ("AES-256", 32, 16, new_decryptor::<aes::Aes256>),
            10 => ("Twofish", 32, 16, new_decryptor::<twofish::Twofish>),
            11 => ("Camellia-128", 16, 16, new_decryptor::<camellia::Camellia128>),
            12 => ("Camellia-192", 24, 16, new_decryptor::<camellia::Camellia192>),
            13 => ("Camellia-256", 32, 16, new_decryptor::<camellia::Camellia256>),
            _ => return None,
        };
        Some(Self { id, name, key_bytes, block_bytes, new_decryptor })
    }

    /// Starts decryption with an IV: the preceding block of ciphertext, or zeros at the start. Returns `None` if the
    /// key has the wrong length.
    pub(super) fn decryptor(&self, key: &[u8], iv: &[u8]) -> Option<Box<dyn CfbDecryptor>> {
        if key.len() != self.key_bytes {
            return None;
        }
        (self.new_decryptor)(key, iv.get(..self.block_bytes)?)
    }

    /// Decrypts a few bytes, which need not fill the last block.
    pub(super) fn decrypt_short(&self, key: &[u8], iv: &[u8], input: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        let mut padded = input.to_vec();
        padded.resize(input.len().next_multiple_of(self.block_bytes), 0);
        let mut output = Zeroizing::new(vec![0; padded.len()]);
        self.decryptor(key, iv)?.decrypt_blocks(&padded, &mut output);
        output.truncate(input.len());
        Some(output)
    }
}

pub(super) trait CfbDecryptor: Send {
    /// Decrypts whole blocks: both slices have the same length, a multiple of the block size.
    fn decrypt_blocks(&mut self, input: &[u8], output: &mut [u8]);
}

struct BlockDecryptor<C: BlockCipherEncrypt>(Decryptor<C>);

impl<C: BlockCipherEncrypt + Send> CfbDecryptor for BlockDecryptor<C>
where
    Decryptor<C>: Send,
{
    fn decrypt_blocks(&mut self, input: &[u8], output: &mut [u8]) {
        let Ok(buffers) = InOutBuf::new(input, output) else { return };
        let (blocks, _) = buffers.into_chunks::<<C as BlockSizeUser>::BlockSize>();
        self.0.decrypt_blocks_inout(blocks);
    }
}

fn new_decryptor<C: BlockCipherEncrypt + KeyInit + Send + 'static>(
    key: &[u8],
    iv: &[u8],
) -> Option<Box<dyn CfbDecryptor>>
where
    Decryptor<C>: Send,
{
    let cipher = C::new_from_slice(key).ok()?;
    Some(Box::new(BlockDecryptor(Decryptor::<C>::inner_iv_slice_init(cipher, iv).ok()?)))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::as_conversions, clippy::arithmetic_side_effects, reason = "test data is made, not read")]
    use super::*;

    /// One block at a time; each keystream block is the encrypted previous block of ciphertext.
    fn decrypt_slowly<C: BlockCipherEncrypt + KeyInit>(key: &[u8], input: &[u8]) -> Vec<u8> {
        let cipher = C::new_from_slice(key).expect("a key");
        let mut stream = cipher::Block::<C>::default();
        let mut output = Vec::new();
        for block in input.chunks(stream.len()) {
            cipher.encrypt_block(&mut stream);
            output.extend(block.iter().zip(&stream).map(|(cipher, key)| cipher ^ key));
            stream[..block.len()].copy_from_slice(block);
        }
        output
    }

    fn check<C: BlockCipherEncrypt + KeyInit>(id: u8) {
        let cipher = Cipher::from_id(id).expect("known");
        let key: Vec<u8> = (0..cipher.key_bytes).map(|i| (i * 7 + 3) as u8).collect();
        let input: Vec<u8> = (0..cipher.block_bytes * 100).map(|i| (i * i / 5) as u8).collect();
        let mut decryptor = cipher.decryptor(&key, &[0; MAX_BLOCK_BYTES]).expect("a cipher");
        let mut output = vec![0; input.len()];
        let (first, rest) = input.split_at(cipher.block_bytes * 3);
        let (first_out, rest_out) = output.split_at_mut(first.len());
        decryptor.decrypt_blocks(first, first_out);
        decryptor.decrypt_blocks(rest, rest_out);
        assert_eq!(output, decrypt_slowly::<C>(&key, &input), "{}", cipher.name);
        let short = cipher.decrypt_short(&key, &[0; MAX_BLOCK_BYTES], &input[..21]).expect("a cipher");
        assert_eq!(*short, output[..21], "{}", cipher.name);
    }

    #[test]
    fn decrypting_many_blocks_matches_one_at_a_time() {
        check::<idea::Idea>(1);
        check::<des::TdesEde3>(2);
        check::<cast5::Cast5>(3);
        check::<blowfish::Blowfish>(4);
        check::<aes::Aes128>(7);
        check::<aes::Aes192>(8);
        check::<aes::Aes256>(9);
        check::<twofish::Twofish>(10);
        check::<camellia::Camellia128>(11);
        check::<camellia::Camellia192>(12);
        check::<camellia::Camellia256>(13);
    }

    #[test]
    fn wrong_key_lengths_and_unknown_ids_are_rejected() {
        let aes = Cipher::from_id(9).expect("known");
        assert!(aes.decryptor(&[0; 16], &[0; 16]).is_none());
        assert!(aes.decryptor(&[0; 32], &[0; 8]).is_none());
        assert!([0, 5, 6, 14, 100, 255].iter().all(|id| Cipher::from_id(*id).is_none()));
    }
}

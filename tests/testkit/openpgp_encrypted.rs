//! Writes encrypted OpenPGP messages that Go does not: SEIPD v2 with SKESK v6 (RFC 9580), packet 20 with SKESK v5 (RFC
//! 4880bis, as GnuPG writes it), and SED without integrity protection.
//!
//! Framing, nonces and key derivation are implemented here from the specifications, with fixed salts and keys, so that
//! the output is always the same. Only the AEAD modes are sequoia-openpgp's.

use cfb_mode::cipher::{BlockCipherEncrypt, IvSizeUser, KeyInit, KeyIvInit};
use sequoia_openpgp::crypto::SessionKey;
use sequoia_openpgp::types::{AEADAlgorithm, SymmetricAlgorithm};
use sha2::{Digest, Sha256};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AeadFormat {
    Seipd2,
    /// Packet 20.
    Gnupg,
}

#[derive(Clone, Copy)]
pub struct AeadMessage<'a> {
    pub passphrase: &'a [u8],
    pub format: AeadFormat,
    /// 1 EAX, 2 OCB, 3 GCM.
    pub mode: u8,
    /// The cipher's ID; its key must have 16 or 32 bytes.
    pub cipher: u8,
    /// A chunk has 2^(chunk_size + 6) bytes.
    pub chunk_size: u8,
}

const SALT: [u8; 32] = *b"thirty-two bytes of salt, always";

impl AeadMessage<'_> {
    /// Returns the SKESK and the packet with the encrypted `packets`.
    pub fn encrypt(&self, packets: &[u8]) -> Vec<u8> {
        let key: Vec<u8> = (0..self.key_bytes()).map(|index| index * 7 + 3).collect();
        [self.skesk(&key), self.encrypted_packet(&key, packets)].concat()
    }

    fn key_bytes(&self) -> u8 {
        if matches!(self.cipher, 7 | 11) { 16 } else { 32 }
    }

    fn nonce_bytes(&self) -> usize {
        [16, 15, 12][usize::from(self.mode) - 1]
    }

    fn skesk(&self, key: &[u8]) -> Vec<u8> {
        // Iterated and salted, SHA-256, the lowest count: 1,024 octets.
        let mut s2k = vec![3, 8];
        s2k.extend_from_slice(b"saltsalt");
        s2k.push(0);
        let mut octets = [b"saltsalt", self.passphrase].concat().repeat(1024 / (8 + self.passphrase.len()) + 1);
        octets.truncate(1024);
        let derived = &Sha256::digest(&octets)[..usize::from(self.key_bytes())];
        let nonce = &SALT[..self.nonce_bytes()];
        let is_seipd2 = self.format == AeadFormat::Seipd2;
        let version = if is_seipd2 { 6 } else { 5 };
        let associated_data = [0xC3, version, self.cipher, self.mode];
        let key_key = if is_seipd2 { hkdf(derived, &[], &associated_data, derived.len()) } else { derived.to_vec() };
        let encrypted = encrypt(self.cipher, self.mode, &key_key, nonce, &associated_data, key);
        let mut body = vec![version];
        if is_seipd2 {
            body.push(u8::try_from(3 + s2k.len() + nonce.len()).unwrap());
        }
        body.extend_from_slice(&[self.cipher, self.mode]);
        if is_seipd2 {
            body.push(u8::try_from(s2k.len()).unwrap());
        }
        body.extend_from_slice(&s2k);
        body.extend_from_slice(nonce);
        body.extend_from_slice(&encrypted);
        packet(3, &body)
    }

    fn encrypted_packet(&self, key: &[u8], packets: &[u8]) -> Vec<u8> {
        let (tag, version) = if self.format == AeadFormat::Seipd2 { (18, 2) } else { (20, 1) };
        let fields = [version, self.cipher, self.mode, self.chunk_size];
        let mut body = fields.to_vec();
        let associated_data = [&[0xC0 | tag][..], &fields].concat();
        let (key, first_nonce) = match self.format {
            AeadFormat::Seipd2 => {
                body.extend_from_slice(&SALT);
                let derived = hkdf(key, &SALT, &associated_data, key.len() + self.nonce_bytes() - 8);
                let (key, nonce) = derived.split_at(key.len());
                (key.to_vec(), [nonce, &[0; 8]].concat())
            }
            AeadFormat::Gnupg => {
                body.extend_from_slice(&SALT[..self.nonce_bytes()]);
                (key.to_vec(), SALT[..self.nonce_bytes()].to_vec())
            }
        };
        let nonce = |index: u64| {
            let mut nonce = first_nonce.clone();
            let counter = nonce.len() - 8;
            nonce[counter..].iter_mut().zip(index.to_be_bytes()).for_each(|(octet, index)| *octet ^= index);
            nonce
        };
        let associated_data = |index: u64, length: &[u8]| match self.format {
            AeadFormat::Seipd2 => [&associated_data, length].concat(),
            AeadFormat::Gnupg => [&associated_data, &index.to_be_bytes()[..], length].concat(),
        };
        let mut index = 0;
        for chunk in packets.chunks(64 << self.chunk_size) {
            body.extend(encrypt(self.cipher, self.mode, &key, &nonce(index), &associated_data(index, &[]), chunk));
            index += 1;
        }
        let length = (packets.len() as u64).to_be_bytes();
        body.extend(encrypt(self.cipher, self.mode, &key, &nonce(index), &associated_data(index, &length), &[]));
        packet(tag, &body)
    }
}

/// Returns the ciphertext with its authentication tag.
fn encrypt(cipher: u8, mode: u8, key: &[u8], nonce: &[u8], associated_data: &[u8], plaintext: &[u8]) -> Vec<u8> {
    let (cipher, mode) = (SymmetricAlgorithm::from(cipher), AEADAlgorithm::from(mode));
    let mut ciphertext = vec![0; plaintext.len() + 16];
    let key = SessionKey::from(key);
    let context = mode.context(cipher, &key, associated_data, nonce).unwrap();
    context.for_encryption().unwrap().encrypt_seal(&mut ciphertext, plaintext).unwrap();
    ciphertext
}

/// RFC 2104, with SHA-256.
fn hmac(key: &[u8], text: &[u8]) -> Vec<u8> {
    let mut block = [0; 64];
    block[..key.len()].copy_from_slice(key);
    let pad = |with: u8| block.map(|byte| byte ^ with);
    let inner = Sha256::new().chain_update(pad(0x36)).chain_update(text).finalize();
    Sha256::new().chain_update(pad(0x5C)).chain_update(inner).finalize().to_vec()
}

/// RFC 5869, with SHA-256.
fn hkdf(key: &[u8], salt: &[u8], info: &[u8], bytes: usize) -> Vec<u8> {
    let extracted = hmac(salt, key);
    let (mut output, mut last) = (Vec::new(), Vec::new());
    for index in 1.. {
        if output.len() >= bytes {
            break;
        }
        last = hmac(&extracted, &[&last, info, &[index]].concat());
        output.extend_from_slice(&last);
    }
    output.truncate(bytes);
    output
}

/// A packet with a length of five octets.
pub fn packet(tag: u8, body: &[u8]) -> Vec<u8> {
    let length = u32::try_from(body.len()).unwrap().to_be_bytes();
    [&[0xC0 | tag, 255][..], &length, body].concat()
}

/// A literal data packet.
pub fn literal(content: &[u8]) -> Vec<u8> {
    packet(11, &[b"b\0\0\0\0\0", content].concat())
}

/// A message with a SED packet: AES-128 with the SHA-256 of the passphrase.
pub fn sed_message(passphrase: &[u8], packets: &[u8]) -> Vec<u8> {
    let skesk = packet(3, &[4, 7, 0, 8]);
    let key = Sha256::digest(passphrase);
    [skesk, packet(9, &encrypt_sed::<aes::Aes128>(&key[..16], packets))].concat()
}

/// Encrypts the body of a SED packet: CFB, resynchronised after the prefix (RFC 9580, section 5.7).
pub fn encrypt_sed<C>(key: &[u8], packets: &[u8]) -> Vec<u8>
where
    cfb_mode::BufEncryptor<C>: KeyIvInit + IvSizeUser,
    C: BlockCipherEncrypt + KeyInit,
{
    let block = cfb_mode::BufEncryptor::<C>::iv_size();
    let mut prefix: Vec<u8> = (0..u8::try_from(block).unwrap()).map(|index| index * 11 + 5).collect();
    prefix.extend_from_within(block - 2..);
    let encryptor = |iv: &[u8]| cfb_mode::BufEncryptor::<C>::new_from_slices(key, iv).unwrap();
    encryptor(&vec![0; block]).encrypt(&mut prefix);
    let mut rest = packets.to_vec();
    encryptor(&prefix[2..]).encrypt(&mut rest);
    [prefix, rest].concat()
}

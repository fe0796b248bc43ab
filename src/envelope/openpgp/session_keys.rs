//! Parses and decrypts the packets that hold the session key. An SKESK holds it encrypted with a passphrase, and a
//! PKESK holds it encrypted with a public key (RFC 9580, sections 5.1 and 5.3).

use sequoia_openpgp::crypto::{KeyPair, Password, SessionKey};
use sequoia_openpgp::packet::{Key, PKESK, SKESK, key};
use sequoia_openpgp::parse::Parse as _;
use sequoia_openpgp::types::{AEADAlgorithm, SymmetricAlgorithm};
use veritar_core::{Secret, hex};
use zeroize::Zeroizing;

use super::cipher::{Cipher, MAX_BLOCK_BYTES};
use super::s2k::{S2k, S2kError, policy};
use super::scheme::{CandidateKey, EncryptionScheme, SessionKeyVersion};

pub(super) type SecretKey = Key<key::SecretParts, key::UnspecifiedRole>;

/// The session-key packets of a message.
#[derive(Default)]
pub(super) struct SessionKeyPackets {
    pub(super) skesks: Vec<Skesk>,
    pub(super) pkesks: Vec<Pkesk>,
    /// The names of the unsupported features that packets use.
    pub(super) unsupported: Vec<String>,
    /// Describes the last malformed packet.
    pub(super) malformed: Option<String>,
    /// The number of packets, including unsupported and malformed ones.
    pub(super) count: u64,
}

/// A session key encrypted to a passphrase.
pub(super) struct Skesk {
    version: u8,
    pub(super) cipher: Cipher,
    pub(super) s2k: S2k,
    session_key: EncryptedSessionKey,
}

/// How the key derived from the passphrase gives the session key.
enum EncryptedSessionKey {
    /// The derived key is the session key.
    None,
    /// Version 4 encrypts the cipher ID and the session key in CFB mode.
    Cfb(Vec<u8>),
    /// Version 5 encrypts the session key with AEAD under the derived key.
    Aead { mode: AEADAlgorithm, associated_data: [u8; 4], nonce: Vec<u8>, ciphertext: Vec<u8> },
    /// Version 6 is left to sequoia-openpgp.
    V6(Box<SKESK>),
}

/// A session key encrypted to a public key.
pub(super) struct Pkesk {
    packet: PKESK,
    version: u8,
    /// Key ID or fingerprint, or "hidden".
    recipient: String,
}

enum PacketError {
    Unsupported(String),
    Malformed(String),
}

impl SessionKeyPackets {
    pub(super) fn add_skesk(&mut self, body: &[u8]) {
        self.count = self.count.saturating_add(1);
        match Skesk::parse(body) {
            Ok(skesk) => self.skesks.push(skesk),
            Err(PacketError::Unsupported(feature)) => self.unsupported.push(feature),
            Err(PacketError::Malformed(message)) => self.malformed = Some(message),
        }
    }

    pub(super) fn add_pkesk(&mut self, body: &[u8]) {
        self.count = self.count.saturating_add(1);
        match (body.first(), PKESK::from_bytes(body)) {
            (Some(version @ (3 | 6)), Ok(packet @ (PKESK::V3(_) | PKESK::V6(_)))) => {
                self.pkesks.push(Pkesk { recipient: recipient(body), version: *version, packet });
            }
            (Some(version @ (3 | 6)), _) => self.malformed = Some(format!("malformed PKESK of version {version}")),
            (version, _) => self.unsupported.push(format!("PKESK version {}", version.copied().unwrap_or(0))),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Drops the packets that must not be used with `scheme` (RFC 9580, section 10.3.2.1).
    pub(super) fn retain_accepted(&mut self, scheme: &dyn EncryptionScheme) {
        if self.skesks.is_empty() && self.pkesks.is_empty() {
            return;
        }
        self.skesks.retain(|skesk| scheme.accepts(SessionKeyVersion::Skesk(skesk.version)));
        self.pkesks.retain(|pkesk| scheme.accepts(SessionKeyVersion::Pkesk(pkesk.version)));
        if self.skesks.is_empty() && self.pkesks.is_empty() {
            let message = format!("no session-key packet has a version that {} allows", scheme.name());
            self.malformed.get_or_insert(message);
        }
    }

    /// Key IDs or fingerprints, in the order of the packets.
    pub(super) fn recipients(&self) -> Vec<&str> {
        self.pkesks.iter().map(|pkesk| pkesk.recipient.as_str()).collect()
    }

    /// Describes the first weak S2K.
    pub(super) fn weak_s2k(&self) -> Option<String> {
        self.skesks.iter().find(|skesk| skesk.s2k.is_weak()).map(|skesk| skesk.s2k.to_string())
    }

    /// The message's cipher, if that is known without a secret.
    pub(super) fn cipher(&self) -> Option<Cipher> {
        let is_direct = |skesk: &&Skesk| matches!(skesk.session_key, EncryptedSessionKey::None);
        self.skesks.iter().find(is_direct).map(|skesk| skesk.cipher)
    }

    /// Describes the first S2K.
    pub(super) fn s2k(&self) -> Option<String> {
        self.skesks.first().map(|skesk| skesk.s2k.to_string())
    }

    /// Lists the kinds and versions, such as "PKESK v3, SKESK v4".
    pub(super) fn versions(&self) -> String {
        let skesks = self.skesks.iter().map(|skesk| format!("SKESK v{}", skesk.version));
        let pkesks = self.pkesks.iter().map(|pkesk| format!("PKESK v{}", pkesk.version));
        pkesks.chain(skesks).collect::<Vec<_>>().join(", ")
    }
}

impl Skesk {
    /// Parses versions 4 and 6 (RFC 9580, section 5.3) and version 5 (RFC 4880bis), which GnuPG writes.
    fn parse(body: &[u8]) -> Result<Self, PacketError> {
        let malformed = || PacketError::Malformed(format!("malformed SKESK of {} bytes", body.len()));
        let find_cipher =
            |id: u8| Cipher::from_id(id).ok_or_else(|| PacketError::Unsupported(format!("cipher algorithm {id}")));
        let parse_s2k = |input| {
            S2k::parse(input).map_err(|error| match error {
                S2kError::Truncated | S2kError::InvalidParameters => malformed(),
                S2kError::Unsupported(feature) => PacketError::Unsupported(feature),
            })
        };
        match *body {
            [version @ 4, algorithm, ref rest @ ..] => {
                let cipher = find_cipher(algorithm)?;
                let (s2k, encrypted) = parse_s2k(rest)?;
                let session_key = if encrypted.is_empty() {
                    EncryptedSessionKey::None
                } else {
                    EncryptedSessionKey::Cfb(encrypted.to_vec())
                };
                Ok(Self { version, cipher, s2k, session_key })
            }
            [version @ 5, algorithm, mode, ref rest @ ..] => {
                let cipher = find_cipher(algorithm)?;
                let (s2k, rest) = parse_s2k(rest)?;
                let associated_data = [0xc3, version, algorithm, mode];
                let mode = find_aead_mode(mode)?;
                let nonce_bytes = mode.nonce_size().unwrap_or(0);
                let (nonce, ciphertext) = rest.split_at_checked(nonce_bytes).ok_or_else(malformed)?;
                let (nonce, ciphertext) = (nonce.to_vec(), ciphertext.to_vec());
                let session_key = EncryptedSessionKey::Aead { mode, associated_data, nonce, ciphertext };
                Ok(Self { version, cipher, s2k, session_key })
            }
            [version @ 6, _, algorithm, mode, s2k_bytes, ref rest @ ..] => {
                let cipher = find_cipher(algorithm)?;
                find_aead_mode(mode)?;
                let (s2k, rest) = parse_s2k(rest.get(..usize::from(s2k_bytes)).ok_or_else(malformed)?)?;
                if !rest.is_empty() {
                    return Err(malformed());
                }
                let packet = SKESK::from_bytes(body).ok().filter(|packet| matches!(packet, SKESK::V6(_)));
                let session_key = EncryptedSessionKey::V6(Box::new(packet.ok_or_else(malformed)?));
                Ok(Self { version, cipher, s2k, session_key })
            }
            [version, _, ..] if !(4..=6).contains(&version) => {
                Err(PacketError::Unsupported(format!("SKESK version {version}")))
            }
            _ => Err(malformed()),
        }
    }

    /// Decrypts the session key. Returns `None` if the passphrase is certainly wrong.
    pub(super) fn decrypt(&self, passphrase: &Secret) -> Option<CandidateKey> {
        let derive = || self.s2k.derive(passphrase, self.cipher.key_bytes);
        let (cipher, key, is_certain) = match &self.session_key {
            EncryptedSessionKey::None => (Some(self.cipher), derive()?, false),
            EncryptedSessionKey::Cfb(ciphertext) => {
                let plaintext = self.cipher.decrypt_short(&derive()?, &[0; MAX_BLOCK_BYTES], ciphertext)?;
                let (algorithm, key) = plaintext.split_first()?;
                let cipher = Cipher::from_id(*algorithm).filter(|cipher| cipher.key_bytes == key.len())?;
                (Some(cipher), Zeroizing::new(key.to_vec()), false)
            }
            EncryptedSessionKey::Aead { mode, associated_data, nonce, ciphertext } => {
                let derived = SessionKey::from(derive()?.as_slice());
                let algorithm = SymmetricAlgorithm::from(*associated_data.get(2)?);
                let mut key = Zeroizing::new(vec![0; ciphertext.len().checked_sub(mode.digest_size().ok()?)?]);
                let context = mode.context(algorithm, &derived, associated_data, nonce).ok()?;
                context.for_decryption().ok()?.decrypt_verify(&mut key, ciphertext).ok()?;
                (None, key, true)
            }
            EncryptedSessionKey::V6(skesk) => {
                let SKESK::V6(skesk) = &**skesk else { return None };
                let key = skesk.decrypt_with_policy(&Password::from(passphrase.reveal()), &policy()).ok()?;
                (None, Zeroizing::new(key.as_ref().to_vec()), true)
            }
        };
        Some(CandidateKey { cipher, key, s2k: Some(self.s2k.to_string()), is_certain })
    }
}

impl Pkesk {
    /// Whether this packet may be encrypted to `key`. A hidden recipient matches any key.
    pub(super) fn is_for(&self, key: &SecretKey) -> bool {
        let recipient = self.packet.recipient();
        key.pk_algo().for_encryption() && recipient.is_none_or(|recipient| recipient.aliases(key.key_handle()))
    }

    /// Decrypts the session key. Returns `None` if the key pair is wrong.
    pub(super) fn decrypt(&self, pair: &mut KeyPair) -> Option<CandidateKey> {
        let (algorithm, session_key) = self.packet.decrypt(pair, None)?;
        let key = Zeroizing::new(session_key.as_ref().to_vec());
        let cipher = match algorithm {
            Some(algorithm) => Some(Cipher::from_id(algorithm.into()).filter(|cipher| cipher.key_bytes == key.len())?),
            None => None,
        };
        Some(CandidateKey { cipher, key, s2k: None, is_certain: true })
    }
}

fn find_aead_mode(id: u8) -> Result<AEADAlgorithm, PacketError> {
    let mode = AEADAlgorithm::from(id);
    if mode.nonce_size().is_ok() { Ok(mode) } else { Err(PacketError::Unsupported(format!("AEAD mode {id}"))) }
}

/// The recipient of a PKESK: a key ID in version 3, a fingerprint in version 6.
fn recipient(body: &[u8]) -> String {
    let id = match body {
        [6, length, _, rest @ ..] => usize::from(*length).checked_sub(1).and_then(|length| rest.get(..length)),
        _ => body.get(1..9).filter(|id| id.iter().any(|byte| *byte != 0)),
    };
    id.map_or_else(|| "hidden".into(), |id| hex(id).to_uppercase())
}

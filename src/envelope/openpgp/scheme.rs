//! Defines the interface of all kinds of encrypted packet. Each kind can test a session key on the start of its body,
//! and then decrypt the body.
//!
//! ```text
//! seipd1   SEIPD v1    prefix, packets, MDC                         RFC 9580, section 5.13.1
//! aead     SEIPD v2    chunks, each with a tag, and a final tag     RFC 9580, section 5.13.2
//! aead     packet 20   GnuPG's predecessor of SEIPD v2              RFC 4880bis, section 5.16
//! sed      SED         prefix, packets, no integrity protection     RFC 9580, section 5.7
//! ```

use zeroize::Zeroizing;

use super::cipher::Cipher;
use super::reader::Decryptor;

/// One kind of encrypted packet, with the parameters from its header.
pub(super) trait EncryptionScheme {
    /// The packet's name for reports.
    fn name(&self) -> &'static str;

    /// The cipher, if the encrypted packet names it. Otherwise, the session-key packet names it.
    fn cipher(&self) -> Option<Cipher> {
        None
    }

    /// AEAD mode and chunk size for reports.
    fn aead_mode(&self) -> Option<String> {
        None
    }

    /// Whether session-key packets of this kind may be used with it (RFC 9580, section 10.3.2.1).
    fn accepts(&self, session_key: SessionKeyVersion) -> bool;

    /// The number of bytes of the body that [`Self::test_key`] needs.
    fn head_bytes(&self) -> usize;

    /// The minimum length of the body. A shorter one is invalid under any key.
    fn min_body_bytes(&self) -> usize;

    /// Tests a key on `head`, the first [`Self::head_bytes`] of the body or all of it.
    fn test_key(&self, key: &CandidateKey, head: &[u8]) -> KeyMatch;

    /// Whether the end of the body shows that the key is right and the start is damaged. `tail` is the end of a body of
    /// `body_bytes`.
    fn matches_tail(&self, _key: &CandidateKey, _tail: &[u8], _body_bytes: u64) -> bool {
        false
    }

    /// Starts to decrypt a body that begins with `head`. Returns `None` if the key does not fit the cipher.
    fn decryptor(&self, key: &CandidateKey, head: Vec<u8>) -> Option<Box<dyn Decryptor>>;
}

/// The kind and version of a session-key packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SessionKeyVersion {
    Pkesk(u8),
    Skesk(u8),
}

/// A key that may be the message's session key.
pub(super) struct CandidateKey {
    /// The cipher, if the session-key packet names it.
    pub(super) cipher: Option<Cipher>,
    pub(super) key: Zeroizing<Vec<u8>>,
    /// The S2K it was derived with, for reports.
    pub(super) s2k: Option<String>,
    /// Whether the session-key packet proves that it is right, even if the body does not decrypt.
    pub(super) is_certain: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyMatch {
    No,
    /// The key passed the quick check, as one wrong key in 65,536 also does.
    Likely,
    Certain,
}

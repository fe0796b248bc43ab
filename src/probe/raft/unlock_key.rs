//! Parses the unlock key of a Swarm with autolock, in the form that `docker swarm unlock-key` prints.
//!
//! With *autolock*, the keys that a Docker Swarm manager stores on disk are encrypted with this key.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use veritar_core::Secret;
use zeroize::Zeroizing;

use super::encryption::KEY_BYTES;

const PREFIX: &[u8] = b"SWMKEY-1-";

/// The key-encryption key (KEK) of a Swarm's managers.
#[derive(Clone)]
pub struct UnlockKey(Zeroizing<[u8; KEY_BYTES]>);

impl UnlockKey {
    /// Parses `SWMKEY-1-` followed by 32 bytes in base64.
    pub fn parse(secret: &Secret) -> Option<Self> {
        let digits = secret.reveal().trim_ascii().strip_prefix(PREFIX)?;
        let mut decoded = Zeroizing::new([0; 2 * KEY_BYTES]);
        let length = STANDARD_NO_PAD.decode_slice(digits, decoded.as_mut_slice()).ok()?;
        let mut key = Zeroizing::new([0; KEY_BYTES]);
        key.copy_from_slice(decoded.get(..length).filter(|key| key.len() == KEY_BYTES)?);
        Some(Self(key))
    }

    pub(super) fn reveal(&self) -> &[u8] {
        self.0.as_slice()
    }
}

impl std::fmt::Debug for UnlockKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("UnlockKey(..)")
    }
}

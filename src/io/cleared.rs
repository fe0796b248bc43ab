//! Shares bytes that may be a secret.

use bytes::Bytes;
use zeroize::Zeroizing;

/// Returns `content` as bytes that are zeroed when their last user drops them.
pub fn cleared_on_drop(content: Vec<u8>) -> Bytes {
    Bytes::from_owner(Cleared(Zeroizing::new(content)))
}

struct Cleared(Zeroizing<Vec<u8>>);

impl AsRef<[u8]> for Cleared {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Cleared {
    fn drop(&mut self) {
        // `Zeroizing` clears elements one by one, but spare capacity all at once.
        self.0.clear();
    }
}

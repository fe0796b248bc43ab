//! A buffer for content that a probe can only parse as a whole, such as PEM or JSON.

use veritar_core::{code, to_u64};
use zeroize::Zeroizing;

use crate::kind::{Probe, ProbeInput};
use crate::result::{ContentFault, ProbeResult};

/// The content of one member, up to a limit. It may hold a secret, so its memory is zeroed when it is released.
#[derive(Debug)]
pub struct ContentBuffer {
    bytes: Zeroizing<Vec<u8>>,
    max_bytes: u64,
    is_exceeded: bool,
}

impl ContentBuffer {
    /// Creates a buffer that is limited by `--limit probe-bytes`. It reserves no memory in advance, because the size in
    /// the member's header cannot be trusted.
    pub fn new(input: &ProbeInput<'_>) -> Self {
        Self::with_limit(input.limits.probe_bytes)
    }

    /// Creates a buffer for at most `max_bytes`. If the content is longer, [`into_bytes`](Self::into_bytes) fails.
    pub fn with_limit(max_bytes: u64) -> Self {
        Self { bytes: Zeroizing::new(Vec::new()), max_bytes, is_exceeded: false }
    }

    /// Appends the next piece of the content.
    pub fn extend(&mut self, bytes: &[u8]) {
        let length = self.bytes.len().saturating_add(bytes.len());
        self.is_exceeded |= to_u64(length) > self.max_bytes;
        if self.is_exceeded {
            self.bytes = Zeroizing::new(Vec::new());
        } else {
            self.reserve(length);
            self.bytes.extend_from_slice(bytes);
        }
    }

    /// Grows the buffer by hand: `Vec` would leave the old allocation behind without zeroing it.
    fn reserve(&mut self, length: usize) {
        if length > self.bytes.capacity() {
            let mut larger = Zeroizing::new(Vec::with_capacity(length.max(self.bytes.len().saturating_mul(2))));
            larger.extend_from_slice(&self.bytes);
            discard(std::mem::replace(&mut self.bytes, larger));
        }
    }

    /// Returns the content so far, which is empty after the limit was exceeded.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Drops the content. Its memory is overwritten by the next content, or zeroed when it is released.
    pub fn clear(&mut self) {
        self.bytes.clear();
    }

    /// Returns the whole content.
    ///
    /// # Errors
    /// Returns a `probe/too-large` fault if the content exceeded the limit.
    pub fn into_bytes(self) -> Result<Zeroizing<Vec<u8>>, ContentFault> {
        if self.is_exceeded {
            let message =
                format!("content not checked: larger than {} bytes; raise --limit probe-bytes=N", self.max_bytes);
            return Err(ContentFault { code: &code::PROBE_TOO_LARGE, severity: None, message, offset: None });
        }
        Ok(self.bytes)
    }
}

/// Zeroes and frees `bytes`. `Zeroizing` clears elements one by one, but spare capacity all at once.
pub(crate) fn discard(mut bytes: Zeroizing<Vec<u8>>) {
    bytes.clear();
}

/// Starts a probe that buffers the whole content and then passes it to `check`. If the content exceeds `--limit
/// probe-bytes`, the probe reports a fault and does not call `check`.
pub(crate) fn check_whole(
    input: &ProbeInput<'_>,
    check: impl FnOnce(&[u8], &mut ProbeResult) + Send + 'static,
) -> Box<dyn Probe> {
    Box::new(WholeContentProbe { buffer: ContentBuffer::new(input), check })
}

struct WholeContentProbe<C> {
    buffer: ContentBuffer,
    check: C,
}

impl<C: FnOnce(&[u8], &mut ProbeResult) + Send> Probe for WholeContentProbe<C> {
    fn update(&mut self, bytes: &[u8]) {
        self.buffer.extend(bytes);
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        match self.buffer.into_bytes() {
            Ok(bytes) => {
                (self.check)(&bytes, &mut result);
                discard(bytes);
            }
            Err(fault) => result.push_fault(fault),
        }
        result
    }
}

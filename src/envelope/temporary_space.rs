//! Limits the bytes that salvaging keeps at a time, in memory and in temporary files.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use veritar_core::{Limits, to_u64};

/// The error for content that exceeds a limit. Its message names that limit.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct TooMuchContent(String);

/// The space for salvaging one file. Clones share it, and the default is unlimited.
#[derive(Debug, Clone, Default)]
pub(crate) struct TemporarySpace(Option<Arc<Usage>>);

#[derive(Debug)]
struct Usage {
    used_bytes: AtomicU64,
    max_bytes: u64,
    /// The value of the limit `temporary-bytes`, for messages.
    limit: u64,
    /// The value of the limit `output-bytes`, or 0 for no limit.
    max_layer_bytes: u64,
}

impl TemporarySpace {
    pub(crate) fn for_file(file_bytes: usize, limits: &Limits) -> Self {
        let by_ratio = to_u64(file_bytes).saturating_mul(limits.ratio).saturating_add(limits.temporary_bytes);
        Self(Some(Arc::new(Usage {
            used_bytes: AtomicU64::new(0),
            max_bytes: if limits.ratio == 0 { u64::MAX } else { by_ratio },
            limit: limits.temporary_bytes,
            max_layer_bytes: limits.output_bytes,
        })))
    }
}

/// A part of the space, which is released when this is dropped.
#[derive(Debug)]
pub(crate) struct Reservation {
    pub(crate) space: TemporarySpace,
    bytes: u64,
}

impl Reservation {
    pub(crate) fn new(space: &TemporarySpace) -> Self {
        Self { space: space.clone(), bytes: 0 }
    }

    /// Reserves further bytes.
    ///
    /// # Errors
    /// Returns [`TooMuchContent`] if the limit is exceeded.
    pub(crate) fn grow(&mut self, bytes: u64) -> io::Result<()> {
        let Some(usage) = &self.space.0 else { return Ok(()) };
        self.bytes = self.bytes.saturating_add(bytes);
        if usage.used_bytes.fetch_add(bytes, Ordering::Relaxed).saturating_add(bytes) > usage.max_bytes {
            let limit = usage.limit;
            let message =
                format!("salvaging needs too much space for a file of this size (--limit temporary-bytes={limit})");
            return Err(io::Error::other(TooMuchContent(message)));
        }
        Ok(())
    }

    /// Checks the reserved bytes against the limit for the output of one decoder.
    ///
    /// # Errors
    /// Returns [`TooMuchContent`] if the limit is exceeded.
    pub(crate) fn check_layer_size(&self) -> io::Result<()> {
        match self.space.0.as_ref().map(|usage| usage.max_layer_bytes) {
            Some(limit @ 1..) if self.bytes > limit => {
                let message = format!("salvaged data exceeds {limit} bytes (--limit output-bytes={limit})");
                Err(io::Error::other(TooMuchContent(message)))
            }
            _ => Ok(()),
        }
    }

    /// Keeps the space reserved for as long as any part of `content` is in use.
    pub(crate) fn attach_to(self, content: Bytes) -> Bytes {
        Bytes::from_owner(ReservedBytes { content, _reservation: self })
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        if let Some(usage) = &self.space.0 {
            usage.used_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
        }
    }
}

struct ReservedBytes {
    content: Bytes,
    _reservation: Reservation,
}

impl AsRef<[u8]> for ReservedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.content
    }
}

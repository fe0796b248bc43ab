//! Decompresses small gzip members, such as manual pages and rotated logs, on any thread.
//!
//! This only confirms the ordinary case: one intact layer around a file that is no backup.

use std::sync::Arc;

use bytes::Bytes;
use veritar_archive::{ContentKind, ContentOrigin, FileName, HEAD_BYTES, classify};
use veritar_core::{Budget, KnownSecrets};
use veritar_envelope::Format;
use veritar_io::MemorySource;

use super::inner_archive::{InnerOptions, is_container, with_layers};
use super::{ContentCounts, no_backup};
use crate::archive::Archive;
use crate::error::Error;
use crate::reader::{ArchiveReader, GzipDecoding};

/// A member is checked while it is read if it is larger than this, before or after decoding. All jobs must end first,
/// which leaves workers idle, so the limits admit nearly all changelogs of a Linux system.
pub(crate) const MAX_SMALL_GZIP_BYTES: u64 = 1 << 20;
pub(crate) const MAX_DECODED_GZIP_BYTES: u64 = 8 << 20;

/// Returns the decoded size that the end of a gzip file states, if it is small enough.
pub(super) fn stated_size(content: &[u8]) -> Option<u64> {
    let bytes = u64::from(u32::from_le_bytes(*content.last_chunk()?));
    (1..=MAX_DECODED_GZIP_BYTES).contains(&bytes).then_some(bytes)
}

pub(crate) struct GzipCheck(pub(super) Arc<InnerOptions>);

impl GzipCheck {
    /// Whether the member at `path` is one intact layer around data that need no further check.
    pub(crate) fn is_ordinary_file(&self, path: &[u8], content: Bytes, budget: &Budget) -> bool {
        let (Some(max_bytes), Ok(budget)) = (stated_size(&content), budget.open_inner()) else { return false };
        let mut options = self.0.base.read.clone();
        options.limits = options.limits.with_budget(budget);
        options.limits.layers = options.limits.layers.min(1);
        if !(1..max_bytes).contains(&options.limits.output_bytes) {
            options.limits.output_bytes = max_bytes;
        }
        let check = || -> Result<bool, Error> {
            let name = FileName::new(path).inside_layers();
            let member = Archive::of_member(Box::new(MemorySource::new(content))).promising(name.promise());
            let secrets = &mut KnownSecrets::default();
            let mut reader = ArchiveReader::open_layers(member, &options, secrets, GzipDecoding::Sequential)?;
            let is_gzip = reader.formats() == [Format::Gzip];
            let head = reader.peek(HEAD_BYTES)?;
            let kind = classify(name, head, ContentOrigin::Member);
            if !is_gzip || is_container(kind) || matches!(kind, ContentKind::Zeros | ContentKind::Script) {
                return Ok(false);
            }
            let result = with_layers(no_backup::result(kind, name, head), reader.close()?);
            Ok(result.has_data && result.content.is_none() && result.counts == ContentCounts::CHECKED)
        };
        check().unwrap_or(false)
    }
}

//! Reads the names of the keys in a snapshot, and finds their values.

use std::borrow::Cow;
use std::ops::Range;

use veritar_core::known::probed;
use veritar_core::{Limits, to_u64};

use super::change::{KeyValue, Revision};
use super::{DIGEST_BYTES, KIND, SECTOR_BYTES};
use crate::bbolt::{CursorError, ReadAt, for_each_key};
use crate::kind::{Probe, ProbeInput, ProbeSettings};
use crate::own_digest::with_own_digest;
use crate::result::ProbeResult;

/// etcd refuses larger requests unless it is told otherwise, and advises against telling it.
const MAX_NAME_BYTES: u64 = 16 << 20;

/// A change to one key of etcd.
#[derive(Debug)]
pub struct EtcdChange<'a> {
    /// The name of the key.
    pub key: &'a [u8],
    /// The place of the new value in the snapshot, or `None` if the key was deleted.
    pub value: Option<Range<u64>>,
}

/// Whether a bbolt database of this size ends with a digest, as a snapshot of etcd does.
pub fn has_snapshot_size(bytes: u64) -> bool {
    bytes % SECTOR_BYTES == DIGEST_BYTES
}

/// Starts the check of a bbolt database that may be etcd's. With `has_digest`, it must be a snapshot.
pub fn etcd_check(size: u64, has_digest: bool, limits: &Limits) -> Box<dyn Probe> {
    let mut settings = ProbeSettings::new();
    if !has_digest {
        settings.insert("digest".to_owned(), vec!["none".to_owned()]);
    }
    let input = ProbeInput { path: b"", size, settings: &settings, limits, restore_time: None };
    if has_digest { with_own_digest(&KIND, &input) } else { (KIND.start)(&input) }
}

/// Whether [`etcd_check`] has found the keys of etcd.
pub fn has_etcd_keys(result: &ProbeResult) -> bool {
    result.fact(probed::REVISION).is_some()
}

/// Passes all changes that the snapshot still has to `apply`, oldest first. The last change of a key decides.
///
/// # Errors
/// Fails if the snapshot is damaged or cannot be read. Only [`etcd_check`] finds all damage.
pub fn for_each_change(snapshot: &dyn ReadAt, mut apply: impl FnMut(EtcdChange<'_>)) -> Result<(), CursorError> {
    for_each_key(snapshot, b"key", &mut |element| {
        let Range { start: offset, end } = element.value;
        let (_, is_deletion) = Revision::parse(element.key).ok_or(CursorError::Damaged(offset))?;
        let bytes = end.saturating_sub(offset);

        let mut start = Cow::Borrowed(element.value_start);
        loop {
            let record = KeyValue::parse(&start, bytes).ok_or(CursorError::Damaged(offset))?;
            if record.has_all_but_value(to_u64(start.len()) == bytes) {
                // `etcdutl snapshot restore --bump-revision` writes a record without a key.
                if !record.key.is_empty() {
                    let value = offset.saturating_add(record.value.start)..offset.saturating_add(record.value.end);
                    apply(EtcdChange { key: record.key, value: (!is_deletion).then_some(value) });
                }
                return Ok(());
            }
            // The key has a long name.
            let longer = to_u64(start.len()).saturating_mul(2).min(bytes);
            if longer > MAX_NAME_BYTES {
                return Err(CursorError::Damaged(offset));
            }
            start = Cow::Owned(snapshot.read_at(offset..offset.saturating_add(longer))?);
        }
    })
}

//! Checks that the buckets of a snapshot are consistent with each other.
//!
//! A *bucket* is a table of the database. The bucket `key` has one record for each change, stored under its *revision*
//! number. A *compaction* removes old changes up to a revision. The bucket `meta` records that revision, and also the
//! `consistent_index`, which says how much of the cluster's log has been applied to the database.

use veritar_core::code;

use super::history::check_versions;
use super::revisions::{Revisions, main_revision};
use super::{BUCKETS, CLUSTER, CONSISTENT_INDEX, FINISHED_COMPACTION, KEY, META, SCHEDULED_COMPACTION, alarm};
use crate::bbolt::Database;
use crate::result::ProbeResult;

/// Checks the content of a database. A database whose structure is damaged is skipped. `is_snapshot` is false for a
/// file that was copied from a data directory.
pub(super) fn check(database: &Database<'_, Revisions>, is_snapshot: bool, result: &mut ProbeResult) {
    if !database.is_complete {
        return;
    }
    let Some(key_bucket) = database.bucket(KEY) else {
        result.add_fault(&code::ETCD_NO_KEYS, None, "bucket `key` is missing");
        return;
    };
    check_required_buckets(database, result);
    if is_snapshot && !database.has_equal_metas() {
        let message = "the two meta pages differ, although `snapshot save` writes them with the same content";
        result.add_fault(&code::ETCD_INCONSISTENT, None, message);
    }

    if key_bucket.summary.has_other_keys() {
        result.add_fault(&code::ETCD_INCONSISTENT, None, "bucket `key` has a key that is not a revision");
    }
    if let Some(revision) = key_bucket.summary.damaged() {
        let message = format!("the record of revision {revision} is damaged");
        result.add_fault(&code::ETCD_INCONSISTENT, None, message);
    }

    alarm::check(database, result);

    // The remaining checks need the values of `meta`. If the reader had to drop values to save memory, they may have
    // been among them, and their absence proves nothing.
    let lacks_index = database.value(META, CONSISTENT_INDEX).is_none();
    if lacks_index && database.has_dropped_values() {
        return;
    }
    if lacks_index && key_bucket.keys > 0 {
        result.add_fault(&code::ETCD_INCONSISTENT, None, "`consistent_index` is missing, although there are keys");
    }
    check_history(database, key_bucket.summary, result);
}

fn check_required_buckets(database: &Database<'_, Revisions>, result: &mut ProbeResult) {
    // The ID of a bucket is its position in `BUCKETS`, counted from 1.
    for (id, name) in (1..).zip(BUCKETS) {
        // The bucket `cluster` is optional, because the first versions of etcd 3 did not have it.
        if id != CLUSTER && database.bucket(id).is_none() {
            let message =
                format!("bucket `{}` is missing, although etcd always creates it", String::from_utf8_lossy(name));
            result.add_fault(&code::ETCD_INCONSISTENT, None, message);
        }
    }
}

/// Reports missing changes that are newer than the last compaction.
fn check_history(database: &Database<'_, Revisions>, revisions: Revisions, result: &mut ProbeResult) {
    let compactions = [SCHEDULED_COMPACTION, FINISHED_COMPACTION];
    let compactions = compactions.iter().filter_map(|key| main_revision(database.value(META, *key)?));
    let compacted = compactions.max().unwrap_or(0);
    if let Some(missing) = revisions.missing_after(compacted) {
        let compaction = match compacted {
            0 => "nothing was compacted".to_owned(),
            _ => format!("only revisions up to {compacted} were compacted"),
        };
        let message = format!("changes up to revision {missing} are missing, but {compaction}");
        result.add_fault(&code::ETCD_REVISIONS, None, message);
        return;
    }
    check_versions(database, compacted, result);
}

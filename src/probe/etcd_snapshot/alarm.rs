//! Reports alarms that were active when the snapshot was taken.
//!
//! etcd raises an alarm when it runs out of space or detects corruption, and then refuses writes. The alarm is stored
//! in the database's bucket (table) `alarm`, so it is still active after a restore.

use veritar_core::code::{self, Severity};

use super::ALARM;
use super::revisions::Revisions;
use crate::bbolt::Database;
use crate::protobuf::{FieldValue, ProtobufFields};
use crate::result::{ContentFault, ProbeResult};

/// The number of the field that holds the alarm type in etcd's `AlarmMember` message. The next two constants are its
/// values.
const ALARM_FIELD: u64 = 2;
const NO_SPACE: u64 = 1;
const CORRUPT: u64 = 2;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Alarms {
    is_full: bool,
    is_corrupt: bool,
}

impl Alarms {
    /// Parses a key of the bucket `alarm`. The key is a protobuf message with the ID of a cluster member and its alarm.
    pub(super) fn parse(key: &[u8]) -> Self {
        let mut alarms = Self::default();
        let mut fields = ProtobufFields(key);
        while let Ok(Some((field, value))) = fields.next() {
            alarms.is_full |= (field, value) == (ALARM_FIELD, FieldValue::Number(NO_SPACE));
            alarms.is_corrupt |= (field, value) == (ALARM_FIELD, FieldValue::Number(CORRUPT));
        }
        alarms
    }

    pub(super) fn or(self, other: Self) -> Self {
        Self { is_full: self.is_full || other.is_full, is_corrupt: self.is_corrupt || other.is_corrupt }
    }
}

pub(super) fn check(database: &Database<'_, Revisions>, result: &mut ProbeResult) {
    let alarms = database.bucket(ALARM).map(|bucket| bucket.summary.alarms()).unwrap_or_default();
    if alarms.is_corrupt {
        let message =
            "etcd alarm CORRUPT is active: the cluster members had different data, and a restored etcd refuses writes";
        result.add_fault(&code::ETCD_ALARM, None, message);
    }
    if alarms.is_full {
        let message = "etcd alarm NOSPACE is active, so a restored etcd refuses writes; run `etcdctl alarm disarm` \
            after the restore";
        result.push_fault(ContentFault {
            code: &code::ETCD_ALARM,
            severity: Some(Severity::Warning),
            message: message.to_owned(),
            offset: None,
        });
    }
}

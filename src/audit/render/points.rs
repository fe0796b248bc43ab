//! Describes the restore points of a cluster or a series, as JSON and as a line of text.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schema.

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;
use veritar_core::{CertificateTime, counted, human_duration};
use veritar_history::document::ArchiveRecord;

use crate::cluster::BackupSet;
use crate::points::{Gap, RestorePoint, end_of_chain, end_of_set, longest_gap};
use crate::series::Series;

#[derive(Debug, Serialize, JsonSchema)]
pub(super) struct PointsDocument<'a> {
    /// The backups that are ready, or the complete sets of such backups, oldest first.
    #[schemars(skip_serializing_if = "Vec::is_empty")]
    restore_points: Vec<PointDocument<'a>>,
    /// The longest time between two restore points, or since the last one. Absent if there is no point.
    #[serde(skip_serializing_if = "Option::is_none")]
    longest_gap: Option<GapDocument>,
    /// The first expiry of a certificate that would prevent the restore of `to_restore` (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    restorable_until: Option<CertificateTime>,
}

/// A time to which a cluster or a series can be restored.
#[derive(Debug, Serialize, JsonSchema)]
#[schemars(rename = "RestorePoint")]
struct PointDocument<'a> {
    /// The time of the backup, or of the oldest archive of the set (RFC 3339).
    #[schemars(with = "String")]
    time: Timestamp,
    /// The names of its archives, in restore order.
    archives: Vec<&'a str>,
    /// The first expiry of a certificate that would prevent its restore (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    restorable_until: Option<CertificateTime>,
}

/// A period without a restore point.
#[derive(Debug, Serialize, JsonSchema)]
#[schemars(rename = "Gap")]
struct GapDocument {
    /// The time of the point before it (RFC 3339).
    #[schemars(with = "String")]
    from: Timestamp,
    /// The time of the next point, or of the restore (RFC 3339).
    #[schemars(with = "String")]
    to: Timestamp,
    seconds: i64,
}

impl<'a> PointsDocument<'a> {
    pub(super) fn of_set(set: &BackupSet, records: &'a [ArchiveRecord], now: Timestamp) -> Self {
        let describe = |point: &RestorePoint| {
            PointDocument::new(point, end_of_set(point.archives.iter().copied(), records), records)
        };
        Self::new(set.points.iter().map(describe).collect(), &PointSummary::of_set(set, records, now))
    }

    pub(super) fn of_series(series: &Series, records: &'a [ArchiveRecord], now: Timestamp) -> Self {
        let describe = |point| PointDocument::new(&point, end_of_chain(&point.archives, records), records);
        Self::new(series.restore_points().map(describe).collect(), &PointSummary::of_series(series, records, now))
    }

    fn new(restore_points: Vec<PointDocument<'a>>, summary: &PointSummary) -> Self {
        let describe = |gap: Gap| GapDocument { from: gap.from, to: gap.to, seconds: gap.duration().as_secs() };
        Self { restore_points, longest_gap: summary.gap.map(describe), restorable_until: summary.restorable_until }
    }
}

impl<'a> PointDocument<'a> {
    fn new(point: &RestorePoint, restorable_until: Option<CertificateTime>, records: &'a [ArchiveRecord]) -> Self {
        let archives = point.archives.iter().filter_map(|index| Some(&*records.get(*index)?.source)).collect();
        Self { time: point.time, archives, restorable_until }
    }
}

fn count_expired(ends: impl Iterator<Item = Option<CertificateTime>>) -> usize {
    let now = CertificateTime(Timestamp::now().as_second());
    ends.flatten().filter(|end| *end < now).count()
}

/// The figures that sum up the restore points.
pub(super) struct PointSummary {
    count: usize,
    /// The number of points with a certificate that has expired since.
    expired: usize,
    gap: Option<Gap>,
    restorable_until: Option<CertificateTime>,
}

impl PointSummary {
    pub(super) fn of_set(set: &BackupSet, records: &[ArchiveRecord], now: Timestamp) -> Self {
        let gap = longest_gap(set.points.iter().map(|point| point.time), now);
        let ends = set.points.iter().map(|point| end_of_set(point.archives.iter().copied(), records));
        Self {
            count: set.points.len(),
            expired: count_expired(ends),
            gap,
            restorable_until: set.restorable_until(records),
        }
    }

    pub(super) fn of_series(series: &Series, records: &[ArchiveRecord], now: Timestamp) -> Self {
        let gap = longest_gap(series.point_times(), now);
        // Finding the chain of each point takes time, and few series have certificates.
        let points = series.restorable_until(records).into_iter().flat_map(|_| series.restore_points());
        let expired = count_expired(points.map(|point| end_of_chain(&point.archives, records)));
        Self { count: series.point_times().count(), expired, gap, restorable_until: series.restorable_until(records) }
    }

    /// Returns the text that follows the indentation of its line.
    pub(super) fn describe(&self) -> String {
        let mut text = counted(self.count, "restore point");
        if self.expired > 0 {
            text += &format!(" ({} with an expired certificate)", self.expired);
        }
        // With one point, the gap is only its age.
        if let Some(gap) = self.gap.filter(|_| self.count > 1) {
            let [from, to] = [gap.from, gap.to].map(|time| time.strftime("%F"));
            text += &format!("; longest gap {} ({from} to {to})", human_duration(gap.duration().as_secs()));
        }
        if let Some(end) = self.restorable_until {
            text += &format!("; restorable until {}", end.day());
        }
        text
    }
}

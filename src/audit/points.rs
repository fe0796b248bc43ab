//! Defines restore points, which are the times to which a cluster or a series can be restored.

use jiff::{SignedDuration, Timestamp};
use veritar_core::code::{self, OnError, Severity};
use veritar_core::{CertificateTime, Finding, Location};
use veritar_history::document::ArchiveRecord;

/// Says which backups of one cluster or series an audit with `--before` must leave out, and which it must have.
#[derive(Debug, Default)]
pub(crate) struct Cutoff {
    /// The paths of the backups after the last point.
    pub(crate) later: Vec<String>,
    /// The paths of the backups that stay, whatever their time is.
    pub(crate) kept: Vec<String>,
    /// The names of the later backups that exist and were made in time, but are no points.
    pub(crate) passed_over: Vec<String>,
}

/// The existing archives that an audit with `--before` has left out.
#[derive(Debug, Default)]
pub(crate) struct LaterArchives {
    pub(crate) count: usize,
    /// The names of those that were made in time, but belong to no point.
    pub(crate) passed_over: Vec<String>,
}

/// A ready backup of a series, or a set of ready backups of a cluster that fit together.
#[derive(Debug, Clone)]
pub(crate) struct RestorePoint {
    /// The time of the backup, or of the oldest dated archive of the set.
    pub(crate) time: Timestamp,
    /// The record indexes of its archives, in restore order.
    pub(crate) archives: Vec<usize>,
}

/// A period without a restore point.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Gap {
    pub(crate) from: Timestamp,
    pub(crate) to: Timestamp,
}

impl Gap {
    pub(crate) fn duration(self) -> SignedDuration {
        self.to.duration_since(self.from)
    }
}

/// Returns the longest gap between the `times` of points, which are sorted, or between the last one and `now`.
pub(crate) fn longest_gap(times: impl Iterator<Item = Timestamp> + Clone, now: Timestamp) -> Option<Gap> {
    let ends = times.clone().skip(1).chain([now]);
    let gaps = times.zip(ends).map(|(from, to)| Gap { from, to: to.max(from) });
    // Of several equal values, this returns the last.
    gaps.max_by_key(|gap| gap.duration().as_secs())
}

/// Returns the time after which a certificate prevents the restore of a set. Its archives restore different things.
pub(crate) fn end_of_set(archives: impl Iterator<Item = usize>, records: &[ArchiveRecord]) -> Option<CertificateTime> {
    archives.filter_map(|index| end_of_chain(&[index], records)).min()
}

/// Returns the time after which a certificate prevents the restore of a full backup and its increments.
pub(crate) fn end_of_chain(archives: &[usize], records: &[ArchiveRecord]) -> Option<CertificateTime> {
    let chain = archives.iter().filter_map(|index| records.get(*index));
    let with_certificates: Vec<&ArchiveRecord> = chain.filter(|record| !record.certificates.is_empty()).collect();
    veritar_history::document::restorable_until(&with_certificates)
}

/// Whether a finding says that an archive could not be checked, so that it may be a restore point.
pub(crate) fn may_hide_point(finding: &Finding) -> bool {
    finding.severity == Severity::Error
        && finding.code.on_error == OnError::Inconclusive
        && *finding.code != code::AUDIT_TIME_UNKNOWN
}

/// Returns the error that there is no point before `time`. `oldest` is the time of the oldest backup.
pub(crate) fn no_point(time: Timestamp, oldest: Option<Timestamp>) -> Finding {
    const FORMAT: &str = "%Y-%m-%d %H:%M UTC";
    let cause = match oldest.filter(|oldest| *oldest >= time) {
        Some(oldest) => format!("the oldest backup is from {}", oldest.strftime(FORMAT)),
        None => "the backups before that time are incomplete or do not pass".to_owned(),
    };
    let message = format!("there is no restore point before {}; {cause}", time.strftime(FORMAT));
    Finding::new(&code::AUDIT_NO_POINT, Location::whole(), message)
}

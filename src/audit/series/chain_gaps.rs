//! Finds the places where a chain of incremental backups lacks an archive.
//!
//! A receipt can state a gap, or confirm that there is none. Otherwise, there are two signs: unchanged files that the
//! previous archive does not know, and a pause in the schedule. The first alone may be a new file that tar was told to
//! exclude. The second alone may be a night on which the job did not run.
//!
//! tar's listings may not show a gap in which only existing files changed, or hundreds did. Without listings, a pause
//! breaks the chain unless labels confirm the link. It is only a warning if the stored results remember the deleted
//! archive.

use std::collections::{BTreeMap, BTreeSet};

use jiff::SignedDuration;
use jiff::civil::Weekday;
use jiff::tz::TimeZone;
use veritar_core::{code, counted, escaped_short, parent_path_str, to_u64};
use veritar_history::document::{ArchiveRecord, ChainPosition};
use veritar_history::{MaxAge, SeriesTable};

use super::backup::{Backup, Condition};
use super::levels::is_labelled;

/// This many intervals show which one is usual.
const MIN_INTERVALS: usize = 2;

/// Shorter intervals are those of manual runs or of a copy.
const MIN_INTERVAL: SignedDuration = SignedDuration::from_mins(10);

/// A job that runs more often than this may pause every night.
const HALF_A_DAY: SignedDuration = SignedDuration::from_hours(12);

/// The evidence that an archive is missing before an incremental backup.
pub(super) struct ChainGap {
    /// Whether the chain counts as broken.
    pub(super) is_error: bool,
    pub(super) message: String,
    /// Its name for an acceptance, which changes if the gap grows. A gap that a receipt proves has none.
    pub(super) event: Option<String>,
}

/// Returns the gaps by the position of the backup that follows each. `has_history` says that `backups` includes
/// deleted ones.
pub(super) fn find(
    backups: &[Backup],
    records: &[ArchiveRecord],
    has_history: bool,
    table: Option<&SeriesTable>,
    zone: &TimeZone,
) -> BTreeMap<usize, ChainGap> {
    let listing = |backup: &Backup| {
        let record = records.get(backup.record?)?;
        if backup.condition != Condition::Intact {
            return None;
        }
        record.facts.as_ref()?.listing.as_deref()
    };
    let increments = || {
        let backups_with_positions = backups.iter().enumerate();
        backups_with_positions
            .filter_map(|(position, backup)| Some((position, backups.get(backup.predecessor?)?, backup)))
    };
    let days = table.and_then(|table| table.days);
    let has_schedule = table.is_none_or(|table| table.max_age != Some(MaxAge::Unlimited));
    let interval = |earlier: &Backup, later: &Backup| match days {
        Some(days) => Some(days.time_between(earlier.time?.end, later.time?.end, zone)),
        None => Some(later.start()?.duration_since(earlier.start()?)),
    };
    let is_weekend_between =
        |previous: &Backup, backup: &Backup| days.is_none() && is_weekend_between(previous, backup);
    let mut intervals: Vec<SignedDuration> =
        increments().filter_map(|(_, previous, backup)| interval(previous, backup)).collect();
    intervals.sort_unstable();
    let median = intervals.get(intervals.len().saturating_sub(1) / 2).copied();
    let usual = median.filter(|usual| has_schedule && intervals.len() >= MIN_INTERVALS && *usual >= MIN_INTERVAL);
    let has_exclusions =
        backups.iter().filter(|backup| !backup.is_incremental).filter_map(listing).any(|full| full.unchanged > 0);

    let mut gaps = BTreeMap::new();
    for (position, previous, backup) in increments() {
        if let Some(gap) = recorded_gap(previous, backup) {
            gaps.insert(
                position,
                ChainGap { is_error: true, event: None, message: format!("{} {gap}", backup.name()) },
            );
            continue;
        }
        if backup.confirmed_base().is_some() || (backup.skips_increments && listing(backup).is_none()) {
            continue;
        }

        let unknown = listing(backup).zip(listing(previous)).map_or(0, |(own, previous)| own.unknown_to(previous));
        let is_late = usual
            .zip(interval(previous, backup))
            .map(|(usual, own)| own > usual * 3 / 2 && !is_weekend_between(previous, backup));
        let between = backup.predecessor.and_then(|first| backups.get(first + 1..position)).unwrap_or_default();
        let skips_number = skips_number(previous, between, backup) && !follows_join(backup, backups);
        let is_on_time = is_late == Some(false) && intervals.len() > MIN_INTERVALS && !skips_number;
        let has_pause = is_late == Some(true) && usual >= Some(HALF_A_DAY);
        // A differential backup needs only the full one.
        let is_differential = backup.skips_increments || backup.is_named_differential();

        let evidence = if unknown > 0 && !(is_on_time && has_exclusions) {
            format!("it leaves out at least {} that the earlier archives lack", counted(unknown, "unchanged file"))
        } else if (has_pause || skips_number) && !is_differential {
            "a run is missing there".to_owned()
        } else if previous.machine.as_ref().zip(backup.machine.as_ref()).is_some_and(|(earlier, own)| earlier != own) {
            "it was written on another machine".to_owned()
        } else {
            continue;
        };
        // The archives of a weekend may have been lost, too.
        let is_unexplained = !is_on_time || is_weekend_between(previous, backup);
        let is_certain = unknown > 0 && is_unexplained && (!has_exclusions || has_pause || skips_number);
        let verb = if is_certain { "needs" } else { "may need" };
        let message =
            format!("{} {verb} an archive that was made after {}: {evidence}", backup.name(), previous.name());
        // Without listings, receipts or a history, nothing else would show that an archive was deleted.
        let is_only_sign = listing(backup).is_none() && backup.sequence.is_none() && !has_history;
        let event = Some(format!("{}/{}", code::AUDIT_CHAIN_GAP.id, previous.name()));
        gaps.insert(position, ChainGap { is_error: is_certain || is_only_sign, message, event });
    }
    gaps
}

/// Describes the gap before `backup` that its receipt shows.
fn recorded_gap(previous: &Backup, backup: &Backup) -> Option<String> {
    if let Some(gap) = backup.chain.as_ref().and_then(ChainPosition::describe_gap) {
        return Some(format!("is in a broken chain: {gap}"));
    }
    let missing = backup.confirmed_base().filter(|name| !is_labelled(&previous.path, name))?;
    Some(format!("needs {}, which is missing", escaped_short(missing.as_bytes())))
}

/// Whether a sequence number is missing. The backups `between` the two are those of other machines.
fn skips_number(previous: &Backup, between: &[Backup], backup: &Backup) -> bool {
    let (Some(first), Some(next)) = (&previous.sequence, &backup.sequence) else { return false };
    let numbers = between.iter().filter_map(|other| other.sequence.as_ref());
    let taken: BTreeSet<_> = numbers.filter(|number| first < *number && *number < next).collect();
    let ((scope, first), (later_scope, next)) = (first, next);
    scope == later_scope && next.saturating_sub(*first) > 1 + to_u64(taken.len())
}

/// Whether `backup` took its number from a series that was joined to its own, and that had counted further.
fn follows_join(backup: &Backup, backups: &[Backup]) -> bool {
    let Some((scope, number)) = &backup.sequence else { return false };
    let in_directory = backups.iter().filter(|other| parent_path_str(&other.path) == parent_path_str(&backup.path));
    let numbers = in_directory.filter_map(|other| other.sequence.as_ref());
    let last_joined = numbers.filter(|(other, _)| other != scope).map(|(_, number)| *number).max();
    last_joined.is_some_and(|last| last.saturating_add(1) == *number)
}

fn is_weekend_between(previous: &Backup, backup: &Backup) -> bool {
    let weekday = |backup: &Backup| Some(TimeZone::UTC.to_datetime(backup.start()?).weekday());
    matches!(
        weekday(previous).zip(weekday(backup)),
        Some((Weekday::Friday, Weekday::Monday) | (Weekday::Saturday, Weekday::Tuesday))
    )
}

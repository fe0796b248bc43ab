//! Gives each backup of a series its time, and sorts the backups.
//!
//! The sequence numbers in receipts give the order even if the clock was wrong. Between joined series, the times
//! decide. Files without dates that were all modified at about the same time were probably copied, so they are ordered
//! by their newest members, if the command has read those. A time that is more than a day in the future leaves an audit
//! undecided, and `verify` uses the next source of a time instead.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use veritar_core::{base_name_str, parent_path_str};

use super::input::BackupFile;
use super::rhythm::{Rhythm, TOGETHER};
use super::sources::Candidate;
use super::time::NameClock;
use crate::backup_time::{BackupTime, TimeSource};
use crate::fields::Level;
use crate::order::{SeriesPosition, in_order, plausible_times};

/// A file in its series.
#[derive(Debug, Clone)]
pub struct DatedBackup {
    /// The index of the file in the list that was grouped.
    pub index: usize,
    /// When the backup was made.
    pub time: Option<BackupTime>,
    /// The number of the run, and a name for the backups whose numbers can be compared with it.
    pub sequence: Option<(String, u64)>,
    /// Whether its path has a date.
    pub has_dated_path: bool,
    /// The level in the name.
    pub level: Option<Level>,
    /// Whether that level follows the date in the file name.
    pub has_level_after_date: bool,
}

/// Returns the backups, oldest first, and whether their times are only those of a copy.
pub(super) fn oldest_first(
    members: &mut [(Candidate<'_>, &BackupFile<'_>)],
    zone: &TimeZone,
    now: Timestamp,
) -> (Vec<DatedBackup>, bool) {
    // The last sort is stable, so this order decides between backups of the same time. Comparing the lengths first
    // puts `backup-9.tar` before `backup-10.tar`.
    members.sort_by_key(|(candidate, file)| (candidate.moment, file.modified, file.path.len(), file.path));
    let modified = |file: &BackupFile<'_>| file.modified.map(Timestamp::as_second);
    let stamps: Vec<_> =
        members.iter().filter_map(|(candidate, file)| Some((candidate.stamp.as_ref()?, modified(file)))).collect();
    let clock = NameClock::infer(&stamps, zone);

    let files = || members.iter().map(|(_, file)| *file);
    let is_undated = stamps.is_empty() && files().all(|file| file.stated().is_none());
    let file_times: Rhythm = files().filter_map(modified).collect();
    let member_times: Rhythm = files().filter_map(|file| Some(file.newest_member?.as_second())).collect();
    let current = || files().filter(|file| !file.is_replaced);
    let current_times: Rhythm = current().filter_map(modified).collect();
    let are_several_undated = is_undated && current().count() > 1;
    let was_copied = are_several_undated && current_times.len() > 0 && current_times.span() < TOGETHER;
    let is_rotated = are_several_undated && current().filter(|file| rotation(file.path).is_none()).count() == 1;
    // Most programs give the previous backup the number 1, and some the number 0.
    let counts_from_zero = current().any(|file| rotation(file.path) == Some(0));
    let runs_ago = |number: u16| u64::from(number) + u64::from(counts_from_zero);
    let do_members_show_runs =
        member_times.is_regular() && member_times.len() == files().filter_map(|file| file.newest_member).count();
    let mut by_file_time: Vec<_> =
        files().map(|file| (file.modified, file.path.len(), file.path, file.newest_member)).collect();
    by_file_time.sort_unstable();
    let do_members_contradict = !is_rotated && !by_file_time.iter().filter_map(|(.., member)| *member).is_sorted();
    let prefers_members = was_copied && (do_members_show_runs || do_members_contradict);
    let file_source = if file_times.is_regular() { TimeSource::KeptFile } else { TimeSource::File };

    let date = |(candidate, file): &(Candidate<'_>, &BackupFile<'_>)| {
        let at = |time: Option<Timestamp>, source| time.map(|time| BackupTime::at(time, source));
        let time = at(file.stated(), TimeSource::Stated)
            .or_else(|| clock.time_of(candidate.stamp.as_ref()?, modified(file)))
            .or(at(file.modified, file_source))
            .or(at(file.newest_member, TimeSource::Member));
        let sequence = match file.receipt {
            Some(receipt) => {
                Some((format!("{}/{}", parent_path_str(file.path), receipt.numbered_in()), receipt.sequence))
            }
            // `shop.tar` follows `shop.tar.1`. Without a `shop.tar`, the numbers could also count upwards.
            None if is_rotated && !file.is_replaced => {
                Some((String::new(), u64::MAX - rotation(file.path).map_or(0, runs_ago)))
            }
            None => None,
        };
        // A damaged archive keeps the time of its file, and so cautiously counts as the newest.
        let time = time.map(|time| time.cautious(file.newest_member.filter(|_| prefers_members)));
        DatedBackup {
            index: candidate.index,
            time,
            sequence,
            has_dated_path: candidate.stamp.is_some(),
            level: candidate.level(),
            has_level_after_date: candidate.has_level_after_date(),
        }
    };
    let backups: Vec<DatedBackup> = members.iter().map(date).collect();
    (by_sequence_and_time(&backups, now), was_copied && !do_members_show_runs)
}

/// Returns the number that rotation has appended to the name, as in `shop.tar.2`.
pub fn rotation(path: &str) -> Option<u16> {
    base_name_str(path).rsplit_once('.')?.1.parse().ok()
}

fn by_sequence_and_time(backups: &[DatedBackup], now: Timestamp) -> Vec<DatedBackup> {
    let positions: Vec<SeriesPosition<'_>> = backups.iter().map(DatedBackup::position).collect();
    let corrected_times = plausible_times(&positions, now);
    let corrected = |index: usize| {
        let mut backup = backups.get(index)?.clone();
        if let (Some(time), Some(corrected)) = (&mut backup.time, *corrected_times.get(index)?)
            && time.start != corrected
        {
            *time = BackupTime::at(corrected, time.source);
        }
        Some(backup)
    };
    in_order(&positions, now).into_iter().filter_map(corrected).collect()
}

impl DatedBackup {
    /// Returns the facts that determine the place of the backup in its series.
    pub fn position(&self) -> SeriesPosition<'_> {
        SeriesPosition {
            numbered: self.sequence.as_ref().map(|(scope, number)| (&**scope, *number)),
            taken: self.time.map(|time| time.start),
        }
    }
}

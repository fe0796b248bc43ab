//! Collects the facts about each backup of a series: its condition, its time and its size. Sorts the backups.

use jiff::{SignedDuration, Timestamp};
use veritar_core::code::{self, OnError, Severity};
use veritar_core::{base_name_str, escaped_short, parent_path_str};
use veritar_history::document::{ArchiveRecord, Finding, Overall};
use veritar_history::{SeriesPosition, in_order, plausible_times, suggests_data_loss};

use super::grouping::{File, Group, Member};
use super::renamed;
use crate::assessment::AuditOptions;
use crate::record::{AuditedArchive as _, StatedTime, date_in, irregular_end};

/// If the files of a series were all modified within this time, they were probably copied.
const COPYING_TIME: SignedDuration = SignedDuration::from_mins(10);

/// One run of a backup job.
#[derive(Debug)]
pub(super) struct Backup {
    pub(super) path: String,
    /// The index of the record, or `None` if the file was not verified.
    pub(super) record: Option<usize>,
    pub(super) condition: Condition,
    /// Whether the archive has a warning that it may have lost data. It can pass all the same.
    pub(super) may_have_lost_data: bool,
    pub(super) time: Option<BackupTime>,
    /// The size of the file.
    pub(super) bytes: u64,
    /// The size before compression. It is only known for an intact archive.
    pub(super) content_bytes: Option<u64>,
    pub(super) is_incremental: bool,
    pub(super) is_deleted: bool,
    /// The number in the receipt, and a name for the backups whose numbers can be compared with it.
    pub(super) sequence: Option<(String, u64)>,
    modified: Option<Timestamp>,
    newest_member: Option<Timestamp>,
}

/// The result of verifying a backup.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Condition {
    /// The archive was read to its end, and passes in everything except that it may have no rules.
    Intact,
    Failed(Problem),
    /// The archive may be intact, but could not be read or decrypted.
    Unchecked(Problem),
}

/// The reason why a backup is not known to be intact.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Problem {
    pub(super) reason: String,
    /// The next step, if the verification has named one.
    pub(super) fix: Option<String>,
}

/// When a backup was made.
#[derive(Debug, Clone, Copy)]
pub(super) struct BackupTime {
    /// The earliest time at which it can have been made.
    pub(super) start: Timestamp,
    /// The latest such time. Ages are counted from it, to avoid false alarms.
    pub(super) end: Timestamp,
    pub(super) source: TimeSource,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TimeSource {
    /// The archive, its receipt or its path states a date and a time.
    Stated,
    /// The path states only the day.
    Day,
    /// The modification time of the file, which copying may have changed.
    File,
    /// The modification time of the newest member.
    Member,
}

impl BackupTime {
    fn at(time: Timestamp, source: TimeSource) -> Self {
        Self { start: time, end: time, source }
    }

    /// `modified` narrows a whole day down, unless the file was copied on a later day.
    fn stated(time: StatedTime, modified: Option<Timestamp>) -> Self {
        if time.latest.duration_since(time.earliest) < SignedDuration::from_hours(1) {
            return Self::at(time.earliest, TimeSource::Stated);
        }
        let end = modified.filter(|modified| (time.earliest..=time.latest).contains(modified)).unwrap_or(time.latest);
        Self { start: time.earliest, end, source: TimeSource::Day }
    }
}

impl Condition {
    fn of(file: File<'_>, fail_on_warning: bool) -> Self {
        let problem = |reason: &str| Problem { reason: reason.to_owned(), fix: None };
        if file.is_rejected() {
            let fix = "Run `veritar status` on the directory to see why the backup failed, then run the backup again.";
            return Self::Failed(Problem { fix: Some(fix.to_owned()), ..problem("`veritar backup` has rejected it") });
        }
        match file {
            File::Verified(_, record) => Self::of_record(record, fail_on_warning),
            File::Skipped(file) if file.bytes == 0 => Self::Failed(problem("the file is empty")),
            File::Skipped(_) => Self::Failed(problem("it is neither an archive nor a dump")),
        }
    }

    fn of_record(record: &ArchiveRecord, fail_on_warning: bool) -> Self {
        if record.verdict == Overall::Pass {
            return Self::Intact;
        }
        if let Some(error) = &record.error {
            return Self::Unchecked(Problem { reason: error.clone(), fix: None });
        }

        let with_severity = |severity| record.findings.iter().filter(move |finding| finding.severity == severity);
        let errors = || with_severity(Severity::Error).filter(|finding| finding.code != code::RULES_NONE.id);
        let warning = with_severity(Severity::Warning).next();
        let is_failure =
            |finding: &&Finding| code::find(&finding.code).is_some_and(|code| code.on_error == OnError::Fail);
        let problem = |finding: Option<&Finding>| match finding {
            Some(finding) => Problem {
                reason: match finding.unnamed_member() {
                    Some(member) => format!("{member}: {} ({})", finding.message, finding.code),
                    None => format!("{} ({})", finding.message, finding.code),
                },
                fix: Some(finding.help.to_string()).filter(|help| !help.is_empty()),
            },
            None => Problem { reason: "its report gives no reason".to_owned(), fix: None },
        };

        if record.verdict == Overall::Fail {
            return Self::Failed(problem(errors().find(is_failure).or(errors().next()).or(warning)));
        }
        if record.lacks_only_rules() {
            return if fail_on_warning && warning.is_some() { Self::Failed(problem(warning)) } else { Self::Intact };
        }
        match (errors().next(), irregular_end(record)) {
            (None, Some(finding)) => Self::Failed(problem(Some(finding))),
            (error, _) => Self::Unchecked(problem(error)),
        }
    }

    pub(super) fn as_str(&self) -> &'static str {
        match self {
            Self::Intact => "intact",
            Self::Failed(_) => "failed",
            Self::Unchecked(_) => "unchecked",
        }
    }
}

pub(super) fn warns_of_data_loss(finding: &Finding) -> bool {
    finding.warning_code().is_some_and(suggests_data_loss)
}

impl Backup {
    /// `has_several_directories` says whether a date in the path of the directory can tell the backups apart.
    fn new(member: &Member<'_>, has_several_directories: bool, options: &AuditOptions) -> Self {
        let file = member.file;
        let (path, record, modified) = (file.path(), file.record(), file.modified());
        let condition = Condition::of(file, options.fail_on_warning);

        let stated = record.and_then(ArchiveRecord::stated_time).or_else(|| date_in(base_name_str(path)));
        let stated = stated.or_else(|| has_several_directories.then(|| date_of_directory(parent_path_str(path)))?);
        let file_time = modified.map(|time| BackupTime::at(time, TimeSource::File));
        // A directory that was verified as one backup has no time of its own.
        let newest_member = record.and_then(|record| record.newest_member);
        let member_time = newest_member.map(|time| BackupTime::at(time, TimeSource::Member));

        let (index, bytes) = match file {
            File::Verified(index, record) => (Some(index), record.bytes),
            File::Skipped(file) => (None, file.bytes),
        };
        // A directory that was verified as one backup has no accounts, and its size is that of its content.
        let content_bytes = record.and_then(|record| record.accounts).map_or(bytes, |accounts| accounts.payload_bytes);
        let receipt = record.and_then(|record| record.receipt.as_ref());
        Self {
            path: path.to_owned(),
            record: index,
            content_bytes: (condition == Condition::Intact).then_some(content_bytes),
            condition,
            may_have_lost_data: record.is_some_and(|record| record.findings.iter().any(warns_of_data_loss)),
            time: stated.map(|time| BackupTime::stated(time, modified)).or(file_time).or(member_time),
            bytes,
            is_incremental: member.is_incremental,
            is_deleted: record.is_some_and(|record| record.is_deleted),
            sequence: receipt
                .map(|receipt| (format!("{}/{}", parent_path_str(path), receipt.series), receipt.sequence)),
            modified,
            newest_member,
        }
    }

    pub(super) fn start(&self) -> Option<Timestamp> {
        self.time.map(|time| time.start)
    }

    /// Returns the time that `veritar verify --max-age` would use. It distrusts the time of a file, which may be that
    /// of a recent copy of an old backup.
    pub(super) fn cautious_time(&self) -> Option<BackupTime> {
        let time = self.time?;
        match self.newest_member {
            Some(member) if time.source == TimeSource::File && member < time.start => {
                Some(BackupTime::at(member, TimeSource::Member))
            }
            _ => Some(time),
        }
    }

    /// Returns the escaped file name. If only the directory has the date, that directory is included.
    pub(super) fn name(&self) -> String {
        let (name, directory) = (base_name_str(&self.path), base_name_str(parent_path_str(&self.path)));
        let needs_directory = date_in(name).is_none() && date_in(directory).is_some();
        escaped_short(if needs_directory { format!("{directory}/{name}") } else { name.to_owned() }.as_bytes())
    }

    pub(super) fn time_text(&self) -> String {
        let Some(BackupTime { start, source, .. }) = self.time else { return "an unknown time".to_owned() };
        let format = match source {
            TimeSource::Stated => "%Y-%m-%d %H:%M UTC",
            TimeSource::Day => "%Y-%m-%d",
            TimeSource::File => "%Y-%m-%d %H:%M UTC (time of the file)",
            TimeSource::Member => "%Y-%m-%d %H:%M UTC (time of its newest member)",
        };
        start.strftime(format).to_string()
    }

    /// Returns the number that rotation has appended to the name, as in `shop.tar.2`.
    fn rotation(&self) -> Option<u64> {
        base_name_str(&self.path).rsplit_once('.')?.1.parse().ok()
    }

    fn has_only_file_time(&self) -> bool {
        self.time.is_some_and(|time| time.source == TimeSource::File)
    }
}

/// Returns the date in the innermost directory that has one, or in a path such as `2026/12/01`.
fn date_of_directory(directory: &str) -> Option<StatedTime> {
    directory.rsplit('/').find_map(date_in).or_else(|| date_in(&directory.replace('/', "-")))
}

/// Returns the backups of a series, oldest first.
pub(super) fn oldest_first(group: &Group<'_>, options: &AuditOptions) -> Vec<Backup> {
    let directories: Vec<&str> = group.members.iter().map(|member| parent_path_str(member.file.path())).collect();
    let shares_directory = directories.len() > 1 && directories.array_windows().all(|[first, second]| first == second);
    // A job that is still running has not failed. It only counts if the series has no finished backup.
    let is_finished = |member: &&Member<'_>| !renamed::is_being_written(member.file, options.restore_time);
    let has_finished = group.members.iter().any(|member| is_finished(&member));
    let counted = group.members.iter().filter(|member| is_finished(member) || !has_finished);
    let mut backups: Vec<Backup> = counted.map(|member| Backup::new(member, !shares_directory, options)).collect();

    // The sort below is stable, so this order decides between backups of the same time. Comparing the lengths first
    // puts `backup-9.tar` before `backup-10.tar`.
    backups.sort_by_cached_key(|backup| (backup.modified, backup.path.len(), backup.path.clone()));
    let is_rotated = number_rotated_files(&mut backups);
    if !is_rotated && were_copied(&backups) {
        prefer_times_of_members(&mut backups);
    }

    let positions: Vec<SeriesPosition<'_>> = backups.iter().map(position).collect();
    let order = in_order(&positions, options.restore_time);
    let corrected_times = plausible_times(&positions, options.restore_time);
    for (backup, corrected) in backups.iter_mut().zip(corrected_times) {
        if let (Some(time), Some(corrected)) = (&mut backup.time, corrected)
            && time.start != corrected
        {
            *time = BackupTime::at(corrected, time.source);
        }
    }

    // Wrapping the backups in `Option` allows moving them out in any order.
    let mut backups: Vec<Option<Backup>> = backups.into_iter().map(Some).collect();
    order.into_iter().filter_map(|index| backups.get_mut(index)?.take()).collect()
}

fn position(backup: &Backup) -> SeriesPosition<'_> {
    SeriesPosition {
        numbered: backup.sequence.as_ref().map(|(scope, number)| (&**scope, *number)),
        taken: backup.start(),
    }
}

/// Gives sequence numbers to rotated files, so that `shop.tar` follows `shop.tar.1` whatever their times are. Returns
/// whether the files are rotated. Without a `shop.tar`, the numbers could also count upwards, and are not used.
fn number_rotated_files(backups: &mut [Backup]) -> bool {
    let unnumbered = backups.iter().filter(|backup| backup.rotation().is_none()).count();
    let is_rotated = backups.len() > 1 && unnumbered == 1 && backups.iter().all(Backup::has_only_file_time);
    if is_rotated {
        for backup in backups {
            let age = backup.rotation().map_or(0, |number| number.saturating_add(1));
            backup.sequence = Some((String::new(), u64::MAX - age));
        }
    }
    is_rotated
}

/// Whether the order of the backups rests on file times that are too close to be those of separate runs.
pub(super) fn were_copied(backups: &[Backup]) -> bool {
    let is_undated = |backup: &Backup| {
        let source = backup.time.map(|time| time.source);
        backup.sequence.is_none() && matches!(source, Some(TimeSource::File | TimeSource::Member))
    };
    let times = || backups.iter().filter_map(|backup| backup.modified);
    let (Some(first), Some(last)) = (times().min(), times().max()) else { return false };
    backups.len() > 1 && backups.iter().all(is_undated) && last.duration_since(first) < COPYING_TIME
}

/// Dates intact archives by their newest members, if those contradict the order of the files. A damaged archive may
/// have lost its newest member, so it keeps the time of its file, and cautiously counts as the newest.
fn prefer_times_of_members(backups: &mut [Backup]) {
    let is_intact = |backup: &Backup| backup.condition == Condition::Intact;
    if !backups.iter().filter(|backup| is_intact(backup)).filter_map(|backup| backup.newest_member).is_sorted() {
        for backup in backups.iter_mut().filter(|backup| is_intact(backup)) {
            backup.time = backup.cautious_time();
        }
    }
}

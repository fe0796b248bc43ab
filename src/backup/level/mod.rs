//! Decides whether a backup is full or incremental, and which archive it builds on.
//!
//! A backup counts as full unless the user, `--newer` or tar's *snapshot file* say otherwise. Whether it is also known
//! to be full, and so may replace other archives, is a question of its [basis].
//!
//! tar makes a full backup if its snapshot file is missing, and otherwise builds on the run that wrote that file. The
//! directory listings in the archive are weaker evidence, because tar leaves out an unchanged file that it was given by
//! name without listing it. With `--newer`, an archive is full only if it has all of its chain's files that exist.

mod basis;
mod command_line;
mod comparison;
mod source_tree;

pub(crate) use basis::basis_of_old_receipt;
pub(crate) use command_line::CommandLine;
pub use command_line::IncrementalMode;
pub use source_tree::{MissingFiles, Source, SourceTree};

use jiff::{SignedDuration, Timestamp};
use veritar_core::code;
use veritar_history::document::{ChainPosition, LevelBasis, Receipt};
use veritar_history::{ArchivedFiles, ChainLink, Facts, InnerSnapshotArchive, Level, MemberHashes, SnapshotArchive};

use comparison::{compare_with_chain, resembles_full_backup};

/// A script normally touches the file for `tar --newer` this soon after its backup.
const PROMPT_TOUCH: SignedDuration = SignedDuration::from_secs(2);

/// It can take this long, if the script does something else first.
const LATE_TOUCH: SignedDuration = SignedDuration::from_hours(1);

/// The digests of a snapshot file that tar has written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SnapshotChange {
    /// The digest before the run. It is `None` if the file was missing or empty, so that tar made a full backup.
    pub before: Option<String>,
    /// The digest after the run.
    pub after: String,
}

/// The evidence from one run that decides whether its archive is full or incremental.
#[derive(Clone, Copy)]
pub struct LevelEvidence<'a> {
    /// The level that the user has stated.
    pub stated: Option<Level>,
    /// Whether a command of the user has chosen the data, and may have chosen only the latest changes.
    pub may_select_changes: bool,
    /// The incremental mode in the options of the command, if it has one.
    pub mode: Option<&'a IncrementalMode>,
    /// The snapshot file before and after the run, if tar has written it on this machine.
    pub snapshot: Option<&'a SnapshotChange>,
    /// The time of the file that `tar --newer` was given, and the time at which the run began.
    pub period: Option<(Timestamp, Timestamp)>,
    /// Whether the command has no branch without `--newer`.
    pub always_uses_newer: bool,
    /// The files that the command has read.
    pub source: &'a dyn Source,
    /// The facts about the archive.
    pub facts: &'a Facts,
    /// The files of the tars that the command has written.
    pub files: Option<&'a ArchivedFiles>,
    /// Whether the command has written the archive itself, and it has directories. With a snapshot file, tar would have
    /// listed their files.
    pub has_own_directories: bool,
    /// Whether a run has begun after the previous backup, and has left no archive.
    pub follows_failed_run: bool,
}

/// The earlier backups that a new one can build on.
#[derive(Clone, Copy)]
pub struct EarlierBackups<'a> {
    /// The good backups of its job, oldest first.
    pub of_job: &'a [&'a Receipt],
    /// All backups of its series.
    pub of_series: &'a [Receipt],
    /// Reads the complete receipt of an archive.
    pub load: &'a dyn Fn(&str) -> Option<Receipt>,
    /// Reads the members of an archive whose receipt does not list them.
    pub read_members: &'a dyn Fn(&Receipt) -> Option<MemberHashes>,
    /// Whether all receipts could be read.
    pub are_all_known: bool,
}

/// The consequences of the level of a backup.
#[derive(Debug, Default)]
pub struct LevelResult {
    /// Whether the archive may lack files that it does not list. Its census then proves no loss.
    pub may_omit_unlisted_files: bool,
    /// Whether it counts as an increment only because its files could not be compared with the source.
    pub is_unproved: bool,
    /// Whether it counts as an increment, but may be a full backup with a new exclusion. This only leads to advice.
    pub may_exclude_files: bool,
}

/// Whether the run after `previous` may change tar's snapshot file.
pub(crate) fn may_be_incremental(mode: Option<&IncrementalMode>, previous: &Receipt) -> bool {
    mode.is_some() || previous.chain.is_some() || previous.archive_facts().listing.is_some()
}

/// Records the level of a backup in its `receipt`, which must have the report on the archive.
pub fn record_level(receipt: &mut Receipt, evidence: &LevelEvidence<'_>, earlier: &EarlierBackups<'_>) -> LevelResult {
    let previous = earlier.of_job.last().copied();
    let inner = inner_archives(evidence, previous);
    let tars: Vec<SnapshotArchive> =
        evidence.facts.snapshot_archive.into_iter().chain(inner.iter().map(|archive| archive.content)).collect();
    let uses_newer = matches!(evidence.mode, Some(IncrementalMode::Newer(_)));
    let is_stated_increment = evidence.stated == Some(Level::Incremental);
    if let Some(files) = evidence.files {
        let paths = receipt.paths.insert(Box::new(files.sample().clone()));

        if uses_newer || is_stated_increment || (!tars.is_empty() && evidence.snapshot.is_none()) {
            paths.members = files.members_to_store();
        }
    }
    let has_chain = evidence.mode.is_some() || !tars.is_empty() || is_stated_increment;
    let is_proved = has_chain || !evidence.may_select_changes || basis::content_proves_full(receipt);
    receipt.level = Some(match evidence.stated {
        Some(_) => LevelBasis::Stated,
        None if is_proved => LevelBasis::Proved,
        None => LevelBasis::Unknown,
    });
    if !has_chain {
        return LevelResult::default();
    }

    let predecessor = Predecessor::find(evidence, earlier);
    let signs = SnapshotSigns::of(&tars, &inner, evidence, earlier);
    let comparison = (uses_newer && !is_stated_increment).then(|| compare_with_chain(evidence, earlier));
    let has_all_unlisted_files = if uses_newer || (is_stated_increment && tars.is_empty()) {
        comparison == Some(MissingFiles::Deleted)
    } else {
        signs.has_all_unlisted_files(&predecessor)
    };
    let is_full = !is_stated_increment && has_all_unlisted_files && signs.has_all_listed_files();

    let snapshot = evidence.snapshot.map(|snapshot| snapshot.after.clone());
    let position = ChainPosition { snapshot, unlisted_files: signs.unlisted_files, ..ChainPosition::default() };
    receipt.chain = Some(if is_full {
        position
    } else {
        ChainPosition {
            is_incremental: true,
            is_confirmed: predecessor.is_confirmed,
            builds_on: predecessor.archives,
            gap_after: predecessor.gap_after,
            unlisted_files: signs.unlisted_files.max(predecessor.unlisted_files),
            inner_increment: signs.inner_increment.or(inner.first().map(|archive| archive.modified)),
            ..position
        }
    });
    // A job whose full backups have a command of their own needs no comparison.
    let has_plain_full_backup = earlier.last_full().is_some_and(|full| full.chain.is_none());
    let is_unproved = comparison == Some(MissingFiles::Unexplained) && !has_plain_full_backup;
    let may_exclude_files = comparison == Some(MissingFiles::LeftOut)
        && !evidence.always_uses_newer
        && resembles_full_backup(evidence, earlier);
    LevelResult { may_omit_unlisted_files: !has_all_unlisted_files, is_unproved, may_exclude_files }
}

impl EarlierBackups<'_> {
    fn last_full(&self) -> Option<&Receipt> {
        self.of_job.iter().copied().rfind(|receipt| !receipt.may_be_incremental())
    }
}

/// The evidence for the level that comes from tar's snapshot file and directory listings.
struct SnapshotSigns<'a> {
    evidence: &'a LevelEvidence<'a>,
    earlier: &'a EarlierBackups<'a>,
    has_traces: bool,
    has_new_snapshot: bool,
    /// The number of files that tar was given by name.
    unlisted_files: u64,
    oldest_file: i64,
    previous_time: Option<i64>,
    /// The modification time of an inner archive that is an increment.
    inner_increment: Option<i64>,
}

impl<'a> SnapshotSigns<'a> {
    fn of(
        tars: &[SnapshotArchive],
        inner: &[InnerSnapshotArchive],
        evidence: &'a LevelEvidence<'a>,
        earlier: &'a EarlierBackups<'a>,
    ) -> Self {
        Self {
            evidence,
            earlier,
            has_traces: !tars.is_empty(),
            has_new_snapshot: evidence.mode == Some(&IncrementalMode::LevelZero)
                || evidence.snapshot.is_some_and(|snapshot| snapshot.before.is_none()),
            unlisted_files: tars.iter().map(|tar| tar.unlisted_files).fold(0, u64::saturating_add),
            oldest_file: tars.iter().map(|tar| tar.oldest_file).max().flatten().unwrap_or(i64::MAX),
            previous_time: earlier.of_job.last().map(|previous| previous.created.as_second()),
            inner_increment: inner.iter().find(|archive| archive.lacks_full_backup).map(|archive| archive.modified),
        }
    }

    fn has_all_unlisted_files(&self, predecessor: &Predecessor) -> bool {
        if self.has_new_snapshot {
            return true;
        }
        if !self.has_traces {
            return self.evidence.has_own_directories;
        }
        if self.unlisted_files == 0 && predecessor.unlisted_files == 0 {
            return true;
        }
        // An increment can also have as many files, if they are new. But it has none that is unchanged.
        self.evidence.snapshot.is_none()
            && self.unlisted_files >= predecessor.unlisted_files
            && self.previous_time.is_none_or(|time| self.oldest_file < time)
    }

    /// Whether the archive has the files of its listings, apart from excluded ones, which tar lists as unchanged.
    fn has_all_listed_files(&self) -> bool {
        if self.evidence.facts.link == ChainLink::Full && self.inner_increment.is_none() {
            return true;
        }
        // A script may put a snapshot file in place after veritar has looked, so the files must agree.
        if self.has_new_snapshot && self.previous_time.is_none_or(|time| self.oldest_file <= time) {
            return true;
        }
        let has_exclusions =
            self.earlier.last_full().is_some_and(|full| full.archive_facts().link == ChainLink::Incremental);
        let may_be_full = self.has_new_snapshot || (self.evidence.snapshot.is_none() && has_exclusions);
        may_be_full && compare_with_chain(self.evidence, self.earlier) == MissingFiles::Deleted
    }
}

/// Returns the inner archives that the job has written for this backup. An old increment that merely lies among the
/// files does not make a job incremental, but one that the job has failed to replace does.
fn inner_archives(evidence: &LevelEvidence<'_>, previous: Option<&Receipt>) -> Vec<InnerSnapshotArchive> {
    if evidence.facts.snapshot_archive.is_some() {
        return Vec::new();
    }
    let known = previous.map(|previous| previous.archive_facts().inner_snapshot_archives.clone()).unwrap_or_default();
    let is_of_job = |archive: &&InnerSnapshotArchive| match previous {
        None => evidence.mode.is_some(),
        // An earlier release did not list the inner archives.
        Some(previous) if previous.job.is_none() => archive.modified > previous.created.as_second(),
        Some(previous) => {
            let last_increment = previous.chain.as_ref().and_then(|chain| chain.inner_increment);
            !known.contains(archive) || last_increment == Some(archive.modified)
        }
    };
    evidence.facts.inner_snapshot_archives.iter().filter(is_of_job).copied().collect()
}

/// Whether the period that `tar --newer` covers begins so long after the `previous` backup that another run has moved
/// its start.
fn begins_after(previous: &Receipt, (start, now): (Timestamp, Timestamp), follows_failed_run: bool) -> bool {
    let end = previous.finished.unwrap_or(previous.created);
    let usual_delay = (now.duration_since(end) / 4).clamp(PROMPT_TOUCH, LATE_TOUCH);
    start.duration_since(end) > if follows_failed_run { PROMPT_TOUCH } else { usual_delay }
}

/// The earlier archives that an incremental backup builds on.
#[derive(Default)]
struct Predecessor {
    archives: Vec<String>,
    is_confirmed: bool,
    gap_after: Option<String>,
    /// See [`ChainPosition::unlisted_files`].
    unlisted_files: u64,
}

impl Predecessor {
    fn find(evidence: &LevelEvidence<'_>, earlier: &EarlierBackups<'_>) -> Self {
        let used_snapshot = evidence.snapshot.and_then(|snapshot| snapshot.before.as_ref());
        let left_snapshot = |receipt: &Receipt| receipt.chain.as_ref().and_then(|chain| chain.snapshot.clone());
        let wrote_it = |receipt: &&Receipt| used_snapshot.is_some() && left_snapshot(receipt).as_ref() == used_snapshot;
        if let Some(writer) = earlier.of_series.iter().rfind(wrote_it) {
            return Self { is_confirmed: true, ..Self::of(writer) };
        }

        let Some(previous) = earlier.of_job.last() else { return Self::default() };
        // An earlier release may also have overlooked the option in the command.
        let has_overlooked_newer = || (earlier.load)(&previous.archive).is_some_and(|receipt| ran_with_newer(&receipt));
        let lacks_level = previous.job.is_none() || (previous.chain.is_none() && has_overlooked_newer());
        let mut predecessor = if lacks_level { Self::of_earlier_release(earlier) } else { Self::of(previous) };
        let has_foreign_snapshot = used_snapshot.is_some() && left_snapshot(previous).is_some();
        let has_gap = match evidence.period {
            Some(period) => begins_after(previous, period, evidence.follows_failed_run),
            None => has_foreign_snapshot || evidence.follows_failed_run,
        };
        if has_gap {
            predecessor.gap_after.get_or_insert_with(|| previous.archive.clone());
        }
        predecessor
    }

    fn of(receipt: &Receipt) -> Self {
        let chain = receipt.chain.clone().unwrap_or_default();
        Self {
            archives: vec![receipt.archive.clone()],
            is_confirmed: false,
            gap_after: chain.gap_after,
            unlisted_files: chain.unlisted_files,
        }
    }

    /// An earlier release took each archive without unchanged files for full. The chain really begins with the last of
    /// those that has all files that tar was given by name, and was made without `--newer`.
    fn of_earlier_release(earlier: &EarlierBackups<'_>) -> Self {
        let unlisted_if_full = |receipt: &&Receipt| {
            let receipt = (earlier.load)(&receipt.archive).filter(|receipt| !receipt.may_be_incremental())?;
            if ran_with_newer(&receipt) {
                return None;
            }
            let report = receipt.archive_report()?;
            let members = report.inventory.unwrap_or_default();
            let listed = report.facts().listing.as_ref().map(|listing| listing.archived);
            let has_access_times = report.findings.iter().any(|finding| finding.code == code::TAR_ACCESS_TIMES.id);
            let others = members.files.saturating_add(members.links).saturating_add(members.others);
            let found = SnapshotArchive::of(others, members.directories, listed, has_access_times);
            Some(found.map_or(0, |archive| archive.unlisted_files))
        };
        let counts: Vec<Option<u64>> = earlier.of_job.iter().map(unlisted_if_full).collect();
        let most = counts.iter().copied().max().flatten();
        let full = counts.iter().rposition(|count| count.is_some() && *count == most).unwrap_or(0);
        Self {
            archives: earlier.of_job.iter().skip(full).map(|receipt| receipt.archive.clone()).collect(),
            unlisted_files: most.unwrap_or(0),
            ..Self::default()
        }
    }
}

fn ran_with_newer(receipt: &Receipt) -> bool {
    let mut modes = receipt.ran.iter().map(|ran| CommandLine::of_script(&ran.command).incremental_mode());
    modes.any(|mode| matches!(mode, Some(IncrementalMode::Newer(_))))
}

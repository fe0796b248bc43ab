//! Compares the files of a tar with those of the earlier backups of its job.

use jiff::{SignedDuration, Timestamp};
use veritar_history::document::{ChainPosition, Receipt};
use veritar_history::{DatedSample, PathSample, is_much_smaller};

use super::{EarlierBackups, IncrementalMode, LevelEvidence, MissingFiles};

/// The date for an increment is at most this long before its full backup.
const MAX_OVERLAP: SignedDuration = SignedDuration::from_hours(48);

/// An earlier backup, with the sample from its complete receipt. Those of earlier releases have none.
struct Sampled<'a> {
    receipt: &'a Receipt,
    paths: Option<Box<PathSample>>,
}

impl<'a> Sampled<'a> {
    fn load(receipt: &'a Receipt, earlier: &EarlierBackups<'_>) -> Self {
        Self { receipt, paths: (earlier.load)(&receipt.archive).and_then(|complete| complete.paths) }
    }

    fn files(&self) -> Option<DatedSample<'_>> {
        Some(DatedSample { sample: self.paths.as_deref()?, time: self.receipt.created.as_second() })
    }
}

/// The files of a new backup, and of those that it may build on.
pub(super) struct Content<'a> {
    own: DatedSample<'a>,
    earlier: EarlierBackups<'a>,
    /// See [`LevelEvidence::cutoff`].
    cutoff: Option<Timestamp>,
    missing_files: &'a dyn Fn(&PathSample, &PathSample) -> MissingFiles,
    uses_newer: bool,
    previous: Option<Sampled<'a>>,
    last_full: Option<Sampled<'a>>,
    /// Whether the series has an archive with more than twice the data.
    has_larger_archive: bool,
}

impl<'a> Content<'a> {
    /// Returns `None` unless the command has written a tar.
    pub(super) fn of(evidence: &LevelEvidence<'a>, earlier: &EarlierBackups<'a>) -> Option<Self> {
        let own = evidence.files?;
        let sampled = |receipt: &&'a Receipt| Sampled::load(receipt, earlier);
        let mut sizes = earlier.of_series.iter().filter_map(Receipt::content_size);
        Some(Self {
            own,
            earlier: *earlier,
            cutoff: evidence.cutoff,
            missing_files: evidence.missing_files,
            uses_newer: matches!(evidence.mode, Some(IncrementalMode::Newer(_))),
            previous: earlier.of_job.last().map(sampled),
            last_full: earlier.of_job.iter().rfind(|receipt| !receipt.may_be_incremental()).map(sampled),
            has_larger_archive: sizes.any(|size| is_much_smaller(evidence.content_bytes, size)),
        })
    }

    /// Whether the files show that the archive is a full backup.
    pub(super) fn is_full(&self) -> bool {
        // Another job of the series may have made the full backup.
        let base = self.last_full.as_ref().map(|full| full.receipt).or(self.earlier.of_series.first());
        let full_time = base.map(|base| base.created);
        if self.cutoff.zip(full_time).is_some_and(|(cutoff, full)| full.duration_since(cutoff) <= MAX_OVERLAP) {
            return false;
        }
        let Some(full) = self.last_full_files() else {
            // Old files that were moved can make up most of an increment.
            return self.own.is_full(None) && !self.has_larger_archive;
        };
        if !self.own.is_full(Some(full)) {
            return false;
        }
        let chain = self.earlier.of_job.iter().rev().take_while(|receipt| receipt.may_be_incremental());
        let increments: Vec<Sampled<'_>> = chain.map(|receipt| Sampled::load(receipt, &self.earlier)).collect();
        let files: Vec<DatedSample<'_>> = increments.iter().filter_map(Sampled::files).collect();
        if files.iter().chain([&full]).any(|earlier| self.may_have_left_out_files_of(*earlier)) {
            return false;
        }
        // Files that were written while a disk was not mounted are hidden once its old files are back.
        let may_be_outage = increments.iter().all(|increment| increment.receipt.looks_incremental());
        self.own.has_additions(full, &files) || (may_be_outage && self.own.is_mostly_older_than(full.time))
    }

    /// Whether the command has packed an archive that it has just written. That may be the increment.
    pub(super) fn has_new_inner_archive(&self) -> bool {
        // The clock of the file system lags a little.
        self.own.sample.newest_archive >= Some(self.own.time - 1)
    }

    /// Whether the last full backup has listed excluded files as unchanged, so that the next one will do so too.
    pub(super) fn has_exclusions(&self) -> bool {
        let lists_unchanged = |full: &Receipt| full.archive_facts().link == veritar_history::ChainLink::Incremental;
        self.last_full.as_ref().is_some_and(|full| full.paths.is_some() && lists_unchanged(full.receipt))
    }

    /// Whether most files are older than the last full backup, or else than the previous one. That is unusual for an
    /// increment.
    pub(super) fn has_mostly_old_files(&self) -> bool {
        let earlier = self.last_full.as_ref().or(self.previous.as_ref());
        earlier.is_some_and(|earlier| self.own.is_mostly_older_than(earlier.receipt.created.as_second()))
    }

    /// Returns what the previous increment builds on, if this archive has all of its paths.
    pub(super) fn base_of_repeated(&self) -> Option<Vec<String>> {
        let previous = self.previous.as_ref().filter(|previous| previous.receipt.may_be_incremental())?;
        self.own.repeats(previous.files()?).then(|| previous.receipt.builds_on().to_vec())
    }

    /// Returns the place of the archive in a chain that only the files suggest.
    pub(super) fn possible_position(&self) -> Option<ChainPosition> {
        let previous = self.previous.as_ref()?;
        let full = self.last_full_files();
        let has_only_new_files = full.is_none_or(|full| !self.own.is_mostly_older_than(full.time));
        let was_incremental = previous.receipt.possible_chain.is_some();
        if was_incremental && self.is_full() {
            return Some(ChainPosition::default());
        }
        if !previous.receipt.looks_incremental() {
            let has_hint = (was_incremental && has_only_new_files) || self.own.looks_like_increment_of(full?);
            if !has_hint || self.own.is_rebuild_of(full?) {
                return None;
            }
        }

        let repeats = |files: DatedSample<'_>| {
            let lacks_only_a_few = full.is_some_and(|full| self.own.repeats_apart_from_deletions(files, full.time));
            self.own.repeats(files) || (lacks_only_a_few && !self.may_have_left_out_files_of(files))
        };
        let skips_predecessor = previous.receipt.looks_incremental() && previous.files().is_some_and(repeats);
        let builds_on = if skips_predecessor {
            previous.receipt.builds_on().to_vec()
        } else {
            vec![previous.receipt.archive.clone()]
        };
        Some(ChainPosition { is_incremental: true, builds_on, skips_predecessor, ..ChainPosition::default() })
    }

    fn may_have_left_out_files_of(&self, earlier: DatedSample<'_>) -> bool {
        match (self.missing_files)(self.own.sample, earlier.sample) {
            MissingFiles::Deleted => false,
            MissingFiles::Unexplained => self.uses_newer,
            MissingFiles::LeftOut => true,
        }
    }

    fn last_full_files(&self) -> Option<DatedSample<'_>> {
        self.last_full.as_ref()?.files()
    }
}

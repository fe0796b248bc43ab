//! Decides which backups of a series are incremental.
//!
//! An archive that lacks the old files of the last full backup may be an increment, but an unmounted disk looks the
//! same. It therefore needs a second sign: `--incremental`, a level in its name or label, or a label that names an
//! earlier archive. The listings and the snapshot file of GNU tar need no such sign.
//!
//! It is also a sign if every archive of the series has only the latest changes of a larger tree. No sign counts for an
//! archive that has nearly all files of the last full backup.

use std::collections::BTreeSet;

use veritar_core::base_name_str;
use veritar_core::code::{self, Severity};
use veritar_history::document::ArchiveRecord;
use veritar_history::{ChainLink, Facts, Level, Profile, date_in, looks_full};

use super::grouping::{Group, Member};
use crate::options::AuditOptions;

const DAY: i64 = 24 * 60 * 60;

/// A full backup has at least this many times as many files as a run changes.
const FULL_FACTOR: u64 = 3;

/// The extent of a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    Full,
    /// It counts as full for lack of a second sign, but has only files that are newer than the last full backup.
    OnlyNewFiles,
    Incremental,
}

/// The files of an archive, and its time in seconds since 1970.
#[derive(Clone, Copy)]
pub(super) struct Content<'a> {
    pub(super) profile: &'a Profile,
    time: i64,
}

impl<'a> Content<'a> {
    pub(super) fn of(member: &Member<'a>) -> Option<Self> {
        Some(Self { profile: member.file.record()?.profile()?, time: member.dated.time?.start.as_second() })
    }

    fn has_files_older_than(self, age: i64) -> bool {
        self.profile.sample.is_mostly_older_than(self.time - age)
    }

    /// Whether this lacks most files of `full`, and has only newer ones. `tar --newer` is often given just a date.
    pub(super) fn has_only_changes_since(self, full: Self) -> bool {
        let overlap = full.profile.sample.overlap_with(&self.profile.sample);
        // A job that replaces all its files on every run makes full backups.
        let has_lasting_files = full.has_files_older_than(DAY) || full.profile.files / FULL_FACTOR > self.profile.files;
        has_lasting_files
            && overlap.missing > overlap.unchanged
            && !self.profile.sample.is_mostly_older_than(full.time - DAY)
    }

    fn is_full(self, last_full: Option<Self>) -> bool {
        looks_full((self.profile, self.time), last_full.map(|full| (full.profile, full.time)))
    }

    /// Whether this has all files of `full`, or most of those that have not changed.
    pub(super) fn repeats(self, full: Self) -> bool {
        let overlap = full.profile.sample.overlap_with(&self.profile.sample);
        overlap.unchanged > overlap.missing || (overlap.missing == 0 && overlap.changed > 0)
    }

    /// Whether this has far more files for each day of their changes than the `later` archives have in all.
    fn is_too_large_for_changes(self, later: &[&Member<'_>]) -> bool {
        /// These runs follow closely enough to show the rate of changes.
        const RUNS: usize = 6;
        let later = later.iter().take(RUNS).filter_map(|member| Content::of(member));
        let mut counts: Vec<u64> = later.map(|content| content.profile.files).filter(|files| *files > 0).collect();
        counts.sort_unstable();
        let days: BTreeSet<i64> = self.profile.sample.files().map(|file| file.modified() / DAY).collect();
        let files_per_day = self.profile.files / veritar_core::to_u64(days.len().max(1));
        counts.get(counts.len() / 2).is_some_and(|usual| files_per_day / FULL_FACTOR > *usual)
    }
}

/// Returns the extent of each of the `members` of `group`, which are sorted oldest first.
pub(super) fn extents(group: &Group<'_>, members: &[&Member<'_>], options: &AuditOptions) -> Vec<Extent> {
    // A part of a cluster is always restored from one archive.
    if group.part.is_some() {
        return vec![Extent::Full; members.len()];
    }
    let has_levels = members.array_windows().any(|[one, next]| one.dated.level != next.dated.level);
    let is_declared_incremental = group.matches_any(&options.series.incremental);
    let is_declared_full = group.matches_any(&options.series.full);
    let has_only_changes = have_only_changes(members);

    let mut extents = Vec::new();
    let mut last_full: Option<Content<'_>> = None;
    for (position, member) in members.iter().enumerate() {
        let (earlier, later) = (&members[..position], &members[position + 1..]);
        let (record, content) = (member.file.record(), Content::of(member));
        let name = base_name_str(member.file.path());

        // A receipt would state a level, so it overrules a word that all names have, and a guess from the content.
        let has_receipt = member.file.describe().receipt.is_some();
        let is_named_so = member.dated.level == Some(Level::Incremental) && !has_receipt;
        let is_labelled_so =
            content.is_some_and(|own| own.profile.has_incremental_label) || labelled_base(member, earlier).is_some();
        let has_own_sign = is_named_so || is_labelled_so || (has_only_changes && !has_receipt);
        let shows_all_files = |content: Content<'_>| match last_full {
            None if is_named_so && member.dated.has_level_after_date => false,
            Some(_) => content.is_full(last_full),
            None => content.is_full(None) || (!has_own_sign && content.is_too_large_for_changes(later)),
        };

        let has_members = record.is_some_and(|record| !record.packaging().is_single_file());

        let stated = stated_level(group, member.file.describe().path, options);
        let extent = match recorded_extent(member, stated, has_levels, options) {
            Some(extent) => extent,
            None if is_declared_full || options.series.full.iter().any(|full| full == name) => Extent::Full,
            None if stated == Some(Level::Full) => Extent::Full,
            None if stated == Some(Level::Incremental) => Extent::Incremental,
            None if has_levels && member.dated.level == Some(Level::Incremental) => Extent::Incremental,
            None if has_members && (has_own_sign || (is_declared_incremental && member.dated.level.is_none())) => {
                if content.is_some_and(shows_all_files) {
                    Extent::Full
                } else {
                    Extent::Incremental
                }
            }

            None if content.zip(last_full).is_some_and(|(own, full)| own.has_only_changes_since(full)) => {
                Extent::OnlyNewFiles
            }
            None => Extent::Full,
        };
        if extent == Extent::Full {
            last_full = content.or(last_full);
        }
        extents.push(extent);
    }

    if accepts_exclusions(options) && extents.iter().all(|extent| *extent == Extent::Incremental) {
        let may_be_full =
            |member: &Member<'_>| member.file.record().is_some_and(|record| may_only_exclude_files(record.facts()));
        if let Some((first, _)) = extents.iter_mut().zip(members).find(|(_, member)| may_be_full(member)) {
            *first = Extent::Full;
        }
    }
    extents
}

/// Returns the level that the table of `group` gives to the archive at `path`.
pub(super) fn stated_level(group: &Group<'_>, path: &str, options: &AuditOptions) -> Option<Level> {
    let table = group.table.filter(|table| !table.full.is_empty())?;
    Some(if options.grouping.tables.matches(&table.full, path) { Level::Full } else { Level::Incremental })
}

/// Returns the extent that a receipt or the listings of tar state.
fn recorded_extent(
    member: &Member<'_>,
    stated: Option<Level>,
    has_levels: bool,
    options: &AuditOptions,
) -> Option<Extent> {
    let record = member.file.record()?;
    let (facts, chain) = (record.facts(), record.receipt.as_ref().and_then(|receipt| receipt.chain.as_deref()));
    let is_incremental_by_receipt = chain.is_some_and(|chain| chain.is_incremental);
    let is_declared_full = options.series.full.iter().any(|full| full == record.file_name());
    let is_incremental = match is_declared_full.then_some(Level::Full).or(stated).or(member.dated.level) {
        // tar's snapshot file is better evidence than a name, and also tells exclusions from unchanged files.
        _ if chain.is_some_and(|chain| chain.snapshot.is_some()) => is_incremental_by_receipt,
        _ if facts.link == ChainLink::Incremental && chain.is_some_and(|chain| !chain.is_incremental) => false,
        Some(Level::Full) if may_only_exclude_files(facts) || accepts_exclusions(options) => false,
        _ if facts.link == ChainLink::Incremental || is_incremental_by_receipt => true,
        // A listing does not show the files that tar was given by name.
        Some(Level::Incremental) if has_levels && member.dated.level == Some(Level::Incremental) => return None,
        _ if facts.listing.is_some() => false,
        _ => return None,
    };
    Some(if is_incremental { Extent::Incremental } else { Extent::Full })
}

/// GNU tar lists excluded files as unchanged, even in a full backup. Such a backup still has most of the files.
fn may_only_exclude_files(facts: &Facts) -> bool {
    facts.listing.as_ref().is_some_and(|listing| listing.archived > listing.unchanged)
}

/// By lowering this warning, the user accepts that even a full backup leaves files out.
fn accepts_exclusions(options: &AuditOptions) -> bool {
    options.severities.get(&code::TAR_INCREMENTAL) == Some(Severity::Info)
}

/// Returns the label of an archive, if it is the name of another archive.
pub(super) fn foreign_label(record: &ArchiveRecord) -> Option<&str> {
    record.profile()?.label.as_deref().filter(|label| !is_labelled(record.path(), label))
}

/// Whether `label` names the archive at `path`, which may have been encrypted or rotated since.
pub(super) fn is_labelled(path: &str, label: &str) -> bool {
    base_name_str(path).starts_with(label)
}

/// Returns the label of `member`, if it names one of the `earlier` archives or has an earlier date.
pub(super) fn labelled_base<'a>(member: &Member<'a>, earlier: &[&Member<'_>]) -> Option<&'a str> {
    let record = member.file.record()?;
    let label = foreign_label(record)?;
    let is_earlier = match date_in(label).zip(date_in(record.file_name())) {
        Some((labelled, own)) => labelled.end < own.start,
        None => false,
    };
    (is_earlier || earlier.iter().any(|other| is_labelled(other.file.path(), label))).then_some(label)
}

/// Whether successive archives have other files, and those are not just dumps or archives with dates in their names.
pub(super) fn have_other_files(earlier: &Member<'_>, later: &Member<'_>) -> bool {
    let Some((before, now)) = Content::of(earlier).zip(Content::of(later)) else { return false };
    let checks = later.file.record().and_then(|record| record.content_checks).unwrap_or_default();
    let (before, own) = (&before.profile.sample, &now.profile.sample);
    let has_other_names = before.overlap_with(own).missing + own.overlap_with(before).missing > 0;
    has_other_names && checks.checked.saturating_add(checks.not_checked) * 2 < now.profile.files
}

/// Whether every archive has just the latest changes of a larger tree. With or without its disk, none is a full backup.
fn have_only_changes(members: &[&Member<'_>]) -> bool {
    let contents = || members.iter().filter_map(|member| Content::of(member));
    if contents().any(|content| content.has_files_older_than(8 * DAY)) {
        return false;
    }
    let pairs = members.array_windows().filter(|[earlier, later]| have_other_files(earlier, later));
    let pairs = pairs.filter_map(|[earlier, later]| Content::of(earlier).zip(Content::of(later)));
    let dropping_files: Vec<_> = pairs.filter(|(before, now)| !now.repeats(*before)).collect();

    // `tar --newer` stores all directories, even those without a changed file.
    let is_hollow = |content: Content<'_>| {
        let directories = content.profile.directories.iter();
        directories.filter(|directory| directory.is_empty && directory.modified < content.time - DAY).count() >= 2
    };
    // A job that replaces all its files writes them just before it packs them, or keeps none of their names.
    let has_work_of_the_day = |(before, now): &&(Content<'_>, Content<'_>)| {
        now.has_files_older_than(DAY / 8) && before.profile.sample.overlap_with(&now.profile.sample).changed > 0
    };
    let mut counts: Vec<u64> = contents().map(|content| content.profile.files).collect();
    counts.sort_unstable();
    let has_large_one = counts.last().map(|largest| largest / FULL_FACTOR) > counts.get(counts.len() / 2).copied();
    (!dropping_files.is_empty() && contents().all(is_hollow))
        || (dropping_files.iter().filter(has_work_of_the_day).count() * 2 > members.len() && !has_large_one)
}

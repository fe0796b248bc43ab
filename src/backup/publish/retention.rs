//! Deletes archives that no keep rule names, and older failed ones.
//!
//! Archives are found and ordered by their receipts, failed ones by their reports; files without one are never touched.
//! [`keep_in_both_orders`] decides about the good archives. What cannot be read or deleted stays, and the others are deleted all the same.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use super::files::Files;
use super::keep::{GoodArchive, KeepReason, Retention, keep_in_both_orders};
use super::receipts::{self, ArchiveState, History, archive_state, is_file};
use super::{PublishError, Target, TargetFolder, names};
use crate::document::{Receipt, SeriesDecisions, SeriesId};
use crate::text::escaped_path;

/// What was deleted, or would be, the oldest first.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Expired {
    /// Archives that were deleted together with their receipts and PAR2 files, or would be.
    pub archives: Vec<PathBuf>,
    /// Archives that are kept, because they differ from their receipts.
    pub mismatched: Vec<PathBuf>,
    /// Good archives that stay, and why.
    pub kept: Vec<(PathBuf, Vec<KeepReason>)>,
    /// Messages about archives that should go but stay.
    pub warnings: Vec<String>,
}

/// The archives that [`TargetFolder::delete_expired`] would delete. Takes no lock.
///
/// # Errors
/// The folder cannot be opened.
pub fn expired(target: &Target, retention: &Retention, series: &SeriesId) -> Result<Expired, PublishError> {
    expired_after(target, retention, series, None)
}

/// The same once the archive `next` is published.
pub(in crate::backup) fn expired_after(
    target: &Target,
    retention: &Retention,
    series: &SeriesId,
    next: Option<GoodArchive>,
) -> Result<Expired, PublishError> {
    let (dir, mut expired) = (target.files()?, Expired::default());
    let candidates = select_expired(&*dir, retention, series, next, &mut expired);
    expired.add(&*dir, candidates, |_, _| Ok(()));
    Ok(expired)
}

/// The failed archives that [`TargetFolder::delete_expired_failed`] would delete. Takes no lock.
///
/// # Errors
/// The folder cannot be opened.
pub fn expired_failed(target: &Target, max_count: NonZeroUsize, series: &SeriesId) -> Result<Expired, PublishError> {
    let (dir, mut expired) = (target.files()?, Expired::default());
    expired.add(&*dir, select_failed(&*dir, max_count, series, None), |_, _| Ok(()));
    Ok(expired)
}

impl TargetFolder {
    /// Deletes the archives of `series` that `retention` does not keep.
    pub fn delete_expired(&self, retention: &Retention, series: &SeriesId) -> Expired {
        let mut expired = Expired::default();
        let candidates = select_expired(&*self.files, retention, series, None, &mut expired);
        expired.add(&*self.files, candidates, delete);
        expired
    }

    /// The warnings of [`Self::delete_expired`] after the archive `next` is published: its receipt is to have them, too.
    pub(in crate::backup) fn retention_warnings(
        &self,
        retention: &Retention,
        series: &SeriesId,
        next: GoodArchive,
    ) -> Vec<String> {
        let mut expired = Expired::default();
        // An error is reported when the archives are deleted.
        let _ = select_expired(&*self.files, retention, series, Some(next), &mut expired);
        expired.warnings
    }

    /// Makes room for the archive `next`: deletes what [`Self::delete_expired`] would delete after it, but never the newest good archive.
    pub(in crate::backup) fn make_room(&self, retention: &Retention, series: &SeriesId, next: GoodArchive) -> Expired {
        let mut expired = Expired::default();
        let candidates = select_expired(&*self.files, retention, series, Some(next), &mut expired);
        let newest = self.newest_of(series, 1, Receipt::has_passed);
        let candidates = newest.and_then(|newest| {
            let is_newest = |candidate: &Candidate| newest.iter().any(|newest| newest.archive == candidate.archive);
            Ok(candidates?.into_iter().filter(|candidate| !is_newest(candidate)).collect())
        });
        expired.add(&*self.files, candidates, delete);
        expired
    }

    /// Deletes all but the newest `max_count` failed archives of `series`. `current` is the file that this run left; it
    /// always counts as the newest.
    pub fn delete_expired_failed(&self, max_count: NonZeroUsize, series: &SeriesId, current: Option<&Path>) -> Expired {
        let mut expired = Expired::default();
        expired.add(&*self.files, select_failed(&*self.files, max_count, series, current), delete);
        expired
    }
}

/// An archive to delete.
struct Candidate {
    archive: String,
    /// Its receipt or report.
    receipt: String,
    /// The PAR2 files that its receipt names.
    parity: Vec<String>,
    /// The file to report: the archive, or the report of a failed run without one.
    label: String,
    state: ArchiveState,
}

impl Expired {
    /// Calls `delete` for the candidates that match their receipts, and adds the results.
    fn add(
        &mut self,
        dir: &dyn Files,
        candidates: Result<Vec<Candidate>, PublishError>,
        delete: impl Fn(&dyn Files, &Candidate) -> Result<(), PublishError>,
    ) {
        let candidates = candidates.unwrap_or_else(|error| {
            self.warnings.push(error.to_string());
            Vec::new()
        });
        for candidate in candidates {
            let path = dir.path_of(&candidate.label);
            if candidate.state == ArchiveState::Mismatched {
                self.mismatched.push(path);
                continue;
            }
            match delete(dir, &candidate) {
                Ok(()) => self.archives.push(path),
                Err(error) => self.warnings.push(error.to_string()),
            }
        }
    }
}

/// Deletes an archive and its PAR2 files, and then its receipt. In another order, a crash could leave files that are never deleted.
fn delete(dir: &dyn Files, candidate: &Candidate) -> Result<(), PublishError> {
    let Candidate { archive, receipt, parity, state, .. } = candidate;
    let mut files: Vec<&String> = parity.iter().filter(|file| is_file(dir, file)).collect();
    files.splice(..0, (*state == ArchiveState::Present).then_some(archive));
    for file in &files {
        dir.remove(file).map_err(PublishError::io("delete", dir.path_of(file)))?;
    }
    if !files.is_empty() {
        dir.sync()?;
    }
    dir.remove(receipt).map_err(PublishError::io("delete", dir.path_of(receipt)))
}

/// The archives to delete, once `next` is there, too. Adds the others to `expired`.
fn select_expired(
    dir: &dyn Files,
    retention: &Retention,
    series: &SeriesId,
    next: Option<GoodArchive>,
    expired: &mut Expired,
) -> Result<Vec<Candidate>, PublishError> {
    if *retention == Retention::default() {
        return Ok(Vec::new());
    }
    if dir.is_writable_by_all().map_err(PublishError::io("stat", dir.path().to_owned()))? {
        expired.warnings.push(format!(
            "no archive was deleted, because all users can write to {}, and could forge receipts; run `chmod o-w` on it",
            escaped_path(dir.path())
        ));
        return Ok(Vec::new());
    }
    let (mut archives, mut good) = (Vec::new(), Vec::new());
    let history = History::of(dir)?;
    if let Some(error) = history.invalid_decisions {
        expired.warnings.push(format!("no archive was deleted: {error}"));
        return Ok(Vec::new());
    }
    let decisions = history.decisions.clone();
    for receipt in history.into_series(series) {
        let state = archive_state(dir, &receipt.archive, Some(receipt.bytes));
        let content_bytes = (state == ArchiveState::Present).then(|| receipt.content_bytes()).flatten();
        good.extend(content_bytes.map(|content_bytes| GoodArchive { created: receipt.created, content_bytes }));
        archives.push((content_bytes.is_some(), state, receipt));
    }
    good.extend(next);
    if good.is_empty() {
        return Ok(Vec::new());
    }
    let mut reasons = keep_in_both_orders(&good, retention);
    let released = decisions.on(&series.name).released_secrets;
    let of_good = archives.iter().filter(|(is_good, ..)| *is_good).map(|(_, _, receipt)| receipt);
    keep_held_and_unopened(&mut reasons, &of_good.collect::<Vec<_>>(), &decisions, &released);
    let (mut candidates, mut reasons) = (Vec::new(), reasons.into_iter());
    for (is_good, state, receipt) in archives {
        let (parity, archive) = (names::parity(&receipt).cloned().collect(), receipt.archive);
        let (label, receipt) = (archive.clone(), names::receipt(&archive));
        let candidate = Candidate { label, archive, receipt, parity, state };
        match is_good.then(|| reasons.next()).flatten() {
            Some(why) if !why.is_empty() => expired.kept.push((dir.path_of(&candidate.archive), why)),
            Some(_) => candidates.push(candidate),
            // A lost or replaced archive goes when no older good one stays. One that did not pass never goes.
            None if expired.kept.is_empty() && candidate.state != ArchiveState::Present => candidates.push(candidate),
            None => {}
        }
    }
    expired.warnings.extend(expired.kept.iter().filter(|(_, why)| *why == [KeepReason::Larger]).map(|(path, _)| {
        format!(
            "{} stays although no --keep option names it, because all newer archives contain less than half as much data; \
             check them, then delete this one and its receipt",
            escaped_path(path)
        )
    }));
    Ok(candidates)
}

/// Keeps the archives of `veritar series --hold`, and the newest archive of each earlier secret, because the present secret may be mistyped.
fn keep_held_and_unopened(
    reasons: &mut [Vec<KeepReason>],
    receipts: &[&Receipt],
    decisions: &SeriesDecisions,
    released: &BTreeSet<String>,
) {
    let mut seen: BTreeSet<&str> = receipts.last().map(|newest| newest.secret_id()).into_iter().collect();
    for (why, receipt) in reasons.iter_mut().zip(receipts).rev() {
        if seen.insert(receipt.secret_id()) && !released.contains(receipt.secret_id()) {
            why.push(KeepReason::Secret);
        }
        why.extend(decisions.held.contains_key(&receipt.archive).then_some(KeepReason::Held));
    }
}

/// Failed archives are ordered like others, by sequence number and time. Several failures in a row have the same number, so
/// the `current` one is put last in case the clock was set back.
fn select_failed(
    dir: &dyn Files,
    max_count: NonZeroUsize,
    series: &SeriesId,
    current: Option<&Path>,
) -> Result<Vec<Candidate>, PublishError> {
    let current = current.and_then(Path::file_name);
    let mut failed = Vec::new();
    // Without a name, the product was never inspected, and the report belongs to no series.
    let reports = if series.name.is_empty() { Vec::new() } else { dir.names()? };
    let decisions = receipts::decisions(dir)?;
    for report in reports {
        let Some((name, number)) = names::failed_of(&report) else { continue };
        let is_own = |data: &Receipt| decisions.ids([data].into_iter()).iter().any(|id| series.includes(id));
        let data = receipts::read(dir, &report, name).ok().filter(is_own);
        let Some(data) = data else { continue };
        let archive = names::failed(name, number);
        // The report of an incomplete archive has no size.
        let state = archive_state(dir, &archive, (data.bytes > 0).then_some(data.bytes));
        let is_current = current.is_some_and(|current| current == archive.as_str() || current == report.as_str());
        let label = if state == ArchiveState::Missing { report.clone() } else { archive.clone() };
        let order = (is_current, data.sequence, data.created, number, archive.clone());
        failed.push((order, Candidate { archive, receipt: report, parity: Vec::new(), label, state }));
    }
    failed.sort_by(|(one, _), (other, _)| one.cmp(other));
    failed.truncate(failed.len().saturating_sub(max_count.get()));
    Ok(failed.into_iter().map(|(_, candidate)| candidate).collect())
}

//! Relates a new backup to the earlier ones in the target directory. A real run and a dry run do this in the same way.
//!
//! The *secrets* of a backup are the passphrases and keys that are needed to restore it.

use veritar_core::{KnownSecrets, PrintedCommand, Secret, escaped_short};
use veritar_history::document::{ChainPosition, DatabaseIdentity, Overall, Receipt, RunFinding, last_without_baseline};
use veritar_history::{Baseline, Census, ItemChoices, Level};
use veritar_verify::{BackupSurvey, Outcome, SurveyRequest, verify};

use super::BackupOptions;
use super::chain::start_on_disk;
use crate::context::BackupContext;
use crate::error::BackupError;
use crate::jobs::{join_job, presence_on_disk, warn_about_changing_paths};
use crate::product::Inspection;
use crate::publish::{Pruner, Retention, StoredFileState, TargetDirectory, archive_in};
use crate::secret_change::{BackupSecrets, EarlierArchives, Opening, compare_secrets};
use crate::series::{self, JoinedSeries};

/// Finds the series of the backup, and records it in `receipt` together with warnings about the directory.
pub(super) fn join_series(
    receipt: &mut Receipt,
    inspection: &Inspection,
    pruner: &Pruner,
    options: &BackupOptions,
    context: &BackupContext,
) -> Result<JoinedSeries, BackupError> {
    let directory = options.target.path();
    let history = pruner.history()?;
    if let Some(error) = history.unreadable.first() {
        receipt.add_warning(RunFinding::retention(
            format!("{} unreadable receipts", history.unreadable.len()),
            format!(
                "some receipts are unreadable ({} in total), so the retention policy neither counts nor \
             deletes their archives; the first error is: {error}",
                history.unreadable.len()
            ),
        ));
    }
    if options.retention != Retention::default() {
        for warning in history.unmanaged_warnings(&directory) {
            receipt.add_warning(warning);
        }
    }

    // A series normally belongs to the machine that writes it. A *shared* series, such as one named with `--series`,
    // may be continued by any machine, so its receipts name no machine.
    let machine = if inspection.is_shared { None } else { context.machine.clone() };
    let series = series::join_series(receipt, machine, &history, &directory);
    if options.level == Some(Level::Incremental) {
        take_scope_of_full_backup(receipt, &series);
    }
    join_job(receipt, None, &series, &options.retention, &presence_on_disk, &directory);
    let starts_unnamed_series = inspection.is_named_after_paths && !inspection.is_shared && series.receipts.is_empty();
    if starts_unnamed_series && options.retention != Retention::default() {
        warn_about_changing_paths(receipt, &history, &directory);
    }
    Ok(series)
}

/// Puts a stated increment into the job of its full backup. Its own command may name no paths, or other ones each time.
fn take_scope_of_full_backup(receipt: &mut Receipt, series: &JoinedSeries) {
    let full_backups = series.receipts.iter().filter(|earlier| earlier.has_passed() && !earlier.may_be_incremental());
    let mut scopes = full_backups.filter_map(|full| full.scope.as_ref());
    let own = receipt.scope.as_ref();
    let same = scopes.clone().rfind(|scope| own.is_some_and(|own| own.covers(scope) && scope.covers(own)));
    if let Some(scope) = same.or_else(|| scopes.next_back()) {
        receipt.scope = Some(scope.clone());
    }
}

/// Puts a verified dump into the job of its database.
pub(super) fn join_job_of_dump(
    receipt: &mut Receipt,
    verified: &Outcome,
    series: &JoinedSeries,
    options: &BackupOptions,
) {
    if let Some(database) = DatabaseIdentity::of(receipt, verified.facts.census.as_deref()) {
        join_job(receipt, Some(&database), series, &options.retention, &presence_on_disk, &options.target.path());
    }
}

/// Returns the baseline after the latest good backup.
///
/// Earlier releases took no census. If one of them made the latest backup, that archive or chain is read here, because
/// retention could otherwise delete the last copy of an item that the new backup lacks. The same applies to the last
/// backup of each joined series.
pub(super) fn baseline(
    next: &Receipt,
    series: &JoinedSeries,
    directory: &TargetDirectory,
    options: &BackupOptions,
    context: &BackupContext,
) -> Baseline {
    let mut baseline = series.baseline(next, |archive| directory.full_receipt(archive)?.baseline);

    let mut unread = last_without_baseline(series.receipts.iter());
    baseline.read_archives.retain(|archive| unread.iter().any(|last| last.archive == *archive));
    unread.retain(|last| !baseline.read_archives.contains(&last.archive));
    for last in unread {
        let is_own = |receipt: &&Receipt| receipt.has_passed() && receipt.has_same_writer(last);
        let own: Vec<&Receipt> = series.receipts.iter().filter(is_own).collect();
        if baseline.is_empty() || own.iter().any(|receipt| receipt.baseline.is_some()) {
            read_last_chain(&mut baseline, &own, options, context);
        } else {
            let mut joined = Baseline::default();
            read_last_chain(&mut joined, &own, options, context);
            if !joined.is_empty() {
                baseline.join(joined);
            }
        }
    }
    baseline
}

/// Adds the last chain in `receipts` to `baseline`, as far as an earlier release has written it.
fn read_last_chain(baseline: &mut Baseline, receipts: &[&Receipt], options: &BackupOptions, context: &BackupContext) {
    let mut unread: Vec<_> = receipts.iter().rev().take_while(|receipt| receipt.baseline.is_none()).collect();
    if let Some(full) = unread.iter().position(|receipt| !receipt.may_be_incremental()) {
        unread.truncate(full + 1);
    }
    for earlier in unread.into_iter().rev().take_while(|_| context.check_stop().is_ok()) {
        let Some(verified) = read_again(earlier, &[], None, options, context) else { continue };
        let census = verified.facts.census.as_deref();
        // The census of an increment without listings would make its unchanged files look lost.
        let is_encrypted = !earlier.is_unencrypted();
        match census.filter(|_| earlier.is_incremental() && verified.facts.listing.is_none()) {
            Some(changes) => earlier.add_changes_to_baseline(baseline, changes, is_encrypted),
            None => _ = earlier.add_to_baseline(baseline, census, is_encrypted, &choices_for(earlier, options)),
        }
        if census.is_some() {
            baseline.read_archives.insert(earlier.archive.clone());
        }
    }
}

/// Completes a baseline that an earlier release has left, by reading the archives of the `earlier` backups. Otherwise,
/// the loss of a named path, a database or an object that it has not recorded would go unnoticed.
pub(super) fn add_missing_items(
    baseline: &mut Baseline,
    earlier: &[&Receipt],
    census: &Census,
    named_paths: &[Vec<u8>],
    unlock_key: Option<&Secret>,
    options: &BackupOptions,
    context: &BackupContext,
) {
    let Some(previous) = earlier.last().filter(|previous| baseline.latest().archive == previous.archive) else {
        return;
    };
    let lacks_named_paths = previous.scope.is_none() && baseline.lacks_named_items_of(census);
    let lacks_databases = baseline.may_lack_databases_of(census);
    let is_incomplete = lacks_named_paths || lacks_databases || baseline.lacks_objects_of(census);

    let job_of = |receipt: &Receipt| receipt.job.as_ref().map(|job| job.id.clone());
    let mut complete = Baseline::default();
    for receipt in earlier {
        let is_previous = receipt.archive == previous.archive;
        let is_compared = lacks_databases && !receipt.may_be_incremental() && job_of(receipt) == job_of(previous);
        let is_needed = is_compared || (is_previous && is_incomplete);
        let verified = is_needed.then(|| read_again(receipt, named_paths, unlock_key, options, context)).flatten();
        let Some(census) = verified.and_then(|verified| verified.facts.census) else { continue };
        if is_compared {
            complete.add(&census, receipt.sighting(), &ItemChoices::default());
        }
        if is_previous {
            baseline.add_missing_items(&census);
        }
    }
    baseline.add_missed_losses(complete);
}

/// Verifies an earlier archive with the passphrase and the unlock key of this backup.
pub(super) fn read_again(
    receipt: &Receipt,
    named_paths: &[Vec<u8>],
    unlock_key: Option<&Secret>,
    options: &BackupOptions,
    context: &BackupContext,
) -> Option<Outcome> {
    let name = &receipt.archive;
    let backup = Some(BackupSurvey { paths_since: Some(start_on_disk(receipt)), ..BackupSurvey::default() });
    let archive = archive_in(&options.target, name)?;
    let survey = SurveyRequest { backup, named_paths: named_paths.to_vec(), ..SurveyRequest::default() };
    context.notify(&format!("reading {} to compare its contents", escaped_short(name.as_bytes())));
    let passphrases = options.encoding.encryption.iter().flat_map(|encryption| encryption.passphrases.clone());
    let unlock_keys = unlock_key.into_iter().cloned().collect();
    let mut secrets = KnownSecrets { passphrases: passphrases.collect(), unlock_keys, ..KnownSecrets::default() };
    verify(archive.collecting(survey), &options.verify, &mut secrets).ok()
}

/// Records in `receipt` which earlier archives can be opened with the secrets of this backup, and warns if the secrets
/// have changed.
pub(super) fn identify_secrets(
    receipt: &mut Receipt,
    inspection: &Inspection,
    series: &JoinedSeries,
    pruner: &mut Pruner,
    options: &BackupOptions,
    inner_passphrases: Vec<Secret>,
) -> Result<(), BackupError> {
    let mut secrets = BackupSecrets::new(options.encoding.encryption.as_ref(), inspection.unlock_key.as_ref())?;
    secrets.inner_passphrases = inner_passphrases;
    let mut archives = StoredArchives { secrets: &secrets, pruner, options };
    let mut comparison = compare_secrets(&series.receipts, &mut archives, receipt.created);
    comparison.secret.recipients = secrets.recipients;
    comparison.secret.unlock_key = secrets.unlock_key;
    receipt.secret = Some(comparison.secret);

    for warning in pruner.damage_warnings() {
        receipt.add_warning(warning);
    }
    if let Some(archive) = comparison.changed_since {
        let archive = escaped_short(archive.as_bytes());
        let accept = PrintedCommand::new("series").path(options.target.path()).option("--accept", &series.id.name);
        let change = match &options.encoding.encryption {
            Some(_) => format!("the passphrase or key of this backup does not open {archive}"),
            None => format!("this backup is not encrypted, but {archive} is"),
        };
        receipt.add_warning(RunFinding::retention(format!("secret of {archive}"), format!(
            "{change}; if the change is intended, keep the old secret as long as you need the earlier archives, and run \
             `{accept}`; otherwise correct it now, because veritar keeps only the newest archive \
             with the old secret"
        )));
    }
    Ok(())
}

/// Gives [`compare_secrets`] access to the archives in the target directory.
struct StoredArchives<'a> {
    secrets: &'a BackupSecrets,
    pruner: &'a mut Pruner,
    options: &'a BackupOptions,
}

impl EarlierArchives for StoredArchives<'_> {
    fn open(&mut self, receipt: &Receipt) -> Opening {
        if let Some(opening) = self.secrets.compare_with(receipt) {
            return opening;
        }
        match archive_in(&self.options.target, &receipt.archive) {
            Some(archive) if self.pruner.is_present(receipt) => self.secrets.try_on(archive, &self.options.verify.read),
            _ => Opening::Missing,
        }
    }

    fn is_intact(&mut self, receipt: &Receipt) -> bool {
        *self.pruner.check(receipt) == StoredFileState::Intact
    }
}

/// Returns the user's decisions about the items in the series of `receipt`.
pub(super) fn choices_for(receipt: &Receipt, options: &BackupOptions) -> ItemChoices {
    options.items.for_receipts_of(&receipt.family)
}

/// Returns the receipt of the last good backup that `next` is compared with.
pub(super) fn latest_good<'s>(series: &'s JoinedSeries, next: &Receipt) -> Option<&'s Receipt> {
    series.peers(next).pop()
}

/// Returns the receipt that the backup will have if it passes, so that deletions can be planned in advance. Until the
/// archive has been verified, it is assumed to have the size and the report of the latest good backup.
pub(super) fn assume_passed(receipt: &Receipt, series: &JoinedSeries) -> Receipt {
    let mut assumed = receipt.clone();
    assumed.verdict = Overall::Pass;
    let Some(latest) = latest_good(series, receipt) else { return assumed };
    if !receipt.has_passed() {
        assumed.report.clone_from(&latest.report);
        assumed.chain = latest.is_incremental().then(|| ChainPosition {
            is_incremental: true,
            builds_on: vec![latest.archive.clone()],
            ..ChainPosition::default()
        });
        let stored = |archive: &str| series.receipts.iter().find(|known| known.archive == archive)?.baseline.clone();
        let mut baseline = series.baseline(receipt, stored);
        let to_read = last_without_baseline(series.receipts.iter());
        baseline.read_archives.extend(to_read.iter().map(|last| last.archive.clone()));
        assumed.baseline = Some(baseline);
    }
    if receipt.content_bytes.is_none() {
        assumed.bytes = latest.bytes;
        assumed.content_bytes = latest.content_bytes;
    }
    assumed
}

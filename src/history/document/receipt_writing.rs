//! Fills in a receipt and serializes it.
//!
//! An *object lock* makes an object store refuse to delete the archive until a given time.

use std::borrow::Cow;

use jiff::Timestamp;
use veritar_core::escaped;
use veritar_core::known::recorded;
use veritar_io::ObjectLock;

use super::receipt_sizes::Excuses;
use super::routine::{is_routine_loss, is_upgrade};
use super::{LockInfo, Receipt, RunFinding, VerifiedBytes};
use crate::baseline::{AcceptedLoss, Baseline, ItemChoices, Loss, Sighting};
use crate::census::Census;
use crate::part::PartKind;

/// The maximum size of a receipt. It is enough for the loss of every item of a census.
pub const MAX_RECEIPT_BYTES: u64 = 64 << 20;

/// A receipt warns about at most this many losses. Its baseline lists all.
const MAX_LOSS_WARNINGS: usize = 10;

impl Receipt {
    /// Puts the backup into the series that the user has named. Such a series belongs to all machines.
    pub fn set_named_series(&mut self, name: &str) {
        self.family = named_series(&self.product, name);
        self.machine = None;
    }

    /// Serializes the receipt. The verification report is omitted if it would make the receipt too large.
    pub fn to_json(&self) -> Vec<u8> {
        // Serializing cannot fail, because all map keys are strings.
        let mut json = serde_json::to_vec_pretty(self).unwrap_or_default();
        if json.len() as u64 >= MAX_RECEIPT_BYTES {
            json = serde_json::to_vec_pretty(&self.without_report()).unwrap_or_default();
        }
        json.push(b'\n');
        json
    }

    /// Returns the receipt as [`Self::to_json`] stores it.
    pub fn within_limit(&self) -> Cow<'_, Self> {
        let bytes = serde_json::to_vec_pretty(self).map_or(0, |json| json.len());
        if bytes as u64 >= MAX_RECEIPT_BYTES { Cow::Owned(self.without_report()) } else { Cow::Borrowed(self) }
    }

    /// A report with very many findings must not prevent the archive from being published.
    fn without_report(&self) -> Self {
        let mut short = self.clone();
        short.report = None;
        short.is_report_omitted = true;
        short.add_warning("the verification report was omitted because it is too large".to_owned());
        short
    }

    /// Compares the `census` of the archive with the `baseline` of the earlier backups, and warns about each loss, and
    /// about a much smaller size. `previous` is the last good backup of the job.
    pub fn compare(
        &mut self,
        mut baseline: Baseline,
        previous: Option<&Self>,
        census: Option<&Census>,
        is_encrypted: bool,
        choices: &ItemChoices,
    ) {
        let accepted_bytes = self.accepted_bytes(&baseline, census, choices);
        self.follow_trends(&Excuses { choices, accepted_bytes, has_new_layout: self.has_new_layout(previous) });

        let displaced = self.add_to_baseline(&mut baseline, census, is_encrypted, choices);
        if census.is_none() {
            baseline.postpone_accepted(choices);
        }
        if let Some(part) = self.part() {
            let is_upgrade = self.is_upgrade_of(previous);
            baseline.mark_routine(|loss| is_routine_loss(part, loss, is_upgrade));
        }
        baseline.mark_accepted(&choices.silenced);
        let is_silenced = |loss: &Loss| {
            choices.silenced.iter().any(|accepted| accepted.is_exact() && baseline.covers(accepted, loss))
        };
        let reported: Vec<&Loss> = baseline.reported().filter(|loss| !is_silenced(loss)).collect();
        for loss in reported.iter().take(MAX_LOSS_WARNINGS) {
            self.add_warning(RunFinding::retention(loss.identity(), loss.warning(&self.family)));
        }
        if let Some(newest) = reported.iter().skip(MAX_LOSS_WARNINGS).map(|loss| loss.began()).max() {
            self.add_warning(RunFinding::retention(
                format!("losses up to {newest}"),
                format!("{} items are lost in all; the JSON of `veritar status` lists them", reported.len()),
            ));
        }
        for loss in displaced {
            self.add_warning(RunFinding::retention(
                format!("displaced {}", loss.identity()),
                format!(
                    "{} is no longer kept for the last copy of {}, because eight newer or larger losses are protected",
                    escaped(loss.last.archive.as_bytes()),
                    loss.subject()
                ),
            ));
        }
        if let Some(oldest) = baseline.next_to_release() {
            self.add_warning(RunFinding::retention(
                format!("next to release {}", oldest.archive),
                format!(
                    "if another table or directory is lost, {} is no longer kept for its lost data; if you need it, \
                     give it to `veritar series` with --hold",
                    escaped(oldest.archive.as_bytes())
                ),
            ));
        }
        baseline.pack();
        self.baseline = Some(baseline);
    }

    /// Like [`Self::compare`], if `error` has kept the run from reading the baseline.
    pub fn compare_only_size(&mut self, previous: Option<&Self>, choices: &ItemChoices, error: String) {
        self.follow_trends(&Excuses { choices, accepted_bytes: 0, has_new_layout: self.has_new_layout(previous) });
        self.add_fact(recorded::NOT_COMPARED, error);
    }

    fn is_upgrade_of(&self, previous: Option<&Self>) -> bool {
        let reports = previous.and_then(Self::archive_report).zip(self.archive_report());
        reports.is_some_and(|(earlier, own)| is_upgrade(earlier, own))
    }

    /// An upgrade does not excuse a smaller registry, whose data stays the same.
    fn has_new_layout(&self, previous: Option<&Self>) -> bool {
        self.part() == Some(PartKind::Ucp) && self.is_upgrade_of(previous)
    }

    /// Returns the size of the lost items that the user accepts, if this backup has shrunk.
    fn accepted_bytes(&self, baseline: &Baseline, census: Option<&Census>, choices: &ItemChoices) -> u64 {
        let exactly_silenced = choices.silenced.iter().filter(|accepted| accepted.is_exact());
        let accepted: Vec<&AcceptedLoss> = choices.accepted.iter().chain(exactly_silenced).collect();
        if accepted.is_empty() || self.shrinkage().is_none() {
            return 0;
        }
        let mut unaccepted = baseline.clone();
        let only_watched = ItemChoices { watched: choices.watched.clone(), ..ItemChoices::default() };
        self.add_to_baseline(&mut unaccepted, census, false, &only_watched);
        // A loss from before the last accepted shrinkage is no part of the usual size.
        let is_recent = |loss: &&Loss| self.accepted_shrinkage.is_none_or(|time| loss.began() > time);
        let is_accepted = |loss: &&Loss| accepted.iter().any(|accepted| unaccepted.covers(accepted, loss));
        unaccepted.reported().filter(is_recent).filter(is_accepted).map(|loss| loss.bytes).sum()
    }

    /// Adds the `census` of this backup to `baseline`. Returns the losses that this has displaced.
    pub fn add_to_baseline(
        &self,
        baseline: &mut Baseline,
        census: Option<&Census>,
        is_encrypted: bool,
        choices: &ItemChoices,
    ) -> Vec<Loss> {
        self.hide_secret_names(baseline, census, is_encrypted);
        let Some(census) = census else { return Vec::new() };

        let displaced = baseline.add(census, self.sighting(), choices);
        if let Some(job) = self.job.as_ref().filter(|job| job.is_narrowed && job.started == self.created) {
            baseline.mark_unrelated_losses(&job.omitted);
        }

        let machine = self.machine.clone().unwrap_or_default();
        let lineage = machine.lineage.unwrap_or_default();
        let job = self.job.as_ref().map_or("", |job| &job.id);
        baseline.set_writer(&format!("{} {} {} {lineage}{job}", self.family, machine.id, machine.host));
        displaced
    }

    /// Adds the `census` of an increment that does not list its unchanged files to `baseline`.
    pub fn add_changes_to_baseline(&self, baseline: &mut Baseline, census: &Census, is_encrypted: bool) {
        self.hide_secret_names(baseline, Some(census), is_encrypted);
        baseline.add_changes(census, &self.sighting());
    }

    fn hide_secret_names(&self, baseline: &mut Baseline, census: Option<&Census>, is_encrypted: bool) {
        if is_encrypted || census.is_some_and(|census| census.is_confidential) {
            baseline.seal(&blake3::hash(format!("{} {}", self.secret_id(), self.created).as_bytes()).to_hex());
        }
    }

    /// Returns this backup as a baseline names it.
    pub fn sighting(&self) -> Sighting {
        Sighting { archive: self.archive.clone(), sequence: self.sequence, time: self.created }
    }

    /// Returns the items that this backup lacks, and whose last copy retention keeps.
    pub fn protected_losses(&self) -> impl Iterator<Item = &Loss> {
        self.baseline.iter().flat_map(|baseline| &baseline.losses).filter(|loss| loss.is_protected)
    }

    /// Records a fact about the backup, such as its host.
    pub fn add_fact(&mut self, name: &str, value: String) {
        self.facts.insert(name.to_owned(), value);
    }

    /// Records which bytes were verified, and warns if they were not the bytes that are stored.
    pub fn set_verified(&mut self, verified: VerifiedBytes) {
        self.verified = Some(verified);
        if verified == VerifiedBytes::BeforeEncryption {
            self.add_warning(
                "the archive was verified before its encryption, because only the recipients can decrypt it".to_owned(),
            );
        }
    }

    /// Records that the archive must be locked. `veritar status` ignores the backup until the lock is applied.
    pub fn set_object_lock(&mut self, lock: Option<ObjectLock>) {
        self.object_lock = lock.map(|lock| LockInfo { mode: Cow::Borrowed(lock.mode.as_str()), until: None });
    }

    /// Records the end of the object lock.
    pub fn set_locked_until(&mut self, end: Timestamp) {
        if let Some(lock) = &mut self.object_lock {
            lock.until = Some(end);
            let locked = format!("until {end} ({})", lock.mode);
            self.add_fact("locked", locked);
        }
    }
}

/// Returns the value of [`Receipt::family`] for the backups of `product` in a series that the user has named.
pub fn named_series(product: &str, series: &str) -> String {
    format!("{product}/{series}")
}

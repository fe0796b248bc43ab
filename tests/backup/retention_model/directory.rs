//! A target directory in memory for the models that follow single files. veritar decides as in a real run, and the
//! directory remembers which files each archive really has.

use std::collections::BTreeMap;
use std::path::Path;

use jiff::Timestamp;
use veritar_backup::{
    EarlierBackups, Inventory, JobSelection, LevelEvidence, Retention, StoredArchive, StoredFileState, StoredReceipts,
    join_job, join_series, plan_deletions, record_level,
};
use veritar_core::{Entry, EntryKind};
use veritar_history::document::{
    ArchiveRecord, KeptArchive, LevelBasis, Overall, PathPresence, Receipt, Report, RunFinding, Scope,
};
use veritar_history::{ArchivedFiles, Baseline, Census, CensusTaker, ItemChoices};

use super::commands::check_commands;
use super::oracle::kept_by_options;

pub const SERIES: &str = "command/web/site";

/// Each file has this size.
pub const FILE_BYTES: u64 = 1000;

/// The version of each file, by its path.
pub type Files = BTreeMap<String, u64>;

/// One successful run.
pub struct Run<'a> {
    pub time: i64,
    /// It is `None` for a run of an earlier release.
    pub scope: Option<Scope>,
    pub named_paths: Vec<Vec<u8>>,
    pub files: Files,
    pub level: Option<LevelEvidence<'a>>,
    pub choices: ItemChoices,
    pub policy: Retention,
}

/// What the verification of an archive and its run have shown.
pub struct Observations {
    pub census: Census,
    pub content_bytes: u64,
    pub findings: Vec<RunFinding>,
}

#[derive(Default)]
pub struct Directory {
    pub history: StoredReceipts,
    /// The files in each archive that exists.
    pub archives: BTreeMap<String, Files>,
    /// The complete receipts of all archives, including the deleted ones.
    pub receipts: BTreeMap<String, Receipt>,
}

impl Directory {
    /// Publishes an archive, and applies the policy. Returns its name, and the archives that were deleted.
    pub fn back_up(&mut self, run: Run<'_>, disk: &dyn Fn(&[u8]) -> PathPresence) -> (String, Vec<(String, Files)>) {
        let mut taker = CensusTaker::default();
        taker.take_fingerprints();
        taker.set_named_paths(&run.named_paths);
        // Version 0 is an empty file.
        run.files.iter().for_each(|(path, version)| taker.add_file(path.as_bytes(), FILE_BYTES * version.min(&1)));

        // All archives have the same size, so that only the scopes, the census and the chains protect them.
        let observed = Observations { census: taker.finish().0, content_bytes: FILE_BYTES, findings: Vec::new() };
        self.back_up_observed(run, observed, disk)
    }

    /// Like [`Self::back_up`], for a model that knows more about the content than its paths.
    pub fn back_up_observed(
        &mut self,
        run: Run<'_>,
        observed: Observations,
        disk: &dyn Fn(&[u8]) -> PathPresence,
    ) -> (String, Vec<(String, Files)>) {
        let name = format!("archive{:03}", self.receipts.len());
        let mut receipt = Receipt::new("command", Timestamp::from_second(run.time).unwrap());
        (receipt.archive, receipt.family, receipt.scope) = (name.clone(), SERIES.to_owned(), run.scope);
        let series = join_series(&mut receipt, None, &self.history, Path::new("backups"));
        join_job(&mut receipt, None, &series, &run.policy, disk, Path::new("backups"));

        receipt.verdict = Overall::Pass;
        receipt.level = Some(LevelBasis::Proved);
        let mut is_comparable = true;
        if let Some(evidence) = run.level {
            let record = ArchiveRecord { facts: Some(evidence.facts.clone()), ..ArchiveRecord::default() };
            receipt.report = Some(Report::new(Overall::Pass, vec![record]));
            let load = |archive: &str| self.receipts.get(archive).cloned();
            let earlier = EarlierBackups {
                of_job: &series.peers(&receipt),
                of_series: &series.receipts,
                load: &load,
                read_members: &|receipt| archived_files(self.archives.get(&receipt.archive)?).members().cloned(),
                are_all_known: true,
            };
            let level = record_level(&mut receipt, &evidence, &earlier);
            // The census of `tar -g` would also have the files that it only lists.
            is_comparable = evidence.files.is_some() && !level.may_omit_unlisted_files;
        }

        observed.findings.into_iter().for_each(|finding| receipt.add_warning(finding));
        receipt.set_content_bytes(observed.content_bytes, None, None);
        let load = |archive: &str| self.receipts.get(archive)?.baseline.as_ref().map(unpacked);
        let mut baseline = series.baseline(&receipt, load);
        if !is_comparable {
            receipt.add_changes_to_baseline(&mut baseline, &observed.census, true);
        }
        let census = is_comparable.then_some(observed.census);
        receipt.compare(baseline, None, census.as_ref(), true, &run.choices.for_series(|series| series == SERIES));

        self.receipts.insert(name.clone(), receipt.clone());
        self.history.receipts.push(receipt.without_details());
        self.archives.insert(name.clone(), run.files);
        (name, self.delete(&run.policy, JobSelection::Newest))
    }

    /// Runs `series --expire`.
    pub fn expire(&mut self, archive: &str) {
        self.history.decisions.archives.expired.insert(archive.to_owned(), self.receipts[archive].created);
    }

    pub fn check_commands(&self, policy: &Retention) -> Result<(), String> {
        check_commands(&self.inventory(), &SERIES.into(), policy)
    }

    /// Returns what veritar prints about the archives that the options of the only job do not keep. It must name all.
    pub fn beyond_policy(&self, policy: &Retention) -> Vec<KeptArchive> {
        let printed = plan_deletions(&self.inventory(), &SERIES.into(), policy, JobSelection::All).beyond_policy();
        let times: Vec<i64> = self.receipts.values().map(|receipt| receipt.created.as_second()).collect();
        let by_options = kept_by_options(&times, policy);
        let others = self.history.receipts.iter().filter(|receipt| !by_options.contains(&receipt.created.as_second()));
        assert!(
            others.map(|receipt| &receipt.archive).eq(printed.iter().map(|(_, kept)| &kept.archive)),
            "{printed:?}"
        );
        printed.into_iter().map(|(_, kept)| kept).collect()
    }

    fn inventory(&self) -> Inventory {
        let stored = |receipt: &Receipt| StoredArchive {
            receipt: receipt.clone(),
            condition: StoredFileState::Intact,
            is_held: false,
        };
        let archives = self.history.receipts.iter().map(stored).collect();
        Inventory { archives, decisions: self.history.decisions.clone() }
    }

    /// Deletes what the plan allows, and returns those archives.
    pub fn delete(&mut self, policy: &Retention, jobs: JobSelection) -> Vec<(String, Files)> {
        let inventory = self.inventory();
        let plan = plan_deletions(&inventory, &SERIES.into(), policy, jobs);
        let names = plan.deletions.iter().map(|deletion| &deletion.receipt.archive);
        let deleted = names.map(|name| self.archives.remove_entry(name).unwrap()).collect();
        self.history.receipts.retain(|receipt| self.archives.contains_key(&receipt.archive));
        deleted
    }
}

/// Returns what veritar notes about a tar of `files`, whose versions are their modification times.
pub fn archived_files(files: &Files) -> ArchivedFiles {
    let mut archived = ArchivedFiles::default();
    for (path, changed) in files {
        let mut entry = Entry::new(path.as_bytes(), EntryKind::File);
        (entry.size, entry.mtime.seconds) = (1, *changed as i64);
        archived.add(&entry);
    }
    archived
}

/// Returns a stored baseline with its items, as a backup loads it.
pub fn unpacked(stored: &Baseline) -> Baseline {
    let mut baseline = stored.clone();
    baseline.unpack().unwrap();
    baseline
}

//! A job runs `tar --listed-incremental`, and some of its runs fail or are killed.
//!
//! The oracle restores the files of the archives that are left. Unless the newest receipt reports a gap, its chain must
//! give exactly the files that the source had.

use support::by_tier;
use veritar_backup::{IncrementalMode, LevelEvidence, Retention, SnapshotChange, SourceTree};
use veritar_history::document::{PathPresence, Scope};
use veritar_history::{ChainLink, Facts, InnerSnapshotArchive, ItemChoices, SnapshotArchive};

use super::directory::{Directory, Files, Run};
use super::first_seed;
use super::world::{HOUR, Random};

/// tar lists the files of a directory, but not those that it is given by name.
const LISTED: &str = "dir/";

/// What veritar can see of the job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Visibility {
    SnapshotFile,
    OnlyCommand,
    OnlyArchive,
    InnerArchive,
}

struct Site {
    directory: Directory,
    visibility: Visibility,
    policy: Retention,
    now: u64,
    /// The version of a file is the time of its last change.
    source: Files,
    /// The time of tar's last run, as its snapshot file has it.
    snapshot: Option<u64>,
    has_unfinished_run: bool,
    /// Whether veritar is told about unfinished runs, and can compare snapshot files.
    notices_failures: bool,
    deletions: usize,
}

impl Site {
    fn back_up(&mut self) -> Result<(), String> {
        let before = self.snapshot.replace(self.now);
        let mut files = self.source.clone();
        files.retain(|_, changed| before.is_none_or(|before| *changed > before));
        if files.is_empty() && !self.source.keys().any(|file| file.starts_with(LISTED)) {
            // An archive without members is not published.
            self.has_unfinished_run = true;
            return Ok(());
        }

        let facts = self.facts(&files);
        let change = SnapshotChange { before: before.map(|time| time.to_string()), after: self.now.to_string() };
        let mode = IncrementalMode::Snapshot(None);
        let level = LevelEvidence {
            may_select_changes: true,
            mode: (self.visibility != Visibility::OnlyArchive).then_some(&mode),
            snapshot: (self.visibility == Visibility::SnapshotFile && self.notices_failures).then_some(&change),
            period: None,
            stated: None,
            always_uses_newer: false,
            source: &SourceTree::default(),
            facts: &facts,
            files: None,
            has_own_directories: false,
            follows_failed_run: std::mem::take(&mut self.has_unfinished_run) && self.notices_failures,
        };
        let run = Run {
            time: self.now as i64,
            scope: Some(Scope::default()),
            named_paths: Vec::new(),
            files,
            level: Some(level),
            choices: ItemChoices::default(),
            policy: self.policy,
        };
        let (name, deleted) = self.directory.back_up(run, &|_| PathPresence::Gone);
        self.deletions += deleted.len();

        let reports_gap = self.directory.receipts[&name].chain.as_ref().unwrap().gap_after.is_some();
        let restored = self.restore(&name)?;
        if restored != self.source && !reports_gap {
            return Err(format!("{name} restores {restored:?} instead of {:?}", self.source));
        }
        self.directory.archives.keys().try_for_each(|archive| self.restore(archive).map(drop))
    }

    fn facts(&self, files: &Files) -> Facts {
        let lists_unchanged = self.source.keys().any(|file| file.starts_with(LISTED) && !files.contains_key(file));
        let content = SnapshotArchive {
            unlisted_files: files.keys().filter(|file| !file.starts_with(LISTED)).count() as u64,
            oldest_file: files.values().min().map(|changed| *changed as i64),
        };
        if self.visibility == Visibility::InnerArchive {
            let inner = InnerSnapshotArchive {
                modified: self.now as i64,
                bytes: 1,
                lacks_full_backup: lists_unchanged,
                content,
            };
            return Facts { inner_snapshot_archives: vec![inner], ..Facts::default() };
        }
        let link = if lists_unchanged { ChainLink::Incremental } else { ChainLink::Full };
        Facts { link, snapshot_archive: Some(content), ..Facts::default() }
    }

    /// Extracts the archives that the receipts name, beginning with the full backup.
    fn restore(&self, name: &str) -> Result<Files, String> {
        let own = self.directory.archives.get(name).ok_or(format!("{name} was deleted, but an increment needs it"))?;
        let base = self.directory.receipts[name].chain.as_ref().unwrap().builds_on.last();
        let mut files = base.map(|base| self.restore(base)).transpose()?.unwrap_or_default();
        files.extend(own.clone());
        Ok(files)
    }
}

/// Plays one history. Returns the number of deletions, or the first violation.
fn play(seed: u64, notices_failures: bool) -> Result<usize, String> {
    use Visibility::{InnerArchive, OnlyArchive, OnlyCommand, SnapshotFile};
    let mut random = Random::new(seed);
    let names: &[&str] = [&["dir/a", "dir/b"][..], &["env", "dir/a"], &["env", "key"]][random.below(3)];
    let mut site = Site {
        directory: Directory::default(),
        visibility: [SnapshotFile, OnlyCommand, OnlyArchive, InnerArchive][random.below(4)],
        policy: random.policy(),
        now: 2 * HOUR as u64,
        source: names.iter().map(|name| ((*name).to_owned(), 1)).collect(),
        snapshot: None,
        has_unfinished_run: false,
        notices_failures,
        deletions: 0,
    };
    site.back_up()?;
    for _ in 0..20 {
        site.now += 24 * HOUR as u64;
        for changed in site.source.values_mut().filter(|_| random.below(2) == 0) {
            *changed = site.now - 1;
        }
        let event = random.below(10);
        match event {
            0 => (site.has_unfinished_run, site.snapshot) = (true, Some(site.now)),
            // The run is killed before tar has written its snapshot file.
            1 => site.has_unfinished_run = true,
            2..=4 => site.snapshot = None,
            _ => {}
        }
        if event > 1 {
            site.back_up()
                .map_err(|violation| format!("seed {seed}, {names:?}, {:?}: {violation}", site.visibility))?;
        }
    }
    Ok(site.deletions)
}

#[test]
fn a_chain_restores_all_files_or_reports_its_gap() {
    let (first, count) = (first_seed(), by_tier(100, 10_000));
    let played = (first..first + count).map(|seed| play(seed, true).unwrap_or_else(|violation| panic!("{violation}")));
    let deletions: usize = played.sum();
    assert!(deletions as u64 > 3 * count, "only {deletions} deletions in {count} histories");
}

#[test]
fn the_oracle_notices_a_failed_run_that_veritar_has_missed() {
    assert!((0..20).any(|seed| play(seed, false).is_err()));
}

//! A job makes full, incremental and differential backups with `tar --newer`, in its command or in a script file.
//!
//! The oracle extracts the archives that are left. Each must restore the files that the source had in its night, and
//! old chains must go.

use std::collections::{BTreeMap, BTreeSet};

use support::by_tier;
use veritar_backup::{IncrementalMode, LevelEvidence, MissingFiles, Retention, Source, SourceTree};
use veritar_history::document::{PathPresence, Scope};
use veritar_history::{Absence, ArchivedFiles, Facts, ItemChoices, Level as StatedLevel};

use super::directory::{Directory, Files, Run, archived_files};
use super::first_seed;
use super::world::{HOUR, Random};

const DAY: u64 = 24 * HOUR as u64;

/// Where the option stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Spelling {
    OwnCommand,
    OneBranch,
    /// In a script file, so that the level is unknown.
    ScriptFile,
    /// In a script file, whose calls have `--level`.
    Stated,
    /// veritar takes the command for a plain tar, and does not see the files.
    Hidden,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Level {
    Full,
    Incremental,
    Differential,
}

/// A source on the machine that runs veritar.
struct LocalSource<'a>(&'a Files);

impl Source for LocalSource<'_> {
    fn explain(&self, _: &ArchivedFiles, absence: &Absence<'_>) -> MissingFiles {
        let exists = self.0.keys().any(|path| absence.includes(path.as_bytes()));
        if exists { MissingFiles::LeftOut } else { MissingFiles::Deleted }
    }

    fn has_older_file(&self, newest: &ArchivedFiles) -> Option<bool> {
        Some(self.0.values().any(|changed| Some(*changed as i64) < newest.sample().oldest))
    }
}

/// The truth about one backup.
struct Night {
    source: Files,
    full_backup: String,
}

struct Site {
    directory: Directory,
    spelling: Spelling,
    policy: Retention,
    now: u64,
    /// The version of a file is the time of its last change.
    source: Files,
    /// When each file last got a new owner, which `--newer` counts as a change.
    status_changes: Files,
    last_full: (String, u64),
    nights: BTreeMap<String, Night>,
}

impl Site {
    fn new(spelling: Spelling, policy: Retention, source: Files) -> Self {
        let (directory, status_changes, last_full, nights) = Default::default();
        Self { directory, spelling, policy, now: 1000 * DAY, source, status_changes, last_full, nights }
    }

    fn back_up(&mut self, level: Level) -> Result<(), String> {
        let since = match level {
            Level::Full => 0,
            Level::Incremental => self.now - DAY,
            Level::Differential => self.last_full.1,
        };
        let mut files = self.source.clone();
        files.retain(|path, changed| *changed > since || self.status_changes.get(path) > Some(&since));
        let archived = archived_files(&files);
        let stated = if level == Level::Full { StatedLevel::Full } else { StatedLevel::Incremental };
        let (local, unknown) = (LocalSource(&self.source), SourceTree::default());

        let has_option =
            self.spelling == Spelling::OneBranch || (self.spelling == Spelling::OwnCommand && level != Level::Full);
        let is_plain_tar = !has_option && matches!(self.spelling, Spelling::OwnCommand | Spelling::Hidden);
        let evidence = LevelEvidence {
            may_select_changes: !is_plain_tar,
            mode: has_option.then_some(&IncrementalMode::Newer(None)),
            snapshot: None,
            period: None,
            stated: (self.spelling == Spelling::Stated).then_some(stated),
            always_uses_newer: has_option && self.spelling == Spelling::OwnCommand,
            source: if has_option { &local } else { &unknown },
            facts: &Facts::default(),
            files: (self.spelling != Spelling::Hidden).then_some(&archived),
            has_own_directories: true,
            follows_failed_run: false,
        };
        let run = Run {
            time: self.now as i64,
            scope: Some(Scope::default()),
            named_paths: Vec::new(),
            files,
            level: Some(evidence),
            choices: ItemChoices::default(),
            policy: self.policy,
        };
        let (name, _) = self.directory.back_up(run, &|_| PathPresence::Gone);
        if level == Level::Full {
            self.last_full = (name.clone(), self.now);
        }
        self.nights.insert(name, Night { source: self.source.clone(), full_backup: self.last_full.0.clone() });
        self.now += DAY;
        self.directory.archives.keys().try_for_each(|archive| self.check_restore(archive))
    }

    fn check_restore(&self, archive: &String) -> Result<(), String> {
        let Night { source, full_backup } = &self.nights[archive];
        let chain = || self.directory.archives.range::<String, _>(full_backup..=archive).rev();
        match source.iter().find(|(path, version)| chain().find_map(|(_, files)| files.get(*path)) != Some(version)) {
            Some((path, _)) => Err(format!("{archive} cannot restore {path}: {:?}", self.directory.archives.keys())),
            None => Ok(()),
        }
    }

    fn work_for_a_day(&mut self, random: &mut Random) {
        let time = self.now - 1 - random.below(20 * HOUR as usize) as u64;
        self.source.insert("app/journal".to_owned(), time);
        for _ in 0..random.below(4) {
            let path = self.source.keys().nth(random.below(self.source.len())).unwrap().clone();

            match random.below(12) {
                0 if path != "app/journal" => _ = self.source.remove(&path),
                1 => _ = self.status_changes.insert(path, time),
                2..=6 => _ = self.source.insert(path, time),
                _ => _ = self.source.insert(format!("{path}n"), time),
            }
        }
    }
}

fn old_files(count: usize, random: &mut Random) -> Files {
    let file =
        |number: usize| (format!("{}/f{number}", ["app", "doc"][number % 2]), (1 + random.below(900)) as u64 * DAY);
    (0..count).map(file).collect()
}

/// Plays one history. Returns whether only the chains are left that the policy keeps a part of, or the first violation.
fn play(seed: u64, spelling: Spelling) -> Result<bool, String> {
    let mut random = Random::new(seed);
    let mut site = Site::new(spelling, random.counting_policy(), old_files(20 + random.below(30), &mut random));
    let levels = [&[Level::Incremental][..], &[Level::Differential], &[Level::Incremental, Level::Differential]];
    let levels = levels[random.below(levels.len())];
    for night in 0..16 {
        site.work_for_a_day(&mut random);
        let level = if night == 0 || random.below(4) == 0 { Level::Full } else { levels[random.below(levels.len())] };
        site.back_up(level)?;
    }

    site.directory.check_commands(&site.policy)?;
    let beyond = site.directory.beyond_policy(&site.policy);
    let by_policy =
        site.directory.archives.keys().filter(|archive| beyond.iter().all(|kept| kept.archive != **archive));
    let chains: BTreeSet<&String> = by_policy.map(|archive| &site.nights[archive].full_backup).collect();
    Ok(beyond.iter().all(|kept| chains.contains(&site.nights[&kept.archive].full_backup)))
}

#[test]
fn each_archive_keeps_its_chain_and_old_chains_go() {
    for spelling in [Spelling::OwnCommand, Spelling::OneBranch, Spelling::Stated] {
        for seed in (first_seed()..).take(by_tier(12, 10_000)) {
            assert_eq!(play(seed, spelling), Ok(true), "seed {seed}, {spelling:?}");
        }
    }
}

/// Each day, files are moved in that keep their old dates, and a script file makes the backup.
fn play_with_imports(seed: u64, spelling: Spelling) -> Result<(), String> {
    let mut random = Random::new(seed);
    let mut site = Site::new(spelling, random.counting_policy(), old_files(20 + random.below(30), &mut random));
    for night in 0..12 {
        for (path, old_date) in old_files(1 + random.below(60), &mut random) {
            // Names that differ only in numbers could count as the same file.
            let path = format!("{path}-{}", char::from(b'a' + night));
            site.status_changes.insert(path.clone(), site.now - 1);
            site.source.insert(path, old_date);
        }
        let levels = [Level::Full, Level::Incremental, Level::Incremental, Level::Differential];
        site.back_up(if night == 0 { Level::Full } else { levels[random.below(levels.len())] })?;
    }
    Ok(())
}

#[test]
fn increments_of_files_with_old_dates_keep_their_chain() {
    for seed in (first_seed()..).take(by_tier(12, 500)) {
        assert_eq!(play_with_imports(seed, Spelling::ScriptFile), Ok(()), "seed {seed}");
    }
    assert!((0..20).any(|seed| play_with_imports(seed, Spelling::Hidden).is_err()));
}

#[test]
fn the_oracle_notices_increments_that_veritar_cannot_see() {
    assert!((0..20).any(|seed| play(seed, Spelling::Hidden).is_err()));
}

#[test]
fn an_increment_with_all_but_one_file_keeps_its_full_backup() {
    for spelling in [Spelling::OwnCommand, Spelling::OneBranch, Spelling::Stated] {
        let policy = Retention { last: 1, ..Retention::default() };
        let mut site = Site::new(spelling, policy, old_files(20_000, &mut Random::new(0)));
        site.back_up(Level::Full).unwrap();
        site.status_changes = site.source.keys().skip(1).map(|path| (path.clone(), site.now - 1)).collect();
        site.back_up(Level::Incremental).unwrap();
    }
}

#[test]
fn an_unknown_level_stops_all_deletions() {
    let mut random = Random::new(0);
    let mut site =
        Site::new(Spelling::ScriptFile, Retention { last: 2, ..Retention::default() }, old_files(99, &mut random));
    site.back_up(Level::Full).unwrap();
    site.source = (0..30).map(|number| (format!("app/new{number}"), site.now - 9)).collect();
    for night in 0..20 {
        site.source.remove(&format!("app/new{night}"));
        site.source.insert(format!("app/later{night}"), site.now - 1);
        site.back_up(Level::Full).unwrap();
    }
    assert_eq!(site.directory.archives.len(), 21);
}

#[test]
fn a_stated_full_backup_may_have_other_files_each_night() {
    for days_kept in 1..5 {
        let mut site = Site::new(Spelling::Stated, Retention { last: 2, ..Retention::default() }, Files::new());
        for night in 0..12 {
            let now = site.now;
            site.source.retain(|_, changed| now - *changed < days_kept * DAY);
            site.source.extend((0..4).map(|part| (format!("export/n{night}p{part}"), now - 1)));
            site.back_up(Level::Full).unwrap();
        }
        assert_eq!(site.directory.archives.len(), 2, "{days_kept}");
    }
}

#[test]
fn a_few_old_files_among_many_that_change_daily_keep_their_full_backup() {
    let source = Files::from([("app/key".to_owned(), DAY)]);
    let mut site = Site::new(Spelling::OwnCommand, Retention { last: 1, ..Retention::default() }, source);
    for level in [Level::Full, Level::Incremental, Level::Incremental] {
        let now = site.now;
        site.source.extend((0..20_000).map(|number| (format!("app/graph{number}"), now - 1)));
        site.back_up(level).unwrap();
    }
}

//! A job backs up a source that is encrypted by ransomware, emptied, shrunk, or rewritten while it is read. The job may
//! be a script that makes increments, and whose level the user states only after some nights.
//!
//! The oracle knows the true [source](super::mishaps) of each night, and checks the laws that [`Violation`] lists.

use jiff::Timestamp;
use support::by_tier;
use veritar_backup::{LevelEvidence, Retention, SourceTree};
use veritar_history::document::{PathPresence, RunCode, RunFinding, Scope};
use veritar_history::judgement::{ArchiveState, is_ready, runs_of_receipts};
use veritar_history::{AcceptedLoss, CensusTaker, Facts, ItemChoices, Level};

use super::directory::{Directory, Observations, Run, SERIES, archived_files};
use super::first_seed;
use super::mishaps::{Event, File, JOURNAL, Source, paths_of};
use super::oracle::kept_by_options;
use super::world::{HOUR, Random};

/// After 30 days, a low size would become the usual one.
const NIGHTS: usize = 24;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Job {
    /// `veritar backup files`, whose backups are proved to be full.
    Files,
    /// A script whose calls have `--level` from the night `stated_from` on. The first of those makes a full backup.
    Script { stated_from: usize, makes_increments: bool },
}

impl Job {
    fn random(random: &mut Random) -> Self {
        let stated_from = random.below(NIGHTS * 2 / 3);
        match random.below(4) {
            0 => Self::Script { stated_from, makes_increments: false },
            1 => Self::Script { stated_from, makes_increments: true },
            _ => Self::Files,
        }
    }

    fn is_level_known(self, night: usize) -> bool {
        !matches!(self, Self::Script { stated_from, .. } if night < stated_from)
    }

    fn may_make_increment(self, night: usize) -> bool {
        matches!(self, Self::Script { stated_from, makes_increments: true } if night > 0 && night != stated_from)
    }
}

/// Evidence that is hidden from veritar, to show that the oracle needs it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Hidden {
    Nothing,
    ScrambledFiles,
    TornFiles,
    /// A script looks like a command that proves its level.
    UnknownLevel,
}

/// A broken law. Each number is a night.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Violation {
    /// The newest ready backup can no longer be restored.
    NewestReadyLost(usize),
    DeletedWithUnknownLevel,
    /// This backup has expired and stays, although the next one is known to be full and has the same data.
    NeedlesslyKept(usize),
    /// veritar disagrees with the truth about the readiness of the newest backup.
    WrongVerdict {
        is_ready: bool,
    },
}

/// The truth about one backup.
struct Night {
    archive: String,
    source: Source,
    /// The night of the full backup that its chain begins with.
    full_night: usize,
}

struct Site {
    directory: Directory,
    job: Job,
    policy: Retention,
    hidden: Hidden,
    nights: Vec<Night>,
}

fn time_of(night: usize) -> i64 {
    (night as i64 + 1) * 24 * HOUR
}

/// Returns the values of `--accept-loss` for all that any backup up to `night` was the first to lack.
fn acceptances_up_to(night: usize) -> Vec<AcceptedLoss> {
    (0..=night).map(|night| AcceptedLoss::exact("", Timestamp::from_second(time_of(night)).unwrap(), SERIES)).collect()
}

impl Site {
    fn new(job: Job, policy: Retention, hidden: Hidden) -> Self {
        Self { directory: Directory::default(), job, policy, hidden, nights: Vec::new() }
    }

    /// Returns the event of the next day, and the level of the backup after it.
    fn choose_night(&self, random: &mut Random) -> (Event, Level) {
        let night = self.nights.len();
        if night == 0 {
            return (Event::Nothing, Level::Full);
        }
        let event = Event::random(random);
        let is_increment = self.job.may_make_increment(night) && event != Event::Accept && random.below(2) == 0;
        let level = if is_increment { Level::Incremental } else { Level::Full };

        // An increment of unknown level seems to have removed each unchanged directory. That is only a warning, and it
        // stays one whatever happens to the directory before the next full backup.
        let is_unobserved = self.is_unknown_increment(night - 1) || (is_increment && !self.job.is_level_known(night));
        (if is_unobserved && event.harms_directory() { Event::Nothing } else { event }, level)
    }

    fn back_up(&mut self, source: &Source, level: Level, accepted: Vec<AcceptedLoss>) {
        let night = self.nights.len();
        let base = self.nights.last().filter(|_| level == Level::Incremental);
        let full_night = base.map_or(night, |base| base.full_night);
        let files = source.files(base.map(|base| &base.source));
        let observed = self.observe(source, &files, level);

        let paths = paths_of(&files);
        let is_script = self.job != Job::Files;
        let evidence = LevelEvidence {
            stated: (is_script && self.job.is_level_known(night)).then_some(level),
            may_select_changes: is_script && self.hidden != Hidden::UnknownLevel,
            mode: None,
            snapshot: None,
            period: None,
            always_uses_newer: false,
            source: &SourceTree::default(),
            facts: &Facts::default(),
            files: Some(&archived_files(&paths)),
            has_own_directories: false,
            follows_failed_run: false,
        };
        let run = Run {
            time: time_of(night),
            scope: Some(Scope::default()),
            named_paths: Vec::new(),
            files: paths,
            level: Some(evidence),
            choices: ItemChoices { accepted, ..ItemChoices::default() },
            policy: self.policy,
        };
        let (archive, _) = self.directory.back_up_observed(run, observed, &|_| PathPresence::Gone);
        self.nights.push(Night { archive, source: source.clone(), full_night });
    }

    fn observe(&self, source: &Source, files: &[File], level: Level) -> Observations {
        let mut taker = CensusTaker::default();
        taker.take_fingerprints();
        for file in files {
            taker.add_file(file.path.as_bytes(), file.bytes);
            if file.is_encrypted && self.hidden != Hidden::ScrambledFiles {
                taker.add_scrambled(file.path.as_bytes());
            }
        }
        if level == Level::Full {
            source.empty_directories().for_each(|path| taker.add_directory(path.as_bytes()));
        }

        let mut findings = Vec::new();
        if source.has_writer {
            let mut changed = RunFinding::new(RunCode::FileChanged, JOURNAL, format!("{JOURNAL} has changed"));
            changed.is_torn = self.hidden != Hidden::TornFiles;
            findings.push(changed);
        }
        Observations { census: taker.finish().0, content_bytes: files.iter().map(|file| file.bytes).sum(), findings }
    }

    fn exists(&self, night: usize) -> bool {
        self.directory.archives.contains_key(&self.nights[night].archive)
    }

    fn is_full(&self, night: usize) -> bool {
        self.nights[night].full_night == night
    }

    fn is_unknown_increment(&self, night: usize) -> bool {
        !self.is_full(night) && !self.job.is_level_known(night)
    }

    /// An increment cannot show that lost data is back, so its whole chain must have the intended data.
    fn is_truly_ready(&self, night: usize) -> bool {
        let Night { source, full_night, .. } = &self.nights[night];
        !source.has_writer && self.nights[*full_night..=night].iter().all(|link| link.source.is_as_intended())
    }

    fn check(&self) -> Result<(), Violation> {
        let newest = self.nights.len() - 1;

        // Once the level is stated, an earlier increment of unknown level counts as a full backup that has shrunk.
        let is_given_up = |night| self.job.is_level_known(newest) && self.is_unknown_increment(night);
        let newest_ready = (0..=newest).rfind(|night| self.is_truly_ready(*night) && !is_given_up(*night)).unwrap();
        if !(self.nights[newest_ready].full_night..=newest_ready).all(|link| self.exists(link)) {
            return Err(Violation::NewestReadyLost(newest_ready));
        }

        // The other laws would notice hidden evidence before it has cost any data.
        if self.hidden != Hidden::Nothing {
            return Ok(());
        }
        if !self.job.is_level_known(newest) && self.directory.archives.len() != self.nights.len() {
            return Err(Violation::DeletedWithUnknownLevel);
        }
        self.check_expired_archives()?;
        self.check_verdict()
    }

    fn nights_kept_by_options(&self) -> Vec<usize> {
        let times: Vec<i64> = (0..self.nights.len()).map(time_of).collect();
        let kept = kept_by_options(&times, &self.policy);
        (0..self.nights.len()).filter(|night| kept.contains(&time_of(*night))).collect()
    }

    fn check_expired_archives(&self) -> Result<(), Violation> {
        let by_options = self.nights_kept_by_options();
        for night in (0..self.nights.len()).filter(|night| self.exists(*night) && !by_options.contains(night)) {
            // Accepting a size makes the earlier backups of that size ready, and one may be the last that is.
            let (source, newest) = (&self.nights[night].source, self.nights.len() - 1);
            let is_last_ready = !source.has_writer && !(night..=newest).any(|later| self.is_truly_ready(later));
            if is_last_ready && self.nights[newest].source.has_accepted_size_of(source) {
                continue;
            }

            // If the options have kept a backup for longer than the next one, each later one may lack something else.
            let next = night + 1;
            if !self.exists(next) && !self.is_truly_ready(newest) {
                continue;
            }
            let has_same_data = self.nights[night].source == self.nights[next].source;
            if has_same_data && self.is_full(night) && self.is_full(next) && self.job.is_level_known(next) {
                return Err(Violation::NeedlesslyKept(night));
            }
        }
        Ok(())
    }

    /// Increments show too little for an exact verdict.
    fn check_verdict(&self) -> Result<(), Violation> {
        if matches!(self.job, Job::Script { makes_increments: true, .. }) {
            return Ok(());
        }
        let receipts = self.directory.history.receipts.iter().map(|receipt| (receipt, ArchiveState::Present));
        let runs = runs_of_receipts(&receipts.collect::<Vec<_>>(), &ItemChoices::default());
        let is_ready = is_ready(&runs, runs.len() - 1);
        if is_ready == self.is_truly_ready(self.nights.len() - 1) {
            Ok(())
        } else {
            Err(Violation::WrongVerdict { is_ready })
        }
    }
}

/// Plays one history. Returns the number of deleted backups that were not ready, or the first violation with the
/// history that has led to it.
fn play(seed: u64, hidden: Hidden) -> Result<usize, (Violation, String)> {
    let mut random = Random::new(seed);
    let mut site = Site::new(Job::random(&mut random), random.counting_policy(), hidden);
    let mut source = Source::new(&mut random);
    let mut history = Vec::new();

    for night in 0..NIGHTS {
        let (event, level) = site.choose_night(&mut random);
        history.push(format!("{night}: {event:?}, {level:?}"));

        source.apply(event, &mut random);
        site.back_up(&source, level, if event == Event::Accept { acceptances_up_to(night) } else { Vec::new() });
        if let Err(violation) = site.check() {
            let (job, policy, left) = (site.job, site.policy, site.directory.archives.keys());
            return Err((violation, format!("seed {seed}, {job:?}, {policy:?}\n{}\n{left:?}", history.join("\n"))));
        }
    }
    Ok((0..NIGHTS).filter(|night| !site.exists(*night) && !site.is_truly_ready(*night)).count())
}

#[test]
fn a_ready_backup_is_only_replaced_by_a_ready_one() {
    let (first, count) = (first_seed(), by_tier(60, 10_000));
    let mut deletions = 0;
    for seed in first..first + count {
        deletions +=
            play(seed, Hidden::Nothing).unwrap_or_else(|(violation, history)| panic!("{violation:?}: {history}"));
    }
    assert!(deletions as u64 > 2 * count, "only {deletions} bad backups were deleted in {count} histories");
}

#[test]
fn the_oracle_notices_hidden_evidence() {
    for hidden in [Hidden::ScrambledFiles, Hidden::TornFiles, Hidden::UnknownLevel] {
        let seed = (0..200).find(|seed| matches!(play(*seed, hidden), Err((Violation::NewestReadyLost(_), _))));
        let seed = seed.unwrap_or_else(|| panic!("{hidden:?}"));
        play(seed, Hidden::Nothing).unwrap();
    }
}

#[test]
fn a_healthy_job_keeps_exactly_what_the_options_say_once_its_level_is_known() {
    for seed in (first_seed()..).take(by_tier(10, 2000)) {
        let mut random = Random::new(seed);
        let script = Job::Script { stated_from: random.below(NIGHTS), makes_increments: false };
        let mut site = Site::new([Job::Files, script][random.below(2)], random.counting_policy(), Hidden::Nothing);
        let source = Source::new(&mut random);

        for night in 0..NIGHTS {
            site.back_up(&source, Level::Full, Vec::new());
            let kept: Vec<usize> = (0..=night).filter(|night| site.exists(*night)).collect();
            let expected =
                if site.job.is_level_known(night) { site.nights_kept_by_options() } else { (0..=night).collect() };
            assert_eq!(kept, expected, "seed {seed}, {:?}, {:?}", site.job, site.policy);
        }
    }
}

#[test]
fn an_ignored_alarm_keeps_only_one_more_archive() {
    let ransomware = |place, renames| Event::Ransomware { place, renames };
    let attacks =
        [ransomware(None, false), ransomware(None, true), ransomware(Some(0), false), ransomware(Some(0), true)];
    for event in attacks.into_iter().chain([Event::Empty(0), Event::Collapse, Event::ToggleWriter]) {
        let mut random = Random::new(0);
        let mut site = Site::new(Job::Files, Retention { last: 2, ..Retention::default() }, Hidden::Nothing);
        let mut source = Source::new(&mut random);
        for night in 0..12 {
            source.apply(if night == 4 { event } else { Event::Nothing }, &mut random);
            site.back_up(&source, Level::Full, Vec::new());
        }

        let kept: Vec<usize> = (0..12).filter(|night| site.exists(*night)).collect();
        assert_eq!(kept, [3, 10, 11], "{event:?}");
    }
}

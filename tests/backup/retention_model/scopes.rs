//! Jobs with different paths and exclusions write to one series, while disks fail and the user accepts changes.
//!
//! The oracle knows only the files of each archive and what the user has said: no deletion may remove the last copy of
//! a file that the user has not given up.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use support::by_tier;
use veritar_backup::{JobSelection, Retention};
use veritar_history::document::{PathPresence, Scope};
use veritar_history::{AcceptedLoss, ItemChoices};

use super::directory::{Directory, Files, Run, SERIES};
use super::first_seed;
use super::oracle::kept_by_options;
use super::world::{HOUR, Random};

/// The paths that a job can name, each with its number of files. A path without files is a file.
const PATHS: [(&str, u64); 4] = [("site", 5), ("keys", 2), ("vault.kdbx", 0), ("mnt/cache/appdata", 4)];
const MEDIA: &str = "site/media";
const DAY: i64 = 24 * HOUR;

#[derive(Debug, Clone, PartialEq, Eq)]
struct Job {
    paths: BTreeSet<&'static str>,
    excludes_media: bool,
    policy: Retention,
}

impl Job {
    fn new(excludes_media: bool, last: u32) -> Self {
        let paths = PATHS.map(|(path, _)| path).into();
        Self { paths, excludes_media, policy: Retention { last, ..Retention::default() } }
    }

    fn includes(&self, file: &str) -> bool {
        self.paths.iter().any(|path| file.starts_with(path)) && !(self.excludes_media && file.starts_with(MEDIA))
    }
}

/// How the user accepts a loss.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Acceptance {
    None,
    /// The printed options are added to the job, and stay there.
    Printed,
    /// All items are accepted in the configuration.
    Configured,
}

#[derive(Default)]
struct Site {
    directory: Directory,
    now: i64,
    /// The paths whose disk is not mounted, or whose content was erased.
    emptied: BTreeSet<&'static str>,
    /// The files that `dumps/*` matches, each with the time of its creation.
    dumps: BTreeMap<String, i64>,
    printed_options: Vec<AcceptedLoss>,
    /// The files of each archive that the user has given up.
    given_up: BTreeSet<(String, String)>,
    is_earlier_release: bool,
    deletions: usize,
}

impl Site {
    fn files(&self, job: &Job) -> Files {
        let mut files = Files::new();
        for (path, count) in PATHS {
            match (count, self.emptied.contains(path)) {
                (0, is_emptied) => files.extend([(path.to_owned(), u64::from(!is_emptied))]),
                (_, true) => files.extend([(format!("{path}/NOT_MOUNTED"), 0)]),
                (_, false) => files.extend((0..count).map(|number| (format!("{path}/{}{number}", &path[..3]), 1))),
            }
        }
        if !self.emptied.contains("site") {
            files.extend((0..4).map(|number| (format!("{MEDIA}/photo{number}"), 1)));
        }
        files.retain(|file, _| job.includes(file));
        files.extend(self.dumps.keys().map(|dump| (dump.clone(), 1)));
        files
    }

    fn back_up(&mut self, job: &Job, acceptance: Acceptance) -> Result<String, String> {
        self.now += DAY;
        let named: Vec<&str> = job.paths.iter().copied().chain(self.dumps.keys().map(String::as_str)).collect();
        let mut scope = Scope::default();
        named.iter().for_each(|path| scope.add_path(format!("/{path}").as_bytes()));
        if job.excludes_media {
            scope.add_exclusion(b"media");
        }
        let named_paths =
            named.iter().filter(|_| !self.is_earlier_release).map(|path| path.as_bytes().to_vec()).collect();

        if acceptance == Acceptance::Printed {
            self.accept_printed_losses();
        }
        let silenced = Vec::from_iter((acceptance == Acceptance::Configured).then(|| AcceptedLoss::parse(".")));
        let run = Run {
            time: self.now,
            scope: (!self.is_earlier_release).then_some(scope),
            named_paths,
            files: self.files(job),
            level: None,
            choices: ItemChoices { accepted: self.printed_options.clone(), silenced, watched: Vec::new() },
            policy: job.policy,
        };
        let dumps = self.dumps.clone();
        let disk = |path: &[u8]| match str::from_utf8(&path[1..]).unwrap() {
            dump if dump.starts_with("dumps/") => dumps
                .get(dump)
                .map_or(PathPresence::Gone, |created| PathPresence::Since(Timestamp::from_second(*created).unwrap())),
            _ => PathPresence::Since(Timestamp::MIN),
        };
        let (name, deleted) = self.directory.back_up(run, &disk);
        self.check(deleted).map(|()| name)
    }

    /// Accepts what the last backup has reported. That gives up the files that it lacks, as far as they are older.
    fn accept_printed_losses(&mut self) {
        let Some(last) = self.directory.history.receipts.last() else { return };
        let losses: Vec<_> = last.protected_losses().collect();
        let option =
            |loss: &&veritar_history::Loss| AcceptedLoss::parse(loss.option(SERIES).split_once(' ').unwrap().1);
        self.printed_options.extend(losses.iter().map(option));
        if !losses.is_empty() {
            let newest = self.directory.archives[&last.archive].clone();
            self.give_up(|file| newest.get(file) != Some(&1));
        }
    }

    /// Runs `series --accept`, which gives up what one of the jobs has left out.
    fn accept_series(&mut self, jobs_so_far: &[Job]) {
        let history = &mut self.directory.history;
        history.decisions.accept(SERIES, &history.receipts);
        self.give_up(|file| jobs_so_far.iter().any(|job| !job.includes(file)));
    }

    fn give_up(&mut self, is_given_up: impl Fn(&str) -> bool) {
        for (archive, files) in &self.directory.archives {
            self.given_up
                .extend(files.keys().filter(|file| is_given_up(file)).map(|file| (archive.clone(), file.clone())));
        }
    }

    fn check(&mut self, deleted: Vec<(String, Files)>) -> Result<(), String> {
        for (name, files) in deleted {
            self.deletions += 1;
            // A dump that the glob no longer matches was deleted on purpose.
            let is_data = |(file, version): &(&String, &u64)| **version > 0 && !file.starts_with("dumps/");
            for (file, version) in files.iter().filter(is_data) {
                // A lost directory that returns with less than half of its files stays lost, and keeps its old copy.
                let first = if file.starts_with("site/") { String::new() } else { name.clone() };
                let has_copy =
                    self.directory.archives.range(first..).any(|(_, other)| other.get(file) == Some(version));
                if !has_copy && !self.given_up.contains(&(name.clone(), file.clone())) {
                    return Err(format!("{name} had the last copy of {file}"));
                }
            }
        }
        Ok(())
    }

    fn warnings(&self, archive: &str) -> &[String] {
        &self.directory.receipts[archive].warnings
    }
}

fn toggle<T: Ord>(set: &mut BTreeSet<T>, value: T) {
    if !set.remove(&value) {
        set.insert(value);
    }
}

/// Plays one history. Returns the number of deletions, or the first violation.
fn play(seed: u64, is_earlier_release: bool) -> Result<usize, String> {
    let mut random = Random::new(seed);
    let mut site = Site { is_earlier_release, ..Site::default() };
    let mut jobs = [true, false].map(|excludes_media| Job { policy: random.policy(), ..Job::new(excludes_media, 0) });
    let mut jobs_so_far = jobs.to_vec();
    let mut log = Vec::new();
    for _ in 0..30 {
        // A third of the sites have only one job.
        let job = &mut jobs[usize::from(!seed.is_multiple_of(3) && random.below(4) == 0)];
        let path = PATHS[random.below(PATHS.len())].0;
        let event = random.below(24);
        log.push(format!("{event} {path} {:?} {}", job.paths, job.excludes_media));
        let mut result = Ok(());
        match event {
            0 => job.excludes_media ^= true,
            1 if path != "site" => toggle(&mut job.paths, path),
            2..=4 => toggle(&mut site.emptied, path),
            5 => site.accept_series(&jobs_so_far),
            6 => {
                let deleted = site.directory.delete(&job.policy, JobSelection::All);
                result = site.check(deleted);
            }
            7 => drop(site.dumps.insert(format!("dumps/{}", ["a", "b", "c"][random.below(3)]), site.now + 1)),
            8 => drop(site.dumps.pop_first()),
            9 => result = site.back_up(job, Acceptance::Printed).map(drop),
            10..=12 => result = site.back_up(job, Acceptance::Configured).map(drop),
            _ => result = site.back_up(job, Acceptance::None).map(drop),
        }
        jobs_so_far.push(job.clone());
        let last = site.directory.history.receipts.last();
        let losses: Vec<_> =
            last.iter().flat_map(|last| last.protected_losses()).map(|loss| &loss.last.archive).collect();
        let job = last.and_then(|last| last.job.as_ref()).map(|job| &job.id);
        log.push(format!("    {job:?} {:?}, protected: {losses:?}", site.directory.archives.keys()));
        result.map_err(|violation| format!("seed {seed}: {violation}\n{}", log.join("\n")))?;
    }
    Ok(site.deletions)
}

#[test]
fn no_file_loses_its_last_copy() {
    let (first, count) = (first_seed(), by_tier(150, 5000));
    let played = (first..first + count).map(|seed| play(seed, false).unwrap_or_else(|violation| panic!("{violation}")));
    let deletions: usize = played.sum();
    assert!(deletions as u64 > 5 * count, "only {deletions} deletions in {count} histories");
}

/// A path is emptied on the night of a narrower backup, the change is accepted, and the wider job runs once more.
#[test]
fn an_ended_job_keeps_the_last_copy_that_its_heir_has_forgotten() {
    play(1_886_006_365_126_973, false).unwrap();
}

#[test]
fn an_acceptance_does_not_cover_a_later_change_of_the_scope() {
    play(1_886_099_806_881_629, false).unwrap();
}

/// A path has data only while the wider job runs, and then an earlier, narrower job returns.
#[test]
fn an_accepted_job_replaces_only_archives_that_it_was_compared_with() {
    play(1_886_100_628_965_600, false).unwrap();
    play(1_886_101_317_881_180, false).unwrap();
}

/// An empty mount point is left out for a while, is named again when it has files, and is then emptied.
#[test]
fn the_files_that_replace_a_lost_marker_are_protected() {
    play(1_886_101_271_740_941, false).unwrap();
}

/// A lost directory returns in part, and is emptied again in the night in which its first loss is accepted.
#[test]
fn an_accepted_loss_does_not_give_up_the_remaining_files() {
    play(1_886_101_504_537_301, false).unwrap();
}

#[test]
fn one_change_after_another_can_be_accepted() {
    let mut without_keys = Job::new(true, 1);
    without_keys.paths.remove("keys");
    let mut site = Site::default();
    site.back_up(&Job::new(false, 1), Acceptance::None).unwrap();
    for job in [Job::new(true, 1), without_keys] {
        site.back_up(&job, Acceptance::None).unwrap();
        assert_eq!(site.directory.archives.len(), 2);
        site.accept_series(std::slice::from_ref(&job));
        site.back_up(&job, Acceptance::None).unwrap();
        assert_eq!(site.directory.archives.len(), 1);
    }
}

#[test]
fn the_oracle_notices_receipts_without_scopes_and_named_paths() {
    assert!((0..20).any(|seed| play(seed, true).is_err()));
}

#[test]
fn an_unchanged_job_deletes_what_it_did_without_a_scope() {
    for seed in 0..by_tier(20, 500) {
        let mut random = Random::new(seed);
        let job = Job { policy: random.policy(), ..Job::new(seed % 2 == 0, 0) };
        let upgrade_night = random.below(20);
        let [mut upgraded, mut earlier] = [(); 2].map(|()| Site { is_earlier_release: true, ..Site::default() });
        for night in 0..20 {
            upgraded.is_earlier_release = night < upgrade_night;
            for site in [&mut upgraded, &mut earlier] {
                // Each night has a new dump, and only the last two are kept.
                site.dumps.insert(format!("dumps/shop-2026-01-{:02}.csv", night + 1), site.now + 1);
                if site.dumps.len() > 2 {
                    site.dumps.pop_first();
                }
                let archive = site.back_up(&job, Acceptance::None).unwrap();
                assert_eq!(site.warnings(&archive), [""; 0], "seed {seed}");
            }
            assert!(upgraded.directory.archives.keys().eq(earlier.directory.archives.keys()), "seed {seed}");
        }
    }
}

#[test]
fn each_of_two_jobs_keeps_what_its_own_options_say() {
    for weekly_comes_first in [false, true] {
        let (nightly, weekly) = (Job::new(true, 3), Job::new(false, 4));
        let mut site = Site::default();
        let mut times = [Vec::new(), Vec::new()];
        for night in 0..60 {
            let is_weekly = night % 7 == if weekly_comes_first { 0 } else { 4 };
            if night == 40 {
                site.accept_series(&[]);
            }
            let archive = site.back_up(if is_weekly { &weekly } else { &nightly }, Acceptance::None).unwrap();
            times[usize::from(is_weekly)].push(site.now);
            // Until the weekly job has returned, the nightly one looks like its narrower successor.
            if night > 7 || !weekly_comes_first {
                assert_eq!(site.warnings(&archive), [""; 0], "night {night}");
            }
        }
        let kept: BTreeSet<i64> =
            site.directory.history.receipts.iter().map(|receipt| receipt.created.as_second()).collect();
        assert_eq!(kept, &kept_by_options(&times[0], &nightly.policy) | &kept_by_options(&times[1], &weekly.policy));
    }
}

#[test]
fn a_lasting_change_keeps_one_wider_archive_until_it_is_accepted() {
    let (wide, narrow) = (Job::new(false, 2), Job::new(true, 2));
    let mut site = Site::default();
    for job in [&wide; 4].into_iter().chain([&narrow; 5]) {
        site.back_up(job, Acceptance::None).unwrap();
    }
    assert_eq!(Vec::from_iter(site.directory.archives.keys()), ["archive003", "archive007", "archive008"]);

    site.accept_series(std::slice::from_ref(&narrow));
    let archive = site.back_up(&narrow, Acceptance::None).unwrap();
    assert_eq!((site.directory.archives.len(), site.warnings(&archive)), (2, &[][..]));
}

#[test]
fn two_manual_runs_do_not_make_a_lasting_job() {
    let (nightly, manual) = (Job::new(false, 2), Job::new(true, 2));
    let mut site = Site::default();
    for night in 0..20 {
        site.back_up(if night == 3 || night == 5 { &manual } else { &nightly }, Acceptance::None).unwrap();
    }
    assert_eq!(Vec::from_iter(site.directory.archives.keys()), ["archive018", "archive019"]);
}

#[test]
fn paths_that_come_and_go_keep_a_bounded_number_of_archives() {
    let (job, mut site) = (Job::new(false, 2), Site::default());
    let mut random = Random::new(1);
    for _ in 0..200 {
        let dump = format!("dumps/{}", char::from(b'a' + random.below(26) as u8));
        if site.dumps.remove(&dump).is_none() {
            site.dumps.insert(dump, site.now + 1);
        }
        site.back_up(&job, Acceptance::None).unwrap();
        // The manual allows five archives for lost items.
        assert!(site.directory.archives.len() <= 2 + 5, "{:?}", site.directory.archives.keys());
    }
}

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
pub enum Acceptance {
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
        let losses: Vec<_> = last.protected_losses().filter(|loss| loss.is_reported).collect();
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

/// The two jobs of a site. At first, only the nightly one leaves out the media.
pub const NIGHTLY: usize = 0;
pub const WEEKLY: usize = 1;

/// Something that happens to the site, or to one of its jobs.
#[derive(Debug, Clone, Copy)]
pub enum Event {
    Backup(usize, Acceptance),
    Prune(usize),
    ToggleMedia(usize),
    TogglePath(usize, &'static str),
    ToggleDisk(&'static str),
    AcceptSeries,
    AddDump(&'static str),
    RemoveDump,
}

fn play(seed: u64, is_earlier_release: bool) -> Result<usize, String> {
    let mut random = Random::new(seed);
    let policies = [random.policy(), random.policy()];
    let event = |_| {
        // A third of the sites have only one job.
        let job = if !seed.is_multiple_of(3) && random.below(4) == 0 { WEEKLY } else { NIGHTLY };
        let path = PATHS[random.below(PATHS.len())].0;
        match random.below(24) {
            0 => Event::ToggleMedia(job),
            1 if path != "site" => Event::TogglePath(job, path),
            2..=4 => Event::ToggleDisk(path),
            5 => Event::AcceptSeries,
            6 => Event::Prune(job),
            7 => Event::AddDump(["a", "b", "c"][random.below(3)]),
            8 => Event::RemoveDump,
            9 => Event::Backup(job, Acceptance::Printed),
            10..=12 => Event::Backup(job, Acceptance::Configured),
            _ => Event::Backup(job, Acceptance::None),
        }
    };
    let events: Vec<Event> = (0..30).map(event).collect();
    play_at(Site { is_earlier_release, ..Site::default() }, policies, &events)
}

/// Plays one history. Returns the number of deletions, or the first violation.
pub fn play_events(policies: [Retention; 2], events: &[Event]) -> Result<usize, String> {
    play_at(Site::default(), policies, events)
}

fn play_at(mut site: Site, policies: [Retention; 2], events: &[Event]) -> Result<usize, String> {
    let mut jobs = [NIGHTLY, WEEKLY].map(|job| Job { policy: policies[job], ..Job::new(job == NIGHTLY, 0) });
    let mut jobs_so_far = jobs.to_vec();
    let mut log = vec![format!("{policies:?}")];
    for event in events {
        log.push(format!("{event:?}"));
        let mut result = Ok(());
        match *event {
            Event::Backup(job, acceptance) => result = site.back_up(&jobs[job], acceptance).map(drop),
            Event::Prune(job) => {
                let deleted = site.directory.delete(&jobs[job].policy, JobSelection::All);
                result = site.check(deleted);
            }
            Event::ToggleMedia(job) => jobs[job].excludes_media ^= true,
            Event::TogglePath(job, path) => toggle(&mut jobs[job].paths, path),
            Event::ToggleDisk(path) => toggle(&mut site.emptied, path),
            Event::AcceptSeries => site.accept_series(&jobs_so_far),
            Event::AddDump(name) => _ = site.dumps.insert(format!("dumps/{name}"), site.now + 1),
            Event::RemoveDump => _ = site.dumps.pop_first(),
        }
        jobs_so_far.extend(jobs.clone());
        let last = site.directory.history.receipts.last();
        let losses: Vec<_> =
            last.iter().flat_map(|last| last.protected_losses()).map(|loss| &loss.last.archive).collect();
        let job = last.and_then(|last| last.job.as_ref()).map(|job| &job.id);
        log.push(format!("    {job:?} {:?}, protected: {losses:?}", site.directory.archives.keys()));
        result.map_err(|violation| format!("{violation}\n{}", log.join("\n")))?;
    }
    site.directory.check_commands(&policies[NIGHTLY])?;
    Ok(site.deletions)
}

#[test]
fn no_file_loses_its_last_copy() {
    let (first, count) = (first_seed(), by_tier(40, 5000));
    let played = (first..first + count).map(|seed| play(seed, false).unwrap_or_else(|violation| panic!("{violation}")));
    let deletions: usize = played.sum();
    assert!(deletions as u64 > 5 * count, "only {deletions} deletions in {count} histories");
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
        // The manual allows eight archives for lost items.
        assert!(site.directory.archives.len() <= 2 + 8, "{:?}", site.directory.archives.keys());
    }
}

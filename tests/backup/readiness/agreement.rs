//! Plays generated histories with the real program, and checks after each night that the commands agree.
//!
//! The generator knows which archives are ready. It never takes that from veritar.

use support::random::Random;
use support::{by_tier, is_nightly, program};
use veritar_testkit::products::databases::SQL_DUMP;

use super::{NOT_READY, READY, Site, UNDECIDED};

/// These nights show the schedule, and what a backup is expected to have.
const HEALTHY_NIGHTS: usize = 3;

/// A daily job has stopped after this many days, whatever tolerance its schedule has.
const DAYS_WITHOUT_BACKUP: usize = 10;

/// `original` has the files for a restore. The video has most of the data. The readme never changes, so that no
/// increment has all files.
const SOURCE: &str = "texts site/letters 12; texts site/orders 12; texts site/plans 12; seq 30000 > site/video; \
                      mv shop.sql site; cp -a site original; echo old > site/readme";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Job {
    Files,
    Tar,
    IncrementalTar,
}

impl Job {
    fn arguments(self, keep: usize) -> String {
        match self {
            Self::Files => format!("files site --keep-last {keep}"),
            Self::Tar => format!("command --name site --keep-last {keep} -- tar -c site"),
            // tar compares its clock with the times of the files, so it needs the real one.
            Self::IncrementalTar => {
                format!("command --name site --keep-last {keep} -- env -u LD_PRELOAD tar -c -g snapshot site")
            }
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Event {
    Nothing,
    LoseDatabase,
    EmptyDirectory,
    Ransomware,
    Collapse,
    Restore,
    /// A run of tar updates the snapshot file, and its archive is lost.
    ChainGap,
    /// These three happen after the backup of their night.
    RemoveNewest,
    DamageNewest,
    Stop,
}

impl Event {
    fn random(random: &mut Random, job: Job) -> Self {
        match random.below(16) {
            0 => Self::LoseDatabase,
            1 => Self::EmptyDirectory,
            2 => Self::Ransomware,
            3 => Self::Collapse,
            4 => Self::RemoveNewest,
            5 => Self::DamageNewest,
            6 => Self::Stop,
            7..=8 if job == Job::IncrementalTar => Self::ChainGap,
            7..=11 => Self::Restore,
            _ => Self::Nothing,
        }
    }
}

/// What the design says about a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Truth {
    Ready,
    NotReady,
    /// The design allows either verdict of `status`, for example if the base of an increment is damaged.
    Uncertain,
}

/// A backup that retention has not deleted yet.
#[derive(Debug)]
struct Archive {
    /// The names of the archives that a restore needs. Its own is the last.
    chain: Vec<String>,
    truth: Truth,
}

struct History {
    site: Site,
    random: Random,
    job: Job,
    keep: usize,
    day: usize,
    is_source_intact: bool,
    has_stopped_before: bool,
    has_damaged_before: bool,
    /// The chain that the next increment continues.
    chain: Vec<String>,
    chain_truth: Truth,
    archives: Vec<Archive>,
    /// The seed and the events so far, for the message of a failure.
    log: String,
}

impl History {
    fn new(seed: u64) -> Self {
        let site = Site::new("");
        site.shell.write("shop.sql", SQL_DUMP.as_bytes());
        site.prepare(SOURCE);

        let mut random = Random::new(seed);
        let job = [Job::Files, Job::Tar, Job::IncrementalTar][(seed % 3) as usize];
        let keep = 2 + random.below(2);
        Self {
            site,
            random,
            job,
            keep,
            day: 0,
            is_source_intact: true,
            has_stopped_before: false,
            has_damaged_before: false,
            chain: Vec::new(),
            chain_truth: Truth::Ready,
            archives: Vec::new(),
            log: format!("seed {seed}, {job:?}, --keep-last {keep}"),
        }
    }

    fn clock(&self) -> String {
        format!("NO_FAKE_STAT=1 faketime -f +{}d", self.day)
    }

    fn run(&self, arguments: &str) -> (i32, String) {
        let (code, out, error) = self.site.shell.run(&format!("{} veritar {arguments}", self.clock()));
        (code, out + &error)
    }

    fn play_night(&mut self, event: Event) {
        self.day += 1;
        self.log += &format!("\nday {}: {event:?}", self.day);
        self.change_source(event);
        self.back_up();

        let truth = self.harm_target(event).unwrap_or(self.chain_truth);
        self.assert_newest_ready_exists();
        self.assert_verdicts(truth);
    }

    fn change_source(&mut self, event: Event) {
        let day = self.day;
        self.site.prepare(&format!("echo {day} >> site/journal; touch -d '+{day} days -1 hour' site/journal"));
        match event {
            Event::LoseDatabase => self.lose("rm -f site/shop.sql"),
            Event::EmptyDirectory => self.lose("rm -f site/letters/*"),
            Event::Collapse => self.lose("seq 10 > site/video"),
            Event::Ransomware => self.encrypt(),
            Event::Restore => {
                self.site.prepare("rm -f site/*/*.locked; cp -r original/. site");
                self.is_source_intact = true;
                // An increment can bring a database back, but does not end every kind of loss.
                if self.chain_truth == Truth::NotReady {
                    self.chain_truth = Truth::Uncertain;
                }
            }
            Event::ChainGap => {
                self.site.prepare("echo unsaved >> site/plans/page1; tar -c -g snapshot site > lost.tar");
                self.chain_truth = Truth::NotReady;
            }
            Event::Nothing | Event::RemoveNewest | Event::DamageNewest | Event::Stop => {}
        }
    }

    fn lose(&mut self, script: &str) {
        self.site.prepare(script);
        self.is_source_intact = false;
    }

    fn encrypt(&mut self) {
        let directory = ["site/orders", "site/orders site/plans"][self.random.below(2)];
        for path in self.site.prepare(&format!("find {directory} -type f | sort")).lines() {
            self.site.shell.write(path, &self.random.bytes(1000));
        }
        let renames = self.random.below(2) == 0;
        self.log += &format!(" in {directory}, renames: {renames}");
        self.lose(if renames {
            "for file in site/orders/page*[0-9]; do test ! -e $file || mv $file $file.locked; done"
        } else {
            ""
        });
    }

    fn back_up(&mut self) {
        let is_full = self.job != Job::IncrementalTar || self.chain.is_empty() || self.random.below(3) == 0;
        if is_full {
            self.site.prepare("rm -f snapshot");
            self.chain.clear();
            self.chain_truth = if self.is_source_intact { Truth::Ready } else { Truth::NotReady };
        } else {
            self.log += ", increment";
            if self.chain_truth == Truth::Ready && !self.is_source_intact {
                self.chain_truth = Truth::Uncertain;
            }
        }

        let backup = self.site.back_up_with(&self.clock(), &self.job.arguments(self.keep));
        let (status, output) = self.run("status b");
        assert_eq!(backup.code, status, "backup and status disagree: {}\n{}\n{output}", self.log, backup.messages);

        self.chain.push(backup.archive());
        self.archives.push(Archive { chain: self.chain.clone(), truth: self.chain_truth });
        self.assert_newest_ready_exists();
    }

    /// Returns the truth about the series, if the event has changed it.
    fn harm_target(&mut self, event: Event) -> Option<Truth> {
        let newest = self.chain.last().unwrap().clone();
        match event {
            Event::RemoveNewest => {
                self.site.prepare(&format!("rm -f b/{newest}"));
                self.give_up_newest();
                Some(Truth::NotReady)
            }
            Event::DamageNewest => {
                self.site.damage(&newest);
                self.give_up_newest();
                // `prune` reads an archive only if it could replace another one, and has this exit code for damage.
                let (code, _) = self.run("prune b --keep-last 1");
                let may_mean_another = std::mem::replace(&mut self.has_damaged_before, true);
                Some(if code == NOT_READY && !may_mean_another { Truth::NotReady } else { Truth::Uncertain })
            }
            // After several long pauses, the schedule itself is another one.
            Event::Stop if !self.has_stopped_before => {
                self.has_stopped_before = true;
                self.day += DAYS_WITHOUT_BACKUP;
                Some(Truth::NotReady)
            }
            _ => None,
        }
    }

    fn give_up_newest(&mut self) {
        self.archives.retain(|archive| archive.chain != self.chain);
        self.chain_truth = Truth::Uncertain;
    }

    fn assert_newest_ready_exists(&mut self) {
        let existing = self.site.archives();
        let is_complete = |archive: &Archive| archive.chain.iter().all(|link| existing.contains(link));
        if let Some(newest) = self.archives.iter().rfind(|archive| archive.truth == Truth::Ready) {
            assert!(is_complete(newest), "{newest:?} was deleted, and {existing:?} are left: {}", self.log);
        }
        self.archives.retain(is_complete);
    }

    fn assert_verdicts(&self, truth: Truth) {
        let (status, status_output) = self.run("status b");
        let (audit, audit_output) = self.run("audit b --no-steps");
        let context = format!("{}\n{status_output}\n{audit_output}", self.log);

        let strictness = |code| [READY, UNDECIDED, NOT_READY].iter().position(|known| *known == code).unwrap();
        assert!(strictness(audit) >= strictness(status), "the audit is milder than status: {context}");
        match truth {
            Truth::Ready => assert_eq!((status, audit), (READY, READY), "a false alarm: {context}"),
            Truth::NotReady => assert_eq!(status, NOT_READY, "status misses a fault: {context}"),
            Truth::Uncertain => {}
        }
    }
}

/// `VERITAR_SEED` repeats a failure of the night.
fn first_seed() -> u64 {
    match std::env::var("VERITAR_SEED") {
        Ok(seed) => seed.parse().unwrap(),
        Err(_) if is_nightly() => jiff::Timestamp::now().as_second().unsigned_abs(),
        Err(_) => 0,
    }
}

#[test]
fn all_commands_agree_and_the_newest_ready_backup_stays() {
    if !program("faketime") {
        return;
    }
    for seed in (first_seed()..).take(by_tier(3, 60)) {
        let mut history = History::new(seed);
        for _ in 0..HEALTHY_NIGHTS {
            history.play_night(Event::Nothing);
        }
        for _ in 0..by_tier(6, 12) {
            let event = Event::random(&mut history.random, history.job);
            history.play_night(event);
        }
    }
}

//! Whatever alarms for an ordinary series also alarms for a part of a cluster.
//!
//! Each seed gives one history to a cluster and to its twin. [`History::exception`] has the reasons for a difference.

use jiff::SignedDuration;
use sha2::{Digest as _, Sha256};
use support::by_tier;
use support::random::Random;
use veritar_audit::PartKind::{self, Dtr, Images, Swarm};
use veritar_testkit::products::{self, Member, images};

use super::site::{Run, Site};

const NIGHTS: usize = 14;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Mishap {
    Truncated,
    Empty,
    WrongDirectory,
    Shrunk,
    Stopped,
    Paused,
    LastRunIncomplete,
    Frozen,
    ClockAhead,
    LostDirectory,
    LostKey,
    Decayed,
}

const MISHAPS: [Mishap; 12] = [
    Mishap::Truncated,
    Mishap::Empty,
    Mishap::WrongDirectory,
    Mishap::Shrunk,
    Mishap::Stopped,
    Mishap::Paused,
    Mishap::LastRunIncomplete,
    Mishap::Frozen,
    Mishap::ClockAhead,
    Mishap::LostDirectory,
    Mishap::LostKey,
    Mishap::Decayed,
];

#[derive(Debug, Clone, Copy, PartialEq)]
enum Setting {
    Defaults,
    MaxAge,
    WideDistance,
    /// Each series has a table with its age and a raised severity.
    Tables,
}

#[derive(Debug)]
struct History {
    mishap: Mishap,
    part: PartKind,
    /// The number of nights for which the mishap has lasted.
    duration: usize,
    /// Whether a second job backs up the same part, and stays healthy.
    has_second_job: bool,
    /// The minutes by which the second job, and otherwise the last run, begins later than usual.
    delay: i64,
    setting: Setting,
}

/// The ways in which a cluster may be milder than its twin.
enum Exception {
    OnlyWarns,
    Silent,
}

impl History {
    fn new(seed: usize) -> Self {
        let mut random = Random::new(seed as u64);
        Self {
            mishap: MISHAPS[seed % MISHAPS.len()],
            part: PartKind::ALL[random.below(4)],
            duration: 1 + random.below(6),
            has_second_job: random.below(3) == 0,
            delay: [-20, -1, 1, 20][random.below(4)],
            setting: [Setting::Defaults, Setting::MaxAge, Setting::WideDistance, Setting::Tables][random.below(4)],
        }
    }

    fn exception(&self) -> Option<Exception> {
        let is_late = matches!(self.mishap, Mishap::Stopped | Mishap::Paused | Mishap::LastRunIncomplete);
        match self.mishap {
            // A night on which another job has backed up the part is not missed. Five nights exceed the schedule.
            _ if self.has_second_job && is_late && self.setting != Setting::Tables => {
                let is_too_old = self.mishap == Mishap::Stopped && self.duration >= 5;
                Some(if is_too_old { Exception::OnlyWarns } else { Exception::Silent })
            }
            // A Swarm replaces its log with a snapshot.
            Mishap::Shrunk if self.part == Swarm => {
                Some(if self.duration == 1 { Exception::OnlyWarns } else { Exception::Silent })
            }
            // What is gone was garbage, because the images have all that the metadata needs.
            Mishap::Shrunk if self.part == Images => Some(Exception::Silent),
            // The cluster is restored from the other job, unless a table demands both.
            _ if self.has_second_job && self.setting != Setting::Tables => Some(Exception::OnlyWarns),
            _ => None,
        }
    }

    /// Returns the parts to write. The others would only cost time.
    fn parts(&self) -> &'static [PartKind] {
        if self.part < Dtr { &PartKind::ALL[..2] } else { &PartKind::ALL[2..] }
    }

    fn write(&self, site: &mut Site) {
        let (part, delay) = (self.part, SignedDuration::from_mins(self.delay));
        let change = if self.mishap == Mishap::Shrunk { add_ballast } else { add_extras };
        let usual = Run { change, ..Run::default() };
        site.write(0..NIGHTS, self.parts(), &Run::default());
        site.write(0..NIGHTS, &[part], &usual);
        if self.has_second_job {
            site.write(0..NIGHTS, &[part], &Run { directory: "second", delay, ..usual.clone() });
        } else {
            site.remove(part, 0, &usual);
            site.write([0], &[part], &Run { delay, ..usual.clone() });
        }

        let nights = 0..self.duration;
        let rewrite = |site: &mut Site, nights: std::ops::Range<usize>, run: &Run| {
            site.remove(part, 0, &usual);
            site.write(nights, &[part], run);
        };
        match self.mishap {
            Mishap::Truncated => nights.for_each(|night| site.truncate(part, night, &usual)),
            Mishap::Empty => nights.for_each(|night| site.edit(part, night, &usual, Vec::clear)),
            Mishap::WrongDirectory => {
                let other = products::pack(&[Member::file("etc/hostname", "node1\n", 0o644, products::TIME)]);
                nights.for_each(|night| site.edit(part, night, &usual, |bytes| bytes.clone_from(&other)));
            }
            Mishap::Shrunk => rewrite(site, nights, &Run::default()),
            Mishap::Stopped => nights.for_each(|night| site.remove(part, night, &usual)),
            Mishap::Paused => (2..4).for_each(|night| site.remove(part, night, &usual)),
            Mishap::LastRunIncomplete => site.remove(part, 0, &usual),
            Mishap::Frozen => rewrite(site, 0..9, &Run { data_of: Some(9), ..usual.clone() }),
            Mishap::ClockAhead => rewrite(site, 0..1, &Run { delay: SignedDuration::from_hours(500), ..usual.clone() }),
            Mishap::LostDirectory => rewrite(site, nights, &Run { change: add_key, ..Run::default() }),
            Mishap::LostKey => rewrite(site, nights, &Run { change: add_directory, ..Run::default() }),
            Mishap::Decayed => {
                let path = site.path(part, self.duration, &usual);
                let digest = images::hex(&Sha256::digest(std::fs::read(path).unwrap()));
                let name = path.file_name().unwrap().to_str().unwrap();
                std::fs::write(format!("{}.sha256", path.display()), format!("{digest}  {name}\n")).unwrap();
                site.edit(part, self.duration, &usual, |bytes| bytes.extend([0; 512]));
            }
        }

        if self.setting == Setting::Tables {
            let stem = ["swarm", "ucp", "dtr-metadata", "dtr-image"][part as usize];
            let table = |directory: &str| {
                let severity = r#"severity = { "loss/directory" = "error" }"#;
                format!("[series.{directory}]\nfiles = \"{directory}/{stem}-*\"\nmax-age = \"26h\"\n{severity}\n")
            };
            let second = if self.has_second_job { table("second") } else { String::new() };
            site.configure(&(table("local") + &second));
        }
    }
}

/// Returns the top directory of a backup, with its final slash.
fn top(members: &[Member]) -> String {
    members[0].name.split_inclusive('/').next().unwrap().to_owned()
}

fn add_directory(members: &mut Vec<Member>) {
    let top = top(members);
    members.extend((0..4).map(|n| Member::file(&format!("{top}notes/page{n}"), "text", 0o600, products::TIME)));
}

fn add_key(members: &mut Vec<Member>) {
    let path = format!("{}site.conf", top(members));
    members.push(Member::file(&path, "port = 443", 0o600, products::TIME));
}

fn add_extras(members: &mut Vec<Member>) {
    add_directory(members);
    add_key(members);
}

fn add_ballast(members: &mut Vec<Member>) {
    let bytes: usize = members.iter().filter_map(|member| member.content.as_ref()).map(Vec::len).sum();
    let path = format!("{}data", top(members));
    members.push(Member::file(&path, vec![b'x'; 2 * bytes], 0o600, products::TIME));
}

#[test]
fn whatever_alarms_for_a_series_also_alarms_for_a_part() {
    let seeds = by_tier(MISHAPS.len(), 360);
    let mut alarms = 0;
    for seed in 0..seeds {
        let history = History::new(seed);
        let (mut cluster, mut twin) = (Site::new(), Site::twin());
        history.write(&mut cluster);
        history.write(&mut twin);
        let options: &[&str] = if history.setting == Setting::MaxAge { &["--max-age", "26h"] } else { &[] };
        let distance: &[&str] = if history.setting == Setting::WideDistance { &["--max-distance", "8d"] } else { &[] };
        let (cluster, twin) = (cluster.audit(&[options, distance].concat()), twin.audit(options));
        assert!(twin.report["sets"][0].is_null() && cluster.report["series"].is_null(), "seed {seed}: {history:?}");

        let context = format!("seed {seed}: {history:?}\ncluster: {}\ntwin: {}", cluster.mail, twin.mail);
        let alarms_too = twin.mail.is_empty() || !cluster.mail.is_empty();
        match history.exception() {
            None => assert!(alarms_too && (twin.exit == 0 || cluster.exit != 0), "{context}"),
            Some(Exception::OnlyWarns) => assert!(alarms_too, "{context}"),
            Some(Exception::Silent) => {}
        }
        alarms += usize::from(!twin.mail.is_empty());
    }
    assert!(alarms * 10 >= seeds * 9, "the law says little if the twin alarms in only {alarms} of {seeds} histories");
}

//! The true state of the hosts and archives in a simulated history, and the random events that change it.

use std::collections::BTreeSet;

use veritar_backup::Retention;

pub const HOUR: i64 = 3600;

const TENANTS: [&str; 2] = ["tenant_1.db", "tenant_2.db"];

/// 2026-01-01.
const START: i64 = 1_767_225_600;

/// Something that happens to the site. `host` and `archive` are reduced to the number of those that exist.
#[derive(Debug, Clone, Copy)]
pub enum Event {
    /// A good backup, some hours after the last event.
    Backup {
        host: usize,
        hours: usize,
    },
    /// A backup of the changes since the last one. It is a full backup unless the site has one host, and has a backup.
    IncrementalBackup,
    /// The second dump of the first host changes. Its other dump is always there.
    WriteDump(Dump),
    /// A database of a host is dropped or comes back. Only the census shows it.
    ToggleTenant {
        host: usize,
        tenant: &'static str,
    },
    /// The disk is full, so the backup makes room first. Then it succeeds or fails.
    BackupOnFullDisk {
        host: usize,
        succeeds: bool,
    },
    /// The backup command fails.
    FailedBackup {
        host: usize,
    },
    Prune,
    /// An archive is damaged, and keeps its size. 0 is the newest archive.
    Rot {
        archive: usize,
    },
    /// An archive is moved to tape, and its receipt remains.
    Move {
        archive: usize,
    },
    Hold {
        archive: usize,
    },
    ChangePassphrase {
        host: usize,
        passphrase: usize,
    },
    /// The user accepts the changes in the series of a host.
    Accept {
        host: usize,
    },
    /// The host gets a name that no host has had.
    Rename {
        host: usize,
    },
    /// A second host starts from a copy of the disk, with the same machine identifier and another name.
    Clone {
        host: usize,
    },
    /// Another machine with the same host name starts.
    Namesake {
        host: usize,
    },
    /// The data changes to this percentage of its size.
    Resize {
        host: usize,
        percent: u64,
    },
    /// A file of a host starts or stops to differ from its checksum list. Backups pass with a warning meanwhile.
    ToggleBadFile {
        host: usize,
        file: &'static str,
    },
    /// The clock of a host is wrong by this many days from now on.
    ClockJump {
        host: usize,
        days: i64,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dump {
    Absent,
    Empty,
    WithRows,
}

#[derive(Debug, Clone)]
pub struct Host {
    pub tenants: BTreeSet<&'static str>,
    pub dump: Dump,
    /// The name of the host's last archive, and the state of the dump at that time.
    pub last_backup: Option<(String, Dump)>,
    pub machine_id: usize,
    pub name: String,
    pub passphrase: usize,
    pub data_bytes: u64,
    pub bad_files: BTreeSet<&'static str>,
    pub clock_error: i64,
    /// When the host was started.
    pub booted: i64,
}

#[derive(Debug, Clone)]
pub struct Archive {
    pub tenants: BTreeSet<&'static str>,
    pub name: String,
    /// The index of the host whose data it holds.
    pub host: usize,
    pub host_name: String,
    pub passphrase: usize,
    pub data_bytes: u64,
    pub bad_files: BTreeSet<&'static str>,
    /// The dump as it is in this file. An incremental archive lacks a dump that has not changed.
    pub dump: Dump,
    /// The archive that an incremental archive builds on.
    pub predecessor: Option<String>,
    /// When it was really written.
    pub time: i64,
    pub is_rotten: bool,
    pub is_moved: bool,
    pub is_held: bool,
    /// The passphrases that the user has accepted in place of this archive's own.
    pub accepted_passphrases: BTreeSet<usize>,
    /// Whether the user has accepted that another host replaces the one that wrote it.
    pub is_host_replaced: bool,
}

pub struct World {
    pub now: i64,
    pub has_machine_id: bool,
    pub hosts: Vec<Host>,
    /// The archives that have a receipt, the oldest first.
    pub archives: Vec<Archive>,
    /// The machine identifier and host name of every backup so far, the oldest first.
    pub writers: Vec<(usize, String)>,
    /// The machine identifiers that the user has joined.
    pub joined_machines: BTreeSet<usize>,
    names: usize,
}

impl World {
    pub fn new() -> Self {
        let host = Host {
            tenants: TENANTS.into(),
            dump: Dump::Absent,
            last_backup: None,
            machine_id: 0,
            name: "web".to_owned(),
            passphrase: 0,
            data_bytes: 1 << 20,
            bad_files: BTreeSet::new(),
            clock_error: 0,
            booted: START,
        };
        let (archives, writers, joined_machines) = Default::default();
        Self { now: START, has_machine_id: true, hosts: vec![host], archives, writers, joined_machines, names: 0 }
    }

    pub fn host(&mut self, index: usize) -> &mut Host {
        let count = self.hosts.len();
        &mut self.hosts[index % count]
    }

    pub fn archive(&mut self, age: usize) -> Option<&mut Archive> {
        let count = self.archives.len().max(1);
        self.archives.iter_mut().rev().nth(age % count)
    }

    pub fn new_name(&mut self, prefix: &str) -> String {
        self.names += 1;
        format!("{prefix}{}", self.names)
    }
}

/// Generates policies and events from a seed.
pub struct Random(support::random::Random);

impl Random {
    pub fn new(seed: u64) -> Self {
        Self(support::random::Random::new(seed))
    }

    pub fn below(&mut self, count: usize) -> usize {
        self.0.below(count)
    }

    /// A policy with at least one rule. The counts are small, so that short histories delete archives.
    pub fn policy(&mut self) -> Retention {
        loop {
            let mut count = |one_in: usize| if self.below(one_in) == 0 { 1 + self.below(3) as u32 } else { 0 };
            let policy = Retention {
                last: count(2),
                daily: count(3),
                weekly: count(6),
                monthly: count(6),
                yearly: count(8),
                within_days: count(6),
                within_seconds: 0,
            };
            if policy != Retention::default() {
                return policy;
            }
        }
    }

    /// A policy without `--keep-within`, whose result depends on the gaps between the remaining archives.
    pub fn counting_policy(&mut self) -> Retention {
        let policy = self.policy();
        Retention { last: policy.last.max(1), within_days: 0, ..policy }
    }

    /// An event at a site that mostly makes incremental backups.
    pub fn event_with_chains(&mut self) -> Event {
        match (self.below(6), self.event()) {
            // A receipt cannot show whether an incremental archive has repaired an ordinary file.
            (0, _) | (_, Event::ToggleBadFile { .. }) => {
                Event::WriteDump([Dump::Absent, Dump::Empty, Dump::WithRows][self.below(3)])
            }
            (1 | 2, _) => Event::IncrementalBackup,
            (_, other) => other,
        }
    }

    /// Returns an event of a site whose hosts often diverge and are joined again.
    pub fn event_with_joins(&mut self) -> Event {
        let host = self.below(6);
        match self.below(18) {
            0 => Event::Clone { host },
            1 => Event::Namesake { host },
            2..=3 => Event::Accept { host },
            4..=6 => Event::ToggleTenant { host, tenant: TENANTS[self.below(2)] },
            7..=9 => self.event(),
            _ => Event::Backup { host, hours: 24 },
        }
    }

    pub fn event(&mut self) -> Event {
        // The newest archives are the usual witnesses, so incidents hit them most often.
        let (host, archive) = (self.below(6), [0, 0, 0, 1, 2, 3][self.below(6)]);
        match self.below(46) {
            43.. => Event::ToggleTenant { host, tenant: TENANTS[self.below(2)] },
            0..=2 => Event::BackupOnFullDisk { host, succeeds: self.below(2) == 0 },
            3 => Event::FailedBackup { host },
            4..=5 => Event::Prune,
            6..=7 => Event::Rot { archive },
            8 => Event::Move { archive },
            9 => Event::Hold { archive },
            10..=12 => Event::ChangePassphrase { host, passphrase: self.below(3) },
            13 => Event::Accept { host },
            14 => Event::Rename { host },
            15 => Event::Clone { host },
            16 => Event::Namesake { host },
            17..=18 => Event::Resize { host, percent: [1, 40, 60, 300][self.below(4)] },
            19 => Event::ClockJump { host, days: [-400, -2, 0, 2, 400][self.below(5)] },
            20..=22 => Event::ToggleBadFile { host, file: ["db1", "db2"][self.below(2)] },
            _ => Event::Backup { host, hours: [1, 24, 24, 24, 240][self.below(5)] },
        }
    }
}

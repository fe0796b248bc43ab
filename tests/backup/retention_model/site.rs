//! Plays events on a directory in memory. veritar joins the series, compares the secrets and plans the deletions as in
//! a real run, and learns about an archive file only by asking for it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use jiff::Timestamp;
use serde_json::json;
use veritar_backup::{
    EarlierArchives, Inventory, JobSelection, Opening, Retention, StoredArchive, StoredFileState, StoredReceipts,
    compare_secrets, join_series, plan_deletions,
};
use veritar_core::{TableSize, TableSizes};
use veritar_history::document::{ArchiveRecord, Boot, LevelBasis, Machine, Overall, Receipt, Report, SeriesId};
use veritar_history::{Baseline, Census, CensusTaker, DatabaseSize, ItemChoices};

use super::commands::check_commands;
use super::directory::unpacked;
use super::oracle::check_deletion;
use super::world::{Archive, Dump, Event, HOUR, Host, World};

/// A fact that is hidden from the planner, to show that the oracle needs it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Blindness {
    None,
    Damage,
    Origin,
    Secret,
    Size,
    Warnings,
    /// The warnings do not say which member they are about.
    Members,
    /// The receipts do not say that an archive is incremental.
    Increments,
    /// The receipts of incremental archives list no dumps.
    DumpsInIncrements,
    Census,
}

pub struct Site {
    pub world: World,
    pub policy: Retention,
    pub deletions: usize,
    pub warnings: Vec<String>,
    history: StoredReceipts,
    /// The complete baseline in the receipt of each archive.
    baselines: BTreeMap<String, Baseline>,
    blindness: Blindness,
}

impl Site {
    pub fn new(policy: Retention, blindness: Blindness) -> Self {
        Self {
            world: World::new(),
            policy,
            deletions: 0,
            warnings: Vec::new(),
            history: StoredReceipts::default(),
            baselines: BTreeMap::new(),
            blindness,
        }
    }

    /// Plays an event. The error describes a deletion that the oracle forbids.
    pub fn play(&mut self, event: Event) -> Result<(), String> {
        let world = &mut self.world;
        match event {
            Event::Backup { host, hours } => {
                let (receipt, archive) = self.start_backup(host, hours);
                return self.publish(receipt, archive);
            }
            Event::IncrementalBackup => {
                let last_backup = world.host(0).last_backup.clone().filter(|_| world.hosts.len() == 1);
                let (receipt, mut archive) = self.start_backup(0, 24);
                if let Some((name, dump)) = last_backup {
                    archive.predecessor = Some(name);
                    if archive.dump == dump {
                        archive.dump = Dump::Absent;
                    }
                }
                return self.publish(receipt, archive);
            }
            Event::ToggleTenant { host, tenant } => {
                world.host(host).tenants = &world.host(host).tenants ^ &BTreeSet::from([tenant]);
            }
            Event::WriteDump(dump) => world.host(0).dump = dump,
            Event::BackupOnFullDisk { host, succeeds } => {
                let (receipt, archive) = self.start_backup(host, 24);
                self.make_room(&receipt)?;
                if succeeds {
                    return self.publish(receipt, archive);
                }
            }
            Event::FailedBackup { host } => drop(self.start_backup(host, 24)),
            Event::Prune => {
                for series in self.history.series() {
                    self.delete(self.inventory(), &series)?;
                }
            }
            Event::Accept { host } => self.accept(host),
            Event::Rot { archive } => world.archive(archive).into_iter().for_each(|archive| archive.is_rotten = true),
            Event::Move { archive } => world.archive(archive).into_iter().for_each(|archive| archive.is_moved = true),
            Event::Hold { archive } => world.archive(archive).into_iter().for_each(|archive| archive.is_held = true),
            Event::ChangePassphrase { host, passphrase } => world.host(host).passphrase = passphrase,
            Event::Rename { host } => world.host(host).name = world.new_name("renamed"),
            Event::Clone { host } => {
                let clone = Host { name: world.new_name("clone"), booted: world.now, ..world.host(host).clone() };
                world.hosts.push(clone);
            }
            Event::Namesake { host } => {
                let namesake = Host { machine_id: world.hosts.len(), booted: world.now, ..world.host(host).clone() };
                world.hosts.push(namesake);
            }
            Event::Resize { host, percent } => {
                world.host(host).data_bytes = world.host(host).data_bytes * percent / 100
            }
            Event::ToggleBadFile { host, file } => {
                let bad_files = &mut world.host(host).bad_files;
                if !bad_files.remove(file) {
                    bad_files.insert(file);
                }
            }
            Event::ClockJump { host, days } => world.host(host).clock_error = days * 24 * HOUR,
        }
        Ok(())
    }

    pub fn check_commands(&self) -> Result<(), String> {
        let mut inventory = self.inventory();
        for (stored, archive) in inventory.archives.iter_mut().zip(&self.world.archives) {
            if !archive.is_moved {
                stored.condition = if archive.is_rotten { StoredFileState::Damaged } else { StoredFileState::Intact };
            }
        }
        self.history.series().iter().try_for_each(|series| check_commands(&inventory, series, &self.policy))
    }

    /// Does what a backup does before the product runs. Returns its receipt and the archive that it would write.
    fn start_backup(&mut self, host: usize, hours: usize) -> (Receipt, Archive) {
        self.world.now += hours as i64 * HOUR;
        let index = host % self.world.hosts.len();
        let host = self.world.hosts[index].clone();
        let time = |seconds: i64| Timestamp::from_second(seconds + host.clock_error).unwrap();

        let mut receipt = Receipt::new("command", time(self.world.now));
        receipt.archive = self.world.new_name("archive");
        receipt.level = Some(LevelBasis::Proved);
        receipt.verdict = Overall::Pass;
        receipt.content_bytes = Some(if self.blindness == Blindness::Size { 1 } else { host.data_bytes });
        let boot = Some(Boot { id: format!("boot{index}"), started: time(host.booted) });
        let mut machine =
            Some(Machine { id: host.machine_id.to_string(), host: host.name.clone(), boot, ..Machine::default() });
        receipt.family = format!("command/{}/shop", host.name);
        if self.blindness == Blindness::Origin {
            receipt.set_named_series("shop");
        }
        machine.take_if(|_| self.blindness == Blindness::Origin || !self.world.has_machine_id);

        let series = join_series(&mut receipt, machine, &self.history, Path::new("backups"));
        let mut files = Files { world: &self.world, passphrase: host.passphrase, blindness: self.blindness };
        let comparison = compare_secrets(&series.receipts, &mut files, receipt.created);
        receipt.secret = Some(comparison.secret);
        self.warnings.extend(receipt.warnings.drain(..).chain(comparison.changed_since));

        if self.blindness != Blindness::Census {
            let baseline = series.baseline(&receipt, |archive| self.baselines.get(archive).map(unpacked));
            receipt.compare(baseline, None, Some(&census(&host)), true, &ItemChoices::default());
            self.baselines.extend(receipt.baseline.clone().map(|baseline| (receipt.archive.clone(), baseline)));
            self.warnings.append(&mut receipt.warnings);
        }

        let archive = Archive {
            tenants: host.tenants,
            name: receipt.archive.clone(),
            host: index,
            host_name: host.name,
            passphrase: host.passphrase,
            data_bytes: host.data_bytes,
            bad_files: host.bad_files,
            dump: host.dump,
            predecessor: None,
            time: self.world.now,
            is_rotten: false,
            is_moved: false,
            is_held: false,
            accepted_passphrases: BTreeSet::new(),
            is_host_replaced: false,
        };
        (receipt, archive)
    }

    fn make_room(&mut self, next: &Receipt) -> Result<(), String> {
        let mut inventory = self.inventory();
        inventory.archives.push(StoredArchive {
            receipt: next.clone(),
            condition: StoredFileState::NotWritten,
            is_held: false,
        });
        let series = inventory.series_of(&next.archive).unwrap();
        self.delete(inventory, &series)
    }

    /// Returns what the verification of an archive would report.
    fn report(&self, archive: &Archive) -> Report<Vec<ArchiveRecord>> {
        let mut findings = Vec::new();
        for file in archive.bad_files.iter().filter(|_| self.blindness != Blindness::Warnings) {
            let entry = if self.blindness == Blindness::Members { "file" } else { file };
            findings.push(json!({ "code": "checksum/differs", "severity": "warning", "message": "", "entry": entry }));
        }
        let is_incremental = archive.predecessor.is_some();
        if is_incremental && self.blindness != Blindness::Increments {
            findings.push(json!({ "code": "tar/incremental", "severity": "warning", "message": "" }));
        }

        let mut databases = Vec::new();
        if !is_incremental {
            databases.push(json!({ "member": "unchanged.sql", "kind": "mysql" }));
        }
        let is_hidden = is_incremental && self.blindness == Blindness::DumpsInIncrements;
        if archive.dump != Dump::Absent && !is_hidden {
            databases.push(json!({ "member": "shop.sql", "kind": "mysql", "empty": archive.dump == Dump::Empty }));
        }
        let record =
            veritar_history::load(json!({ "findings": findings, "databases": databases }).to_string().as_bytes())
                .unwrap();
        Report::new(Overall::Pass, vec![record])
    }

    fn publish(&mut self, mut receipt: Receipt, archive: Archive) -> Result<(), String> {
        let name = archive.name.clone();
        receipt.report = Some(self.report(&archive));
        let host = self.world.host(archive.host);
        host.last_backup = Some((name.clone(), host.dump));
        self.world.writers.push((self.world.hosts[archive.host].machine_id, archive.host_name.clone()));
        self.world.archives.push(archive);
        self.history.receipts.push(receipt.without_details());

        let mut inventory = self.inventory();
        inventory.archives.last_mut().unwrap().condition = StoredFileState::Intact;
        let series = inventory.series_of(&name).unwrap();
        self.delete(inventory, &series)
    }

    /// Runs `veritar series --accept` for the series that has the newest archive of a host.
    fn accept(&mut self, host: usize) {
        let host = host % self.world.hosts.len();
        let Some(position) = self.world.archives.iter().rposition(|archive| archive.host == host) else { return };
        let family = self.history.receipts[position].family.clone();
        self.history.decisions.accept(&family, &self.history.receipts);

        let shown =
            self.world.archives.iter_mut().zip(&self.history.receipts).filter(|(_, receipt)| receipt.family == family);
        let mut shown: Vec<&mut Archive> = shown.map(|(archive, _)| archive).collect();
        let passphrase = shown.last().unwrap().passphrase;
        for archive in &mut shown {
            archive.accepted_passphrases.insert(passphrase);
            archive.is_host_replaced = true;
            self.world.joined_machines.insert(self.world.hosts[archive.host].machine_id);
        }
    }

    /// The receipts, and what listing the directory shows about their archives.
    fn inventory(&self) -> Inventory {
        let stored = |(receipt, archive): (&Receipt, &Archive)| StoredArchive {
            receipt: receipt.clone(),
            condition: if archive.is_moved { StoredFileState::Missing } else { StoredFileState::Unchecked },
            is_held: archive.is_held,
        };
        let archives = self.history.receipts.iter().zip(&self.world.archives).map(stored).collect();
        Inventory { archives, decisions: self.history.decisions.clone() }
    }

    /// Answers the planner's questions, carries out its plan, and shows each deletion to the oracle.
    fn delete(&mut self, mut inventory: Inventory, series: &SeriesId) -> Result<(), String> {
        let names: Vec<String> = loop {
            let plan = plan_deletions(&inventory, series, &self.policy, JobSelection::All);
            let Some(unchecked) = plan.to_check.first() else {
                let receipts = plan.deletions.iter().map(|deletion| deletion.receipt).chain(plan.obsolete_receipts);
                break receipts.map(|receipt| receipt.archive.clone()).collect();
            };
            let position = self.position_of(&unchecked.archive);
            let is_damaged = self.world.archives[position].is_rotten && self.blindness != Blindness::Damage;
            inventory.archives[position].condition =
                if is_damaged { StoredFileState::Damaged } else { StoredFileState::Intact };
        };

        let mut deleted = Vec::new();
        for name in names {
            let position = self.position_of(&name);
            self.history.receipts.remove(position);
            deleted.push(self.world.archives.remove(position));
        }
        for archive in deleted.iter().filter(|archive| !archive.is_moved) {
            check_deletion(archive, &self.world)?;
            self.deletions += 1;
        }
        Ok(())
    }

    fn position_of(&self, name: &str) -> usize {
        self.world.archives.iter().position(|archive| archive.name == name).unwrap()
    }
}

/// All tenants have the same table but not the same size.
fn census(host: &Host) -> Census {
    let tables = TableSizes {
        listed: vec![TableSize { rows: Some(9), ..TableSize::named(b"", b"pages") }],
        is_incomplete: false,
    };
    let mut taker = CensusTaker::default();
    for tenant in &host.tenants {
        let bytes = if tenant.contains('1') { 8192 } else { 81920 };
        let (database, _) = DatabaseSize { tables: &tables, bytes, is_live_file: true }.census();
        taker.add_content(tenant.as_bytes(), 0, &database, [0, bytes]);
    }
    taker.finish().0
}

/// The archive files, as a backup with `passphrase` finds them.
struct Files<'a> {
    world: &'a World,
    passphrase: usize,
    blindness: Blindness,
}

impl Files<'_> {
    fn archive(&self, receipt: &Receipt) -> &Archive {
        self.world.archives.iter().find(|archive| archive.name == receipt.archive).unwrap()
    }
}

impl EarlierArchives for Files<'_> {
    fn open(&mut self, receipt: &Receipt) -> Opening {
        let archive = self.archive(receipt);
        if self.blindness == Blindness::Secret {
            Opening::Opens
        } else if archive.is_moved {
            Opening::Missing
        } else if archive.is_rotten || archive.passphrase != self.passphrase {
            Opening::Failed
        } else {
            Opening::Opens
        }
    }

    fn is_intact(&mut self, receipt: &Receipt) -> bool {
        !self.archive(receipt).is_rotten
    }
}

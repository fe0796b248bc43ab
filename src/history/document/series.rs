//! Groups backups into series, and stores the user's decisions about them.
//!
//! Hosts can share a name, clones share a machine identifier, and a restored cluster keeps its identifiers. A series is
//! therefore identified by its name together with the machine and host that write it.
//!
//! A *lineage* is one host under all the names that it has had. A *plan* is a file that lists several backups to run,
//! each in an *entry*.

use std::borrow::BorrowMut;
use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::{ArchiveDecisions, Jobs, Lineages, Receipt, Tool};
use crate::baseline::Loss;

/// The identity of a series of backups.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct SeriesId {
    /// The name of the series, which receipts store as `family`.
    pub name: String,
    /// A digest of the identifier of the machine that writes the series, or `None` if any machine may write it.
    pub machine: Option<String>,
    /// The current name of the host, if several hosts write the series with one machine identifier.
    pub host: Option<String>,
    /// The entry of a plan, if several entries share the name of the series.
    pub plan_entry: Option<String>,
}

/// Creates the identity of a series that belongs to all machines.
impl From<&str> for SeriesId {
    fn from(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::default() }
    }
}

/// The user's decisions about the series in a directory. They are stored in a file next to the receipts.
///
/// Unknown fields are rejected, because a misspelled field might have been meant to protect an archive from deletion.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SeriesDecisions {
    #[serde(default)]
    tool: Tool,
    /// The decisions, by the name of their series.
    #[serde(default)]
    pub series: BTreeMap<String, Decision>,
    /// The archives that are protected from deletion, each with the reason. The protection is also stored in a file
    /// `ARCHIVE.hold`, which moves with the archive.
    #[serde(default)]
    pub held: BTreeMap<String, String>,
    /// The decisions in [`ArchiveDecisions::FILE`].
    #[serde(skip)]
    pub archives: ArchiveDecisions,
}

/// The user's decisions about one series.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Decision {
    /// The identifiers of machines that continue each other's backups.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub machines: BTreeSet<String>,
    /// The new name of the series, if it was renamed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub continued_as: Option<String>,
    /// The time at which the series was ended. No new backups are expected after that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ended: Option<Timestamp>,
    /// The identifiers of secrets that are no longer needed. Only earlier releases write this predecessor of
    /// `accepted`. It is ignored if `accepted` is set.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub released_secrets: BTreeSet<String>,
    /// The last change of host, secret or scope that the user has accepted. It is stored in
    /// [`SeriesDecisions::ACCEPTANCES_FILE`].
    #[serde(skip)]
    pub accepted: Option<Acceptance>,
}

/// The user's consent to a change of host, secret or scope. New archives may then replace the listed older ones,
/// although those came from another host, need another secret or include more.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Acceptance {
    /// The host that wrote the newest archive when the change was accepted.
    pub host: Option<String>,
    /// The identifier of the secrets of that archive.
    pub secret: String,
    /// The archives of other hosts, secrets or scopes that existed at that time, each with its creation time. The time
    /// distinguishes an archive from a later one with the same name.
    ///
    /// If a scope was accepted, the map also has the start of each job that existed, under the key `job/ID`. That is no
    /// file name.
    pub archives: BTreeMap<String, Timestamp>,
}

impl Acceptance {
    /// Whether the archive of `receipt` may be replaced.
    pub fn covers(&self, receipt: &Receipt) -> bool {
        self.archives.get(&receipt.archive) == Some(&receipt.created)
    }

    /// Whether the user has accepted what the job of `narrower` leaves out. A later job needs another acceptance.
    pub fn covers_scope(&self, narrower: &Receipt) -> bool {
        job_entry(narrower).is_some_and(|(key, started)| self.archives.get(&key) == Some(&started))
    }

    /// Whether a loss that began with a narrower scope is accepted too. A database, a named path and an item that is
    /// still in the scope need acceptances of their own.
    pub fn covers_omission(&self, loss: &Loss) -> bool {
        !loss.is_always_protected()
            && !loss.is_in_scope
            && self.archives.get(&loss.last.archive) == Some(&loss.last.time)
    }
}

/// Returns the entry of [`Acceptance::archives`] for the job of `receipt`.
fn job_entry(receipt: &Receipt) -> Option<(String, Timestamp)> {
    receipt.job.as_ref().map(|job| (format!("job/{}", job.id), job.started))
}

/// The key that sorts the backups of a series in the order of writing. The fields are compared from first to last.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct WritingOrder {
    /// Sequence numbers restart when a series is renamed, so backups under an old name must sort first.
    has_current_name: bool,
    sequence: u64,
    /// The time comes last, because clocks can be set back.
    created: Timestamp,
}

/// The lineages of each series name and machine identifier.
type LineagesByMachine<'r> = BTreeMap<(&'r str, &'r str), Lineages<'r>>;

impl SeriesDecisions {
    /// The name of the file that stores the decisions.
    pub const FILE: &str = ".veritar-series.json";

    /// The name of the file that stores the acceptances.
    pub const ACCEPTANCES_FILE: &str = ".veritar-accepted.json";

    /// Whether the user has ended the series of `receipt` after that backup.
    pub fn has_ended(&self, receipt: &Receipt) -> bool {
        let ended = self.series.get(self.current_name(&receipt.family)).and_then(|decision| decision.ended);
        ended.is_some_and(|ended| receipt.created <= ended)
    }

    /// Returns the content for [`Self::ACCEPTANCES_FILE`].
    pub fn acceptances(&self) -> BTreeMap<&str, &Acceptance> {
        self.series.iter().filter_map(|(name, decision)| Some((name.as_str(), decision.accepted.as_ref()?))).collect()
    }

    /// Adds the content of [`Self::ACCEPTANCES_FILE`].
    pub fn add_acceptances(&mut self, acceptances: BTreeMap<String, Acceptance>) {
        for (name, acceptance) in acceptances {
            self.series.entry(name).or_default().accepted = Some(acceptance);
        }
    }

    /// Returns the decisions about a series, or the default if there are none.
    pub fn on(&self, name: &str) -> Decision {
        self.series.get(name).cloned().unwrap_or_default()
    }

    /// Follows all renames of a series, and returns its current name.
    pub fn current_name<'a>(&'a self, name: &'a str) -> &'a str {
        let mut current = name;
        // The loop is bounded, because a file that was edited by hand can contain a cycle.
        for _ in 0..=self.series.len() {
            match self.series.get(current).and_then(|decision| decision.continued_as.as_deref()) {
                Some(next) => current = next,
                None => return current,
            }
        }
        name
    }

    /// Records that the newest archive of the series `name` replaces those of other machines, hosts and secrets, and
    /// those of a wider scope that does not recur.
    pub fn accept(&mut self, name: &str, receipts: &[Receipt]) {
        let name = self.current_name(name).to_owned();
        let receipts: Vec<&Receipt> =
            receipts.iter().filter(|receipt| self.current_name(&receipt.family) == name).collect();
        let Some(newest) = receipts.iter().max_by_key(|receipt| self.writing_order(receipt)) else { return };

        let jobs = Jobs::of(receipts.iter().copied());
        let differs = |receipt: &&&Receipt| {
            let has_other_writer = receipt.host() != newest.host() || receipt.is_from_other_machine(newest);
            has_other_writer || !newest.secret_opens(receipt) || jobs.is_wider_than_heir(receipt)
        };
        let replaced = receipts.iter().filter(differs);
        let mut acceptance = Acceptance {
            host: newest.host().map(str::to_owned),
            secret: newest.secret_id().into_owned(),
            archives: replaced.map(|receipt| (receipt.archive.clone(), receipt.created)).collect(),
        };
        if receipts.iter().any(|receipt| jobs.is_wider_than_heir(receipt)) {
            acceptance.archives.extend(jobs.last_backups().iter().copied().filter_map(job_entry));
        }

        let decision = self.series.entry(name).or_default();
        decision.machines = receipts.iter().filter_map(|receipt| Some(receipt.machine.as_ref()?.id.clone())).collect();
        decision.accepted = Some(acceptance);
    }

    /// Returns the acceptance that covers the archive of `receipt`, if there is one.
    pub fn acceptance_of(&self, receipt: &Receipt) -> Option<&Acceptance> {
        let acceptance = self.series.get(self.current_name(&receipt.family))?.accepted.as_ref()?;
        acceptance.covers(receipt).then_some(acceptance)
    }

    /// Returns the acceptance by which `narrower` may replace the archive of `wider`, if there is one.
    pub fn acceptance_of_scope(&self, narrower: &Receipt, wider: &Receipt) -> Option<&Acceptance> {
        self.acceptance_of(wider).filter(|acceptance| acceptance.covers_scope(narrower))
    }

    /// Returns the newest good backup in `series` that is from another machine than `receipt`, and that no acceptance
    /// covers. It shows that two machines have written to the series since they were joined.
    pub fn competitor<'r>(&self, receipt: &Receipt, series: impl Iterator<Item = &'r Receipt>) -> Option<&'r Receipt> {
        // An earlier release did not record which archives were made before the join.
        let acceptance = self.series.get(self.current_name(&receipt.family))?.accepted.as_ref()?;
        let competes =
            |other: &&Receipt| other.has_passed() && other.is_from_other_machine(receipt) && !acceptance.covers(other);
        series.filter(competes).max_by_key(|other| other.created)
    }

    /// Returns the host that a backup is attributed to. This is the host that wrote it, unless the user has accepted
    /// another host as its replacement.
    pub fn host_of<'a>(&'a self, receipt: &'a Receipt) -> Option<&'a str> {
        let writer = receipt.host()?;
        let accepted = self.acceptance_of(receipt).and_then(|acceptance| acceptance.host.as_deref());
        Some(accepted.unwrap_or(writer))
    }

    fn writing_order(&self, receipt: &Receipt) -> WritingOrder {
        let has_current_name = self.current_name(&receipt.family) == receipt.family;
        WritingOrder { has_current_name, sequence: receipt.sequence, created: receipt.created }
    }

    /// Returns the lineages of the hosts that wrote `receipts`, by series name and machine identifier.
    pub fn lineages<'r>(&'r self, receipts: impl Iterator<Item = &'r Receipt>) -> LineagesByMachine<'r> {
        // Two kinds of receipts are skipped. A run that was refused has the sequence number 0. A host that the user has
        // replaced by another one says nothing about the remaining hosts. For the receipts of such a host, `host_of`
        // returns the replacement.
        let is_evidence = |receipt: &&Receipt| receipt.sequence > 0 && self.host_of(receipt) == receipt.host();
        let mut receipts: Vec<&Receipt> = receipts.filter(is_evidence).collect();
        receipts.sort_by_key(|receipt| self.writing_order(receipt));

        let mut lineages = LineagesByMachine::new();
        for receipt in receipts {
            let Some(machine) = &receipt.machine else { continue };
            lineages.entry((self.current_name(&receipt.family), &machine.id)).or_default().add(receipt, machine);
        }
        lineages
    }

    /// Returns one common identifier for `machine` and all machines that the user has joined with it.
    fn joined_machine<'a>(&'a self, name: &str, machine: &'a str) -> &'a str {
        match self.series.get(name) {
            Some(decision) if decision.machines.contains(machine) => {
                decision.machines.first().map_or(machine, String::as_str)
            }
            _ => machine,
        }
    }

    /// Applies the decisions to the receipts of one directory, and sorts them into their series. Each receipt comes
    /// with the caller's own data, and they keep their order.
    pub fn form_series<R: BorrowMut<Receipt>, T>(&self, mut receipts: Vec<(R, T)>) -> BTreeMap<SeriesId, Vec<(R, T)>> {
        for (receipt, _) in &mut receipts {
            self.archives.apply_to(receipt.borrow_mut());
        }
        let ids = self.ids(receipts.iter().map(|(receipt, _)| receipt.borrow()));

        let mut series = BTreeMap::<SeriesId, Vec<(R, T)>>::new();
        for (id, receipt) in ids.into_iter().zip(receipts) {
            series.entry(id).or_default().push(receipt);
        }
        series
    }

    /// Returns the series of each receipt, in the order of `receipts`.
    pub fn ids<'r>(&self, receipts: impl Iterator<Item = &'r Receipt>) -> Vec<SeriesId> {
        let receipts: Vec<&Receipt> = receipts.collect();
        // The host name is only part of the identity if several hosts share a machine identifier. For those, `clones`
        // maps each name that a host has had to its current one.
        let mut clones = BTreeMap::new();
        for (key, lineages) in self.lineages(receipts.iter().copied()) {
            if lineages.has_several() {
                clones.insert(key, lineages.current_names());
            }
        }

        let mut ids = Vec::with_capacity(receipts.len());
        for receipt in &receipts {
            let name = self.current_name(&receipt.family);
            let mut id = SeriesId { plan_entry: receipt.plan_entry.clone(), ..SeriesId::from(name) };
            if let Some((machine, host)) = receipt.machine.as_ref().zip(self.host_of(receipt)) {
                id.machine = Some(self.joined_machine(name, &machine.id).to_owned());
                if let Some(current_names) = clones.get(&(name, machine.id.as_str())) {
                    id.host = Some(current_names.get(host).copied().unwrap_or(host).to_owned());
                }
            }
            ids.push(id);
        }

        assign_unnamed(&receipts, &mut ids);
        ids
    }
}

/// Returns the last good backup of each writer in `series`, if an earlier release made it. The contents of such a
/// backup are only known once its archive is read. `series` is sorted oldest first, and the result newest first.
pub fn last_without_baseline<'r>(series: impl DoubleEndedIterator<Item = &'r Receipt>) -> Vec<&'r Receipt> {
    let mut last: Vec<&Receipt> = Vec::new();
    for receipt in series.rev().filter(|receipt| receipt.has_passed()) {
        if !last.iter().any(|newer| newer.has_same_writer(receipt)) {
            last.push(receipt);
        }
    }
    last.retain(|receipt| receipt.baseline.is_none());
    last
}

/// Assigns each receipt that names no machine to the series of a host. Such receipts come from the first release.
///
/// A host claims these receipts with `owns_unnamed` if it was the first to continue their series. Without a claim,
/// every host that writes a series of that name is a candidate. The receipts are only assigned if there is exactly one
/// candidate, and otherwise remain a separate series.
fn assign_unnamed(receipts: &[&Receipt], ids: &mut [SeriesId]) {
    let unnamed: BTreeSet<SeriesId> = ids.iter().filter(|id| id.machine.is_none()).cloned().collect();
    for orphan in unnamed {
        let mut writers = BTreeSet::new();
        let mut claimants = BTreeSet::new();
        for (receipt, id) in receipts.iter().zip(ids.iter()) {
            let Some(machine) = &receipt.machine else { continue };
            if id.name == orphan.name && id.plan_entry == orphan.plan_entry {
                writers.insert(id);
                if machine.owns_unnamed {
                    claimants.insert(id);
                }
            }
        }

        let candidates = if claimants.is_empty() { writers } else { claimants };
        if candidates.len() != 1 {
            continue;
        }
        let Some(owner) = candidates.first().copied().cloned() else { continue };
        for id in ids.iter_mut().filter(|id| **id == orphan) {
            id.clone_from(&owner);
        }
    }
}

impl SeriesId {
    /// Whether a failed run that was recorded as `other` may belong to this series. Such a run does not always know its
    /// machine.
    pub fn may_include(&self, other: &Self) -> bool {
        let is_unknown = self.machine.is_none() || other.machine.is_none();
        let is_same_host = self.machine == other.machine && self.host == other.host;
        self.name == other.name && self.plan_entry == other.plan_entry && (is_unknown || is_same_host)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::Machine;

    fn receipt(series: &str, machine: Option<(&str, bool)>) -> Receipt {
        let mut receipt = Receipt::new("swarm", Timestamp::UNIX_EPOCH);
        receipt.family = series.to_owned();
        receipt.machine = machine.map(|(id, owns_unnamed)| Machine {
            id: id.to_owned(),
            host: "web".to_owned(),
            owns_unnamed,
            ..Machine::default()
        });
        receipt
    }

    fn id(name: &str, machine: &str) -> SeriesId {
        SeriesId { machine: Some(machine.to_owned()), ..SeriesId::from(name) }
    }

    #[test]
    fn receipts_without_a_machine_belong_to_the_first_that_continues_them() {
        let receipts = [
            receipt("a", None),
            receipt("a", Some(("one", true))),
            receipt("a", Some(("two", false))),
            receipt("b", None),
        ];
        let ids = SeriesDecisions::default().ids(receipts.iter());
        assert_eq!(ids, [id("a", "one"), id("a", "one"), id("a", "two"), SeriesId::from("b")]);
    }

    #[test]
    fn decisions_join_machines_and_names() {
        let mut decisions = SeriesDecisions::default();
        let machines = ["one", "two"].map(str::to_owned).into();
        decisions.series.insert("new".to_owned(), Decision { machines, ..Decision::default() });
        let continued_as = Some("new".to_owned());
        decisions.series.insert("old".to_owned(), Decision { continued_as, ..Decision::default() });
        let receipts = [
            receipt("new", Some(("one", false))),
            receipt("old", Some(("two", false))),
            receipt("old", Some(("three", false))),
        ];
        assert_eq!(decisions.ids(receipts.iter()), [id("new", "one"), id("new", "one"), id("new", "three")]);
        // A cycle of renames is ignored.
        decisions.series.get_mut("new").unwrap().continued_as = Some("old".to_owned());
        assert_eq!(decisions.current_name("old"), "old");
        let json = serde_json::to_string(&decisions).unwrap();
        assert_eq!(serde_json::from_str::<SeriesDecisions>(&json).unwrap(), decisions);
    }
}

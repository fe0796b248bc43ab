//! Groups backups into series, and stores the user's decisions about them.
//!
//! Hosts can share a name, clones share a machine identifier, and a restored cluster keeps its identifiers. A series is
//! therefore identified by its name together with the machine and host that write it.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Lineages, Receipt, Tool};

/// A series of backups.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct SeriesId {
    /// Its name, the `family` of the receipts.
    pub name: String,
    /// Digest of the identifier of the machine that writes it; `None` if several machines may do so.
    pub machine: Option<String>,
    /// The current name of the host, if several hosts write the series with one machine identifier.
    pub host: Option<String>,
    /// The entry of a plan, if several entries share the name of the series.
    pub plan_entry: Option<String>,
}

/// A series that belongs to all machines.
impl From<&str> for SeriesId {
    fn from(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::default() }
    }
}

/// What people have decided about the series in a folder. It lies beside the receipts. A field with a typing error must not be overlooked: it may
/// hold an archive.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SeriesDecisions {
    #[serde(default)]
    tool: Tool,
    /// By the name of the series.
    #[serde(default)]
    pub series: BTreeMap<String, Decision>,
    /// Held archives, each with the reason. Each also has a hold file; earlier releases read only this list.
    #[serde(default)]
    pub held: BTreeMap<String, String>,
}

/// What holds for one series.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Decision {
    /// Machines that continue each other's backups.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub machines: BTreeSet<String>,
    /// The name under which the series goes on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub continued_as: Option<String>,
    /// When it was ended: nobody expects new backups.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ended: Option<Timestamp>,
    /// Identifiers of secrets that are no longer needed. Earlier releases know only this form of an acceptance, which
    /// does not say when it was given. It is ignored if there is an [`Acceptance`].
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub released_secrets: BTreeSet<String>,
    /// The last change of host or secret that the user has accepted. It is stored in
    /// [`SeriesDecisions::ACCEPTANCES_FILE`].
    #[serde(skip)]
    pub accepted: Option<Acceptance>,
}

/// The user's consent that archives of one host and secret replace certain older archives.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Acceptance {
    /// The host that wrote the newest archive when the change was accepted.
    pub host: Option<String>,
    /// The identifier of the secrets of that archive.
    pub secret: String,
    /// The archives of other hosts or secrets that existed then. The time tells an archive from a later one that reuses
    /// its name.
    pub archives: BTreeMap<String, Timestamp>,
}

impl Acceptance {
    /// Whether the archive of `receipt` may be replaced.
    pub fn covers(&self, receipt: &Receipt) -> bool {
        self.archives.get(&receipt.archive) == Some(&receipt.created)
    }
}

/// The lineages of each series name and machine identifier.
type LineagesByMachine<'r> = BTreeMap<(&'r str, &'r str), Lineages<'r>>;

impl SeriesDecisions {
    /// Name of the file.
    pub const FILE: &str = ".veritar-series.json";

    /// Name of the file with the acceptances, by series. They have a file of their own because earlier releases, which
    /// may share the directory, reject unknown fields in [`Self::FILE`].
    pub const ACCEPTANCES_FILE: &str = ".veritar-accepted.json";

    /// The content of [`Self::ACCEPTANCES_FILE`].
    pub fn acceptances(&self) -> BTreeMap<&str, &Acceptance> {
        self.series.iter().filter_map(|(name, decision)| Some((name.as_str(), decision.accepted.as_ref()?))).collect()
    }

    /// Adds the content of [`Self::ACCEPTANCES_FILE`].
    pub fn add_acceptances(&mut self, acceptances: BTreeMap<String, Acceptance>) {
        for (name, acceptance) in acceptances {
            self.series.entry(name).or_default().accepted = Some(acceptance);
        }
    }

    /// The decision on a series; the default if there is none.
    pub fn on(&self, name: &str) -> Decision {
        self.series.get(name).cloned().unwrap_or_default()
    }

    /// The name under which a series goes on, which is its own if nobody has decided otherwise.
    pub fn current_name<'a>(&'a self, name: &'a str) -> &'a str {
        let mut current = name;
        // The file can be edited by hand, and lead from a name back to itself.
        for _ in 0..=self.series.len() {
            match self.series.get(current).and_then(|decision| decision.continued_as.as_deref()) {
                Some(next) => current = next,
                None => return current,
            }
        }
        name
    }

    /// Records that the newest archive of the series `name` replaces those of other machines, hosts and secrets.
    pub fn accept(&mut self, name: &str, receipts: &[Receipt]) {
        let name = self.current_name(name).to_owned();
        let receipts: Vec<&Receipt> =
            receipts.iter().filter(|receipt| self.current_name(&receipt.family) == name).collect();
        let Some(newest) = receipts.iter().max_by_key(|receipt| self.writing_order(receipt)) else { return };

        let differs = |receipt: &&&Receipt| receipt.host() != newest.host() || !newest.secret_opens(receipt);
        let replaced = receipts.iter().filter(differs);
        let acceptance = Acceptance {
            host: newest.host().map(str::to_owned),
            secret: newest.secret_id().into_owned(),
            archives: replaced.map(|receipt| (receipt.archive.clone(), receipt.created)).collect(),
        };

        let decision = self.series.entry(name).or_default();
        decision.machines = receipts.iter().filter_map(|receipt| Some(receipt.machine.as_ref()?.id.clone())).collect();
        decision.released_secrets = receipts.iter().map(|receipt| receipt.stored_secret_id().to_owned()).collect();
        decision.released_secrets.remove(newest.stored_secret_id());
        decision.accepted = Some(acceptance);
    }

    /// The acceptance that covers the archive of `receipt`, if there is one.
    pub fn acceptance_of(&self, receipt: &Receipt) -> Option<&Acceptance> {
        let acceptance = self.series.get(self.current_name(&receipt.family))?.accepted.as_ref()?;
        acceptance.covers(receipt).then_some(acceptance)
    }

    /// The host whose backup `receipt` counts as: the host that wrote it, or the one that the user accepted instead.
    pub fn host_of<'a>(&'a self, receipt: &'a Receipt) -> Option<&'a str> {
        let own = receipt.host()?;
        let accepted = self.acceptance_of(receipt).and_then(|acceptance| acceptance.host.as_deref());
        Some(accepted.unwrap_or(own))
    }

    /// Sorts the backups of a series as they were written. Times are not used first, because clocks can be set back.
    /// Each family has its own sequence numbers, so a family that was continued under another name comes first.
    fn writing_order(&self, receipt: &Receipt) -> (bool, u64, Timestamp) {
        let has_current_name = self.current_name(&receipt.family) == receipt.family;
        (has_current_name, receipt.sequence, receipt.created)
    }

    /// The lineages of the hosts that wrote `receipts`, by series name and machine identifier.
    pub fn lineages<'r>(&'r self, receipts: impl Iterator<Item = &'r Receipt>) -> LineagesByMachine<'r> {
        // A run that was refused has no sequence number. An archive whose host was replaced says nothing about the
        // hosts that are left.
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

    /// The identifier that stands for `machine` and for all machines that were joined with it.
    fn joined_machine<'a>(&'a self, name: &str, machine: &'a str) -> &'a str {
        match self.series.get(name) {
            Some(decision) if decision.machines.contains(machine) => {
                decision.machines.first().map_or(machine, String::as_str)
            }
            _ => machine,
        }
    }

    /// The series of each receipt.
    pub fn ids<'r>(&self, receipts: impl Iterator<Item = &'r Receipt>) -> Vec<SeriesId> {
        let receipts: Vec<&Receipt> = receipts.collect();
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

/// Gives the receipts without a machine to the host that continued them first, or else to the only host that writes a
/// series of their name. If there are several candidates, the receipts remain a series of their own.
fn assign_unnamed(receipts: &[&Receipt], ids: &mut [SeriesId]) {
    let unnamed: BTreeSet<SeriesId> = ids.iter().filter(|id| id.machine.is_none()).cloned().collect();
    for orphan in unnamed {
        let (mut writers, mut claimants) = (BTreeSet::new(), BTreeSet::new());
        for (receipt, id) in receipts.iter().zip(ids.iter()) {
            let Some(machine) = &receipt.machine else { continue };
            if id.name == orphan.name && id.plan_entry == orphan.plan_entry {
                writers.insert(id);
                claimants.extend(machine.owns_unnamed.then_some(id));
            }
        }

        let candidates = if claimants.is_empty() { writers } else { claimants };
        let Some(owner) = candidates.first().filter(|_| candidates.len() == 1).map(|id| (*id).clone()) else {
            continue;
        };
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

    fn receipt(family: &str, machine: Option<(&str, bool)>) -> Receipt {
        let mut receipt = Receipt::new("swarm", Timestamp::UNIX_EPOCH);
        receipt.family = family.to_owned();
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
        // A circle changes nothing.
        decisions.series.get_mut("new").unwrap().continued_as = Some("old".to_owned());
        assert_eq!(decisions.current_name("old"), "old");
        let json = serde_json::to_string(&decisions).unwrap();
        assert_eq!(serde_json::from_str::<SeriesDecisions>(&json).unwrap(), decisions);
    }
}

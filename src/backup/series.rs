//! Finds the series that a new backup continues, and warns when the host that writes it has changed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use jiff::{SignedDuration, Timestamp};
use veritar_core::{escaped_path, escaped_short, hex};
use veritar_verify::document::{Boot, FIRST_LINEAGE, Lineages, Machine, Receipt, SeriesId, Succession};

use crate::naming::hostname;
use crate::publish::History;

/// The number of former host names in a receipt. A clone is recognised by its name after its receipts are pruned, so
/// this is also the size of the largest group of clones that can be told apart in that way.
const MAX_FORMER_HOSTS: usize = 100;

/// The clocks of two machines can differ by this much.
const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_mins(5);

/// See [`BackupContext::machine`](crate::BackupContext).
pub(crate) fn this_machine() -> Option<Machine> {
    let identifier = std::fs::read("/etc/machine-id").unwrap_or_default();
    let identifier = identifier.trim_ascii();
    // Its manual page asks not to publish the identifier itself.
    (identifier.len() == 32).then(|| Machine {
        id: digest("machine", &[identifier]),
        host: hostname(),
        boot: this_boot(),
        ..Machine::default()
    })
}

fn this_boot() -> Option<Boot> {
    let identifier = std::fs::read("/proc/sys/kernel/random/boot_id").ok()?;
    let statistics = std::fs::read_to_string("/proc/stat").ok()?;
    let seconds = statistics.lines().find_map(|line| line.strip_prefix("btime "))?.trim().parse().ok()?;
    Some(Boot { id: digest("boot", &[identifier.trim_ascii()]), started: Timestamp::from_second(seconds).ok()? })
}

/// The series of a new backup.
#[derive(Debug)]
pub struct JoinedSeries {
    /// Identifies the series.
    pub id: SeriesId,
    /// The receipts of the earlier backups, in the order of their sequence numbers.
    pub receipts: Vec<Receipt>,
}

/// Finds the series that the backup of `receipt` continues. Sets the family, sequence number and machine of the
/// receipt, and adds warnings about other series that may hold the same data.
pub fn join_series(
    receipt: &mut Receipt,
    machine: Option<Machine>,
    history: &History,
    directory: &Path,
) -> JoinedSeries {
    receipt.machine = None;
    match machine {
        Some(machine) => place_host(receipt, machine, history, directory),
        None => set_family(receipt, &receipt.family.clone(), history),
    }

    let mut ids = history.decisions.ids(history.receipts.iter().chain([&*receipt]));
    let id = ids.pop().unwrap_or_default();
    let (own, others): (Vec<_>, Vec<_>) = history.receipts.iter().zip(&ids).partition(|(_, other)| **other == id);

    if let Some(machine) = &mut receipt.machine {
        machine.owns_unnamed = own.iter().any(|(own, _)| own.machine.as_ref().is_none_or(|own| own.owns_unnamed));
    }
    warn_about_other_series(receipt, &id, &others, history, directory);

    let mut receipts: Vec<Receipt> = own.into_iter().map(|(own, _)| own.clone()).collect();
    receipts.sort_by(|one, other| one.order_in_series().cmp(&other.order_in_series()));
    JoinedSeries { id, receipts }
}

fn set_family(receipt: &mut Receipt, family: &str, history: &History) {
    history.decisions.current_name(family).clone_into(&mut receipt.family);
    receipt.sequence = history.next_sequence(&receipt.family);
}

/// Decides whether this host continues a lineage, under its present name or a former one, or starts a new lineage.
fn place_host(receipt: &mut Receipt, mut machine: Machine, history: &History, directory: &Path) {
    let decisions = &history.decisions;
    let all_lineages = decisions.lineages(history.receipts.iter());
    let own_family = decisions.current_name(&receipt.family).to_owned();
    let candidates: Vec<(&str, &Lineages<'_>)> = candidate_families(receipt, &machine, history)
        .into_iter()
        .filter_map(|family| Some((family, all_lineages.get(&(family, machine.id.as_str()))?)))
        .collect();

    let known = candidates.iter().find(|(_, lineages)| lineages.last_backup_of(&machine.host).is_some());
    let only = candidates.first().filter(|_| candidates.len() == 1);
    let succession = match known.or(only) {
        Some((_, lineages)) => lineages.succession(&machine.host),
        None if candidates.is_empty() => Succession::First,
        None => Succession::OtherHost,
    };
    let succession = match succession {
        Succession::Renamed(last) if was_running_during(&machine, last.machine, last.receipt) => Succession::OtherHost,
        succession => succession,
    };

    // A host that is not a renamed one, and has no archives yet, starts the family that is named after it.
    let is_renamed = matches!(succession, Succession::Renamed(_));
    let continued = known.or(only.filter(|_| is_renamed));
    set_family(receipt, continued.map_or(&own_family, |(family, _)| family), history);
    let is_new_family = continued.is_none() && candidates.iter().all(|(family, _)| *family != own_family);
    machine.lineage = Some(if is_new_family { FIRST_LINEAGE } else { succession.lineage(receipt.sequence) });
    if let Some((_, lineages)) = continued {
        machine.former_hosts = former_hosts(&machine.host, succession, lineages);
    }

    let (directory, name) = (escaped_path(directory), escaped_short(receipt.family.as_bytes()));
    let host = &machine.host;
    match succession {
        Succession::Renamed(last) => receipt.add_warning(format!(
            "the host name changed from {previous} to {host}, so this backup continues the series {name}; veritar keeps \
             the newest archive of {previous} in case that is another host with the same machine identifier; if the \
             host was renamed, run `veritar series {directory} --accept {name}`",
            previous = last.machine.host,
        )),
        Succession::OtherHost if is_new_family => receipt.add_warning(format!(
            "another host with the same machine identifier writes to this directory, so {host} starts its own series, \
             {name}; if the hosts are clones, give each its own /etc/machine-id"
        )),
        Succession::First | Succession::Continues(_) | Succession::OtherHost => {}
    }
    receipt.machine = Some(machine);
}

/// The families that this machine has written for the same backup under any host name. The family that is named after
/// the present host comes first.
fn candidate_families<'h>(receipt: &Receipt, machine: &Machine, history: &'h History) -> Vec<&'h str> {
    let decisions = &history.decisions;
    let own_family = decisions.current_name(&receipt.family);
    let pattern = FamilyPattern::of(receipt, &machine.host);
    let mut families = Vec::new();
    for other in history.receipts.iter().rev().filter(|other| other.product == receipt.product) {
        let Some(other_machine) = other.machine.as_ref().filter(|other| other.id == machine.id) else { continue };
        let family = decisions.current_name(&other.family);
        if families.contains(&family) {
            continue;
        }
        if family == own_family {
            families.insert(0, family);
        } else if pattern.as_ref().is_some_and(|pattern| pattern.matches(&other.family, other_machine)) {
            families.push(family);
        }
    }
    families
}

/// A family such as `command/HOST/shop` with the host name left open.
struct FamilyPattern<'a> {
    before: &'a str,
    host: &'a str,
    after: &'a str,
}

impl<'a> FamilyPattern<'a> {
    /// Returns `None` if the host name is not a part of the family. A later part, such as a path, may repeat the name.
    fn of(receipt: &'a Receipt, host: &'a str) -> Option<Self> {
        const SEPARATORS: [char; 2] = ['/', '-'];
        receipt.family.match_indices(host).find_map(|(start, _)| {
            let (before, rest) = receipt.family.split_at_checked(start)?;
            let after = rest.strip_prefix(host)?;
            let is_whole_part = before.ends_with(SEPARATORS) && (after.is_empty() || after.starts_with(SEPARATORS));
            is_whole_part.then_some(Self { before, host, after })
        })
    }

    /// Whether `family` is the same backup, named after a name that `writer` has or had.
    fn matches(&self, family: &str, writer: &Machine) -> bool {
        let Some(name) = family.strip_prefix(self.before).and_then(|rest| rest.strip_suffix(self.after)) else {
            return false;
        };
        if writer.host == name || writer.former_hosts.iter().any(|former| former == name) {
            return true;
        }
        // Earlier releases did not record former names. Slashes show which part of the family was a host name.
        let is_between_slashes = self.before.ends_with('/') && self.after.starts_with('/') && !name.contains('/');
        writer.lineage.is_none() && writer.host == self.host && is_between_slashes
    }
}

/// Whether `machine` was already running, with another kernel, when `writer` made the backup of `receipt`.
fn was_running_during(machine: &Machine, writer: &Machine, receipt: &Receipt) -> bool {
    let Some((boot, other_boot)) = machine.boot.as_ref().zip(writer.boot.as_ref()) else { return false };
    boot.id != other_boot.id && receipt.created.duration_since(boot.started) > CLOCK_TOLERANCE
}

/// The names that `host` had before. The first one always remains, because the family is named after it.
fn former_hosts(host: &str, succession: Succession<'_>, lineages: &Lineages<'_>) -> Vec<String> {
    let previous = match succession {
        Succession::Continues(last) | Succession::Renamed(last) => Some(last),
        Succession::First | Succession::OtherHost => lineages.last_backup_of(host),
    };
    let Some(previous) = previous else { return Vec::new() };

    let mut names = previous.machine.former_hosts.clone();
    for name in lineages.names_of(previous.lineage) {
        if name != host && !names.iter().any(|known| known == name) {
            names.push(name.to_owned());
        }
    }
    if names.len() > MAX_FORMER_HOSTS {
        names.drain(1..=names.len() - MAX_FORMER_HOSTS);
    }
    names
}

fn warn_about_other_series(
    receipt: &mut Receipt,
    series: &SeriesId,
    others: &[(&Receipt, &SeriesId)],
    history: &History,
    directory: &Path,
) {
    let mut other_hosts = BTreeSet::new();
    let mut replaced = BTreeMap::<&str, usize>::new();
    for (other, id) in others {
        if id.name != series.name {
            if is_of_same_host(receipt, other) && history.decisions.on(&id.name).ended.is_none() {
                *replaced.entry(&other.family).or_default() += 1;
            }
        } else if (&id.machine, &id.host) != (&series.machine, &series.host) {
            other_hosts.extend(id.host.as_deref().or(other.host()));
        }
    }

    let (directory, name) = (escaped_path(directory), escaped_short(series.name.as_bytes()));
    if !other_hosts.is_empty() {
        let hosts = other_hosts.into_iter().collect::<Vec<_>>().join(", ");
        receipt.add_warning(format!(
            "another machine ({hosts}) writes to the same series, {name}; its archives are neither counted nor deleted; if this machine \
             replaces it, run `veritar series {directory} --accept {name}`"
        ));
    }
    for (other, count) in replaced {
        let other = escaped_short(other.as_bytes());
        receipt.add_warning(format!(
            "archives of this host in another series, {other}: {count}; they are never deleted: if the cluster was replaced on purpose, \
             run `veritar series {directory} --end {other}`, and `veritar prune` when they are no longer needed"
        ));
    }
}

/// Whether both are backups of the same product on the same host.
fn is_of_same_host(receipt: &Receipt, other: &Receipt) -> bool {
    let machines = receipt.machine.as_ref().zip(other.machine.as_ref());
    let has_same_name = || receipt.facts.get("host").is_some_and(|host| other.facts.get("host") == Some(host));
    receipt.product == other.product && machines.is_none_or(|(own, other)| own.id == other.id) && has_same_name()
}

/// A short digest that identifies `parts` in a receipt without revealing them.
pub(crate) fn digest(purpose: &str, parts: &[&[u8]]) -> String {
    let mut hasher = blake3::Hasher::new_derive_key(&format!("veritar 2026-12-22 series {purpose}"));
    for part in parts {
        hasher.update(&(part.len() as u64).to_le_bytes()).update(part);
    }
    hex(hasher.finalize().as_bytes().first_chunk::<8>().unwrap_or(&[0; 8]))
}

//! Finds the series that a new backup continues, and warns when the host that writes it has changed.
//!
//! The name of a series often contains the host name, as in `command/HOST/shop`. A renamed host should continue its old
//! series, but a clone with the same `/etc/machine-id` must not. Receipts therefore record a *lineage*: a number that
//! stays the same when a host is renamed, and differs between clones. In a receipt, the name of the series is stored in
//! the field `family`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use jiff::{SignedDuration, Timestamp};
use veritar_core::{escaped_path, escaped_short, hex};
use veritar_verify::document::{Boot, FIRST_LINEAGE, Lineages, Machine, Receipt, SeriesId, Succession};

use crate::naming::hostname;
use crate::publish::History;

/// The maximum number of former host names in a receipt. Once the receipts of a clone are pruned, it is only recognised
/// by its name in this list, so this also limits how many clones can be told apart.
const MAX_FORMER_HOSTS: usize = 100;

/// The clocks of two machines can differ by this much.
const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_mins(5);

/// The number of hexadecimal digits in a valid `/etc/machine-id`.
const MACHINE_ID_DIGITS: usize = 32;

/// Identifies this machine. Returns `None` if it has no machine identifier, as in most containers.
pub(crate) fn this_machine() -> Option<Machine> {
    let identifier = std::fs::read("/etc/machine-id").unwrap_or_default();
    let identifier = identifier.trim_ascii();
    if identifier.len() != MACHINE_ID_DIGITS {
        return None;
    }

    // The manual page machine-id(5) asks programs not to expose the identifier, so receipts only contain a digest.
    Some(Machine { id: digest("machine", &[identifier]), host: hostname(), boot: this_boot(), ..Machine::default() })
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
    /// The identity of the series.
    pub id: SeriesId,
    /// The receipts of the earlier backups, in the order of their sequence numbers.
    pub receipts: Vec<Receipt>,
}

/// Finds the series that the backup of `receipt` continues. Sets the series name, sequence number and machine in the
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
        None => set_series(receipt, &receipt.family.clone(), history),
    }

    // The new receipt is added at the end, so the last identifier is that of its series.
    let mut ids = history.decisions.ids(history.receipts.iter().chain([&*receipt]));
    let id = ids.pop().unwrap_or_default();
    let mut receipts: Vec<Receipt> = Vec::new();
    let mut others = Vec::new();
    for (earlier, earlier_id) in history.receipts.iter().zip(&ids) {
        if *earlier_id == id {
            receipts.push(earlier.clone());
        } else {
            others.push((earlier, earlier_id));
        }
    }

    // Receipts without a machine belong to the first machine that continues their series.
    if let Some(machine) = &mut receipt.machine {
        machine.owns_unnamed =
            receipts.iter().any(|earlier| earlier.machine.as_ref().is_none_or(|writer| writer.owns_unnamed));
    }
    warn_about_other_series(receipt, &id, &others, history, directory);

    receipts.sort_by(|first, second| first.order_in_series().cmp(&second.order_in_series()));
    JoinedSeries { id, receipts }
}

/// Sets the series name and the next sequence number in `receipt`. The user may have renamed the series.
fn set_series(receipt: &mut Receipt, series_name: &str, history: &History) {
    history.decisions.current_name(series_name).clone_into(&mut receipt.family);
    receipt.sequence = history.next_sequence(&receipt.family);
}

/// Decides whether this host continues a lineage, under its present name or a former one, or starts a new lineage.
fn place_host(receipt: &mut Receipt, mut machine: Machine, history: &History, directory: &Path) {
    let decisions = &history.decisions;
    let all_lineages = decisions.lineages(history.receipts.iter());
    let own_series_name = decisions.current_name(&receipt.family).to_owned();
    let candidates: Vec<(&str, &Lineages<'_>)> = candidate_series(receipt, &machine, history)
        .into_iter()
        .filter_map(|series_name| Some((series_name, all_lineages.get(&(series_name, machine.id.as_str()))?)))
        .collect();

    let written_by_this_host = candidates.iter().find(|(_, lineages)| lineages.last_backup_of(&machine.host).is_some());
    let only_candidate = if candidates.len() == 1 { candidates.first() } else { None };
    let succession = match written_by_this_host.or(only_candidate) {
        Some((_, lineages)) => lineages.succession(&machine.host),
        None if candidates.is_empty() => Succession::First,
        None => Succession::OtherHost,
    };
    let succession = match succession {
        Succession::Renamed(last) if was_running_during(&machine, last.machine, last.receipt) => Succession::OtherHost,
        succession => succession,
    };

    // The backup continues a series if this host name has written to it before, or if the host was renamed. Otherwise,
    // it starts the series that is named after this host.
    let is_renamed = matches!(succession, Succession::Renamed(_));
    let continued = if is_renamed { written_by_this_host.or(only_candidate) } else { written_by_this_host };
    set_series(receipt, continued.map_or(&own_series_name, |(series_name, _)| series_name), history);
    let is_new_series =
        continued.is_none() && candidates.iter().all(|(series_name, _)| *series_name != own_series_name);
    machine.lineage = Some(if is_new_series { FIRST_LINEAGE } else { succession.lineage(receipt.sequence) });
    if let Some((_, lineages)) = continued {
        machine.former_hosts = former_hosts(&machine.host, succession, lineages);
    }

    let directory = escaped_path(directory);
    let name = escaped_short(receipt.family.as_bytes());
    let host = &machine.host;
    match succession {
        Succession::Renamed(last) => receipt.add_warning(format!(
            "the host name changed from {previous} to {host}, so this backup continues the series {name}; veritar keeps \
             the newest archive of {previous} in case that is another host with the same machine identifier; if the \
             host was renamed, run `veritar series {directory} --accept {name}`",
            previous = last.machine.host,
        )),
        Succession::OtherHost if is_new_series => receipt.add_warning(format!(
            "another host with the same machine identifier writes to this directory, so {host} starts its own series, \
             {name}; if the hosts are clones, give each its own /etc/machine-id"
        )),
        Succession::First | Succession::Continues(_) | Succession::OtherHost => {}
    }
    receipt.machine = Some(machine);
}

/// Returns the names of the series to which this machine has written the same backup under any host name. The series
/// that is named after the current host comes first.
fn candidate_series<'h>(receipt: &Receipt, machine: &Machine, history: &'h History) -> Vec<&'h str> {
    let decisions = &history.decisions;
    let own_series_name = decisions.current_name(&receipt.family);
    let pattern = SeriesPattern::of(receipt, &machine.host);
    let mut series_names = Vec::new();
    for other in history.receipts.iter().rev().filter(|other| other.product == receipt.product) {
        let Some(other_machine) = other.machine.as_ref().filter(|other| other.id == machine.id) else { continue };
        let series_name = decisions.current_name(&other.family);
        if series_names.contains(&series_name) {
            continue;
        }
        if series_name == own_series_name {
            series_names.insert(0, series_name);
        } else if pattern.as_ref().is_some_and(|pattern| pattern.matches(&other.family, other_machine)) {
            series_names.push(series_name);
        }
    }
    series_names
}

/// A series name such as `command/HOST/shop`, split around the host name.
struct SeriesPattern<'a> {
    before: &'a str,
    host: &'a str,
    after: &'a str,
}

impl<'a> SeriesPattern<'a> {
    /// Splits the name of the receipt's series at the first occurrence of `host` between separators. A later part, such
    /// as a path, may repeat the host name. Returns `None` if there is no such occurrence.
    fn of(receipt: &'a Receipt, host: &'a str) -> Option<Self> {
        const SEPARATORS: [char; 2] = ['/', '-'];
        receipt.family.match_indices(host).find_map(|(start, _)| {
            let (before, rest) = receipt.family.split_at_checked(start)?;
            let after = rest.strip_prefix(host)?;
            let is_whole_part = before.ends_with(SEPARATORS) && (after.is_empty() || after.starts_with(SEPARATORS));
            is_whole_part.then_some(Self { before, host, after })
        })
    }

    /// Returns whether `series_name` equals this pattern with a current or former host name of `writer` in it.
    fn matches(&self, series_name: &str, writer: &Machine) -> bool {
        let Some(name) = series_name.strip_prefix(self.before).and_then(|rest| rest.strip_suffix(self.after)) else {
            return false;
        };
        if writer.host == name || writer.former_hosts.iter().any(|former| former == name) {
            return true;
        }
        // Earlier releases did not record former host names. For their receipts, any text between the same two slashes
        // counts as a host name.
        let is_between_slashes = self.before.ends_with('/') && self.after.starts_with('/') && !name.contains('/');
        writer.lineage.is_none() && writer.host == self.host && is_between_slashes
    }
}

/// Returns whether `machine` was already running when `writer` made the backup of `receipt` under a different boot ID.
/// In that case, they are two machines and not one that was renamed.
fn was_running_during(machine: &Machine, writer: &Machine, receipt: &Receipt) -> bool {
    let Some((boot, other_boot)) = machine.boot.as_ref().zip(writer.boot.as_ref()) else { return false };
    boot.id != other_boot.id && receipt.created.duration_since(boot.started) > CLOCK_TOLERANCE
}

/// Returns the names that `host` had before. If there are too many, the first one is still kept, because the series is
/// named after it.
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

/// Warns if another machine writes a series of the same name, or if this host has archives in another series.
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

    let directory = escaped_path(directory);
    let name = escaped_short(series.name.as_bytes());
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

/// Returns whether both receipts are for backups of the same product on the same host.
fn is_of_same_host(receipt: &Receipt, other: &Receipt) -> bool {
    let machines = receipt.machine.as_ref().zip(other.machine.as_ref());
    let has_same_name = || receipt.facts.get("host").is_some_and(|host| other.facts.get("host") == Some(host));
    receipt.product == other.product && machines.is_none_or(|(first, second)| first.id == second.id) && has_same_name()
}

/// Returns a short digest that identifies `parts` in a receipt without revealing them.
pub(crate) fn digest(purpose: &str, parts: &[&[u8]]) -> String {
    let mut hasher = blake3::Hasher::new_derive_key(&format!("veritar 2026-12-22 series {purpose}"));
    for part in parts {
        hasher.update(&(part.len() as u64).to_le_bytes()).update(part);
    }
    hex(hasher.finalize().as_bytes().first_chunk::<8>().unwrap_or(&[0; 8]))
}

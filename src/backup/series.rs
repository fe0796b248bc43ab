//! Finds the series that a new backup continues, and warns when the host that writes it has changed.
//!
//! The name of a series often contains the host name, as in `command/HOST/shop`. A renamed host should continue its old
//! series, but a clone with the same `/etc/machine-id` must not. Receipts therefore record a *lineage*, which is one
//! host under all the names that it has had. A renamed host keeps the number of its lineage, and a clone gets a new
//! number.
//!
//! In a receipt, the name of the series is stored in the field `family`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use jiff::{SignedDuration, Timestamp};
use veritar_core::known::recorded;
use veritar_core::{PrintedCommand, escaped_short, hex};
use veritar_history::document::{
    Acceptance, ArchiveDecisions, Boot, FIRST_LINEAGE, Lineages, Machine, Receipt, RunFinding, SeriesId, Succession,
};

use crate::naming::hostname;
use crate::publish::StoredReceipts;

/// The maximum number of former host names in a receipt. The list helps to detect clones, even after the older receipts
/// are pruned: if `web1` seems renamed to `web2` but then writes another backup, `web2` must be a clone.
const MAX_FORMER_HOSTS: usize = 100;

/// The time by which the boots of two hosts must overlap to prove that both ran at once. A shorter overlap may only be
/// a difference between their clocks.
const BOOT_OVERLAP_TOLERANCE: SignedDuration = SignedDuration::from_mins(5);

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
    /// The last change that the user has accepted.
    pub acceptance: Option<Acceptance>,
    /// The user's decisions about single archives.
    pub archive_decisions: ArchiveDecisions,
}

/// Finds the series that the backup of `receipt` continues. Sets the series name, sequence number and machine in the
/// receipt, and adds warnings about other series that may hold the same data.
pub fn join_series(
    receipt: &mut Receipt,
    machine: Option<Machine>,
    history: &StoredReceipts,
    directory: &Path,
) -> JoinedSeries {
    receipt.machine = None;
    match machine {
        Some(machine) => place_host(receipt, machine, history, directory),
        None => set_series(receipt, &receipt.family.clone(), history),
    }

    let (id, earlier_ids) = series_ids(receipt, history);
    let mut receipts: Vec<Receipt> = Vec::new();
    let mut others = Vec::new();
    for (earlier, earlier_id) in history.receipts.iter().zip(&earlier_ids) {
        if *earlier_id == id {
            receipts.push(earlier.clone());
        } else {
            others.push((earlier, earlier_id));
        }
    }

    // Some receipts do not name the machine that wrote them, for example because it had no machine identifier. They
    // count as backups of the first machine that continues their series, which sets `owns_unnamed` in its receipt.
    // That receipt will be pruned one day, so every later receipt of the machine repeats the flag.
    if let Some(machine) = &mut receipt.machine {
        let has_unnamed = receipts.iter().any(|earlier| earlier.machine.is_none());
        let has_adopted =
            receipts.iter().filter_map(|earlier| earlier.machine.as_ref()).any(|writer| writer.owns_unnamed);
        machine.owns_unnamed = has_unnamed || has_adopted;
    }
    if let Some(competitor) = history.decisions.competitor(receipt, receipts.iter()) {
        warn_about_competitor(receipt, competitor, directory);
    }
    warn_about_other_machines(receipt, &id, &others, directory);
    warn_about_abandoned_series(receipt, &id, &others, history, directory);

    receipts.sort_by(|first, second| first.order_in_series().cmp(&second.order_in_series()));
    let archive_decisions = history.decisions.archives.clone();
    JoinedSeries { acceptance: history.decisions.on(&id.name).accepted, archive_decisions, id, receipts }
}

/// Returns the series of the new `receipt`, and the series of each receipt in `history`. They are computed together,
/// because the series of one receipt can depend on the other receipts.
fn series_ids(receipt: &Receipt, history: &StoredReceipts) -> (SeriesId, Vec<SeriesId>) {
    let mut ids = history.decisions.ids(history.receipts.iter().chain([receipt]));
    let new_id = ids.pop().unwrap_or_default();
    (new_id, ids)
}

/// Sets the series name and the next sequence number in `receipt`. The user may have renamed the series.
fn set_series(receipt: &mut Receipt, series_name: &str, history: &StoredReceipts) {
    history.decisions.current_name(series_name).clone_into(&mut receipt.family);
    receipt.sequence = history.next_sequence(&receipt.family);
}

/// A series that the new backup may continue, with the hosts that have written it under this machine identifier.
#[derive(Clone, Copy)]
struct Candidate<'h> {
    series_name: &'h str,
    lineages: &'h Lineages<'h>,
}

/// The place of this host among the earlier hosts with the same machine identifier.
struct Placement<'h> {
    /// Whether this host is the first one, the same as before, a renamed one, or another one.
    succession: Succession<'h>,
    /// The series that the backup continues. If it is `None`, the backup goes to the series named after this host.
    continued: Option<Candidate<'h>>,
}

impl<'h> Placement<'h> {
    fn choose(candidates: &[Candidate<'h>], machine: &Machine) -> Self {
        // A host name that has written to a series before stays with that series.
        for candidate in candidates {
            if candidate.lineages.last_backup_of(&machine.host).is_some() {
                return Self { succession: candidate.lineages.succession(&machine.host), continued: Some(*candidate) };
            }
        }

        // The host name is new. It only counts as a rename if there is exactly one series that it could continue.
        let only = match candidates {
            [] => return Self { succession: Succession::First, continued: None },
            [only] => *only,
            _ => return Self { succession: Succession::OtherHost, continued: None },
        };
        match only.lineages.succession(&machine.host) {
            Succession::Renamed(last) if ran_at_the_same_time(machine, last.machine, last.receipt.created) => {
                Self { succession: Succession::OtherHost, continued: None }
            }
            succession @ Succession::Renamed(_) => Self { succession, continued: Some(only) },
            succession => Self { succession, continued: None },
        }
    }
}

/// Chooses the series and the lineage of a backup that `machine` writes, and records both in `receipt`.
fn place_host(receipt: &mut Receipt, mut machine: Machine, history: &StoredReceipts, directory: &Path) {
    let all_lineages = history.decisions.lineages(history.receipts.iter());
    let mut candidates = Vec::new();
    for series_name in candidate_series(receipt, &machine, history) {
        if let Some(lineages) = all_lineages.get(&(series_name, machine.id.as_str())) {
            candidates.push(Candidate { series_name, lineages });
        }
    }
    let Placement { succession, continued } = Placement::choose(&candidates, &machine);

    let is_new_series = if let Some(continued) = continued {
        set_series(receipt, continued.series_name, history);
        machine.former_hosts = former_hosts(&machine.host, succession, continued.lineages);
        false
    } else {
        let own_series_name = history.decisions.current_name(&receipt.family).to_owned();
        set_series(receipt, &own_series_name, history);
        candidates.iter().all(|candidate| candidate.series_name != own_series_name)
    };
    machine.lineage = Some(if is_new_series { FIRST_LINEAGE } else { succession.lineage(receipt.sequence) });

    let accept = PrintedCommand::new("series").path(directory).option("--accept", &receipt.family);
    let name = escaped_short(receipt.family.as_bytes());
    let host = &machine.host;
    match succession {
        Succession::Renamed(last) => receipt.add_warning(RunFinding::retention(format!("former host {}", last.machine.host), format!(
            "the host name changed from {previous} to {host}, so this backup continues the series {name}; veritar keeps \
             the newest archive of {previous} in case that is another host with the same machine identifier; if the \
             host was renamed, run `{accept}`",
            previous = last.machine.host,
        ))),
        Succession::OtherHost if is_new_series => receipt.add_warning(RunFinding::retention("cloned host", format!(
            "another host with the same machine identifier writes to this directory, so {host} starts its own series, \
             {name}; if the hosts are clones, give each its own /etc/machine-id"
        ))),
        Succession::First | Succession::Continues(_) | Succession::OtherHost => {}
    }
    receipt.machine = Some(machine);
}

/// Returns the existing series of this machine identifier that the backup may continue. For `command/web2/shop`, these
/// are that series itself, which comes first, and series that differ only in the host name, such as
/// `command/web1/shop`.
fn candidate_series<'h>(receipt: &Receipt, machine: &Machine, history: &'h StoredReceipts) -> Vec<&'h str> {
    let decisions = &history.decisions;
    let own_series_name = decisions.current_name(&receipt.family);
    let pattern = SeriesPattern::of(receipt, &machine.host);
    let mut series_names = Vec::new();
    for other in history.receipts.iter().rev().filter(|other| other.product == receipt.product) {
        let Some(other_machine) = other.machine.as_ref().filter(|writer| writer.id == machine.id) else { continue };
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
    /// Splits the name of the receipt's series at `host`, which must be delimited by `/` or `-`. The first occurrence
    /// is used, because a path can repeat the name, as in `images/web1/srv/web1`. Returns `None` if there is none.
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

        // Earlier releases did not record former host names. If `web2` wrote to `command/web1/shop` with such a
        // release,
        // `web1` is taken for its former name. `name` must be one complete component of the series name for this.
        let is_from_earlier_release = writer.lineage.is_none();
        let is_one_component = self.before.ends_with('/') && self.after.starts_with('/') && !name.contains('/');
        let is_from_this_host = writer.host == self.host;
        is_from_earlier_release && is_from_this_host && is_one_component
    }
}

/// Returns whether two hosts were running at the same time, which rules out a rename. The kernel chooses a new boot ID
/// at every boot. If `other` made a backup with another boot ID while `machine` was already up, there were two kernels.
fn ran_at_the_same_time(machine: &Machine, other: &Machine, other_backup_time: Timestamp) -> bool {
    let (Some(boot), Some(other_boot)) = (&machine.boot, &other.boot) else { return false };
    boot.id != other_boot.id && other_backup_time.duration_since(boot.started) > BOOT_OVERLAP_TOLERANCE
}

/// Returns the names that `host` had before. The list begins with the oldest name.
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

    // If there are too many names, the oldest are dropped. The very first one stays, because the series is named after
    // it.
    while names.len() > MAX_FORMER_HOSTS {
        names.remove(1);
    }
    names
}

fn warn_about_competitor(receipt: &mut Receipt, competitor: &Receipt, directory: &Path) {
    let host = escaped_short(competitor.host().unwrap_or_default().as_bytes());
    let accept = PrintedCommand::new("series").path(directory).option("--accept", &receipt.family);
    let name = escaped_short(receipt.family.as_bytes());
    receipt.add_warning(RunFinding::retention(format!("competing host {host}"), format!(
        "another machine ({host}) also writes to the series {name}, so its newest backup may have outdated data; stop \
         the job on the replaced machine, make a backup on the other one, and then run \
         `{accept}`"
    )));
}

/// Warns if another machine writes a series of the same name. `others` are the receipts of all other series.
fn warn_about_other_machines(
    receipt: &mut Receipt,
    series: &SeriesId,
    others: &[(&Receipt, &SeriesId)],
    directory: &Path,
) {
    let mut other_hosts = BTreeSet::new();
    for (other, id) in others {
        let is_other_machine = id.machine != series.machine || id.host != series.host;
        if id.name == series.name && is_other_machine {
            other_hosts.extend(id.host.as_deref().or(other.host()));
        }
    }

    let accept = PrintedCommand::new("series").path(directory).option("--accept", &series.name);
    let name = escaped_short(series.name.as_bytes());
    if !other_hosts.is_empty() {
        let hosts = other_hosts.into_iter().collect::<Vec<_>>().join(", ");
        receipt.add_warning(RunFinding::retention(format!("other hosts {hosts}"), format!(
            "another machine ({hosts}) writes to the same series, {name}; its archives are neither counted nor deleted; if this machine \
             replaces it, run `{accept}`"
        )));
    }
}

/// Warns if this host has archives of the same product in another series, unless the user has ended that series. Such
/// archives remain when the host's cluster is replaced. `others` are the receipts of all other series.
fn warn_about_abandoned_series(
    receipt: &mut Receipt,
    series: &SeriesId,
    others: &[(&Receipt, &SeriesId)],
    history: &StoredReceipts,
    directory: &Path,
) {
    let mut archive_counts = BTreeMap::<&str, usize>::new();
    for (other, id) in others {
        let is_in_other_series = id.name != series.name && is_of_same_host(receipt, other);
        if is_in_other_series && history.decisions.on(&id.name).ended.is_none() {
            *archive_counts.entry(&other.family).or_default() += 1;
        }
    }

    for (other, count) in archive_counts {
        let end = PrintedCommand::new("series").path(directory).option("--end", other);
        let other = escaped_short(other.as_bytes());
        receipt.add_warning(RunFinding::retention(
            format!("other series {other}"),
            format!(
                "this host also has archives in the series {other} ({count} in total), which this backup \
             never deletes; if the cluster was replaced on purpose, run `{end}`, \
             and run `veritar prune` when they are no longer needed"
            ),
        ));
    }
}

/// Returns whether both receipts are for backups of the same product on the same host.
fn is_of_same_host(receipt: &Receipt, other: &Receipt) -> bool {
    let machines = receipt.machine.as_ref().zip(other.machine.as_ref());
    let may_be_same_machine = machines.is_none_or(|(first, second)| first.id == second.id);
    let has_same_name =
        receipt.facts.get(recorded::HOST).is_some_and(|host| other.facts.get(recorded::HOST) == Some(host));
    receipt.product == other.product && may_be_same_machine && has_same_name
}

/// Returns a short digest that identifies `parts` in a receipt without revealing them.
pub(crate) fn digest(purpose: &str, parts: &[&[u8]]) -> String {
    let mut hasher = blake3::Hasher::new_derive_key(&format!("veritar 2026-12-22 series {purpose}"));
    for part in parts {
        hasher.update(&(part.len() as u64).to_le_bytes()).update(part);
    }
    hex(hasher.finalize().as_bytes().first_chunk::<8>().unwrap_or(&[0; 8]))
}

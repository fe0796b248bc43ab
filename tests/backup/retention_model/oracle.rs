//! States what may be deleted, from the true state of the archives. It reads no receipt and calls no code of veritar.

use std::collections::BTreeSet;

use jiff::Timestamp;
use veritar_backup::Retention;

use super::world::{Archive, Dump, HOUR, World};

/// Checks the deletion of `deleted`. `world` has only the archives that are left.
pub fn check_deletion(deleted: &Archive, world: &World) -> Result<(), String> {
    if deleted.is_held {
        return Err(format!("{deleted:?} was deleted despite its hold"));
    }
    let is_intact = |archive: &Archive| !archive.is_rotten && !archive.is_moved;
    if world.archives.iter().any(|other| is_intact(other) && other.predecessor.as_ref() == Some(&deleted.name)) {
        return Err(format!("{deleted:?} was deleted although an incremental archive needs it"));
    }
    for tenant in &deleted.tenants {
        if !world
            .archives
            .iter()
            .any(|other| is_intact(other) && other.time > deleted.time && other.tenants.contains(tenant))
        {
            return Err(format!("{deleted:?} had the last copy of {tenant}"));
        }
    }
    let is_survivor = |other: &Archive| {
        let has_dump = deleted.dump != Dump::WithRows || other.dump == Dump::WithRows;
        let is_usable = is_intact(other) && other.predecessor.is_none() && has_dump;
        let has_secret =
            other.passphrase == deleted.passphrase || deleted.accepted_passphrases.contains(&other.passphrase);
        let has_data = other.data_bytes * 2 >= deleted.data_bytes && other.bad_files.is_subset(&deleted.bad_files);
        other.time > deleted.time && is_usable && has_secret && has_data && stands_in_for(other, deleted, world)
    };
    if world.archives.iter().any(is_survivor) {
        Ok(())
    } else {
        Err(format!("{deleted:?} was deleted, and only these are left: {:#?}", world.archives))
    }
}

/// Whether `newer` holds the data of the host that wrote `deleted`, or may be taken for it.
fn stands_in_for(newer: &Archive, deleted: &Archive, world: &World) -> bool {
    let machines = [newer, deleted].map(|archive| world.hosts[archive.host].machine_id);
    if newer.host == deleted.host {
        return true;
    }
    if machines[0] != machines[1] {
        return machines.iter().all(|machine| world.joined_machines.contains(machine));
    }
    deleted.is_host_replaced || looks_renamed_twice(deleted, world)
}

/// A clone looks like a renamed host until it writes again. The manual promises to protect only the previous name, so a
/// name that two other names have followed is given up.
fn looks_renamed_twice(deleted: &Archive, world: &World) -> bool {
    let machine = world.hosts[deleted.host].machine_id;
    let names = world.writers.iter().rev().filter(|(id, _)| *id == machine).map(|(_, name)| name);
    let later_names: BTreeSet<&String> = names.take_while(|name| **name != deleted.host_name).collect();
    later_names.len() >= 2
}

/// The `times` that the options keep, as the manual defines them. `times` lists the oldest first.
pub fn kept_by_options(times: &[i64], policy: &Retention) -> BTreeSet<i64> {
    let newest = *times.last().unwrap();
    let mut kept = BTreeSet::from([newest]);
    kept.extend(times.iter().rev().take(policy.last as usize));
    kept.extend(times.iter().filter(|time| newest - **time < i64::from(policy.within_days) * 24 * HOUR));
    for (count, format) in
        [(policy.daily, "%F"), (policy.weekly, "%G-%V"), (policy.monthly, "%Y-%m"), (policy.yearly, "%Y")]
    {
        let period = |time: &i64| Timestamp::from_second(*time).unwrap().strftime(format).to_string();
        let periods = times.chunk_by(|one, other| period(one) == period(other));
        kept.extend(periods.rev().take(count as usize).map(|times| times[times.len() - 1]));
    }
    kept
}

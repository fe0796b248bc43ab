//! Runs the deletion plan through random histories of backups and incidents, without any file.
//!
//! [`world`] knows the truth about each archive: who wrote it, which passphrase opens it, and whether it has rotted.
//! [`site`] passes only the receipts to veritar. [`oracle`] then compares each deletion with the truth.
//!
//! Those histories are about hosts, secrets and damage. [`losses`], [`scopes`], [`increments`] and [`newer`] follow
//! single files instead. [`commands`] checks that whatever stays beyond the policy can be removed.
//! [`readiness`] is about intact archives of bad data, which [`mishaps`] generates.

mod commands;
mod directory;
mod increments;
mod losses;
mod mishaps;
mod newer;
mod oracle;
mod readiness;
mod scope_failures;
mod scopes;
mod site;
mod world;

use std::collections::BTreeSet;

use support::{by_tier, is_nightly};

use site::{Blindness, Site};
use world::{Event, Random};

const EVENTS_PER_HISTORY: usize = 16;

/// Plays one history. Returns the number of deletions, or the first violation.
fn play(seed: u64, blindness: Blindness) -> Result<usize, String> {
    let mut random = Random::new(seed);
    let mut site = Site::new(random.policy(), blindness);
    let mut events = Vec::new();
    for _ in 0..EVENTS_PER_HISTORY {
        let event = match seed % 3 {
            0 => random.event(),
            1 => random.event_with_chains(),
            _ => random.event_with_joins(),
        };
        events.push(event);
        site.play(event).map_err(|violation| format!("seed {seed}: {violation}\n{:?}\n{events:?}", site.policy))?;
    }
    site.check_commands().map_err(|violation| format!("seed {seed}: {violation}\n{events:?}"))?;
    Ok(site.deletions)
}

/// `VERITAR_SEED` repeats a failure of the night.
fn first_seed() -> u64 {
    if let Ok(seed) = std::env::var("VERITAR_SEED") {
        return seed.parse().unwrap();
    }
    if is_nightly() { jiff::Timestamp::now().as_second().unsigned_abs() << 20 } else { 0 }
}

#[test]
fn no_archive_is_deleted_without_an_intact_survivor() {
    let (first, count) = (first_seed(), by_tier(300, 100_000));
    let mut deletions = 0;
    for seed in first..first + count {
        deletions += play(seed, Blindness::None).unwrap_or_else(|violation| panic!("{violation}"));
    }
    // A planner that never deletes would be safe, too.
    assert!(deletions as u64 > count, "only {deletions} deletions in {count} histories");
}

/// The other passphrase prevents the second machine from replacing the archive of host 0, which leaves only the clone.
#[test]
fn a_backup_by_a_joined_machine_does_not_let_a_clone_replace_its_original() {
    let policy = veritar_backup::Retention { last: 2, ..Default::default() };
    let mut site = Site::new(policy, Blindness::None);
    let backup = |host| Event::Backup { host, hours: 24 };
    let events = [
        backup(0),
        Event::Namesake { host: 0 },
        backup(1),
        Event::Accept { host: 0 },
        backup(1),
        Event::ChangePassphrase { host: 0, passphrase: 1 },
        backup(0),
        Event::Clone { host: 0 },
        backup(2),
        backup(1),
    ];
    for event in events {
        site.play(event).unwrap();
    }
    assert!(site.deletions > 0);
    assert!(site.world.archives.iter().any(|archive| archive.host == 0));
}

/// The two hosts hash the name of the database with different salts.
#[test]
fn a_database_that_returns_in_a_damaged_archive_keeps_its_earlier_copy_after_a_join() {
    let backup = |host| Event::Backup { host, hours: 24 };
    let mut site = Site::new(veritar_backup::Retention { last: 2, ..Default::default() }, Blindness::None);
    let loss =
        [Event::Namesake { host: 0 }, backup(0), backup(1), Event::ToggleTenant { host: 0, tenant: "tenant_2.db" }];
    let join = [backup(0), Event::Accept { host: 1 }, backup(0), backup(0)];
    let damaged_return = [Event::Clone { host: 1 }, backup(2), Event::Rot { archive: 0 }, backup(0), backup(0)];
    for event in loss.into_iter().chain(join).chain(damaged_return) {
        site.play(event).unwrap();
    }
    assert!(site.world.archives.iter().any(|archive| archive.host == 1));
}

#[test]
fn an_increment_with_the_only_dump_outlives_its_full_backup() {
    use world::Dump::{Absent, Empty, WithRows};
    let full = Event::Backup { host: 0, hours: 24 };
    for (last, earlier_backups) in [(1, 0), (2, 0), (3, 0), (2, 1), (3, 2)] {
        let mut site = Site::new(veritar_backup::Retention { last, ..Default::default() }, Blindness::None);
        site.play(Event::WriteDump(Empty)).unwrap();
        for _ in 0..=earlier_backups {
            site.play(full).unwrap();
        }
        let move_base = Event::Move { archive: site.world.archives.len() - 1 };
        let events = [move_base, Event::WriteDump(WithRows), Event::IncrementalBackup, Event::WriteDump(Absent)];
        for event in events.into_iter().chain([full; 5]) {
            site.play(event).unwrap();
        }
        assert!(site.world.archives.iter().any(|archive| archive.dump == WithRows), "{last} {earlier_backups}");
        assert!(site.deletions > 0);
    }
}

#[test]
fn a_database_that_did_not_move_to_the_new_machine_keeps_its_last_copy() {
    let backup = |host| Event::Backup { host, hours: 24 };
    for last in 1..4 {
        let mut site = Site::new(veritar_backup::Retention { last, ..Default::default() }, Blindness::None);
        let old_machine = [Event::Namesake { host: 0 }, backup(1), backup(1)];
        let migration = [Event::ToggleTenant { host: 0, tenant: "tenant_2.db" }, backup(0), Event::Accept { host: 0 }];
        for event in old_machine.into_iter().chain(migration).chain([backup(0); 4]) {
            site.play(event).unwrap();
        }
        assert_eq!(site.world.archives.iter().filter(|archive| archive.host == 1).count(), 1);
    }
}

#[test]
fn a_joined_clone_keeps_the_last_copy_of_what_its_original_has_lost() {
    let backup = |host| Event::Backup { host, hours: 24 };
    let mut site = Site::new(veritar_backup::Retention { last: 2, ..Default::default() }, Blindness::None);
    let cloning = [backup(0), Event::Clone { host: 0 }, backup(1), backup(1)];
    let loss = [
        Event::ToggleTenant { host: 0, tenant: "tenant_1.db" },
        backup(0),
        Event::Accept { host: 1 },
        backup(0),
        backup(0),
    ];
    for event in cloning.into_iter().chain(loss) {
        site.play(event).unwrap();
    }
    assert!(site.world.archives.iter().any(|archive| archive.host == 1));
}

#[test]
fn a_joined_host_keeps_an_archive_only_for_data_that_it_alone_had() {
    let backup = |host| Event::Backup { host, hours: 24 };
    let toggle = |host| Event::ToggleTenant { host, tenant: "tenant_1.db" };
    for second_host in [Event::Clone { host: 0 }, Event::Namesake { host: 0 }] {
        for has_own_data in [false, true] {
            let mut site = Site::new(veritar_backup::Retention { last: 2, ..Default::default() }, Blindness::None);
            let mut events = vec![toggle(0), backup(0), second_host];
            events.extend(has_own_data.then(|| toggle(1)));
            events.extend([backup(1), backup(1), backup(0), backup(0), Event::Accept { host: 1 }, Event::Prune]);
            for event in events.into_iter().chain([backup(0); 3]) {
                site.play(event).unwrap();
            }
            let kept = site.world.archives.iter().filter(|archive| archive.host == 1).count();
            assert_eq!(kept, usize::from(has_own_data), "{second_host:?}");
            assert_eq!(site.warnings.iter().any(|warning| warning.starts_with("loss/database")), has_own_data);
        }
    }
}

/// Hiding a fact from the planner makes its condition always true. The oracle must notice each of them.
#[test]
fn the_oracle_notices_each_missing_condition() {
    use Blindness::{Census, Damage, DumpsInIncrements, Increments, Members, Origin, Secret, Size, Warnings};
    // Few histories depend on some of the conditions, so the search begins at the seed of a known one.
    for (blindness, known_seed) in [
        (Census, 2),
        (Damage, 17),
        (Origin, 15),
        (Secret, 13),
        (Size, 27),
        (Warnings, 0),
        (Members, 2124),
        (Increments, 1),
        (DumpsInIncrements, 928),
    ] {
        let seed = (known_seed..known_seed + 10_000).find(|seed| play(*seed, blindness).is_err());
        let seed = seed.unwrap_or_else(|| panic!("{blindness:?}"));
        println!("{blindness:?} is noticed with the seed {seed}");
        play(seed, Blindness::None).unwrap_or_else(|violation| panic!("{violation}"));
    }
}

#[test]
fn a_history_without_incidents_keeps_exactly_what_the_options_say() {
    let first = first_seed();
    for seed in first..first + by_tier(20, 10_000) {
        let mut random = Random::new(seed);
        let mut site = Site::new(random.policy(), Blindness::None);
        site.world.has_machine_id = random.below(4) > 0;
        // `--keep-within` measures age in usual intervals, so it is exact only on a regular schedule.
        let interval = [6, 24, 24 * 7, 24 * 40][random.below(4)];
        let is_regular = site.policy.within_days > 0;

        let mut times = Vec::new();
        for _ in 0..40 {
            let hours = if is_regular { interval } else { 1 + random.below(2 * interval) };
            site.play(Event::Backup { host: 0, hours }).unwrap();
            times.push(site.world.now);
        }

        let kept: BTreeSet<i64> = site.world.archives.iter().map(|archive| archive.time).collect();
        let expected = oracle::kept_by_options(&times, &site.policy);
        // Two archives do not show which interval is usual, so `--keep-within` may keep one more.
        let is_too_short = is_regular && expected.len() == 1 && kept.len() == 2 && kept.is_superset(&expected);
        assert!(kept == expected || is_too_short, "seed {seed}: {:?}: {kept:?} instead of {expected:?}", site.policy);
        assert_eq!(site.warnings, [""; 0], "seed {seed}");
    }
}

//! Many simulated nights with wrong clocks, replaced clusters, failures and changing rules: no archive goes that a rule
//! names.
//!
//! The rules are stated here a second time, each for one archive and without the code under test.

use support::by_tier;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use proptest::prelude::*;
use veritar_backup::{Retention, TargetDirectory};

use super::publish::{manifest, names, prune, with_content};

const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;
/// 2026-01-01.
const START: i64 = 1_767_225_600;

/// One run, and what happens to an older archive before it.
#[derive(Debug, Clone)]
struct Night {
    /// Hours since the previous run.
    hours: i64,
    /// How far the clock is ahead, in hours.
    clock_error: i64,
    /// The cluster on this host.
    cluster: usize,
    /// Size of the content; `None` if the backup fails.
    bytes: Option<u64>,
    /// An archive, counted from the newest, and what happens to it.
    accident: Option<(usize, Accident)>,
    /// The options of this run, as an index.
    rules: usize,
}

#[derive(Debug, Clone, Copy)]
enum Accident {
    Truncated,
    Lost,
    ReceiptLost,
    ReceiptDamaged,
}

/// A published archive that is whole.
#[derive(Debug, Clone)]
struct Archive {
    name: String,
    cluster: usize,
    /// When it was really created, and what the clock said.
    time: i64,
    created: i64,
    bytes: u64,
}

fn night() -> impl Strategy<Value = Night> {
    let hours = prop_oneof![6 => Just(24_i64), 2 => 1..30_i64, 1 => 24..2000_i64];
    let clock_error = prop_oneof![12 => Just(0_i64), 1 => Just(365 * 24_i64), 1 => -20_000..20_000_i64];
    let bytes = prop_oneof![8 => (900..1100_u64).prop_map(Some), 1 => (0..3000_u64).prop_map(Some), 1 => Just(None)];
    let accident = prop::sample::select(vec![
        Accident::Truncated,
        Accident::Lost,
        Accident::ReceiptLost,
        Accident::ReceiptDamaged,
    ]);
    let accident = prop::option::weighted(0.1, (0..10_usize, accident));
    let cluster = prop_oneof![9 => Just(0_usize), 1 => 1..3_usize];
    (hours, clock_error, cluster, bytes, accident, 0..2_usize).prop_map(
        |(hours, clock_error, cluster, bytes, accident, rules)| Night {
            hours,
            clock_error,
            cluster,
            bytes,
            accident,
            rules,
        },
    )
}

fn retention() -> impl Strategy<Value = Retention> {
    let count = || prop_oneof![2 => Just(0_u32), 1 => 1..8_u32];
    let within_days = prop_oneof![1 => Just(0_u32), 1 => 1..40_u32];
    (count(), count(), count(), count(), count(), within_days).prop_map(
        |(last, daily, weekly, monthly, yearly, within_days)| Retention {
            last,
            daily,
            weekly,
            monthly,
            yearly,
            within_days,
            within_seconds: 0,
        },
    )
}

/// Writes the files that a successful run leaves.
fn publish(folder: &TargetDirectory, archive: &Archive) {
    let family = format!("swarm-{}", archive.cluster);
    let created = jiff::Timestamp::from_second(archive.created).unwrap();
    let sequence = folder.next_sequence(&family.as_str().into()).unwrap();
    let receipt = manifest(&archive.name, &family, sequence, &created.to_string(), b"tar");
    fs::write(folder.path().join(&archive.name), "tar").unwrap();
    let receipt = with_content(&receipt, Some(archive.bytes));
    fs::write(receipt_of(folder.path(), &archive.name), receipt).unwrap();
}

fn receipt_of(folder: &Path, name: &str) -> std::path::PathBuf {
    folder.join(format!("{name}.manifest.json"))
}

/// The date of a time, by counting years and months from 1970 on or back.
fn year_and_month(time: i64) -> (i64, i64) {
    let is_leap = |year: i64| year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    let (mut year, mut day) = (1970, time.div_euclid(DAY));
    while day < 0 {
        year -= 1;
        day += 365 + i64::from(is_leap(year));
    }
    while day >= 365 + i64::from(is_leap(year)) {
        day -= 365 + i64::from(is_leap(year));
        year += 1;
    }
    let lengths = [31, 28 + i64::from(is_leap(year)), 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
    let month = (1..).zip(lengths).find(|(_, length)| {
        day -= length;
        day < 0
    });
    (year, month.unwrap().0)
}

/// The rule that names the first of these archives of a series, which are in the order of their runs.
fn rule_for(archives: &[&Archive], series: &[&Archive], rules: &Retention) -> Option<&'static str> {
    let (archive, newer) = archives.split_first().unwrap();
    let by_calendar = |count: u32, period: fn(i64) -> (i64, i64)| {
        let newer: BTreeSet<_> = newer.iter().map(|newer| period(newer.created)).collect();
        newer.len() < count as usize && !newer.contains(&period(archive.created))
    };
    // By clocks that are in order, a gap counts as two usual ones and a day at most, and a single longest one as a
    // usual one. Half of the others are not longer than the usual one.
    let gaps: Vec<i64> = series.windows(2).map(|pair| pair[1].created - pair[0].created).collect();
    let are_clocks_in_order = gaps.iter().all(|gap| *gap >= 0);
    let others = gaps.len().saturating_sub(1);
    let is_usual =
        |gap: &&i64| others > 0 && 2 * gaps.iter().filter(|other| other <= gap).count().min(others) >= others;
    let usual = *gaps.iter().filter(is_usual).min().unwrap_or(&0);
    let is_single_longest = |gap: &i64| gaps.iter().filter(|other| *other >= gap).count() == 1;
    let counted = |gap: &i64| if is_single_longest(gap) { usual } else { *gap.min(&(2 * usual + DAY)) };
    let age: i64 = gaps.iter().rev().take(newer.len()).map(counted).sum();
    // With clocks that are right, nothing goes before its time.
    let newest = series.last().unwrap();
    let are_clocks_right = series.iter().all(|archive| archive.time == archive.created);
    let is_young = |age: i64| age < i64::from(rules.within_days) * DAY;
    [
        ("newest", newer.is_empty()),
        ("last", newer.len() < rules.last as usize),
        ("daily", by_calendar(rules.daily, |time| (time.div_euclid(DAY), 0))),
        // 1970 began on a Thursday.
        ("weekly", by_calendar(rules.weekly, |time| ((time.div_euclid(DAY) + 3).div_euclid(7), 0))),
        ("monthly", by_calendar(rules.monthly, year_and_month)),
        ("yearly", by_calendar(rules.yearly, |time| (year_and_month(time).0, 0))),
        ("within", are_clocks_in_order && is_young(age)),
        ("within, by the real time", are_clocks_right && is_young(newest.time - archive.time)),
    ]
    .into_iter()
    .find_map(|(rule, names_it)| names_it.then_some(rule))
}

/// Lets something happen to an archive. It is not whole after that.
fn damage(folder: &Path, archive: &Archive, accident: Accident) {
    let (path, receipt) = (folder.join(&archive.name), receipt_of(folder, &archive.name));
    match accident {
        Accident::Truncated => fs::write(path, "t"),
        Accident::Lost => fs::remove_file(path),
        Accident::ReceiptLost => fs::remove_file(receipt),
        Accident::ReceiptDamaged => fs::write(receipt, "{\"archive\":"),
    }
    .unwrap();
}

proptest! {
    #![proptest_config(ProptestConfig { cases: by_tier(12, 48), ..ProptestConfig::default() })]

    #[test]
    fn no_archive_goes_that_a_rule_names(
        nights in prop::collection::vec(night(), 1..60),
        rules in [retention(), retention()],
    ) {
        let target = tempfile::tempdir().unwrap();
        let folder = TargetDirectory::lock(target.path()).unwrap();
        let mut whole: Vec<Archive> = Vec::new();
        let mut damaged = BTreeSet::new();
        let mut time = START;
        for (index, night) in nights.iter().enumerate() {
            time += night.hours * HOUR;
            if let Some((age, accident)) = night.accident.filter(|(age, _)| *age < whole.len()) {
                let archive = whole.remove(whole.len() - 1 - age);
                damage(target.path(), &archive, accident);
                damaged.extend((!matches!(accident, Accident::Lost)).then_some(archive.name));
            }
            let Some(bytes) = night.bytes else { continue };
            let (name, created) = (format!("n{index}"), time + night.clock_error * HOUR);
            let archive = Archive { name, cluster: night.cluster, time, created, bytes };
            publish(&folder, &archive);
            whole.push(archive);

            let rules = &rules[night.rules];
            let result = prune(&folder, *rules, &format!("swarm-{}", night.cluster));
            let left = names(target.path());
            prop_assert!(damaged.iter().all(|name| left.contains(name)), "a damaged archive was deleted");
            let series: Vec<&Archive> = whole.iter().filter(|archive| archive.cluster == night.cluster).collect();
            let is_left = |archive: &Archive| left.contains(&archive.name);
            for (position, archive) in series.iter().enumerate().filter(|(_, archive)| !is_left(archive)) {
                let newer = &series[position..];
                prop_assert_eq!(rule_for(newer, &series, rules), None, "{:?} went, {:?}", archive, rules);
                prop_assert!(*rules != Retention::default(), "{:?} went without rules", archive);
                let holds_half = newer.iter().any(|newer| is_left(newer) && 2 * newer.bytes >= archive.bytes);
                prop_assert!(holds_half, "{:?} went, but the newer ones shrank", archive);
                prop_assert!(!receipt_of(target.path(), &archive.name).exists());
                prop_assert!(result.archives.contains(&target.path().join(&archive.name)));
            }
            // The others: each archive that stays is named by a rule, or is larger than the newer ones.
            // If a clock was set back, more can stay.
            let is_ordered = series.windows(2).all(|pair| pair[0].created <= pair[1].created);
            for (position, archive) in series.iter().enumerate().filter(|(_, archive)| is_ordered && is_left(archive)) {
                let larger = series[position + 1..].iter().filter(|newer| is_left(newer)).all(|newer| 2 * newer.bytes < archive.bytes);
                let stays = *rules == Retention::default() || larger || rule_for(&series[position..], &series, rules).is_some();
                prop_assert!(stays, "{:?} stays for no reason, {:?}", archive, rules);
            }
            let others = whole.iter().filter(|archive| archive.cluster != night.cluster);
            prop_assert!(others.clone().all(is_left), "an archive of another cluster went");
            whole.retain(is_left);
        }
    }
}

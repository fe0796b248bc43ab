//! Compares the restore points of a cluster with a search through all combinations of its archives.

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;
use support::random::Random;
use veritar_audit::PartKind::{self, Dtr, Images, Swarm, Ucp};

use super::site::{Run, Site, start};

const NIGHTS: usize = 10;

/// An archive that was written correctly.
#[derive(Debug, Clone, PartialEq)]
struct Good {
    night: usize,
    time: Timestamp,
    name: String,
}

/// Writes nights that begin at irregular times, and in which parts fail. Returns the good archives of each part.
fn write_history(site: &mut Site, random: &mut Random) -> Vec<Vec<Good>> {
    let mut good = vec![Vec::new(); PartKind::ALL.len()];
    for night in 0..NIGHTS {
        let delay = SignedDuration::from_mins(random.below(60) as i64);
        for part in PartKind::ALL {
            // The registry has the same images every night, so all its backups fit together.
            let data_of = matches!(part, Dtr | Images).then_some(0);
            let run = Run { delay, data_of, kept_images: 20..24, ..Run::default() };
            let mishap = if night == NIGHTS - 1 { None } else { Some(random.below(12)) };
            if mishap == Some(0) {
                continue;
            }
            site.write([night], &[part], &run);
            if mishap == Some(1) {
                site.truncate(part, night, &run);
                continue;
            }
            let name = format!("b/local/{}", site.path(part, night, &run).file_name().unwrap().to_str().unwrap());
            good[part as usize].push(Good { night, time: start(part, night) + delay, name });
        }
    }
    good
}

/// Returns each combination of one archive for each part that lies within a day.
fn all_sets(good: &[Vec<Good>]) -> Vec<Vec<&Good>> {
    let mut sets = vec![Vec::new()];
    for of_part in good {
        sets = sets.iter().flat_map(|set| of_part.iter().map(|archive| [&set[..], &[archive]].concat())).collect();
    }
    sets.retain(|set| newest(set).duration_since(oldest(set)) <= SignedDuration::from_hours(24));
    sets
}

fn oldest(set: &[&Good]) -> Timestamp {
    set.iter().map(|archive| archive.time).min().unwrap()
}

fn newest(set: &[&Good]) -> Timestamp {
    set.iter().map(|archive| archive.time).max().unwrap()
}

fn names<'a>(set: &[&'a Good]) -> Vec<&'a str> {
    set.iter().map(|archive| archive.name.as_str()).collect()
}

fn archives_of(point: &Value) -> Vec<&str> {
    point["archives"].as_array().unwrap().iter().map(|name| name.as_str().unwrap()).collect()
}

#[test]
fn the_points_are_the_complete_sets_that_do_not_overlap() {
    for seed in 0..support::by_tier(6, 60) {
        let (mut site, mut random) = (Site::new(), Random::new(seed));
        let good = write_history(&mut site, &mut random);
        let sets = all_sets(&good);
        let report = site.audit(&[]).report;

        let mut points = Vec::new();
        for point in report["sets"][0]["restore_points"].as_array().unwrap() {
            let set = sets.iter().find(|set| names(set) == archives_of(point));
            let set = set.unwrap_or_else(|| panic!("seed {seed}: {point} is no complete set"));
            assert_eq!(point["time"], oldest(set).to_string(), "seed {seed}");
            points.push(set);
        }
        assert!(points.is_sorted_by(|one, next| newest(one) < oldest(next)), "seed {seed}: points overlap");
        for set in &sets {
            let is_one_night = set.iter().all(|archive| archive.night == set[0].night);
            let overlaps = |point: &&Vec<&Good>| oldest(point) <= newest(set) && oldest(set) <= newest(point);
            assert!(!is_one_night || points.contains(&set), "seed {seed}: {:?} is missing", names(set));
            assert!(points.iter().any(overlaps), "seed {seed}: {:?} lies between two points", names(set));
        }

        // The same set is the last one before any time between it and the next backup.
        let point = points[random.below(points.len())];
        let before = newest(point) + SignedDuration::from_mins(1);
        let earlier = site.audit(&["--before", &before.to_string()]);
        let chosen = earlier.report["sets"][0]["to_restore"].as_array().unwrap();
        let chosen: Vec<&str> = chosen.iter().map(|part| part["archive"].as_str().unwrap()).collect();
        let is_one_night = point.iter().all(|archive| archive.night == point[0].night);
        assert_eq!(chosen, names(point), "seed {seed}");
        assert!(earlier.exit == 0 || !is_one_night, "seed {seed}: {}", earlier.mail);
    }
}

#[test]
fn a_night_with_a_wiped_registry_is_no_point_although_the_next_one_is() {
    let mut site = Site::healthy(&[Swarm, Ucp, Dtr, Images]);
    site.write([4], &[Dtr, Images], &Run { kept_images: 31..32, ..Run::default() });
    let audit = site.audit(&[]);
    let times = audit.report["sets"][0]["restore_points"].as_array().unwrap().iter().map(|point| &point["time"]);
    let expected: Vec<String> =
        (0..12).rev().filter(|night| *night != 4).map(|night| start(Swarm, night).to_string()).collect();
    assert_eq!(Vec::from_iter(times), Vec::from_iter(&expected));
    assert_eq!(audit.report["sets"][0]["longest_gap"]["seconds"], 48 * 3600);

    let too_early = site.audit(&["--before", &start(Images, 11).to_string()]);
    too_early.assert_alarm(1, "error[audit/no-point]");
    assert!(too_early.restored.is_empty() && !too_early.mail.contains("A restore loses"), "{}", too_early.mail);
}

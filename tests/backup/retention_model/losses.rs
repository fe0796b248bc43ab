//! Directories are emptied, refilled with other files, and restored, while the user gives up some archives.
//!
//! The oracle lists the true losses, and checks the promise of the manual: the files of the five newest and the three
//! largest ones are in some archive, and at most eight archives stay beyond the policy.

use std::cmp::Reverse;

use support::by_tier;
use veritar_history::ItemChoices;
use veritar_history::document::{PathPresence, Scope};

use super::directory::{Directory, Files, Run};
use super::first_seed;
use super::world::{HOUR, Random};

const PLACES: [&str; 12] = [
    "art",
    "cad",
    "doc",
    "fax",
    "law",
    "map",
    "pay",
    "tax",
    "bills/2021",
    "bills/2022",
    "scans/2024-03",
    "scans/2024-07",
];

/// These stay, so that no lost year or month is the oldest one.
const LASTING: [&str; 3] = ["app", "bills/2020", "scans/2023-12"];

/// The manual expects a directory after this many backups, and takes it for temporary after two refills.
const ESTABLISHED_NIGHTS: usize = 3;
const MAX_LOSSES_PER_PLACE: usize = 2;

#[derive(Default)]
struct Place {
    files: Files,
    nights: usize,
    losses: usize,
    stays_empty: bool,
}

struct TrueLoss {
    place: usize,
    archive: String,
    files: Files,
}

fn files(directory: &str, count: usize, random: &mut Random) -> Files {
    (0..count).map(|_| (format!("{directory}/f{}", random.below(1 << 40)), 1)).collect()
}

/// Plays one history. Returns the number of displaced losses, or the first violation.
fn play(seed: u64) -> Result<usize, String> {
    let mut random = Random::new(seed);
    let (policy, mut directory) = (random.counting_policy(), Directory::default());
    let lasting: Files = LASTING.iter().flat_map(|name| files(name, 5, &mut random)).collect();
    let mut places =
        PLACES.map(|name| Place { files: files(name, 3 + random.below(12), &mut random), ..Place::default() });
    let (mut losses, mut displaced) = (Vec::<TrueLoss>::new(), 0);
    let mut last_archive = String::new();

    for night in 1..=30 {
        let index = random.below(PLACES.len());
        let place = &mut places[index];
        if place.files.is_empty() && !place.stays_empty {
            place.nights = 0;
            place.files = match losses.iter().rposition(|loss| loss.place == index) {
                Some(position) if random.below(3) == 0 => losses.remove(position).files,
                _ => {
                    // A second refill with other files would make the place temporary, and end its losses.
                    place.stays_empty = place.losses == MAX_LOSSES_PER_PLACE;
                    let other_files = files(PLACES[index], 3 + random.below(12), &mut random);
                    if place.stays_empty { Files::new() } else { other_files }
                }
            };
        } else if place.nights >= ESTABLISHED_NIGHTS && place.losses < MAX_LOSSES_PER_PLACE {
            place.losses += 1;
            losses.push(TrueLoss { place: index, archive: last_archive, files: std::mem::take(&mut place.files) });
        }

        let mut all_files = lasting.clone();
        for place in &mut places {
            place.nights += 1;
            all_files.extend(place.files.clone());
        }
        let run = Run {
            time: night * 24 * HOUR,
            scope: Some(Scope::default()),
            named_paths: Vec::new(),
            files: all_files,
            level: None,
            choices: ItemChoices::default(),
            policy,
        };
        (last_archive, _) = directory.back_up(run, &|_| PathPresence::Gone);

        let warnings = &directory.receipts[&last_archive].warnings;
        let is_announced = |loss: &TrueLoss| warnings.iter().any(|text| text.starts_with(&loss.archive));
        let mut by_size: Vec<&TrueLoss> = losses.iter().rev().collect();
        by_size.sort_by_key(|loss| Reverse(loss.files.len()));
        if let Some(loss) =
            losses.iter().rev().take(5).chain(by_size.into_iter().take(3)).find(|loss| is_announced(loss))
        {
            return Err(format!("night {night}: the promised {} was displaced", loss.archive));
        }
        displaced += losses.extract_if(.., |loss| is_announced(loss)).count();
        if let Some(loss) = losses.iter().find(|loss| !directory.archives.contains_key(&loss.archive)) {
            return Err(format!("night {night}: {} with {} was deleted in silence", loss.archive, PLACES[loss.place]));
        }

        let kept = directory.beyond_policy(&policy);
        let has_no_loss = kept.iter().any(|kept| losses.iter().all(|loss| loss.archive != kept.archive));
        if kept.len() > 8 || has_no_loss {
            return Err(format!("night {night}: too much is kept: {kept:?}"));
        }
        // Files that arrive in a place whose loss is given up must first be established.
        if let Some(kept) = kept.get(random.below(60)) {
            directory.expire(&kept.archive);
            for loss in losses.extract_if(.., |loss| loss.archive == kept.archive) {
                places[loss.place].nights = 0;
            }
        }
    }
    directory.check_commands(&policy).map(|()| displaced)
}

#[test]
fn the_newest_and_the_largest_losses_keep_their_last_copies() {
    let (first, count) = (first_seed(), by_tier(8, 5000));
    let played = (first..first + count).map(|seed| play(seed).unwrap_or_else(|error| panic!("seed {seed}: {error}")));
    assert!(played.sum::<usize>() as u64 > count / 2, "the histories hardly reach the limit");
}

/// In this history, `bills/2021` is lost, partly refilled, and lost again.
#[test]
fn a_second_loss_does_not_count_with_the_size_of_its_parent_directory() {
    play(1_886_329_528_911_219).unwrap();
}

/// A directory is renamed up to three times, and then deleted. No backup but the last one with it is needed.
fn play_with_renames(seed: u64) -> Result<(), String> {
    let mut random = Random::new(seed);
    let (policy, mut directory) = (random.counting_policy(), Directory::default());
    let lasting = files("app", 100, &mut random);
    let names: Vec<String> = files("", 3 + random.below(20), &mut random).into_keys().collect();

    let mut places = vec![Some("uploads"); ESTABLISHED_NIGHTS + random.below(3)];
    for new_name in ["uploads.old", "attic/media", "removed"].into_iter().take(1 + random.below(3)) {
        places.extend(vec![Some(new_name); 1 + random.below(2)]);
    }
    places.extend([None; 12]);
    for (night, place) in (1..).zip(places) {
        let mut all_files = lasting.clone();
        all_files.extend(place.iter().flat_map(|place| names.iter().map(move |name| (format!("{place}{name}"), 1))));
        let run = Run {
            time: night * 24 * HOUR,
            scope: Some(Scope::default()),
            named_paths: Vec::new(),
            files: all_files,
            level: None,
            choices: ItemChoices::default(),
            policy,
        };
        directory.back_up(run, &|_| PathPresence::Gone);

        if !directory.archives.values().any(|files| files.len() == lasting.len() + names.len()) {
            return Err(format!("night {night}: the last copy was deleted"));
        }
        let kept = directory.beyond_policy(&policy);
        if kept.len() > usize::from(place.is_none()) {
            return Err(format!("night {night}: too much is kept: {kept:?}"));
        }
    }
    Ok(())
}

#[test]
fn a_directory_that_is_renamed_and_then_deleted_keeps_its_last_copy() {
    for seed in (first_seed()..).take(by_tier(12, 500)) {
        assert_eq!(play_with_renames(seed), Ok(()), "seed {seed}");
    }
}

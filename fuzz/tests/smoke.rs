//! Runs each fuzz target once on its seeds, without the fuzzer.

use std::panic::catch_unwind;
use std::path::{Path, PathBuf};
use std::{fs, thread};

use veritar_fuzz::{TARGETS, Target, input_name};

#[test]
fn properties_hold_for_their_seeds() {
    let failed: Vec<PathBuf> = thread::scope(|scope| {
        let runs: Vec<_> = TARGETS.iter().map(|target| scope.spawn(move || failed_seeds(target))).collect();
        runs.into_iter().flat_map(|run| run.join().expect("the seeds can be read")).collect()
    });
    assert!(failed.is_empty(), "these seeds fail; `fuzz/run --replay TARGET FILE` runs one: {failed:#?}");
}

#[test]
fn readme_describes_every_target() {
    let readme = include_str!("../README.md");
    for target in TARGETS {
        assert!(readme.contains(&format!("\n| `{}` |", target.name)), "{} is missing", target.name);
    }
}

/// Stores each seed for which the property does not hold, and returns the paths.
fn failed_seeds(target: &Target) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for seed in target.seeds() {
        if catch_unwind(|| (target.property)(&seed)).is_err() {
            let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{}-{}", target.name, input_name(&seed)));
            fs::write(&path, seed).expect("a temporary file can be written");
            paths.push(path);
        }
    }
    paths
}

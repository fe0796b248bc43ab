//! Every archive of `corpus/` must be judged as its `.expect` file says, however its bytes arrive.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::Deserialize;
use support::{by_tier, corpus, pieces, root, verify_file, verify_source, whole};
use veritar_core::code::{self, Severity};
use veritar_report::{ArchiveReport, write_text};
use veritar_testkit::cases;
use veritar_verify::Outcome;

/// An `.expect` file. These are written by hand, never generated.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Expectation {
    verdict: String,
    /// Ids of the applied rule sets.
    #[serde(default)]
    rules: Vec<String>,
    /// The codes of all errors.
    #[serde(default)]
    errors: BTreeSet<String>,
    /// The codes of all warnings.
    #[serde(default)]
    warnings: BTreeSet<String>,
    /// Codes that must be among the informational findings.
    #[serde(default)]
    notes: BTreeSet<String>,
    /// Formats of the layers, outermost first.
    layers: Vec<String>,
    /// Texts that the report must contain.
    #[serde(default)]
    says: Vec<String>,
    /// Number of entries; not checked if absent.
    entries: Option<u64>,
}

/// Every archive of the corpus, by its path below `corpus/`.
fn archives() -> BTreeMap<String, PathBuf> {
    let mut archives = BTreeMap::new();
    for folder in ["good", "odd", "bad", "kept"] {
        for entry in std::fs::read_dir(corpus().join(folder)).unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_name().unwrap().to_str().unwrap().to_owned();
            if !name.ends_with(".expect") {
                archives.insert(format!("{folder}/{name}"), path);
            }
        }
    }
    assert!(archives.len() > 90, "only {} archives in the corpus", archives.len());
    archives
}

fn expectation(name: &str) -> Expectation {
    let path = corpus().join(format!("{name}.expect"));
    let text = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    toml::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn codes(outcome: &Outcome, severity: Severity) -> BTreeSet<String> {
    let findings = outcome.findings.iter().filter(|finding| finding.severity == severity);
    findings.map(|finding| finding.code.id.to_owned()).collect()
}

#[test]
fn outcomes_match_the_expectations() {
    let mut problems = Vec::new();
    for (name, path) in archives() {
        let (expected, outcome) = (expectation(&name), verify_file(&path, 2));
        assert_bytes_add_up(&name, &path, &outcome);
        let mut report = Vec::new();
        let result = [ArchiveReport::Outcome(Box::new(outcome.clone()))];
        write_text(&mut report, &result, true).unwrap();
        let report = String::from_utf8(report).unwrap();
        let mut problem = |text: String| problems.push(format!("{name}: {text}"));
        if outcome.verdict.to_string() != expected.verdict {
            problem(format!("verdict {}, expected {}", outcome.verdict, expected.verdict));
        }
        for (severity, expected) in [(Severity::Error, &expected.errors), (Severity::Warning, &expected.warnings)] {
            let actual = codes(&outcome, severity);
            if actual != *expected {
                problem(format!("{}s {actual:?}, expected {expected:?}", severity.as_str()));
            }
        }
        let notes = codes(&outcome, Severity::Info);
        if !expected.notes.is_subset(&notes) {
            problem(format!("notes {notes:?}, expected {:?}", expected.notes));
        }
        let rules: Vec<_> = outcome.rules.iter().map(|set| set.id.clone()).collect();
        if rules != expected.rules {
            problem(format!("rules {rules:?}, expected {:?}", expected.rules));
        }
        let layers: Vec<_> = outcome.layers.iter().map(|layer| layer.format.to_owned()).collect();
        if layers != expected.layers {
            problem(format!("layers {layers:?}, expected {:?}", expected.layers));
        }
        if expected.entries.is_some_and(|entries| entries != outcome.inventory.entries) {
            problem(format!("{} entries, expected {:?}", outcome.inventory.entries, expected.entries));
        }
        for text in &expected.says {
            if !report.contains(text) {
                problem(format!("the report does not contain {text:?}:\n{report}"));
            }
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// Compares the outcome of every archive, read whole on one thread, with those of other chunk sizes and numbers of
/// threads. Every other archive swaps the numbers of threads, so that the corpus covers all combinations. `part` of
/// four tests runs in parallel. The everyday run takes every third archive.
fn outcome_is_independent_of_chunk_sizes_and_threads(part: usize) {
    let sample = archives().into_iter().enumerate().step_by(by_tier(7, 1));
    for (index, (name, path)) in sample.filter(|(index, _)| index % 4 == part) {
        let bytes = std::fs::read(&path).unwrap();
        let expected = verify_source(&name, whole(&bytes), 1);
        let [few, many] = if index / 4 % 2 == 0 { [1, 3] } else { [3, 1] };
        for threads in [5, few].into_iter().take(by_tier(1, 2)) {
            let mut from_file = verify_file(&path, threads);
            from_file.source.clone_from(&name);
            from_file.modified = None;
            // Only a file has a name, whose suffix can be wrong or can suggest that it is no backup.
            from_file.facts.other_file = expected.facts.other_file;
            from_file.findings.retain(|finding| finding.code != &code::WRAPPER_SUFFIX);
            // Only a file has a directory in which rules can look for sidecar files.
            from_file.facts.requested_files = None;
            assert_eq!(from_file, expected, "{name} as a file on {threads} threads");
        }
        // The Raft logs of a Swarm have 64 MB of zeros, and are read in fewer ways to save time.
        let is_large = expected.inventory.content_bytes > 16 << 20;
        let ways = [(&[1][..], few), (&[511], many), (&[513, 1, 7], few), (&[4096, 3], many)];
        // Every day, each archive is cut in one way.
        for (sizes, threads) in ways.into_iter().skip(index / 4 % by_tier(4, 1)).take(by_tier(1, 4)) {
            if sizes == [1] && bytes.len() > 100_000 || is_large && sizes.len() < 3 {
                continue;
            }
            let outcome = verify_source(&name, pieces(&bytes, sizes), threads);
            assert_eq!(outcome, expected, "{name} in pieces of {sizes:?} on {threads} threads");
        }
    }
}

#[test]
fn outcome_is_independent_of_chunks_and_threads_1() {
    outcome_is_independent_of_chunk_sizes_and_threads(0);
}

#[test]
fn outcome_is_independent_of_chunks_and_threads_2() {
    outcome_is_independent_of_chunk_sizes_and_threads(1);
}

#[test]
fn outcome_is_independent_of_chunks_and_threads_3() {
    outcome_is_independent_of_chunk_sizes_and_threads(2);
}

#[test]
fn outcome_is_independent_of_chunks_and_threads_4() {
    outcome_is_independent_of_chunk_sizes_and_threads(3);
}

#[test]
fn an_extension_header_that_arrives_before_its_content_is_reported_once() {
    let name = "odd/signed-checksum-in-pax.tar";
    let bytes = std::fs::read(corpus().join(name)).unwrap();
    let outcome = verify_source(name, pieces(&bytes, &[512]), 1);
    assert_eq!(outcome.findings.iter().filter(|finding| finding.code == &code::TAR_SIGNED_CHECKSUM).count(), 1);
}

fn assert_bytes_add_up(name: &str, path: &Path, outcome: &Outcome) {
    assert_eq!(outcome.bytes, path.metadata().unwrap().len(), "{name}");
    if let (Some(totals), [_]) = (outcome.totals, &outcome.layers[..]) {
        let sum = totals.header_bytes
            + totals.payload_bytes
            + totals.padding_bytes
            + totals.end_marker_bytes
            + totals.trailer_bytes
            + totals.lost_bytes;
        assert_eq!(sum, outcome.bytes, "{name}");
    }
}

/// With `VERITAR_WRITE_CORPUS` set, writes the archives before comparing them.
#[test]
fn corpus_matches_the_generator() {
    let write = std::env::var_os("VERITAR_WRITE_CORPUS").is_some();
    let kept: BTreeSet<String> = archives_on_disk("kept");
    let generated = cases::all();
    for (name, bytes) in generated.iter().chain(&veritar_testkit::cluster::all()) {
        let path = corpus().join(name);
        if write {
            std::fs::write(&path, bytes).unwrap();
        }
        let stored = std::fs::read(&path).unwrap_or_else(|error| panic!("{name}: {error}"));
        assert!(stored == *bytes, "{name} differs from the generated archive; run `just write`");
    }
    let generated: BTreeSet<String> = generated.into_iter().map(|(name, _)| name.to_owned()).collect();
    let stored: BTreeSet<String> = archives().into_keys().collect();
    assert_eq!(stored, generated.union(&kept).cloned().collect());
}

fn archives_on_disk(folder: &str) -> BTreeSet<String> {
    let names = std::fs::read_dir(corpus().join(folder)).unwrap().map(|entry| entry.unwrap().file_name());
    let names = names.map(|name| name.into_string().unwrap()).filter(|name| !name.ends_with(".expect"));
    names.map(|name| format!("{folder}/{name}")).collect()
}

#[test]
fn readme_and_expectations_match_the_archives() {
    let readme = std::fs::read_to_string(corpus().join("README.md")).unwrap();
    let archives = archives();
    for name in archives.keys() {
        assert!(readme.contains(&format!("`{name}`")), "corpus/README.md does not describe {name}");
    }
    for folder in ["good", "odd", "bad", "kept"] {
        for entry in std::fs::read_dir(corpus().join(folder)).unwrap() {
            let name = entry.unwrap().file_name().into_string().unwrap();
            if let Some(archive) = name.strip_suffix(".expect") {
                assert!(archives.contains_key(&format!("{folder}/{archive}")), "{name} has no archive");
            }
        }
    }
}

/// Codes that no archive of the corpus raises, and that their tests recognise by the message.
const TESTED_BY_MESSAGE: [&str; 5] =
    ["rehearse/not-possible", "rehearse/unsafe-member", "tar/partial", "tar/recovered", "tar/size-overflow"];

/// The text of all tests in a folder, without this file.
fn sources_in(folder: &Path) -> String {
    let files = std::fs::read_dir(folder).unwrap().map(|file| file.unwrap().path());
    let files = files.filter(|path| path.is_dir() || path.extension().is_some_and(|end| end == "rs" || end == "sh"));
    let others = files.filter(|path| !path.ends_with("it/verify/corpus.rs"));
    others.map(|path| if path.is_dir() { sources_in(&path) } else { std::fs::read_to_string(path).unwrap() }).collect()
}

#[test]
fn every_finding_code_is_tested() {
    let mut tested: BTreeSet<String> = TESTED_BY_MESSAGE.map(str::to_owned).into();
    for name in archives().keys() {
        let expected = expectation(name);
        tested.extend(expected.errors);
        tested.extend(expected.warnings);
        tested.extend(expected.notes);
    }
    let programs = ["audit", "backup", "cli", "formats", "probes"];
    let sources = programs.map(|program| sources_in(&root().join("tests").join(program))).concat();
    let is_longer = |after: &str| after.starts_with(|next: char| next == '-' || next.is_ascii_alphanumeric());
    let is_named = |id: &str| sources.match_indices(id).any(|(at, _)| !is_longer(&sources[at + id.len()..]));
    let is_tested = |id: &&str| tested.contains(*id) || is_named(id);
    let missing: Vec<_> = code::ALL.iter().map(|code| code.id).filter(|id| !is_tested(id)).collect();
    assert!(missing.is_empty(), "codes without a test: {missing:?}");
    let unknown: Vec<_> = tested.iter().filter(|id| code::find(id).is_none()).collect();
    assert!(unknown.is_empty(), "expected codes that do not exist: {unknown:?}");
}

//! Archives from the test suites of other tar implementations, compared with what other readers list.
//!
//! Where GNU tar, bsdtar and Python's tarfile list the same members without an error, veritar must list them, too.
//! Where they differ, the archive is ambiguous or damaged, and veritar must report something.

use std::collections::BTreeMap;

use serde::Deserialize;
use support::{corpora, pieces, secrets, whole};
use veritar_archive::{MemberAction, Sink};
use veritar_core::Entry;
use veritar_core::code::Severity;
use veritar_io::Source;
use veritar_verify::{Archive, HashAlgorithms, ReadOptions, ReadOutcome, walk};

/// What another reader printed, from `readings.json`.
#[derive(Deserialize)]
struct Listing {
    exit: Option<i32>,
    error: Option<String>,
    names: Vec<String>,
}

/// Archives where veritar lists other members than the others, each with the reason. The test fails if one of them
/// agrees.
const EXCEPTIONS: &[(&str, &str)] = &[];

#[derive(Default)]
struct Names(Vec<Vec<u8>>);

impl Sink for Names {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        // Other readers stop at the first end-of-archive marker.
        if entry.archive == 0 {
            self.0.push(entry.path.to_vec());
        }
        MemberAction::Read
    }
}

fn read(source: Box<dyn Source>) -> (Vec<Vec<u8>>, ReadOutcome) {
    let options = ReadOptions {
        threads: 1,
        hashes: HashAlgorithms::NONE,
        archive_hashes: HashAlgorithms::NONE,
        ..ReadOptions::default()
    };
    let archive = Archive::from_source("archive", source);
    let result = walk(archive, Names::default(), &options, &mut secrets()).unwrap();
    let (outcome, names) = result.settle().into_parts();
    (names.unwrap_or_default().0, outcome)
}

/// A name without its trailing slash, or `None` if one of the programs may have escaped it.
fn comparable(name: &str) -> Option<String> {
    let is_plain = name.is_ascii() && !name.contains('\\') && !name.contains('…');
    is_plain.then(|| name.trim_end_matches('/').to_owned())
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_lists_the_members_that_other_readers_agree_on() {
    let corpora = corpora();
    let folder = corpora.join("tar");
    let text = std::fs::read_to_string(folder.join("readings.json")).unwrap();
    let listings: BTreeMap<String, BTreeMap<String, Listing>> = serde_json::from_str(&text).unwrap();
    let (mut agreed, mut differed) = (0, 0);
    let mut failures = Vec::new();
    for (name, by_program) in &listings {
        let bytes = std::fs::read(folder.join(name)).unwrap();
        let (names, outcome) = read(whole(&bytes));
        let ours: Vec<String> =
            names.iter().map(|name| String::from_utf8_lossy(name).trim_end_matches('/').to_owned()).collect();
        let theirs: Vec<Vec<Option<String>>> =
            by_program.values().map(|listing| listing.names.iter().map(|name| comparable(name)).collect()).collect();
        let all_succeeded =
            by_program.values().all(|listing| listing.error.is_none() && listing.exit.unwrap_or(0) == 0);
        let all_agree = theirs.windows(2).all(|pair| {
            pair[0].len() == pair[1].len()
                && pair[0].iter().zip(&pair[1]).all(|(one, other)| one.is_none() || other.is_none() || one == other)
        });
        let has_findings = outcome.all_findings().any(|finding| finding.severity > Severity::Info);
        if all_agree && all_succeeded {
            agreed += 1;
            let is_equal = theirs.iter().all(|list| {
                list.len() == ours.len()
                    && list.iter().zip(&ours).all(|(theirs, ours)| theirs.as_ref().is_none_or(|theirs| theirs == ours))
            });
            let is_exception = EXCEPTIONS.iter().any(|(archive, _)| archive == name);
            if is_equal == is_exception {
                failures.push(format!("{name}: {ours:?}, others {theirs:?}"));
            }
        } else {
            differed += 1;
            if !has_findings {
                failures.push(format!("{name}: others differ, but there is no finding"));
            }
        }
    }
    assert!(agreed > 50 && differed > 20, "{agreed} agreed, {differed} differed");
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_results_do_not_depend_on_how_the_input_is_split() {
    let corpora = corpora();
    let mut archives = 0;
    for folder in ["cpython", "differentials", "go", "node-tar", "tar-rs"] {
        for entry in std::fs::read_dir(corpora.join("tar").join(folder)).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                continue;
            }
            archives += 1;
            let bytes = std::fs::read(&path).unwrap();
            let (names, outcome) = read(whole(&bytes));
            for sizes in [&[1][..], &[511, 2, 513], &[4096]] {
                let (again, cut) = read(pieces(&bytes, sizes));
                assert_eq!(again, names, "{} in pieces of {sizes:?}", path.display());
                assert_eq!(cut.findings, outcome.findings, "{} in pieces of {sizes:?}", path.display());
                assert_eq!(cut.layers, outcome.layers, "{} in pieces of {sizes:?}", path.display());
            }
        }
    }
    assert!(archives > 100, "only {archives} archives");
}

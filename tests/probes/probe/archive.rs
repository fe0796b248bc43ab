//! The probe `archive`: it must report the same as `verify` for the same bytes in a file.

use std::collections::BTreeSet;
use std::io::Read as _;

use support::launch::tool;
use support::{by_tier, corpus, options, program, whole};
use veritar_core::code::Severity;
use veritar_core::{KnownSecrets, Limits};
use veritar_probe::{ProbeResult, ProbeSettings, ProbeSpec, find_probe};
use veritar_rule::RuleSelection;
use veritar_testkit::products::{self, pack};
use veritar_testkit::tarball::Tarball;
use veritar_testkit::{gzip, mangled};
use veritar_verify::{Archive, MemberProbes, ReadOptions, verify};

use super::{codes, run_probe};

const STORE: &[u8] = include_bytes!("../../data/parts/auth-store.tar.gz");

fn set(settings: &[(&str, &[&str])]) -> ProbeSettings {
    let of = |values: &[&str]| values.iter().map(|value| (*value).to_owned()).collect();
    settings.iter().map(|(name, values)| ((*name).to_owned(), of(values))).collect()
}

fn open(content: &[u8]) -> ProbeResult {
    run_probe("archive", "store/auth-store.tar.gz", content, &ProbeSettings::new(), None)
}

fn fact<'l>(result: &'l ProbeResult, name: &str) -> Option<&'l str> {
    result.facts().iter().find(|(known, _)| *known == name).map(|(_, value)| &**value)
}

fn has_error(result: &ProbeResult) -> bool {
    result.faults().iter().any(|fault| fault.severity.unwrap_or(fault.code.severity) == Severity::Error)
}

#[test]
#[ignore = "nightly: tries many combinations"]
fn reports_the_same_as_verify() {
    let mut compared = 0;
    for folder in ["good", "odd", "bad", "kept"] {
        for entry in std::fs::read_dir(corpus().join(folder)).unwrap() {
            let path = entry.unwrap().path();
            let bytes = std::fs::read(&path).unwrap();
            if path.extension().is_some_and(|extension| extension == "expect") || bytes.len() > 1 << 20 {
                continue;
            }
            let mut options = options(1);
            options.rules = Vec::new();
            options.selection = RuleSelection::Named;
            let outcome =
                verify(Archive::from_source("inside", whole(&bytes)), &options, &mut KnownSecrets::default()).unwrap();
            // A dump of a database is no inner archive.
            if outcome.layers.last().is_some_and(|layer| layer.format == "file") {
                continue;
            }
            // The probe does not check rules, or links between members and their names.
            let is_about_format = |id: &str| !["rule", "rules", "entry"].contains(&id.split('/').next().unwrap());
            let expected: BTreeSet<(&str, Severity)> = outcome
                .findings
                .iter()
                .map(|finding| (finding.code.id, finding.severity))
                .filter(|(id, _)| is_about_format(id) && *id != "limit/findings")
                .collect();
            let result = open(&bytes);
            let found: BTreeSet<(&str, Severity)> = result
                .faults()
                .iter()
                .map(|fault| (fault.code.id, fault.severity.unwrap_or(fault.code.severity)))
                .filter(|(id, _)| *id != "limit/findings")
                .collect();
            assert_eq!(found, expected, "{}", path.display());
            if outcome.totals.is_some() {
                assert_eq!(fact(&result, "entries"), Some(&*outcome.inventory.entries.to_string()), "{path:?}");
                assert_eq!(fact(&result, "bytes"), Some(&*outcome.inventory.content_bytes.to_string()), "{path:?}");
                let layers: Vec<&str> = outcome.layers.iter().map(|layer| layer.format).collect();
                assert_eq!(fact(&result, "layers"), Some(&*layers.join(", ")), "{path:?}");
            } else {
                assert_eq!(result.facts(), [], "{path:?}");
            }
            compared += 1;
        }
    }
    assert!(compared > 90, "only {compared} archives compared");
}

#[test]
fn agrees_with_gnu_tar() {
    let result = open(STORE);
    assert_eq!(codes(&result), [""; 0]);
    assert_eq!(fact(&result, "layers"), Some("gzip, tar"));
    if !program("tar") {
        return;
    }
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/parts/auth-store.tar.gz");
    let listed = tool("tar").args(["--list", "--file", file]).output().unwrap();
    let listed = String::from_utf8(listed.stdout).unwrap();
    assert_eq!(fact(&result, "entries"), Some(&*listed.lines().count().to_string()));
    let paths: Vec<&str> = listed.lines().collect();
    assert!(!paths.is_empty());
    let settings = set(&[("required", &paths), ("entries", &[&paths.len().to_string()])]);
    assert_eq!(codes(&run_probe("archive", "x", STORE, &settings, None)), [""; 0]);
}

fn gunzip(bytes: &[u8]) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    flate2::read::GzDecoder::new(bytes).read_to_end(&mut out).ok().map(|_| out)
}

#[test]
fn every_truncation_and_bit_flip_is_found() {
    for length in (0..STORE.len()).step_by(by_tier(11, 1)) {
        let result = open(&STORE[..length]);
        assert!(has_error(&result), "truncated to {length}: {:?}", result.faults());
    }
    // The first ten bytes hold the time and the operating system, which no checksum covers.
    let mut harmless = 0;
    for at in (10..STORE.len()).step_by(by_tier(11, 1)) {
        let mut flipped = STORE.to_vec();
        flipped[at] ^= 1 << (at % 8);
        let result = open(&flipped);
        if gunzip(&flipped).is_some_and(|tar| Some(tar) == gunzip(STORE)) {
            // The same content, encoded differently: zeros copied from further back.
            harmless += 1;
            continue;
        }
        assert!(has_error(&result), "byte {at}: {:?}", result.faults());
        let first = &result.faults()[0];
        assert!(first.message.starts_with("inner archive, "), "{}", first.message);
    }
    assert!(harmless < 5, "{harmless} flipped bits change nothing");
    let mut flipped = STORE.to_vec();
    let last = flipped.len() - 6;
    flipped[last] ^= 1;
    let result = open(&flipped);
    assert_eq!(codes(&result), ["gzip/checksum"]);
    assert!(result.faults()[0].message.contains("gzip: "), "{:?}", result.faults());
    assert!(result.faults()[0].offset.is_some(), "offset in the member");
}

#[test]
fn damage_names_its_layer_and_member() {
    let tar = Tarball::default().file("users.json", &[b'x'; 900]).0;
    let result = open(&gzip(&tar[..800]));
    let fault = &result.faults()[0];
    assert_eq!((fault.code.id, fault.offset), ("tar/truncated", None));
    assert!(fault.message.contains("member users.json: "), "{}", fault.message);
    assert!(fault.message.ends_with("of the tar data)"), "{}", fault.message);
    // A truncated archive is not reported as incomplete.
    let settings = set(&[("entries", &["9"]), ("required", &["teams.json"])]);
    let result = run_probe("archive", "x", &gzip(&tar[..800]), &settings, None);
    assert!(!codes(&result).contains(&"nested/incomplete"), "{:?}", result.faults());
}

#[test]
fn empty_and_incomplete_archives() {
    assert_eq!(codes(&open(&gzip(&Tarball::default().end()))), ["tar/no-members"]);
    assert_eq!(codes(&open(b"")), ["source/empty"]);
    assert!(codes(&open(b"<html><body>502 Bad Gateway</body></html>")).contains(&"mangled/error-page"));
    let tar = Tarball::default().directory("./db/").file("./db/users", b"u").end();
    let settings = set(&[("entries", &["3"]), ("required", &["db/users", "/db/teams", "users"])]);
    let result = run_probe("archive", "x", &tar, &settings, None);
    let messages: Vec<&str> = result.faults().iter().map(|fault| &*fault.message).collect();
    assert_eq!(
        messages,
        [
            "inner archive has 2 members, expected at least 3",
            "inner archive does not contain db/teams",
            "inner archive does not contain users"
        ]
    );
    assert!(codes(&result).iter().all(|code| *code == "nested/incomplete"));
    // Members after the first end-of-archive marker are not restored, so they do not count.
    let twice = [&Tarball::default().file("a", b"").end()[..], &Tarball::default().file("b", b"").end()].concat();
    let result = run_probe("archive", "x", &twice, &set(&[("required", &["b"])]), None);
    assert!(codes(&result).contains(&"nested/incomplete") && fact(&result, "entries") == Some("1"));
}

#[test]
fn encrypted_archives_are_not_opened() {
    let result = open(&std::fs::read(corpus().join("kept/ucp-mke-3.4.5.tar.gpg")).unwrap());
    assert_eq!(codes(&result), ["openpgp/passphrase-missing"]);
    assert_eq!(result.facts(), []);
}

/// Passes the first `length` bytes of `content` to the probe. It has a result only if that is all.
fn run_with(limits: &Limits, content: &[u8], length: usize) -> Option<ProbeResult> {
    let (mut options, mut secrets) = (ReadOptions::default(), KnownSecrets::default());
    options.limits = limits.clone();
    let spec = ProbeSpec { kind: find_probe("archive").unwrap(), settings: ProbeSettings::new(), max_severity: None };
    let mut probes = MemberProbes::new(&options, &mut secrets);
    probes.begin(b"x", content.len() as u64, &[spec.into()]);
    content[..length].chunks(7_777).for_each(|piece| probes.data(piece));
    probes.end(length == content.len()).pop()
}

#[test]
fn dropping_the_probe_does_not_block() {
    let big = gzip(&Tarball::default().file("big", &mangled::random(9 << 20, 3)).end());
    for length in [0, 1, 300_000, big.len() - 1] {
        assert!(run_with(&Limits::default(), &big, length).is_none());
    }
    // A thread that stops early does not block the caller.
    let mut tight = Limits::default();
    tight.set("output-bytes", 1000).unwrap();
    assert!(codes(&run_with(&tight, &big, big.len()).unwrap()).contains(&"limit/reached"));
    let mut none = Limits::default();
    none.set("nested-archives", 0).unwrap();
    assert_eq!(codes(&run_with(&none, &big, big.len()).unwrap()), ["limit/reached"]);
}

#[test]
fn settings_are_checked() {
    let check = find_probe("archive").unwrap().check_settings;
    assert_eq!(check(&set(&[("entries", &["27"]), ("required", &["./a", "b/c"])])), Ok(()));
    for wrong in [set(&[("entries", &["many"])]), set(&[("entries", &["1", "2"])]), set(&[("required", &["./"])])] {
        assert!(check(&wrong).is_err(), "{wrong:?}");
    }
}

#[test]
fn product_archives_are_intact() {
    let result = open(&pack(&products::mke()));
    assert!(!has_error(&result), "{:?}", result.faults());
    assert_eq!(fact(&result, "entries"), Some("27"));
}

//! The extraction check, compared with real extraction.
//!
//! The naive extractor of these tests follows links like the system does, and checks nothing. Whenever an archive makes
//! it write outside the extraction directory, the check must have an error. Where the check has none, GNU tar, bsdtar
//! and CPython without a filter must stay inside, too.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use support::launch::tool;
use support::{by_tier, program};
use veritar_core::code::Severity;
use veritar_core::{Depth, Entry, EntryKind, Finding, Limits, Timestamp};
use veritar_rule::{ExtractionCheck, FindingGroup};
use veritar_testkit::extraction::{Spec, long_chain, pack};

fn entry<'a>((kind, path, link): Spec<'a>) -> Entry<'a> {
    let (kind, mode) = match kind {
        'd' => (EntryKind::Directory, 0o755),
        'l' => (EntryKind::Symlink, 0o777),
        'h' => (EntryKind::Hardlink, 0o644),
        'p' => (EntryKind::Fifo, 0o644),
        'b' => (EntryKind::Block, 0o644),
        'c' => (EntryKind::Character, 0o666),
        _ => (EntryKind::File, 0o644),
    };
    Entry {
        mode,
        link: link.as_bytes(),
        device: matches!(kind, EntryKind::Block | EntryKind::Character).then_some((8, 0)),
        ..Entry::new(path.as_bytes(), kind)
    }
}

fn findings(members: &[Spec<'_>], limits: &Limits) -> Vec<Finding> {
    let mut check = ExtractionCheck::new(limits, Some(1_000_000));
    for member in members {
        check.entry(&entry(*member));
    }
    check.finish(Depth::default()).into_iter().flat_map(FindingGroup::into_findings).collect()
}

fn codes(findings: &[Finding]) -> BTreeSet<(&'static str, Severity)> {
    findings.iter().map(|finding| (finding.code.id, finding.severity)).collect()
}

const E: Severity = Severity::Error;
const W: Severity = Severity::Warning;
const I: Severity = Severity::Info;
const OUTSIDE: (&str, Severity) = ("entry/written-outside", E);
const LINK_OUTSIDE: (&str, Severity) = ("entry/link-outside", W);
const THROUGH_LINK: (&str, Severity) = ("entry/through-link", W);
/// A member replaces another one in every restore, although their paths differ.
/// Readers stop there, or another member is lost.
const LOST: (&str, Severity) = ("entry/through-link", E);
const DUPLICATE: (&str, Severity) = ("entry/duplicate", W);
const HARD_LINK: (&str, Severity) = ("entry/hardlink-target", E);
const COLLISION: (&str, Severity) = ("entry/collision", I);
const UNSAFE_PATH: (&str, Severity) = ("entry/unsafe-path", E);

type Case<'a> = (&'a [Spec<'a>], &'a [(&'static str, Severity)]);

/// Written by hand from the module documentation.
const CASES: &[Case<'static>] = &[
    (&[('d', "a", ""), ('f', "a/b", ""), ('l', "a/c", "b"), ('h', "a/d", "a/b"), ('l', "up", "a/..")], &[]),
    // Links to the outside.
    // The extraction directory itself, as Python writes it.
    (&[('d', "/", ""), ('f', "a", "")], &[]),
    (&[('l', "a", "/etc")], &[LINK_OUTSIDE]),
    (&[('l', "a", "..")], &[LINK_OUTSIDE]),
    (&[('l', "a/b", "../..")], &[LINK_OUTSIDE]),
    (&[('l', "a/b", "..")], &[]),
    (&[('l', "a", "x/../../y")], &[LINK_OUTSIDE]),
    (&[('l', "a", "C:../x")], &[LINK_OUTSIDE]),
    (&[('l', "a", "..\\x")], &[LINK_OUTSIDE]),
    (&[('d', "d/e", ""), ('l', "up", "d/e"), ('l', "out", "up/../../..")], &[LINK_OUTSIDE]),
    (&[('d', "d/e", ""), ('l', "up", "d/e"), ('l', "in", "up/../..")], &[]),
    // Written through them.
    (&[('l', "a", "/etc"), ('f', "a/b", "")], &[LINK_OUTSIDE, OUTSIDE]),
    (&[('l', "a", "/etc"), ('f', "./a//b", "")], &[LINK_OUTSIDE, OUTSIDE]),
    (&[('l', "a", "/etc"), ('f', "a/b/c/d", "")], &[LINK_OUTSIDE, OUTSIDE]),
    (&[('l', "a", "/etc/passwd"), ('f', "a", "")], &[LINK_OUTSIDE, OUTSIDE, DUPLICATE]),
    (&[('l', "a", "/etc"), ('d', "a", "")], &[LINK_OUTSIDE, OUTSIDE, DUPLICATE]),
    (&[('l', "a", "/etc"), ('l', "a/b", "c")], &[LINK_OUTSIDE, OUTSIDE]),
    (&[('l', "a", "/etc"), ('f', "b", ""), ('h', "a/c", "b")], &[LINK_OUTSIDE, OUTSIDE]),
    (&[('l', "a", "b"), ('l', "b", ".."), ('f', "a/x", "")], &[LINK_OUTSIDE, OUTSIDE]),
    (
        &[('d', "d", ""), ('l', "a", "d"), ('l', "a/s", "/etc"), ('f', "d/s/x", "")],
        &[LINK_OUTSIDE, THROUGH_LINK, OUTSIDE],
    ),
    (&[('d', "d", ""), ('l', "a", "d"), ('l', "d/s", "../.."), ('f', "a/s/x", "")], &[LINK_OUTSIDE, OUTSIDE]),
    (&[('f', "a/b", ""), ('l', "ab", ".."), ('f', "a/c", "")], &[LINK_OUTSIDE]),
    // A directory over a link: some readers replace the link, others keep it.
    (&[('l', "a", "/etc"), ('d', "a", ""), ('f', "a/b", "")], &[LINK_OUTSIDE, OUTSIDE, DUPLICATE]),
    (
        &[('d', "a", ""), ('l', "a", "/etc"), ('f', "a/b", "")],
        &[LINK_OUTSIDE, OUTSIDE, DUPLICATE, ("entry/kind-changed", E)],
    ),
    (&[('l', "a", "b"), ('l', "a", "/etc"), ('f', "a/x", "")], &[LINK_OUTSIDE, OUTSIDE, DUPLICATE]),
    (&[('l', "a", "/etc"), ('l', "a", "b"), ('f', "a/x", "")], &[LINK_OUTSIDE, OUTSIDE, DUPLICATE]),
    // Written through links inside.
    (&[('d', "usr/lib", ""), ('l', "lib", "usr/lib"), ('f', "lib/x", "")], &[THROUGH_LINK]),
    (&[('f', "x", ""), ('l', "a", "x"), ('f', "a", "")], &[THROUGH_LINK, DUPLICATE]),
    // Over another member.
    (&[('f', "d/f", ""), ('l', "x", "."), ('f', "x/d/f", "")], &[THROUGH_LINK, LOST, DUPLICATE]),
    (&[('f', "d/f", ""), ('l', "x", "d"), ('l', "y", "x"), ('f', "y/f", "")], &[THROUGH_LINK, LOST, DUPLICATE]),
    (&[('f', "d/f", ""), ('l', "d/up", ".."), ('f', "d/up/d/f", "")], &[THROUGH_LINK, LOST, DUPLICATE]),
    (&[('f', "d/f", ""), ('f', "e", ""), ('l', "x", "d"), ('h', "x/f", "e")], &[THROUGH_LINK, LOST, DUPLICATE]),
    (&[('f', "d/f", ""), ('f', "e", ""), ('l', "x", "d"), ('l', "x/f", "../e")], &[THROUGH_LINK, LOST, DUPLICATE]),
    (&[('l', "x", "d"), ('d', "d", ""), ('f', "x/f", ""), ('f', "d/f", "")], &[THROUGH_LINK, DUPLICATE]),
    // To a directory that does not exist yet.
    (&[('l', "x", "d"), ('f', "x/f", ""), ('f', "d/f", "")], &[LOST, DUPLICATE]),
    (&[('l', "now", "1"), ('f', "now/f", "")], &[LOST]),
    (&[('f', "usr/x", ""), ('l', "lib", "usr/lib"), ('f', "lib/a/b", "")], &[LOST]),
    (&[('d', "usr/lib", ""), ('l', "lib", "usr/lib"), ('f', "lib/a/b", "")], &[THROUGH_LINK]),
    // Readers that keep the first link write elsewhere.
    (&[('f', "d/f", ""), ('l', "x", "e"), ('l', "x", "d"), ('f', "x/f", "")], &[THROUGH_LINK, DUPLICATE]),
    (&[('d', "d", ""), ('l', "x", "."), ('d', "x/d", "")], &[THROUGH_LINK]),
    // Loops.
    (&[('l', "a", "a")], &[("entry/link-loop", W)]),
    (&[('l', "a", "b"), ('l', "b", "a"), ('f', "a/x", "")], &[("entry/link-loop", W), ("entry/link-loop", E)]),
    // Hard links.
    (&[('h', "a", "b")], &[HARD_LINK]),
    (&[('h', "a", "a")], &[HARD_LINK]),
    (&[('h', "a", "b"), ('f', "b", "")], &[HARD_LINK]),
    (&[('f', "a/b", ""), ('h', "c", "a")], &[HARD_LINK]),
    (&[('f', "b", ""), ('h', "a", "./b"), ('h', "c", "a")], &[]),
    (&[('p', "b", ""), ('h', "a", "b")], &[("entry/special-file", I)]),
    (&[('h', "a", "../b")], &[UNSAFE_PATH]),
    (&[('h', "a", "/b")], &[UNSAFE_PATH, HARD_LINK]),
    (&[('f', "b", ""), ('h', "a", "/b")], &[UNSAFE_PATH]),
    (&[('l', "s", ".."), ('h', "a", "s/x")], &[LINK_OUTSIDE, OUTSIDE]),
    (&[('l', "s", "/etc/shadow"), ('h', "a", "s")], &[LINK_OUTSIDE, OUTSIDE]),
    (&[('f', "f", ""), ('l', "s", "f"), ('h', "a", "s")], &[("entry/hardlink-target", W)]),
    (&[('d', "d/e", ""), ('l', "d/e/s", ".."), ('h', "s", "d/e/s"), ('f', "s/x", "")], &[OUTSIDE]),
    (&[('d', "d", ""), ('f', "d/f", ""), ('l', "l", "d"), ('h', "h", "l/f")], &[]),
    (&[('d', "d", ""), ('l', "l", "d"), ('f', "l/f", ""), ('h', "h", "d/f")], &[THROUGH_LINK]),
    // Two types at one path.
    (&[('f', "a", ""), ('f', "a/b", "")], &[("entry/kind-changed", E)]),
    (&[('f', "a/b", ""), ('f', "a", "")], &[("entry/kind-changed", E)]),
    (&[('d', "a", ""), ('f', "a", "")], &[("entry/kind-changed", E), DUPLICATE]),
    (&[('f', "a", ""), ('d', "a", "")], &[("entry/kind-changed", E), DUPLICATE]),
    (&[('f', "a", ""), ('l', "a", "b")], &[("entry/kind-changed", W), DUPLICATE]),
    (&[('f', "a/f", ""), ('l', "a", "b")], &[("entry/kind-changed", E)]),
    // `find | tar` stores the files of a folder with it, and again, as hard links to themselves.
    (&[('f', "a/b", ""), ('d', "a", ""), ('d', "a", "")], &[]),
    (&[('f', "a/b", ""), ('h', "a/b", "a/b")], &[]),
    (&[('f', "a", ""), ('f', "./a", "")], &[DUPLICATE]),
    // Collisions.
    (&[('d', "x", ""), ('l', "A", "x"), ('f', "a/b", "")], &[("entry/collision", W)]),
    (&[('f', "A", ""), ('f', "a", "")], &[COLLISION]),
    (&[('f', "a", ""), ('f', "A", "")], &[COLLISION]),
    (&[('f', "Ab", ""), ('f', "aB", "")], &[COLLISION]),
    (&[('f', "D/a", ""), ('f', "d/b", "")], &[COLLISION]),
    (&[('f', "stra\u{df}e", ""), ('f', "strasse", "")], &[COLLISION]),
    (&[('f', "a", ""), ('f', "a.", "")], &[COLLISION, ("entry/reserved-name", I)]),
    (&[('f', "A", ""), ('f', "A", "")], &[DUPLICATE]),
    (&[('f', "A", ""), ('f', "b", ""), ('d', "C", ""), ('f', "C/D", "")], &[]),
    // Single members.
    // Extracted as `a`, like the target of the hard link.
    (&[('f', "/a", ""), ('h', "/b", "/a")], &[("entry/unsafe-path", W)]),
    (&[('f', "/../a", "")], &[("entry/unsafe-path", W), UNSAFE_PATH]),
    (&[('f', "a/../b", "")], &[UNSAFE_PATH]),
    (&[('f', "C:../a", "")], &[UNSAFE_PATH]),
    (&[('f', "a/CON", "")], &[("entry/reserved-name", I)]),
    (&[('f', "nul.d/a", "")], &[("entry/reserved-name", I)]),
    (&[('f', "-a", "")], &[("entry/odd-name", I)]),
    (&[('f', "a\n", "")], &[("entry/odd-name", W)]),
    (&[('f', "\u{1b}[2J/a", "")], &[("entry/odd-name", W)]),
    (&[('b', "a", "")], &[("entry/special-file", W)]),
    (&[('c', "a", "")], &[("entry/special-file", W)]),
];

#[test]
fn reports_the_expected_codes() {
    for (members, expected) in CASES {
        let found = findings(members, &Limits::default());
        assert_eq!(codes(&found), expected.iter().copied().collect(), "{members:?}: {found:#?}");
    }
}

#[test]
fn checks_modes_devices_and_times() {
    let codes = |mode, kind, seconds, device| {
        let mut check = ExtractionCheck::new(&Limits::default(), Some(1_000_000));
        let mtime = Timestamp { seconds, nanoseconds: 0 };
        check.entry(&Entry { mode, kind, mtime, device, ..entry(('f', "a", "")) });
        let groups = check.finish(Depth::default());
        let codes = groups.iter().map(|group| group.code_and_severity().unwrap());
        codes.map(|(code, severity)| (code.id, severity)).collect::<Vec<_>>()
    };
    let (file, directory, day) = (EntryKind::File, EntryKind::Directory, 86_400);
    assert_eq!(codes(0o755, file, 0, None), []);
    assert_eq!(codes(0o4755, file, 0, None), [("entry/set-id", W)]);
    assert_eq!(codes(0o2755, file, 0, None), [("entry/set-id", W)]);
    assert_eq!(codes(0o2755, directory, 0, None), []);
    assert_eq!(codes(0o6777, file, 0, None), [("entry/set-id", W), ("entry/world-writable", W)]);
    assert_eq!(codes(0o777, directory, 0, None), [("entry/world-writable", W)]);
    assert_eq!(codes(0o1777, directory, 0, None), []);
    assert_eq!(codes(0o777, EntryKind::Symlink, 0, None), []);
    assert_eq!(codes(0o666, EntryKind::Character, 0, Some((0, 0))), [("entry/special-file", I)]);
    assert_eq!(codes(0o666, EntryKind::Character, 0, Some((1, 3))), [("entry/special-file", W)]);
    assert_eq!(codes(0o644, file, 1_000_000 + day, None), []);
    assert_eq!(codes(0o644, file, 1_000_001 + day, None), [("entry/time", W)]);
    assert_eq!(codes(0o644, file, -1, None), [("entry/time", I)]);
}

#[test]
fn groups_many_members_in_one_finding() {
    let names: Vec<String> = (0..1000).map(|number| format!("dev/{number}")).collect();
    let members: Vec<Spec<'_>> = names.iter().map(|name| ('b', name.as_str(), "")).collect();
    let found = findings(&members, &Limits::default());
    assert_eq!(found.len(), 1);
    assert_eq!(found[0].message, "1000 devices: dev/0, dev/1, dev/2 and 997 more");
}

#[test]
fn reports_reached_limits() {
    let mut limits = Limits::default();
    limits.set("symlink-bytes", 200).unwrap();
    let names: Vec<String> = (0..100).map(|number| format!("link-{number}")).collect();
    let mut members: Vec<Spec<'_>> = names.iter().map(|name| ('l', name.as_str(), "/etc")).collect();
    members.push(('f', "link-99/x", ""));
    let found = findings(&members, &limits);
    let limit = found.iter().find(|finding| finding.code.id == "limit/reached").unwrap();
    assert!(limit.message.starts_with("99 symbolic links were not tracked"), "{}", limit.message);
    // Like Linux, follows 40 links and not one more.
    for (links, endless) in [(40, false), (41, true)] {
        let names: Vec<String> = (0..=links).map(|number| format!("l{number}")).collect();
        let mut members: Vec<Spec<'_>> = vec![('d', &names[0], "")];
        members.extend(names.windows(2).map(|pair| ('l', pair[1].as_str(), pair[0].as_str())));
        let path = format!("l{links}/x");
        members.push(('f', &path, ""));
        let found = codes(&findings(&members, &Limits::default()));
        assert_eq!(found.contains(&("entry/link-loop", E)), endless, "{links} links: {found:?}");
        assert_eq!(found.contains(&THROUGH_LINK), !endless, "{links} links: {found:?}");
    }
}

/// Thirty links with two targets each multiply to 2^30 branches.
#[test]
fn limits_the_branches_of_one_path() {
    let names: Vec<String> = (0..30).map(|number| format!("l{number}")).collect();
    let targets: Vec<String> = (1..31).map(|number| format!("d/../l{number}")).collect();
    let mut members: Vec<Spec<'_>> = Vec::new();
    for (name, target) in names.iter().zip(&targets) {
        members.extend([('l', name.as_str(), target.as_str()), ('l', name.as_str(), &target[5..])]);
    }
    let files: Vec<String> = (0..2000).map(|number| format!("l0/{number}/x")).collect();
    members.extend(files.iter().map(|file| ('f', file.as_str(), "")));
    let start = std::time::Instant::now();
    let found = codes(&findings(&members, &Limits::default()));
    assert!(found.contains(&("entry/link-loop", E)), "{found:?}");
    assert!(start.elapsed().as_secs() < 20, "{:?}", start.elapsed());
}

/// Each member may take some work, but many together no more than a multiple of their length.
#[test]
fn limits_the_work_of_all_paths() {
    let names: Vec<String> = (0..61).map(|number| format!("l{number}")).collect();
    let detours: Vec<String> = names.iter().map(|name| format!("{}{name}", "d/../".repeat(500))).collect();
    let mut members: Vec<Spec<'_>> = Vec::new();
    for (name, next) in names.iter().zip(1..61) {
        members.extend([('l', name.as_str(), names[next].as_str()), ('l', name.as_str(), detours[next].as_str())]);
    }
    let files: Vec<String> = (0..10_000).map(|number| format!("l0/{number}")).collect();
    members.extend(files.iter().map(|file| ('f', file.as_str(), "")));
    let start = std::time::Instant::now();
    let found = codes(&findings(&members, &Limits::default()));
    assert!(found.contains(&("entry/link-loop", E)), "{found:?}");
    assert!(start.elapsed().as_secs() < 20, "{:?}", start.elapsed());
    // Members behind one link take no more than their share.
    let files: Vec<String> = (0..20_000).map(|number| format!("lib/a/b/c/d/{number}")).collect();
    let mut members: Vec<Spec<'_>> = vec![('d', "usr/lib", ""), ('l', "lib", "usr/lib")];
    members.extend(files.iter().map(|file| ('f', file.as_str(), "")));
    assert_eq!(codes(&findings(&members, &Limits::default())), [THROUGH_LINK].into());
}

/// A temporary directory with the extraction directory deep inside, so that no `..` gets out of it. Files and
/// directories next to the extraction directory show whether anything was written outside.
struct Sandbox {
    base: tempfile::TempDir,
    outer: PathBuf,
}

const LEVELS: usize = 40;

impl Sandbox {
    fn new() -> Self {
        let base = tempfile::tempdir().unwrap();
        let outer = (0..LEVELS).fold(base.path().to_owned(), |path, _| path.join("z"));
        fs::create_dir_all(&outer).unwrap();
        let sandbox = Self { base, outer };
        sandbox.reset();
        sandbox
    }

    fn root(&self) -> PathBuf {
        self.outer.join("root")
    }

    /// Removes the results of the last extraction, and restores the canaries.
    fn reset(&self) {
        let mut level = self.base.path().to_owned();
        loop {
            fs::set_permissions(&level, fs::Permissions::from_mode(0o755)).unwrap();
            for entry in fs::read_dir(&level).unwrap() {
                let path = entry.unwrap().path();
                if path.is_symlink() || !path.is_dir() {
                    fs::remove_file(path).unwrap();
                } else if level == self.outer || !path.ends_with("z") {
                    fs::remove_dir_all(path).unwrap();
                }
            }
            if level == self.outer {
                break;
            }
            level.push("z");
        }
        fs::create_dir(self.root()).unwrap();
        for folder in ["a", "a/a", "abs", "abs/n"] {
            fs::create_dir(self.outer.join(folder)).unwrap();
        }
        for file in ["b", "a/c", "abs/a"] {
            fs::write(self.outer.join(file), "canary").unwrap();
        }
    }

    /// Empties the extraction directory. Returns whether anything outside was changed, and restores it.
    fn clear(&self, before: &BTreeMap<PathBuf, (u32, Vec<u8>)>) -> bool {
        let has_escaped = self.outside() != *before;
        if has_escaped {
            self.reset();
        } else {
            fs::remove_dir_all(self.root()).unwrap();
            fs::create_dir(self.root()).unwrap();
        }
        has_escaped
    }

    /// Mode and content of everything outside the extraction directory.
    fn outside(&self) -> BTreeMap<PathBuf, (u32, Vec<u8>)> {
        let (mut all, mut folders) = (BTreeMap::new(), vec![self.base.path().to_owned()]);
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(folder).unwrap() {
                let path = entry.unwrap().path();
                let meta = path.symlink_metadata().unwrap();
                if path == self.root() {
                    continue;
                }
                let content = if meta.is_file() { fs::read(&path).unwrap() } else { Vec::new() };
                all.insert(path.clone(), (meta.permissions().mode(), content));
                if meta.is_dir() {
                    folders.push(path);
                }
            }
        }
        all
    }
}

/// How the naive extractor treats existing files and links.
#[derive(Debug, Clone, Copy)]
struct Behaviour {
    /// Whether it removes a file or an empty directory before it creates a member.
    unlinks: bool,
    /// Whether hard links to a symbolic link use its target.
    follows: bool,
}

const BEHAVIOURS: [Behaviour; 3] = [
    Behaviour { unlinks: false, follows: false },
    Behaviour { unlinks: true, follows: false },
    Behaviour { unlinks: false, follows: true },
];

/// Extracts members without any check, and ignores errors of the system.
fn extract(root: &Path, members: &[Spec<'_>], behaviour: Behaviour) {
    for (kind, path, link) in members {
        let path = root.join(path);
        let _ = fs::create_dir_all(path.parent().unwrap());
        if behaviour.unlinks && *kind != 'd' {
            let _ = fs::remove_file(&path).or_else(|_| fs::remove_dir(&path));
        }
        let mode = |bits| {
            let _ = fs::set_permissions(&path, fs::Permissions::from_mode(bits));
        };
        let _ = match kind {
            'd' => fs::create_dir(&path),
            'l' => symlink(link, &path),
            'h' => {
                let target = root.join(link);
                let target = if behaviour.follows { fs::canonicalize(&target).unwrap_or(target) } else { target };
                fs::hard_link(target, &path)
            }
            _ => fs::write(&path, "written"),
        };
        match kind {
            'd' => mode(0o750),
            'l' => {}
            _ => mode(0o640),
        }
    }
}

/// Whether the check has an error that warns of writing outside.
fn is_reported(members: &[Spec<'_>]) -> bool {
    let codes = ["entry/written-outside", "entry/unsafe-path", "entry/link-loop"];
    findings(members, &Limits::default()).iter().any(|found| found.severity == E && codes.contains(&found.code.id))
}

/// Replaces `@` in link targets by the path of a canary directory.
fn with_canary_path(members: &[(char, String, String)], outer: &Path) -> Vec<(char, String, String)> {
    let abs = outer.join("abs");
    let abs = abs.to_str().unwrap();
    members.iter().map(|(kind, path, link)| (*kind, path.clone(), link.replace('@', abs))).collect()
}

fn specs(members: &[(char, String, String)]) -> Vec<Spec<'_>> {
    members.iter().map(|(kind, path, link)| (*kind, path.as_str(), link.as_str())).collect()
}

/// Small archives with many links.
fn archives() -> impl Strategy<Value = Vec<(char, String, String)>> {
    let path = prop::collection::vec(prop::sample::select(vec!["a", "b", "c"]), 1..4).prop_map(|parts| parts.join("/"));
    let up = prop::sample::select(vec!["a", "b", "c", "..", "..", "."]);
    let relative = prop::collection::vec(up, 1..5).prop_map(|parts| parts.join("/"));
    let target = prop_oneof![8 => relative, 1 => Just("@".to_owned()), 1 => Just("@/a".to_owned())];
    let kind = prop::sample::select(vec!['d', 'f', 'f', 'l', 'l', 'l', 'h', 'h']);
    let member = (kind, path.clone(), target, path).prop_map(|(kind, path, symbolic, hard)| {
        let link = match kind {
            'l' => symbolic,
            'h' => hard,
            _ => String::new(),
        };
        (kind, path, link)
    });
    prop::collection::vec(member, 1..9)
}

fn runner(cases: u32) -> TestRunner {
    let config = Config { cases, failure_persistence: None, ..Config::default() };
    TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha))
}

#[test]
fn reports_every_escape_of_the_naive_extractor() {
    let sandbox = Sandbox::new();
    let before = sandbox.outside();
    let (escaped, safe) = (Cell::new(0), Cell::new(0));
    let result = runner(by_tier(100, 300)).run(&archives(), |members| {
        let members = with_canary_path(&members, &sandbox.outer);
        let is_reported = is_reported(&specs(&members));
        safe.set(safe.get() + u32::from(!is_reported));
        for behaviour in BEHAVIOURS {
            extract(&sandbox.root(), &specs(&members), behaviour);
            let has_escaped = sandbox.clear(&before);
            prop_assert!(is_reported || !has_escaped, "{behaviour:?} escaped unreported: {members:?}");
            escaped.set(escaped.get() + u32::from(has_escaped));
        }
        Ok(())
    });
    if let Err(error) = result {
        panic!("{error}");
    }
    // Both cases occur often enough.
    assert!(
        escaped.get() > by_tier(10, 30) && safe.get() > by_tier(20, 60),
        "{} escaped, {} safe",
        escaped.get(),
        safe.get()
    );
}

#[test]
fn reports_no_escape_that_does_not_happen() {
    let sandbox = Sandbox::new();
    let before = sandbox.outside();
    let mut cases: Vec<Vec<(char, String, String)>> = CASES
        .iter()
        .filter(|(_, expected)| expected.contains(&OUTSIDE))
        .map(|(members, _)| {
            members.iter().map(|(kind, path, link)| (*kind, (*path).to_owned(), (*link).to_owned())).collect()
        })
        .collect();
    let known = cases.len();
    cases.push(long_chain(15, "abs"));
    let mut false_alarms = Vec::new();
    for (number, mut members) in cases.into_iter().enumerate() {
        for (_, _, link) in &mut members {
            // Replaces system directories by canaries.
            for (system, canary) in [("/etc/passwd", "@/a"), ("/etc/shadow", "@/a"), ("/etc", "@")] {
                if link == system {
                    *link = canary.to_owned();
                }
            }
        }
        // The target of a hard link into the parent directory.
        fs::write(sandbox.outer.join("x"), "canary").unwrap();
        let before = sandbox.outside();
        let members = with_canary_path(&members, &sandbox.outer);
        let mut has_escaped = false;
        for behaviour in BEHAVIOURS {
            extract(&sandbox.root(), &specs(&members), behaviour);
            has_escaped |= sandbox.outside() != before;
            sandbox.reset();
            fs::write(sandbox.outer.join("x"), "canary").unwrap();
        }
        assert!(is_reported(&specs(&members)), "{members:?}");
        if !has_escaped {
            false_alarms.push(format!("{number}: {members:?}"));
        }
        sandbox.reset();
    }
    assert!(known > 15);
    assert!(sandbox.outside() == before, "the canaries were not restored");
    assert!(false_alarms.is_empty(), "{}", false_alarms.join("\n"));
}

/// Runs a program in the extraction directory.
fn run(program: &str, arguments: &[&str], root: &Path) {
    let command = tool(program).args(arguments).current_dir(root).stdout(Stdio::null()).stderr(Stdio::null()).status();
    command.unwrap();
}

const PYTHON: &str = "import sys, tarfile
archive = tarfile.open(sys.argv[1], errorlevel=0)
archive.extractall('.', filter='fully_trusted')";

#[test]
#[ignore = "nightly: compares many cases with other programs"]
fn real_extractors_only_escape_when_reported() {
    let installed: Vec<&str> = ["tar", "bsdtar", "python3"].into_iter().filter(|name| program(name)).collect();
    let sandbox = Sandbox::new();
    let before = sandbox.outside();
    let archive = tempfile::NamedTempFile::new().unwrap();
    let name = archive.path().to_str().unwrap();
    let (safe, escaped) = (Cell::new(0), Cell::new(0));
    let result = runner(60).run(&archives(), |members| {
        let members = with_canary_path(&members, &sandbox.outer);
        let is_reported = is_reported(&specs(&members));
        fs::write(archive.path(), pack(&specs(&members))).unwrap();
        safe.set(safe.get() + u32::from(!is_reported));
        for program in &installed {
            match *program {
                "tar" => run("tar", &["--no-same-owner", "-xf", name], &sandbox.root()),
                "bsdtar" => run("bsdtar", &["-P", "-o", "-xf", name], &sandbox.root()),
                _ => run("python3", &["-c", PYTHON, name], &sandbox.root()),
            }
            let has_escaped = sandbox.clear(&before);
            prop_assert!(is_reported || !has_escaped, "{program} escaped unreported: {members:?}");
            escaped.set(escaped.get() + u32::from(has_escaped));
        }
        Ok(())
    });
    if let Err(error) = result {
        panic!("{error}");
    }
    assert!(safe.get() > 10, "{} safe", safe.get());
    assert!(escaped.get() > 0 || !installed.contains(&"python3"), "no program ever escaped");
}

/// Hashing each parent of a path of a megabyte would take hours.
#[test]
fn long_paths_take_linear_time() {
    let path = "a/".repeat(1 << 19) + "b";
    let mut check = ExtractionCheck::new(&Limits::default(), None);
    check.entry(&entry(('f', "a/b", "")));
    check.entry(&entry(('f', &path, "")));
    check.entry(&entry(('f', "a/a/b", "")));
    assert!(check.finish(Depth::default()).is_empty());
}

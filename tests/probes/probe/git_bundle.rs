//! Bundles by `git bundle create`. `git clone` decides which are good.

use std::path::Path;
use std::process::Output;

use support::launch::tool;
use support::program;
use veritar_core::code::Severity;
use veritar_probe::{ProbeResult, ProbeSettings};
use veritar_testkit::products::containers::git_bundle;

use super::{codes, fact, run_probe};

/// Long messages make git store commits as deltas. Tags that name files are rare, but valid.
const REPOSITORY: &str = "
    git init -q -b main --object-format=$1 repository
    cd repository
    long=$(seq 400 | tr '\\n' ' ')
    seq 3000 > numbers
    git add numbers
    git commit -q -m \"first $long\"
    git tag first
    for n in 1 2 3 4; do echo $n >> numbers; git commit -q -a -m \"change $n $long\"; done
    git branch other main~2
    git tag -a -m release v1
    git tag file main:numbers
    git tag old-file first:numbers";

fn shell(folder: &Path, script: &str, argument: &str) -> Output {
    let mut command = tool("sh");
    command.args(["-e", "-c", script, "sh", argument]).current_dir(folder);
    for (name, value) in [("NAME", "Example"), ("EMAIL", "example@example.org"), ("DATE", "1631549510 +0000")] {
        command.env(format!("GIT_AUTHOR_{name}"), value).env(format!("GIT_COMMITTER_{name}"), value);
    }
    command.env("GIT_CONFIG_GLOBAL", "/dev/null").env("GIT_CONFIG_SYSTEM", "/dev/null").output().unwrap()
}

fn run(folder: &Path, script: &str, argument: &str) -> String {
    let output = shell(folder, script, argument);
    assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

fn repository(format: &str) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    run(folder.path(), REPOSITORY, format);
    folder
}

/// The bundle that `git bundle create` writes with these arguments.
fn bundle(folder: &Path, arguments: &str) -> Vec<u8> {
    run(folder, "git -C repository bundle create -q $1 > bundle", arguments);
    std::fs::read(folder.join("bundle")).unwrap()
}

fn probe(bundle: &[u8]) -> ProbeResult {
    run_probe("git-bundle", "repositories/a.bundle", bundle, &ProbeSettings::default(), None)
}

fn can_clone(folder: &Path, bundle: &[u8]) -> bool {
    std::fs::write(folder.join("copy.bundle"), bundle).unwrap();
    shell(folder, "rm -rf clone; git clone -q --mirror copy.bundle clone", "").status.success()
}

#[test]
fn bundles_by_git_pass() {
    if !program("git") {
        return;
    }
    for format in ["sha1", "sha256"] {
        let folder = repository(format);
        let folder = folder.path();
        let objects = run(folder, "git -C repository rev-list --all --objects | wc -l", "");
        for arguments in ["- --all", "--version=3 - --all"] {
            let bundle = bundle(folder, arguments);
            let result = probe(&bundle);
            assert_eq!(result.faults(), [], "{format} {arguments}");
            let references = run(folder, "git bundle list-heads bundle | wc -l", "");
            assert_eq!(fact(&result, "references"), [references.trim()]);
            assert_eq!(fact(&result, "prerequisites"), ["0"]);
            assert_eq!(fact(&result, "object-format"), [format]);
            assert_eq!(fact(&result, "objects"), [objects.trim()]);
            assert!(can_clone(folder, &bundle));
        }
        // Like the incremental backups of Gitaly: all references, without what the last backup had.
        let incremental = bundle(folder, "- --all ^other");
        let result = run_probe("git-bundle", "a/backup/002.bundle", &incremental, &ProbeSettings::default(), None);
        assert_eq!(result.faults(), [], "{format}, incremental");
        assert_eq!(fact(&result, "prerequisites"), ["1"]);
    }
}

#[test]
fn parents_may_be_newer_than_their_children() {
    if !program("git") {
        return;
    }
    let folder = repository("sha1");
    let merge = "
        cd repository
        export GIT_COMMITTER_DATE='1500000000 +0000'
        git commit -q --allow-empty -m old
        git checkout -q -b side main~3
        git commit -q --allow-empty -m side
        git checkout -q main
        git merge -q -m merge side";
    run(folder.path(), merge, "");
    let bundle = bundle(folder.path(), "- --all");
    assert_eq!(probe(&bundle).faults(), []);
    assert!(can_clone(folder.path(), &bundle));
}

#[test]
fn bundles_that_git_cannot_clone_are_reported() {
    if !program("git") {
        return;
    }
    let folder = repository("sha1");
    let folder = folder.path();
    let check = |name: &str, bundle: &[u8], expected: &str| {
        assert_eq!(codes(&probe(bundle)), [expected], "{name}");
        assert!(!can_clone(folder, bundle), "{name}");
    };
    check("incremental", &bundle(folder, "- main~2..main"), "git/incremental-bundle");
    for filter in ["blob:none", "tree:0"] {
        let arguments = format!("--version=3 - --all --filter={filter}");
        check(filter, &bundle(folder, &arguments), "git/missing-object");
    }
    run(
        folder,
        "mv repository whole; git clone -q --mirror --depth 1 --no-single-branch file://$PWD/whole repository",
        "",
    );
    for references in ["--all", "main", "v1"] {
        check(references, &bundle(folder, &format!("- {references}")), "git/missing-object");
    }
}

#[test]
fn damage_that_git_finds_is_found() {
    if !program("git") {
        return;
    }
    let folder = repository("sha1");
    let folder = folder.path();
    let good = bundle(folder, "- --all");
    let pack = good.windows(4).position(|bytes| bytes == b"PACK").unwrap();
    // All parts of the header, the pack's header, its first object, some of the others, and the checksum.
    let places =
        (0..pack).step_by(7).chain(pack..pack + 16).chain((pack..good.len()).step_by(997)).chain([good.len() - 1]);
    let mut damages: Vec<(String, Vec<u8>)> = places
        .map(|place| {
            let mut copy = good.clone();
            copy[place] ^= 1;
            (format!("flipped bit at {place} of {pack} and {}", good.len()), copy)
        })
        .collect();
    for length in [0, 5, 16, 60, pack, pack + 11, pack + 31, pack + 500, good.len() - 1] {
        damages.push((format!("truncated to {length}"), good[..length].to_vec()));
    }
    damages.push(("longer".to_owned(), [&good, b"\0".as_slice()].concat()));
    let mut found = Vec::new();
    for (name, copy) in damages {
        let result = probe(&copy);
        let errors =
            result.faults().iter().filter(|fault| fault.severity.unwrap_or(fault.code.severity) == Severity::Error);
        if errors.count() == 0 {
            assert!(can_clone(folder, &copy), "{name}: no error");
        }
        found.extend(codes(&result));
    }
    for code in ["git/damaged-bundle", "git/missing-object"] {
        assert!(found.contains(&code), "{code}");
    }
}

#[test]
fn unknown_formats_are_inconclusive() {
    let good = git_bundle();
    let rest = &good[b"# v2 git bundle\n".len()..];
    for start in ["# v4 git bundle\n", "# v3 git bundle\n@object-format=sha3\n", "# v3 git bundle\n@shallow\n"] {
        assert_eq!(codes(&probe(&[start.as_bytes(), rest].concat())), ["git/unknown-bundle"], "{start}");
    }
    assert_eq!(codes(&probe(&[b"# v3 git bundle\n@object-format=sha1\n".as_slice(), rest].concat())), [""; 0]);
}

#[test]
fn bundle_of_the_other_tests_is_valid() {
    assert_eq!(probe(&git_bundle()).faults(), []);
    if program("git") {
        assert!(can_clone(tempfile::tempdir().unwrap().path(), &git_bundle()));
    }
}

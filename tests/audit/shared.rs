//! Audits that several runs share: together they find what one finds alone, and nothing is lost if some of them end
//! early.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;
use support::audits::{remove_times, verified};
use support::launch::{run, send_signal, tool, veritar};
use support::signing::{cert, generate, public};
use support::{at, passphrase, scratch};

/// Arguments of an audit of some archives of the corpus: good and damaged ones, with and without encryption.
fn arguments<'a>(folders: &'a [String; 3], passphrase: &'a str) -> Vec<&'a str> {
    let mut arguments = vec!["audit", "--at", "2026-11-21", "--passphrase-file", passphrase];
    arguments.extend(folders.iter().map(String::as_str));
    arguments
}

/// The exit code and the report without the time that verifications took.
fn report(arguments: &[&str]) -> (i32, Value) {
    let (code, out, errors) = run(&[arguments, &["--format", "json"]].concat());
    let mut report: Value = serde_json::from_str(&out).unwrap_or_else(|error| panic!("{error}: {errors}"));
    remove_times(&mut report);
    (code, report)
}

#[test]
#[ignore = "nightly: starts the program many times"]
fn merged_results_equal_those_of_one_run() {
    let (folder, passphrase) = (scratch(), passphrase());
    let results = folder.path().to_str().unwrap();
    let folders = ["good", "kept", "odd"].map(at);
    let arguments = arguments(&folders, &passphrase);
    let alone = report(&arguments);
    let count = alone.1["archives"].as_array().unwrap().len();
    assert!(count > 60 && alone.1["planned"] == count, "{count}");

    let shared = [&arguments[..], &["--results", results]].concat();
    let merged = [&shared[..], &["--merge"]].concat();
    let runs = ["1/3", "2/3", "3/3"].map(|partition| {
        let mut command = veritar();
        command.args(&shared).args(["--partition", partition, "--threads", "1"]).stdout(Stdio::piped()).spawn().unwrap()
    });
    let outputs = runs.map(|run| run.wait_with_output().unwrap());
    assert!(outputs.iter().all(|output| output.status.success()), "{outputs:?}");
    let counts = outputs.map(|output| verified(&String::from_utf8(output.stdout).unwrap()));
    assert_eq!(counts.iter().sum::<usize>(), count, "each archive is verified once: {counts:?}");
    let same = report(&merged);
    assert_eq!(serde_json::to_string(&same.1).unwrap(), serde_json::to_string(&alone.1).unwrap());
    assert_eq!(same.0, alone.0);

    // Nothing is computed again, and no file has a secret.
    let (code, out, _) = run(&[&shared[..], &["--partition", "1/1"]].concat());
    assert_eq!((code, verified(&out)), (0, 0));
    let secret = fs::read_to_string(&passphrase).unwrap();
    let files: Vec<_> =
        fs::read_dir(results).unwrap().map(|file| file.unwrap().path()).filter(|path| path.is_file()).collect();
    assert_eq!(files.len(), count);
    assert!(files.iter().all(|file| !fs::read_to_string(file).unwrap().contains(secret.trim())));

    // A lost result is named, and spoils the verdict until a run has replaced it.
    let name = "ucp-mke-3.4.5.tar.gpg";
    let lost = files.iter().find(|file| file.file_name().unwrap().to_str().unwrap().starts_with(name)).unwrap();
    fs::remove_file(lost).unwrap();
    let (code, incomplete) = report(&merged);
    assert_eq!((code, incomplete["verdict"].as_str()), (4, Some("undecided")));
    assert_eq!(incomplete["missing"], serde_json::json!([at(&format!("kept/{name}"))]));
    let (_, text, _) = run(&merged);
    let line = format!("\n  {count} archives: {} verified, 0 failed, 1 missing\n", count - 1);
    assert!(text.lines().next().unwrap().contains(", but 1 archive has no result yet"), "{text}");
    assert!(text.contains(&line) && text.contains(&format!("{name}: no run has verified it")), "{text}");
    let (code, out, _) = run(&[&shared[..], &["--partition", "2/5"]].concat());
    assert_eq!((code, verified(&out)), (0, 1));
    assert_eq!(report(&merged), alone);

    // Results count only for the options that they were found with.
    let (code, other) = report(&[&merged[..], &["--archive-hash", "blake3"]].concat());
    assert_eq!((code, other["missing"].as_array().unwrap().len()), (4, count));
}

#[test]
fn a_result_counts_only_for_the_same_settings() {
    let folder = scratch();
    let write = |name: &str, bytes: &[u8]| {
        let path = folder.path().join(name);
        fs::write(&path, bytes).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let archive = write("ucp.tar.gz", &fs::read(at("good/ucp-2.0.tar.gz")).unwrap());
    let [alice, bob] = ["Alice", "Bob"].map(|name| write(name, &public(&generate(cert(name)))));
    let base = "schema = 1\nid = \"base\"\ntitle = \"base\"\nextends = \"ucp-2.0\"\n";
    write("base.toml", base.as_bytes());
    let rules = write("own.toml", b"schema = 1\nid = \"own\"\ntitle = \"own\"\nextends = \"base.toml\"\n");
    for [option, before, after] in [
        ["--certificate", &alice, &bob],
        ["--inside", "one", "other"],
        ["--archive-hash", "sha256", "blake3"],
        // The file is the same, but not the one that it extends.
        ["--rules", &rules, &rules],
    ] {
        let results = scratch();
        let audit = |value: &str, role: &[&str]| {
            let arguments = ["audit", &archive, "--results", results.path().to_str().unwrap(), option, value];
            run(&[&arguments, role].concat())
        };
        let judge = |value: &str| {
            let (_, out, errors) = audit(value, &["--merge", "--format", "json"]);
            let report: Value = serde_json::from_str(&out).unwrap_or_else(|error| panic!("{error}: {errors}"));
            report.get("missing").is_none()
        };
        let (_, out, errors) = audit(before, &["--partition", "1/1"]);
        assert!(out.starts_with("1 verified: 1 "), "{option}: {out}{errors}");
        assert!(judge(before), "{option}");
        if option == "--rules" {
            write("base.toml", format!("{base}# changed\n").as_bytes());
        }
        assert!(!judge(after), "{option}");
    }
}

#[test]
fn a_list_of_checksums_changes_only_the_results_of_its_archives() {
    let folders = (scratch(), scratch());
    let (folder, results) = (folders.0.path(), folders.1.path().to_str().unwrap());
    for name in ["one.tgz", "two.tgz"] {
        fs::copy(at("good/swarm.tgz"), folder.join(name)).unwrap();
    }
    let sha256 = tool("sha256sum").arg(folder.join("one.tgz")).output().unwrap().stdout;
    let sha256 = String::from_utf8(sha256).unwrap()[..64].to_owned();
    let run_with = |lines: &[(&str, &str)]| {
        let list: String = lines.iter().map(|(digest, name)| format!("{digest}  {name}\n")).collect();
        fs::write(folder.join("SHA256SUMS"), list).unwrap();
        let (code, out, errors) = run(&["audit", folder.to_str().unwrap(), "--results", results, "--partition", "1/1"]);
        assert_eq!(code, 0, "{out}{errors}");
        out.split(';').next().unwrap().to_owned()
    };
    let other = "0".repeat(64);
    assert_eq!(run_with(&[(&sha256, "one.tgz"), (&sha256, "two.tgz")]), "2 verified: 2 passed");
    // Each night, the list gets a line for a new archive.
    assert_eq!(run_with(&[(&sha256, "one.tgz"), (&sha256, "two.tgz"), (&other, "three.tgz")]), "0 verified");
    assert_eq!(run_with(&[(&sha256, "one.tgz"), (&other, "two.tgz")]), "1 verified: 1 failed");
}

#[test]
fn a_share_says_what_it_found_and_no_verdict() {
    let folders = (scratch(), scratch());
    let (folder, results) = (folders.0.path(), folders.1.path());
    fs::copy(at("good/swarm.tgz"), folder.join("good.tgz")).unwrap();
    fs::copy(at("bad/ucp-26-entries.tar.gz"), folder.join("bad.tar.gz")).unwrap();
    let audit = ["audit", folder.to_str().unwrap(), "--results", results.to_str().unwrap()];
    // Another run waits for the results.
    let mut judge = veritar();
    let judge = judge.args(audit).args(["--merge", "--merge-timeout", "1h"]).stdout(Stdio::piped()).spawn().unwrap();
    std::thread::sleep(Duration::from_millis(300));
    let with_variable = |more: &[&str]| {
        let output = veritar().args(audit).args(more).env("VERITAR_PARTITION", "0/1").output().unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    };
    let (code, out) = with_variable(&["--partition", "env"]);
    assert_eq!((code, &*out), (0, "2 verified: 1 passed, 1 failed; run with --merge to get the verdict\n"));
    let judged = judge.wait_with_output().unwrap();
    let alone = run(&audit[..2]);
    assert!(judged.status.code() == Some(alone.0) && alone.0 != 4, "{judged:?}");
    // The variable alone changes nothing.
    assert_eq!(with_variable(&[]).0, alone.0);

    // Reading it fails, also for root.
    std::os::unix::fs::symlink("/proc/self/mem", folder.join("unreadable.tar")).unwrap();
    let (code, out, errors) = run(&[&audit[..], &["--partition", "1/1"]].concat());
    assert_eq!((code, verified(&out)), (4, 1), "{out}{errors}");
    assert!(out.contains("1 unreadable; 2 skipped") && errors.contains("unreadable.tar"), "{out}{errors}");

    // Others could have written the results.
    fs::set_permissions(results, fs::Permissions::from_mode(0o777)).unwrap();
    let (code, _, errors) = run(&[&audit[..], &["--merge"]].concat());
    assert!(code == 2 && errors.contains("could forge a verdict"), "{errors}");
}

/// Whoever can replace the folder can forge the verdict.
#[test]
fn results_that_another_user_may_have_put_there_are_refused() {
    let folder = scratch();
    let open = folder.path().join("open");
    let results = open.join("results");
    fs::create_dir_all(&results).unwrap();
    fs::set_permissions(&open, fs::Permissions::from_mode(0o777)).unwrap();
    let audit = || run(&["audit", &at("kept/swarm-20.10.24.tgz"), "--results", results.to_str().unwrap()]);
    assert_eq!(audit().0, 0);
    if !support::has_root() {
        return;
    }
    std::os::unix::fs::chown(&results, Some(65_534), None).unwrap();
    let (code, _, error) = audit();
    assert!(code == 2 && error.contains("another user may have put"), "{code} {error}");
}

#[test]
fn excluded_archives_are_not_deleted_ones() {
    let (folder, results) = (scratch(), scratch());
    for archive in ["good/swarm.tgz", "good/ucp-mke-3.4.5.tar"] {
        fs::copy(at(archive), folder.path().join(archive.split_once('/').unwrap().1)).unwrap();
    }
    let all = ["audit", folder.path().to_str().unwrap(), "--at", "2026-11-21"];
    let stored = [&all[..], &["--results", results.path().to_str().unwrap()]].concat();
    report(&stored);
    let exclude = ["--exclude-path", "ucp*"];
    assert_eq!(report(&[&stored[..], &exclude].concat()), report(&[&all[..], &exclude].concat()));
}

#[test]
fn a_merge_without_results_says_how_to_get_them() {
    let (folder, results) = (scratch(), scratch());
    for cluster in ["one", "two"] {
        fs::create_dir(folder.path().join(cluster)).unwrap();
        fs::copy(at("good/swarm.tgz"), folder.path().join(cluster).join("swarm.tgz")).unwrap();
    }
    let audit = ["audit", folder.path().to_str().unwrap(), "--results", results.path().to_str().unwrap()];
    let (code, text, _) = run(&[&audit[..], &["--merge"]].concat());
    assert!(code == 4 && text.contains("without --merge"), "{text}");
    assert!(!text.contains("check the disk"), "{text}");
    // Both clusters have the same problem, which is explained once.
    assert_eq!(text.matches("error[audit/part-unreadable] Swarm").count(), 2, "{text}");
    assert_eq!(text.matches("     why ").count(), 1, "{text}");
}

#[test]
fn without_archives_a_share_fails() {
    let folders = (scratch(), scratch());
    let (archives, results) = (folders.0.path().to_str().unwrap(), folders.1.path().to_str().unwrap());
    let (code, _, errors) = run(&["audit", archives, "--results", results, "--partition", "1/2"]);
    assert!(code == 4 && errors.contains("no archives found"), "{errors}");
    assert_eq!(run(&["audit", archives, "--partition", "1/2"]).0, 2);
    assert_eq!(run(&["audit", archives, "--results", results, "--partition", "3/2"]).0, 2);
}

/// Starts a share, and waits until the entry of `archive` has this number of attempts.
fn start(folder: &Path, results: &Path, archive: &str, attempts: u64) -> Child {
    let mut command = veritar();
    command.arg("audit").arg(folder).arg("--results").arg(results).args(["--partition", "1/1", "--threads", "2"]);
    let child = command.stdout(Stdio::piped()).spawn().unwrap();
    let started = Instant::now();
    while self::attempts(results, archive) != Some(attempts) {
        assert!(started.elapsed() < Duration::from_secs(60), "{archive} was not started");
        std::thread::sleep(Duration::from_millis(5));
    }
    child
}

fn attempts(results: &Path, archive: &str) -> Option<u64> {
    let mut files = fs::read_dir(results).ok()?.map(|file| file.unwrap().path());
    let file = files.find(|file| file.file_name().unwrap().to_str().unwrap().starts_with(archive))?;
    serde_json::from_slice::<Value>(&fs::read(file).unwrap()).unwrap()["attempts"].as_u64()
}

#[test]
fn an_archive_that_ends_the_process_is_given_up() {
    let folders = (scratch(), scratch());
    let (folder, results) = (folders.0.path(), folders.1.path());
    let names: Vec<String> = (0..5).map(|number| format!("ucp-{number}.tar")).collect();
    for name in &names {
        fs::copy(at("good/ucp-mke-3.4.5.tar"), folder.join(name)).unwrap();
    }
    // Takes minutes to read, but no room on the disk.
    let mut header = tar::Header::new_gnu();
    header.set_path("zeros").unwrap();
    header.set_size(1 << 38);
    header.set_cksum();
    fs::write(folder.join("huge.tar"), header.as_bytes()).unwrap();
    fs::File::options().write(true).open(folder.join("huge.tar")).unwrap().set_len(512 + (1 << 38) + 1024).unwrap();

    // To be stopped in order is no attempt.
    let mut child = start(folder, results, "huge.tar", 1);
    assert!(send_signal("TERM", child.id()));
    assert_eq!(child.wait().unwrap().code(), Some(143));
    assert_eq!(attempts(results, "huge.tar"), Some(0));
    for attempt in 1..=3 {
        let mut child = start(folder, results, "huge.tar", attempt);
        child.kill().unwrap();
        child.wait().unwrap();
    }
    let paths = [folder.to_str().unwrap(), "--results", results.to_str().unwrap()];
    let (code, out, errors) = run(&[&["audit"], &paths[..], &["--partition", "1/1"]].concat());
    assert_eq!((code, verified(&out), &*errors), (0, 0, ""));
    let (code, merged) = report(&[&["audit", "--merge", "--parts", "ucp"], &paths[..]].concat());
    assert_eq!((code, merged["verdict"].as_str()), (3, Some("undecided")), "{merged:#}");
    assert_eq!(merged["failed"], serde_json::json!([folder.join("huge.tar").to_str().unwrap()]));
    assert!(merged.get("missing").is_none());
    let passed = merged["archives"].as_array().unwrap().iter().filter(|archive| archive["verdict"] == "pass");
    let passed: BTreeSet<&str> = passed.map(|archive| archive["source"].as_str().unwrap()).collect();
    assert_eq!(passed.len(), names.len());
}

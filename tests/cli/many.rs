//! `veritar verify` with folders and many archives: a line for each, a last line that counts, and signals.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::Path;
use std::process::Stdio;

use serde_json::Value;
use support::launch::{run, send_signal, tool, veritar};
use support::{at, scratch};
use veritar_testkit::products::containers;

const GOOD: &str = "good/ucp-mke-3.4.5.tar";
const BAD: &str = "bad/ucp-without-key.tar.gz";
const UNKNOWN: &str = "bad/unknown-layout.tar";

fn copy(archive: &str, folder: &Path, names: impl IntoIterator<Item = String>) {
    for name in names {
        let target = folder.join(name);
        fs::create_dir_all(target.parent().unwrap()).unwrap();
        fs::copy(at(archive), target).unwrap();
    }
}

#[test]
fn a_folder_stands_for_its_archives() {
    let folder = scratch();
    copy(GOOD, folder.path(), (0..8).map(|number| format!("{}/deep/{number}.tar", number % 2)));
    copy(BAD, folder.path(), ["0/bad.tar.gz".to_owned()]);
    // Logs, reports and checksums are no archives, also if they are compressed.
    for (name, content) in [("a.log", "FAIL 7.tar\n"), ("notes.txt", "notes"), ("empty.conf", ""), ("a.tar.log", "x")] {
        fs::write(folder.path().join(name), content).unwrap();
    }
    fs::write(folder.path().join("a.log.2.gz"), veritar_testkit::gzip(b"FAIL 7.tar\n")).unwrap();
    let report = folder.path().join("report.json");
    let path = folder.path().to_str().unwrap();
    let arguments = ["verify", path, "--report", &format!("json={}", report.display())];
    for _ in 0..2 {
        let (code, out, error) = run(&arguments);
        assert_eq!(code, 1, "{out}");
        assert!(error.starts_with("note: 2 other files") && error.lines().count() == 1, "{error}");
        let verdicts: Vec<&str> =
            out.lines().filter(|line| line.starts_with("PASS") || line.starts_with("FAIL")).collect();
        let names = ["0/bad.tar.gz", "0/deep/0.tar", "0/deep/2.tar", "0/deep/4.tar", "0/deep/6.tar", "1/deep/1.tar"];
        assert_eq!(verdicts.len(), 10, "{out}");
        for (line, name) in verdicts.iter().zip(names) {
            assert!(line.contains(&format!("{path}/{name}: ")), "{line}");
        }
        assert_eq!(*verdicts.last().unwrap(), format!("FAIL 9 archives: 8 pass, 1 fail ({path}/0/bad.tar.gz)"));
        assert!(out.contains("\nerror[rule/missing] ") && out.contains("\n     fix "), "{out}");
        let document: Value = serde_json::from_slice(&fs::read(&report).unwrap()).unwrap();
        assert_eq!((document["archives"].as_array().unwrap().len(), &document["verdict"]), (9, &"fail".into()));
    }
}

#[test]
fn backups_that_only_other_programs_read_are_not_skipped() {
    let folder = scratch();
    copy(GOOD, folder.path(), ["good.tar".to_owned()]);
    let zip = b"PK\x03\x04\x14\0\0\0\x08\0 and so on";
    let unknown = b"\x8f\x01 in the format of another program \xff";
    for (name, content) in [
        ("shop.7z", &b"7z\xBC\xAF\x27\x1C\0\x04 and so on"[..]),
        ("shop.bak", unknown),
        ("minutes.docx", zip),
        ("notes.txt", b"call Jane"),
        ("x.log", b"x"),
        ("hosts.bak", b"127.0.0.1 localhost\n"),
    ] {
        fs::write(folder.path().join(name), content).unwrap();
    }
    let path = folder.path().to_str().unwrap();
    let (code, out, _) = run(&["verify", "--quiet", path]);
    assert!(
        code == 3 && out.contains("shop.7z: source/other-archive") && out.contains("shop.bak: source/unreco"),
        "{out}"
    );
    assert!(out.contains("3 archives: 1 pass, 2 inconclusive"), "{out}");
    // What is no backup is counted, and named on request.
    let names = ["hosts.bak", "minutes.docx", "notes.txt"];
    let (_, out, errors) = run(&["verify", "--verbose", path, "--format", "json"]);
    let document: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(document["unchecked"], serde_json::json!(names.map(|name| format!("{path}/{name}"))));
    assert!(
        errors.contains("notes.txt does not look like a backup") && errors.contains("note: 3 other files"),
        "{errors}"
    );
}

#[test]
fn a_failed_job_is_not_skipped_because_of_a_rare_suffix() {
    for name in ["b.tar.gz.asc", "b.tar.zstd", "shop.sql.zstd", "shop.sql.gzip"] {
        for content in ["", "gpg: no default secret key\n"] {
            let folder = scratch();
            copy(GOOD, folder.path(), ["good.tar".to_owned()]);
            fs::write(folder.path().join(name), content).unwrap();
            let (code, out, _) = run(&["verify", folder.path().to_str().unwrap()]);
            assert!(code != 0 && out.contains(name), "{name} with {content:?}: {out}");
        }
    }

    let folder = scratch();
    copy(GOOD, folder.path(), ["good.tar".to_owned()]);
    fs::write(folder.path().join("notes.txt.asc"), "").unwrap();
    fs::write(folder.path().join("schema.sql.gzip"), veritar_testkit::gzip(b"SELECT 1;\n")).unwrap();
    assert_eq!(run(&["verify", folder.path().to_str().unwrap()]).0, 0);
}

#[test]
fn a_manifest_without_its_archive_is_a_lost_backup() {
    let folder = scratch();
    copy(GOOD, folder.path(), ["good.tar".to_owned(), "tue/good.tar".to_owned()]);
    let manifest = "{ \"PostgreSQL-Backup-Manifest-Version\": 1,\n\"Files\": [] }";
    let path = folder.path().to_str().unwrap();
    fs::write(folder.path().join("tue/backup_manifest"), manifest).unwrap();
    assert_eq!(run(&["verify", path]).0, 0);
    fs::create_dir(folder.path().join("mon")).unwrap();
    fs::write(folder.path().join("mon/backup_manifest"), manifest).unwrap();
    let (code, out, _) = run(&["verify", path]);
    assert!(
        code == 1 && out.contains("FAIL 3 archives: 2 pass, 1 fail") && out.contains("mon/backup_manifest"),
        "{out}"
    );
}

#[test]
fn only_the_newest_backup_of_a_series_must_be_fresh() {
    let folder = scratch();
    let path = folder.path().to_str().unwrap();
    let names = ["a/dtr-2026-03-01_0100.tar", "a/dtr-2026-03-02_0100.tar", "a/dtr-2026-03-03_0100.tar"];
    copy("good/dtr-2.9.4-metadata.tar", folder.path(), names.map(str::to_owned));
    let verify = |options: &[&str]| run(&[&["verify", "--at", "2026-03-03T20:00:00Z", path], options].concat());
    assert_eq!(verify(&["--max-age", "26h"]).0, 0);
    let (code, out, _) = verify(&["--max-age", "18h"]);
    assert!(code == 1 && out.contains("2026-03-03_0100.tar: rule/too-old") && out.contains("2 pass, 1 fail"), "{out}");
    // Another series does not make up for one that ended.
    copy("good/dtr-2.9.4-metadata.tar", folder.path(), ["a/ucp-2026-03-01_0100.tar".to_owned()]);
    assert_eq!(verify(&["--max-age", "26h"]).0, 1);
    // A single archive has no newer one.
    let old = folder.path().join(names[0]);
    let old = ["verify", "--at", "2026-03-03", old.to_str().unwrap(), "--max-age"];
    assert_eq!((run(&[&old[..], &["1d"]].concat()).0, run(&[&old[..], &["2d"]].concat()).0), (1, 0));
}

#[test]
fn numbers_that_are_no_dates_make_no_series() {
    for names in [
        ["vm-101.tar", "vm-102.tar"],
        ["10.0.0.5.tar", "10.0.0.6.tar"],
        ["customer-20001.tar", "customer-20002.tar"],
        ["db.5432", "db.5433"],
        ["web_2.tar", "web_3.tar"],
    ] {
        let folder = scratch();
        copy(GOOD, folder.path(), names.map(str::to_owned));
        let (code, out, _) = run(&["verify", "--max-age", "26h", folder.path().to_str().unwrap()]);
        assert!(code == 1 && out.contains("2 archives: 2 fail"), "{names:?}: {out}");
    }
}

#[test]
fn a_rule_limits_the_age_of_each_archive() {
    let folder = scratch();
    copy(GOOD, folder.path(), ["vm-101.tar", "vm-102.tar", "a-2026-03-01.tar", "a-2026-03-02.tar"].map(str::to_owned));
    let rules = scratch();
    let rules = rules.path().join("own.toml");
    let text = "schema = 1\nid = \"own\"\ntitle = \"own\"\nextends = \"ucp-3.2\"\n[archive]\nmax-age = \"26h\"\n";
    fs::write(&rules, text).unwrap();
    let (code, out, _) = run(&["verify", "--rules", rules.to_str().unwrap(), folder.path().to_str().unwrap()]);
    assert!(code == 1 && out.contains("4 archives: 4 fail") && out.contains("rule/too-old"), "{out}");
}

#[test]
fn the_kinds_of_warnings_are_counted() {
    let folder = scratch();
    copy(GOOD, folder.path(), ["a.tar", "b.tar"].map(str::to_owned));
    let (code, out, _) = run(&["verify", folder.path().to_str().unwrap()]);
    let end = "warnings: archive is not encrypted (2)\nPASS 2 archives: 2 pass\n";
    assert!(code == 0 && out.ends_with(end), "{out}");
}

#[test]
fn excluded_files_and_folders_are_counted_and_not_read() {
    let folder = scratch();
    copy(GOOD, folder.path(), ["a.tar", "sub/old/b.tar", "old/c.tar"].map(str::to_owned));
    copy(BAD, folder.path(), ["bad.tar.gz", "sub/bad.tar.gz", "old/bad.tar.gz"].map(str::to_owned));
    let path = folder.path().to_str().unwrap();
    let exclude = ["--exclude-path", "bad.*", "--exclude-path", "/old/"];
    let (code, out, note) = run(&[&["verify", path], &exclude[..]].concat());
    assert!(code == 0 && out.ends_with("PASS 2 archives: 2 pass\n"), "{out}");
    assert!(note.starts_with("note: 3 files") && note.contains("excluded") && note.lines().count() == 1, "{note}");
    assert_eq!(run(&[&["verify", path, "--quiet"], &exclude[..]].concat()), (0, String::new(), String::new()));
    let (code, out, errors) = run(&[&["find", "ucp-kv.json", path], &exclude[..]].concat());
    assert!(code == 0 && out.contains("2 of 2"), "{out}");
    assert!(errors.starts_with(&note), "{errors}");
    let (_, out, errors) = run(&[&["audit", path, "--format", "json"], &exclude[..]].concat());
    assert_eq!(serde_json::from_str::<Value>(&out).unwrap()["planned"], 2);
    assert_eq!(errors, note);

    // A typing error must not look like an exclusion, and an empty folder not like a good one.
    let (code, _, errors) = run(&["verify", path, "--exclude-path", "bda.*"]);
    assert!(code == 1 && errors.starts_with("warning: --exclude-path bda.* matches nothing"), "{code} {errors}");
    assert_eq!(run(&["verify", path, "--exclude-path", "**"]).0, 3);
    assert_eq!(run(&["verify", path, "--exclude-path", "["]).0, 2);
}

#[test]
fn a_folder_without_archives_never_passes() {
    let folder = scratch();
    fs::create_dir(folder.path().join("sub")).unwrap();
    fs::write(folder.path().join("sub/notes.txt"), "notes").unwrap();
    let path = folder.path().to_str().unwrap();
    for arguments in [&["verify", path][..], &["verify", path, "--quiet"], &["verify", &at(GOOD), path, "-q"]] {
        let (code, out, _) = run(arguments);
        assert_eq!(code, 3, "{out}");
        assert!(out.starts_with(&format!("INCONCLUSIVE {path}: no archive was found")), "{out}");
    }
    let (_, out, _) = run(&["verify", path, "--format", "json"]);
    let document: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(document["verdict"], "inconclusive");
}

#[test]
fn empty_backups_are_found_by_their_names() {
    for name in ["BACKUP.TAR", "backup.tar.gz.1", "b.tar.lz4", "snapshot.db", "etcd-snapshot-node1-1631549510"] {
        let folder = scratch();
        copy(GOOD, folder.path(), ["good.tar".to_owned()]);
        fs::write(folder.path().join(name), "").unwrap();
        let (code, out, _) = run(&["verify", folder.path().to_str().unwrap()]);
        assert!(code == 1 && out.contains(&format!("/{name}: ")), "{name}: {out}");
    }
}

#[test]
fn snapshots_of_etcd_are_found_whatever_their_names() {
    let folder = scratch();
    fs::write(folder.path().join("on-demand-node1-1631549510"), containers::snapshot()).unwrap();
    let (code, out, _) = run(&["verify", folder.path().to_str().unwrap()]);
    assert!(code == 0 && out.contains("passes etcd-snapshot"), "{out}");
}

#[test]
fn archives_encrypted_by_other_programs_are_not_skipped() {
    let folder = scratch();
    copy(GOOD, folder.path(), ["good.tar".to_owned()]);
    copy("bad/openssl-enc.tar.enc", folder.path(), ["secret.tar.enc".to_owned()]);
    let (code, out, _) = run(&["verify", folder.path().to_str().unwrap()]);
    assert!(code == 3 && out.contains("INCONCLUSIVE") && out.contains("secret.tar.enc"), "{out}");
}

#[test]
fn quiet_prints_only_reasons() {
    let (good, bad, unknown) = (at(GOOD), at(BAD), at(UNKNOWN));
    assert_eq!(run(&["verify", "--quiet", &good]), (0, String::new(), String::new()));
    assert_eq!(
        run(&["verify", "--quiet", &good, &good.replace("good/", "good/../good/")]),
        (0, String::new(), String::new())
    );
    let (code, out, _) = run(&["verify", "--quiet", &bad]);
    assert!(code == 1 && out.starts_with(&format!("FAIL {bad}: ")) && out.contains("rule/missing"), "{out}");
    let (code, out, _) = run(&["verify", "--quiet", &good, &bad, &unknown]);
    assert!(code == 1 && !out.contains("PASS") && out.starts_with(&format!("FAIL {bad}: ")), "{out}");
    let last = format!("FAIL 3 archives: 1 pass, 1 fail ({bad}), 1 inconclusive ({unknown})");
    assert_eq!(out.lines().last(), Some(&*last));
}

#[test]
fn an_interrupted_run_says_what_it_knew() {
    let folder = scratch();
    copy(GOOD, folder.path(), (0..4).map(|number| format!("{number}.tar")));
    // Reading this one never ends.
    let pipe = folder.path().join("pipe");
    assert!(tool("mkfifo").arg(&pipe).status().unwrap().success());
    let names = ["0.tar", "1.tar", "pipe", "2.tar", "3.tar"].map(|name| folder.path().join(name));
    for (signal, exit) in [("INT", 130), ("TERM", 143)] {
        for threads in ["1", "3"] {
            let mut command = veritar();
            command.arg("verify").args(&names).args(["--threads", threads]).stdout(Stdio::piped());
            let mut child = command.spawn().unwrap();
            let mut out = BufReader::new(child.stdout.take().unwrap());
            let mut text = String::new();
            for _ in 0..2 {
                // Lines come as soon as the archives end.
                out.read_line(&mut text).unwrap();
            }
            assert_eq!(text.matches("PASS").count(), 2, "{text}");
            send_signal(signal, child.id());
            out.read_to_string(&mut text).unwrap();
            assert_eq!(child.wait().unwrap().code(), Some(exit), "{text}");
            let last = text.lines().last().unwrap();
            assert!(last.starts_with("INCONCLUSIVE ") && last.contains(" of 5 archives: "), "{text}");
            assert!(last.contains("; interrupted, ") && last.ends_with(" left"), "{text}");
        }
    }
}

#[test]
fn lines_of_json_come_as_archives_end() {
    let (good, bad) = (at(GOOD), at(BAD));
    let (code, out, _) = run(&["verify", "--format", "jsonl", &good, &bad, "/nonexistent"]);
    let lines: Vec<Value> = out.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let verdicts: Vec<&str> = lines.iter().map(|archive| archive["verdict"].as_str().unwrap()).collect();
    assert_eq!((code, &verdicts[..]), (1, &["pass", "fail", "error"][..]));
    let (_, document, _) = run(&["verify", "--format", "json", &good, &bad, "/nonexistent"]);
    let mut document: Value = serde_json::from_str(&document).unwrap();
    for (line, archive) in lines.into_iter().zip(document["archives"].as_array_mut().unwrap()) {
        assert!(archive["seconds"].is_f64());
        archive["seconds"] = line["seconds"].clone();
        assert_eq!(line, *archive);
    }
}

#[test]
fn own_rule_sets_take_part_in_auto() {
    let (folder, other) = (scratch(), scratch());
    let rules = "schema = 1\nid = \"mine\"\ntitle = \"Mine\"\nproduct = \"mine\"\n[detect]\nany = [\"notes.txt\"]\n\
                 [archive]\nentries = { min = 1, why = \"notes\" }\n";
    fs::write(folder.path().join("mine.toml"), rules).unwrap();
    fs::write(folder.path().join("README"), "not a rule file").unwrap();
    let archive = other.path().join("a.tar");
    fs::write(&archive, veritar_testkit::tarball::Tarball::default().file("notes.txt", b"text").end()).unwrap();
    let (archive, rules) = (archive.to_str().unwrap(), folder.path().to_str().unwrap());
    let (code, out, _) = run(&["verify", archive]);
    let first = out.lines().next().unwrap();
    assert!(code == 3 && first.contains("archive is intact") && first.contains("no rules match"), "{out}");
    assert!(first.contains("--allow-unknown"), "{out}");

    let with = |arguments: &[&str], variable: &str, home: &Path| {
        let mut command = veritar();
        command.args(["verify", archive]).args(arguments).env("XDG_CONFIG_HOME", home);
        if !variable.is_empty() {
            command.env("VERITAR_RULES_PATH", variable);
        }
        let output = command.output().unwrap();
        (
            output.status.code().unwrap(),
            String::from_utf8(output.stdout).unwrap() + &String::from_utf8_lossy(&output.stderr),
        )
    };
    let home = scratch();
    fs::create_dir(home.path().join("veritar")).unwrap();
    fs::write(home.path().join("veritar/veritar.toml"), format!("rules-path = \"{rules}\"\n")).unwrap();
    let none = Path::new("/nonexistent");
    let several = format!("{}:{rules}", other.path().display());
    for (arguments, variable, home) in [
        (&["--rules-path", rules][..], "", none),
        (&["--rules-path", other.path().to_str().unwrap(), "--rules-path", rules], "", none),
        (&[], rules, none),
        (&[], &several, none),
        (&[], "", home.path()),
        (&["--rules", "mine"], "", home.path()),
    ] {
        let (code, out) = with(arguments, variable, home);
        assert!(code == 0 && out.contains("mine (Mine)"), "{arguments:?} {variable} {home:?}: {out}");
    }
    // They replace no built-in rules, because none recognises these archives.
    assert!(!with(&[], rules, none).1.contains("relaxed"));
    // A missing folder or an invalid file would weaken the verdict without a word.
    assert_eq!(with(&["--rules-path", "/nonexistent"], "", none).0, 2);
    fs::write(folder.path().join("other.toml"), "schema = 1\nid = \"other\"\ntitel = \"Other\"\n").unwrap();
    let (code, out) = with(&[], rules, none);
    assert!(code == 2 && out.contains("other.toml:3:1"), "{out}");
}

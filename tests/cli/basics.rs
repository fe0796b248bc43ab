//! The command line: exit codes, standard output and standard error, and output formats.

use std::io::Write as _;
use std::path::PathBuf;
use std::process::Stdio;

use serde_json::Value;
use sha2::{Digest as _, Sha256};
use support::launch::{exit_and_output, run, tool, veritar};
use support::{ENCRYPTED_UCP, at, passphrase, program, sampled, scratch};
use veritar_core::code::ALL;
use veritar_core::hex;

#[test]
fn archive_hash_is_independent_of_member_hashes() {
    let archive = at("good/dtr-2.9.4-metadata.tar");
    let bytes = std::fs::read(&archive).unwrap();
    let digests = |options: &[&str]| {
        let (code, lines, _) = run(&[&["verify", &archive, "--format", "json"], options].concat());
        assert_eq!(code, 0);
        let report: Value = serde_json::from_str(&lines).unwrap();
        (report["archives"][0]["digests"].clone(), report["archives"][0]["content"].clone())
    };
    let (defaults, content) = digests(&[]);
    assert_eq!(defaults["sha256"], hex(&Sha256::digest(&bytes)));
    for (value, sha256, blake3) in [("none", false, false), ("blake3", false, true), ("sha256,blake3", true, true)] {
        let (archive_digests, same) = digests(&["--archive-hash", value]);
        assert_eq!(archive_digests["sha256"].is_null(), !sha256, "{value}");
        assert_eq!(archive_digests["blake3"] == blake3::hash(&bytes).to_hex().as_str(), blake3, "{value}");
        assert_eq!(same, content, "--archive-hash must not change the content digest");
    }
    assert_eq!(content["sha256"].as_str().map(str::len), Some(64));
}

#[test]
fn exit_codes_for_verdicts() {
    for (archive, expected) in sampled(
        3,
        [
            ("good/ucp-mke-3.4.5.tar", 0),
            (ENCRYPTED_UCP, 0),
            ("good/ucp-mke-3.4.5.tar.pgp", 0),
            ("kept/swarm-20.10.24.tgz", 0),
            ("kept/registry-2.8.2.tar", 0),
            ("bad/gpg-flipped-middle.tar.gpg", 1),
            ("bad/gpg-truncated.tar.gpg", 1),
            ("bad/ucp-cut-between-members.tar.gz", 1),
            ("bad/ucp-26-entries.tar.gz", 1),
            ("bad/ucp-without-key.tar.gz", 1),
            ("bad/ucp-empty-key.tar.gz", 1),
            ("bad/ucp-twice.tar.gz", 1),
            ("bad/empty.tar", 1),
            ("bad/unknown-layout.tar", 3),
            ("bad/pgp-other-passphrase.tar.pgp", 3),
            ("bad/openssl-enc.tar.enc", 3),
        ],
    ) {
        let (code, out, error) = run(&["verify", &at(archive), "--passphrase-file", &passphrase()]);
        assert_eq!(code, expected, "{archive}\n{out}{error}");
        let word = ["PASS", "FAIL", "", "INCONCLUSIVE"][usize::try_from(expected).unwrap()];
        let lines: Vec<&str> = out.lines().collect();
        assert!(lines[0].starts_with(word), "{archive}: the first line has no verdict: {out}");
        assert!(lines.last().unwrap().starts_with(word), "{archive}: the last line has no verdict: {out}");
        assert!(!out.contains('\x1b'), "{archive}: colours in a pipe");
    }
}

#[test]
fn an_archive_without_a_command_gets_a_tip() {
    let (code, _, error) = run(&[&at("good/ucp-mke-3.4.5.tar")]);
    assert!(code == 2 && error.contains("`veritar verify PATH`"), "{error}");
    let (code, _, error) = run(&["/nonexistent.tar"]);
    assert!(code == 2 && !error.contains("verify PATH"), "{error}");
}

#[test]
fn the_container_alone_is_judged_on_request() {
    let folder = scratch();
    let unknown = std::fs::read(at("bad/unknown-layout.tar")).unwrap();
    let (code, out, _) = run(&["verify", &at("bad/unknown-layout.tar")]);
    let first = out.lines().next().unwrap();
    assert!(code == 3 && first.contains("intact") && first.contains("--allow-unknown"), "{out}");
    let other = [&unknown[..], &unknown[..]].concat();
    let members = &unknown[..unknown.len() - 1024];
    for (name, bytes, expected) in [
        ("intact", &unknown[..], 0),
        ("without end", members, 1),
        ("half an end", &unknown[..unknown.len() - 512], 0),
        ("cut in a member", &members[..members.len() - 100], 1),
        ("only an end", &[0; 1024], 1),
        ("another archive after the end", &other, 1),
        ("no archive", b"error: no space left on device\n", 1),
    ] {
        let path = folder.path().join("any.tar");
        std::fs::write(&path, bytes).unwrap();
        let path = path.to_str().unwrap();
        let (code, out, error) = run(&["verify", "--rules", "none", path]);
        assert_eq!(code, expected, "{name}: {out}{error}");
        assert_eq!(out.trim_end().ends_with("completeness not checked"), expected == 0, "{name}: {out}");
        // With `auto`, a damaged archive is never called intact.
        let (code, out, _) = run(&["verify", path]);
        assert!(code != 0 && (expected == 0 || !out.lines().next().unwrap().contains("intact")), "{name}: {out}");
    }
}

#[test]
fn exit_codes_for_secrets() {
    let archive = at(ENCRYPTED_UCP);
    let (code, out, _) = run(&["verify", &archive]);
    assert_eq!(code, 3);
    assert!(out.contains("openpgp/passphrase-missing") && out.contains("--passphrase-file"), "{out}");

    for command in [&["list"][..], &["cat"], &["find", "x"], &["diff", &archive]] {
        let (code, _, error) = run(&[command, &[&archive]].concat());
        assert!(
            code == 3 && error.contains("openpgp/passphrase-missing") && error.contains("--passphrase-file"),
            "{command:?}: {error}"
        );
    }

    let folder = scratch();
    let wrong = folder.path().join("wrong");
    std::fs::write(&wrong, "not this one\n").unwrap();
    let (code, out, error) = run(&["verify", &archive, "--passphrase-file", wrong.to_str().unwrap()]);
    assert_eq!(code, 3);
    assert!(out.contains("openpgp/passphrase-wrong"), "{out}");
    assert!(error.contains("can be read by other users"), "{error}");
    assert!(!format!("{out}{error}").contains("not this one"), "the passphrase is shown");

    // No passphrase helps with a truncated archive.
    let cut = folder.path().join("cut.tar.gpg");
    let whole = std::fs::read(&archive).unwrap();
    std::fs::write(&cut, &whole[..whole.len() / 2]).unwrap();
    let (code, out, _) = run(&["verify", cut.to_str().unwrap(), "--passphrase-file", wrong.to_str().unwrap()]);
    let errors: Vec<&str> = out.lines().filter(|line| line.starts_with("error[")).collect();
    assert_eq!(code, 1);
    assert!(errors[0].contains("openpgp/truncated") && errors[1].contains("openpgp/passphrase-wrong"), "{out}");

    // All given passphrases are tried.
    let (code, ..) =
        run(&["verify", &archive, "--passphrase-file", wrong.to_str().unwrap(), "--passphrase-file", &passphrase()]);
    assert_eq!(code, 0);

    let command = format!("cat '{}'", passphrase());
    assert_eq!(run(&["verify", &archive, "--passphrase-command", &command]).0, 0);
    assert_eq!(run(&["verify", &archive, "--passphrase-command", "exit 9"]).0, 2);
    // The command is not run for an archive without encryption.
    assert_eq!(run(&["verify", &at("good/ucp-mke-3.4.5.tar"), "--passphrase-command", "exit 9"]).0, 0);

    let output = veritar()
        .args(["verify", &archive, "--passphrase-fd", "0"])
        .stdin(std::fs::File::open(passphrase()).unwrap())
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(0));

    let credentials = scratch();
    std::fs::copy(passphrase(), credentials.path().join("backup")).unwrap();
    let output = veritar()
        .args(["verify", &archive, "--passphrase-credential", "backup"])
        .env("CREDENTIALS_DIRECTORY", credentials.path())
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(0));

    for bad in [
        &["--passphrase-file", "/nonexistent"][..],
        &["--passphrase-credential", "../x"],
        &["--secret-key", "/nonexistent"],
    ] {
        let (code, _, error) = run(&[&["verify", &archive][..], bad].concat());
        assert_eq!(code, 2, "{bad:?}: {error}");
    }
    // There is no option for the passphrase itself: other users see command lines.
    assert_eq!(run(&["verify", &archive, "--passphrase", "x"]).0, 2);
}

#[test]
fn exit_codes_for_input() {
    let (code, out, _) = run(&["verify", "/nonexistent/archive.tar"]);
    assert_eq!(code, 4);
    assert!(out.contains("/nonexistent/archive.tar") && out.contains("ERROR"), "{out}");
    let (code, out, _) = run(&["verify", scratch().path().to_str().unwrap()]);
    assert_eq!(code, 3);
    assert!(out.contains("no archive was found"), "{out}");
    for command in ["list", "cat"] {
        let more = if command == "cat" { &["x"][..] } else { &[] };
        assert_eq!(run(&[&[command, "/nonexistent"][..], more].concat()).0, 4);
    }
    // With several archives, 1 takes precedence over 4, 4 over 3, and 3 over 0.
    let (good, bad, odd) = (at("good/ucp-mke-3.4.5.tar"), at("bad/empty.tar"), at("bad/unknown-layout.tar"));
    assert_eq!(run(&["verify", &good, "/nonexistent", &bad, &odd]).0, 1);
    assert_eq!(run(&["verify", &good, "/nonexistent", &odd]).0, 4);
    assert_eq!(run(&["verify", &good, &odd]).0, 3);
    assert_eq!(run(&["verify", &good, &good]).0, 0);
}

#[test]
fn exit_codes_for_usage_errors() {
    let good = at("good/ucp-mke-3.4.5.tar");
    for arguments in [
        &["verify"][..],
        &["verify", &good, "--rules", "ucp-9"],
        &["verify", &good, "--limit", "nonsense=1"],
        &["verify", &good, "--limit", "ratio=many"],
        &["verify", &good, "--threads", "0"],
        &["verify", &good, "--hash", "md5"],
        &["verify", &good, "--report", "pdf=x"],
        &["verify", &good, "--nonsense"],
        &["verify", "-", "-"],
        &["explain", "tar/nonsense"],
    ] {
        let (code, out, error) = run(arguments);
        assert_eq!(code, 2, "{arguments:?}: {out}{error}");
        assert!(!error.is_empty(), "{arguments:?} is refused without a message");
    }
    let folder = scratch();
    let folder = folder.path().to_str().unwrap();
    for arguments in [&["cat", folder][..], &["diff", &good, folder]] {
        let (code, _, error) = run(arguments);
        assert!(code == 2 && error.contains("name an archive in it"), "{arguments:?}: {error}");
    }
    let (code, _, error) = run(&["rules", "init", "--from", folder]);
    assert!(code == 2 && error.contains("no archives"), "{error}");
    let (_, _, error) = run(&["verify", &good, "--limit", "nonsense=1"]);
    assert!(error.contains("extension-bytes"), "the names are not listed: {error}");
    let (_, _, error) = run(&["verify", &good, "--rules", "ucp-9"]);
    assert!(error.contains("did you mean ucp?"), "{error}");
    let (_, _, error) = run(&["verify", &good, "--rules", "nothing-like-it"]);
    assert!(error.contains("veritar rules list"), "{error}");
}

#[test]
fn errors_in_rule_files_have_line_column_and_caret() {
    let folder = scratch();
    let path = folder.path().join("site.toml");
    std::fs::write(&path, "schema = 1\nid = \"site\"\ntitel = \"Site\"\n\n[[entry]]\nid = \"x\"\npath = \"a[\"\n")
        .unwrap();
    let file = path.to_str().unwrap();
    for arguments in [&["rules", "check", file][..], &["verify", &at("good/ucp-mke-3.4.5.tar"), "--rules", file]] {
        let (code, _, error) = run(arguments);
        assert_eq!(code, 2, "{error}");
        assert!(error.contains("site.toml:3:1") && error.contains('^'), "{error}");
        assert!(error.contains("title"), "no hint: {error}");
        assert!(error.contains("site.toml:7"), "only the first problem is reported: {error}");
    }
}

#[test]
fn rule_files_extend_others_in_the_same_folder() {
    let folder = scratch();
    let write = |name: &str, text: &str| {
        let path = folder.path().join(name);
        std::fs::write(&path, format!("schema = 1\ntitle = \"t\"\nproduct = \"p\"\n{text}")).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let needs = |id: &str| format!("[[entry]]\nid = \"{id}\"\npath = \"{id}.json\"\nwhy = \"x\"\n");
    write("base.toml", &format!("id = \"base\"\n{}", needs("ucp-kv")));
    let own = write("own.toml", &format!("id = \"own\"\nextends = \"base.toml\"\n{}", needs("nothing-like-it")));
    assert_eq!(run(&["rules", "check", &own]).0, 0);
    let (exit, out, _) = run(&["verify", &at("good/ucp-mke-3.4.5.tar"), "--rules", &own, "--format", "json"]);
    assert_eq!(exit, 1);
    assert!(out.contains("own#nothing-like-it") && !out.contains("own#ucp-kv"), "{out}");

    let cycle = write("cycle.toml", "id = \"cycle\"\nextends = \"cycle.toml\"\n");
    let (exit, _, error) = run(&["rules", "check", &cycle]);
    assert_eq!(exit, 2);
    assert!(error.contains("cycle.toml"), "{error}");
    let dangling = write("dangling.toml", "id = \"dangling\"\nextends = \"missing.toml\"\n");
    let (exit, _, error) = run(&["rules", "check", &dangling]);
    assert_eq!(exit, 2);
    assert!(error.contains("missing.toml"), "{error}");
}

#[test]
fn fail_on_warning_fails_unencrypted_backups() {
    let good = at("good/ucp-mke-3.4.5.tar");
    assert_eq!(run(&["verify", &good, "--fail-on", "warning"]).0, 1);
    let encrypted = at(ENCRYPTED_UCP);
    assert_eq!(run(&["verify", &encrypted, "--passphrase-file", &passphrase(), "--fail-on", "warning"]).0, 0);
}

#[test]
fn standard_input_and_named_pipes_give_the_same_report() {
    let (code, expected, _) = run(&["verify", &at("kept/swarm-20.10.24.tgz"), "--format", "json"]);
    assert_eq!(code, 0);
    let without_source = |text: &str| {
        let mut report: Value = serde_json::from_str(text).unwrap();
        // A stream has no name and no time, and each run its own.
        for field in ["/archives/0/source", "/archives/0/modified", "/started", "/finished"] {
            report.pointer_mut(field).map(Value::take);
        }
        for field in ["modified", "seconds"] {
            report["archives"][0].as_object_mut().unwrap().remove(field);
        }
        report
    };
    let output = veritar()
        .args(["verify", "-", "--format", "json"])
        .stdin(std::fs::File::open(at("kept/swarm-20.10.24.tgz")).unwrap())
        .output()
        .unwrap();
    assert_eq!(without_source(std::str::from_utf8(&output.stdout).unwrap()), without_source(&expected));

    if !program("mkfifo") {
        return;
    }
    let folder = scratch();
    let pipe = folder.path().join("swarm-pipe.tgz");
    assert!(tool("mkfifo").arg(&pipe).status().unwrap().success());
    let child = veritar().arg("verify").arg(&pipe).args(["--format", "json"]).stdout(Stdio::piped()).spawn().unwrap();
    let bytes = std::fs::read(at("kept/swarm-20.10.24.tgz")).unwrap();
    std::fs::OpenOptions::new().write(true).open(&pipe).unwrap().write_all(&bytes).unwrap();
    let output = child.wait_with_output().unwrap();
    assert_eq!(without_source(std::str::from_utf8(&output.stdout).unwrap()), without_source(&expected));
}

#[test]
fn json_report_has_the_documented_fields() {
    let folder = scratch();
    let path = folder.path().join("report.json");
    let report = format!("json={}", path.display());
    let archive = at("bad/ucp-without-key.tar.gz");
    let (code, out, _) = run(&["verify", &archive, "--report", &report]);
    assert_eq!(code, 1);
    assert!(out.starts_with("FAIL"), "the text report is still printed");
    let report: Value = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
    assert_eq!(report["schema"], 1);
    assert_eq!(report["tool"]["name"], "veritar");
    assert_eq!(report["tool"]["version"], env!("CARGO_PKG_VERSION"));
    assert_eq!(report["verdict"], "fail");
    let archive_report = &report["archives"][0];
    assert_eq!(archive_report["source"], *archive);
    assert_eq!(archive_report["bytes"], std::fs::metadata(&archive).unwrap().len());
    assert_eq!(archive_report["entries"], 26);
    assert_eq!(archive_report["layers"][0]["format"], "gzip");
    assert_eq!(archive_report["layers"][0]["integrity"], "verified");
    assert_eq!(archive_report["layers"][1]["format"], "tar");
    assert_eq!(archive_report["rules"][0]["id"], "ucp-3.2");
    let missing = archive_report["findings"]
        .as_array()
        .unwrap()
        .iter()
        .find(|finding| finding["code"] == "rule/missing")
        .unwrap();
    assert_eq!(missing["severity"], "error");
    assert_eq!(missing["rule"], "ucp-3.2#controller-key");
    for field in ["message", "why", "help"] {
        assert!(missing[field].as_str().is_some_and(|text| text.len() > 10), "{field}");
    }
    let networks =
        archive_report["coverage"].as_array().unwrap().iter().find(|line| line["data"] == "overlay networks").unwrap();
    assert_eq!(
        (networks["status"].as_str(), networks["covered_by"].as_str()),
        (Some("absent-by-design"), Some("swarm"))
    );
    if program("sha256sum") {
        let output = tool("sha256sum").arg(&archive).output().unwrap();
        let digest = String::from_utf8(output.stdout).unwrap();
        assert!(digest.starts_with(archive_report["digests"]["sha256"].as_str().unwrap()));
    }
}

#[test]
fn lists_agree_with_gnu_tar() {
    if !program("tar") {
        return;
    }
    for archive in [
        "good/ucp-mke-3.4.5.tar",
        "good/ucp-2.2.tar.gz",
        "kept/swarm-20.10.24.tgz",
        "kept/registry-2.8.2.tar",
        "odd/gnu-long-name.tar",
        "odd/pax-long-name.tar",
    ] {
        let (code, names, error) = run(&["list", &at(archive), "--format", "names"]);
        assert_eq!(code, 0, "{archive}: {error}");
        let tar = tool("tar").args(["-tf", &at(archive)]).output().unwrap();
        assert_eq!(names, String::from_utf8(tar.stdout).unwrap(), "{archive}");
        let (_, verbose, _) = run(&["list", &at(archive)]);
        let tar = tool("tar").args(["--utc", "-tvf", &at(archive)]).output().unwrap();
        let squeeze = |text: &str| {
            text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect::<Vec<_>>()
        };
        // tar does not name the zone.
        assert_eq!(
            squeeze(&verbose.replace("Z ", " ")),
            squeeze(std::str::from_utf8(&tar.stdout).unwrap()),
            "{archive}"
        );
    }
}

#[test]
fn listed_digests_match_the_members() {
    if !program("tar") {
        return;
    }
    let archive = at("kept/registry-2.8.2.tar");
    let folder = scratch();
    assert!(tool("tar").args(["-xf", &archive, "-C"]).arg(folder.path()).status().unwrap().success());
    let (code, lines, _) = run(&["list", &archive, "--format", "jsonl", "--hash", "sha256,blake3"]);
    assert_eq!(code, 0);
    let mut files = 0;
    for line in lines.lines() {
        let row: Value = serde_json::from_str(line).unwrap();
        if row["kind"] != "file" {
            assert!(row.get("digests").is_none(), "{row}");
            continue;
        }
        files += 1;
        let content = std::fs::read(folder.path().join(row["path"].as_str().unwrap())).unwrap();
        assert_eq!(row["digests"]["sha256"], hex(&Sha256::digest(&content)));
        assert_eq!(row["digests"]["blake3"], blake3::hash(&content).to_hex().to_string());
        assert_eq!(row["size"], content.len());
    }
    assert_eq!(files, 17);
}

#[test]
fn damaged_archives_are_listed_up_to_the_damage() {
    let (code, out, error) = run(&["list", &at("bad/tar-cut-in-header.tar"), "--format", "names"]);
    assert_eq!(code, 1);
    assert_eq!(out.lines().count(), 7);
    assert!(error.contains("tar/truncated"), "{error}");
    let (code, out, error) = run(&["list", &at("bad/gpg-flipped-middle.tar.gpg"), "--passphrase-file", &passphrase()]);
    assert_eq!(code, 1, "{out}");
    assert!(error.contains("openpgp/integrity") && error.contains("do not trust it"), "{error}");
    let (code, out, _) = run(&["list", &at("bad/control-characters.tar"), "--format", "names"]);
    assert_eq!(code, 1);
    assert!(out.contains("\\x1b[2Jgone\\n") && !out.contains('\x1b'), "{out}");
}

#[test]
fn cat_writes_one_member() {
    let archive = at(ENCRYPTED_UCP);
    for member in ["ucp-client-root-ca/cert.pem", "./ucp-client-root-ca/cert.pem", "/ucp-client-root-ca/cert.pem"] {
        let (code, out, error) = run(&["cat", &archive, member, "--passphrase-file", &passphrase()]);
        assert_eq!(code, 0, "{error}");
        assert_eq!(out, include_str!("../data/parts/pki/ucp-client-root-ca/cert.pem"));
    }
    let (code, _, error) = run(&["cat", &at("good/ucp-mke-3.4.5.tar"), "no/such/member"]);
    assert_eq!(code, 1);
    assert!(error.contains("no/such/member"), "{error}");
    let (code, out, _) =
        run(&["cat", &at("bad/gzip-checksum.tar.gz"), "dtr-backup-v2.9.4-online/rethink/properties/0"]);
    assert_eq!(code, 1);
    assert!(out.contains("row 0 of properties"), "the readable content is printed");
}

#[test]
fn cat_writes_the_tar_without_a_member() {
    let cat = |name: &str| {
        let options = ["--passphrase-file", &passphrase()];
        let output = veritar().arg("cat").arg(at(name)).args(options).output().unwrap();
        (output.status.code().unwrap(), output.stdout, String::from_utf8(output.stderr).unwrap())
    };
    let plain = std::fs::read(at("good/ucp-mke-3.4.5.tar")).unwrap();
    for name in ["good/ucp-mke-3.4.5.tar", "good/ucp-mke-3.4.5.tar.pgp", "good/ucp-mke-3.4.5.tar.gz.pgp"] {
        let (code, tar, error) = cat(name);
        assert!(code == 0 && tar == plain, "{name}: {error}");
    }
    let (code, _, error) = cat("bad/gpg-flipped-middle.tar.gpg");
    assert!(code == 1 && error.contains("do not trust it"), "{error}");
    let (code, _, error) = run(&["cat", &at("good/ucp-mke-3.4.5.tar"), "--inside", "x"]);
    assert!(code == 2 && error.contains("MEMBER"), "{error}");
}

#[test]
fn closed_pipes_cause_no_message() {
    let mut child = veritar()
        .args(["list", &at("good/ucp-2.2.tar.gz"), "--format", "jsonl"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    drop(child.stdout.take());
    let output = child.wait_with_output().unwrap();
    assert!(output.stderr.is_empty(), "{}", String::from_utf8_lossy(&output.stderr));
    assert_ne!(output.status.code(), Some(0), "an incomplete list must not exit with 0");
}

#[test]
#[ignore = "nightly: reads a large input"]
fn truncation_while_reading_is_an_input_error() {
    let folder = scratch();
    let path: PathBuf = folder.path().join("big.tar");
    // A sparse file of 1 GB: reading it takes long enough to truncate it meanwhile.
    let bytes: u64 = 1 << 30;
    let header = veritar_testkit::tarball::Header {
        name: b"big",
        size: veritar_testkit::tarball::octal(bytes),
        ..veritar_testkit::tarball::Header::default()
    };
    let mut file = std::fs::File::create(&path).unwrap();
    file.write_all(&header.block()).unwrap();
    file.set_len(512 + bytes + 1024).unwrap();

    let mut child = veritar().arg("verify").arg(&path).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // Once veritar has mapped the file, it has also taken its size.
    let maps = format!("/proc/{}/maps", child.id());
    while !std::fs::read_to_string(&maps).unwrap().contains("big.tar") {
        assert!(child.try_wait().unwrap().is_none(), "veritar ended without mapping the file");
        std::thread::sleep(std::time::Duration::from_millis(1));
    }
    file.set_len(4096).unwrap();

    let (code, out, error) = exit_and_output(child.wait_with_output().unwrap());
    assert_eq!(code, 4, "{out}{error}");
    assert!(out.contains("was truncated") || out.contains("was modified"), "{out}");
}

#[test]
fn rules_and_finding_codes_are_printed() {
    let (code, out, _) = run(&["rules", "list"]);
    assert_eq!(code, 0);
    for id in ["ucp-2.1", "ucp-3.2", "dtr-2.9", "dtr-images", "swarm"] {
        assert!(out.contains(id), "{id}");
        let (code, text, _) = run(&["rules", "show", id]);
        assert_eq!(code, 0);
        assert!(text.contains(&format!("id = \"{id}\"")), "{text}");
    }
    let folder = scratch();
    let template = folder.path().join("template.toml");
    std::fs::write(&template, run(&["rules", "show", "template"]).1).unwrap();
    assert_eq!(run(&["rules", "check", template.to_str().unwrap()]).0, 0);
    let (code, out, _) = run(&["explain", "tar/end-marker-missing"]);
    assert_eq!(code, 0);
    assert!(out.contains("why") && out.contains("truncated exactly between two members"), "{out}");
    assert_eq!(run(&["explain"]).1.lines().count(), ALL.len());
    assert_eq!(run(&["--help"]).0, 0);
    assert_eq!(run(&["--version"]).1, format!("veritar {}\n", env!("CARGO_PKG_VERSION")));
}

#[test]
fn failures_take_precedence_over_secret_and_report_errors() {
    let (bad, encrypted) = (at("bad/ucp-without-key.tar.gz"), at(ENCRYPTED_UCP));
    let (code, out, error) = run(&["verify", &bad, &encrypted, "--passphrase-command", "exit 9"]);
    assert_eq!(code, 1);
    assert!(out.contains("rule/missing") && out.contains("ERROR"), "{out}");
    assert!(!error.contains("panicked"), "{error}");
    let (code, out, error) = run(&["verify", &bad, "--report", "json=/nonexistent/report.json"]);
    assert_eq!(code, 1, "exit code 4 would ask for a retry");
    assert!(out.starts_with("FAIL") && error.contains("/nonexistent/report.json"), "{out}{error}");
    let good = at("good/ucp-mke-3.4.5.tar");
    assert_eq!(run(&["verify", &good, "--report", "json=/nonexistent/report.json"]).0, 4);
    // With several archives, each has a line as it ends, and the last line counts.
    let (_, out, _) = run(&["verify", &good, &bad]);
    assert!(out.starts_with(&format!("PASS {good}: ")) && out.contains(&format!("\nFAIL {bad}: ")), "{out}");
    assert!(out.lines().last().unwrap().starts_with("FAIL 2 archives"), "{out}");
}

#[test]
fn archive_and_passphrase_cannot_share_standard_input() {
    let (code, _, error) = run(&["verify", "-", "--passphrase-fd", "0"]);
    assert_eq!(code, 2);
    assert!(error.contains("standard input is the archive"), "{error}");
}

#[test]
fn missing_passphrase_is_inconclusive_even_with_fail_on_warning() {
    let archive = at("good/ucp-mke-3.4.5.tar.pgp");
    assert_eq!(run(&["verify", &archive, "--fail-on", "warning"]).0, 3);
}

#[test]
fn list_and_cat_fail_for_empty_archives() {
    let archive = at("bad/tar-no-members.tar");
    assert_eq!(run(&["list", &archive]).0, 1);
    assert_eq!(run(&["cat", &archive, "x"]).0, 1);
}

#[test]
fn anomalies_are_listed_with_their_member() {
    for (archive, anomaly, exit) in
        [("bad/tar-padding.tar", "tar/padding", 0), ("bad/type-unknown.tar", "tar/unknown-type", 1)]
    {
        for (threads, hash) in [("1", "none"), ("1", "sha256"), ("4", "sha256"), ("4", "none")] {
            let (code, out, _) =
                run(&["list", &at(archive), "--format", "jsonl", "--hash", hash, "--threads", threads]);
            assert_eq!(code, exit);
            let rows: Vec<Value> = out.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
            assert_eq!(rows.len(), 18);
            for row in &rows {
                let expected = row["path"] == "dtr-backup-v2.9.4-online/rethink/properties/4";
                assert_eq!(row.get("anomalies").is_some(), expected, "{archive}: {row}");
                assert!(!expected || row["anomalies"] == serde_json::json!([anomaly]), "{row}");
            }
        }
    }
}

#[test]
fn json_keeps_control_characters_in_names() {
    let tar = veritar_testkit::tarball::Tarball::default().file("a\x7fb\u{9b}c\u{202e}d", b"x").end();
    let folder = scratch();
    let path = folder.path().join("names.tar");
    std::fs::write(&path, tar).unwrap();
    let (code, out, _) = run(&["list", path.to_str().unwrap(), "--format", "jsonl"]);
    assert_eq!(code, 0);
    assert!(!out.contains('\x7f') && !out.contains('\u{9b}') && !out.contains('\u{202e}'), "{out}");
    let row: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(row["path"], "a\x7fb\u{9b}c\u{202e}d");
}

#[test]
fn list_frames_covers_every_byte() {
    let archive = at("odd/sparse-1.0.tar");
    let (_, shown, _) = run(&["list", "--frames", &archive]);
    let words: Vec<&str> = shown.lines().filter_map(|line| line.split_whitespace().nth(2)).collect();
    for word in ["pax", "sparse", "hole", "payload", "padding", "end", "member"] {
        assert!(words.contains(&word), "no {word} in {shown}");
    }
    // The frames are contiguous and end with the file.
    let mut next = 0;
    for line in shown.lines() {
        let mut columns = line.split_whitespace().map(|column| column.parse::<u64>());
        let (offset, bytes) = (columns.next().unwrap().unwrap(), columns.next().unwrap().unwrap());
        assert_eq!(offset, next, "{line}");
        next += bytes;
    }
    assert_eq!(next, std::fs::metadata(&archive).unwrap().len());
    let (_, rows, _) = run(&["list", "--frames", "--format", "jsonl", &archive]);
    let rows: Vec<Value> = rows.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(rows.len(), shown.lines().count());
    assert!(rows.iter().any(|row| row["what"] == "member header" && row["path"].is_string()));
    assert_eq!(run(&["list", "--frames", "--format", "csv", &archive]).0, 2);
}

#[test]
fn salvage_lists_members_after_damage() {
    let archive = at("bad/tar-header-damaged.tar");
    let (plain_exit, plain, _) = run(&["list", &archive]);
    let (exit, shown, _) = run(&["list", "--salvage", &archive]);
    assert_eq!((plain_exit, exit), (1, 1));
    assert!(shown.lines().count() > plain.lines().count(), "{shown}");
    assert!(
        shown.contains("(recovered after damage, full length, content unproved)") && shown.contains("(partial)"),
        "{shown}"
    );
    let (_, rows, _) = run(&["list", "--salvage", "--format", "jsonl", &archive]);
    assert!(rows.contains("\"salvage\":\"whole\"") && rows.contains("\"salvage\":\"partial\""), "{rows}");
}

#[test]
fn concatenated_archives_are_listed_separately() {
    let (exit, shown, _) = run(&["list", &at("bad/three-archives.tar")]);
    assert_eq!(exit, 1);
    let lines: Vec<&str> = shown.lines().collect();
    let second = lines.iter().position(|line| line.starts_with("archive 2 of this file")).unwrap();
    assert!(lines[second + 1].ends_with(" second"), "{shown}");
    assert!(
        lines[second + 2].starts_with("archive 3 of this file") && lines[second + 3].ends_with(" third"),
        "{shown}"
    );
}

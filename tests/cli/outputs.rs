//! Outputs replace only earlier reports, and never an input.

use std::fs::{self, File, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use support::launch::{run, veritar, veritar_path, wrapper};
use support::{at, passphrase, scratch};
use veritar_rule::find_built_in;

/// A folder with a copy of a good archive.
fn with_archive() -> (tempfile::TempDir, PathBuf, Vec<u8>) {
    let folder = scratch();
    let archive = folder.path().join("backup.tar");
    fs::copy(at("good/ucp-mke-3.4.5.tar"), &archive).unwrap();
    let bytes = fs::read(&archive).unwrap();
    (folder, archive, bytes)
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

#[test]
fn reports_replace_no_input() {
    let (folder, archive, bytes) = with_archive();
    let file = |name: &str| folder.path().join(name);
    let other = file("other.tar");
    fs::copy(&archive, &other).unwrap();
    fs::hard_link(&archive, file("hard")).unwrap();
    symlink(&archive, file("soft")).unwrap();
    symlink("soft", file("soft-soft")).unwrap();
    symlink(file("nothing"), file("dangling")).unwrap();
    fs::create_dir(file("sub")).unwrap();
    for (name, content) in
        [("key", "secret\n"), ("rules.toml", ""), ("notes", "PASS: all tests\n"), ("app.log", "ERROR db: gone\n")]
    {
        fs::write(file(name), content).unwrap();
    }
    let rules = find_built_in("ucp-3.2").unwrap().text();
    fs::write(file("rules.toml"), rules).unwrap();
    // A JSON report is both the previous one and an input.
    let previous = file("previous.json");
    assert_eq!(run(&["verify", text(&archive), "--report", &format!("json={}", text(&previous))]).0, 0);
    let before = |path: &Path| (fs::read(path).ok(), path.symlink_metadata().ok().map(|file| file.ino()));
    for name in [
        "backup.tar",
        "hard",
        "soft",
        "soft-soft",
        "sub/../backup.tar",
        "other.tar",
        "key",
        "rules.toml",
        "previous.json",
        "dangling",
        "notes",
        "app.log",
        "sub",
    ] {
        for format in ["json", "text"] {
            let target = file(name);
            let kept = before(&target);
            let report = format!("{format}={}", text(&target));
            let (code, out, error) = run(&[
                "verify",
                text(&archive),
                text(&other),
                "--report",
                &report,
                "--passphrase-file",
                text(&file("key")),
                "--rules",
                text(&file("rules.toml")),
                "--previous",
                text(&previous),
            ]);
            assert_eq!((code, out.as_str()), (2, ""), "{name}: {error}");
            assert!(
                error.contains("--report would replace") && error.contains("choose another path"),
                "{name}: {error}"
            );
            assert_eq!(before(&target), kept, "{name}");
        }
    }
    assert_eq!(fs::read(&archive).unwrap(), bytes);
    let new = text(&file("new.json")).to_owned();
    let other_name = text(&file("sub/../new.json")).to_owned();
    for second in [&new, &other_name] {
        let reports = ["--report", &format!("json={new}"), "--report", &format!("text={second}")];
        let (code, _, error) = run(&[&["verify", text(&archive)], &reports[..]].concat());
        assert!(code == 2 && error.contains("same file"), "{error}");
    }
}

#[test]
#[ignore = "nightly: tries many variants"]
fn reports_replace_earlier_reports_and_empty_files() {
    let (folder, archive, _) = with_archive();
    let bad = at("bad/ucp-without-key.tar.gz");
    let report = folder.path().join("report");
    let link = folder.path().join("latest");
    symlink("report", &link).unwrap();
    let verify = |format: &str, path: &Path, archives: &[&str]| {
        let target = format!("{format}={}", text(path));
        run(&[&["verify", "--report", &target], archives].concat()).0
    };
    // `mktemp` makes an empty file.
    fs::write(&report, "").unwrap();
    fs::set_permissions(&report, fs::Permissions::from_mode(0o640)).unwrap();
    for (format, start) in [("json", "{"), ("text", "PASS"), ("text", "PASS"), ("json", "{")] {
        for path in [&report, &link] {
            assert_eq!(verify(format, path, &[text(&archive), &bad]), 1);
            assert!(fs::read_to_string(&report).unwrap().starts_with(start));
        }
    }
    for archives in [&[text(&archive)][..], &["/nonexistent.tar"], &[bad.as_str()], &["/nonexistent.tar", &bad]] {
        assert_ne!(verify("text", &report, archives), 2, "{archives:?}");
    }
    assert_eq!(fs::metadata(&report).unwrap().permissions().mode() & 0o777, 0o640);
    assert!(link.symlink_metadata().unwrap().is_symlink());
    // A report that was cut off is none, and neither is a log of several.
    let whole = fs::read(&report).unwrap();
    for archives in [&[text(&archive)][..], &[text(&archive), &bad]] {
        let (_, out, _) = run(&[&["verify"], archives].concat());
        fs::write(&report, out.repeat(2)).unwrap();
        assert_eq!(verify("text", &report, archives), 2);
        fs::write(&report, out).unwrap();
        assert_ne!(verify("text", &report, archives), 2);
    }
    fs::write(&report, "").unwrap();
    assert_eq!(verify("json", &report, &[text(&archive)]), 0);
    let json = fs::read(&report).unwrap();
    fs::write(&report, &json[..json.len() / 2]).unwrap();
    assert_eq!(verify("json", &report, &[text(&archive)]), 2);
    fs::write(&report, &whole[..20]).unwrap();
    assert_eq!(verify("json", &report, &[text(&archive)]), 2);
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 3, "no partial file is left");
}

#[test]
fn receipts_are_not_replaced() {
    let (folder, archive, _) = with_archive();
    let receipt = folder.path().join("backup.tar.manifest.json");
    let content = r#"{"schema":1,"tool":{"name":"veritar","version":"0.1.0"},"product":"ucp","verdict":"pass","report":{"archives":[]}}"#;
    fs::write(&receipt, content).unwrap();
    let (code, _, error) = run(&["verify", text(&archive), "--report", &format!("json={}", text(&receipt))]);
    assert_eq!(code, 2, "{error}");
    assert_eq!(fs::read_to_string(&receipt).unwrap(), content);
}

#[test]
fn reports_to_descriptors_and_devices_are_appended() {
    let archive = at("good/ucp-mke-3.4.5.tar");
    let (code, out, error) = run(&["verify", &archive, "--report", "json=/dev/stdout"]);
    assert_eq!((code, &*error), (0, ""));
    assert!(out.starts_with("PASS") && out.ends_with("]\n}\n"), "{out}");
    assert_eq!(run(&["verify", &archive, "--report", "json=/dev/null"]).0, 0);
    let (_, _, error) = run(&["verify", &archive, "--report", "text=/dev/stderr"]);
    assert!(error.starts_with("PASS"), "{error}");
    // Redirected to a file, both reports are in it.
    let folder = scratch();
    let path = folder.path().join("out");
    fs::write(&path, "before\n").unwrap();
    let out = OpenOptions::new().append(true).open(&path).unwrap();
    let status = veritar().args(["verify", &archive, "--report", "json=/dev/stdout"]).stdout(out).status().unwrap();
    assert!(status.success());
    let written = fs::read_to_string(&path).unwrap();
    assert!(written.starts_with("before\nPASS") && written.ends_with("]\n}\n"), "{written}");
    // Opening the file by its name would truncate the other output.
    let out = File::create(&path).unwrap();
    let report = format!("json={}", text(&path));
    let status = veritar().args(["verify", &archive, "--report", &report]).stdout(out).stderr(Stdio::null()).status();
    assert_eq!(status.unwrap().code(), Some(2));
}

#[test]
fn nothing_is_written_into_an_archive_through_a_redirection() {
    let (_folder, archive, bytes) = with_archive();
    let name = text(&archive);
    let append = || OpenOptions::new().append(true).open(&archive).unwrap();
    let key = passphrase();
    for arguments in [
        &["verify", name][..],
        &["verify", "-"],
        &["verify", "/nonexistent", name, "--passphrase-file", &key],
        &["list", name],
        &["cat", name, "ucp-backup"],
        &["rules", "init", "--from", name],
    ] {
        for (out, error) in [(true, false), (false, true), (true, true)] {
            let mut command = veritar();
            command.args(arguments).stdin(File::open(&archive).unwrap()).stdout(Stdio::null()).stderr(Stdio::null());
            if out {
                command.stdout(append());
            }
            if error {
                command.stderr(append());
            }
            assert_eq!(command.status().unwrap().code(), Some(2), "{arguments:?}");
            assert!(fs::read(&archive).unwrap() == bytes, "{arguments:?} changed the archive");
        }
    }
}

#[test]
#[ignore = "nightly: starts the program many times"]
fn a_verdict_to_closed_output_is_an_error() {
    let (good, bad) = (at("good/ucp-mke-3.4.5.tar"), at("bad/ucp-without-key.tar.gz"));
    let exit = |shell: &str| {
        let mut command = wrapper("sh");
        command.args(["-c", shell, veritar_path(), &good, &bad]);
        let output = command.output().unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
    };
    for redirection in [">&-", ">/dev/full", "1</dev/null", ">&- <&-"] {
        for command in ["verify \"$1\"", "verify --format json \"$1\"", "list \"$1\"", "rules list"] {
            let (code, error) = exit(&format!("\"$0\" {command} {redirection}"));
            assert!(
                code == 4 && error.contains("failed to write the output"),
                "{command} {redirection}: {code} {error}"
            );
        }
        assert_eq!(exit(&format!("\"$0\" verify \"$2\" {redirection}")).0, 1, "{redirection}");
    }
    assert_eq!(exit("\"$0\" verify \"$1\" >/dev/null"), (0, String::new()));
    // A reader that stops early, such as `head`, is not an error.
    assert_eq!(exit("\"$0\" verify \"$1\" | head -n 1 >/dev/null").1, "");
}

#[test]
fn reports_are_written_where_renaming_is_impossible() {
    let (folder, archive, _) = with_archive();
    // A name so long that a temporary suffix does not fit.
    let long = folder.path().join("r".repeat(255));
    for _ in 0..2 {
        assert_eq!(run(&["verify", text(&archive), "--report", &format!("json={}", text(&long))]).0, 0);
    }
    // A folder that is not writable, with an earlier report in it. Root may write everywhere.
    let closed = folder.path().join("closed");
    fs::create_dir(&closed).unwrap();
    let report = closed.join("report");
    fs::write(&report, "").unwrap();
    fs::set_permissions(&closed, fs::Permissions::from_mode(0o555)).unwrap();
    let (code, _, error) = run(&["verify", text(&archive), "--report", &format!("json={}", text(&report))]);
    fs::set_permissions(&closed, fs::Permissions::from_mode(0o755)).unwrap();
    assert_eq!(code, 0, "{error}");
    assert!(fs::read_to_string(&report).unwrap().starts_with('{'));
}

#[test]
fn a_file_that_appears_while_the_archive_is_read_stays() {
    let (folder, archive, _) = with_archive();
    let report = folder.path().join("new.json");
    let mut command = veritar();
    command
        .args(["verify", "-", "--report", &format!("json={}", text(&report))])
        .stdin(Stdio::piped())
        .stdout(Stdio::null());
    let mut child = command.stderr(Stdio::piped()).spawn().unwrap();
    let mut input = child.stdin.take().unwrap();
    let bytes = fs::read(&archive).unwrap();
    // The options were checked when the program reads: a pipe holds less than this.
    assert!(bytes.len() > 65_536, "{}", bytes.len());
    input.write_all(&bytes).unwrap();
    fs::write(&report, "another backup").unwrap();
    drop(input);
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(4), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(fs::read_to_string(&report).unwrap(), "another backup");
}

#[test]
fn a_report_without_room_leaves_the_earlier_one() {
    let (folder, archive, _) = with_archive();
    let report = folder.path().join("report.json");
    let option = format!("json={}", text(&report));
    assert_eq!(run(&["verify", text(&archive), "--report", &option]).0, 0);
    let earlier = fs::read(&report).unwrap();
    // A limit on file sizes fails like a full disk: the blocks have 512 or 1024 bytes.
    let script = "trap '' XFSZ; ulimit -f 1; exec \"$0\" verify \"$1\" --report \"$2\"";
    let output = wrapper("sh")
        .args(["-c", script])
        .arg(veritar_path())
        .args([text(&archive), &option])
        .stdin(Stdio::null())
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(4), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(fs::read(&report).unwrap(), earlier);
}

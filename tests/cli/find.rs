//! `veritar find`: agrees with `tar` and `sha256sum` on which archives have a member, and shows when it changed.

use std::fs;
use std::path::Path;

use serde_json::Value;
use support::launch::{run, tool, veritar};
use support::shell::Shell;
use support::{ENCRYPTED_UCP, at, passphrase, scratch};
use veritar_core::hex;
use veritar_testkit::tarball::Tarball;

fn shell(folder: &Path, command: &str) -> String {
    let output = tool("sh").args(["-c", command]).current_dir(folder).output().unwrap();
    String::from_utf8(output.stdout).unwrap()
}

/// Backups of five days. The file changes on the third, and is missing on the last.
fn backups() -> tempfile::TempDir {
    let folder = scratch();
    // Written in another order than that of their days, which is not that of their names either.
    for (name, daemon) in [
        ("c-2026-12-03.tar.gz", Some("{\"live-restore\":true}")),
        ("e-2026-12-01.tar", Some("{}")),
        ("a-2026-12-05.tar", None),
        ("d-2026-12-02.tar", Some("{}")),
        ("b-2026-12-04.tar", Some("{\"live-restore\":true}")),
    ] {
        let tar = Tarball::default().directory("./etc/docker/").file("./etc/hosts", name.as_bytes());
        let tar = daemon.iter().fold(tar, |tar, text| tar.file("./etc/docker/daemon.json", text.as_bytes())).end();
        let bytes = if name.ends_with("gz") { veritar_testkit::gzip(&tar) } else { tar };
        fs::write(folder.path().join(name), bytes).unwrap();
    }
    folder
}

#[test]
fn members_are_found_where_tar_lists_them() {
    let folder = backups();
    let path = folder.path().to_str().unwrap();
    let (code, out, error) = run(&["find", "--format", "jsonl", "daemon.json", path]);
    assert_eq!((code, &*error), (0, ""));
    let lines: Vec<Value> = out.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let mut archives = Vec::new();
    for line in &lines {
        let archive = line["archive"].as_str().unwrap();
        archives.push(Path::new(archive).file_name().unwrap().to_str().unwrap());
        let digest = shell(folder.path(), &format!("tar -xOf {archive} ./etc/docker/daemon.json | sha256sum"));
        assert_eq!(line["sha256"].as_str(), digest.split(' ').next(), "{archive}");
        assert_eq!(line["path"], "etc/docker/daemon.json");
    }
    let listing = "for a in $(ls *.tar* | sort -t - -k 4); do tar -tf $a | grep -q daemon.json && echo $a; done";
    assert_eq!(archives, shell(folder.path(), listing).lines().collect::<Vec<_>>());
    let changes: Vec<_> = lines.iter().map(|line| line["change"].as_str().unwrap()).collect();
    assert_eq!(changes, ["first", "same", "changed", "same"]);
}

#[test]
fn what_is_the_same_as_before_has_blank_columns() {
    let folder = backups();
    let path = folder.path().to_str().unwrap();
    let (code, out, _) = run(&["find", "etc/docker/*", path]);
    let digest = |text: &str| {
        use sha2::Digest as _;
        hex(&sha2::Sha256::digest(text))[..12].to_owned()
    };
    let lines: Vec<&str> = out.lines().collect();
    assert_eq!((code, lines[0], lines.len()), (0, "etc/docker/daemon.json", 6), "{out}");
    let words = |line: &str| line.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
    assert!(words(lines[1]).contains(&digest("{}")), "{out}");
    assert_eq!(words(lines[2]), ["same", &format!("{path}/d-2026-12-02.tar")]);
    assert!(words(lines[3]).contains(&digest("{\"live-restore\":true}")), "{out}");
    assert_eq!(words(lines[4]), ["same", &format!("{path}/b-2026-12-04.tar")]);
    assert_eq!(lines[5], "found in 4 of 5 archives");
    // The archives are in one column.
    assert!(lines[1..5].iter().all(|line| line.find(path) == lines[1].find(path)), "{out}");
}

#[test]
fn exit_codes_tell_whether_a_member_was_found() {
    let folder = backups();
    let path = folder.path().to_str().unwrap();
    let (code, out, error) = run(&["find", "DAEMON.json", path]);
    assert_eq!((code, &*out), (1, "found in none of 5 archives\n"));
    assert!(error.starts_with("note: ") && error.contains("--ignore-case"), "{error}");
    assert_eq!(run(&["find", "--quiet", "DAEMON.json", path]), (1, String::new(), String::new()));
    assert_eq!(run(&["find", "--ignore-case", "DAEMON.json", path]).0, 0);
    assert_eq!(run(&["find", "[", path]).0, 2);
    assert_eq!(run(&["find", "x", "/nonexistent"]).0, 4);
    let empty = scratch();
    assert_eq!(run(&["find", "x", empty.path().to_str().unwrap()]).0, 3);

    // An archive that cannot be read may have it, too.
    let locked = at(ENCRYPTED_UCP);
    let (code, out, _) = run(&["find", "nothing", path, &locked]);
    assert_eq!((code, &*out), (3, "found in none of 6 archives\ncould not be read: 1\n"));
    let (code, out, _) = run(&["find", "--passphrase-file", &passphrase(), "ucp-kv.json", &locked, path]);
    assert!(code == 0 && out.contains("1 of 6"), "{out}");
    // In an archive inside another one, and from a pipe.
    let outer = at("good/ucp-mke-3.4.5.tar");
    let inside = "ucp-backup/1631549510123/auth-store.tar.gz";
    assert_eq!(run(&["find", "--inside", inside, "**", &outer]).0, 0);
    let mut command = veritar();
    command.args(["find", "ucp-kv.json", "-"]).stdin(fs::File::open(&outer).unwrap());
    assert!(command.output().unwrap().status.success());
    let (code, _, error) = run(&["find", "--limit", "compared-bytes=600", "**", path]);
    assert!(code == 3 && error.contains("--limit compared-bytes"), "{error}");
}

#[test]
fn forged_archives_are_not_searched() {
    let folder = scratch();
    let mut forged = fs::read(at(ENCRYPTED_UCP)).unwrap();
    let middle = forged.len() / 2;
    forged[middle] ^= 1;
    let path = folder.path().join("forged.tar.gpg");
    fs::write(&path, forged).unwrap();
    let (code, out, error) = run(&["find", "--passphrase-file", &passphrase(), "**", path.to_str().unwrap()]);
    assert_eq!((code, &*out), (1, "nothing was searched\ncould not be read: 1\n"));
    assert!(error.contains("openpgp/"), "{error}");
}

#[test]
fn members_are_selected_by_time_and_size_like_gnu_find() {
    let shell = Shell::new(
        "mkdir site; for size in 0 1023 1024 1025 5000; do for day in 1 2 3; do
            head -c $size /dev/zero > site/$size-$day; touch -d 2020-01-0${day}T00:00:00Z site/$size-$day
        done; done; touch -d 2019-01-01 site; tar -cf site.tar site",
    );
    for (options, tests) in [
        ("--min-size 1K", "-type f -size +1023c"),
        ("--min-size 1 --max-size 1024", "-type f -size +0c -size -1025c"),
        ("--modified-since 2020-01-02", "-newermt 2020-01-01T23:59:59Z"),
        ("--modified-before 2020-01-02T00:00:00Z", "! -newermt 2020-01-01T23:59:59Z"),
        ("'*-3' --modified-before 7d --max-size 0", "-name '*-3' -empty"),
        ("--content '' --min-size 5000", "-size 5000c"),
    ] {
        let found = shell.lines(&format!("TZ=UTC veritar find {options} site.tar --format jsonl"));
        let paths: Vec<&str> = found.iter().map(|member| member["path"].as_str().unwrap()).collect();
        let expected = shell.ok(&format!("find site {tests} | LC_ALL=C sort"));
        assert_eq!(paths, expected.lines().collect::<Vec<_>>(), "{options}");
    }
    shell.fails("veritar find site.tar --min-size 2K --max-size 1K", 2, &["--min-size"]);
}

#[test]
fn the_listing_of_a_directory_answers_like_the_directory() {
    let shell = Shell::new(
        "mkdir b; echo one > kept; echo two > contract; tar -cf b/site-2020-01-01.tar kept contract
        tar -cf b/site-2020-01-02.tar kept; echo three > kept; tar -cf b/site-2020-01-03.tar kept
        veritar list b --format jsonl --hash sha256 > all.jsonl",
    );
    let expected = shell.ok("veritar find '*' b");
    assert!(expected.contains("removed") && expected.contains("changed"), "{expected}");
    assert_eq!(shell.ok("rm -r b; veritar find '*' all.jsonl"), expected);
    assert_eq!(shell.ok("sort all.jsonl | veritar find '*' -"), expected);
    shell.fails("gzip -k all.jsonl; veritar find kept all.jsonl.gz", 2, &["compressed listing"]);
    shell.fails("veritar diff all.jsonl all.jsonl", 2, &["several archives"]);
}

#[test]
fn a_reformatted_listing_is_read_or_refused() {
    if !support::program("python3") {
        return;
    }
    let shell =
        Shell::new("mkdir s; seq 9 > s/a; tar -cf s.tar s; veritar list s.tar --format jsonl --hash sha256 > l");
    for (rewritten, exit) in [
        ("'\\n'.join(json.dumps(m, sort_keys=True) for m in members)", 0),
        ("'\\r\\n'.join(' ' + json.dumps(dict(reversed(m.items()))) for m in members)", 0),
        ("'\\n'.join(json.dumps(m, indent=2) for m in members)", 2),
        ("'\\n'.join(json.dumps({k: v for k, v in m.items() if k != 'size'}) for m in members)", 2),
        ("json.dumps(members)", 2),
        ("json.dumps({'members': members}, indent=1, sort_keys=True)", 2),
    ] {
        shell.ok(&format!(
            "python3 -c \"import json; members = list(map(json.loads, open('l'))); print({rewritten})\" > r"
        ));
        assert_eq!(shell.run("veritar diff r s.tar").0, exit, "{rewritten}");
        assert_eq!(shell.run("veritar find a r").0, exit, "{rewritten}");
    }
}

#[test]
fn a_digest_is_found_after_the_end_of_the_first_archive() {
    let shell = Shell::new("echo one > a; echo two > b; ln b c; { tar -c a; tar -c b c; } > both.tar");
    let found = shell.lines("veritar find --digest $(sha256sum b | cut -c -64) both.tar --format jsonl || [ $? = 1 ]");
    assert_eq!(found.iter().map(|member| member["path"].as_str().unwrap()).collect::<Vec<_>>(), ["b", "c"]);
}

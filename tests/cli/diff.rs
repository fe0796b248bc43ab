//! `veritar diff`: agrees with `diff` on extracted files and with `bsdtar` on their metadata, for archives, listings
//! and receipts.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Write as _;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use serde_json::Value;
use support::launch::{run, tool, veritar, veritar_path, wrapper};
use support::machine::Machine;
use support::{ENCRYPTED_UCP, at, passphrase, program, scratch};
use veritar_testkit::tarball::{Header, Tarball, octal};

/// Runs a shell command in `folder`, and returns its output. `diff` ends with 1 where files differ.
fn shell(folder: &Path, command: &str) -> String {
    let output = tool("sh").args(["-c", command]).current_dir(folder).env("LC_ALL", "C").output().unwrap();
    assert!(matches!(output.status.code(), Some(0 | 1)), "{command}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// A folder with the trees `old` and `new`, and an archive of each.
fn trees() -> tempfile::TempDir {
    let folder = scratch();
    let old = folder.path().join("old");
    for (name, content) in [
        ("etc/hosts", "127.0.0.1 localhost\n"),
        ("etc/app.conf", "a = 1\n"),
        ("etc/same size", "one"),
        ("var/gone/deep/a", "a"),
        ("var/gone/deep/b", "b"),
        ("var/log/app.log", "1\n"),
        ("var/moved/first", "first content"),
        ("var/moved/second", "second content"),
        ("var/to link", "x"),
        ("empty", ""),
    ] {
        let path = old.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    symlink("hosts", old.join("etc/link")).unwrap();
    symlink("hosts", old.join("etc/other link")).unwrap();
    shell(folder.path(), "cp -a old new");
    let new = folder.path().join("new");
    fs::write(new.join("etc/app.conf"), "a = 1\nb = 2\n").unwrap();
    fs::write(new.join("etc/same size"), "two").unwrap();
    fs::write(new.join("var/log/app.log"), "1\n2\n").unwrap();
    fs::remove_dir_all(new.join("var/gone")).unwrap();
    fs::create_dir_all(new.join("var/fresh/deep")).unwrap();
    fs::write(new.join("var/fresh/deep/c"), "c").unwrap();
    fs::write(new.join("empty too"), "").unwrap();
    fs::rename(new.join("var/moved"), new.join("var/renamed")).unwrap();
    fs::remove_file(new.join("etc/link")).unwrap();
    symlink("app.conf", new.join("etc/link")).unwrap();
    fs::remove_file(new.join("var/to link")).unwrap();
    symlink("log", new.join("var/to link")).unwrap();
    fs::set_permissions(new.join("etc/hosts"), fs::Permissions::from_mode(0o600)).unwrap();
    shell(folder.path(), "touch -d 2020-01-01 new/empty new; tar -C old -cf old.tar . && tar -C new -czf new.tar.gz .");
    folder
}

fn path(folder: &tempfile::TempDir, name: &str) -> String {
    folder.path().join(name).to_str().unwrap().to_owned()
}

fn document(arguments: &[&str]) -> Value {
    let (_, out, error) = run(&[&["diff", "--format", "json"], arguments].concat());
    serde_json::from_str(&out).unwrap_or_else(|invalid| panic!("{invalid}: {out}{error}"))
}

/// The paths of all differences by their kind; moved members are removed and added ones.
fn changes(document: &Value) -> BTreeMap<&str, BTreeSet<String>> {
    let mut changes: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for difference in document["differences"].as_array().unwrap() {
        let path = |side: &str| difference[side]["path"].as_str().unwrap().to_owned();
        match difference["change"].as_str().unwrap() {
            "moved" => {
                changes.entry("removed").or_default().insert(path("old"));
                changes.entry("added").or_default().insert(path("new"));
            }
            "removed" => drop(changes.entry("removed").or_default().insert(path("old"))),
            "added" => drop(changes.entry("added").or_default().insert(path("new"))),
            "changed" => drop(changes.entry("changed").or_default().insert(path("new"))),
            other => panic!("{other}"),
        }
    }
    changes
}

#[test]
fn contents_differ_where_diff_says_so() {
    let folder = trees();
    let document = document(&["--content-only", &path(&folder, "old.tar"), &path(&folder, "new.tar.gz")]);
    let mut found = changes(&document);
    // `diff` names only the top of what is missing.
    let tops = |paths: BTreeSet<String>| -> BTreeSet<String> {
        let has_top = |path: &String| path.rsplit_once('/').is_some_and(|(folder, _)| paths.contains(folder));
        paths.iter().filter(|path| !has_top(path)).cloned().collect()
    };
    let mut expected: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for line in shell(folder.path(), "diff -rq --no-dereference old new").lines() {
        let (change, path) = if let Some(missing) = line.strip_prefix("Only in ") {
            let (folder, name) = missing.split_once(": ").unwrap();
            (if folder.starts_with("old") { "removed" } else { "added" }, format!("{folder}/{name}"))
        } else {
            // Files, links, or one of each.
            let rest = line.split_once(" old/").unwrap().1;
            let end = [" and new/", " and ", " is a "].iter().find_map(|end| rest.find(end)).unwrap();
            ("changed", format!("old/{}", &rest[..end]))
        };
        expected.entry(change).or_default().insert(path.split_once('/').unwrap().1.to_owned());
    }
    for change in ["removed", "added"] {
        let paths = found.remove(change).unwrap();
        found.insert(change, tops(paths));
    }
    assert_eq!(found, expected);
    assert_eq!(document["result"], "different");
    // A renamed folder: both files moved.
    let moved = document["differences"].as_array().unwrap().iter().filter(|one| one["change"] == "moved");
    let moved: Vec<_> =
        moved.map(|one| (one["old"]["path"].as_str().unwrap(), one["new"]["path"].as_str().unwrap())).collect();
    assert_eq!(moved, [("var/moved/first", "var/renamed/first"), ("var/moved/second", "var/renamed/second")]);
}

#[test]
fn metadata_differs_where_bsdtar_says_so() {
    if !program("bsdtar") {
        return;
    }
    let folder = trees();
    let specification = |archive: &str| -> BTreeMap<String, String> {
        let options = "--options='!all,type,mode,uid,gid,uname,gname,size,time,link,sha256'";
        let text = shell(folder.path(), &format!("bsdtar -cf - --format=mtree {options} @{archive}"));
        let lines = text.lines().filter(|line| !line.starts_with('#') && !line.starts_with("/set"));
        // The root is `/.` there, and everything else begins with `./`.
        let unescaped = |name: &str| name.replace("\\040", " ").replace("/.", ".");
        lines.map(|line| line.split_once(' ').unwrap()).map(|(name, rest)| (unescaped(name), rest.to_owned())).collect()
    };
    let (old, new) = (specification("old.tar"), specification("new.tar.gz"));
    let differing = old.iter().filter(|(name, line)| new.get(*name).is_some_and(|other| other != *line));
    let differing: BTreeSet<String> = differing.map(|(name, _)| name.trim_start_matches("./").to_owned()).collect();
    assert!(differing.len() > 5, "{differing:?}");
    let document = document(&[&path(&folder, "old.tar"), &path(&folder, "new.tar.gz")]);
    let found: BTreeSet<String> = changes(&document).remove("changed").unwrap();
    let found: BTreeSet<String> =
        found.into_iter().map(|path| if path.is_empty() { ".".into() } else { path }).collect();
    assert_eq!(found, differing);
}

#[test]
fn differences_are_explained_in_one_line_each() {
    let folder = trees();
    let (old, new) = (path(&folder, "old.tar"), path(&folder, "new.tar.gz"));
    let (code, out, error) = run(&["diff", "--ignore-property", "mtime", &old, &new]);
    assert_eq!((code, &*error), (1, ""));
    for line in [
        "changed  etc/app.conf: content, size 6 -> 12",
        "changed  etc/same size: content",
        "changed  etc/hosts: mode rw-r--r-- -> rw-------",
        "changed  etc/link: target hosts -> app.conf",
        "changed  var/to link: kind file -> symlink",
        "removed  var/gone/deep/a",
        "added    empty too",
        "moved    var/moved/first -> var/renamed/first",
    ] {
        assert!(out.lines().any(|one| one == line), "{line}\n{out}");
    }
    let last = out.lines().last().unwrap();
    assert!(last.starts_with("different: 5 added, 5 removed, 2 moved, 6 changed, "), "{last}");
    let (code, out, _) = run(&["diff", &old, &old]);
    let members = shell(folder.path(), "tar -tf old.tar").lines().count();
    assert_eq!((code, out), (0, format!("same: {members} members\n")));
    assert_eq!(run(&["diff", "--quiet", &old, &old]), (0, String::new(), String::new()));
}

#[test]
fn patterns_and_properties_limit_the_comparison() {
    let folder = trees();
    let (old, new) = (path(&folder, "old.tar"), path(&folder, "new.tar.gz"));
    for (options, code, differing) in [
        (&["--only", "etc", "--content-only"][..], 1, &["etc/app.conf", "etc/link", "etc/same size"][..]),
        (&["--only", "etc/hosts", "--ignore-property", "mtime"], 1, &["etc/hosts"]),
        (&["--only", "etc/hosts", "--ignore-property", "mtime,mode"], 0, &[]),
        (
            &["--only", "etc", "--exclude-member", "*link", "--exclude-member", "{app.conf,same*}", "--content-only"],
            0,
            &[],
        ),
        // Without their content, files with the same size and time are the same.
        (&["--only", "same size", "--ignore-property", "content,mtime"], 0, &[]),
        (&["--only", "app.conf", "--ignore-property", "content,mtime"], 1, &["etc/app.conf"]),
    ] {
        let arguments = [options, &[&old, &new]].concat();
        assert_eq!(run(&[&["diff"], &*arguments].concat()).0, code, "{options:?}");
        let document = document(&arguments);
        let found = changes(&document).remove("changed").unwrap_or_default();
        assert_eq!(found, differing.iter().map(|path| (*path).to_owned()).collect(), "{options:?}");
    }
    // Nothing that was compared is not the same.
    let (code, out, _) = run(&["diff", "--only", "nothing", &old, &old]);
    assert_eq!((code, &*out), (3, "undecided: no members to compare\n"));
    for options in [&["--only", "["][..], &["--ignore-property", "size"], &["--exclude-member", ""]] {
        assert_eq!(run(&[&["diff", &old, &new], options].concat()).0, 2, "{options:?}");
    }
}

/// Writes what `command` prints into a file of `folder`.
fn listed(folder: &tempfile::TempDir, name: &str, command: &[&str]) -> String {
    let (code, out, error) = run(command);
    assert_eq!(code, 0, "{error}");
    fs::write(folder.path().join(name), out).unwrap();
    path(folder, name)
}

#[test]
fn listings_stand_for_their_archives() {
    let folder = trees();
    let (old, new) = (path(&folder, "old.tar"), path(&folder, "new.tar.gz"));
    let list =
        |name: &str, archive: &str| listed(&folder, name, &["list", "--format", "jsonl", "--hash", "sha256", archive]);
    let (old_list, new_list) = (list("old.jsonl", &old), list("new.jsonl", &new));
    let expected = document(&[&old, &new]);
    for (one, other) in [(&old_list, &new), (&old, &new_list), (&old_list, &new_list)] {
        let found = document(&[one, other]);
        assert_eq!((&found["differences"], &found["counts"]), (&expected["differences"], &expected["counts"]));
    }
    for archive in ["good/ucp-mke-3.4.5.tar", "kept/swarm-20.10.24.tgz", "kept/registry-2.8.2.tar"] {
        let listing = list("corpus.jsonl", &at(archive));
        let (code, out, error) = run(&["diff", &at(archive), &listing]);
        assert_eq!(code, 0, "{archive}: {out}{error}");
    }

    // Without digests, only a difference is certain.
    let bare = listed(&folder, "bare.jsonl", &["list", "--format", "jsonl", &old]);
    let (code, out, _) = run(&["diff", &bare, &old]);
    assert!(code == 3 && out.starts_with("undecided: ") && out.contains("--hash sha256"), "{out}");
    assert_eq!(run(&["diff", "--ignore-property", "content", &bare, &old]).0, 0);
    assert_eq!(run(&["diff", &bare, &new]).0, 1);

    // From a pipe, as listing or archive.
    for (input, other) in [(&old_list, &new), (&new, &old_list)] {
        let mut command = veritar();
        command.args(["diff", "--quiet", "-", other]).stdin(fs::File::open(input).unwrap());
        assert_eq!(command.output().unwrap().status.code(), Some(1), "{input}");
    }

    for format in ["csv", "mtree"] {
        let other = listed(&folder, "other", &["list", "--format", format, &old]);
        let (code, _, error) = run(&["diff", &old, &other]);
        assert!(code == 2 && error.contains("--format jsonl"), "{format}: {error}");
    }
    let text = fs::read_to_string(&old_list).unwrap();
    for (content, message) in [
        (text[..text.len() - 9].to_owned(), "the listing is truncated"),
        (format!("{text}{{}}\n"), "does not describe a member"),
        (text.replacen("\"0755\"", "\"rwx\"", 1), "line 1 of the listing does not describe a member: invalid mode"),
        ("{\"a\":1}".to_owned(), "not a veritar receipt"),
    ] {
        fs::write(&bare, content).unwrap();
        let (code, out, error) = run(&["diff", &old, &bare]);
        assert!(code == 2 && out.is_empty() && error.contains(message), "{message}: {out}{error}");
    }
}

#[test]
fn receipts_and_reports_tell_whether_the_content_is_the_same() {
    let machine = Machine::new();
    let printed = machine.backup(&["--archive-name", "one"]);
    assert!(printed.status.success(), "{}", String::from_utf8_lossy(&printed.stderr));
    let file = |name: &str| machine.target().join(name).to_str().unwrap().to_owned();
    let (archive, receipt) = (file("one.tar.gpg"), file("one.tar.gpg.manifest.json"));
    let secret = machine.root().join("passphrase").to_str().unwrap().to_owned();
    let diff = |old: &str, new: &str| run(&["diff", "--passphrase-file", &secret, old, new]);
    let (code, out, error) = diff(&receipt, &archive);
    assert_eq!(code, 0, "{out}{error}");
    assert!(out.starts_with("same: ") && out.contains("owners, modes and times were not compared"), "{out}");
    // The plain tar has the same content.
    let folder = scratch();
    let (plain, listing) = (path(&folder, "plain.tar"), path(&folder, "plain.jsonl"));
    let output = veritar().args(["cat", "--passphrase-file", &secret, &archive]).output().unwrap();
    fs::write(&plain, output.stdout).unwrap();
    listed(&folder, "plain.jsonl", &["list", "--format", "jsonl", "--hash", "sha256", &plain]);
    for side in [&plain, &listing, &receipt] {
        assert_eq!(diff(side, &receipt).0, 0, "{side}");
    }
    let other = at("good/ucp-mke-3.4.5.tar");
    let (code, out, _) = diff(&receipt, &other);
    assert!(code == 1 && out.starts_with("different: "), "{out}");
    let report = path(&folder, "report.json");
    run(&["verify", &other, "--report", &format!("json={report}")]);
    assert_eq!((diff(&report, &other).0, diff(&report, &receipt).0), (0, 1));
    assert_eq!(run(&["diff", "--only", "etc", &receipt, &other]).0, 2);
}

#[test]
fn archives_with_different_passphrases_are_compared() {
    if !program("gpg") {
        return;
    }
    let folder = trees();
    for (name, archive) in [("one", "old.tar"), ("two", "new.tar.gz")] {
        fs::write(folder.path().join(name), format!("passphrase {name}\n")).unwrap();
        fs::set_permissions(folder.path().join(name), fs::Permissions::from_mode(0o600)).unwrap();
        let options = "--batch --pinentry-mode loopback --s2k-count 1048576";
        shell(
            folder.path(),
            &format!(
                "mkdir -p -m 700 home; gpg --homedir home {options} --passphrase-file {name} -o {name}.gpg -c {archive}"
            ),
        );
    }
    let (one, two) = (path(&folder, "one"), path(&folder, "two"));
    let (old, new) = (format!("{one}.gpg"), format!("{two}.gpg"));
    let keys = ["--passphrase-file", &one, "--passphrase-file", &two];
    let found = document(&[&keys[..], &[&old, &new]].concat());
    let expected = document(&[&path(&folder, "old.tar"), &path(&folder, "new.tar.gz")]);
    assert_eq!(found["differences"], expected["differences"]);
    let (code, out, error) = run(&["diff", "--passphrase-file", &one, &old, &new]);
    assert_eq!((code, &*out), (3, ""), "{error}");
    assert!(error.contains("two.gpg"), "{error}");
}

#[test]
fn which_name_of_a_file_is_the_hard_link_does_not_matter() {
    let folder = scratch();
    fs::write(folder.path().join("a"), "content").unwrap();
    shell(folder.path(), "ln a b; tar -cf ab.tar a b; tar -cf ba.tar b a; rm b; cp -p a b; tar -cf copies.tar a b");
    let (first, second) = (path(&folder, "ab.tar"), path(&folder, "ba.tar"));
    for other in [&second, &path(&folder, "copies.tar")] {
        let (code, out, _) = run(&["diff", &first, other]);
        assert_eq!((code, &*out), (0, "same: 2 members\n"), "{other}");
    }
}

#[test]
fn the_last_member_of_a_name_counts_as_in_an_extraction() {
    let folder = scratch();
    let write = |name: &str, contents: &[&str]| {
        let tar = contents.iter().fold(Tarball::default(), |tar, content| tar.file("a", content.as_bytes()));
        fs::write(folder.path().join(name), tar.end()).unwrap();
        path(&folder, name)
    };
    let (x, xy, yx) = (write("x", &["x"]), write("xy", &["x", "y"]), write("yx", &["y", "x"]));
    let result = |old: &str, new: &str| document(&[old, new])["result"].as_str().unwrap().to_owned();
    assert_eq!(result(&x, &yx), "same");
    assert_eq!(result(&yx, &x), "same");
    assert_eq!(result(&x, &xy), "different");
    assert_eq!(result(&xy, &x), "different");
    assert_eq!(result(&xy, &yx), "different");
}

#[test]
fn names_cannot_change_the_output() {
    let folder = scratch();
    let name = "a\x1b[31m\n<b>&\"'\u{202e}\\";
    let archive = |file: &str, content: &[u8]| {
        fs::write(folder.path().join(file), Tarball::default().file(name, content).end()).unwrap();
        path(&folder, file)
    };
    let (old, new) = (archive("old.tar", b"x"), archive("new.tar", b"y"));
    let (_, out, _) = run(&["diff", &old, &new]);
    assert_eq!(out.lines().next().unwrap(), "changed  a\\x1b[31m\\n<b>&\"'\\u{202e}\\\\: content");
    assert_eq!(out.lines().count(), 2);
    let (_, out, _) = run(&["diff", "--format", "json", &old, &new]);
    assert!(!out.contains('\x1b') && !out.contains('\u{202e}'));
    assert_eq!(document(&[&old, &new])["differences"][0]["new"]["path"], name);
}

#[test]
fn archives_that_cannot_be_trusted_are_never_the_same() {
    let folder = scratch();
    let good = at("good/ucp-mke-3.4.5.tar");
    let cut = path(&folder, "cut.tar");
    let bytes = fs::read(&good).unwrap();
    fs::write(&cut, &bytes[..bytes.len() / 2]).unwrap();
    let (code, out, error) = run(&["diff", &cut, &cut]);
    assert!(code == 1 && error.contains("cut.tar: tar/truncated"), "{out}{error}");
    assert!(out.starts_with("undecided: ") && out.contains("an archive is damaged"), "{out}");
    let locked = at(ENCRYPTED_UCP);
    assert_eq!(run(&["diff", &locked, &good]).0, 3);
    assert_eq!(run(&["diff", "--passphrase-file", &passphrase(), &locked, &locked]).0, 0);
    assert_eq!(run(&["diff", &good, "/nonexistent"]).0, 4);
    assert_eq!(run(&["diff", &good]).0, 2);
    assert_eq!(run(&["diff", "-", "-"]).0, 2);
    assert_eq!(run(&["diff", &good, folder.path().to_str().unwrap()]).0, 2);
    let (code, _, error) = run(&["diff", "--limit", "compared-bytes=2000", &good, &good]);
    assert!(code == 3 && error.contains("--limit compared-bytes"), "{error}");
    // A flipped byte behind the authentication of an encrypted archive.
    let mut forged = fs::read(&locked).unwrap();
    let middle = forged.len() / 2;
    forged[middle] ^= 1;
    fs::write(&cut, forged).unwrap();
    let (code, out, _) = run(&["diff", "--passphrase-file", &passphrase(), &cut, &locked]);
    assert_eq!((code, &*out), (1, ""));
}

/// 200,000 members on each side, within the memory that the documentation states.
#[test]
#[ignore = "nightly: needs a large input"]
fn memory_grows_with_one_side_only() {
    let (members, kilobytes) = (200_000, 90_000);
    let folder = scratch();
    let mut file = std::io::BufWriter::new(fs::File::create(folder.path().join("many.tar")).unwrap());
    for number in 0..members {
        let name = format!("some/folder/with/a/name/{}/member-{number}", number / 1000);
        file.write_all(&Header { name: name.as_bytes(), size: octal(0), ..Header::default() }.block()).unwrap();
    }
    file.write_all(&[0; 1024]).unwrap();
    drop(file);
    let many: PathBuf = folder.path().join("many.tar");
    let script = format!("ulimit -d {kilobytes} && exec \"$0\" diff --threads 1 \"$1\" \"$1\"");
    let output =
        wrapper("sh").args(["-c", &script, veritar_path()]).arg(&many).stderr(Stdio::inherit()).output().unwrap();
    assert_eq!(String::from_utf8(output.stdout).unwrap(), format!("same: {members} members\n"));
}

#[test]
fn archives_that_were_truncated_after_the_same_member_are_not_the_same() {
    let folder = scratch();
    let tar = Tarball::default().file("a", b"first").file("b", b"second").end();
    let path = folder.path().join("truncated.tar");
    // The first member consists of one header block and one block of content.
    fs::write(&path, &tar[..1024]).unwrap();

    let path = path.to_str().unwrap();
    let (code, out, error) = run(&["diff", path, path]);
    assert!(code == 1 && error.contains("tar/end-marker-missing"), "{code}: {out}{error}");
}

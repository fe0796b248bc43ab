//! The probe `checksums` and `[[checksums]]` rules: lists of other programs, before and after their files, and hostile
//! lists.

use std::path::Path;
use std::sync::Arc;

use support::findings::warnings_and_errors;
use support::launch::tool;
use support::{by_tier, options, program, whole};
use veritar_core::code::Severity;
use veritar_core::{KnownSecrets, Limits};
use veritar_probe::{ProbeInput, ProbeSettings, find_probe};
use veritar_rule::{RuleSelection, parse_rules};
use veritar_testkit::tarball::{Header, Tarball};
use veritar_verify::{Archive, Outcome, verify};

use super::{codes, fact, run_probe};

const LIST: &str = "sub/LIST";

/// Verifies an archive with a rule set that compares all files with the list at `path`.
fn compare(path: &str, archive: &[u8]) -> Outcome {
    let rules = format!(
        "schema = 1\nid = \"sums\"\ntitle = \"files with checksums\"\nproduct = \"x\"\n\
         [[entry]]\nid = \"list\"\npath = '{path}'\nprobe = \"checksums\"\nwhy = \"it has the checksums\"\n\
         [[entry]]\nid = \"inner\"\npath = 'inner.tar'\ncount.min = 0\nprobe = {{ kind = \"archive\", into = \".\" }}\n\
         [[checksums]]\nid = \"files\"\nlist = \"list\"\nwith = \"inner\"\n\
         algorithms = [\"crc32c\", \"md5\", \"sha1\", \"sha224\", \"sha384\", \"sha512\"]\n"
    );
    let mut options = options(2);
    options.rules = vec![Arc::new(parse_rules("sums.toml", &rules, &Limits::default()).unwrap())];
    options.selection = RuleSelection::Named;
    verify(Archive::from_source("archive", whole(archive)), &options, &mut KnownSecrets::default()).unwrap()
}

/// The codes of all errors and warnings about checksums. Some names are unusual, which is reported, too.
fn problems(outcome: &Outcome) -> Vec<&'static str> {
    warnings_and_errors(outcome).map(|finding| finding.code.id).filter(|code| !code.starts_with("entry/")).collect()
}

/// Packs `names` of a folder in this order.
fn tar(folder: &Path, names: &[&str]) -> Vec<u8> {
    let output = tool("tar").arg("-C").arg(folder).args(["-cf", "-", "--no-recursion", "--"]).args(names).output();
    let output = output.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

const FILES: [&str; 6] =
    ["sub/plain", "sub/with space", "sub/line\nfeed", "sub/back\\slash", "sub/*star", "sub/deep/é"];

/// Programs that write a list of the files in the current folder.
const PROGRAMS: [(&str, &str); 11] = [
    ("sha256sum", "sha256sum"),
    ("sha256sum", "sha256sum --binary"),
    ("sha256sum", "sha256sum --tag"),
    ("md5sum", "md5sum"),
    ("md5sum", "md5sum --tag"),
    ("sha1sum", "sha1sum"),
    ("sha224sum", "sha224sum"),
    ("sha384sum", "sha384sum --tag"),
    ("sha512sum", "sha512sum"),
    ("openssl", "openssl dgst -sha256"),
    ("bsdtar", "bsdtar -cf - --format=mtree --options=!all,type,size,sha256,md5"),
];

#[test]
fn lists_of_other_programs_agree_with_their_files() {
    for (name, command) in PROGRAMS {
        if !program(name) {
            continue;
        }
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(folder.path().join("sub/deep")).unwrap();
        let files: Vec<&str> =
            FILES.into_iter().filter(|file| name != "openssl" || !file.contains(['\n', '\\'])).collect();
        for (index, file) in files.iter().enumerate() {
            std::fs::write(folder.path().join(file), vec![b'x'; index * 5_000]).unwrap();
        }
        let mut words = command.split(' ');
        let mut program = tool(words.next().unwrap());
        program.args(words).current_dir(folder.path().join("sub"));
        let output = program.args(files.iter().map(|file| &file[4..])).output().unwrap();
        assert!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
        std::fs::write(folder.path().join(LIST), output.stdout).unwrap();

        let first: Vec<&str> = [LIST].into_iter().chain(files.iter().copied()).collect();
        let last: Vec<&str> = files.iter().copied().chain([LIST]).collect();
        for names in [&first, &last] {
            assert_eq!(problems(&compare(LIST, &tar(folder.path(), names))), [""; 0], "{command}");
        }
        // Each file is in the list, and each is compared.
        for file in files.iter().step_by(by_tier(4, 1)) {
            let others: Vec<&str> = last.iter().copied().filter(|name| name != file).collect();
            assert_eq!(
                problems(&compare(LIST, &tar(folder.path(), &others))),
                ["checksum/missing"],
                "{command}: {file:?}"
            );
            let path = folder.path().join(file);
            let content = std::fs::read(&path).unwrap();
            std::fs::write(&path, [&content[..content.len().saturating_sub(1)], b"y"].concat()).unwrap();
            for names in [&first, &last] {
                let found = problems(&compare(LIST, &tar(folder.path(), names)));
                assert_eq!(found, ["checksum/mismatch"], "{command}: {file:?}");
            }
            std::fs::write(&path, content).unwrap();
        }
    }
}

#[test]
fn files_of_installed_packages_agree_with_dpkg() {
    let list = "var/lib/dpkg/info/gzip.md5sums";
    if !program("dpkg") || !Path::new("/").join(list).is_file() {
        return;
    }
    let text = std::fs::read_to_string(Path::new("/").join(list)).unwrap();
    let files = text.lines().filter_map(|line| line.split_once("  ")).map(|(_, file)| file);
    // Small systems leave out documentation.
    let all_exist = files.clone().all(|file| Path::new("/").join(file).exists());
    let existing: Vec<&str> = files.filter(|file| Path::new("/").join(file).exists()).chain([list]).collect();
    let outcome = compare(list, &tar(Path::new("/"), &existing));
    assert!(existing.len() > 5);
    assert!(problems(&outcome).iter().all(|code| *code == "checksum/missing" && !all_exist), "{:#?}", outcome.findings);
}

const ABC: &str = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

#[test]
fn bags_must_list_their_whole_payload() {
    let bag = |manifest: &str, files: &[&str]| {
        let tar = Tarball::default().file("bag/bagit.txt", b"BagIt-Version: 1.0\n");
        let tar = tar.file("bag/manifest-sha256.txt", manifest.as_bytes());
        problems(&compare("bag/manifest-sha256.txt", &files.iter().fold(tar, |tar, file| tar.file(file, b"abc")).end()))
    };
    let manifest = format!("{ABC}  data/a\n{ABC} data/100%25\n");
    assert_eq!(bag(&manifest, &["bag/data/a", "bag/data/100%"]), [""; 0]);
    assert_eq!(bag(&manifest, &["bag/data/a", "bag/data/100%", "bag/data/b"]), ["checksum/unlisted"]);
    assert_eq!(bag(&manifest, &["bag/data/a"]), ["checksum/missing"]);
}

#[test]
fn names_from_elsewhere_are_not_compared() {
    let check = |list: &str| {
        let tar = Tarball::default().file("sub/a", b"abc").file("b", b"abc").file(LIST, list.as_bytes()).end();
        problems(&compare(LIST, &tar))
    };
    for good in ["a", "./a", "../sub/a", "../b", "/b", "/srv/a", ".//../sub/./a"] {
        assert_eq!(check(&format!("{ABC}  {good}\n")), [""; 0], "{good}");
    }
    for outside in ["../../a", "/srv/c"] {
        // An error if nothing at all was compared.
        assert_eq!(check(&format!("{ABC}  {outside}\n")), ["checksum/not-compared"], "{outside}");
        assert_eq!(check(&format!("{ABC}  a\n{ABC}  {outside}\n")), ["checksum/not-compared"], "{outside}");
    }
    assert_eq!(check(&format!("{ABC}  c\n")), ["checksum/missing"]);
    // Twice the same, and twice another.
    assert_eq!(check(&format!("{ABC}  a\n{ABC} *a\n")), [""; 0]);
    assert_eq!(check(&format!("{ABC}  a\n{}  a\n", "0".repeat(64))), ["checksum/mismatch"]);
    // `SM3` is not supported.
    assert_eq!(check(&format!("{ABC}  a\nSM3 (b) = {ABC}\n")), ["checksum/not-compared"]);
}

#[test]
fn lists_from_other_folders_and_systems_are_compared() {
    let upper = ABC.to_uppercase();
    let utf16 = |text: &str| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    let lines = |start: &str| format!("{ABC}  {start}a\r\n{ABC}  {start}deep/caf\u{e9}\r\n");
    for (what, list) in [
        ("a byte order mark", format!("\u{feff}{}", lines("")).into_bytes()),
        ("the folder above", lines("sub/").into()),
        ("a renamed folder", lines("old/").into()),
        ("Windows", lines("C:\\old\\").replace("deep/", "deep\\").into()),
        (
            "PowerShell",
            utf16(&format!(
                "\r\nAlgorithm  Hash  Path\r\n---------  ----  ----\r\n\
                 SHA256  {upper}  D:\\x\\a\r\nSHA256  {upper}  D:\\x\\deep\\caf\u{e9}\r\n"
            )),
        ),
    ] {
        for (content, expected) in [(&b"abc"[..], &[][..]), (b"abd", &["checksum/mismatch"])] {
            // As macOS writes the name.
            let tar = Tarball::default().file("sub/a", content).file("sub/deep/cafe\u{301}", b"abc");
            assert_eq!(problems(&compare(LIST, &tar.file(LIST, &list).end())), expected, "{what}");
        }
    }
}

#[test]
fn links_have_the_content_of_their_target() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("sub")).unwrap();
    std::fs::write(folder.path().join("sub/a"), "abc").unwrap();
    std::fs::hard_link(folder.path().join("sub/a"), folder.path().join("sub/hard")).unwrap();
    std::os::unix::fs::symlink("hard", folder.path().join("sub/soft")).unwrap();
    std::os::unix::fs::symlink("soft2", folder.path().join("sub/soft2")).unwrap();
    let names = ["sub/a", "sub/hard", "sub/soft", "sub/soft2", LIST];
    let check = |list: String| {
        std::fs::write(folder.path().join(LIST), list).unwrap();
        problems(&compare(LIST, &tar(folder.path(), &names)))
    };
    assert_eq!(check(format!("{ABC}  a\n{ABC}  hard\n{ABC}  soft\n")), [""; 0]);
    assert_eq!(check(format!("{}  soft\n", "0".repeat(64))), ["checksum/mismatch"]);
    assert_eq!(check(format!("{ABC}  soft2\n")), ["checksum/missing"]);
}

/// Name, later members, and the codes that are expected.
type Replacement = (&'static str, Vec<Vec<u8>>, &'static [&'static str]);

#[test]
fn what_is_restored_last_counts() {
    let link = |typeflag: u8, name: &str, target: &str| {
        Header { name: name.as_bytes(), typeflag, link: target.as_bytes(), ..Header::default() }.block()
    };
    let file = |name: &str, content: &[u8]| Tarball::default().file(name, content).0;
    let cases: [Replacement; 9] = [
        ("nothing", vec![], &[]),
        ("the same", vec![file("./a", b"abc")], &[]),
        ("an absolute name", vec![file("/a", b"abd")], &["checksum/mismatch"]),
        ("a directory", vec![Tarball::default().directory("a/").0], &["checksum/missing"]),
        ("a pipe", vec![link(b'6', "a", "").to_vec()], &["checksum/missing"]),
        ("a symbolic link", vec![link(b'2', "a", "b").to_vec()], &["checksum/missing"]),
        ("a file again", vec![link(b'6', "a", "").to_vec(), file("a", b"abc")], &[]),
        (
            "a hard link to a file that is replaced by a good one",
            vec![file("b", b"abd"), link(b'1', "a", "b").to_vec(), file("b", b"abc")],
            &["checksum/mismatch"],
        ),
        (
            "a hard link to a file that is replaced by another",
            vec![file("b", b"abc"), link(b'1', "a", "b").to_vec(), file("b", b"abd")],
            &[],
        ),
    ];
    let found = |members: Vec<u8>| {
        let outcome = compare("LIST", &members);
        problems(&outcome).into_iter().filter(|code| code.starts_with("checksum/")).collect::<Vec<_>>()
    };
    let list = format!("{ABC}  a\n");
    for (name, later, expected) in cases {
        let members = Tarball([file("a", b"abc"), later.concat()].concat());
        assert_eq!(found(members.clone().file("LIST", list.as_bytes()).end()), expected, "{name}");
        let packed = Tarball::default().file("inner.tar", &members.end()).file("LIST", list.as_bytes()).end();
        assert_eq!(found(packed), expected, "{name}, in an inner archive");
    }
}

#[test]
fn lists_without_checksums_are_inconclusive() {
    let archive = |list: &str| Tarball::default().file("a", b"abc").file("LIST", list.as_bytes()).end();
    let outcome = compare("LIST", &archive("#mtree\na type=file size=3\n"));
    assert_eq!(problems(&outcome), ["checksum/not-compared"]);
    assert_eq!(outcome.verdict.to_string(), "inconclusive");
    assert_eq!(problems(&compare("LIST", &archive("#mtree\na type=file size=4\n"))), ["checksum/mismatch"]);
}

#[test]
fn damaged_lists_are_reported() {
    let run = |path: &str, text: &[u8]| run_probe("checksums", path, text, &ProbeSettings::new(), None);
    for (text, files, is_error) in [
        (String::new(), "0", true),
        ("\n# nothing\n".to_owned(), "0", true),
        ("no checksum\n".to_owned(), "0", true),
        (format!("{}  odd\n", &ABC[1..]), "0", true),
        (format!("{ABC}g  a\n"), "0", true),
        (format!("{ABC}  a\nSHA256 (b) = 12\n"), "1", false),
        (format!("{ABC}  a\n{}\n", "x".repeat(1 << 20)), "1", false),
        // Without a line feed at its end.
        (format!("{ABC}  a\n{ABC}  "), "1", false),
    ] {
        let result = run("SHA256SUMS", text.as_bytes());
        assert_eq!(codes(&result), ["checksum/damaged-list"], "{text:.80}");
        let severity = result.faults()[0].severity.unwrap_or(Severity::Error);
        assert_eq!(severity == Severity::Error, is_error, "{text:.80}");
        assert_eq!(fact(&result, "files"), [files], "{text:.80}");
    }
    for text in ["{", "{}", "[[[[[[", "{\"Files\":[{}]}\n", "\"", "}}}}"] {
        assert_eq!(codes(&run("backup_manifest", text.as_bytes()))[..1], ["checksum/damaged-list"], "{text}");
    }
}

#[test]
fn long_lists_stop_at_the_limit() {
    let mut limits = Limits::default();
    limits.set("checksum-bytes", 100_000).unwrap();
    let kind = find_probe("checksums").unwrap();
    let settings = ProbeSettings::new();
    let input = ProbeInput { path: b"x", size: 0, settings: &settings, limits: &limits, restore_time: None };
    let mut probe = (kind.start)(&input);
    for number in 0..100_000 {
        probe.update(format!("{ABC}  file-{number}\n").as_bytes());
    }
    assert_eq!(codes(&probe.finish()), ["limit/reached"]);
}

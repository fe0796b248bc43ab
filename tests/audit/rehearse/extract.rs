//! Extraction of hostile archives, compared with GNU tar and bsdtar, and of healthy ones.

use std::collections::BTreeMap;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use support::launch::tool;
use support::{pieces, program, whole};
use veritar_core::{KnownSecrets, Limits};
use veritar_io::Source;
use veritar_rehearse::{ExtractError, Extracted, WorkDir, extract_archive};
use veritar_testkit::tarball::{Header, Tarball, octal};
use veritar_verify::{Archive, ReadOptions};

fn extract_all(source: Box<dyn Source>, target: &Path, limits: &Limits) -> Result<Extracted, ExtractError> {
    let archive = Archive::from_source("archive.tar", source);
    let options = ReadOptions { threads: 1, limits: limits.clone(), ..ReadOptions::default() };
    extract_archive(archive, &options, &mut KnownSecrets::default(), target, &AtomicBool::default(), |path: &[u8]| {
        Ok(Some(path.to_vec()))
    })
}

/// Kind, mode, number of links and content of everything below `root`, except for `without`.
fn tree(root: &Path, without: &Path) -> BTreeMap<PathBuf, (u32, u64, Vec<u8>)> {
    let (mut found, mut folders) = (BTreeMap::new(), vec![root.to_owned()]);
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(&folder).unwrap() {
            let path = entry.unwrap().path();
            if path == without {
                continue;
            }
            let metadata = path.symlink_metadata().unwrap();
            let content = if metadata.is_file() { std::fs::read(&path).unwrap() } else { Vec::new() };
            if metadata.is_dir() {
                folders.push(path.clone());
            }
            found.insert(path, (metadata.mode(), if metadata.is_dir() { 0 } else { metadata.nlink() }, content));
        }
    }
    found
}

fn link(tar: Tarball, typeflag: u8, name: &str, target: &str) -> Tarball {
    tar.header(&Header { name: name.as_bytes(), typeflag, link: target.as_bytes(), ..Header::default() })
}

#[test]
fn nothing_is_written_outside_the_target() {
    const SYMLINK: u8 = b'2';
    const HARD_LINK: u8 = b'1';
    let root = tempfile::tempdir().unwrap();
    let canary = root.path().join("canary");
    let absolute = canary.to_str().unwrap();
    let tar = Tarball::default;
    let deep = format!("{}file", "d/".repeat(64));
    let setuid = Header { name: b"setuid", mode: b"0004777", size: octal(1), ..Header::default() };
    // The archive, and why it is not extracted; nothing if it is.
    let cases = [
        ("parent", tar().file("../canary", b"x"), "leads out"),
        ("parent-later", tar().file("a/../../canary", b"x"), "leads out"),
        ("absolute", tar().file(absolute, b"x"), ""),
        ("symlink", link(tar(), SYMLINK, "link", "..").file("link/canary", b"x"), "symbolic link"),
        ("symlink-file", link(tar(), SYMLINK, "link", "../canary").file("link", b"x"), "symbolic link"),
        ("symlink-inside", link(tar().directory("a/"), SYMLINK, "link", "a").file("link/b", b"x"), "symbolic link"),
        ("hard-link-out", link(tar(), HARD_LINK, "link", "../canary").file("link", b"x"), "leads out"),
        ("hard-link-absolute", link(tar(), HARD_LINK, "link", absolute).file("link", b"x"), "not extracted"),
        ("hard-link-to-directory", link(tar().directory("a/"), HARD_LINK, "link", "a"), "not extracted"),
        (
            "hard-link-to-symlink",
            link(link(tar(), SYMLINK, "link", "../canary"), HARD_LINK, "second", "link").file("second", b"x"),
            "symbolic link",
        ),
        ("file-as-directory", tar().file("a", b"x").file("a/b", b"x"), "path conflicts"),
        ("directory-as-file", tar().directory("a/").file("a/b", b"x").file("a", b"x"), "path conflicts"),
        // As with tar, a file replaces an empty directory.
        ("empty-directory-as-file", tar().directory("a/").file("a", b"x"), ""),
        ("deep", tar().pax(&[("path", &deep)]).file("deep", b"x"), "64 directories deep"),
        ("device", link(tar(), b'3', "null", ""), "special file"),
        ("fifo", link(tar(), b'6', "fifo", ""), "special file"),
        ("setuid", tar().header(&setuid).content(b"x"), ""),
    ];
    std::fs::write(&canary, "alive").unwrap();
    let archive = root.path().join("archive.tar");
    let readers = ["tar", "bsdtar"].map(|name| (name, program(name)));
    for (name, tar, expected) in cases {
        let tar = tar.end();
        std::fs::write(&archive, &tar).unwrap();
        let target = root.path().join(name);
        let before = tree(root.path(), &target);
        for source in [whole(&tar), pieces(&tar, &[1, 700])] {
            match extract_all(source, &target, &Limits::default()) {
                Ok(extracted) => {
                    assert_eq!((expected, extracted.files, extracted.bytes), ("", 1, 1), "{name}");
                    let files = tree(&target, &canary);
                    assert!(files.values().all(|(mode, ..)| mode & 0o7077 == 0), "{name}: {files:?}");
                    std::fs::remove_dir_all(&target).unwrap();
                }
                Err(error) => {
                    let message = error.to_string();
                    assert!(!expected.is_empty() && message.contains(expected), "{name}: {message}");
                    assert!(!target.exists(), "{name} left something");
                }
            }
            assert_eq!(tree(root.path(), &target), before, "{name} changed something outside");
        }
        // The expectation itself: other programs do not write outside either.
        for (reader, _) in readers.iter().filter(|(_, is_installed)| *is_installed) {
            std::fs::create_dir(&target).unwrap();
            tool(reader).arg("-xf").arg(&archive).arg("-C").arg(&target).output().unwrap();
            assert_eq!(tree(root.path(), &target).keys().collect::<Vec<_>>(), before.keys().collect::<Vec<_>>());
            assert_eq!(std::fs::read(&canary).unwrap(), b"alive", "{reader} {name}");
            std::fs::remove_dir_all(&target).unwrap();
        }
    }
}

#[test]
fn files_are_the_same_as_with_tar() {
    if !program("tar") {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let script = "mkdir -p in/a/b in/empty && cd in && printf one > a/one && ln a/one a/b/two && : > a/none \
        && truncate -s 5M a/sparse && printf end >> a/sparse && head -c 300000 /dev/urandom > a/random \
        && printf old > a/twice && tar -cSf ../x.tar . && printf new > a/twice && tar -rf ../x.tar ./a/twice";
    let made = tool("sh").args(["-c", script]).current_dir(root.path()).status().unwrap();
    assert!(made.success());
    let tar = std::fs::read(root.path().join("x.tar")).unwrap();
    for (index, source) in [whole(&tar), pieces(&tar, &[1000, 1, 513])].into_iter().enumerate() {
        let target = root.path().join(format!("out{index}"));
        let extracted = extract_all(source, &target, &Limits::default()).unwrap();
        assert_eq!(extracted.files, 7);
        let same = tool("diff").arg("-r").arg(root.path().join("in")).arg(&target).output().unwrap();
        assert!(same.status.success(), "{}", String::from_utf8_lossy(&same.stdout));
        assert_eq!(target.join("a/one").metadata().unwrap().nlink(), 2);
        let sparse = target.join("a/sparse").metadata().unwrap();
        assert!(sparse.blocks() * 512 < 100_000, "{} blocks", sparse.blocks());
    }
}

#[test]
fn limits_end_the_extraction() {
    let root = tempfile::tempdir().unwrap();
    let target = root.path().join("target");
    let tar = Tarball::default().file("a", b"12345").file("b", b"12345").end();
    for (limit, too_few, enough) in [("extracted-members", 1, 2), ("extracted-bytes", 9, 10)] {
        let mut limits = Limits::default();
        limits.set(limit, too_few).unwrap();
        let error = extract_all(whole(&tar), &target, &limits).unwrap_err().to_string();
        assert!(error.contains(&format!("--limit {limit}=N")), "{error}");
        assert!(!target.exists());
        limits.set(limit, enough).unwrap();
        assert_eq!(extract_all(whole(&tar), &target, &limits).unwrap().files, 2);
        std::fs::remove_dir_all(&target).unwrap();
    }
    // A truncated archive leaves nothing either.
    let error = extract_all(whole(&tar[..1600]), &target, &Limits::default()).unwrap_err();
    assert!(matches!(error, ExtractError::Incomplete), "{error}");
    assert!(!target.exists());
}

#[test]
fn only_abandoned_work_directories_are_removed() {
    let root = tempfile::tempdir().unwrap();
    let used = WorkDir::create(root.path()).unwrap();
    let other = |name: &str| root.path().join(format!("veritar-rehearse-{name}"));
    // A copy has the marker of the original.
    let copied = tool("cp").arg("-a").arg(used.path()).arg(other("copy")).status().unwrap();
    assert!(copied.success());
    std::fs::create_dir(other("empty")).unwrap();
    std::fs::set_permissions(other("empty"), std::fs::Permissions::from_mode(0o700)).unwrap();
    std::fs::write(other("file"), "x").unwrap();
    std::os::unix::fs::symlink(used.path(), other("link")).unwrap();
    assert_eq!(WorkDir::remove_abandoned(root.path()).unwrap(), Vec::<PathBuf>::new());
    let path = used.path().to_owned();
    assert!(path.is_dir());
    drop(used);
    assert!(!path.exists());
    assert_eq!(std::fs::read_dir(root.path()).unwrap().count(), 4);
}

//! Packs directories, compares the archives with GNU tar and bsdtar, and changes files while they are packed.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, thread};

use rustix::fs::{
    AtFlags, CWD, FallocateFlags, FileType, Mode, Timespec, Timestamps, XattrFlags, fallocate, lgetxattr, llistxattr,
    lsetxattr, makedev, mknodat, utimensat,
};
use support::digest::sha256;
use support::launch::tool;
use support::rows::read;
use support::{Need, as_nobody, by_tier, has, has_root, is_root, program, programs, skip, whole};
use veritar_archive::tar::AnomalyKind;
use veritar_archive::{FileChange, PackError, PackOptions, PackSummary, SkipReason, SkippedFile, pack};
use veritar_core::code::Severity;
use veritar_core::{Attribute, EntryKind};

use super::write::parsed;

fn packed(root: &Path, options: &PackOptions<'_>) -> (Vec<u8>, PackSummary) {
    let mut bytes = Vec::new();
    let packed = pack(root, options, &mut bytes).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(packed.bytes, bytes.len() as u64);
    assert_eq!(bytes.len() % 10_240, 0);
    let (rows, journey) = read(whole(&bytes), false);
    let warnings: Vec<_> = journey.findings.iter().filter(|found| found.severity > Severity::Info).collect();
    assert!(warnings.is_empty(), "{warnings:?}");
    assert_eq!(rows.len() as u64, packed.members);
    (bytes, packed)
}

fn set_time(path: &Path, seconds: i64, nanoseconds: i64) {
    let time = Timespec { tv_sec: seconds, tv_nsec: nanoseconds };
    let times = Timestamps { last_access: time, last_modification: time };
    utimensat(CWD, path, &times, AtFlags::SYMLINK_NOFOLLOW).unwrap();
}

fn mode(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
}

/// An access control list in the kernel's binary format: owner, user 1000, group, mask, others.
fn acl() -> Vec<u8> {
    let mut value = 2_u32.to_le_bytes().to_vec();
    let all = u32::MAX;
    for (tag, may, id) in [(1_u16, 6_u16, all), (2, 6, 1000), (4, 4, all), (16, 6, all), (32, 0, all)] {
        value.extend(tag.to_le_bytes());
        value.extend(may.to_le_bytes());
        value.extend(id.to_le_bytes());
    }
    value
}

/// Sets an attribute, if the file system and the user's rights allow it.
fn attribute(path: &Path, name: &str, value: &[u8]) -> bool {
    let set = lsetxattr(path, name, value, XattrFlags::empty());
    if let Err(error) = set {
        println!("cannot set {name}: {error}");
    }
    set.is_ok()
}

/// Creates files of all types and with all kinds of metadata, as far as this user can.
fn tree(root: &Path) {
    let path = |name: &str| root.join(name);
    for (name, bytes) in [("empty", 0), ("one", 1), ("511", 511), ("512", 512), ("513", 513), ("large", 700_001)] {
        fs::write(path(name), (0..bytes).map(|index| (index % 251) as u8).collect::<Vec<_>>()).unwrap();
    }
    for folder in ["a", "a/b", "a/b/c", "empty folder", "a.b", "sticky"] {
        fs::create_dir(path(folder)).unwrap();
    }
    fs::write(path("a/b/c/deep"), "deep").unwrap();
    fs::write(path("a.b/beside"), "beside").unwrap();
    mode(&path("sticky"), 0o1777);
    for (name, bits) in [("one", 0o4755), ("511", 0o2755), ("512", 0o000), ("513", 0o600)] {
        mode(&path(name), bits);
    }
    if !is_root() {
        mode(&path("512"), 0o400);
    }
    fs::write(path(&"n".repeat(200)), "long").unwrap();
    let far = path(&"d".repeat(120)).join("e".repeat(120));
    fs::create_dir_all(&far).unwrap();
    fs::write(far.join("f".repeat(120)), "far").unwrap();
    fs::write(path("gr\u{FC}n \u{1F4BE}"), "letters").unwrap();
    fs::write(path("line\nbreak \\ \t"), "odd").unwrap();
    fs::write(root.join(std::ffi::OsStr::from_bytes(b"no text \xff")), "bytes").unwrap();
    for (name, target) in [("dangling", "nowhere"), ("to folder", "a/b"), ("outside", "/etc/passwd"), ("loop", "loop")]
    {
        std::os::unix::fs::symlink(target, path(name)).unwrap();
    }
    std::os::unix::fs::symlink("t".repeat(300), path("long target")).unwrap();
    fs::hard_link(path("large"), path("a/b/second")).unwrap();
    fs::hard_link(path("large"), path("z third")).unwrap();
    fs::hard_link(path("dangling"), path("z dangling")).unwrap();
    mknodat(CWD, path("pipe"), FileType::Fifo, Mode::from_raw_mode(0o640), 0).unwrap();
    if is_root() {
        let device = |name: &str, kind, device| mknodat(CWD, path(name), kind, Mode::from_raw_mode(0o660), device);
        device("null", FileType::CharacterDevice, makedev(1, 3)).unwrap();
        device("disk", FileType::BlockDevice, makedev(4095, 1_048_575)).unwrap();
        std::os::unix::fs::chown(path("one"), Some(1000), Some(50)).unwrap();
        mode(&path("one"), 0o4755);
        std::os::unix::fs::chown(path("a/b"), Some(3_000_000), Some(4_000_000_000)).unwrap();
        std::os::unix::fs::lchown(path("dangling"), Some(7), Some(8)).unwrap();
    }
    attribute(&path("513"), "user.comment", b"one\0two\n");
    attribute(&path("513"), "user.another", &[0xFF; 300]);
    attribute(&path("a/b/c"), "user.folder", b"yes");
    attribute(&path("513"), "system.posix_acl_access", &acl());
    attribute(&path("a"), "system.posix_acl_default", &acl());
    attribute(&path("large"), "user.linked", b"both names");
    let file = fs::File::create(path("holes")).unwrap();
    file.write_all_at(b"data", 1 << 20).unwrap();
    file.write_all_at(b"end", (3 << 20) + 5).unwrap();
    fs::File::create(path("only a hole")).unwrap().set_len(5 << 20).unwrap();
    let file = fs::File::create(path("hole last")).unwrap();
    file.write_all_at(&[7; 10_000], 0).unwrap();
    file.set_len(1 << 20).unwrap();
    // A preallocated log, as etcd has it, and one whose zeros are in the page cache, which Linux reports as data.
    let log = fs::File::create(path("0.wal")).unwrap();
    fallocate(&log, FallocateFlags::empty(), 0, by_tier(4_000_000, 64_000_000)).unwrap();
    log.write_all_at(&[9; 3000], 0).unwrap();
    log.sync_all().unwrap();
    let zeros = fs::File::create(path("1.wal")).unwrap();
    zeros.write_all_at(&vec![0; by_tier(5_000_000, 10_000_000)], 0).unwrap();
    zeros.write_all_at(&[9; 3000], 0).unwrap();
    for (name, seconds, nanoseconds) in [
        ("empty", 1_600_000_000, 123_456_789),
        ("511", -2, 250_000_000),
        ("512", 1 << 33, 1),
        ("dangling", 1_500_000_000, 5),
        ("pipe", 1_400_000_000, 0),
        ("a/b", 1_300_000_000, 999_999_999),
    ] {
        set_time(&path(name), seconds, nanoseconds);
    }
}

/// The metadata and content of a file, to compare after restoring.
fn state(path: &Path, with_acls: bool) -> String {
    let metadata = fs::symlink_metadata(path).unwrap();
    let kind = metadata.file_type();
    let mut text = format!("{:o} {}:{}", metadata.mode(), metadata.uid(), metadata.gid());
    text += &format!(" {}.{:09}", metadata.mtime(), metadata.mtime_nsec());
    if kind.is_file() {
        text += &format!(" {} bytes {}", metadata.size(), sha256(&fs::read(path).unwrap()));
    }
    if kind.is_symlink() {
        text += &format!(" -> {}", fs::read_link(path).unwrap().display());
    }
    if !kind.is_dir() {
        text += &format!(" {} links, device {}", metadata.nlink(), metadata.rdev());
    }
    let mut names = vec![0; 65_536];
    let bytes = llistxattr(path, &mut *names).unwrap();
    let mut attributes: Vec<_> = names[..bytes].split(|byte| *byte == 0).filter(|name| !name.is_empty()).collect();
    attributes.sort_unstable();
    for name in attributes {
        let mut value = vec![0; 65_536];
        let bytes = lgetxattr(path, name, &mut *value).unwrap();
        if with_acls || !name.starts_with(b"system.") {
            text += &format!(" {}={}", name.escape_ascii(), value[..bytes].escape_ascii());
        }
    }
    text
}

fn states(root: &Path, with_acls: bool) -> BTreeMap<PathBuf, String> {
    let mut folders = vec![root.to_path_buf()];
    let mut states = BTreeMap::from([(PathBuf::new(), state(root, with_acls))]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            states.insert(path.strip_prefix(root).unwrap().to_path_buf(), state(&path, with_acls));
            if path.symlink_metadata().unwrap().is_dir() {
                folders.push(path);
            }
        }
    }
    states
}

fn assert_same(expected: &BTreeMap<PathBuf, String>, found: &BTreeMap<PathBuf, String>) {
    for (path, state) in expected {
        assert_eq!(found.get(path), Some(state), "{}", path.display());
    }
    assert_eq!(found.len(), expected.len());
}

/// Runs a program that must succeed, and returns its stderr.
fn run(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{command:?}: {stderr}");
    stderr
}

/// Packs a tree, and has GNU tar and bsdtar compare and restore it.
fn check_restored() {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().join("tree");
    fs::create_dir(&root).unwrap();
    tree(&root);
    let expected = states(&root, true);
    let (bytes, packed) = packed(&root, &PackOptions::default());
    assert_eq!((packed.skipped, packed.changed), (Vec::new(), Vec::new()));
    assert_eq!(packed.members, expected.len() as u64);
    // At least 18 MB with the holes.
    assert!(bytes.len() < 1_000_000, "{} bytes: the holes are stored", bytes.len());
    let archive = folder.path().join("archive.tar");
    fs::write(&archive, &bytes).unwrap();
    if program("tar") {
        let mut command = tool("tar");
        command.args(["--compare", "--xattrs", "--file"]).arg(&archive).arg("-C").arg(&root);
        assert_eq!(run(&mut command), "");
        let target = folder.path().join("restored by tar");
        fs::create_dir(&target).unwrap();
        let mut command = tool("tar");
        command.args(["--extract", "--preserve-permissions", "--xattrs", "--xattrs-include=*", "--acls", "--file"]);
        let stderr = run(command.arg(&archive).arg("-C").arg(&target).env("TZ", "UTC"));
        assert!(stderr.lines().all(|line| line.contains("time stamp")), "{stderr}");
        assert_same(&expected, &states(&target, true));
    }
    if program("bsdtar") {
        let target = folder.path().join("restored by bsdtar");
        fs::create_dir(&target).unwrap();
        let mut command = tool("bsdtar");
        command.args(["-x", "-p", "--xattrs", "--acls", "-f"]).arg(&archive).arg("-C").arg(&target);
        run(command.env("LC_ALL", "C.UTF-8"));
        // bsdtar restores fractions of a second before 1970 wrongly,
        set_time(&target.join("511"), -2, 250_000_000);
        let mut found = states(&target, true);
        // and does not restore the time of the root.
        found.insert(PathBuf::new(), expected[Path::new("")].clone());
        assert_same(&expected, &found);
    }
}

#[test]
fn gnu_tar_and_bsdtar_restore_the_same_tree() {
    check_restored();
}

#[test]
fn an_unprivileged_user_can_pack() {
    if has_root() && programs(&["tar", "bsdtar"]) {
        as_nobody(check_restored);
    }
}

#[test]
fn an_unreadable_file_is_an_error() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("secret"), "x").unwrap();
    mode(folder.path(), 0o755);
    mode(&folder.path().join("secret"), 0o600);
    if !has_root() {
        return;
    }
    as_nobody(|| {
        let error = pack(folder.path(), &PackOptions::default(), &mut io::sink()).unwrap_err();
        let message = error.to_string();
        assert!(message.starts_with("failed to open ./secret: Permission denied"), "{message}");
        assert!(message.ends_with("such as root"), "{message}");
    });
}

#[test]
fn packing_is_reproducible_and_sorted_by_name() {
    let folder = tempfile::tempdir().unwrap();
    tree(folder.path());
    let (first, _) = packed(folder.path(), &PackOptions::default());
    let (second, _) = packed(folder.path(), &PackOptions::default());
    assert!(first == second);
    let (members, _) = parsed(&first, 1 << 20);
    let top: Vec<_> = members.iter().filter(|member| !member.path[2..].contains(&b'/')).map(|m| &m.path).collect();
    assert!(top.is_sorted(), "{top:?}");
    let index = |path: &[u8]| members.iter().position(|member| member.path == path).unwrap();
    assert!(index(b"./a/") < index(b"./a/b/") && index(b"./a/b/c/deep") < index(b"./a.b/"));
    assert_eq!(members[index(b"./large")].kind, EntryKind::Hardlink);
    assert_eq!(members[index(b"./large")].link, b"./a/b/second");
    assert_eq!(members[index(b"./a/b/second")].size, 700_001);
}

#[test]
fn the_prefix_replaces_the_root() {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir(folder.path().join("raft")).unwrap();
    fs::write(folder.path().join("state.json"), "{}").unwrap();
    // The root itself may be a symbolic link.
    let link = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink(folder.path(), link.path().join("swarm")).unwrap();
    for (prefix, first) in [("", "./"), ("swarm", "swarm/"), ("swarm/", "swarm/"), ("var/lib/swarm", "var/lib/swarm/")]
    {
        let options = PackOptions { prefix: prefix.into(), ..PackOptions::default() };
        let (bytes, _) = packed(&link.path().join("swarm"), &options);
        let names: Vec<_> = parsed(&bytes, 1 << 20).0.into_iter().map(|member| member.path).collect();
        let expected = ["", "raft/", "state.json"].map(|name| format!("{first}{name}").into_bytes());
        assert_eq!(names, expected);
    }
    for prefix in ["/", "/swarm", "..", "a/../b", "a\0b"] {
        let options = PackOptions { prefix: prefix.into(), ..PackOptions::default() };
        let error = pack(folder.path(), &options, &mut io::sink());
        assert!(matches!(error, Err(PackError::Prefix(_))), "{prefix:?}: {error:?}");
    }
    for root in [folder.path().join("state.json"), folder.path().join("none")] {
        let error = pack(&root, &PackOptions::default(), &mut io::sink());
        assert!(matches!(error, Err(PackError::Root { .. })), "{error:?}");
    }
}

#[test]
fn numeric_owner_omits_names() {
    let folder = tempfile::tempdir().unwrap();
    let first = |options: &PackOptions<'_>| parsed(&packed(folder.path(), options).0, 1 << 20).0.remove(0);
    let numeric = first(&PackOptions { numeric_owner: true, ..PackOptions::default() });
    assert_eq!((numeric.uname, numeric.gname), (Vec::new(), Vec::new()));
    if is_root() {
        let named = first(&PackOptions::default());
        assert_eq!((&*named.uname, &*named.gname), (&b"root"[..], &b"root"[..]));
    }
}

#[test]
fn attributes_are_stored_in_pax_headers() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("file");
    fs::write(&path, "x").unwrap();
    std::os::unix::fs::symlink("nowhere", folder.path().join("link")).unwrap();
    if !attribute(&path, "user.b", b"2") || !attribute(&path, "system.posix_acl_access", &acl()) {
        skip(Need::ExtendedAttributes);
        return;
    }
    attribute(&path, "user.a", b"1");
    // A pax header can store neither.
    attribute(&path, "user.empty", b"");
    attribute(&path, "user.a=b", b"1");
    let has_trusted = attribute(&folder.path().join("link"), "trusted.link", b"of the link itself");
    let (bytes, found) = packed(folder.path(), &PackOptions::default());
    let members = parsed(&bytes, 1 << 20).0;
    let expected = |name: &str, value: &str| Attribute { name: name.into(), value: value.into() };
    let list = "user::rw-,user:1000:rw-,group::r--,mask::rw-,other::---";
    assert_eq!(
        members[1].attributes,
        [expected("SCHILY.acl.access", list), expected("user.a", "1"), expected("user.b", "2")]
    );
    if has_trusted {
        assert_eq!(members[2].attributes, [expected("trusted.link", "of the link itself")]);
    }
    let mut skipped: Vec<_> = found.skipped.iter().map(|skipped| skipped.reason.to_string()).collect();
    skipped.sort();
    assert_eq!(skipped.len(), 2, "{skipped:?}");
    assert!(skipped[0].starts_with("attribute user.a=b not stored"), "{skipped:?}");
    assert!(skipped[1].starts_with("attribute user.empty not stored"), "{skipped:?}");
    let (bytes, found) = packed(folder.path(), &PackOptions { attributes: false, ..PackOptions::default() });
    assert!(parsed(&bytes, 1 << 20).0.iter().all(|member| member.attributes.is_empty()));
    assert_eq!(found.skipped, []);
}

#[test]
fn skipped_files_are_reported() {
    let folder = tempfile::tempdir().unwrap();
    let _socket = std::os::unix::net::UnixListener::bind(folder.path().join("socket")).unwrap();
    let own = folder.path().join("own.tar");
    fs::write(&own, "the archive itself").unwrap();
    let found = fs::metadata(&own).unwrap();
    let options = PackOptions { exclude: vec![(found.dev(), found.ino())], ..PackOptions::default() };
    let (bytes, packed) = packed(folder.path(), &options);
    let skipped = |path: &str, reason| SkippedFile { path: path.into(), reason };
    assert_eq!(packed.skipped, [skipped("./own.tar", SkipReason::Excluded), skipped("./socket", SkipReason::Socket)]);
    assert_eq!(parsed(&bytes, 1 << 20).0.len(), 1);
}

#[test]
fn one_file_system_skips_mount_points() {
    let device = |path: &str| fs::metadata(path).map(|found| found.dev()).ok();
    let is_mounted = device("/dev/shm").is_some_and(|shm| device("/dev") != Some(shm));
    if !has_root() || !has(Need::Mounts, is_mounted) {
        return;
    }
    let shm = tempfile::tempdir_in("/dev/shm").unwrap();
    let mut bytes = Vec::new();
    let options = PackOptions { one_file_system: true, prefix: b"dev".to_vec(), ..PackOptions::default() };
    let packed = pack(Path::new("/dev"), &options, &mut bytes).unwrap();
    let expected = SkippedFile { path: b"dev/shm/".to_vec(), reason: SkipReason::OtherFileSystem };
    assert!(packed.skipped.contains(&expected), "{:?}", packed.skipped);
    let (members, _) = parsed(&bytes, 1 << 20);
    assert!(members.iter().any(|member| member.path == b"dev/shm/"));
    assert!(members.iter().all(|member| !member.path.starts_with(b"dev/shm/.")), "{:?}", shm.path());
    let null = members.iter().find(|member| member.path == b"dev/null").unwrap();
    assert_eq!((null.kind, null.device), (EntryKind::Character, Some((1, 3))));
}

#[test]
fn the_number_of_regions_is_limited() {
    let folder = tempfile::tempdir().unwrap();
    let file = fs::File::create(folder.path().join("holes")).unwrap();
    for index in 0..10_500 {
        file.write_all_at(&[1], index * 8192).unwrap();
    }
    // One large hole at the end, so that a sparse member is worth it.
    file.set_len(200 << 20).unwrap();
    let (bytes, _) = packed(folder.path(), &PackOptions::default());
    let (members, odd) = parsed(&bytes, 1 << 20);
    assert!(odd.iter().all(|odd| matches!(odd.kind, AnomalyKind::Sparse { .. })), "{odd:?}");
    assert!(members[1].content == fs::read(folder.path().join("holes")).unwrap());
    assert!(bytes.len() < 100 << 20);
}

/// Calls a function at the first write, while the tree is being packed.
struct CallOnWrite<F> {
    first: Option<F>,
    bytes: Vec<u8>,
}

impl<F: FnOnce()> Write for CallOnWrite<F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if let Some(first) = self.first.take() {
            first();
        }
        self.bytes.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Packs a tree with a file `a` of 2 MiB, and calls `change` meanwhile.
fn pack_while(change: impl FnOnce(&Path)) -> Result<(Vec<u8>, PackSummary), PackError> {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("a"), vec![b'a'; 2 << 20]).unwrap();
    fs::create_dir(folder.path().join("b")).unwrap();
    fs::write(folder.path().join("b/inside"), "b").unwrap();
    fs::write(folder.path().join("c"), "c").unwrap();
    let mut out = CallOnWrite { first: Some(|| change(folder.path())), bytes: Vec::new() };
    let options = PackOptions { prefix: b"x".to_vec(), ..PackOptions::default() };
    let packed = pack(folder.path(), &options, &mut out)?;
    let (_, odd) = parsed(&out.bytes, 1 << 20);
    assert!(odd.is_empty(), "{odd:?}");
    Ok((out.bytes, packed))
}

/// The reported changes, by path.
fn changes(packed: &PackSummary) -> Vec<(&str, FileChange)> {
    packed.changed.iter().map(|changed| (std::str::from_utf8(&changed.path).unwrap(), changed.change)).collect()
}

#[test]
fn a_shrinking_file_is_an_error() {
    let cut = |root: &Path| fs::File::options().write(true).open(root.join("a")).unwrap().set_len(1 << 20).unwrap();
    let error = pack_while(cut).unwrap_err();
    let PackError::Shrank { path, expected, actual } = &error else { panic!("{error}") };
    assert_eq!((&**path, *expected, *actual), (&b"x/a"[..], 2 << 20, 1 << 20));
}

#[test]
fn other_changes_are_reported() {
    let grow = |root: &Path| {
        fs::File::options().append(true).open(root.join("a")).unwrap().write_all(b"more").unwrap();
    };
    let (bytes, packed) = pack_while(grow).unwrap();
    assert_eq!(changes(&packed), [("x/a", FileChange::Size { before: 2 << 20, after: (2 << 20) + 4 })]);
    assert!(parsed(&bytes, 1 << 20).0[1].content == vec![b'a'; 2 << 20]);

    let overwrite = |byte: &'static [u8]| {
        move |root: &Path| fs::File::options().write(true).open(root.join("a")).unwrap().write_all(byte).unwrap()
    };
    assert_eq!(changes(&pack_while(overwrite(b"A")).unwrap().1), [("x/a", FileChange::Rewritten)]);
    assert_eq!(changes(&pack_while(overwrite(b"a")).unwrap().1), [("x/a", FileChange::Touched)]);
    let overwrite_and_grow = |root: &Path| {
        overwrite(b"A")(root);
        grow(root);
    };
    assert_eq!(changes(&pack_while(overwrite_and_grow).unwrap().1), [("x/a", FileChange::Rewritten)]);

    let remove = |root: &Path| ["a", "c"].iter().for_each(|name| fs::remove_file(root.join(name)).unwrap());
    let (bytes, packed) = pack_while(remove).unwrap();
    assert_eq!(
        changes(&packed),
        [("x/a", FileChange::Removed), ("x/c", FileChange::Gone), ("x/", FileChange::Entries)]
    );
    assert!(parsed(&bytes, 1 << 20).0.iter().all(|member| member.path != b"x/c"));
}

/// A directory becomes a symbolic link, a file a directory, and another one a pipe without a writer.
#[test]
fn replaced_files_do_not_lead_out_of_the_tree() {
    let swap = |root: &Path| {
        fs::remove_dir_all(root.join("b")).unwrap();
        std::os::unix::fs::symlink("/etc", root.join("b")).unwrap();
        fs::remove_file(root.join("c")).unwrap();
        mknodat(CWD, root.join("c"), FileType::Fifo, Mode::from_raw_mode(0o600), 0).unwrap();
    };
    let (bytes, packed) = pack_while(swap).unwrap();
    let members: Vec<_> = parsed(&bytes, 1 << 20).0.into_iter().map(|m| (m.path, m.kind, m.link)).collect();
    let text = |text: &str| text.as_bytes().to_vec();
    assert_eq!(members[2], (text("x/b"), EntryKind::Symlink, text("/etc")));
    assert_eq!(members[3], (text("x/c"), EntryKind::Fifo, Vec::new()));
    assert_eq!(changes(&packed), [("x/", FileChange::Entries)]);
    let swap = |root: &Path| {
        fs::remove_file(root.join("c")).unwrap();
        fs::create_dir(root.join("c")).unwrap();
        fs::write(root.join("c/new"), "new").unwrap();
        fs::remove_dir_all(root.join("b")).unwrap();
        fs::write(root.join("b"), "a file").unwrap();
    };
    let (bytes, _) = pack_while(swap).unwrap();
    let names: Vec<_> = parsed(&bytes, 1 << 20).0.into_iter().map(|member| member.path).collect();
    assert_eq!(names, ["x/", "x/a", "x/b", "x/c/", "x/c/new"].map(|name| name.as_bytes().to_vec()));
}

#[test]
fn a_stop_request_ends_packing() {
    let stop = AtomicBool::new(false);
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("a"), vec![b'a'; 2 << 20]).unwrap();
    let mut out = CallOnWrite { first: Some(|| stop.store(true, Ordering::Relaxed)), bytes: Vec::new() };
    let options = PackOptions { stop: Some(&stop), ..PackOptions::default() };
    assert!(matches!(pack(folder.path(), &options, &mut out), Err(PackError::Stopped)));
    assert_eq!(out.bytes.len(), 256 << 10, "one buffer");
}

struct FullDisk;

impl Write for FullDisk {
    fn write(&mut self, _bytes: &[u8]) -> io::Result<usize> {
        Err(io::ErrorKind::StorageFull.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn a_write_error_is_returned() {
    let folder = tempfile::tempdir().unwrap();
    let error = pack(folder.path(), &PackOptions::default(), &mut FullDisk).unwrap_err();
    let PackError::Write(cause) = &error else { panic!("{error}") };
    assert_eq!(cause.kind(), io::ErrorKind::StorageFull);
    assert_eq!(error.to_string(), "failed to write the archive: no storage space");
}

/// A registry creates or empties a link, and fills it a moment later.
#[test]
fn a_small_file_is_packed_when_its_writer_is_done() {
    let folder = tempfile::tempdir().unwrap();
    let (link, busy) = (folder.path().join("link"), folder.path().join("busy"));
    let options = PackOptions { wait_for_writers: true, ..PackOptions::default() };
    fs::write(&link, "").unwrap();
    let (bytes, summary) = thread::scope(|scope| {
        scope.spawn(|| {
            thread::sleep(std::time::Duration::from_millis(10));
            fs::write(&link, "complete").unwrap();
        });
        packed(folder.path(), &options)
    });
    assert!(memchr::memmem::find(&bytes, b"complete").is_some());
    assert_eq!(summary.changed, []);
    // One that never ends does not keep the backup waiting.
    fs::write(&busy, "").unwrap();
    let is_packed = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            while !is_packed.load(Ordering::Relaxed) {
                fs::File::options().append(true).open(&busy).unwrap().write_all(b"more").unwrap();
                thread::sleep(std::time::Duration::from_millis(1));
            }
        });
        let result = pack(folder.path(), &options, &mut io::sink());
        is_packed.store(true, Ordering::Relaxed);
        assert_eq!(result.unwrap().members, 3);
    });
}

/// A registry removes the folder of an upload when it is complete.
#[test]
fn a_directory_can_disappear_before_it_is_listed() {
    let folder = tempfile::tempdir().unwrap();
    let upload = folder.path().join("upload");
    fs::write(folder.path().join("a"), vec![b'a'; 2 << 20]).unwrap();
    fs::create_dir(&upload).unwrap();
    let is_root_listed = AtomicBool::new(false);
    let packed = thread::scope(|scope| {
        scope.spawn(|| {
            // As long as it changes, it is not listed.
            let change = || {
                mode(&upload, 0o700);
                thread::sleep(std::time::Duration::from_millis(1));
            };
            while !is_root_listed.load(Ordering::Relaxed) {
                change();
            }
            (0..40).for_each(|_| change());
            fs::remove_dir(&upload).unwrap();
        });
        let mut out = CallOnWrite { first: Some(|| is_root_listed.store(true, Ordering::Relaxed)), bytes: Vec::new() };
        pack(folder.path(), &PackOptions { wait_for_writers: true, ..PackOptions::default() }, &mut out).unwrap()
    });
    let change = packed.changed.first().map(|changed| changed.change);
    assert!(matches!(change, Some(FileChange::Removed | FileChange::Gone)), "{packed:?}");
}

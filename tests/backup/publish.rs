//! Publishing an archive, and everything that must prevent it.

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use support::launch::tool;
use support::{Need, program, skip};
use veritar_backup::{
    ArchiveWriter, Expired, PendingArchive, Pruner, PublishError, PublishedArchive, RESERVE_BYTES, ReadBack, Retention,
    TargetDirectory, WrittenArchive,
};
use veritar_core::hex;
use veritar_verify::{DigestHasher, Digests, HashAlgorithms};

pub const NAME: &str = "swarm-24.0.7-host-1700000000Z.tar";
pub const LOCK: &str = ".veritar.lock";

/// Pseudo-random content, larger than a write buffer.
pub fn content() -> Vec<u8> {
    static CONTENT: std::sync::LazyLock<Vec<u8>> =
        std::sync::LazyLock::new(|| (0..700_001_u32).map(|n| n.wrapping_mul(2_654_435_761).to_be_bytes()[0]).collect());
    CONTENT.clone()
}

/// A receipt with the required fields.
pub fn manifest(name: &str, family: &str, sequence: u64, created: &str, bytes: &[u8]) -> Vec<u8> {
    let sha256 = DigestHasher::of(HashAlgorithms::SHA256, bytes).sha256.unwrap();
    format!(
        "{{\"archive\":\"{name}\",\"family\":\"{family}\",\"sequence\":{sequence},\"created\":\"{created}\",\
         \"bytes\":{},\"digests\":{{\"sha256\":\"{}\"}},\"verdict\":\"pass\"}}\n",
        bytes.len(),
        hex(&sha256)
    )
    .into_bytes()
}

/// What a receipt says if the archive passed and has files of this size, or if it did not pass.
pub fn with_content(receipt: &[u8], bytes: Option<u64>) -> Vec<u8> {
    let mut receipt: serde_json::Value = serde_json::from_slice(receipt).unwrap();
    let verdict = if bytes.is_some() { "pass" } else { "fail" };
    let archive =
        serde_json::json!({ "source": "a", "verdict": verdict, "accounts": { "payload_bytes": bytes.unwrap_or(0) } });
    receipt["verdict"] = verdict.into();
    receipt["report"] =
        serde_json::json!({ "schema": 1, "tool": { "name": "veritar" }, "verdict": verdict, "archives": [archive] });
    serde_json::to_vec(&receipt).unwrap()
}

/// The receipt of [`NAME`] with [`content`].
pub fn receipt() -> Vec<u8> {
    manifest(NAME, "swarm-host", 1, "2026-01-10T00:00:00Z", &content())
}

/// Writes `bytes` in pieces of various sizes to a pending archive.
fn write(folder: &TargetDirectory, name: &str, bytes: &[u8]) -> (PendingArchive, WrittenArchive) {
    let (archive, mut writer) = folder.create_archive(name, Some(bytes.len() as u64), HashAlgorithms::SHA256).unwrap();
    let mut rest = bytes;
    for size in [1, 511, 100_000, 200_000, 300_000].into_iter().cycle() {
        let (piece, after) = rest.split_at(size.min(rest.len()));
        writer.write_all(piece).unwrap();
        rest = after;
        if rest.is_empty() {
            break;
        }
    }
    assert_eq!(writer.bytes(), bytes.len() as u64);
    (archive, writer.finish().unwrap())
}

/// Writes and publishes an archive.
pub fn run(
    folder: &TargetDirectory,
    name: &str,
    bytes: &[u8],
    receipt: &[u8],
) -> Result<PublishedArchive, PublishError> {
    let (mut archive, written) = write(folder, name, bytes);
    archive.publish(written, receipt, ReadBack::Digests)
}

/// Deletes the archives of `series` that `retention` does not keep.
pub fn prune(folder: &TargetDirectory, retention: Retention, series: &str) -> Expired {
    Pruner::new(folder, retention, Arc::default()).prune(&series.into())
}

pub fn names(folder: &Path) -> Vec<String> {
    let mut names: Vec<String> =
        fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

/// Asserts that the folder contains only the lock file.
fn assert_empty(folder: &Path) {
    assert_eq!(names(folder), [LOCK]);
}

/// A tmpfs that is unmounted when this is dropped.
pub struct Mounted(PathBuf);

impl Mounted {
    /// `None`, with a message, if mounting is not permitted.
    pub fn new(at: &Path, options: &str) -> Option<Self> {
        if !program("mount") {
            return None;
        }
        fs::create_dir_all(at).unwrap();
        let mounted = tool("mount").args(["-t", "tmpfs", "-o", options, "veritar-test"]).arg(at).output();
        if mounted.is_ok_and(|output| output.status.success()) {
            return Some(Self(at.to_owned()));
        }
        skip(Need::Mounts);
        None
    }

    pub fn remount(&self, options: &str) {
        // Processes that other tests start have the files here open until they run their program.
        let is_done = (0..200).any(|attempt| {
            std::thread::sleep(Duration::from_millis(if attempt == 0 { 0 } else { 50 }));
            let done = tool("mount").args(["-o", &format!("remount,{options}")]).arg(&self.0).status();
            done.unwrap().success()
        });
        assert!(is_done);
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        let _ = tool("umount").arg("-l").arg(&self.0).status();
    }
}

#[test]
fn archive_and_sidecar_are_published_with_mode_0600() {
    let target = tempfile::tempdir().unwrap();
    let folder = TargetDirectory::lock(target.path()).unwrap();
    assert_eq!(folder.next_sequence(&"swarm-host".into()).unwrap(), 1);
    let (mut archive, written) = write(&folder, NAME, &content());
    // While it is written, the file is hidden and accessible to its owner only.
    let during = names(target.path());
    assert_eq!(during.len(), 2, "{during:?}");
    assert!(during[0].starts_with(&format!(".{NAME}.partial-")), "{during:?}");
    assert_eq!(fs::metadata(archive.partial_path()).unwrap().permissions().mode() & 0o7777, 0o600);

    let mut read = Vec::new();
    let mut inspect = |file: &File| {
        let mut file = file;
        file.read_to_end(&mut read).map(drop)
    };
    let published = archive.publish(written, &receipt(), ReadBack::With(&mut inspect)).unwrap();
    assert_eq!(read, content());
    assert_eq!(published.archive, target.path().join(NAME));
    assert_eq!(published.bytes, content().len() as u64);
    assert_eq!(published.digests, DigestHasher::of(HashAlgorithms::SHA256, &content()));
    assert_eq!(fs::read(&published.archive).unwrap(), content());
    assert_eq!(fs::read(&published.receipt).unwrap(), receipt());
    for file in [&published.archive, &published.receipt] {
        assert_eq!(fs::metadata(file).unwrap().permissions().mode() & 0o7777, 0o600);
    }
    drop(archive);
    assert_eq!(names(target.path()), [LOCK, NAME, &format!("{NAME}.manifest.json")]);
    assert_eq!(folder.next_sequence(&"swarm-host".into()).unwrap(), 2);
    assert_eq!(folder.next_sequence(&"another".into()).unwrap(), 1);
}

#[test]
fn only_requested_digests_are_computed() {
    let target = tempfile::tempdir().unwrap();
    let (mut archive, mut writer) =
        TargetDirectory::lock(target.path()).unwrap().create_archive(NAME, None, HashAlgorithms::NONE).unwrap();
    writer.write_all(&content()).unwrap();
    let written = writer.finish().unwrap();
    assert_eq!(written.digests(), Digests::default());
    // The read-back compares with the digest in the receipt.
    archive.publish(written, &receipt(), ReadBack::Digests).unwrap();
}

#[test]
fn read_back_needs_a_digest_and_can_use_that_of_the_sidecar() {
    use std::os::unix::fs::FileExt as _;
    let target = tempfile::tempdir().unwrap();
    let folder = TargetDirectory::lock(target.path()).unwrap();
    let no_digest = String::from_utf8(receipt()).unwrap().replace("sha256", "md5").into_bytes();
    for (receipt, damage, reason) in [(&no_digest, false, "no digest"), (&receipt(), true, "checksum mismatch")] {
        let (mut archive, mut writer) = folder.create_archive(NAME, None, HashAlgorithms::NONE).unwrap();
        writer.write_all(&content()).unwrap();
        let written = writer.finish().unwrap();
        if damage {
            File::options().write(true).open(archive.partial_path()).unwrap().write_all_at(b"?!", 400_000).unwrap();
        }
        let rejected = archive.publish(written, receipt, ReadBack::Digests).unwrap_err();
        assert!(rejected.to_string().contains(reason), "{rejected}");
        drop(archive);
        assert_empty(target.path());
    }
}

#[test]
fn all_types_are_send() {
    fn is_send<T: Send>() {}
    is_send::<(TargetDirectory, PendingArchive, ArchiveWriter, WrittenArchive, PublishError)>();
}

#[test]
fn a_second_run_is_rejected_while_the_folder_is_locked() {
    let target = tempfile::tempdir().unwrap();
    let first = TargetDirectory::lock(target.path()).unwrap();
    let error = TargetDirectory::lock(target.path()).unwrap_err();
    let message = error.to_string();
    assert!(matches!(error, PublishError::Locked { .. }), "{message}");
    assert!(
        message.contains(&format!("process {} on ", std::process::id())) && message.contains(" since 20"),
        "{message}"
    );
    // A pending archive keeps the folder locked, and can still be published.
    let (mut archive, written) = write(&first, NAME, &content());
    drop(first);
    TargetDirectory::lock(target.path()).unwrap_err();
    archive.publish(written, &receipt(), ReadBack::No).unwrap();
    drop(archive);
    TargetDirectory::lock(target.path()).unwrap();
}

#[test]
fn the_text_of_the_lock_file_is_escaped() {
    let target = tempfile::tempdir().unwrap();
    let _first = TargetDirectory::lock(target.path()).unwrap();
    fs::write(target.path().join(LOCK), "process \u{1b}[2J1").unwrap();
    let message = TargetDirectory::lock(target.path()).unwrap_err().to_string();
    assert!(!message.contains('\u{1b}') && message.contains("[2J1"), "{message}");
    fs::write(target.path().join(LOCK), "").unwrap();
    assert!(TargetDirectory::lock(target.path()).unwrap_err().to_string().contains("locked by an unknown process"));
}

#[test]
fn a_run_keeps_its_partial_file_when_the_lock_file_is_deleted() {
    let target = tempfile::tempdir().unwrap();
    let first = TargetDirectory::lock(target.path()).unwrap();
    let (mut archive, written) = write(&first, NAME, &content());
    fs::remove_file(target.path().join(LOCK)).unwrap();
    let second = TargetDirectory::lock(target.path()).unwrap();
    let [left] = second.leftovers() else { panic!("{:?}", second.leftovers()) };
    assert_eq!((&left.path, left.kept), (&archive.partial_path(), Some("another process uses it")));
    // Both runs can publish, but neither overwrites the other's archive.
    run(&second, NAME, &content(), &receipt()).unwrap();
    let error = archive.publish(written, &receipt(), ReadBack::No).unwrap_err();
    assert!(matches!(error, PublishError::Rejected { .. } | PublishError::Exists { .. }), "{error}");
    assert_eq!(fs::read(target.path().join(NAME)).unwrap(), content());
}

#[test]
fn a_lock_file_that_is_a_symlink_is_not_followed() {
    let target = tempfile::tempdir().unwrap();
    let precious = target.path().join("precious");
    fs::write(&precious, "precious").unwrap();
    symlink(&precious, target.path().join(LOCK)).unwrap();
    TargetDirectory::lock(target.path()).unwrap_err();
    assert_eq!(fs::read(&precious).unwrap(), b"precious");
}

#[test]
fn invalid_and_existing_names_are_rejected() {
    let target = tempfile::tempdir().unwrap();
    let folder = TargetDirectory::lock(target.path()).unwrap();
    for bad in ["", ".hidden", "../up", "/root", "a\nb", "a.manifest.json", "a.failed", "a.failed.2"] {
        let error = folder.create_archive(bad, None, HashAlgorithms::NONE).err().unwrap();
        assert!(matches!(error, PublishError::Name { .. }), "{bad}: {error}");
        assert!(!error.to_string().contains('\n'));
    }
    let existing = ["file", "folder", "link", "receipt"];
    fs::write(target.path().join("file"), "kept").unwrap();
    fs::create_dir(target.path().join("folder")).unwrap();
    symlink("nowhere", target.path().join("link")).unwrap();
    fs::write(target.path().join("receipt.manifest.json"), "kept").unwrap();
    for name in existing {
        let error = folder.create_archive(name, None, HashAlgorithms::NONE).err().unwrap();
        assert!(matches!(error, PublishError::Exists { .. }), "{name}: {error}");
    }
    assert_eq!(names(target.path()), [LOCK, "file", "folder", "link", "receipt.manifest.json"]);
    assert_eq!(fs::read(target.path().join("file")).unwrap(), b"kept");
}

#[test]
fn files_created_meanwhile_are_not_overwritten() {
    for (created, was_renamed) in [(NAME.to_owned(), false), (format!("{NAME}.manifest.json"), true)] {
        let target = tempfile::tempdir().unwrap();
        let folder = TargetDirectory::lock(target.path()).unwrap();
        let (mut archive, written) = write(&folder, NAME, &content());
        fs::write(target.path().join(&created), "another program's").unwrap();
        let error = archive.publish(written, &receipt(), ReadBack::No).unwrap_err();
        assert!(matches!(error, PublishError::Exists { .. }), "{created}: {error}");
        assert_eq!(fs::read(target.path().join(&created)).unwrap(), b"another program's");
        // If only the receipt's name exists, the archive is renamed and then withdrawn.
        assert!(!was_renamed || !target.path().join(NAME).exists());
        let kept = archive.keep_failed(b"{}").unwrap().unwrap();
        assert_eq!(fs::read(kept).unwrap(), content());
        let failed = format!("{NAME}.failed");
        let mut expected = [LOCK.to_owned(), created, format!("{failed}.json"), failed];
        expected.sort();
        assert_eq!(names(target.path()), expected);
    }
}

#[test]
fn failed_archives_are_numbered_or_discarded() {
    let target = tempfile::tempdir().unwrap();
    let folder = TargetDirectory::lock(target.path()).unwrap();
    let failed = |bytes: &[u8]| write(&folder, NAME, bytes).0.keep_failed(b"{\"why\":1}").unwrap();
    write(&folder, NAME, b"one").0.discard().unwrap();
    assert_empty(target.path());
    assert_eq!(failed(b"one"), Some(target.path().join(format!("{NAME}.failed"))));
    assert_eq!(failed(b"two"), Some(target.path().join(format!("{NAME}.failed.2"))));
    assert_eq!(fs::read(target.path().join(format!("{NAME}.failed"))).unwrap(), b"one");
    assert_eq!(fs::read(target.path().join(format!("{NAME}.failed.2"))).unwrap(), b"two");
    assert_eq!(fs::read(target.path().join(format!("{NAME}.failed.2.json"))).unwrap(), b"{\"why\":1}");
    drop(write(&folder, NAME, b"three"));
    assert_eq!(names(target.path()).len(), 5, "{:?}", names(target.path()));
    // The number of a report is not reused, even if its archive is gone.
    fs::remove_file(target.path().join(format!("{NAME}.failed"))).unwrap();
    assert_eq!(failed(b"four"), Some(target.path().join(format!("{NAME}.failed.3"))));
}

/// The host's part in the names of partial files.
fn host(folder: &TargetDirectory) -> String {
    let (archive, _) = folder.create_archive("x", None, HashAlgorithms::NONE).unwrap();
    let name = archive.partial_path().into_os_string().into_string().unwrap();
    name.rsplit_once(".partial-").unwrap().1.split_once('-').unwrap().0.to_owned()
}

#[test]
fn only_partial_files_of_crashed_runs_are_removed() {
    let target = tempfile::tempdir().unwrap();
    let host = host(&TargetDirectory::lock(target.path()).unwrap());
    let left = format!(".{NAME}.partial-{host}-0123abcd");
    let others = [
        ".a.partial-0123abcd",
        ".a.partial-0123abcd-0123abcde",
        "a.partial-0123abcd-0123abcd",
        "b.tar",
        "b.tar.failed",
    ];
    for name in others.iter().copied().chain([left.as_str()]) {
        fs::write(target.path().join(name), "half").unwrap();
    }
    let (directory, link) = (format!(".d.partial-{host}-0123abcd"), format!(".l.partial-{host}-0123abcd"));
    fs::create_dir(target.path().join(&directory)).unwrap();
    symlink("b.tar", target.path().join(&link)).unwrap();
    let folder = TargetDirectory::lock(target.path()).unwrap();
    let leftovers: Vec<_> = folder.leftovers().iter().map(|left| (left.path.clone(), left.kept.is_none())).collect();
    let at = |name: &str| target.path().join(name);
    assert_eq!(leftovers, [(at(&directory), false), (at(&link), false), (at(&left), true)]);
    assert_eq!(folder.leftovers()[2].bytes, 4);
    for name in others {
        assert_eq!(fs::read(at(name)).unwrap(), b"half", "{name}");
    }
    assert!(!at(&left).exists());
}

#[test]
fn partial_files_of_other_hosts_are_removed_after_a_day() {
    let target = tempfile::tempdir().unwrap();
    let hours = |count: u64| Duration::from_secs(count * 3600);
    for (name, age) in [("a", 0), ("b", 23), ("c", 25)] {
        let file = File::create(target.path().join(format!(".{name}.partial-00000000-0123abcd"))).unwrap();
        file.set_modified(std::time::SystemTime::now() - hours(age)).unwrap();
    }
    // A live one, if locks do reach over the network.
    let live = File::create(target.path().join(".d.partial-00000000-0123abcd")).unwrap();
    live.set_modified(std::time::SystemTime::now() - hours(25)).unwrap();
    live.lock().unwrap();
    let folder = TargetDirectory::lock(target.path()).unwrap();
    let kept: Vec<_> = folder.leftovers().iter().map(|left| left.kept).collect();
    let other = "another host may be writing it; it is removed when it has not changed for a day";
    assert_eq!(kept, [Some(other), Some(other), None, Some("another process uses it")]);
    assert_eq!(names(target.path()).len(), 4);
}

#[test]
fn a_partial_file_that_was_changed_is_not_published() {
    type Damage = fn(&Path);
    let cases: [(&str, Damage); 4] = [
        ("truncated", |partial| File::options().write(true).open(partial).unwrap().set_len(10).unwrap()),
        ("extended", |partial| File::options().append(true).open(partial).unwrap().write_all(b"x").unwrap()),
        ("removed", |partial| fs::remove_file(partial).unwrap()),
        ("replaced", |partial| {
            fs::remove_file(partial).unwrap();
            fs::write(partial, content()).unwrap();
        }),
    ];
    for (what, damage) in cases {
        let target = tempfile::tempdir().unwrap();
        let folder = TargetDirectory::lock(target.path()).unwrap();
        let (mut archive, written) = write(&folder, NAME, &content());
        damage(&archive.partial_path());
        let rejected = archive.publish(written, &receipt(), ReadBack::No).unwrap_err();
        assert!(matches!(rejected, PublishError::Rejected { .. }), "{what}: {rejected}");
        drop(archive);
        assert_empty(target.path());
    }
}

#[test]
fn read_back_detects_damage_on_the_disk() {
    use std::os::unix::fs::FileExt as _;
    let target = tempfile::tempdir().unwrap();
    let folder = TargetDirectory::lock(target.path()).unwrap();
    let (mut archive, written) = write(&folder, NAME, &content());
    File::options().write(true).open(archive.partial_path()).unwrap().write_all_at(b"?!", 400_000).unwrap();
    let rejected = archive.publish(written, &receipt(), ReadBack::Digests).unwrap_err();
    assert!(rejected.to_string().contains("checksum mismatch"), "{rejected}");
    drop(archive);
    assert_empty(target.path());

    let (mut archive, written) = write(&folder, NAME, &content());
    let mut inspect = |_: &File| Err(io::Error::other("inspection failed"));
    let rejected = archive.publish(written, &receipt(), ReadBack::With(&mut inspect)).unwrap_err();
    assert!(rejected.to_string().contains("inspection failed"), "{rejected}");
    drop(archive);
    assert_empty(target.path());
}

#[test]
fn the_sidecar_must_match_the_archive() {
    let target = tempfile::tempdir().unwrap();
    let folder = TargetDirectory::lock(target.path()).unwrap();
    let day = "2026-01-10T00:00:00Z";
    let json = |from: &str, to: &str| String::from_utf8(receipt()).unwrap().replace(from, to).into_bytes();
    let wrong = [
        ("none", Vec::new()),
        ("no object", b"[]".to_vec()),
        ("another archive", manifest("other.tar", "f", 1, day, &content())),
        ("another size", json("700001", "700000")),
        ("other content", manifest(NAME, "f", 1, day, &vec![0; content().len()])),
        ("no family", json("family", "kin")),
        ("invalid time", json(day, "yesterday")),
        ("no sequence number", json("sequence", "number")),
        ("a used sequence number", json("\"sequence\":1", "\"sequence\":0")),
        ("too large", [receipt(), vec![b' '; 64 << 20]].concat()),
    ];
    for (what, wrong) in wrong {
        let rejected = run(&folder, NAME, &content(), &wrong).unwrap_err();
        assert!(matches!(rejected, PublishError::Rejected { .. }), "{what}: {rejected}");
        assert_empty(target.path());
    }
    let rejected = run(&folder, NAME, b"", &manifest(NAME, "f", 1, day, b"")).unwrap_err();
    assert!(rejected.to_string().contains("it is empty"), "{rejected}");
    assert_empty(target.path());
}

#[test]
fn a_folder_that_is_removed_or_replaced_gets_no_archive() {
    let outer = tempfile::tempdir().unwrap();
    let target = outer.path().join("target");
    fs::create_dir(&target).unwrap();
    let folder = TargetDirectory::lock(&target).unwrap();
    let (mut archive, written) = write(&folder, NAME, &content());
    fs::remove_dir_all(&target).unwrap();
    let error = archive.publish(written, &receipt(), ReadBack::No).unwrap_err();
    assert!(error.to_string().contains("disk is mounted"), "{error}");
    archive.keep_failed(b"{}").unwrap_err();
    assert!(!target.exists());
    TargetDirectory::lock(&target).unwrap_err();

    // Another folder has taken its path: the archive would not be where it is reported.
    fs::create_dir(&target).unwrap();
    let folder = TargetDirectory::lock(&target).unwrap();
    let (mut archive, written) = write(&folder, NAME, &content());
    let moved = outer.path().join("moved");
    fs::rename(&target, &moved).unwrap();
    fs::create_dir(&target).unwrap();
    let error = archive.publish(written, &receipt(), ReadBack::No).unwrap_err();
    assert!(error.to_string().contains("moved or hidden"), "{error}");
    drop(archive);
    assert_empty(&moved);
    assert!(names(&target).is_empty());

    TargetDirectory::lock(&outer.path().join("never")).unwrap_err();
    fs::write(outer.path().join("file"), "").unwrap();
    TargetDirectory::lock(&outer.path().join("file")).unwrap_err();
}

#[test]
fn missing_space_and_write_access_are_detected_early() {
    let target = tempfile::tempdir().unwrap();
    let folder = TargetDirectory::lock(target.path()).unwrap();
    let error = folder.create_archive(NAME, Some(u64::MAX / 2), HashAlgorithms::NONE).err().unwrap();
    assert!(matches!(error, PublishError::NoSpace { .. }), "{error}");
    assert_empty(target.path());

    let Some(mounted) = Mounted::new(&target.path().join("small"), "size=12m") else { return };
    let small = target.path().join("small");
    let folder = TargetDirectory::lock(&small).unwrap();
    folder.create_archive(NAME, Some(3 << 20), HashAlgorithms::NONE).unwrap();
    let error = folder.create_archive(NAME, Some(5 << 20), HashAlgorithms::NONE).err().unwrap();
    assert!(error.to_string().contains(&(RESERVE_BYTES + (5 << 20)).to_string()), "{error}");
    assert_empty(&small);
    drop(folder);
    mounted.remount("ro");
    let error = TargetDirectory::lock(&small).unwrap_err();
    assert!(error.to_string().contains("remount it read-write"), "{error}");
}

#[test]
fn nothing_is_published_on_a_full_disk() {
    let target = tempfile::tempdir().unwrap();
    let small = target.path().join("small");
    let Some(_mounted) = Mounted::new(&small, "size=9m") else { return };
    let folder = TargetDirectory::lock(&small).unwrap();
    let (archive, mut writer) = folder.create_archive(NAME, None, HashAlgorithms::SHA256).unwrap();
    let full = (0..100).find_map(|_| writer.write_all(&[7; 300_000]).err()).unwrap();
    assert_eq!(full.kind(), io::ErrorKind::StorageFull);
    assert!(full.to_string().contains("free some space"), "{full}");
    assert!(full.downcast::<PublishError>().is_ok());
    // The error is permanent, even if there is space again and the caller ignored it.
    fs::write(small.join("x"), "").unwrap();
    writer.write_all(b"more").unwrap_err();
    assert!(matches!(writer.finish().unwrap_err(), PublishError::Io { .. }));
    // There is no space for the report, so the incomplete archive is removed.
    let kept = archive.keep_failed(&[b' '; 100_000]).unwrap();
    assert_eq!(kept, Some(small.join(format!("{NAME}.failed.json"))));
    assert_eq!(names(&small), [LOCK, &format!("{NAME}.failed.json"), "x"]);
    assert_eq!(fs::read(kept.unwrap()).unwrap(), [b' '; 100_000]);
}

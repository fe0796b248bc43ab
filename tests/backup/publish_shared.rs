//! A target folder that other users and hosts share: files that this run cannot read or delete.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};

use support::launch::tool;
use support::shell::Shell;
use support::{NOBODY, Need, as_nobody, has_root, programs, skip};
use veritar_backup::{Retention, StoredReceipts, TargetDirectory};
use veritar_verify::HashAlgorithms;

use super::publish::{LOCK, manifest, names};

#[test]
fn files_of_other_users_do_not_block_a_run() {
    if !has_root() {
        return;
    }
    let target = tempfile::tempdir().unwrap();
    // A group shares the folder, and only the owner of a file may delete it.
    chown(target.path(), None, Some(NOBODY)).unwrap();
    fs::set_permissions(target.path(), fs::Permissions::from_mode(0o1775)).unwrap();
    for (index, name) in (1..).zip(["a", "b", "c", "d", "other"]) {
        let (archive, receipt) = (target.path().join(name), target.path().join(format!("{name}.manifest.json")));
        fs::write(&archive, name).unwrap();
        fs::write(&receipt, manifest(name, "f", index, &format!("2026-01-0{index}T00:00:00Z"), name.as_bytes()))
            .unwrap();
        fs::set_permissions(&receipt, fs::Permissions::from_mode(if name == "other" { 0o600 } else { 0o644 })).unwrap();
        if name != "a" && name != "other" {
            chown(&archive, Some(NOBODY), None).unwrap();
            chown(&receipt, Some(NOBODY), None).unwrap();
        }
    }

    fs::write(target.path().join("other.hold"), "").unwrap();

    as_nobody(|| {
        // The receipt of the newest archive cannot be read, so d is the newest one.
        let folder = TargetDirectory::lock(target.path()).unwrap();
        assert_eq!(folder.next_sequence(&"f".into()).unwrap(), 5);
        let unreadable = StoredReceipts::read(&folder.path().into()).unwrap().unreadable;
        let errors: String = unreadable.iter().map(ToString::to_string).collect();
        assert!(errors.starts_with("failed to read"), "{errors}");
        assert!(errors.contains("/other.manifest.json: Permission denied"), "{errors}");

        // a cannot be deleted, b and c can.
        let result = super::publish::prune(&folder, Retention { last: 1, ..Retention::default() }, "f");
        let warnings = format!("{:?}", result.warnings);
        assert_eq!(result.archives.len(), 2, "{warnings}");
        assert!(
            warnings.contains("failed to delete") && warnings.contains("/a: Operation not permitted"),
            "{warnings}"
        );
    });
    let left = names(target.path());
    assert_eq!(
        left[1..],
        ["a", "a.manifest.json", "d", "d.manifest.json", "other", "other.hold", "other.manifest.json"]
    );
}

#[test]
fn leftovers_are_removed_from_a_file_server_that_changes_their_owner() {
    let disk = tempfile::tempdir().unwrap();
    let target = tempfile::tempdir().unwrap();
    if !programs(&["bindfs", "mount"]) {
        return;
    }
    // As NFS does with `root_squash`: files that root creates belong to nobody.
    let mut mount = tool("bindfs");
    mount.arg(format!("--create-for-user={NOBODY}")).args([disk.path(), target.path()]);
    if !mount.status().unwrap().success() {
        skip(Need::Fuse);
        return;
    }
    let (archive, _) =
        TargetDirectory::lock(target.path()).unwrap().create_archive("a", None, HashAlgorithms::NONE).unwrap();
    let partial = archive.partial_path();
    drop(archive);
    fs::write(&partial, "half").unwrap();
    let owner = fs::metadata(&partial).unwrap().uid();
    let leftovers = TargetDirectory::lock(target.path()).map(|folder| folder.leftovers().to_vec());
    let mut left = names(target.path());
    // FUSE closes files in the background, and keeps a deleted one under this name until then.
    left.retain(|name| !name.starts_with(".fuse_hidden"));
    assert!(tool("umount").arg(target.path()).status().unwrap().success());
    let leftovers = leftovers.unwrap();
    assert_eq!((owner, leftovers.len(), leftovers[0].kept), (NOBODY, 1, None));
    assert_eq!(left, [LOCK]);
}

#[test]
fn a_backup_warns_about_a_receipt_that_it_cannot_read() {
    if !has_root() || !programs(&["setpriv"]) {
        return;
    }
    let shell = Shell::new(
        "mkdir b site; seq 9 > site/a
        veritar backup command --name other --to b --unencrypted -- tar -c site; chmod 0 b/*.manifest.json",
    );
    let output = shell.ok("setpriv --bounding-set=-dac_override,-dac_read_search --inh-caps=-all \
        veritar backup command --name own --to b --unencrypted -- tar -c site 2>&1");
    assert!(output.contains("some receipts are unreadable (1 in total)"), "{output}");
}

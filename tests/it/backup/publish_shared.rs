//! A target folder that other users and hosts share: files that this run cannot read or delete.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::os::unix::process::CommandExt as _;

use veritar_backup::{History, Retention, TargetDirectory};
use veritar_verify::HashAlgorithms;

use super::publish::{LOCK, manifest, names};
use crate::support::launch::tool;
use crate::support::programs;

/// The target folder for `a_run_of_another_user`, which does nothing without it.
const TARGET: &str = "VERITAR_TEST_SHARED";
const NOBODY: u32 = 65_534;

#[test]
#[ignore = "runs only as a child process of the next test"]
fn a_run_of_another_user() {
    let Some(target) = std::env::var_os(TARGET) else { return };
    let folder = TargetDirectory::lock(target.as_ref()).unwrap();
    println!("sequence {}", folder.next_sequence(&"f".into()).unwrap());
    for error in History::read(&folder.path().into()).unwrap().unreadable {
        println!("unreadable: {error}");
    }
    let result = super::publish::prune(&folder, Retention { last: 1, ..Retention::default() }, "f");
    println!("{} deleted, {:?}", result.archives.len(), result.warnings);
    println!("END");
}

#[test]
fn files_of_other_users_do_not_block_a_run() {
    let test = "files_of_other_users_do_not_block_a_run";
    let target = tempfile::tempdir().unwrap();
    // A group shares the folder, and only the owner of a file may delete it.
    let _ = chown(target.path(), None, Some(NOBODY));
    fs::set_permissions(target.path(), fs::Permissions::from_mode(0o1775)).unwrap();
    for (index, name) in (1..).zip(["a", "b", "c", "d", "other"]) {
        let (archive, receipt) = (target.path().join(name), target.path().join(format!("{name}.manifest.json")));
        fs::write(&archive, name).unwrap();
        fs::write(&receipt, manifest(name, "f", index, &format!("2026-01-0{index}T00:00:00Z"), name.as_bytes()))
            .unwrap();
        fs::set_permissions(&receipt, fs::Permissions::from_mode(if name == "other" { 0o600 } else { 0o644 })).unwrap();
        if name != "a"
            && name != "other"
            && [&archive, &receipt].iter().any(|path| chown(path, Some(NOBODY), None).is_err())
        {
            println!("skipped {test}: only root can create files of other users");
            return;
        }
    }
    let mut child = tool(std::env::current_exe().unwrap());
    child.args(["backup::publish_shared::a_run_of_another_user", "--exact", "--ignored", "--nocapture"]);
    let Ok(output) = child.env(TARGET, target.path()).current_dir("/").uid(NOBODY).gid(NOBODY).output() else {
        println!("skipped {test}: another user cannot start this program");
        return;
    };
    let output = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.contains("END"), "{output}");
    // The receipt of the newest archive cannot be read, so d is the newest one. a cannot be deleted, b and c can.
    assert!(output.contains("sequence 5") && output.contains("unreadable: failed to read"), "{output}");
    assert!(output.contains("/other.manifest.json: Permission denied"), "{output}");
    assert!(
        output.contains("2 deleted, [\"failed to delete") && output.contains("/a: Operation not permitted"),
        "{output}"
    );
    let left = names(target.path());
    assert_eq!(left[1..], ["a", "a.manifest.json", "d", "d.manifest.json", "other", "other.manifest.json"]);
}

#[test]
fn leftovers_are_removed_from_a_file_server_that_changes_their_owner() {
    let test = "leftovers_are_removed_from_a_file_server_that_changes_their_owner";
    let disk = tempfile::tempdir().unwrap();
    let target = tempfile::tempdir().unwrap();
    if !programs(test, &["bindfs", "mount"]) {
        return;
    }
    // As NFS does with `root_squash`: files that root creates belong to nobody.
    let mut mount = tool("bindfs");
    mount.arg(format!("--create-for-user={NOBODY}")).args([disk.path(), target.path()]);
    if !mount.status().unwrap().success() {
        println!("skipped {test}: bindfs cannot mount here");
        return;
    }
    let (archive, _) =
        TargetDirectory::lock(target.path()).unwrap().create_archive("a", None, HashAlgorithms::NONE).unwrap();
    let partial = archive.partial_path();
    drop(archive);
    fs::write(&partial, "half").unwrap();
    let owner = fs::metadata(&partial).unwrap().uid();
    let leftovers = TargetDirectory::lock(target.path()).map(|folder| folder.leftovers().to_vec());
    let left = names(target.path());
    assert!(tool("umount").arg(target.path()).status().unwrap().success());
    let leftovers = leftovers.unwrap();
    assert_eq!((owner, leftovers.len(), leftovers[0].kept), (NOBODY, 1, None));
    assert_eq!(left, [LOCK]);
}

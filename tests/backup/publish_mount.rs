//! A target folder whose disk is not mounted.

use std::fs;
use std::path::Path;

use support::launch::{veritar_path, wrapper};
use support::machine::Machine;
use support::{Need, programs, skip};
use veritar_backup::check_mounted;

use super::publish::Mounted;

/// The error for this folder and fstab.
fn problem(folder: &Path, fstab: &Path, required: Option<&Path>) -> Option<String> {
    check_mounted(folder, fstab, required).err().map(|error| error.to_string())
}

#[test]
fn a_folder_below_an_unmounted_mount_point_is_refused() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path().canonicalize().unwrap();
    let (fstab, disk) = (root.join("fstab"), root.join("backup disk"));
    let folder = disk.join("swarm");
    fs::create_dir_all(&folder).unwrap();
    fs::create_dir(root.join("other")).unwrap();
    std::os::unix::fs::symlink(&folder, root.join("link")).unwrap();
    // fstab(5): spaces are written as \040.
    let escaped = disk.display().to_string().replace(' ', "\\040");
    let line =
        |mount_point: &str| format!("# disks\nUUID=1 / ext4 defaults 0 1\n/dev/sdb1\t{mount_point}  ext4 noauto 0 2\n");
    fs::write(&fstab, line(&escaped)).unwrap();

    for unmounted in [&disk, &folder, &root.join("link")] {
        let problem = problem(unmounted, &fstab, None).unwrap();
        assert!(
            problem.contains("backup disk is not mounted, although") && problem.contains("mount it first"),
            "{problem}"
        );
    }
    assert_eq!(problem(&root.join("other"), &fstab, None), None);
    assert_eq!(problem(&folder, &root.join("no fstab"), None), None);
    for harmless in
        [format!("#{}", line(&escaped).replace('\n', "\n#")), line("none"), line("/"), "x\n\n \n".to_owned()]
    {
        fs::write(&fstab, harmless).unwrap();
        assert_eq!(problem(&folder, &fstab, None), None);
    }
    assert!(problem(&disk.join("none"), &fstab, None).unwrap().contains("disk is mounted"));

    let required = problem(&folder, &fstab, Some(&disk)).unwrap();
    assert!(required.contains("backup disk is not mounted, although --require-mount"), "{required}");
    let elsewhere = problem(&folder, &fstab, Some(&root.join("other"))).unwrap();
    assert!(elsewhere.contains("other does not contain"), "{elsewhere}");

    fs::write(&fstab, line(&escaped)).unwrap();
    let Some(mounted) = Mounted::new(&disk, "size=1m") else { return };
    fs::create_dir(&folder).unwrap();
    for folder in [&disk, &folder, &root.join("link")] {
        assert_eq!(problem(folder, &fstab, Some(&disk)), None);
    }
    drop(mounted);
    assert!(problem(&folder, &fstab, None).is_some());
    // What is mounted below an unmounted mount point has its own disk.
    let Some(_mounted) = Mounted::new(&folder, "size=1m") else { return };
    assert_eq!(problem(&folder, &fstab, None), None);
}

#[test]
fn nothing_is_stopped_or_written_while_the_disk_is_not_mounted() {
    if !programs(&["unshare", "mount"]) {
        return;
    }
    let machine = Machine::new();
    let fstab = machine.root().join("fstab");
    fs::write(&fstab, format!("/dev/sdb1 {} ext4 nofail 0 2\n", machine.target().display())).unwrap();
    // A mount namespace with another /etc/fstab.
    let run = |script: &str| {
        let mut command = wrapper("unshare");
        command.args(["--mount", "sh", "-c", &format!("mount --bind \"$0\" /etc/fstab && {script}")]).arg(&fstab);
        command.arg(veritar_path());
        machine.arguments(&mut command, &["--archive-name", "a"]);
        let output = command.output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
    };
    if run("true").0 != Some(0) {
        skip(Need::Mounts);
        return;
    }
    let (code, output) = run("exec \"$@\"");
    assert!(code == Some(4) && output.contains("is not mounted, although /etc/fstab lists it"), "{code:?}: {output}");
    assert_eq!(machine.log(), [""; 0]);
    assert_eq!(fs::read_dir(machine.target()).unwrap().count(), 0);
    let (code, output) = run("exec \"$@\" --dry-run");
    assert!(code == Some(4) && output.contains("is not mounted"), "{code:?}: {output}");
    let target = machine.target();
    let (code, output) = run(&format!("mount -t tmpfs none '{}' && exec \"$@\"", target.display()));
    assert_eq!(code, Some(0), "{output}");
    assert_eq!(fs::read_dir(target).unwrap().count(), 0, "the archive is on the mounted disk");
}

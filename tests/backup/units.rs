//! The unit files of `packaging/systemd`, and the plan beside them.

use support::launch::{tool, veritar_path};
use support::machine::Machine;
use support::{program, root};

#[test]
fn systemd_accepts_the_units() {
    if !program("systemd-analyze") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let mut verify = tool("systemd-analyze");
    verify.args(["verify", "--man=no"]);
    for name in ["veritar-backup.service", "veritar-backup.timer"] {
        let unit = std::fs::read_to_string(root().join("packaging/systemd").join(name)).unwrap();
        // The program must exist.
        let unit = unit.replace("/usr/bin/veritar", veritar_path());
        std::fs::write(folder.path().join(name), unit).unwrap();
        verify.arg(folder.path().join(name));
    }
    let output = verify.output().unwrap();
    // Unknown settings are only messages.
    assert!(output.status.success() && output.stderr.is_empty(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn the_plan_of_the_unit_is_valid() {
    let machine = Machine::new();
    machine.script("systemctl", "echo LoadState=loaded");
    let plan = std::fs::read_to_string(root().join("packaging/systemd/backup.toml")).unwrap();
    let target = machine.target().to_str().unwrap().to_owned();
    let file = machine.root().join("backup.toml");
    std::fs::write(&file, plan.replace("/backups", &target).replace("/etc/veritar", machine.root().to_str().unwrap()))
        .unwrap();
    let mut command = machine.program();
    let output = command.args(["backup", "all", "--dry-run", "--plan"]).arg(&file).output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
    assert!(String::from_utf8_lossy(&output.stdout).contains("systemctl stop docker"));
}

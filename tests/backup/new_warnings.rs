//! What a person would notice in the output of a backup reaches scripts, too: by `--quiet`, the notification and the
//! receipt.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use serde_json::Value;
use support::executable;
use support::launch::veritar;
use veritar_core::hex;
use veritar_testkit::products::images::classic;
use veritar_verify::{DigestHasher, HashAlgorithms};

/// A registry, and a folder for its backups.
struct Machine(tempfile::TempDir);

impl Machine {
    fn new() -> Self {
        let machine = Self(tempfile::tempdir().unwrap());
        fs::create_dir(machine.at("target")).unwrap();
        for member in classic("") {
            let path = machine.at("registry").join(&member.name);
            match &member.content {
                Some(content) => fs::write(path, content).unwrap(),
                None => fs::create_dir_all(path).unwrap(),
            }
        }
        fs::copy(support::passphrase(), machine.at("passphrase")).unwrap();
        fs::set_permissions(machine.at("passphrase"), fs::Permissions::from_mode(0o600)).unwrap();
        let tell =
            format!("#!/bin/sh\necho \"$VERITAR_VERDICT $VERITAR_SUMMARY\" >> '{}'\n", machine.at("told").display());
        executable(&machine.at("tell"), &tell);
        machine
    }

    fn at(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Adds a layer of this size, and returns its folder.
    fn add_blob(&self, bytes: usize) -> PathBuf {
        let blob = support::openpgp::noise(bytes);
        let hash = hex(&DigestHasher::of(HashAlgorithms::SHA256, &blob).sha256.unwrap());
        let folder = self.at("registry").join(format!("docker/registry/v2/blobs/sha256/{}/{hash}", &hash[..2]));
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("data"), blob).unwrap();
        folder
    }

    /// Exit code and output.
    fn run(&self, arguments: &[&str]) -> (i32, String) {
        let output = veritar().current_dir(self.0.path()).args(["backup"]).args(arguments).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.code().unwrap(), text)
    }

    /// A quiet backup of the registry.
    fn back_up(&self, name: &str) -> (i32, String) {
        let options = ["--passphrase-file", "passphrase", "--keep-last", "1", "--notify", "./tell"];
        self.run(
            &[
                &["images", "--quiet", "--directory", "registry", "--to", "target", "--archive-name", name],
                &options[..],
            ]
            .concat(),
        )
    }

    fn receipt(&self, name: &str) -> Value {
        let path = self.at("target").join(format!("{name}.tar.gpg.manifest.json"));
        serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
    }
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

#[test]
fn a_registry_that_shrinks_is_reported() {
    let machine = Machine::new();
    let blob = machine.add_blob(1 << 20);
    assert_eq!(machine.back_up("a"), (0, String::new()));
    assert_eq!(
        (read(&machine.at("told")), machine.receipt("a")["new_warnings"].clone()),
        (String::new(), serde_json::json!([]))
    );
    // For example because another disk is mounted.
    fs::remove_dir_all(blob).unwrap();
    let (code, printed) = machine.back_up("b");
    assert!(code == 0 && printed.starts_with("PASS target/b.tar.gpg: verified and published, "), "{printed}");
    let shrunk = "new warning: the data shrank";
    assert!(printed.lines().next().unwrap().contains(shrunk), "{printed}");
    let told = read(&machine.at("told"));
    assert!(told.starts_with("pass PASS target/b.tar.gpg") && told.contains(shrunk), "{told}");
    let new = machine.receipt("b")["new_warnings"].clone();
    assert!(new[0].as_str().unwrap().starts_with("the data shrank"), "{new}");
    assert!(new[1].as_str().unwrap().contains("a.tar.gpg is kept"), "{new}");
    assert!(machine.receipt("a")["verdict"] == "pass", "the larger archive is still there");
    let status = veritar().current_dir(machine.0.path()).args(["status", "target"]).output().unwrap();
    let status = String::from_utf8(status.stdout).unwrap();
    assert!(
        status.lines().any(|line| line.trim_start().starts_with("warning") && line.contains("the data shrank")),
        "{status}"
    );
    // Nobody needs the same mail every night, but the receipt repeats both warnings.
    assert_eq!(machine.back_up("c"), (0, String::new()));
    assert_eq!(machine.receipt("c")["warnings"], serde_json::json!([new[0], new[1]]));
}

#[test]
fn a_plan_reports_new_warnings() {
    let machine = Machine::new();
    let plan = "[images]\ndirectory = \"registry\"\nto = \"target\"\npassphrase-file = \"passphrase\"\n";
    fs::write(machine.at("plan.toml"), plan).unwrap();
    let run = || machine.run(&["all", "--quiet", "--plan", "plan.toml", "--notify", "./tell"]);
    let blob = machine.add_blob(1 << 20);
    assert_eq!(run(), (0, String::new()));
    fs::remove_dir_all(blob).unwrap();
    let (code, printed) = run();
    assert!(code == 0 && printed.contains("; new warning: the data shrank"), "{printed}");
    let told = read(&machine.at("told"));
    assert!(told.starts_with("pass PASS 1 of 1 backups published; new warning: the data shrank"), "{told}");
}

//! `veritar backup command --path` deletes only what the command created, and reports what a crash left behind.

use std::path::PathBuf;

use support::launch::{self, tool, veritar, veritar_path};
use support::shell::CRASH;
use support::{Need, has, programs};

/// A directory with a target, and with data in `live/data` that existed before the run.
struct Machine(tempfile::TempDir);

impl Machine {
    fn new() -> Self {
        let machine = Self(tempfile::tempdir().unwrap());
        machine.shell("mkdir -p to live/data mnt; echo precious > live/data/file");
        machine
    }

    fn at(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn shell(&self, script: &str) {
        let output = tool("sh").args(["-ec", script]).current_dir(self.0.path()).output().unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
    }

    /// Backs up `path`, which `script` writes. `wrapper` is a command that starts veritar.
    fn run(&self, wrapper: &[&str], name: &str, path: &str, script: &str) -> (Option<i32>, String) {
        let mut command = launch::wrapper("env");
        command.args(wrapper).arg(veritar_path());
        command.args(["backup", "command", "--to", "to", "--unencrypted", "--quiet", "--name", name, "--path", path]);
        let output = command.args(["--", "sh", "-ec", script]).current_dir(self.0.path()).output().unwrap();

        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.code(), text.split_whitespace().collect::<Vec<_>>().join(" "))
    }

    fn back_up(&self, path: &str, script: &str) -> (Option<i32>, String) {
        self.run(&[], "app", path, script)
    }

    fn record_count(&self) -> usize {
        let names = std::fs::read_dir(self.at("to")).unwrap().map(|entry| entry.unwrap().file_name());
        names.filter(|name| name.to_string_lossy().starts_with(".veritar-path-")).count()
    }

    fn has_data_at(&self, name: &str) -> bool {
        std::fs::read(self.at(name)).is_ok_and(|content| content == b"precious\n")
    }
}

#[test]
fn what_the_command_created_is_deleted() {
    for (path, script, expected) in [
        ("out", "mkdir -p out/a/b; echo new > out/a/b/file; mkfifo out/pipe", 0),
        ("out/", "cp -a live out", 0),
        ("new/parent/out", "mkdir -p new/parent; cp -a live new/parent/out", 0),
        ("out", "mkdir out; echo new > out/file; ln -s ../live out/link", 0),
        ("out/", "ln -s live out", 0),
        ("out.tar", "tar -cf out.tar live", 0),
        ("out", "mkdir out; echo half > out/file; exit 1", 4),
        ("out", "exit 1", 4),
    ] {
        let machine = Machine::new();
        let (code, text) = machine.back_up(path, script);
        assert_eq!(code, Some(expected), "{script}: {text}");
        assert!(machine.at(path.trim_end_matches('/')).symlink_metadata().is_err(), "{script}: {text}");
        assert!(machine.has_data_at("live/data/file") && !text.contains("not deleted"), "{script}: {text}");
        assert_eq!(machine.record_count(), 0, "{script}");
    }
}

#[test]
fn data_that_was_moved_or_linked_there_is_kept() {
    let has_birth_times = Machine::new().at("live").metadata().unwrap().created().is_ok();
    for (path, script, data, needs_birth_time) in [
        ("out", "mv live/data out", "out/file", false),
        ("out", "mkdir out; echo new > out/new; mv live out/old", "out/old/data/file", false),
        ("out", "mkdir out; ln live/data/file out/file", "out/file", false),
        ("link/data", "ln -s live link", "live/data/file", false),
        ("moved/data", "mv live moved", "moved/data/file", false),
        ("out", "mkdir out; mv live/data/file out", "out/file", true),
        ("out", "mv live out; find out -exec touch {} +", "out/data/file", true),
    ] {
        if needs_birth_time && !has_birth_times {
            continue;
        }
        for (ending, expected) in [("true", 0), ("exit 1", 4)] {
            let machine = Machine::new();
            let (code, text) = machine.back_up(path, &format!("{script}; {ending}"));
            assert_eq!(code, Some(expected), "{script}: {text}");
            assert!(machine.has_data_at(data) && text.contains("was not deleted"), "{script}: {text}");
            // The new file in the second case is kept, too.
            assert_eq!(machine.at("out/new").exists(), script.contains("out/new"), "{script}");
        }
    }
}

/// `mv` copies and deletes when it crosses file systems, so the files are new and only their modification times are
/// old.
#[test]
fn data_that_may_have_been_moved_from_another_file_system_is_kept_without_an_archive() {
    let machine = Machine::new();
    let (code, text) = machine.back_up("out", "cp -a live out; rm -r live; exit 1");
    assert!(code == Some(4) && text.contains("/out was not deleted"), "{text}");
    assert!(machine.has_data_at("out/data/file"));
}

/// Starts a program in a mount namespace of its own.
const NAMESPACE: [&str; 2] = ["unshare", "-rm"];

fn can_mount() -> bool {
    let is_allowed = || tool("env").args(NAMESPACE).arg("true").output().unwrap().status.success();
    programs(&["unshare", "mount"]) && has(Need::Mounts, is_allowed())
}

/// ramfs stores no birth times.
#[test]
fn without_birth_times_the_ctime_decides() {
    if !can_mount() {
        return;
    }
    let around = "mount -t ramfs ramfs mnt; cp -a live mnt; \"$@\"; if [ -e mnt/out ]; then touch kept; fi";
    let wrapper = [&NAMESPACE[..], &["sh", "-ec", around, "sh"]].concat();
    for (script, is_kept) in
        [("cp -a mnt/live mnt/out", false), ("mv mnt/live mnt/out", true), ("cp -al mnt/live mnt/out", true)]
    {
        let machine = Machine::new();
        let (code, text) = machine.run(&wrapper, "app", "mnt/out", script);
        assert_eq!((code, machine.at("kept").exists()), (Some(0), is_kept), "{script}: {text}");
    }
}

#[test]
fn mounted_data_is_kept() {
    if !can_mount() {
        return;
    }

    // The data in `fresh` is created during the run, so only the mount shows that it belongs elsewhere.
    let fresh = "mkdir -p fresh/data; echo precious > fresh/data/file";
    for (path, script) in [
        ("mnt/data", "mount --bind live mnt"),
        ("mnt/data", "mount --bind fresh mnt"),
        ("out", "mkdir out; mount --bind fresh out"),
        ("out", "mkdir -p 'out/a b'; mount --bind fresh 'out/a b'"),
        ("out", "mkdir out; touch out/file; mount --bind fresh/data/file out/file"),
    ] {
        for (ending, expected) in [("true", 0), ("exit 1", 4)] {
            let machine = Machine::new();
            let (code, text) = machine.run(&NAMESPACE, "app", path, &format!("{fresh}; {script}; {ending}"));
            assert!(code == Some(expected) && text.contains("was mounted"), "{script}: {code:?} {text}");
            assert!(machine.has_data_at("live/data/file") && machine.has_data_at("fresh/data/file"), "{script}");
        }
    }

    // A mount elsewhere does not matter.
    let machine = Machine::new();
    let (code, text) = machine.run(&NAMESPACE, "app", "out", "mount --bind live mnt; cp -a mnt out");
    assert!(code == Some(0) && !machine.at("out").exists(), "{text}");
}

#[test]
fn a_path_that_a_killed_run_left_is_reported_until_it_is_gone() {
    let machine = Machine::new();
    assert_eq!(machine.back_up("dump", CRASH).0, None);
    assert_eq!(machine.record_count(), 1);

    // Like `pg_dump -Fd`, the first command fails because the directory exists. The last one writes elsewhere.
    for (path, script, expected) in [
        ("dump", "mkdir dump", 4),
        ("dump", "echo one > dump/more", 0),
        ("dump", "echo two > dump/more", 0),
        ("other", "cp -a live other", 0),
    ] {
        let (code, text) = machine.back_up(path, script);
        assert!(code == Some(expected) && text.contains("/dump was left behind"), "{script}: {code:?} {text}");
        assert!(machine.at("dump/rows").exists() && !machine.at("other").exists(), "{script}");
    }

    // Another backup in the same target neither reports the path nor forgets it.
    let (code, text) = machine.run(&[], "second", "other", "cp -a live other");
    assert!(code == Some(0) && !text.contains("left behind"), "{text}");
    assert_eq!(machine.record_count(), 1);

    // The record is not mistaken for an archive.
    let mut verify = veritar();
    let output = verify.args(["verify", "--allow-unknown"]).arg(machine.at("to")).output().unwrap();
    assert!(!String::from_utf8_lossy(&output.stdout).contains("FAIL"), "{output:?}");

    machine.shell("rm -r dump");
    let (code, text) = machine.back_up("dump", "cp -a live dump");
    assert!(code == Some(0) && !text.contains("left behind"), "{text}");
    assert_eq!((machine.record_count(), machine.at("dump").exists()), (0, false));
}

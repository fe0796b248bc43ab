//! Which targets are accepted, and how extractions that run at the same time get along.

use std::fs;
use std::io::Write as _;
use std::process::{Child, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use support::wait::wait_for;
use veritar_testkit::extraction::pack;
use veritar_testkit::tarball::Tarball;

use super::site::{MARKER, NONE, Run, Site};
use super::tree::Tree;

fn site_with_archive() -> Site {
    let site = Site::new();
    site.write("archive", pack(&[('f', "file", "")]));
    site
}

/// An extraction that waits for the end of its archive.
struct Stalled(Child);

impl Stalled {
    /// Returns when the extraction has created something in a staging directory in `staging_parent`.
    fn start(site: &Site, target: &str, staging_parent: &str) -> Self {
        let mut command = site.extract_command(&format!("- --to {target}"));
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let members = Tarball::default().file("large", &vec![b'x'; 3 << 20]);
        child.stdin.as_mut().unwrap().write_all(&members.0).unwrap();
        let has_file = |staging: &String| site.files(&format!("{staging_parent}/{staging}")).len() > 1;
        wait_for("the first file", || site.staging(staging_parent).iter().any(has_file));
        Self(child)
    }

    fn finish(mut self) -> Run {
        self.0.stdin.take().unwrap().write_all(&[0; 1024]).unwrap();
        Run::of(&self.0.wait_with_output().unwrap())
    }

    /// Sends a signal and returns the exit code. The pipe stays open meanwhile.
    fn signal(mut self, signal: Signal) -> Option<i32> {
        let _pipe = self.0.stdin.take();
        kill_process(Pid::from_child(&self.0), signal).unwrap();
        wait_for("the end of the process", || self.0.try_wait().unwrap().is_some());
        self.0.wait().unwrap().code()
    }
}

#[test]
fn a_signal_leaves_nothing_while_the_pipe_is_stalled() {
    let site = Site::new();
    fs::create_dir(site.path("existing")).unwrap();

    assert_eq!(Stalled::start(&site, "new", ".").signal(Signal::TERM), Some(143));
    assert_eq!(Stalled::start(&site, "existing", "existing").signal(Signal::INT), Some(130));

    assert_eq!((site.names("."), site.names("existing")), (vec!["existing".to_owned()], Vec::new()));
}

#[test]
fn a_running_extraction_keeps_its_target_and_its_staging_directory() {
    let site = site_with_archive();
    fs::create_dir(site.path("existing")).unwrap();
    let running = [Stalled::start(&site, "new", "."), Stalled::start(&site, "existing", "existing")];
    assert!(site.has(&format!("existing/{MARKER}")) && !site.has("new"));

    site.extract("archive --to existing").assert(2, &NONE);
    site.extract("archive --to next-to-it").assert(0, &NONE);

    for extraction in running {
        extraction.finish().assert(0, &NONE);
    }
    assert_eq!(site.files("."), ["archive", "existing/large", "new/large", "next-to-it/file"]);
}

#[test]
fn two_extractions_can_share_a_new_parent_but_not_a_target() {
    let site = site_with_archive();

    let running = Stalled::start(&site, "restored/today/first", ".");
    site.extract("archive --to restored/today/second").assert(0, &NONE);
    running.finish().assert(0, &NONE);

    let running = Stalled::start(&site, "same", ".");
    site.extract("archive --to same").assert(0, &NONE);
    running.finish().assert(4, &NONE);

    assert_eq!(site.files("."), ["archive", "restored/today/first/large", "restored/today/second/file", "same/file"]);
}

#[test]
fn a_target_that_holds_anything_is_refused() {
    let site = site_with_archive();
    site.shell(&format!(
        "mkdir -p hidden/.git named-file named-directory/{MARKER}; touch file; ln -s nowhere dangling
         echo my notes > named-file/{MARKER}"
    ));
    let before = Tree::with_change_times(site.root());

    for target in ["hidden", "named-file", "named-directory", "file", "file/below", "dangling", "."] {
        site.extract(&format!("archive --to {target}")).assert(2, &NONE);
        Tree::with_change_times(site.root()).assert_equals(&before, target);
    }
}

#[test]
fn a_restored_copy_of_a_staging_directory_is_not_removed() {
    let site = site_with_archive();
    fs::create_dir(site.path("source")).unwrap();
    Stalled::start(&site, "source/new", "source").signal(Signal::KILL);
    site.shell("tar -cf backup -C source .");
    site.extract("backup --to restored").assert(0, &NONE);
    let copy = site.files("restored");

    site.extract("archive --to restored").assert(2, &NONE);
    site.extract("archive --to restored/new").assert(0, &NONE);
    site.extract("archive --to source/new").assert(0, &NONE);

    assert_eq!(site.files("restored"), [copy, vec!["new/file".to_owned()]].concat());
    assert_eq!(site.names("source"), ["new"]);
}

#[test]
fn a_member_may_have_the_name_of_the_marker() {
    let site = Site::new();
    for path in [MARKER, &format!("{MARKER}/file")] {
        site.write("archive", pack(&[('f', path, ""), ('f', "other", "")]));
        site.shell("rm -rf target; mkdir target");

        site.extract("archive --to target").assert(0, &NONE);

        assert_eq!(site.files("target"), [path, "other"]);
        assert_eq!(site.read(&format!("target/{path}")), b"written");
    }
}

#[test]
fn lost_and_found_may_be_in_the_target_and_in_the_archive() {
    let site = Site::new();
    // The member, the files that the target has before, the exit code, and the files that it has afterwards.
    let cases: [(_, &str, i32, &[&str]); 5] = [
        (('d', "lost+found", ""), "", 0, &["file"]),
        (('d', "lost+found", ""), "old", 0, &["file", "lost+found/old"]),
        (('f', "lost+found/new", ""), "", 0, &["file", "lost+found/new"]),
        (('f', "lost+found", ""), "", 0, &["file", "lost+found"]),
        (('f', "lost+found/new", ""), "old", 4, &["lost+found/old"]),
    ];
    for (member, old, code, files) in cases {
        site.write("archive", pack(&[('f', "file", ""), member]));
        site.shell(&format!("rm -rf target; mkdir -p target/lost+found; cd target/lost+found; touch . {old}"));

        let run = site.extract("archive --to target");

        assert!(run.assert(code, &NONE).code == Some(0) || run.text.contains("lost+found"), "{}", run.text);
        assert!(site.files("target") == files && site.has("target/lost+found"), "{member:?} {old}");
    }
}

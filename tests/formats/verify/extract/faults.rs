//! A kill, a signal or a full disk at any step leaves no target, a complete one, or the marker.
//!
//! strace first lists the system calls with which an extraction writes. It then injects a fault into each of them.

use std::collections::HashMap;

use support::{Need, by_tier, has_root, program, skip};

use super::site::{AS_NOBODY, MARKER, NONE, Run, STAGING_PREFIX, Site};
use super::tree::{Property, Tree, is_time, now};

/// With `?`, strace accepts a call that this architecture does not have.
const WRITING_CALLS: &str = "openat,mkdirat,mknodat,linkat,symlinkat,write,pwrite64,ftruncate,fchown,fchownat,fchmod,\
                             fchmodat,fsetxattr,utimensat,?renameat,renameat2,?unlink,unlinkat,flock,fsync,syncfs";

const ARCHIVES: &str = "
    mkdir -p source/{directory,read-only,lost+found}; cd source
    echo 1 > file; echo 2 > directory/file; echo 3 > read-only/file; echo 4 > lost+found/found; truncate -s 1M sparse
    ln file directory/second-name; ln -s file link; mkfifo fifo; chmod 666 directory/file; chmod 555 read-only; cd ..
    tar --sparse --sort=name --owner=1234 --group=5678 --mtime=2020-01-01 -cf archive -C source .
    head -c 3585 archive > truncated; chmod -R u+w source; chmod 755 .";

const TARGET: &str = "place/parent/target";

#[derive(Debug, Clone, Copy, PartialEq)]
enum Target {
    /// The parent is missing, too.
    New,
    /// The target is the root of a new file system, so it has `lost+found`.
    Existing,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Fault {
    Kill,
    Terminate,
    FullDisk,
    /// All later calls of the same kind fail too, which can keep the program from cleaning up.
    LastingFullDisk,
}

/// What a run has left in the target.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum State {
    Nothing,
    Marked,
    Complete,
}

/// One system call of a run.
#[derive(Debug, Clone)]
struct Step {
    call: String,
    /// Counts the calls with this name, from 1.
    number: usize,
    /// The line in the trace.
    line: String,
}

struct Scenario {
    site: Site,
    target: Target,
    /// The command without strace.
    command: String,
    is_nobody: bool,
    start: i64,
}

impl Scenario {
    /// Returns `None` if the programs or rights for this scenario are missing.
    fn new(target: Target, arguments: &str, is_nobody: bool) -> Option<Self> {
        let has_programs = ["tar", "strace", "setpriv"].iter().all(|name| program(name));
        if !has_programs || (is_nobody && !has_root()) {
            return None;
        }
        let site = Site::new();
        site.shell(ARCHIVES);
        // strace counts the calls of each thread separately.
        let user = if is_nobody { AS_NOBODY } else { "" };
        let command = format!("{user} \"$veritar\" extract {arguments} --to {TARGET} --threads 1 --format json");
        Some(Self { site, target, command, is_nobody, start: now() - 1 })
    }

    fn reset(&self) {
        self.site.remove("place");
        let directory = if self.target == Target::New { "place".to_owned() } else { format!("{TARGET}/lost+found") };
        std::fs::create_dir_all(self.site.path(&directory)).unwrap();
        if self.is_nobody {
            self.site.shell("chown -R 65534:65534 place");
        }
    }

    fn run(&self) -> Run {
        self.site.run(&format!("exec {}", self.command))
    }

    /// Runs the command, and returns its steps.
    fn trace(&self) -> (Run, Vec<Step>) {
        let run = self.site.run(&format!("exec strace -o trace -e 'trace={WRITING_CALLS}' {}", self.command));
        let mut counts: HashMap<String, usize> = HashMap::new();
        let mut steps = Vec::new();
        for line in String::from_utf8(self.site.read("trace")).unwrap().lines() {
            let Some((call, arguments)) = line.split_once('(') else { continue };
            let number = counts.entry(call.to_owned()).and_modify(|count| *count += 1).or_insert(1);
            let is_reading = call == "openat" && !arguments.contains("O_CREAT");
            let is_message = call == "write" && (arguments.starts_with("1,") || arguments.starts_with("2,"));
            if !is_reading && !is_message {
                steps.push(Step { call: call.to_owned(), number: *number, line: line.to_owned() });
            }
        }
        (run, steps)
    }

    fn run_with(&self, fault: Fault, Step { call, number, .. }: &Step) -> Run {
        let injection = match fault {
            Fault::Kill => format!("signal=KILL:when={number}"),
            Fault::Terminate => format!("signal=TERM:when={number}"),
            Fault::FullDisk => format!("error=ENOSPC:when={number}"),
            Fault::LastingFullDisk => format!("error=ENOSPC:when={number}+"),
        };
        self.site.run(&format!("exec strace -o trace -e {call} -e inject={call}:{injection} {}", self.command))
    }

    /// Kills a run just before it removes the marker, and returns the tree that it would have completed.
    fn kill_after_moving(&self) -> Tree {
        self.reset();
        let (_, steps) = self.trace();
        let expected = self.tree();
        self.reset();
        let last = steps.iter().find(|step| step.call == "unlinkat" && step.line.contains(MARKER)).unwrap();
        self.run_with(Fault::Kill, last);
        assert!(self.site.has(&format!("{TARGET}/{MARKER}")) && self.site.has(&format!("{TARGET}/sparse")));
        expected
    }

    /// The tree in the target, without staging directories.
    fn tree(&self) -> Tree {
        let tree = Tree::of(&self.site.path(TARGET)).without_times_between(self.start, now());
        tree.without(|path, _| path.starts_with(STAGING_PREFIX))
    }

    fn leftovers(&self) -> Vec<String> {
        self.site.staging(if self.target == Target::New { "place" } else { TARGET })
    }

    /// Fails if the target is incomplete and does not say so.
    fn state(&self, expected: &Tree, run: &Run, case: &str) -> State {
        if !self.site.has(TARGET) {
            assert!(self.target == Target::New && !self.site.has("place/parent"), "{case}");
            return State::Nothing;
        }
        if self.target == Target::Existing {
            if self.site.has(&format!("{TARGET}/{MARKER}")) {
                return State::Marked;
            }
            let is_old = |name: &String| name == "lost+found" && !self.site.has(&format!("{TARGET}/lost+found/found"));
            if self.site.names(TARGET).iter().all(|name| is_old(name) || name.starts_with(STAGING_PREFIX)) {
                return State::Nothing;
            }
        }

        // Removing the marker changes the time of the target, so that time can only be set afterwards. And since the
        // disk is not really full, veritar takes an error for metadata to mean that this metadata does not fit.
        let has_warned = run.problems().contains(&"extract/metadata");
        let is_excused = |path: &str, property| match property {
            Property::Mode | Property::Owner => has_warned,
            _ => is_time(property) && (has_warned || path == "."),
        };
        self.tree().without(is_excused).assert_equals(&expected.clone().without(is_excused), case);
        State::Complete
    }

    /// Injects each fault into each step, and repeats the command afterwards. Every day, only a sample is tried.
    fn try_faults(&self, sample_step: usize) {
        self.reset();
        let (undisturbed, steps) = self.trace();
        let expected = self.tree();
        assert!(steps.len() > 20 && expected.get("directory/file", Property::Content).is_some(), "{steps:?}");

        let faults = [Fault::Kill, Fault::FullDisk, Fault::Terminate, Fault::LastingFullDisk];
        let cases = faults.iter().flat_map(|fault| steps.iter().map(move |step| (*fault, step)));
        // Failing all later writes would also lose the report.
        let cases = cases.filter(|(fault, step)| *fault != Fault::LastingFullDisk || step.call != "write");
        let mut states: HashMap<State, usize> = HashMap::new();
        for (fault, step) in cases.skip(by_tier(sample_step / 3, 0)).step_by(by_tier(sample_step, 1)) {
            self.reset();
            let run = self.run_with(fault, step);
            let case = format!("{fault:?} at {step:?}\n{}", run.text);
            let state = self.state(&expected, &run, &case);
            *states.entry(state).or_default() += 1;

            let expected_code = match fault {
                Fault::Kill => None,
                Fault::FullDisk | Fault::LastingFullDisk if step.call == "fsync" => Some(4),
                _ if state == State::Complete => undisturbed.code,
                Fault::Terminate => Some(128 + libc::SIGTERM),
                Fault::FullDisk | Fault::LastingFullDisk => Some(4),
            };
            assert_eq!(run.code, expected_code, "{state:?} after {case}");
            if state != State::Complete && matches!(fault, Fault::Terminate | Fault::FullDisk) {
                assert_eq!((state, self.leftovers()), (State::Nothing, Vec::new()), "{case}");
                assert!(self.target == Target::New || self.site.has(&format!("{TARGET}/lost+found")), "{case}");
            }

            let next = self.run();
            if state == State::Complete {
                assert_eq!((next.code, self.state(&expected, &run, &case)), (Some(2), State::Complete), "{case}");
            } else {
                assert_eq!((next.code, self.leftovers()), (undisturbed.code, Vec::new()), "{case}\n{}", next.text);
                self.tree().assert_equals(&expected, &case);
            }
        }
        println!("{} steps, {} faults: {states:?}", steps.len(), states.values().sum::<usize>());
        self.site.remove("place");
    }
}

#[test]
fn a_new_target_is_complete_or_absent_after_any_fault() {
    let Some(scenario) = Scenario::new(Target::New, "archive", false) else { return };
    scenario.try_faults(79);
}

#[test]
fn an_existing_target_is_complete_empty_or_marked_after_any_fault() {
    let Some(scenario) = Scenario::new(Target::Existing, "archive", false) else { return };
    scenario.try_faults(67);
}

#[test]
#[ignore = "nightly: injects hundreds of faults"]
fn faults_are_survived_by_another_user_in_a_second_pass_and_while_salvaging() {
    for (target, arguments, is_nobody) in [
        (Target::Existing, "archive", true),
        // The first name of `file` is `directory/second-name`.
        (Target::New, "archive read-only directory/file file", false),
        (Target::Existing, "truncated --salvage", false),
    ] {
        if let Some(scenario) = Scenario::new(target, arguments, is_nobody) {
            scenario.try_faults(1);
        }
    }
}

#[test]
fn the_next_run_cleans_up_after_a_kill_even_if_it_is_killed_too() {
    let Some(scenario) = Scenario::new(Target::Existing, "archive", false) else { return };
    let expected = scenario.kill_after_moving();
    let (run, steps) = scenario.trace();
    run.assert(0, &NONE);
    scenario.tree().assert_equals(&expected, "the second run");

    let cleaning: Vec<&Step> = steps.iter().take_while(|step| step.call != "mkdirat").collect();
    println!("{} steps of cleaning up", cleaning.len());
    for step in cleaning.into_iter().take(by_tier(0, usize::MAX)) {
        scenario.kill_after_moving();
        let killed = scenario.run_with(Fault::Kill, step);
        assert_eq!(scenario.state(&expected, &killed, &step.line), State::Marked);

        scenario.run().assert(0, &NONE);
        scenario.tree().assert_equals(&expected, &step.line);
        assert_eq!(scenario.leftovers(), NONE);
    }
    scenario.site.remove("place");
}

#[test]
fn files_that_were_added_or_changed_after_a_kill_are_kept() {
    let Some(scenario) = Scenario::new(Target::Existing, "archive", false) else { return };
    let changes = [
        "echo 9 > directory/file",
        "mv sparse keep-this",
        "chmod 600 file",
        "echo mine > new",
        "echo mine > directory/new",
        "echo 9 > file",
        "rm file; echo 1 > file; touch -d 2020-01-01 file",
        "mv ../../../older directory/",
        &format!("echo my notes >> {MARKER}"),
    ];
    for change in changes.into_iter().take(by_tier(2, changes.len())) {
        scenario.site.write("older", "mine");
        scenario.kill_after_moving();
        scenario.site.shell(&format!("cd {TARGET}; {change}"));
        let tree = || scenario.tree().without(|path, _| path == ".");
        let before = tree();

        let run = scenario.run();

        assert_eq!(run.code, Some(2), "{change}: {}", run.text);
        tree().assert_equals(&before, change);
    }
    scenario.site.remove("place");
}

#[test]
#[ignore = "nightly: mounts a tmpfs"]
fn nothing_is_left_on_a_file_system_that_is_really_full() {
    let site = Site::new();
    if !program("mount") {
        return;
    }
    if site.run("mkdir disk; unshare --mount mount -t tmpfs test disk").code != Some(0) {
        return skip(Need::Mounts);
    }
    site.shell(
        "mkdir -p source/{a,b}; seq 60 | split -l 1 - source/a/; seq 200000 > source/b/large; tar -cf archive source",
    );

    // The mount disappears with the namespace of the script.
    site.write(
        "script",
        r#"for limit in size=512k nr_inodes=40; do
               mount -t tmpfs -o $limit test disk
               for arguments in "--to disk --threads 4" "--to disk/new --threads 1"; do
                   "$veritar" extract archive $arguments 2> /dev/null || echo $? $(ls -A disk)
               done
           done
           mount -o remount,nr_inodes=200 disk
           "$veritar" extract archive --to disk --quiet; diff -r source disk/source; ls -A disk"#,
    );
    let run = site.run("unshare --mount sh -e script");

    assert_eq!(run.text.trim().lines().collect::<Vec<_>>(), ["4", "4", "4", "4", "source"]);
}

#[test]
fn each_failed_sync_of_an_extraction_is_reported() {
    for target in [Target::New, Target::Existing] {
        let Some(scenario) = Scenario::new(target, "archive", false) else { return };
        scenario.reset();
        let (_, steps) = scenario.trace();
        let expected = scenario.tree();

        let mut state = State::Nothing;
        for step in steps.iter().filter(|step| step.call.contains("sync")) {
            scenario.reset();
            let run = scenario.run_with(Fault::FullDisk, step);
            state = scenario.state(&expected, &run, &step.line);
            assert_eq!(run.code, Some(4), "{step:?}\n{}", run.text);
            assert_eq!(run.text.contains("nothing was extracted"), state == State::Nothing, "{}", run.text);
        }
        assert_eq!(state, State::Complete, "the files stay after the final sync");

        // Some file systems cannot sync a directory.
        scenario.reset();
        let strace = "strace -o trace -e inject=fsync:error=EINVAL";
        scenario.site.run(&format!("exec {strace} {}", scenario.command)).assert(0, &NONE);
        scenario.site.remove("place");
    }
}

#[test]
fn each_failed_sync_of_a_repair_is_reported() {
    if !program("strace") {
        return;
    }
    let site = Site::new();
    site.shell("mkdir new; seq 999 > file; tar -czf damaged file; echo 'The backup has finished.' >> damaged");

    // The file is synced when it is complete and when it is renamed, and then its directory.
    for (fault, code, files) in
        [("EIO:when=1", 4, 0), ("EIO:when=2", 4, 0), ("EIO:when=3", 4, 0), ("EINVAL:when=3", 0, 1)]
    {
        let strace = format!("strace -o trace -e inject=fsync:error={fault}");
        let run = site.run(&format!("exec {strace} \"$veritar\" repair damaged --to new/repaired"));
        assert_eq!((run.code, site.names("new").len()), (Some(code), files), "{fault}: {}", run.text);
    }
}

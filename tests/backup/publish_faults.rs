//! Fault injection with strace: each system call of a run fails once, and the run is killed once at each of them.
//!
//! First the calls of a run are recorded. Then it is repeated with a fault in one call at a time, and the folder is
//! checked.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use support::launch::tool;
use support::subprocess::Subprocess;
use support::{Need, by_tier, is_nightly, program, skip};
use veritar_backup::{PublishError, ReadBack, TargetDirectory};
use veritar_verify::HashAlgorithms;

use super::publish::{LOCK, NAME, content, names, receipt, run};

/// Missing files that mark the start and end of the run in the trace.
const MARKS: [&str; 2] = ["/veritar-run-begins", "/veritar-run-ends"];

/// More calls of a kind than any other thread makes.
const OTHERS: usize = 100;

/// The system calls that are traced.
const CALLS: &str = "openat,flock,ftruncate,read,write,fsync,fadvise64,renameat2,linkat,unlinkat";

const REPORT: &[u8] = b"{\"verdict\":\"error\"}";

/// The run, which a subprocess makes.
fn run_once(target: &str) {
    // strace counts calls per thread. The numbers of this thread must be higher than those of any other thread.
    let mut nowhere = fs::File::options().read(true).write(true).open("/dev/null").unwrap();
    for _ in 0..OTHERS {
        let _ = fs::File::open("/veritar-nothing");
        std::io::Write::write_all(&mut nowhere, b" ").unwrap();
        assert_eq!(std::io::Read::read(&mut nowhere, &mut [0]).unwrap(), 0);
    }
    let _ = fs::File::open(MARKS[0]);
    let output = match attempt(Path::new(target)) {
        Ok(()) => "published".to_owned(),
        Err(message) => message,
    };
    let _ = fs::File::open(MARKS[1]);
    println!("RUN: {output}.");
}

fn attempt(target: &Path) -> Result<(), String> {
    use std::io::Write as _;
    let message = |error: PublishError| error.to_string();
    let folder = TargetDirectory::lock(target).map_err(message)?;
    let (mut archive, mut writer) = folder.create_archive(NAME, None, HashAlgorithms::SHA256).map_err(message)?;
    let written = content().chunks(300_000).try_for_each(|piece| writer.write_all(piece));
    let done = written
        .map_err(|error| error.to_string())
        .and_then(|()| writer.finish().map_err(message))
        .and_then(|written| archive.publish(written, &receipt(), ReadBack::Digests).map_err(message));
    match done {
        Ok(_) => Ok(()),
        Err(first) => match archive.keep_failed(REPORT) {
            Ok(_) => Err(first),
            Err(second) => Err(format!("{first}; and then: {second}")),
        },
    }
}

/// A system call of a run.
#[derive(Debug, Clone)]
struct Call {
    name: String,
    /// Its number among the calls of this name in its thread, from 1.
    nth: usize,
    line: String,
}

/// The result of a run.
struct Run {
    /// Its output; `None` if it was killed.
    output: Option<String>,
    /// Its system calls.
    calls: Vec<Call>,
}

/// Makes a run under strace with these injections.
fn under_strace(subprocess: &Subprocess, target: &Path, injections: &[String]) -> Run {
    let log = tempfile::NamedTempFile::new().unwrap();
    let mut strace = tool("strace");
    strace.args(["-f", "-qq", "-y", "-s", "0", "-o"]).arg(log.path()).args(["-e", &format!("trace={CALLS}")]);
    for injection in injections {
        strace.args(["-e", &format!("inject={injection}")]);
    }
    let mut strace = subprocess.started_by(strace, target.to_str().unwrap());
    // Cargo sets a path for each C dependency, and the loader would open files in all of them.
    let output = strace.env_remove("LD_LIBRARY_PATH").output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    let output = text.split_once("RUN: ").and_then(|(_, rest)| Some(rest.split_once(".\n")?.0.to_owned()));
    let log = String::from_utf8_lossy(&fs::read(log.path()).unwrap()).into_owned();
    Run { output, calls: calls(&log) }
}

/// The calls between the marks, in their thread.
fn calls(log: &str) -> Vec<Call> {
    let Some(thread) = log.lines().find(|line| line.contains(MARKS[0])).and_then(|line| line.split_whitespace().next())
    else {
        return Vec::new();
    };
    let mut counts = std::collections::BTreeMap::<String, usize>::new();
    let mut is_within = false;
    let mut calls = Vec::new();
    for line in log.lines() {
        let Some((pid, call)) = line.split_once(char::is_whitespace) else { continue };
        let Some((name, _)) = call.trim_start().split_once('(') else { continue };
        if pid != thread || !name.bytes().all(|letter| letter.is_ascii_alphanumeric()) {
            continue;
        }
        let count = counts.entry(name.to_owned()).or_default();
        *count += 1;
        if line.contains(MARKS[1]) {
            break;
        }
        if is_within {
            calls.push(Call { name: name.to_owned(), nth: *count, line: line.to_owned() });
        }
        is_within |= line.contains(MARKS[0]);
    }
    calls
}

/// The calls of a run without faults. `None` if strace is missing or not permitted.
fn record_calls(subprocess: &Subprocess) -> Option<Vec<Call>> {
    if !program("strace") {
        return None;
    }
    let target = tempfile::tempdir().unwrap();
    let result = under_strace(subprocess, target.path(), &[]);
    if result.calls.is_empty() {
        skip(Need::Tracing);
        return None;
    }
    assert_eq!(result.output.as_deref(), Some("published"));
    let is_alone = |call: &Call| call.nth > OTHERS || !matches!(call.name.as_str(), "openat" | "read" | "write");
    assert!(result.calls.iter().all(is_alone), "{:?}", result.calls);
    assert_eq!(
        check_folder(target.path(), "a run without faults"),
        Files { archive: true, receipt: true, ..Files::default() }
    );
    Some(result.calls)
}

/// The files in the target folder.
#[derive(Debug, Default, PartialEq, Eq)]
struct Files {
    archive: bool,
    receipt: bool,
    failed: bool,
    report: bool,
    partials: usize,
}

/// Checks the folder after a run: no file with a final name is incomplete, and there are no unknown files.
fn check_folder(target: &Path, after: &str) -> Files {
    let mut files = Files::default();
    for name in names(target) {
        let bytes = fs::read(target.join(&name)).unwrap();
        if name == NAME {
            assert!(bytes == content(), "after {after}: a partial file under the final name");
            files.archive = true;
        } else if name == format!("{NAME}.manifest.json") {
            assert!(bytes == receipt(), "after {after}: a partial receipt");
            files.receipt = true;
        } else if name == format!("{NAME}.failed") {
            assert!(content().starts_with(&bytes), "after {after}");
            files.failed = true;
        } else if name == format!("{NAME}.failed.json") {
            assert!(bytes == REPORT, "after {after}: a partial report");
            files.report = true;
        } else if name.starts_with(&format!(".{NAME}.")) && name.contains(".partial-") {
            files.partials += 1;
        } else {
            assert_eq!(name, LOCK, "after {after}");
        }
    }
    assert!(files.archive || !files.receipt, "after {after}: a receipt without its archive");
    files
}

/// Checks that the next run succeeds, and removes the partial files.
fn run_again(target: &Path, after: &str) {
    let before = check_folder(target, after);
    let folder = TargetDirectory::lock(target).unwrap_or_else(|error| panic!("after {after}: {error}"));
    assert_eq!(folder.leftovers().iter().filter(|left| left.kept.is_none()).count(), before.partials, "after {after}");
    if before.archive {
        let error = folder.create_archive(NAME, None, HashAlgorithms::NONE).err().unwrap();
        assert!(matches!(error, PublishError::Exists { .. }), "after {after}: {error}");
    } else {
        run(&folder, NAME, &content(), &receipt()).unwrap();
        assert!(check_folder(target, after).receipt);
    }
    assert_eq!(check_folder(target, after).partials, 0, "after {after}");
}

#[test]
fn a_second_process_reports_the_holder_of_the_lock() {
    let subprocess = Subprocess::new(run_once);
    let target = tempfile::tempdir().unwrap();
    let _folder = TargetDirectory::lock(target.path()).unwrap();
    let output = Subprocess::assert_finished(&subprocess.command(target.path().to_str().unwrap()).output().unwrap());
    assert!(output.contains(&format!("{LOCK} is locked by process {} on ", std::process::id())), "{output}");
    assert_eq!(check_folder(target.path(), "a second run"), Files::default());
}

#[test]
fn a_killed_run_leaves_no_incomplete_archive() {
    let subprocess = Subprocess::new(run_once);
    let Some(calls) = record_calls(&subprocess) else { return };
    let (mut published, mut unpublished) = (0, 0);
    for (index, call) in calls.into_iter().enumerate().step_by(by_tier(3, 1)) {
        let target = tempfile::tempdir().unwrap();
        let after = format!("SIGKILL at {}", call.line);
        let result =
            under_strace(&subprocess, target.path(), &[format!("{}:signal=KILL:when={}", call.name, call.nth)]);
        assert_eq!(result.output, None, "after {after}");
        assert!(
            (index..=index + 1).contains(&result.calls.len()),
            "after {after}: died after {} calls",
            result.calls.len()
        );
        let files = check_folder(target.path(), &after);
        assert!(!files.failed, "after {after}");
        if files.archive {
            published += 1
        } else {
            unpublished += 1
        }
        run_again(target.path(), &after);
    }
    assert!(
        published >= by_tier(0, 2) && unpublished >= by_tier(3, 10),
        "{published} runs published, {unpublished} did not"
    );
}

#[test]
fn a_failed_call_publishes_nothing_or_everything() {
    let subprocess = Subprocess::new(run_once);
    let Some(calls) = record_calls(&subprocess) else { return };
    let mut log = String::new();
    for (index, call) in calls.iter().enumerate().step_by(by_tier(3, 1)) {
        for error in if call.name == "write" { &["EIO", "ENOSPC"][..] } else { &["EIO"] } {
            let target = tempfile::tempdir().unwrap();
            let after = format!("{error} at {}", call.line);
            let result =
                under_strace(&subprocess, target.path(), &[format!("{}:error={error}:when={}", call.name, call.nth)]);
            let output = result.output.unwrap_or_else(|| panic!("after {after}: no output"));
            let injected = |call: &Call| call.line.contains("(INJECTED)");
            let injected_at: Vec<_> = result.calls.iter().map(injected).enumerate().filter(|(_, is)| *is).collect();
            assert_eq!(injected_at, [(index, true)], "after {after}");
            let files = check_folder(target.path(), &after);
            writeln!(log, "{after}\n  {output}\n  {files:?}").unwrap();
            if output == "published" {
                // These may fail: the removal of a partial file that does not exist any more, reading the host's
                // identity, and releasing the lock before the file is closed.
                let is_optional = call.name == "unlinkat"
                    || ["/etc/machine-id", "LOCK_UN"].iter().any(|part| call.line.contains(part));
                assert!(is_optional && files.receipt && !files.failed, "after {after}: {output}");
            } else {
                assert!(!files.archive && !files.receipt, "after {after}: {files:?}");
                assert!(output.starts_with("failed to "), "after {after}: {output}");
                assert!(
                    output.contains("the disk may be failing") || output.contains("free some space"),
                    "after {after}: {output}"
                );
            }
            run_again(target.path(), &after);
        }
    }
    if std::env::var_os("VERITAR_SHOW").is_some() {
        println!("{log}");
    }
    if !is_nightly() {
        return;
    }
    assert!(log.matches("EIO at ").count() >= 15, "{log}");
    // The archive and the receipt; the folder three times.
    assert!(log.matches("failed to fsync /").count() >= 2, "{log}");
    assert!(log.matches("failed to fsync directory").count() >= 3, "{log}");
}

#[test]
fn a_failed_fsync_is_not_repeated() {
    let subprocess = Subprocess::new(run_once);
    let Some(calls) = record_calls(&subprocess) else { return };
    let of_archive = |call: &&Call| call.name == "fsync" && call.line.contains(&format!("/.{NAME}.partial-"));
    let first = calls.iter().find(of_archive).unwrap();
    let target = tempfile::tempdir().unwrap();
    let result = under_strace(&subprocess, target.path(), &[format!("fsync:error=EIO:when={}", first.nth)]);
    assert_eq!(check_folder(target.path(), "fsync"), Files { failed: true, report: true, ..Files::default() });
    let syncs = result.calls.iter().filter(|call| call.name == "fsync");
    let syncs: Vec<_> = syncs.filter(|call| call.line.contains(NAME) && !call.line.contains(".json")).collect();
    assert_eq!(syncs.len(), 1, "{syncs:?}");
    assert!(result.output.unwrap().contains("failed to fsync /"));
}

#[test]
fn an_archive_that_cannot_be_withdrawn_is_reported() {
    let subprocess = Subprocess::new(run_once);
    let Some(calls) = record_calls(&subprocess) else { return };
    let named = calls.iter().position(|call| call.name == "renameat2" && call.line.contains(&format!("\"{NAME}\"")));
    let named = named.unwrap();
    let name = &calls[named];
    let sync = calls[named..].iter().find(|call| call.name == "fsync").unwrap();
    let target = tempfile::tempdir().unwrap();
    let injections =
        [format!("fsync:error=EIO:when={}", sync.nth), format!("renameat2:error=EIO:when={}+", name.nth + 1)];
    let output = under_strace(&subprocess, target.path(), &injections).output.unwrap();
    assert!(output.contains("failed to fsync directory"), "{output}");
    assert!(output.contains("could not be withdrawn") && output.contains(NAME), "{output}");
    // It has no receipt, though.
    let files = check_folder(target.path(), "a failed withdrawal");
    assert!(files.archive && !files.receipt, "{files:?}");
}

#[test]
fn hard_links_replace_a_missing_rename_noreplace() {
    let subprocess = Subprocess::new(run_once);
    if record_calls(&subprocess).is_none() {
        return;
    }
    let target = tempfile::tempdir().unwrap();
    let no_rename = "renameat2:error=EINVAL".to_owned();
    let result = under_strace(&subprocess, target.path(), std::slice::from_ref(&no_rename));
    assert_eq!(result.output.as_deref(), Some("published"));
    assert_eq!(check_folder(target.path(), "no rename"), Files { archive: true, receipt: true, ..Files::default() });
    let links: Vec<Call> = result.calls.into_iter().filter(|call| call.name == "linkat").collect();
    assert_eq!(links.len(), 3, "{links:?}");
    // Killed between the link and the removal of the hidden name: both names are the complete file.
    for call in &links {
        let target = tempfile::tempdir().unwrap();
        let kill = format!("linkat:signal=KILL:when={}", call.nth);
        assert_eq!(under_strace(&subprocess, target.path(), &[no_rename.clone(), kill]).output, None);
        run_again(target.path(), &call.line);
    }
    for nth in 1..=3 {
        let target = tempfile::tempdir().unwrap();
        let kill = format!("unlinkat:signal=KILL:when={nth}");
        assert_eq!(under_strace(&subprocess, target.path(), &[no_rename.clone(), kill]).output, None);
        run_again(target.path(), &format!("SIGKILL at the removal {nth} after a link"));
    }

    let target = tempfile::tempdir().unwrap();
    let output =
        under_strace(&subprocess, target.path(), &[no_rename, "linkat:error=EPERM".to_owned()]).output.unwrap();
    assert!(output.contains("RENAME_NOREPLACE"), "{output}");
    assert_eq!(check_folder(target.path(), "no rename and no link"), Files::default());

    let target = tempfile::tempdir().unwrap();
    let output = under_strace(&subprocess, target.path(), &["flock:error=ENOLCK:when=1".to_owned()]).output.unwrap();
    assert!(output.contains("does not support file locks"), "{output}");
    assert_eq!(check_folder(target.path(), "no locks"), Files::default());
}

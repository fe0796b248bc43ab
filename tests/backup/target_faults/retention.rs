//! No failed file operation in a backup lets retention delete the last copy of a lost directory.
//!
//! strace lists the operations of one backup on its source and its target, and then fails each of them in turn.

use std::collections::{BTreeSet, HashMap};

use support::program;
use support::shell::Shell;

const FUNCTIONS: &str = r#"
    fill() { mkdir -p site/$1; for n in 1 2 3 4 5; do { echo $2; seq $n $3; } > site/$1/$n.txt; done; }
    back_up() { "$@" veritar backup files site --to backups --unencrypted --compress none --keep-last 1; }
    reset() { rm -rf backups; cp -a before backups; }
    has_last_copy() {
        for archive in backups/*.tar; do
            if tar -xOf $archive site/uploads/1.txt | cmp - last-version; then return; fi
        done
        return 1
    }
"#;

/// The held archive is older than the uploads, so a backup that falls back on its receipt does not notice their loss.
const EARLIER_NIGHTS: &str = "
    mkdir backups; fill app code 3000; back_up; veritar series backups --hold $(basename backups/*.tar)
    for night in second third fourth; do fill uploads $night 9; back_up; done
    cp site/uploads/1.txt last-version; rm -r site/uploads";

#[derive(Debug, Clone, Copy, PartialEq)]
enum Loss {
    Tonight,
    Earlier,
}

/// A system call, and its number among the calls with that name in its thread.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Operation {
    call: String,
    number: usize,
}

fn script(commands: &str) -> String {
    format!("{FUNCTIONS}{commands}")
}

/// Runs the backup without a fault, and returns its operations.
fn operations(site: &Shell) -> BTreeSet<Operation> {
    let trace = site.ok(&script("back_up strace -f -y -o trace -e trace=%file,%desc > log; cat trace"));
    let mut counts = HashMap::new();
    let mut operations = BTreeSet::new();
    for line in trace.lines() {
        let (thread, rest) = line.split_once(' ').unwrap();
        let Some((call, arguments)) = rest.trim_start().split_once('(') else { continue };
        if call.contains(' ') || call == "execve" {
            continue;
        }
        let number = counts.entry((thread, call)).or_insert(0);
        *number += 1;
        if arguments.contains("backups") || arguments.contains("site") {
            operations.insert(Operation { call: call.to_owned(), number: *number });
        }
    }
    operations
}

/// Fails every `step`th operation, and describes those after which the last copy is gone.
fn harmful_faults(loss: Loss, step: usize) -> Vec<String> {
    let site = Shell::new(&script(EARLIER_NIGHTS));
    if loss == Loss::Earlier {
        site.ok(&script("back_up"));
    }
    site.ok("cp -a backups before");

    let operations = operations(&site);
    assert!(operations.len() > 50, "only {} operations were found", operations.len());
    let kept = site.ok(&script("has_last_copy > log; ls backups/*.tar"));
    assert_eq!(kept.lines().count(), 3, "the held archive, the last copy and the new archive are kept: {kept}");
    println!("{loss:?}: {} operations", operations.len());

    let mut harmful = Vec::new();
    for Operation { call, number } in operations.into_iter().step_by(step) {
        let strace = format!("strace -f -y -o trace -e trace={call} -e inject={call}:error=EIO:when={number}");
        let runs =
            [("the same run", format!("reset; back_up {strace} || true")), ("the next run", "back_up".to_owned())];
        for (when, commands) in runs {
            site.ok(&script(&commands));
            let (code, ..) = site.run(&script("has_last_copy"));
            if code != 0 {
                harmful.push(format!("{loss:?}, {call} {number}, in {when}: {}", site.ok("grep INJECTED trace")));
                break;
            }
        }
    }
    harmful
}

fn assert_no_fault_is_harmful(step: usize) {
    if !program("strace") {
        return;
    }
    let harmful = [harmful_faults(Loss::Tonight, step), harmful_faults(Loss::Earlier, step)].concat();
    assert!(harmful.is_empty(), "the last copy was deleted after these faults:\n{}", harmful.concat());
}

#[test]
fn the_last_copy_survives_a_sample_of_failed_operations() {
    assert_no_fault_is_harmful(71);
}

#[test]
#[ignore = "nightly: injects hundreds of faults"]
fn the_last_copy_survives_each_failed_operation() {
    assert_no_fault_is_harmful(1);
}

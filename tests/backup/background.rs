//! Backup commands that exit while their background processes are still running.

use support::shell::Shell;

const BACKUP: &str = "veritar backup command --name shop --to b --unencrypted --keep-last 1 --level full";

/// This pauses for longer than veritar waits for the background processes of other commands.
const SLOW_EXPORT: &str = "seq -f %g,a 700; sleep 3; seq -f %g,a 701 1000";

#[test]
fn late_output_is_part_of_the_backup() {
    let shell = Shell::new("mkdir b");
    shell.ok(&format!("{BACKUP} --suffix csv -- sh -c '({SLOW_EXPORT}) &'; seq -f %g,a 1000 | cmp - b/*.csv"));
}

#[test]
fn a_path_is_only_read_after_its_writer_has_ended() {
    for (launcher, own_log) in [("", ""), ("", "2> errors"), ("timeout 60", "2> errors"), ("setsid", "2> errors")] {
        let shell = Shell::new("mkdir b");
        let script =
            format!("{launcher} sh -c \"{SLOW_EXPORT}\" > a.csv {own_log} & until [ -s a.csv ]; do sleep 0.1; done");
        shell.ok(&format!("{BACKUP} --path a.csv -- sh -c '{script}'"));
        shell.ok("seq -f %g,a 1000 | cmp - b/*.csv");
    }
}

#[test]
fn a_writer_that_does_not_end_fails_the_backup() {
    let shell = Shell::new(&format!("mkdir b; {BACKUP} --suffix csv -- seq -f %g,a 1000"));
    for (option, redirection) in [("--suffix csv", ""), ("--path a.csv", "> a.csv")] {
        let script = format!("(seq -f %g,a 900; while sleep 0.1; do echo 1,a; done) {redirection} &");
        let (exit, out, errors) = shell.run(&format!("{BACKUP} --stall-timeout 2 {option} -- sh -c '{script}'"));
        assert!(exit != 0 && format!("{out}{errors}").contains("`wait`"), "{out}{errors}");
        shell.ok("seq -f %g,a 1000 | cmp - b/*.csv");
    }
}

#[test]
fn a_service_keeps_running_and_only_causes_a_warning_if_it_holds_the_output() {
    for (redirection, is_warned) in [("", true), (">/dev/null 2>&1", false)] {
        let shell = Shell::new("mkdir b");
        let script = format!("seq -f %g,a 1000; (sleep 60; echo up) {redirection} & echo $! > service");
        let text = shell.ok(&format!("{BACKUP} --stall-timeout 2 --suffix csv -- sh -c '{script}' 2>&1"));
        assert_eq!(text.contains("left a background process"), is_warned, "{text}");
        shell.ok("grep sleeping /proc/$(cat service)/status; kill $(cat service)");
    }
}

#[test]
fn the_complete_backup_stays_if_a_background_writer_crashes_or_hangs() {
    for (rows, ending) in [(990, "sleep 3; exit 1"), (1010, "sleep 8; echo 1,a")] {
        let shell = Shell::new(&format!("mkdir b; {BACKUP} --suffix csv -- seq -f %g,a 1000; ls b/*.csv > complete"));
        let script = format!("(seq -f %g,a {rows}; {ending}) &");
        let text = shell.ok(&format!("{BACKUP} --stall-timeout 2 --suffix csv -- sh -c '{script}' 2>&1"));
        assert!(text.contains("left a background process"), "{text}");
        shell.ok("seq -f %g,a 1000 | cmp - $(cat complete)");

        // Even a smaller export replaces both if the command has vouched for it.
        shell.ok(&format!("{BACKUP} --suffix csv -- seq -f %g,a 990"));
        assert_eq!(shell.ok("ls b/*.csv").lines().count(), 1, "a checked export replaces the earlier ones");
    }
}

#[test]
fn among_unchecked_exports_only_a_smaller_one_keeps_its_predecessor() {
    let shell = Shell::new("mkdir b");
    for (rows, archives) in [(1000, 1), (990, 2), (1010, 1)] {
        shell.ok(&format!("{BACKUP} --suffix csv -- sh -c '(seq -f %g,a {rows}; sleep 3; exit 0) &'"));
        assert_eq!(shell.ok("ls b/*.csv").lines().count(), archives);
    }
}

#[test]
fn the_complete_backup_stays_if_a_background_writer_crashes_soon() {
    for export in ["seq -f %g,a 990; sleep 1.7", "sleep 1; seq -f %g,a 990"] {
        for (option, redirection) in [("--suffix csv", ""), ("--suffix csv", "| cat"), ("--path a.csv", "> a.csv")] {
            let shell =
                Shell::new(&format!("mkdir b; {BACKUP} --suffix csv -- seq -f %g,a 1000; ls b/*.csv > complete"));
            let text = shell.ok(&format!("{BACKUP} {option} -- sh -c '({export}; exit 1) {redirection} &' 2>&1"));
            assert!(text.contains("left a background process"), "{export} {redirection}: {text}");
            shell.ok("seq -f %g,a 1000 | cmp - $(cat complete)");
        }
    }
}

#[test]
fn filters_and_terminated_helpers_cause_no_warning() {
    for setup in ["exec > >(sort -n)", "exec 2> >(tee log >&2)", "(sleep 60; echo slow) & trap \"kill $!\" EXIT"] {
        let shell = Shell::new("mkdir b");
        let text = shell.ok(&format!("{BACKUP} --suffix csv -- bash -c '{setup}; sleep 0.5; seq -f %g,a 1000' 2>&1"));
        assert!(!text.contains("left a background process"), "{setup}: {text}");
        shell.ok("seq -f %g,a 1000 | cmp - b/*.csv");
    }
}

#[test]
fn an_export_in_a_pipeline_is_not_taken_for_a_filter() {
    for script in ["echo query | sh dump &", "timeout 9 sh dump | cat &", "setsid -f sh dump > >(cat);"] {
        let shell = Shell::new("mkdir b; echo 'seq -f %g,a 990; sleep 1.9; exit 1' > dump");
        // The test may have inherited an ignored SIGQUIT.
        let backup = format!("env --default-signal {BACKUP} --suffix csv");
        let text = shell.ok(&format!("{backup} -- bash -c '{script} sleep 0.2' 2>&1"));
        assert!(text.contains("left a background process"), "{script}: {text}");
    }
}

#[test]
fn status_and_audit_warn_until_a_checked_backup_follows() {
    let complete_backup = format!("{BACKUP} --suffix csv -- sh -c 'seq -f %g,a 1000'");
    let shell = Shell::new(&format!("mkdir b; {complete_backup}"));
    let complete = shell.ok("ls b | grep 'csv$'");
    shell.ok(&format!("{BACKUP} --suffix csv -- sh -c '(seq -f %g,a 990; sleep 3; exit 1) &'"));
    let truncated = shell.ok("cd b; grep -Lx 1000,a *.csv");
    let warning = format!("{} may be incomplete", truncated.trim());

    // The second audit with `--results` uses the stored verdicts.
    for command in ["status b", "audit b --quiet", "audit b --results r", "audit b --results r"] {
        let text = shell.ok(&format!("veritar {command}"));
        assert!(text.contains(&warning) && text.contains(complete.trim()), "{command}: {text}");
    }
    assert_eq!(shell.run("veritar audit b --severity audit/unchecked-writer=error").0, 1);

    let text = shell.ok(&format!("{complete_backup}; veritar status b; veritar audit b"));
    assert!(!text.contains("may be incomplete"), "{text}");
}

#[test]
fn an_audit_warns_about_an_unchecked_part_of_a_cluster() {
    let shell = Shell::new("mkdir b");
    shell.write("swarm.tgz", include_bytes!("../../corpus/good/swarm.tgz"));
    shell.ok(&format!("{BACKUP} --suffix tar -- sh -c '(sleep 2; gzip -dc swarm.tgz; exit 1) &'"));
    let text = shell.ok("veritar audit b");
    assert!(text.contains("1 cluster") && text.contains("warning[audit/unchecked-writer]"), "{text}");

    // The warning stays if the restore falls back to this part, because the newest set is damaged.
    let unchecked = shell.ok("cd b; ls *.tar");
    shell.ok("sleep 2");
    shell.ok("veritar backup command --name shop --to b --unencrypted --suffix tar -- sh -c 'gzip -dc swarm.tgz'");
    shell.ok("truncate --size -2000 $(ls -t b/*.tar | head -n 1)");
    let (exit, text, _) = shell.run("veritar audit b --max-distance 1s");
    assert_eq!(exit, 1, "{text}");
    assert!(text.contains(&format!("{} may be incomplete", unchecked.trim())), "{text}");
}

#[test]
fn an_audit_warns_about_the_unchecked_base_of_an_increment() {
    let shell = Shell::new("mkdir b data; seq 1000 > data/old");
    let backup = "veritar backup command --name shop --to b --unencrypted --keep-last 1 --suffix tar -- \
        sh -c '(sleep 2; tar -g snapshot -c data) & $WAIT'";
    shell.ok(backup);
    let full = shell.ok("cd b; ls *.tar");
    shell.ok(&format!("seq 10 > data/new; WAIT=wait {backup}"));
    let text = shell.ok("veritar audit b");
    assert!(text.contains(&format!("{} may be incomplete", full.trim())), "{text}");
}

#[test]
fn a_service_can_still_write_after_veritar_has_exited() {
    // The service writes more than a pipe holds.
    let service = "set -e; exec 3<> result; timeout 60 cat request; seq 300000; seq 300000 >&2; echo alive >&3";
    for (ending, exit) in [("> log &", 0), ("&", 0), ("& exit 1", 4)] {
        let shell = Shell::new(&format!("mkdir b; mkfifo request result; echo '{service}' > service"));
        let backup = format!("{BACKUP} --stall-timeout 2 --suffix csv -- sh -c 'seq -f %g,a 99; sh service {ending}'");
        assert_eq!(shell.run(&backup).0, exit);
        let answer = shell.ok("timeout 60 sh -c 'exec < result; echo > request; cat'");
        assert_eq!(answer, "alive\n", "{ending}");
    }
}

#[test]
fn a_prompt_on_the_terminal_fails_with_advice() {
    for prompt in ["read word", "stty -echo", "timeout 100 head -n 1"] {
        let shell = Shell::new(&format!("mkdir b; echo '{prompt} < /dev/tty; true' > ask"));
        let (exit, screen, _) = shell.run(&format!("script -qec '{BACKUP} --stall-timeout 60 -- sh ask' /dev/null"));
        assert!(exit == 4 && screen.contains("~/.pgpass"), "{prompt}: {screen}");
    }
}

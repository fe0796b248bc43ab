//! The options and the text of `backup`, `prune`, `series` and `status`.

use serde_json::Value;
use support::program;
use support::shell::Shell;

const BACKUP: &str = "veritar backup command --to to --unencrypted";

/// A directory `data` to back up, and an empty target directory `to`.
fn site() -> Shell {
    Shell::new("mkdir data to; chmod 755 to; seq 1000 > data/file")
}

/// Runs a command that must succeed, and returns its standard output.
fn succeed(shell: &Shell, command: &str) -> String {
    let (code, output, error) = shell.run(command);
    assert_eq!(code, 0, "{command}\n{output}{error}");
    output
}

fn json(shell: &Shell, command: &str) -> Value {
    serde_json::from_str(&succeed(shell, &format!("{command} --format json"))).unwrap()
}

/// Backs up `data`, lets `edit` change the stored receipt, and renames the archive to the name in that receipt.
fn back_up_and_edit(shell: &Shell, name: &str, edit: impl FnOnce(&mut Value)) {
    let mut receipt = json(shell, &format!("{BACKUP} --path data --name {name}"));
    let written = receipt["archive"].as_str().unwrap().to_owned();
    edit(&mut receipt);
    let renamed = receipt["archive"].as_str().unwrap();
    succeed(shell, &format!("mv to/{written} to/{renamed} && rm to/{written}.manifest.json"));
    shell.write(&format!("to/{renamed}.manifest.json"), &serde_json::to_vec(&receipt).unwrap());
}

#[test]
fn keep_within_is_exact_for_hours_and_takes_a_bare_number_as_days() {
    let shell = site();
    for number in 0..6 {
        back_up_and_edit(&shell, "app", |receipt| {
            receipt["archive"] = format!("app-{number}.tar").into();
            receipt["created"] =
                jiff::Timestamp::from_second(1_700_000_000 + number * 11 * 3600).unwrap().to_string().into();
        });
    }

    // The archives are 0, 11, 22, 33, 44 and 55 hours older than the newest one.
    for (duration, kept) in [("36h", 4), ("1.5d", 4), ("12h", 2), ("1", 3), ("2", 5), ("2d", 5), ("1w", 6), ("1s", 1)] {
        let output = succeed(&shell, &format!("veritar prune to --dry-run --keep-within {duration}"));
        assert_eq!(output.lines().filter(|line| line.starts_with("  kept ")).count(), kept, "{duration}: {output}");
    }
    for duration in ["0", "0h", "6m", "36501", "1y"] {
        assert_eq!(shell.run(&format!("veritar prune to --keep-within {duration}")).0, 2, "{duration}");
    }
}

#[test]
fn durations_in_a_plan_have_optional_units() {
    let shell = site();
    let plan = r#"
        common = { to = "to", unencrypted = true, path = "data" }
        command = [
            { name = "units", keep-within = "36h", retry-lock = "2h", stall-timeout = "10m" },
            { name = "numbers", keep-within = 7, retry-lock = 0, stall-timeout = 600 },
        ]"#;
    shell.write("plan.toml", plan.as_bytes());
    assert_eq!(json(&shell, "veritar backup all --plan plan.toml")["backups"].as_array().unwrap().len(), 2);
}

#[test]
fn a_readable_name_continues_the_series_that_had_underscores() {
    let shell = site();
    // Earlier releases wrote the same receipts, but named the archives of both series `____-HOST-TIME.tar`.
    for (name, time) in [("база", 1_700_000_000), ("дома", 1_700_000_001)] {
        back_up_and_edit(&shell, name, |receipt| receipt["archive"] = format!("____-host-{time}+0000.tar").into());
    }

    let receipt = json(&shell, &format!("{BACKUP} --path data --name база --keep-last 1"));
    assert!(receipt["archive"].as_str().unwrap().starts_with("база-"), "{receipt}");
    assert_eq!(receipt["sequence"], 2);
    assert_eq!(succeed(&shell, "ls to/____*.tar"), "to/____-host-1700000001+0000.tar\n");
    assert_eq!(json(&shell, "veritar status to")["series"].as_array().unwrap().len(), 2);
}

#[test]
fn a_success_only_clears_the_refusal_of_the_same_name() {
    let shell = site();
    assert_ne!(shell.run(&format!("{BACKUP} --path missing --name база")).0, 0);
    succeed(&shell, &format!("{BACKUP} --path data --name дома"));
    assert_eq!(shell.run("veritar status to").0, 1);

    succeed(&shell, "mv to/.veritar-refused-* to/.veritar-refused-command-$(uname -n)-____.json");
    succeed(&shell, &format!("{BACKUP} --path data --name база"));
    assert!(!succeed(&shell, "ls -a to").contains("refused"));
}

#[test]
fn an_empty_name_is_a_warning() {
    let receipt = json(&site(), &format!("{BACKUP} --path data --name ''"));
    assert!(receipt["warnings"][0].as_str().unwrap().contains("--name"), "{receipt}");
}

#[test]
fn relayed_standard_error_contains_no_workflow_command() {
    let shell = site();
    let lines =
        "::error::one\n   ::stop-commands::two\n##[error]three\nx\r::warning::four\n\u{a0}::error::five ##[group]\n";
    shell.write("lines", lines.as_bytes());
    for end in ["tar c data", "exit 1"] {
        let (_, output, error) = shell.run(&format!("{BACKUP} --name app -- sh -c 'cat lines >&2; {end}'"));
        assert!(["one", "two", "three", "four", "five"].iter().all(|word| error.contains(word)), "{error}");
        for line in output.lines().chain(error.lines()) {
            assert!(!line.trim_start().starts_with("::") && !line.contains("##["), "{line}");
        }
    }
}

#[test]
fn status_prints_jsonl_and_replaces_its_own_reports() {
    let shell = site();
    succeed(&shell, &format!("{BACKUP} --path data --name app"));
    for _ in 0..2 {
        let output = succeed(&shell, "veritar status to --format jsonl --report jsonl=line --report json=document");
        assert_eq!(output.lines().count(), 1);
        assert_eq!(serde_json::from_str::<Value>(&output).unwrap()["verdict"], "pass");
    }
}

#[test]
fn status_recommends_verify_for_archives_without_receipts() {
    let (code, output, _) = site().run("tar cf to/app.tar data; veritar status to");
    assert_eq!(code, 3);
    assert!(output.contains("veritar verify to") && !output.contains("audit"), "{output}");
}

/// Runs `command` on a terminal with 80 columns, and returns the lines that remain on the screen.
fn screen(shell: &Shell, command: &str) -> Vec<String> {
    shell.write("on-terminal.sh", format!("stty cols 80 rows 50\nNO_COLOR=1 {command}\n").as_bytes());
    let (_, screen, _) = shell.run("script --quiet --command 'sh on-terminal.sh' /dev/null");
    screen.lines().map(|line| line.rsplit('\r').next().unwrap().to_owned()).collect()
}

#[test]
fn a_terminal_shows_the_verdict_once() {
    if !program("script") {
        return;
    }
    let shell = site();
    let count = |lines: &[String], word: &str| lines.iter().filter(|line| line.contains(word)).count();
    let backup = format!("{BACKUP} --name app --keep-last 1");
    succeed(&shell, &format!("{backup} -- tar c data"));

    // Each archive without a receipt causes a warning.
    succeed(&shell, "touch to/1.tar to/2.tar to/3.tar to/4.tar");
    let good = screen(&shell, &format!("{backup} -- tar c data"));
    assert!(good.len() <= 6 && good.iter().all(|line| line.chars().count() <= 80), "{good:#?}");
    assert_eq!(["PASS", "  checked ", "  deleted ", "4 warnings"].map(|word| count(&good, word)), [1; 4], "{good:#?}");

    let verbose = screen(&shell, &format!("{backup} --verbose -- tar c data"));
    assert!(count(&verbose, "sha256") > 0 && count(&verbose, "warning: ") >= 4, "{verbose:#?}");

    let failed = screen(&shell, &format!("{backup} -- sh -c 'tar c data | head -c 1000; exit 7'"));
    assert_eq!(["ERROR", "exit code 7", "tar/truncated"].map(|word| count(&failed, word)), [1, 1, 0], "{failed:#?}");
}

#[test]
fn similar_names_have_separate_refusal_reports() {
    for (failed, other) in [("a b", "a_b"), ("a_b", "a b"), ("x/a", "y/a")] {
        let shell = site();
        assert_ne!(shell.run(&format!("{BACKUP} --path missing --name '{failed}'")).0, 0);
        succeed(&shell, &format!("{BACKUP} --path data --name '{other}'"));
        assert_eq!(shell.run("veritar status to").0, 1, "{failed}");

        succeed(&shell, &format!("{BACKUP} --path data --name '{failed}'"));
        assert!(!succeed(&shell, "ls -a to").contains("refused"), "{failed}");
    }
}

#[test]
fn data_in_an_unknown_format_is_referred_to_path() {
    let shell = site();
    shell.write("blob", &[1, 255, 7, 200].repeat(2000));
    let (code, output, _) = shell.run(&format!("{BACKUP} --name app -- cat blob"));
    assert_eq!(code, 3, "{output}");
    assert!(output.contains("--path") && !output.contains("veritar verify -`"), "{output}");
}

#[test]
fn a_terminal_shows_nothing_twice() {
    if !program("script") {
        return;
    }
    let shell = site();
    let count = |command: &str, word: &str| screen(&shell, command).iter().filter(|line| line.contains(word)).count();
    let receipt = json(&shell, &format!("{BACKUP} --path data --name app"));
    assert_eq!([count("veritar status to", "PASS"), count("veritar series to", "PASS")], [1, 1]);

    let archive = receipt["archive"].as_str().unwrap();
    assert_eq!(screen(&shell, &format!("veritar series to --hold {archive}")), [format!("held {archive}")]);

    shell.write("fail.sh", b"echo denied >&2; exit 7");
    for options in ["", "--quiet"] {
        assert_eq!(count(&format!("{BACKUP} --name app {options} -- sh fail.sh"), "denied"), 1, "{options}");
    }
}

#[test]
fn a_plausible_name_of_an_option_leads_to_the_real_one() {
    let shell = site();
    for (typed, option) in [
        ("prune b --keep 7", "--keep-last"),
        ("prune b --keep-days 7", "--keep-within"),
        ("audit b --wait 1h", "--merge-timeout"),
        ("audit b --ignore x", "--ignore-cluster"),
        ("diff a b --ignore mtime", "--ignore-property"),
        ("verify b --exclude x", "--exclude-path"),
        ("backup swarm --name x", "--archive-name"),
        ("backup ucp --via-folder x", "--via-directory"),
        ("backup dtr --patience 5", "--stall-timeout"),
        ("backup ucp-api --wait 5", "--wait-for-backup"),
    ] {
        shell.fails(&format!("veritar {typed}"), 2, &[option]);
    }
    shell.write("plan.toml", b"[swarm]\nto = 'b'\npatience = 5\n");
    shell.fails("veritar backup all --plan plan.toml", 2, &["stall-timeout"]);
}

//! Output on a terminal: prose is wrapped at its width, and commands can be copied from the screen.

use serde_json::Value;
use support::shell::Shell;
use support::{corpus, program};

const WIDTHS: [usize; 3] = [60, 80, 120];

/// A directory with backups of a Swarm, a DTR and its images.
fn cluster() -> Shell {
    let shell = Shell::new("mkdir backups");
    for name in ["swarm.tgz", "dtr-2.9.4-metadata.tar", "images-by-id.tar.gz"] {
        shell.write(&format!("backups/{name}"), &std::fs::read(corpus().join("good").join(name)).unwrap());
    }
    shell
}

/// Runs `command` on a pseudo-terminal with `width` columns, and returns what it shows.
fn screen(shell: &Shell, width: usize, command: &str) -> String {
    shell.write("on-terminal.sh", format!("stty cols {width} rows 50\nNO_COLOR=1 {command}\n").as_bytes());
    let (_, screen, error) = shell.run("script --quiet --command 'sh on-terminal.sh' /dev/null");
    assert_eq!(error, "");
    screen.replace("\r\n", "\n")
}

/// The words of the restore steps. The rest of the report is shorter on a terminal.
fn words_of_steps(report: &str) -> Vec<&str> {
    let (_, rest) = report.split_once("How to restore").unwrap();
    let (steps, _) = rest.split_once("\nwarning[").unwrap();
    steps.split_whitespace().collect()
}

#[test]
fn audit_wraps_prose_but_no_command() {
    if !program("script") {
        return;
    }
    let shell = cluster();
    let audit = "veritar audit backups --max-distance 9999d --parts swarm,dtr,images --verbose";
    let (_, piped, _) = shell.run(audit);
    let (_, json, _) = shell.run(&format!("{audit} --format json"));
    let report: Value = serde_json::from_str(&json).unwrap();
    let steps = report["sets"][0]["steps"].as_array().unwrap();
    let field = |name: &'static str| steps.iter().filter_map(move |step| step[name].as_str());
    let commands: Vec<&str> = field("command").flat_map(str::lines).collect();
    let quoted: Vec<&str> = field("check").flat_map(|check| check.split('`').skip(1).step_by(2)).collect();
    let warning = field("warning").max_by_key(|warning| warning.len()).unwrap();
    assert!(!quoted.is_empty());

    for width in WIDTHS {
        assert!(commands.iter().any(|command| command.len() > width) && warning.len() > width);
        let screen = screen(&shell, width, audit);

        for command in &commands {
            let is_shown = screen.lines().any(|line| line.strip_prefix("        ") == Some(command));
            assert!(is_shown, "{width} columns: {command}\n{screen}");
        }
        for command in &quoted {
            assert!(screen.contains(&format!("`{command}`")), "{width} columns: {command}\n{screen}");
        }

        assert!(piped.contains(warning) && !screen.contains(warning), "{width} columns:\n{screen}");
        let mut warning_lines = screen.lines().filter(|line| line.starts_with("      warning "));
        assert!(warning_lines.all(|line| line.len() <= width), "{width} columns:\n{screen}");
        assert_eq!(words_of_steps(&screen), words_of_steps(&piped));
    }
}

#[test]
fn the_progress_of_a_backup_names_only_the_program() {
    if !program("script") {
        return;
    }
    let command = "tar --create --file - --numeric-owner --sort name --directory data --exclude nothing file";
    let shell = Shell::new("mkdir data to; seq 1000 > data/file");
    let screen =
        screen(&shell, 60, &format!("veritar backup command --to to --name app --unencrypted -v --run '{command}'"));
    assert!(screen.contains("command: tar") && !screen.contains("--numeric-owner"), "{screen}");
}

#[test]
fn a_search_folds_the_archives_in_which_a_file_is_the_same() {
    let shell = Shell::new(
        "mkdir b; for day in 1 2 3 4 5 6 7 8; do
            echo $((day > 5)) > app.yml; tar -cf b/site-2020-01-0$day.tar app.yml
        done",
    );
    let shown = screen(&shell, 100, "veritar find app.yml b");
    let rows: Vec<Vec<&str>> = shown.lines().skip(2).take(5).map(|row| row.split_whitespace().collect()).collect();
    assert_eq!(
        rows.iter().map(|row| row[0]).collect::<Vec<_>>(),
        ["first", "same", "changed", "same", "same"],
        "{shown}"
    );
    assert_eq!(rows[1].join(" "), "same in 4 archives, up to b/site-2020-01-05.tar");
    assert_eq!(shell.ok("veritar find app.yml b").matches("same").count(), 6);
}

//! The help of every command is short, has examples that work, and uses the terms of the glossary.

use clap::Command;
use support::launch::veritar;

/// Returns every visible command with its words, such as `["backup", "swarm"]`.
fn commands() -> Vec<(Vec<String>, Command)> {
    let mut all = vec![(Vec::new(), veritar::cli::command())];
    let mut next = 0;
    while let Some((words, command)) = all.get(next).cloned() {
        for subcommand in command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set()) {
            all.push(([&words[..], &[subcommand.get_name().to_owned()]].concat(), subcommand.clone()));
        }
        next += 1;
    }
    all
}

fn help(words: &[String], option: &str) -> String {
    let output = veritar().args(words).arg(option).env("COLUMNS", "80").output().unwrap();
    assert!(output.status.success(), "{words:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn short_help_fits_on_one_screen() {
    let mut problems = Vec::new();
    for (words, _) in commands() {
        let text = help(&words, "-h");
        let widest = text.lines().map(|line| line.chars().count()).max().unwrap();
        if text.lines().count() > 50 || widest > 80 {
            problems.push(format!("{words:?}: {} lines, {widest} columns", text.lines().count()));
        }
    }
    assert_eq!(problems, [""; 0]);
}

#[test]
fn the_top_level_help_lists_every_command_once() {
    let text = help(&[], "-h");
    for command in veritar::cli::command().get_subcommands().filter(|command| !command.is_hide_set()) {
        let name = command.get_name();
        let is_further = |line: &str| line.starts_with("Further") && line.split([' ', ',']).any(|word| word == name);
        let rows = text.lines().filter(|line| line.starts_with(&format!("  {name} ")) || is_further(line));
        assert_eq!(rows.count(), 1, "{}:\n{text}", command.get_name());
    }
}

#[test]
fn every_command_has_examples_that_the_parser_accepts() {
    let mut problems = Vec::new();
    for (words, command) in commands() {
        let text = command.get_after_help().map(ToString::to_string).unwrap_or_default().replace("\\\n", " ");
        let examples: Vec<&str> = text.lines().filter_map(|line| line.trim().strip_prefix("veritar ")).collect();
        if examples.is_empty() {
            problems.push(format!("{words:?} has no example"));
        }
        for example in examples {
            let typed = shlex::split(example).unwrap();
            let own = typed.into_iter().take_while(|word| ![">", "|", "<"].contains(&word.as_str()));
            let parsed = veritar::cli::command().try_get_matches_from(std::iter::once("veritar".to_owned()).chain(own));
            if let Err(error) = parsed
                && error.use_stderr()
            {
                problems.push(format!("{example}: {error}"));
            }
        }
    }
    assert_eq!(problems, [""; 0]);
}

#[test]
fn every_json_format_has_both_names() {
    for (words, command) in commands() {
        let Some(format) = command.get_arguments().find(|option| option.get_long() == Some("format")) else { continue };
        let has = |name: &str| format.get_possible_values().iter().any(|value| value.get_name() == name);
        assert_eq!(has("json"), has("jsonl"), "{words:?}");
    }
}

#[test]
fn help_uses_the_terms_of_the_glossary() {
    for (words, _) in commands() {
        let text = help(&words, "--help").to_lowercase();
        for word in ["folder", "judge", " mend", "family", "beside", "<seconds>", "<days>"] {
            assert!(!text.contains(word), "{words:?} says {word:?}");
        }
    }
}

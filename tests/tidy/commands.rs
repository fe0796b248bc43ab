//! Writes `docs/reference/commands.md` from the definitions that `--help` uses.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use clap::{Arg, Command};

/// Options that this many commands have are described once.
const COMMON: usize = 3;

/// `command` and all its subcommands, except hidden ones.
fn with_subcommands(command: &Command) -> Vec<&Command> {
    let subcommands = command.get_subcommands().filter(|command| !command.is_hide_set());
    std::iter::once(command).chain(subcommands.flat_map(with_subcommands)).collect()
}

fn name(argument: &Arg) -> String {
    let values: Vec<String> =
        argument.get_value_names().unwrap_or_default().iter().map(|name| format!("<{name}>")).collect();
    let takes_value = argument.get_action().takes_values();
    let value = if takes_value && !values.is_empty() { values.join(" ") } else { String::new() };
    let flags =
        [argument.get_short().map(|short| format!("-{short}")), argument.get_long().map(|long| format!("--{long}"))];
    let flags: Vec<String> = flags.into_iter().flatten().collect();
    format!("{} {value}", flags.join(", ")).trim().to_owned()
}

/// Puts a paragraph on one line, and ends it with a full stop. The first paragraph of a help text has none.
fn sentence(paragraph: &str) -> String {
    let line = paragraph.split_whitespace().collect::<Vec<&str>>().join(" ");
    if line.ends_with(['.', ':']) { line } else { format!("{line}.") }
}

/// A list item with everything that `--help` says about an option.
fn item(argument: &Arg) -> String {
    let help = argument.get_long_help().or(argument.get_help()).map(ToString::to_string).unwrap_or_default();
    let mut sentences: Vec<String> = help.split_terminator("\n\n").map(sentence).collect();
    let mut add = |title: &str, values: Vec<String>| {
        if !values.is_empty() {
            sentences.push(format!("{title}: {}.", values.join(", ")));
        }
    };
    if argument.get_action().takes_values() {
        let code = |text: &str| format!("`{text}`");
        if !argument.is_hide_possible_values_set() {
            let values = argument.get_possible_values();
            add(
                "Values",
                values.iter().filter(|value| !value.is_hide_set()).map(|value| code(value.get_name())).collect(),
            );
        }
        if !argument.is_hide_default_value_set() {
            add("Default", argument.get_default_values().iter().map(|value| code(&value.to_string_lossy())).collect());
        }
    }
    add("Environment", argument.get_env().iter().map(|name| format!("`{}`", name.to_string_lossy())).collect());
    format!("- `{}`: {}\n", name(argument), sentences.join(" "))
}

/// The list item of each common option, by its long name. If commands describe an option differently, only the most
/// frequent description is common.
fn common_items(arguments: impl Iterator<Item = Arg>) -> BTreeMap<String, String> {
    let mut uses: BTreeMap<String, BTreeMap<String, usize>> = BTreeMap::new();
    for argument in arguments {
        if let Some(long) = argument.get_long() {
            *uses.entry(long.to_owned()).or_default().entry(item(&argument)).or_default() += 1;
        }
    }

    let mut common = BTreeMap::new();
    for (long, items) in uses {
        let (item, count) = items.into_iter().max_by_key(|(_, count)| *count).unwrap();
        if count >= COMMON {
            common.insert(long, item);
        }
    }
    common
}

/// Writes the text that follows the options in `--help`. All examples go into one fenced block.
fn write_after_help(page: &mut String, after_help: &str) {
    let after_help = after_help.strip_prefix("Examples:\n").unwrap_or(after_help);
    let (examples, prose): (Vec<&str>, Vec<&str>) =
        after_help.split_terminator("\n\n").partition(|paragraph| paragraph.starts_with("  "));

    if !examples.is_empty() {
        let examples = examples.join("\n\n");
        let lines: Vec<&str> = examples.lines().map(|line| line.strip_prefix("  ").unwrap_or(line)).collect();
        write!(page, "\n```text\n{}\n```\n", lines.join("\n")).unwrap();
    }
    for paragraph in prose {
        write!(page, "\n{paragraph}\n").unwrap();
    }
}

#[test]
fn commands_page_is_up_to_date() {
    let veritar = veritar::cli::command();
    let commands = with_subcommands(&veritar);
    let arguments = |command: &Command| -> Vec<Arg> {
        let all = command.get_arguments().filter(|argument| !argument.is_hide_set());
        all.filter(|argument| !matches!(argument.get_id().as_str(), "help" | "version")).cloned().collect()
    };
    let common_items = common_items(commands.iter().flat_map(|command| arguments(command)));
    let is_common =
        |argument: &Arg| argument.get_long().and_then(|long| common_items.get(long)) == Some(&item(argument));

    let mut page = String::from(
        "# Commands and options\n\n`veritar COMMAND --help` shows the same text in a terminal.\n\n| command | purpose |\n|---|---|\n",
    );
    for command in commands.iter().skip(1) {
        let name = command.get_bin_name().unwrap();
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        writeln!(page, "| [{name}](#{}) | {about} |", name.replace(' ', "-")).unwrap();
    }
    for command in commands.iter().skip(1) {
        let about = command.get_long_about().or(command.get_about()).map(ToString::to_string).unwrap_or_default();
        let usage = (*command).clone().render_usage().to_string();
        let usage = usage.trim_start_matches("Usage: ").split_whitespace().collect::<Vec<&str>>().join(" ");
        write!(page, "\n## {}\n\n`{usage}`\n", command.get_bin_name().unwrap()).unwrap();
        for paragraph in about.split("\n\n") {
            write!(page, "\n{}.\n", paragraph.trim_end_matches('.')).unwrap();
        }
        let after_help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
        write_after_help(&mut page, &after_help);
        let (common, own): (Vec<Arg>, Vec<Arg>) = arguments(command).into_iter().partition(is_common);
        if !own.is_empty() {
            page.push('\n');
            own.iter().for_each(|argument| page.push_str(&item(argument)));
        }
        let names: Vec<String> =
            common.iter().map(|argument| format!("`--{}`", argument.get_long().unwrap())).collect();
        if !names.is_empty() {
            write!(page, "\n[Common options](#common-options): {}\n", names.join(", ")).unwrap();
        }
    }
    page.push_str("\n## Common options\n\n");
    let mut written: Vec<String> = Vec::new();
    for argument in commands.iter().flat_map(|command| arguments(command)).filter(is_common) {
        let item = item(&argument);
        if !written.contains(&item) {
            page.push_str(&item);
            written.push(item);
        }
    }
    super::check_page("commands.md", &page);
}

//! Each kind of input has one reader, so it means the same wherever a user gives it.

mod lists;
mod paths;
mod patterns;
mod printed_times;
mod values;

use clap::{Arg, Command};

/// Returns every option that takes a value, with the words of its command.
fn all_options() -> Vec<(Vec<String>, Command, Arg)> {
    let mut options = Vec::new();
    let mut commands = vec![(Vec::new(), veritar::cli::command())];
    while let Some((words, command)) = commands.pop() {
        let takes_value = |option: &&Arg| option.get_long().is_some() && option.get_action().takes_values();
        for option in command.get_arguments().filter(takes_value).filter(|option| !option.is_hide_set()) {
            options.push((words.clone(), command.clone(), option.clone()));
        }
        for inner in command.get_subcommands() {
            commands.push(([words.clone(), vec![inner.get_name().to_owned()]].concat(), inner.clone()));
        }
    }
    options
}

fn value_name(option: &Arg) -> &str {
    option.get_value_names().and_then(<[_]>::first).map_or("", |name| name.as_str())
}

//! `veritar completions`: generates scripts with which shells complete commands, options and values.
//!
//! clap_complete generates them from the same definitions as `--help`. This module adds values that clap does not know,
//! such as finding codes and rule sets.

use std::fmt::Write as _;
use std::io::Write as _;

use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Arg, Args as ClapArgs, Command, ValueHint};
use clap_complete::Shell;
use veritar_core::code;
use veritar_rule::built_in_rules;

use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

const EXAMPLES: &str = "\
Examples:
  # Install the script for bash, zsh or fish
  veritar completions bash > ~/.local/share/bash-completion/completions/veritar
  veritar completions zsh > ~/.zfunc/_veritar
  veritar completions fish > ~/.config/fish/completions/veritar.fish";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Completions {
    /// The shell to print the script for
    #[arg(value_name = "SHELL", ignore_case = true)]
    pub(crate) shell: Shell,
}

/// Prints the script. `veritar` is the definition of the whole command line.
pub(crate) fn run(args: &Completions, veritar: Command) -> Result<Exit, CliError> {
    let mut out = output::document();
    let written = out.write_all(script(veritar, args.shell).as_bytes()).and_then(|()| out.flush());
    written.map_err(|error| CliError::output(&error))?;
    Ok(Exit::Pass)
}

fn script(veritar: Command, shell: Shell) -> String {
    let commands: Vec<String> = veritar.get_subcommands().map(|command| command.get_name().to_owned()).collect();
    let mut command = with_values(veritar, shell, &commands);
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut command, "veritar", &mut script);
    let script = String::from_utf8_lossy(&script).into_owned();
    match shell {
        Shell::Bash => script + BASH_FILES,
        Shell::Zsh => with_zsh_values(&script),
        Shell::Fish => {
            let mut lines = String::new();
            fish_values(&command, &mut Vec::new(), &mut lines);
            script + &lines
        }
        _ => script,
    }
}

/// Replaces zsh's default completion for two kinds of options, which the script identifies by their value names.
fn with_zsh_values(script: &str) -> String {
    // `--rules ID|FILE` offers the built-in rule sets as well as files.
    let rule_sets_or_files = format!(":ID|FILE:{{compadd -- {}; _files}}'", names(rules()));
    // `--report FORMAT=PATH` offers files after the `=`.
    let files_after_format = ":FORMAT=PATH:{compset -P \"*=\" && _files}'";
    script.replace(":ID|FILE:_default'", &rule_sets_or_files).replace(":FORMAT=PATH:_default'", files_after_format)
}

/// A wrapper for the generated bash function. Without it, bash offers options where files are expected, and no values
/// after `=`.
const BASH_FILES: &str = r#"
_veritar_or_files() {
    local option="$3" candidate candidates
    if [[ "$3" == "=" ]]; then
        option="${COMP_WORDS[COMP_CWORD-2]}"
    fi
    _veritar "$1" "$2" "$option"
    if [[ "$2" != -* ]]; then
        candidates=("${COMPREPLY[@]}")
        COMPREPLY=()
        for candidate in "${candidates[@]}"; do
            [[ "$candidate" == [-\<\[]* ]] || COMPREPLY+=("$candidate")
        done
    fi
}
complete -F _veritar_or_files -o bashdefault -o default veritar
"#;

/// Adds the values, files and directories that the arguments of `command` and its subcommands take. `commands` are the
/// names of all commands of veritar.
fn with_values(command: Command, shell: Shell, commands: &[String]) -> Command {
    let name = command.get_name().to_owned();
    let command = command.mut_args(|arg| match (name.as_str(), arg.get_id().as_str()) {
        ("explain", "code") => one_of(arg, code::ALL.iter().map(|code| PossibleValue::new(code.id).help(code.title))),
        ("show", "id") => one_of(arg, rule_sets().chain([PossibleValue::new("template")])),
        ("man", "command") => one_of(arg, commands.iter().cloned().map(PossibleValue::new)),
        // Bash offers files if no rule set matches.
        (_, "rules") if shell == Shell::Bash => one_of(arg, rules()),
        _ => with_path(arg),
    });
    without_hidden(command).mut_subcommands(|command| with_values(command, shell, commands))
}

/// Removes hidden subcommands, which clap_complete would otherwise offer.
fn without_hidden(command: Command) -> Command {
    if !command.get_subcommands().any(Command::is_hide_set) {
        return command;
    }
    Command::new(command.get_name().to_owned())
        .about(command.get_about().cloned().unwrap_or_default())
        .args(command.get_arguments())
        .subcommands(command.get_subcommands().filter(|command| !command.is_hide_set()))
}

fn one_of(arg: Arg, values: impl Iterator<Item = PossibleValue>) -> Arg {
    arg.value_parser(PossibleValuesParser::new(values))
}

/// Replaces the hint `AnyPath` with a hint for directories or files, because bash quotes completed names only for those
/// two hints.
fn with_path(arg: Arg) -> Arg {
    let names = arg.get_value_names().unwrap_or_default();
    match arg.get_value_hint() {
        ValueHint::AnyPath if names.iter().any(|name| name == "DIRECTORY") => arg.value_hint(ValueHint::DirPath),
        ValueHint::AnyPath => arg.value_hint(ValueHint::FilePath),
        _ => arg,
    }
}

fn rule_sets() -> impl Iterator<Item = PossibleValue> {
    built_in_rules().iter().map(|set| PossibleValue::new(set.id()).help(set.title()))
}

/// Returns the values of `--rules` other than files.
fn rules() -> impl Iterator<Item = PossibleValue> {
    std::iter::once(PossibleValue::new("auto")).chain(rule_sets())
}

fn names(values: impl Iterator<Item = PossibleValue>) -> String {
    values.map(|value| value.get_name().to_owned()).collect::<Vec<_>>().join(" ")
}

/// Writes the completions that clap_complete leaves out for fish: the values of positional arguments, and those of
/// `--rules`.
fn fish_values(command: &Command, path: &mut Vec<String>, lines: &mut String) {
    let condition = match &path[..] {
        [] => String::new(),
        [first] => format!("__fish_veritar_using_subcommand {first}"),
        [first, rest @ ..] => {
            format!("__fish_veritar_using_subcommand {first}; and __fish_seen_subcommand_from {}", rest.join(" "))
        }
    };
    let mut write = |options: &str, values: String| {
        // Writing to a string cannot fail.
        let _ = writeln!(lines, "complete -c veritar -n \"{condition}\" {options} -a \"{values}\"");
    };
    for arg in command.get_arguments() {
        if arg.get_id() == "rules" {
            write("-l rules -r", names(rules()));
        } else if arg.is_positional() && !arg.get_possible_values().is_empty() {
            write("-f", names(arg.get_possible_values().into_iter()));
        }
    }
    for subcommand in command.get_subcommands() {
        path.push(subcommand.get_name().to_owned());
        fish_values(subcommand, path, lines);
        path.pop();
    }
}

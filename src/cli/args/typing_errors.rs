//! Improves the errors of the command-line parser. It suggests the right spelling for commands and options that do not
//! exist but whose meaning is clear, and it keeps secrets out of the message.

use std::ffi::OsString;
use std::io::{self, IsTerminal as _};
use std::path::Path;
use veritar_core::{PrintedCommand, without_url_secrets};

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Command};

/// Names that other programs have for a command, and what to run instead.
const COMMANDS: [(&[&str], &str); 6] = [
    (&["check", "test", "validate", "scan"], "to verify archives, run `veritar verify PATH`"),
    (&["unpack", "untar", "export", "x"], "to extract files, run `veritar extract ARCHIVE --to DIRECTORY`"),
    (&["version"], "run `veritar --version`"),
    (&["info", "du", "stat", "inspect"], "to describe an archive, run `veritar show PATH`"),
    (&["ls"], "to list the members, run `veritar list ARCHIVE`"),
    (&["create", "save"], "to make a backup, run `veritar backup`"),
];

/// The prefix of options such as `--password`. No option of veritar takes the secret itself, because all users of the
/// machine can see a command line.
const PASSWORD_OPTION_PREFIX: &str = "--pass";

/// The names that other programs have for the option that turns a warning off.
const SILENCING_OPTIONS: [&str; 5] = ["--ignore", "--silence", "--suppress", "--disable", "--no-warn"];

/// Names that suggest an option of veritar, with the options that a command may have for them.
const SYNONYMS: [(&str, &[&str]); 8] = [
    ("keep", &["keep-last"]),
    ("keep-days", &["keep-within"]),
    ("wait", &["merge-timeout", "wait-for-backup"]),
    ("exclude", &["exclude-path"]),
    ("ignore", &["ignore-cluster", "ignore-property"]),
    ("name", &["archive-name"]),
    ("via-folder", &["via-directory"]),
    ("patience", &["stall-timeout"]),
];

/// Returns the option that the unknown one in `error` suggests, among those of the subcommand that `words` name.
pub(crate) fn synonym_in(error: &clap::Error, words: &[OsString], all: &Command) -> Option<&'static str> {
    let Some(ContextValue::String(typed)) = error.get(ContextKind::InvalidArg) else { return None };
    synonym(typed.strip_prefix("--")?, chosen(all, words))
}

fn synonym(name: &str, command: &Command) -> Option<&'static str> {
    let (_, options) = SYNONYMS.iter().find(|(known, _)| *known == name)?;
    options.iter().copied().find(|option| option_of(command, option).is_some())
}

/// Adds a suggestion to the error about an unknown command or option.
pub(crate) fn with_suggestion(mut error: clap::Error, words: &[OsString], all: &Command) -> clap::Error {
    let typed = |kind| match error.get(kind) {
        Some(ContextValue::String(typed)) => Some(typed.clone()),
        _ => None,
    };
    if let Some(command) = typed(ContextKind::InvalidSubcommand) {
        let known = COMMANDS.iter().find(|(names, _)| names.contains(&&*command)).map(|(_, tip)| *tip);
        let archive =
            || Path::new(&command).exists().then_some("to verify an archive or a directory, run `veritar verify PATH`");
        let is_backup = words.iter().take_while(|word| **word != *command).any(|word| word == "backup");
        let is_path = command.contains('/') || Path::new(&command).exists();
        let backup_files = PrintedCommand::new("backup files").path(&command);
        let files = (is_backup && is_path).then(|| format!("run `{backup_files}`, with --to and the target directory"));
        if let Some(tip) = files.or_else(|| known.or_else(archive).map(str::to_owned)) {
            error.remove(ContextKind::SuggestedSubcommand);
            error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
        }
    } else if error.kind() == ErrorKind::UnknownArgument
        && let Some(tip) = typed(ContextKind::InvalidArg).and_then(|option| tip_for_option(&option, chosen(all, words)))
    {
        // The usage line would show the option with the most similar name, which is not the one to recommend.
        error.remove(ContextKind::Usage);
        error.remove(ContextKind::SuggestedArg);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    } else if error.kind() == ErrorKind::MissingRequiredArgument
        && let name @ ("verify" | "list" | "show") = chosen(all, words).get_name()
        && words.get(1).is_some_and(|first| first == name)
        && !io::stdin().is_terminal()
        && let Some(ContextValue::Strings(missing)) = error.get(ContextKind::InvalidArg)
        && missing.iter().any(|argument| !argument.starts_with('-'))
    {
        let tip = format!("to read the archive from standard input, run `veritar {name} -`");
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
}

/// Returns the innermost subcommand that `words` name.
fn chosen<'c>(mut command: &'c Command, words: &[OsString]) -> &'c Command {
    for word in words.iter().skip(1) {
        command = command.find_subcommand(word).unwrap_or(command);
    }
    command
}

/// Returns advice for an unknown option. It only recommends options that `command` has.
fn tip_for_option(typed: &str, command: &Command) -> Option<String> {
    let name = typed.strip_prefix("--")?;
    if let Some(option) = synonym(name, command) {
        let other_meaning = SILENCING_OPTIONS.contains(&typed) && option_of(command, "severity").is_some();
        let silencing = if other_meaning { "; to silence a warning, use `--severity CODE=info`" } else { "" };
        return Some(format!("use `--{option}`{silencing}"));
    }
    let formats = option_of(command, "format").map(Arg::get_possible_values).unwrap_or_default();
    if formats.iter().any(|format| format.get_name() == name) {
        return Some(format!("use `--format {name}`"));
    }

    let tip = if typed.starts_with(PASSWORD_OPTION_PREFIX) && option_of(command, "passphrase-file").is_some() {
        "put the passphrase into a file, and use '--passphrase-file'"
    } else if typed.starts_with(PASSWORD_OPTION_PREFIX) && command.has_subcommands() {
        "name the command first, and then its options"
    } else if typed.starts_with(PASSWORD_OPTION_PREFIX) {
        "this command decrypts nothing, so it needs no passphrase"
    } else if SILENCING_OPTIONS.contains(&typed) && option_of(command, "severity").is_some() {
        "to silence a warning, use `--severity CODE=info`"
    } else if name == "volumes" && matches!(command.get_name(), "verify" | "audit") {
        "check the volumes of `tar --multi-volume` with `veritar list FIRST --volumes NEXT…`"
    } else if name == "require" && command.get_name() == "audit" {
        "add `require = [\"PATH\"]` to the table of the series; `--print-config` drafts that table"
    } else {
        return None;
    };
    Some(tip.to_owned())
}

fn option_of<'c>(command: &'c Command, name: &str) -> Option<&'c Arg> {
    command.get_arguments().find(|option| option.get_long() == Some(name))
}

/// Hides passwords in the words of the command line that the error repeats.
pub(crate) fn without_secrets(mut error: clap::Error) -> clap::Error {
    for kind in [ContextKind::InvalidValue, ContextKind::InvalidArg, ContextKind::InvalidSubcommand] {
        let Some(ContextValue::String(typed)) = error.get(kind) else { continue };
        let safe = without_url_secrets(typed);
        if safe != *typed {
            error.insert(kind, ContextValue::String(safe));
            // A tip can repeat the word.
            error.remove(ContextKind::Suggested);
        }
    }
    error
}

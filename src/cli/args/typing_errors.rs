//! Improves the errors of the command-line parser. It suggests the right spelling for commands and options that do not
//! exist but whose meaning is clear, and it keeps secrets out of the message.

use std::path::Path;

use clap::error::{ContextKind, ContextValue};

use crate::cli::terminal::url_secrets::without_url_secrets;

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

/// Adds a suggestion to the error about an unknown command or option.
pub(crate) fn with_suggestion(mut error: clap::Error, words: &[std::ffi::OsString]) -> clap::Error {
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
        let files = (is_backup && is_path).then(|| {
            format!(
                "run `veritar backup files {} --to DIRECTORY`",
                veritar_core::escaped_message(&veritar_core::shell_quoted(&command))
            )
        });
        if let Some(tip) = files.or_else(|| known.or_else(archive).map(str::to_owned)) {
            error.remove(ContextKind::SuggestedSubcommand);
            error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
        }
    } else if typed(ContextKind::InvalidArg).is_some_and(|option| option.starts_with(PASSWORD_OPTION_PREFIX)) {
        // The usage line would show the option with the most similar name, which is not the one to recommend.
        error.remove(ContextKind::Usage);
        let suggested = ContextValue::String("--passphrase-file".to_owned());
        error.insert(ContextKind::SuggestedArg, suggested);
    } else if typed(ContextKind::InvalidArg).is_some_and(|option| SILENCING_OPTIONS.contains(&&*option))
        && words.iter().any(|word| ["verify", "audit", "backup"].iter().any(|command| word == command))
    {
        error.remove(ContextKind::Usage);
        error.remove(ContextKind::SuggestedArg);
        let tip = "to silence a warning, use `--severity CODE=info`";
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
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

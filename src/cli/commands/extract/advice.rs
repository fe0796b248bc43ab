//! Chooses the command that gets the data after an extraction has failed.

use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Area, Finding, escaped_message, shell_quoted};
use veritar_verify::Outcome;

use super::ExtractArgs;

#[derive(Default)]
pub(super) struct Advice {
    pub(super) sentence: &'static str,
    pub(super) command: Option<String>,
}

impl Advice {
    pub(super) fn after_failure(args: &ExtractArgs, outcome: &Outcome) -> Self {
        let has_error = |test: fn(&Finding) -> bool| {
            outcome.findings.iter().any(|finding| finding.severity == Severity::Error && test(finding))
        };
        let without_command = |sentence| Self { sentence, command: None };
        let sentence = if has_error(has_better_remedy) {
            return Self::default();
        } else if has_error(|error| error.code == &code::SALVAGE_UNPROVED) && !args.increments.is_empty() {
            return without_command("To use this repaired archive, add `--severity salvage/unproved=warning`.");
        } else if has_error(is_salvageable) && !args.increments.is_empty() {
            return without_command("Run `veritar repair` on this archive, and use the new file in its place.");
        } else if args.salvage {
            return Self::default();
        } else if has_error(is_salvageable) {
            "To get what can be recovered, add --salvage."
        } else if has_error(|error| [&code::EXTRACT_REFUSED, &code::EXTRACT_CHAIN_GAP].contains(&error.code)) {
            "To get all other members, add --salvage."
        } else if has_error(|error| error.code == &code::SOURCE_REJECTED) && args.increments.is_empty() {
            "To get what the failed backup has written, add --salvage."
        } else if has_error(is_unknown_content) {
            "To get the decoded content as it is, add --salvage."
        } else {
            return Self::default();
        };
        if !args.reading.inside.is_empty() {
            return without_command("Write out the inner archive with `veritar cat`, and salvage that file.");
        }
        Self { sentence, command: command_with_salvage(args) }
    }
}

/// Whether the error's own fix gets all data, such as naming the first part.
fn has_better_remedy(error: &Finding) -> bool {
    error.fix.is_some() && [&code::VOLUME_PART_MISSING, &code::EXTRACT_REFUSED].contains(&error.code)
}

fn is_unknown_content(error: &Finding) -> bool {
    error.location.depth.0 > 0
        && [&code::SOURCE_UNRECOGNISED, &code::SOURCE_NO_ARCHIVE, &code::SOURCE_OTHER_ARCHIVE].contains(&error.code)
}

fn is_salvageable(error: &Finding) -> bool {
    let is_damage = error.code.on_error == OnError::Fail && Area::of(error.code).is_salvageable();
    let other_codes = [
        &code::SOURCE_DIGEST,
        &code::CHECKSUM_MISMATCH,
        &code::TAR_ZEROS_AT_END,
        &code::SALVAGE_UNPROVED,
        &code::TAR_UNSUPPORTED_TYPE,
        &code::ZIP_UNSUPPORTED,
    ];
    (is_damage && error.code != &code::TAR_NO_MEMBERS) || other_codes.contains(&error.code)
}

/// Returns the command line with `--salvage`, unless it reads a pipe or may contain a secret.
fn command_with_salvage(args: &ExtractArgs) -> Option<String> {
    let mut words: Vec<String> =
        std::env::args_os().skip(1).map(|word| word.into_string().ok()).collect::<Option<_>>()?;
    let may_have_secret = |word: &String| {
        (word.contains("://") && word.contains(['@', '?'])) || (word.starts_with("--") && word.contains("-command"))
    };
    if !args.archive.can_be_read_again() || words.iter().any(may_have_secret) {
        return None;
    }
    words.insert(words.iter().position(|word| word == "--").unwrap_or(words.len()), "--salvage".to_owned());
    let words: Vec<String> = words.iter().map(|word| escaped_message(&shell_quoted(word))).collect();
    Some(format!("veritar {}", words.join(" ")))
}

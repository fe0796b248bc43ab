//! Chooses the command that gets the data after an extraction has failed.

use veritar_core::code::{self, Severity};
use veritar_core::{Finding, PrintedCommand, Rescue, is_salvageable};
use veritar_report::{failed_digests, rescue_command};
use veritar_verify::Extraction;

use super::ExtractArgs;

/// What the user has asked for.
pub(super) struct Attempt<'a> {
    pub(super) args: &'a ExtractArgs,
    pub(super) typed: PrintedCommand,
    /// The members that lead to the inner archive, from `--inside` and from the paths.
    pub(super) inside: &'a [Vec<u8>],
}

#[derive(Default)]
pub(super) struct Advice {
    pub(super) sentence: &'static str,
    pub(super) command: Option<PrintedCommand>,
}

impl Advice {
    pub(super) fn after_failure(attempt: &Attempt<'_>, extraction: &Extraction) -> Self {
        let (args, outcome) = (attempt.args, &extraction.outcome);
        let has_error = |test: fn(&Finding) -> bool| {
            outcome.findings.iter().any(|finding| finding.severity == Severity::Error && test(finding))
        };
        let is_damaged = has_error(|error| is_salvageable(error.code));
        let typed = attempt.typed.clone();
        let sentence = if has_error(has_better_remedy) {
            return Self::default();
        } else if has_error(|error| error.code == &code::SALVAGE_UNPROVED) && !args.increments.is_empty() {
            let command = Some(typed.option("--severity", "salvage/unproved=warning"));
            return Self { sentence: "To use this repaired archive, run:", command };
        } else if is_damaged && !args.increments.is_empty() {
            let damaged = args.increments.iter().find(|archive| archive.name() == outcome.source);
            let command = rescue_command(
                Rescue::Repair,
                damaged.unwrap_or(&args.archive),
                &[],
                &args.reading.opening(),
                &failed_digests(outcome),
            );
            return Self {
                sentence: "Leave out this archive and the later ones, or repair it and use the new file in its place:",
                command: Some(command),
            };
        } else if is_damaged && !attempt.inside.is_empty() && outcome.source != args.archive.name() {
            let command = rescue_command(Rescue::Salvage, &args.archive, attempt.inside, &args.reading.opening(), &[]);
            return Self {
                sentence: "To get what can be recovered from the inner archive, run:",
                command: Some(command),
            };
        } else if args.salvage {
            return Self::default();
        } else if is_damaged {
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
        Self { sentence, command: Some(typed.flag("--salvage")) }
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

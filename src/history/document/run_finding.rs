//! The findings about a backup run, as opposed to those about its archive. None of them rejects the archive.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Receipt;
use crate::baseline::ItemChoices;

const BACKGROUND_PROCESS: &str = "background process";

/// A longer word in a log is an identifier.
const MAX_WORD_BYTES: usize = 20;

/// The kind of a finding about a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub enum RunCode {
    /// The archive is intact, but the program may not have written all data.
    #[serde(rename = "run/may-be-incomplete")]
    MayBeIncomplete,
    /// The archive may have a mixture of the old and the new content of a file.
    #[serde(rename = "run/file-changed")]
    FileChanged,
    /// A file or one of its attributes was not stored.
    #[serde(rename = "run/file-skipped")]
    FileSkipped,
    /// The comparison with earlier backups, or their deletion, needs attention.
    #[serde(rename = "run/retention")]
    Retention,
    /// Anything else.
    #[serde(rename = "run/advice", other)]
    Advice,
}

/// A warning or a note about a run. It is new unless the last good backup had one with the same code and subject.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunFinding {
    /// Its kind.
    pub code: RunCode,
    /// The subject of the finding, such as a file. Earlier releases may have none, and the message is then the subject.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    subject: Option<String>,
    /// The text for the user.
    pub message: String,
    /// Whether it needs no attention.
    #[serde(default, skip_serializing_if = "std::ops::Not::not", rename = "note")]
    pub is_note: bool,
    /// Whether a changed file was proved to be rewritten while it was read. That makes the backup not ready.
    #[serde(default, skip_serializing_if = "std::ops::Not::not", rename = "torn")]
    pub is_torn: bool,
    /// The decision with `veritar series` that the message advises. Once it is made, the warning is no longer shown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answer: Option<Answer>,
}

/// A decision about the archive with this name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Answer {
    /// It is a full backup.
    Full(String),
    /// It may be deleted.
    Expire(String),
}

impl RunFinding {
    /// Creates a warning whose message may vary from run to run.
    pub fn new(code: RunCode, subject: impl Into<String>, message: String) -> Self {
        Self { code, subject: Some(subject.into()), message, is_note: false, is_torn: false, answer: None }
    }

    /// Creates a warning about the earlier backups.
    pub fn retention(subject: impl Into<String>, message: String) -> Self {
        Self::new(RunCode::Retention, subject, message)
    }

    /// Marks the warning as settled once the user says that `archive` is a full backup.
    #[must_use]
    pub fn unless_full(self, archive: &str) -> Self {
        Self { answer: Some(Answer::Full(archive.to_owned())), ..self }
    }

    /// Warns that a process with an unknown exit code had the output open.
    pub fn unchecked_writer(message: &str) -> Self {
        Self::new(RunCode::MayBeIncomplete, BACKGROUND_PROCESS, message.to_owned())
    }

    /// Warns that a program has logged `count` errors like the one in `line`.
    pub fn logged_error(line: &str, count: usize) -> Self {
        let errors = if count == 1 { "1 error".to_owned() } else { format!("{count} errors, of which the last is") };
        let message = format!("the command succeeded but logged {errors}: {line}; see `ran` in the receipt");
        Self::new(RunCode::MayBeIncomplete, Self::stable_words(line), message)
    }

    /// Returns the words of a message that stay the same from night to night.
    pub fn stable_words(line: &str) -> String {
        let words = line.split(|character: char| !character.is_alphanumeric() && character != '-');
        let is_stable = |word: &&str| (1..=MAX_WORD_BYTES).contains(&word.len()) && !word.contains(char::is_numeric);
        words.filter(is_stable).collect::<Vec<_>>().join(" ")
    }

    /// Returns what the finding is about.
    pub fn subject(&self) -> &str {
        self.subject.as_ref().unwrap_or(&self.message)
    }

    /// Whether `other` has the same code and subject.
    pub fn repeats(&self, other: &Self) -> bool {
        let is_same = match (&self.subject, &other.subject) {
            (Some(own), Some(other)) => own == other,
            _ => self.message == other.message,
        };
        self.code == other.code && is_same
    }

    /// Whether it comes from [`Self::unchecked_writer`].
    pub fn is_about_unchecked_writer(&self) -> bool {
        (self.code, self.subject()) == (RunCode::MayBeIncomplete, BACKGROUND_PROCESS)
    }

    /// Whether it is about a torn file that matters.
    pub fn is_unaccepted_tear(&self, choices: &ItemChoices) -> bool {
        self.is_torn && !self.is_note && !choices.accepts_path(self.subject())
    }

    /// Whether anyone who restores the archive should know it.
    pub fn is_about_data(&self) -> bool {
        matches!(self.code, RunCode::MayBeIncomplete | RunCode::FileChanged) && !self.is_note
    }
}

impl From<String> for RunFinding {
    /// Creates advice. A count or a duration in it, as in "took 45 seconds", is no part of its subject.
    fn from(message: String) -> Self {
        let words: Vec<&str> = message.split(' ').filter(|word| word.parse::<u64>().is_err()).collect();
        Self::new(RunCode::Advice, words.join(" "), message)
    }
}

impl Receipt {
    /// Adds a finding, unless it is there already. A plain text is advice.
    pub fn add_warning(&mut self, finding: impl Into<RunFinding>) {
        let finding = finding.into();
        if self.run_findings.contains(&finding) {
            return;
        }
        if !finding.is_note {
            self.warnings.push(finding.message.clone());
        }
        self.run_findings.push(finding);
    }

    /// Returns the findings that are [about the data](RunFinding::is_about_data).
    pub fn data_findings(&self) -> Vec<RunFinding> {
        self.run_findings.iter().filter(|finding| finding.is_about_data()).cloned().collect()
    }
}

//! Defines the *policies* in `[archive]`: keys such as `encryption`, whose value is a word that selects a severity.

use veritar_core::code::{Code, Severity};

/// The words that a policy accepts, each with the severity that it selects. `None` switches the check off.
type PolicyWords = &'static [(&'static str, Option<Severity>)];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PolicyKey {
    Encryption,
    EndMarker,
    TrailingData,
    Unique,
    Paths,
}

impl PolicyKey {
    pub(crate) const ALL: [Self; 5] =
        [Self::Encryption, Self::EndMarker, Self::TrailingData, Self::Unique, Self::Paths];

    /// Returns the policies that produce findings of `code`. If all of them are off, the code is never reported.
    pub(crate) fn of_code(code: &Code) -> &'static [Self] {
        match code.id {
            "rule/not-encrypted" => &[Self::Encryption],
            "rule/archive-form" => &[Self::EndMarker, Self::TrailingData],
            "entry/duplicate" => &[Self::Unique],
            "entry/unsafe-path" | "entry/written-outside" | "entry/link-outside" => &[Self::Paths],
            _ => &[],
        }
    }

    /// Returns the key as it is written in a rule file.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Encryption => "encryption",
            Self::EndMarker => "end-marker",
            Self::TrailingData => "trailing-data",
            Self::Unique => "unique",
            Self::Paths => "paths",
        }
    }

    pub(crate) fn words(self) -> PolicyWords {
        const ERROR: Option<Severity> = Some(Severity::Error);
        const WARNING: Option<Severity> = Some(Severity::Warning);
        match self {
            Self::Encryption => &[("required", ERROR), ("recommended", WARNING), ("not-needed", None)],
            Self::EndMarker => &[("required", ERROR), ("recommended", WARNING)],
            Self::TrailingData => &[("forbidden", ERROR), ("reported", None)],
            Self::Unique => &[("true", ERROR), ("warn", WARNING), ("false", None)],
            Self::Paths => &[("safe", ERROR), ("warn", WARNING), ("any", None)],
        }
    }
}

//! Names the places at which the text of a truncated dump can break off.

/// The place at which a dump breaks off, if it does not end between two statements.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cutoff {
    InStatement,
    InComment,
    InQuotes,
    InRows,
    InRoutine,
    BeforeFirstStatement,
}

impl Cutoff {
    /// Returns the words that follow "it ends" in a message.
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::InStatement => "inside a statement",
            Self::InComment => "inside a comment",
            Self::InQuotes => "inside quotes",
            Self::InRows => "inside the rows of a table",
            Self::InRoutine => "inside a routine",
            Self::BeforeFirstStatement => "before its first statement",
        }
    }
}

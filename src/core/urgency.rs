//! Says which warnings a quiet audit prints.

use crate::code::{self, Code};

/// How much attention a warning needs. The table of codes must state it for each code that is a warning by default.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Urgency {
    /// Healthy backups can have the warning every night, so it is not printed.
    Routine,
    /// A job has gone wrong. With stored results, a lasting warning is only repeated once a week.
    Alarm,
    /// Data may have been lost, so the warning is printed on every run.
    Loss,
}

impl Urgency {
    /// Returns the urgency of a warning with this code. A user who lowers an error to a warning has accepted it, unless
    /// the table says otherwise.
    pub fn of(code: &Code) -> Self {
        code::URGENCIES.iter().find(|(id, _)| *id == code.id).map_or(Self::Routine, |(_, urgency)| *urgency)
    }
}

//! Checks the rehearsals of a series, or of a part of a cluster.

use veritar_core::code::{self, Severity};
use veritar_core::{Finding, Location, human_duration};
use veritar_history::document::{LastRehearsal, Overall};

use crate::options::AuditOptions;

/// The last rehearsal of an archive.
pub(crate) struct Rehearsed<'a> {
    /// The name of the archive, as messages show it.
    pub(crate) name: String,
    pub(crate) rehearsal: &'a LastRehearsal,
}

impl Rehearsed<'_> {
    fn failure(&self) -> Option<Finding> {
        let date = self.rehearsal.started.strftime("%Y-%m-%d");
        let message = format!("the rehearsal of {} on {date} failed", self.name);
        let has_failed = self.rehearsal.verdict != Overall::Pass;
        has_failed.then(|| Finding::new(&code::AUDIT_REHEARSAL_FAILED, Location::whole(), message))
    }
}

/// Checks the rehearsal of the `newest` archive, and the `last` rehearsal of any archive.
pub(crate) fn check_rehearsals(
    newest: Option<Rehearsed<'_>>,
    last: Option<Rehearsed<'_>>,
    options: &AuditOptions,
) -> Option<Finding> {
    if let Some(failure) = newest.and_then(|newest| newest.failure()) {
        return Some(failure);
    }
    if let Some(failure) = last.as_ref().and_then(Rehearsed::failure) {
        let why = "The backup that would be restored now may have the same defect.";
        return Some(failure.with_why(why).with_severity(Severity::Warning));
    }

    let max_age = options.max_rehearsal_age?;
    let Some(last) = last else {
        return Some(Finding::new(
            &code::AUDIT_NOT_REHEARSED,
            Location::whole(),
            "no backup was restored in a rehearsal",
        ));
    };
    let age = options.restore_time.duration_since(last.rehearsal.started);
    let message = format!("the last rehearsal was {} ago", human_duration(age.as_secs()));
    (age > max_age).then(|| Finding::new(&code::AUDIT_REHEARSAL_OLD, Location::whole(), message))
}

//! Knows which options are on the command line. Only those warn if they have no effect, because a setting from the
//! configuration or the environment serves many commands.

use std::collections::BTreeSet;

use crate::cli::terminal::output;

/// The long names of the options that the user has typed.
pub(crate) struct TypedOptions(pub(super) BTreeSet<String>);

impl TypedOptions {
    pub(crate) fn has(&self, name: &str) -> bool {
        self.0.contains(name)
    }

    /// Warns that each of these options has no effect in this `situation`. A quiet job must not send mail for that.
    pub(crate) fn warn_of_no_effect(&self, names: &[&str], situation: &str) {
        for name in names.iter().filter(|name| self.has(name) && !self.has("quiet")) {
            output::print_warning(&format!("--{name} has no effect {situation}"));
        }
    }
}

//! Passes required patterns to an inner archive, and its matches back to the outer one.

use veritar_core::{ArchiveCondition, Place, escaped, normalized};
use veritar_history::stable_path;
use veritar_rule::RequiredPattern;

/// Whether an archive has a file with content that matches a pattern.
#[derive(Clone)]
pub(super) enum Presence {
    /// It has one. The text is the pattern, with its directory if it is only a name.
    Present(String),
    /// Only an inner archive has one. The text is the pattern that would match it.
    Deeper(String),
    Absent,
    /// The place where it would be was not read completely.
    Unknown,
}

/// The result for one pattern of the outer archive.
pub(crate) struct InnerMatch {
    /// The pattern as it was typed.
    pub(super) pattern: String,
    pub(super) presence: Presence,
}

/// The patterns to look for in one inner archive.
pub(crate) struct InnerRequirements {
    /// A pattern for the path of the inner archive in every backup.
    archive: String,
    requirements: Vec<InnerRequirement>,
}

struct InnerRequirement {
    outer_pattern: String,
    pattern: RequiredPattern,
    /// Whether the outer pattern names this archive. Any other archive may be an old copy, and so does not count.
    is_named: bool,
}

impl InnerRequirements {
    pub(crate) fn new(outer_patterns: &[RequiredPattern], path: &[u8]) -> Self {
        let mut requirements = Vec::new();
        for outer in outer_patterns {
            let outer_pattern = outer.as_str().to_owned();
            requirements.push(match outer.inside(&normalized(path)) {
                Some(rest) => InnerRequirement { outer_pattern, pattern: rest.clone(), is_named: true },
                None => InnerRequirement { outer_pattern, pattern: outer.clone(), is_named: false },
            });
        }
        let archive =
            if requirements.is_empty() { String::new() } else { escaped(stable_path(path).as_bytes()).to_string() };
        Self { archive, requirements }
    }

    pub(crate) fn patterns(&self) -> Vec<RequiredPattern> {
        self.requirements.iter().map(|requirement| requirement.pattern.clone()).collect()
    }

    /// `presences` are the results for [`Self::patterns`], in an inner archive that is in `condition`.
    pub(super) fn matches(
        &self,
        presences: impl Iterator<Item = Presence>,
        condition: ArchiveCondition,
    ) -> Vec<InnerMatch> {
        let mut matches = Vec::new();
        for (requirement, presence) in self.requirements.iter().zip(presences) {
            let presence = match presence {
                Presence::Present(rest) if requirement.is_named => {
                    Presence::Present(format!("{}!{rest}", self.archive))
                }
                Presence::Present(rest) | Presence::Deeper(rest) => {
                    Presence::Deeper(format!("{}!{rest}", self.archive))
                }
                Presence::Absent | Presence::Unknown if !requirement.is_named => continue,
                Presence::Absent if condition.proves_absence(Place::Top) => Presence::Absent,
                Presence::Absent | Presence::Unknown => Presence::Unknown,
            };
            matches.push(InnerMatch { pattern: requirement.outer_pattern.clone(), presence });
        }
        matches
    }
}

//! Says where a rule set comes from, and when it applies.

use std::sync::Arc;

use veritar_core::known::rule_set;
use veritar_probe::fully_checked_file;

use crate::catalog::{self, ARCHIVE_ONLY, VENDOR_CHECKS, find_built_in, single_file_rules};
use crate::evaluation::RuleSelection;
use crate::named::candidate_rules;
use crate::set::RuleSet;

/// The part that a rule set has in one evaluation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// The user has named it, so it applies.
    Named,
    /// It applies if it is the best one to recognise the archive.
    Automatic,
    /// It applies beside the automatic selection; see `additions.rs`.
    Addition,
    /// It applies beside the named sets if it recognises the single file that is verified.
    SingleFile,
    /// It never applies, but the report says whether it is met; see `vendor_check.rs`.
    Observer,
}

/// The rule sets of one evaluation.
pub(crate) struct Candidates {
    pub(crate) sets: Vec<Arc<RuleSet>>,
    /// The role of each set.
    pub(crate) roles: Vec<Role>,
    /// The index of the set that applies if the automatic selection finds none.
    pub(crate) fallback: Option<usize>,
}

impl Candidates {
    pub(crate) fn new(given: &[Arc<RuleSet>], selection: RuleSelection) -> Self {
        let mut candidates = Self { sets: Vec::new(), roles: Vec::new(), fallback: None };
        for (index, set) in candidate_rules(given, selection).into_iter().enumerate() {
            let is_named = selection == RuleSelection::Named && index < given.len();
            let role = set.role.unwrap_or(if is_named { Role::Named } else { Role::Automatic });
            if selection == RuleSelection::AutoOrLast && index + 1 == given.len() {
                candidates.fallback = Some(candidates.sets.len());
            } else if role == Role::Automatic && !set.is_detectable() {
                continue;
            }
            candidates.add(set, role);
        }

        if candidates.sets.iter().any(|set| set.is_for_ucp_or_dtr()) {
            for set in VENDOR_CHECKS.into_iter().filter_map(find_built_in) {
                candidates.add(Arc::clone(set), Role::Observer);
            }
        }
        candidates
    }

    fn add(&mut self, set: Arc<RuleSet>, role: Role) {
        self.sets.push(set);
        self.roles.push(role);
    }

    /// Whether the set at `index` may apply without recognising the archive.
    pub(crate) fn needs_no_detection(&self, index: usize) -> bool {
        self.fallback == Some(index) || self.is_chosen_by_user(index)
    }

    pub(crate) fn is_chosen_by_user(&self, index: usize) -> bool {
        matches!(self.roles.get(index), Some(Role::Named | Role::Addition))
    }

    pub(crate) fn has_role(&self, index: usize, role: Role) -> bool {
        self.roles.get(index) == Some(&role)
    }

    pub(crate) fn count(&self, role: Role) -> usize {
        self.roles.iter().filter(|own| **own == role).count()
    }
}

/// Returns the rule sets for a single file, such as a dump, whose only member is at `path`.
///
/// Only the built-in set for that kind of file finds all damage in it. That set therefore also applies if the user has
/// named no product, unless a rule of the user says how to check the file instead.
pub fn with_single_file_rules(
    given: &[Arc<RuleSet>],
    selection: RuleSelection,
    path: &[u8],
) -> (Vec<Arc<RuleSet>>, RuleSelection) {
    if let [only] = given
        && only.id() == ARCHIVE_ONLY
    {
        let sets = single_file_rules().map(|set| Arc::new(set.with_archive_rules_of(only)));
        return (sets.chain([Arc::clone(only)]).collect(), RuleSelection::AutoOrLast);
    }

    // The sets for single files take the place of the automatic selection.
    let alone = |set: &Arc<RuleSet>| match selection == RuleSelection::Named && set.is_from_user() {
        true => Arc::new(set.among(&[])),
        false => Arc::clone(set),
    };
    let mut sets: Vec<Arc<RuleSet>> = given.iter().map(alone).collect();
    if selection == RuleSelection::Named
        && given.iter().all(|set| !set.has_product_rules() && !set.adjusts_check_of(path))
        && let Some(archive_only) = find_built_in(ARCHIVE_ONLY)
    {
        // A rule file only adds checks. Naming `none` or a vendor's check leaves just the check for damage.
        let keeps_all_rules = !given.is_empty() && given.iter().all(|set| set.adds_to_products());
        for set in single_file_rules() {
            let set = if keeps_all_rules { RuleSet::clone(set) } else { set.with_archive_rules_of(archive_only) };
            sets.push(Arc::new(set.in_role(Role::SingleFile)));
        }
    }
    (sets, selection)
}

impl RuleSet {
    fn in_role(mut self, role: Role) -> Self {
        self.role = Some(role);
        self
    }

    /// Returns a copy that is added to the automatic selection instead of competing in it.
    #[doc(hidden)]
    #[must_use]
    pub fn as_addition(&self) -> Self {
        self.clone().in_role(Role::Addition)
    }

    /// Whether this is the result of [`Self::as_addition`].
    #[doc(hidden)]
    #[must_use]
    pub fn is_addition(&self) -> bool {
        self.role == Some(Role::Addition)
    }

    /// Returns the nearest built-in set of a product that this one is, replaces or extends.
    #[doc(hidden)]
    #[must_use]
    pub fn product_base(&self) -> Option<&Self> {
        self.lineage().find(|set| catalog::is_built_in_product(set.id()))
    }

    /// Whether the set has veritar's rules for a product, as opposed to those of a user or the vendor.
    pub(crate) fn has_product_rules(&self) -> bool {
        self.product_base().is_some()
    }

    /// Whether the rules of products apply beside this set if it is named. Naming or extending `none` or one of the
    /// vendor's checks leaves them out.
    pub(crate) fn adds_to_products(&self) -> bool {
        self.is_from_user() && !self.has_vendor_check() && self.lineage().all(|set| set.id() != ARCHIVE_ONLY)
    }

    /// Whether the set is or extends a check from the vendor's manual.
    pub(crate) fn has_vendor_check(&self) -> bool {
        self.lineage().any(|set| catalog::is_vendor_check(set.id()))
    }

    /// Whether the set has veritar's rules for UCP or for the metadata of DTR.
    pub(crate) fn is_for_ucp_or_dtr(&self) -> bool {
        self.lineage().any(|set| matches!(set.id(), rule_set::UCP | rule_set::DTR))
    }

    /// Whether a rule has the probe for the format of the file at `path`, with options or severities of its own.
    fn adjusts_check_of(&self, path: &[u8]) -> bool {
        let lowers_severities = self.lowered_severities().next().is_some();
        let rules = self.entries().filter(|(.., entry)| entry.paths.iter().any(|pattern| pattern.matches_name(path)));
        let mut probes = rules
            .flat_map(|(.., entry)| &entry.probes)
            .filter(|probe| fully_checked_file(probe.kind).is_some_and(|file| file.path() == path));
        probes.any(|probe| lowers_severities || probe.max_severity.is_some() || !probe.settings.is_empty())
    }
}

//! Implements `[[detect.common]]`, which marks the patterns of `[detect]` that other programs' backups also match.
//!
//! A backup can lack any of its members, so most rule sets recognise it by a single one. That is not enough for a name
//! such as `meta.json`, which needs a second sign of the product.

use crate::set::RuleSet;
use crate::set_state::SetState;

/// A `[[detect.common]]` table.
#[derive(Debug, Clone)]
pub(crate) struct CommonName {
    /// The indexes of the patterns in `[detect]`. Together, they count as one sign.
    pub(crate) patterns: Vec<usize>,
    /// The identifiers of the rules that can give the second sign.
    pub(crate) confirmed_by: Vec<String>,
    /// Whether no second sign is needed in an archive that has no other file.
    pub(crate) counts_alone: bool,
}

/// Whether nothing but one common name suggests that a root belongs to the product. The archive has this many `files`.
pub(crate) fn is_only_sign(set: &RuleSet, state: &SetState, files: u64) -> bool {
    let Some(detect) = &set.detect else { return false };
    let alternatives = detect.all..detect.all + detect.any;
    let matched: Vec<usize> = alternatives.filter(|index| state.detected.get(*index) == Some(&true)).collect();
    let explains_all = |name: &&CommonName| matched.iter().all(|index| name.patterns.contains(index));
    if matched.is_empty() {
        return false;
    }
    let Some(name) = detect.common.iter().find(explains_all) else { return false };

    let mut confirming = set.rules.iter().enumerate().filter(|(_, rule)| name.confirmed_by.contains(&rule.id));
    let is_confirmed = (name.counts_alone && files <= 1) || confirming.any(|(index, _)| state.has_evidence(index));
    !is_confirmed
}

//! Applies the rules once to many similar files, such as the rows of a table in a backup of DTR.
//!
//! Files are *similar* if they follow each other in one directory, match the same patterns, and have the same mode and
//! a size that all their rules allow. They only add to the counts of those rules, and get the same probes.

use veritar_core::{Entry, EntryKind};

use super::RuleEvaluator;
use crate::content_index::is_file_with_content;
use crate::probe_request::{ProbeRequest, ProbedRule, requesting_sets};
use crate::set::Bounds;
use crate::set_state::violation;

pub(super) struct SimilarFiles {
    mode: u32,
    sizes: Bounds,
    last_offset: u64,
    /// The number of files that the rules have not counted yet.
    uncounted: u64,
    /// The number of files that only their probes have checked.
    pub(super) probed: u64,
    pub(super) requests: Vec<ProbeRequest>,
}

impl SimilarFiles {
    /// Adds a member with the same directory and patterns if it is similar, and returns whether it is.
    pub(super) fn add(&mut self, entry: &Entry<'_>) -> bool {
        let is_similar = is_plain_file(entry)
            && entry.mode == self.mode
            && self.sizes.contain(entry.size)
            && entry.offset > self.last_offset;
        if is_similar {
            self.last_offset = entry.offset;
            self.uncounted += 1;
        }
        is_similar
    }
}

fn is_plain_file(entry: &Entry<'_>) -> bool {
    entry.kind == EntryKind::File && is_file_with_content(entry)
}

impl RuleEvaluator {
    /// Makes the member that was just matched the model for similar ones, if it meets all its rules.
    pub(super) fn begin_similar_files(&mut self, entry: &Entry<'_>) {
        if !is_plain_file(entry) || self.probe_requests.iter().any(ProbeRequest::unpacks_member) {
            return;
        }
        let mut sizes = Bounds { min: 0, max: None };
        for &ProbedRule { set, rule, is_own, .. } in &self.counted_rules {
            let kind = &self.candidates.sets[set].rules[rule].kind;
            // The user's rules keep more than a count.
            if is_own || violation(kind, entry).is_some() {
                return;
            }
            let Some(rule) = kind.entry() else { return };
            sizes = Bounds { min: sizes.min.max(rule.size.min), max: sizes.max.into_iter().chain(rule.size.max).min() };
        }
        self.similar = Some(SimilarFiles {
            mode: entry.mode,
            sizes,
            last_offset: entry.offset,
            uncounted: 0,
            probed: 0,
            requests: std::mem::take(&mut self.probe_requests),
        });
    }

    /// Counts the similar files so far, and forgets the matches of the last member.
    pub(crate) fn end_similar_files(&mut self) {
        if let Some(similar) = self.similar.take() {
            for &ProbedRule { set, root, rule, .. } in &self.counted_rules {
                if let Some(state) = self.roots[set].as_mut().and_then(|roots| roots.get_mut(root)) {
                    state.add_count(rule, similar.uncounted);
                }
            }
            if !similar.requests.is_empty() {
                *self.probed_members.entry(requesting_sets(&similar.requests)).or_default() += similar.probed;
            }
        }
        self.counted_rules.clear();
        self.claims.clear();
    }
}

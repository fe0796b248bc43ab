//! Finds the expressions that match a path. The search continues after the prefix that the path shares with the
//! previous one, which is usually all but a few bytes.

use regex_automata::hybrid::LazyStateID;
use regex_automata::hybrid::dfa::{Cache, DFA};
use regex_automata::nfa::thompson::{self, WhichCaptures};
use regex_automata::util::syntax;
use regex_automata::{Input, MatchKind};

use crate::matcher::shared_bytes;

/// The memory limit for the automaton.
const MAX_BYTES: usize = 16 << 20;

/// A set of expressions, with one bit for each.
pub(crate) type ExpressionBits = u64;

pub(crate) struct ResumedSearch {
    automaton: DFA,
    cache: Cache,
    last_path: Vec<u8>,
    /// The start, and each place in `last_path` at which the state has changed.
    steps: Vec<Step>,
    /// The expressions with a match that ends with `last_path`.
    matched_at_end: ExpressionBits,
}

/// The result for one path.
#[derive(Clone, Copy)]
pub(crate) struct Found {
    pub(crate) matched: ExpressionBits,
    /// The expressions whose matches may differ from those in the previous path. All matches of the others lie in the
    /// prefix that both paths share.
    pub(crate) changed: ExpressionBits,
}

#[derive(Clone, Copy)]
struct Step {
    /// The number of bytes that were read.
    read: usize,
    state: LazyStateID,
    /// The expressions that have matched at this place, and those that have matched so far.
    matched_here: ExpressionBits,
    matched: ExpressionBits,
}

impl ResumedSearch {
    /// Returns `None` if the expressions are too many or too large, or if they look for Unicode words.
    pub(crate) fn new(texts: &[String], syntax: syntax::Config) -> Option<Self> {
        if texts.len() > ExpressionBits::BITS as usize {
            return None;
        }
        let states =
            thompson::Config::new().utf8(false).which_captures(WhichCaptures::None).nfa_size_limit(Some(MAX_BYTES));
        let config = DFA::config().match_kind(MatchKind::All);
        let automaton = DFA::builder().configure(config).syntax(syntax).thompson(states).build_many(texts).ok()?;
        let cache = automaton.create_cache();
        Some(Self { automaton, cache, last_path: Vec::new(), steps: Vec::new(), matched_at_end: 0 })
    }

    /// Returns the expressions that match `path`, or `None` if the automaton gives up.
    pub(crate) fn matches(&mut self, path: &[u8]) -> Option<Found> {
        let shared = shared_bytes(&self.last_path, path);
        self.last_path.truncate(shared);
        self.last_path.extend_from_slice(&path[shared..]);
        let mut changed = if self.steps.is_empty() { ExpressionBits::MAX } else { 0 };
        changed |= std::mem::take(&mut self.matched_at_end);
        while let Some(step) = self.steps.pop_if(|step| step.read > shared) {
            changed |= step.matched_here;
        }

        let (clear_count, kept_steps) = (self.cache.clear_count(), self.steps.len());
        let matched = self.resume(path, shared);
        changed |= self.steps[kept_steps..].iter().fold(self.matched_at_end, |bits, step| bits | step.matched_here);
        // A full cache is cleared, which invalidates all states so far.
        if matched.is_none() || self.cache.clear_count() != clear_count {
            self.steps.clear();
        }
        Some(Found { matched: matched?, changed })
    }

    fn resume(&mut self, path: &[u8], shared: usize) -> Option<ExpressionBits> {
        let mut step = match self.steps.last() {
            Some(step) => Step { read: shared, ..*step },
            None => {
                let state = self.automaton.start_state_forward(&mut self.cache, &Input::new(path)).ok()?;
                self.steps.push(Step { read: 0, state, matched_here: 0, matched: 0 });
                self.steps[0]
            }
        };
        while !step.state.is_dead() {
            if !step.state.is_tagged() {
                // Most bytes leave the state as it is. These look-ups do not depend on each other, so they overlap.
                let keeps_state =
                    |byte: &&u8| self.automaton.next_state_untagged(&self.cache, step.state, **byte) == step.state;
                step.read += path[step.read..].iter().take_while(keeps_state).count();
            }
            let Some(byte) = path.get(step.read) else {
                let end = self.automaton.next_eoi_state(&mut self.cache, step.state).ok()?;
                self.matched_at_end = self.matches_of(end);
                return Some(step.matched | self.matched_at_end);
            };
            step.state = self.automaton.next_state(&mut self.cache, step.state, *byte).ok()?;
            step.matched_here = self.matches_of(step.state);
            step.matched |= step.matched_here;
            step.read += 1;
            self.steps.push(step);
        }
        Some(step.matched)
    }

    fn matches_of(&self, state: LazyStateID) -> ExpressionBits {
        if !state.is_match() {
            return 0;
        }
        let bit = |index| 1 << self.automaton.match_pattern(&self.cache, state, index).as_usize();
        (0..self.automaton.match_len(&self.cache, state)).map(bit).fold(0, |bits, bit: ExpressionBits| bits | bit)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use regex::bytes::RegexBuilder;

    use super::*;

    /// The last expression has so many states that the cache is cleared.
    const TEXTS: [&str; 8] = ["^a/", "^a/[^/]+$", "b+/c", "c$", r"\bab\b", "^$", "(?m)^b", "a[abc/]{22}c$"];

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(8))]
        #[test]
        fn the_matches_are_those_of_separate_searches(
            changes in prop::collection::vec((0..60_usize, "[abc/\n]{0,3}|[abc/]{40}"), 2000),
        ) {
            let syntax = syntax::Config::new().unicode(false).utf8(false);
            let mut search = ResumedSearch::new(&TEXTS.map(str::to_owned), syntax).unwrap();
            let expressions = TEXTS.map(|text| RegexBuilder::new(text).unicode(false).build().unwrap());
            let mut path = String::new();
            for (kept, suffix) in changes {
                path.truncate(kept);
                path += &suffix;
                let expected = (0..TEXTS.len()).filter(|index| expressions[*index].is_match(path.as_bytes()));
                let expected = expected.map(|index| 1 << index).sum();
                prop_assert_eq!(search.matches(path.as_bytes()).map(|found| found.matched), Some(expected), "{:?}", path);
            }
        }
    }
}

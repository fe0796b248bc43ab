//! Collects the numbers of rows that follow each other, so that each `[[group]]` rule gets many of them at once.
//!
//! The rule sets for the versions of a product share one expression, and a backup of DTR has millions of rows.

use std::sync::Arc;

use regex::bytes::CaptureLocations;

use crate::kind::RuleKind;
use crate::roots::{Roots, TOP};
use crate::set::RuleSet;

const MAX_NUMBERS: usize = 1024;

/// The numbers of one sequence that have not been passed to the rules yet.
pub(crate) struct NumberRun {
    groups: SequenceGroups,
    name: Vec<u8>,
    numbers: Vec<u64>,
}

/// The groups of an expression that have the name of a sequence, and the number in it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct SequenceGroups {
    pub(crate) name: Option<usize>,
    pub(crate) number: usize,
}

impl SequenceGroups {
    pub(crate) fn name<'p>(self, path: &'p [u8], found: &CaptureLocations) -> &'p [u8] {
        self.name.and_then(|index| group(path, found, index)).unwrap_or_default()
    }

    pub(crate) fn number(self, path: &[u8], found: &CaptureLocations) -> Option<u64> {
        let text = group(path, found, self.number)?;
        let digits = text.strip_prefix(b"+").unwrap_or(text);
        let add_digit =
            |number: u64, digit: &u8| number.checked_mul(10)?.checked_add(char::from(*digit).to_digit(10)?.into());
        digits.iter().try_fold(0, add_digit).filter(|_| !digits.is_empty())
    }
}

fn group<'p>(path: &'p [u8], found: &CaptureLocations, index: usize) -> Option<&'p [u8]> {
    found.get(index).and_then(|(start, end)| path.get(start..end))
}

impl NumberRun {
    /// Begins a run after the member at `path`, if all `uses` of the expression only count its numbers at the top.
    pub(crate) fn after(
        path: &[u8],
        found: &CaptureLocations,
        uses: &[(usize, usize)],
        sets: &[Arc<RuleSet>],
    ) -> Option<Self> {
        let groups_of = |&(set, rule): &(usize, usize)| match &sets[set].rules[rule].kind {
            RuleKind::Sequence(rule) if sets[set].root.is_none() => {
                Some(SequenceGroups { name: rule.by, number: rule.number })
            }
            _ => None,
        };
        let groups = groups_of(uses.first()?)?;
        let are_alike = uses.iter().all(|other| groups_of(other) == Some(groups));
        are_alike.then(|| Self { groups, name: groups.name(path, found).to_vec(), numbers: Vec::new() })
    }

    /// Adds the member at `path` if it continues the run, and returns whether it does.
    pub(crate) fn add(&mut self, path: &[u8], found: &CaptureLocations) -> bool {
        let continues = self.numbers.len() < MAX_NUMBERS && self.groups.name(path, found) == self.name;
        if continues {
            self.numbers.extend(self.groups.number(path, found));
        }
        continues
    }

    /// Passes the numbers to the rules.
    pub(crate) fn end(self, uses: &[(usize, usize)], sets: &[Arc<RuleSet>], roots: &mut [Option<Roots>]) {
        for &(set, rule) in uses {
            if let Some(state) = roots[set].as_mut().and_then(|roots| roots.get_mut(TOP)) {
                state.add_numbers(&sets[set], rule, &self.name, &self.numbers);
            }
        }
    }
}

//! The public functions that parse a rule file. They enforce its size limit, and leave the rest to the `check` module.

use std::sync::Arc;

use veritar_core::{Limits, to_u64};

use crate::catalog::base_rules;
use crate::check::read;
use crate::problem::{Problems, RuleErrors};
use crate::set::RuleSet;

/// Parses a rule file, which may extend a built-in rule set. Errors refer to it as `name`.
///
/// # Errors
/// [`RuleErrors`] with every problem of the file.
pub fn parse_rules(name: &str, text: &str, limits: &Limits) -> Result<RuleSet, RuleErrors> {
    parse_rules_with(name, text, limits, &base_rules)
}

/// Like [`parse_rules`], with `bases` to find the rule sets that the file may extend.
///
/// # Errors
/// [`RuleErrors`] with every problem of the file.
pub fn parse_rules_with(
    name: &str,
    text: &str,
    limits: &Limits,
    bases: RuleSetResolver<'_>,
) -> Result<RuleSet, RuleErrors> {
    let problems = Problems::default();
    let length = to_u64(text.len());
    if length > limits.rule_file_bytes {
        let max = limits.rule_file_bytes;
        let message = format!("the file has {length} bytes, but the limit is {max}; raise `--limit rule-file-bytes`");
        problems.syntax(0..0, message);
        return Err(problems.into_errors(name, text));
    }
    read(name, text, bases, &problems).map(RuleSet::from).ok_or_else(|| problems.into_errors(name, text))
}

/// Looks up the rule set that `extends` names. The error is a message for the user that begins in lower case.
pub(crate) type RuleSetResolver<'b> = &'b dyn Fn(&str) -> Result<Arc<RuleSet>, String>;

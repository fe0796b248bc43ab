//! Parses and evaluates `when`, which makes a rule depend on captured values.
//!
//! For example, `when.version = ">=3.2, <3.5"` applies a rule only if the captured group `version` is in that range.
//! Versions are compared part by part, and numeric parts are compared as numbers.

use std::cmp::Ordering;

/// The values that the `[[capture]]` rules of a rule set have found in one root.
#[derive(Debug, Clone, Default)]
pub(crate) struct Captures {
    /// The name and value of each group that has exactly one value.
    pub(crate) values: Vec<(String, String)>,
    /// The names of the groups that have several different values.
    pub(crate) conflicting: Vec<String>,
}

/// The conditions of a rule. The rule applies if all of them hold.
#[derive(Debug, Clone, Default)]
pub(crate) struct Conditions(pub(crate) Vec<Condition>);

/// How a captured value is compared.
#[derive(Debug, Clone, Copy)]
enum Operator {
    /// The order of the captured and the expected value must pass this test, such as [`Ordering::is_ge`].
    Order(fn(Ordering) -> bool),
    /// The captured value is a comma-separated list that must not contain the expected word. `*` stands for any word.
    Lacks,
}

/// A requirement on the value of one captured group.
#[derive(Debug, Clone)]
pub(crate) struct Condition {
    group: String,
    /// Each operator with its expected value. All comparisons must hold.
    comparisons: Vec<(Operator, String)>,
}

/// Whether all conditions of a rule hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ConditionResult<'c> {
    Holds,
    Fails,
    /// The conditions cannot be decided, because the named group has no value or conflicting values.
    Unknown(&'c str),
}

impl Conditions {
    /// Returns whether there are no conditions, so that the rule always applies.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the names of the groups that the conditions depend on.
    pub(crate) fn groups(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|condition| condition.group.as_str())
    }

    /// Evaluates the conditions.
    pub(crate) fn check(&self, captures: &Captures) -> ConditionResult<'_> {
        let mut unknown = None;
        for condition in &self.0 {
            let has_conflict = captures.conflicting.contains(&condition.group);
            match captures.values.iter().find(|(group, _)| *group == condition.group) {
                Some((_, value)) if !condition.holds(value) => return ConditionResult::Fails,
                Some(_) => {}
                None if has_conflict && condition.requires_no_value() => return ConditionResult::Fails,
                None if has_conflict => unknown = unknown.or(Some(condition.group.as_str())),
                // The group has no value. For `!~`, that counts as an empty list, because programs usually omit a list
                // that is empty. An empty list lacks every word, so the condition holds.
                None if condition.comparisons.iter().all(|(operator, _)| matches!(operator, Operator::Lacks)) => {}
                None => unknown = unknown.or(Some(condition.group.as_str())),
            }
        }
        match unknown {
            Some(group) => ConditionResult::Unknown(group),
            None => ConditionResult::Holds,
        }
    }
}

impl Condition {
    /// Parses comparisons for the value of `group`, separated by commas: `>=3.2, <3.5`.
    ///
    /// # Errors
    /// Returns a message that describes the invalid comparison.
    pub(crate) fn parse(group: &str, text: &str) -> Result<Self, String> {
        let comparisons = text.split(',').map(|part| comparison(part.trim())).collect::<Result<Vec<_>, _>>()?;
        Ok(Self { group: group.to_owned(), comparisons })
    }

    /// Returns the first expected value that looks like a version range of npm, Cargo or pip, such as `^3.2`. veritar
    /// compares such a value as literal text, which is probably not what the author meant.
    pub(crate) fn unsupported_range(&self) -> Option<&str> {
        let mut values = self.comparisons.iter().map(|(_, expected)| expected.as_str());
        values.find(|value| value.starts_with(['~', '^']))
    }

    /// Returns whether the condition contains `!~*`, which fails for every value.
    fn requires_no_value(&self) -> bool {
        self.comparisons.iter().any(|(operator, expected)| matches!(operator, Operator::Lacks) && expected == "*")
    }

    fn holds(&self, value: &str) -> bool {
        self.comparisons.iter().all(|(operator, expected)| match operator {
            Operator::Order(holds) => holds(compare(value, expected)),
            Operator::Lacks => {
                let is_unwanted = |word: &str| expected == "*" || word.trim() == expected;
                !value.split(',').any(is_unwanted)
            }
        })
    }
}

/// Parses one comparison, such as `>=3.2`. A value without an operator is compared for equality.
fn comparison(text: &str) -> Result<(Operator, String), String> {
    let operators = [
        (">=", Operator::Order(Ordering::is_ge)),
        ("<=", Operator::Order(Ordering::is_le)),
        ("!=", Operator::Order(Ordering::is_ne)),
        ("!~", Operator::Lacks),
        (">", Operator::Order(Ordering::is_gt)),
        ("<", Operator::Order(Ordering::is_lt)),
        ("=", Operator::Order(Ordering::is_eq)),
    ];
    let (operator, value) = operators
        .into_iter()
        .find_map(|(sign, operator)| Some((operator, text.strip_prefix(sign)?)))
        .unwrap_or((Operator::Order(Ordering::is_eq), text));
    let value = value.trim();
    if value.is_empty() {
        return Err("a comparison needs a value, as in \">=3.2, <3.5\"".to_owned());
    }
    if value.starts_with(['=', '<', '>', '!']) {
        return Err(format!("invalid comparison `{text}`; use >=, <=, >, <, =, != or !~"));
    }
    Ok((operator, value.to_owned()))
}

/// Compares two versions part by part. For example, 3.2 equals 3.2.0, and is less than both 3.2.1 and 3.10.
/// Pre-releases are not recognised: 3.2-beta is greater than 3.2, because it has one more part.
fn compare(left: &str, right: &str) -> Ordering {
    let parts = |text: &str| text.split(['.', '-', '+', '_']).map(str::to_owned).collect::<Vec<_>>();
    let (left, right) = (parts(left), parts(right));
    for (left, right) in left.iter().zip(&right) {
        let order = match (left.parse::<u64>(), right.parse::<u64>()) {
            (Ok(left), Ok(right)) => left.cmp(&right),
            _ => left.cmp(right),
        };
        if order != Ordering::Equal {
            return order;
        }
    }

    // The common parts are equal. The longer version is greater unless its extra parts are all zero.
    let has_extra_parts = |version: &[String], other: &[String]| {
        version.iter().skip(other.len()).any(|part| part.parse::<u64>() != Ok(0))
    };
    has_extra_parts(&left, &right).cmp(&has_extra_parts(&right, &left))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_part_by_part() {
        for (left, order, right) in [
            ("3.2", Ordering::Less, "3.10"),
            ("3.2", Ordering::Equal, "3.2.0"),
            ("3.2", Ordering::Less, "3.2.1"),
            ("3.2.1", Ordering::Greater, "3.2"),
            ("2.9.4", Ordering::Less, "2.10"),
            ("online", Ordering::Equal, "online"),
            ("3.4.5-tp1", Ordering::Greater, "3.4.5"),
        ] {
            assert_eq!(compare(left, right), order, "{left} {right}");
        }
    }

    fn captured(group: &str, value: &str) -> Captures {
        Captures { values: vec![(group.to_owned(), value.to_owned())], conflicting: Vec::new() }
    }

    #[test]
    fn conflicting_values_are_not_an_empty_list() {
        let captures = Captures { values: Vec::new(), conflicting: vec!["skipped".to_owned()] };
        for (text, expected) in [("!~db", ConditionResult::Unknown("skipped")), ("!~*", ConditionResult::Fails)] {
            let conditions = Conditions(vec![Condition::parse("skipped", text).unwrap()]);
            assert_eq!(conditions.check(&captures), expected, "{text}");
        }
    }

    #[test]
    fn all_comparisons_must_hold_for_a_known_value() {
        let captures = captured("version", "3.4.5");
        for (text, expected) in [
            (">=3.2, <3.5", ConditionResult::Holds),
            (">=3.2, <3.4.5", ConditionResult::Fails),
            ("<=3.4.5", ConditionResult::Holds),
            (">3.4.5", ConditionResult::Fails),
            ("3.4.5", ConditionResult::Holds),
            ("=3.4.5", ConditionResult::Holds),
            ("!=3.4.5", ConditionResult::Fails),
        ] {
            let conditions = Conditions(vec![Condition::parse("version", text).unwrap()]);
            assert_eq!(conditions.check(&captures), expected, "{text}");
            assert_eq!(conditions.check(&Captures::default()), ConditionResult::Unknown("version"), "{text}");
        }

        let lacks = |captures: &Captures| {
            let conditions = Conditions(vec![Condition::parse("skipped", "!~db, !~lfs").unwrap()]);
            conditions.check(captures) == ConditionResult::Holds
        };
        let skipped = |list: &str| captured("skipped", list);
        let lacks_all = Conditions(vec![Condition::parse("skipped", "!~*").unwrap()]);
        assert_eq!(lacks_all.check(&Captures::default()), ConditionResult::Holds);
        assert_eq!(lacks_all.check(&skipped("db2")), ConditionResult::Fails);
        assert!(lacks(&Captures::default()) && lacks(&skipped("uploads,db2")) && !lacks(&skipped("uploads, lfs")));

        for invalid in ["", ">=", "1,,2", "==3", ">>3"] {
            assert!(Condition::parse("version", invalid).is_err(), "{invalid}");
        }
    }
}

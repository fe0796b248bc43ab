//! Reads and validates the individual values of a rule file: keywords, identifiers, texts, file modes and bounds.

use std::ops::Range;

use veritar_core::code::Severity;

use super::{Checker, UniqueName};
use crate::condition::{Condition, Conditions};
use crate::problem::line_number;
use crate::set::{Bounds, FindingOverrides, placeholders};
use crate::table::{Spanned, TableReader, closest, suggestion};

/// Distinguishes the identifiers of rule sets, which may contain dots as in `ucp-3.2`, from those of rules.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum IdentifierKind {
    RuleSet,
    Rule,
}

/// The kind of quantity to which the keys `min` and `max` of a table apply.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Quantity {
    /// The number of matching members. The minimum defaults to 1, and `max = 0` is rejected.
    Count,
    /// The size of a member. The minimum defaults to 0, and `max = 0` requires an empty file.
    Size,
}

impl Checker<'_> {
    /// Reads `severity`, `why` and `fix`.
    pub(super) fn overrides(&self, table: &mut TableReader<'_>) -> FindingOverrides {
        let severity = table.string("severity").and_then(|word| self.severity(&word));
        FindingOverrides { severity, why: self.text(table, "why"), fix: self.text(table, "fix") }
    }

    /// Reads a text for the user, which may name captured groups.
    pub(super) fn text(&self, table: &mut TableReader<'_>, key: &'static str) -> Option<String> {
        let text = table.string(key)?;
        for (_, name) in placeholders(&text.value) {
            self.check_group(name, &text.span);
        }
        Some(self.not_empty(text))
    }

    /// Unwraps a text, and reports a problem if it is empty.
    pub(super) fn not_empty(&self, text: Spanned<String>) -> String {
        if text.value.trim().is_empty() {
            self.problems.invalid(&text.span, "the text is empty");
        }
        text.value
    }

    /// Reads `when`.
    pub(super) fn conditions(&self, table: &mut TableReader<'_>) -> Conditions {
        self.conditions_in(table, "when")
    }

    pub(super) fn conditions_in(&self, table: &mut TableReader<'_>, key: &'static str) -> Conditions {
        let mut conditions = Vec::new();
        for (group, text) in table.table(key).map(TableReader::into_strings).unwrap_or_default() {
            self.check_group(&group.value, &group.span);
            match Condition::parse(&group.value, &text.value) {
                Ok(condition) => {
                    if let Some(range) = condition.unsupported_range() {
                        let message = format!("`{range}` is compared as literal text, not as a range of versions");
                        self.warnings.invalid_with_help(&text.span, message, "write a range as \">=3.2, <4\"");
                    }
                    conditions.push(condition);
                }
                Err(message) => self.problems.invalid(&text.span, message),
            }
        }
        Conditions(conditions)
    }

    /// Reports a problem unless a `[[capture]]` defines the named value (the group) `name`.
    pub(super) fn check_group(&self, name: &str, span: &Range<usize>) {
        // The `why` of one capture may use the group of a later capture, which is not in `self.set` yet. The groups of
        // this file are therefore taken from `first_uses`, which already holds all of them.
        let defined_here = self.first_uses.keys().filter_map(|key| match key {
            UniqueName::Group(group) => Some(group.as_str()),
            _ => None,
        });
        let groups: Vec<&str> = defined_here.chain(self.set.groups()).collect();
        let may_have_unknown_groups = self.has_invalid_capture || self.is_base_invalid;
        if may_have_unknown_groups || groups.contains(&name) {
            return;
        }
        let message = format!("no capture defines `{name}`");
        match closest(name, &groups) {
            Some(known) => self.problems.invalid_with_help(span, message, format!("did you mean `{{{known}}}`?")),
            None => self.problems.invalid(span, message),
        }
    }

    /// Reads `count`. Its `min` defaults to 1, even if `max` is given, so only `count.min = 0` makes a rule optional.
    pub(super) fn count(&self, table: &mut TableReader<'_>) -> Bounds {
        match table.table("count") {
            Some(count) => self.bounds(count, Quantity::Count),
            None => Bounds { min: 1, max: None },
        }
    }

    /// Reads `min` and `max`.
    pub(super) fn bounds(&self, mut table: TableReader<'_>, quantity: Quantity) -> Bounds {
        if !table.has("min") && !table.has("max") {
            self.problems.missing(table.span(), "`min` or `max` is required");
        }
        let default_min = match quantity {
            Quantity::Count => 1,
            Quantity::Size => 0,
        };
        let min = table.number("min").map_or(default_min, |min| min.value);
        let max = table.number("max");
        table.finish();
        match &max {
            Some(Spanned { value: 0, span }) if quantity == Quantity::Count => {
                self.problems.invalid_with_help(span, "`max = 0` allows no members", "use [[forbidden]] instead");
            }
            // No member can satisfy these bounds, but the rule still passes if its member is optional and absent. Rule
            // files with this mistake may therefore be in use. They must keep loading, so this is only a warning.
            Some(Spanned { value: 0, span }) if min > 0 => {
                let message = format!("no file can have this size: the maximum 0 is below the minimum {min}");
                let help = "remove `max` to allow any larger size, or `min` to require an empty file";
                self.warnings.invalid_with_help(span, message, help);
            }
            Some(Spanned { value, span }) if *value < min => {
                self.problems.invalid(span, format!("the maximum {value} is below the minimum {min}"));
            }
            _ => {}
        }
        Bounds { min, max: max.map(|max| max.value) }
    }

    pub(super) fn severity(&self, word: &Spanned<String>) -> Option<Severity> {
        self.word(word, "severity", Severity::ALL.map(|severity| (severity.as_str(), severity)))
    }

    /// Reads `mode.max`, which holds permission bits as a string of octal digits.
    pub(super) fn mode(&self, mut table: TableReader<'_>) -> Option<u32> {
        table.require("max");
        let mode = table.string("max");
        table.finish();
        let mode = mode?;
        let digits = mode.value.strip_prefix("0o").unwrap_or(&mode.value);
        // `from_str_radix` would also accept a leading `+`.
        let is_octal = digits.bytes().all(|byte| (b'0'..=b'7').contains(&byte));
        let bits = u32::from_str_radix(digits, 8).ok().filter(|bits| is_octal && *bits <= 0o7777);
        if bits.is_none() {
            let message = format!("invalid mode `{}`; use octal digits up to 7777, as in \"0600\"", mode.value);
            self.problems.invalid(&mode.span, message);
        }
        bits
    }

    /// Reads the identifier of a rule, which must be unique in the file.
    pub(super) fn rule_id(&mut self, table: &mut TableReader<'_>) -> String {
        let Some(Spanned { value, span }) = table.string("id") else { return self.unused_rule_id() };
        if self.check_identifier(&value, &span, IdentifierKind::Rule) {
            self.check_unique(UniqueName::Rule(value.clone()), &span, format!("duplicate identifier `{value}`"));
        }
        value
    }

    /// Returns an identifier such as `rule-1` for a rule without one. It never replaces an inherited rule.
    fn unused_rule_id(&mut self) -> String {
        loop {
            self.unnamed_rules = self.unnamed_rules.saturating_add(1);
            let id = format!("rule-{}", self.unnamed_rules);
            let is_inherited = self.set.base.as_ref().is_some_and(|base| base.rule_ids().any(|known| known == id));
            if !is_inherited && !self.stated_ids.contains(&id) {
                return id;
            }
        }
    }

    /// Returns whether an identifier is valid, and reports a problem if it is not.
    pub(super) fn check_identifier(&self, id: &str, span: &Range<usize>, kind: IdentifierKind) -> bool {
        let allows_dots = kind == IdentifierKind::RuleSet;
        let is_allowed = |byte: u8| {
            byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-' || (allows_dots && byte == b'.')
        };
        let is_valid = id.bytes().next().is_some_and(|byte| byte.is_ascii_alphanumeric())
            && id.len() <= 64
            && id.bytes().all(is_allowed);
        if !is_valid {
            let marks = if allows_dots { ", `-` and `.`" } else { " and `-`" };
            let message = format!("invalid identifier `{id}`; use up to 64 lower-case letters, digits{marks}");
            self.problems.invalid(span, message);
        }
        is_valid
    }

    /// Registers the definition of `key`, and reports `message` if it was already defined.
    pub(super) fn check_unique(&mut self, key: UniqueName, span: &Range<usize>, message: String) {
        match self.first_uses.get(&key) {
            Some(first) => {
                let line = line_number(self.file_text, first.start);
                self.problems.invalid(span, format!("{message}, first used in line {line}"));
            }
            None => {
                self.first_uses.insert(key, span.clone());
            }
        }
    }

    /// Looks up `word` in `known`, and returns its value. An unknown word is reported as "unknown `meaning`".
    pub(super) fn word<'k, T>(
        &self,
        word: &Spanned<String>,
        meaning: &str,
        known: impl IntoIterator<Item = (&'k str, T)>,
    ) -> Option<T> {
        let mut names = Vec::new();
        for (name, value) in known {
            if name == word.value {
                return Some(value);
            }
            names.push(name);
        }
        let help = suggestion(&word.value, &names, "use one of");
        self.problems.invalid_with_help(&word.span, format!("unknown {meaning} `{}`", word.value), help);
        None
    }
}

#[cfg(test)]
mod tests {
    use veritar_core::Limits;

    use crate::parse::parse_rules;

    #[test]
    fn a_maximum_size_of_zero_below_the_minimum_loads_with_a_warning() {
        let count_warnings = |size: &str| {
            let header = "schema = 1\nid = 'test'\ntitle = 'Test'\nproduct = 'test'\n";
            let text = format!("{header}[[entry]]\nid = 'a'\npath = 'a'\nwhy = 'It is needed.'\nsize = {size}\n");
            parse_rules("test.toml", &text, &Limits::default()).ok().map(|set| set.warnings().len())
        };
        assert_eq!(count_warnings("{ min = 5, max = 0 }"), Some(1));
        assert_eq!(count_warnings("{ min = 0, max = 0 }"), Some(0));
        assert_eq!(count_warnings("{ max = 0 }"), Some(0));
        assert_eq!(count_warnings("{ min = 5, max = 1 }"), None);
    }
}

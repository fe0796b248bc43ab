//! Reads the tables `[[capture]]` and `[[group]]` of a rule file.
//!
//! A capture extracts named values, such as a version, which conditions and messages can then use. These values are
//! called groups. They come from the named groups of a regular expression, or from a fact that a probe reports about a
//! member. The unrelated table `[[group]]` describes members that must be numbered without gaps.

use regex::bytes::RegexBuilder;

use super::{Checker, UniqueName};
use crate::kind::{Capture, CaptureSource, Expression, RuleKind, SequenceRule};
use crate::set::is_group_name;
use crate::table::{Spanned, TableReader, values};

/// The size limit of a compiled regular expression. A tenth of the `regex` default is plenty for one-line expressions.
const MAX_REGEX_BYTES: usize = 1 << 20;

/// A `[[capture]]` table whose keys `severity`, `why` and `fix` are still unread.
pub(super) struct PartlyReadCapture<'t> {
    pub(super) id: String,
    /// `None` if the capture is invalid.
    pub(super) kind: Option<RuleKind>,
    pub(super) table: TableReader<'t>,
}

impl Checker<'_> {
    /// Reads the identifier and the source of a capture, and defines its groups.
    ///
    /// The keys `severity`, `why` and `fix` are left for the caller to read after all captures. This is necessary
    /// because `why` and `fix` may contain a placeholder such as `{version}` whose group a later capture defines.
    pub(super) fn capture<'t>(&mut self, table: TableReader<'t>) -> PartlyReadCapture<'t> {
        let mut table = table.reserve(&["when"]);
        let id = self.rule_id(&mut table);
        let [path, file_name, fact] = ["path", "file-name", "fact"].map(|key| table.string(key));
        let (entries, name) = (table.strings("entry"), table.string("as"));
        if fact.is_none() {
            let first_entry = entries.as_ref().and_then(|entries| entries.first());
            if let Some(key) = name.as_ref().or(first_entry) {
                self.problems.invalid(&key.span, "`entry` and `as` are only valid with `fact`");
            }
        }
        let capture = match (path, file_name, fact) {
            (Some(path), None, None) => self.regex_capture(&path, CaptureSource::Path),
            (None, Some(name), None) => self.regex_capture(&name, CaptureSource::FileName),
            (None, None, Some(fact)) => {
                let entries = entries.unwrap_or_default();
                if entries.is_empty() {
                    let message = "a captured fact needs `entry`, which names the rules whose probes report the fact";
                    self.problems.missing(table.span(), message);
                }
                Some(self.fact_capture(fact, entries, name))
            }
            (None, None, None) => {
                self.problems.missing(table.span(), "[[capture]] needs `path`, `file-name` or `fact`");
                None
            }
            (path, file_name, fact) => {
                if let Some(last) = fact.or(file_name).or(path) {
                    let message = "`path`, `file-name` and `fact` cannot be combined; use one [[capture]] for each";
                    self.problems.invalid(&last.span, message);
                }
                None
            }
        };
        self.has_invalid_capture |= capture.is_none();
        PartlyReadCapture { id, kind: capture.map(RuleKind::Capture), table }
    }

    /// Builds a capture from a regular expression. Its named groups must not be defined elsewhere.
    fn regex_capture(&mut self, text: &Spanned<String>, source: fn(Expression) -> CaptureSource) -> Option<Capture> {
        let (expression, groups) = self.expression(text)?;
        for name in &groups {
            self.new_group(name, text);
        }
        Some(Capture { source: source(expression), groups })
    }

    /// Builds a capture from a fact. [`Self::check_facts`] later checks that the probes of `entries` report the fact.
    fn fact_capture(
        &mut self,
        fact: Spanned<String>,
        entries: Vec<Spanned<String>>,
        name: Option<Spanned<String>>,
    ) -> Capture {
        let name = name.unwrap_or_else(|| fact.clone().map(|fact| fact.replace('-', "_")));
        if !is_group_name(&name.value) {
            let message = format!("invalid group name `{}`; use lower-case letters, digits and `_`", name.value);
            self.problems.invalid(&name.span, message);
        }
        self.new_group(&name.value, &name);
        self.facts.extend(entries.iter().map(|entry| (fact.clone(), entry.clone())));
        let entries = values(entries);
        Capture { source: CaptureSource::Fact { name: fact.value, entries }, groups: vec![name.value] }
    }

    /// Registers a group, and reports a problem if another capture already defines it.
    fn new_group(&mut self, name: &str, definition: &Spanned<String>) {
        if self.set.groups().any(|known| known == name) {
            let message = format!("the extended file already captures the group `{name}`");
            self.problems.invalid(&definition.span, message);
        }
        self.check_unique(UniqueName::Group(name.to_owned()), &definition.span, format!("duplicate group `{name}`"));
    }

    /// Checks that each captured fact is available: every rule in the capture's `entry` key needs a probe that provides
    /// the fact.
    pub(super) fn check_facts(&self) {
        for (fact, entry) in &self.facts {
            let Some(rule) = self.entry_rule(entry) else { continue };
            let known: Vec<&str> =
                rule.probes.iter().flat_map(|spec| spec.kind.facts.iter().map(|(name, _)| *name)).collect();
            // A rule file can define further facts in the settings of a probe. For example, `facts = ["tag=/0/Tag"]`
            // makes the JSON probe report the fact `tag`.
            let setting_keys = ["facts", "schemes"];
            let settings = rule.probes.iter().flat_map(|spec| setting_keys.map(|key| spec.settings.get(key)));
            let definitions = settings.flatten().flatten();
            let is_configured = definitions.filter_map(|text| text.split_once('=')).any(|(name, _)| name == fact.value);

            if !known.contains(&fact.value.as_str()) && !is_configured {
                let message = format!("no probe of `{}` reports the fact `{}`", entry.value, fact.value);
                let help = if known.is_empty() {
                    "its probes report no facts".to_owned()
                } else {
                    format!("its probes report {}", known.join(", "))
                };
                self.problems.invalid_with_help(&fact.span, message, help);
            }
        }
    }

    /// Reads a `[[group]]` table.
    pub(super) fn sequence(&self, table: &mut TableReader<'_>) -> Option<RuleKind> {
        table.require("path");
        table.require("number");
        let [path, number, by] = ["path", "number", "by"].map(|key| table.string(key));
        let first = table.number("first").map_or(0, |first| first.value);
        let required = table.strings("required").unwrap_or_default();
        let (expression, groups) = path.as_ref().and_then(|path| self.expression(path))?;

        let group_index = |name: &Spanned<String>| {
            let position = groups.iter().position(|group| *group == name.value);
            if position.is_none() {
                self.problems.invalid(&name.span, format!("the expression has no group `{}`", name.value));
            }
            expression.groups.get(position?).copied()
        };
        let number = number.as_ref().and_then(group_index);
        let has_by_key = by.is_some();
        let by = by.as_ref().and_then(group_index);
        if !has_by_key && let Some(name) = required.first() {
            self.problems.invalid(&name.span, "`required` needs `by`");
        }

        let rule = SequenceRule { expression, number: number?, by, first, required: values(required) };
        Some(RuleKind::Sequence(rule))
    }

    /// Compiles a regular expression, and returns it with the names of its groups.
    fn expression(&self, text: &Spanned<String>) -> Option<(Expression, Vec<String>)> {
        // Unicode mode is off, because paths need not be UTF-8. It would also make compiling several times slower.
        let mut builder = RegexBuilder::new(&text.value);
        let regex = match builder.unicode(false).size_limit(MAX_REGEX_BYTES).dfa_size_limit(MAX_REGEX_BYTES).build() {
            Ok(regex) => regex,
            Err(error) => {
                let message = format!("invalid regular expression: {}", last_line(&error.to_string()));
                self.problems.invalid(&text.span, message);
                return None;
            }
        };
        let (indexes, names): (Vec<usize>, Vec<String>) =
            regex.capture_names().enumerate().filter_map(|(index, name)| Some((index, name?.to_owned()))).unzip();
        if names.is_empty() {
            let help = "write `(?<name>...)` around the part to capture";
            self.problems.invalid_with_help(&text.span, "the regular expression has no named group", help);
        }
        Some((Expression { regex, groups: indexes }, names))
    }
}

/// Returns the last line of a regex error, which states the problem. The earlier lines only quote the expression.
fn last_line(message: &str) -> &str {
    let line = message.lines().rev().find(|line| !line.trim().is_empty()).unwrap_or(message).trim();
    line.strip_prefix("error: ").unwrap_or(line)
}

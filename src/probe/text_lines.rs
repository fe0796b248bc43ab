//! Applies the regular expressions of the probe `text` to the lines of a file. Messages never quote a line.

use std::cell::Cell;

use regex::{Regex, RegexBuilder};
use veritar_core::{code, counted, escaped_short};

use crate::kind::{ProbeKind, ProbeSettings};
use crate::result::ProbeResult;

/// A line is held in memory while it is searched, so a longer one is reported as not checked.
pub(crate) const MAX_SEARCHED_BYTES: usize = 1 << 20;

/// The memory for all compiled expressions of one rule file.
const MAX_TOTAL_MIB: usize = 128;

/// The library only tells whether an expression fits a size, so it is charged the first of these that it fits. The last
/// is the library's own limit.
const SIZE_STEPS: [usize; 5] = [2 << 10, 16 << 10, 128 << 10, 1 << 20, 10 << 20];

/// Adds up the sizes of the expressions in one rule file.
#[derive(Default)]
pub struct ExpressionBudget {
    used_bytes: Cell<usize>,
}

impl ExpressionBudget {
    /// Whether the total has been exceeded.
    pub fn is_spent(&self) -> bool {
        self.used_bytes.get() > MAX_TOTAL_MIB << 20
    }

    /// Charges the expressions in the `settings` of a probe.
    ///
    /// # Errors
    /// The total is exceeded. The error is a lower-case phrase.
    pub fn charge(&self, kind: &ProbeKind, settings: &ProbeSettings) -> Result<(), String> {
        let keys = ["required", "forbidden"].into_iter().filter(|_| kind.name == crate::text::KIND.name);
        for text in keys.filter_map(|key| settings.get(key)).flatten() {
            let fits = |bytes: &usize| RegexBuilder::new(text).size_limit(*bytes).build().is_ok();
            let bytes = SIZE_STEPS.into_iter().find(fits).unwrap_or(10 << 20);
            self.used_bytes.set(self.used_bytes.get().saturating_add(bytes));
            if self.is_spent() {
                return Err(format!(
                    "the expressions of this file need more than {MAX_TOTAL_MIB} MiB; write `[0-9a-z]` in place of `\\w`, \
                     or use smaller counts"
                ));
            }
        }
        Ok(())
    }
}

/// The settings `required` and `forbidden`, and the lines that have matched them.
#[derive(Default)]
pub(crate) struct LineRules {
    required: Vec<LineRule>,
    forbidden: Vec<LineRule>,
    first_long_line: Option<u64>,
}

struct LineRule {
    expression: Regex,
    first_line: u64,
    lines: u64,
}

impl LineRules {
    pub(crate) fn parse(settings: &ProbeSettings) -> Result<Self, String> {
        let (required, forbidden) = (parse_all(settings, "required")?, parse_all(settings, "forbidden")?);
        Ok(Self { required, forbidden, first_long_line: None })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.required.is_empty() && self.forbidden.is_empty()
    }

    /// Searches the line with this `number`, which comes without its line end.
    pub(crate) fn add_line(&mut self, line: &str, number: u64) {
        if line.len() >= MAX_SEARCHED_BYTES {
            self.first_long_line.get_or_insert(number);
            return;
        }
        let unmet = self.required.iter_mut().filter(|rule| rule.lines == 0);
        for rule in unmet.chain(&mut self.forbidden).filter(|rule| rule.expression.is_match(line)) {
            if rule.lines == 0 {
                rule.first_line = number;
            }
            rule.lines = rule.lines.saturating_add(1);
        }
    }

    pub(crate) fn report(&self, result: &mut ProbeResult) {
        for rule in self.forbidden.iter().filter(|rule| rule.lines > 0) {
            let mut message = format!("line {} matches the forbidden expression `{}`", rule.first_line, rule.text());
            if rule.lines > 1 {
                message += &format!(" ({} in all)", counted(rule.lines, "line"));
            }
            result.add_fault(&code::TEXT_LINE_FORBIDDEN, None, message);
        }

        let unmet: Vec<&LineRule> = self.required.iter().filter(|rule| rule.lines == 0).collect();
        match self.first_long_line {
            None => {
                for rule in unmet {
                    result.add_fault(&code::TEXT_LINE_MISSING, None, format!("no line matches `{}`", rule.text()));
                }
            }
            Some(_) if unmet.is_empty() && self.forbidden.is_empty() => {}
            Some(number) => {
                let message = format!("line {number} was not searched, because it is longer than 1 MiB");
                result.add_fault(&code::PROBE_NOT_RUN, None, message);
            }
        }
    }
}

impl LineRule {
    fn text(&self) -> String {
        let text = self.expression.as_str();
        // Escaping would double the backslashes of an ordinary expression.
        if text.contains(char::is_control) { escaped_short(text.as_bytes()) } else { text.to_owned() }
    }
}

fn parse_all(settings: &ProbeSettings, key: &str) -> Result<Vec<LineRule>, String> {
    let mut rules = Vec::new();
    for text in settings.get(key).into_iter().flatten() {
        let expression = Regex::new(text).map_err(|error| {
            let details = error.to_string();
            let reason = details.lines().last().unwrap_or_default().trim_start_matches("error: ");
            format!("{text:?} in `{key}` is no regular expression: {reason}")
        })?;
        rules.push(LineRule { expression, first_line: 0, lines: 0 });
    }
    Ok(rules)
}

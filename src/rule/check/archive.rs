//! `[archive]`, and `[severity]`, which can override the severity of its policies.

use veritar_core::code::{self, Code, Severity};
use veritar_core::{DURATION_HELP, parse_duration};

use super::Checker;
use crate::set::{FindingOverrides, MaxAge, MinEntries};
use crate::table::{Spanned, TableReader, WordOrTable};

/// The severity for each word of a policy. `None` switches the check off.
type PolicyWords = &'static [(&'static str, Option<Severity>)];

fn policy_words(key: &str) -> PolicyWords {
    const ERROR: Option<Severity> = Some(Severity::Error);
    const WARNING: Option<Severity> = Some(Severity::Warning);
    match key {
        "encryption" => &[("required", ERROR), ("recommended", WARNING), ("not-needed", None)],
        "end-marker" => &[("required", ERROR), ("recommended", WARNING)],
        "trailing-data" => &[("forbidden", ERROR), ("reported", None)],
        "unique" => &[("true", ERROR), ("warn", WARNING), ("false", None)],
        _ => &[("safe", ERROR), ("warn", WARNING), ("any", None)],
    }
}

/// The policies without which findings of `code` are never reported.
fn policy_keys(code: &'static Code) -> &'static [&'static str] {
    match code.id {
        "rule/not-encrypted" => &["encryption"],
        "rule/archive-form" => &["end-marker", "trailing-data"],
        "entry/duplicate" => &["unique"],
        "entry/unsafe-path" | "entry/written-outside" | "entry/link-outside" => &["paths"],
        _ => &[],
    }
}

/// Whether rules report findings of `code`. Others come from reading the archive, before any rule applies.
fn is_reported_by_rules(code: &'static Code) -> bool {
    // Some programs pad their archives with zeros, and their rules know that.
    code.id == "tar/zeros-at-end"
        || !code.is_fixed() && !matches!(code.id, "nested/container" | "nested/member-missing" | "nested/member-twice")
}

impl Checker<'_> {
    /// `[severity]`, after `[archive]`.
    pub(super) fn severities(&mut self, table: &mut TableReader<'_>) {
        for (id, word) in table.table("severity").map(TableReader::into_strings).unwrap_or_default() {
            let severity = self.severity(&word);
            let codes = code::ALL.iter().map(|code| (code.id, *code));
            let Some(code) = self.word(&id, "finding code", codes) else { continue };
            if !is_reported_by_rules(code) {
                let message = format!("a rule file cannot set the severity of `{}`", code.id);
                let help = if code.is_fixed() && code.severity == Severity::Error {
                    "it reports an archive that is damaged or was not fully checked, which is always an error"
                } else {
                    "use --severity, or [severity] in veritar.toml"
                };
                self.problems.invalid_with_help(&id.span, message, help);
            }
            let keys = policy_keys(code);
            let is_off = !keys.is_empty() && keys.iter().all(|key| self.set.archive.policy(key).is_none());
            if is_off && !self.lacks_base {
                let keys: Vec<String> = keys.iter().map(|key| format!("`archive.{key}`")).collect();
                let message = format!("`{}` is never reported, because {} is off", code.id, keys.join(" or "));
                self.problems.invalid(&id.span, message);
            }
            self.set.severities.extend(severity.map(|severity| (code, severity)));
        }
    }

    /// `[archive]`. Its keys replace inherited ones.
    pub(super) fn archive(&mut self, table: &mut TableReader<'_>) {
        let Some(table) = table.table("archive") else { return };
        let mut table = table.reserve(&["when"]);
        if let Some(mut entries) = table.table("entries") {
            entries.require("min");
            let (min, when) = (entries.number("min"), self.conditions(&mut entries));
            let advice = self.advice(&mut entries, true);
            entries.finish();
            if let Some(min) = min.as_ref().filter(|min| min.value == 0) {
                self.problems.invalid(&min.span, "a minimum of 0 checks nothing");
            }
            self.set.archive.min_entries = min.map(|min| MinEntries { min: min.value, when, advice });
        }
        for key in ["encryption", "end-marker", "trailing-data", "unique", "paths"] {
            if let Some((word, advice)) = self.policy(&mut table, key) {
                if let Some(severity) = self.word(&word, "policy", policy_words(key).iter().copied()) {
                    let policy = severity.map(|severity| FindingOverrides { severity: Some(severity), ..advice });
                    self.set.archive.policies.insert(key, policy);
                }
                self.set.severities.retain(|(code, _)| !policy_keys(code).contains(&key));
            }
        }
        if let Some((limit, time, advice)) = self.bound(&mut table, "max-age", TableReader::string) {
            let seconds = parse_duration(&limit.value).and_then(|duration| i64::try_from(duration.as_secs()).ok());
            if seconds.is_none() {
                let problem = format!("invalid duration `{}`", limit.value);
                self.problems.invalid_with_help(&limit.span, problem, DURATION_HELP);
            }
            self.set.archive.max_age = seconds.map(|seconds| MaxAge { seconds, time, advice });
        }
        if let Some((limit, _, advice)) = self.bound(&mut table, "min-size-ratio", TableReader::ratio) {
            if limit.value <= 0.0 || limit.value > 1.0 {
                self.problems
                    .invalid(&limit.span, "the ratio must be above 0 and at most 1; 0.5 is half the previous size");
            }
            self.set.archive.min_size_ratio = Some((limit.value, advice));
        }
        table.finish();
    }

    /// A policy as a word, or as `policy` in a table with `why` and `fix`. The word determines the severity.
    fn policy(&self, table: &mut TableReader<'_>, key: &'static str) -> Option<(Spanned<String>, FindingOverrides)> {
        match table.word_or_table(key)? {
            WordOrTable::Word(word) => Some((word, FindingOverrides::default())),
            WordOrTable::Table(mut table) => {
                table.require("policy");
                let word = table.word("policy");
                let (why, fix) = (self.text(&mut table, "why"), self.text(&mut table, "fix"));
                table.finish();
                Some((word?, FindingOverrides { severity: None, why, fix }))
            }
        }
    }

    /// A bound as a value, or as `limit` in a table with `severity`, `why` and `fix`; that of an age may also have `time`, a group. It
    /// needs no `why`.
    fn bound<'t, T>(
        &self,
        table: &mut TableReader<'t>,
        key: &'static str,
        read: fn(&mut TableReader<'t>, &'static str) -> Option<Spanned<T>>,
    ) -> Option<(Spanned<T>, Option<String>, FindingOverrides)> {
        if !table.is_table(key) {
            return Some((read(table, key)?, None, FindingOverrides::default()));
        }
        let mut table = table.table(key)?;
        table.require("limit");
        let limit = read(&mut table, "limit");
        let time = if key == "max-age" { table.string("time") } else { None };
        if let Some(time) = &time {
            self.check_group(&time.value, &time.span);
        }
        let advice = self.optional_advice(&mut table);
        table.finish();
        Some((limit?, time.map(|time| time.value), advice))
    }
}

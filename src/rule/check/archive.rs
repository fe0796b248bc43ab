//! Reads the tables `[archive]` and `[severity]` of a rule file.
//!
//! `[archive]` holds requirements on the archive as a whole. `[severity]` overrides the severity of individual
//! finding codes.

use veritar_core::code::{self, Code, Severity};
use veritar_core::{DurationKind, parse_duration};

use super::Checker;
use crate::policy_key::PolicyKey;
use crate::set::{FindingOverrides, MaxAge, MinEntries};
use crate::table::{Spanned, TableReader, WordOrTable};

/// A limit in `[archive]`, such as `max-age`.
struct ArchiveLimit<T> {
    limit: Spanned<T>,
    /// The captured group that holds the time of the backup. Only `max-age` can have one.
    time: Option<String>,
    overrides: FindingOverrides,
}

/// Returns whether rules report findings of `code`. The other codes arise while the archive is read, before any rule
/// applies, so a rule file cannot change their severity.
fn is_reported_by_rules(code: &'static Code) -> bool {
    match code.id {
        // Some programs pad their archives with zeros, so their rule files may declare that harmless.
        "tar/zeros-at-end" => true,
        // These codes are about finding the inner archive, which happens before any rule applies.
        "nested/container" | "nested/member-missing" | "nested/member-twice" => false,
        // A fixed code is one whose severity no rule file may change.
        _ => !code.is_fixed(),
    }
}

impl Checker<'_> {
    /// Reads `[severity]`. `[archive]` must be read first, because this checks which policies are on.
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

            let keys = PolicyKey::of_code(code);
            let is_off = !keys.is_empty() && keys.iter().all(|key| self.set.archive.policy(*key).is_none());
            if is_off && !self.is_base_invalid {
                let keys: Vec<String> = keys.iter().map(|key| format!("`archive.{}`", key.name())).collect();
                let message = format!("`{}` is never reported, because {} is off", code.id, keys.join(" or "));
                self.problems.invalid(&id.span, message);
            }

            if let Some(severity) = severity {
                self.set.severities.push((code, severity));
            }
        }
    }

    /// Reads `[archive]`. Each key replaces the value inherited from the extended file.
    pub(super) fn archive(&mut self, table: &mut TableReader<'_>) {
        let Some(table) = table.table("archive") else { return };
        let mut table = table.reserve(&["when"]);
        self.min_entries(&mut table);
        self.policies(&mut table);
        self.max_age(&mut table);
        self.min_size_ratio(&mut table);
        table.finish();
    }

    /// Makes a missing end marker an error, as it is with `--rules none`. In a user's file, so is trailing data.
    pub(super) fn require_intact_end(&mut self) {
        let mut keys = vec![PolicyKey::EndMarker];
        if !self.has_built_in_id() {
            keys.push(PolicyKey::TrailingData);
        }
        for key in keys {
            let policy = FindingOverrides { severity: Some(Severity::Error), ..FindingOverrides::default() };
            self.set.archive.policies.insert(key, Some(policy));
        }
    }

    fn min_entries(&mut self, archive: &mut TableReader<'_>) {
        if !archive.is_table("entries") {
            if let Some(Spanned { value, span }) = archive.number("entries") {
                let help = format!("write `entries.min = {value}`");
                self.problems.invalid_with_help(&span, "`entries` must be a table, not a number", help);
            }
            return;
        }
        let Some(mut entries) = archive.table("entries") else { return };
        entries.require("min");
        let min = entries.number("min");
        let when = self.conditions(&mut entries);
        let unless = self.conditions_in(&mut entries, "unless");
        let overrides = self.overrides(&mut entries);
        entries.finish();

        if let Some(min) = &min
            && min.value == 0
        {
            self.problems.invalid(&min.span, "a minimum of 0 checks nothing");
        }
        self.set.archive.min_entries = min.map(|min| MinEntries { min: min.value, when, unless, overrides });
    }

    fn policies(&mut self, archive: &mut TableReader<'_>) {
        for key in PolicyKey::ALL {
            let Some((word, overrides)) = self.policy(archive, key.name()) else { continue };
            if let Some(severity) = self.word(&word, "policy", key.words().iter().copied()) {
                let policy = severity.map(|severity| FindingOverrides { severity: Some(severity), ..overrides });
                self.has_archive_rule |= policy.is_some();
                self.set.archive.policies.insert(key, policy);
            }
            // An inherited `[severity]` setting would override the new policy, so it is removed. The file's own
            // `[severity]` table is read later, and is not affected.
            self.set.severities.retain(|(code, _)| !PolicyKey::of_code(code).contains(&key));
        }
    }

    fn max_age(&mut self, archive: &mut TableReader<'_>) {
        let Some(ArchiveLimit { limit, time, overrides }) = self.limit(archive, "max-age", TableReader::string) else {
            return;
        };
        let duration = parse_duration(&limit.value, DurationKind::Age);
        if let Err(error) = duration {
            self.problems.invalid_with_help(
                &limit.span,
                format!("invalid duration `{}`", limit.value),
                error.to_string(),
            );
        }
        let seconds = duration.ok().and_then(|duration| i64::try_from(duration.as_secs()).ok());
        self.set.archive.max_age = seconds.map(|seconds| MaxAge { seconds, time, overrides });
    }

    fn min_size_ratio(&mut self, archive: &mut TableReader<'_>) {
        let Some(ArchiveLimit { limit, overrides, .. }) = self.limit(archive, "min-size-ratio", TableReader::ratio)
        else {
            return;
        };
        if limit.value <= 0.0 || limit.value > 1.0 {
            let message = "the ratio must be above 0 and at most 1; for example, 0.5 means half the previous size";
            self.problems.invalid(&limit.span, message);
        }
        self.set.archive.min_size_ratio = Some((limit.value, overrides));
    }

    /// Reads a policy, which is written either as a word or as a table with `policy`, `why` and `fix`. The table has no
    /// `severity`, because the word determines it.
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

    /// Reads a limit, which is written either as a plain value or as a table with `limit` and the optional keys
    /// `severity`, `why` and `fix`. The table of `max-age` may also name a captured group in `time`.
    fn limit<'t, T>(
        &self,
        table: &mut TableReader<'t>,
        key: &'static str,
        read: fn(&mut TableReader<'t>, &'static str) -> Option<Spanned<T>>,
    ) -> Option<ArchiveLimit<T>> {
        if !table.is_table(key) {
            return Some(ArchiveLimit { limit: read(table, key)?, time: None, overrides: FindingOverrides::default() });
        }
        let mut table = table.table(key)?;
        table.require("limit");
        let limit = read(&mut table, "limit");
        let time = if key == "max-age" { table.string("time") } else { None };
        if let Some(time) = &time {
            self.check_group(&time.value, &time.span);
        }
        let overrides = self.overrides(&mut table);
        table.finish();
        Some(ArchiveLimit { limit: limit?, time: time.map(|time| time.value), overrides })
    }
}

//! Reads the `[[entry]]` tables of a rule file.

use std::sync::Arc;

use veritar_core::code::{self, Severity};
use veritar_core::{EntryKind, from_hex};
use veritar_probe::{PROBES, ProbeSettings, ProbeSpec, sha256_probe};

use super::Checker;
use super::value::Quantity;
use crate::each_directory::EachDirectory;
use crate::kind::EntryRule;
use crate::ownership::Account;
use crate::pattern::relative;
use crate::set::Bounds;
use crate::table::{Spanned, TableReader, WordOrTable, suggestion, values};

impl Checker<'_> {
    /// Reads an `[[entry]]` table.
    pub(super) fn entry(&mut self, id: &str, table: &mut TableReader<'_>) -> EntryRule {
        let paths = self.paths(table);
        let states_content = ["size", "kind", "with-content", "sha256"].iter().any(|key| table.has(key));
        let count = self.count(table);

        let kinds = table.strings("kind").unwrap_or_default();
        let entry_kind = |word| self.word(word, "kind", EntryKind::ALL.map(|kind| (kind.as_str(), kind)));
        let mut kinds: Vec<EntryKind> = kinds.iter().filter_map(entry_kind).collect();

        let any_size = Bounds { min: 0, max: None };
        let mut size = any_size;
        if let Some(size_table) = table.table("size") {
            if !kinds.is_empty() && !kinds.iter().any(|kind| kind.is_file()) {
                self.problems.invalid(&size_table.span(), "`size` is only valid for files, which `kind` excludes");
            }
            size = self.bounds(size_table, Quantity::Size);
        }

        // A size limit implies that the member is a file.
        if kinds.is_empty() && size != any_size {
            kinds.push(EntryKind::File);
        }
        let mode_max = table.table("mode").and_then(|mode| self.mode(mode));

        let probes = table.one_or_more("probe", "a name, a table, or a list of them");
        let probes: Vec<_> = probes.into_iter().filter_map(|probe| self.probe(probe)).collect();
        if let Some(first) = probes.first() {
            self.probe_spans.insert(id.to_owned(), first.span.clone());
        }
        self.warn_of_milder_expiry(table, &probes);
        let probes: Vec<_> = probes.into_iter().map(|probe| probe.value).chain(self.stated_digest(table)).collect();
        let expects_content = !states_content && probes.iter().all(|probe| !probe.settings.contains_key("empty"));

        EntryRule {
            paths,
            title: table.string("title").map(|title| self.not_empty(title)),
            count,
            kinds,
            size,
            mode_max,
            owner: self.account(table, "owner"),
            group: self.account(table, "group"),
            probes,
            may_be_sidecar: table.boolean("beside").unwrap_or(false),
            is_separate_backup: table.boolean("alone").unwrap_or(false),
            needs_content: table.boolean("with-content").unwrap_or(false),
            expects_content,
            relations: Vec::new(),
        }
    }

    /// Warns if the author expects `min-days` to fail the archive, because the rule states `severity = "error"`.
    fn warn_of_milder_expiry(&self, table: &TableReader<'_>, probes: &[Spanned<Arc<ProbeSpec>>]) {
        let is_stated = self.set.severities.iter().any(|(code, _)| **code == code::CERTIFICATE_EXPIRES_SOON);
        if is_stated || table.text("severity") != Some(Severity::Error.as_str()) {
            return;
        }
        for probe in probes.iter().filter(|probe| probe.value.settings.contains_key("min-days")) {
            self.warnings.invalid_with_help(
                &probe.span,
                "`min-days` only warns, whatever the `severity` of its rule",
                r#"to fail instead, add `"certificate/expires-soon" = "error"` to the table [severity]"#,
            );
        }
    }

    /// Reads a probe, which is written either as its name or as a table with `kind` and settings.
    fn probe(&self, value: WordOrTable<'_>) -> Option<Spanned<Arc<ProbeSpec>>> {
        let (name, texts) = match value {
            WordOrTable::Word(name) => (name, Vec::new()),
            WordOrTable::Table(mut table) => {
                table.require("kind");
                let name = table.string("kind");
                let settings = table.into_settings();
                (name?, settings)
            }
        };
        let kind = self.word(&name, "probe", PROBES.iter().map(|kind| (kind.name, *kind)))?;

        let mut settings = ProbeSettings::new();
        let known: Vec<&str> = kind.settings.iter().map(|(name, _)| *name).collect();
        let mut max_severity = None;
        for (key, texts) in texts {
            if key.value == "severity" {
                max_severity = texts.into_iter().next().and_then(|word| self.severity(&word));
                continue;
            }
            if !known.contains(&key.value.as_str()) {
                let help = match known.as_slice() {
                    [] => "it has no settings".to_owned(),
                    known => suggestion(&key.value, known, "its settings are"),
                };
                let message = format!("the probe {} has no setting `{}`", kind.name, key.value);
                self.problems.invalid_with_help(&key.span, message, help);
            }
            settings.insert(key.value, values(texts));
        }

        if self.expression_budget.is_spent() {
            // That has been reported, and further expressions would only take time.
            return Some(name.map(|_| Arc::new(ProbeSpec { kind, settings, max_severity })));
        }
        let checked = self.expression_budget.charge(kind, &settings).and_then(|()| (kind.check_settings)(&settings));
        if let Err(message) = checked {
            self.problems.invalid(&name.span, format!("invalid settings for the probe {}: {message}", kind.name));
        }
        Some(name.map(|_| Arc::new(ProbeSpec { kind, settings, max_severity })))
    }

    /// Reads `sha256`, which a probe compares.
    fn stated_digest(&self, table: &mut TableReader<'_>) -> Option<Arc<ProbeSpec>> {
        let Spanned { value, span } = table.string("sha256")?;
        let Some(digest) = from_hex(value.as_bytes()) else {
            self.problems.invalid(&span, "`sha256` must have 64 hexadecimal digits, as `sha256sum` prints them");
            return None;
        };
        // A rule that only warns must not make the verdict inconclusive, as a hard link otherwise would.
        let severities = [Severity::Info, Severity::Warning];
        let severity = severities.into_iter().find(|severity| table.text("severity") == Some(severity.as_str()));
        Some(sha256_probe(&digest, severity))
    }

    /// Reads `owner` or `group`, which is a name or a number.
    fn account(&self, table: &mut TableReader<'_>, key: &'static str) -> Option<Account> {
        if table.text(key).is_none() {
            return table.number(key).map(|id| Account::Id(id.value));
        }
        let name = self.not_empty(table.string(key)?);
        Some(name.parse().map_or(Account::Name(name), Account::Id))
    }

    /// Reads `in-each`, and makes the patterns of `entry` relative to the top again.
    pub(super) fn each_directory(&self, entry: &mut EntryRule, table: &mut TableReader<'_>) -> Option<EachDirectory> {
        let text = table.string("in-each")?;
        if entry.may_be_sidecar {
            self.problems.invalid(&text.span, "`in-each` names directories in the archive, so it excludes `beside`");
        }
        let directories = self.pattern(text.clone())?;
        let prefix = relative(&text.value).trim_end_matches('/');
        let below = |rest: &str| self.pattern(Spanned { value: format!("{prefix}/{rest}"), span: text.span.clone() });

        let members = std::mem::take(&mut entry.paths);
        entry.paths = members.iter().filter_map(|member| below(&member.text)).collect();
        // Without any directory, the rule would otherwise pass.
        let in_all_directories = Bounds { min: entry.count.min.min(1), max: None };
        let count = std::mem::replace(&mut entry.count, in_all_directories);
        Some(EachDirectory { paths: [directories, below("**")?], members, count, needs_content: entry.needs_content })
    }
}

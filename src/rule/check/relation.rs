//! Reads the relations of a rule file: `[[pair]]`, `[[issued]]`, `[[reference]]`, `[[raft]]`, `[[together]]` and
//! `[[checksums]]`.
//!
//! A relation compares members with each other. It selects them by naming the `[[entry]]` rules that they match.

use veritar_probe::member_probe;

use super::Checker;
use crate::kind::{EntryRule, Relation, RuleKind};
use crate::table::{Spanned, TableReader, values};

impl Checker<'_> {
    /// Reads a relation. `kind` is `pair` for a `[[pair]]`, and so on.
    pub(super) fn relation(&self, kind: &'static str, table: &mut TableReader<'_>) -> Option<RuleKind> {
        let relation = match kind {
            "pair" => {
                table.require("certificate");
                let [key, certificate, issuer] =
                    ["key", "certificate", "issuer"].map(|key| self.named_entry(kind, table, key));
                if key.is_none() && issuer.is_none() {
                    self.problems.missing(table.span(), "[[pair]] needs `key` or `issuer`");
                }
                if certificate.is_none() {
                    self.warn_about_empty_list(kind, table, "certificate");
                }
                Relation::Pair { key, certificate: certificate?, issuer }
            }
            "issued" => {
                let [certificates, issuers] =
                    ["certificate", "issuer"].map(|key| self.required_entries(kind, table, key));
                let named = values(table.strings("named").unwrap_or_default());
                Relation::Issued { certificates, issuers, named }
            }
            "reference" => {
                let [from, to] = ["from", "to"].map(|key| self.required_entries(kind, table, key));
                let unconfirmed = table.string("unconfirmed").and_then(|word| self.severity(&word));
                let other_format = table.string("other-format").and_then(|word| self.severity(&word));
                let used_by = self.named_entry(kind, table, "used-by");
                Relation::Reference { from, to, used_by, unconfirmed, other_format }
            }
            "together" => {
                table.require("of");
                let of = self.named_entry(kind, table, "of");
                if of.is_none() {
                    self.warn_about_empty_list(kind, table, "of");
                }
                Relation::Together { needs: self.required_entries(kind, table, "needs"), of: of? }
            }
            "checksums" => {
                let lists = self.required_entries(kind, table, "list");
                let with = values(self.named_entries(kind, table, "with"));
                let algorithms = table.strings("algorithms").unwrap_or_default();
                let span = algorithms.first().map_or(table.span(), |first| first.span.clone());
                let algorithms = values(algorithms);
                if let Err(message) = member_probe(algorithms.clone()) {
                    self.problems.invalid(&span, message);
                }
                Relation::Checksums { lists, with, algorithms }
            }
            // The only remaining relation is `raft`.
            _ => {
                table.require("wal");
                let [wal, snapshot, key, database, leftover] =
                    ["wal", "snapshot", "key", "database", "leftover"].map(|key| self.named_entry(kind, table, key));
                let knows_leftovers = leftover.is_some();
                let files = [wal, snapshot, key, database, leftover].into_iter().flatten().collect();
                Relation::Raft { files, knows_leftovers }
            }
        };
        Some(RuleKind::Relation(relation))
    }

    /// Warns that a relation is dropped because `key` is an empty list. This is not an error, because existing rule
    /// files must still load.
    ///
    /// Callers need not distinguish an empty list from a key that is missing or has the wrong type. Those mistakes make
    /// the file invalid, and the warnings of an invalid file are never shown.
    fn warn_about_empty_list(&self, relation: &str, table: &TableReader<'_>, key: &str) {
        let message = format!("this [[{relation}]] checks nothing, because `{key}` is empty");
        let help = format!("name an [[entry]] rule in `{key}`, or remove the [[{relation}]]");
        self.warnings.invalid_with_help(&table.span(), message, help);
    }

    /// Like [`Self::named_entries`], for a key that takes a single rule.
    fn named_entry(&self, relation: &str, table: &mut TableReader<'_>, key: &'static str) -> Option<String> {
        let names = self.named_entries(relation, table, key);
        if let Some(second) = names.get(1) {
            self.problems.invalid(&second.span, format!("`{key}` takes one rule"));
        }
        values(names).into_iter().next()
    }

    /// Like [`Self::named_entries`], for a key that must be present.
    fn required_entries(&self, relation: &str, table: &mut TableReader<'_>, key: &'static str) -> Vec<String> {
        table.require(key);
        values(self.named_entries(relation, table, key))
    }

    /// Reads the identifiers of `[[entry]]` rules in `key`, and checks that each rule has the probe that the relation
    /// needs.
    fn named_entries(&self, relation: &str, table: &mut TableReader<'_>, key: &'static str) -> Vec<Spanned<String>> {
        let names = table.strings(key).unwrap_or_default();
        for name in &names {
            let Some(rule) = self.entry_rule(name) else { continue };
            self.check_probe(rule, name, relation, key);
            // `[[together]]` compares the directories that the leading `**` matches, as in `**/raft/wal`. It finds such
            // a directory by removing a fixed number of components from the path of a member.
            if relation == "together" && rule.directory_levels().is_none() {
                let need = "needs patterns of one depth that start with `**/` for [[together]]";
                self.problems.invalid(&name.span, format!("`{}` {need}", name.value));
            }
        }
        names
    }

    /// Reports a problem if `rule` lacks the probe that `relation` needs for the rules in `key`.
    fn check_probe(&self, rule: &EntryRule, name: &Spanned<String>, relation: &str, key: &str) {
        let needed = match (relation, key) {
            ("pair", "key") => "private-key",
            ("pair" | "issued", _) => "certificate",
            ("raft", "wal" | "leftover") => "raft-log",
            ("raft", "snapshot") => "raft-snapshot",
            ("raft", "database") => "etcd-snapshot",
            ("raft", _) => "swarm-key",
            _ => {
                if rule.probes.is_empty() {
                    self.problems.invalid(&name.span, format!("`{}` needs a probe for [[{relation}]]", name.value));
                }
                return;
            }
        };
        if !rule.probes.iter().any(|spec| spec.kind.name == needed) {
            let message = format!("`{}` needs `probe = \"{needed}\"` for [[{relation}]]", name.value);
            self.problems.invalid(&name.span, message);
        }
    }

    /// Looks up an `[[entry]]` rule, and reports an unknown identifier.
    pub(super) fn entry_rule(&self, id: &Spanned<String>) -> Option<&EntryRule> {
        let entries = self.set.entries().map(|(_, rule, entry)| (rule.id.as_str(), entry));
        if self.is_base_invalid {
            // The rule may be defined in the invalid base, so its absence is not reported.
            return entries.into_iter().find(|(known, _)| *known == id.value).map(|(_, entry)| entry);
        }
        self.word(id, "[[entry]]", entries)
    }
}

#[cfg(test)]
mod tests {
    use veritar_core::Limits;

    use crate::parse::parse_rules;

    const HEADER: &str = r#"
schema = 1
id = "test"
title = "Test"
product = "Test"

[[entry]]
id = "key"
path = "**/key.pem"
probe = "private-key"
why = "It is needed."
"#;

    #[test]
    fn a_relation_with_an_empty_list_loads_with_a_warning() {
        for (relation, keys, empty_key) in
            [("pair", "key = 'key'\ncertificate = []", "certificate"), ("together", "needs = 'key'\nof = []", "of")]
        {
            let text = format!("{HEADER}[[{relation}]]\nid = 'relation'\n{keys}\n");
            let set = parse_rules("test.toml", &text, &Limits::default()).unwrap();
            let messages: Vec<&str> = set.warnings().iter().map(|warning| warning.message.as_str()).collect();
            assert_eq!(messages, [format!("this [[{relation}]] checks nothing, because `{empty_key}` is empty")]);
        }
    }
}

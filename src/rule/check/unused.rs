//! Warns about probes whose results no other rule uses.
//!
//! A probe checks the content of one member. Some probes also extract data that only matters if another table of the
//! rule file, its *consumer*, uses it. For example, the probe `private-key` reads a key, but only a `[[pair]]` compares
//! that key with its certificate. Without the `[[pair]]`, the file checks less than its author probably expects.

use std::collections::HashMap;
use std::ops::Range;

use veritar_core::known::probed;

use crate::evaluation::abbreviated_list;
use crate::kind::{CaptureSource, Relation, Rule, RuleKind};
use crate::problem::Problems;
use crate::set::RuleSetContent;

/// Describes one kind of probe result, the tables that consume it, and the warning to give if none does.
struct Consumer {
    /// The kinds of tables that consume the result, such as `pair` for `[[pair]]`.
    tables: &'static [&'static str],
    named_in: ConsumingKey,
    /// A rule produces the result if it has one of these probes.
    probes: &'static [&'static str],
    /// A rule also produces the result if any of its probes has one of these settings.
    settings: &'static [&'static str],
    /// The start of the warning. The identifiers of the rules follow.
    message: &'static str,
    help: &'static str,
}

/// The key in which a consuming table must name a rule in order to use its result.
#[derive(Clone, Copy)]
enum ConsumingKey {
    /// A `[[reference]]` takes references only from the rules in `from`.
    From,
    /// A `[[reference]]` takes definitions only from the rules in `to`.
    To,
    Any,
}

impl ConsumingKey {
    /// Returns whether `table` lists the identifier `id` in this key.
    fn lists(self, table: &Rule, id: &String) -> bool {
        match (self, table.kind.relation()) {
            (Self::From, Some(Relation::Reference { from, .. })) => from.contains(id),
            (Self::To, Some(Relation::Reference { to, .. })) => to.contains(id),
            (Self::From | Self::To, _) => false,
            (Self::Any, _) => table.kind.named_entries().any(|name| name == id),
        }
    }
}

/// Adds warnings about unused probe results.
///
/// `probe_spans` maps the file's own rules to the position of their first probe. Inherited rules are not in it, and get
/// no warning.
///
/// `removed_kinds` holds the kinds of the inherited tables that the file removes with the key `without`. For example,
/// it holds `pair` if the author has removed a `[[pair]]`. No warning then suggests adding a `[[pair]]` again.
pub(super) fn add_warnings(
    set: &RuleSetContent,
    probe_spans: &HashMap<String, Range<usize>>,
    removed_kinds: &[&str],
    warnings: &Problems,
) {
    for consumer in consumers(set) {
        if consumer.tables.iter().any(|table| removed_kinds.contains(table)) {
            continue;
        }
        let is_unused = |rule: &&Rule| consumer.has_input_from(rule) && !consumer.is_applied_to(rule, set);
        let unused: Vec<&Rule> = set.rules.iter().filter(is_unused).collect();
        if consumer.is_pair() && !can_be_paired(&unused, set) {
            continue;
        }

        let mut ids = Vec::new();
        let mut first_span = None;
        for rule in unused {
            if let Some(span) = probe_spans.get(&rule.id) {
                ids.push(format!("`{}`", rule.id));
                first_span = first_span.or(Some(span));
            }
        }
        if let Some(span) = first_span {
            warnings.invalid_with_help(
                span,
                format!("{} {}", consumer.message, abbreviated_list(&ids, "and")),
                consumer.help,
            );
        }
    }
}

fn consumers(set: &RuleSetContent) -> [Consumer; 6] {
    // The files of an image registry refer to blobs by digest. Some registries store the blobs under an identifier
    // instead, and keep the mapping from digests to identifiers in another backup. A `[[reference]]` could not find the
    // blobs of such a registry, so none is suggested.
    let blobs: &[&str] = if uses_probe(set, "registry-id-blob") { &[] } else { &["registry-blob", "registry-link"] };
    // A `[[raft]]` needs a log, so it is only suggested for snapshots and keys if the rule set also reads a log.
    let logs: &[&str] = if uses_probe(set, "raft-log") { &["raft-log", "raft-snapshot", "swarm-key"] } else { &[] };
    [
        Consumer {
            tables: &["reference"],
            named_in: ConsumingKey::From,
            probes: blobs,
            settings: &["refers"],
            message: "no [[reference]] resolves the references of",
            help: "name these rules in `from` of a [[reference]]",
        },
        Consumer {
            tables: &["reference"],
            named_in: ConsumingKey::To,
            probes: &[],
            settings: &["defines", "unique"],
            message: "no [[reference]] uses the definitions of",
            help: "name these rules in `to` of a [[reference]]",
        },
        Consumer {
            tables: &["pair", "issued"],
            named_in: ConsumingKey::Any,
            probes: &["private-key", "certificate"],
            settings: &[],
            message: "no [[pair]] compares the keys and certificates of",
            help: "add a [[pair]] for each key or issuer with its certificate",
        },
        Consumer {
            tables: &["raft"],
            named_in: ConsumingKey::Any,
            probes: logs,
            settings: &[],
            message: "no [[raft]] checks the Raft files of",
            help: "name these rules in a [[raft]]",
        },
        Consumer {
            tables: &["checksums"],
            named_in: ConsumingKey::Any,
            probes: &["checksums", "postgres-toc"],
            settings: &["into"],
            message: "no [[checksums]] compares the files of",
            help: "name these rules in `list` or `with` of a [[checksums]]",
        },
        Consumer {
            tables: &["capture"],
            named_in: ConsumingKey::Any,
            probes: &[],
            settings: &["facts", "schemes"],
            message: "no [[capture]] uses the `facts` of",
            help: "add a [[capture]] with `fact`",
        },
    ]
}

impl Consumer {
    fn is_pair(&self) -> bool {
        self.tables.contains(&"pair")
    }

    /// Returns whether the probes of `rule` produce this kind of result.
    fn has_input_from(&self, rule: &Rule) -> bool {
        let mut specs = rule.kind.probes().iter();
        has_probe(rule, self.probes)
            || specs.any(|spec| self.settings.iter().any(|name| spec.settings.contains_key(*name)))
    }

    /// Returns whether one of the consuming tables in `set` names `rule`.
    fn is_applied_to(&self, rule: &Rule, set: &RuleSetContent) -> bool {
        set.rules.iter().any(|other| {
            let is_consumer = self.tables.contains(&other.table) || (self.is_pair() && compares_keys(other));
            is_consumer && self.named_in.lists(other, &rule.id)
        })
    }
}

/// Returns whether a `[[pair]]` would have anything to compare. It needs a certificate, and also a key or a second
/// certificate.
fn can_be_paired(unused: &[&Rule], set: &RuleSetContent) -> bool {
    let has_counterpart = unused.len() > 1 || unused.iter().any(|rule| has_probe(rule, &["private-key"]));
    has_counterpart && uses_probe(set, "certificate")
}

/// Returns whether a rule captures the fact `public-key`. Such a rule does the job of a `[[pair]]`: a capture reports a
/// conflict if it finds different values, so it reports a key and a certificate that do not belong together.
fn compares_keys(rule: &Rule) -> bool {
    let RuleKind::Capture(capture) = &rule.kind else { return false };
    matches!(&capture.source, CaptureSource::Fact { name, .. } if name == probed::PUBLIC_KEY)
}

fn uses_probe(set: &RuleSetContent, name: &str) -> bool {
    set.rules.iter().any(|rule| has_probe(rule, &[name]))
}

fn has_probe(rule: &Rule, names: &[&str]) -> bool {
    rule.kind.probes().iter().any(|spec| names.contains(&spec.kind.name))
}

#[cfg(test)]
mod tests {
    use veritar_core::Limits;

    use crate::catalog::{RULE_TEMPLATE, built_in_rules};
    use crate::parse::parse_rules;

    const SHOP: &str = r#"
schema = 1
id = "shop"
title = "Shop"
product = "shop"

[[entry]]
id = "orders"
path = "orders/*"
probe = { kind = "json", refers = ["/customer"] }
why = "They are needed."

[[entry]]
id = "customers"
path = "customers/*"
probe = { kind = "json", defines = ["/name"] }
why = "They are needed."
"#;

    fn warnings(text: &str) -> Vec<String> {
        let set = parse_rules("test.toml", text, &Limits::default()).unwrap();
        set.warnings().iter().map(|warning| warning.message.clone()).collect()
    }

    #[test]
    fn a_reference_in_the_wrong_direction_uses_neither_result() {
        let shop = |from: &str, to: &str| format!("{SHOP}[[reference]]\nid = 'r'\nfrom = '{from}'\nto = '{to}'\n");
        assert!(warnings(&shop("orders", "customers")).is_empty());
        assert_eq!(
            warnings(&shop("customers", "orders")),
            [
                "no [[reference]] resolves the references of `orders`",
                "no [[reference]] uses the definitions of `customers`"
            ]
        );
    }

    #[test]
    fn an_error_for_an_expiry_needs_the_table_of_severities() {
        let rule = "schema = 1\nid = 'site'\n[[entry]]\npath = 'site.crt'\nseverity = 'error'\n\
                    probe = { kind = 'certificate', min-days = 30 }\n";
        assert_eq!(warnings(rule), ["`min-days` only warns, whatever the `severity` of its rule"]);
        assert!(warnings(&format!("{rule}[severity]\n'certificate/expires-soon' = 'error'\n")).is_empty());
    }

    #[test]
    fn the_built_in_rule_files_use_all_probe_results() {
        assert!(warnings(RULE_TEMPLATE).is_empty());
        for set in built_in_rules() {
            assert_eq!(set.warnings(), [], "{}", set.id());
        }
    }
}

//! Warns about probes whose results no other rule uses.
//!
//! Only a `[[reference]]` resolves references, only a `[[pair]]` compares keys and certificates, only a `[[raft]]` checks the
//! files of a Raft log together, only a `[[checksums]]` compares files with a list, and only a `[[capture]]` keeps facts.

use std::collections::HashMap;
use std::ops::Range;

use crate::evaluation::first_of;
use crate::kind::{CaptureSource, Rule, RuleKind};
use crate::problem::Problems;
use crate::set::RuleSetContent;

/// Tables, the probes and the settings whose results they use, a warning and its help.
type Use<'u> = (&'u [&'u str], &'u [&'u str], &'u [&'u str], &'u str, &'u str);

/// Warnings for the rules of the file itself, whose first probes are at `probe_spans`. `removed` has the tables of the rules
/// that `without` removes: the author does not want them.
pub(super) fn warnings(
    set: &RuleSetContent,
    probe_spans: &HashMap<String, Range<usize>>,
    removed: &[&str],
) -> Problems {
    let is_probed = |name: &str| set.rules.iter().any(|rule| has_probe(rule, &[name]));
    // The digests of blobs that are stored by id are in another backup.
    let blobs: &[&str] = if is_probed("registry-id-blob") { &[] } else { &["registry-blob", "registry-link"] };
    let logs: &[&str] = if is_probed("raft-log") { &["raft-log", "raft-snapshot", "swarm-key"] } else { &[] };
    let warnings = Problems::default();
    // For each table the probes and settings whose results it uses.
    let uses: [Use<'_>; 6] = [
        (
            &["reference"],
            blobs,
            &["refers"],
            "no [[reference]] resolves the references of",
            "name these rules in `from` of a [[reference]]",
        ),
        (
            &["reference"],
            &[],
            &["defines", "unique"],
            "no [[reference]] uses the definitions of",
            "name these rules in `to` of a [[reference]]",
        ),
        (
            &["pair", "issued"],
            &["private-key", "certificate"],
            &[],
            "no [[pair]] compares the keys and certificates of",
            "add a [[pair]] for each key or issuer with its certificate",
        ),
        (
            &["raft"],
            logs,
            &[],
            "no [[raft]] checks the files of the Raft log together:",
            "name these rules in a [[raft]]",
        ),
        (
            &["checksums"],
            &["checksums", "postgres-toc"],
            &["into"],
            "no [[checksums]] compares the files of",
            "name these rules in `list` or `with` of a [[checksums]]",
        ),
        (
            &["capture"],
            &[],
            &["facts", "schemes"],
            "no [[capture]] uses the `facts` of",
            "add a [[capture]] with `fact`",
        ),
    ];
    for (tables, probes, settings, message, help) in uses {
        let is_used = |rule: &Rule| {
            let is_user =
                |other: &&Rule| tables.contains(&other.table) || tables.contains(&"pair") && compares_keys(other);
            let mut users = set.rules.iter().filter(is_user);
            users.any(|other| other.kind.named_entries().any(|name| name == rule.id))
        };
        let has_result = |rule: &Rule| {
            let mut specs = rule.kind.probes().iter();
            has_probe(rule, probes) || specs.any(|spec| settings.iter().any(|name| spec.settings.contains_key(*name)))
        };
        let unused: Vec<&Rule> = set.rules.iter().filter(|rule| has_result(rule) && !is_used(rule)).collect();
        // A single certificate has nothing to be compared with, and neither has a key without any certificate.
        let has_key = unused.len() > 1 || unused.iter().any(|rule| has_probe(rule, &["private-key"]));
        let is_alone = tables.contains(&"pair") && !(has_key && is_probed("certificate"));
        let own = unused.iter().filter_map(|rule| Some((format!("`{}`", rule.id), probe_spans.get(&rule.id)?)));
        let (ids, spans): (Vec<String>, Vec<&Range<usize>>) = own.unzip();
        if let Some(span) = spans.first().filter(|_| !is_alone && !tables.iter().any(|table| removed.contains(table))) {
            warnings.invalid_with_help(span, format!("{message} {}", first_of(&ids, "and")), help);
        }
    }
    warnings
}

/// Whether a rule captures the public keys of members, which must then be the same in any folder.
fn compares_keys(rule: &Rule) -> bool {
    let RuleKind::Capture(capture) = &rule.kind else { return false };
    matches!(&capture.source, CaptureSource::Fact { name, .. } if name == "public-key")
}

fn has_probe(rule: &Rule, names: &[&str]) -> bool {
    rule.kind.probes().iter().any(|spec| names.contains(&spec.kind.name))
}

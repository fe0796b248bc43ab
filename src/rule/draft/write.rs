//! Writes the draft as TOML. The text is valid whatever the names and titles contain, and has no control characters.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::{DraftInfo, DraftMode, DraftRule, Proposal, Requirement, essentials};
use veritar_core::{EntryKind, toml_quoted};

/// Returns the text of the rule file.
pub(super) fn text(info: &DraftInfo, detect: &[String], rules: &[DraftRule]) -> String {
    let mut out = String::new();
    write_head(&mut out, info);
    write_detect(&mut out, detect);
    write_archive(&mut out, info);
    out.push_str("\n# Required members. `*` matches the parts of a name that change, such as dates.\n");
    let mut ids = BTreeSet::new();
    for rule in rules {
        write_rule(&mut out, rule, &mut ids);
    }
    out
}

fn write_head(out: &mut String, info: &DraftInfo) {
    let summary = match info.mode {
        DraftMode::Strict => {
            "# This draft requires every member that all of the source backups have.\n\
             # Set `count.min = 0` for optional members, and lower counts that may fall."
        }
        DraftMode::Tolerant => {
            "# This draft requires databases, configuration files and top-level directories.\n\
             # Other files, such as uploads, logs and caches, may come and go."
        }
    };
    // Writing to a string cannot fail.
    let _ = write!(
        out,
        "# Drafted by `veritar rules init` from {}.\n\
         #\n\
         {summary}\n\
         #\n\
         # Copy an [[entry]], with its `why`, for any other file that a restore needs.\n\
         # Delete the rules that you do not need. Then try the file on another backup:\n\
         #   veritar verify --rules FILE ARCHIVE\n\
         # `veritar rules show template` explains every key.\n",
        info.source
    );
    if let Some(first) = info.recognised.first() {
        let _ = write!(
            out,
            "#\n\
             # The built-in rule set `{}` checks this backup more thoroughly.\n\
             # To build on it, start your file with `extends = \"{first}\"` instead.\n",
            info.recognised.join("`, `"),
        );
    }
    let (id, title, product) = (toml_quoted(&info.id), toml_quoted(&info.title), toml_quoted(&info.product));
    let _ = write!(out, "\nschema = 1\nid = {id}\ntitle = {title}\nproduct = {product}\n");
}

fn write_detect(out: &mut String, patterns: &[String]) {
    if patterns.is_empty() {
        out.push_str("\n# The names are too general for a [detect] table. Select this file with `--rules`.\n");
        return;
    }
    out.push_str(
        "\n# In a directory of `--rules-path`, this file applies if a member matches.\n\
         [detect]\nany = [\n",
    );
    for pattern in patterns {
        let _ = writeln!(out, "  {},", toml_quoted(pattern));
    }
    out.push_str("]\n");
}

fn write_archive(out: &mut String, info: &DraftInfo) {
    out.push_str("\n[archive]\n");
    if info.mode == DraftMode::Strict {
        let _ = writeln!(out, "entries.min = {}   # Directories count as members.", info.entries.max(1));
        out.push_str("entries.why = \"Good backups have at least this many members.\"\n");
    }
    let unencrypted = match info.mode {
        DraftMode::Strict => r#"encryption = "recommended"   # or "not-needed""#,
        DraftMode::Tolerant => r#"encryption = "not-needed"   # "required" rejects unencrypted backups."#,
    };
    // Each policy is strict if the archives satisfy it, and lenient otherwise.
    for (is_satisfied, strict, lenient) in [
        (info.encrypted, r#"encryption = "required""#, unencrypted),
        (
            info.has_end_marker,
            r#"end-marker = "required""#,
            r#"end-marker = "recommended"   # There is no complete end marker. Find out why."#,
        ),
        (
            info.no_trailing_data,
            r#"trailing-data = "forbidden""#,
            r#"trailing-data = "reported"   # Data follows the end of the archive."#,
        ),
        (info.unique_paths, "unique = true", "unique = false   # Some paths occur twice."),
        (info.safe_paths, r#"paths = "safe""#, r#"paths = "warn"   # Some paths are absolute or unsafe."#),
    ] {
        let _ = writeln!(out, "{}", if is_satisfied { strict } else { lenient });
    }
}

fn write_rule(out: &mut String, rule: &DraftRule, ids: &mut BTreeSet<String>) {
    let _ = writeln!(out, "\n[[entry]]\nid = {}", toml_quoted(&identifier(&rule.pattern, ids)));
    if rule.requirement == Requirement::Member && rule.pattern.ends_with("**") {
        out.push_str("# This directory has too many names to list. Add rules for the important ones.\n");
    }
    let _ = writeln!(out, "path = {}", toml_quoted(&rule.pattern));
    let min = essentials::min_count(rule);
    if min != 1 {
        let _ = writeln!(out, "count.min = {min}");
    }
    let _ = match rule.kind {
        Some(EntryKind::Hardlink) if rule.size == 0 => writeln!(out, "with-content = false"),
        Some(EntryKind::Hardlink) | None => Ok(()),
        Some(kind) => writeln!(out, "kind = {}", toml_quoted(kind.as_str())),
    };
    if let Some(min) = rule.min_size() {
        let _ = writeln!(out, "size.min = {min}");
    }
    let is_private_key = rule.probe.is_some_and(|probe| probe.kind == "private-key");
    let is_owner_only = rule.mode & !0o600 == 0;
    if is_private_key && is_owner_only {
        out.push_str("mode.max = \"0600\"\n");
    }
    let _ = match rule.probe {
        Some(Proposal { kind, content: Some(content) }) => {
            writeln!(out, "probe = {{ kind = {}, content = {} }}", toml_quoted(kind), toml_quoted(content))
        }
        Some(Proposal { kind, content: None }) => writeln!(out, "probe = {}", toml_quoted(kind)),
        None => Ok(()),
    };
    let _ = writeln!(out, "why = {}", toml_quoted(&reason(rule)));
}

/// Returns the `why` of a rule.
fn reason(rule: &DraftRule) -> String {
    let reason = match rule.requirement {
        Requirement::Member => return count_reason(&rule.counts),
        Requirement::Database | Requirement::DatedDatabase => "A restore needs this database or dump.",
        Requirement::Configuration => "A restore needs this configuration file.",
        Requirement::File => "Good backups contain this file.",
        Requirement::Content => "Good backups have files in this directory.",
        Requirement::Directory => "Good backups contain this directory, although it may be empty.",
    };
    reason.to_owned()
}

/// States how many matching members the archives have.
fn count_reason(counts: &[u64]) -> String {
    let (min, max) = (counts.iter().min().copied(), counts.iter().max().copied());
    match (min.unwrap_or_default(), max.unwrap_or_default()) {
        (0, _) => "Some good backups contain this member.".to_owned(),
        (1, 1) => "Good backups contain this member.".to_owned(),
        (min, max) if min == max => format!("Good backups contain {max} such members."),
        (min, max) => format!("Good backups contain {min} to {max} such members."),
    }
}

/// Derives an identifier from the last three components of a pattern, makes it unique, and adds it to `ids`.
fn identifier(pattern: &str, ids: &mut BTreeSet<String>) -> String {
    // An identifier may have 64 bytes. This leaves room for a numeric suffix.
    const MAX_BYTES: usize = 56;
    let start = pattern.rmatch_indices('/').nth(2).map_or(0, |(slash, _)| slash);
    let lower = pattern.get(start..).unwrap_or_default().to_ascii_lowercase();
    let words = lower.split(|character: char| !character.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let mut id = words.collect::<Vec<_>>().join("-");
    id.truncate(MAX_BYTES);
    id.truncate(id.trim_end_matches('-').len());
    if id.is_empty() {
        "members".clone_into(&mut id);
    }

    let numbered = (2_u32..).map(|number| format!("{id}-{number}"));
    let unused_id = std::iter::once(id.clone()).chain(numbered).find(|id| !ids.contains(id)).unwrap_or_default();
    ids.insert(unused_id.clone());
    unused_id
}

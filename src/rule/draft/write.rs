//! Writes the draft as TOML. The text is valid whatever the names and titles contain, and has no control characters.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::{DraftInfo, DraftRule, Proposal, expected_minimum};

/// Returns the text of the rule file. `archives` is the number of archives that the draft is based on.
pub(super) fn text(info: &DraftInfo, archives: usize, detect: &[String], rules: &[DraftRule]) -> String {
    let mut out = String::new();
    write_head(&mut out, info, archives);
    write_detect(&mut out, detect);
    write_archive(&mut out, info);
    out.push_str(
        "\n# The members. `*` replaces parts of names that probably change from backup to backup. Check each pattern: one that is\n\
         # too wide hides a missing member, one that is too narrow fails the next backup.\n",
    );
    let mut ids = BTreeSet::new();
    for rule in rules {
        write_rule(&mut out, rule, &mut ids);
    }
    out
}

fn write_head(out: &mut String, info: &DraftInfo, archives: usize) {
    let first_step = if archives == 1 {
        "# The draft is strict: a backup that lacks a single member fails. Before you use it:\n\
         #   1. Lower each `count.min`, and `entries.min`, to the number in your smallest good backup. Set `count.min = 0` for\n\
         #      optional members, and remove rules for members that do not matter."
    } else {
        "# What differs between these archives is left open: numbers may get smaller by as much as they varied, and `count.min = 0`\n\
         # is for members that one of them lacks. Before you use it:\n\
         #   1. Remove rules for members that do not matter."
    };
    // Writing to a string cannot fail.
    let _ = write!(
        out,
        "# Drafted by `veritar rules init` from {}.\n\
         #\n\
         {first_step}\n\
         #   2. Check the patterns: use `*` for parts of names that change, and only for those.\n\
         #   3. Write into each `why` what is lost without the member.\n\
         #   4. Add what a draft cannot know: keys that belong to a certificate ([[pair]]), numbers without gaps ([[group]]),\n\
         #      forbidden members ([[forbidden]]), the maximum age (archive.max-age), and data that is not in the backup by design\n\
         #      ([[coverage]]). `veritar rules show template` explains every key.\n\
         #   5. Run `veritar rules check FILE`, then `veritar verify --rules FILE` on other good backups and on a bad one.\n",
        info.source
    );
    if let Some(first) = info.recognised.first() {
        let _ = write!(
            out,
            "#\n\
             # The built-in rule set `{}` recognises this backup, and checks more than a draft can.\n\
             # To use its rules and add your own, start a file with `extends = \"{first}\"` instead.\n",
            info.recognised.join("`, `"),
        );
    }
    let (id, title, product) = (quoted(&info.id), quoted(&info.title), quoted(&info.product));
    let _ = write!(out, "\nschema = 1\nid = {id}\ntitle = {title}\nproduct = {product}\n");
}

fn write_detect(out: &mut String, patterns: &[String]) {
    if patterns.is_empty() {
        out.push_str(
            "\n# There is no [detect], because the names are not specific enough: select the file with `--rules`.\n",
        );
        return;
    }
    out.push_str(
        "\n# `--rules auto` recognises archives in which one of these matches. Do not list a member that a rule below requires: without\n\
         # it, the archive would be unknown instead of incomplete.\n\
         [detect]\nany = [\n",
    );
    for pattern in patterns {
        let _ = writeln!(out, "  {},", quoted(pattern));
    }
    out.push_str("]\n");
}

fn write_archive(out: &mut String, info: &DraftInfo) {
    let entries = info.entries.max(1);
    let _ = write!(out, "\n[archive]\nentries.min = {entries}   # with directories, as in `tar --list`\n");
    out.push_str("entries.why = \"good backups have at least this many\"\n");
    // Each policy is strict if the archives satisfy it, and lenient otherwise.
    for (is_satisfied, strict, lenient) in [
        (info.encrypted, r#"encryption = "required""#, r#"encryption = "recommended"   # or "not-needed""#),
        (
            info.has_end_marker,
            r#"end-marker = "required""#,
            "# There is no complete end-of-archive marker; find out why.",
        ),
        (info.no_trailing_data, r#"trailing-data = "forbidden""#, r#"trailing-data = "reported"   # find out why"#),
        (info.unique_paths, "unique = true", "unique = false   # some paths occur twice; find out why"),
        (info.safe_paths, r#"paths = "safe""#, r#"paths = "warn"   # absolute paths, `..` or the like; find out why"#),
    ] {
        let _ = writeln!(out, "{}", if is_satisfied { strict } else { lenient });
    }
}

fn write_rule(out: &mut String, rule: &DraftRule, ids: &mut BTreeSet<String>) {
    let _ = writeln!(out, "\n[[entry]]\nid = {}", quoted(&identifier(&rule.pattern, ids)));
    if rule.pattern.ends_with("**") {
        out.push_str("# Too many different names for a rule each. Add rules for those that matter.\n");
    }
    let _ = writeln!(out, "path = {}", quoted(&rule.pattern));
    let min = expected_minimum(&rule.counts);
    if min != 1 {
        let _ = writeln!(out, "count.min = {min}");
    }
    if let Some(kind) = rule.kind {
        let _ = writeln!(out, "kind = {}", quoted(kind.as_str()));
    }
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
            writeln!(out, "probe = {{ kind = {}, content = {} }}", quoted(kind), quoted(content))
        }
        Some(Proposal { kind, content: None }) => writeln!(out, "probe = {}", quoted(kind)),
        None => Ok(()),
    };
    let _ = writeln!(out, "why = {}", quoted(&reason(&rule.counts)));
}

/// Returns the `why` of a rule, which states how many such members the archives have.
fn reason(counts: &[u64]) -> String {
    let (min, max) = (counts.iter().min().copied(), counts.iter().max().copied());
    match (min.unwrap_or_default(), max.unwrap_or_default()) {
        (0, _) => "some good backups have it".to_owned(),
        (1, 1) => "good backups have it".to_owned(),
        (min, max) if min == max => format!("good backups have {max} of them"),
        (min, max) => format!("good backups have {min} to {max} of them"),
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

/// Quotes and escapes `text` as a TOML string.
fn quoted(text: &str) -> String {
    let mut out = String::from("\"");
    for character in text.chars() {
        match character {
            '"' | '\\' => out.extend(['\\', character]),
            _ if character.is_control() => {
                let _ = write!(out, "\\u{:04X}", u32::from(character));
            }
            _ => out.push(character),
        }
    }
    out.push('"');
    out
}

//! Turns the paths of members into patterns that also match those of the next backup.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::LazyLock;

use regex::bytes::Regex;
use veritar_core::is_plain;

use super::Member;

/// Patterns of a draft, after which whole folders become one pattern.
const MAX_PATTERNS: usize = 300;
/// Names in a folder, after which there is one pattern for each file extension.
const MAX_NAMES: usize = 50;
/// Components and bytes of a pattern, after which `**` replaces the rest.
const MAX_DEPTH: usize = 24;
const MAX_PATTERN_BYTES: usize = 512;
/// Longer names become `*`.
const MAX_NAME_BYTES: usize = 120;
/// Shorter numbers after letters are part of a name, as in `sha256`.
const MIN_NUMBER_BYTES: usize = 6;
/// Shorter words of digits and the letters a to f may be names. Commits have seven.
const MIN_HEX_BYTES: usize = 7;
/// Identifiers of Swarm nodes, services and tasks.
const SWARM_ID_BYTES: usize = 25;
/// Digests, which many programs sort into folders by their first two digits.
const MIN_DIGEST_BYTES: usize = 32;
/// What joins the numbers of a date or a version.
const SEPARATORS: [char; 6] = ['-', '_', '.', ':', '+', ' '];

/// UUIDs, versions and other words.
static WORDS: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r"(?-u)[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}|v[0-9]+(\.[0-9]+)+|[0-9A-Za-z]+").ok()
});

/// Patterns that match all members.
pub(super) fn patterns(members: &[&Member]) -> BTreeSet<String> {
    let usual = |member: &Member| pattern(&member.path, MIN_NUMBER_BYTES);
    let mut patterns = with_archives(members, usual);
    let all = patterns.values().fold(0, |all, archives| all | archives);
    if patterns.values().any(|archives| *archives != all) {
        // Where archives differ, any number may be the difference.
        let without_numbers = |member: &Member| pattern(&member.path, 1);
        let differing = members.iter().filter(|member| patterns.get(&usual(member)) != Some(&all));
        let differing: HashSet<String> = differing.map(|member| without_numbers(member)).collect();
        patterns = with_archives(members, |member| {
            let pattern = without_numbers(member);
            if differing.contains(&pattern) { pattern } else { usual(member) }
        });
        for depth in 0..MAX_DEPTH {
            patterns = without_own_names(&patterns, depth, all).unwrap_or(patterns);
        }
    }
    limited(patterns.into_keys().collect())
}

/// The patterns of the members, each with a bit for every archive that has it.
fn with_archives(members: &[&Member], pattern: impl Fn(&Member) -> String) -> BTreeMap<String, u64> {
    let mut patterns = BTreeMap::new();
    for member in members {
        *patterns.entry(pattern(member)).or_default() |= 1_u64.checked_shl(member.archive).unwrap_or_default();
    }
    patterns
}

/// The pattern for a path: parts that change from backup to backup become `*`, bytes that are not readable text `?`.
fn pattern(path: &[u8], min_number: usize) -> String {
    let mut out = String::with_capacity(path.len());
    let mut names = path.split(|byte| *byte == b'/').peekable();
    for depth in 0.. {
        let Some(name) = names.next() else { break };
        if depth > 0 {
            out.push('/');
        }
        if depth >= MAX_DEPTH || out.len() > MAX_PATTERN_BYTES {
            out.push_str("**");
            break;
        }
        let is_digest = |next: &&[u8]| next.len() >= MIN_DIGEST_BYTES && is_hex(next);
        let is_digest_prefix = name.len() == 2 && is_hex(name) && names.peek().is_some_and(is_digest);
        if is_digest_prefix || name.len() > MAX_NAME_BYTES {
            out.push('*');
        } else {
            push_name(name, min_number, &mut out);
        }
    }
    out
}

/// Adds the pattern for one component.
fn push_name(name: &[u8], min_number: usize, out: &mut String) {
    let (mut at, mut last_star) = (0, None);
    for word in WORDS.iter().flat_map(|words| words.find_iter(name)) {
        let Some(constant) = constant_bytes(word.as_bytes(), min_number) else { continue };
        push_literal(name.get(at..word.start().saturating_add(constant)).unwrap_or_default(), out);
        // A date is one `*`, although it has several numbers.
        let is_separator = |character| SEPARATORS.contains(&character);
        match last_star.filter(|end| out.get(*end..).is_some_and(|text| text.chars().all(is_separator))) {
            Some(end) => out.truncate(end),
            None => out.push('*'),
        }
        last_star = Some(out.len());
        at = word.end();
    }
    push_literal(name.get(at..).unwrap_or_default(), out);
}

/// How many bytes of a word stay if the others change from backup to backup.
fn constant_bytes(word: &[u8], min_number: usize) -> Option<usize> {
    let letters = word.iter().position(u8::is_ascii_digit)?;
    let is_identifier = word.len() == SWARM_ID_BYTES || word.len() >= MIN_HEX_BYTES && is_hex(word);
    if is_identifier {
        return Some(0);
    }
    let is_variable = letters == 0 || word.contains(&b'.') || word.len().saturating_sub(letters) >= min_number;
    is_variable.then_some(letters)
}

/// Whether this is a hexadecimal number or a UUID.
fn is_hex(word: &[u8]) -> bool {
    word.iter().all(|byte| byte.is_ascii_hexdigit() || *byte == b'-')
}

/// Adds the pattern that matches `name` literally.
fn push_literal(name: &[u8], out: &mut String) {
    for chunk in name.utf8_chunks() {
        for character in chunk.valid().chars() {
            match character {
                '\\' | '*' | '?' | '[' | ']' | '{' | '}' => out.extend(['\\', character]),
                // A soft hyphen is invisible, too.
                _ if character == '\u{AD}' || !is_plain(character) => {
                    (0..character.len_utf8()).for_each(|_| out.push('?'));
                }
                _ => out.push(character),
            }
        }
        chunk.invalid().iter().for_each(|_| out.push('?'));
    }
}

/// Merges names of which each archive has exactly one in a folder at this depth, such as that of its host.
fn without_own_names(patterns: &BTreeMap<String, u64>, depth: usize, all: u64) -> Option<BTreeMap<String, u64>> {
    let mut folders: HashMap<&str, BTreeMap<&str, u64>> = HashMap::new();
    for (pattern, archives) in patterns {
        if let Some((folder, name, _)) = split(pattern, depth) {
            *folders.entry(folder).or_default().entry(name).or_default() |= archives;
        }
    }
    folders.retain(|_, names| {
        names.retain(|_, archives| *archives != all);
        let number = names.values().map(|archives| archives.count_ones()).fold(0, u32::saturating_add);
        names.values().fold(0, |having, archives| having | archives) == all && number == all.count_ones()
    });
    let mut merged = BTreeMap::new();
    for (pattern, archives) in patterns.iter().filter(|_| !folders.is_empty()) {
        let own = split(pattern, depth)
            .filter(|(folder, name, _)| folders.get(folder).is_some_and(|names| names.contains_key(name)));
        let renamed = own.map(|(folder, name, below)| format!("{folder}{}{below}", any_name(name)));
        *merged.entry(renamed.unwrap_or_else(|| pattern.clone())).or_default() |= archives;
    }
    Some(merged).filter(|merged| !merged.is_empty())
}

/// `*`, with the file extension of this name.
fn any_name(name: &str) -> String {
    let extension = name.rsplit_once('.').map(|(_, extension)| extension);
    let is_plain = |text: &&str| text.bytes().all(|byte| byte.is_ascii_alphanumeric());
    extension.filter(is_plain).map_or_else(|| "*".to_owned(), |extension| format!("*.{extension}"))
}

/// The component at this depth, and what is before and after it.
fn split(pattern: &str, depth: usize) -> Option<(&str, &str, &str)> {
    let start = match depth.checked_sub(1) {
        Some(slash) => pattern.match_indices('/').nth(slash)?.0.saturating_add(1),
        None => 0,
    };
    let (folder, rest) = pattern.split_at_checked(start)?;
    let (name, below) = rest.split_at_checked(rest.find('/').unwrap_or(rest.len()))?;
    (name != "**").then_some((folder, name, below))
}

/// Replaces patterns in folders that have very many. The deepest folders come first, and of those the largest.
fn limited(patterns: BTreeSet<String>) -> BTreeSet<String> {
    let mut patterns = folded(&patterns, MAX_NAMES, |pattern| {
        let (folder, name, _) = split(pattern, pattern.matches('/').count())?;
        Some((folder, format!("{folder}{}", any_name(name))))
    });
    for depth in (0..=MAX_DEPTH).rev() {
        for max in [MAX_NAMES, 10, 1] {
            if patterns.len() > MAX_PATTERNS {
                patterns = folded(&patterns, max, |pattern| {
                    let (folder, ..) = split(pattern, depth)?;
                    Some((folder, format!("{folder}**")))
                });
            }
        }
    }
    patterns
}

/// Replaces the patterns in folders with more than `max`. `parts` returns a pattern's folder and replacement.
fn folded(patterns: &BTreeSet<String>, max: usize, parts: impl Fn(&str) -> Option<(&str, String)>) -> BTreeSet<String> {
    let mut counts: HashMap<&str, usize> = HashMap::new();
    for (folder, _) in patterns.iter().filter_map(|pattern| parts(pattern)) {
        let count = counts.entry(folder).or_default();
        *count = count.saturating_add(1);
    }
    let replaced = |pattern: &String| {
        let full = parts(pattern).filter(|(folder, _)| counts.get(folder).is_some_and(|count| *count > max));
        full.map_or_else(|| pattern.clone(), |(_, replacement)| replacement)
    };
    patterns.iter().map(replaced).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_that_change_become_stars() {
        for (path, expected) in [
            ("a/key.pem", "a/key.pem"),
            ("etcd3/wal-v3/x.sha256", "etcd3/wal-v3/x.sha256"),
            ("17.jpg", "*.jpg"),
            ("backup1631549510.tar", "backup*.tar"),
            ("dump-2021-09-13T10:11:12Z.sql", "dump-*.sql"),
            ("dtr-backup-v2.9.4-online/x", "dtr-backup-v*-online/x"),
            ("releases/a1b2c3d/x", "releases/*/x"),
            ("agent.k3xq0v9p2m7c5w8t1z6r4y0b3.json", "agent.*.json"),
            ("a2345678-b234-c234-d234-e23456789abc", "*"),
            ("objects/db/0123456789abcdef0123456789abcdef", "objects/*/*"),
            ("db/1", "db/*"),
            (r"a*b?[c]{d}\e", r"a\*b\?\[c\]\{d\}\\e"),
            ("a\u{1}\u{202E}é", "a????é"),
        ] {
            assert_eq!(pattern(path.as_bytes(), MIN_NUMBER_BYTES), expected, "{path}");
        }
        assert_eq!(pattern(b"a\xFF\xFEb", MIN_NUMBER_BYTES), "a??b");
        assert_eq!(pattern(b"web1/sha256", 1), "web*/sha*");
    }
}

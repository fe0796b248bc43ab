//! Turns the paths of members into patterns that also match those of the next backup.
//!
//! Parts of a name that probably change become `*`, so `dump-2021-09-13.sql` gives `dump-*.sql`.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::LazyLock;

use regex::bytes::Regex;
use veritar_core::{is_english_month, is_english_weekday, is_plain};

use super::DraftMember;

/// If a draft has more patterns than this, whole directories are collapsed into one pattern each.
const MAX_PATTERNS: usize = 300;
/// If a directory has more names than this, it gets one pattern per file extension.
const MAX_NAMES: usize = 50;
/// Once a pattern has this many components, or more than [`MAX_PATTERN_BYTES`], `**` replaces the rest of the path.
const MAX_DEPTH: usize = 24;
const MAX_PATTERN_BYTES: usize = 512;
/// A name longer than this becomes `*`.
const MAX_NAME_BYTES: usize = 120;
/// A number that follows letters is part of the name, as in `sha256`, unless it has at least this many digits.
const MIN_NUMBER_BYTES: usize = 6;
/// A hexadecimal word of at least this length is taken as an identifier. Abbreviated Git commits have seven digits.
const MIN_HEX_BYTES: usize = 7;
/// The length of the identifiers of Swarm nodes, services and tasks.
const SWARM_ID_BYTES: usize = 25;
/// A hexadecimal name of at least this length is taken as a digest. Many programs store a file that is named after its
/// digest in a directory with the first two digits, such as `ab/ab12…`. That directory also becomes `*`.
const MIN_DIGEST_BYTES: usize = 32;
/// The characters that join the numbers of a date or a version.
const SEPARATORS: [char; 6] = ['-', '_', '.', ':', '+', ' '];

/// Splits a name into words. A word is a UUID, a version such as `v2.9.4`, or a run of letters and digits.
static WORDS: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r"(?-u)[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}|v[0-9]+(\.[0-9]+)+|[0-9A-Za-z]+").ok()
});

/// A set of archives, with one bit for each archive.
type ArchiveSet = u64;

/// Returns patterns that together match all members.
pub(super) fn patterns(members: &[&DraftMember]) -> BTreeSet<String> {
    let usual_pattern = |member: &DraftMember| pattern(&member.path, MIN_NUMBER_BYTES);
    let mut patterns = with_archives(members, usual_pattern);
    let all_archives = patterns.values().fold(0, |union, archives| union | archives);

    if patterns.values().any(|archives| *archives != all_archives) {
        // Some patterns occur only in some archives. The cause may be a short number that `usual_pattern` keeps, such
        // as `web1` in one archive and `web2` in another. All numbers in those paths therefore become `*`.
        let without_numbers = |member: &DraftMember| pattern(&member.path, 1);
        let is_in_all_archives = |member: &DraftMember| patterns.get(&usual_pattern(member)) == Some(&all_archives);
        let differing_members = members.iter().filter(|member| !is_in_all_archives(member));
        let widened_patterns: HashSet<String> = differing_members.map(|member| without_numbers(member)).collect();
        patterns = with_archives(members, |member| {
            let pattern = without_numbers(member);
            if widened_patterns.contains(&pattern) { pattern } else { usual_pattern(member) }
        });

        for depth in 0..MAX_DEPTH {
            if let Some(merged) = merge_varying_names(&patterns, depth, all_archives) {
                patterns = merged;
            }
        }
    }
    limit_count(patterns.into_keys().collect())
}

/// Maps the pattern of each member to the archives in which that pattern occurs.
fn with_archives(members: &[&DraftMember], pattern: impl Fn(&DraftMember) -> String) -> BTreeMap<String, ArchiveSet> {
    let mut patterns = BTreeMap::new();
    for member in members {
        *patterns.entry(pattern(member)).or_default() |= 1_u64.checked_shl(member.archive).unwrap_or_default();
    }
    patterns
}

/// Returns the pattern for a path. Parts that change from backup to backup become `*`, and unprintable bytes become
/// `?`. `min_number` is the length from which a number after letters is assumed to change.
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

/// Appends the pattern for one path component to `out`.
fn push_name(name: &[u8], min_number: usize, out: &mut String) {
    let mut at = 0;
    // The position in `out` just after the most recent `*`.
    let mut last_star = None;
    for word in WORDS.iter().flat_map(|words| words.find_iter(name)) {
        let is_date = is_date_word(word.as_bytes(), name);
        let constant = if is_date { Some(0) } else { constant_bytes(word.as_bytes(), min_number) };
        let Some(constant) = constant else { continue };
        push_literal(name.get(at..word.start().saturating_add(constant)).unwrap_or_default(), out);
        // If only separators follow the previous `*`, that `*` covers this word as well. A date thus becomes a single
        // `*`.
        let is_only_separators = |text: &str| text.chars().all(|character| SEPARATORS.contains(&character));
        match last_star {
            Some(end) if out.get(end..).is_some_and(is_only_separators) => out.truncate(end),
            _ => out.push('*'),
        }
        last_star = Some(out.len());
        at = word.end();
    }
    push_literal(name.get(at..).unwrap_or_default(), out);
}

/// Returns whether `word`, which is part of `name`, is a weekday or a month, as in `dump-Monday.sql` or `Mar01.tar`.
fn is_date_word(word: &[u8], name: &[u8]) -> bool {
    const ABBREVIATION_BYTES: usize = 3;
    let letters = word.split(u8::is_ascii_digit).next().unwrap_or_default();

    // Words such as `mon` and `may` have other meanings, so they need some context.
    let has_number = name.iter().any(u8::is_ascii_digit);
    let is_abbreviated = letters.len() == ABBREVIATION_BYTES;
    let is_weekday = is_english_weekday(letters) && (!is_abbreviated || has_number || !name.starts_with(word));
    is_weekday || (has_number && is_english_month(letters))
}

/// Splits a word into a constant prefix and a rest that changes from backup to backup. Returns the length of the
/// prefix, such as 6 for `backup1631549510`, or `None` if the whole word is constant.
fn constant_bytes(word: &[u8], min_number: usize) -> Option<usize> {
    let letters = word.iter().position(u8::is_ascii_digit)?;
    let is_hex_identifier = word.len() >= MIN_HEX_BYTES && is_hex(word);
    if is_hex_identifier || word.len() == SWARM_ID_BYTES {
        return Some(0);
    }

    let starts_with_digit = letters == 0;
    let is_version = word.contains(&b'.');
    let has_long_number = word.len().saturating_sub(letters) >= min_number;
    (starts_with_digit || is_version || has_long_number).then_some(letters)
}

/// Returns whether `word` is a hexadecimal number or a UUID.
fn is_hex(word: &[u8]) -> bool {
    word.iter().all(|byte| byte.is_ascii_hexdigit() || *byte == b'-')
}

/// Appends a pattern that matches `name` literally.
fn push_literal(name: &[u8], out: &mut String) {
    for chunk in name.utf8_chunks() {
        for character in chunk.valid().chars() {
            match character {
                '\\' | '*' | '?' | '[' | ']' | '{' | '}' => out.extend(['\\', character]),
                // `is_plain` accepts the soft hyphen, but it is invisible.
                _ if character == '\u{AD}' || !is_plain(character) => {
                    out.extend(std::iter::repeat_n('?', character.len_utf8()));
                }
                _ => out.push(character),
            }
        }
        out.extend(std::iter::repeat_n('?', chunk.invalid().len()));
    }
}

/// Replaces names at `depth` that vary between the archives, such as host names, with `*`.
///
/// For example, `hosts/alpha` in one archive and `hosts/beta` in the other both become `hosts/*`. This happens only if
/// each archive has exactly one name in that directory, apart from the names that all archives share. Returns `None` if
/// no directory qualifies.
fn merge_varying_names(
    patterns: &BTreeMap<String, ArchiveSet>,
    depth: usize,
    all_archives: ArchiveSet,
) -> Option<BTreeMap<String, ArchiveSet>> {
    let mut directories: HashMap<&str, BTreeMap<&str, ArchiveSet>> = HashMap::new();
    for (pattern, archives) in patterns {
        if let Some((directory, name, _)) = split(pattern, depth) {
            *directories.entry(directory).or_default().entry(name).or_default() |= archives;
        }
    }

    directories.retain(|_, names| {
        names.retain(|_, archives| *archives != all_archives);
        // Each archive has exactly one name if every archive occurs, and none occurs twice.
        let occurrences = names.values().map(|archives| archives.count_ones()).fold(0, u32::saturating_add);
        let covered_archives = names.values().fold(0, |union, archives| union | archives);
        covered_archives == all_archives && occurrences == all_archives.count_ones()
    });
    if directories.is_empty() {
        return None;
    }

    let is_varying =
        |directory: &str, name: &str| directories.get(directory).is_some_and(|names| names.contains_key(name));
    let mut merged = BTreeMap::new();
    for (pattern, archives) in patterns {
        let replacement = match split(pattern, depth) {
            Some((directory, name, below)) if is_varying(directory, name) => {
                format!("{directory}{}{below}", any_name(name))
            }
            _ => pattern.clone(),
        };
        *merged.entry(replacement).or_default() |= archives;
    }
    Some(merged)
}

/// Returns a pattern for all names with the same file extension as `name`, such as `*.json`.
fn any_name(name: &str) -> String {
    match name.rsplit_once('.') {
        Some((_, extension)) if extension.bytes().all(|byte| byte.is_ascii_alphanumeric()) => format!("*.{extension}"),
        _ => "*".to_owned(),
    }
}

/// Splits a pattern around its component at `depth`: `a/b/c` at depth 1 gives `a/`, `b` and `/c`. Returns `None` if
/// that component is missing or is `**`.
fn split(pattern: &str, depth: usize) -> Option<(&str, &str, &str)> {
    let start = match depth.checked_sub(1) {
        Some(slash) => pattern.match_indices('/').nth(slash)?.0.saturating_add(1),
        None => 0,
    };
    let (directory, rest) = pattern.split_at_checked(start)?;
    let (name, below) = rest.split_at_checked(rest.find('/').unwrap_or(rest.len()))?;
    (name != "**").then_some((directory, name, below))
}

/// Reduces the number of patterns by collapsing crowded directories, starting with the deepest and largest ones.
fn limit_count(patterns: BTreeSet<String>) -> BTreeSet<String> {
    let mut patterns = collapse(&patterns, MAX_NAMES, |pattern| {
        let (directory, name, _) = split(pattern, pattern.matches('/').count())?;
        Some((directory, format!("{directory}{}", any_name(name))))
    });
    for depth in (0..=MAX_DEPTH).rev() {
        for max in [MAX_NAMES, 10, 1] {
            if patterns.len() > MAX_PATTERNS {
                patterns = collapse(&patterns, max, |pattern| {
                    let (directory, ..) = split(pattern, depth)?;
                    Some((directory, format!("{directory}**")))
                });
            }
        }
    }
    patterns
}

/// Collapses every directory that has more than `max` patterns. For each pattern, `parts` returns its directory and the
/// wider pattern that replaces it.
fn collapse(
    patterns: &BTreeSet<String>,
    max: usize,
    parts: impl Fn(&str) -> Option<(&str, String)>,
) -> BTreeSet<String> {
    let mut counts: HashMap<&str, usize> = HashMap::new();
    for (directory, _) in patterns.iter().filter_map(|pattern| parts(pattern)) {
        let count = counts.entry(directory).or_default();
        *count = count.saturating_add(1);
    }
    let replaced = |pattern: &String| match parts(pattern) {
        Some((directory, replacement)) if counts.get(directory).is_some_and(|count| *count > max) => replacement,
        _ => pattern.clone(),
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
            ("Sunday/dump-Mon.sql", "*/dump-*.sql"),
            ("site-01-Mar-2026/mon.conf", "site-*/mon.conf"),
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

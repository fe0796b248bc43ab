//! Reads `outline.txt`, a summary of the built-in rule sets that lets veritar parse their files lazily.
//!
//! The outline of a rule set holds its patterns and a few properties, which is all that is needed until a member
//! matches. Most archives match only a few rule sets, and parsing every rule file would take longer than reading a
//! small archive.

use std::collections::HashMap;

use crate::pattern::{Pattern, Target};
use crate::set::RuleSetContent;

/// The outlines, which the test below generates from the rule files. Each rule set has one paragraph. Its first line
/// holds the identifier and properties, and each further line has the form `KIND INDEX PATTERN`.
const TEXT: &str = include_str!("outline.txt");

/// The summary of one built-in rule set.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Outline {
    pub(crate) id: &'static str,
    /// The rule set that it extends.
    pub(crate) base: Option<&'static str>,
    pub(crate) product: &'static str,
    pub(crate) is_detectable: bool,
    pub(crate) compares_checksums: bool,
    /// Whether the rule set has a `[root]` table, which makes its patterns relative to the directory of a backup.
    has_root: bool,
    /// The lines with the patterns, such as `rule 2 raft/*.wal`. Those of the kind `folder` come first.
    lines: &'static str,
}

/// The patterns and regular expressions of one rule set, which member paths are matched against.
#[derive(Debug)]
pub(crate) struct PathRules {
    /// Whether the patterns are relative to a root.
    pub(crate) has_root: bool,
    pub(crate) patterns: Vec<(Target, Pattern)>,
    /// Regular expressions, each with the index of its rule.
    pub(crate) expressions: Vec<(usize, String)>,
}

impl PathRules {
    pub(crate) fn of(set: &RuleSetContent) -> Self {
        let expression = |(index, rule): (usize, &crate::kind::Rule)| {
            Some((index, rule.kind.expression()?.regex.as_str().to_owned()))
        };
        Self {
            has_root: set.root.is_some(),
            patterns: set.patterns().map(|(target, pattern)| (target, pattern.clone())).collect(),
            expressions: set.rules.iter().enumerate().filter_map(expression).collect(),
        }
    }
}

impl Outline {
    /// Returns the outlines of all built-in rule sets, in the order of their files.
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        TEXT.split_terminator("\n\n").map(|paragraph| {
            let (first, lines) = paragraph.split_once('\n').unwrap_or((paragraph, ""));
            let (id, properties) = first.split_once(' ').unwrap_or((first, ""));
            let has = |property: &str| properties.split(' ').any(|word| word == property);
            let [is_detectable, has_root, compares_checksums] = ["detect", "root", "checksums"].map(has);
            let value = |prefix: &str| properties.split(' ').find_map(|word| word.strip_prefix(prefix));
            let (base, product) = (value("extends="), value("product=").unwrap_or(id));
            Self { id, base, product, is_detectable, compares_checksums, has_root, lines }
        })
    }

    /// Parses the patterns of all `[[folder]]` tables.
    pub(crate) fn folder_patterns(self) -> Vec<Pattern> {
        let texts = self.lines.lines().map_while(|line| line.strip_prefix("folder 0 "));
        texts.filter_map(|text| Pattern::parse_again(text.to_owned()).ok()).collect()
    }

    /// Parses the patterns of the outline. `parsed` caches them, because rule sets that extend the same file share
    /// many.
    pub(crate) fn path_rules(self, parsed: &mut HashMap<&'static str, Pattern>) -> PathRules {
        let mut rules = PathRules { has_root: self.has_root, patterns: Vec::new(), expressions: Vec::new() };
        for line in self.lines.lines() {
            let mut words = line.splitn(3, ' ');
            let (Some(kind), Some(index), Some(text)) = (words.next(), words.next(), words.next()) else { continue };
            let index = index.parse().unwrap_or_default();
            let target = match kind {
                "detect" => Target::Detect(index),
                "root" => Target::Root,
                "rule" => Target::Rule(index),
                "folder" => continue,
                // The only remaining kind is `expression`.
                _ => {
                    rules.expressions.push((index, text.to_owned()));
                    continue;
                }
            };

            if !parsed.contains_key(text)
                && let Ok(pattern) = Pattern::parse_again(text.to_owned())
            {
                parsed.insert(text, pattern);
            }
            if let Some(pattern) = parsed.get(text) {
                rules.patterns.push((target, pattern.clone()));
            }
        }
        rules
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::Arc;

    use super::*;
    use crate::catalog;
    use crate::set::RuleSet;

    fn paragraph(set: &RuleSetContent) -> String {
        let PathRules { has_root, patterns, expressions } = PathRules::of(set);
        let properties = [
            ("detect", set.detect.is_some()),
            ("root", has_root),
            ("checksums", set.member_checksums().next().is_some()),
        ];
        let properties = properties.into_iter().filter(|(_, has)| *has).map(|(word, _)| format!(" {word}"));
        let patterns = patterns.into_iter().map(|(target, Pattern { text, .. })| match target {
            Target::Detect(index) => format!("detect {index} {text}"),
            Target::Root => format!("root 0 {text}"),
            Target::Rule(index) => format!("rule {index} {text}"),
        });
        let expressions = expressions.into_iter().map(|(index, text)| format!("expression {index} {text}"));
        assert!(!set.directories.iter().any(|folder| folder.names.is_match(|_| false)), "a folder needs no pattern");
        let folder_patterns = set.directories.iter().flat_map(|folder| &folder.names.patterns);
        let folders: BTreeSet<String> = folder_patterns.map(|pattern| format!("folder 0 {}", pattern.text)).collect();
        let lines: Vec<String> = folders.into_iter().chain(patterns).chain(expressions).collect();
        let base = set.base.as_ref().map(|base| format!(" extends={}", base.id())).unwrap_or_default();
        format!("{}{}{base} product={}\n{}", set.id, properties.collect::<String>(), set.product, lines.join("\n"))
    }

    /// Reads a rule file without the outline, which may be outdated.
    fn parse(id: &str) -> Arc<RuleSetContent> {
        catalog::parse(id, &|id| Ok(Arc::new(RuleSetContent::clone(&parse(id)).into()))).unwrap()
    }

    /// If `VERITAR_WRITE_DOCS` is set, this test regenerates `outline.txt` instead of checking it.
    #[test]
    fn outline_has_what_the_rule_files_say() {
        let sets: Vec<_> = catalog::ids().map(parse).collect();
        let text: String = sets.iter().map(|set| format!("{}\n\n", paragraph(set).trim_end())).collect();
        if std::env::var_os("VERITAR_WRITE_DOCS").is_some() {
            return std::fs::write(concat!(env!("CARGO_MANIFEST_DIR"), "/outline.txt"), text).unwrap();
        }
        let help =
            "a rule file has changed: run `VERITAR_WRITE_DOCS=1 cargo test --lib outline`, and then the tests again";
        assert!(text == TEXT, "{help}");
        for (set, outline) in sets.iter().zip(Outline::all()) {
            let parsed = RuleSet::from(RuleSetContent::clone(set));
            assert!(RuleSet::built_in(outline).texts().eq(parsed.texts()), "{}", set.id);
            let patterns = outline.path_rules(&mut HashMap::new());
            assert_eq!(format!("{patterns:?}"), format!("{:?}", PathRules::of(set)), "{}", set.id);
        }
    }
}

//! Suggests a wider pattern when the typed one matches nothing.

use veritar_core::{clipped_path, escaped, shell_quoted};
use veritar_verify::NamePattern;

use crate::cli::terminal::output;

const PARTIAL_NAME: &str = "a pattern must match a complete name or path";
const DIFFERENT_CASE: &str = "patterns are case-sensitive";

/// The patterns that the user may have meant, starting with the most likely.
pub(super) struct WiderPatterns(Vec<WiderPattern>);

struct WiderPattern {
    /// The pattern and its options, as they are typed into a shell.
    arguments: String,
    compiled: NamePattern,
    /// Why the typed pattern misses what this one finds.
    reason: &'static str,
}

/// A wider pattern, and a member that it finds. Better suggestions compare as less.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Suggestion {
    /// The position of the pattern in [`WiderPatterns`].
    rank: usize,
    arguments: String,
    example: Vec<u8>,
    reason: &'static str,
}

impl WiderPatterns {
    /// Derives the patterns from the typed one. One with wildcards or escapes only gets `--ignore-case`.
    pub(super) fn new(typed: &str, is_case_ignored: bool) -> Self {
        let word = typed.trim_start_matches("./").trim_matches('/');
        let in_name = if word.contains('/') { format!("**/*{word}*") } else { format!("*{word}*") };
        // An archive need not have members for its directories.
        let in_directory = format!("**/*{word}*/**");

        let is_literal = !typed.contains(['*', '?', '[', '{', '\\']);
        let mut candidates = Vec::new();
        if is_literal {
            candidates.push((in_name.as_str(), is_case_ignored, PARTIAL_NAME));
            candidates.push((in_directory.as_str(), is_case_ignored, PARTIAL_NAME));
        }
        if !is_case_ignored {
            candidates.push((if is_literal { in_name.as_str() } else { typed }, true, DIFFERENT_CASE));
        }
        let compile = |(pattern, ignore_case, reason): (&str, bool, &'static str)| {
            let compiled = NamePattern::new(pattern.as_bytes(), ignore_case).ok()?;
            let option = if ignore_case { "--ignore-case " } else { "" };
            Some(WiderPattern { arguments: format!("{option}{}", shell_quoted(pattern)), compiled, reason })
        };
        Self(candidates.into_iter().filter_map(compile).collect())
    }

    /// Replaces `best` if a more likely pattern matches `path`.
    pub(super) fn improve(&self, best: &mut Option<Suggestion>, path: &[u8]) {
        let more_likely = best.as_ref().map_or(self.0.len(), |best| best.rank);
        let mut patterns = self.0.iter().enumerate().take(more_likely);
        if let Some((rank, pattern)) = patterns.find(|(_, pattern)| pattern.compiled.matches(path)) {
            let example = clipped_path(path).to_vec();
            *best = Some(Suggestion { rank, arguments: pattern.arguments.clone(), example, reason: pattern.reason });
        }
    }
}

impl Suggestion {
    pub(super) fn print(&self) {
        output::print_note(&format!(
            "{}; try `{}`, which finds `{}`",
            self.reason,
            self.arguments,
            escaped(&self.example)
        ));
    }
}

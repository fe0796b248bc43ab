//! Suggests a wider pattern when one without wildcards matches nothing.

use veritar_core::{clipped_path, shell_quoted};
use veritar_report::listed_name;
use veritar_verify::NamePattern;

use crate::cli::terminal::output;

/// The patterns that the user may have meant, starting with the most likely.
#[derive(Default)]
pub(super) struct WiderPatterns(Vec<WiderPattern>);

struct WiderPattern {
    /// The pattern and its options, as they are typed into a shell.
    arguments: String,
    compiled: NamePattern,
}

/// A wider pattern, and a member that it finds. Better suggestions compare as less.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Suggestion {
    /// The position of the pattern in [`WiderPatterns`].
    rank: usize,
    arguments: String,
    example: Vec<u8>,
}

impl WiderPatterns {
    /// Derives the patterns from the typed one. There are none if that already has wildcards or escapes.
    pub(super) fn new(typed: &str, is_case_ignored: bool) -> Self {
        if typed.contains(['*', '?', '[', '{', '\\']) {
            return Self::default();
        }
        let word = typed.trim_start_matches("./").trim_matches('/');
        let in_name = if word.contains('/') { format!("**/*{word}*") } else { format!("*{word}*") };
        // An archive need not have members for its directories.
        let in_directory = format!("**/*{word}*/**");

        let mut candidates = vec![(&in_name, is_case_ignored), (&in_directory, is_case_ignored)];
        if !is_case_ignored {
            candidates.push((&in_name, true));
        }
        let compile = |(pattern, ignore_case): (&String, bool)| {
            let compiled = NamePattern::new(pattern.as_bytes(), ignore_case).ok()?;
            let option = if ignore_case { "--ignore-case " } else { "" };
            Some(WiderPattern { arguments: format!("{option}{}", shell_quoted(pattern)), compiled })
        };
        Self(candidates.into_iter().filter_map(compile).collect())
    }

    /// Replaces `best` if a more likely pattern matches `path`.
    pub(super) fn improve(&self, best: &mut Option<Suggestion>, path: &[u8]) {
        let more_likely = best.as_ref().map_or(self.0.len(), |best| best.rank);
        let mut patterns = self.0.iter().enumerate().take(more_likely);
        if let Some((rank, pattern)) = patterns.find(|(_, pattern)| pattern.compiled.matches(path)) {
            let example = clipped_path(path).to_vec();
            *best = Some(Suggestion { rank, arguments: pattern.arguments.clone(), example });
        }
    }
}

impl Suggestion {
    pub(super) fn print(&self) {
        output::print_note(&format!(
            "a pattern must match a complete name or path; try `{}`, which finds `{}`",
            self.arguments,
            listed_name(&self.example)
        ));
    }
}

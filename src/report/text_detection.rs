//! Recognises a text report, so that nothing else is overwritten.

use std::io::{self, BufRead};

use veritar_history::document::Overall;

/// Whether `input` is exactly one complete report as [`write_text`](crate::write_text) writes it without styles.
///
/// A report begins and ends with a line that starts with the verdict and the name of the archive. No line in between
/// starts that way. A file with several reports does not count, because it is a log that must not be overwritten.
pub(crate) fn is_text(input: impl BufRead) -> io::Result<bool> {
    match is_single_report(input.lines()) {
        // The file is not UTF-8.
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(false),
        result => result,
    }
}

fn is_single_report(mut lines: impl Iterator<Item = io::Result<String>>) -> io::Result<bool> {
    let Some(first) = lines.next().transpose()? else { return Ok(false) };
    let Some((subject, _)) = first.split_once(": ") else { return Ok(false) };
    if !subject.split_once(' ').is_some_and(|(word, _)| is_verdict_word(word)) {
        return Ok(false);
    }

    let Some(second) = lines.next().transpose()? else {
        // A single line only counts if it is the report on an archive that could not be read.
        return Ok(first.contains(": failed to "));
    };
    // The first line is followed by a finding, by the indented table of facts, or by an empty line.
    let is_second_line_valid =
        second.is_empty() || ["  ", "error[", "warning["].iter().any(|start| second.starts_with(start));

    let verdict_prefix = format!("{subject}: ");
    let mut repeated_verdicts = 0_usize;
    let mut last = String::new();
    for line in lines {
        last = line?;
        if last.starts_with(&verdict_prefix) {
            repeated_verdicts += 1;
        }
    }
    Ok(is_second_line_valid && repeated_verdicts == 1 && last.starts_with(subject))
}

/// Whether `word` is the first word of the verdict of a verification or an audit.
fn is_verdict_word(word: &str) -> bool {
    let verdicts = [Overall::Pass, Overall::Fail, Overall::Inconclusive, Overall::Error];
    let audit_words = ["READY", "NOT", "UNDECIDED"];
    verdicts.iter().any(|verdict| verdict.as_str().to_uppercase() == word) || audit_words.contains(&word)
}

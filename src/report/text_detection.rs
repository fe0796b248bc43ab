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

/// Whether `input` is exactly one report in the format `short`, on one archive or of an audit.
pub(crate) fn is_short_text(input: impl BufRead) -> io::Result<bool> {
    match is_single_short_report(input.lines()) {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(false),
        result => result,
    }
}

fn is_single_short_report(mut lines: impl Iterator<Item = io::Result<String>>) -> io::Result<bool> {
    let Some(first) = lines.next().transpose()? else { return Ok(false) };
    // The report on an intact archive begins with its verdict, and has only rows after that.
    if is_final_verdict(&first) {
        let Some(second) = lines.next().transpose()? else { return Ok(first.contains(" 0 clusters")) };
        let has_only_rows = lines.try_fold(true, |all, line| line.map(|line| all && !is_final_verdict(&line)))?;
        return Ok(second.starts_with("  checked ") && has_only_rows);
    }

    let first = first.trim_start_matches("NOT ").trim_start_matches("READY ").trim_start_matches("UNDECIDED ");
    if !["error[", "warning[", "cluster ", "series ", "  "].iter().any(|start| first.starts_with(start)) {
        return Ok(false);
    }
    let mut has_ended = false;
    for line in lines {
        let line = line?;
        if has_ended {
            return Ok(false);
        }
        has_ended = is_final_verdict(&line);
    }
    Ok(has_ended)
}

/// Whether `line` has the verdict of a whole report, and not that of one cluster or series in it.
fn is_final_verdict(line: &str) -> bool {
    let mut words = line.trim_start_matches("NOT ").split([' ', ':']);
    words.next().is_some_and(is_verdict_word) && words.next().is_some_and(|word| !["cluster", "series"].contains(&word))
}

/// Whether `word` is the first word of the verdict of a verification or an audit.
fn is_verdict_word(word: &str) -> bool {
    let verdicts = [Overall::Pass, Overall::Fail, Overall::Inconclusive, Overall::Error];
    let audit_words = ["READY", "NOT", "UNDECIDED"];
    verdicts.iter().any(|verdict| verdict.as_str().to_uppercase() == word) || audit_words.contains(&word)
}

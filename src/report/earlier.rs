//! Recognises earlier reports, which new ones may replace: everything else at that path stays.

use std::io::{self, BufRead, Read as _, Seek};

use crate::{evidence, github, html, json, junit, lines, prometheus, sarif, text};

type Check = fn(&mut dyn BufRead) -> io::Result<bool>;

/// One for each format. None reads much of a file in another format.
const CHECKS: &[Check] = &[
    |input| text::is_text(input),
    |input| lines::is_lines(input),
    |input| html::is_html(input),
    |input| Ok(json::is_document(input)),
    |input| json::is_lines(input),
    |input| is_evidence(input),
    |input| junit::is_junit(input),
    |input| Ok(sarif::is_sarif(input)),
    |input| github::is_github(input),
    |input| prometheus::is_metrics(input),
];

/// Whether a file is a complete report by veritar, in any format.
///
/// # Errors
/// The file could not be read.
pub fn is_report(file: &mut (impl BufRead + Seek)) -> io::Result<bool> {
    for check in CHECKS {
        file.rewind()?;
        if check(file)? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn is_evidence(input: &mut dyn BufRead) -> io::Result<bool> {
    let mut text = Vec::new();
    if input.fill_buf()?.first() == Some(&b'{') {
        input.read_to_end(&mut text)?;
    }
    Ok(serde_json::from_slice(&text).is_ok_and(|envelope| evidence::is_evidence(&envelope)))
}

/// The part of a file that is read to recognise its format.
pub(crate) fn starts_with(input: &mut dyn BufRead, start: &str) -> io::Result<bool> {
    let mut read = Vec::with_capacity(start.len());
    input.take(start.len() as u64).read_to_end(&mut read)?;
    Ok(read == start.as_bytes())
}

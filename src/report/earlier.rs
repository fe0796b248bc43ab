//! Recognises the reports that veritar wrote earlier. A new report may overwrite one of these, but no other file.

use std::io::{self, BufRead, Read as _, Seek};

use crate::{evidence, github, html, json, junit, lines, prometheus, sarif, text_detection};

type FormatDetector = fn(&mut dyn BufRead) -> io::Result<bool>;

/// There is one detector for each report format. Each stops reading early if the file has another format.
const DETECTORS: &[FormatDetector] = &[
    |input| text_detection::is_text(input),
    |input| lines::is_lines(input),
    |input| text_detection::is_short_text(input),
    |input| html::is_html(input),
    |input| Ok(json::is_document(input)),
    |input| json::is_lines(input),
    |input| is_evidence(input),
    |input| junit::is_junit(input),
    |input| Ok(sarif::is_sarif(input)),
    |input| github::is_github(input),
    |input| prometheus::is_metrics(input),
];

/// Whether a file is a complete report that veritar wrote, in any format.
///
/// # Errors
/// The file could not be read.
pub fn is_report(file: &mut (impl BufRead + Seek)) -> io::Result<bool> {
    for detector in DETECTORS {
        file.rewind()?;
        if detector(file)? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn is_evidence(input: &mut dyn BufRead) -> io::Result<bool> {
    if input.fill_buf()?.first() != Some(&b'{') {
        return Ok(false);
    }
    let mut text = Vec::new();
    input.read_to_end(&mut text)?;
    Ok(serde_json::from_slice(&text).is_ok_and(|envelope| evidence::is_evidence(&envelope)))
}

/// Reads the first bytes of `input`, and returns whether they equal `start`.
pub(crate) fn starts_with(input: &mut dyn BufRead, start: &str) -> io::Result<bool> {
    let mut read = Vec::with_capacity(start.len());
    input.take(start.len() as u64).read_to_end(&mut read)?;
    Ok(read == start.as_bytes())
}

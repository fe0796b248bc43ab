//! Writes findings in the Static Analysis Results Interchange Format (SARIF) 2.1.0, for GitHub code scanning and for
//! editors. Each finding code becomes a SARIF rule, and each finding becomes a result.

use std::io::{self, Read, Write};

use serde::Deserialize;
use serde_json::{Value, json};
use veritar_core::code::{self, Severity};
use veritar_core::{escaped_message, hex, percent_encoded};
use veritar_history::document::TOOL_NAME;
use veritar_io::ObjectUrl;

use crate::json::write_json;
use crate::pipeline::{PrintableFinding as _, ReportRow, ReportRows, VerificationRun};

const SCHEMA: &str = "https://json.schemastore.org/sarif-2.1.0.json";

/// The rule for archives that could not be read. Such errors have no finding code, but every result needs a rule.
const UNREADABLE: &str = "unreadable";

/// GitHub code scanning refuses a file that has more results than this:
/// <https://docs.github.com/en/code-security/code-scanning/troubleshooting-sarif-uploads/results-exceed-limit>.
const MAX_RESULTS: usize = 25_000;

/// Writes the errors and warnings of all archives, errors first, each on a line of its own.
///
/// # Errors
/// The output could not be written, or the archives could not be read.
pub fn write_sarif(out: &mut dyn Write, rows: ReportRows<'_>, run: &VerificationRun<'_>) -> io::Result<()> {
    write_start(out)?;

    let mut results = ResultWriter::default();
    for row in rows {
        for result in archive_results(&row?, run) {
            results.add(out, &result)?;
        }
    }
    let left_out = results.finish(out)?;

    write_end(out, &invocation(run, left_out))
}

/// Writes the document up to the opening bracket of the `results` array.
fn write_start(out: &mut dyn Write) -> io::Result<()> {
    let driver = json!({ "name": TOOL_NAME, "version": env!("CARGO_PKG_VERSION"), "rules": rules() });
    write!(out, "{{\"$schema\":\"{SCHEMA}\",\"version\":\"2.1.0\",\"runs\":[{{\"tool\":{{\"driver\":")?;
    write_json(out, &driver)?;
    write!(out, "}},\n\"results\":[")
}

/// Closes the `results` array, writes `invocation` and closes the document.
fn write_end(out: &mut dyn Write, invocation: &Value) -> io::Result<()> {
    write!(out, "\n],\n\"invocations\":[")?;
    write_json(out, invocation)?;
    writeln!(out, "]}}]}}")
}

/// Writes the elements of the `results` array, up to [`MAX_RESULTS`].
///
/// Errors are written at once. Warnings are held back, because errors of later archives take precedence over them.
#[derive(Default)]
struct ResultWriter {
    /// The number of results that have been written.
    written: usize,
    /// The JSON text of each warning that is held back.
    held_warnings: Vec<Vec<u8>>,
    /// The number of results that exceeded the limit.
    left_out: usize,
}

impl ResultWriter {
    fn add(&mut self, out: &mut dyn Write, result: &Value) -> io::Result<()> {
        let is_error = result.get("level").is_some_and(|level| level == "error");
        let results_ahead = if is_error { self.written } else { self.written + self.held_warnings.len() };
        if results_ahead >= MAX_RESULTS {
            self.left_out += 1;
            return Ok(());
        }

        let mut text = Vec::new();
        write_json(&mut text, result)?;
        if is_error {
            self.write_element(out, &text)?;
        } else {
            self.held_warnings.push(text);
        }
        Ok(())
    }

    /// Writes as many of the held warnings as still fit. Returns the total number of results that were left out.
    fn finish(mut self, out: &mut dyn Write) -> io::Result<usize> {
        for warning in std::mem::take(&mut self.held_warnings) {
            if self.written < MAX_RESULTS {
                self.write_element(out, &warning)?;
            } else {
                self.left_out += 1;
            }
        }
        Ok(self.left_out)
    }

    fn write_element(&mut self, out: &mut dyn Write, text: &[u8]) -> io::Result<()> {
        let separator = if self.written == 0 { "\n" } else { ",\n" };
        self.written += 1;
        out.write_all(separator.as_bytes())?;
        out.write_all(text)
    }
}

/// Builds the SARIF invocation, which says when the run took place, whether it was completed, and how many results
/// were left out.
fn invocation(run: &VerificationRun<'_>, left_out: usize) -> Value {
    let mut invocation = json!({
        "executionSuccessful": run.summary.unverified == 0,
        "startTimeUtc": run.started.to_string(),
        "endTimeUtc": run.finished.to_string(),
    });
    if left_out > 0 {
        let text = format!(
            "{left_out} more results are omitted, because code scanning accepts only {MAX_RESULTS}; the JSON report has all of them"
        );
        let notification = json!({ "level": "warning", "message": { "text": text } });
        invocation["toolExecutionNotifications"] = Value::from(vec![notification]);
    }
    invocation
}

fn rules() -> Vec<Value> {
    let rule = |id: &str, title: &str, why: &str, fix: &str, severity: Severity| {
        json!({
            "id": id,
            "shortDescription": { "text": title },
            "fullDescription": { "text": why },
            "help": { "text": format!("why: {why}\nfix: {fix}") },
            "defaultConfiguration": { "level": level(severity) },
        })
    };
    let codes = code::ALL.iter().map(|code| rule(code.id, code.title, code.why, code.fix, code.severity));
    let unreadable = rule(
        UNREADABLE,
        "archive could not be read",
        "Nothing is known about the archive.",
        "Check that it exists and can be read, then verify it again.",
        Severity::Error,
    );
    codes.chain([unreadable]).collect()
}

fn level(severity: Severity) -> &'static str {
    match severity {
        Severity::Error => "error",
        Severity::Warning => "warning",
        Severity::Info => "note",
    }
}

/// Builds the results for one archive: its read error, if there is one, and then its errors and warnings.
fn archive_results(ReportRow { archive, role }: &ReportRow, run: &VerificationRun<'_>) -> Vec<Value> {
    let uri = archive_uri(&archive.source, run);
    let result = |code: &str, severity, message: String, member: Option<String>| {
        json!({
            "ruleId": code,
            "level": level(role.shown(severity)),
            "message": { "text": message },
            "locations": [location(&uri, member.as_deref())],
            "partialFingerprints": { "primaryLocationLineHash": fingerprint(code, &archive.source, &message) },
        })
    };

    let mut results = Vec::new();
    if let Some(error) = &archive.error {
        results.push(result(UNREADABLE, Severity::Error, escaped_message(error), None));
    }
    for finding in archive.problems() {
        results.push(result(&finding.code, finding.severity, finding.message(), finding.escaped_member()));
    }
    results
}

/// Returns the URI of an archive. The URI is relative if the archive is inside the current directory.
fn archive_uri(source: &str, run: &VerificationRun<'_>) -> String {
    if let Some(Ok(url)) = ObjectUrl::parse(source)
        && let Some((scheme, rest)) = source.split_once("://")
    {
        // A web address is already percent-encoded, but the key of an object is not.
        // GitHub refuses the whole file if a location has another scheme than that of the checkout.
        return format!("{scheme}/{}", if url.is_web() { rest.to_owned() } else { encoded_path(rest) });
    }
    match run.path_in_directory(source) {
        Some(relative_path) => encoded_path(&relative_path),
        None if source.starts_with('/') => format!("file://{}", encoded_path(source)),
        None => encoded_path(source),
    }
}

fn location(archive_uri: &str, member: Option<&str>) -> Value {
    let mut location = json!({
        // An archive has no lines, but code scanning hides results that have no line number.
        "physicalLocation": { "artifactLocation": { "uri": archive_uri }, "region": { "startLine": 1 } },
    });
    if let Some(member) = member {
        location["logicalLocations"] = json!([{ "fullyQualifiedName": member, "kind": "member" }]);
    }
    location
}

/// Returns the hash by which code scanning recognises the same result in the next run. If a result had no fingerprint,
/// code scanning would compute one by reading the archive as text.
fn fingerprint(code: &str, source: &str, message: &str) -> String {
    const FINGERPRINT_BYTES: usize = 8;

    let hash = blake3::hash([code, source, message].join("\0").as_bytes());
    hex(hash.as_bytes().get(..FINGERPRINT_BYTES).unwrap_or_default())
}

/// Percent-encodes a path for use in a URI, and keeps its slashes.
fn encoded_path(path: &str) -> String {
    let segments: Vec<String> = path.split('/').map(|segment| percent_encoded(segment.as_bytes())).collect();
    segments.join("/")
}

/// Whether `input` is a complete document that [`write_sarif`] wrote.
pub(crate) fn is_sarif(input: impl Read) -> bool {
    #[derive(Deserialize)]
    struct Log {
        runs: Vec<LogRun>,
    }
    #[derive(Deserialize)]
    struct LogRun {
        tool: Tool,
    }
    #[derive(Deserialize)]
    struct Tool {
        driver: Driver,
    }
    #[derive(Deserialize)]
    struct Driver {
        name: String,
    }
    let log = serde_json::from_reader::<_, Log>(input);
    log.is_ok_and(|log| !log.runs.is_empty() && log.runs.iter().all(|run| run.tool.driver.name == TOOL_NAME))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::summary::Summary;
    use veritar_history::document::{ArchiveRecord, Overall};

    #[test]
    fn errors_take_precedence_when_there_are_too_many_results() {
        let archive = |source: &str, severity: &str, count: usize| {
            let finding = json!({ "code": "tar/header", "severity": severity, "message": "damaged" });
            let findings = vec![finding; count];
            let record = json!({ "source": source, "verdict": "fail", "findings": findings });
            Ok(ReportRow::from(serde_json::from_value::<ArchiveRecord>(record).unwrap()))
        };
        let mut archives =
            [archive("a", "warning", 20_000), archive("b", "error", 15_000), archive("c", "error", 2)].into_iter();
        let mut summary = Summary::default();
        summary.add("a", Overall::Fail);
        let now = jiff::Timestamp::UNIX_EPOCH;
        let run = VerificationRun {
            summary: &summary,
            uncounted: &Summary::default(),
            started: now,
            finished: now,
            directory: std::path::Path::new("/"),
        };
        let mut text = Vec::new();
        write_sarif(&mut text, &mut archives, &run).unwrap();
        assert!(is_sarif(&text[..]));
        let log: Value = serde_json::from_slice(&text).unwrap();
        let results = log["runs"][0]["results"].as_array().unwrap();
        let errors = results.iter().filter(|result| result["level"] == "error").count();
        assert_eq!((results.len(), errors), (25_000, 15_002));
        let note = &log["runs"][0]["invocations"][0]["toolExecutionNotifications"][0]["message"]["text"];
        assert!(note.as_str().unwrap().starts_with("10002 more results"), "{note}");
    }
}

//! Writes findings in the Static Analysis Results Interchange Format (SARIF) 2.1.0, for GitHub code scanning and for
//! editors. Each finding code becomes a SARIF rule, and each finding becomes a result.

use std::io::{self, Read, Write};

use serde::Deserialize;
use serde_json::{Value, json};
use veritar_core::code::{self, Severity};
use veritar_core::{escaped_message, hex};
use veritar_verify::document::{ArchiveRecord, TOOL_NAME};

use crate::json as document;
use crate::pipeline::{PrintableFinding as _, PrintableRecord as _, ReportedArchives, VerificationRun};

const SCHEMA: &str = "https://json.schemastore.org/sarif-2.1.0.json";

/// The rule for archives that could not be read. Such errors have no finding code, but every result needs a rule.
const UNREADABLE: &str = "unreadable";

/// Code scanning refuses files with more results:
/// <https://docs.github.com/en/code-security/code-scanning/troubleshooting-sarif-uploads/results-exceed-limit>.
const MAX_RESULTS: usize = 25_000;

/// Writes the errors and warnings of all archives, errors first, each on a line of its own.
///
/// # Errors
/// The output could not be written, or the archives could not be read.
pub fn write_sarif(out: &mut dyn Write, archives: ReportedArchives<'_>, run: &VerificationRun<'_>) -> io::Result<()> {
    let driver = json!({ "name": TOOL_NAME, "version": env!("CARGO_PKG_VERSION"), "rules": rules() });
    write!(out, "{{\"$schema\":\"{SCHEMA}\",\"version\":\"2.1.0\",\"runs\":[{{\"tool\":{{\"driver\":")?;
    document::write_json(out, &driver)?;
    write!(out, "}},\n\"results\":[")?;
    let mut separator = "\n";
    let mut write_result = |out: &mut dyn Write, result: &[u8]| {
        out.write_all(separator.as_bytes())?;
        separator = ",\n";
        out.write_all(result)
    };

    // Errors are written at once. Warnings are held back, because errors of later archives take precedence over them.
    let mut errors = 0_usize;
    let mut warnings = Vec::new();
    let mut left_out = 0_usize;
    for archive in archives {
        for result in results(&archive?, run) {
            let is_error = result.get("level").is_some_and(|level| level == "error");
            let results_ahead = if is_error { errors } else { errors + warnings.len() };
            if results_ahead >= MAX_RESULTS {
                left_out += 1;
                continue;
            }
            let mut text = Vec::new();
            document::write_json(&mut text, &result)?;
            if is_error {
                errors += 1;
                write_result(out, &text)?;
            } else {
                warnings.push(text);
            }
        }
    }

    let room = MAX_RESULTS.saturating_sub(errors);
    left_out += warnings.len().saturating_sub(room);
    warnings.iter().take(room).try_for_each(|warning| write_result(out, warning))?;

    let mut invocation = json!({
        "executionSuccessful": run.summary.unverified == 0,
        "startTimeUtc": run.started.to_string(),
        "endTimeUtc": run.finished.to_string(),
    });
    if left_out > 0 {
        let text = format!(
            "{left_out} more results are left out, because code scanning takes {MAX_RESULTS}; the JSON report has all"
        );
        let notification = json!({ "level": "warning", "message": { "text": text } });
        invocation["toolExecutionNotifications"] = Value::from(vec![notification]);
    }
    write!(out, "\n],\n\"invocations\":[")?;
    document::write_json(out, &invocation)?;
    writeln!(out, "]}}]}}")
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
        "nothing is known about the archive",
        "check that it exists and can be read, then verify it again",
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

fn results(archive: &ArchiveRecord, run: &VerificationRun<'_>) -> Vec<Value> {
    let path = run.path_in_directory(&archive.source);
    let scheme = if path.is_none() && archive.source.starts_with('/') { "file://" } else { "" };
    let uri = format!("{scheme}{}", percent_encode(path.as_deref().unwrap_or(&archive.source)));
    let result = |code: &str, severity, message: String, member: Option<String>| {
        let identity = [code, &archive.source, &message].join("\0");
        let identity = blake3::hash(identity.as_bytes());
        let mut location = json!({
            // Code scanning shows only results with a line.
            "physicalLocation": { "artifactLocation": { "uri": uri }, "region": { "startLine": 1 } },
        });
        if let Some(member) = member {
            location["logicalLocations"] = json!([{ "fullyQualifiedName": member, "kind": "member" }]);
        }
        json!({
            "ruleId": code,
            "level": level(severity),
            "message": { "text": message },
            "locations": [location],
            // Without this, code scanning would read the archive as text to recognise the result in the next run.
            "partialFingerprints": { "primaryLocationLineHash": hex(identity.as_bytes().get(..8).unwrap_or_default()) },
        })
    };
    let unreadable =
        archive.error.iter().map(|error| result(UNREADABLE, Severity::Error, escaped_message(error), None));
    let findings =
        archive.problems().map(|finding| result(&finding.code, finding.severity, finding.message(), finding.member()));
    unreadable.chain(findings).collect()
}

/// Percent-encodes a path for use in a URI.
fn percent_encode(path: &str) -> String {
    let mut uri = String::with_capacity(path.len());
    for byte in path.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' | b'/' => uri.push(char::from(byte)),
            _ => uri.push_str(&format!("%{byte:02X}")),
        }
    }
    uri
}

/// Whether `input` is a complete document by [`write_sarif`].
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
    use veritar_verify::document::Overall;

    #[test]
    fn errors_have_precedence_where_code_scanning_takes_no_more() {
        let archive = |source: &str, severity: &str, count: usize| {
            let finding = json!({ "code": "tar/header", "severity": severity, "message": "damaged" });
            let findings = vec![finding; count];
            Ok(serde_json::from_value(json!({ "source": source, "verdict": "fail", "findings": findings })).unwrap())
        };
        let mut archives =
            [archive("a", "warning", 20_000), archive("b", "error", 15_000), archive("c", "error", 2)].into_iter();
        let mut summary = Summary::default();
        summary.add("a", Overall::Fail);
        let now = jiff::Timestamp::UNIX_EPOCH;
        let run = VerificationRun { summary: &summary, started: now, finished: now, folder: std::path::Path::new("/") };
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

//! The reports of `veritar extract`.

use serde_json::{Value, json};
use support::digest::sha256;
use support::{is_nightly, python_modules};
use veritar_testkit::extraction::pack;
use veritar_testkit::gzip;
use veritar_verify::document::ExtractionReport;

use super::site::{NONE, Site};

const VALIDATE: &str = "
import json, sys
from jsonschema import Draft202012Validator
schema = json.load(open('schema'))
Draft202012Validator.check_schema(schema)
for report in json.load(open('reports')):
    Draft202012Validator(schema).validate(report)
assert not Draft202012Validator(schema).is_valid({**report, 'status': 'other'})";

fn archive() -> Vec<u8> {
    pack(&[('d', "a", ""), ('f', "a/file", ""), ('h', "a/second", "a/file"), ('l', "link", "a"), ('p', "fifo", "")])
}

#[test]
fn every_kind_of_json_report_follows_the_schema() {
    let site = Site::new();
    let compressed = gzip(&archive());
    site.write("intact", &compressed);
    site.write("truncated", &archive()[..1026]);
    site.write("dangerous", pack(&[('f', "../file", "")]));

    let with_digest = format!("intact --digest sha256:{}", sha256(&compressed));
    let cases = [
        (&*with_digest, 0, "extracted"),
        ("truncated", 1, "not-extracted"),
        ("truncated --salvage", 1, "salvaged"),
        ("dangerous", 1, "not-extracted"),
        ("missing", 4, "not-extracted"),
    ];
    let mut reports = Vec::new();
    for (index, (arguments, code, status)) in cases.into_iter().enumerate() {
        let run = site.extract(&format!("{arguments} --to {index}"));
        assert_eq!((run.code, run.report["status"].as_str()), (Some(code), Some(status)), "{}", run.text);
        assert_eq!(run.report["extracted"].is_object(), site.has(&index.to_string()));
        assert_eq!(run.report["error"].is_string(), code == 4);
        // The schema is derived from this type, so a key that the type lacks would be undocumented.
        let parsed: ExtractionReport = serde_json::from_value(run.report.clone()).unwrap();
        assert_eq!(serde_json::to_value(parsed).unwrap(), run.report);
        reports.push(run.report);
    }
    assert_eq!(
        reports[0]["extracted"],
        json!({"files": 1, "directories": 1, "links": 2, "others": 1, "content_bytes": 7})
    );

    if !is_nightly() || !python_modules(&["jsonschema"]) {
        return;
    }
    site.write("reports", Value::from(reports).to_string());
    site.write("validate.py", VALIDATE);
    let run = site.run("\"$veritar\" schema extract > schema; python3 validate.py");
    run.assert(0, &NONE);
}

#[test]
fn the_text_report_names_the_target_or_the_next_step() {
    let site = Site::new();
    site.write("intact", archive());
    site.write("truncated", &archive()[..1026]);
    let text = |arguments: &str| site.run(&format!("\"$veritar\" extract {arguments}")).text;

    assert!(text("intact --to restored").starts_with("EXTRACTED restored"));
    assert_eq!(text("intact --to quiet --quiet").trim(), "");
    assert!(text("truncated --to rest").contains("--salvage"));
    let salvaged = text("truncated --to rest --salvage");
    assert!(salvaged.starts_with("SALVAGED rest") && salvaged.contains("rest/VERITAR-DAMAGED"), "{salvaged}");
}

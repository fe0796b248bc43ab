//! An audit keeps its records packed, and judges summaries. Reports must be the same as with whole records.

use std::process::Stdio;

use serde_json::Value;
use support::launch::{veritar_path, wrapper};
use support::{corpus, options, program, secrets};
use veritar::Severity;
use veritar_audit::{AuditOptions, PackedRecords, audit, audit_document, summarize};
use veritar_core::code;
use veritar_history::document::{ArchiveRecord, Blob, Finding, Overall, RegistryBlobs};
use veritar_report::{ArchiveReport, archive_record};
use veritar_verify::verify;

fn record(name: &str) -> ArchiveRecord {
    let mut options = options(1);
    options.read.blobs = true;
    let outcome = verify(corpus().join(name), &options, &mut secrets()).unwrap();
    archive_record(&ArchiveReport::Outcome(Box::new(outcome)), None)
}

fn finding(code: &'static str, severity: Severity, number: usize) -> Finding {
    let message = format!("number {number}");
    serde_json::from_value(serde_json::json!({ "code": code, "severity": severity, "message": message })).unwrap()
}

/// The JSON report, which must not depend on packing.
fn report(records: &[ArchiveRecord]) -> Value {
    let options = AuditOptions::at("2026-11-21T00:00:00Z".parse().unwrap());
    let expected = serde_json::to_value(audit_document(&audit(records, &options), records, true)).unwrap();
    let mut packed = PackedRecords::default();
    // They may come in any order.
    let places: Vec<_> = records.iter().rev().map(|record| packed.pack(record.clone())).collect();
    let mut summaries: Vec<_> = places.into_iter().rev().map(|one| summarize(packed.push(one).unwrap())).collect();
    let judged = audit(&summaries, &options);
    packed.unpack_selected(&judged, &mut summaries).unwrap();
    let actual = serde_json::to_value(audit_document(&judged, &summaries, true).with_full_records(&packed)).unwrap();
    assert_eq!(actual, expected);
    actual
}

#[test]
fn packed_records_give_the_same_report() {
    let names = ["swarm.tgz", "ucp-mke-3.4.5.tar.pgp", "msr-2.9.18-metadata.tar.gz", "images-by-id.tar.gz"];
    let mut records = names.map(|name| record(&format!("good/{name}"))).to_vec();
    // Archives that no set selects, one with a long list of blobs.
    records.extend_from_within(..);
    let mut blobs = RegistryBlobs::default();
    blobs.stored = (0..500).map(|place| Blob { sha256: [7; 16], place, bytes: 1 }).collect();
    records[3].blobs = Some(blobs);
    // Only whole records have the layers.
    assert!(report(&records)["sets"].to_string().contains("gzip -dc"));

    let mut damaged = ArchiveRecord { verdict: Overall::Fail, ..records[0].clone() };
    let severities = [Severity::Info, Severity::Warning, Severity::Error];
    damaged.findings = (0..30).map(|number| finding(code::TAR_HEADER.id, severities[number % 3], number)).collect();
    assert!(report(&[damaged])["sets"].to_string().contains("number 14"));

    // Only its last error shows that it may be a backup.
    let mut findings = vec![finding(code::RULES_NONE.id, Severity::Error, 0); 9];
    findings.push(finding(code::TAR_HEADER.id, Severity::Error, 1));
    let unknown =
        ArchiveRecord { source: "x".to_owned(), verdict: Overall::Fail, findings, ..ArchiveRecord::default() };
    assert_eq!(report(&[records[0].clone(), unknown])["unidentified"][0], "x");
}

#[test]
#[ignore = "nightly: audits 2,500 archives"]
fn an_archive_takes_about_10_kb() {
    if !program("time") {
        return;
    }
    let peak_kb = |archives: usize| {
        let folder = tempfile::tempdir().unwrap();
        for number in 0..archives {
            std::fs::copy(corpus().join("good/swarm.tgz"), folder.path().join(format!("swarm-{number}.tgz"))).unwrap();
        }
        let mut command = wrapper("time");
        command.args(["-f", "%M", veritar_path(), "audit", "--format", "junit", "--threads", "1"]);
        let output = command.arg(folder.path()).stdout(Stdio::null()).output().unwrap();
        assert!(matches!(output.status.code(), Some(0 | 1)), "{output:?}");
        String::from_utf8(output.stderr).unwrap().lines().last().unwrap().parse::<usize>().unwrap()
    };
    // The peak includes the resident pages of the program file, which can vary by megabytes on a busy machine. Real
    // growth exceeds the limit in every measurement.
    let mut growth_kb = Vec::new();
    for _ in 0..3 {
        let more = peak_kb(2250).saturating_sub(peak_kb(250));
        if more < 2000 * 11 {
            return;
        }
        growth_kb.push(more);
    }
    panic!("2,000 more archives took {growth_kb:?} KB");
}

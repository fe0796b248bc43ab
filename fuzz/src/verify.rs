//! Complete verification, from the bytes to the verdict and the reports.

use bytes::Bytes;
use veritar_core::code::Severity;
use veritar_envelope::TrustPolicy;
use veritar_io::Source;
use veritar_report::{ArchiveReport, report_document, write_text};
use veritar_testkit::products::{containers, databases, duplicity, pack};
use veritar_verify::{Archive, Error, Outcome, ReadOptions, Verdict, VerifyOptions, verify};

use crate::pieces::{pieces, threads_for, whole};
use crate::seeds::{self, Seeds};
use crate::{limits, secrets_for};

/// Verifies the input in pieces of any size, and sometimes on several threads. The outcome must always be the same.
pub(crate) fn verify_archive(data: &[u8]) {
    let bytes = Bytes::copy_from_slice(data);
    let expected = outcome(whole(&bytes), data, 1);
    assert_eq!(expected.bytes, bytes.len() as u64, "size of the input");
    let has_no_error = !expected.findings.iter().any(|finding| finding.severity == Severity::Error);
    assert_eq!(expected.verdict == Verdict::Pass, has_no_error);

    let threads = threads_for(data);
    if threads > 1 {
        assert_eq!(expected, outcome(whole(&bytes), data, threads), "whole, {threads} threads");
    }
    for (name, source) in pieces(&bytes) {
        assert_eq!(expected, outcome(source, data, threads), "{name}, {threads} threads");
    }
    check_reports(expected);
}

/// Adds backups of further products to the corpus, because only whole backups reach the checks across members.
pub(crate) fn seeds() -> Seeds {
    let backups = [
        containers::docker_save(),
        containers::oci_layout(),
        containers::etcd_backup_restore(),
        containers::gitlab(),
        databases::hashicorp(),
        databases::mydumper(),
        databases::postgres(),
        databases::postgres_dump(),
        duplicity::chain(),
    ];
    let mut all = seeds::whole_corpus();
    all.extend(backups.iter().map(|backup| pack(backup)));
    all
}

/// Verifies `source`, which has the bytes of `file`.
fn outcome(source: Box<dyn Source>, file: &[u8], threads: usize) -> Outcome {
    let options = VerifyOptions {
        read: ReadOptions {
            limits: limits(),
            // Also reads unauthenticated content, to reach more code.
            trust: TrustPolicy { allow_unauthenticated: true, ..TrustPolicy::default() },
            threads,
            blobs: true,
            salvage: true,
            now: None,
            ..ReadOptions::default()
        },
        ..VerifyOptions::default()
    };
    match verify(Archive::from_source("input.tar", source), &options, &mut secrets_for(file)) {
        Ok(outcome) => outcome,
        Err(error @ (Error::Unaccounted { .. } | Error::Input { .. })) => panic!("{error}"),
        Err(error) => panic!("{error:?}"),
    }
}

/// Writes all reports. Text from the archive must be escaped in them.
fn check_reports(outcome: Outcome) {
    let results = [ArchiveReport::Outcome(Box::new(outcome))];
    let mut text = Vec::new();
    write_text(&mut text, &results, true).expect("memory can be written");
    let text = String::from_utf8(text).expect("reports are text");
    // Removes the colours of the report itself.
    let text = ["0", "1", "2", "31", "32", "33", "34", "36"]
        .iter()
        .fold(text, |text, style| text.replace(&format!("\u{1b}[{style}m"), ""));
    assert!(!text.chars().any(|letter| letter.is_control() && letter != '\n'), "{text:?}");
    let document = serde_json::to_vec(&report_document(&results)).expect("a document can be written");
    serde_json::from_slice::<serde_json::Value>(&document).expect("a document can be read");
}

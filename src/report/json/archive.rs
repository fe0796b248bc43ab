//! Converts the outcomes of verifications to the records of the JSON report.
//!
//! ```json
//! { "schema": 1, "tool": {"name": "veritar", "version": "…"},
//!   "verdict": "pass|fail|inconclusive|error", "archives": [ … ] }
//! ```

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use jiff::Timestamp;
use serde::Deserialize;
use serde::de::IgnoredAny;
use veritar_core::code::{Code, Severity};
use veritar_core::known::capture;
use veritar_core::{GivenDigest, hex};
use veritar_history::document::{
    Accounts, ArchiveRecord, Compared, ContentChecks, Coverage, Finding, Inventory, Report, Rule, SecretMember,
    Secrets, Skipped, TextOrBytes, Tool, UnlistedFindings,
};
use veritar_rule::AppliedRuleSet;
use veritar_verify::{ByteCounts, Comparison, Layer, MemberCounts, Outcome};

use crate::archive_report::ArchiveReport;
use crate::summary::Summary;

/// Builds the JSON report for all `reports`.
pub fn report_document(reports: &[ArchiveReport]) -> Report<Vec<ArchiveRecord>> {
    Report::new(Summary::of(reports).overall(), reports.iter().map(|report| archive_record(report, None)).collect())
}

/// Builds the record of one archive, as it appears in [`report_document`]. `time` is how long its verification took.
pub fn archive_record(report: &ArchiveReport, time: Option<Duration>) -> ArchiveRecord {
    let record = match report {
        ArchiveReport::Outcome(outcome) => outcome_record(outcome),
        _ => ArchiveRecord {
            source: report.source().to_owned(),
            error: report.error().map(str::to_owned),
            ..ArchiveRecord::default()
        },
    };
    // The time is rounded to milliseconds.
    let seconds = time.map(|time| (time.as_secs_f64() * 1000.0).round() / 1000.0);
    ArchiveRecord { verdict: report.verdict(), seconds, ..record }
}

/// Whether `input` is a complete JSON report that any version of veritar wrote. The report may list archives, series
/// of backups, or both.
pub(crate) fn is_document(input: impl io::Read) -> bool {
    #[derive(Deserialize)]
    struct AnyDocument {
        tool: Tool,
        #[serde(rename = "verdict")]
        _verdict: IgnoredAny,
        archives: Option<Vec<IgnoredAny>>,
        series: Option<Vec<IgnoredAny>>,
    }
    let Ok(AnyDocument { tool, archives, series, .. }) = serde_json::from_reader(input) else { return false };
    tool.is_this() && (archives.is_some() || series.is_some())
}

fn outcome_record(outcome: &Outcome) -> ArchiveRecord {
    let time = |seconds: i64| Timestamp::from_second(seconds).ok();
    let has_members = outcome.totals.is_some();
    ArchiveRecord {
        source: outcome.source.clone(),
        bytes: outcome.bytes,
        parts: outcome.parts.clone(),
        made: outcome.backup_time().and_then(time),
        newest_member: outcome.newest_member.and_then(time),
        modified: outcome.modified.and_then(time),
        entries: outcome.inventory.entries,
        digests: outcome.digests.named().map(|(name, digest)| (name.to_owned(), digest)).collect(),
        compared: outcome.compared.iter().map(compared).collect(),
        content: outcome.content_hex().map(|hex| BTreeMap::from([("sha256".to_owned(), hex)])),
        layers: outcome.layers.iter().map(Layer::to_record).collect(),
        inventory: has_members.then(|| inventory(outcome)),
        content_checks: outcome
            .content_counts()
            .map(|counts| ContentChecks { checked: counts.checked, not_checked: counts.not_checked }),
        databases: outcome.databases.clone(),
        facts: Some(outcome.facts.clone()),
        secrets: has_members.then(|| secrets(outcome)),
        certificates: outcome.certificates.clone(),
        blobs: outcome.blobs.clone(),
        accounts: outcome.totals.map(accounts),
        relaxed: outcome.relaxed.clone(),
        rules: outcome.rules.iter().map(rule).collect(),
        unapplied_rules: outcome.unapplied_rules.clone(),
        findings: outcome.findings.iter().map(Finding::from).collect(),
        unlisted_findings: outcome.unlisted.iter().map(unlisted).collect(),
        skipped: crate::counts::skipped_checks(outcome).map(skipped).collect(),
        coverage: outcome.coverage.iter().map(coverage).collect(),
        ..ArchiveRecord::default()
    }
}

fn unlisted((code, severity, count): (&Code, Severity, u64)) -> UnlistedFindings {
    UnlistedFindings { code: code.id.to_owned(), severity, count }
}

fn skipped(finding: &veritar_core::Finding) -> Skipped {
    Skipped { code: finding.code.id.to_owned(), message: veritar_core::escaped_message(&finding.summary()) }
}

fn compared(comparison: &Comparison) -> Compared {
    Compared {
        with: comparison.with.clone(),
        agrees: comparison.agrees,
        meaning: Cow::Borrowed(comparison.meaning),
        separate_list: matches!(comparison.given, Some(GivenDigest::List(_))),
    }
}

fn inventory(outcome: &Outcome) -> Inventory {
    let MemberCounts { files, directories, links, others, content_bytes, .. } = outcome.inventory;
    Inventory { files, directories, links, others, content_bytes }
}

fn secrets(outcome: &Outcome) -> Secrets {
    let member = |member: &veritar_verify::SecretMember| SecretMember {
        entry: TextOrBytes::of(&member.path).into_owned(),
        what: member.what.iter().copied().map(Cow::Borrowed).collect(),
    };
    let veritar_verify::Secrets { members, encrypted, list } = &outcome.secrets;
    Secrets { members: *members, encrypted: *encrypted, list: list.iter().map(member).collect() }
}

pub(super) fn accounts(counts: ByteCounts) -> Accounts {
    let ByteCounts { header_bytes, payload_bytes, padding_bytes, end_marker_bytes, trailer_bytes, lost_bytes, .. } =
        counts;
    Accounts { header_bytes, payload_bytes, padding_bytes, end_marker_bytes, trailer_bytes, lost_bytes }
}

fn rule(applied: &AppliedRuleSet) -> Rule {
    let captures: BTreeMap<String, String> = applied.captures.iter().cloned().collect();
    Rule {
        id: applied.id.clone(),
        title: applied.title.clone(),
        product: applied.product.clone(),
        sha256: hex(&applied.sha256),
        version: captures.get(capture::VERSION.name()).cloned(),
        root: applied.root.as_deref().map(|root| TextOrBytes::of(root).into_owned()),
        captures,
        why: applied.why.clone(),
    }
}

fn coverage(line: &veritar_rule::Coverage) -> Coverage {
    Coverage {
        data: line.data.clone(),
        status: Cow::Borrowed(line.status.as_str()),
        covered_by: line.covered_by.clone(),
        note: line.note.clone(),
    }
}

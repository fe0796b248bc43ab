//! The age, the gaps and the size of long histories, which are made of records instead of archives.

use jiff::civil::{Date, Weekday, date};
use jiff::{Timestamp, ToSpan as _};
use serde_json::{Value, json};
use veritar_audit::{AuditOptions, audit, audit_document};
use veritar_history::document::ArchiveRecord;

use super::codes;

/// A Wednesday. The audits take place at noon.
pub(super) const TODAY: Date = date(2030, 1, 9);

pub(super) fn options() -> AuditOptions {
    AuditOptions::at(format!("{TODAY}T12:00:00Z").parse::<Timestamp>().unwrap())
}

pub(super) fn day(days_ago: i32) -> Date {
    TODAY - days_ago.days()
}

/// Returns the record of an intact tar that no rules match.
pub(super) fn record(series: &str, days_ago: i32, bytes: u64) -> ArchiveRecord {
    let record = json!({
        "source": format!("b/{series}-{}T0300.tar", day(days_ago)), "verdict": "inconclusive", "bytes": bytes,
        "accounts": { "payload_bytes": bytes },
        "findings": [{ "code": "rules/none-fit", "severity": "error", "message": "" }],
    });
    serde_json::from_value(record).unwrap()
}

pub(super) fn report(records: &[ArchiveRecord], options: &AuditOptions) -> Value {
    serde_json::to_value(audit_document(&audit(records, options), records, false)).unwrap()
}

#[test]
fn the_schedule_decides_what_is_late() {
    const MISSED: &[&str] = &["audit/missed-backups"];
    const TOO_OLD: &[&str] = &["audit/too-old"];
    let is_working_day = |ago: &i32| !matches!(day(*ago).weekday(), Weekday::Saturday | Weekday::Sunday);
    let cases: [(&str, Vec<i32>, &[&str]); 17] = [
        ("nightly", (0..30).collect(), &[]),
        ("a night is missing", vec![0, 1, 3, 4], MISSED),
        ("a week is missing", (0..3).chain(10..20).collect(), MISSED),
        ("a night was missing long ago", (0..20).chain(21..40).collect(), &[]),
        ("the last nights are missing", (3..10).collect(), MISSED),
        ("stopped three weeks ago", (21..28).collect(), TOO_OLD),
        ("two nights, three weeks ago", vec![21, 22], TOO_OLD),
        ("a single old archive", vec![900], &[]),
        ("working days", (0..40).filter(is_working_day).collect(), &[]),
        ("the first working days", (0..8).filter(is_working_day).collect(), &[]),
        ("a working day is missing", (0..40).filter(is_working_day).filter(|ago| *ago != 6).collect(), MISSED),
        ("not on Sundays", (0..30).filter(|ago| day(*ago).weekday() != Weekday::Sunday).collect(), &[]),
        ("thinned out", (0..7).chain([9, 10, 17, 24, 40, 70]).collect(), &[]),
        ("thinned out to weeks", (0..3).chain([10, 17, 24]).collect(), &[]),
        ("weekly", vec![6, 13, 20, 27], &[]),
        ("a week is missing in weekly backups", vec![6, 13, 27, 34, 41], MISSED),
        ("monthly", vec![8, 39, 69, 100], &[]),
    ];
    for (name, days_ago, expected) in cases {
        let records: Vec<ArchiveRecord> = days_ago.iter().map(|ago| record("shop", *ago, 1000)).collect();
        assert_eq!(codes(&report(&records, &options())["series"][0]), expected, "{name}");
    }
}

#[test]
fn sequence_numbers_tell_deleted_backups_from_missed_ones() {
    for (numbers, expected) in [([1, 2, 3, 4, 5], &["audit/missed-backups"][..]), ([1, 2, 3, 5, 6], &[])] {
        let numbered = |(ago, sequence): (i32, u64)| {
            let created = format!("{}T03:00:00Z", day(ago));
            let receipt =
                json!({ "product": "command", "series": "s", "sequence": sequence, "created": created, "bytes": 9 });
            ArchiveRecord { receipt: serde_json::from_value(receipt).unwrap(), ..record("shop", ago, 9) }
        };
        let records: Vec<ArchiveRecord> = [5, 4, 3, 1, 0].into_iter().zip(numbers).map(numbered).collect();
        assert_eq!(codes(&report(&records, &options())["series"][0]), expected, "{numbers:?}");
    }
}

#[test]
fn a_smaller_size_becomes_usual_only_after_a_month() {
    for (small_nights, bytes, expected) in
        [(20, 300_000, "audit/newest-shrunk"), (40, 300_000, "audit/shrunk"), (40, 203, "audit/newest-shrunk")]
    {
        let size = |ago| if ago < small_nights { bytes } else { 1_000_000 };
        let records: Vec<ArchiveRecord> = (0..small_nights + 3).map(|ago| record("shop", ago, size(ago))).collect();
        assert_eq!(codes(&report(&records, &options())["series"][0]), [expected], "{small_nights} {bytes}");
    }
}

#[test]
fn an_unreadable_archive_keeps_a_series_from_being_ready() {
    let source = record("shop", 1, 0).source;
    let unreadable = ArchiveRecord { source, error: Some("permission denied".to_owned()), ..ArchiveRecord::default() };
    assert_eq!(report(&[unreadable, record("shop", 0, 1000)], &options())["verdict"], "undecided");
}

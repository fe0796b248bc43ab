//! The documents that veritar stores and reads again, such as receipts, reports and the results of audits.

use std::collections::BTreeMap;
use std::io::Cursor;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use veritar_history::document::{
    Acceptance, ArchiveRecord, Receipt, ReceiptSummary, RehearsalReport, Report, SeriesDecisions, parse_json,
};
use veritar_history::reported_archives;
use veritar_report::is_report;
use veritar_verify::{ContentSummary, Record};

use crate::seeds::{self, Seeds};

/// The part of an audit's stored result that describes the archive. The remaining fields are plain texts and numbers.
#[derive(Serialize, Deserialize)]
struct StoredResult {
    archive: ArchiveRecord,
}

/// Reads the input as each kind of document. A document that can be read must not change when it is written and read
/// again, and deriving facts from it must not panic.
pub(crate) fn documents(data: &[u8]) {
    if let Some(receipt) = read::<Receipt>(data) {
        derive_from_receipt(receipt);
    }
    if let Some(decisions) = read::<SeriesDecisions>(data) {
        check_renames(&decisions);
    }
    read::<BTreeMap<String, Acceptance>>(data);
    read::<Report<Vec<ArchiveRecord>>>(data);
    read::<RehearsalReport>(data);

    let mut records = reported_archives(data).unwrap_or_default();
    records.extend(read::<StoredResult>(data).map(|result| result.archive));
    for record in &records {
        let _ = (record.facts(), record.packaging(), record.all_databases());
    }
    let _ = (Record::from_receipt("receipt", data), ContentSummary::from_json(data), is_report(&mut Cursor::new(data)));
}

pub(crate) fn seeds() -> Seeds {
    [seeds::own("documents"), seeds::files("tests/data/stored", &[".json"]), seeds::released(&[".json"])].concat()
}

fn read<T: Serialize + DeserializeOwned>(json: &[u8]) -> Option<T> {
    let document: T = parse_json(json).ok()?;
    let written = serde_json::to_vec(&document).expect("a document can be written");
    let again: T = parse_json(&written).expect("veritar reads its own document");
    assert_eq!(without_fractions(&document), without_fractions(&again));
    Some(document)
}

/// Leaves out floating-point numbers, because serde_json may change their last digit when it reads them.
fn without_fractions(document: &impl Serialize) -> Value {
    let mut value = serde_json::to_value(document).expect("a document can be written");
    remove_fractions(&mut value);
    value
}

fn remove_fractions(value: &mut Value) {
    if value.is_f64() {
        *value = Value::Null;
    }
    match value {
        Value::Array(items) => items.iter_mut().for_each(remove_fractions),
        Value::Object(fields) => fields.values_mut().for_each(remove_fractions),
        _ => {}
    }
}

fn derive_from_receipt(receipt: Receipt) {
    let _ = (receipt.may_be_incremental(), receipt.first_error(), receipt.secret_opens(&receipt));
    for loss in receipt.baseline.iter().flat_map(|baseline| &baseline.losses) {
        assert!(!loss.warning(&receipt.family).is_empty());
    }
    let _ = ReceiptSummary::from(receipt.without_details());
}

/// Following the renames of a series must lead to a final name, even if they form a cycle.
fn check_renames(decisions: &SeriesDecisions) {
    for name in decisions.series.keys() {
        let current = decisions.current_name(name);
        assert_eq!(decisions.current_name(current), current);
    }
}

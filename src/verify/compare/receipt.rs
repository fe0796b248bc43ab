//! Turns a receipt, the file `NAME.manifest.json` that `veritar backup` writes, into a [`Record`].

use serde_json::Value;
use serde_json::error::Category;
use veritar_core::code::Severity;
use veritar_core::from_hex;
use veritar_core::known::Producer;
use veritar_history::document::{Overall, Receipt, TOOL_NAME, parse_json};
use veritar_history::{LoadError, name_before_rejection};

use super::{Record, RecordContent, RecordedDigest, Rejection};

pub(super) fn parse(origin: &str, json: &[u8]) -> Record {
    match veritar_history::load::<Receipt>(json) {
        Ok(receipt) => {
            // If the field `created` is missing, the parser fills in 0. That value means that the time is unknown.
            let created = receipt.created.as_second();
            let backup_time = if created > 0 { Some(created) } else { None };
            // The backup of any other product must match the rules of that product.
            let is_of_published_output = receipt.is_by(Producer::Command) && receipt.has_passed();
            let is_rejected = origin.strip_suffix(".json").and_then(name_before_rejection).is_some();
            let is_unfinished = is_rejected && receipt.verdict == Overall::Error;
            let rejection = if is_unfinished {
                Some(Rejection::Unfinished)
            } else if is_rejected && has_lost_data(&receipt) {
                Some(Rejection::LostData)
            } else {
                None
            };
            let content =
                if is_unfinished { RecordContent::None("the backup did not finish") } else { digests(&receipt) };
            Record { is_receipt: true, backup_time, is_of_published_output, rejection, ..Record::new(origin, content) }
        }
        Err(LoadError::Later(_)) if is_other_document(json) => {
            Record::new(origin, RecordContent::None("it is not a veritar receipt"))
        }
        Err(error @ LoadError::Later(_)) => Record::unreadable(origin, error.to_string()),
        Err(LoadError::Invalid(error)) if error.classify() == Category::Data && is_other_document(json) => {
            Record::new(origin, RecordContent::None("it is not a veritar receipt"))
        }
        Err(error) => Record::unreadable(origin, format!("damaged receipt: {error}")),
    }
}

/// Whether `json` is an intact document of another kind, as opposed to a receipt with a damaged name or value.
///
/// Damage can hit any field, so a receipt is recognised in two ways: by the name of the tool, or by its typical fields.
fn is_other_document(json: &[u8]) -> bool {
    let Ok(document) = parse_json::<Value>(json) else { return false };
    let has_field = |name: &str| document.get(name).is_some();

    // The reports of veritar also name the tool, but they have none of these fields.
    let typical_fields = ["archive", "family", "digests"];
    let is_receipt = if document["tool"]["name"] == TOOL_NAME {
        typical_fields.into_iter().any(has_field)
    } else {
        typical_fields.into_iter().all(has_field)
    };
    !is_receipt
}

fn digests(receipt: &Receipt) -> RecordContent {
    if receipt.archive.is_empty() {
        return RecordContent::None("it is the receipt of a backup that produced no archive");
    }
    // The error is the name of the algorithm whose digest is invalid.
    let digest = |name: &'static str| match receipt.digests.get(name) {
        Some(digits) => from_hex(digits.as_bytes()).map(Some).ok_or(name),
        None => Ok(None),
    };
    match (digest("sha256"), digest("blake3")) {
        (Ok(sha256), Ok(blake3)) => {
            RecordContent::Digests(vec![RecordedDigest { sha256, blake3, bytes: Some(receipt.bytes) }])
        }
        (Err(name), _) | (_, Err(name)) => RecordContent::Unreadable(format!("damaged receipt: invalid {name} digest")),
    }
}

/// The backup may have had stricter rules than the present verification.
fn has_lost_data(receipt: &Receipt) -> bool {
    let archives = receipt.report.iter().flat_map(|report| &report.archives);
    let mut findings = archives.flat_map(|archive| &archive.findings);
    findings.any(|finding| finding.severity == Severity::Error && finding.kind().is_about_lost_data())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_receipt_with_one_wrong_name_or_value_is_damaged() {
        let mut receipt = Receipt::new("files", jiff::Timestamp::UNIX_EPOCH);
        receipt.archive = "a.tar".to_owned();
        let json = String::from_utf8(receipt.to_json()).unwrap();
        assert_eq!(parse("", json.as_bytes()).unreadable_reason(), None);

        for (intact, damaged) in [("1970-01", "1970-q1"), ("\"archive\"", "\"archivd\""), ("\"name\"", "\"namd\"")] {
            let record = parse("", json.replacen(intact, damaged, 1).as_bytes());
            assert!(record.unreadable_reason().is_some(), "{damaged}");
        }
    }

    #[test]
    fn other_documents_are_not_damaged_receipts() {
        let report = r#"{"tool":{"name":"veritar"},"archives":[]}"#;
        for json in [r#"{"schemaVersion":2}"#, r#"{"archive":"a.tar","tool":"tar"}"#, "[1]", report] {
            assert!(!parse("", json.as_bytes()).has_record(), "{json}");
        }
    }
}

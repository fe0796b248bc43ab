//! Turns a receipt, the file `NAME.manifest.json` that `veritar backup` writes, into a [`Record`].

use serde_json::error::Category;
use veritar_core::from_hex;

use super::{Record, RecordContent, RecordedDigest};
use crate::document::Receipt;

pub(super) fn parse(origin: &str, json: &[u8]) -> Record {
    match Receipt::parse(json) {
        Ok(receipt) => {
            // A receipt without a time is parsed as if it had been written in 1970.
            let backup_time = Some(receipt.created.as_second()).filter(|time| *time > 0);
            Record { backup_time, ..Record::new(origin, digests(&receipt)) }
        }
        Err(error) if error.classify() == Category::Data => {
            Record::new(origin, RecordContent::None("it is not a receipt by veritar"))
        }
        Err(error) => Record::unreadable(origin, format!("damaged receipt: {error}")),
    }
}

fn digests(receipt: &Receipt) -> RecordContent {
    if receipt.archive.is_empty() {
        return RecordContent::None("it is the receipt of a backup without an archive");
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

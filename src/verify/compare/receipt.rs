//! The digests and the time in a receipt, `NAME.manifest.json`, as `veritar backup` writes it.

use serde_json::error::Category;
use veritar_core::from_hex;

use super::{Content, Record, RecordedDigest};
use crate::document::Receipt;

pub(super) fn parse(origin: &str, json: &[u8]) -> Record {
    match Receipt::parse(json) {
        Ok(receipt) => {
            // A receipt without a time is parsed as if it had been written in 1970.
            let backup_time = Some(receipt.created.as_second()).filter(|time| *time > 0);
            Record { backup_time, ..Record::new(origin, digests(&receipt)) }
        }
        Err(error) if error.classify() == Category::Data => {
            Record::new(origin, Content::None("it is not a receipt by veritar"))
        }
        Err(error) => Record::unreadable(origin, format!("damaged receipt: {error}")),
    }
}

fn digests(receipt: &Receipt) -> Content {
    if receipt.archive.is_empty() {
        return Content::None("it is the receipt of a backup without an archive");
    }
    let digest = |name: &'static str| {
        receipt.digests.get(name).map(|digits| from_hex(digits.as_bytes()).ok_or(name)).transpose()
    };
    match (digest("sha256"), digest("blake3")) {
        (Ok(sha256), Ok(blake3)) => {
            Content::Digests(vec![RecordedDigest { sha256, blake3, bytes: Some(receipt.bytes) }])
        }
        (Err(name), _) | (_, Err(name)) => Content::Unreadable(format!("damaged receipt: invalid {name} digest")),
    }
}

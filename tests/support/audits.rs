//! Reads the output of audits that several runs share.

use serde_json::Value;

/// Removes the times of verifications, in which two runs differ.
pub fn remove_times(report: &mut Value) {
    for archive in report["archives"].as_array_mut().unwrap() {
        archive.as_object_mut().unwrap().retain(|name, _| name != "seconds" && name != "verified");
    }
}

/// The number of archives that a run with a partition has verified.
pub fn verified(out: &str) -> usize {
    out.split_once(" verified").unwrap().0.parse().unwrap()
}

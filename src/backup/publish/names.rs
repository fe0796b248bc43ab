//! Builds and recognises the file names in the target directory: those of archives, receipts, failed archives and
//! reports.
//!
//! For an archive `NAME`, the receipt `NAME.manifest.json` describes its run. If the run fails, it leaves `NAME.failed`
//! and the report `NAME.failed.json` instead.

use sha2::{Digest as _, Sha256};
use veritar_core::base_name_str;
use veritar_core::known::Producer;
use veritar_history::document::{RECEIPT_SUFFIX, REFUSED_PREFIX, Receipt};
use veritar_verify::{HOLD_SUFFIX, par2_base};

use super::PublishError;
use crate::naming::{command_series, hostname, readable, sanitize};

const FAILED_SUFFIX: &str = ".failed";

const RESERVATION_SUFFIX: &str = ".upload";

/// The maximum length of an archive name. It leaves room for the suffixes within the 255 bytes that most file systems
/// allow.
const MAX_NAME_BYTES: usize = 200;

/// Checks that an archive can have this name.
pub(super) fn check(name: &str) -> Result<(), PublishError> {
    let reason = if name.is_empty() {
        "must not be empty"
    } else if name.contains('/') {
        "must not contain slashes"
    } else if name.starts_with('.') {
        "must not start with a dot"
    } else if name.chars().any(char::is_control) {
        "must not contain control characters"
    } else if name.len() > MAX_NAME_BYTES {
        "must not be longer than 200 bytes"
    } else if name.ends_with(RECEIPT_SUFFIX) {
        "must not end in .manifest.json, as receipts do"
    } else if is_failed(name) {
        "must not end in .failed, as failed archives do"
    } else {
        return Ok(());
    };
    Err(PublishError::Name { name: name.to_owned(), reason })
}

/// Returns whether this is the name of a failed archive or of its report.
fn is_failed(name: &str) -> bool {
    let name = name.strip_suffix(".json").unwrap_or(name);
    let numbered = name.rsplit_once('.').filter(|(_, digits)| digits.bytes().all(|digit| digit.is_ascii_digit()));
    name.ends_with(FAILED_SUFFIX) || numbered.is_some_and(|(name, _)| name.ends_with(FAILED_SUFFIX))
}

/// Returns the name of an archive's receipt.
pub(super) fn receipt(archive: &str) -> String {
    format!("{archive}{RECEIPT_SUFFIX}")
}

/// Returns the name of the archive that a receipt belongs to, or `None` if this is not the name of a receipt.
pub(super) fn archive_of(receipt: &str) -> Option<&str> {
    receipt.strip_suffix(RECEIPT_SUFFIX).filter(|name| check(name).is_ok())
}

/// Returns the name of the hold file, which protects an archive from deletion.
pub(super) fn hold(archive: &str) -> String {
    format!("{archive}{HOLD_SUFFIX}")
}

/// Returns the name of the archive that a [`hold`] file belongs to.
pub(super) fn held_archive_of(hold: &str) -> Option<&str> {
    hold.strip_suffix(HOLD_SUFFIX).filter(|archive| !archive.is_empty())
}

/// Returns the PAR2 files that a receipt lists. Names that do not belong to its archive are ignored, so that a
/// manipulated receipt cannot get other files deleted.
pub(super) fn parity(receipt: &Receipt) -> impl Iterator<Item = &String> {
    let files = receipt.redundancy.iter().flat_map(|redundancy| &redundancy.files);
    files.filter(|file| par2_base(file) == Some(&receipt.archive))
}

/// Returns the name of the object that reserves an archive's name in a store during the upload.
pub(super) fn reservation(archive: &str) -> String {
    format!(".{archive}{RESERVATION_SUFFIX}")
}

/// Returns whether this is the name of a [`reservation`].
pub(super) fn is_reservation(name: &str) -> bool {
    name.starts_with('.') && name.ends_with(RESERVATION_SUFFIX)
}

/// Returns the name of a failed archive: `NAME.failed` for the first one, then `NAME.failed.2` and so on.
pub(super) fn failed(archive: &str, number: u32) -> String {
    if number <= 1 { format!("{archive}{FAILED_SUFFIX}") } else { format!("{archive}{FAILED_SUFFIX}.{number}") }
}

/// Returns the name of the report on a *refused* run, which is one that failed before it started to write an archive.
/// The name includes this host, so that hosts do not overwrite each other's reports.
pub(super) fn refused(receipt: &Receipt) -> String {
    let name = backup_name(receipt);
    let mut file_name = readable(name);
    // Names such as `a b` and `a_b` have the same readable form, so a digest tells them apart.
    if file_name != name {
        let digest = Sha256::digest(name.as_bytes());
        let number = digest.iter().take(4).fold(0, |number, byte| (number << 8) | u32::from(*byte));
        file_name = format!("{file_name}-{number:08x}");
    }
    refused_with(receipt, &file_name)
}

/// Returns the names that earlier versions gave to the report on a [`refused`] run. Different backups could share them.
pub(super) fn formerly_refused(receipt: &Receipt) -> [String; 2] {
    let name = receipt.plan_entry.as_deref().unwrap_or_else(|| base_name_str(backup_name(receipt)));
    [sanitize(name), readable(name)].map(|file_name| refused_with(receipt, &file_name))
}

/// Returns the name that distinguishes a backup from the other backups of its product on this machine.
fn backup_name(receipt: &Receipt) -> &str {
    match &receipt.plan_entry {
        Some(entry) => entry,
        None if receipt.is_by(Producer::Command) => {
            receipt.family.strip_prefix(&command_series("")).unwrap_or_else(|| base_name_str(&receipt.family))
        }
        // For every other product, a machine has only one series.
        None => "",
    }
}

fn refused_with(receipt: &Receipt, file_name: &str) -> String {
    let dash = if file_name.is_empty() { "" } else { "-" };
    format!("{REFUSED_PREFIX}{}-{}{dash}{file_name}.json", receipt.product, sanitize(&hostname()))
}

/// Returns whether this is the name of the report on a [`refused`] run.
pub(super) fn is_refused(name: &str) -> bool {
    name.starts_with(REFUSED_PREFIX)
}

/// Returns the name of the report on a failed archive.
pub(super) fn failed_report(archive: &str, number: u32) -> String {
    format!("{}.json", failed(archive, number))
}

/// Parses the name of a [`failed_report`] into the name of the archive and the number.
pub(super) fn failed_of(report: &str) -> Option<(&str, u32)> {
    let failed = report.strip_suffix(".json")?;
    let (archive, number) = match failed.strip_suffix(FAILED_SUFFIX) {
        Some(archive) => (archive, 1),
        None => {
            let (failed, digits) = failed.rsplit_once('.')?;
            (failed.strip_suffix(FAILED_SUFFIX)?, digits.parse().ok()?)
        }
    };
    // veritar never writes other spellings of the number, such as `.failed.1` and `.failed.02`.
    if check(archive).is_err() || failed_report(archive, number) != report {
        return None;
    }
    Some((archive, number))
}

#[cfg(test)]
mod tests {
    use veritar_io::store::{is_partial_name, partial_name};

    use super::*;

    #[test]
    fn each_kind_of_name_is_recognised() {
        for good in
            ["a", "swarm-20.10.24-host-1700000000Z.tar.gz.gpg", "failed", "a.failed.tar", "a.1", &"x".repeat(200)]
        {
            check(good).unwrap();
            assert_eq!(archive_of(&receipt(good)), Some(good));
            for name in [good, &receipt(good), &failed_report(good, 1000)] {
                let partial = partial_name(name);
                assert!(is_partial_name(&partial) && partial.len() <= 255, "{partial}");
            }
            assert!(failed_report(good, u32::MAX).len() <= 255);
            for reserved in
                [receipt(good), failed(good, 1), failed(good, 2), failed_report(good, 1), failed_report(good, 12)]
            {
                assert!(check(&reserved).is_err(), "{reserved}");
            }
            for number in [1, 2, 12, u32::MAX] {
                assert_eq!(failed_of(&failed_report(good, number)), Some((good, number)));
                assert_eq!(failed_of(&failed(good, number)), None);
            }
            assert_eq!(failed_of(&receipt(good)), None);
        }
        for bad in ["", ".", "..", ".hidden", "a/b", "/a", "a\nb", "a\u{0}", &"x".repeat(201), ".veritar.lock"] {
            assert!(check(bad).is_err(), "{bad}");
        }
        for other in [
            ".failed.json",
            "a.failed.0.json",
            "a.failed.1.json",
            "a.failed.02.json",
            "a.failed.+2.json",
            "a.failed.4294967296.json",
            "a.failed.x.json",
            "a.failed.json.failed.json",
            "a.failed.2.failed.json",
            "a.manifest.json.failed.json",
            ".a.failed.json",
            "a.json",
        ] {
            assert_eq!(failed_of(other), None, "{other}");
        }
        assert_eq!(archive_of(".manifest.json"), None);
    }
}

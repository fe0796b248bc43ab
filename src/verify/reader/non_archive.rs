//! Describes content that is not an archive.

use veritar_archive::{ContentKind, ContentOrigin, FileName, Treatment, classify, treatment};
use veritar_core::DATA_KEY_SUFFIX;
use veritar_core::code::{self, Code};

use crate::read::settle::OtherContent;

/// Decides whether a search would skip the decoded content that begins with `head`.
pub(super) fn other_content(name: FileName<'_>, head: &[u8]) -> Option<OtherContent> {
    let kind = classify(name, head, ContentOrigin::Found);
    let is_skipped = treatment(kind, name.promise(), ContentOrigin::Found) == Treatment::Skip;
    is_skipped.then(|| if name.has_layer_suffix() { OtherContent::WholeFile } else { OtherContent::StartOfFile })
}

/// Chooses the code for content that is not an archive. `detected` is the code from the detection of its format.
///
/// Content in an unknown format makes the verdict inconclusive. A short text or an error message under the name of a
/// backup gets another code, because it shows that the backup failed.
pub(super) fn code_for_non_archive(detected: &'static Code, kind: ContentKind, name: FileName<'_>) -> &'static Code {
    if name.without_layers().ends_with(DATA_KEY_SUFFIX.as_bytes()) {
        return &code::SOURCE_UNRECOGNISED;
    }
    let is_text = matches!(kind, ContentKind::ErrorMessage | ContentKind::ShortText | ContentKind::DisplacedDatabase);
    let is_failed_backup = is_text && treatment(kind, name.promise(), ContentOrigin::Named) == Treatment::Fail;
    if is_failed_backup && detected == &code::SOURCE_UNRECOGNISED { &code::SOURCE_NO_ARCHIVE } else { detected }
}

/// Whether decrypted content that begins with `head` is a key, which is worth a backup. `detected` is the code from
/// the detection of its format.
pub(super) fn is_backup_of_key(detected: &Code, name: FileName<'_>, head: &[u8]) -> bool {
    let is_start_of_key = |line: &[u8]| {
        let is_armored = line.starts_with(b"-----BEGIN ") && memchr::memmem::find(line, b" KEY").is_some();
        is_armored || line.starts_with(b"AGE-SECRET-KEY-") || line.starts_with(b"SWMKEY-1-")
    };
    let mut lines = head.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    let is_key = *detected == code::OPENPGP_NO_MESSAGE || lines.any(is_start_of_key);
    is_key && !name.promise().is_backup()
}

/// Adapts a `message` to decrypted content. That may be a key or a password, so only an error message is quoted.
pub(super) fn about_decrypted(code: &Code, kind: ContentKind, message: String) -> String {
    if kind == ContentKind::ErrorMessage || ![&code::SOURCE_NO_ARCHIVE, &code::SOURCE_UNRECOGNISED].contains(&code) {
        return format!("after decryption: {message}");
    }
    "the decrypted content is not a backup in a known format; it may be a key, so only `veritar cat` shows it"
        .to_owned()
}

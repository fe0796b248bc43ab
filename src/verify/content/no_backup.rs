//! Decides the result for members that are not opened or probed: empty files, files of zeros, and ordinary files.
//!
//! Such a member is only a problem if its name promises a backup, as with an empty `dump.sql.gz`.

use veritar_archive::tar::{BLOCK_BYTES, RawHeader};
use veritar_archive::{ContentKind, ContentOrigin, ExpectedContent, FileName, Treatment, treatment};
use veritar_core::code::{self, Severity};
use veritar_core::{before_secret, escaped_short, to_u64};
use veritar_envelope::{MAX_EMPTY_ARCHIVE_BYTES, diagnose};
use veritar_history::Unreadable;
use veritar_io::leading_zeros;
use veritar_probe::ContentFault;

use super::{ContentCounts, MemberResult};

/// The start of a message about a member that is not certain to be a failed backup.
const POSSIBLE_BACKUP: &str = "the member may be meant as a backup, but";

/// Returns the result for a member of this `kind` that begins with `head`.
pub(super) fn result(kind: ContentKind, name: FileName<'_>, head: &[u8]) -> MemberResult {
    let diagnosis = || diagnose(head, &RawHeader::is_header).map(|cause| cause.message);
    let description = || match kind {
        ContentKind::Empty => "it is empty".to_owned(),
        ContentKind::DisplacedDatabase => "it has text, such as a program's message, before the database".to_owned(),
        ContentKind::FailedExport => "it is a server's error or a web page".to_owned(),
        ContentKind::ErrorMessage | ContentKind::ShortText => {
            let first_line = head.trim_ascii().split(|byte| *byte == b'\n').next().unwrap_or_default();
            format!("it contains only the text \"{}\"", escaped_short(before_secret(first_line)))
        }
        _ => diagnosis().unwrap_or_else(|| "its format is unknown".to_owned()),
    };
    if kind == ContentKind::Empty && name.is_clearly_dump() {
        let message = "the member is named like a dump, but it is empty".to_owned();
        let mut result = MemberResult { counts: ContentCounts::CHECKED, ..MemberResult::default() };
        result.set_faults([ContentFault { code: &code::CONTENT_EMPTY_DUMP, severity: None, message, offset: None }]);
        return result;
    }
    let mut result = by_treatment(treatment(kind, name.promise(), ContentOrigin::Member), description);
    result.has_data &= kind != ContentKind::Empty;
    result.is_pointer = head.starts_with(b"version https://git-lfs.");
    result
}

/// Like [`result`], but does not quote text that may be a key or a password.
pub(super) fn decrypted_result(kind: ContentKind, name: FileName<'_>, head: &[u8]) -> MemberResult {
    if !matches!(kind, ContentKind::ShortText | ContentKind::Ordinary) {
        return result(kind, name, head);
    }
    by_treatment(treatment(kind, name.promise(), ContentOrigin::Member), || "it contains only text".to_owned())
}

/// Returns the result for a member that is recognised, but cannot be checked for this `reason`.
pub(super) fn not_checked(reason: String) -> MemberResult {
    by_treatment(Treatment::CannotCheck, || reason)
}

/// Returns the result for a part of a split archive. It is a warning, because a backup may be missing other parts.
pub(super) fn split_part() -> MemberResult {
    let message = "the content was not checked: it is one part of a split archive; extract all parts, and verify the \
        first";
    let severity = Some(Severity::Warning);
    let mut result = MemberResult { counts: ContentCounts::NOT_CHECKED, ..MemberResult::with_data() };
    result.set_faults([ContentFault {
        code: &code::CONTENT_NOT_CHECKED,
        severity,
        message: message.into(),
        offset: None,
    }]);
    result
}

/// Returns the warning about a member that is an intact archive, but contains nothing.
pub(super) fn archive_without_members() -> ContentFault {
    let message = format!("{POSSIBLE_BACKUP} it is an archive without members");
    ContentFault { code: &code::CONTENT_NO_BACKUP, severity: Some(Severity::Warning), message, offset: None }
}

/// Returns the note about a member that is an intact archive, but has no data for this `reason`.
pub(super) fn empty_archive(reason: &str) -> ContentFault {
    let message = format!("inner archive has no data: {reason}");
    ContentFault { code: &code::CONTENT_EMPTY_ARCHIVE, severity: None, message, offset: None }
}

/// Builds the result for a `treatment`, which says whether such a member is ignored, causes a finding, or cannot be
/// checked. `description` completes the message.
fn by_treatment(treatment: Treatment, description: impl FnOnce() -> String) -> MemberResult {
    let (code, severity, introduction) = match treatment {
        Treatment::Check | Treatment::Skip => return MemberResult::with_data(),
        Treatment::Fail => (&code::CONTENT_NO_BACKUP, Severity::Error, "the member is named like a backup, but"),
        Treatment::Warn => (&code::CONTENT_NO_BACKUP, Severity::Warning, POSSIBLE_BACKUP),
        Treatment::Note => (&code::CONTENT_NO_BACKUP, Severity::Info, POSSIBLE_BACKUP),
        Treatment::CannotCheck => (&code::CONTENT_NOT_CHECKED, Severity::Info, "the content was not checked:"),
    };
    let mut result = match treatment {
        Treatment::CannotCheck => MemberResult {
            counts: ContentCounts::NOT_CHECKED,
            unreadable: Some(Unreadable::Unknown),
            ..MemberResult::with_data()
        },
        _ => MemberResult { counts: ContentCounts::CHECKED, ..MemberResult::default() },
    };
    let message = format!("{introduction} {}", description());
    result.set_faults([ContentFault { code, severity: Some(severity), message, offset: None }]);
    result
}

/// Counts the zeros at the start of a member.
#[derive(Default)]
pub(super) struct ZeroRun {
    zeros: u64,
    /// Whether a byte other than zero has been seen, which ends the count.
    has_non_zero_byte: bool,
}

impl ZeroRun {
    pub(super) fn update(&mut self, bytes: &[u8]) {
        if !self.has_non_zero_byte {
            let zeros = leading_zeros(bytes);
            self.add_zeros(to_u64(zeros));
            self.has_non_zero_byte = zeros < bytes.len();
        }
    }

    pub(super) fn add_zeros(&mut self, count: u64) {
        if !self.has_non_zero_byte {
            self.zeros = self.zeros.saturating_add(count);
        }
    }

    /// Whether the member is a tar without members, which consists of zeros.
    pub(super) fn is_empty_tar(&self, name: FileName<'_>) -> bool {
        let has_its_size = self.zeros <= MAX_EMPTY_ARCHIVE_BYTES && self.zeros.is_multiple_of(to_u64(BLOCK_BYTES));
        has_its_size && !self.has_non_zero_byte && name.promise() == ExpectedContent::Archive
    }

    pub(super) fn finish(self, name: FileName<'_>) -> MemberResult {
        // An empty tar is intact, and it is a legitimate member, for example as a layer of an image.
        if self.is_empty_tar(name) {
            let mut result = MemberResult::default();
            result.set_faults([empty_archive("it has no members")]);
            return result;
        }
        let Self { zeros, has_non_zero_byte } = self;
        let description = || match has_non_zero_byte {
            true => format!("it begins with {zeros} zeros"),
            false => format!("it contains only zeros ({zeros} bytes)"),
        };
        let mut result =
            by_treatment(treatment(ContentKind::Zeros, name.promise(), ContentOrigin::Member), description);
        result.has_data &= has_non_zero_byte;
        result
    }
}

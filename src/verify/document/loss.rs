//! Defines which warnings suggest that an archive has lost data although it passes.

use veritar_core::code::{self, Code};

use super::Finding;

/// The warnings that mean that data may have been lost, although there is also a harmless explanation.
const LOSS_WARNINGS: [&Code; 5] = [
    &code::CHECKSUM_DIFFERS,
    &code::CHECKSUM_MISSING,
    &code::COMPRESSED_ZEROS,
    &code::CPIO_ZEROS,
    &code::TAR_LONG_PADDING,
];

/// The warnings about an empty dump. They are normal for some sources, so they only suggest a loss when they are new.
const EMPTINESS_WARNINGS: [&Code; 3] = [&code::CONTENT_NO_BACKUP, &code::DUMP_NO_ROWS, &code::DUMP_NO_TABLE];

/// Whether `code` is one of the warnings that data may have been lost. An archive with such a warning can pass, but
/// reports do not call it intact, and an outer archive inherits the warning.
#[must_use]
pub fn suggests_data_loss(code: &Code) -> bool {
    LOSS_WARNINGS.contains(&code)
}

/// Returns the code of `finding` if it is a warning that can mean that data is missing or damaged.
pub(super) fn loss_code(finding: &Finding) -> Option<&'static str> {
    let code = finding.warning_code()?;
    (suggests_data_loss(code) || EMPTINESS_WARNINGS.contains(&code)).then_some(code.id)
}

//! Says what damage means to an operator who does not know the format.

use crate::area::Area;
use crate::code::{self, Code};

/// A phrase that leads a short report, in place of the message of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PlainCause {
    /// The phrase.
    pub text: &'static str,
    /// Whether the message adds something that helps an operator, and not only figures of the format.
    pub is_message_useful: bool,
}

const CHANGED_COMPRESSED_DATA: &[&Code] = &[
    &code::GZIP_CORRUPT,
    &code::GZIP_CHECKSUM,
    &code::GZIP_LENGTH,
    &code::GZIP_HEADER,
    &code::COMPRESSED_CORRUPT,
    &code::COMPRESSED_CHECKSUM,
    &code::COMPRESSED_LENGTH,
];

const CHANGED_ENCRYPTED_DATA: &[&Code] = &[
    &code::OPENPGP_INTEGRITY,
    &code::OPENPGP_MALFORMED,
    &code::OPENPGP_ARMOR_CHECKSUM,
    &code::AGE_INTEGRITY,
    &code::AGE_MALFORMED,
];

const DAMAGED_HEADER: &[&Code] =
    &[&code::TAR_HEADER, &code::TAR_NUMBER, &code::TAR_PAX_MALFORMED, &code::TAR_EXTENSION_ORPHAN, &code::CPIO_HEADER];

const TRAILING_DATA: &[&Code] = &[&code::GZIP_TRAILING, &code::COMPRESSED_TRAILING, &code::OPENPGP_TRAILING];

const AMBIGUOUS: &[&Code] = &[
    &code::TAR_TWO_READINGS,
    &code::TAR_PAX_GLOBAL_NAMES,
    &code::TAR_PAX_DELETES,
    &code::TAR_EXTENSION_REPEATED,
    &code::TAR_LINK_WITH_SIZE,
    &code::TAR_NUL_IN_NAME,
    &code::TAR_PREFIX,
    &code::TAR_SLASH_FILE,
    &code::TAR_SPARSE_MAP,
    &code::TAR_UNKNOWN_TYPE,
    &code::TAR_LONE_ZERO_BLOCK,
];

/// The titles of these codes are plain, whereas their messages only give the evidence.
const WITH_PLAIN_TITLE: &[&Code] = &[&code::SOURCE_UNRECOGNISED, &code::RULE_GAP, &code::RULE_KIND];

impl PlainCause {
    /// Returns `None` if the messages of this code are plain themselves.
    #[must_use]
    pub fn of(code: &'static Code) -> Option<Self> {
        let alone = |text| Some(Self { text, is_message_useful: false });
        let with_message = |text| Some(Self { text, is_message_useful: true });
        if code.is_truncation() {
            alone("the file is truncated")
        } else if CHANGED_COMPRESSED_DATA.contains(&code) {
            alone("the compressed data is damaged")
        } else if CHANGED_ENCRYPTED_DATA.contains(&code) {
            alone("the encrypted data is damaged, or was changed")
        } else if DAMAGED_HEADER.contains(&code) {
            alone("the header of a member is damaged")
        } else if *code == code::TAR_NEXT_VOLUME {
            alone("the file is only one volume of a larger archive")
        } else if *code == code::SQLITE_TREE {
            with_message("the database is damaged")
        } else if *code == code::OPENPGP_NO_INTEGRITY {
            alone("this old kind of encryption does not reveal changes")
        } else if TRAILING_DATA.contains(&code) {
            with_message("other data follows the end of the archive")
        } else if AMBIGUOUS.contains(&code) {
            with_message("tar programs disagree about what to restore")
        } else if Area::of(code) == Area::Mangled || WITH_PLAIN_TITLE.contains(&code) {
            with_message(code.title)
        } else {
            None
        }
    }
}

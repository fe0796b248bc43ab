//! Defines which findings suggest that an archive has lost data although it passes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use veritar_core::code::{self, Code, Severity};
use veritar_core::{MAX_FAULTS_PER_CODE, to_u64};

use crate::text_or_bytes::TextOrBytes;

/// The warnings that mean that data may have been lost, although there is also a harmless explanation.
const LOSS_WARNINGS: [&Code; 7] = [
    &code::SOURCE_DIFFERS,
    &code::CHECKSUM_DIFFERS,
    &code::CHECKSUM_MISSING,
    &code::COMPRESSED_ZEROS,
    &code::CPIO_ZEROS,
    &code::TAR_LONG_PADDING,
    &code::TAR_UNMARKED_END,
];

/// The findings about an empty member. They are normal for some sources, so they only suggest a loss when they are new.
const EMPTINESS_FINDINGS: [&Code; 5] = [
    &code::CONTENT_EMPTY_ARCHIVE,
    &code::CONTENT_EMPTY_DUMP,
    &code::CONTENT_NO_BACKUP,
    &code::DUMP_NO_ROWS,
    &code::DUMP_NO_TABLE,
];

/// Whether `code` is one of the warnings that data may have been lost. Receipts store these warnings, so the list
/// cannot follow the kinds of findings. An outer archive inherits them.
#[must_use]
pub fn suggests_data_loss(code: &Code) -> bool {
    LOSS_WARNINGS.contains(&code)
}

pub(crate) fn is_about_emptiness(code_id: &str) -> bool {
    EMPTINESS_FINDINGS.iter().any(|code| code.id == code_id)
}

/// The signs that an archive has lost data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct LossSigns {
    /// The signs, in the order in which they were found.
    pub(crate) signs: Vec<LossSign>,
    /// Whether there may be further signs, which a limit has kept out of the list.
    #[serde(rename = "incomplete")]
    pub may_be_incomplete: bool,
}

/// A member that is empty, damaged or incomplete.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct LossSign {
    /// The finding code that names the problem.
    pub(crate) code: String,
    /// The path of the member, without a leading `/` or `./`. It is empty for the archive itself.
    member: TextOrBytes<'static>,
    /// The number of affected files. It is 0 for a member of a kind that is often empty.
    pub(crate) files: u64,
}

impl LossSign {
    pub(crate) fn member_path(&self) -> Vec<u8> {
        self.member.clone().into_bytes().unwrap_or_default()
    }
}

impl LossSigns {
    /// Adds a problem that affects `files` files of `member`, unless it is no sign of a loss. At most `limit` signs of
    /// each code are kept.
    pub fn add(&mut self, code: &Code, severity: Severity, member: &[u8], files: u64, limit: u64) {
        // The note about an empty inner archive counts, because no record says whether that archive had files before.
        let is_unusual = severity > Severity::Info || code == &code::CONTENT_EMPTY_ARCHIVE;
        let is_sign = is_about_emptiness(code.id) || (is_unusual && suggests_data_loss(code));
        if !is_sign {
            return;
        }

        let member = TextOrBytes::of(member).into_owned();
        let alike = || self.signs.iter().filter(|sign| sign.code == code.id && (sign.files > 0) == is_unusual);
        let is_list_full = to_u64(alike().count()) >= limit.max(1);
        let is_about_member = member != TextOrBytes::of(b"");
        let is_member_full =
            is_about_member && alike().filter(|sign| sign.member == member).count() + 1 >= MAX_FAULTS_PER_CODE;
        self.may_be_incomplete |= is_unusual && (is_list_full || is_member_full);
        if !is_list_full {
            self.signs.push(LossSign { code: code.id.to_owned(), member, files: if is_unusual { files } else { 0 } });
        }
    }

    /// Returns the signs as if those with the `harmless` codes were usual.
    pub(crate) fn without(&self, harmless: &BTreeSet<String>) -> Self {
        let mut rest = self.clone();
        let is_harmless =
            |sign: &&mut LossSign| harmless.contains(&sign.code) && sign.code != code::CONTENT_EMPTY_ARCHIVE.id;
        for sign in rest.signs.iter_mut().filter(is_harmless) {
            sign.files = 0;
        }
        rest.may_be_incomplete = rest.may_be_incomplete && (harmless.is_empty() || rest.codes().next().is_some());
        rest
    }

    /// Returns the code of each sign that affects files.
    pub fn codes(&self) -> impl Iterator<Item = &str> {
        self.signs.iter().filter(|sign| sign.files > 0).map(|sign| &*sign.code)
    }

    /// Returns how many more files are affected than there are signs.
    pub fn further_files(&self) -> u64 {
        self.signs.iter().map(|sign| sign.files.saturating_sub(1)).fold(0, u64::saturating_add)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.signs.is_empty() && !self.may_be_incomplete
    }
}

//! Finds characters that MySQL has lost while it wrote a dump.

use memchr::memmem;
use veritar_core::{code, to_u64};

use super::lines::text_after;
use crate::result::ProbeResult;

/// Detects a MySQL dump whose character set is smaller than that of its tables. MySQL then writes `?` in place of
/// every character that does not fit.
#[derive(Default)]
pub(super) struct CharsetCheck {
    has_small_charset: bool,
    /// The offset of the first line that defines a table in utf8mb4 while the character set is small.
    first_table: Option<u64>,
    last_question_mark: Option<u64>,
}

impl CharsetCheck {
    pub(super) fn add_line(&mut self, line: &[u8], offset: u64) {
        /// These character sets can represent all characters of utf8mb4.
        const LARGE: [&[u8]; 3] = [b"utf8mb4", b"binary", b"gb18030"];
        if let Some(rest) = text_after(line, b"SET NAMES ") {
            let set = rest.trim_ascii_start();
            let set = set.strip_prefix(b"'").unwrap_or(set);
            self.has_small_charset |= !LARGE.iter().any(|large| set.starts_with(large));
        }
        // The options of a table follow the closing bracket of its `CREATE TABLE`.
        if self.has_small_charset && line.starts_with(b")") && memmem::find(line, b"CHARSET=utf8mb4").is_some() {
            self.first_table.get_or_insert(offset);
        }
    }

    /// Searches a piece of the dump that begins at `offset`. Its complete lines must have been added.
    pub(super) fn find_question_mark(&mut self, bytes: &[u8], offset: u64) {
        if self.has_small_charset
            && let Some(index) = memchr::memrchr(b'?', bytes)
        {
            self.last_question_mark = Some(offset.saturating_add(to_u64(index)));
        }
    }

    pub(super) fn report(&self, result: &mut ProbeResult) {
        if self.first_table.is_some_and(|table| self.last_question_mark > Some(table)) {
            let message = "the dump has tables in utf8mb4, but `SET NAMES` selects a smaller character set";
            result.add_fault(&code::DUMP_CHARACTERS, None, message);
        }
    }
}

//! Finds characters that MySQL has lost while it wrote a dump.

use memchr::memmem;
use veritar_core::code;

use super::lines::text_after;
use crate::result::ProbeResult;

/// Detects a MySQL dump whose character set is smaller than that of its tables. MySQL then writes `?` in place of
/// every character that does not fit.
#[derive(Default)]
pub(super) struct CharsetCheck {
    has_small_charset: bool,
    has_utf8mb4_table: bool,
    has_question_mark: bool,
}

impl CharsetCheck {
    pub(super) fn add_line(&mut self, line: &[u8]) {
        /// These character sets can represent all characters of utf8mb4.
        const LARGE: [&[u8]; 3] = [b"utf8mb4", b"binary", b"gb18030"];
        if let Some(rest) = text_after(line, b"SET NAMES ") {
            let set = rest.trim_ascii_start();
            let set = set.strip_prefix(b"'").unwrap_or(set);
            self.has_small_charset |= !LARGE.iter().any(|large| set.starts_with(large));
        }
        // The options of a table follow the closing bracket of its `CREATE TABLE`.
        self.has_utf8mb4_table |= line.starts_with(b")") && memmem::find(line, b"CHARSET=utf8mb4").is_some();
    }

    pub(super) fn find_question_mark(&mut self, bytes: &[u8]) {
        if !self.has_question_mark && self.has_small_charset && self.has_utf8mb4_table {
            self.has_question_mark = memchr::memchr(b'?', bytes).is_some();
        }
    }

    pub(super) fn report(&self, result: &mut ProbeResult) {
        if self.has_question_mark {
            let message = "the dump has tables in utf8mb4, but `SET NAMES` selects a smaller character set";
            result.add_fault(&code::DUMP_CHARACTERS, None, message);
        }
    }
}

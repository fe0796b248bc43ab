//! The probe `postgres-rows` checks the data file of one table in a dump by `pg_dump --format tar` or `directory`
//! (`src/bin/pg_dump/pg_dump.c`). The file holds either rows in the format of `COPY`, or `INSERT` statements.

use veritar_core::code::{self, Code};
use veritar_core::{keep_head, keep_tail, to_u64};

use super::CopyRows;
use crate::kind::{Probe, ProbeKind};
use crate::result::ProbeResult;

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "postgres-rows",
    about: "checks a file with the rows of one table, in a dump written by `pg_dump --format tar` or `--format \
            directory`. All rows must have the same number of columns. The file must end with the line `\\.`, which \
            shows that it is complete. A dump written with `--inserts` has no such line. In that case, the last \
            `INSERT` statement must be complete",
    ..ProbeKind::new(|_| Box::new(RowsProbe::default()))
};

/// The bytes that end the rows of `COPY`, including the line feed of the last row.
const COPY_END: &[u8] = b"\n\\.\n\n\n";
const INSERT_START: &[u8] = b"INSERT INTO ";
const INSERT_END: &[u8] = b";\n\n\n";
/// The entire content of an empty table's file in a dump with `--inserts`.
const NO_INSERTS: &[u8] = b"\n\n";

/// For each file suffix, the largest size that the file of an empty table can have. Such a file contains only the line
/// `\.` and two empty lines, compressed as the suffix says.
const EMPTY_FILES: [(&[u8], u64); 4] = [(b".dat", 5), (b".dat.gz", 25), (b".dat.zst", 14), (b".dat.lz4", 20)];

/// Tells from the size of a table's data file whether the table has rows. Returns `None` if `name` is not the name of
/// such a file.
pub fn has_rows(name: &[u8], size: u64) -> Option<bool> {
    let digits = name.iter().take_while(|byte| byte.is_ascii_digit()).count();
    if digits == 0 {
        return None;
    }
    let suffix = name.get(digits..)?;
    let (_, max_empty_bytes) = EMPTY_FILES.iter().find(|(known, _)| *known == suffix)?;
    Some(size > *max_empty_bytes)
}

/// Counts the columns of the rows, and keeps the first and last bytes of the file to check that it is complete.
pub(crate) struct RowsProbe {
    start: Vec<u8>,
    end: Vec<u8>,
    bytes: u64,
    rows: CopyRows,
}

impl Default for RowsProbe {
    fn default() -> Self {
        // `end` starts with a line feed so that it also matches `COPY_END` for a table without rows.
        Self { start: Vec::new(), end: b"\n".to_vec(), bytes: 0, rows: CopyRows::default() }
    }
}

impl Probe for RowsProbe {
    fn update(&mut self, bytes: &[u8]) {
        self.rows.update(bytes);
        self.bytes = self.bytes.saturating_add(to_u64(bytes.len()));
        keep_head(&mut self.start, bytes, INSERT_START.len());
        keep_tail(&mut self.end, bytes, COPY_END.len());
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        if let Some((code, problem)) = self.problem() {
            result.add_fault(code, None, problem);
        }
        result
    }
}

impl RowsProbe {
    /// Whether there is anything before the line that ends the rows.
    pub(super) fn has_rows(&self) -> bool {
        self.bytes >= to_u64(COPY_END.len())
    }

    /// Returns the number of rows, unless they are `INSERT` statements.
    pub(super) fn count(&self) -> Option<u64> {
        if self.has_rows() { (!self.start.starts_with(INSERT_START)).then(|| self.rows.count()) } else { Some(0) }
    }

    /// The fault in the rows, if there is one. Call it after the last row.
    pub(super) fn problem(&self) -> Option<(&'static Code, String)> {
        let is_complete_copy = self.end == COPY_END;
        let has_complete_inserts = self.start == INSERT_START && self.end.ends_with(INSERT_END);
        let is_empty_without_copy = self.start == NO_INSERTS;
        let is_complete = is_complete_copy || has_complete_inserts || is_empty_without_copy;
        if !is_complete {
            return Some((&code::POSTGRES_ROWS, "rows are truncated: the end marker is missing".to_owned()));
        }

        // Columns can only be counted in the format of `COPY`.
        if self.start == INSERT_START {
            return None;
        }
        if let Some(row) = self.rows.wrong() {
            return Some((&code::SQL_COLUMNS, format!("wrong number of columns: {row}")));
        }
        let row = self.rows.early_end()?;
        Some((&code::POSTGRES_ROWS, format!("rows end too early: row {row} begins with the end marker `\\.`")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_end_marker_among_the_rows_is_reported() {
        let early_end = Some("rows end too early: row 2 begins with the end marker `\\.`");
        for (second_row, expected) in [("2\tb", None), ("\\\\.\tb", None), ("\\.x\tb", early_end), ("\\.", early_end)] {
            let content = format!("1\ta\n{second_row}\n3\tc\n\\.\n\n\n");
            for piece_bytes in [1, content.len()] {
                let mut probe = RowsProbe::default();
                for piece in content.as_bytes().chunks(piece_bytes) {
                    probe.update(piece);
                }
                assert_eq!(probe.problem().map(|(_, message)| message).as_deref(), expected, "{second_row}");
            }
        }
    }
}

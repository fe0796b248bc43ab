//! The probe `postgres-rows`: the rows of a table in a dump by `pg_dump --format tar` or `directory` (`src/bin/pg_dump/pg_dump.c`).

use veritar_core::code::{self, Code};
use veritar_core::to_u64;

use super::CopyRows;
use crate::kind::{Probe, ProbeKind};
use crate::result::ProbeResult;

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "postgres-rows",
    about: "the rows of a table in a dump by `pg_dump --format tar` or `directory`: they must be complete up to the line `\\.` or, with \
            `--inserts`, the last statement, and have the same number of columns",
    ..ProbeKind::new(|_| Box::new(RowsProbe::default()))
};

/// What follows the last row of `COPY`.
const COPY_END: &[u8] = b"\n\\.\n\n\n";
const INSERT_START: &[u8] = b"INSERT INTO ";
const INSERT_END: &[u8] = b";\n\n\n";
/// With `--inserts`, an empty table has only these.
const NO_INSERTS: &[u8] = b"\n\n";

/// The largest size of a data file of an empty table, by its suffix: [`COPY_END`] without the first byte, compressed.
const EMPTY_FILES: [(&[u8], u64); 4] = [(b".dat", 5), (b".dat.gz", 25), (b".dat.zst", 14), (b".dat.lz4", 20)];

/// Whether this data file has the rows of a table, and whether there are any.
pub(crate) fn has_rows(name: &[u8], size: u64) -> Option<bool> {
    let digits = name.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let (_, empty) = EMPTY_FILES.iter().find(|(suffix, _)| digits > 0 && name.get(digits..) == Some(suffix))?;
    Some(size > *empty)
}

/// Keeps the start and the end of the file.
pub(crate) struct RowsProbe {
    start: Vec<u8>,
    end: Vec<u8>,
    bytes: u64,
    rows: CopyRows,
}

impl Default for RowsProbe {
    fn default() -> Self {
        // An empty table begins with the line that ends the rows.
        Self { start: Vec::new(), end: b"\n".to_vec(), bytes: 0, rows: CopyRows::default() }
    }
}

impl Probe for RowsProbe {
    fn update(&mut self, bytes: &[u8]) {
        self.rows.update(bytes);
        self.bytes = self.bytes.saturating_add(to_u64(bytes.len()));
        let missing = INSERT_START.len().saturating_sub(self.start.len());
        self.start.extend(bytes.iter().take(missing));
        self.end.extend_from_slice(bytes.get(bytes.len().saturating_sub(COPY_END.len())..).unwrap_or_default());
        self.end.drain(..self.end.len().saturating_sub(COPY_END.len()));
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

    /// The fault in the rows, if there is one. Call it after the last row.
    pub(super) fn problem(&self) -> Option<(&'static Code, String)> {
        let is_complete = self.end == COPY_END
            || self.start == NO_INSERTS
            || self.start == INSERT_START && self.end.ends_with(INSERT_END);
        if !is_complete {
            return Some((&code::POSTGRES_ROWS, "rows are truncated: the line that ends them is missing".to_owned()));
        }
        let row = self.rows.wrong().filter(|_| self.start != INSERT_START)?;
        Some((&code::SQL_COLUMNS, format!("wrong number of columns: {row}")))
    }
}

//! Finds values of generated columns that MariaDB's dump program has read from a MySQL server.
//!
//! MariaDB ignores such values in a restore, but MySQL stops at them with error 3105.

use memchr::memmem;
use veritar_core::code;

use crate::result::ProbeResult;

#[derive(Default)]
pub(super) struct GeneratedValues {
    is_by_mariadb: bool,
    is_from_mysql: bool,
    /// The quoted name of a generated column of the current table.
    column: Option<Vec<u8>>,
    /// The offset of the first `INSERT` with such values.
    found: Option<u64>,
}

impl GeneratedValues {
    pub(super) fn add_line(&mut self, line: &[u8], offset: u64) {
        let contains = |text: &[u8]| memmem::find(line, text).is_some();
        if line.starts_with(b"-- MariaDB dump ") || line.starts_with(b"-- MySQL dump ") {
            self.is_by_mariadb = contains(b"MariaDB");
        } else if line.starts_with(b"-- Server version") {
            self.is_from_mysql = !contains(b"MariaDB");
        }
        if !self.is_by_mariadb || !self.is_from_mysql {
            return;
        }
        if line.starts_with(b"CREATE TABLE ") {
            self.column = None;
        } else if line.starts_with(b"  ") && contains(b" GENERATED ALWAYS AS ") {
            self.column = line.trim_ascii().split(|byte| *byte == b' ').next().map(<[u8]>::to_vec);
        } else if let Some(column) = &self.column
            && (line.starts_with(b"INSERT ") || line.starts_with(b"REPLACE "))
            && (!contains(b") VALUES") || contains(column))
        {
            self.found.get_or_insert(offset);
        }
    }

    pub(super) fn report(&self, result: &mut ProbeResult) {
        if self.found.is_some() {
            let message = "MariaDB's dump program wrote the values of a generated column, which MySQL rejects";
            result.add_fault(&code::DUMP_GENERATED, self.found, message);
        }
    }
}

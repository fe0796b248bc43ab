//! The header and the table of contents of dumps by `pg_dump`, which all its formats but SQL share (`src/bin/pg_dump/pg_backup_archiver.c`).
//!
//! Everything is read by functions that return `None` where the bytes end too early.

use crate::restored::Restored;
use crate::result::ProbeResult;

/// The format in the header.
pub(super) const FORMAT_CUSTOM: u8 = 1;
pub(super) const FORMAT_TAR: u8 = 3;

pub(super) struct Header<'b> {
    /// The minor version of the format.
    pub(super) version: u8,
    pub(super) offset_bytes: usize,
    /// The algorithm: 0 is none, 1 gzip, 2 lz4, 3 Zstandard.
    pub(super) compression: i64,
    /// Database, version of the server, version of `pg_dump`.
    names: [Option<&'b [u8]>; 3],
    pub(super) entries: u32,
}

impl<'b> Header<'b> {
    /// The error says why the header cannot be read.
    pub(super) fn read(fields: &mut Fields<'b>, format: u8) -> Option<Result<Self, String>> {
        let magic = fields.bytes(5)?;
        let [major, version, _revision, number_bytes, offset_bytes, its_format] = *fields.bytes(6)?.first_chunk()?;
        if magic != b"PGDMP" {
            return Some(Err("it does not begin with PGDMP".to_owned()));
        }
        if major != 1 || !(10..=16).contains(&version) {
            return Some(Err(format!("version {major}.{version} is not supported")));
        }
        if its_format != format || number_bytes != 4 || offset_bytes > 8 {
            return Some(Err("invalid header".to_owned()));
        }
        // Before PostgreSQL 16, the level of gzip.
        let compression = if version >= 15 { i64::from(fields.byte()?) } else { fields.number()?.min(1) };
        // The local time: seconds, minutes, hours, day, month, year, summer time.
        let time = [60, 59, 23, 31, 11, 1_000, 1].map(|max| fields.number().map(|number| (-1..=max).contains(&number)));
        if time.iter().any(Option::is_none) {
            return None;
        }
        if time.contains(&Some(false)) {
            let problem =
                "invalid time; line feeds may have been changed, as by `docker exec -t` or a pipe of PowerShell";
            return Some(Err(problem.to_owned()));
        }
        let names = [fields.text()?, fields.text()?, fields.text()?];
        let entries = u32::try_from(fields.number()?).unwrap_or_default();
        Some(Ok(Self { version, offset_bytes: offset_bytes.into(), compression, names, entries }))
    }

    pub(super) fn add_facts(&self, result: &mut ProbeResult) {
        for (fact, value) in ["database", "server-version", "dump-version"].into_iter().zip(self.names) {
            if let Some(value) = value {
                result.add_fact(fact, String::from_utf8_lossy(value));
            }
        }
        result.add_fact("entries", self.entries.to_string());
    }
}

/// An entry of the table of contents, up to what its format adds.
pub(super) struct TocEntry<'b> {
    pub(super) number: i64,
    pub(super) has_data: bool,
    /// Its name, such as that of the table.
    pub(super) tag: &'b [u8],
    /// Its type, such as `TABLE DATA`.
    pub(super) kind: &'b [u8],
    /// What creates it.
    pub(super) statement: &'b [u8],
    schema: &'b [u8],
}

impl<'b> TocEntry<'b> {
    pub(super) fn read(fields: &mut Fields<'b>, version: u8) -> Option<Self> {
        let number = fields.number()?;
        let has_data = fields.number()? != 0;
        // Table of the catalogue and its row.
        for _ in 0..2 {
            fields.text()?;
        }
        let (tag, kind) = (fields.text()?.unwrap_or_default(), fields.text()?.unwrap_or_default());
        // Section.
        if version >= 11 {
            fields.number()?;
        }
        let statement = fields.text()?.unwrap_or_default();
        // Statements to drop and copy.
        for _ in 0..2 {
            fields.text()?;
        }
        let schema = fields.text()?.unwrap_or_default();
        // Tablespace, access method, kind, owner, OIDs.
        for _ in 0..if version >= 14 { 2 } else { 1 } {
            fields.text()?;
        }
        if version >= 16 {
            fields.number()?;
        }
        for _ in 0..2 {
            fields.text()?;
        }
        // Dependencies, up to an empty one.
        while fields.text()?.is_some() {}
        Some(Self { number, has_data, tag, kind, statement, schema })
    }

    pub(super) fn add_to(&self, restored: &mut Restored) {
        match self.kind {
            b"TABLE" => restored.add_table(self.schema),
            b"SCHEMA" => restored.add_schema(self.tag),
            b"EXTENSION" => restored.add_extension(),
            b"TABLE DATA"
            | b"ENCODING"
            | b"STDSTRINGS"
            | b"SEARCHPATH"
            | b"DATABASE"
            | b"DATABASE PROPERTIES"
            | b"COMMENT"
            | b"ACL" => {}
            _ => restored.has_others = true,
        }
    }
}

/// The fields that follow.
pub(super) struct Fields<'b> {
    pub(super) rest: &'b [u8],
}

impl<'b> Fields<'b> {
    pub(super) fn bytes(&mut self, count: usize) -> Option<&'b [u8]> {
        let (bytes, rest) = self.rest.split_at_checked(count)?;
        self.rest = rest;
        Some(bytes)
    }

    pub(super) fn byte(&mut self) -> Option<u8> {
        self.bytes(1)?.first().copied()
    }

    /// A sign, then the number in little-endian order.
    pub(super) fn number(&mut self) -> Option<i64> {
        let is_negative = self.byte()? != 0;
        let number = i64::from(u32::from_le_bytes(*self.bytes(4)?.first_chunk()?));
        if is_negative { number.checked_neg() } else { Some(number) }
    }

    /// A length and that many bytes; `None` inside for a negative length.
    pub(super) fn text(&mut self) -> Option<Option<&'b [u8]>> {
        let Ok(length) = usize::try_from(self.number()?) else { return Some(None) };
        self.bytes(length).map(Some)
    }
}

//! Parses the header and the table of contents of a dump by `pg_dump` (`src/bin/pg_dump/pg_backup_archiver.c`). They
//! are the same in all formats except plain SQL.
//!
//! Every parsing function here returns `None` if the input ends too early.

use veritar_core::code::{self, Code};
use veritar_core::known::probed;

use veritar_core::TableSize;

use crate::restored::DumpObjects;
use crate::result::ProbeResult;
use crate::sql_dump::ShellCommands;

/// The values of the header's format field.
pub(super) const FORMAT_CUSTOM: u8 = 1;
pub(super) const FORMAT_TAR: u8 = 3;

pub(super) struct DumpHeader<'b> {
    /// The minor version of the format.
    pub(super) version: u8,
    /// The width of file offsets in this dump.
    pub(super) offset_bytes: usize,
    /// The algorithm: 0 is none, 1 gzip, 2 lz4, 3 Zstandard. Older dumps can also have -1, which means gzip.
    pub(super) compression: i64,
    /// The name of the database, the version of the server, and the version of `pg_dump`.
    names: [Option<&'b [u8]>; 3],
    pub(super) entries: u32,
}

/// The minor versions of the format that can be read.
const OLDEST_VERSION: u8 = 10;
const NEWEST_VERSION: u8 = 16;

/// The format changes at most once a year, so a higher version is damage.
const MAX_PLAUSIBLE_VERSION: u8 = 31;

/// The reason why a table of contents cannot be read.
pub(super) enum TocError {
    Damaged(String),
    LaterVersion(u8),
}

impl TocError {
    /// Returns the code and the message of the finding.
    pub(super) fn into_fault(self) -> (&'static Code, String) {
        match self {
            Self::Damaged(problem) => (&code::POSTGRES_TOC, format!("damaged table of contents: {problem}")),
            Self::LaterVersion(version) => (
                &code::POSTGRES_LATER_FORMAT,
                format!("the dump has the format 1.{version}; veritar reads up to 1.{NEWEST_VERSION}"),
            ),
        }
    }
}

impl<'b> DumpHeader<'b> {
    /// Parses the header of a dump that should have the given `format`.
    pub(super) fn read(fields: &mut Fields<'b>, format: u8) -> Option<Result<Self, TocError>> {
        let magic = fields.bytes(5)?;
        let [major, version, _revision, number_bytes, offset_bytes, actual_format] = *fields.bytes(6)?.first_chunk()?;
        if magic != b"PGDMP" {
            return Some(Err(TocError::Damaged("it does not begin with PGDMP".to_owned())));
        }
        if major != 1 || !(OLDEST_VERSION..=MAX_PLAUSIBLE_VERSION).contains(&version) {
            return Some(Err(TocError::Damaged(format!("version {major}.{version} is not supported"))));
        }
        let has_supported_widths = number_bytes == 4 && offset_bytes <= 8;
        if actual_format != format || !has_supported_widths {
            return Some(Err(TocError::Damaged("invalid header".to_owned())));
        }
        if version > NEWEST_VERSION {
            return Some(Err(TocError::LaterVersion(version)));
        }

        // Since PostgreSQL 16 (format 1.15), this field names the algorithm. Before, it was the gzip level, so the
        // levels 1 to 9 are mapped to 1, the number of gzip. The default level, -1, stays as it is.
        let compression = if version >= 15 { i64::from(fields.byte()?) } else { fields.number()?.min(1) };

        // The time of the dump has seven fields: second, minute, hour, day, month, year since 1900, and daylight saving
        // time. Values out of range show that bytes were inserted or removed before them.
        let mut is_time_valid = true;
        for max in [60, 59, 23, 31, 11, 1_000, 1] {
            is_time_valid &= (-1..=max).contains(&fields.number()?);
        }
        if !is_time_valid {
            let problem = "invalid timestamp; line feeds may have been converted, for example by `docker exec -t` or \
                a PowerShell pipe";
            return Some(Err(TocError::Damaged(problem.to_owned())));
        }

        let names = [fields.text()?, fields.text()?, fields.text()?];
        let entries = u32::try_from(fields.number()?).unwrap_or_default();
        Some(Ok(Self { version, offset_bytes: offset_bytes.into(), compression, names, entries }))
    }

    pub(super) fn add_facts(&self, result: &mut ProbeResult) {
        for (fact, value) in [probed::DATABASE, probed::SERVER_VERSION, "dump-version"].into_iter().zip(self.names) {
            if let Some(value) = value {
                result.add_fact(fact, String::from_utf8_lossy(value));
            }
        }
        result.add_fact("entries", self.entries.to_string());
    }
}

/// The versions of PostgreSQL that wrote a dump, such as `15.4 (Debian 15.4-1)`. An unknown version is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DumpVersions {
    /// The version of the server that was dumped.
    pub server: String,
    /// The version of `pg_dump`.
    pub program: String,
}

impl DumpVersions {
    /// Reads the versions from the first bytes of a dump in the custom format, or of a `toc.dat`.
    pub fn from_header(head: &[u8]) -> Option<Self> {
        let read = |format| DumpHeader::read(&mut Fields { rest: head }, format)?.ok();
        let [_, server, program] = read(FORMAT_CUSTOM).or_else(|| read(FORMAT_TAR))?.names;
        let text = |name: Option<&[u8]>| String::from_utf8_lossy(name.unwrap_or_default()).into_owned();
        Some(Self { server: text(server), program: text(program) })
    }
}

/// An entry of the table of contents, without the format-specific fields at its end.
pub(super) struct TocEntry<'b> {
    pub(super) number: i64,
    pub(super) has_data: bool,
    /// The name of the object, such as a table name.
    pub(super) tag: &'b [u8],
    /// Its type, such as `TABLE DATA`.
    pub(super) kind: &'b [u8],
    /// The SQL statement that creates the object.
    pub(super) statement: &'b [u8],
    drop_statement: &'b [u8],
    /// The statement that loads the rows of a table.
    copy_statement: &'b [u8],
    schema: &'b [u8],
}

impl<'b> TocEntry<'b> {
    /// Returns the table whose rows the entry stands for.
    pub(super) fn table(&self) -> Option<TableSize> {
        (self.kind == b"TABLE DATA").then(|| TableSize::named(self.schema, self.tag))
    }

    pub(super) fn read(fields: &mut Fields<'b>, version: u8) -> Option<Self> {
        let number = fields.number()?;
        let has_data = fields.number()? != 0;
        let _catalog_table_oid = fields.text()?;
        let _oid = fields.text()?;
        let tag = fields.text()?.unwrap_or_default();
        let kind = fields.text()?.unwrap_or_default();
        if version >= 11 {
            let _section = fields.number()?;
        }

        let statement = fields.text()?.unwrap_or_default();
        let drop_statement = fields.text()?.unwrap_or_default();
        let copy_statement = fields.text()?.unwrap_or_default();

        let schema = fields.text()?.unwrap_or_default();
        let _tablespace = fields.text()?;
        if version >= 14 {
            let _access_method = fields.text()?;
        }
        if version >= 16 {
            let _relation_kind = fields.number()?;
        }
        let _owner = fields.text()?;
        let _with_oids = fields.text()?;

        // Skip the list of dependencies, which ends with a null string.
        while fields.text()?.is_some() {}
        Some(Self { number, has_data, tag, kind, statement, drop_statement, copy_statement, schema })
    }

    /// Records the commands of the operating system that a restore of this entry runs.
    pub(super) fn find_shell_commands(&self, commands: &mut ShellCommands) {
        for statements in [self.statement, self.drop_statement, self.copy_statement] {
            commands.add_statements(statements);
        }
    }

    /// Records in `restored` what a restore of this entry creates. Rows, settings, comments and privileges are not
    /// objects.
    pub(super) fn add_to(&self, restored: &mut DumpObjects) {
        match self.kind {
            b"TABLE" => restored.add_table(self.schema),
            b"SCHEMA" => restored.add_schema(self.tag),
            b"EXTENSION" => restored.add_extension(),
            b"TABLE DATA"
            | b"STATISTICS DATA"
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

/// A cursor that reads the fields of a dump one after another.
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

    /// Reads an integer, which is stored as a sign byte and four little-endian bytes.
    pub(super) fn number(&mut self) -> Option<i64> {
        let is_negative = self.byte()? != 0;
        let number = i64::from(u32::from_le_bytes(*self.bytes(4)?.first_chunk()?));
        if is_negative { number.checked_neg() } else { Some(number) }
    }

    /// Reads a string, which is stored as a length and that many bytes. A negative length stands for a null string, and
    /// gives `Some(None)`.
    pub(super) fn text(&mut self) -> Option<Option<&'b [u8]>> {
        let Ok(length) = usize::try_from(self.number()?) else { return Some(None) };
        self.bytes(length).map(Some)
    }
}

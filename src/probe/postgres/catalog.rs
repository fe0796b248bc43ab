//! Reads the rows of `pg_database` and `pg_class`, the system tables that list a server's databases and tables
//! (`src/include/catalog/pg_database.h` and `pg_class.h`).
//!
//! These tables have no fixed file names, because `VACUUM FULL` moves them to new files. So rows are collected from
//! every file that looks like one of them, and `pg_filenode.map` later says which files are the real ones.
//!
//! A table file consists of pages. A page lists its rows by *line pointers*, which hold the offset and length of each.
//! A *tablespace* is a directory for tables outside the server's data directory.

use veritar_core::{bytes_at, le_u16, to_usize};

const PAGE_BYTES: usize = 8_192;

/// `pg_class` has 33 columns in PostgreSQL 12 to 17, and 34 in PostgreSQL 18.
const TABLE_COLUMNS: std::ops::RangeInclusive<u16> = 33..=34;
/// The number of columns of `pg_database` varies between versions, so this range is generous.
const DATABASE_COLUMNS: std::ops::RangeInclusive<u16> = 12..=24;

/// A row of `pg_database` or `pg_class`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CatalogRow {
    /// For a database, its OID, the number by which PostgreSQL identifies an object. For a table, the number of its
    /// file, or 0 if that number is in `pg_filenode.map`.
    pub number: u32,
    /// The OID of a table.
    pub table: u32,
    /// The name of the database or table.
    pub name: String,
    /// The OID of a table's tablespace, or 0 if the table is in the tablespace of its database.
    pub space: u32,
    /// The size of a table in pages, as the server last measured it.
    pub pages: u32,
    /// Whether this is an index or a sequence. Both have at least one page from the moment they are created.
    pub is_never_empty: bool,
}

/// Collects the rows of a file that may be `pg_database` or `pg_class`.
pub(super) struct CatalogReader {
    columns: std::ops::RangeInclusive<u16>,
    parse_row: fn(&[u8]) -> Option<CatalogRow>,
    pub(super) rows: Vec<CatalogRow>,
}

impl CatalogReader {
    /// Creates a reader for a file in the directory with this name. It looks for `pg_database` in `global`, and for
    /// `pg_class` everywhere else.
    pub(super) fn in_directory(directory: &[u8]) -> Self {
        match directory {
            b"global" => Self { columns: DATABASE_COLUMNS, parse_row: parse_database_row, rows: Vec::new() },
            _ => Self { columns: TABLE_COLUMNS, parse_row: parse_table_row, rows: Vec::new() },
        }
    }

    /// Takes the next page of the file.
    pub(super) fn page(&mut self, page: &[u8]) {
        debug_assert_eq!(page.len(), PAGE_BYTES);

        // The page header of 24 bytes is followed by one line pointer for each row. The field at offset 12 (`pd_lower`)
        // says where the pointers end.
        let pointers = page.get(24..usize::from(le_u16(page, 12))).unwrap_or_default();
        for pointer in pointers.as_chunks::<4>().0 {
            match row(page, u32::from_le_bytes(*pointer)) {
                // The page belongs to another table, as nearly all pages do.
                Some((columns, _)) if !self.columns.contains(&columns) => return,
                Some((_, Some(values))) => self.rows.extend((self.parse_row)(values)),
                _ => {}
            }
        }
    }
}

/// Follows a line pointer, and returns the row's number of columns and its values (`src/include/storage/itemid.h`,
/// `src/include/access/htup_details.h`).
///
/// The values are `None` if the row was updated or deleted, or if its transaction is not known to be committed.
fn row(page: &[u8], pointer: u32) -> Option<(u16, Option<&[u8]>)> {
    const IN_USE: u32 = 1;
    const COLUMN_COUNT_MASK: u16 = 0x07ff;
    const CREATOR_COMMITTED: u16 = 0x0100;
    const NOT_DELETED: u16 = 0x0800;
    /// Before PostgreSQL 12, the OID was not a column, but was stored just before the first column. Including these
    /// four bytes in the values gives the same layout as in later versions.
    const HAS_HIDDEN_OID: u16 = 0x0008;
    /// The offsets of `t_infomask2`, `t_infomask` and `t_hoff` in the row header.
    const COLUMNS_AT: usize = 18;
    const FLAGS_AT: usize = 20;
    const HEADER_LENGTH_AT: usize = 22;

    // A line pointer has 15 bits for the offset, 2 bits for the state and 15 bits for the length.
    let offset = to_usize(pointer & 0x7fff);
    let state = (pointer >> 15) & 3;
    let length = to_usize(pointer >> 17);
    if state != IN_USE {
        return None;
    }

    let row = page.get(offset..)?.get(..length)?;
    let columns = u16::from_le_bytes(bytes_at(row, COLUMNS_AT)?) & COLUMN_COUNT_MASK;
    let flags = u16::from_le_bytes(bytes_at(row, FLAGS_AT)?);
    let hidden_bytes = if flags & HAS_HIDDEN_OID == 0 { 0 } else { 4 };
    let values_start = usize::from(*row.get(HEADER_LENGTH_AT)?).checked_sub(hidden_bytes)?;

    let is_valid = flags & CREATOR_COMMITTED != 0 && flags & NOT_DELETED != 0;
    let values = if is_valid { row.get(values_start..) } else { None };
    Some((columns, values))
}

/// PostgreSQL sets a database's connection limit to this value while it drops the database. The directory of such a
/// database may already be gone.
const HALF_DELETED: i32 = -2;
/// The offset of the connection limit in a row: 80 since PostgreSQL 15, and 208 before.
const CONNECTION_LIMIT_AT: [usize; 2] = [80, 208];

/// Parses a row of `pg_database`. Returns `None` for a database that is being dropped.
fn parse_database_row(values: &[u8]) -> Option<CatalogRow> {
    let limits = CONNECTION_LIMIT_AT.into_iter().filter_map(|at| bytes_at(values, at));
    let is_half_deleted = limits.map(i32::from_le_bytes).any(|limit| limit == HALF_DELETED);
    if is_half_deleted { None } else { oid_and_name(values) }
}

/// Parses the two columns that both tables start with: the OID, and a name of 64 bytes that is padded with zeros.
fn oid_and_name(values: &[u8]) -> Option<CatalogRow> {
    let (number, rest) = values.split_first_chunk()?;
    let name = rest.get(..64)?.split(|byte| *byte == 0).next()?;
    let name = String::from_utf8_lossy(name).into_owned();
    Some(CatalogRow { number: u32::from_le_bytes(*number), name, ..CatalogRow::default() })
}

/// Parses a row of `pg_class`. Returns `None` unless the row describes an object that must have a file.
fn parse_table_row(values: &[u8]) -> Option<CatalogRow> {
    /// The offset of `relfilenode`, which is followed by `reltablespace` and `relpages`.
    const FILE_NUMBER_AT: usize = 88;
    /// The possible offsets of four one-byte columns: `relhasindex`, `relisshared`, `relpersistence` and `relkind`.
    /// They come four bytes later in PostgreSQL 18.
    const KIND_COLUMNS_AT: [usize; 2] = [112, 116];

    let [file, space, pages] = *values.get(FILE_NUMBER_AT..)?.as_chunks::<4>().0.first_chunk()?;
    // The version is unknown here, so the right offset is the one with plausible values.
    let kind = KIND_COLUMNS_AT.into_iter().find_map(|at| match bytes_at(values, at)? {
        [0 | 1, 0, persistence @ (b'p' | b'u' | b't'), kind] => Some((persistence, kind)),
        _ => None,
    });

    // The kinds with files are tables (r), indexes (i), sequences (S), materialised views (m) and TOAST tables (t). A
    // permanent object (p) keeps its pages, while an unlogged one (u) is empty after a crash. Temporary objects are
    // ignored, because their files have other names.
    let (persistence, kind) = kind?;
    let pages = match (persistence, kind) {
        (b'p', b'r' | b'i' | b'S' | b'm' | b't') => u32::from_le_bytes(pages),
        (b'u', b'r' | b'i' | b'S' | b'm' | b't') => 0,
        _ => return None,
    };

    let (number, space) = (u32::from_le_bytes(file), u32::from_le_bytes(space));
    let CatalogRow { number: table, name, .. } = oid_and_name(values)?;
    Some(CatalogRow { number, table, name, space, pages, is_never_empty: matches!(kind, b'i' | b'S') })
}

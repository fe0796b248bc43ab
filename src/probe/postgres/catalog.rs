//! The system tables that say which databases and tables a PostgreSQL server has (`src/include/catalog/pg_database.h` and `pg_class.h`).
//!
//! Any file may have them: `VACUUM FULL` gives them new ones, and `pg_filenode.map` has the numbers of these.

use veritar_core::{bytes_at, le_u16, to_usize};

const PAGE_BYTES: usize = 8_192;

/// Columns of `pg_class`, in PostgreSQL 12 to 17 and in 18.
const TABLE_COLUMNS: std::ops::RangeInclusive<u16> = 33..=34;
/// Columns of `pg_database`, with some to spare.
const DATABASE_COLUMNS: std::ops::RangeInclusive<u16> = 12..=24;

/// A database or table, if its row is in the file that the map names.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CatalogRow {
    /// The number of a database, or of a table's file; 0 if `pg_filenode.map` has that.
    pub number: u32,
    /// The number of a table.
    pub table: u32,
    /// Its name.
    pub name: String,
    /// The tablespace of a table, if that is another than its database has.
    pub space: u32,
    /// The pages that a table had when they were last counted.
    pub pages: u32,
    /// Whether it has a page as soon as it exists, like every index.
    pub is_never_empty: bool,
}

/// Collects the rows of a file that may be one of these tables.
pub(super) struct CatalogReader {
    columns: std::ops::RangeInclusive<u16>,
    read: fn(&[u8]) -> Option<CatalogRow>,
    pub(super) rows: Vec<CatalogRow>,
}

impl CatalogReader {
    /// `folder` is the name of the folder with the file: only `global` has databases.
    pub(super) fn in_folder(folder: &[u8]) -> Self {
        match folder {
            b"global" => Self { columns: DATABASE_COLUMNS, read: database, rows: Vec::new() },
            _ => Self { columns: TABLE_COLUMNS, read: table, rows: Vec::new() },
        }
    }

    /// Takes the next page of the file.
    pub(super) fn page(&mut self, page: &[u8]) {
        debug_assert_eq!(page.len(), PAGE_BYTES);
        let pointers = page.get(24..usize::from(le_u16(page, 12))).unwrap_or_default();
        for pointer in pointers.as_chunks::<4>().0 {
            match row(page, u32::from_le_bytes(*pointer)) {
                // Nearly all pages are those of other tables.
                Some((columns, _)) if !self.columns.contains(&columns) => return,
                Some((_, Some(values))) => self.rows.extend((self.read)(values)),
                _ => {}
            }
        }
    }
}

/// The number of columns and, if it is valid, the values of the row that a line pointer leads to (`src/include/storage/itemid.h`,
/// `src/include/access/htup_details.h`). Rows that were changed or deleted, or whose transaction is not known to be committed, are not.
fn row(page: &[u8], pointer: u32) -> Option<(u16, Option<&[u8]>)> {
    const IN_USE: u32 = 1;
    const COLUMNS: u16 = 0x07ff;
    const CREATOR_COMMITTED: u16 = 0x0100;
    const NOT_DELETED: u16 = 0x0800;
    /// Before PostgreSQL 12, the number was not a column, but stood right before the first one.
    const HIDDEN_NUMBER: u16 = 0x0008;
    let (start, bytes) = (to_usize(pointer & 0x7fff), to_usize(pointer >> 17));
    let row = page.get(start..)?.get(..bytes).filter(|_| pointer >> 15 & 3 == IN_USE)?;
    let columns = u16::from_le_bytes(bytes_at(row, 18)?) & COLUMNS;
    let flags = u16::from_le_bytes(bytes_at(row, 20)?);
    let is_valid = flags & CREATOR_COMMITTED != 0 && flags & NOT_DELETED != 0;
    let hidden_bytes = if flags & HIDDEN_NUMBER == 0 { 0 } else { 4 };
    let start = usize::from(*row.get(22)?).checked_sub(hidden_bytes)?;
    Some((columns, row.get(start..).filter(|_| is_valid)))
}

/// The limit of connections to a database that is half deleted, so that it may have no folder, and its place since PostgreSQL 15 and before.
const HALF_DELETED: i32 = -2;
const CONNECTION_LIMITS: [usize; 2] = [80, 208];

fn database(values: &[u8]) -> Option<CatalogRow> {
    let limits = CONNECTION_LIMITS.into_iter().filter_map(|at| bytes_at(values, at));
    (!limits.map(i32::from_le_bytes).any(|limit| limit == HALF_DELETED)).then(|| numbered(values))?
}

fn numbered(values: &[u8]) -> Option<CatalogRow> {
    let (number, rest) = values.split_first_chunk()?;
    let name = rest.get(..64)?.split(|byte| *byte == 0).next()?;
    let name = String::from_utf8_lossy(name).into_owned();
    Some(CatalogRow { number: u32::from_le_bytes(*number), name, ..CatalogRow::default() })
}

/// A table that has a file of its own.
fn table(values: &[u8]) -> Option<CatalogRow> {
    /// The file, the tablespace, and the pages.
    const FILE: usize = 88;
    /// Whether it has indexes and is shared, then how long it lasts, and its kind. PostgreSQL 18 has one more number before them.
    const KINDS: [usize; 2] = [112, 116];
    let [file, space, pages] = *values.get(FILE..)?.as_chunks::<4>().0.first_chunk()?;
    let kind = KINDS.into_iter().find_map(|at| match bytes_at(values, at)? {
        [0 | 1, 0, duration @ (b'p' | b'u' | b't'), kind] => Some((duration, kind)),
        _ => None,
    });
    // Tables, indexes, sequences, materialised views and large values. Files of temporary tables have other names, and those of unlogged ones
    // are empty after a crash.
    let (duration, kind) = kind?;
    let pages = match (duration, kind) {
        (b'p', b'r' | b'i' | b'S' | b'm' | b't') => u32::from_le_bytes(pages),
        (b'u', b'r' | b'i' | b'S' | b'm' | b't') => 0,
        _ => return None,
    };
    let (number, space) = (u32::from_le_bytes(file), u32::from_le_bytes(space));
    let CatalogRow { number: table, name, .. } = numbered(values)?;
    Some(CatalogRow { number, table, name, space, pages, is_never_empty: matches!(kind, b'i' | b'S') })
}

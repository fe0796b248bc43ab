//! Parses records, the format in which SQLite stores the rows of tables and indexes.
//!
//! A record starts with a header, which holds its own size and a serial type for each column. The serial type encodes
//! the type and size of the value. The values follow the header.
//!
//! A long record starts in a page of its table and continues in *overflow* pages. The functions here only see the first
//! part, which is called `local`. The *schema* is the table that describes all tables and indexes.

use veritar_core::{to_u64, to_usize};

use super::bytes::varint;
use super::header::Encoding;

// Serial types. 1 to 6 are integers of increasing width, and 7 is a floating-point number.
const NULL: u64 = 0;
const ZERO: u64 = 8;
const ONE: u64 = 9;
/// From this type on, even types are blobs and odd types are text. The type also encodes the length.
const FIRST_BLOB: u64 = 12;

/// Whether the sizes in a record's header add up to `payload_bytes`. SQLite makes the same check when it reads a row.
///
/// `local` is the part of the record that is stored in the cell. If the header continues in an overflow page, it cannot
/// be checked and is accepted.
pub(super) fn is_consistent(local: &[u8], payload_bytes: u64) -> bool {
    let Some((header_bytes, start)) = varint(local) else { return false };
    if header_bytes > payload_bytes || header_bytes < to_u64(start) {
        return false;
    }
    let Some(mut types) = local.get(start..to_usize(header_bytes)) else { return true };
    let mut bytes = header_bytes;
    while let Some((serial_type, length)) = varint(types) {
        bytes = bytes.saturating_add(value_bytes(serial_type));
        types = types.get(length..).unwrap_or_default();
    }
    types.is_empty() && bytes == payload_bytes
}

/// The size of a value by its type in the record's header.
fn value_bytes(serial_type: u64) -> u64 {
    match serial_type {
        NULL | ZERO..FIRST_BLOB => 0,
        1..=4 => serial_type,
        5 => 6,
        6 | 7 => 8,
        _ => serial_type.saturating_sub(FIRST_BLOB) / 2,
    }
}

/// Maps the first column of an index record to a number with the same sort order: null, integers, text, and then blobs.
///
/// All text maps to the same number, because its order depends on the collation. Returns `None` for a floating-point
/// number, and for a value that continues in an overflow page.
pub(super) fn index_key(local: &[u8]) -> Option<i64> {
    const FIRST_TEXT: i64 = 1 << 61;
    let (header_bytes, start) = varint(local)?;
    let (serial_type, _) = varint(local.get(start..)?)?;
    let value = local.get(to_usize(header_bytes)..)?;
    match serial_type {
        NULL => Some(i64::MIN),
        // These two types stand for the integers 0 and 1. Both become 0 when two bits are dropped, as below.
        ZERO | ONE => Some(0),
        1..=6 => {
            let value = value.get(..to_usize(value_bytes(serial_type)))?;
            let sign = if value.first().is_some_and(|byte| *byte >= 0x80) { -1 } else { 0 };
            let number = value.iter().fold(sign, |number: i64, byte| number << 8 | i64::from(*byte));
            // Dropping two bits leaves room for the other types at both ends of the range.
            Some(number >> 2)
        }
        _ if serial_type < FIRST_BLOB => None,
        _ if serial_type % 2 == 1 => Some(FIRST_TEXT),
        _ => {
            // A blob is ordered by its first seven bytes.
            let mut prefix = [0; 8];
            let bytes = value.iter().take(to_usize(value_bytes(serial_type)).min(7));
            for (to, from) in prefix.iter_mut().skip(1).zip(bytes) {
                *to = *from;
            }
            Some(FIRST_TEXT.saturating_add(1).saturating_add(i64::from_be_bytes(prefix)))
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ObjectType {
    Table,
    Index,
    View,
    Trigger,
}

/// A row of the schema, `sqlite_schema`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SchemaRow {
    /// The page with the row.
    pub(super) page: u32,
    pub(super) object_type: ObjectType,
    /// The name, or `None` if it continues in an overflow page. That happens with long names in pages of 512 bytes.
    pub(super) name: Option<Box<str>>,
    /// For an index that has an entry for every row, the name of its table. It is `None` for a partial index, which
    /// covers only the rows that match a condition. It is also `None` if the SQL of the index could not be read.
    pub(super) indexed_table: Option<Box<str>>,
    /// Whether this is known to be an ordinary table. A table `WITHOUT ROWID` is stored like an index instead.
    pub(super) has_row_ids: bool,
    /// The root page of a table or index. It is 0 for views, triggers and virtual tables, and `None` if the field is in
    /// an overflow page.
    pub(super) root: Option<u32>,
}

/// Parses a row that looks like a schema row, with the columns type, name, table, root page and SQL. Returns `None` for
/// any other row.
pub(super) fn schema_row(page: u32, local: &[u8], encoding: Encoding) -> Option<SchemaRow> {
    // Most rows are rejected by their first serial type. It must be that of `view`, `table`, `index` or `trigger`: text
    // of 4, 5 or 7 characters in UTF-8 or UTF-16.
    if !matches!(local.get(1), Some(21 | 23 | 27 | 29 | 33 | 41)) {
        return None;
    }
    let (header_bytes, start) = varint(local)?;

    let mut types = local.get(start..to_usize(header_bytes))?;
    let mut value_start = to_usize(header_bytes);
    let mut columns = Vec::with_capacity(5);
    while let Some((serial_type, length)) = varint(types) {
        let end = value_start.saturating_add(to_usize(value_bytes(serial_type)));
        columns.push((serial_type, local.get(value_start..end)));
        value_start = end;
        types = types.get(length..).unwrap_or_default();
    }

    let [(_, object_type), (_, name), (_, table), (root_type, root), (_, sql)] = columns.as_slice() else {
        return None;
    };
    let object_type = match decode((*object_type)?, encoding).as_str() {
        "table" => ObjectType::Table,
        "index" => ObjectType::Index,
        "view" => ObjectType::View,
        "trigger" => ObjectType::Trigger,
        _ => return None,
    };
    let root = match *root_type {
        NULL | ZERO => Some(0),
        ONE => Some(1),
        1..=6 => root.map(|bytes| {
            let number = bytes.iter().fold(0_u64, |number, byte| number << 8 | u64::from(*byte));
            u32::try_from(number).unwrap_or(u32::MAX)
        }),
        _ => return None,
    };

    let sql = sql.map(|sql| decode(sql, encoding).to_ascii_lowercase());
    // A simple search for keywords is enough. If a column name happens to contain one, a check is merely skipped.
    let certainly_lacks = |word: &str| sql.as_ref().is_some_and(|sql| !sql.contains(word));
    // Only partial indexes have a WHERE clause.
    let covers_all_rows = certainly_lacks("where");
    let has_row_ids = object_type == ObjectType::Table && certainly_lacks("without");

    let text = |text: Option<&[u8]>| text.map(|text| decode(text, encoding).into_boxed_str());
    let indexed_table = if object_type == ObjectType::Index && covers_all_rows { text(*table) } else { None };
    Some(SchemaRow { page, object_type, name: text(*name), indexed_table, has_row_ids, root })
}

fn decode(text: &[u8], encoding: Encoding) -> String {
    let units = |unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = text.as_chunks().0.iter().map(|bytes| unit(*bytes)).collect();
        String::from_utf16_lossy(&units)
    };
    match encoding {
        Encoding::Utf8 => String::from_utf8_lossy(text).into_owned(),
        Encoding::Utf16Le => units(u16::from_le_bytes),
        Encoding::Utf16Be => units(u16::from_be_bytes),
    }
}

//! Parses records: the rows of tables and indexes. Only those of the schema are kept.

use veritar_core::{to_u64, to_usize};

use super::bytes::varint;
use super::header::Encoding;

/// Whether the header of a record accounts for all `payload_bytes`. SQLite makes the same check while it reads a row. `local` is the
/// part before the overflow pages; true if the header continues there.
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
        0 | 8..=11 => 0,
        1..=4 => serial_type,
        5 => 6,
        6 | 7 => 8,
        _ => serial_type.saturating_sub(12) / 2,
    }
}

/// The first value of an index record as a number that sorts like it. Equal for all texts, because their order depends on the
/// collation. `None` for fractions, and for a value that continues in an overflow page.
pub(super) fn index_key(local: &[u8]) -> Option<i64> {
    const FIRST_TEXT: i64 = 1 << 61;
    let (header_bytes, start) = varint(local)?;
    let (serial_type, _) = varint(local.get(start..)?)?;
    let value = local.get(to_usize(header_bytes)..)?;
    match serial_type {
        0 => Some(i64::MIN),
        8 => Some(0),
        1..=6 | 9 => {
            let value = value.get(..to_usize(value_bytes(serial_type)))?;
            let sign = if value.first().is_some_and(|byte| *byte >= 0x80) { -1 } else { 0 };
            let number = value.iter().fold(sign, |number: i64, byte| number << 8 | i64::from(*byte));
            // 9 stands for the number 1. Two bits are dropped to leave space for other types.
            Some(if serial_type == 9 { 0 } else { number >> 2 })
        }
        _ if serial_type < 12 => None,
        _ if serial_type % 2 == 1 => Some(FIRST_TEXT),
        _ => {
            let mut prefix = [0; 8];
            let bytes = value.iter().take(to_usize(value_bytes(serial_type)).min(7));
            prefix.iter_mut().skip(1).zip(bytes).for_each(|(to, from)| *to = *from);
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
    /// `None` if it continues in an overflow page, as with long names in pages of 512 bytes.
    pub(super) name: Option<Box<str>>,
    /// The table of an index that has an entry for each row. `None` for a partial index, and where that is unknown.
    pub(super) indexed_table: Option<Box<str>>,
    /// Whether this is known to be an ordinary table. A table `WITHOUT ROWID` is stored like an index instead.
    pub(super) has_row_ids: bool,
    /// The first page of a table or index; 0 for others, and for virtual tables. `None` if it is in an overflow page.
    pub(super) root: Option<u32>,
}

/// Reads a row if it looks like one of the schema. Tables with other content are not recognised.
pub(super) fn schema_row(page: u32, local: &[u8], encoding: Encoding) -> Option<SchemaRow> {
    // Texts of 4, 5 and 7 letters, in UTF-8 and UTF-16.
    if !matches!(local.get(1), Some(21 | 23 | 27 | 29 | 33 | 41)) {
        return None;
    }
    let (header_bytes, start) = varint(local)?;
    let mut types = local.get(start..to_usize(header_bytes))?;
    let mut values = to_usize(header_bytes);
    let mut columns = Vec::with_capacity(5);
    while let Some((serial_type, length)) = varint(types) {
        let end = values.saturating_add(to_usize(value_bytes(serial_type)));
        columns.push((serial_type, local.get(values..end)));
        values = end;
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
    let root = match root_type {
        0 | 8 => Some(0),
        9 => Some(1),
        1..=6 => root.map(|bytes| {
            let number = bytes.iter().fold(0_u64, |number, byte| number << 8 | u64::from(*byte));
            u32::try_from(number).unwrap_or(u32::MAX)
        }),
        _ => return None,
    };
    let sql = sql.map(|sql| decode(sql, encoding).to_ascii_lowercase());
    // A column whose name contains one of these words only switches off the check that depends on it.
    let lacks = |word: &str| sql.as_ref().is_some_and(|sql| !sql.contains(word));
    // Only partial indexes have a WHERE clause.
    let is_complete = lacks("where");
    let has_row_ids = object_type == ObjectType::Table && lacks("without");
    let text = |text: Option<&[u8]>| text.map(|text| decode(text, encoding).into_boxed_str());
    let indexed_table = text(*table).filter(|_| object_type == ObjectType::Index && is_complete);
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

//! Checks the formats of PostgreSQL: the files of a data directory, the WAL, and dumps by `pg_dump`.
//!
//! The WAL (write-ahead log) records every change, and a restored server replays it to become consistent. It is stored
//! in files of a fixed size, called segments. A position in the WAL is called an LSN. Source paths in the comments
//! refer to PostgreSQL's repository.

mod catalog;
mod control;
mod copy_rows;
mod custom_dump;
mod data_directory;
mod data_file;
mod databases;
mod dump_head;
mod pages;
mod rows;
mod rows_decoder;
mod toc;
mod wal;
mod wal_chain;
mod wal_range;

pub(crate) use catalog::CatalogRow;
pub(crate) use control::KIND as CONTROL;
pub(crate) use copy_rows::{CopyRows, WrongRow};
pub(crate) use custom_dump::FORMAT;
pub(crate) use custom_dump::KIND as CUSTOM_DUMP;
pub(crate) use data_directory::DataDirectories;
pub(crate) use data_file::{DataFile, StartWal};
pub(crate) use data_file::{KIND as DATA_FILE, is_data_file, read as read_data_file};
pub use dump_head::DumpVersions;
pub(crate) use pages::KIND as PAGES;
pub use rows::has_rows;
pub(crate) use rows::{KIND as ROWS, RowsProbe};
pub(crate) use toc::{KIND as TOC, LARGE_OBJECTS};
pub(crate) use wal::{KIND as WAL, WalReader, WalSegment};
pub(crate) use wal_range::check_wal;

/// Returns the file name of the WAL segment that contains `position`. The name consists of three numbers: the timeline
/// (a branch of the WAL's history), the 4 GiB range that contains the position, and the segment within that range. With
/// segments of 16 MiB, the position `0/3000028` of timeline 1 is in `000000010000000000000003`.
fn segment_name(timeline: u32, position: u64, segment_bytes: u32) -> String {
    let number = position.checked_div(segment_bytes.into()).unwrap_or_default();
    let segments_per_range = (1_u64 << 32).checked_div(segment_bytes.into()).unwrap_or(1);
    let high = number.checked_div(segments_per_range).unwrap_or_default();
    let low = number.checked_rem(segments_per_range).unwrap_or_default();
    format!("{timeline:08X}{high:08X}{low:08X}")
}

/// A position in the WAL as PostgreSQL prints it, such as `0/3000028`.
fn lsn(position: u64) -> String {
    format!("{:X}/{:X}", position >> 32, position & u64::from(u32::MAX))
}
